"""Deterministic allocation of an amount among several parties.

Shares are computed exactly and rounded by the largest remainder method, so they add up to the total. See
protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import factorial

from coopnode.protocol.errors import InternalError

PROPORTIONAL, SHAPLEY = "proportional", "shapley"
"""The cost-sharing rules that members can vote for in consolidated deliveries."""
MAX_SHAPLEY_PARTIES = 10
"""Each additional party doubles the work of computing Shapley values."""


def allocate_by_weight(total: int, weights: Sequence[int]) -> list[int]:
    """Split *total* in proportion to non-negative *weights*, or equally if all are 0."""
    if not weights or min(weights) < 0:
        raise InternalError("weights must be non-empty and non-negative")
    total_weight = sum(weights)
    return (
        _round_shares([total * weight for weight in weights], total_weight)
        if total_weight
        else allocate_by_weight(total, [1] * len(weights))
    )


def allocate_by_shapley(costs: Sequence[int]) -> list[int]:
    """Split a joint cost by each party's average marginal cost.

    *costs* gives the cost of each of the 2^n coalitions, indexed by bitmask; `costs[0]` must be 0. See Shapley, "A
    value for n-person games", 1953.
    """
    count = len(costs).bit_length() - 1
    if len(costs) != 1 << count or not 1 <= count <= MAX_SHAPLEY_PARTIES or costs[0]:
        raise InternalError(
            f"expected one cost per coalition of 1 to {MAX_SHAPLEY_PARTIES} parties, and 0 for the empty one"
        )
    permutations = [factorial(size) * factorial(count - size - 1) for size in range(count)]
    shares = [0] * count
    for coalition, cost in enumerate(costs):
        size = coalition.bit_count()
        for party in range(count):
            if not coalition >> party & 1:
                shares[party] += permutations[size] * (costs[coalition | 1 << party] - cost)
    return _round_shares(shares, factorial(count))


def _round_shares(numerators: Sequence[int], denominator: int) -> list[int]:
    """Divide each numerator by *denominator*, rounding by largest remainder to keep the sum. Ties go to the first."""
    total = sum(numerators) // denominator
    shares = [numerator // denominator for numerator in numerators]
    by_remainder = sorted(range(len(numerators)), key=lambda index: (-(numerators[index] % denominator), index))
    for index in by_remainder[: total - sum(shares)]:
        shares[index] += 1
    return shares
