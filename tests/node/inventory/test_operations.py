"""Listing, unpublishing and bulk-editing the member's products."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory, SaveProduct, SetStock, UpdateProducts
from coopnode.node.state import own_records
from tests.node.inventory.stocked_shop import PRODUCTS, Shop, shop

pytestmark = pytest.mark.quick


__all__ = ["shop"]


def test_list_is_searched_filtered_and_sorted_also_after_a_rebuild(shop: Shop) -> None:
    cases: list[tuple[dict[str, Any], list[str]]] = [
        ({"text": "FLOUR rye"}, ["flour"]),
        ({"text": "MÜHLE öl"}, ["oil"]),
        ({"text": "%"}, []),
        ({"category": "Food"}, ["flour", "oil"]),
        ({"stock": "in_stock"}, ["flour", "oil"]),
        ({"stock": "low"}, ["oil", "pan"]),
        ({"stock": "sold_out"}, ["pan"]),
        ({"sort": "title"}, ["pan", "repair", "flour", "oil"]),
        ({"sort": "-price"}, ["oil", "flour", "pan", "repair"]),
        ({"sort": "-stock", "limit": 2, "offset": 1}, ["oil", "pan"]),
    ]
    for _ in range(2):
        assert [(filters, shop.list_skus(**filters)) for filters, _ in cases] == cases
        assert shop.run(ListInventory, limit=1, category="Food")["total"] == 2
        shop.context.write(own_records.rebuild_inventory_index, shop.context.member_id)


def test_unpublished_product_stays_out_of_the_catalog_until_it_is_published(shop: Shop) -> None:
    shop.run(UpdateProducts, skus=["flour", "oil"], action="unpublish")
    shop.run(AddListing, sku="flour", listing={"title": "Spelt flour"})  # as an import or a feed would
    shop.run(SetStock, sku="flour", quantity_milli=0)
    shop.context.write(own_records.rebuild_inventory_index, shop.context.member_id)
    assert shop.list_public_skus() == {"pan", "repair"}
    assert shop.list_skus(is_published=False, text="spelt", stock="sold_out") == ["flour"]

    shop.run(UpdateProducts, skus=["oil"], action="delete")
    shop.run(UpdateProducts, skus=["flour"], action="publish")
    assert shop.list_public_skus() == set(shop.list_skus()) == {"flour", "pan", "repair"}
    assert shop.get_listing("flour") == {"title": "Spelt flour"}


def test_bulk_action_names_each_failure_and_changes_the_rest(shop: Shop) -> None:
    result = shop.run(UpdateProducts, skus=["oil", "gone", "repair", "pan"], action="adjust_price", value="-10 %")
    assert result["updated_skus"] == ["oil", "pan"]
    assert [failure["sku"] for failure in result["failures"]] == ["gone", "repair"]
    assert [shop.get_listing(sku)["price_minor"] for sku in ("oil", "pan")] == [896, 1_080]  # 895.5 rounds up


@pytest.mark.parametrize(
    ("action", "value", "message"),
    [("set_price", "3", "priced in CHF, EUR"), ("set_stock", "many", "not a number"), ("adjust_price", "-100", "-100")],
)
def test_invalid_bulk_value_changes_nothing(shop: Shop, action: str, value: str, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        shop.run(UpdateProducts, skus=["oil", "pan"], action=action, value=value)
    assert shop.get_listing("oil") == PRODUCTS["oil"][0]


def test_product_is_saved_completely_or_not_at_all(shop: Shop) -> None:
    variants = [{"sku": sku, "listing": {"title": "Shirt"}, "is_new": True} for sku in ("shirt-s", "oil")]
    with pytest.raises(InvalidInputError) as raised:
        shop.run(SaveProduct, variants=variants, removed_skus=["pan"])
    assert raised.value.field == "sku1"
    assert shop.list_skus() == sorted(PRODUCTS)
