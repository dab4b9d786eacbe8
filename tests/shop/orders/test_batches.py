"""A day's orders together: the order query, its lists, bulk actions, moved days and shortages."""

from __future__ import annotations

import csv
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.permissions import Permission
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.stock_ledger import load_quantity
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.operations import load_document
from coopnode.shop.orders import indexing, sending
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.batches.rpc_schemas import (
    BulkStep,
    GetDeliveryList,
    GetPickList,
    ReportShortage,
    UpdateOrders,
)
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.rpc_schemas import CloseOrder, EraseCustomerData, SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import ListDeliveryDays, SetHoliday
from tests.shop.shipping.schedules import set_days, set_time
from tests.support.offline_cli import open_offline_cli
from tests.support.order_environment import OrderEnvironment, create_environment, run

TUESDAY = "2027-03-02"
FRIDAY = "2027-03-05"
SATURDAY = "2027-03-06"


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    set_time(environment, "2027-03-01 10:00Z")
    set_days(environment)
    run(environment, AddPaymentMethod, method={"kind": "pickup"})
    yield environment
    environment.net.close()


@pytest.fixture
def orders(shop: OrderEnvironment) -> list[str]:
    """Deliveries on Tuesday and Friday, and a pickup."""
    first = shop.buy(("flour", 3), note="=Ring twice")
    shop.net.clock.tick()
    second = shop.buy(("flour", 4), ("salt", 1), data={"delivery_date": FRIDAY})
    shop.net.clock.tick()
    limit = {"max_total_minor": 500, "currency": "EUR", "shipping_method": "pick-up"}
    return [first, second, shop.buy(("flour", 2), price_limit=limit)]


def find(shop: OrderEnvironment, **query: Any) -> list[str]:
    return [order["id"] for order in shop.list_orders("anna", sort="date", **query)["orders"]]


def update(shop: OrderEnvironment, action: str, **fields: Any) -> list[str]:
    return [order["id"] for order in run(shop, UpdateOrders, action=action, **fields)["updated"]]


def test_query_finds_orders_of_an_earlier_release_and_forgets_erased_places(
    shop: OrderEnvironment, orders: list[str]
) -> None:
    shop.net["anna"].context.database.write(lambda tx: tx.connection.execute("DELETE FROM sale_index"))
    indexing._FULLY_INDEXED.clear()
    shop.net.run_operation("anna", indexing.index_earlier_sales)
    assert find(shop, date=FRIDAY) == find(shop, sku="salt") == find(shop, query=orders[1][:8].upper()) == [orders[1]]
    assert find(shop, method="Parcel") == find(shop, place="LUCERNE") == find(shop, place="60") == orders[:2]
    assert find(shop, place="00") == find(shop, sku="sal") == find(shop, date=FRIDAY, method="pickup") == []
    run(shop, EraseCustomerData, order=orders[0], force=True)
    assert find(shop, place="60") == [orders[1]]
    assert shop.view_order("anna", orders[0])["note"] == ""


def test_each_order_takes_its_own_next_step(shop: OrderEnvironment, orders: list[str]) -> None:
    assert update(shop, "ship", date=TUESDAY) == orders[:1]
    assert update(shop, "next") == orders
    assert [shop.view_order("bert", order)["display_status"] for order in orders] == ["delivered", "shipped", "ready"]
    assert {stop["id"] for stop in run(shop, GetDeliveryList)["stops"]} == set(orders[1:])
    assert update(shop, "next") == orders[1:], "it never records money"
    assert update(shop, "confirm-payment", method="parcel") == orders[:2]
    assert update(shop, "confirm-payment") == orders[2:]
    assert update(shop, "next") == orders
    assert [shop.view_order("bert", order)["paid"]["minor"] for order in orders] == [750, 1_100, 500]
    assert update(shop, "cancel", orders=["nonsense"], text="No") == update(shop, "cancel", text="No") == []
    shop.send_event("bert", orders[0], "request_return", lines=[[0, 1]])
    assert update(shop, "receive-return") == update(shop, "refund") == orders[:1]
    assert shop.view_order("bert", orders[0])["refunded"]["minor"] == 250


