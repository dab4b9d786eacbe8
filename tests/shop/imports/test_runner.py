"""Tests for whole imports: partial files, withdrawal, questions, interruptions and undo."""

from __future__ import annotations

import random
from functools import partial
from typing import Any

import pytest

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.common.rpc import RpcRequest
from coopnode.node.inventory import periodic_tasks
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.node.inventory.rpc_schemas import ChangeStock, GetInventoryItem, StockChange, UpdateProducts
from coopnode.node.state.own_records import rebuild_inventory_index
from coopnode.node.state.publisher import HaltReason
from coopnode.node.storage import StorageError
from coopnode.node.storage.tables.pending_edits import EditBlock
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import journal, plan, runner
from coopnode.shop.imports.models import ImportedListing, WithdrawnRow
from coopnode.shop.imports.rpc_schemas import AddImportRows, CommitImport, ContinueImport, PrepareImport
from tests.shop.imports.importing_shop import ImportingShop
from tests.support.members import InMemoryCoop

pytestmark = pytest.mark.quick


BASE = """sku,title,price,quantity,description,gtin,tax_percent,tax_included,unit,pack
A1,Oat flakes,2.40,10,Rolled fine,4006381333931,7,no,g,500
A2,Rye flour,1.90,5,Stone ground,,7,no,kg,2
"""
COLUMNS: dict[str, dict[str, dict[str, Any]]] = {
    "title": {"Barley": {"title": "Barley"}, "Spelt": {"title": "Spelt"}},
    "price": {"2.60": {"price_minor": 260}, "1.75": {"price_minor": 175}},
    "description": {"Coarse": {"text": "Coarse"}, "Organic": {"text": "Organic"}},
    "brand": {"Mill": {"brand": "Mill"}, "Farm": {"brand": "Farm"}},
    "category": {"Food > Grain": {"category": ["Food", "Grain"]}},
    "tax_percent": {"19": {"tax_bp": 1_900}, "0": {"tax_bp": 0}},
    "gtin": {"96385074": {"gtin": "96385074"}},
    "weight_g": {"520": {"weight_g": 520}},
    "quantity": {"0": {}, "3": {}, "40": {}},
}
"""Column -> cell -> the listing fields that it states."""


class CrashError(BaseException):
    """Ends the importing process without any cleanup."""


@pytest.fixture
def shop(net: InMemoryCoop) -> ImportingShop:
    shop = ImportingShop(net)
    assert shop.import_text(BASE).is_imported
    return shop


def sell(shop: ImportingShop, sku: str, quantity: int) -> None:
    shop.execute(ChangeStock([StockChange(sku, delta_milli=-1_000 * quantity)]))


def make_range(count: int, price: str = "2.00", quantity: int = 9) -> str:
    return "sku,title,price,quantity\n" + "".join(f"N{n},Nail {n},{price},{quantity}\n" for n in range(count))


# Partial files and withdrawal


def test_partial_file_changes_only_its_fields_and_undo_restores_them(shop: ImportingShop) -> None:
    rng = random.Random(1)
    for _ in range(60):
        before = shop.get_listings(), shop.get_stock()
        listings = shop.get_listings()
        stock = shop.get_stock()
        columns = list(dict.fromkeys(["title", *rng.sample(sorted(COLUMNS), rng.randint(1, 4))]))
        lines = [",".join(["sku", *columns])]
        for sku in rng.sample(["A1", "A2"], rng.randint(1, 2)):
            cells = {name: rng.choice([*COLUMNS[name], *([""] * (name != "title"))]) for name in columns}
            lines.append(",".join([sku, *cells.values()]))
            for name, cell in cells.items():
                listings[sku] |= COLUMNS[name].get(cell, {})
            stock[sku] = int(cells.get("quantity") or stock[sku])
        assert shop.import_text("\n".join(lines) + "\n", confirm=True).is_imported
        assert (shop.get_listings(), shop.get_stock()) == (listings, stock), lines
        if (listings, stock) != before and rng.random() < 0.3:
            runner.undo_import(shop.execute)
            assert (shop.get_listings(), shop.get_stock()) == before, lines


