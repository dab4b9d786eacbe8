"""A company on one node buys 200 lines from two other nodes, from registration to invoices, and then moves."""

from __future__ import annotations

import asyncio
import csv
import io
import re
import time
import zipfile
from collections.abc import AsyncIterator
from pathlib import Path

import pypdf
import pytest
from lxml import etree
from playwright.async_api import Browser, Page, expect

from coopnode.common.data_dir import DataDirectory
from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList
from coopnode.node.state.context import open_context
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import ExportOrders, ListOrders
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.browser.login import log_in
from tests.browser.page_checks import DESKTOP, check_page
from tests.browser.shop_network import ShopNetwork
from tests.conformance.einvoices import schematron
from tests.support.backups import restore_file, write_file
from tests.support.buyer_browser import enable_email, find_path, take_emails
from tests.support.email_text import get_text
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.sample_coop import product_records, profile_record
from tests.support.web_harness import LocalCoop, MemberNode, RunningNode

ADA = "ada@canteen.example"
RITA = "rita@canteen.example"
COMPANY = "Harbor Canteen GmbH"
ORDER_NUMBER = "4500017"
PASSPHRASE = "otter marmalade vaults quietly"
SELLERS = ("The Mill", "Bolts and More")
# The mill: 120 lines of 2 at the contract price of 1.50. The hardware store: 80 lines of 3 at 0.50 to 1.29. Each adds
# 5.90 for shipping.
TOTALS = ("365.90", "220.70")
UPLOAD = "sku,quantity\n" + "".join([*(f"FL-{n},2\n" for n in range(120)), *(f"BO-{n},3\n" for n in range(80))])


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[ShopNetwork]:
    coop = LocalCoop(tmp_path)
    shops = coop.create(*SELLERS, "Corner Shop")
    catalogs = (
        [row for n in range(120) for row in product_records(f"FL-{n}", f"Flour blend {n}", 200 + n, tax_bp=700)],
        [row for n in range(80) for row in product_records(f"BO-{n}", f"Hex bolt {n} mm", 50 + n, tax_bp=1_900)],
    )
    for shop, name, records in zip(shops, SELLERS, catalogs, strict=False):
        shop.publish_records([*records, profile_record(name, 470_000_000, country="DE")])
        shop.run_operation(rpc(SetShippingMethod), name="Parcel", fee_minor=590, currency="EUR")
        shop.run_operation(rpc(SetInvoiceSettings), **INVOICE_SETTINGS | {"name": name})
    coop.advance_time(2)
    coop.sync()
    network = ShopNetwork(coop)
    await network.start(0, 1, 2)
    enable_email(network.nodes[2])
    yield network
    await network.close()


@pytest.fixture
def nodes(network: ShopNetwork) -> list[RunningNode]:
    return network.nodes


async def press(page: Page, name: str) -> None:
    async with page.expect_navigation():
        await page.get_by_role("button", name=name, exact=True).first.click()


async def download(page: Page, name: str) -> Path:
    async with page.expect_download() as started:
        await page.get_by_role("button", name=name).click()
    return await (await started.value).path()


async def reload_until(page: Page, text: str | re.Pattern[str], count: int = 1) -> None:
    """Reload a page until another node's message has arrived."""
    await page.wait_for_load_state()
    deadline = time.monotonic() + 60
    while await page.get_by_text(text, exact=True).count() < count:
        assert time.monotonic() < deadline, await page.get_by_role("main").inner_text()
        await page.wait_for_timeout(250)  # Reloading takes CPU time from the nodes.
        await page.reload()


async def sign_in(browser: Browser, node: RunningNode, email: str) -> Page:
    page = await browser.new_page(viewport=DESKTOP)
    await page.goto(f"{node.url}/account/company")
    await page.get_by_label("Email").fill(email)
    await press(page, "Send sign-in link")
    (message,) = [message for message in await take_emails(node) if "/sign-in/" in get_text(message)]
    await page.goto(node.url + find_path(message, "/account/sign-in/"))
    await press(page, "Sign in")
    return page


