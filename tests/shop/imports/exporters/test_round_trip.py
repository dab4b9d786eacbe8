"""Tests for lossless CSV and NDJSON round trips and CSV formula injection."""

from __future__ import annotations

import csv
from pathlib import Path
from typing import Any, cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.common.text import escape_csv_formula
from coopnode.node.inventory import cell_escaping
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.orders.bodies import QuoteLine
from coopnode.protocol.orders.totals import compute_total
from coopnode.shop.imports.exporters.models import ExportSeller
from coopnode.shop.imports.exporters.registry import FORMATS
from coopnode.shop.imports.formats.exporters.google_merchant import is_in_stock
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel
from tests.support.import_files import read_listings
from tests.support.imported_listings import encode_records
from tests.support.randomness import HYPOTHESIS_SETTINGS

SHOP = ExportSeller("Mill & Söhne", "ab" * 20, "http://mill.example", 1_800_000_000_000)
SPECIAL_CHARACTERS = "=+-@'\\,;|>:<&\"\t\n\r%#{}[]éß€漢＝. 0aB"
CURRENCIES = {"EUR": 2, "JPY": 0, "KWD": 3}


def single_line_text(max_size: int = 40) -> st.SearchStrategy[str]:
    """Generate non-empty text with normalized whitespace."""
    return st.text(SPECIAL_CHARACTERS, max_size=max_size).map(lambda text: " ".join(text.split())).filter(bool)


URLS = st.lists(
    single_line_text(20).map(lambda text: "https://mill.example/" + text.replace(" ", "")), min_size=1, max_size=3
)
LISTINGS = st.fixed_dictionaries(
    {"title": single_line_text() | st.sampled_from(["<b>Bread</b>", "AT&amp;T", "<br>", "a &lt; b &amp;amp;"])},
    optional={
        "text": st.text(SPECIAL_CHARACTERS, min_size=1, max_size=80)
        .map(html_to_text)
        .filter(lambda text: text and html_to_text(text) == text)
        | st.sampled_from(["<b>5</b> &amp; more", "a < b\n\n&lt;br&gt;", "=1+1\n- two"]),
        "brand": single_line_text(),
        "mpn": single_line_text(),
        "gtin": st.just("4006381333931"),
        "category": st.lists(single_line_text(10), min_size=1, max_size=4),
        "tags": st.lists(single_line_text(10), min_size=1, max_size=4, unique=True),
        "attributes": st.dictionaries(single_line_text(10), single_line_text(10), min_size=1, max_size=4),
        "unit": st.sampled_from(["C62", "KGM", "ST", "EA", "GR", "XPK", "SET"]),
        "pack_milli": st.integers(1, 10**9),
        "min_quantity": st.integers(1, 10**6),
        "weight_g": st.integers(0, 10**6),
        "tax_bp": st.integers(0, 10_000),
        "tax_included": st.booleans(),
        "language": st.sampled_from(["de", "fr-CH"]),
        "url": URLS.map(lambda urls: urls[0]),
        "image_urls": URLS.map(lambda urls: list(dict.fromkeys(urls))),
        "images": st.lists(st.binary(min_size=32, max_size=32), min_size=1, max_size=2),
        "variant_of": single_line_text(),
    },
)
PRICES = st.tuples(
    st.sampled_from(sorted(CURRENCIES)),
    st.integers(0, 10**9),
    st.dictionaries(st.integers(2, 10**6), st.integers(0, 10**6), max_size=3),
)
STOCKS = st.lists(
    st.builds(
        lambda location, milli: ImportedStockLevel(location, quantity_milli=milli),
        st.text("=aB ", max_size=3).map(str.strip),
        st.integers(0, 10**9),
    )
    | st.builds(
        lambda location, available: ImportedStockLevel(location, available=available), st.just("north"), st.booleans()
    ),
    max_size=3,
    unique_by=lambda item: item.location,
).map(tuple)


@st.composite
def product_lists(draw: st.DrawFn) -> list[ImportedListing]:
    products = []
    for sku in draw(st.lists(single_line_text(12), max_size=4, unique=True)):
        listing: dict[str, Any] = draw(LISTINGS)
        price = draw(st.none() | PRICES)
        if price is not None:
            listing |= {"currency": price[0], "price_minor": price[1]}
            if price[2]:
                listing["price_tiers"] = [list(step) for step in sorted(price[2].items())]
        products.append(ImportedListing(sku, cast(ListingRecord, listing), draw(STOCKS)))
    for item in products:
        encode_records(item, 0)  # Only valid listings are ever exported.
    return products


def export_to_file(format_name: str, products: list[ImportedListing], directory: Path) -> Path:
    path = directory / f"stock{FORMATS[format_name].extension}"
    with path.open("w", encoding="utf-8", newline="") as file:
        file.writelines(FORMATS[format_name].write(products, SHOP))
    return path


@pytest.mark.parametrize("format_name", ["csv", "ndjson"])
@given(products=product_lists())
@HYPOTHESIS_SETTINGS
def test_export_round_trips(format_name: str, tmp_path: Path, products: list[ImportedListing]) -> None:
    assert (
        list(
            read_listings(
                export_to_file(format_name, products, tmp_path),
                format_name={"csv": "plain"}.get(format_name, format_name),
            )
        )
        == products
    )


