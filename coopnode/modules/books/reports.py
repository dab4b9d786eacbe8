"""The tables of the month-end report. Their amounts are sums of postings. Pure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, date
from typing import NamedTuple

from msgspec.structs import replace

from coopnode.common.i18n import Message, format_month, to_date
from coopnode.common.money import format_tax_rate
from coopnode.modules.books.rpc_schemas import ReportRow, ReportTable
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.ledger import accounts
from coopnode.shop.ledger.accounts import EXPENSE_ACCOUNTS, INCOME_ACCOUNTS, Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.jurisdictions import BookedTax, assign_tax, get_tax_office, is_value_added
from coopnode.shop.ledger.postings import post, sum_postings
from coopnode.shop.orders import walk_in_empties
from coopnode.shop.payments.views import get_kind_label
from coopnode.shop.taxes.models import DestinationRate
from coopnode.shop.treasury.billing_statements import get_due_ms

_DEBIT = 1
_CREDIT = -1


class _Column(NamedTuple):
    """A column of amounts: the postings to some accounts, positive on the given side."""

    title: Message
    side: int
    accounts: tuple[Account, ...]

    def sum(self, balances: Counter[Account]) -> int:
        return self.side * sum(balances.get(account, 0) for account in self.accounts)


_NET = _Column(
    Message("Net"),
    _CREDIT,
    (Account.SALES, Account.FEE_INCOME, Account.CONTRIBUTION_INCOME, Account.REBATES, Account.ADVANCES),
)
_TAX = _Column(Message("Tax"), _CREDIT, (Account.OUTPUT_TAX,))
_ROUNDING = _Column(Message("Rounding"), _CREDIT, (Account.ROUNDING,))
_GROSS = _Column(Message("Total"), _CREDIT, (*_NET.accounts, Account.OUTPUT_TAX, Account.ROUNDING))
_COST = _Column(Message("Net"), _DEBIT, (*EXPENSE_ACCOUNTS, Account.REBATES))
_INPUT_TAX = _Column(Message("Input tax"), _DEBIT, (Account.INPUT_TAX,))
_PURCHASES = (
    _COST,
    _Column(Message("Deductible tax"), _DEBIT, (Account.INPUT_TAX, Account.PENDING_INPUT_TAX)),
    _Column(Message("Tax moved between periods"), _CREDIT, (Account.PENDING_INPUT_TAX,)),
    _INPUT_TAX,
)
_OPEN = _Column(Message("Outstanding"), _DEBIT, (Account.RECEIVABLE,))
_TAX_DUE = (
    _TAX,
    _INPUT_TAX,
    _Column(Message("Net tax due"), _CREDIT, (Account.OUTPUT_TAX, Account.INPUT_TAX)),
    _Column(Message("After bad debts"), _CREDIT, (Account.OUTPUT_TAX, Account.INPUT_TAX, Account.BAD_DEBT_TAX)),
)
_RESULT = (
    _Column(Message("Income"), _CREDIT, INCOME_ACCOUNTS),
    _Column(Message("Expenses"), _DEBIT, EXPENSE_ACCOUNTS),
    _Column(Message("Result"), _CREDIT, INCOME_ACCOUNTS + EXPENSE_ACCOUNTS),
)
_BAD_DEBTS = (
    _Column(Message("Written off"), _DEBIT, (Account.BAD_DEBTS,)),
    _Column(Message("Recovered"), _CREDIT, (Account.RECOVERED,)),
    _Column(Message("Tax to claim back"), _DEBIT, (Account.BAD_DEBT_TAX,)),
)
_LABELS = {
    "currency": Message("Currency"),
    "country": Message("Country"),
    "place": Message("Jurisdiction"),
    "tax_category": Message("Tax category"),
    "tax_percent": Message("Tax rate (%)"),
    "party": Message("Name"),
    "party_vat_id": Message("VAT ID"),
    "payment_method": Message("Payment method"),
    "order": Message("Order"),
    "statement_month": Message("Month"),
    "invoice": Message("Invoice"),
    "number": Message("Document"),
    "document_day": Message("Date"),
    "due": Message("Due date"),
}
"""The titles of the entries' fields by which tables are grouped."""
_BY_TAX = "place tax_category tax_percent"


