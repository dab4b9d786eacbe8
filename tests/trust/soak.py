"""Do real nodes stay as small as they were? Some live a steady life as processes, and each is weighed again and again.

Weighs memory, open files, the write-ahead log and the data folder. Whatever grows is named, with its process. A history
does grow: orders, votes and talk are kept for ever, so disk is held against what was done. One node is restarted now
and then, so that the others lose links and find them again; it is weighed from its last start on. Another one has
small caches (`cramped`), so that what is left of its growth tells a leak from a cache that is still filling.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import linear_regression, median
from typing import Any

from tests.e2e.shops import Shop, found_quickly, start_all, until
from tests.trust.parts import Allowance, Figure

NAMES = ("ash", "birch", "cedar", "elm")
CRAMPED = "cedar"
"""Is never restarted, and in no goal room."""
ARTICLES = 200
RESTART_EVERY = 40
"""Rounds from one restart of the last node to the next."""
PAUSE_S = 0.1
"""After each round: a steady life, not a flood."""
WARM = 0.4
"""Share of the time in which a node may still grow: caches fill, code is loaded."""
MAX_LOG = 64 * 1024 * 1024 + 1024 * 1024
"""What SQLite keeps of the write-ahead log at most (`journal_size_limit`), and a transaction."""


@dataclass(frozen=True, slots=True)
class Bound:
    """How much a weight may grow from the middle of a soak to its end."""

    unit: str
    share: float
    more: float
    """Besides the share: what is noise."""


BOUNDS = {
    "memory": Bound("MB", 0.08, 6.0),
    "open files": Bound("", 0.0, 12.0),
}


@dataclass(slots=True)
class Weights:
    """What one process weighed, sample after sample."""

    name: str
    at_s: list[float] = field(default_factory=list)
    kinds: dict[str, list[float]] = field(default_factory=dict)

    def add(self, at_s: float, found: dict[str, float]) -> None:
        """Keep a sample."""
        self.at_s.append(at_s)
        for kind, value in found.items():
            self.kinds.setdefault(kind, []).append(value)

    def warm(self, kind: str) -> tuple[list[float], list[float]]:
        """Return the times and values after the warm-up."""
        first = int(len(self.at_s) * WARM)
        return self.at_s[first:], self.kinds[kind][first:]

    def slope(self, kind: str) -> float:
        """Return by how much a weight grows in an hour; 0 of too few samples."""
        times, values = self.warm(kind)
        return linear_regression(times, values).slope * 3_600 if len(set(times)) > 1 else 0.0

    def growth(self, kind: str) -> tuple[float, float]:
        """Return the median of the first and of the last third after the warm-up."""
        _, values = self.warm(kind)
        third = max(1, len(values) // 3)
        return median(values[:third]), median(values[-third:])


def grown(weighed: Sequence[Weights]) -> list[str]:
    """Return a sentence for each process that has grown beyond its bound."""
    found = []
    for one in weighed:
        for kind, bound in BOUNDS.items():
            before, after = one.growth(kind)
            if after > before * (1 + bound.share) + bound.more:
                found.append(
                    f"{one.name}: {kind} grew from {before:.0f} to {after:.0f} {bound.unit}".rstrip()
                    + f", {one.slope(kind):+.0f} an hour"
                )
        if max(one.kinds["log"]) > MAX_LOG / 1e6:
            found.append(f"{one.name}: the write-ahead log grew to {max(one.kinds['log']):.0f} MB")
    return found


def weigh(pid: int | str, home: Path) -> dict[str, float]:
    """Return memory, log and disk of a node in MB, and how many files it has open. Linux alone."""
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
    except FileNotFoundError:  # a log that was folded in meanwhile
        return 0


class Life:
    """What members do all day, round after round."""

    def __init__(self, shops: list[Shop]) -> None:
        self.shops = shops
        self.rounds = self.restarts = 0
        self.done: dict[str, int] = {}
        self._ids = {shop.home.name: shop.op("status")["member"] for shop in shops}
        self._room = self._open_room()
        self._poll = ""

    def _open_room(self) -> str:
        room: str = self.shops[0].op("room.open", title="Halve our energy bill", invite=["birch"])["room"]
        until(lambda: self.shops[1].op("room.list")["rooms"], "the goal room to be with the other")
        return room

    def round(self) -> None:
        """Publish, search, order, vote and talk once, each by another member than before."""
        self.rounds += 1
        turn = self.rounds
        staying = self.shops[:-1]
        seller, buyer = staying[turn % len(staying)], staying[(turn + 1) % len(staying)]
        sku, quantity_milli = f"a{turn % ARTICLES}", (50 + turn % 50) * 1_000
        self._do("edits", lambda: seller.op("stock.set", sku=sku, quantity_milli=quantity_milli))
        self._do("searches", lambda: [buyer.get(f"/api/v1/listings?q={word}") for word in ("oak", f"a{turn % 90}")])
        if turn % 5 == 0:
            agreed = {"most_minor": 1_000, "currency": "EUR"}
            items = [[sku, 1]]
            member, person = self._ids[seller.home.name], {"name": "Buyer"}
            self._do("orders", lambda: buyer.op("order.buy", member=member, items=items, person=person, agreed=agreed))
        if turn % 4 == 0:
            said = {"text": f"What we know after {turn} rounds."}
            self._do("words", lambda: self.shops[0].op("room.do", room=self._room, act="say", said=said))
        if turn % 30 == 1:
            self._do("votes", lambda: self._vote(turn))
        if turn % RESTART_EVERY == 0:
            self.shops[-1].stop()
            self.shops[-1].start()
            self.restarts += 1

    def _vote(self, turn: int) -> None:
        poll = self.shops[0].op("vote.propose", title=f"Question {turn}", window_ms=8_000)["id"]
        until(lambda: self.shops[0].op("vote.show", proposal=poll)["state"] == "open", "the vote to be open")
        self.shops[0].op("vote.cast", proposal=poll, choice="yes")

    def _do(self, what: str, act: Callable[[], Any]) -> None:
        act()
        self.done[what] = self.done.get(what, 0) + 1


def settle(folder: Path, names: Sequence[str]) -> Iterator[list[Shop]]:
    """Yield members of one co-op with their stock, and end them whatever happens."""
    shops = [Shop.quick(folder, name) for name in names]
    for shop in shops:
        if shop.home.name == CRAMPED:
            shop.module = "tests.trust.cramped"
    try:
        start_all(shops)
        found_quickly(shops)
        for shop in shops[:-1]:
            for number in range(ARTICLES):
                listing = {"title": f"Article a{number} of oak", "price_minor": 150, "currency": "EUR", "tax_bp": 0}
                shop.op("stock.add", sku=f"a{number}", listing=listing, quantity_milli=50_000)
        yield shops
    finally:
        for shop in shops:
            shop.kill()


def live(shops: list[Shop], seconds: float) -> tuple[Life, list[Weights]]:
    """Let members live for so long, and weigh their nodes after each round."""
    life = Life(shops)
    weighed = {shop: Weights(shop.home.name) for shop in shops}
    began = time.monotonic()
    while (now := time.monotonic() - began) < seconds:
        before = life.restarts
        life.round()
        if life.restarts > before:
            weighed[shops[-1]] = Weights(shops[-1].home.name)
        for shop, weights in weighed.items():
            assert shop.process is not None
            weights.add(now, weigh(shop.process.pid, shop.home))
        time.sleep(PAUSE_S)
    return life, [one for one in weighed.values() if len(one.at_s) >= RESTART_EVERY // 2]


def run(allowance: Allowance) -> list[Figure]:
    """Let four nodes live for the time that there is."""
    for shops in settle(allowance.folder, NAMES):
        life, weighed = live(shops, allowance.seconds)
    wrong = grown(weighed)
    grew = {
        kind: max((after - before for before, after in (one.growth(kind) for one in weighed)), default=0.0)
        for kind in (*BOUNDS, "disk")
    }
    slopes = {f"{one.name} {kind}": one.slope(kind) for one in weighed for kind in one.kinds}
    log_mb = max((max(one.kinds["log"]) for one in weighed), default=0.0)
    cramped = next((one.slope("memory") for one in weighed if one.name == CRAMPED), 0.0)
    left_kb = cramped * 1_000 * allowance.seconds / 3_600 / life.rounds
    done = ", ".join(f"{count} {what}" for what, count in life.done.items())
    return [
        Figure(
            "real nodes stay as small as they were",
            "flat memory and open files, bounded disk and write-ahead log",
            f"{len(NAMES)} nodes, {allowance.seconds / 60:.1f} min, {done}, {life.restarts} restarts: after"
            f" the warm-up at most {grew['memory']:+.1f} MB of memory, {grew['open files']:+.0f} files and"
            f" {grew['disk']:+.1f} MB of disk; log {log_mb:.0f} MB; with small caches {left_kb:+.1f} kB a round",
            not wrong and bool(weighed),
            {**slopes, "rounds": life.rounds, "cramped kB a round": left_kb},
            tuple(wrong),
        )
    ]
