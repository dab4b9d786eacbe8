"""The `coopnode books` commands."""

from __future__ import annotations

from pathlib import Path

import click

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.rpc import parse_request
from coopnode.modules.books import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, is_interactive, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY


@click.group("books")
@with_examples("coopnode books show", "coopnode books export journal.csv 2027-01", "coopnode books close 2027-01")
def books() -> None:
    """Report, export and close accounting periods.

    PERIOD is 2027-01, 2027-Q1, 2027 or 2027-01-01..2027-01-15. Default: last month.
    """


@add_command(books, "export", "documents.zip 2027-Q1", "EXTF_01.csv --format datev --consultant 1001 --client 1")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, writable=True))
@click.argument("period", default="")
@click.option(
    "--format", type=click.Choice(schemas.EXPORT_FORMATS), help="Default: CSV, unless FILE is .zip or .journal."
)
@click.option("--currency", type=CURRENCY, help="Only this currency.")
@click.option("--consultant", type=int, help="DATEV consultant number.")
@click.option("--client", type=int, help="DATEV client number.")
@click.option("--chart", type=click.Choice(("03", "04")), help="DATEV chart of accounts (SKR). Default: 03.")
@click.option("--account", "accounts", multiple=True, metavar="CODE=NUMBER", help="An account's number, this once.")
@click.option("--coop", is_flag=True, help="The co-op's books instead of your shop's.")
def export_books(state: CliContext, /, file: Path, **options: object) -> None:
    """Write a period's postings, documents, or list of sales or purchases to FILE."""
    options["format"] = options["format"] or {".zip": "zip", ".journal": "hledger"}.get(file.suffix.lower())
    result = state.execute(parse_request(schemas.ExportBooks, {key: value for key, value in options.items() if value}))
    file.write_bytes(result.content)
    output.exit_if_json({"file": str(file), "warnings": result.warnings})
    for text in (*result.warnings, f"Wrote {file}."):
        output.print_line(str(text))


@add_command(books, "complete", "2027-01")
@click.argument("period", default="")
def complete_books(state: CliContext, period: str) -> None:
    """Issue the receipts, invoices and credit notes that are missing up to the end of a period."""
    numbers = []
    problems = []
    with state.open_client() as client:
        for order in client.execute(schemas.GetBookReport(period)).undocumented:
            try:
                numbers += client.execute(schemas.IssueMissingDocuments(order, period)).numbers
            except NodeError as error:
                problems.append(f"Order {order}: {error}")
    summary = f"Issued {output.pluralize(len(numbers), 'document')}."
    if problems:
        raise InvalidInputError("{first} {second}", first=summary, second=" ".join(problems[:10]))
    output.exit_if_json(schemas.IssuedDocuments(numbers))
    output.print_line(summary)


@add_command(books, "close", "2027-01", "2027 --coop")
@click.argument("period")
@click.option("--coop", is_flag=True, help="The co-op's books instead of your shop's.")
@click.option("--incomplete", is_flag=True, help="Close although something is missing.")
def close_books(state: CliContext, period: str, *, coop: bool, incomplete: bool) -> None:
    """Close a period and all before it, for good. Later corrections are booked after it."""
    with state.open_client() as client:
        report = client.execute(schemas.GetBookReport(period, coop))
        for warning in report.warnings:
            output.print_note(str(warning))
        if report.warnings and not (incomplete or report.undocumented) and is_interactive():
            incomplete = click.confirm("Closing cannot be undone. Close anyway?", abort=True, err=True)
        report = client.execute(schemas.CloseBooks(period, coop, incomplete))
    output.exit_if_json(report)
    output.print_line(f"Closed until {report.closed_until}.")


def _print_report(report: schemas.BookReport) -> None:
    output.print_line(f"{report.first_day} to {report.last_day}. Closed until: {report.closed_until or '-'}")
    for table in (table for table in report.tables.values() if table.rows):
        output.print_line()
        output.print_line(str(table.title))
        rows = ([*row.texts, *(amount.text for amount in row.amounts)] for row in table.rows)
        output.print_table(list(map(str, table.columns)), rows)
    for warning in report.warnings:
        output.print_line(str(warning))
    if report.undocumented:
        output.print_line(f"Run `coopnode books complete {report.first_day}..{report.last_day}`.")


def _print_accounts(result: schemas.AccountList) -> None:
    rows = ((row.title, row.code, row.number, row.name, row.skr03, row.skr04) for row in result.accounts)
    output.print_table(
        ("account", "code", "your number", "your name", "SKR 03", "SKR 04"), rows, empty="Nothing is booked yet."
    )


add_operation(books, schemas.ListAccounts, _print_accounts, "")
add_operation(books, schemas.MapAccount, "Saved.", "revenue --number 200 --name Sales")
add_operation(books, schemas.GetBookReport, _print_report, "2027-01")
