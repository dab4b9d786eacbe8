"""RPC operations for viewing the treasury and recording journal entries."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError, ParseError, truncate_input
from coopnode.common.money import parse_price
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation, parse_date_ms, parse_member_id
from coopnode.protocol.catalog.office_records import OfficeTerm
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.journal import (
    COST_COLLECTION,
    COST_KEY,
    JOURNAL_COLLECTION,
    PASS_THROUGH_KINDS,
    JournalEntryKind,
)
from coopnode.protocol.treasury.sales import DAY_MS, to_month
from coopnode.protocol.treasury.statements import MemberStatement
from coopnode.storage import Transaction
from coopnode.treasury import journal_export, reports, statements, views
from coopnode.treasury.journal_export import JournalFormat
from coopnode.treasury.totals import AccountingPeriod

_PERIOD = re.compile(r"(\d{4})(?:-(\d{2}))?", re.ASCII)


def show_treasury(tx: Transaction, context: NodeContext, *, period: str = "") -> tuple[Json, PostCommit]:
    """Return the treasury report for a year (2026) or month (2026-12). Defaults to this year."""
    months = parse_period(period, context.env.now_ms())
    return views.serialize_treasury_report(tx, context, months) | {
        "is_treasurer": is_treasurer(tx, context)
    }, PostCommit()


def record_journal_entry(
    tx: Transaction, context: NodeContext, /, *, kind: str, amount: str, **typed: str
) -> tuple[Json, PostCommit]:
    """Record a journal entry from user input. Treasurer only. Raises InvalidInputError.

    Optional fields: `currency`; `member` (hex) or `name`; `period` of a fee or refund ("2026-12", "2026"); `vote` (ID
    prefix of the approving poll); `text`; `link`; `day` of the transfer; `until` (last day a sponsor is displayed).
    """
    _require_treasurer(tx, context)
    value = _parse_journal_input(
        tx, context, kind, amount, {name: text.strip() for name, text in typed.items() if text}
    )
    key = f"{context.env.now_ms():013}-{context.env.random_bytes(4).hex()}"
    post_commit = own_records.publish_records(tx, context, [(JOURNAL_COLLECTION, key.encode(), value)])
    return {"key": key, **publication_status.legacy_publication_status(tx, context)}, post_commit


def show_statement(
    tx: Transaction, context: NodeContext, *, period: str = "", member: str = ""
) -> tuple[Json, PostCommit]:
    """Return a member's monthly statement and all balances. Defaults to the last complete month.

    *member* is a hex ID, or "" for this member.
    """
    member_id = parse_member_id(member) if member else context.member_id
    report = statements.serialize_statements(
        tx, context, _parse_statement_period(period, context.env.now_ms()), member_id
    )
    return report | {"is_treasurer": is_treasurer(tx, context)}, PostCommit()


def export_statements(tx: Transaction, context: NodeContext, *, period: str = "") -> tuple[Json, PostCommit]:
    """Return all members' statements as CSV."""
    return {
        "text": statements.export_statements_csv(tx, context, _parse_statement_period(period, context.env.now_ms()))
    }, PostCommit()


def mark_statement_paid(
    tx: Transaction, context: NodeContext, *, member: str, period: str = "", currency: str = "", seen: str = ""
) -> tuple[Json, PostCommit]:
    """Record that a member's monthly statement was settled. Treasurer only.

    *seen* is the open amount shown to the user ("-12.50 EUR"). If it has changed since, nothing is recorded.
    """
    _require_treasurer(tx, context)
    months, member_id = _parse_statement_period(period, context.env.now_ms()), parse_member_id(member)
    if months.first != months.last:
        raise InvalidInputError("A statement covers one month. Specify it like 2026-12.")
    currency = (currency.strip() or context.config.currency).upper()
    statement = statements.load_statements(tx, context, months).statements.get((member_id, currency), MemberStatement())
    if not statement.get_settlement_entries():
        raise InvalidInputError("This statement has no outstanding balance.")
    text = views.serialize_signed_money(statement.outstanding_minor, currency)["text"]
    if seen and seen != text:
        raise InvalidInputError(
            "This statement has changed since you viewed it. Nothing was recorded; review it and try again."
        )
    common_fields = {"at_ms": context.env.now_ms(), "currency": currency, "member": member_id, "month": months.last}
    # The key includes the entry count, so a double submit before publication records only once.
    key = f"bill/{months.last}/{currency}/{member_id.hex()}/{statement.entry_count}"
    rows = [
        (
            JOURNAL_COLLECTION,
            f"{key}/{kind}".encode(),
            common_fields | {"kind": kind.value, "amount_minor": amount_minor},
        )
        for kind, amount_minor in statement.get_settlement_entries()
    ]
    post_commit = own_records.publish_records(tx, context, rows)
    return {"settled": text, **publication_status.legacy_publication_status(tx, context)}, post_commit


def report_node_cost(
    tx: Transaction, context: NodeContext, *, amount: str, currency: str = "", text: str = ""
) -> tuple[Json, PostCommit]:
    """Publish this node's total monthly running cost. "" or 0 removes it."""
    cost = _parse_money(amount or "0", currency.strip() or context.config.currency, "monthly_minor")
    value = cost | ({"text": text.strip()} if text.strip() else {}) if cost["monthly_minor"] else None
    return publication_status.legacy_publication_status(tx, context), own_records.publish_records(
        tx, context, [(COST_COLLECTION, COST_KEY, value)]
    )


