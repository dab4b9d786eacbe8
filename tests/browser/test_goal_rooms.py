"""Goal rooms on a phone, from opening a goal to closing it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, ConsoleMessage, Page, expect

from coopnode.web.middleware import admin_sessions
from tests.browser.page_checks import PHONE, check_page, expand_details
from tests.unit.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment
from tests.unit.web.api.test_governance import serve_member
from tests.unit.web.harness import RunningNode


@pytest.fixture
def room_coop(tmp_path: Path) -> Iterator[RoomEnvironment]:
    scenario = create_environment(tmp_path, "bakery", "solar", "heat")
    yield scenario
    scenario.net.close()


async def log_in(page: Page, shop: RunningNode) -> None:
    link = await shop.node.write(admin_sessions.create_login_token, shop.node.context.env)
    await page.goto(f"{shop.url}/login/{link}")
    await page.get_by_role("button", name="Log in on this browser").click()


@pytest.mark.long
async def test_goal_is_approved_and_planned_on_a_phone(browser: Browser, room_coop: RoomEnvironment) -> None:
    room = room_coop.open_room("solar", "bakery", "heat", goal=GOAL)
    room_coop.perform("heat", room, "agree")
    context = await browser.new_context(viewport=PHONE)
    page = await context.new_page()
    errors: list[str] = []
    page.on("pageerror", lambda error: errors.append(str(error)))

    def record_console_error(message: ConsoleMessage) -> None:
        if message.type == "error":
            errors.append(message.text)

    page.on("console", record_console_error)
    async with serve_member(room_coop.net, "bakery") as shop:
        await log_in(page, shop)
        await page.get_by_role("link", name="Approve the goal").click()
        await expect(page.get_by_role("heading", level=1)).to_have_text("Energy")
        await check_page(page, "goal-to-sign")
        await page.get_by_role("button", name="Approve").click()
        await expect(page.get_by_text("Approved by solar")).to_be_visible()
        await page.get_by_text("Add scenario", exact=True).click()
        await page.get_by_label("Scenario name").fill("Panels")
        await page.get_by_label("Estimates (one per line)").fill("panels = 20 | 25 | 30\nyield = panels * 90")
        await page.locator("#save_scenario").get_by_role("button", name="Save").click()
        await expect(page.get_by_role("cell", name="2,250")).to_be_visible()
        await page.get_by_text("Add task", exact=True).click()
        await page.locator("#save_task").get_by_label("Task", exact=True).fill("Measure the roof")
        await page.locator("#save_task").get_by_label("Assignee").select_option("bakery")
        await page.locator("#save_task").get_by_label("Due date").fill("2027-03-01")
        await page.locator("#save_task").get_by_role("button", name="Save").click()
        await page.get_by_role("button", name="Mark as done Measure the roof").click()
        await expect(page.get_by_text("1 closed task")).to_be_visible()
        await check_page(page, "goal-planned")
    await context.close()
    assert not errors


async def test_guest_opens_and_closes_a_goal(browser: Browser, room_coop: RoomEnvironment) -> None:
    context = await browser.new_context(viewport=PHONE)
    page = await context.new_page()
    async with serve_member(room_coop.net, "bakery") as shop:
        await page.goto(shop.url)
        await page.get_by_role("link", name="start with your goal").click()
        await page.get_by_label("What is the problem?").fill(
            "My shop is cold in winter, and heating it costs too much."
        )
        await page.get_by_label("What do you want to achieve?").fill("20 degrees in winter for half the money")
        await page.get_by_label("solar").check()
        await page.get_by_label("Your name").fill("Gil")
        await check_page(page, "goal-begin")
        await page.get_by_role("button", name="Send request").click()
        await expect(page.get_by_text("Bookmark this page", exact=True)).to_be_visible()
        await check_page(page, "goal-guest")
        await page.get_by_text("Record the outcome", exact=True).click()
        await page.get_by_label("Partly").check()
        await page.get_by_label("Explain the outcome").fill("Winter was mild.")
        await page.get_by_role("button", name="Close goal").click()
        await expect(page.get_by_text("Goal partly achieved")).to_be_visible()
        await check_page(page, "goal-closed")
    await context.close()


@pytest.mark.long
async def test_full_room_is_accessible_on_every_screen(page: Page, room_coop: RoomEnvironment) -> None:
    room = room_coop.open_room("bakery", "solar", "heat", goal=GOAL)
    for name in ("solar", "heat"):
        room_coop.perform(name, room, "agree")
    table = "panels = 20 | 25 | 30\nprice = 11000\nsaving a year = panels * 90 * 0.3\nyears = price / saving a year"
    room_coop.perform("solar", room, "save_scenario", {"name": "Panels", "table": table, "text": "On the south roof"})
    other = table.replace("11000", "7000").replace("90", "50").replace("panels", "pumps")
    room_coop.perform("heat", room, "save_scenario", {"name": "Heat pump", "table": other})
    room_coop.perform("bakery", room, "choose_scenario", {"key": "Panels", "reason": "pays back soonest"})
    room_coop.perform(
        "solar", room, "save_commitment", {"text": "Ready before Easter", "assignee": "bakery", "due": "2027-03-20"}
    )
    room_coop.perform("solar", room, "save_commitment", {"text": "Ten years of service", "assignee": "solar"})
    room_coop.perform(
        "solar", room, "save_task", {"title": "Mount the panels", "assignee": "solar", "due": "2027-02-01"}
    )
    fields = {
        "title": "Connect the meter",
        "assignee": "bakery",
        "depends_on": "Mount",
        "milestone": "1",
        "supplies": "1 meter",
    }
    room_coop.perform("bakery", room, "save_task", fields)
    for value, day in (("5000", "2027-01-31"), ("4300", "2027-04-30"), ("4100", "2027-07-31")):
        room_coop.perform("bakery", room, "add_reading", {"value": value, "date": day})
    room_coop.perform("heat", room, "add_offer", {"text": "A look at your oven", "price": "free"})
    room_coop.perform("heat", room, "save_issue", {"text": "The meter counts backwards", "assignee": "bakery"})
    room_coop.perform(
        "solar", room, "save_renewal", {"title": "Care of the panels", "expires": "2027-02-01", "assignee": "solar"}
    )
    room_coop.perform("bakery", room, "save_renewal", {"title": "Warranty of the pump", "expires": "2032-01-31"})
    room_coop.perform("solar", room, "comment", {"text": "We come on Monday at eight."})
    room_coop.perform("bakery", room, "comment", {"text": "Good. Coffee will be ready."})
    room_coop.perform("heat", room, "propose", {**GOAL, "goal": "Save two thirds", "reason": "The pump does more"})
    async with serve_member(room_coop.net, "bakery") as shop:
        await log_in(page, shop)
        for name, path in (("rooms", ""), ("room", f"/{room}")):
            await page.goto(f"{shop.url}/admin/rooms{path}")
            await expand_details(page)
            await check_page(page, name)
