"""What participants of a group buy do in their browsers."""

from __future__ import annotations

import re
from collections.abc import Mapping

import pytest
from playwright.async_api import Locator, Page

MAX_RELOADS = 100


async def reload_until(page: Page, locator: Locator, count: int = 1) -> None:
    """Reload the page until another node's change has arrived."""
    for _ in range(MAX_RELOADS):
        if await locator.count() == count:
            return
        await page.wait_for_timeout(500)
        await page.reload()
    pytest.fail(f"{locator} did not appear in: {await page.locator('main').inner_text()}")


async def set_share(page: Page, pieces: Mapping[str, object], button: str) -> None:
    for title, count in pieces.items():
        await page.get_by_label(re.compile(f"^(1.10 of )?{re.escape(title)}$")).fill(str(count))
    async with page.expect_navigation():
        await page.get_by_role("button", name=button).click()
