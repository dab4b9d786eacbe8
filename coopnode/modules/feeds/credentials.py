"""Encrypted storage of feed credentials.

Credentials never appear in logs, responses or messages. The ciphertext is bound to the feed's name, kind and URL, so it
cannot be reused for another feed or after the URL changes.
"""

from __future__ import annotations

from base64 import b64encode
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from coopnode.common.config import is_private_host
from coopnode.common.errors import InvalidInputError
from coopnode.modules.feeds.connector_protocol import FeedSourceError
from coopnode.modules.feeds.models import FeedConfig
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret

MAX_BYTES = 4_096


@dataclass(frozen=True, slots=True)
class FeedSecrets:
    """A feed's credentials and the query string of its URL, which may contain a key."""

    credentials: str = field(default="", repr=False)
    query: str = field(default="", repr=False)


def encrypt_secrets(context: NodeContext, feed: FeedConfig, secrets: FeedSecrets) -> bytes | None:
    """Encrypt the secrets, or return None if there are none.

    Raises InvalidInputError if they are malformed or would be sent over plain HTTP to a public host.
    """
    if secrets == FeedSecrets():
        return None
    parts = urlsplit(feed.source)
    if secrets.credentials and parts.scheme == "http" and not is_private_host(parts.hostname or ""):
        raise InvalidInputError("Use an https:// URL. Over http://, the credentials can be intercepted.")
    text = f"{secrets.credentials}\n{secrets.query}"
    if not (secrets.credentials + secrets.query).isprintable() or len(text.encode()) > MAX_BYTES:
        raise InvalidInputError("The credentials are invalid. Copy them again without line breaks.")
    return encrypt_secret(context.keys, text.encode(), _associated_data(feed), context.env.random_bytes)


def decrypt_secrets(context: NodeContext, feed: FeedConfig, ciphertext: bytes | None) -> FeedSecrets:
    """Decrypt a feed's credentials. Raises FeedSourceError if the node no longer has the key that encrypted them."""
    if ciphertext is None:
        return FeedSecrets()
    try:
        text = decrypt_secret(context.keys, ciphertext, _associated_data(feed)).decode()
        credentials, _, query = text.partition("\n")
        return FeedSecrets(credentials, query)
    except SecretDecryptionError as error:
        raise FeedSourceError(
            "The credentials were encrypted with keys that this node no longer has. Enter them again."
        ) from error


def build_auth_headers(text: str) -> dict[str, str]:
    """Return a Basic header (RFC 7617) for "name:password", otherwise a bearer token header (RFC 6750)."""
    if not text:
        return {}
    authorization = f"Basic {b64encode(text.encode()).decode()}" if ":" in text else f"Bearer {text}"
    return {"Authorization": authorization}


def _associated_data(feed: FeedConfig) -> str:
    return f"feed\n{feed.name}\n{feed.kind}\n{feed.source}"
