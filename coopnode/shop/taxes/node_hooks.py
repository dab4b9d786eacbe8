"""The node's hooks that concern tax. Every node loads this file, so it imports little."""

from __future__ import annotations

from coopnode.common.country_defaults import EU_COUNTRIES
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import INVOICE_SETTINGS_KEY, get_shop_country
from coopnode.node.storage import Transaction

_ORIGIN_CHECKED_KEY = "tax_origin_checked"


@hooks.profile_changed.implement
def profile_changed(tx: Transaction, context: NodeContext) -> None:
    """Publish the shop's new place, so that carts on other sites show the tax that will be quoted."""
    from coopnode.shop.invoices.settings import load_taxing_terms  # loads the order code

    load_taxing_terms(tx, context)


@hooks.node_started.implement
def node_started(tx: Transaction, context: NodeContext) -> None:
    """Publish the place in invoice settings that were saved with version 0.3."""
    if not tx.meta.get(INVOICE_SETTINGS_KEY) or tx.meta.get_int(_ORIGIN_CHECKED_KEY):
        return
    if get_shop_country(tx, context) not in EU_COUNTRIES:
        profile_changed(tx, context)
        tx.meta.set_int(_ORIGIN_CHECKED_KEY, 1)
