"""Change stock, and record each change as a movement with its reason and author.

The signed catalog holds the quantity, and the ledger explains it. A movement stores the quantities before and after,
so whatever has no row shows as a gap, which `list_movements` reports as a movement of its own: stock from before the
ledger, a merge after a restore, pruned history, and an import too large to itemize.

Counts and movements may arrive late. A count includes all that happened before it, and nothing else. Something without
a time happened on arrival, unless it is from the program that now sends something late, which is called the *sender*
here. That may be replaying a queue: its undated count precedes what it sends next, and its undated movement cannot be
placed before or after a count.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from enum import StrEnum

from msgspec import Struct, field
from msgspec.structs import replace

from coopnode.common.authors import get_author
from coopnode.common.errors import InvalidInputError
from coopnode.node.state import catalog_history, own_records
from coopnode.node.state.catalog_history import StockMovement
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.pending_edits import PendingEditRow
from coopnode.node.storage.tables.stock_movements import StockMovementRow
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import STOCK

MAX_MOVEMENTS = 2_000
"""Kept per product."""
PRUNE_INTERVAL = 100
MAX_UNMERGED = 5
"""Once a product has this many movements, successive imports share one. Hourly feeds therefore add no rows."""
REFERENCE_BYTES = 8
"""Of an idempotency key's hash. An order's ID is longer."""
_MANY_PRODUCTS = ""
"""In place of a SKU, for the imports that were not itemized."""


class StockReason(StrEnum):
    """Why a quantity changed."""

    SALE = "sale"
    RETURN = "return"
    """Also a cancellation."""
    RECEIPT = "receipt"
    WASTE = "waste"
    ADJUSTMENT = "adjustment"
    COUNT = "count"
    IMPORT = "import"
    """The quantity according to a file, a feed or another system."""
    BALANCE = "balance"
    """A gap in the history. Never stored."""


ABSOLUTE_REASONS = (StockReason.COUNT, StockReason.IMPORT)
"""These state a quantity. The others add to it or take from it."""


class StockCause(Struct, frozen=True):
    """Why and by whom stock is changed. See `StockMovementRow`."""

    reason: StockReason
    note: str = ""
    reference: bytes = b""
    author: str = field(default_factory=get_author)


class StockEdit(Struct, frozen=True):
    """A new stock level. Quantities are None while they are not tracked."""

    sku: str
    before_milli: int | None
    after_milli: int | None
    cause: StockCause
    deltas: Sequence[StockMovement] = ()
    """What a relative change consists of. Unlike a count, these also apply on top of another branch of the catalog."""
    available: bool | None = None
    """Stated instead of a quantity."""
    deficit_milli: int | None = None
    """The new deficit, if it has changed. See `load_deficit`."""
    counted_at_ms: int | None = None
    """When a count or import was true, or a relative change happened, if that was before now."""
    is_shelf_count: bool = False
    committed_milli: int = 0
    """See `StockMovementRow` for both."""
    is_correction: bool = False
    """Whether the `deltas` are goods that were there all along, so that an earlier count includes them."""

    @property
    def delta_milli(self) -> int:
        """The sum of the relative changes. A correction moves no goods, so it has none."""
        if self.is_correction or self.cause.reason in ABSOLUTE_REASONS:
            return 0
        return sum(delta.change_milli for delta in self.deltas)


def load_quantity(tx: Transaction, context: NodeContext, sku: str) -> int | None:
    """Return a product's quantity in thousandths, including unpublished changes, or None if it is not tracked."""
    key = records.make_stock_key(sku)
    value = own_records.get_own_record(tx, context, STOCK, key)
    return None if value is None else records.decode_record(STOCK, key, value).get("quantity_milli")


def load_deficit(tx: Transaction, sku: str, quantity_milli: int | None) -> int:
    """Return how much of a product with this quantity is sold but not there. Incoming goods cover that first."""
    if quantity_milli != 0:
        return 0
    return sum(row.deficit_milli for row in tx.stock_movements.list_latest(sku, 1))


def find_later_count(tx: Transaction, sku: str, at_ms: int, sender: str) -> StockMovementRow | None:
    """Return a product's latest movement, if the count that it passes on includes what happened at this time."""
    return next((row for row in tx.stock_movements.list_latest(sku, 1) if is_counted(row, at_ms, sender)), None)


