"""A short run of the hostile anonymous client, and a check that it notices each kind of fault."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

from aiohttp import web

from tests.faults.hostile.anonymous_client import AttackReport, HostileClient, attack
from tests.faults.hostile.http_mutations import HttpInput
from tests.modules.feeds.harness import serve_http


async def test_no_anonymous_request_stops_the_node(tmp_path: Path) -> None:
    report = await attack(tmp_path, inputs=1_000, seed=0)
    assert report.failures == {}
    guarded = ("/cart/checkout", "/room/{token}", "/account/company/rfqs", "/punchout/oci", "/api/v1/checkout")
    assert {("POST", route) for route in guarded} <= report.accepted_routes, "the valid requests have gone stale"
    assert ("GET", "/partners/image/{member}/{sku}") in report.accepted_routes, "the partner is not active"
    assert ("GET", "/api/dfc/Enterprises/{member}/SuppliedProducts") in report.accepted_routes


async def test_client_reports_slow_and_failing_handlers() -> None:
    async def handle(request: web.Request) -> web.Response:
        end_s = time.thread_time() + 0.06
        while request.path == "/loop" and time.thread_time() < end_s:
            pass
        if request.path == "/thread":
            await asyncio.to_thread(sum, range(30_000_000))
        return web.Response(status=500 if request.path == "/error" else 200)

    report = AttackReport()
    requests = [HttpInput("GET", path) for path in ("/", "/loop", "/thread", "/error")]
    async with serve_http(handle) as url:
        await asyncio.to_thread(HostileClient(url, report).send_all, requests)
    assert list(report.failures) == ["event loop held by /loop", "GIL held by /thread", "status 500 from /error"]
