"""Benchmark propagation delay across real node processes, driven at a fixed rate over their control sockets.

A head is accepted once a node has verified and stored it or a later head by the same author. A commit is searchable
once it is indexed. Delays are measured from when a request was due, not when it was sent, to avoid coordinated
omission.
"""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aiohttp
import msgpack

from benchmarks.coop_builder import create_coop
from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory

NODES = 20
SECONDS = 10.0
SETTLE_SECONDS = 60.0
Observation = tuple[str, int, float]


class NodeProcess:
    """A node subprocess and its control socket."""

    def __init__(self, path: Path) -> None:
        self.path = path
        with (path / "log.txt").open("wb") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-m", "benchmarks.instrumented_node", str(path)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
            )
        self.member_id = ""
        self.due_times: list[float] = []
        """Scheduled time of each publication, in order."""
        self._client: aiohttp.ClientSession | None = None

    def wait_until_started(self) -> None:
        self.member_id = self._read_json_line()["member"]

    async def connect(self) -> None:
        """Connect to the control socket."""
        data_dir = DataDirectory(self.path)
        while not data_dir.runtime_file.exists():
            if self.process.poll() is not None:
                raise RuntimeError((self.path / "log.txt").read_text()[-2_000:])
            await asyncio.sleep(0.05)
        path = json.loads(data_dir.runtime_file.read_bytes())["socket"]
        self._client = aiohttp.ClientSession(connector=aiohttp.UnixConnector(path=path))

    async def call(self, name: str, **arguments: Any) -> Any:
        """Run an RPC operation and return its result."""
        assert self._client is not None
        async with self._client.post(f"http://node/op/{name}", data=msgpack.packb(arguments)) as response:
            result = msgpack.unpackb(await response.read())
            if response.status != 200:
                raise RuntimeError(f"{name}: {result}")
            return result

    async def close(self) -> None:
        """Close the control connection."""
        if self._client is not None:
            await self._client.close()

    def stop_and_report(self) -> dict[str, Any]:
        """Stop the node and return its observations."""
        assert self.process.stdin is not None
        self.process.stdin.write(b"\n")
        self.process.stdin.flush()
        observations = self._read_json_line()
        self.process.wait(30)
        return observations

    def read_cpu_seconds(self) -> float:
        """Return the CPU time used so far."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text("ascii").rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def kill(self) -> None:
        """Kill the process if it is still running, and close its pipes."""
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(30)
        for pipe in (self.process.stdin, self.process.stdout):
            if pipe is not None:
                pipe.close()

    def _read_json_line(self) -> dict[str, Any]:
        assert self.process.stdout is not None
        line = self.process.stdout.readline()
        if not line:
            raise RuntimeError((self.path / "log.txt").read_text()[-2_000:])
        value: dict[str, Any] = json.loads(line)
        return value


@dataclass(frozen=True)
class PropagationResult:
    """Sorted delays in seconds for each publication at each node, and counts of those that never arrived."""

    accepted: list[float]
    searchable: list[float]
    lost: int
    unsearchable: int
    rate: float
    """Achieved publications per second."""
    cpu_seconds: float
    """CPU time of all nodes from the first publication until convergence."""


async def publish_at_rate(members: list[NodeProcess], rate: float, seconds: float, operation: Any) -> None:
    """Publish round-robin at a fixed rate, with at most one request in flight per member."""
    loop = asyncio.get_running_loop()
    started = loop.time() + 0.2
    offset = time.time() - loop.time()
    count = int(rate * seconds)

    async def drive(position: int, member: NodeProcess) -> None:
        for iteration in range(position, count, len(members)):
            due = started + iteration / rate
            await asyncio.sleep(max(0.0, due - loop.time()))
            member.due_times.append(due + offset)
            await operation(member, iteration)

    await asyncio.gather(*(drive(position, member) for position, member in enumerate(members)))


async def set_stock(member: NodeProcess, iteration: int) -> None:
    """Publish a new quantity, which needs no search indexing."""
    await member.call("stock.set", sku="S0", quantity_milli=iteration * 1_000)


async def change_listing(member: NodeProcess, iteration: int) -> None:
    """Publish a new title, which must be indexed."""
    await member.call("stock.add", sku=f"S{iteration % 10}", listing={"title": f"Listing {iteration}"})


@dataclass
class QuotaFlood:
    """Makes the first member exceed its quota by publishing *rate* heads per second."""

    rate: float
    concurrency: int = 4
    sent: int = 0

    async def run(self, member: NodeProcess) -> None:
        """Flood until canceled."""
        loop = asyncio.get_running_loop()
        started = loop.time()

        async def send_loop() -> None:
            while True:
                self.sent += 1
                iteration = self.sent
                await asyncio.sleep(max(0.0, started + iteration / self.rate - loop.time()))
                await member.call("stock.set", sku="S0", quantity_milli=iteration * 1_000)

        await asyncio.gather(*(send_loop() for _ in range(self.concurrency)))


async def _drive_nodes(
    members: list[NodeProcess], rate: float, seconds: float, operation: Any, flood: QuotaFlood | None
) -> tuple[float, float, list[dict[str, Any]]]:
    for member in members:
        await member.connect()
    try:
        for member in members:
            async with asyncio.timeout(SETTLE_SECONDS):
                while (await member.call("status"))["publication"]["state"] != "ready":
                    await asyncio.sleep(0.1)
        await asyncio.gather(*(member.call("stock.add", sku="S0", listing={"title": "Initial"}) for member in members))
        await wait_for_convergence(members)
        for member in members:
            member.due_times.clear()
        started = time.time()
        cpu_seconds = sum(member.read_cpu_seconds() for member in members)
        if flood is None:
            await publish_at_rate(members, rate, seconds, operation)
        else:
            # The first member is excluded from the measurement, whether or not it floods.
            flood_task = asyncio.ensure_future(flood.run(members[0])) if flood.rate else None
            await publish_at_rate(members[1:], rate, seconds, operation)
            if flood_task is not None:
                flood_task.cancel()
                await asyncio.gather(flood_task, return_exceptions=True)
        elapsed_s = time.time() - started
        await wait_for_convergence(members)
        cpu_seconds = sum(member.read_cpu_seconds() for member in members) - cpu_seconds
    finally:
        for member in members:
            await member.close()
    loop = asyncio.get_running_loop()
    return (
        elapsed_s,
        cpu_seconds,
        list(await asyncio.gather(*(loop.run_in_executor(None, member.stop_and_report) for member in members))),
    )


async def wait_for_convergence(members: list[NodeProcess]) -> None:
    """Wait until all nodes have the same searchable state. A timeout means that data was lost."""
    async with asyncio.timeout(SETTLE_SECONDS):
        while True:
            states = [await member.call("status") for member in members]
            is_complete = all(
                state["coverage"]["complete"] == len(members) and state["runtime"]["is_searchable"] for state in states
            )
            if is_complete and len({state["frontier"] for state in states}) == 1:
                return
            await asyncio.sleep(0.2)


def measure_propagation(
    operation: Any,
    rate: float,
    nodes: int = NODES,
    seconds: float = SECONDS,
    *,
    flood: QuotaFlood | None = None,
    policy: Mapping[str, int | str] | None = None,
) -> PropagationResult:
    """Run one measurement in a fresh co-op."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base, ExitStack() as stack:
        members = []
        for path in create_coop(Path(base), nodes, policy):
            members.append(NodeProcess(path))
            stack.callback(members[-1].kill)
        for member in members:
            member.wait_until_started()
        elapsed_s, cpu_seconds, reports = asyncio.run(_drive_nodes(members, rate, seconds, operation, flood))
        due = {member.member_id: member.due_times for member in members if member.due_times}
        published_revs = {
            member.member_id: [rev for _, rev, _ in report["published"]]
            for member, report in zip(members, reports, strict=True)
        }
        accepted = [
            delay
            for member, report in zip(members, reports, strict=True)
            for delay in compute_delays(report["accepted"], due, published_revs, excluded_author=member.member_id)
        ]
        searchable = [
            delay for report in reports for delay in compute_delays(report["searchable"], due, published_revs)
        ]
    accepted_delays = sorted(value for value in accepted if value is not None)
    searchable_delays = sorted(value for value in searchable if value is not None)
    return PropagationResult(
        accepted_delays,
        searchable_delays,
        len(accepted) - len(accepted_delays),
        len(searchable) - len(searchable_delays),
        sum(map(len, due.values())) / elapsed_s,
        cpu_seconds,
    )


