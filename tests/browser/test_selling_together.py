"""A guest follows a campaign, buys from three shops of which one is switched off, and pays once."""

from __future__ import annotations

import asyncio
import csv
import re
import shutil
import subprocess
from collections.abc import AsyncIterator, Callable
from datetime import UTC, timedelta
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Page, expect

from coopnode.common.i18n import to_date
from coopnode.common.rpc import RpcRequest
from coopnode.modules.books.operations import export_books
from coopnode.modules.books.rpc_schemas import ExportBooks
from coopnode.modules.joint_payments import rpc_schemas as schemas
from coopnode.modules.marketing.campaigns.rpc_schemas import AddCampaign, GetCampaign, JoinCampaign
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.rpc_schemas import MarkStatementPaid
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.browser.shop_network import ShopNetwork
from tests.shop.treasury.treasury_coop import write_accounts
from tests.support.bank_files import camt, camt_entry
from tests.support.buyer_browser import enable_email, take_emails
from tests.support.email_text import get_text
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.skipif(not shutil.which("hledger"), reason="hledger is not installed")

GOODS = ({"Bowl": 1_190}, {"Whisk": 2_380, "Ladle": 1_190}, {"Apron": 3_570})
"""Of each shop, with 19 % tax. Less 10 %, they cost 10.71, 21.42 + 10.71 and 32.13: 74.97 in all."""


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[ShopNetwork]:
    """All three shops take part in a campaign. The corner shop lets the mill collect, and is then switched off."""
    coop = create_default_coop(tmp_path)
    mill, _, corner = coop.shops
    last_day = to_date(coop.clock.now_ms(), UTC) + timedelta(days=7)
    mill.run_operation(rpc(AddCampaign), title="Baking week", text="All you need.", last_day=str(last_day))
    coop.advance_time(2)
    for shop, goods in zip(coop.shops, GOODS, strict=True):
        shop.run_operation(rpc(SetInvoiceSettings), **INVOICE_SETTINGS | {"name": shop.context.config.name})
        for title, price_minor in goods.items():
            listing = {"title": title, "price_minor": price_minor, "currency": "EUR", "tax_bp": 1_900}
            shop.run_operation(rpc(AddListing), sku=title, listing=listing, quantity_milli=20_000)
        shop.run_operation(rpc(JoinCampaign), campaign="Baking week", skus=list(goods), percent="10")
    mill.run_operation(rpc(AddPaymentMethod), method={"kind": "transfer", "due_days": 7})
    corner.run_operation(rpc(schemas.GrantCollectingLicense), member="The Mill", limit="500")
    mill.run_operation(rpc(schemas.StartCollecting), member="Corner Shop")
    coop.advance_time(2)
    shops = ShopNetwork(coop)
    await shops.start(0, 1, 2)
    await shops.stop(2)
    yield shops
    await shops.close()


async def wait_for(shop: RunningNode, request: RpcRequest[Any], is_done: Callable[[Any], object]) -> Any:
    async with asyncio.timeout(90):
        while not is_done(result := await shop.node.execute(request)):  # noqa: ASYNC110 - another node's work
            await asyncio.sleep(0.1)
    return result


async def wait_for_sale(shop: RunningNode, status: str) -> str:
    sales = await wait_for(shop, ListOrders(status=status), lambda result: result.orders and result.orders[0].number)
    return str(sales.orders[0].id)


async def grant_license(page: Page, mill: RunningNode, hardware: RunningNode) -> None:
    await log_in(page, hardware, "/admin/payments")
    await page.get_by_role("main").get_by_role("link", name="Joint payments").click()
    await page.get_by_label("Member", exact=True).fill("The Mill")
    await page.get_by_label("Most that they may owe you").fill("500")
    await page.get_by_role("button", name="Grant license").click()
    await expect(page.get_by_text("The collecting shop has not accepted it.")).to_be_visible()
    await wait_for(mill, schemas.ListJointPayments(), lambda result: len(result.accounts) == 2)
    await log_in(page, mill, "/admin/payments/joint")
    await page.get_by_role("button", name="Start collecting").click()
    await expect(page.get_by_role("button", name="Stop collecting")).to_have_count(2)
    await page.context.clear_cookies()


async def buy(page: Page, mill: RunningNode) -> str:
    """Order all the campaign's goods, and return the reference that the page shows."""
    campaign = (await mill.node.execute(GetCampaign("Baking week"))).campaign
    await page.goto(f"{mill.url}/campaigns/{campaign.id}")
    for title in (title for goods in GOODS for title in goods):
        async with page.expect_response(lambda response: response.request.method == "POST"):
            await page.get_by_role("button", name=re.compile(f"Add.*{title}")).click()
    await page.goto(f"{mill.url}/cart")
    await expect(page.get_by_text("You can pay €74.97 at once to The Mill.")).to_be_visible()
    await page.get_by_role("button", name="Check out").click()
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.locator("input[name=email]").fill("gil@example.org")
    separate = page.get_by_role("group", name="Payment to Corner Shop")
    await page.get_by_label("Pay each shop separately").check()
    await expect(separate).to_be_visible()
    await page.get_by_role("group", name="One payment").get_by_label("Bank transfer").check()
    await expect(separate).to_be_hidden()
    await check_page(page, "joint-checkout")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    payment = page.get_by_role("region", name="One payment to The Mill")
    await expect(payment.get_by_text("Amount due: €74.97")).to_be_visible(timeout=30_000)
    await payment.get_by_role("button", name="I have paid").click()
    await expect(payment.get_by_text("You reported a payment of €74.97.")).to_be_visible()
    await expect(payment).to_contain_text("€74.97, by ")
    await check_page(page, "joint-reported")
    return await payment.get_by_text(re.compile(r"^RF\d\d ")).inner_text()


