"""Orders on account, on the seller's node: credit limits, credit holds, prepaid credit and statements.

Credit is granted on the node's single writer thread, in the transaction that stores the order, so two orders can never
get the same credit.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import tzinfo
from typing import Any

from coopnode.common.errors import NodeError
from coopnode.common.i18n import to_entered_ms
from coopnode.common.schemas import Json
from coopnode.modules.trade_accounts import accounts
from coopnode.modules.trade_accounts.tables import CreditEntryRow, TradeAccountRow, TradeAccountTable, TradeOrderRow
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.trade_accounts import MAX_OPEN_INVOICES, AccountStatus, TradeMessageType
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.invoices import issuing, signed_accounts
from coopnode.shop.orders import loading
from coopnode.shop.orders.customer_accounts import find_order_terms
from coopnode.shop.payments import recording
from coopnode.shop.payments import status as payment_status

PREPAID_ID_PREFIX = "credit:"
"""The start of the `payment_id` of payments from prepaid credit, and of refunds to it."""
_STATEMENT_FIELDS = ("balance_minor", "prepaid_minor", "invoices")


def index_order(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> None:
    """Bring a sale's share of its customer's balance up to date. A new order is on hold until `grant_credit`."""
    table = tx.table(TradeAccountTable)
    previous = table.get_order(thread_id)
    is_on_account = payment_status.is_on_account(order)
    customer_id = None if previous is None else previous.customer_id
    is_debt = not is_on_account and _is_debt(tx, context, order, previous)
    if customer_id is None and (is_on_account or is_debt):
        customer_id = loading.get_customer_id(context, order)
    if customer_id is None:
        return
    used_minor = _get_used_minor(order)
    balance_minor = payment_status.get_debt_minor(order)
    if not is_on_account:  # Only what came from prepaid credit goes back to it.
        balance_minor = max(balance_minor, -used_minor) if is_debt or used_minor else 0
    is_granted = previous is not None and not previous.is_held and previous.balance_minor != 0
    shipments = payment_status.iter_events(order, OrderEventKind.SHIPMENT)
    shipped_ms = [payment_status.get_shipped_ms(order, event) for event in shipments]
    uninvoiced_since_ms = None
    if payment_status.is_invoiced_monthly(order) and issuing.get_uninvoiced_fields(order) is not None:
        uninvoiced_since_ms = (previous and previous.uninvoiced_since_ms) or max(shipped_ms, default=1)
    table.save_order(
        TradeOrderRow(
            thread_id,
            customer_id,
            # Strictly increasing, so that credit goes to orders in the sequence in which they were placed.
            previous.created_at_ms if previous else _get_next_position(tx, context, customer_id),
            int(is_on_account and order.status is OrderStatus.ORDERED and not is_granted),
            balance_minor,
            used_minor,
            uninvoiced_since_ms,
            json.dumps(list(_iter_open_invoices(order))),
        )
    )
    proposed_minor = payment_status.get_proposed_increase_minor(order) if is_on_account or is_debt else 0
    table.set_proposed_minor(thread_id, customer_id, proposed_minor)
    for invoice in order.invoices:
        if "collective" in invoice.body and (reference := signed_accounts.read_account(invoice.body).get("reference")):
            table.add_collective_order(reference, thread_id)


def _is_debt(tx: Transaction, context: NodeContext, order: OrderState, previous: TradeOrderRow | None) -> bool:
    """Return whether a customer with an account has got goods without paying by the method that they chose."""
    if not payment_status.has_buyer_goods(order) or order.is_centrally_billed or order.is_collected:
        return False
    if payment_status.get_debt_minor(order) <= 0 or payment_status.is_awaiting_handover(order):
        return False
    if previous is not None and previous.balance_minor > 0:  # It outlasts the terms.
        return True
    terms = find_order_terms(tx, context, order)
    return terms is not None and terms.currency == order.currency


def grant_credit(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> bool:
    """Reserve credit for a placed order, and return False if it has to stay on hold."""
    row = tx.table(TradeAccountTable).get_order(thread_id)
    if row is None or not row.is_held:
        return True
    if find_order_terms(tx, context, order) is None or loading.get_customer_id(context, order) != row.customer_id:
        return False
    if not has_credit(tx, context, row.customer_id, order):
        return False
    tx.table(TradeAccountTable).save_order(row._replace(is_held=0))
    return True


def has_credit(tx: Transaction, context: NodeContext, customer_id: bytes, order: OrderState) -> bool:
    """Return whether a customer's available credit covers an order that does not count toward their balance yet."""
    account = tx.table(TradeAccountTable).get(context.member_id, customer_id)
    if account is None or account.currency != order.currency:
        return False
    return order.balance_due_minor <= get_available_minor(tx, account)


