"""Reorder points in the list of products."""

from __future__ import annotations

from coopnode.modules.shopping.reorder.rpc_schemas import SetReorderRule
from tests.node.inventory.stocked_shop import Shop, shop

__all__ = ["shop"]


def test_reorder_point_replaces_the_default_for_low_stock(shop: Shop) -> None:
    shop.run(SetReorderRule, sku="flour", reorder_point_milli=40_000)
    shop.run(SetReorderRule, sku="oil", reorder_point_milli=2_000)
    assert shop.list_skus(stock="low") == ["flour", "pan"]
