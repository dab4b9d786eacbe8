"""RPC operations for viewing the treasury and recording journal entries."""

from __future__ import annotations

import re
from datetime import UTC, date

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError, truncate_input
from coopnode.common.i18n import Message, to_date
from coopnode.common.inputs import parse_date_ms, parse_last_day_ms
from coopnode.common.money import format_minor, parse_price_input
from coopnode.common.schemas import Json
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.governance.proposal_builder import resolve_member
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, add_months, to_month
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.statements import SETTLEMENT_KINDS
from coopnode.shop.invoices import signed_accounts
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.invoices.bank_details import parse_account
from coopnode.shop.invoices.settings import load_bank_country
from coopnode.shop.ledger import exports
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.mapping import load_mapping
from coopnode.shop.ledger.periods import ONE_DAY, DateRange, describe_late_booking, get_month, parse_past_day
from coopnode.shop.treasury import audits, billing_statements, payouts, reports, views
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.funding import FundedStatement
from coopnode.shop.treasury.journal_books import MAX_BOOKING_DELAY
from coopnode.shop.treasury.rpc_schemas import (
    FILE_EXTENSIONS,
    TAX_PAYMENT,
    ExportJournal,
    ExportStatements,
    GetStatement,
    GetTreasuryReport,
    MarkStatementPaid,
    ProofRequestResult,
    RecordedJournalEntry,
    RecordJournalEntry,
    RequestProof,
    ReverseJournalEntry,
    SetNodeCost,
    SetTreasuryAccount,
    StatementReportView,
    StatementSettlement,
    TreasuryExport,
    TreasuryReportView,
)
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot

_PERIOD = re.compile(r"(\d{4})(?:-(\d{2}))?", re.ASCII)
_MIN_ID_CHARS = 4


def get_treasury_report(tx: Transaction, context: NodeContext, request: GetTreasuryReport) -> TreasuryReportView:
    """Return the treasury report for a year or month."""
    return views.TreasuryReport(tx, context, parse_period(request.period, context.env.now_ms())).to_view()


def record_journal_entry(tx: Transaction, context: NodeContext, request: RecordJournalEntry) -> RecordedJournalEntry:
    """Record a payment to or from the co-op. Raises NodeError if it is invalid or this member is not the treasurer."""
    require_treasurer(tx, context)
    entry = _build_journal_entry(tx, context, request)
    if (entry.kind not in journal.INCOME_KINDS or entry.kind in journal.CAPITAL_KINDS) and not request.allow_excess:
        is_year_open = entry.accounting_month // 100 >= to_month(context.env.now_ms()) // 100
        if entry.kind is journal.JournalEntryKind.PATRONAGE_REFUND and is_year_open:
            raise InvalidInputError("A patronage refund is due only after the end of its year. Enter a past year.")
        remaining_minor = payouts.PayoutCheck(tx, context).get_remaining_minor(entry)
        if entry.amount_minor > remaining_minor:
            hint = Message("Check the amount, member, period and vote.")
            if entry.kind in journal.CAPITAL_KINDS:
                hint = Message("A member pays the voted price for one share, and gets it back after leaving.")
            raise InvalidInputError(
                "Only {amount} is approved or due for this payment. {hint} If the money has really been paid, record "
                "it as an excess payment.",
                amount=format_minor(remaining_minor, entry.currency),
                hint=hint,
            )
        if entry.kind in SETTLEMENT_KINDS:
            _require_funded(tx, context, entry)
    if entry.kind in journal.INCOME_KINDS or not request.allow_excess:
        _require_new_payment(tx, context, entry)
    return _publish_payments(tx, context, dict(entry.record))


def _publish_payments(tx: Transaction, context: NodeContext, *values: Json) -> RecordedJournalEntry:
    """Publish the entries of one day, with a warning if that day is closed."""
    result = publish_journal_records(tx, context, *values)
    if closed_until := CoopBooks(tx, context).closed_until:
        day = date.fromisoformat(values[0]["day"])
        result.warning = describe_late_booking(day, max(day, closed_until + ONE_DAY))
    return result


def _require_funded(tx: Transaction, context: NodeContext, entry: journal.JournalEntry) -> None:
    period = AccountingPeriod(entry.accounting_month, entry.accounting_month)
    run = billing_statements.load_statements(tx, context, period)
    funded = billing_statements.load_funding(tx, context, period, run)[entry.member_id or b"", entry.currency]
    is_payout = entry.kind is journal.JournalEntryKind.PAYOUT
    if entry.amount_minor > (funded.max_payout_minor if is_payout else funded.max_fee_refund_minor):
        raise _build_unfunded_error(tx, context, funded)


