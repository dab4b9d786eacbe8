"""Tests for computing how many packs cover a requested quantity."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

import pytest

from coopnode.common import i18n
from coopnode.common.units import BaseUnit
from coopnode.modules.shopping import labels, pack_counts
from coopnode.modules.shopping.pack_counts import PackSizeSource, RequiredAmount
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.modules.shopping.parser.parse import parse_line

pytestmark = pytest.mark.quick


def make_listing(title: str, **fields: Any) -> Any:
    """Build a catalog listing priced at 2.00 EUR per pack."""
    return {"title": title, "price": {"minor": 200, "currency": "EUR"}, **fields}


@pytest.mark.parametrize(
    ("quantity", "wanted"),
    [
        (None, RequiredAmount(1)),
        (LineQuantity(1_500, "KGM"), RequiredAmount(1_500, BaseUnit.KILOGRAM)),
        (LineQuantity(250_000, "GRM"), RequiredAmount(250, BaseUnit.KILOGRAM)),
        (LineQuantity(500, "LTR"), RequiredAmount(500, BaseUnit.LITER)),
        (LineQuantity(50_000, "C62"), RequiredAmount(50, BaseUnit.PIECE)),
        (LineQuantity(1_000, "DZN"), RequiredAmount(12, BaseUnit.PIECE)),
        (LineQuantity(2_000, "XBO"), RequiredAmount(2, unit="XBO")),
        (LineQuantity(1, "KGM"), RequiredAmount(1, BaseUnit.KILOGRAM)),
    ],
)
def test_quantity_is_normalized_to_measure_pieces_or_packs(
    quantity: LineQuantity | None, wanted: RequiredAmount
) -> None:
    assert pack_counts.get_required_amount(ShoppingListLine("", "", quantity)) == wanted


KILO = RequiredAmount(1_000, BaseUnit.KILOGRAM)
PIECES = RequiredAmount(60, BaseUnit.PIECE)


@pytest.mark.parametrize(
    ("demand", "product", "pack_size", "needed"),
    [
        (KILO, make_listing("Flour", unit="KGM", pack_milli=500), 500, 2),
        (KILO, make_listing("Oats, 500 g", unit="C62", pack_milli=1_000), 500, 2),
        (KILO, make_listing("Yeast, 3 x 7 g"), 21, 48),
        (KILO, make_listing("Loaf", weight_g=750), 750, 2),
        (KILO, make_listing("Bag of something"), 1_000, 1),
        (PIECES, make_listing("Bolts", unit="C62", pack_milli=50_000), 50, 2),
        (PIECES, make_listing("Bolts, box of 25"), 25, 3),
        (PIECES, make_listing("Eier, 10er-Pack"), 10, 6),
        (PIECES, make_listing("Bread roll"), 1, 60),
        (PIECES, make_listing("Peppermint tea, 20 bags"), 20, 3),
        (PIECES, make_listing("Yoghurt, 4 x 125 g"), 4, 15),
        (PIECES, make_listing("Free-range eggs, dozen"), 12, 5),
        (PIECES, make_listing("Eggs, half dozen"), 6, 10),
        (PIECES, make_listing("Eggs (2.5 dozen)"), 30, 2),
        (RequiredAmount(2, BaseUnit.PIECE), make_listing("Notebook A5, 80 sheets"), 1, 2),
        (RequiredAmount(90, BaseUnit.PIECE), make_listing("Notebook A5, 80 sheets"), 1, 90),
        (RequiredAmount(2, BaseUnit.PIECE), make_listing("Green tea, 20 bags"), 1, 2),
        (RequiredAmount(12, BaseUnit.PIECE, "XBG"), make_listing("Green tea, 20 bags"), 20, 1),
        (RequiredAmount(2), make_listing("Juice, 6 x 1 l"), 1, 2),
        (RequiredAmount(12, unit="XBO"), make_listing("Juice, 6 x 1 l"), 6, 2),
        (RequiredAmount(12, unit="XRO"), make_listing("Toilet roll, 9 rolls"), 9, 2),
        (RequiredAmount(12, unit="XRO"), make_listing("Tape"), 1, 12),
        (RequiredAmount(6, unit="PR"), make_listing("Herrensocken, 3 Paar"), 3, 2),
        (RequiredAmount(6, unit="PR"), make_listing("Socks", unit="C62", pack_milli=6_000), 3, 2),
        (RequiredAmount(500, unit="XST"), make_listing("Copy paper, 500 sheets"), 500, 1),
        (RequiredAmount(500, unit="XST"), make_listing("Copy paper", unit="XST", pack_milli=250_000), 250, 2),
        (RequiredAmount(500, unit="XST"), make_listing("Copy paper"), 500, 1),
        (RequiredAmount(10, unit="XST"), make_listing("Sandpaper"), 1, 10),
        (RequiredAmount(2), make_listing("Bread roll", min_quantity=5), 1, 5),
    ],
)
def test_pack_count_covers_demand(demand: RequiredAmount, product: Any, pack_size: int, needed: int) -> None:
    pack = pack_counts.build_pack_option(product, demand)
    assert pack is not None
    assert (pack.size, pack.get_quantity_needed(demand)) == (pack_size, needed)


@pytest.mark.parametrize(
    ("line", "title", "needed"),
    [
        ("4 l cola", "Cola 12 x 12 fl oz", 1),
        ("60 oz beans", "Beans 4 x 15 oz", 1),
        ("8 pints milk", "Milk 2 x 4 pints", 1),
        ("2 kg yogurt", "Yogurt 4 x 125 g (500 g)", 4),
        ("6 l water", "Water 6 x 0.5 l (16.9 fl oz)", 2),
        ("3 lb flour", "Flour 1 1/2 lb", 2),
        ("3 lb flour", "Flour, 1½ lb", 2),
        ("9 lb flour", "Flour 1 1/8 lb", 8),
        ("3 lb nails", "Nails #8 1/2 lb", 6),
        ("3 lb ham", "Ham 1 lb 8 oz", 2),
        ("3 lb ham", "Ham 1 lb (16 oz)", 3),
        ("3 lb ham", "Ham 1 lb 16 oz", 3),
    ],
)
def test_amount_in_several_parts_is_read_whole(line: str, title: str, needed: int) -> None:
    parsed = parse_line(line)
    assert parsed is not None
    demand = pack_counts.get_required_amount(parsed)
    pack = pack_counts.build_pack_option(make_listing(title), demand)
    assert pack is not None
    assert pack.get_quantity_needed(demand) == needed


def test_incompatible_unit_gives_no_pack() -> None:
    assert pack_counts.build_pack_option(make_listing("Juice, 1 l"), KILO) is None
    assert (
        pack_counts.build_pack_option(
            make_listing("Flour", unit="KGM", pack_milli=1_000), RequiredAmount(1_000, BaseUnit.LITER)
        )
        is None
    )


def test_source_of_pack_size_is_reported() -> None:
    results = [
        pack_counts.build_pack_option(product, KILO)
        for product in (make_listing("Flour, 1 kg"), make_listing("Loaf", weight_g=9), make_listing("Bag"))
    ]
    assert [result and result.size_source for result in results] == [
        PackSizeSource.STATED,
        PackSizeSource.GROSS_WEIGHT,
        PackSizeSource.UNKNOWN,
    ]


def test_price_tiers_apply_to_cost() -> None:
    pack = pack_counts.build_pack_option(make_listing("Tin", price_tiers=[[6, 180], [12, 150]]), RequiredAmount(1))
    assert pack is not None
    assert [pack.get_cost_minor(count) for count in (1, 5, 6, 12)] == [200, 1_000, 1_080, 1_800]


def test_price_on_request_has_no_cost() -> None:
    pack = pack_counts.build_pack_option({"title": "Repair", "price": None}, RequiredAmount(1))
    assert pack is not None
    assert pack.get_cost_minor(1) is None


def test_loose_goods_allow_fractional_quantity() -> None:
    pack = pack_counts.build_pack_option(make_listing("Potatoes", unit="KGM"), RequiredAmount(1_500, BaseUnit.KILOGRAM))
    assert pack is not None
    assert (pack.get_quantity_needed(RequiredAmount(1_500, BaseUnit.KILOGRAM)), pack.get_cost_minor(1)) == (1, 300)
    assert (pack.get_packs_in_stock(1_500), pack.get_packs_in_stock(1_499)) == (1, 0)


def test_requested_pack_size_is_matched() -> None:
    half = LineQuantity(500_000, "GRM")
    assert pack_counts.has_pack_size(make_listing("Flour, 500 g"), half)
    assert pack_counts.has_pack_size(make_listing("Flour", unit="KGM", pack_milli=500), half)
    assert not pack_counts.has_pack_size(make_listing("Flour, 1 kg"), half)
    assert not pack_counts.has_pack_size(make_listing("Flour, 500 g"), LineQuantity(2_000, "XBO"))


@pytest.mark.parametrize(
    ("item", "package"), [("green tea", ""), ("tea bags", "XBG"), ("Teebeutel", "XBG"), ("kitchen rolls", "XRO")]
)
def test_package_unit_is_inferred_from_item_name(item: str, package: str) -> None:
    assert pack_counts.get_required_amount(ShoppingListLine("", item, LineQuantity(10_000, "C62"))) == RequiredAmount(
        10, BaseUnit.PIECE, package
    )


@pytest.mark.parametrize(
    ("milli", "unit", "pounds"), [(500, "LBR", "0.5"), (1_750, "LBR", "1.75"), (12_000, "ONZ", "0.75")]
)
def test_fraction_of_a_pound_is_ordered_exactly(milli: int, unit: str, pounds: str) -> None:
    required = pack_counts.get_required_amount(ShoppingListLine("", "beef", LineQuantity(milli, unit)))
    pack = pack_counts.build_pack_option(make_listing("Beef", unit="LBR", quantity_step=Decimal("0.001")), required)
    assert pack is not None
    assert (pack.bulk_quantity, pack.get_quantity_needed(required)) == (Decimal(pounds), 1)


def test_us_site_labels_amounts_as_they_were_written() -> None:
    lines = map(parse_line, ("1.5 lb ground beef", "1 gallon milk"))
    with i18n.use_country("US"):
        amounts = [labels.format_required_amount(pack_counts.get_required_amount(line)) for line in lines if line]
    assert amounts == ["1.5\u00a0lb", "1\u00a0gal"]


@pytest.mark.parametrize(
    ("milli", "price_minor", "amount_minor"), [(750, 119, 89), (250, 149, 37), (1_500, 599, 899), (750, 149, 112)]
)
def test_price_of_weighed_goods_is_rounded_as_in_the_cart(milli: int, price_minor: int, amount_minor: int) -> None:
    required = pack_counts.get_required_amount(ShoppingListLine("", "onions", LineQuantity(milli, "LBR")))
    price = {"minor": price_minor, "currency": "USD"}
    listing = make_listing("Onions", unit="LBR", quantity_step=Decimal("0.25"), price=price)
    pack = pack_counts.build_pack_option(listing, required)
    assert pack is not None
    assert [tier.price_minor for tier in pack.price_tiers] == [amount_minor]
