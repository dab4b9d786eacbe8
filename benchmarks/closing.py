"""Benchmark closing a period of counter sales on a real node that goes on selling. The target is a minute."""

from __future__ import annotations

import asyncio
import os
import shutil
import tempfile
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from unittest.mock import patch

from benchmarks.coop_builder import create_coop
from benchmarks.propagation import NodeProcess, quantile
from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.rpc import parse_request
from coopnode.node.runtime import registry
from coopnode.node.state.context import open_context
from coopnode.protocol.durations import DAY_MS

TARGET_S = 60
_SELLER = {"name": "Mill", "address": "Elm 3", "postcode": "10115", "city": "Berlin", "country": "DE"}
_TAX_RATES_BP = {"flour": 700, "pan": 1_900}
_ITEMS = [{"sku": sku, "quantity": 2} for sku in _TAX_RATES_BP]
_RECEIPT_BYTES = 25_000


def benchmark_closing(count: int = 10_000, cache_dir: Path | None = None) -> Iterator[BenchmarkResult]:
    """Measure the closing, and the sales that are entered meanwhile. A shop in *cache_dir* is filled only once."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        filled = (cache_dir or Path(base)) / f"closing-{count}"
        if not filled.exists():
            filled.parent.mkdir(parents=True, exist_ok=True)
            shutil.move(fill_shop(Path(base), count), filled)
        node = NodeProcess(shutil.copytree(filled, Path(base) / "copy"))
        try:
            node.wait_until_started()
            elapsed_s, idle_ms, busy_ms = asyncio.run(close_while_selling(node, count))
        finally:
            node.kill()
    params = {"orders": count, "load": round(os.getloadavg()[0], 1)}
    yield BenchmarkResult("closing a month", elapsed_s, "s", TARGET_S, "target", params)
    yield BenchmarkResult("  a sale, p50", quantile(busy_ms, 0.5), "ms", quantile(idle_ms, 0.5), "before it", params)
    yield BenchmarkResult("  a sale, slowest", busy_ms[-1], "ms", idle_ms[-1], "before it", params)


def fill_shop(base: Path, count: int) -> Path:
    """Create a shop that made its sales two days ago, and return its data directory."""
    (path,) = create_coop(base, 1)
    past = Environment(now_ms=lambda: time.time_ns() // 10**6 - 2 * DAY_MS)
    context, lock = open_context(DataDirectory(path), past, None)

    def run(name: str, /, **fields: Any) -> None:
        operation = registry.get_operation(name)
        context.write_offline(operation.run, context, parse_request(operation.request_type, fields))

    run("invoice.settings.set", **_SELLER, vat_id="DE136695976")
    for sku, tax_bp in _TAX_RATES_BP.items():
        listing = {"title": sku, "price_minor": 250, "currency": "EUR", "tax_bp": tax_bp}
        run("stock.add", sku=sku, listing=listing, quantity_milli=10**12)
    # Closing loads the files but opens none, so filling need not wait for real ones.
    with patch("coopnode.shop.invoices.files.render_file", lambda *_: os.urandom(_RECEIPT_BYTES)):
        for _ in range(count):
            run("order.create", items=_ITEMS, is_paid=True, is_handed_over=True)
    context.database.close()
    lock.release()
    return path


async def close_while_selling(node: NodeProcess, count: int) -> tuple[float, list[float], list[float]]:
    """Return the time of the closing, and the sorted times of the sales before and during it."""

    async def sell() -> float:
        await asyncio.sleep(0.1)
        started_s = time.monotonic()
        await node.call("order.create", items=_ITEMS)
        return 1_000 * (time.monotonic() - started_s)

    await node.connect()
    await sell()  # loads the code
    idle_ms = [await sell() for _ in range(50)]
    started_s = time.monotonic()
    yesterday = datetime.now(UTC).date() - timedelta(days=1)
    closing = asyncio.create_task(node.call("books.close", period=f"2020-01-01..{yesterday}"))
    busy_ms = []
    while not closing.done():
        busy_ms.append(await sell())
    elapsed_s = time.monotonic() - started_s
    assert len(closing.result()["tables"]["documents"]["rows"]) == count
    await node.close()
    return elapsed_s, sorted(idle_ms), sorted(busy_ms)