def export_treasury_journal(
    tx: Transaction, context: NodeContext, *, form: str = JournalFormat.HLEDGER, period: str = ""
) -> tuple[Json, PostCommit]:
    """Export the journal for hledger or Beancount, or as CSV."""
    if form not in set(JournalFormat):
        raise InvalidInputError(
            "Unknown export format. Choose one of: {journalformat}.", journalformat=", ".join(JournalFormat)
        )
    report, catalog = (
        reports.build_treasury_report(tx, context, parse_period(period, context.env.now_ms())),
        CatalogReader(tx, context),
    )
    entries = [posted.entry for posted in report.entries]
    return {
        "text": journal_export.export_journal(
            entries, JournalFormat(form), lambda entry: views.get_payee_name(entry, catalog)
        )
    }, PostCommit()


def is_treasurer(tx: Transaction, context: NodeContext) -> bool:
    """Return whether this member currently holds the treasurer's office."""
    now_ms = context.env.now_ms()
    return any(first_ms <= now_ms <= last_ms for first_ms, last_ms in _get_own_terms(tx, context))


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


def _require_treasurer(tx: Transaction, context: NodeContext) -> None:
    if not is_treasurer(tx, context):
        raise NodeError(
            "Only the treasurer can record journal entries. To elect one, run `coopnode vote propose --elect "
            "treasurer`."
        )


def _parse_statement_period(text: str, now_ms: int) -> AccountingPeriod:
    """Parse a statement period; "" means the last complete month. Raises InvalidInputError."""
    if text:
        return parse_period(text, now_ms)
    month = to_month(now_ms)
    previous = month - 1 if month % 100 > 1 else month - 89  # December of the previous year
    return AccountingPeriod(previous, previous)


def _parse_journal_input(
    tx: Transaction, context: NodeContext, kind: str, amount: str, fields: Mapping[str, str]
) -> Json:
    """Build a journal record from user input. Raises InvalidInputError."""
    now_ms = context.env.now_ms()
    value: Json = {"kind": kind, "at_ms": now_ms}
    value |= _parse_money(amount, fields.get("currency") or context.config.currency, "amount_minor")
    value |= {name: fields[name] for name in ("name", "description", "url") if fields.get(name)}
    if fields.get("member"):
        value["member"] = parse_member_id(fields["member"])
    elif kind in (JournalEntryKind.FEE, JournalEntryKind.PATRONAGE_REFUND, *PASS_THROUGH_KINDS):
        raise InvalidInputError("Select a member. Fees, patronage refunds and statements are recorded per member.")
    if kind in PASS_THROUGH_KINDS and not fields.get("period"):
        raise InvalidInputError("Specify the month of the statement, which may differ from the payment date.")
    if fields.get("day"):
        if parse_date_ms(fields["day"]) > now_ms:
            raise InvalidInputError("The date cannot be in the future.")
        value["at_ms"] = min(now_ms, parse_date_ms(fields["day"]) + DAY_MS // 2)
    if fields.get("until"):
        value["until_ms"] = parse_date_ms(fields["until"]) + DAY_MS - 1
    if fields.get("period"):
        value["month"] = parse_period(fields["period"], now_ms).last
    if fields.get("vote"):
        value["poll"] = _find_spending_poll(tx, context, fields["vote"])
    if not value.get("url", "https://").startswith(("https://", "http://")):
        raise InvalidInputError("The link must start with https://.")
    if not any(first_ms <= value["at_ms"] <= last_ms for first_ms, last_ms in _get_own_terms(tx, context)):
        raise InvalidInputError(
            "You were not the treasurer on that date. The treasurer at the time must record this entry."
        )
    try:
        journal.parse_journal_entry(value)
    except ProtocolError as error:
        raise InvalidInputError(
            "Invalid journal entry: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    return value


def _get_own_terms(tx: Transaction, context: NodeContext) -> list[OfficeTerm]:
    membership = context.membership
    return [] if membership is None else reports.get_treasurer_terms(tx, membership).get(context.member_id, [])


def _parse_money(amount: str, currency: str, field: str) -> dict[str, Any]:
    currency = currency.upper()
    try:
        return {field: parse_price(amount, currency), "currency": currency}
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error) from error


def _find_spending_poll(tx: Transaction, context: NodeContext, prefix: str) -> bytes:
    """Return the ID of the passed spending poll with this prefix. Raises InvalidInputError."""
    matches = [
        approval
        for approval in reports.list_approved_spending(tx, context.require_membership())
        if approval.poll_id.hex().startswith(prefix)
    ]
    if len(matches) != 1:
        raise InvalidInputError("No approved spending matches this vote ID. Run `coopnode treasury show` to list them.")
    return matches[0].poll_id


OPERATIONS = (
    LegacyOperation("treasury.show", show_treasury, is_read_only=True),
    LegacyOperation("treasury.book", record_journal_entry),
    LegacyOperation("treasury.bill", show_statement, is_read_only=True),
    LegacyOperation("treasury.bills", export_statements, is_read_only=True),
    LegacyOperation("treasury.settle", mark_statement_paid),
    LegacyOperation("treasury.cost", report_node_cost),
    LegacyOperation("treasury.export", export_treasury_journal, is_read_only=True),
)
