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
from coopnode.modules.joint_payments.balances import CollectingBalances
from coopnode.modules.joint_payments.receipts import (
    PaymentShare,
    find_oldest_funds,
    get_paid_ms,
    get_reserved_minor,
    get_unpaid_minor,
    iter_debt_changes,
    plan_receipt,
)
from coopnode.modules.joint_payments.tables import CollectingTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageThread, load_thread
from coopnode.node.state import suspect_threads
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import to_month
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import get_party_member_id, make_party_id
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.bodies import EventBody, QuoteBody, QuotedPayment, QuoteLine, select_fields
from coopnode.protocol.orders.events import (
    MAX_RECEIPT_TRANSACTIONS,
    ORDER_MESSAGE_KIND,
    OrderEventKind,
    PaymentKind,
    ShippingKind,
)
from coopnode.protocol.orders.models import OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests.expiry import get_shown_status
from coopnode.shop.invoices.signed_accounts import read_account
from coopnode.shop.orders import hooks
from coopnode.shop.orders.buyer_automation import find_selected_method
from coopnode.shop.orders.handlers import MAX_MESSAGES_PER_SIDE
from coopnode.shop.orders.loading import get_carrier_id, reduce_thread
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.orders.sending import send_event
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import joint, methods, providers, revocation, status, views
from coopnode.shop.payments.references import derive_payment_reference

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
    covered = list_covered_orders(tx, mailbox.context, payment_id)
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
    for order, event in _iter_order_events(payment, covered):
        if _try_send(mailbox, order, OrderSide.BUYER, event):
            return


def list_covered_orders(tx: Transaction, context: NodeContext, payment_id: bytes) -> list[CoveredOrder]:
    """Return a joint payment's orders in the sequence in which they are paid, except those that were erased."""
    covered = []
    for row in tx.table(CollectingTable).list_by_payment(payment_id):
        thread = load_thread(tx, row.thread_id)
        if (order := reduce_thread(thread)) is not None:
            share = _get_share(tx, context, thread, order) if order.currency in ("", row.currency) else PaymentShare()
            covered.append(CoveredOrder(row.thread_id, order, share))
    return covered


def _get_share(tx: Transaction, context: NodeContext, thread: MessageThread, order: OrderState) -> PaymentShare:
    if order.is_collected and order.number:
        return _get_accepted_share(tx, context, thread, order)
    if order.is_collected and order.status is OrderStatus.ORDERED:
        return PaymentShare(unpaid_minor=get_unpaid_minor(order))
    is_offered = any(method.get("collected") for method in (order.quote or {}).get("payment_methods", ()))
    is_expected = order.status is OrderStatus.REQUESTED or (order.status is OrderStatus.QUOTED and is_offered)
    # The buyer need not wait for a seller who is offline: the order will cost at most what the cart showed.
    limit = tx.table(OrderTable).get_price_limit(order.history[0].message.thread_id) if is_expected else None
    if limit is None:
        return PaymentShare()
    total_minor = limit.max_total_minor
    if order.quote is not None and order.status is OrderStatus.QUOTED:  # Some goods may have sold out.
        method_index = find_selected_method(order, limit)
        if method_index is not None:
            total_minor = min(total_minor, compute_quote_total(order.quote, method_index).total_minor)
    return PaymentShare(unpaid_minor=max(0, total_minor))


def _get_accepted_share(
    tx: Transaction, context: NodeContext, thread: MessageThread, order: OrderState
) -> PaymentShare:
    # A receipt that waits behind a missing message of the seller will count, so its money is not free.
    own_bodies = (message.body for message in thread.by_author[order.buyer])
    totals_minor = (body["total_minor"] for body in own_bodies if body["event"] == OrderEventKind.PAYMENT_RECEIPT)
    waiting_minor = max(totals_minor, default=0) - order.receipt_minor
    is_full = thread.next_numbers[order.buyer] >= MAX_MESSAGES_PER_SIDE
    unpaid_minor = 0 if is_full else get_unpaid_minor(order)
    return PaymentShare(
        collected_minor=order.collected_minor + waiting_minor,
        unpaid_minor=max(0, unpaid_minor - waiting_minor),
        added_minor=max(0, order.collected_minor + unpaid_minor - (order.placement or {})["total_minor"]),
        takes_receipts=not thread.has_gaps,
        advance_minor=_get_advance_minor(tx, context, order),
    )


