"""Import a file from start to finish. The command line, the import page and the API all use this.

The file is read here and sent to the node in batches. Nothing changes before every row has been read and every question
answered.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from coopnode import __version__
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.rpc import ResultT, RpcRequest
from coopnode.shop.imports import pipeline
from coopnode.shop.imports.pipeline import ImportOptions as ImportOptions
from coopnode.shop.imports.rpc_schemas import (
    AddImportRows,
    BeginImport,
    CommitImport,
    ContinueImport,
    ImportPreview,
    ImportReport,
    ImportSample,
    ImportStatus,
    PrepareImport,
    PreviewImport,
    UndoImport,
)

if TYPE_CHECKING:
    from coopnode.shop.imports.grid.corrections import CorrectedTable
    from coopnode.shop.imports.review import FileReading


class RpcExecutor(Protocol):
    """Runs an RPC operation on the node and waits for its result."""

    def __call__(self, request: RpcRequest[ResultT], /) -> ResultT: ...


@dataclass(slots=True)
class ImportOutcome:
    """What an import did, or would have done."""

    report: ImportReport = field(default_factory=ImportReport)
    preview: ImportPreview | None = None
    """None if invalid rows stopped the import."""
    questions: list[Message] = field(default_factory=list)
    """What the seller had to confirm."""
    samples: list[ImportSample] = field(default_factory=list)
    """Only for a dry run, or if there are questions."""
    status: ImportStatus | None = None
    """None if nothing was imported."""

    @property
    def is_imported(self) -> bool:
        """Whether the inventory now matches the file."""
        return self.status is not None

    @property
    def is_routine(self) -> bool:
        """Whether the import may go on if nobody is there to answer its questions."""
        return self.preview is not None and len(self.questions) == self.preview.routine_warning_count


def run_import(
    execute: RpcExecutor,
    data_dir: DataDirectory,
    file: Path,
    options: ImportOptions,
    confirm: Callable[[ImportOutcome], bool],
    on_rows: Callable[[int], None] = lambda _: None,
    *,
    is_remote: bool = False,
    table: CorrectedTable | None = None,
) -> ImportOutcome:
    """Import a file, all of it or nothing. The caller holds `pipeline.acquire_import_lock`.

    *confirm* is called if there are questions, and returns whether to go on. *on_rows* is told how many more rows have
    been read. If the node *is_remote*, in another process, reading goes on while it stores a batch. *table* is the
    file as the seller has seen and corrected it in the grid.

    Raises:
        UnreadableFileError: The file as a whole cannot be read.
        NodeError: The node rejected the import, or the file changed while it was being read.
    """
    fingerprint = _compute_fingerprint(data_dir, file, options)
    started = execute(BeginImport(b"" if options.dry_run or table else fingerprint))
    if started.report is not None:
        return ImportOutcome(started.report, started.preview, status=execute(ContinueImport()))
    from coopnode.shop.imports.review import FileReading

    try:
        outcome = ImportOutcome()
        reading = FileReading(data_dir, file, options, started.country, outcome.report, started.now_ms, table)
        _preview(execute, reading, outcome, options, on_rows, is_remote)
        if fingerprint != _compute_fingerprint(data_dir, file, options):
            raise NodeError("The file changed while it was being read. Try again when it is complete.")
        has_rows = outcome.report.imported or (outcome.preview is not None and outcome.preview.withdrawn)
        if outcome.preview and has_rows and not options.dry_run and (not outcome.questions or confirm(outcome)):
            reading.remember_layout()
            name = "".join(filter(str.isprintable, file.name))
            while not execute(PrepareImport(outcome.preview.plan_id)).is_ready:
                pass
            status = execute(CommitImport(outcome.preview.plan_id, name, outcome.report, b"" if table else fingerprint))
            outcome.status = _wait_until_applied(execute, status)
            return outcome
    except Exception:
        # Preserve the original error. A leftover draft is discarded by the next start or import.
        with suppress(Exception):
            execute(BeginImport())
        raise
    execute(BeginImport())
    return outcome


def undo_import(execute: RpcExecutor, imported_at_ms: int | None = None) -> ImportStatus:
    """Reverse the last import; see `UndoImport`. The caller holds `pipeline.acquire_import_lock`."""
    return _wait_until_applied(execute, execute(UndoImport(imported_at_ms)))


def _preview(
    execute: RpcExecutor,
    reading: FileReading,
    outcome: ImportOutcome,
    options: ImportOptions,
    on_rows: Callable[[int], None],
    is_remote: bool,
) -> None:
    """Send the file's rows to the node, and add what they would change to `outcome`."""
    report = outcome.report
    row_count = 0
    # An invalid row may be one of the products that seem to be missing.
    can_skip = options.keep_going and not options.is_complete
    with ThreadPoolExecutor(1) as sender:
        wait_until_stored: Callable[[], object] = object
        for batch in pipeline.batch_records(reading.records):
            wait_until_stored()
            if can_skip or not report.invalid:  # otherwise keep reading only to report all errors at once
                if is_remote:
                    wait_until_stored = sender.submit(execute, AddImportRows(batch)).result
                else:
                    execute(AddImportRows(batch))
            on_rows(report.imported + report.invalid + report.skipped - row_count)
            row_count = report.imported + report.invalid + report.skipped
        wait_until_stored()
    outcome.questions = reading.ask()
    if can_skip or not report.invalid:
        is_complete = options.is_complete and report.imported > 0
        outcome.preview = execute(PreviewImport(reading.format_name, is_complete))
        outcome.questions += outcome.preview.warnings
    if outcome.questions or options.dry_run:
        outcome.samples = reading.build_samples()


def _wait_until_applied(execute: RpcExecutor, status: ImportStatus) -> ImportStatus:
    try:
        while status.remaining_batches:
            status = execute(ContinueImport())
    except NodeError as error:
        raise NodeError(
            "The import was accepted but interrupted, and will be completed automatically. {reason}",
            reason=error.message,
        ) from error
    return status


def _compute_fingerprint(data_dir: DataDirectory, file: Path, options: ImportOptions) -> bytes:
    """Hash the file and everything that affects how it is read."""
    digest = hashlib.sha256(repr((__version__, file.suffix, options)).encode(errors="replace"))
    for path in (file, file.with_name(file.name + pipeline.SIDECAR_SUFFIX), data_dir.columns, data_dir.config):
        try:
            with path.open("rb") as stream:
                digest.update(hashlib.file_digest(stream, "sha256").digest())
        except OSError:  # the reader reports it, unless the file is optional
            digest.update(b"-")
    return digest.digest()
