"""A guest pays three shops in three ways, through real nodes."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Page, Route, expect

from coopnode.modules.bank.direct_debits.service import load_mandate
from coopnode.modules.stripe import jobs as stripe_reconciler
from coopnode.modules.trade_accounts.rpc_schemas import SetCustomerTerms
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime import job_runner
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.treasury.statements import MemberStatement, StatementRun
from coopnode.shop.cart.checkout import is_link_expected
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.treasury import billing_statements, reports
from coopnode.shop.treasury.rpc_schemas import SetTreasuryAccount
from tests.browser.login import log_in
from tests.browser.page_checks import check_page
from tests.browser.shop_network import ShopNetwork, open_filled_cart
from tests.support.bank_files import camt, camt_entry, parse_valid_pain
from tests.support.buyer_browser import enable_email, take_emails
from tests.support.email_text import get_text
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.stripe_server import API_KEY, StripeServer, running_stripe
from tests.support.web_harness import RunningNode, wait_until

IBAN = "DE89370400440532013000"


@pytest.fixture
async def stripe(monkeypatch: pytest.MonkeyPatch, network: ShopNetwork) -> AsyncIterator[StripeServer]:
    monkeypatch.setattr(stripe_reconciler, "MIN_INTERVAL_MS", 200)
    monkeypatch.setattr(stripe_reconciler, "MAX_INTERVAL_MS", 200)
    monkeypatch.setattr(job_runner, "POLL_INTERVAL_S", 0.2)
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


async def upload_statement(page: Page, name: str, data: bytes) -> None:
    await page.get_by_label("Statement file").set_input_files({"name": name, "mimeType": "text/plain", "buffer": data})
    async with page.expect_navigation():
        await page.get_by_role("button", name="Import").click()


async def wait_for_guest_orders(node: RunningNode, payment_statuses: list[str]) -> None:
    """Wait until the guest's node knows that all orders are accepted and have these payment statuses."""

    def get_statuses(tx: Transaction) -> list[str]:
        return sorted(
            row.payment_status for row in tx.table(OrderTable).search(OrderFilter("guest", statuses=("accepted",)))
        )

    await wait_until(lambda: node.node.context.database.read(get_statuses) == payment_statuses, 60)


