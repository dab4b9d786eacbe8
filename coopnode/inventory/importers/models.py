"""The interface that each import format implements, and the results that it yields for the rows of a file."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeAlias, TypeVar

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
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
        """Return this stock level as the fields of a catalog record."""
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
class _OmittedRow:
    """A row that is not imported, and why.

    `row` is the spreadsheet row number (the header is row 1). `line` is the row's first line in the file, set only if
    quoted line breaks make it differ from `row`.
    """

    row: int
    cause: Message
    line: int | None = None

    def __str__(self) -> str:
        return str(self.describe())

    def describe(self) -> Message:
        """Return the row's position and the cause, for the import report."""
        return Message("{position}: {cause}", position=describe_row_position(self.row, self.line), cause=self.cause)


@dataclass(frozen=True, slots=True)
class BadRow(_OmittedRow):
    """A row that cannot be imported."""


@dataclass(frozen=True, slots=True)
class SkippedRow(_OmittedRow):
    """A valid row that is deliberately not imported, such as a draft product."""


RowResult: TypeAlias = ImportedListing | ImportedStockUpdate | BadRow | SkippedRow


@dataclass(frozen=True, slots=True)
class ImportFormat:
    """An inventory file format: how to detect it and how to read it."""

    name: str
    """The value accepted by `--format`."""
    description: Message
    """A human-readable name, such as "Shopify product export"."""
    required_fields: tuple[str, ...]
    """The required columns or elements, spelled as the exporting program does."""
    source_type: type | tuple[type, ...]
    """The source class or classes that `read` accepts."""
    matches: Callable[[frozenset[str]], bool]
    """Returns whether a file with these names (lowercase columns, elements or keys) has this format."""
    read: Callable[[Any, str], Iterator[RowResult]]
    """Yields the source's listings. The second argument is the default currency."""


class SourceRow(Protocol):
    """A table row or an XML element that has not been parsed yet."""

    def to_bad_row(self, cause: Message) -> BadRow:
        """Return a `BadRow` that reports this row as invalid."""


SourceRowT = TypeVar("SourceRowT", bound=SourceRow)


def parse_rows(rows: Iterable[SourceRowT | BadRow], parse: Callable[[SourceRowT], RowResult]) -> Iterator[RowResult]:
    """Parse each row, turning a ParseError into a bad row. Rows that are already bad are passed through."""
    for row in rows:
        if isinstance(row, BadRow):
            yield row
            continue
        try:
            yield parse(row)
        except ParseError as error:
            yield row.to_bad_row(error.message)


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


def describe_row_position(row: int, line: int | None) -> Message:
    """Format a row's position in the file for the import report."""
    return Message("row {row}", row=row) if line is None else Message("row {row} (line {line})", row=row, line=line)
