"""Denial-of-service attacks on a node process while legitimate buyers keep sending requests.

Buyers and attackers set X-Forwarded-For like a local proxy, so each has its own address. Measures the buyers' p99
latency, replication delay between members, memory above idle, and recovery time. Each attack runs in its own process
and is compared with a baseline under the same buyer load.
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

from coopnode.common.environment import Environment
from coopnode.node.p2p.secure_socket import SecureSocket, dial_channel
from coopnode.protocol.governance.blocks import compute_coop_id
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from coopnode.protocol.p2p.channel import ChannelService
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_until, write_stock_csv
from tests.faults.replication_delay import add_editable_listing, measure_replication_delay
from tests.faults.suite import GuaranteeResult, SuiteBudget

BUYER_COUNT = 200
BUYER_REQUESTS_PER_SECOND = 50
MAX_P99_MS = 500.0
MAX_SLOWDOWN = 3.0
MAX_EXTRA_MB = 150.0
MAX_REPLICATION_MS = 500.0
WARMUP_SECONDS = 1.0
"""Edits invalidate the response cache. Warm it up so that the misses are not attributed to the attack."""
LISTING_COUNT = 2_000
UNCACHED_SHARE = 0.2
"""Share of requests with a unique query. The rest hit the response cache, as in normal operation."""
SEARCH_TERMS = ("oak", "article", "thing", "number", "ar", "artcle", "oak thing", "S0001")
ATTACKER_HEADERS = {"X-Forwarded-For": "198.51.100.7"}
MB = 1_000_000


@dataclass(slots=True)
class LatencySamples:
    """Latencies and failures observed by buyers."""

    latency_ms: list[float] = field(default_factory=list)
    work_ms: list[float] = field(default_factory=list)
    """CPU time of the node's event loop during each request. Unaffected by machine load."""
    failed: int = 0

    def p99(self) -> float:
        """Return the p99 latency in milliseconds, counting failed requests as infinite."""
        return _p99([*self.latency_ms, *[math.inf] * self.failed])

    def work_p99(self) -> float:
        """Return the p99 of the event loop's CPU time per request."""
        return _p99(self.work_ms)


def _p99(samples: list[float]) -> float:
    return sorted(samples)[max(0, math.ceil(0.99 * len(samples)) - 1)] if samples else math.inf


def get_loop_cpu_ms(pid: int) -> float:
    """Return the CPU time of a process's main thread, which runs the event loop."""
    return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text("ascii").split()[0]) / 1_000_000


# Legitimate load


async def run_buyers(url: str, pid: int, seconds: float, seed: int, *, own_addresses: bool = False) -> LatencySamples:
    """Send open-loop buyer requests at a fixed rate to the node with process ID `pid`.

    With `own_addresses`, each buyer connects from its own address in 203.0.113.0/24, which must be local. Otherwise all
    requests appear to come through a proxy.
    """
    rng = random.Random(seed)
    latencies = LatencySamples()
    timeout = aiohttp.ClientTimeout(total=30)
    buyers = [f"203.0.113.{number + 1}" for number in range(BUYER_COUNT)]
    async with contextlib.AsyncExitStack() as stack:
        clients = [
            await stack.enter_async_context(aiohttp.ClientSession(timeout=timeout, connector=connector))
            for connector in (
                [aiohttp.TCPConnector(limit=0, local_addr=(address, 0)) for address in buyers]
                if own_addresses
                else [aiohttp.TCPConnector(limit=0)]
            )
        ]

        async def send_request(number: int) -> None:
            client = clients[number % len(clients)]
            # Timed from the start of the task, so waiting for a connection counts too.
            started = time.perf_counter()
            cpu_before_ms = get_loop_cpu_ms(pid)
            path = f"/api/v1/products?q={rng.choice(SEARCH_TERMS)}&limit=10"
            if rng.random() < UNCACHED_SHARE:
                path += f"&price_to={rng.randint(200, 10**9)}"
            try:
                headers = {"X-Forwarded-For": buyers[number % BUYER_COUNT]}
                async with client.get(url + path, headers=headers) as response:
                    await response.read()
                    if response.status == 200:
                        latencies.latency_ms.append(1_000 * (time.perf_counter() - started))
                        latencies.work_ms.append(get_loop_cpu_ms(pid) - cpu_before_ms)
                    else:
                        latencies.failed += 1
            except (aiohttp.ClientError, TimeoutError, OSError):
                latencies.failed += 1

        start = time.perf_counter()
        tasks = []
        for number in range(int(seconds * BUYER_REQUESTS_PER_SECOND)):
            await asyncio.sleep(start + number / BUYER_REQUESTS_PER_SECOND - time.perf_counter())
            tasks.append(asyncio.create_task(send_request(number)))
        await asyncio.gather(*tasks)
    return latencies


