"""Hourly limits on what anonymous visitors can start. Each feature has its own, so abusing one closes no other."""

from __future__ import annotations

from collections.abc import Callable

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.durations import HOUR_MS
from coopnode.storage import Transaction
from coopnode.web.middleware.rate_limit import ClientRateLimiter, get_client_key

MAX_PER_CLIENT = 10
MAX_PER_CLIENT_WHEN_BUSY = 2
"""Applies once half of the node's quota is used, so that a few clients cannot take the rest."""
_MINUTES_PER_HOUR = 60
"""Slowing the limiter's clock by this factor turns its per-minute limit into a per-hour limit."""


class GuestQuota:
    """The hourly quota of one feature, for each client and, by the setting `guest_checkouts_per_hour`, for the node."""

    def __init__(
        self,
        node: NodeRuntime,
        count_since: Callable[[Transaction, int], int],
        exceeded: Message,
        *,
        disabled: Message | None = None,
        node_limit: int = 0,
    ) -> None:
        """*count_since* returns the uses of the feature since a time in ms. The messages are those of the errors.

        A feature that the setting must not turn off has its own *node_limit* instead of a *disabled* message.
        """
        self._node_limit = node_limit
        self._node = node
        self._count_since = count_since
        self._disabled, self._exceeded = disabled, exceeded
        self._limiter = ClientRateLimiter(MAX_PER_CLIENT)

    async def acquire(self, request: web.Request) -> None:
        """Count one use. Raises NodeError with status 404 if guests are disabled, or 429 if a limit is reached."""
        context = self._node.context
        node_limit = self._node_limit or context.config.guest_checkouts_per_hour
        if not node_limit and self._disabled is not None:
            raise NodeError(self._disabled, status=404, code="no_guests")
        used = await self._node.read(self._count_since, context.env.now_ms() - HOUR_MS)
        if used >= node_limit or not self._admit_client(request, is_busy=2 * used >= node_limit):
            raise NodeError(self._exceeded, status=429, code="too_many_orders")

    def _admit_client(self, request: web.Request, *, is_busy: bool) -> bool:
        client = get_client_key(request)
        if client is None:
            return True
        status = self._limiter.acquire(client, self._node.context.env.monotonic_ms() // _MINUTES_PER_HOUR)
        return not status.wait_ms and (not is_busy or MAX_PER_CLIENT - status.remaining <= MAX_PER_CLIENT_WHEN_BUSY)
