"""Invoice settings after a recovery."""

from __future__ import annotations

from coopnode.node.runtime.backups import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.row_copies import copy_setting
from coopnode.shop.invoices.settings import SETTINGS_KEY
from coopnode.shop.invoices.tax_status import STATUS_CHANGES_KEY


@hooks.adopt_private_state.implement
def adopt_private_state(tx: Transaction, context: NodeContext, source: Transaction, *, is_trusted: bool) -> None:
    """Take the other copy's invoice settings, if there are none here."""
    if is_trusted:
        copy_setting(tx, source, SETTINGS_KEY)
        copy_setting(tx, source, STATUS_CHANGES_KEY)
