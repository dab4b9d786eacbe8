"""Limits on anonymous guests, each of whose rooms and actions creates work for sellers."""

from __future__ import annotations

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.quotas import Quota
from coopnode.modules.goal_rooms.tables import RoomGuestRow
from coopnode.node.server.middleware.rate_limit import ClientRateLimiter
from coopnode.node.server.services.container import WebServices
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.buyers.guest_quota import GuestQuota

MAX_ROOM_ACTIONS_PER_MINUTE = 30
"""Limit per guest. This node signs each action and sends it to all participants."""
INVITATIONS_PER_DAY = Quota(total=150, per_client=20)
"""New rooms and later invitations. The total stays below what a member accepts from this node in a day."""


class GuestRoomLimits:
    """The limits that the pages and the API share."""

    def __init__(self, services: WebServices) -> None:
        self._node = node = services.node
        exceeded = Message("Too many requests. Try again later.")
        disabled = Message("Guests cannot start projects on this site. Try another member's site.")
        self.invitations = GuestQuota(node, exceeded, disabled=disabled, quota=INVITATIONS_PER_DAY, window_ms=DAY_MS)
        self._action_limiter = ClientRateLimiter(MAX_ROOM_ACTIONS_PER_MINUTE)

    def check_action_limit(self, guest: RoomGuestRow) -> None:
        """Count a guest's goal room action. Raises NodeError if the guest has exceeded the per-minute limit."""
        now_ms = self._node.context.env.monotonic_ms()
        if self._action_limiter.acquire(f"{guest.room_id.hex()} {guest.seat}", now_ms).wait_ms:
            raise NodeError("Too many actions. Wait a minute and try again.", status=429, code="slow")
