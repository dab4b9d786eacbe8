"""What the end of an objection's poll means for a newcomer. The vectors cover the rest of probation."""

from __future__ import annotations

import pytest

from coopnode.protocol.governance import scheduled_effects
from coopnode.protocol.governance.polls import PollResult
from coopnode.protocol.governance.state import ProbationEntry
from tests.conformance.vectors.actions import BASE_STATE
from tests.conformance.vectors.builders import make_member_id
from tests.conformance.vectors.proposals import make_member_effect, make_poll, make_proposal

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("result", "status"),
    [(PollResult.REJECTED, "associate"), (PollResult.NO_QUORUM, "associate"), (PollResult.VOID, "active")],
)
def test_only_a_failed_poll_withholds_the_vote(result: PollResult, status: str) -> None:
    gina = make_member_id("gina")
    fixture = BASE_STATE.with_changes(probations={gina: ProbationEntry(make_member_id("anna"), 1)})
    poll = make_poll(make_proposal(make_member_effect("grant_vote", "gina"), "bert"), fixture)
    state = scheduled_effects.apply_due_effects(fixture.with_polls(poll).state.with_outcome(poll, result))
    assert (state.members[gina].status, state.probations) == (status, {})
