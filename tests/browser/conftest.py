"""Playwright fixtures. They use the system's Chromium, never a bundled one."""

from __future__ import annotations

import shutil
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, async_playwright, expect

from tests.browser.shop_network import shipping_network
from tests.e2e.moving_shops import make_shop
from tests.e2e.servers import mail
from tests.e2e.web_forms import launch_new_node

__all__ = ["mail", "make_shop", "shipping_network"]


CHROMIUM_NAMES = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")
"""In order of preference. The headless shell has the same engine and needs a third less CPU time."""
CHROMIUM = next(filter(None, map(shutil.which, CHROMIUM_NAMES)), None)
OFFLINE_FLAGS = (
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
)
"""Flags that disable updates and other background traffic."""
SHORT_VISIT_FLAGS = (
    "--js-flags=--no-maglev --no-turbofan --single-threaded-gc",
    "--enable-features=RenderDocument:level/crashed-frame",
)
"""Flags that save CPU time when each page is open only briefly: do not optimize scripts, and reuse the tab's frame.

The second could be written with --disable-features, but that would replace a list that Playwright depends on.
"""
INSECURE_HOST = "shop.test"
"""A host name that resolves to this machine but, unlike localhost, is not a secure context."""

expect.set_options(timeout=30_000)  # The default of 5 s is too short for a busy machine.


@pytest.fixture
async def browser() -> AsyncIterator[Browser]:
    if CHROMIUM is None:
        pytest.skip("these tests need a browser: install Chromium (Debian: apt install chromium-headless-shell)")
    async with async_playwright() as playwright:
        arguments = [*OFFLINE_FLAGS, *SHORT_VISIT_FLAGS, f"--host-resolver-rules=MAP {INSECURE_HOST} 127.0.0.1"]
        chromium = await playwright.chromium.launch(executable_path=CHROMIUM, args=arguments)
        yield chromium
        await chromium.close()


@pytest.fixture
async def page(browser: Browser) -> Page:
    return await browser.new_page(viewport={"width": 900, "height": 1000})


@pytest.fixture
def link(tmp_path: Path) -> Iterator[str]:
    shop, url = launch_new_node(tmp_path / "bakery")
    yield url
    shop.kill()
