"""The checkout page without JavaScript: addresses, contract partners, and what changes while the buyer types."""

from __future__ import annotations

import asyncio
import json
from datetime import date

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.shop.cart.checkout import SellerOrderDraft, check_out
from coopnode.shop.discounts.rpc_schemas import SetDiscountCode
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.legal.rpc_schemas import SetLegalText
from coopnode.shop.orders.batches.rpc_schemas import GetPickList
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import (
    ListDeliveryDays,
    RemoveShippingMethod,
    SetDeliveryDays,
    SetPickup,
    SetShippingMethod,
)
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.shop.cart.guest_shop import MILL
from tests.shop.cart.guest_shop import shop as shop
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import CUSTOMER, GuestBrowser, hidden_fields, input_elements, member_ids
from tests.support.html_pages import HtmlPage, parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.quick


PATH = "/cart/checkout"
RYE = {"title": "Rye", "price_minor": 200, "currency": "EUR", "unit": "KGM", "pack_milli": 2_000}
PARCEL = {"name": "Parcel", "fee_minor": 490, "currency": "EUR"}


async def open_checkout(shop: RunningNode, *lines: tuple[str, int]) -> tuple[GuestBrowser, dict[str, str]]:
    """Return a guest with the mill's products in their cart, and their completed form."""
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    await guest.add_to_cart(*((mill, sku, quantity) for sku, quantity in lines))
    return guest, hidden_fields(await guest.page(PATH)) | CUSTOMER


async def expect_review(guest: GuestBrowser, form: dict[str, str], status: int = 409) -> HtmlPage:
    """Submit the form, and check that it comes back with its entries and that nothing was ordered."""
    page = parse_page(await guest.post(PATH, form), status)
    assert {form["phone"], form["shipping_city"]} <= {field.get("value") for field in input_elements(page)}
    assert hidden_fields(page)["access_token"] == form["access_token"]
    assert (await guest.shop.perform(rpc(ListOrders)))["total"] == 0
    return page


async def list_totals(shop: RunningNode) -> list[int]:
    return [order["total"]["minor"] for order in (await shop.perform(rpc(ListOrders)))["orders"]]


async def test_changes_are_reviewed_before_anything_is_ordered(shop: RunningNode) -> None:
    guest, form = await open_checkout(shop, ("w1", 2), ("w500", 20))

    async def review(expected: str) -> None:
        page = await expect_review(guest, form)
        assert expected in page.text
        form.update(hidden_fields(page))

    await shop.perform(rpc(SetStock), sku="w500", quantity_milli=3_000)
    await review("Only 3 of 'Wheat flour")
    await shop.perform(rpc(SetStock), sku="w500", quantity_milli=0)
    await review("is no longer available and will not be ordered")
    flour = {"title": "Wheat flour, 1 kg", "currency": "EUR"}
    await shop.perform(rpc(AddListing), sku="w1", listing=flour | {"price_minor": 200})
    await review("Your total with The Mill is now €4.00 instead of €3.20")
    await shop.perform(rpc(SetLegalText), kind="terms", language="en", text="No returns.")
    await review("The Mill has changed their legal texts")
    await guest.add_to_cart(((await member_ids(shop))[MILL], "w1", 1))
    await review("Your cart has changed")

    await shop.perform(rpc(AddListing), sku="w1", listing=flour | {"price_minor": 150})
    await review("is now €4.50 instead of €6.00")
    assert (await guest.post(PATH, form)).status == 303
    assert await list_totals(shop) == [450]
    assert [item.sku for item in guest.cart.items] == ["w500"]


