"""Apply a planned import, or undo it, in short transactions so that orders can be processed in between.

An import is committed by storing all its changes. They are then applied batch by batch, and after a crash from where it
stopped. Publishing is paused meanwhile, so buyers see all of the import or none of it.

Each change holds the value that it replaces. What was sold or edited in the meantime is kept by a three-way merge, both
when applying and when undoing.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from hashlib import sha256

import msgspec

from coopnode.common.authors import get_author
from coopnode.node.inventory import hooks
from coopnode.node.inventory.price_schedules import PRICE_FIELDS, drop_ended
from coopnode.node.inventory.product_states import (
    ProductChange,
    ProductState,
    Visibility,
    load_products,
    save_private_state,
)
from coopnode.node.state import stock_ledger
from coopnode.node.state.context import PUBLISHING_PAUSED_KEY, NodeContext
from coopnode.node.state.own_records import INDEX_REBUILT_KEY, load_own_records
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.state.stock_ledger import StockCause, StockEdit, StockReason
from coopnode.node.storage import Transaction
from coopnode.node.storage.table import delete_without_erasing
from coopnode.node.storage.tables.imports import GARBAGE_KEY
from coopnode.node.storage.tables.inventory import IndexEntry, to_levels
from coopnode.node.storage.tables.pending_edits import EditBlock
from coopnode.node.storage.trie.staged_edits import stage_next_edits
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.encoding import unpack
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MIB, STREAM_PUBLIC
from coopnode.shop.imports.diff import decode_stock
from coopnode.shop.imports.plan import BATCH_RECORDS, BLOCKS_PER_BATCH, ChangeBlock, StockChange
from coopnode.shop.imports.rpc_schemas import ImportPreview, ImportReport, LastImport
from coopnode.shop.orders.tables.orders import OrderTable

MAX_ITEMIZED_CHANGES = 1_000
"""The stock changes of one import that get a movement each. The rest share one, which keeps a large import fast."""
JOURNAL_KEY = "import_journal"
"""Key in `meta`: the `ImportJournal`."""
GARBAGE_STEP_BYTES = 8 * MIB
GARBAGE_STEP_CHUNKS = 200
_FIELD_GROUPS = (PRICE_FIELDS | {"deposit_minor"}, {"unit", "pack_milli"}, {"images", "image_urls", "image_alts"})
"""Listing fields that only make sense together, and are merged as one."""


class KnownFile(msgspec.Struct):
    """The last imported file. Importing it again changes nothing while the inventory has the same version."""

    fingerprint: bytes
    report: ImportReport
    preview: ImportPreview
    valid_until_ms: int
    inventory_version: bytes = b""


class StoredPlan(msgspec.Struct):
    """The part of a plan file that has been copied into the database, ahead of its commit."""

    plan_id: str
    blob_ids: list[int] = []
    offset: int = 0


class ImportJournal(msgspec.Struct):
    """The last import that changed anything, and the batches that remain to be applied."""

    last: LastImport | None = None
    undo_batches: list[int] = []
    """The blob IDs of the changes of `last`."""
    remaining: list[int] = []
    """Blob IDs, each of a `ChangeBlock`."""
    stored_plan: StoredPlan | None = None
    remaining_subtrees: int = 0
    """After the batches, the parts of the catalog that are yet to be prepared for publishing."""
    is_undoing: bool = False
    known_file: KnownFile | None = None
    source: bytes = b""
    """The `CommitImport.source` of the remaining changes, unless they are an undo."""
    author: str = ""
    """Who asked for the remaining changes. A background task may apply them."""
    stock_change_count: int = 0

    def start(self, blob_ids: list[int], *, is_undoing: bool) -> None:
        """Begin to apply or undo these batches, for the current author."""
        self.remaining = blob_ids
        self.is_undoing = is_undoing
        self.author = get_author()
        self.stock_change_count = 0

    @property
    def remaining_steps(self) -> int:
        """Roughly how much work remains; zero if none does."""
        return len(self.remaining) + self.remaining_subtrees


def load_journal(tx: Transaction) -> ImportJournal:
    """Return the journal, which is empty before the first import."""
    encoded = tx.meta.get(JOURNAL_KEY)
    return ImportJournal() if encoded is None else msgspec.msgpack.decode(encoded, type=ImportJournal)


def save_journal(tx: Transaction, journal: ImportJournal) -> None:
    """Save the journal, and pause publishing while work remains."""
    if not is_applying(tx):
        tx.meta.set(INDEX_REBUILT_KEY, None)
    tx.meta.set(JOURNAL_KEY, msgspec.msgpack.encode(journal))
    tx.meta.set(PUBLISHING_PAUSED_KEY, b"%d" % journal.remaining_steps if journal.remaining_steps else None)


def is_applying(tx: Transaction) -> bool:
    """Return whether an import or an undo has been committed but not completed."""
    return tx.meta.get(PUBLISHING_PAUSED_KEY) is not None


def commit_batches(
    tx: Transaction, blob_ids: list[int], summary: LastImport | None, known_file: KnownFile | None, source: bytes
) -> None:
    """Hand stored changes to `apply_next_batches`. Without a *summary*, the previous import stays undoable."""
    journal = load_journal(tx) if summary is None else ImportJournal(summary, blob_ids)
    journal.start(blob_ids, is_undoing=False)
    journal.known_file = known_file
    journal.stored_plan = None
    journal.source = source
    save_journal(tx, journal)


def apply_next_batches(tx: Transaction, context: NodeContext) -> None:
    """Apply about `BATCH_RECORDS` committed changes. After the last ones, publish them all."""
    journal = load_journal(tx)
    applied_count = 0
    undo_since_ms = journal.last.imported_at_ms if journal.is_undoing and journal.last else None
    while journal.remaining and applied_count < BATCH_RECORDS:
        if (encoded := tx.imports.get_blob(blob_id := journal.remaining.pop(0))) is not None:
            block = ChangeBlock.decode(encoded)
            kept_count = _apply_block(tx, context, block, blob_id, undo_since_ms, journal)
            if journal.is_undoing and journal.last:
                journal.last.kept += kept_count
            # Even a block with few changes may need many chunks to be read.
            applied_count += max(len(block.keys), len(block.levels), BATCH_RECORDS // BLOCKS_PER_BATCH // 2)
    if not journal.remaining and journal.is_undoing:
        journal.undo_batches = []
    if applied_count >= BATCH_RECORDS:  # enough for one transaction
        journal.remaining_subtrees = 1
    elif context.publisher.phase is PublisherPhase.READY:
        journal.remaining_subtrees = stage_next_edits(tx, context.publisher.stream)
    else:
        journal.remaining_subtrees = 0
    save_journal(tx, journal)
    if journal.remaining_steps:
        return
    tx.meta.set(GARBAGE_KEY, b"1")
    context.publish(tx)
    if journal.known_file is not None and not journal.known_file.inventory_version:
        journal.known_file.inventory_version = get_inventory_version(tx, context) or b"unknown"
        save_journal(tx, journal)


def complete_import(tx: Transaction, context: NodeContext) -> None:
    """Apply all that remains of an interrupted import."""
    while is_applying(tx):
        apply_next_batches(tx, context)


def collect_garbage(tx: Transaction) -> None:
    """Delete a part of what finished imports have left behind. Call it while `GARBAGE_KEY` is set."""
    journal = load_journal(tx)
    used_ids = {
        *journal.undo_batches,
        *journal.remaining,
        *(journal.stored_plan.blob_ids if journal.stored_plan else ()),
    }
    with delete_without_erasing(tx.connection):
        has_deleted = tx.imports.delete_unused_blobs(used_ids, GARBAGE_STEP_BYTES)
        if not has_deleted and not tx.catalogs.delete_replaced_chunks(GARBAGE_STEP_CHUNKS):
            tx.meta.set(GARBAGE_KEY, None)


def get_inventory_version(tx: Transaction, context: NodeContext) -> bytes | None:
    """Return a hash of all listings and stock, or None if changes are pending or the catalog may be outdated."""
    stream = tx.catalogs.get_stream(StreamId(context.member_id, STREAM_PUBLIC))
    if stream is None or context.publisher.phase is not PublisherPhase.READY or tx.pending_edits.count():
        return None
    digest = sha256(stream.root)
    for key, value in tx.inventory.iter_unpublished():
        digest.update(key + value)
    return digest.digest()


# Three-way merge


def _apply_block(
    tx: Transaction,
    context: NodeContext,
    block: ChangeBlock,
    blob_id: int,
    undo_since_ms: int | None,
    journal: ImportJournal,
) -> int:
    """Queue changes, or their reverse if *undo_since_ms* is the time of their import. They are stored as *blob_id*.

    Returns the number of records in which a later sale or edit was kept.
    """
    edits = dict(zip(block.keys, block.values if undo_since_ms is None else block.previous, strict=True))
    reconcile = _reconcile_products if block.collection == LISTING else partial(_reconcile_stock, journal=journal)
    kept_count = reconcile(tx, context, block, edits, undo_since_ms)
    queued = EditBlock(list(edits), list(edits.values()))
    tx.pending_edits.add_block(
        block.collection, queued, blob_id if queued == EditBlock(block.keys, block.values) else None
    )
    return kept_count


def _reconcile_products(
    tx: Transaction,
    context: NodeContext,
    block: ChangeBlock,
    edits: dict[bytes, bytes | None],
    undo_since_ms: int | None,
) -> int:
    """Adjust a block's *edits* to the products as they are now, and index them. Returns as `_apply_block` does."""
    now_ms = context.env.now_ms()
    is_undo = undo_since_ms is not None
    kept_count = 0
    states = load_products(tx, context, block.keys, now_ms, is_sorted=True)
    in_use = _find_moved_stock(tx, block) if is_undo else set()
    products = list[ProductChange]()
    for position, (key, previous) in enumerate(zip(block.keys, block.previous, strict=True)):
        current = states.get(key)
        if not is_undo and key not in block.states and current == (previous and ProductState(previous)):
            continue
        _, before, after = block.get_product_change(position)
        base, target = (after, before) if is_undo else (before, after)
        if is_undo and before == after:
            current = target = None
        elif current and target is None and key in in_use:
            target = _withdraw(current)
            kept_count += 1
        elif current != base:
            merged = _merge_product(key, _drop_ended(base, now_ms), _drop_ended(target, now_ms), current)
            kept_count += merged != _drop_ended(target, now_ms)
            target = merged
        if target is None and current is None:
            del edits[key]
        else:
            products.append((key, current, target))
    tx.imports.delete_schedules(edits)
    edits |= save_private_state(tx, products, now_ms)
    tx.inventory.save_products(
        edits, {key: before if is_undo else after for key, (before, after) in block.levels.items()}
    )
    return kept_count