def get_excess_debt_minor(tx: Transaction, context: NodeContext, order: OrderState) -> int:
    """Return how far a sale's customer is beyond their credit limit, if they accept all proposed changes."""
    table = tx.table(TradeAccountTable)
    customer_id = loading.get_customer_id(context, order)
    account = None if customer_id is None else table.get(context.member_id, customer_id)
    if account is None:
        return 0
    is_approved = account.status == AccountStatus.APPROVED
    is_ordered_like_anyone = not (payment_status.is_on_account(order) or payment_status.is_entered_by_seller(order))
    if is_approved and not account.credit_limit_minor and is_ordered_like_anyone:
        return 0  # An account may be only for its prices.
    statement = build_statement(tx, account.customer_id)
    debt_minor: int = statement["balance_minor"] - statement["prepaid_minor"]
    limit_minor = account.credit_limit_minor if is_approved else 0
    return max(0, debt_minor + table.get_proposed_minor(account.customer_id) - limit_minor)


def build_prepaid_event(tx: Transaction, thread_id: bytes, order: OrderState) -> EventBody | None:
    """Return the event that pays an accepted order from prepaid credit, or returns credit that it no longer needs."""
    table = tx.table(TradeAccountTable)
    row = table.get_order(thread_id)
    account = None if row is None else table.get(get_party_member_id(order.seller), row.customer_id)
    if row is None or account is None or not order.number:
        return None
    if account.currency != order.currency or account.status not in (AccountStatus.APPROVED, AccountStatus.SUSPENDED):
        return None  # what is due back is then refunded like any payment
    if row.balance_minor > 0:
        if is_prepaid_paused(tx, row.customer_id):
            return None
        kind = OrderEventKind.CONFIRM_PAYMENT
        shares, spare_minor = _spread_over_invoices(table, row.customer_id)
        amount_minor = min(row.balance_minor, shares[thread_id] + spare_minor)
    else:
        kind = OrderEventKind.REFUND
        amount_minor = min(-row.balance_minor, row.prepaid_minor)
    return _build_credit_event(order, kind, amount_minor) if amount_minor > 0 else None


def get_prepaid_key(tx: Transaction, customer_id: bytes) -> destinations.DestinationKey:
    """Return what the owner confirms of a customer's prepaid credit after a recovery: all its top-ups."""
    entries = tx.table(TradeAccountTable).list_credits(customer_id)
    top_ups = " ".join(entry.thread_id.hex() for entry in entries if entry.amount_minor > 0)
    return destinations.DestinationKey(destinations.TRADING_TERMS, top_ups)


def is_prepaid_paused(tx: Transaction, customer_id: bytes) -> bool:
    """Return whether a customer's prepaid credit must pay nothing until the owner has confirmed it."""
    return destinations.is_under_review(tx) and destinations.is_paused(tx, get_prepaid_key(tx, customer_id))


def _spread_over_invoices(table: TradeAccountTable, customer_id: bytes) -> tuple[Counter[bytes], int]:
    """Return each order's share of the prepaid credit for its open invoices, earliest due first, and the credit left.

    Invoices come first because an older order may not even be supplied yet, while they can become overdue.
    """
    shares: Counter[bytes] = Counter()
    spare_minor = table.get_prepaid_minor(customer_id)
    if spare_minor <= 0:
        return shares, 0
    invoices = [
        (due_ms, number, row, open_minor)
        for row in table.list_open_orders(customer_id)
        if row.balance_minor > 0
        for number, due_ms, open_minor in json.loads(row.invoices)
    ]
    for _, _, row, open_minor in sorted(invoices, key=lambda invoice: invoice[:2]):
        # A return lowers the balance before its credit note lowers the invoice.
        share_minor = min(open_minor, row.balance_minor - shares[row.thread_id], spare_minor)
        shares[row.thread_id] += share_minor
        spare_minor -= share_minor
    return shares, spare_minor


def _build_credit_event(order: OrderState, kind: OrderEventKind, amount_minor: int) -> EventBody:
    payment_id = f"{PREPAID_ID_PREFIX}{len(order.payments)}"
    return {
        "event": kind.value,
        "amount_minor": amount_minor,
        "method": payment_status.PREPAID_CREDIT,
        "payment_id": payment_id,
    }


