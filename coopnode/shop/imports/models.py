"""The import model: what every format yields for the rows of a file, and the interface that a format implements.

An `ImportedListing` creates or updates a product and a `WithdrawnRow` takes it off sale. Readers state only what the
file says; the node merges that with the catalog.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from datetime import date
from typing import Any, TypeAlias, TypeVar

from msgspec import Struct

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.protocol.catalog.listings import ListingRecord

DESCRIPTIVE_FIELDS = frozenset({
    "text", "brand", "gtin", "mpn", "category", "tags", "language", "url", "image_urls", "images", "variant_of",
    "attributes",
})  # fmt: skip
"""The listing fields that do not affect what a buyer pays. A flaw in one does not make its row invalid."""
TABLE_ROWS = 10**7
"""Added to the row numbers for each table to the left, if tables stand side by side."""
SHEET_ROWS = 10**9
"""The row numbers of a further sheet are offset by its index times this."""
MAX_NOTES = 100
NOT_TAXABLE = "not taxable"
"""The tax class of a product that a file calls untaxed. Among complete fields, it removes that class and its rate."""
ALL_FIELDS = frozenset({"*"})
"""As `ImportedListing.complete_fields`: the row is the whole listing."""


class ImportedStockLevel(Struct, frozen=True):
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


class DatedPrice(Struct, frozen=True):
    """A price that applies only for a period, such as a sale or next year's list price.

    Each bound is a date, a datetime or None (open). Both dates are included in the period. Dates and naive datetimes
    are in the seller's time zone. Readers yield past and future periods too; they never look at the clock.
    """

    price_minor: int
    currency: str
    valid_from: date | None = None
    valid_until: date | None = None
    tax_included: bool | None = None
    """None if the file does not say: the same as the product's regular price."""
    base_quantity: int | None = None
    """How many units the price is for. None if the file does not say: the same as the product's regular price."""
    price_tiers: tuple[tuple[int, int], ...] = ()
    """(minimum quantity, price in minor units), ascending."""
    is_sale: bool = False
    """A sale outlasts a later change of the regular price, but applies only while it is lower."""


class SizeProposal(Struct, frozen=True, array_like=True):
    """Listing fields that a row suggests but does not state. Only a new product gets them."""

    kind: str
    """Either "content", for a size in the title, or "loose", for a price per 100 g. It names the file's setting."""
    setting: str
    """The name of the setting for this row alone."""
    fields: dict[str, Any]
    """Empty if the title's size is unclear."""
    is_likely: bool
    """If not, only the row's own setting accepts it."""
    is_accepted: bool
    is_chosen: bool
    """The seller has decided, or has seen it in the grid."""


@dataclass(slots=True)  # not frozen, which makes creating one for every row several times slower
class ImportedListing:
    """A row that creates or updates a product. What it does not state is left unchanged.

    A row without a title can only update: it is reported if the SKU is unknown. A row with a title and a price puts a
    product back on sale that an earlier import withdrew.
    """

    sku: str
    listing: ListingRecord
    """The fields of the listing record that the row states.

    `price_minor` is the regular price and needs `currency`. Set `tax_included` and `base_quantity` whenever the file or
    its format says what they are. Otherwise the product keeps its own, and a new one has the country's default.
    """
    stock: tuple[ImportedStockLevel, ...] = ()
    """A product's stock is the sum of the locations that a file lists for it."""
    row: int = field(default=0, compare=False)
    line: int | None = field(default=None, compare=False)
    dated_prices: tuple[DatedPrice, ...] | None = None
    """Replaces the product's dated prices; None if the file cannot state any. Where they overlap, the last applies."""
    complete_fields: frozenset[str] = field(default=frozenset(), compare=False)
    """Fields that the file would state if the product had them, so those missing from `listing` are removed.

    For example, a shop's export with an empty description column, `PRICE_FIELDS` or `ALL_FIELDS`.
    """
    replaced_price: ListingRecord | None = field(default=None, compare=False)
    """The regular price, if a sale without dates has taken its place in `listing`. Only for the seller's review."""
    proposal: SizeProposal | None = field(default=None, compare=False)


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
class OtherTableRow(BadRow):
    """A row at or below what looks like the header of another table."""

    header_row: int = field(kw_only=True)


class DuplicateRow(BadRow):
    """A row for the same product as an earlier one."""


class RepeatedRow(DuplicateRow):
    """A row that also has the barcode and the terms of an earlier one."""


@dataclass(frozen=True, slots=True)
class SkippedRow(_OmittedRow):
    """A valid row that is deliberately not imported, such as a totals row."""


@dataclass(frozen=True, slots=True)
class WithdrawnRow(SkippedRow):
    """A product that the file marks as deleted, hidden or a draft. It is unpublished, or skipped if it is unknown."""

    sku: str = field(kw_only=True)


class ReplacedSku(WithdrawnRow):
    """A SKU that is withdrawn because its rows are imported under other SKUs. No row is skipped."""


class UnreadColumn(Struct, frozen=True):
    """A column or element of the file that the reader does not use. The import report lists each name once."""

    name: str
    """As written in the file."""
    is_harmless: bool = False
    """The format is known not to need it, as with a cost price.

    Otherwise the import asks first if it has values and its name suggests a currency, status, discount, price unit or
    stock.
    """


