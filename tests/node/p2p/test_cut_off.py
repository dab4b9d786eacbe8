"""A node that has no connection to any member says so, to its operator and to buyers."""

from __future__ import annotations

from pathlib import Path

from coopnode.node.runtime.connectivity.report import get_report
from tests.support.network import LiveNode, run_cluster, wait_until


async def get_state(shop: LiveNode) -> str:
    return (await get_report(shop.node)).members.state


async def test_grace_period_follows_startup_and_shutdown_is_no_cut_off(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, _ = await cluster.create_coop("anna", "bert")
        monitor = anna.node.cut_off_monitor
        await wait_until(lambda: monitor.list_connected_members() and monitor.check() is None)
        await anna.node.disconnect_peers()
        await wait_until(lambda: not monitor.list_connected_members())
        await monitor.save()
        await cluster.stop("bert")
        anna = await cluster.restart("anna")
        anna.node.cut_off_monitor.grace_period_ms = 2**62
        assert await get_state(anna) == "connecting"
        anna.node.cut_off_monitor.grace_period_ms = 0
        assert await get_state(anna) == "cut_off"


async def test_only_member_is_not_cut_off(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        anna.node.cut_off_monitor.grace_period_ms = 0
        assert await get_state(anna) == "alone"
        assert anna.node.cut_off_monitor.check() is None
