"""Vectors for holds (voting.md, section 13.3)."""

from __future__ import annotations

from functools import partial
from typing import Any

from msgspec.structs import replace

from coopnode.protocol.catalog.moderation import ModerationTarget
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.state import HoldEntry
from tests.conformance.vectors.actions import AT_MS, BASE_STATE, COOP, ActionFields
from tests.conformance.vectors.builders import Vector, make_bytes, make_member_id
from tests.conformance.vectors.coop_builders import DAY_MS, StateFixture, mark_passed, parse_statement
from tests.conformance.vectors.procedure import add_case, make_action, make_amendment
from tests.conformance.vectors.proposals import make_member_effect, make_poll, make_proposal

ANNA = make_member_id("anna")
BERT = make_member_id("bert")
HOLD = {"kind": "hold", "member": BERT, "for_ms": 90 * DAY_MS, "interim": True}
IN_OFFICE = BASE_STATE.with_changes(offices={"steward": ((ANNA, AT_MS + 99 * DAY_MS),)})
POLL = replace(make_poll(make_proposal(HOLD), IN_OFFICE), extension_ms=0)


def make_opening(by: str = "anna", opens_ms: int = 0, **changes: Any) -> ActionFields:
    dates: dict[str, Any] = {"opens_ms": opens_ms, "window_ms": 50 * DAY_MS} if opens_ms else {}
    return {"kind": "open", "proposal": make_proposal(HOLD | changes, by, **dates), "seconds": []}


def with_hold(until_ms: int, sku: str = "", *, is_confirmed: bool = False) -> StateFixture:
    hold = HoldEntry(ModerationTarget(BERT, sku), until_ms, is_confirmed)
    return IN_OFFICE.with_changes(holds={make_bytes("earlier hold", 32): hold})


def build_placement_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    add = partial(add_case, vectors, fixture=IN_OFFICE)
    seconded = IN_OFFICE.with_policy(seconders=2)
    listing = make_opening(sku="A", fingerprints=[bytes(8)])
    add("hold on a member", "applies at once, without seconds", "ok", make_opening(), fixture=seconded)
    current = IN_OFFICE.with_policy(rules_version=2, seconders=1)
    second = COOP.sign_statement("second", "cleo", {"proposal": parse_statement(make_proposal(HOLD)).statement_id})
    supported = make_opening() | {"seconds": [second]}
    add("hold on a member, version 2", "needs seconds", "bad_action", make_opening(), fixture=current)
    add("seconded hold on a member, version 2", "applies before the vote", "ok", supported, fixture=current)
    add("hold on a listing, version 2", "applies at once, without seconds", "ok", listing, fixture=current)
    add("hold on a listing", "with a fingerprint", "ok", listing)
    add("hold with dates", "the vote is not put off", "ok", make_opening(opens_ms=AT_MS + 50 * DAY_MS))
    add("hold by another member", "not a steward", "not_entitled", make_opening("cleo"))
    add("holds turned off", "hold_ms is 0", "not_entitled", make_opening(), fixture=IN_OFFICE.with_policy(hold_ms=0))
    add("hold proposed", "anybody can, without an interim hold", "ok", make_opening("cleo", interim=False))
    add("hold proposed alone", "needs seconds", "bad_action", make_opening(interim=False), fixture=seconded)
    add("hold on a stranger", "not a member", "not_member", make_opening(member=bytes(20)))
    add("hold for too long", "over 366 days", "out_of_range", make_opening(for_ms=366 * DAY_MS + 1))
    add("same listing", "already on hold", "bad_action", listing, fixture=with_hold(AT_MS + 1, "A"))
    add("listing of a held member", "already on hold", "bad_action", listing, fixture=with_hold(AT_MS + 1))
    add("second listing", "ends with the first", "ok", listing, fixture=with_hold(AT_MS + 1, "B"))
    add("renewed", "in the cooldown", "bad_action", listing, fixture=with_hold(AT_MS, "B"))
    add("renewed early", "still in the cooldown", "bad_action", listing, fixture=with_hold(AT_MS - 30 * DAY_MS + 1))
    add("renewed later", "the cooldown is over", "ok", listing, fixture=with_hold(AT_MS - 30 * DAY_MS))
    add("after a confirmed hold", "no cooldown", "ok", listing, fixture=with_hold(AT_MS, is_confirmed=True))
    add("beside a confirmed hold", "full period", "ok", listing, fixture=with_hold(AT_MS + 1, "B", is_confirmed=True))
    return vectors


def build_decision_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    hold = HoldEntry(ModerationTarget(BERT), POLL.closes_at_ms + DAY_MS, is_confirmed=False)
    placed = BASE_STATE.with_polls(POLL).with_changes(holds={POLL.poll_id: hold})
    add = partial(add_case, vectors, fixture=placed)
    for name, description, choice in (
        ("confirmed", "although the steward left office", "yes"),
        ("lifted", "now", "no"),
    ):
        ballots = [
            parse_statement(COOP.sign_statement("ballot", voter, {"proposal": POLL.poll_id, "choice": choice}))
            for voter in sorted(("anna", "cleo"), key=make_member_id)
        ]
        count = poll_lifecycle.build_count_action(POLL, [(ANNA, bytes(32))], ballots)
        add(f"hold {name}", description, "ok", count, at_ms=POLL.closes_at_ms)
    add("hold withdrawn", "and lifted", "ok", make_action("withdrawal", "anna", proposal=POLL.poll_id))
    add("hold amended", "would delay the vote", "bad_action", make_amendment("anna", POLL))
    confirmed = with_hold(AT_MS + DAY_MS, "A", is_confirmed=True)
    reinstatement = mark_passed(make_poll(make_proposal(make_member_effect("reinstate", "bert")), confirmed), AT_MS)
    add("reinstated", "the hold ends, the status stays", "ok", fixture=confirmed.with_polls(reinstatement))
    add("reinstated too late", "void", "ok", fixture=confirmed.with_polls(reinstatement), at_ms=AT_MS + DAY_MS)
    return vectors


def build_hold_vectors() -> list[Vector]:
    return [*build_placement_vectors(), *build_decision_vectors()]
