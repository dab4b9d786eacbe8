"""A company's pages: registration, invitations, checkout, approval, spend, and what happens when a user leaves."""

from __future__ import annotations

import csv
import io
import json

import pytest

from coopnode.modules.shopping.models import ShoppingList, encode_list_link
from coopnode.node.storage.tables.places import PlaceRow
from coopnode.shop.orders.batches.rpc_schemas import ReportShortage
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.modules.companies.company_shop import ADA, PATH, RITA, coop, open_checkout, set_up_company, shop
from tests.shop.orders.guest_orders import run_retention
from tests.support.admin_session import log_in_admin
from tests.support.buyer_browser import BuyerBrowser, find_path, take_emails
from tests.support.email_text import get_text
from tests.support.guest_browser import hidden_fields, input_elements
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.sample_coop import product_records
from tests.support.web_harness import LocalCoop, RunningNode

__all__ = ["coop", "shop"]


async def test_approver_sees_the_delivery_method_and_the_note_to_the_seller(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    form = await open_checkout(rita)
    note_field = f"note_{json.loads(form['orders'])[0]['member']}"
    await rita.post("/cart/checkout", form | {note_field: "Bring it to my flat"})
    text = (await ada.page(f"{PATH}/orders/1")).text
    assert "Delivery method: " in text
    assert "Note: Bring it to my flat" in text


async def test_approver_sees_todays_price_with_a_delivery_within_a_radius(shop: RunningNode) -> None:
    await shop.perform(rpc(SetShippingMethod), name="Bike", fee_minor=250, currency="EUR", within_m=5_000)
    place = PlaceRow("10115", "DE", "10115", "Berlin", "", 470_000_000, 83_000_000)
    await shop.node.write(lambda tx: tx.places.add([place]))
    ada, rita = await set_up_company(shop)
    await open_checkout(rita)
    item = f"{shop.node.context.member_id.hex()}:2:w1"
    await rita.post("/cart/update", {"item": item, "quantity": "2", "near": "10115"})
    await rita.post("/cart/checkout", hidden_fields(await rita.page("/cart/checkout")) | {"cost_center": "Kitchen"})
    text = (await ada.page(f"{PATH}/orders/1")).text
    assert "Delivery method: Bike" in text
    assert "At today" not in text


async def test_request_is_approved_and_shows_in_the_spend(coop: LocalCoop, shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    form = await open_checkout(rita) | {"purchase_order_number": "=4500"}
    assert "Request approval" in (await rita.page("/cart/checkout")).text
    for _ in range(2):
        assert (await rita.post("/cart/checkout", form)).headers["Location"].startswith(f"{PATH}/orders/1?")
    (email,) = await take_emails(shop)
    assert (email["To"], email["Subject"]) == (ADA, "Approval needed: =4500")
    path = find_path(email, PATH)
    assert "Over the limit per order" in (await ada.page(path)).text
    for price_minor, amount, is_dearer in ((170, "€3.40", True), (160, "€3.20", False)):
        await shop.publish(*product_records("w1", "Wheat flour, 1 kg", price_minor, None))
        text = (await ada.page(path)).text
        assert (amount in text, "Prices or stock have changed" in text) == (True, is_dearer)
    assert (await rita.submit(path, decision="ordered")).status == 403
    assert (await ada.submit(path, decision="ordered")).status == 303
    assert "already been decided" in parse_page(await ada.submit(path, decision="ordered"), 409).text
    assert "Approved: =4500" in [email["Subject"] for email in await take_emails(shop) if email["To"] == RITA]
    (sale,) = (await shop.node.execute(ListOrders())).orders
    assert (sale.status, sale.customer_name) == ("accepted", "Harbor Canteen GmbH")

    for tab in ("", "/spend", "/users", f"/users?edit={RITA}", "/sites", "/cost-centers", "/settings"):
        assert "Harbor Canteen GmbH" in (await ada.page(PATH + tab)).text
    for tab in ("/spend", "/spend.csv", "/invoices.zip", "/users", "/sites", "/cost-centers"):
        assert (await rita.get(PATH + tab)).status == 403
    assert (await rita.submit(f"{PATH}/users", email=RITA, roles="8")).status == 403
    (row,) = csv.DictReader(io.StringIO((await ada.get(f"{PATH}/spend.csv")).text.lstrip("\ufeff")))
    assert (row["purchase_order_number"], row["cost_center"], row["approver"]) == ("'=4500", "Kitchen", ADA)

    order_path = f"/order/{form['access_token']}"
    assert f"{sale.id}/withdraw" not in (await rita.get(order_path)).text, "only consumers can withdraw"
    assert (await rita.post(f"{order_path}/erase", {})).status == 400
    assert (await BuyerBrowser(shop).get(order_path)).headers["Location"].startswith("/account/sign-in")
    assert (await shop.request("GET", f"/api/v1/orders/{form['access_token']}")).status == 404

    assert (await rita.submit("/account/delete")).status == 303
    assert "needs an administrator" in parse_page(await ada.submit("/account/delete"), 400).text
    coop.clock.ahead_ms += 800 * 86_400_000
    await run_retention(shop)
    await ada.sign_in(ADA)
    assert RITA in (await ada.page(path)).text
    assert (await ada.get(order_path)).status == 200


async def test_user_removed_in_mid_checkout_orders_nothing(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    form = await open_checkout(rita)
    assert (await ada.submit(f"{PATH}/users/remove", user=RITA)).status == 303
    assert "Nothing was ordered" in parse_page(await rita.post("/cart/checkout", form), 403).text
    assert (await shop.node.execute(ListOrders())).orders == []
    assert "Register a company" in (await rita.page(PATH)).text
    assert ADA in (await (await log_in_admin(shop)).get("/admin/guests")).text
    assert (await ada.submit(f"{PATH}/settings/close")).status == 303
    assert "Register a company" in (await ada.page(PATH)).text


async def test_shared_lists_are_seen_by_colleagues_and_private_ones_are_not(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    encoded = encode_list_link(ShoppingList("2 kg flour"))
    await rita.submit("/account/lists", name="Weekly", list=encoded, shared="1")
    await rita.submit("/account/lists", name="Birthday", list=encoded)
    seen = (await ada.page("/account/lists")).text
    assert ("Weekly" in seen, "Birthday" in seen) == (True, False)
    await ada.submit(f"{PATH}/users", email=RITA, roles="2")
    assert (await rita.submit("/account/lists/delete", name="Weekly", shared="1")).status == 403
    await ada.submit("/account/lists/delete", name="Weekly", shared="1")
    seen = (await rita.page("/account/lists")).text
    assert ("Weekly" in seen, "Birthday" in seen) == (False, True)


async def test_cart_is_quoted_by_the_seller_and_ordered(shop: RunningNode) -> None:
    (ada, _rita) = await set_up_company(shop)
    seller = await log_in_admin(shop)
    mill = shop.node.context.member_id.hex()
    await ada.add_to_cart((mill, "w1", 10))
    item = "10 x Wheat flour, 1 kg [w1]"
    assert item in (await ada.get("/cart/rfq")).text
    sent = await ada.submit(f"{PATH}/rfqs", title="Spring", items=f"{item}\r\n1 mixer", members=mill, days="7")
    (order,) = (await shop.node.execute(ListOrders(side="seller"))).orders
    assert "Send quote" in parse_page(await seller.get(f"/admin/orders/{order.id}?side=seller")).text
    assert 'value="1.60"' in (await seller.get(f"/admin/orders/{order.id}/quote")).text
    answer = {"lines.0.item": "w1", "lines.0.price": "1.20", "lines.1.price": "", "shipping": "3"}
    assert (await seller.post_form(f"/admin/orders/{order.id}/quote", **answer | {"lines.0.price": "x"})).status == 400
    assert (await seller.post_form(f"/admin/orders/{order.id}/quote", **answer)).status == 303
    assert 'value="1.20"' in (await seller.get(f"/admin/orders/{order.id}/quote")).text
    (email,) = await take_emails(shop)
    assert email["Subject"] == "Incomplete quote from The Mill"
    assert "has quoted €15.00" in get_text(email)
    page = await ada.page(sent.headers["Location"])
    assert "Not offered" in page.text
    (quote,) = [str(row["value"]) for row in input_elements(page) if row.get("name") == "quote"]
    ordered = await ada.submit(sent.headers["Location"], quote=quote, cost_center="Kitchen")
    page = await ada.page(ordered.headers["Location"])
    assert "€15.00" in page.text
    assert hidden_fields(page)["add"] == f"{mill}:10:w1"
    assert "1 of 1 quoted" in (await ada.page(f"{PATH}/rfqs")).text


async def test_approver_sees_that_a_request_repeats(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    await rita.post("/cart/checkout", await open_checkout(rita) | {"repeat": "2"})
    path = f"{PATH}/orders/1"
    assert "Every 2 weeks" in (await ada.page(path)).text
    await ada.submit(path, decision="rejected")
    assert "Every 2 weeks" not in (await ada.page(path)).text


@pytest.mark.parametrize("decision", ["rejected", "withdrawn"])
async def test_request_that_was_not_ordered_goes_back_into_the_cart(shop: RunningNode, decision: str) -> None:
    ada, rita = await set_up_company(shop)
    await rita.post("/cart/checkout", await open_checkout(rita))
    path = f"{PATH}/orders/1"
    assert "add" not in hidden_fields(await rita.page(path))
    await (ada if decision == "rejected" else rita).submit(path, decision=decision)
    page = await rita.page(path)
    assert "Add all to cart" in page.text
    assert hidden_fields(page)["add"] == f"{shop.node.context.member_id.hex()}:2:w1"
    await rita.post("/cart", hidden_fields(page))
    assert "Wheat flour" in (await rita.page("/cart")).text


async def test_purchase_is_bought_again_in_full_after_a_shortage(shop: RunningNode) -> None:
    ada, _rita = await set_up_company(shop)
    await ada.post("/cart/checkout", await open_checkout(ada))
    result = await shop.node.execute(ReportShortage(sku="w1", available=1))
    assert len(result.updated) == 1
    assert hidden_fields(await ada.page(f"{PATH}/orders/1"))["add"] == f"{shop.node.context.member_id.hex()}:2:w1"
