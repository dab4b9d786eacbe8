"""Requests and results of the RPC operations on feeds."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.modules.feeds.models import FeedConfig, MissingProductPolicy, SalesPolicy
from coopnode.modules.feeds.run_log import FeedRunResult


class FeedView(FeedConfig, frozen=True, kw_only=True):
    """A feed's settings and status, without its credentials."""

    has_credentials: bool
    paused: bool
    needs_confirmation: bool
    is_degraded: bool
    """Whether the last run could not read some of the products."""
    error_message: Message | None
    failures: int
    """Consecutive failed runs."""
    next_run_ms: int
    listing_count: int
    last_run: FeedRunResult | None


class FeedList(Struct):
    """All feeds, sorted by name."""

    feeds: list[FeedView]


class FeedSaleView(Struct):
    """A sale and the status of its stock update in the feed's source system."""

    sku: str
    location: str
    quantity_change: int
    """Negative for a sale, positive for a return."""
    sold_at_ms: int
    status: str
    """A `FeedSaleStatus` value: "pending", "reported" or "abandoned"."""
    remaining_stock: str | None
    """The stock in the source system after the sale, or None if it is unknown or not tracked."""
    error_message: Message | None


class FeedLog(FeedView, frozen=True, kw_only=True):
    """An inventory feed with its recent syncs and the sales reported back to its source, newest first."""

    runs: list[FeedRunResult]
    sales: list[FeedSaleView]


class FeedWebhook(Struct):
    """The URL that triggers a sync of a feed, and the secret to enter in the external shop if it needs one."""

    name: str
    url: str
    secret: str | None


class AddFeed(RpcRequest[FeedView], tag="feed.add"):
    """Add a feed. The settings are those of `FeedConfig`; an empty `kind` is inferred from `source`."""

    permission = Permission.PRODUCTS_WRITE
    sensitive_action = Message("Added or changed a feed")
    name: str
    source: str
    kind: str = ""
    interval_s: int | None = None
    missing_policy: str = MissingProductPolicy.REMOVE.value
    format_name: str = "auto"
    currency: str = ""
    database: str = ""
    allow_private: bool = True
    secret: str = ""
    replace: bool = False
    """Whether to update an existing feed of that name."""
    sales_policy: str = SalesPolicy.AUTO.value


class ListFeeds(RpcRequest[FeedList], tag="feed.list"):
    """List your feeds and their status."""

    permission = Permission.PRODUCTS_WRITE


class GetFeedLog(RpcRequest[FeedLog], tag="feed.log"):
    """Show recent runs, errors and sales reported to the shop."""

    permission = Permission.PRODUCTS_WRITE
    name: str
    limit: Annotated[int, Option("Number of runs to show.", limits=(1, 200), show_default=True)] = 20


class GetFeedWebhook(RpcRequest[FeedWebhook], tag="feed.webhook"):
    """Show the webhook URL that triggers an immediate run."""

    permission = Permission.PRODUCTS_WRITE
    name: str


class PauseFeed(RpcRequest[FeedView], tag="feed.pause"):
    """Pause or resume a feed."""

    permission = Permission.PRODUCTS_WRITE
    name: str
    paused: bool = True


class RemoveFeed(RpcRequest[FeedView], tag="feed.remove"):
    """Remove a feed and its credentials, keeping its products."""

    permission = Permission.PRODUCTS_WRITE
    name: str


class RunFeed(RpcRequest[FeedRunResult], tag="feed.run"):
    """Sync an inventory feed now. Needs a running node."""

    permission = Permission.PRODUCTS_WRITE
    is_long_running = True
    name: str
    dry_run: bool = False


class AcceptFeedChanges(RpcRequest[FeedRunResult], tag="feed.accept"):
    """Sync a feed and approve the changes that the safety checks blocked last time. Needs a running node."""

    permission = Permission.PRODUCTS_WRITE
    is_long_running = True
    name: str


class ReportFeedSale(RpcRequest[FeedSaleView], tag="feed.report_sale"):
    """Deduct a sale from the stock in a feed's source system. Needs a running node."""

    permission = Permission.STOCK_WRITE
    is_long_running = True
    name: str
    sku: str
    quantity: int
    location: str = ""
    reference: str = ""
    """An idempotency key, such as a receipt number."""
