"""Delete guests' order data and unused buyer accounts after their retention periods.

If the seller is this node's own member, the seller's record is kept, as the law requires.
"""

from __future__ import annotations

from coopnode.core.context import NodeContext
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.cart.large_carts import CART_MAX_AGE_S
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import GUEST_SIDE

INACTIVE_DAYS = 180
"""An order with no activity for this long counts as ended, since few buyers confirm receipt."""
ACCOUNT_INACTIVE_DAYS = 730
"""A buyer account is deleted after this long without a sign-in. Until then it keeps its orders."""
SESSION_MAX_AGE_MS = 30 * DAY_MS
"""How long a buyer stays signed in."""
_SIGN_IN_REQUEST_RETENTION_MS = DAY_MS // 24
"""Requests for sign-in links count toward an hourly quota."""


def get_cutoffs_ms(context: NodeContext) -> tuple[int, int]:
    """Return the times before which a guest's data must have ended, or last changed, to be due for deletion."""
    now_ms, days = context.env.now_ms(), context.config.guest_retention_days
    return now_ms - days * DAY_MS, now_ms - max(days, INACTIVE_DAYS) * DAY_MS


def purge_expired_guests(mailbox: MessageBox) -> None:
    """Delete inactive accounts, and the guest orders that are past the configured retention period."""
    users, now_ms = mailbox.tx.buyer_users, mailbox.context.env.now_ms()
    users.delete_expired(now_ms - _SIGN_IN_REQUEST_RETENTION_MS, now_ms - SESSION_MAX_AGE_MS)
    mailbox.tx.large_carts.delete_before(now_ms - CART_MAX_AGE_S * 1_000)
    for account_id in users.list_inactive_accounts(now_ms - ACCOUNT_INACTIVE_DAYS * DAY_MS):
        users.delete_account(account_id)
    expired = mailbox.tx.orders.list_expired_guest_orders(*get_cutoffs_ms(mailbox.context))
    for thread_id in expired:
        mailbox.tx.orders.delete_price_limit(thread_id)
        mailbox.tx.orders.delete_guest_order(thread_id)
        mailbox.tx.notifications.delete_for_order(thread_id, GUEST_SIDE)
        if not is_own_sale(mailbox.tx, thread_id):
            mailbox.tx.messages.delete_thread(thread_id)
    if expired:
        mailbox.tx.notifications.delete_orphaned_tokens()


def is_own_sale(tx: Transaction, thread_id: bytes) -> bool:
    """Return whether this node's member is the seller."""
    return tx.orders.get(thread_id, OrderSide.SELLER) is not None