def pay_from_top_up(mailbox: MessageBox, entry: CreditEntryRow) -> None:
    """Pay a customer's invoices and then their oldest orders, as of the day of a top-up that may be entered later.

    Runs in a message handler, so the orders are indexed again only afterward.
    """
    if not mailbox.can_auto_reply:
        return
    table = mailbox.tx.table(TradeAccountTable)
    shares, spare_minor = _spread_over_invoices(table, entry.customer_id)
    for row in table.list_open_orders(entry.customer_id):
        payable_minor = shares[row.thread_id] + spare_minor
        if not payable_minor or row.balance_minor < 0 or not mailbox.can_auto_reply_in(row.thread_id):
            continue
        with suppress(NodeError):  # It is paid when its own handler next runs.
            order = recording.load_sale(mailbox.tx, mailbox.context, row.thread_id)
            if body := build_prepaid_event(mailbox.tx, row.thread_id, order):
                body["amount_minor"] = min(body["amount_minor"], payable_minor)
                paid_ms = max(entry.at_ms, _get_owed_since_ms(order, mailbox.context.config.zone))
                body["paid_ms"] = min(paid_ms, mailbox.context.env.now_ms())
                recording.send_seller_event(mailbox, order, body)
                spare_minor = payable_minor - body["amount_minor"]
    if entry.amount_minor > 0:
        _offset_refunds(mailbox, entry)


def find_top_up(tx: Transaction, customer_id: bytes, amount_minor: int) -> Mapping[str, Any] | None:
    """Return the message body of a customer's latest top-up of this amount that has not been reversed."""
    top_ups = []
    reversal_count = 0
    for entry in tx.table(TradeAccountTable).list_credits(customer_id):
        if abs(entry.amount_minor) == amount_minor and (message := load_thread(tx, entry.thread_id).first_message):
            if entry.amount_minor > 0:
                top_ups.append(message.body)
            elif message.body.get("reversal"):
                reversal_count += 1
    return top_ups[-1] if len(top_ups) > reversal_count else None


def take_back_credit(mailbox: MessageBox, customer_id: bytes, at_ms: int) -> int:
    """Undo payments from prepaid credit, newest order first, until a reversed top-up leaves the credit at zero.

    Returns the amount that the orders cannot give back, by which the credit stays overdrawn.
    """
    table = mailbox.tx.table(TradeAccountTable)
    missing_minor = -table.get_prepaid_minor(customer_id)
    for row in reversed(table.list_prepaid_orders(customer_id)):
        if missing_minor <= 0:
            break
        with suppress(NodeError):  # An older order gives the credit back instead.
            order = recording.load_sale(mailbox.tx, mailbox.context, row.thread_id)
            # An order's refunds cannot exceed its payments.
            amount_minor = min(missing_minor, row.prepaid_minor, order.paid_minor - order.refunded_minor)
            if amount_minor > 0:
                payments = payment_status.iter_events(order, OrderEventKind.CONFIRM_PAYMENT)
                paid_ms = max(at_ms, *(event.body.get("paid_ms", event.message.sent_at_ms) for event in payments))
                body = _build_credit_event(order, OrderEventKind.CONFIRM_PAYMENT, -amount_minor)
                recording.send_seller_event(mailbox, order, body | {"paid_ms": paid_ms})
                missing_minor -= amount_minor
    return max(0, missing_minor)


def _offset_refunds(mailbox: MessageBox, entry: CreditEntryRow) -> None:
    """Turn refunds that are due into prepaid credit, as far as a top-up leaves other orders unpaid.

    The balance that the customer pays is net of these refunds. Until then, the seller may still pay them out.
    """
    table = mailbox.tx.table(TradeAccountTable)
    rows = [row for row in table.list_open_orders(entry.customer_id) if not row.is_held]
    unpaid_minor = sum(max(0, row.balance_minor) for row in rows) - table.get_prepaid_minor(entry.customer_id)
    for row in rows:
        if row.balance_minor > 0 or not mailbox.can_auto_reply_in(row.thread_id):
            continue
        with suppress(NodeError):  # The refund stays due.
            order = recording.load_sale(mailbox.tx, mailbox.context, row.thread_id)
            surplus_minor = -order.balance_due_minor - payment_status.get_proposed_increase_minor(order)
            amount_minor = min(surplus_minor, unpaid_minor)
            if amount_minor > 0 and order.currency == entry.currency and payment_status.is_on_account(order):
                refund = _build_credit_event(order, OrderEventKind.REFUND, amount_minor)
                recording.send_seller_event(mailbox, order, refund)
                unpaid_minor -= amount_minor


def _get_owed_since_ms(order: OrderState, zone: tzinfo) -> int:
    """Return the latest time at which an accepted order's balance may have risen."""
    kinds = (OrderEventKind.ACCEPT, OrderEventKind.AMEND, OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.REFUND)
    events = [*payment_status.iter_events(order, *kinds)]
    payments = payment_status.iter_events(order, OrderEventKind.CONFIRM_PAYMENT)
    events += [event for event in payments if event.body["amount_minor"] < 0]
    return max(to_entered_ms(event.body.get("paid_ms", event.message.sent_at_ms), zone) for event in events)