async def test_changes_that_do_not_raise_the_total_are_reviewed_too(shop: RunningNode) -> None:
    listing = dict(RYE)
    await shop.perform(rpc(AddListing), sku="rye", listing=listing, quantity_milli=50_000)
    await shop.perform(rpc(SetShippingMethod), **PARCEL)
    guest, form = await open_checkout(shop, ("rye", 1))

    async def review(expected: str) -> None:
        page = await expect_review(guest, form)
        assert expected in page.text
        form.update(hidden_fields(page))

    for name, value in {"title": "Bran", "pack_milli": 500, "weight_tolerance_bp": 1_000}.items():
        listing[name] = value
        await shop.perform(rpc(AddListing), sku="rye", listing=listing)
        await review("name, size or kind of 'Bran'")
    await shop.perform(rpc(SetShippingMethod), **PARCEL, days=[20, 30])
    await review("terms of The Mill have changed")
    await shop.perform(rpc(AddListing), sku="rye", listing=listing | {"price_minor": 300})
    await shop.perform(rpc(SetShippingMethod), **PARCEL | {"fee_minor": 390}, days=[20, 30])
    await review("terms of The Mill have changed")

    await shop.perform(rpc(SetStock), sku="rye", quantity_milli=40_000)
    pickup = {"shipping_method0": f"{(await member_ids(shop))[MILL]}:pick-up"}
    assert (await guest.post(PATH, form | pickup)).status == 303, "the page has offered this, and it costs less"
    assert await list_totals(shop) == [300]


async def test_api_orders_only_the_goods_of_its_estimate(shop: RunningNode) -> None:
    await shop.perform(rpc(AddListing), sku="rye", listing=RYE, quantity_milli=50_000)
    mill = (await member_ids(shop))[MILL]
    item = {"sku": "rye", "quantity": 1}
    estimate = await shop.request("POST", "/api/v1/cart/estimate", json={"items": [item | {"member": mill}]})
    (part,) = json.loads(estimate.text)["seller_carts"]
    order = {"member": mill, "items": [item], "max_total": part["total"], "goods": part["goods"]}
    for pack_milli, status in ((2_000, "accepted"), (500, "quoted")):
        await shop.perform(rpc(AddListing), sku="rye", listing=RYE | {"pack_milli": pack_milli})
        response = await shop.request("POST", "/api/v1/checkout", json={"orders": [order], "customer": {"name": "Gil"}})
        assert json.loads(response.text)["orders"][0]["status"] == status


async def test_payment_choice_stays_with_its_seller_when_another_drops_out(shop: RunningNode) -> None:
    guest, _form = await open_checkout(shop, ("w1", 2))
    await guest.add_to_cart(((await member_ids(shop))["Corner Shop"], "tin", 6))
    page = await guest.page(PATH)
    choice = [str(field["value"]) for field in input_elements(page) if field.get("name") == "payment_method1"][-1]
    await shop.perform(rpc(SetStock), sku="w1", quantity_milli=0)
    page = await expect_review(guest, hidden_fields(page) | CUSTOMER | {"payment_method1": choice})
    checked = {field["name"]: field["value"] for field in input_elements(page) if "checked" in field}
    assert checked["payment_method0"] == choice


async def test_delivery_is_priced_for_the_chosen_method_and_country(shop: RunningNode) -> None:
    await shop.perform(rpc(SetShippingMethod), name="Parcel", fee_minor=490, currency="EUR", countries=["CH"])
    guest, form = await open_checkout(shop, ("w1", 2))
    mill = (await member_ids(shop))[MILL]
    page = await expect_review(guest, form | {"shipping_method0": f"{mill}:pick-up", "update": "1"}, 200)
    assert "Total €3.20" in page.text

    form |= hidden_fields(page) | {"shipping_method0": f"{mill}:Parcel"}
    page = await expect_review(guest, form)
    assert "now €8.10 instead of €3.20" in page.text
    form |= hidden_fields(page)
    abroad = await expect_review(guest, form | {"shipping_country": "AT"})
    assert "outside the delivery area" in abroad.text.partition("Contact")[0]
    assert "no longer offers" not in abroad.text
    assert (await guest.post(PATH, form)).status == 303
    assert await list_totals(shop) == [810]


