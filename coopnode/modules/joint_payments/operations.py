"""RPC operations on licenses to collect, joint payments and remittances."""

from __future__ import annotations

from collections import Counter

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import format_money, parse_price_input
from coopnode.modules.joint_payments import licenses, views
from coopnode.modules.joint_payments import rpc_schemas as schemas
from coopnode.modules.joint_payments.balances import CollectingBalances
from coopnode.modules.joint_payments.collector import get_releasable_minor, list_covered_orders
from coopnode.modules.joint_payments.receipts import RELEASED_FIELD
from coopnode.modules.joint_payments.tables import CollectingAccount, CollectingTable
from coopnode.node.catalog import member_names
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import to_month
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.ledger.periods import parse_payment_time
from coopnode.shop.orders import operations as orders
from coopnode.shop.orders.seller_automation import require_recovered
from coopnode.shop.orders.sending import send_event
from coopnode.shop.orders.tables.orders import COLLECTOR_SIDE, OrderFilter, OrderTable
from coopnode.shop.payments import recording, status
from coopnode.shop.payments.joint import get_postponed_minor
from coopnode.shop.payments.operations import refund_card_payment
from coopnode.shop.payments.references import find_payment_references
from coopnode.shop.payments.rpc_schemas import RefundCardPayment
from coopnode.shop.payments.views import list_transactions
from coopnode.shop.treasury.reports import has_treasurer

_MAX_PAGE = 10**6
_RELEASE_TEXT = "The refund pays other orders."

# Licenses


def grant_license(tx: Transaction, context: NodeContext, request: schemas.GrantCollectingLicense) -> PublishResult:
    """Grant a license, or replace the one that the member has."""
    collector = _resolve_other_member(tx, context, request.member)
    currency = (request.currency or context.config.currency).upper()
    limit_minor = _parse_amount(request.limit, currency, MAX_PRICE_MINOR, "limit")
    licenses.set_license(
        tx, context, collector, licenses.CollectingLicense(currency, limit_minor, advance_only=not request.pay_later)
    )
    return PublishResult(get_publication_status(tx, context))


def revoke_license(tx: Transaction, context: NodeContext, request: schemas.RevokeCollectingLicense) -> PublishResult:
    """Revoke a license, if there is one."""
    licenses.set_license(tx, context, _resolve_other_member(tx, context, request.member), None)
    return PublishResult(get_publication_status(tx, context))


def start_collecting(tx: Transaction, context: NodeContext, request: schemas.StartCollecting) -> PublishResult:
    """Agree to use a seller's license, which may still be on its way."""
    licenses.set_consent(tx, context, _resolve_other_member(tx, context, request.member), is_given=True)
    return PublishResult(get_publication_status(tx, context))


def stop_collecting(tx: Transaction, context: NodeContext, request: schemas.StopCollecting) -> PublishResult:
    """Leave a seller out of new joint payments."""
    licenses.set_consent(tx, context, _resolve_other_member(tx, context, request.member), is_given=False)
    return PublishResult(get_publication_status(tx, context))


