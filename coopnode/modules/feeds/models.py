"""Feed configuration. Credentials are stored separately."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from coopnode.protocol.durations import MINUTE_S

CONFIRMED_DOUBTS_PREFIX = "feed_doubts:"
"""With a feed's name, the key in `meta` for the questions about its file that the seller has confirmed."""
MAX_INTERVAL_S = 30 * 24 * 60 * MINUTE_S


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


class SalesPolicy(StrEnum):
    """Whether the quantities in a file allow for the sales made here."""

    AUTO = "auto"
    """They may. When the file's quantity changes, the stock rises only by as much, and at most to that quantity."""
    SUBTRACT = "subtract"
    """They never do. The stock rises and falls with the file's quantity."""
    INCLUDED = "included"
    """They always do, as in a daily count. The file's quantity replaces the stock."""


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
    sales_policy: SalesPolicy = SalesPolicy.AUTO

    def get_sales_policy(self) -> SalesPolicy:
        """Return the policy that applies. A web shop is told of each sale, so its quantities include them."""
        return self.sales_policy if self.kind in FILE_KINDS else SalesPolicy.INCLUDED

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