def test_row_without_title_updates_but_never_creates(shop: ImportingShop) -> None:
    expected = shop.get_listings()
    price = ListingRecord(price_minor=260, currency="EUR")
    expected["A1"] |= price
    preview = shop.import_rows(ImportedListing("A1", price), ImportedListing("B7", price))
    assert (preview.changed, preview.new, preview.unknown_examples) == (1, 0, ["B7"])
    assert shop.get_listings() == expected


def test_complete_fields_are_removed_if_absent(shop: ImportingShop) -> None:
    shop.import_rows(ImportedListing("A1", {}, complete_fields=PRICE_FIELDS | {"text"}))
    assert shop.get_listings()["A1"].keys() == {"title", "gtin", "tax_bp", "unit", "pack_milli"}


def test_dependent_fields_go_with_the_unit_or_currency(shop: ImportingShop) -> None:
    shop.import_rows(ImportedListing("A1", {"price_minor": 240, "currency": "EUR", "price_tiers": [[10, 220]]}))
    shop.import_rows(ImportedListing("A1", {"unit": "KGM", "price_minor": 400, "currency": "JPY"}))
    assert shop.get_listings()["A1"].keys().isdisjoint({"pack_milli", "price_tiers"})


def test_withdrawn_product_returns_with_a_full_row_but_not_with_a_count(shop: ImportingShop) -> None:
    listings = shop.get_listings()
    preview = shop.import_rows(*(WithdrawnRow(2, Message("hidden"), sku=sku) for sku in ("A1", "unknown")))
    assert (preview.withdrawn, preview.unknown_skus, list(shop.get_listings())) == (1, 0, ["A2"])
    shop.import_text("sku,name,quantity\nA1,Oat flakes,7\n")
    assert list(shop.get_listings()) == ["A2"]
    shop.import_text("sku,name,price\nA1,Oat flakes,2.40\n")
    assert (shop.get_listings(), shop.get_stock()["A1"]) == (listings, 7)


def test_import_does_not_publish_what_the_seller_unpublished(shop: ImportingShop) -> None:
    shop.execute(UpdateProducts(["A1"], "unpublish"))
    shop.import_rows(WithdrawnRow(2, Message("hidden"), sku="A1"))
    shop.import_text(BASE.replace("2.40", "2.50"))
    assert list(shop.get_listings()) == ["A2"]
    assert shop.execute(GetInventoryItem("A1")).listing["price_minor"] == 250


def test_complete_range_withdraws_the_rest(shop: ImportingShop) -> None:
    invalid = shop.import_text("sku,name,price\nA1,Oat flakes,2.40\nA2,Rye,cheap\n", is_complete=True, keep_going=True)
    empty = shop.import_text("sku,name,price\n", is_complete=True)
    assert (invalid.is_imported, empty.is_imported, len(shop.get_listings())) == (False, False, 2)
    preview = shop.import_text("sku,quantity\nA1,4\n", is_complete=True).preview
    assert preview is not None
    assert (preview.changed, preview.withdrawn, preview.missing, list(shop.get_listings())) == (1, 1, 0, ["A1"])
    runner.undo_import(shop.execute)
    assert len(shop.get_listings()) == 2


@pytest.mark.parametrize(
    "text",
    [
        "sku,price,quantity\nA1,2.40,4\nA2,2.60,5\n",
        "sku,price\nA1,2.40\nA2,2.60\n",
        "sku,quantity\nA1,4\nA2,5\n",
        "sku,name\nA1,Oat flakes\nA2,Rye\n",
    ],
)
def test_complete_range_brings_back_what_an_earlier_one_lacked(shop: ImportingShop, text: str) -> None:
    shop.import_text("sku,quantity\nA1,4\n", is_complete=True)
    shop.import_text(text)  # A mere update may still list discontinued products.
    assert list(shop.get_listings()) == ["A1"]

    preview = shop.import_text(text, is_complete=True).preview
    assert preview is not None
    assert (preview.new, preview.unchanged, preview.missing, sorted(shop.get_listings())) == (1, 1, 0, ["A1", "A2"])
    runner.undo_import(shop.execute)
    assert list(shop.get_listings()) == ["A1"]

    shop.execute(UpdateProducts(["A1"], "unpublish"))
    shop.import_text(text, is_complete=True)
    assert list(shop.get_listings()) == ["A2"]


