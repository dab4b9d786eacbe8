"""Nobody gains a vote, or loses a membership, without the others being told and having their say."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import ObjectToMember, SupportMember
from coopnode.node.governance.rpc_schemas import CreateProposal, SecondProposal
from coopnode.node.governance.views import GovernanceView
from coopnode.protocol.durations import HOUR_MS
from tests.node.governance.admissions import coop, get_status, invite, wait
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import WINDOW_MS, advance_time, cast_ballots, get_coop_state, get_poll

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


def test_proposal_awaits_another_second_once_its_seconder_has_no_vote(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_initial_policy(monkeypatch, {"seconders": 2})
    net.create_coop("anna", "bert", "cora", "dora", "emil")
    proposal_id = net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?")["id"]
    net.run_operation("bert", rpc(SecondProposal), proposal=proposal_id)

    effect = {"kind": "suspend", "member": net["bert"].member_id.hex(), "for_ms": HOUR_MS}
    suspension_id = net.run_operation(
        "anna", rpc(CreateProposal), title="Suspend Bert", window_ms=WINDOW_MS, effect=effect, secret=False
    )["id"]
    for name in ("cora", "dora"):
        net.run_operation(name, rpc(SecondProposal), proposal=suspension_id)
    advance_time(net, 1)
    cast_ballots(net, suspension_id, anna="yes", cora="yes", dora="yes")
    advance_time(net)
    assert not get_coop_state(net).is_active(net["bert"].member_id)
    net.run_operation("cora", rpc(SecondProposal), proposal=proposal_id)

    context = net["dora"].context
    assert len(context.database.read(lambda tx: GovernanceView(tx, context).list_awaiting_second())) == 1
    net.run_operation("dora", rpc(SecondProposal), proposal=proposal_id)
    advance_time(net, 1)
    assert get_poll(net, proposal_id)["state"] != "proposed"
