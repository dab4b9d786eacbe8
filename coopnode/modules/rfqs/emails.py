"""Notifications about responses to requests for quotation. They name neither the topic nor the people."""

from __future__ import annotations

from coopnode.common.i18n import _
from coopnode.modules.rfqs.tables import RfqResponseTable
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.notifications.builders import build_link_notification
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import NotificationRow


def build_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Build the notification for a response. Returns None if the response was deleted."""
    if tx.table(RfqResponseTable).get(notice.thread_id) is None:
        return None
    summary = _("You have a new response to your request.")
    details = {"kind": "rfq", "response": notice.thread_id.hex()}
    return build_link_notification(context, notice, summary, f"{url}/admin/rfqs", details)
