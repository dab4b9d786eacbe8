"""A member that only buys, on a light node of its own, orders at contract prices that no other member learns."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import aiohttp
import pytest

from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList, ListPriceLists
from coopnode.modules.trade_accounts.price_lists.tables import PriceListTable
from coopnode.node.p2p.query_forwarding import QueryForwarder
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.orders.rpc_schemas import ListOrders
from tests.modules.trade_accounts.contract_shop import list_fields
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.network import wait_until
from tests.support.partial_replicas import NAILS, get, run_shops
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.e2e


async def test_buyer_only_member_on_a_light_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    forwarded: list[bytes] = []
    search = QueryForwarder.search

    async def record_search(forwarder: QueryForwarder, body: bytes, *arguments: Any) -> Any:
        forwarded.append(body)
        return await search(forwarder, body, *arguments)

    monkeypatch.setattr(QueryForwarder, "search", record_search)
    async with (
        run_shops(tmp_path) as (_, anna, bert, cleo),
        aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar()) as client,
    ):
        filler = (PriceLine(f"other-{number}", unit_price_minor=5) for number in range(9_000))
        lines = [PriceLine("H-1", unit_price_minor=3_987, part_number="K-4711"), *filler, PriceLine(NAILS, 2, 211)]
        await anna.node.execute(ImportPriceList("Secret terms", lines, "EUR", customers=["bert"]))
        await wait_until(
            lambda: bert.context.database.read(
                lambda tx: bool(tx.table(PriceListTable).list_by_customer(bert.context.member_id))
            ),
            "for the price list",
        )
        shop = RunningNode(bert.node, bert.node.url, client)
        buyer = GuestBrowser(shop)
        name, _, token = (await log_in_admin(shop)).cookie.partition(";")[0].partition("=")
        buyer.cookies[name] = token
        assert "€39.87" in (await buyer.page("/?q=hammer")).text
        for live_node in (anna, bert, cleo):
            assert b"39.87" not in (await get(live_node, "/", q="hammer"))[1]

        review = parse_page(await buyer.post("/quick-order", {"text": f"K-4711 1\n{NAILS};2"}))
        await buyer.post("/cart", list_fields(review, "add"))
        assert (await buyer.check_out()).status == 303
        (sale,) = (await anna.node.execute(ListOrders())).orders
        assert sale.total is not None
        assert sale.total.minor == 3_987 + 2 * 211

        assert any(NAILS.encode() in body for body in forwarded), "the SKU was looked up on another node"
        assert not any(secret in body for body in forwarded for secret in (b"K-4711", b"Secret terms"))
        assert (await cleo.node.execute(ListPriceLists())).received == []
