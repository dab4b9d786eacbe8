"""Notifications about storefront licenses."""

from __future__ import annotations

from coopnode.common.i18n import _
from coopnode.modules.storefronts import handlers
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.notifications.builders import build_link_notification
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import NotificationRow


def build_notification(
    _tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification:
    """Build the notification for a license request or its rejection."""
    summary = {
        handlers.REQUESTED: _("A member has asked to list your products in their storefront."),
        handlers.REJECTED: _("A member has declined your request to list their products."),
    }[notice.event_kind]
    return build_link_notification(context, notice, summary, f"{url}/admin/storefronts", {"kind": "license"})
