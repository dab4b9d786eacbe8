"""A hostile anonymous client: mutated requests to every route of a real node, with the CPU time that each costs.

Usage: `python -m tests.faults.hostile.anonymous_client [--inputs 50000] [--seed 0] [--routes REGEX]`.

The client connects from localhost, which no rate limit applies to. Costs are CPU time, so other programs on the machine
hardly affect them. A request over a limit is repeated, which rules out first-use imports and background work.
"""

from __future__ import annotations

import argparse
import asyncio
import logging
import math
import re
import select
import socket
import sys
import tempfile
import threading
import time
import traceback
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from urllib.parse import urlsplit

from tests.faults.hostile import http_mutations
from tests.faults.hostile.honest_node import NodeStuckError, run_honest_node
from tests.faults.hostile.http_mutations import HttpInput
from tests.faults.hostile.http_seeds import DESTRUCTIVE_ROUTE, SiteCrawler, run_partner
from tests.faults.suite import GuaranteeResult, SuiteBudget

MAX_CPU_MS = {"event loop": 50, "GIL": 50, "writer": 250, "reader": 1_000, "process": 3_000}
"""Per request. "GIL" is the longest stretch in which some thread let no other one run, such as the event loop."""
BATCH_SIZE = 2_500
TARGET_INPUTS = 50_000
_ATTEMPTS = 4
_POLL_INTERVAL_S = 0.005
_RESPONSE_TIMEOUT_S = 90
_LATE_ROUTE = re.compile(f"{DESTRUCTIVE_ROUTE.pattern}|company/punchout")
"""These come last in a batch, because they invalidate the credentials in other requests."""
_PLAIN_ROUTE = re.compile("/admin|/api/v1/admin|/static")
"""These give a stranger the same answer whatever they send, so they get fewer inputs."""


@dataclass
class AttackReport:
    """What was sent, and what went wrong."""

    statuses: Counter[int] = field(default_factory=Counter)
    routes: set[tuple[str, str]] = field(default_factory=set)
    accepted_routes: set[tuple[str, str]] = field(default_factory=set)
    """Those that have answered with a status below 400."""
    max_cpu_ms: dict[str, float] = field(default_factory=lambda: dict.fromkeys(MAX_CPU_MS, 0.0))
    failures: dict[str, str] = field(default_factory=dict)
    """The first input for each kind of failure."""

    def summarize(self) -> str:
        costs = ", ".join(f"{name} {cost_ms:.0f} ms" for name, cost_ms in self.max_cpu_ms.items())
        accepted = sum(count for status, count in self.statuses.items() if 200 <= status < 400)
        return f"{self.statuses.total():,} inputs to {len(self.routes)} routes, {accepted:,} accepted; at most: {costs}"


class HostileClient(logging.Handler):
    """Sends requests from a thread of its own and watches the node's log. Create it on the node's event loop."""

    def __init__(self, url: str, report: AttackReport) -> None:
        super().__init__(logging.ERROR)
        self._url = urlsplit(url)
        self._report = report
        self._loop_thread = threading.current_thread()
        self._request: HttpInput | None = None

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info is not None and (error := record.exc_info[1]) is not None:
            frames = [frame for frame in traceback.extract_tb(error.__traceback__) if "/coopnode/" in frame.filename]
            places = " < ".join(
                f"{frame.filename.rpartition('/coopnode/')[2]}:{frame.lineno}" for frame in frames[:-4:-1]
            )
            self._fail(f"{type(error).__name__} at {places}", str(error)[:100])

    def send_all(self, requests: Iterable[HttpInput]) -> None:
        """Send requests one by one, and add their results to the report."""
        report = self._report
        for request in requests:
            data = request.encode(self._url.netloc)
            self._request = request
            route = (request.method, request.route)
            status, costs = self._send(data)
            for _ in range(_ATTEMPTS - 1):
                if any(costs[name] > limit for name, limit in MAX_CPU_MS.items()):
                    costs = {name: min(cost_ms, costs[name]) for name, cost_ms in self._send(data)[1].items()}
            report.statuses[status] += 1
            report.routes.add(route)
            if 200 <= status < 400:
                report.accepted_routes.add(route)
            if status == 500:
                self._fail(f"status 500 from {request.route}")
            for name, cost_ms in costs.items():
                report.max_cpu_ms[name] = max(report.max_cpu_ms[name], cost_ms)
                if cost_ms > MAX_CPU_MS[name]:
                    self._fail(f"{name} held by {request.route}", f"{cost_ms:.0f} ms")

    def _fail(self, kind: str, detail: str = "") -> None:
        if kind not in self._report.failures:
            text = repr(self._request and self._request.encode("node"))
            text = re.sub(r"(.{1,24}?)\1{9,}", r"\1\1…", text if len(text) < 9_000 else text[:8_000] + text[-1_000:])
            self._report.failures[kind] = f"{detail} {text[:1_500]}"
            print(f"{kind}: {self._report.failures[kind]}", flush=True)

    def _send(self, data: bytes) -> tuple[int, dict[str, float]]:
        """Return the status, or 0 if the node closes the connection without one, and the costs in ms."""
        before = self._read_clocks()
        head = b""
        unsent = memoryview(data)
        gap_s = 0.0
        deadline_s = time.monotonic() + _RESPONSE_TIMEOUT_S
        last_s = time.process_time()
        with socket.create_connection(("127.0.0.1", self._url.port)) as sock, suppress(ConnectionError):
            sock.setblocking(False)
            while b"\r\n" not in head:
                if time.monotonic() > deadline_s:
                    self._fail("no response")
                    break
                readable, writable, _ = select.select([sock], [sock] if unsent else [], [], _POLL_INTERVAL_S)
                gap_s = max(gap_s, time.process_time() - last_s)
                last_s = time.process_time()
                if readable:
                    head += sock.recv(2**20) or b"\r\n"
                elif writable:
                    unsent = unsent[sock.send(unsent) :]
        costs = {name: 1_000 * (cpu_s - before[name]) for name, cpu_s in self._read_clocks().items()}
        return int(head[9:12] or 0), costs | {"GIL": 1_000 * gap_s}

    def _read_clocks(self) -> dict[str, float]:
        clocks = {"process": time.process_time(), "event loop": 0.0, "writer": 0.0, "reader": 0.0}
        for thread in threading.enumerate():
            name = "event loop" if thread is self._loop_thread else thread.name.partition("_")[0]
            if name in clocks and thread.ident is not None:
                clocks[name] += time.clock_gettime(time.pthread_getcpuclockid(thread.ident))
        return clocks


