"""Import pipeline: turn an inventory file into batches of records and a report.

Only one batch is in memory at a time. Nothing is published here.
"""

from __future__ import annotations

import json
import tomllib
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from coopnode.common.data_dir import DataDirectory, DirectoryLock, write_durably
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.shop.imports.rpc_schemas import MAX_REPORTED_BAD_ROWS as MAX_REPORTED_BAD_ROWS
from coopnode.shop.imports.rpc_schemas import ImportReport as ImportReport

if TYPE_CHECKING:
    from coopnode.shop.imports import models
    from coopnode.shop.imports.column_mapping import ColumnMapping, MappingLookup

BATCH_RECORDS = 4_000
BATCH_BYTES = 4 * 1024 * 1024
MAX_SAVED_MAPPINGS = 200
"""The number of column mappings that are remembered. Beyond it, the oldest are discarded."""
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


# Column mappings


def load_column_mappings(data_dir: DataDirectory, file: Path | None = None) -> MappingLookup:
    """Return a function that looks up which table column holds which listing field.

    It tries a TOML file next to `file`, then the saved mappings. Raises InvalidInputError if the TOML file is invalid.
    """
    sidecar = {} if file is None else _read_sidecar(file.with_name(file.name + SIDECAR_SUFFIX))
    saved = {frozenset(saved_mapping): saved_mapping for saved_mapping in _read_saved_mappings(data_dir)}

    def lookup(columns: frozenset[str]) -> ColumnMapping | None:
        return sidecar if sidecar and set(sidecar) <= columns else saved.get(columns)

    return lookup


def save_column_mapping(data_dir: DataDirectory, columns: Iterable[str], mapping: ColumnMapping) -> None:
    """Save a column mapping for future files with the same header."""
    full_mapping = {column: mapping.get(column, "") for column in columns}
    others = [
        saved_mapping for saved_mapping in _read_saved_mappings(data_dir) if saved_mapping.keys() != full_mapping.keys()
    ]
    text = json.dumps([*others, full_mapping][-MAX_SAVED_MAPPINGS:], ensure_ascii=False, indent=1)
    write_durably(data_dir.columns, text.encode())


def _read_saved_mappings(data_dir: DataDirectory) -> list[dict[str, str]]:
    try:
        entries = json.loads(data_dir.columns.read_bytes())
        return [{str(column): str(field) for column, field in entry.items()} for entry in entries]
    except (OSError, ValueError, TypeError, AttributeError):
        return []  # missing or corrupt: the seller is asked again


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
