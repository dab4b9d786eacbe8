"""The `coopnode discount` commands: discount codes, and discounts for other members."""

from __future__ import annotations

from typing import Any

import click

from coopnode.common.errors import InvalidInputError
from coopnode.node.cli import output
from coopnode.node.cli.command_index import add_subcommands
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation, refuse_dropped_settings, replace_option
from coopnode.node.cli.option_types import CURRENCY
from coopnode.shop.discounts import rpc_schemas

AUDIENCE_LABELS = {"members": "all members", "mutual": "members who reciprocate"}


@click.group()
@with_examples("coopnode discount set 'Among neighbors' --percent 10", "coopnode discount list")
def discount() -> None:
    """Manage discount codes and member discounts."""


@add_command(
    discount,
    "set",
    "'Among neighbors' --percent 10",
    "'Flour by the sack' --price 18.50 --sku flour-25 --min-quantity 4 --until 2026-12-31",
)
@click.argument("name")
@click.option("--percent", default="", help="Percentage off, such as 10 or 7.5.")
@click.option("--price", default="", help="Fixed unit price, instead of a percentage.")
@click.option("--currency", default="", type=CURRENCY, help="Currency of the price. Default: the configured currency.")
@click.option("--criterion", default="", help="Limit to members attested for this criterion.")
@click.option("--mutual", is_flag=True, help="Limit to members who give you the same discount on everything.")
@click.option("--category", default="", help="Limit to this category, such as 'Food > Bread'.")
@click.option("--tag", default="", help="Limit to products with this tag.")
@click.option("--sku", "skus", multiple=True, help="Limit to this product. Repeatable.")
@click.option("--min-quantity", default="", help="Minimum quantity.")
@click.option("--apply-to-tiers", "applies_to_tiers", is_flag=True, help="Also apply the percentage to price tiers.")
@click.option("--until", default="", help="Last valid day, such as 2026-12-31.")
@replace_option
def set_discount(state: CliContext, name: str, *, criterion: str, mutual: bool, replace: bool, **fields: Any) -> None:
    """Create or replace the member discount NAME.

    All members can read it. For confidential prices, use `coopnode price-list`.
    """
    if criterion and mutual:
        raise InvalidInputError("Use only one of --criterion and --mutual.")
    if criterion:
        audience = "criterion"
    elif mutual:
        audience = "mutual"
    else:
        audience = "members"
    fields["skus"] = state.find_skus(fields["skus"])
    request = rpc_schemas.SetDiscount(name=name, audience=audience, criterion=criterion, **fields)
    if not replace:
        saved = state.execute(rpc_schemas.ListDiscounts()).discounts
        refuse_dropped_settings(request, saved)
    message = f"Saved discount '{name}'. It is visible to members only."
    result = state.execute(request)
    output.print_published(result, message)
    for sku in result.unknown_skus:
        output.print_note(f"'{sku}' is not in your shop. Publish it, or give each SKU its own --sku.")


def _print_discounts(result: rpc_schemas.DiscountList) -> None:
    output.print_table(
        ("discount", ">amount", "for", "on"),
        map(_format_row, result.discounts),
        empty="No discounts yet for members. Add one with `coopnode discount set`. For codes, see `list-codes`.",
    )
    if result.available:
        output.print_line()
        rows = (
            (rule.seller.member_name, rule.name, _format_amount(rule), _format_scope(rule)) for rule in result.available
        )
        output.print_table(("offered by", "discount", ">amount", "on"), rows)
    output.print_publication_status(result.publication)


def _format_row(rule: rpc_schemas.DiscountView) -> tuple[str, ...]:
    audience = AUDIENCE_LABELS.get(rule.audience) or rule.criterion
    return rule.name, _format_amount(rule), audience, _format_scope(rule)


def _format_amount(rule: rpc_schemas.DiscountView) -> str:
    return f"now {rule.unit_price.text}" if rule.unit_price else f"{(rule.discount_bp or 0) / 100:g} %"


def _format_scope(rule: rpc_schemas.DiscountView) -> str:
    parts = [" > ".join(rule.category), rule.tag, ", ".join(rule.skus)]
    if rule.min_quantity:
        parts.append(f"minimum quantity {rule.min_quantity}")
    if rule.until_ms:
        parts.append(f"until {rule.until}{' (expired)' if rule.is_expired else ''}")
    return ", ".join(filter(None, parts)) or "everything"


def _print_codes(result: rpc_schemas.DiscountCodeList) -> None:
    rows = (
        (
            view.code,
            view.amount.text if view.amount else f"{view.discount_bp / 100:g} %",
            view.minimum.text if view.minimum else "",
            view.first_day,
            view.last_day,
            view.use_count,
            view.max_uses or "",
            ", ".join(view.skus) or "everything",
        )
        for view in result.codes
    )
    output.print_table(
        ("code", ">off", ">minimum", "from", "until", ">used", ">limit", "on"), rows, empty="No discount codes yet."
    )


add_operation(
    discount,
    rpc_schemas.SetDiscountCode,
    "Saved the code {result.code}.",
    "SPRING --percent 10 --until 2027-03-31 --max-uses 50",
    name="add-code",
    sku_field="skus",
)
add_operation(discount, rpc_schemas.ListDiscountCodes, _print_codes, name="list-codes")
add_operation(discount, rpc_schemas.RemoveDiscountCode, "Removed the code {result.code}.", "SPRING", name="remove-code")
add_operation(discount, rpc_schemas.ListDiscounts, _print_discounts)
add_operation(discount, rpc_schemas.RemoveDiscount, "Removed '{name}'.", "'Among neighbors'")
add_subcommands(discount)