def _generate_batch(seeds: list[HttpInput], count: int, rng: Random, *, with_sweep: bool) -> Iterator[HttpInput]:
    """Yield *count* random mutations. *with_sweep* adds one for each route, and those of `sweep`."""
    shapes = Counter((seed.method, seed.route) for seed in seeds)
    weights = [
        0.03
        if _PLAIN_ROUTE.match(seed.route) or seed.method == "OPTIONS"
        else (1 + len(seed.fields) ** 0.5 + 4 * bool(seed.body or seed.files)) / shapes[seed.method, seed.route] ** 0.5
        for seed in seeds
    ]
    plan = [(seed, False) for seed in rng.choices(seeds, weights, k=count)]
    if with_sweep:
        first_seeds = {(seed.method, seed.route): seed for seed in reversed(seeds)}
        plan[:0] = [(seed, True) for seed in first_seeds.values()]
    for seed, is_swept in sorted(plan, key=lambda step: bool(_LATE_ROUTE.search(step[0].route))):
        if is_swept and not _PLAIN_ROUTE.match(seed.route):
            yield from (_renew_token(request, rng) for request in (seed, *http_mutations.sweep(seed)))
        yield http_mutations.mutate(_renew_token(seed, rng), rng)


def _renew_token(request: HttpInput, rng: Random) -> HttpInput:
    """Give a form a new idempotency token, without which the node would ignore it as a repetition."""
    token = rng.randbytes(32).hex()
    return replace(
        request,
        fields=tuple((name, token[: len(text)] if name == "access_token" else text) for name, text in request.fields),
    )


async def attack(directory: Path, inputs: int, seed: int, seconds: float = math.inf, routes: str = "") -> AttackReport:
    """Send a sweep of all matching *routes* and then *inputs* random mutations, checking the node after each batch."""
    report = AttackReport()
    rng = Random(seed)
    deadline_s = time.monotonic() + seconds
    async with run_honest_node(directory) as honest, run_partner(honest, directory / "partner"):
        crawler = SiteCrawler(honest)
        client = HostileClient(honest.http.url, report)
        logging.getLogger("coopnode").addHandler(client)
        try:
            await honest.check()
            for start in range(0, inputs, BATCH_SIZE):
                seeds = [request for request in await crawler.collect() if re.search(routes, request.route)]
                batch = _generate_batch(seeds, min(BATCH_SIZE, inputs - start), rng, with_sweep=not start)
                await asyncio.to_thread(client.send_all, batch)
                await honest.check()
                print(report.summarize(), flush=True)
                if time.monotonic() > deadline_s:
                    break
        except NodeStuckError as error:
            report.failures[str(error)] = f"after {report.statuses.total()} inputs"
        finally:
            logging.getLogger("coopnode").removeHandler(client)
    return report


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Run the suite for `python -m tests.faults`."""
    report = asyncio.run(attack(budget.folder, TARGET_INPUTS, budget.seed, budget.seconds))
    return [
        GuaranteeResult(
            "No anonymous request stops a node",
            f"{TARGET_INPUTS:,} inputs; no internal error; at most {MAX_CPU_MS['event loop']} ms on the event loop",
            report.summarize(),
            not report.failures,
            report.max_cpu_ms,
            tuple(map(": ".join, report.failures.items())),
            min(1, report.statuses.total() / TARGET_INPUTS),
        )
    ]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.faults.hostile.anonymous_client")
    parser.add_argument("--inputs", type=int, default=TARGET_INPUTS)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--routes", default="", help="attack only the routes that match this regular expression")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="coopnode-hostile-") as directory:
        report = asyncio.run(attack(Path(directory), args.inputs, args.seed, routes=args.routes))
    refused = sorted(route for method, route in report.routes - report.accepted_routes if not _PLAIN_ROUTE.match(route))
    print("Never accepted:", *refused)
    print(f"{len(report.failures)} failures", *report.failures, sep="\n")
    return bool(report.failures)


if __name__ == "__main__":
    sys.exit(main())
