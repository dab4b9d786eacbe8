"""An anonymous household tries to switch things off for others.

It has one IPv6 /56, sends only valid input, and meets the default limits behind a proxy. After each attack, an honest
buyer must still succeed.
"""

from __future__ import annotations

import asyncio
import copy
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from contextlib import closing
from dataclasses import replace
from itertools import starmap
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from msgspec import structs

from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.discount_codes import derive_code_key
from coopnode.shop.buyers.guests import email_consent, email_quotas
from coopnode.shop.discounts.rpc_schemas import ListDiscountCodes, SetDiscountCode
from coopnode.shop.notifications.scheduler import get_due_reminders
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.users import passwords
from coopnode.shop.users.tables.users import UserTable
from tests.node.p2p.circuits.relay_harness import RelayHarness, assert_spliced, harness, list_tokens, receive
from tests.shop.users.owner_shop import coop, log_in, node, owner
from tests.support.admin_session import log_in_admin
from tests.support.buyer_browser import BuyerBrowser, find_path
from tests.support.jobs import run_due_jobs
from tests.support.network import run_cluster, wait_until
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.smtp import FakeSmtpServer, mail_settings, smtp
from tests.support.web_harness import HttpResponse, RunningNode, running_node

__all__ = ["coop", "harness", "node", "owner", "smtp"]

HOUSEHOLD = [f"2001:db8:1:1{subnet:02x}::1" for subnet in range(256)]
NEIGHBOR = "2001:db8:1:200::1"
"""Another customer in the household's /48."""
BUYER = "198.51.100.7"
EGGS = {"title": "Eggs", "price_minor": 500, "currency": "EUR"}
ALERT = "A limit turned buyers away"


def via_proxy(address: str) -> dict[str, str]:
    return {"X-Forwarded-For": address}


class ProxiedBrowser(BuyerBrowser):
    """A browser whose requests come through the proxy."""

    address = HOUSEHOLD[0]

    async def _request(self, method: str, path: str, fields: Any, headers: Mapping[str, str]) -> HttpResponse:
        return await super()._request(method, path, fields, {**headers, **via_proxy(self.address)})


