"""A running shop, and a guest who orders and pays there."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders, OrderView
from tests.support.guest_browser import GuestBrowser
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node

IBAN = "DE89370400440532013000"


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    (mill,) = coop.create("The Mill")
    mill.publish_records([listing_record("flour", "Flour", price_minor=250, currency="EUR", tax_bp=700)])
    async with running_node(mill) as node:
        yield node
    coop.close()


async def buy(shop: RunningNode, **form: str) -> tuple[GuestBrowser, str]:
    """Order flour for 5.00 EUR, and return the browser and the page that checkout leads to."""
    guest = GuestBrowser(shop)
    await guest.add_to_cart((shop.node.context.member_id.hex(), "flour", 2))
    response = await guest.check_out(**form)
    guest.cookies |= dict(cookie.split(";")[0].split("=", 1) for cookie in response.headers.getall("Set-Cookie")[1:])
    return guest, response.headers["Location"].partition("?")[0]


async def get_sale(shop: RunningNode) -> OrderView:
    return await shop.node.execute(GetOrder((await shop.node.execute(ListOrders())).orders[0].id))
