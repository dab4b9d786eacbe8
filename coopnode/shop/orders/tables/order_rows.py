"""Copy the rows that belong to an order from another database of the same shop, or move them to a new link."""

from __future__ import annotations

from coopnode.node.storage.database import Transaction
from coopnode.node.storage.row_copies import copy_rows
from coopnode.shop.orders.tables.orders import OrderTable

_THREAD_TABLES = (
    "orders",  # with the count of events that were notified, so that nobody is told twice
    "sale_index",
    "issued_invoices",
    "stock_reservations",
    "price_limits",
    "seen_goods",
    "delivery_bookings",
    "payment_emails",
    "discount_uses",
)
_CHECKOUT_COLUMNS = {"guest_links": "cart_id", "email_subscriptions": "id", "buyer_checkouts": "cart_id"}


def list_threads_with_missing_messages(tx: Transaction, source: Transaction) -> list[bytes]:
    """Return the orders of which *source* has a message that *tx* lacks and has not deleted, oldest first."""
    known = {bytes(row[0]) for row in tx.connection.execute("SELECT message_id FROM messages")}
    sql = "SELECT thread, message_id FROM messages WHERE thread IN (SELECT thread FROM orders) ORDER BY id"
    threads = dict.fromkeys(thread for thread, message_id in source.connection.execute(sql) if message_id not in known)
    return [thread_id for thread_id in threads if not tx.messages.is_thread_deleted(thread_id)]


def copy_order_rows(tx: Transaction, source: Transaction, thread_id: bytes) -> None:
    """Copy what cannot be derived from the messages of an order that *tx* lacks, such as the guest's link."""
    for table in _THREAD_TABLES:
        copy_rows(tx, source, table, "thread", thread_id)
    sql = "SELECT DISTINCT cart_id FROM orders WHERE thread = ? AND cart_id IS NOT NULL"
    for (cart_id,) in source.connection.execute(sql, (thread_id,)).fetchall():
        _copy_checkout(tx, source, cart_id)


def link_checkouts(tx: Transaction, source: Transaction) -> list[bytes]:
    """Put purchases back into their checkouts, and return their IDs. Sellers return an order without its link."""
    unlinked = tx.connection.execute("SELECT thread, side FROM orders WHERE cart_id IS NULL AND side <> 'seller'")
    linked = []
    for thread_id, side in unlinked.fetchall():
        original = source.table(OrderTable).get(thread_id, side)
        if original is None or original.cart_id is None or tx.table(OrderTable).is_guest_access_revoked(thread_id):
            continue
        sql = "UPDATE orders SET cart_id = ? WHERE thread = ? AND side = ?"
        tx.connection.execute(sql, (original.cart_id, thread_id, side))
        copy_rows(tx, source, "price_limits", "thread", thread_id)
        copy_rows(tx, source, "seen_goods", "thread", thread_id)
        _copy_checkout(tx, source, original.cart_id)
        linked.append(thread_id)
    return linked


def _copy_checkout(tx: Transaction, source: Transaction, cart_id: bytes) -> None:
    for table, column in _CHECKOUT_COLUMNS.items():
        copy_rows(tx, source, table, column, cart_id)


def move_checkout(tx: Transaction, old_id: bytes, new_id: bytes) -> None:
    """Give a checkout the ID of another access token. Save that token next."""
    for table, column in (_CHECKOUT_COLUMNS | {"orders": "cart_id", "price_limits": "cart_id"}).items():
        tx.connection.execute(f"UPDATE {table} SET {column} = ? WHERE {column} = ?", (new_id, old_id))
