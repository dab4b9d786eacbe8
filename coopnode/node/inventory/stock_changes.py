"""The rules for the stock changes that staff and other systems ask for."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256

from msgspec.structs import replace

from coopnode.common.authors import get_author
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.money import format_milli
from coopnode.common.safe_text import sanitize_text
from coopnode.node.inventory.hooks import stock_changed_here, sum_committed_stock
from coopnode.node.inventory.rpc_schemas import ChangedStockLevel, ChangeStock, StockChange
from coopnode.node.state import found_goods, stock_ledger
from coopnode.node.state.catalog_history import StockMovement
from coopnode.node.state.context import NodeContext
from coopnode.node.state.stock_ledger import ABSOLUTE_REASONS, REFERENCE_BYTES, StockCause, StockEdit, StockReason
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records


def queue_changes(
    tx: Transaction, context: NodeContext, request: ChangeStock, *, is_correction: bool = False
) -> list[ChangedStockLevel]:
    """Apply changes to existing products, and return each one's old and new level. The caller publishes.

    For *is_correction*, see `StockEdit`.

    Raises:
        NodeError: A change is impossible. Nothing is changed.
    """
    key = request.idempotency_key
    reference = sha256(key.encode()).digest()[:REFERENCE_BYTES] if key else b""
    levels: dict[str, ChangedStockLevel] = {}
    deficits: dict[str, int] = {}
    edits = []
    included: list[StockEdit] = []
    counted_at_ms = request.counted_at_ms if request.skip_outdated else request.occurred_at_ms
    sender = get_author() if request.skip_outdated else ""
    for change in _add_sold_goods(tx, request):
        sku = change.sku
        if reference and (done := tx.stock_movements.find(sku, reference)):
            levels[sku] = ChangedStockLevel(sku, done.after_milli, previous_milli=done.before_milli)
            continue
        if sku not in levels:
            quantity_milli = stock_ledger.load_quantity(tx, context, sku)
            levels[sku] = ChangedStockLevel(sku, quantity_milli, previous_milli=quantity_milli)
            deficits[sku] = stock_ledger.load_deficit(tx, sku, quantity_milli)
        level = levels[sku]
        cause = StockCause(_get_reason(change), sanitize_text(request.note), reference)
        deltas = [] if change.delta_milli is None else [StockMovement(records.make_stock_key(sku), change.delta_milli)]
        edit = StockEdit(sku, level.quantity_milli, level.quantity_milli, cause, deltas, counted_at_ms=counted_at_ms)
        if counted_at_ms and stock_ledger.find_later_count(tx, sku, counted_at_ms, sender):
            # That count replaces an earlier one, and includes an earlier change, which only goes into the history.
            included.extend([edit] if deltas else [])
            continue
        if deltas and level.quantity_milli is None and request.stop_at_zero:
            continue  # A till's receipt also lists products that nobody counts.
        after_milli, deficit_milli = _compute_level(tx, level.quantity_milli, deficits[sku], change, request)
        if level.quantity_milli is not None and cause.reason is not StockReason.IMPORT:
            stock_changed_here.run(tx, records.make_stock_key(sku), level.quantity_milli)
        edit = replace(
            edit,
            is_correction=is_correction,
            after_milli=after_milli,
            available=change.available,
            is_shelf_count=change.sold_milli is not None,
        )
        edits.append(edit if deficit_milli == deficits[sku] else replace(edit, deficit_milli=deficit_milli))
        deficits[sku] = deficit_milli
        level.quantity_milli = after_milli
        level.available = change.available
    stock_ledger.record_edits(tx, included, context.env.now_ms())
    stock_ledger.queue_edits(tx, context, edits)
    if counted_at_ms:
        for sku in dict.fromkeys(edit.sku for edit in edits if edit.delta_milli):
            if found_goods.revise_found_goods(tx, context, sku, counted_at_ms):
                levels[sku].quantity_milli = stock_ledger.load_quantity(tx, context, sku)
    return list(levels.values())


def load_committed(tx: Transaction, skus: list[str], at_ms: int | None = None) -> Mapping[str, int]:
    """Return what is sold but still on the shelf, in thousandths. SKUs without such goods may be absent."""
    return (sum_committed_stock.run_until_result(tx, skus, at_ms) if skus else None) or {}


def _add_sold_goods(tx: Transaction, request: ChangeStock) -> list[StockChange]:
    """Return the changes, with `sold_milli` for each count of the shelf."""

    def is_shelf_count(change: StockChange) -> bool:
        return change.reason == "count" and change.sold_milli is None

    sold = load_committed(
        tx, [change.sku for change in request.changes if is_shelf_count(change)], request.counted_at_ms
    )
    return [
        replace(change, sold_milli=sold.get(change.sku, 0)) if is_shelf_count(change) else change
        for change in request.changes
    ]


def _get_reason(change: StockChange) -> StockReason:
    """Return the stated or default reason. Raises InvalidInputError if the numbers contradict it."""
    if sum(value is not None for value in (change.quantity_milli, change.available, change.delta_milli)) != 1:
        raise InvalidInputError("Give exactly one of quantity, availability and change for '{sku}'.", sku=change.sku)
    possible: tuple[StockReason, ...]
    if change.delta_milli is None:
        possible = ABSOLUTE_REASONS
    elif change.delta_milli < 0:
        possible = StockReason.ADJUSTMENT, StockReason.SALE, StockReason.WASTE
    else:
        possible = StockReason.ADJUSTMENT, StockReason.RECEIPT, StockReason.RETURN
    reason = StockReason(change.reason or possible[0])
    if reason not in possible:
        raise InvalidInputError(
            "The reason does not fit the number for '{sku}'. Enter a receipt or return as +5, waste or a sale as -2, "
            "and a count as 12.",
            sku=change.sku,
        )
    return reason


def _compute_level(
    tx: Transaction, before_milli: int | None, deficit_milli: int, change: StockChange, request: ChangeStock
) -> tuple[int | None, int]:
    """Return the quantity and the deficit after a change."""
    if change.delta_milli is None:
        if change.quantity_milli is None:
            return None, 0
        if change.quantity_milli < 0:
            raise InvalidInputError(
                "The quantity of '{sku}' cannot be negative. To subtract, give a change instead.",
                sku=change.sku,
                code="record_value",
            )
        free_milli = change.quantity_milli - (change.sold_milli or 0)
        if request.counted_at_ms is not None:
            sender = get_author() if request.skip_outdated else ""
            free_milli += stock_ledger.sum_changes_since(
                tx, change.sku, request.counted_at_ms, sender, is_shelf_count=change.sold_milli is not None
            )
        if free_milli <= 0 and change.sold_milli is None:  # "Sold out" says nothing about open orders.
            return 0, deficit_milli
        return max(0, free_milli), max(0, -free_milli)
    if before_milli is None:
        raise NodeError("The quantity of '{sku}' is not tracked. Set it first.", sku=change.sku, code="untracked_stock")
    after_milli = before_milli + change.delta_milli
    if after_milli < 0 and not request.stop_at_zero:
        raise NodeError(
            "Only {quantity} of '{sku}' in stock. Nothing was changed.",
            quantity=format_milli(before_milli),
            sku=change.sku,
            code="insufficient_stock",
        )
    free_milli = after_milli - deficit_milli
    if after_milli < 0:
        # The rest came from the goods of open orders. Anything beyond those was never in the books.
        free_milli = max(free_milli, -max(deficit_milli, load_committed(tx, [change.sku]).get(change.sku, 0)))
    return max(0, free_milli), max(0, -free_milli)
