"""The `coopnode stock import` command.

The file is read here and sent to the node in batches, so memory use is constant. The node collects the rows in a draft
and publishes all of them or none.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from contextlib import suppress
from getpass import getuser
from pathlib import Path
from typing import TYPE_CHECKING

import click
from msgspec.structs import asdict

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.cli.option_types import CURRENCY
from coopnode.cli.rpc_client import RpcClient
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.inventory.importers import pipeline as import_pipeline
from coopnode.inventory.importers.pipeline import EncodedRecord, ImportReport
from coopnode.inventory.rpc_schemas import (
    AddImportRows,
    BeginImport,
    FinishImport,
    ImportPreview,
    ImportPublished,
    KeepUneditedRecords,
    ListingChange,
    PreviewImport,
)

if TYPE_CHECKING:
    from coopnode.inventory.importers.column_mapping import MappingLookup

_PROGRESS_ROWS = 100


@click.command("import")
@click.argument("file", type=click.Path(path_type=Path, readable=False))
@click.option(
    "--format", "format_name", default="auto", show_default=True, help="File format. Default: detected from the file."
)
@click.option("--map", "interactive", is_flag=True, help="Review and correct the column mapping interactively.")
@click.option("--column", "changes", multiple=True, metavar="NAME=FIELD", help="Map a column to a field: VK=price.")
@click.option("--currency", type=CURRENCY, help="Currency for prices without one. Default: the configured currency.")
@click.option("--keep-going", is_flag=True, help="Import the valid rows even if some are invalid.")
@click.option("--dry-run", is_flag=True, help="Show what would change for each product, without changing it.")
@json_option
@with_examples("coopnode stock import stock.csv", "coopnode stock import till.csv --map --dry-run")
@pass_state
def import_inventory(
    state: CliContext,
    file: Path,
    format_name: str,
    currency: str | None,
    changes: tuple[str, ...],
    *,
    interactive: bool,
    keep_going: bool,
    dry_run: bool,
    as_json: bool,
) -> None:
    """Import products from a file, adding or updating by SKU.

    Products not in the file are unchanged. If any row is invalid, nothing is imported unless you use --keep-going. Each
    invalid row is reported with the reason.

    The column mapping is saved for future files with the same header.
    """
    from coopnode.cli.commands import inventory_columns
    from coopnode.common import config

    state.data_dir.check_exists()
    _check_readable(file)
    currency_code = currency or config.load_config(state.data_dir.config).currency
    if not re.fullmatch("[A-Z]{3}", currency_code):
        raise InvalidInputError("'{currency}' is not a currency code such as EUR.", currency=currency_code[:40])
    with import_pipeline.acquire_import_lock(state.data_dir), state.open_client() as client:
        if interactive or changes:
            inventory_columns.choose_column_mapping(state.data_dir, file, changes, interactive=interactive)
        report, result = import_file(
            client,
            file,
            format_name=format_name,
            currency=currency_code,
            keep_going=keep_going,
            dry_run=dry_run,
            lookup_mapping=import_pipeline.load_column_mappings(state.data_dir, file),
        )
    _print_report(report, result, as_json=as_json, dry_run=dry_run, keep_going=keep_going)


def _check_readable(file: Path) -> None:
    """Raise InvalidInputError if the file is not readable, as is common for service accounts."""
    try:
        file.open("rb").close()
    except PermissionError as error:
        raise InvalidInputError(
            "The account '{user}' cannot read {file}. Copy it to a readable location such as /tmp, or "
            "import it in the browser: `coopnode login`.",
            user=getuser(),
            file=file,
        ) from error
    except OSError:
        pass  # the importer reports other errors


def import_file(
    client: RpcClient,
    file: Path,
    *,
    format_name: str = "auto",
    currency: str = "EUR",
    keep_going: bool = False,
    dry_run: bool = False,
    lookup_mapping: MappingLookup = lambda _: None,
) -> tuple[ImportReport, ImportPreview | ImportPublished | None]:
    """Import a product file. Return the report on its rows and the node's import result.

    The result is None if nothing was imported. For a dry run it describes what would change.
    """
    report = ImportReport()
    client.execute(BeginImport())
    try:
        for batch in import_pipeline.batch_records(_iter_records(file, format_name, currency, report, lookup_mapping)):
            # After an invalid row, keep reading only to report all errors at once.
            if keep_going or not report.invalid:
                client.execute(AddImportRows(batch))
        result = None
        lossy_format = import_pipeline.detect_lossy_format(file, format_name, lookup_mapping)
        if lossy_format:
            client.execute(KeepUneditedRecords(lossy_format))
        if dry_run:
            result = client.execute(PreviewImport())
        elif report.imported and (keep_going or not report.invalid):
            with output.show_progress("publishing", None):
                return report, client.execute(FinishImport())
    except BaseException:
        # Preserve the original error. A leftover draft is discarded by the next start or import.
        with suppress(Exception):
            client.execute(BeginImport())
        raise
    client.execute(BeginImport())
    return report, result


def _iter_records(
    file: Path, format_name: str, currency: str, report: ImportReport, lookup_mapping: MappingLookup
) -> Iterator[EncodedRecord]:
    """Yield the encoded catalog records for all valid rows of an import file, while showing progress."""
    from coopnode.inventory.importers.reader import estimate_row_count

    rows = 0

    def on_row() -> None:
        nonlocal rows
        rows += 1
        if rows % _PROGRESS_ROWS == 0:
            progress_bar.advance(_PROGRESS_ROWS)

    records = import_pipeline.read_records(
        file, format_name, currency, report, time.time_ns() // 1_000_000, on_row, lookup_mapping
    )
    with output.show_progress(file.name, estimate_row_count(file)) as progress_bar:
        yield from records


def _print_report(
    report: ImportReport,
    result: ImportPreview | ImportPublished | None,
    *,
    as_json: bool,
    dry_run: bool,
    keep_going: bool,
) -> None:
    stopped = report.invalid > 0 and not keep_going
    imported = not stopped and not dry_run and report.imported > 0
    if as_json:
        counts = {"listing_count": report.imported, "skipped": report.skipped, "invalid": report.invalid}
        details = {} if result is None else asdict(result)
        output.print_json({**counts, "bad_rows": report.bad_rows, "imported": imported, **details})
    for message in report.bad_rows:
        output.print_note(str(message))
    if report.invalid > len(report.bad_rows):
        output.print_note(f"... and {output.pluralize(report.invalid - len(report.bad_rows), 'more invalid row')}.")
    if isinstance(result, ImportPreview) and not as_json:
        _print_dry_run(result)
    if stopped:
        raise NodeError(
            "{invalid_rows}: nothing was changed. Fix them, or import the other {products} with --keep-going.",
            invalid_rows=output.pluralize(report.invalid, "invalid row"),
            products=output.pluralize(report.imported, "product"),
        )
    if not as_json:
        verb = "would be imported" if dry_run else "imported"
        extra = f", {output.pluralize(report.skipped, 'row')} skipped by rule" if report.skipped else ""
        extra += f", {output.pluralize(report.invalid, 'invalid row')} skipped" if report.invalid else ""
        output.print_line(f"{output.pluralize(report.imported, 'product')} {verb}{extra}.")
        if result is not None and result.unknown_skus:
            output.print_note(
                f"{output.pluralize(result.unknown_skus, 'quantity', 'quantities')} skipped: unknown SKU."
            )
        if isinstance(result, ImportPublished):
            output.print_publication_status(result.publication)


_CHANGE_LABELS = {"new": "new", "changed": "changed", "missing": "not in the file"}


def _print_dry_run(preview: ImportPreview) -> None:
    """Print the product changes that the import would make, and their totals."""
    print_differences(preview.differences)
    output.print_line(
        f"{preview.new:,} new, {preview.changed:,} changed, {preview.missing:,} not in the file, "
        f"{preview.unchanged:,} unchanged. Products not in the file are kept."
    )


def print_differences(differences: list[ListingChange]) -> None:
    """Print new, changed and missing products with their old and new prices and quantities."""
    rows = [
        (
            _CHANGE_LABELS[change.kind],
            change.sku,
            change.title,
            _format_change(change, *(price.text if price else None for price in (change.price_before, change.price))),
            _format_change(change, change.quantity_before, change.quantity),
            ", ".join(name for name in change.fields if name not in ("price_minor", "currency")),
        )
        for change in differences
    ]
    if rows:
        output.print_table(("", "sku", "title", ">price", ">stock", "also changed"), rows)


def _format_change(change: ListingChange, before: str | None, after: str | None) -> str | None:
    """Format a value, or its change: "4.20 EUR -> 4.50 EUR"."""
    if change.kind == "changed" and before != after:
        return f"{before or 'none'} -> {after or 'none'}"
    return after or before
