"""How feeds take part in sales, imports and the status."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from coopnode.common.i18n import Message, _, ngettext, translate_message
from coopnode.modules.feeds.models import SalesPolicy, parse_feed_config
from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.feeds.writeback.deductions import SalesDeduction
from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.node.inventory import hooks as inventory_hooks
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction

MAX_SILENT_SALE_ATTEMPTS = 3
"""Failed attempts to report a sale to a connected shop before the operator is warned."""


@state_hooks.list_warnings.implement
def list_warnings(tx: Transaction) -> list[str]:
    """Return warnings about inventory feeds that need the operator's attention."""
    warnings = []
    for feed in tx.table(FeedTable).list_all():
        cause = translate_message(feed.last_error or "")
        if feed.pending_confirmation is not None:
            text = _(
                "Feed {name} is paused and needs confirmation: {reason} Check the source and, if it is correct, "
                "run `coopnode feed accept {name}`.",
                name=feed.name,
                reason=cause,
            )
            warnings.append(text)
        elif feed.failures:
            warnings.append(_("Feed {name} is failing: {reason}", name=feed.name, reason=cause))
    for name, number, reason in tx.table(FeedSaleTable).list_failing_feeds(MAX_SILENT_SALE_ATTEMPTS):
        warnings.append(
            ngettext(
                "{name} has not been notified of {number} sale made here: {reason} It may oversell the item.",
                "{name} has not been notified of {number} sales made here: {reason} It may oversell the items.",
                number,
                name=name,
                reason=translate_message(reason or ""),
            )
        )
    return warnings


@inventory_hooks.deduct_unreported_sales.implement
def deduct_unreported_sales(tx: Transaction, source: bytes, stock: dict[bytes, bytes | None]) -> None:
    """Account for the sales and returns up to the moment at which a feed's stock is applied."""
    stock |= msgspec.msgpack.decode(source, type=SalesDeduction).settle(tx, stock.items())


@inventory_hooks.stock_changed_here.implement
def stock_changed_here(tx: Transaction, key: bytes, before_milli: int) -> None:
    """Remember the quantity from a file before the first sale, receipt or count changes it."""
    feed = tx.table(FeedTable).get_stock_owner(key)
    if feed is not None and parse_feed_config(feed.settings).get_sales_policy() is not SalesPolicy.INCLUDED:
        tx.table(FeedTable).add_baseline(feed.name, key, before_milli)


@inventory_hooks.find_stock_source.implement
def find_stock_source(tx: Transaction, sku: str) -> inventory_hooks.ReportSale | None:
    """Claim the products that a feed has imported."""
    origin = tx.table(FeedTable).get_origin(sku, include_omitted=True)
    return None if origin is None else tx.table(FeedSaleTable).add


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name the feeds, whose source systems would otherwise not hear of sales."""
    return [Message("Feed: {name}", name=feed.name) for feed in tx.table(FeedTable).list_all()]


@state_hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[state_hooks.MemberTask]:
    """Count the problems of the feeds."""
    yield state_hooks.MemberTask(
        _("Feeds that need attention"), len(list_warnings(tx)), "/admin/feeds", "products:write"
    )
