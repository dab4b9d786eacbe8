"""Benchmark what a search page costs beyond the API's answer to the same search. The target is 2 ms of CPU time.

The node and the client run in this process, so both figures include the client's share.
"""

from __future__ import annotations

import asyncio
import os
import statistics
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.listing_generator import ListingGenerator
from benchmarks.results import BenchmarkResult
from coopnode.protocol.catalog import records
from coopnode.web.shop.catalog import PRODUCTS_PER_PAGE
from tests.unit.web.harness import LocalCoop, Record, running_node, stock_record

TARGET_MS = 2
LISTING_COUNT = 3_000
QUERY_COUNT = 100


def benchmark_search_page() -> Iterator[BenchmarkResult]:
    """Measure the median CPU time of uncached searches that fill a page, as a page and as JSON."""
    with tempfile.TemporaryDirectory() as directory:
        coop, generator = LocalCoop(Path(directory)), ListingGenerator(1)
        for shop in coop.create("Mill", "Hardware Store", "Bicycle Workshop"):
            shop.publish_records(_generate_records(generator, LISTING_COUNT // 3))
        coop.sync()
        api_ms, page_ms = asyncio.run(_measure(coop, generator))
        coop.close()
    params = {"listings": LISTING_COUNT, "load": round(os.getloadavg()[0], 1)}
    yield BenchmarkResult("search, API", statistics.median(api_ms), "ms CPU", None, "", params)
    yield BenchmarkResult("search, page", statistics.median(page_ms), "ms CPU", None, "", params)
    extra_ms = statistics.median(page - api for api, page in zip(api_ms, page_ms, strict=True))
    yield BenchmarkResult("  extra for the page", extra_ms, "ms CPU", TARGET_MS, "target", params)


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
