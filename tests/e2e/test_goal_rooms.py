"""A bakery halves its energy bill with two sellers and an expert, from the first wish to what everybody may read of it.

What the bakery does, it does with a browser. A fifth member takes no part, and learns nothing but the reference.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.errors import NodeError
from coopnode.store import dialect
from tests.browser.conftest import browser as browser  # the machine's own, as the tests of pages have it
from tests.e2e.shops import Shop, found_quickly, same_frontiers, start_all, until
from tests.e2e.test_letters import with_relays

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
CANARY = "the key lies under the seventh flour sack"
GOODS = {"solar": ("Solar panel 430 W", 20_000), "heat": ("Heat pump for hot water", 90_000)}
Open = Callable[..., list[Shop]]


@pytest.fixture
def open_shops(tmp_path: Path) -> Iterator[Open]:
    """Set up and start shops, all at once; at the end none of them runs any more."""
    shops: list[Shop] = []

    def make(*names: str) -> list[Shop]:
        shops.extend(Shop.quick(tmp_path, name) for name in names)
        start_all(shops)
        return shops

    yield make
    for shop in shops:
        shop.kill()


def does(shop: Shop, room: str, act: str, **said: Any) -> Any:
    """Do something in a room, as `coopnode room` does."""
    return shop.op("room.do", room=room, act=act, said=said)


def sees(shop: Shop, room: str) -> Any:
    """A room as one member has it; {} while it knows nothing of it."""
    try:
        return shop.op("room.show", room=room)
    except NodeError:
        return {}


def hears(shop: Shop, room: str, what: str, number: int) -> Any:
    """Wait until a member has so many of something in a room, and return them."""
    until(lambda: len(sees(shop, room).get(what) or ()) >= number, f"{shop.home.name} to have {number} {what}")
    return sees(shop, room)[what]


def holds(shop: Shop, text: str) -> bool:
    """Whether any file of a node, or any row of its store wherever that lies, has a text in it."""
    in_files = any(text.encode() in one.read_bytes() for one in shop.home.rglob("*") if one.is_file())
    return in_files or any(text in repr(shop.rows(f"SELECT * FROM {name}")) for name in dialect.tables())


async def agrees_on_goal(page: Page, room: str, sellers: list[Shop]) -> None:
    """Let the bakery write down by what the goal is measured, and the others sign it."""
    goal = page.locator("#goal")
    await goal.get_by_text("Propose a change").click()
    await goal.get_by_label("What is measured").first.fill("Energy")
    await goal.get_by_label("Unit").first.fill("kWh")
    await goal.get_by_label("Now").first.fill("5200")
    await goal.get_by_label("Goal", exact=True).first.fill("2600")
    await goal.get_by_role("button", name="Propose and sign it").click()
    for shop in sellers:
        until(
            lambda shop=shop: any(one["measures"] for one in sees(shop, room).get("proposals", ())),  # type: ignore[misc]
            f"{shop.home.name} to read the goal",
        )
        does(shop, room, "agree")


async def buys_what_is_needed(page: Page, place: str) -> None:
    """Let the bakery buy what its plan needs, from two owners, and show both orders in the plan."""
    await page.get_by_text("Add a task").click()
    await page.get_by_label("What is to be done?").fill("Mount it all")
    await page.get_by_label("What has to be bought for it?").fill("1 solar panel 430 W\n1 heat pump for hot water")
    await page.locator("#task").get_by_role("button", name="Save").click()
    await page.get_by_role("button", name="Buy what the plan needs").click()
    await page.get_by_role("button", name="Put it all into the basket").click()
    await page.get_by_role("button", name="Go on to order").click()
    await page.get_by_label("Name", exact=True).fill("Bea Baker")
    await page.get_by_role("button", name="Buy now").click()
    await expect(page.get_by_text("accepted", exact=True)).to_have_count(2)
    await page.goto(place)
    await page.get_by_text("Show an order in the plan").click()
    for title, _ in GOODS.values():
        await page.get_by_label(title).check()
    await page.get_by_label("What is it for?").select_option("Mount it all")
    await page.get_by_role("button", name="Show it").click()
    await expect(page.locator("#plan").get_by_text("Ordered:")).to_have_count(2)


async def test_a_bakery_halves_its_energy_bill(open_shops: Open, browser: Browser) -> None:
    bakery, solar, heat, adviser, other = shops = open_shops("bakery", "solar", "heat", "adviser", "other")
    found_quickly(shops)
    for shop in (solar, heat):
        title, price_minor = GOODS[shop.home.name]
        listing = {"title": title, "price_minor": price_minor, "currency": "EUR"}
        shop.op("stock.add", sku="a", listing=listing, quantity_milli=9_000)
    with_relays(shops, 3)

    page = await browser.new_page()
    page.set_default_timeout(20_000)
    await page.goto(bakery.op("login")["urls"][0])
    await page.get_by_role("button", name="Log in with this browser").click()
    url = bakery.op("status")["url"]
    await page.goto(f"{url}/wanted")
    await page.get_by_label("What are you looking for?").fill("less energy")
    await page.get_by_label("What for?").fill("Halve the energy bill of our ovens")
    await page.get_by_role("button", name="Tell all members").click()
    await expect(page.get_by_text("Halve the energy bill")).to_be_visible()
    same_frontiers(shops)
    member = bakery.op("status")["member"]
    for shop, kind in ((solar, "offer"), (heat, "goal"), (adviser, "help")):
        shop.op("wanted.answer", member=member, wish="less energy", text=f"{shop.home.name} can", kind=kind)
    until(lambda: len(bakery.op("wanted.answers")["answers"]) == 3, "three answers")
    for shop in (solar, heat, adviser):
        await page.goto(f"{url}/own/wanted")
        await page.get_by_role("button", name=f"Go on together {shop.home.name}").click()
    place = page.url
    room = place.rpartition("/")[2]
    await agrees_on_goal(page, room, [solar, heat])
    until(lambda: sees(bakery, room)["terms"], "all to have signed")
    assert {one["name"]: one["role"] for one in sees(bakery, room)["people"]} == {
        "bakery": "buyer",
        "solar": "seller",
        "heat": "seller",
        "adviser": "expert",
    }

    does(solar, room, "scenario", name="Panels", table="price = 9000\nsaving = 1800 | 2000 | 2200")
    does(heat, room, "scenario", name="Both", table="price = 14000\nsaving = 2500 | 2800 | 3000")
    both = next(one["key"] for one in hears(bakery, room, "scenarios", 2) if one["name"] == "Both")
    await page.goto(place)
    await page.locator(f"[id='choose{both}'] summary").click()
    await page.locator(f"[id='choose{both}']").get_by_role("button", name="Choose it").click()
    await expect(page.get_by_role("columnheader", name="Both")).to_contain_text("chosen")
    await buys_what_is_needed(page, place)
    await page.get_by_label("Your message").fill(CANARY)
    await page.get_by_role("button", name="Send", exact=True).click()

    for who in ("solar", "heat"):
        does(adviser, room, "promise", text=f"Service by {who} for ten years", who=who)
    for shop in (solar, heat):
        promises = hears(shop, room, "promises", 2)
        does(shop, room, "take", key=next(one["key"] for one in promises if one["is_mine"]))
    until(lambda: [one["taken"] for one in sees(bakery, room)["promises"]] == ["yes"] * 2, "both promises to be taken")

    heat.stop()
    now = datetime.now(UTC)
    for months, value in ((3, "4300"), (2, "3100")):
        does(bakery, room, "reading", value=value, on=f"{now - timedelta(days=30 * months):%Y-%m-%d}")
    await page.goto(place)
    await page.get_by_text("How does it stand now?").click()
    await page.get_by_label("Value", exact=True).fill("2550")
    await page.locator("#reading").get_by_role("button", name="Save").click()
    await expect(page.get_by_text("measured 3 times")).to_be_visible()
    heat.start()
    until(lambda: [len(one["readings"]) for one in sees(heat, room)["measures"]] == [3], "heat to have all check-ins")

    await page.get_by_text("Say how it has ended", exact=True).click()
    await page.get_by_label("Yes", exact=True).check()
    await page.get_by_label("Why? A word helps").fill("The bill is half of what it was.")
    await page.get_by_role("button", name="Close it").click()
    await page.locator("summary", has_text="Let it be shown solar").click()
    await page.get_by_label("Your own words").first.fill("They came when it snowed.")
    await page.get_by_role("button", name="Sign it").first.click()
    await expect(page.get_by_text("signed", exact=True)).to_be_visible()

    until(lambda: solar.op("reference.list")["references"], "solar to have the reference")
    shown = solar.op("reference.publish", room=room)["reference"]
    same_frontiers(shops)
    await page.goto(f"{other.op('status')['url']}/members/{shown['member']}")
    await expect(page.get_by_text("They came when it snowed.")).to_be_visible()
    proof = f"{other.url}/api/v1/proof/reference/{shown['member']}/{shown['key']}"
    proved = other.ask("verify", proof, "--coop", other.op("status")["coop_id"])
    assert "was reached" in str(proved)
    assert all(holds(shop, CANARY) for shop in (bakery, heat))
    assert not holds(other, CANARY)