@pytest.mark.parametrize("is_corrected", [True, False])
async def test_mistyped_address_does_not_choose_pickup(shop: RunningNode, is_corrected: bool) -> None:
    await shop.perform(rpc(SetShippingMethod), **PARCEL, countries=["CH"])
    guest, form = await open_checkout(shop, ("w1", 2))
    mill = (await member_ids(shop))[MILL]
    typo = {"shipping_country": "AT"}
    page = await expect_review(guest, form | typo | {"shipping_method0": f"{mill}:Parcel", "update": "1"}, 200)
    assert "shipping_method0" not in {field["name"] for field in input_elements(page) if "checked" in field}
    form |= hidden_fields(page)
    await expect_review(guest, form | typo)

    answer = {} if is_corrected else typo | {"shipping_method0": f"{mill}:pick-up"}
    page = await expect_review(guest, form | answer | {"update": "1"}, 200)
    checked = {field["name"]: field["value"] for field in input_elements(page) if "checked" in field}
    assert checked["shipping_method0"] == f"{mill}:{'Parcel' if is_corrected else 'pick-up'}"


async def test_errors_are_shown_at_their_fields(shop: RunningNode) -> None:
    await shop.perform(rpc(SetShippingMethod), name="Parcel", fee_minor=490, currency="EUR")
    guest, form = await open_checkout(shop, ("w1", 2))
    wrong = {"name": " ", "email": "gil@", "shipping_street": "", "shipping_postcode": "600", "vat_id": "DE1"}
    page = await expect_review(guest, form | wrong, 400)
    assert {field["name"] for _tag, field in page.tags if field.get("aria-invalid")} == set(wrong)
    assert "'600' is not a postal code in Switzerland" in page.text
    page = await expect_review(guest, form | {"shipping_country": "US", "shipping_postcode": "10001"}, 400)
    assert "Choose your state or province" in page.text
    assert "NY" in page.attribute_values("option", "value")
    assert "Enter an email address or a phone" in (await expect_review(guest, form | {"phone": "1"}, 400)).text


async def test_double_click_on_the_last_items_orders_once(shop: RunningNode) -> None:
    await shop.perform(rpc(SetStock), sku="w1", quantity_milli=2_000)
    guest, form = await open_checkout(shop, ("w1", 2))
    cart = guest.cart_cookie
    responses = list(await asyncio.gather(guest.post(PATH, form), guest.post(PATH, form)))
    responses.append(await guest.post(PATH, form))
    guest.cart_cookie = cart  # a browser drops the response to the first click, with its cookies
    responses.append(await guest.post(PATH, form))
    assert {response.headers["Location"] for response in responses} == {f"/order/{form['access_token']}?remaining=0"}
    assert (await list_totals(shop), guest.cart.items) == ([320], ())


async def test_review_names_each_contract_partner(shop: RunningNode) -> None:
    await shop.perform(rpc(SetLegalText), kind="terms", language="de", text="AGB")
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 2), (members["Corner Shop"], "tin", 6))
    page = await guest.page(PATH)
    for text in ("Sold by The Mill", "Sold by Corner Shop", "not published legal", "Order with obligation to pay"):
        assert text in page.text
    assert f"/members/{members[MILL]}/terms" in page.attribute_values("a", "href")


@pytest.mark.parametrize("damage", [{"access_token": ""}, {"orders": "[{"}])
async def test_damaged_form_orders_nothing(shop: RunningNode, damage: dict[str, str]) -> None:
    guest, form = await open_checkout(shop, ("w1", 2))
    assert (await guest.post(PATH, form | damage)).status == 400
    assert await list_totals(shop) == []


