"""Buyers' reports about listings: the notice and action mechanism of Article 16 of the EU Digital Services Act.

A report goes to the operator of the site on which it was made and never leaves that node. The reporter gets a private
link that confirms receipt, shows the decision and erases the report. Email to them needs their consent.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass, replace

from msgspec import structs

from coopnode.common.email_addresses import normalize_email
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import get_locale
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.catalog.moderation import MAX_REASON_BYTES
from coopnode.protocol.errors import ProtocolError
from coopnode.shop.buyers.guests import retention
from coopnode.shop.moderation import rpc_schemas
from coopnode.shop.moderation.tables import ListingReportTable, ReportRow
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable

# Who a notification about a report is for.
OPERATOR_SCOPE = "report"
REPORTER_SCOPE = "reporter"

RECEIVED = "report_received"
DECIDED = "report_decided"
MAX_NAME_BYTES = 200
_ID_BYTES = 16


@dataclass(frozen=True, slots=True)
class ReportDraft:
    """What a buyer entered, and the listing that the page showed them."""

    member_id: bytes
    sku: str
    title: str
    category: str
    explanation: str
    name: str
    email: str
    is_in_good_faith: bool


def parse_text(text: str, field: str, *, is_required: bool, max_bytes: int = MAX_REASON_BYTES) -> str:
    """Return a form's text, trimmed and with plain newlines. Raises InvalidInputError for the *field*."""
    text = text.replace("\r\n", "\n").strip()
    if is_required and not text:
        raise InvalidInputError("Enter a reason.").for_field(field)
    try:
        validation.text(0, max_bytes, multiline=True)(text, field)
    except ProtocolError as error:
        raise InvalidInputError(
            "Enter at most {limit} characters, without control characters.", limit=max_bytes
        ).for_field(field) from error
    return text


# Reporters


def check_draft(draft: ReportDraft) -> ReportDraft:
    """Return a draft with its texts trimmed. Raises InvalidInputError, which names the field."""
    if draft.category not in set(rpc_schemas.ReportCategory):
        raise InvalidInputError("Select what is wrong with this listing.").for_field("category")
    explanation = parse_text(draft.explanation, "explanation", is_required=True)
    name = parse_text(draft.name, "name", is_required=False, max_bytes=MAX_NAME_BYTES)
    email = normalize_email(draft.email)
    if draft.email.strip() and not email:
        raise InvalidInputError("Enter a valid email address, or leave the field empty.").for_field("email")
    if not draft.is_in_good_faith:
        raise InvalidInputError("Confirm that your report is accurate and complete.").for_field("good_faith")
    return replace(draft, explanation=explanation, name=name, email=email)


def submit_report(tx: Transaction, context: NodeContext, draft: ReportDraft) -> str:
    """Store a draft from `check_draft`, notify the operator, and return the token of the reporter's link."""
    from coopnode.shop.buyers.guests import email_consent

    report_id = context.env.random_bytes(_ID_BYTES)
    now_ms = context.env.now_ms()
    if not is_reported(tx, draft.member_id, draft.sku):  # One notification per listing, however many report it.
        from coopnode.shop.buyers.guests import email_limits
        from coopnode.shop.orders import notifications

        channels = notifications.get_notification_channels(tx, context, is_guest=False, has_email=False)
        channels = email_limits.limit_email(tx, email_limits.EmailTopic.REPORTS, channels, now_ms)
        tx.table(NotificationTable).add(report_id, OPERATOR_SCOPE, RECEIVED, now_ms, channels - {DeliveryChannel.WEB})
    tx.table(ListingReportTable).save(
        ReportRow(
            report_id=report_id,
            member_id=draft.member_id,
            sku=draft.sku,
            title=draft.title,
            category=draft.category,
            explanation=draft.explanation,
            name=draft.name,
            email=draft.email,
            language=get_locale(),
            created_ms=now_ms,
            status=rpc_schemas.ReportStatus.OPEN.value,
        )
    )
    email_consent.request_consent(tx, context, report_id, draft.email, report_id, REPORTER_SCOPE)
    return make_token(context, report_id)


def make_token(context: NodeContext, report_id: bytes) -> str:
    """Return the credential in a reporter's link. The ID alone, which unsubscribe links contain, is not enough."""
    return report_id.hex() + derive_secret(context.keys, f"report {report_id.hex()}")[: 2 * _ID_BYTES]


