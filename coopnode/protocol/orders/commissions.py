"""Storefront licenses and commissions.

A seller's license lets another member show its listings in their storefront for a commission. It covers only its
author's own goods, so licenses cannot chain or form cycles. See protocol/spec/catalog.md and protocol/spec/orders.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from fractions import Fraction
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog import discounts, records
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.decimals import round_half_up
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_KEY_BYTES, MAX_PRICE_MINOR, MAX_TEXT_BYTES
from coopnode.protocol.messaging import messages
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus

LICENSE = "license"
"""Kind of the catalog records that grant a storefront license, and of the messages that request one."""
COMMISSION = "commission"
"""Kind of the messages in which a seller reports a commission to a storefront."""
COMMISSION_DISPUTE = "commission_dispute"
BASIS_POINTS = 10_000
LicenseRule = Mapping[str, Any]
"""A seller's permission for storefronts to show its listings, decoded from its catalog record."""

_KEY = validation.text(1, MAX_KEY_BYTES)
_TEXT = validation.text(1, MAX_TEXT_BYTES, multiline=True)


class StorefrontOperator(Struct, frozen=True):
    """The member who runs a storefront, with the attributes that decide which sellers' licenses cover them."""

    member_id: bytes
    country: str = ""
    """Country from the operator's profile, or "" if unset."""


def get_commission_bp(
    rules: Iterable[LicenseRule], operator: StorefrontOperator, sku: str, listing: ListingDetails, now_ms: int
) -> int | None:
    """Return the storefront's commission in basis points, or None if it has no license for the listing.

    If several licenses match, the most specific applies, and of equally specific ones the highest rate.
    """
    rates = [
        (_get_specificity(rule), int(rule.get("commission_bp", 0)))
        for rule in rules
        if operator.member_id in rule.get("members", (operator.member_id,))
        and operator.country in rule.get("countries", (operator.country,))
        and discounts.matches_listing(rule, sku, listing)
        and now_ms <= rule.get("until_ms", now_ms)
    ]
    return max(rates)[1] if rates else None


def _get_specificity(rule: LicenseRule) -> tuple[int, ...]:
    return "skus" in rule, "tag" in rule, len(rule.get("category", ())), "members" in rule, "countries" in rule


def calculate_commission_minor(order: OrderState) -> int:
    """Return the storefront's commission on the goods that the buyer keeps, without allowances, tax and deposits.

    Lines with the same commission rate are summed first, and each result is rounded half up.
    """
    net_by_rate = Counter[int]()
    for line in order.total.lines:
        if not line.is_deposit:
            net_by_rate[line.quoted.get("commission_bp", 0)] += max(0, line.net_minor - line.allowance_net_minor)
    return sum(round_half_up(Fraction(net_minor * rate_bp, BASIS_POINTS)) for rate_bp, net_minor in net_by_rate.items())


def calculate_due_commission_minor(order: OrderState) -> int:
    """Return the part of the commission that the seller's confirmed payments cover, rounded down.

    Nothing that a guest says counts, because the storefront's own node may speak for them. A member who pays through
    the monthly statement is charged for the goods once they are received, which covers all of it.
    """
    commission_minor = calculate_commission_minor(order)
    total_minor = order.total.total_minor
    is_delivered = order.status in (OrderStatus.RECEIVED, OrderStatus.COMPLETED)
    if order.is_centrally_billed and is_delivered and not order.is_billing_suspended:
        return commission_minor
    paid_minor = min(order.paid_minor - order.refunded_minor, total_minor)
    return commission_minor * paid_minor // total_minor if paid_minor > 0 else 0


# Messages


def check_license_request(body: LicenseRule) -> None:
    """Validate a storefront's request to show a seller's listings. Raises ProtocolError (wrong_shape, out_of_range)."""
    validation.check_fields(dict(body), {"storefront": _KEY}, {"text": _TEXT}, allow_extra=True)


def check_license_denial(body: LicenseRule) -> None:
    """Validate a seller's refusal to let a storefront show its listings.

    Approval needs no message, because the seller then publishes the license.
    """
    validation.check_fields(dict(body), {"reason": _TEXT}, allow_extra=True)


def derive_commission_thread_id(order_id: bytes, seller_id: bytes, curator_id: bytes) -> bytes:
    """Return the ID of the thread in which a seller reports the commission for an order to a storefront's owner."""
    return messages.make_thread_id(COMMISSION, seller_id, curator_id, order_id)


def check_commission(body: LicenseRule, thread_id: bytes) -> None:
    """Validate a seller's report of the commission owed to a storefront for one order.

    Each order has exactly one message thread for these reports, which prevents conflicting ones. Raises ProtocolError
    (wrong_shape, out_of_range).
    """
    optional = {"on_statement": validation.boolean, "unconfirmed_minor": _COMMISSION_FIELDS["amount_minor"]}
    validation.check_fields(dict(body), _COMMISSION_FIELDS, optional, allow_extra=True)
    if not thread_id.endswith(messages.hash_thread_subject(body["order"])):
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE, "a commission must be reported in its order's commission thread"
        )


def check_dispute(message: messages.DirectMessage, _first: messages.DirectMessage | None = None) -> None:
    """Reject a dispute that is not in the thread of its author, its recipient and its order."""
    fields = {"order": validation.binary(messages.THREAD_ID_BYTES), "reason": validation.text(0, 2_000)}
    validation.check_fields(dict(message.body), fields, allow_extra=True)
    parties = message.member_id, messages.get_party_member_id(message.recipients[0])
    if message.thread_id != messages.make_thread_id(COMMISSION_DISPUTE, *parties, message.body["order"]):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "only the storefront can dispute its commission")


_COMMISSION_FIELDS: dict[str, validation.FieldValidator] = {
    "amount_minor": validation.integer(0, MAX_PRICE_MINOR),
    "currency": records.validate_currency,
    # Whether the order has become a sale. The amount can change before that, and afterwards on a return.
    "due": validation.boolean,
    "number": validation.text(1, 100),
    "order": validation.binary(messages.THREAD_ID_BYTES),
    "storefront": _KEY,
}
