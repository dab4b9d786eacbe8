"""The public listening sockets, with systemd socket activation and zero-downtime restart.

The sockets stay open across a restart. The kernel queues new connections until the next process accepts them, so
clients see only a short delay.
"""

from __future__ import annotations

import asyncio
import errno
import os
import socket
import sys
from collections.abc import Callable, Iterable
from contextlib import suppress

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.core.context import NodeContext
from coopnode.web.middleware import socket_filter
from coopnode.web.middleware.connection_limits import CONNECTION_LIMITER_KEY
from coopnode.web.middleware.connection_pacing import AcceptQueue

LAST_PORT_META_KEY = "last_port"
LISTEN_FDS_START = 3
"""First inherited file descriptor (sd_listen_fds(3)). Our own restart uses the same convention."""
RESTART_FD_NAME = "coopnode-restart"
"""LISTEN_FDNAMES value for sockets inherited from our own restart."""
ACCEPT_GRACE_S = 0.01
DEFER_ACCEPT_S = 1
"""A connection that has sent no data is accepted after this long."""
LISTEN_BACKLOG = 1_024
"""Connections that can queue while the node restarts."""
MAX_ACCEPTS_PER_TICK = 32
"""Connections accepted before yielding to the event loop. asyncio would otherwise drain the whole backlog."""
MAX_REJECTS_PER_TICK = 128
AdmissionCheck = Callable[[str], bool]


class FilteringSocket(socket.socket):
    """A listening socket that closes rejected connections before reading from them."""

    admit: AdmissionCheck = staticmethod(lambda _: True)
    accept_queue: AcceptQueue | None = None
    _accepted_count = 0

    def accept(self) -> tuple[socket.socket, tuple[str, int]]:
        """Return the next admitted connection.

        Raises BlockingIOError if there is none or it is time to yield to the event loop.
        """
        if self._accepted_count >= MAX_ACCEPTS_PER_TICK:
            self._accepted_count = 0
            raise BlockingIOError
        for _ in range(MAX_REJECTS_PER_TICK):
            try:
                fd, address = self._accept()  # type: ignore[attr-defined]  # as in socket.accept
            except OSError:
                self._accepted_count = 0
                raise
            if not self.admit(address[0]):
                os.close(fd)
                continue
            connection = socket.socket(self.family, self.type, self.proto, fileno=fd)
            if self.accept_queue is None or not self.accept_queue.intercept(connection, address[0]):
                self._accepted_count += 1
                return connection, address
        self._accepted_count = 0
        raise BlockingIOError


