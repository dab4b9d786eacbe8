"""The response cache serves a response until the data changes, and keeps its ages current."""

from __future__ import annotations

import copy

import msgspec
import pytest

from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.server.middleware import response_cache
from coopnode.node.server.middleware.response_cache import CachedResponse, ResponseCache
from tests.node.server.middleware.cached_searches import node
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.quick


__all__ = ["node"]


async def test_change_invalidates_the_cache(node: RunningNode) -> None:
    async def quantity() -> str:
        (product,) = (await node.json("/api/v1/products?q=hammer"))["products"]
        return str(product["listing"]["stock"][0]["quantity"])

    before = await quantity()
    await node.perform(rpc(SetStock), sku="a", quantity_milli=7_000)
    assert (before, await quantity()) == ("1", "7")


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
