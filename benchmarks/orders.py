"""Benchmark durable order processing between two real nodes, and message relay for an offline member.

The node processes are driven over their control sockets; progress is read from their databases.
"""

from __future__ import annotations

import asyncio
import os
import sqlite3
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import aiohttp

from benchmarks.coop_builder import create_coop
from benchmarks.propagation import NodeProcess, quantile
from benchmarks.results import BenchmarkResult
from coopnode.common.config import update_setting
from coopnode.common.data_dir import DataDirectory, read_runtime_info
from coopnode.node.runtime.backups.service import INTERVAL_S

ORDERS = 2_000
SEQUENTIAL_ORDERS = 200
MESSAGES = 10_000
CONCURRENCY = 16
"""Number of concurrent commands, each standing for one buyer."""
TIMEOUT_S = 600.0
FLOUR_LISTING = {"title": "Flour 1 kg", "price_minor": 250, "currency": "EUR", "tax_bp": 700}
PRICE_LIMIT = {"max_total_minor": 10_000, "currency": "EUR"}
MESSAGE_BYTES = 500
EVENT_TIMES_SQL = "SELECT at_ms FROM messages WHERE thread = ? ORDER BY id"
"""Selects when the request, quote, order and acceptance were written or received."""


def benchmark_orders(count: int = ORDERS, message_count: int = MESSAGES) -> Iterator[BenchmarkResult]:
    """Measure order throughput and latency, and relay throughput for an offline member."""
    params = {"orders": count, "load": round(os.getloadavg()[0], 1)}
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base, ExitStack() as stack:
        members = _start_nodes(stack, create_coop(Path(base), 2))
        elapsed_s, latencies_ms = asyncio.run(_place_orders(members, count))
        baseline = measure_bare_order_rate(Path(base), count)
        yield BenchmarkResult(
            "orders, from quote request to acceptance",
            count / elapsed_s,
            "orders/s",
            baseline,
            "the same rows in bare SQLite",
            params,
        )
        for fraction, name in ((0.5, "p50"), (0.99, "p99")):
            yield BenchmarkResult(
                f"  single order, placed to accepted, {name}", quantile(latencies_ms, fraction), "ms", None, "", params
            )
    params = {"messages": message_count, "load": round(os.getloadavg()[0], 1)}
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base, ExitStack() as stack:
        members = _start_nodes(stack, create_coop(Path(base), 3))
        relayed_s, delivered_s, memory_mb = asyncio.run(_message_offline_member(stack, members, message_count))
        yield BenchmarkResult(
            "messages relayed for an offline member", message_count / relayed_s, "messages/s", None, "", params
        )
        yield BenchmarkResult("  time to deliver after it returns", delivered_s, "s", None, "", params)
        yield BenchmarkResult("  relay peak memory", memory_mb, "MB", None, "", params)


def benchmark_backup(count: int = 300) -> Iterator[BenchmarkResult]:
    """Compare two co-ops of four, with and without continuous backup, that take turns to check out a guest."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base, ExitStack() as stack:
        coops = []
        for holders in (3, 0):
            paths = create_coop(Path(tempfile.mkdtemp(dir=base)), 4)
            for path in paths:
                update_setting(DataDirectory(path).config, "backup_holders", holders)
            coops.append(_start_nodes(stack, paths))
        memory_mb, cpu_ms = asyncio.run(_compare_coops(coops, count))
    params = {"orders": count}
    yield BenchmarkResult(
        "CPU time of a checkout, all four nodes", cpu_ms[0], "ms", cpu_ms[1], "without backup", params
    )
    yield BenchmarkResult("memory of an idle node", memory_mb[0], "MB", memory_mb[1], "without backup", params)


async def _compare_coops(coops: list[list[NodeProcess]], count: int) -> tuple[list[float], list[float]]:
    """Return each co-op's idle memory per node, and its CPU time per order."""

    def sum_statistics(members: list[NodeProcess], *fields: int) -> int:  # numbered as in proc_pid_stat(5)
        rows = [Path(f"/proc/{member.process.pid}/stat").read_text("ascii").split() for member in members]
        return sum(int(row[field - 1]) for row in rows for field in fields)

    for members in coops:
        await _wait_until_ready(members)
    await asyncio.sleep(2.5 * INTERVAL_S)
    memory_mb = [sum_statistics(members, 24) * os.sysconf("SC_PAGE_SIZE") / 2**20 / len(members) for members in coops]
    for buyer, seller, *_ in coops:
        await seller.call("stock.add", sku="flour", listing=FLOUR_LISTING, quantity_milli=10**12)
        await _wait_for_listing(buyer, seller)
    before = [sum_statistics(members, 14, 15) for members in coops]
    async with aiohttp.ClientSession(raise_for_status=True) as client:
        for _order in range(count):
            for _, seller, *_ in coops:
                await _check_out(client, seller)
                await asyncio.sleep(0.1)
    await asyncio.sleep(INTERVAL_S + 1)
    ticks = [sum_statistics(members, 14, 15) - start for members, start in zip(coops, before, strict=True)]
    for members in coops:
        assert _query_count(members[1], "SELECT count(*) FROM orders WHERE status = 'accepted'") == 2 * count
        assert bool((await members[1].call("status"))["backup"]["newest_copy_ms"]) == (members is coops[0])
        for member in members:
            await member.close()
    return memory_mb, [1_000 * total / os.sysconf("SC_CLK_TCK") / count for total in ticks]


