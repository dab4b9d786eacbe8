"""Notification channels: webhook and email.

Failure reasons end up in logs, so they never include text from the remote server, which could quote a password or an
address.
"""

from __future__ import annotations

import asyncio
import hashlib
import socket
from collections.abc import Iterable, Iterator
from contextlib import suppress
from email.message import EmailMessage
from email.policy import Policy
from email.utils import formataddr, formatdate

from msgspec import Struct, field
from yarl import URL

from coopnode.common import i18n
from coopnode.common.email_addresses import normalize_email
from coopnode.common.errors import TranslatableError
from coopnode.common.i18n import Message, _
from coopnode.common.schemas import Json, to_json
from coopnode.common.smtp_server import SMTPS_PORT, SmtpServer, parse_smtp_server
from coopnode.node.p2p.address_policy import AddressKind, AddressNotAllowedError, AddressPolicy, PolicyResolver
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destination_settings import list_unconfirmed_settings
from coopnode.node.state.host import NodeHost
from coopnode.node.state.jobs import JobKind
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.notifications.content import (
    EmailBrand,
    EmailContent,
    EmailLink,
    format_row,
    parse_text,
    render_html,
    render_text,
)
from coopnode.shop.notifications.rpc_schemas import ChannelTestResult
from coopnode.shop.webhooks.tables.webhooks import NOTIFICATION_EVENT, WebhookEvent, WebhookTable

ALERT_JOB = JobKind("alert", Message("Notification"))
"""A reminder or warning that cannot be built. The scheduler keeps trying, so it needs no handler."""
SMTP_TIMEOUT_S = 30.0
PERMANENT_SMTP_CODES = range(500, 600)
"""SMTP reply codes for permanent failures (RFC 5321, 4.2.1)."""
_EMAIL_SETTINGS = frozenset({"email", "smtp_server", "smtp_user", "public_url"})
"""Who gets to read an email or, through its links, the buyer's access token."""


class GuestRecipient(Struct, frozen=True):
    """A guest who may be sent an email. Only `guest_email` creates one."""

    address: str
    unsubscribe_url: str
    """Empty for the sign-in link of an existing account."""
    purpose: EmailPurpose | None
    """The quotas that apply; None if the owner of the address has confirmed it."""
    sender: str = ""
    allows_one_click: bool = False
    """Whether a mail program may unsubscribe without showing the link's page (RFC 8058)."""


class EmailAttachment(Struct, frozen=True):
    """A plain text file."""

    name: str
    text: str


class OutgoingNotification(Struct, frozen=True):
    """A notification waiting to be sent."""

    notification_id: str
    body: Json
    """The webhook payload. Its `text` field is the human-readable message."""
    subject: str
    """The email subject."""
    recipient: GuestRecipient | None = None
    """None for the operator."""
    attachments: tuple[EmailAttachment, ...] = ()
    error: Exception | None = None
    """Why it could not be built. It is then reported instead of sent."""
    files: tuple[tuple[str, bytes], ...] = ()
    """Further attachments, as name and content."""
    content: EmailContent | None = None
    """What the email says instead of the webhook's `text`."""
    brand: EmailBrand | None = None
    """None for this node's shop."""
    language: str = field(default_factory=i18n.get_locale)


def isolate(key: str, notifications: Iterable[OutgoingNotification]) -> Iterator[OutgoingNotification]:
    """Yield from a generator, turning an exception into a notification with that `error` and the ID *key*."""
    try:
        yield from notifications
    except Exception as error:
        yield OutgoingNotification(key, {}, "", error=error)


class NotificationDeliveryError(TranslatableError):
    """A notification could not be delivered. If `is_permanent` is set, retrying will not help."""

    def __init__(self, reason: Message, *, is_permanent: bool = False) -> None:
        super().__init__(reason)
        self.is_permanent = is_permanent


def publish_webhook(tx: Transaction, context: NodeContext, notification: OutgoingNotification) -> None:
    """Queue a notification for the endpoints that subscribe to notifications."""
    event_id = f"msg_{_hash_notification_id(context, notification)}"
    data = to_json(notification.body)
    tx.table(WebhookTable).publish(WebhookEvent(event_id, NOTIFICATION_EVENT, context.env.now_ms(), data=data))


