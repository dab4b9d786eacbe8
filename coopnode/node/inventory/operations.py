"""Operations on the member's products and their stock."""

from __future__ import annotations

from collections.abc import Collection
from itertools import chain
from typing import cast

from msgspec.structs import asdict, replace

from coopnode.common.country_defaults import has_net_prices, has_us_gallons
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.image_processing import list_image_sources
from coopnode.common.money import format_milli
from coopnode.common.schemas import Json
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.schemas import ListingPriceSchema
from coopnode.node.catalog.unit_prices import describe_sale_unit, format_listing_price
from coopnode.node.inventory import product_states
from coopnode.node.inventory import rpc_schemas as schemas
from coopnode.node.inventory.price_schedules import SALE_FIELDS, add_net_default, get_amount, get_price, replace_price
from coopnode.node.inventory.stock_changes import queue_changes
from coopnode.node.inventory.stock_input import format_quantity
from coopnode.node.state import own_records, stock_ledger
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.inventory import CATEGORY_SEPARATOR, SORT_ORDERS, STOCK_CONDITIONS, InventoryFilter
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.encoding import unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC


def get_shop_defaults(tx: Transaction, context: NodeContext, _request: schemas.GetShopDefaults) -> schemas.ShopDefaults:
    """Return the defaults for new prices and units."""
    country = get_shop_country(tx, context)
    return schemas.ShopDefaults(not has_net_prices(country), has_us_gallons(country, context.config.currency))


def add_listing(tx: Transaction, context: NodeContext, request: schemas.AddListing) -> schemas.ListingChanged:
    """Create or replace a listing."""
    key = _parse_listing_key(request.sku)
    saved = _find_listing(tx, context, key)
    listing = request.listing
    if has_net_prices(get_shop_country(tx, context)):
        listing = add_net_default(listing, saved)
    if (
        saved
        and not request.can_drop_fields
        and (dropped := records.decode_listing(key, saved).keys() - listing.keys())
    ):
        raise InvalidInputError(
            "'{sku}' exists and would lose: {fields}. Change it with `coopnode stock edit`, or add --replace.",
            sku=request.sku,
            fields=", ".join(sorted(dropped)),
        )
    _check_kept_tiers(tx, context, key, listing)
    product_states.drop_outdated_prices(tx, context, key, listing)
    rows: list[tuple[str, bytes, Json]] = [(LISTING, key, _end_repriced_sale(tx, context, key, listing))]
    if request.quantity_milli is not None:
        queue_changes(tx, context, schemas.ChangeStock([schemas.StockChange(request.sku, request.quantity_milli)]))
    own_records.publish_records(tx, context, rows)
    return schemas.ListingChanged(get_publication_status(tx, context), request.sku)


def remove_listing(tx: Transaction, context: NodeContext, request: schemas.RemoveListing) -> schemas.ListingChanged:
    """Remove a listing and its stock from the catalog."""
    require_listing(tx, context, request.sku)
    queue_removal(tx, context, [request.sku])
    context.publish(tx)
    return schemas.ListingChanged(get_publication_status(tx, context), request.sku)


def save_product(tx: Transaction, context: NodeContext, request: schemas.SaveProduct) -> schemas.ProductSaved:
    """Save and remove the listings of a product in one transaction."""
    queue_removal(tx, context, request.removed_skus)
    for index, variant in enumerate(request.variants):
        try:
            key = _parse_listing_key(variant.sku)
            if variant.is_new and _find_listing(tx, context, key) is not None:
                raise InvalidInputError("You already have a product with this SKU.")
        except InvalidInputError as error:
            error.for_field(f"sku{index}")
            raise
        _check_kept_tiers(tx, context, key, variant.listing)
        try:
            _queue_variant(tx, context, key, variant)
        except InvalidInputError as error:
            raise error.for_field(f"{error.field}{index}") if error.field else error from None
    changes = [
        schemas.StockChange(variant.sku, variant.quantity_milli, delta_milli=variant.delta_milli)
        for variant in request.variants
        if variant.quantity_milli is not None or variant.delta_milli is not None
    ]
    levels = queue_changes(tx, context, schemas.ChangeStock(changes, counted_at_ms=request.counted_at_ms))
    own_records.publish_records(tx, context, ())
    return schemas.ProductSaved(get_publication_status(tx, context), request.variants[0].sku, levels)


