"""Guests' data and limits after a recovery."""

from __future__ import annotations

from coopnode.core.context import NodeContext
from coopnode.node.backups import hooks
from coopnode.sales.cart import guest_retention
from coopnode.sales.guests import blocklist, limits
from coopnode.storage import Transaction
from coopnode.storage.row_copies import copy_setting


@hooks.adopt_private_state.implement
def adopt_private_state(tx: Transaction, context: NodeContext, source: Transaction, *, is_trusted: bool) -> None:
    """Erase what the other copy has erased, and take its limits and blocklist if there are none here."""
    guest_retention.repeat_erasures(tx, source)
    if is_trusted:
        copy_setting(tx, source, limits.LIMITS_KEY)
        copy_setting(tx, source, blocklist.BLOCKLIST_KEY)