async def test_guest_pays_three_shops_in_three_ways(page: Page, network: ShopNetwork, stripe: StripeServer) -> None:
    mill, hardware, corner = network.nodes

    async def serve_checkout(route: Route) -> None:
        """Stand in for Stripe's hosted page."""
        await route.fulfill(content_type="text/html", body=f"<a href='{stripe.last_session['success_url']}'>Pay</a>")

    await page.route("https://checkout.stripe.com/**", serve_checkout)
    enable_email(hardware)
    await open_filled_cart(page, network)
    await page.get_by_role("button", name="Check out").click()
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.locator("input[name=email]").fill("gil@example.org")
    await page.get_by_role("group", name="Payment to Bolts and More").get_by_label("Bank transfer").check()
    await page.get_by_role("group", name="Payment to Corner Shop").get_by_label("Card or wallet").check()
    await check_page(page, "payment-checkout")
    await page.get_by_role("button", name="Order with obligation to pay").click()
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
    await expect(transfer.get_by_role("link", name="↗")).to_have_attribute("href", hardware.url)
    await expect(transfer.locator("figure svg")).to_be_visible()
    await expect(transfer.get_by_text("The shop also emails you")).to_be_visible()
    await expect(card.get_by_text("This shop sends no email")).to_be_visible()
    emails = [email for email in await take_emails(hardware) if email["To"] == "gil@example.org"]
    assert len(emails) == 2, "the payment details and, since the site has no mail server, the confirmation"
    assert any("IBAN: DE89 3704 0044 0532 0130 00" in get_text(email) for email in emails)
    await page.get_by_text("Pay all bank transfers with one file").click()
    await check_page(page, "payment-open")
    await page.get_by_label("Account holder").fill("Gil Guest")
    await page.get_by_label("Your IBAN").fill("DE02 1203 0000 0000 2020 51")
    async with page.expect_download() as download:
        await page.get_by_role("button", name="Download transfer file").click()
    assert f"<IBAN>{IBAN}</IBAN>" in (await (await download.value).path()).read_text()

    await card.get_by_role("link", name="Pay €5.34 on checkout.stripe.com").click()
    stripe.pay(stripe.last_session)
    await wait_for_guest_orders(mill, ["paid", "unpaid", "unpaid"])  # by polling: the shop has no webhook
    await page.get_by_role("link", name="Pay", exact=True).click()
    await expect(card.get_by_text("paid", exact=True)).to_be_visible()

    (sale,) = (await hardware.node.execute(ListOrders(status="unpaid"))).orders
    assert sale.total is not None
    printed_reference = await transfer.get_by_text(re.compile(r"^RF\d\d ")).inner_text()
    terms = SetCustomerTerms(mill.node.context.member_id.hex(), status="approved", currency="EUR")
    await hardware.node.execute(terms)
    await log_in(page, hardware, "/admin/bank")
    entries = camt_entry(sale.total.minor - 2, printed_reference), camt_entry(sale.total.minor, "Screws")
    await upload_statement(page, "statement.xml", camt(entries[1]))
    await expect(page.get_by_text("same amount")).to_be_visible()
    await check_page(page, "bank-review")
    await upload_statement(page, "statement.xml", camt(*entries))
    await expect(page.get_by_role("heading", name="1 transaction recorded on orders")).to_be_visible()
    await page.get_by_text("Prepaid credit", exact=True).click()
    await check_page(page, "bank-short-payment")
    await asyncio.to_thread(hardware.node.context.write, lambda tx: tx.meta.set_int(RESTORED_AT_KEY, 1_800_000_000_000))
    await page.get_by_role("button", name="Settle with a discount of €0.02").click()
    await expect(page.get_by_text("The order is paid.")).to_be_visible()
    await page.get_by_text("Prepaid credit", exact=True).click()
    await page.get_by_label("Customer", exact=True).fill(terms.customer)
    await page.get_by_label("I had not assigned it before the restore").last.check()
    await check_page(page, "bank-after-restore")
    await page.get_by_role("button", name="Record as prepaid credit").click()
    await expect(page.get_by_text("Recorded as prepaid credit.")).to_be_visible()
    await asyncio.to_thread(hardware.node.context.write, lambda tx: tx.meta.set_int(RESTORED_AT_KEY, 0))
    await wait_for_guest_orders(mill, ["paid", "paid", "unpaid"])
    await upload_statement(page, "export.csv", b"When;What;Total;Net\n03/01/2027;Rent;-900,00;-756,30\n")
    await check_page(page, "bank-columns")
    await page.get_by_role("combobox", name="Total", exact=True).select_option("amount")
    await page.get_by_label("Date format").select_option("dmy")
    await expect(page.get_by_text("-900.00 EUR")).to_be_visible()
    await page.get_by_role("button", name="Import").first.click()
    await expect(page.get_by_text("Debits unrelated to orders")).to_be_visible()

    (sale,) = (await mill.node.execute(ListOrders(status="unpaid"))).orders
    await mill.node.execute(SubmitOrderAction(sale.id, "confirm_payment"))  # cash at pickup
    await wait_for_guest_orders(mill, ["paid"] * 3)
    await page.goto(pay_url)
    await expect(page.get_by_text("There is nothing to pay at the moment.")).to_be_visible()

    await log_in(page, corner, "/admin/orders?status=paid")
    await page.get_by_role("rowheader").get_by_role("link").click()
    await expect(page.get_by_text("cs_live_0")).to_be_visible()
    await check_page(page, "payment-order")
    await page.goto(f"{corner.url}/admin/payments?name=stripe")
    await check_page(page, "payment-methods")


