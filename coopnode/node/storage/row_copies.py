"""Copy rows from another database of the same member."""

from __future__ import annotations

from coopnode.node.storage.database import Transaction

_MESSAGE_COLUMNS = "thread, author, number, message_id, data, private, at_ms, erase_at_ms"


def copy_message(tx: Transaction, source: Transaction, message_id: bytes) -> None:
    """Copy a message with its receipts and pending deliveries. Its position in its thread must be free."""
    row = source.connection.execute(f"SELECT {_MESSAGE_COLUMNS} FROM messages WHERE message_id = ?", (message_id,))
    tx.connection.execute(f"INSERT INTO messages ({_MESSAGE_COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?, ?)", row.fetchone())
    for table in ("receipts", "outbox"):
        copy_rows(tx, source, table, "message_id", message_id)


def copy_private_part(tx: Transaction, source: Transaction, message_id: bytes) -> bool:
    """Give a message its private part back, and return whether *source* has it."""
    stored = source.messages.get(message_id)
    if stored is None or stored.private is None:
        return False
    tx.connection.execute("UPDATE messages SET private = ? WHERE message_id = ?", (stored.private, message_id))
    return True


def copy_rows(tx: Transaction, source: Transaction, table: str, column: str, value: bytes) -> None:
    """Copy the rows of *table* whose *column* has *value*, unless *tx* has a row with the same key."""
    for row in source.connection.execute(f"SELECT * FROM {table} WHERE {column} = ?", (value,)):
        tx.connection.execute(f"INSERT OR IGNORE INTO {table} VALUES ({', '.join('?' * len(row))})", row)


def copy_setting(tx: Transaction, source: Transaction, key: str) -> None:
    """Copy a value in `meta` that was never set here, as on a node that has recovered only its keys."""
    if tx.meta.get(key) is None:
        tx.meta.set(key, source.meta.get(key))
