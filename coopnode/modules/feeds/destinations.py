"""Feeds, which a recovery pauses: their sources set prices and learn of sales. See `node.state.destinations`."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.i18n import Message
from coopnode.modules.feeds import models
from coopnode.modules.feeds.tables import FeedRow, FeedTable
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction


def get_feed_key(row: FeedRow) -> DestinationKey:
    """Return the key of a feed."""
    return DestinationKey(f"feed {row.name}", _describe_source(row))


def is_feed_paused(tx: Transaction, _context: NodeContext, name: str) -> bool:
    """Return whether the feed of this name awaits confirmation."""
    row = tx.table(FeedTable).get(name) if destinations.is_under_review(tx) else None
    return row is not None and destinations.is_paused(tx, get_feed_key(row))


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the feeds. Their inbound webhooks only start a run, so these are paused with them."""
    for row in tx.table(FeedTable).list_all():
        label = Message("Feed '{name}'", name=row.name)
        yield Destination(get_feed_key(row), label, _describe_source(row), partial(delete_feed, row.name))


def delete_feed(name: str, tx: Transaction, _context: NodeContext) -> None:
    """Delete a feed. Its listings remain as if they had been added manually."""
    tx.table(FeedTable).delete(name)
    tx.meta.set(models.CONFIRMED_DOUBTS_PREFIX + name, None)


def _describe_source(row: FeedRow) -> str:
    config = models.parse_feed_config(row.settings)
    return f"{config.source} {config.database}".rstrip()
