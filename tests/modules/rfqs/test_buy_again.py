"""Buying the products of a quote again."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from lxml import html

from coopnode.modules.rfqs.rpc_schemas import QuoteRfq, SendRfq
from coopnode.node.inventory.rpc_schemas import AddListing
from tests.support import order_environment
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

pytestmark = pytest.mark.also_hosted
ORDERS = "/admin/orders"


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    scenario = order_environment.create_environment(tmp_path, auto_accept=False)
    yield scenario
    scenario.net.close()


async def test_member_buys_a_quotes_products_again_at_todays_prices(market: OrderEnvironment) -> None:
    rfq = market.post.execute("bert", rpc(SendRfq), members=["anna"], title="Spring", items=["10 flour", "Oven setup"])
    order = rfq["answers"][0]["order"]
    lines = [{"item": 1, "sku": "flour", "unit_price": "2"}, {"item": 2, "sku": "", "unit_price": "9", "tax_rate": "0"}]
    market.post.execute("anna", rpc(QuoteRfq), order=order, lines=lines)
    market.send_event("bert", order, "place_order")
    market.send_event("anna", order, "accept")
    async with serve_member(market.net, "bert") as node:
        bert = await log_in_admin(node)
        page = html.fromstring((await bert.get(f"{ORDERS}/{order}?side=buyer")).text)
        (item,) = page.xpath("//form[button='Buy again']/input[@name='add']/@value")
        assert item == f"{market.net['anna'].member_id.hex()}:10:flour"
        cookie = (await bert.post_form("/cart", add=item)).headers["Set-Cookie"].partition(";")[0]
        cart = await node.request("GET", "/cart", headers={"Cookie": f"{bert.cookie}; {cookie}"})
        assert "€25.00" in parse_page(cart).text


async def test_items_that_the_buyer_canceled_are_not_bought_again(market: OrderEnvironment) -> None:
    market.net.run_operation("anna", rpc(AddListing), sku="rye", listing=order_environment.FLOUR)
    order = market.buy(("flour", 5), ("rye", 1))
    market.send_event("anna", order, "accept")
    market.send_event("bert", order, "cancel", lines=[[0, 2], [1, 1]])
    async with serve_member(market.net, "bert") as node:
        bert = await log_in_admin(node)
        page = html.fromstring((await bert.get(f"{ORDERS}/{order}?side=buyer")).text)
        items = page.xpath("//form[button='Buy again']/input[@name='add']/@value")
        assert items == [f"{market.net['anna'].member_id.hex()}:3:flour"]
