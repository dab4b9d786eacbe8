"""Prevent data loss when a member exports their catalog in a lossy format and imports it again.

A product feed, for example, has no quantities or tags. To find what the member edited, the import is compared with a
fresh export in the same format. Unedited records keep their published values.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.imports.exporters.operations import InventorySnapshot, get_seller_info
from coopnode.shop.imports.patches import encode_rows

EXPORT_FORMATS = {"google": ("google", "google-tsv"), "dfc": ("dfc",), "ubl": ("ubl",)}
"""Import format -> the export formats that it reads."""


def find_unchanged_records(tx: Transaction, context: NodeContext, format_name: str) -> list[tuple[str, bytes]]:
    """Return (collection, key) of the imported records that equal a fresh export of the catalog in the same format.

    Read-only, because exporting a whole catalog in a write transaction would block order processing for too long.
    """
    if format_name not in EXPORT_FORMATS:
        return []
    round_trips = [dict(_round_trip(tx, context, format_name, name)) for name in EXPORT_FORMATS[format_name]]
    return [
        (collection, key)
        for collection in (LISTING, STOCK)
        for _, key, value in context.import_draft.iter_records(collection)
        if value is not None
        and any(
            round_trip.get((collection, key)) == _without_timestamp(collection, key, value)
            for round_trip in round_trips
        )
    ]


def keep_published_records(tx: Transaction, context: NodeContext, keys: list[tuple[str, bytes]]) -> None:
    """Undo the pending import's changes to the records with these `keys`, so they keep their current catalog values."""
    stream = StreamId(context.member_id, STREAM_PUBLIC)
    rows: list[tuple[str, bytes, bytes | None]] = []
    for collection, key in keys:
        is_pending, pending_value = tx.pending_edits.get(collection, key)
        rows.append((collection, key, pending_value if is_pending else tx.catalogs.get(stream, collection, key)))
    # In a draft, the last value for a key wins.
    context.import_draft.add(rows)


def _round_trip(
    tx: Transaction, context: NodeContext, import_format: str, export_format: str
) -> Iterator[tuple[tuple[str, bytes], bytes]]:
    """Export the catalog, import the result again, and yield each record as ((collection, key), value)."""
    from coopnode.shop.imports.exporters.registry import FORMATS
    from coopnode.shop.imports.reader import open_import_file

    listings = InventorySnapshot(tx, context, adds_default_tax=not FORMATS[export_format].is_lossless)
    if not len(listings):
        return
    with tempfile.TemporaryDirectory(prefix="coopnode-") as directory:
        file = Path(directory) / f"own{FORMATS[export_format].extension}"
        with file.open("w", encoding="utf-8", newline="") as stream:
            stream.writelines(FORMATS[export_format].write(listings, get_seller_info(tx, context)))
        rows = open_import_file(file, format_name=import_format, currency=context.config.currency).rows
        for _, encoded in encode_rows(rows, 0):
            for collection, key, value in encoded:
                yield (collection, key), value


def _without_timestamp(collection: str, key: bytes, value: bytes) -> bytes:
    """Return a catalog record's value with its timestamp zeroed if it is a stock record, otherwise unchanged."""
    if collection != STOCK:
        return value
    return records.encode_record(STOCK, key, records.decode_record(STOCK, key, value) | {"updated_at_ms": 0})