# Attacks. Each runs until its process is killed.


async def flood(
    url: str, on_progress: Callable[[], None], path: str = "/api/v1/products?q=oak+{}", concurrency: int = 100
) -> None:
    """Send unique requests as fast as possible."""
    connector = aiohttp.TCPConnector(limit=0)
    async with aiohttp.ClientSession(connector=connector, headers=ATTACKER_HEADERS) as client:

        async def send_requests(index: int) -> None:
            number = index
            while True:
                number += concurrency
                with contextlib.suppress(aiohttp.ClientError, OSError, TimeoutError):
                    async with client.get(url + path.format(number)) as response:
                        await response.read()
                on_progress()

        await asyncio.gather(*map(send_requests, range(concurrency)))


async def connection_flood(url: str, on_progress: Callable[[], None]) -> None:
    """Send each request on a new connection and close it without reading the response."""

    async def send_requests(index: int) -> None:
        number = index
        while True:
            number += 100
            with contextlib.suppress(OSError):
                async with _open_connections(
                    url, 1, b"GET /api/v1/products?q=oak+%d " % number + _REQUEST_HEAD + b"\r\n"
                ) as (writer,):
                    await writer.drain()
                    writer.close()
            on_progress()

    await asyncio.gather(*map(send_requests, range(100)))


async def expensive_searches(url: str, on_progress: Callable[[], None]) -> None:
    """Send the most expensive query allowed: the maximum number of prefixes joined by OR."""
    letters = "abcdefghijklmnopqrstuvwxyz"
    prefixes = "+OR+".join(f"{first}*" for first in 2 * letters)
    await flood(url, on_progress, "/api/v1/products?limit=100&q={}+" + prefixes, 50)


async def oversized_searches(url: str, on_progress: Callable[[], None]) -> None:
    """Send queries with about 500 prefixes, far above the limit."""
    letters = "abcdefghijklmnopqrstuvw"
    prefixes = "+OR+".join(f"{first}{second}*" for first in letters for second in letters)
    await flood(url, on_progress, "/api/v1/products?limit=100&q={}+" + prefixes, 50)


@contextlib.asynccontextmanager
async def _open_connections(url: str, number: int, first: bytes) -> AsyncIterator[list[asyncio.StreamWriter]]:
    host, port = url.removeprefix("http://").split(":")
    writers = []
    for _ in range(number):
        _unread, writer = await asyncio.open_connection(host, int(port), limit=1_024)
        writer.write(first)
        writers.append(writer)
    yield writers


async def _drip(url: str, on_progress: Callable[[], None], number: int, first: bytes, more: bytes) -> None:
    """Open connections, send `first` on each, then trickle `more`. Reconnect when disconnected."""
    async with _open_connections(url, number, first) as writers:
        on_progress()
        while True:
            await asyncio.sleep(2)
            for index, writer in enumerate(writers):
                if writer.is_closing():
                    async with _open_connections(url, 1, first) as (writers[index],):
                        pass
                elif more:
                    with contextlib.suppress(OSError):
                        writers[index].write(more)


