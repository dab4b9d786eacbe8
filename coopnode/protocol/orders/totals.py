"""Order totals and tax in integer minor units.

Tax is computed once per rate on that rate's subtotal and rounded half up. Rounding per line would give different
results. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

BP_SCALE = 10_000


@dataclass(frozen=True, slots=True)
class RateSubtotal:
    """The net and tax amounts for one tax rate."""

    tax_bp: int | None
    """None if no rate is stated."""
    net_minor: int
    tax_minor: int


@dataclass(frozen=True, slots=True)
class OrderTotal:
    """A total, broken down by tax rate."""

    rates: tuple[RateSubtotal, ...]

    @property
    def net_minor(self) -> int:
        """The total without tax."""
        return sum(rate.net_minor for rate in self.rates)

    @property
    def tax_minor(self) -> int:
        """The total tax."""
        return sum(rate.tax_minor for rate in self.rates)

    @property
    def total_minor(self) -> int:
        """The total with tax."""
        return self.net_minor + self.tax_minor


def compute_total(
    lines: Iterable[tuple[Mapping[str, Any], int]], shipping: Mapping[str, Any] | None = None
) -> OrderTotal:
    """Total (quoted line, quantity) pairs and an optional shipping method.

    Prices include tax unless the line says otherwise. Shipping always includes tax.
    """
    gross_by_rate: defaultdict[int | None, int] = defaultdict(int)
    net_by_rate: defaultdict[int | None, int] = defaultdict(int)
    for line, quantity in lines:
        by_rate = gross_by_rate if line.get("tax_included", True) else net_by_rate
        if quantity:
            by_rate[line.get("tax_bp")] += line["unit_price_minor"] * quantity
    if shipping is not None and shipping["fee_minor"]:
        gross_by_rate[shipping.get("tax_bp")] += shipping["fee_minor"]
    rates = []
    for tax_bp in sorted({*gross_by_rate, *net_by_rate}, key=lambda rate_bp: -1 if rate_bp is None else rate_bp):
        gross, rate = gross_by_rate[tax_bp], tax_bp or 0
        included_tax = _divide_half_up(gross * rate, BP_SCALE + rate)
        rates.append(
            RateSubtotal(
                tax_bp,
                gross - included_tax + net_by_rate[tax_bp],
                included_tax + _divide_half_up(net_by_rate[tax_bp] * rate, BP_SCALE),
            )
        )
    return OrderTotal(tuple(rates))


def _divide_half_up(numerator: int, denominator: int) -> int:
    return (2 * numerator + denominator) // (2 * denominator)