def benchmark_quota_flood(
    nodes: int = 8, seconds: float = 20.0, quota_per_minute: int = 60, factor: int = 100
) -> Iterator[BenchmarkResult]:
    """Measure the effect on other members of one that publishes at 100 times its quota."""
    policy = {"quota_active_heads_per_minute": quota_per_minute}
    rate = (nodes - 1) * quota_per_minute / 60 / 2
    unflooded = measure_propagation(set_stock, rate, nodes, seconds, flood=QuotaFlood(0.0), policy=policy)
    flood = QuotaFlood(factor * quota_per_minute / 60)
    flooded = measure_propagation(set_stock, rate, nodes, seconds, flood=flood, policy=policy)
    params = {
        "nodes": nodes,
        "target/s": rate,
        "flood/s": round(flood.sent / seconds, 1),
        "load": round(os.getloadavg()[0], 1),
    }
    for fraction, name in ((0.5, "p50"), (0.99, "p99")):
        baseline = quantile(unflooded.accepted, fraction) * 1000
        value = quantile(flooded.accepted, fraction) * 1000
        yield BenchmarkResult(
            f"other members' heads during a flood, {name}", value, "ms", baseline, "ms without the flood", params
        )
    yield BenchmarkResult("  lost", flooded.lost, f"of {flooded.lost + len(flooded.accepted)}", None, "", params)


