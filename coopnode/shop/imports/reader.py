"""Read a seller's inventory file in any supported format.

Each row yields one `ImportedListing`, `WithdrawnRow`, `BadRow` or `SkippedRow`; rows that only add an image or
another location are merged into the preceding listing. Results are validated and ready to publish, but nothing is
written here. Modules add formats as `import_formats` providers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

from msgspec import Struct, structs

from coopnode.common.errors import ParseError
from coopnode.common.i18n import join_messages
from coopnode.shop.imports.archives import ArchiveSource
from coopnode.shop.imports.column_mapping import ColumnMapping, validate_mapping
from coopnode.shop.imports.column_names import read_note
from coopnode.shop.imports.column_suggestions import number_columns
from coopnode.shop.imports.file_type import ImportSource, open_source, reject_multiple_files
from coopnode.shop.imports.formats import native_csv, ndjson
from coopnode.shop.imports.formats.importers.registry import FORMATS as VENDOR_FORMATS
from coopnode.shop.imports.grid.corrections import CorrectedTable, apply_recipe
from coopnode.shop.imports.grid.recipes import KeepDuplicates, Recipe, RecipeBook, SkipRepeats
from coopnode.shop.imports.grid.shapes import find_saved_table
from coopnode.shop.imports.models import ImportFormat, ReadContext, RowResult
from coopnode.shop.imports.shared_skus import separate_products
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
_NO_RECIPES = RecipeBook()
_TAX_INCLUDED = {"gross": True, "net": False}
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
    recipes: RecipeBook = _NO_RECIPES,
    propose: Callable[[TableSource], Recipe | None] = lambda _: None,
) -> ImportFile:
    """Open the file at `path` for streaming. Raises UnreadableFileError.

    `format_name` is a key of `FORMATS`, or "auto" to detect it. `currency` is the default for prices without one, and
    the seller's `country` decides between US and imperial measures. A saved recipe takes
    precedence over format detection. A table in no known format is read as `propose` maps it.
    """
    # An empty file cannot be detected, but is a valid empty catalog if NDJSON is requested explicitly.
    source = ndjson.NdjsonSource(path) if format_name == ndjson.FORMAT.name else open_file(path, recipes)
    context = ReadContext(currency, country)
    if isinstance(source, TableSource):
        recipe = recipes.find(source.columns)
        if recipe is None and format_name == "auto":
            reject_other_tables(source)
            recipe = None if has_vendor_format(source) else propose(source)
        if recipe and (format_name == "auto" or recipe.uses_format):
            return read_corrected(apply_recipe(source, recipe), context, format_name)
    return _read_format(source, context, format_name)


def read_corrected(table: CorrectedTable, context: ReadContext, format_name: str = "auto") -> ImportFile:
    """Read a table as its recipe says. Raises UnreadableFileError, also if the recipe lacks a field."""
    recipe = table.recipe
    context = replace(
        context,
        currency=recipe.settings.get("currency", context.currency),
        chosen_currency=recipe.settings.get("currency", ""),
        chosen_tax_included=_TAX_INCLUDED.get(recipe.settings.get("tax", "")),
        chosen_unit=recipe.settings.get("unit", ""),
        has_skus=recipe.uses_format or "sku" in recipe.fields.values(),
        keeps_fractions=recipe.settings.get("fractions") == "keep",
        keeps_duplicates=KeepDuplicates() in recipe.steps,
        skips_repeats=SkipRepeats() in recipe.steps,
    )
    if not context.keeps_duplicates:
        return _read_fields(table, context, format_name)
    context = replace(context, shared_skus=dict(recipe.shared_skus))
    lookahead = _read_fields(table, deepcopy(context), format_name)
    file = _read_fields(table, context, format_name)
    return structs.replace(file, rows=separate_products(file.rows, lookahead.rows, file.context))


def _read_fields(table: CorrectedTable, context: ReadContext, format_name: str) -> ImportFile:
    recipe = table.recipe
    if recipe.uses_format:
        return _read_format(table, context, format_name)
    try:
        validate_mapping(recipe.fields)
    except ParseError as error:
        raise UnknownColumnsError("{reason:sentence}", reason=error) from error
    context = apply_notes(table, context)
    rows = native_csv.read_mapped(table, recipe.fields, context)
    return ImportFile(native_csv.FORMAT.name, table, rows, context, recipe.fields)


def reject_other_tables(table: TableSource) -> None:
    """Raise UnreadableFileError for a known export that is no product list, or only a part of one."""
    for candidate in FORMATS.values():
        candidate.reject_part(table)
    if not has_vendor_format(table):
        reject_unsupported_table(table.path, table.names)


def _read_format(source: ImportSource, context: ReadContext, format_name: str) -> ImportFile:
    import_format = _detect_format(source) if format_name == "auto" else _require_format(format_name, source)
    if import_format is native_csv.FORMAT and isinstance(source, TableSource):
        context = apply_notes(source, context)
    return ImportFile(import_format.name, source, import_format.read(source, context), context, None)


def apply_notes(table: TableSource, context: ReadContext) -> ReadContext:
    """Take the currency and tax basis from the notes around a table, unless they contradict each other."""
    terms = {note: read_note(note, context.currency) for note in table.find_outer_notes()}
    currencies = {term.currency for term in terms.values()} - {""}
    bases = {term.tax_included for term in terms.values()} - {None}
    if context.chosen_currency:
        currencies.clear()
    if context.chosen_tax_included is not None:
        bases.clear()
    if len(currencies) > 1 or len(bases) > 1:
        return context
    return replace(
        context,
        currency=next(iter(currencies), context.currency),
        noted_currency="".join(currencies),
        tax_included=next(iter(bases), None),
        applied_notes=[
            note for note, term in terms.items() if term.currency in currencies or term.tax_included in bases
        ],
    )


def open_table(path: Path, recipes: RecipeBook = _NO_RECIPES) -> TableSource:
    """Open a file for column mapping. Raises UnreadableFileError if it is not a table."""
    source = open_file(path, recipes)
    if not isinstance(source, TableSource):
        raise UnreadableFileError("{name} is not a table, so it has no columns to map.", name=path.name)
    return source


def has_vendor_format(table: TableSource) -> bool:
    """Return whether the table matches a known vendor export and so needs no column mapping."""
    return any(
        import_format.matches(table.names) for import_format in _table_formats() if import_format not in _NATIVE_FORMATS
    )


def open_file(path: Path, recipes: RecipeBook) -> ImportSource:
    """Open a file of any type, and find the header if it is a table. Raises UnreadableFileError."""

    def is_known_header(columns: frozenset[str]) -> bool:
        # With the wrong delimiter each row is a single column, which no format has.
        return recipes.find(columns) is not None or (
            len(columns) > 1 and any(import_format.matches(columns) for import_format in _table_formats())
        )

    source = open_source(path, is_known_header)
    if isinstance(source, TableSource) and (saved := find_saved_table(source, recipes)):
        return saved
    if isinstance(source, TableSource) and not is_known_header(source.names):
        table = number_columns(source)
        return table if recipes.find(table.columns) else table.widen()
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
        "{name} has no recognized header row. Its first row is: {columns}. Map the columns (--map), upload the "
        "file on the import page, or name them {required_fields}, price, quantity.",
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
