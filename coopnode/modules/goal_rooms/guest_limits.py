"""Limits on anonymous guests, each of whose rooms and actions creates work for sellers."""

from __future__ import annotations

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow
from coopnode.web.middleware.rate_limit import ClientRateLimiter
from coopnode.web.services.container import WebServices
from coopnode.web.services.guest_quota import GuestQuota

MAX_ROOM_ACTIONS_PER_MINUTE = 30
"""Limit per guest. This node signs each action and sends it to all participants."""


class GuestRoomLimits:
    """The limits that the pages and the API share."""

    def __init__(self, services: WebServices) -> None:
        self._node = node = services.node
        self._room_quota = GuestQuota(
            node,
            lambda tx, since_ms: tx.table(GoalRoomTable).count_guest_rooms(since_ms),
            Message("Too many requests in the last hour. Try again later."),
            disabled=Message("Guests cannot start projects on this site. Try another member's site."),
        )
        self._action_limiter = ClientRateLimiter(MAX_ROOM_ACTIONS_PER_MINUTE)

    async def check_room_limit(self, request: web.Request) -> None:
        """Count a guest's new goal room or invitation against the hourly quota. Raises NodeError."""
        await self._room_quota.acquire(request)

    def check_action_limit(self, guest: RoomGuestRow) -> None:
        """Count a guest's goal room action. Raises NodeError if the guest has exceeded the per-minute limit."""
        now_ms = self._node.context.env.monotonic_ms()
        if self._action_limiter.acquire(f"{guest.room_id.hex()} {guest.seat}", now_ms).wait_ms:
            raise NodeError("Too many actions. Wait a minute and try again.", status=429, code="slow")
