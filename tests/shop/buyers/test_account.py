"""Buyer accounts: sign-in links, sessions, order history, saved details, export and deletion."""

from __future__ import annotations

from coopnode.common.logging import redact_text
from coopnode.common.session_cookies import get_session_cookie_name
from coopnode.shop.buyers.guests.rpc_schemas import EraseGuestData
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.shop.buyers.account_shop import GIL, buy_flour, coop, shop
from tests.shop.orders.guest_orders import list_orders, run_retention, seller_action
from tests.support.buyer_browser import BuyerBrowser, find_path, take_emails
from tests.support.guest_browser import CUSTOMER, hidden_fields, input_elements, member_ids
from tests.support.html_pages import parse_page
from tests.support.web_harness import LocalCoop, RunningNode, running_node

__all__ = ["coop", "shop"]


EVE = "eve@example.org"
MINUTE_MS = 60_000
DAY_MS = 86_400_000


async def list_order_paths(browser: BuyerBrowser) -> list[str]:
    links = (await browser.page("/account")).attribute_values("a", "href")
    return [link for link in links if link.startswith("/order/") and "#" not in link]


async def get_checkout_values(browser: BuyerBrowser, query: str = "") -> dict[str | None, str | None]:
    return {row.get("name"): row.get("value") for row in input_elements(await browser.page(f"/cart/checkout{query}"))}


