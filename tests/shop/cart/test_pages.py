"""Cart and checkout pages. The cart is stored only in the guest's browser."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.common.session_cookies import get_session_cookie_name
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage.tables.places import PlaceRow
from coopnode.shop.buyers import guest_quota
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.site import csrf
from coopnode.shop.users import admin_sessions
from tests.shop.cart.guest_shop import MILL, shop
from tests.support.guest_browser import CUSTOMER, GuestBrowser, hidden_fields, input_elements, member_ids
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

__all__ = ["shop"]


HARDWARE = "Bolts and More"
CORNER = "Corner Shop"


async def test_cart_is_stored_only_in_the_browser(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    assert "Your cart is empty" in (await guest.page("/cart")).text
    response = await guest.add_to_cart((members[MILL], "w1", 2), (members[CORNER], "tin", 6))
    assert (response.status, response.headers["Location"]) == (303, "/cart?done=added")
    cart_response = await guest.get("/cart?done=added")
    assert cart_response.headers["Cache-Control"] == "no-store"
    text = parse_page(cart_response).text
    assert "Wheat flour, 1 kg" in text
    assert "€3.20" in text
    assert "€0.89 each · discount for buying 6 or more" in text
    assert "from 2 shops €8.54" in text
    directory = shop.node.context.data_dir.path
    assert not [
        path for path in directory.rglob("*") if path.is_file() and guest.cart_cookie.encode() in path.read_bytes()
    ]


async def test_cart_cookie_is_scoped_to_the_cart_path(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    response = await guest.add_to_cart((members[MILL], "w1", 2))
    assert "Path=/cart" in response.headers["Set-Cookie"], "other pages must not receive the cookie"


async def test_cart_can_be_updated(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 2), (members[CORNER], "tin", 6), (members[HARDWARE], "soap", 1))
    rows = [str(field["value"]) for field in input_elements(await guest.page("/cart")) if field.get("name") == "item"]
    fields = [
        pair for row, quantity in zip(rows, "351", strict=True) for pair in (("item", row), ("quantity", quantity))
    ]
    response = await guest.post("/cart/update", [*fields, ("remove", rows[2]), ("near", "47.0, 8.3")])
    assert response.headers["Location"] == "/cart"
    assert [(item.sku, item.quantity) for item in guest.cart.items] == [("w1", 3), ("tin", 5)]
    assert guest.cart.near == "47.0, 8.3"
    invalid = await guest.post("/cart/update", [("item", rows[0]), ("quantity", "some")])
    assert "as a number" in parse_page(invalid, 400).text
    assert len(guest.cart.items) == 2, "the cart is unchanged"


async def test_unavailable_items_show_alternative_sellers(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "rye", 1), (members[MILL], "w500", 30), (members[MILL], "rolls", 2))
    page = await guest.page("/cart")
    for expected in ("Sold out", "Only 20 left", "Minimum order: 5", "Available from other sellers: Corner Shop €0.85"):
        assert expected in page.text
    assert f"/listing/{members[CORNER]}/f" in page.attribute_values("a", "href")


async def test_shipping_methods_depend_on_buyer_location(shop: RunningNode) -> None:
    await shop.perform(
        rpc(SetShippingMethod),
        name="Cargo bike",
        fee_minor=250,
        currency="EUR",
        within_m=5_000,
    )
    await shop.wait_for_index()
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 1))
    assert "delivers locally. Enter your postal code" in (await guest.page("/cart")).text
    for near, note in (("6010", "cannot tell how far away you are"), ("52.5, 13.4", "cannot ship this order")):
        await guest.post("/cart/update", {"item": f"{members[MILL]}:1:w1", "quantity": "1", "near": near})
        assert note in (await guest.page("/cart")).text
    await guest.post("/cart/update", {"item": f"{members[MILL]}:1:w1", "quantity": "1", "near": "47.001, 8.301"})
    assert "Cargo bike , €2.50" in (await guest.page("/cart")).text
    assert "€4.10" in (await guest.page("/cart/checkout")).text
    await guest.post("/cart/update", {"item": f"{members[MILL]}:1:w1", "quantity": "1", "near": "Atlantis"})
    assert "We could not find “Atlantis”" in (await guest.page("/cart")).text


@pytest.mark.parametrize("area", [{"within_m": 5_000}, {"postcodes": ["60*"]}])
async def test_shipping_address_decides_local_delivery(shop: RunningNode, area: dict[str, Any]) -> None:
    await shop.perform(rpc(SetShippingMethod), name="Bike", fee_minor=250, currency="EUR", **area)
    await shop.node.write(
        lambda tx: tx.places.add([PlaceRow("6003", "CH", "6003", "Luzern", "", 470_000_000, 83_000_000)])
    )
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 1))
    await guest.post("/cart/update", {"item": f"{members[MILL]}:1:w1", "quantity": "1", "near": "6003"})
    form = (
        hidden_fields(await guest.page("/cart/checkout"))
        | CUSTOMER
        | {"shipping_country": "CH", "shipping_street": "Weg 1"}
    )
    for postcode, city, status in (("1201", "Genève", 409), ("6003", "Luzern", 303)):
        address = {"shipping_postcode": postcode, "shipping_city": city, "email": "gil@example.org"}
        assert (await guest.post("/cart/checkout", form | address)).status == status
    (order,) = (await shop.perform(rpc(ListOrders), side="seller"))["orders"]
    assert (order["status"], order["total"]["minor"]) == ("accepted", 410)


async def test_one_checkout_orders_from_all_shops(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 2), (members[CORNER], "tin", 6), (members[MILL], "rye", 1))
    response = await guest.check_out()
    assert response.status == 303
    assert response.headers["Cache-Control"] == "no-store"
    assert [item.sku for item in guest.cart.items] == ["rye"], "unavailable items stay in the cart"
    text = (await guest.page(response.headers["Location"])).text
    assert "Your 2 orders" in text
    assert "1 unavailable item is still in" in text
    assert "accepted" in text, "the mill's own node accepts immediately"
    (order,) = (await shop.perform(rpc(ListOrders), side="seller"))["orders"]
    assert (order["status"], order["total"]["minor"], order["customer_name"]) == ("accepted", 320, "Gil Guest")
    assert (await shop.perform(rpc(ListOrders), side="buyer"))["orders"] == [], (
        "the order belongs to the guest, not the member"
    )


async def test_cross_origin_cart_and_checkout_posts_are_rejected(
    shop: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 2))
    form = hidden_fields(await guest.page("/cart/checkout")) | CUSTOMER
    evil = {"Origin": "https://evil.example"}
    assert (await guest.post("/cart/checkout", form, **evil)).status == 403
    assert (await guest.post("/cart", {"add": f"{members[MILL]}:1:w25"}, **evil)).status == 403
    assert (await shop.perform(rpc(ListOrders)))["total"] == 0
    monkeypatch.setattr(csrf, "check_origin", lambda *_: None)
    assert (await guest.post("/cart/checkout", form, **evil)).status == 303, "succeeds without the origin check"


async def test_orders_are_rate_limited_per_client(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guest_quota, "get_client_key", lambda _: "192.0.2.1")
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    shop.node.context.config = replace(shop.node.context.config, guest_checkouts_per_hour=60)
    for _ in range(guest_quota.MIN_PER_CLIENT):
        await guest.buy((members[HARDWARE], "soap", 1))
    await guest.add_to_cart((members[HARDWARE], "soap", 1))
    assert "Try again later" in parse_page(await guest.check_out(), 429).text
    assert guest.cart.items
    monkeypatch.setattr(guest_quota, "get_client_key", lambda _: "192.0.2.2")
    assert (await guest.check_out()).status == 303, "other clients are unaffected"


async def test_abuse_of_goal_rooms_closes_neither_checkout_nor_rooms(
    shop: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    shop.node.context.config = replace(shop.node.context.config, guest_checkouts_per_hour=8)

    async def open_room(client: str) -> int:
        monkeypatch.setattr(guest_quota, "get_client_key", lambda _: client)
        return (await guest.post("/goal", {"goal": "Spam", "name": "M", "invite": members[HARDWARE]})).status

    assert [await open_room("192.0.2.1") for _ in range(5)] == [303] * 2 + [429] * 3, "one client gets a quarter"
    assert [await open_room(f"{number}.0.2.1") for number in range(11, 18)] == [303] * 6 + [429]
    await guest.add_to_cart((members[HARDWARE], "soap", 1))
    assert (await guest.check_out()).status == 303


async def test_guest_orders_respect_the_hourly_setting(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    context = shop.node.context
    context.config = replace(context.config, guest_checkouts_per_hour=1)
    await guest.buy((members[HARDWARE], "soap", 1))
    await guest.add_to_cart((members[HARDWARE], "soap", 1))
    assert "Try again later" in parse_page(await guest.check_out(), 429).text
    context.config = replace(context.config, guest_checkouts_per_hour=0)
    page = await guest.page("/cart")
    assert "Guest checkout is not available" in page.text
    assert "Check out" not in page.text


async def test_logged_in_member_orders_in_its_own_name(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    token = await shop.node.write(admin_sessions.create_session, shop.node.context.env, "test")
    guest.cookies[get_session_cookie_name(shop.node.context.member_id)] = token
    await guest.add_to_cart((members[HARDWARE], "soap", 2), (members[MILL], "w1", 1))
    page = await guest.page("/cart/checkout")
    assert "You are ordering as The Mill" in page.text
    assert "Wheat flour" not in page.text, "a member cannot buy its own products"
    assert "The Mill" in [field.get("value") for field in input_elements(page)]
    form = hidden_fields(page) | CUSTOMER
    assert (await guest.post("/cart/checkout", form | {"form": "x"})).status == 403
    response = await guest.post("/cart/checkout", form)
    (bought,) = (await shop.perform(rpc(ListOrders), side="buyer"))["orders"]
    assert bought["title"] == "soap"
    order_path = response.headers["Location"].partition("?")[0]
    assert "Your order" in (await guest.page(order_path)).text
    assert (await GuestBrowser(shop).get(order_path)).headers["Location"] == "/login", (
        "the link alone does not grant access"
    )


async def test_plans_can_be_added_to_the_cart(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    planned = parse_page(await guest.post("/list/plan", {"text": "1.5 kg potatoes", "near": "47.005, 8.305"}))
    fields = [
        (str(field["name"]), str(field["value"]))
        for field in input_elements(planned)
        if field.get("name") in ("add", "shipping_method")
    ]
    assert ("add", f"{members[MILL]}:1.5:potato") in fields, "loose goods are bought in the amount needed"
    await guest.post("/cart", fields)
    assert guest.cart.shipping_methods == {bytes.fromhex(members[MILL]): "pick-up"}
    page = await guest.page(f"/listing/{members[MILL]}/rolls")
    assert "5" in [field.get("value") for field in input_elements(page) if field.get("name") == "quantity"], (
        "the minimum order quantity"
    )


async def test_unreplicated_shop_is_asked_for_a_quote(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(CatalogReader, "is_remote", lambda *_: True)
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[CORNER], "kept-elsewhere", 3))
    assert "The shop will send you a quote" in (await guest.page("/cart")).text
    page = await guest.page("/cart/checkout")
    assert "The shop will send a quote" in page.text
    response = await guest.post("/cart/checkout", hidden_fields(page) | CUSTOMER)
    text = (await guest.page(response.headers["Location"])).text
    assert "3 × kept-elsewhere" in text
    assert "The shop is confirming price and availability" in text or "will confirm later" in text
