"""What an import shows and asks before it changes anything. The workbooks were written by openpyxl, xlwt and odfpy."""

from __future__ import annotations

import dataclasses
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.storage.tables.inventory import InventoryTable
from coopnode.shop.imports import plan, runner
from coopnode.shop.imports.formats.readers.spreadsheet_worker import format_cell
from coopnode.shop.imports.models import ImportedListing, ReadContext
from coopnode.shop.imports.product_rows import ProductRowParser, RowRules
from coopnode.shop.imports.rpc_schemas import ExportInventory
from coopnode.shop.imports.table_sources import TableRow, UnknownColumnsError
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from tests.shop.imports.importing_shop import ImportingShop
from tests.shop.imports.sample_files import listings_by_sku, read_example, summarize_offers, write_file
from tests.support.import_files import read_listings
from tests.support.members import InMemoryCoop
from tests.support.spreadsheets import write_ods


@pytest.fixture
def shop(net: InMemoryCoop) -> ImportingShop:
    return ImportingShop(net)


def ask(shop: ImportingShop, text: str) -> str:
    outcome = shop.import_text(text)
    assert outcome.is_imported != bool(outcome.questions)
    return " ".join(map(str, outcome.questions))


@pytest.mark.parametrize("extension", ["xlsx", "xls", "ods"])
def test_workbook_is_read_as_displayed(shop: ImportingShop, extension: str) -> None:
    path = Path(__file__).with_name("workbooks") / f"farm.{extension}"
    assert summarize_offers(read_listings(path)) == {"00042": "2400 CHF 810bp", "F1": "125050 CHF 810bp"}
    outcome = runner.run_import(shop.execute, shop.context.data_dir, path, runner.ImportOptions("EUR"), bool)
    questions = " ".join(map(str, outcome.questions))
    for text in ("Alle Preise ab Hof", "nur freitags", "1, starting at row 5", "skipped: cost", "'Staff' is skipped"):
        assert text in questions
    assert "'Old' was skipped" in str(outcome.report.remarks[0])
    assert [(str(sample.position), sample.cells["price"]) for sample in outcome.samples] == [
        ("row 4", "24.00 CHF"),
        ("sheet 3, row 2", "1250.50 CHF"),
    ]


@pytest.mark.parametrize(
    ("value", "code", "shown"),
    [
        (4.5, '_("$"* #,##0.00_);[Red]\\(0\\)', "$4.50"),
        (1234, "000\\-000", "001-234"),
        (5.5, "0", "5.5"),
        (4.77846, "0", "5"),
        (12, 'General" kg"', "12 kg"),
        (4006381333931, "0.00E+00", "4006381333931"),
    ],
)
def test_number_format_is_applied(value: float, code: str, shown: str) -> None:
    assert format_cell(value, code) == shown


def test_layout_is_confirmed_once(shop: ImportingShop) -> None:
    text = "Stand 1.2.2027\nNr;Name;VK;備考;Extra\nA;Tea;4,20;x;\n"
    assert "VK → price" in ask(shop, text)
    shop.import_text(text, confirm=True, dry_run=True)
    assert "備考 (x)" in ask(shop, text)
    assert shop.import_text(text, confirm=True).is_imported
    assert not ask(shop, text.replace("1.2.", "1.3.").replace("4,20", "4,30"))
    assert "Extra (net)" in ask(shop, text.replace("x;\n", "x;net\n"))
    assert "Ceny bez DPH" in ask(shop, text + "Ceny bez DPH\n")


def test_table_without_header_is_always_confirmed(shop: ImportingShop) -> None:
    assert shop.import_text("Green tea,12.00\nOat milk,3.00\n", confirm=True).report.imported == 2
    assert "#2 → price" in ask(shop, "Green tea,14.00\nOat milk,4.00\n")


