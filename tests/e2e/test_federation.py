"""Buyers arrive from an assistant and from a partner co-op, with node processes and Chromium."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from playwright.async_api import Browser, Page, expect

from tests.browser.conftest import browser as browser
from tests.browser.page_checks import check_page
from tests.e2e.shop_process import ShopProcess, create_coop, get_proposal_state, wait_until
from tests.e2e.web_forms import log_in
from tests.support import interop

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]
StartShop = Callable[[str], ShopProcess]


def import_products(shop: ShopProcess, prices: dict[str, str]) -> None:
    rows = "".join(f"S{number},{title},{price},EUR,50\n" for number, (title, price) in enumerate(prices.items()))
    (path := shop.home.parent / "stock.csv").write_text(f"sku,title,price,currency,quantity\n{rows}")
    shop.cli("stock", "import", str(path), "--yes")
    wait_until(lambda: shop.get("/api/v1/products")["total"] == len(prices), "the products to be found")


async def check_out(page: Page, shop: ShopProcess) -> int:
    """Order the cart, and return the total that the seller has accepted."""
    await page.goto(f"{shop.url}/cart/checkout")
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.get_by_label("Phone").fill("041 000 00 00")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.get_by_text("accepted", exact=True)).to_be_visible(timeout=60_000)
    return int(shop.rpc("order.list")["orders"][0]["total"]["minor"])


async def test_assistant_turns_a_list_into_an_order(start_shop: StartShop, browser: Browser) -> None:
    shop = start_shop("grocer")
    page = await browser.new_page()
    shop.cli("coop", "create", "Valley")
    names = (
        "Wheat flour",
        "Sugar",
        "Rice",
        "Red lentils",
        "Rolled oats",
        "Salt",
        "Spaghetti",
        "Honey",
        "Butter",
        "Raisins",
    )
    import_products(shop, {f"{name} 500 g": f"{number}.10" for number, name in enumerate(names, 1)})
    text = "\n".join(f"1 kg {name.lower()}" for name in names)
    plan = await interop.call_with_mcp_client(shop.url, "plan_shopping_list", text=text)
    assert [line["status"] for line in plan["lines"]] == ["matched"] * 10
    await page.goto(plan["continue_url"])
    await check_page(page, "permalink")
    await page.get_by_role("button", name="Add all to cart").click()
    await expect(page.get_by_role("button", name="Check out")).to_be_visible()
    assert await check_out(page, shop) == plan["orders"][0]["subtotal"]["amount"] == 2 * 5_600


def vote_for(*pairs: tuple[ShopProcess, ShopProcess]) -> None:
    def cast(shop: ShopProcess, other: ShopProcess) -> Callable[[], bool]:
        coop_id = other.cli("partner", "list").split()[-1]
        poll = shop.cli("partner", "add", coop_id, other.url, "--closes", "10s").split()[-2]
        wait_until(lambda: shop.rpc("vote.show", proposal=poll)["state"] == "open", "the poll to open")
        poll_id = shop.rpc("vote.cast", proposal=poll, choice="yes")["id"]
        return lambda: get_proposal_state(shop, poll_id) == "enacted"

    for is_enacted in [cast(*pair) for pair in pairs]:
        wait_until(is_enacted, "the vote to pass")


async def test_three_coops(start_shop: StartShop, browser: Browser) -> None:
    north, site, south, west = map(start_shop, ("north", "site", "south", "west"))
    create_coop([north, site])
    for shop, title in ((south, "Heather honey"), (west, "Acacia honey")):
        shop.cli("coop", "create", f"{shop.home.name.title()} Valley", "--charter", "fast")
        import_products(shop, {title: "6.50"})
    page = await browser.new_page()

    vote_for((north, south), (south, west), (west, south))
    wait_until(lambda: "waiting for their vote" in site.cli("partner", "list"), "another member to follow the vote")
    await page.goto(f"{site.url}/partners?q=honey")
    await expect(page.get_by_text("There are no partner co-ops")).to_be_visible()

    vote_for((south, north))
    assert [row["status"] for row in south.cli_json("partner", "check")["partners"]] == ["active", "active"]
    assert "active" in site.cli("partner", "check")
    await page.goto(f"{site.url}/list")
    await page.get_by_label("Your shopping list").fill("2 honey\nsaffron")
    await page.get_by_role("button", name="Find products").click()
    await page.get_by_role("button", name="Search partner co-ops").click()
    await expect(page.get_by_role("heading", level=3)).to_have_text(["Heather honey"])
    await check_page(page, "partner-results")
    await page.goto(f"{site.url}/?q=honey")
    await check_page(page, "partner-button")
    await page.get_by_role("button", name="Search partner co-ops").click()
    await expect(page.locator("main h2")).to_have_text(["South Valley"])
    await page.get_by_role("link", name="Heather honey").click()
    await page.get_by_role("button", name="Add to cart").click()
    await expect(page.get_by_text("Added to your cart.")).to_be_visible()
    assert await check_out(page, south) == 650

    south.kill()
    await page.goto(f"{site.url}/partners?q=heather")
    await expect(page.get_by_text("cannot be searched")).to_be_visible()
    await page.goto(f"{site.url}/policy")
    await check_page(page, "partner-policy")
    await page.get_by_role("link", name="partnership with co-op").click()
    await check_page(page, "partner-parameter")
    await log_in(page, site)
    await page.goto(f"{site.url}/admin/food-hubs")
    await check_page(page, "food-hubs")
    await page.goto(f"{site.url}/admin/partners")
    await check_page(page, "partner-admin")
    await page.get_by_label("The other co-op's ID").fill(west.rpc("partner.list")["own_coop_id"])
    await page.get_by_label("Addresses of its sites").fill("https://west.example")
    await page.get_by_role("button", name="Propose partnership").click()
    await expect(page.get_by_role("heading", level=1)).to_contain_text("Partnership with west.example")
    await check_page(page, "partner-proposal")
    await page.goto(f"{site.url}/admin/partners")
    await page.get_by_role("button", name="Propose to end").click()
    await expect(page.get_by_role("heading", level=1)).to_contain_text("End the partnership with South Valley")
