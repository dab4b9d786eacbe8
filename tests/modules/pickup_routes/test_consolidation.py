"""Tests for offering and ordering consolidated delivery of a multi-seller cart."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.joint_payments.rpc_schemas import GrantCollectingLicense, StartCollecting
from coopnode.modules.pickup_routes import consolidation, route_tracking
from coopnode.modules.pickup_routes.rpc_schemas import ListRouteDeliveries, RemovePickupRoute, SetPickupRoute
from coopnode.modules.standing_orders import operations as standing_orders
from coopnode.modules.standing_orders import service as scheduler
from coopnode.modules.standing_orders.rpc_schemas import CreateStandingOrder
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind, PickupStatus
from coopnode.shop.buyers import order_history
from coopnode.shop.cart import checkout, estimate
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.notifications import order_emails
from coopnode.shop.orders.batches.rpc_schemas import GetDeliveryList, GetPickList, ReportShortage, UpdateOrders
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders, SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetDeliveryDays, SetPickup, SetPickupPlace, SetShippingMethod
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.companies import get_user
from tests.support.members import InMemoryCoop
from tests.support.module_hooks import list_obligations, without_hooks
from tests.support.order_environment import CUSTOMER
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch

SHIPPING_TERMS = {"fee_minor": 590, "currency": "EUR"}
BIKE = {"fee_minor": 200, "per_stop_minor": 100, "per_km_minor": 50, "currency": "EUR", "within_m": 10_000}
DESTINATION = {"place": {"lat_e7": 520_100_000, "lon_e7": 130_000_000}}


@pytest.fixture
def post(tmp_path: Path) -> Iterator[FakeTransport]:
    """Return a co-op in which anna and bert sell, hub runs a pickup route and guests order through carl's node."""
    net = InMemoryCoop(tmp_path)
    net.create_coop("anna", "bert", "hub", "carl")
    transport = FakeTransport(net)
    transport.publish_contacts()
    for number, name in enumerate(("hub", "anna", "bert")):
        place = {"lat_e7": 520_000_000 + number * 40_000, "lon_e7": 130_000_000}
        net.run_operation(name, rpc(SetProfile), profile={"name": name.capitalize(), "place": place})
    for name in ("anna", "bert"):
        listing = {"title": f"Flour of {name}", "price_minor": 250, "currency": "EUR", "weight_g": 1_000}
        net.run_operation(name, rpc(AddListing), sku="flour", listing=listing, quantity_milli=10_000)
        net.run_operation(name, rpc(SetShippingMethod), name="Parcel", **SHIPPING_TERMS)
    net.run_operation("hub", rpc(SetPickupRoute), name="cargo bike", **BIKE)
    yield transport
    net.close()


def estimate_with_route(net: InMemoryCoop, where: dict[str, Any], **options: Any) -> tuple[Any, Any]:
    """Return the parts of a cart with flour from both sellers, and the route offered for it."""
    context = net["carl"].context
    cart = ShoppingCart(**options).add_items(CartItem(net[name].member_id, "flour", 2) for name in ("anna", "bert"))

    def read(tx: Transaction) -> tuple[Any, Any]:
        parts = estimate.estimate_cart(tx, context, cart, where)
        return parts, consolidation.find_best_consolidation(
            tx, context, parts, where, {net["hub"].member_id: (520_000_000, 130_000_000)}
        )

    return context.database.read(read)


def test_route_is_offered_when_it_saves_money(post: FakeTransport) -> None:
    _, route = estimate_with_route(post.net, DESTINATION)
    assert route.route.cost_minor == 200 + 2 * 100 + 2 * 50
    assert route.route.saved_minor == 2 * 590 - 500
    assert [grams for _, grams in route.stops] == [2_000, 2_000]


def test_no_route_for_pickup_or_unknown_destination(post: FakeTransport) -> None:
    anna = post.net["anna"].member_id
    assert estimate_with_route(post.net, DESTINATION, shipping_methods={anna: "pick-up"})[1] is None
    assert estimate_with_route(post.net, {})[1] is None, "a route needs a destination"


def test_carrier_does_not_come_to_another_pickup_place(post: FakeTransport) -> None:
    post.net.run_operation("anna", rpc(SetPickupPlace), name="Market", address="Town Square")
    parts = consolidation.apply_consolidation(*estimate_with_route(post.net, DESTINATION))
    assert [part.shipping_methods[part.method_index]["name"] for part in parts] == ["pick-up", "pick-up"]
    post.net.run_operation("anna", rpc(SetPickup), is_off=True)
    assert estimate_with_route(post.net, DESTINATION)[1] is None


