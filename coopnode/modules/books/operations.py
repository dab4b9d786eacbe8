"""RPC operations on the books of the shop and of the co-op."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC, date, datetime
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.gil import sharing_gil
from coopnode.common.i18n import Message, to_date
from coopnode.modules.books import MODULE, adjustments, checks, closings, documents, reports, tax_dates
from coopnode.modules.books import rpc_schemas as schemas
from coopnode.modules.books.service import ShopBooks
from coopnode.modules.books.tables import BookTable, encode_entries
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import issuing
from coopnode.shop.invoices.settings import load_invoice_settings
from coopnode.shop.ledger import accounts, clearing, datev, exports, xero_rates
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.mapping import AccountMapping, load_mapping, save_mapping
from coopnode.shop.ledger.periods import DateRange, get_month, get_month_end, parse_date_range
from coopnode.shop.ledger.postings import post
from coopnode.shop.orders import customer_accounts, seller_automation, sending
from coopnode.shop.orders import operations as orders
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.status import is_invoiced_monthly
from coopnode.shop.taxes.decision import follows_eu_rules
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.operations import publish_journal_records, require_treasurer
from coopnode.shop.treasury.reports import is_treasurer

if TYPE_CHECKING:
    from coopnode.node.runtime.node_runtime import NodeRuntime

_CSV_LAYOUTS = {
    "journal": exports.write_journal,
    "sales": exports.write_list,
    "purchases": exports.write_list,
    "quickbooks": exports.write_quickbooks,
    "xero": exports.write_xero,
}
_ACCOUNT_NAME = re.compile(r"(\w[^;]{0,150})?")
_ACCOUNT_NUMBER = re.compile(r"(\w[\w./-]{0,19})?", re.ASCII)


class _Books(NamedTuple):
    """The shop's or the co-op's books, up to the end of a period."""

    period: DateRange
    entries: list[LedgerEntry]
    closed_until: date | None
    country: str
    warnings: list[Message]
    undocumented: list[str]
    earlier_purchases: list[LedgerEntry]
    """Those in the periods that release 0.3 closed, on their own days."""

    @property
    def is_closed(self) -> bool:
        """Whether the period's entries are final."""
        return self.closed_until is not None and self.period.last <= self.closed_until


@sharing_gil()
def get_report(tx: Transaction, context: NodeContext, request: schemas.GetBookReport) -> schemas.BookReport:
    """Return the figures of a period."""
    books = _load_books(tx, context, request.period, is_coop=request.coop)
    return _build_report(tx, context, books, is_coop=request.coop)


def _build_report(tx: Transaction, context: NodeContext, books: _Books, *, is_coop: bool) -> schemas.BookReport:
    first, last = books.period
    terms = SellerTerms(tx, context, context.member_id)
    rates = [] if is_coop else terms.saved_tax_table.list_all_rates()  # The shop's numbers are not the co-op's.
    return schemas.BookReport(
        first_day=str(first),
        last_day=str(last),
        closed_until=str(books.closed_until or ""),
        undocumented=books.undocumented,
        warnings=books.warnings,
        tables=reports.build_tables(
            books.entries,
            first,
            partial(_get_party, tx, context),
            reports.collect_registrations(rates),
            books.country,
            is_in_eu=follows_eu_rules(terms.tax_table.origin),
        ),
        can_close=not is_coop or is_treasurer(tx, context),
    )


