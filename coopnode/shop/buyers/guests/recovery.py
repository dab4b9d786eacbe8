"""Guests' data and limits after a recovery."""

from __future__ import annotations

from coopnode.node.runtime.backups import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.row_copies import copy_setting
from coopnode.shop.buyers.guests import blocklist, limits, retention


@hooks.adopt_private_state.implement
def adopt_private_state(tx: Transaction, context: NodeContext, source: Transaction, *, is_trusted: bool) -> None:
    """Erase what the other copy has erased, and take its limits and blocklist if there are none here."""
    retention.repeat_erasures(tx, source)
    if is_trusted:
        copy_setting(tx, source, limits.LIMITS_KEY)
        copy_setting(tx, source, blocklist.BLOCKLIST_KEY)