async def test_link_works_once_and_only_by_a_click(coop: LocalCoop, shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    scanner = BuyerBrowser(shop)
    link = await gil.request_link("Gil@Example.org", "//evil.example")
    token = link.rpartition("/")[2]
    assert token not in redact_text(f"GET {link}")
    assert f"Sign in as {GIL} on this device?" in (await scanner.page(link)).text
    assert not await scanner.is_signed_in()
    assert (await scanner.post(link[:-32] + "0" * 32, {})).status == 404
    assert (await gil.post(link, {}, Origin="https://evil.example")).status == 403

    response = await gil.post(link, {})
    assert (response.status, response.headers["Location"]) == (303, "/")
    assert await gil.is_signed_in()
    assert "has expired or was already used" in parse_page(await scanner.post(link, {}), 404).text
    cookies = [text for text in response.headers.getall("Set-Cookie") if text.startswith("buyer_")]
    assert sorted(text.partition("Path=")[2].partition(";")[0] for text in cookies) == ["/"]
    assert all("HttpOnly" in text and "SameSite=Lax" in text for text in cookies)
    secrets = [token[32:].encode(), cookies[0].partition("=")[2][:64].encode()]
    files = [path.read_bytes() for path in shop.node.context.data_dir.path.rglob("*") if path.is_file()]
    assert not [secret for secret in secrets for data in files if secret in data]

    link = await scanner.request_link(GIL)
    coop.clock.ahead_ms += 16 * MINUTE_MS
    assert (await scanner.post(link, {})).status == 404
    coop.clock.ahead_ms += 30 * DAY_MS
    assert not await gil.is_signed_in()


async def test_requests_for_links_are_limited_and_reveal_no_account(coop: LocalCoop, shop: RunningNode) -> None:
    await BuyerBrowser(shop).sign_in(GIL)
    stranger = BuyerBrowser(shop)
    responses = [await stranger.post("/account/sign-in", {"email": email}) for email in (GIL, EVE) for _ in range(4)]
    assert len({(page.status, page.text.replace(EVE, GIL)) for page in responses}) == 1
    assert [email["To"] for email in await take_emails(shop)].count(EVE) == 3
    coop.clock.ahead_ms += 61 * MINUTE_MS
    for email in (GIL, GIL, GIL, EVE):
        await stranger.post("/account/sign-in", {"email": email})
    assert [email["To"] for email in await take_emails(shop)] == [GIL, GIL], "a stranger cannot lock out the owner"

    coop.clock.ahead_ms += DAY_MS
    await stranger.post("/account/sign-in", {"email": EVE})
    (message,) = await take_emails(shop)
    assert "Block my address" in (await stranger.page(find_path(message, "/email/unsubscribe/"))).text
    await stranger.post(find_path(message, "/email/unsubscribe/"), {})
    await stranger.post("/account/sign-in", {"email": EVE})
    assert await take_emails(shop) == []
    assert (await stranger.post("/account/sign-in", {"email": f"{GIL}\nBcc: {EVE}"})).status == 400


async def test_site_without_email_says_what_to_do(coop: LocalCoop) -> None:
    async with running_node(coop.shops[0]) as shop:
        assert "Order as a guest and bookmark your order page" in (await BuyerBrowser(shop).page("/account")).text
        assert (await BuyerBrowser(shop).post("/account/sign-in", {"email": GIL})).status == 503


async def test_account_takes_over_only_its_own_orders(coop: LocalCoop, shop: RunningNode) -> None:
    laptop = BuyerBrowser(shop)
    phone = BuyerBrowser(shop)
    own = await buy_flour(laptop, GIL)
    other = await buy_flour(laptop, EVE)
    await laptop.sign_in(GIL)
    await phone.sign_in(GIL)
    assert await list_order_paths(laptop) == [own, other]
    assert await list_order_paths(phone) == [own], "a shared browser may hold someone else's orders"
    await laptop.submit("/account/orders/add")
    assert await list_order_paths(phone) == [other, own]
    assert own in (await phone.get("/cart/withdraw")).text
    await laptop.submit("/account/sign-out")
    assert await list_order_paths(laptop) == []

    await phone.post("/cart", {"add": hidden_fields(await phone.page("/account"))["add"]})
    assert "Wheat flour, 1 kg" in (await phone.page("/cart")).text
    values = await get_checkout_values(phone)
    assert [values[name] for name in ("name", "email")] == ["Gil Guest", GIL]
    await phone.post(f"{other}/erase", {})
    assert await list_order_paths(phone) == [own]

    await phone.post(own, {"order": hidden_fields(await phone.page(own))["order"], "action": "cancel"})
    coop.clock.ahead_ms += 729 * DAY_MS
    await run_retention(shop)
    assert (await phone.get(own)).status == 200, "an account keeps its orders"
    coop.clock.ahead_ms += 2 * DAY_MS
    await run_retention(shop)
    assert (await phone.get(own)).status == 404
    assert await shop.node.read(lambda tx: tx.table(BuyerUserTable).find(GIL)) is None


async def test_only_the_accounts_own_address_needs_no_confirmation(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    path = await buy_flour(gil, GIL)
    (email,) = await take_emails(shop)
    assert find_path(email, "/order/") == path
    assert await list_order_paths(gil) == [path]
    await buy_flour(gil, EVE)
    (email,) = await take_emails(shop)
    assert "Block my address" in (await gil.page(find_path(email, "/email/unsubscribe/"))).text


async def test_address_is_saved_from_any_order_of_a_cart_and_used_to_buy_again(shop: RunningNode) -> None:
    members = await member_ids(shop)
    gil = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    await gil.add_to_cart((members["The Mill"], "w1", 2), (members["Corner Shop"], "f", 1))
    await gil.check_out(email=GIL)  # the first order is picked up, so it has no address
    assert CUSTOMER["shipping_street"] in (await gil.page("/account/addresses")).text

    await shop.node.execute(SetShippingMethod("Parcel", 100, "EUR", countries=("CH",)))
    await shop.wait_for_index()
    await gil.post("/cart", {"add": f"{members['The Mill']}:2:w1", "shipping_method": f"{members['The Mill']}:Parcel"})
    await gil.check_out(email=GIL)
    assert hidden_fields(await gil.page("/account"))["near"] == CUSTOMER["shipping_postcode"]


async def test_choice_for_a_list_line_is_remembered_for_one_account(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    eve = BuyerBrowser(shop)
    form = {"text": "zorbled flour"}
    await gil.sign_in(GIL)
    await eve.sign_in(EVE)
    number = (await gil.post("/list", form)).text.partition('name="pick0" value="')[2].partition('"')[0]
    await gil.post("/cart/list", form | {"pick0": number})
    await gil.post("/cart/list", form | {"pick0": "0"})  # skipping it once is not remembered
    await eve.post("/list", form | {"pick0": number, "preview": "1"})
    assert "1 of 1 item found" in (await gil.post("/list", form)).text
    assert "No exact match" in (await eve.post("/list", form)).text


async def test_forms_need_the_token_and_sensitive_ones_a_recent_sign_in(coop: LocalCoop, shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    phone = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    await phone.sign_in(GIL)
    assert (await gil.post("/account/delete", {"form": "0" * 64})).status == 403
    token = next(value for (name, _), value in gil.jar.items() if name.startswith("buyer_"))
    cookie = f"{get_session_cookie_name(shop.node.context.member_id)}={token}"
    assert (await shop.get("/admin", headers={"Cookie": cookie})).headers["Location"].startswith("/login")

    coop.clock.ahead_ms += 16 * MINUTE_MS
    for path in ("/account/delete", "/account/passkeys", "/account/passkeys/remove"):
        assert (await gil.submit(path)).headers["Location"].startswith("/account/sign-in?")
    assert await phone.is_signed_in()
    await gil.submit("/account/sign-out", everywhere="1")
    assert not await phone.is_signed_in()


async def test_deleting_an_account_keeps_an_order_with_an_open_return(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    path = await buy_flour(gil, GIL)
    (order,) = await list_orders(shop)
    await seller_action(shop, "confirm_payment", amount_minor=order["total"]["minor"])
    await seller_action(shop, "shipment", status="delivered")
    await seller_action(shop, "complete")
    await gil.post(path, {"order": order["id"], "action": "request_return", "quantity0": "1", "text": "Damp"})
    assert (await gil.submit("/account/delete")).status == 303
    assert "Your return or complaint" in (await gil.page(path)).text


async def test_operator_can_erase_an_account(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    await shop.node.execute(EraseGuestData(GIL))
    assert not await gil.is_signed_in()
