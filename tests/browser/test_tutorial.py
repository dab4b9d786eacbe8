"""The tutorial (docs/tutorial.md) in Chromium, with two real nodes and no command after `coopnode run`.

To count its screens and fields and regenerate its screenshots:

    SCREENSHOTS=1 pytest -s tests/browser/test_tutorial.py
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, expect

from tests.browser.page_checks import check_page, expand_details
from tests.browser.setup_steps import ROOT, Person, enter_details, finish_setup
from tests.e2e.web_forms import launch_new_node

pytestmark = pytest.mark.timeout(900)


@pytest.fixture
def links(tmp_path: Path) -> Iterator[list[str]]:
    nodes = [launch_new_node(tmp_path / name) for name in ("bakery", "hardware")]
    yield [link for _, link in nodes]
    for shop, _ in nodes:
        shop.kill()


async def import_products(owner: Person, file: str) -> None:
    await owner.click("Add products")
    await owner.fill({"Product file": ROOT / "examples/stocks" / file})
    await owner.click("Import", within="main")
    await expect(owner.page.get_by_text("products imported")).to_be_visible()


async def prepare_to_sell(seller: Person) -> None:
    await seller.navigate("Dashboard")
    await seller.click("Set up shipping")
    await seller.fill({"Shipping method": "Parcel", "Shipping rate": "4.90"})
    await seller.click("Save")
    await seller.navigate("Dashboard")
    await seller.click("Enter tax and invoice details")
    await seller.fill({"Legal business name": "Hardware Store GmbH", "Street address": "Mill Street 4"})
    await seller.fill({"Postal code": "10115", "City": "Berlin", "VAT ID": "DE136695976"})
    await seller.fill({"IBAN": "DE89 3704 0044 0532 0130 00", "Default tax rate": "19"})
    await seller.click("Save")
    await seller.navigate("Dashboard")
    await seller.click("Choose how you get paid")
    await seller.click(re.compile("^Bank transfer"))
    await seller.click("Save")
    await seller.navigate("Dashboard")
    await seller.reload_until(seller.page.get_by_text("6 of 10 done"))  # the bakery takes the backup by itself
    await seller.capture("checklist")


async def buy(buyer: Person, site: str) -> None:
    await buyer.open(f"{site}/?q=chisel+set")
    await buyer.reload_until(buyer.page.get_by_role("link", name="Chisel set"))
    await buyer.click(re.compile("Chisel set"))
    await buyer.reload_until(buyer.page.get_by_text("Parcel"))
    await buyer.click("Add to cart")
    await buyer.fill({"Parcel": True})
    await buyer.click("Check out")
    await buyer.fill({"Name": "Gil Guest", "Email": "gil@example.org", "Street": "Elm Street 3"})
    await buyer.fill({"Postal code": "10117", "City": "Berlin"})
    await buyer.click("Order with obligation to pay")


async def fulfill(seller: Person) -> None:
    await seller.navigate(re.compile("^Orders"))
    order = re.compile(r"\d{4}-00001")
    await seller.reload_until(seller.page.get_by_role("link", name=order))
    await seller.click(order, within="main")
    await expand_details(seller.page)
    for action in ("Mark as paid", "Mark as shipped", "Create invoice"):
        await seller.click(action)
    await expect(seller.page.locator("main a[href*='/invoice/']").first).to_be_visible()
    await seller.capture("order")


async def vote(proposer: Person, other: Person) -> None:
    await proposer.navigate("Co-op", "New proposal")
    await proposer.page.get_by_text("Voting settings").click()
    await proposer.fill({"Title": "Shall we share a market stall?", "Voting period": "1m"})
    await proposer.click("Submit proposal")
    await other.navigate("Co-op", "Votes")
    await other.reload_until(other.page.get_by_role("link", name="market stall"))
    await other.click(re.compile("market stall"))
    for voter in (proposer, other):
        await voter.reload_until(voter.page.get_by_role("button", name="Submit vote"))
        await voter.fill({"Yes": True})
        await voter.click("Submit vote")
    for voter in (proposer, other):
        await voter.reload_until(voter.page.locator("main").get_by_text(re.compile("^passed", re.IGNORECASE)))


async def test_two_new_nodes_reach_an_invoiced_order_and_a_vote(browser: Browser, links: list[str]) -> None:
    baker, seller, buyer = [Person(await browser.new_page(viewport={"width": 1040, "height": 760})) for _ in range(3)]

    def report(stage: str) -> None:
        screens, fields = (
            sum(getattr(person, name) for person in (baker, seller, buyer)) for name in ("screens", "fields")
        )
        print(f"{stage}: {screens} screens and {fields} fields so far")

    await enter_details(baker, links[0], "Mill Street Bakery")
    await check_page(baker.page, "setup-coop")
    await baker.fill({"Name of the co-op": "Valley Traders", "Who is it for?": "fast"})
    await baker.capture("wizard")
    await baker.click("Create the co-op")
    await finish_setup(baker)
    report("First shop")

    await import_products(baker, "mill-and-bakery.csv")
    await baker.navigate("Co-op", "Invitations")
    await baker.click("Create invitation")
    await check_page(baker.page, "invitation")
    await baker.capture("invitation")
    await enter_details(seller, links[1], "Hardware Store")
    await seller.fill({"Invitation link": await baker.page.get_by_label("Invitation link", exact=True).input_value()})
    await seller.click("Join the co-op")
    await finish_setup(seller)
    await import_products(seller, "hardware.csv")
    report("Shared co-op with products")

    await prepare_to_sell(seller)
    await buy(buyer, links[0].partition("/setup")[0])
    await fulfill(seller)
    report("Paid, shipped and invoiced order")

    await vote(baker, seller)
    report("Vote")

    site = links[0].partition("/setup")[0]
    await baker.open(f"{site}/admin/settings/backups")
    await baker.fill({"Also make backup files": True})
    await baker.click("Save")
    await baker.click("Back up now")
    async with baker.page.expect_download():
        await baker.page.get_by_role("button", name="Download").first.click()
    for name in ("backups", "general", "email", "address", "advanced"):
        await baker.open(f"{site}/admin/settings/{name}")
        await check_page(baker.page, f"settings-{name}")
