"""Five nodes compute the same fees, contributions and patronage refunds from storefront and direct sales.

A guest buys in a storefront, the members vote to raise the fee, and then a member buys.
"""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from playwright.async_api import Browser, Page, expect

from tests.browser.conftest import browser as browser  # Shared with the browser tests.
from tests.e2e.orders import wait_for_relays
from tests.e2e.proposals import pass_proposals, policy_change
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
SPONSOR = "Harbour Bank"


async def buy_in_storefront(page: Page, url: str, *titles: str) -> None:
    """Order one of each product as a guest."""
    for title in titles:
        await page.goto(f"{url}/shop/corner")
        await page.get_by_role("button", name=f"Add to cart {title}").click()
    await page.goto(f"{url}/cart/checkout")
    await page.get_by_label("Name").fill("Gil Guest")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.locator(".order").get_by_text("accepted", exact=True)).to_have_count(len(titles))


def list_sales(seller: ShopProcess) -> list[Any]:
    """Return the seller's orders, oldest first."""
    rows = seller.rpc("order.list", side="seller")["orders"]
    return [seller.rpc("order.show", order=row["id"]) for row in sorted(rows, key=lambda row: row["number"])]


def get_treasury(shop: ShopProcess) -> Any:
    """Return this year's treasury report without the node-specific fields."""
    report = shop.rpc("treasury.show")
    return [
        {**currency, "node_costs": {**currency["node_costs"], "own": None}} for currency in report["currencies"]
    ], report["discrepancies"]


def get_sales_by_member(shop: ShopProcess) -> dict[str, int]:
    """Return each member's sales total as known to this node."""
    members = [member for currency in get_treasury(shop)[0] for member in currency["members"]]
    totals = {member["member_name"]: member["sold"]["minor"] + member["guest_sales"]["minor"] for member in members}
    return {name: minor for name, minor in totals.items() if minor}


def has_refunds(shop: ShopProcess) -> bool:
    """Return whether this node has computed a patronage refund for any member."""
    return any(member["patronage_refund"]["minor"] for entry in get_treasury(shop)[0] for member in entry["members"])


def run_hledger_balance(journal: str) -> str:
    """Return hledger's balance report for a journal."""
    tool = shutil.which("hledger")
    if tool is None:
        pytest.skip("hledger is not installed: the journal was not checked")
    return subprocess.run([tool, "-f-", "balance"], input=journal, capture_output=True, text=True, check=True).stdout


async def test_all_nodes_agree_on_fees_and_patronage_refunds(
    start_shop: Callable[[str], ShopProcess], browser: Browser
) -> None:
    mill, dairy, corner, treasurer, buyer = shops = [
        start_shop(n) for n in ("mill", "dairy", "corner", "till", "buyer")
    ]
    create_coop(shops)
    ids = {shop.home.name: shop.rpc("status")["member"] for shop in shops}
    corner.rpc("storefront.set", name="Corner", text="From two who know their trade.")
    corner.rpc("storefront.section.set", storefront="corner", name="Breakfast")
    for seller, title, commission_bp in ((mill, "Flour", 1_000), (dairy, "Butter", 2_000)):
        listing = {"title": title, "price_minor": 10_000, "currency": "EUR", "tax_bp": 0}
        seller.rpc("stock.add", sku="a", listing=listing, quantity_milli=9_000)
        seller.rpc("storefront.license.grant", members=[ids["corner"]], commission_bp=commission_bp)
    wait_for_relays(shops, 3)
    wait_for_sync(shops)
    for seller in (mill, dairy):
        corner.rpc(
            "storefront.item.add", storefront="corner", section="Breakfast", member=ids[seller.home.name], sku="a"
        )

    page = await browser.new_page()
    await buy_in_storefront(page, corner.rpc("status")["runtime"]["url"], "Flour", "Butter")
    wait_until(lambda: list_sales(mill) and list_sales(dairy), "the orders to reach their sellers")
    assert [row["commission"]["amount"]["minor"] for row in (*list_sales(mill), *list_sales(dairy))] == [1_000, 2_000]

    election = {"kind": "elect", "office": "treasurer", "candidates": [ids["till"]], "term_ms": 10**9}
    pass_proposals(
        shops,
        policy_change("fee_bp", 100),
        policy_change("show_sponsors", "yes"),
        policy_change("refund_basis", "trade"),
        {"effect": election, "method": "ranked", "seats": 1},
    )
    price_limit = {"max_total_minor": 10_000, "currency": "EUR"}
    buyer.rpc("order.buy", member=ids["mill"], items=[["a", 1]], customer={"name": "Buyer"}, price_limit=price_limit)
    wait_until(lambda: [row["status"] for row in list_sales(mill)] == ["accepted"] * 2, "the second order")
    assert [(row["coop_fee"] or {"minor": 0})["minor"] for row in list_sales(mill)] == [0, 100]

    for seller, order in ((mill, list_sales(mill)[1]), (dairy, list_sales(dairy)[0])):
        seller.rpc("order.submit_action", order=order["id"], action="shipment")
        seller.rpc("order.submit_action", order=order["id"], action="complete")
    year = datetime.now(UTC) + timedelta(days=365)
    treasurer.rpc("treasury.record", kind="contribution", amount="250", name=SPONSOR, until=f"{year:%Y-%m-%d}")
    treasurer.rpc("treasury.record", kind="fee", amount="1", member=ids["mill"])
    wait_until(
        lambda: all(shop.query_count("SELECT count(*) FROM treasury_sales") for shop in (corner, buyer)),
        "the buyers' nodes to record their purchases",
    )
    traders = [mill, dairy, corner, buyer]
    for shop in traders:  # A node publishes its totals at startup, but later checks only once a minute.
        shop.kill()
    start_all(traders)
    expected_sales = {"mill": 10_000, "dairy": 10_000}
    wait_until(
        lambda: all(get_sales_by_member(shop) == expected_sales for shop in shops),
        "all nodes to have the sales of both sellers",
    )
    wait_until(lambda: all(map(has_refunds, shops)), "all nodes to have the contribution and the buyer's totals")
    wait_until(lambda: not any(get_treasury(shop)[1] for shop in shops), "both sides of each trade to be reported")
    wait_until(
        lambda: all(get_treasury(shop) == get_treasury(treasurer) for shop in shops), "all treasury reports to match"
    )
    ((euros,), _) = get_treasury(mill)
    members = {row["member_name"]: row for row in euros["members"]}
    assert members["mill"]["fee"]["minor"] == 100
    assert members["buyer"]["bought"]["minor"] == members["mill"]["sold"]["minor"] == 10_000
    assert members["buyer"]["patronage_refund"]["minor"] == members["mill"]["patronage_refund"]["minor"] == 40

    for shop in shops:
        await page.goto(shop.rpc("status")["runtime"]["url"])
        await expect(page.get_by_text(SPONSOR)).to_be_visible()
    assert "251.00" in run_hledger_balance(treasurer.rpc("treasury.export")["text"])
