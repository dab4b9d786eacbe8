"""Benchmark a large hub: replicate 100 members' catalogs into PostgreSQL, then search them.

A populated node sends to an empty hub, which is then queried with 0, 1, 2 and 4 workers. The texts of 100,000 listings
are reused with different SKUs and GTINs.
"""

from __future__ import annotations

import asyncio
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from unittest.mock import patch

from benchmarks.coop_builder import ENV, create_charter, create_data_dir, store_catalog
from benchmarks.http_search import ServerProcess, build_search_path, measure_bare_query_ms, send_requests
from benchmarks.hub import SEED, copy_index_to_workers, get_worker_settings, wait_for_workers
from benchmarks.listing_generator import ListingGenerator
from benchmarks.microbenchmarks import measure_bare_replication_rate, time_bare_sqlite_insert
from benchmarks.propagation import quantile
from benchmarks.query_mixes import build_query_mixes
from benchmarks.results import BenchmarkResult
from benchmarks.worker import get_peak_memory_mb, report_to_parent, serve_while, wait_until_indexed, wait_until_ranked
from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction, open_database
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.encoding import unpack
from coopnode.protocol.limits import MAX_FOUNDERS
from tests.support.ports import find_free_port
from tests.support.postgres import PostgresServer

DISTINCT_LISTINGS = 100_000
CHANGES = 20
WORKER_CONFIGS = ((0, 1), (1, 4), (2, 6), (4, 10))
"""Pairs of (workers, concurrent clients)."""


