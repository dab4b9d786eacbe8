"""Subtract recent local sales from the stock that a feed imports, to prevent overselling."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from msgspec import Struct

from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.node.storage import Transaction
from coopnode.node.storage.import_draft import ImportDraft
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import STOCK
from coopnode.protocol.limits import MAX_QUANTITY_MILLI


class SalesDeduction(Struct):
    """Deducts the sales that had not reached a feed's source by `since_ms`. It is repeated as the run goes on.

    If the source had already counted one of them, the stock is too low until the next sync.
    """

    feed_name: str
    since_ms: int
    originals: dict[bytes, bytes] = {}
    """The source's own values of the stock records that have been adjusted."""

    def adjust(self, tx: Transaction, stock: Iterable[tuple[bytes, bytes | None]]) -> dict[bytes, bytes]:
        """Return new values for those of the (key, value) stock records that have sales or returns."""
        changes = Counter[bytes]()
        adjusted = {}
        for sale in tx.table(FeedSaleTable).list_unreported(self.feed_name, self.since_ms):
            changes[records.make_stock_key(sale.sku, sale.location)] += sale.quantity_change
        affected = {key: value for key, value in stock if key in changes} if changes else {}
        for key, value in affected.items():
            level = records.decode_record(STOCK, key, self.originals.setdefault(key, value)) if value else {}
            if "quantity_milli" in level:
                quantity_milli = min(max(0, level["quantity_milli"] + 1_000 * changes[key]), MAX_QUANTITY_MILLI)
                adjusted[key] = records.encode_record(STOCK, key, level | {"quantity_milli": quantity_milli})
        return adjusted

    def adjust_draft(self, tx: Transaction, draft: ImportDraft) -> None:
        """Adjust the stock in the feed's draft."""
        adjusted = self.adjust(tx, (row[1:] for row in draft.iter_records(STOCK)))
        draft.add((STOCK, key, value) for key, value in adjusted.items())
