"""The collector's side: keep a joint payment in step with its orders, and send their receipts.

Each run sends at most one event, which starts the next run. All of it follows from the orders' state, so a joint
payment that a restore has lost is built again when the sellers return the orders.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from coopnode.common.i18n import Message
from coopnode.common.money import format_money
from coopnode.modules.joint_payments import NOBODY_COLLECTS, books, expiry, notifications
from coopnode.modules.joint_payments.receipts import (
    PaymentShare,
    find_oldest_funds,
    get_unconfirmed_minor,
    list_given_receipts,
    plan_late_refund,
    plan_receipt,
)
from coopnode.modules.joint_payments.tables import CollectingTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state import suspect_threads
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import get_party_member_id, make_party_id
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.bodies import EventBody, QuoteBody, QuotedPayment, QuoteLine, select_fields
from coopnode.protocol.orders.collecting import advance_month, get_collectible_minor, get_held_minor
from coopnode.protocol.orders.events import (
    MAX_RECEIPT_TRANSACTIONS,
    ORDER_MESSAGE_KIND,
    OrderEventKind,
    PaymentKind,
    ShippingKind,
)
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests.expiry import get_shown_status
from coopnode.shop.invoices.signed_accounts import read_account
from coopnode.shop.orders import hooks
from coopnode.shop.orders.guest_quotas import count_partial_cancellations
from coopnode.shop.orders.handlers import MAX_MESSAGES_PER_SIDE
from coopnode.shop.orders.loading import get_carrier_id, reduce_thread
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.orders.sending import send_event
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import joint, methods, providers, revocation, status, views
from coopnode.shop.payments.references import derive_payment_reference

MAX_PRICE_CHANGES = 200
"""Shared equally among a payment's orders, so that no seller can use up the messages that record the money."""
_IN_PERSON_KINDS = frozenset({status.DOOR, PaymentKind.PICKUP.value})


class CoveredOrder(NamedTuple):
    """An order of a joint payment."""

    thread_id: bytes
    order: OrderState
    share: PaymentShare


@hooks.advance_order.implement
def advance_order(tx: Transaction, local: hooks.LocalOrder) -> bool:
    """Open or update the joint payment of a guest's order."""
    payment_id = status.get_joint_payment_id(local.order)
    if payment_id is None or local.side is not OrderSide.BUYER:
        return False
    if tx.messages.list_thread(payment_id):
        local.mailbox.dispatch(ORDER_MESSAGE_KIND, payment_id)
        return False
    body = {
        "event": OrderEventKind.REQUEST_QUOTE.value,
        "items": [[local.thread_id.hex(), 1]],
        **select_fields(local.order.request or {}, "language", "return_url"),
    }
    collector = make_party_id(local.mailbox.context.member_id)
    local.mailbox.send(ORDER_MESSAGE_KIND, body, thread_id=payment_id, to=[collector], seat=status.JOINT_SEAT)
    return False


@joint.advance_joint_payment.implement
def advance_joint_payment(tx: Transaction, mailbox: MessageBox, payment_id: bytes) -> None:
    """Index a joint payment, and take the next step that its orders and its money call for."""
    payment = reduce_thread(load_thread(tx, payment_id))
    assert payment is not None, "the caller has identified it by its first message"
    covered = list_covered_orders(tx, payment_id, payment, mailbox.context.env.now_ms())
    notifications.notify_buyer(tx, mailbox.context, payment, {row.thread_id: row.order for row in covered})
    books.index_payment(tx, payment_id, payment, needs_follow_up=find_follow_up(payment, covered) is not None)
    if not mailbox.can_send or not all(mailbox.can_auto_reply_in(row.thread_id) for row in covered):
        tx.table(OrderTable).defer(payment_id, mailbox.context.env.now_ms())
        return
    tx.table(OrderTable).pop_deferred(payment_id)
    if provider := providers.find_order_provider(payment):
        provider.watch_order(mailbox, payment_id, payment)
    if not covered or revocation.revoke_foreign_details(mailbox, payment_id, payment):
        return
    if payment.status is OrderStatus.QUOTED:
        _try_send(mailbox, payment, OrderSide.BUYER, _build_placement(payment))
        return
    for body in (*_iter_revision(mailbox, payment_id, payment, covered), *_iter_lost_transactions(payment, covered)):
        if _try_send(mailbox, payment, OrderSide.SELLER, body):
            return
    with suppress(ProtocolError):  # A full thread must not hold up the others' receipts.
        if expiry.cancel_next_expired(mailbox, payment_id, (row.order for row in covered if row.share.claim_minor)):
            return
    if not _forward_report(mailbox, payment, covered):
        _send_receipt(mailbox, payment, covered)


