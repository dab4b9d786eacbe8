"""Tests for state changes triggered by time instead of by an action."""

from __future__ import annotations

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import scheduled_effects
from coopnode.protocol.governance.state import DORMANT
from tests.protocol.builders import CoopHarness, make_coop, make_member
from tests.protocol.governance.coop_histories import elect_members, get_office_holders
from tests.protocol.governance.member_statements import make_attestation, make_leave_statement

pytestmark = pytest.mark.quick


def test_idle_coop_has_nothing_scheduled() -> None:
    harness = make_coop(3)
    assert scheduled_effects.next_due_ms(harness.state) is None
    assert scheduled_effects.apply_due_effects(harness.state) is harness.state
    harness.open_poll()
    assert scheduled_effects.next_due_ms(harness.state) is None, "a count needs ballots and an action"


def test_every_expiry_schedules_a_block() -> None:
    harness = make_coop(4)
    harness.advance_clock(days=29).admit(make_member(50))
    wait_ends_ms = harness.now_ms + 30 * DAY_MS
    assert scheduled_effects.next_due_ms(harness.state) == wait_ends_ms
    elect_members(harness, 0, days=5)
    term_ms = harness.now_ms + 5 * DAY_MS
    assert scheduled_effects.next_due_ms(harness.state) == min(wait_ends_ms, term_ms)
    harness.advance_clock(days=99).commit_block()
    assert scheduled_effects.next_due_ms(harness.state) is None
    poll = harness.decide_poll("set_parameter", name="fee_bp", value=200)
    assert scheduled_effects.next_due_ms(harness.state) == poll.enact_at_ms


@pytest.mark.parametrize(("version", "fee_bp"), [(1, 100), (2, 200)])
def test_passed_fee_needs_no_block_since_version_2(version: int, fee_bp: int) -> None:
    harness = make_coop(3, rules_version=version)
    due_ms = harness.decide_poll("set_parameter", name="fee_bp", value=200).enact_at_ms
    assert due_ms is not None
    assert scheduled_effects.get_fee_bp(harness.state, due_ms - 1) == 100
    assert scheduled_effects.get_fee_bp(harness.state, due_ms) == fee_bp


def test_office_ends_with_term_or_membership() -> None:
    harness = make_coop(4)
    elect_members(harness, 0, 1, 2, seats=3, days=100)
    harness.commit_block({"kind": "leave", "statement": make_leave_statement(harness, 0)})
    assert get_office_holders(harness) == [1, 2]
    harness.advance_clock(days=100, ms=-1).commit_block()
    assert get_office_holders(harness) == [1, 2]
    harness.advance_clock(ms=1).commit_block()
    assert harness.state.offices == {}


def test_expired_attestations_are_pruned() -> None:
    harness = make_coop(3, attesters=1, criterion_local="Is it near?")
    first, second, third = harness.members
    harness.commit_block(make_attestation(harness, first, third, days=5))
    harness.commit_block(make_attestation(harness, second, third, days=6))
    assert scheduled_effects.next_due_ms(harness.state) is None, "an expiring attestation does not schedule a block"
    harness.advance_clock(days=5).commit_block()
    assert [attestation.attester_id for attestation in harness.state.attested[third.member_id, "local"]] == [
        second.member_id
    ]
    harness.advance_clock(days=1).commit_block()
    assert harness.state.attested == {}


def test_elected_tellers_are_replaced_by_seniority_after_term() -> None:
    harness = make_coop(9)
    before = harness.state.tellers
    number, latest = max(enumerate(harness.members), key=lambda pair: pair[1].member_id)
    elect_members(harness, number, office="tellers", days=300)
    ends_ms = harness.now_ms + 300 * DAY_MS
    assert (latest.member_id in before, latest.member_id in harness.state.tellers) == (False, True)
    assert (harness.state.elected_until_ms, scheduled_effects.next_due_ms(harness.state)) == (ends_ms, ends_ms)
    harness.now_ms = ends_ms - 1
    assert latest.member_id in harness.commit_block().tellers
    harness.advance_clock(ms=1).commit_block()
    assert (harness.state.elected, harness.state.elected_until_ms, harness.state.tellers) == ((), 0, before)


