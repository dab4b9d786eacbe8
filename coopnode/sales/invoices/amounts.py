"""Compute EN 16931 net amounts that add up to the agreed gross total.

Most prices include tax, but e-invoices list net amounts, and some totals cannot be reached that way: at 19 % no net
amount gives 119.03. The closest net amount is used and the remainder is shown as a rounding amount (BT-114). Amounts
are integers in minor units; only unit prices may be fractional.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from fractions import Fraction
from itertools import count

from coopnode.protocol.orders.totals import BP_SCALE, OrderTotal
from coopnode.sales.invoices import tax_ids


@dataclass(frozen=True, slots=True, order=True)
class TaxCategory:
    """A tax category code (UNCL 5305) and rate."""

    code: str
    rate_bp: int


@dataclass(frozen=True, slots=True)
class QuotedCost:
    """The quoted amount of a line or shipping charge."""

    amount_minor: int
    tax: TaxCategory
    includes_tax: bool
    list_price_minor: int = 0
    """The amount before discounts; 0 if there is no discount."""
    quantity: int = 1


@dataclass(frozen=True, slots=True)
class LineAmounts:
    """The amounts of a line: quantity x price - discount = net."""

    cost: QuotedCost
    net_minor: int
    price_minor: Decimal
    """Net unit price before the discount."""
    discount_minor: int = 0
    discount_reasons: tuple[str, ...] = ()

    @property
    def unit_price_minor(self) -> int:
        """The unit price as quoted to the buyer."""
        return self.cost.amount_minor // self.cost.quantity


@dataclass(frozen=True, slots=True)
class ShippingCharge:
    """A shipping charge that applies to a whole invoice or order rather than to one line."""

    name: str
    cost: QuotedCost
    net_minor: int


@dataclass(frozen=True, slots=True)
class TaxSubtotal:
    """The net and tax amounts of one tax category."""

    tax: TaxCategory
    net_minor: int
    tax_minor: int


@dataclass(frozen=True, slots=True)
class DocumentTotals:
    """The totals of an invoice or other order document."""

    taxes: tuple[TaxSubtotal, ...] = ()
    goods_minor: int = 0
    """Sum of the net line amounts."""
    shipping_minor: int = 0
    """Net shipping charge."""
    rounding_minor: int = 0
    prepaid_minor: int = 0
    """Paid before the document was issued."""

    @property
    def net_minor(self) -> int:
        """The total without tax."""
        return self.goods_minor + self.shipping_minor

    @property
    def tax_minor(self) -> int:
        """The total tax."""
        return sum(subtotal.tax_minor for subtotal in self.taxes)

    @property
    def gross_minor(self) -> int:
        """The total with tax, before rounding."""
        return self.net_minor + self.tax_minor

    @property
    def total_minor(self) -> int:
        """The agreed total."""
        return self.gross_minor + self.rounding_minor

    @property
    def payable_minor(self) -> int:
        """The amount due."""
        return self.total_minor - self.prepaid_minor


def compute_net_amounts(
    costs: Sequence[QuotedCost], agreed: Sequence[tuple[TaxCategory, int, int]]
) -> tuple[list[int], tuple[TaxSubtotal, ...], int]:
    """Return the net amount of each quoted line or shipping charge, the tax subtotals and the rounding difference.

    *agreed* is the order's total as (category, gross amount, tax amount) for each tax category.
    """
    nets = [cost.amount_minor for cost in costs]
    taxes, rounding_minor = [], 0
    for tax in sorted({cost.tax for cost in costs}):
        gross_minor = sum(total for category, total, _ in agreed if category == tax)
        agreed_tax_minor = sum(part for category, _, part in agreed if category == tax)
        net_minor = _find_net_amount(gross_minor, agreed_tax_minor, tax.rate_bp)
        taxes.append(TaxSubtotal(tax, net_minor, _compute_tax(net_minor, tax.rate_bp)))
        rounding_minor += gross_minor - net_minor - taxes[-1].tax_minor
        inclusive = [index for index, cost in enumerate(costs) if cost.tax == tax and cost.includes_tax]
        remaining_minor = net_minor - sum(
            cost.amount_minor for cost in costs if cost.tax == tax and not cost.includes_tax
        )
        for index, part in zip(
            inclusive, _allocate(remaining_minor, [costs[cost].amount_minor for cost in inclusive]), strict=True
        ):
            nets[index] = part
    return nets, tuple(taxes), rounding_minor


def get_tax_category(rate_bp: int | None, exemption_category: str = "") -> TaxCategory:
    """Return the tax category for a rate. *exemption_category*, if set, applies to untaxed amounts."""
    if rate_bp:
        return TaxCategory(tax_ids.STANDARD, rate_bp)
    return TaxCategory(exemption_category or (tax_ids.EXEMPT if rate_bp is None else tax_ids.ZERO_RATED), 0)


def group_by_tax_category(total: OrderTotal, exemption_category: str = "") -> list[tuple[TaxCategory, int, int]]:
    """Return an order total as (tax category, gross amount, tax amount) for each tax rate."""
    return [
        (get_tax_category(rate.tax_bp, exemption_category), rate.net_minor + rate.tax_minor, rate.tax_minor)
        for rate in total.rates
    ]


def compute_line_amounts(cost: QuotedCost, net_minor: int, discount_reasons: Iterable[str] = ()) -> LineAmounts:
    """Return line amounts for which price x quantity - discount equals the net amount exactly."""
    net_factor = Fraction(BP_SCALE, BP_SCALE + cost.tax.rate_bp) if cost.includes_tax else Fraction(1)
    discount_minor = (
        _round_half_up(max(0, cost.list_price_minor - cost.amount_minor) * net_factor) if cost.list_price_minor else 0
    )
    undiscounted_minor = net_minor + discount_minor
    unit_price = Fraction(max(cost.list_price_minor, cost.amount_minor), cost.quantity) * net_factor
    reasons = tuple(discount_reasons) if discount_minor else ()
    return LineAmounts(
        cost, net_minor, _find_unit_price(undiscounted_minor, cost.quantity, unit_price), discount_minor, reasons
    )


def _find_net_amount(gross_minor: int, agreed_tax_minor: int, rate_bp: int) -> int:
    """Return the net amount that, with tax added, comes closest to *gross_minor*.

    On a tie, choose the one whose tax is closest to *agreed_tax_minor*.
    """
    estimate = gross_minor * BP_SCALE // (BP_SCALE + rate_bp)

    def distance(net_minor: int) -> tuple[int, int]:
        tax_minor = _compute_tax(net_minor, rate_bp)
        return abs(gross_minor - net_minor - tax_minor), abs(agreed_tax_minor - tax_minor)

    return min(range(max(0, estimate - 1), estimate + 3), key=distance)


def _compute_tax(net_minor: int, rate_bp: int) -> int:
    """Compute the tax on a net amount (BR-CO-17)."""
    return _round_half_up(Fraction(net_minor * rate_bp, BP_SCALE))


def _allocate(total: int, weights: Sequence[int]) -> list[int]:
    """Split *total* in proportion to *weights* by the largest remainder method."""
    total_weight = sum(weights) or 1
    shares = [total * weight // total_weight for weight in weights]
    by_remainder = sorted(range(len(weights)), key=lambda index: (-(total * weights[index] % total_weight), index))
    for index in by_remainder[: total - sum(shares)]:
        shares[index] += 1
    return shares


def _find_unit_price(amount_minor: int, quantity: int, unit_price: Fraction) -> Decimal:
    """Return the unit price with the fewest decimals that reproduces the line amount."""
    for digits in count(0, 2):
        for candidate in (unit_price, Fraction(amount_minor, quantity)):
            scaled = _round_half_up(candidate * 10**digits)
            if _round_half_up(Fraction(scaled * quantity, 10**digits)) == amount_minor:
                return Decimal(scaled).scaleb(-digits)
    raise AssertionError("unreachable: enough decimals always reproduce the amount")


def _round_half_up(value: Fraction) -> int:
    return int((2 * value.numerator + value.denominator) // (2 * value.denominator))
