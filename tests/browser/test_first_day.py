"""A baker's first day on a phone, from an empty directory and with a real mail server."""

from __future__ import annotations

import base64
import re
from itertools import groupby
from pathlib import Path
from urllib.parse import quote, urlsplit

import pytest
from playwright.async_api import Browser, expect

from tests.browser.page_checks import check_page, expand_details
from tests.browser.setup_steps import Person, enter_details, finish_setup
from tests.e2e.servers import MailServer
from tests.support.photos import get_phone_photo

pytestmark = pytest.mark.timeout(600)


async def open_task(baker: Person, name: str) -> None:
    await baker.click("Mill Street Bakery", within=".topbar")
    await baker.click(name, within="#setup-checklist")


async def set_up(baker: Person, photo: Path, mail_port: int) -> None:
    await baker.click("Add product", within="main")
    await baker.fill({"Product name": "Rye loaf", "Price": "4.28", "Add images": photo})
    async with baker.page.expect_event("dialog") as leaving:
        await baker.page.evaluate("setTimeout(() => { location.href = '/admin' })")
    await (await leaving.value).dismiss()
    await baker.click("Save")
    await expect(baker.page.get_by_text("Main image")).to_be_visible()
    await open_task(baker, "Set up shipping")
    await baker.fill({"Shipping method": "Bike", "Shipping rate": "2", "Delivery radius": "10"})
    await baker.click("Save")
    await expect(baker.page.locator("#place-error")).to_contain_text("needs your shop's location")
    await check_page(baker.page, "first-day-shipping")
    await baker.fill(
        {"Coordinates": "47.995, 7.85", "Delivery radius": "", "Only to these postal codes": "79098, 791*"}
    )
    await baker.click("Save")
    await open_task(baker, "Enter tax and invoice details")
    await expect(baker.page.get_by_label("Street address")).to_have_value("Mill Street 4")
    await baker.fill({"Legal business name": "Bakery GmbH", "City": "Freiburg"})
    await baker.fill({"Postal code": "79098", "VAT ID": "DE136695976", "Default tax rate": "7"})
    await baker.fill({"IBAN": "DE89 3704 0044 0532 0130 00"})
    await baker.click("Save")
    await open_task(baker, "Choose how you get paid")
    await baker.click(re.compile("^Bank transfer"))
    await baker.click("Save")
    await open_task(baker, "Set up email")
    await baker.fill({"Email address": "owner@example.org", "SMTP server": f"127.0.0.1:{mail_port}"})
    await baker.click("Save")
    await baker.click("Send a test message")
    await baker.click("Mill Street Bakery", within=".topbar")
    await expect(baker.page.get_by_text("7 of 10 done")).to_be_visible()
    await check_page(baker.page, "first-day-dashboard")


async def buy_loaf(buyer: Person, site: str) -> None:
    await buyer.open(f"{site}/?q=rye")
    await buyer.page.get_by_role("button", name="Add to cart").click()
    await expect(buyer.page.locator("#cart .badge")).to_have_text("1")
    assert buyer.page.url == f"{site}/?q=rye"
    await check_page(buyer.page, "first-day-results")
    await buyer.open(f"{site}/cart/checkout")
    await buyer.fill({"Postal code": "10117", "Name": "Gil Guest", "Email": "gil@example.org"})
    await expect(buyer.page.get_by_text("cannot ship this order").filter(visible=True)).to_have_count(2)
    await buyer.fill({"Postal code": "79100", "City": "Freiburg", "Street": "Elm Street 3", "Bike": True})
    await expect(buyer.page.locator(".sum").first).to_contain_text("6.28")
    await buyer.click("Return to cart")
    await buyer.click("Check out")
    await expect(buyer.page.get_by_label("Name", exact=True)).to_have_value("Gil Guest")
    await buyer.click("Order with obligation to pay")


async def check_languages(person: Person, name: str) -> None:
    url = urlsplit(person.page.url)
    for language in ("de", "fr", "en"):
        await person.open(f"http://{url.netloc}/language/{language}?to={quote(f'{url.path}?{url.query}')}")
        if name in ("profile", "sale"):
            await expand_details(person.page)
        await check_page(person.page, f"first-day-{name}-{language}")


