"""The node's hooks that concern the admin's users."""

from __future__ import annotations

from coopnode.node.storage import Transaction, hooks
from coopnode.shop.users.tables.sessions import SessionTable


@hooks.end_sessions.implement
def end_sessions(tx: Transaction) -> None:
    """Sign out all the admin's users."""
    tx.table(SessionTable).delete_all()
