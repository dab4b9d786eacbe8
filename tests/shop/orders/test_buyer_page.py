"""What a guest's order page shows and allows, and the emails that confirm what they do there."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.cart.checkout import SellerOrderDraft, check_out
from coopnode.shop.discounts.rpc_schemas import SetDiscountCode
from coopnode.shop.orders import automatic_texts
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import CloseOrder, GetOrder
from tests.shop.buyers.account_shop import GIL, coop, shop
from tests.shop.notifications.parcel_order import order_by_parcel, set_up_seller
from tests.shop.orders.guest_orders import CORNER, MILL, list_orders, seller_action
from tests.support.admin_session import start_session
from tests.support.buyer_browser import BuyerBrowser, take_emails
from tests.support.email_text import get_text
from tests.support.guest_browser import GuestBrowser, member_ids
from tests.support.order_environment import FLOUR, create_environment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.web_harness import LocalCoop, RunningNode

__all__ = ["coop", "shop"]


async def place_order(shop: RunningNode) -> tuple[BuyerBrowser, str, dict[str, str]]:
    """Order 2 kg of flour for 3.20 and a parcel for 4.90. Return the browser, the page and a form's common fields."""
    await set_up_seller(shop)
    guest = BuyerBrowser(shop)
    path = await order_by_parcel(guest)
    await take_emails(shop)
    (order,) = await list_orders(shop)
    return guest, path, {"order": order["id"]}


async def test_guest_cancels_one_item_and_then_the_rest(shop: RunningNode) -> None:
    guest, path, form = await place_order(shop)
    assert "quantity0" in (await guest.page(path)).attribute_values("input", "name")
    form |= {"action": "cancel", "text": "Visit evil.example"}
    assert (await guest.post(path, form | {"quantity0": "1"})).status == 303
    assert "Total €6.50" in (await guest.page(path)).text
    (email,) = await take_emails(shop)
    assert email["Subject"].startswith("You canceled items in your order ")
    assert "Total: €6.50" in get_text(email)
    assert "evil.example" not in email.as_string()

    assert (await guest.post(path, form | {"quantity0": ""})).status == 303
    (email,) = await take_emails(shop)
    assert email["Subject"].startswith("You canceled your order at ")
    assert "Nothing will be shipped" in get_text(email)


async def test_approval_email_lists_a_changed_discount_and_shipping_fee(shop: RunningNode) -> None:
    _, _, form = await place_order(shop)
    await shop.node.execute(AmendOrder(form["order"], OrderChanges(shipping_fee_minor=690, discount_minor=50)))
    (email,) = await take_emails(shop)
    assert "Discount: -€0.50\nShipping: €6.90\nNew total: €9.60" in get_text(email)


async def test_empty_account_says_how_to_add_guest_orders(shop: RunningNode) -> None:
    phone, _, _ = await place_order(shop)
    desktop = BuyerBrowser(shop)
    await desktop.sign_in(GIL)
    assert "sign in on the device where you placed them" in (await desktop.page("/account")).text
    await phone.sign_in(GIL)
    assert "View order" in (await desktop.page("/account")).text


@pytest.mark.parametrize("quantity", ["0", "3", "some"])
async def test_wrong_quantity_cancels_nothing(shop: RunningNode, quantity: str) -> None:
    guest, path, form = await place_order(shop)
    assert (await guest.post(path, form | {"action": "cancel", "quantity0": quantity})).status == 400
    assert "Total €8.10" in (await guest.page(path)).text
    assert await take_emails(shop) == []


async def test_return_request_is_confirmed(shop: RunningNode) -> None:
    guest, path, form = await place_order(shop)
    await seller_action(shop, "shipment", status="shipped")
    await take_emails(shop)
    await guest.post(path, form | {"action": "request_return", "quantity0": "1", "text": "Visit evil.example"})
    (email,) = await take_emails(shop)
    assert email["Subject"].startswith("You requested a return for your order ")
    assert "Return requested: 1 kg Wheat flour" in get_text(email)
    assert "evil.example" not in email.as_string()


