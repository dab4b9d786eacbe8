"""Decide how much of a scarce thing unpaid orders may hold.

Identities cost nothing, so the limit applies to all quotes and unsecured orders together, whoever placed them. An order
beyond it holds nothing, and waits for payment or the seller.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import takewhile

import msgspec

from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import is_guest_party
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderShipment, OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests.rpc_schemas import GuestLimits
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.orders import customer_accounts
from coopnode.shop.orders.automatic_texts import NOT_RESERVED
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderTable
from coopnode.shop.payments.status import (
    get_payment_status,
    has_unconfirmed_pickup,
    is_entered_by_seller,
    is_on_account,
)

LIMITS_KEY = "guest_limits"
"""A `meta` key."""
MAX_LAST_UNITS = 5
"""How many products may have a single unit held beyond the limit, so that the last one can be bought."""


def load_limits(tx: Transaction) -> GuestLimits:
    """Return this seller's guest limits."""
    return msgspec.json.decode(tx.meta.get(LIMITS_KEY) or b"{}", type=GuestLimits)


def list_uncollected(order: OrderState) -> list[OrderShipment]:
    """Return the shipments that are waiting for pickup."""
    if has_unconfirmed_pickup(order):
        return list(order.shipments)
    if order.status not in (OrderStatus.ACCEPTED, OrderStatus.SHIPPED):
        return []
    return [item for item in order.shipments if item.status is ShipmentStatus.READY and not item.received]


def is_unsecured(tx: Transaction, thread_id: bytes, order: OrderState) -> bool:
    """Return whether an order's claim to goods in the shop rests only on the buyer's word.

    Only what the seller has done secures it: confirming full payment, also through their collector, granting credit
    for it, or making the offer that it accepts.
    A guest's word that they have collected the goods does not count, whereas a member signs for them.
    """
    is_on_shelf = order.status in (OrderStatus.SHIPPED, OrderStatus.RECEIVED) and any(
        item.status is ShipmentStatus.READY and (is_guest_party(order.buyer) or not item.received)
        for item in order.shipments
    )
    is_open = is_on_shelf or order.status in (OrderStatus.ORDERED, OrderStatus.ACCEPTED)
    if is_entered_by_seller(order) or (order.is_collected and get_payment_status(order) in ("paid", "refund_due")):
        return False
    if not is_open or "offer" in (order.quote or {}) or (order.paid_minor and order.balance_due_minor <= 0):
        return False
    return not (is_on_account(order) and customer_accounts.get_accounts(tx).is_credit_granted(thread_id))


def is_waiting(order: OrderState) -> bool:
    """Return whether an order was beyond the limit, and has had nothing but comments since."""
    comments = takewhile(lambda event: event.kind is OrderEventKind.COMMENT, reversed(order.history))
    is_told = any(event.side is OrderSide.SELLER and event.body.get("text") == NOT_RESERVED for event in comments)
    return is_told and order.status is OrderStatus.ORDERED


def get_share_percent(tx: Transaction, thread_id: bytes) -> int:
    """Return the share that unsecured orders may hold once this one is added.

    It is larger if the buyer's address was confirmed on this site. Another member's node could merely assert that.
    """
    settings = load_limits(tx)
    own_guest = tx.table(OrderTable).get(thread_id, GUEST_SIDE)
    consent = (
        EmailConsent.NONE if own_guest is None else tx.table(EmailSubscriptionTable).get_consent(own_guest.cart_id)
    )
    is_confirmed = consent in (EmailConsent.CONFIRMED, EmailConsent.WITHDRAWN)
    return max(settings.stock_percent, settings.confirmed_percent if is_confirmed else 0)


def is_within_limit(tx: Transaction, terms: SellerTerms, thread_id: bytes, quantities_milli: Mapping[str, int]) -> bool:
    """Return whether one more quote or unsecured order may hold these quantities, by SKU."""
    percent = get_share_percent(tx, thread_id)
    if percent == 100:
        return True

    def is_over_limit(sku: str, held_milli: int, deducted_milli: int) -> bool:
        stock = terms.get_stock(sku)
        return "quantity_milli" in stock and 100 * held_milli > percent * (stock["quantity_milli"] + deducted_milli)

    holds = tx.table(OrderTable).get_unsecured_milli(thread_id, terms.now_ms, quantities_milli)
    exceeding = set()
    for sku, quantity_milli in quantities_milli.items():
        held_milli, deducted_milli = holds.get(sku, (0, 0))
        if is_over_limit(sku, held_milli + quantity_milli, deducted_milli):
            if not percent or held_milli + quantity_milli > 1_000:
                return False
            exceeding.add(sku)
    if exceeding:
        holds = tx.table(OrderTable).get_unsecured_milli(thread_id, terms.now_ms)
        exceeding |= {sku for sku, hold in holds.items() if is_over_limit(sku, *hold)}
    return len(exceeding) <= MAX_LAST_UNITS
