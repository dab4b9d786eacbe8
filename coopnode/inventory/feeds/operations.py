"""Operations to manage feeds. Running a feed is the scheduler's job and needs a running node."""

from __future__ import annotations

import json
from dataclasses import asdict, replace
from typing import Any

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.inventory.exporters.operations import get_seller_info
from coopnode.inventory.feeds import credentials, models, webhooks
from coopnode.inventory.feeds.credentials import FeedSecrets
from coopnode.protocol.catalog.records import LISTING
from coopnode.storage import Transaction
from coopnode.storage.tables.feed_sales import FeedSaleRow
from coopnode.storage.tables.feeds import FeedRow

MAX_FEEDS = 50
"""Per node."""


def add_feed(
    tx: Transaction,
    context: NodeContext,
    *,
    name: str,
    address: str,
    secret: str = "",
    replaces: bool = False,
    **options: Any,
) -> tuple[Json, PostCommit]:
    """Add a feed, or with `replaces` update an existing one."""
    query = ""
    if address.startswith(("http://", "https://")):
        address, _, query = address.partition("?")
    config = models.build_feed_config(name, address, **options)
    if query and config.kind is not models.FeedKind.URL:
        raise InvalidInputError("Enter the URL of the shop or file, such as https://shop.example.")
    existing = tx.feeds.get(name)
    if existing is not None and not replaces:
        raise InvalidInputError(
            "Feed '{name}' already exists. Choose another name, or update it with --replace.", name=name
        )
    if existing is None and len(tx.feeds.list_all()) >= MAX_FEEDS:
        raise InvalidInputError("A node can have at most {limit} feeds.", limit=MAX_FEEDS)
    ciphertext = credentials.encrypt_secrets(context, config, FeedSecrets(secret, query))
    if (
        ciphertext is None
        and existing is not None
        and _has_same_source(models.parse_feed_config(existing.settings), config)
    ):
        ciphertext = existing.secret  # keep the stored credentials if none were entered
    tx.feeds.save(FeedRow(name, config.to_json(), ciphertext))
    return _serialize_feed(tx, FeedRow(name, config.to_json(), ciphertext)), PostCommit()


def list_feeds(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """List the feeds and their status."""
    return {"feeds": [_serialize_feed(tx, row) for row in tx.feeds.list_all()]}, PostCommit()


def show_feed_log(tx: Transaction, context: NodeContext, *, name: str, limit: int = 20) -> tuple[Json, PostCommit]:
    """Return a feed with its recent runs and sales write-backs, newest first."""
    row = _require_feed(tx, name)
    sales = [_serialize_sale(sale) for sale in tx.feed_sales.list_recent(name, limit)]
    runs = [json.loads(entry) for entry in tx.feeds.list_runs(name, limit)]
    return {**_serialize_feed(tx, row), "runs": runs, "sales": sales}, PostCommit()


def show_feed_webhook(tx: Transaction, context: NodeContext, *, name: str) -> tuple[Json, PostCommit]:
    """Return a feed's webhook URL and signing secret."""
    row = _require_feed(tx, name)
    config = models.parse_feed_config(row.settings)
    url = f"{get_seller_info(tx, context).url.rstrip('/')}/webhooks/{webhooks.get_webhook_token(context.keys, config)}"
    # Shopify signs with its own client secret, which is not shown.
    secret = (
        webhooks.get_webhook_secret(context.keys, config, "") if config.kind is models.FeedKind.WOOCOMMERCE else None
    )
    return {"name": name, "address": url, "secret": secret}, PostCommit()


def pause_feed(tx: Transaction, context: NodeContext, *, name: str, paused: bool = True) -> tuple[Json, PostCommit]:
    """Pause or resume a feed."""
    row = replace(_require_feed(tx, name), paused=paused, next_run_ms=0)
    tx.feeds.save(row)
    return _serialize_feed(tx, row), PostCommit()


def remove_feed(tx: Transaction, context: NodeContext, *, name: str) -> tuple[Json, PostCommit]:
    """Remove a feed. Its listings remain as if they had been added manually."""
    summary = _serialize_feed(tx, _require_feed(tx, name))
    tx.feeds.delete(name)
    return summary, PostCommit()


def _serialize_sale(sale: FeedSaleRow) -> Json:
    """Return a sale's write-back status: `pending`, `reported` or `abandoned`."""
    return {
        "sku": sale.sku,
        "location": sale.location,
        "change": sale.quantity_change,
        "updated_at_ms": sale.sold_at_ms,
        "stands": sale.status,
        "left": sale.remaining_stock or None,
        "error_message": sale.last_error,
    }


def _require_feed(tx: Transaction, name: str) -> FeedRow:
    row = tx.feeds.get(name)
    if row is None:
        raise NotFoundError("Feed '{name}' does not exist. Run `coopnode feed list` to see your feeds.", name=name)
    return row


def _has_same_source(before: models.FeedConfig, after: models.FeedConfig) -> bool:
    return (before.kind, before.address) == (after.kind, after.address)


def _serialize_feed(tx: Transaction, row: FeedRow) -> Json:
    """Return a feed's settings and status, without its credentials."""
    last_run = next(iter(tx.feeds.list_runs(row.name, 1)), None)
    config = models.parse_feed_config(row.settings)
    return {
        **asdict(config),
        "has_credentials": row.secret is not None,
        "paused": row.paused,
        "asks": row.pending_confirmation is not None,
        "error_message": row.last_error,
        "failures": row.failures,
        "next_ms": row.next_run_ms,
        "articles": tx.feeds.count_owned_records(row.name, LISTING),
        "last": None if last_run is None else json.loads(last_run),
    }


OPERATIONS = (
    LegacyOperation("feed.add", add_feed),
    LegacyOperation("feed.list", list_feeds, is_read_only=True),
    LegacyOperation("feed.log", show_feed_log, is_read_only=True),
    LegacyOperation("feed.push", show_feed_webhook, is_read_only=True),
    LegacyOperation("feed.pause", pause_feed),
    LegacyOperation("feed.remove", remove_feed),
)
