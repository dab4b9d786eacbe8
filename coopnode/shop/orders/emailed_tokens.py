"""Access tokens for emails to an address that nobody has confirmed, and that may therefore be a stranger's.

A checkout's own token cannot be revoked. An emailed token is the checkout's ID and a MAC of the address under that
token. It works in the same URLs, but opens each order only until the order's address is corrected.
"""

from __future__ import annotations

import hmac
import re
from base64 import urlsafe_b64decode, urlsafe_b64encode

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.orders.email_status import has_unapplied_correction
from coopnode.shop.orders.loading import load_guest_contact
from coopnode.shop.orders.notifications import get_access_token
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable

_MAC_BYTES = 16
_TOKEN = re.compile("[A-Za-z0-9_-]{64}")


def make_token(tx: Transaction, context: NodeContext, row: OrderRow) -> str:
    """Return the access token for a link in an email about a guest's order, or "" if it may not have one."""
    if tx.table(EmailSubscriptionTable).get_consent(row.cart_id) is EmailConsent.CONFIRMED:
        return get_access_token(tx, context, row.cart_id)
    return _derive_token(tx, context, row)


def list_orders(tx: Transaction, context: NodeContext, token: str) -> list[OrderRow]:
    """Return the orders that an emailed token still opens; none if it is not such a token."""
    if not _TOKEN.fullmatch(token):
        return []
    rows = tx.table(OrderTable).list_by_cart(urlsafe_b64decode(token)[:-_MAC_BYTES])
    return [row for row in rows if hmac.compare_digest(token, _derive_token(tx, context, row))]


def _derive_token(tx: Transaction, context: NodeContext, row: OrderRow) -> str:
    secret = get_access_token(tx, context, row.cart_id)
    customer, _language = load_guest_contact(tx, context, row.thread_id)
    if row.cart_id is None or not secret or not customer.email:
        return ""
    if has_unapplied_correction(tx, context, load_order(tx, row.thread_id)):
        return ""
    mac = hmac.digest(secret.encode(), f"emailed token {customer.email.lower()}".encode(), "sha256")
    return urlsafe_b64encode(row.cart_id + mac[:_MAC_BYTES]).decode()
