"""Limits on wrong passwords, codes and passphrases."""

from __future__ import annotations

from collections import OrderedDict

from coopnode.common.clients import MAX_TRACKED_CLIENTS, is_address
from coopnode.common.errors import NodeError
from coopnode.common.quotas import Quota, RecentUsage, RecordedUse
from coopnode.protocol.durations import HOUR_MS, MINUTE_MS

MAX_FREE_ATTEMPTS = 5
MAX_LOCKOUT_MS = 15 * MINUTE_MS
FORGET_AFTER_MS = 24 * 60 * MINUTE_MS
FAILURES_PER_HOUR = Quota(total=100, per_client=15)
"""For all clients that are known only by their address (OWASP ASVS 4.0, requirement 2.2.1)."""


class LoginThrottle:
    """Slows down each client exponentially, and lets strangers fail only `FAILURES_PER_HOUR` times together.

    A client that is no address, such as a known browser or this machine, is outside that quota, so that no guesser can
    lock it out.
    """

    def __init__(self) -> None:
        self._failures: OrderedDict[str | None, tuple[int, int]] = OrderedDict()
        """Client key -> (failures, locked until this time in ms)."""
        self._stranger_failures = RecentUsage(HOUR_MS)

    def begin_attempt(self, client: str | None, now_ms: int) -> None:
        """Count an attempt as failed in advance, so that concurrent ones count too. Raises NodeError while locked."""
        count, locked_until_ms = self._failures.get(client, (0, 0))
        if now_ms < locked_until_ms:
            raise _build_lockout_error(locked_until_ms - now_ms)
        if is_address(client) and not self._stranger_failures.try_acquire(client, FAILURES_PER_HOUR, now_ms):
            raise _build_lockout_error(HOUR_MS)
        count = 1 if now_ms - locked_until_ms > FORGET_AFTER_MS else count + 1
        excess = count - MAX_FREE_ATTEMPTS
        lockout_ms = 0 if excess < 0 else min(MAX_LOCKOUT_MS, MINUTE_MS << min(excess, 10))
        self._failures[client] = count, now_ms + lockout_ms
        self._failures.move_to_end(client)
        if len(self._failures) > MAX_TRACKED_CLIENTS:
            self._failures.popitem(last=False)

    def record_success(self, client: str | None, now_ms: int) -> None:
        """Take back the attempt that began at *now_ms*.

        Earlier failures stay, or users could log in between guesses to clear them.
        """
        self._stranger_failures.refund(RecordedUse(now_ms, client, 1))
        if client in self._failures:
            self._failures[client] = self._failures[client][0] - 1, now_ms


def _build_lockout_error(wait_ms: int) -> NodeError:
    return NodeError(
        "Too many failed attempts. Try again in {minutes} min, or use `coopnode login`.",
        minutes=-(-wait_ms // MINUTE_MS),
        status=429,
        code="too_many_attempts",
    )