def list_covered_orders(tx: Transaction, payment_id: bytes, payment: OrderState, now_ms: int) -> list[CoveredOrder]:
    """Return a joint payment's orders in the sequence in which they are paid, except those that were erased."""
    covered = list(_iter_covered_orders(tx, payment_id, payment, now_ms))
    free_minor = payment.paid_minor - payment.refunded_minor - sum(row.share.receipt_minor for row in covered)
    unpaid_minor = sum(max(0, row.share.claim_minor - row.share.receipt_minor) for row in covered)
    if unpaid_minor <= max(0, free_minor):
        return covered

    def keep_advance(row: CoveredOrder) -> CoveredOrder:
        """Money that has gone on to one seller cannot pay another, so its refund waits until the rest is paid."""
        claim_minor = row.share.claim_minor + row.share.advance_minor
        return row._replace(share=row.share._replace(claim_minor=claim_minor, advance_minor=0))

    return list(map(keep_advance, covered))


def _get_advance_minor(order: OrderState, claim_minor: int) -> int:
    """Return how much of an order's refund the collector would pay with their own money.

    Only what was collected for it this month secures the refund. Earlier statements are paid out whatever happens
    later, and the seller's other orders may be refunded too.
    """
    if get_party_member_id(order.seller) == get_party_member_id(order.buyer):
        return 0
    return max(get_unconfirmed_minor(order), order.collected_minor - claim_minor - get_held_minor(order))


def _iter_covered_orders(
    tx: Transaction, payment_id: bytes, payment: OrderState, now_ms: int
) -> Iterator[CoveredOrder]:
    rows = tx.table(CollectingTable).list_by_payment(payment_id)
    changes = _count_price_changes(payment)
    for row in rows:
        thread = load_thread(tx, row.thread_id)
        if (order := reduce_thread(thread)) is None:
            continue
        order = advance_month(order, now_ms)
        share = _get_share(tx, row.thread_id, order) if order.currency in ("", row.currency) else PaymentShare(0)
        is_full = thread.next_numbers[order.buyer] >= MAX_MESSAGES_PER_SIDE
        if thread.has_gaps or is_full:
            # Only a receipt charges a refund to the seller.
            share = share._replace(takes_receipts=False, advance_minor=share.advance_minor + share.secured_minor)
        # The buyer's cancellations, and the new prices that may answer each, have their own quota.
        seller_changes = changes[row.thread_id.hex()] - 2 * count_partial_cancellations(order)
        if is_full or seller_changes >= MAX_PRICE_CHANGES // len(rows):
            # The receipt is the one figure that the seller cannot choose. They settle the rest with the buyer.
            share = share._replace(
                claim_minor=share.receipt_minor,
                advance_minor=0,
                is_left_to_seller=share.claim_minor != share.receipt_minor,
            )
        yield CoveredOrder(row.thread_id, order, share)


def _count_price_changes(payment: OrderState) -> Counter[str]:
    """Return how often each line has got a new price, by SKU."""
    prices: dict[str, object] = {}
    changes = Counter[str]()
    for quote in status.iter_events(payment, OrderEventKind.QUOTE):
        for line in quote.body["lines"]:
            changes[line["sku"]] += prices.get(line["sku"]) != line["unit_price_minor"]
            prices[line["sku"]] = line["unit_price_minor"]
    return changes


