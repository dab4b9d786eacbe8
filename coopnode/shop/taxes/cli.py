"""The `coopnode tax` commands: tax rates by destination."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, F, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.shop.taxes.rpc_schemas import ListTaxRates, RemoveTaxRate, SetTaxRate, TaxRateList


@click.group("tax")
@with_examples("coopnode tax set FR 20", "coopnode tax list")
def tax() -> None:
    """Manage tax rates by destination.

    A product's own rate applies to pickups and to destinations that are not in this table.
    """


def _row_options(function: F) -> F:
    text = "Only products of this tax class, or those without one whose own rate is this, such as 7."
    function = click.option("--class", "tax_class", default="", help=text)(function)
    return click.option("--postcode", default="", help="Only postal codes that start with this.")(function)


@add_command(tax, "set", "FR 20", "FR 5.5 --class 7", "US-NY 8.875 --postcode 100")
@click.argument("destination")
@click.argument("percent")
@_row_options
def set_tax_rate(state: CliContext, destination: str, percent: str, *, postcode: str, tax_class: str) -> None:
    """Set the tax rate for goods shipped to DESTINATION, a country (FR) or a state (US-NY)."""
    result = state.execute(SetTaxRate(destination, percent, postcode, tax_class))
    output.print_published(result, f"Saved the tax rate for {destination.upper()}.")


@add_command(tax, "remove", "FR --class 7")
@click.argument("destination")
@_row_options
def remove_tax_rate(state: CliContext, destination: str, *, postcode: str, tax_class: str) -> None:
    """Remove a tax rate."""
    result = state.execute(RemoveTaxRate(destination, postcode, tax_class))
    output.print_published(result, f"Removed the tax rate for {destination.upper()}.")


def _print_tax_rates(result: TaxRateList) -> None:
    rows = [(rate.destination, rate.postcode, rate.tax_class, f"{rate.percent} %") for rate in result.rates]
    output.print_table(
        ("destination", "postcode", "class", ">rate"),
        rows,
        empty="Your products' own tax rates apply everywhere. Add others with `coopnode tax set`.",
    )
    output.print_publication_status(result.publication)


add_operation(tax, ListTaxRates, _print_tax_rates)