def _queue_variant(tx: Transaction, context: NodeContext, key: bytes, variant: schemas.VariantInput) -> None:
    product_states.drop_outdated_prices(tx, context, key, variant.listing, variant.sale)
    before = variant.sale and product_states.load_product(tx, context, key)
    listing = cast(ListingRecord, _end_repriced_sale(tx, context, key, variant.listing))
    queue_listing(tx, variant.sku, listing, is_published=variant.is_published)
    if variant.sale and (state := product_states.load_product(tx, context, key)):
        value = own_records.encode_own_record(LISTING, key, listing)
        state = replace(state, listing=value, periods=before.periods if before else ())
        product_states.queue_sale(tx, context, key, state, variant.sale)


def _check_kept_tiers(tx: Transaction, context: NodeContext, key: bytes, listing: Json) -> None:
    """Raise InvalidInputError if a new price undercuts quantity prices that stay as they were."""
    if "price_tiers" not in listing or (state := product_states.load_product(tx, context, key)) is None:
        return
    saved = records.decode_listing(key, state.listing)
    changed = records.decode_listing(key, own_records.encode_own_record(LISTING, key, listing))
    if changed["price_tiers"] == saved.get("price_tiers") and changed["price_minor"] < saved["price_minor"]:
        check_price_tiers(changed)


def check_price_tiers(listing: ListingRecord) -> None:
    """Raise InvalidInputError if a larger quantity has a higher unit price than a single one."""
    if any(tier_minor > listing["price_minor"] for _, tier_minor in listing.get("price_tiers", ())):
        raise InvalidInputError(
            "Its quantity discounts would cost more than the new price. Change them too, or set a sale price."
        )


def _end_repriced_sale(tx: Transaction, context: NodeContext, key: bytes, listing: Json) -> Json:
    """Return the listing without its prices before a sale if it has a new price, which becomes the regular one."""
    if SALE_FIELDS.isdisjoint(listing):
        return listing
    saved = _find_listing(tx, context, key)
    if saved and get_amount(unpack(saved)) == get_amount(listing):
        return listing
    return replace_price(listing, get_price(listing))


def set_sale_price(tx: Transaction, context: NodeContext, request: schemas.SetSalePrice) -> schemas.InventoryItem:
    """Start, change or end a product's sale."""
    key, _value = require_listing(tx, context, request.sku)
    if not request.price and (request.first_day or request.last_day):
        raise InvalidInputError("Give the sale price with its dates. To end the sale, give neither.")
    if state := product_states.load_product(tx, context, key):
        product_states.queue_sale(
            tx, context, key, state, schemas.SalePrice(request.price, request.first_day, request.last_day)
        )
    own_records.publish_records(tx, context, ())
    return _build_item(tx, context, key, records.decode_listing(*require_listing(tx, context, request.sku)))


def duplicate_product(
    tx: Transaction, context: NodeContext, request: schemas.DuplicateProduct
) -> schemas.InventoryItem:
    """Copy a listing, without what identifies the original."""
    original = load_for_editing(tx, context, request.sku)
    listing = {name: value for name, value in original.listing.items() if name not in ("gtin", "mpn", "variant_of")}
    listing["title"] = request.title or original.title
    save_product(
        tx,
        context,
        schemas.SaveProduct([schemas.VariantInput(request.new_sku, listing, 0, True, original.is_published)]),
    )
    return _build_item(tx, context, request.new_sku.encode(), cast(ListingRecord, listing))


def load_for_editing(tx: Transaction, context: NodeContext, sku: str) -> schemas.InventoryItemDetails:
    """Return a product with its regular prices, and its sale apart from them. Raises NotFoundError."""
    item = get_inventory_item(tx, context, schemas.GetInventoryItem(sku))
    key = sku.encode()
    state = product_states.load_product(tx, context, key) if tx.imports.get_schedules([key]) else None
    if state is None or (sale := product_states.describe_sale(context, state.periods)) is None:
        return item
    regular = records.decode_listing(key, state.listing)
    return replace(item, listing=dict(regular), price=get_listing_price(regular), sale=sale)


