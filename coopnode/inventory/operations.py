"""Operations on the member's inventory and profile."""

from __future__ import annotations

from coopnode.catalog import publication_status
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.money import format_milli, format_minor
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.storage import Transaction


def set_stock(
    tx: Transaction, context: NodeContext, *, sku: str, quantity_milli: int | None = None, available: bool | None = None
) -> tuple[Json, PostCommit]:
    """Set a product's stock quantity or availability."""
    key = _parse_listing_key(sku)
    if own_records.get_own_record(tx, context, LISTING, key) is None:
        raise NotFoundError(
            "Product '{sku}' is not in your inventory. Run `coopnode stock list` to see your products, or add "
            "it with `coopnode stock import` or `coopnode stock add`.",
            sku=sku,
        )
    value: Json = {"updated_at_ms": context.env.now_ms()}
    if available is None:
        value["quantity_milli"] = quantity_milli
    else:
        value["available"] = available
    post_commit = own_records.publish_records(tx, context, [(STOCK, records.make_stock_key(sku), value)])
    return {
        "sku": sku,
        "quantity_milli": quantity_milli,
        "available": available,
        **publication_status.legacy_publication_status(tx, context),
    }, post_commit


def add_listing(
    tx: Transaction, context: NodeContext, *, sku: str, listing: Json, quantity_milli: int | None = None
) -> tuple[Json, PostCommit]:
    """Create or replace a listing."""
    rows: list[tuple[str, bytes, Json]] = [(LISTING, _parse_listing_key(sku), listing)]
    if quantity_milli is not None:
        stock = {"updated_at_ms": context.env.now_ms(), "quantity_milli": quantity_milli}
        rows.append((STOCK, records.make_stock_key(sku), stock))
    post_commit = own_records.publish_records(tx, context, rows)
    return {"sku": sku, **publication_status.legacy_publication_status(tx, context)}, post_commit


def remove_listing(tx: Transaction, context: NodeContext, *, sku: str) -> tuple[Json, PostCommit]:
    """Remove a listing and its stock from the catalog."""
    key = _parse_listing_key(sku)
    if own_records.get_own_record(tx, context, LISTING, key) is None:
        raise NotFoundError("Product '{sku}' is not in your inventory.", sku=sku)
    tx.pending_edits.add(
        [(LISTING, key, None), *((STOCK, stock_key, None) for stock_key in _find_stock_keys(tx, context, key))]
    )
    post_commit = context.publish(tx)
    return {"sku": sku, **publication_status.legacy_publication_status(tx, context)}, post_commit


def show_listing(tx: Transaction, context: NodeContext, *, sku: str) -> tuple[Json, PostCommit]:
    """Return one of the member's listings with its stock, including unpublished changes."""
    key = _parse_listing_key(sku)
    value = own_records.get_own_record(tx, context, LISTING, key)
    if value is None:
        raise NotFoundError("Product '{sku}' is not in your inventory.", sku=sku)
    listing = records.decode_record(LISTING, key, value)
    return _summarize_listing(tx, context, key, value, is_pending=tx.pending_edits.get(LISTING, key)[0]) | {
        "listing": listing
    }, PostCommit()


def list_listings(
    tx: Transaction, context: NodeContext, *, limit: int = 1_000, offset: int = 0, text: str = ""
) -> tuple[Json, PostCommit]:
    """List the member's listings in SKU order, including unpublished changes.

    `text` filters by SKU or title.
    """
    stream = StreamId(context.member_id, STREAM_PUBLIC)
    rows = dict(tx.catalogs.iter_records(stream, LISTING))
    pending = tx.pending_edits.get_collection_edits(LISTING)
    pending_stock = tx.pending_edits.get_collection_edits(STOCK)
    for key, value in pending.items():
        if value is None:
            rows.pop(key, None)
        else:
            rows[key] = value
    keys = sorted(rows)
    if text:
        query = text.casefold()
        keys = [
            key
            for key in keys
            if query in key.decode().casefold()
            or query in records.decode_record(LISTING, key, rows[key])["title"].casefold()
        ]
    summaries = [
        _summarize_listing(
            tx,
            context,
            key,
            rows[key],
            is_pending=key in pending or records.make_stock_key(key.decode()) in pending_stock,
        )
        for key in keys[offset : offset + limit]
    ]
    return {
        "total": len(keys),
        "offset": offset,
        "articles": summaries,
        **publication_status.legacy_publication_status(tx, context),
    }, PostCommit()


def _find_stock_keys(tx: Transaction, context: NodeContext, key: bytes) -> list[bytes]:
    """Return the keys of a listing's stock records at all locations, published or pending."""
    published = (
        stock_key for stock_key, _ in tx.catalogs.iter_records(StreamId(context.member_id, STREAM_PUBLIC), STOCK)
    )
    all_keys = {*published, *tx.pending_edits.get_collection_edits(STOCK)}
    return sorted(stock_key for stock_key in all_keys if stock_key.startswith(key + b"\0"))


def _parse_listing_key(sku: str) -> bytes:
    try:
        return records.make_listing_key(sku)
    except ProtocolError as error:
        raise InvalidInputError(
            "'{sku}' is not a valid SKU: {detail}.", sku=sku, detail=error.detail, code=error.reason.value
        ) from error


def _summarize_listing(tx: Transaction, context: NodeContext, key: bytes, value: bytes, *, is_pending: bool) -> Json:
    sku = key.decode()
    listing = records.decode_record(LISTING, key, value)
    stock_key = records.make_stock_key(sku)
    stock_value = own_records.get_own_record(tx, context, STOCK, stock_key)
    stock = {} if stock_value is None else records.decode_record(STOCK, stock_key, stock_value)
    quantity = stock.get("quantity_milli")
    return {
        "sku": sku,
        "title": listing["title"],
        "price": format_minor(listing["price_minor"], listing["currency"]) if "price_minor" in listing else None,
        "quantity": None if quantity is None else format_milli(quantity),
        "available": stock.get("available") if quantity is None else quantity > 0,
        "waits": is_pending,
    }


OPERATIONS = (
    LegacyOperation("stock.set", set_stock),
    LegacyOperation("stock.add", add_listing),
    LegacyOperation("stock.remove", remove_listing),
    LegacyOperation("stock.show", show_listing, is_read_only=True),
    LegacyOperation("stock.list", list_listings, is_read_only=True),
)
