"""The hooks through which modules add to a shop's books."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import DateRange


@Hook
def list_ledger_entries(tx: Transaction, context: NodeContext) -> list[LedgerEntry]:
    """Return the feature's entries for the shop's books. If a closed one has changed, the difference is booked."""


@Hook
def list_closing_warnings(tx: Transaction, period: DateRange) -> list[Message]:
    """Return the feature's unfinished work that may belong in the books of these open days."""
