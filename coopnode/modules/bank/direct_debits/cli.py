"""The `coopnode direct-debit` commands: mandates, and collecting monthly statements."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import click

from coopnode.common.i18n import format_month
from coopnode.modules.bank.direct_debits import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation


@click.group("direct-debit")
@with_examples("coopnode direct-debit show", "coopnode direct-debit collect debits.xml 2026-12")
def direct_debit() -> None:
    """Pay or collect monthly statements by SEPA direct debit."""


@add_command(direct_debit, "grant", "DE98ZZZ09999999999 --iban DE89370400440532013000 --account-holder 'The Mill'")
@click.argument("creditor_id")
@click.option("--iban", required=True, help="The account to debit.")
@click.option("--account-holder", required=True, help="Holder of that account.")
@click.option("--bic", default="", help="BIC of that account.")
@click.option("--treasurer", default="", help="The treasurer's name or ID, if several have asked.")
def grant_mandate(state: CliContext, /, **fields: str) -> None:
    """Give the co-op a mandate. Only the treasurer sees your account.

    `coopnode direct-debit show` has the CREDITOR_ID and the terms that you agree to.
    """
    _print_mandates(state.execute_and_broadcast(schemas.GrantMandate(**fields)))


@add_command(direct_debit, "setup", "DE98ZZZ09999999999 --name 'Valley Co-op' --iban DE02120300000000202051")
@click.argument("creditor_id")
@click.option("--name", required=True, help="The co-op's name, as its bank knows it.")
@click.option("--iban", required=True, help="The co-op's account.")
@click.option("--bic", default="", help="BIC of that account.")
def request_mandates(state: CliContext, /, **fields: str) -> None:
    """Set the creditor and ask members for mandates (treasurer only).

    Run it again to ask members who have joined since.
    """
    result = state.execute_and_broadcast(schemas.RequestMandates(schemas.CreditorSettings(**fields)))
    output.exit_if_json(result)
    output.print_line(f"Saved. Asked {output.pluralize(result.requested_count, 'member')} for a mandate.")


@add_command(direct_debit, "list", "2026-12")
@click.argument("period", required=False, default="")
def list_collectable(state: CliContext, period: str) -> None:
    """List a month's unpaid statements and files (treasurer only).

    PERIOD defaults to the last completed month.
    """
    plan = state.execute(schemas.GetCollectionPlan(period))
    output.exit_if_json(plan)
    rows = [(line.member_name, line.member, line.amount.text, line.description) for line in plan.lines]
    output.print_table(("member", "ID", ">owes", "status"), rows)
    for file in plan.files:
        debits = output.pluralize(file.debit_count, "debit")
        output.print_line(f"File {file.file_id}: {debits}, {file.total.text}, due {_format_day(file.due_ms)}")


@add_command(direct_debit, "collect", "debits.xml 2026-12")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.argument("period", required=False, default="")
@click.option("--date", default="", help=f"The collection date. Default: in {schemas.MIN_NOTICE_DAYS} days.")
@click.option(
    "--again", multiple=True, metavar="MEMBER", help="Debit this member again, such as after a returned debit."
)
def collect_statements(state: CliContext, file: Path, period: str, *, date: str, again: tuple[str, ...]) -> None:
    """Notify members and write a pain.008 file (treasurer only).

    PERIOD defaults to the last completed month. Statements that are in an earlier file are left out.
    """
    _write_file(state.execute_and_broadcast(schemas.CollectStatements(period, date, again)), file)
    for line in () if output.wants_json() else state.execute(schemas.GetCollectionPlan(period)).lines:
        output.print_line(f"{line.member_name}, {line.amount.text}: {line.description}")


@add_command(direct_debit, "export", "debits.xml 202612-3f2a91c07d11")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.argument("file_id")
def export_file(state: CliContext, file: Path, file_id: str) -> None:
    """Write an earlier pain.008 file again (treasurer only)."""
    _write_file(state.execute(schemas.GetDirectDebitFile(file_id)), file)


def _write_file(result: schemas.DirectDebitFile, file: Path) -> None:
    file.touch(0o600)  # it lists the members' accounts
    file.write_text(result.xml, "utf-8")
    if output.wants_json():
        output.print_json(result)
        return
    debits = output.pluralize(result.debit_count, "debit")
    output.print_line(f"{debits} of {result.total.text} in total, due {_format_day(result.due_ms)}, written to {file}.")
    if result.omitted_count:
        output.print_line(f"Left out because the mandate has ended: {result.omitted_count}")
    output.print_note("Upload it to the bank. Once the money has arrived, run `coopnode treasury mark-paid`.")


def _print_mandates(result: schemas.OwnMandates) -> None:
    output.exit_if_json(result)
    for mandate in result.mandates:
        if mandate.mandate_id:
            output.print_line(f"Mandate {mandate.mandate_id} for {mandate.iban} ({mandate.account_holder}):")
        else:
            output.print_line(f"{mandate.treasurer_name} ({mandate.treasurer[:12]}) asks you to grant this mandate:")
        output.print_line(str(mandate.terms))
    if not result.mandates:
        output.print_line("The treasurer has not asked you for a mandate.")
    if result.debits:
        rows = [
            (format_month(row.month), row.amount.text, _format_day(row.due_ms), row.mandate_id) for row in result.debits
        ]
        output.print_table(("statement", ">amount", "due", "mandate"), rows)


def _format_day(time_ms: int) -> str:
    return datetime.fromtimestamp(time_ms // 1_000, UTC).date().isoformat()


add_operation(direct_debit, schemas.GetMandate, _print_mandates, name="show")
add_operation(
    direct_debit,
    schemas.RevokeMandate,
    "Mandate revoked. To stop a debit that is already announced, contact the treasurer or your bank.",
    name="revoke",
    broadcast=True,
)