async def test_pickup_day_is_chosen_at_checkout_and_asked_again_when_it_has_closed(shop: RunningNode) -> None:
    terms = {"method": "pick-up", "weekdays": [6], "cutoff_days": 0, "time_zone": "UTC", "hours": "9:00-13:00"}
    await shop.perform(rpc(SetDeliveryDays), **terms)
    days = [day["date"] for day in (await shop.perform(rpc(ListDeliveryDays)))["schedules"][0]["days"]]
    guest, form = await open_checkout(shop, ("w1", 2))
    mill = (await member_ids(shop))[MILL]
    form["shipping_method0"] = f"{mill}:pick-up"
    assert "Choose a day for your order with The Mill" in (await expect_review(guest, form)).text
    await shop.perform(rpc(SetDeliveryDays), **terms, closed=[days[1]])
    page = await expect_review(guest, form | {f"delivery_date_{mill}": days[1]})
    assert "The Mill no longer offers Sat" in page.text
    response = await guest.post(PATH, form | hidden_fields(page) | {f"delivery_date_{mill}": days[2]})
    day = date.fromisoformat(days[2])
    assert f"Sat, {day.day} {day:%b}" in (await guest.page(response.headers["Location"])).text


async def test_order_for_an_unavailable_day_is_placed_for_another_on_its_page(shop: RunningNode) -> None:
    await shop.perform(rpc(SetDeliveryDays), method="pick-up", weekdays=[6], time_zone="UTC")
    day = (await shop.perform(rpc(ListDeliveryDays)))["schedules"][0]["days"][1]["date"]
    context = shop.node.context
    token = "x" * 28
    guest = GuestBrowser(shop)
    draft = SellerOrderDraft(
        context.member_id, (("w1", 2),), PriceLimit(320, "EUR", "pick-up"), delivery_date="2020-01-04"
    )
    await shop.node.run_action(lambda tx: check_out(tx, context, token, [draft], {"name": "Gil"}, {}))
    page = await guest.page(f"/order/{token}")
    assert "Sat, 4 Jan 2020 is fully booked, or orders for it have closed" in page.text
    method = [field["value"] for field in input_elements(page) if field.get("name") == "shipping_method"][-1]
    form = hidden_fields(page) | {"action": "place_order", "shipping_method": str(method), "delivery_date": day}
    assert (await guest.post(f"/order/{token}", form)).status == 303
    assert (await shop.perform(rpc(GetPickList)))["dates"] == [day]


async def test_discount_code_in_the_cart_and_after_it_is_used_up(shop: RunningNode) -> None:
    await shop.perform(rpc(SetDiscountCode), code="SPRING", amount="1", max_uses=1)
    mill = (await member_ids(shop))[MILL]
    guests = [GuestBrowser(shop), GuestBrowser(shop)]
    forms = []
    for guest in guests:
        cart = {"item": f"{mill}:1:w1", "quantity": "2"}
        refused = await guest.post("/cart/update", cart | {"discount_code": "winter"})
        assert 'id="discount_code-error">This discount code is not valid' in refused.text
        assert 'value="winter"' in refused.text
        assert guest.cart.items[0].quantity == 2
        assert (await guest.post("/cart/update", cart | {"discount_code": "spring"})).status == 303
        forms.append(hidden_fields(await guest.page(PATH)) | CUSTOMER)
    assert (await guests[0].post(PATH, forms[0])).status == 303
    assert "SPRING has been used up" in parse_page(await guests[1].post(PATH, forms[1]), 409).text
    assert f'id="discount_code-error">{MILL}: The code SPRING has been used up' in (await guests[1].get("/cart")).text
    assert await list_totals(shop) == [220]


