"""Trip planning uses a routing server's distances and falls back to estimates when it fails."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from pathlib import Path

import pytest
from aiohttp import web

from coopnode.modules.shopping.endpoints import SHOPPING_LIST_PLAN
from coopnode.modules.shopping.schemas import TripPlanRequest, TripPlanSchema
from coopnode.node.runtime import map_servers
from tests.support.network import run_canary
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
DISTANCE_M = 2_345


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as node:
        yield node
    coop.close()


async def plan_with_server(shop: RunningNode, handler: Handler) -> TripPlanSchema:
    """Return the best plan for two items, with *handler* as the routing server."""
    async with run_canary(handler) as server:
        context = shop.node.context
        context.config = replace(context.config, routing_server_url=f"http://127.0.0.1:{server.port}/")
        request = TripPlanRequest(
            text="2 kg wheat flour\nM8x40 bolts x 60", near="47.005,8.305", departure="2027-03-12T09:00"
        )
        response = await shop.post(SHOPPING_LIST_PLAN, request)
        assert server.calls == 1
    return response.plans[0]


async def osrm_table(request: web.Request) -> web.Response:
    """Respond like OSRM's table service, with all distances equal."""
    assert request.path.startswith("/table/v1/driving/8.305000,47.005000;")
    count = request.path.count(";") + 1
    matrix = [[0 if a == b else DISTANCE_M for b in range(count)] for a in range(count)]
    return web.json_response({"code": "Ok", "distances": matrix, "durations": matrix})


async def test_plan_uses_routing_server_distances(shop: RunningNode) -> None:
    plan = await plan_with_server(shop, osrm_table)
    assert plan.distance_m == DISTANCE_M * (len(plan.stops) + 1)


async def osrm_error(_: web.Request) -> web.Response:
    return web.json_response({"code": "NoTable", "message": "47.005 is nowhere"}, status=400)


async def osrm_timeout(_: web.Request) -> web.Response:
    await asyncio.sleep(60)
    return web.Response()


@pytest.mark.parametrize("handler", [osrm_error, osrm_timeout])
async def test_failing_routing_server_falls_back_to_estimates(
    shop: RunningNode, handler: Handler, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(map_servers, "TIMEOUT_S", 0.2)
    plan = await plan_with_server(shop, handler)
    assert plan.stops
    assert plan.distance_m % DISTANCE_M
    assert "Routing server failed" in caplog.text
    assert "47.005" not in caplog.text, "the starting point is not logged"
