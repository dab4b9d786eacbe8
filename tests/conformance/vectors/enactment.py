"""Vectors for the effects of passed proposals once their timelock ends (protocol/spec/voting.md)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import ProbationEntry, VersionEntry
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
    get_object_id,
    make_bytes,
    make_identity,
    make_key_change,
    make_member_id,
)
from tests.conformance.vectors.coop_builders import DAY_MS, StateFixture, mark_passed
from tests.conformance.vectors.proposals import (
    EffectFields,
    make_election_effect,
    make_member_effect,
    make_poll,
    make_proposal,
)


def make_passed_poll(
    effect: EffectFields, by: str = "anna", chosen: tuple[int, ...] = (), enact_ms: int = AT_MS, **options: Any
) -> PollState:
    """Return a passed poll, opened in the base state, that takes effect in the next block."""
    fixture = options.pop("fixture", BASE_STATE)
    return mark_passed(make_poll(make_proposal(effect, by, **options), fixture), enact_ms, chosen)


def build_probation_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    gina = make_member_id("gina")
    unsupported = BASE_STATE.with_policy(wait_ms=0).with_changes(probations={gina: ProbationEntry(None, 0)})
    for names, description, expect in (
        (["anna"], "is not enough", "ok"),
        (["anna", "bert"], "starts the waiting period", "ok"),
        (["anna", "anna"], "counts once", "bad_action"),
        (["emil"], "an associate has no say", "not_entitled"),
    ):
        actions = [
            {"kind": "support", "statement": COOP.sign_statement("support", name, {"newcomer": gina})} for name in names
        ]
        add_block_vector(
            vectors, f"support by {' and '.join(names)}", description, actions, expect, fixture=unsupported
        )
    effect = make_member_effect("grant_vote", "gina")
    invited = unsupported.with_changes(probations={gina: ProbationEntry(make_member_id("bert"), 0)})
    objection = [{"kind": "open", "proposal": make_proposal(effect, "anna"), "seconds": []}]
    add_block_vector(vectors, "objection", "needs no seconder", objection, fixture=invited.with_policy(seconders=2))
    add_block_vector(
        vectors, "objection without support", "could pass unopposed", objection, "not_entitled", fixture=unsupported
    )
    add_block_vector(vectors, "objection without probation", "too late", objection, "bad_action")
    supported = unsupported.with_changes(probations={gina: ProbationEntry(make_member_id("bert"), 1)})
    for name, description, enact_ms in (
        ("objection pending", "the newcomer waits", AT_MS + 1),
        ("vote granted", "ends the probation", AT_MS),
    ):
        add_block_vector(
            vectors,
            name,
            description,
            [],
            fixture=supported.with_polls(make_passed_poll(effect, enact_ms=enact_ms, fixture=supported)),
        )
    poll = make_poll(make_proposal(effect, "anna"), invited)
    withdrawal = {
        "kind": "withdrawal",
        "statement": COOP.sign_statement("withdrawal", "anna", {"proposal": poll.poll_id}),
    }
    add_block_vector(
        vectors,
        "objection withdrawn",
        "others rely on it",
        [withdrawal],
        "bad_action",
        fixture=invited.with_polls(poll),
    )
    return vectors


def build_version_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, text: str, fixture: StateFixture, *actions: Any, expect: str = "ok") -> None:
        add_block_vector(vectors, f"rules version: {name}", text, list(actions), expect, fixture=fixture)

    def announce(rules: int) -> dict[str, Any]:
        return {"kind": "version", "statement": COOP.sign_statement("version", "anna", {"rules": rules})}

    def propose(effect: EffectFields, **options: Any) -> dict[str, Any]:
        return {"kind": "open", "proposal": make_proposal(effect, "anna", **options), "seconds": []}

    others = sorted(BASE_STATE.state.members.teller_candidates - {make_member_id("anna")})
    most = BASE_STATE.with_changes(versions=dict.fromkeys(others, VersionEntry(2, 0, 0)))
    few = BASE_STATE.with_changes(versions=dict.fromkeys(others[1:], VersionEntry(2, 0, 0)))
    later = BASE_STATE.with_changes(versions={make_member_id("anna"): VersionEntry(1, 1, 0)})
    effect = {"kind": "set_parameter", "name": "rules_version", "value": 2}
    median = propose({"kind": "set_by_median", "name": "rules_version"}, method="number")
    poll = make_passed_poll(effect, fixture=most)
    add_case("announced", "is recorded", BASE_STATE, announce(2))
    add_case("unchanged", "1 needs no announcement", BASE_STATE, announce(1), expect="bad_action")
    add_case("replayed", "after a rollback", later, announce(2), expect="bad_action")
    add_case("proposed", "all but one support it", most, propose(effect))
    add_case("proposed too early", "under two thirds", few, propose(effect), expect="bad_action")
    add_case("not higher", "it only rises", most, propose(effect | {"value": 1}), expect="out_of_range")
    add_case("by median", "never", most, median, expect="out_of_range")
    add_case("activated", "anna ceases to be a teller", most.with_polls(poll))
    add_case("activated last", "anna stays, and the epoch still ends", most.with_polls(poll), announce(2))
    add_case("void", "support was withdrawn", few.with_polls(poll))
    add_case("unsupported", "by a version 2 node", most.with_policy(rules_version=3), expect="wrong_version")
    return vectors


def build_enactment_vectors() -> list[Vector]:
    vectors = build_probation_vectors() + build_version_vectors()

    def add_case(
        name: str, description: str, *polls: PollState, fixture: StateFixture = BASE_STATE, **options: Any
    ) -> None:
        add_block_vector(
            vectors, name, description, options.pop("actions", []), fixture=fixture.with_polls(*polls), **options
        )

    def make_set_poll(name: str, value: int | str, **options: Any) -> PollState:
        return make_passed_poll({"kind": "set_parameter", "name": name, "value": value}, **options)

    add_case("resolved", "only the outcome is written", make_passed_poll({"kind": "resolve"}))
    add_case("a millisecond too early", "nothing happens", make_passed_poll({"kind": "resolve"}, enact_ms=AT_MS + 1))
    add_case("fee set", "since this block", make_set_poll("fee_bp", 250))
    add_case(
        "two fees",
        "in the order of their time: the second is a step from the first",
        make_set_poll("fee_bp", 250),
        make_set_poll("fee_bp", 240, enact_ms=AT_MS - 1),
    )
    moved = BASE_STATE.with_policy(fee_bp=400)
    add_case("fee too far by now", "void", make_set_poll("fee_bp", 250), fixture=moved)
    median = {"kind": "set_by_median", "name": "fee_bp"}
    add_case("fee by median", "what was chosen", make_passed_poll(median, chosen=(170,)))
    add_case(
        "fee by median, too far by now",
        "as far as one step goes",
        make_passed_poll(median, chosen=(170,)),
        fixture=moved,
    )
    rule = [0, 1000, [0, 1], [1, 2], 0]
    add_case("rule", "another for recalls", make_passed_poll({"kind": "set_rule", "decision": "recall", "rule": rule}))
    add_case(
        "spent",
        "only the outcome is written",
        make_passed_poll({"kind": "spend", "amount_minor": 1, "currency": "EUR", "to": "X"}),
    )

    ballot: dict[str, Any] = {"method": "approval", "options": ["Anna", "Bert", "Hugo"], "seats": 2}
    board = make_election_effect("anna", "bert", "hugo")
    add_case("board elected", "for a term", make_passed_poll(board, chosen=(1, 0), **ballot))
    add_case("a former member elected", "does not take office", make_passed_poll(board, chosen=(2, 1), **ballot))
    with_board = BASE_STATE.with_changes(
        offices={"board": tuple(sorted(((make_member_id("anna"), AT_MS + 9), (make_member_id("cleo"), AT_MS + 9))))}
    )
    add_case(
        "board elected beside others",
        "one again, one goes on",
        make_passed_poll(board, chosen=(0, 1), **ballot),
        fixture=with_board,
    )
    version_2 = with_board.with_policy(rules_version=2)
    for name, description, is_replacing, chosen in (
        ("board replaced", "one again, one leaves", True, (0, 1)),
        ("board replaced by a former member", "void: the holders stay", True, (2,)),
        ("board not replaced", "as without the field", False, (1,)),
    ):
        poll = make_passed_poll(board | {"replace": is_replacing}, chosen=chosen, fixture=version_2, **ballot)
        add_case(name, description, poll, fixture=version_2)
    add_case(
        "tellers elected",
        "in the order of their election",
        make_passed_poll(make_election_effect("anna", "bert", "hugo", office="tellers"), chosen=(1, 0), **ballot),
    )
    add_case(
        "recalled",
        "the other stays",
        make_passed_poll(make_member_effect("recall", "anna", office="board"), fixture=with_board),
        fixture=with_board,
    )
    alone = BASE_STATE.with_changes(offices={"chair": ((make_member_id("anna"), AT_MS + 9),)})
    add_case(
        "recalled, the only one",
        "the office is empty",
        make_passed_poll(make_member_effect("recall", "anna", office="chair"), fixture=alone),
        fixture=alone,
    )
    ended = BASE_STATE.with_changes(offices={"chair": ((make_member_id("anna"), AT_MS),)})
    add_case(
        "recalled when the term is over",
        "void",
        make_passed_poll(make_member_effect("recall", "anna", office="chair"), fixture=ended),
        fixture=ended,
    )
    tellers = BASE_STATE.with_changes(
        elected=(make_member_id("bert"), make_member_id("cleo")), elected_until_ms=AT_MS + 9
    )
    add_case(
        "teller recalled",
        "elected no more",
        make_passed_poll(make_member_effect("recall", "bert", office="tellers"), fixture=tellers),
        fixture=tellers,
    )

    application = make_application(make_invitation())
    admission = make_passed_poll({"kind": "admit", "application": application})
    add_case("admitted by vote", "the proposer is the sponsor", admission)
    with_criteria = BASE_STATE.with_policy(attesters=1, criterion_local="Is it near?")
    add_case("admitted by vote without attestations", "void", admission, fixture=with_criteria)

    bert = BASE_STATE.state.members[make_member_id("bert")]
    add_case("suspended", "from now on", make_passed_poll(make_member_effect("suspend", "bert", for_ms=DAY_MS)))
    longer = BASE_STATE.with_changes(replace(bert, suspended_until_ms=AT_MS + 2 * DAY_MS))
    add_case(
        "suspended for longer before",
        "the longer suspension remains",
        make_passed_poll(make_member_effect("suspend", "bert", for_ms=DAY_MS)),
        fixture=longer,
    )
    expulsion = make_passed_poll(make_member_effect("expel", "bert"))
    suspended = BASE_STATE.with_changes(replace(bert, suspended_until_ms=AT_MS))
    add_case("expelled", "the roster entry remains", expulsion, fixture=suspended)
    gone = BASE_STATE.with_changes(replace(bert, status="left"))
    add_case("expelled after leaving", "void", expulsion, fixture=gone)

    appeal = {"kind": "appeal", "poll": expulsion.poll_id}
    waiting = suspended.with_polls(make_passed_poll(make_member_effect("expel", "bert"), enact_ms=AT_MS + 9))
    open_appeal = make_poll(make_proposal(appeal, "bert"), waiting)
    add_case(
        "expelled while an appeal is open", "waits, and stays suspended", expulsion, open_appeal, fixture=suspended
    )
    add_case("appeal passed", "the expulsion is void", expulsion, mark_passed(open_appeal, AT_MS), fixture=suspended)
    twice = make_passed_poll(make_member_effect("expel", "bert"), "cleo", enact_ms=AT_MS + DAY_MS)
    add_case(
        "appeal passed, another expulsion waits",
        "stays suspended",
        expulsion,
        mark_passed(open_appeal, AT_MS),
        twice,
        fixture=suspended,
    )
    left = suspended.with_changes(replace(bert, status="left"))
    add_case(
        "appeal passed after leaving",
        "void, and so is the expulsion",
        expulsion,
        mark_passed(open_appeal, AT_MS),
        fixture=left,
    )

    reinstatement = make_passed_poll(make_member_effect("reinstate", "bert"), fixture=suspended)
    add_case(
        "reinstated",
        "the suspension ends",
        reinstatement,
        fixture=BASE_STATE.with_changes(replace(bert, suspended_until_ms=AT_MS + DAY_MS)),
    )
    add_case("readmitted", "as a newcomer", make_passed_poll(make_member_effect("reinstate", "ivan")))
    add_case("associate gets a vote", "as a newcomer", make_passed_poll(make_member_effect("reinstate", "emil")))

    anna = make_identity("anna")
    stranger = make_key_change("anna", anna, "thief")
    rekey = make_passed_poll(make_member_effect("rekey", "anna", statement=stranger), "bert")
    statement = COOP.sign_statement("return", "anna", {"slot": 100, "nonce": make_bytes("return", 16)}, epoch=1, key=1)
    add_case("new key by vote", "any signer", rekey)
    add_case(
        "new key by vote, then its statement",
        "the key is valid from here on",
        rekey,
        actions=[{"kind": "return", "statement": statement}],
    )
    add_case(
        "three at once",
        "by time, then by ID",
        *(make_passed_poll({"kind": "resolve"}, revision=revision) for revision in (1, 2, 3)),
    )
    assert get_object_id(application)
    return vectors
