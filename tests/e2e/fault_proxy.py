"""Network fault injection with a TCP proxy in front of each node.

Every node advertises the address of its proxy, so all gossip passes through one. The proxies simulate what an
application can observe above TCP: latency, bursts, low bandwidth, resets and unreachable peers. Bytes are never
reordered, lost or duplicated; a lost packet stalls the stream for the retransmission time. See `namespaces.py` for real
packet loss.

The proxies run on their own thread and event loop. `ProxyNetwork` methods may be called from any other thread.
"""

from __future__ import annotations

import asyncio
import random
import re
import socket
import struct
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum
from functools import cached_property
from pathlib import Path
from typing import Any

PACKET_BYTES = 1_448
"""TCP payload per Ethernet frame."""
WINDOW_BYTES = 256 * 1024
"""Maximum bytes in flight per direction before the sender blocks."""


@dataclass(frozen=True, slots=True)
class LinkConditions:
    """Link quality, applied in each direction."""

    delay_s: float = 0.0
    loss: float = 0.0
    """Packet loss probability. A loss stalls the stream for `retransmit_s`, doubling on each repeated loss."""
    retransmit_s: float = 0.2
    reset_rate: float = 0.0
    """Probability that a packet resets its connection."""
    bytes_per_s: float | None = None


class PartitionMode(Enum):
    """How a partition affects connections."""

    REFUSE = "refuse"
    """Existing connections are reset and new ones refused, as with a rejecting firewall or a closed port."""
    BLACKHOLE = "blackhole"
    """Data is silently held until the partition heals.

    New connections are accepted but not forwarded, because only the kernel can ignore a SYN.
    """


Target = Callable[[], tuple[str, int] | None]
"""Returns a node's listen address, or None while it is down."""


@dataclass(eq=False)
class _ProxiedConnection:
    find_caller: Callable[[], str | None]
    callee: str
    writers: list[asyncio.StreamWriter] = field(default_factory=list)

    @cached_property
    def caller(self) -> str | None:
        """The node that has connected. Looked up only if needed, because that blocks all proxies for milliseconds."""
        return self.find_caller()

    def reset(self) -> None:
        """Abort both ends with RST, so that neither sees a clean close."""
        for writer in self.writers:
            sock: Any = writer.get_extra_info("socket")
            if sock is not None:
                with suppress(OSError):
                    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            writer.transport.abort()