def build_tables(
    entries: Sequence[LedgerEntry],
    first_day: date,
    get_party: Callable[[LedgerEntry], str],
    registrations: Mapping[tuple[str, str], str],
    country: str,
    *,
    is_in_eu: bool,
) -> dict[str, ReportTable]:
    """Return a period's report, given all entries up to its end.

    *get_party* names an entry's party. *registrations* is the result of `collect_registrations`.
    """
    booked = [entry for entry in entries if entry.day >= first_day and not entry.is_opening]
    booked = [entry for entry in booked if entry.account is not Account.TAX_OFFICE]  # Settling changes no return.
    supplies = [entry for entry in booked if entry.account in _NET.accounts and not entry.is_purchase]
    sales = [entry for entry in supplies if _is_documented(entry)]
    taxed = [entry for entry in supplies if _is_documented(entry) or entry.tax_minor or entry.is_taxed_advance]
    in_eu = [entry for entry in taxed if entry.is_foreign and entry.country in {*EU_COUNTRIES, "XI"}]
    oss = [entry for entry in in_eu if entry.tax_category == "S"]
    ec_sales = [entry for entry in in_eu if entry.tax_category in ("K", "AE")]
    purchases = [entry for entry in booked if entry.is_purchase and (entry.tax_category or entry.tax_minor)]
    bad_debts = [
        replace(entry, party=get_party(entry))
        for entry in booked
        if entry.account in (Account.BAD_DEBTS, Account.RECOVERED)
    ]
    advances = (entry for entry in taxed if entry.account is Account.ADVANCES)
    has_jurisdictions = not is_in_eu or any(entry.named_taxes for entry in taxed)
    return {
        "sales": _sum(Message("Sales"), sales, "currency", _NET, _TAX, _ROUNDING, _GROSS),
        "result": _sum(Message("Result"), booked, "currency", *_RESULT),
        "tax_due": _sum_tax_due(booked, country),
        "jurisdictions": _sum_by_jurisdiction(taxed if has_jurisdictions else (), registrations),
        "tax": _sum(Message("Tax by rate and country"), taxed, _BY_TAX, _NET, _TAX),
        "taxed_advances": _sum(Message("Of that, advance payments less those supplied"), advances, _BY_TAX, _NET, _TAX),
        "oss": _sum(Message("One-stop shop (OSS)"), oss, "country tax_percent", _NET, _TAX),
        "ec_sales": _sum(Message("EC sales list"), ec_sales, "party_vat_id tax_category", _NET),
        "purchases": _sum(Message("Purchases"), purchases, _BY_TAX, *_PURCHASES),
        "pending_input_tax": _sum_postponed_tax(booked),
        "bad_debts": _sum(Message("Bad debts"), bad_debts, "order party place tax_percent", *_BAD_DEBTS),
        "payments": _sum_payments(filter(_is_buyers_payment, booked)),
        **_build_open_items(entries, get_party),
        "prepaid_credit": _sum_prepaid_credit(entries),
        "member_balances": _sum_member_balances(entries),
        "accounts": _build_trial_balance(entries, first_day),
        "documents": _sum(Message("Documents"), sales, "number document_day party", _NET, _TAX, _GROSS),
    }


def collect_registrations(rates: Iterable[DestinationRate]) -> dict[tuple[str, str], str]:
    """Return the seller's registration numbers, by the place and the name under which each tax is booked."""
    registrations = {}
    for rate in (rate for rate in rates if rate.registration):
        taxes = assign_tax(BookedTax(rate.place, rate.name, format_tax_rate(rate.rate_bp), 0))
        if len(taxes) == 1:  # A rate that stands for two taxes does not say whose number it has.
            registrations[taxes[0].place, taxes[0].name] = rate.registration
    return registrations


def _is_documented(entry: LedgerEntry) -> bool:
    """Return whether an entry has a document. A walk-in's deposit payout is its own."""
    return bool(entry.number) or entry.type == walk_in_empties.ENTRY_TYPE


def get_account_name(code: str) -> str:
    """Return an account's name in the current language."""
    return accounts.translate_name(code).replace(":", ": ")


def _build_open_items(
    entries: Sequence[LedgerEntry], get_party: Callable[[LedgerEntry], str]
) -> dict[str, ReportTable]:
    claims = defaultdict(list)
    for entry in entries:
        if entry.account is not Account.ADVANCES:  # what is paid ahead is listed with its tax
            claims[entry.order_id, entry.statement_month, entry.currency, entry.is_purchase].append(entry)
    owed: list[LedgerEntry] = []
    advances: list[LedgerEntry] = []
    payables: list[LedgerEntry] = []
    for claim in claims.values():
        if debt_minor := sum_postings(claim, Account.RECEIVABLE, Account.PAYABLE):
            latest = next((entry for entry in reversed(claim) if entry.type in ("invoice", "receipt")), claim[0])
            if latest.statement_month:
                latest = _describe_fee_claim(claim)
            party = get_party(latest)
            rows = [
                replace(row, order=latest.order, invoice=latest.invoice, party=party, due=latest.due) for row in claim
            ]
            if not latest.statement_month:
                rows += _move_to_older_invoices(claim, rows[0], -debt_minor if latest.is_purchase else debt_minor)
            if latest.is_purchase:
                payables += rows
            else:
                (owed if debt_minor > 0 else advances).extend(rows)
    # The co-op's claims are for a month's fees, and a shop's for an order.
    subject = "statement_month" if any(entry.statement_month for entry in owed + advances) else "order"
    payable = _Column(_OPEN.title, _CREDIT, (Account.PAYABLE,))
    return {
        "balance": _sum(Message("Receivables less advance payments"), owed + advances, "currency", _OPEN),
        "receivables": _sum(Message("Open receivables"), owed, f"{subject} invoice party due", _OPEN),
        "advances": _sum(Message("Advance payments and refunds due"), advances, f"{subject} party", _OPEN),
        "payables": _sum(Message("Trade payables"), payables, "party order invoice due", payable),
    }


