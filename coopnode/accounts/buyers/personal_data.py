"""Export and deletion of a buyer account (GDPR, articles 15, 17 and 20)."""

from __future__ import annotations

from contextlib import suppress

from msgspec import Struct

from coopnode.accounts.buyers import order_history, saved_details
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NotFoundError
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.sales.cart import checkout
from coopnode.sales.cart.checkout import CheckoutOrderView
from coopnode.sales.schemas import PostalAddress
from coopnode.shopping import models as shopping_models
from coopnode.storage import Transaction
from coopnode.storage.tables.buyer_users import BuyerUserRow
from coopnode.storage.tables.orders import OrderRow

_CLOSED_STATUSES = (OrderStatus.RECEIVED, OrderStatus.COMPLETED, OrderStatus.REJECTED, OrderStatus.CANCELED)
_SETTLED_PAYMENT_STATUSES = ("", "paid", "refunded")


class AccountExport(Struct):
    """All that is stored about a buyer, without credentials and order links."""

    email: str
    name: str
    phone: str
    created_at_ms: int
    last_sign_in_ms: int
    passkey_labels: list[str]
    addresses: list[PostalAddress]
    shopping_lists: dict[str, str]
    """The text of each list, by name."""
    orders: list[CheckoutOrderView]


def export_account(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> AccountExport:
    """Return a user's data."""
    catalog, orders = CatalogReader(tx, context), []
    for token in order_history.list_access_tokens(tx, context, user.account_id):
        with suppress(NotFoundError):
            orders += checkout.build_checkout_views(tx, context, catalog, token, guests_only=True)
    lists = tx.buyer_accounts.list_lists(user.account_id)
    return AccountExport(
        user.email,
        user.name,
        user.phone,
        user.created_at_ms,
        user.last_sign_in_ms,
        [passkey.label for passkey in tx.buyer_users.list_passkeys(user.user_id)],
        list(saved_details.list_addresses(tx, user.account_id).values()),
        {row.name: shopping_models.decode_list_link(row.encoded).text for row in lists},
        orders,
    )


def delete_account(tx: Transaction, context: NodeContext, account_id: int) -> tuple[list[str], PostCommit]:
    """Delete an account and erase its finished checkouts. Return the access tokens of the others.

    A checkout with goods or money outstanding is neither canceled nor hidden. It continues as a guest's.
    """
    mailbox, open_tokens = MessageBox(tx, context), []
    for token in order_history.list_access_tokens(tx, context, account_id):
        rows = tx.orders.list_by_cart(checkout.hash_access_token(token))
        if all(map(_is_finished, rows)):
            checkout.erase_checkout(mailbox, rows)
        else:
            open_tokens.append(token)
    tx.buyer_users.delete_account(account_id)
    return open_tokens, mailbox.post_commit


def _is_finished(order: OrderRow) -> bool:
    return order.status in _CLOSED_STATUSES and order.payment_status in _SETTLED_PAYMENT_STATUSES
