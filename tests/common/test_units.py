"""Tests for the table of units of measure."""

from __future__ import annotations

from collections import Counter

import pytest

from coopnode.common import units
from coopnode.common.units import BaseUnit
from coopnode.protocol import fields

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("word", "code", "factor"),
    [
        ("kg", "KGM", 1),
        ("STÜCK", "C62", 1),
        ("Stueck", "C62", 1),
        ("Flaschen", "XBO", 1),
        ("boite", "XBX", 1),
        ("m²", "MTK", 1),
        ("Pfund", "GRM", 500),
        ("cuillère à soupe", "MLT", 15),
    ],
)
def test_unit_name_resolves_to_code_and_factor(word: str, code: str, factor: int) -> None:
    match = units.find_unit(word)
    assert match is not None
    assert (match.unit.code, match.multiplier) == (code, factor)


def test_unknown_name_resolves_to_none() -> None:
    assert units.find_unit("handful") is None
    assert units.find_unit("") is None


def test_unit_names_are_unambiguous() -> None:
    tables = [row[3] for row in units._UNIT_TABLE] + [row[2] for row in units._MULTIPLES]
    names = [units.normalize_word(word) for words in tables for word in words.split()]
    assert [word for word, count in Counter(names).items() if count > 1] == []


@pytest.mark.parametrize("code", units.UNITS_BY_CODE)
def test_every_code_is_valid_in_a_listing(code: str) -> None:
    fields.validate_unit_code(code, "unit")


def test_amounts_are_in_millionths_of_base_unit() -> None:
    assert units.UNITS_BY_CODE["GRM"].to_base_amount(1_500) == (BaseUnit.KILOGRAM, 1_500)
    assert units.UNITS_BY_CODE["PR"].to_base_amount(3_000) == (BaseUnit.PIECE, 6_000_000)
    assert units.UNITS_BY_CODE["XBO"].to_base_amount(1_000) is None


def test_only_physical_units_have_a_symbol() -> None:
    symbols = {"KGM": "kg", "MTK": "m²", "OZA": "fl oz", "C62": "", "XBO": "", "E27": ""}
    assert {code: units.get_unit_symbol(code) for code in symbols} == symbols
