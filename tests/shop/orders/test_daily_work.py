"""Discount codes, sale prices, orders that staff enter, corrections and the status that both sides see."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import msgpack
import pytest
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import format_period, parse_last_day_ms, parse_period_ms
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import (
    AddListing,
    ChangeStock,
    DuplicateProduct,
    GetInventoryItem,
    GetProductVariants,
    GetStockHistory,
    SaveProduct,
    SetSalePrice,
)
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import get_own_records
from coopnode.node.storage import Transaction
from coopnode.shop.cart.checkout import SellerOrderDraft, build_checkout_views, check_out
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes
from coopnode.shop.discounts.rpc_schemas import ListDiscountCodes, SetDiscount
from coopnode.shop.orders import late_movements
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.batches.rpc_schemas import GetPickList
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.loading import load_guest_contact
from coopnode.shop.orders.rpc_schemas import (
    CorrectCustomer,
    CreateOrder,
    EraseCustomerData,
    ListCustomers,
    SubmitOrderAction,
)
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import RemoveShippingMethod, SetPickup, SetShippingMethod
from tests.shop.imports.importing_shop import ImportingShop
from tests.shop.orders.amending import add_code
from tests.support.order_environment import ADDRESS, CUSTOMER, FLOUR, OrderEnvironment, create_environment, run
from tests.support.rpc import rpc


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


def enter(env: OrderEnvironment, quantity: int = 2, **fields: Any) -> Any:
    return run(env, CreateOrder, items=[{"sku": "flour", "quantity": quantity}], **fields)


def check_out_as_guest(
    env: OrderEnvironment, token: str, max_total_minor: int, key: bytes = b"", **fields: Any
) -> None:
    """Order two bags of flour on bert's site, without delivering the messages yet."""
    draft = SellerOrderDraft(
        env.net["anna"].member_id, (("flour", 2),), PriceLimit(max_total_minor, "EUR"), discount_key=key
    )
    context = env.net["bert"].context
    context.write(check_out, context, token, [draft], CUSTOMER | {"email": "clara@example.org"}, fields)


@pytest.mark.parametrize(
    ("terms", "total_minor"),
    [
        ({"percent": "10"}, 855),
        ({"amount": "1.01", "minimum": "9.50"}, 849),
        ({"amount": "50"}, 0),
        ({"percent": "10", "minimum": "9.51"}, 950),
        ({"percent": "10", "first_day": "2999-01-01"}, 950),
    ],
)
def test_code_lowers_the_order_and_its_invoice(env: OrderEnvironment, terms: dict[str, str], total_minor: int) -> None:
    order = env.buy(data={"discount_key": add_code(env, **terms)})
    assert env.view_order("bert", order)["total"]["minor"] == total_minor
    assert env.send_event("anna", order, "invoice")["invoices"][0]["total"]["minor"] == total_minor
    assert run(env, ListDiscountCodes)["codes"][0]["use_count"] == (total_minor < 950)


def test_code_is_paused_after_a_recovery_until_it_is_confirmed(env: OrderEnvironment) -> None:
    key = add_code(env, percent="100")
    context = env.net["anna"].context
    context.write(destinations.start_review, context, context.env)
    assert env.view_order("bert", env.buy(data={"discount_key": key}))["total"]["minor"] == 950
    paused = context.database.read(destinations.list_unconfirmed, context)
    assert ("Discount code SPRING", "100%") in [(str(item.label), item.detail) for item, *_ in paused.values()]
    context.write(destinations.decide, context, list(paused), [])
    assert env.view_order("bert", env.buy(data={"discount_key": key}))["total"]["minor"] == 0


