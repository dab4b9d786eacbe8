"""Copy rows from another database of the same member."""

from __future__ import annotations

from coopnode.node.storage.database import Transaction
from coopnode.node.storage.rows import build_insert
from coopnode.node.storage.table_layouts import read_table_layouts


def copy_message(tx: Transaction, source: Transaction, message_id: bytes) -> None:
    """Copy a message with its receipts and pending deliveries. Its position in its thread must be free."""
    columns = _list_copied_columns(tx, source, "messages")
    row = source.connection.execute(f"SELECT {', '.join(columns)} FROM messages WHERE message_id = ?", (message_id,))
    tx.connection.execute(build_insert("messages", columns), row.fetchone())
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
    columns = _list_copied_columns(tx, source, table)
    for row in source.connection.execute(f"SELECT {', '.join(columns)} FROM {table} WHERE {column} = ?", (value,)):
        tx.connection.execute(f"{build_insert(table, columns)} ON CONFLICT DO NOTHING", row)


def copy_setting(tx: Transaction, source: Transaction, key: str) -> None:
    """Copy a value in `meta` that was never set here, as on a node that has recovered only its keys."""
    if tx.meta.get(key) is None:
        tx.meta.set(key, source.meta.get(key))


def _list_copied_columns(tx: Transaction, source: Transaction, table: str) -> tuple[str, ...]:
    """Return the columns that both databases have, except for an ID that each assigns by itself."""
    layout = read_table_layouts(tx.connection)[table]
    source_columns = read_table_layouts(source.connection)[table].columns
    return tuple(column for column in layout.columns if column in source_columns and column != layout.auto_column)
