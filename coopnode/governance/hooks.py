"""The hook through which the treasury informs voters."""

from __future__ import annotations

from coopnode.core.context import NodeContext
from coopnode.governance.rpc_schemas import SpendingCover
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.storage import Transaction
from coopnode.storage.hooks import Hook


@Hook
def get_spending_cover(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> SpendingCover:
    """Return what voters should know about the funds for a proposed expense."""
