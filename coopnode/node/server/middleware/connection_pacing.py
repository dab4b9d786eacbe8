"""Delays the connections of clients that connect too often through a trusted proxy.

Behind a proxy all clients share one listen backlog, so one client's flood would delay everyone. The client of each new
connection is identified by peeking at its X-Forwarded-For header, which is cheap and consumes no data. A flooding
client's connections then wait in a separate queue. Unidentified clients are never delayed.
"""

from __future__ import annotations

import asyncio
import math
import re
import socket
from collections import OrderedDict
from collections.abc import Callable
from contextlib import suppress

from coopnode.common.clients import MAX_TRACKED_CLIENTS
from coopnode.node.server.middleware.fair_queue import MAX_QUEUED_PER_CLIENT, PACING_INTERVAL_S, TOO_MANY_REQUESTS_TEXT
from coopnode.node.server.middleware.rate_limit import (
    Networks,
    address_to_client_key,
    is_trusted_proxy,
    resolve_forwarded_for,
)

BURST_CONNECTIONS = 8
"""Connections per client that are served without delay. A browser opens six at once."""
MAX_DELAYED_CONNECTIONS = 256
"""Limit on delayed connections across all clients. Each holds a file descriptor."""
HANDSHAKE_COST = 4
"""How many connections a WebSocket counts as, because anyone can make the node compute an encryption handshake."""
PEEK_BYTES = 16_384
_FORWARDED_FOR = re.compile(rb"\r\nx-forwarded-for:([^\r]*)", re.IGNORECASE)
_TOO_MANY_REQUESTS = (
    "HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nRetry-After: 1\r\n"
    f"Content-Type: text/plain\r\nContent-Length: {len(TOO_MANY_REQUESTS_TEXT)}\r\n\r\n{TOO_MANY_REQUESTS_TEXT}"
).encode()


class AcceptQueue:
    """Connections to one port that are delayed because their client connects too often.

    `protocol_factory` creates the asyncio protocol that eventually serves them.
    """

    def __init__(
        self, protocol_factory: Callable[[], asyncio.Protocol], proxies: Networks, requests_per_minute: int
    ) -> None:
        self._protocol_factory = protocol_factory
        self._proxies = proxies
        self._pace_s = min(PACING_INTERVAL_S, 60 / requests_per_minute) if requests_per_minute else 0.0
        self._due_s: OrderedDict[str, float] = OrderedDict()
        """Scheduled time of each client's latest connection, on the event loop's clock."""
        self._delayed: dict[socket.socket, asyncio.TimerHandle] = {}
        self._handoff_tasks: set[asyncio.Task[None]] = set()

    def intercept(self, connection: socket.socket, address: str) -> bool:
        """Delay or reject a new connection if needed. Returns False if it can be served now."""
        client, cost = self._peek_client(connection, address) if self._pace_s else (None, 0)
        if client is None:
            return False
        loop = asyncio.get_running_loop()
        now_s = loop.time()
        due_s = max(self._due_s.get(client, -math.inf), now_s - BURST_CONNECTIONS * self._pace_s) + cost * self._pace_s
        if due_s > now_s + MAX_QUEUED_PER_CLIENT * self._pace_s or (
            due_s > now_s and len(self._delayed) >= MAX_DELAYED_CONNECTIONS
        ):
            _reject(connection)
            return True
        self._due_s[client] = due_s
        self._due_s.move_to_end(client)
        if len(self._due_s) > MAX_TRACKED_CLIENTS:
            self._due_s.popitem(last=False)
        if due_s > now_s:
            self._delayed[connection] = loop.call_at(due_s, self._release, connection)
        return due_s > now_s

    async def flush(self) -> None:
        """Serve all delayed connections immediately, before shutdown."""
        for connection in list(self._delayed):
            self._release(connection)
        await asyncio.gather(*self._handoff_tasks)

    def _peek_client(self, connection: socket.socket, address: str) -> tuple[str | None, int]:
        """Peek at the headers of a proxy connection, and return its client and how many connections it counts as.

        The client is None if the proxy is not trusted, the headers are incomplete or the client is unknown.
        """
        if not is_trusted_proxy(address, self._proxies):
            return None, 0
        try:
            headers, end, _ = connection.recv(PEEK_BYTES, socket.MSG_PEEK | socket.MSG_DONTWAIT).partition(b"\r\n\r\n")
        except OSError:
            return None, 0  # no data yet
        forwarded_for = [line.decode("latin-1") for line in _FORWARDED_FOR.findall(headers)]
        client = address_to_client_key(resolve_forwarded_for(address, forwarded_for, self._proxies)) if end else None
        return client, HANDSHAKE_COST if b"\r\nupgrade:" in headers.lower() else 1

    def _release(self, connection: socket.socket) -> None:
        self._delayed.pop(connection).cancel()
        task = asyncio.create_task(self._hand_off(connection), name="hand-off")
        self._handoff_tasks.add(task)
        task.add_done_callback(self._handoff_tasks.discard)

    async def _hand_off(self, connection: socket.socket) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(self._protocol_factory, connection)
        except OSError:
            connection.close()


def _reject(connection: socket.socket) -> None:
    """Send a 429 and close. A proxy that gets no response would mark the node as down for everyone."""
    with connection, suppress(OSError):
        connection.recv(PEEK_BYTES, socket.MSG_DONTWAIT)  # closing with unread data would send a TCP reset
        connection.send(_TOO_MANY_REQUESTS, socket.MSG_DONTWAIT)