def find_follow_up(payment: OrderState, covered: Sequence[CoveredOrder]) -> Message | None:
    """Return why the collector has to look after a payment, or None if they can wait for it."""
    if any(row.share.is_left_to_seller for row in covered):
        return Message("An order has changed too often. Ask its seller to settle the rest with the buyer directly.")
    if payment.payment_method is None or payment.balance_due_minor <= 0 or not covered:
        return None
    if payment.reported_paid_minor > payment.paid_minor:
        amount = format_money(payment.reported_paid_minor, payment.currency)
        return Message("The customer reported a payment of {amount}.", amount=amount)
    missing_minor = sum(row.share.receipt_minor for row in covered) - (payment.paid_minor - payment.refunded_minor)
    if missing_minor > 0:
        return Message(
            "The orders count {amount} as paid that you do not have. Ask the buyer to pay, or the sellers to cancel.",
            amount=format_money(missing_minor, payment.currency),
        )
    has_fallen_back = payment.payment_method["name"] != (covered[0].order.request or {})["joint_payment"]["method"]
    own_orders = (row.order for row in covered if row.order.seller == payment.seller and not get_carrier_id(row.order))
    if has_fallen_back or (status.is_paid_in_person(payment) and any(map(status.have_goods_left, own_orders))):
        return Message(
            "Nobody has collected this payment in person. Record it if you have the money, or contact the buyer."
        )
    return None


def _get_share(tx: Transaction, thread_id: bytes, order: OrderState) -> PaymentShare:
    if order.is_collected and (order.number or order.status is OrderStatus.ORDERED or get_unconfirmed_minor(order)):
        claim_minor = get_collectible_minor(order)
        return PaymentShare(
            claim_minor,
            order.receipt_minor,
            takes_receipts=True,
            released_minor=order.released_minor,
            added_minor=max(0, claim_minor - (order.placement or {})["total_minor"]),
            advance_minor=_get_advance_minor(order, claim_minor),
        )
    is_offered = any(method.get("collected") for method in (order.quote or {}).get("payment_methods", ()))
    is_expected = order.status is OrderStatus.REQUESTED or (order.status is OrderStatus.QUOTED and is_offered)
    # The buyer need not wait for a seller who is offline: the order will cost at most what the cart showed.
    limit = tx.table(OrderTable).get_price_limit(thread_id) if is_expected else None
    return PaymentShare(0 if limit is None else max(0, limit.max_total_minor))


def _iter_revision(
    mailbox: MessageBox, payment_id: bytes, payment: OrderState, covered: Sequence[CoveredOrder]
) -> Iterator[QuoteBody]:
    """Yield a new quote if the amounts or the payment details have changed."""
    catalog = CatalogReader(mailbox.tx, mailbox.context)
    terms = (covered[0].order.request or {})["joint_payment"]
    lines = [
        QuoteLine(
            sku=row.thread_id.hex(),
            title=catalog.get_member_name(get_party_member_id(row.order.seller)),
            quantity=1,
            unit_price_minor=row.share.claim_minor,
        )
        for row in covered
    ]
    quote: QuoteBody = {
        "event": OrderEventKind.QUOTE.value,
        "currency": terms["currency"],
        "lines": lines,
        "shipping_methods": [{"name": PICKUP_METHOD_NAME, "kind": ShippingKind.PICKUP.value, "fee_minor": 0}],
        "until_ms": 0,
        "payment_methods": [_build_method(mailbox, payment_id, payment, covered)],
        "payment_reference": derive_payment_reference(payment_id),
    }
    if quote != payment.quote:
        yield quote