# Questions


@pytest.mark.parametrize(
    ("column", "cell", "meaning"),
    [
        ("PriceCurrencyISO", "USD", "a currency"),
        ("Code", "JPY", "a currency"),
        ("shop_online", "2", "a status"),
        ("Gesperrt seit", "Mai", "a status"),
        ("Rabattgruppe", "B", "a discount"),
        ("Sale price incl. VAT", "1.99", "a discount"),
        ("Special price (ex tax)", "1.99", "a discount"),
        ("Tax status", "taxable", None),
        ("Preisbasis", "100", "a price unit"),
        ("Stock Main Street", "0", "a stock level"),
        ("PriceCurrencyISO", "EUR", None),
        ("Rabattgruppe", "0", None),
        ("Stock Main Street", "", None),
        ("Stock reorder level", "3", None),
        ("Shelf", "B4", None),
    ],
)
def test_column_added_to_a_known_format_is_listed_and_may_stop_the_import(
    shop: ImportingShop, column: str, cell: str, meaning: str | None
) -> None:
    text = f"Handle,Variant SKU,Title,Variant Price,{column}\noats,A1,Oat flakes,2.50,{cell}\n"
    outcome = shop.import_text(text)
    assert outcome.report.unread_columns == [column]
    assert [f"looks like {meaning}" in str(question) for question in outcome.questions] == [True] * bool(meaning)
    assert shop.get_listings()["A1"]["price_minor"] == (240 if meaning else 250)
    assert shop.import_text(text, ignored_columns=(column.lower(),)).is_imported


@pytest.mark.parametrize(
    ("text", "options", "question"),
    [
        ("sku,title,price\nN1,Nail,200\n", {}, "N1 (from 2.00 EUR to 200.00 EUR)"),
        ("sku,title,price\nN1,Nail,0\n", {"allow_free": True}, "free of charge"),
        ("sku,title,price,currency\nN1,Nail,2,USD\n", {}, "would change its currency"),
        (make_range(20, price="1.20"), {}, "cost prices"),
        (make_range(20, quantity=0), {}, "Nearly all products would be sold out"),
        ("sku,quantity\nN1,9000\n", {}, "N1 (from 9 to 9000)"),
        ("sku,title,quantity\nX,New,96385074\n", {}, "unusually large"),
        (make_range(2), {"is_complete": True}, "20 of your 22 products would be withdrawn"),
    ],
    ids=["cents", "zero", "currency", "cost", "sold-out", "grams", "barcode", "range"],
)
def test_implausible_change_needs_confirmation(
    shop: ImportingShop, text: str, options: dict[str, Any], question: str
) -> None:
    assert shop.import_text(make_range(20, price="1.70", quantity=2)).is_imported
    assert shop.import_text(make_range(20)).is_imported
    before = shop.get_listings(), shop.get_stock()
    assert [question in str(asked) for asked in shop.import_text(text, **options).questions] == [True]
    assert (shop.get_listings(), shop.get_stock()) == before
    assert shop.import_text(text, confirm=True, **options).is_imported
    assert (shop.get_listings(), shop.get_stock()) != before


