"""Feed configuration and its validation. Credentials are stored separately."""

from __future__ import annotations

import re
from enum import StrEnum
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.protocol.durations import MINUTE_S

CONFIRMED_DOUBTS_PREFIX = "feed_doubts:"
"""With a feed's name, the key in `meta` for the questions about its file that the seller has confirmed."""
MAX_INTERVAL_S = 30 * 24 * 60 * MINUTE_S
_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,39}")


class FeedKind(StrEnum):
    """The type of a feed's source."""

    FILE = "file"
    DIRECTORY = "directory"
    """Reads the newest file in a directory, such as a POS system's nightly export."""
    URL = "url"
    WOOCOMMERCE = "woocommerce"
    SHOPIFY = "shopify"
    ODOO = "odoo"


LOCAL_KINDS = frozenset({FeedKind.FILE, FeedKind.DIRECTORY})
FILE_KINDS = LOCAL_KINDS | {FeedKind.URL}
"""Feed kinds whose source is a file rather than an API, so sales cannot be reported back to it."""
DEFAULT_INTERVAL_S = dict.fromkeys(LOCAL_KINDS, 5) | dict.fromkeys(set(FeedKind) - LOCAL_KINDS, 15 * MINUTE_S)
MIN_INTERVAL_S = dict.fromkeys(LOCAL_KINDS, 1) | dict.fromkeys(set(FeedKind) - LOCAL_KINDS, MINUTE_S)
"""The shortest polling interval for each feed kind. Polling a local file is cheap; polling a shop is not."""


class MissingProductPolicy(StrEnum):
    """What to do with a listing that has disappeared from the source."""

    REMOVE = "remove"
    SOLD_OUT = "sold-out"
    KEEP = "keep"


class FeedConfig(msgspec.Struct, frozen=True):
    """A feed's settings. Field names are persisted as JSON keys."""

    name: str
    kind: FeedKind
    source: str
    """An absolute path, or a URL without secrets."""
    interval_s: int
    missing_policy: MissingProductPolicy = MissingProductPolicy.REMOVE
    format_name: str = "auto"
    currency: str = ""
    """The currency for prices that do not specify one. If empty, the node's configured currency."""
    database: str = ""
    """The database name, if an Odoo server has several."""
    allow_private: bool = True
    """Whether the source may be a local file or a private address. Can only be set on the node's machine."""

    def to_json(self) -> str:
        """Serialize the settings."""
        return msgspec.json.encode(self).decode()


def parse_feed_config(text: str) -> FeedConfig:
    """Parse the output of `FeedConfig.to_json`."""
    return msgspec.json.decode(text, type=FeedConfig)


def load_permitted_config(text: str, *, is_tenant: bool) -> FeedConfig:
    """Parse a feed's settings for use. A tenant's never `allow_private`, whatever their database says."""
    config = parse_feed_config(text)
    return msgspec.structs.replace(config, allow_private=False) if is_tenant else config


def build_feed_config(
    name: str,
    source: str,
    *,
    kind: str = "",
    interval_s: int | None = None,
    missing_policy: str = MissingProductPolicy.REMOVE,
    format_name: str = "auto",
    currency: str = "",
    database: str = "",
    allow_private: bool = True,
) -> FeedConfig:
    """Validate user input and return a feed configuration. Raises InvalidInputError."""
    if not _NAME.fullmatch(name):
        raise InvalidInputError(
            "'{name}' is not a valid feed name: use up to 40 characters from a-z, 0-9 and '-'.", name=name[:60]
        ).for_field("name")
    feed_kind = _resolve_kind(kind, source)
    if feed_kind in LOCAL_KINDS and not allow_private:
        raise InvalidInputError("File feeds must be added on your node's machine with `coopnode feed add`.").for_field(
            "source"
        )
    interval_s = DEFAULT_INTERVAL_S[feed_kind] if interval_s is None else interval_s
    if not MIN_INTERVAL_S[feed_kind] <= interval_s <= MAX_INTERVAL_S:
        raise InvalidInputError(
            "The interval for this kind of feed must be {minimum} to {maximum} seconds, not {interval_s}.",
            minimum=MIN_INTERVAL_S[feed_kind],
            maximum=MAX_INTERVAL_S,
            interval_s=interval_s,
        )
    if missing_policy not in set(MissingProductPolicy):
        raise InvalidInputError(
            "The action for missing products must be one of {choices}, not '{value}'.",
            choices=", ".join(MissingProductPolicy),
            value=missing_policy[:40],
        )
    if currency and not re.fullmatch("[A-Z]{3}", currency):
        raise InvalidInputError("'{currency}' is not a currency code such as EUR.", currency=currency[:40]).for_field(
            "currency"
        )
    return FeedConfig(
        name,
        feed_kind,
        _validate_source(feed_kind, source),
        interval_s,
        MissingProductPolicy(missing_policy),
        format_name,
        currency,
        database,
        allow_private,
    )


def _resolve_kind(kind: str, source: str) -> FeedKind:
    if kind:
        if kind not in set(FeedKind):
            raise InvalidInputError(
                "Unknown feed kind '{kind}'. Choose one of: {choices}.", kind=kind[:40], choices=", ".join(FeedKind)
            )
        return FeedKind(kind)
    if source.startswith(("http://", "https://")):
        return FeedKind.URL
    return FeedKind.DIRECTORY if Path(source).is_dir() else FeedKind.FILE


def _validate_source(kind: FeedKind, source: str) -> str:
    if kind in LOCAL_KINDS:
        path = Path(source)
        if not path.is_absolute():
            raise InvalidInputError(
                "Use an absolute path for {path}: the node may run in another directory.", path=source[:200]
            ).for_field("source")
        return str(path)
    try:
        parts = urlsplit(source)
        is_valid = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        is_valid = False
    if not is_valid or any(char.isspace() for char in source):
        raise InvalidInputError("Enter the URL of the shop or file, such as https://shop.example.").for_field("source")
    if parts.username or parts.password:
        raise InvalidInputError(
            "Remove the user name and password from the URL. They are entered separately and stored encrypted."
        ).for_field("source")
    return source if kind is FeedKind.URL else source.rstrip("/")