def _hash_notification_id(context: NodeContext, notification: OutgoingNotification) -> str:
    """Return an ID that is stable across retries, so that recipients can deduplicate."""
    return hashlib.sha256(context.member_id + notification.notification_id.encode()).hexdigest()[:32]


def is_email_paused(tx: Transaction, context: NodeContext, _destination: str = "") -> bool:
    """Return whether email waits for the owner to confirm its settings after a recovery."""
    return not _EMAIL_SETTINGS.isdisjoint(list_unconfirmed_settings(tx, context.data_dir, context.config))


class EmailChannel:
    """Sends email through the operator's SMTP server."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._server = parse_smtp_server(context.config)

    async def send(self, notification: OutgoingNotification) -> None:
        """Send a notification. Raises NotificationDeliveryError."""
        import aiosmtplib

        config = self._context.config
        server = self._server
        if not config.smtp_server:
            raise NotificationDeliveryError(Message("No mail server is set up."))
        sock = None
        message = await asyncio.to_thread(self.build_email, notification)
        try:
            if config.hosting_url and not server.is_local:  # only the host can set a local server
                sock = await _connect_to_public_address(server)
            await aiosmtplib.send(
                message,
                hostname=server.host,
                port=None if sock else server.port,
                sock=sock,
                username=config.smtp_user or None,
                password=config.smtp_password or None,
                use_tls=server.port == SMTPS_PORT,
                # Passwords and buyer addresses go to remote servers only over TLS. A server on the local network may
                # have no TLS or a self-signed certificate.
                start_tls=None if server.port == SMTPS_PORT or server.is_local else True,
                validate_certs=not server.is_local,
                timeout=SMTP_TIMEOUT_S,
            )
        except aiosmtplib.SMTPRecipientsRefused as error:
            codes = sorted({refused.code for refused in error.recipients})
            reason = Message(
                "The mail server rejected the recipient (SMTP code {code}).", code=", ".join(map(str, codes))
            )
            raise NotificationDeliveryError(
                reason, is_permanent=all(code in PERMANENT_SMTP_CODES for code in codes)
            ) from None
        except (aiosmtplib.SMTPException, AddressNotAllowedError, OSError, ValueError) as error:
            raise NotificationDeliveryError(_describe_smtp_error(error)) from None

    def build_email(self, notification: OutgoingNotification) -> EmailMessage:
        """Build the email for a notification. Raises NotificationDeliveryError."""
        context = self._context
        sender = normalize_email(context.config.email, prefer_ascii=True)
        guest = notification.recipient
        to = sender if guest is None else normalize_email(guest.address, prefer_ascii=True)
        if not sender or not to:
            reason = Message("The sender's or the recipient's email address is invalid.")
            raise NotificationDeliveryError(reason, is_permanent=bool(sender))
        message = EmailMessage()
        message["From"] = formataddr((_to_header_text(context.config.name), sender))
        message["To"] = to
        message["Subject"] = _to_header_text(notification.subject)
        message["Date"] = formatdate(context.env.now_ms() / 1_000)
        digest = _hash_notification_id(context, notification)
        message["Message-ID"] = f"<{digest}@{sender.rpartition('@')[2]}>"
        message["Auto-Submitted"] = "auto-generated"
        brand = notification.brand or EmailBrand(context.config.name)
        if guest is not None and (reply_to := normalize_email(brand.reply_to, prefer_ascii=True)):
            message["Reply-To"] = reply_to
        with i18n.use_locale(notification.language):
            _set_body(message, notification, brand)
        for name, content in notification.files:
            if name.endswith(".csv"):
                message.add_attachment(content, "text", "csv", filename=name, params={"charset": "utf-8"})
            else:
                message.add_attachment(content, "application", "pdf", filename=name)
        for attachment in notification.attachments:
            message.add_attachment(attachment.text, filename=attachment.name, cte="quoted-printable")
        if guest is not None and guest.unsubscribe_url:
            message[_UnsubscribeHeader.name] = _UnsubscribeHeader(f"<{URL(guest.unsubscribe_url)}>")
            if guest.allows_one_click:
                message["List-Unsubscribe-Post"] = "List-Unsubscribe=One-Click"
        return message


def _set_body(message: EmailMessage, notification: OutgoingNotification, brand: EmailBrand) -> None:
    text = render_text(notification.content) if notification.content else notification.body["text"]
    content = notification.content or parse_text(notification.subject, text, brand.site_url)
    footer = None
    text += f"\n\n-- \n{brand.name}\n"
    if notification.recipient and notification.recipient.unsubscribe_url:
        footer = EmailLink(_("Stop these emails"), notification.recipient.unsubscribe_url)
        text += f"{format_row(footer.label, footer.url)}\n"
    html = render_html(content, brand, footer, notification.language)
    message.set_content(text, cte="quoted-printable")  # accepted by every server
    message.add_alternative(html, subtype="html", cte="quoted-printable")


def _to_header_text(text: str) -> str:
    """Return one line without encoded words, which `email` would decode, possibly to line breaks."""
    return " ".join(text.split()).replace("=?", "= ?")


class _UnsubscribeHeader(str):
    """A header that stays on one line. `email` would encode a long URL in a way that mail providers cannot read."""

    __slots__ = ()
    name = "List-Unsubscribe"

    def fold(self, *, policy: Policy) -> str:
        """Return the header's line."""
        return f"{self.name}: {self}{policy.linesep}"


