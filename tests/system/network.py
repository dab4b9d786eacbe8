"""An internet on the loopback interface, with public addresses, routers and slow lines.

Nodes believe that they use addresses in 44.0.0.0/8, so that their address policy, dial-backs and limits apply as in
real life; `sandbox.py` translates. A connection to any such address goes to the same port of 127.0.0.1, where a proxy
forwards it. It comes from the caller's address in 127.0.0.0/8, which tells the proxy and the callee who is calling.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Coroutine
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, TypeVar

from tests.support.ports import find_free_port
from tests.system.clock import POLL_INTERVAL_S, WorldClock

T = TypeVar("T")

LOCALHOST = "127.0.0.1"
PUBLIC_PREFIX = "44."
LOOPBACK_PREFIX = "127."
CHUNK_BYTES = 65_536


def to_loopback(public_ip: str) -> str:
    return LOOPBACK_PREFIX + public_ip.removeprefix(PUBLIC_PREFIX)


def to_public(loopback_ip: str) -> str:
    return PUBLIC_PREFIX + loopback_ip.removeprefix(LOOPBACK_PREFIX)


@dataclass(frozen=True)
class Uplink:
    """A machine's connection to the internet."""

    ip: str
    port: int | None
    """The public port that leads to the node; None behind a router, which lets no connection in."""
    delay_s: float
    """In each direction."""

    @property
    def url(self) -> str:
        """The node's public address, or an empty string."""
        return "" if self.port is None else f"http://{self.ip}:{self.port}"


class Internet:
    """All uplinks of a run. The proxies have their own thread; call `close` to end it."""

    def __init__(self, clock: WorldClock) -> None:
        self._clock = clock
        self._uplinks: dict[str, Uplink] = {}
        """By IP address. Addresses are never used again."""
        self._servers: dict[Uplink, asyncio.Server] = {}
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="internet", daemon=True)
        self._thread.start()

    def connect(self, forwarded_port: int | None, delay_s: float) -> Uplink:
        """Return an uplink with a new address, which leads to `forwarded_port` of 127.0.0.1 if one is given."""
        ip = f"{PUBLIC_PREFIX}{len(self._uplinks) + 1}.0.1"
        uplink = Uplink(ip, None if forwarded_port is None else find_free_port(), delay_s)
        self._uplinks[ip] = uplink
        if forwarded_port is not None:
            self._servers[uplink] = self._run(self._listen(uplink, forwarded_port))
        return uplink

    def disconnect(self, uplink: Uplink) -> None:
        """Let nothing answer at an address any more."""
        if server := self._servers.pop(uplink, None):
            self._loop.call_soon_threadsafe(server.close)

    def close(self) -> None:
        """End the proxies. The nodes must have stopped."""
        for uplink in list(self._servers):
            self.disconnect(uplink)
        self._run(self._drain())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def _run(self, coroutine: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    async def _drain(self) -> None:
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(tasks)

    async def _listen(self, callee: Uplink, forwarded_port: int) -> asyncio.Server:
        async def serve(caller_reader: asyncio.StreamReader, caller_writer: asyncio.StreamWriter) -> None:
            source_ip = caller_writer.get_extra_info("peername")[0]
            caller = self._uplinks.get(to_public(source_ip), callee)  # buyers have no uplink of their own
            delay_s = max(caller.delay_s, callee.delay_s)
            try:
                reader, writer = await asyncio.open_connection(LOCALHOST, forwarded_port, local_addr=(source_ip, 0))
            except OSError:  # the node is off
                caller_writer.transport.abort()
                return
            await asyncio.gather(
                self._forward(caller_reader, writer, delay_s), self._forward(reader, caller_writer, delay_s)
            )

        return await asyncio.start_server(serve, LOCALHOST, callee.port)

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay_s: float) -> None:
        """Pass on one direction of a connection, and then its end, after a delay."""
        chunks: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def receive() -> None:
            with suppress(OSError):
                while data := await reader.read(CHUNK_BYTES):
                    chunks.put_nowait((self._clock.monotonic_s() + delay_s, data))
            chunks.put_nowait((self._clock.monotonic_s() + delay_s, b""))

        async def send() -> None:
            while True:
                due_s, data = await chunks.get()
                while self._clock.monotonic_s() < due_s:  # noqa: ASYNC110  # skipped time has no event
                    await asyncio.sleep(POLL_INTERVAL_S / 2)
                if not data or writer.is_closing():
                    writer.close()
                    return
                writer.write(data)

        await asyncio.gather(receive(), send())
