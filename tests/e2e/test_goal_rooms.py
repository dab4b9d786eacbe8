"""A bakery halves its energy bill with two sellers and an expert, from RFQ to public testimonial.

The bakery uses a browser. A fifth member is not involved and sees nothing but the testimonial.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.common.errors import NodeError
from coopnode.node.storage.table_layouts import get_table_layouts
from tests.browser.conftest import browser as browser  # Shared with the browser tests.
from tests.e2e.orders import wait_for_relays
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
CANARY = "the key lies under the seventh flour sack"
GOODS = {"solar": ("Solar panel 430 W", 20_000), "heat": ("Heat pump for hot water", 90_000)}
StartShops = Callable[..., list[ShopProcess]]


@pytest.fixture
def start_shops(tmp_path: Path) -> Iterator[StartShops]:
    """Return a factory that starts several nodes concurrently."""
    shops: list[ShopProcess] = []

    def make(*names: str) -> list[ShopProcess]:
        shops.extend(ShopProcess.create(tmp_path, name) for name in names)
        start_all(shops)
        return shops

    yield make
    for shop in shops:
        shop.kill()


def do_action(shop: ShopProcess, room: str, action: str, **fields: Any) -> Any:
    """Perform a room action, as `coopnode room` does."""
    return shop.rpc("room.perform_action", room=room, action=action, data=fields)


def get_room(shop: ShopProcess, room: str) -> Any:
    """Return the member's view of a room, or {} if the room is unknown to it."""
    try:
        return shop.rpc("room.show", room=room)
    except NodeError:
        return {}


def wait_for_items(shop: ShopProcess, room: str, kind: str, number: int) -> Any:
    """Wait until the member sees at least `number` items of a kind in the room, and return them."""
    wait_until(lambda: len(get_room(shop, room).get(kind) or ()) >= number, f"{shop.home.name} to have {number} {kind}")
    return get_room(shop, room)[kind]


def stores_text(shop: ShopProcess, text: str) -> bool:
    """Return whether the text occurs in any file or database row of the node."""
    in_files = any(text.encode() in path.read_bytes() for path in shop.home.rglob("*") if path.is_file())
    return in_files or any(text in repr(shop.query_rows(f"SELECT * FROM {name}")) for name in get_table_layouts())


async def agree_on_goal(page: Page, room: str, sellers: list[ShopProcess]) -> None:
    """Have the bakery propose a metric for the goal and the sellers agree to it."""
    goal = page.locator("#goal")
    await goal.get_by_text("Propose a change").click()
    await goal.get_by_role("textbox", name="Metric").first.fill("Energy")
    await goal.get_by_role("textbox", name="Unit").first.fill("kWh")
    await goal.get_by_role("textbox", name="Baseline").first.fill("5200")
    await goal.get_by_label("Target", exact=True).first.fill("2600")
    await goal.get_by_role("button", name="Propose and approve").click()
    for shop in sellers:
        wait_until(
            lambda shop=shop: any(proposal["metrics"] for proposal in get_room(shop, room).get("proposals", ())),  # type: ignore[misc]
            f"{shop.home.name} to receive the goal",
        )
        do_action(shop, room, "agree")


async def accept_offers(page: Page, room: str, bakery: ShopProcess, sellers: list[ShopProcess]) -> None:
    """Have each seller offer their product below its list price, and the bakery order both."""
    for shop in sellers:
        do_action(shop, room, "add_offer", lines=["a: 150 EUR"])
    room_url = page.url.partition("?")[0]
    for offer in wait_for_items(bakery, room, "offers", 2):
        await page.goto(f"{room_url}?tab=offers")
        form = page.locator(f"[id='accept_offer{offer['key']}']")
        await form.get_by_text("Accept offer").click()
        await form.get_by_role("button", name="Order with obligation to pay").click()
    wait_until(
        lambda: [offer["order_status"] for offer in get_room(bakery, room)["offers"]] == ["accepted"] * 2,
        "both sellers to accept the orders",
    )


