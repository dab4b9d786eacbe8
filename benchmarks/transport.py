"""Measure what encryption and circuit relays cost, against a git revision whose connections are not encrypted.

The nodes are processes on loopback, each running its own version. The runs are interleaved, so that a change in the
machine's speed affects all variants alike.
"""

from __future__ import annotations

import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from benchmarks.coop_builder import find_free_ports
from benchmarks.results import BenchmarkResult
from benchmarks.worker import read_listing_batches, write_listing_batches
from coopnode.common import config
from tests.e2e.fault_proxy import LinkConditions, ProxyNetwork
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_until

ROOT = Path(__file__).resolve().parents[1]
UNENCRYPTED_REVISION = "6ff9f7de"
"""The last commit before the encrypted channel."""
ROUND_TRIP_S = 0.5
"""Long enough that the nodes' own work is a small fraction of it."""
RECONNECTS = 3
TIMEOUT_S = 600
BEHIND_NAT = {"host": "0.0.0.0"}
"""Without a `public_url`, such a node advertises no address."""


@dataclass(frozen=True, slots=True)
class FollowerTimes:
    """Seconds since a follower's start."""

    connected_s: float
    caught_up_s: float
    searchable_s: float


class BenchmarkCoop:
    """A running author and a stopped follower, both from *checkout*. *stack* stops and deletes them."""

    def __init__(
        self, stack: ExitStack, checkout: Path, *, is_relayed: bool = False, network: ProxyNetwork | None = None
    ) -> None:
        """With *is_relayed*, the author is behind NAT too. With *network*, it is behind one of its proxies."""
        self._stack, self._checkout, self._is_relayed = stack, checkout, is_relayed
        self._base = _create_directory(stack)
        self._prefix = ["env", f"--chdir={checkout}", f"PYTHONPATH={checkout}"]
        (port,) = find_free_ports(1)
        if is_relayed:
            # A light replica has no listings, so the follower cannot get them from the relay itself.
            shops = [self._create_node("relay", port=port, replica="light"), self._create_node("author", **BEHIND_NAT)]
        else:
            url = "" if network is None else network.add_proxy("author", lambda: ("127.0.0.1", port))
            shops = [self._create_node("author", port=port, public_url=url)]
        self._author, self._follower = shops[-1], self._create_node("follower", **BEHIND_NAT)
        shops.append(self._follower)
        start_all(shops)
        create_coop(shops)
        self._author_id = self._author.rpc("status")["member"]
        wait_until(
            lambda: (
                any(peer["member"] == self._author_id for peer in self._follower.rpc("peers")["peers"])
                and len({shop.rpc("status")["frontier"] for shop in shops}) == 1
            ),
            "the follower to meet the author",
        )
        self._follower.stop()
        shutil.copytree(self._follower.home, self._base / "empty")

    def publish(self, listings: Path) -> None:
        """Publish the listings in a file from `write_listing_batches`."""
        self._author.rpc("import.begin")
        for rows in read_listing_batches(listings):
            self._author.rpc("import.add_rows", rows=rows)
        self._author.rpc("import.finish")
        wait_until(lambda: self._author.rpc("status")["runtime"]["is_searchable"], "the author's index", TIMEOUT_S)

    def reset_follower(self) -> None:
        """Return the follower to its state before anything was published."""
        shutil.rmtree(self._follower.home)
        shutil.copytree(self._base / "empty", self._follower.home)

    def run_follower(self, count: int) -> FollowerTimes:
        """Run the follower until it has *count* listings."""
        script = [sys.executable, "-P", str(ROOT / "benchmarks" / "timed_follower.py")]
        command = [*self._prefix, *script, str(self._follower.home), self._author_id, str(count)]
        report = json.loads(subprocess.check_output(command, timeout=TIMEOUT_S))
        if report.pop("is_relayed") != self._is_relayed:
            raise RuntimeError("the follower did not take the path that was to be measured")
        if not Path(report.pop("package")).is_relative_to(self._checkout):
            raise RuntimeError(f"the follower did not run the code in {self._checkout}")
        return FollowerTimes(**report)

    def _create_node(self, name: str, **settings: str | int) -> ShopProcess:
        shop = ShopProcess(self._base / name)
        shop.command_prefix = self._prefix
        # Each version writes its own settings file, since it rejects settings that it does not know.
        init = [sys.executable, "-m", "benchmarks.worker", "init", str(shop.home), name]
        subprocess.run([*self._prefix, *init], check=True)
        for setting, value in settings.items():
            config.update_setting(shop.home / "config.toml", setting, value)
        self._stack.callback(shop.kill)
        return shop


def benchmark_transport(count: int, repetitions: int, revision: str) -> Iterator[BenchmarkResult]:
    """Compare cold replication of *count* listings, and a reconnect, between the working tree and *revision*."""
    with ExitStack() as stack:
        baseline = _create_directory(stack)
        archive = subprocess.check_output(["git", "archive", revision, "coopnode", "benchmarks"], cwd=ROOT)
        subprocess.run(["tar", "--extract", "--directory", str(baseline)], input=archive, check=True)
        yield from _compare_replication(baseline, f"at {revision}", count, repetitions)
        before, after = _count_round_trips(baseline), _count_round_trips(ROOT)
        yield BenchmarkResult("reconnect until caught up", after, "round trips", before, f"at {revision}", {})


def _compare_replication(baseline: Path, label: str, count: int, repetitions: int) -> Iterator[BenchmarkResult]:
    with ExitStack() as stack:
        listings = _create_directory(stack) / "listings"
        write_listing_batches(listings, count, seed=7)
        coops = {
            "unencrypted": BenchmarkCoop(stack, baseline),
            "encrypted": BenchmarkCoop(stack, ROOT),
            "through a relay": BenchmarkCoop(stack, ROOT, is_relayed=True),
        }
        for coop in coops.values():
            coop.publish(listings)
        runs: dict[str, list[FollowerTimes]] = {name: [] for name in coops}
        order = list(coops)
        for _ in range(repetitions):
            for name in order:
                coops[name].reset_follower()
                runs[name].append(coops[name].run_follower(count))
            order.append(order.pop(0))
    rates = {name: [count / (run.searchable_s - run.connected_s) for run in runs[name]] for name in runs}
    connect_s = {name: statistics.median(run.connected_s for run in runs[name]) for name in runs}
    for name, values in rates.items():
        params = {
            "listings": count,
            "runs": repetitions,
            "slowest": round(min(values)),
            "fastest": round(max(values)),
            "load": round(os.getloadavg()[0], 1),
        }
        reference = None if name == "unencrypted" else statistics.median(rates["unencrypted"])
        yield BenchmarkResult(
            f"cold replication, {name}", statistics.median(values), "listings/s", reference, label, params
        )
        yield BenchmarkResult("  time to connect, not included", 1_000 * connect_s[name], "ms", None, "", {})


def _count_round_trips(checkout: Path) -> float:
    """Return the time that a restarted node takes to catch up, in round trips. TCP's own handshake is not delayed."""
    with ProxyNetwork() as network, ExitStack() as stack:
        coop = BenchmarkCoop(stack, checkout, network=network)
        network.conditions = LinkConditions(delay_s=ROUND_TRIP_S / 2)
        return min(coop.run_follower(0).caught_up_s for _ in range(RECONNECTS)) / ROUND_TRIP_S


def _create_directory(stack: ExitStack) -> Path:
    return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coopnode-bench-"))).resolve()
