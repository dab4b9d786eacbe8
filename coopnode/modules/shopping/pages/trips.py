"""Trip planning pages: compare plans, show one in full, and download it as GPX or iCalendar.

Nothing is stored. Plans are recomputed from the form on each request, so the form carries the departure time to make
downloads match the page.
"""

from __future__ import annotations

from collections.abc import Mapping
from urllib.parse import urlencode

from aiohttp import web
from msgspec import Struct

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import _, get_country
from coopnode.common.inputs import parse_local_time
from coopnode.common.measures import DISTANCE
from coopnode.common.money import currency_exponent
from coopnode.common.schemas import Json
from coopnode.modules.shopping import models, trip_export
from coopnode.modules.shopping.match_models import SKIP_LINE
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.pages.lists import MultiForm, read_list, read_multi_form, render_list_form
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.problem_builder import TravelVehicle, TripOptions
from coopnode.modules.shopping.service import ShoppingService
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip
from coopnode.node.catalog.models import SearchLocation, SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api import catalog as catalog_api
from coopnode.node.server.headers import download_response
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters
from coopnode.shop.cart.models import ShoppingCart
from coopnode.shop.cart.pages.cart import get_campaign_id
from coopnode.shop.products import maps
from coopnode.shop.products.locations import LocationLookup, look_up_location
from coopnode.shop.products.maps import MapMarker
from coopnode.shop.site.admin.auth import AdminAuth
from coopnode.shop.site.rendering import find_customer_id, render_page

PATH = "/list/plan"
GUEST_SOLVER_S = 10
"""Exact solver time allowed for a guest."""
FIELDS = (
    *("near", "end", "departure", "vehicle"),
    *("max_stops", "max_km", "max_mi", "max_minutes", "budget", "mode", "optimize"),
)
"""The trip form's fields, other than criteria."""
_MAX_LIMITS = {"max_stops": 50, "max_km": 1_000, "max_mi": 600, "max_minutes": 1_440, "budget": 1_000_000}


class TripForm(Struct, frozen=True):
    """The unvalidated values submitted in the form for planning a shopping trip."""

    fields: Mapping[str, str]
    criteria: tuple[str, ...]

    @classmethod
    def from_form(cls, form: MultiForm) -> TripForm:
        """Read the trip planning form's fields without validating them."""
        return cls({name: form[name][0].strip() for name in FIELDS if name in form}, tuple(form.get("criterion", ())))

    def __getitem__(self, name: str) -> str:
        """Return a field's value, or "" if it is missing."""
        return self.fields.get(name, "")

    @property
    def mode(self) -> PlanningMode:
        """The selected optimization goal for the shopping trip."""
        return next((mode for mode in PlanningMode if mode.value == self["mode"]), PlanningMode.BEST)

    @property
    def destination(self) -> str:
        """Where deliveries go, as entered."""
        return self["end"] or self["near"]

    @property
    def distance_unit(self) -> str:
        """The unit in which the site shows distances, unless a link has brought a limit in the other one."""
        return next((unit for unit in ("km", "mi") if self[f"max_{unit}"]), DISTANCE.get_unit(get_country()))

    def to_trip(self, start: SearchLocation | None, end: SearchLocation | None, currency: str) -> TripOptions:
        """Parse the trip, with its budget in `currency`. Raises InvalidInputError for a bad time or number."""
        limits = {name: self._parse_limit(name) for name in _MAX_LIMITS}
        max_distance = limits[f"max_{self.distance_unit}"]
        return TripOptions(
            start,
            end,
            parse_local_time(self["departure"]) if self["departure"] else None,
            next((vehicle for vehicle in TravelVehicle if vehicle.value == self["vehicle"]), TravelVehicle.CAR),
            limits["max_stops"],
            None if max_distance is None else round(max_distance * DISTANCE.sizes[self.distance_unit]),
            limits["max_minutes"],
            None if limits["budget"] is None else limits["budget"] * 10 ** currency_exponent(currency),
            ShoppingCart(near=self.destination).destination_postcode,
        )

    def to_query_string(self, departure: str) -> str:
        """Encode the form as a query string with the given departure time."""
        values = {**self.fields, "departure": departure}
        return urlencode([*values.items(), *(("criterion", criterion) for criterion in self.criteria)])

    def _parse_limit(self, name: str) -> int | None:
        text = self[name]
        if not text:
            return None
        if not (text.isascii() and text.isdigit() and len(text) < 9 and 0 < int(text) <= _MAX_LIMITS[name]):
            raise InvalidInputError("Enter limits as whole numbers, such as 3.")
        return int(text)


