"""The `coopnode stock import` and `coopnode stock undo-import` commands."""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from getpass import getuser
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

import click
from msgspec.structs import asdict

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError, ParseError
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, define_command, is_interactive
from coopnode.node.cli.option_types import CURRENCY
from coopnode.shop.imports import pipeline as import_pipeline
from coopnode.shop.imports import runner
from coopnode.shop.imports.rpc_schemas import ExportInventory, GetLastImport, ImportPreview, ListingChange
from coopnode.shop.imports.runner import ImportOptions, ImportOutcome

if TYPE_CHECKING:
    from coopnode.shop.imports.grid.recipes import Recipe
    from coopnode.shop.imports.table_sources import TableSource


@define_command("import", "coopnode stock import stock.csv", "coopnode stock import till.csv --map --dry-run")
@click.argument("file", type=click.Path(path_type=Path, readable=False))
@click.option(
    "--format", "format_name", default="auto", show_default=True, help="File format. Default: detected from the file."
)
@click.option("--map", "interactive", is_flag=True, help="Review and correct the column mapping interactively.")
@click.option("--column", "changes", multiple=True, metavar="NAME=FIELD", help="Map a column to a field: VK=price.")
@click.option("--currency", type=CURRENCY, help="Currency for prices without one. Default: the configured currency.")
@click.option("--keep-going", is_flag=True, help="Import the valid rows even if some are invalid.")
@click.option("--complete", is_flag=True, help="The file is your complete range: withdraw the products that it lacks.")
@click.option("--ignore-column", "ignored", multiple=True, metavar="NAME", help="Do not ask about this unread column.")
@click.option("--allow-free", is_flag=True, help="A price of 0 means free of charge. Default: it means no price.")
@click.option("--yes", is_flag=True, help="Confirm a new layout and implausible changes without asking.")
@click.option("--dry-run", is_flag=True, help="Show what would change for each product, without changing it.")
def import_inventory(
    state: CliContext,
    file: Path,
    format_name: str,
    currency: str | None,
    changes: tuple[str, ...],
    ignored: tuple[str, ...],
    *,
    interactive: bool,
    complete: bool,
    allow_free: bool,
    yes: bool,
    keep_going: bool,
    dry_run: bool,
) -> None:
    """Import products from a file, creating, updating or withdrawing them by SKU.

    Only the fields that the file has are changed, and products that are not in it stay as they are. If any row is
    invalid, nothing is imported unless you use --keep-going. If the layout is new, or prices or stock
    change implausibly, you are asked first. `coopnode stock undo-import` reverses the import.

    A confirmed layout, with any corrections made on the import page, applies to future files with the same header.
    """
    state.data_dir.check_exists()
    _check_readable(file)
    if (interactive or changes) and format_name != "auto":
        raise click.UsageError("--format fixes the columns, so it cannot be combined with --map or --column.")
    currency_code = currency or state.load_config().currency
    if not re.fullmatch("[A-Z]{3}", currency_code):
        raise InvalidInputError("'{currency}' is not a currency code such as EUR.", currency=currency_code[:40])
    with import_pipeline.acquire_import_lock(state.data_dir), state.open_client() as client:
        if interactive or changes:
            choose_column_mapping(state.data_dir, file, changes, interactive=interactive)
        options = ImportOptions(
            currency_code, format_name, keep_going, complete, dry_run, ignored, allow_free, bool(currency)
        )
        with ExitStack() as display:
            display.callback(sys.setswitchinterval, sys.getswitchinterval())
            sys.setswitchinterval(0.0005)  # The thread that sends a batch waits for the GIL several times.
            advance = display.enter_context(output.show_progress(file.name, _estimate_row_count(file)))

            def confirm(pending: ImportOutcome) -> bool:
                display.close()
                for remark in () if yes else pending.report.remarks:  # Otherwise the summary has them.
                    output.print_note(str(remark))
                _print_questions(pending)
                return yes or (_prompt(pending) if is_interactive() else pending.is_routine)

            outcome = runner.run_import(
                client.execute, state.data_dir, file, options, confirm, advance, is_remote=client.is_running
            )
    _print_outcome(outcome, options)


@define_command("undo-import", "coopnode stock undo-import --dry-run", "coopnode stock undo-import")
@click.option("--dry-run", is_flag=True, help="Only show which import would be undone.")
def undo_import(state: CliContext, *, dry_run: bool) -> None:
    """Undo the last import that changed anything.

    What was sold since stays deducted from the stock, and what you have edited since is kept. New products are deleted,
    or only withdrawn if they or their stock have changed.
    """
    state.data_dir.check_exists()
    with import_pipeline.acquire_import_lock(state.data_dir), state.open_client() as client:
        status = client.execute(GetLastImport())
        if not dry_run:
            if status.can_undo and status.last and status.last.new and is_interactive():
                products = output.pluralize(status.last.new, "new product")
                click.confirm(f"Take the {products} of {status.last.file_name} off sale?", abort=True, err=True)
            status = runner.undo_import(client.execute)
    output.exit_if_json(status)
    if (last := status.last) is None or (dry_run and not status.can_undo):
        output.print_line("There is no import to undo.")
    else:
        output.print_line(
            f"The import of {last.file_name} ({output.format_time(last.imported_at_ms)}) "
            f"{'would be' if dry_run else 'was'} undone: {last.new:,} new, {last.changed:,} changed, "
            f"{last.withdrawn:,} withdrawn."
        )
        if last.kept:
            output.print_line(f"Later sales or edits were kept in {output.pluralize(last.kept, 'record')}.")
        if status.publication is not None and not dry_run:
            output.print_publication_status(status.publication)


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