def order_with_route(post: FakeTransport, discount_minor: int = 0, goods_minor: int = 500, day: str = "") -> None:
    net = post.net
    parts, route = estimate_with_route(net, DESTINATION)
    parts = consolidation.apply_consolidation(parts, route)
    assert estimate.sum_by_currency(parts) == {"EUR": 1_000}, "the sellers charge no shipping"
    hub = net["hub"].member_id
    shares = [
        SellerOrderDraft(item.seller, (("flour", 2),), PriceLimit(goods_minor, "EUR", "pick-up", hub)) for item in parts
    ]
    limit = PriceLimit(route.route.cost_minor - discount_minor, "EUR")
    shares.append(SellerOrderDraft(hub, (("cargo bike", 1),), limit, route.stops))
    shares = [replace(share, delivery_date=day) for share in shares]
    customer = CUSTOMER | {"phone": "041 000 00 00"}
    post.execute(
        "carl", checkout.check_out, access_token="x" * 28, drafts=shares, customer=customer, destination=DESTINATION
    )


def get_guest_orders(post: FakeTransport) -> Any:
    context = post.net["carl"].context
    return context.database.read(
        lambda tx: msgspec.to_builtins(checkout.build_checkout_views(tx, context, CatalogReader(tx, context), "x" * 28))
    )


def act(post: FakeTransport, name: str, action: str, **data: Any) -> None:
    """Send an event as the seller of this member's only order."""
    post.net.run_operation(name, rpc(SubmitOrderAction), order="2027-00001", action=action, data=data)
    post.deliver_all()


def get_delivery(post: FakeTransport) -> Any:
    return post.net.run_operation("hub", rpc(GetOrder), order="2027-00001")


def get_stops(post: FakeTransport) -> list[tuple[str, str]]:
    return [(stop["member_name"], stop["status"]) for stop in get_delivery(post)["pickups"]]


def test_route_is_ordered_as_estimated(post: FakeTransport) -> None:
    order_with_route(post)
    orders = get_guest_orders(post)
    assert [item["status"] for item in orders] == ["accepted"] * 3
    assert ["shipping_address" in item["customer"] for item in orders] == [False, False, True], (
        "only the carrier gets the address"
    )
    assert [item["collector_name"] for item in orders] == ["hub", "hub", None]


def test_delivery_is_repriced_and_then_canceled_as_sellers_cancel(post: FakeTransport) -> None:
    post.net.run_operation("hub", rpc(SetPickupRoute), name="cargo bike", **BIKE | {"per_km_minor": 0})
    order_with_route(post)
    assert get_delivery(post)["balance_due"]["minor"] == 200 + 2 * 100
    act(post, "anna", "cancel")
    assert get_stops(post) == [("anna", "canceled"), ("bert", "preparing")]
    assert get_guest_orders(post)[2]["balance_due"]["minor"] == 200 + 100
    act(post, "bert", "cancel")
    for delivery in (get_delivery(post), get_guest_orders(post)[2]):
        assert (delivery["status"], delivery["balance_due"]["minor"]) == ("canceled", 0)
    (summary,) = post.net.run_operation("hub", rpc(ListOrders))["orders"]
    assert summary["unread_events"] == ["place_order", "update_pickups", "cancel"]
    assert post.net.run_operation("hub", rpc(ListRouteDeliveries))["orders"] == []