def _get_advance_minor(tx: Transaction, context: NodeContext, order: OrderState) -> int:
    """Return how much of an order's refunds the collector pays with their own money.

    Only what was collected for it in the same month secures a refund. Earlier statements are paid out whatever happens
    later, and the seller's other orders may be refunded too. Without a treasurer, the unpaid months count as one.
    """
    if not order.returned_minor or not status.is_through_other_site(order):
        return 0
    arrivals_ms = tx.messages.get_times_ms(order.history[0].message.thread_id)
    balances = CollectingBalances(tx, context)
    settled_months = balances.list_months_settled_early(order)
    direct_month = balances.find_first_direct_month(order)
    debts_minor = Counter[int]()
    for event, amount_minor, billed_ms in iter_debt_changes(order):
        # A seller can backdate a refund to a statement that is paid.
        arrived_ms = arrivals_ms[event.message.message_id] if event.kind is OrderEventKind.REFUND else 0
        month = to_month(max(billed_ms, arrived_ms))
        month = min(month, direct_month or month)
        debts_minor[month] += min(0, amount_minor) if month in settled_months else amount_minor
    return min(order.returned_minor, sum(-minor for minor in debts_minor.values() if minor < 0))


def _get_free_minor(payment: OrderState, covered: Sequence[CoveredOrder]) -> int:
    """Return the money that no receipt counts; negative after a chargeback."""
    return payment.paid_minor - payment.refunded_minor - sum(row.share.collected_minor for row in covered)


def _get_usable_minor(payment: OrderState, covered: Sequence[CoveredOrder]) -> int:
    advance_minor = sum(row.share.advance_minor for row in covered)
    free_minor = _get_free_minor(payment, covered)
    # A dearer substitute must not hold an order while the buyer is owed more than it adds.
    added_minor = sum(min(row.share.unpaid_minor, row.share.added_minor) for row in covered)
    is_small_addition = not advance_minor and 2 * added_minor <= free_minor
    return max(added_minor if is_small_addition else 0, free_minor - get_reserved_minor(payment, advance_minor))


def get_releasable_minor(payment: OrderState, covered: Sequence[CoveredOrder]) -> int:
    """Return how much reserved money the orders need."""
    needed_minor = min(_get_free_minor(payment, covered), sum(row.share.unpaid_minor for row in covered))
    return max(0, needed_minor - _get_usable_minor(payment, covered))


def find_follow_up(payment: OrderState, covered: Sequence[CoveredOrder]) -> Message | None:
    """Return why the collector has to look after a payment, or None if they can wait for it."""
    if releasable_minor := get_releasable_minor(payment, covered):
        return Message(
            "Other orders need {amount} of this buyer's refund. Record the refund if you have sent it, or apply it.",
            amount=format_money(releasable_minor, payment.currency),
        )
    if payment.payment_method is None or payment.balance_due_minor <= 0 or not covered:
        return None
    if payment.reported_paid_minor > payment.paid_minor:
        amount = format_money(payment.reported_paid_minor, payment.currency)
        return Message("The customer reported a payment of {amount}.", amount=amount)
    if (missing_minor := -_get_free_minor(payment, covered)) > 0:
        return Message(
            "The orders count {amount} as paid that you do not have. Ask the buyer to pay, or the sellers to refund.",
            amount=format_money(missing_minor, payment.currency),
        )
    has_fallen_back = payment.payment_method["name"] != (covered[0].order.request or {})["joint_payment"]["method"]
    own_orders = (row.order for row in covered if row.order.seller == payment.seller and not get_carrier_id(row.order))
    if has_fallen_back or (status.is_paid_in_person(payment) and any(map(status.have_goods_left, own_orders))):
        return Message(
            "Nobody has collected this payment in person. Record it if you have the money, or contact the buyer."
        )
    return None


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