@pytest.mark.parametrize(
    ("terms", "expected"),
    [
        ({}, "“Bike” has a minimum order of €15.00. Add €5.00 of goods from The Mill."),
        ({"tax_included": False}, "“Bike” has a minimum order of €15.00 before tax. Add €7.00 of goods"),
        ({"minimum_minor": 1_001}, "Add €0.01 of goods"),
        ({"max_weight_g": 500}, "It may be too heavy or outside the delivery area."),
        ({"countries": ["CH"], "postcodes": ["9999"]}, "It may be too heavy or outside the delivery area."),
    ],
)
async def test_unmet_minimum_is_stated_if_buying_more_helps(
    shop: RunningNode, terms: dict[str, object], expected: str
) -> None:
    juice = {"title": "Juice", "price_minor": 500, "currency": "EUR", "tax_bp": 2_500}
    await shop.perform(rpc(AddListing), sku="juice", listing=juice | {"deposit_minor": 300, "weight_g": 1_000})
    await shop.perform(rpc(SetShippingMethod), **PARCEL)
    await shop.perform(rpc(SetPickup), is_off=True)
    guest, form = await open_checkout(shop, ("juice", 2))
    await shop.perform(rpc(SetShippingMethod), **PARCEL | {"name": "Bike", "minimum_minor": 1_500} | terms)
    await shop.perform(rpc(RemoveShippingMethod), name="Parcel")
    text = (await expect_review(guest, form)).text
    assert expected in text
    assert ("minimum order" in text) != ("cannot ship" in text)
    assert ("minimum order" in text) == ("Otherwise, these items will not be ordered." in text)
    if "postcodes" not in terms:
        assert expected in (await guest.page("/cart")).text


async def test_unmet_minimum_is_stated_beside_other_methods(shop: RunningNode) -> None:
    bike = {"name": "Bike", "fee_minor": 100, "currency": "EUR"}
    await shop.perform(rpc(SetShippingMethod), **PARCEL)
    await shop.perform(rpc(SetShippingMethod), **bike, minimum_minor=320)
    guest, form = await open_checkout(shop, ("w1", 2))
    assert "minimum order" not in (await guest.page("/cart")).text
    await shop.perform(rpc(SetShippingMethod), **bike, minimum_minor=500)
    expected = "“Bike” has a minimum order of €5.00. Add €1.80 of goods from The Mill."
    assert expected in (await guest.page("/cart")).text
    text = (await expect_review(guest, form)).text
    assert expected in text
    assert "no longer offers" not in text
    assert "will not be ordered" not in text


async def test_shop_without_pickup_says_where_it_does_not_deliver(shop: RunningNode) -> None:
    await shop.perform(
        rpc(SetShippingMethod), name="bike", fee_minor=100, currency="EUR", countries=["CH"], postcodes=["6003"]
    )
    await shop.perform(rpc(SetPickup), is_off=True)
    guest, form = await open_checkout(shop, ("w1", 2))
    assert "cannot ship this order" in (await expect_review(guest, form)).text
    form |= {"shipping_postcode": "6003"}
    form |= hidden_fields(parse_page(await guest.post(PATH, form | {"update": "1"})))
    assert (await guest.post(PATH, form)).status == 303
    assert await list_totals(shop) == [420]


