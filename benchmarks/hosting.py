"""Measure what a tenant costs its host, and how much slower it searches than the host. Linux only."""

from __future__ import annotations

import os
import re
import statistics
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.request import urlopen

from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory, read_runtime_info
from coopnode.common.schemas import Json
from tests.e2e.shop_process import ShopProcess, wait_until, write_stock_csv

LISTINGS = 20_000
TENANTS = 3
SEARCHES = 30
SETTLE_S = 6.0
"""Long enough for every background task to have run once."""
CATALOG_BYTES_SQL = "SELECT coalesce(sum(length(body)), 0) FROM chunk_bodies"


def benchmark_hosting() -> Iterator[BenchmarkResult]:
    """Host three sellers on a node with a large catalog."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory:
        host = ShopProcess.create(Path(directory), "host").start()
        try:
            yield from _measure(host, Path(directory))
        finally:
            host.stop()


def _measure(host: ShopProcess, directory: Path) -> Iterator[BenchmarkResult]:
    host.rpc("coop.create", name="Valley", charter="fast")
    host.cli("stock", "import", str(write_stock_csv(directory / "stock.csv", LISTINGS)))
    for number in range(TENANTS):
        host.cli("host", "add", f"shop{number}")
    tenant = ShopProcess(host.home / "hosted" / "shop0")
    wait_until(lambda: tenant.rpc("status")["is_member"], "the tenant's admission")
    wait_until(lambda: host.get("/api/v1/listings?q=oak")["total"] == LISTINGS, "the host's index")
    host.stop()  # so that the tenant has done nothing but start
    host.start()
    wait_until(lambda: all(row["memory_bytes"] for row in host.cli_json("host", "list")["sellers"]), "the tenants")
    time.sleep(SETTLE_S)
    params = {"listings": LISTINGS, "tenants": TENANTS, "load": round(os.getloadavg()[0], 1)}
    yield from _measure_memory("idle tenant", tenant, host, params)
    pairs = [[_time_search(url, n) for url in (f"{host.url}/at/shop0", host.url)] for n in range(SEARCHES)]
    tenant_ms, host_ms = map(statistics.median, zip(*pairs, strict=True))
    yield BenchmarkResult("search page of a tenant", tenant_ms, "ms", host_ms, "on the host", params)
    yield from _measure_memory("tenant after searches", tenant, host, params)
    tenant_mb, host_mb = (shop.query_count(CATALOG_BYTES_SQL) / 1e6 for shop in (tenant, host))
    yield BenchmarkResult("catalog data on a tenant's disk", tenant_mb, "MB", host_mb, "on the host", params)


def _measure_memory(name: str, tenant: ShopProcess, host: ShopProcess, params: Json) -> Iterator[BenchmarkResult]:
    """Yield the proportional set size, which divides shared libraries among processes, and the resident set size."""
    for measure in ("Pss", "Rss"):
        tenant_mb, host_mb = (_read_memory_mb(shop, measure) for shop in (tenant, host))
        yield BenchmarkResult(f"{name}, {measure.upper()}", tenant_mb, "MB", host_mb, "for the host", params)


def _read_memory_mb(shop: ShopProcess, measure: str) -> float:
    runtime = read_runtime_info(DataDirectory(shop.home))
    assert runtime is not None
    match = re.search(rf"^{measure}:\s+(\d+) kB", Path(f"/proc/{runtime.pid}/smaps_rollup").read_text("ascii"), re.M)
    assert match is not None
    return int(match[1]) * 1024 / 1e6


def _time_search(url: str, number: int) -> float:
    started = time.perf_counter()
    with urlopen(f"{url}/?q=article+{number + 100}", timeout=60) as response:
        assert f"Article {number + 100} of oak".encode() in response.read()
    return (time.perf_counter() - started) * 1_000
