"""Read and write the records in this member's own catalog. Reads include changes that are not yet published."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import chain, islice

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.schemas import Json
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.inventory import InventoryFilter
from coopnode.node.storage.trie.chunk_rows import find_hash_range, get_hash_range, hash_key
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC

INDEX_REBUILT_KEY = "inventory_index_rebuilt"
"""Key in `meta`: tells a running import that the stock levels that it indexed in advance are gone."""
CHECK_LOCATIONS_KEY = "check_stock_locations"
"""Key in `meta`: the catalog was restored or merged, so it may have stock at named locations from release 0.3."""


def publish_records(tx: Transaction, context: NodeContext, rows: Iterable[tuple[str, bytes, Json | None]]) -> None:
    """Publish records in this member's catalog; a value of None deletes one. Raises InvalidInputError."""
    encoded = [
        (collection, key, None if value is None else encode_own_record(collection, key, value))
        for collection, key, value in rows
    ]
    tx.pending_edits.add(encoded)
    check_listing_quota(tx, context)
    context.publish(tx)


def encode_own_record(collection: str, key: bytes, value: Mapping[str, object]) -> bytes:
    """Validate and encode a record that this member is about to publish. Raises InvalidInputError."""
    try:
        return records.encode_record(collection, key, value)
    except ProtocolError as error:
        raise InvalidInputError("Cannot publish: {detail}.", detail=error.detail, code=error.reason.value) from error


def omit_empty(fields: Mapping[str, object]) -> Json:
    """Return a catalog record without the fields that are None, False or empty. Zero is kept."""
    return {
        name: list(value) if isinstance(value, tuple) else value
        for name, value in fields.items()
        if value or type(value) is int
    }


def check_listing_quota(tx: Transaction, context: NodeContext) -> None:
    """Raise InvalidInputError if pending edits raise the number of listings above this member's quota."""
    if not context.config.max_listings:
        return
    stream = StreamId(context.member_id, STREAM_PUBLIC)
    stream_state = tx.catalogs.get_stream(stream)
    listing_count = (
        stream_state.all_summaries[LISTING].count
        if stream_state is not None and LISTING in stream_state.all_summaries
        else 0
    )
    added_count = 0
    for collection, changes in tx.pending_edits.iter_batches():
        if collection == LISTING:
            for key, value in changes.items():
                added_count += (value is not None) - (tx.catalogs.get(stream, collection, key) is not None)
    _check_listing_count(context, listing_count, added_count)


def check_listing_growth(tx: Transaction, context: NodeContext, added_count: int) -> None:
    """Raise InvalidInputError if this many more listings would exceed this member's quota."""
    if context.config.max_listings:
        _check_listing_count(context, tx.inventory.count(InventoryFilter(is_published=True)), added_count)


def _check_listing_count(context: NodeContext, listing_count: int, added_count: int) -> None:
    if added_count > 0 and listing_count + added_count > context.config.max_listings:
        raise InvalidInputError(
            "This would bring you to {listing_count} products, but your host allows {limit}. Ask your host for "
            "a higher limit, or list fewer products.",
            listing_count=listing_count + added_count,
            limit=context.config.max_listings,
        )


def check_disk_quota(context: NodeContext) -> None:
    """Raise NodeError if this shop uses more disk space than the member who hosts it allows."""
    max_mb = context.config.max_disk_mb
    if max_mb and context.data_dir.get_used_bytes() > max_mb * 1_000_000:
        raise NodeError(
            "Your shop has used up its storage space. Remove something, or ask your host for more.",
            status=507,
            code="no_space",
        )


def get_own_record(tx: Transaction, context: NodeContext, collection: str, key: bytes) -> bytes | None:
    """Return a record from this member's own catalog, or None if it does not exist."""
    is_pending, value = tx.pending_edits.get(collection, key)
    return value if is_pending else tx.catalogs.get(_own_stream(context, collection), collection, key)


def rebuild_inventory_index(tx: Transaction, member_id: bytes) -> None:
    """Index this member's products again, after the catalog was changed by something other than their own edits."""
    stream = StreamId(member_id, STREAM_PUBLIC)
    listings, stock = (
        chain(tx.catalogs.iter_records(stream, collection), tx.pending_edits.get_collection_edits(collection).items())
        for collection in (LISTING, STOCK)
    )
    tx.inventory.rebuild(listings, stock)
    tx.meta.set(INDEX_REBUILT_KEY, b"1")
    tx.meta.set(CHECK_LOCATIONS_KEY, b"1")


def _own_stream(context: NodeContext, collection: str) -> StreamId:
    return StreamId(context.member_id, records.get_stream_number(collection))


def get_own_records(tx: Transaction, context: NodeContext, collection: str) -> dict[bytes, bytes]:
    """Return all of this member's records of one type (collection) in key order, all in memory at once."""
    return load_own_collection(tx, context.member_id, collection)


def load_own_collection(tx: Transaction, member_id: bytes, collection: str) -> dict[bytes, bytes]:
    """Like `get_own_records`, for a caller that has only this node's member ID."""
    stream = StreamId(member_id, records.get_stream_number(collection))
    rows: dict[bytes, bytes | None] = dict(tx.catalogs.iter_records(stream, collection))
    rows |= tx.pending_edits.get_collection_edits(collection)
    return {key: value for key, value in sorted(rows.items()) if value is not None}


def sample_own_records(tx: Transaction, context: NodeContext, collection: str, limit: int) -> dict[bytes, bytes]:
    """Return at most *limit* of this member's published records. They are in hash order, so the sample is fair."""
    return dict(islice(tx.catalogs.iter_records(_own_stream(context, collection), collection), limit))


def load_own_records(
    tx: Transaction, stream: StreamId, collection: str, keys: list[bytes], *, is_sorted: bool = False
) -> dict[bytes, bytes]:
    """Return those of the local member's records that exist, including edits that are not published yet.

    Reads each chunk that holds one of the keys once, so it is fastest if they are neighbors in key hash order. Set
    *is_sorted* if they are in that order.
    """
    if not keys:
        return {}
    keys = keys if is_sorted else sorted(keys, key=hash_key)
    values = dict[bytes, bytes | None]()
    first = hash_key(keys[0])
    last = hash_key(keys[-1])
    wanted = set(keys)
    for prefix in tx.catalogs.list_chunk_prefixes(stream, collection, first.hex(), last.hex()):
        if keys[find_hash_range(keys, *get_hash_range(prefix))]:
            rows = tx.catalogs.get_records_by_prefix(stream, collection, prefix)
            values.update([row for row in rows if row[0] in wanted])
    values.update(row[1:] for row in tx.pending_edits.list_range(collection, first, last) if row[1] in wanted)
    return {key: value for key, value in values.items() if value is not None}
