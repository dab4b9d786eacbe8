"""Build the statements by which members join, change keys and accuse each other."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance.statements import SignedStatement
from tests.protocol.builders import (
    Action,
    CoopHarness,
    IdentityScenario,
    MemberSigner,
    derive_bytes,
    make_coop,
    make_member,
    to_wire,
)


def make_attestation(
    harness: CoopHarness,
    by: MemberSigner,
    about: MemberSigner,
    criterion: str = "local",
    days: float = 365,
    **overrides: Any,
) -> Action:
    until_ms = harness.now_ms + int(days * DAY_MS) if days else 0
    fields = {"about": about.member_id, "criterion": criterion, "until_ms": until_ms, "reason": "", **overrides}
    return {"kind": "attest", "attestations": [to_wire(harness.sign_statement(by, "attestation", **fields))]}


def make_member_action(harness: CoopHarness, author: MemberSigner, kind: str, **overrides: Any) -> Action:
    fields: dict[str, Any] = {"slot": harness.state.slot, **overrides}
    if kind == "leave":
        fields["reason"] = ""
    if kind == "return":
        fields["nonce"] = bytes(16)
    return {"kind": kind, "statement": to_wire(harness.sign_statement(author, kind, **fields))}


def make_coop_with_key_history(notation: str) -> tuple[CoopHarness, IdentityScenario, bytes]:
    """Return a co-op with a founder using the first statement of `notation`; the later statements are known locally."""
    keys = IdentityScenario(notation)
    who = keys.member_at()
    harness = make_coop([who, make_member(2)])
    harness.identities[who.member_id] = keys.resolve()
    return harness, keys, who.member_id


def make_key_action(keys: IdentityScenario, member_id: bytes, *names: str) -> Action:
    return {"kind": "key", "member": member_id, "log": [to_wire(keys.statements[name]) for name in names]}


def make_teller_statements(
    harness: CoopHarness, teller: MemberSigner, slot: int = 1, teller_epoch: int = 0
) -> dict[str, SignedStatement]:
    """Return samples of every statement a teller can sign for a slot."""
    slot_fields = {"teller_epoch": teller_epoch, "slot": slot}
    block_fields = {"parent": bytes(32), "time_ms": 0, "actions": [], "state": bytes(32)}
    return {
        "draft": harness.sign_statement(teller, "block", **slot_fields, **block_fields),
        "another draft": harness.sign_statement(teller, "block", **slot_fields, **block_fields),
        "accept": harness.sign_statement(teller, "accept", **slot_fields, block=derive_bytes("block")),
        "accept another": harness.sign_statement(teller, "accept", **slot_fields, block=derive_bytes("other page")),
        "skip": harness.sign_statement(teller, "skip", **slot_fields),
        "skip again": harness.sign_statement(teller, "skip", **slot_fields),
        "final": harness.sign_statement(teller, "final", **slot_fields, block=derive_bytes("block")),
        "final another": harness.sign_statement(teller, "final", **slot_fields, block=derive_bytes("other page")),
        "reactivate": harness.sign_statement(teller, "reactivate", slot=slot),
    }


def make_evidence_action(first: SignedStatement, second: SignedStatement) -> Action:
    return {"kind": "evidence", "first": to_wire(first), "second": to_wire(second)}


def make_leave_statement(harness: CoopHarness, number: int) -> bytes:
    statement = harness.sign_statement(harness.members[number], "leave", slot=harness.state.slot, reason="")
    return statement.signed.to_bytes()