def test_only_the_seller_moves_an_order(shop: OrderEnvironment, orders: list[str]) -> None:
    def comment(tx: Transaction, context: NodeContext, side: OrderSide, day: object) -> None:
        body = {"event": "comment", "text": "Hello", "delivery_date": day}
        sending.send_event(MessageBox(tx, context), load_order(tx, bytes.fromhex(orders[1])), side, body)

    version = shop.view_order("anna", orders[1])["version"]
    assert update(shop, "move", date=FRIDAY, new_date=SATURDAY, text="Snow.") == [orders[1]]
    assert shop.view_order("bert", orders[1])["history"][-1]["text"].endswith("Sat, 6 Mar 2027. Snow.")
    shop.post.execute("bert", comment, side=OrderSide.BUYER, day=TUESDAY)
    for malformed in (20270307, "2027-02-30", [FRIDAY]):
        shop.post.execute("anna", comment, side=OrderSide.SELLER, day=malformed)
    assert shop.view_order("bert", orders[1])["delivery_date"] == SATURDAY
    assert shop.view_order("anna", orders[1])["version"] == version + 1, "only the move is a change"
    assert (find(shop, date=FRIDAY), find(shop, date=SATURDAY)) == ([], [orders[1]])
    days = run(shop, ListDeliveryDays)["schedules"][0]["days"]
    assert [day["date"] for day in days if day["order_count"]] == [TUESDAY, SATURDAY]


@pytest.mark.parametrize(("keep_selling", "stock_milli"), [(False, 0), (True, 41_000)])
def test_shortage_serves_the_earliest_orders_and_restocks_nothing(
    shop: OrderEnvironment, orders: list[str], keep_selling: bool, stock_milli: int
) -> None:
    for expected in (2, 0):
        result = run(shop, ReportShortage, sku="flour", available="4.5", keep_selling=keep_selling)
        assert len(result["updated"]) == expected
    assert [shop.view_order("bert", order)["total"]["minor"] for order in orders] == [750, 350, 0]
    context = shop.net["anna"].context
    stock = context.database.read(lambda tx: SellerTerms(tx, context, context.member_id).get_stock("flour"))
    assert stock["quantity_milli"] == stock_milli
    for sku, available in (("", 0), ("flour", -1)):
        with pytest.raises(InvalidInputError):
            run(shop, ReportShortage, sku=sku, available=available)


def test_commands_share_the_query(shop: OrderEnvironment, orders: list[str], tmp_path: Path) -> None:
    anna = open_offline_cli(shop.net, "anna")
    assert FRIDAY in anna.invoke("order", "days").stdout
    assert "Note on 2027-00001: =Ring twice" in anna.invoke("order", "pick-list", "--date", TUESDAY).stdout
    assert "To collect: 5.00 EUR" in anna.invoke("order", "delivery-list", "--method", "pick-up").stdout
    anna.invoke("order", "delivery-list", "--date", TUESDAY, "--csv", str(tmp_path / "van.csv"))
    (row,) = csv.DictReader((tmp_path / "van.csv").read_text("utf-8-sig").splitlines())
    assert (row["street"], row["note"], row["to_collect"]) == ("Mill Lane 3", "'=Ring twice", "7.50")
    anna.invoke("order", "packing-slips", str(tmp_path / "slips"), "--method", "parcel")
    assert len(list((tmp_path / "slips").glob("*.pdf"))) == 2
    assert "Updated 1 order." in anna.invoke("order", "shortage", "salt", "0").stdout
    assert anna.invoke("order", "bulk", "ready").exit_code != 0, "it asks first"
    lines = anna.invoke("order", "bulk", "ready", "--yes").stdout.splitlines()
    assert lines[:2] == ["Updated 1 order.", "Skipped 2027-00001: It is not picked up. Mark it as shipped instead."]


