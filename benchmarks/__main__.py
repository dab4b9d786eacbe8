"""Run the benchmarks: `python -m benchmarks [--only NAME] [--listings N] [--out DIRECTORY]`."""

from __future__ import annotations

import argparse
import os
import platform
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from benchmarks import microbenchmarks
from benchmarks.admin_pages import benchmark_admin_pages
from benchmarks.bank_import import benchmark_bank_import
from benchmarks.closing import benchmark_closing
from benchmarks.contract_prices import benchmark_contract_prices
from benchmarks.csv_import import benchmark_csv_import
from benchmarks.databases import benchmark_databases
from benchmarks.gossip import benchmark_gossip
from benchmarks.governance import benchmark_governance
from benchmarks.hosting import benchmark_hosting
from benchmarks.http_search import benchmark_change_propagation, benchmark_http_search
from benchmarks.import_grid import benchmark_import_grid
from benchmarks.invoices import benchmark_invoices
from benchmarks.key_generation import benchmark_key_generation
from benchmarks.large_coop import benchmark_large_coop
from benchmarks.large_hub import benchmark_large_hub
from benchmarks.matching import benchmark_matching
from benchmarks.orders import benchmark_backup, benchmark_orders
from benchmarks.pages import benchmark_pages
from benchmarks.propagation import benchmark_propagation, benchmark_quota_flood
from benchmarks.reconnect import benchmark_reconnect
from benchmarks.relevance import benchmark_relevance
from benchmarks.replication import measure_replication
from benchmarks.results import BenchmarkResult, format_table, save_json
from benchmarks.search_page import benchmark_mcp_search, benchmark_search_page
from benchmarks.search_speed import benchmark_search_speed
from benchmarks.secret_ballots import benchmark_secret_ballots
from benchmarks.shopping_lists import benchmark_shopping_lists
from benchmarks.startup import benchmark_startup
from benchmarks.treasury import benchmark_treasury
from benchmarks.trip_planning import benchmark_trip_planning

SUMMARY_SUITES = (
    "replication",
    "import",
    "search",
    "pages",
    "change-propagation",
    "gossip",
    "large-coop",
    "orders",
    "startup",
)
"""Run by default. Their main rows make up docs/development/benchmarks.md."""


def benchmark_replication(count: int) -> Iterator[BenchmarkResult]:
    """Measure publishing and cold replication of *count* generated listings."""
    report = measure_replication(count)
    published = report["published"]
    replicated = report["replicated"]
    served = report["served"]
    params = {"listings": count, "listing_bytes": round(published["listing_bytes"])}
    yield BenchmarkResult("publish, durable", count / published["published_seconds"], "listings/s", None, "", params)
    yield BenchmarkResult(
        "publish, searchable", count / published["searchable_seconds"], "listings/s", None, "", params
    )
    baseline = microbenchmarks.measure_bare_replication_rate(count)
    baseline_label = "bare SQLite rows + bare tantivy, one process"
    yield BenchmarkResult(
        "cold replication, searchable", count / replicated["seconds"], "listings/s", baseline, baseline_label, params
    )
    yield BenchmarkResult(
        "cold replication, fully ranked",
        count / replicated["ranked_seconds"],
        "listings/s",
        baseline,
        baseline_label,
        params,
    )
    yield BenchmarkResult("  time until verified and durable", replicated["stored_seconds"], "s", None, "", params)
    yield BenchmarkResult("  time until searchable", replicated["seconds"], "s", None, "", params)
    yield BenchmarkResult("  on the wire", replicated["wire_bytes"] / count, "bytes/listing", None, "", params)
    yield BenchmarkResult("  on disk", replicated["disk_bytes"] / count, "bytes/listing", None, "", params)
    yield BenchmarkResult("  receiver peak memory", replicated["memory_mb"], "MB", None, "", params)
    yield BenchmarkResult("  sender peak memory", served["memory_mb"], "MB", None, "", params)
    yield BenchmarkResult(
        "  receiver CPU time", replicated["cpu_seconds"] / count * 1e6, "us/listing", None, "", params
    )


def benchmark_replication_scaling(counts: Sequence[int]) -> Iterator[BenchmarkResult]:
    """Measure the per-listing cost of cold replication at each catalog size, relative to the smallest."""
    baseline: float | None = None
    for count in counts:
        report = measure_replication(count)
        replicated = report["replicated"]
        served = report["served"]
        cost_us = replicated["seconds"] / count * 1e6
        params = {"listings": count, "listings/s": round(count / replicated["seconds"])}
        yield BenchmarkResult(
            "cold replication", cost_us, "us/listing", baseline, f"at {counts[0]:,}" if baseline else "", params
        )
        yield BenchmarkResult("  on the wire", replicated["wire_bytes"] / count, "bytes/listing", None, "", params)
        yield BenchmarkResult("  receiver peak memory", replicated["memory_mb"], "MB", None, "", params)
        yield BenchmarkResult("  sender memory while serving", served["serving_mb"], "MB", None, "", params)
        yield BenchmarkResult("  sender peak memory, including import", served["memory_mb"], "MB", None, "", params)
        baseline = baseline or cost_us


