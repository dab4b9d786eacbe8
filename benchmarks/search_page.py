"""Benchmark what a search costs as a page and through MCP, beyond the API's answer to the same search.

The node and the client run in this process, so both figures include the client's share.
"""

from __future__ import annotations

import asyncio
import os
import statistics
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from benchmarks.listing_generator import ListingGenerator
from benchmarks.results import BenchmarkResult
from coopnode.protocol.catalog import records
from coopnode.shop.products.pages.catalog import PRODUCTS_PER_PAGE
from tests.support.web_harness import LocalCoop, Record, running_node, stock_record

TARGET_MS = 2
TARGET_MCP_RATIO = 1.3
LISTING_COUNT = 3_000
QUERY_COUNT = 100


def benchmark_search_page() -> Iterator[BenchmarkResult]:
    """Measure the median CPU time of uncached searches that fill a page, as a page and as JSON."""
    with tempfile.TemporaryDirectory() as directory:
        coop, generator = _create_coop(Path(directory))
        api_ms, page_ms = asyncio.run(_measure(coop, generator))
        coop.close()
    params = {"listings": LISTING_COUNT, "load": round(os.getloadavg()[0], 1)}
    yield BenchmarkResult("search, API", statistics.median(api_ms), "ms CPU", None, "", params)
    yield BenchmarkResult("search, page", statistics.median(page_ms), "ms CPU", None, "", params)
    extra_ms = statistics.median(page - api for api, page in zip(api_ms, page_ms, strict=True))
    yield BenchmarkResult("  extra for the page", extra_ms, "ms CPU", TARGET_MS, "target", params)


def benchmark_mcp_search() -> Iterator[BenchmarkResult]:
    """Measure the median CPU time of uncached searches through MCP and the API. MCP has no facets."""
    with tempfile.TemporaryDirectory() as directory:
        coop, generator = _create_coop(Path(directory))
        medians_ms = asyncio.run(_measure_mcp(coop, generator))
        coop.close()
    params = {"listings": LISTING_COUNT, "results": 20, "load": round(os.getloadavg()[0], 1)}
    for name, median_ms in medians_ms.items():
        yield BenchmarkResult(f"search, {name}", median_ms, "ms CPU", None, "", params)
    for name in ("API", "API without facets"):
        ratio = medians_ms["MCP"] / medians_ms[name]
        yield BenchmarkResult(f"  MCP / {name}", ratio, "times", TARGET_MCP_RATIO, "target", params)


async def _measure_mcp(coop: LocalCoop, generator: ListingGenerator) -> dict[str, float]:
    times_ms: dict[str, list[float]] = {"API": [], "API without facets": [], "MCP": []}
    uses = Counter[str]()
    async with running_node(coop.shops[0], index_timeout_s=600) as node:
        while (count := len(times_ms["MCP"])) < 3 * QUERY_COUNT:
            word = generator.random_words(1)
            if (await node.json(f"/api/v1/products?q={word}"))["total"] < 20 or uses[word] >= 10:
                continue
            uses[word] += 1
            spaces = 2 * uses[word]  # They make each request new to the caches of responses and of search results.
            search = {"query": word + " " * (spaces + 1), "pagination": {"limit": 20}}
            params = {"name": "search_catalog", "arguments": {"catalog": search}}
            path = f"/api/v1/products?q={word}{'+' * spaces}"
            requests = [
                ("API", "GET", path, None),
                ("API without facets", "GET", f"{path}&facets=0", None),
                ("MCP", "POST", "/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}),
            ]
            for name, method, target, body in requests[count % 3 :] + requests[: count % 3]:  # each is first in turn
                start_s = time.process_time()
                response = await node.request(method, target, json=body)
                times_ms[name].append((time.process_time() - start_s) * 1_000)
                assert '"products":[{' in response.text, response.text
    return {name: statistics.median(times) for name, times in times_ms.items()}


def _create_coop(directory: Path) -> tuple[LocalCoop, ListingGenerator]:
    coop = LocalCoop(directory)
    generator = ListingGenerator(1)
    for shop in coop.create("Mill", "Hardware Store", "Bicycle Workshop"):
        shop.publish_records(_generate_records(generator, LISTING_COUNT // 3))
    coop.sync()
    return coop, generator


def _generate_records(generator: ListingGenerator, count: int) -> Iterator[Record]:
    for key, value in generator.generate_listings(count):
        listing = records.decode_record(records.LISTING, key, value)
        yield records.LISTING, key, records.encode_record(records.LISTING, key, {**listing, "images": [bytes(32)]})
        yield stock_record(key.decode(), updated_at_ms=1, quantity_milli=5_000)


async def _measure(coop: LocalCoop, generator: ListingGenerator) -> tuple[list[float], list[float]]:
    api_ms: list[float] = []
    page_ms: list[float] = []
    async with running_node(coop.shops[0], index_timeout_s=600) as node:
        while len(api_ms) < QUERY_COUNT:
            word = generator.random_words(1)
            # This request also loads the listings, so that neither measurement pays for that.
            if (await node.json(f"/api/v1/products?q={word}"))["total"] < PRODUCTS_PER_PAGE:
                continue
            # Trailing spaces make each URL new to the response cache.
            query = f"q={word}{'+' * (len(api_ms) + 1)}"
            api_path = f"/api/v1/products?{query}&limit={PRODUCTS_PER_PAGE}"
            for path, times_ms in ((api_path, api_ms), (f"/?{query}", page_ms)):
                start_s = time.process_time()
                response = await node.get(path)
                times_ms.append((time.process_time() - start_s) * 1_000)
                assert response.status == 200, response.text
    return api_ms, page_ms
