"""The rate at which a relay announces callers to one member.

The member opens a connection to the relay for each call, and the relay's connection limits apply to it like to any
client. Calls must therefore stay well below those limits, or callers could make the relay refuse the member.
"""

from __future__ import annotations

from coopnode.protocol.catalog.quota import TokenBucket

MAX_CALLS_PER_MINUTE = 1_200
MAX_CALL_BURST = 48
"""Less than half of the connections that one address may open at once, since two members may share an address."""
CLIENTS_TO_DRAIN = 4
"""One client gets the rate and the burst divided by this."""


class CallLimiter:
    """A token bucket for one reservation, and a smaller one for each of its recent callers.

    *requests_per_minute* is the relay's limit for one address, or 0 if it has none.
    """

    def __init__(self, requests_per_minute: int, now_ms: int) -> None:
        rate = min(
            MAX_CALLS_PER_MINUTE, max(1, requests_per_minute // 2) if requests_per_minute else MAX_CALLS_PER_MINUTE
        )
        burst = min(MAX_CALL_BURST, rate)
        self._bucket = TokenBucket(rate, burst, now_ms)
        self._client_rate, self._client_burst = (max(1, limit // CLIENTS_TO_DRAIN) for limit in (rate, burst))
        self._clients: dict[str, TokenBucket] = {}

    def try_acquire(self, client: str | None, now_ms: int) -> bool:
        """Count a call and return True, or return False and count nothing. Localhost (None) has no own limit."""
        if self._bucket.get_wait_ms(now_ms, 1):
            return False
        if client is not None:
            self._forget_idle_clients(now_ms)
            bucket = self._clients.setdefault(client, TokenBucket(self._client_rate, self._client_burst, now_ms))
            if bucket.try_consume(now_ms, 1):
                return False
        self._bucket.force_consume(now_ms, 1)
        return True

    def _forget_idle_clients(self, now_ms: int) -> None:
        self._clients = {
            client: bucket for client, bucket in self._clients.items() if bucket.get_wait_ms(now_ms, self._client_burst)
        }
