"""Three connected shops, and the steps of a buyer who orders from them."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from coopnode.modules.pickup_routes.rpc_schemas import SetPickupRoute
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.state.context import open_context
from coopnode.node.storage import Transaction
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import LocalCoop, MemberNode, RunningNode, running_node, wait_until

SHOPPING_LIST = "2 kg wheat flour\nM8x40 bolts x 60"


@dataclass
class ShopNetwork:
    """The mill, the hardware store and the corner shop, each on its own node and connected to the others."""

    coop: LocalCoop
    nodes: list[RunningNode] = field(default_factory=list)
    _stacks: dict[int, AsyncExitStack] = field(default_factory=dict)

    async def start(self, *numbers: int) -> None:
        """Start nodes and wait until all running nodes know each other's message endpoints."""
        for number in numbers:
            stack = self._stacks[number] = AsyncExitStack()
            self.nodes[number : number + 1] = [await stack.enter_async_context(running_node(self.coop.shops[number]))]
        started = [self.nodes[number] for number in sorted(self._stacks)]
        for node in started:
            for other in started:
                if other is not node:
                    await node.node.write(_add_peer, other.url, other.node.context.member_id)
            await node.node.start_coop_services()
        for node in started:
            assert node.node._dialer is not None
            node.node._dialer.wake()
        await wait_until(lambda: all(_knows_all_endpoints(node, started) for node in started))

    async def stop(self, number: int) -> None:
        """Stop a node and reopen its data directory, as after a reboot."""
        await self._stacks.pop(number).aclose()
        shop = self.coop.shops[number]
        shop.lock.release()
        self.coop.shops[number] = MemberNode(*open_context(shop.context.data_dir, self.coop.clock.environment(), None))

    async def close(self) -> None:
        for number in list(self._stacks):
            await self._stacks.pop(number).aclose()
        self.coop.close()


@pytest.fixture
async def shipping_network(tmp_path: Path) -> AsyncIterator[ShopNetwork]:
    """Three shops that ship parcels; the mill also offers consolidated delivery."""
    coop = create_default_coop(tmp_path)
    for shop in coop.shops:
        shop.run_operation(rpc(SetShippingMethod), name="Parcel", fee_minor=590, currency="EUR")
    terms = {"fee_minor": 200, "per_stop_minor": 50, "currency": "EUR"}
    coop.shops[0].run_operation(rpc(SetPickupRoute), name="Cargo bike", **terms)
    coop.sync()
    network = ShopNetwork(coop)
    await network.start(0, 1, 2)
    yield network
    await network.close()


def _add_peer(tx: Transaction, url: str, member_id: bytes) -> None:
    tx.peers.add_address(url, member_id, "invitation")


def _knows_all_endpoints(node: RunningNode, shops: list[RunningNode]) -> bool:
    """Return whether a node knows the message endpoints of all shops."""

    def endpoints(member_id: bytes) -> list[str]:
        contact = node.node.context.database.read(get_contact, member_id)
        return [] if contact is None or "encryption_key" not in contact.fields else contact.fields["endpoints"]

    return all(other.url in endpoints(other.node.context.member_id) for other in shops)


async def fill_cart(page: Page, shop: RunningNode) -> None:
    """Add tomatoes from a search and the other items from a shopping list."""
    await page.goto(shop.url)
    await page.get_by_role("searchbox").fill("tomatoes")
    await page.keyboard.press("Enter")
    await page.get_by_role("link", name="Peeled tomatoes").click()
    await page.get_by_label("Quantity").fill("6")
    await page.get_by_role("button", name="Add to cart").click()
    await expect(page.get_by_text("Added to your cart.")).to_be_visible()
    if await page.get_by_role("button", name="Menu").is_visible():
        await page.get_by_role("button", name="Menu").click()
    await page.get_by_role("link", name="Shopping list", exact=True).click()
    await page.get_by_label("Your shopping list").fill(SHOPPING_LIST)
    await page.get_by_role("button", name="Find products").click()
    await page.get_by_role("button", name="Add all to cart").click()
    await expect(page.get_by_text("from 3 shops")).to_be_visible()


async def open_filled_cart(page: Page, network: ShopNetwork) -> None:
    """Open the mill's cart with the items of `fill_cart`, without visiting the pages that add them."""
    url = network.nodes[0].url
    mill, hardware, corner = (shop.context.member_id.hex() for shop in network.coop.shops)
    for item in (f"{corner}:6:tin", f"{mill}:2:w1", f"{hardware}:2:b40"):
        await add_to_cart(page, url, item)
    await page.goto(f"{url}/cart")


async def add_to_cart(page: Page, url: str, item: str) -> None:
    """Add an item, given as `seller:quantity:sku`, without displaying a page."""
    await page.request.post(f"{url}/cart", form={"add": item}, headers={"Origin": url}, max_redirects=0)


async def refresh_until_shown(page: Page, text: re.Pattern[str], times: int) -> None:
    """Refresh the order page until *text* appears *times* times."""
    async with asyncio.timeout(30):
        while await page.locator(".order").get_by_text(text).count() != times:
            await asyncio.sleep(0.5)  # Refreshing takes CPU time from the nodes.
            await page.get_by_role("link", name="Refresh").click()
