"""Import operations: stage records as an unpublished draft, compare them with the catalog and publish atomically.

Only changed records are published. An unchanged quantity is republished once it is a day old, so that buyers see that
it is current.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from coopnode.catalog.publication_status import get_publication_status
from coopnode.common.errors import InvalidInputError
from coopnode.common.money import format_milli
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.publisher import PublisherPhase
from coopnode.core.rpc import mutation, query
from coopnode.inventory.operations import get_listing_price
from coopnode.inventory.rpc_schemas import (
    AddImportRows,
    BeginImport,
    FinishImport,
    ImportPreview,
    ImportProgress,
    ImportPublished,
    ListingChange,
    ListingChangeKind,
    PreviewImport,
)
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.storage import Transaction
from coopnode.storage.trie.draft_diff import RecordDiff, diff_draft

STOCK_REFRESH_MS = 24 * 60 * 60 * 1000
"""The age after which an import republishes an unchanged quantity."""
MAX_EXAMPLES = 50
"""The number of example listings reported for each kind of change. All are counted."""


def begin_import(tx: Transaction, context: NodeContext, request: BeginImport) -> tuple[ImportProgress, PostCommit]:
    """Start an import, discarding any unfinished one."""
    tx.pending_edits.begin_draft()
    return ImportProgress(0), PostCommit()


def add_import_rows(tx: Transaction, context: NodeContext, request: AddImportRows) -> tuple[ImportProgress, PostCommit]:
    """Validate a batch of catalog records and add them to the unpublished import in progress."""
    for row, (collection, key, value) in enumerate(request.rows, 1):
        if value is not None:
            try:
                records.check_collection(collection)
                records.decode_record(collection, key, value)
            except ProtocolError as error:
                raise InvalidInputError("Record {row} is invalid: {detail}.", row=row, detail=error.detail) from error
    own_records.check_disk_quota(context)
    tx.pending_edits.add_to_draft(request.rows)
    return ImportProgress(len(request.rows)), PostCommit()


def preview_import(tx: Transaction, context: NodeContext, request: PreviewImport) -> ImportPreview:
    """Return counts and examples of the listings that are new, changed, unchanged or missing in the import."""
    stream = StreamId(context.member_id, STREAM_PUBLIC)
    diff = ImportDiff(MAX_EXAMPLES)
    is_stock_only = not tx.pending_edits.has_draft(LISTING)
    for pair in diff_draft(tx, stream, LISTING, include_untouched=not is_stock_only):
        diff.add_listing(pair)
    for pair in diff_draft(tx, stream, STOCK):
        if is_stock_only and pair.published is None and not _has_listing(tx, stream, pair.key):
            diff.unknown_skus += 1
        else:
            diff.add_stock(pair)
    for change in diff.iter_examples():
        if not change.title:
            key = records.make_listing_key(change.sku)
            value = tx.catalogs.get(stream, LISTING, key)
            if value is not None:
                change.title = records.decode_record(LISTING, key, value)["title"]
    return diff.to_preview()


def finish_import(tx: Transaction, context: NodeContext, request: FinishImport) -> tuple[ImportPublished, PostCommit]:
    """Publish all records of the pending import to the member's catalog atomically."""
    stream = StreamId(context.member_id, STREAM_PUBLIC)
    unknown_skus = 0
    is_stock_only = not tx.pending_edits.has_draft(LISTING)
    # If the local catalog may be outdated, publish every record so that all are applied to the newer version.
    is_catalog_current = context.publisher.phase is PublisherPhase.READY and not tx.pending_edits.count()

    def iter_changed_records(collection: str) -> Iterator[tuple[str, bytes, bytes, bytes | None]]:
        nonlocal unknown_skus
        for pair in diff_draft(tx, stream, collection):
            if is_stock_only and pair.published is None and not _has_listing(tx, stream, pair.key):
                unknown_skus += 1
            elif not is_catalog_current or not _is_up_to_date(collection, pair, context.env.now_ms()):
                yield collection, pair.key_hash, pair.key, pair.drafted

    if is_stock_only or (is_catalog_current and tx.catalogs.list_chunk_prefixes(stream, LISTING)):
        for collection in (LISTING, STOCK):
            tx.pending_edits.add_hashed(iter_changed_records(collection))
        tx.pending_edits.begin_draft()
    else:
        tx.pending_edits.commit_draft()
    own_records.check_listing_quota(tx, context)
    published_count = tx.pending_edits.count()
    post_commit = context.publish(tx)
    return ImportPublished(get_publication_status(tx, context), published_count, unknown_skus), post_commit


# Import preview