def _build_unfunded_error(tx: Transaction, context: NodeContext, funded: FundedStatement) -> InvalidInputError:
    return InvalidInputError(
        "The co-op still awaits this money from {names}. Record their payment first. If the payout has really "
        "been made, record it as an excess payment.",
        names=funded.format_debtors(CatalogReader(tx, context).get_member_name),
    )


def _require_new_payment(tx: Transaction, context: NodeContext, entry: journal.JournalEntry) -> None:
    """Raise InvalidInputError if the journal has an entry that may be the same payment."""
    for earlier in reports.load_journal(tx, context).valid_entries:
        if _is_same_payment(entry, earlier):
            raise InvalidInputError(
                "This payment is already recorded as {id}. If it is another one, give it its own description.",
                id=earlier.entry_id.hex(),
            )


def _is_same_payment(entry: journal.JournalEntry, earlier: journal.JournalEntry) -> bool:
    """Return whether nothing tells a new entry from an earlier one. Leaving out the description does not."""

    def get_text(payment: journal.JournalEntry, field: str) -> str:
        return re.sub(r"\W", "", payment.record.get(field, "").casefold())

    def describe(payment: journal.JournalEntry) -> object:
        party = payment.member_id or get_text(payment, "name")
        return payment.kind, party, payment.amount_minor, payment.currency, payment.poll_id

    if describe(entry) != describe(earlier):
        return False
    if get_text(entry, "description") not in ("", get_text(earlier, "description")):
        return False
    if entry.kind is journal.JournalEntryKind.REBATE:
        return abs(entry.at_ms - earlier.at_ms) < 365 * DAY_MS
    if "month" in entry.record and "month" in earlier.record:  # The date defaults to the day of recording.
        return entry.accounting_month == earlier.accounting_month
    return bool(entry.record["day"] == earlier.record.get("day"))


def reverse_journal_entry(tx: Transaction, context: NodeContext, request: ReverseJournalEntry) -> RecordedJournalEntry:
    """Void any treasurer's journal entry. Both stay visible. Treasurer only."""
    require_treasurer(tx, context)
    prefix = request.entry.strip().lower()
    reason = " ".join(request.reason.split())
    entries = reports.load_journal(tx, context).entries if len(prefix) >= _MIN_ID_CHARS else ()
    matches = [entry for entry in entries if entry.entry_id.hex().startswith(prefix)]
    if not matches and any(entry.reversal and entry.reversal.entry_id.hex().startswith(prefix) for entry in entries):
        raise InvalidInputError("A reversal cannot be reversed. Record the original entry again instead.")
    if len(matches) != 1:
        raise InvalidInputError("No single journal entry has the ID '{text}'.", text=truncate_input(request.entry))
    if matches[0].reversal is not None:
        raise InvalidInputError("This entry has already been reversed.")
    if not 0 < len(reason.encode()) <= 500 or not reason.isprintable():
        raise InvalidInputError("Enter a short reason for the reversal.")
    if request.backdate:
        _require_open_year(CoopBooks(tx, context), matches[0])
    return publish_journal_records(
        tx,
        context,
        {
            "kind": journal.REVERSAL,
            "reverses": matches[0].entry_id,
            "description": reason,
            "backdated": request.backdate,
        },
    )


def _require_open_year(books: CoopBooks, entry: journal.JournalEntry) -> None:
    year = books.get_payment(entry.entry_id).day.year
    if books.closed_until and books.closed_until >= date(year, 12, 31):
        raise InvalidInputError(
            "The co-op's books for {year} are closed. Reverse the entry without backdating it.", year=str(year)
        )


def set_treasury_account(tx: Transaction, context: NodeContext, request: SetTreasuryAccount) -> RecordedJournalEntry:
    """Publish the account into which members pay their statements, or withdraw it if it is empty. Treasurer only."""
    require_treasurer(tx, context)
    account = parse_account(AccountNumbers.of(request.account), load_bank_country(tx, context))
    holder = " ".join(request.account.name.split())[:70]
    if bool(holder) != bool(account) or not holder.isprintable():
        raise InvalidInputError("Enter both the account holder and the account, or neither.").for_field("name")
    record = {"kind": journal.BANK_ACCOUNT, "key": context.keys.identity.current.key}
    return publish_journal_records(tx, context, record | signed_accounts.write_treasury_account(holder, account))


