"""Tests for the UBL, Google Merchant and DFC exporters."""

from __future__ import annotations

import csv
import json
import tarfile
from pathlib import Path
from xml.etree import ElementTree

import pytest
from lxml import etree

from coopnode.common.errors import InvalidInputError
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.exporters.models import ExportSeller
from coopnode.shop.imports.exporters.registry import FORMATS, select_export_format
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel

SCHEMAS = Path(__file__).parents[4].parent / "shared" / "data" / "ubl21-xsd.tar.gz"
SHOP = ExportSeller("Mill & Söhne", "ab" * 20, "http://mill.example/", 1_800_000_000_000)
BREAD = ImportedListing(
    "RYE 1/KG",
    {
        "title": "Rye & <spelt> bread\ufffe",
        "text": "Baked\tdaily.\n1 kg",
        "price_minor": 420,
        "currency": "EUR",
        "price_tiers": [[10, 390]],
        "unit": "KGM",
        "pack_milli": 1_000,
        "min_quantity": 2,
        "quantity_step": 2,
        "brand": "Mill",
        "mpn": "R1",
        "gtin": "4006381333931",
        "category": ["Food", "Bread"],
        "tags": ["rye", "daily"],
        "attributes": {"Crust": 'dark "brown"'},
        "tax_bp": 750,
        "weight_g": 1_050,
        "image_urls": ["https://mill.example/a,b.jpg", "https://mill.example/c.jpg"],
        "url": "https://mill.example/rye",
        "variant_of": "RYE",
    },
    (ImportedStockLevel(quantity_milli=2_500), ImportedStockLevel("north", quantity_milli=1_000)),
)
FLOUR = ImportedListing(
    "FLOUR", {"title": "Flour", "price_minor": 1_000, "currency": "JPY"}, (ImportedStockLevel(available=False),)
)
REPAIR = ImportedListing("REPAIR", {"title": "Repairs, on request"})
PRODUCTS = [BREAD, FLOUR, REPAIR]


def export_text(format_name: str, products: list[ImportedListing] = PRODUCTS) -> str:
    return "".join(FORMATS[format_name].write(products, SHOP))


@pytest.fixture(scope="module")
def schema(tmp_path_factory: pytest.TempPathFactory) -> etree.XMLSchema:
    if not SCHEMAS.exists():
        pytest.skip("shared: UBL 2.1 schemas are not available")
    directory = tmp_path_factory.mktemp("ubl")
    with tarfile.open(SCHEMAS) as archive:
        archive.extractall(directory, filter="data")
    return etree.XMLSchema(etree.parse(directory / "maindoc" / "UBL-Catalogue-2.1.xsd"))


def test_ubl_catalog_is_valid_against_schema(schema: etree.XMLSchema) -> None:
    catalog = etree.fromstring(export_text("ubl").encode())
    schema.assertValid(catalog)
    texts = [element.text for element in catalog.iter("{*}PriceAmount")]
    assert texts == ["3.907", "3.6279", "1000"]  # 4.20 and 3.90 without 7.5 %
    assert [element.text for element in catalog.iter("{*}OrderableIndicator")] == ["true", "false", "true"]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"currency": "EUR", "tax_included": False}, "<g:price>11.90 EUR</g:price>"),
        ({"currency": "EUR", "tax_included": False, "tax_category": "E"}, "<g:price>10.00 EUR</g:price>"),
        ({"currency": "USD", "tax_included": False}, "<g:price>10.00 USD</g:price>"),
        ({"currency": "CAD"}, "<g:price>8.40 CAD</g:price>"),
        ({"currency": "USD"}, "<g:tax><g:country>US</g:country><g:rate>19</g:rate></g:tax>"),
    ],
)
def test_google_price_includes_tax_where_required(fields: ListingRecord, expected: str) -> None:
    broom = ImportedListing("N1", {"title": "Broom", "price_minor": 1_000, "tax_bp": 1_900} | fields)
    assert expected in export_text("google", [broom])


