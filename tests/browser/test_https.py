"""A shopkeeper turns on HTTPS with one command, and a guest orders in a browser that verifies the certificate."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.async_api import Browser, Error, Playwright, async_playwright, expect

from tests.browser.conftest import CHROMIUM, OFFLINE_FLAGS
from tests.e2e.shop_process import ShopProcess, wait_until, write_stock_csv
from tests.support.pebble import TERMS_URL, PebbleAuthority, running_pebble

pytestmark = pytest.mark.timeout(300)


@pytest.fixture
def pebble(tmp_path: Path) -> Iterator[PebbleAuthority]:
    if CHROMIUM is None or shutil.which("certutil") is None:
        pytest.skip("requires Chromium and certutil (Debian packages chromium and libnss3-tools)")
    with running_pebble(tmp_path / "pebble") as authority:
        yield authority


@pytest.fixture
def shop(tmp_path: Path, pebble: PebbleAuthority) -> Iterator[ShopProcess]:
    """A running shop with one product, on which the operator has run `coopnode https enable`."""
    shop = ShopProcess.create(tmp_path, "anna", **pebble.node_settings)
    shop.command_prefix = pebble.command_prefix

    def enable_https(answer: str) -> subprocess.CompletedProcess[str]:
        arguments = ["--home", str(shop.home), "https", "enable", f"Shop.Test:{pebble.https_port}"]
        command = [*pebble.command_prefix, sys.executable, "-m", "coopnode", *arguments]
        return subprocess.run(command, input=answer, capture_output=True, text=True, timeout=120, check=False)

    try:
        shop.start()
        shop.rpc("coop.create", name="Test co-op", charter="fast")
        shop.cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 1)))
        settings = (shop.home / "config.toml").read_text()
        declined = enable_https("n\n")
        assert (declined.returncode, TERMS_URL in declined.stdout) == (1, True), declined.stderr
        assert (shop.home / "config.toml").read_text() == settings
        accepted = enable_https("y\n")
        assert f"Your shop is at https://shop.test:{pebble.https_port}" in accepted.stdout, accepted.stderr
        wait_until(lambda: shop.get("/api/v1/listings?q=oak")["total"], "the listing to be searchable")
        yield shop
    finally:
        shop.kill()


@pytest.fixture
def trusting_home(tmp_path: Path, pebble: PebbleAuthority) -> Path:
    """A home directory whose NSS database, which Chromium reads, has Pebble's root."""
    database = tmp_path / "trusting" / ".pki" / "nssdb"
    database.mkdir(parents=True)
    for arguments in (["-N", "--empty-password"], ["-A", "-n", "pebble", "-t", "C,,", "-i", str(pebble.root_pem)]):
        subprocess.run(["certutil", "-d", f"sql:{database}", *arguments], check=True)
    return tmp_path / "trusting"


async def launch_browser(playwright: Playwright, home: Path) -> Browser:
    arguments = [*OFFLINE_FLAGS, "--host-resolver-rules=MAP shop.test 127.0.0.1"]
    return await playwright.chromium.launch(
        executable_path=CHROMIUM, args=arguments, env={**os.environ, "HOME": str(home)}
    )


async def test_guest_orders_over_https(
    shop: ShopProcess, pebble: PebbleAuthority, trusting_home: Path, tmp_path: Path
) -> None:
    http_url = f"http://shop.test:{pebble.http_port}"
    https_url = f"https://shop.test:{pebble.https_port}"
    async with async_playwright() as playwright:
        async with await launch_browser(playwright, tmp_path) as browser:
            with pytest.raises(Error, match="ERR_CERT_AUTHORITY_INVALID"):
                await (await browser.new_page()).goto(https_url)

        async with await launch_browser(playwright, trusting_home) as browser:
            page = await browser.new_page()
            page.set_default_timeout(60_000)
            response = await page.goto(f"{http_url}/?q=oak")
            assert response is not None
            assert page.url == f"{https_url}/?q=oak"
            assert response.headers["strict-transport-security"] == "max-age=15552000"
            await page.get_by_role("link", name="Article 0 of oak").click()
            await page.get_by_role("button", name="Add to cart").click()
            await page.get_by_role("button", name="Check out").click()
            await page.get_by_label("Name", exact=True).fill("Gil Guest")
            assert {cookie["secure"] for cookie in await page.context.cookies()} == {True}
            await page.get_by_role("button", name="Order with obligation to pay").click()
            await expect(page.get_by_role("heading", level=1)).to_contain_text("Your order", timeout=60_000)
            assert page.url.startswith(https_url)
    (order,) = wait_until(lambda: shop.rpc("order.list")["orders"], "the order")
    assert order["customer_name"] == "Gil Guest"