@pytest.fixture
async def shop(tmp_path: Path, smtp: FakeSmtpServer, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    """A shop with default limits and a mail server. It sells eggs, of which it keeps no count."""
    monkeypatch.setattr("coopnode.shop.cart.checkout_service.SELLER_WAIT_MS", 0)  # it answers its own guests at once
    with closing(create_default_coop(tmp_path)) as members:
        async with running_node(members.shops[0]) as running:
            running.node.context.config = replace(running.node.context.config, **mail_settings(smtp))
            await running.perform(rpc(AddListing), sku="eggs", listing=EGGS)
            yield running


def build_checkout(seller_id: bytes, sku: str, email: str, **order: Any) -> dict[str, Any]:
    order |= {
        "member": seller_id.hex(),
        "items": [{"sku": sku, "quantity": 1}],
        "max_total": {"minor": 500, "currency": "EUR"},
    }
    return {"orders": [order], "customer": {"name": "Gil", "email": email, "phone": "030 123456"}}


async def check_out(shop: RunningNode, address: str, sku: str = "eggs", email: str = "", **order: Any) -> HttpResponse:
    body = build_checkout(shop.node.context.member_id, sku, email, **order)
    return await shop.request("POST", "/api/v1/checkout", json=body, headers=via_proxy(address))


async def count_statuses(send: Callable[[str], Awaitable[HttpResponse]], addresses: Iterable[str]) -> Counter[int]:
    return Counter([(await send(address)).status for address in addresses])


async def list_alerts(shop: RunningNode) -> list[str]:
    return [alert.text for alert in (await shop.node.execute(GetStatus())).alerts]


def keep_the_old_default(shop: RunningNode) -> None:
    """A node that was upgraded from 0.3 has this in its settings file."""
    shop.node.context.config = replace(shop.node.context.config, guest_checkouts_per_hour=60)


# Checkouts


async def test_checkouts_leave_room_for_others_and_alert_the_owner(shop: RunningNode) -> None:
    statuses = await count_statuses(lambda address: check_out(shop, address, "unknown"), 2 * HOUSEHOLD)
    for address in (BUYER, NEIGHBOR):
        response = await check_out(shop, address)
        assert response.status == 200
        assert response.json()["orders"][0]["status"] == "accepted"
    assert statuses[429], "the household has taken all that it can"
    assert [text.startswith(ALERT) for text in await list_alerts(shop)] == [True]


@pytest.mark.parametrize(
    "addresses",
    [
        HOUSEHOLD,
        [f"2001:db8:1:{subnet:02x}00::1" for subnet in range(256)],
        [f"203.0.113.{host}" for host in range(256)],
    ],
    ids=["ipv6-56", "ipv6-48", "ipv4-24"],
)
async def test_no_prefix_closes_the_checkout(shop: RunningNode, addresses: list[str]) -> None:
    keep_the_old_default(shop)
    await count_statuses(lambda address: check_out(shop, address, "unknown"), 2 * addresses[:35])
    assert (await check_out(shop, BUYER)).status == 200


async def test_owner_is_told_until_they_raise_the_limit(shop: RunningNode) -> None:
    keep_the_old_default(shop)
    admin = await log_in_admin(shop)
    assert ALERT not in (await admin.get("/admin")).text
    assert (await count_statuses(lambda address: check_out(shop, address), 15 * [BUYER]))[429] == 5
    assert (await admin.get("/admin")).text.count(ALERT) == 1
    assert ALERT not in (await shop.get("/")).text
    notifications = await shop.node.read(get_due_reminders, shop.node.context, shop.url)
    assert sum(ALERT in notification.subject for notification in notifications) == 1
    shop.node.context.config = replace(shop.node.context.config, guest_checkouts_per_hour=2_000)
    assert (await check_out(shop, BUYER)).status == 200
    assert await list_alerts(shop) == []


async def test_failed_checkouts_cost_nothing(shop: RunningNode) -> None:
    keep_the_old_default(shop)
    assert await count_statuses(lambda address: check_out(shop, address, email="@"), 15 * [BUYER]) == {400: 15}
    assert (await check_out(shop, BUYER)).status == 200


async def test_many_orders_in_one_checkout_count_as_many(shop: RunningNode) -> None:
    keep_the_old_default(shop)
    body = build_checkout(shop.node.context.member_id, "eggs", "")
    body["orders"] *= 10
    assert (await shop.request("POST", "/api/v1/checkout", json=body, headers=via_proxy(HOUSEHOLD[0]))).status == 200
    assert (await check_out(shop, HOUSEHOLD[0])).status == 429
    assert (await check_out(shop, BUYER)).status == 200


async def test_signed_in_buyer_orders_from_the_attackers_own_address(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    keep_the_old_default(shop)
    buyer = ProxiedBrowser(shop)
    await buyer.post("/account/sign-in", {"email": "gil@example.org"})
    await run_due_jobs(shop.node.jobs)
    await buyer.post(find_path(smtp.received.pop(), "/account/sign-in/"), {})
    assert (await count_statuses(lambda address: check_out(shop, address), 11 * [buyer.address]))[429]
    await buyer.buy((shop.node.context.member_id.hex(), "eggs", 1))


async def test_unpaid_orders_do_not_use_up_a_discount_code(shop: RunningNode) -> None:
    await shop.perform(rpc(SetDiscountCode), code="SPRING", amount="1", max_uses=8)
    key = derive_code_key("SPRING", shop.node.context.member_id).hex()
    await count_statuses(lambda address: check_out(shop, address, discount_key=key), 8 * HOUSEHOLD[:1])
    (order,) = (await check_out(shop, BUYER, discount_key=key)).json()["orders"]
    assert order["total"]["minor"] == 400
    accepted = await shop.perform(rpc(SubmitOrderAction), order=order["id"], action="accept")
    assert (accepted["status"], accepted["total"]["minor"]) == ("accepted", 400)
    assert (await shop.perform(rpc(ListDiscountCodes)))["codes"][0]["use_count"] == 5


async def test_prepaid_order_keeps_its_price_when_the_code_runs_out(shop: RunningNode) -> None:
    await shop.perform(rpc(SetDiscountCode), code="SPRING", amount="1", max_uses=2)
    key = derive_code_key("SPRING", shop.node.context.member_id).hex()
    _, second, third = [(await check_out(shop, BUYER, discount_key=key)).json()["orders"][0] for _ in range(3)]
    await shop.perform(rpc(SubmitOrderAction), order=third["id"], action="accept")
    paid = await shop.perform(rpc(SubmitOrderAction), order=second["id"], action="confirm_payment")
    assert (paid["status"], paid["total"]["minor"]) == ("ordered", 400)


async def test_large_carts_displace_only_the_households_own(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.shop.cart.large_carts.MAX_COOKIE_CHARS", 0)
    monkeypatch.setattr("coopnode.shop.cart.large_carts.MAX_STORED_CARTS", 5)
    browsers = [ProxiedBrowser(shop) for _ in range(10)]
    for browser, address in zip(browsers, [BUYER, *HOUSEHOLD], strict=False):
        browser.address = address
        await browser.add_to_cart((shop.node.context.member_id.hex(), "eggs", 1))
    assert ["Eggs" in (await browser.get("/cart")).text for browser in browsers].count(True) == 5
    assert "Eggs" in (await browsers[0].get("/cart")).text


@pytest.mark.long
@pytest.mark.timeout(600)
async def test_busiest_hour_passes_through_another_members_site_during_an_attack(
    tmp_path: Path, smtp: FakeSmtpServer
) -> None:
    """500 buyers in one mobile /48 each get their order, its confirmation and the seller's payment details."""
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession() as session:
        settings = dict.fromkeys(("anna", "bert"), mail_settings(smtp))
        seller, site = await cluster.create_coop("anna", "bert", settings=settings)
        await seller.run_operation(rpc(AddListing), sku="eggs", listing=EGGS)
        await seller.run_operation(rpc(AddPaymentMethod), method={"kind": "transfer", "iban": "DE89370400440532013000"})
        await wait_until(lambda: site.get_roots() == seller.get_roots(), "for the catalog")
        slots = asyncio.Semaphore(10)

        async def order(address: str, email: str) -> int:
            body = build_checkout(seller.context.member_id, "eggs", email)
            url = f"{site.node.url}/api/v1/checkout"
            async with slots, session.post(url, json=body, headers=via_proxy(address)) as response:
                return response.status

        attack = (order(address, f"{number}@example.com") for number, address in enumerate(2 * HOUSEHOLD))
        assert 429 in await asyncio.gather(*attack)
        buyers = {f"2001:db8:2:{7 * number:x}::1": f"{number}@example.org" for number in range(500)}
        assert await asyncio.gather(*starmap(order, buyers.items())) == 500 * [200]
        async with asyncio.timeout(300):
            # Raw, because `email["To"]` would parse a thousand headers again in every round.
            while sum(dict(email.raw_items())["To"].endswith(".org") for email in smtp.received) < 2 * len(buyers):
                await asyncio.gather(run_due_jobs(seller.node.jobs), run_due_jobs(site.node.jobs), asyncio.sleep(1))
        recipients = Counter(str(email["To"]) for email in smtp.received)
        assert {recipients[email] for email in buyers.values()} == {2}


# Email


async def test_requests_for_sign_in_links_stop_nobody_else(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    def request_link(address: str, email: str) -> Awaitable[HttpResponse]:
        return shop.request("POST", "/account/sign-in", data={"email": email}, headers=via_proxy(address))

    keep_the_old_default(shop)
    for number, address in enumerate(HOUSEHOLD[:70]):
        await request_link(address, "gil@example.org" if number < 15 else f"{number}@example.org")
    await run_due_jobs(shop.node.jobs)
    assert [email["To"] for email in smtp.received].count("gil@example.org") <= 4
    smtp.received.clear()
    assert (await request_link(BUYER, "gil@example.org")).status == 200
    await run_due_jobs(shop.node.jobs)
    assert "gil@example.org" in [email["To"] for email in smtp.received]


async def test_orders_in_a_buyers_name_do_not_hold_back_their_confirmation(
    shop: RunningNode, smtp: FakeSmtpServer
) -> None:
    async def count_emails() -> int:
        await run_due_jobs(shop.node.jobs)
        return [email["To"] for email in smtp.received].count("gil@example.org")

    await count_statuses(lambda address: check_out(shop, address, email="gil@example.org"), HOUSEHOLD[:15])
    unwanted = await count_emails()
    await check_out(shop, BUYER, email="gil@example.org")
    assert await count_emails() == unwanted + 1


async def follow_unsubscribe_link(shop: RunningNode, author: NodeContext, address: str) -> None:
    """Follow the link that *author* would put into an email that needs no subscription."""
    subscription = email_consent.identify_subscription(author, b"", address)
    path = email_consent.make_link_path(author, email_consent.EmailLinkPurpose.UNSUBSCRIBE, subscription)
    assert (await shop.request("POST", path)).status == 200


async def test_old_disk_blocks_no_address(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    old_disk = copy.copy(shop.node.context)
    await shop.node.execute(RotateKey())
    await follow_unsubscribe_link(shop, old_disk, "gil@example.org")
    key = email_quotas.hash_address(old_disk, "gil@example.org")
    assert not await shop.node.read(lambda tx: tx.table(EmailSubscriptionTable).is_blocked(key, 0))


async def test_confirmation_link_works_only_for_the_address_that_the_order_has(
    shop: RunningNode, smtp: FakeSmtpServer
) -> None:
    await check_out(shop, BUYER, email="gil@example.org")
    ((checkout_id,),) = await shop.node.read(
        lambda tx: tx.connection.execute("SELECT id FROM email_subscriptions").fetchall()
    )
    for address, status in (("typo@example.org", 404), ("gil@example.org", 200)):
        subscription = email_consent.identify_subscription(shop.node.context, checkout_id, address)
        path = email_consent.make_link_path(shop.node.context, email_consent.EmailLinkPurpose.CONFIRM, subscription)
        assert (await shop.get(path)).status == status


async def test_guest_cannot_fill_the_backup_with_comments(shop: RunningNode) -> None:
    placed = (await check_out(shop, BUYER)).json()
    path = f"/api/v1/orders/{placed['access_token']}"

    async def act(action: str, **fields: str) -> int:
        body = {"order": placed["orders"][0]["id"], "action": action, "data": fields}
        return (await shop.request("POST", path, json=body)).status

    statuses = Counter([await act("comment", text="Hello") for _ in range(15)])
    assert statuses == {200: 10, 429: 5}
    assert await act("cancel") == 200


async def test_blocking_a_lookalike_address_stops_no_mail_to_the_buyer(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    async def order(email: str) -> int:
        await check_out(shop, BUYER, email=email)
        await run_due_jobs(shop.node.jobs)
        return [received["To"] for received in smtp.received].count(email)

    await follow_unsubscribe_link(shop, shop.node.context, "g.ilbert@example.org")
    assert [await order("g.ilbert@example.org"), await order("gil.bert@example.org")] == [0, 1]


# Logins


@pytest.mark.usefixtures("owner")
async def test_password_guesses_are_throttled_and_lock_nobody_out(node: RunningNode) -> None:
    known_browser = {"Cookie": (await log_in(node)).headers.getall("Set-Cookie")[1].partition(";")[0]}
    statuses = await count_statuses(lambda address: log_in(node, via_proxy(address), password="guess"), HOUSEHOLD[:110])
    assert statuses[403] <= 100
    assert statuses[403] + statuses[429] == 110
    assert (await log_in(node, known_browser | via_proxy(HOUSEHOLD[0]))).status == 303
    assert (await log_in(node, via_proxy(BUYER))).status == 303, "a new browser elsewhere"


@pytest.mark.usefixtures("owner")
async def test_device_cookie_from_an_old_disk_buys_no_guesses_at_a_new_password(node: RunningNode) -> None:
    old_cookie = {"Cookie": (await log_in(node)).headers.getall("Set-Cookie")[1].partition(";")[0]}
    password_hash = passwords.hash_new_password(node.node.context.env, "quince ladder 81 orbit", ())

    def change_passwords(tx: Transaction) -> None:
        for user in tx.table(UserTable).list_all():
            tx.table(UserTable).update(structs.replace(user, password_hash=password_hash))

    await node.node.write(change_passwords)
    address = via_proxy(HOUSEHOLD[0])
    for _ in range(6):
        await log_in(node, address, password="guess")
    assert (await log_in(node, old_cookie | address, password="guess")).status == 429


# Circuits and streams


async def test_circuits_to_a_member_leave_room_for_other_callers(harness: RelayHarness) -> None:
    member = await harness.connect_and_reserve("bert")

    async def call(address: str) -> None:
        count = len(list_tokens(member))
        caller = await harness.call(member, address)
        await caller.send_bytes(b"first")
        declined = asyncio.create_task(receive(caller))
        await wait_until(lambda: declined.done() or len(list_tokens(member)) > count, "for the relay's answer")
        if not declined.done():
            declined.cancel()
            await harness.pick_up(member, list_tokens(member)[count])

    for address in 8 * HOUSEHOLD[:5]:
        await call(address)
    for address in (BUYER, NEIGHBOR):
        await assert_spliced(*await harness.open_circuit(member, address))


async def test_event_streams_leave_room_for_other_listeners(shop: RunningNode) -> None:
    async with aiohttp.ClientSession(shop.url, connector=aiohttp.TCPConnector(limit=0)) as session:
        streams = [await session.get("/api/v1/changes", headers=via_proxy(address)) for address in 2 * HOUSEHOLD[:250]]
        streams.append(await session.get("/api/v1/changes", headers=via_proxy(BUYER)))
        for stream in streams:
            stream.close()
    assert (streams[0].status, streams[-1].status) == (200, 200)
