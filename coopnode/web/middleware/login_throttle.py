"""Exponential backoff for wrong passwords, codes and passphrases."""

from __future__ import annotations

from collections import OrderedDict

from coopnode.common.errors import NodeError
from coopnode.protocol.durations import MINUTE_MS
from coopnode.web.middleware.rate_limit import MAX_TRACKED_CLIENTS

MAX_FREE_ATTEMPTS = 5
MAX_LOCKOUT_MS = 15 * MINUTE_MS
FORGET_AFTER_MS = 24 * 60 * MINUTE_MS


class LoginThrottle:
    """Counts failures per client, never per account, so that a guesser cannot lock out the owner.

    A guesser with many addresses is bounded by the cost of the hash and the password policy.
    """

    def __init__(self) -> None:
        self._failures: OrderedDict[str | None, tuple[int, int]] = OrderedDict()
        """Client key -> (failures, locked until this time in ms)."""

    def begin_attempt(self, client: str | None, now_ms: int) -> None:
        """Count an attempt as failed in advance, so that concurrent ones count too. Raises NodeError while locked."""
        count, locked_until_ms = self._failures.get(client, (0, 0))
        if now_ms < locked_until_ms:
            raise NodeError(
                "Too many failed attempts. Try again in {minutes} min, or use `coopnode login`.",
                minutes=-(-(locked_until_ms - now_ms) // MINUTE_MS),
                status=429,
                code="too_many_attempts",
            )
        count = 1 if now_ms - locked_until_ms > FORGET_AFTER_MS else count + 1
        excess = count - MAX_FREE_ATTEMPTS
        lockout_ms = 0 if excess < 0 else min(MAX_LOCKOUT_MS, MINUTE_MS << min(excess, 10))
        self._failures[client] = count, now_ms + lockout_ms
        self._failures.move_to_end(client)
        if len(self._failures) > MAX_TRACKED_CLIENTS:
            self._failures.popitem(last=False)

    def record_success(self, client: str | None, now_ms: int) -> None:
        """Take back the last attempt. Earlier failures stay, or users could log in between guesses to clear them."""
        if client in self._failures:
            self._failures[client] = self._failures[client][0] - 1, now_ms