@dataclass(frozen=True, slots=True)
class ReadContext:
    """What a reader knows about the seller, and what it reports about the file as a whole."""

    currency: str
    """Applies to prices without a currency."""
    country: str = ""
    """ISO 3166-1 code, if known."""
    noted_currency: str = ""
    tax_included: bool | None = None
    """What the notes around a table say about its prices. A column's name or a cell overrides both."""
    chosen_currency: str = ""
    chosen_tax_included: bool | None = None
    """What the seller says about the prices. Only a cell overrides both."""
    chosen_unit: str = ""
    """What the prices are for, in rows that state no unit."""
    has_skus: bool = True
    """False if they are derived from the names."""
    keeps_duplicates: bool = False
    """A repeated SKU gets a suffix instead of making its row invalid."""
    shared_skus: dict[str, str] = field(default_factory=dict)
    """Those of the recipe, and those found in this file."""
    skips_repeats: bool = False
    """Rows that say the same as an earlier one are skipped."""
    keeps_fractions: bool = False
    """A price such as 0.0259 becomes 2.59 per 100 instead of making its row invalid."""
    applied_notes: list[str] = field(default_factory=list)
    unread: dict[str, UnreadColumn] = field(default_factory=dict)
    doubts: dict[str, Message] = field(default_factory=dict)
    notes: dict[str, None] = field(default_factory=dict)
    omissions: list[Message] = field(default_factory=list)
    """Parts of the file that are skipped although they may have products. They are confirmed with the layout."""
    remarks: dict[str, tuple[Message, int, int]] = field(default_factory=dict)
    """Text -> (message, first row, number of rows)."""

    def report_note(self, cells: Iterable[str]) -> None:
        """Report text outside the products' rows. Of too many notes, those in the middle are dropped."""
        if text := " ".join(" ".join(cells).split())[:300]:
            self.notes[text] = None
            if len(self.notes) > MAX_NOTES:
                del self.notes[list(self.notes)[MAX_NOTES // 2]]

    def report_remark(self, remark: Message, row: int = 0) -> None:
        """Report what was done with a row or with the file, if that needs no confirmation."""
        _, first_row, count = self.remarks.get(key := f"{remark.id}{remark.values}", (remark, row, 0))
        if count or len(self.remarks) < 2 * MAX_NOTES:
            self.remarks[key] = remark, first_row, count + 1

    def report_flaw(self, name: str, row: int) -> None:
        """Report that a row is imported without one of its `DESCRIPTIVE_FIELDS`."""
        self.report_remark(Message("an invalid value for '{field}' was left out", field=name), row)

    def report_unread(self, name: str, *, is_harmless: bool = False) -> None:
        """Report a column or element that the reader does not use."""
        self.unread.setdefault(name, UnreadColumn(name, is_harmless))

    def report_doubt(self, topic: str, doubt: Message) -> None:
        """Report why prices may be wrong, so that the import asks first. Only a topic's first doubt is kept."""
        self.doubts.setdefault(topic, doubt)


ASSUMED_TOLERANCE_BP = 1_000
ASSUMED_TOLERANCE = Message("The file does not say how much weights may vary. Buyers will pay for up to a tenth more.")
RowResult: TypeAlias = ImportedListing | BadRow | SkippedRow


class ImportFormat(Struct, frozen=True):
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
    read: Callable[[Any, ReadContext], Iterator[RowResult]]
    """Yields the source's listings."""
    reject_part: Callable[[Any], None] = lambda _table: None
    """Raises UnreadableFileError for a table that is only one part of this format."""


@dataclass(slots=True)
class SourceRow:
    """A table row, line or XML element that has not been parsed yet, with its number and its first line in the file."""

    number: int
    line: int

    def get_reported_line(self) -> int | None:
        """Return the row's line number in the file if multi-line cells make it differ from the row number."""
        return None if self.line == self.number else self.line

    def to_listing(
        self,
        sku: str,
        listing: ListingRecord,
        stock: tuple[ImportedStockLevel, ...],
        dated_prices: tuple[DatedPrice, ...] | None = None,
        complete_fields: frozenset[str] = frozenset(),
    ) -> ImportedListing:
        """Return an `ImportedListing` that records this row as its position in the file."""
        return ImportedListing(
            sku, listing, stock, self.number, self.get_reported_line(), dated_prices, complete_fields
        )

    def to_bad_row(self, cause: Message) -> BadRow:
        """Return a `BadRow` that reports this row as invalid."""
        return BadRow(self.number, cause, self.get_reported_line())

    def to_skipped_row(self, cause: Message) -> SkippedRow:
        """Return a `SkippedRow` that reports this row as deliberately not imported."""
        return SkippedRow(self.number, cause, self.get_reported_line())

    def to_withdrawn_row(self, sku: str, cause: Message) -> WithdrawnRow:
        """Return a `WithdrawnRow` that takes this row's product off sale."""
        return WithdrawnRow(self.number, cause, self.get_reported_line(), sku=sku)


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


def with_key(question: Message, key: object) -> Message:
    """Record what a question is about, so that a feed asks again if that changes."""
    return Message(question.id, **question.values, key=key)


def describe_row_position(row: int, line: int | None) -> Message:
    """Format a row's position in the file for the import report."""
    if row > SHEET_ROWS:
        return Message("sheet {sheet}, row {row}", sheet=row // SHEET_ROWS + 1, row=row % TABLE_ROWS)
    row %= TABLE_ROWS
    return Message("row {row}", row=row) if line is None else Message("row {row} (line {line})", row=row, line=line)
