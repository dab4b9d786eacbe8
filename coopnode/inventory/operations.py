"""Operations on the member's inventory and profile."""

from __future__ import annotations

from msgspec.structs import asdict

from coopnode.catalog.publication_status import get_publication_status
from coopnode.catalog.schemas import ListingPriceSchema
from coopnode.catalog.unit_prices import format_listing_price
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.money import format_milli
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import mutation, query
from coopnode.inventory.rpc_schemas import (
    AddListing,
    GetInventoryItem,
    InventoryItem,
    InventoryItemDetails,
    InventoryPage,
    ListingChanged,
    ListInventory,
    RemoveListing,
    SetStock,
    StockChanged,
)
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.storage import Transaction


def set_stock(tx: Transaction, context: NodeContext, request: SetStock) -> tuple[StockChanged, PostCommit]:
    """Set a product's stock quantity or availability."""
    sku = request.sku
    if own_records.get_own_record(tx, context, LISTING, _parse_listing_key(sku)) is None:
        raise NotFoundError(
            "Product '{sku}' is not in your inventory. Run `coopnode stock list` to see your products, or add "
            "it with `coopnode stock import` or `coopnode stock add`.",
            sku=sku,
        )
    stock: Json = {"updated_at_ms": context.env.now_ms()}
    if request.available is None:
        stock["quantity_milli"] = request.quantity_milli
    else:
        stock["available"] = request.available
    post_commit = own_records.publish_records(tx, context, [(STOCK, records.make_stock_key(sku), stock)])
    publication = get_publication_status(tx, context)
    return StockChanged(publication, sku, request.quantity_milli, request.available), post_commit


def add_listing(tx: Transaction, context: NodeContext, request: AddListing) -> tuple[ListingChanged, PostCommit]:
    """Create or replace a listing."""
    rows: list[tuple[str, bytes, Json]] = [(LISTING, _parse_listing_key(request.sku), request.listing)]
    if request.quantity_milli is not None:
        stock = {"updated_at_ms": context.env.now_ms(), "quantity_milli": request.quantity_milli}
        rows.append((STOCK, records.make_stock_key(request.sku), stock))
    post_commit = own_records.publish_records(tx, context, rows)
    return ListingChanged(get_publication_status(tx, context), request.sku), post_commit


def remove_listing(tx: Transaction, context: NodeContext, request: RemoveListing) -> tuple[ListingChanged, PostCommit]:
    """Remove a listing and its stock from the catalog."""
    key, _ = _require_listing(tx, context, request.sku)
    tx.pending_edits.add(
        [(LISTING, key, None), *((STOCK, stock_key, None) for stock_key in _find_stock_keys(tx, context, key))]
    )
    post_commit = context.publish(tx)
    return ListingChanged(get_publication_status(tx, context), request.sku), post_commit


def get_inventory_item(tx: Transaction, context: NodeContext, request: GetInventoryItem) -> InventoryItemDetails:
    """Return one of the member's listings with its stock, including unpublished changes."""
    key, value = _require_listing(tx, context, request.sku)
    item = _build_item(tx, context, key, value, is_pending=tx.pending_edits.get(LISTING, key)[0])
    return InventoryItemDetails(**asdict(item), listing=records.decode_record(LISTING, key, value))


def list_inventory(tx: Transaction, context: NodeContext, request: ListInventory) -> InventoryPage:
    """List the member's listings in SKU order, including unpublished changes."""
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
    if request.text:
        text = request.text.casefold()
        keys = [
            key
            for key in keys
            if text in key.decode().casefold()
            or text in records.decode_record(LISTING, key, rows[key])["title"].casefold()
        ]
    items = [
        _build_item(
            tx,
            context,
            key,
            rows[key],
            is_pending=key in pending or records.make_stock_key(key.decode()) in pending_stock,
        )
        for key in keys[request.offset : request.offset + request.limit]
    ]
    return InventoryPage(get_publication_status(tx, context), len(keys), request.offset, items)


def get_listing_price(listing: Json) -> ListingPriceSchema | None:
    """Return the price in a listing record, or None if it has none."""
    price = format_listing_price(listing)
    return None if price is None else ListingPriceSchema(**price)


def _find_stock_keys(tx: Transaction, context: NodeContext, key: bytes) -> list[bytes]:
    """Return the keys of a listing's stock records at all locations, including unpublished ones."""
    published = (
        stock_key for stock_key, _ in tx.catalogs.iter_records(StreamId(context.member_id, STREAM_PUBLIC), STOCK)
    )
    all_keys = {*published, *tx.pending_edits.get_collection_edits(STOCK)}
    return sorted(stock_key for stock_key in all_keys if stock_key.startswith(key + b"\0"))


def _require_listing(tx: Transaction, context: NodeContext, sku: str) -> tuple[bytes, bytes]:
    """Return a listing's key and encoded value. Raises NotFoundError."""
    key = _parse_listing_key(sku)
    value = own_records.get_own_record(tx, context, LISTING, key)
    if value is None:
        raise NotFoundError("Product '{sku}' is not in your inventory.", sku=sku)
    return key, value


def _parse_listing_key(sku: str) -> bytes:
    try:
        return records.make_listing_key(sku)
    except ProtocolError as error:
        raise InvalidInputError(
            "'{sku}' is not a valid SKU: {detail}.", sku=sku, detail=error.detail, code=error.reason.value
        ) from error


def _build_item(tx: Transaction, context: NodeContext, key: bytes, value: bytes, *, is_pending: bool) -> InventoryItem:
    sku = key.decode()
    listing = records.decode_record(LISTING, key, value)
    stock_key = records.make_stock_key(sku)
    stock_value = own_records.get_own_record(tx, context, STOCK, stock_key)
    stock = {} if stock_value is None else records.decode_record(STOCK, stock_key, stock_value)
    quantity = stock.get("quantity_milli")
    return InventoryItem(
        sku=sku,
        title=listing["title"],
        price=get_listing_price(listing),
        quantity=None if quantity is None else format_milli(quantity),
        available=stock.get("available") if quantity is None else quantity > 0,
        is_pending=is_pending,
    )


OPERATIONS = (
    mutation(SetStock, set_stock),
    mutation(AddListing, add_listing),
    mutation(RemoveListing, remove_listing),
    query(GetInventoryItem, get_inventory_item),
    query(ListInventory, list_inventory),
)
