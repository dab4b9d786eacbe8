"""A shop outside the EU, from an empty directory to its first closed month."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path

import pytest
from playwright.async_api import Browser, FilePayload, expect

from tests.browser import month_end_node
from tests.browser.expected_taxes import compute_sale
from tests.browser.page_checks import DESKTOP, PHONE, check_layout, check_page, expand_details
from tests.browser.setup_steps import Person
from tests.e2e.web_forms import launch_new_node

pytestmark = pytest.mark.timeout(300)
PRICE = Decimal("89.15")
SHIPPING = Decimal("9.95")
"""On their sum, GST and PST come to a cent more than one tax of 12 % would."""
PLACES = {
    "Austin": ("US", "TX", "78701"),
    "Portland": ("US", "OR", "97201"),
    "Vancouver": ("CA", "BC", "V6B 1A1"),
    "Victoria": ("CA", "BC", "V8W 1P6"),
    "Toronto": ("CA", "ON", "M5H 2N2"),
    "Leeds": ("GB", "", "LS1 4AP"),
    "London": ("GB", "", "SW1A 2AA"),
    "Edinburgh": ("GB", "", "EH1 1YZ"),
}
STATEMENT = """OFXHEADER:100
DATA:OFXSGML
VERSION:102
SECURITY:NONE
ENCODING:USASCII
CHARSET:1252
COMPRESSION:NONE
OLDFILEUID:NONE
NEWFILEUID:NONE

