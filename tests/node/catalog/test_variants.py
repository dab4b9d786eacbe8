"""The option picker for the variants of a product."""

from __future__ import annotations

import pytest

from coopnode.common.schemas import Json
from coopnode.node.catalog import variants

pytestmark = pytest.mark.quick


def variant(sku: str, title: str, *, is_available: bool = True, **attributes: str) -> Json:
    stock = [{"available": is_available}]
    return {"sku": sku, "title": title, "variant_of": "shirt", "attributes": attributes, "stock": stock}


def get_picker(*family: Json) -> dict[str, list[tuple[str, str, str]]]:
    options = variants.build_options(family[0], family)
    return {option.name: [(value.value, value.state, value.sku) for value in option.values] for option in options}


def test_picker_marks_sold_out_and_missing_combinations() -> None:
    assert get_picker(
        variant("rm", "Shirt - Red, M", Size="M", Color="Red"),
        variant("rs", "Shirt - Red, S", Size="S", Color="Red", is_available=False),
        variant("bl", "Shirt - Blue, L", Size="L", Color="Blue"),
    ) == {
        "Color": [("Blue", "missing", "bl"), ("Red", "available", "rm")],
        "Size": [("S", "sold_out", "rs"), ("M", "available", "rm"), ("L", "missing", "bl")],
    }


def test_options_are_the_attributes_that_tell_variants_apart() -> None:
    assert get_picker(
        variant("a", "Long rope", Length="10 m", Material="Jute", Weight="1 kg"),
        variant("b", "Short rope", Length="5 m", Material="Jute", Weight="500 g"),
    ) == {"Length": [("5 m", "available", "b"), ("10 m", "available", "a")]}


def test_variants_without_attributes_are_told_apart_by_title_or_sku() -> None:
    picker = get_picker(variant("a", "Apples - Bag"), variant("b", "Apples - Box"), variant("c", "Apples - Box"))
    assert [value for value, _, _ in picker[""]] == ["Bag", "Box (b)", "Box (c)"]
    assert get_picker(variant("a", "Apples - Bag")) == {}


def test_product_title_leaves_out_the_options() -> None:
    for title in ("Shirt - Slim - Red, M", "Shirt - Slim - Bright red", "Shirt - Slim - M"):
        assert variants.get_product_title(variant("a", title, Color="Red", Size="M")) == "Shirt - Slim"
    assert variants.get_product_title(variant("a", "Shirt (Red, M)", Color="Red", Size="M")) == "Shirt"
    assert variants.get_product_title({"title": "Shirt - Slim"}) == "Shirt - Slim"