_REQUEST_HEAD = b"HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: 198.51.100.7\r\n"
idle_connections = partial(_drip, number=1_000, first=b"", more=b"")
slow_headers = partial(_drip, number=1_000, first=b"GET / " + _REQUEST_HEAD, more=b"X: y\r\n")
slow_bodies = partial(
    _drip,
    number=1_000,
    first=b"POST /api/v1/cart/estimate "
    + _REQUEST_HEAD
    + b"Content-Type: application/json\r\nContent-Length: 200000\r\n\r\n",
    more=b"x",
)
stalled_readers = partial(
    _drip, number=300, first=20 * (b"GET /api/v1/export/listings.ndjson " + _REQUEST_HEAD + b"\r\n"), more=b""
)
pipelined_not_found = partial(_drip, number=300, first=20 * (b"GET /nothing " + _REQUEST_HEAD + b"\r\n"), more=b"")
idle_websockets = partial(
    _drip,
    number=1_000,
    first=b"GET /gossip/v1 "
    + _REQUEST_HEAD
    + b"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
    + b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
    more=b"",
)


async def _abuse_channels(
    url: str,
    on_progress: Callable[[], None],
    service: ChannelService,
    number: int,
    abuse: Callable[[SecureSocket], Awaitable[None]],
) -> None:
    """Run `abuse` on `number` encrypted channels at once, again and again. The co-op's public ID is enough for this."""
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0), headers=ATTACKER_HEADERS) as client:
        async with client.get(url + "/coop/v1/genesis") as response:
            coop_id = compute_coop_id(await response.read())

        async def repeat() -> None:
            while True:
                with contextlib.suppress(aiohttp.ClientError, OSError, TimeoutError):
                    socket = await dial_channel(client, url, coop_id, service, Environment())
                    on_progress()
                    try:
                        await abuse(socket)
                    finally:
                        await socket.close()

        await asyncio.gather(*(repeat() for _ in range(number)))


async def _read_proof(socket: SecureSocket) -> None:
    """Make the listener of a tunnel compute a key agreement and a signature."""
    await socket.receive()


async def _withhold_last_frame(socket: SecureSocket) -> None:
    """Make the listener buffer most of the largest message."""
    for frame in socket._channel.encrypt(bytes(MAX_MESSAGE_BYTES))[:-1]:
        await socket.websocket.send_bytes(frame)
    while await socket.receive() is not None:
        pass


async def _drip_tunneled_body(socket: SecureSocket) -> None:
    await socket.send(b"POST /coop/v1/applications " + _REQUEST_HEAD + b"Content-Length: 200000\r\n\r\n")
    while True:
        await asyncio.sleep(2)
        await socket.send(b"x")


handshake_flood = partial(_abuse_channels, service=ChannelService.HTTP, number=100, abuse=_read_proof)
incomplete_messages = partial(_abuse_channels, service=ChannelService.HTTP, number=300, abuse=_withhold_last_frame)
slow_tunneled_bodies = partial(_abuse_channels, service=ChannelService.HTTP, number=300, abuse=_drip_tunneled_body)


async def decompression_bombs(url: str, on_progress: Callable[[], None]) -> None:
    """Send gzip bodies that expand a thousandfold."""
    bomb = gzip.compress(bytes(200 * MB))
    headers = {**ATTACKER_HEADERS, "Content-Encoding": "gzip", "Content-Type": "application/json"}
    async with aiohttp.ClientSession(headers=headers) as client:
        while True:
            with contextlib.suppress(aiohttp.ClientError, OSError, TimeoutError):
                async with client.post(url + "/api/v1/cart/estimate", data=bomb) as response:
                    await response.read()
            on_progress()
            await asyncio.sleep(0.1)


ATTACKS: dict[str, Callable[[str, Callable[[], None]], Awaitable[None]]] = {
    "single-client flood": flood,
    "single-client flood without reading responses": connection_flood,
    "expensive searches": expensive_searches,
    "searches for 500 prefixes joined by OR": oversized_searches,
    "1,000 idle connections": idle_connections,
    "1,000 slow request headers": slow_headers,
    "1,000 slow request bodies": slow_bodies,
    "300 clients that never read": stalled_readers,
    "6,000 pipelined requests for a missing path": pipelined_not_found,
    "1,000 idle websockets": idle_websockets,
    "encryption handshake flood": handshake_flood,
    "300 incomplete 2 MiB messages": incomplete_messages,
    "300 slow request bodies in tunnels": slow_tunneled_bodies,
    "bodies that decompress to 200 MB": decompression_bombs,
}


