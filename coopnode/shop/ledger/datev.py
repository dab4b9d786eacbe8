"""The DATEV layout: a "Buchungsstapel" (EXTF 700), with the standard charts SKR 03 and SKR 04. Pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from datetime import datetime
from typing import NamedTuple

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import format_amount
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.ledger.accounts import DEPOSITS, TAX_ACCOUNTS, Account, iter_ancestors
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.exports import LedgerExport, require_numbers
from coopnode.shop.ledger.mapping import AccountMapping
from coopnode.shop.ledger.postings import post

_REVENUE = {
    "S:DE:19": (8400, 4400),
    "S:DE:7": (8300, 4300),
    "Z:DE": (8290, 4290),
    "K": (8125, 4125),
    "AE": (8336, 4336),
    "AE:DE": (8337, 4337),
    "G": (8120, 4120),
    "O": (8200, 4200),
    **{f"S:{country}": (8320, 4320) for country in EU_COUNTRIES - {"DE"}},
}
"""Exempt revenue has no standard account, since that depends on the reason."""
_BAD_DEBTS = {"S:DE:19": (2406, 6936), "S:DE:7": (2401, 6931), **dict.fromkeys("ZEOG", (2400, 6930))}
_AUTOMATIC_ACCOUNTS = {
    Account.SALES: _REVENUE,
    Account.FEE_INCOME: _REVENUE,
    Account.ADVANCES: {"S:DE:19": (1718, 3272), "S:DE:7": (1711, 3260)},
    Account.PURCHASES: {"S:DE:19": (3400, 5400), "S:DE:7": (3300, 5300), **dict.fromkeys("ZEOG", (3200, 5200))},
    Account.BAD_DEBTS: _BAD_DEBTS,
    Account.RECOVERED: _BAD_DEBTS,
}
"""The accounts that take gross amounts, because DATEV derives the tax, with their numbers by subaccount."""
_UNTAXED_ACCOUNTS: dict[str, tuple[int, int]] = {
    Account.FEE_INCOME: (8200, 4200),
    Account.ADVANCES: (1710, 3250),
    Account.PURCHASES: (3200, 5200),
}
"""These numbers do not apply to subaccounts, whose tax they would lose."""
_ACCOUNTS: dict[str, tuple[int, int]] = {
    Account.RECEIVABLE: (10000, 10000),
    Account.COOP: (10001, 10001),
    Account.PAYABLE: (70000, 70000),
    Account.MONEY: (1360, 1460),
    f"{Account.MONEY}:cash": (1000, 1600),
    Account.TREASURY: (1360, 1460),
    Account.SHARE: (570, 980),
    Account.SUPPLIER_CREDIT: (1510, 1180),
    Account.INPUT_TAX: (1570, 1400),
    Account.PENDING_INPUT_TAX: (1548, 1434),
    f"{Account.OUTPUT_TAX}:DE": (1770, 3800),
    f"{Account.OUTPUT_TAX}:DE:7": (1771, 3801),
    f"{Account.OUTPUT_TAX}:DE:19": (1776, 3806),
    Account.TAX_OFFICE: (1780, 3820),
    Account.PREPAID: (1700, 3500),
    Account.COLLECTED: (1592, 1374),
    Account.MEMBERS: (1590, 1370),
    Account.CENTRAL_BILLING: (1792, 3630),
    Account.DEFERRED: (990, 3900),
    Account.UNDELIVERED: (8200, 4200),
    Account.CAPITAL: (810, 2901),
    Account.OPENING: (9000, 9000),
    Account.ROUNDING: (2700, 4830),
    Account.COMMISSION_INCOME: (8510, 4560),
    Account.CONTRIBUTION_INCOME: (2700, 4830),
    Account.PATRONAGE_INCOME: (2700, 4830),
    Account.REBATES: (3769, 5769),
    Account.FEE_EXPENSE: (4380, 6420),
    Account.CONTRIBUTION_EXPENSE: (4380, 6420),
    Account.COMMISSION_EXPENSE: (4760, 6770),
    Account.PATRONAGE_EXPENSE: (4984, 6854),
    Account.GENERAL_EXPENSE: (4900, 6300),
    **{f"{account}:{tax}": pair for account, pairs in _AUTOMATIC_ACCOUNTS.items() for tax, pair in pairs.items()},
}
_COLUMNS = {
    1: "Umsatz (ohne Soll/Haben-Kz)",
    2: "Soll/Haben-Kennzeichen",
    7: "Konto",
    8: "Gegenkonto (ohne BU-Schlüssel)",
    9: "BU-Schlüssel",
    10: "Belegdatum",
    11: "Belegfeld 1",
    14: "Buchungstext",
    40: "EU-Land u. UStID (Bestimmung)",
    41: "EU-Steuersatz (Bestimmung)",
    95: "Auftragsnummer",
    114: "Festschreibung",
}
"""The positions that are used, of the 125 in version 13 of the format."""
_FOREIGN_TAX_KEY = '"10"'
"""Makes DATEV derive another member state's tax, which no standard account does (SKR 03 and 04, footnote 3)."""


