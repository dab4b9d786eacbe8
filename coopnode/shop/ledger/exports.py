"""Write entries in the layouts of accounting software. Pure."""

from __future__ import annotations

import csv
import io
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import date
from functools import partial

from msgspec import Struct

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import format_amount, format_minor
from coopnode.common.text import escape_csv_formula
from coopnode.shop.ledger import accounts
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.mapping import AccountMapping, look_up
from coopnode.shop.ledger.periods import DateRange, get_month, get_month_end
from coopnode.shop.ledger.postings import OFFSET_METHOD, post
from coopnode.shop.ledger.xero_rates import RatedPosting, post_with_rates

_HLEDGER_TYPES = {"assets": "A", "liabilities": "L", "equity": "E", "revenue": "R", "income": "R", "expenses": "X"}
_MAX_QUICKBOOKS_ROWS = 1_000
_MAX_XERO_ROWS = 300


class LedgerExport(Struct, frozen=True):
    """A period's entries, oldest first, and what layouts need to know about them."""

    entries: Sequence[LedgerEntry]
    period: DateRange
    mapping: AccountMapping
    country: str = ""

    def get_name(self, code: str) -> str:
        """Return an account's mapped name, or else its own."""
        return look_up(self.mapping.names, code) or accounts.get_name(code)

    def require_currency(self) -> str:
        """Return the entries' currency, or "" without any. Raises InvalidInputError if they have several."""
        currency, *others = {entry.currency for entry in self.entries} or {""}
        if others:
            raise InvalidInputError("This file can have only one currency. Choose one.").for_field("currency")
        return currency


def write_hledger(export: LedgerExport, earlier: Iterable[LedgerEntry] = ()) -> str:
    """Return a journal for hledger and Ledger, which opens with the balances of the *earlier* entries."""
    opening = _sum_opening_balances(earlier)
    used = {*opening, *((posting.code, entry.currency) for entry in export.entries for posting in post(entry))}
    if not used:
        return ""
    codes = sorted({code for code, _ in used}, key=accounts.get_position)
    names = {code: _sanitize(export.get_name(code)) for code in codes}
    types = {name: _HLEDGER_TYPES[code.partition(":")[0]] for code, name in names.items()}
    lines = sorted({f"commodity {currency}" for _, currency in used})
    lines += (f"account {name}\n    ; type: {account_type}" for name, account_type in types.items())
    lines.append("")
    if opening:
        lines.append(f"{export.period.first} * Opening balances  ; opening:")
        lines += (f"    {names[code]}  {format_minor(minor, currency)}" for (code, currency), minor in opening.items())
        lines.append("")
    for entry in export.entries:
        note = _sanitize(f"{entry.type.replace('_', ' ')} {entry.order} {entry.description}")
        code = _sanitize(entry.number or entry.invoice or entry.payment_id).replace(")", "]")
        tags = f"  ; tax_date:{entry.tax_day}" if entry.tax_day else ""
        lines.append(f"{entry.day} * ({code}) {_sanitize(entry.party) or '-'} | {note}{tags}")
        for posting in post(entry):
            amount = format_minor(posting.amount_minor, entry.currency)
            lines.append(f"    {names[posting.code]}  {amount}")
        lines.append("")
    return "\n".join(lines)


def write_journal(export: LedgerExport) -> str:
    """Return one CSV row for each posting. Those of a transaction add up to 0, and debits are positive."""
    header = ["transaction", "date", "type", "document", "order", "party", "account", "amount", "currency"]
    rows: list[Sequence[object]] = [[*header, "account_name", "account_number", "tax_date"]]
    for number, entry in enumerate(export.entries, 1):
        texts = [escape_csv_formula(text) for text in (entry.number or entry.invoice, entry.order, entry.party)]
        for posting in post(entry):
            amount = format_amount(posting.amount_minor, entry.currency), entry.currency
            mapped = export.get_name(posting.code), look_up(export.mapping.numbers, posting.code)
            tax_day = entry.tax_day or entry.day
            rows.append([number, entry.day, entry.type, *texts, posting.code, *amount, *mapped, tax_day])
    return _write_csv(rows)


def write_list(export: LedgerExport) -> str:
    """Return one CSV row for each entry."""
    texts = ["type", "number", "invoice", "order", "party", "party_vat_id", "country", "due", "currency"]
    texts += ["tax_category", "tax_percent", "payment_method", "payment_id"]
    amounts = ["net", "tax", "rounding", "gross", "paid"]
    rows: list[Sequence[object]] = [["date", "document_date", *texts, *amounts, "jurisdiction", "taxes", "exemption"]]
    for entry in export.entries:
        *charged, paid = (format_amount(getattr(entry, f"{name}_minor"), entry.currency) for name in amounts)
        if entry.party_account is accounts.Account.PENDING_INPUT_TAX:  # The invoice's own row has the other amounts.
            charged = ["", format_amount(entry.tax_minor, entry.currency), "", ""]
        taxes = (f"{tax.name} {format_amount(tax.tax_minor, entry.currency)}".lstrip() for tax in entry.named_taxes)
        rows.append(
            [
                entry.day,
                entry.document_day,
                *(escape_csv_formula(getattr(entry, name)) for name in texts),
                *(cell if entry.number or entry.gross_minor else "" for cell in charged),
                paid if entry.paid_minor else "",
                escape_csv_formula(entry.place),
                escape_csv_formula("; ".join(taxes)),
                escape_csv_formula(entry.exemption),
            ]
        )
    return _write_csv(rows)


