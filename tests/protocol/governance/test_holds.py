"""Holds across several blocks. Single blocks are covered by protocol/vectors/holds.json."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import holds, scheduled_effects
from coopnode.protocol.governance.polls import PollResult, PollState
from tests.protocol.builders import CoopHarness, make_coop, raises_rejection

pytestmark = pytest.mark.quick


@pytest.fixture
def harness() -> CoopHarness:
    """A co-op of four whose first two members are stewards."""
    coop = make_coop(4)
    for member in coop.members[:2]:
        fields: dict[str, Any] = {"office": "steward", "candidates": [member.member_id], "term_ms": 999 * DAY_MS}
        poll = coop.open_poll("elect", method="approval", options=["Steward"], **fields)
        while poll.poll_id in coop.state.polls:
            coop.count_poll(poll, [[0]] * 4)
    return coop


def place_hold(harness: CoopHarness, steward: int = 0, **target: str) -> PollState:
    fields = {"member": harness.members[3].member_id, "for_ms": 90 * DAY_MS, "interim": True, **target}
    return harness.open_poll("hold", proposer=harness.members[steward], **fields)


def is_held(harness: CoopHarness) -> bool:
    return bool(holds.list_member_holds(harness.state, harness.members[3].member_id))


def test_hold_does_not_touch_votes_or_consensus(harness: CoopHarness) -> None:
    before = harness.state
    place_hold(harness)
    after = harness.state
    assert is_held(harness)
    assert (after.members, after.tellers, after.teller_epoch) == (before.members, before.tellers, before.teller_epoch)
    assert scheduled_effects.next_due_ms(after) == scheduled_effects.next_due_ms(before)
    assert harness.members[3].member_id in harness.open_poll(proposer=harness.members[3]).voters


def test_stewards_taking_turns_cannot_renew_a_hold(harness: CoopHarness) -> None:
    place_hold(harness, sku="A")
    place_hold(harness.advance_clock(days=9), steward=1)
    harness.commit_block(days=1)
    assert not is_held(harness)
    with raises_rejection(RejectionReason.BAD_ACTION):
        place_hold(harness.advance_clock(days=29), steward=1, sku="B")
    place_hold(harness.advance_clock(days=1), sku="B")
    assert is_held(harness)


@pytest.mark.parametrize(("votes", "result"), [("yyy", PollResult.PASSED), ("ynn", PollResult.REJECTED)])
def test_vote_confirms_or_lifts(harness: CoopHarness, votes: str, result: PollResult) -> None:
    poll = place_hold(harness)
    while poll.poll_id in harness.state.polls:
        harness.count_poll(poll, votes)
    assert harness.state.outcomes[poll.poll_id].result is result
    assert is_held(harness) == (result is PollResult.PASSED)
    harness.commit_block(days=89)
    assert is_held(harness) == (result is PollResult.PASSED)
    assert not harness.commit_block(days=1).holds
