"""Pickup routes: one member collects goods from several sellers and delivers them together.

The route is an ordinary order with that member, and the sellers' orders are pickups, so no debts arise between the
members. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from msgspec import Struct

from coopnode.common.distances import GeoPointE7, estimate_travel_matrix
from coopnode.common.i18n import _, parse_locale, use_locale
from coopnode.node.catalog.shipping_terms import PICKUP_ROUTE_KIND
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol import allocation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import POLICY, PROFILE, PROFILE_KEY
from coopnode.protocol.limits import MAX_TITLE_BYTES, STREAM_PUBLIC
from coopnode.protocol.orders.bodies import QuotedShipping, QuoteLine, RequestBody
from coopnode.protocol.orders.events import MAX_ROUTE_STOPS, ShippingKind
from coopnode.shop.orders.quotes import UNKNOWN_SKU, QuoteDraft

RecordBody = dict[str, Any]


class PickupRouteTerms(Struct, frozen=True):
    """The terms on which a member offers a pickup route."""

    member_id: bytes
    name: str
    start: GeoPointE7
    record: RecordBody

    @property
    def currency(self) -> str:
        """The currency of all amounts."""
        return str(self.record["currency"])

    def compute_cost(self, stops: int, meters: int) -> int:
        """Return a route's cost in minor units."""
        km = -(-meters // 1_000)
        record = self.record
        return int(record["fee_minor"] + stops * record.get("per_stop_minor", 0) + km * record.get("per_km_minor", 0))

    def can_serve(self, locations: Sequence[GeoPointE7], grams: int, country: str) -> bool:
        """Return whether these locations, this load and this country are within the terms."""
        record = self.record
        if grams > record.get("max_weight_g", grams) or (
            country and country not in record.get("countries", (country,))
        ):
            return False
        if "within_m" not in record:
            return True
        (distances, *_others) = estimate_travel_matrix([self.start, *locations], detour=1).distances_m
        return max(distances) <= int(record["within_m"])


class PickupStop(Struct, frozen=True):
    """One seller's goods and the cost of shipping them separately."""

    member_id: bytes
    location: GeoPointE7
    grams: int
    standalone_cost_minor: int


class PickupRoute(Struct, frozen=True):
    """A consolidated delivery of several sellers' goods."""

    terms: PickupRouteTerms
    cost_minor: int
    meters: int
    stop_order: tuple[int, ...]
    """Stop indexes in visiting order."""
    shares_minor: tuple[int, ...]
    """Each stop's share of the cost, in proportion to the cost of shipping it separately."""
    saved_minor: int
    """Savings compared with separate shipments."""


def load_route_terms(tx: Transaction, member_id: bytes) -> list[PickupRouteTerms]:
    """Return a member's pickup route terms; empty if its profile has no location."""
    stream = StreamId(member_id, STREAM_PUBLIC)
    terms = []
    profile = load_profile(tx, member_id)
    location = profile.get("place")
    if location is None:
        return []
    for key, value in sorted(tx.catalogs.list_bounded(stream, POLICY)):
        record = records.try_decode_record(POLICY, key, value) or {}
        if record.get("kind") == PICKUP_ROUTE_KIND and "fee_minor" in record:
            start = GeoPointE7(location["lat_e7"], location["lon_e7"])
            terms.append(PickupRouteTerms(member_id, record.get("name", PICKUP_ROUTE_KIND), start, record))
    return terms


def plan_pickup_route(
    terms: PickupRouteTerms,
    stops: Sequence[PickupStop],
    buyer: GeoPointE7,
    country: str,
) -> PickupRoute | None:
    """Return the route through all *stops*, or None if it is not offered or saves nothing."""
    locations = [stop.location for stop in stops]
    if not 2 <= len(stops) <= MAX_ROUTE_STOPS or not terms.can_serve(
        [*locations, buyer], sum(stop.grams for stop in stops), country
    ):
        return None
    meters, stop_order = find_shortest_route(terms.start, locations, buyer)
    cost_minor = terms.compute_cost(len(stops), meters)
    separate_costs = [stop.standalone_cost_minor for stop in stops]
    if cost_minor >= sum(separate_costs):
        return None
    shares = allocation.allocate_by_weight(cost_minor, separate_costs)
    return PickupRoute(terms, cost_minor, meters, tuple(stop_order), tuple(shares), sum(separate_costs) - cost_minor)


def find_shortest_route(start: GeoPointE7, locations: Sequence[GeoPointE7], end: GeoPointE7) -> tuple[int, list[int]]:
    """Return the length in meters and the stop order of the shortest route from *start* through all locations to *end*.

    Uses the Held-Karp algorithm (1962), exponential in the number of locations.
    """
    distances = estimate_travel_matrix([start, *locations, end]).distances_m
    count = len(locations)
    last = len(locations) + 1
    best: list[list[tuple[int, int]]] = [[(0, 0)] * count for _ in range(1 << count)]
    """For each subset and last stop: (distance so far, previous stop)."""
    for group in range(1, 1 << count):
        for index in range(count):
            if group >> index & 1:
                subset = group & ~(1 << index)
                best[group][index] = min(
                    (
                        (best[subset][previous][0] + distances[previous + 1][index + 1], previous)
                        for previous in range(count)
                        if subset >> previous & 1
                    ),
                    default=(distances[0][index + 1], index),
                )
    group = (1 << count) - 1
    index = min(range(count), key=lambda previous: best[group][previous][0] + distances[previous + 1][last])
    meters = best[group][index][0] + distances[index + 1][last]
    stop_order = []
    while group:
        stop_order.append(index)
        previous_index = best[group][index][1]
        group &= ~(1 << index)
        index = previous_index
    return meters, stop_order[::-1]


def quote_pickup_route(tx: Transaction, context: NodeContext, request: RequestBody) -> QuoteDraft:
    """Quote one of this member's pickup routes for the requested `stops`. The quote is empty if no route fits."""
    name = request["items"][0][0]
    location = request.get("place")
    terms = next((candidate for candidate in load_route_terms(tx, context.member_id) if candidate.name == name), None)
    stops = dict(request["stops"])
    profiles = {member_id: load_profile(tx, member_id) for member_id in stops}
    locations = [GeoPointE7(**profile["place"]) for profile in profiles.values() if "place" in profile]
    if terms is None or location is None or len(locations) != len(stops):
        return QuoteDraft("", (), ((name, UNKNOWN_SKU),), ())
    buyer = GeoPointE7(location["lat_e7"], location["lon_e7"])
    if not terms.can_serve([*locations, buyer], sum(stops.values()), request.get("country", "")):
        return QuoteDraft("", (), ((name, UNKNOWN_SKU),), ())
    cost_minor = terms.compute_cost(len(stops), find_shortest_route(terms.start, locations, buyer)[0])
    locale = parse_locale(request.get("language", ""), context.config.language)
    with use_locale(locale):  # A title cannot change, so it names no stops.
        title = _("Combined delivery: {name}", name=name)
    line: QuoteLine = {
        "sku": name,
        "title": title[: MAX_TITLE_BYTES // 4],
        "quantity": 1,
        "unit_price_minor": cost_minor,
    }
    method: QuotedShipping = {"name": name, "kind": ShippingKind.HUB.value, "fee_minor": 0}
    if "tax_bp" in terms.record:
        line["tax_bp"] = terms.record["tax_bp"]
    if "days" in terms.record:
        method["days"] = terms.record["days"]
    return QuoteDraft(terms.currency, (line,), (), (method,))


def load_profile(tx: Transaction, member_id: bytes) -> RecordBody:
    """Return a member's published profile, or {}."""
    value = tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), PROFILE, PROFILE_KEY)
    return records.try_decode_record(PROFILE, PROFILE_KEY, value) or {}