async def verify_license(page: Page, pay_url: str, other_site: RunningNode) -> None:
    await page.goto(pay_url)
    await page.get_by_text("Check that this payment counts").click()
    await check_page(page, "joint-pay")
    async with page.expect_download() as download:
        await page.locator("#joint-payment").get_by_role("link", name="Corner Shop").click()
    await page.goto(f"{other_site.url}/order/verify")
    await page.get_by_label("Order record file").set_input_files(await (await download.value).path())
    await page.get_by_role("button", name="Verify order").click()
    await expect(page.get_by_text(re.compile(r"Corner Shop has licensed The Mill .* €32\.13 as paid"))).to_be_visible()


async def test_one_payment_for_three_shops(page: Page, network: ShopNetwork, monkeypatch: pytest.MonkeyPatch) -> None:
    mill, hardware, _ = network.nodes
    await grant_license(page, mill, hardware)
    enable_email(mill)
    reference = await buy(page, mill)
    pay_url = page.url.partition("?")[0]
    await log_in(page, mill, "/admin/bank")
    file = camt(camt_entry(7_497, reference, day=str(to_date(network.coop.clock.now_ms(), UTC))))
    await page.get_by_label("Statement file").set_input_files({"name": "a.xml", "mimeType": "text/xml", "buffer": file})
    await page.get_by_role("button", name="Import").click()
    await wait_for_sale(hardware, "paid")
    await network.start(2)
    sales = [await wait_for_sale(shop, "paid") for shop in network.nodes]

    await hardware.node.execute(SubmitOrderAction(order=sales[1], action="cancel", data={"lines": [[1, 1]]}))
    await wait_for(mill, schemas.GetJointPayment(reference), lambda view: view.joint.balance_due.minor == -1_071)
    assert any("Refund due: €10.71" in get_text(email) for email in await take_emails(mill))
    await verify_license(page, pay_url, hardware)
    await page.goto(f"{mill.url}/admin")
    await page.get_by_role("link", name="Joint payments to refund").click()
    await check_page(page, "joint-list")
    await page.get_by_role("link", name=reference.replace(" ", "")).click()
    await check_page(page, "joint-refund")
    await page.get_by_role("button", name="Record refund").click()
    await wait_for_sale(hardware, "paid")
    async with asyncio.timeout(30):
        while not any("sent you a refund of" in get_text(email) for email in await take_emails(mill)):  # noqa: ASYNC110 - another node's work
            await asyncio.sleep(0.1)
    for shop, sale in zip(network.nodes, sales, strict=True):
        await shop.node.execute(SubmitOrderAction(order=sale, action="shipment", data={"status": "delivered"}))
        await shop.node.execute(SubmitOrderAction(order=sale, action="invoice"))

    monkeypatch.setattr(reports, "get_treasurer_terms", lambda *_: {hardware.node.context.member_id: [(0, 2**50)]})
    monkeypatch.setattr(reports, "has_treasurer", lambda _context: True)
    for number in range(3):
        await network.stop(number)
    assert settle_month(network) == [
        {"Assets:Cash and bank": gross, "Income:Sales": f"-{net}", "Liabilities:Tax payable": f"-{tax}"}
        for gross, net, tax in (("10.71", "9.00", "1.71"), ("21.42", "18.00", "3.42"), ("32.13", "27.00", "5.13"))
    ]


def settle_month(network: ShopNetwork) -> list[dict[str, str]]:
    """Pay all statements after the month's end, and return hledger's balances for each shop."""
    coop = network.coop
    today = to_date(coop.clock.now_ms(), UTC)
    coop.clock.ahead_ms += 32 * DAY_MS
    for shop in coop.shops:
        shop.run_operation(write_accounts)
    coop.sync()
    for shop in coop.shops:
        coop.shops[1].run_operation(rpc(MarkStatementPaid), member=shop.context.config.name, period=f"{today:%Y-%m}")
    coop.sync()
    balances = []
    for shop in coop.shops:
        request = ExportBooks(f"{today.year - 1}-01-01..{today.year + 1}-12-31", "hledger")
        journal = shop.context.database.read(export_books, shop.context, request).content.decode()
        output = subprocess.check_output(["hledger", "-f-", "balance", "-2", "-N", "-Ocsv"], input=journal, text=True)
        balances.append({account: amount.split()[0] for account, amount in csv.reader(output.splitlines()[1:])})
    return balances