def publish_journal_records(tx: Transaction, context: NodeContext, *values: Json) -> RecordedJournalEntry:
    """Add records to the journal, dated now unless they have a date, and return the ID of the first."""
    now_ms = context.env.now_ms()
    # A closing includes the records up to a key, so keys must grow even if the clock does not.
    stamps = (key[:13] for key in own_records.get_own_records(tx, context, journal.JOURNAL_COLLECTION))
    stamp = max([now_ms, *(int(digits) + 1 for digits in stamps if digits.isdigit())])
    keys = [f"{stamp:013}-{index:06}-{context.env.random_bytes(4).hex()}".encode() for index in range(len(values))]
    today = {"at_ms": now_ms, "day": str(to_date(now_ms, context.config.zone))}
    rows = [
        (journal.JOURNAL_COLLECTION, key, value if "at_ms" in value else today | value)
        for key, value in zip(keys, values, strict=True)
    ]
    own_records.publish_records(tx, context, rows)
    entry_id = journal.derive_entry_id(context.member_id, keys[0])
    return RecordedJournalEntry(get_publication_status(tx, context), entry_id.hex())


def get_statement(tx: Transaction, context: NodeContext, request: GetStatement) -> StatementReportView:
    """Return a member's monthly billing statement and every member's balance."""
    member_id = _find_trader(tx, context, request.member) if request.member else context.member_id
    period = parse_statement_period(request.period, context.env.now_ms())
    report = billing_statements.build_statement_report(tx, context, period, member_id)
    if request.period or report.statements or (report.is_treasurer and report.currencies):
        return report
    # Rather than an empty statement, show the oldest unsettled one of the past year, or the open month's.
    trades = TradeSnapshot(tx, context.require_coop()).add_unpublished_sales(context)
    fees = trades.reconcile(AccountingPeriod(period.last - 100, to_month(context.env.now_ms()))).fees
    divisions = filter(None, (entry.division for entry in reports.load_journal(tx, context).valid_entries))
    for month in sorted({key[0] for key in fees} | {to_month(division.at_ms) for division in divisions}):
        other = billing_statements.build_statement_report(tx, context, AccountingPeriod(month, month), member_id)
        if any(row.outstanding.minor for row in other.statements):
            return other
    return report


def export_statements(tx: Transaction, context: NodeContext, request: ExportStatements) -> TreasuryExport:
    """Return all members' monthly billing statements as CSV."""
    period = parse_statement_period(request.period, context.env.now_ms())
    return TreasuryExport(billing_statements.export_statements_csv(tx, context, period))


def mark_statement_paid(tx: Transaction, context: NodeContext, request: MarkStatementPaid) -> StatementSettlement:
    """Record the payments that settle a member's monthly billing statement. Treasurer only."""
    require_treasurer(tx, context)
    period = parse_statement_period(request.period, context.env.now_ms())
    member_id = _find_trader(tx, context, request.member)
    if period.first != period.last:
        raise InvalidInputError("A statement covers one month. Specify it like 2026-12.")
    currency = _resolve_currency(context, request.currency)
    run = billing_statements.load_statements(tx, context, period)
    funded = billing_statements.load_funding(tx, context, period, run).get((member_id, currency))
    if funded is None or not (funded.can_settle or funded.is_waiting):
        raise InvalidInputError("This statement has no outstanding balance.")
    statement = funded.statement
    has_left = not context.require_state().is_member(member_id)  # this node may lack their sales
    if run.is_reopened(member_id, currency) or (has_left and statement.fee_paid_minor > statement.fee_minor == 0):
        raise InvalidInputError("This statement has a payment and a discrepancy. Record any further payment by hand.")
    if request.expected_minor not in (None, funded.transfer_minor):
        raise InvalidInputError(
            "This statement has changed since you viewed it. Nothing was recorded; review it and try again."
        )
    if not funded.can_settle:
        raise _build_unfunded_error(tx, context, funded)
    fields = {
        "currency": currency,
        "member": member_id,
        "month": period.last,
        **_date_record(tx, context, request.date),
    }
    values = [fields | {"kind": kind.value, "amount_minor": minor} for kind, minor in funded.list_entries()]
    recorded = _publish_payments(tx, context, *values)
    amount = PriceSchema.from_minor(funded.transfer_minor, currency)
    withheld = PriceSchema.from_minor(funded.withheld_minor, currency)
    return StatementSettlement(recorded.publication, amount, withheld, recorded.warning)