def _run_attacker(name: str, url: str, progress: Any) -> None:
    def record_progress() -> None:
        progress.value += 1

    os.nice(10)  # A real attacker has its own machine, so it must not take CPU time from the node.
    asyncio.run(ATTACKS[name](url, record_progress))  # type: ignore[arg-type]


# Measurement


@dataclass(frozen=True, slots=True)
class AttackResult:
    """Measurements from one attack."""

    name: str
    baseline_ms: float
    p99_ms: float
    extra_mb: float
    recovery_s: float
    """Time until ten consecutive requests were served at baseline latency."""
    peak_open_files: int
    """Peak number of open file descriptors, nearly all of them connections."""
    attack_rate: float
    """Attacker requests per second. Zero for attacks that only hold connections."""
    failed: int
    """Number of failed buyer requests."""
    baseline_edit_ms: float = 0.0
    edit_ms: float = 0.0
    """The p90 time for an edit to reach the other member."""
    baseline_work_ms: float = 0.0
    work_ms: float = 0.0
    """The p99 CPU time of the event loop per request."""

    @property
    def meets_targets(self) -> bool:
        """Whether latency, memory and replication stayed within their limits."""
        latency_limit_ms = max(
            MAX_SLOWDOWN * self.baseline_ms, 50
        )  # Less than 50 ms is imperceptible and within the variation between machines.
        return self.p99_ms <= min(latency_limit_ms, MAX_P99_MS) and self.extra_mb <= MAX_EXTRA_MB and self.is_replicated

    @property
    def is_replicated(self) -> bool:
        """Whether edits replicated in time."""
        return self.edit_ms <= max(MAX_SLOWDOWN * self.baseline_edit_ms, MAX_REPLICATION_MS)


def get_memory_mb(pid: int) -> float:
    """Return a process's anonymous resident memory in MB."""
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text("ascii").splitlines())
    return int(fields["RssAnon"].split()[0]) / 1_000


def count_open_files(pid: int) -> int:
    """Return the number of a process's open file descriptors."""
    return len(list(Path(f"/proc/{pid}/fd").iterdir()))


async def _track_peak_usage(pid: int) -> tuple[float, int]:
    """Sample until cancelled, then return the peak memory and the peak number of open files."""
    peak_mb = 0.0
    files = 0
    with contextlib.suppress(asyncio.CancelledError):
        while True:
            peak_mb, files = max(peak_mb, get_memory_mb(pid)), max(files, count_open_files(pid))
            await asyncio.sleep(0.1)
    return peak_mb, files


async def _measure_recovery(url: str, pid: int, baseline_ms: float, seed: int) -> float:
    started = time.perf_counter()
    while time.perf_counter() - started < 60:
        latencies = await run_buyers(url, pid, 0.2, seed)
        if not latencies.failed and statistics.median(latencies.latency_ms) <= max(MAX_SLOWDOWN * baseline_ms, 50):
            break
    return max(0.0, time.perf_counter() - started - 0.2)


