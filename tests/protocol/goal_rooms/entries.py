"""Sample entries of a goal room."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.goal_rooms import entry
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.messaging.messages import make_party_id
from tests.protocol.builders import COOP, derive_bytes, make_member

ANNA = make_member(1)
SALT = derive_bytes("salt")[:16]
COMMENTS = [{"type": "comment", "text": "Good morning"}]


def make_entry(payload: bytes = b"", **overrides: Any) -> RoomEntry:
    defaults: dict[str, Any] = {
        "room_id": None,
        "author": make_party_id(ANNA.member_id),
        "epoch": 0,
        "parents": (),
        "at_ms": 1,
        "is_chat": True,
        "coop_id": COOP,
        "seed": ANNA.seed,
    }
    return entry.sign_entry(payload or entry.encode_payload(COMMENTS, SALT), **{**defaults, **overrides})