@pytest.mark.parametrize(
    ("text", "terms"),
    [
        ("Artikelnummer;Bezeichnung;Menge;Einheit;Preis\nK;Mehl;500;g;0,45", ["0.45 EUR for 500 g"]),
        ("sku,title,price,Sale price incl. VAT,Stock at location 1\nE,Oil,10,7,0", ["7.00 EUR for 1 pc.", "stock: 0"]),
        ("Name,Price\nLeeks,£3.50/kg\nMelon,£2 each", ["3.50 GBP for 1 kg"]),
        ("nome,prezzo,offerta\nTelefono,199,1", ["199.00 EUR for 1 pc."]),
        ("Name,Price (₹),Stock\nShaker,1250,No", ["1250.00 INR for 1 pc.", "Sold out"]),
        ("Name,Discounted price,Discount\nNoodles,45,10%", ["45.00 EUR for 1 pc."]),
        ("Name,Price,weight_unit\nShirt,2286.144,lb", ["2286.14 EUR for 1 pc."]),
        ("Name,Price\nCake,on request\nTea,2\nMilk,1", ["no price in the file"]),
        ("CHF zzgl. MwSt.\nsku;title;price\nA;Tee;4,20", ["4.20 CHF for 1 pc.", "plus tax"]),
        ("Name;VK;Lager\nTee;4,20;1\nPreise inkl. 7 % MwSt. zzgl. Versand", ["including tax"]),
        ("Prix HT en CHF\nsku;title;Prix TTC\nA;Thé;4,20 €", ["4.20 EUR for 1 pc.", "including tax"]),
        ("Versand 5 CHF\nsku;title;price\nA;Tee;4,20", ["4.20 EUR for 1 pc."]),
        ("Prices in CHF\nPrices in USD\nsku;title;price\nA;Tee;4,20", ["4.20 EUR for 1 pc."]),
        ("Hof Linde;Dorfstraße\nName;Preis;Abgabe\nTee;4,20;kg", ["4.20 EUR for 1 kg"]),
        ("sku,price,quantity,Bem\nA,2,4,x\nB,3,,\nC,5,,", ["stock: 4"]),
        ("Name,Price,Qty\nTea,2,4\nJam,3,\nOil,5,", ["no stock in the file"]),
        ("sku,title,price,quantity\nA,Tea,$4.00,3 pcs", ["4.00 USD for 1 pc.", "stock: 3"]),
    ],
)
def test_proposal_is_previewed_but_not_imported(shop: ImportingShop, text: str, terms: list[str]) -> None:
    outcome = shop.import_text(text)
    assert set(terms) <= set(map(str, outcome.samples[0].terms))
    assert shop.get_listings() == {}


@pytest.mark.parametrize("name", ["VK1", "Start price"])
def test_price_under_another_name_is_not_skipped(shop: ImportingShop, name: str) -> None:
    assert f"{name} → price" in ask(shop, f"sku,name,{name},quantity\nR1,Chair,120,3\n")


def test_name_is_only_replaced_by_a_column_that_says_so(shop: ImportingShop) -> None:
    assert "Article → title" in ask(shop, "Article;Référence;Prix TTC;Quantité\nPain;P1;3,50;7\n")
    assert "not read: Bem" in ask(shop, "sku;quantity;Bem\nP1;7;counted twice\n")


def test_price_is_not_guessed_among_many_unnamed_numbers(shop: ImportingShop) -> None:
    with pytest.raises(UnknownColumnsError):
        shop.import_text("Green tea,1.04,9.00,80,7\nOat milk,1.04,3.00,20,5\n", confirm=True)


def test_changed_note_is_confirmed_again(shop: ImportingShop) -> None:
    text = "Preise netto\nsku;title;price\nA;Tee;4,20\n"
    shop.import_text(text, confirm=True)
    assert not ask(shop, text + "B;Reis;2,00\n")
    assert "read as EUR, including tax" in ask(shop, text.replace("netto", "brutto"))


@pytest.mark.parametrize("extension", ["xlsx", "ods"])
def test_cell_comment_is_shown(shop: ImportingShop, extension: str) -> None:
    path = Path(__file__).with_name("workbooks") / f"comment.{extension}"
    outcome = runner.run_import(shop.execute, shop.context.data_dir, path, runner.ImportOptions("EUR"), bool)
    assert "per dozen" in str(outcome.questions[0])
    assert shop.get_listings()["A"]["price_minor"] == 400


def test_price_per_size_gives_variants(shop: ImportingShop) -> None:
    shop.import_text("Name,Price 250 g (CHF),Price 1 kg (CHF)\nTea,4,14\nRice,-,3\nTea,4,14\n", confirm=True)
    fields = ("price_minor", "currency", "unit", "variant_of")
    assert {sku: tuple(map(listing.get, fields)) for sku, listing in shop.get_listings().items()} == {
        "tea-250-g": (400, "CHF", "GRM", "tea"),
        "tea-1-kg": (1400, "CHF", "KGM", "tea"),
        "rice-1-kg": (300, "CHF", "KGM", "rice"),
    }
    with pytest.raises(UnknownColumnsError):
        shop.import_text("Name,250 g CHF,1 kg EUR\nTea,4,14\n")


