"""Tests that each format yields the price, unit, stock and status that its file states."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.errors import ParseError
from coopnode.node.inventory import fields
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.models import BadRow, ImportedListing, SkippedRow
from coopnode.shop.imports.reader import open_import_file
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.shop.imports.importing_shop import ImportingShop
from tests.shop.imports.sample_files import EXAMPLES, listings_by_sku, read_example, summarize_offers, write_file
from tests.support.import_files import read_listings
from tests.support.members import InMemoryCoop

pytestmark = pytest.mark.quick


OFFERS = {
    "square.csv": {
        "COF-250": "850 EUR gross 700bp, stock 12, Market 3",
        "tokenb": "2600 EUR gross 700bp, stock 0",
        "MUG": "withdrawn",
    },
    "etsy.csv": {"BOWL": "2400 JPY, stock 3", "linen-cloth": "1850 USD, stock 2"},
    "wix.csv": {
        "TOTE-R": "1800 EUR, stock 4",
        "TOTE-B": "2250 EUR, stock False",
        "POSTER": "1000 EUR, stock True",
        "DRAFT": "withdrawn",
    },
    "magento.csv": {
        "KETTLE": "withdrawn",
        "MUG": "1200 EUR, 900 2026-11-27..2026-12-24, stock 4",
        "PAN": "2500 EUR, stock False",
        "CLOTH-S": "300 EUR, stock True",
        "SPARE": "withdrawn",
        "CLOTH": "withdrawn",
    },
    "odoo.csv": {
        "GF-1": "3900 EUR net 1900bp, 1 C62, stock 7",
        "SHARP": "800 EUR gross 1900bp, 1 C62, stock True",
        "BLANK": "withdrawn",
    },
    "foodsoft.csv": {
        "101": "210 EUR net 700bp, 500 GRM, stock True",
        "102": "320 EUR net 1900bp, 60 deposit, 1000 MLT, stock False",
    },
    "foodcoopshop.csv": {
        "60": "120 EUR gross, 0.5 LTR, stock 12",
        "61": "240 EUR gross, 100 GRM, stock True",
        "62": "withdrawn",
    },
    "shopify-available.csv": {"SH-M": "no price, stock 5, Warehouse 40", "SH-L": "no price, stock 3"},
    "price-list.bnn": {
        "1001": "145 EUR net 700bp, 135 from 24, 119 2026-02-01..2026-02-14, 500 GRM",
        "1002": "1800 EUR net 700bp, 1 KGM",
        "1003": "160 EUR net 1900bp, 15 deposit, 0.7 LTR",
        "1004": "withdrawn",
    },
    "datanorm-4.001": {
        "HB-M8": "895 EUR/100 net, 1 C62",
        "NYM-3": "82000 EUR/1000 net, 1 MTR",
        "PUMP": "no price, 1 C62",
        "OLD-1": "withdrawn",
        "WASHER": "310 EUR net",
    },
    "datanorm-5.001": {"HB-M8": "895 EUR/100 net, 1 C62", "OLD-1": "withdrawn"},
    "pricat.edi": {
        "HB-M8": "895 CHF/100 net 810bp, 749 from 1000, 1 C62",
        "2300000055559": "no price, 120 2027-01-01..None",
        "2300000066661": "withdrawn",
    },
}


@pytest.mark.parametrize("name", OFFERS)
def test_example_has_expected_offers(name: str) -> None:
    assert summarize_offers(read_example(name)) == OFFERS[name]


@pytest.mark.parametrize(
    ("name", "sku", "expected"),
    [
        ("square.csv", "tokenb", {"title": "Filter coffee - 1 kg", "text": "Washed and light."}),
        ("wix.csv", "TOTE-B", {"title": "Tote bag - Blue", "attributes": {"Color": "Blue"}, "category": ["Bags"]}),
        ("magento.csv", "MUG", {"category": ["Kitchen", "Mugs"]}),
        ("price-list.bnn", "1002", {"title": "Bergkäse", "min_quantity": 4, "quantity_step": 4}),
        ("datanorm-4.001", "HB-M8", {"text": "Verzinkt,\nGüte 8.8", "gtin": "2300000044447"}),
        ("datanorm-5.001", "HB-M8", {"text": "Verzinkt,\nGüte 8.8", "gtin": "2300000044447"}),
        ("pricat.edi", "HB-M8", {"title": "Hexagon bolt M8+nut", "brand": "Tilia", "min_quantity": 100}),
    ],
)
def test_example_has_expected_description(name: str, sku: str, expected: dict[str, object]) -> None:
    listing = listings_by_sku(read_example(name))[sku]
    assert {key: listing.get(key) for key in expected} == expected


def build_bmecat(prices: str, mode: str = "new") -> str:
    details = "<ARTICLE_DETAILS><DESCRIPTION_SHORT>Tie</DESCRIPTION_SHORT></ARTICLE_DETAILS>" * (mode == "new")
    return f'<BMECAT><ARTICLE mode="{mode}"><SUPPLIER_AID>A</SUPPLIER_AID>{details}{prices}</ARTICLE></BMECAT>'


def build_bmecat_price(amount: str, kind: str = "net_list", year: str = "") -> str:
    dates = "".join(
        f'<DATETIME type="valid_{end}_date"><DATE>{year}-{day}</DATE></DATETIME>'
        for end, day in (("start", "01-01"), ("end", "12-31"))
        if year
    )
    price = f'<ARTICLE_PRICE price_type="{kind}"><PRICE_AMOUNT>{amount}</PRICE_AMOUNT></ARTICLE_PRICE>'
    return f"<ARTICLE_PRICE_DETAILS>{dates}{price}</ARTICLE_PRICE_DETAILS>"


def build_ubl(content: str, base: str) -> str:
    return (
        f"<Catalogue><ID>1</ID><CatalogueLine><OrderableUnit>XRO</OrderableUnit><ContentUnitQuantity {content}"
        f"</ContentUnitQuantity><RequiredItemLocationQuantity><Price>"
        f'<PriceAmount currencyID="EUR">12.00</PriceAmount>{base}'
        "</Price></RequiredItemLocationQuantity><Item><Name>Roll</Name>"
        "<SellersItemIdentification><ID>A</ID></SellersItemIdentification></Item></CatalogueLine></Catalogue>"
    )


def build_dfc(limit: str) -> str:
    return (
        '{"@graph": [{"@type": "dfc-b:SuppliedProduct", "dfc-b:name": "Salt", "dfc-b:referencedBy": '
        f'{{"@type": "dfc-b:CatalogItem", "dfc-b:sku": "A", "dfc-b:stockLimitation": "{limit}"}}}}]}}'
    )


PER_SQUARE_METER = '<BaseQuantity unitCode="MTK">1</BaseQuantity>'
SHOPIFY_HEADER = "Handle,Title,Variant SKU,Variant Inventory Tracker,Variant Price,Status"


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (build_bmecat(build_bmecat_price("0.00")), "no price"),
        (build_bmecat(build_bmecat_price("9.90", "nrp")), "no price"),
        (build_bmecat(build_bmecat_price("6.00"), "update"), "600 EUR net"),
        (build_bmecat("", "delete"), "withdrawn"),
        (
            build_bmecat(build_bmecat_price("5.00", year="2019") + build_bmecat_price("8.00", year="2020")),
            "no price, 500 2019-01-01..2019-12-31, 800 2020-01-01..2020-12-31",
        ),
        (build_ubl('unitCode="MTK">8', PER_SQUARE_METER), "9600 EUR net, 8 MTK"),
        (
            build_ubl('unitCode="MTR">4', f"{PER_SQUARE_METER}<OrderableUnitFactorRate>8</OrderableUnitFactorRate>"),
            "9600 EUR net, 4 MTR",
        ),
        (build_ubl('unitCode="GRM">250', '<BaseQuantity unitCode="KGM">1</BaseQuantity>'), "1200 EUR/4 net, 250 GRM"),
        (build_ubl('unitCode="MTK">8', ""), "1200 EUR net, 8 MTK"),
        (build_dfc("-1"), "no price, stock True"),
        (build_dfc("0"), "no price, stock 0"),
        (f"{SHOPIFY_HEADER}\nsoap,Soap,A,shopify,4.00,active", "400 EUR"),
        (f"{SHOPIFY_HEADER}\nsoap,Soap,A,shopify,4.00,archived", "withdrawn"),
        ("id,title,price,availability,quantity\nA,Soap,4.00 USD,out of stock,5", "400 USD net, stock False"),
        ("sku,price\nA,2.60", "260 EUR"),
        ("sku,name,quantity,available\nA,Pan,6,no", "no price, stock False"),
        ("sku,name,price\nDairy\nA,Milk,1.20\n,Bakery,\nsku,name,price", "120 EUR"),
    ],
)
def test_file_has_expected_offer(tmp_path: Path, content: str, expected: str) -> None:
    assert summarize_offers(read_listings(write_file(tmp_path, "file", content))) == {"A": expected}


def test_import_asks_if_all_prices_have_expired(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    (question,) = shop.import_text(build_bmecat(build_bmecat_price("5.00", year="2019"))).questions
    assert "'A', whose price ended on 2019-12-31" in str(question)
    shop.import_text(build_bmecat(build_bmecat_price("5.00", year="2019") + build_bmecat_price("8.00")))
    shop.import_text(build_bmecat(build_bmecat_price("9.00"), "update"))
    assert shop.get_listings() == {"A": {"title": "Tie", "price_minor": 900, "currency": "EUR", "tax_included": False}}


def test_price_in_inconvertible_unit_is_rejected(tmp_path: Path) -> None:
    (row,) = read_listings(write_file(tmp_path, "a.xml", build_ubl('unitCode="MTR">4', PER_SQUARE_METER)))
    assert isinstance(row, BadRow)
    assert str(row.cause) == "the price is per MTK, but the product is ordered in XRO"


def test_heading_rows_are_reported_as_skipped(tmp_path: Path) -> None:
    heading, _ = read_listings(write_file(tmp_path, "a.csv", "sku,name,price\nDairy,,\nA,Milk,1.20\n"))
    assert (type(heading), str(heading)) == (SkippedRow, "row 2: a heading row")


@pytest.mark.parametrize(
    ("unit", "seller", "expected"),
    [
        ("500 g", "DE", "500 GRM"),
        ("4x250ml", "DE", "1000 MLT"),
        ("6 × 0,75 l", "FR", "4.5 LTR"),
        ("2,5 kg", "DE", "2.5 KGM"),
        ("1/2 lb", "US", "0.5 LBR"),
        ("per kg", "GB", "1 KGM"),
        ("LT", "IT", "1 LTR"),
        ("DZ", "US", "1 DZN"),
        ("gal", "US", "1 GLL"),
        ("PT", "US", "1 PTL"),
        ("12 fl. oz.", "US", "12 OZA"),
        ("gallon", "GB", "1 GLI"),
        ("pint", "IE", "1 PTI"),
        ("US gal", "GB", "1 GLL"),
        ("imp gal", "US", "1 GLI"),
        ("gal", "", "1 GLL"),  # by the currency
    ],
)
def test_unit_is_read_by_country(tmp_path: Path, unit: str, seller: str, expected: str) -> None:
    path = write_file(tmp_path, "a.csv", f"sku;name;unit\nA;a;{unit}\n")
    rows = open_import_file(path, currency="USD", country=seller).rows
    assert summarize_offers(rows) == {"A": f"no price, {expected}"}


def test_two_sizes_are_rejected(tmp_path: Path) -> None:
    (row,) = read_listings(write_file(tmp_path, "a.csv", "sku;name;unit;pack\nA;a;500 g;6\n"))
    assert "both give a size" in str(row)


@pytest.mark.parametrize(
    ("barcode", "expected"),
    [
        ("12345678905", {"gtin": "012345678905"}),
        ("04252614", {"gtin": "042100005264"}),
        ("01234565", {"gtin": "012345000065"}),
        ("96385074", {"gtin": "96385074"}),
        ("4562", {"attributes": {"Barcode": "4562"}}),
    ],
)
def test_barcode_is_repaired_or_kept(tmp_path: Path, barcode: str, expected: ListingRecord) -> None:
    path = write_file(tmp_path, "a.csv", f"sku,name,barcode\nA,a,{barcode}\n")
    assert list(read_listings(path)) == [ImportedListing("A", {"title": "a"} | expected)]


def test_date_is_read_only_if_unambiguous() -> None:
    assert {
        str(fields.parse_date(text)) for text in ("2026-04-13", "20260413", "13.4.26", "4/13/26", "13/04/2026")
    } == {"2026-04-13"}
    assert str(fields.parse_date("3/4/26, 1:30 PM", month_first=True)) == "2026-03-04 13:30:00"
    with pytest.raises(ParseError, match="not an unambiguous date"):
        fields.parse_date("3/4/26")


@pytest.mark.parametrize(
    ("name", "old", "new", "doubt"),
    [
        ("etsy.csv", b"bowl.jpg,,,,", b'bowl.jpg,,Size,Size,"S,L"', "only the lowest price"),
        ("magento.csv", b"Becher,,,", b"Becher,,,11", "store view 'de'"),
        ("price-list.bnn", b";9001;", b";9002;", "deposit of '1003'"),
        ("pricat.edi", b"QTY+53", b"ALC+C'QTY+53", "surcharges or discounts"),
    ],
)
def test_terms_that_cannot_be_applied_raise_a_doubt(
    tmp_path: Path, name: str, old: bytes, new: bytes, doubt: str
) -> None:
    (tmp_path / name).write_bytes((EXAMPLES / name).read_bytes().replace(old, new))
    original = open_import_file(EXAMPLES / name)
    changed = open_import_file(tmp_path / name)
    assert len(list(original.rows)) == len(list(changed.rows))
    assert not list(original.context.doubts.values())
    assert [doubt in str(message) for message in changed.context.doubts.values()] == [True]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ('<ONIXMessage release="3.0"><Product/></ONIXMessage>', "in the ONIX format, which is not supported"),
        ("ISA*00*          *00*~ST*832*0001~", "in the ANSI X12 format"),
        ("UNB+UNOC:3+A+B+260101:0900+1'UNH+1+ORDERS:D:96A:UN'UNT+2+1'", "in the EDIFACT ORDERS format"),
        ("UNB+UNOC:3+A+B+260101:0900+1'UNH+1+PRICAT:D:96A:UN'LIN+1++1:SA'PRI+AAA:12'", "damaged or incomplete"),
        ("BNN;2;0;Wholesale\n", "in the BNN 2 format"),
        ("Product ID [Non Editable],Title,SKU,Price\n1,Mug,M,4.00\n", "an export from Squarespace"),
    ],
)
def test_unsupported_format_is_named(tmp_path: Path, content: str, message: str) -> None:
    with pytest.raises(UnreadableFileError, match=message):
        read_listings(write_file(tmp_path, "file", content))
