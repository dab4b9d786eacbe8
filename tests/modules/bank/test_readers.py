"""Reading camt.053, MT940 and CSV statements."""

from __future__ import annotations

import io
import zipfile
from contextlib import suppress
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.csv_reader import CsvLayout, CsvLayoutError
from coopnode.modules.bank.models import BankStatement
from coopnode.modules.bank.reader import read_statements
from tests.support.bank_files import bank_csv, camt, camt_entry, mt940

SHARED = Path(__file__).parents[3].parent / "shared" / "data" / "bank"


def read(data: bytes | str, **layout: Any) -> BankStatement:
    (statement,) = read_statements(
        data.encode() if isinstance(data, str) else data, CsvLayout(default_currency="EUR", **layout)
    )
    return statement


def get_amounts(statement: BankStatement) -> list[int]:
    return [entry.amount_minor for entry in statement.entries]


def read_shared(name: str) -> list[BankStatement]:
    if not SHARED.is_dir():
        pytest.skip("shared: the real bank statements are not available")
    return read_statements((SHARED / name).read_bytes(), CsvLayout())


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("camt053.v2.multi.statement.xml", [(1_815, 1, 2_700, 0), (2_700, 1, 2_000, 0)]),
        # The closing balance of these two is in another currency.
        ("camt053.v4.xml", [(1_815, 1, None, None)]),
        ("camt053.v8.xml", [(1_815, 1, None, None)]),
        ("rabobank-iban.sta", [(100_000, 2, 96_500, 0), (96_500, 2, 93_000, 0)]),
        # The second statement of these two was edited: 229.20 - 79.90 + 10.10 is not 159.60.
        ("postfinance.sta", [(0, 2, 22_920, 0), (22_920, 2, 15_960, 20)]),
        ("sepa_snippet.sta", [(76_665_649, 4, 112_525_040, 0), (-197_043_187, 7, -447_204_909, 30_008)]),
    ],
)
def test_real_files_are_checked_against_their_balances(name: str, expected: list[tuple[int | None, ...]]) -> None:
    assert [
        (item.opening_minor, len(item.entries), item.closing_minor, item.difference_minor) for item in read_shared(name)
    ] == expected


def test_real_files_give_payer_and_reference() -> None:
    (entry,) = read_shared("camt053.v8.xml")[0].entries
    assert (entry.booked_on, entry.amount_minor, entry.name) == (date(2014, 12, 31), 885, "NAME NAME")
    assert (entry.iban, entry.text) == ("NL56AGDH9619008421", "4654654654654654 MUELL/FINP/RA12345")
    entry = read_shared("sepa_snippet.sta")[0].entries[0]
    assert (entry.booked_on, entry.name, entry.iban) == (date(2007, 9, 4), "KARL KAUFMANN", "DE14508800500194785000")
    assert entry.text.startswith("Verw CTSc-01 BC-PPP TFNr 22 004")


@pytest.mark.parametrize(
    ("amounts", "expected"),
    [
        (['<Amt Ccy="EUR">4</Amt>', '<AmtDtls><TxAmt><Amt Ccy="EUR">6</Amt></TxAmt></AmtDtls>'], [400, 600]),
        (['<Amt Ccy="EUR">12</Amt>', '<Amt Ccy="EUR">2</Amt><CdtDbtInd>DBIT</CdtDbtInd>'], [1_200, -200]),
        (['<Amt Ccy="EUR">4</Amt>', '<Amt Ccy="EUR">5</Amt>'], [400, 500, 100]),
        (['<Amt Ccy="EUR">4</Amt>', '<Amt Ccy="USD">7</Amt>'], [1_000]),
    ],
    ids=["two versions", "mixed signs", "unexplained rest", "cannot be split"],
)
def test_batch_entry_adds_up_to_the_booked_amount(amounts: list[str], expected: list[int]) -> None:
    details = "".join(f"<TxDtls>{amount}</TxDtls>" for amount in amounts)
    entry = (
        '<Ntry><Amt Ccy="EUR">10</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts>BOOK</Sts>'
        f"<BookgDt><Dt>2027-01-14</Dt></BookgDt><NtryDtls>{details}</NtryDtls></Ntry>"
    )
    assert get_amounts(read(camt(entry))) == expected


@pytest.mark.parametrize("separator", [b">", b"<", b"~"])
def test_mt940_subfields_may_have_another_separator(separator: bytes) -> None:
    data = mt940((950, "Order 2027-00012"), (100, "Order 2027-00013"))
    assert read(data.replace(b"?", separator)) == read(data)