class DatevClient(NamedTuple):
    """Whose books a file is for. The chart is "03" or "04"."""

    consultant: int
    client: int
    chart: str


def write_datev(export: LedgerExport, client: DatevClient, now: datetime) -> bytes:
    """Return a posting batch. Raises InvalidInputError."""
    if not (1_001 <= client.consultant < 10**7 and 1 <= client.client < 10**5 and client.chart in ("03", "04")):
        raise InvalidInputError("Enter the DATEV consultant number, client number and chart from your accountant.")
    first, last = export.period
    if first.year != last.year:
        raise InvalidInputError("A DATEV file covers at most one calendar year. Export each year separately.")
    currency = export.require_currency() or "EUR"
    header = (
        f'"EXTF";700;21;"Buchungsstapel";13;{now:%Y%m%d%H%M%S}000;;"RE";"";"";{client.consultant};{client.client};'
        f'{first:%Y}0101;4;{first:%Y%m%d};{last:%Y%m%d};"";"";1;0;0;"{currency}";;"";;;"{client.chart}";;;"";""'
    )
    lines = [header]
    for row in (list(_COLUMNS.values()), *_iter_rows(export, client.chart, currency)):
        cells = dict(zip(_COLUMNS, row, strict=True))
        lines.append(";".join(cells.get(position, "") for position in range(1, 126)))
    return "".join(f"{line}\r\n" for line in lines).encode("cp1252", "replace")


def _iter_rows(export: LedgerExport, chart: str, currency: str) -> Iterator[list[str]]:
    # DATEV fills in the tax return from the tax accounts, so they must not be cleared.
    entries = (entry for entry in export.entries if entry.account is not Account.TAX_OFFICE)
    pairs = [(entry, *pair) for entry in entries for pair in _iter_pairs(entry)]
    codes = (code for _, debit, credit, _ in pairs for code in (debit, credit))
    numbers = require_numbers(codes, lambda code: find_number(export.mapping, chart, code))
    # A monthly invoice's tax is rounded once for all of its orders, so they share a row in each month.
    sums = Counter[tuple[str, ...]]()
    latest = {}
    for entry, debit, credit, amount_minor in pairs:
        key = f"{entry.day:%m} {entry.is_purchase} {entry.party} {entry.number or (entry.id, entry.invoice)}"
        latest[key] = entry
        eu_id, eu_rate = ('""', "") if credit == Account.ROUNDING else _get_eu_fields(entry)
        is_gross = any(ancestor in _AUTOMATIC_ACCOUNTS for ancestor in iter_ancestors(credit))
        tax_key = _FOREIGN_TAX_KEY if eu_rate and is_gross else ""
        sums[key, numbers[debit], numbers[credit], tax_key, eu_id, eu_rate] += amount_minor
    for (key, debit, credit, tax_key, eu_id, eu_rate), amount_minor in sums.items():
        entry = latest[key]
        if amount_minor:
            yield [
                format_amount(abs(amount_minor), currency).replace(".", ","),
                '"S"' if amount_minor > 0 else '"H"',
                debit,
                credit,
                tax_key,
                f"{entry.day:%d%m}",
                _quote(re.sub(r"[^A-Za-z0-9/-]", "", entry.number or entry.invoice or entry.order)[:36]),
                _quote(entry.party if entry.number else f"{entry.order} {entry.party}"),
                eu_id,
                eu_rate,
                _quote(entry.order),
                "0",
            ]


def _iter_pairs(entry: LedgerEntry) -> Iterator[tuple[str, str, int]]:
    """Yield (debited code, credited code, amount): every posting against the first."""
    postings = post(entry)
    main = next((posting for posting in postings if posting.account in _AUTOMATIC_ACCOUNTS), None)
    for posting in postings[1:]:
        credited = main if main and posting.account in TAX_ACCOUNTS else posting
        # DATEV would derive a second tax on a deposit that has an account of its own.
        yield postings[0].code, credited.code.removesuffix(f":{DEPOSITS}"), -posting.amount_minor


def _get_eu_fields(entry: LedgerEntry) -> tuple[str, str]:
    if entry.is_foreign and entry.tax_category in ("K", "AE"):
        return _quote(entry.party_vat_id), ""
    if entry.is_foreign and entry.tax_category == "S" and entry.country in EU_COUNTRIES and not entry.is_purchase:
        return _quote(entry.country.replace("GR", "EL")), entry.tax_percent.replace(".", ",")
    return '""', ""


def find_number(mapping: AccountMapping, chart: str, code: str) -> str:
    """Return the most specific mapped or standard number, or "" unless there is a valid one."""
    for ancestor in iter_ancestors(code):
        if number := mapping.numbers.get(ancestor):
            return number if re.fullmatch("[0-9]{1,5}", number) else ""
        if standard := _ACCOUNTS.get(ancestor) or _UNTAXED_ACCOUNTS.get(code):
            return str(standard[chart == "04"])
    return ""


def _quote(text: str) -> str:
    """Quote a text field, without the characters that break simple readers or start a formula."""
    return '"' + re.sub(r'[\s";]+', " ", text).lstrip("=+-@, ")[:60].strip() + '"'