def test_bulk_without_matches_asks_nothing(shop: OrderEnvironment) -> None:
    result = open_offline_cli(shop.net, "anna").invoke("order", "bulk", "cancel", "--text", "Closed.")
    assert (result.exit_code, result.stdout) == (0, "Updated 0 orders.\n")


def test_only_moving_a_whole_day_closes_it(shop: OrderEnvironment, orders: list[str]) -> None:
    assert update(shop, "move", orders=[orders[0]], new_date=SATURDAY) == [orders[0]]
    assert update(shop, "move", date=FRIDAY, new_date=SATURDAY) == [orders[1]]
    assert list(run(shop, ListDeliveryDays)["schedules"][0]["closed"]) == [FRIDAY]


def test_waiting_orders_are_listed_moved_and_cut(shop: OrderEnvironment) -> None:
    set_days(shop, capacity=3)
    orders = []
    for _ in range(3):
        orders.append(shop.buy(("flour", 2)))
        shop.net.clock.tick()
    run(shop, SetHoliday, first_day=SATURDAY, last_day=SATURDAY)
    assert run(shop, UpdateOrders, action="move", new_date=SATURDAY)["warning"]
    assert run(shop, GetDeliveryList, date=SATURDAY)["waiting"] == orders[1:]
    for _ in range(2):
        (held,) = run(shop, ReportShortage, sku="flour", available=3)["skipped"]
        view = shop.view_order("bert", held["id"])
        assert view["status"] == "ordered"
        assert "have run short" in str(view)
        assert view["payment"]["amount_due"] is None
    shop.send_event("anna", held["id"], "accept", lines=[[0, 1]])
    cut, rejected = (shop.view_order("bert", order) for order in orders[1:])
    assert (cut["lines"][0]["quantity"], cut["delivery_date"], rejected["status"]) == (1, SATURDAY, "rejected")


def test_waiting_order_can_be_accepted_after_the_cutoff(shop: OrderEnvironment) -> None:
    set_days(shop, capacity=2)
    shop.buy()
    waiting = shop.buy()
    set_time(shop, f"{TUESDAY} 06:00Z")
    for member in ("anna", "bert"):
        shop.send_event(member, waiting, "comment", text="Hello")
    (accepted,) = run(shop, UpdateOrders, action="accept", date=TUESDAY)["updated"]
    assert (accepted["id"], accepted["number"][-5:]) == (waiting, "00002")


def test_comment_does_not_requote_an_order_that_awaits_the_seller(shop: OrderEnvironment) -> None:
    context = shop.net["anna"].context
    context.config = replace(context.config, auto_accept_orders=False)
    order = shop.buy(("flour", 2))
    run(shop, SetStock, sku="flour", quantity_milli=1_000)
    shop.send_event("bert", order, "comment", text="Hello")
    assert shop.view_order("anna", order)["status"] == "ordered"


def test_shortage_accepts_the_rest_of_orders_that_waited_for_the_missing_goods(shop: OrderEnvironment) -> None:
    run(shop, SetStock, sku="flour", quantity_milli=8_000)
    orders = []
    for _ in range(3):
        orders.append(shop.buy(("flour", 3), ("salt", 1)))
        shop.net.clock.tick()
    assert [shop.view_order("bert", order)["status"] for order in orders] == ["accepted", "ordered", "ordered"]
    result = run(shop, ReportShortage, sku="flour", available=2)
    assert (len(result["updated"]), result["skipped"]) == (3, [])
    views = [shop.view_order("bert", order) for order in orders]
    assert [[line["supplied"] for line in view["lines"]] for view in views] == [[2, 1], [0, 1], [0, 1]]


def test_shortage_changes_stock_only_by_what_is_missing(shop: OrderEnvironment, orders: list[str]) -> None:
    context = shop.net["anna"].context
    run(shop, ReportShortage, sku="flour", available=9)
    assert context.database.read(load_quantity, context, "flour") == 41_000
    run(shop, ReportShortage, sku="flour", available=1, date=TUESDAY)
    for order in orders:
        shop.send_event("bert", order, "cancel")
    assert context.database.read(load_quantity, context, "flour") == 1_000


