"""The hook through which the treasury informs voters."""

from __future__ import annotations

from coopnode.node.governance.rpc_schemas import SpendingCover
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.governance.statements import SignedStatement


@Hook
def get_spending_cover(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> SpendingCover:
    """Return what voters should know about the funds for a proposed expense."""
