"""Delete guests' order data and unused buyer accounts after their retention periods.

If the seller is this node's own member, the seller's record is kept, as the law requires. Of another seller's
order, the signed parts are kept if a fee, a commission or collected money depends on them.
"""

from __future__ import annotations

from collections import Counter
from functools import cache

from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destination_settings import list_unconfirmed_settings
from coopnode.node.state.grace_period import get_enforced_until_ms
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.messages import MAX_INT64
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests import emails
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import Erasure
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.cart.large_carts import CART_MAX_AGE_S
from coopnode.shop.cart.tables import LargeCartTable
from coopnode.shop.notifications.tables.notifications import NotificationTable
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow, OrderTable

INACTIVE_DAYS = 180
"""An order with no activity for this long counts as ended, since few buyers confirm receipt."""
ACCOUNT_INACTIVE_DAYS = 730
"""A buyer account is deleted after this long without a sign-in. Until then it keeps its orders."""
SESSION_MAX_AGE_MS = 30 * DAY_MS
"""How long a buyer stays signed in."""
_RELINK_PERIOD_MS = 30 * DAY_MS
"""How long after a restore an order without a link is kept. Its link may be in another copy, rather than revoked."""
_SIGN_IN_REQUEST_RETENTION_MS = DAY_MS // 24
"""Requests for sign-in links count toward an hourly quota."""


def get_cutoffs_ms(context: NodeContext) -> tuple[int, int]:
    """Return the times before which a guest's data must have ended, or last changed, to be due for deletion."""
    now_ms = context.env.now_ms()
    days = context.config.guest_retention_days
    return now_ms - days * DAY_MS, now_ms - max(days, INACTIVE_DAYS) * DAY_MS


def purge_expired_guests(mailbox: MessageBox) -> None:
    """Delete inactive accounts, and the guest orders that are past the configured retention period."""
    users = mailbox.tx.table(BuyerUserTable)
    now_ms = mailbox.context.env.now_ms()
    users.delete_expired(now_ms - _SIGN_IN_REQUEST_RETENTION_MS, now_ms - SESSION_MAX_AGE_MS)
    mailbox.tx.table(LargeCartTable).delete_before(now_ms - CART_MAX_AGE_S * 1_000)
    account_ids = set(users.list_inactive_accounts(now_ms - ACCOUNT_INACTIVE_DAYS * DAY_MS))
    retained = cache(lambda: guest_hooks.list_retained_records.run_installed(mailbox.tx))
    if account_ids and (account_ids := account_ids.difference(*(kept.account_ids for kept in retained()))):
        erase_records(mailbox, Erasure(account_ids=sorted(account_ids)))
    is_recovering = 0 <= now_ms - mailbox.tx.meta.get_int(RESTORED_AT_KEY) < _RELINK_PERIOD_MS
    enforced_ms = get_enforced_until_ms(mailbox.tx, now_ms)
    cutoffs_ms = [cutoff_ms - (now_ms - enforced_ms) for cutoff_ms in get_cutoffs_ms(mailbox.context)]
    unlinked_before_ms = MAX_INT64 if enforced_ms == now_ms else enforced_ms
    cutoffs_ms.append(0 if is_recovering else unlinked_before_ms)
    order_ids = set(mailbox.tx.table(OrderTable).list_expired_guest_orders(*cutoffs_ms))
    if not order_ids:
        return
    context = mailbox.context
    if "guest_retention_days" in list_unconfirmed_settings(mailbox.tx, context.data_dir, context.config):
        return  # A thief may have shortened it.
    if order_ids := order_ids.difference(*(kept.order_ids for kept in retained())):
        erase_records(mailbox, Erasure(order_ids=sorted(order_ids)))


def erase_records(mailbox: MessageBox, erasure: Erasure) -> Counter[str]:
    """Delete accounts and guest orders, in all modules too. Returns and raises what `erase_personal_data` does."""
    mailbox.tx.meta.should_truncate_log = True
    results = guest_hooks.erase_personal_data.run_installed(mailbox.tx, mailbox, erasure)
    if erasure.email:
        emails.erase_emails(mailbox.tx, erasure.email)
    for account_id in erasure.account_ids:
        mailbox.tx.table(BuyerUserTable).delete_account(account_id)
    for thread_id in erasure.order_ids:
        mailbox.tx.table(OrderTable).delete_price_limit(thread_id)
        mailbox.tx.table(OrderTable).delete_guest_order(thread_id)
        mailbox.tx.table(NotificationTable).delete_for_order(thread_id, GUEST_SIDE)
        if not is_own_sale(mailbox.tx, thread_id):
            _erase_messages(mailbox.tx, thread_id)
    if erasure.order_ids:
        mailbox.tx.table(NotificationTable).delete_orphaned_tokens()
    return sum(map(Counter, results), Counter[str]())


def _is_settled_between_members(order: OrderState) -> bool:
    quote = order.quote or {}
    return order.is_collected or "commission" in quote or bool(quote.get("fee_bp"))


def _erase_messages(tx: Transaction, thread_id: bytes) -> None:
    order = reduce_thread(load_thread(tx, thread_id))
    # The fee, a commission and collected money follow from the signed parts, also after a late payment or return.
    if order is not None and order.number and _is_settled_between_members(order):
        tx.messages.erase_private_parts(thread_id)
    else:
        tx.messages.delete_thread(thread_id)


def forget_guest(tx: Transaction, row: OrderRow) -> None:
    """Revoke the link to a guest's order and erase their details, unless this member is the seller and needs them."""
    tx.meta.should_truncate_log = True
    tx.table(OrderTable).delete_price_limit(row.thread_id)
    tx.table(BuyerAccountTable).delete_checkout(row.cart_id)
    tx.table(OrderTable).revoke_guest_access(row.thread_id)
    tx.table(NotificationTable).delete_for_order(row.thread_id, GUEST_SIDE)
    if not is_own_sale(tx, row.thread_id):
        tx.messages.erase_private_parts(row.thread_id)


def repeat_erasures(tx: Transaction, source: Transaction) -> None:
    """Forget the guests who have erased their data in *source*, which is another copy of this shop."""
    for cart_id in tx.table(OrderTable).list_guest_checkout_ids():
        for row in tx.table(OrderTable).list_by_cart(cart_id):
            if source.table(OrderTable).is_guest_access_revoked(row.thread_id):
                forget_guest(tx, row)
    tx.table(NotificationTable).delete_orphaned_tokens()


def is_own_sale(tx: Transaction, thread_id: bytes) -> bool:
    """Return whether this node's member is the seller."""
    return tx.table(OrderTable).get(thread_id, OrderSide.SELLER) is not None
