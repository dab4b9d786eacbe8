"""The subcommands of `coopnode guest` for company accounts."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.modules.companies.rpc_schemas import CloseCompany, ListCompanies


@click.command("companies")
@json_option
@with_examples("coopnode guest companies")
@pass_state
def list_companies(state: CliContext, *, as_json: bool) -> None:
    """List the company accounts on your site."""
    hosted = state.execute(ListCompanies())
    if as_json:
        output.print_json(hosted)
    elif not hosted.companies:
        output.print_line("No company has an account on your site.")
    else:
        rows = [(row.name, ", ".join(row.administrators), row.purchase_count, row.id) for row in hosted.companies]
        output.print_table(("Company", "Administrators", ">Purchases", "ID"), rows)


@click.command("close-company")
@click.argument("company_id")
@json_option
@with_examples("coopnode guest close-company COMPANY_ID")
@pass_state
def close_company(state: CliContext, company_id: str, *, as_json: bool) -> None:
    """Delete a company account from your site, with its key and history.

    Ask its administrators to export it first. Its open orders are not canceled.
    """
    hosted = state.execute(CloseCompany(company_id))
    if as_json:
        output.print_json(hosted)
    else:
        output.print_line("Closed the company account.")