async def _check_out(client: aiohttp.ClientSession, seller: NodeProcess) -> None:
    """Order as a guest on the seller's own site, where the answer waits for a holder."""
    runtime = read_runtime_info(DataDirectory(seller.path))
    assert runtime is not None
    order = {
        "member": seller.member_id,
        "items": [{"sku": "flour", "quantity": 2}],
        "max_total": {"minor": 10_000, "currency": "EUR"},
    }
    body = {"orders": [order], "customer": {"name": "Guest"}}
    async with client.post(f"{runtime.url}/api/v1/checkout", json=body) as response:
        await response.read()


def _start_nodes(stack: ExitStack, paths: list[Path]) -> list[NodeProcess]:
    members = []
    for path in paths:
        members.append(NodeProcess(path))
        stack.callback(members[-1].kill)
    for member in members:
        member.wait_until_started()
    return members


async def _place_orders(members: list[NodeProcess], count: int) -> tuple[float, list[float]]:
    """Place orders concurrently, then sequentially; return the concurrent time and sequential latencies."""
    buyer, seller = members
    await _wait_until_ready(members)
    await seller.call("stock.add", sku="flour", listing=FLOUR_LISTING, quantity_milli=10**12)
    await _wait_for_listing(buyer, seller)

    async def place_order() -> str:
        response = await buyer.call("order.buy", member=seller.member_id, items=[["flour", 2]], price_limit=PRICE_LIMIT)
        return str(response["id"])

    def count_accepted() -> int:
        return _query_count(buyer, "SELECT count(*) FROM orders WHERE side = 'buyer' AND status = 'accepted'")

    await place_order()
    await _wait_until(lambda: count_accepted() == 1)
    started = time.monotonic()
    await _run_concurrently(place_order, count)
    await _wait_until(lambda: count_accepted() == count + 1)
    elapsed_s = time.monotonic() - started
    latencies_ms = []
    for _ in range(SEQUENTIAL_ORDERS):
        thread_id = bytes.fromhex(await place_order())
        await _wait_until(lambda thread_id=thread_id: len(_query_column(buyer, EVENT_TIMES_SQL, thread_id)) == 4)  # type: ignore[misc]
        _, _, ordered_ms, accepted_ms = _query_column(buyer, EVENT_TIMES_SQL, thread_id)
        latencies_ms.append(float(accepted_ms - ordered_ms))
    for member in members:
        await member.close()
    return elapsed_s, sorted(latencies_ms)


async def _message_offline_member(
    stack: ExitStack, members: list[NodeProcess], count: int
) -> tuple[float, float, float]:
    """Send messages to an offline member, then restart it and wait for delivery."""
    sender, relay, offline = members
    await _wait_until_ready(members)
    await offline.call("stock.add", sku="flour", listing=FLOUR_LISTING, quantity_milli=10**12)
    await _wait_for_listing(sender, offline)
    await offline.close()
    offline.kill()

    async def request_quote() -> None:
        await sender.call("order.buy", member=offline.member_id, items=[["flour", 2]])

    started = time.monotonic()
    await _run_concurrently(request_quote, count)
    await _wait_until(lambda: _query_count(relay, "SELECT count(*) FROM relayed_envelopes") == count)
    relayed_s = time.monotonic() - started
    started = time.monotonic()
    restarted = NodeProcess(offline.path)
    stack.callback(restarted.kill)
    restarted.wait_until_started()
    await _wait_until(lambda: _query_count(restarted, "SELECT count(*) FROM orders WHERE side = 'seller'") == count)
    delivered_s = time.monotonic() - started
    for member in (sender, relay):
        await member.close()
    return relayed_s, delivered_s, _read_peak_memory_mb(relay)


