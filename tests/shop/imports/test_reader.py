"""Tests for format detection, file-level errors and the example inventories."""

from __future__ import annotations

from collections import defaultdict
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.protocol.catalog import records
from coopnode.shop.imports.file_type import estimate_row_count, open_source
from coopnode.shop.imports.models import BadRow, ImportedListing, RowResult, SkippedRow
from coopnode.shop.imports.reader import FORMATS
from coopnode.shop.imports.table_formats import TableFormat
from coopnode.shop.imports.table_sources import TableSource, UnreadableFileError
from tests.shop.imports.sample_files import summarize_bad_rows
from tests.support.import_files import read_listings
from tests.support.imported_listings import encode_records

pytestmark = pytest.mark.quick


STOCKS = Path(__file__).parents[3] / "examples" / "stocks"
FORMAT_EXAMPLES = STOCKS.parent / "formats"
EXAMPLES = {
    "mill-and-bakery.csv": (82, 0),
    "hardware.csv": (153, 0),
    "garden-and-seeds.csv": (66, 13),
    "bicycle-workshop.csv": (72, 1),
    "household-and-electrical.csv": (82, 0),
}


def write_csv(directory: Path, content: str) -> Path:
    path = directory / "stock.csv"
    path.write_text(content, encoding="utf-8")
    return path


def test_every_example_inventory_is_covered() -> None:
    assert {path.name for path in STOCKS.glob("*.csv")} == set(EXAMPLES)


@pytest.mark.parametrize("name", EXAMPLES)
def test_example_imports_without_invalid_rows(name: str) -> None:
    outcomes = list(read_listings(STOCKS / name))
    assert [str(outcome) for outcome in outcomes if isinstance(outcome, BadRow)] == []
    products = [outcome for outcome in outcomes if isinstance(outcome, ImportedListing)]
    assert (len(products), sum(isinstance(outcome, SkippedRow) for outcome in outcomes)) == EXAMPLES[name]
    for product in products:
        assert product.stock
        assert product.listing["gtin"].startswith("2")
        assert product.listing["price_minor"] > 0
        assert product.listing["category"]
        for record in encode_records(product, 1_700_000_000_000):
            records.decode_record(*record)
    assert len({product.listing["gtin"] for product in products}) == len(products)


def test_examples_share_products_at_different_prices() -> None:
    prices: dict[str, set[int]] = defaultdict(set)
    for name in EXAMPLES:
        for outcome in read_listings(STOCKS / name):
            if isinstance(outcome, ImportedListing):
                prices[outcome.listing["gtin"]].add(outcome.listing["price_minor"])
    assert sum(len(gtin_prices) > 1 for gtin_prices in prices.values()) >= 15


def test_example_listings_have_expected_values() -> None:
    def find_product(name: str, sku: str) -> ImportedListing:
        return next(
            outcome
            for outcome in read_listings(STOCKS / name)
            if isinstance(outcome, ImportedListing) and outcome.sku == sku
        )

    big_bag = find_product("mill-and-bakery.csv", "M-W405-BB")
    assert (big_bag.listing["price_minor"], big_bag.listing["pack_milli"]) == (138900, 1_000_000)
    assert "\n" in big_bag.listing["text"]
    assert {stock.location for stock in find_product("hardware.csv", "HM-500").stock} == {"", "yard"}
    assert find_product("household-and-electrical.csv", "WASHER").listing["price_minor"] == 104900
    assert find_product("garden-and-seeds.csv", "TOM-MAT-PO").listing["variant_of"] == "TOM-MAT"
    helmet = find_product("bicycle-workshop.csv", "HE-WH-52-57 cm")
    assert len(helmet.listing["image_urls"]) == 2


@pytest.mark.parametrize("name", EXAMPLES)
def test_row_count_estimate_is_close(name: str) -> None:
    rows = sum(1 for _ in read_listings(STOCKS / name))
    assert rows <= (estimate_row_count(STOCKS / name) or 0) <= rows + 5


def test_formats_are_registered_and_detected_by_header() -> None:
    tables = [file_format for file_format in FORMATS.values() if issubclass(TableSource, file_format.source_type)]
    for header, name in (
        ("sku title", "plain"),
        ("id type sku name published", "plain"),
        ("handle title sku", "plain"),
    ):
        columns = frozenset(header.split())
        assert [file_format.name for file_format in tables if file_format.matches(columns)] == [name]


