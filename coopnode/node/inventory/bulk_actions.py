"""Bulk actions on products: publish, unpublish, delete, and set the stock, price, category or tolerance."""

from __future__ import annotations

from collections.abc import Callable
from decimal import ROUND_HALF_UP, Decimal

from msgspec.structs import replace

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NodeError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.unit_prices import is_weighed_out
from coopnode.node.inventory import fields, operations
from coopnode.node.inventory import rpc_schemas as schemas
from coopnode.node.inventory.detail_fields import parse_tolerance
from coopnode.node.inventory.stock_changes import queue_changes
from coopnode.node.inventory.stock_input import parse_stock_change
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.listings import ListingRecord

MAX_BULK_PRODUCTS = 1_000
MAX_INCREASE_PERCENT = 1_000


def update_products(tx: Transaction, context: NodeContext, request: schemas.UpdateProducts) -> schemas.ProductsUpdated:
    """Apply an action to each product and publish the changes together.

    Raises:
        InvalidInputError: The selection or the value is invalid. Nothing is changed.
    """
    if not 1 <= len(request.skus) <= MAX_BULK_PRODUCTS:
        raise InvalidInputError("Select between 1 and {limit:,} products.", limit=MAX_BULK_PRODUCTS)
    items = []
    failures = []
    for sku in dict.fromkeys(request.skus):
        try:
            items.append(operations.get_inventory_item(tx, context, schemas.GetInventoryItem(sku)))
        except NodeError as error:
            failures.append(schemas.ProductFailure(sku, "", error.message))
    try:
        update = _prepare_action(tx, context, request, items)
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error).for_field("value") from error
    updated_skus = []
    levels: list[schemas.ChangedStockLevel] = []
    for item in items:
        try:
            levels += update(item) or []
            updated_skus.append(item.sku)
        except (NodeError, ParseError) as error:
            failures.append(schemas.ProductFailure(item.sku, item.title, Message("{reason:sentence}", reason=error)))
    if request.action == "delete":
        operations.queue_removal(tx, context, updated_skus)  # together, because it reads all stock records
    own_records.publish_records(tx, context, ())
    return schemas.ProductsUpdated(get_publication_status(tx, context), updated_skus, failures, levels)


def _prepare_action(
    tx: Transaction, context: NodeContext, request: schemas.UpdateProducts, items: list[schemas.InventoryItemDetails]
) -> Callable[[schemas.InventoryItemDetails], list[schemas.ChangedStockLevel] | None]:
    """Parse the action's value, and return the function that changes one product. Raises ParseError."""
    value = request.value.strip()
    match request.action:
        case "publish" | "unpublish":
            is_published = request.action == "publish"
            return lambda item: operations.queue_listing(tx, item.sku, item.record, is_published=is_published)
        case "set_stock":
            change = parse_stock_change("", value, field="value")
            return lambda item: queue_changes(tx, context, schemas.ChangeStock([replace(change, sku=item.sku)]))
        case "set_price":
            currencies = {item.price.currency for item in items if item.price} or {context.config.currency}
            if len(currencies) > 1:
                raise ParseError(
                    "the selected products are priced in {currencies}: select one currency at a time",
                    currencies=", ".join(sorted(currencies)),
                )
            currency = currencies.pop()
            price: ListingRecord = {"price_minor": money.parse_price(value, currency), "currency": currency}
            return lambda item: operations.queue_listing(tx, item.sku, _set_price(item.record, price))
        case "adjust_price":
            factor = _parse_percent_change(value)
            return lambda item: operations.queue_listing(tx, item.sku, _scale_prices(item.record, factor))
        case "set_category":
            category = fields.parse_category_path(value) if value else []
            return lambda item: operations.queue_listing(tx, item.sku, _set_category(item.record, category))
        case "set_tolerance":
            tolerance_bp = parse_tolerance(value) if value else None
            return lambda item: operations.queue_listing(tx, item.sku, _set_tolerance(item.record, tolerance_bp))
        case "delete":
            return lambda _item: None


def _parse_percent_change(text: str) -> Decimal:
    """Return the factor for a change such as "+5" or "-12.5 %"."""
    percent = money.parse_number(text.removeprefix("\u2212").removeprefix("-").rstrip("% "))
    if text.startswith(("-", "\u2212")):
        percent = -percent
    if not -100 < percent <= MAX_INCREASE_PERCENT:
        raise ParseError(
            "'{text}' is not a valid price change: expected more than -100 and at most 1,000 percent",
            text=truncate_input(text),
        )
    return 1 + percent / 100


def _prepare_repricing(listing: ListingRecord) -> ListingRecord:
    """Return a listing without the imported sale that a new price ends. Raises InvalidInputError for other sales."""
    if "regular_price_minor" in listing:
        raise InvalidInputError("It is on sale. Open the product to change its prices.")
    regular = listing.copy()
    regular.pop("before_sale", None)
    return regular


def _set_price(listing: ListingRecord, price: ListingRecord) -> ListingRecord:
    listing = _prepare_repricing(listing)
    operations.check_price_tiers(listing | price)
    return listing | price


def _scale_prices(listing: ListingRecord, factor: Decimal) -> ListingRecord:
    """Multiply the price and the price tiers, rounding half up to the currency's minor unit."""
    listing = _prepare_repricing(listing)
    if "price_minor" not in listing:
        raise InvalidInputError("It has no price to change.")

    def scale(price_minor: int) -> int:
        return int((price_minor * factor).to_integral_value(ROUND_HALF_UP))

    changes: ListingRecord = {"price_minor": scale(listing["price_minor"])}
    if "price_tiers" in listing:
        changes["price_tiers"] = [[quantity, scale(tier_minor)] for quantity, tier_minor in listing["price_tiers"]]
    return listing | changes


def _set_category(listing: ListingRecord, category: list[str]) -> ListingRecord:
    others = listing.copy()
    others.pop("category", None)
    return others | {"category": category} if category else others


def _set_tolerance(listing: ListingRecord, tolerance_bp: int | None) -> ListingRecord:
    others = listing.copy()
    had_tolerance = others.pop("weight_tolerance_bp", None) is not None
    if tolerance_bp is None:
        return others
    if not (had_tolerance or is_weighed_out(listing)):
        raise InvalidInputError("It is not sold by weight. Open the product to check its unit.")
    return others | {"weight_tolerance_bp": tolerance_bp}


OPERATIONS = (mutation(schemas.UpdateProducts, update_products),)
