"""Benchmark matching and planning a 30-line shopping list over HTTP in a co-op of 200 shops.

Each shop has about a third of the example products, with its own prices and location; half of them deliver. The
database, signatures, index, server and planner are real. `python -m benchmarks.shopping_lists DIRECTORY` serves the
node.
"""

from __future__ import annotations

import asyncio
import os
import random
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import aiohttp

from benchmarks.chain_builder import ChainBuilder
from benchmarks.coop_builder import ENV, create_data_dir, store_catalog
from benchmarks.datasets.products import JudgedProduct, load_example_products
from benchmarks.http_search import ServerProcess
from benchmarks.hub import serve
from benchmarks.propagation import quantile
from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.node.state.context import NodeContext, open_context
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, POLICY, PROFILE, PROFILE_KEY, STOCK

SHOPS = 200
LINES = 30
LISTS = 20
ASSORTMENT_SHARE = 0.33
"""Share of all products that each shop sells."""
ENDPOINTS = {"match list": "/api/v1/shopping-lists/match", "plan trip": "/api/v1/shopping-lists/plan"}


def benchmark_shopping_lists() -> Iterator[BenchmarkResult]:
    """Measure response times for sequential requests, each with a different list."""
    rng = random.Random(3)
    all_products = load_example_products()
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        node = ServerProcess([sys.executable, "-m", "benchmarks.shopping_lists", str(Path(directory) / "hub")])
        try:
            url = node.read_startup_info()["url"]
            payloads = [_random_list(rng, all_products) for _ in range(LISTS)]
            params: dict[str, Any] = {"shops": SHOPS, "lines": LINES, "lists": LISTS}
            for name, path in ENDPOINTS.items():
                asyncio.run(
                    _time_requests(url + path, payloads[:1])
                )  # Warm up: the first request starts the planner process.
                before = node.read_cpu_seconds()
                times = asyncio.run(_time_requests(url + path, payloads))
                cpu_ms = (node.read_cpu_seconds() - before) / LISTS * 1_000
                result_params = {**params, "cpu ms/request": round(cpu_ms), "load": round(os.getloadavg()[0], 1)}
                yield BenchmarkResult(f"{name}: p50", quantile(times, 0.5), "ms", None, "", result_params)
                yield BenchmarkResult("  p95", quantile(times, 0.95), "ms", None, "", {})
        finally:
            node.stop()


def _random_list(rng: random.Random, all_products: Sequence[JudgedProduct]) -> dict[str, str]:
    """Return a free-text shopping list and the customer's coordinates."""
    lines = [
        f"{rng.randint(1, 3)} {product.title.partition(',')[0]}" for product in rng.sample(list(all_products), LINES)
    ]
    near = f"{rng.uniform(46.9, 47.2):.3f},{rng.uniform(8.1, 8.5):.3f}"
    return {"text": "\n".join(lines), "near": near}


async def _time_requests(url: str, payloads: Sequence[dict[str, str]]) -> list[float]:
    times = []
    async with aiohttp.ClientSession() as session:
        for payload in payloads:
            started = time.perf_counter()
            async with session.post(url, json=payload) as response:
                await response.read()
                assert response.status == 200, await response.text()
            times.append((time.perf_counter() - started) * 1_000)
    return sorted(times)


def _open_populated_node(path: Path) -> tuple[NodeContext, DirectoryLock]:
    """Open a node that holds the catalogs of all shops."""
    rng = random.Random(7)
    all_products = load_example_products()
    builder = ChainBuilder(SHOPS)
    builder.admit_all()
    create_data_dir(path, "Hub", keys=builder.keys[0])
    context, lock = open_context(DataDirectory(path), ENV, None)
    context.write(context.import_genesis, builder.bundle, builder.coop_id)
    context.ingest.coop = builder.coop
    for number, keys in enumerate(builder.keys):
        context.write(store_catalog, context, keys, builder.coop_id, _generate_catalog(rng, number, all_products))
    return context, lock


def _generate_catalog(
    rng: random.Random, number: int, all_products: Sequence[JudgedProduct]
) -> dict[str, dict[bytes, bytes]]:
    """Return the catalog records of one shop."""
    collections: dict[str, dict[bytes, bytes]] = {LISTING: {}, STOCK: {}}
    for product in all_products:
        if rng.random() < ASSORTMENT_SHARE:
            key = records.make_listing_key(product.sku)
            price = round(product.listing.get("price_minor", 500) * rng.uniform(0.8, 1.25))
            listing = {**product.listing, "price_minor": price, "currency": "EUR"}
            collections[LISTING][key] = records.encode_record(LISTING, key, listing)
            stock_key = records.make_stock_key(product.sku)
            stock = {"updated_at_ms": 1, "quantity_milli": 1_000 * rng.randrange(12)}
            collections[STOCK][stock_key] = records.encode_record(STOCK, stock_key, stock)
    location = {"lat_e7": rng.randrange(469_000_000, 472_000_000), "lon_e7": rng.randrange(81_000_000, 85_000_000)}
    profile = {"name": f"Shop {number}", "place": location, "opening_hours": "Mo-Sa 08:00-18:30"}
    collections[PROFILE] = {PROFILE_KEY: records.encode_record(PROFILE, PROFILE_KEY, profile)}
    if number % 2:
        terms = {"kind": "shipping", "name": "parcel", "fee_minor": 490, "free_from_minor": 5_000, "currency": "EUR"}
        collections[POLICY] = {b"shipping/parcel": records.encode_record(POLICY, b"shipping/parcel", terms)}
    return collections


def main() -> None:
    """Serve a populated node until stdin closes."""
    serve(*_open_populated_node(Path(sys.argv[1])))


if __name__ == "__main__":
    main()