class ProxyNetwork:
    """All proxies of one test. Use as a context manager."""

    def __init__(self, seed: int = 1) -> None:
        self.conditions = LinkConditions()
        self.stalls = 0
        """Number of simulated packet losses."""
        self.resets = 0
        """Number of connections reset at random."""
        self.blackholed = 0
        """Number of times traffic was held by a blackhole partition."""
        self._rng = random.Random(seed)
        self._partitions: list[tuple[frozenset[str], frozenset[str], PartitionMode]] = []
        self._names_by_pid: dict[int, str] = {}
        self._socket_owners: dict[str, int] = {}
        self._ports: dict[str, int] = {}
        self._connections: set[_ProxiedConnection] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._servers: list[asyncio.Server] = []
        self._changed = asyncio.Event()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="network", daemon=True)

    def __enter__(self) -> ProxyNetwork:
        """Start the proxy thread."""
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Reset all connections and stop listening."""
        self._run(self._stop())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(10)
        self._loop.close()

    # Nodes

    def add_proxy(self, name: str, target: Target) -> str:
        """Put a proxy in front of a node and return the URL that the node should advertise."""
        return f"http://127.0.0.1:{self._run(self._listen(name, target))}"

    def register_pid(self, name: str, pid: int) -> None:
        """Record a node's current process ID, by which the proxies identify its outgoing connections."""
        self._names_by_pid = {
            other_pid: other_name for other_pid, other_name in self._names_by_pid.items() if other_name != name
        } | {pid: name}

    # Partitions

    def partition(self, side_a: Iterable[str], side_b: Iterable[str], mode: PartitionMode) -> None:
        """Block traffic between two groups of nodes in both directions."""
        self._run(self._update_partitions(frozenset(side_a), frozenset(side_b), mode))

    def block_inbound(self, names: Iterable[str]) -> None:
        """Refuse inbound connections to these nodes, as a NAT router does. Outbound connections still work."""
        self._run(self._update_partitions(frozenset(), frozenset(names), PartitionMode.REFUSE))

    def heal(self) -> None:
        """Remove all partitions."""
        self._run(self._update_partitions(None, frozenset(), PartitionMode.REFUSE))

    def list_connections(self) -> list[tuple[str | None, str]]:
        """Return (caller, callee) for each open connection."""
        return [(connection.caller, connection.callee) for connection in list(self._connections)]

    # Event loop thread

    def _run(self, coroutine: Any) -> Any:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(30)

    async def _listen(self, name: str, target: Target) -> int:
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.current_task()
            assert task is not None
            self._tasks.add(task)
            try:
                await self._serve(name, target, reader, writer)
            except asyncio.CancelledError:
                return  # asyncio streams would log a cancelled handler as an error.
            finally:
                self._tasks.discard(task)

        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        self._servers.append(server)
        return int(server.sockets[0].getsockname()[1])

    async def _stop(self) -> None:
        # asyncio leaks a socket if its server closes between accept() and the start of the handler. So stop accepting,
        # let every accepted connection reach its handler and be reset there, and only then close the servers.
        for server in self._servers:
            self._loop.remove_reader(server.sockets[0].fileno())
        while asyncio.all_tasks() - {asyncio.current_task()}:
            for task in self._tasks:
                task.cancel()
            await asyncio.sleep(0)
        for server in self._servers:
            server.close()

    async def _update_partitions(
        self, side_a: frozenset[str] | None, side_b: frozenset[str], mode: PartitionMode
    ) -> None:
        if side_a is None:
            self._partitions.clear()
        else:
            self._partitions.append((side_a, side_b, mode))
        for connection in list(self._connections):
            if self._find_partition(connection) is PartitionMode.REFUSE:
                connection.reset()
        self._changed.set()
        self._changed = asyncio.Event()

    def _find_partition(self, connection: _ProxiedConnection) -> PartitionMode | None:
        """Return the mode of the partition between two nodes, if any. An empty first side matches all callers."""
        callee = connection.callee
        for side_a, side_b, mode in self._partitions:
            if not side_a:
                if callee in side_b:
                    return mode
            elif (caller := connection.caller) is None:
                return PartitionMode.REFUSE  # The caller disconnected before it could be identified.
            elif (callee in side_b and caller in side_a) or (callee in side_a and caller in side_b):
                return mode
        return None

    async def _serve(
        self, name: str, target: Target, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        ports = writer.get_extra_info("peername")[1], writer.get_extra_info("sockname")[1]
        connection = _ProxiedConnection(
            lambda: self._names_by_pid.get(find_connection_owner(*ports, self._names_by_pid, self._socket_owners) or 0),
            name,
            [writer],
        )
        self._connections.add(connection)
        try:
            if self._find_partition(connection) is PartitionMode.REFUSE:
                return
            await self._wait_while_blackholed(connection)
            address = target()
            if address is None:
                return
            try:
                upstream_reader, upstream_writer = await asyncio.open_connection(*address)
            except OSError:
                return
            connection.writers.append(upstream_writer)
            tasks = [
                asyncio.ensure_future(self._forward(connection, *streams))
                for streams in ((reader, upstream_writer), (upstream_reader, writer))
            ]
            try:
                await asyncio.gather(*tasks)
            except OSError:
                pass
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)
        finally:
            self._connections.discard(connection)
            connection.reset()

    async def _forward(
        self, connection: _ProxiedConnection, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Forward one direction, delivering chunks in order at their due times."""
        loop = asyncio.get_running_loop()
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(maxsize=WINDOW_BYTES // (16 * PACKET_BYTES))

        async def deliver() -> None:
            while True:
                due, data = await queue.get()
                await asyncio.sleep(max(0.0, due - loop.time()))
                await self._wait_while_blackholed(connection)
                if not data:
                    if writer.can_write_eof():
                        writer.write_eof()
                    return
                writer.write(data)
                await writer.drain()

        delivery = asyncio.ensure_future(deliver())
        try:
            last_due = link_free_at = loop.time()
            while data := await reader.read(16 * PACKET_BYTES):
                conditions = self.conditions
                if self._should_reset(conditions, data):
                    self.resets += 1
                    connection.reset()
                    return
                link_free_at = max(link_free_at, loop.time()) + (
                    len(data) / conditions.bytes_per_s if conditions.bytes_per_s else 0.0
                )
                # TCP preserves order, so a chunk is never due before the previous one.
                last_due = max(last_due, link_free_at + conditions.delay_s) + self._draw_stall(conditions, data)
                await queue.put((last_due, data))
            await queue.put((last_due, b""))
            await delivery
        finally:
            delivery.cancel()
            await asyncio.gather(delivery, return_exceptions=True)

    def _should_reset(self, conditions: LinkConditions, data: bytes) -> bool:
        return conditions.reset_rate > 0 and any(
            self._rng.random() < conditions.reset_rate for _ in _packet_offsets(data)
        )

    def _draw_stall(self, conditions: LinkConditions, data: bytes) -> float:
        """Return the delay in seconds that retransmissions add to a chunk."""
        seconds = 0.0
        for _ in _packet_offsets(data) if conditions.loss else ():
            backoff_s = conditions.retransmit_s
            while self._rng.random() < conditions.loss:
                self.stalls += 1
                seconds += backoff_s
                backoff_s *= 2
        return seconds

    async def _wait_while_blackholed(self, connection: _ProxiedConnection) -> None:
        while self._find_partition(connection) is PartitionMode.BLACKHOLE:
            self.blackholed += 1
            await self._changed.wait()


def _packet_offsets(data: bytes) -> range:
    return range(0, len(data), PACKET_BYTES)


# Caller identification


def find_connection_owner(port: int, to_port: int, pids: Iterable[int], owners: dict[str, int]) -> int | None:
    """Return which of `pids` owns the TCP connection from `port` to `to_port`. Linux only (reads /proc).

    Both ports are needed because connections to different destinations can share a source port.
    *owners* caches the owner of every socket seen, since a partition asks about all connections at once.
    """
    pattern = rf":{port:04X} \w+:{to_port:04X}(?: +\S+){{6}} +([1-9]\d*)"
    inode = re.search(pattern, Path("/proc/net/tcp").read_text("ascii"))
    if inode is None:
        return None
    name = f"socket:[{inode[1]}]"
    for pid in pids:
        if name in owners:
            break
        with suppress(OSError):  # The process exited or a descriptor was just closed.
            for entry in list(Path(f"/proc/{pid}/fd").iterdir()):
                with suppress(OSError):
                    owners[str(entry.readlink())] = pid
    return owners.get(name)
