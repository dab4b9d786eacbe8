"""Limits on what visitors can start. Each feature has its own, so abusing one closes no other."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.quotas import Quota, RecentUsage
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.state import refusals
from coopnode.node.state.refusals import RefusalKind
from coopnode.protocol.durations import HOUR_MS

MIN_PER_CLIENT = 10
CLIENTS_PER_QUOTA = 20
"""One client may use the quota divided by this. It may be a carrier's NAT or a market's Wi-Fi."""


class GuestQuota:
    """One feature's quota, which its visitors share. By default it is the setting `guest_checkouts_per_hour`."""

    def __init__(
        self,
        node: NodeRuntime,
        exceeded: Message,
        *,
        disabled: Message | None = None,
        quota: Quota | None = None,
        window_ms: int = HOUR_MS,
    ) -> None:
        """The messages are those of the errors.

        The setting can lower a feature's own *quota*, and turn it off, only if there is a *disabled* message.
        """
        self._node = node
        self._exceeded = exceeded
        self._disabled = disabled
        self._own_quota = quota
        self._usage = RecentUsage(window_ms)

    @asynccontextmanager
    async def acquire(self, request: web.Request, amount: int = 1) -> AsyncIterator[None]:
        """Count a use, and take it back if the block raises an error for the visitor.

        Raises NodeError with status 404 if guests are disabled, or 429 if the visitor's share is used up.
        """
        quota = self._get_quota()
        now_ms = self._node.context.env.monotonic_ms()
        if not quota.total and self._disabled is not None:
            raise NodeError(self._disabled, status=404, code="no_guests")
        use = self._usage.try_acquire(get_client_key(request), quota, now_ms, amount)
        if use is None:
            if self._own_quota is None:  # otherwise there is no setting for the owner to raise
                await self._tell_owner()
            raise NodeError(self._exceeded, status=429, code="too_many_orders")
        try:
            yield
        except NodeError:
            self._usage.refund(use)
            raise

    def _get_quota(self) -> Quota:
        setting = self._node.context.config.guest_checkouts_per_hour
        if self._own_quota is None:
            return Quota(setting, max(MIN_PER_CLIENT, setting // CLIENTS_PER_QUOTA))
        if self._disabled is None:
            return self._own_quota
        return self._own_quota._replace(total=min(setting, self._own_quota.total))

    async def _tell_owner(self) -> None:
        node = self._node
        kind = RefusalKind.VISITORS
        if not await node.read(refusals.is_recent, node.context, kind, refusals.RECORD_INTERVAL_MS):
            await node.write(refusals.record_refusal, node.context, kind)