async def register(browser: Browser, home: RunningNode) -> tuple[Page, Page]:
    """Ada registers the company and invites Rita, who may spend 100 euros at a time."""
    ada = await sign_in(browser, home, ADA)
    await check_page(ada, "company-register")
    await ada.get_by_label("Country").select_option("DE")
    details = {"Legal business name": COMPANY, "Street address": "Quay 1", "Postal code": "10115", "City": "Berlin"}
    for label, value in (details | {"VAT ID": "DE136695976"}).items():
        await ada.get_by_label(label).fill(value)
    await press(ada, "Register company")
    await ada.get_by_role("link", name="Delivery sites").click()
    await ada.get_by_text("Add address").click()
    await ada.get_by_label("Country").select_option("DE")
    for label, value in {"Street address": "Dock Road 9", "Postal code": "20457", "City": "Hamburg"}.items():
        await ada.get_by_label(label).fill(value)
    await press(ada, "Save address")
    await check_page(ada, "company-sites")
    await ada.get_by_role("link", name="Cost centers").click()
    for name in ("Kitchen", "Workshop"):
        await ada.get_by_label("Cost center", exact=True).fill(name)
        await press(ada, "Save")
    await check_page(ada, "company-cost-centers")
    await ada.get_by_role("link", name="Users").click()
    await ada.get_by_label("Email").fill(RITA)
    await ada.get_by_label("Limit per order").fill("100")
    await press(ada, "Send invitation")
    await check_page(ada, "company-users")
    assert [message["To"] for message in await take_emails(home)] == [RITA]
    rita = await sign_in(browser, home, RITA)
    await press(rita, "Accept invitation")
    return ada, rita


async def get_terms(browser: Browser, ada: Page, sellers: list[RunningNode]) -> list[Page]:
    """Apply to both sellers with one form. Each grants credit, and the mill its contract prices."""
    lines = [PriceLine(f"FL-{n}", unit_price_minor=150) for n in range(120)]
    await sellers[0].node.execute(ImportPriceList("Canteens", lines, "EUR", tax_included=True))
    await ada.get_by_role("link", name="Suppliers").click()
    for name in SELLERS:
        await ada.get_by_label(name).check()
    await press(ada, "Send application")
    pages = []
    for seller, price_list in zip(sellers, ("Canteens", ""), strict=True):
        pages.append(page := await browser.new_page(viewport=DESKTOP))
        await log_in(page, seller)
        await page.goto(f"{seller.url}/admin/customers")
        await reload_until(page, COMPANY)
        await page.get_by_role("link", name=COMPANY).click()
        await page.get_by_label("Credit limit").fill("2000")
        await page.get_by_label("Days to pay").fill("30")
        if price_list:
            await page.get_by_label("Price list").select_option(price_list)
        await press(page, "Approve")
    await reload_until(ada, re.compile("Invoices are due in 30 days"), 2)
    return pages


async def request_order(rita: Page, home: RunningNode) -> None:
    await rita.get_by_role("main").get_by_role("link", name="Quick order").click()
    file = {"name": "order.csv", "mimeType": "text/csv", "buffer": UPLOAD.encode()}
    await rita.get_by_label("Or upload").set_input_files(file)  # type: ignore[arg-type]
    await press(rita, "Review order")
    await press(rita, "Add all to cart")
    await rita.goto(f"{home.url}/cart/checkout")
    await rita.get_by_label("Purchase order number").fill(ORDER_NUMBER)
    await rita.get_by_label("Cost center").select_option("Kitchen")
    await rita.get_by_role("combobox", name="Delivery site").select_option(index=1)
    await rita.get_by_label("Internal note").fill("Stock for the new kitchen in Hamburg")
    await expect(rita.locator(".sum")).to_contain_text("€586.60")
    await check_page(rita, "company-checkout")
    await press(rita, "Request approval")
    await expect(rita.get_by_text("Awaiting approval")).to_be_visible()


