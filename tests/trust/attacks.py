"""Attacks on a real node's process, while honest buyers go on asking: do they notice, and does the node recover?

Buyers and attackers speak as a proxy on this machine does, so that each has an address of its own. What is looked at:
the time that buyers wait (99th percentile), how long members' edits take to reach each other, the node's memory beyond
what it takes idle, and whether quiet returns. Every attack runs with the same buyers as the quiet time before it, in a
process of its own.
"""

from __future__ import annotations

import asyncio
import contextlib
import gzip
import math
import multiprocessing
import os
import random
import statistics
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp

from tests.e2e.shops import Shop, found_quickly, start_all, until, write_stock
from tests.trust.editing import edit, prepare
from tests.trust.parts import Allowance, Figure

BUYERS, BUYERS_A_SECOND = 200, 50
MOST_P99_MS = 500.0
MOST_SLOWER = 3.0
MOST_MB = 150.0
MOST_EDIT_MS = 500.0
WARM_SECONDS = 1.0
"""After edits the first answers are made anew, which would be put down to the attack."""
ARTICLES = 2_000
NEW = 0.2
"""Of the buyers ask what nobody has asked before; the others' answers are kept, as on any day."""
WORDS = ("oak", "article", "thing", "number", "ar", "artcle", "oak thing", "S0001")
ATTACKER = {"X-Forwarded-For": "198.51.100.7"}
MB = 1_000_000


@dataclass(slots=True)
class Waited:
    """What buyers went through."""

    ms: list[float] = field(default_factory=list)
    work_ms: list[float] = field(default_factory=list)
    """What the node's event loop did between each question and its answer: the same on a machine that is busy."""
    failed: int = 0

    def p99(self) -> float:
        """Return the 99th percentile in milliseconds; who had no answer has waited for ever."""
        return _p99([*self.ms, *[math.inf] * self.failed])

    def work_p99(self) -> float:
        """Return the same of the event loop's work."""
        return _p99(self.work_ms)


def _p99(found: list[float]) -> float:
    return sorted(found)[max(0, math.ceil(0.99 * len(found)) - 1)] if found else math.inf


def worked_ms(pid: int) -> float:
    """Return for how long a process has used the processor in its first thread, where the event loop is."""
    return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text("ascii").split()[0]) / 1_000_000


# ── honest buyers ────────────────────────────────────────────────────────────────────────────────────


async def buy(url: str, pid: int, seconds: float, seed: int, *, own_addresses: bool = False) -> Waited:
    """Let buyers ask the node of process *pid*, each when it is its time, whether others have been answered or not.

    With *own_addresses* this machine has 203.0.113.0/24, and each buyer calls from there; else as a proxy calls.
    """
    chance, waited = random.Random(seed), Waited()
    timeout = aiohttp.ClientTimeout(total=30)
    buyers = [f"203.0.113.{number + 1}" for number in range(BUYERS)]
    async with contextlib.AsyncExitStack() as open_ones:
        clients = [
            await open_ones.enter_async_context(aiohttp.ClientSession(timeout=timeout, connector=line))
            for line in (
                [aiohttp.TCPConnector(limit=0, local_addr=(one, 0)) for one in buyers]
                if own_addresses
                else [aiohttp.TCPConnector(limit=0)]
            )
        ]

        async def ask(number: int) -> None:
            client = clients[number % len(clients)]
            # The time counts from when it was to ask: a late start is somebody's fault as well.
            began, worked = time.perf_counter(), worked_ms(pid)
            question = f"/api/v1/products?q={chance.choice(WORDS)}&limit=10"
            if chance.random() < NEW:
                question += f"&price_to={chance.randint(200, 10**9)}"
            try:
                headers = {"X-Forwarded-For": buyers[number % BUYERS]}
                async with client.get(url + question, headers=headers) as answer:
                    await answer.read()
                    if answer.status == 200:
                        waited.ms.append(1_000 * (time.perf_counter() - began))
                        waited.work_ms.append(worked_ms(pid) - worked)
                    else:
                        waited.failed += 1
            except (aiohttp.ClientError, TimeoutError, OSError):
                waited.failed += 1

        begin, asking = time.perf_counter(), []
        for number in range(int(seconds * BUYERS_A_SECOND)):
            await asyncio.sleep(begin + number / BUYERS_A_SECOND - time.perf_counter())
            asking.append(asyncio.create_task(ask(number)))
        await asyncio.gather(*asking)
    return waited


