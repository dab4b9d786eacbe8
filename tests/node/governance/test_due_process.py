"""Nobody gains a vote, or loses a membership, without the others being told and having their say."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import ObjectToMember, SupportMember
from coopnode.node.governance.rpc_schemas import CreateProposal, SecondProposal
from coopnode.node.governance.views import GovernanceView
from tests.node.governance.admissions import coop, get_status, invite, wait
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import cast_ballots, get_coop_state

__all__ = ["coop"]


pytestmark = pytest.mark.batch


@pytest.mark.parametrize(("choice", "status"), [("yes", "active"), ("no", "associate")])
def test_objection_forces_a_vote(coop: InMemoryCoop, choice: str, status: str) -> None:
    invite(coop, "dora", by="cora")
    coop.run_operation("bert", rpc(SupportMember), member="dora")
    coop.run_operation("anna", rpc(ObjectToMember), member="dora")
    [poll] = get_coop_state(coop).polls
    cast_ballots(coop, poll.hex(), anna=choice, bert=choice)
    wait(coop)
    assert get_status(coop, "dora") == status


def test_proposal_awaits_those_who_can_still_second_it(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    def count_awaiting(name: str) -> int:
        context = net[name].context
        return context.database.read(lambda tx: len(GovernanceView(tx, context).list_awaiting_second()))

    set_initial_policy(monkeypatch, {"seconders": 2})
    net.create_coop(*(names := ("anna", "bert", "cora", "dora")))
    proposal_id = net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?")["id"]
    for seconder, counts in (("bert", [0, 0, 1, 1]), ("cora", [0, 0, 0, 0])):
        net.run_operation(seconder, rpc(SecondProposal), proposal=proposal_id)
        assert list(map(count_awaiting, names)) == counts