def benchmark_large_hub(
    count: int, directory: Path | None = None, *, use_sqlite: bool = False
) -> Iterator[BenchmarkResult]:
    """Measure a hub with *count* listings. If given, *directory* caches the sender between runs."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as scratch:
        base = directory or Path(scratch) / "nodes"
        server = None if use_sqlite else PostgresServer(is_durable=True)
        try:
            if not base.exists():
                create_nodes(base, count)
            path = Path(shutil.copytree(base / "hub", Path(scratch) / "hub"))
            url = "" if server is None else server.url(path)
            config.update_setting(path / "config.toml", "database_url", url)
            yield from _benchmark_replication(base / "sender", path, count, server)
            yield from _measure_disk_usage(path, url, count)
            yield from _benchmark_search(path, count, server)
        finally:
            if server is not None:
                server.remove()


def _benchmark_replication(
    sender: Path, path: Path, count: int, server: PostgresServer | None
) -> Iterator[BenchmarkResult]:
    context, lock = open_context(DataDirectory(path), ENV, None)
    context.write(_join_coop, context, (path / "charter").read_bytes(), config.load_config(sender / "config.toml").port)
    context.database.close()
    lock.release()
    sender_process = ServerProcess([sys.executable, "-m", "benchmarks.large_hub", "send", str(sender)])
    try:
        sender_process.read_startup_info()
        command = [sys.executable, "-m", "benchmarks.worker", "follower", str(path), str(count)]
        report = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    finally:
        sender_process.stop()
    params = {"listings": count, "load": round(os.getloadavg()[0], 1)}
    baseline = measure_bare_replication_rate(
        DISTINCT_LISTINGS, time_bare_sqlite_insert if server is None else partial(_time_bare_postgres_insert, server)
    )
    baseline_label = f"bare rows + bare tantivy, {DISTINCT_LISTINGS:,} without stock"
    yield BenchmarkResult(
        "replicated, verified and searchable", count / report["seconds"], "listings/s", baseline, baseline_label, params
    )
    yield BenchmarkResult("  took", report["seconds"], "s", report["cpu_seconds"], "s of node CPU time", {})
    yield BenchmarkResult("  node peak memory", report["memory_mb"], "MB", None, "", {})


def _time_bare_postgres_insert(server: PostgresServer, rows: list[tuple[bytes, bytes]]) -> float:
    """Return the seconds taken by one durable commit of plain rows in PostgreSQL."""
    from coopnode.modules.hub.postgres.driver import PostgresDriver

    connection = PostgresDriver(server.url(Path("bare")))
    connection.execute_script("CREATE TABLE plain (key bytea PRIMARY KEY, value bytea)")
    started = time.perf_counter()
    connection.execute_script("BEGIN")
    connection.execute_batch("INSERT INTO plain SELECT * FROM unnest($1::bytea[], $2::bytea[])", rows)
    connection.execute_script("COMMIT")
    connection.close()
    return time.perf_counter() - started


def _measure_disk_usage(path: Path, url: str, count: int) -> Iterator[BenchmarkResult]:
    database = open_database(DataDirectory(path).database, url)
    size = database.get_size_bytes()
    database.close()
    index_bytes = sum(file.stat().st_size for file in DataDirectory(path).index.rglob("*") if file.is_file())
    yield BenchmarkResult("database", size / 1e6, "MB", None, "", {"bytes/listing": round(size / count)})
    yield BenchmarkResult(
        "search index", index_bytes / 1e6, "MB", None, "", {"bytes/listing": round(index_bytes / count)}
    )


def _benchmark_search(path: Path, count: int, server: PostgresServer | None) -> Iterator[BenchmarkResult]:
    """Measure uncached search latency and the time until a change is searchable."""
    generator = ListingGenerator(SEED)
    rng = random.Random(11)
    for workers, clients in WORKER_CONFIGS:
        words = [generator.random_words(1) for _ in range(100)]
        paths = [
            build_search_path(query)
            for queries in build_query_mixes(generator, rng, words).values()
            for query in queries
        ]
        rng.shuffle(paths)
        started = time.monotonic()
        node = ServerProcess(
            [sys.executable, "-m", "benchmarks.large_hub", "hub", str(path)], get_worker_settings(workers)
        )
        try:
            startup = node.read_startup_info()
            ready_s = startup["ready_s"] - started
            cpu = node.read_cpu_seconds()
            latencies_ms, rate, _ = asyncio.run(send_requests(startup["urls"], paths, clients))
            cpu_ms = (node.read_cpu_seconds() - cpu) * 1_000 / len(latencies_ms)
            memory = _read_process_tree_memory_mb(node.process.pid)
            postgres_mb = 0 if server is None else _read_process_tree_memory_mb(server.pid)
        finally:
            node.stop()
        params = {"listings": count, "clients": clients, "workers": workers, "load": round(os.getloadavg()[0], 1)}
        baseline_ms = measure_bare_query_ms(path, words)
        yield BenchmarkResult(
            "search request: p50", quantile(latencies_ms, 0.5), "ms", baseline_ms, "ms for a bare tantivy query", params
        )
        for fraction in (0.95, 0.99):
            yield BenchmarkResult(f"  p{round(fraction * 100)}", quantile(latencies_ms, fraction), "ms", None, "", {})
        yield BenchmarkResult("  throughput", rate, "/s", None, "", {"cpu ms/request": round(cpu_ms, 1)})
        yield BenchmarkResult("  startup time", ready_s, "s", None, "", {})
        yield BenchmarkResult(
            "  memory of node and workers", memory, "MB", None, "", {"MB of PostgreSQL": round(postgres_mb)}
        )
        changes = sorted(startup["changes_ms"])
        yield BenchmarkResult(
            "  time until a change is searchable", quantile(changes, 0.5), "ms", None, "", {"p95": round(changes[-2])}
        )


def _read_process_tree_memory_mb(pid: int) -> float:
    """Return the memory of a process and its children, counting shared pages once."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
    total = 0
    for process_id in (str(pid), *children):
        lines = Path(f"/proc/{process_id}/smaps_rollup").read_text("ascii").splitlines()
        total += next(int(line.split()[1]) for line in lines if line.startswith("Pss:"))
    return total / 1024


# Node setup and subprocess entry points


