"""Calls to Stripe through its official library. Import this module only when it is needed, and in a thread.

Every call blocks. Amounts are converted between ISO 4217 minor units and Stripe's, which differ for a few currencies
(https://docs.stripe.com/currencies).
"""

from __future__ import annotations

import logging
import os
from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal

import msgspec
import stripe

from coopnode.common.money import currency_exponent, format_minor
from coopnode.modules.stripe.models import CheckoutSession, SessionState, StripeCallError, StripeDispute, StripeRefund
from coopnode.modules.stripe.service import StripeFailure

API_URL_VARIABLE = "COOPNODE_STRIPE_API_URL"
"""Points the node at a test server instead of Stripe."""
TIMEOUT_S = 10

# Metadata keys.
ORDER_KEY = "coopnode_order"
REFUND_KEY = "coopnode_refund"

_EXPONENTS = {
    **dict.fromkeys("BIF CLP DJF GNF JPY KMF KRW MGA PYG RWF VND VUV XAF XOF XPF".split(), 0),  # noqa: SIM905
    **dict.fromkeys(("BHD", "JOD", "KWD", "OMR", "TND"), 3),
    "UGX": 2,  # listed as zero-decimal, but charged with two decimals for backward compatibility
}

stripe.enable_telemetry = False
logging.getLogger("stripe").setLevel(logging.WARNING)  # below that it logs error messages that quote part of the key


class StripeGateway:
    """One seller's Stripe account. All methods raise StripeCallError."""

    def __init__(self, api_key: str) -> None:
        api_url = os.environ.get(API_URL_VARIABLE)
        self._api = stripe.StripeClient(
            api_key,
            base_addresses={"api": api_url} if api_url else {},
            http_client=stripe.RequestsClient(timeout=TIMEOUT_S),
            max_network_retries=0,  # the caller retries, also across restarts
        ).v1

    def create_session(
        self, order_id: str, title: str, amount_minor: int, currency: str, return_url: str
    ) -> CheckoutSession:
        """Create a hosted Checkout page for one amount. Stripe receives nothing about the buyer or the goods."""
        with _translate_errors():
            session = self._api.checkout.sessions.create(
                {
                    "mode": "payment",
                    "line_items": [
                        {
                            "quantity": 1,
                            "price_data": {
                                "currency": currency.lower(),
                                "unit_amount": to_stripe_amount(amount_minor, currency),
                                "product_data": {"name": title},
                            },
                        }
                    ],
                    "client_reference_id": order_id,
                    "metadata": {ORDER_KEY: order_id},
                    "payment_intent_data": {"description": title, "metadata": {ORDER_KEY: order_id}},
                    "success_url": f"{return_url}?paid={order_id}",
                    "cancel_url": return_url,
                }
            )
        return _parse_session(session)

    def get_session(self, session_id: str) -> CheckoutSession:
        """Return the current state of a Checkout page."""
        with _translate_errors():
            return _parse_session(self._api.checkout.sessions.retrieve(session_id, {"expand": ["payment_intent"]}))

    def expire_session(self, session_id: str) -> CheckoutSession:
        """Close an open Checkout page. Fails if it has been paid in the meantime."""
        with _translate_errors():
            return _parse_session(self._api.checkout.sessions.expire(session_id))

    def list_refunds(self, session: CheckoutSession) -> list[StripeRefund]:
        """Return all refunds of a paid session, including those made in Stripe's dashboard."""
        with _translate_errors():
            page = self._api.refunds.list({"payment_intent": session.payment_intent_id, "limit": 100})
            return [_parse_refund(refund) for refund in page.auto_paging_iter()]

    def list_disputes(self, session: CheckoutSession) -> list[StripeDispute]:
        """Return all disputes about a paid session."""
        with _translate_errors():
            page = self._api.disputes.list({"payment_intent": session.payment_intent_id, "limit": 100})
            return [_parse_dispute(dispute) for dispute in page.auto_paging_iter()]

    def create_refund(self, order_id: str, session: CheckoutSession, amount_minor: int, key: str) -> StripeRefund:
        """Refund part of a paid session. Stripe ignores a repetition with the same *key* for 24 hours."""
        with _translate_errors():
            refund = self._api.refunds.create(
                {
                    "payment_intent": session.payment_intent_id,
                    "amount": to_stripe_amount(amount_minor, session.currency),
                    "metadata": {ORDER_KEY: order_id, REFUND_KEY: key},
                },
                {"idempotency_key": f"{key}-{session.payment_intent_id}"},
            )
        return _parse_refund(refund)


