"""Valid fields for every kind of statement."""

from __future__ import annotations

from typing import Any

from tests.protocol.builders import derive_bytes, make_member

AUTHOR = make_member(1)
OTHER = make_member(2)
HASH = derive_bytes("some object")
CONSENSUS_FIELDS = {"teller_epoch": 0, "slot": 1}
EXAMPLE_FIELDS: dict[str, dict[str, Any]] = {
    "contact": {"name": "Orchard", "endpoints": ["https://orchard.example"], "relays": [OTHER.member_id]},
    "proposal": {
        "title": "A new scale",
        "text": "It is old.\nIt is broken.",
        "method": "yes_no",
        "options": [],
        "seats": 1,
        "window_ms": 0,
        "hidden": False,
        "review_ms": 0,
        "effect": {"kind": "resolve"},
    },
    "second": {"proposal": HASH},
    "withdrawal": {"proposal": HASH},
    "amendment": {
        "proposal": HASH,
        "base": HASH,
        "title": "A used scale",
        "text": "",
        "options": [],
        "seats": 1,
        "effect": {"kind": "resolve"},
    },
    "endorsement": {"proposal": HASH, "base": HASH, "amendment": HASH},
    "nomination": {"proposal": HASH, "candidate": OTHER.member_id},
    "candidacy": {"proposal": HASH, "accept": True},
    "resignation": {"office": "board", "until_ms": 1},
    "proxy": {"until_ms": 0},
    "ballot": {"proposal": HASH, "choice": "yes", "reason": "because"},
    "ballot_list": {
        "poll": HASH,
        "count_index": 0,
        "part": 0,
        "parts": 1,
        "list_hash": HASH,
        "count": 2,
        "ids": bytes(64),
    },
    "trustee": {"poll": HASH, "attempt": 0, "step": "keys", "data": bytes(64)},
    "exhibit": {"poll": HASH, "count_index": 0, "part": 0, "ballots": [bytes(65)]},
    "comment": {"proposal": HASH, "number": 0, "text": "Why not\nrepair it?"},
    "outcome": {"proposal": HASH, "text": "It has come."},
    "attestation": {"about": OTHER.member_id, "criterion": "local", "until_ms": 1, "reason": ""},
    "leave": {"slot": 0, "reason": ""},
    "reactivate": {"slot": 0},
    "version": {"rules": 2},
    "seat": {"declined": True, "standby": False},
    "support": {"newcomer": bytes(20)},
    "rename": {"slot": 0, "name": "Mill"},
    "invitation": {"nonce": bytes(16), "until_ms": 1, "uses": 1},
    "application": {"invitation": HASH, "name": "Newcomer", "log": [AUTHOR.log[0]]},
    "block": {**CONSENSUS_FIELDS, "parent": HASH, "time_ms": 1, "actions": [{"kind": "admit"}], "state": HASH},
    "accept": {**CONSENSUS_FIELDS, "block": HASH},
    "skip": CONSENSUS_FIELDS,
    "final": {**CONSENSUS_FIELDS, "block": HASH},
    "return": {"slot": 0, "nonce": bytes(16)},
    "reconvene": {"parent": HASH, "updated_at_ms": 1, "group": b""},
    "ready": {"slot": 0, "until_ms": 1},
    "heartbeat": {"updated_at_ms": 1, "group": b""},
}