def test_catalog_reveals_a_code_only_to_who_knows_it(env: OrderEnvironment) -> None:
    key = add_code(env, percent="10", last_day="2999-01-01")
    context = env.net["anna"].context
    [(name, value)] = context.write(get_own_records, context, "discount-code").items()
    assert b"SPRING" not in (name + value).upper()
    assert name.decode() == hashlib.sha256(key).hexdigest()
    data = msgpack.unpackb(value)["encrypted"]
    terms = msgpack.unpackb(ChaCha20Poly1305(key).decrypt(data[:12], data[12:], None))
    assert (terms["code"], terms["discount_bp"]) == ("SPRING", 1_000)

    def apply_afterward(tx: Transaction) -> None:
        seller = SellerTerms(tx, context, context.member_id)
        seller.now_ms = terms["until_ms"]
        codes.apply_code(seller, key, [], "EUR")

    with pytest.raises(InvalidInputError, match="has expired"):
        context.write(apply_afterward)
    with pytest.raises(InvalidInputError, match="exists already"):
        add_code(env, percent="50")


@pytest.mark.parametrize("auto_accept", [True, False])
def test_one_of_two_buyers_gets_the_last_use(env: OrderEnvironment, auto_accept: bool) -> None:
    context = env.net["anna"].context
    context.config = replace(context.config, auto_accept_orders=auto_accept)
    key = add_code(env, percent="10", max_uses=1)
    for token in "ab":
        check_out_as_guest(env, token, 450, key)
    env.post.deliver_all()
    winner, loser = sorted(env.list_orders("anna")["orders"], key=lambda order: order["total"]["minor"])
    assert (winner["total"]["minor"], winner["status"]) == (450, "accepted" if auto_accept else "ordered")
    assert (loser["total"]["minor"], loser["status"]) == (500, "quoted")
    assert "used up" in env.view_order("anna", loser["id"])["history"][-1]["text"]
    with pytest.raises(InvalidInputError, match="used up"):
        enter(env, discount_code="spring")
    env.send_event("anna", winner["id"], "cancel" if auto_accept else "reject", reason="Closed")
    assert enter(env, discount_code="spring")["total"]["minor"] == 450


def test_orders_beyond_the_unpaid_share_get_a_use_by_payment_and_never_exceed_the_limit(env: OrderEnvironment) -> None:
    key = add_code(env, percent="10", max_uses=2)
    for token in "abc":
        check_out_as_guest(env, token, 450, key)
    env.post.deliver_all()
    orders = sorted(env.list_orders("anna")["orders"], key=lambda order: order["status"])
    assert [order["status"] for order in orders] == ["accepted", "ordered", "ordered"]
    env.send_event("anna", orders[1]["id"], "confirm_payment")
    paid = env.view_order("anna", orders[1]["id"])
    assert (paid["status"], paid["total"]["minor"]) == ("accepted", 450)
    with pytest.raises(InvalidInputError, match="used up"):
        env.send_event("anna", orders[2]["id"], "accept")
    assert run(env, ListDiscountCodes)["codes"][0]["use_count"] == 2


def test_counter_sale_is_recorded_once_even_without_pickup(env: OrderEnvironment) -> None:
    run(env, SetPickup, is_off=True)
    run(env, AddPaymentMethod, method={"kind": "transfer"})
    first, again = (enter(env, 49, is_paid=True, is_handed_over=True, idempotency_key="k") for _ in range(2))
    assert (first["id"], first["status"], first["paid"]["minor"]) == (again["id"], "completed", 12_250)
    assert first["payment"]["method"]["kind"] == "pickup"
    assert run(env, GetInventoryItem, sku="flour")["quantity"] == "1"


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ({"quantity": 51}, "limited stock"),
        ({"shipping_method": "parcel"}, "needs a shipping address"),
        ({"shipping_method": "drone", "customer": CUSTOMER | {"phone": "041 111"}}, "not an available"),
        ({"payment_method": "gold"}, "not available"),
        ({"discount_code": "nothing"}, "no discount"),
    ],
)
def test_order_that_cannot_be_supplied_as_entered_leaves_nothing(
    env: OrderEnvironment, fields: Any, error: str
) -> None:
    with pytest.raises(InvalidInputError, match=error):
        enter(env, **fields)
    assert env.list_orders("anna")["total"] == 0
    assert enter(env, 50)["number"].endswith("00001")


