"""The `coopnode reorder` commands: reorder points, the stock levels at which products should be reordered."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.inventory.rpc_schemas import ListReorderRules, RemoveReorderRule, SetReorderRule


@click.group()
@with_examples("coopnode reorder set RYE-1KG 5 --quantity 24", "coopnode reorder list --shopping-list")
def reorder() -> None:
    """Track low stock as a private shopping list."""


@reorder.command("set")
@click.argument("sku")
@click.argument("point")
@click.option("--quantity", default=1, show_default=True, type=click.IntRange(1), help="Quantity to reorder.")
@click.option("--buy", "line", default="", help="Shopping list line to use instead: '25 kg rye flour'.")
@json_option
@with_examples("coopnode reorder set RYE-1KG 5 --quantity 24", "coopnode reorder set RYE-1KG 5 --buy '25 kg rye flour'")
@pass_state
def set_rule(state: CliContext, sku: str, point: str, *, quantity: int, line: str, as_json: bool) -> None:
    """Reorder a product when its stock drops to POINT."""
    from coopnode.cli.commands.inventory import parse_quantity_option

    result = state.execute(SetReorderRule(sku, parse_quantity_option(point), quantity, line))
    if as_json:
        output.print_json(result)
    else:
        output.print_line(f"When {result.reorder_point} or fewer {sku} are left, reorder: {result.line}")


@reorder.command()
@click.argument("sku")
@json_option
@with_examples("coopnode reorder remove RYE-1KG")
@pass_state
def remove(state: CliContext, sku: str, *, as_json: bool) -> None:
    """Remove a product's reorder point."""
    result = state.execute(RemoveReorderRule(sku))
    if as_json:
        output.print_json(result)
    else:
        output.print_line(f"Removed the reorder point for {sku}.")


@reorder.command("list")
@click.option("--shopping-list", is_flag=True, help="Print only the shopping list of low-stock items.")
@json_option
@with_examples("coopnode reorder list", "coopnode reorder list --shopping-list > list.txt")
@pass_state
def list_rules(state: CliContext, *, shopping_list: bool, as_json: bool) -> None:
    """List reorder points. Low stock is marked with !."""
    result = state.execute(ListReorderRules())
    if as_json:
        output.print_json(result)
        return
    if shopping_list:
        for line in result.shopping_list.splitlines():
            output.print_line(line)
        return
    if result.rules:
        rows = [
            ("!" if rule.is_low else "", rule.sku, rule.title, rule.quantity or "?", rule.reorder_point, rule.line)
            for rule in result.rules
        ]
        output.print_table((" ", "sku", "title", ">left", ">reorder at", "reorder"), rows)
    low_count = sum(rule.is_low for rule in result.rules)
    output.print_line(f"{low_count} of {output.pluralize(len(result.rules), 'product')} to reorder.")