@pytest.mark.parametrize(
    ("text", "question"),
    [
        ("sku,unit\nA2,25 kg\n", "A2 (from 2 kg to 25 kg)"),
        ("sku;title;price;quantity;unit\nB;Mehl;4,50;500;g\n", "single gram"),
        ("sku;name;price;gültig ab\nB;Mehl;4,50;01.01.2030\n", "gültig ab (01.01.2030)"),
        ("sku;name;price;Preisart\nB;Mehl;4,50;netto\n", "Preisart (netto)"),
        ("sku;name;price;Action\nB;Farine;4,50;supprimer\n", "Action (supprimer)"),
        ("sku;name;price;En vente\nB;Farine;4,50;non\n", "En vente (non)"),
        ("sku;name;price;Prix soldé\nB;Farine;4,50;3,00\n", "Prix soldé → sale_price"),
    ],
)
def test_doubtful_meaning_needs_confirmation(shop: ImportingShop, text: str, question: str) -> None:
    questions = map(str, shop.import_text(text).questions)
    assert [question in asked for asked in questions if not asked.startswith(("Check this", "New products"))] == [True]


def test_same_size_in_another_unit_needs_no_confirmation(shop: ImportingShop) -> None:
    assert shop.import_text("sku,unit\nA1,0.5 kg\n").is_imported


@pytest.mark.parametrize("text", ["sku,price,base_quantity\nA1,24,10\n", "sku,gross price\nA1,2.57\n"])
def test_tiers_do_not_outlast_the_basis_of_their_price(shop: ImportingShop, text: str) -> None:
    assert shop.import_text("sku,price,price_tiers\nA1,2.40,10: 2.20\n").is_imported
    assert ["would be removed" in str(asked) for asked in shop.import_text(text).questions] == [True]
    assert shop.import_text(text, confirm=True).is_imported
    assert "price_tiers" not in shop.get_listings()["A1"]


def test_file_with_only_tax_rates(shop: ImportingShop) -> None:
    expected = shop.get_listings()
    expected["A1"]["tax_bp"] = 1_900
    assert shop.import_text("sku,vat\nA1,19\n").is_imported
    assert shop.get_listings() == expected


# Repeats and interruptions


def test_unchanged_file_is_not_read_unless_the_inventory_or_the_day_has_changed(shop: ImportingShop) -> None:
    def is_read() -> bool:
        requests: list[RpcRequest[Any]] = []
        shop.before_request = requests.append
        outcome = shop.import_text(BASE)
        assert (outcome.is_imported, outcome.report.imported) == (True, 2)
        return any(isinstance(request, AddImportRows) for request in requests)

    assert not is_read()
    sell(shop, "A1", 1)
    assert [is_read(), is_read()] == [True, False]
    shop.net.clock.tick(minutes=24 * 60)
    assert [is_read(), is_read()] == [True, False]
    runner.undo_import(shop.execute)  # the import that restored the quantity, not the one that only refreshed it
    assert shop.get_stock()["A1"] == 9


def test_file_that_changes_while_it_is_read_is_rejected(shop: ImportingShop) -> None:
    def append(request: RpcRequest[Any]) -> None:
        if isinstance(request, AddImportRows):
            (shop.context.data_dir.path.parent / "stock.csv").write_text(make_range(3))

    shop.before_request = append
    with pytest.raises(NodeError, match="changed while"):
        shop.import_text(make_range(2))
    assert (len(shop.get_listings()), list(shop.context.data_dir.path.glob("*.plan"))) == (2, [])


@pytest.mark.parametrize("steps", [0, 2, 5])
def test_interrupted_import_is_invisible_until_it_is_completed(
    shop: ImportingShop, monkeypatch: pytest.MonkeyPatch, steps: int
) -> None:
    for module in (plan, journal):
        monkeypatch.setattr(module, "BATCH_RECORDS", 5)
    before = (shop.get_listings(), shop.get_stock())
    remaining = iter(range(steps))

    def interrupt(request: RpcRequest[Any]) -> None:
        if isinstance(request, CommitImport):
            sell(shop, "A1", 1)
            before[1]["A1"] = 9
        elif isinstance(request, ContinueImport) and next(remaining, None) is None:
            raise CrashError

    shop.before_request = interrupt
    with pytest.raises(CrashError):
        shop.import_text(make_range(19) + "A1,Oats,2.50,30\n")
    sell(shop, "A1", 2)
    assert (shop.get_listings(), shop.get_stock()) == before
    periodic_tasks.catch_up(shop.context)
    assert (len(shop.get_listings()), shop.get_listings()["A1"]["price_minor"], shop.get_stock()["A1"]) == (21, 250, 27)