@sharing_gil()
def export_books(tx: Transaction, context: NodeContext, request: schemas.ExportBooks) -> schemas.BookFile:
    """Return a period's entries or documents as a file. Raises InvalidInputError.

    Only the files of closed periods are sure to add up, since an open day can still gain and lose entries.
    The others are marked as provisional.
    """
    if request.format not in schemas.EXPORT_FORMATS:
        name = truncate_input(request.format)
        choices = ", ".join(schemas.EXPORT_FORMATS)
        raise InvalidInputError("Unknown file format '{name}'. Choose one of: {choices}.", name=name, choices=choices)
    books = _load_books(tx, context, request.period, is_coop=request.coop)
    mapping = load_mapping(tx, is_coop=request.coop)
    mapping.numbers |= {code: number for code, _, number in (text.partition("=") for text in request.accounts)}
    # An advance is a debt to someone whom no invoice names yet.
    prepaid = {entry.order_id for entry in books.entries if entry.account is accounts.Account.ADVANCES}
    entries = [
        replace(entry, party=_get_party(tx, context, entry)) if entry.order_id in prepaid else entry
        for entry in _select_entries(books, request)
    ]
    export = exports.LedgerExport(entries, books.period, mapping, books.country)
    stem = f"{'coop_' if request.coop else ''}{books.period.first}_{books.period.last}"
    warnings = books.warnings
    if not books.is_closed:
        stem += "_provisional"
        warnings.append(
            Message("This period can still change. Close it and export again before you import it into other software.")
        )
    if request.format == "zip":
        return schemas.BookFile(
            f"documents_{stem}.zip",
            documents.write_zip(tx, context, export, books.entries, warnings, is_coop=request.coop),
            warnings,
        )
    if request.format == "hledger":
        earlier = (
            entry
            for entry in books.entries
            if entry.day < books.period.first and request.currency in ("", entry.currency)
        )
        return schemas.BookFile(f"{stem}.journal", exports.write_hledger(export, earlier).encode(), warnings)
    if request.format == "datev":
        now = datetime.fromtimestamp(context.env.now_ms() / 1_000, context.config.zone)
        if any(posting.account is accounts.Account.BAD_DEBT_TAX for entry in export.entries for posting in post(entry)):
            warnings.append(Message("DATEV corrects the VAT on bad debts by itself. Do not claim it again."))
        client = datev.DatevClient(request.consultant, request.client, request.chart)
        return schemas.BookFile(f"EXTF_{stem}.csv", datev.write_datev(export, client, now), warnings)
    is_for_importer = request.format in ("quickbooks", "xero")
    if is_for_importer:
        warnings += _iter_tax_code_warnings(
            export, has_rates=request.format == "xero" and books.country == xero_rates.RATED_COUNTRY
        )
    # Spreadsheets need a byte order mark, but an importer may take it for part of the first heading.
    encoding = "utf-8" if is_for_importer else "utf-8-sig"
    content = _CSV_LAYOUTS[request.format](export).encode(encoding)
    return schemas.BookFile(f"{request.format}_{stem}.csv", content, warnings)


def _iter_tax_code_warnings(export: exports.LedgerExport, *, has_rates: bool) -> Iterator[Message]:
    taxed = [entry for entry in export.entries if entry.tax_minor]
    if taxed and has_rates:
        yield Message("Xero's journals must be tax inclusive. Compare its VAT return with the report before you file.")
    if any(not (has_rates and xero_rates.is_in_return(entry)) for entry in taxed):
        yield Message("Some tax has no tax codes in this file, so add it to the other software's tax return yourself.")


def issue_missing(
    tx: Transaction, context: NodeContext, request: schemas.IssueMissingDocuments
) -> schemas.IssuedDocuments:
    """Issue an order's missing documents. A consumer whose address is incomplete gets a receipt."""
    mailbox = MessageBox(tx, context)
    last = _parse_period(context, request.period).last
    thread_id = orders.find_order(tx, request.order, OrderSide.SELLER).thread_id
    before = orders.load_order(tx, thread_id)
    if is_invoiced_monthly(before):
        customer_accounts.get_accounts(tx).issue_monthly_invoice(mailbox, thread_id)
    order = orders.load_order(tx, thread_id)
    while missing := tax_dates.find_missing_document(order, last, context.config.zone, context.env.now_ms()):
        kind, fields = missing
        with sending.checking_event():
            draft = issuing.draft_invoice(tx, context, thread_id, order, kind, fields)
        if kind is OrderEventKind.INVOICE and draft.gaps.buyer and not draft.invoice.buyer.vat_id:
            fields["receipt"] = True
        orders.send_order_event(mailbox, thread_id, OrderSide.SELLER, kind, fields)
        order = orders.load_order(tx, thread_id)
    documents = order.invoices[len(before.invoices) :] + order.credit_notes[len(before.credit_notes) :]
    return schemas.IssuedDocuments([issued.number for issued in documents])


def close_books(tx: Transaction, context: NodeContext, request: schemas.CloseBooks) -> schemas.BookReport:
    """Make all figures up to the end of a period final. Closing it again changes nothing. Raises NodeError."""
    if request.coop:
        _close_coop_books(tx, context, request)
        return get_report(tx, context, schemas.GetBookReport(request.period, coop=True))
    prepared, report = _prepare_closing(tx, context, request)
    _save_closing(tx, context, prepared)
    return report


