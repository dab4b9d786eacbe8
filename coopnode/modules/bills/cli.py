"""The `coopnode bill` commands."""

from __future__ import annotations

from pathlib import Path

import click

from coopnode.common.rpc import parse_request
from coopnode.modules.bills import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation


@click.group("bill")
@with_examples("coopnode bill list", "coopnode bill issue 202612-4D6AFCFD-EUR --tax 19")
def bill() -> None:
    """Issue and download invoices for fees and commissions."""


@add_command(bill, "export", "COM-27-00001 invoice.pdf")
@click.argument("document")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, writable=True))
@click.option("--format", type=click.Choice(("pdf", "ubl", "cii")), default="pdf", help="File format. Default: pdf.")
def export_bill(state: CliContext, /, file: Path, **fields: str) -> None:
    """Write the invoice or credit note with the number or ID DOCUMENT to FILE."""
    file.write_bytes(state.execute(parse_request(schemas.ExportBill, fields)).content)
    output.exit_if_json({"file": str(file)})
    output.print_line(f"Wrote {file}.")


def _print_bills(result: schemas.BillList) -> None:
    for row in result.bills:
        output.print_line(f"{row.reference}  {row.title}, from {row.debtor} to {row.creditor}: {row.total.text}")
        outstanding = row.outstanding.text if row.outstanding else "see the monthly statement"
        output.print_line(f"  Not invoiced: {row.uninvoiced.text}. Outstanding: {outstanding}.")
        for document in row.documents:
            output.print_line(f"  {document.number}  {document.total.text} (tax {document.tax.text})  {document.id}")
    if not result.bills:
        output.print_line("No fees or commissions in this month.")


add_operation(bill, schemas.ListBills, _print_bills, "2026-12")
add_operation(
    bill,
    schemas.IssueBill,
    lambda result: output.print_line(f"Issued {', '.join(result.numbers)}."),
    "202612-4D6AFCFD-EUR --tax 19",
    broadcast=True,
)
add_operation(bill, schemas.SetCoopDetails, "Saved.", "--name 'Valley Co-op eG' --vat-id DE136695976")