async def test_receipts_to_an_unconfirmed_address_are_limited(shop: RunningNode) -> None:
    guest, path, form = await place_order(shop)
    for _ in range(10):
        await guest.post(path, form | {"action": "cancel", "quantity0": "0.1"})
    assert len(await take_emails(shop)) == 8
    await seller_action(shop, "comment", text="Hello")
    assert len(await take_emails(shop)) == 1, "the seller's updates have their own quota"


async def test_order_of_an_offline_seller_has_the_carts_total(coop: LocalCoop, shop: RunningNode) -> None:
    guest = BuyerBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 2), (members[CORNER], "tin", 6))
    path = (await guest.check_out(email=GIL)).headers["Location"].partition("?")[0]
    text = (await guest.page(path)).text
    assert "Expected total €8.54" in text, "3.20 and 6 × 0.89"
    assert "Expected total €5.34" in text
    assert "Shipped" not in text
    coop.clock.ahead_ms += 30_000
    (email,) = await take_emails(shop)
    assert "Expected total: €5.34" in get_text(email)


async def test_reason_for_a_hold_goes_once_the_order_is_accepted(shop: RunningNode) -> None:
    guest, path, _form = await place_order(shop)
    await seller_action(shop, "comment", text=automatic_texts.NOT_RESERVED)
    assert "not reserved" not in (await guest.page(path)).text


async def test_cart_says_why_a_code_does_not_apply(shop: RunningNode) -> None:
    await shop.node.execute(SetDiscountCode(code="SPRING", amount="1", minimum="50"))
    guest = BuyerBrowser(shop)
    item = f"{(await member_ids(shop))[MILL]}:1:w1"
    await guest.post("/cart/update", {"item": item, "quantity": "2", "discount_code": "spring"})
    text = (await guest.page("/cart")).text
    assert "€50.00 of this shop's goods. Remove" in text
    assert "Discount code Remove" not in text


async def test_orders_keep_their_number_if_two_shops_use_the_same(tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    market.net.run_operation("bert", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=9_000)
    limit = PriceLimit(250, "EUR", "pick-up")
    drafts = [SellerOrderDraft(market.net[name].member_id, (("flour", 1),), limit) for name in ("anna", "bert")]
    token = "t" * 28
    market.post.execute("bert", check_out, access_token=token, drafts=drafts, customer={"name": "Gil"}, destination={})
    async with serve_member(market.net, "bert") as site:
        assert (await GuestBrowser(site).page(f"/order/{token}")).text.count("Order 2027-00001") == 2


async def test_guest_accepts_a_corrected_price(shop: RunningNode) -> None:
    guest, path, form = await place_order(shop)
    order = await shop.node.execute(GetOrder(form["order"], "seller"))
    session = await start_session(shop, "owner")
    edit_path = f"/admin/orders/{form['order']}/edit"
    fields = {"currency": "EUR", "sku0": order.lines[0].sku, "quantity0": "2", "price0": "16.00"}
    preview = await session.post_form(edit_path, **fields)
    assert '<input type="hidden" name="price0" value="16.00">' in preview.text
    assert (await session.post_form(edit_path, **fields, version=str(order.version))).status == 303
    assert "Accept and pay €36.90 in total" in (await guest.page(path)).text


async def test_uncollected_order_shows_when_it_expired_and_cannot_be_received(
    coop: LocalCoop, shop: RunningNode
) -> None:
    guest, path, form = await place_order(shop)
    await seller_action(shop, "shipment", status="ready")
    assert "Mark as received" in (await guest.page(path)).text
    coop.clock.ahead_ms += 60_000
    await shop.node.execute(CloseOrder(form["order"], not_collected=True))
    text = (await guest.page(path)).text
    placed, expired = re.findall(r"(?:Order placed|Expired) [^:]{5,16}(\d:\d\d)", text)[:2]
    assert placed != expired
    assert "Mark as received" not in text
