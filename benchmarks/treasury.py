"""Benchmark a year of treasury accounting: member reports, reconciliation and the patronage refund.

Measures CPU time. Each size runs in its own process so that peak memory is comparable.
"""

from __future__ import annotations

import os
import random
import resource
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from itertools import pairwise

from benchmarks.results import BenchmarkResult
from coopnode.protocol.treasury import refunds, sales_reports
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.protocol.treasury.sales import compute_fee
from tests.support.reconciliation import reconcile_accounts

MEMBERS = 1_000
PARTNERS = 20
"""Each member buys from PARTNERS other members."""
GUEST_SHARE = 0.3
"""Share of sales to guests on the seller's own node."""
START_MS = 1_767_225_600_000
YEAR_MS = 365 * 86_400_000
FEE_BP = 200


def benchmark_treasury(count: int) -> Iterator[BenchmarkResult]:
    """Measure *count* sales and a tenth as many. The cost per sale should be about equal."""
    baselines: tuple[float, ...] = ()
    for size in (count // 10, count):
        with ProcessPoolExecutor(1) as executor:
            results = executor.submit(_measure, size).result()
        params = {"sales": size, "members": MEMBERS, "load": round(os.getloadavg()[0], 1)}
        names = ("build all member reports", "  reconcile reports", "  allocate patronage refund")
        for index, name in enumerate(names):
            baseline = baselines[index] if baselines else None
            yield BenchmarkResult(
                name,
                results[index] / size * 1e6,
                "us/sale",
                baseline,
                f"at {count // 10:,}" if baseline else "",
                params,
            )
        yield BenchmarkResult("  peak memory, including the sales", results[-1], "MB", None, "", params)
        baselines = tuple(seconds / size * 1e6 for seconds in results[:-1])


def _measure(count: int) -> tuple[float, ...]:
    """Return CPU seconds for reports, reconciliation and refund, and peak memory in MB."""
    members = [number.to_bytes(20) for number in range(MEMBERS)]
    sales_by_member: defaultdict[bytes, list[RecognizedSale]] = defaultdict(list)
    for sale in _generate_sales(members, count):
        sales_by_member[sale.seller].append(sale)
        if sale.buyer != sale.seller:
            sales_by_member[sale.buyer].append(sale)
    timestamps = [time.process_time()]
    reports = {
        member_id: sales_reports.build_account(member_id, member_sales)
        for member_id, member_sales in sales_by_member.items()
    }
    timestamps.append(time.process_time())
    reconciliation = reconcile_accounts(reports)
    timestamps.append(time.process_time())
    assert not reconciliation.discrepancies
    patronage = refunds.compute_patronage(reports, 2026, "EUR", {}, uncovered={})
    shares = refunds.allocate_surplus(patronage, 0, members, "trade", 2_000)
    timestamps.append(time.process_time())
    assert 0 < sum(shares.values()) < sum(reconciliation.fees.values())
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1_000
    return *(after - before for before, after in pairwise(timestamps)), peak_mb


def _generate_sales(members: list[bytes], count: int) -> Iterator[RecognizedSale]:
    rng = random.Random(8)
    for _ in range(count):
        seller_index = rng.randrange(MEMBERS)
        to_guest = rng.random() < GUEST_SHARE
        buyer = members[seller_index if to_guest else (seller_index + rng.randint(1, PARTNERS)) % MEMBERS]
        net_minor = rng.randint(100, 20_000)
        at_ms = START_MS + rng.randrange(YEAR_MS)
        fee = compute_fee(net_minor, FEE_BP)
        yield RecognizedSale(rng.randbytes(32), members[seller_index], buyer, to_guest, at_ms, "EUR", net_minor, fee)
