"""Where connections wait that a proxy opens for one caller faster than the node should take them.

Never reads anything away, and never holds up a connection of which it cannot tell whose it is. The thing to understand:
through a proxy all callers stand in one queue, and to set up a connection costs the web server many times as much as
a glance at its first bytes. So the queue is emptied by glances, and a flood waits here instead of before the others.
"""

from __future__ import annotations

import asyncio
import math
import re
import socket
from collections import OrderedDict
from collections.abc import Callable
from contextlib import suppress

from coopnode.server.limiting import MOST_CALLERS, Networks, behind, network, speaks_for_others
from coopnode.server.turns import MOST_IN_LINE, PACE_SECONDS, TOO_MUCH

AT_ONCE = 8
"""Connections of one caller that wait for nothing. A browser asks six things at once."""
MOST_WAITING = 256
"""All callers together: each is an open file."""
HEAD_BYTES = 16_384
_SAID = re.compile(rb"\r\nx-forwarded-for:([^\r]*)", re.IGNORECASE)
_REFUSAL = (
    "HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nRetry-After: 1\r\n"
    f"Content-Type: text/plain\r\nContent-Length: {len(TOO_MUCH)}\r\n\r\n{TOO_MUCH}"
).encode()


class Porch:
    """The connections that wait before one port; *serve* makes what answers on one."""

    def __init__(self, serve: Callable[[], asyncio.Protocol], proxies: Networks, requests_a_minute: int) -> None:
        self._serve = serve
        self._proxies = proxies
        self._pace_s = min(PACE_SECONDS, 60 / requests_a_minute) if requests_a_minute else 0.0
        self._due_s: OrderedDict[str, float] = OrderedDict()
        """By caller: the turn of its last connection, by the event loop's clock."""
        self._waiting: dict[socket.socket, asyncio.TimerHandle] = {}
        self._entering: set[asyncio.Task[None]] = set()

    def takes(self, connection: socket.socket, address: str) -> bool:
        """Whether a new connection from *address* cannot be served now. Then it is served later, or was refused."""
        caller = self._caller(connection, address) if self._pace_s else None
        if caller is None:
            return False
        loop = asyncio.get_running_loop()
        now_s = loop.time()
        due_s = max(self._due_s.get(caller, -math.inf), now_s - AT_ONCE * self._pace_s) + self._pace_s
        if due_s > now_s + MOST_IN_LINE * self._pace_s or (due_s > now_s and len(self._waiting) >= MOST_WAITING):
            _refuse(connection)
            return True
        self._due_s[caller] = due_s
        self._due_s.move_to_end(caller)
        if len(self._due_s) > MOST_CALLERS:
            self._due_s.popitem(last=False)
        if due_s > now_s:
            self._waiting[connection] = loop.call_at(due_s, self._let_in, connection)
        return due_s > now_s

    async def empty(self) -> None:
        """Serve all who wait, at once: the node is about to end."""
        for connection in list(self._waiting):
            self._let_in(connection)
        await asyncio.gather(*self._entering)

    def _caller(self, connection: socket.socket, address: str) -> str | None:
        """Return for whom a proxy has opened a connection; None where the whole head of a request does not say so."""
        if not speaks_for_others(address, self._proxies):
            return None
        try:
            head, end, _ = connection.recv(HEAD_BYTES, socket.MSG_PEEK | socket.MSG_DONTWAIT).partition(b"\r\n\r\n")
        except OSError:
            return None  # nothing has come yet
        said = [line.decode("latin-1") for line in _SAID.findall(head)]
        return network(behind(address, said, self._proxies)) if end else None

    def _let_in(self, connection: socket.socket) -> None:
        self._waiting.pop(connection).cancel()
        entering = asyncio.create_task(self._enter(connection), name="entering")
        self._entering.add(entering)
        entering.add_done_callback(self._entering.discard)

    async def _enter(self, connection: socket.socket) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(self._serve, connection)
        except OSError:
            connection.close()


def _refuse(connection: socket.socket) -> None:
    """Answer and hang up. A proxy that gets no answer takes the node for dead, and tells all buyers so."""
    with connection, suppress(OSError):
        connection.recv(HEAD_BYTES, socket.MSG_DONTWAIT)  # what stays unread turns the end into a reset
        connection.send(_REFUSAL, socket.MSG_DONTWAIT)
