"""Which listings are in stock, in little memory."""

from __future__ import annotations

import random

import pytest

from coopnode.catalog import stockroom
from coopnode.catalog.stockroom import Rack, Stockroom
from tests.node.catalog.shops import lot, member


def test_what_counts_as_in_stock() -> None:
    room = Stockroom()
    says = {
        b"a": {"quantity_milli": 1},
        b"b": {"quantity_milli": 0},
        b"c": {"available": True},
        b"d": {"available": False},
    }
    room.put(member("anna"), [(sku + b"\0", value) for sku, value in says.items()])
    room.put(
        member("anna"), [(b"e\0", None), (b"f\0", {"quantity_milli": "many"}), (b"g\0cellar", {"quantity_milli": 9})]
    )
    assert [sku for sku in "abcdefg" if room.has(lot("anna", sku))] == ["a", "c"]
    assert not room.has(lot("bert", "a"))
    room.remove(member("anna"), [b"a\0"])
    assert len(room) == 1


@pytest.mark.parametrize("fewest", [3, 10**6])
def test_it_remembers_the_latest_word(monkeypatch: pytest.MonkeyPatch, fewest: int) -> None:
    monkeypatch.setattr(stockroom, "_FEWEST", fewest)
    room, known, chance = Stockroom(), dict[tuple[str, str], bool](), random.Random(1)
    for _ in range(500):
        seller, sku, there = chance.choice(("anna", "bert")), f"{chance.randrange(60)}", chance.random() < 0.5
        room.put(member(seller), [(sku.encode() + b"\0", {"available": there})])
        known[seller, sku] = there
    assert all(room.has(lot(*place)) is there for place, there in known.items())
    assert len(room) == sum(known.values())
    room.replace(member("anna"), Rack())
    assert len(room) == sum(there for (seller, _), there in known.items() if seller == "bert")


def test_a_member_whose_id_begins_like_anothers_takes_none_of_its_goods_out() -> None:
    room, anna = Stockroom(), member("anna")
    mallory = anna[:-1] + bytes([anna[-1] ^ 1])
    room.put(anna, [(b"a\0", {"available": True})])
    room.put(mallory, [(b"a\0", {"available": False})])
    assert room.has(lot("anna", "a"))
    room.replace(mallory, Rack())
    assert room.has(lot("anna", "a"))
