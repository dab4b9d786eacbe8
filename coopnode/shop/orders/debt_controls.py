"""Keep staff who do not handle payments from granting credit, forgiving a debt or hiding takings.

The checks compare an order before and after an action, so they hold for any action that has such an effect.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from coopnode.common.authors import is_permitted
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message, to_date, to_entered_date
from coopnode.common.permissions import Permission
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.stock_ledger import load_quantity
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.late_movements import is_counted_later
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.payments import status as payment_status


class DebtControlError(InvalidInputError):
    """The action needs a right to payments or prices. A bulk action skips the order, as for any invalid input."""

    def __init__(self, message: Message) -> None:
        super().__init__(message, code="insufficient_scope")
        self.status = 403


@contextmanager
def checking_debt(tx: Transaction, context: NodeContext, thread_id: bytes) -> Iterator[None]:
    """Raise DebtControlError after a block that has changed a sale's debt in a way that its author may not.

    The caller must then roll the block back.
    """
    before = None if is_permitted(Permission.PAYMENTS_WRITE) else reduce_thread(load_thread(tx, thread_id))
    if before is None or get_party_member_id(before.seller) != context.member_id:
        yield
        return
    accounts = get_accounts(tx)
    excess_minor = accounts.get_excess_debt_minor(context, before)
    yield
    after = reduce_thread(load_thread(tx, thread_id)) or before
    if _is_unpaid_handover(before, after):
        excess_minor = 0  # The buyer's own receipt may have raised it already, and nobody has approved that.
    if accounts.get_excess_debt_minor(context, after) > excess_minor and not _is_agreed_change(before, after):
        raise DebtControlError(
            Message(
                "This customer has too little credit left. Have them pay first, or ask an owner or a manager. "
                "An API token needs the scope payments:write."
            )
        )
    if _is_debt_at_stake(before) and _hides_goods(tx, context, before, after):
        raise DebtControlError(
            Message(
                "This would lower what the customer owes without adding goods to a counted stock. "
                "Ask an owner or a manager. An API token needs the scope payments:write."
            )
        )
    if _is_payment_backdated(context, before, after):
        raise DebtControlError(Message("Only an owner or a manager can record a payment for an earlier day."))


def _is_unpaid_handover(before: OrderState, after: OrderState) -> bool:
    """Return whether the seller has first let goods go that the buyer claims to have, unpaid and not on account."""
    if not payment_status.has_buyer_goods(before) or payment_status.is_on_account(after):
        return False
    return after.balance_due_minor > 0 and _has_seller_handed_over(after) and not _has_seller_handed_over(before)


def _has_seller_handed_over(order: OrderState) -> bool:
    has_shipped = any(shipment.status is not ShipmentStatus.READY for shipment in order.shipments)
    return has_shipped or order.status is OrderStatus.COMPLETED


def _is_payment_backdated(context: NodeContext, before: OrderState, after: OrderState) -> bool:
    """Return whether money was entered for a past day, whose takings have been counted without it."""
    zone = context.config.zone
    entered = after.history[len(before.history) :][:1]  # Automatic events follow, such as the use of prepaid credit.
    return any(
        to_entered_date(event.body["paid_ms"], zone) < to_date(event.message.sent_at_ms, zone)
        for event in entered
        if event.kind is OrderEventKind.CONFIRM_PAYMENT and "paid_ms" in event.body
    )


def _is_agreed_change(before: OrderState, after: OrderState) -> bool:
    """Return whether the action was an amendment within what was ordered, such as final weights."""
    kinds = {event.kind for event in after.history[len(before.history) :]}
    needed_consent = after.pending_amendment is not None or OrderEventKind.ACCEPT_AMENDMENT in kinds
    return OrderEventKind.AMEND in kinds and not needed_consent and after.shipments == before.shipments


def _is_debt_at_stake(order: OrderState) -> bool:
    """Return whether the buyer has goods, and would gain from a lower total without anyone approving a refund."""
    is_credited = payment_status.is_on_account(order) or any(
        event.body.get("method") == payment_status.PREPAID_CREDIT
        for event in payment_status.iter_events(order, OrderEventKind.CONFIRM_PAYMENT)
    )
    is_settled_by_itself = is_credited or order.is_collected or order.is_centrally_billed
    return payment_status.has_buyer_goods(order) and (order.balance_due_minor > 0 or is_settled_by_itself)


def _hides_goods(tx: Transaction, context: NodeContext, before: OrderState, after: OrderState) -> bool:
    """Return whether a handover was taken back, or goods were returned in a way that no stock count can confirm."""
    if not payment_status.has_buyer_goods(after):
        return True
    if after.total.total_minor >= before.total.total_minor:
        return False
    # The seller's first event, because the buyer's clock could put the order after any change of the stock.
    quoted_ms = next(event.message.sent_at_ms for event in after.history if event.side is OrderSide.SELLER)
    for event in after.history[len(before.history) :]:
        if event.kind is OrderEventKind.RECEIVE_RETURN:
            lines = (after.lines[number].quoted for number, _ in event.body["lines"])
            skus = [line["sku"] for line in lines if not is_deposit(line)]
            is_restocked = event.body.get("restock", True)
            if any(not is_restocked or not _is_tracked_since(tx, context, sku, quoted_ms) for sku in skus):
                return True
            if any(is_counted_later(sku) for sku in skus):
                return True
    return False


def _is_tracked_since(tx: Transaction, context: NodeContext, sku: str, at_ms: int) -> bool:
    """Return whether a product has had a quantity all the time. Staff can give it one just for a return."""
    movements = tx.stock_movements.list_since(sku, at_ms)
    return load_quantity(tx, context, sku) is not None and all(row.before_milli is not None for row in movements)
