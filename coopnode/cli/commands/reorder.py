"""The `coopnode reorder` commands: reorder points."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.group()
@with_examples("coopnode reorder set RYE-1KG 5 --quantity 24", "coopnode reorder list --only-list")
def reorder() -> None:
    """Track low stock as a private shopping list."""


@reorder.command("set")
@click.argument("sku")
@click.argument("point")
@click.option("--quantity", "lot", default=1, show_default=True, type=click.IntRange(1), help="Quantity to reorder.")
@click.option("--buy", "line", default="", help="Shopping list line to use instead: '25 kg rye flour'.")
@json_option
@with_examples("coopnode reorder set RYE-1KG 5 --quantity 24", "coopnode reorder set RYE-1KG 5 --buy '25 kg rye flour'")
@pass_state
def set_rule(state: CliContext, sku: str, point: str, *, lot: int, line: str, as_json: bool) -> None:
    """Reorder a product when its stock drops to POINT."""
    from coopnode.cli.commands.inventory import parse_quantity_option

    response = state.call(
        "reorder.set", sku=sku, point_milli=parse_quantity_option(point)["quantity_milli"], lot=lot, line=line
    )
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"When {response['point']} or fewer {sku} are left, reorder: {response['line']}")


@reorder.command()
@click.argument("sku")
@json_option
@with_examples("coopnode reorder remove RYE-1KG")
@pass_state
def remove(state: CliContext, sku: str, *, as_json: bool) -> None:
    """Remove a product's reorder point."""
    response = state.call("reorder.remove", sku=sku)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"Removed the reorder point for {sku}.")


@reorder.command("list")
@click.option("--only-list", is_flag=True, help="Print only the shopping list of low-stock items.")
@json_option
@with_examples("coopnode reorder list", "coopnode reorder list --only-list > list.txt")
@pass_state
def list_rules(state: CliContext, *, only_list: bool, as_json: bool) -> None:
    """List reorder points. Low stock is marked with !."""
    response = state.call("reorder.list")
    if as_json:
        output.print_json(response)
        return
    if only_list:
        for line in response["list"].splitlines():
            output.print_line(line)
        return
    products = response["articles"]
    if products:
        rows = [
            (
                "!" if entry["is_low"] else "",
                entry["sku"],
                entry["title"],
                entry["quantity"] or "?",
                entry["point"],
                entry["line"],
            )
            for entry in products
        ]
        output.print_table((" ", "sku", "title", ">left", ">reorder at", "reorder"), rows)
    low = sum(entry["is_low"] for entry in products)
    output.print_line(f"{low} of {output.pluralize(len(products), 'product')} to reorder.")
