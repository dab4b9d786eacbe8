"""Finding the member's products by what staff type."""

from __future__ import annotations

import pytest

from coopnode.common.errors import NotFoundError
from coopnode.node.inventory.lookup import resolve_sku
from coopnode.node.inventory.rpc_schemas import AddListing, FindSkus, RemoveListing
from tests.node.inventory.stocked_shop import Shop, shop

__all__ = ["shop"]


def test_sku_is_found_in_any_case_unless_it_is_ambiguous(shop: Shop) -> None:
    for sku in ("RYE-1KG", "OIL", "MÜSLI", "RYE-1KG XL", "A_1", "GONE"):
        shop.run(AddListing, sku=sku, listing={"title": "Something"})
    shop.run(RemoveListing, sku="GONE")
    found = {"rye-1kg": "RYE-1KG", "Rye-1kg xl": "RYE-1KG XL", "müsli": "MÜSLI", "a_1": "A_1", "FLOUR": "flour"}
    unchanged = ["oil", "OIL", "Oil", "rye-1", "gone", "a%", "a\0b", ""]
    assert shop.run(FindSkus, texts=[*found, *unchanged])["skus"] == [*found.values(), *unchanged]
    for text, sku in found.items():
        assert shop.context.database.read(resolve_sku, shop.context, text) == sku
    with pytest.raises(NotFoundError):  # The API's PUT relies on this to tell a new product from a saved one.
        shop.get_listing("rye-1kg")


def test_chooser_prefers_a_name_to_a_sku_in_another_case(shop: Shop) -> None:
    shop.run(AddListing, sku="P-7", listing={"title": "Pan"})
    assert shop.context.database.read(resolve_sku, shop.context, "Pan") == "P-7"
    assert shop.context.database.read(resolve_sku, shop.context, "pan") == "pan"