def test_only_the_sellers_own_staff_are_trusted(env: OrderEnvironment) -> None:
    run(env, AddPaymentMethod, method={"kind": "transfer"})
    check_out_as_guest(env, "a", 500, entered_by_seller=True)
    env.post.deliver_all()
    assert env.view_order("anna", env.list_orders("anna")["orders"][0]["id"])["expires_at_ms"]
    order = enter(env, payment_method="transfer")
    assert order["expires_at_ms"] is None
    assert run(env, AmendOrder, order=order["id"], changes={"quantities": [["salt", 1]]})["total"]["minor"] == 600


def test_correction_reaches_the_buyer_but_does_not_redirect_another_sites_email(env: OrderEnvironment) -> None:
    check_out_as_guest(env, "a", 500)
    env.post.deliver_all()
    order = env.list_orders("anna")["orders"][0]["id"]
    run(
        env,
        CorrectCustomer,
        order=order,
        customer={"email": "new@example.org", "shipping_address": {"street": "Elm 1"}},
    )
    site = env.net["bert"].context
    [seen] = site.write(lambda tx: build_checkout_views(tx, site, CatalogReader(tx, site), "a"))
    assert seen.customer.shipping_address == PostalAddress(**ADDRESS | {"name": "Clara Muster", "street": "Elm 1"})
    assert env.list_orders("anna", query="new@example")["total"] == 1
    contact, _language = site.write(lambda tx: load_guest_contact(tx, site, bytes.fromhex(order)))
    assert contact.email == "clara@example.org"
    with pytest.raises(InvalidInputError, match="tax or the shipping rate"):
        run(env, CorrectCustomer, order=order, customer={"shipping_address": {"country": "AT"}})
    with pytest.raises(InvalidInputError, match="zip"):
        run(env, CorrectCustomer, order=order, customer={"shipping_address": {"zip": "8001"}})
    corrected = run(env, CorrectCustomer, order=order, customer={"phone": "0761 123456"}, remove=["email"])["customer"]
    assert (corrected.get("email"), corrected["phone"]) == (None, "0761 123456")
    assert env.list_orders("anna", query="new@example")["total"] == 0
    run(env, EraseCustomerData, order=order, force=True)
    assert env.view_order("anna", order)["customer"] == {}
    assert run(env, ListCustomers)["total"] == 0


def test_customer_history(env: OrderEnvironment) -> None:
    env.buy()
    for email in ("ann@example.org", "Ann@example.org", "joann@example.org"):
        enter(env, customer={"name": "Ann", "email": email})
    customers = {row["id"]: (row["order_count"], row["total"]["minor"]) for row in run(env, ListCustomers)["customers"]}
    assert customers == {
        "ann@example.org": (2, 1_000),
        "joann@example.org": (1, 500),
        env.net["bert"].member_id.hex(): (1, 950),
    }
    assert run(env, ListCustomers, q="JOANN")["total"] == 1
    assert env.list_orders("anna", customer="ann@example.org")["total"] == 2


def test_both_sides_see_one_status_and_unpaid_orders_need_confirming(env: OrderEnvironment) -> None:
    run(env, AddPaymentMethod, method={"kind": "transfer"})
    order = env.buy()

    def get_statuses() -> set[str]:
        rows = [*env.list_orders("anna")["orders"], *env.list_orders("bert", side="buyer")["orders"]]
        return {
            view["display_status"] for view in (*rows, env.view_order("anna", order), env.view_order("bert", order))
        }

    def get_pick_list_marks() -> set[bool]:
        return {row["is_awaiting_payment"] for item in run(env, GetPickList)["items"] for row in item["orders"]}

    assert get_statuses() == {"awaiting_payment"}
    assert get_pick_list_marks() == {True}
    for fields in ({}, {"shipment": 1}):
        with pytest.raises(InvalidInputError, match="not paid yet"):
            env.send_event("anna", order, "shipment", **fields)
    run(env, SubmitOrderAction, order=order, action="shipment", data={"lines": [[0, 1]]}, ship_unpaid=True)
    assert get_statuses() == {"partly_fulfilled"}
    env.send_event("anna", order, "confirm_payment")
    assert get_pick_list_marks() == {False}
    env.send_event("anna", order, "shipment", status="ready")
    assert get_statuses() == {"ready"}


