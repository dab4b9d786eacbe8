"""Liveness and readiness checks, and their probes. The reasons are public, so they name no files or members.

Any recent write shows that the database is writable. Only an idle node makes a probe write, at most once a minute.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import hdrs, web

from coopnode.common.i18n import _
from coopnode.node.runtime import disk_full
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.storage import StorageError

PROBE_INTERVAL_MS = 60_000
PROBE_RETRY_MS = 5_000
"""Delay before retrying a failed probe write."""
PROBE_TIMEOUT_S = 10.0


class ReadinessChecker:
    """Checks a node's liveness and readiness."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self.is_shutting_down = False
        """Set when the process stops accepting connections."""
        self._version = -1
        self._checked_at_ms = 0
        self._is_writable = True

    @property
    def is_alive(self) -> bool:
        """False once a task has found the database unusable."""
        return self._node.failed is None or not self._node.failed.done()

    async def get_unready_reasons(self) -> list[str]:
        """Return why the node is not ready, or an empty list."""
        stalled = [
            _("The background task '{name}' makes no progress.", name=task.name)
            for task in self._node.context.tasks.list_stalled()
        ]
        return [*await self.list_node_problems(), *stalled]

    async def list_node_problems(self) -> list[str]:
        """Return the reasons other than stalled tasks, which the operator sees with their causes instead."""
        node = self._node
        if node.failed is None:
            return [_("This node is starting.")]
        if self.is_shutting_down or not self.is_alive:
            return [_("This node is stopping.")]
        reasons = []
        if not await self._can_write():
            reasons.append(
                _("This node's database is not writable.")
                if node.context.config.database_url
                else _("This node's disk is not writable.")
            )
        if not node.indexer.is_ready:
            reasons.append(_("The search index is being updated."))
        if (halt_reason := node.context.publisher.halt_reason) is not None:
            reasons.append(_("This node has stopped publishing: {reason}.", reason=halt_reason.label.translate()))
        return reasons

    async def _can_write(self) -> bool:
        database = self._node.context.database
        now_ms = self._node.context.env.monotonic_ms()
        if database.write_error:  # the disk-full handler retries by itself
            return False
        if database.version != self._version:
            self._version = database.version
            self._checked_at_ms = now_ms
            self._is_writable = True
        elif now_ms - self._checked_at_ms >= (PROBE_INTERVAL_MS if self._is_writable else PROBE_RETRY_MS):
            self._checked_at_ms = now_ms
            try:
                async with asyncio.timeout(PROBE_TIMEOUT_S):
                    await self._node.write(disk_full.probe_disk)
                self._is_writable = True
            except (StorageError, TimeoutError):
                self._is_writable = False
        return self._is_writable


READINESS_KEY = web.AppKey("readiness", ReadinessChecker)
"""Application key for the readiness checker."""


def create_probe_routes(readiness: ReadinessChecker) -> Iterator[web.RouteDef]:
    """Return the monitoring routes."""

    async def healthz(_: web.Request) -> web.Response:
        """Liveness probe: the process responds and can use its database."""
        return text_response("ok") if readiness.is_alive else text_response("This node has failed.", 503)

    async def readyz(_: web.Request) -> web.Response:
        """Readiness probe: report whether the node is ready, or why not."""
        reasons = await readiness.get_unready_reasons()
        return text_response(" ".join(reasons), 503) if reasons else text_response("ready")

    yield web.get("/healthz", healthz)
    yield web.get("/readyz", readyz)


def text_response(text: str, status: int = 200) -> web.Response:
    """Return one line of text that is never cached."""
    return web.Response(text=f"{text}\n", status=status, headers={hdrs.CACHE_CONTROL: "no-store"})
