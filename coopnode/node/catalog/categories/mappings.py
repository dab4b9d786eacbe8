"""Sellers' `category` records, which map their own categories onto the co-op's (protocol/spec/catalog.md)."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import islice

from coopnode.node.catalog.categories.classifier import CategoryMappings
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.limits import STREAM_PUBLIC

MAX_MAPPINGS = 1_000
"""Per seller. A mapping covers subcategories, so even large catalogs need far fewer."""


def load_mappings(tx: Transaction, member_id: bytes) -> CategoryMappings:
    """Return a seller's published mappings."""
    rows = tx.catalogs.iter_records(StreamId(member_id, STREAM_PUBLIC), records.CATEGORY)
    return decode_mappings(islice(rows, MAX_MAPPINGS))


def decode_mappings(rows: Iterable[tuple[bytes, bytes]]) -> CategoryMappings:
    """Return the mappings in (key, value) records, without the invalid ones. The lowest key wins a conflict."""
    mappings = {}
    for key, value in sorted(rows, reverse=True):
        if record := records.try_decode_record(records.CATEGORY, key, value):
            mappings[tuple(record["category"])] = tuple(record["maps_to"])
    return mappings