async def _close_on_node(node: NodeRuntime, request: schemas.CloseBooks) -> schemas.BookReport:
    """Work from a snapshot, so that sales go on. What is backdated meanwhile lands in the open period."""
    if request.coop:
        return await node.transact(request)
    prepared, report = await node.read(_prepare_closing, node.context, request)
    await node.run_action(lambda tx: _save_closing(tx, node.context, prepared))
    return report


@sharing_gil()
def list_accounts(tx: Transaction, context: NodeContext, request: schemas.ListAccounts) -> schemas.AccountList:
    """Return the accounts that have postings or a mapping."""
    entries = CoopBooks(tx, context).list_all_entries() if request.coop else ShopBooks(tx, context, date.max).entries
    mapping = load_mapping(tx, is_coop=request.coop)
    used = {code for entry in entries for posting in post(entry) for code in (posting.account.value, posting.code)}
    return schemas.AccountList(
        [
            _build_account_view(code, mapping)
            for code in sorted({*used, *mapping.names, *mapping.numbers}, key=accounts.get_position)
        ]
    )


def map_account(tx: Transaction, _context: NodeContext, request: schemas.MapAccount) -> schemas.AccountView:
    """Save what the bookkeeper calls an account. Raises InvalidInputError."""
    code = request.account.strip()
    if accounts.find_account(code) is None or not _ACCOUNT_NAME.fullmatch(code) or not code.isprintable():
        raise InvalidInputError(
            "There is no account '{name}'. See `coopnode books accounts`.", name=truncate_input(code)
        )
    mapping = load_mapping(tx, is_coop=request.coop)
    changes = (request.name, _ACCOUNT_NAME, mapping.names), (request.number, _ACCOUNT_NUMBER, mapping.numbers)
    for entered, pattern, values in changes:
        text = values.pop(code, "")
        text = text if entered is None else " ".join(entered.split())
        if not (pattern.fullmatch(text) and text.isprintable()):
            raise InvalidInputError(
                "'{text}' is no valid account name or number. Start with a letter or digit, and keep it short.",
                text=truncate_input(text),
            )
        if text:
            values[code] = text
    save_mapping(tx, mapping, is_coop=request.coop)
    return _build_account_view(code, mapping)


def _build_account_view(code: str, mapping: AccountMapping) -> schemas.AccountView:
    standard = [datev.find_number(AccountMapping(), chart, code) for chart in ("03", "04")]
    return schemas.AccountView(
        code, reports.get_account_name(code), mapping.names.get(code, ""), mapping.numbers.get(code, ""), *standard
    )


def _load_books(tx: Transaction, context: NodeContext, period_text: str, *, is_coop: bool) -> _Books:
    period = _parse_period(context, period_text, is_coop=is_coop)
    if is_coop:
        coop = CoopBooks(tx, context)
        entries = [entry for entry in coop.list_all_entries() if entry.day <= period.last]
        country = coop.journal.issuer.get("country") or get_shop_country(tx, context)
        gaps = list(checks.iter_coop_gaps(tx, context, coop, period))
        return _Books(period, entries, coop.closed_until, country, gaps, [], [])
    shop = ShopBooks(tx, context, period.last)
    warnings = list(checks.iter_shop_warnings(tx, context, shop, period))
    opening = (entry for entry in (*shop.closed.entries, *shop.derived) if entry.is_carried_over and entry.is_purchase)
    earlier = [replace(entry, day=entry.document_day) for entry in opening]
    return _Books(period, shop.entries, shop.closed.last_day, shop.country, warnings, shop.undocumented, earlier)


def _belongs_to_purchases(entry: LedgerEntry) -> bool:
    return (
        entry.is_purchase
        and entry.account not in (accounts.Account.SHARE, accounts.Account.PATRONAGE_INCOME)
        and entry.party_account is not accounts.Account.TAX_OFFICE
        and entry.type != adjustments.DEFERRAL
    )


