"""Read a seller's inventory file in any supported format.

Each row yields one `ImportedListing`, `WithdrawnRow`, `BadRow` or `SkippedRow`; rows that only add an image or
another location are merged into the preceding listing. Results are validated and ready to publish, but nothing is
written here. Modules add formats as `import_formats` providers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from msgspec import Struct

from coopnode.common.i18n import join_messages
from coopnode.shop.imports.archives import ArchiveSource
from coopnode.shop.imports.column_mapping import ColumnMapping, MappingLookup
from coopnode.shop.imports.file_type import ImportSource, open_source, reject_multiple_files
from coopnode.shop.imports.formats import native_csv, ndjson
from coopnode.shop.imports.formats.importers.registry import FORMATS as VENDOR_FORMATS
from coopnode.shop.imports.models import ImportFormat, ReadContext, RowResult
from coopnode.shop.imports.table_sources import TableSource, UnknownColumnsError, UnreadableFileError, format_columns
from coopnode.shop.imports.unsupported_formats import reject_unsupported_table

# Most specific format first: many headers contain "sku" and "title".
FORMATS: dict[str, ImportFormat] = {
    import_format.name: import_format
    for import_format in (
        *VENDOR_FORMATS,
        *(ndjson.FORMAT, native_csv.STOCK_ONLY_FORMAT, native_csv.FORMAT),
    )
}
_NATIVE_FORMATS = (native_csv.STOCK_ONLY_FORMAT, native_csv.FORMAT)


class ImportFile(Struct, frozen=True):
    """An opened file: its format, its rows, which are not validated yet, and what its reader does not use."""

    format_name: str
    source: ImportSource
    rows: Iterator[RowResult]
    context: ReadContext
    """Complete after the last row."""
    mapping: ColumnMapping | None


def open_import_file(
    path: Path,
    *,
    format_name: str = "auto",
    currency: str = "EUR",
    country: str = "",
    lookup_mapping: MappingLookup = lambda _: None,
    propose: Callable[[TableSource], ColumnMapping | None] = lambda _: None,
) -> ImportFile:
    """Open the file at `path` for streaming. Raises UnreadableFileError.

    `format_name` is a key of `FORMATS`, or "auto" to detect it. `currency` is the default for prices without one, and
    the seller's `country` decides between US and imperial measures. A saved column mapping takes
    precedence over format detection. A table in no known format is read as `propose` maps it.
    """
    # An empty file cannot be detected, but is a valid empty catalog if NDJSON is requested explicitly.
    source = ndjson.NdjsonSource(path) if format_name == ndjson.FORMAT.name else _open_file(path, lookup_mapping)
    mapping = lookup_mapping(source.names) if format_name == "auto" and isinstance(source, TableSource) else None
    if mapping is None and format_name == "auto" and isinstance(source, TableSource):
        for candidate in FORMATS.values():
            candidate.reject_part(source)
        if not has_vendor_format(source):
            reject_unsupported_table(source.path, source.names)
            mapping = propose(source)
    context = ReadContext(currency, country)
    if mapping is not None and isinstance(source, TableSource):
        context = _apply_notes(source, context)
        name = native_csv.FORMAT.name
        rows = native_csv.read_mapped(source, mapping, context)
    else:
        import_format = _detect_format(source) if format_name == "auto" else _require_format(format_name, source)
        if import_format is native_csv.FORMAT and isinstance(source, TableSource):
            context = _apply_notes(source, context)
        name = import_format.name
        rows = import_format.read(source, context)
    return ImportFile(name, source, rows, context, mapping)


def _apply_notes(table: TableSource, context: ReadContext) -> ReadContext:
    """Take the currency and tax basis from the notes around a table, unless they contradict each other."""
    terms = {}
    if notes := list(table.find_outer_notes()):
        from coopnode.shop.imports.formats.layouts.adviser import read_note

        terms = {note: read_note(note, context.currency) for note in notes}
    currencies = {term.currency for term in terms.values()} - {""}
    bases = {term.tax_included for term in terms.values()} - {None}
    if len(currencies) > 1 or len(bases) > 1:
        return context
    return replace(
        context,
        currency=next(iter(currencies), context.currency),
        noted_currency="".join(currencies),
        tax_included=next(iter(bases), None),
        applied_notes=[note for note, term in terms.items() if term.currency or term.tax_included is not None],
    )


def open_table(path: Path, lookup_mapping: MappingLookup = lambda _: None) -> TableSource:
    """Open a file for column mapping. Raises UnreadableFileError if it is not a table."""
    source = _open_file(path, lookup_mapping)
    if not isinstance(source, TableSource):
        raise UnreadableFileError("{name} is not a table, so it has no columns to map.", name=path.name)
    return source


def has_vendor_format(table: TableSource) -> bool:
    """Return whether the table matches a known vendor export and so needs no column mapping."""
    return any(
        import_format.matches(table.names) for import_format in _table_formats() if import_format not in _NATIVE_FORMATS
    )


def _open_file(path: Path, lookup_mapping: MappingLookup) -> ImportSource:
    def is_known_header(columns: frozenset[str]) -> bool:
        # With the wrong delimiter each row is a single column, which no format has.
        return lookup_mapping(columns) is not None or (
            len(columns) > 1 and any(import_format.matches(columns) for import_format in _table_formats())
        )

    source = open_source(path, is_known_header)
    if isinstance(source, TableSource) and not is_known_header(source.names):
        from coopnode.shop.imports.formats.layouts.proposals import number_columns

        return number_columns(source)
    return source


def _table_formats() -> Iterator[ImportFormat]:
    return (import_format for import_format in FORMATS.values() if issubclass(TableSource, import_format.source_type))


def _detect_format(source: ImportSource) -> ImportFormat:
    for import_format in FORMATS.values():
        if isinstance(source, import_format.source_type) and import_format.matches(source.names):
            return import_format
    if isinstance(source, ArchiveSource):
        reject_multiple_files(source.path, [table.path for table in source.tables])
    if not isinstance(source, TableSource):
        candidates = [candidate for candidate in FORMATS.values() if isinstance(source, candidate.source_type)]
        supported = join_messages(candidate.description for candidate in candidates or FORMATS.values())
        raise UnreadableFileError(
            "{name} is not in a supported format. Supported formats: {supported}.",
            name=source.path.name,
            supported=supported,
        )
    raise UnknownColumnsError(
        "{name} has no recognized header row. Its first row is: {columns}. Map the columns (--map), or name "
        "them {required_fields}, price, quantity.",
        name=source.path.name,
        columns=format_columns(source),
        required_fields=", ".join(native_csv.REQUIRED_FIELDS),
    )


def _require_format(format_name: str, source: ImportSource) -> ImportFormat:
    import_format = FORMATS.get(format_name)
    if import_format is None:
        raise UnreadableFileError(
            "Unknown format '{format_name}'. Choose one of: auto, {formats}.",
            format_name=format_name,
            formats=", ".join(FORMATS),
        )
    if not isinstance(source, import_format.source_type) or not import_format.matches(source.names):
        columns = format_columns(source) if isinstance(source, TableSource) else ", ".join(sorted(source.names)[:12])
        raise UnreadableFileError(
            "{name} is not a valid {description}. Found columns: {columns}. Required: {required_fields}.",
            name=source.path.name,
            description=import_format.description,
            columns=columns,
            required_fields=", ".join(import_format.required_fields),
        )
    return import_format
