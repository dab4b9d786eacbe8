"""Vectors for the state of secret polls (protocol/spec/secret-ballots.md). Blocks name trustee messages only by ID."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from tests.conformance.vectors.actions import AT_MS, BASE_STATE, add_block_vector
from tests.conformance.vectors.builders import Vector, make_bytes, make_member_id
from tests.conformance.vectors.coop_builders import DAY_MS, StateFixture, VectorCoop
from tests.conformance.vectors.proposals import make_election_effect, make_poll, make_proposal

COOP = VectorCoop(("anna", "bert", "cleo", "dora", "emil"))
FIVE = StateFixture(COOP)
TELLERS = FIVE.state.tellers
FEE = {"kind": "set_by_median", "name": "fee_bp"}
ELECTION: dict[str, Any] = {"effect": make_election_effect("anna", "bert"), "options": ["Anna", "Bert"]}
KEYS = [make_bytes(f"key {index}", 32) for index in range(6)]
LATE_MS = AT_MS + DAY_MS


def build_secret_poll_vectors() -> list[Vector]:
    return [*_build_opening_vectors(), *_build_step_vectors(), *_build_count_vectors()]


def _build_opening_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    required = FIVE.with_policy(secret_election="required")
    wait = {"kind": "set_by_median", "name": "wait_ms"}
    cases: list[tuple[str, str, StateFixture, dict[str, Any], str]] = [
        ("asked for", "a motion", FIVE, {"secret": True}, "ok"),
        ("fee", "21 values", FIVE, {"effect": FEE, "secret": True}, "ok"),
        ("duration", "whole days", FIVE, {"effect": wait, "secret": True}, "ok"),
        ("election", "secret by default", FIVE, {**ELECTION, "method": "approval"}, "ok"),
        ("open election", "the proposer's choice", FIVE, {**ELECTION, "method": "approval", "secret": False}, "ok"),
        ("ranked election", "open, since it has no secret form", FIVE, {**ELECTION, "method": "ranked"}, "ok"),
        ("four voters", "open", BASE_STATE, {**ELECTION, "method": "approval"}, "ok"),
        ("four voters, asked for", "never silently open", BASE_STATE, {"secret": True}, "bad_action"),
        ("unbounded number", "no secret form", FIVE, {"method": "number", "secret": True}, "wrong_method"),
        ("required, ranked", "no secret form", required, {**ELECTION, "method": "ranked"}, "wrong_method"),
        (
            "required, refused",
            "by the proposer",
            required,
            {**ELECTION, "method": "approval", "secret": False},
            "bad_action",
        ),
    ]
    for name, description, fixture, fields, expect in cases:
        action = {"kind": "open", "proposal": make_proposal(coop=fixture.coop, **fields), "seconds": []}
        add_block_vector(vectors, f"open: {name}", description, [action], expect, fixture=fixture)
    return vectors


def _make_secret_poll(step: str, proposal: dict[str, Any] | None = None, **changes: Any) -> PollState:
    poll = make_poll(make_proposal(coop=COOP, secret=True, **(proposal or {})), FIVE)
    fields: dict[str, Any] = {"deadline_ms": LATE_MS, "trustees": () if step == "keys" else TELLERS, **changes}
    if step == "decrypt":
        fields |= {"period_ms": 60_000, "voted": b"\xf0", "encrypted_sum": bytes(192)}
    return replace(poll, secret=replace(poll.require_secret(), step=SecretStep(step), **fields))


def _build_step_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, poll: PollState, count: int, expect: str, at_ms: int = AT_MS, **changes: Any) -> None:
        step = poll.require_secret().step.value
        messages = [[teller, make_bytes(teller.hex(), 32)] for teller in TELLERS[:count]]
        action = {"kind": "trustees", "poll": poll.poll_id, "attempt": 0, "step": step, "messages": messages, **changes}
        description = f"{count} of 5 messages, {'before' if at_ms < LATE_MS else 'at'} the deadline"
        fixture = FIVE.with_polls(poll)
        add_block_vector(vectors, f"{step}: {name}", description, [action], expect, fixture=fixture, at_ms=at_ms)

    keys, commit, deal, confirm, decrypt = map(_make_secret_poll, ("keys", "commit", "deal", "confirm", "decrypt"))
    add_case("all tellers", keys, 5, "ok")
    add_case("a quorum, early", keys, 4, "bad_action")
    add_case("a quorum", keys, 4, "ok", LATE_MS)
    add_case("no quorum", keys, 3, "bad_action", LATE_MS)
    add_case("all but the excluded", _make_secret_poll("keys", excluded=TELLERS[4:]), 4, "ok")
    add_case("another attempt", keys, 5, "bad_action", attempt=1)
    add_case("not a teller", keys, 1, "bad_action", messages=[[make_member_id("jane"), bytes(32)]])
    add_case("complete", commit, 5, "ok")
    add_case("with a result", commit, 5, "bad_action", keys=KEYS)
    add_case("complete", deal, 5, "ok")
    add_case("one missing, early", deal, 4, "bad_action")
    add_case("one missing", deal, 4, "ok", LATE_MS)
    add_case("a complaint", confirm, 1, "ok", faulty=TELLERS[2])
    add_case("a complaint about nobody", confirm, 1, "bad_action", faulty=make_member_id("jane"))
    add_case("voting is postponed", confirm, 5, "ok", keys=KEYS)
    add_case("a key is missing", confirm, 5, "bad_action", keys=KEYS[1:])
    add_case("passed", decrypt, 3, "ok", totals=[1, 2, 1])
    add_case("rejected", decrypt, 3, "ok", totals=[0, 2, 2])
    add_case("more votes than voters", decrypt, 3, "wrong_count", totals=[1, 3, 1])
    add_case("too few for totals", decrypt, 2, "bad_action", totals=[1, 2, 1])
    add_case("no totals", decrypt, 3, "bad_action", LATE_MS)
    add_case("void, early", decrypt, 2, "bad_action")
    add_case("void", decrypt, 2, "ok", LATE_MS)
    add_case("median", _make_secret_poll("decrypt", {"effect": FEE}), 3, "ok", totals=[0, 1, 1, 2, *[0] * 18])
    add_case("election", _make_secret_poll("decrypt", {**ELECTION, "method": "approval"}), 3, "ok", totals=[0, 3, 0])
    logo = _make_secret_poll("decrypt", {"method": "approval", "options": ["Tree", "Bridge"]})
    add_case("empty approvals abstain", logo, 3, "ok", totals=[0, 1, 2])
    return vectors


def _build_count_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    poll = _make_secret_poll("vote", deadline_ms=0)
    cases: list[tuple[str, PollState, bytes, dict[str, Any], str]] = [
        ("with a quorum", poll, b"\xe0", {"sum": bytes(192)}, "ok"),
        ("without a quorum", poll, b"\xc0", {"sum": b""}, "ok"),
        ("a sum without a quorum", poll, b"\xc0", {"sum": bytes(192)}, "wrong_count"),
        ("a result", poll, b"\xe0", {"result": [3, 0, False, [], []]}, "wrong_count"),
        ("before the key", _make_secret_poll("deal"), b"\xe0", {"sum": bytes(192)}, "bad_action"),
    ]
    for name, counted, voted, fields, expect in cases:
        lists = [[TELLERS[0], make_bytes("list", 32)]]
        action = {"kind": "count", "poll": poll.poll_id, "count_index": 0, "lists": lists, "ballots": KEYS[0]}
        add_block_vector(
            vectors,
            f"count: {name}",
            "only the sum of a quorum is decrypted",
            [{**action, "voted": voted, **fields}],
            expect,
            fixture=FIVE.with_polls(counted),
            at_ms=poll.closes_at_ms,
        )
    return vectors
