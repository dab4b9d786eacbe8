"""A node that has no connection to any member says so, to its operator and to buyers."""

from __future__ import annotations

import asyncio
from pathlib import Path

import aiohttp

from coopnode.common import i18n
from coopnode.node.p2p.cut_off import get_cut_off_since_ms
from coopnode.node.runtime.connectivity.report import get_report
from tests.support.admin_session import log_in_admin
from tests.support.cli_runner import NodeCli
from tests.support.html_pages import parse_page
from tests.support.metrics import parse_unlabeled_metrics
from tests.support.network import LiveNode, run_cluster, wait_until
from tests.support.web_harness import RunningNode

BUYER_NOTICE = "Their prices and stock may be out of date."


def get_stored_since_ms(shop: LiveNode) -> int | None:
    return shop.context.database.read(get_cut_off_since_ms)


async def test_cut_off_is_reported_everywhere_and_survives_a_restart(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession() as client:
        anna, bert = await cluster.create_coop("anna", "bert")
        await bert.add_listing("rye", "Rye bread")
        site = RunningNode(anna.node, anna.node.url, client)
        admin = await log_in_admin(site)
        listing_path = f"/api/v1/listings/{bert.context.member_id.hex()}/rye"
        await wait_until(
            lambda: anna.get_roots().get(bert.context.member_id) == bert.get_roots()[bert.context.member_id],
            "for the listing",
        )
        await wait_until(lambda: anna.node.cut_off_monitor.list_connected_members() and not get_stored_since_ms(anna))
        connected_ms = anna.context.env.now_ms()
        assert [member.member_name for member in (await get_report(anna.node)).members.connected] == ["bert"]
        assert BUYER_NOTICE not in parse_page(await site.get("/?q=rye")).text
        before = await site.get(listing_path)
        assert "cut_off_since_ms" not in before.json()

        await cluster.stop("bert")
        await wait_until(lambda: get_stored_since_ms(anna), "for the cut-off")
        since_ms = get_stored_since_ms(anna)
        assert since_ms is not None
        assert connected_ms <= since_ms <= anna.context.env.now_ms()
        after = await site.get(listing_path, headers={"If-None-Match": before.headers["ETag"]})
        assert after.json()["cut_off_since_ms"] == since_ms
        assert (await site.json("/api/v1/listings?q=rye"))["coverage"]["cut_off_since_ms"] == since_ms
        for path in ("/market", "/?q=rye", f"/members/{bert.context.member_id.hex()}"):
            text = parse_page(await site.get(path)).text
            assert BUYER_NOTICE in text
            assert i18n.format_datetime(since_ms) in text
        for path in ("/admin", "/admin/health"):
            assert "has been cut off from the co-op since" in parse_page(await admin.get(path)).text
        assert parse_unlabeled_metrics((await site.get("/metrics")).text)["coopnode_cut_off_seconds"] > 0

        await cluster.stop("anna")
        cli = NodeCli(tmp_path)
        cli.home = anna.data_dir.path
        result = await asyncio.to_thread(cli.invoke, "doctor")
        assert result.exit_code == 1
        assert "ERROR  This node has been cut off from the co-op since" in result.stdout
        status = await asyncio.to_thread(cli.run_json, "status")
        assert status["connectivity"]["members"]["cut_off_since_ms"] == since_ms

        anna = await cluster.start("anna")
        members = (await get_report(anna.node)).members
        assert (members.state, members.cut_off_since_ms) == ("cut_off", since_ms)
        bert = await cluster.start("bert")  # both have new ports
        await bert.node.write(lambda tx: tx.peers.add_address(anna.node.url, anna.context.member_id, "invitation"))
        await wait_until(lambda: get_stored_since_ms(anna) is None, "for the reconnection")
