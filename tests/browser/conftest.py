"""Playwright fixtures. They use the system's Chromium, never a bundled one."""

from __future__ import annotations

import shutil
from collections.abc import AsyncIterator

import pytest
from playwright.async_api import Browser, Page, async_playwright

CHROMIUM = next(filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None)
OFFLINE_FLAGS = (
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
)
"""Flags that disable updates and other background traffic."""
INSECURE_HOST = "shop.test"
"""A host name that resolves to this machine but, unlike localhost, is not a secure context."""


@pytest.fixture
async def browser() -> AsyncIterator[Browser]:
    if CHROMIUM is None:
        pytest.skip("these tests need a browser: install Chromium (Debian: apt install chromium)")
    async with async_playwright() as playwright:
        arguments = [*OFFLINE_FLAGS, f"--host-resolver-rules=MAP {INSECURE_HOST} 127.0.0.1"]
        chromium = await playwright.chromium.launch(executable_path=CHROMIUM, args=arguments)
        yield chromium
        await chromium.close()


@pytest.fixture
async def page(browser: Browser) -> Page:
    """A blank page with a 15 s default timeout."""
    tab = await browser.new_page(viewport={"width": 900, "height": 1000})
    tab.set_default_timeout(15_000)
    return tab
