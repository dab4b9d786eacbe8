"""A company's PunchOut connection: its settings, authentication, and the browser sessions that it opens.

A session shows the company's contract prices and can hand a cart back. It cannot order or open the company's account.
"""

from __future__ import annotations

import hashlib
import hmac
from base64 import urlsafe_b64encode
from contextlib import suppress
from dataclasses import dataclass, replace
from urllib.parse import SplitResult, unquote, urlsplit

import msgspec

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.modules.companies import users
from coopnode.modules.companies import users as company_users
from coopnode.modules.companies.notifications import notify_administrators
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, CompanyUserRow
from coopnode.modules.punchout.models import PunchOutError, PunchOutSession
from coopnode.modules.punchout.tables import PunchOutConnectionRow, PunchOutTable
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy, classify_ip, parse_ip
from coopnode.node.state import vault
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction

MIN_SECRET_CHARS = 12
MAX_FIELD_CHARS = 200
MAX_URL_CHARS = 2_000
MAX_RETURN_URLS = 10
MAX_SESSIONS = 1_000
START_TTL_MS = 10 * 60_000
SESSION_TTL_MS = 4 * 3_600_000

# Of tokens. A start link passes through other systems' logs, so it works once and is not the session's token.
SESSION_PREFIX = "punchout-"
_START_PREFIX = "start-"

OUTBOUND_POLICY = AddressPolicy(frozenset({AddressKind.PUBLIC}), strict=False)
"""Anyone can register a company, so unlike the operator's webhooks it never reaches the node's local network."""
TRANSFER_PATH = "/cart/punchout"
_LABEL = "punchout secret"


@dataclass(frozen=True, slots=True)
class ConnectionSettings:
    """What an administrator enters. An empty secret keeps the current one."""

    identity: str
    return_urls: str
    secret: str = ""
    outbound_url: str = ""
    outbound_secret: str = ""


def generate_token(context: NodeContext) -> str:
    """Return 32 random characters."""
    return urlsafe_b64encode(context.env.random_bytes(24)).decode()


def save_connection(tx: Transaction, context: NodeContext, user_id: int, settings: ConnectionSettings) -> None:
    """Create or change the connection of an administrator's company, and end its sessions. Raises NodeError."""
    account_id = users.require_access(tx, user_id, CompanyRole.ADMINISTRATOR).company.account_id
    previous = tx.table(PunchOutTable).get_connection(account_id)
    return_urls = settings.return_urls.split()
    secret = settings.secret or ("" if previous is None else decrypt_secret(context, previous.secret))
    for name in ("identity", "secret", "outbound_secret"):
        text = getattr(settings, name)
        if len(text) > MAX_FIELD_CHARS or not text.isprintable() or (name == "identity" and not text):
            raise InvalidInputError("Enter one line of at most {limit} characters.", limit=MAX_FIELD_CHARS).for_field(
                name
            )
    if len(secret) < MIN_SECRET_CHARS or any(
        other.account_id != account_id for other in _find_connections(tx, context, settings.identity, secret)
    ):
        raise InvalidInputError(
            "Choose another shared secret of at least {limit} characters.", limit=MIN_SECRET_CHARS
        ).for_field("secret")
    if not 0 < len(return_urls) <= MAX_RETURN_URLS or not all(map(_split_url, return_urls)):
        raise InvalidInputError(
            "Enter 1 to {limit} URLs such as https://procurement.example/punchout.", limit=MAX_RETURN_URLS
        ).for_field("return_urls")
    if settings.outbound_url and not _is_public_https(settings.outbound_url):
        raise InvalidInputError("Enter a public URL that starts with https://.").for_field("outbound_url")
    # The other system's secret must not follow the URL to another host.
    is_kept = previous is not None and previous.outbound_url == settings.outbound_url and not settings.outbound_secret
    tx.table(PunchOutTable).save_connection(
        PunchOutConnectionRow(
            account_id,
            settings.identity,
            encrypt_secret(context, secret),
            "\n".join(return_urls),
            settings.outbound_url,
            previous.outbound_secret if previous and is_kept else encrypt_secret(context, settings.outbound_secret),
        )
    )
    tx.table(PunchOutTable).delete_sessions(context.env.now_ms(), account_id=account_id)
    is_new = previous is None or secret != decrypt_secret(context, previous.secret)
    for user in users.list_active_users(tx, account_id):
        if is_new or user.user_id == user_id:  # whoever sets the outbound URL can have the secret sent there
            tx.table(CompanyTable).save_user(replace(user, has_punchout_secret=int(user.user_id == user_id)))


@company_users.revoke_company_secrets.implement
def revoke_company_secrets(tx: Transaction, context: NodeContext, user: CompanyUserRow) -> None:
    """Pause a connection if a user who is no longer an administrator may know its secret."""
    account_id = user.account_id
    now_ms = context.env.now_ms()
    if user.has_punchout_secret and tx.table(PunchOutTable).get_connection(account_id) is not None:
        tx.table(PunchOutTable).pause_connection(account_id)
        tx.table(PunchOutTable).delete_sessions(now_ms, account_id=account_id)
        text = Message(
            "A former administrator knew the shared secret. Enter a new one, and your URL for confirmations:"
        )
        notify_administrators(tx, context, account_id, Message("PunchOut is paused"), text, "/account/company/punchout")


