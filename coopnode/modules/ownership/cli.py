"""The `coopnode ownership` commands."""

from __future__ import annotations

from itertools import groupby
from pathlib import Path
from typing import Any

import click

from coopnode.common.errors import NodeError
from coopnode.common.i18n import format_month
from coopnode.modules.ownership import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.shop.imports.encodings import detect_encoding


@click.group("ownership")
@with_examples("coopnode ownership shares", "coopnode ownership rebates", "coopnode ownership report 2027")
def ownership() -> None:
    """Shares, supplier rebates and the annual report.

    Record their payments with `coopnode treasury record`.
    """


@add_command(ownership, "divide", "3f2a9c1e purchases.csv --total 60000", "3f2a9c1e --year 2027 --total 60000")
@click.argument("rebate")
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path), required=False)
@click.option("--year", default="", help="In place of FILE, use this year's group buys with the supplier.")
@click.option("--total", required=True, help="All members' purchases, as the supplier states them.")
@click.option("--checked", is_flag=True, help="You have checked the listed amounts against the supplier's invoices.")
def divide_rebate(state: CliContext, /, file: Path | None, **fields: Any) -> None:
    """Divide a rebate by a CSV FILE of members and their purchases (treasurer only)."""
    report = (data := file.read_bytes()).decode(detect_encoding(file, data), "replace") if file else ""
    try:
        result = state.execute(schemas.DivideRebate(report=report, **fields))
    except NodeError as error:
        if error.code != schemas.UNCONFIRMED:
            raise
        raise NodeError("{reason} To confirm, add --checked.", code=error.code, reason=error.message) from error
    output.exit_if_json(result)
    _print_rebate(result)


def _print_rebate(rebate: schemas.RebateView) -> None:
    state = "not divided" if rebate.month is None else f"on the statements for {format_month(rebate.month)}"
    output.print_line(f"{rebate.id}: {rebate.amount.text} from {rebate.supplier or 'a supplier'}, {state}.")
    if rows := [(part.member_name, part.purchases.text, part.amount.text) for part in rebate.parts]:
        output.print_table(("member", ">purchases", ">rebate"), rows)


def _print_rebates(result: schemas.RebateList) -> None:
    for rebate in result.rebates:
        _print_rebate(rebate)
    for rebate in result.reversed_rebates:
        output.print_line(f"{rebate.id}: {rebate.amount.text} from {rebate.supplier or 'a supplier'}, reversed.")
    if not (result.rebates or result.reversed_rebates):
        output.print_line("No rebates yet. The treasurer records one with `coopnode treasury record rebate`.")
    rows = []
    for row in result.own_purchases:
        amounts = (amount.text for amount in (row.billed, row.net, row.canceled, row.reported))
        rows.append((row.supplier, row.year, *amounts, "too low" * row.is_understated))
    if rows:
        output.print_line("Your shares of group buys. Tell the treasurer if a supplier, year or amount is wrong:")
        output.print_table(("supplier", "year", ">billed", ">net goods", ">canceled", ">by organizers", "note"), rows)


def _print_register(register: schemas.ShareRegister) -> None:
    output.print_line(f"A share costs {register.price.text}.")
    rows = []
    for row in register.shares:
        amounts = (amount.text for amount in (row.subscribed, row.paid, row.repaid, row.outstanding))
        rows.append((row.member_name, *amounts, "" if row.is_current else "left"))
    output.print_table(("member", ">subscribed", ">paid", ">repaid", ">outstanding", "note"), rows)


def _print_report(report: schemas.AnnualReport) -> None:
    output.print_line(f"Annual report {report.year}{'' if report.is_closed else ' (provisional)'}")
    output.print_line(f"Members: {report.member_count} ({report.joined_count} joined, {report.left_count} left)")
    if report.turnout_percent is not None:
        output.print_line(f"Turnout: {report.turnout_percent} %")
    rows = (
        (row.title, "yes" if row.is_passed else "no", f"{row.voter_count} of {row.eligible_count}")
        for row in report.decisions
    )
    output.print_table(("vote", "passed", ">voters"), rows, empty="No votes.")
    for currency, figures in report.finances.items():
        for heading, section in groupby(figures, lambda row: str(row.heading)):
            output.print_line()
            output.print_table((heading, ">amount"), ((str(row.label), row.amount.text) for row in section))
        due = report.refunds_due[currency]
        if due.minor and not report.has_ended:
            output.print_line(f"Estimated patronage refunds, payable after the end of the year: {due.text}")
        elif due.minor:
            output.print_line(f"Patronage refunds still due for this year, by the members' hourly reports: {due.text}")


add_operation(ownership, schemas.GetShareRegister, _print_register, "")
add_operation(ownership, schemas.ListRebates, _print_rebates, "")
add_operation(ownership, schemas.GetAnnualReport, _print_report, "2027")