def test_large_range_is_not_scanned_for_similar_skus(shop: ImportingShop, monkeypatch: pytest.MonkeyPatch) -> None:
    skus = ["00123", "äb-1", "7.0", "Maß_2", "1-11", *(f"X-{number}" for number in range(200))]
    shop.import_text("sku,title\n" + "".join(f"{sku},Jam\n" for sku in skus))
    monkeypatch.setattr(plan, "_ROWS_PER_SEEK", 3)
    monkeypatch.delattr(InventoryTable, "iter_published_keys")
    assert "affected: 5," in ask(shop, "sku,quantity\n123,1\nÄB 1,1\n7,1\nMASS2,1\n11-1,1\nx15,1\n")


def test_zero_price_needs_a_decision(shop: ImportingShop) -> None:
    assert not ask(shop, "sku,title,price\nZ,Saw,300\n")
    text = "sku,title,price\nZ,Saw,0\n"
    assert "price of 0" in ask(shop, text)
    shop.import_text(text, confirm=True)
    assert "price_minor" not in shop.get_listings()["Z"]
    assert "price of 0" in ask(shop, text + "Y,Axe,0.00\n")
    assert "free of charge" in str(shop.import_text(text, confirm=True, allow_free=True).questions[0])
    assert shop.get_listings()["Z"]["price_minor"] == 0


@pytest.mark.parametrize(
    ("old", "new", "is_similar"),
    [
        ("00123", "123", True),
        ("äb-1", "ÄB 1", True),
        ("7", "7.0", True),
        ("1-11", "11-1", False),
        ("A-1", "A\u20131", True),
        ("A 1", "A\xa01", True),
    ],
)
def test_similar_skus_need_a_decision(shop: ImportingShop, old: str, new: str, is_similar: bool) -> None:
    assert bool(shop.import_text(f"sku,title\n{old},Jam\n{new},Jam\n", dry_run=True).questions) == is_similar
    assert shop.import_text(f"sku,title\n{old},Jam\n{new},Jam\n{new},Jam\n").report.invalid == 1
    assert not ask(shop, f"sku,title\n{old},Jam\n")
    for text in (f"sku,quantity\n{new},0\n", f"sku,title\n{new},Jam\n"):
        assert ("nearly the same" in ask(shop, text)) == is_similar


def test_flaws_and_skipped_rows_are_explained(shop: ImportingShop) -> None:
    outcome = shop.import_text(f"sku,title,gtin,brand,published\nA,Tea,4.00638E+12,{'x' * 900},\nB,Jam,,,no\n")
    assert shop.get_listings() == {"A": {"title": "Tea"}}
    assert list(map(str, outcome.report.remarks)) == [
        "An invalid value for 'gtin' was left out. Rows: 1, starting at row 2.",
        "An invalid value for 'brand' was left out. Rows: 1, starting at row 2.",
        "Not published in the shop. Rows: 1, starting at row 3.",
    ]


def test_woocommerce_asks_about_what_it_cannot_keep(shop: ImportingShop) -> None:
    text = (
        "ID,Type,SKU,Name,Published,Regular price,Stock,Parent,Tax class,Attribute 1 name,Attribute 1 value(s)\n"
        '1,variable,T,Shirt,1,,2,,reduced-rate,Size,"S, M"\n2,variation,T-R,Shirt,1,20,parent,T,parent,Size,\n'
    )
    assert all(topic in ask(shop, text) for topic in ("share their stock", "choose 'Size'"))
    shop.import_text(text, confirm=True)
    assert shop.get_listings()["T-R"]["tax_class"] == "reduced-rate"


def test_tax_class_without_a_rate_is_pointed_out(shop: ImportingShop) -> None:
    text = "sku,title,price,tax_class,tax_percent\nA,Atlas,9,books,7\nB,Bible,9,books,\nC,Cup,9,,\n"
    [remark] = map(str, shop.import_text(text, confirm=True).report.remarks)
    assert "default tax rate does not apply" in remark
    assert remark.endswith("Rows: 1, starting at row 3.")


def test_till_exports() -> None:
    assert summarize_offers(rows := read_example("lightspeed.csv")) == {
        "SH-S": "1990 EUR, stock 4",
        "SH-M": "2190 EUR, stock 0",
        "SET": "3500 EUR, stock True",
        "CAP": "withdrawn",
    }
    assert listings_by_sku(rows)["SH-M"].items() >= {"title": "Shirt - M", "variant_of": "shirt"}.items()
    assert summarize_offers(read_example("lightspeed-r.csv")) == {
        "BELL": "850 EUR, stock 6",
        "210000000002": "500 EUR, stock 12",
    }
    assert summarize_offers(read_example("loyverse.csv")) == {
        "10001": "250 EUR gross 700bp, stock 12",
        "10002": "350 EUR gross 700bp, stock 0",
        "10003": "withdrawn",
    }


