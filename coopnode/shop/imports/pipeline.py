"""Import pipeline: turn an inventory file into batches of records and a report.

Only one batch is in memory at a time. Nothing is published here.
"""

from __future__ import annotations

import tomllib
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.shop.imports.rpc_schemas import MAX_REPORTED_BAD_ROWS as MAX_REPORTED_BAD_ROWS
from coopnode.shop.imports.rpc_schemas import ImportReport as ImportReport

if TYPE_CHECKING:
    from coopnode.shop.imports import models
    from coopnode.shop.imports.grid.recipes import RecipeBook

BATCH_RECORDS = 4_000
BATCH_BYTES = 4 * 1024 * 1024
SIDECAR_SUFFIX = ".columns.toml"
"""The suffix of a sidecar file with the column mapping for the file next to it."""
EncodedRecord = tuple[str, bytes, bytes]


class ImportOptions(Struct, frozen=True):
    """How to import a file."""

    currency: str
    """For prices without one."""
    format_name: str = "auto"
    keep_going: bool = False
    """Import the valid rows even if some are invalid."""
    is_complete: bool = False
    """The file is the complete range: withdraw the products that it lacks."""
    dry_run: bool = False
    ignored_columns: tuple[str, ...] = ()
    """Unread columns not to ask about."""
    allow_free: bool = False
    """A price of 0 means free of charge, instead of no price."""
    is_currency_stated: bool = False
    """`currency` was given for this file, so a recipe must not override it unasked."""
    has_grid: bool = False
    """A question opens the grid, so the import may propose sizes that the seller can correct there."""


def iter_valid_records(
    rows: Iterable[models.RowResult],
    report: ImportReport,
    updated_at_ms: int,
    context: models.ReadContext | None = None,
) -> Iterator[EncodedRecord]:
    """Validate rows and yield their draft records, counting every row in `report`."""
    from coopnode.shop.imports import models, patches

    for row, records in patches.encode_rows(rows, updated_at_ms, context):
        if isinstance(row, models.ImportedListing):
            report.imported += 1
        elif isinstance(row, models.BadRow):
            report.add_bad_row(row.describe())
        else:
            report.skipped += not isinstance(row, models.ReplacedSku)
            if context:
                context.report_remark(row.cause, row.row)
        yield from records


def batch_records(records: Iterable[EncodedRecord]) -> Iterator[list[EncodedRecord]]:
    """Group imported catalog records into batches limited by count and size."""
    batch: list[EncodedRecord] = []
    size = 0
    for record in records:
        batch.append(record)
        size += len(record[1]) + len(record[2])
        if len(batch) >= BATCH_RECORDS or size >= BATCH_BYTES:
            yield batch
            batch = []
            size = 0
    if batch:
        yield batch


class ImportInProgressError(NodeError):
    """Another import is running; a node can stage only one at a time."""


def acquire_import_lock(data_dir: DataDirectory) -> DirectoryLock:
    """Take the lock that prevents concurrent imports. Raises ImportInProgressError if it is held."""
    try:
        return DirectoryLock(data_dir.path / "import.lock")
    except NodeError as error:
        if isinstance(error.__cause__, BlockingIOError):
            raise ImportInProgressError("Another import is in progress. Wait until it has finished.") from error
        raise


def load_recipes(data_dir: DataDirectory, file: Path) -> RecipeBook:
    """Return the saved recipes, which a TOML file next to `file` overrides. Raises InvalidInputError."""
    from coopnode.shop.imports.grid.recipes import PRODUCTS, Recipe, RecipeBook

    sidecar = _read_sidecar(file.with_name(file.name + SIDECAR_SUFFIX))
    return RecipeBook.load(data_dir.columns, PRODUCTS, Recipe(sidecar) if sidecar else None)


def _read_sidecar(path: Path) -> Mapping[str, str]:
    from coopnode.common.errors import ParseError
    from coopnode.shop.imports.column_mapping import validate_mapping

    try:
        data = tomllib.loads(path.read_text("utf-8"))
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, RecursionError) as error:
        raise InvalidInputError("Cannot read {name}: {reason}.", name=path.name, reason=error) from error
    mapping = {" ".join(str(column).split()).casefold(): str(field) for column, field in data.items()}
    try:
        validate_mapping(mapping)
    except ParseError as error:
        raise InvalidInputError("{name}: {reason}.", name=path.name, reason=error) from error
    return mapping
