"""The sales report, the ballot scale, the map of nodes and the dashboard's status line."""

from __future__ import annotations

import re
from contextlib import closing
from datetime import date
from itertools import pairwise
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal
from coopnode.protocol.durations import HOUR_MS
from coopnode.shop.orders import sales_reports
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable, SaleIndexRow
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.sample_coop import product_records
from tests.support.web_harness import LocalCoop, running_node


def test_weeks_start_at_local_midnight_on_monday() -> None:
    weeks = sales_reports.split_periods(date(2027, 3, 20), date(2027, 3, 29), ZoneInfo("Europe/Berlin"), by_week=True)
    assert [day.day for day in weeks.first_days] == [20, 22, 29]
    assert [(end - start) // HOUR_MS for start, end in pairwise(weeks.boundaries_ms)] == [48, 167, 24]


async def test_sales_report_and_upcoming_work(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(LocalCoop(tmp_path)) as coop:
        (farm,) = coop.create("Farm")
        farm.publish_records([*product_records("e", "Eggs", 300, 100), *product_records("k", "Kale", 250, 100)])
        seller = farm.context.member_id.hex()
        async with running_node(farm) as node:
            await GuestBrowser(node).buy((seller, "e", 2), (seller, "k", 1))
            await GuestBrowser(node).buy((seller, "e", 3))
            admin = await log_in_admin(node)
            text = parse_page(await admin.get("/admin/sales")).text
            assert "Sales by week €17.50" in text
            assert "Eggs 5 €15.00 Kale 1 €2.50" in text
            assert "Kale" not in parse_page(await admin.get("/admin/sales?q=egg&sku=e")).text
            assert "No sales" in (await admin.get("/admin/sales?from=2020-01-01&to=2020-01-31")).text
            for query in ("from=x", "from=2001-01-01", "from=9999-12-30&to=9999-12-31"):
                assert (await admin.get(f"/admin/sales?{query}")).status == 400
            (sale, _other) = await node.node.read(lambda tx: tx.table(OrderTable).search(OrderFilter("seller")))
            booking = SaleIndexRow(sale.thread_id, "2099-01-02", "Van")
            await node.node.write(lambda tx: tx.table(OrderTable).save_sale_index(booking))
            links = parse_page(await admin.get("/admin")).attribute_values("a", "href")
            (van,) = (link for link in links if "method=Van" in link)
            assert parse_page(await admin.get(van)).attribute_values("input", "name").count("order") == 1
            monkeypatch.setattr(sales_reports, "MAX_UNINDEXED_ORDERS", 0)
            assert "Eggs" in (await admin.get("/admin/sales")).text, "indexed sales have no limit"
            monkeypatch.setattr("coopnode.shop.orders.indexing.BACKFILL_BATCH_SIZE", 0)
            await node.node.write(lambda tx: tx.connection.execute("DELETE FROM sale_index").rowcount)
            assert "Choose a shorter period" in (await admin.get("/admin/sales")).text
            monkeypatch.setattr(sales_reports, "MAX_UNINDEXED_ORDERS", 2)
            assert "Eggs 5 €15.00 Kale 1 €2.50" in parse_page(await admin.get("/admin/sales")).text


async def test_fee_vote_with_neighbors_offline(tmp_path: Path) -> None:
    with closing(LocalCoop(tmp_path)) as coop:
        shops = coop.create("Farm", "Mill", "Store")
        coop.advance_time(30)
        effect = {"kind": "set_by_median", "name": "fee_bp"}
        poll = shops[0].run_operation(rpc(CreateProposal), title="Fee", effect=effect, window_ms=HOUR_MS)["id"]
        coop.advance_time(4)
        for shop, fee in zip(shops, ("0%", "0.25%", "1%"), strict=True):
            shop.run_operation(rpc(CastBallot), proposal=poll, choice=fee)
        coop.sync()
        async with running_node(shops[0]) as node:
            admin = await log_in_admin(node)
            vote = parse_page(await admin.get(f"/votes/{poll}"))
            assert vote.attribute_values("circle", "cx") == ["4.0%", "27.0%", "96.0%"]
            assert "Ballots from 0 % to 1 %. Median: 0.25 %" in vote.attribute_values("svg", "aria-label")
            assert "<circle" not in (await node.get(f"/votes/{poll}")).text
            assert parse_page(await admin.get("/admin/health")).attribute_values("g", "class") == ["offline"] * 2
            dashboard = (await admin.get("/admin")).text
    before, after = re.split('<details class="note" id="status-line">.*</details>', dashboard, flags=re.S)
    assert not re.search('class="(note|alert)', before + after)