def get_inventory_item(
    tx: Transaction, context: NodeContext, request: schemas.GetInventoryItem
) -> schemas.InventoryItemDetails:
    """Return one of the member's listings with its stock, including unpublished changes."""
    key, value = require_listing(tx, context, request.sku)
    listing = records.decode_listing(key, value)
    return schemas.InventoryItemDetails(**asdict(_build_item(tx, context, key, listing)), listing=dict(listing))


def get_product_variants(
    tx: Transaction, context: NodeContext, request: schemas.GetProductVariants
) -> schemas.ProductVariants:
    """Return the variants of the product that a listing belongs to, by title."""
    item = load_for_editing(tx, context, request.sku)
    skus = tx.inventory.list_variants(item.listing.get("variant_of", ""))
    return schemas.ProductVariants([load_for_editing(tx, context, sku) for sku in skus] or [item])


def list_inventory(tx: Transaction, context: NodeContext, request: schemas.ListInventory) -> schemas.InventoryPage:
    """Return one page of the member's listings, including unpublished ones."""
    if request.sort not in SORT_ORDERS:
        raise InvalidInputError("Unknown sort order. Choose one of: {choices}.", choices=", ".join(SORT_ORDERS))
    if request.stock and request.stock not in STOCK_CONDITIONS:
        raise InvalidInputError("Unknown stock filter. Choose one of: {choices}.", choices=", ".join(STOCK_CONDITIONS))
    inventory_filter = InventoryFilter(
        request.text, request.is_published, request.stock, request.category, request.after_sku
    )
    limit = max(0, request.limit)
    offset = max(0, request.offset)
    skus, total = tx.inventory.search(inventory_filter, request.sort, limit, offset)
    items = [
        _build_item(tx, context, key, records.decode_listing(key, value))
        for key in map(str.encode, skus)
        if (value := _find_listing(tx, context, key)) is not None
    ]
    return schemas.InventoryPage(get_publication_status(tx, context), total, request.offset, items)


# Helpers shared with the bulk actions. The caller publishes what they queue.


def queue_listing(tx: Transaction, sku: str, listing: ListingRecord, *, is_published: bool | None = None) -> None:
    """Queue a listing, and publish or unpublish it unless *is_published* is None. Raises InvalidInputError."""
    key = _parse_listing_key(sku)
    value = own_records.encode_own_record(LISTING, key, listing)
    if is_published is False:
        # The stock record stays in the catalog, because open orders still change it.
        tx.inventory.save_unpublished(key, value)
        tx.pending_edits.add([(LISTING, key, None)])
        return
    if is_published:
        tx.inventory.delete_unpublished(key)
    tx.pending_edits.add([(LISTING, key, value)])


def queue_removal(tx: Transaction, context: NodeContext, skus: Collection[str]) -> None:
    """Queue the removal of listings, published or not, and of their stock at all locations."""
    if not skus:
        return
    keys = {_parse_listing_key(sku) for sku in skus}
    published = (key for key, _ in tx.catalogs.iter_records(StreamId(context.member_id, STREAM_PUBLIC), STOCK))
    all_stock_keys = chain(published, tx.pending_edits.get_collection_edits(STOCK))
    stock_keys = {stock_key for stock_key in all_stock_keys if stock_key.partition(b"\0")[0] in keys}
    for key in keys:
        tx.inventory.delete_unpublished(key)
        tx.stock_movements.delete_all(key.decode())
    tx.imports.delete_schedules(keys)
    tx.pending_edits.add([*((LISTING, key, None) for key in keys), *((STOCK, key, None) for key in stock_keys)])


def get_listing_price(listing: ListingRecord) -> ListingPriceSchema | None:
    """Return the price in a listing record, or None if it has none."""
    price = format_listing_price(listing)
    return None if price is None else ListingPriceSchema(**price)


def _find_listing(tx: Transaction, context: NodeContext, key: bytes) -> bytes | None:
    return own_records.get_own_record(tx, context, LISTING, key) or tx.inventory.get_unpublished(key)


def require_listing(tx: Transaction, context: NodeContext, sku: str) -> tuple[bytes, bytes]:
    """Return a listing's key and encoded value. Raises NotFoundError."""
    key = _parse_listing_key(sku)
    value = _find_listing(tx, context, key)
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


