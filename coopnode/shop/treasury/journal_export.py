"""Export the co-op's income and expenses for hledger (double-entry accounting) or as CSV."""

from __future__ import annotations

import csv
import io
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, datetime
from typing import Any

from coopnode.common.i18n import format_month
from coopnode.common.money import format_amount, format_minor
from coopnode.common.text import escape_csv_formula
from coopnode.protocol.treasury.journal import JournalEntry, JournalEntryKind

FILE_EXTENSIONS = {"csv": "csv", "hledger": "journal"}
"""By export format."""
CONTRA_ACCOUNTS = {
    JournalEntryKind.FEE: "Income:Fees",
    JournalEntryKind.FEE_REFUND: "Income:Fees",
    JournalEntryKind.CONTRIBUTION: "Income:Contributions",
    JournalEntryKind.REBATE: "Income:Rebates",
    JournalEntryKind.EXPENSE: "Expenses:General",
    JournalEntryKind.PATRONAGE_REFUND: "Expenses:PatronageRefunds",
    JournalEntryKind.PAYMENT: "Liabilities:Members",
    JournalEntryKind.PAYOUT: "Liabilities:Members",
    JournalEntryKind.SHARE_PAYMENT: "Equity:Shares",
    JournalEntryKind.SHARE_REPAYMENT: "Equity:Shares",
}


def export_journal(
    entries: Iterable[JournalEntry], export_format: str, get_payee: Callable[[JournalEntry], str]
) -> str:
    """Format journal entries in a format of FILE_EXTENSIONS. A reversal follows its entry, with the same date."""
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    if export_format == "csv":
        writer.writerow(("date", "kind", "payee", "amount", "currency", "description", "id"))
    for entry in entries:
        date = f"{datetime.fromtimestamp(entry.at_ms / 1_000, UTC):%Y-%m-%d}"
        payee = get_payee(entry)
        for entry_id, amount_minor, text in _iter_postings(entry):
            if export_format == "csv":
                amount = format_amount(amount_minor, entry.currency), entry.currency
                writer.writerow(
                    (date, entry.kind, escape_csv_formula(payee), *amount, escape_csv_formula(text), entry_id.hex())
                )
            else:
                output.write(
                    f"{date} * ({entry_id.hex()}) {_sanitize(payee) or 'unknown'} | {_sanitize(text)}\n"
                    f"    Assets:Treasury  {format_minor(amount_minor, entry.currency)}\n"
                    f"    {CONTRA_ACCOUNTS[JournalEntryKind.PAYMENT if entry.is_pass_through else entry.kind]}\n\n"
                )
    return output.getvalue()


def export_vat(invoices: Iterable[Mapping[str, Any]]) -> str:
    """Return hledger transactions that take the VAT on fee invoices out of the income."""
    return "".join(
        f"{datetime.fromtimestamp(row['at_ms'] / 1_000, UTC):%Y-%m-%d} * VAT | {_sanitize(row['number'])}\n"
        f"    Income:Fees  {format_minor(row['tax_minor'], row['currency'])}\n    Liabilities:VAT\n\n"
        for row in invoices
        if row["tax_minor"]
    )


def _iter_postings(entry: JournalEntry) -> Iterator[tuple[bytes, int, str]]:
    month = format_month(entry.month) if entry.month else ""
    yield entry.entry_id, entry.signed_minor, entry.record.get("description", month)
    if (reversal := entry.reversal) is not None:
        yield reversal.entry_id, -entry.signed_minor, f"Reversal of {entry.entry_id.hex()}: {reversal.reason}"


def _sanitize(text: str) -> str:
    """Collapse user text to one line and replace hledger's delimiters."""
    return " ".join(text.split()).translate({ord("|"): "/", ord(";"): ","})
