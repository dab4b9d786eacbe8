"""A holiday and a departure can leave one teller. The members are warned while an election can still prevent it."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.protocol.durations import HOUR_MS, MINUTE_MS
from tests.node.runtime.stalled_decisions import wait_minutes
from tests.support.dashboard import get_tasks
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import advance_time, sync_all

pytestmark = pytest.mark.batch


def get_warnings(net: InMemoryCoop) -> tuple[bool, bool]:
    """Return whether bert's status and his dashboard ask for an election."""
    in_status = "--elect tellers" in str(net.run_operation("bert", rpc(GetStatus))["warnings"])
    return in_status, any("Propose an election" in task for task in get_tasks(net["bert"].context))


@pytest.mark.parametrize(("leaver", "is_warned"), [("anna", True), ("cora", False)])
def test_members_are_warned_before_a_departure_leaves_one_teller(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, leaver: str, *, is_warned: bool
) -> None:
    periods = {"teller_silence_ms": 4 * MINUTE_MS, "member_silence_ms": 8 * MINUTE_MS, "leave_ms": HOUR_MS}
    set_initial_policy(monkeypatch, periods)
    net.create_coop("anna", "bert", "cora")
    net.stop("cora")
    wait_minutes(net, 13)
    net.start("cora")
    sync_all(net)
    advance_time(net, 20)
    assert get_warnings(net) == (False, False)
    net.run_operation(leaver, rpc(LeaveCoop))
    assert get_warnings(net) == (is_warned, is_warned)
