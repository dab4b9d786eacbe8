"""Measure what buyers see when the node, a worker or PostgreSQL is killed under load.

Runs a hub on PostgreSQL with two workers behind Caddy, once with socket activation and once without. Killed processes
restart after the delay in the systemd unit. The load is open-loop (50 requests and one order per second), so a stall
shows up as latency.
"""

from __future__ import annotations

import asyncio
import base64
import json
import os
import random
import re
import signal
import socket
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from subprocess import DEVNULL, CalledProcessError, Popen
from typing import Any

import aiohttp

from coopnode.modules.systemd.units import RESTART_DELAY_S
from tests.e2e.shop_process import ShopProcess, wait_until, write_stock_csv
from tests.e2e.socket_activation import SocketActivatedShop
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.support.metrics import parse_unlabeled_metrics
from tests.support.ports import find_free_port
from tests.support.postgres import PostgresServer

BALANCER_EXAMPLE = Path(__file__).parents[2] / "examples" / "proxy" / "workers.caddy"
LISTING_COUNT = 2_000
WORKERS = 2
REQUESTS_PER_SECOND = 50
ORDERS_PER_SECOND = 1
REQUEST_TIMEOUT_S = 30.0
"""How long a buyer waits for a response."""
DOWNTIME_S = 5.0
"""How long PostgreSQL stays down before it is restarted."""
PAUSE_S = 4.0
"""Time between outages."""
MAX_RECOVERY_S = 90.0
"""A node that has not recovered by then counts as failed."""
GUEST = {"name": "Ada"}
BASELINE = "nothing"


@dataclass(frozen=True, slots=True)
class RequestSample:
    """One buyer request or order."""

    started_s: float
    duration_s: float
    error: str = ""
    """The kind of failure, or "" on success."""

    @property
    def ended_s(self) -> float:
        """When the request completed or failed."""
        return self.started_s + self.duration_s


@dataclass(slots=True)
class OutageRecord:
    """The period from a kill until recovery."""

    killed_s: float
    recovered_s: float = 0.0
    requests: list[RequestSample] = field(default_factory=list)
    """Requests that overlapped the outage."""


def summarize_outages(outages: Sequence[OutageRecord]) -> tuple[str, dict[str, float]]:
    """Summarize outages of one kind as text and as metrics, using the worst value of each."""
    requests = [sample for outage in outages for sample in outage.requests]
    failed = [sample for sample in requests if sample.error]
    error_windows_s = [
        max((sample.ended_s - outage.killed_s for sample in outage.requests if sample.error), default=0.0)
        for outage in outages
    ]
    values = {
        "outages": len(outages),
        "requests": len(requests),
        "errors": len(failed),
        "last_error_s": round(max(error_windows_s, default=0.0), 1),
        "longest_wait_s": round(max((sample.duration_s for sample in requests if not sample.error), default=0.0), 1),
        "recovery_s": round(max((sample.recovered_s - sample.killed_s for sample in outages), default=0.0), 1),
    }
    kinds = ", ".join(f"{number} {kind}" for kind, number in Counter(sample.error for sample in failed).most_common())
    errors = f"{len(failed)} of {len(requests)} failed ({kinds}), the last after {values['last_error_s']} s"
    text = errors if failed else f"all {len(requests)} succeeded"
    return f"{text}; longest wait {values['longest_wait_s']} s", values


