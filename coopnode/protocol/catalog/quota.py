"""Per-author publishing quotas and the token buckets that enforce them.

Quotas cover heads (signed catalog versions) and statements (signed messages, such as ballots, that all nodes store).
Exceeding a quota delays relaying and fetching but never makes data invalid, because nodes may apply different limits at
a given moment. Buckets only report how long to wait. Times are monotonic milliseconds. See protocol/spec/catalog.md §4.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple

from msgspec import Struct

from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.durations import MINUTE_MS
from coopnode.protocol.limits import MAX_DELTA_BYTES, MAX_DELTA_OPS, MIB

HEADS_BURST_MS = 10_000
"""Burst window for new catalog versions. Shorter than a minute because every node must verify each one."""
MIN_CONNECTION_RATE_PER_MINUTE = 30_000
MAX_CONNECTION_RATE_PER_MINUTE = 120_000
CONNECTION_BURST_MS = 10_000


class QuotaTier(StrEnum):
    """The group of authors, members or applicants, that a publishing quota applies to."""

    ACTIVE = "active"
    APPLICANT = "applicant"
    """All non-members share one quota."""


def get_quota_tier(*, is_member: bool) -> QuotaTier:
    """Return which publishing quota applies to an author. New tiers are added here and in `DEFAULT_QUOTAS`."""
    return QuotaTier.ACTIVE if is_member else QuotaTier.APPLICANT


class AuthorQuota(Struct, frozen=True):
    """The publishing limits for one member. Each field is set by the co-op's policy `quota_<tier>_<field>`."""

    heads_per_minute: int
    statements_per_minute: int
    changes_per_minute: int
    """Records changed by catalog updates that come with a delta."""
    bytes_per_minute: int
    """Bytes of catalog deltas and signed statements. An update without a delta counts as the whole catalog."""
    records: int
    """Maximum records per catalog. Larger catalogs are not fetched."""
    bytes: int

    def allows_head(self, head: SignedHead) -> bool:
        """Return whether the catalog size that `head` declares is within the limits on records and bytes."""
        return head.record_count <= self.records and head.record_bytes <= self.bytes


DEFAULT_QUOTAS: dict[QuotaTier, AuthorQuota] = {
    QuotaTier.ACTIVE: AuthorQuota(3_000, 600, 60_000, 64 * MIB, 5_000_000, 2_048 * MIB),
    QuotaTier.APPLICANT: AuthorQuota(6, 60, MAX_DELTA_OPS, 1 * MIB, 1_000, 1 * MIB),
}
QUOTA_BOUNDS: dict[str, tuple[int, int]] = {
    "heads_per_minute": (6, 60_000),
    "statements_per_minute": (6, 60_000),
    "changes_per_minute": (MAX_DELTA_OPS, 10**8),
    "bytes_per_minute": (MAX_DELTA_BYTES, 10**12),
    "records": (1_000, 10**9),
    "bytes": (MAX_DELTA_BYTES, 10**13),
}
"""Range that a vote can set. The minimums ensure that any single catalog update can always be published."""


def get_quota_parameter_name(tier: QuotaTier, field: str) -> str:
    """Return the name of a policy parameter, such as `quota_active_heads_per_minute`."""
    return f"quota_{tier}_{field}"


def get_quota(policy: Mapping[str, int | str], tier: QuotaTier) -> AuthorQuota:
    """Return the publishing quota that co-op policy sets for a tier of authors. Invalid values get defaults."""
    values = {}
    for name in AuthorQuota.__struct_fields__:
        low, high = QUOTA_BOUNDS[name]
        configured = policy.get(get_quota_parameter_name(tier, name))
        values[name] = (
            min(max(configured, low), high) if isinstance(configured, int) else getattr(DEFAULT_QUOTAS[tier], name)
        )
    return AuthorQuota(**values)


