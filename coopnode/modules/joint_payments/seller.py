"""The seller's side: license each order within the limit, and acknowledge the collector's receipts."""

from __future__ import annotations

from contextlib import suppress

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import _
from coopnode.modules.joint_payments import licenses
from coopnode.modules.joint_payments.balances import CollectingBalances
from coopnode.modules.joint_payments.receipts import get_paid_ms, iter_debt_changes
from coopnode.modules.joint_payments.tables import CollectingAccount, CollectingTable
from coopnode.node.catalog.absences import load_absences
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import to_month
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.bodies import QuotedPayment
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.payments import has_payment
from coopnode.shop.orders import hooks
from coopnode.shop.orders.amendments import repricing
from coopnode.shop.payments import joint, recording, status
from coopnode.shop.payments.references import derive_payment_reference

MAX_UNPAID_PERCENT = 50
"""The share of a limit that unpaid orders can take, since anyone can place those."""
MAX_DUE_DAYS = 30
"""How long a collector can have the seller wait for a buyer."""


@joint.quote_collection.implement
def quote_collection(
    tx: Transaction, context: NodeContext, order: OrderState, total_minor: int, currency: str
) -> QuotedPayment | None:
    """Return the method by which the seller signs, for this order, that paying its site pays them."""
    payment_id = status.get_joint_payment_id(order)
    if payment_id is None or not is_guest_party(order.buyer):
        return None
    terms = (order.request or {})["joint_payment"]
    account = CollectingAccount(context.member_id, get_party_member_id(order.buyer), currency)
    if currency != terms["currency"] or not _can_collect(
        tx, context, account, total_minor, in_advance=terms["in_advance"]
    ):
        return None
    with i18n.use_locale(i18n.parse_locale((order.request or {}).get("language", ""), context.config.language)):
        text = _(
            "{name} collects this amount as part of the joint payment {reference}. Do not pay it separately.",
            name=CatalogReader(tx, context).get_member_name(account.collector),
            reference=derive_payment_reference(payment_id),
        )
    kind = PaymentKind.TRANSFER if terms["in_advance"] else PaymentKind.INVOICE
    method = QuotedPayment(name=status.JOINT_PREFIX + terms["method"], kind=kind.value, collected=True, text=text)
    return method | {"due_days": min(terms["due_days"], MAX_DUE_DAYS)} if "due_days" in terms else method


def _can_collect(
    tx: Transaction, context: NodeContext, account: CollectingAccount, total_minor: int, *, in_advance: bool
) -> bool:
    if account.collector == account.seller:
        return True
    terms = licenses.find_license(tx, context, account.seller, account.collector)
    if terms is None or not licenses.is_honored(tx, account.collector, terms):
        return False
    return (in_advance or not terms.advance_only) and CollectingBalances(tx, context).has_room(
        account, terms, total_minor
    )


@joint.require_funds.implement
def require_funds(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Keep strangers from using up a license with orders that they never pay."""
    if not order.is_collected or not (unpaid_minor := status.get_amount_due_minor(order)):
        return False
    account = CollectingAccount(context.member_id, get_party_member_id(order.buyer), order.currency)
    terms = licenses.find_license(tx, context, account.seller, account.collector)
    unpaid_minor += tx.table(CollectingTable).sum_unpaid(account)
    return terms is not None and 100 * unpaid_minor > MAX_UNPAID_PERCENT * terms.limit_minor


@hooks.take_over_sale.implement
def take_over_sale(tx: Transaction, local: hooks.LocalOrder) -> bool:
    """Repeat the next receipt as a payment, from which invoices, emails and books follow, or refund a surplus."""
    order = local.order
    # Prices come first: they decide how much is left to refund.
    if not order.receipt_minor or repricing.build_next_event(local.mailbox, order):
        return False
    for event, amount_minor, _billed_ms in iter_debt_changes(order):
        payment_id = status.get_receipt_id(event)
        if event.kind is not OrderEventKind.PAYMENT_RECEIPT or has_payment(order, payment_id):
            continue
        method = status.get_collector_method(order)
        payment = recording.ReportedTransaction(
            payment_id, amount_minor, order.currency, method, get_paid_ms(order, event)
        )
        with suppress(InvalidInputError):  # The thread is full. The receipt counts anyway.
            recording.record_payment(local.mailbox, local.thread_id, payment, order)
            # It may have crossed a cancellation. Kept, such receipts would get around the license's limit.
            _refund_surplus(local, recording.load_sale(tx, local.mailbox.context, local.thread_id), amount_minor)
            return True
    return order.balance_due_minor < 0 and _refund_surplus(local, order, _get_held_minor(tx, local))


def _get_held_minor(tx: Transaction, local: hooks.LocalOrder) -> int:
    """Return how much the collector can be relied on to pay out. For the rest, the seller chooses who pays."""
    context = local.mailbox.context
    collector = get_party_member_id(local.order.buyer)
    if collector == context.member_id:
        return local.order.collected_minor
    if collector not in context.require_state().current or collector in load_absences(tx, context):
        return 0
    month = to_month(context.env.now_ms())
    return sum(change.amount_minor for change in iter_debt_changes(local.order) if to_month(change.billed_ms) == month)


def _refund_surplus(local: hooks.LocalOrder, order: OrderState, max_minor: int) -> bool:
    """Have the collector pay back what the order does not need, even at proposed prices. Return whether so."""
    surplus_minor = -order.balance_due_minor - status.get_proposed_increase_minor(order)
    amount_minor = min(max_minor, order.collected_minor, surplus_minor)
    if amount_minor <= 0:
        return False
    # With an ID, it counts once even if it is sent again after a restore.
    refund = recording.ReportedTransaction(
        f"surplus:{order.returned_minor}", amount_minor, order.currency, status.get_collector_method(order)
    )
    with suppress(InvalidInputError):  # The thread is full.
        return recording.record_refund(local.mailbox, local.thread_id, refund, keep_price=True)
    return False
