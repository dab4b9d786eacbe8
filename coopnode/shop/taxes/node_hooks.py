"""The node's hooks that concern tax."""

from __future__ import annotations

from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.invoices.settings import load_taxing_terms


@hooks.profile_changed.implement
def profile_changed(tx: Transaction, context: NodeContext) -> None:
    """Publish the shop's new place, so that carts on other sites show the tax that will be quoted."""
    load_taxing_terms(tx, context)