@pytest.mark.parametrize(("keep_selling", "stock_milli"), [(False, 0), (True, 41_000)])
@pytest.mark.parametrize(
    ("member", "answer", "totals"),
    [
        ("bert", "accept_amendment", [750, 650, 200]),
        ("bert", "reject_amendment", [750, 350, 0]),
        ("anna", "reject_amendment", [750, 350, 0]),
    ],
)
def test_missing_goods_leave_the_orders_whatever_becomes_of_their_substitute(
    shop: OrderEnvironment,
    orders: list[str],
    keep_selling: bool,
    stock_milli: int,
    member: str,
    answer: str,
    totals: list[int],
) -> None:
    with pytest.raises(InvalidInputError, match="no product"):
        run(shop, ReportShortage, sku="flour", available=4, substitute="nonsense")
    for available, expected in ((5, 2), (4, 1), (4, 0)):
        result = run(
            shop, ReportShortage, sku="flour", available=available, substitute="salt", keep_selling=keep_selling
        )
        assert (len(result["updated"]), result["warning"]) == (expected, None)
    assert update(shop, "confirm-payment", orders=orders[2:]) == [], "its total is not final"
    for order in orders[1:]:
        shop.send_event(member, order, answer, amendment=shop.view_order("bert", order)["pending_amendment"]["id"])
    views = [shop.view_order("bert", order) for order in orders]
    assert [view["lines"][0]["supplied"] for view in views] == [3, 1, 0]
    assert [view["total"]["minor"] for view in views] == totals
    assert (views[2]["status"] == "canceled") == (answer == "reject_amendment")
    context = shop.net["anna"].context
    assert context.database.read(load_quantity, context, "flour") == stock_milli
    if not keep_selling:  # Nothing is owed any more, so canceled goods go back on sale.
        shop.send_event("bert", orders[0], "cancel")
        assert context.database.read(load_quantity, context, "flour") == 3_000


def test_lists_leave_out_goods_that_a_substitute_may_replace(shop: OrderEnvironment, orders: list[str]) -> None:
    run(shop, ReportShortage, sku="flour", available=4, substitute="salt")
    flour = run(shop, GetPickList)["items"][0]
    assert [(order["quantity"], order["backordered"]) for order in flour["orders"]] == [(3, 0), (1, 0)]
    goods = {stop["id"]: [item[0] for item in stop["goods"]] for stop in run(shop, GetDeliveryList)["stops"]}
    assert [goods[order] for order in orders] == [["3"], ["1", "1"], []]


def test_driver_collects_only_for_the_goods_on_the_list(shop: OrderEnvironment) -> None:
    limit = {"max_total_minor": 10_000, "currency": "EUR", "shipping_method": "pick-up"}
    order = shop.buy(("flour", 4), price_limit=limit, payment_method="pickup")
    run(shop, ReportShortage, sku="flour", available=1, substitute="salt")
    stops = run(shop, GetDeliveryList)
    assert [stops["stops"][0]["to_collect"]["minor"], stops["to_collect"][0]["minor"]] == [250, 250]
    assert not stops["stops"][0]["is_total_final"]
    shop.send_event(
        "bert", order, "reject_amendment", amendment=shop.view_order("bert", order)["pending_amendment"]["id"]
    )
    assert run(shop, GetDeliveryList)["to_collect"][0]["minor"] == 250


def test_paid_on_delivery_leaves_out_orders_on_invoice(shop: OrderEnvironment) -> None:
    run(shop, AddPaymentMethod, method={"kind": "invoice"})
    limit = {"max_total_minor": 10_000, "currency": "EUR", "shipping_method": "pick-up"}
    cash = shop.buy(("flour", 1), price_limit=limit, payment_method="pickup")
    on_invoice = shop.buy(("flour", 1), price_limit=limit, payment_method="invoice")
    assert update(shop, "deliver-paid", orders=[cash, on_invoice]) == [cash]
    assert update(shop, "deliver", orders=[on_invoice]) == [on_invoice]
    assert shop.view_order("anna", on_invoice)["balance_due"]["minor"] == 250


