"""Suggest a column mapping for an unrecognized table. It takes effect only after the user confirms it."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from msgspec import Struct

from coopnode.common.errors import ParseError
from coopnode.shop.imports.column_mapping import (
    IGNORED,
    SIZE_PRICE_FIELD,
    ColumnMapping,
    MappingReason,
    find_amount_column,
    get_native_mapping,
    sample_columns,
    validate_mapping,
)
from coopnode.shop.imports.formats import native_csv
from coopnode.shop.imports.table_sources import TableSource

_MAX_EXAMPLES = 3


class ColumnSuggestion(Struct, frozen=True):
    """A column's original name, its suggested field, the reason and sample values."""

    name: str
    field: str
    reason: MappingReason
    examples: tuple[str, ...]


def suggest_mapping(table: TableSource, mapping: ColumnMapping | None = None) -> list[ColumnSuggestion]:
    """Return the suggested listing field, the reason and sample values for each column of a table.

    If the user has already chosen a `mapping`, its fields are returned instead of suggestions.
    """
    cells = sample_columns(table)
    if mapping is None:
        from coopnode.shop.imports.formats.layouts.proposals import assign_fields

        assignments = assign_fields(table, cells)
    else:
        assignments = {
            index: (mapping[header], MappingReason.USER_CHOICE)
            for index, header in enumerate(table.columns)
            if mapping.get(header)
        }
    columns = []
    for index, name in enumerate(table.header):
        field, reason = assignments.get(
            index, (IGNORED, MappingReason.UNKNOWN if mapping is None else MappingReason.USER_CHOICE)
        )
        examples = tuple(list(dict.fromkeys(filter(None, cells[index])))[:_MAX_EXAMPLES])
        columns.append(ColumnSuggestion(name, field, reason, examples))
    return columns


def propose_mapping(table: TableSource, ignored: Collection[str] = ()) -> ColumnMapping | None:
    """Return the mapping to preview a table with, or None if it needs none or the seller has to choose."""
    own = get_native_mapping(table)
    is_native = native_csv.matches_format(table.names)
    is_clear = "quantity" in own or find_amount_column(table.header, dict(enumerate(own.values()))) is None
    if is_native and is_clear and all(field or column in ignored for column, field in own.items()):
        return None
    mapping = {
        column: own[column] if column in ignored else suggestion.field
        for column, suggestion in zip(table.columns, suggest_mapping(table), strict=True)
    }
    if is_native and is_clear and mapping == own:
        return None
    with suppress(ParseError):
        validate_mapping(mapping)
        return (
            mapping if is_native or not {"price", SIZE_PRICE_FIELD, "quantity"}.isdisjoint(mapping.values()) else None
        )
    return None
