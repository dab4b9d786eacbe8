"""Changes the stock of one or several products, absolutely or relatively."""

from __future__ import annotations

from coopnode.catalog.publication_status import get_publication_status
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.money import format_milli
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation
from coopnode.inventory.operations import require_listing
from coopnode.inventory.rpc_schemas import ChangeStock, SetStock, StockBatchChanged, StockChange, StockChanged
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import STOCK
from coopnode.storage import Transaction


def set_stock(tx: Transaction, context: NodeContext, request: SetStock) -> StockChanged:
    """Set a product's stock quantity or availability."""
    change = StockChange(request.sku, request.quantity_milli, request.available)
    try:
        result = change_stock(tx, context, ChangeStock([change]))
    except NotFoundError as error:
        raise NotFoundError(
            "Product '{sku}' is not in your inventory. Run `coopnode stock list` to see your products, or add "
            "it with `coopnode stock import` or `coopnode stock add`.",
            sku=request.sku,
        ) from error
    return StockChanged(result.publication, request.sku, request.quantity_milli, request.available)


def change_stock(tx: Transaction, context: NodeContext, request: ChangeStock) -> StockBatchChanged:
    """Apply the changes in order and publish them as one catalog version."""
    levels: dict[str, Json] = {}
    for change in request.changes:
        if change.sku not in levels:
            require_listing(tx, context, change.sku)
            key = records.make_stock_key(change.sku)
            value = own_records.get_own_record(tx, context, STOCK, key)
            levels[change.sku] = {} if value is None else records.decode_record(STOCK, key, value)
        levels[change.sku] = _apply_change(levels[change.sku], change, stop_at_zero=request.stop_at_zero)
    updated = {"updated_at_ms": context.env.now_ms()}
    rows = [(STOCK, records.make_stock_key(sku), level | updated) for sku, level in levels.items()]
    own_records.publish_records(tx, context, rows)
    results = [StockChange(sku, **level) for sku, level in levels.items()]
    return StockBatchChanged(get_publication_status(tx, context), results)


def _apply_change(level: Json, change: StockChange, *, stop_at_zero: bool) -> Json:
    if sum(value is not None for value in (change.quantity_milli, change.available, change.delta_milli)) != 1:
        raise InvalidInputError("Give exactly one of quantity, availability and change for '{sku}'.", sku=change.sku)
    if change.available is not None:
        return {"available": change.available}
    if change.delta_milli is None:
        return {"quantity_milli": change.quantity_milli}
    if "quantity_milli" not in level:
        raise NodeError("The quantity of '{sku}' is not tracked. Set it first.", sku=change.sku, code="untracked_stock")
    quantity_milli = level["quantity_milli"] + change.delta_milli
    if quantity_milli < 0 and not stop_at_zero:
        raise NodeError(
            "Only {quantity} of '{sku}' in stock. Nothing was changed.",
            quantity=format_milli(level["quantity_milli"]),
            sku=change.sku,
            code="insufficient_stock",
        )
    return {"quantity_milli": max(0, quantity_milli)}


OPERATIONS = (mutation(SetStock, set_stock), mutation(ChangeStock, change_stock))
