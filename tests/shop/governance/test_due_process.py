"""Members are notified when someone is about to gain a vote or lose a membership."""

from __future__ import annotations

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import LeaveCoop, ReactivateMembership, RotateKey, SupportMember
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state import keystore
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.notifications.scheduler import get_due_reminders, mark_reminder_sent
from tests.node.governance.admissions import coop, get_status, invite, wait
from tests.support.dashboard import get_tasks
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import cast_ballots, open_poll, run_poll

__all__ = ["coop"]


pytestmark = pytest.mark.batch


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
    assert "dora has joined, invited by cora" in take_notifications(coop, "anna")
    with pytest.raises(NodeError, match="someone else"):
        coop.run_operation("cora", rpc(SupportMember), member="dora")
    wait(coop)
    coop.run_operation("bert", rpc(SupportMember), member="dora")
    assert get_status(coop, "dora") == "newcomer", "late support leaves the full time to object"
    assert "unless a member objects" in take_notifications(coop, "anna")
    invite(coop, "emil", by="dora")
    coop.run_operation("cora", rpc(SupportMember), member="emil")
    with pytest.raises(NodeError, match="someone else"):
        coop.run_operation("cora", rpc(SupportMember), member="emil")
    wait(coop)
    assert (get_status(coop, "dora"), get_status(coop, "emil")) == ("active", "newcomer")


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