async def test_guest_picks_up_at_a_stall_without_an_address(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    await admin.post_form("/admin/shipping/place", name="Market", address="Town Square\r\nStall 12")
    assert "Town Square, Stall 12" in parse_page(await admin.get("/admin/shipping")).text
    assert "Stall 12" in parse_page(await admin.get("/admin/shipping/place?name=Market")).text
    await shop.perform(rpc(SetPickup), is_off=True)
    guest, _ = await open_checkout(shop, ("w1", 2))
    page = await guest.page(PATH)
    assert "Pickup: Market" in page.text
    response = await guest.post(PATH, hidden_fields(page) | {"name": "Gil", "payment_method0": "pickup"})
    assert "Stall 12" in (await guest.page(response.headers["Location"])).text


async def test_form_submitted_twice_acts_once(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    path = await guest.buy(((await member_ids(shop))[MILL], "w1", 1))
    form = hidden_fields(await guest.page(path)) | {"action": "comment", "text": "Ring twice"}
    responses = [*await asyncio.gather(guest.post(path, form), guest.post(path, form)), await guest.post(path, form)]
    assert [response.status for response in responses] == [303] * 3
    page = await guest.page(path)
    assert page.text.count("Ring twice") == 1
    await guest.post(path, form | {"page_id": hidden_fields(page)["page_id"]})
    assert (await guest.page(path)).text.count("Ring twice") == 2, "a form from a new page is meant"


async def test_payment_at_the_door_goes_only_with_its_deliveries(shop: RunningNode) -> None:
    for name in ("van", "post"):
        await shop.perform(rpc(SetShippingMethod), name=name, fee_minor=0, currency="EUR", countries=["CH"])
    await shop.perform(rpc(AddPaymentMethod), method={"kind": "door", "shipping_methods": ["van"]})
    guest, form = await open_checkout(shop, ("w1", 2))
    mill = shop.node.context.member_id.hex()
    for name in ("post", "pick-up", "van"):
        form |= {"shipping_method0": f"{mill}:{name}", f"note_{mill}": "Gate 12\r\nMind the dog"}
        page = parse_page(await guest.post(PATH, form | {"update": "1"}))
        assert ("Pay at the door" in page.text) == (name == "van")
    await guest.post(PATH, form | hidden_fields(page) | {"payment_method0": "door"})
    order = await shop.perform(rpc(GetOrder), order=(await shop.node.execute(ListOrders())).orders[0].id)
    assert (order["next_action"], order["payment"]["method"]["kind"]) == ("shipment", "door")
    assert order["note"] == "Gate 12\nMind the dog"


async def test_holiday_that_begins_during_the_checkout_stops_it(shop: RunningNode) -> None:
    guest, form = await open_checkout(shop, ("w1", 2))
    admin = await log_in_admin(shop)
    await admin.post_form("/admin/shipping/holiday", first_day="2020-01-01", last_day="2099-01-01", message="At sea")
    assert "End the holiday" in parse_page(await admin.get("/admin/shipping/holiday")).text
    assert "through Thu, 1 Jan 2099. At sea" in (await expect_review(guest, form)).text
    product = await guest.get(f"/listing/{shop.node.context.member_id.hex()}/w1")
    assert ("At sea" in product.text, 'id="quantity"' in product.text) == (True, False)


async def test_page_for_several_shops_starts_with_a_summary(shop: RunningNode) -> None:
    listings = (await shop.json("/api/v1/listings?q=flour"))["listings"]
    skus = {listing["member"]: listing["sku"] for listing in listings} | {shop.node.context.member_id.hex(): "w1"}
    guest = GuestBrowser(shop)
    page = await guest.page(await guest.buy(*((member, sku, 1) for member, sku in skus.items())))
    references = {str(order_id)[:8].upper() for order_id in page.attribute_values("section", "id") if order_id}
    assert len(references) > 1
    summary = set(page.text[: page.text.index("Expected total")].split())
    numbers = {word for word in summary if word.endswith("-00001")}  # An accepted order goes by its number.
    assert len(numbers | (references & summary)) == len(references)


async def test_checkout_says_that_tax_is_still_to_be_added(shop: RunningNode) -> None:
    await shop.perform(rpc(SetInvoiceSettings), country="US", postcode="78701")
    await shop.perform(rpc(SetTaxRate), destination="US-TX", percent="6.25", name="State")
    await shop.perform(rpc(SetTaxRate), destination="US-TX", percent="2", name="Austin", postcode="787", priority=2)
    await shop.perform(rpc(SetShippingMethod), **PARCEL)
    await shop.perform(rpc(AddListing), sku="rye", listing=RYE | {"tax_included": False}, quantity_milli=9_000)
    guest, form = await open_checkout(shop, ("rye", 1))
    form |= {"update": "1", "shipping_country": "US", "shipping_region": "TX"}
    for postcode, is_final in (("78704", True), ("78664", False)):
        text = (await expect_review(guest, form | {"shipping_postcode": postcode}, 200)).text
        assert ("You will not be charged more" in text, "Tax is still to be added" in text) == (is_final, not is_final)