async def test_goal_room_from_rfq_to_testimonial(start_shops: StartShops, browser: Browser) -> None:
    bakery, solar, heat, adviser, other = shops = start_shops("bakery", "solar", "heat", "adviser", "other")
    create_coop(shops)
    for shop in (solar, heat):
        title, price_minor = GOODS[shop.home.name]
        listing = {"title": title, "price_minor": price_minor, "currency": "EUR"}
        shop.rpc("stock.add", sku="a", listing=listing, quantity_milli=9_000)
    wait_for_relays(shops, 3)

    page = await browser.new_page()
    await page.goto(bakery.rpc("login")["urls"][0])
    await page.get_by_role("button", name="Log in on this browser").click()
    url = bakery.rpc("status")["runtime"]["url"]
    await page.goto(f"{url}/rfqs")
    await page.get_by_label("What are you looking for?").fill("less energy")
    await page.get_by_label("Purpose").fill("Halve the energy bill of our ovens")
    await page.get_by_role("button", name="Post request").click()
    await expect(page.get_by_text("Halve the energy bill")).to_be_visible()
    wait_for_sync(shops)
    member = bakery.rpc("status")["member"]
    for shop, kind in ((solar, "offer"), (heat, "goal"), (adviser, "help")):
        shop.rpc("rfq.respond", member=member, rfq="less energy", text=f"{shop.home.name} can", kind=kind)
    wait_until(lambda: len(bakery.rpc("rfq.responses")["received"]) == 3, "three responses")
    bakery.rpc("rfq.accept", responses=["solar", "heat", "adviser"])
    await page.goto(f"{url}/admin/rfqs")
    await page.get_by_role("link", name="Open goal room").first.click()
    room_url = page.url
    room = room_url.rpartition("/")[2]
    await agree_on_goal(page, room, [solar, heat])
    wait_until(lambda: get_room(bakery, room)["terms"], "everyone to have signed")
    assert {entry["name"]: entry["role"] for entry in get_room(bakery, room)["participants"]} == {
        "bakery": "buyer",
        "solar": "seller",
        "heat": "seller",
        "adviser": "expert",
    }

    do_action(solar, room, "save_scenario", name="Panels", table="price = 9000\nsaving = 1800 | 2000 | 2200")
    do_action(heat, room, "save_scenario", name="Both", table="price = 14000\nsaving = 2500 | 2800 | 3000")
    wait_for_items(bakery, room, "scenarios", 2)
    await page.goto(f"{room_url}?tab=scenarios")
    await page.get_by_role("button", name="Select scenario Both").click()
    await expect(page.get_by_text("selected", exact=True)).to_be_visible()
    await accept_offers(page, room, bakery, [solar, heat])
    await page.get_by_role("link", name="Messages and files").click()
    await page.get_by_label("File", exact=True).set_input_files(
        {"name": "roof.txt", "mimeType": "text/plain", "buffer": b"tiles " * 1_000_000}
    )
    await page.get_by_role("button", name="Attach file").click()
    await expect(page.get_by_role("link", name="roof.txt")).to_be_visible()
    await page.get_by_label("Your message").fill(CANARY)
    await page.get_by_role("button", name="Send", exact=True).click()

    for who in ("solar", "heat"):
        do_action(adviser, room, "save_commitment", text=f"Service by {who} for ten years", assignee=who)
    for shop in (solar, heat):
        commitments = wait_for_items(shop, room, "commitments", 2)
        do_action(shop, room, "answer_commitment", key=next(entry["key"] for entry in commitments if entry["is_mine"]))
    wait_until(
        lambda: [entry["response"] for entry in get_room(bakery, room)["commitments"]] == ["accepted"] * 2,
        "both commitments to be accepted",
    )

    heat.stop()
    now = datetime.now(UTC)
    for months, value in ((3, "4300"), (2, "3100")):
        do_action(bakery, room, "add_reading", value=value, date=f"{now - timedelta(days=30 * months):%Y-%m-%d}")
    await page.goto(room_url)
    await page.get_by_text("Add reading", exact=True).click()
    await page.get_by_label("Measured value", exact=True).fill("2550")
    await page.locator("#add_reading").get_by_role("button", name="Save").click()
    await expect(page.get_by_text("3 readings")).to_be_visible()
    heat.start()
    wait_until(
        lambda: [len(entry["readings"]) for entry in get_room(heat, room)["metrics"]] == [3],
        "heat to have all readings",
    )

    wait_until(lambda: len(heat.query_rows("SELECT hash FROM room_file_parts")) == 12, "heat to have the file")
    assert not stores_text(heat, "tiles tiles")

    await page.get_by_text("Record the outcome", exact=True).click()
    await page.get_by_label("Yes", exact=True).check()
    await page.get_by_label("Explain the outcome").fill("The bill is half of what it was.")
    await page.get_by_role("button", name="Close goal").click()
    solar_entry = page.locator("li", has=page.locator("summary", has_text="Write testimonial solar"))
    await solar_entry.locator("summary").click()
    await solar_entry.get_by_label("Comment (optional)").fill("They came when it snowed.")
    await solar_entry.get_by_role("button", name="Submit testimonial").click()
    await expect(page.get_by_text("submitted", exact=True)).to_be_visible()

    wait_until(lambda: solar.rpc("testimonial.list")["testimonials"], "solar to have the testimonial")
    testimonial = solar.rpc("testimonial.publish", room=room)["testimonial"]
    wait_for_sync(shops)
    await page.goto(f"{other.url}/members/{testimonial['member']}")
    await expect(page.get_by_text("They came when it snowed.")).to_be_visible()
    proof_url = f"{other.url}/api/v1/proof/testimonial/{testimonial['member']}/{testimonial['key']}"
    verification = other.cli_json("verify", proof_url, "--coop", other.rpc("status")["coop_id"])
    assert "was reached" in str(verification)
    assert all(stores_text(shop, CANARY) for shop in (bakery, heat))
    assert not stores_text(other, CANARY)
