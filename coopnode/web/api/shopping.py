"""Shopping list API: match a list against the catalog and plan a trip.

Submitted lists are not stored. The web pages use the same `ShoppingService`.
"""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import Annotated, TypeVar

import msgspec
from aiohttp import web
from msgspec import Meta

from coopnode.catalog import locations
from coopnode.catalog.models import SearchLocation, SearchQuery
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json, to_json
from coopnode.core.context import NodeContext
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.governance import parameters
from coopnode.shopping import opening_hours
from coopnode.shopping import operations as shopping_operations
from coopnode.shopping import views as shopping_views
from coopnode.shopping.match_models import LinePreference
from coopnode.shopping.models import ShoppingList, serialize_preferences
from coopnode.shopping.planner.problem import PlanningMode
from coopnode.shopping.problem_builder import TravelVehicle, TripOptions
from coopnode.shopping.schemas import ListChoiceInput, ListMatchRequest, TripPlanRequest
from coopnode.storage import Transaction
from coopnode.web.api import catalog, endpoints
from coopnode.web.api.routing import bind_operation, parse_json_body
from coopnode.web.services import listings
from coopnode.web.services.shopping import ShoppingService

RequestT = TypeVar("RequestT", bound=ListMatchRequest)
MAX_MEMBER_SOLVER_S = 3_600


class MemberTripRequest(TripPlanRequest, frozen=True, kw_only=True):
    """A trip request from the node's own member, which may use more solver time."""

    prove_s: Annotated[int, Meta(ge=0, le=MAX_MEMBER_SOLVER_S)] = 0


def create_routes(node: NodeRuntime, cache: CatalogCache, shopping: ShoppingService) -> Iterator[web.RouteDef]:
    """Return the shopping list API routes."""

    async def handle_match(request: web.Request) -> web.Response:
        """Return the offers that match a shopping list."""
        body = await parse_json_body(request, ListMatchRequest)
        return no_store_json_response(await match_shopping_list(node, cache, shopping, body))

    async def handle_plan(request: web.Request) -> web.Response:
        """Plan a trip for a shopping list."""
        body = await parse_json_body(request, TripPlanRequest)
        return no_store_json_response(await plan_shopping_trip(node, cache, shopping, body))

    yield from bind_operation(endpoints.SHOPPING_LIST_MATCH, handle_match)
    yield from bind_operation(endpoints.SHOPPING_LIST_PLAN, handle_plan)


async def match_shopping_list(
    node: NodeRuntime,
    cache: CatalogCache,
    shopping: ShoppingService,
    body: ListMatchRequest,
    excluded_seller: bytes | None = None,
) -> Json:
    """Return the offers that match a list, ignoring `excluded_seller`. Raises InvalidInputError."""
    catalog.require_coop(node)
    matches = await shopping.match_list(_to_shopping_list(body), _to_search_query(body, excluded_seller))

    def build(tx: Transaction) -> Json:
        catalog = CatalogReader(tx, node.context, cache)
        return {"coverage": catalog.get_coverage(), "note": listings.get_partial_replica_note(node, catalog)}

    lines = [shopping_views.serialize_line_match(match) for match in matches]
    return {"lines": lines, "found": sum(line["found"] for line in lines), **await node.read(build)}


async def plan_shopping_trip(
    node: NodeRuntime,
    cache: CatalogCache,
    shopping: ShoppingService,
    body: TripPlanRequest,
    excluded_seller: bytes | None = None,
) -> Json:
    """Return trip plans for a list, ignoring `excluded_seller`. Raises InvalidInputError."""
    catalog.require_coop(node)
    trip = TripOptions(
        parse_location(body.near),
        parse_location(body.end),
        opening_hours.parse_local_time(body.leave) if body.leave else None,
        TravelVehicle(body.by),
        body.stops,
        body.metres,
        body.minutes,
        body.budget_minor,
    )
    selected_mode = PlanningMode(body.mode)
    matches = await shopping.match_list(_to_shopping_list(body), _to_search_query(body, excluded_seller))
    plans = await shopping.plan_trip(matches, trip, selected_mode, body.prove_s)
    note = await node.read(lambda tx: listings.get_partial_replica_note(node, CatalogReader(tx, node.context, cache)))
    return {
        "plans": [
            shopping_views.serialize_trip(plans[mode])
            for mode in sorted(PlanningMode, key=lambda candidate: candidate is not selected_mode)
        ],
        "note": note,
    }


