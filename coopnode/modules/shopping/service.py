"""Shopping list matching and trip planning for the web pages, API and CLI.

Lists are never stored or logged. A list is searched a few lines at a time so that it does not delay other
searches. Planning runs in a separate process.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from functools import cache, cached_property, partial

from coopnode.common.clients import current_client
from coopnode.common.i18n import Message
from coopnode.common.quotas import ClientUsage, Quota
from coopnode.modules.shopping import recipe_lines
from coopnode.modules.shopping.cart_pricing import ListPricer
from coopnode.modules.shopping.match_models import LineMatch
from coopnode.modules.shopping.match_scoring import score_listing
from coopnode.modules.shopping.matching import ShoppingListMatcher
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.optimality import assess_optimality
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.modules.shopping.planner.cp_sat import is_solver_available
from coopnode.modules.shopping.planner.plan import PurchasePlan
from coopnode.modules.shopping.planner.problem import PlanningMode, PurchaserProblem
from coopnode.modules.shopping.planner.worker import PlannerClient, PlanRequest
from coopnode.modules.shopping.problem_builder import TripOptions, TripProblem, TripSeller, build_trip_problem
from coopnode.modules.shopping.road_routing import add_road_distances
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip, build_shopping_trip
from coopnode.node.catalog import opening_hours, shipping_terms
from coopnode.node.catalog.models import SearchLocation, SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.runtime.module_services import ModuleService
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts.pricing import open_catalog

_BATCH_SIZE = 5
"""Lines matched per batch; a batch takes tens of milliseconds."""
MAX_QUEUED_LISTS = 20
"""Each list takes up to two seconds of CPU time. Further requests get a 503."""
MAX_CONCURRENT_SOLVERS = 2
"""Concurrent exact solver runs. Each occupies a core for the requested time."""
MAX_PARTNER_LINES = 5
"""Missing lines of one list that partner co-ops are asked about."""
SELECTED_MODE_BUDGET_MS = 250
"""Planning time for the requested mode."""
OTHER_MODE_BUDGET_MS = 60
"""Planning time for each alternative mode."""


class ShoppingService(ModuleService[NodeRuntime]):
    """Matches shopping lists and plans trips."""

    def __init__(self, node: NodeRuntime) -> None:
        super().__init__(node)
        self._reader_slot = asyncio.Semaphore(1)  # leaves one of the two reader threads free for other requests
        self._planner = PlannerClient()
        self._solvers: set[PlannerClient] = set()
        self._warmup_task: asyncio.Task[None] | None = None
        self._queued = ClientUsage()
        self._solving = ClientUsage()

    async def match_list(
        self,
        shopping_list: ShoppingList,
        query: SearchQuery,
        *,
        customer_id: bytes | None = None,
        departure: datetime | None = None,
    ) -> list[LineMatch]:
        """Return the offers that match each line of a shopping list, at the prices of a customer if one is given.

        Shops that are on holiday now, when they would get the order, or on the day of *departure* are left out.
        Raises InvalidInputError if the list is too long and NodeError if too many lists are queued.
        """
        country = await self.node.read(get_shop_country, self.node.context)
        lines = await asyncio.to_thread(shopping_list.parse_lines, country)
        busy = Message("Too many shopping lists are being processed. Try again in a moment.")
        matches: list[LineMatch] = []
        with self._queued.hold(current_client.get(), Quota(MAX_QUEUED_LISTS, MAX_QUEUED_LISTS), busy):
            if self._warmup_task is None or self._warmup_task.done():
                self._warmup_task = asyncio.create_task(self._planner.warm_up())  # a planning request usually follows
            for start in range(0, len(lines), _BATCH_SIZE):
                async with self._reader_slot:
                    matches += await self.node.read(
                        self._match_batch,
                        shopping_list,
                        lines[start : start + _BATCH_SIZE],
                        query,
                        customer_id,
                        departure,
                    )
        return matches

    async def ask_partners(self, matches: Sequence[LineMatch]) -> list[LineMatch]:
        """Return the matches with what partner co-ops sell for the first missing lines. Only their words are sent."""
        missing = [index for index, match in enumerate(matches) if match.is_missing][:MAX_PARTNER_LINES]
        answers = await asyncio.gather(*(self._add_partner_listing(matches[index]) for index in missing))
        by_index = dict(zip(missing, answers, strict=True))
        return [by_index.get(index, match) for index, match in enumerate(matches)]

    async def plan_trip(
        self,
        matches: Sequence[LineMatch],
        trip: TripOptions,
        mode: PlanningMode,
        solver_time_s: int = 0,
        *,
        customer_id: bytes | None = None,
        campaign_id: str = "",
    ) -> Mapping[PlanningMode, ShoppingTrip]:
        """Return one shopping trip plan per optimization goal. The goal `mode` gets the most computing time.

        With `solver_time_s`, an exact solver also works on `mode` for that long and reports how far from optimal the
        plan may be. Raises NodeError if too many solvers are running.
        """
        trip_problem = await self.node.read(self._build_trip_problem, matches, trip)
        if server := self.node.context.config.routing_server_url:
            trip_problem = await add_road_distances(trip_problem, server)
        requests = [
            PlanRequest(candidate, SELECTED_MODE_BUDGET_MS if candidate is mode else OTHER_MODE_BUDGET_MS)
            for candidate in PlanningMode
        ]
        plans = {
            plan.mode: build_shopping_trip(trip_problem, plan)
            for plan in await self._planner.plan(trip_problem.problem, requests)
        }
        if solver_time_s:
            plan = await self._solve_exactly(trip_problem.problem, mode, solver_time_s)
            plans[mode] = build_shopping_trip(
                trip_problem, plan, assess_optimality(trip_problem, plan, has_solver=is_solver_available())
            )

        def price(tx: Transaction) -> dict[PlanningMode, ShoppingTrip]:
            catalog = open_catalog(tx, self.node.context, self.node.catalog_cache, customer_id)
            pricer = ListPricer(tx, self.node.context, catalog, trip.end or trip.start, trip.postcode, campaign_id)
            return {key: pricer.price_trip(plan) for key, plan in plans.items()}

        return await self.node.read(price)

    async def stop(self) -> None:
        """Stop the processes that plan shopping trips."""
        if self._warmup_task is not None:
            await asyncio.gather(self._warmup_task, return_exceptions=True)
        await asyncio.gather(*(planner.close() for planner in (self._planner, *self._solvers)))

    async def _add_partner_listing(self, match: LineMatch) -> LineMatch:
        readings = await asyncio.to_thread(_list_search_texts, match.line)
        for service in self.node.services if readings else ():
            for result in await service.search_external_listings(readings[0]):
                if (await asyncio.to_thread(score_listing, readings, result.listing)).fits:
                    return replace(match, partner_listing=result)
        return match

    async def _solve_exactly(self, problem: PurchaserProblem, mode: PlanningMode, solver_time_s: int) -> PurchasePlan:
        """Plan a shopping trip with the exact solver, which also bounds how far from optimal the plan is.

        Uses a dedicated process so that other plans are not delayed.
        """
        busy = Message("Too many routes are being optimized. Try again in a moment.")
        with self._solving.hold(current_client.get(), Quota(MAX_CONCURRENT_SOLVERS, 1), busy):
            solver = PlannerClient()
            self._solvers.add(solver)
            try:
                (plan,) = await solver.plan(problem, [PlanRequest(mode, solver_time_ms=1_000 * solver_time_s)])
            finally:
                await solver.close()
                self._solvers.discard(solver)
        return plan

    def _match_batch(
        self,
        tx: Transaction,
        shopping_list: ShoppingList,
        lines: Sequence[ShoppingListLine],
        query: SearchQuery,
        customer_id: bytes | None,
        departure: datetime | None,
    ) -> list[LineMatch]:
        catalog = open_catalog(tx, self.node.context, self.node.catalog_cache, customer_id)

        @cache
        def is_on_holiday(seller_id: bytes) -> bool:
            terms = SellerTerms(tx, self.node.context, seller_id)
            for holiday in catalog.get_or_compute(f"holidays {seller_id.hex()}", lambda: terms.holidays):
                if holiday.includes(terms.now_ms):
                    return True
                if departure and terms.now_ms < holiday.from_ms and holiday.includes_day(str(departure.date())):
                    return True
            return False

        matcher = ShoppingListMatcher(self._search_service, is_on_holiday)
        return [matcher.match_line(tx, catalog, line, shopping_list.get_preference(line), query) for line in lines]

    def _build_trip_problem(self, tx: Transaction, matches: Sequence[LineMatch], trip: TripOptions) -> TripProblem:
        catalog = CatalogReader(tx, self.node.context, self.node.catalog_cache)
        get_seller = cache(partial(_load_seller, tx, catalog))

        members = (
            offer.listing["member"]
            for match in matches
            for product in match.acceptable_products
            for offer in product.offers
        )
        places = (place for member in members if (place := get_seller(member).place) is not None)
        origin = trip.start or trip.end or next(places, SearchLocation(0, 0))
        return build_trip_problem(
            matches, get_seller, trip, opening_hours.get_local_time(self.node.context.env.now_ms(), origin)
        )

    @cached_property
    def _search_service(self) -> SearchService:
        return SearchService(self.node.indexer, self.node.context)


def _load_seller(tx: Transaction, catalog: CatalogReader, member: str) -> TripSeller:
    member_id = bytes.fromhex(member)
    details = catalog.get_member(member_id)
    profile = details["profile"]
    place = profile.get("place")
    return TripSeller(
        member,
        details["name"],
        None if place is None else SearchLocation(place["lat_e7"], place["lon_e7"]),
        profile.get("opening_hours", ""),
        profile.get("country", ""),
        shipping_terms.list_shipping_terms(tx, member_id),
        profile.get("address", ""),
        shipping_terms.offers_pickup(tx, member_id),
    )


def _list_search_texts(line: ShoppingListLine) -> list[str]:
    """Return what to ask partners for, the most literal text first. A long line takes too long for the event loop."""
    line = recipe_lines.to_product_line(line)
    return [line.code] if line.code else recipe_lines.list_readings(line)
