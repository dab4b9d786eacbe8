"""Declarative table formats: a format says which column holds which field, and `ProductRowParser` does the rest.

To add a format, declare a `TableFormat`, list it in `formats.importers.registry` and put a sample
in `examples/formats`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import groupby, islice
from typing import TypeAlias

from coopnode.common.i18n import Message
from coopnode.common.money import detect_decimal_separator
from coopnode.common.text import slugify
from coopnode.shop.imports.models import BadRow, ImportFormat, ReadContext, ReplacedSku, RowResult
from coopnode.shop.imports.product_rows import ProductRowParser, RowRules
from coopnode.shop.imports.table_sources import UNREAD, TableHeader, TableRow, TableSource

_FALLBACK = "\1"
_FIRST_NAME = re.compile(r"[\w ]+")
_MAX_NAME_CHARS = 200
_NUMBER_FIELDS = ("price", "quantity", "pack", "tax_percent")
_SAMPLE_ROWS = 500

PreparedRow: TypeAlias = TableRow | RowResult
"""A row whose cells are named by field, or the reason why it is not imported."""


@dataclass(frozen=True)
class TableFormat:
    """The product table of one program."""

    name: str
    """The value accepted by `--format`."""
    description: Message
    columns: Mapping[str, str | tuple[str, ...]]
    """Field -> regular expression for its column, or several in order of preference; case is ignored.

    `ProductRowParser` lists the fields. Others are available to `rules` and `prepare`. What a group captures is
    appended to the field: "current quantity (.+)" gives "quantity:Main Street".
    """
    required: tuple[str, ...]
    """The fields that together identify the format. Spaces separate alternatives."""
    harmless: str = ""
    """Regular expression for unread columns that never affect what a buyer pays or gets."""
    last_fixed: str = ""
    """A row may end anywhere beyond the column of this field. By default, it must be as long as the header."""
    values: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Field -> regular expression for a whole cell -> replacement. The first match applies."""
    rules: RowRules = field(default_factory=RowRules)
    prepare: Callable[[FieldTable], Iterable[PreparedRow]] | None = None
    """Rewrites rows that depend on each other, such as variants, so that each describes one listing."""

    @cached_property
    def _patterns(self) -> list[tuple[str, str]]:
        return [
            (name, pattern)
            for name, patterns in self.columns.items()
            for pattern in ((patterns,) if isinstance(patterns, str) else patterns)
        ]

    def map_header(self, header: Sequence[str]) -> tuple[str, ...]:
        """Return the field of each column, or `UNREAD` and its name."""
        fields: dict[int, str] = {}
        uses: dict[str, int] = {}
        for name, source in self._patterns:
            pattern = re.compile(source, re.IGNORECASE)  # only now, because most formats are never used
            for index, column in enumerate(header):
                if index not in fields and len(column) <= _MAX_NAME_CHARS and (match := pattern.fullmatch(column)):
                    key = f"{name}:{match[match.lastindex]}" if match.lastindex else name
                    uses[key] = uses.get(key, -1) + 1
                    fields[index] = f"{key}{_FALLBACK}{uses[key]}" if uses[key] else key
        return tuple(fields.get(index, UNREAD + column) for index, column in enumerate(header))

    def matches(self, columns: frozenset[str]) -> bool:
        """Return whether a table with these columns has this format."""
        return all(
            any(pattern.fullmatch(column[:_MAX_NAME_CHARS]) for pattern in self._find(name) for column in columns)
            for name in self.required
        )

    def _find(self, name: str) -> list[re.Pattern[str]]:
        return [
            re.compile(pattern, re.IGNORECASE) for candidate, pattern in self._patterns if candidate in name.split()
        ]

    def open(self, table: TableSource, context: ReadContext) -> FieldTable:
        """Name the table's columns by field, and report those that hold none."""
        fields = self.map_header(table.header)
        for name, column in zip(table.header, fields, strict=True):
            if column.startswith(UNREAD) and name:
                match = re.fullmatch(self.harmless, column[1:_MAX_NAME_CHARS], re.IGNORECASE)
                context.report_unread(name, is_harmless=match is not None)
        return FieldTable(self, table, fields, context)

    def read(self, table: TableSource, context: ReadContext) -> Iterator[RowResult]:
        """Yield the table's listings."""
        field_table = self.open(table, context)
        return field_table.parse(self.prepare(field_table) if self.prepare else field_table)

    def to_import_format(self) -> ImportFormat:
        """Return the entry for `reader.FORMATS`."""
        names = (_FIRST_NAME.findall(self._find(name)[0].pattern)[0].strip() for name in self.required)
        return ImportFormat(self.name, self.description, tuple(names), TableSource, self.matches, self.read)


