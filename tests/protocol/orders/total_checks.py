"""The rules of EN 16931 for the totals of an order."""

from __future__ import annotations

from fractions import Fraction

from coopnode.protocol.orders.totals import OrderTotal
from tests.conformance.reference import orders as reference


def assert_follows_en_16931(total: OrderTotal) -> None:
    """Check the calculation rules of EN 16931 in exact fractions."""
    for line in total.lines:  # PEPPOL-EN16931-R120
        exact = Fraction(line.net_price_minor) * Fraction(line.quantity) / line.base_quantity
        assert reference.round_half_up(exact) - line.discount_minor == line.net_minor >= 0
    for subtotal in total.subtotals:
        added = sum(part.net_minor for part in total.lines if part.tax == subtotal.tax)
        added += sum(part.net_minor for part in total.shipping if part.tax == subtotal.tax)
        taken_off = sum(share.net_minor for share in total.allowances if share.tax == subtotal.tax)
        assert subtotal.net_minor == added - taken_off  # BR-S-08
        exact_tax = subtotal.net_minor * Fraction(subtotal.tax.rate_bp) / 10_000
        assert subtotal.tax_minor == reference.round_half_up(exact_tax)  # BR-CO-17
    assert total.net_minor == total.lines_net_minor - total.allowances_net_minor + total.shipping_net_minor  # BR-CO-13
