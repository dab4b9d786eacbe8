"""Soak test: run node processes under steady load and check that their resource use stays flat.

Samples memory, open files, the write-ahead log and disk use. Orders, votes and room messages are kept forever, so disk
growth is reported alongside the work done. One node restarts periodically to force reconnections and is measured from
its last start. Another runs with `small_caches`, to tell a leak from a cache that is still filling.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import linear_regression, median
from typing import Any

from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_until
from tests.faults.suite import GuaranteeResult, SuiteBudget

NAMES = ("ash", "birch", "cedar", "elm")
SMALL_CACHE_NODE = "cedar"
"""This node is never restarted and is not in the goal room."""
LISTING_COUNT = 200
RESTART_EVERY = 40
"""Rounds between restarts of the last node."""
PAUSE_S = 0.1
"""Pause after each round, to keep the load moderate."""
WARMUP_SHARE = 0.4
"""Share of the run in which growth is expected while caches fill and code loads."""
MAX_WAL_BYTES = 64 * 1024 * 1024 + 1024 * 1024
"""SQLite's `journal_size_limit` plus one transaction."""


@dataclass(frozen=True, slots=True)
class GrowthLimit:
    """How much a metric may grow between the warm-up and the end."""

    unit: str
    share: float
    slack: float
    """Absolute allowance for noise, in addition to `share`."""


GROWTH_LIMITS = {
    "memory": GrowthLimit("MB", 0.08, 6.0),
    "open files": GrowthLimit("", 0.0, 12.0),
}