def test_without_pickup_an_undeliverable_order_is_declined(env: OrderEnvironment) -> None:
    run(env, SetPickup, is_off=True)
    assert [method["name"] for method in env.view_order("bert", env.buy())["quote"]["shipping_methods"]] == ["parcel"]
    run(env, SetShippingMethod, name="parcel", fee_minor=0, currency="EUR", minimum_minor=5_000)
    assert "offers no pickup" in env.view_order("bert", env.buy())["history"][-1]["text"]
    with pytest.raises(InvalidInputError, match="at least one shipping method"):
        run(env, RemoveShippingMethod, name="parcel")


def test_sale_keeps_the_regular_price_and_its_tiers(env: OrderEnvironment) -> None:
    regular = FLOUR | {"price_tiers": [[10, 220]]}
    run(env, AddListing, sku="flour", listing=regular)
    run(env, SetSalePrice, sku="flour", price="2", last_day="2999-01-01")
    on_sale = FLOUR | {"price_minor": 200, "regular_price_minor": 250, "before_sale": [[1, 250], [10, 220]]}
    [variant] = run(env, GetProductVariants, sku="flour")["variants"]
    run(env, SaveProduct, variants=[{name: variant[name] for name in ("sku", "listing", "sale")}])
    assert run(env, GetInventoryItem, sku="flour")["listing"] == on_sale
    assert enter(env)["total"]["minor"] == 400
    assert run(env, DuplicateProduct, sku="flour", new_sku="rye")["price"]["minor"] == 250
    run(env, SetSalePrice, sku="flour")
    assert run(env, GetInventoryItem, sku="flour")["listing"] == regular
    assert run(env, SetSalePrice, sku="flour", price="2", first_day="2999-01-01")["price"]["minor"] == 250
    with pytest.raises(InvalidInputError, match="below the regular"):
        run(env, SetSalePrice, sku="flour", price="2.50")
    run(env, SetSalePrice, sku="flour", price="2")
    run(env, AddListing, sku="flour", listing=on_sale | {"price_minor": 210})
    assert run(env, GetInventoryItem, sku="flour")["listing"] == FLOUR | {"price_minor": 210}


def test_days_are_those_of_the_shops_zone() -> None:
    zone = ZoneInfo("Europe/Berlin")
    days = ("2027-03-28", "2027-03-28")
    from_ms, until_ms = parse_period_ms(*days, zone, 0)
    assert until_ms - from_ms == 23 * 3_600_000  # summer time begins
    assert format_period(from_ms, until_ms, zone) == days
    with i18n.use_zone(zone):
        assert i18n.format_datetime(from_ms) == "28 Mar 2027, 00:00 CET"
        assert i18n.format_date(parse_last_day_ms("2027-03-28", ZoneInfo("UTC"))) == "28 Mar 2027"
    assert parse_last_day_ms("2027-03-28", zone) == until_ms - 1


def test_fixed_code_carries_over_to_other_goods(env: OrderEnvironment) -> None:
    add_code(env, amount="1")
    order = enter(env, discount_code="spring")["id"]
    steps = [["flour", 1]], [["flour", 2]], [["flour", 0], ["salt", 6]]
    totals = [run(env, AmendOrder, order=order, changes={"quantities": rows})["total"]["minor"] for rows in steps]
    assert totals == [200, 400, 500]


