"""Error pages, and ETags and rate limits on the pages and in the API."""

from __future__ import annotations

import threading
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from coopnode.node.server.middleware import rate_limit, responses
from coopnode.protocol.catalog.quota import TokenBucket
from coopnode.shop.site import rendering
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """A shop with 45 listings."""
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    shop.publish_records([listing_record(f"s{number}", f"Nail {number} mm") for number in range(45)])
    async with running_node(shop) as server:
        yield server
    coop.close()


@pytest.mark.parametrize(
    "path", ["/coop/v1/genesis", "/coop/v1/roster", "/api/v1/votes.ics", "/api/v1/openapi.json", "/static/style.css"]
)
async def test_matching_etag_returns_304(node: RunningNode, path: str) -> None:
    first = await node.get(path)
    for tag in (first.headers["ETag"], "*"):
        again = await node.get(path, headers={"If-None-Match": tag})
        assert (again.status, again.text, again.headers["ETag"]) == (304, "", first.headers["ETag"])
    assert (await node.get(path, headers={"If-None-Match": '"other"'})).status == 200


async def test_client_over_rate_limit_gets_429(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rate_limit, "TokenBucket", lambda _, __, now_ms: TokenBucket(1, 2, now_ms))
    for path in ("/api/v1/status", "/"):
        headers = {"X-Forwarded-For": f"192.{len(path)}.2.1"}
        responses = [await node.get(path, headers=headers) for _ in range(3)]
        assert [response.status for response in responses] == [200, 200, 429]
        assert int(responses[-1].headers["Retry-After"]) > 0
        assert all('"caller";r=' in response.headers["RateLimit"] for response in responses)
    assert "RateLimit" not in (await node.get("/api/v1/status")).headers


async def test_error_page_is_loaded_off_the_event_loop(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    threads = []
    render = rendering._render_html

    def record_thread(*arguments: Any, **values: Any) -> web.Response:
        threads.append(threading.current_thread())
        return render(*arguments, **values)

    rendering._render_error_page.cache_clear()
    monkeypatch.setattr(responses._error_page_renderer, "_value", None)
    monkeypatch.setattr(rendering, "_render_html", record_thread)
    assert (await node.get("/nothing")).status == 404
    (thread,) = threads
    assert thread is not threading.current_thread()


async def test_error_page_is_rendered_once_per_language(node: RunningNode) -> None:
    rendering._render_error_page.cache_clear()
    for language, heading in 3 * [("en", "Page not found"), ("de", "Seite nicht gefunden")]:
        async with node.client.get(f"{node.url}/nothing", headers={"Accept-Language": language}) as response:
            assert (response.status, response.content_type, response.charset) == (404, "text/html", "utf-8")
            assert f"<h1>{heading}</h1>" in await response.text()
    assert rendering._render_error_page.cache_info().misses == 2