def compute_delays(
    observations: Iterable[Observation],
    due: dict[str, list[float]],
    published_revs: dict[str, list[int]],
    excluded_author: str = "",
) -> Iterator[float | None]:
    """Yield the delay until this node had each publication or a later one, or None if it never did."""
    by_author: dict[str, list[tuple[int, float]]] = {}
    for author, rev, seen_at in observations:
        by_author.setdefault(author, []).append((rev, seen_at))
    for author, times in due.items():
        if author == excluded_author:
            continue
        # Only the author's last heads were measured; earlier ones come from setup.
        revs = published_revs[author][len(published_revs[author]) - len(times) :]
        arrivals = sorted(by_author.get(author, []))
        for rev, time_due in zip(revs, times, strict=True):
            arrival_times = [seen_at for other, seen_at in arrivals if other >= rev]
            yield min(arrival_times) - time_due if arrival_times else None


def quantile(sorted_values: list[float], fraction: float) -> float:
    """Return the value at the given quantile, or NaN if there are no values."""
    return (
        sorted_values[min(len(sorted_values) - 1, int(fraction * len(sorted_values)))]
        if sorted_values
        else float("nan")
    )


def delay_results(label: str, values: list[float], lost: int, params: dict[str, Any]) -> Iterator[BenchmarkResult]:
    """Yield the p50, p99 and loss count of the delays."""
    yield BenchmarkResult(f"{label}, p50", quantile(values, 0.5) * 1000, "ms", None, "", params)
    yield BenchmarkResult("  p99", quantile(values, 0.99) * 1000, "ms", None, "", params)
    yield BenchmarkResult("  lost", lost, "of " + str(lost + len(values)), None, "", params)


def benchmark_propagation(
    nodes: int = NODES, seconds: float = SECONDS, heads_per_second: float = 200, commits_per_second: float = 50
) -> Iterator[BenchmarkResult]:
    """Measure the time until all nodes have accepted a head and indexed a commit."""
    for label, operation, rate in (
        ("heads", set_stock, heads_per_second),
        ("commits", change_listing, commits_per_second),
    ):
        result = measure_propagation(operation, rate, nodes, seconds)
        params = {
            "nodes": nodes,
            "target/s": rate,
            "published/s": round(result.rate, 1),
            "cpu ms/publication/node": round(
                1000 * result.cpu_seconds / nodes / max(1, len(result.accepted) // (nodes - 1)), 2
            ),
            "load": round(os.getloadavg()[0], 1),
        }
        yield from delay_results(f"{label} accepted on all nodes", result.accepted, result.lost, params)
        if operation is change_listing:
            yield from delay_results(f"{label} searchable on all nodes", result.searchable, result.unsearchable, params)