class BuyerLoad:
    """Sends searches and orders at fixed rates and records the results."""

    def __init__(self, url: str, member: str) -> None:
        self.requests: list[RequestSample] = []
        self.order_tokens: list[str] = []
        """Access tokens of all checkouts that the node acknowledged."""
        self._url = url
        self._member = member
        self._rng = random.Random(4)
        self._tasks: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def generate(self) -> AsyncIterator[None]:
        """Generate load during the block, then wait for outstanding requests."""
        timeout = aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_S)
        connector = aiohttp.TCPConnector(limit=0)
        async with aiohttp.ClientSession(self._url, timeout=timeout, connector=connector) as session:
            rates = ((REQUESTS_PER_SECOND, self._search), (ORDERS_PER_SECOND, self._place_order))
            schedulers = [asyncio.create_task(self._send_at_rate(session, *rate)) for rate in rates]
            try:
                yield
            finally:
                for scheduler in schedulers:
                    scheduler.cancel()
                await asyncio.gather(*schedulers, *self._tasks, return_exceptions=True)

    async def _send_at_rate(
        self, session: aiohttp.ClientSession, rate: int, send: Callable[[aiohttp.ClientSession], Awaitable[str]]
    ) -> None:
        started = time.monotonic()
        number = 0
        while True:
            number += 1
            await asyncio.sleep(max(0.0, started + number / rate - time.monotonic()))
            task = asyncio.create_task(self._record(send(session)))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _record(self, request: Awaitable[str]) -> None:
        started = time.monotonic()
        try:
            error = await request
        except TimeoutError:
            error = "timed out"
        except aiohttp.ClientConnectorError:
            error = "refused"
        except aiohttp.ClientError:
            error = "disconnected"
        self.requests.append(RequestSample(started, time.monotonic() - started, error))

    async def _search(self, session: aiohttp.ClientSession) -> str:
        """Search through a page or the API, with a mix of repeated and new queries."""
        number = self._rng.choice((self._rng.randrange(20), self._rng.randrange(100_000), 7))
        path = self._rng.choice(("/", "/api/v1/products"))
        async with session.get(
            path, params={"q": f"oak number {number}"}, headers=self._random_client_headers()
        ) as response:
            return await _describe_error(response)

    async def _place_order(self, session: aiohttp.ClientSession) -> str:
        token = base64.urlsafe_b64encode(os.urandom(21)).decode()
        items = [{"sku": f"S{self._rng.randrange(LISTING_COUNT):06d}", "quantity": 1}]
        order = {
            "member": self._member,
            "items": items,
            "shipping_method": "pick-up",
            "max_total": {"minor": 500, "currency": "EUR"},
        }
        checkout = {"customer": GUEST, "orders": [order], "access_token": token}
        async with session.post("/api/v1/checkout", json=checkout, headers=self._random_client_headers()) as response:
            error = await _describe_error(response)
        if not error:
            self.order_tokens.append(token)
        return error

    def _random_client_headers(self) -> dict[str, str]:
        """Return headers with a random client address, since the node queues requests per client."""
        return {"X-Forwarded-For": f"10.0.{self._rng.randrange(256)}.{self._rng.randrange(256)}"}


async def _describe_error(response: aiohttp.ClientResponse) -> str:
    """Describe a failed response by its status and problem title. Return "" on success."""
    text = await response.text()
    if response.status == 200:
        return ""
    return f"{response.status}" + (f" {json.loads(text)['title']}" if "problem" in response.content_type else " page")