def _find_moved_stock(tx: Transaction, block: ChangeBlock) -> set[bytes]:
    """Return the keys of an applied block's products whose stock is no longer what the import left."""
    entries = tx.inventory.find_entries(block.keys)
    imported = {key: after for key, (_before, after) in block.levels.items()}
    return {key for key, entry in entries.items() if entry.level != imported.get(key, IndexEntry().level)}


def _withdraw(state: ProductState) -> ProductState:
    return ProductState(state.listing, state.periods, state.visibility or Visibility.WITHDRAWN)


def _reconcile_stock(
    tx: Transaction,
    context: NodeContext,
    block: ChangeBlock,
    edits: dict[bytes, bytes | None],
    undo_since_ms: int | None,
    journal: ImportJournal,
) -> int:
    """Like `_reconcile_products`. Stock that ends up as planned was indexed with the listings."""
    now_ms = context.env.now_ms()
    is_undo = undo_since_ms is not None
    kept_count = 0
    unplanned = {}
    source = b"" if journal.is_undoing else journal.source
    values = load_own_records(tx, StreamId(context.member_id, STREAM_PUBLIC), STOCK, block.keys, is_sorted=True)
    if source:
        hooks.deduct_unreported_sales.run(tx, source, edits)
    bases, targets = (block.values, block.previous) if is_undo else (block.previous, block.values)
    for key, base, target in zip(block.keys, bases, targets, strict=True):
        if is_undo and _get_level(base) == _get_level(target):
            del edits[key]
            continue
        if ((current := values.get(key)) != base or is_undo) and not source:
            edits[key] = _merge_stock(tx, (key, base, target), current, undo_since_ms, now_ms)
            kept_count += _get_level(edits[key]) != _get_level(target)
        if current != base or edits[key] != target:
            unplanned[key] = edits[key]
    tx.inventory.save_products({}, to_levels((edits if tx.meta.get(INDEX_REBUILT_KEY) else unplanned).items()))
    _record_movements(tx, journal, values, edits, now_ms)
    return kept_count