def test_buyer_cannot_reinstate_a_stop_at_the_lower_price(post: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    order_with_route(post)
    act(post, "anna", "cancel")
    monkeypatch.setattr(route_tracking, "_get_status", lambda _: PickupStatus.READY)  # the buyer's node lies
    act(post, "bert", "shipment", status="ready")
    assert get_stops(post) == [("anna", "canceled"), ("bert", "ready")]


def test_route_that_is_no_longer_offered_is_repriced_by_stops(post: FakeTransport) -> None:
    order_with_route(post)
    post.net.run_operation("hub", rpc(RemovePickupRoute), name="cargo bike")
    act(post, "anna", "cancel")
    assert get_delivery(post)["total"]["minor"] == 500 // 2


def test_carrier_does_not_expect_goods_that_a_substitute_may_replace(post: FakeTransport) -> None:
    order_with_route(post)
    rye = {"title": "Rye", "price_minor": 250, "currency": "EUR"}
    post.net.run_operation("anna", rpc(AddListing), sku="rye", listing=rye, quantity_milli=10_000)
    post.execute("anna", rpc(ReportShortage), sku="flour", available=1, substitute="rye")
    (delivery,) = post.net.run_operation("hub", rpc(ListRouteDeliveries))["orders"]
    assert list(map(tuple, delivery["pickups"][0]["goods"])) == [("Flour of anna", 1)]


def test_carrier_sees_goods_and_readiness_and_delivery_follows_to_completion(post: FakeTransport) -> None:
    order_with_route(post)
    assert post.net.run_operation("hub", rpc(GetPickList))["items"] == []
    act(post, "anna", "cancel", lines=[[0, 1]])
    act(post, "anna", "shipment", status="ready")
    (delivery,) = post.net.run_operation("hub", rpc(ListRouteDeliveries))["orders"]
    assert [(stop["status"], list(map(tuple, stop["goods"]))) for stop in delivery["pickups"]] == [
        ("ready", [("Flour of anna", 1)]),
        ("preparing", [("Flour of bert", 2)]),
    ]
    act(post, "anna", "complete")
    assert get_delivery(post)["status"] == "accepted"
    act(post, "bert", "shipment")
    assert (get_delivery(post)["status"], get_stops(post)) == (
        "shipped",
        [("anna", "collected"), ("bert", "collected")],
    )
    for order in get_guest_orders(post)[:2]:
        send_as_buyer(post, order, OrderEventKind.RECEIVE)
    assert (get_delivery(post)["status"], get_delivery(post)["total"]["minor"]) == ("completed", 500)


def test_sellers_are_told_once_when_the_carrier_cancels(post: FakeTransport) -> None:
    order_with_route(post)
    act(post, "hub", "cancel")
    act(post, "anna", "shipment", status="ready")
    texts = [event["text"] for event in post.net.run_operation("anna", rpc(GetOrder), order="2027-00001")["history"]]
    assert sum("No carrier will pick up" in text for text in texts) == 1


def send_as_buyer(post: FakeTransport, order: Any, kind: OrderEventKind, **fields: Any) -> None:
    post.execute(
        "carl", checkout.submit_buyer_event, access_token="x" * 28, thread_id=order["id"], kind=kind, fields=fields
    )


def test_sellers_are_told_when_the_buyer_declines_a_dearer_delivery(post: FakeTransport) -> None:
    order_with_route(post, discount_minor=1)
    assert [order["status"] for order in get_guest_orders(post)] == ["accepted", "accepted", "quoted"]
    send_as_buyer(post, get_guest_orders(post)[2], OrderEventKind.CANCEL)
    texts = [event["text"] for event in post.net.run_operation("anna", rpc(GetOrder), order="2027-00001")["history"]]
    assert sum("No carrier will pick up" in text for text in texts) == 1


def test_delivery_is_completed_when_the_buyer_receives_it_before_its_orders(post: FakeTransport) -> None:
    order_with_route(post)
    for name in ("anna", "bert"):
        act(post, name, "shipment")
    send_as_buyer(post, get_guest_orders(post)[2], OrderEventKind.RECEIVE)
    assert get_delivery(post)["status"] == "completed"


def test_standing_order_repeats_the_delivery_with_its_stops(post: FakeTransport) -> None:
    order_with_route(post)
    request = CreateStandingOrder(get_guest_orders(post)[0]["id"])

    def create(tx: Transaction, context: NodeContext) -> Any:
        user = get_user(tx, context, "clara@example.org")
        order_history.add_checkouts(tx, context, user, ["x" * 28])
        return standing_orders.create_standing_order(tx, context, request, user.user_id)

    standing = msgspec.to_builtins(post.execute("carl", create))
    assert standing["time_zone"] == "Europe/Berlin", "the site has no location, but the sellers do"
    standing_id = bytes.fromhex(standing["id"])
    for days in (6, 2):
        post.net.clock.tick(days * 24 * 60)
        post.execute("carl", scheduler.advance_standing_order, standing_id=standing_id)
    delivery = post.net.run_operation("hub", rpc(GetOrder), order="2027-00002")
    assert (delivery["total"]["minor"], [stop["number"] for stop in delivery["pickups"]]) == (500, ["2027-00002"] * 2)


def test_open_delivery_is_an_obligation_for_carrier_and_buyer(post: FakeTransport) -> None:
    contexts = [post.net[name].context for name in ("hub", "carl", "anna")]
    route = "Pickup route: cargo bike"
    delivery = "Open deliveries: 1"
    order_with_route(post)
    assert [list_obligations(context, "pickup_routes") for context in contexts] == [[route, delivery], [delivery], []]
    act(post, "hub", "cancel")
    assert [list_obligations(context, "pickup_routes") for context in contexts] == [[route], [], []]


def test_route_is_rejected_without_the_module(post: FakeTransport) -> None:
    with without_hooks():
        order_with_route(post)
    assert [item["status"] for item in get_guest_orders(post)] == ["accepted", "accepted", "rejected"]


def test_approval_of_a_higher_price_keeps_the_combined_delivery(post: FakeTransport) -> None:
    order_with_route(post, goods_minor=499)
    *goods, delivery = get_guest_orders(post)
    assert delivery["display_status"] == "awaiting_stops"
    for order in goods:
        with pytest.raises(InvalidInputError, match="part of a combined delivery"):
            send_as_buyer(post, order, OrderEventKind.PLACE_ORDER, quote=order["quote"]["id"], shipping_method=0)
        send_as_buyer(post, order, OrderEventKind.PLACE_ORDER, quote=order["quote"]["id"])
    assert [(order["status"], order["total"]["minor"]) for order in get_guest_orders(post)] == [("accepted", 500)] * 3


def test_goods_awaiting_approval_can_be_shipped_once_the_delivery_is_canceled(post: FakeTransport) -> None:
    order_with_route(post, goods_minor=499)
    order, _, delivery = get_guest_orders(post)
    send_as_buyer(post, delivery, OrderEventKind.CANCEL)
    send_as_buyer(post, order, OrderEventKind.PLACE_ORDER, quote=order["quote"]["id"], shipping_method=0)
    order = get_guest_orders(post)[0]
    assert (order["status"], order["shipping_method"]["name"], order["collector"]) == ("accepted", "Parcel", None)


def test_goods_are_ready_for_pickup_only_without_their_delivery(post: FakeTransport) -> None:
    order_with_route(post)
    act(post, "anna", "shipment", status="ready")
    assert get_guest_orders(post)[0]["display_status"] == "packed"
    assert "pickup" not in build_confirmation_text(post).lower()
    send_as_buyer(post, get_guest_orders(post)[2], OrderEventKind.CANCEL)
    assert "ready for pickup" in build_confirmation_text(post)
    assert "will deliver" not in build_confirmation_text(post)


def build_confirmation_text(post: FakeTransport) -> str:
    def build(tx: Transaction, context: NodeContext) -> Any:
        rows = checkout.list_checkout_orders(tx, context, "x" * 28)
        return order_emails.build_confirmation(tx, context, rows, "", is_verified=True)

    return str(post.execute("carl", build))


def test_delivery_day_is_not_before_a_pickup_day(post: FakeTransport) -> None:
    post.net.run_operation("hub", rpc(SetDeliveryDays), method="cargo bike", weekdays=[1, 2, 3, 4, 5, 6, 7])
    post.net.run_operation("anna", rpc(SetDeliveryDays), method="pick-up", weekdays=[4], cutoff_days=5)
    order_with_route(post)
    day = get_guest_orders(post)[0]["delivery_date"]
    assert [stop["date"] for stop in post.net.run_operation("hub", rpc(GetDeliveryList), date=day)["stops"]] == [day]


def order_while_anna_is_away(post: FakeTransport, hours: int) -> None:
    """Order on Friday morning for Saturday, whose orders close at noon."""
    net = post.net
    net.run_operation("hub", rpc(SetDeliveryDays), method="cargo bike", weekdays=[2, 6], time_zone="UTC")
    net.offline.add("anna")
    order_with_route(post, day="2027-01-16")
    net.clock.tick(hours * 60)
    net.offline.remove("anna")
    for name in ("carl", "anna"):
        post.retry_now(name)
    post.deliver_all()


def test_carrier_decides_about_the_day_if_a_seller_answers_after_the_cutoff(post: FakeTransport) -> None:
    order_while_anna_is_away(post, hours=22)
    assert [order["status"] for order in get_guest_orders(post)] == ["accepted", "accepted", "ordered"]
    post.execute("hub", rpc(SubmitOrderAction), order=get_guest_orders(post)[2]["id"], action="accept", data={})
    assert get_delivery(post)["delivery_date"] == "2027-01-16"
    assert get_stops(post) == [("anna", "preparing"), ("bert", "preparing")]


def test_buyer_chooses_another_day_if_a_seller_answers_after_the_delivery(post: FakeTransport) -> None:
    order_while_anna_is_away(post, hours=70)
    *stops, delivery = get_guest_orders(post)
    assert [order["status"] for order in stops] == ["accepted", "accepted"]
    assert (delivery["status"], delivery["quote"]["unavailable_date"]) == ("quoted", "2027-01-16")
    assert "place_order" in delivery["allowed_actions"]


def test_seller_without_fixed_days_learns_when_the_carrier_comes(post: FakeTransport) -> None:
    order_while_anna_is_away(post, hours=1)
    assert post.net.run_operation("bert", rpc(GetOrder), order="2027-00001")["delivery_date"] == "2027-01-16"


@pytest.mark.parametrize("absent", ["anna", "hub"])
def test_chosen_day_is_shown_while_a_member_is_offline(post: FakeTransport, absent: str) -> None:
    post.net.run_operation("hub", rpc(SetDeliveryDays), method="cargo bike", weekdays=[2, 6], time_zone="UTC")
    post.net.offline.add(absent)
    order_with_route(post, day="2027-01-19")
    assert [order["requested_date"] for order in get_guest_orders(post)] == ["", "", "2027-01-19"]
    assert "Requested day: Tue, 19 Jan 2027" in build_confirmation_text(post)


def test_stops_are_told_when_the_delivery_moves(post: FakeTransport) -> None:
    net = post.net
    net.run_operation("hub", rpc(SetDeliveryDays), method="cargo bike", weekdays=[2, 6], time_zone="UTC")
    net.run_operation("anna", rpc(SetDeliveryDays), method="pick-up", weekdays=[2], time_zone="UTC")
    order_with_route(post, day="2027-01-19")
    for count, day in enumerate(("2027-01-21", "2027-01-19", "2027-01-23"), 1):
        net.run_operation("hub", rpc(UpdateOrders), orders=["2027-00001"], action="move", new_date=day)
        post.deliver_all()
        anna, bert = (net.run_operation(name, rpc(GetOrder), order="2027-00001") for name in ("anna", "bert"))
        assert (anna["delivery_date"], bert["delivery_date"]) == ("2027-01-19", day), "a fixed day is the seller's"
        assert [stop["date"] for stop in get_delivery(post)["pickups"]] == ["2027-01-19", day]
        for stop in (anna, bert):
            assert sum("delivery is now on" in event["text"] for event in stop["history"]) == count
    forged = {"text": "Come on Monday", "delivery_date": "2027-01-18"}
    with pytest.raises(InvalidInputError, match="unknown field"):
        send_as_buyer(post, get_guest_orders(post)[1], OrderEventKind.COMMENT, **forged)


def test_joint_payment_is_collected_on_the_delivery_until_that_is_canceled(post: FakeTransport) -> None:
    net = post.net
    hub = net["hub"].member_id
    listing = {"title": "Eggs", "price_minor": 250, "currency": "EUR"}
    net.run_operation("hub", rpc(AddListing), sku="flour", listing=listing, quantity_milli=10_000)
    net.run_operation("hub", rpc(SetShippingMethod), name="van", **SHIPPING_TERMS)
    net.run_operation("hub", rpc(AddPaymentMethod), method={"kind": "door"})
    net.run_operation("anna", rpc(GrantCollectingLicense), member="hub", limit="100", pay_later=True)
    net.run_operation("hub", rpc(StartCollecting), member="anna")
    stops = ((hub, 0), (net["anna"].member_id, 0))
    draft = partial(SellerOrderDraft, payment_method="joint:door")
    drafts = [draft(seller, (("flour", 2),), PriceLimit(500, "EUR", "pick-up", hub)) for seller, _ in stops]
    drafts.append(draft(hub, (("cargo bike", 1),), PriceLimit(500, "EUR", "cargo bike"), stops))
    customer = CUSTOMER | {"phone": "041 000 00 00"}
    post.execute("hub", checkout.check_out, access_token="x", drafts=drafts, customer=customer, destination=DESTINATION)
    (stop,) = (stop for stop in net.run_operation("hub", rpc(GetDeliveryList))["stops"] if stop["to_collect"])
    assert (stop["method"], stop["to_collect"]["minor"]) == ("cargo bike", 1_500)
    view = net.run_operation("hub", rpc(SubmitOrderAction), order=stop["id"], action="cancel", data={})
    assert view["joint_payment"]["payment"]["method"]["kind"] != "door"
