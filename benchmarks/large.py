"""A large hub: the catalogues of a hundred members, replicated into PostgreSQL, and buyers who search them there.

One node has been filled and sends; the other begins empty, has its store in PostgreSQL, and is then asked by buyers,
alone and with 1, 2 and 4 workers. The texts of 100,000 listings come again and again, each time as another article.
"""

from __future__ import annotations

import asyncio
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from unittest.mock import patch
from urllib.request import urlopen

from benchmarks.buyers import Served, address, ask, engine_ms
from benchmarks.crowd import WORLD, charter, free_ports, make
from benchmarks.hub import SEED, put
from benchmarks.listings import Generator
from benchmarks.live import quantile
from benchmarks.searching import mixes
from benchmarks.small import bare_replica, bare_rows
from benchmarks.table import Figure
from benchmarks.worker import memory_mb, run, say, searchable
from coopnode import config as configs
from coopnode import desk, keystore
from coopnode.catalog.follower import Follower
from coopnode.core import Core, open_core
from coopnode.folder import Folder
from coopnode.node import Node
from coopnode.store import Tables, open_store
from protocol import records
from protocol.encoding import unpack
from protocol.limits import MAX_FOUNDERS
from protocol.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from tests.postgres import Server

DIFFERENT = 100_000
CHANGES = 20
CREWS = ((0, 1), (1, 4), (2, 4), (4, 4))
"""Workers, and buyers who ask at once."""


def large(count: int, folder: Path | None = None, *, on_file: bool = False) -> Iterator[Figure]:
    """Measure a hub with *count* listings; *folder* keeps what sends them for the next time; *on_file*: with SQLite."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as scratch:
        base, server = folder or Path(scratch) / "made", None if on_file else Server(is_durable=True)
        try:
            if not base.exists():
                fill(base, count)
            path = Path(shutil.copytree(base / "hub", Path(scratch) / "hub"))
            url = "" if server is None else server.url(path)
            configs.put(path / "config.toml", "store", url)
            yield from _replicated(base / "sender", path, count, server)
            yield from _disk(path, url, count)
            yield from _asked(path, count, server)
        finally:
            if server is not None:
                server.remove()


def _replicated(sender: Path, path: Path, count: int, server: Server | None) -> Iterator[Figure]:
    core, lock = open_core(Folder(path), WORLD, None)
    core.write(_join, core, (path / "charter").read_bytes(), configs.load(sender / "config.toml").port)
    core.store.close()
    lock.release()
    sending = Served([sys.executable, "-m", "benchmarks.large", "send", str(sender)])
    try:
        sending.said()
        command = [sys.executable, "-m", "benchmarks.worker", "follower", str(path), str(count)]
        got = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    finally:
        sending.end()
    params = {"listings": count, "load": round(os.getloadavg()[0], 1)}
    floor = bare_replica(DIFFERENT, bare_rows if server is None else partial(_bare_rows, server))
    what = f"bare rows + bare tantivy, {DIFFERENT:,} without stock"
    yield Figure("replicated, verified and searchable", count / got["seconds"], "listings/s", floor, what, params)
    yield Figure("  took", got["seconds"], "s", got["cpu_seconds"], "s of the node's processor time", {})
    yield Figure("  node's peak memory", got["memory_mb"], "MB", None, "", {})


def _bare_rows(server: Server, rows: list[tuple[bytes, bytes]]) -> float:
    """Return the seconds of one durable commit of plain rows in PostgreSQL."""
    from coopnode.store import address as addresses
    from coopnode.store import reaching

    line = reaching.reach(addresses.read(server.url(Path("bare"))))
    line.run("CREATE TABLE plain (key bytea PRIMARY KEY, value bytea)")
    began = time.perf_counter()
    line.run("BEGIN")
    line.put("INSERT INTO plain SELECT * FROM unnest($1::bytea[], $2::bytea[])", rows)
    line.run("COMMIT")
    line.close()
    return time.perf_counter() - began


def _wait_for(workers: int, url: str) -> None:
    """Wait until so many workers answer: one that still reads the stock takes a core, and no question."""
    while True:
        with urlopen(f"{url}/metrics") as answer:
            if b"coopnode_workers %d" % workers in answer.read().splitlines():
                return
        time.sleep(0.2)


def _disk(path: Path, url: str, count: int) -> Iterator[Figure]:
    store = open_store(Folder(path).database, url)
    size = store.size_bytes()
    store.close()
    index = sum(one.stat().st_size for one in Folder(path).index.rglob("*") if one.is_file())
    yield Figure("database", size / 1e6, "MB", None, "", {"bytes a listing": round(size / count)})
    yield Figure("search index", index / 1e6, "MB", None, "", {"bytes a listing": round(index / count)})


def _asked(path: Path, count: int, server: Server | None) -> Iterator[Figure]:
    """Yield what buyers wait for, each question asked for the first time, and how soon a change is found."""
    generator, chance = Generator(SEED), random.Random(11)
    for workers, clients in CREWS:
        words = [generator.words(1) for _ in range(100)]
        paths = [address(wish) for wishes in mixes(generator, chance, words).values() for wish in wishes]
        chance.shuffle(paths)
        began = time.monotonic()
        node = Served([sys.executable, "-m", "benchmarks.large", "hub", str(path)], {"COOPNODE_WORKERS": str(workers)})
        try:
            said = node.said()
            ready_s, cpu = said["ready_s"] - began, node.cpu_seconds()
            took, rate, _ = asyncio.run(ask(said["url"], paths, clients))
            cpu_ms = (node.cpu_seconds() - cpu) * 1_000 / len(took)
            memory = _memory_mb(node.process.pid)
            there = 0 if server is None else _memory_mb(server.pid)
        finally:
            node.end()
        params = {"listings": count, "clients": clients, "workers": workers, "load": round(os.getloadavg()[0], 1)}
        bare = engine_ms(path, words)
        yield Figure("a buyer's question: p50", quantile(took, 0.5), "ms", bare, "ms a bare tantivy query", params)
        for share in (0.95, 0.99):
            yield Figure(f"  p{round(share * 100)}", quantile(took, share), "ms", None, "", {})
        yield Figure("  answers", rate, "/s", None, "", {"cpu ms each": round(cpu_ms, 1)})
        yield Figure("  ready after", ready_s, "s", None, "", {})
        yield Figure("  memory of node and workers", memory, "MB", None, "", {"MB of PostgreSQL": round(there)})
        changes = sorted(said["changes_ms"])
        yield Figure("  a change is found after", quantile(changes, 0.5), "ms", None, "", {"p95": round(changes[-2])})


def _memory_mb(pid: int) -> float:
    """Return the memory of a process and its children; what they share counts once."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
    total = 0
    for one in (str(pid), *children):
        lines = Path(f"/proc/{one}/smaps_rollup").read_text("ascii").splitlines()
        total += next(int(line.split()[1]) for line in lines if line.startswith("Pss:"))
    return total / 1024