<OFX><SIGNONMSGSRSV1><SONRS><STATUS><CODE>0<SEVERITY>INFO</STATUS><DTSERVER>20260930<LANGUAGE>ENG</SONRS>
</SIGNONMSGSRSV1><BANKMSGSRSV1><STMTTRNRS><TRNUID>1<STATUS><CODE>0<SEVERITY>INFO</STATUS><STMTRS><CURDEF>{currency}
<BANKACCTFROM><BANKID>1<ACCTID>{account}<ACCTTYPE>CHECKING</BANKACCTFROM>
<BANKTRANLIST><DTSTART>20260901<DTEND>20260930{credits}</BANKTRANLIST>
<LEDGERBAL><BALAMT>1000.00<DTASOF>20260930</LEDGERBAL></STMTRS></STMTTRNRS></BANKMSGSRSV1></OFX>
"""
CREDIT = "<STMTTRN><TRNTYPE>CREDIT<DTPOSTED>20260930<TRNAMT>{total}<FITID>{id}<NAME>GIL GUEST<MEMO>{memo}</STMTTRN>"
ACCOUNT_NUMBER = "31926819"


@dataclass
class Shop:
    city: str
    currency: str
    locale: str
    destinations: tuple[str, ...]
    registrations: dict[str, str]
    invoice_settings: dict[str, str]
    local_rates: str = ""


SHOPS = [
    Shop(
        "Austin",
        "USD",
        "en-US",
        ("Austin", "Portland", "Toronto"),
        {"Your Texas sales tax number": "32012345678"},
        {"Routing number": "110000000"},
        "Country code,State code,Postcode / ZIP,City,Rate %,Tax name,Priority,Compound,Shipping,Tax class\n"
        "US,TX,78701...78759,,2.0000,Austin,2,0,1,\n",
    ),
    Shop(
        "Vancouver",
        "CAD",
        "en-CA",
        ("Victoria", "Toronto", "Portland"),
        {"Your GST number": "123456782RT0001", "Your PST number": "PST-1234-5678"},
        {"Transit number": "00010", "Institution number": "003"},
    ),
    Shop(
        "Leeds", "GBP", "en-GB", ("London", "Edinburgh", "Austin"), {}, {"VAT": "GB980780684", "Sort code": "60-16-13"}
    ),
]


@pytest.fixture
def link(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    monkeypatch.setenv(month_end_node.CLOCK_VARIABLE, str(tmp_path / "clock"))
    month_end_node.set_clock(datetime(2026, 9, 30, 22, tzinfo=UTC))
    node, url = launch_new_node(tmp_path / "shop", month_end_node.__name__)
    yield url
    node.kill()


async def choose_file(owner: Person, name: str, text: str) -> None:
    await owner.page.set_input_files("[type=file]", FilePayload(name=name, mimeType="text/plain", buffer=text.encode()))


async def run_wizard(owner: Person, shop: Shop) -> None:
    country, region, postcode = PLACES[shop.city]
    await owner.fill({"Username or email": "owner@example.org", "Password": "oven thistle ladder quartz"})
    await owner.click("Continue")
    address = f"12 Main Street\n{shop.city}, {region} {postcode}"
    await owner.fill({"Shop name": "Main Street Tools", "Address": address, "Country": country})
    await owner.click("Continue")
    await owner.fill({"Name of the co-op": "Valley Traders"})
    await owner.click("Create the co-op")
    await owner.fill({"I have stored it safely": True})
    await owner.click("Finish")
    await expect(owner.page.get_by_text(re.compile("as of .*2026"))).to_be_visible(timeout=120_000)
    await check_page(owner.page, f"{shop.city}-suggestions")
    await owner.fill(shop.registrations)
    await owner.click("Confirm rates")


async def prepare_to_sell(owner: Person, shop: Shop, site: str) -> None:
    if shop.local_rates:
        await choose_file(owner, "rates.csv", shop.local_rates)
        await owner.click("Import rates")
    await check_layout(owner.page, f"{shop.city}-taxes")
    await owner.open(f"{site}/admin/invoice-settings")
    await owner.fill(shop.invoice_settings | {"Account number": ACCOUNT_NUMBER})
    await owner.click("Save")
    await check_layout(owner.page, f"{shop.city}-settings")
    await owner.open(f"{site}/admin/payments")
    await owner.click(re.compile("^Bank transfer"))
    await owner.click("Save")
    await owner.open(f"{site}/admin/shipping")
    await owner.fill({"Shipping method": "Parcel", "Shipping rate": str(SHIPPING)})
    await expand_details(owner.page)
    for city in shop.destinations:
        await owner.page.check(f"[name=countries][value={PLACES[city][0]}]")
    await owner.click("Save")
    await owner.open(f"{site}/admin/stock")
    await owner.click("Add product", within="main")
    await owner.fill({"Product name": "Drill", "Price": str(PRICE)})
    await owner.click("Save")


async def buy(buyer: Person, shop: Shop, site: str, city: str, total: Decimal) -> str:
    """Order a drill, and return the payment reference."""
    country, region, postcode = PLACES[city]
    page = buyer.page
    await buyer.open(f"{site}/?q=drill")
    await buyer.reload_until(page.get_by_role("button", name="Add to cart"))
    await page.get_by_role("button", name="Add to cart").click()
    await expect(page.locator("#cart .badge")).to_have_text("1")
    await buyer.open(f"{site}/cart/checkout")
    await buyer.fill({"Name": "Gil Guest", "Email": "gil@example.org", "Parcel": True, "Country": country})
    if region:
        await page.select_option("select[autocomplete$=address-level1]:visible", region)
    await page.fill("[autocomplete$=postal-code]:visible", postcode)
    await page.fill("[autocomplete$=address-level2]:visible", city)
    await buyer.fill({"Street": "3 Elm Street"})
    await expect(page.locator(".sum").first).to_contain_text(str(total))
    await check_layout(page, f"{shop.city}-checkout-{city}")
    await page.click("#place-order")
    await expect(page.locator("main")).to_contain_text(ACCOUNT_NUMBER)
    await check_layout(page, f"{shop.city}-order-{city}")
    return str(re.findall(r"RF\d\d(?: ?\w{4}){3}", await page.inner_text("main"))[0])


async def ship_and_invoice(owner: Person, order_url: str) -> str:
    await owner.open(order_url)
    await owner.click("Mark as shipped")
    await owner.click("Create invoice")
    async with owner.page.expect_navigation():
        await owner.page.locator("main a[href*='/invoice/']").first.click()
    return await owner.page.inner_text("body")


async def close_month(owner: Person, site: str) -> dict[str, Decimal]:
    """Return the tax that is due to each jurisdiction."""
    month_end_node.set_clock(datetime(2026, 10, 1, 7, 30, tzinfo=UTC))
    await owner.open(f"{site}/admin/books")
    await expand_details(owner.page)
    await owner.click("Close period")
    await expect(owner.page.get_by_text("Closed until")).to_be_visible()
    await expect(owner.page.locator("#receivables, #advances")).to_have_count(0)
    await expand_details(owner.page)
    taxes = {}
    for row in await owner.page.locator("#jurisdictions tbody tr").all():
        place, name, *_, tax = await row.locator("th, td").all_inner_texts()
        if amount := Decimal(re.sub(r"[^\d.-]", "", tax)):
            tax_name, _, _registration = name.partition(" · ")
            taxes[f"{place} {tax_name}".strip(" –")] = amount
    return taxes


@pytest.mark.parametrize("shop", SHOPS, ids=lambda shop: shop.city)
async def test_first_month_adds_up(browser: Browser, link: str, shop: Shop) -> None:
    site = link.partition("/setup")[0]
    owner = Person(await browser.new_page(viewport=DESKTOP, locale=shop.locale))
    await owner.open(link)
    await run_wizard(owner, shop)
    await prepare_to_sell(owner, shop, site)

    sales = {city: compute_sale(shop.city, city, PRICE, SHIPPING) for city in shop.destinations}
    payments = ""
    for city, (total, _) in sales.items():
        buyer = Person(await browser.new_page(viewport=PHONE, locale=shop.locale))
        payments += CREDIT.format(total=total, id=city, memo=await buy(buyer, shop, site, city, total))
        await buyer.page.close()

    statement = STATEMENT.format(currency=shop.currency, account=ACCOUNT_NUMBER, credits=payments)
    await owner.open(f"{site}/admin/bank")
    await choose_file(owner, "statement.ofx", statement)
    await owner.click("Import", within="main")
    await check_layout(owner.page, f"{shop.city}-bank")

    due = defaultdict[str, Decimal](Decimal)
    for number, (city, (total, taxes)) in enumerate(sales.items(), 1):
        invoice = await ship_and_invoice(owner, f"{site}/admin/orders/2026-{number:05}?side=seller")
        await check_layout(owner.page, f"{shop.city}-invoice-{city}")
        registrations = shop.registrations.values() if number == 1 else ()
        for text in (total, *taxes.values(), *registrations):
            assert str(text) in invoice
        assert "12 %" not in invoice, "GST and PST must be stated separately"
        for name, amount in taxes.items():
            due[name] += amount
    assert await close_month(owner, site) == due
    await check_layout(owner.page, f"{shop.city}-books")