def is_counted(row: StockMovementRow, at_ms: int, sender: str) -> bool:
    """Return whether the count that a movement passes on includes what happened at this time."""
    return row.counted_at_ms > at_ms and not (sender and row.undated_count_by == sender)


def sum_changes_since(tx: Transaction, sku: str, at_ms: int, sender: str, *, is_shelf_count: bool) -> int:
    """Return what to add to a count that was taken at this time, in thousandths.

    For a count of the shelf, the caller subtracts the committed goods as they were known at that time.

    Raises:
        InvalidInputError: The result depends on a movement that the sender has sent since then without a time.
    """
    total_milli = 0
    # By time of arrival. The rows of one request are taken together, since an order or a cancellation changes the
    # quantity and the committed goods by opposite amounts, and leaves the shelf as it is.
    doubtful_milli = Counter[int]()
    for row in tx.stock_movements.list_since(sku, at_ms):
        if_earlier_milli = -row.committed_milli if is_shelf_count else 0
        # A count that is sent again still precedes what followed it the first time.
        if not row.occurred_at_ms and row.author == sender != "" and row.counted_at_ms != at_ms:
            doubtful_milli[row.at_ms] += row.delta_milli - if_earlier_milli
        total_milli += if_earlier_milli if 0 < row.occurred_at_ms <= at_ms else row.delta_milli
    if any(doubtful_milli.values()):
        raise InvalidInputError(
            "After this count of '{sku}' was taken, you sent a change without a time, which it may or may not "
            "include. Send changes with their time too, and now a new count.",
            sku=sku,
            code="undated_change",
        )
    return total_milli


def reduce_deficit(tx: Transaction, context: NodeContext, sku: str, milli: int, order_id: bytes) -> None:
    """Record that an order no longer needs goods that are not there."""
    if deficit_milli := load_deficit(tx, sku, load_quantity(tx, context, sku)):
        cause = StockCause(StockReason.RETURN, reference=order_id)
        _append(tx, StockEdit(sku, 0, 0, cause, deficit_milli=max(0, deficit_milli - milli)), context.env.now_ms())


def record_note(tx: Transaction, context: NodeContext, sku: str, cause: StockCause) -> None:
    """Add a movement that changes nothing."""
    quantity_milli = load_quantity(tx, context, sku)
    edit = StockEdit(sku, quantity_milli, quantity_milli, cause, deficit_milli=load_deficit(tx, sku, quantity_milli))
    _append(tx, edit, context.env.now_ms())


def queue_edits(tx: Transaction, context: NodeContext, edits: Sequence[StockEdit]) -> None:
    """Change stock, in this order, and record the movements. The caller publishes. Raises InvalidInputError."""
    now_ms = context.env.now_ms()
    rows: dict[bytes, PendingEditRow] = {}
    counted = set()
    for edit in edits:
        key = records.make_stock_key(edit.sku)
        level = {"available": edit.available} if edit.after_milli is None else {"quantity_milli": edit.after_milli}
        rows[key] = STOCK, key, own_records.encode_own_record(STOCK, key, {**level, "updated_at_ms": now_ms})
        if not edit.deltas:
            counted.add(key)
    tx.pending_edits.add(row for key, row in rows.items() if key in counted)
    if moved := [row for key, row in rows.items() if key not in counted]:
        deltas = [delta for edit in edits for delta in edit.deltas if delta.key not in counted]
        catalog_history.queue_derived_edits(tx, moved, deltas)
    record_edits(tx, edits, now_ms)


def record_edits(tx: Transaction, edits: Sequence[StockEdit], now_ms: int) -> None:
    """Only record the movements. This is for imports, which queue their records in blocks."""
    for edit in edits:
        has_changed = edit.before_milli != edit.after_milli or edit.deficit_milli is not None
        if has_changed or edit.delta_milli or edit.committed_milli:
            _append(tx, edit, now_ms)
        elif _is_count(edit):
            # A count that confirms the quantity is no movement, but still outdates earlier counts.
            latest = tx.stock_movements.list_latest(edit.sku, 1)
            if latest and (not edit.counted_at_ms or latest[0].reason in ABSOLUTE_REASONS):
                tx.stock_movements.save(_with_count(latest[0], edit, now_ms))
            elif edit.counted_at_ms:  # It must be known which movements arrived before it.
                _append(tx, edit, now_ms)