# ── attacks: each goes on until its process is ended ─────────────────────────────────────────────────


async def flood(
    url: str, begun: Callable[[], None], path: str = "/api/v1/products?q=oak+{}", at_once: int = 100
) -> None:
    """Ask as fast as possible, something new each time."""
    connector = aiohttp.TCPConnector(limit=0)
    async with aiohttp.ClientSession(connector=connector, headers=ATTACKER) as client:

        async def ask(place: int) -> None:
            number = place
            while True:
                number += at_once
                with contextlib.suppress(aiohttp.ClientError, OSError, TimeoutError):
                    async with client.get(url + path.format(number)) as answer:
                        await answer.read()
                begun()

        await asyncio.gather(*map(ask, range(at_once)))


async def rude_flood(url: str, begun: Callable[[], None]) -> None:
    """Ask on a new connection each time, and wait for no answer."""

    async def ask(place: int) -> None:
        number = place
        while True:
            number += 100
            with contextlib.suppress(OSError):
                async with _open(url, 1, b"GET /api/v1/products?q=oak+%d " % number + _HEAD + b"\r\n") as (writer,):
                    await writer.drain()
                    writer.close()
            begun()

    await asyncio.gather(*map(ask, range(100)))


async def dear_searches(url: str, begun: Callable[[], None]) -> None:
    """Ask what costs a search engine most: beginnings of words joined by OR, as many as a question may have."""
    letters = "abcdefghijklmnopqrstuvwxyz"
    beginnings = "+OR+".join(f"{first}*" for first in 2 * letters)
    await flood(url, begun, "/api/v1/products?limit=100&q={}+" + beginnings, 50)


async def long_searches(url: str, begun: Callable[[], None]) -> None:
    """Ask with more beginnings than a question may have: 500 of them."""
    letters = "abcdefghijklmnopqrstuvw"
    beginnings = "+OR+".join(f"{first}{second}*" for first in letters for second in letters)
    await flood(url, begun, "/api/v1/products?limit=100&q={}+" + beginnings, 50)


@contextlib.asynccontextmanager
async def _open(url: str, number: int, first: bytes) -> AsyncIterator[list[asyncio.StreamWriter]]:
    host, port = url.removeprefix("http://").split(":")
    writers = []
    for _ in range(number):
        _unread, writer = await asyncio.open_connection(host, int(port), limit=1_024)
        writer.write(first)
        writers.append(writer)
    yield writers


async def _drip(url: str, begun: Callable[[], None], number: int, first: bytes, more: bytes) -> None:
    """Open connections, begin something on each, and go on a byte at a time; who is cut off comes again."""
    async with _open(url, number, first) as writers:
        begun()
        while True:
            await asyncio.sleep(2)
            for place, writer in enumerate(writers):
                if writer.is_closing():
                    async with _open(url, 1, first) as (writers[place],):
                        pass
                elif more:
                    with contextlib.suppress(OSError):
                        writers[place].write(more)


_HEAD = b"HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: 198.51.100.7\r\n"
idle = partial(_drip, number=1_000, first=b"", more=b"")
slow_heads = partial(_drip, number=1_000, first=b"GET / " + _HEAD, more=b"X: y\r\n")
slow_bodies = partial(
    _drip,
    number=1_000,
    first=b"POST /coop/v1/applications "
    + _HEAD
    + b"Content-Type: application/msgpack\r\nContent-Length: 200000\r\n\r\n",
    more=b"x",
)
never_reads = partial(
    _drip, number=300, first=20 * (b"GET /api/v1/export/listings.ndjson " + _HEAD + b"\r\n"), more=b""
)
refused = partial(_drip, number=300, first=20 * (b"GET /nothing " + _HEAD + b"\r\n"), more=b"")
idle_websockets = partial(
    _drip,
    number=1_000,
    first=b"GET /gossip/v1 "
    + _HEAD
    + b"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
    + b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
    more=b"",
)