def write_cash_book(export: LedgerExport) -> str:
    """Return one CSV row for each payment. Money that came in is positive."""
    rows: list[Sequence[object]] = [("date", "kind", "payee", "amount", "currency", "description", "id")]
    for entry in export.entries:
        if entry.paid_minor and entry.payment_method != OFFSET_METHOD:
            amount = format_amount(post(entry)[0].amount_minor, entry.currency), entry.currency
            party = escape_csv_formula(entry.party)
            rows.append((entry.day, entry.type, party, *amount, escape_csv_formula(entry.description), entry.id))
    return _write_csv(rows)


def write_quickbooks(export: LedgerExport) -> str:
    """Return a journal entry for each month, for "Import journal entries" in QuickBooks Online."""
    currency = export.require_currency()
    date_format = "%m/%d/%Y" if export.country == "US" else "%d/%m/%Y"
    rows: list[Sequence[object]] = [("Journal No.", "Journal Date", "Account Name", "Description", "Debits", "Credits")]
    for day, (code, _, amount_minor) in _sum_by_month(export, _post_without_rates, _MAX_QUICKBOOKS_ROWS):
        amount = format_amount(abs(amount_minor), currency)
        sides = (amount, "") if amount_minor > 0 else ("", amount)
        names = export.get_name(code), accounts.get_name(code)
        rows.append((f"CN-{day:%Y%m%d}-{currency}", day.strftime(date_format), *names, *sides))
    return _write_csv(rows)


def write_xero(export: LedgerExport) -> str:
    """Return a manual journal for each month, in Xero's import template. Raises InvalidInputError."""
    currency = export.require_currency()
    totals = _sum_by_month(export, partial(post_with_rates, country=export.country), _MAX_XERO_ROWS)
    numbers = require_numbers((total.code for _, total in totals), lambda code: look_up(export.mapping.numbers, code))
    tracking = ["TrackingName1", "TrackingOption1", "TrackingName2", "TrackingOption2"]
    rows: list[Sequence[object]] = [
        ("*Narration", "*Date", "Description", "*AccountCode", "*TaxRate", "*Amount", *tracking)
    ]
    for day, (code, rate, amount_minor) in totals:
        cells = export.get_name(code), numbers[code], rate, format_amount(amount_minor, currency)
        # A month's name is unambiguous in every edition.
        rows.append((f"coopnode {day} {currency}", f"{day:%d %b %Y}", *cells, *("" for _ in tracking)))
    return _write_csv(rows)


def require_numbers(codes: Iterable[str], get_number: Callable[[str], str]) -> dict[str, str]:
    """Return the accounts' numbers by code. Raises InvalidInputError, naming all that have none."""
    numbers = {code: get_number(code) for code in sorted(set(codes))}
    if missing := [f"{accounts.get_name(code)} (`{code}`)" for code, number in numbers.items() if not number]:
        raise InvalidInputError(
            "Enter your bookkeeper's numbers for these accounts under Account mapping (`coopnode books map`): {names}.",
            names=", ".join(missing),
        )
    return numbers


def _sum_opening_balances(entries: Iterable[LedgerEntry]) -> dict[tuple[str, str], int]:
    """Return the balances by code and currency. The result so far is equity, so that the period's own starts at 0."""
    balances = Counter[tuple[str, str]]()
    for entry in entries:
        for posting in post(entry):
            is_result = posting.account in accounts.INCOME_ACCOUNTS + accounts.EXPENSE_ACCOUNTS
            balances[accounts.Account.RETAINED if is_result else posting.code, entry.currency] += posting.amount_minor
    return {key: minor for key, minor in sorted(balances.items()) if minor}


def _post_without_rates(entry: LedgerEntry) -> Iterator[RatedPosting]:
    return (RatedPosting(posting.code, "", posting.amount_minor) for posting in post(entry))


def _sum_by_month(
    export: LedgerExport, post_entry: Callable[[LedgerEntry], Iterable[RatedPosting]], max_rows: int
) -> list[tuple[date, RatedPosting]]:
    """Return the totals with their month's last day. The importers take too few rows for the single postings."""
    totals = Counter[tuple[date, str, str]]()
    for entry in export.entries:
        last_day = min(get_month_end(get_month(entry.day)), export.period.last)
        for posting in post_entry(entry):
            totals[last_day, posting.code, posting.rate] += posting.amount_minor
    if len(totals) >= max_rows:
        raise InvalidInputError("This software imports at most {count} rows. Choose a shorter period.", count=max_rows)
    return [(day, RatedPosting(code, rate, minor)) for (day, code, rate), minor in sorted(totals.items()) if minor]


def _sanitize(text: str) -> str:
    """Collapse text to one line, and replace hledger's delimiters."""
    return " ".join(text.split()).translate({ord("|"): "/", ord(";"): ","})


def _write_csv(rows: Iterable[Sequence[object]]) -> str:
    csv.writer(output := io.StringIO()).writerows(rows)
    return output.getvalue()