def test_code_follows_changes_to_the_order(env: OrderEnvironment) -> None:
    key = add_code(env, percent="10", minimum="5")
    changes = {"quantities": [["flour", 4], ["salt", 1]]}
    assert (
        run(env, AmendOrder, order=enter(env, discount_code="spring")["id"], changes=changes)["total"]["minor"] == 990
    )
    order = env.buy(("flour", 2), data={"discount_key": key})
    env.send_event("bert", order, "cancel", lines=[[0, 1]])
    view = env.view_order("anna", order)
    assert view["pending_amendment"]["total"]["after"]["minor"] == 250
    assert "below the minimum" in str(view["warnings"])
    run(env, SetDiscount, name="Members", percent="20")
    assert env.view_order("anna", env.buy(("flour", 4), data={"discount_key": key}))["total"]["minor"] == 800


def test_order_is_found_as_people_quote_it(env: OrderEnvironment) -> None:
    env.buy()
    number = enter(env, customer={"name": "Gil Müller", "phone": "+49 761 123456"})["number"]
    for query in ("+49761123456", "0761 123456", "Müller, Gil", "MUELLER", "muller", f"#{number}", "€5.00", "5,00 EUR"):
        assert [order["number"] for order in env.list_orders("anna", query=query)["orders"]] == [number], query


@pytest.mark.parametrize(
    ("action", "quantity", "total_minor"), [("cancel", 1, 6_750), ("cancel", 8, 2_000), ("accept", 2, 2_000)]
)
def test_goods_that_the_seller_removes_cost_no_freight(
    env: OrderEnvironment, action: str, quantity: int, total_minor: int
) -> None:
    run(env, AddListing, sku="sand", listing=FLOUR | {"weight_g": 1_000}, quantity_milli=99_000)
    run(env, SetShippingMethod, name="truck", fee_minor=1_500, currency="EUR", weight_rates=[[5_000, 4_500]])
    limit = {"max_total_minor": 99_000, "currency": "EUR", "shipping_method": "truck"}
    thread = env.buy(("sand", 90 if action == "accept" else 10), price_limit=limit)  # 90 unpaid ones have to wait
    env.send_event("anna", thread, action, lines=[[0, quantity]])
    assert env.view_order("bert", thread)["total"]["minor"] == total_minor


def test_goods_on_credit_need_attention_until_they_are_invoiced(env: OrderEnvironment) -> None:
    order = enter(env, payment_method="invoice", is_handed_over=True, customer=CUSTOMER | {"phone": "041 111"})
    assert order["next_action"] == "invoice"
    assert run(env, SubmitOrderAction, order=order["id"], action="invoice")["next_action"] == ""
    order = enter(env, is_handed_over=True)
    assert run(env, SubmitOrderAction, order=order["id"], action="complete")["next_action"] == "invoice"
    assert run(env, SubmitOrderAction, order=order["id"], action="confirm_payment")["next_action"] == ""


def test_staff_can_sell_goods_that_the_stock_lacks(env: OrderEnvironment) -> None:
    for quantity, left in ((10, "40"), (41, "0"), (2, "0")):
        assert enter(env, quantity, correct_stock=True)["number"]
        assert run(env, GetInventoryItem, sku="flour")["quantity"] == left


@pytest.mark.parametrize(("minutes_ago", "left"), [(3, "47"), (1, "44")])
def test_counter_sale_with_a_stated_time_is_deducted_only_if_it_followed_the_count(
    env: OrderEnvironment, minutes_ago: int, left: str
) -> None:
    env.net.clock.tick(minutes=2)
    run(env, ChangeStock, changes=[{"sku": "flour", "quantity_milli": 47_000}])
    env.net.clock.tick(minutes=2)
    enter(env, 3, is_handed_over=True, occurred_at_ms=env.net["anna"].context.env.now_ms() - minutes_ago * 60_000)
    assert run(env, GetInventoryItem, sku="flour")["quantity"] == left