class PublicListener:
    """The public listening sockets of a node or remote worker."""

    def __init__(self, runner: web.AppRunner) -> None:
        """`runner` must come from `create_limited_runner` and already be set up."""
        assert runner.server is not None
        limiter = runner.app[CONNECTION_LIMITER_KEY]
        limiter.set_blocked_clients = self.set_blocked_clients
        self._accept_queue = AcceptQueue(runner.server, limiter.proxies, limiter.per_minute)
        self._runner = runner
        self._admit = limiter.admit_connection
        self._retained_sockets: list[socket.socket] = []
        self._serving_sockets: list[socket.socket] = []
        """The runner's copies of the same sockets."""

    async def open_from_config(self, context: NodeContext) -> str:
        """Listen on the configured address and return the URL.

        If the configured port is 0, the port from the last run is reused when free, so that peers can still find this
        node.
        """
        last_port = context.database.read(lambda tx: tx.meta.get_int(LAST_PORT_META_KEY))
        url = await self.open(context.config.host, context.config.port, preferred=last_port)
        context.database.write(lambda tx: tx.meta.set_int(LAST_PORT_META_KEY, self._runner.addresses[0][1]))
        return url

    async def open(self, host: str, port: int, *, preferred: int = 0) -> str:
        """Start listening and return the URL. Port 0 means `preferred` if it is free, otherwise any port.

        Raises NodeError if the port cannot be bound.
        """
        sockets = _get_inherited_sockets(host, port)
        if not sockets and port == 0:
            with suppress(NodeError):
                sockets = [_bind(host, preferred)]
        for sock in sockets or [_bind(host, port)]:
            self._retained_sockets.append(sock.dup())  # the runner closes its own copy
            filtering = FilteringSocket(sock.family, sock.type, sock.proto, fileno=sock.detach())
            filtering.admit, filtering.accept_queue = self._admit, self._accept_queue
            if sys.platform == "linux":  # accept only once data has arrived, so the accept queue can peek at it
                filtering.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, DEFER_ACCEPT_S)
            self._serving_sockets.append(filtering)
            socket_filter.set_blocked_clients(filtering, ())  # clear any filter left by the previous process
            await web.SockSite(self._runner, filtering, backlog=LISTEN_BACKLOG).start()
        address = self._runner.addresses[0]
        url_host = f"[{address[0]}]" if ":" in str(address[0]) else address[0]
        return f"http://{url_host}:{address[1]}"

    def set_blocked_clients(self, clients: Iterable[str]) -> None:
        """Drop packets from `clients`, replacing the previous block list."""
        blocked = list(clients)
        for sock in self._serving_sockets:
            socket_filter.set_blocked_clients(sock, blocked)

    async def close(self, *, keep_sockets: bool) -> None:
        """Stop accepting connections.

        With `keep_sockets`, new ones queue for the next process instead of being refused.
        """
        loop = asyncio.get_running_loop()
        for sock in self._serving_sockets:
            loop.remove_reader(sock)
        await self._accept_queue.flush()
        await asyncio.sleep(
            ACCEPT_GRACE_S
        )  # let connections that were already accepted reach the server before it closes
        for site in list(self._runner.sites):
            await site.stop()
        if not keep_sockets:
            for sock in self._retained_sockets:
                sock.close()

    def exec_restart(self) -> None:
        """Re-execute the same command with the currently installed code and the same sockets. Does not return."""
        fds = [fd.fileno() for fd in self._retained_sockets]
        scratch_fd = max(*fds, LISTEN_FDS_START + len(fds)) + 1
        for index, fd in enumerate(fds):  # move them aside first, since source and target descriptors may overlap
            os.dup2(fd, scratch_fd + index, inheritable=False)
        for index in range(len(fds)):
            os.dup2(scratch_fd + index, LISTEN_FDS_START + index)
        listen_env = {
            "LISTEN_PID": str(os.getpid()),
            "LISTEN_FDS": str(len(self._retained_sockets)),
            "LISTEN_FDNAMES": RESTART_FD_NAME,
        }
        sys.stdout.flush()
        sys.stderr.flush()
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | listen_env)  # noqa: S606 - (the command that started this process)


def _get_inherited_sockets(host: str, port: int) -> list[socket.socket]:
    """Return the listening sockets inherited from systemd or from this node's previous process.

    If the configured address has changed, the previous process's sockets are closed and none are returned.
    """
    listen_env = {name: os.environ.pop(name, "") for name in ("LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES")}
    if listen_env["LISTEN_PID"] != str(os.getpid()) or not listen_env["LISTEN_FDS"].isdecimal():
        return []
    sockets = [socket.socket(fileno=LISTEN_FDS_START + index) for index in range(int(listen_env["LISTEN_FDS"]))]
    for sock in sockets:
        sock.set_inheritable(False)
    if any(sock.family not in (socket.AF_INET, socket.AF_INET6) or sock.type != socket.SOCK_STREAM for sock in sockets):
        for sock in sockets:
            sock.close()
        raise NodeError("The socket passed by systemd is not a TCP socket. Check ListenStream in the socket unit.")
    if listen_env["LISTEN_FDNAMES"] == RESTART_FD_NAME and sockets[0].getsockname()[:2] != _resolve_listen_address(
        host, port, sockets[0]
    ):
        for sock in sockets:
            sock.close()
        return []
    return sockets


def _resolve_listen_address(host: str, port: int, current: socket.socket) -> tuple[str, int]:
    """Return the configured listen address, using the port of `current` if the configured port is 0."""
    try:
        address = socket.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)[0][4]
    except OSError:
        return "", 0
    return str(address[0]), int(address[1]) or current.getsockname()[1]


def _bind(host: str, port: int) -> socket.socket:
    try:
        family = socket.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)[0][0]
        return socket.create_server((host, port), family=family, backlog=LISTEN_BACKLOG)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise NodeError(
                "Port {port} on {host} is already in use. Stop the other program or choose another port with "
                "`--port 8421` or the 'port' setting.",
                port=port,
                host=host,
            ) from error
        if error.errno == errno.EACCES:
            raise NodeError("Permission denied for port {port}. Use a port above 1023.", port=port) from error
        if error.errno == errno.EADDRNOTAVAIL or isinstance(error, socket.gaierror):
            raise NodeError(
                "{host} is not an address of this machine. Set 'host' to 127.0.0.1 behind a proxy, or to "
                "0.0.0.0 to listen on all interfaces. Put the public address in 'public_url'.",
                host=host,
            ) from error
        raise NodeError(
            "Cannot listen on {host}:{port}: {reason}.", host=host, port=port, reason=error.strerror or error
        ) from error
