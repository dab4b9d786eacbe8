"""Kills the node, a worker and PostgreSQL while buyers ask fifty questions a second and order: what do they see?

A hub with its store on PostgreSQL and two workers, its port held by the service manager (docs/upgrading.md), and once
more with a port of its own. Whoever ends is started again, as late as our unit of systemd does it. The thing to
understand: buyers ask at fixed times, whether they have been answered or not, so a standstill is not counted as calm.
"""

from __future__ import annotations

import asyncio
import base64
import json
import os
import random
import signal
import socket
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from subprocess import CalledProcessError
from typing import Any

import aiohttp

from coopnode.service import RESTART_SECONDS
from tests.e2e.activated import Activated
from tests.e2e.shops import Shop, until, write_stock
from tests.postgres import Server
from tests.trust.parts import Allowance, Figure

ARTICLES = 2_000
WORKERS = 2
QUESTIONS_A_SECOND, ORDERS_A_SECOND = 50, 1
PATIENCE_S = 30.0
"""After so long a buyer has gone."""
AWAY_S = 5.0
"""So long PostgreSQL is away before somebody starts it again."""
CALM_S = 4.0
"""Between one death and the next."""
MOST_S = 90.0
"""A node that is not well again by then never will be."""
GUEST = {"name": "Ada"}
NOTHING = "nothing"


@dataclass(frozen=True, slots=True)
class Asked:
    """One question of a buyer, or one order."""

    at_s: float
    took_s: float
    fault: str = ""
    """What the buyer saw instead of an answer."""

    @property
    def ends_s(self) -> float:
        """When the buyer had an answer, or none."""
        return self.at_s + self.took_s


@dataclass(slots=True)
class Death:
    """Something was killed, and later all was well again."""

    killed_s: float
    well_s: float = 0.0
    asked: list[Asked] = field(default_factory=list)
    """From the kill until all was well."""


def seen(deaths: Sequence[Death]) -> tuple[str, dict[str, float]]:
    """Say what buyers have seen of some deaths of the same kind, in words and as numbers: of each the worst."""
    asked = [one for death in deaths for one in death.asked]
    faults = [one for one in asked if one.fault]
    closed = [max((one.ends_s - death.killed_s for one in death.asked if one.fault), default=0.0) for death in deaths]
    values = {
        "deaths": len(deaths),
        "asked": len(asked),
        "faults": len(faults),
        "last_fault_s": round(max(closed, default=0.0), 1),
        "longest_wait_s": round(max((one.took_s for one in asked if not one.fault), default=0.0), 1),
        "well_s": round(max((one.well_s - one.killed_s for one in deaths), default=0.0), 1),
    }
    kinds = ", ".join(f"{number} {kind}" for kind, number in Counter(one.fault for one in faults).most_common())
    errors = f"{len(faults)} of {len(asked)} without an answer ({kinds}), the last after {values['last_fault_s']} s"
    text = errors if faults else f"all {len(asked)} answered"
    return f"{text}; longest wait {values['longest_wait_s']} s", values


