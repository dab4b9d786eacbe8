"""Notifications about moderation: reports for the operator, decisions for the reporter, and reasons for the seller."""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from itertools import groupby

from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.moderation import decisions, reports
from coopnode.shop.moderation.rpc_schemas import GetModerationLog, HidingView, HoldView
from coopnode.shop.moderation.tables import ListingReportTable
from coopnode.shop.notifications import guest_email
from coopnode.shop.notifications.builders import describe_sender
from coopnode.shop.notifications.channels import OutgoingNotification, isolate
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationRow

REPORT_SCOPES = (reports.OPERATOR_SCOPE, reports.REPORTER_SCOPE)
MAX_REASONS = 10
"""Decisions quoted in one notification. The admin page has them all."""


def build_report_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the notification about a report, without its contents. None if it is erased or consent is missing."""
    report = tx.table(ListingReportTable).get(notice.thread_id)
    notification_id = f"{notice.notification_id}.report"
    if report is None:
        return None
    if notice.side == reports.OPERATOR_SCOPE:
        subject = _("A buyer has reported a listing on your site.")
        return _build(context, notification_id, notice.event_kind, subject, f"{url}/admin/moderation")
    with i18n.use_locale(report.language):
        subject = _("We have decided on your report.")
        link = reports.make_token(context, report.report_id)
        body = {"text": f"{subject}\n\n{url}/report/{link}", "event": notice.event_kind}
        notification = OutgoingNotification(notification_id, body, subject)
        return guest_email.address_to_guest(tx, context, notification, report.report_id, report.email, url)


def get_due_statements(
    tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return the unsent statements of reasons about this member's catalog: one per hold, and one per hiding site."""
    if context.coop is None:
        return []
    sent = _get_sent_ids(tx, channel)
    return [statement for statement in _iter_statements(tx, context, url) if statement.notification_id not in sent]


def mark_statement_sent(tx: Transaction, context: NodeContext, notification_id: str, channel: DeliveryChannel) -> None:
    """Record that a statement was sent, and forget those that no longer apply."""
    current = {statement.notification_id for statement in _iter_statements(tx, context, "")}
    sent = (_get_sent_ids(tx, channel) & current) | {notification_id}
    tx.meta.set(f"moderation_{channel}", " ".join(sorted(sent)).encode())


def _get_sent_ids(tx: Transaction, channel: DeliveryChannel) -> set[str]:
    return set((tx.meta.get(f"moderation_{channel}") or b"").decode().split())


def _iter_statements(tx: Transaction, context: NodeContext, url: str) -> Iterator[OutgoingNotification]:
    log = decisions.get_moderation_log(tx, context, GetModerationLog())
    own_id = context.member_id.hex()
    for hold in log.holds:
        if hold.member == own_id:
            yield from isolate(hold.proposal, _iter_hold_statement(context, hold, url))
    hidden = sorted((view for view in log.hidden if view.member == own_id), key=lambda view: view.site)
    for site, group in groupby(hidden, lambda view: view.site):
        yield from isolate(site, _iter_site_statement(context, site, list(group), url))


def _iter_hold_statement(context: NodeContext, hold: HoldView, url: str) -> Iterator[OutgoingNotification]:
    notification_id = f"{hold.proposal}.{'confirmed' if hold.is_confirmed else 'interim'}"
    yield _build(context, notification_id, "hold", _describe_hold(hold), f"{url}/votes/{hold.proposal}")


def _iter_site_statement(
    context: NodeContext, site: str, views: list[HidingView], url: str
) -> Iterator[OutgoingNotification]:
    # Ended decisions count toward the ID, so that ending one does not repeat the notification of the others.
    digest = sha256(repr([(view.sku, view.at_ms, view.reason) for view in views]).encode()).hexdigest()[:16]
    if reasons := [_quote_reason(view) for view in views if view.ended_ms is None][:MAX_REASONS]:
        subject = _("{name} has hidden listings of yours on their site.", name=views[0].site_name)
        advice = _("Other sites are not affected. If you disagree, contact them or bring a proposal to the co-op.")
        details = "\n\n".join([*reasons, advice, f"{url}/admin/moderation"])
        yield _build(context, f"{site}.{digest}", "hidden", subject, details)


def _describe_hold(hold: HoldView) -> str:
    until = i18n.format_datetime(hold.until_ms)
    if hold.sku:
        return _("Your listing {sku} is on hold on every site until {time}.", sku=hold.sku, time=until)
    return _("All your listings are on hold on every site until {time}.", time=until)


def _quote_reason(view: HidingView) -> str:
    return f"{view.sku or _('All listings')}: {view.reason}"


def _build(context: NodeContext, notification_id: str, event: str, subject: str, details: str) -> OutgoingNotification:
    body = {
        "id": notification_id,
        "kind": "moderation",
        "text": f"{subject}\n\n{details}",
        **describe_sender(context),
        "event": event,
    }
    return OutgoingNotification(notification_id, body, subject)