def receive_flour(env: OrderEnvironment, quantity: int) -> str:
    """Book a goods receipt, and return the quantity for sale."""
    run(env, ChangeStock, changes=[{"sku": "flour", "delta_milli": quantity * 1_000, "reason": "receipt"}])
    return str(run(env, GetInventoryItem, sku="flour")["quantity"])


@pytest.mark.parametrize(("quantities", "left"), [([10], "50"), ([53], "7"), ([53, 4], "3"), ([50, 20], "0")])
def test_goods_receipt_covers_back_orders_first(env: OrderEnvironment, quantities: list[int], left: str) -> None:
    for quantity in quantities:
        assert enter(env, quantity, is_backorder=True)["number"]
    assert receive_flour(env, 10) == left


@pytest.mark.parametrize("is_handed_over", [False, True])
def test_goods_that_are_here_can_be_sold_beside_a_back_order(env: OrderEnvironment, is_handed_over: bool) -> None:
    enter(env, 53, is_backorder=True)
    assert enter(env, 1, correct_stock=True, is_handed_over=is_handed_over)["number"]
    assert receive_flour(env, 10) == "6"


@pytest.mark.parametrize(("quantity", "left"), [(45, "5"), (50, "0"), (53, "0")])
def test_selling_the_goods_of_an_unpacked_order_creates_no_stock(
    env: OrderEnvironment, quantity: int, left: str
) -> None:
    unpacked = env.buy(("flour", 10))
    with pytest.raises(InvalidInputError, match="40 available, and 10 more sold"):
        enter(env, quantity, is_handed_over=True)
    enter(env, quantity, is_handed_over=True, correct_stock=True)
    (demand,) = run(env, GetPickList)["items"][0]["orders"]
    assert demand["backordered"] == min(10, quantity - 40)
    env.send_event("anna", unpacked, "cancel")
    assert run(env, GetInventoryItem, sku="flour")["quantity"] == left


def test_back_order_keeps_the_deficit_of_one_that_is_marked_ready(env: OrderEnvironment) -> None:
    order = enter(env, 53, is_backorder=True)
    run(env, SubmitOrderAction, order=order["id"], action="shipment", data={"status": "ready"})
    enter(env, 4, is_backorder=True)
    assert receive_flour(env, 10) == "3"


def test_canceled_back_order_restocks_only_what_was_there(env: OrderEnvironment) -> None:
    order = enter(env, 53, is_backorder=True)
    run(env, SubmitOrderAction, order=order["id"], action="cancel")
    assert receive_flour(env, 10) == "60"


def test_back_order_is_one_movement_and_is_marked_on_the_pick_list(env: OrderEnvironment) -> None:
    def list_movements() -> list[str]:
        return [movement["reason"] for movement in run(env, GetStockHistory, sku="flour")["movements"]]

    def list_backordered() -> list[object]:
        return [order["backordered"] for order in run(env, GetPickList)["items"][0]["orders"]]

    before = list_movements()
    for quantity in (10, 43, 4):
        env.net.clock.tick()  # Orders of the same millisecond are listed in any order.
        enter(env, quantity, is_backorder=True)
    assert sorted(list_movements()) == sorted([*before, "sale", "sale", "sale"])
    assert list_backordered() == [0, 3, 4]
    receive_flour(env, 5)
    assert list_backordered() == [0, 0, 2]


@pytest.mark.parametrize(("quantity", "left"), [(45, "15"), (53, "7")])
def test_back_order_leaves_reserved_goods_to_their_quote(env: OrderEnvironment, quantity: int, left: str) -> None:
    quote = env.buy(("flour", 10), price_limit=None)
    with pytest.raises(InvalidInputError, match="flour"):
        enter(env, quantity)
    enter(env, quantity, is_backorder=True)
    env.send_event("bert", quote, "place_order")
    env.send_event("anna", quote, "accept")  # It is unpaid, and now a large part of the stock.
    assert receive_flour(env, 20) == left


