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
    *,
    is_confirmation: bool = False,
    sender: str = "",
) -> OutgoingNotification | None:
    """Return the email for a guest in the current locale, or None if their consent does not cover it.

    For the event `CONSENT_REQUEST_EVENT`, the notification's text is replaced by the request for consent, unless it
    *is_confirmation* of an order and contains nothing that the guest wrote. The request then follows the text.
    """
    is_request = notification.body["event"] == CONSENT_REQUEST_EVENT
    required = EmailConsent.PENDING if is_request else EmailConsent.CONFIRMED
    if tx.table(EmailSubscriptionTable).get_consent(subscription_id) is not required or not address:
        return None
    subscription = email_consent.identify_subscription(context, subscription_id, address)
    unsubscribe_url = url + email_consent.make_link_path(context, EmailLinkPurpose.UNSUBSCRIBE, subscription)
    subject = notification.subject
    paragraphs = [notification.body["text"], _("Unsubscribe:")]
    if is_request:
        if is_confirmation:
            introduction = [notification.body["text"], _("To view your order and get updates, confirm your address:")]
        else:
            subject = _("Confirm your email address for {name}", name=context.require_state().name)
            introduction = [
                _("This address was entered for an order, project or report. To get updates, confirm here:")
            ]
        paragraphs = [
            *introduction,
            url + email_consent.make_link_path(context, EmailLinkPurpose.CONFIRM, subscription),
            _("If you did not expect this, ignore this email. You can also block your address on this site:"),
        ]
    body = {"text": "\n\n".join(paragraphs) + f" {unsubscribe_url}", "event": notification.body["event"]}
    purpose = EmailPurpose.ORDER if is_confirmation else EmailPurpose.UPDATES
    recipient = GuestRecipient(address, unsubscribe_url, purpose if is_request else None, sender)
    return replace(notification, body=body, subject=subject, recipient=recipient)


def address_unconfirmed(
    context: NodeContext,
    notification: OutgoingNotification,
    address: str,
    url: str,
    purpose: EmailPurpose | None,
    sender: str = "",
) -> OutgoingNotification:
    """Return a single email that needs no consent, with a link to block the address. See `GuestRecipient`."""
    subscription = email_consent.identify_subscription(context, b"", address)
    block_url = url + email_consent.make_link_path(context, EmailLinkPurpose.UNSUBSCRIBE, subscription)
    notice = _("If you did not expect this, ignore this email. You can also block your address on this site:")
    body = notification.body | {"text": f"{notification.body['text']}\n\n{notice} {block_url}"}
    return replace(notification, body=body, recipient=GuestRecipient(address, block_url, purpose, sender))


def address_to_user(
    tx: Transaction, context: NodeContext, notification: OutgoingNotification, address: str, url: str
) -> OutgoingNotification:
    """Return an email about an account. Someone without an account can block their address from it."""
    if tx.table(BuyerUserTable).find(address) is None:
        return address_unconfirmed(context, notification, address, url, EmailPurpose.SIGN_IN)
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
