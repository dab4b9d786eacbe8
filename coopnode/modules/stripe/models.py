"""What the node needs to know about Stripe's objects, in its own units and without importing Stripe's library."""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct


class SessionState(Enum):
    """The state of a Checkout page."""

    OPEN = auto()
    PROCESSING = auto()
    """The buyer has used a method that takes days to succeed or fail, such as a direct debit."""
    PAID = auto()
    CLOSED = auto()
    """It has expired, or its payment has failed."""


class CheckoutSession(Struct, frozen=True):
    """A hosted Checkout page. Its ID is the `payment_id` of the payment made on it."""

    session_id: str
    state: SessionState
    url: str
    amount_minor: int
    currency: str
    until_ms: int
    payment_intent_id: str
    is_test: bool
    """Whether Stripe says `livemode: false`. What is paid on such a page is not money."""


class StripeRefund(Struct, frozen=True):
    """A refund, which is pending until it has succeeded or failed. One that has succeeded can still fail."""

    refund_id: str
    amount_minor: int
    currency: str
    key: str
    """The `refund_key` of the request that caused it; "" if it was made in Stripe's dashboard."""
    has_succeeded: bool
    failure: str
    """Stripe's reason code if it has failed."""


class StripeDispute(Struct, frozen=True):
    """A buyer's complaint to their bank about a payment."""

    dispute_id: str
    amount_minor: int
    currency: str
    is_open: bool
    is_charged_back: bool
    """Whether Stripe has taken the amount from the seller. It has not during an inquiry, or once the seller has won."""


class StripeCallError(Exception):
    """A call failed. The message is a `StripeFailure` or Stripe's own text.

    Only with `is_final` is it certain that Stripe did nothing.
    """

    def __init__(self, message: str, *, is_final: bool = False) -> None:
        super().__init__(message)
        self.is_final = is_final