@pytest.mark.parametrize(
    ("fields", "product_type", "quantity"),
    [
        ({"category": ["Food", "Bread"]}, "dfc-pt:bread", ("dfc-m:Piece", 1)),
        ({"category": ["Getränke", "Säfte"], "unit": "GLL"}, "dfc-pt:fruit-juice", ("dfc-m:Litre", 3.785)),
        ({"category": ["Sols"], "unit": "MTK", "pack_milli": 8_000}, None, ("dfc-m:Piece", 1)),
    ],
)
def test_dfc_product_has_type_link_and_quantity(
    fields: ListingRecord, product_type: str | None, quantity: tuple[str, float]
) -> None:
    product = json.loads(export_text("dfc", [ImportedListing("A", {"title": "a"} | fields)]))["@graph"][1]
    assert (product.get("dfc-b:hasType"), product["dfc-b:URL"]) == (product_type, SHOP.listing_url("A"))
    assert (product["dfc-b:hasQuantity"]["dfc-b:hasUnit"], product["dfc-b:hasQuantity"]["dfc-b:value"]) == quantity


def test_empty_ubl_catalog_is_rejected() -> None:
    with pytest.raises(InvalidInputError, match="needs at least one product"):
        export_text("ubl", [])


def test_google_feed_has_required_fields() -> None:
    namespaces = {"g": "http://base.google.com/ns/1.0"}
    items = ElementTree.fromstring(export_text("google")).findall("channel/item")
    assert len(items) == 2  # Products without a price are omitted.

    def field_values(name: str) -> list[str | None]:
        return [element.text for element in items[0].findall(f"g:{name}", namespaces)]

    assert field_values("id") == ["RYE 1/KG"]
    assert field_values("title") == ["Rye & <spelt> bread"]
    assert field_values("price") == ["4.20 EUR"]
    assert field_values("availability") == ["in_stock"]
    assert field_values("unit_pricing_measure") == ["1 kg"]
    assert field_values("additional_image_link") == ["https://mill.example/c.jpg"]
    assert field_values("identifier_exists") == []
    assert items[1].findtext("g:link", "", namespaces) == f"http://mill.example/listing/{'ab' * 20}/FLOUR"
    assert items[1].findtext("g:availability", "", namespaces) == "out_of_stock"
    assert items[1].findtext("g:identifier_exists", "", namespaces) == "no"


def test_google_tsv_feed() -> None:
    rows = list(csv.DictReader(export_text("google-tsv").splitlines(), delimiter="\t"))
    assert [row["id"] for row in rows] == ["RYE 1/KG", "FLOUR"]
    assert rows[0]["description"] == "Baked daily. 1 kg"
    assert rows[0]["image_link"] == "https://mill.example/a%2Cb.jpg"


def test_dfc_graph_has_products_items_and_offers() -> None:
    graph = json.loads(export_text("dfc"))["@graph"]
    by_type: dict[str, list[dict[str, object]]] = {}
    for node in graph:
        by_type.setdefault(node["@type"], []).append(node)
    assert {name: len(nodes) for name, nodes in by_type.items()} == {
        "dfc-b:Enterprise": 1,
        "dfc-b:SuppliedProduct": 3,
        "dfc-b:CatalogItem": 3,
        "dfc-b:Offer": 2,
    }
    item, sold_out, untracked = by_type["dfc-b:CatalogItem"]
    assert (item["dfc-b:sku"], item["dfc-b:stockLimitation"]) == ("RYE 1/KG", 3.5)
    assert sold_out["dfc-b:stockLimitation"] == 0
    assert untracked["dfc-b:stockLimitation"] == -1
    ids = {node["@id"] for node in graph}
    assert {item["dfc-b:references"], item["dfc-b:offeredThrough"], item["dfc-b:managedBy"]} <= ids
    assert by_type["dfc-b:Offer"][0]["dfc-b:hasPrice"] == {
        "@type": "dfc-b:Price",
        "dfc-b:value": 4.2,
        "dfc-b:hasUnit": "dfc-m:Euro",
        "dfc-b:VATrate": 7.5,
    }


@pytest.mark.parametrize(
    ("file", "format_name"),
    [
        ("a.csv", "csv"),
        ("A.CSV", "csv"),
        ("a.xml", "google"),
        ("a.ubl.xml", "ubl"),
        ("a.tsv", "google-tsv"),
        ("a.jsonld", "dfc"),
    ],
)
def test_format_is_chosen_by_file_extension(file: str, format_name: str) -> None:
    assert select_export_format("auto", Path(file)).name == format_name
    assert select_export_format("ndjson", Path(file)).name == "ndjson"


def test_unknown_extension_requires_explicit_format() -> None:
    with pytest.raises(InvalidInputError, match=r"Specify a format.*csv \(.csv\)"):
        select_export_format("auto", Path("stock"))
