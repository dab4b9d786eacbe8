"""What the shop's country and currency decide about a CSV file, and what they must not."""

from __future__ import annotations

import pytest

from coopnode.modules.bank.csv_locale import get_country
from coopnode.modules.bank.csv_reader import CsvLayout, CsvLayoutError
from coopnode.modules.bank.reader import read_statements

ZONES = {"EUR": "Europe/Berlin", "GBP": "Europe/London", "USD": "America/Chicago", "UAH": "Europe/Kyiv"}
ROWS = "\n2027-01-14;9.50;{0}\n2027-01-15;-1.00;{0}"


def read_first(data: str | bytes, shop: str = "EUR", chosen: str = "") -> str:
    layout = CsvLayout(currency=chosen, default_currency=shop, country=get_country(ZONES[shop]))
    entry = read_statements(data.encode() if isinstance(data, str) else data, layout)[0].entries[0]
    return f"{entry.booked_on} {entry.amount_minor} {entry.currency}"


def test_payer_cannot_name_the_currency() -> None:
    assert read_first("Date;Amount;Memo" + ROWS.format("Swiss Franc")) == "2027-01-14 950 EUR"


@pytest.mark.parametrize(
    "file",
    [
        "交易日期;金额;摘要" + ROWS.format("a"),
        ("交易日期;金额;摘要" + ROWS.format("a")).encode("gb18030"),
        "Account;CH9300762011623852957\nDate;Amount;Memo" + ROWS.format("a"),
        "Date;Amount;Memo" + ROWS.format("Transfer of CHF 9.50"),
    ],
)
def test_doubtful_currency_is_asked_for(file: str | bytes) -> None:
    with pytest.raises(CsvLayoutError, match="may not be in EUR"):
        read_first(file)
    assert read_first(file, chosen="EUR") == "2027-01-14 950 EUR"


@pytest.mark.parametrize(
    ("shop", "file", "expected"),
    [
        ("GBP", "Date;Amount;Memo\n03/04/2027;+9.50;a", "2027-04-03 950 GBP"),
        ("USD", "Date;Amount;Memo\n03/04/2027;+9.50;a", "2027-03-04 950 USD"),
        ("EUR", "Date;Amount;Memo\n3 août 2027;1.000,00;a\n4 déc. 2027;-50;b", "2027-08-03 100000 EUR"),
        ("EUR", "Date;Montant(EUROS);Montant(FRANCS)\n29/05/2027;-1,00;-6,56", "2027-05-29 -100 EUR"),
        ("UAH", "Дата;Дебет;Кредит\n03.04.2027;;9.50".encode("cp1251"), "2027-04-03 950 UAH"),
    ],
)
def test_local_formats(shop: str, file: str | bytes, expected: str) -> None:
    assert read_first(file, shop) == expected


def test_foreign_account_does_not_follow_local_formats() -> None:
    with pytest.raises(CsvLayoutError, match="choose the date format"):
        read_first("Date;Amount;Currency\n03/04/2027;+9.50;USD", "GBP")


@pytest.mark.parametrize(
    ("header", "rows", "amounts"),
    [
        ("Amount;Currency", ["124800;HUF", "-50000;HUF"], None),
        ("Amount;Currency", ["1248;SEK", "-500;SEK"], None),
        ("Amount;Code;Mark", ["9.50;K;K", "1.00;K;D"], [950, -100]),
        ("Amount;Code;Mark", ["9.50;C;C", "1.00;C;D"], [950, -100]),
        ("Amount;Code;Mark", ["9.50;D;C", "1.00;C;D"], None),
        ("Amount;Code", ["9.50;K", "1.00;K"], None),
        (
            "Memo;Amount;D/K",
            ["Algsaldo;5.00;K", "Flour;9.50;K", "Käive;9.50;K", "Käive;0.00;D", "Lõppsaldo;14.50;K"],
            None,
        ),
        ("Original amount;Booked amount (EUR)", ["11.40;9.50", "-1.00;-1.00"], None),
        ("Source fee amount;Target fee amount;Total;Net", ["-0.10;;-9.50;-9.40", "-0.20;;-1.00;-0.80"], None),
        ("Foreign amount;Booked amount", [";9.50", ";-1.00"], [950, -100]),
    ],
)
def test_amounts_are_read_only_if_certain(header: str, rows: list[str], amounts: list[int] | None) -> None:
    data = "\n2027-01-14;".join([f"Date;{header}", *rows]).encode()
    layout = CsvLayout(default_currency="EUR")
    if amounts is None:
        with pytest.raises(CsvLayoutError):
            read_statements(data, layout)
    else:
        assert [entry.amount_minor for entry in read_statements(data, layout)[0].entries] == amounts
