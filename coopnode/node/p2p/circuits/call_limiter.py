"""The rate at which a relay announces callers to one member.

The member opens a connection to the relay for each call, and the relay's connection limits apply to it like to any
client. Calls must therefore stay well below those limits, or callers could make the relay refuse the member.
"""

from __future__ import annotations

from coopnode.common.quotas import Quota, RecentUsage
from coopnode.protocol.durations import MINUTE_MS

MAX_CALLS_PER_MINUTE = 1_200
MAX_CALL_BURST = 48
"""Less than half of the connections that one address may open at once, since two members may share an address."""


class CallLimiter:
    """The calls to one reservation, which its callers share.

    *requests_per_minute* is the relay's limit for one address, or 0 if it has none.
    """

    def __init__(self, requests_per_minute: int) -> None:
        rate = min(
            MAX_CALLS_PER_MINUTE, max(1, requests_per_minute // 2) if requests_per_minute else MAX_CALLS_PER_MINUTE
        )
        burst = min(MAX_CALL_BURST, rate)
        self._quota = Quota(burst, burst)
        self._calls = RecentUsage(MINUTE_MS * burst // rate)

    def try_acquire(self, client: str | None, now_ms: int) -> bool:
        """Count a call and return True, or return False and count nothing. Localhost (None) has no own limit."""
        return self._calls.try_acquire(client, self._quota, now_ms) is not None