def _estimate_row_count(file: Path) -> int | None:
    """Return the length of the progress bar, if one is shown. Loading the readers takes a while."""
    if not sys.stderr.isatty():
        return None
    from coopnode.shop.imports.file_type import estimate_row_count

    return estimate_row_count(file)


def _prompt(outcome: ImportOutcome) -> bool:
    assert outcome.preview is not None
    return click.confirm(f"{_format_counts(outcome.preview)}. Import anyway?", err=True)


def _print_questions(outcome: ImportOutcome) -> None:
    for sample in outcome.samples:
        output.print_note(f"{sample.title} ({sample.sku}): {'; '.join(map(str, sample.terms))}")
        output.print_note(" | ".join([f"    from {sample.position}", *map(": ".join, sample.cells.items())]))
    for question in outcome.questions:
        output.print_note(str(question))


def _print_outcome(outcome: ImportOutcome, options: ImportOptions) -> None:
    """Print what was done and ignored. Raises NodeError if the import was stopped."""
    report = outcome.report
    preview = outcome.preview
    if output.wants_json():
        rows = {"listing_count" if name == "imported" else name: value for name, value in asdict(report).items()}
        changes = {name: value for name, value in asdict(preview or ImportPreview()).items() if name != "plan_id"}
        result = {"imported": outcome.is_imported, "publication": outcome.status and outcome.status.publication}
        output.print_json({**rows, **changes, "questions": outcome.questions, "samples": outcome.samples, **result})
    for message in report.bad_rows:
        output.print_note(str(message))
    if report.invalid > len(report.bad_rows):
        output.print_note(f"... and {output.pluralize(report.invalid - len(report.bad_rows), 'more invalid row')}.")
    if preview is None:
        _print_questions(outcome)
        invalid_rows = output.pluralize(report.invalid, "invalid row")
        if options.is_complete:
            raise NodeError("{rows}: nothing was changed. A complete range must have none.", rows=invalid_rows)
        raise NodeError(
            "{invalid_rows}: nothing was changed. Fix them, or import the other {products} with --keep-going.",
            invalid_rows=invalid_rows,
            products=output.pluralize(report.imported, "product"),
        )
    if options.dry_run or not report.imported + preview.withdrawn:
        _print_questions(outcome)
    elif outcome.questions and not outcome.is_imported:
        raise NodeError(
            "Nothing was changed. Correct the file or map its columns (--map). To import it as it is, add --yes.",
            code="confirmation_required",
        )
    if not output.wants_json():
        _print_summary(outcome, preview, dry_run=options.dry_run)


def _print_summary(outcome: ImportOutcome, preview: ImportPreview, *, dry_run: bool) -> None:
    report = outcome.report
    print_differences([change for change in preview.differences if dry_run or change.kind == "withdrawn"])
    output.print_line(f"{_format_counts(preview)}.")
    if preview.scheduled:
        output.print_line(f"Prices that begin or end later: {output.pluralize(preview.scheduled, 'product')}.")
    output.print_lines(report.remarks)
    if report.unread_columns:
        output.print_line(f"Columns not read: {', '.join(report.unread_columns)}.")
    if preview.unknown_skus:
        examples = ", ".join(preview.unknown_examples) + ", ..." * (
            preview.unknown_skus > len(preview.unknown_examples)
        )
        output.print_note(f"{output.pluralize(preview.unknown_skus, 'unknown SKU')} skipped: {examples}.")
    count = output.pluralize(preview.new + preview.changed + preview.unchanged, "product")
    skipped_count = max(0, report.skipped - preview.withdrawn)
    extra = f", {output.pluralize(skipped_count, 'row')} skipped" if skipped_count else ""
    extra += f", {output.pluralize(report.invalid, 'invalid row')} skipped" if report.invalid else ""
    output.print_line(f"{count} {'would be imported' if dry_run else 'imported'}{extra}.")
    if outcome.status is not None and outcome.status.publication is not None:
        output.print_publication_status(outcome.status.publication)


def _format_counts(preview: ImportPreview) -> str:
    counts = (
        f"{preview.new:,} new, {preview.changed:,} changed, {preview.withdrawn:,} withdrawn, "
        f"{preview.unchanged:,} unchanged"
    )
    return f"{counts}, {preview.missing:,} not in the file and kept" if preview.missing else counts


_CHANGE_LABELS = {"new": "new", "changed": "changed", "withdrawn": "withdrawn", "missing": "not in the file"}


