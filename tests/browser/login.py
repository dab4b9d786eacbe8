"""Log in to the admin pages in a browser."""

from __future__ import annotations

from playwright.async_api import Page, expect

from coopnode.shop.users import admin_sessions
from tests.support.web_harness import RunningNode

AUTHENTICATOR = {
    "protocol": "ctap2",
    "transport": "internal",
    "hasResidentKey": True,
    "hasUserVerification": True,
    "isUserVerified": True,
}


async def follow_login_link(page: Page, url: str) -> None:
    await page.goto(url)
    await page.locator("form[action$='/login'] button").first.click()
    await page.wait_for_url("**/admin")


async def log_in_seller(page: Page, shop: RunningNode) -> None:
    link = await shop.node.write(admin_sessions.create_login_token, shop.node.context.env)
    await page.goto(f"{shop.url}/login/{link}")
    await page.get_by_role("button", name="Log in on this browser").click()


async def log_in(page: Page, shop: RunningNode) -> None:
    link = await shop.node.write(admin_sessions.create_login_token, shop.node.context.env)
    await page.goto(f"{shop.url}/login/{link}")
    await page.get_by_role("button", name="Log in on this browser").click()
    await expect(page.get_by_role("heading", name="Dashboard")).to_be_visible()
