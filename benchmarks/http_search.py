"""Benchmark search latency over HTTP against a real node that holds 100 members' catalogs.

Requests are sequential and uncached; the mixed set is then repeated to measure the response cache. The baselines are a
bare aiohttp response of the same size and a bare one-word tantivy query. CPU time per response is also reported,
because wall time is unreliable on a busy machine.
"""

from __future__ import annotations

import asyncio
import json
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from itertools import chain, cycle, islice, takewhile
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import aiohttp
import tantivy

from benchmarks.coop_builder import create_coop
from benchmarks.csv_import import write_csv
from benchmarks.hub import SEED, get_worker_settings, populate_hub
from benchmarks.listing_generator import ListingGenerator
from benchmarks.propagation import NodeProcess, quantile
from benchmarks.query_mixes import build_query_mixes
from benchmarks.results import BenchmarkResult
from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.node.catalog.models import SearchQuery, SearchSort
from coopnode.node.catalog.search.documents import CATEGORY_SEPARATOR
from coopnode.node.catalog.search.engine import SCHEMA

CHANGES = 40
_BARE_SERVER_SCRIPT = """
import sys
from aiohttp import web
async def handle(request): return web.Response(body=body, content_type="application/json")
body = b"x" * int(sys.argv[1])
app = web.Application()
app.router.add_get("/", handle)
web.run_app(app, host="127.0.0.1", port=int(sys.argv[2]), print=lambda *_: print("{}", flush=True), access_log=None)
"""


class ServerProcess:
    """A server subprocess whose CPU time can be measured."""

    def __init__(self, command: Sequence[str], settings: Mapping[str, str] | None = None) -> None:
        environment = {**os.environ, **(settings or {})}
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment)

    def read_startup_info(self) -> dict[str, Any]:
        """Wait for the JSON line that the server prints when it is ready, and return it."""
        assert self.process.stdout is not None
        value: dict[str, Any] = json.loads(self.process.stdout.readline())
        return value

    def read_cpu_seconds(self) -> float:
        """Return the CPU time of the process and its children."""
        pid = self.process.pid
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
        return sum(map(read_cpu_seconds, (str(pid), *children)))

    def stop(self) -> None:
        """Stop the process, killing it if it does not exit in time."""
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.close()
        try:
            self.process.wait(2 if self.process.args[1] == "-c" else 60)  # type: ignore[index]
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.process.stdout.close()


def read_cpu_seconds(pid: str) -> float:
    """Return the CPU time of one process."""
    fields = Path(f"/proc/{pid}/stat").read_text("ascii").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def build_search_path(query: SearchQuery) -> str:
    """Return the API path for a search query."""
    params: dict[str, object] = {"q": query.text, "category": CATEGORY_SEPARATOR.join(query.category)}
    if query.sort is not SearchSort.RELEVANCE:
        params["sort"] = query.sort.value
    if query.near is not None:
        params |= {"near": "0,0", "within_m": query.near.within_m}
    if query.in_stock:
        params["in_stock"] = 1
    params |= {"price_from": query.price_from, "price_to": query.price_to}
    return "/api/v1/products?" + urlencode({name: value for name, value in params.items() if value not in ("", None)})


async def send_requests(
    urls: Sequence[str], paths: Iterable[str], clients: int = 1
) -> tuple[list[float], float, float]:
    """Request all paths concurrently; return sorted latencies in ms, responses per second and mean bytes.

    The clients are spread evenly over *urls*, as a load balancer would do.
    """
    pending = iter(paths)
    times = []
    size = 0

    async def run_client(session: aiohttp.ClientSession, url: str) -> None:
        nonlocal size
        for path in pending:
            started = time.perf_counter()
            async with session.get(url + path) as response:
                size += len(await response.read())
                assert response.status == 200, (path, response.status)
            times.append((time.perf_counter() - started) * 1_000)

    async with aiohttp.ClientSession(headers={"Accept-Encoding": "identity"}) as session:
        started = time.perf_counter()
        await asyncio.gather(*(run_client(session, url) for url in islice(cycle(urls), clients)))
        return sorted(times), len(times) / (time.perf_counter() - started), size / len(times)


def benchmark_http_search(
    count: int, directory: Path | None = None, clients: int = 1, workers: int = 0
) -> Iterator[BenchmarkResult]:
    """Measure a node with *count* listings. If given, *directory* caches the populated node between runs."""
    with ExitStack() as stack:
        path = directory or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coopnode-bench-"))) / "hub"
        if not path.exists():
            populate_hub(path, count)
        node = ServerProcess([sys.executable, "-m", "benchmarks.hub", str(path)], get_worker_settings(workers))
        stack.callback(node.stop)
        urls = node.read_startup_info()["urls"]
        clients = max(clients, len(urls))
        generator = ListingGenerator(SEED)
        rng = random.Random(11)
        words = [generator.random_words(1) for _ in range(100)]
        params = {"listings": count, "clients": clients, "workers": workers}
        bare_ms = measure_bare_query_ms(path, words)
        paths_by_mix = {
            name: list(dict.fromkeys(map(build_search_path, queries)))
            for name, queries in build_query_mixes(generator, rng, words).items()
        }
        mixed = [generator.random_words(1) for _ in range(100)]
        paths_by_mix["all queries, mixed"] = [
            build_search_path(query)
            for queries in build_query_mixes(generator, rng, mixed).values()
            for query in queries
        ]
        rng.shuffle(paths_by_mix["all queries, mixed"])
        size = 0.0
        for name, paths in paths_by_mix.items():
            for suffix in ("", ", cached") if name.startswith("all") else ("",):
                before = node.read_cpu_seconds()
                latencies_ms, rate, size = asyncio.run(send_requests(urls, paths, clients))
                cpu_ms = (node.read_cpu_seconds() - before) / len(latencies_ms) * 1_000
                result_params = {**params, "cpu ms/request": round(cpu_ms, 2), "load": round(os.getloadavg()[0], 1)}
                yield BenchmarkResult(
                    f"{name}{suffix}: p50", quantile(latencies_ms, 0.5), "ms", None, "", result_params
                )
                for fraction in (0.95, 0.99):
                    yield BenchmarkResult(
                        f"  p{round(fraction * 100)}", quantile(latencies_ms, fraction), "ms", None, "", {}
                    )
                yield BenchmarkResult("  throughput", rate, "/s", None, "", {})
        yield from _benchmark_single_word(node, urls[0], words, bare_ms, size, params)


