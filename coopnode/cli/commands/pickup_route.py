"""The `coopnode pickup-route` commands: pickup routes for consolidated delivery."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError

THOUSAND = 1_000


@click.group("pickup-route")
@with_examples(
    "coopnode pickup-route set 'cargo bike' --fee 2 --per-stop 1 --per-km 0.50", "coopnode pickup-route list"
)
def pickup_route() -> None:
    """Offer consolidated delivery from several sellers."""


@pickup_route.command("set")
@click.argument("name")
@click.option("--fee", required=True, help="Base fee per route, such as 2.00.")
@click.option("--per-stop", default="0", help="Fee per seller visited.")
@click.option("--per-km", default="0", help="Fee per started kilometer, from you via the sellers to the buyer.")
@click.option("--currency", help="Currency of these fees. Default: the configured currency.")
@click.option("--within", "within_km", type=click.FloatRange(0.001, 21_000), help="Maximum distance in kilometers.")
@click.option("--max-kg", "max_kg", type=click.FloatRange(0.001, 1_000_000), help="Maximum load in kilograms.")
@click.option("--tax", type=click.FloatRange(0, 100), help="Tax rate included in the fees, in percent.")
@json_option
@with_examples(
    "coopnode pickup-route set 'cargo bike' --fee 2 --per-stop 1 --per-km 0.50 --within 8 --max-kg 80 --tax 19"
)
@pass_state
def set_pickup_route(
    state: CliContext,
    /,
    name: str,
    *,
    currency: str | None,
    within_km: float | None,
    max_kg: float | None,
    tax: float | None,
    as_json: bool,
    **money: str,
) -> None:
    """Create or replace the pickup route NAME.

    It is offered to buyers when it costs less than separate deliveries.
    """
    from coopnode.common import config
    from coopnode.common.errors import ParseError
    from coopnode.common.money import parse_price

    fields: dict[str, Any] = {"currency": (currency or config.load_config(state.data_dir.config).currency).upper()}
    for field, text in money.items():
        try:
            fields[f"{field}_minor"] = parse_price(text, fields["currency"])
        except ParseError as error:
            raise InvalidInputError("{reason:sentence}", reason=error) from error
    if within_km is not None:
        fields["within_m"] = round(within_km * THOUSAND)
    if max_kg is not None:
        fields["max_weight_g"] = round(max_kg * THOUSAND)
    if tax is not None:
        fields["tax_bp"] = round(tax * 100)
    response = state.call("pickup_route.set", name=name, data=fields)
    output.legacy_print_published(
        response, f"Saved pickup route '{name}'. It is offered to buyers when it saves them money.", as_json=as_json
    )


@pickup_route.command("list")
@json_option
@with_examples("coopnode pickup-route list")
@pass_state
def list_pickup_routes(state: CliContext, *, as_json: bool) -> None:
    """List your pickup routes."""
    response = state.call("pickup_route.list")
    if as_json:
        output.print_json(response)
        return
    if response["tours"]:
        output.print_table(
            ("name", ">per route", ">per stop", ">per km", "range", "load"), map(_format_row, response["tours"])
        )
    else:
        output.print_line("No pickup routes yet. Add one with `coopnode pickup-route set`.")
    output.legacy_print_publishing_status(response)


@pickup_route.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode pickup-route remove 'cargo bike'")
@pass_state
def remove_pickup_route(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove a pickup route."""
    response = state.call("pickup_route.remove", name=name)
    output.legacy_print_published(response, f"Removed '{name}'.", as_json=as_json)


def _format_row(route: dict[str, Any]) -> tuple[str, ...]:
    radius = "" if route["within_m"] is None else f"within {route['within_m'] / THOUSAND:g} km"
    load = "" if route["max_weight_g"] is None else f"{route['max_weight_g'] / THOUSAND:g} kg"
    return route["name"], route["fee"], route["per_stop"], route["per_km"], radius, load
