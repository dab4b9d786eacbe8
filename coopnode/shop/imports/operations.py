"""Import operations: stage records as a draft, compare them with the inventory, commit the changes, and undo them.

`importers.runner` calls them in order. Only changed records are published.
"""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MIB
from coopnode.shop.imports import journal, patches, reimport_protection
from coopnode.shop.imports.journal import KnownFile
from coopnode.shop.imports.plan import ImportPlanner
from coopnode.shop.imports.rpc_schemas import (
    AddImportRows,
    BeginImport,
    CommitImport,
    ContinueImport,
    GetLastImport,
    ImportPrepared,
    ImportPreview,
    ImportProgress,
    ImportStarted,
    ImportStatus,
    LastImport,
    PrepareImport,
    PreviewImport,
    UndoImport,
)

UNDO_DAYS = 30
"""How long an import can be undone. After that, the images that it replaced may have been deleted."""
STORE_STEP_BYTES = 2 * MIB
_SIZE_BYTES = 4


class _PlanSummary(msgspec.Struct):
    """What `commit_import` needs to know about the batches in the plan file."""

    preview: ImportPreview
    batch_count: int
    refresh_due_ms: int
    inventory_version: bytes | None


def begin_import(tx: Transaction, context: NodeContext, request: BeginImport) -> ImportStarted:
    """Start an import. An uncommitted one is discarded, and an interrupted one is completed."""
    journal.complete_import(tx, context)
    context.import_draft.clear()
    for path in context.data_dir.path.glob(_get_plan_path(context, "*").name):
        path.unlink(missing_ok=True)
    known = journal.load_journal(tx).known_file
    if (
        known is not None
        and request.fingerprint
        and known.fingerprint == request.fingerprint
        and context.env.now_ms() < known.valid_until_ms
        and known.inventory_version == journal.get_inventory_version(tx, context)
    ):
        return ImportStarted(context.env.now_ms(), known.report, known.preview)
    return ImportStarted(context.env.now_ms(), country=get_shop_country(tx, context))


def add_import_rows(tx: Transaction, context: NodeContext, request: AddImportRows) -> ImportProgress:
    """Add records to the draft. Values are validated here, except patches, which `encode_rows` has validated."""
    valid_values: dict[str, set[bytes]] = {LISTING: set(), STOCK: set()}  # stock levels repeat
    for row, (collection, key, value) in enumerate(request.rows, 1):
        if collection not in (LISTING, STOCK):
            raise InvalidInputError("Only listings and stock can be imported.")
        if value is None or value in valid_values[collection] or (collection == LISTING and patches.is_patch(value)):
            continue
        try:
            records.decode_record(collection, key, value)
        except ProtocolError as error:
            raise InvalidInputError("Record {row} is invalid: {detail}.", row=row, detail=error.detail) from error
        valid_values[collection].add(value)
    own_records.check_disk_quota(context)
    with _report_disk_error():
        context.import_draft.add(request.rows)
    return ImportProgress(len(request.rows))


def preview_import(tx: Transaction, context: NodeContext, request: PreviewImport) -> ImportPreview:
    """Return what the draft would change, and save these changes in a file for `commit_import`.

    A file, because this takes long and must not hold the database's write lock.
    """
    ignored = set(reimport_protection.find_unchanged_records(tx, context, request.format_name))
    is_file = bool(request.format_name)  # A feed keeps its source's terms, since its seller sees no preview.
    planner = ImportPlanner(tx, context, is_complete=request.is_complete, ignored=ignored, assumes_tolerance=is_file)
    plan_id = context.env.random_bytes(8).hex()
    batch_count = 0
    record_count = 0
    with _report_disk_error(), _get_plan_path(context, plan_id).open("wb") as file:
        for block in planner.iter_blocks():
            batch_count = batch_count + 1
            record_count = record_count + len(block.keys)
            encoded = block.encode()
            file.write(len(encoded).to_bytes(_SIZE_BYTES, "big") + encoded)
        preview = msgspec.structs.replace(planner.build_preview(), plan_id=plan_id, published_records=record_count)
        version = journal.get_inventory_version(tx, context)
        summary = msgspec.msgpack.encode(_PlanSummary(preview, batch_count, planner.refresh_due_ms, version))
        file.write(summary + len(summary).to_bytes(_SIZE_BYTES, "big"))
    context.import_draft.clear()  # Now, because deleting a large file would hold up a sale in a write transaction.
    own_records.check_listing_growth(tx, context, preview.new - preview.withdrawn)
    return preview


def prepare_import(tx: Transaction, context: NodeContext, request: PrepareImport) -> ImportPrepared:
    """Do a short part of the work of committing a plan."""
    path = _require_plan(tx, context, request.plan_id)
    return ImportPrepared(_store_batches(tx, path, request.plan_id) is not None)