def test_mt940_reversal_of_a_credit_is_a_debit() -> None:
    (entry,) = read(mt940((-950, "Returned")).replace(b"DR9,50", b"RCR9,50")).entries
    assert (entry.amount_minor, entry.is_reversal, entry.booked_on) == (-950, True, date(2027, 1, 14))


def test_mt940_in_a_swift_envelope_with_a_long_reference_and_february_30() -> None:
    data = mt940((950, "Flour")).replace(b"NONREF", b"X" * 30).replace(b"2701150114", b"270230")
    (entry,) = read(b"{1:F01BANKDEFFAXXX}{4:" + data + b"}").entries
    assert (entry.amount_minor, entry.booked_on) == (950, date(2027, 2, 28))


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b'<!DOCTYPE a [<!ENTITY b SYSTEM "file:///etc/passwd">]><a>&b;</a>', "DOCTYPE"),
        (camt(camt_entry(950, "a"))[:-20], "XML is damaged"),
        (camt(camt_entry(950, "a")).replace(b"9.50", b"9.505"), "not a valid amount in EUR"),
        (camt(camt_entry(950, "a")).replace(b"9.50", b"NaN"), "not a valid amount in EUR"),
        (camt(camt_entry(950, "a", day="soon")), "'soon' is not a date"),
        (camt(camt_entry(950, "a", day="")), "an entry has no date"),
        (b"<html></html>", "not a camt.053 statement"),
        (mt940((950, "a")).partition(b":62F")[0], "is incomplete"),
        (mt940((950, "a")).replace(b"CR9", b"?"), "not valid MT940"),
        (b"PK\x03\x04", "archive"),
        (b"", "not a camt.053, MT940, OFX, BAI2 or CSV file"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_damaged_files_are_refused(data: bytes, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        read(data)


@pytest.mark.parametrize(
    "data",
    [
        "Konto;DE89\n\nBuchungstag;Verwendungszweck;Betrag (€)\n14.01.27;Müller;1.234,50\n14.01.27;b;-7\n".encode(
            "cp1252"
        ),
        "Date\tMemo\tAmount\n2027-01-14\tMüller\t1'234.50\n2027-01-14\tb\t7.00-\n".encode("utf-16"),
        'Date,Description,Amount\n1/14/2027,Müller,"€1,234.50"\n1/14/2027,b,(7.00)\n',
        "\ufeffsep=;\nDate;Libellé;Débit euros;Crédit euros\n14/01/2027;Müller;;1 234,50\n14/01/2027;b;7,00;\n",
        "Date,Details,Money out,Money in\n14 Jan 2027,Müller,0.00,1234.5\n14 Jan 2027,b,-7,0.00\n",
        'Datum,Af Bij,Bedrag (EUR),Mededelingen\n20270114,Bij,"1234,50",Müller\n20270114,Af,"7,00",b\n',
        "Buchungstag;Verwendungszweck;Umsatz;\n14.01.2027;Müller;1.234,50;H\n14.01.2027;b;7,00;S\n",
        "Buchungstag;Verwendungszweck;Umsatz\n14.01.2027;Müller;1.234,50 H\n14.01.2027;b;7,00 S\n",
    ],
    ids=["preamble", "utf-16", "american", "two columns", "negative debits", "direction", "unnamed mark", "suffix"],
)
def test_common_csv_layouts_are_detected(data: bytes | str) -> None:
    statement = read(data)
    assert get_amounts(statement) == [123_450, -700]
    assert (statement.entries[0].booked_on, statement.entries[0].text) == (date(2027, 1, 14), "Müller")


@pytest.mark.parametrize(
    ("data", "question", "answer", "expected"),
    [
        ("Date;Memo;Amount\n2027-01-02;a;-1.250", "ambiguous", {"decimal": ","}, -125_000),
        ("Date;Memo;Amount\n02/01/2027;a;-1", "day or the month first", {"date_order": "dmy"}, -100),
        ("Date;Memo;Amount\n2027-01-02;a;1.00", "no amount has a sign", {"columns": {"amount": "3"}}, 100),
        ("Date;Amount;Amount EUR\n2027-01-02;-1;-2", "choose the columns", {"columns": {"amount": "amount eur"}}, -200),
        ("Date;Memo;Amount\n2027-01-02;a;-1\nSum;;-1", "not a date", {"skipped_lines": [3]}, -100),
        ("Date;Memo;Amount\n2027-01-02;a;-950", "in cents", {"decimal": "."}, -95_000),
        ("02.01.2027;-1,00;EUR;USD", "choose its currency", {"columns": {"currency": "3"}}, -100),
        ("02.01.2027;a;-33,87;-1,00", "choose the columns", {"columns": {"date": "1", "amount": "3"}}, -3_387),
    ],
)
def test_ambiguous_csv_is_asked_about(data: str, question: str, answer: dict[str, Any], expected: int) -> None:
    with pytest.raises(CsvLayoutError, match=question):
        read(data)
    (entry,) = read(data, **answer).entries
    assert (entry.booked_on, entry.amount_minor) == (date(2027, 1, 2), expected)


@pytest.mark.parametrize(
    ("rows", "message"),
    [
        ("2027-01-02,a,-12,50", "in line 2, there are more values than columns"),
        ("2027-01-02,a,-1\nTotal,,-1", "in line 3, 'Total' is not a date"),
        ("2027-01-02,a,5.00\n2027-01-02,b,+7.00", "only some amounts have a sign"),
        ("2027-01-02,DEBIT,5.00\n2027-01-02,CREDIT,-7.00", "a credit has a negative amount"),
        ("2027-01-02,a,-1 USD\n2027-01-02,a,-1", "may not be in EUR"),
    ],
)
def test_unreadable_csv_row_stops_the_import(rows: str, message: str) -> None:
    with pytest.raises(CsvLayoutError, match=message):
        read(f"Date,Memo,Amount\n{rows}")


@pytest.mark.parametrize("step", [1, -1], ids=["oldest first", "newest first"])
def test_csv_running_balance_is_checked_and_pending_rows_are_left_out(step: int) -> None:
    rows = ["2027-01-02,5.00,15.00,", "2027-01-02,-1.00,14.00,", "2027-01-03,2.00,16.00,", "2027-01-04,9.00,,Pending"]
    statement = read("\n".join(["Date,Amount,Balance,Status", *rows[::step]]))
    assert (statement.opening_minor, statement.closing_minor, statement.difference_minor) == (1_000, 1_600, 0)
    assert statement.pending_count == 1
    del rows[1]
    assert (
        read("\n".join(["Date,Amount,Balance,Status", *rows[::step]]), columns={"amount": "2"}).difference_minor == -100
    )


@settings(max_examples=200, deadline=None, derandomize=True)
@given(
    st.sampled_from(
        [camt(camt_entry(950, "a"), balances=(0, 950)), mt940((950, "a")), bank_csv((950, "a"), (-1, "b"))]
    ),
    st.integers(0, 700),
    st.integers(0, 5),
    st.text('09,.;:-\n\0"<>?CDé', max_size=4),
)
def test_corrupted_file_is_read_or_refused_with_a_message(data: bytes, start: int, length: int, text: str) -> None:
    start %= len(data)
    with suppress(InvalidInputError):
        read_statements(data[:start] + text.encode() + data[start + length :], CsvLayout(currency="EUR"))


def test_payer_cannot_plant_a_statement_in_the_remittance_text() -> None:
    planted = '"Thanks\r\n' + mt940((999_900, "Forged")).decode() + '"'
    assert get_amounts(read(bank_csv((1, planted)))) == [1]


def test_overlong_amount_is_refused_before_it_is_searched() -> None:
    with pytest.raises(CsvLayoutError, match="not a valid amount"):
        read(bank_csv((950, "Flour")).replace(b"+9,50", b"+9" + b"-" * 1_000 + b"5"))


@pytest.mark.parametrize(
    "data",
    [
        "0012;14.01.2027;Mehl;12,50;SEK\n0012;15.01.2027;b;-7,00;SEK",
        "Od;01.01.2027;31.01.2027\nKiedy;Co;Ile;Stan\n2027-01-14;Mehl;12,50 SEK;22,50\n2027-01-15;b;-7,00 SEK;15,50",
        "14 Jan 2027,Mehl,,12.50,112.50,SEK\n15 Jan 2027,b,7.00,,105.50,SEK",
    ],
    ids=["no header", "running balance", "two columns"],
)
def test_columns_are_inferred_from_their_values(data: str) -> None:
    statement = read(data)
    assert (get_amounts(statement), statement.currency) == ([1_250, -700], "SEK")
    assert (statement.entries[0].booked_on, statement.entries[0].text) == (date(2027, 1, 14), "Mehl")


@pytest.mark.parametrize(
    ("name", "message", "tag"), [("camt.052", b"AcctRpt", b"Rpt"), ("camt.054", b"DbtCdtNtfctn", b"Ntfctn")]
)
def test_reports_and_notifications_are_read(name: str, message: bytes, tag: bytes) -> None:
    data = camt(camt_entry(950, "a"), camt_entry(1, "b", status="PDNG"))
    statement = read(data.replace(b"CstmrStmt", b"Cstmr" + message).replace(b"Stmt", tag))
    assert (statement.format, get_amounts(statement), statement.pending_count) == (name, [950], 1)


def pack(files: dict[str, bytes]) -> bytes:
    with zipfile.ZipFile(output := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return output.getvalue()


def test_zip_file_is_read_completely_or_not_at_all() -> None:
    files = {"2.xml": camt(camt_entry(2, "a")), "1.sta": mt940((1, "a")), "1.pdf": b"%PDF", "__MACOSX/._1": b"x"}
    data = pack(files)
    assert list(map(get_amounts, read_statements(data, CsvLayout()))) == [[1], [2]]
    for content, message in ((b"<a", "damaged"), (data, "archive"), (bytes(21 << 20), "larger than 20 MB")):
        with pytest.raises(InvalidInputError, match=message):
            read(pack(files | {"3": content}))
    for index in range(len(data)):
        with suppress(InvalidInputError):
            read_statements(data[:index] + b"\xff" + data[index + 1 :], CsvLayout())


def test_invoice_number_in_an_unknown_column_is_kept() -> None:
    (entry,) = read("Datum;Buchungstext;VWZ1;Soll/Haben\n14.01.2027;Gutschrift;Rechnung 4711;+9,50").entries
    assert (entry.text, entry.amount_minor) == ("Gutschrift Rechnung 4711", 950)


@pytest.mark.parametrize(
    "data",
    [
        "Stand: CHF 15.50\nDag;Hva;Inn;Ut\n14.01.2027;Mehl;12,50;\n15.01.2027;b;;-7,00",
        "Datum;Memo;Betrag;Saldo CHF\n14.01.2027;;12.50;\n;Mehl;;\n15.01.2027;b;-7.00;",
        "Date,Memo,Amount CHF\nJan 1 2027,Opening balance,9.00\nJan 14 2027,Mehl,12.50\nJan 15 2027,b,(7.00)",
        "01.02.2027;14.01.2027;Mehl;12.50 CHF\n01.02.2027;15.01.2027;b;-7.00 CHF\n01.02.2027;16.01.2027;c;0.00 CHF",
    ],
    ids=["preamble", "detail rows", "opening balance", "print date"],
)
def test_rows_around_the_transactions_are_understood(data: str) -> None:
    statement = read(data)
    assert (list(filter(None, get_amounts(statement))), statement.currency) == ([1_250, -700], "CHF")
    assert (statement.entries[0].booked_on, statement.entries[0].text) == (date(2027, 1, 14), "Mehl")


def test_fee_column_is_a_debit_of_its_own() -> None:
    statement = read(
        "2027-01-14,a,-5.00,0.00,95.00\n2027-01-15,b,20.00,0.30,114.70",
        columns={"amount": "3", "fee": "4", "balance": "5"},
    )
    assert (get_amounts(statement), statement.difference_minor) == ([-500, 2_000, -30], 0)


@pytest.mark.parametrize(
    "data",
    [
        "Date,Bank,City,Memo,Amount,\n2027-01-14,a,-7.80",
        "Date,Card,Amount\n2027-01-14,a,5.00\n2027-01-15,a,6.00\n2027-01-16,a,-11.00",
        "Date,Memo,Amount\n27-01-14,a,5.00\n27-01-15,a,-6.00",
        "Date,Memo,Amount\n2027-01-14,a,-5.00\n,b,6.00",
        "2027-01-14,a,5.00,-900.00\n2027-01-15,b,6.00,-700.00",
    ],
    ids=["shifted columns", "card", "year first", "no date", "overdrawn"],
)
def test_doubtful_layout_is_never_read(data: str) -> None:
    with pytest.raises(CsvLayoutError):
        read(data)


def test_transfer_that_sounds_like_a_balance_is_kept() -> None:
    assert get_amounts(read(bank_csv((950, "Saldo"), (100, "Saldo finale")))) == [950, 100]


def test_camt_entry_without_dates_has_the_day_of_its_report() -> None:
    created = "<CreDtTm>2027-01-09T23:30:00+01:00</CreDtTm>"
    statement = read(camt(created, camt_entry(950, "a", day=""), camt_entry(100, "b", day="2027-01-07")))
    assert [entry.booked_on for entry in statement.entries] == [date(2027, 1, 9), date(2027, 1, 7)]


@pytest.mark.parametrize("account", ["", "NL91ABNA0417164300"])
def test_payer_is_the_column_with_names(account: str) -> None:
    (entry,) = read(f"Date,Amount,Counterparty,Name,Description\n2027-01-02,-1.00,{account},Anna,Tea").entries
    assert entry.name == "Anna"
