"""Keep found goods right when a movement from before their discovery is booked late.

Goods are *found* when more leaves the shelf than the books have: a sale corrects the stock, or a change stops at zero.
That only shows that the shelf was not below zero then. An earlier receipt therefore explains found goods, and earlier
waste means that more were found. A count settles the matter. See `stock_ledger` for the times of movements.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

from coopnode.node.state import stock_ledger
from coopnode.node.state.catalog_history import StockMovement
from coopnode.node.state.context import NodeContext
from coopnode.node.state.stock_ledger import ABSOLUTE_REASONS, REFERENCE_BYTES, StockCause, StockEdit, StockReason
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.stock_movements import StockMovementRow
from coopnode.protocol.catalog import records

_REVISION = b"late"
"""The reference of a correction by `revise_found_goods`, which itself finds nothing."""


@dataclass(slots=True, frozen=True)
class _ShelfChange:
    """A movement, split into what it did to the shelf and what it found there."""

    at_ms: int
    moved_milli: int
    found_milli: int
    is_revision: bool


@dataclass(slots=True)
class _Shortfall:
    """How far below zero the shelf would have been at a time, without any found goods."""

    at_ms: int
    missing_milli: int
    found_at_ms: int
    """The time of the request that showed it, whose movements `missing_milli` already includes."""


def revise_found_goods(tx: Transaction, context: NodeContext, sku: str, at_ms: int) -> bool:
    """Correct a product's stock after movements dated *at_ms* were booked, and return whether it has changed.

    Idempotent. The caller publishes.
    """
    quantity_milli = stock_ledger.load_quantity(tx, context, sku)
    if quantity_milli is None or not any(map(_may_have_found, tx.stock_movements.list_since(sku, at_ms))):
        return False
    changes = _list_changes_since_count(tx.stock_movements.list_since(sku, 0))
    change_milli = _compute_missing_milli(changes) - sum(change.found_milli for change in changes)
    if not change_milli:
        return False
    free_milli = quantity_milli - stock_ledger.load_deficit(tx, sku, quantity_milli) + change_milli
    edit = StockEdit(
        sku,
        quantity_milli,
        max(0, free_milli),
        StockCause(StockReason.ADJUSTMENT, reference=_REVISION),
        [StockMovement(records.make_stock_key(sku), change_milli)],
        deficit_milli=max(0, -free_milli),
        counted_at_ms=at_ms,
        is_correction=True,
    )
    stock_ledger.queue_edits(tx, context, [edit])
    return True


def _may_have_found(row: StockMovementRow) -> bool:
    """Return whether a row is a correction, or a change apart from any order that may have stopped at zero."""
    is_correction = row.reason == StockReason.ADJUSTMENT and not row.delta_milli
    return is_correction or (row.delta_milli < 0 and row.after_milli == 0 and len(row.reference) <= REFERENCE_BYTES)


def _list_changes_since_count(rows: Sequence[StockMovementRow]) -> list[_ShelfChange]:
    """Return what the last count does not include, in order of arrival."""
    changes: list[_ShelfChange] = []
    for previous, row in pairwise((StockMovementRow("", 0, 0, None, None, StockReason.BALANCE), *rows)):
        # A count that confirms the quantity has no row of its own.
        if row.reason in ABSOLUTE_REASONS or row.counted_at_ms != previous.counted_at_ms:
            changes.clear()
            continue
        if row.before_milli != previous.after_milli:  # A large import or a merge has set the quantity.
            changes.clear()
        if row.occurred_at_ms and stock_ledger.is_counted(row, row.occurred_at_ms, row.author):
            continue
        # Goods that cover a deficit count too, although they do not raise the quantity.
        previous_deficit_milli = 0 if row.before_milli else previous.deficit_milli
        change_milli = row.change_milli + previous_deficit_milli - row.deficit_milli
        found_milli = change_milli - row.delta_milli if _may_have_found(row) else 0
        moved_milli = change_milli - found_milli + row.committed_milli
        at_ms = row.occurred_at_ms or row.at_ms
        changes.append(_ShelfChange(at_ms, moved_milli, found_milli, is_revision=row.reference == _REVISION))
    return changes


def _compute_missing_milli(changes: Sequence[_ShelfChange]) -> int:
    """Return the fewest found goods that keep the shelf from being below zero whenever some were found."""
    shortfalls: list[_Shortfall] = []
    found_milli = 0
    latest_ms = 0
    for index, change in enumerate(changes):
        is_late = change.at_ms < latest_ms
        latest_ms = max(latest_ms, change.at_ms)
        found_milli += change.found_milli
        if is_late:
            for shortfall in shortfalls:
                if change.at_ms < shortfall.at_ms and change.at_ms != shortfall.found_at_ms:
                    shortfall.missing_milli -= change.moved_milli
        if change.found_milli > 0 and not change.is_revision:
            shortfalls.append(_Shortfall(latest_ms, found_milli, change.at_ms))
            if is_late:  # It was compared with a shelf that lacked goods which were still there at its time.
                since_milli = sum(other.moved_milli for other in changes[:index] if other.at_ms > change.at_ms)
                shortfalls.append(_Shortfall(change.at_ms, found_milli + min(0, since_milli), change.at_ms))
    return max([0, *(shortfall.missing_milli for shortfall in shortfalls)])
