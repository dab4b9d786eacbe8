"""Export the co-op's income and expenses for hledger or Beancount (double-entry accounting), or as CSV."""

from __future__ import annotations

import csv
import io
from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from enum import StrEnum

from coopnode.common.money import format_amount, format_minor
from coopnode.common.text import escape_csv_formula
from coopnode.protocol.treasury.journal import INCOME_KINDS, JournalEntry, JournalEntryKind


class JournalFormat(StrEnum):
    """File formats in which the accounting journal can be exported."""

    HLEDGER = "hledger"
    BEANCOUNT = "beancount"
    CSV = "csv"


TREASURY_ACCOUNT = "Assets:Treasury"
CONTRA_ACCOUNTS = {
    JournalEntryKind.FEE: "Income:Fees",
    JournalEntryKind.CONTRIBUTION: "Income:Contributions",
    JournalEntryKind.REBATE: "Income:Rebates",
    JournalEntryKind.EXPENSE: "Expenses:General",
    JournalEntryKind.PATRONAGE_REFUND: "Expenses:PatronageRefunds",
    JournalEntryKind.PAYMENT: "Liabilities:Members",
    JournalEntryKind.PAYOUT: "Liabilities:Members",
}


def export_journal(
    entries: Iterable[JournalEntry], export_format: JournalFormat, get_payee: Callable[[JournalEntry], str]
) -> str:
    """Format accounting journal entries for export. *get_payee* returns the name of an entry's payer or payee."""
    ordered = sorted(entries, key=lambda entry: entry.at_ms)
    if export_format is JournalFormat.CSV:
        return _format_csv(ordered, get_payee)
    lines = []
    if export_format is JournalFormat.BEANCOUNT and ordered:
        lines = [
            f"{_format_date(ordered[0])} open {account}"
            for account in dict.fromkeys((TREASURY_ACCOUNT, *CONTRA_ACCOUNTS.values()))
        ] + [""]
    for entry in ordered:
        payee, text = _sanitize(get_payee(entry)) or "unknown", _sanitize(_get_description(entry))
        header = f'"{payee}" "{text}"' if export_format is JournalFormat.BEANCOUNT else f"{payee} | {text}"
        lines += [
            f"{_format_date(entry)} * {header}",
            f"    {TREASURY_ACCOUNT}  {format_minor(_get_signed_minor(entry), entry.currency)}",
            f"    {CONTRA_ACCOUNTS[entry.kind]}",
            "",
        ]
    return "\n".join(lines)


def _format_csv(ordered: Iterable[JournalEntry], get_payee: Callable[[JournalEntry], str]) -> str:
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    writer.writerow(("date", "kind", "payee", "amount", "currency", "description"))
    for entry in ordered:
        writer.writerow(
            (
                _format_date(entry),
                entry.kind.value,
                escape_csv_formula(get_payee(entry)),
                format_amount(_get_signed_minor(entry), entry.currency),
                entry.currency,
                escape_csv_formula(_get_description(entry)),
            )
        )
    return output.getvalue()


def _get_signed_minor(entry: JournalEntry) -> int:
    """Return a journal entry's amount in minor units: positive for money received, negative for money spent."""
    return entry.amount_minor if entry.kind in INCOME_KINDS else -entry.amount_minor


def _format_date(entry: JournalEntry) -> str:
    return datetime.fromtimestamp(entry.at_ms / 1_000, UTC).strftime("%Y-%m-%d")


def _get_description(entry: JournalEntry) -> str:
    record = entry.record or {}
    return str(record.get("description", "") or (entry.month and f"{entry.month // 100}-{entry.month % 100:02}") or "")


def _sanitize(text: str) -> str:
    """Collapse user text to one line and replace characters that are delimiters in the exported format."""
    return " ".join(text.split()).translate({ord('"'): "'", ord("|"): "/", ord(";"): ",", ord("\\"): "/"})
