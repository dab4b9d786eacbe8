"""Correcting a product table, and reusing the corrections."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import TranslatableError
from coopnode.shop.imports import runner
from coopnode.shop.imports.grid.targets import UNIT
from coopnode.shop.imports.grid.views import GridView
from coopnode.shop.imports.product_grid import ProductTarget
from tests.shop.imports.importing_shop import ImportingShop
from tests.support.grids import GridSession
from tests.support.members import InMemoryCoop
from tests.support.spreadsheets import edit_ods, write_ods

OPTIONS = runner.ImportOptions("EUR")
WINES = "Item,Price,Note\nWine,4.50,glass\nWine,19.00,bottle"


def upload(directory: Path, content: bytes) -> GridSession:
    data_dir = DataDirectory(directory)
    return GridSession(data_dir, ProductTarget(data_dir, OPTIONS, "DE", 0), content)


def list_offers(view: GridView) -> list[str]:
    assert (view.problem, view.groups) == (None, [])
    outcomes = (outcome for row in view.rows for outcome in row.outcomes if outcome.status == "ready")
    return [" ".join([outcome.title, *map(str, outcome.details)]).replace(" for 1 pc.", "") for outcome in outcomes]


@pytest.mark.parametrize(
    ("text", "form", "offers"),
    [
        ("Name;Prix TTC €\nGlue;6,40", {"setting-currency": "CHF", "setting-tax": "net"}, ["Glue 6.40 CHF plus tax"]),
        ("Name;Price\nSaw;1.250", {"setting-decimal": ","}, ["Saw 1250.00 EUR"]),
        ("Name;Price\nTea;€12,50 incl. btw", {"step": "replace", "column": "1", "old": " i*"}, ["Tea 12.50 EUR"]),
        ("Name,Price\nTea,2,50", {"step": "edit", "rows": "2", "column": "1", "text": "2,50"}, ["Tea 2.50 EUR"]),
        ("Name,Price\nTea,2\nJam,", {"step": "fill", "column": "1"}, ["Tea 2.00 EUR", "Jam 2.00 EUR"]),
        ("Name,Origin,\nTea,India,2", {"column-2": "price"}, ["Tea 2.00 EUR"]),
        ("Farm,Lane,Town\nName,Price,\nTea,2,", {"header_row": "2"}, ["Tea 2.00 EUR"]),
        ("Name,Price,,\nTea,2,, ", {}, ["Tea 2.00 EUR"]),
        (
            "Name;Price\nTea;€2,50 Incl. btw\nJam;3/kg + VAT",
            {},
            ["Tea 2.50 EUR including tax", "Jam 3.00 EUR for 1 kg plus tax"],
        ),
        ("Name;Price\nTea;10  000fCFA", {"setting-currency": "XAF"}, ["Tea 10000 XAF"]),
        ("Name;Price\nTea;Q14.05\nJam;q.3.50", {"setting-currency": "GTQ"}, ["Tea 14.05 GTQ", "Jam 3.50 GTQ"]),
        (
            "Name;Price\nOil;5\nSalt;550.0 грн\\кг",
            {"setting-currency": "UAH", "setting-unit": "l"},
            ["Oil 5.00 UAH for 1 l", "Salt 550.00 UAH for 1 kg"],
        ),
        (
            "Name,Price,Note\nTea,2,a\nTea,2,b\nTea,3,c",
            {"step": "keep"},
            ["Tea 2.00 EUR", "Tea 2.00 EUR", "Tea 3.00 EUR"],
        ),
        ("Name,Price,Curr.\nTea,2,PLN", {}, ["Tea 2.00 PLN"]),
        (
            "Name,Price,A,B\nTea,2,red,big",
            {"step": "join", "column": "0", "other-2": "1", "other-3": "1"},
            ["Tea, red, big 2.00 EUR"],
        ),
        (
            "Name,Price,,\nTea,2,50,\nJam,,3,9\nOil,,,4",
            {"step": "fill_from", "column": "1", "other-2": "1", "other-3": "1"},
            ["Tea 2.00 EUR", "Jam 3.00 EUR", "Oil 4.00 EUR"],
        ),
        (WINES, {"step": "keep"}, ["Wine 4.50 EUR", "Wine 19.00 EUR"]),
        (WINES, {"step": "skip", "rows": "2"}, ["Wine 19.00 EUR"]),
        (WINES, {"step": "join", "column": "0", "other-2": "1"}, ["Wine, glass 4.50 EUR", "Wine, bottle 19.00 EUR"]),
        (
            "Name,Price\nTea,2TL\nJam,3 Tl",
            {"step": "replace", "column": "1", "old": "tl"},
            ["Tea 2.00 EUR", "Jam 3.00 EUR"],
        ),
    ],
)
def test_correction_changes_the_result(tmp_path: Path, text: str, form: dict[str, str], offers: list[str]) -> None:
    assert list_offers(upload(tmp_path, text.encode()).correct(form)) == offers


def test_order_form_that_names_each_product_once_takes_two_steps(tmp_path: Path) -> None:
    grid = upload(tmp_path, b"Produits;Contenants;Prix TTC\nVin;Bouteille;8,00\n;Carton;45,00\nHuile;Bidon;14,00")
    grid.correct({"step": "fill", "column": "0"})
    view = grid.correct({"step": "join", "column": "0", "other-1": "1"})
    offers = [offer.partition(" EUR")[0] for offer in list_offers(view)]
    assert offers == ["Vin, Bouteille 8.00", "Vin, Carton 45.00", "Huile, Bidon 14.00"]


@pytest.mark.parametrize("detail", ["Bidon 5 l", "Bidon 1 l"])
def test_rows_without_a_name_continue_the_product_above_if_a_column_tells_them_apart(
    tmp_path: Path, detail: str
) -> None:
    rows = f"Vin;Sec;Bouteille 75 cl;8,00\n;;Carton de 6;45,00\nHuile;Vierge;Bidon 1 l;14,00\n;;{detail};62,00"
    view = upload(tmp_path, f"Produits;Notes;Contenants;Prix TTC\n{rows}".encode()).correct({})
    if detail == "Bidon 1 l":
        assert [group.example.column for group in view.groups] == ["produits"]
    else:
        assert [offer.partition(" EUR")[0] for offer in list_offers(view)[1::2]] == [
            "Vin, Carton de 6 45.00",
            "Huile, Bidon 5 l 62.00",
        ]


def test_sheet_can_be_chosen(tmp_path: Path) -> None:
    path = write_ods(tmp_path / "list.ods", [("sku", "title"), ("A", "Tea")], Jams=[("Name", "Price"), ("Plum", 3)])
    assert list_offers(upload(tmp_path, path.read_bytes()).correct({"sheet": "Jams"})) == ["Plum 3.00 EUR"]


def test_code_page_can_be_chosen(tmp_path: Path) -> None:
    grid = upload(tmp_path, "Name,Price\nMüsli,3".encode("cp850"))
    assert list_offers(grid.correct({"setting-code_page": "cp850"})) == ["Müsli 3.00 EUR"]


def test_invalid_forms_change_nothing(tmp_path: Path) -> None:
    grid = upload(tmp_path, WINES.encode())
    for form in (
        {"file": "older", "step": "keep"},
        {"step": "fill", "column": "3"},
        {"step": "skip", "rows": "9"},
        {"step": "skip", "cause": "other"},
        {"step": "cells", "column": "1", "old-0": "4.50"},
        {"step": "join", "column": "0", "other-0": "1"},
        {"remove": "0"},
        {"column-0": "color"},
        {"setting-currency": "<b>"},
        {"sheet": "Other"},
    ):
        with pytest.raises(TranslatableError):
            grid.correct(form)
    assert [str(group.example.cause) for group in grid.correct({}).groups] == ["has the same name as row 2"]


def test_recipe_is_reused_while_it_fits(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    data_dir = shop.context.data_dir
    grid = upload(data_dir.path, b"Name,Price,Stock\nTea,4.2O,5\nJam,3,1\n")
    grid.correct({"setting-currency": "CHF", "step": "edit", "rows": "2", "column": "1", "text": "4.20"})
    runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: False, table=grid.draft.table)
    # Version 0.3 would apply the fields without the corrections if it recognized the header.
    assert json.loads(data_dir.columns.read_text())[0].keys() > {"name", "price", "stock"}

    assert shop.import_text("Name,Price,Stock\nJam,3.10,1\nTea,4.2O,4\n").is_imported
    for text, question in (
        ("Name,Price,Stock\nTea,4.50,4\n", "no longer fits the file: Set 'price'"),
        ("Name,Price,Stock,Brand\nOil,9,4,Olea\n", "these columns differ: brand"),
    ):
        assert question in str(shop.import_text(text).questions[0])
    assert [(item["price_minor"], item["currency"]) for item in shop.get_listings().values()] == [
        (310, "CHF"),
        (420, "CHF"),
    ]


def test_kept_duplicates_do_not_swap_prices_unnoticed(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    data_dir = shop.context.data_dir
    grid = upload(data_dir.path, b"Name,Price\nLid,14\nLid,11\nCup,3\n")
    grid.correct({"step": "keep"})
    runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: False, table=grid.draft.table)
    for rows in ("Lid,11", "Lid,11\nLid,14", "Lid,14\nLid,12\nLid,11"):
        assert "only its position" in str(shop.import_text(f"Name,Price\n{rows}\n").questions[0])
    assert shop.import_text("Name,Price\nCup,4\nLid,14\nLid,11\n").is_imported


def test_second_list_with_the_same_numbers_asks_before_replacing_products(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    assert shop.import_text("sku,title,price\n1,Tea 250 g,3\n").is_imported
    (question,) = shop.import_text("sku,title,price\n1,Honey 250 g,4\n").questions
    assert "from Tea 250 g to Honey 250 g" in str(question)
    assert shop.import_text("sku,title,price\n1,Black tea,4\n").is_imported
    assert "the same product?" in str(shop.import_text("sku,title,price\n1,Black tea+,5\n").questions[0])


def test_fractions_of_a_cent_can_be_kept_and_can_end(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    data_dir = shop.context.data_dir
    grid = upload(data_dir.path, b"Name,Price\nScrew,0.0259\nSaw,12.50\n")
    setting = grid.correct({}).findings.settings[-1]
    assert (setting.name, setting.label.values) == ("fractions", {"price": "0.0259"})
    assert list_offers(grid.correct({"setting-fractions": "keep"})) == ["Screw 2.59 EUR per 100", "Saw 12.50 EUR"]
    runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: False, table=grid.draft.table)
    assert shop.import_text("Name,Price\nScrew,0.03\n").is_imported
    screw = shop.get_listings()["screw"]
    assert (screw["price_minor"], screw.get("base_quantity")) == (3, None)


def test_skipped_heading_hides_no_product_of_the_table_beside_it(tmp_path: Path) -> None:
    grid = upload(tmp_path, b"Name,Price,Other,Cost\nTEAS,,Jam,3\nMint,2,Oil,9\n")
    grid.correct({"step": "skip", "rows": "2"})
    assert list_offers(grid.correct({"column-2": "title", "column-3": "price"})) == ["Jam 3.00 EUR", "Oil 9.00 EUR"]


def test_fraction_is_no_price_per_unit(tmp_path: Path) -> None:
    view = upload(tmp_path, b"Name,Price\nResistor,1/4 W\nTea,3/100 g\n").correct({})
    assert [group.example.number for group in view.groups] == [2]


@pytest.mark.parametrize(
    ("text", "forms", "prices"),
    [
        (
            "Name,Price,Note,,Name,Note,Price,Name,Price\nTea,2,,,Jam,7,x3,Oil,9\n",
            [{"second_table": "4"}, {"step": "edit", "rows": "10000002", "column": "1", "text": "3"}],
            {"Tea": 200, "Jam": 300, "Oil": 900},
        ),
        (
            "Name,Hot,,Iced\n,Small,Large,Small\nTea,2,3,N/A\nMate,-,4,5\n",
            [{"header_row": "1+2"}, {"column-1": "matrix"}],
            {"Tea - Hot Small": 200, "Tea - Hot Large": 300, "Mate - Hot Large": 400, "Mate - Iced Small": 500},
        ),
        ("Name,Tin 50 g,Bag 50 g\nTea,3,2\n", [], {"Tea - Tin 50 g": 300, "Tea - Bag 50 g": 200}),
        (
            "Name, kind, size;Price\nTea, green, big;2\n",
            [{"delimiter": "semicolon"}, {"column-0": "title"}],
            {"Tea, green, big": 200},
        ),
        ("Name,Price\nCase 24,2\nCase 24+,3\n", [], {"Case 24": 200, "Case 24+": 300}),
    ],
)
def test_shape_is_chosen_once(
    net: InMemoryCoop, text: str, forms: list[dict[str, str]], prices: dict[str, int]
) -> None:
    shop = ImportingShop(net)
    data_dir = shop.context.data_dir
    grid = upload(data_dir.path, text.encode())
    for form in forms:
        grid.correct(form)
    offers = list_offers(grid.correct({}))
    runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: False, table=grid.draft.table)
    assert shop.import_text(text).is_imported
    assert {item["title"]: item["price_minor"] for item in shop.get_listings().values()} == prices
    assert list_offers(upload(data_dir.path, text.encode()).correct({})) == offers


def test_refused_cell_of_a_matrix_is_marked(tmp_path: Path) -> None:
    view = upload(tmp_path, b"Name,50 g,90 g\nTea,2,3\nMate,4,5 or 6\n").correct({})
    assert [group.faulty_cell for group in view.groups] == ["5 or 6"]


def test_repeats_conflicts_and_other_barcodes_are_told_apart(tmp_path: Path) -> None:
    rows = ["8682035083337,5,a", "8682035081357,4,b", "8682035081357,4,c", "8682035083337,6,d"]
    grid = upload(tmp_path, "\nBrush,".join(["Name,EAN,Price,Note", *rows]).encode())
    assert [(group.numbers, group.example.is_repeat) for group in grid.correct({}).groups] == [
        ([4], True),
        ([5], False),
    ]
    grid.correct({"step": "keep"})
    assert list_offers(grid.correct({"step": "skip_repeats"})) == ["Brush 5.00 EUR", "Brush 4.00 EUR", "Brush 6.00 EUR"]


def test_every_offered_unit_is_understood(tmp_path: Path) -> None:
    grid = upload(tmp_path, b"Name,Price\nTea,2\n")
    for unit in UNIT.options:
        (outcome,) = grid.correct({"setting-unit": unit}).rows[0].outcomes
        assert len(list(outcome.details)) == 1, unit  # An unknown one would follow the price as a text.


@pytest.mark.parametrize(
    ("price", "currency"), [("Q.50", "GTQ"), ("5k", "ZMW"), ("Q5", "EUR"), ("5 not incl. VAT", "EUR")]
)
def test_unclear_price_is_refused(tmp_path: Path, price: str, currency: str) -> None:
    view = upload(tmp_path, f"Name,Price\nTea,{price}\n".encode()).correct({"setting-currency": currency})
    assert view.counts == {"refused": 1}


def test_invalid_barcodes_and_backorders_are_reported(tmp_path: Path) -> None:
    header = b"Handle,Title,Variant Price,Variant Barcode,Variant Inventory Qty,Variant Inventory Policy\n"
    backorder, barcode = upload(tmp_path, header + b"tea,Tea,2,123,5,continue\n").correct({}).findings.notes
    assert "sales stop" in str(backorder)
    assert "not a valid GTIN" in str(barcode)


def test_values_cast_doubt_on_a_heading(tmp_path: Path) -> None:
    view = upload(tmp_path, b"Name,Price,ImgUrl,En stock ?\nTea,2,https://a.example/t.jpg,1\n").correct({})
    assert view.doubts == {"imgurl": "image_urls", "en stock ?": "available"}


def test_woocommerce_variation_needs_no_id(tmp_path: Path) -> None:
    header = b"Type,SKU,Name,Published,Regular price,Parent,Attribute 1 name,Attribute 1 value(s)\n"
    grid = upload(tmp_path, header + b"variable,C,Cap,1,5,,Size,S\nvariation,,Cap S,1,5,C,Size,S\n")
    assert list_offers(grid.correct({})) == ["Cap - S 5.00 EUR"]
    assert "only group variants" in str(grid.correct({"own_fields": "1"}).findings.questions[-1])


def test_name_of_a_group_is_doubted_and_not_filled_down(tmp_path: Path) -> None:
    grid = upload(tmp_path, b"SKU,NOM_GRU,DESCRIP,Precio\nA,Pipes,Long pipe,2\nB,Pipes,Bent pipe,3\nC,,Hook,4\n")
    view = grid.correct({})
    assert view.doubts == {"nom_gru": "title", "descrip": "title"}
    assert [group.numbers for group in view.groups] == [[4]]
    assert grid.correct({"step": "join", "column": "1", "other-2": "1"}).list_joined(1) == [1, 2]


def test_refused_values_are_replaced_whole_and_at_once(tmp_path: Path) -> None:
    grid = upload(tmp_path, b"Name,Price\nTea,5K\nJam,5k\nOil,2 mil\nSalt,1.5K\n")
    assert [group.values for group in grid.correct({}).groups] == [["5K", "2 mil", "1.5K"]]
    texts = {"old-0": "5K", "new-0": "5000", "old-1": "2 mil", "new-1": "2000", "old-2": "1.5K", "new-2": ""}
    view = grid.correct({"step": "cells", "column": "1", **texts})
    assert [row.cells[1] for row in view.rows] == ["5000", "5000", "2000"]
    assert [group.values for group in view.groups] == [["1.5K"]]


def test_all_headings_are_skipped_without_the_prices_on_request(tmp_path: Path) -> None:
    headings = "".join(f"H{number},Group {number},\n" for number in range(1_200))
    grid = upload(tmp_path, f"Item code,Name,Price\nA,Tea,2\nB,Jam,3\nC,Oil,ask\n{headings}".encode())
    empty, _ = grid.correct({}).groups
    view = grid.correct({"step": "skip", "column": "2", "cause": empty.example.cause_key})
    assert [group.numbers for group in view.groups] == [[4]]
    assert "(1,200)" in str(view.steps[0])


def test_unnamed_column_may_have_its_first_value_late(tmp_path: Path) -> None:
    rows = "".join(f"Tea {number},2,\n" for number in range(250))
    view = upload(tmp_path, f"Name,Price,\n{rows}Jam,3,new\n".encode()).correct({})
    assert (view.header[-1], view.counts) == ("#3", {"ready": 251})


def test_price_per_milliliter_and_possible_heading_are_doubted(tmp_path: Path) -> None:
    view = upload(tmp_path, b"Item code,Name,Price,Unit\nA,Trim,19,ml\nB,Saffron,9,1 g\nH,Tools,,\n").correct({})
    assert [(group.numbers, group.values) for group in view.groups] == [([2], ["ml"]), ([4], [])]
    assert "1, such as 'Tools'" in str(view.findings.questions[0])


def test_sheet_needs_no_name(tmp_path: Path) -> None:
    path = write_ods(tmp_path / "list.ods", [("Name", "Price"), ("Tea", 2)], Jams=[("Name", "Price"), ("Plum", 3)])
    edit_ods(path, ' table:name="Sheet1"', "")
    assert list_offers(upload(tmp_path, path.read_bytes()).correct({})) == ["Tea 2.00 EUR", "Plum 3.00 EUR"]


@pytest.mark.parametrize("part", ["rows", "columns", "sheets"])
def test_hidden_parts_are_counted_and_included_until_undone(net: InMemoryCoop, tmp_path: Path, part: str) -> None:
    header = ("Stock", "Name", "Price")
    path = write_ods(tmp_path / "list.ods", [header, (5, "Tea", 2)], Jams=[header, (6, "Plum", 3)])
    if part == "rows":
        edit_ods(path, "<table:table-row>", '<table:table-row table:visibility="collapse">')
    elif part == "columns":
        for start in ('"Sheet1">', '"Jams">'):
            edit_ods(path, start, f'{start}<table:table-column table:visibility="collapse"/>')
    else:
        style = '<style:style xmlns:style="s" style:name="h"><style:table-properties table:display="false"/>'
        edit_ods(path, "<office:body>", f"{style}</style:style><office:body>")
        edit_ods(path, '"Jams"', '"Jams" table:style-name="h"')
    shop = ImportingShop(net)
    data_dir = shop.context.data_dir
    grid = upload(data_dir.path, path.read_bytes())
    view = grid.correct({})
    assert view.table.source.count_hidden() == {part: 2 if part == "columns" else 1}
    for offers in (["Tea 2.00 EUR stock: 5", "Plum 3.00 EUR stock: 6"], list_offers(view)):
        grid.correct({"toggle_hidden": part})
        runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: True, table=grid.draft.table)
        assert runner.run_import(shop.execute, data_dir, path, OPTIONS, lambda _: False).is_imported
        grid = upload(data_dir.path, path.read_bytes())
        assert list_offers(grid.correct({})) == offers


def test_tables_below_each_other_are_imported_in_turn(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    data_dir = shop.context.data_dir
    text = "Name,Small,Large\nBed,200,300\n" + "\n" * 250 + "Chests,Width,Price\nOak,90,150\n"
    grid = upload(data_dir.path, text.encode())
    (group,) = grid.correct({"column-1": "matrix"}).groups
    assert (group.numbers, group.example.other_header) == ([253, 254], 253)
    assert grid.correct({"step": "skip", "rows": "253"}).counts == {"ready": 2, "refused": 1}
    grid.correct({"remove": "0", "step": "end", "last_row": "2"})
    runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: False, table=grid.draft.table)

    grid = upload(data_dir.path, text.encode())
    assert 253 in grid.correct({}).first_rows
    grid.correct({"header_row": "253"})
    runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: False, table=grid.draft.table)
    assert shop.import_text(text.replace("300\n", "300\nCot,80,\n")).is_imported
    prices = {sku: item["price_minor"] // 100 for sku, item in shop.get_listings().items()}
    assert prices == {"bed-small": 200, "bed-large": 300, "cot-small": 80, "oak": 150}


@pytest.mark.parametrize(("row", "headers"), [("Oil,ask,4", []), ("Jams,Price,Stock", []), ("Jams,Stock,Price", [3])])
def test_only_a_different_header_needs_a_decision(tmp_path: Path, row: str, headers: list[int]) -> None:
    grid = upload(tmp_path, f"Name,Price,Stock\nTea,2,5\n{row}\nPlum,3,6\n".encode())
    assert grid.correct({}).findings.other_headers == headers
    assert grid.correct({"step": "continue", "headings": "Stock · Price"}).counts["ready"] == 2


def test_table_asks_before_it_affects_another(tmp_path: Path) -> None:
    data_dir = DataDirectory(tmp_path)
    target = ProductTarget(data_dir, runner.ImportOptions("EUR", is_complete=True), "DE", 0)
    grid = GridSession(data_dir, target, b"Name,Price\nTea,2\n\nBulk,Per case\nTea,20\n")
    withdrawal, namesake = grid.correct({"step": "end", "last_row": "2"}).findings.questions
    assert "would be withdrawn" in str(withdrawal)
    assert "'Tea' is also in another table" in str(namesake)


def test_products_with_one_sku_keep_their_identity(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    data_dir = shop.context.data_dir
    header = "sku,title,brand,price\n"
    grid = upload(data_dir.path, f"{header}1,Sofa,A,9\n1,Chair,A,4\n1,Chair,B,5\n".encode())
    grid.correct({"step": "keep"})
    runner.run_import(shop.execute, data_dir, grid.draft.file, OPTIONS, lambda _: False, table=grid.draft.table)
    listings = shop.get_listings()
    assert len(listings) == 3
    for rows in ("1,Chair,B,6\n1,Chair,A,4\n", "1,Chair,B,5\n"):
        assert shop.import_text(header + rows).is_imported
    assert shop.get_listings() == listings


def test_availability_is_found_by_its_values(tmp_path: Path) -> None:
    view = upload(tmp_path, b"Name,Price,X\nTea,2,InStock\nJam,3,https://schema.org/OutOfStock\n").correct({})
    assert list_offers(view) == ["Tea 2.00 EUR In stock", "Jam 3.00 EUR Sold out"]


@pytest.mark.parametrize("header_row", ["1", "2", "1+2"])
def test_repeated_header_of_two_lines_continues_the_table(tmp_path: Path, header_row: str) -> None:
    header = "No,Name,Price\npos,,retail\n"
    text = f"{header}1,Tea,2\n{header}2,Jam,3\n{header.replace('retail', 'trade')}3,Oil,4\n"
    grid = upload(tmp_path, text.encode())
    grid.correct({"header_row": header_row})
    view = grid.correct({"column-1": "title", "column-2": "price"})
    statuses = {row.number: row.outcomes[0].status for row in view.rows}
    assert statuses.items() >= {3: "ready", 4: "skipped", 5: "skipped", 6: "ready"}.items()
    assert view.findings.other_headers[-1] == 8


def test_skipping_a_group_skips_copies_of_its_rows(tmp_path: Path) -> None:
    grid = upload(tmp_path, b"Name,Price,Note\nTea,2,\n,3,a\nJam,4,\n,3,a\n")
    (group,) = grid.correct({}).groups
    view = grid.correct({"step": "skip", "cause": group.example.cause_key})
    assert list_offers(view) == ["Tea 2.00 EUR", "Jam 4.00 EUR"]


def test_columns_are_added_up_once(tmp_path: Path) -> None:
    rows = "Tea;2;60;40\nJam;2;;3\nOil;2;1,5;0,125\nRye;2;-2;5\nOat;2;;\nFig;2;4;many\nNut;2;1.200;1\n"
    grid = upload(tmp_path, f"Name;Price;North;South\n{rows}".encode())
    form = {"column-2": "quantity", "step": "add", "column": "2", "other-3": "1"}
    grid.correct(form)
    assert [group.numbers for group in grid.correct(form).groups] == [[7, 8]]
    offers = list_offers(grid.correct({"step": "skip", "rows": "7", "setting-decimal": ","}))
    assert [offer.partition("stock: ")[2] for offer in offers] == ["100", "3", "1.625", "3", "", "1201"]


@pytest.mark.parametrize("extension", ["xlsx", "xls", "ods"])
def test_marked_products_are_grouped_by_their_style(tmp_path: Path, extension: str) -> None:
    # Rows 3 and 4 are gray, 6 is yellow, 8 is struck through and 9 is white. The second sheet is banded.
    grid = upload(tmp_path, (Path(__file__).parent / "workbooks" / f"marked.{extension}").read_bytes())
    groups = grid.correct({}).groups
    assert [group.numbers for group in groups] == [[3, 4], [6], [8]]
    assert "struck through" in str(groups[2].example.cause)
    assert grid.correct({"step": "skip", "cause": groups[0].example.cause_key}).counts == {"ready": 12, "doubtful": 2}


@pytest.mark.parametrize(
    ("column", "cell", "quantity", "outcome"),
    [
        ("Discontinued", "yes", "3", {"ready": 1}),
        ("Status", "Discontinued", "3", {"ready": 1}),
        ("Discontinued", "yes", "0", {"skipped": 1}),
        ("Discontinued", "yes", "", {"skipped": 1}),
        ("Archived", "yes", "3", {"skipped": 1}),
    ],
)
def test_discontinued_product_sells_until_none_is_left(
    tmp_path: Path, column: str, cell: str, quantity: str, outcome: dict[str, int]
) -> None:
    content = f"SKU,Name,Price,Quantity,{column}\ntea,Tea,2,{quantity},{cell}\n"
    assert upload(tmp_path, content.encode()).correct({}).counts == outcome