def require_report(tx: Transaction, context: NodeContext, token: str) -> ReportRow:
    """Return the report that a reporter's link names. Raises NotFoundError."""
    try:
        row = tx.table(ListingReportTable).get(bytes.fromhex(token[: 2 * _ID_BYTES]))
    except ValueError:
        row = None
    if row is None or not hmac.compare_digest(
        make_token(context, row.report_id).encode(), token.encode(errors="replace")
    ):
        raise NotFoundError("This link is invalid or has expired.")
    return row


def erase_report(tx: Transaction, report_id: bytes) -> None:
    """Delete a report with everything that the reporter entered."""
    tx.table(ListingReportTable).delete(report_id)
    tx.table(EmailSubscriptionTable).delete(report_id)
    for scope in (OPERATOR_SCOPE, REPORTER_SCOPE):
        tx.table(NotificationTable).delete_for_order(report_id, scope)


def erase_expired_reports(tx: Transaction, context: NodeContext) -> int:
    """Delete the reports that were decided, or left open, longer ago than guests' data is kept. Returns how many."""
    report_ids = tx.table(ListingReportTable).list_expired(*retention.get_cutoffs_ms(context))
    for report_id in report_ids:
        erase_report(tx, report_id)
    return len(report_ids)


# Operators


def is_reported(tx: Transaction, member_id: bytes, sku: str) -> bool:
    """Return whether a listing has an open report."""
    return any(row.sku == sku for row in tx.table(ListingReportTable).list_open(member_id))


def close_hidden_reports(tx: Transaction, context: NodeContext, member_id: bytes, reason: str) -> None:
    """Close the open reports about those of a member's listings that this site no longer shows."""
    visibility = load_visibility(tx, context)
    for row in tx.table(ListingReportTable).list_open(member_id):
        if not visibility.shows_stored(tx, member_id, row.sku):
            _decide(tx, context, row, rpc_schemas.ReportStatus.HIDDEN, reason)


def dismiss_report(tx: Transaction, context: NodeContext, request: rpc_schemas.DismissReport) -> rpc_schemas.ReportView:
    """Close a report without hiding anything. Raises NodeError."""
    reason = parse_text(request.reason, "reason", is_required=True)
    prefix = request.report.strip().lower()
    rows = [
        row for row in tx.table(ListingReportTable).list_open() if prefix and row.report_id.hex().startswith(prefix)
    ]
    if not rows:
        raise NotFoundError("No open report has the ID '{text}'.", text=truncate_input(prefix))
    if len(rows) > 1:
        raise NodeError("'{text}' matches {count} reports. Enter more of the ID.", text=prefix, count=len(rows))
    row = _decide(tx, context, rows[0], rpc_schemas.ReportStatus.DISMISSED, reason)
    return serialize_report(CatalogReader(tx, context), row)


def _decide(
    tx: Transaction, context: NodeContext, row: ReportRow, status: rpc_schemas.ReportStatus, reason: str
) -> ReportRow:
    from coopnode.shop.orders import notifications

    now_ms = context.env.now_ms()
    decided = structs.replace(row, status=status.value, decided_ms=now_ms, decision_reason=reason)
    tx.table(ListingReportTable).save(decided)
    channels = notifications.get_notification_channels(tx, context, is_guest=True, has_email=bool(row.email))
    tx.table(NotificationTable).add(row.report_id, REPORTER_SCOPE, DECIDED, now_ms, channels)
    return decided


def list_reports(tx: Transaction, context: NodeContext, request: rpc_schemas.ListReports) -> rpc_schemas.ReportList:
    """Return one page of the operator's queue."""
    catalog = CatalogReader(tx, context)
    total, open_count = tx.table(ListingReportTable).count()
    rows = tx.table(ListingReportTable).list_page(max(request.limit, 0), max(request.offset, 0))
    views = [serialize_report(catalog, row) for row in rows if request.include_decided or row.decided_ms is None]
    return rpc_schemas.ReportList(total if request.include_decided else open_count, open_count, views)


def serialize_report(catalog: CatalogReader, row: ReportRow) -> rpc_schemas.ReportView:
    """Return a report with its seller's name."""
    return rpc_schemas.ReportView(
        id=row.report_id.hex(),
        member=row.member_id.hex(),
        member_name=catalog.external_sellers.get(row.member_id) or catalog.get_member_name(row.member_id),
        sku=row.sku,
        title=row.title,
        category=rpc_schemas.ReportCategory(row.category),
        explanation=row.explanation,
        reporter_name=row.name,
        reporter_email=row.email,
        created_ms=row.created_ms,
        status=rpc_schemas.ReportStatus(row.status),
        decided_ms=row.decided_ms,
        decision_reason=row.decision_reason,
    )


OPERATIONS = (query(rpc_schemas.ListReports, list_reports), mutation(rpc_schemas.DismissReport, dismiss_report))
