"""Lets the disk answer one read, write, fsync or rename with an I/O error, and looks at what the nodes make of it.

The same work and the same points as in `crashes`. The thing to understand: here the process lives on, with all that it
remembers of a transaction that has failed. So the nodes first go on as they are, and only then start again.
"""

from __future__ import annotations

import errno
import json
import random
import re
import shutil
import sys
import time
from pathlib import Path

from coopnode.errors import NodeError
from coopnode.store import StoreError
from tests.trust import working
from tests.trust.crashes import HEAD, apart, judge, look, watched
from tests.trust.parts import Allowance, Figure
from tests.trust.watching import Recorder, read_log, run_watched
from tests.trust.working import Said

WANTED = 500
_NAMED = re.compile("The disk fails|is damaged")
"""SQLite calls a database damaged of which a page cannot be read."""


def run(allowance: Allowance, most: int = 1_000_000) -> list[Figure]:
    """Fail at as many points as there is time for."""
    found = json.loads(run_watched("tests.trust.failing", str(allowance.seconds), str(allowance.seed), str(most)))
    wrong = found.pop("wrong")
    return [
        Figure(
            "an I/O error is named, loses nothing that was acknowledged, and the node goes on",
            f"0 broken at {WANTED} points or more",
            f"{len(wrong)} broken at {found['tried']} of {found['points']} points; {found['named']} ended the work",
            not wrong and found["named"] > 0,
            found,
            tuple(wrong[:20]),
            found["tried"] / WANTED,
        )
    ]


def sweep(place: Path, seconds: float, seed: int, most: int) -> dict[str, object]:
    """Try points by chance, of each piece of work in turn; the recorder is loaded into this process."""
    recorder, dice = Recorder(), random.Random(seed)
    apart(lambda: working.found(place / "base"), place)
    points, wrong = [], []
    for name in working.WORK:
        wrong += _try(recorder, place, name, 0)
        count, _ = json.loads((place / "seen").read_text())
        points += [(turn, name, at) for turn, at in enumerate(dice.sample(range(1, count + 1), count))]
    end, tried, named = time.monotonic() + seconds, 0, 0
    for _, name, at in sorted(points)[:most]:
        if time.monotonic() > end:
            break
        wrong += _try(recorder, place, name, at)
        tried, named = tried + 1, named + json.loads((place / "seen").read_text())[1]
    return {"points": len(points), "tried": tried, "named": named, "wrong": wrong}


def _try(recorder: Recorder, place: Path, name: str, at: int) -> list[str]:
    shutil.rmtree(place / "life", ignore_errors=True)
    shutil.copytree(place / "base", place / "life")
    (place / "log").unlink(missing_ok=True)
    wrong = judge(lambda: _work(recorder, place, name, at), place) or judge(lambda: look(place), place)
    return [f"{name} at {at}: {one}" for one in wrong]


def _work(recorder: Recorder, place: Path, name: str, at: int) -> list[str]:
    """Work until the disk fails, and go on; return what is wrong."""
    market, is_named = watched(recorder, place), False
    recorder.begin(place / "life", place / "log")
    recorder.fail_at(at)
    try:
        working.WORK[name](market)
    except (StoreError, NodeError, OSError) as error:
        # The command line says of an OSError what the system says, with the name of the file.
        is_named = error.errno == errno.EIO if isinstance(error, OSError) else bool(_NAMED.search(str(error)))
        if not is_named:
            return [f"the disk is not named: {error}"]
    (place / "seen").write_text(json.dumps([recorder.fail_at(0), is_named]))
    if name == working.starts.__name__:
        return []  # a node that cannot start ends
    said = Said()
    for line in read_log(place / "log"):
        if line.path.startswith(HEAD):
            said.hear(bytes.fromhex(line.path.split()[1]))
    return working.go_on(market, 1, said)


if __name__ == "__main__":
    print(json.dumps(sweep(Path(sys.argv[1]), float(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]))))
