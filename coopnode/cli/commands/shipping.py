"""The `coopnode shipping` commands: shipping methods and rates."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError

METERS_PER_KM = 1_000


@click.group("shipping")
@with_examples("coopnode shipping set parcel --fee 5.90 --free-from 60", "coopnode shipping list")
def shipping() -> None:
    """Manage shipping methods and rates."""


@shipping.command("set")
@click.argument("name")
@click.option("--fee", required=True, help="Shipping rate per order, such as 5.90; 0 for free shipping.")
@click.option("--free-from", help="Order value from which shipping is free.")
@click.option("--minimum", help="Minimum order value.")
@click.option("--currency", help="Currency of these amounts. Default: the configured currency.")
@click.option("--within", "within_km", type=click.FloatRange(0.001, 21_000), help="Maximum distance in kilometers.")
@click.option("--country", "countries", multiple=True, help="Two-letter country code (ISO 3166-1). Repeatable.")
@click.option("--days", help="Delivery time in days, such as 2 or 1-3.")
@json_option
@with_examples(
    "coopnode shipping set 'cargo bike' --fee 3 --minimum 15 --within 8 --days 0-1",
    "coopnode shipping set parcel --fee 5.90 --free-from 60 --country DE --country AT",
)
@pass_state
def set_shipping_method(
    state: CliContext,
    /,
    name: str,
    *,
    currency: str | None,
    within_km: float | None,
    countries: tuple[str, ...],
    days: str | None,
    as_json: bool,
    **money: str | None,
) -> None:
    """Create or replace the shipping method NAME."""
    from coopnode.common import config
    from coopnode.common.errors import ParseError
    from coopnode.common.money import parse_price

    fields: dict[str, Any] = {"currency": (currency or config.load_config(state.data_dir.config).currency).upper()}
    for field, text in money.items():
        if text is not None:
            try:
                fields[f"{field}_minor"] = parse_price(text, fields["currency"])
            except ParseError as error:
                raise InvalidInputError("{reason:sentence}", reason=error) from error
    if within_km is not None:
        fields["within_m"] = round(within_km * METERS_PER_KM)
    if countries:
        fields["countries"] = [country.upper() for country in countries]
    if days is not None:
        fields["days"] = _parse_days(days)
    response = state.call("shipping.set", way=name, data=fields)
    output.legacy_print_published(response, f"Saved shipping method '{name}'.", as_json=as_json)


@shipping.command("list")
@json_option
@with_examples("coopnode shipping list")
@pass_state
def list_shipping_methods(state: CliContext, *, as_json: bool) -> None:
    """List your shipping methods."""
    response = state.call("shipping.list")
    if as_json:
        output.print_json(response)
        return
    if response["ways"]:
        output.print_table(
            ("method", ">fee", ">free from", ">minimum order", "destinations", "days"),
            map(_format_row, response["ways"]),
        )
    else:
        output.print_line("No shipping methods yet. Add one with `coopnode shipping set`.")
    output.legacy_print_publishing_status(response)


@shipping.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode shipping remove parcel")
@pass_state
def remove_shipping_method(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove a shipping method."""
    response = state.call("shipping.remove", way=name)
    output.legacy_print_published(response, f"Removed '{name}'.", as_json=as_json)


def _format_row(method: dict[str, Any]) -> tuple[str, ...]:
    area = ", ".join(method["countries"])
    if method["within_m"] is not None:
        area = f"within {method['within_m'] / METERS_PER_KM:g} km {area}".rstrip()
    days = "" if method["days"] is None else "-".join(map(str, dict.fromkeys(method["days"])))
    return method["name"], method["fee"], method["free_from"] or "", method["minimum"] or "", area, days


def _parse_days(text: str) -> list[int]:
    min_days, _, max_days = text.partition("-")
    if not (min_days.isdigit() and (max_days or min_days).isdigit()):
        raise InvalidInputError("'{text}' is not a valid number of days: use 2 or 1-3.", text=text)
    return [int(min_days), int(max_days or min_days)]