async def parse_member_request(
    node: NodeRuntime, cache: CatalogCache, arguments: Json, request_type: type[RequestT]
) -> RequestT:
    """Parse the member's CLI input and add their saved product choices. Raises InvalidInputError."""
    if not ShoppingList(str(arguments.get("text", ""))).parse_lines():
        raise InvalidInputError("The shopping list is empty.")
    arguments = await node.read(
        lambda tx: _normalize_arguments(node.context, CatalogReader(tx, node.context, cache), arguments)
    )
    saved = serialize_preferences(await node.read(shopping_operations.load_preferences))
    saved_choices = {
        key: {"only": list(map(str, only)), "never": list(map(str, never))} for key, (only, never) in saved.items()
    }
    try:
        return msgspec.convert({**arguments, "choices": saved_choices | arguments.get("choices", {})}, request_type)
    except msgspec.ValidationError as error:
        raise InvalidInputError("Invalid request: {reason}.", reason=error) from None


def _normalize_arguments(context: NodeContext, catalog: CatalogReader, arguments: Json) -> Json:
    """Convert locations, times and criteria to the API's format. Raises InvalidInputError."""
    normalized = dict(arguments)
    for name in ("near", "end"):
        if text := str(arguments.get(name, "")).strip():
            coordinates = locations.parse_coordinates(text) or locations.locate_town(text, catalog.list_members())
            if coordinates is None:
                raise InvalidInputError(
                    "No member is located in '{text}'. Enter another town, or coordinates such as 47.05,8.30.",
                    text=text[:60],
                )
            normalized[name] = ",".join(f"{Decimal(value).scaleb(-7):f}" for value in coordinates)
    if text := str(arguments.get("leave", "")).strip():
        normalized["leave"] = opening_hours.parse_local_time(text).isoformat(timespec="minutes")
    adopted = parameters.get_criteria(context.require_membership().roster.policy)
    for name in arguments.get("criteria", ()):
        if name not in adopted:
            available = ", ".join(adopted) or "none"
            raise InvalidInputError(
                "'{name}' is not a criterion adopted by the members. Available: {available}.",
                name=name[:60],
                available=available,
            )
    return normalized


def _to_shopping_list(body: ListMatchRequest) -> ShoppingList:
    return ShoppingList(body.text, {key: _to_choice(choice) for key, choice in body.choices.items()})


def _to_choice(choice: ListChoiceInput) -> LinePreference:
    return LinePreference(frozenset(map(int, choice.only)), frozenset(map(int, choice.never)))


def _to_search_query(body: ListMatchRequest, excluded_seller: bytes | None) -> SearchQuery:
    return SearchQuery(near=parse_location(body.near), criteria=body.criteria, excluded_seller=excluded_seller)


def parse_location(text: str) -> SearchLocation | None:
    """Parse "latitude,longitude", or return None for "". Raises InvalidInputError."""
    if not text:
        return None
    coordinates = locations.parse_coordinates(text)
    if coordinates is None:
        raise InvalidInputError("Invalid coordinates: {text}.", text=text)
    return SearchLocation(*coordinates)


def no_store_json_response(value: Json) -> web.Response:
    """Return a JSON response that must not be cached."""
    return web.Response(text=to_json(value), content_type=endpoints.JSON, headers={"Cache-Control": "no-store"})