def _build_method(
    mailbox: MessageBox, payment_id: bytes, payment: OrderState, covered: Sequence[CoveredOrder]
) -> QuotedPayment:
    """Return the method that the buyer chose, or another if they were to pay at a handover that was canceled."""
    terms = (covered[0].order.request or {})["joint_payment"]
    chosen = _build_chosen_method(mailbox, payment_id, payment, terms["method"])
    handovers = set(_iter_handovers(mailbox.context.member_id, covered))
    if payment.payment_method is not None and payment.payment_method["name"] != terms["method"]:
        return _build_fallback(mailbox, terms["currency"], handovers)
    is_impossible = status.get_method_kind(chosen) in _IN_PERSON_KINDS - handovers
    is_open = sum(row.share.claim_minor for row in covered) > payment.paid_minor - payment.refunded_minor
    is_complete = len(covered) >= terms["order_count"]  # They are indexed one by one.
    return (
        _build_fallback(mailbox, terms["currency"], handovers) if is_impossible and is_open and is_complete else chosen
    )


def _iter_handovers(member_id: bytes, covered: Sequence[CoveredOrder]) -> Iterator[str]:
    """Yield the kinds of payment in person that the collector's own orders allow."""
    for order in (row.order for row in covered if get_party_member_id(row.order.seller) == member_id):
        if get_shown_status(order) in (OrderStatus.REJECTED, OrderStatus.CANCELED) or get_carrier_id(order):
            continue
        if order.shipping_method is None:  # not decided yet
            yield from _IN_PERSON_KINDS
        elif order.is_collected and order.shipping_method["kind"] != ShippingKind.NONE:
            yield PaymentKind.PICKUP if order.shipping_method["kind"] == ShippingKind.PICKUP else status.DOOR


def _build_fallback(mailbox: MessageBox, currency: str, handovers: set[str]) -> QuotedPayment:
    """Return a method for another handover, or else one with a bank account, or else ask the buyer to get in touch."""
    own_methods = methods.list_own_methods(mailbox.tx, mailbox.context)
    own_methods = methods.filter_methods(own_methods, currency, is_guest=True, can_collect=True)
    offers = [methods.build_confirmed_offer(mailbox.tx, mailbox.context, method) for method in own_methods]
    usable = [offer for offer in offers if status.get_method_kind(offer) in handovers]
    usable += [
        offer for offer in offers if status.get_method_kind(offer) not in _IN_PERSON_KINDS and read_account(offer)
    ]
    transfer = PaymentKind.TRANSFER.value
    return usable[0] if usable else {"name": transfer, "kind": transfer, "text": NOBODY_COLLECTS.id}


def _build_chosen_method(mailbox: MessageBox, payment_id: bytes, payment: OrderState, name: str) -> QuotedPayment:
    for method in methods.list_own_methods(mailbox.tx, mailbox.context):
        if method.name == name:
            return methods.build_confirmed_offer(mailbox.tx, mailbox.context, method)
    # It is no longer offered, but stays open to this buyer unless it was removed as a thief's.
    if payment.payment_method is not None and not suspect_threads.is_suspect(mailbox.tx, payment_id):
        return payment.payment_method
    return {"name": name, "kind": PaymentKind.TRANSFER.value}


def _build_placement(payment: OrderState) -> EventBody:
    return {
        "event": OrderEventKind.PLACE_ORDER.value,
        "quote": payment.quote_id or b"",
        "shipping_method": 0,
        "payment_method": 0,
        "total_minor": payment.total.total_minor,
    }


class _Transaction(NamedTuple):
    """A row of a receipt's `transactions`."""

    amount_minor: int
    paid_ms: int
    method: str
    payment_id: str


def _list_transactions(payment: OrderState) -> list[_Transaction]:
    return [
        _Transaction(row.amount.minor, row.paid_ms, row.method, row.payment_id)
        for row in views.list_transactions(payment)
        if row.amount.currency == payment.currency
    ]


