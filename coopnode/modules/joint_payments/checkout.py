"""Decide for which of a cart's orders this site can collect, and by which of its payment methods."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from coopnode.modules.joint_payments import licenses
from coopnode.modules.joint_payments.balances import CollectingBalances
from coopnode.modules.joint_payments.tables import CollectingAccount, CollectingTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_NAME_BYTES
from coopnode.protocol.messaging.messages import make_thread_id
from coopnode.protocol.orders.bodies import JointPaymentTerms
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, PaymentKind, ShippingKind
from coopnode.shop.cart import checkout, estimate
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.cart.schemas import ConsolidatedDeliverySchema
from coopnode.shop.invoices import signed_accounts
from coopnode.shop.orders.quotes import NO_SHIPPING_METHOD_NAME, is_pickup_name
from coopnode.shop.payments import methods
from coopnode.shop.payments.rpc_schemas import PaymentMethodSettings
from coopnode.shop.payments.schemas import JointPaymentOfferSchema, PaymentOptionSchema
from coopnode.shop.payments.status import DOOR, JOINT_PREFIX, ON_ACCOUNT, PREPAID_KINDS


class _CartPart(NamedTuple):
    """One order of a cart."""

    seller: bytes
    currency: str
    total_minor: int
    shipping_method: str
    is_fetched: bool = False
    """Whether a combined delivery picks it up."""
    is_route: bool = False
    """Whether it is that delivery."""


@estimate.offer_joint_payment.implement
def offer_joint_payment(
    tx: Transaction,
    context: NodeContext,
    estimates: Sequence[estimate.SellerEstimate],
    delivery: ConsolidatedDeliverySchema | None,
) -> JointPaymentOfferSchema | None:
    """Offer one payment if it replaces at least two. A total without its tax, or on account, is left out."""
    parts = [
        _CartPart(
            row.seller,
            row.currency,
            row.total.total_minor,
            row.shipping_methods[row.method_index]["name"],
            is_fetched=row.collector_id is not None,
        )
        for row in estimates
        if row.can_be_ordered
        and not row.has_unknown_tax
        and all(method.name != ON_ACCOUNT for method in row.payment_methods)
    ]
    if delivery is not None:
        cost = delivery.cost
        parts.append(_CartPart(bytes.fromhex(delivery.member), cost.currency, cost.minor, delivery.name, is_route=True))
    offer = _build_offer(tx, context, parts) if len(parts) > 1 else None
    return offer if offer and len(offer.sellers) > 1 and offer.methods else None


@checkout.start_joint_payment.implement
def start_joint_payment(
    tx: Transaction, context: NodeContext, checkout_id: bytes, drafts: Sequence[checkout.SellerOrderDraft]
) -> JointPaymentTerms | None:
    """Check the buyer's choice as the cart did. The joint payment itself follows from the requests."""
    parts = [
        _CartPart(
            draft.seller,
            limit.currency,
            limit.max_total_minor,
            limit.shipping_method,
            is_fetched=limit.collector_id is not None,
            is_route=bool(draft.stops),
        )
        for draft in drafts
        if (limit := draft.price_limit) is not None and limit.max_total_minor >= 0
    ]
    if len(parts) < len(drafts):
        return None
    offer = _build_offer(tx, context, parts)
    chosen = {draft.payment_method for draft in drafts}
    method = next((method for method in offer.methods if chosen == {JOINT_PREFIX + method.name}), None)
    if method is None or not all(offer.covers(part.seller.hex(), part.currency) for part in parts):
        return None
    # Like the orders' IDs, it follows from the token. But a guest can use that again once their data is erased.
    subject = hashlib.sha256(b"joint payment" + checkout_id).digest()[:16]
    payment_id = make_thread_id(ORDER_MESSAGE_KIND, context.member_id, context.member_id, subject)
    earlier = {(row.seller, row.currency) for row in tx.table(CollectingTable).list_by_payment(payment_id)}
    if not earlier <= {(part.seller, part.currency) for part in parts}:
        return None
    terms = JointPaymentTerms(
        subject=subject,
        currency=offer.total.currency,
        in_advance=method.kind in PREPAID_KINDS,
        method=method.name,
        order_count=len(drafts),
    )
    return terms if method.due_days is None else terms | {"due_days": method.due_days}


def _build_offer(tx: Transaction, context: NodeContext, parts: Sequence[_CartPart]) -> JointPaymentOfferSchema:
    ((currency, _count),) = Counter(part.currency for part in parts).most_common(1)
    totals = Counter[bytes]()
    for part in parts:
        if part.currency == currency:
            totals[part.seller] += part.total_minor
    own_id = context.member_id
    balances = CollectingBalances(tx, context)
    licensed = {
        seller: terms
        for seller, total_minor in totals.items()
        if licenses.has_consent(tx, context, seller, own_id)
        and (terms := licenses.find_license(tx, context, seller, own_id))
        and balances.has_room(CollectingAccount(seller, own_id, currency), terms, total_minor)
    }
    sellers = [seller for seller in totals if seller in licensed or seller == own_id]
    own_parts = [part for part in parts if part.seller == own_id]
    offered = methods.filter_methods(methods.list_own_methods(tx, context), currency, is_guest=True, can_collect=True)
    if any(terms.advance_only for terms in licensed.values()):
        offered = [method for method in offered if method.kind in PREPAID_KINDS]
    return JointPaymentOfferSchema(
        member_name=CatalogReader(tx, context).get_member_name(own_id),
        sellers=tuple(seller.hex() for seller in sellers),
        total=PriceSchema.from_minor(sum(totals[seller] for seller in sellers), currency),
        methods=tuple(_to_option(method) for method in offered if _is_usable(tx, context, method, own_parts)),
    )


def _to_option(method: PaymentMethodSettings) -> PaymentOptionSchema:
    """Describe a method without its instructions, which may name an account and are only for those who order."""
    return msgspec.convert(msgspec.structs.replace(method, text=""), PaymentOptionSchema, from_attributes=True)


def _is_usable(tx: Transaction, context: NodeContext, method: PaymentMethodSettings, own: Sequence[_CartPart]) -> bool:
    """Return whether money can reach this member that way: in person only if they hand something over."""
    if len((JOINT_PREFIX + method.name).encode()) > MAX_NAME_BYTES:
        return False
    if method.kind == PaymentKind.INVOICE:
        return bool(signed_accounts.read_account(methods.build_offer(tx, context, method)))
    if method.kind in PREPAID_KINDS or (method.kind == DOOR and any(part.is_route for part in own)):
        return True
    names = (part.shipping_method for part in own if not part.is_fetched)
    terms = SellerTerms(tx, context, context.member_id)
    return any(_to_option(method).suits(_get_shipping_kind(terms, name), name) for name in names)


def _get_shipping_kind(terms: SellerTerms, name: str) -> ShippingKind:
    if name == NO_SHIPPING_METHOD_NAME:
        return ShippingKind.NONE
    return ShippingKind.PICKUP if is_pickup_name(terms, name) else ShippingKind.SHIP