async def _measure_attack(shops: tuple[ShopProcess, ShopProcess], name: str, seconds: float, seed: int) -> AttackResult:
    shop = shops[0]
    assert shop.process is not None
    baseline_edit_ms = await asyncio.to_thread(measure_replication_delay, shops, seconds / 3)
    await run_buyers(shop.url, shop.process.pid, WARMUP_SECONDS, seed)
    baseline = await run_buyers(shop.url, shop.process.pid, seconds, seed)
    before_mb = get_memory_mb(shop.process.pid)
    usage_task = asyncio.create_task(_track_peak_usage(shop.process.pid))
    spawn = multiprocessing.get_context("spawn")
    progress = spawn.Value("L", 0, lock=False)
    attacker = spawn.Process(target=_run_attacker, args=(name, shop.url, progress), daemon=True)
    attacker.start()
    try:
        await asyncio.to_thread(wait_until, lambda: progress.value, f"the attack to begin: {name}")
        before = progress.value
        started = time.perf_counter()
        latencies = await run_buyers(shop.url, shop.process.pid, seconds, seed + 1)
        attack_rate = (progress.value - before) / (time.perf_counter() - started)
        edit_ms = await asyncio.to_thread(measure_replication_delay, shops, seconds / 3)
    finally:
        attacker.kill()
        attacker.join()
    recovery_s = await _measure_recovery(shop.url, shop.process.pid, baseline.p99(), seed)
    usage_task.cancel()
    peak_mb, files = await usage_task
    return AttackResult(
        name,
        baseline.p99(),
        latencies.p99(),
        peak_mb - before_mb,
        recovery_s,
        files,
        attack_rate,
        latencies.failed,
        baseline_edit_ms,
        edit_ms,
        baseline.work_p99(),
        latencies.work_p99(),
    )


def set_up_shops(
    directory: Path, first: ShopProcess, second: ShopProcess, listing_count: int = LISTING_COUNT
) -> tuple[ShopProcess, ShopProcess]:
    """Start a co-op of two members and import listings into the first."""
    start_all([first, second])
    create_coop([first, second])
    first.cli("stock", "import", str(write_stock_csv(directory / "stock.csv", listing_count)))
    add_editable_listing((first, second))
    wait_until(lambda: first.rpc("search", text="oak", limit=1)["total"], "the listings to be searchable")
    return first, second


def run_attacks(directory: Path, names: Sequence[str], seconds: float, seed: int) -> list[AttackResult]:
    """Run the named attacks against one node, each for about `seconds`."""
    shops = ShopProcess.create(directory, "Anna"), ShopProcess.create(directory, "Bert")
    try:
        set_up_shops(directory, *shops)
        return [
            asyncio.run(_measure_attack(shops, name, seconds, 2 * index + seed + 1)) for index, name in enumerate(names)
        ]
    finally:
        for shop in shops:
            shop.kill()


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Run every attack for an equal share of the time budget."""
    from tests.faults import floods  # Avoids a circular import.

    seconds = max(2.0, (budget.seconds - 30) / (len(ATTACKS) + 2 * len(floods.FLOOD_MODES)) / 3.5)
    results = run_attacks(budget.folder, list(ATTACKS), seconds, budget.seed)
    results += floods.run_floods(budget.folder, seconds, budget.seed)
    return [
        GuaranteeResult(
            f"buyers at {BUYER_REQUESTS_PER_SECOND} requests/s: {result.name}",
            f"p99 <= {MAX_SLOWDOWN:.0f} x baseline and <= {MAX_P99_MS:.0f} ms; memory <= idle + "
            f"{MAX_EXTRA_MB:.0f} MB; edits replicate within {MAX_SLOWDOWN:.0f} x baseline or "
            f"{MAX_REPLICATION_MS:.0f} ms",
            f"p99 {result.p99_ms:.0f} ms, baseline {result.baseline_ms:.0f} ms; memory +{result.extra_mb:.0f} "
            f"MB; edits {result.edit_ms:.0f} ms, baseline {result.baseline_edit_ms:.0f} ms; CPU per request "
            f"{result.work_ms:.0f} ms, baseline {result.baseline_work_ms:.0f} ms; recovered after "
            f"{result.recovery_s:.1f} s; {result.peak_open_files} files open, {result.attack_rate:.0f} attacks/s",
            result.meets_targets,
            {
                "p99_ms": result.p99_ms,
                "baseline_ms": result.baseline_ms,
                "extra_mb": result.extra_mb,
                "recovery_s": result.recovery_s,
                "edit_ms": result.edit_ms,
            },
        )
        for result in results
    ]
