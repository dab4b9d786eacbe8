"""Graceful shutdown and restart, triggered by a signal or a command.

Clients with an open connection may be about to send a request, so they get a short grace period in which each response
closes the connection. Every wait has a timeout.
"""

from __future__ import annotations

import asyncio
import signal
from http import HTTPStatus

from aiohttp import hdrs, web

from coopnode.common.errors import NodeError
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.monitoring.readiness import READINESS_KEY
from coopnode.node.storage import StaleDatabaseError, StorageError

DRAIN_TIMEOUT_S = 2.0
"""Grace period for open connections."""
DRAIN_POLL_INTERVAL_S = 0.05
"""How often to check whether any remain."""
SHUTDOWN_TIMEOUT_S = 10.0
"""Time allowed for in-flight requests to finish."""


class ShutdownController:
    """Tracks whether the process should stop and whether it restarts afterwards."""

    def __init__(self) -> None:
        self._requested = asyncio.Event()
        self.should_restart = False
        """Whether the node restarts after stopping."""
        self.is_stale = False
        """Whether the restart is forced because the database was replaced or rolled back."""

    def stop(self) -> None:
        """Request a shutdown without restart."""
        self.should_restart = False
        self._requested.set()

    def restart(self) -> None:
        """Request a restart, unless the node is already stopping."""
        self.should_restart = self.should_restart or not self._requested.is_set()
        self._requested.set()

    def install_signal_handlers(self) -> None:
        """Stop on SIGINT and SIGTERM, and restart on SIGUSR2."""
        loop = asyncio.get_running_loop()
        for signum in (signal.SIGINT, signal.SIGTERM):
            loop.add_signal_handler(signum, self.stop)
        loop.add_signal_handler(signal.SIGUSR2, self.restart)

    async def wait_for_request(self) -> None:
        """Wait for a stop or restart request."""
        await self._requested.wait()

    async def wait(self, node: NodeRuntime) -> None:
        """Wait for a stop or restart request. If the node fails instead, raise the cause."""
        assert node.failed is not None
        node.failed.add_done_callback(lambda _: self.stop())
        await self._requested.wait()
        if node.failed.done():
            error = node.failed.exception()
            self.should_restart = self.is_stale = isinstance(error, StaleDatabaseError)
            if self.should_restart:
                return
            if isinstance(error, (NodeError, StorageError)):
                raise error
            raise NodeError("The node stopped because of an error: {reason}", reason=error)


SHUTDOWN_KEY = web.AppKey("shutdown", ShutdownController)


async def close_if_shutting_down(request: web.Request, response: web.StreamResponse) -> None:
    """Add `Connection: close` to responses once shutdown has begun."""
    if request.app[READINESS_KEY].is_shutting_down and response.status != HTTPStatus.SWITCHING_PROTOCOLS:
        response.force_close()
        response.headers[hdrs.CONNECTION] = "close"


async def drain_connections(runner: web.AppRunner) -> None:
    """Give each open connection time for one more request."""
    for _ in range(round(DRAIN_TIMEOUT_S / DRAIN_POLL_INTERVAL_S)):
        if runner.server is None or not runner.server.connections:
            return
        await asyncio.sleep(DRAIN_POLL_INTERVAL_S)
