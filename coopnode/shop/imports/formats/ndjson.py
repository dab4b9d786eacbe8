"""Importer for the native NDJSON format written by `coopnode stock export`.

Each line holds one listing with its fields as published. Invalid values are never corrected; they produce a bad row.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterator
from pathlib import Path
from typing import cast

from msgspec import Struct

from coopnode.common.gil import open_text
from coopnode.common.i18n import Message
from coopnode.common.text import parse_json
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.models import (
    ALL_FIELDS,
    BadRow,
    ImportedListing,
    ImportedStockLevel,
    ImportFormat,
    ReadContext,
)

REQUIRED_FIELDS = ("sku", "listing")
MAX_LINE_CHARS = 200_000
"""The maximum line length: several times the size of the largest valid listing."""


class NdjsonSource(Struct, frozen=True):
    """A file with one JSON object per line."""

    path: Path
    names: frozenset[str] = frozenset(REQUIRED_FIELDS)


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the JSON keys are those of an exported listing."""
    return set(REQUIRED_FIELDS) <= names


def read_listings(source: NdjsonSource, _context: ReadContext) -> Iterator[ImportedListing | BadRow]:
    """Yield a listing for each line."""
    with open_text(source.path, "utf-8") as file:
        number = 0
        while line := file.readline(MAX_LINE_CHARS):
            number += 1
            if line.strip():
                yield _parse_line(number, line)


def _parse_line(number: int, line: str) -> ImportedListing | BadRow:
    try:
        data = parse_json(line)
        listing = cast(ListingRecord, dict(data["listing"]))
        sku = str(data["sku"])
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
        return BadRow(
            number,
            Message(
                'is not a valid JSON listing: "sku" and "listing" are required, as written by `coopnode stock export`'
            ),
        )
    try:
        if "images" in listing:
            listing["images"] = [b64decode(encoded, validate=True) for encoded in listing["images"]]
    except (ValueError, TypeError):
        return BadRow(number, Message('is not a valid JSON listing: "images" must be a list of base64 texts'))
    try:
        stock = tuple(_parse_stock(**level) for level in data.get("stock", ()))
    except TypeError:
        fields = "quantity_milli, location, available"
        problem = Message(
            'is not a valid JSON listing: "stock" must be a list of objects with only {fields}', fields=fields
        )
        return BadRow(number, problem)
    complete_fields = ALL_FIELDS if "title" in listing else frozenset()
    return ImportedListing(sku, listing, stock, number, complete_fields=complete_fields)


def _parse_stock(
    location: str = "", quantity_milli: int | None = None, available: bool | None = None
) -> ImportedStockLevel:
    return ImportedStockLevel(str(location), quantity_milli, available)


FORMAT = ImportFormat(
    "ndjson",
    Message("NDJSON file from `coopnode stock export`"),
    REQUIRED_FIELDS,
    NdjsonSource,
    matches_format,
    read_listings,
)
