"""Changing accepted orders through two nodes: prices, consent, stock, documents and the accounting export."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import descriptions
from coopnode.shop.orders.batches.rpc_schemas import GetPickList, ReportShortage, UpdateOrders
from coopnode.shop.orders.rpc_schemas import CreateOrder, SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from tests.shop.orders.amending import LISTINGS, amend, pick_up, stock_shop
from tests.support.members import built_once
from tests.support.order_emails import render_seller_email
from tests.support.order_environment import OrderEnvironment, create_environment, run
from tests.support.rpc import rpc


@built_once
def create_stocked_shop(directory: Path) -> OrderEnvironment:
    """Anna has 100 of each listing. Shipping costs 5.95, is free from 100.00 and needs 10.00."""
    env = create_environment(directory)
    stock_shop(env)
    return env


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_stocked_shop(tmp_path)
    yield env
    env.net.close()


def answer(shop: OrderEnvironment, order: str, action: str = "accept_amendment") -> Any:
    pending = shop.view_order("bert", order)["pending_amendment"]
    return shop.send_event("bert", order, action, amendment=pending["id"])


def get_stock(shop: OrderEnvironment, sku: str) -> Decimal | int:
    context = shop.net["anna"].context
    stock = context.database.read(lambda tx: SellerTerms(tx, context, context.member_id).get_stock(sku))
    return Decimal(stock["quantity_milli"]) / 1_000


def list_totals(documents: list[Any]) -> list[int]:
    return [document["total"]["minor"] for document in documents]


def test_refund_covers_what_is_due_then_goods_then_shipping(shop: OrderEnvironment) -> None:
    order = shop.buy(("NET", 3), ("flour", 1))  # 11.89 + 2.50 + 5.95
    shop.send_event("anna", order, "confirm_payment", amount_minor=2_134)
    for amount_minor, total_minor in ((100, 2_034), (1, 2_033), (1_500, 533), (533, 0)):
        view = shop.send_event("anna", order, "refund", amount_minor=amount_minor)
        assert (view["total"]["minor"], view["balance_due"]["minor"]) == (total_minor, 0)


def test_refund_can_keep_the_price(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 1))
    shop.send_event("anna", order, "confirm_payment")
    request = {"order": order, "action": "refund", "data": {"amount_minor": 300}, "keep_price": True}
    assert shop.post.execute("anna", rpc(SubmitOrderAction), **request)["balance_due"]["minor"] == 300


@pytest.mark.parametrize("name", ["anna", "bert"])
def test_canceled_order_shows_no_shipping_fee(shop: OrderEnvironment, name: str) -> None:
    order = shop.buy(("PAN", 2))
    view = shop.send_event(name, order, "cancel")
    assert (view["shipping_method"]["fee"]["minor"], view["total"]["minor"]) == (0, 0)
    assert "5.95" not in render_seller_email(shop, order)


def test_shipping_fee_is_shown_until_everything_is_returned(shop: OrderEnvironment) -> None:
    order = shop.buy(("PAN", 2))
    shop.send_event("anna", order, "shipment")
    for fee_minor, total_minor in ((595, 1_785), (0, 0)):
        view = shop.send_event("anna", order, "receive_return", lines=[[0, 1]])
        assert (view["shipping_method"]["fee"]["minor"], view["total"]["minor"]) == (fee_minor, total_minor)


def test_partial_cancellation_loses_free_shipping(shop: OrderEnvironment) -> None:
    order = shop.buy(("BIG", 1), ("SCREW", 2))
    shop.send_event("bert", order, "cancel", lines=[[0, 1]])
    shop.send_event("bert", order, "cancel", lines=[[1, 1]])  # ends the first proposal, but not the reason for it
    view = shop.view_order("anna", order)
    assert (view["pending_amendment"]["total"]["after"]["minor"], view["next_action"]) == (598, "reject_amendment")
    assert "conditions of the shipping method" in str(view["warnings"])
    with pytest.raises(InvalidInputError, match="has not answered"):
        shop.send_event("anna", order, "shipment")
    assert shop.view_order("bert", order)["next_action"] == "accept_amendment"
    assert shop.list_orders("bert", side="buyer")["orders"][0]["unread_events"].count("amendment_proposal") == 2
    view = answer(shop, order)
    assert (view["total"]["minor"], view["shipping_method"]["fee"]["minor"]) == (598, 595)
    assert shop.view_order("anna", order)["next_action"] == "shipment"


def test_partial_cancellation_loses_the_quantity_price(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("TILE", 10), ("PAN", 1))
    listing = LISTINGS["PAN"] | {"price_minor": 2_000, "currency": "EUR", "tax_bp": 1_900}
    shop.net.run_operation("anna", rpc(AddListing), sku="PAN", listing=listing, quantity_milli=100_000)
    shop.send_event("bert", order, "cancel", lines=[[0, 6]])
    assert shop.view_order("bert", order)["pending_amendment"]["total"]["after"]["minor"] == 4 * 400 + 1_190
    view = shop.view_order("anna", order)
    assert "minimum quantity" in str(view["warnings"])
    shop.send_event("anna", order, "reject_amendment", amendment=view["pending_amendment"]["id"])
    view = shop.view_order("bert", order)
    assert (view["status"], view["total"]["minor"]) == ("accepted", 4 * 300 + 1_190), "the seller can waive it"


def test_declining_the_price_for_the_rest_cancels_it(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("TILE", 10))
    shop.send_event("bert", order, "cancel", lines=[[0, 6]])
    assert shop.view_order("bert", order)["pending_amendment"]["declining_cancels"]
    answer(shop, order, "reject_amendment")
    assert (shop.view_order("bert", order)["status"], get_stock(shop, "TILE")) == ("canceled", 100)


def test_sellers_own_cancellation_keeps_the_prices(shop: OrderEnvironment) -> None:
    order = shop.buy(("BIG", 1), ("PAN", 2))
    shop.send_event("anna", order, "cancel", lines=[[0, 1]])
    shop.send_event("bert", order, "cancel", lines=[[1, 1]])
    view = shop.view_order("anna", order)
    assert (view["pending_amendment"], view["total"]["minor"]) == (None, 1_190)


def test_goods_are_billed_by_final_weight(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("CHEESE", "0.35"))
    assert shop.view_order("bert", order)["total"]["minor"] == 872
    assert amend(shop, order, ("CHEESE", "0.372"))["total"]["minor"] == 926
    assert get_stock(shop, "CHEESE") == Decimal("99.628")
    assert amend(shop, order, ("CHEESE", "0.4"))["total"]["minor"] == 926
    assert answer(shop, order)["total"]["minor"] == 996
    assert list_totals(shop.send_event("anna", order, "invoice")["invoices"]) == [996]


@pytest.mark.parametrize(
    ("weight", "applied_minor", "accepted_minor"),
    [("0.52", 1_295, 2_485), ("0.5", 1_245, 2_435), ("0.7", 1_245, 2_933)],
)
def test_final_weight_keeps_a_pending_addition(
    shop: OrderEnvironment, weight: str, applied_minor: int, accepted_minor: int
) -> None:
    order = pick_up(shop, ("CHEESE", "0.5"))
    amend(shop, order, ("PAN", 1), reason="As you asked")
    view = amend(shop, order, ("CHEESE", weight))
    assert (view["total"]["minor"], view["pending_amendment"]["reason"]) == (applied_minor, "As you asked")
    assert get_stock(shop, "PAN") == 99
    assert answer(shop, order)["total"]["minor"] == accepted_minor


def test_final_weight_replaces_a_pending_weight(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("CHEESE", "0.5"))
    amend(shop, order, ("CHEESE", "0.7"))
    view = amend(shop, order, ("CHEESE", "0.52"))
    assert (view["total"]["minor"], view["pending_amendment"]) == (1_295, None)


def test_buying_again_ignores_shortages_substitutes_and_final_weights(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("CHEESE", "0.5"), ("PAN", 2), ("MILK", 6), ("NET", 1))
    run(shop, ReportShortage, sku="MILK", available=4)
    run(shop, ReportShortage, sku="NET", available=0)
    run(shop, ReportShortage, sku="PAN", available=1, substitute="SCREW")
    amend(shop, order, ("CHEESE", "0.52"))
    answer(shop, order, "accept_amendment")
    wanted = {sku: str(quantity) for sku, quantity in shop.view_order("bert", order)["wanted_items"]}
    assert wanted == {"CHEESE": "0.5", "PAN": "2", "MILK": "6", "NET": "1"}


def test_buying_again_follows_the_buyers_own_changes(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 2), ("NET", 1), ("SCREW", 9))
    amend(shop, order, ("PAN", 3), ("MILK", 6))
    answer(shop, order, "accept_amendment")
    amend(shop, order, ("BIG", 1))
    answer(shop, order, "reject_amendment")
    shop.send_event("bert", order, "cancel", lines=[[1, 1], [3, 2]])
    assert dict(shop.view_order("bert", order)["wanted_items"]) == {"PAN": 3, "SCREW": 9, "MILK": 4}
    shop.send_event("bert", order, "cancel")
    assert dict(shop.view_order("bert", order)["wanted_items"]) == {"PAN": 3, "SCREW": 9, "MILK": 4}


@pytest.mark.parametrize(("action", "total_minor"), [("accept_amendment", 1_298), ("reject_amendment", 1_295)])
def test_final_weight_keeps_an_offered_substitute(shop: OrderEnvironment, action: str, total_minor: int) -> None:
    order = pick_up(shop, ("CHEESE", "0.5"), ("PAN", 1))
    run(shop, ReportShortage, sku="PAN", available=0, substitute="SCREW")
    amend(shop, order, ("CHEESE", "0.52"))
    answer(shop, order, action)
    assert shop.view_order("bert", order)["total"]["minor"] == total_minor


@pytest.mark.parametrize(
    ("available", "action", "total_minor"),
    [(0, "accept_amendment", 2_745), (0, "reject_amendment", 2_000), ("0.2", "reject_amendment", 2_498)],
)
def test_confirming_weights_keeps_a_shortage(
    shop: OrderEnvironment, available: int | str, action: str, total_minor: int
) -> None:
    for sku, price_minor in (("HAM", 2_000), ("BRIE", 1_490)):
        run(shop, AddListing, sku=sku, listing=LISTINGS["CHEESE"] | {"price_minor": price_minor, "currency": "EUR"})
    order = pick_up(shop, ("CHEESE", "0.5"), ("HAM", 1))
    run(shop, ReportShortage, sku="CHEESE", available=available, substitute="BRIE")
    amend(shop, order, ("CHEESE", "0.5"), ("HAM", 1))
    answer(shop, order, action)
    assert shop.view_order("bert", order)["total"]["minor"] == total_minor


def test_confirming_weights_keeps_a_proposed_replacement(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("CHEESE", "0.5"))
    amend(shop, order, ("CHEESE", 0), ("PAN", 1))
    with pytest.raises(InvalidInputError, match="would not change"):
        amend(shop, order, ("CHEESE", "0.5"))
    assert answer(shop, order)["total"]["minor"] == 1_190


@pytest.mark.parametrize(("weight", "is_offered"), [("0.21", True), ("0.48", False), ("0.52", False)])
def test_goods_that_turn_up_need_no_substitute(shop: OrderEnvironment, weight: str, *, is_offered: bool) -> None:
    run(shop, AddListing, sku="BRIE", listing=LISTINGS["CHEESE"] | {"currency": "EUR"})
    order = pick_up(shop, ("CHEESE", "0.5"))
    run(shop, ReportShortage, sku="CHEESE", available="0.2", substitute="BRIE")
    amend(shop, order, ("CHEESE", weight))
    view = shop.view_order("bert", order)
    assert (str(view["lines"][0]["supplied"]), bool(view["pending_amendment"])) == (weight, is_offered)


@pytest.mark.parametrize(
    ("change", "accepted"),
    [
        (lambda shop, order: amend(shop, order, ("CHEESE", "0.52")), {"MILK": 6}),
        (lambda shop, order: amend(shop, order, prices={"MILK": 10, "PAN": 100}), {"MILK": 6}),
        (lambda shop, order: amend(shop, order, discount_minor=100), {"MILK": 6}),
        (lambda shop, _order: run(shop, ReportShortage, sku="MILK", available=4), {"MILK": 4}),
        (lambda shop, _order: run(shop, ReportShortage, sku="MILK", available=4, substitute="NET"), {"NET": 2}),
        (lambda shop, _order: run(shop, ReportShortage, sku="MILK", available=4, substitute="SCREW"), {"SCREW": 3}),
    ],
    ids=["weight", "price", "discount", "shortage", "other substitute", "same substitute"],
)
@pytest.mark.parametrize("action", ["accept_amendment", "reject_amendment"])
def test_offered_substitute_outlasts_the_sellers_other_changes(
    shop: OrderEnvironment, change: Any, accepted: dict[str, int], action: str
) -> None:
    order = pick_up(shop, ("CHEESE", "0.5"), ("PAN", 1), ("MILK", 6))
    run(shop, ReportShortage, sku="PAN", available=0, substitute="SCREW")
    change(shop, order)
    before = shop.view_order("bert", order)
    assert "without a substitute" not in str(before["history"])
    answer(shop, order, action)
    after = shop.view_order("bert", order)
    supplied = {line["sku"]: line["supplied"] for line in after["lines"]}
    assert supplied["PAN"] == get_stock(shop, "PAN") == 0
    if action == "accept_amendment":
        assert supplied.items() >= ({"SCREW": 1} | accepted).items()
        assert after["total"] == before["pending_amendment"]["total"]["after"]
    else:
        assert (after["pending_amendment"], get_stock(shop, "SCREW")) == (None, 100)


def test_correcting_a_phone_order_does_not_accept_its_substitute(shop: OrderEnvironment) -> None:
    order = run(shop, CreateOrder, items=[{"sku": "PAN", "quantity": 1}, {"sku": "NET", "quantity": 1}])["id"]
    run(shop, ReportShortage, sku="PAN", available=0, substitute="SCREW")
    assert amend(shop, order, prices={"NET": 10})["pending_amendment"] is not None


def test_final_weight_does_not_cost_free_shipping(shop: OrderEnvironment) -> None:
    order = shop.buy(("CHEESE", "4.1"))
    view = amend(shop, order, ("CHEESE", 4))
    assert (view["total"]["minor"], view["pending_amendment"], view["warnings"]) == (9_960, None, [])


def test_sellers_reduction_costs_neither_free_shipping_nor_a_quantity_price(shop: OrderEnvironment) -> None:
    order = shop.buy(("CHEESE", 3), ("TILE", 10))
    view = amend(shop, order, ("CHEESE", 2), ("TILE", 8))
    assert (view["total"]["minor"], view["pending_amendment"]) == (7_380, None)
    order = shop.buy(("BIG", 1))
    amend(shop, order, ("BIG", 0), ("PAN", 1))
    assert answer(shop, order)["total"]["minor"] == 1_190


@pytest.mark.parametrize("weights", [["0.5"], ["0.7"], ["0.52", "0.5"]])
def test_any_entered_weight_lets_the_order_ship_in_bulk(shop: OrderEnvironment, weights: list[str]) -> None:
    order = pick_up(shop, ("CHEESE", "0.5"))

    def hand_over() -> Any:
        return shop.post.execute("anna", rpc(UpdateOrders), orders=[order], action="deliver")["skipped"]

    assert "enter the weights" in str(hand_over())
    for weight in weights:
        if amend(shop, order, ("CHEESE", weight))["pending_amendment"]:
            assert "has not answered" in str(hand_over())
            answer(shop, order)
    assert not hand_over()


def test_goods_that_are_ready_can_be_weighed_until_the_handover(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("CHEESE", 2), ("MILK", 1))
    assert run(shop, UpdateOrders, orders=[order], action="ready")["updated"]
    assert shop.view_order("bert", order)["display_status"] == "ready"
    assert not run(shop, GetPickList)["items"]
    for weight, total_minor in (("1.9", 4_906), ("2.1", 5_404)):
        view = amend(shop, order, ("CHEESE", weight))
        assert (view["display_status"], view["total"]["minor"]) == ("ready", total_minor)
    run(shop, UpdateOrders, orders=[order], action="next")
    assert shop.view_order("bert", order)["display_status"] == "delivered"


def test_edit_puts_no_sold_out_product_back_on_sale(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 3), ("CHEESE", 9))
    run(shop, SetStock, sku="CHEESE", quantity_milli=0)
    for weight in ("9.4", "9.8", "9.1"):
        amend(shop, order, ("CHEESE", weight))
    amend(shop, order, ("PAN", 1), ("MILK", 100))
    run(shop, SetStock, sku="PAN", quantity_milli=0)
    amend(shop, order, ("PAN", 1), ("SCREW", 1))  # The milk was only held.
    answer(shop, order)
    assert [get_stock(shop, sku) for sku in ("CHEESE", "PAN", "MILK")] == [0, 0, 100]
    amend(shop, order, ("PAN", 0), restock=True)
    shop.send_event("bert", order, "cancel")
    assert [get_stock(shop, sku) for sku in ("CHEESE", "PAN")] == [Decimal("9.1"), 1]


def test_substitute_holds_stock_until_the_buyer_answers(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 2))
    amend(shop, order, ("PAN", 0), ("MILK", 6))
    assert (get_stock(shop, "PAN"), get_stock(shop, "MILK")) == (98, 94)
    answer(shop, order, "reject_amendment")
    assert (get_stock(shop, "PAN"), get_stock(shop, "MILK")) == (98, 100)
    amend(shop, order, ("PAN", 0), ("MILK", 6))
    assert answer(shop, order)["total"]["minor"] == 6 * (150 + 25)
    assert (get_stock(shop, "PAN"), get_stock(shop, "MILK")) == (100, 94)
    shop.send_event("anna", order, "shipment")
    shop.send_event("anna", order, "receive_return", lines=[[1, 2]], restock=False)
    assert get_stock(shop, "MILK") == 94
    shop.send_event("anna", order, "receive_return", lines=[[1, 1]])
    view = shop.send_event("anna", order, "receive_return", lines=[[2, 3]])  # the empty bottles
    assert (view["total"]["minor"], get_stock(shop, "MILK")) == (3 * 150, 95)


def test_automatic_documents_follow_a_new_quantity_price_and_free_shipping(shop: OrderEnvironment) -> None:
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), automatic=True)
    order = shop.buy(("TILE", 5))
    shop.send_event("anna", order, "shipment")
    amend(shop, order, discount_bp=1_000, reason="Late")
    amend(shop, order, ("TILE", 40))
    assert answer(shop, order)["total"]["minor"] == 40 * 300 - 200
    view = shop.send_event("anna", order, "shipment")
    assert list_totals(view["invoices"]) == [2_595, 1_475, 10_325]
    assert list_totals(view["credit_notes"]) == [200, 2_395]


def test_invalid_changes_are_explained(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 2))
    shop.send_event("anna", order, "shipment", lines=[[0, 1]])
    cases: dict[str, dict[str, Any]] = {
        "would not change": {"quantities": [["PAN", 2]]},
        "already shipped": {"quantities": [["PAN", 0]]},
        "whole units": {"quantities": [["PAN", "1.5"]]},
        "as a number": {"quantities": [["PAN", "NaN"]]},
        "Only 98 more": {"quantities": [["PAN", 101]]},
        "no product with": {"quantities": [["NONE", 1]]},
        "cannot be added": {"quantities": [["MILK", 0]]},
        "only once": {"quantities": [["MILK", 1], ["MILK", 2]]},
        "up to .*23.80": {"discount_minor": 2_381},
        "either as an amount": {"discount_bp": 10_001},
        "not in this order": {"discount_minor": 1, "discount_sku": "MILK"},
        "cannot be negative": {"shipping_fee_minor": -1},
    }
    for message, changes in cases.items():
        with pytest.raises(InvalidInputError, match=message):
            amend(shop, order, **changes)


@pytest.mark.parametrize(
    ("side", "kind"),
    [
        *(("seller", kind) for kind in ("accept_amendment", "reject_amendment", "expiry")),
        *(("buyer", kind) for kind in ("amend", "amendment_proposal", "reject_amendment", "expiry")),
    ],
)
def test_notification_has_a_text(side: str, kind: str) -> None:
    assert "2027-1" in descriptions.format_notification(kind, side, number="2027-1", name="Mill")


@pytest.mark.parametrize(("refund_minor", "total_minor"), [(1_190, 1_190), (1_390, 990)])
def test_refund_for_a_requested_return_is_not_due_again(
    shop: OrderEnvironment, refund_minor: int, total_minor: int
) -> None:
    order = pick_up(shop, ("PAN", 2))
    for action in ("confirm_payment", "shipment"):
        shop.send_event("anna", order, action)
    shop.send_event("bert", order, "request_return", lines=[[0, 1]])
    shop.send_event("anna", order, "refund", amount_minor=refund_minor)
    view = shop.send_event("anna", order, "receive_return", lines=[[0, 1]])
    assert (view["total"]["minor"], view["balance_due"]["minor"]) == (total_minor, 0)


@pytest.mark.parametrize(
    ("paid_minor", "weight", "is_held"), [(747, "0.32", False), (746, "0.32", True), (747, "0.5", True)]
)
def test_final_weight_alone_does_not_hold_up_a_prepaid_order(
    shop: OrderEnvironment, paid_minor: int, weight: str, *, is_held: bool
) -> None:
    shop.net.run_operation("anna", rpc(AddPaymentMethod), method={"kind": "transfer"})
    order = pick_up(shop, ("CHEESE", "0.3"))
    shop.send_event("anna", order, "confirm_payment", amount_minor=paid_minor)
    if amend(shop, order, ("CHEESE", weight))["pending_amendment"]:
        answer(shop, order)
    assert [shop.view_order(name, order)["is_awaiting_payment"] for name in ("anna", "bert")] == [is_held] * 2
    if not is_held:
        assert shop.send_event("anna", order, "shipment", status="ready")["balance_due"]["minor"] == 50


@pytest.mark.parametrize(("paid_minor", "refund_minor"), [(2_380, 1_190), (2_380, 300), (2_000, 300), (1_000, 0)])
def test_refund_ahead_of_a_return_is_not_asked_back(shop: OrderEnvironment, paid_minor: int, refund_minor: int) -> None:
    order = pick_up(shop, ("PAN", 2))
    shop.send_event("anna", order, "confirm_payment", amount_minor=paid_minor)
    shop.send_event("anna", order, "shipment", status="delivered")
    shop.send_event("anna", order, "invoice")
    before = shop.send_event("bert", order, "request_return", lines=[[0, 1]])["payment"]
    if refund_minor:
        shop.send_event("anna", order, "refund", amount_minor=refund_minor)
    for side in ("anna", "bert"):
        payment = shop.view_order(side, order)["payment"]
        assert payment["status"] == before["status"]
        assert (payment["amount_due"] or {"minor": 0})["minor"] == 2_380 - paid_minor


@pytest.mark.parametrize("canceled_by", ["anna", "bert", "amendment"])
@pytest.mark.parametrize("paid_pans", [2, 10])
def test_goodwill_outlasts_a_canceled_back_order(shop: OrderEnvironment, canceled_by: str, paid_pans: int) -> None:
    order = pick_up(shop, ("PAN", 10))
    shop.send_event("anna", order, "shipment", status="delivered", lines=[[0, 2]])
    shop.send_event("anna", order, "confirm_payment", amount_minor=paid_pans * 1_190)
    shop.send_event("anna", order, "refund", amount_minor=1_000)
    for canceled, left in ((3, 7), (5, 2)):
        if canceled_by == "amendment":
            amend(shop, order, ("PAN", left))
        else:
            shop.send_event(canceled_by, order, "cancel", lines=[[0, canceled]])
        assert shop.view_order("bert", order)["total"]["minor"] == left * 1_190 - 1_000
    assert shop.view_order("bert", order)["balance_due"]["minor"] == (2 - paid_pans) * 1_190
