"""Tests for the effects a proposal can and cannot have."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import effects
from coopnode.protocol.governance.charter import DEFAULT_RULES
from coopnode.protocol.governance.effect_types import OfficeElection
from coopnode.protocol.governance.effects import TELLERS_OFFICE, replaces_holders
from coopnode.protocol.governance.polls import PollResult
from coopnode.protocol.governance.state import PolicyEntry
from coopnode.protocol.limits import MAX_POLICY_PARAMETERS
from tests.conformance import spec
from tests.protocol.builders import derive_bytes, make_coop, make_member, raises_rejection
from tests.protocol.governance.coop_histories import elect_members, get_office_holders
from tests.protocol.governance.member_statements import make_leave_statement

pytestmark = pytest.mark.quick


# Validation


def test_specification_lists_every_effect() -> None:
    assert [row[0] for row in spec.read_table("voting.md", "Effects")] == list(effects.EFFECTS)


@pytest.mark.parametrize(
    ("effect", "extra_fields", "reason"),
    [
        ("abolish", {}, RejectionReason.UNKNOWN_EFFECT),
        ("resolve", {"more": 1}, RejectionReason.WRONG_SHAPE),
        ("set_parameter", {"name": "motto"}, RejectionReason.WRONG_SHAPE),
        ("set_parameter", {"name": "motto", "value": True}, RejectionReason.WRONG_SHAPE),
        ("set_parameter", {"name": "motto", "value": "x" * 501}, RejectionReason.OUT_OF_RANGE),
        ("set_parameter", {"name": "fee_bp", "value": 201}, RejectionReason.OUT_OF_RANGE),
        ("set_parameter", {"name": "fee_bp", "value": 200, "method": "number"}, RejectionReason.WRONG_METHOD),
        ("set_by_median", {"name": "fee_bp"}, RejectionReason.WRONG_METHOD),
        ("set_by_median", {"name": "motto", "method": "number"}, RejectionReason.OUT_OF_RANGE),
        ("set_rule", {"decision": "lottery", "rule": [0, 1_000, [0, 1], [1, 2], 0]}, RejectionReason.OUT_OF_RANGE),
        (
            "set_rule",
            {"decision": "expulsion", "rule": [0, 1_000, [0, 1], [4999, 10000], 0]},
            RejectionReason.OUT_OF_RANGE,
        ),
        ("spend", {"amount_minor": 0, "currency": "EUR", "to": "a roof"}, RejectionReason.OUT_OF_RANGE),
        ("suspend", {"member": bytes(20), "for_ms": 181 * DAY_MS}, RejectionReason.OUT_OF_RANGE),
    ],
)
def test_invalid_effect_is_rejected_when_poll_opens(
    effect: str, extra_fields: dict[str, Any], reason: RejectionReason
) -> None:
    with raises_rejection(reason):
        make_coop(2).open_poll(effect, **extra_fields)


def test_resolutions_and_spending_change_no_policy_or_members() -> None:
    harness = make_coop(2)
    before = harness.state
    for poll in (
        harness.decide_poll("resolve"),
        harness.decide_poll("spend", amount_minor=5, currency="EUR", to="a roof"),
    ):
        harness.advance_clock(days=3).commit_block()
        assert harness.get_poll_result(poll) is PollResult.PASSED
    assert (harness.state.policy_entries, harness.state.members) == (before.policy_entries, before.members)


# Policy and charter


def test_passed_proposal_is_enacted_after_timelock() -> None:
    harness = make_coop(3)
    poll = harness.decide_poll("set_parameter", name="fee_bp", value=200)
    assert harness.advance_clock(days=7, ms=-1).commit_block().policy["fee_bp"] == 100
    after = harness.advance_clock(ms=1).commit_block()
    assert after.policy_entries["fee_bp"] == PolicyEntry(200, after.slot, harness.now_ms)
    assert after.outcomes[poll.poll_id].decision == "number"


def test_fee_is_set_to_median_within_one_step() -> None:
    harness = make_coop(5)
    poll = harness.open_poll("set_by_median", method="number", name="fee_bp")
    assert (poll.low, poll.high) == (0, 200)
    for _ in range(2):
        harness.count_poll(poll, [0, 10, 150, 150, 200])
    harness.advance_clock(days=7).commit_block()
    assert harness.state.policy["fee_bp"] == 150


@pytest.mark.parametrize("name", ["max_proxies", "member_silence_ms", "seconders"])
def test_median_cannot_bypass_a_qualified_majority(name: str) -> None:
    harness = make_coop(4, rules_version=2)
    with raises_rejection(RejectionReason.WRONG_METHOD):
        harness.open_poll("set_by_median", method="number", name=name)


def test_concurrent_number_polls_each_move_value_by_one_step() -> None:
    """Both polls open while the fee is 100, so both allow 0 to 200."""
    harness = make_coop(3)
    up, down = (harness.open_poll("set_by_median", method="number", name="fee_bp") for _ in range(2))
    for poll, choice in ((up, 200), (down, 0)) * 2:
        harness.count_poll(poll, [choice] * 3)
    harness.advance_clock(days=7).commit_block()
    assert [harness.get_poll_result(up), harness.get_poll_result(down), harness.state.policy["fee_bp"]] == [
        PollResult.PASSED,
        PollResult.PASSED,
        100,
    ]


def test_change_exceeding_one_step_at_enactment_is_void() -> None:
    harness = make_coop(3)
    low, high = (harness.open_poll("set_parameter", name="fee_bp", value=value) for value in (0, 200))
    for poll in (low, high, low):
        harness.count_poll(poll, "yyy")
    harness.advance_clock(ms=1).count_poll(high, "yyy")
    harness.advance_clock(days=7).commit_block()
    assert (harness.get_poll_result(low), harness.get_poll_result(high), harness.state.policy["fee_bp"]) == (
        PollResult.PASSED,
        PollResult.VOID,
        0,
    )


def test_resolution_may_ask_for_any_number() -> None:
    harness = make_coop(3)
    poll = harness.open_poll("resolve", method="number")
    assert poll.low < -(10**15) < 10**15 < poll.high
    for _ in range(2):
        harness.count_poll(poll, [-5, 7, 10**12])
    assert harness.state.outcomes[poll.poll_id].chosen == (7,)


def test_number_of_policy_parameters_is_limited() -> None:
    harness = make_coop(1)
    full = {f"name {number}": PolicyEntry(1, 0, 0) for number in range(MAX_POLICY_PARAMETERS)}
    harness.state = replace(harness.state, policy_entries=full)
    for proposal in (
        harness.make_proposal("set_parameter", name="motto", value=1),
        harness.make_proposal("set_by_median", name="fee_bp", method="number"),
    ):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            harness.commit_block(harness.make_open_action(proposal))
    assert harness.open_poll("set_parameter", name="name 7", value=2)


def test_new_rule_applies_only_to_later_polls() -> None:
    harness = make_coop(4)
    running = harness.open_poll()
    harness.enact("set_rule", decision="ordinary", rule=[DAY_MS, 2 * DAY_MS, [1, 2], [3, 5], 0])
    assert harness.state.polls[running.poll_id].rule == DEFAULT_RULES["ordinary"]
    assert harness.open_poll().rule.to_row() == [DAY_MS, 2 * DAY_MS, [1, 2], [3, 5], 0]


# Offices


def test_elected_member_holds_office_for_a_term_alongside_others() -> None:
    harness = make_coop(4)
    elect_members(harness, 0, 1, days=300)
    first_ms = harness.now_ms
    elect_members(harness, 2, 1, days=300)
    assert get_office_holders(harness) == [0, 2]
    assert dict(harness.state.offices["board"])[harness.members[0].member_id] == first_ms + 300 * DAY_MS
    elect_members(harness, 0, days=300)
    assert dict(harness.state.offices["board"])[harness.members[0].member_id] == harness.now_ms + 300 * DAY_MS, (
        "re-election renews the term"
    )


def test_election_can_replace_the_holders_since_version_2() -> None:
    harness = make_coop(4, rules_version=2)
    elect_members(harness, 0, 1, seats=1)
    elect_members(harness, 1, replace=False)
    elect_members(harness, 3, office="chair")
    assert get_office_holders(harness) == [0, 1]
    elect_members(harness, 2, replace=True)
    assert (get_office_holders(harness), get_office_holders(harness, "chair")) == ([2], [3])
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        elect_members(make_coop(4, rules_version=1), 0, replace=True)


def test_only_tellers_are_replaced_without_being_asked() -> None:
    board: OfficeElection = {"kind": "elect", "office": "board", "candidates": [], "term_ms": DAY_MS}
    assert not replaces_holders(board)
    assert replaces_holders({**board, "replace": True})
    assert replaces_holders({**board, "office": TELLERS_OFFICE})


def test_election_requires_valid_candidates_and_method() -> None:
    harness = make_coop(2)
    ids = [who.member_id for who in harness.members]
    extra_fields: dict[str, Any] = {"office": "board", "term_ms": DAY_MS, "method": "ranked"}
    for candidates, options in ((ids, ["a"]), ([ids[0], ids[0]], ["a", "b"])):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            harness.open_poll("elect", candidates=candidates, options=options, **extra_fields)
    with raises_rejection(RejectionReason.NOT_MEMBER):
        harness.open_poll("elect", candidates=[make_member(50).member_id], options=["a"], **extra_fields)
    with raises_rejection(RejectionReason.WRONG_METHOD):
        harness.open_poll("elect", candidates=ids, options=["a", "b"], **{**extra_fields, "method": "yes_no"})


def test_candidate_who_left_before_the_count_gets_no_office() -> None:
    harness = make_coop(3)
    ids = [who.member_id for who in harness.members]
    poll_fields: dict[str, Any] = {"options": ["a", "b", "c"], "method": "approval", "seats": 3}
    poll = harness.open_poll("elect", office="board", candidates=ids, term_ms=DAY_MS, **poll_fields)
    harness.commit_block({"kind": "leave", "statement": make_leave_statement(harness, 0)})
    harness.count_poll(poll, [[0, 1, 2]] * 3)
    harness.count_poll(poll, [[0, 1, 2]] * 3)
    assert get_office_holders(harness) == [1, 2]


def test_office_holder_can_be_recalled() -> None:
    harness = make_coop(4)
    elect_members(harness, 0, 1, seats=2)
    harness.enact("recall", office="board", member=harness.members[0].member_id)
    assert get_office_holders(harness) == [1]
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll("recall", office="board", member=harness.members[0].member_id)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll("recall", office="no such", member=harness.members[1].member_id)
    harness.enact("recall", office="board", member=harness.members[1].member_id)
    assert harness.state.offices == {}


def test_elected_tellers_replace_previous_ones_and_can_be_recalled() -> None:
    harness = make_coop(9)
    latest = sorted(harness.members, key=lambda who: who.member_id)[-2:]
    indexes = [harness.members.index(who) for who in latest]
    assert not {who.member_id for who in latest} & set(harness.state.tellers)
    elect_members(harness, indexes[0], office="tellers")
    assert harness.state.elected == (latest[0].member_id,)
    assert latest[0].member_id in harness.state.tellers
    elect_members(harness, indexes[1], office="tellers")
    assert harness.state.elected == (latest[1].member_id,)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll("recall", office="tellers", member=latest[0].member_id)
    harness.enact("recall", office="tellers", member=latest[1].member_id)
    assert not harness.state.elected


# Results claimed by the leader


def test_election_result_with_unknown_candidate_is_rejected() -> None:
    """A block is validated before its ballots arrive, so enacting the result would look up a missing candidate."""
    harness = make_coop(2, poll_extension_ms=0)
    ids = [who.member_id for who in harness.members]
    poll = harness.open_poll(
        "elect", office="board", candidates=ids, options=["a", "b"], term_ms=DAY_MS, method="ranked"
    )
    harness.now_ms = poll.closes_at_ms
    action = harness.make_count_action(poll, harness.make_ballots(poll, [[0, 1], [0, 1]]))
    voters, abstain, carried, _, rounds = action["result"]
    with raises_rejection(RejectionReason.WRONG_COUNT):
        harness.commit_block(
            {**action, "ballots": derive_bytes("not here"), "result": [voters, abstain, carried, [9], rounds]}
        )
    assert harness.commit_block(action).offices
