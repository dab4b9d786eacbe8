"""How a queued notification gets its text, in the shop and in modules."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from coopnode.common.features import Providers
from coopnode.common.i18n import _
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.content import EmailBrand
from coopnode.shop.notifications.tables.notifications import NotificationRow
from coopnode.shop.site.colors import DEFAULT_ACCENT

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


def load_brand(tx: Transaction, context: NodeContext, member_id: bytes, url: str) -> EmailBrand:
    """Return a member's name, logo and color for an email from the site at *url*."""
    if context.coop is None:
        return EmailBrand(context.config.name, url)
    profile = SellerTerms(tx, context, member_id).get_profile()
    return EmailBrand(
        name=CatalogReader(tx, context).get_member_name(member_id),
        site_url=url,
        logo_url=f"{url}/logo/{member_id.hex()}/{profile['logo'].hex()}" if "logo" in profile else "",
        color=profile.get("color", int(DEFAULT_ACCENT, 16)),
        reply_to=profile.get("email", ""),
    )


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
