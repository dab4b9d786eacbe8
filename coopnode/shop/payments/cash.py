"""Change for a cash payment, also in currencies whose smallest coin is more than one minor unit."""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from typing import Any, NamedTuple

from coopnode.common.i18n import get_smallest_coin_minor
from coopnode.common.money import currency_exponent
from coopnode.protocol.decimals import round_half_up
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.payments import status


class CashPayment(NamedTuple):
    """What counts toward an order, and what the customer gets back."""

    paid_minor: int
    change_minor: int


def split_cash(tendered_minor: int, due_minor: int, currency: str) -> CashPayment:
    """Divide the money that a customer hands over. The amount due, rounded to the smallest coin, pays in full."""
    coin_minor = get_smallest_coin_minor(currency, currency_exponent(currency))
    rounded_minor = round_half_up(Fraction(due_minor, coin_minor)) * coin_minor
    if tendered_minor == due_minor or tendered_minor < min(due_minor, rounded_minor):
        return CashPayment(tendered_minor, 0)
    return CashPayment(due_minor, max(0, tendered_minor - rounded_minor))


def settle_rounded_payment(order: OrderState, payment: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the fields of a `confirm_payment` event, with the exact amount due in place of its rounding in cash."""
    due_minor = status.get_amount_due_minor(order)
    method = status.resolve_method(payment.get("method", ""), status.get_payment_kind(order) or "")
    amount_minor = payment.get("amount_minor", 0)
    if (
        method != "cash"
        or min(due_minor, amount_minor) <= 0
        or payment.get("currency", order.currency) != order.currency
    ):
        return payment
    is_settled = split_cash(amount_minor, due_minor, order.currency) == CashPayment(due_minor, 0)
    return {**payment, "amount_minor": due_minor} if is_settled else payment
