"""RPC operations to add, list, pause and remove inventory feeds. The feeds are run by `FeedScheduler`."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from msgspec import structs

from coopnode.common.errors import InvalidInputError
from coopnode.modules.feeds import credentials, models, rpc_schemas, webhooks
from coopnode.modules.feeds.credentials import FeedSecrets
from coopnode.modules.feeds.destinations import delete_feed
from coopnode.modules.feeds.models import FeedConfig, FeedKind, MissingProductPolicy, SalesPolicy
from coopnode.modules.feeds.run_log import FeedRunResult, FeedTrigger, parse_log_entry
from coopnode.modules.feeds.tables import FeedRow, FeedTable
from coopnode.modules.feeds.views import build_sale_view, get_last_run, require_feed
from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, node_operation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import LISTING
from coopnode.shop.imports.exporters.operations import get_seller_info

if TYPE_CHECKING:
    from coopnode.modules.feeds.scheduler import FeedScheduler
    from coopnode.node.runtime.node_runtime import NodeRuntime

MAX_FEEDS = 50
"""The maximum number of feeds on one node."""
_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,39}")


def add_feed(tx: Transaction, context: NodeContext, request: rpc_schemas.AddFeed) -> rpc_schemas.FeedView:
    """Add an inventory feed, or update an existing one."""
    name = request.name
    source = request.source
    url_query = ""
    if source.startswith(("http://", "https://")):
        source, _, url_query = source.partition("?")
    allow_private = request.allow_private and not context.is_tenant
    config = build_feed_config(structs.replace(request, source=source, allow_private=allow_private))
    if url_query and config.kind is not FeedKind.URL:
        raise InvalidInputError("Enter the URL of the shop or file, such as https://shop.example.")
    existing = tx.table(FeedTable).get(name)
    if existing is not None and not request.replace:
        raise InvalidInputError(
            "Feed '{name}' already exists. Choose another name, or update it with --replace.", name=name
        )
    if existing is None and len(tx.table(FeedTable).list_all()) >= MAX_FEEDS:
        raise InvalidInputError("A node can have at most {limit} feeds.", limit=MAX_FEEDS)
    ciphertext = credentials.encrypt_secrets(context, config, FeedSecrets(request.secret, url_query))
    if ciphertext is None and existing is not None and _has_same_source(existing, config):
        ciphertext = existing.secret  # keep the stored credentials if none were entered
    row = FeedRow(name, config.to_json(), ciphertext)
    tx.table(FeedTable).save(row)
    if config.get_sales_policy() is SalesPolicy.INCLUDED:
        tx.table(FeedTable).delete_baselines(name)
    return _build_feed_view(tx, row)


def list_feeds(tx: Transaction, context: NodeContext, request: rpc_schemas.ListFeeds) -> rpc_schemas.FeedList:
    """List the feeds and their status."""
    return rpc_schemas.FeedList([_build_feed_view(tx, row) for row in tx.table(FeedTable).list_all()])


def get_feed_log(tx: Transaction, context: NodeContext, request: rpc_schemas.GetFeedLog) -> rpc_schemas.FeedLog:
    """Return a feed with its recent runs and the sales reported back to its source, newest first."""
    return rpc_schemas.FeedLog(
        **structs.asdict(_build_feed_view(tx, require_feed(tx, request.name))),
        runs=[parse_log_entry(entry) for entry in tx.table(FeedTable).list_runs(request.name, request.limit)],
        sales=[build_sale_view(sale) for sale in tx.table(FeedSaleTable).list_recent(request.name, request.limit)],
    )


def get_feed_webhook(
    tx: Transaction, context: NodeContext, request: rpc_schemas.GetFeedWebhook
) -> rpc_schemas.FeedWebhook:
    """Return a feed's webhook URL and signing secret."""
    config = models.parse_feed_config(require_feed(tx, request.name).settings)
    url = f"{get_seller_info(tx, context).url.rstrip('/')}/webhooks/{webhooks.get_webhook_token(context.keys, config)}"
    # Shopify signs with its own client secret, which is not shown.
    secret = webhooks.get_webhook_secret(context.keys, config, "") if config.kind is FeedKind.WOOCOMMERCE else None
    return rpc_schemas.FeedWebhook(request.name, url, secret)


def pause_feed(tx: Transaction, context: NodeContext, request: rpc_schemas.PauseFeed) -> rpc_schemas.FeedView:
    """Pause or resume a feed."""
    row = replace(require_feed(tx, request.name), paused=request.paused, next_run_ms=0)
    tx.table(FeedTable).save(row)
    return _build_feed_view(tx, row)


def remove_feed(tx: Transaction, context: NodeContext, request: rpc_schemas.RemoveFeed) -> rpc_schemas.FeedView:
    """Remove a feed. Its listings remain as if they had been added manually."""
    feed = _build_feed_view(tx, require_feed(tx, request.name))
    delete_feed(request.name, tx, context)
    return feed