async def bombs(url: str, begun: Callable[[], None]) -> None:
    """Send bodies that unpack to a thousand times as much."""
    bomb = gzip.compress(bytes(200 * MB))
    headers = {**ATTACKER, "Content-Encoding": "gzip", "Content-Type": "application/msgpack"}
    async with aiohttp.ClientSession(headers=headers) as client:
        while True:
            with contextlib.suppress(aiohttp.ClientError, OSError, TimeoutError):
                async with client.post(url + "/coop/v1/applications", data=bomb) as answer:
                    await answer.read()
            begun()
            await asyncio.sleep(0.1)


ATTACKS: dict[str, Callable[[str, Callable[[], None]], Awaitable[None]]] = {
    "one client floods": flood,
    "one client floods and waits for no answer": rude_flood,
    "searches made to be expensive": dear_searches,
    "searches for 500 beginnings joined by OR": long_searches,
    "1,000 idle connections": idle,
    "1,000 slow heads": slow_heads,
    "1,000 slow bodies": slow_bodies,
    "300 readers that never read": never_reads,
    "6,000 questions at once that lead nowhere": refused,
    "1,000 idle websockets": idle_websockets,
    "bodies that unpack to 200 MB": bombs,
}


def _attack(name: str, url: str, done: Any) -> None:
    def begun() -> None:
        done.value += 1

    os.nice(10)  # an attacker has a machine of its own, and must not take the processor from the node
    asyncio.run(ATTACKS[name](url, begun))  # type: ignore[arg-type]


# ── what is seen ─────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class Held:
    """How buyers and node fared in one attack."""

    name: str
    quiet_ms: float
    p99_ms: float
    more_mb: float
    recovery_s: float
    """Until ten buyers in a row were served as in quiet times."""
    files: int
    """That the node had open at most: nearly all of them connections."""
    a_second: float
    """What the attacker got done; of connections that it only holds, nothing."""
    failed: int
    """Buyers who had no answer."""
    quiet_edit_ms: float = 0.0
    edit_ms: float = 0.0
    """Until an edit of one member was with the other: the 90th percentile."""
    quiet_work_ms: float = 0.0
    work_ms: float = 0.0
    """Of the event loop, between a question and its answer: the 99th percentile."""

    @property
    def is_held(self) -> bool:
        """Whether this is what was promised."""
        slower = max(MOST_SLOWER * self.quiet_ms, 50)  # below that nobody notices, and machines differ by as much
        return self.p99_ms <= min(slower, MOST_P99_MS) and self.more_mb <= MOST_MB and self.is_replicated

    @property
    def is_replicated(self) -> bool:
        """Whether members heard of each other's edits in time."""
        return self.edit_ms <= max(MOST_SLOWER * self.quiet_edit_ms, MOST_EDIT_MS)


def memory_mb(pid: int) -> float:
    """Return how much memory a process holds, without what it shares with files."""
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text("ascii").splitlines())
    return int(fields["RssAnon"].split()[0]) / 1_000


def open_files(pid: int) -> int:
    """Return how many files and connections a process has open."""
    return len(list(Path(f"/proc/{pid}/fd").iterdir()))


async def _watch(pid: int) -> tuple[float, int]:
    """Return the most memory and the most open files that were seen until cancelled."""
    most_mb, files = 0.0, 0
    with contextlib.suppress(asyncio.CancelledError):
        while True:
            most_mb, files = max(most_mb, memory_mb(pid)), max(files, open_files(pid))
            await asyncio.sleep(0.1)
    return most_mb, files


async def _recovered(url: str, pid: int, quiet_ms: float, seed: int) -> float:
    began = time.perf_counter()
    while time.perf_counter() - began < 60:
        waited = await buy(url, pid, 0.2, seed)
        if not waited.failed and statistics.median(waited.ms) <= max(MOST_SLOWER * quiet_ms, 50):
            break
    return max(0.0, time.perf_counter() - began - 0.2)


