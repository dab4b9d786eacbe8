"""The subcommands of `coopnode guest` for company accounts."""

from __future__ import annotations

import click

from coopnode.modules.companies.rpc_schemas import CloseCompany, ListCompanies
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, define_command


@define_command("companies", "coopnode guest companies")
def list_companies(state: CliContext) -> None:
    """List the company accounts on your site."""
    hosted = state.execute(ListCompanies())
    output.exit_if_json(hosted)
    rows = [(row.name, ", ".join(row.administrators), row.purchase_count, row.id) for row in hosted.companies]
    output.print_table(
        ("Company", "Administrators", ">Purchases", "ID"), rows, empty="No company has an account on your site."
    )


@define_command("close-company", "coopnode guest close-company COMPANY_ID")
@click.argument("company_id")
def close_company(state: CliContext, company_id: str) -> None:
    """Delete a company account from your site, with its key and history.

    Ask its administrators to export it first. Its open orders are not canceled.
    """
    hosted = state.execute(CloseCompany(company_id))
    output.exit_if_json(hosted)
    output.print_line("Closed the company account.")
