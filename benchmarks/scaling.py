"""Searches and orders a second for each setup in docs/operators/scaling.md: `python -m benchmarks.scaling`.

Every setup starts from a copy of the same node, and commits durably. Citus needs `COOPNODE_TEST_CITUS`.
"""

from __future__ import annotations

import argparse
import asyncio
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from itertools import cycle, islice
from pathlib import Path

import aiohttp

from benchmarks.coop_builder import ENV
from benchmarks.http_search import ServerProcess
from benchmarks.hub import get_worker_settings, populate_hub
from benchmarks.orders import FLOUR_LISTING
from benchmarks.search_speed import (
    CLIENTS,
    RUN_QUERIES,
    SELLERS,
    WARM_UP_QUERIES,
    SearchServer,
    generate_queries,
    load_listings,
    measure,
)
from coopnode.common.data_dir import DataDirectory
from coopnode.modules.hub.cli import migrate_database
from coopnode.node.inventory.operations import add_listing
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state.context import open_context
from coopnode.protocol.encoding import encode
from tests.support.postgres import CITUS_BIN_DIR, CitusServer, PostgresServer

SKUS = ("flour", "salt", "yeast")
SEARCHES = 500
WARM_UP_ORDERS = 8
ORDERS = 64


def measure_setup(path: Path, workers: int, titles: Sequence[str]) -> tuple[float, float]:
    """Return a node's uncached searches a second, and then its guests' orders of three lines a second."""
    settings = get_worker_settings(workers) | {"COOPNODE_GUEST_CHECKOUTS_PER_HOUR": "10000"}
    node = ServerProcess([sys.executable, "-m", "benchmarks.hub", str(path)], settings)
    try:
        startup = node.read_startup_info()
        servers = [SearchServer(startup["urls"], "/api/v1/products?q={}", node.read_cpu_seconds)]
        queries = generate_queries(titles)
        measure(servers, queries, CLIENTS, WARM_UP_QUERIES // RUN_QUERIES)
        _, _, search_rate, _ = measure(servers, queries, CLIENTS, SEARCHES // RUN_QUERIES)[0]
        asyncio.run(_measure_order_rate(startup["urls"], startup["member"], WARM_UP_ORDERS))
        return search_rate, asyncio.run(_measure_order_rate(startup["urls"], startup["member"], ORDERS))
    finally:
        node.stop()


async def _measure_order_rate(urls: Sequence[str], member: str, count: int) -> float:
    order = {
        "member": member,
        "items": [{"sku": sku, "quantity": 1} for sku in SKUS],
        "max_total": {"minor": 10_000, "currency": "EUR"},
    }
    bodies = ({"orders": [order], "customer": {"name": f"Guest {number}"}} for number in range(count))

    async def run_client(url: str) -> None:
        for body in bodies:
            async with session.post(f"{url}/api/v1/checkout", json=body) as response:
                checkout = await response.json()
            assert response.ok, checkout
            assert checkout["orders"][0]["status"] == "accepted", checkout

    async with aiohttp.ClientSession() as session:
        started = time.perf_counter()
        await asyncio.gather(*map(run_client, islice(cycle(urls), CLIENTS)))
        return count / (time.perf_counter() - started)


def _add_products(path: Path) -> None:
    context, lock = open_context(DataDirectory(path), ENV, None)
    for sku in SKUS:
        context.write(add_listing, context, AddListing(sku=sku, listing=FLOUR_LISTING, quantity_milli=10**12))
    context.database.close()
    lock.release()


def main() -> None:
    """Print a table row for each setup."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--copies", type=int, default=1, help="of about 50,000 listings")
    parser.add_argument("--cache-dir", type=Path, help="directory that keeps the populated node between runs")
    arguments = parser.parse_args()
    listings = load_listings(arguments.copies)
    titles = [listing["title"] for listing in listings]
    engines: dict[str, Callable[..., PostgresServer] | None] = {"SQLite": None, "PostgreSQL": PostgresServer}
    if CITUS_BIN_DIR:
        engines["Citus"] = partial(CitusServer, 2)
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as scratch:
        original = arguments.cache_dir or Path(scratch) / "hub"
        if not original.exists():
            rows = ((b"G%d" % number, encode(listing)) for number, listing in enumerate(listings))
            populate_hub(original, len(listings), SELLERS, rows)
        print("| Setup | Searches a second | Orders a second |")
        for name, start_server in engines.items():
            path = shutil.copytree(original, Path(scratch) / name)
            _add_products(path)
            with ExitStack() as stack:
                if start_server is not None:
                    server = start_server(is_durable=True)
                    stack.callback(server.remove)
                    migrate_database(DataDirectory(path), server.url(path), replace=True)
                    server.execute("ANALYZE")  # Autovacuum would do it in the middle of the run.
                for workers, label in enumerate((name, f"{name} and a worker")):
                    search_rate, order_rate = measure_setup(path, workers, titles)
                    print(f"| {label} | {search_rate:.0f} | {order_rate:.0f} |", flush=True)


if __name__ == "__main__":
    main()
