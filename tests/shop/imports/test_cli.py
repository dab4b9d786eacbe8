"""Tests for `coopnode stock import`, which is atomic and reports each invalid row."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.rpc import RpcRequest
from coopnode.node.cli.rpc_local import LocalRpcClient
from coopnode.shop.imports import cli as inventory_import
from coopnode.shop.imports import pipeline as import_pipeline
from coopnode.shop.imports.rpc_schemas import CommitImport
from tests.support.cli_runner import CSV_HEADER, INVALID_CSV, VALID_CSV, NodeCli

pytestmark = pytest.mark.batch

EXAMPLE_INVENTORIES = Path(__file__).parents[3] / "examples" / "stocks"


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_invalid_row_aborts_the_import(member: NodeCli) -> None:
    member.invoke("stock", "import", member.write_file(VALID_CSV))
    before = member.run_json("status")["published_version"]
    result = member.invoke("stock", "import", member.write_file(INVALID_CSV))
    assert result.exit_code == 1
    errors = result.stderr.splitlines()
    assert errors[0].startswith("row 3: ")
    assert "title" in errors[0]
    assert errors[1].startswith("row 4: ")
    assert "minus one" in errors[1]
    assert "2 invalid rows: nothing was changed" in errors[2]
    assert member.list_skus() == ["A1", "B2"]
    assert member.run_json("status")["published_version"] == before


def test_another_unit_does_not_resize_an_imported_pack(member: NodeCli) -> None:
    member.run_json("stock", "import", member.write_file("sku,title,price,unit,pack\nA,Rye,4,g,500\n"))
    assert "--clear pack_milli" in member.invoke("stock", "edit", "A", "--unit", "kg").stderr
    member.run_json("stock", "edit", "A", "--unit", "kg", "--clear", "pack_milli")


def test_price_tiers_need_a_price_in_a_file_but_not_in_an_edit(member: NodeCli) -> None:
    member.run_json("stock", "add", "A", "Cement", "--price", "6.25")
    refusal = member.invoke("stock", "import", member.write_file("sku,price_tiers\nA,10:5.50\n"))
    assert (refusal.exit_code, "has price tiers but no price" in refusal.stderr) == (1, True)
    assert "must not be above" in member.invoke("stock", "edit", "A", "--tiers", "10: 7.00").stderr
    for text, tiers in (("10:5.50,50:4.90", [[10, 550], [50, 490]]), ("", None)):
        member.run_json("stock", "edit", "A", "--tiers", text)
        assert member.run_json("stock", "show", "A")["listing"].get("price_tiers") == tiers


def test_unreadable_file_suggests_a_readable_location(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    def deny_access(path: Path, *args: Any, **kwargs: Any) -> Any:
        if path == Path(file):
            raise PermissionError(13, "Permission denied", str(path))
        return open_path(path, *args, **kwargs)

    file = member.write_file(VALID_CSV)
    open_path = Path.open
    monkeypatch.setattr(Path, "open", deny_access)  # File permissions do not apply to root.
    assert f"cannot read {file}. Copy it to a readable location" in member.run_failing("stock", "import", file)


def test_keep_going_imports_valid_rows(member: NodeCli) -> None:
    result = member.invoke("stock", "import", member.write_file(INVALID_CSV), "--keep-going")
    assert result.exit_code == 0
    assert result.stderr.startswith("row 3: ")
    assert result.stdout.splitlines() == [
        "2 new, 0 changed, 0 withdrawn, 0 unchanged.",
        "2 products imported, 2 invalid rows skipped.",
    ]
    assert member.list_skus() == ["A1", "D4"]


def test_json_report(member: NodeCli) -> None:
    report = member.run_json("stock", "import", member.write_file(INVALID_CSV), "--keep-going")
    assert (report["listing_count"], report["invalid"], report["imported"]) == (2, 2, True)
    assert report["bad_rows"][0].startswith("row 3: ")
    result = member.invoke("stock", "import", member.write_file(INVALID_CSV), "--json")
    assert result.exit_code == 1
    assert '"imported": false' in result.stdout


def test_dry_run_changes_nothing(member: NodeCli) -> None:
    assert member.invoke("stock", "import", member.write_file(VALID_CSV), "--dry-run").stdout.splitlines() == [
        "     sku  title     price  stock  also changed",
        "new  A1   Bread  4.20 EUR     12",
        "new  B2   Flour  1.10 EUR    2.5",
        "2 new, 0 changed, 0 withdrawn, 0 unchanged.",
        "2 products would be imported.",
    ]
    assert "2 invalid rows" in member.run_failing("stock", "import", member.write_file(INVALID_CSV), "--dry-run")
    assert member.invoke("stock", "import", member.write_file(INVALID_CSV), "--dry-run", "--keep-going").exit_code == 0
    assert member.list_skus() == []


def test_dry_run_shows_old_and_new_values(member: NodeCli) -> None:
    member.invoke("stock", "import", member.write_file(VALID_CSV + "C3,Salt,0.99,EUR,1\nD4,Oil,9.90,EUR,4\n"))
    path = member.write_file(
        CSV_HEADER + "A1,Bread,4.50,EUR,12\nB2,Fine flour,1.10,EUR,3\nD4,Oil,9.90,EUR,4\nE5,Tea,3,EUR,1\n"
    )
    report = member.run_json("stock", "import", path, "--dry-run")
    assert [report[name] for name in ("new", "changed", "unchanged", "missing")] == [1, 2, 1, 1]
    assert report["differences"] == [
        {
            "sku": "E5",
            "kind": "new",
            "title": "Tea",
            "price": {"minor": 300, "currency": "EUR", "text": "3.00 EUR"},
            "quantity": "1",
        },
        {
            "sku": "A1",
            "kind": "changed",
            "title": "Bread",
            "fields": ["price_minor"],
            "price": {"minor": 450, "currency": "EUR", "text": "4.50 EUR"},
            "price_before": {"minor": 420, "currency": "EUR", "text": "4.20 EUR"},
        },
        {
            "sku": "B2",
            "kind": "changed",
            "title": "Fine flour",
            "fields": ["title"],
            "quantity": "3",
            "quantity_before": "2.5",
        },
        {
            "sku": "C3",
            "kind": "missing",
            "title": "Salt",
            "price_before": {"minor": 99, "currency": "EUR", "text": "0.99 EUR"},
        },
    ]
    assert "4.20 EUR -> 4.50 EUR" in member.invoke("stock", "import", path, "--dry-run").stdout


def test_import_replaces_matching_skus_and_keeps_others(member: NodeCli) -> None:
    member.invoke("stock", "import", member.write_file(VALID_CSV))
    member.invoke("stock", "import", member.write_file(CSV_HEADER + "B2,Fine flour,1.20,EUR,9\nC3,Salt,0.99,EUR,1\n"))
    products = member.run_json("stock", "list")["listings"]
    assert [(product["sku"], product["title"]) for product in products] == [
        ("A1", "Bread"),
        ("B2", "Fine flour"),
        ("C3", "Salt"),
    ]


def test_implausible_import_is_confirmed_and_undone(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    member.invoke("stock", "import", member.write_file(VALID_CSV))
    path = member.write_file("sku,title,price,shelf\nA1,Bread,420,B4\n")
    assert "add --yes" in member.run_failing("stock", "import", path)
    monkeypatch.setattr(inventory_import, "is_interactive", lambda: True)
    assert "Nothing was changed" in member.run_failing("stock", "import", path, stdin="n\n")
    result = member.invoke("stock", "import", path, "--complete", stdin="y\n")
    assert "A1 (from 4.20 EUR to 420.00 EUR)" in result.stderr
    assert "0 new, 1 changed, 1 withdrawn, 0 unchanged.\nColumns not read: shelf.\n" in result.stdout
    assert member.invoke("stock", "list").stdout.count("(not for sale)") == 1
    assert "would be undone" in member.invoke("stock", "undo-import", "--dry-run").stdout
    assert "was undone: 0 new, 1 changed, 1 withdrawn." in member.invoke("stock", "undo-import").stdout
    assert [product["price"]["minor"] for product in member.run_json("stock", "list")["listings"]] == [420, 110]
    assert "no import to undo" in member.run_failing("stock", "undo-import")


def test_file_with_only_invalid_rows(member: NodeCli) -> None:
    path = member.write_file(CSV_HEADER + "A1,,4.20,EUR,12\n")
    assert "1 invalid row: nothing was changed" in member.run_failing("stock", "import", path)
    assert member.invoke("stock", "import", path, "--keep-going").stdout.endswith(
        "0 products imported, 1 invalid row skipped.\n"
    )


def test_error_list_is_truncated(member: NodeCli) -> None:
    path = member.write_file(CSV_HEADER + "".join(f"A{number},,1,EUR,1\n" for number in range(150)))
    result = member.invoke("stock", "import", path)
    assert result.stderr.count("row ") == import_pipeline.MAX_REPORTED_BAD_ROWS
    assert "... and 50 more invalid rows." in result.stderr


@pytest.mark.parametrize(
    ("content", "args", "cause"),
    [
        ("one,two\n1,2\n", (), "no recognized header row"),
        ("", (), "empty"),
        ("<html>", (), "is a web page"),
        (VALID_CSV, ("--format", "shopify"), "not a valid Shopify product export"),
        (VALID_CSV, ("--format", "lotus"), "Unknown format"),
    ],
)
def test_unreadable_files_are_rejected(member: NodeCli, content: str, args: tuple[str, ...], cause: str) -> None:
    assert cause in member.run_failing("stock", "import", member.write_file(content), *args)


def test_missing_file_is_reported(member: NodeCli) -> None:
    assert "does not exist" in member.run_failing("stock", "import", str(member.work_dir / "none.csv"))
    assert "is a directory" in member.run_failing("stock", "import", str(member.work_dir))


def test_configured_currency_is_the_default(member: NodeCli) -> None:
    path = member.write_file("sku,title,price\nA1,Bread,420\n")
    member.invoke("stock", "import", path, COOPNODE_CURRENCY="JPY")
    assert member.run_json("stock", "list")["listings"][0]["price"]["text"] == "420 JPY"
    member.invoke("stock", "import", path, "--currency", "KWD", "--yes")
    assert member.run_json("stock", "list")["listings"][0]["price"]["text"] == "420.000 KWD"


def test_batches_are_limited_by_records_and_bytes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(import_pipeline, "BATCH_RECORDS", 3)
    small = [("listing", b"k", b"v")] * 7
    assert [len(batch) for batch in import_pipeline.batch_records(small)] == [3, 3, 1]
    monkeypatch.setattr(import_pipeline, "BATCH_BYTES", 20)
    large = [("listing", b"k", b"v" * 15)] * 3
    assert [len(batch) for batch in import_pipeline.batch_records(large)] == [2, 1]


def test_concurrent_import_is_rejected(member: NodeCli) -> None:
    with import_pipeline.acquire_import_lock(DataDirectory(member.home)):
        assert "Another import" in member.run_failing("stock", "import", member.write_file(VALID_CSV))
    assert member.invoke("stock", "import", member.write_file(VALID_CSV)).exit_code == 0


def test_interrupted_import_leaves_no_changes(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    class PowerCutError(BaseException):
        pass

    execute = LocalRpcClient.execute

    def interrupted(self: LocalRpcClient, request: RpcRequest[object]) -> object:
        if isinstance(request, CommitImport):
            raise PowerCutError
        return execute(self, request)

    with monkeypatch.context() as patch:
        patch.setattr(LocalRpcClient, "execute", interrupted)
        with pytest.raises(PowerCutError):
            member.invoke("stock", "import", member.write_file(VALID_CSV))
    assert member.list_skus() == []
    member.invoke("stock", "import", member.write_file(CSV_HEADER + "C3,Salt,0.99,EUR,1\n"))
    assert member.list_skus() == ["C3"]


@pytest.mark.parametrize("path", sorted(EXAMPLE_INVENTORIES.glob("*.csv")), ids=lambda path: path.stem)
def test_example_inventories_import_cleanly(member: NodeCli, path: Path) -> None:
    report = member.run_json("stock", "import", str(path))
    assert report["invalid"] == 0
    assert member.run_json("stock", "list")["total"] == report["listing_count"] > 50


@pytest.mark.parametrize("extension", ["csv", "ndjson", "xml", "tsv", "jsonld", "ubl.xml"])
def test_export_import_round_trip_changes_nothing(member: NodeCli, extension: str) -> None:
    member.invoke("stock", "import", str(EXAMPLE_INVENTORIES / "mill-and-bakery.csv"))
    member.invoke("stock", "import", member.write_file(CSV_HEADER + "=1+1,-5 % on <b>bread</b>,4.20,EUR,1.234\n"))
    before = member.run_json("status")["published_version"]
    file = member.work_dir / f"all.{extension}"
    written = member.invoke("stock", "export", str(file)).stdout
    assert written == f"{len(member.list_skus())} products written to {file}.\n"
    differences = member.run_json("stock", "import", str(file), "--dry-run")
    assert (differences["new"], differences["changed"], differences["missing"], differences["invalid"]) == (0, 0, 0, 0)
    assert differences["unchanged"] == len(member.list_skus()) > 50
    member.invoke("stock", "import", str(file))
    assert member.run_json("status")["published_version"] == before


def test_invalid_export_target_is_reported(member: NodeCli) -> None:
    assert "Cannot write" in member.run_failing("stock", "export", str(member.work_dir / "nowhere" / "stock.csv"))
    assert "Specify a format" in member.run_failing("stock", "export", str(member.work_dir / "stock"))
    assert "standard output" in member.run_failing("stock", "export", "-", "--format", "csv")


POS_EXPORT = Path(__file__).parents[3] / "examples" / "formats" / "till-export.csv"


def test_column_mapping_is_suggested_corrected_and_saved(member: NodeCli) -> None:
    assert "map its columns (--map)" in member.run_failing("stock", "import", str(POS_EXPORT))
    answers = "WGr=color\nWGr=title\nWarenbezeichnung=title\n\n"
    result = member.invoke("stock", "import", str(POS_EXPORT), "--map", "--yes", stdin=answers)
    assert result.exit_code == 0, result.stderr
    assert "VK brutto         price" in result.stdout
    assert "'color' is not a valid field" in result.stderr
    assert result.stdout.endswith("3 products imported.\n")
    assert member.list_skus() == ["4711", "4712", "4713"]
    second_file = member.write_file("Nr;Warenbezeichnung;VK brutto;Strichcode;Best.;WGr\n4714;Salz;1,20;;7;x\n")
    assert member.invoke("stock", "import", second_file).exit_code == 0
    assert member.list_skus() == ["4711", "4712", "4713", "4714"]


def test_columns_can_be_mapped_with_options(member: NodeCli) -> None:
    path = member.write_file("x;y;z\nA1;Bread;4\n")
    assert "does not name a column" in member.run_failing("stock", "import", path, "--column", "q=title")
    assert member.invoke("stock", "import", path, "--column", "x=sku", "--column", "y=title", "--yes").exit_code == 0
    assert member.list_skus() == ["A1"]


def test_equally_good_price_columns_need_a_choice(member: NodeCli) -> None:
    path = member.write_file("Nr;Name;VK 1;VK 2\nA1;Bread;4,20;3,90\n")
    assert "may be the price: vk 1, vk 2" in member.run_failing("stock", "import", path, "--column", "Nr=sku")
    assert member.invoke("stock", "import", path, "--column", "VK 2=price", "--yes").exit_code == 0
    assert member.run_json("stock", "list")["listings"][0]["price"]["text"] == "3.90 EUR"


def test_sidecar_file_defines_column_mapping(member: NodeCli) -> None:
    path = member.write_file("x;y;z\nA1;Bread;4,20\n")
    member.write_file('"z" = "price"\n', "stock.csv.columns.toml")
    assert "one column must be mapped to the product name" in member.run_failing("stock", "import", path)
    member.write_file('"X" = "sku"\n"Y" = "title"\n"z" = "price"\n', "stock.csv.columns.toml")
    assert member.invoke("stock", "import", path, "--yes").exit_code == 0
    assert member.run_json("stock", "list")["listings"][0]["price"]["text"] == "4.20 EUR"
    member.write_file("=", "stock.csv.columns.toml")
    assert "Cannot read stock.csv.columns.toml" in member.run_failing("stock", "import", path)


def test_inventory_file_sets_quantities_of_imported_products(member: NodeCli) -> None:
    products, inventory = (str(POS_EXPORT.with_name(f"shopify-{name}.csv")) for name in ("products", "inventory"))
    result = member.invoke("stock", "import", inventory)
    assert "2 unknown SKUs skipped: SH-L, SH-M." in result.stderr
    assert member.list_skus() == []
    member.invoke("stock", "import", products)
    assert member.run_json("stock", "import", inventory)["published_records"] == 2
    assert {product["sku"]: product["quantity"] for product in member.run_json("stock", "list")["listings"]} == {
        "SH-M": "45",
        "SH-L": "3",
    }


@pytest.mark.parametrize("path", sorted(POS_EXPORT.parent.iterdir()), ids=lambda path: path.name)
def test_every_format_can_be_imported(member: NodeCli, path: Path) -> None:
    if path.name not in (POS_EXPORT.name, "shopify-inventory.csv", "shopify-available.csv", "quantities.csv"):
        has_notes = path.stem == "spreadsheet"
        report = member.run_json("stock", "import", str(path), *["--yes"] * has_notes)
        assert report["invalid"] == 0
        assert member.run_json("stock", "list")["total"] in range(1, report["listing_count"] + 1)  # some only update


def test_invalid_currency_is_rejected(member: NodeCli) -> None:
    assert "is not a currency" in member.run_misused(
        *("stock", "import", member.write_file("sku,title,price\nA1,Bread,4.20\n"), "--currency", "dollar")
    )


def test_skipped_rows_are_named_before_the_question(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    path = member.write_file("sku,title,price net,unit,shelf\nA1,Tile,9.00,m2,B4\n,Total,9.00,,\n")
    monkeypatch.setattr(inventory_import, "is_interactive", lambda: True)
    assert "A totals row" in member.invoke("stock", "import", path, stdin="y\n").stderr
    assert "Tax: added Unit: 1 m²" in " ".join(member.invoke("stock", "show", "A1").stdout.split())


def test_only_the_last_confirmed_mapping_and_currency_need_no_question(member: NodeCli) -> None:
    command = "stock", "import", member.write_file("Nr;Name;A;B\n1;Tea;4,20;3,90\n")
    for column in "BA":
        member.run_json(*command, "--column", f"{column}=price", "--yes")
    member.run_json(*command, "--column", "B=price", "--dry-run")
    assert "B → price" in member.invoke(*command).stderr
    member.run_json(*command, "--currency", "CHF", "--yes")
    member.write_file("Nr;Name;A;B\n2;Jam;4,20;3,90\n")
    assert "another mapping, currency" in member.invoke(*command).stderr
    assert member.list_skus() == ["1"]


def test_mapping_that_would_be_ignored_is_refused(member: NodeCli) -> None:
    path = member.write_file("sku,title,price,retail\nA,Tea,2,4\n")
    command = "stock", "import", path, "--column", "retail=price", "--yes"
    assert "cannot be combined" in member.invoke(*command, "--format", "plain").stderr
    Path(f"{path}.columns.toml").write_text('title = "title"\nprice = "price"\n')
    assert "Edit or remove" in member.run_failing(*command)
    assert member.list_skus() == []