def benchmark_slow_receiver(count: int) -> Iterator[BenchmarkResult]:
    """Check that a receiver throttled to 10 % gets every listing without the sender buffering for it."""
    fast = measure_replication(count)
    throttled = measure_replication(count, throttled=True)
    params = {"listings": count, "load": round(os.getloadavg()[0], 1)}
    seconds = throttled["replicated"]["seconds"]
    baseline = fast["replicated"]["seconds"]
    yield BenchmarkResult(
        "replication to a slow receiver", seconds, "s", baseline, "s to an unthrottled receiver", params
    )
    yield BenchmarkResult(
        "  listings searchable at the receiver",
        throttled["replicated"]["searchable_count"],
        "listings",
        float(count),
        "sent",
        params,
    )
    memory_growth_mb = [report["served"]["serving_mb"] - report["served"]["idle_mb"] for report in (throttled, fast)]
    yield BenchmarkResult(
        "  sender memory growth",
        memory_growth_mb[0],
        "MB",
        None,
        "",
        {**params, "with a fast receiver": round(memory_growth_mb[1])},
    )


def build_suites(
    count: int, large_count: int, heads: int, years: int, directory: Path | None = None, workers: int = 0
) -> dict[str, Callable[[], Iterator[BenchmarkResult]]]:
    """Return the benchmark suites by name."""

    def benchmark_tries() -> Iterator[BenchmarkResult]:
        yield from microbenchmarks.benchmark_trie_updates(100_000)
        yield from microbenchmarks.benchmark_trie_updates(large_count)

    return {
        "replication": lambda: benchmark_replication(count),
        "replication-scaling": lambda: benchmark_replication_scaling([10_000, 100_000, large_count]),
        "slow-receiver": lambda: benchmark_slow_receiver(count),
        "import": lambda: benchmark_csv_import(count),
        "reconnect": lambda: benchmark_reconnect(heads),
        "gossip": benchmark_gossip,
        "large-coop": benchmark_large_coop,
        "propagation": benchmark_propagation,
        "orders": lambda: benchmark_orders(600, 1_000),
        "backup": benchmark_backup,
        "mcp-search": benchmark_mcp_search,
        "pages": benchmark_pages,
        "search-page": benchmark_search_page,
        "contract-prices": lambda: benchmark_contract_prices(count),
        "admin": lambda: benchmark_admin_pages(count),
        "closing": lambda: benchmark_closing(cache_dir=directory),
        "invoices": benchmark_invoices,
        "grid": benchmark_import_grid,
        "bank": benchmark_bank_import,
        "treasury": lambda: benchmark_treasury(large_count),
        "governance": lambda: benchmark_governance(years),
        "secret-ballots": benchmark_secret_ballots,
        "key-generation": benchmark_key_generation,
        "quota-flood": benchmark_quota_flood,
        "head-verification": microbenchmarks.benchmark_head_verification,
        "record-verification": microbenchmarks.benchmark_record_verification,
        "tries": benchmark_tries,
        "relevance": benchmark_relevance,
        "matching": benchmark_matching,
        "shopping-lists": benchmark_shopping_lists,
        "trips": benchmark_trip_planning,
        "search": benchmark_search_speed,
        "http-search": lambda: benchmark_http_search(count, directory, workers=workers),
        "change-propagation": benchmark_change_propagation,
        "startup": benchmark_startup,
        "hosting": benchmark_hosting,
        "databases": lambda: benchmark_databases(count, directory, workers),
        "hub": lambda: benchmark_large_hub(count, directory),
        "hub-sqlite": lambda: benchmark_large_hub(count, directory, use_sqlite=True),
        "reads": lambda: microbenchmarks.benchmark_reads(min(count, 100_000)),
    }


def main() -> None:
    """Run the selected suites, print a table and write JSON results."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", help="name of a benchmark to run in detail; can be repeated")
    parser.add_argument("--listings", type=int, default=100_000)
    parser.add_argument(
        "--large",
        type=int,
        default=1_000_000,
        help="number of records in the large trie and in the last step of `replication-scaling`",
    )
    parser.add_argument("--heads", type=int, default=10_000, help="number of heads in the frontier for `reconnect`")
    parser.add_argument("--years", type=int, default=1, help="years of blocks to generate for `governance`")
    parser.add_argument(
        "--cache-dir", type=Path, help="directory in which `http-search` and `closing` keep their filled nodes"
    )
    parser.add_argument("--workers", type=int, default=0, help="number of worker processes for `http-search`")
    parser.add_argument("--out", type=Path, default=Path("build/bench"))
    arguments = parser.parse_args()
    suites = build_suites(
        arguments.listings, arguments.large, arguments.heads, arguments.years, arguments.cache_dir, arguments.workers
    )
    unknown = set(arguments.only or ()) - set(suites)
    if unknown:
        parser.error(f"unknown benchmark: {', '.join(sorted(unknown))}; available: {', '.join(suites)}")
    all_results: list[BenchmarkResult] = []
    for name, run in suites.items():
        if name not in (arguments.only or SUMMARY_SUITES):
            continue
        print(f"running {name} ...", file=sys.stderr, flush=True)
        results: list[BenchmarkResult] = []
        try:
            for result in run():
                results.append(result)
                save_json(results, arguments.out / f"{name}.json")  # Save as we go; some suites take an hour.
        except FileNotFoundError as error:
            print(f"skipped {name}: {error}", file=sys.stderr)
        all_results += [row for row in results if arguments.only or (row.baseline and not row.name.startswith(" "))]
    print(f"Python {platform.python_version()}, {platform.machine()}")
    print(format_table(all_results))


if __name__ == "__main__":
    main()