def test_expulsion_under_appeal_schedules_no_block() -> None:
    harness = make_coop(4)
    target = harness.members[0]
    poll = harness.decide_poll("expel", proposer=harness.members[1], member=target.member_id)
    assert scheduled_effects.next_due_ms(harness.state) == poll.enact_at_ms
    harness.open_poll("appeal", proposer=target, poll=poll.poll_id)
    assert scheduled_effects.next_due_ms(harness.state) is None
    assert scheduled_effects.next_due_ms(harness.advance_clock(days=31).commit_block()) is None


def test_effects_made_due_by_a_decision_apply_in_same_block() -> None:
    harness = make_coop(2)
    harness.advance_clock(days=60).admit(make_member(50))
    harness.enact("set_parameter", name="wait_ms", value=0)
    assert harness.state.is_active(make_member(50).member_id)


# Dormancy


def hold_poll_without(harness: CoopHarness, *absentees: int) -> None:
    """Hold a poll in which everyone votes except the members at the given indexes."""
    absent_ids = {harness.members[number].member_id for number in absentees}
    poll = harness.open_poll(hidden=True)
    while poll.poll_id in harness.state.polls:
        harness.count_poll(poll, ["-" if voter in absent_ids else "yes" for voter in poll.voters])


def get_dormant_indexes(harness: CoopHarness) -> list[int]:
    return [
        number
        for number, target in enumerate(harness.members)
        if harness.state.members[target.member_id].status == DORMANT
    ]


def test_member_missing_all_polls_for_six_months_becomes_dormant() -> None:
    harness = make_coop(4)
    hold_poll_without(harness, 0, 1)
    missed_ms = harness.now_ms
    assert harness.state.members[harness.members[0].member_id].absent_since_ms == missed_ms
    hold_poll_without(harness.advance_clock(days=100), 0)
    assert harness.state.members[harness.members[0].member_id].absent_since_ms == missed_ms
    assert harness.state.members[harness.members[1].member_id].absent_since_ms == 0
    harness.now_ms = missed_ms + 169 * DAY_MS
    hold_poll_without(harness, 0, 1)  # The poll closes ten days later.
    assert get_dormant_indexes(harness) == []
    hold_poll_without(harness, 0, 1)
    assert get_dormant_indexes(harness) == [0]
    assert len(harness.open_poll().voters) == 3, "a dormant member does not count toward the quorum"


def test_burst_of_polls_makes_nobody_dormant() -> None:
    """Otherwise a few members could make all others dormant within two weeks by opening 16 polls at once."""
    harness = make_coop(5)
    polls = [harness.open_poll(hidden=True) for _ in range(16)]
    for poll in polls:
        harness.count_poll(poll, ["yes" if voter == harness.members[0].member_id else "-" for voter in poll.voters])
    assert get_dormant_indexes(harness) == []


def test_all_members_cannot_become_dormant_at_once() -> None:
    harness = make_coop(3)
    for _ in range(3):
        hold_poll_without(harness.advance_clock(days=200), 0, 1, 2)
    assert get_dormant_indexes(harness) == []
    hold_poll_without(harness.advance_clock(days=200), 0, 1)
    assert get_dormant_indexes(harness) == [0, 1]


def test_ineligible_voter_is_not_counted_as_absent() -> None:
    harness = make_coop(4)
    target = harness.members[0]
    hold_poll_without(harness, 0)
    harness.enact("suspend", member=target.member_id, for_ms=180 * DAY_MS)
    poll = harness.open_poll(hidden=True)
    assert target.member_id not in poll.voters
    hold_poll_without(harness.advance_clock(days=160), 0)
    assert get_dormant_indexes(harness) == []


def test_dormancy_can_be_disabled() -> None:
    harness = make_coop(3, dormant_ms=0)
    for _ in range(3):
        hold_poll_without(harness.advance_clock(days=400), 0)
    assert get_dormant_indexes(harness) == []