def request_proof(tx: Transaction, context: NodeContext, request: RequestProof) -> ProofRequestResult:
    """Ask two members for the signed orders behind their differing reports. Treasurer only."""
    if not reports.is_treasurer(tx, context):
        raise NodeError("Only the treasurer can request proof of a disputed claim.")
    period = parse_statement_period(request.period, context.env.now_ms())
    if period.first != period.last:
        raise InvalidInputError("A dispute concerns one month. Specify it like 2026-12.")
    mailbox = MessageBox(tx, context)
    currency = _resolve_currency(context, request.currency)
    trade = (
        period.last,
        currency,
        _find_trader(tx, context, request.seller),
        _find_trader(tx, context, request.buyer),
    )
    return ProofRequestResult(audits.request_proof(mailbox, trade))


def set_node_cost(tx: Transaction, context: NodeContext, request: SetNodeCost) -> PublishResult:
    """Publish or remove what it costs this member per month to run the node."""
    currency = _resolve_currency(context, request.currency)
    monthly_minor = parse_price_input(request.amount or "0", currency, "amount")
    record: Json = {"monthly_minor": monthly_minor, "currency": currency}
    if description := request.description.strip():
        record["text"] = description
    own_records.publish_records(
        tx, context, [(journal.COST_COLLECTION, journal.COST_KEY, record if monthly_minor else None)]
    )
    return PublishResult(get_publication_status(tx, context))


def export_journal(tx: Transaction, context: NodeContext, request: ExportJournal) -> TreasuryExport:
    """Export the co-op's income and expenses for hledger or as CSV."""
    if request.format not in FILE_EXTENSIONS:
        raise InvalidInputError("Unknown export format. Choose one of: {formats}.", formats=", ".join(FILE_EXTENSIONS))
    period = parse_period(request.period, context.env.now_ms())
    days = DateRange.from_months(period.first, period.last)
    entries = CoopBooks(tx, context).list_all_entries()
    export = exports.LedgerExport(days.select(entries), days, load_mapping(tx, is_coop=True))
    if request.format == "csv":
        # The cash book has no accounts that would show a tax payment.
        export = replace(export, entries=list(map(_name_tax_payment, export.entries)))
        return TreasuryExport(exports.write_cash_book(export))
    return TreasuryExport(exports.write_hledger(export, (entry for entry in entries if entry.day < days.first)))


def _name_tax_payment(entry: LedgerEntry) -> LedgerEntry:
    is_tax_payment = entry.type == journal.JournalEntryKind.EXPENSE and entry.party_account is Account.TAX_OFFICE
    return replace(entry, type=TAX_PAYMENT) if is_tax_payment else entry


def parse_period(text: str, now_ms: int) -> AccountingPeriod:
    """Parse a year or month. Raises InvalidInputError."""
    year = to_month(now_ms) // 100
    if not text:
        return AccountingPeriod(year * 100 + 1, year * 100 + 12)
    match = _PERIOD.fullmatch(text.strip())
    month = int(match[2]) if match and match[2] else 0
    if match is None or (match[2] and not 1 <= month <= 12):
        raise InvalidInputError(
            "'{text}' is not a valid period. Enter a year such as {year} or a month such as {year}-01.",
            text=truncate_input(text),
            year=year,
        )
    first = int(match[1]) * 100
    return AccountingPeriod(first + month, first + month) if month else AccountingPeriod(first + 1, first + 12)


def require_treasurer(tx: Transaction, context: NodeContext) -> None:
    """Raise NodeError unless this member is a treasurer."""
    if not reports.is_treasurer(tx, context):
        raise NodeError(
            "Only the treasurer can record journal entries. To elect one, run `coopnode vote propose --elect "
            "treasurer`."
        )


def parse_statement_period(text: str, now_ms: int) -> AccountingPeriod:
    """Parse the period of a billing statement; "" means the last complete month. Raises InvalidInputError."""
    if text:
        return parse_period(text, now_ms)
    previous = add_months(to_month(now_ms), -1)
    return AccountingPeriod(previous, previous)