class FieldTable:
    """A table whose cells are named by field. Each iteration starts from the first row."""

    def __init__(self, table_format: TableFormat, table: TableSource, fields: tuple[str, ...], context: ReadContext):
        self.context = context
        self.names = dict(zip(fields, table.header, strict=True))
        """Field -> column name as written."""
        self._format = table_format
        min_cells = fields.index(table_format.last_fixed) + 2 if table_format.last_fixed in fields else None
        if table_format.rules.is_mapped:  # a row may lack the last columns if they are not read
            min_cells = max(index for index, name in enumerate(("", *fields)) if not name.startswith(UNREAD))
        self._table = replace(table, parsed_header=TableHeader(table.header_row, table.header, fields, min_cells))
        self._cleaner = CellCleaner(table_format, fields)

    def __iter__(self) -> Iterator[TableRow | BadRow]:
        return self._table.iter_rows() if self._cleaner.is_idle else map(self._cleaner.clean, self._table.iter_rows())

    def iter_groups(self, name: str) -> Iterator[list[TableRow] | BadRow]:
        """Yield runs of rows with the same value in the field `name`. Bad rows come singly and do not end a run."""
        bad_rows: list[BadRow] = []

        def iter_valid_rows() -> Iterator[TableRow]:
            for row in self:
                if isinstance(row, BadRow):
                    bad_rows.append(row)
                else:
                    yield row

        for _, group in groupby(iter_valid_rows(), lambda row: row.get(name)):
            yield list(group)
            yield from bad_rows
            bad_rows.clear()
        yield from bad_rows

    def parse(self, rows: Iterable[PreparedRow]) -> Iterator[RowResult]:
        """Parse rows of this table."""
        parser = ProductRowParser(self._format.rules, self.names, self.context, self.decimal_separator)
        if "title" in self.names and any(name.startswith(("variant_name", "option_value")) for name in self.names):
            rows = _separate_variants(rows)
        for row in rows:
            yield parser.parse(row) if isinstance(row, TableRow) else row

    @cached_property
    def decimal_separator(self) -> str | None:
        """The separator that the file type or the format implies, or that the first rows use."""
        if known := self._table.decimal_separator or self._format.rules.decimal:
            return known
        rows = (row for row in islice(self, _SAMPLE_ROWS) if isinstance(row, TableRow))
        names = [name for name in self.names if name in _NUMBER_FIELDS or name.endswith("_price")]
        return detect_decimal_separator(row.get(name) for row in rows for name in names)


def _separate_variants(rows: Iterable[PreparedRow]) -> Iterator[PreparedRow]:
    """Give adjacent variants that share a SKU one each, by appending their token or else their name."""
    for title, run in groupby(rows, lambda row: isinstance(row, TableRow) and row.get("title")):
        group = list(run)
        by_sku = dict[str, list[TableRow]]()
        for row in group if title and len(group) > 1 else ():
            if isinstance(row, TableRow) and row.get("sku"):
                by_sku.setdefault(row.get("sku"), []).append(row)
        for sku, variants in by_sku.items():
            suffixes = [row.get("token") or row.get("variant_name") for row in variants]
            if len(set(suffixes)) > 1:
                yield ReplacedSku(
                    variants[0].number, Message("a shared SKU is replaced by one for each variant"), sku=sku
                )
                for row, suffix in zip(variants, suffixes, strict=True):
                    row.cells.update(sku=slugify(sku, suffix), variant_of=row.get("variant_of") or sku)
        yield from group


class CellCleaner:
    """Applies the format's `values`, and fills empty cells from the field's other columns."""

    def __init__(self, table_format: TableFormat, fields: Sequence[str]) -> None:
        fallbacks = sorted(name for name in fields if _FALLBACK in name and not name.startswith(UNREAD))
        self._fallbacks = [(name.partition(_FALLBACK)[0], name) for name in fallbacks]
        self._replacements = [
            (name, [(re.compile(pattern, re.IGNORECASE | re.DOTALL), text) for pattern, text in replacements.items()])
            for name in fields
            if (replacements := table_format.values.get(re.split(f"[:{_FALLBACK}]", name)[0]))
        ]
        self.is_idle = not (self._fallbacks or self._replacements)

    def clean(self, row: TableRow | BadRow) -> TableRow | BadRow:
        """Change the row's cells in place."""
        if isinstance(row, TableRow):
            for name, replacements in self._replacements:
                for pattern, text in replacements:
                    if match := pattern.fullmatch(row.get(name)):
                        row.cells[name] = match.expand(text)
                        break
            for name, fallback in self._fallbacks:
                other = row.cells.pop(fallback, "")
                row.cells[name] = row.get(name) or other
        return row


class ApiRowParser:
    """Parses products from a shop's API that were converted to rows of its export, with lowercase column names."""

    def __init__(self, table_format: TableFormat, columns: Sequence[str], currency: str) -> None:
        fields = table_format.map_header(columns)
        self._fields = dict(zip(columns, fields, strict=True))
        self._cleaner = CellCleaner(table_format, fields)
        names = dict(zip(fields, columns, strict=True))
        self._parser = ProductRowParser(table_format.rules, names, ReadContext(currency), table_format.rules.decimal)

    def name_cells(self, row: TableRow) -> TableRow:
        """Return the row with its cells named by field."""
        named = replace(row, cells={name: row.get(column) for column, name in self._fields.items()})
        self._cleaner.clean(named)
        return named

    def parse(self, row: PreparedRow) -> RowResult:
        """Parse a row whose cells are named by field."""
        return self._parser.parse(row) if isinstance(row, TableRow) else row


def inherit_cells(row: TableRow, parent: TableRow, names: Iterable[str]) -> None:
    """Fill the row's empty cells in the fields `names`, including numbered ones such as "image_urls:2"."""
    inherited = set(names)
    for name, cell in parent.cells.items():
        if cell and not row.get(name) and name.partition(":")[0] in inherited:
            row.cells[name] = cell
