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


def build_email(tx: Transaction, context: NodeContext, link_id: bytes, url: str) -> OutgoingNotification | None:
    """Return the email for a link, or None if it was refused, used or has expired."""
    link = tx.buyer_users.get_link(link_id, context.env.now_ms() - sign_in.LINK_TTL_MS)
    if link is None:
        return None
    with i18n.use_locale(link.language):
        paragraphs = [
            _("Open this link to sign in. It works once, for {minutes} minutes.", minutes=sign_in.LINK_TTL_MINUTES),
            f"{url}/account/sign-in/{sign_in.make_link_token(context, link_id)}",
            _("Do not forward this email."),
        ]
        subject = _("Sign in to {name}", name=context.require_membership().roster.name)
        email = OutgoingNotification(link_id.hex(), {"text": "\n\n".join(paragraphs)}, subject)
        return guest_email.address_to_user(tx, context, email, link.email, url)
