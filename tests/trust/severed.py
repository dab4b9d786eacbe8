"""The way between a hub and its database loses packets, then all of them: what do buyers see, and what is lost?

The two speak TCP within a network namespace, whose kernel throws their packets away. The thing to understand: unlike a
server that is killed, a cut cable tells nobody. Each side has to give the other up by itself, and until the server has,
it keeps the writer's lock for a connection that is no more.
"""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path

from coopnode.store.reaching import UNHEARD_MS
from tests.e2e import namespaces
from tests.e2e.shops import until, write_stock
from tests.postgres import Server
from tests.trust.kills import ARTICLES, AWAY_S, MOST_S, Buyers, Hub, live, seen
from tests.trust.parts import Allowance, Figure

LONG_S = UNHEARD_MS / 1_000 + 20
KINDS = {
    f"loses one packet in a hundred for {2 * AWAY_S:.0f} s": "lose_some",
    f"is cut for {AWAY_S:.0f} s": "cut_briefly",
    f"is cut for {LONG_S:.0f} s": "cut_for_long",
}


class Far(Server):
    """A server that is reached over TCP."""

    def __init__(self) -> None:
        super().__init__(is_durable=True)
        self.sets(listen_addresses="'127.0.0.1'")
        self.stop("fast")
        self.start()

    def url(self, place: Path) -> str:
        """Return an address that leads over TCP."""
        return super().url(place).replace(f"host={self.folder}", "host=127.0.0.1")


class FarHub(Hub):
    """A node on such a server."""

    buyers: Buyers

    async def lose_some(self) -> None:
        """Lose packets by chance."""
        await self._drop("numgen random mod 100 < 1", 2 * AWAY_S)

    async def cut_briefly(self) -> None:
        """Lose all for less long than it takes to give a connection up."""
        await self._drop("", AWAY_S)

    async def cut_for_long(self) -> None:
        """Lose all for longer than that."""
        await self._drop("", LONG_S)

    async def _drop(self, which: str, seconds: float) -> None:
        """Throw packets away for a while, then wait until an order is taken again."""
        rules = "".join(f"tcp {end} 5432 {which} drop; " for end in ("sport", "dport"))
        _nft(f"table inet cable {{ chain enter {{ type filter hook input priority 0; {rules}}}; }}")
        await asyncio.sleep(seconds)
        _nft("delete table inet cable")
        before = len(self.buyers.taken)
        await asyncio.to_thread(until, lambda: len(self.buyers.taken) > before, "an order to be taken", MOST_S)


def _nft(said: str) -> None:
    subprocess.run(["nft", said], check=True)


def run(allowance: Allowance) -> list[Figure]:
    """Try each kind once. Needs root: in a namespace of another user there is no account to run PostgreSQL."""
    why_not = namespaces.why_not() if os.geteuid() == 0 else "it needs root"
    if why_not is not None:
        return [Figure("the way to the database is cut", "0 lost", why_not, True, share=0)]
    inside = namespaces.Holder()
    try:
        inside.run("ip", "link", "set", "lo", "up")
        said = inside.run(sys.executable, "-c", f"import {__name__} as it; it.play({str(allowance.folder)!r})")
    finally:
        inside.close()
    return [Figure(**one) for one in json.loads(said)]


def play(folder: str) -> None:
    """Print the figures: the part of this module that runs in the namespace."""
    with ExitStack() as stack:
        server = Far()
        stack.callback(server.remove)
        hub = FarHub(Path(folder), server, is_activated=True)
        stack.callback(hub.close)
        hub.buyers = hub.open(write_stock(Path(folder) / "stock.csv", ARTICLES))
        found = asyncio.run(live(hub, hub.buyers, KINDS, 0))
        lost = asyncio.run(hub.lost(hub.buyers.taken))
    figures = []
    for kind in KINDS:
        told, values = seen(found[kind])
        told += f"; all well after {values['well_s']} s; {len(lost)} of all {len(hub.buyers.taken)} baskets lost"
        wanted = "well again by itself, 0 baskets lost"
        figures.append(Figure(f"the way to the database {kind}", wanted, told, not lost, values, tuple(lost[:20])))
    print(json.dumps([asdict(one) for one in figures]))
