"""Encode an imported listing, to check that the protocol accepts it."""

from __future__ import annotations

from coopnode.protocol.catalog import records
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel


def encode_records(imported: ImportedListing, updated_at_ms: int) -> list[tuple[str, bytes, bytes]]:
    """Return (collection, key, encoded value) for the listing, if it has a title, and for each stock level.

    Raises ProtocolError if a record is invalid.
    """
    key = records.make_listing_key(imported.sku)
    value = records.encode_record(records.LISTING, key, {"title": "-"} | imported.listing)
    listing = [(records.LISTING, key, value)] if "title" in imported.listing else []
    return [*listing, *_encode_stock_records(imported.sku, imported.stock, updated_at_ms)]


def _encode_stock_records(
    sku: str, levels: tuple[ImportedStockLevel, ...], updated_at_ms: int
) -> list[tuple[str, bytes, bytes]]:
    encoded = []
    for stock in levels:
        key = records.make_stock_key(sku, stock.location)
        encoded.append(
            (records.STOCK, key, records.encode_record(records.STOCK, key, stock.to_record_fields(updated_at_ms)))
        )
    return encoded