def print_differences(differences: list[ListingChange]) -> None:
    """Print new, changed, withdrawn and missing products with their old and new prices and quantities."""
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


def choose_column_mapping(data_dir: DataDirectory, file: Path, changes: Sequence[str], *, interactive: bool) -> None:
    """Determine and save the column mapping of `file`, applying `changes` such as "VK=price".

    Raises InvalidInputError for an invalid mapping, and an error if the file is unreadable.
    """
    from coopnode.shop.imports import column_mapping
    from coopnode.shop.imports.column_suggestions import propose_recipe
    from coopnode.shop.imports.grid.recipes import save_recipe
    from coopnode.shop.imports.reader import has_vendor_format, open_table

    recipes = import_pipeline.load_recipes(data_dir, file)
    table = open_table(file, recipes)
    saved = recipes.find(table.columns)
    if not changes and (saved is None or saved.uses_format) and has_vendor_format(table):
        output.print_note(f"{file.name} has a known format and needs no mapping. To override it, use --column.")
        return
    if file.with_name(sidecar := file.name + import_pipeline.SIDECAR_SUFFIX).exists():
        raise InvalidInputError("The columns are mapped by {name}. Edit or remove that file.", name=sidecar)
    proposal = propose_recipe(table)
    recipe = saved or proposal.recipe
    for change in changes:
        recipe = _apply_change(recipe, change)
    while interactive:
        _print_mapping(table, recipe, {} if saved else proposal.doubts)
        reply = click.prompt("Press Enter to accept, or change a column (VK=price)", default="", show_default=False)
        try:
            if not reply.strip():
                column_mapping.validate_mapping(recipe.fields)
                break
            recipe = _apply_change(recipe, reply)
        except (ParseError, InvalidInputError) as error:
            output.print_note(str(error))
    try:
        column_mapping.validate_mapping(recipe.fields)
    except ParseError as error:
        raise InvalidInputError("{name}: {reason}.", name=file.name, reason=error) from error
    rivals = [column for column, field in proposal.doubts.items() if field == "price" and not recipe.fields.get(column)]
    if len(rivals) > 1 and not (saved or interactive or recipe.find_columns(*column_mapping.PRICE_FIELDS)):
        raise InvalidInputError("Several columns may be the price: {columns}. Choose one.", columns=", ".join(rivals))
    save_recipe(data_dir.columns, recipe)


def _apply_change(recipe: Recipe, change: str) -> Recipe:
    """Apply one column mapping, such as "VK=price" (column=field). The field's previous column is then ignored."""
    from coopnode.shop.imports.column_mapping import FIELD_LABELS, REPEATABLE_FIELDS

    name, equals, field = change.rpartition("=")
    column = " ".join(name.split()).casefold()
    field = "_".join(field.casefold().split())
    if not equals or column not in recipe.fields:
        raise InvalidInputError(
            "'{change}' does not name a column: use COLUMN=FIELD, such as VK=price.", change=change[:60]
        )
    if field and field not in FIELD_LABELS:
        raise InvalidInputError(
            "'{field}' is not a valid field. Use one of {choices}, or leave it empty to skip the column.",
            field=field[:40],
            choices=", ".join(FIELD_LABELS),
        )
    return recipe.assign(column, field, REPEATABLE_FIELDS)


def _print_mapping(table: TableSource, recipe: Recipe, doubts: Mapping[str, str]) -> None:
    from coopnode.shop.imports.grid.recipes import describe_step

    examples = [row.cells for row in islice(table.iter_body(), 3)]
    rows = [
        (
            table.header[index],
            recipe.fields.get(column) or "-",
            f"{doubts[column]}?" if column in doubts else "",
            ", ".join(cells[index][:30] for cells in examples if index < len(cells)),
        )
        for index, column in enumerate(table.columns)
    ]
    output.print_table(("column", "field", "check", "example"), rows)
    for step in recipe.steps:
        output.print_line(describe_step(step).translate())


@define_command(
    "export", "coopnode stock export stock.csv", "coopnode stock export feed.xml", "coopnode stock export hub.jsonld"
)
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.option(
    "--format",
    "format_name",
    default="auto",
    show_default=True,
    help="auto (by file extension), csv, ndjson, google, google-tsv, dfc or ubl.",
)
def export_inventory(state: CliContext, file: Path, format_name: str) -> None:
    """Export your products, except those that you have unpublished.

    An existing file is overwritten. `coopnode stock import` reads csv and ndjson exports back without loss.
    """
    if str(file) == "-":
        raise click.ClickException("Products cannot be exported to standard output. Name a file, such as stock.csv.")
    # The node writes the file and may have a different working directory.
    result = state.execute(ExportInventory(str(file.absolute()), format_name))
    output.exit_if_json(result)
    output.print_line(f"{output.pluralize(result.listing_count, 'product')} written to {file}.")
    if skus := result.omitted_skus:
        count = output.pluralize(len(skus), "product")
        output.print_line(f"Left out {count}, such as {skus[0]}: this format has no prices per 100 or 1,000.")
