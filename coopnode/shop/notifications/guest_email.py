"""The only place that addresses email to a guest. It enforces consent and adds the link to unsubscribe.

Sign-in links are sent in the background, so that the response to a request does not reveal whether an email went out.
"""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import sign_in
from coopnode.shop.buyers.guests import email_consent
from coopnode.shop.buyers.guests.email_consent import CONSENT_REQUEST_EVENT, EmailLinkPurpose
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.notifications.channels import GuestRecipient, OutgoingNotification
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable


def address_to_guest(
    tx: Transaction,
    context: NodeContext,
    notification: OutgoingNotification,
    subscription_id: bytes,
    address: str,
    url: str,
    tag: str = "",
) -> OutgoingNotification | None:
    """Return an email about a room or report in the current locale, or None if the guest has not consented.

    For the event `CONSENT_REQUEST_EVENT`, the notification's text is replaced by the request for consent, whose link
    carries the *tag*.
    """
    is_request = notification.body["event"] == CONSENT_REQUEST_EVENT
    required = EmailConsent.PENDING if is_request else EmailConsent.CONFIRMED
    if tx.table(EmailSubscriptionTable).get_consent(subscription_id) is not required or not address:
        return None
    if not is_request:
        return address_with_stop_link(context, notification, address, url, None, subscription_id=subscription_id)
    subscription = email_consent.identify_subscription(context, subscription_id, address)
    paragraphs = [
        _("This address was entered for a project or report. To get updates, confirm here:"),
        url + email_consent.make_link_path(context, EmailLinkPurpose.CONFIRM, subscription, tag),
    ]
    request = OutgoingNotification(
        notification.notification_id,
        {"text": "\n\n".join(paragraphs), "event": CONSENT_REQUEST_EVENT},
        _("Confirm your email address for {name}", name=context.require_state().name),
    )
    return address_with_stop_link(context, request, address, url, EmailPurpose.UPDATES, subscription_id=subscription_id)


def address_with_stop_link(
    context: NodeContext,
    notification: OutgoingNotification,
    address: str,
    url: str,
    purpose: EmailPurpose | None,
    sender: str = "",
    *,
    subscription_id: bytes = b"",
) -> OutgoingNotification:
    """Return an email whose link ends the subscription or, without one, blocks the address. See `GuestRecipient`."""
    subscription = email_consent.identify_subscription(context, subscription_id, address)
    stop_url = url + email_consent.make_link_path(context, EmailLinkPurpose.UNSUBSCRIBE, subscription)
    # Any other link can block the address, even for invoices, and only its page warns of that.
    is_confirmed = purpose is None and bool(subscription_id)
    recipient = GuestRecipient(address, stop_url, purpose, sender, allows_one_click=is_confirmed)
    return replace(notification, recipient=recipient)


def address_to_user(
    tx: Transaction, context: NodeContext, notification: OutgoingNotification, address: str, url: str
) -> OutgoingNotification:
    """Return an email about an account. Someone without an account can block their address from it."""
    if tx.table(BuyerUserTable).find(address) is None:
        return address_with_stop_link(context, notification, address, url, EmailPurpose.SIGN_IN)
    return replace(notification, recipient=GuestRecipient(address, "", None))


def build_sign_in_email(tx: Transaction, context: NodeContext, link_id: bytes, url: str) -> OutgoingNotification | None:
    """Return the email for a link, or None if it was refused, used or has expired."""
    link = tx.table(BuyerUserTable).get_link(link_id, context.env.now_ms() - sign_in.LINK_TTL_MS)
    if link is None:
        return None
    with i18n.use_locale(link.language):
        paragraphs = [
            _("Open this link to sign in. It works once, for {minutes} minutes.", minutes=sign_in.LINK_TTL_MINUTES),
            f"{url}/account/sign-in/{sign_in.make_link_token(context, link_id)}",
            _("Do not forward this email."),
        ]
        subject = _("Sign in to {name}", name=context.require_state().name)
        email = OutgoingNotification(link_id.hex(), {"text": "\n\n".join(paragraphs)}, subject)
        return address_to_user(tx, context, email, link.email, url)