def create_nodes(base: Path, count: int) -> None:
    """Create the populated node in `sender` and an empty node that can join it in `hub`."""
    port = find_free_port()
    keys = [create_data_dir(base / "sender", "Sender", port), create_data_dir(base / "hub", "Hub")]
    keys += [keystore.generate_keys(ENV.random_bytes)[0] for _ in range(MAX_FOUNDERS - len(keys))]
    coop_id, bundle = create_charter(keys)
    (base / "hub" / "charter").write_bytes(coop_id + keys[0].identity.member_id + bundle)
    context, lock = open_context(DataDirectory(base / "sender"), ENV, None)
    context.write(context.import_genesis, bundle, coop_id)
    texts = (
        (value, unpack(value)["gtin"].encode())
        for _, value in ListingGenerator(SEED).generate_listings(min(count, DISTINCT_LISTINGS))
    )
    values = (value.replace(gtin, _make_gtin(number)) for number, (value, gtin) in enumerate(cycle(texts)))
    stock_records = [
        records.encode_record(
            STOCK, records.make_stock_key("A"), {"updated_at_ms": 1, "quantity_milli": quantity * 1_000}
        )
        for quantity in range(3)
    ]
    sellers = [keys[0], *keys[2:]]
    for seller_index, seller in enumerate(sellers):
        numbers = range(count * seller_index // len(sellers), count * (seller_index + 1) // len(sellers))
        skus = [f"A{number:08d}" for number in numbers]
        listings = {
            records.make_listing_key(sku): value for sku, value in zip(skus, islice(values, len(skus)), strict=True)
        }
        stock = {records.make_stock_key(sku): stock_records[number % 3] for number, sku in enumerate(skus)}
        shop = {"name": f"Shop {seller_index}", "place": {"lat_e7": seller_index * 100_000, "lon_e7": 0}}  # 1 km apart
        profile = {PROFILE_KEY: records.encode_record(PROFILE, PROFILE_KEY, shop)}
        context.write(store_catalog, context, seller, coop_id, {LISTING: listings, STOCK: stock, PROFILE: profile})
    context.database.close()
    lock.release()


def _make_gtin(number: int) -> bytes:
    """Return a GTIN with a valid check digit."""
    code = f"2{number:011d}"
    total = sum(int(digit) * (3 if position % 2 else 1) for position, digit in enumerate(code))
    return f"{code}{-total % 10}".encode()


def _join_coop(tx: Transaction, context: NodeContext, join_data: bytes, port: int) -> None:
    coop_id = join_data[:32]
    sender = join_data[32:52]
    bundle = join_data[52:]
    context.import_genesis(tx, bundle, coop_id)
    tx.peers.add_address(f"http://127.0.0.1:{port}", sender, "invitation")


async def _run_sender(node: NodeRuntime) -> None:
    report_to_parent(url=node.url)
    await asyncio.to_thread(sys.stdin.read)
    raise asyncio.CancelledError


async def _run_hub(node: NodeRuntime) -> None:
    """Wait until everything is searchable, time some listing changes, then serve requests."""
    while node.indexer.searchable_seq < 0:
        await asyncio.sleep(0.05)
    await wait_until_indexed(node)
    await wait_until_ranked(node)
    urls = [node.url, *await wait_for_workers(node)]
    ready_s = time.monotonic()
    times = []
    for iteration in range(CHANGES):
        word = "".join(random.choices("bcdfghklmnprstvwz", k=12))
        started = time.perf_counter()
        await node.execute(AddListing(sku=f"S{iteration % 5}", listing={"title": word}))
        while not node.indexer.search(word, 1, 0).hits:
            await asyncio.sleep(0.002)
        times.append((time.perf_counter() - started) * 1_000)
    report_to_parent(urls=urls, memory_mb=get_peak_memory_mb(), changes_ms=times, ready_s=ready_s)
    await asyncio.to_thread(sys.stdin.read)
    raise asyncio.CancelledError


async def _skip_indexing(_: SearchIndexer) -> None:
    """Do nothing; the sender is never searched."""


def main() -> None:
    """Run one node: `send DIRECTORY` or `hub DIRECTORY`."""
    role, path = sys.argv[1:]
    context, lock = open_context(DataDirectory(Path(path)), ENV, None)
    if role == "send":
        with patch.object(SearchIndexer, "catch_up", _skip_indexing):
            asyncio.run(serve_while(context, _run_sender))
    else:
        copy_index_to_workers(context)
        asyncio.run(serve_while(context, _run_hub))
    lock.release()


if __name__ == "__main__":
    main()
