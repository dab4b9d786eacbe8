"""Vectors for standby and declined seats (protocol/spec/consensus.md §2.4)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from coopnode.protocol.governance.state import SeatEntry
from tests.conformance.vectors.actions import AT_MS, BASE_STATE, COOP, add_block_vector
from tests.conformance.vectors.builders import Vector, make_member_id
from tests.conformance.vectors.coop_builders import DAY_MS, StateFixture, make_member_entry
from tests.conformance.vectors.enactment import make_passed_poll
from tests.conformance.vectors.proposals import make_election_effect

STANDBY_MS = 37 * DAY_MS
"""`teller_silence_ms` plus `member_silence_ms`."""


def _with_standby(fixture: StateFixture, *names: str, ready_ms: int = AT_MS - DAY_MS) -> StateFixture:
    entries = (replace(fixture.state.members[make_member_id(name)], ready_ms=ready_ms) for name in names)
    seats = {make_member_id(name): SeatEntry(is_standby=True) for name in names}
    return fixture.with_changes(*entries, seats={**fixture.state.seats, **seats})


def _seat(name: str, *, declined: bool = False, standby: bool = False, revision: int = 1) -> dict[str, Any]:
    fields = {"declined": declined, "standby": standby}
    return {"kind": "seat", "statement": COOP.sign_statement("seat", name, fields, revision=revision)}


def _silence(name: str, *, dormant: bool = False) -> dict[str, Any]:
    return {"kind": "silent", "members": [make_member_id(name)], "dormant": dormant}


def build_seat_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, text: str, fixture: StateFixture, *actions: Any, expect: str = "ok") -> None:
        add_block_vector(vectors, name, text, actions, expect, fixture=fixture)

    four = BASE_STATE.with_policy(rules_version=2)
    three = four.with_changes(make_member_entry("dora", ready_ms=None))
    seven = four.with_changes(*map(make_member_entry, ("emil", "fred", "gina")))
    declines = _seat("anna", declined=True)

    add_case("declined", "three tellers remain", four, declines)
    add_case("declined under version 1", "the action is unknown", BASE_STATE, declines, expect="bad_action")
    add_case("declined twice", "a replay", four, declines, declines, expect="bad_action")
    add_case("declined by a former member", "has no seat", four, _seat("hugo", declined=True), expect="not_member")
    add_case("declining taken back", "the tellers stay", four, declines, _seat("anna", revision=2))
    add_case("declined by all", "all serve", four, *(_seat(name, declined=True) for name in COOP.names))
    add_case(
        "declined by all but a returner",
        "who serves",
        _with_standby(three, "cleo"),
        declines,
        _seat("bert", declined=True),
    )
    add_case("stepped back", "the standby starts now", three, _seat("cleo", standby=True))
    add_case("stepped back while not ready", "stays so", three, _seat("dora", standby=True))
    add_case("standby renounced", "it goes on", _with_standby(three, "cleo"), _seat("cleo"))
    add_case("silent teller", "goes on standby", four, _silence("dora"))
    add_case("silent without ever being ready", "no standby", three, _silence("dora", dormant=True))

    add_case("one of three on standby", "two tellers", _with_standby(three, "cleo"))
    add_case("one of four on standby", "is a spare", _with_standby(four, "dora"))
    add_case("two of four on standby", "two tellers", _with_standby(four, "cleo", "dora"))
    add_case("two of seven on standby", "five are a quorum of seven", _with_standby(seven, "anna", "bert"))
    add_case("three of seven on standby", "four are a quorum of six", _with_standby(seven, "anna", "bert", "cleo"))

    served_ms = AT_MS - STANDBY_MS
    add_case("standby served", "four tellers", _with_standby(four, "cleo", "dora", ready_ms=served_ms))
    add_case("standby almost served", "by a millisecond", _with_standby(four, "cleo", "dora", ready_ms=served_ms + 1))
    add_case("standby served among three", "it goes on", _with_standby(three, "cleo", ready_ms=served_ms))
    returned = _with_standby(three, "cleo")
    effect = make_election_effect("cleo", "anna", office="tellers")
    election = make_passed_poll(effect, chosen=(0, 1), fixture=returned, method="approval", options=["c", "a"], seats=2)
    add_case("elected on standby", "ends it", returned.with_polls(election))

    unready = [make_member_entry(name, ready_ms=None) for name in ("bert", "cleo", "dora")]
    anna = make_member_id("anna")
    leave = {
        "kind": "leave",
        "statement": COOP.sign_statement("leave", "anna", {"slot": four.state.slot, "reason": ""}),
    }
    alone = four.with_changes(*unready)
    add_case("last candidate leaves", "nobody else is ready", alone, leave, expect="bad_action")
    add_case("last candidate leaves under version 1", "the others serve", BASE_STATE.with_changes(*unready), leave)
    add_case("last candidate's notice ends", "they stay", alone.with_changes(departures={anna: AT_MS}))
    expulsion = make_passed_poll({"kind": "expel", "member": anna}, fixture=four)
    add_case("last candidate expelled", "the poll is void", alone.with_polls(expulsion))
    return vectors