class TokenBucket:
    """Token bucket that refills at `rate_per_minute` and holds at most `burst` tokens.

    A request for more than `burst` tokens is granted once the bucket is full, and leaves the balance negative.
    """

    def __init__(self, rate_per_minute: int, burst: int, now_ms: int) -> None:
        self._rate_per_minute = rate_per_minute
        self._burst = burst
        # In units of 1/60000 token, so that each millisecond adds an integer amount.
        self._level = burst * MINUTE_MS
        self._updated_at_ms = now_ms

    def set_rate(self, rate_per_minute: int, burst: int, now_ms: int) -> None:
        """Change the rate and burst without refunding consumed tokens."""
        self._refill(now_ms)
        self._rate_per_minute = rate_per_minute
        self._burst = burst
        self._level = min(self._level, burst * MINUTE_MS)

    def get_wait_ms(self, now_ms: int, cost: int) -> int:
        """Return the milliseconds until `cost` tokens are available, or 0 if they are available now."""
        self._refill(now_ms)
        return max(0, -((self._level - min(cost, self._burst) * MINUTE_MS) // self._rate_per_minute))

    def try_consume(self, now_ms: int, cost: int) -> int:
        """Take `cost` tokens and return 0, or take none and return the milliseconds until enough are available."""
        wait_ms = self.get_wait_ms(now_ms, cost)
        if wait_ms == 0:
            self._level -= cost * MINUTE_MS
        return wait_ms

    def force_consume(self, now_ms: int, cost: int) -> int:
        """Take `cost` tokens even if too few are left, and return the milliseconds until the deficit is refilled."""
        self._refill(now_ms)
        self._level -= cost * MINUTE_MS
        return self.get_wait_ms(now_ms, 0)

    def _refill(self, now_ms: int) -> None:
        elapsed_ms = max(0, now_ms - self._updated_at_ms)
        self._updated_at_ms = max(now_ms, self._updated_at_ms)
        self._level = min(self._level + elapsed_ms * self._rate_per_minute, self._burst * MINUTE_MS)


class QuotaCost(NamedTuple):
    """The tokens that a catalog update or signed statement takes from each of its author's rate-limit buckets."""

    heads: int = 0
    statements: int = 0
    changes: int = 0
    bytes: int = 0


def get_head_cost(head: SignedHead) -> QuotaCost:
    """Return the quota cost of a catalog update, using the sizes that its author declared, before fetching it.

    An update without a delta (a list of changes) is charged for the whole catalog, because the cost of syncing it is
    unknown.
    """
    if head.delta_op_count:
        return QuotaCost(heads=1, changes=head.delta_op_count, bytes=head.delta_bytes)
    return QuotaCost(heads=1, bytes=head.record_bytes)


def get_statement_cost(data: bytes) -> QuotaCost:
    """Return the quota cost of an encoded signed statement, such as a ballot."""
    return QuotaCost(statements=1, bytes=len(data))


class AuthorRateLimiter:
    """Enforces one member's publishing quota with a set of token buckets."""

    def __init__(self, quota: AuthorQuota, now_ms: int) -> None:
        self.quota = quota
        self._buckets = tuple(
            TokenBucket(rate_per_minute, burst, now_ms) for rate_per_minute, burst in _get_bucket_settings(quota)
        )

    def set_quota(self, quota: AuthorQuota, now_ms: int) -> None:
        """Switch to a new quota, after the co-op changed its policy or the author's membership status changed."""
        if quota == self.quota:
            return
        self.quota = quota
        for bucket, (rate_per_minute, burst) in zip(self._buckets, _get_bucket_settings(quota), strict=True):
            bucket.set_rate(rate_per_minute, burst, now_ms)

    def get_wait_ms(self, now_ms: int, cost: QuotaCost) -> int:
        """Return the milliseconds until the author's quota covers all of `cost`, or 0 if it does now."""
        waits = [
            bucket.get_wait_ms(now_ms, amount) for bucket, amount in zip(self._buckets, cost, strict=True) if amount
        ]
        return max(waits, default=0)

    def try_consume(self, now_ms: int, cost: QuotaCost) -> int:
        """Charge `cost` to the author's quota and return 0, or charge nothing and return the milliseconds to wait."""
        wait_ms = self.get_wait_ms(now_ms, cost)
        if wait_ms == 0:
            self.force_consume(now_ms, cost)
        return wait_ms

    def get_limiting_bucket(self, now_ms: int, cost: QuotaCost) -> str:
        """Return the name of the `QuotaCost` field whose bucket causes the longest wait."""
        waits = zip(QuotaCost._fields, self._buckets, cost, strict=True)
        return max(waits, key=lambda entry: entry[1].get_wait_ms(now_ms, entry[2]) if entry[2] else -1)[0]

    def force_consume(self, now_ms: int, cost: QuotaCost) -> None:
        """Charge `cost` to the author's quota, even if that exceeds it."""
        for bucket, amount in zip(self._buckets, cost, strict=True):
            bucket.force_consume(now_ms, amount)


def make_connection_bucket(member_count: int, quota: AuthorQuota, now_ms: int) -> TokenBucket:
    """Return the token bucket that rate-limits a connection. Each message and each signed object costs one token.

    The rate grows with the number of members and their publishing quota, between a fixed minimum and maximum.
    """
    rate_per_minute = 2 * member_count * (quota.heads_per_minute + quota.statements_per_minute)
    rate_per_minute = min(max(rate_per_minute, MIN_CONNECTION_RATE_PER_MINUTE), MAX_CONNECTION_RATE_PER_MINUTE)
    return TokenBucket(rate_per_minute, rate_per_minute * CONNECTION_BURST_MS // MINUTE_MS, now_ms)


def _get_bucket_settings(quota: AuthorQuota) -> list[tuple[int, int]]:
    """Return the (rate, burst) of each bucket, in the field order of `QuotaCost`."""
    return [
        (quota.heads_per_minute, max(1, quota.heads_per_minute * HEADS_BURST_MS // MINUTE_MS)),
        (quota.statements_per_minute, quota.statements_per_minute),
        (quota.changes_per_minute, quota.changes_per_minute),
        # Allow a full catalog to be republished at once.
        (quota.bytes_per_minute, max(quota.bytes, quota.bytes_per_minute)),
    ]
