"""How a queued notification gets its text, in the shop and in modules."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from coopnode.common.features import Providers
from coopnode.common.i18n import _
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import NotificationRow

NotificationBuilder = Callable[[Transaction, NodeContext, NotificationRow, str], OutgoingNotification | None]
"""Takes the site's URL last. Returns None if the notification no longer applies."""
NOTIFICATION_BUILDERS = Providers[NotificationBuilder]("notification")
"""Writes a notification's text. By `NotificationRow.side`, without the number of a recipient that may follow it."""


def get_notification_id(notice: NotificationRow) -> str:
    """Return the ID by which recipients recognize a repeated delivery."""
    return f"{notice.notification_id}.{notice.thread_id.hex()}"


def describe_sender(context: NodeContext) -> dict[str, str]:
    """Return the webhook fields that name the co-op and this member."""
    coop = context.require_coop()
    return {"coop": coop.state.name, "coop_id": coop.coop_id.hex(), "member": context.member_id.hex()}


def build_link_notification(
    context: NodeContext,
    notice: NotificationRow,
    summary: str,
    page_url: str,
    details: Mapping[str, object],
    *,
    link_label: str = "",
) -> OutgoingNotification:
    """Build a one-sentence notification that links to a page. *details* are further webhook fields, with `kind`."""
    body = {
        "id": get_notification_id(notice),
        **details,
        "text": f"{summary}\n\n{link_label or _('View details in your dashboard:')} {page_url}",
        **describe_sender(context),
        "event": notice.event_kind,
        "at_ms": notice.at_ms,
    }
    return OutgoingNotification(get_notification_id(notice), body, summary)
