"""Tests for the field parsers shared by all import formats."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.common.errors import ParseError
from coopnode.common.text import slugify
from coopnode.node.inventory import fields
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import check_sku
from coopnode.protocol.limits import MAX_SKU_BYTES

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("text", ["🍞 Bread", "خبز طازج", "לחם", "R&D kit", "Cable <USB-C>", "5 < 6", "AT&T; 5"])
def test_plain_title_is_unchanged(text: str) -> None:
    assert fields.parse_title(text) == text


@pytest.mark.parametrize(
    ("text", "title"),
    [
        ("<b>Bread</b> &amp; butter", "Bread & butter"),
        ("Caf&eacute;<br />fresh &#8211; 1&nbsp;kg", "Café fresh – 1 kg"),
        ('<span style="color:red">New</span> H<sub>2</sub>O', "New H2O"),
    ],
)
def test_html_is_stripped_from_title(text: str, title: str) -> None:
    assert fields.parse_title(text) == title


def test_title_is_single_line_and_never_truncated() -> None:
    assert fields.parse_title(" Rye\n bread ") == "Rye bread"
    assert fields.parse_title("x" * 500) == "x" * 500
    with pytest.raises(ParseError, match="501 bytes long; shorten it to at most 500"):
        fields.parse_title("x" * 501)
    with pytest.raises(ParseError, match="502 bytes long"):
        fields.parse_title("ä" * 251)
    with pytest.raises(ParseError, match="no title"):
        fields.parse_title("  ")


def test_variant_title_includes_option_values() -> None:
    assert fields.build_variant_title("Shirt", ["Blue", "", "L"]) == "Shirt - Blue, L"
    assert fields.build_variant_title("Shirt", []) == "Shirt"


@pytest.mark.parametrize("text", ["2010000000014", "'2010000000014", "2 010000 000014", "2-010000-000014"])
def test_gtin_separators_are_stripped(text: str) -> None:
    assert fields.parse_gtin(text) == "2010000000014"


@pytest.mark.parametrize(
    ("text", "message"), [("2010000000015", "check digit"), ("123", "length"), ("2,01E+12", "rounded")]
)
def test_invalid_gtin_is_rejected(text: str, message: str) -> None:
    with pytest.raises(ParseError, match=message):
        fields.parse_gtin(text)


def test_non_gtin_barcode_becomes_attribute() -> None:
    listing: ListingRecord = {}
    fields.apply_barcode("X-123", listing)
    assert listing == {"attributes": {"Barcode": "X-123"}}
    fields.apply_barcode("2010000000014", listing)
    assert listing["gtin"] == "2010000000014"


def test_list_fields_are_split() -> None:
    assert fields.parse_category_path(" Food >  Flour > ") == ["Food", "Flour"]
    assert fields.parse_tags("a, b;a|c d,,") == ["a", "b", "c d"]
    assert len(fields.parse_tags(",".join(map(str, range(100))))) == 32
    urls = ["https://a.example/1", "ftp://b", "", "https://a.example/1", "https://a.example/" + "x" * 500]
    assert fields.filter_urls(urls) == ["https://a.example/1"]


@pytest.mark.parametrize(
    ("text", "code"),
    [("kg", "KGM"), ("Stück", "C62"), ("Stk.", "C62"), ("L", "LTR"), ("Paar", "PR"), ("KGM", "KGM"), ("E27", "E27")],
)
def test_unit_names_map_to_codes(text: str, code: str) -> None:
    assert fields.parse_unit_code(text) == code


def test_unknown_unit_is_rejected() -> None:
    with pytest.raises(ParseError, match="not a known unit"):
        fields.parse_unit_code("handful")


def test_tax_rates_integers_and_booleans_are_parsed() -> None:
    assert [fields.parse_tax_bp(text) for text in ("19", "7,7", "19 %", "0", "0.19")] == [1900, 770, 1900, 0, 19]
    assert [fields.parse_tax_bp(text, allow_fraction=True) for text in ("19", "0.19", "0.5 %", "0")] == [
        1900,
        1900,
        50,
        0,
    ]
    assert fields.parse_tax_bp("8.875") == fields.parse_tax_bp("0.08875", allow_fraction=True) == "887.5"
    assert fields.parse_integer("12,0") == 12
    assert [fields.parse_bool(text) for text in ("Ja", "yes", "0", "Nein")] == [True, True, False, False]
    for parse, text in ((fields.parse_tax_bp, "101"), (fields.parse_tax_bp, "7.12345"), (fields.parse_bool, "perhaps")):
        with pytest.raises(ParseError):
            parse(text)
    with pytest.raises(ParseError, match="not a whole number"):
        fields.parse_integer("1.5")


@given(st.lists(st.text(), min_size=1, max_size=4))
def test_generated_sku_is_stable_and_valid(parts: list[str]) -> None:
    sku = slugify(*parts)
    assert sku == slugify(*parts)
    assert len(sku.encode()) <= MAX_SKU_BYTES
    if sku:
        check_sku(sku)


def test_long_generated_skus_stay_distinct() -> None:
    first = slugify("x" * 100 + "1")
    second = slugify("x" * 100 + "2")
    assert first != second
    assert slugify("T-Shirt", "Größe L") == "t-shirt-grösse-l"
