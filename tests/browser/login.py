"""Log in to the admin pages in a browser."""

from __future__ import annotations

from http import HTTPStatus

from playwright.async_api import Page

from tests.support.admin_session import new_login_token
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


async def log_in(page: Page, shop: RunningNode, path: str = "/admin") -> None:
    """Submit the form of a login link without displaying it, and open a page as the owner."""
    form: dict[str, str | float | bool] = {"token": await new_login_token(shop)}
    response = await page.request.post(f"{shop.url}/login", form=form, headers={"Origin": shop.url}, max_redirects=0)
    assert response.status == HTTPStatus.SEE_OTHER
    await page.goto(shop.url + path)
