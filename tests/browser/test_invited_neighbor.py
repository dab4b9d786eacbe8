"""An invited neighbor without a server becomes a hosted member, from an empty directory and with a real mail server."""

from __future__ import annotations

import asyncio
import re

import pytest
from playwright.async_api import Browser, expect

from tests.browser.page_checks import check_page
from tests.browser.setup_steps import Person, enter_details, finish_setup
from tests.e2e.servers import MailServer
from tests.support.web_harness import wait_until

pytestmark = pytest.mark.timeout(600)
PASSWORD = "kiln walnut harbor violet"


async def check_languages(person: Person, name: str) -> None:
    for language in ("de", "fr", "en"):
        await person.page.request.get("/".join([*person.page.url.split("/")[:3], "language", language]))
        await person.page.reload()
        await expect(person.page.locator("html")).to_have_attribute("lang", language)
        await check_page(person.page, f"neighbor-{name}-{language}")


async def invite(baker: Person, link: str, site: str, mail_port: int) -> str:
    await enter_details(baker, link, "Mill Street Bakery")
    await baker.fill({"Name of the co-op": "Valley Traders"})
    await baker.click("Create the co-op")
    await finish_setup(baker)
    await baker.open(f"{site}/admin/settings/email")
    await baker.fill({"Email address": "owner@example.org", "SMTP server": f"127.0.0.1:{mail_port}"})
    await baker.click("Save")
    await baker.open(f"{site}/admin/invitations")
    await baker.click("Create invitation")
    return await baker.page.get_by_label("Invitation link", exact=True).input_value()


async def become_hosted(potter: Person, baker: Person, site: str) -> None:
    await check_languages(potter, "invitation")
    await potter.fill({"Shop name": "Blue Pottery", "Email": "potter@example.org"})
    await potter.click("Ask to be hosted")
    await check_languages(potter, "waiting")
    await expect(potter.page.locator("main")).to_contain_text(re.compile("Finish by .* CES?T"))
    await baker.open(f"{site}/admin")
    await check_languages(baker, "dashboard")
    await baker.click("Requests to be hosted")
    await expect(baker.page.locator("main")).to_contain_text(await potter.page.inner_text("code"))
    await check_languages(baker, "request")
    await baker.fill({"Short name": "pottery"})
    await baker.click("Approve")
    await potter.click("Refresh")
    await check_languages(potter, "setup")
    await potter.fill({"Password": PASSWORD, "Address": "Mill Street 6", "Country": "DE"})
    await potter.click("Continue")
    await check_languages(potter, "sheet")
    async with potter.page.expect_download() as download:
        await potter.page.get_by_role("link", name="Download the printable sheet").click()
    assert "Blue Pottery" in await asyncio.to_thread((await (await download.value).path()).read_text, "utf-8")
    await potter.fill({"I have stored it safely": True})
    await potter.click("Join the co-op")
    await potter.click("Seller login")
    await potter.fill({"Username": "potter@example.org", "Password": PASSWORD})
    await potter.click("Log in")
    await expect(potter.page.get_by_role("heading", name="Dashboard")).to_be_visible(timeout=120_000)


async def test_neighbor_is_hosted_sells_and_seconds(browser: Browser, link: str, mail: MailServer) -> None:
    baker, potter, buyer = [Person(await browser.new_page(viewport={"width": 390, "height": 844})) for _ in range(3)]
    site = link.partition("/setup")[0]
    await potter.open(await invite(baker, link, site, mail.port))
    await become_hosted(potter, baker, site)
    await wait_until(lambda: any(f"{site}/admin/hosting" in text for text in mail.texts), 90)
    await potter.click("Add product", within="main")
    await potter.fill({"Product name": "Blue jug", "Price": "18"})
    await potter.click("Save")

    await buyer.open(f"{site}/?q=jug")
    await buyer.reload_until(buyer.page.get_by_role("button", name="Add to cart"))
    await buyer.page.get_by_role("button", name="Add to cart").click()
    await expect(buyer.page.locator("#cart .badge")).to_have_text("1")
    await buyer.open(f"{site}/cart/checkout")
    await buyer.fill({"Name": "Gil Guest", "Email": "gil@example.org"})
    await buyer.click("Order with obligation to pay")
    await potter.open(f"{site}/at/pottery/admin")
    await potter.reload_until(potter.page.get_by_text("Gil Guest"))
    await potter.click(re.compile(r"\d{4}-00001"), within="main")
    await expect(potter.page.locator("main")).to_contain_text("18.00")
    await wait_until(lambda: any("You are buying from Blue Pottery" in text for text in mail.texts), 90)

    await baker.open(f"{site}/admin/propose")
    await baker.fill({"Title": "Shall we share a market stall?"})
    await baker.click("Submit proposal")
    await potter.open(f"{site}/at/pottery/admin")
    await potter.reload_until(potter.page.get_by_role("link", name="Second this proposal"))
    await potter.click(re.compile("^Second this proposal"))
    await potter.click(re.compile("^Second"), within="main")
    await baker.reload_until(baker.page.locator("main").get_by_text("Poll scheduled"))
    await potter.open(f"{site}/at/pottery/admin")
    await expect(potter.page.get_by_role("link", name="Second this proposal")).to_have_count(0)