def encrypt_secret(context: NodeContext, secret: str) -> bytes:
    """Return a secret in the form in which it is stored."""
    return vault.encrypt_secret(context.keys, secret.encode(), _LABEL, context.env.random_bytes)


def decrypt_secret(context: NodeContext, encrypted: bytes) -> str:
    """Return a stored secret, or "" if this node's keys have been replaced since."""
    with suppress(vault.SecretDecryptionError):
        return vault.decrypt_secret(context.keys, encrypted, _LABEL).decode()
    return ""


def authenticate(tx: Transaction, context: NodeContext, identity: str, secret: str) -> PunchOutConnectionRow:
    """Return the connection with these credentials. Raises PunchOutError, which does not say which one is wrong."""
    for connection in _find_connections(tx, context, identity, secret):
        return connection
    raise PunchOutError(401, "Wrong identity or shared secret. Compare them with the company's PunchOut settings.")


def _find_connections(tx: Transaction, context: NodeContext, identity: str, secret: str) -> list[PunchOutConnectionRow]:
    if not secret or not identity.isprintable():
        return []
    return [
        row
        for row in tx.table(PunchOutTable).list_connections(identity)
        if hmac.compare_digest(_hash(decrypt_secret(context, row.secret)), _hash(secret))
    ]


# URLs


def _split_url(url: str) -> SplitResult | None:
    """Return the parts of an HTTP URL that a browser would read in the same way, or None."""
    if len(url) > MAX_URL_CHARS or not (url.isascii() and url.isprintable()) or " " in url or "\\" in url:
        return None
    with suppress(ValueError):
        parts = urlsplit(url)
        is_plain = "@" not in parts.netloc and ".." not in unquote(parts.path).split("/") and parts.port != 0
        return parts if parts.scheme in ("http", "https") and parts.hostname and is_plain else None
    return None


def _is_public_https(url: str) -> bool:
    """Check a URL as far as that is possible now. A host name is checked at each delivery."""
    parts = _split_url(url)
    if parts is None or parts.scheme != "https":
        return False
    address = parse_ip(parts.hostname or "")
    return address is None or classify_ip(address) is AddressKind.PUBLIC


def is_registered_url(connection: PunchOutConnectionRow, url: str) -> bool:
    """Return whether a URL has the origin of a registered return URL, and its path or one below it."""

    def to_prefix(parts: SplitResult) -> str:
        port = parts.port or (443 if parts.scheme == "https" else 80)
        return f"{parts.scheme}://[{parts.hostname}]:{port}{parts.path.rstrip('/')}/"

    target = _split_url(url)
    registered = filter(None, map(_split_url, connection.return_urls.split()))
    return target is not None and any(to_prefix(target).startswith(to_prefix(parts)) for parts in registered)


# Sessions


def create_start_token(
    tx: Transaction, context: NodeContext, connection: PunchOutConnectionRow, session: PunchOutSession
) -> str:
    """Store a session and return the token of its start link. Raises PunchOutError."""
    if not is_registered_url(connection, session.return_url):
        raise PunchOutError(
            403,
            f"The return URL '{truncate_input(session.return_url)}' is not registered. An administrator can add it to "
            "the company's PunchOut settings.",
        )
    tx.table(PunchOutTable).delete_sessions(context.env.now_ms())
    if tx.table(PunchOutTable).count_sessions(session.account_id) >= MAX_SESSIONS:
        raise PunchOutError(560, "Too many sessions are open. Try again later.")
    return _add_session(tx, context, session, _START_PREFIX, START_TTL_MS)


def start_session(tx: Transaction, context: NodeContext, start_token: str) -> tuple[str, PunchOutSession]:
    """Use up a start link, and return the session with the token for its cookie. Raises NotFoundError."""
    session = _load_session(tx, context, start_token) if start_token.startswith(_START_PREFIX) else None
    if session is None:
        raise NotFoundError("This PunchOut session has ended. Start again in your procurement system.")
    end_session(tx, context, start_token)
    return _add_session(tx, context, session, SESSION_PREFIX, SESSION_TTL_MS), session


def find_session(tx: Transaction, context: NodeContext, token: str) -> PunchOutSession | None:
    """Return the session with the token of a browser's cookie, or None."""
    return _load_session(tx, context, token) if token.startswith(SESSION_PREFIX) else None


def end_session(tx: Transaction, context: NodeContext, token: str) -> None:
    """End a session, if it exists."""
    tx.table(PunchOutTable).delete_sessions(context.env.now_ms(), _hash(token))


def _add_session(tx: Transaction, context: NodeContext, session: PunchOutSession, prefix: str, ttl_ms: int) -> str:
    token = prefix + generate_token(context)
    tx.table(PunchOutTable).add_session(
        _hash(token), session.account_id, context.env.now_ms() + ttl_ms, msgspec.json.encode(session)
    )
    return token


def _load_session(tx: Transaction, context: NodeContext, token: str) -> PunchOutSession | None:
    content = tx.table(PunchOutTable).get_session(_hash(token), context.env.now_ms())
    return None if content is None else msgspec.json.decode(content, type=PunchOutSession)


def _hash(text: str) -> bytes:
    return hashlib.sha256(text.encode(errors="replace")).digest()