def test_shortage_names_packed_orders_and_unpacking_is_no_return(shop: OrderEnvironment, orders: list[str]) -> None:
    shop.send_event("anna", orders[2], "shipment", status="ready")
    number = shop.view_order("anna", orders[2])["number"]
    assert number in run(shop, ReportShortage, sku="flour", available=0)["warning"]["values"]["numbers"]
    view = shop.send_event("anna", orders[2], "receive_return", lines=[[0, 1]], restock=False)
    assert view["history"][-1]["description"].startswith("Canceled")
    shop.send_event("anna", orders[2], "shipment", shipment=1, status="delivered")
    view = shop.send_event("anna", orders[2], "receive_return", lines=[[0, 1]])
    assert [event["description"][:8] for event in view["history"] if event["action"] == "receive_return"] == [
        "Canceled",
        "Return r",
    ]


def read_slip(shop: OrderEnvironment, order: str, number: str = "next") -> list[tuple[str, int, int]]:
    """Return each line's SKU, its quantity in this shipment, and that still to be shipped."""
    context = shop.net["anna"].context
    slip = context.database.read(load_document, context, bytes.fromhex(order), "packing-slip", number)
    return [(line.sku, int(line.quantity), int(line.outstanding)) for line in slip.lines]


def test_slip_for_the_box_leaves_nothing_outstanding(shop: OrderEnvironment, orders: list[str]) -> None:
    assert read_slip(shop, orders[0]) == [("flour", 3, 0)]
    shop.send_event("anna", orders[0], "shipment", lines=[[0, 1]])
    assert read_slip(shop, orders[0], "1") == [("flour", 1, 2)]
    assert read_slip(shop, orders[0]) == [("flour", 2, 0)]


def test_slips_leave_out_goods_that_a_substitute_may_replace(
    shop: OrderEnvironment, orders: list[str], tmp_path: Path
) -> None:
    run(shop, ReportShortage, sku="flour", available=4, substitute="salt")
    assert read_slip(shop, orders[1]) == [("flour", 1, 0), ("salt", 1, 0)]
    offer = shop.view_order("bert", orders[1])["pending_amendment"]
    shop.send_event("bert", orders[1], "accept_amendment", amendment=offer["id"])
    assert read_slip(shop, orders[1]) == [("flour", 1, 0), ("salt", 4, 0)]
    open_offline_cli(shop.net, "anna").invoke("order", "packing-slips", str(tmp_path / "slips"))
    assert len(list((tmp_path / "slips").iterdir())) == 2, "the third order has nothing to pack"


def test_shortage_cancels_where_the_substitute_runs_out(shop: OrderEnvironment, orders: list[str]) -> None:
    run(shop, SetStock, sku="salt", quantity_milli=4_000)
    assert "No substitute" in str(run(shop, ReportShortage, sku="flour", available=3, substitute="salt")["warning"])
    statuses = [shop.view_order("bert", order)["display_status"] for order in orders]
    assert statuses == ["accepted", "awaiting_approval", "canceled"]


def test_delivery_list_shows_the_balance_of_prepaid_orders(shop: OrderEnvironment) -> None:
    run(shop, AddPaymentMethod, method={"kind": "link", "url": "https://pay.example.org/anna"})
    limit = {"max_total_minor": 500, "currency": "EUR", "shipping_method": "pick-up"}
    owing, paying, overpaid = (shop.buy(("flour", 2), price_limit=limit | {"payment_method": "link"}) for _ in range(3))
    for order, amount_minor in ((owing, 446), (paying, 400), (overpaid, 662)):
        shop.send_event("anna", order, "shipment", status="ready")
        shop.send_event("anna", order, "confirm_payment", amount_minor=amount_minor)
    result = run(shop, GetDeliveryList)
    assert (result["to_collect"][0]["minor"], result["to_refund"][0]["minor"]) == (154, 162)
    assert update(shop, "deliver-paid", orders=[paying], expected_minor=99) == []
    assert update(shop, "deliver-paid", orders=[paying], expected_minor=100) == [paying]
    assert set(update(shop, "deliver")) == {owing, overpaid}
    views = [shop.view_order("anna", order) for order in (owing, paying, overpaid)]
    assert [view["next_action"] for view in views] == ["confirm_payment", "", "refund"]


