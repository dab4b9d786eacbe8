"""Tests for quotas: token buckets never exceed their rate and never block forever."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import fields, replace

from coopnode.protocol.catalog import quota
from coopnode.protocol.catalog.head import SignedHead, StreamVersion
from coopnode.protocol.catalog.quota import (
    DEFAULT_QUOTAS,
    HEADS_BURST_MS,
    QUOTA_BOUNDS,
    AuthorQuota,
    AuthorRateLimiter,
    QuotaCost,
    QuotaTier,
    TokenBucket,
    get_head_cost,
    get_quota,
    get_quota_parameter_name,
    get_quota_tier,
    get_statement_cost,
    make_connection_bucket,
)
from coopnode.protocol.durations import MINUTE_MS
from coopnode.protocol.limits import MAX_DELTA_BYTES, MAX_DELTA_OPS
from tests.protocol.builders import FAST_SETTINGS, MemoryCatalog, make_member

ACTIVE_QUOTA = DEFAULT_QUOTAS[QuotaTier.ACTIVE]


def make_head(**changes: object) -> SignedHead:
    return replace(MemoryCatalog({"listing": {b"k": b"v"}}).sign_head(make_member(1)), **changes)


# Token bucket

REQUEST_SEQUENCES = st.lists(st.tuples(st.integers(0, 5_000), st.integers(1, 300)), min_size=1, max_size=60)


@FAST_SETTINGS
@given(per_minute=st.integers(1, 10_000), burst=st.integers(1, 200), requests=REQUEST_SEQUENCES)
def test_throughput_never_exceeds_rate_plus_burst(per_minute: int, burst: int, requests: list[tuple[int, int]]) -> None:
    """This holds for every time window, because debt is repaid before anything else passes."""
    bucket = TokenBucket(per_minute, burst, 0)
    now_ms = 0
    passed: list[tuple[int, int]] = []
    for pause_ms, cost in requests:
        now_ms += pause_ms
        if bucket.try_consume(now_ms, cost) == 0:
            passed.append((now_ms, cost))
    max_burst = max(burst, *(cost for _, cost in requests))
    for first, (start_ms, _) in enumerate(passed):
        for last in range(first, len(passed)):
            total = sum(cost for _, cost in passed[first : last + 1])
            assert total * MINUTE_MS <= per_minute * (passed[last][0] - start_ms) + max_burst * MINUTE_MS


@FAST_SETTINGS
@given(per_minute=st.integers(1, 10_000), burst=st.integers(1, 200), costs=st.lists(st.integers(1, 1_000), max_size=20))
def test_request_passes_after_the_reported_wait(per_minute: int, burst: int, costs: list[int]) -> None:
    bucket = TokenBucket(per_minute, burst, 0)
    now_ms = 0
    for cost in costs:
        wait_ms = bucket.try_consume(now_ms, cost)
        if wait_ms:
            assert bucket.try_consume(now_ms + wait_ms - 1, cost) > 0, "the request must not pass a millisecond earlier"
            now_ms += wait_ms
            assert bucket.try_consume(now_ms, cost) == 0


def test_bucket_starts_full_and_is_capped() -> None:
    bucket = TokenBucket(60, 5, 0)
    assert [bucket.try_consume(3_600_000, 1) for _ in range(7)] == [0, 0, 0, 0, 0, 1_000, 1_000]
    assert bucket.try_consume(3_601_000, 1) == 0


def test_cost_above_burst_waits_for_full_bucket_and_leaves_debt() -> None:
    bucket = TokenBucket(60, 5, 0)
    assert bucket.try_consume(0, 1) == 0
    assert bucket.try_consume(0, 65) == 1_000
    assert bucket.try_consume(1_000, 65) == 0
    assert bucket.get_wait_ms(1_000, 1) == 61_000


def test_clock_going_backward_adds_no_tokens() -> None:
    bucket = TokenBucket(60, 1, 10_000)
    assert bucket.try_consume(10_000, 1) == 0
    assert bucket.try_consume(0, 1) == 1_000
    assert bucket.try_consume(11_000, 1) == 0


def test_cost_can_be_charged_after_the_fact() -> None:
    bucket = TokenBucket(60, 5, 0)
    assert bucket.force_consume(0, 5) == 0
    assert bucket.force_consume(0, 2) == 2_000
    assert bucket.get_wait_ms(0, 0) == 2_000
    assert bucket.get_wait_ms(2_000, 0) == 0
    assert bucket.get_wait_ms(2_000, 1) == 1_000


def test_rate_change_applies_immediately() -> None:
    bucket = TokenBucket(60, 10, 0)
    bucket.set_rate(120, 4, 0)
    assert bucket.try_consume(0, 4) == 0
    assert bucket.get_wait_ms(0, 1) == 500
    bucket.set_rate(60, 10, 0)
    assert bucket.get_wait_ms(0, 1) == 1_000


# Policy


def test_policy_values_are_clamped_to_bounds() -> None:
    assert get_quota({}, QuotaTier.ACTIVE) == ACTIVE_QUOTA
    assert get_quota_parameter_name(QuotaTier.ACTIVE, "heads_per_minute") == "quota_active_heads_per_minute"
    names = [spec.name for spec in fields(AuthorQuota)]
    assert set(names) == set(QUOTA_BOUNDS)
    for name in names:
        low, high = QUOTA_BOUNDS[name]
        for voted, expected in ((low + 1, low + 1), (-1, low), (high + 1, high)):
            assert (
                getattr(get_quota({get_quota_parameter_name(QuotaTier.ACTIVE, name): voted}, QuotaTier.ACTIVE), name)
                == expected
            )
        assert get_quota({get_quota_parameter_name(QuotaTier.ACTIVE, name): "much"}, QuotaTier.ACTIVE) == ACTIVE_QUOTA
        assert (
            get_quota({get_quota_parameter_name(QuotaTier.ACTIVE, name): low + 1}, QuotaTier.APPLICANT)
            == DEFAULT_QUOTAS[QuotaTier.APPLICANT]
        )


@pytest.mark.parametrize("tier", QuotaTier)
def test_defaults_are_within_bounds_and_policy_names_fit(tier: QuotaTier) -> None:
    for name, (low, high) in QUOTA_BOUNDS.items():
        assert low <= getattr(DEFAULT_QUOTAS[tier], name) <= high
        assert len(get_quota_parameter_name(tier, name)) <= 64


def test_members_are_active_tier_and_others_are_applicants() -> None:
    assert get_quota_tier(is_member=True) is QuotaTier.ACTIVE
    assert get_quota_tier(is_member=False) is QuotaTier.APPLICANT


def test_default_quota_allows_performance_targets() -> None:
    """Targets: 20 members, 200 heads/s in total or 50 commits/s from a single member, and a million listings."""
    assert 20 * ACTIVE_QUOTA.heads_per_minute >= 200 * 60
    assert ACTIVE_QUOTA.heads_per_minute >= 50 * 60
    distributor = make_head(record_count=2_000_000, record_bytes=700_000_000, delta_op_count=0)
    assert ACTIVE_QUOTA.allows_head(distributor)
    account = AuthorRateLimiter(ACTIVE_QUOTA, 0)
    assert account.try_consume(0, get_head_cost(distributor)) == 0
    assert account.try_consume(0, get_head_cost(make_head(delta_op_count=1_000, delta_bytes=300_000))) == 0, (
        "the next head passes immediately"
    )
    assert account.try_consume(0, get_head_cost(distributor)) == 0, "a full republish passes too"


@pytest.mark.batch
def test_member_at_100_times_quota_is_throttled_to_quota() -> None:
    account = AuthorRateLimiter(ACTIVE_QUOTA, 0)
    passed = 0
    attempts = 100 * ACTIVE_QUOTA.heads_per_minute
    for number in range(attempts):
        passed += account.try_consume(number * MINUTE_MS // attempts, QuotaCost(heads=1)) == 0
    burst = ACTIVE_QUOTA.heads_per_minute * HEADS_BURST_MS // MINUTE_MS
    assert ACTIVE_QUOTA.heads_per_minute - 1 <= passed <= ACTIVE_QUOTA.heads_per_minute + burst


# Costs


def test_head_costs_its_deltas_or_its_full_state() -> None:
    assert get_head_cost(make_head(delta_op_count=7, delta_bytes=70)) == QuotaCost(heads=1, changes=7, bytes=70)
    assert get_head_cost(make_head(delta_op_count=0, record_bytes=5_000)) == QuotaCost(heads=1, bytes=5_000)
    assert get_statement_cost(bytes(300)) == QuotaCost(statements=1, bytes=300)


def test_any_head_passes_a_full_account_under_minimum_quota() -> None:
    minimum = get_quota(
        {get_quota_parameter_name(QuotaTier.ACTIVE, name): 0 for name in QUOTA_BOUNDS}, QuotaTier.ACTIVE
    )
    assert (
        AuthorRateLimiter(minimum, 0).try_consume(0, QuotaCost(heads=1, changes=MAX_DELTA_OPS, bytes=MAX_DELTA_BYTES))
        == 0
    )
    assert (
        AuthorRateLimiter(minimum, 0).try_consume(0, get_head_cost(make_head(delta_op_count=0, record_bytes=10**12)))
        == 0
    )


def test_cost_is_charged_entirely_or_not_at_all() -> None:
    account = AuthorRateLimiter(ACTIVE_QUOTA, 0)
    account.force_consume(0, QuotaCost(changes=ACTIVE_QUOTA.changes_per_minute))
    assert account.try_consume(0, QuotaCost(heads=1, changes=1_000)) == 1_000
    assert account.get_limiting_bucket(0, QuotaCost(heads=1, changes=1_000)) == "changes"
    burst = ACTIVE_QUOTA.heads_per_minute * HEADS_BURST_MS // MINUTE_MS
    assert [account.try_consume(0, QuotaCost(heads=1)) for _ in range(burst)] == [0] * burst, (
        "the rejected request must not consume head tokens"
    )
    assert account.try_consume(0, QuotaCost(heads=1)) > 0
    assert account.get_limiting_bucket(0, QuotaCost(heads=1)) == "heads"
    assert account.get_wait_ms(0, QuotaCost()) == 0


def test_account_keeps_its_balance_under_new_quota() -> None:
    account = AuthorRateLimiter(ACTIVE_QUOTA, 0)
    account.force_consume(0, QuotaCost(statements=ACTIVE_QUOTA.statements_per_minute))
    account.set_quota(ACTIVE_QUOTA, 0)
    slow = replace(ACTIVE_QUOTA, statements_per_minute=6)
    assert account.get_wait_ms(0, QuotaCost(statements=1)) == MINUTE_MS // ACTIVE_QUOTA.statements_per_minute
    account.set_quota(slow, 0)
    assert account.quota is slow
    assert account.get_wait_ms(0, QuotaCost(statements=1)) == MINUTE_MS // 6


def test_stream_size_limit_is_checked_from_head() -> None:
    assert ACTIVE_QUOTA.allows_head(make_head(record_count=ACTIVE_QUOTA.records, record_bytes=ACTIVE_QUOTA.bytes))
    assert not ACTIVE_QUOTA.allows_head(make_head(record_count=ACTIVE_QUOTA.records + 1))
    assert not ACTIVE_QUOTA.allows_head(make_head(record_bytes=ACTIVE_QUOTA.bytes + 1, version=StreamVersion(0, 9)))


@pytest.mark.parametrize(
    ("members", "per_minute"),
    [(1, quota.MIN_CONNECTION_RATE_PER_MINUTE), (10, 2 * 10 * 3_600), (1_000, quota.MAX_CONNECTION_RATE_PER_MINUTE)],
)
def test_connection_rate_scales_with_member_count(members: int, per_minute: int) -> None:
    bucket = make_connection_bucket(members, ACTIVE_QUOTA, 0)
    burst = per_minute * quota.CONNECTION_BURST_MS // MINUTE_MS
    assert bucket.try_consume(0, burst) == 0
    assert bucket.get_wait_ms(0, per_minute // 60) == 1_000