def _iter_lost_transactions(payment: OrderState, covered: Sequence[CoveredOrder]) -> Iterator[Mapping[str, object]]:
    """Yield the money that this node's receipts name and the joint payment lacks, as after a restore."""
    recorded = Counter((row.payment_id, row.amount_minor) for row in _list_transactions(payment))
    for _, order, _ in covered:
        for event in status.iter_events(order, OrderEventKind.PAYMENT_RECEIPT):
            named = Counter[tuple[str, int]]()
            for row in map(_Transaction._make, event.body.get("transactions", ())):
                key = row.payment_id, row.amount_minor
                named[key] += 1
                if named[key] > recorded[key]:
                    fields = {name: value for name, value in row._asdict().items() if value != ""}
                    yield {"event": OrderEventKind.CONFIRM_PAYMENT.value, **fields}


def _send_receipt(mailbox: MessageBox, payment: OrderState, covered: Sequence[CoveredOrder]) -> None:
    transactions = _list_transactions(payment)
    if not transactions:
        return
    held_minor = payment.paid_minor - payment.refunded_minor
    shares = [row.share for row in covered]
    planned = plan_receipt(held_minor, shares)
    *_, latest = status.iter_events(payment, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
    if planned is None and latest.kind is OrderEventKind.REFUND:  # A chargeback is the collector's own loss.
        planned = plan_late_refund(held_minor, shares)
    if planned is None:
        return
    index, total_minor = planned
    order = covered[index].order
    body: EventBody = {
        "event": OrderEventKind.PAYMENT_RECEIPT.value,
        "total_minor": total_minor,
        "transactions": [list(row) for row in transactions[:MAX_RECEIPT_TRANSACTIONS]],
    }
    movements = [(row.paid_ms, row.amount_minor) for row in transactions] + list(_iter_receipt_movements(covered))
    if total_minor > order.receipt_minor:
        body["paid_ms"], free_minor = find_oldest_funds(movements)
        body["total_minor"] = min(total_minor, order.receipt_minor + free_minor)
    elif sum(minor for _, minor in movements) < 0 or _has_just_refunded(payment):
        refunds_ms = [row.paid_ms for row in transactions if row.amount_minor < 0] or [mailbox.context.env.now_ms()]
        body["paid_ms"] = refunds_ms[-1]
    else:
        body["paid_ms"] = mailbox.context.env.now_ms()
        body["offset"] = True
    _try_send(mailbox, order, OrderSide.BUYER, body)


def _iter_receipt_movements(covered: Sequence[CoveredOrder]) -> Iterator[tuple[int, int]]:
    for _, order, share in covered:
        if share.receipt_minor == order.receipt_minor:  # The receipts of a rejected order are void.
            yield from ((receipt.paid_ms, -receipt.amount_minor) for receipt in list_given_receipts(order))


def _has_just_refunded(payment: OrderState) -> bool:
    """Return whether money has gone back to the buyer since the orders last changed, which revises the quote."""
    *_, last = status.iter_events(payment, OrderEventKind.QUOTE, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
    return last.kind is not OrderEventKind.QUOTE and payment.payments[-1].amount_minor < 0


def _forward_report(mailbox: MessageBox, payment: OrderState, covered: Sequence[CoveredOrder]) -> bool:
    """Tell the next seller that the buyer has reported the payment, so that the order expires later."""
    if payment.reported_paid_minor <= payment.paid_minor:
        return False
    for _, order, share in covered:
        is_unpaid = share.takes_receipts and share.claim_minor > 0 and not share.receipt_minor
        body = {"event": OrderEventKind.REPORT_PAYMENT.value, "amount_minor": share.claim_minor}
        if (
            is_unpaid
            and order.number
            and not order.reported_paid_minor
            and _try_send(mailbox, order, OrderSide.BUYER, body)
        ):
            return True
    return False


def _try_send(mailbox: MessageBox, order: OrderState, side: OrderSide, body: Mapping[str, object]) -> bool:
    """Send an event unless the order would reject it, in which case the next run would send it again."""
    try:
        reducer.validate_event(order, side, body)
        send_event(mailbox, order, side, body)
    except ProtocolError:
        return False
    return True
