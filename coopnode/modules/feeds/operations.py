"""RPC operations to add, list, pause and remove inventory feeds. The feeds are run by `FeedScheduler`."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, node_operation, query
from coopnode.inventory.exporters.operations import get_seller_info
from coopnode.modules.feeds import credentials, models, rpc_schemas, webhooks
from coopnode.modules.feeds.credentials import FeedSecrets
from coopnode.modules.feeds.run_log import FeedRunResult, FeedTrigger, parse_log_entry
from coopnode.modules.feeds.tables import FeedRow, FeedTable
from coopnode.modules.feeds.views import build_sale_view, get_last_run, require_feed
from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.protocol.catalog.records import LISTING
from coopnode.storage import Transaction

if TYPE_CHECKING:
    from coopnode.modules.feeds.scheduler import FeedScheduler
    from coopnode.node.runtime import NodeRuntime

MAX_FEEDS = 50
"""The maximum number of feeds on one node."""


def add_feed(tx: Transaction, context: NodeContext, request: rpc_schemas.AddFeed) -> rpc_schemas.FeedView:
    """Add an inventory feed, or update an existing one."""
    name, source, url_query = request.name, request.source, ""
    if source.startswith(("http://", "https://")):
        source, _, url_query = source.partition("?")
    config = models.build_feed_config(
        name,
        source,
        kind=request.kind,
        interval_s=request.interval_s,
        missing_policy=request.missing_policy,
        format_name=request.format_name,
        currency=request.currency,
        database=request.database,
        allow_private=request.allow_private and not context.is_tenant,
    )
    if url_query and config.kind is not models.FeedKind.URL:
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
    return _build_feed_view(tx, row)


def list_feeds(tx: Transaction, context: NodeContext, request: rpc_schemas.ListFeeds) -> rpc_schemas.FeedList:
    """List the feeds and their status."""
    return rpc_schemas.FeedList([_build_feed_view(tx, row) for row in tx.table(FeedTable).list_all()])


def get_feed_log(tx: Transaction, context: NodeContext, request: rpc_schemas.GetFeedLog) -> rpc_schemas.FeedLog:
    """Return a feed with its recent runs and the sales reported back to its source, newest first."""
    return rpc_schemas.FeedLog(
        **asdict(_build_feed_view(tx, require_feed(tx, request.name))),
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
    secret = (
        webhooks.get_webhook_secret(context.keys, config, "") if config.kind is models.FeedKind.WOOCOMMERCE else None
    )
    return rpc_schemas.FeedWebhook(request.name, url, secret)


def pause_feed(tx: Transaction, context: NodeContext, request: rpc_schemas.PauseFeed) -> rpc_schemas.FeedView:
    """Pause or resume a feed."""
    row = replace(require_feed(tx, request.name), paused=request.paused, next_run_ms=0)
    tx.table(FeedTable).save(row)
    return _build_feed_view(tx, row)


def remove_feed(tx: Transaction, context: NodeContext, request: rpc_schemas.RemoveFeed) -> rpc_schemas.FeedView:
    """Remove a feed. Its listings remain as if they had been added manually."""
    feed = _build_feed_view(tx, require_feed(tx, request.name))
    tx.table(FeedTable).delete(request.name)
    tx.meta.set(models.CONFIRMED_DOUBTS_PREFIX + request.name, None)
    return feed


def _has_same_source(row: FeedRow, config: models.FeedConfig) -> bool:
    stored = models.parse_feed_config(row.settings)
    return (stored.kind, stored.source) == (config.kind, config.source)


def _build_feed_view(tx: Transaction, row: FeedRow) -> rpc_schemas.FeedView:
    last_run = get_last_run(tx, row.name)
    return rpc_schemas.FeedView(
        **asdict(models.parse_feed_config(row.settings)),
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
