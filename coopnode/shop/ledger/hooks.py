"""The hook through which modules add to a shop's books."""

from __future__ import annotations

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.shop.ledger.entries import LedgerEntry


@Hook
def list_ledger_entries(tx: Transaction, context: NodeContext) -> list[LedgerEntry]:
    """Return the feature's entries for the shop's books. If a closed one has changed, the difference is booked."""