def test_wide_header_needs_no_more_patterns_than_a_narrow_one() -> None:
    def count_lookups(width: int) -> int:
        columns = frozenset(f"column {number}" for number in range(width))
        with patch.object(TableFormat, "_find", autospec=True, side_effect=TableFormat._find) as find:
            assert not FORMATS["square"].matches(columns)
        return find.call_count

    assert count_lookups(500) == count_lookups(1) > 0


def test_each_format_has_an_unambiguous_example() -> None:
    matches = {path.name: find_matching_formats(path) for path in FORMAT_EXAMPLES.iterdir()}
    assert matches.pop("till-export.csv") == []  # Not in any known format.
    assert {names[0] for names in matches.values()} == set(FORMATS)
    # The plain format is the fallback, so it may match in addition.
    assert not [
        name for name, names in matches.items() if len(set(names) - {"plain", "quantities", "shopify-available"}) > 1
    ]


def find_matching_formats(path: Path) -> list[str]:
    source = open_source(path, lambda columns: any(candidate.matches(columns) for candidate in FORMATS.values()))
    return [
        name for name, known in FORMATS.items() if isinstance(source, known.source_type) and known.matches(source.names)
    ]


def test_unknown_header_error_lists_found_and_required_columns(tmp_path: Path) -> None:
    path = write_csv(tmp_path, "foo,Bar,title\n1,2,3\n")
    with pytest.raises(UnreadableFileError) as caught:
        read_listings(path)
    message = str(caught.value)
    assert "stock.csv has no recognized header row" in message
    assert "foo, Bar, title" in message
    assert "sku, title" in message


def test_missing_header_error_shows_first_row(tmp_path: Path) -> None:
    with pytest.raises(UnreadableFileError, match=r"Its first row is: A-1, Flour, 1\.29"):
        read_listings(write_csv(tmp_path, "A-1,Flour,1.29\nA-2,Rye,1.39\n"))


def test_explicit_format_must_match_file(tmp_path: Path) -> None:
    path = write_csv(tmp_path, "sku,title\nA,b\n")
    assert list(read_listings(path, format_name="plain")) == [ImportedListing("A", {"title": "b"})]
    with pytest.raises(UnreadableFileError, match=r"is not a valid Shopify product export\. Found columns: sku, title"):
        read_listings(path, format_name="shopify")
    with pytest.raises(UnreadableFileError, match=r"Unknown format 'excel'\. Choose one of: auto, shopify"):
        read_listings(path, format_name="excel")


def test_missing_file_fails_before_iteration(tmp_path: Path) -> None:
    with pytest.raises(UnreadableFileError, match="does not exist"):
        read_listings(tmp_path / "absent.csv")


def test_duplicate_sku_error_names_both_rows(tmp_path: Path) -> None:
    content = 'sku,title,text\nA,a,"two\nlines"\nB,b,\nA,again,\n'
    outcomes: list[RowResult] = list(read_listings(write_csv(tmp_path, content)))
    assert summarize_bad_rows([outcomes[2]]) == ["row 4 (line 5): SKU 'A' in row 4 (line 5) is already used in row 2"]


def test_protocol_violation_is_an_invalid_row(tmp_path: Path) -> None:
    names = [f"attribute:n{n}" for n in range(33)]
    content = ",".join(["sku", "title", *names]) + "\n" + ",".join(["A", "a", *(["x"] * 33)]) + "\n"
    (bad,) = read_listings(write_csv(tmp_path, content))
    assert summarize_bad_rows([bad]) == ["row 2: 'attributes' must have at most 32 entries"]
    content = ",".join(["sku", "title", *names[:32]]) + "\n" + ",".join(["A", "a", *(["é" * 249] * 32)]) + "\n"
    (article,) = read_listings(write_csv(tmp_path, content))
    assert isinstance(article, ImportedListing)


def test_oversized_record_is_an_invalid_row(tmp_path: Path) -> None:
    names = [f"attribute:n{n}" for n in range(32)]
    cells = ["A", "a", "t" * 8_000, *(["x" * 500] * 32)]
    content = ",".join(["sku", "title", "text", *names]) + "\n" + ",".join(cells) + "\n"
    (bad,) = read_listings(write_csv(tmp_path, content))
    assert isinstance(bad, BadRow)
    assert "at most 16384 bytes" in str(bad.cause)
