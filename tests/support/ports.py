"""Ports for servers whose address must be known before they start."""

from __future__ import annotations

import secrets
import socket
import sys
from contextlib import suppress


def find_free_port() -> int:
    """Return a port below those of outgoing connections, so that it stays free while its server is off.

    On Linux, no test process gets the same port again while this one runs.
    """
    while True:
        port = 10_000 + secrets.randbelow(22_000)
        with socket.socket() as probe, suppress(OSError):
            probe.bind(("127.0.0.1", port))
            if sys.platform == "linux":
                with socket.socket(socket.AF_UNIX) as reservation:
                    reservation.bind(f"\0coopnode test port {port}")
                    reservation.detach()
            return port