# ── the nodes ─────────────────────────────────────────────────────────────────────────────────────


def fill(base: Path, count: int) -> None:
    """Make the node that sends, in `sender`, and an empty one that may join it, in `hub`."""
    (port,) = free_ports(1)
    keys = [make(base / "sender", "Sender", port), make(base / "hub", "Hub")]
    keys += [keystore.create(WORLD.random_bytes)[0] for _ in range(MAX_FOUNDERS - len(keys))]
    coop_id, bundle = charter(keys)
    (base / "hub" / "charter").write_bytes(coop_id + keys[0].identity.member_id + bundle)
    core, lock = open_core(Folder(base / "sender"), WORLD, None)
    core.write(core.adopt_genesis, bundle, coop_id)
    texts = ((value, unpack(value)["gtin"].encode()) for _, value in Generator(SEED).listings(min(count, DIFFERENT)))
    values = (value.replace(gtin, _gtin(number)) for number, (value, gtin) in enumerate(cycle(texts)))
    said = [
        records.write(STOCK, records.stock_key("A"), {"said_ms": 1, "quantity_milli": one * 1_000}) for one in range(3)
    ]
    sellers = [keys[0], *keys[2:]]
    for place, seller in enumerate(sellers):
        numbers = range(count * place // len(sellers), count * (place + 1) // len(sellers))
        skus = [f"A{number:08d}" for number in numbers]
        listings = {records.listing_key(sku): value for sku, value in zip(skus, islice(values, len(skus)), strict=True)}
        stock = {records.stock_key(sku): said[number % 3] for number, sku in enumerate(skus)}
        shop = {"name": f"Shop {place}", "place": {"lat_e7": place * 100_000, "lon_e7": 0}}  # a kilometre apart
        profile = {PROFILE_KEY: records.write(PROFILE, PROFILE_KEY, shop)}
        core.write(put, core, seller, coop_id, {LISTING: listings, STOCK: stock, PROFILE: profile})
    core.store.close()
    lock.release()


def _gtin(number: int) -> bytes:
    """Return the code of an article, with its check digit."""
    code = f"2{number:011d}"
    total = sum(int(digit) * (3 if place % 2 else 1) for place, digit in enumerate(code))
    return f"{code}{-total % 10}".encode()


def _join(tables: Tables, core: Core, said: bytes, port: int) -> None:
    coop_id, sender, bundle = said[:32], said[32:52], said[52:]
    core.adopt_genesis(tables, bundle, coop_id)
    tables.peers.add_address(f"http://127.0.0.1:{port}", sender, "invitation")


async def _send(node: Node) -> None:
    say(url=node.url)
    await asyncio.to_thread(sys.stdin.read)
    raise asyncio.CancelledError


async def _serve(node: Node) -> None:
    """Change some listings once all can be found; then answer buyers."""
    while node.follower.done_seq < 0:
        await asyncio.sleep(0.05)
    await searchable(node)
    core = node.core
    await asyncio.to_thread(_wait_for, core.config.workers, node.url)
    ready_s = time.monotonic()
    core.write(core.publisher.override, core.membership)  # nobody else is there to say what it knows
    times = []
    for turn in range(CHANGES):
        word, began = "".join(random.choices("bcdfghklmnprstvwz", k=12)), time.perf_counter()
        await node.perform(
            lambda tables, turn=turn, word=word: desk.stock.add(  # type: ignore[misc]
                tables, core, sku=f"S{turn % 5}", listing={"title": word}
            )
        )
        while not node.follower.search(word, 1, 0).hits:
            await asyncio.sleep(0.002)
        times.append((time.perf_counter() - began) * 1_000)
    say(url=node.url, memory_mb=memory_mb(), changes_ms=times, ready_s=ready_s)
    await asyncio.to_thread(sys.stdin.read)
    raise asyncio.CancelledError


async def _nothing(_: Follower) -> None:
    """Index nothing: nobody searches at the node that sends."""


def main() -> None:
    """Run one of the two: `send FOLDER` or `hub FOLDER`."""
    role, path = sys.argv[1:]
    core, lock = open_core(Folder(Path(path)), WORLD, None)
    if role == "send":
        with patch.object(Follower, "catch_up", _nothing):
            asyncio.run(run(core, _send))
    else:
        asyncio.run(run(core, _serve))
    lock.release()


if __name__ == "__main__":
    main()
