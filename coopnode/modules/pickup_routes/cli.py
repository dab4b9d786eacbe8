"""The `coopnode pickup-route` commands: pickup routes for consolidated delivery."""

from __future__ import annotations

import click

from coopnode.common.money import format_minor, parse_price_input, parse_tax_rate_input
from coopnode.modules.pickup_routes import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation, refuse_dropped_settings, replace_option
from coopnode.node.cli.option_types import CURRENCY

METERS_PER_KM = GRAMS_PER_KG = 1_000


@click.group("pickup-route")
@with_examples(
    "coopnode pickup-route set 'cargo bike' --fee 2 --per-stop 1 --per-km 0.50", "coopnode pickup-route list"
)
def pickup_route() -> None:
    """Collect a buyer's orders from several sellers and deliver them.

    A pickup route is a delivery service that you offer for a fee: one trip from you, via the sellers, to the buyer.
    """


@add_command(pickup_route, "set", "'cargo bike' --fee 2 --per-stop 1 --per-km 0.50 --within 8 --max-kg 80 --tax 19")
@click.argument("name")
@click.option("--fee", required=True, help="Base fee per route, such as 2.00.")
@click.option("--per-stop", default="0", help="Fee per seller visited.")
@click.option("--per-km", default="0", help="Fee per started kilometer, from you via the sellers to the buyer.")
@click.option("--currency", type=CURRENCY, help="Currency of these fees. Default: the configured currency.")
@click.option("--within", "within_km", type=click.FloatRange(0.001, 21_000), help="Maximum distance in kilometers.")
@click.option("--max-kg", "max_kg", type=click.FloatRange(0.001, 1_000_000), help="Maximum load in kilograms.")
@click.option("--tax", help="Tax rate included in the fees, in percent.")
@replace_option
def set_pickup_route(
    state: CliContext,
    name: str,
    *,
    fee: str,
    per_stop: str,
    per_km: str,
    currency: str | None,
    within_km: float | None,
    max_kg: float | None,
    tax: str | None,
    replace: bool,
) -> None:
    """Create or replace the pickup route NAME.

    It is offered to buyers when it costs less than separate deliveries.
    """
    currency = currency or state.load_config().currency
    request = schemas.SetPickupRoute(
        name=name,
        fee_minor=parse_price_input(fee, currency),
        currency=currency,
        per_stop_minor=parse_price_input(per_stop, currency),
        per_km_minor=parse_price_input(per_km, currency),
        within_m=None if within_km is None else round(within_km * METERS_PER_KM),
        max_weight_g=None if max_kg is None else round(max_kg * GRAMS_PER_KG),
        tax_bp=None if tax is None else parse_tax_rate_input(tax, "tax"),
    )
    if not replace:
        refuse_dropped_settings(request, state.execute(schemas.ListPickupRoutes()).pickup_routes)
    message = f"Saved pickup route '{name}'. It is offered to buyers when it saves them money."
    output.print_published(state.execute(request), message)


def _print_deliveries(result: schemas.RouteDeliveryList) -> None:
    rows = (
        (order.number, stop.member_name, stop.number, stop.status, ", ".join(f"{n} x {t}" for t, n in stop.goods))
        for order in result.orders
        for stop in order.pickups
    )
    empty = "" if result.orders else "No deliveries are open."
    output.print_table(("delivery", "seller", "order", "status", "goods"), rows, empty=empty)


def _print_pickup_routes(result: schemas.PickupRouteList) -> None:
    output.print_table(
        ("name", ">per route", ">per stop", ">per km", "range", "load"),
        map(_format_row, result.pickup_routes),
        empty="No pickup routes yet. Add one with `coopnode pickup-route set`.",
    )
    output.print_publication_status(result.publication)


def _format_row(route: schemas.PickupRouteTermsView) -> tuple[str, ...]:
    fees = (format_minor(fee, route.currency) for fee in (route.fee_minor, route.per_stop_minor, route.per_km_minor))
    radius = "" if route.within_m is None else f"within {route.within_m / METERS_PER_KM:g} km"
    load = "" if route.max_weight_g is None else f"{route.max_weight_g / GRAMS_PER_KG:g} kg"
    return route.name, *fees, radius, load


add_operation(pickup_route, schemas.ListPickupRoutes, _print_pickup_routes)
add_operation(pickup_route, schemas.ListRouteDeliveries, _print_deliveries)
add_operation(pickup_route, schemas.RemovePickupRoute, "Removed '{name}'.", "'cargo bike'")