async def test_treasurer_collects_a_statement_by_direct_debit(
    page: Page, network: ShopNetwork, monkeypatch: pytest.MonkeyPatch
) -> None:
    mill, hardware, _ = network.nodes
    monkeypatch.setattr(reports, "get_treasurer_terms", lambda *_: {mill.node.context.member_id: [(0, 2**50)]})
    owed = {(shop.node.context.member_id, "EUR"): MemberStatement(fee_minor=1_250) for shop in network.nodes}
    monkeypatch.setattr(billing_statements, "load_statements", lambda *_: StatementRun(owed, (), ()))
    await log_in(page, mill, "/admin/treasury/statement")
    await page.get_by_role("link", name="Direct debit").click()
    for label, value in (("SEPA creditor ID", "DE98ZZZ09999999999"), ("Creditor name", "Co-op"), ("IBAN", IBAN)):
        await page.get_by_label(label).fill(value)
    await page.get_by_role("button", name="Save and request mandates").click()

    async def wait_for_mandate_message(node: RunningNode, count: int) -> None:
        context = node.node.context
        ids = (mill.node.context.member_id, hardware.node.context.member_id)

        def count_messages(tx: Transaction) -> int:
            thread = load_mandate(MessageBox(tx, context), *ids)
            return 0 if thread is None else len(tx.messages.list_thread(thread.thread_id))

        await wait_until(lambda: context.database.read(count_messages) == count, 60)

    await wait_for_mandate_message(hardware, 1)
    await log_in(page, hardware, "/admin/treasury/direct-debit")
    await page.get_by_label("Account holder").fill("Bolts and More")
    await page.get_by_label("IBAN").fill("NL91 ABNA 0417 1643 00")
    await page.get_by_role("button", name="Give mandate").click()
    await wait_for_mandate_message(mill, 2)
    await page.goto(f"{mill.url}/admin/treasury/direct-debit")
    await page.get_by_role("button", name="Notify members and create file").click()
    async with page.expect_download() as download:
        await page.get_by_role("link", name="Download file").click()
    assert parse_valid_pain((await (await download.value).path()).read_text()).findtext(".//InstdAmt") == "12.50"
    await check_page(page, "direct-debit-treasurer")
    await wait_for_mandate_message(hardware, 3)
    await page.goto(f"{hardware.url}/admin/treasury/direct-debit")
    await expect(page.get_by_text("€12.50")).to_be_visible()
    await check_page(page, "direct-debit-member")
    await page.get_by_role("button", name="Revoke mandate").click()
    await expect(page.get_by_role("button", name="Give mandate")).to_be_visible()


async def test_treasurer_invoices_a_fee(page: Page, network: ShopNetwork, monkeypatch: pytest.MonkeyPatch) -> None:
    mill, hardware, _ = network.nodes
    monkeypatch.setattr(reports, "get_treasurer_terms", lambda *_: {mill.node.context.member_id: [(0, 2**50)]})
    owed = {(hardware.node.context.member_id, "EUR"): MemberStatement(fee_minor=1_250)}
    monkeypatch.setattr(billing_statements, "load_statements", lambda *_: StatementRun(owed, (), ()))
    await mill.perform(rpc(SetTreasuryAccount), account={"name": "Co-op", "iban": IBAN, "bic": ""})
    await log_in(page, mill, "/admin/treasury/statement")
    await page.get_by_role("main").get_by_role("link", name="Invoices", exact=True).click()
    party = {"Legal business name": "Valley", "Street address": "Elm 3", "Postal code": "1010", "City": "Wien"}
    for action, more in (("coop", {"VAT ID": "ATU13585627"}), ("issue", {"Tax rate": "20"})):
        await page.locator("summary", has_text="Create invoice").click()
        form = page.locator(f"form[action$={action}]")
        for label, value in (party | more).items():
            await form.get_by_label(label).fill(value)
        await form.get_by_label("Country").select_option("AT")
        await check_page(page, f"bills-{action}")
        async with page.expect_navigation():
            await form.get_by_role("button").click()
    async with page.expect_download() as download:
        await page.get_by_role("link", name="PDF").click()
    assert (await (await download.value).path()).read_bytes().startswith(b"%PDF-")
    await check_page(page, "bills-issued")