@pytest.mark.parametrize("event", ["sale", "recovery"])
@pytest.mark.parametrize("step", range(10))
def test_inventory_index_is_right_whatever_happens_between_steps(
    shop: ImportingShop, monkeypatch: pytest.MonkeyPatch, event: str, step: int
) -> None:
    for module in (plan, journal):
        monkeypatch.setattr(module, "BATCH_RECORDS", 5)
    steps: list[object] = []

    def rebuild() -> None:
        shop.context.write(rebuild_inventory_index, shop.context.member_id)

    def interfere(request: RpcRequest[Any]) -> None:
        if isinstance(request, ContinueImport):
            steps.append(request)
            if len(steps) == step + 1:
                sell(shop, "A1", 1) if event == "sale" else rebuild()

    def read_index() -> list[Any]:
        sql = "SELECT * FROM inventory_index ORDER BY sku"
        return shop.context.database.read(lambda tx: tx.connection.execute(sql).fetchall())

    shop.before_request = interfere
    for run in (
        partial(shop.import_text, make_range(29) + "A1,Oats,2.50,11\n"),
        partial(runner.undo_import, shop.execute),
    ):
        steps.clear()
        run()
        assert len(steps) > step
        rows = read_index()
        rebuild()
        assert rows == read_index()


def test_large_plan_is_stored_in_steps_that_change_nothing(
    shop: ImportingShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(plan, "BATCH_RECORDS", 5)
    monkeypatch.setattr("coopnode.shop.imports.operations.STORE_STEP_BYTES", 1)
    counts = []

    def observe(request: RpcRequest[Any]) -> None:
        if isinstance(request, PrepareImport):
            shop.context.write(journal.collect_garbage)
            counts.append(len(shop.get_listings()))

    shop.before_request = observe
    shop.import_text(make_range(20))
    assert counts == [2] * len(shop.context.write(journal.load_journal).undo_batches)
    assert len(counts) > 10
    assert len(shop.get_listings()) == len(shop.get_stock()) == 22


def test_pending_edits_are_the_journal_and_not_a_copy_of_it(shop: ImportingShop) -> None:
    shop.context.write(shop.context.publisher.halt, HaltReason.DUPLICATE_NODE)
    shop.import_text(make_range(1_200))
    rows = shop.context.write(lambda tx: tx.connection.execute("SELECT blob_id, count FROM pending_blocks").fetchall())
    assert sorted(row[0] for row in rows) == shop.context.write(journal.load_journal).undo_batches
    assert sum(row[1] for row in rows) == 2_400


def test_replaced_blocks_are_deleted_while_publishing_waits(shop: ImportingShop) -> None:
    shop.context.write(shop.context.publisher.halt, HaltReason.DUPLICATE_NODE)
    counts = set()
    for _ in range(3):
        shop.context.write(lambda tx: tx.pending_edits.add_block("stock", EditBlock([b"A1\0"], [None])))
        periodic_tasks.catch_up(shop.context)
        counts.add(
            shop.context.write(lambda tx: tx.connection.execute("SELECT count(*) FROM import_blobs").fetchone()[0])
        )
    assert len(counts) == 1


# Undo


def test_damaged_or_lost_undo_values_are_reported(shop: ImportingShop) -> None:
    listings = shop.get_listings()
    shop.context.write(lambda tx: tx.connection.execute("UPDATE import_blobs SET data = ?", (b"x",)))
    with pytest.raises(StorageError, match="coopnode recover"):
        runner.undo_import(shop.execute)
    shop.context.write(lambda tx: tx.connection.execute("DELETE FROM import_blobs"))
    shop.context.write(lambda tx: tx.imports.add_blobs([b"new"] * 9))
    with pytest.raises(NodeError, match="were lost"):
        runner.undo_import(shop.execute)
    assert shop.get_listings() == listings


def test_undo_keeps_later_sales_and_edits(shop: ImportingShop) -> None:
    listings = shop.get_listings()
    shop.import_text("sku,title,price,quantity\nA1,Oats,2.60,20\nA2,Rye,2.10,30\nB1,Salt,1,4\nB2,Oil,9,4\n")
    sell(shop, "A1", 3)
    sell(shop, "A2", 8)
    shop.execute(UpdateProducts(["A2", "B2"], "set_price", "2.20"))
    runner.undo_import(shop.execute)
    listings["A2"]["price_minor"] = 220
    assert (shop.get_listings(), shop.get_stock()) == (listings, {"A1": 7, "A2": 0})
    assert not shop.execute(GetInventoryItem("B2")).is_published
    with pytest.raises(NotFoundError):
        shop.execute(GetInventoryItem("B1"))
    with pytest.raises(NotFoundError, match="no import to undo"):
        runner.undo_import(shop.execute)


def test_undo_only_withdraws_new_products_whose_stock_has_moved(shop: ImportingShop) -> None:
    shop.import_text("sku,title,price,quantity\nB1,Salt,1,4\nB2,Oil,9,4\nB3,Tea,3,\nB4,Jam,2,\n")
    sell(shop, "B1", 3)
    shop.execute(ChangeStock([StockChange(sku, quantity_milli=24_000) for sku in ("B2", "B3")]))
    runner.undo_import(shop.execute)
    assert [shop.execute(GetInventoryItem(sku)).is_published for sku in ("B1", "B2", "B3")] == [False] * 3
    assert shop.get_stock().items() >= {"B1": 1, "B2": 24, "B3": 24}.items()
    with pytest.raises(NotFoundError):
        shop.execute(GetInventoryItem("B4"))


def test_undo_keeps_a_recount(shop: ImportingShop) -> None:
    shop.import_text("sku,quantity\nA1,0\n")
    shop.execute(ChangeStock([StockChange("A1", quantity_milli=8_000)]))
    with pytest.raises(NodeError, match="Another file"):
        runner.undo_import(shop.execute, imported_at_ms=1)
    runner.undo_import(shop.execute)
    assert shop.get_stock()["A1"] == 8


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("sku,title,price,quantity,location\nB1,Salt,1.00,0,Barn\n", 0),
        ("Artikelnummer;Bezeichnung;Preis;Bestand;Lagerort\nB1;Salt;1,00;2;Regal 4\n", 2),
        ("sku,title,price,quantity,location\nB1,Salt,1.00,4,Barn\nB1,Salt,1.00,1,\n", 5),
        ("sku,quantity,location\nB1,1,\nA1,9,Barn\nB1,2,Barn\nB1,4,Yard\n", 7),
        ("sku,quantity,available,location\nB1,,yes,\nB1,2,,Barn\n", 2),
        ("Handle,SKU,Location,On hand\nb,B1,Shop,not stocked\nb,B1,Warehouse,1\n", 1),
    ],
)
def test_stock_is_the_sum_of_a_files_locations(shop: ImportingShop, text: str, expected: int) -> None:
    shop.import_text("sku,title,price\nB1,Salt,1.00\n")
    assert shop.import_text(text, confirm=True).is_imported
    assert {sku: level for sku, level in shop.get_stock().items() if sku.startswith("B1")} == {"B1": expected}


@pytest.mark.parametrize(
    ("heading", "cell", "grams"),
    [("Weight (lb)", "80", 36_287), ("Wt oz", "1.5", 42), ("kg", "2", 2_000), ("kg", "30 g", 30), ("Wt", "30", 30)],
)
def test_weight_has_the_unit_of_its_heading(shop: ImportingShop, heading: str, cell: str, grams: int) -> None:
    mapping = shop.context.data_dir.path.parent / "stock.csv.columns.toml"
    mapping.write_text(f'sku = "sku"\ntitle = "title"\nprice = "price"\n"{heading}" = "weight_g"\n')
    shop.import_text(f"sku,title,price,{heading}\nC,Concrete,6.48,{cell}\n", confirm=True)
    assert shop.get_listings()["C"]["weight_g"] == grams