def _is_count(edit: StockEdit) -> bool:
    return edit.cause.reason in ABSOLUTE_REASONS and not edit.deltas


def _with_count(row: StockMovementRow, count: StockEdit, now_ms: int) -> StockMovementRow:
    """The time is never in the future, so that a fast clock cannot block later counts."""
    return replace(
        row,
        counted_at_ms=min(count.counted_at_ms or now_ms, now_ms),
        is_shelf_count=count.is_shelf_count,
        undated_count_by="" if count.counted_at_ms else count.cause.author,
    )


def record_large_import(tx: Transaction, cause: StockCause, now_ms: int) -> None:
    """Record one movement for all the products that an import changes without itemizing them."""
    _append(tx, StockEdit(_MANY_PRODUCTS, None, None, cause), now_ms)


def _append(tx: Transaction, edit: StockEdit, now_ms: int) -> None:
    cause = edit.cause
    latest = tx.stock_movements.list_latest(edit.sku, 1)
    last = latest[0] if latest else StockMovementRow(edit.sku, 0, 0, None, None, StockReason.BALANCE)
    is_same_source = last.reason == cause.reason == StockReason.IMPORT and last.author == cause.author
    is_merged = is_same_source and last.number >= MAX_UNMERGED and edit.sku != _MANY_PRODUCTS
    deficit_milli = edit.deficit_milli
    if deficit_milli is None:
        deficit_milli = last.deficit_milli if edit.before_milli == edit.after_milli == 0 else 0
    row = replace(
        last,
        number=last.number if is_merged else last.number + 1,
        at_ms=now_ms,
        before_milli=last.before_milli if is_merged else edit.before_milli,
        after_milli=edit.after_milli,
        reason=cause.reason,
        author=cause.author,
        note=cause.note,
        reference=cause.reference,
        deficit_milli=deficit_milli,
        delta_milli=edit.delta_milli,
        occurred_at_ms=min(edit.counted_at_ms or 0, now_ms),
        committed_milli=edit.committed_milli,
    )
    tx.stock_movements.save(_with_count(row, edit, now_ms) if _is_count(edit) else row)
    if row.number % PRUNE_INTERVAL == 0:
        tx.stock_movements.delete_until(edit.sku, row.number - MAX_MOVEMENTS)


def list_movements(tx: Transaction, context: NodeContext, sku: str) -> list[StockMovementRow]:
    """Return a product's movements, oldest first. They add up to its quantity. A balance has the time 0."""
    imports = tx.stock_movements.list_since(_MANY_PRODUCTS, 0)
    quantity_milli = load_quantity(tx, context, sku)
    previous = StockMovementRow(sku, 0, 0, None, None, StockReason.BALANCE)
    present = StockMovementRow(sku, 0, context.env.now_ms(), quantity_milli, quantity_milli, StockReason.BALANCE)
    movements = []
    for row in (*tx.stock_movements.list_since(sku, 0), present):
        if row.before_milli != previous.after_milli:
            movements.append(_explain_gap(previous, row, imports))
        if not row.committed_milli and not _is_confirmation(row):
            movements.append(row)
        previous = row
    return movements[:-1]


def _is_confirmation(row: StockMovementRow) -> bool:
    """Return whether a row only marks where a dated count arrived."""
    is_dated_count = row.reason in ABSOLUTE_REASONS and bool(row.occurred_at_ms)
    return is_dated_count and row.before_milli == row.after_milli != 0 and not row.note


def _explain_gap(
    earlier: StockMovementRow, later: StockMovementRow, imports: Sequence[StockMovementRow]
) -> StockMovementRow:
    """Return the movement between two others. It is attributed to the last large import in between, if any."""
    gap = StockMovementRow(earlier.sku, 0, 0, earlier.after_milli, later.before_milli, StockReason.BALANCE)
    between = [row for row in imports if earlier.at_ms <= row.at_ms <= later.at_ms]
    is_pruned = later.number > earlier.number + 1
    if is_pruned or not between:
        return gap
    authors = ", ".join(sorted({row.author for row in between if row.author}))
    return replace(gap, at_ms=between[-1].at_ms, reason=StockReason.IMPORT, author=authors)
