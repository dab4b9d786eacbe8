"""What buyers see of a seller whose node has gone silent. The site is Anna's, and Cora's node keeps running."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.items import ItemKind
from coopnode.shop.buyers.guests import retention
from coopnode.shop.cart import checkout_service
from coopnode.shop.orders.buyer_automation import PRICE_LIMIT_DAYS
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.members import set_initial_policy
from tests.support.web_harness import LocalCoop, MemberNode, RunningNode, listing_record, running_node, stock_record

AWAY = f"Bert is away. Your order is placed if they are back within {PRICE_LIMIT_DAYS} days"
CLOSED = "Bert is away and takes no orders at the moment."


@dataclass
class Site:
    coop: LocalCoop
    node: RunningNode
    bert: MemberNode
    cora: MemberNode

    @property
    def bert_id(self) -> str:
        return self.bert.context.member_id.hex()

    async def receive_heartbeat(self, member: MemberNode) -> None:
        fields = {"updated_at_ms": self.coop.clock.now_ms(), "group": b""}
        item = member.context.write(member.context.sign_statement, statements.HEARTBEAT, fields)
        await self.node.node.ingest_items([(ItemKind.STATEMENT, item.data)], None)

    async def pass_days(self, days: int) -> None:
        for _ in range(days):
            self.coop.clock.ahead_ms += DAY_MS
            await self.receive_heartbeat(self.cora)

    async def search(self) -> dict[str, str]:
        listings = (await self.node.json("/api/v1/listings?q=saw"))["listings"]
        return {listing["member_name"]: listing.get("absence", "") for listing in listings}

    async def read(self, path: str) -> str:
        return parse_page(await self.node.get(path)).text

    async def order_from_bert(self) -> int:
        order = {"member": self.bert_id, "items": [{"sku": "saw", "quantity": 1}]}
        body = {"orders": [order], "customer": {"name": "Gil Guest"}}
        return (await self.node.request("POST", "/api/v1/checkout", json=body)).status


@pytest.fixture
async def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Site]:
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
    set_initial_policy(monkeypatch, {"teller_silence_ms": 7 * DAY_MS})  # as in the default charter
    coop = LocalCoop(tmp_path)
    anna, bert, cora = coop.create("Anna", "Bert", "Cora")
    for member in (anna, bert, cora):
        saw = listing_record("saw", f"Saw by {member.context.config.name}", price_minor=900, currency="EUR")
        member.publish_records([saw, stock_record("saw", quantity_milli=5_000, updated_at_ms=coop.clock.now_ms())])
    coop.sync()
    async with running_node(anna) as node:
        await node.wait_for_index()
        yield Site(coop, node, bert, cora)
    coop.close()


async def test_seller_is_away_after_days_and_still_takes_orders(site: Site) -> None:
    await site.pass_days(2)
    assert await site.search() == {"Anna": "", "Bert": "", "Cora": ""}
    await site.pass_days(2)
    assert await site.search() == {"Anna": "", "Bert": "away", "Cora": ""}
    guest = GuestBrowser(site.node)
    await guest.add_to_cart((site.bert_id, "saw", 1))
    for path in (f"/listing/{site.bert_id}/saw", f"/members/{site.bert_id}", "/cart", "/cart/checkout"):
        assert AWAY in (await guest.page(path)).text, path
    for path in ("/?q=saw", "/members"):
        assert (await site.read(path)).count("Shop is away") == 1, path
    assert await site.order_from_bert() == 200


async def test_seller_takes_no_orders_after_weeks_until_their_node_is_back(site: Site) -> None:
    guest = GuestBrowser(site.node)
    await guest.add_to_cart((site.bert_id, "saw", 1), (site.cora.context.member_id.hex(), "saw", 1))
    await site.pass_days(15)
    assert await site.search() == {"Anna": "", "Cora": ""}
    for path in (f"/listing/{site.bert_id}/saw", f"/members/{site.bert_id}"):
        text = await site.read(path)
        assert CLOSED in text, path
        assert "Add to cart" not in text, path
    cart = (await guest.page("/cart")).text
    assert "Saw by Bert Cannot be ordered at the moment" in cart
    assert "Check out" in cart
    assert (await site.node.json(f"/api/v1/members/{site.bert_id}"))["absence"] == "closed"
    assert await site.order_from_bert() == 409

    await site.receive_heartbeat(site.bert)
    assert await site.search() == {"Anna": "", "Bert": "", "Cora": ""}
    assert await site.order_from_bert() == 200


async def test_waiting_order_outlasts_a_long_holiday(site: Site) -> None:
    assert await site.order_from_bert() == 200
    await site.pass_days(45)
    context = site.node.node.context
    await site.node.node.run_action(lambda tx: retention.purge_expired_guests(MessageBox(tx, context)))
    assert await site.node.node.read(lambda tx: len(tx.messages.list_unacknowledged())) == 1


async def test_site_that_was_off_itself_first_catches_up(site: Site) -> None:
    site.coop.clock.ahead_ms += 30 * DAY_MS
    assert await site.search() == {"Anna": "", "Bert": "", "Cora": ""}
    await site.receive_heartbeat(site.cora)
    assert await site.search() == {"Anna": "", "Bert": "", "Cora": ""}
    site.coop.clock.ahead_ms += 60_000
    assert await site.search() == {"Anna": "", "Cora": ""}