def verify_webhook(body: bytes, signature: str, secret: str) -> str | None:
    """Return the ID of the order that a webhook concerns, "" if it concerns none, or None if it is forged or stale."""
    try:
        stripe.WebhookSignature.verify_header(body.decode(), signature, secret, stripe.Webhook.DEFAULT_TOLERANCE)
    except (stripe.SignatureVerificationError, ValueError, TypeError):
        return None
    try:
        return str(msgspec.json.decode(body)["data"]["object"]["metadata"][ORDER_KEY])
    except (msgspec.DecodeError, KeyError, TypeError):
        return ""


def to_stripe_amount(amount_minor: int, currency: str) -> int:
    """Convert ISO 4217 minor units to Stripe's. Raises StripeCallError if Stripe cannot express the amount."""
    amount = Decimal(amount_minor).scaleb(_EXPONENTS.get(currency, 2) - currency_exponent(currency))
    if amount % 1:
        raise StripeCallError(f"Stripe cannot charge exactly {format_minor(amount_minor, currency)}.", is_final=True)
    return int(amount)


def _from_stripe_amount(amount: int, currency: str) -> int:
    return int(Decimal(amount).scaleb(currency_exponent(currency) - _EXPONENTS.get(currency, 2)))


def _parse_session(session: stripe.checkout.Session) -> CheckoutSession:
    intent = session.payment_intent
    currency = (session.currency or "").upper()
    if session.payment_status == "paid":
        state = SessionState.PAID
    elif session.status == "open":
        state = SessionState.OPEN
    elif isinstance(intent, stripe.PaymentIntent) and session.status == "complete":
        state = (
            SessionState.CLOSED if intent.status in ("canceled", "requires_payment_method") else SessionState.PROCESSING
        )
    else:
        state = SessionState.CLOSED
    return CheckoutSession(
        session.id,
        state,
        session.url or "",
        _from_stripe_amount(session.amount_total or 0, currency),
        currency,
        session.expires_at * 1_000,
        intent.id if isinstance(intent, stripe.PaymentIntent) else intent or "",
        is_test=session.to_dict().get("livemode") is False,
    )


def _parse_refund(refund: stripe.Refund) -> StripeRefund:
    fields = refund.to_dict()
    currency = refund.currency.upper()
    has_failed = refund.status in ("failed", "canceled")
    return StripeRefund(
        refund.id,
        _from_stripe_amount(refund.amount, currency),
        currency,
        (fields.get("metadata") or {}).get(REFUND_KEY, ""),
        has_succeeded=refund.status == "succeeded",
        failure=(fields.get("failure_reason") or str(refund.status)) if has_failed else "",
    )


def _parse_dispute(dispute: stripe.Dispute) -> StripeDispute:
    currency = dispute.currency.upper()
    return StripeDispute(
        dispute.id,
        _from_stripe_amount(dispute.amount, currency),
        currency,
        is_open=dispute.status.removeprefix("warning_") in ("needs_response", "under_review"),
        is_charged_back=dispute.status in ("needs_response", "under_review", "lost"),
    )


@contextmanager
def _translate_errors() -> Iterator[None]:
    try:
        yield
    except (stripe.AuthenticationError, stripe.PermissionError):
        raise StripeCallError(StripeFailure.UNAUTHORIZED) from None  # Stripe's message quotes part of the key
    except (stripe.InvalidRequestError, stripe.CardError) as error:
        raise StripeCallError(error.user_message or str(error), is_final=True) from error
    except stripe.StripeError as error:
        raise StripeCallError(StripeFailure.UNREACHABLE) from error