def test_square_variations_are_told_apart_by_token(tmp_path: Path) -> None:
    text = "Token,Item Name,Variation Name,SKU,Price\nAA,Tea,Small,T,2\nBB,Tea,Large,T,3\n"
    offers = summarize_offers(read_listings(write_file(tmp_path, "items.csv", text)))
    assert offers == {"T": "withdrawn", "t-aa": "200 EUR", "t-bb": "300 EUR"}


def test_datanorm_quantity_prices_become_tiers(shop: ImportingShop) -> None:
    text = "V;050;A;20260101;EUR;Example;\nA;N;F;Folie;;MTK;2;1;900;\n"
    assert "surcharges" in ask(shop, text + "Z;N;F;01;1;;;3;+;2;1;500;;1;50;499;\n")
    assert not ask(shop, text + "Z;N;F;01;1;;;1;+;2;1;700;;1;50;499;\nZ;N;F;02;1;;;1;+;2;100;60000;;1;500;99999998;\n")
    assert shop.get_listings()["F"]["price_tiers"] == [[50, 700], [500, 600]]


def test_shared_sku_skips_no_row(shop: ImportingShop) -> None:
    report = shop.import_text("Token,Item Name,Variation Name,SKU,Price\nAA,Tea,Small,T,2\nBB,Tea,Large,T,3\n").report
    assert (report.imported, report.skipped) == (2, 0)


def test_preview_shows_sales_tiers_and_tax_class(shop: ImportingShop) -> None:
    header = "sku,title,price,sale_price,sale_from,tax_class,price_tiers\n"
    outcome = shop.import_text(header + "A,Tea,10,7,,,\nB,Jam,10,,,reduced,5: 9\nC,Oil,10,7,2099-01-01,,", dry_run=True)
    tea, jam, oil = ("; ".join(map(str, sample.terms)) for sample in outcome.samples)
    assert tea.startswith("7.00 EUR for 1 pc.; sale price, instead of 10.00 EUR")
    assert "≥ 5: 9.00 EUR; tax class: reduced" in jam
    assert "sale" not in jam
    assert "sale price: 7.00 EUR (2099-01-01" in oil


@pytest.mark.parametrize(
    ("text", "question"),
    [
        ("sku,title,price,sale_price\nA,Tea,100,0.20", "90 %"),
        ("sku,title,price,price_tiers\nA,Tea,10,5: 0", "90 %"),
        ("sku,title,price,discount_percent,sale_from\nA,Tea,10,100,2099-01-01", "90 %"),
        ("id,title,availability,link,price,sale_price\nA,Tea,in stock,https://a.example/,50 EUR,1 EUR", "90 %"),
        ("sku,title,price,discount_percent\nA,Tea,100,0.2", "read as 0.2 %"),
    ],
)
def test_implausible_discount_needs_a_decision(shop: ImportingShop, text: str, question: str) -> None:
    assert question in ask(shop, text)


def test_vanished_note_is_confirmed(shop: ImportingShop) -> None:
    text = "sku;title;price\nB;Jam;4\n"
    shop.import_text("Prices in CHF\nsku;title;price\nA;Tea;4\n", confirm=True)
    assert "another mapping, currency" in ask(shop, text)
    shop.import_text(text, confirm=True)
    assert not ask(shop, text + "C;Oil;5\n")


def test_sheet_names_and_cover_sheets_are_notes(shop: ImportingShop, tmp_path: Path) -> None:
    def confirm(path: Path) -> str:
        outcome = runner.run_import(shop.execute, shop.context.data_dir, path, runner.ImportOptions("EUR"), bool)
        return " ".join(map(str, outcome.questions))

    path = tmp_path / "list.ods"
    header = ("sku", "title", "price")
    for name in ("CHF", "Netto", "Fruit", "All", "TOP", "Fishing nets"):
        questions = confirm(write_ods(path, [], **{name: [header, ("A", "Tea", "4")]}))
        assert (name in questions) == (name in ("CHF", "Netto"))
    for terms in ("Ceny s DPH", "Ceny bez DPH"):
        assert terms in confirm(write_ods(path, [header, ("A", "Tea", 4)], Info=[("Terms",), (terms,)]))


def test_malformed_tiers_are_an_invalid_row(shop: ImportingShop) -> None:
    text = '{"sku": "A", "listing": {"title": "Tea", "price_minor": 5, "currency": "EUR", "price_tiers": 3}}\n'
    assert "price_tiers" in str(shop.import_text(text, format_name="ndjson").report.bad_rows[0])