def test_back_order_does_not_revive_a_reservation_of_lost_goods(env: OrderEnvironment) -> None:
    quote = env.buy(("flour", 10), price_limit=None)
    run(env, ChangeStock, changes=[{"sku": "flour", "quantity_milli": 5_000}])
    enter(env, 20, is_backorder=True)
    env.send_event("bert", quote, "place_order")
    assert env.view_order("anna", quote)["status"] == "quoted"


@pytest.mark.parametrize("field", ["correct_stock", "is_handed_over"])
def test_back_order_excludes_goods_that_are_here(env: OrderEnvironment, field: str) -> None:
    with pytest.raises(InvalidInputError, match="cannot already be here"):
        enter(env, 53, is_backorder=True, **{field: True})
    assert receive_flour(env, 10) == "60"


def test_count_from_before_a_corrected_sale_includes_the_found_goods(env: OrderEnvironment) -> None:
    counted_at_ms = env.net["anna"].context.env.now_ms() + 1
    env.net.clock.tick()
    enter(env, 53, is_handed_over=True, correct_stock=True)
    count = {"sku": "flour", "quantity_milli": 70_000, "reason": "count"}
    (level,) = run(env, ChangeStock, changes=[count], counted_at_ms=counted_at_ms)["levels"]
    assert level["quantity_milli"] == 17_000


def pass_time(env: OrderEnvironment) -> int:
    """Let some time pass, and return a moment within it."""
    at_ms = env.net["anna"].context.env.now_ms() + 1
    env.net.clock.tick()
    return at_ms


def receive_flour_late(env: OrderEnvironment, quantity: int, at_ms: int) -> int:
    """Book a backdated goods receipt, and return the quantity for sale."""
    receipt = {"sku": "flour", "delta_milli": quantity * 1_000, "reason": "receipt"}
    (level,) = run(env, ChangeStock, changes=[receipt], counted_at_ms=at_ms, skip_outdated=True)["levels"]
    left = int(run(env, GetInventoryItem, sku="flour")["quantity"])
    assert level["quantity_milli"] == left * 1_000
    return left


@pytest.mark.parametrize(("quantities", "left"), [([20], [17]), ([2], [0]), ([2, 20, 5], [0, 19, 24])])
def test_receipt_from_before_a_corrected_sale_includes_the_found_goods(
    env: OrderEnvironment, quantities: list[int], left: list[int]
) -> None:
    received_ms = pass_time(env)
    enter(env, 53, is_handed_over=True, correct_stock=True)
    assert [receive_flour_late(env, quantity, received_ms) for quantity in quantities] == left


def test_receipt_explains_only_the_goods_that_were_found_after_it(env: OrderEnvironment) -> None:
    times_ms = []
    for quantity in (53, 4):
        times_ms.append(pass_time(env))
        enter(env, quantity, is_handed_over=True, correct_stock=True)
    assert receive_flour_late(env, 1, pass_time(env)) == 1
    assert receive_flour_late(env, 10, times_ms[1]) == 1 + 10 - 4
    assert receive_flour_late(env, 10, times_ms[0]) == 50 - 53 - 4 + 21


def test_found_goods_are_taken_back_once_by_a_late_count_and_a_late_receipt(env: OrderEnvironment) -> None:
    counted_at_ms = pass_time(env)
    received_ms = pass_time(env)
    enter(env, 53, is_handed_over=True, correct_stock=True)
    count = {"sku": "flour", "quantity_milli": 40_000, "reason": "count"}
    run(env, ChangeStock, changes=[count], counted_at_ms=counted_at_ms, skip_outdated=True)
    assert receive_flour_late(env, 20, received_ms) == 40 + 20 - 53