def report_order(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """Follow up on a sale that may have changed its customer's balance."""
    table = mailbox.tx.table(TradeAccountTable)
    row = table.get_order(thread_id)
    account = None if row is None else table.get(mailbox.context.member_id, row.customer_id)
    if account is not None and send_statement(mailbox, account):
        _wake_orders(mailbox, account)
    elif account is not None and order.number and order.history[-1].kind is OrderEventKind.REJECT_AMENDMENT:
        # The credit that the proposal had reserved is free again.
        for waiting in table.list_open_orders(account.customer_id):
            if waiting.is_held:
                mailbox.dispatch(ORDER_MESSAGE_KIND, waiting.thread_id)


def review_account(mailbox: MessageBox, account: TradeAccountRow) -> None:
    """Follow up on new terms or a change in prepaid credit."""
    if mailbox.can_auto_reply:
        send_statement(mailbox, account)
        _wake_orders(mailbox, account)


def get_available_minor(tx: Transaction, account: TradeAccountRow) -> int:
    """Return how much more one of this member's customers can order on account."""
    available_minor = compute_available_minor(account, build_statement(tx, account.customer_id))
    return max(0, available_minor - tx.table(TradeAccountTable).get_proposed_minor(account.customer_id))


def compute_available_minor(account: TradeAccountRow, statement: Mapping[str, Any]) -> int:
    """Return the credit limit plus prepaid credit less the balance; 0 unless the account is approved."""
    available_minor = account.credit_limit_minor + statement.get("prepaid_minor", 0) - statement.get("balance_minor", 0)
    return max(0, available_minor) if account.status == AccountStatus.APPROVED else 0


def build_statement(tx: Transaction, customer_id: bytes) -> Json:
    """Return the fields of a `statement` message for one of this member's customers."""
    orders = [row for row in tx.table(TradeAccountTable).list_open_orders(customer_id) if not row.is_held]
    invoices: Counter[tuple[int, str]] = Counter()
    for row in orders:
        for number, due_ms, amount_minor in json.loads(row.invoices):
            invoices[due_ms, number] += amount_minor
    rows = [[number, due_ms, min(minor, MAX_PRICE_MINOR)] for (due_ms, number), minor in sorted(invoices.items())]
    prepaid_minor = tx.table(TradeAccountTable).get_prepaid_minor(customer_id)
    overdrawn_minor = max(0, -prepaid_minor)  # A top-up has bounced after some of it was paid out.
    return {
        "balance_minor": min(sum(row.balance_minor for row in orders) + overdrawn_minor, MAX_PRICE_MINOR),
        "prepaid_minor": max(0, prepaid_minor),
        "invoices": rows[:MAX_OPEN_INVOICES],
    }


def send_statement(mailbox: MessageBox, account: TradeAccountRow, *, is_forced: bool = False) -> bool:
    """Send the customer their balances if these have changed, and return whether they had."""
    statement = build_statement(mailbox.tx, account.customer_id)
    if not is_forced and statement == {"balance_minor": 0, "prepaid_minor": 0, "invoices": []} | json.loads(
        account.statement
    ):
        return False
    accounts.send_to_customer(mailbox, account, TradeMessageType.STATEMENT, account.statement_revision, statement)
    return True


def save_statement(tx: Transaction, account: TradeAccountRow, body: Mapping[str, Any], thread_id: bytes) -> None:
    """Replace an account's statement, and delete the message with the previous one."""
    if account.statement_thread:
        tx.messages.delete_thread(account.statement_thread)
    statement = json.dumps({name: body[name] for name in _STATEMENT_FIELDS})
    tx.table(TradeAccountTable).save(
        account._replace(statement=statement, statement_revision=body["revision"], statement_thread=thread_id)
    )


def _wake_orders(mailbox: MessageBox, account: TradeAccountRow) -> None:
    """Handle again, oldest first, the orders that may now get credit or be paid from prepaid credit."""
    table = mailbox.tx.table(TradeAccountTable)
    for row in table.list_open_orders(account.customer_id):
        if row.is_held or table.get_prepaid_minor(account.customer_id) > 0:
            mailbox.dispatch(ORDER_MESSAGE_KIND, row.thread_id)


def _get_next_position(tx: Transaction, context: NodeContext, customer_id: bytes) -> int:
    latest = tx.table(TradeAccountTable).list_open_orders(customer_id)[-1:]
    return max([context.env.now_ms(), *(row.created_at_ms + 1 for row in latest)])


def _get_used_minor(order: OrderState) -> int:
    return sum(payment.amount_minor for payment in order.payments if payment.payment_id.startswith(PREPAID_ID_PREFIX))


def _iter_open_invoices(order: OrderState) -> Iterator[tuple[str, int, int]]:
    for invoice, open_minor in payment_status.list_open_invoices(order):
        yield invoice.number, invoice.body.get("due_ms", invoice.issued_ms), open_minor
