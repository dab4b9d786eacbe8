"""The public listening sockets, with systemd socket activation and zero-downtime restart.

The sockets stay open across a restart. The kernel queues new connections until the next process accepts them, so
clients see only a short delay.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import os
import socket
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from itertools import chain, repeat
from typing import NamedTuple, Protocol

from aiohttp import web

from coopnode.common.config import HTTPS_AUTO, NodeConfig
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.runtime.https.certificates import NodeCertificates
from coopnode.node.server.middleware import socket_filter
from coopnode.node.server.middleware.connection_limits import CONNECTION_LIMITER_KEY
from coopnode.node.server.middleware.connection_pacing import AcceptQueue
from coopnode.node.server.middleware.tls_handshakes import TlsAcceptor
from coopnode.node.state.context import NodeContext

log = logging.getLogger(__name__)
LAST_PORT_META_KEY = "last_port"
ANY_IPV4_ADDRESS = "0.0.0.0"  # noqa: S104  # used only with the operator's consent to port mapping
LISTEN_FDS_START = 3
"""First inherited file descriptor (sd_listen_fds(3)). Our own restart uses the same convention."""
ACCEPT_GRACE_S = 0.01
DEFER_ACCEPT_S = 1
"""A connection that has sent no data is accepted after this long."""
LISTEN_BACKLOG = 1_024
"""Connections that can queue while the node restarts."""
MAX_ACCEPTS_PER_TICK = 32
"""Connections accepted before yielding to the event loop. asyncio would otherwise drain the whole backlog."""
MAX_REJECTS_PER_TICK = 128
AdmissionCheck = Callable[[str], bool]


class PortRole(Enum):
    """What a listening port is for. The values are the names for FileDescriptorName in a systemd socket unit."""

    MAIN = "main"
    """Plain HTTP on `host` and `port`. Sockets with an unknown name have this role."""
    HTTP = "http"
    HTTPS = "https"

    @property
    def restart_name(self) -> str:
        """The name of a socket that the node bound itself, and that must therefore follow its settings."""
        return f"coopnode-restart-{self.value}"


class NamedSocket(NamedTuple):
    """A listening socket and its entry in LISTEN_FDNAMES."""

    name: str
    sock: socket.socket


class ConnectionInterceptor(Protocol):
    """Sees accepted connections before the HTTP server does."""

    def intercept(self, connection: socket.socket, address: str) -> bool:
        """Take over a new connection and return True, or return False to have it served now."""

    async def flush(self) -> None:
        """Pass on or close every connection that is still held, before shutdown."""


class FilteringSocket(socket.socket):
    """A listening socket that closes rejected connections before reading from them."""

    admit: AdmissionCheck = staticmethod(lambda _: True)
    interceptor: ConnectionInterceptor | None = None
    _accepted_count = 0

    def accept(self) -> tuple[socket.socket, tuple[str, int]]:
        """Return the next admitted connection.

        Raises BlockingIOError if there is none or it is time to yield to the event loop.
        """
        for _ in range(MAX_REJECTS_PER_TICK):
            if self._accepted_count >= MAX_ACCEPTS_PER_TICK:
                break
            try:
                fd, address = self._accept()  # type: ignore[attr-defined]  # as in socket.accept
            except OSError:
                self._accepted_count = 0
                raise
            if not self.admit(address[0]):
                os.close(fd)
                continue
            connection = socket.socket(self.family, self.type, self.proto, fileno=fd)
            self._accepted_count += 1  # also if intercepted: reading headers and answering cost far more than closing
            if self.interceptor is None or not self.interceptor.intercept(connection, address[0]):
                return connection, address
        self._accepted_count = 0
        raise BlockingIOError


class PublicListener:
    """The public listening sockets of a node or worker."""

    def __init__(self, runner: web.AppRunner) -> None:
        """`runner` must come from `create_limited_runner` and already be set up."""
        assert runner.server is not None
        limiter = runner.app[CONNECTION_LIMITER_KEY]
        limiter.set_blocked_clients = self.set_blocked_clients
        self._accept_queue = AcceptQueue(runner.server, limiter.proxies, limiter.per_minute)
        self._interceptors: list[ConnectionInterceptor] = [self._accept_queue]
        self._inherited: dict[PortRole, list[NamedSocket]] = {}
        self._runner = runner
        self._admit = limiter.admit_connection
        self._retained_sockets: list[NamedSocket] = []
        self._serving_sockets: list[socket.socket] = []
        """The runner's copies of the same sockets."""

    async def open_from_config(self, context: NodeContext, certificates: NodeCertificates) -> str:
        """Listen on the configured address, and on the HTTP and HTTPS ports if HTTPS is on. Returns the main URL.

        If the configured port is 0, the port from the last run is reused when free, so that peers can still find this
        node.
        """
        config = context.config
        host = ANY_IPV4_ADDRESS if config.is_peer_only else config.host
        addresses = {PortRole.MAIN: (host, config.port)}
        if config.https == HTTPS_AUTO:
            addresses[PortRole.HTTP] = config.https_host, config.http_port
            addresses[PortRole.HTTPS] = config.https_host, config.https_port
        self._inherited = _get_inherited_sockets(addresses)
        last_port = context.database.read(lambda tx: tx.meta.get_int(LAST_PORT_META_KEY))
        url = await self._open_main(host, config.port, preferred=last_port)
        context.database.write(lambda tx: tx.meta.set_int(LAST_PORT_META_KEY, self._runner.addresses[0][1]))
        if config.https == HTTPS_AUTO:
            await self._open_https(config, certificates)
        if config.is_peer_only:
            with suppress(NodeError):  # the machine has no IPv6, or the socket was inherited
                await self._open_main("::", self._runner.addresses[0][1], preferred=0)
            url = url.replace(ANY_IPV4_ADDRESS, "127.0.0.1")
        return url

    async def open(self, host: str, port: int) -> str:
        """Start listening and return the URL. Port 0 means any port. Raises NodeError if the port cannot be bound."""
        self._inherited = _get_inherited_sockets({PortRole.MAIN: (host, port)})
        return await self._open_main(host, port, preferred=0)

    async def _open_main(self, host: str, port: int, *, preferred: int) -> str:
        sockets = self._inherited.pop(PortRole.MAIN, [])
        if not sockets and port == 0:
            with suppress(NodeError):
                sockets = [NamedSocket(PortRole.MAIN.restart_name, _bind(host, preferred))]
        for named in sockets or [NamedSocket(PortRole.MAIN.restart_name, _bind(host, port))]:
            await self._serve(named, self._accept_queue)
        address = self._runner.addresses[0]
        url_host = f"[{address[0]}]" if ":" in str(address[0]) else address[0]
        return f"http://{url_host}:{address[1]}"

    async def _open_https(self, config: NodeConfig, certificates: NodeCertificates) -> None:
        """Open the HTTP and HTTPS ports. A failure is only reported, since the node can still dial its peers."""
        assert self._runner.server is not None
        max_handshakes = self._runner.app[CONNECTION_LIMITER_KEY].max_total // 4
        tls_acceptor = TlsAcceptor(self._runner.server, lambda: certificates.ssl_context, max_handshakes)
        self._interceptors.append(tls_acceptor)
        for role, port, interceptor in (
            (PortRole.HTTP, config.http_port, None),
            (PortRole.HTTPS, config.https_port, tls_acceptor),
        ):
            try:
                for named in self._inherited.pop(role, None) or _bind_all(role, config.https_host, port):
                    await self._serve(named, interceptor)
            except OSError as error:
                certificates.port_problem = _describe_https_port_error(error, role, port)
                log.error("%s", certificates.port_problem)

    async def _serve(self, named: NamedSocket, interceptor: ConnectionInterceptor | None) -> None:
        name, sock = named
        self._retained_sockets.append(NamedSocket(name, sock.dup()))  # the runner closes its own copy
        filtering = FilteringSocket(sock.family, sock.type, sock.proto, fileno=sock.detach())
        filtering.admit = self._admit
        filtering.interceptor = interceptor
        if sys.platform == "linux":  # accept only once data has arrived, so the accept queue can peek at it
            filtering.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, DEFER_ACCEPT_S)
        self._serving_sockets.append(filtering)
        socket_filter.set_blocked_clients(filtering, ())  # clear any filter left by the previous process
        await web.SockSite(self._runner, filtering, backlog=LISTEN_BACKLOG).start()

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
        for interceptor in self._interceptors:
            await interceptor.flush()
        # let connections that were already accepted reach the server before it closes
        await asyncio.sleep(ACCEPT_GRACE_S)
        for site in list(self._runner.sites):
            await site.stop()
        if not keep_sockets:
            for _, sock in self._retained_sockets:
                sock.close()

    def exec_restart(self) -> None:
        """Re-execute the same command with the currently installed code and the same sockets. Does not return."""
        fds = [sock.fileno() for _, sock in self._retained_sockets]
        scratch_fd = max(*fds, LISTEN_FDS_START + len(fds)) + 1
        for index, fd in enumerate(fds):  # move them aside first, since source and target descriptors may overlap
            os.dup2(fd, scratch_fd + index, inheritable=False)
        for index in range(len(fds)):
            os.dup2(scratch_fd + index, LISTEN_FDS_START + index)
        listen_env = {
            "LISTEN_PID": str(os.getpid()),
            "LISTEN_FDS": str(len(self._retained_sockets)),
            "LISTEN_FDNAMES": ":".join(name for name, _ in self._retained_sockets),
        }
        sys.stdout.flush()
        sys.stderr.flush()
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | listen_env)  # noqa: S606 - (the command that started this process)