def test_return_from_before_a_corrected_sale_includes_the_found_goods(env: OrderEnvironment) -> None:
    order = enter(env, 5, is_handed_over=True)
    returned_ms = pass_time(env)
    enter(env, 48, is_handed_over=True, correct_stock=True)
    request = {"order": order["id"], "action": "receive_return", "data": {"lines": [[0, 5]]}}

    def receive_return(tx: Transaction, context: NodeContext) -> None:
        with late_movements.track_goods(tx, context, returned_ms, {"flour": 0}):
            rpc(SubmitOrderAction)(tx, context, **request)

    env.net.run_operation("anna", receive_return)
    assert run(env, GetInventoryItem, sku="flour")["quantity"] == "2"


def test_import_asks_before_it_offers_sold_goods_again(env: OrderEnvironment) -> None:
    shop = ImportingShop(env.net)
    order = enter(env, 10)
    assert shop.import_text("sku,quantity\nflour,39\n").is_imported
    for status in ("ready", "delivered"):
        for text in ("sku,quantity\nflour,50\n", "sku,title,price,quantity\nflour,Flour,2.50,50\n"):
            assert "sold twice" in str(shop.import_text(text).questions[0])
        assert shop.import_text("sku,quantity\nflour,50\n").is_routine
        assert not shop.import_text("sku,price,quantity\nflour,999,50\n").is_routine
        run(env, SubmitOrderAction, order=order["id"], action="shipment", data={"shipment": 1, "status": status})
    assert "sold twice" in str(shop.import_text("sku,quantity\nflour,50\n").questions[0]), "this morning's export"
    env.net.clock.tick(25 * 60)
    assert shop.import_text("sku,quantity\nflour,50\n").is_imported


@pytest.mark.parametrize("method", ["cash", "card", "check"])
def test_counter_sale_records_how_it_was_paid(env: OrderEnvironment, method: str) -> None:
    with pytest.raises(InvalidInputError, match="Confirm that the customer has paid"):
        enter(env, 1, paid_by=method)
    order = enter(env, 1, is_paid=True, is_handed_over=True, paid_by=method)
    order = run(env, SubmitOrderAction, order=order["id"], action="refund", data={"amount_minor": 50})
    assert [row["method"] for row in order["payment"]["transactions"]] == [method, method]


def test_completed_pickup_stays_on_the_list_until_it_is_paid(env: OrderEnvironment) -> None:
    order = run(env, CreateOrder, items=[{"sku": "flour", "quantity": 1}])["id"]
    run(env, SubmitOrderAction, order=order, action="shipment", data={"status": "ready"}, side="seller")
    run(env, SubmitOrderAction, order=order, action="invoice", side="seller")
    completed = run(env, SubmitOrderAction, order=order, action="complete", side="seller")
    assert completed["next_action"] == "confirm_payment"
    assert run(env, SubmitOrderAction, order=order, action="confirm_payment", side="seller")["next_action"] == ""


@pytest.mark.parametrize(("quantity", "correct_stock", "left"), [(45, False, "5"), (45, True, "5"), (53, True, "0")])
def test_counter_sale_comes_before_a_quote(
    env: OrderEnvironment, quantity: int, correct_stock: bool, left: str
) -> None:
    quote = env.buy(("flour", 10), price_limit=None)
    assert enter(env, quantity, is_handed_over=True, correct_stock=correct_stock)["number"]
    env.send_event("bert", quote, "place_order")
    assert env.view_order("anna", quote)["status"] in ("quoted", "rejected")
    assert run(env, GetInventoryItem, sku="flour")["quantity"] == left


def test_counter_sale_takes_goods_of_a_waiting_order_only_with_a_correction(env: OrderEnvironment) -> None:
    context = env.net["anna"].context
    context.config = replace(context.config, auto_accept_orders=False)
    assert env.view_order("anna", env.buy(("flour", 10)))["status"] == "ordered"
    with pytest.raises(InvalidInputError, match="flour"):
        enter(env, 45, is_handed_over=True)
    enter(env, 45, is_handed_over=True, correct_stock=True)
    assert run(env, GetInventoryItem, sku="flour")["quantity"] == "5"
