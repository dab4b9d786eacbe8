"""Kills nodes with SIGKILL at every fsync, every rename and every send, and looks at what is left.

Each piece of work is done once to count its points, then once for each of them, from the same folders.
"""

from __future__ import annotations

import json
import os
import random
import shutil
import signal
import sys
import time
import traceback
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from coopnode.store import Store
from protocol.items import Item, ItemKind
from tests.node.trade.markets import Market
from tests.trust import working
from tests.trust.parts import Allowance, Figure
from tests.trust.processes import kill_processes
from tests.trust.watching import Promises, Recorder, build, read_log, run_watched
from tests.trust.working import Said

HEAD = "head"
WANTED = 500


def run(allowance: Allowance) -> list[Figure]:
    """Kill at as many points as there is time for; a quarter of it goes to nodes that are processes of their own."""
    by_hand = run_cores(replace(allowance, seconds=allowance.seconds * 3 / 4))
    recorder = build(allowance.folder)
    deaths, wrong = kill_processes(allowance.folder, recorder, allowance.seconds / 4, allowance.seed)
    return [
        by_hand,
        Figure(
            "a process that is killed while others talk to it loses nothing either",
            "0 lost",
            f"{len(wrong)} lost in {deaths} lives",
            not wrong and deaths > 0,
            {"killed": deaths, "broken": len(wrong)},
            tuple(wrong[:20]),
        ),
    ]


def run_cores(allowance: Allowance, most: int = 1_000_000, twin: str = "") -> Figure:
    """Kill nodes that are carried by hand, at each point that they have. The *twin* "late" does without a defence."""
    found = json.loads(
        run_watched("tests.trust.crashes", str(allowance.seconds), str(allowance.seed), str(most), twin or "-")
    )
    killed, points, writes, wrong = (found[name] for name in ("killed", "points", "writes", "wrong"))
    return Figure(
        "a node that is killed loses nothing that it has acknowledged, uses no version twice, and goes on",
        f"0 broken at {WANTED} points or more",
        f"{len(wrong)} broken at {killed} points; there are {points} fsyncs and sends, {writes} writes",
        not wrong and killed > 0,
        {"killed": killed, "points": points, "writes": writes, "broken": len(wrong)},
        tuple(wrong[:20]),
        killed / WANTED,
    )


class Point(NamedTuple):
    """Where to kill: at a piece of work's n-th fsync, rename or send, or at its n-th write. Zero is never."""

    work: str
    kill_at: int = 0
    kill_write: int = 0


def sweep(place: Path, seconds: float, seed: int, most: int, twin: str) -> dict[str, object]:
    """Try points in a random order until the time is over; the recorder is loaded into this process.

    All fsyncs and sends come first, then the writes between them, at which a transaction is half in the file.
    """
    recorder, base = Recorder(), place / "base"
    apart(lambda: working.found(base), place)
    points, writes = [], []
    for name in working.WORK:
        _kill(recorder, place, Point(name), twin)
        seen, written = json.loads((place / "seen").read_text())
        points += [Point(name, kill_at=number + 1) for number in range(seen)]
        writes += [Point(name, kill_write=number + 1) for number in range(written)]
    dice = random.Random(seed)
    every = dice.sample(points, len(points)) + dice.sample(writes, len(writes))
    end, killed, wrong = time.monotonic() + seconds, 0, []
    for point in every[:most]:
        if time.monotonic() > end:
            break
        killed += _kill(recorder, place, point, twin) == signal.SIGKILL
        wrong += [f"{point}: {one}" for one in judge(lambda: look(place), place)]
    return {"killed": killed, "points": len(points), "writes": len(writes), "wrong": wrong}


def _kill(recorder: Recorder, place: Path, point: Point, twin: str) -> int:
    """Work from the same beginning up to a point; return how the process ended."""
    shutil.rmtree(place / "life", ignore_errors=True)
    shutil.copytree(place / "base", place / "life")
    status = apart(lambda: _work(recorder, place, point, twin), place)
    if status not in (0, signal.SIGKILL):
        raise RuntimeError((place / "error").read_text())
    return status


def judge(look: Callable[[], list[str]], place: Path) -> list[str]:
    """Look at what is left in a process of its own; return what is wrong."""
    told = place / "wrong"
    if apart(lambda: told.write_text(json.dumps(look())), place):
        return [(place / "error").read_text()]
    wrong: list[str] = json.loads(told.read_text())
    return wrong


def apart(work: Callable[[], object], place: Path) -> int:
    """Do something in a process of its own, a copy of this one; return how it ended (0: well)."""
    child = os.fork()
    if child == 0:
        try:
            work()
            os._exit(0)
        except BaseException:
            (place / "error").write_text(traceback.format_exc())
            os._exit(1)
    return os.waitpid(child, 0)[1]


def watched(recorder: Recorder, place: Path) -> Market:
    """Start the nodes of a folder whose sends are seen by the recorder."""
    market = working.opened(place / "life", 1)
    for one in working.MEMBERS:
        market.net.meet(one)

    def carry(source: str, target: str, item: Item) -> bool:
        recorder.send()
        if item.kind is ItemKind.HEAD:
            recorder.say(HEAD, item.data.hex(), "-")
        return False

    def bring(source: str, target: str) -> bool:
        recorder.send()
        return False

    market.net.is_lost, market.post.is_lost = carry, bring
    return market


def _work(recorder: Recorder, place: Path, point: Point, twin: str) -> None:
    """Do a piece of work until the end comes; without one, write down how many points it has."""
    log = place / "log"
    log.unlink(missing_ok=True)
    market = watched(recorder, place)
    if twin == "late":
        _commit_late()
    recorder.begin(place / "life", log, kill_at=point.kill_at, kill_write=point.kill_write)
    working.WORK[point.work](market)
    (place / "seen").write_text(json.dumps(recorder.seen))


def _commit_late() -> None:
    """Take the defence away: from now on nodes say that things are on the disk, and put them there at the end."""

    def transact(self: Store, work: Callable[[], Any]) -> Any:
        if not self._writer.connection.in_transaction:
            self._writer.connection.execute("BEGIN")
        return work()

    def read(self: Store, function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        return function(self._writer, *args, **kwargs)

    changed: Any = Store
    changed._transact, changed.read = transact, read


def look(place: Path) -> list[str]:
    """Compare what is left with what was promised, then go on with it."""
    promises, said = Promises(), Said()
    for line in read_log(place / "log"):
        if line.path.startswith(HEAD):
            said.hear(bytes.fromhex(line.path.split()[1]))
        elif line.what == "m":
            promises.hear(line.path)
    return promises.broken(place / "life") + working.goes_on(place / "life", 2, said)


if __name__ == "__main__":
    print(json.dumps(sweep(Path(sys.argv[1]), float(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]), sys.argv[5])))