class _PlannedTrips(Struct, frozen=True):
    shopping_list: ShoppingList
    start: LocationLookup
    options: TripOptions
    plans: Mapping[PlanningMode, ShoppingTrip]
    selected: ShoppingTrip
    item_count: int


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the trip planning routes."""
    node = services.node
    auth = AdminAuth(node)

    async def show_list_form(request: web.Request) -> web.Response:
        """Show the shopping list form for trip planning. A script prefills it when a link to a plan is opened."""
        return await render_list_form(services, request, PATH)

    async def show_plan(request: web.Request) -> web.Response:
        """Show the shopping trip plan for the optimization goal `mode` in full, with the other plans for comparison."""
        form = await read_multi_form(request)
        try:
            planned = await compute_plans(request, form)
        except NodeError as error:
            return await render_list_form(services, request, "/list", form, error)
        trip_form = TripForm.from_form(form)
        selected = planned.selected

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            departure = f"{selected.earliest_departure:%Y-%m-%dT%H:%M}"
            return {
                "encoded_list": models.encode_list_link(planned.shopping_list),
                "trip_form": trip_form,
                "item_count": planned.item_count,
                "departure": departure,
                "query_string": trip_form.to_query_string(departure),
                "plan_groups": _group_equal_plans(planned.plans, selected),
                "selected": selected,
                "solver_time_s": GUEST_SOLVER_S,
                "location": planned.start,
                "trip_map": maps.layout_map(_build_markers(selected, planned.options)),
                "is_round_trip": planned.options.start is not None and planned.options.end is None,
                "criteria": parameters.get_criteria(catalog_api.require_coop(node).state.policy),
                "note": listing_lookup.get_outage_note(node),
            }

        return await render_page(node, request, "shop/trip_plan.html", build)

    async def download_gpx(request: web.Request) -> web.Response:
        """Download a shopping trip plan as GPX for navigation apps."""
        planned = await compute_plans(request, await read_multi_form(request))
        text = trip_export.export_gpx(planned.selected, planned.options.start, planned.options.end)
        return download_response(text, "shopping.gpx", "application/gpx+xml")

    async def download_calendar(request: web.Request) -> web.Response:
        """Download the stops of a planned shopping trip as iCalendar events."""
        planned = await compute_plans(request, await read_multi_form(request))
        text = trip_export.export_icalendar(planned.selected, node.context.env.now_ms())
        return download_response(text, "shopping.ics", "text/calendar")

    async def compute_plans(request: web.Request, form: MultiForm) -> _PlannedTrips:
        trip_form = TripForm.from_form(form)
        service = node.services.get(ShoppingService)
        shopping_list = await read_list(services, request, form)
        start, end = [
            await look_up_location(node, trip_form[name], get_client_key(request)) for name in ("near", "end")
        ]
        trip = trip_form.to_trip(start.require_location(), end.require_location(), node.context.config.currency)
        query = SearchQuery(
            near=trip.start, criteria=trip_form.criteria, excluded_seller=await auth.get_buyer_id(request)
        )
        customer_id = await find_customer_id(node, request)
        matches = await service.match_list(shopping_list, query, customer_id=customer_id, departure=trip.departure)
        solver_time_s = GUEST_SOLVER_S if trip_form["optimize"] else 0
        plans = await service.plan_trip(
            matches,
            trip,
            trip_form.mode,
            solver_time_s,
            customer_id=customer_id,
            campaign_id=get_campaign_id(node, request),
        )
        item_count = sum(match.preference != SKIP_LINE for match in matches)
        return _PlannedTrips(shopping_list, start, trip, plans, plans[trip_form.mode], item_count)

    return [
        web.get(PATH, show_list_form),
        web.post(PATH, show_plan),
        web.post("/list/shopping.gpx", download_gpx),
        web.post("/list/shopping.ics", download_calendar),
    ]


def _group_equal_plans(plans: Mapping[PlanningMode, ShoppingTrip], selected: ShoppingTrip) -> list[list[ShoppingTrip]]:
    """Group the plans that describe the same trip. The selected plan comes first in its group."""
    groups: list[list[ShoppingTrip]] = []
    for plan in plans.values():
        group = next((group for group in groups if group[0].is_same_trip(plan)), None)
        if group is None:
            groups.append([plan])
        else:
            group.insert(0 if plan is selected else len(group), plan)
    return groups


def _build_markers(plan: ShoppingTrip, trip: TripOptions) -> list[MapMarker]:
    """Return the map markers in the order of the trip. Each stop links to its section of the page."""
    points = [
        (_("Start"), "", trip.start),
        *((visit.seller.name, f"#stop{index}", visit.seller.place) for index, visit in enumerate(plan.visits)),
        (_("End point"), "", trip.end),
    ]
    return [MapMarker(name, path, place.lat_e7, place.lon_e7) for name, path, place in points if place and plan.visits]
