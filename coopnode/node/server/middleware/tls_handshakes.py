"""TLS handshakes on the HTTPS port, with a timeout and a limit on how many are in progress.

aiohttp learns of a connection only after its handshake, so the connection limiter cannot see a client that stalls
before then. Each handshake uses the certificate that is current when it starts, so a renewal affects no connection.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from asyncio import sslproto
from collections.abc import Callable
from contextlib import suppress

from coopnode.common.quotas import ClientUsage
from coopnode.node.server.middleware.rate_limit import address_to_client_key

HANDSHAKE_TIMEOUT_S = 10.0
CLOSE_TIMEOUT_S = 10.0
"""Time allowed for a client to read the rest of a closed connection and acknowledge the close."""
FLUSH_TIMEOUT_S = 2.0
"""Time allowed for pending handshakes at shutdown."""
READ_BUFFER_BYTES = 32 * 1024
"""Two TLS records. asyncio's default of 256 KiB for each connection adds up to 1 GB at the connection limit."""


class TlsAcceptor:
    """Performs the handshakes of accepted connections and passes them to the protocols from `protocol_factory`.

    Beyond `max_pending` handshakes, the busiest client of the busiest network loses its oldest. While `get_context`
    returns None, connections are closed.
    """

    def __init__(
        self,
        protocol_factory: Callable[[], asyncio.Protocol],
        get_context: Callable[[], ssl.SSLContext | None],
        max_pending: int,
    ) -> None:
        sslproto.SSLProtocol.max_size = READ_BUFFER_BYTES  # asyncio has no setting for one connection
        self._protocol_factory = protocol_factory
        self._get_context = get_context
        self._max_pending = max_pending
        self._pending: dict[str | None, list[socket.socket]] = {}
        """Each client's connections that are in a handshake, oldest first."""
        self._usage = ClientUsage()
        self._tasks: set[asyncio.Task[None]] = set()

    def intercept(self, connection: socket.socket, address: str) -> bool:
        """Take over a new connection. Always returns True."""
        context = self._get_context()
        if context is None:
            connection.close()
            return True
        client = address_to_client_key(address)
        self._pending.setdefault(client, []).append(connection)
        self._usage.add(client)
        task = asyncio.create_task(self._shake_hands(client, connection, context), name="tls-handshake")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        if self._usage.total > self._max_pending:
            self._abort_oldest(self._usage.find_busiest())
        return True

    async def flush(self) -> None:
        """Let pending handshakes finish before shutdown, and abort those that take too long."""
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=FLUSH_TIMEOUT_S)
        while self._pending:
            self._abort_oldest(next(iter(self._pending)))
        await asyncio.gather(*self._tasks)

    async def _shake_hands(self, client: str | None, connection: socket.socket, context: ssl.SSLContext) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                self._protocol_factory,
                connection,
                ssl=context,
                ssl_handshake_timeout=HANDSHAKE_TIMEOUT_S,
                ssl_shutdown_timeout=CLOSE_TIMEOUT_S,
            )
        except OSError as error:  # a scanner or a plain HTTP client; asyncio has closed the connection
            # The traceback closes a reference cycle, which would keep 90 kB of buffers until a garbage collection.
            error.__traceback__ = None
        finally:
            self._remove(client, connection)

    def _abort_oldest(self, client: str | None) -> None:
        connection = self._pending[client][0]
        self._remove(client, connection)
        with suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)  # the handshake then fails, and its transport closes the socket

    def _remove(self, client: str | None, connection: socket.socket) -> None:
        if connection in self._pending.get(client, ()):
            self._pending[client].remove(connection)
            self._usage.add(client, -1)
            if not self._pending[client]:
                del self._pending[client]