def check_invoices(path: Path) -> None:
    with zipfile.ZipFile(path) as archive:
        files = [archive.read(name) for name in sorted(archive.namelist(), reverse=True)]
    assert len(files) == 6
    for (ubl, pdf, cii), total, line_count in zip((files[:3], files[3:]), TOTALS, (120, 80), strict=True):
        assert schematron.check_ubl(ubl) + schematron.check_cii(cii) == []
        invoice = etree.fromstring(ubl)
        assert invoice.findtext("{*}OrderReference/{*}ID") == ORDER_NUMBER
        assert invoice.findtext("{*}LegalMonetaryTotal/{*}PayableAmount") == total
        assert invoice.findtext("{*}AccountingCustomerParty//{*}RegistrationName") == COMPANY
        assert invoice.findtext("{*}Delivery//{*}CityName") == "Hamburg"
        assert len(invoice.findall("{*}InvoiceLine")) == line_count
        assert etree.fromstring(cii).findtext(".//{*}BuyerOrderReferencedDocument/{*}IssuerAssignedID") == ORDER_NUMBER
        assert ORDER_NUMBER in pypdf.PdfReader(io.BytesIO(pdf)).pages[0].extract_text()


@pytest.mark.timeout(900)
async def test_company_buys_from_two_sellers_and_moves(browser: Browser, nodes: list[RunningNode]) -> None:
    *sellers, home = nodes
    ada, rita = await register(browser, home)
    seller_pages = await get_terms(browser, ada, sellers)
    await take_emails(home)
    await request_order(rita, home)
    assert [(await seller.node.execute(ListOrders())).total for seller in sellers] == [0, 0]

    (message,) = [message for message in await take_emails(home) if ORDER_NUMBER in message["Subject"]]
    await ada.goto(home.url + find_path(message, "/account/company/orders/"))
    await check_page(ada, "company-approval")
    await press(ada, "Approve and order")
    await reload_until(ada, "accepted", 2)

    for seller, page in zip(sellers, seller_pages, strict=True):
        (sale,) = (await seller.node.execute(ListOrders())).orders
        await page.goto(f"{seller.url}/admin/orders/{sale.id}?side=seller")
        await expect(page.get_by_text(f"Purchase order {ORDER_NUMBER}")).to_be_visible()
        await press(page, "Mark as shipped")
        await press(page, "Create invoice")
        export_batch = await seller.node.execute(ExportOrders())
        assert ORDER_NUMBER in export_batch.csv

    await rita.reload()
    await rita.get_by_role("link", name="Deliveries and payment").click()
    await expect(rita.get_by_role("heading", name="Your 2 orders")).to_be_visible()
    await reload_until(rita, "Mark as received", 2)
    for remaining in (1, 0):
        await press(rita, "Mark as received")
        await expect(rita.get_by_role("button", name="Mark as received")).to_have_count(remaining)
    await reload_until(ada, "received", 2)
    await reload_until(ada, re.compile("^Invoices:"), 2)
    await check_page(ada, "company-order")
    await ada.get_by_role("main").get_by_role("link", name="Orders", exact=True).click()
    await check_page(ada, "company-orders")
    await ada.get_by_role("link", name="Spend").click()
    await expect(ada.get_by_role("heading", name="€586.60 in 2 orders")).to_be_visible()
    await check_page(ada, "company-spend")
    middles = "row => [...row.children].map(cell => cell.getBoundingClientRect()).map(box => box.y + box.height / 2)"
    name_y, *others_y = await ada.locator(".bars li").first.evaluate(middles)
    assert others_y == pytest.approx([name_y, name_y], abs=2)  # the name, bar and amount are in one row
    rows = csv.DictReader(io.StringIO((await download(ada, "Export CSV")).read_text("utf-8-sig")))
    assert {(row["seller"], row["total"]) for row in rows} == set(zip(SELLERS, TOTALS, strict=True))
    check_invoices(await download(ada, "Download invoices"))

    await ada.get_by_role("main").get_by_role("link", name="Settings").click()
    await ada.get_by_text("Back up or move the account").click()
    await check_page(ada, "company-settings")
    await ada.get_by_label("New passphrase").fill(PASSPHRASE)
    export = await download(ada, "Export company account")
    assert f"{ADA} has exported your company account" in [email["Subject"] for email in await take_emails(nodes[2])]
    enable_email(sellers[1])
    moved = await sign_in(browser, sellers[1], ADA)
    await moved.get_by_text("Move a company account to this site").click()
    await moved.get_by_label("Exported file").set_input_files(export)
    await moved.get_by_label("Passphrase of the file").fill(PASSPHRASE)
    await press(moved, "Import company account")
    await moved.get_by_role("link", name=ORDER_NUMBER).click()
    await expect(moved.get_by_text("placed through your previous site")).to_be_visible()
    await moved.get_by_role("link", name="Spend").click()
    check_invoices(await download(moved, "Download invoices"))
    await moved.goto(f"{sellers[1].url}/account/company/suppliers")
    await reload_until(moved, re.compile("Your terms apply here once"), 2)
    await check_page(moved, "company-move-waiting")
    await ada.get_by_role("link", name="Suppliers").click()
    await reload_until(ada, "Move requested", 3)
    await check_page(ada, "company-move-requested")
    admin = await browser.new_page(viewport=DESKTOP)  # one seller confirms, and the company does for the other
    await log_in(admin, sellers[0])
    await admin.goto(f"{sellers[0].url}/admin/customers")
    await admin.get_by_role("link", name=COMPANY).click()
    await check_page(admin, "customer-move-requested")
    await press(admin, "Confirm move")
    await reload_until(moved, re.compile("Invoices are due in 30 days"))
    await press(ada, "Confirm move")
    await reload_until(moved, re.compile("Invoices are due in 30 days"), 2)
    await moved.get_by_role("main").get_by_role("link", name="Settings").click()
    await moved.get_by_text("Revoke earlier exports").click()
    await press(moved, "Replace the company's key")
    assert "Your company's key was replaced" in [email["Subject"] for email in await take_emails(sellers[1])]

    await admin.get_by_role("table").get_by_role("link").first.click()
    await admin.locator("summary", has_text="Block buyer").click()
    await press(admin, "Block buyer")
    await expect(admin.get_by_role("button", name=f"Remove {COMPANY}")).to_be_visible()
    await check_page(admin, "blocked-buyers")