class Buyers:
    """They ask and order at fixed times, and remember what came of it."""

    def __init__(self, url: str, member: str) -> None:
        self.asked: list[Asked] = []
        self.taken: list[str] = []
        """The links of all baskets that the node has acknowledged."""
        self._url, self._member = url, member
        self._chance = random.Random(4)
        self._tasks: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def busy(self) -> AsyncIterator[None]:
        """Let them ask within this block, and wait for the last answers."""
        timeout, line = aiohttp.ClientTimeout(total=PATIENCE_S), aiohttp.TCPConnector(limit=0)
        async with aiohttp.ClientSession(self._url, timeout=timeout, connector=line) as session:
            rates = ((QUESTIONS_A_SECOND, self._ask), (ORDERS_A_SECOND, self._order))
            clocks = [asyncio.create_task(self._keep_time(session, *one)) for one in rates]
            try:
                yield
            finally:
                for clock in clocks:
                    clock.cancel()
                await asyncio.gather(*clocks, *self._tasks, return_exceptions=True)

    async def _keep_time(
        self, session: aiohttp.ClientSession, a_second: int, what: Callable[[aiohttp.ClientSession], Awaitable[str]]
    ) -> None:
        began, number = time.monotonic(), 0
        while True:
            number += 1
            await asyncio.sleep(max(0.0, began + number / a_second - time.monotonic()))
            task = asyncio.create_task(self._note(what(session)))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _note(self, answer: Awaitable[str]) -> None:
        began = time.monotonic()
        try:
            fault = await answer
        except TimeoutError:
            fault = "waited in vain"
        except aiohttp.ClientConnectorError:
            fault = "refused"
        except aiohttp.ClientError:
            fault = "cut off"
        self.asked.append(Asked(began, time.monotonic() - began, fault))

    async def _ask(self, session: aiohttp.ClientSession) -> str:
        """Ask as buyers do: pages and programs, a third of the questions not for the first time."""
        number = self._chance.choice((self._chance.randrange(20), self._chance.randrange(100_000), 7))
        path = self._chance.choice(("/", "/api/v1/products"))
        async with session.get(path, params={"q": f"oak number {number}"}, headers=self._from()) as answer:
            return await _fault(answer)

    async def _order(self, session: aiohttp.ClientSession) -> str:
        link = base64.urlsafe_b64encode(os.urandom(21)).decode()
        items = [{"sku": f"S{self._chance.randrange(ARTICLES):06d}", "packs": 1}]
        order = {"member": self._member, "items": items, "way": "pick-up", "most": {"minor": 500, "currency": "EUR"}}
        basket = {"person": GUEST, "orders": [order], "link": link}
        async with session.post("/api/v1/baskets", json=basket, headers=self._from()) as answer:
            fault = await _fault(answer)
        if not fault:
            self.taken.append(link)
        return fault

    def _from(self) -> dict[str, str]:
        """Let a question come from one of many homes: the node gives each its turn."""
        return {"X-Forwarded-For": f"10.0.{self._chance.randrange(256)}.{self._chance.randrange(256)}"}


async def _fault(answer: aiohttp.ClientResponse) -> str:
    """Return what a buyer saw instead of an answer: for programs the node names it."""
    text = await answer.text()
    if answer.status == 200:
        return ""
    return f"{answer.status}" + (f" {json.loads(text)['title']}" if "problem" in answer.content_type else " page")


class Hub:
    """A node on PostgreSQL with workers, and who starts them again."""

    def __init__(self, folder: Path, server: Server, *, is_activated: bool) -> None:
        self.server = server
        self._port = socket.create_server(("127.0.0.1", 0), backlog=1_024)
        number = self._port.getsockname()[1]
        settings = {"port": number, "workers": WORKERS, "guests_an_hour": 10_000, "store": server.url(folder)}
        kind = Activated if is_activated else Shop
        self.shop = kind.quick(folder, "hub", **settings)
        if isinstance(self.shop, Activated):
            self.shop.port = self._port
        else:
            self._port.close()

    def open(self, stock: Path) -> Buyers:
        """Start it with something to sell; return its buyers."""
        self.shop.start()
        self.shop.op("coop.found", name="Valley", charter="fast")
        self.shop.cli("stock", "import", str(stock))
        until(lambda: self.shop.get("/api/v1/listings?q=oak")["total"] == ARTICLES, "all to be searchable")
        return Buyers(self.shop.url, self.shop.op("status")["member"])

    def close(self) -> None:
        """End it."""
        self.shop.kill()
        self._port.close()

    async def kill_node(self) -> None:
        """Kill the process that gossips and writes; start it again as systemd does."""
        await asyncio.to_thread(self.shop.kill)
        await asyncio.sleep(RESTART_SECONDS)
        self.shop.launch()

    async def kill_worker(self) -> None:
        """Kill a process that answers buyers."""
        assert self.shop.process is not None
        node = self.shop.process.pid
        before = _workers(node)
        os.kill(before[0], signal.SIGKILL)
        # Else the node would be asked whether it is well before it has noticed anything.
        await asyncio.to_thread(until, lambda: set(_workers(node)) - set(before), "another worker to be started")

    async def kill_database(self) -> None:
        """Kill PostgreSQL's first process; start it again after a while."""
        os.kill(self.server.pid, signal.SIGKILL)
        await asyncio.sleep(AWAY_S)
        for _ in range(20):  # its other processes are still ending
            with suppress(CalledProcessError):
                await asyncio.to_thread(self.server.start)
                return
            await asyncio.sleep(0.5)
        raise AssertionError("PostgreSQL does not start again")

    async def well(self) -> None:
        """Wait until the node is ready and has all its workers."""
        patience = aiohttp.ClientTimeout(total=PATIENCE_S)  # one question may have been with whoever died
        async with asyncio.timeout(MOST_S), aiohttp.ClientSession(self.shop.url, timeout=patience) as session:
            while True:
                with suppress(aiohttp.ClientError, TimeoutError):
                    async with session.get("/metrics") as answer:
                        lines = (await answer.text()).splitlines()
                    if {"coopnode_ready 1", f"coopnode_workers {WORKERS}"} <= set(lines):
                        return
                await asyncio.sleep(0.1)

    async def lost(self, links: Sequence[str]) -> list[str]:
        """Return which baskets are not there as they were acknowledged."""
        missing = []
        async with aiohttp.ClientSession(self.shop.url) as session:
            for link in links:
                async with session.get(f"/api/v1/orders/{link}") as answer:
                    said: Any = await answer.json() if answer.status == 200 else {}
                if len(said.get("orders", ())) != 1:
                    missing.append(f"the basket {link} was acknowledged, and is gone")
        return missing


