"""Response middleware: pagination links, ETags, compression, content negotiation and rate limits."""

from __future__ import annotations

import gc
import gzip
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web
from aiohttp.compression_utils import ZLibDecompressor
from aiohttp.test_utils import make_mocked_request
from yarl import URL

from coopnode.node.server.middleware import responses
from coopnode.node.storage import StaleDatabaseError, StorageUnavailableError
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


async def follow_links(node: RunningNode, path: str, rel: str) -> list[Any]:
    """Follow the *rel* links from *path* and return every response body."""
    seen = []
    url = URL(node.url + path)
    while True:
        async with node.client.get(url) as response:
            seen.append(await response.json())
            if rel not in response.links:
                return seen
            next_url = response.links[rel]["url"]
            assert isinstance(next_url, URL)
            url = next_url


async def test_link_headers_paginate_both_ways(node: RunningNode) -> None:
    forward = await follow_links(node, "/api/v1/listings?q=nail&limit=20", "next")
    assert [body["offset"] for body in forward] == [0, 20, 40]
    assert len({item["sku"] for part in forward for item in part["listings"]}) == 45
    back = await follow_links(node, "/api/v1/listings?q=nail&limit=20&offset=30", "prev")
    assert [body["offset"] for body in back] == [30, 10, 0]
    assert "Link" not in (await node.get("/api/v1/status")).headers


@pytest.mark.parametrize(
    "error", [StorageUnavailableError("/home/anna is full"), StaleDatabaseError("the database was put back")]
)
async def test_database_errors_are_not_shown_to_buyers(error: Exception) -> None:
    async def fail(_: web.Request) -> web.StreamResponse:
        raise error

    response = await responses.error_middleware(make_mocked_request("GET", "/api/v1/status"), fail)
    assert isinstance(response, web.Response)
    assert (response.status, str(error) in (response.text or "")) == (503, False)


async def test_no_next_link_beyond_the_maximum_offset(node: RunningNode) -> None:
    last = await node.get("/api/v1/listings?offset=9900&limit=1")
    assert last.headers["Link"].count("rel=") == 1


async def test_wildcard_etag_matches_only_existing_resources(node: RunningNode) -> None:
    assert (await node.get("/api/v1/status", headers={"If-None-Match": "*"})).status == 304
    missing = await node.get("/api/v1/minutes/1C", headers={"If-None-Match": "*"})
    assert missing.status == 404, "a missing resource has no ETag to match"


async def test_large_response_is_gzipped_when_accepted(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    context = node.node.context
    url = f"{node.url}/api/v1/listings"
    now_ms = context.env.now_ms()  # the response contains ages, whose digits affect its size
    monkeypatch.setattr(context, "env", replace(context.env, now_ms=lambda: now_ms))
    sizes = {}
    for encoding in ("gzip", "identity", "gzip;q=0, deflate"):
        async with node.client.get(url, headers={"Accept-Encoding": encoding}, auto_decompress=False) as response:
            sizes[encoding] = len(await response.read())
            assert response.headers.get("Content-Encoding") == ("gzip" if encoding == "gzip" else None)
            assert response.headers["Vary"] == "Accept-Encoding"
    assert sizes["gzip"] * 4 < sizes["identity"] == sizes["gzip;q=0, deflate"]
    async with node.client.head(url, headers={"Accept-Encoding": "gzip"}) as head:
        assert int(head.headers["Content-Length"]) == sizes["gzip"]


async def test_large_response_is_compressed_in_a_thread(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(responses, "_MIN_OFFLOAD_BYTES", 10)
    assert (await node.json("/api/v1/listings"))["total"] == 45


def test_compression_round_trips() -> None:
    assert gzip.decompress(responses.gzip_body(b"abc" * 1000)) == b"abc" * 1000


@pytest.mark.parametrize(
    ("accept", "is_acceptable"),
    [
        (None, True),
        ("", True),
        ("*/*", True),
        ("text/html, application/*;q=0.1", True),
        ("application/json;q=nonsense", True),
        ("text/html", False),
        ("application/json;q=0, */*", False),
    ],
)
async def test_unacceptable_media_type_returns_406(node: RunningNode, accept: str | None, is_acceptable: bool) -> None:
    headers = {} if accept is None else {"Accept": accept}
    assert responses.accepts_type(make_mocked_request("GET", "/", headers=headers), "application/json") is is_acceptable
    if accept:
        response = await node.get("/api/v1/status", headers=headers)
        assert response.status == (200 if is_acceptable else 406)
        assert response.headers["Content-Type"].startswith(
            "application/json" if is_acceptable else "application/problem+json"
        )


@pytest.mark.parametrize(("per_minute", "statuses"), [(1, [200, 429]), (0, [200, 200])])
async def test_rate_limit_follows_the_setting(tmp_path: Path, per_minute: int, statuses: list[int]) -> None:
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    shop.context.config = replace(shop.context.config, requests_per_minute=per_minute)
    async with running_node(shop) as node:
        responses = [await node.get("/api/v1/status", headers={"X-Forwarded-For": "192.0.2.1"}) for _ in range(2)]
    coop.close()
    assert [response.status for response in responses] == statuses
    assert [response.headers.get("RateLimit-Policy") for response in responses] == [
        '"caller";q=1;w=60' if per_minute else None
    ] * 2


@pytest.mark.parametrize("defended", [True, False])
async def test_compressed_request_body_is_rejected_unread(
    tmp_path: Path, defended: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    decompressed = []
    decompress = ZLibDecompressor.decompress_sync

    def record(decompressor: ZLibDecompressor, data: Any, max_length: int = 0) -> bytes:
        decompressed.append(data)
        return decompress(decompressor, data, max_length)

    monkeypatch.setattr(ZLibDecompressor, "decompress_sync", record)
    if not defended:
        init = web.AppRunner.__init__
        monkeypatch.setattr(
            web.AppRunner, "__init__", lambda *args, **kwargs: init(*args, **kwargs | {"auto_decompress": True})
        )
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    async with running_node(shop) as node:
        headers = {"Content-Type": "application/msgpack", "Content-Encoding": "gzip"}
        response = await node.request(
            "POST", "/coop/v1/applications", data=gzip.compress(bytes(10**6)), headers=headers
        )
    coop.close()
    assert (response.status, decompressed == []) == (415, defended)


@pytest.mark.parametrize(("method", "path", "status"), [("GET", "/nothing", 404), ("DELETE", "/healthz", 405)])
async def test_unrouted_request_is_freed_without_the_garbage_collector(
    node: RunningNode, request: pytest.FixtureRequest, method: str, path: str, status: int
) -> None:
    def count_requests() -> int:
        return sum(type(item) is web.Request and item.path == path for item in gc.get_objects())

    gc.collect()
    gc.disable()
    request.addfinalizer(gc.enable)
    for _ in range(20):
        async with node.client.request(method, node.url + path) as response:
            assert response.status == status
    assert count_requests() <= 1, "only an open connection's last request may remain"
