"""A buyer's way through their account in Chromium, with a virtual authenticator for the passkey."""

from __future__ import annotations

from urllib.parse import parse_qsl

from playwright.async_api import Page, expect

from tests.browser.login import AUTHENTICATOR
from tests.browser.page_checks import check_page
from tests.shop.buyers.account_shop import GIL, coop, shop
from tests.shop.notifications.parcel_order import order_by_parcel, set_up_seller
from tests.support.buyer_browser import BuyerBrowser, find_path, take_emails
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]


async def test_buyer_signs_in_by_link_and_by_passkey(page: Page, shop: RunningNode) -> None:
    url = shop.url.replace("127.0.0.1", "localhost")
    devtools = await page.context.new_cdp_session(page)
    await devtools.send("WebAuthn.enable")
    await devtools.send("WebAuthn.addVirtualAuthenticator", {"options": AUTHENTICATOR})
    await set_up_seller(shop)
    phone = BuyerBrowser(shop)
    await phone.sign_in(GIL)
    await order_by_parcel(phone)
    await take_emails(shop)

    await page.goto(f"{url}/account")
    await check_page(page, "account-guest")
    await page.get_by_label("Email").fill(GIL)
    await page.get_by_role("button", name="Send sign-in link").click()
    await expect(page.get_by_role("heading", name="Check your email")).to_be_visible()
    (email,) = await take_emails(shop)
    await page.goto(url + find_path(email, "/account/sign-in/"))
    await page.get_by_role("button", name="Sign in").click()
    await expect(page.get_by_role("link", name="View order")).to_be_visible()
    await check_page(page, "account-orders")
    await page.get_by_role("link", name="Settings").click()
    await page.get_by_role("button", name="Add passkey").click()
    await expect(page.get_by_text("For localhost, last used")).to_be_visible()
    await check_page(page, "account-settings")
    await page.get_by_role("button", name="Sign out", exact=True).click()

    async with page.expect_request(lambda request: request.method == "POST") as sign_in:
        await page.get_by_role("button", name="Sign in with a passkey").click()
    await page.get_by_role("button", name="Buy again").click()
    await page.wait_for_url("**/cart?*")
    await page.goto(f"{url}/cart/checkout")
    await expect(page.get_by_label("Email")).to_have_value(GIL)

    await shop.node.write(lambda tx: tx.connection.execute("UPDATE buyer_passkeys SET sign_count = 0").rowcount)
    captured = dict(parse_qsl((await sign_in.value).post_data or ""))
    for path in ("/account/sign-in", "/login"):
        replay = await shop.request("POST", path, data=captured, headers={"Origin": url, "Host": url[len("http://") :]})
        assert (replay.status, "This passkey was not accepted" in replay.text) == (403, True)
