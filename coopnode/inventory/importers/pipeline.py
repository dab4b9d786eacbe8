"""Import pipeline: turn an inventory file into batches of records and a report.

Only one batch is in memory at a time. Nothing is published here.
"""

from __future__ import annotations

import json
import tomllib
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from coopnode.common.data_dir import DataDirectory, DirectoryLock, write_durably
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.inventory.rpc_schemas import MAX_REPORTED_BAD_ROWS as MAX_REPORTED_BAD_ROWS
from coopnode.inventory.rpc_schemas import ImportReport as ImportReport

if TYPE_CHECKING:
    from coopnode.inventory.importers import models
    from coopnode.inventory.importers.column_mapping import ColumnMapping, MappingLookup

BATCH_RECORDS = 4_000
BATCH_BYTES = 4 * 1024 * 1024
MAX_UNREAD_COLUMNS = 200
MAX_SAVED_MAPPINGS = 200
"""The number of column mappings that are remembered. Beyond it, the oldest are discarded."""
SIDECAR_SUFFIX = ".columns.toml"
"""The suffix of a sidecar file with the column mapping for the file next to it."""
EncodedRecord = tuple[str, bytes, bytes]


class FileReading:
    """One pass over an inventory file: first read `records`, then call `ask`."""

    def __init__(
        self,
        data_dir: DataDirectory,
        file: Path,
        format_name: str,
        context: models.ReadContext,
        report: ImportReport,
        now_ms: int,
    ) -> None:
        """Open the file. Every row that is read is counted in `report`. Raises UnreadableFileError."""
        from coopnode.inventory.importers import price_tiers, reader

        self._file = reader.open_import_file(
            file,
            format_name=format_name,
            currency=context.currency,
            country=context.country,
            lookup_mapping=load_column_mappings(data_dir, file),
        )
        self._currency, self._report, self._expired = context.currency, report, list[Message]()
        today = datetime.fromtimestamp(now_ms / 1_000, UTC).date()
        self.format_name = self._file.format_name
        self.records = iter_valid_records(
            price_tiers.watch_expired_prices(self._file.rows, today, self._expired), report, now_ms
        )

    def ask(self, ignored_columns: Iterable[str] = ()) -> list[Message]:
        """Add the unread columns to the report, and return what the seller must confirm about the file."""
        from coopnode.inventory.importers import unread_columns

        unread = {column.name: column for column in self._file.find_unread() if column.name}
        self._report.unread_columns = list(unread)[:MAX_UNREAD_COLUMNS]
        ignored = {name.casefold() for name in ignored_columns}
        columns = [column for name, column in unread.items() if name.casefold() not in ignored]
        return [
            *unread_columns.ask_about_columns(self._file.source, columns, self._currency),
            *self._file.find_doubts(),
            *self._expired,
        ]


def iter_valid_records(
    rows: Iterable[models.RowResult], report: ImportReport, updated_at_ms: int
) -> Iterator[EncodedRecord]:
    """Validate rows and yield their draft records, counting every row in `report`."""
    from coopnode.inventory.importers import models, patches

    for row, records in patches.encode_rows(rows, updated_at_ms):
        if isinstance(row, models.ImportedListing):
            report.imported += 1
        elif isinstance(row, models.BadRow):
            report.add_bad_row(row.describe())
        else:
            report.skipped += 1
        yield from records


def detect_lossy_format(file: Path, format_name: str = "auto", lookup_mapping: MappingLookup = lambda _: None) -> str:
    """Return the name of the file's format if coopnode's own export to that format omits fields, otherwise ""."""
    with file.open("rb") as stream:
        if stream.read(2) in (b"PK", b"\xd0\xcf"):
            return ""  # we never export spreadsheets, and opening one is slow
    from coopnode.inventory.importers import reader

    name = reader.detect_format_name(file, format_name=format_name, lookup_mapping=lookup_mapping)
    return name if name in ("google", "dfc", "ubl") else ""


def batch_records(records: Iterable[EncodedRecord]) -> Iterator[list[EncodedRecord]]:
    """Group imported catalog records into batches limited by count and size."""
    batch: list[EncodedRecord] = []
    size = 0
    for record in records:
        batch.append(record)
        size += len(record[1]) + len(record[2])
        if len(batch) >= BATCH_RECORDS or size >= BATCH_BYTES:
            yield batch
            batch, size = [], 0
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
    from coopnode.inventory.importers.column_mapping import validate_mapping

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