@dataclass(slots=True)
class ResourceHistory:
    """Resource samples of one process."""

    name: str
    at_s: list[float] = field(default_factory=list)
    series: dict[str, list[float]] = field(default_factory=dict)

    def add(self, at_s: float, sample: dict[str, float]) -> None:
        self.at_s.append(at_s)
        for kind, value in sample.items():
            self.series.setdefault(kind, []).append(value)

    def get_steady_samples(self, kind: str) -> tuple[list[float], list[float]]:
        """Return the times and values after the warm-up."""
        first = int(len(self.at_s) * WARMUP_SHARE)
        return self.at_s[first:], self.series[kind][first:]

    def get_hourly_slope(self, kind: str) -> float:
        """Return a metric's growth per hour, or 0 if there are too few samples."""
        times, values = self.get_steady_samples(kind)
        return linear_regression(times, values).slope * 3_600 if len(set(times)) > 1 else 0.0

    def get_growth(self, kind: str) -> tuple[float, float]:
        """Return the medians of the first and last thirds after the warm-up."""
        _, values = self.get_steady_samples(kind)
        third = max(1, len(values) // 3)
        return median(values[:third]), median(values[-third:])


def find_leaks(histories: Sequence[ResourceHistory]) -> list[str]:
    """Return a message for each metric that grew beyond its limit."""
    leaks = []
    for history in histories:
        for kind, bound in GROWTH_LIMITS.items():
            before, after = history.get_growth(kind)
            if after > before * (1 + bound.share) + bound.slack:
                leaks.append(
                    f"{history.name}: {kind} grew from {before:.0f} to {after:.0f} {bound.unit}".rstrip()
                    + f", {history.get_hourly_slope(kind):+.0f} per hour"
                )
        if max(history.series["log"]) > MAX_WAL_BYTES / 1e6:
            leaks.append(f"{history.name}: the write-ahead log grew to {max(history.series['log']):.0f} MB")
    return leaks


def sample_resources(pid: int | str, home: Path) -> dict[str, float]:
    """Return a node's memory, WAL and disk use in MB, and its number of open files. Linux only."""
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    files = len(list(Path(f"/proc/{pid}/fd").iterdir()))
    sizes = [(path.name, _size(path)) for path in home.rglob("*")]
    logs = sum(size for name, size in sizes if name.endswith("-wal"))
    return {
        "memory": pages * os.sysconf("SC_PAGE_SIZE") / 1e6,
        "open files": files,
        "log": logs / 1e6,
        "disk": sum(size for name, size in sizes if not name.endswith(("-wal", "log.txt"))) / 1e6,
    }


def _size(path: Path) -> int:
    try:
        return path.stat().st_size if path.is_file() else 0
    except FileNotFoundError:  # The WAL was checkpointed and removed meanwhile.
        return 0


class SoakWorkload:
    """Everyday member activity, in rounds."""

    def __init__(self, shops: list[ShopProcess]) -> None:
        self.shops = shops
        self.rounds = self.restarts = 0
        self.counts: dict[str, int] = {}
        self._ids = {shop.home.name: shop.rpc("status")["member"] for shop in shops}
        self._room = self._open_room()
        self._poll = ""

    def _open_room(self) -> str:
        room: str = self.shops[0].rpc("room.create", title="Halve our energy bill", invite=["birch"])["room"]
        wait_until(lambda: self.shops[1].rpc("room.list")["rooms"], "the invitee to receive the goal room")
        return room

    def run_round(self) -> None:
        """Run one round of edits, searches, orders, votes and room messages, rotating the members."""
        self.rounds += 1
        turn = self.rounds
        stable = self.shops[:-1]
        seller = stable[turn % len(stable)]
        buyer = stable[(turn + 1) % len(stable)]
        sku = f"a{turn % LISTING_COUNT}"
        quantity_milli = (50 + turn % 50) * 1_000
        self._run_counted("edits", lambda: seller.rpc("stock.set", sku=sku, quantity_milli=quantity_milli))
        self._run_counted(
            "searches", lambda: [buyer.get(f"/api/v1/listings?q={word}") for word in ("oak", f"a{turn % 90}")]
        )
        if turn % 5 == 0:
            price_limit = {"max_total_minor": 1_000, "currency": "EUR"}
            items = [[sku, 1]]
            member = self._ids[seller.home.name]
            customer = {"name": "Buyer"}
            self._run_counted(
                "orders",
                lambda: buyer.rpc("order.buy", member=member, items=items, customer=customer, price_limit=price_limit),
            )
        if turn % 4 == 0:
            fields = {"text": f"What we know after {turn} rounds."}
            self._run_counted(
                "words",
                lambda: self.shops[0].rpc("room.perform_action", room=self._room, action="comment", data=fields),
            )
        if turn % 30 == 1:
            self._run_counted("votes", lambda: self._vote(turn))
        if turn % RESTART_EVERY == 0:
            self.shops[-1].stop()
            self.shops[-1].start()
            self.restarts += 1

    def _vote(self, turn: int) -> None:
        poll = self.shops[0].rpc("vote.propose", title=f"Question {turn}", window_ms=8_000)["id"]
        wait_until(lambda: self.shops[0].rpc("vote.show", proposal=poll)["state"] == "open", "the vote to be open")
        self.shops[0].rpc("vote.cast", proposal=poll, choice="yes")

    def _run_counted(self, label: str, action: Callable[[], Any]) -> None:
        action()
        self.counts[label] = self.counts.get(label, 0) + 1


def start_coop(directory: Path, names: Sequence[str]) -> Iterator[list[ShopProcess]]:
    """Yield the running nodes of a new co-op with stock, and kill them afterwards."""
    shops = [ShopProcess.create(directory, name) for name in names]
    for shop in shops:
        if shop.home.name == SMALL_CACHE_NODE:
            shop.module = "tests.faults.small_caches"
    try:
        start_all(shops)
        create_coop(shops)
        for shop in shops[:-1]:
            for number in range(LISTING_COUNT):
                listing = {"title": f"Article a{number} of oak", "price_minor": 150, "currency": "EUR", "tax_bp": 0}
                shop.rpc("stock.add", sku=f"a{number}", listing=listing, quantity_milli=50_000)
        yield shops
    finally:
        for shop in shops:
            shop.kill()


def run_soak(shops: list[ShopProcess], seconds: float) -> tuple[SoakWorkload, list[ResourceHistory]]:
    """Run the workload for `seconds`, sampling each node after every round."""
    workload = SoakWorkload(shops)
    histories = {shop: ResourceHistory(shop.home.name) for shop in shops}
    started = time.monotonic()
    while (now := time.monotonic() - started) < seconds:
        before = workload.restarts
        workload.run_round()
        if workload.restarts > before:
            histories[shops[-1]] = ResourceHistory(shops[-1].home.name)
        for shop, node_history in histories.items():
            assert shop.process is not None
            node_history.add(now, sample_resources(shop.process.pid, shop.home))
        time.sleep(PAUSE_S)
    return workload, [history for history in histories.values() if len(history.at_s) >= RESTART_EVERY // 2]


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Soak four nodes for the time budget."""
    for shops in start_coop(budget.folder, NAMES):
        workload, histories = run_soak(shops, budget.seconds)
    leaks = find_leaks(histories)
    growth = {
        kind: max(
            (after - before for before, after in (history.get_growth(kind) for history in histories)), default=0.0
        )
        for kind in (*GROWTH_LIMITS, "disk")
    }
    slopes = {
        f"{history.name} {kind}": history.get_hourly_slope(kind) for history in histories for kind in history.series
    }
    log_mb = max((max(history.series["log"]) for history in histories), default=0.0)
    small_cache_slope = next(
        (history.get_hourly_slope("memory") for history in histories if history.name == SMALL_CACHE_NODE), 0.0
    )
    kb_per_round = small_cache_slope * 1_000 * budget.seconds / 3_600 / workload.rounds
    activity = ", ".join(f"{count} {label}" for label, count in workload.counts.items())
    return [
        GuaranteeResult(
            "resource use of real nodes stays flat",
            "flat memory and open files, bounded disk and write-ahead log",
            f"{len(NAMES)} nodes, {budget.seconds / 60:.1f} min, {activity}, {workload.restarts} restarts: "
            f"after the warm-up at most {growth['memory']:+.1f} MB of memory, {growth['open files']:+.0f} files "
            f"and {growth['disk']:+.1f} MB of disk; WAL {log_mb:.0f} MB; with small caches {kb_per_round:+.1f} "
            "kB per round",
            not leaks and bool(histories),
            {**slopes, "rounds": workload.rounds, "cramped kB a round": kb_per_round},
            tuple(leaks),
        )
    ]
