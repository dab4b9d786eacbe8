"""Read inventory files without a node."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from coopnode.shop.imports.column_mapping import ColumnMapping
from coopnode.shop.imports.grid.recipes import Recipe, RecipeBook
from coopnode.shop.imports.models import RowResult
from coopnode.shop.imports.patches import encode_rows
from coopnode.shop.imports.reader import open_import_file


def read_listings(
    path: Path,
    *,
    format_name: str = "auto",
    currency: str = "EUR",
    mapping: ColumnMapping | None = None,
    updated_at_ms: int = 0,
) -> Iterator[RowResult]:
    """Stream the validated rows of a file; see `open_import_file`. `updated_at_ms` is the timestamp for stock records.

    Raises UnreadableFileError immediately, before iteration starts.
    """
    file = open_import_file(
        path,
        format_name=format_name,
        currency=currency,
        recipes=RecipeBook(override=Recipe(mapping) if mapping else None),
    )
    return (row for row, _ in encode_rows(file.rows, updated_at_ms))