def _record_movements(
    tx: Transaction,
    journal: ImportJournal,
    before: Mapping[bytes, bytes],
    after: Mapping[bytes, bytes | None],
    now_ms: int,
) -> None:
    """Enter a block of stock records into the ledger."""
    cause = StockCause(StockReason.IMPORT, author=journal.author)
    if journal.stock_change_count > MAX_ITEMIZED_CHANGES:
        return
    journal.stock_change_count += len(after)
    if journal.stock_change_count > MAX_ITEMIZED_CHANGES:
        stock_ledger.record_large_import(tx, cause, now_ms)
        return
    edits = []
    for key, value in after.items():
        sku, location = records.split_stock_key(key)
        if not location:
            edits.append(StockEdit(sku, _get_level(before.get(key))[0], _get_level(value)[0], cause))
    stock_ledger.record_edits(tx, edits, now_ms)


def _drop_ended(state: ProductState | None, now_ms: int) -> ProductState | None:
    return state and ProductState(state.listing, drop_ended(state.periods, now_ms), state.visibility)


def _merge_product(
    key: bytes, base: ProductState | None, target: ProductState | None, current: ProductState | None
) -> ProductState | None:
    """Change a product from *base* to *target*, except where *current* already differs from *base*."""
    if current == base:
        return target
    if base is None or current is None:
        return current
    if target is None:  # deleting it would lose the seller's edits
        return _withdraw(current)
    old = unpack(base.listing)
    new = unpack(target.listing)
    listing = unpack(current.listing)
    edited = {name for name in {*old, *listing} if old.get(name) != listing.get(name)}
    edited = edited.union(*(group for group in _FIELD_GROUPS if not edited.isdisjoint(group)))
    merged = {name: value for name, value in new.items() if name not in edited}
    try:
        value = records.encode_record(LISTING, key, merged | {name: listing[name] for name in edited & listing.keys()})
    except ProtocolError:
        value = current.listing
    return ProductState(
        value,
        target.periods if current.periods == base.periods else current.periods,
        target.visibility if current.visibility == base.visibility else current.visibility,
    )