async def do_daily_work(baker: Person, buyer: Person, site: str) -> None:
    await baker.open(f"{site}/admin/stock/product?sku=rye-loaf")
    stale = Person(await baker.page.context.new_page())
    await stale.open(baker.page.url)
    await baker.page.locator("summary", has_text="Put on sale").click()
    await baker.fill({"Sale price": "4"})
    await baker.click("Save")
    await stale.fill({"Description": "Sourdough"})
    await stale.click("Save")  # must keep the sale
    await check_languages(baker, "sale")
    await baker.open(f"{site}/admin/discounts/codes")
    await baker.fill({"Discount code": "rye10", "Percentage off": "10", "Usage limit": "5"})
    await baker.click("Save")
    await check_languages(baker, "codes")
    await buyer.open(f"{site}/?q=rye")
    await expect(buyer.page.locator("main s")).to_have_text("€4.28")
    await buyer.page.get_by_role("button", name="Add to cart").click()
    await expect(buyer.page.locator("button.added")).to_be_visible()
    await buyer.open(f"{site}/cart")
    await buyer.fill({"Discount code": "Rye10"})
    await buyer.click("Apply")
    await expect(buyer.page.locator(".sum")).to_contain_text("5.60")
    await check_languages(buyer, "cart")

    await baker.open(f"{site}/admin/orders")
    await baker.click("Create order")
    await check_languages(baker, "new-order")
    await baker.fill(
        {"Product": "rye-loaf", "Name": "Gil Guest", "Email": "gil@exmaple.org", "The customer has paid": True}
    )
    await baker.click("Create order")
    await expect(baker.page.locator("main time").first).to_contain_text(re.compile("CES?T"))
    await baker.click("Correct details")
    await check_languages(baker, "correction")
    await baker.fill({"Email": "gil@example.org"})
    await baker.click("Save")
    await baker.open(f"{site}/admin/orders/customers")
    await expect(baker.page.locator("tbody")).to_contain_text("10.28")
    await check_languages(baker, "customers")
    for name in ("shipping", "invoice-settings", "profile"):
        await baker.open(f"{site}/admin/{name}")
        await check_languages(baker, name)


async def test_baker_sells_a_loaf_for_local_delivery(
    browser: Browser, link: str, mail: MailServer, tmp_path: Path
) -> None:
    baker, buyer = [
        Person(await (await browser.new_context(viewport={"width": 390, "height": 844})).new_page()) for _ in range(2)
    ]
    site = link.partition("/setup")[0]
    photo = tmp_path / "loaf.heic"
    photo.write_bytes(base64.b64decode(get_phone_photo()))
    paths: list[str] = []
    baker.page.on("framenavigated", lambda frame: paths.append(urlsplit(frame.url).path))
    await enter_details(baker, link, "Mill Street Bakery")
    await baker.fill({"Name of the co-op": "Valley Traders"})
    await baker.click("Create the co-op")
    await finish_setup(baker)
    await set_up(baker, photo, mail.port)
    assert any("this is a test" in text for text in mail.texts)
    await buy_loaf(buyer, site)

    await expect(buyer.page.locator("main")).to_contain_text("unpaid")
    [reference, *_] = re.findall(r"RF\d\d(?: ?\w{4}){3}", await buyer.page.inner_text("main"))
    await baker.open(f"{site}/admin/orders?q=SEPA {reference.lower()} thanks")
    await baker.click(re.compile(r"\d{4}-00001"), within="main")
    await expect(baker.page.get_by_role("heading", name="Awaiting payment")).to_be_visible()
    await expect(baker.page.get_by_role("button", name="Mark as shipped")).to_be_hidden()
    await check_page(baker.page, "first-day-order")
    for action in ("Mark as paid", "Mark as shipped", "Create invoice"):
        await baker.click(action)
    await baker.page.locator("main a[href*='/invoice/']").first.click()
    await expect(baker.page.locator("body")).to_contain_text("0.41")  # 7 % in 6.28

    assert len([*groupby(paths)]) <= 20, paths
    await do_daily_work(baker, buyer, site)
    without_script = Person(await browser.new_page(java_script_enabled=False))
    await without_script.open(f"{site}/?q=rye")
    await without_script.click("Add to cart: Rye loaf")
    assert without_script.page.url == f"{site}/?q=rye#add0"
    await without_script.open(f"{site}/cart")
    await without_script.fill({"Town or postal code": "79098"})
    await without_script.click("Update cart")
    await expect(without_script.page.get_by_label("Bike")).to_be_checked()
    await expect(without_script.page.get_by_text("could not find")).to_have_count(0)

    await baker.open(f"{site}/admin/stock")
    await baker.click("Rye loaf")
    await baker.click("Duplicate")
    await baker.click("Save")
    await baker.open(f"{site}/admin/stock")
    await expect(baker.page.get_by_role("link", name=re.compile("^(Copy of )?Rye loaf$"))).to_have_count(2)
    for path in ("admin/settings/backups", "admin/membership", "votes"):
        await baker.open(f"{site}/{path}")
        await expect(baker.page.locator("body.admin")).to_be_visible()
        await check_page(baker.page, f"first-day-{path.rpartition('/')[2]}")


async def test_wrong_recovery_key_is_named_at_its_field(browser: Browser, link: str) -> None:
    owner = Person(await browser.new_page())
    await owner.open(link)
    await owner.open(f"{link.partition('/setup')[0]}/setup/sheet")
    await owner.fill({"Recovery key": "wrong", "Address of any": "http://127.0.0.1:1"})
    await owner.click("Restore")
    await expect(owner.page.locator("#recovery_key-error")).to_be_visible()
    await check_page(owner.page, "first-day-sheet")
