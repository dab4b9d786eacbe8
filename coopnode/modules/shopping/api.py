"""Shopping list matching and trip planning for the public API and the CLI. Failures raise NodeError.

For the node's own member, saved preferences apply, their own products are excluded, and a location may be a town name.
Submitted lists are not stored. The web pages use the same `ShoppingService`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import msgspec
from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.inputs import parse_local_time
from coopnode.modules.shopping import operations, views
from coopnode.modules.shopping.cart_pricing import ListPricer
from coopnode.modules.shopping.endpoints import SHOPPING_LIST_MATCH, SHOPPING_LIST_PLAN
from coopnode.modules.shopping.match_models import LinePreference
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.problem_builder import TravelVehicle, TripOptions
from coopnode.modules.shopping.rpc_schemas import MatchShoppingList, PlanShoppingTrip
from coopnode.modules.shopping.schemas import ListMatchRequest, ListMatchResponse, TripPlanRequest, TripPlanResponse
from coopnode.modules.shopping.service import ShoppingService
from coopnode.node.catalog.models import SearchLocation, SearchQuery
from coopnode.node.catalog.schemas import CoverageSchema
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import catalog
from coopnode.node.server.api.routing import bind_operation, no_store_json_response, parse_json_body
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import node_operation
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters
from coopnode.shop.discounts.pricing import open_catalog
from coopnode.shop.products.locations import look_up_location, parse_location


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the shopping list API routes."""

    async def handle_match(request: web.Request) -> web.Response:
        """Return the offers that match a shopping list."""
        body = await parse_json_body(request, ListMatchRequest)
        return no_store_json_response(await match_for_guest(services.node, body))

    async def handle_plan(request: web.Request) -> web.Response:
        """Plan a trip for a shopping list."""
        body = await parse_json_body(request, TripPlanRequest)
        return no_store_json_response(await plan_for_guest(services.node, body))

    yield from bind_operation(SHOPPING_LIST_MATCH, handle_match)
    yield from bind_operation(SHOPPING_LIST_PLAN, handle_plan)


async def match_for_guest(node: NodeRuntime, request: ListMatchRequest) -> ListMatchResponse:
    """Return the offers that match a guest's shopping list."""
    catalog.require_coop(node)
    query = SearchQuery(near=parse_location(request.near), criteria=request.criteria)
    return await _match(node, _to_shopping_list(request), query, ask_partners=request.ask_partners)


async def plan_for_guest(node: NodeRuntime, request: TripPlanRequest) -> TripPlanResponse:
    """Return trip plans for a guest's shopping list."""
    catalog.require_coop(node)
    trip = _to_trip_options(request, parse_location(request.near), parse_location(request.end))
    return await _plan(node, request, _to_shopping_list(request), trip, excluded_seller=None)


async def match_for_member(node: NodeRuntime, request: MatchShoppingList) -> ListMatchResponse:
    """Return the other members' offers that match this member's shopping list."""
    shopping_list = await _load_member_list(node, request.text)
    query = SearchQuery(near=await _locate(node, request.near), excluded_seller=node.context.member_id)
    return await _match(node, shopping_list, query, ask_partners=request.ask_partners)


async def plan_for_member(node: NodeRuntime, request: PlanShoppingTrip) -> TripPlanResponse:
    """Return trip plans for buying this member's shopping list from the other members."""
    shopping_list = await _load_member_list(node, request.text)
    trip = _to_trip_options(request, await _locate(node, request.near), await _locate(node, request.end))
    adopted = parameters.get_criteria(node.context.require_state().policy)
    for name in request.criteria:
        if name not in adopted:
            raise InvalidInputError(
                "'{name}' is not a criterion adopted by the members. Available: {available}.",
                name=name[:60],
                available=", ".join(adopted) or Message("none"),
            )
    return await _plan(node, request, shopping_list, trip, excluded_seller=node.context.member_id)


async def _match(
    node: NodeRuntime, shopping_list: ShoppingList, query: SearchQuery, *, ask_partners: bool
) -> ListMatchResponse:
    shopping = node.services.get(ShoppingService)
    matches = await shopping.match_list(shopping_list, query, customer_id=query.excluded_seller)
    if ask_partners:
        matches = await shopping.ask_partners(matches)
    note = listing_lookup.get_outage_note(node)

    def build(tx: Transaction) -> ListMatchResponse:
        reader = open_catalog(tx, node.context, node.catalog_cache, query.excluded_seller)
        lines = tuple(map(views.serialize_line_match, matches))
        estimate = ListPricer(tx, node.context, reader, query.near).price_proposal(matches)
        return ListMatchResponse(
            lines=lines,
            found=sum(line.found for line in lines),
            seller_carts=estimate.seller_carts,
            totals=estimate.totals,
            coverage=msgspec.convert(reader.get_coverage(), CoverageSchema),
            note=note,
        )

    return await node.read(build)


async def _plan(
    node: NodeRuntime,
    request: TripPlanRequest | PlanShoppingTrip,
    shopping_list: ShoppingList,
    trip: TripOptions,
    *,
    excluded_seller: bytes | None,
) -> TripPlanResponse:
    query = SearchQuery(near=trip.start, criteria=request.criteria, excluded_seller=excluded_seller)
    shopping = node.services.get(ShoppingService)
    matches = await shopping.match_list(shopping_list, query, customer_id=excluded_seller, departure=trip.departure)
    if request.ask_partners:
        matches = await shopping.ask_partners(matches)
    selected_mode = PlanningMode(request.mode)
    plans = await shopping.plan_trip(matches, trip, selected_mode, request.solver_time_s, customer_id=excluded_seller)
    modes = sorted(PlanningMode, key=lambda mode: mode is not selected_mode)
    # Each plan tokenizes its missing lines, which takes too long for the event loop.
    trips = await asyncio.to_thread(lambda: tuple(views.serialize_trip(plans[mode]) for mode in modes))
    return TripPlanResponse(plans=trips, note=listing_lookup.get_outage_note(node))


async def _load_member_list(node: NodeRuntime, text: str) -> ShoppingList:
    if not await asyncio.to_thread(ShoppingList(text).parse_lines):
        raise InvalidInputError("The shopping list is empty.")
    node.context.require_coop()
    return ShoppingList(text, await node.read(operations.load_preferences))


async def _locate(node: NodeRuntime, text: str) -> SearchLocation | None:
    """Look up a location that the member entered. Returns None for "". Raises NodeError."""
    return (await look_up_location(node, text, None)).require_location()


def _to_shopping_list(request: ListMatchRequest) -> ShoppingList:
    preferences = {
        key: LinePreference(frozenset(map(int, preference.only)), frozenset(map(int, preference.exclude)))
        for key, preference in request.preferences.items()
    }
    return ShoppingList(request.text, preferences)


def _to_trip_options(
    request: TripPlanRequest | PlanShoppingTrip, start: SearchLocation | None, end: SearchLocation | None
) -> TripOptions:
    departure = request.departure.strip()
    return TripOptions(
        start,
        end,
        parse_local_time(departure) if departure else None,
        TravelVehicle(request.vehicle),
        request.max_stops,
        request.max_distance_m,
        request.max_minutes,
        request.budget_minor,
    )


OPERATIONS = (
    node_operation(MatchShoppingList, match_for_member, is_read_only=True),
    node_operation(PlanShoppingTrip, plan_for_member, is_read_only=True),
)
