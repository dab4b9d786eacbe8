"""Column mapping for `coopnode stock import FILE --map`."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from coopnode.cli import output
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.inventory.importers import pipeline as import_pipeline

if TYPE_CHECKING:
    from coopnode.inventory.importers.column_mapping import ColumnMapping, ColumnSuggestion
    from coopnode.inventory.importers.tables import TableSource


def choose_column_mapping(data_dir: DataDirectory, file: Path, changes: Sequence[str], *, interactive: bool) -> None:
    """Determine and save the column mapping of `file`, applying `changes` such as "VK=price".

    Raises InvalidInputError for an invalid mapping, and an error if the file is unreadable.
    """
    from coopnode.inventory.importers import column_mapping
    from coopnode.inventory.importers.reader import has_vendor_format, open_table

    saved_mapping = import_pipeline.load_column_mappings(data_dir, file)
    table = open_table(file, saved_mapping)
    if not changes and saved_mapping(table.names) is None and has_vendor_format(table):
        output.print_note(f"{file.name} has a known format and needs no mapping. To override it, use --column.")
        return
    if file.with_name(sidecar := file.name + import_pipeline.SIDECAR_SUFFIX).exists():
        raise InvalidInputError("The columns are mapped by {name}. Edit or remove that file.", name=sidecar)
    suggestions = column_mapping.suggest_mapping(table, saved_mapping(table.names))
    mapping = {column: suggestion.field for column, suggestion in zip(table.columns, suggestions, strict=True)}
    for change in changes:
        _apply_change(mapping, change)
    while interactive:
        _print_mapping(table, suggestions, mapping)
        reply = click.prompt("Press Enter to accept, or change a column (VK=price)", default="", show_default=False)
        try:
            if not reply.strip():
                column_mapping.validate_mapping(mapping)
                break
            _apply_change(mapping, reply)
        except (ParseError, InvalidInputError) as error:
            output.print_note(str(error))
    try:
        column_mapping.validate_mapping(mapping)
    except ParseError as error:
        raise InvalidInputError("{name}: {reason}.", name=file.name, reason=error) from error
    import_pipeline.save_column_mapping(data_dir, table.columns, mapping)


def _apply_change(mapping: dict[str, str], change: str) -> None:
    """Apply one column mapping, such as "VK=price" (column=field). The field's previous column is then ignored."""
    from coopnode.inventory.importers.column_mapping import FIELD_LABELS, IGNORED, REPEATABLE_FIELDS, UNDECIDED

    name, equals, field = change.rpartition("=")
    column, field = " ".join(name.split()).casefold(), "_".join(field.casefold().split())
    if not equals or column not in mapping:
        raise InvalidInputError(
            "'{change}' does not name a column: use COLUMN=FIELD, such as VK=price.", change=change[:60]
        )
    if field and field not in FIELD_LABELS:
        raise InvalidInputError(
            "'{field}' is not a valid field. Use one of {choices}, or leave it empty to skip the column.",
            field=field[:40],
            choices=", ".join(FIELD_LABELS),
        )
    if field not in REPEATABLE_FIELDS:
        for other, other_field in mapping.items():
            if other_field.removesuffix(UNDECIDED) == field:
                mapping[other] = IGNORED
    mapping[column] = field


def _print_mapping(table: TableSource, suggestions: Iterable[ColumnSuggestion], mapping: ColumnMapping) -> None:
    rows = [
        (
            suggestion.name,
            mapping[column] or "-",
            suggestion.reason if mapping[column] == suggestion.field else suggestion.reason.USER_CHOICE,
            ", ".join(example[:30] for example in suggestion.examples),
        )
        for column, suggestion in zip(table.columns, suggestions, strict=True)
    ]
    output.print_table(("column", "field", "reason", "example"), rows)
