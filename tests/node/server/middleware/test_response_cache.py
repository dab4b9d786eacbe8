"""The response cache serves a response until the data changes, and keeps its ages current."""

from __future__ import annotations

import copy
import re
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
import pytest

from coopnode.node.catalog.search_service import SearchService
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.server.middleware import response_cache
from coopnode.node.server.middleware.response_cache import CachedResponse, ResponseCache
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    anna.publish_records([listing_record("a", "Claw hammer"), stock_record("a", updated_at_ms=1, quantity_milli=1_000)])
    async with running_node(anna) as server:
        await wait_until(lambda: len(server.node.indexer.stock) > 0)
        yield server
    coop.close()


@pytest.fixture
def searches(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The search texts that the catalog has answered, in order. One that moves to a thread counts once."""
    texts: list[str] = []
    original = SearchService.search

    def answer(self: SearchService, tx: object, query: object) -> object:
        result = original(self, tx, query)  # type: ignore[arg-type]
        texts.append(query.text)  # type: ignore[attr-defined]
        return result

    monkeypatch.setattr(SearchService, "search", answer)
    return texts


async def wait_until_idle(node: RunningNode) -> None:
    """Wait for startup work to finish, because any change would invalidate the cache."""
    before: object = None
    while before != (before := response_cache.get_data_version(node.node)):
        await node.get("/api/v1/status")


@pytest.mark.parametrize("path", ["/api/v1/products?q=hammer&near=47,8", "/?q=hammer&near=47,8"])
async def test_requests_with_location_are_not_cached(node: RunningNode, searches: list[str], path: str) -> None:
    await wait_until_idle(node)
    first = await node.get(path)
    second = await node.get(path)
    assert searches == ["hammer", "hammer"]
    assert first.status == second.status == 200


@pytest.mark.parametrize("path", ["/api/v1/products?q=hammer", "/?q=hammer"])
async def test_identical_search_is_computed_once(node: RunningNode, searches: list[str], path: str) -> None:
    await wait_until_idle(node)
    first = await node.get(path)
    second = await node.get(path)
    assert searches == ["hammer"]
    ages = re.compile(r'"age_s":\d+')  # they go on counting in a cached response
    assert (first.status, ages.sub("", first.text)) == (second.status, ages.sub("", second.text))
    assert first.headers["ETag"] == second.headers["ETag"]
    again = await node.get(path, headers={"If-None-Match": first.headers["ETag"]})
    assert (again.status, again.text, searches) == (304, "", ["hammer"])


async def test_change_invalidates_the_cache(node: RunningNode) -> None:
    async def quantity() -> str:
        (product,) = (await node.json("/api/v1/products?q=hammer"))["products"]
        return str(product["listing"]["stock"][0]["quantity"])

    before = await quantity()
    await node.perform(rpc(SetStock), sku="a", quantity_milli=7_000)
    assert (before, await quantity()) == ("1", "7")


async def test_requests_with_cookies_bypass_the_cache(node: RunningNode, searches: list[str]) -> None:
    await wait_until_idle(node)
    for _ in range(2):
        await node.get("/?q=hammer", headers={"Cookie": "whatever=1"})
    assert searches == ["hammer", "hammer"]


def make_cached(value: object, created_ms: int) -> CachedResponse:
    body = msgspec.json.encode(value)
    return CachedResponse(
        body,
        {},
        "tag",
        created_ms,
        created_ms + response_cache.API_TTL_MS,
        len(body),
    )


def test_cached_ages_advance() -> None:
    """Only age fields change, even if listing text imitates one."""
    text = '\0 and "age_s":1'
    value = {"age_s": 5, "stock": [{"age_s": 7, "text": text}, {"age_s": None}], "attributes": {"age_s": "1"}}
    cached = make_cached(copy.deepcopy(value), 10_500)
    assert msgspec.json.decode(cached.render_body(11_400 - 500)) == value
    later = msgspec.json.decode(cached.render_body(13_500))
    assert (later["age_s"], later["stock"][0]) == (8, {"age_s": 10, "text": text})


def test_cache_evicts_by_size_state_and_age() -> None:
    cache = ResponseCache(max_bytes=100)
    entries = [make_cached({"n": "x" * 30}, 0) for _ in range(4)]
    for number, entry in enumerate(entries):
        cache.put(number, "state", entry)
    assert cache.get(0, "state", 1) is None, "the oldest entry is evicted"
    assert cache.get(3, "state", 1) is entries[3]
    assert cache.get(3, "another state", 1) is None, "a state change invalidates the entry"
    cache.put(3, "state", entries[3])
    assert cache.get(3, "state", response_cache.API_TTL_MS) is None, "the entry has expired"
