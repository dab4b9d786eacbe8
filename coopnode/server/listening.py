"""The public port: opened by the node or by systemd, and handed to the process that comes after this one.

Never closes the port between the two. The thing to understand: the kernel lets buyers in as long as anybody holds the
listening socket. They wait in its queue until the next process takes them, and notice nothing but a moment's delay.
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

from coopnode.core import Core
from coopnode.errors import NodeError
from coopnode.server import sieve
from coopnode.server.connections import CONNECTIONS
from coopnode.server.porch import Porch

LAST_PORT = "last_port"
FIRST_SOCKET = 3
"""Where systemd puts the sockets that it hands over (sd_listen_fds(3)), and so do we."""
OURS = "coopnode-restart"
"""What such a socket is called when this program has handed it to itself."""
LAST_IN_SECONDS = 0.01
SILENT_SECONDS = 1
"""After so long a caller is let in though it has said nothing."""
WAITING = 1_024
"""So many buyers may wait while the node starts again."""
AT_ONCE = 32
"""Callers who are let in before anybody else is looked at; asyncio would take the whole queue."""
REFUSED_AT_ONCE = 128
LetsIn = Callable[[str], bool]


class Guarded(socket.socket):
    """A listening socket that lets in only who may come; the others' connections end before anything is read."""

    lets_in: LetsIn = staticmethod(lambda _: True)
    porch: Porch | None = None
    _taken = 0

    def accept(self) -> tuple[socket.socket, tuple[str, int]]:
        """Return the next caller who may come in.

        Raises BlockingIOError when there is none, or others have to be seen to first.
        """
        if self._taken >= AT_ONCE:
            self._taken = 0
            raise BlockingIOError
        for _ in range(REFUSED_AT_ONCE):
            try:
                number, address = self._accept()  # type: ignore[attr-defined]  # as socket.accept does
            except OSError:
                self._taken = 0
                raise
            if not self.lets_in(address[0]):
                os.close(number)
                continue
            connection = socket.socket(self.family, self.type, self.proto, fileno=number)
            if self.porch is None or not self.porch.takes(connection, address[0]):
                self._taken += 1
                return connection, address
        self._taken = 0
        raise BlockingIOError


