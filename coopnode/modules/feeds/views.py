"""Looks up feeds, their runs and their sales."""

from __future__ import annotations

from coopnode.common.errors import NotFoundError
from coopnode.modules.feeds.rpc_schemas import FeedSaleView
from coopnode.modules.feeds.run_log import FeedRunResult, parse_log_entry
from coopnode.modules.feeds.tables import FeedRow, FeedTable
from coopnode.modules.feeds.writeback.tables import FeedSaleRow
from coopnode.node.storage import Transaction


def build_sale_view(sale: FeedSaleRow) -> FeedSaleView:
    """Return a sale with the status of its stock update in the feed's source system."""
    return FeedSaleView(
        sku=sale.sku,
        location=sale.location,
        quantity_change=sale.quantity_change,
        sold_at_ms=sale.sold_at_ms,
        status=sale.status.value,
        remaining_stock=sale.remaining_stock or None,
        error_message=sale.last_error,
    )


def get_last_run(tx: Transaction, name: str) -> FeedRunResult | None:
    """Return a feed's latest log entry, or None if it has not run yet."""
    return next(map(parse_log_entry, tx.table(FeedTable).list_runs(name, 1)), None)


def require_feed(tx: Transaction, name: str) -> FeedRow:
    """Return a feed by name. Raises NotFoundError."""
    row = tx.table(FeedTable).get(name)
    if row is None:
        raise NotFoundError("Feed '{name}' does not exist. Run `coopnode feed list` to see your feeds.", name=name)
    return row
