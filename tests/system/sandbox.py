"""What a machine's operating system gives to `coopnode`: a clock, a network and a terminal.

Only the standard library is patched, so this works with any release.
"""

from __future__ import annotations

import errno
import getpass
import selectors
import socket
import time
from dataclasses import dataclass
from typing import Any
from unittest.mock import patch
from weakref import WeakKeyDictionary

from tests.system.clock import POLL_INTERVAL_S, SharedInteger
from tests.system.network import LOCALHOST, PUBLIC_PREFIX, to_loopback, to_public


@dataclass(frozen=True)
class Sandbox:
    """The surroundings of one process. It is pickled, and the new process calls `enter`."""

    jumped_ms: SharedInteger
    skipped_ms: SharedInteger
    clock_error_ms: SharedInteger
    public_ip: str
    recovery_key: str
    """What the operator types at a hidden prompt."""

    def enter(self) -> None:
        self._replace_clocks()
        self._translate_addresses()
        patch.object(getpass, "getpass", return_value=self.recovery_key).start()

    def _replace_clocks(self) -> None:
        real_time_ns = time.time_ns
        real_monotonic_ns = time.monotonic_ns
        real_select = selectors.DefaultSelector.select

        def time_ns() -> int:
            shift_ms = self.jumped_ms.value + self.skipped_ms.value + self.clock_error_ms.value
            return real_time_ns() + shift_ms * 1_000_000

        def monotonic_ns() -> int:
            return real_monotonic_ns() + self.skipped_ms.value * 1_000_000

        def select(selector: selectors.DefaultSelector, timeout: float | None = None) -> Any:
            """Wake the event loop often enough to notice skipped time."""
            return real_select(selector, None if timeout is None else min(timeout, POLL_INTERVAL_S))

        patch.multiple(
            time,
            time_ns=time_ns,
            time=lambda: time_ns() / 1e9,
            monotonic_ns=monotonic_ns,
            monotonic=lambda: monotonic_ns() / 1e9,
        ).start()
        patch.object(selectors.DefaultSelector, "select", select).start()

    def _translate_addresses(self) -> None:
        real: Any = socket.SocketType
        destinations: WeakKeyDictionary[socket.socket, tuple[str, int]] = WeakKeyDictionary()

        def connect(sock: socket.socket, address: Any) -> None:
            if sock.family != socket.AF_UNIX and address[0] != LOCALHOST:
                if not address[0].startswith(PUBLIC_PREFIX):
                    raise OSError(errno.ENETUNREACH, "Network is unreachable")
                destinations[sock] = address
                sock.bind((to_loopback(self.public_ip), 0))
                address = LOCALHOST, address[1]
            real.connect(sock, address)

        def getpeername(sock: socket.socket) -> Any:
            address = real.getpeername(sock)
            return destinations.get(sock) or _translate_caller(sock, address)

        def accept(sock: socket.socket) -> tuple[int, Any]:
            descriptor, address = real._accept(sock)
            return descriptor, _translate_caller(sock, address)

        def sendto(_sock: socket.socket, data: bytes, *_destination: object) -> int:
            """Drop a datagram. No two members share a local network, so mDNS finds nobody."""
            return len(data)

        patch.multiple(socket.socket, connect=connect, getpeername=getpeername, _accept=accept, sendto=sendto).start()


def _translate_caller(sock: socket.socket, address: Any) -> Any:
    if sock.family != socket.AF_INET or address[0] == LOCALHOST:
        return address
    return to_public(address[0]), address[1]
