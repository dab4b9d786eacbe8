"""Format-independent results of importing a row of an inventory file."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, TypeAlias

from coopnode.protocol.catalog import records


@dataclass(frozen=True, slots=True)
class ImportedStockLevel:
    """Stock at one location: either a quantity or an availability flag.

    Exactly one of `quantity_milli` and `available` is set. An empty location means the default location.
    """

    location: str = ""
    quantity_milli: int | None = None
    available: bool | None = None

    def to_record_fields(self, updated_at_ms: int) -> dict[str, Any]:
        """Return the fields of the stock record."""
        fields: dict[str, Any] = {"updated_at_ms": updated_at_ms}
        if self.quantity_milli is not None:
            fields["quantity_milli"] = self.quantity_milli
        if self.available is not None:
            fields["available"] = self.available
        return fields


@dataclass(frozen=True, slots=True)
class ImportedListing:
    """A listing and its stock levels. `row` and `line` locate it in the file and are ignored in comparisons."""

    sku: str
    listing: dict[str, Any]
    stock: tuple[ImportedStockLevel, ...] = ()
    row: int = field(default=0, compare=False)
    line: int | None = field(default=None, compare=False)
    _records_cache: dict[int, list[tuple[str, bytes, bytes]]] = field(
        default_factory=dict, init=False, compare=False, repr=False
    )

    def encode_records(self, updated_at_ms: int) -> list[tuple[str, bytes, bytes]]:
        """Return (collection, key, encoded value) for the listing and each stock level.

        Raises ProtocolError if a record is invalid.
        """
        encoded = self._records_cache.get(updated_at_ms)
        if encoded is None:  # cached, because it is called once to validate and once to publish
            key = records.make_listing_key(self.sku)
            listing = (records.LISTING, key, records.encode_record(records.LISTING, key, self.listing))
            encoded = self._records_cache[updated_at_ms] = [
                listing,
                *_encode_stock_records(self.sku, self.stock, updated_at_ms),
            ]
        return encoded


@dataclass(frozen=True, slots=True)
class ImportedStockUpdate:
    """Stock levels for an existing listing, from a file that has quantities only."""

    sku: str
    stock: tuple[ImportedStockLevel, ...]
    row: int = field(default=0, compare=False)
    line: int | None = field(default=None, compare=False)

    def encode_records(self, updated_at_ms: int) -> list[tuple[str, bytes, bytes]]:
        """Return (collection, key, encoded value) for each stock level."""
        return _encode_stock_records(self.sku, self.stock, updated_at_ms)


@dataclass(frozen=True, slots=True)
class BadRow:
    """A row that cannot be imported.

    `row` is the spreadsheet row number (the header is row 1). `line` is the row's first line in the file, set only if
    quoted line breaks make it differ from `row`.
    """

    row: int
    cause: str
    line: int | None = None

    def __str__(self) -> str:
        return f"{format_row_position(self.row, self.line)}: {self.cause}"


@dataclass(frozen=True, slots=True)
class SkippedRow:
    """A valid row that is deliberately not imported, such as a draft product."""

    row: int
    cause: str
    line: int | None = None

    def __str__(self) -> str:
        return f"{format_row_position(self.row, self.line)}: {self.cause}"


RowResult: TypeAlias = ImportedListing | ImportedStockUpdate | BadRow | SkippedRow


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


def format_row_position(row: int, line: int | None) -> str:
    """Format a row's position for a message."""
    return f"row {row}" if line is None else f"row {row} (line {line})"
