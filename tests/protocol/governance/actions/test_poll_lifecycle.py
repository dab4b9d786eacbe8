"""The actions that open and count a poll."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from fractions import Fraction
from typing import Any

import pytest
from msgspec import structs

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import ballot_timeliness, polls
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.charter import DEFAULT_RULES
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.state import DORMANT, PolicyEntry
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_OPEN_POLLS, MAX_POLLS_PER_MEMBER, MAX_PROPOSAL_BYTES, MAX_TEXT_BYTES
from tests.protocol.builders import (
    Action,
    CoopHarness,
    IdentityScenario,
    MemberSigner,
    derive_bytes,
    make_coop,
    make_member,
    raises_rejection,
    to_wire,
)

pytestmark = pytest.mark.quick


# Opening


def test_opening_block_fixes_all_poll_parameters() -> None:
    harness = make_coop(3)
    parent = harness.state.block_id
    proposal = harness.make_proposal(method="ranked", options=["a", "b", "c"], seats=2, window_ms=20 * DAY_MS)
    poll = harness.commit_block(harness.make_open_action(proposal)).polls[proposal.statement_id]
    rule = DEFAULT_RULES["ordinary"]
    assert (poll.decision, poll.rule, poll.slot) == ("ordinary", rule, 1)
    assert (poll.opens_at_ms, poll.closes_at_ms) == (
        harness.now_ms + rule.notice_ms,
        harness.now_ms + rule.notice_ms + 20 * DAY_MS,
    )
    assert poll.voters == harness.state.active
    assert poll.tie_break_order == polls.draw_tie_break_order(parent, 3)
    assert (poll.question.option_count, poll.question.seats) == (3, 2)


def test_open_poll_is_unaffected_by_later_rule_changes() -> None:
    harness = make_coop(3)
    poll = harness.open_poll()
    harness.admit(make_member(50))
    harness.enact("set_rule", decision="ordinary", rule=[0, 1_000, [1, 1], [1, 1], 0])
    harness.enact("set_parameter", name="poll_extension_ms", value=0)
    old = harness.state.polls[poll.poll_id]
    new = harness.open_poll()
    assert structs.replace(old, count_index=0, last_count=None) == poll
    assert (new.rule.quorum, new.extension_ms, len(new.voters)) == (Fraction(1), 0, 4)


def test_voting_window_is_clamped_to_charter_minimum_and_90_days() -> None:
    harness = make_coop(1)
    for requested_days, expected_days in ((0, 7), (1, 7), (8, 8), (1_000, 90)):
        poll = harness.open_poll(window_ms=requested_days * DAY_MS)
        assert poll.closes_at_ms - poll.opens_at_ms == expected_days * DAY_MS


def test_proposal_can_be_opened_only_once() -> None:
    harness = make_coop(1)
    proposal = harness.make_proposal()
    harness.commit_block(harness.make_open_action(proposal))
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(harness.make_open_action(proposal))
    for _ in range(2):
        harness.count_poll(harness.state.polls[proposal.statement_id], "y")
    assert proposal.statement_id in harness.state.outcomes
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(harness.make_open_action(proposal))


def make_dormant(harness: CoopHarness, subject: MemberSigner) -> None:
    entry = replace(harness.state.members[subject.member_id], status=DORMANT)
    harness.state = harness.state.with_member(entry)


def suspend_member(harness: CoopHarness, subject: MemberSigner) -> None:
    harness.enact("suspend", member=subject.member_id, for_ms=90 * DAY_MS)


def leave_coop(harness: CoopHarness, subject: MemberSigner) -> None:
    harness.commit_block(
        {
            "kind": "leave",
            "statement": to_wire(harness.sign_statement(subject, "leave", slot=harness.state.slot, reason="")),
        }
    )


VOTE_REMOVERS: dict[str, Callable[[CoopHarness, MemberSigner], None]] = {
    "dormant": make_dormant,
    "suspended": suspend_member,
    "gone": leave_coop,
}


@pytest.mark.parametrize("how", VOTE_REMOVERS)
def test_member_without_vote_cannot_propose_second_or_vote(how: str) -> None:
    harness = make_coop(4, seconders=1)
    subject, other = harness.members[2:]
    (earlier_poll,) = harness.commit_block(harness.make_open_action(harness.make_proposal(), other)).polls.values()
    harness.state = replace(harness.state, policy_entries={"leave_ms": PolicyEntry(0, 0, 0)})  # no more seconders
    VOTE_REMOVERS[how](harness, subject)
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        harness.commit_block(harness.make_open_action(harness.make_proposal(proposer=subject)))
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        harness.commit_block(harness.make_open_action(harness.make_proposal(), subject))
    poll = harness.open_poll()
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        polls.check_ballot(harness.make_ballot(poll, subject), poll)
    polls.check_ballot(harness.make_ballot(poll, other), poll)
    polls.check_ballot(
        harness.make_ballot(earlier_poll, subject), earlier_poll
    )  # voting rights in an already open poll are retained


def test_newcomer_cannot_vote_in_poll_opened_during_waiting_period() -> None:
    harness = make_coop(2)
    newcomer = make_member(50)
    harness.advance_clock(days=60).admit(newcomer)
    early = harness.open_poll()
    harness.advance_clock(days=30).commit_block()
    late = harness.open_poll()
    assert (newcomer.member_id in early.electorate, newcomer.member_id in late.electorate) == (False, True)


def test_proposal_needs_configured_seconds_or_all_other_members() -> None:
    harness = make_coop(4, seconders=2)
    first, second, third, _ = harness.members
    proposal = harness.make_proposal(proposer=first)
    for too_few in ((), (second,), (second, second)):
        with raises_rejection(RejectionReason.BAD_ACTION):
            harness.commit_block(harness.make_open_action(proposal, *too_few))
    with raises_rejection(RejectionReason.NOT_ENTITLED):
        harness.commit_block(harness.make_open_action(proposal, first, second))  # the proposer cannot second
    foreign = harness.make_open_action(harness.make_proposal(proposer=first), second, third)["seconds"]
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block({**harness.make_open_action(proposal), "seconds": foreign})
    forged = replace(third, seed=second.seed)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        harness.commit_block(harness.make_open_action(proposal, second, forged))
    assert harness.commit_block(harness.make_open_action(proposal, second, third)).polls
    small_coop = make_coop(2, seconders=20)
    assert small_coop.commit_block(small_coop.make_open_action(small_coop.make_proposal(), small_coop.members[1])).polls


def test_proposal_with_forged_signature_is_rejected() -> None:
    harness = make_coop(2)
    forged = replace(harness.members[0], seed=harness.members[1].seed)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        harness.commit_block(harness.make_open_action(harness.make_proposal(proposer=forged)))


def test_proposal_size_is_limited_to_fit_in_a_block() -> None:
    harness = make_coop(1)
    candidates = [harness.members[0].member_id, *(derive_bytes(number)[:20] for number in range(31))]

    def make_election(text_bytes: int) -> SignedStatement:
        names = ["x" * 100] * 32
        text = "x" * text_bytes
        fields: dict[str, Any] = {"office": "x" * 120, "candidates": candidates, "term_ms": 1_000}
        return harness.make_proposal("elect", method="ranked", title="x" * 500, text=text, options=names, **fields)

    max_text_bytes = MAX_TEXT_BYTES - (len(make_election(MAX_TEXT_BYTES).signed.body) - MAX_PROPOSAL_BYTES)
    with raises_rejection(RejectionReason.TOO_LARGE):
        harness.commit_block(harness.make_open_action(make_election(max_text_bytes + 1)))
    assert harness.commit_block(harness.make_open_action(make_election(max_text_bytes))).polls


def test_open_polls_per_member_are_limited() -> None:
    harness = make_coop(2)
    spammer, other = harness.members
    for _ in range(MAX_POLLS_PER_MEMBER):
        harness.open_poll(proposer=spammer)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.open_poll(proposer=spammer)
    assert harness.open_poll("suspend", proposer=other, member=spammer.member_id, for_ms=DAY_MS)


def test_total_open_polls_are_limited() -> None:
    harness = make_coop(2)
    poll = harness.open_poll(proposer=harness.members[0])
    full = {derive_bytes(number): structs.replace(poll) for number in range(MAX_OPEN_POLLS)}
    proposal = harness.make_proposal(proposer=harness.members[1])
    with raises_rejection(RejectionReason.BAD_ACTION):
        poll_lifecycle.create_poll(proposal, replace(harness.state, polls=full))
    full.popitem()
    assert poll_lifecycle.create_poll(proposal, replace(harness.state, polls=full))


def test_poll_with_invalid_method_parameters_is_rejected() -> None:
    harness = make_coop(1)
    for fields in ({"method": "lottery"}, {"options": ["a"]}, {"seats": 2}, {"method": "ranked"}):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            harness.open_poll(**fields)
    assert harness.open_poll(method="ranked", options=["a"]).question.method == "ranked"


# Counting


def make_closed_poll(founders: int = 3) -> tuple[CoopHarness, PollState]:
    """Return a co-op and a poll that has closed and awaits its only count."""
    harness = make_coop(founders, poll_extension_ms=0)
    poll = harness.open_poll()
    harness.now_ms = poll.closes_at_ms
    return harness, poll


def test_count_records_voters_as_bitmap() -> None:
    harness, poll = make_closed_poll(10)
    action = harness.make_count_action(poll, harness.make_ballots(poll, "y-nyyyyyny"))
    assert action["voted"] == bytes([0b10111111, 0b11000000])
    assert poll_lifecycle.decode_voter_bitmap(action["voted"], poll) == [
        voter_id for index, voter_id in enumerate(poll.voters) if index != 1
    ]
    assert harness.commit_block(action).outcomes[poll.poll_id].voters == 9


CountMutation = Callable[[CoopHarness, PollState, Action], Action]


def with_result(action: Action, **changes: Any) -> Action:
    names = ("voters", "abstain", "passed", "chosen", "rounds")
    fields = dict(zip(names, action["result"], strict=True)) | changes
    return {**action, "result": [fields[name] for name in names]}


INVALID_COUNTS: list[tuple[str, CountMutation, RejectionReason]] = [
    (
        "unknown poll",
        lambda harness, poll, action: {**action, "poll": derive_bytes("poll")},
        RejectionReason.BAD_ACTION,
    ),
    ("wrong moment", lambda harness, poll, action: {**action, "count_index": 1}, RejectionReason.BAD_ACTION),
    ("bitmap too short", lambda harness, poll, action: {**action, "voted": b""}, RejectionReason.WRONG_SHAPE),
    (
        "bitmap too long",
        lambda harness, poll, action: {**action, "voted": action["voted"] + b"\0"},
        RejectionReason.WRONG_SHAPE,
    ),
    ("bit beyond electorate", lambda harness, poll, action: {**action, "voted": b"\xf0"}, RejectionReason.WRONG_SHAPE),
    ("more voters than bits", lambda harness, poll, action: with_result(action, voters=4), RejectionReason.WRONG_COUNT),
    (
        "wrong voters",
        lambda harness, poll, action: {
            **harness.make_count_action(poll, harness.make_ballots(poll, "yn")),
            "voted": b"\xa0",
        },
        RejectionReason.WRONG_COUNT,
    ),
    ("wrong outcome", lambda harness, poll, action: with_result(action, passed=False), RejectionReason.WRONG_COUNT),
    ("impossible choice", lambda harness, poll, action: with_result(action, chosen=[7]), RejectionReason.WRONG_COUNT),
    ("unknown field", lambda harness, poll, action: {**action, "more": 1}, RejectionReason.WRONG_SHAPE),
    ("no ballot lists", lambda harness, poll, action: {**action, "lists": []}, RejectionReason.OUT_OF_RANGE),
]


@pytest.mark.parametrize(
    ("mutate", "reason"), [row[1:] for row in INVALID_COUNTS], ids=[row[0] for row in INVALID_COUNTS]
)
def test_count_inconsistent_with_ballots_is_rejected(mutate: CountMutation, reason: RejectionReason) -> None:
    harness, poll = make_closed_poll()
    action = harness.make_count_action(poll, harness.make_ballots(poll, "yyn"))
    with raises_rejection(reason):
        harness.commit_block(mutate(harness, poll, action))
    assert harness.commit_block(action).outcomes[poll.poll_id].result is PollResult.PASSED


def test_count_is_trusted_when_ballots_are_unavailable() -> None:
    """A node that syncs old blocks lacks their ballots; only nodes that have them can detect a false count."""
    harness, poll = make_closed_poll()
    false_count = with_result(harness.make_count_action(poll, harness.make_ballots(poll, "nnn")), passed=True)
    with raises_rejection(RejectionReason.WRONG_COUNT):
        harness.commit_block(false_count)
    harness.ballots.clear()
    assert harness.commit_block(false_count).outcomes[poll.poll_id].result is PollResult.PASSED


def test_count_with_invalid_ballot_is_rejected() -> None:
    harness, poll = make_closed_poll()
    action = harness.make_count_action(poll, harness.make_ballots(poll, "y"))
    invalid_ballots = [harness.make_ballot(poll, harness.get_member(poll.voters[0]), "maybe")]
    root = ballot_timeliness.hash_ballots(map(ballot_timeliness.make_ballot_ref, invalid_ballots))
    harness.ballots[root] = invalid_ballots
    with raises_rejection(RejectionReason.WRONG_CHOICE):
        harness.commit_block({**action, "ballots": root})


def test_poll_cannot_be_counted_early_or_twice() -> None:
    harness = make_coop(1)
    poll = harness.open_poll()
    assert poll.due_ms is not None
    action = harness.make_count_action(poll, harness.make_ballots(poll, "y"))
    harness.now_ms = poll.due_ms - 1
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(action)
    harness.advance_clock(ms=1).commit_block(action)
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(action)


def test_passed_poll_is_not_counted_again() -> None:
    harness = make_coop(1, poll_extension_ms=0)
    poll = harness.decide_poll("set_parameter", name="fee_bp", value=200)
    assert poll.enact_at_ms
    with raises_rejection(RejectionReason.BAD_ACTION):
        harness.commit_block(harness.make_count_action(poll, harness.make_ballots(poll, "n")))


def test_key_rotation_invalidates_ballots_signed_with_old_key() -> None:
    """The old key may have been stolen, so the voter must vote again with the new one."""
    scenario = IdentityScenario("A1 -> A2(e5)")
    old = scenario.member_at("A1")
    new = scenario.member_at("A2")
    harness = make_coop([old, make_member(2)], poll_extension_ms=0)
    poll = harness.open_poll(proposer=make_member(2))
    stolen = harness.make_ballot(poll, old, "no")
    poll_lifecycle.check_countable(stolen, poll, harness.state)
    harness.commit_block({"kind": "key", "member": old.member_id, "log": [to_wire(new.identity.current)]})
    harness.members[0] = new
    harness.now_ms = poll.closes_at_ms
    with raises_rejection(RejectionReason.EPOCH_NOT_FENCED):
        harness.commit_block(harness.make_count_action(poll, [stolen]))
    assert (
        harness.commit_block(harness.make_count_action(poll, [harness.make_ballot(poll, new, "yes")]))
        .outcomes[poll.poll_id]
        .voters
        == 1
    )


def test_local_tally_skips_ballots_that_would_not_count() -> None:
    scenario = IdentityScenario("A1 -> A2(e5)")
    old = scenario.member_at("A1")
    new = scenario.member_at("A2")
    harness = make_coop([old, make_member(2), make_member(3)])
    poll = harness.open_poll(proposer=make_member(2))
    ballots = [
        harness.make_ballot(poll, old, "no"),
        harness.make_ballot(poll, make_member(2), "yes"),
        harness.make_ballot(poll, make_member(50), "no"),
    ]
    assert poll_lifecycle.tally_provisional(poll, ballots, harness.state).count.voters == 2
    harness.commit_block({"kind": "key", "member": old.member_id, "log": [to_wire(new.identity.current)]})
    assert poll_lifecycle.tally_provisional(poll, ballots, harness.state).is_passed, (
        "the ballot signed with the old key no longer counts"
    )
    assert (
        poll_lifecycle.tally_provisional(
            poll, [*ballots, harness.make_ballot(poll, new, "no")], harness.state
        ).count.voters
        == 2
    )


def test_poll_accepts_ballots_until_passed_or_closed() -> None:
    harness = make_coop(3)
    poll = harness.open_poll("set_parameter", name="fee_bp", value=200)
    assert harness.state.require_open_poll(poll.poll_id) == poll
    harness.count_poll(poll, "yyy")
    assert harness.state.require_open_poll(poll.poll_id).count_index == 1
    harness.count_poll(poll, "yyy")
    for _ in range(2):
        with raises_rejection(RejectionReason.POLL_CLOSED):
            harness.state.require_open_poll(poll.poll_id)
        harness.advance_clock(days=7).commit_block()
    with raises_rejection(RejectionReason.UNKNOWN_PROPOSAL):
        harness.state.require_open_poll(derive_bytes("poll"))