def _select_entries(books: _Books, request: schemas.ExportBooks) -> list[LedgerEntry]:
    entries = clearing.apply_payments(books.entries)
    if request.format == "purchases":
        entries = books.earlier_purchases + [entry for entry in entries if not entry.is_carried_over]
        entries = list(filter(_belongs_to_purchases, entries))
    elif request.format in ("sales", "zip"):
        # With the taxed advances, the list adds up to the tax return.
        entries = [
            entry for entry in entries if entry.is_sale or entry.is_taxed_advance or (request.coop and entry.number)
        ]
    return [entry for entry in books.period.select(entries) if request.currency in ("", entry.currency)]


@sharing_gil()
def _prepare_closing(
    tx: Transaction, context: NodeContext, request: schemas.CloseBooks
) -> tuple[closings.PreparedClosing, schemas.BookReport]:
    period = _parse_finished_period(context, request)
    last = period.last
    books = ShopBooks(tx, context, last)
    for blocker in checks.iter_shop_blockers(tx, context, books):
        raise InvalidInputError(blocker)
    digest = closings.compute_digest(books.entries, last.toordinal())
    prepared = closings.PreparedClosing(
        closings.BookClosing(last.toordinal(), books.read_ms, digest),
        books.closed.open_day,
        encode_entries((entry for entry in books.derived if entry.day <= last), books.closed.entries),
        books.event_counts,
    )
    warnings = list(checks.iter_shop_warnings(tx, context, books, period))
    closed = _Books(period, books.entries, max(last, books.closed.last_day or last), books.country, warnings, [], [])
    return prepared, _build_report(tx, context, closed, is_coop=False)


def _save_closing(tx: Transaction, context: NodeContext, prepared: closings.PreparedClosing) -> None:
    seller_automation.require_recovered(MessageBox(tx, context))
    if tx.meta.get_int(closings.CLOSED_DAY_KEY) + 1 != prepared.open_day.toordinal():
        raise InvalidInputError("Someone has just closed a period. Look at the report again.")
    tx.modules.enable(MODULE)
    closings.save_closing(tx, context, prepared)
    year = _get_today(context, is_coop=False).year - load_invoice_settings(tx).retention_years
    tx.table(BookTable).erase_names(f"{year}-01-01")


def _close_coop_books(tx: Transaction, context: NodeContext, request: schemas.CloseBooks) -> None:
    require_treasurer(tx, context)
    seller_automation.require_recovered(MessageBox(tx, context))
    period = _parse_finished_period(context, request)
    month = get_month(period.last)
    if period.last != get_month_end(month):
        raise InvalidInputError("The co-op's books close at the end of a month. Enter a month or a year.")
    books = CoopBooks(tx, context)
    if books.closed_until and books.closed_until >= period.last:
        return
    for gap in () if request.incomplete else checks.iter_coop_gaps(tx, context, books, period):
        raise InvalidInputError("{reason} Settle that first, or close as incomplete (`--incomplete`).", reason=gap)
    publish_journal_records(tx, context, *books.list_closing_records(month))


def _get_party(tx: Transaction, context: NodeContext, entry: LedgerEntry) -> str:
    """Return the name on an entry's invoice, or else on its order. That one stays out of the books, to be erasable."""
    if entry.party or not entry.order:
        return entry.party
    if (row := tx.table(OrderTable).get(bytes.fromhex(entry.order_id), OrderSide.SELLER)) is None:
        return ""
    return row.customer or ("" if row.for_guest else CatalogReader(tx, context).get_member_name(row.member_id))


def _get_today(context: NodeContext, *, is_coop: bool) -> date:
    return to_date(context.env.now_ms(), UTC if is_coop else context.config.zone)


def _parse_period(context: NodeContext, text: str, *, is_coop: bool = False) -> DateRange:
    return parse_date_range(text, _get_today(context, is_coop=is_coop))


def _parse_finished_period(context: NodeContext, request: schemas.CloseBooks) -> DateRange:
    period = _parse_period(context, request.period, is_coop=request.coop)
    if period.last >= _get_today(context, is_coop=request.coop):
        raise InvalidInputError("A period can be closed only after its last day.")
    return period


OPERATIONS = (
    query(schemas.GetBookReport, get_report),
    query(schemas.ExportBooks, export_books),
    mutation(schemas.IssueMissingDocuments, issue_missing),
    mutation(schemas.CloseBooks, close_books, on_node=_close_on_node),
    query(schemas.ListAccounts, list_accounts),
    mutation(schemas.MapAccount, map_account),
)
