"""Tests for pricing and ordering a pickup route across several sellers."""

from __future__ import annotations

from itertools import pairwise, permutations
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.common.distances import GeoPointE7, estimate_travel_matrix
from coopnode.modules.pickup_routes import service as pickup_routes
from coopnode.modules.pickup_routes.service import PickupRouteTerms, PickupStop
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import GetOrder
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop
from tests.support.order_environment import CUSTOMER
from tests.support.randomness import HYPOTHESIS_SETTINGS
from tests.support.rpc import rpc

HUB_LOCATION = GeoPointE7(520_000_000, 130_000_000)
ROUTE_POLICY = {
    "kind": "pickup_route",
    "name": "cargo bike",
    "currency": "EUR",
    "max_weight_g": 100_000,
    "within_m": 10_000,
    "fee_minor": 200,
    "per_stop_minor": 100,
    "per_km_minor": 50,
    "tax_bp": 1900,
}
BIKE = PickupRouteTerms(b"h" * 20, "cargo bike", HUB_LOCATION, ROUTE_POLICY)

points = st.builds(GeoPointE7, st.integers(519_000_000, 521_000_000), st.integers(129_000_000, 131_000_000))


def point_north(hundred_m: int) -> GeoPointE7:
    """Return the point `hundred_m` times 100 meters north of the hub."""
    return GeoPointE7(HUB_LOCATION.lat_e7 + hundred_m * 9_000, HUB_LOCATION.lon_e7)


@HYPOTHESIS_SETTINGS
@given(st.lists(points, min_size=1, max_size=5), points)
def test_shortest_route_is_found(places: list[GeoPointE7], end: GeoPointE7) -> None:
    distances = estimate_travel_matrix([HUB_LOCATION, *places, end]).distances_m

    def route_length(order: tuple[int, ...]) -> int:
        return sum(distances[a][b] for a, b in pairwise([0, *(index + 1 for index in order), len(places) + 1]))

    meters, order = pickup_routes.find_shortest_route(HUB_LOCATION, places, end)
    assert meters == route_length(tuple(order)) == min(map(route_length, permutations(range(len(places)))))


def test_route_is_offered_when_it_saves_money() -> None:
    parts = [PickupStop(b"a" * 20, point_north(5), 1_000, 590), PickupStop(b"b" * 20, point_north(9), 2_000, 490)]
    route = pickup_routes.plan_pickup_route(BIKE, parts, point_north(15), "")
    assert route is not None
    assert route.cost_minor == 200 + 2 * 100 + 2 * 50
    assert route.stop_order == (0, 1)
    assert route.saved_minor == 590 + 490 - route.cost_minor
    assert route.shares_minor == (273, 227), "500 split 590 : 490"


@pytest.mark.parametrize(
    ("changes", "fields"),
    [
        ({"standalone_cost_minor": 100}, {}),
        ({"grams": 99_001}, {}),
        ({"location": point_north(200)}, {}),
        ({}, {"countries": ["AT"]}),
    ],
    ids=["no savings", "too heavy", "too far", "unserved country"],
)
def test_no_route_outside_the_carriers_terms(changes: dict[str, Any], fields: dict[str, Any]) -> None:
    first: dict[str, Any] = {
        "member_id": b"a" * 20,
        "location": point_north(5),
        "grams": 1_000,
        "standalone_cost_minor": 590,
    }
    parts = [PickupStop(**{**first, **changes}), PickupStop(b"b" * 20, point_north(9), 1_000, 300)]
    assert (
        pickup_routes.plan_pickup_route(
            PickupRouteTerms(b"h" * 20, "bike", HUB_LOCATION, ROUTE_POLICY | fields), parts, point_north(15), "DE"
        )
        is None
    )


def test_route_is_ordered_after_all_sellers_accept(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "hub", "cara")
    post = FakeTransport(net)
    post.publish_contacts()
    for name, place in (("anna", point_north(5)), ("bert", point_north(9)), ("hub", HUB_LOCATION)):
        fields = {"name": name, "place": {"lat_e7": place.lat_e7, "lon_e7": place.lon_e7}}
        net.run_operation(name, rpc(SetProfile), profile=fields)
    for name in ("anna", "bert"):
        listing = {"title": f"Flour of {name}", "price_minor": 250, "currency": "EUR"}
        net.run_operation(name, rpc(AddListing), sku="flour", listing=listing, quantity_milli=10_000)
    net.run_operation(
        "hub",
        lambda tx, context: own_records.publish_records(tx, context, [(POLICY, b"pickup-route/bike", ROUTE_POLICY)]),
    )
    net.offline.add("bert")
    hub = net["hub"].member_id
    destination = point_north(15)
    stops = [[net[name].member_id, 1_000] for name in ("anna", "bert")]

    def place_orders(tx: Transaction, context: NodeContext) -> list[bytes]:
        box = MessageBox(tx, context)
        cart_id = bytes(16)
        pickup_limit = PriceLimit(250, "EUR", "pick-up", collector_id=hub)
        thread_ids = [
            buyer_automation.request_quote(
                box, net[name].member_id, [("flour", 1)], {}, {}, cart_id, price_limit=pickup_limit
            )
            for name in ("anna", "bert")
        ]
        where = {"stops": stops, "place": {"lat_e7": destination.lat_e7, "lon_e7": destination.lon_e7}}
        route_thread_id = buyer_automation.request_quote(
            box, hub, [("cargo bike", 1)], where, CUSTOMER, cart_id, price_limit=PriceLimit(500, "EUR")
        )
        return [*thread_ids, route_thread_id]

    first, second, route_order = post.execute("cara", place_orders)

    def get_status(thread_id: bytes) -> Any:
        return net.run_operation("cara", rpc(GetOrder), order=thread_id.hex())["status"]

    assert (get_status(first), get_status(second), get_status(route_order)) == ("accepted", "requested", "quoted")
    net.offline.clear()
    post.retry_now("cara")
    post.deliver_all()
    assert (get_status(second), get_status(route_order)) == ("accepted", "accepted")
    details = net.run_operation("hub", rpc(GetOrder), order=route_order.hex())
    assert details["total"]["minor"] == 500
    assert [(pickup["member_name"], pickup["number"]) for pickup in details["pickups"]] == [
        ("anna", "2027-00001"),
        ("bert", "2027-00001"),
    ]
    assert net.run_operation("anna", rpc(GetOrder), order=first.hex())["collector_name"] == "hub"
