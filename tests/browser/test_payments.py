"""A guest pays three shops in three ways, through real nodes."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Page, Route, expect

from coopnode.sales.cart.checkout import is_link_expected
from coopnode.sales.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.sales.payments import stripe_reconciler
from coopnode.sales.payments.rpc_schemas import AddPaymentMethod
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderFilter
from coopnode.web.middleware import admin_sessions
from tests.browser.page_checks import check_page
from tests.browser.test_checkout import ShopNetwork, fill_cart
from tests.support.rpc import rpc
from tests.support.stripe_server import API_KEY, StripeServer, running_stripe
from tests.unit.shopping.builders import create_default_coop
from tests.unit.web.harness import RunningNode, wait_until

IBAN = "DE89370400440532013000"


@pytest.fixture
async def stripe(monkeypatch: pytest.MonkeyPatch, network: ShopNetwork) -> AsyncIterator[StripeServer]:
    monkeypatch.setattr(stripe_reconciler, "MIN_INTERVAL_MS", 200)
    monkeypatch.setattr(stripe_reconciler, "MAX_INTERVAL_MS", 200)
    async with running_stripe(monkeypatch, network.coop.clock.now_ms) as server:
        yield server


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[ShopNetwork]:
    """Each shop takes payment at pickup; the hardware store also takes transfers, and the corner shop cards."""
    coop = create_default_coop(tmp_path)
    for shop in coop.shops:
        shop.run_operation(rpc(AddPaymentMethod), method={"kind": "pickup", "text": "Cash or card"})
    coop.shops[1].run_operation(rpc(AddPaymentMethod), method={"kind": "transfer", "iban": IBAN, "due_days": 7})
    coop.shops[2].run_operation(rpc(AddPaymentMethod), method={"kind": "stripe"}, api_key=API_KEY)
    coop.advance_time(2)
    shops = ShopNetwork(coop)
    await shops.start(0, 1, 2)
    yield shops
    await shops.close()


async def wait_for_guest_orders(node: RunningNode, payment_statuses: list[str]) -> None:
    """Wait until the guest's node knows that all orders are accepted and have these payment statuses."""

    def get_statuses(tx: Transaction) -> list[str]:
        return sorted(row.payment_status for row in tx.orders.search(OrderFilter("guest", statuses=("accepted",))))

    await wait_until(lambda: node.node.context.database.read(get_statuses) == payment_statuses, 60)


async def test_guest_pays_three_shops_in_three_ways(page: Page, network: ShopNetwork, stripe: StripeServer) -> None:
    mill, hardware, corner = network.nodes

    async def serve_checkout(route: Route) -> None:
        """Stand in for Stripe's hosted page."""
        await route.fulfill(content_type="text/html", body=f"<a href='{stripe.last_session['success_url']}'>Pay</a>")

    await page.route("https://checkout.stripe.com/**", serve_checkout)
    await fill_cart(page, mill)
    await page.get_by_role("button", name="Check out").click()
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.get_by_role("group", name="Payment to Bolts and More").get_by_label("Bank transfer").check()
    await page.get_by_role("group", name="Payment to Corner Shop").get_by_label("Card or wallet").check()
    await check_page(page, "payment-checkout")
    await page.get_by_role("button", name=re.compile("Buy now for €")).click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Payment", timeout=30_000)
    pay_url = page.url.partition("?")[0]
    await wait_for_guest_orders(mill, ["unpaid"] * 3)
    cash, transfer, card = (page.get_by_role("region", name=name) for name in ("The Mill", "Bolts and", "Corner Shop"))
    await wait_until(
        lambda: not mill.node.context.database.read(is_link_expected, mill.node.context, pay_url.split("/")[-2]), 60
    )
    await page.goto(pay_url)
    await expect(cash.get_by_text("Pay at pickup")).to_be_visible()
    await expect(transfer.get_by_text("DE89 3704 0044 0532 0130 00")).to_be_visible()
    await expect(transfer.get_by_text(re.compile(r"^RF\d\d( \w{4}){3}$"))).to_be_visible()
    await expect(transfer.locator("figure svg")).to_be_visible()
    await check_page(page, "payment-open")

    await card.get_by_role("link", name="Pay €5.34 on checkout.stripe.com").click()
    stripe.pay(stripe.last_session)
    await wait_for_guest_orders(mill, ["paid", "unpaid", "unpaid"])  # by polling: the shop has no webhook
    await page.get_by_role("link", name="Pay", exact=True).click()
    await expect(card.get_by_text("paid", exact=True)).to_be_visible()

    for shop in (hardware, mill):
        (sale,) = (await shop.node.execute(ListOrders(status="unpaid"))).orders
        await shop.node.execute(SubmitOrderAction(sale.id, "confirm_payment"))
    await wait_for_guest_orders(mill, ["paid"] * 3)
    await page.goto(pay_url)
    await expect(page.get_by_text("There is nothing to pay at the moment.")).to_be_visible()

    token = await corner.node.write(admin_sessions.create_login_token, corner.node.context.env)
    await page.goto(f"{corner.url}/login/{token}")
    await page.get_by_role("button", name="Log in on this browser").click()
    await page.goto(f"{corner.url}/admin/orders?status=paid")
    await page.get_by_role("heading", level=2).get_by_role("link").click()
    await expect(page.get_by_text("cs_test_0")).to_be_visible()
    await check_page(page, "payment-order")
    await page.goto(f"{corner.url}/admin/payments?name=stripe")
    await check_page(page, "payment-methods")