def _build_item(tx: Transaction, context: NodeContext, key: bytes, listing: ListingRecord) -> schemas.InventoryItem:
    sku = key.decode()
    stock_key = records.make_stock_key(sku)
    stock_value = own_records.get_own_record(tx, context, STOCK, stock_key)
    stock = {} if stock_value is None else records.decode_record(STOCK, stock_key, stock_value)
    quantity = stock.get("quantity_milli")
    return schemas.InventoryItem(
        sku=sku,
        title=listing["title"],
        price=get_listing_price(listing),
        quantity=None if quantity is None else format_milli(quantity),
        available=stock.get("available") if quantity is None else quantity > 0,
        is_pending=tx.pending_edits.get(LISTING, key)[0] or tx.pending_edits.get(STOCK, stock_key)[0],
        is_published=tx.inventory.get_unpublished(key) is None,
        category=CATEGORY_SEPARATOR.join(listing.get("category", ())),
        image=next(iter(list_image_sources(listing)), ""),
        unit_label=describe_sale_unit(listing),
    )


def set_stock(tx: Transaction, context: NodeContext, request: schemas.SetStock) -> schemas.StockChanged:
    """Set a product's stock quantity or availability."""
    change = schemas.StockChange(
        request.sku, request.quantity_milli, request.available, request.delta_milli, request.reason
    )
    batch = schemas.ChangeStock(
        [change], note=request.note, counted_at_ms=request.counted_at_ms, skip_outdated=request.skip_outdated
    )
    try:
        result = change_stock(tx, context, batch)
    except NotFoundError as error:
        raise NotFoundError(
            "Product '{sku}' is not in your inventory. Run `coopnode stock list` to see your products, or add "
            "it with `coopnode stock import` or `coopnode stock add`.",
            sku=request.sku,
        ) from error
    (level,) = result.levels
    return schemas.StockChanged(
        result.publication, level.sku, level.quantity_milli, level.available, level.previous_milli
    )


def change_stock(tx: Transaction, context: NodeContext, request: schemas.ChangeStock) -> schemas.StockBatchChanged:
    """Apply the changes in order and publish them as one catalog version."""
    skus = dict.fromkeys(change.sku for change in request.changes)
    if unknown := [sku for sku in skus if _find_listing(tx, context, _parse_listing_key(sku)) is None]:
        if len(unknown) == 1:
            require_listing(tx, context, unknown[0])
        raise NotFoundError("These products are not in your inventory: {skus}.", skus=", ".join(unknown))
    levels = queue_changes(tx, context, request)
    context.publish(tx)
    return schemas.StockBatchChanged(get_publication_status(tx, context), levels)


def get_stock_history(tx: Transaction, context: NodeContext, request: schemas.GetStockHistory) -> schemas.StockHistory:
    """Return a page of a product's stock movements. Raises NotFoundError."""
    item = get_inventory_item(tx, context, schemas.GetInventoryItem(request.sku))
    rows = stock_ledger.list_movements(tx, context, request.sku)[::-1]
    movements = [
        schemas.StockMovementView(
            at_ms=row.at_ms or None,
            reason=str(row.reason),
            change=("-" if row.change_milli < 0 else "+") + format_milli(abs(row.change_milli)),
            previous_quantity=format_quantity(row.before_milli),
            quantity=format_quantity(row.after_milli),
            author=row.author,
            note=row.note,
            order=row.reference.hex() if len(row.reference) > stock_ledger.REFERENCE_BYTES else "",
        )
        for row in rows[request.offset : request.offset + request.limit]
    ]
    return schemas.StockHistory(item.sku, item.title, item.quantity, len(rows), movements, item.unit_label)


OPERATIONS = (
    query(schemas.GetStockHistory, get_stock_history),
    query(schemas.GetShopDefaults, get_shop_defaults),
    mutation(schemas.SetStock, set_stock),
    mutation(schemas.ChangeStock, change_stock),
    mutation(schemas.AddListing, add_listing),
    mutation(schemas.RemoveListing, remove_listing),
    query(schemas.GetInventoryItem, get_inventory_item),
    mutation(schemas.SetSalePrice, set_sale_price),
    mutation(schemas.DuplicateProduct, duplicate_product),
    mutation(schemas.SaveProduct, save_product),
    query(schemas.GetProductVariants, get_product_variants),
    query(schemas.ListInventory, list_inventory),
)
