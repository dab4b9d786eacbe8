"""The compact in-memory set of listings that are in stock."""

from __future__ import annotations

import random

import pytest

from coopnode.node.catalog.search import stock_bitmap
from coopnode.node.catalog.search.stock_bitmap import MemberStockSet, StockBitmap
from tests.node.catalog.builders import make_member_id, make_tie_break_key

pytestmark = pytest.mark.quick


def test_in_stock_requires_quantity_or_availability() -> None:
    bitmap = StockBitmap()
    stock_records = {
        b"a": {"quantity_milli": 1},
        b"b": {"quantity_milli": 0},
        b"c": {"available": True},
        b"d": {"available": False},
    }
    bitmap.update(make_member_id("anna"), [(sku + b"\0", value) for sku, value in stock_records.items()])
    bitmap.update(
        make_member_id("anna"),
        [(b"e\0", None), (b"f\0", {"quantity_milli": "many"}), (b"g\0cellar", {"quantity_milli": 9})],
    )
    assert [sku for sku in "abcdefg" if bitmap.is_in_stock(make_tie_break_key("anna", sku))] == ["a", "c"]
    assert not bitmap.is_in_stock(make_tie_break_key("bert", "a"))
    bitmap.remove(make_member_id("anna"), [b"a\0"])
    assert len(bitmap) == 1


@pytest.mark.parametrize("fewest", [3, 10**6])
def test_latest_update_wins(monkeypatch: pytest.MonkeyPatch, fewest: int) -> None:
    monkeypatch.setattr(stock_bitmap, "_MIN_PENDING_CHANGES", fewest)
    bitmap = StockBitmap()
    expected = dict[tuple[str, str], bool]()
    rng = random.Random(1)
    for _ in range(500):
        seller = rng.choice(("anna", "bert"))
        sku = f"{rng.randrange(60)}"
        is_available = rng.random() < 0.5
        bitmap.update(make_member_id(seller), [(sku.encode() + b"\0", {"available": is_available})])
        expected[seller, sku] = is_available
    assert all(bitmap.is_in_stock(make_tie_break_key(*key)) is is_available for key, is_available in expected.items())
    assert len(bitmap) == sum(expected.values())
    bitmap.set_member_stock(make_member_id("anna"), MemberStockSet())
    assert len(bitmap) == sum(is_available for (seller, _), is_available in expected.items() if seller == "bert")


def test_member_with_similar_id_cannot_clear_other_stock() -> None:
    bitmap = StockBitmap()
    anna = make_member_id("anna")
    mallory = anna[:-1] + bytes([anna[-1] ^ 1])
    bitmap.update(anna, [(b"a\0", {"available": True})])
    bitmap.update(mallory, [(b"a\0", {"available": False})])
    assert bitmap.is_in_stock(make_tie_break_key("anna", "a"))
    bitmap.set_member_stock(mallory, MemberStockSet())
    assert bitmap.is_in_stock(make_tie_break_key("anna", "a"))


def test_large_stock_is_found_in_every_bucket() -> None:
    states = {make_tie_break_key("anna", f"{number}"): (True, False, None)[number % 3] for number in range(3_000)}
    stock_set = MemberStockSet()
    stock_set.update(states.items())
    assert len(stock_set.compact()) == 2_000
    assert {key: stock_set.get(key) for key in states} == states
