"""The node's hooks that concern the admin's users."""

from __future__ import annotations

from coopnode.storage import Transaction, hooks
from coopnode.storage.tables.sessions import SessionTable


@hooks.end_sessions.implement
def end_sessions(tx: Transaction) -> None:
    """Sign out all the admin's users."""
    tx.table(SessionTable).delete_all()
