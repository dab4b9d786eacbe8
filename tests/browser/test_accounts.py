"""Passkeys with Chromium's virtual authenticator, and the pages for users and credentials."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from pathlib import Path
from urllib.parse import parse_qsl

import pytest
from playwright.async_api import Page, expect

from coopnode.node.state import destinations
from coopnode.shop.users.tables.users import UserTable
from coopnode.shop.webhooks.rpc_schemas import AddWebhook
from tests.browser.conftest import INSECURE_HOST
from tests.browser.login import AUTHENTICATOR
from tests.browser.page_checks import check_page
from tests.support.admin_session import new_login_token
from tests.support.web_harness import LocalCoop, RunningNode, running_node


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna's Lamps")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def shop(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as node:
        yield node


async def test_passkey_logs_in_and_confirms(page: Page, shop: RunningNode) -> None:
    url = shop.url.replace("127.0.0.1", "localhost")
    devtools = await page.context.new_cdp_session(page)
    await devtools.send("WebAuthn.enable")
    await devtools.send("WebAuthn.addVirtualAuthenticator", {"options": AUTHENTICATOR})
    await page.goto(f"{url}/login/{await new_login_token(shop)}?next=/admin/account")
    await page.get_by_role("button", name="Log in on this browser").click()
    await page.get_by_label("Name of the passkey").fill("Till")
    await page.get_by_role("button", name="Add passkey").click()
    await expect(page.get_by_text("For localhost, last used")).to_be_visible()
    await page.get_by_role("button", name="Log out").click()
    await page.wait_for_url(f"{url}/")

    await page.goto(f"{url}/admin/users")
    async with page.expect_request(lambda request: request.method == "POST") as login:
        await page.get_by_role("button", name="Log in with a passkey").click()
    await page.get_by_label("Username").fill("ben")
    await page.locator("#role").select_option("fulfillment")
    await page.get_by_role("button", name="Create invitation link").click()
    await expect(page.get_by_role("heading", name="Confirm that it is you")).to_be_visible()
    await check_page(page, "confirm")
    await page.get_by_role("button", name="Confirm with a passkey").click()
    await expect(page.get_by_role("heading", name="Link for ben")).to_be_visible()
    await check_page(page, "user-invitation")

    # Synced passkeys have no signature counter, so only the challenge stands between a captured login and a session.
    await shop.node.write(lambda tx: tx.connection.execute("UPDATE passkeys SET sign_count = 0").rowcount)
    captured = dict(parse_qsl((await login.value).post_data or ""))
    replay = await shop.request("POST", "/login", data=captured, headers={"Origin": url, "Host": url[len("http://") :]})
    assert (replay.status, "This passkey was not accepted" in replay.text) == (403, True)

    # After a recovery, the passkey may be a thief's.
    context = shop.node.context
    await shop.node.execute(AddWebhook("erp", f"https://erp.example/{120 * 'a'}", ["order.*"]))
    await shop.node.write(destinations.start_review, context, context.env)
    await page.goto(f"{url}/admin/recover")
    await page.get_by_role("button", name="Log in with a passkey").click()
    await expect(page.get_by_text("This login is paused since the shop's recovery.")).to_be_visible()
    await page.goto(f"{url}/login/{await new_login_token(shop)}?next=/admin/recover")
    await page.get_by_role("button", name="Log in on this browser").click()
    await check_page(page, "paused-destinations")
    await page.get_by_label("Passkey of owner").check()
    await page.get_by_role("button", name="Remove the selected and keep the rest").click()
    await expect(page.get_by_text("This node shows no sign of an accident.")).to_be_visible()
    assert not await shop.node.read(lambda tx: tx.table(UserTable).list_passkeys(1))


async def test_page_says_why_passkeys_are_unavailable(page: Page, shop: RunningNode) -> None:
    shop.node.context.config = replace(shop.node.context.config, public_url=f"http://{INSECURE_HOST}")
    for host, reason in (("127.0.0.1", "on an IP address"), (INSECURE_HOST, "only over an encrypted connection")):
        await page.goto(f"{shop.url.replace('127.0.0.1', host)}/login")
        await expect(page.get_by_text(reason)).to_be_visible()
        await expect(page.get_by_role("button", name="Log in with a passkey")).to_be_hidden()