def _benchmark_single_word(
    node: ServerProcess, url: str, words: Sequence[str], engine_ms: float, size: float, params: dict[str, Any]
) -> Iterator[BenchmarkResult]:
    """Compare the CPU time of one-word searches with that of a bare query plus a bare HTTP response."""
    paths = [f"/api/v1/products?q={word}&facets=0&limit=10" for word in dict.fromkeys(words)]
    port = 18_420 + os.getpid() % 1_000
    bare = ServerProcess([sys.executable, "-c", _BARE_SERVER_SCRIPT, str(round(size)), str(port)])
    try:
        bare.read_startup_info()
        before = bare.read_cpu_seconds()
        asyncio.run(send_requests([f"http://127.0.0.1:{port}"], ["/"] * 2_000))
        bare_ms = (bare.read_cpu_seconds() - before) / 2_000 * 1_000
    finally:
        bare.process.kill()
        bare.stop()
    baseline = 1_000 / (engine_ms + bare_ms)
    baseline_label = f"/s: bare query ({engine_ms:.2f} ms) plus bare response ({bare_ms:.2f} ms)"
    for name, rounds in (("one word, uncached", 1), ("one word, repeated ten times", 10)):
        before = node.read_cpu_seconds()
        asyncio.run(send_requests([url], paths * rounds))
        cpu_per_request_s = (node.read_cpu_seconds() - before) / len(paths) / rounds
        yield BenchmarkResult(
            f"{name}, by CPU time", 1 / cpu_per_request_s, "responses/s", baseline, baseline_label, params
        )


def measure_bare_query_ms(path: Path, words: Sequence[str]) -> float:
    """Return the mean time in milliseconds of a bare one-word query on the node's index."""
    index = tantivy.Index(SCHEMA, str(DataDirectory(path).index / "tantivy"))
    index.reload()
    searcher = index.searcher()
    started = time.thread_time()
    for word in words:
        searcher.search(index.parse_query(word, ["title", "text"]), 20)
    return (time.thread_time() - started) / len(words) * 1_000


def benchmark_change_propagation(changes: int = CHANGES) -> Iterator[BenchmarkResult]:
    """Measure how long a listing change takes to appear in another node's HTTP search results."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base, ExitStack() as stack:
        members = []
        for path in create_coop(Path(base), 2):
            members.append(NodeProcess(path))
            stack.callback(members[-1].kill)
        for member in members:
            member.wait_until_started()
        quiet = asyncio.run(_time_changes(members, range(changes)))
        write_csv(file := Path(base) / "stock.csv", 50_000, changed=False)
        command = [sys.executable, "-m", "coopnode", "--home", str(members[1].path), "stock", "import", str(file)]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as importer:
            # The last changes coincide with the indexing of the import.
            iterations = chain(takewhile(lambda _: importer.poll() is None, range(10**6)), range(changes // 2))
            busy = asyncio.run(_time_changes(members, iterations))
        assert importer.returncode == 0
    for name, fraction in (("change searchable on a peer that is importing", 0.5), ("  p95", 0.95)):
        value, baseline = (quantile(times, fraction) * 1_000 for times in (busy, quiet))
        yield BenchmarkResult(name, value, "ms", baseline, "ms on an idle peer", {"changes": len(busy)})


async def _time_changes(members: Sequence[NodeProcess], iterations: Iterable[int]) -> list[float]:
    author, reader = members
    url = f"http://127.0.0.1:{config.load_config(reader.path / 'config.toml').port}/api/v1/products"
    rng = random.Random(3)
    times = []
    async with aiohttp.ClientSession() as session:
        for member in members:
            await member.connect()
            while (await member.call("status"))["publication"]["state"] != "ready":
                await asyncio.sleep(0.1)
        for iteration in iterations:
            await asyncio.sleep(0.15)  # or the seller's quota would delay the changes
            word = "".join(rng.choices("bcdfghklmnprstvwz", k=12))
            started = time.perf_counter()
            await author.call("stock.add", sku=f"S{iteration % 5}", listing={"title": word})
            while True:
                async with session.get(url, params={"q": word, "facets": "0"}) as response:
                    products = (await response.json())["products"]
                if products and products[0]["listing"]["title"] == word:
                    break
                await asyncio.sleep(0.005)
            times.append(time.perf_counter() - started)
        for member in members:
            await member.close()
    return sorted(times)
