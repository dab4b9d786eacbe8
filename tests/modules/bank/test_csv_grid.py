"""Correcting a bank's CSV file in the grid."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.modules.bank.csv_grid import StatementTarget
from coopnode.modules.bank.csv_reader import CsvLayout, read_csv
from coopnode.modules.bank.reader import read_statements
from coopnode.shop.imports.grid.recipes import RecipeBook
from tests.support.grids import GridSession


def test_balance_checks_the_choices_and_they_are_reused(tmp_path: Path) -> None:
    text = "Date;Memo;Amount;Way;Balance\n14.01.2027;Flour;12,50;P;22,50\n15.01.2027;Rent;7,00;M;15,50\n"
    data_dir = DataDirectory(tmp_path)
    target = StatementTarget(data_dir.columns, "EUR", "Europe/Berlin")
    grid = GridSession(data_dir, target, f"{text}Sum;Clara;5,50;;\n".encode())
    assert "No amount has a sign" in str(grid.correct({}).problem)
    assert "Choose the mark" in str(grid.correct({"column-3": "direction"}).problem)

    view = grid.correct({"setting-credit_mark": "=M"})
    assert [(group.example.status, group.numbers) for group in view.groups] == [("refused", [4]), ("doubtful", [3])]
    assert "off by 14.00 EUR" in str(view.findings.questions[0])
    view = grid.correct({"setting-credit_mark": "=P", "step": "skip", "rows": "4"})
    assert (view.groups, view.findings.questions) == ([], [])

    target.remember(view.table.recipe)
    assert "Clara" not in data_dir.columns.read_text()
    statement = read_csv(text, CsvLayout(currency="EUR", recipes=RecipeBook.load(data_dir.columns, target.name)))
    assert [entry.amount_minor for entry in statement.entries] == [1_250, -700]
    assert target.read(grid.draft) == [statement]


def test_code_page_is_chosen_once(tmp_path: Path) -> None:
    data = "Date;Name;Amount;Tytuł\n14.01.2027;Michał;-12,50;\n".encode("cp1250")
    data_dir = DataDirectory(tmp_path)
    target = StatementTarget(data_dir.columns, "EUR", "Europe/Berlin")
    view = GridSession(data_dir, target, data).correct({"setting-code_page": "cp1250"})
    assert view.header[-1] == "Tytuł"
    target.remember(view.table.recipe)
    layout = CsvLayout(currency="EUR", recipes=RecipeBook.load(data_dir.columns, target.name))
    assert read_statements(data, layout)[0].entries[0].name == "Michał"


def test_each_currency_has_its_own_balance(tmp_path: Path) -> None:
    rows = b"2027-01-13,9.00,CNY,9.00\n2027-01-14,-1.00,HKD,7.00\n2027-01-15,-2.00,HKD,4.00\n"
    data_dir = DataDirectory(tmp_path)
    target = StatementTarget(data_dir.columns, "HKD", "Asia/Hong_Kong")
    grid = GridSession(data_dir, target, b"Date,Amount,Currency,Balance\n" + rows)
    view = grid.correct({})
    assert [group.numbers for group in view.groups] == [[4]]
    assert "off by 1.00 HKD" in str(view.findings.questions[0])
    view = grid.correct({"step": "edit", "rows": "4", "column": "1", "text": "-3.00"})
    assert "add up from 8.00 HKD to 4.00 HKD" in str(view.findings.notes[0])


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        (["£5.00;", "+ £1,100.00;CR"], ["-5.00 GBP", "1100.00 GBP"]),
        (["5.00;", "6.00 CR;", "7.00 DR;"], ["-5.00 GBP", "6.00 GBP", "-7.00 GBP"]),
        (["+5.00;", "-6.00;"], ["-5.00 GBP", "6.00 GBP"]),
        (["+5.00;"], ["refused"]),
        (["5.00;", "6.00;CR"], ["-5.00 GBP", "refused"]),
        (["5.00;", "+6.00;", "-7.00;"], ["-5.00 GBP", "refused", "7.00 GBP"]),
    ],
)
def test_chosen_sign_never_overrules_a_row(tmp_path: Path, cells: list[str], expected: list[str]) -> None:
    data_dir = DataDirectory(tmp_path)
    text = "\n2027-01-14;Shop;".join(["Date;Memo;Amount;", *cells])
    grid = GridSession(data_dir, StatementTarget(data_dir.columns, "GBP", "Europe/London"), text.encode())
    view = grid.correct({"setting-signs": "out"})
    outcomes = view.target.check(view.table, view.findings)
    assert [next(iter(outcome.details), outcome.status) for outcome in outcomes] == expected


def upload(directory: Path, header: str, *rows: str) -> GridSession:
    data_dir = DataDirectory(directory)
    text = "\n2027-01-14;".join([f"Date;{header}", *rows])
    return GridSession(data_dir, StatementTarget(data_dir.columns, "EUR", "Europe/Berlin"), text.encode())


def test_extra_values_become_columns(tmp_path: Path) -> None:
    grid = upload(tmp_path, "Amount;Memo", "-5,00;Rent;May", "6,00;Flour;Rye;Fine")
    view = grid.correct({})
    assert view.can_widen(view.groups[0])
    view = grid.correct({"widen": "1"})
    assert [list(row.outcomes[0].details)[-1] for row in view.rows] == ["Rent May", "Flour Rye Fine"]


def test_unusual_status_is_asked_about(tmp_path: Path) -> None:
    grid = upload(tmp_path, "Amount;Status", "-5,00;Klar", "6,00;Klar", "7,00;Venter")
    view = grid.correct({})
    assert "'Venter' are booked" in str(view.problem)
    (name,) = (setting.name for setting in view.findings.settings if "Venter" in str(setting.label))
    assert grid.correct({f"setting-{name}": "pending"}).counts == {"ready": 2, "skipped": 1}
    assert grid.correct({f"setting-{name}": "booked"}).counts == {"ready": 3}


def test_zero_beside_an_unread_amount_is_marked(tmp_path: Path) -> None:
    grid = upload(tmp_path, "A;B", "0,00;1,96", "5,00;0,00")
    assert grid.correct({"column-1": "credit"}).counts == {"doubtful": 1, "ready": 1}
    assert grid.correct({"column-2": "debit"}).counts == {"ready": 2}