def _workers(pid: int) -> list[int]:
    """Return the processes that answer buyers for the node *pid*. Linux alone."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
    found = []
    for one in children:
        with suppress(OSError):  # it has ended meanwhile
            if b"coopnode.server.worker" in Path(f"/proc/{one}/cmdline").read_bytes():
                found.append(int(one))
    return found


async def live(hub: Hub, buyers: Buyers, kinds: dict[str, str], seconds: float) -> dict[str, list[Death]]:
    """Kill one after the other while buyers are busy, each once at least; return all deaths.

    Under `NOTHING` stands a calm time before them, as if something had died in it.
    """
    ends_s = time.monotonic() + seconds
    await hub.well()
    async with buyers.busy():
        began_s = time.monotonic()
        await asyncio.sleep(CALM_S)
        found = {NOTHING: [Death(began_s, time.monotonic())], **{kind: list[Death]() for kind in kinds}}
        while not all(found.values()) or time.monotonic() < ends_s:
            kind = min(kinds, key=lambda one: len(found[one]))
            death = Death(time.monotonic())
            await getattr(hub, kinds[kind])()
            await hub.well()
            death.well_s = time.monotonic()
            found[kind].append(death)
            await asyncio.sleep(CALM_S)
    for death in (one for deaths in found.values() for one in deaths):
        death.asked = [one for one in buyers.asked if death.killed_s <= one.ends_s and one.at_s < death.well_s]
    return found


def run(allowance: Allowance) -> list[Figure]:
    """Kill for the time that there is: two thirds of it with a port that systemd holds."""
    stock = write_stock(allowance.folder / "stock.csv", ARTICLES)
    server, figures, links, lost = Server(is_durable=True), [], 0, []
    every = {"the node": "kill_node", "a worker": "kill_worker", "PostgreSQL": "kill_database"}
    alone = {"the node, which has opened its port itself": "kill_node"}
    try:
        for name, kinds, share in (("held", every, 2 / 3), ("own", alone, 1 / 3)):
            hub = Hub(allowance.folder / name, server, is_activated=name == "held")
            try:
                buyers = hub.open(stock)
                found = asyncio.run(live(hub, buyers, kinds, allowance.seconds * share))
                lost += asyncio.run(hub.lost(buyers.taken))
            except TimeoutError:
                figures.append(Figure(f"the hub ({name} port) is well again", f"within {MOST_S:.0f} s", "no", False))
                continue
            finally:
                hub.close()
            links += len(buyers.taken)
            for kind, deaths in found.items():
                text, values = seen(deaths)
                is_calm = kind in (NOTHING, "a worker")
                wanted = "all are answered" if is_calm else "well again by itself"
                text += "" if kind == NOTHING else f"; all well after {values['well_s']} s"
                is_held = not (is_calm and values["faults"])
                figures.append(Figure(f"{kind} is killed while buyers ask", wanted, text, is_held, values))
    finally:
        server.remove()
    promise = "what a buyer was told to be ordered is there after all of these deaths"
    told = f"{len(lost)} lost of {links} baskets"
    return [*figures, Figure(promise, "0 lost", told, bool(links) and not lost, {"baskets": links}, tuple(lost[:20]))]