def _get_inherited_sockets(addresses: Mapping[PortRole, tuple[str, int]]) -> dict[PortRole, list[NamedSocket]]:
    """Return the listening sockets inherited from systemd or from this node's previous process.

    `addresses` has the configured host and port of each role in use. Sockets for other roles are closed, and so are
    those that the previous process bound to an address that has since changed.
    """
    listen_env = {name: os.environ.pop(name, "") for name in ("LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES")}
    if listen_env["LISTEN_PID"] != str(os.getpid()) or not listen_env["LISTEN_FDS"].isdecimal():
        return {}
    sockets = [socket.socket(fileno=LISTEN_FDS_START + index) for index in range(int(listen_env["LISTEN_FDS"]))]
    if any(sock.family not in (socket.AF_INET, socket.AF_INET6) or sock.type != socket.SOCK_STREAM for sock in sockets):
        for sock in sockets:
            sock.close()
        raise NodeError("The socket passed by systemd is not a TCP socket. Check ListenStream in the socket unit.")
    inherited: dict[PortRole, list[NamedSocket]] = {}
    for name, sock in zip(chain(listen_env["LISTEN_FDNAMES"].split(":"), repeat("")), sockets, strict=False):
        sock.set_inheritable(False)
        role = next((role for role in PortRole if name in (role.value, role.restart_name)), PortRole.MAIN)
        inherited.setdefault(role, []).append(NamedSocket(name, sock))
    for role, ((name, first), *_) in list(inherited.items()):
        if role not in addresses or (
            name == role.restart_name and first.getsockname()[:2] != _resolve_listen_address(*addresses[role], first)
        ):
            for unused in inherited.pop(role):
                unused.sock.close()
    return inherited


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


def _bind_all(role: PortRole, host: str, port: int) -> Iterator[NamedSocket]:
    """Listen on each address of `host`, or on IPv4 and IPv6 if it is empty. Raises OSError."""
    for family, *_, address in socket.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE):
        try:
            sock = socket.create_server(address, family=family, backlog=LISTEN_BACKLOG)
        except OSError as error:
            if error.errno != errno.EAFNOSUPPORT:  # a machine without IPv6 is fine
                raise
        else:
            yield NamedSocket(role.restart_name, sock)


def _describe_https_port_error(error: OSError, role: PortRole, port: int) -> Message:
    if error.errno == errno.EACCES:
        return Message(
            "The node has no permission to open port {port}. Run it as a system service (`sudo coopnode service "
            "install`), or set '{role}_port' to a port above 1023, forward port {port} to it and restart the node.",
            port=port,
            role=role.value,
        )
    if error.errno == errno.EADDRINUSE:
        return Message(
            "Another program, probably a web server, is using port {port}. Stop it and restart the node, or keep it "
            'as a reverse proxy and set https = "off".',
            port=port,
        )
    return Message(
        "The node cannot open port {port}: {reason}. Check 'https_host' in the settings and restart the node.",
        port=port,
        reason=error.strerror or error,
    )