async def _wait_until_ready(members: list[NodeProcess]) -> None:
    """Wait until every node can publish and has the contact records of the others."""
    for member in members:
        await member.connect()
    contacts = "SELECT count(*) FROM gossip_items WHERE kind = 'statements' AND topic = CAST('contact' AS BLOB)"
    for member in members:
        while (await member.call("status"))["publication"]["state"] != "ready":
            await asyncio.sleep(0.1)
        await _wait_until(lambda member=member: _query_count(member, contacts) >= len(members))  # type: ignore[misc]
    # Relays are chosen a few seconds after startup, from the contacts received by then.
    await _wait_until(lambda: all(_has_relay_contacts(member, members) for member in members))


def _has_relay_contacts(member: NodeProcess, members: list[NodeProcess]) -> bool:
    """Return whether all contact records that this member holds name their relays."""
    relay_count = min(3, len(members) - 1)
    contacts = _query_column(
        member, "SELECT data FROM gossip_items WHERE kind = 'statements' AND topic = CAST('contact' AS BLOB)"
    )
    return sum(
        sum(bytes.fromhex(other.member_id) in data[84:] for other in members) > relay_count for data in contacts
    ) == len(members)


async def _wait_for_listing(buyer: NodeProcess, seller: NodeProcess) -> None:
    while not (await buyer.call("search", text="flour"))["listings"]:
        await asyncio.sleep(0.05)


async def _run_concurrently(work: Callable[[], Any], count: int) -> None:
    async def run_worker(offset: int) -> None:
        for _ in range(offset, count, CONCURRENCY):
            await work()

    await asyncio.gather(*map(run_worker, range(CONCURRENCY)))


async def _wait_until(condition: Callable[[], bool]) -> None:
    async with asyncio.timeout(TIMEOUT_S):
        while not condition():
            await asyncio.sleep(0.01)


def _query_column(member: NodeProcess, query: str, *values: object) -> list[Any]:
    with closing(sqlite3.connect(f"file:{member.path / 'node.db'}?mode=ro", uri=True, timeout=30)) as database:
        return [row[0] for row in database.execute(query, values)]


def _query_count(member: NodeProcess, query: str) -> int:
    return int(_query_column(member, query)[0])


def _read_peak_memory_mb(member: NodeProcess) -> float:
    status = Path(f"/proc/{member.process.pid}/status").read_text("ascii")
    return int(status.partition("VmHWM:")[2].split()[0]) / 1_024


def measure_bare_order_rate(directory: Path, count: int) -> float:
    """Return orders per second for plain SQLite: four messages per order in two databases, one commit each."""
    databases = [sqlite3.connect(directory / f"bare{number}.db", isolation_level=None) for number in range(2)]
    for database in databases:
        database.execute("PRAGMA journal_mode = WAL")
        database.execute("PRAGMA synchronous = FULL")
        database.execute("CREATE TABLE messages (id INTEGER PRIMARY KEY, thread BLOB, data BLOB)")
        database.execute("CREATE TABLE orders (thread BLOB PRIMARY KEY, status TEXT)")
    started = time.monotonic()
    for number in range(count):
        thread_id = number.to_bytes(16, "big")
        for event in range(4):
            for database in databases:
                database.execute("BEGIN IMMEDIATE")
                database.execute("INSERT INTO messages (thread, data) VALUES (?, ?)", (thread_id, bytes(MESSAGE_BYTES)))
                database.execute("INSERT OR REPLACE INTO orders VALUES (?, ?)", (thread_id, str(event)))
                database.execute("COMMIT")
    elapsed_s = time.monotonic() - started
    for database in databases:
        database.close()
    return count / elapsed_s