class SupervisedHub:
    """A node with workers on PostgreSQL, with methods that kill and restart each part."""

    def __init__(self, directory: Path, server: PostgresServer, *, is_activated: bool) -> None:
        self.server = server
        self._port = socket.create_server(("127.0.0.1", 0), backlog=1_024)
        port = self._port.getsockname()[1]
        self._directory = directory
        self._node_port = port
        self._worker_port = _find_worker_ports()
        self._balancer: Popen[bytes] | None = None
        settings = {
            "port": port,
            "workers": WORKERS,
            "worker_port": self._worker_port,
            "guest_checkouts_per_hour": 10_000,
            "database_url": server.url(directory),
        }
        shop_class = SocketActivatedShop if is_activated else ShopProcess
        self.shop = shop_class.create(directory, "hub", **settings)
        if isinstance(self.shop, SocketActivatedShop):
            self.shop.port = self._port
        else:
            self._port.close()

    def start(self, stock: Path) -> BuyerLoad:
        """Start the node, import stock and return a load generator for it."""
        self.shop.start()
        self.shop.rpc("coop.create", name="Valley", charter="fast")
        self.shop.cli("stock", "import", str(stock))
        wait_until(
            lambda: self.shop.get("/api/v1/listings?q=oak")["total"] == LISTING_COUNT, "all listings to be searchable"
        )
        return BuyerLoad(self._start_balancer(), self.shop.rpc("status")["member"])

    def _start_balancer(self) -> str:
        """Run the documented example, and return its URL."""
        port = find_free_port()
        ports = {"8420": self._node_port, "8520": self._worker_port, "8521": self._worker_port + 1}
        routes = re.sub(r"8\d2\d", lambda match: str(ports[match[0]]), BALANCER_EXAMPLE.read_text("utf-8"))
        # Keep the buyers' made-up addresses.
        routes = routes.replace("transport http", "trusted_proxies 127.0.0.1\ntransport http")
        config = self._directory / "Caddyfile"
        config.write_text(f"{{\nadmin off\n}}\n:{port} {{\nbind 127.0.0.1\n{routes}}}\n", "utf-8")
        self._balancer = Popen(
            ["caddy", "run", "--config", config, "--adapter", "caddyfile"],
            env=os.environ | dict.fromkeys(("XDG_DATA_HOME", "XDG_CONFIG_HOME"), str(self._directory)),
            stderr=DEVNULL,
        )
        wait_until(lambda: _is_listening(port), "Caddy to listen")
        return f"http://127.0.0.1:{port}"

    def close(self) -> None:
        if self._balancer is not None:
            self._balancer.kill()
            self._balancer.wait()
        self.shop.kill()
        self._port.close()

    async def kill_node(self) -> None:
        """Kill the main process and restart it as systemd does."""
        await asyncio.to_thread(self.shop.kill)
        await asyncio.sleep(RESTART_DELAY_S)
        self.shop.launch()

    async def kill_worker(self) -> None:
        """Kill one HTTP worker."""
        assert self.shop.process is not None
        node = self.shop.process.pid
        before = _list_workers(node)
        os.kill(before[0], signal.SIGKILL)
        # Otherwise the health check could pass before the node notices the loss.
        await asyncio.to_thread(
            wait_until, lambda: set(_list_workers(node)) - set(before), "a replacement worker to start"
        )

    async def kill_database(self) -> None:
        """Kill the PostgreSQL postmaster and restart it after a delay."""
        os.kill(self.server.pid, signal.SIGKILL)
        await asyncio.sleep(DOWNTIME_S)
        for _ in range(20):  # Its child processes may still be exiting.
            with suppress(CalledProcessError):
                await asyncio.to_thread(self.server.start)
                return
            await asyncio.sleep(0.5)
        raise AssertionError("PostgreSQL did not restart")

    async def wait_until_healthy(self) -> None:
        """Wait until the node is ready and has all its workers."""
        timeout = aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_S)  # A request may be stuck on the killed process.
        async with asyncio.timeout(MAX_RECOVERY_S), aiohttp.ClientSession(self.shop.url, timeout=timeout) as session:
            while True:
                with suppress(aiohttp.ClientError, TimeoutError):
                    async with session.get("/metrics") as response:
                        metrics = parse_unlabeled_metrics(await response.text()) if response.ok else {}
                    if metrics.get("coopnode_ready") and metrics["coopnode_workers"] == WORKERS:
                        return
                await asyncio.sleep(0.1)

    async def find_lost_orders(self, tokens: Sequence[str]) -> list[str]:
        """Return a message for each acknowledged checkout that is missing."""
        missing = []
        async with aiohttp.ClientSession(self.shop.url) as session:
            for token in tokens:
                async with session.get(f"/api/v1/orders/{token}") as response:
                    body: Any = await response.json() if response.status == 200 else {}
                if len(body.get("orders", ())) != 1:
                    missing.append(f"checkout {token} was acknowledged but is missing")
        return missing


