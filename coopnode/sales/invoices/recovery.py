"""Invoice settings after a recovery."""

from __future__ import annotations

from coopnode.core.context import NodeContext
from coopnode.node.backups import hooks
from coopnode.sales.invoices.settings import SETTINGS_KEY
from coopnode.storage import Transaction
from coopnode.storage.row_copies import copy_setting


@hooks.adopt_private_state.implement
def adopt_private_state(tx: Transaction, context: NodeContext, source: Transaction, *, is_trusted: bool) -> None:
    """Take the other copy's invoice settings, if there are none here."""
    if is_trusted:
        copy_setting(tx, source, SETTINGS_KEY)
