"""Benchmark the admin's dashboard and lists over HTTP, with many products and as many orders. The target is 100 ms.

The node and the client run in this process, so the CPU time includes the client's share.
"""

from __future__ import annotations

import asyncio
import os
import random
import statistics
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.results import BenchmarkResult
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from tests.support.admin_session import log_in_admin
from tests.support.web_harness import LocalCoop, listing_record, running_node, stock_record

TARGET_MS = 100
REPEATS = 7
HISTORY_MS = 365 * 86_400_000
"""The orders are spread evenly over this time."""
_WORDS = ("oak", "steel", "brass", "rye", "wheat", "lamp", "bolt", "screw", "apple", "honey", "rope", "paint", "wool")
_NAMES = ("Clara", "Jonas", "Amélie", "Noah", "Mia", "Luca", "Keller", "Müller", "Rossi", "Dubois", "Novak", "Berg")
PAGES = (
    "/admin",
    "/admin/orders",
    "/admin/orders?status=needs_action",
    "/admin/orders?q=m%C3%BCller",
    "/admin/orders?q=2026-00077",
    "/admin/orders?status=closed&payment=paid&days=30&q=rye",
    "/admin/orders?payment=overdue",
    "/admin/orders?sort=-total",
    "/admin/orders?sort=-total&q=honey",
    "/admin/orders?page={middle}",
    "/admin/stock",
    "/admin/stock?q=oak+lamp",
    "/admin/stock?q=SKU-000077",
    "/admin/stock?stock=low&sort=stock",
    "/admin/stock?status=published&category=Oak&stock=in_stock&q=rope",
    "/admin/stock?status=unpublished",
    "/admin/stock?sort=-price",
    "/admin/stock?sort=-price&q=honey",
    "/admin/stock?page={middle}",
    "/admin/stock/product?sku=SKU-000077",
)


def benchmark_admin_pages(count: int) -> Iterator[BenchmarkResult]:
    """Measure the median response time of each page with *count* products and *count* orders."""
    with tempfile.TemporaryDirectory() as directory:
        coop = LocalCoop(Path(directory))
        (shop,) = coop.create("Mill")
        rng = random.Random(1)
        shop.publish_records(record for number in range(count) for record in _build_product(number, rng))
        shop.context.write(_add_orders, shop.context, count, rng)
        yield from asyncio.run(_measure(coop, count))
        coop.close()


async def _measure(coop: LocalCoop, count: int) -> list[BenchmarkResult]:
    results = []
    async with running_node(coop.shops[0], index_timeout_s=600) as node:
        session = await log_in_admin(node)
        for page in PAGES:
            path = page.format(middle=count // 100 + 1)
            wall_ms = []
            cpu_ms = []
            for _ in range(REPEATS):
                start_s = time.perf_counter()
                cpu_start_s = time.process_time()
                response = await session.get(path)
                wall_ms.append((time.perf_counter() - start_s) * 1_000)
                cpu_ms.append((time.process_time() - cpu_start_s) * 1_000)
                assert response.status == 200, path
            params = {"rows": count, "CPU ms": round(statistics.median(cpu_ms)), "load": round(os.getloadavg()[0], 1)}
            results.append(BenchmarkResult(path, statistics.median(wall_ms), "ms", TARGET_MS, "target", params))
    return results


def _build_product(number: int, rng: random.Random) -> tuple[tuple[str, bytes, bytes], ...]:
    sku = f"SKU-{number:06d}"
    words = rng.sample(_WORDS, 4)
    fields = {"price_minor": rng.randrange(50, 50_000), "currency": "EUR", "category": [words[0].title(), words[1]]}
    return (
        listing_record(sku, f"{' '.join(words).capitalize()} {rng.randrange(1, 500)} mm", **fields),
        stock_record(sku, updated_at_ms=1, quantity_milli=rng.randrange(100) * 1_000),
    )


def _add_orders(tx: Transaction, context: NodeContext, count: int, rng: random.Random) -> None:
    """Add the rows that lists read. The orders' messages are left out, because only an order's own page loads them."""
    buyers = [rng.randbytes(20) for _ in range(200)]
    now_ms = context.env.now_ms()
    for number in range(count):
        is_open = rng.random() < 0.02
        time_ms = now_ms - HISTORY_MS * (count - number) // count
        order = OrderRow(
            thread_id=rng.randbytes(16),
            side="seller",
            member_id=rng.choice(buyers),
            status="accepted" if is_open else rng.choice(("completed",) * 9 + ("canceled",)),
            number=f"2026-{number:05d}",
            title=", ".join(" ".join(rng.sample(_WORDS, 2)) for _ in range(3)),
            total_minor=rng.randrange(500, 100_000),
            currency=rng.choice(("EUR", "EUR", "CHF")),
            next_action="shipment" if is_open else "",
            created_at_ms=time_ms,
            updated_at_ms=time_ms,
            customer=" ".join(rng.sample(_NAMES, 2)),
            payment_status="unpaid" if is_open else "paid",
            payment_due_ms=time_ms if is_open else None,
        )
        tx.table(OrderTable).save(order)
