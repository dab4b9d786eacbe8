"""A person who sets up a new node in the browser."""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import Mapping
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path

from PIL import Image
from playwright.async_api import Locator, Page, expect

from tests.browser.page_checks import check_page

ROOT = Path(__file__).resolve().parents[2]


@dataclass
class Person:
    """Someone at a browser. Each click that is counted leads to a new screen."""

    page: Page
    screens: int = 0
    fields: int = 0

    async def open(self, url: str) -> None:
        await self.page.goto(url)
        self.screens += 1

    async def click(self, name: str | re.Pattern[str], *, within: str = "body") -> None:
        scope = self.page.locator(within)
        target = scope.get_by_role("button", name=name, exact=True).or_(
            scope.get_by_role("link", name=name, exact=True)
        )
        async with self.page.expect_navigation():
            await target.first.click()
        self.screens += 1

    async def navigate(self, *names: str | re.Pattern[str]) -> None:
        for name in names:
            await self.click(name, within="#sidebar")

    async def fill(self, values: Mapping[str, str | Path | bool]) -> None:
        for label, value in values.items():
            field = self.page.get_by_label(re.compile(rf"^\s*{re.escape(label)}")).filter(visible=True).first
            if isinstance(value, bool):
                await field.check()
            elif isinstance(value, Path):
                await field.set_input_files(value)
            elif await field.evaluate("element => element.tagName") == "SELECT":
                await field.select_option(value)
            else:
                await field.fill(value)
            self.fields += 1

    async def reload_until(self, locator: Locator) -> None:
        async with asyncio.timeout(120):
            while not await locator.count():
                await asyncio.sleep(0.5)
                await self.page.reload()

    async def capture(self, name: str) -> None:
        if os.environ.get("SCREENSHOTS") == "1":
            with Image.open(BytesIO(await self.page.screenshot())) as image:
                image.save(ROOT / f"docs/images/tutorial-{name}.webp", quality=80)


async def enter_details(owner: Person, link: str, shop_name: str) -> None:
    await owner.open(link)
    await check_page(owner.page, "setup-account")
    await owner.fill({"Username or email": "owner@example.org", "Password": "oven thistle ladder quartz"})
    await owner.click("Continue")
    await check_page(owner.page, "setup-shop")
    await owner.fill({"Shop name": shop_name, "Address": "Mill Street 4", "Country": "DE"})
    await owner.click("Continue")


async def finish_setup(owner: Person) -> None:
    await check_page(owner.page, "setup-recovery")
    await owner.fill({"I have stored it safely": True})
    await owner.click("Finish")
    await expect(owner.page.get_by_role("heading", name="Set up your shop")).to_be_visible(timeout=120_000)