@pytest.mark.on_file  # A shop on PostgreSQL has no continuous backup.
async def test_purchase_and_standing_order_survive_restoring_an_older_file(
    browser: Browser, network: ShopNetwork, tmp_path: Path
) -> None:
    home = network.nodes[2]
    context = home.node.context
    ada, rita = await register(browser, home)
    await get_terms(browser, ada, network.nodes[:2])
    file = write_file(context, tmp_path)

    await request_order(rita, home)
    await ada.goto(rita.url)
    await press(ada, "Approve and order")
    await reload_until(ada, "accepted", 2)
    await rita.reload()
    await rita.get_by_role("link", name="Repeat this order").first.click()
    await rita.locator("main form button").last.click()
    await expect(rita.get_by_role("heading", name="Every week")).to_be_visible()
    standing_path = rita.url.removeprefix(home.url)
    await home.node.continuous_backup.run_round()

    await network.stop(2)
    network.coop.shops[2].close()
    target = DataDirectory(tmp_path / "new machine")
    await asyncio.to_thread(restore_file, file, network.coop.recovery_keys[context.config.name], target, context.env)
    network.coop.shops[2] = MemberNode(*open_context(target, context.env, None))
    await network.start(2)
    enable_email(home := network.nodes[2])
    ada, rita = [await sign_in(browser, home, email) for email in (ADA, RITA)]
    await expect(ada.get_by_role("link", name=ORDER_NUMBER).first).to_be_visible()
    await ada.get_by_role("link", name="Spend").click()
    await expect(ada.get_by_role("heading", name="€586.60 in 2 orders")).to_be_visible()
    await rita.goto(home.url + standing_path)
    await expect(rita.get_by_role("heading", name="Every week")).to_be_visible()