async def _try(shops: tuple[Shop, Shop], name: str, seconds: float, seed: int) -> Held:
    shop = shops[0]
    assert shop.process is not None
    quiet_edit_ms = await asyncio.to_thread(edit, shops, seconds / 3)
    await buy(shop.url, shop.process.pid, WARM_SECONDS, seed)
    quiet = await buy(shop.url, shop.process.pid, seconds, seed)
    before_mb = memory_mb(shop.process.pid)
    watching = asyncio.create_task(_watch(shop.process.pid))
    spawn = multiprocessing.get_context("spawn")
    done = spawn.Value("L", 0, lock=False)
    attacker = spawn.Process(target=_attack, args=(name, shop.url, done), daemon=True)
    attacker.start()
    try:
        await asyncio.to_thread(until, lambda: done.value, f"the attack to begin: {name}")
        before, began = done.value, time.perf_counter()
        waited = await buy(shop.url, shop.process.pid, seconds, seed + 1)
        a_second = (done.value - before) / (time.perf_counter() - began)
        edit_ms = await asyncio.to_thread(edit, shops, seconds / 3)
    finally:
        attacker.kill()
        attacker.join()
    recovery_s = await _recovered(shop.url, shop.process.pid, quiet.p99(), seed)
    watching.cancel()
    most_mb, files = await watching
    return Held(
        name,
        quiet.p99(),
        waited.p99(),
        most_mb - before_mb,
        recovery_s,
        files,
        a_second,
        waited.failed,
        quiet_edit_ms,
        edit_ms,
        quiet.work_p99(),
        waited.work_p99(),
    )


def open_shops(folder: Path, first: Shop, second: Shop, articles: int = ARTICLES) -> tuple[Shop, Shop]:
    """Start two members; the first has something to sell."""
    start_all([first, second])
    found_quickly([first, second])
    first.cli("stock", "import", str(write_stock(folder / "stock.csv", articles)))
    prepare((first, second))
    until(lambda: first.op("search", text="oak", limit=1)["total"], "the stock to be found")
    return first, second


def attack(folder: Path, names: Sequence[str], seconds: float, seed: int) -> list[Held]:
    """Try some attacks on one node, each for about so long."""
    shops = Shop.quick(folder, "Anna"), Shop.quick(folder, "Bert")
    try:
        open_shops(folder, *shops)
        return [asyncio.run(_try(shops, name, seconds, 2 * place + seed + 1)) for place, name in enumerate(names)]
    finally:
        for shop in shops:
            shop.kill()


def run(allowance: Allowance) -> list[Figure]:
    """Try every attack for a share of the time."""
    from tests.trust import floods  # which has its buyers from here

    seconds = max(2.0, (allowance.seconds - 30) / (len(ATTACKS) + 2 * len(floods.WAYS)) / 3.5)
    found = attack(allowance.folder, list(ATTACKS), seconds, allowance.seed)
    found += floods.flood(allowance.folder, seconds, allowance.seed)
    return [
        Figure(
            f"honest buyers at {BUYERS_A_SECOND} requests/s: {one.name}",
            f"p99 <= {MOST_SLOWER:.0f} x quiet and <= {MOST_P99_MS:.0f} ms; memory <= idle + {MOST_MB:.0f} MB; "
            f"edits reach another member in {MOST_SLOWER:.0f} x quiet or {MOST_EDIT_MS:.0f} ms",
            f"p99 {one.p99_ms:.0f} ms, quiet {one.quiet_ms:.0f} ms; memory +{one.more_mb:.0f} MB; "
            f"edits {one.edit_ms:.0f} ms, quiet {one.quiet_edit_ms:.0f} ms; "
            f"work between question and answer {one.work_ms:.0f} ms, quiet {one.quiet_work_ms:.0f} ms; "
            f"as before after {one.recovery_s:.1f} s; {one.files} files open, {one.a_second:.0f} attacks/s",
            one.is_held,
            {
                "p99_ms": one.p99_ms,
                "quiet_ms": one.quiet_ms,
                "more_mb": one.more_mb,
                "recovery_s": one.recovery_s,
                "edit_ms": one.edit_ms,
            },
        )
        for one in found
    ]
