"""Nobody gains a vote, or loses a membership, without the others being told and having their say."""

from __future__ import annotations

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import (
    LeaveCoop,
    ObjectToMember,
    ReactivateMembership,
    RotateKey,
    SupportMember,
)
from coopnode.node.governance.rpc_schemas import CreateProposal, SecondProposal
from coopnode.node.governance.views import GovernanceView
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state import keystore
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.notifications.scheduler import get_due_reminders, mark_reminder_sent
from tests.support.dashboard import get_tasks
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, get_coop_state, open_poll, run_poll

pytestmark = [pytest.mark.slow, pytest.mark.batch]


@pytest.fixture
def coop(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> InMemoryCoop:
    set_initial_policy(monkeypatch, {"founding_ms": 120_000, "wait_ms": 60_000, "leave_ms": 60_000})
    net.create_coop("anna", "bert", "cora")
    wait(net)
    return net


def wait(net: InMemoryCoop) -> None:
    net.clock.tick(3)
    advance_time(net, 3)


def invite(net: InMemoryCoop, name: str, by: str) -> None:
    net.create_member(name)
    net.join(name, net.create_invitation(by))
    net.sync_blocks()
    net.connect(name)


def get_status(net: InMemoryCoop, name: str) -> str:
    return get_coop_state(net).members[net[name].member_id].status


def take_notifications(net: InMemoryCoop, name: str) -> str:
    context = net[name].context
    notifications = context.database.read(get_due_reminders, context, "http://shop")
    for notification in notifications:
        assert notification.error is None
        context.write(mark_reminder_sent, context, notification.notification_id)
    return "\n".join(notification.subject.lower() for notification in notifications)


def test_one_member_cannot_create_voters(coop: InMemoryCoop) -> None:
    invite(coop, "dora", by="cora")
    assert [get_tasks(coop[name].context) for name in ("anna", "cora")] == [{"New members without a vote": 1}, {}]
    invite(coop, "emil", by="dora")
    assert "dora has joined, invited by cora" in take_notifications(coop, "anna")
    coop.run_operation("cora", rpc(SupportMember), member="emil")
    for name in ("dora", "emil"):
        with pytest.raises(NodeError, match="someone else"):
            coop.run_operation("cora", rpc(SupportMember), member=name)
    wait(coop)
    coop.run_operation("bert", rpc(SupportMember), member="dora")
    assert get_status(coop, "dora") == "newcomer", "late support leaves the full time to object"
    assert "unless a member objects" in take_notifications(coop, "anna")
    wait(coop)
    assert (get_status(coop, "dora"), get_status(coop, "emil")) == ("active", "newcomer")


@pytest.mark.parametrize(("choice", "status"), [("yes", "active"), ("no", "associate")])
def test_objection_forces_a_vote(coop: InMemoryCoop, choice: str, status: str) -> None:
    invite(coop, "dora", by="cora")
    coop.run_operation("bert", rpc(SupportMember), member="dora")
    coop.run_operation("anna", rpc(ObjectToMember), member="dora")
    [poll] = get_coop_state(coop).polls
    cast_ballots(coop, poll.hex(), anna=choice, bert=choice)
    wait(coop)
    assert get_status(coop, "dora") == status


@pytest.mark.parametrize(("reaction", "status"), [("none", "left"), ("stay", "active"), ("recover", "active")])
def test_notice_to_leave_can_be_undone(coop: InMemoryCoop, reaction: str, status: str) -> None:
    coop.run_operation("cora", rpc(LeaveCoop))
    assert "your membership ends on" in take_notifications(coop, "cora")
    assert "cora gives notice" in take_notifications(coop, "anna")
    [warning] = coop.run_operation("anna", rpc(GetStatus))["warnings"]
    assert warning.startswith("cora gives notice to leave on ")
    if reaction == "stay":
        coop.run_operation("cora", rpc(ReactivateMembership))
    elif reaction == "recover":
        coop.run_operation(
            "cora", rpc(RotateKey), recovery_key=keystore.format_recovery_key(coop.recovery_seeds["cora"])
        )
    wait(coop)
    assert get_status(coop, "cora") == status
    assert coop.run_operation("anna", rpc(GetStatus))["warnings"] == []


def test_subject_of_an_expulsion_is_told_at_each_step(coop: InMemoryCoop) -> None:
    run_poll(
        coop,
        {"anna": "yes"},
        effect={"kind": "set_rule", "decision": "expulsion", "rule": {"timelock_ms": 30 * DAY_MS}},
    )
    poll = open_poll(coop, title="Expel", effect={"kind": "expel", "member": "cora"})
    assert "you have 30 days to appeal" in take_notifications(coop, "cora")
    assert "anna proposes “expel”" in take_notifications(coop, "bert")
    cast_ballots(coop, poll, anna="yes", bert="yes")
    wait(coop)
    assert "you can appeal until" in take_notifications(coop, "cora")
    assert "passed; takes effect on" in take_notifications(coop, "bert")
    assert take_notifications(coop, "bert") == take_notifications(coop, "cora") == ""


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
