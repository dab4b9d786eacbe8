"""Five members order from a wholesaler's price list, share a short delivery with weighed goods, and divide a rebate."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import AsyncIterator, Mapping, Sequence
from decimal import Decimal
from pathlib import Path

import pytest
from playwright.async_api import Browser, FilePayload, Page, expect

from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.protocol.durations import to_month
from coopnode.protocol.governance.state import PolicyEntry
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.treasury_reporting import LAST_PUBLISHED_KEY
from coopnode.shop.treasury.rpc_schemas import ExportJournal, GetStatement, MarkStatementPaid, RecordJournalEntry
from tests.browser.group_buy_steps import reload_until, set_share
from tests.browser.login import log_in
from tests.browser.page_checks import DESKTOP, check_page
from tests.browser.shop_network import ShopNetwork
from tests.shop.imports.sample_files import EXAMPLES, SHARED
from tests.shop.treasury.treasury_coop import write_accounts
from tests.support.buyer_browser import enable_email, take_emails
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode

pytestmark = pytest.mark.timeout(600)
MEMBERS = ("Corner Shop", "Bakery", "Cafe", "Canteen", "Deli")
# Cheese costs 18.00 a kilogram, and oats 1.35 from 24 bags, plus 7 % tax.
REQUESTED = {"Bergkäse": ("1", "0.5", "0,5", "1", "1"), "Haferflocken": ("4", "2", "6", "4", "8")}
DELIVERED = {"Bergkäse": "4.2", "Haferflocken": "12"}
NET_TOTAL = "91.80"
BILLS = ("11.56", "14.44", "23.11", "26.00")
REBATES = ("705.88", "352.94", "441.18", "705.88", "794.12")  # for 21.60, 10.80, 13.50, 21.60 and 24.30
BMECAT_CATALOG = SHARED / "bmecat12_new_catalog.xml"


@pytest.fixture
def members() -> tuple[str, ...]:
    return MEMBERS


@pytest.fixture
async def network(tmp_path: Path, members: tuple[str, ...]) -> AsyncIterator[ShopNetwork]:
    coop = LocalCoop(tmp_path)
    for shop, name in zip(coop.create(*members), members, strict=True):
        shop.run_operation(rpc(SetProfile), profile={"name": name, "address": "Quay 1\n20095 Hamburg", "country": "DE"})
        shop.run_operation(rpc(SetInvoiceSettings), **INVOICE_SETTINGS | {"name": name})
    coop.advance_time(2)
    for shop in coop.shops:  # in place of two votes
        state = shop.context.require_state()
        state.offices["treasurer"] = ((coop.shops[-1].context.member_id, 2**50),)  # type: ignore[index]
        state.policy_entries["central_billing"] = PolicyEntry("yes", 0, 0)  # type: ignore[index]
        state.__dict__.pop("policy", None)
    shops = ShopNetwork(coop)
    await shops.start(*range(len(members)))
    yield shops
    await shops.close()


async def press(page: Page, name: str) -> None:
    async with page.expect_navigation():
        await page.get_by_role("button", name=name).click()


def ask_hledger(journal: str, *query: str) -> Decimal:
    command = ["hledger", "-f", "-", "balance", "Assets", *query]
    report = subprocess.run(command, input=journal, capture_output=True, text=True, check=True).stdout
    return Decimal(report.splitlines()[-1].split()[0])


async def open_group_buys(browser: Browser, network: ShopNetwork) -> list[Page]:
    pages = [await browser.new_page(viewport=DESKTOP) for _ in network.nodes]
    for page, node in zip(pages, network.nodes, strict=True):
        await log_in(page, node, "/admin/group-buys")
    return pages


async def start_group_buy(organizer: Page, price_list: Path, day: str) -> None:
    await organizer.get_by_label("Supplier", exact=True).fill("Wholesale")
    await organizer.get_by_label("Email for purchase orders").fill("orders@example.org")
    unclear: FilePayload = {"name": "a.csv", "mimeType": "text/csv", "buffer": b"sku,title,price\ntea,Tea,2.00\n"}
    await organizer.get_by_label("File", exact=True).set_input_files(unclear)
    await press(organizer, "Import price list")
    await expect(organizer.get_by_role("alert")).to_contain_text("read as including tax")
    await organizer.get_by_label("File", exact=True).set_input_files(price_list)
    await organizer.get_by_label("Prices as of").fill(day)
    await organizer.get_by_label("Import despite the warnings").check()
    await press(organizer, "Import price list")
    await check_page(organizer, "round-imported")
    await press(organizer, "Continue")
    await check_page(organizer, "round-new")
    await press(organizer, "Create group buy")


async def order_together(pages: list[Page], requested: Mapping[str, Sequence[str]], hint: str) -> None:
    organizer = pages[0]
    for index, page in enumerate(pages[1:], 1):
        await reload_until(page, page.get_by_role("link", name="Wholesale"))
        await page.get_by_role("link", name="Wholesale").click()
        await set_share(page, {title: row[index] for title, row in requested.items()}, "Join group buy")
        await reload_until(organizer, organizer.get_by_text("· joined"), index)  # the order decides ties in rounding
    await expect(organizer.get_by_text(hint)).to_be_visible()
    await check_page(organizer, "round-open")
    await set_share(organizer, {title: row[0] for title, row in requested.items()}, "Update share")
    await press(organizer, "Close now")


async def send_purchase_order(organizer: Page, node: RunningNode) -> str:
    """Return the CSV file that the wholesaler receives."""
    enable_email(node)
    await press(organizer, "Send purchase order")
    (email,) = await take_emails(node)
    pdf, table = (part.get_content() for part in email.iter_attachments())
    assert (email["To"], pdf[:5]) == ("orders@example.org", b"%PDF-")
    return str(table)


async def divide(pages: list[Page], delivered: Mapping[str, str], bills: Sequence[str]) -> None:
    organizer, *participants = pages
    for title, pieces in delivered.items():
        await organizer.get_by_role("textbox", name=title).fill(pieces)
    await press(organizer, "Divide among members")
    await reload_until(organizer, organizer.get_by_text("· accepted ·"), len(participants))
    for page, bill in zip(participants, bills, strict=True):
        await reload_until(page, page.get_by_text(f"Your share · €{Decimal(bill):,}"))


async def distribute(pages: list[Page], directory: Path) -> None:
    organizer = pages[0]
    async with organizer.expect_download() as download:
        await organizer.get_by_role("link", name="Distribution list (PDF)").click()
    await (await download.value).save_as(directory / "distribution.pdf")
    url = organizer.url
    for name in MEMBERS[1:]:
        await organizer.get_by_role("link", name=name).click()
        await press(organizer, "Ready for pickup")
        await press(organizer, "Create invoice")
        await organizer.goto(url)
    for page in pages[1:]:
        await page.get_by_role("link", name="Your share").click()
        await reload_until(page, page.get_by_role("button", name="Mark all as received"))
        await press(page, "Mark all as received")
        await reload_until(page, page.get_by_role("link", name=re.compile(r"Invoice \S*\d")).first)
    await check_page(pages[1], "round-share")
    await reload_until(organizer, organizer.get_by_text("· received ·"), 4)


@pytest.mark.skipif(not BMECAT_CATALOG.exists(), reason="the external samples are not available")
@pytest.mark.parametrize("members", [MEMBERS[:2]], ids=["two members"])
async def test_members_buy_from_another_programs_catalog(browser: Browser, network: ShopNetwork) -> None:
    title = 'Apple MacBook Pro 13"'  # A box costs 1,499.50 plus 19 % tax.
    pages = await open_group_buys(browser, network)
    await start_group_buy(pages[0], BMECAT_CATALOG, "2001-03-01")
    await order_together(pages, {title: ("4", "20")}, "more for a price")
    table = await send_purchase_order(pages[0], network.nodes[0])
    assert ",35988.00,EUR" in table
    assert title.replace('"', '""') in table
    await divide(pages, {title: "12"}, ["17844.05"])  # for 10 boxes


@pytest.mark.skipif(not shutil.which("hledger"), reason="hledger is not installed")
async def test_five_members_buy_from_a_wholesaler(browser: Browser, network: ShopNetwork, tmp_path: Path) -> None:
    nodes = network.nodes
    pages = await open_group_buys(browser, network)
    await start_group_buy(pages[0], EXAMPLES / "price-list.bnn", "2026-03-01")
    await order_together(pages, REQUESTED, "more for the next full case")
    await check_page(pages[0], "round-closed")
    table = await send_purchase_order(pages[0], nodes[0])
    assert "Haferflocken,4,24," in table
    assert all(title in table for title in REQUESTED)
    await check_page(pages[0], "round-receiving")
    await divide(pages, DELIVERED, BILLS)
    await check_page(pages[0], "round-divided")
    await distribute(pages, tmp_path)
    await pages[0].goto(f"{nodes[0].url}/admin/group-buys")
    await pages[0].get_by_label("Price list", exact=True).select_option("Wholesale")
    await press(pages[0], "Remove")
    await expect(pages[0].get_by_role("option", name="Wholesale")).to_have_count(0)

    treasurer = nodes[-1].node
    page = pages[-1]
    year, month = divmod(to_month(treasurer.context.env.now_ms()), 100)
    await treasurer.execute(RecordJournalEntry("rebate", "3000", name="Wholesale"))
    await page.goto(f"{nodes[-1].url}/admin/ownership/rebates")
    await page.get_by_label("group buys of the year").fill(str(year))
    await page.get_by_label("Total purchases").fill(NET_TOTAL)
    await press(page, "Divide rebate")
    await expect(page.locator("main")).to_contain_text("as tax, deposits and freight")
    await page.get_by_label("checked the listed amounts").check()
    await press(page, "Divide rebate")
    for page, node, name, rebate in zip(pages, nodes, MEMBERS, REBATES, strict=True):
        await page.goto(f"{node.url}/admin/ownership/rebates")
        await reload_until(page, page.get_by_role("row", name=name).get_by_text(f"{Decimal(rebate):,}"))
    await expect(page.get_by_role("row", name=f"Wholesale ({year})")).not_to_contain_text("report less")
    await check_page(page, "own-purchases")

    for node in nodes:
        await node.node.write(lambda tx: tx.meta.set_int(LAST_PUBLISHED_KEY, 0))  # skip the hour between reports
        await node.node.write(write_accounts, node.node.context)
    period = f"{year}-{month:02}"
    trade = [sum(map(Decimal, BILLS)), *(-Decimal(bill) for bill in BILLS)]
    rows = list(zip(nodes, MEMBERS, REBATES, trade, strict=True))
    for node, name, rebate, traded in reversed(rows):  # The buyers pay in before the organizer is paid.
        balance = Decimal(rebate) + traded
        member = node.node.context.member_id.hex()
        for reader in (node, nodes[-1]):
            page = pages[nodes.index(reader)]
            await page.goto(f"{reader.url}/admin/treasury/statement?period={period}&member={member}")
            await reload_until(page, page.get_by_text(f"€{balance:,}".replace("€-", "-€")).first)
        assert (await node.node.execute(GetStatement(period))).statements[0].balance.minor == balance * 100
        await treasurer.execute(MarkStatementPaid(member, period))
        journal = (await treasurer.execute(ExportJournal())).text
        assert ask_hledger(journal, f"payee:{name}") == -balance
    assert ask_hledger(journal) == 0