def _build_journal_entry(tx: Transaction, context: NodeContext, request: RecordJournalEntry) -> journal.JournalEntry:
    """Build the record of a payment to or from the co-op from user input. Raises InvalidInputError."""
    now_ms = context.env.now_ms()
    currency = _resolve_currency(context, request.currency)
    texts = {"name": request.name, "description": request.description, "url": request.url}
    record: Json = {"kind": request.kind, "currency": currency}
    if request.amount.strip().startswith("-"):
        raise InvalidInputError("The amount cannot be negative. To correct an entry, reverse it.")
    record["amount_minor"] = parse_price_input(request.amount, currency, "amount")
    if request.tax_amount.strip():
        record["tax_minor"] = _parse_tax_amount(request, currency, record["amount_minor"])
    record |= {name: text.strip() for name, text in texts.items() if text.strip()}
    if member := request.member.strip():
        record["member"] = resolve_member(tx, context, member)
    elif request.kind in journal.PER_MEMBER_KINDS:
        raise InvalidInputError("Select a member. Fees, patronage refunds and statements are recorded per member.")
    if request.period.strip():
        record["month"] = parse_period(request.period, now_ms).last
    elif request.kind in journal.PASS_THROUGH_KINDS:
        raise InvalidInputError("Specify the month of the statement, which may differ from the payment date.")
    record |= _date_record(tx, context, request.date)
    paid_month = get_month(date.fromisoformat(record["day"]))
    if request.kind in journal.PER_MEMBER_KINDS and paid_month < to_month(record["at_ms"]):
        record.setdefault("month", paid_month)
    if request.kind == journal.JournalEntryKind.PATRONAGE_REFUND:
        record["recorded_ms"] = now_ms
    if request.until.strip():
        record["until_ms"] = parse_last_day_ms(request.until, context.config.zone, "until")
    if proposal := request.proposal.strip():
        record["poll"] = _find_spending_poll(tx, context, proposal)
    if not record.get("url", "https://").startswith(("https://", "http://")):
        raise InvalidInputError("The link must start with https://.")
    try:
        return journal.parse_journal_entry(record)
    except ProtocolError as error:
        raise InvalidInputError(
            "Invalid journal entry: {detail}.", detail=error.detail, code=error.reason.value
        ) from error


def _date_record(tx: Transaction, context: NodeContext, text: str) -> Json:
    """Return a payment's fields for an entered date, by default today. Raises InvalidInputError."""
    now_ms = context.env.now_ms()
    day = parse_past_day(text, to_date(now_ms, context.config.zone), "date")
    at_ms = min(now_ms, parse_date_ms(text) + DAY_MS // 2) if text.strip() else now_ms
    if reports.is_treasurer(tx, context, at_ms):
        return {"at_ms": at_ms, "day": str(day)}
    # `at_ms` must lie in this treasurer's term, but the books follow `day` (treasury.md, 3.5).
    if to_date(now_ms, UTC) - day > MAX_BOOKING_DELAY:
        raise InvalidInputError("This date is before your term and more than a year ago.").for_field("date")
    return {"at_ms": now_ms, "day": str(day)}


def _parse_tax_amount(request: RecordJournalEntry, currency: str, amount_minor: int) -> int:
    tax_minor = parse_price_input(request.tax_amount, currency, "tax_amount")
    if request.kind not in journal.TAXABLE_KINDS or tax_minor > amount_minor:
        raise InvalidInputError(
            "Only an expense, a rebate or a contribution can include tax, up to its amount."
        ).for_field("tax_amount")
    return tax_minor


def _find_trader(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Resolve a name or ID. A full ID need not be a member's, since a member can report trade with anyone."""
    return bytes.fromhex(text) if re.fullmatch("[0-9a-fA-F]{40}", text) else resolve_member(tx, context, text)


def _resolve_currency(context: NodeContext, text: str) -> str:
    return (text.strip() or context.config.currency).upper()


def _find_spending_poll(tx: Transaction, context: NodeContext, prefix: str) -> bytes:
    """Return the full ID of a passed spending proposal, given a prefix of the ID. Raises InvalidInputError."""
    approvals = reports.list_approved_spending(tx, context.require_coop())
    matches = [approval for approval in approvals if approval.poll_id.hex().startswith(prefix)]
    if len(matches) != 1:
        raise InvalidInputError("No approved spending matches this vote ID. Run `coopnode treasury show` to list them.")
    return matches[0].poll_id


OPERATIONS = (
    query(GetTreasuryReport, get_treasury_report),
    mutation(RecordJournalEntry, record_journal_entry),
    mutation(ReverseJournalEntry, reverse_journal_entry),
    mutation(SetTreasuryAccount, set_treasury_account),
    query(GetStatement, get_statement),
    query(ExportStatements, export_statements),
    mutation(MarkStatementPaid, mark_statement_paid),
    mutation(RequestProof, request_proof),
    mutation(SetNodeCost, set_node_cost),
    query(ExportJournal, export_journal),
)
