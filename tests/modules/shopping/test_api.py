"""Shopping lists over the API."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from coopnode.modules.shopping import recipe_lines
from coopnode.modules.shopping import service as shopping
from coopnode.modules.shopping.endpoints import SHOPPING_LIST_MATCH, SHOPPING_LIST_PLAN
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.modules.shopping.planner.cp_sat import is_solver_available
from coopnode.modules.shopping.schemas import LinePreferenceInput, ListMatchRequest, TripPlanRequest
from coopnode.modules.shopping.service import ShoppingService
from coopnode.node.catalog.models import SearchQuery
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.shipping.rpc_schemas import SetHoliday
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node, wait_until

SHOPPING_LIST = "2 kg wheat flour\nM8x40 bolts x 60\nprinter toner"
JSON = {"Content-Type": "application/json"}


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as node:
        yield node
    coop.close()


async def test_list_matching(shop: RunningNode) -> None:
    result = await shop.post(SHOPPING_LIST_MATCH, ListMatchRequest(text=SHOPPING_LIST, near="47.005,8.305"))
    flour, bolts, toner = result.lines
    assert (result.found, flour.amount, bolts.amount) == (2, "2\u00a0kg", "60 pieces")
    assert not toner.found
    offer = bolts.products[0].offers[0]
    assert (offer.quantity, offer.cost and offer.cost.minor, offer.member_name) == (2, 1_098, "Bolts and More")
    assert offer.distance_m is not None
    last = flour.products[-1].number
    again = ListMatchRequest(text="1 kg WHEAT flour", preferences={flour.key: LinePreferenceInput(only=(last,))})
    (line,) = (await shop.post(SHOPPING_LIST_MATCH, again)).lines
    assert [product.number for product in line.products if product.is_acceptable] == [last]


async def test_missing_line_is_not_read_on_the_event_loop(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """A stranger chooses the length of the line."""
    threads = set()
    list_readings = recipe_lines.list_readings

    def record_thread(line: ShoppingListLine) -> list[str]:
        threads.add(threading.current_thread())
        return list_readings(line)

    monkeypatch.setattr(recipe_lines, "list_readings", record_thread)
    await shop.post(SHOPPING_LIST_MATCH, ListMatchRequest(text="printer toner", ask_partners=True))
    assert threads
    assert threading.current_thread() not in threads


async def test_trip_planning(shop: RunningNode) -> None:
    request = TripPlanRequest(
        text=SHOPPING_LIST, near="47.005,8.305", mode="cheapest", departure="2027-03-12T09:00", substitutes=True
    )
    planned = await shop.post(SHOPPING_LIST_PLAN, request)
    first = planned.plans[0]
    assert [plan.mode for plan in planned.plans] == ["cheapest", "best", "shortest", "fewest_stops", "delivered"]
    assert (first.subtotal and first.subtotal.minor, len(first.stops)) == (340 + 1_098, 2), "this flour is on the route"
    assert first.departure == "2027-03-12T09:00"
    assert [(missing.line, missing.reason) for missing in first.missing] == [("printer toner", "no_offer")]


async def test_shop_on_holiday_is_not_chosen(shop: RunningNode) -> None:
    drill = {"title": "Drill", "price_minor": 10_000, "currency": "EUR"}
    await shop.perform(rpc(AddListing), sku="drill", listing=drill, quantity_milli=5_000)
    await shop.wait_for_index()
    today = datetime.fromtimestamp(shop.node.context.env.now_ms() / 1_000, UTC).date()
    later = today + timedelta(days=7)
    for first_day, is_open_now in ((later, True), (today - timedelta(days=1), False)):
        await shop.node.execute(SetHoliday(str(first_day), str(later)))
        assert (await shop.post(SHOPPING_LIST_MATCH, ListMatchRequest(text="drill"))).found == is_open_now
        trip = TripPlanRequest(text="drill", near="47.005,8.305", departure=f"{later}T09:00")
        (missing,) = (await shop.post(SHOPPING_LIST_PLAN, trip)).plans[0].missing
        assert missing.reason == "no_offer"


async def test_plan_adds_the_tax_on_net_prices(shop: RunningNode) -> None:
    drill = {"title": "Drill", "price_minor": 10_000, "currency": "EUR", "tax_bp": 825, "tax_included": False}
    await shop.perform(rpc(AddListing), sku="drill", listing=drill, quantity_milli=5_000)
    await shop.wait_for_index()
    request = TripPlanRequest(text="2 drills", near="47.005,8.305", departure="2027-03-12T09:00")
    added_tax = (await shop.post(SHOPPING_LIST_PLAN, request)).plans[0].added_tax
    assert added_tax is not None
    assert added_tax.minor == 1_650
    assert "216.50" in (await shop.request("POST", "/list", data={"text": "2 drills"})).text


async def test_plan_reports_optimality_on_request(shop: RunningNode) -> None:
    request = TripPlanRequest(
        text="2 kg wheat flour", near="47.005,8.305", departure="2027-03-12T09:00", solver_time_s=20
    )
    first, *others = (await shop.post(SHOPPING_LIST_PLAN, request)).plans
    assert first.optimality is not None
    assert first.optimality.status == ("optimal" if is_solver_available() else "no_solver")
    assert [plan.optimality for plan in others] == [None] * 4


async def test_too_many_optimality_checks_are_refused(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """The previous test is the control: below the limit the request succeeds."""
    monkeypatch.setattr(shopping, "MAX_CONCURRENT_SOLVERS", 0)
    request = {"text": "2 kg wheat flour", "departure": "2027-03-12T09:00", "solver_time_s": 1}
    response = await shop.request("POST", SHOPPING_LIST_PLAN.path, json=request)
    assert "Too many routes are being optimized" in response.json()["detail"]


async def test_invalid_body_returns_400(shop: RunningNode) -> None:
    for body in [b"", b"[]", b"{}", b'{"text": 1}', b'{"text": ""}', b'{"text": "x", "near": "here"}']:
        response = await shop.request("POST", "/api/v1/shopping-lists/match", data=body, headers=JSON)
        assert response.status == 400
        assert "Invalid request body" in response.json()["detail"]


async def test_non_json_content_type_is_rejected(shop: RunningNode) -> None:
    """This forces a CORS preflight for cross-site requests."""
    response = await shop.request(
        "POST", "/api/v1/shopping-lists/match", data=b"{}", headers={"Content-Type": "text/plain"}
    )
    assert response.status == 415
    preflight = await shop.request("OPTIONS", "/api/v1/shopping-lists/match")
    assert (preflight.status, preflight.headers["Access-Control-Allow-Headers"]) == (204, "Content-Type")


@pytest.mark.parametrize(("max_waiting", "status"), [(3, 503), (4, 200)])
async def test_full_matching_queue_returns_503(
    shop: RunningNode, monkeypatch: pytest.MonkeyPatch, max_waiting: int, status: int
) -> None:
    """With a longer queue the fourth request also waits, so the limit is what rejects it."""
    monkeypatch.setattr(shopping, "MAX_QUEUED_LISTS", max_waiting)
    service = ShoppingService(shop.node)
    async with service._reader_slot:  # blocks all requests
        waiting = [asyncio.create_task(service.match_list(ShoppingList("flour"), SearchQuery())) for _ in range(3)]
        await wait_until(lambda: service._queued.total == 3)
        last = asyncio.create_task(service.match_list(ShoppingList("flour"), SearchQuery()))
        await wait_until(lambda: last.done() or service._queued.total == 4)
    done = await asyncio.gather(*waiting, last, return_exceptions=True)
    assert [getattr(result, "status", 200) for result in done] == [200, 200, 200, status]
    await service.stop()


async def test_invalid_coordinates_are_rejected(shop: RunningNode) -> None:
    response = await shop.request("POST", SHOPPING_LIST_MATCH.path, json={"text": "flour", "near": "99,0"})
    assert "Invalid coordinates: 99,0" in response.json()["detail"]
