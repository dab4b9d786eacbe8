"""Finding a product by what staff type."""

from __future__ import annotations

from pathlib import Path

from coopnode.node.inventory.lookup import resolve_sku
from coopnode.node.inventory.rpc_schemas import AddListing
from tests.support.order_environment import FLOUR, create_environment
from tests.support.rpc import rpc


def test_sku_is_found_in_any_case_unless_that_is_ambiguous(tmp_path: Path) -> None:
    market = create_environment(tmp_path)
    for sku in ("SC-31", "SC-319", "M8-A", "m8-a"):
        market.net.run_operation("anna", rpc(AddListing), sku=sku, listing=FLOUR, quantity_milli=1_000)
    context = market.net["anna"].context
    typed = ("sc-31", "Sc-319", "m8-a", "M8-a")
    skus = context.database.read(lambda tx: [resolve_sku(tx, context, text) for text in typed])
    assert skus == ["SC-31", "SC-319", "m8-a", "M8-a"]
    market.net.close()