def build_feed_config(request: rpc_schemas.AddFeed) -> FeedConfig:
    """Validate user input and return a feed configuration. Raises InvalidInputError."""
    if not _NAME.fullmatch(request.name):
        raise InvalidInputError(
            "'{name}' is not a valid feed name: use up to 40 characters from a-z, 0-9 and '-'.", name=request.name[:60]
        ).for_field("name")
    feed_kind = _resolve_kind(request.kind, request.source)
    if feed_kind in models.LOCAL_KINDS and not request.allow_private:
        raise InvalidInputError("File feeds must be added on your node's machine with `coopnode feed add`.").for_field(
            "source"
        )
    interval_s = models.DEFAULT_INTERVAL_S[feed_kind] if request.interval_s is None else request.interval_s
    if not models.MIN_INTERVAL_S[feed_kind] <= interval_s <= models.MAX_INTERVAL_S:
        raise InvalidInputError(
            "The interval for this kind of feed must be {minimum} to {maximum} seconds, not {interval_s}.",
            minimum=models.MIN_INTERVAL_S[feed_kind],
            maximum=models.MAX_INTERVAL_S,
            interval_s=interval_s,
        )
    if request.missing_policy not in set(MissingProductPolicy):
        raise InvalidInputError(
            "The action for missing products must be one of {choices}, not '{value}'.",
            choices=", ".join(MissingProductPolicy),
            value=request.missing_policy[:40],
        )
    if request.sales_policy not in set(SalesPolicy):
        raise InvalidInputError(
            "The treatment of sales must be one of {choices}, not '{value}'.",
            choices=", ".join(SalesPolicy),
            value=request.sales_policy[:40],
        )
    if request.currency and not re.fullmatch("[A-Z]{3}", request.currency):
        raise InvalidInputError(
            "'{currency}' is not a currency code such as EUR.", currency=request.currency[:40]
        ).for_field("currency")
    return FeedConfig(
        request.name,
        feed_kind,
        _validate_source(feed_kind, request.source),
        interval_s,
        MissingProductPolicy(request.missing_policy),
        request.format_name,
        request.currency,
        request.database,
        request.allow_private,
        SalesPolicy(request.sales_policy),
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
    if kind in models.LOCAL_KINDS:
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


def _has_same_source(row: FeedRow, config: FeedConfig) -> bool:
    stored = models.parse_feed_config(row.settings)
    return (stored.kind, stored.source) == (config.kind, config.source)


def _build_feed_view(tx: Transaction, row: FeedRow) -> rpc_schemas.FeedView:
    last_run = get_last_run(tx, row.name)
    return rpc_schemas.FeedView(
        **structs.asdict(models.parse_feed_config(row.settings)),
        has_credentials=row.secret is not None,
        paused=row.paused,
        needs_confirmation=row.pending_confirmation is not None,
        is_degraded=last_run is not None and last_run.invalid > 0,
        error_message=row.last_error,
        failures=row.failures,
        next_run_ms=row.next_run_ms,
        listing_count=tx.table(FeedTable).count_owned_records(row.name, LISTING),
        last_run=last_run,
    )


def _get_scheduler(node: NodeRuntime) -> FeedScheduler:
    from coopnode.modules.feeds.service import get_scheduler  # the command line does not need a node's code

    return get_scheduler(node)


async def _add_and_run_feed(node: NodeRuntime, request: rpc_schemas.AddFeed) -> rpc_schemas.FeedView:
    feed = await node.transact(request)
    _get_scheduler(node).wake()
    return feed


async def _run_feed(node: NodeRuntime, request: rpc_schemas.RunFeed) -> FeedRunResult:
    return await _get_scheduler(node).run(request.name, FeedTrigger.MANUAL, dry_run=request.dry_run)


async def _accept_changes(node: NodeRuntime, request: rpc_schemas.AcceptFeedChanges) -> FeedRunResult:
    return await _get_scheduler(node).run(request.name, FeedTrigger.MANUAL, accept=True)


async def _report_feed_sale(node: NodeRuntime, request: rpc_schemas.ReportFeedSale) -> rpc_schemas.FeedSaleView:
    return await _get_scheduler(node).report_sale(request)


OPERATIONS = (
    mutation(rpc_schemas.AddFeed, add_feed, on_node=_add_and_run_feed),
    node_operation(rpc_schemas.RunFeed, _run_feed),
    node_operation(rpc_schemas.AcceptFeedChanges, _accept_changes),
    node_operation(rpc_schemas.ReportFeedSale, _report_feed_sale),
    query(rpc_schemas.ListFeeds, list_feeds),
    query(rpc_schemas.GetFeedLog, get_feed_log),
    query(rpc_schemas.GetFeedWebhook, get_feed_webhook),
    mutation(rpc_schemas.PauseFeed, pause_feed),
    mutation(rpc_schemas.RemoveFeed, remove_feed),
)