def _move_to_older_invoices(claim: list[LedgerEntry], row: LedgerEntry, debt_minor: int) -> Iterator[LedgerEntry]:
    """Yield the entries that move a debt from *row*'s invoice to older ones, as far as it exceeds that invoice.

    Payments count toward an order's oldest invoice first.
    """
    amounts = Counter[str]()
    for entry in claim:
        amounts[entry.invoice] += entry.gross_minor if entry.number else 0
    debt_minor -= max(0, amounts[row.invoice])
    older = {entry.invoice: entry for entry in claim if entry.type in ("invoice", "receipt")}
    for number, invoice in reversed(older.items()):
        if number != row.invoice and (open_minor := min(debt_minor, amounts[number])) > 0:
            debt_minor -= open_minor
            moved = replace(invoice - invoice, net_minor=open_minor, party=row.party)
            yield moved
            yield replace(-moved, invoice=row.invoice, due=row.due)


def _describe_fee_claim(claim: list[LedgerEntry]) -> LedgerEntry:
    """Return one of the entries for a member's month, with its uncredited invoices and the first one's due date."""
    amounts = Counter[str]()
    for entry in claim:
        amounts[entry.invoice] += entry.gross_minor
    invoices = [entry for entry in claim if entry.type == "invoice" and amounts[entry.invoice]]
    issued_on = min((entry.document_day for entry in invoices), default=date.min)
    due = max(issued_on, to_date(get_due_ms(claim[0].statement_month), UTC))
    return replace(claim[0], invoice=", ".join(entry.number for entry in invoices), due=str(due))


def _sum_prepaid_credit(entries: Iterable[LedgerEntry]) -> ReportTable:
    """Return the customers' unspent credit. It belongs to no order, so the open items omit it."""
    table = _sum(Message("Prepaid credit"), entries, "currency", _Column(_OPEN.title, _DEBIT, (Account.PREPAID,)))
    return replace(table, rows=[row for row in table.rows if row.amounts[0].minor])


def _sum_member_balances(entries: Iterable[LedgerEntry]) -> ReportTable:
    """Return what each member owes the co-op besides fees. The trial balance has only the sum."""
    table = _sum(
        Message("Owed by members (+) and to members (−), besides fees"),
        (entry for entry in entries if entry.statement_month),
        "party",
        _Column(_OPEN.title, _DEBIT, (Account.MEMBERS,)),
    )
    return replace(table, rows=[row for row in table.rows if row.amounts[0].minor])


def _build_trial_balance(entries: Iterable[LedgerEntry], first_day: date) -> ReportTable:
    sums = defaultdict[tuple[str, str], Counter[str]](Counter)
    for entry in entries:
        for posting in post(entry):
            code = posting.code
            if entry.day.year < first_day.year and posting.account in _RESULT[-1].accounts:
                code = Account.RETAINED
            amounts = sums[entry.currency, code]
            amounts["closing"] += posting.amount_minor
            if entry.day < first_day:
                amounts["opening"] += posting.amount_minor
            else:
                amounts["debit" if posting.amount_minor > 0 else "credit"] += abs(posting.amount_minor)
    rows = []
    for currency, code in sorted(sums, key=lambda key: (key[0], accounts.get_position(key[1]))):
        if any(figures := [sums[currency, code][name] for name in ("opening", "debit", "credit", "closing")]):
            rows.append(_build_row([str(code)], [get_account_name(code)], figures, currency))
    columns = Message("Opening balance"), Message("Debits"), Message("Credits"), Message("Closing balance")
    return ReportTable(Message("Trial balance"), [Message("Ledger account"), *columns], rows)


def _sum_tax_due(entries: Iterable[LedgerEntry], home: str) -> ReportTable:
    """Return what each tax office is owed for the period, before any payment."""
    groups = defaultdict[tuple[str, str], Counter[Account]](Counter)
    for entry in entries:
        for posting in post(entry) if entry.tax_minor else ():
            if posting.account in _TAX_DUE[-1].accounts:
                office = get_tax_office(posting.subaccount[0])
                groups[office or home, entry.currency][posting.account] += posting.amount_minor
    rows = [
        _build_row([place], [accounts.get_place_name(place)], (column.sum(balances) for column in _TAX_DUE), currency)
        for (place, currency), balances in sorted(groups.items())
    ]
    return ReportTable(Message("Net tax due"), [_LABELS["place"], *(column.title for column in _TAX_DUE)], rows)


