"""Roll back what a member offers, after a restore to an earlier time such as before a theft.

A restored node fetches its latest catalog from its peers, which would bring back a thief's prices and discounts.
The backup's records are therefore queued as edits, which override the fetched ones. Stock, accounts and closings are
not rolled back: they record what has happened since, and orders and debts depend on them.
See protocol/spec/catalog.md, section 3.6.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.discounts import DISCOUNT, DISCOUNT_CODE
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, POLICY, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.storage import Transaction

_COLLECTIONS = (
    LISTING,
    POLICY,
    DISCOUNT,
    DISCOUNT_CODE,
    records.PROFILE,
    records.LEGAL,
    records.CATEGORY,
    records.STOREFRONT,
    records.SECTION,
)
_IS_PENDING_KEY = "catalog_rollback"


def begin_rollback(tx: Transaction, member_id: bytes) -> None:
    """Queue the restored database's records. Call it before the node first starts."""
    tx.pending_edits.add(_iter_unedited_records(tx, member_id))
    tx.pending_edits.add([(LISTING, key, None) for key, _ in tx.inventory.iter_unpublished()])
    tx.meta.set(_IS_PENDING_KEY, b"1")


def finish_rollback(tx: Transaction, member_id: bytes, now_ms: int) -> None:
    """Queue the deletion of what was added since, if a rollback has begun. Call it once the catalog is fetched.

    A listing that was deleted with its stock returns as sold out, because without a stock record it has no limit.
    """
    if not tx.meta.get(_IS_PENDING_KEY):
        return
    tx.pending_edits.add([(collection, key, None) for collection, key, _ in _iter_unedited_records(tx, member_id)])
    stream = StreamId(member_id, STREAM_PUBLIC)
    returning = {key for collection, key, value in tx.pending_edits.iter_all() if collection == LISTING and value}
    returning.difference_update(key for key, _ in tx.catalogs.iter_records(stream, LISTING))
    sold_out = {"quantity_milli": 0, "updated_at_ms": now_ms}
    for stock_key in (records.make_stock_key(key.decode()) for key in returning):
        if not tx.pending_edits.get(STOCK, stock_key)[0] and tx.catalogs.get(stream, STOCK, stock_key) is None:
            tx.pending_edits.add([(STOCK, stock_key, records.encode_record(STOCK, stock_key, sold_out))])
    tx.meta.set(_IS_PENDING_KEY, None)


def _iter_unedited_records(tx: Transaction, member_id: bytes) -> Iterator[tuple[str, bytes, bytes]]:
    for collection in _COLLECTIONS:
        stream = StreamId(member_id, records.get_stream_number(collection))
        for key, value in tx.catalogs.iter_records(stream, collection):
            if (collection, key) != (POLICY, records.CLOSINGS_KEY) and not tx.pending_edits.get(collection, key)[0]:
                yield collection, key, value
