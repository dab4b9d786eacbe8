"""Find a pickup route that delivers several sellers' goods for less than separate shipping.

Uses local data only. Items that the buyer picks up are excluded, because there is no cost to save.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from heapq import nsmallest
from itertools import islice
from math import ceil
from typing import Any

from msgspec import Struct

from coopnode.common.distances import GeoPointE7
from coopnode.modules.pickup_routes import service
from coopnode.modules.pickup_routes.service import PickupRoute
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.search.seller_ranking_factors import MemberLocations, compute_distance_m
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.orders.events import MAX_ROUTE_STOPS, ShippingKind
from coopnode.shop.cart import estimate as cart_estimate
from coopnode.shop.cart.estimate import ConsolidatedCart, SellerEstimate
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.cart.schemas import ConsolidatedDeliverySchema, PickupStopSchema
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME, is_pickup_place
from coopnode.shop.shipping.delivery_days import list_offered_days
from coopnode.shop.shipping.schemas import DeliveryDaysSchema

MAX_CANDIDATE_MEMBERS = 100
"""Members considered, nearest first."""
MAX_CANDIDATE_ROUTES = 8
"""Routes evaluated."""


class ConsolidatedDelivery(Struct, frozen=True):
    """A pickup route that covers several of a cart's sellers."""

    route: PickupRoute
    stops: tuple[tuple[bytes, int], ...]
    """(seller, grams) in visiting order, as sent in the quote request."""


@cart_estimate.consolidate_cart.implement
def consolidate_cart(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    estimates: Sequence[SellerEstimate],
    destination: Mapping[str, Any],
    locations: MemberLocations,
) -> ConsolidatedCart | None:
    """Return the best route for a cart as the buyer sees it, or None."""
    best = find_best_consolidation(tx, context, estimates, destination, locations)
    if best is None:
        return None
    parts = apply_consolidation(estimates, best)
    pickup_days = (part.fixed_days.get(PICKUP_METHOD_NAME) for part in parts if part.collector_id)
    earliest = max((days.dates[0] for days in pickup_days if days and days.dates), default="")
    terms = best.route.terms
    offered = list_offered_days(SellerTerms(tx, context, terms.member_id), earliest).get(terms.name)
    return ConsolidatedCart(build_consolidation_view(best, catalog, earliest, offered), parts)


def find_best_consolidation(
    tx: Transaction,
    context: NodeContext,
    estimates: Sequence[SellerEstimate],
    destination: Mapping[str, Any],
    locations: MemberLocations,
) -> ConsolidatedDelivery | None:
    """Return the route that saves the most, or None if none does or the buyer's location is unknown."""
    location = destination.get("place")
    if location is None:
        return None
    buyer = GeoPointE7(location["lat_e7"], location["lon_e7"])
    buyer_location = SearchLocation(location["lat_e7"], location["lon_e7"])
    members = nsmallest(
        MAX_CANDIDATE_MEMBERS,
        locations,
        key=lambda candidate_id: (compute_distance_m(buyer_location, locations[candidate_id]) or 0, candidate_id),
    )
    candidates: list[ConsolidatedDelivery] = []
    for currency in dict.fromkeys(estimate.currency for estimate in estimates):
        in_currency = [estimate for estimate in estimates if estimate.currency == currency]
        stops = list(islice(_iter_stops(tx, context, in_currency), MAX_ROUTE_STOPS))
        if len(stops) < 2:
            continue
        terms = (
            offer
            for member_id in members
            if context.require_state().is_member(member_id)
            if load_visibility(tx, context).shows_member(member_id)
            for offer in service.load_route_terms(tx, member_id)
            if offer.currency == currency
        )
        for route_terms in islice(terms, MAX_CANDIDATE_ROUTES):
            route = service.plan_pickup_route(route_terms, stops, buyer, destination.get("country", ""))
            if route is not None:
                visits = tuple((stops[index].member_id, stops[index].grams) for index in route.stop_order)
                candidates.append(ConsolidatedDelivery(route, visits))
    return max(candidates, key=lambda candidate: candidate.route.saved_minor, default=None)


def apply_consolidation(
    estimates: Sequence[SellerEstimate], consolidation: ConsolidatedDelivery
) -> tuple[SellerEstimate, ...]:
    """Return the cart's per-seller estimates, with the sellers on the pickup route switched from shipping to pickup."""
    sellers = {member_id for member_id, _ in consolidation.stops}
    return tuple(
        replace(estimate, method_index=_find_pickup_method(estimate), collector_id=consolidation.route.terms.member_id)
        if estimate.seller in sellers
        and estimate.currency == consolidation.route.terms.currency
        and _is_shipped(estimate)
        else estimate
        for estimate in estimates
    )


def build_consolidation_view(
    consolidation: ConsolidatedDelivery, catalog: CatalogReader, earliest_date: str, days: DeliveryDaysSchema | None
) -> ConsolidatedDeliverySchema:
    """Return a consolidated delivery as the API and the cart page show it."""
    route = consolidation.route
    currency = consolidation.route.terms.currency
    return ConsolidatedDeliverySchema(
        member=route.terms.member_id.hex(),
        member_name=catalog.get_member_name(route.terms.member_id),
        name=route.terms.name,
        cost=PriceSchema.from_minor(route.cost_minor, currency),
        savings=PriceSchema.from_minor(route.saved_minor, currency),
        distance_m=route.meters,
        earliest_date=earliest_date,
        delivery_days=days,
        stops=tuple(
            PickupStopSchema(
                member=member_id.hex(),
                member_name=catalog.get_member_name(member_id),
                weight_g=weight_g,
                share=PriceSchema.from_minor(route.shares_minor[index], currency),
            )
            for (member_id, weight_g), index in zip(consolidation.stops, route.stop_order, strict=True)
        ),
    )


def _iter_stops(
    tx: Transaction, context: NodeContext, estimates: Sequence[SellerEstimate]
) -> Iterator[service.PickupStop]:
    """Yield a pickup route stop for each seller in the cart who has a location and would otherwise ship."""
    for estimate in estimates:
        location = SellerTerms(tx, context, estimate.seller).get_profile().get("place")
        if location is not None and _is_shipped(estimate):
            fee_minor = estimate.shipping_methods[estimate.method_index]["fee_minor"]
            point = GeoPointE7(location["lat_e7"], location["lon_e7"])
            yield service.PickupStop(estimate.seller, point, _estimate_grams(estimate), fee_minor)


def _is_shipped(estimate: SellerEstimate) -> bool:
    """Return whether the goods would be shipped, and could be collected at the shop instead."""
    methods = estimate.shipping_methods
    return (
        estimate.can_be_ordered
        and methods[estimate.method_index]["kind"] == ShippingKind.SHIP
        and any(method["kind"] == ShippingKind.PICKUP and not is_pickup_place(method) for method in methods)
    )


def _find_pickup_method(estimate: SellerEstimate) -> int:
    return [method["kind"] for method in estimate.shipping_methods].index(ShippingKind.PICKUP.value)


def _estimate_grams(estimate: SellerEstimate) -> int:
    """Estimate the weight from the listings, or from the unit content for goods sold by weight."""
    total_grams = 0
    for row in estimate.lines:
        if row.quoted is not None and row.listing is not None and "fulfillment" not in row.quoted:
            default_grams = row.listing.get("pack_milli", 1_000) if row.listing.get("unit") == "KGM" else 0
            total_grams += ceil(decode_decimal(row.quoted["quantity"]) * row.listing.get("weight_g", default_grams))
    return int(total_grams)
