"""The `coopnode discount` commands: discounts for other members."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError

AUDIENCE_LABELS = {"members": "all members", "mutual": "members who reciprocate"}


@click.group()
@with_examples("coopnode discount set 'Among neighbours' --percent 10", "coopnode discount list")
def discount() -> None:
    """Manage member discounts, which guests never see."""


@discount.command("set")
@click.argument("name")
@click.option("--percent", default="", help="Percentage off, such as 10 or 7.5.")
@click.option("--price", default="", help="Fixed unit price, instead of a percentage.")
@click.option("--currency", default="", help="Currency of the price. Default: the configured currency.")
@click.option("--member", "members", multiple=True, help="Limit to the member with this ID. Repeatable.")
@click.option("--criterion", default="", help="Limit to members attested for this criterion.")
@click.option("--mutual", is_flag=True, help="Limit to members who give you the same discount on everything.")
@click.option("--category", default="", help="Limit to this category, such as 'Food > Bread'.")
@click.option("--tag", default="", help="Limit to products with this tag.")
@click.option("--sku", "skus", multiple=True, help="Limit to this product. Repeatable.")
@click.option("--min-quantity", "min_quantity", default="", help="Minimum quantity.")
@click.option("--on-tiers", "applies_to_tiers", is_flag=True, help="Also apply the percentage to price tiers.")
@click.option("--until", default="", help="Last valid day, such as 2026-12-31.")
@json_option
@with_examples(
    "coopnode discount set 'Among neighbours' --percent 10",
    "coopnode discount set 'Flour by the sack' --price 18.50 --sku flour-25 --min-quantity 4 --until 2026-12-31",
)
@pass_state
def set_discount(
    state: CliContext, /, name: str, *, criterion: str, mutual: bool, as_json: bool, **fields: Any
) -> None:
    """Create or replace the member discount NAME."""
    chosen = {"criterion": bool(criterion), "mutual": mutual, "named": bool(fields["members"])}
    if sum(chosen.values()) > 1:
        raise InvalidInputError("Use only one of --member, --criterion and --mutual.")
    audience = next((kind for kind, is_chosen in chosen.items() if is_chosen), "members")
    response = state.call("discount.set", name=name, audience=audience, criterion=criterion, **fields)
    output.legacy_print_published(response, f"Saved discount '{name}'. It is visible to members only.", as_json=as_json)


@discount.command("list")
@json_option
@with_examples("coopnode discount list")
@pass_state
def list_discounts(state: CliContext, *, as_json: bool) -> None:
    """List the discounts you give and receive."""
    response = state.call("discount.list")
    if as_json:
        output.print_json(response)
        return
    if response["discounts"]:
        output.print_table(("discount", ">amount", "for", "on"), map(_format_row, response["discounts"]))
    else:
        output.print_line("No discounts yet. Add one with `coopnode discount set`.")
    if response["offered"]:
        output.print_line()
        rows = (
            (entry["member_name"], entry["name"], _format_amount(entry), _format_scope(entry))
            for entry in response["offered"]
        )
        output.print_table(("offered by", "discount", ">amount", "on"), rows)
    output.legacy_print_publishing_status(response)


@discount.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode discount remove 'Among neighbours'")
@pass_state
def remove_discount(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove a discount."""
    response = state.call("discount.remove", name=name)
    output.legacy_print_published(response, f"Removed '{name}'.", as_json=as_json)


def _format_row(entry: dict[str, Any]) -> tuple[str, ...]:
    member_names = ", ".join(member["member_name"] for member in entry["members"])
    audience = AUDIENCE_LABELS.get(entry["audience"]) or entry["criterion"] or member_names
    return entry["name"], _format_amount(entry), audience, _format_scope(entry)


def _format_amount(entry: dict[str, Any]) -> str:
    return f"now {entry['price']['text']}" if entry["price"] else f"{entry['discount_bp'] / 100:g} %"


def _format_scope(entry: dict[str, Any]) -> str:
    parts = [" > ".join(entry["category"] or ()), entry["tag"] or "", ", ".join(entry["skus"] or ())]
    if entry["min_quantity"]:
        parts.append(f"minimum quantity {entry['min_quantity']}")
    if entry["until_ms"]:
        day = datetime.fromtimestamp(entry["until_ms"] / 1_000, UTC).strftime("%Y-%m-%d")
        parts.append(f"until {day}{' (expired)' if entry['is_over'] else ''}")
    return ", ".join(filter(None, parts)) or "everything"
