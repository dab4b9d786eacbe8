"""Emails with a buyer's sign-in link.

They are sent in the background, so that the response to a request does not reveal whether an email went out.
"""

from __future__ import annotations

from coopnode.accounts.buyers import sign_in
from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.core.context import NodeContext
from coopnode.node.notifications import guest_email
from coopnode.node.notifications.channels import OutgoingNotification
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import DeliveryChannel


def get_due_emails(
    tx: Transaction, context: NodeContext, url: str, channel: DeliveryChannel
) -> list[OutgoingNotification]:
    """Return the emails for the links that are valid and not yet sent."""
    if channel is not DeliveryChannel.EMAIL or context.membership is None:
        return []
    emails = []
    for link in tx.buyer_users.list_unsent_links(context.env.now_ms() - sign_in.LINK_TTL_MS):
        with i18n.use_locale(link.language):
            paragraphs = [
                _("Open this link to sign in. It works once, for {minutes} minutes.", minutes=sign_in.LINK_TTL_MINUTES),
                f"{url}/account/sign-in/{sign_in.make_link_token(context, link.link_id)}",
                _("Do not forward this email."),
            ]
            subject = _("Sign in to {name}", name=context.membership.roster.name)
            email = OutgoingNotification(link.link_id.hex(), {"text": "\n\n".join(paragraphs)}, subject)
            emails.append(guest_email.address_sign_in_link(tx, context, email, link.email, url))
    return emails


def mark_sent(tx: Transaction, _context: NodeContext, notification_id: str, _channel: DeliveryChannel) -> None:
    """Record that a link was emailed."""
    tx.buyer_users.mark_link_sent(bytes.fromhex(notification_id))