def test_unknown_unit_code_is_asked_about(shop: ImportingShop) -> None:
    text = '{"sku": "A", "listing": {"title": "Tea", "unit": "QQQ"}}\n'
    assert "unit 'QQQ' of 'A' is unknown" in str(shop.import_text(text, format_name="ndjson").questions[0])
    text += '{"sku": "B", "listing": {"title": "Jam", "unit": "QQR"}}\n'
    assert "QQQ, QQR" in str(shop.import_text(text, format_name="ndjson").questions[0])


def test_older_export_of_a_us_shop_keeps_its_gross_prices(shop: ImportingShop) -> None:
    shop.context.config = dataclasses.replace(shop.context.config, country="US")
    text = "sku,title,price,currency,tax_included,image_hashes\nA,Saw,10.00,EUR,,\nB,Axe,10.00,EUR,no,\n"
    assert "read as including tax" in ask(shop, text)
    shop.import_text(text, confirm=True)
    assert [listing["tax_included"] for listing in shop.get_listings().values()] == [True, False]


@pytest.mark.parametrize(("format_name", "basis"), [("ndjson", "including"), ("ubl", "excluding")])
def test_us_shop_is_asked_about_an_export_with_unmarked_gross_prices(
    shop: ImportingShop, tmp_path: Path, format_name: str, basis: str
) -> None:
    shop.import_text("sku,title,price\nA,Saw,10.00\n", confirm=True)
    path = tmp_path / "export"
    shop.execute(ExportInventory(str(path), format_name))
    shop.context.config = dataclasses.replace(shop.context.config, country="US")
    assert f"read as {basis} tax" in ask(shop, path.read_text())


def test_ubl_export_takes_out_the_default_tax(shop: ImportingShop, tmp_path: Path) -> None:
    shop.import_text("sku,title,price\nA,Saw,11.90\n", confirm=True)
    shop.execute(SetInvoiceSettings(default_tax_rate="19"))
    shop.execute(ExportInventory(str(tmp_path / "export"), "ubl"))
    assert ">10.00</cbc:PriceAmount>" in (tmp_path / "export").read_text()


@pytest.mark.parametrize("name", ["google-tsv", "dfc"])
def test_advertised_price_has_the_default_tax_and_is_never_rounded(
    shop: ImportingShop, tmp_path: Path, name: str
) -> None:
    shop.execute(SetInvoiceSettings(default_tax_rate="19"))
    net = {"title": "Saw", "price_minor": 1_000, "currency": "EUR", "tax_included": False}
    shop.execute(AddListing("saw", net))
    shop.execute(AddListing("oats", net | {"title": "Oats", "price_minor": 240, "base_quantity": 1_000}))
    result = shop.execute(ExportInventory(str(tmp_path / "export"), name))
    text = (tmp_path / "export").read_text()
    assert ("11.9" in text, "Oats" in text, result.omitted_skus) == (True, False, ["oats"])


@pytest.mark.parametrize("unit", ["C", "M", "/C", "per 100"])
def test_unit_that_may_be_a_price_basis_is_questioned(unit: str) -> None:
    context = ReadContext(currency="CAD", country="CA")
    cells = {"sku": "S1", "title": "Lag screw", "price": "52", "unit": unit}
    parser = ProductRowParser(RowRules(is_mapped=True, is_export=False), {name: name for name in cells}, context, ".")
    parser.parse(TableRow(2, 2, cells | {"unit": "m"}))
    assert not context.doubts
    parser.parse(TableRow(3, 3, cells))
    assert "per hundred" in str(*context.doubts.values())


@pytest.mark.parametrize(
    ("price", "decimal", "price_minor", "is_questioned"),
    [
        ("2.450 €", ".", 245, True),
        ("1.200", ".", 120, True),
        ("1,200", ",", 120, True),
        ("1.200", ",", 120_000, False),
        ("1.200,-", ".", 120_000, False),
        ("0.450", ".", 45, False),
        ("2.45", ".", 245, False),
    ],
)
def test_price_that_may_mean_thousands_is_questioned(
    price: str, decimal: str, price_minor: int, is_questioned: bool
) -> None:
    context = ReadContext(currency="EUR", country="DE")
    cells = {"sku": "S1", "title": "Shredder", "price": price}
    parser = ProductRowParser(RowRules(is_export=False), {name: name for name in cells}, context, decimal)
    row = parser.parse(TableRow(2, 2, cells))
    assert isinstance(row, ImportedListing)
    assert (row.listing["price_minor"], "thousands" in context.doubts) == (price_minor, is_questioned)