def _find_worker_ports() -> int:
    """Return the first of consecutive free ports, below the range that outgoing connections use."""
    return next(port for port in range(18_520, 19_000) if not any(map(_is_listening, range(port, port + WORKERS))))


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def _list_workers(pid: int) -> list[int]:
    """Return the process IDs of the node's HTTP workers. Linux only."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
    pids = []
    for child in children:
        with suppress(OSError):  # The process has exited.
            if b"--child=" in Path(f"/proc/{child}/cmdline").read_bytes():
                pids.append(int(child))
    return pids


async def run_outages(
    hub: SupervisedHub, load: BuyerLoad, kinds: dict[str, str], seconds: float
) -> dict[str, list[OutageRecord]]:
    """Cause each kind of outage in turn under load, at least once, and return the outages by kind.

    `kinds` maps labels to method names of `hub`. The `BASELINE` entry is an initial period without a kill.
    """
    deadline_s = time.monotonic() + seconds
    await hub.wait_until_healthy()
    outages_by_kind = {BASELINE: [OutageRecord(time.monotonic())], **{kind: list[OutageRecord]() for kind in kinds}}
    async with load.generate():  # separately, so that the first kill cannot hit a request of the baseline
        await asyncio.sleep(PAUSE_S)
    outages_by_kind[BASELINE][0].recovered_s = time.monotonic()
    async with load.generate():
        await asyncio.sleep(PAUSE_S)
        while not all(outages_by_kind.values()) or time.monotonic() < deadline_s:
            kind = min(kinds, key=lambda item: len(outages_by_kind[item]))
            outage = OutageRecord(time.monotonic())
            await getattr(hub, kinds[kind])()
            await hub.wait_until_healthy()
            outage.recovered_s = time.monotonic()
            outages_by_kind[kind].append(outage)
            await asyncio.sleep(PAUSE_S)
    for outage in (item for outages in outages_by_kind.values() for item in outages):
        outage.requests = [
            item for item in load.requests if outage.killed_s <= item.ended_s and item.started_s < outage.recovered_s
        ]
    return outages_by_kind


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Cause outages for the time budget, two thirds of it with socket activation."""
    stock = write_stock_csv(budget.folder / "stock.csv", LISTING_COUNT)
    server = PostgresServer(is_durable=True)
    results = []
    order_count = 0
    lost = []
    activated_kinds = {"a worker": "kill_worker", "the node": "kill_node", "PostgreSQL": "kill_database"}
    standalone_kinds = {"the node without socket activation": "kill_node"}
    try:
        for name, kinds, share in (("activated", activated_kinds, 2 / 3), ("standalone", standalone_kinds, 1 / 3)):
            hub = SupervisedHub(budget.folder / name, server, is_activated=name == "activated")
            try:
                load = hub.start(stock)
                outages_by_kind = asyncio.run(run_outages(hub, load, kinds, budget.seconds * share))
                lost += asyncio.run(hub.find_lost_orders(load.order_tokens))
            except TimeoutError:
                results.append(
                    GuaranteeResult(f"the hub ({name} port) recovers", f"within {MAX_RECOVERY_S:.0f} s", "no", False)
                )
                continue
            finally:
                hub.close()
            order_count += len(load.order_tokens)
            for kind, outages in outages_by_kind.items():
                text, values = summarize_outages(outages)
                must_not_fail = kind in (BASELINE, "a worker")
                target = "all requests succeed" if must_not_fail else "recovers automatically"
                text += "" if kind == BASELINE else f"; recovered after {values['recovery_s']} s"
                passed = not (must_not_fail and values["errors"])
                results.append(GuaranteeResult(f"{kind} is killed under load", target, text, passed, values))
    finally:
        server.remove()
    guarantee = "acknowledged orders survive all outages"
    measured = f"{len(lost)} of {order_count} checkouts lost"
    return [
        *results,
        GuaranteeResult(
            guarantee, "0 lost", measured, bool(order_count) and not lost, {"carts": order_count}, tuple(lost[:20])
        ),
    ]