def _sum_postponed_tax(entries: Iterable[LedgerEntry]) -> ReportTable:
    """Return the input tax that has left or entered the period, and not just moved within it."""
    moved = (entry for entry in entries if entry.party_account is Account.PENDING_INPUT_TAX)
    table = _sum(
        Message("Input tax moved to the month of its invoice"), moved, "party invoice document_day", _INPUT_TAX
    )
    return replace(table, rows=[row for row in table.rows if row.amounts[0].minor])


def _sum_by_jurisdiction(sales: Iterable[LedgerEntry], registrations: Mapping[tuple[str, str], str]) -> ReportTable:
    """Return what a sales tax return asks for. A sale counts under each of its taxes, an export under none."""
    sums = defaultdict[tuple[str, str, str], Counter[str]](Counter)
    for entry in sales:
        for tax in entry.taxes if entry.tax_category != "G" else ():
            # A cutoff has the fields of its order's first document, whatever its own tax is.
            is_untaxed = not (entry.named_taxes or entry.tax_minor)
            place = entry.destination if entry.destination and is_untaxed else tax.place
            amounts = sums[place, tax.name, entry.currency]
            amounts[_classify_sale(entry, tax)] -= sum_postings([entry], *_NET.accounts)
            amounts["tax"] += tax.tax_minor
    titles = {
        "taxable": Message("Taxable sales"),
        "zero_rated": Message("Zero-rated"),
        "exempt": Message("Exempt sales"),
        "tax": _TAX.title,
    }
    if not any(amounts["zero_rated"] for amounts in sums.values()):
        del titles["zero_rated"]
    rows = [
        _build_row(
            [place, name],
            [accounts.get_place_name(place), " · ".join(filter(None, (name, registrations.get((place, name)))))],
            (amounts[key] for key in titles),
            currency,
        )
        for (place, name, currency), amounts in sorted(sums.items())
    ]
    columns = [_LABELS["place"], Message("Tax name"), *titles.values()]
    return ReportTable(Message("Tax by jurisdiction"), columns, rows)


def _classify_sale(sale: LedgerEntry, tax: BookedTax) -> str:
    if tax.percent != "0":
        return "taxable"
    # Only under a VAT do the two differ: a zero-rated sale keeps the right to deduct input tax.
    return "zero_rated" if sale.tax_category in ("Z", "K") and is_value_added(tax) else "exempt"


def _is_buyers_payment(entry: LedgerEntry) -> bool:
    return bool(entry.paid_minor) and (entry.is_sale or entry.party_account is Account.COLLECTED)


def _sum_payments(payments: Iterable[LedgerEntry]) -> ReportTable:
    sums = Counter[tuple[str, str]]()
    for entry in payments:
        sums[entry.payment_method, entry.currency] += post(entry)[0].amount_minor
    rows = [
        _build_row([method], [_describe("payment_method", method)], [amount_minor], currency)
        for (method, currency), amount_minor in sorted(sums.items())
    ]
    return ReportTable(Message("Payments"), [_LABELS["payment_method"], Message("Amount")], rows)


def _sum(title: Message, entries: Iterable[LedgerEntry], group_by: str, *columns: _Column) -> ReportTable:
    fields = group_by.split()
    groups = defaultdict[tuple[str, ...], Counter[Account]](Counter)
    for entry in entries:
        balances = groups[*(str(getattr(entry, name)) for name in fields), entry.currency]
        for posting in post(entry):
            balances[posting.account] += posting.amount_minor
    rows = []
    for (*labels, currency), balances in sorted(groups.items()):
        amounts = (column.sum(balances) for column in columns)
        rows.append(_build_row(labels, list(map(_describe, fields, labels)), amounts, currency))
    return ReportTable(title, [*(_LABELS[name] for name in fields), *(column.title for column in columns)], rows)


def _build_row(labels: list[str], texts: list[str], amounts_minor: Iterable[int], currency: str) -> ReportRow:
    return ReportRow(labels, [PriceSchema.from_minor(minor, currency) for minor in amounts_minor], texts)


def _describe(field: str, value: str) -> str:
    if field == "tax_category" and value:
        return accounts.TAX_CATEGORY_NAMES[value].translate()
    if field == "statement_month":
        return format_month(int(value))
    if field == "payment_method":
        return name.translate() if (name := accounts.METHOD_NAMES.get(value)) else get_kind_label(value)
    return accounts.get_place_name(value) if field in ("place", "country") else value