class ImportDiff:
    """Counts an import's new, changed and missing listings, and keeps the first examples of each in SKU order."""

    def __init__(self, max_examples: int) -> None:
        self._max_examples = max_examples
        self._examples: dict[ListingChangeKind, dict[str, ListingChange]] = {"new": {}, "changed": {}, "missing": {}}
        self._new: set[bytes] = set()
        self._changed: set[bytes] = set()
        self._listing_count = 0
        self._stock_skus: set[bytes] = set()
        self._missing_count = 0
        self.unknown_skus = 0

    def add_listing(self, pair: RecordDiff) -> None:
        """Record the change to a listing."""
        if not pair.is_in_draft:
            self._missing_count += 1
            self._add_example(pair.key, "missing", pair)
            return
        self._listing_count += 1
        if pair.published is None:
            self._new.add(pair.key)
            self._add_example(pair.key, "new", pair)
        elif pair.published != pair.drafted:
            self._changed.add(pair.key)
            self._add_example(pair.key, "changed", pair)

    def add_stock(self, pair: RecordDiff) -> None:
        """Record a change to a stock level. For a new listing, it is not counted as a separate change."""
        sku = pair.key.partition(b"\0")[0]
        if not self._listing_count:
            self._stock_skus.add(sku)
        before, after = _format_quantity(pair.key, pair.published), _format_quantity(pair.key, pair.drafted)
        if sku in self._new:
            example = self._examples["new"].get(sku.decode())
        elif before == after:
            return
        else:
            self._changed.add(sku)
            example = self._add_example(sku, "changed", None)
        # With several locations, show the first that differs.
        if example is not None and example.quantity is None:
            example.quantity, example.quantity_before = after, before

    def iter_examples(self) -> Iterator[ListingChange]:
        """Yield the example changes, sorted by kind of change and SKU."""
        for examples in self._examples.values():
            for sku in sorted(examples)[: self._max_examples]:
                yield examples[sku]

    def to_preview(self) -> ImportPreview:
        """Return the import preview: the counts and examples of changed listings."""
        return ImportPreview(
            new=len(self._new),
            changed=len(self._changed),
            unchanged=(self._listing_count or len(self._stock_skus)) - len(self._new) - len(self._changed),
            missing=self._missing_count,
            unknown_skus=self.unknown_skus,
            differences=list(self.iter_examples()),
        )

    def _add_example(self, key: bytes, change_kind: ListingChangeKind, pair: RecordDiff | None) -> ListingChange | None:
        examples, sku = self._examples[change_kind], key.decode()
        if sku in examples:
            return examples[sku]
        if len(examples) >= 4 * self._max_examples + 4:
            for surplus_sku in sorted(examples)[self._max_examples :]:
                del examples[surplus_sku]
        change = examples[sku] = ListingChange(sku, change_kind)
        if pair is not None:
            before, after = _decode_listing(pair.key, pair.published), _decode_listing(pair.key, pair.drafted)
            change.title = (after or before)["title"]
            change.price_before, change.price = get_listing_price(before), get_listing_price(after)
            if change_kind == "changed":
                change.fields = sorted(name for name in {*before, *after} if before.get(name) != after.get(name))
                if change.price == change.price_before:
                    change.price = change.price_before = None
        return change


def _decode_listing(key: bytes, value: bytes | None) -> dict[str, Any]:
    return {} if value is None else records.decode_record(LISTING, key, value)


def _format_quantity(key: bytes, value: bytes | None) -> str | None:
    """Format a quantity, or "in"/"out" for untracked stock, as `stock set` accepts it."""
    if value is None:
        return None
    stock = records.decode_record(STOCK, key, value)
    if "quantity_milli" in stock:
        return format_milli(stock["quantity_milli"])
    return "in" if stock["available"] else "out"


def _is_up_to_date(collection: str, pair: RecordDiff, now_ms: int) -> bool:
    """Return whether an imported record needs no publishing because it equals the published one.

    An unchanged stock level is still republished once it is a day old, so that buyers see that it is current.
    """
    if pair.published is None or pair.drafted is None or collection != STOCK:
        return pair.published == pair.drafted
    before, after = (
        records.decode_record(STOCK, pair.key, pair.published),
        records.decode_record(STOCK, pair.key, pair.drafted),
    )
    updated_at_ms = before.pop("updated_at_ms")
    del after["updated_at_ms"]
    return before == after and now_ms - STOCK_REFRESH_MS < updated_at_ms <= now_ms


def _has_listing(tx: Transaction, stream: StreamId, stock_key: bytes) -> bool:
    key = stock_key.partition(b"\0")[0]
    is_pending, value = tx.pending_edits.get(LISTING, key)
    return (value if is_pending else tx.catalogs.get(stream, LISTING, key)) is not None


OPERATIONS = (
    mutation(BeginImport, begin_import),
    mutation(AddImportRows, add_import_rows),
    query(PreviewImport, preview_import),
    mutation(FinishImport, finish_import),
)