@st.composite
def priced_listings(draw: st.DrawFn) -> dict[str, Any]:
    optional: dict[str, st.SearchStrategy[Any]] = {
        "tax_bp": st.sampled_from([0, 550, 700, 810, 1_900, 2_500, "887.5"]),
        "tax_category": st.just("E"),
        "tax_included": st.booleans(),
        "base_quantity": st.sampled_from([3, 100]),
        "price_tiers": st.integers(1, 10**6).map(lambda price_minor: [[10, price_minor]]),
        "unit": st.sampled_from(["C62", "KGM", "MTK", "GLL", "XBX"]),
        "pack_milli": st.sampled_from([500, 1_000, 6_000]),
    }
    required: dict[str, st.SearchStrategy[Any]] = {
        "title": st.just("Bread"),
        "price_minor": st.integers(1, 10**7),
        "currency": st.sampled_from([*CURRENCIES, "USD"]),
    }
    return draw(st.fixed_dictionaries(required, optional=optional))


def compute_payment(listing: ListingRecord, quantity: int) -> tuple[int, str]:
    prices = [listing["price_minor"], *(price for bound, price in listing.get("price_tiers", ()) if bound <= quantity)]
    line = cast("QuoteLine", listing) | {"unit_price_minor": prices[-1]}
    return compute_total([(line, quantity)], None).total_minor, listing["currency"]


@pytest.mark.parametrize("format_name", FORMATS)
@given(listing=priced_listings(), is_available=st.booleans())
@HYPOTHESIS_SETTINGS
def test_round_trip_keeps_what_the_buyer_pays(
    format_name: str, tmp_path: Path, listing: ListingRecord, is_available: bool
) -> None:
    # In the US, a net price with few decimals stays net. At 25 %, that of a gross price has only one.
    keeps_gross = format_name in ("csv", "ndjson") or (format_name == "ubl" and listing.get("tax_bp") != 2_500)
    if listing["currency"] == "USD" and not keeps_gross:
        listing["tax_included"] = False
    product = ImportedListing("A", listing, (ImportedStockLevel(available=is_available),))
    (imported,) = read_listings(export_to_file(format_name, [product], tmp_path), currency="CHF")
    assert isinstance(imported, ImportedListing)
    assert is_in_stock(imported) == is_available
    assert compute_payment(imported.listing, 1) == compute_payment(listing, 1)
    if format_name in ("csv", "ndjson", "ubl"):  # the others have only the price of one unit
        assert compute_payment(imported.listing, 1_200) == compute_payment(listing, 1_200)


def test_quotation_marks_survive_tsv_round_trip(tmp_path: Path) -> None:
    titles = ['"Big', "Mug", '"A" and "B"', '""', '19" rack']
    price: ListingRecord = {"price_minor": 100, "currency": "EUR"}
    products = [ImportedListing(f"A{number}", {"title": title, **price}) for number, title in enumerate(titles)]
    imported = list(read_listings(export_to_file("google-tsv", products, tmp_path)))
    assert [item.listing["title"] for item in imported if isinstance(item, ImportedListing)] == titles


@given(text=st.text(SPECIAL_CHARACTERS, max_size=10))
@HYPOTHESIS_SETTINGS
def test_escaped_cell_never_starts_a_formula(text: str) -> None:
    cell = escape_csv_formula(text)
    assert not cell.startswith(("=", "+", "-", "@", "\t", "\r", "＝"))
    assert cell_escaping.unescape_formula(cell) == text


def test_title_is_a_formula_when_escaping_is_disabled(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    malicious = [ImportedListing("A1", {"title": '=HYPERLINK("http://evil.example";"Bread")'})]

    def exported_title() -> str:
        with export_to_file("csv", malicious, tmp_path).open(encoding="utf-8-sig", newline="") as file:
            return next(csv.DictReader(file))["title"]

    assert exported_title().startswith("'=")
    monkeypatch.setattr("coopnode.shop.imports.exporters.native_csv.escape_csv_formula", lambda text: text)
    assert exported_title().startswith("=HYPERLINK")


def test_unescaped_cells_from_other_programs_are_parsed() -> None:
    assert cell_escaping.split_list("red; green|blue", ",;|") == ["red", " green", "blue"]
    assert cell_escaping.split_list(r"C:\new, D:\old", ",") == [r"C:\new", r" D:\old"]
    assert cell_escaping.split_name_value("Colour: light: red") == ("Colour", "light: red")
    assert cell_escaping.split_name_value("Colour") is None
    assert cell_escaping.unescape_formula("'Neath the stars") == "'Neath the stars"


@pytest.mark.parametrize(
    "line",
    [
        *("nonsense", "[]", '{"sku": "A1"}', '{"sku": "A1", "listing": 5}'),
        '{"sku": "A1", "listing": {"images": ["%"]}}',
        '{"sku": "A1", "listing": {"title": "\\ud800"}}',
    ],
)
def test_invalid_ndjson_line_is_reported(tmp_path: Path, line: str) -> None:
    path = tmp_path / "stock.ndjson"
    path.write_text(f'{{"sku": "B2", "listing": {{"title": "Flour"}}}}\n{line}\n', "utf-8")
    good, bad = read_listings(path)
    assert isinstance(good, ImportedListing)
    assert "row 2: is not a valid JSON listing" in str(bad)


def test_ndjson_error_names_the_invalid_field(tmp_path: Path) -> None:
    path = tmp_path / "stock.ndjson"
    path.write_text(
        '{"sku": "A1", "listing": {}, "stock": [{"quantity": 5}]}\n{"sku": "B2", "listing": {"images": 5}}\n', "utf-8"
    )
    stock, images = read_listings(path)
    assert "quantity_milli" in str(stock)
    assert "base64" in str(images)


def test_invalid_listing_is_reported(tmp_path: Path) -> None:
    path = tmp_path / "stock.ndjson"
    path.write_text('{"sku": "A1", "listing": {"title": "Bread", "price_minor": 420}}\n', "utf-8")
    (bad,) = read_listings(path)
    assert "'price_minor' and 'currency' must be set together" in str(bad)
    assert records.LISTING == "listing"
