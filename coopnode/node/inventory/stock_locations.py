"""A product has one stock level, at the default location, which is the only one that orders and buyers read.

Imports add up the locations in a file. Release 0.3 kept them apart, and so sold such products without limit.
"""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import reduce
from itertools import chain

from coopnode.common.money import format_milli
from coopnode.node.inventory.rpc_schemas import MAX_NOTE_CHARS
from coopnode.node.state import own_records, stock_ledger
from coopnode.node.state.context import NodeContext
from coopnode.node.state.stock_ledger import StockCause, StockEdit, StockReason
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import STOCK
from coopnode.protocol.limits import MAX_QUANTITY_MILLI, STREAM_PUBLIC

logger = logging.getLogger(__name__)

# A level is a quantity in thousandths, or one of these.
_IN_STOCK = -1
_SOLD_OUT = -2


def encode_level(quantity_milli: int | None, available: bool | None) -> int:
    """Return a stock record's fields as a level."""
    if quantity_milli is not None:
        return quantity_milli
    return _IN_STOCK if available else _SOLD_OUT


def decode_level(level: int) -> tuple[int | None, bool | None]:
    """Return a level's quantity and availability, of which one is None."""
    return (level, None) if level >= 0 else (None, level == _IN_STOCK)


def add_levels(first: int, second: int) -> int:
    """Return the level of two locations together. While one has counted goods, only those are sold."""
    if first > 0 or second > 0:
        return min(max(0, first) + max(0, second), MAX_QUANTITY_MILLI)
    return _IN_STOCK if _IN_STOCK in (first, second) else max(first, second)


def find_named_locations(tx: Transaction, context: NodeContext) -> dict[str, set[str]]:
    """Return the named locations at which this member's catalog may have stock, by SKU. Reads all stock records."""
    published = (key for key, _ in tx.catalogs.iter_records(StreamId(context.member_id, STREAM_PUBLIC), STOCK))
    locations = defaultdict[str, set[str]](set)
    for key in chain(published, tx.pending_edits.get_collection_edits(STOCK)):
        if not key.endswith(b"\0"):
            sku, location = records.split_stock_key(key)
            locations[sku].add(location)
    return locations


def merge_locations(tx: Transaction, context: NodeContext, products: Sequence[tuple[str, set[str]]]) -> None:
    """Replace the stock at named locations by its sum, and publish. The product's history keeps the parts.

    A product that has stock at the default location keeps just that, because staff may have entered the total there.
    """
    edits = []
    for sku, locations in products:
        levels = _load_levels(tx, context, sku, ["", *sorted(locations)])
        tx.pending_edits.add((STOCK, records.make_stock_key(sku, name), None) for name in levels if name)
        note = ", ".join(f"{name}: {format_milli(level)}" for name, level in levels.items() if name and level >= 0)
        cause = StockCause(StockReason.IMPORT, note[:MAX_NOTE_CHARS])
        if "" not in levels and levels:
            quantity_milli, available = decode_level(reduce(add_levels, levels.values()))
            edits.append(StockEdit(sku, None, quantity_milli, cause, available=available))
        elif note:
            logger.warning("The stock of %r does not include %s. Import or enter the total to sell it", sku, note)
            stock_ledger.record_note(tx, context, sku, cause)
    stock_ledger.queue_edits(tx, context, edits)
    context.publish(tx)


def _load_levels(tx: Transaction, context: NodeContext, sku: str, locations: Sequence[str]) -> Mapping[str, int]:
    levels = {}
    for location in locations:
        key = records.make_stock_key(sku, location)
        if value := own_records.get_own_record(tx, context, STOCK, key):
            stock = records.decode_record(STOCK, key, value)
            levels[location] = encode_level(stock.get("quantity_milli"), stock.get("available"))
    return levels
