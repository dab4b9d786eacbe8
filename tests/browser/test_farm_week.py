"""A farm handles a week's orders on a phone, with default settings and an offline neighbor."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace
from datetime import date, timedelta
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.common.i18n import format_day
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import ListDeliveryDays, SetDeliveryDays, SetShippingMethod
from tests.browser.login import log_in
from tests.browser.page_checks import PHONE, check_layout
from tests.support.jobs import run_due_jobs
from tests.support.rpc import rpc
from tests.support.smtp import FakeSmtpServer, mail_settings
from tests.support.smtp import smtp as smtp
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record

MAX_SCREENS = 15
BUYERS = range(30)
VAN_BUYERS = BUYERS[:18]
EGG_BUYERS = BUYERS[::3]


@pytest.fixture
async def farm(tmp_path: Path, smtp: FakeSmtpServer) -> AsyncIterator[RunningNode]:
    """It takes only cash, and has a van on Fridays and pickup on Saturdays."""
    with closing(LocalCoop(tmp_path)) as coop:
        shop, _offline = coop.create("Hill Farm", "Bakery")
        titles = {"E6": "Eggs"} | {f"V{number}": f"Vegetable {number}" for number in range(349)}
        shop.publish_records(
            listing_record(sku, title, price_minor=300, currency="EUR") for sku, title in titles.items()
        )
        shop.publish_records([stock_record("E6", quantity_milli=60_000, updated_at_ms=1)])
        shop.run_operation(rpc(SetShippingMethod), name="Van", fee_minor=0, currency="EUR")
        shop.run_operation(rpc(AddPaymentMethod), method={"kind": "pickup"})
        for method, weekday in (("Van", 5), ("pick-up", 6)):
            shop.run_operation(rpc(SetDeliveryDays), method=method, weekdays=[weekday], time_zone="UTC")
        shop.context.config = replace(shop.context.config, **mail_settings(smtp))
        async with running_node(shop) as node:
            yield node


async def check_out(farm: RunningNode, buyer: int, day: str) -> None:
    skus = [f"V{buyer % 7}", "E6"] if buyer in EGG_BUYERS else [f"V{buyer % 7}"]
    order = {
        "member": farm.node.context.member_id.hex(),
        "items": [{"sku": sku, "quantity": 2} for sku in skus],
        "max_total": {"minor": 1_200, "currency": "EUR"},
        "shipping_method": "Van" if buyer in VAN_BUYERS else "pick-up",
        "delivery_date": day,
        "note": "" if buyer else "Mind the dog",
    }
    body = {
        "orders": [order],
        "customer": {"name": f"Buyer {buyer}", "email": f"buyer{buyer}@example.org", "phone": f"030 12345{buyer}"},
        "shipping_address": {"street": f"Elm {buyer + 1}", "postcode": "10115", "city": "Berlin", "country": "DE"},
    }
    headers = {"X-Forwarded-For": f"198.51.{buyer}.1"}
    response = await farm.request("POST", "/api/v1/checkout", json=body, headers=headers)
    assert response.status < 300, response.text


async def list_told(farm: RunningNode, smtp: FakeSmtpServer, *phrases: str) -> list[int]:
    """Return the buyers who got an email with all phrases since the last call."""
    await run_due_jobs(farm.node.jobs)
    told = []
    while smtp.received:
        email = smtp.received.pop()
        body = email.get_body(("plain",))
        if body and (address := re.match(r"buyer(\d+)@", email["To"])):
            assert all(phrase in body.get_content() for phrase in phrases), body.get_content()
            told.append(int(address[1]))
    return sorted(told)


async def open_tool(page: Page, name: str) -> None:
    await page.get_by_text("Pack and deliver").click()
    await page.locator("main .menu").get_by_role("link", name=name).click()
    await page.wait_for_load_state()
    await check_layout(page, f"farm-{name.lower().replace(' ', '-')}")


async def apply_to_all(page: Page, step: str) -> None:
    await page.get_by_label("Select all").check()
    await check_layout(page, "farm-orders")
    async with page.expect_navigation():
        await page.get_by_role("button", name=step).click()


async def test_thirty_orders_a_shortage_and_a_moved_day(
    browser: Browser, farm: RunningNode, smtp: FakeSmtpServer
) -> None:
    friday = date.fromisoformat((await farm.node.execute(ListDeliveryDays())).schedules[0].days[1].date)
    saturday = str(friday + timedelta(days=1))
    for buyer in BUYERS:
        await check_out(farm, buyer, str(friday) if buyer in VAN_BUYERS else saturday)
    assert await list_told(farm, smtp, "Vegetable") == list(BUYERS)
    page = await browser.new_page(viewport=PHONE)
    await log_in(page, farm)
    screens = [page.url]
    page.on("framenavigated", lambda frame: screens.append(frame.url))

    await page.goto(f"{farm.url}/admin/orders/pick-list")
    await expect(page.get_by_text("Mind the dog")).to_be_visible()
    await check_layout(page, "farm-pick-list")
    await page.get_by_role("row", name="Eggs").get_by_role("link", name="Report a shortage").click()
    await page.get_by_label("How many of the 20 ordered").fill("10")
    await page.get_by_label("Message to buyers").fill("The hens are molting.")
    await check_layout(page, "farm-shortage")
    await page.get_by_role("button", name="Cancel or replace what is missing").click()
    await page.get_by_role("link", name="Van (18)").click()
    assert await list_told(farm, smtp, "2 × Eggs", "The hens are molting.") == list(EGG_BUYERS[5:])

    await open_tool(page, "Move to another day")
    assert await page.get_by_label("Take no more orders for the old day").is_checked()
    await page.get_by_label("New day").fill(saturday)
    await page.get_by_label("Message to buyers").fill("The van has broken down.")
    await page.get_by_role("button", name="Move to another day").click()
    await open_tool(page, "Delivery list")
    assert await list_told(farm, smtp, format_day(saturday), "The van has broken down.") == list(VAN_BUYERS)
    await expect(page.get_by_text("To collect: €138.00")).to_be_visible()  # 18 × 2 vegetables and 10 eggs, at 3.00
    await expect(page.locator(".stops li").first).to_contain_text(re.compile("Elm 1,.*030 123450.*the dog", re.DOTALL))

    await page.get_by_role("button", name="Menu").click()
    await page.locator(".sidebar").get_by_role("link", name="All orders").click()
    await apply_to_all(page, "Shipped or ready")
    await expect(page.get_by_role("row", name="ready for pickup")).to_have_count(12)
    assert await list_told(farm, smtp, format_day(saturday)) == list(BUYERS)
    await apply_to_all(page, "Mark as paid")
    await check_layout(page, "farm-payments")
    async with page.expect_navigation():
        await page.get_by_role("button", name="Mark as paid").click()
    await apply_to_all(page, "Handed over")
    assert set(await list_told(farm, smtp)) == set(BUYERS)

    orders = (await farm.node.execute(ListOrders())).orders
    assert [(order.display_status, order.payment_status) for order in orders] == [("delivered", "paid")] * 30
    assert (await farm.node.execute(ListOrders(query="e6 eggs"))).total == len(EGG_BUYERS)
    assert len(screens) <= MAX_SCREENS, screens
