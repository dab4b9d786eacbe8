"""The node's hooks that concern buyers."""

from __future__ import annotations

from coopnode.storage import Transaction, hooks
from coopnode.storage.tables.buyer_users import BuyerUserTable


@hooks.end_sessions.implement
def end_sessions(tx: Transaction) -> None:
    """Sign out all buyers."""
    tx.table(BuyerUserTable).sign_out_all()
