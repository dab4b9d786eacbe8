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
from typing import TYPE_CHECKING, Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.cli.rpc_client import RpcClient
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.inventory.importers import pipeline as import_pipeline
from coopnode.inventory.importers.pipeline import EncodedRecord, ImportReport

if TYPE_CHECKING:
    from coopnode.inventory.importers.column_mapping import MappingLookup

_PROGRESS_ROWS = 100


@click.command("import")
@click.argument("file", type=click.Path(path_type=Path, readable=False))
@click.option(
    "--format", "form", default="auto", show_default=True, help="File format. Default: detected from the file."
)
@click.option("--map", "ask", is_flag=True, help="Review and correct the column mapping interactively.")
@click.option("--column", "changes", multiple=True, metavar="NAME=FIELD", help="Map a column to a field: VK=price.")
@click.option("--currency", help="Currency for prices without one. Default: the configured currency.")
@click.option("--keep-going", is_flag=True, help="Import the valid rows even if some are invalid.")
@click.option("--dry-run", is_flag=True, help="Show what would change for each product, without changing it.")
@json_option
@with_examples("coopnode stock import stock.csv", "coopnode stock import till.csv --map --dry-run")
@pass_state
def import_inventory(
    state: CliContext,
    file: Path,
    form: str,
    currency: str | None,
    changes: tuple[str, ...],
    *,
    ask: bool,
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
    currency_code = (currency or config.load_config(state.data_dir.config).currency).upper()
    if not re.fullmatch("[A-Z]{3}", currency_code):
        raise InvalidInputError(
            "'{currency_code}' is not a currency code such as EUR.", currency_code=currency_code[:40]
        )
    with import_pipeline.acquire_import_lock(state.data_dir), state.open_client() as client:
        if ask or changes:
            inventory_columns.choose_column_mapping(state.data_dir, file, changes, interactive=ask)
        report, response = import_file(
            client,
            file,
            file_format=form,
            currency=currency_code,
            keep_going=keep_going,
            dry_run=dry_run,
            saved_mapping=import_pipeline.load_column_mappings(state.data_dir, file),
        )
    _print_report(report, response, as_json=as_json, dry_run=dry_run, keep_going=keep_going)


def _check_readable(file: Path) -> None:
    """Raise InvalidInputError if the file is not readable, as is common for service accounts."""
    try:
        file.open("rb").close()
    except PermissionError as error:
        raise InvalidInputError(
            "The account '{getuser}' cannot read {file}. Copy it to a readable location such as /tmp, or "
            "import it in the browser: `coopnode login`.",
            getuser=getuser(),
            file=file,
        ) from error
    except OSError:
        pass  # the importer reports other errors


def import_file(
    client: RpcClient,
    file: Path,
    *,
    file_format: str = "auto",
    currency: str = "EUR",
    keep_going: bool = False,
    dry_run: bool = False,
    saved_mapping: MappingLookup = lambda _: None,
) -> tuple[ImportReport, dict[str, Any]]:
    """Import a file and return the row report and the node's response.

    The response is empty if nothing was imported. For a dry run it describes what would change.
    """
    report = ImportReport()
    client.call("import.begin")
    try:
        for batch in import_pipeline.batch_records(_iter_records(file, file_format, currency, report, saved_mapping)):
            # After an invalid row, keep reading only to report all errors at once.
            if keep_going or not report.bad:
                client.call("import.rows", rows=batch)
        response: dict[str, Any] = {}
        own_format = import_pipeline.detect_lossy_format(file, file_format, saved_mapping)
        if own_format:
            client.call("import.recognise", form=own_format)
        if dry_run:
            response = client.call("import.compare")
        elif report.imported and (keep_going or not report.bad):
            with output.show_progress("publishing", None):
                return report, client.call("import.finish")
    except BaseException:
        # Preserve the original error. A leftover draft is discarded by the next start or import.
        with suppress(Exception):
            client.call("import.begin")
        raise
    client.call("import.begin")
    return report, response


def _iter_records(
    file: Path, file_format: str, currency: str, report: ImportReport, saved_mapping: MappingLookup
) -> Iterator[EncodedRecord]:
    """Yield the records of all valid rows while showing progress."""
    from coopnode.inventory.importers.reader import estimate_row_count

    rows = 0

    def on_row() -> None:
        nonlocal rows
        rows += 1
        if rows % _PROGRESS_ROWS == 0:
            progress_bar.advance(_PROGRESS_ROWS)

    records = import_pipeline.read_records(
        file, file_format, currency, report, time.time_ns() // 1_000_000, on_row, saved_mapping
    )
    with output.show_progress(file.name, estimate_row_count(file)) as progress_bar:
        yield from records


def _print_report(
    report: ImportReport, response: dict[str, Any], *, as_json: bool, dry_run: bool, keep_going: bool
) -> None:
    stopped = report.bad > 0 and not keep_going
    imported = not stopped and not dry_run and report.imported > 0
    if as_json:
        output.print_json({**report.as_json(), "imported": imported, **response})
    for text in report.bad_rows:
        output.print_note(text)
    if report.bad > len(report.bad_rows):
        output.print_note(f"... and {output.pluralize(report.bad - len(report.bad_rows), 'more invalid row')}.")
    if dry_run and not as_json:
        _print_dry_run(response)
    if stopped:
        raise NodeError(
            "{bad}: nothing was changed. Fix them, or import the other {imported} with --keep-going.",
            bad=output.pluralize(report.bad, "invalid row"),
            imported=output.pluralize(report.imported, "product"),
        )
    if not as_json:
        verb = "would be imported" if dry_run else "imported"
        extra = f", {output.pluralize(report.skipped, 'row')} skipped by rule" if report.skipped else ""
        extra += f", {output.pluralize(report.bad, 'invalid row')} skipped" if report.bad else ""
        output.print_line(f"{output.pluralize(report.imported, 'product')} {verb}{extra}.")
        if response.get("unknown"):
            output.print_note(
                f"{output.pluralize(response['unknown'], 'quantity', 'quantities')} skipped: unknown SKU."
            )
        if imported:
            output.legacy_print_publishing_status(response)


_CHANGE_LABELS = {"new": "new", "changed": "changed", "missing": "not in the file"}


def _print_dry_run(response: dict[str, Any]) -> None:
    """Print the pending changes and their totals."""
    print_differences(response["differences"])
    counts = [f"{response[kind]:,} {label}" for kind, label in _CHANGE_LABELS.items()]
    output.print_line(f"{', '.join(counts)}, {response['same']:,} unchanged. Products not in the file are kept.")


def print_differences(differences: list[dict[str, Any]]) -> None:
    """Print new, changed and missing products with their old and new prices and quantities."""
    rows = [
        (
            _CHANGE_LABELS[difference["what"]],
            difference["sku"],
            difference.get("title"),
            _format_change(difference, "price"),
            _format_change(difference, "quantity"),
            ", ".join(name for name in difference.get("fields", ()) if name not in ("price_minor", "currency")),
        )
        for difference in differences
    ]
    if rows:
        output.print_table(("", "sku", "title", ">price", ">stock", "also changed"), rows)


def _format_change(difference: dict[str, Any], field: str) -> str | None:
    """Format a value, or its change: "4.20 EUR -> 4.50 EUR"."""
    before, after = difference.get(f"{field}_before"), difference.get(field)
    if difference["what"] == "changed" and before != after:
        return f"{before or 'none'} -> {after or 'none'}"
    return after or before
