"""What gossip costs each node of a small co-op of real processes: while idle, and for a stock change anywhere.

Traffic is that of the whole loopback interface, so nothing else may run.
"""

from __future__ import annotations

import asyncio
import random
import re
import tempfile
import time
from collections.abc import Awaitable, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from benchmarks.coop_builder import ENV, create_coop
from benchmarks.listing_generator import ListingGenerator
from benchmarks.propagation import NodeProcess, wait_for_convergence
from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, STOCK

PRODUCTS = 200
CHANGES_PER_SECOND = 2
DAY_S = 86_400
BUDGET = "budget"


class ResourceUsage(NamedTuple):
    """What the average node uses each second."""

    cpu_s: float
    written_bytes: float
    sent_bytes: float


def encode_stock(sku: str, quantity: int) -> tuple[bytes, bytes]:
    """Return the key and the value of a stock record."""
    key = records.make_stock_key(sku)
    return key, records.encode_record(STOCK, key, {"updated_at_ms": ENV.now_ms(), "quantity_milli": 1_000 * quantity})


def generate_catalog(seed: int, count: int) -> dict[str, dict[bytes, bytes]]:
    """Return the listing and stock records of the SKUs S0, S1 and so on."""
    values = (value for _, value in ListingGenerator(seed).generate_listings(count))
    listings = {f"S{number}".encode(): value for number, value in enumerate(values)}
    return {LISTING: listings, STOCK: dict(encode_stock(sku.decode(), 1) for sku in listings)}


async def measure_usage(nodes: Sequence[NodeProcess], work: Awaitable[object]) -> ResourceUsage:
    """Return what the nodes use while *work* runs."""
    before = _read_counters(nodes)
    started_s = time.monotonic()
    await work
    node_seconds = len(nodes) * (time.monotonic() - started_s)
    return ResourceUsage(*((new - old) / node_seconds for new, old in zip(_read_counters(nodes), before, strict=True)))


def _read_counters(nodes: Sequence[NodeProcess]) -> tuple[float, int, int]:
    io = "".join(Path(f"/proc/{node.process.pid}/io").read_text() for node in nodes)
    written_bytes = sum(map(int, re.findall(r"(?m)^write_bytes: (\d+)", io)))
    (sent_bytes,) = re.findall(r"\blo: *(\d+)", Path("/proc/net/dev").read_text())
    return sum(node.read_cpu_seconds() for node in nodes), written_bytes, int(sent_bytes)


def _publish_catalog(tx: Transaction, context: NodeContext, seed: int) -> None:
    for collection, rows in generate_catalog(seed, PRODUCTS).items():
        tx.pending_edits.add([(collection, key, value) for key, value in rows.items()])
    context.process_pending(tx)


async def _change_stock(nodes: Sequence[NodeProcess], seconds: float) -> None:
    rng = random.Random(1)
    for number in range(round(seconds * CHANGES_PER_SECOND)):
        sku = f"S{rng.randrange(PRODUCTS)}"
        change = rng.choice(nodes).call("stock.set", sku=sku, quantity_milli=1_000 * (number + 2))
        await asyncio.gather(change, asyncio.sleep(1 / CHANGES_PER_SECOND))


async def _measure_coop(nodes: list[NodeProcess], seconds: float) -> tuple[ResourceUsage, ResourceUsage]:
    try:
        for node in nodes:
            await node.connect()
        await wait_for_convergence(nodes)
        await asyncio.sleep(seconds)  # for the first backups
        idle = await measure_usage(nodes, asyncio.sleep(seconds))
        busy = await measure_usage(nodes, _change_stock(nodes, seconds))
        await wait_for_convergence(nodes)
        return idle, busy
    finally:
        for node in nodes:
            await node.close()


def benchmark_gossip(node_count: int = 10, seconds: float = 60) -> Iterator[BenchmarkResult]:
    """Measure an idle co-op, and then what stock changes add to that."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base, ExitStack() as stack:
        nodes = []
        for seed, path in enumerate(create_coop(Path(base), node_count)):
            context, lock = open_context(DataDirectory(path), ENV, None)
            context.write_offline(_publish_catalog, context, seed)
            context.database.close()
            lock.release()
            nodes.append(NodeProcess(path))
            stack.callback(nodes[-1].kill)
        idle, busy = asyncio.run(_measure_coop(nodes, seconds))
    change = ResourceUsage(*((total - rest) / CHANGES_PER_SECOND for total, rest in zip(busy, idle, strict=True)))
    for name, value, unit, budget in (
        ("stock change, CPU time per node", change.cpu_s * 1e3, "ms", 7.7),
        ("stock change, written per node", change.written_bytes / 1e3, "kB", 20),
        ("stock change, sent per node", change.sent_bytes / 1e3, "kB", 2),
        ("idle day, CPU time", idle.cpu_s * DAY_S / 60, "min", 7.5),
        ("idle day, written", idle.written_bytes * DAY_S / 1e6, "MB", 40),
        ("idle day, sent", idle.sent_bytes * DAY_S / 1e6, "MB", 20),
    ):
        yield BenchmarkResult(name, value, unit, budget, BUDGET, {"nodes": node_count})
