"""The `coopnode reorder` commands: reorder points, the stock levels at which products should be reordered."""

from __future__ import annotations

import click

from coopnode.modules.shopping.reorder.rpc_schemas import ListReorderRules, RemoveReorderRule, SetReorderRule
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation


@click.group()
@with_examples("coopnode reorder set RYE-1KG 5 --quantity 24", "coopnode reorder list --shopping-list")
def reorder() -> None:
    """Track low stock as a private shopping list."""


@add_command(reorder, "set", "RYE-1KG 5 --quantity 24", "RYE-1KG 5 --buy '25 kg rye flour'")
@click.argument("sku")
@click.argument("point")
@click.option("--quantity", default=1, show_default=True, type=click.IntRange(1), help="Quantity to reorder.")
@click.option("--buy", "line", default="", help="Shopping list line to use instead: '25 kg rye flour'.")
def set_rule(state: CliContext, sku: str, point: str, *, quantity: int, line: str) -> None:
    """Reorder a product when its stock drops to POINT."""
    from coopnode.node.cli.commands.inventory import parse_quantity_option

    sku = state.find_sku(sku)
    result = state.execute(SetReorderRule(sku, parse_quantity_option(point), quantity, line))
    output.exit_if_json(result)
    output.print_line(f"When {result.reorder_point} or fewer {sku} are left, reorder: {result.line}")


@add_command(reorder, "list", "", "--shopping-list > list.txt")
@click.option("--shopping-list", is_flag=True, help="Print only the shopping list of low-stock items.")
def list_rules(state: CliContext, *, shopping_list: bool) -> None:
    """List reorder points. Low stock is marked with !."""
    result = state.execute(ListReorderRules())
    output.exit_if_json(result)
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


add_operation(reorder, RemoveReorderRule, "Removed the reorder point for {sku}.", "RYE-1KG", sku_field="sku")
