"""Vectors for opening polls: proposal validation and pinned settings (protocol/spec/voting.md)."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.state import ASSOCIATE
from tests.conformance.vectors.actions import (
    AT_MS,
    BASE_STATE,
    COOP,
    add_block_vector,
    make_application,
    make_invitation,
)
from tests.conformance.vectors.builders import (
    Vector,
    flip_bit,
    get_object_id,
    make_identity,
    make_key_change,
    make_member_id,
)
from tests.conformance.vectors.coop_builders import (
    DAY_MS,
    StateFixture,
    VectorCoop,
    make_member_entry,
    mark_passed,
    parse_statement,
)

EffectFields = dict[str, Any]
RESOLVE: EffectFields = {"kind": "resolve"}
YEAR_MS = 366 * DAY_MS


def make_proposal(
    effect: EffectFields = RESOLVE, by: str = "anna", *, coop: VectorCoop = COOP, revision: int = 1, **changes: Any
) -> bytes:
    fields = {
        "title": "Open on Mondays",
        "text": "",
        "method": "number" if effect["kind"] == "set_by_median" else "yes_no",
        "options": [],
        "seats": 1,
        "window_ms": 0,
        "hidden": False,
        "review_ms": 0,
        "effect": effect,
        **changes,
    }
    return coop.sign_statement("proposal", by, fields, revision=revision)


def make_poll(data: bytes, fixture: StateFixture = BASE_STATE) -> PollState:
    """Return the poll that the proposal would open in the state `fixture`."""
    return poll_lifecycle.create_poll(parse_statement(data), fixture.state)


def make_second(proposal: bytes, by: str) -> bytes:
    return COOP.sign_statement("second", by, {"proposal": get_object_id(proposal)})


def make_election_effect(*names: str, office: str = "board", term_ms: int = YEAR_MS) -> EffectFields:
    return {
        "kind": "elect",
        "office": office,
        "candidates": [make_member_id(name) for name in names],
        "term_ms": term_ms,
    }


def make_member_effect(what: str, name: str, **more: Any) -> EffectFields:
    return {"kind": what, "member": make_member_id(name), **more}


def build_opening_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(
        name: str, description: str, expect: str, proposal: bytes, *seconds: bytes, fixture: StateFixture = BASE_STATE
    ) -> None:
        add_block_vector(
            vectors,
            name,
            description,
            [{"kind": "open", "proposal": proposal, "seconds": list(seconds)}],
            expect,
            fixture=fixture,
        )

    good = make_proposal()
    options = ["red", "green", "blue"]
    add_case("open", "a motion", "ok", good)
    add_case("longer window", "than the charter's", "ok", make_proposal(window_ms=10 * DAY_MS))
    add_case("longest window", "90 days", "ok", make_proposal(window_ms=YEAR_MS))
    add_case("options", "with a tie-break order", "ok", make_proposal(method="ranked", options=options, seats=2))
    add_case("number without effect", "any that a ballot can name", "ok", make_proposal(method="number"))
    add_case("forged proposal", "one bit is flipped", "bad_signature", flip_bit(good, 0))
    add_case("another kind", "a second", "unknown_kind", make_second(good, "bert"))
    long_options = [f"{number:02}" * 50 for number in range(32)]
    names = [*COOP.names, *(f"non-member {number}" for number in range(28))]
    description = "a body of more than 12288 bytes"
    add_case(
        "too large",
        description,
        "too_large",
        make_proposal(
            make_election_effect(*names), method="approval", options=long_options, title="x" * 500, text="x" * 8000
        ),
    )
    for name in ("emil", "fred", "gina"):
        add_case(
            f"proposed by a member who is {BASE_STATE.state.members[make_member_id(name)].status}",
            "no vote",
            "not_entitled",
            make_proposal(by=name),
        )
    with_open_poll = BASE_STATE.with_polls(make_poll(good))
    add_case("already open", "opened before", "bad_action", good, fixture=with_open_poll)
    ended = with_open_poll.with_changes(**make_rejected_state_fields(with_open_poll, good))
    add_case("ended", "opened before", "bad_action", good, fixture=ended)
    many = BASE_STATE.with_polls(*(make_poll(make_proposal(revision=number)) for number in range(2, 18)))
    add_case("sixteen open", "of this member", "bad_action", good, fixture=many)
    add_case("sixteen open of another", "there is room", "ok", make_proposal(by="bert"), fixture=many)

    needs_seconds = BASE_STATE.with_policy(seconders=2)
    add_case(
        "seconded", "by two", "ok", good, make_second(good, "bert"), make_second(good, "cleo"), fixture=needs_seconds
    )
    add_case(
        "one second too few", "two are needed", "bad_action", good, make_second(good, "bert"), fixture=needs_seconds
    )
    add_case(
        "seconded twice",
        "counts once",
        "bad_action",
        good,
        make_second(good, "bert"),
        make_second(good, "bert"),
        fixture=needs_seconds,
    )
    everybody = BASE_STATE.with_policy(seconders=20)
    half = [make_second(good, name) for name in ("bert", "cleo")]
    version_2 = everybody.with_policy(rules_version=2)
    add_case("seconded by half", "too few under version 1", "bad_action", good, *half, fixture=everybody)
    add_case("seconded by half under version 2", "a majority with the proposer", "ok", good, *half, fixture=version_2)
    add_case("seconded by less than half", "no majority", "bad_action", good, half[0], fixture=version_2)
    add_case(
        "seconded by all others",
        "no more are there",
        "ok",
        good,
        *[make_second(good, number) for number in COOP.names[1:]],
        fixture=everybody,
    )
    add_case(
        "second of another proposal", "names it", "bad_action", good, make_second(make_proposal(revision=2), "bert")
    )
    add_case("seconded by its author", "another is needed", "not_entitled", good, make_second(good, "anna"))
    add_case("seconded by an associate", "has no vote", "not_entitled", good, make_second(good, "emil"))
    add_case("forged second", "one bit is flipped", "bad_signature", good, flip_bit(make_second(good, "bert"), 0))

    add_case("unknown method", "dice", "out_of_range", make_proposal(method="dice"))
    add_case("motion with options", "there are none", "out_of_range", make_proposal(options=options))
    add_case("ranked without options", "at least one", "out_of_range", make_proposal(method="ranked"))
    add_case(
        "more seats than options", "one each", "out_of_range", make_proposal(method="score", options=options, seats=4)
    )
    return vectors


def make_rejected_state_fields(fixture: StateFixture, proposal: bytes) -> dict[str, Any]:
    """Return the state fields after the open poll for this proposal has been rejected."""
    poll = fixture.state.polls[get_object_id(proposal)]
    after = fixture.state.with_outcome(replace(mark_passed(poll, 0), enact_at_ms=None), PollResult.REJECTED)
    return {"polls": after.polls, "outcomes": after.outcomes}


def build_effect_vectors() -> list[Vector]:
    """Return vectors for effect validation and decision classes when a poll opens."""
    vectors: list[Vector] = []

    def add_case(
        name: str,
        description: str,
        expect: str,
        effect: EffectFields,
        by: str = "anna",
        *,
        fixture: StateFixture = BASE_STATE,
        **options: Any,
    ) -> None:
        proposal = make_proposal(effect, by, coop=fixture.coop, **options)
        action = {"kind": "open", "proposal": proposal, "seconds": []}
        add_block_vector(vectors, f"{effect['kind']}: {name}", description, [action], expect, fixture=fixture)

    def make_approval_fields(*names: str) -> dict[str, Any]:
        return {"method": "approval", "options": list(names)}

    add_case("unknown", "no such effect", "unknown_effect", {"kind": "bless"})
    add_case("with another field", "unknown fields are rejected", "wrong_shape", {**RESOLVE, "x": 1})
    add_case("without its field", "required", "wrong_shape", {"kind": "expel"})

    def make_set_effect(name: Any, value: Any) -> EffectFields:
        return {"kind": "set_parameter", "name": name, "value": value}

    add_case("fee", "a step up, in its own class", "ok", make_set_effect("fee_bp", 250))
    add_case("fee beyond a step", "one decision moves it by 100", "out_of_range", make_set_effect("fee_bp", 251))
    add_case("fee as text", "a number", "out_of_range", make_set_effect("fee_bp", "200"))
    add_case("seconders", "anywhere within the bounds", "ok", make_set_effect("seconders", 20))
    add_case("seconders beyond the bounds", "20 at most", "out_of_range", make_set_effect("seconders", 21))
    add_case("admission by vote", "an allowed value", "ok", make_set_effect("admission", "vote"))
    add_case("admission, unknown value", "there are two", "out_of_range", make_set_effect("admission", "open"))
    add_case("quota", "in the class of numbers", "ok", make_set_effect("quota_active_records", 2000))
    add_case("motto", "whatever the members agree on", "ok", make_set_effect("motto", "One member, one vote"))
    add_case("value as list", "a number or a text", "wrong_shape", make_set_effect("motto", []))
    add_case("by median", "a motion", "wrong_method", make_set_effect("fee_bp", 200), method="number")
    full = BASE_STATE.with_policy(**{f"rule {number}": number for number in range(254)})
    add_case("new name in a full policy", "256 at most", "out_of_range", make_set_effect("motto", "x"), fixture=full)
    add_case("old name in a full policy", "there is room", "ok", make_set_effect("currency", "CHF"), fixture=full)

    add_case("fee", "bounds one step away", "ok", {"kind": "set_by_median", "name": "fee_bp"})
    add_case("currency", "no number", "out_of_range", {"kind": "set_by_median", "name": "currency"})
    add_case(
        "new name in a full policy",
        "256 at most",
        "out_of_range",
        {"kind": "set_by_median", "name": "seconders"},
        fixture=full,
    )
    seconders = {"kind": "set_by_median", "name": "seconders"}
    current = BASE_STATE.with_policy(rules_version=2)
    add_case("qualified majority", "version 1 ignores it", "ok", seconders)
    add_case("qualified majority, version 2", "a median would bypass it", "wrong_method", seconders, fixture=current)
    add_case("fee, version 2", "a simple majority", "ok", {"kind": "set_by_median", "name": "fee_bp"}, fixture=current)
    add_case("by motion", "a median", "wrong_method", {"kind": "set_by_median", "name": "fee_bp"}, method="yes_no")

    rule = [0, 1000, [1, 1], [1, 1], 0]
    add_case("of recall", "in the class of the charter", "ok", {"kind": "set_rule", "decision": "recall", "rule": rule})
    add_case("unknown class", "there is none", "out_of_range", {"kind": "set_rule", "decision": "war", "rule": rule})
    add_case(
        "beyond its bounds",
        "less than half",
        "out_of_range",
        {"kind": "set_rule", "decision": "recall", "rule": [0, 1000, [0, 1], [4999, 10000], 0]},
    )

    add_case(
        "three candidates",
        "one an option",
        "ok",
        make_election_effect("anna", "bert", "hugo"),
        **make_approval_fields("Anna", "Bert", "Hugo"),
    )
    add_case(
        "candidate missing",
        "one an option",
        "out_of_range",
        make_election_effect("anna"),
        **make_approval_fields("Anna", "Bert"),
    )
    add_case(
        "candidate twice",
        "each once",
        "out_of_range",
        make_election_effect("anna", "anna"),
        **make_approval_fields("Anna", "Anna B."),
    )
    add_case(
        "nobody with a vote",
        "one at least",
        "not_member",
        make_election_effect("hugo", "emil"),
        **make_approval_fields("Hugo", "Emil"),
    )
    add_case(
        "eleven years",
        "ten at most",
        "out_of_range",
        make_election_effect("anna", term_ms=11 * YEAR_MS),
        **make_approval_fields("Anna"),
    )
    for version, expect in ((1, "wrong_shape"), (2, "ok")):
        add_case(
            f"replacing under version {version}",
            "the field exists since version 2",
            expect,
            make_election_effect("anna") | {"replace": True},
            fixture=BASE_STATE.with_policy(rules_version=version),
            **make_approval_fields("Anna"),
        )
    add_case("by motion", "a choice among candidates", "wrong_method", make_election_effect("anna"))

    with_offices = BASE_STATE.with_changes(
        offices={"board": ((make_member_id("anna"), AT_MS + 9),)},
        elected=(make_member_id("bert"),),
        elected_until_ms=AT_MS + 9,
    )
    add_case(
        "of the board", "who holds it", "ok", make_member_effect("recall", "anna", office="board"), fixture=with_offices
    )
    add_case(
        "of a teller",
        "who is elected",
        "ok",
        make_member_effect("recall", "bert", office="tellers"),
        fixture=with_offices,
    )
    add_case(
        "of another",
        "does not hold it",
        "bad_action",
        make_member_effect("recall", "bert", office="board"),
        fixture=with_offices,
    )
    add_case(
        "of a teller by seniority",
        "is not elected",
        "bad_action",
        make_member_effect("recall", "anna", office="tellers"),
        fixture=with_offices,
    )

    spend = {"kind": "spend", "amount_minor": 5000, "currency": "EUR", "to": "The printer"}
    add_case("50 euros", "in its own class", "ok", spend)
    add_case("nothing", "at least one cent", "out_of_range", {**spend, "amount_minor": 0})
    add_case("currency of two letters", "three bytes", "out_of_range", {**spend, "currency": "EU"})

    good = make_application(make_invitation())
    add_case("an applicant", "right by itself", "ok", {"kind": "admit", "application": good})
    add_case(
        "a member",
        "has an entry already",
        "bad_action",
        {"kind": "admit", "application": make_application(make_invitation(), "hugo")},
    )
    add_case(
        "forged application", "one bit is flipped", "bad_signature", {"kind": "admit", "application": flip_bit(good, 0)}
    )

    single_voter = StateFixture(VectorCoop(("anna",))).with_changes(make_member_entry("emil", ASSOCIATE))
    for kind, more in (("suspend", {"for_ms": DAY_MS}), ("expel", {})):
        add_case("a member", "in its own class", "ok", make_member_effect(kind, "bert", **more))
        add_case("an associate", "who belongs to the co-op", "ok", make_member_effect(kind, "emil", **more))
        add_case("a former member", "no member", "not_member", make_member_effect(kind, "hugo", **more))
        add_case(
            "the only one with a vote",
            "nobody could write blocks",
            "bad_action",
            make_member_effect(kind, "anna", **more),
            fixture=single_voter,
        )
    add_case("181 days", "180 at most", "out_of_range", make_member_effect("suspend", "bert", for_ms=181 * DAY_MS))

    add_case("who was expelled", "may come back", "ok", make_member_effect("reinstate", "ivan"))
    add_case("an associate", "may get a vote", "ok", make_member_effect("reinstate", "emil"))
    add_case("who is active", "has everything", "bad_action", make_member_effect("reinstate", "bert"))
    add_case("a non-member", "not on the roster", "bad_action", make_member_effect("reinstate", "jane"))

    expulsion = make_proposal(make_member_effect("expel", "bert"))
    waiting = BASE_STATE.with_polls(mark_passed(make_poll(expulsion), AT_MS + 9))
    appeal = {"kind": "appeal", "poll": get_object_id(expulsion)}
    add_case(
        "in time",
        "by whom it concerns, without seconds",
        "ok",
        appeal,
        "bert",
        fixture=waiting.with_policy(seconders=3),
    )
    add_case("by another", "only whom it concerns", "not_entitled", appeal, "cleo", fixture=waiting)
    add_case(
        "against a vote open",
        "not passed yet",
        "bad_action",
        appeal,
        "bert",
        fixture=BASE_STATE.with_polls(make_poll(expulsion)),
    )
    add_case("against nothing", "no such poll", "bad_action", appeal, "bert")
    fee = make_proposal(make_set_effect("fee_bp", 200))
    add_case(
        "against a fee",
        "only expulsions",
        "bad_action",
        {**appeal, "poll": get_object_id(fee)},
        "bert",
        fixture=BASE_STATE.with_polls(mark_passed(make_poll(fee), AT_MS + 9)),
    )
    other = make_poll(make_proposal(appeal, "bert", revision=7), waiting)
    add_case("a second one", "while the first is open", "bad_action", appeal, "bert", fixture=waiting.with_polls(other))
    add_case(
        "who is to be expelled",
        "only an appeal helps",
        "bad_action",
        make_member_effect("reinstate", "bert"),
        fixture=waiting,
    )

    anna = make_identity("anna")
    stranger = make_key_change("anna", anna, "thief")
    add_case("by any key", "a vote can authorize it", "ok", make_member_effect("rekey", "anna", statement=stranger))
    add_case("of a former member", "no member", "not_member", make_member_effect("rekey", "hugo", statement=stranger))
    add_case(
        "after another statement",
        "the one recorded is meant",
        "not_successor",
        make_member_effect("rekey", "bert", statement=stranger),
    )
    unfenced = make_key_change("anna", anna, "thief", epoch=0)
    add_case(
        "without a later epoch", "it stays", "not_successor", make_member_effect("rekey", "anna", statement=unfenced)
    )
    return vectors


def build_proposal_vectors() -> list[Vector]:
    return [*build_opening_vectors(), *build_effect_vectors()]