@pytest.mark.parametrize("restock", [True, False])
def test_no_shows_end_together_whether_packed_or_not(shop: OrderEnvironment, restock: bool) -> None:
    limit = {"max_total_minor": 500, "currency": "EUR", "shipping_method": "pick-up"}
    unpacked, ready, paid, taken = (shop.buy(("flour", 1), price_limit=limit) for _ in range(4))
    shop.buy(("flour", 1))  # a delivery
    later = shop.buy(("flour", 1), price_limit=limit)
    assert update(shop, "move", orders=[later], new_date=FRIDAY) == [later]
    update(shop, "ready", orders=[ready, paid])
    update(shop, "confirm-payment", orders=[paid])
    update(shop, "deliver", orders=[taken])
    context = shop.net["anna"].context
    before = context.database.read(load_quantity, context, "flour")
    assert before is not None
    assert set(update(shop, "not-collected", restock=restock)) == {unpacked, ready}
    assert [shop.view_order("anna", order)["total"]["minor"] for order in (unpacked, ready)] == [0, 0]
    assert context.database.read(load_quantity, context, "flour") == before + (2_000 if restock else 0)
    assert update(shop, "not-collected", restock=restock) == []


def test_only_those_who_handle_payments_discard_uncollected_goods() -> None:
    for restock in (True, False):
        for request in (
            UpdateOrders(action=BulkStep.NOT_COLLECTED, restock=restock),
            CloseOrder("", not_collected=True, only_before_handover=True, no_restock=not restock),
        ):
            assert (Permission.PAYMENTS_WRITE in request.list_permissions()) is not restock


def test_only_the_seller_cancels_without_restocking(shop: OrderEnvironment, orders: list[str]) -> None:
    shop.send_event("anna", orders[0], "cancel", lines=[[0, 1]], restock=False)
    assert update(shop, "cancel", date=FRIDAY, text="Mice", restock=False) == [orders[1]]
    shop.send_event("bert", orders[2], "cancel", restock=False)
    context = shop.net["anna"].context
    assert context.database.read(load_quantity, context, "flour") == 43_000
    anna = open_offline_cli(shop.net, "anna")
    assert anna.invoke("order", "cancel", orders[0], "--no-restock").exit_code == 0
    assert anna.invoke("stock", "history", "flour").stdout.lower().count("return") == 1


def test_seller_cannot_agree_for_another_node(shop: OrderEnvironment) -> None:
    order = shop.buy(("flour", 1))
    proposal = run(shop, AmendOrder, order=order, changes={"quantities": [["salt", 1]]})["pending_amendment"]
    with pytest.raises(InvalidInputError, match="Only this customer"):
        run(
            shop,
            SubmitOrderAction,
            order=order,
            action="accept_amendment",
            side="seller",
            data={"amendment": proposal["id"]},
        )


def test_later_lists_point_to_an_order_that_has_missed_its_day(shop: OrderEnvironment, orders: list[str]) -> None:
    assert run(shop, GetDeliveryList, date=FRIDAY)["missed"] == []
    set_time(shop, "2027-03-03 10:00Z")
    assert run(shop, GetDeliveryList, date=FRIDAY)["missed"] == [orders[0]]
    for query in ({}, {"date": TUESDAY}, {"date": FRIDAY, "method": "pickup"}):
        assert run(shop, GetDeliveryList, **query)["missed"] == []
    update(shop, "move", orders=[orders[0]], new_date=FRIDAY)
    deliveries = run(shop, GetDeliveryList, date=FRIDAY)
    assert (len(deliveries["stops"]), deliveries["missed"]) == (2, [])