def _merge_stock(
    tx: Transaction, change: StockChange, current: bytes | None, undo_since_ms: int | None, now_ms: int
) -> bytes | None:
    """Return the new stock less what was sold meanwhile. Stock that was changed in any other way is kept."""
    key, base, target = change
    (base_milli, _), (target_milli, _), (current_milli, _) = map(_get_level, (base, target, current))
    if _get_level(current) == _get_level(base):
        # Sales do not show in stock that is not counted, so the orders must tell.
        is_untracked = undo_since_ms is not None and base_milli is None and target_milli and key.endswith(b"\0")
        sold_milli = tx.table(OrderTable).get_sold_milli(key[:-1].decode(), undo_since_ms or 0) if is_untracked else 0
    elif base_milli is not None and current_milli is not None and current_milli < base_milli and target is not None:
        sold_milli = base_milli - current_milli
    else:
        return current
    if not sold_milli or target_milli is None:
        return target
    stock = {"quantity_milli": max(0, target_milli - sold_milli), "updated_at_ms": now_ms}
    return records.encode_record(STOCK, key, stock)


def _get_level(value: bytes | None) -> tuple[int | None, bool | None]:
    return (None, None) if value is None else decode_stock(value).level


@hooks.advance_import.implement
def advance_import(tx: Transaction, context: NodeContext) -> None:
    """Apply the next batches of a committed import, or else delete some of what no undo needs."""
    if is_applying(tx):
        apply_next_batches(tx, context)
    else:
        collect_garbage(tx)