class Door:
    """The listening sockets of the public port of a node, or of a worker on another machine."""

    def __init__(self, runner: web.AppRunner) -> None:
        """*runner* comes from `watched_runner`, and has been set up."""
        assert runner.server is not None
        connections = runner.app[CONNECTIONS]
        connections.turn_away = self.turn_away
        self._porch = Porch(runner.server, connections.proxies, connections.a_minute)
        self._runner = runner
        self._lets_in = connections.lets_in
        self._held: list[socket.socket] = []
        self._taken: list[socket.socket] = []
        """The same sockets, as the runner has them."""

    async def open_as_before(self, core: Core) -> str:
        """Do what `open` does, as the settings of a node say.

        Where they leave the port open, it is the one of the last time if it is still free: members that restart at the
        same time would lose each other if each came back at a new address.
        """
        last = core.store.read(lambda tables: tables.meta.get_int(LAST_PORT))
        url = await self.open(core.config.host, core.config.port, preferred=last)
        core.store.write(lambda tables: tables.meta.set_int(LAST_PORT, self._runner.addresses[0][1]))
        return url

    async def open(self, host: str, port: int, *, preferred: int = 0) -> str:
        """Let callers in, and return the URL. Port 0 is the *preferred* one if that is free, else any.

        Raises NodeError where the port cannot be had.
        """
        given = _given(host, port)
        if not given and port == 0:
            with suppress(NodeError):
                given = [_bind(host, preferred)]
        for one in given or [_bind(host, port)]:
            self._held.append(one.dup())  # the runner closes its own
            guarded = Guarded(one.family, one.type, one.proto, fileno=one.detach())
            guarded.lets_in, guarded.porch = self._lets_in, self._porch
            if sys.platform == "linux":  # a caller comes in with its first bytes, so that the porch can look at them
                guarded.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, SILENT_SECONDS)
            self._taken.append(guarded)
            sieve.turn_away(guarded, ())  # the process before this one may have left somebody there
            await web.SockSite(self._runner, guarded, backlog=WAITING).start()
        address = self._runner.addresses[0]
        shown = f"[{address[0]}]" if ":" in str(address[0]) else address[0]
        return f"http://{shown}:{address[1]}"

    def turn_away(self, callers: Iterable[str]) -> None:
        """Hear nothing of *callers* until this is called again; all others are heard."""
        known = list(callers)
        for one in self._taken:
            sieve.turn_away(one, known)

    async def close(self, *, keep: bool) -> None:
        """Take no more callers. With *keep* they wait for the next process; else they are refused."""
        loop = asyncio.get_running_loop()
        for one in self._taken:
            loop.remove_reader(one)
        await self._porch.empty()
        await asyncio.sleep(LAST_IN_SECONDS)  # whom the loop has let in already must not meet a closed server
        for site in list(self._runner.sites):
            await site.stop()
        if not keep:
            for one in self._held:
                one.close()

    def start_again(self) -> None:
        """Become the same command anew, with the code that is installed now, and the same sockets. Does not return."""
        taken = [one.fileno() for one in self._held]
        above = max(*taken, FIRST_SOCKET + len(taken)) + 1
        for number, one in enumerate(taken):  # out of the way first: one may lie where another one has to go
            os.dup2(one, above + number, inheritable=False)
        for number in range(len(taken)):
            os.dup2(above + number, FIRST_SOCKET + number)
        said = {"LISTEN_PID": str(os.getpid()), "LISTEN_FDS": str(len(self._held)), "LISTEN_FDNAMES": OURS}
        sys.stdout.flush()
        sys.stderr.flush()
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | said)  # noqa: S606 (as this process was started)


def _given(host: str, port: int) -> list[socket.socket]:
    """Take the sockets that were handed to this process. What we had ourselves must still fit the settings."""
    said = {name: os.environ.pop(name, "") for name in ("LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES")}
    if said["LISTEN_PID"] != str(os.getpid()) or not said["LISTEN_FDS"].isdecimal():
        return []
    found = [socket.socket(fileno=FIRST_SOCKET + number) for number in range(int(said["LISTEN_FDS"]))]
    for one in found:
        one.set_inheritable(False)
    if any(one.family not in (socket.AF_INET, socket.AF_INET6) or one.type != socket.SOCK_STREAM for one in found):
        for one in found:
            one.close()
        raise NodeError("systemd hands the node a socket that is no TCP port: see ListenStream in its socket unit.")
    if said["LISTEN_FDNAMES"] == OURS and found[0].getsockname()[:2] != _address(host, port, found[0]):
        for one in found:
            one.close()
        return []
    return found


def _address(host: str, port: int, now: socket.socket) -> tuple[str, int]:
    """Return where the settings want the node to listen; on the port of *now* where they leave it open."""
    try:
        address = socket.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)[0][4]
    except OSError:
        return "", 0
    return str(address[0]), int(address[1]) or now.getsockname()[1]


def _bind(host: str, port: int) -> socket.socket:
    try:
        family = socket.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)[0][0]
        return socket.create_server((host, port), family=family, backlog=WAITING)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise NodeError(
                f"Port {port} on {host} is in use by another program. Stop that one, or choose another port: "
                "`--port 8421`, or 'port' in the settings."
            ) from error
        if error.errno == errno.EACCES:
            raise NodeError(f"Port {port} needs rights that this user does not have. Use a port above 1023.") from error
        if error.errno == errno.EADDRNOTAVAIL or isinstance(error, socket.gaierror):
            raise NodeError(
                f"{host} is no address of this machine. Set 'host' to 127.0.0.1 behind a proxy, or to 0.0.0.0 to be "
                "reached from everywhere; where others find you belongs in 'public_url'."
            ) from error
        raise NodeError(f"The node cannot listen on {host}:{port}: {error.strerror or error}.") from error