def _iter_order_events(payment: OrderState, covered: Sequence[CoveredOrder]) -> Iterator[tuple[OrderState, EventBody]]:
    """Yield what the sellers have yet to learn of the money, each with its order."""
    usable_minor = _get_usable_minor(payment, covered)
    shares = [row.share for row in covered]
    if planned := plan_receipt(usable_minor, shares):
        index, amount_minor = planned
        order = covered[index].order
        paid_ms, held_minor = find_oldest_funds(_iter_movements(payment, covered))
        yield order, _build_receipt(payment, order.receipt_minor + min(amount_minor, held_minor), paid_ms)
    # The buyer is not asked to pay for an order with a shortage yet, so the others must not wait for its money.
    placed_minor = sum(share.unpaid_placed_minor for share in shares)
    short_minor = sum(row.share.unpaid_placed_minor for row in covered if status.is_held_for_stock(row.order))
    is_reported = payment.reported_paid_minor > payment.paid_minor
    first_paid = next((row.order for row in covered if row.order.receipt_minor), None)
    for _, order, share in covered:
        is_waiting = order.is_collected and order.status is OrderStatus.ORDERED
        is_funded = usable_minor >= placed_minor - (0 if status.is_held_for_stock(order) else short_minor)
        if is_waiting and is_funded and share.unpaid_minor and not status.has_confirmed_funds(order):
            yield order, {"event": OrderEventKind.CONFIRM_FUNDS.value}
        if not share.takes_receipts:
            continue
        if is_reported and share.unpaid_minor and not (order.receipt_minor or order.reported_paid_minor):
            # The order then expires later.
            yield order, {"event": OrderEventKind.REPORT_PAYMENT.value, "amount_minor": share.unpaid_minor}
        if (order.returned_minor or order is first_paid) and (refund := _find_unreported_refund(payment, order)):
            yield order, _build_receipt(payment, order.receipt_minor, refund.paid_ms)


def _build_receipt(payment: OrderState, total_minor: int, paid_ms: int) -> EventBody:
    return {
        "event": OrderEventKind.PAYMENT_RECEIPT.value,
        "total_minor": total_minor,
        "paid_ms": paid_ms,
        "transactions": [list(row) for row in _list_transactions(payment)[:MAX_RECEIPT_TRANSACTIONS]],
    }


def _find_unreported_refund(payment: OrderState, order: OrderState) -> _Transaction | None:
    """Return a refund that no receipt names. The seller should know of it, and a restore must not lose it."""
    *_, latest = status.iter_events(order, OrderEventKind.PAYMENT_RECEIPT)
    unreported = _list_transactions(payment)[len(latest.body.get("transactions", ())) : MAX_RECEIPT_TRANSACTIONS]
    return next((row for row in unreported if row.amount_minor < 0), None)


def _iter_movements(payment: OrderState, covered: Sequence[CoveredOrder]) -> Iterator[tuple[int, int]]:
    """Yield the time and amount of each change of the money that no receipt counts."""
    yield from ((row.paid_ms, row.amount_minor) for row in _list_transactions(payment))
    for _, order, _ in covered:
        changes = (change for change in iter_debt_changes(order) if not change.is_between_members)
        yield from ((get_paid_ms(order, change.event), -change.amount_minor) for change in changes)


def _try_send(mailbox: MessageBox, order: OrderState, side: OrderSide, body: Mapping[str, object]) -> bool:
    """Send an event unless the order would reject it, in which case the next run would send it again."""
    try:
        reducer.validate_event(order, side, body)
        send_event(mailbox, order, side, body)
    except ProtocolError:
        return False
    return True
