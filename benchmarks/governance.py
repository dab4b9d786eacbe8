"""Benchmark governance: finality, voting, chain verification and idle overhead."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks import voting
from benchmarks.chain import benchmark_chain_verification
from benchmarks.chain_builder import ChainBuilder
from benchmarks.finality import benchmark_finality
from benchmarks.microbenchmarks import measure_bare_signature_rate, measure_rate
from benchmarks.results import BenchmarkResult


def benchmark_governance(years: int) -> Iterator[BenchmarkResult]:
    """Run all governance benchmarks, with chains that span *years* years."""
    yield from benchmark_finality()
    yield from benchmark_voting()
    for members in (50, 5_000):
        yield from benchmark_chain_verification(members, years)
    yield from benchmark_idle_check()


def benchmark_voting(small_count: int = 50, large_count: int = 10_000) -> Iterator[BenchmarkResult]:
    """Measure one poll with full turnout in a small and a large co-op."""
    cost = voting.measure_poll(small_count)
    baseline = cost.size[voting.BALLOTS] / small_count
    baseline_label = "for the ballot alone"
    yield BenchmarkResult(
        "total traffic per vote",
        cost.size.total() / small_count,
        "bytes",
        baseline,
        baseline_label,
        {"members": small_count},
    )

    cost = voting.measure_poll(large_count)
    ballots = cost.size[voting.BALLOTS]
    params = {"ballots": large_count, **{name: size for name, size in cost.size.items() if name != voting.BALLOTS}}
    yield BenchmarkResult("traffic to close a poll", cost.size.total(), "bytes", ballots, "for the ballots", params)
    signature_s = large_count / measure_bare_signature_rate(clock=time.process_time)
    for name in (voting.TELLER, voting.NON_TELLER):
        receive_s, close_s = (cost.seconds[name, phase] for phase in (voting.RECEIVING, voting.CLOSING))
        baseline_label = "s for the ballot signatures"
        yield BenchmarkResult(
            f"  {name}: receive ballots", receive_s, "s", signature_s, baseline_label, {"ballots": large_count}
        )
        yield BenchmarkResult(f"  {name}: close and tally", close_s, "s", None, "", {"ballots": large_count})


def benchmark_idle_check(members: int = 1_000) -> Iterator[BenchmarkResult]:
    """Measure a consensus check with nothing to do. A running node does this only after a change."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        builder = ChainBuilder(members)
        builder.admit_all()
        node = builder.open_node(Path(base) / "teller", 0)
        context = node.context
        iterations = 500
        try:
            context.write(context.process_pending)
            assert context.consensus_due_ms is None, "an idle node must not schedule a wake-up"

            def run_checks() -> None:
                for _ in range(iterations):
                    context.write(context.process_pending)

            def run_empty_transactions() -> None:
                for _ in range(iterations):
                    context.database.write(lambda tx: None)

            value, baseline = (
                1e6 / measure_rate(operation, iterations, clock=time.process_time)
                for operation in (run_checks, run_empty_transactions)
            )
            baseline_label = "us for an empty transaction"
            params = {"members": members}
            yield BenchmarkResult("idle consensus check", value, "us", baseline, baseline_label, params)
        finally:
            node.close()