def commit_import(tx: Transaction, context: NodeContext, request: CommitImport) -> ImportStatus:
    """Commit a previewed import and apply its first changes. From here on, it is completed even after a crash."""
    path = _require_plan(tx, context, request.plan_id)
    while (blob_ids := _store_batches(tx, path, request.plan_id)) is None:
        pass
    plan = _read_summary(path)
    now_ms = context.env.now_ms()
    preview = plan.preview
    summary = None
    known_file = None
    if not request.source and (preview.new or preview.changed or preview.withdrawn):
        summary = LastImport(request.file_name, now_ms, preview.new, preview.changed, preview.withdrawn)
    is_exact = not (request.report.invalid or preview.unknown_skus)
    if is_exact and plan.inventory_version == journal.get_inventory_version(tx, context):
        unchanged = preview.new + preview.changed + preview.unchanged
        repeated = ImportPreview(unchanged=unchanged, missing=preview.missing, scheduled=preview.scheduled)
        known_file = KnownFile(request.fingerprint, request.report, repeated, plan.refresh_due_ms)
    journal.commit_batches(tx, blob_ids, summary, known_file, request.source)
    path.unlink()
    return _apply_next(tx, context)


def continue_import(tx: Transaction, context: NodeContext, request: ContinueImport) -> ImportStatus:
    """Apply the next changes of a committed import or undo, if any remain."""
    return _apply_next(tx, context) if journal.is_applying(tx) else _get_status(tx, context)


def get_last_import(tx: Transaction, context: NodeContext, request: GetLastImport) -> ImportStatus:
    """Return the last import that changed anything."""
    return _get_status(tx, context)


def undo_import(tx: Transaction, context: NodeContext, request: UndoImport) -> ImportStatus:
    """Start to reverse the last import. Raises NotFoundError if there is none to undo."""
    journal.complete_import(tx, context)
    state = journal.load_journal(tx)
    if state.last is None or not _can_undo(state.last, context):
        raise NotFoundError(
            "There is no import to undo. Only the last one can be undone, within {days} days.", days=UNDO_DAYS
        )
    if not tx.imports.has_blobs(state.undo_batches):
        raise NodeError("The previous values were lost when the database was damaged. Import an earlier file instead.")
    if request.imported_at_ms not in (None, state.last.imported_at_ms):
        raise NodeError("Another file has been imported since. Nothing was undone.")
    state.last.is_undone = True
    state.start(state.undo_batches, is_undoing=True)
    state.known_file = None
    journal.save_journal(tx, state)
    return _apply_next(tx, context)


@contextmanager
def _report_disk_error() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno == errno.EIO:
            raise NodeError("The disk reports I/O errors. Nothing was imported. Run `coopnode doctor`.") from error
        raise NodeError(
            "Cannot prepare the import: {reason}. Nothing was changed. Check the free disk space.",
            reason=error.strerror,
        ) from error


def _apply_next(tx: Transaction, context: NodeContext) -> ImportStatus:
    journal.apply_next_batches(tx, context)
    return _get_status(tx, context)


def _get_status(tx: Transaction, context: NodeContext) -> ImportStatus:
    state = journal.load_journal(tx)
    can_undo = state.last is not None and _can_undo(state.last, context)
    remaining = state.remaining_steps
    # Counting the pending edits after every batch would take longer than applying it.
    publication = None if remaining else get_publication_status(tx, context)
    return ImportStatus(publication, remaining, state.last, can_undo)


def _can_undo(last: LastImport, context: NodeContext) -> bool:
    return not last.is_undone and context.env.now_ms() < last.imported_at_ms + UNDO_DAYS * DAY_MS


# The plan file: batches, each after its size, and then the summary, before its size.


def _get_plan_path(context: NodeContext, plan_id: str) -> Path:
    return context.data_dir.path / f"import-{plan_id}.plan"


def _read_summary(path: Path) -> _PlanSummary:
    with path.open("rb") as file:
        end = file.seek(-_SIZE_BYTES, 2)
        size = int.from_bytes(file.read(), "big")
        file.seek(end - size)
        return msgspec.msgpack.decode(file.read(size), type=_PlanSummary)


def _require_plan(tx: Transaction, context: NodeContext, plan_id: str) -> Path:
    path = _get_plan_path(context, plan_id)
    if not plan_id.isalnum() or not path.exists() or journal.is_applying(tx):
        raise NodeError("This import was replaced by another one. Start it again.")
    return path


def _store_batches(tx: Transaction, path: Path, plan_id: str) -> list[int] | None:
    """Copy the next batches of a plan into the database. Once all are there, return their blob IDs."""
    state = journal.load_journal(tx)
    batch_count = _read_summary(path).batch_count
    if (stored := state.stored_plan) is None or stored.plan_id != plan_id:
        stored = state.stored_plan = journal.StoredPlan(plan_id)
    with path.open("rb") as file:
        end = file.seek(stored.offset) + STORE_STEP_BYTES
        while len(stored.blob_ids) < batch_count and file.tell() < end:
            stored.blob_ids += tx.imports.add_blobs([file.read(int.from_bytes(file.read(_SIZE_BYTES), "big"))])
        stored.offset = file.tell()
    journal.save_journal(tx, state)
    return stored.blob_ids if len(stored.blob_ids) == batch_count else None


OPERATIONS = (
    mutation(BeginImport, begin_import),
    query(AddImportRows, add_import_rows),
    query(PreviewImport, preview_import),
    mutation(PrepareImport, prepare_import),
    mutation(CommitImport, commit_import),
    mutation(ContinueImport, continue_import),
    query(GetLastImport, get_last_import),
    mutation(UndoImport, undo_import),
)
