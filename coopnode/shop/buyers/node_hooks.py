"""The node's hooks that concern buyers."""

from __future__ import annotations

from coopnode.node.storage import Transaction, hooks
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable


@hooks.end_sessions.implement
def end_sessions(tx: Transaction) -> None:
    """Sign out all buyers."""
    tx.table(BuyerUserTable).sign_out_all()