def _resolve_other_member(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Find a member by name or ID. One who has left can still owe or be owed money."""
    partners = {member_id for account in tx.table(CollectingTable).list_accounts() for member_id in account[:2]}
    catalog = CatalogReader(tx, context)
    candidates = sorted(partners.union(context.require_state().current))
    named = ((member_id, catalog.get_member_name(member_id)) for member_id in candidates)
    member_id = member_names.resolve_member(text, named, "coopnode coop roster")
    if member_id == context.member_id:
        raise InvalidInputError("Choose a member other than yourself.").for_field("member")
    return member_id


# Joint payments


def list_payments(
    tx: Transaction, context: NodeContext, request: schemas.ListJointPayments
) -> schemas.JointPaymentList:
    """Return the accounts and a page of payments, starting with those that need attention."""
    text = next(iter(find_payment_references(request.query)), request.query.strip())
    order_filter = OrderFilter(COLLECTOR_SIDE, text=text)
    offset = (min(max(request.page, 1), _MAX_PAGE) - 1) * schemas.PAGE_SIZE
    payments = [
        schemas.JointPaymentSummary(
            row.number,
            row.title,
            PriceSchema.from_minor(row.total_minor, row.currency),
            status.mark_overdue(row.payment_status, row.payment_due_ms, context.env.now_ms()),
            row.created_at_ms,
            needs_follow_up=row.next_action == OrderEventKind.CONFIRM_PAYMENT,
        )
        for row in tx.table(OrderTable).search(order_filter, schemas.PAGE_SIZE, offset)
    ]
    return schemas.JointPaymentList(
        views.list_accounts(tx, context), payments, tx.table(OrderTable).count(order_filter)
    )


def get_payment(tx: Transaction, context: NodeContext, request: schemas.GetJointPayment) -> schemas.JointPaymentView:
    """Return a joint payment. Raises NotFoundError."""
    return views.build_payment(tx, context, _find_payment(tx, request.reference))


def record_payment(
    tx: Transaction, context: NodeContext, request: schemas.RecordJointPayment
) -> schemas.JointPaymentView:
    """Record a buyer's payment by hand."""
    payment_id = _find_payment(tx, request.reference)
    # The buyer may have paid before the shortage, or only for the other orders.
    if not request.amount.strip() and get_postponed_minor(tx, recording.load_sale(tx, context, payment_id)):
        raise InvalidInputError("An order of this payment has a shortage. Enter the amount that you have received.")
    _record(MessageBox(tx, context), payment_id, OrderEventKind.CONFIRM_PAYMENT, request)
    return views.build_payment(tx, context, payment_id)


def refund_payment(
    tx: Transaction, context: NodeContext, request: schemas.RefundJointPayment
) -> schemas.JointPaymentView:
    """Record a refund, or have the payment provider make it."""
    payment_id = _find_payment(tx, request.reference)
    view = views.build_payment(tx, context, payment_id)
    currency = request.currency.strip().upper()
    if currency not in ("", view.joint.paid.currency):
        _record(MessageBox(tx, context), payment_id, OrderEventKind.REFUND, request, foreign_currency=currency)
    elif view.is_incomplete and not request.amount.strip():
        raise InvalidInputError(
            "An order of this payment is missing since a restore, so less may be due. Enter the amount."
        )
    elif view.advances and not request.amount.strip():
        raise InvalidInputError("{warning} To advance it, enter the amount.", warning=" ".join(view.advances))
    elif view.stripe and view.stripe.refundable.minor and not request.method:
        amount = request.amount.strip()
        amount_minor = parse_price_input(amount, view.joint.paid.currency, "amount") if amount else None
        refund_card_payment(tx, context, RefundCardPayment(payment_id.hex(), amount_minor, request.expected_version))
    else:
        _record(MessageBox(tx, context), payment_id, OrderEventKind.REFUND, request)
    return views.build_payment(tx, context, payment_id)


def apply_refund(tx: Transaction, context: NodeContext, request: schemas.ApplyJointRefund) -> schemas.JointPaymentView:
    """Release a refund that has not been sent, so that it pays the buyer's other orders."""
    mailbox = MessageBox(tx, context)
    require_recovered(mailbox)
    payment_id = _find_payment(tx, request.reference)
    payment = recording.load_sale(tx, context, payment_id)
    orders.check_version(payment, request.expected_version)
    covered = list_covered_orders(tx, context, payment_id)
    if not get_releasable_minor(payment, covered):
        raise InvalidInputError("This payment has no refund that its orders need.")
    advance_minor = sum(row.share.advance_minor for row in covered)
    body = {"event": OrderEventKind.COMMENT.value, "text": _RELEASE_TEXT, RELEASED_FIELD: advance_minor}
    send_event(mailbox, payment, OrderSide.SELLER, body)
    return views.build_payment(tx, context, payment_id)


def _record(
    mailbox: MessageBox,
    payment_id: bytes,
    kind: OrderEventKind,
    request: schemas.RecordJointPayment | schemas.RefundJointPayment,
    foreign_currency: str = "",
) -> None:
    require_recovered(mailbox)
    payment = orders.load_order(mailbox.tx, payment_id)
    orders.check_version(payment, request.expected_version)
    chosen: str = status.get_method_kind(payment.payment_method or {})
    if kind is OrderEventKind.REFUND:
        chosen = status.get_manual_method(payment) or chosen
    chosen = next((row.method for row in list_transactions(payment) if row.amount.currency == foreign_currency), chosen)
    method = status.resolve_method(request.method, chosen)
    if method not in schemas.MANUAL_METHODS:
        choices = ", ".join(schemas.MANUAL_METHODS)
        raise InvalidInputError("Say how the money moved: {choices}.", choices=choices).for_field("method")
    paid_ms = parse_payment_time(request.date, mailbox.context.env.now_ms(), mailbox.context.config.zone)
    fields: dict[str, object] = {"method": method, "paid_ms": paid_ms}
    if foreign_currency:
        fields |= {
            "currency": foreign_currency,
            "amount_minor": _parse_foreign_refund(payment, request.amount, foreign_currency),
        }
    elif request.amount.strip():
        fields["amount_minor"] = _parse_amount(request.amount, payment.currency, MAX_PRICE_MINOR)
    orders.send_order_event(mailbox, payment_id, OrderSide.SELLER, kind, fields, keep_price=True)


def _parse_foreign_refund(payment: OrderState, text: str, currency: str) -> int:
    held_minor = payment.foreign_balances.get(currency)
    if not held_minor:
        raise InvalidInputError(
            "No refund is due in {currency}. Check the currency.", currency=truncate_input(currency)
        )
    return _parse_amount(text, currency, held_minor) if text.strip() else held_minor


def _find_payment(tx: Transaction, text: str) -> bytes:
    for reference in find_payment_references(text):
        for row in tx.table(OrderTable).list_by_payment_reference(reference):
            if row.side == COLLECTOR_SIDE:
                return row.thread_id
    raise NotFoundError("There is no joint payment with the reference '{text}'.", text=truncate_input(text))


# Remittances


def confirm_remittance(tx: Transaction, context: NodeContext, request: schemas.ConfirmRemittance) -> PriceSchema:
    """Sign for money from the other member on their orders, and return what the collector still owes."""
    mailbox = MessageBox(tx, context)
    require_recovered(mailbox)
    other = _resolve_other_member(tx, context, request.member)
    members = (other, context.member_id) if request.repayment else (context.member_id, other)
    account = CollectingAccount(*members, (request.currency or context.config.currency).upper())
    owed_minor = CollectingBalances(tx, context).get_owed_minor(account)
    if request.expected_minor not in (None, owed_minor):
        raise InvalidInputError("This balance has changed since you viewed it. Review it and try again.")
    month = to_month(context.env.now_ms())
    # It comes off this month's statement, so a treasurer would demand the same money again for an earlier one.
    is_billed = has_treasurer(context)
    sign = -1 if request.repayment else 1
    current_minor = sign * CollectingBalances(tx, context).sum_by_month(account).get(month, 0)
    earlier_minor = sign * owed_minor - current_minor
    if request.repayment:
        event = OrderSide.BUYER, OrderEventKind.CONFIRM_REPAYMENT
        available = {row.thread_id: row.remitted_minor for row in tx.table(CollectingTable).list_by_account(account)}
        limit_minor = sum(available.values())
    else:
        event = OrderSide.SELLER, OrderEventKind.CONFIRM_REMITTANCE
        available = _list_unremitted(tx, account, month)
        current_minor = sum(available.values())
        limit_minor = current_minor + max(0, earlier_minor)
        if not is_billed:
            available = dict(reversed(_list_unremitted(tx, account, first_month=0).items()))  # oldest first
            limit_minor = min(max(current_minor, owed_minor), sum(available.values()))
    if limit_minor <= 0:
        raise InvalidInputError(
            "This member owes you nothing in {currency} that can be paid directly.",
            currency=truncate_input(account.currency),
        )
    amount_minor = _parse_amount(request.amount, account.currency, limit_minor)
    if is_billed and earlier_minor > 0 and amount_minor > current_minor:
        raise InvalidInputError(
            "{amount} is on an earlier statement, and must be paid through the co-op. If you have received it, pay it "
            "back.",
            amount=format_money(earlier_minor, account.currency),
        ).for_field("amount")
    paid_ms = parse_payment_time(request.date, context.env.now_ms(), context.config.zone)
    parts = _spread_remittance(tx, amount_minor, available, is_repayment=request.repayment)
    for thread_id, part_minor in parts.items():
        orders.send_order_event(mailbox, thread_id, *event, {"amount_minor": part_minor, "paid_ms": paid_ms})
    return PriceSchema.from_minor(CollectingBalances(tx, context).get_owed_minor(account), account.currency)


def _spread_remittance(
    tx: Transaction, amount_minor: int, available: dict[bytes, int], *, is_repayment: bool
) -> Counter[bytes]:
    """Return each order's part of a payment, up to what is *available*. What the orders owe is paid first, in turn.

    So a collector who withholds a buyer's refund still holds it for that buyer's order.
    """
    parts = Counter[bytes]()
    for thread_id, available_minor in available.items():
        if available_minor and amount_minor:
            order = orders.load_order(tx, thread_id)
            owed_minor = order.collected_minor - order.remitted_minor
            owed_minor = -owed_minor if is_repayment else owed_minor + min(0, order.balance_due_minor)
            parts[thread_id] = min(amount_minor, available_minor, max(0, owed_minor))
            amount_minor -= parts[thread_id]
    for thread_id, available_minor in available.items():
        extra_minor = min(amount_minor, available_minor - parts[thread_id])
        parts[thread_id] += extra_minor
        amount_minor -= extra_minor
    return +parts


def _list_unremitted(tx: Transaction, account: CollectingAccount, first_month: int) -> dict[bytes, int]:
    """Return how much a remittance can put on each order that was paid since a month, newest order first.

    Refunds do not reduce it, since an order can be refunded while the money is on its way.
    """
    table = tx.table(CollectingTable)
    unremitted = table.sum_unremitted(account, first_month)
    return {row.thread_id: max(0, unremitted.get(row.thread_id, 0)) for row in table.list_by_account(account)}


def _parse_amount(text: str, currency: str, limit_minor: int, field: str = "amount") -> int:
    amount_minor = parse_price_input(text, currency, field)
    if not 0 < amount_minor <= limit_minor:
        limit = format_money(limit_minor, currency)
        raise InvalidInputError("Enter an amount above zero and up to {limit}.", limit=limit).for_field(field)
    return amount_minor


OPERATIONS = (
    mutation(schemas.GrantCollectingLicense, grant_license),
    mutation(schemas.RevokeCollectingLicense, revoke_license),
    mutation(schemas.StartCollecting, start_collecting),
    mutation(schemas.StopCollecting, stop_collecting),
    query(schemas.ListJointPayments, list_payments),
    query(schemas.GetJointPayment, get_payment),
    mutation(schemas.RecordJointPayment, record_payment),
    mutation(schemas.RefundJointPayment, refund_payment),
    mutation(schemas.ApplyJointRefund, apply_refund),
    mutation(schemas.ConfirmRemittance, confirm_remittance),
)