async def _connect_to_public_address(server: SmtpServer) -> socket.socket:
    """Connect unless the name leads to the local network, which for a hosted seller is the host's.

    Raises AddressNotAllowedError or OSError.
    """
    resolver = PolicyResolver(AddressPolicy(frozenset({AddressKind.PUBLIC})))
    for address in await resolver.resolve(server.host):
        with suppress(OSError):
            return await asyncio.to_thread(socket.create_connection, (address["host"], server.port), SMTP_TIMEOUT_S)
    raise ConnectionError


def _describe_smtp_error(error: Exception) -> Message:
    """Say what to check. The server's reply is left out because it can contain a buyer's address."""
    import aiosmtplib

    if isinstance(error, aiosmtplib.SMTPAuthenticationError):
        return Message("The mail server rejected the login. Check the username and password.")
    if isinstance(error, aiosmtplib.SMTPResponseException):
        return Message("The mail server did not accept the email (SMTP code {code}).", code=str(error.code))
    if isinstance(error, AddressNotAllowedError):
        return Message("A hosted shop must use a mail server on the internet.")
    if isinstance(error, OSError):
        return Message("Could not connect to the mail server. Check its name and port.")
    return Message(
        "The mail server did not accept the email. Check that it supports encryption and login on this port."
    )


_TESTED_KEY = "tested_email_settings"


async def send_test_notification(node: NodeHost) -> list[ChannelTestResult]:
    """Send the operator a test email, if email is configured. Webhooks have their own test event."""
    context = node.context
    if not context.config.smtp_server:
        return []
    if await node.read(is_email_paused, context):
        return [ChannelTestResult("email", destinations.PAUSED.translate())]
    settings_hash = _hash_email_settings(context)
    with i18n.use_locale(context.config.language):
        text = _("{name}: this is a test. You will be notified of votes and orders this way.", name=context.config.name)
    try:
        await EmailChannel(context).send(OutgoingNotification(f"{context.env.now_ms()}.test", {"text": text}, text))
    except NotificationDeliveryError as error:
        await node.write(lambda tx: tx.meta.set(_TESTED_KEY, None))
        return [ChannelTestResult("email", error.message.translate())]
    await node.write(lambda tx: tx.meta.set(_TESTED_KEY, settings_hash))
    return [ChannelTestResult("email", "")]


def is_email_tested(tx: Transaction, context: NodeContext) -> bool:
    """Return whether the mail server has accepted a test message with the current settings."""
    return tx.meta.get(_TESTED_KEY) == _hash_email_settings(context)


def _hash_email_settings(context: NodeContext) -> bytes:
    config = context.config
    return hashlib.sha256(
        repr((config.email, config.smtp_server, config.smtp_user, config.smtp_password)).encode()
    ).digest()
