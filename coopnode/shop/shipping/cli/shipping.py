"""The `coopnode shipping` commands: shipping methods and rates."""

from __future__ import annotations

import click
from msgspec import structs

from coopnode.common.errors import InvalidInputError, parsing_input
from coopnode.common.measures import DISTANCE, WEIGHT, parse_weight_rate
from coopnode.common.money import format_minor, parse_price_input
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation, refuse_dropped_settings, replace_option
from coopnode.node.cli.option_types import COUNTRY, CURRENCY
from coopnode.node.inventory.rpc_schemas import GetShopDefaults
from coopnode.shop.shipping import rpc_schemas


@click.group("shipping")
@with_examples("coopnode shipping set parcel --fee 5.90 --free-from 60", "coopnode shipping list")
def shipping() -> None:
    """Manage shipping methods and rates."""


@add_command(
    shipping,
    "set",
    "'cargo bike' --fee 3 --minimum 15 --within 8 --days 0-1",
    "parcel --fee 5.90 --free-from 60 --country DE --country AT",
    "parcel --fee 4.50 --over 2=6.90 --over 10=12 --max-weight 31.5",
)
@click.argument("name")
@click.option("--fee", required=True, help="Shipping rate per order, such as 5.90; 0 for free shipping.")
@click.option("--free-from", help="Order value from which shipping is free.")
@click.option("--minimum", help="Minimum order value.")
@click.option("--currency", type=CURRENCY, help="Currency of these amounts. Default: the configured currency.")
@click.option("--within", help="Maximum distance in kilometers, or such as 5mi.")
@click.option(
    "--country", "countries", multiple=True, type=COUNTRY, help="Country: its name or two-letter code. Repeatable."
)
@click.option("--postcode", "postcodes", multiple=True, help="Deliver only there, such as 79098 or 791*. Repeatable.")
@click.option("--days", help="Delivery time in days, such as 2 or 1-3.")
@click.option(
    "--over",
    "weight_rates",
    multiple=True,
    metavar="KG=FEE",
    help="Rate for orders heavier than KG, or 5lb. Repeatable.",
)
@click.option("--max-weight", help="Maximum weight in kilograms, or such as 70lb.")
@click.option(
    "--net/--gross",
    "is_net",
    default=None,
    help="The rates exclude or include tax. New ones are net in the US and Canada.",
)
@replace_option
def set_shipping_method(
    state: CliContext,
    name: str,
    *,
    fee: str,
    free_from: str | None,
    minimum: str | None,
    currency: str | None,
    within: str | None,
    countries: tuple[str, ...],
    postcodes: tuple[str, ...],
    days: str | None,
    weight_rates: tuple[str, ...],
    max_weight: str | None,
    is_net: bool | None,
    replace: bool,
) -> None:
    """Create or replace the shipping method NAME.

    Rates by weight use the products' weights. A product without one counts as weightless.
    """
    currency = currency or state.load_config().currency
    with parsing_input():
        rates = tuple(parse_weight_rate(text, currency) for text in weight_rates)
        within_m = None if within is None else DISTANCE.parse_limit(within, decimal=".,")
        max_weight_g = None if max_weight is None else WEIGHT.parse_limit(max_weight, decimal=".,")
    methods = state.execute(rpc_schemas.ListShippingMethods()).shipping_methods
    saved = [method for method in methods if method.name.casefold().split() == name.casefold().split()]
    if is_net is None and not state.execute(GetShopDefaults()).tax_included:
        is_net = not any(method.tax_included for method in saved)
    if is_net is not None:  # --gross drops nothing by accident
        saved = [structs.replace(method, tax_included=not is_net) for method in saved]
    request = rpc_schemas.SetShippingMethod(
        name=name,
        fee_minor=parse_price_input(fee, currency),
        currency=currency,
        free_from_minor=None if free_from is None else parse_price_input(free_from, currency),
        minimum_minor=None if minimum is None else parse_price_input(minimum, currency),
        within_m=within_m,
        countries=countries,
        postcodes=postcodes,
        days=None if days is None else _parse_days(days),
        weight_rates=rates,
        max_weight_g=max_weight_g,
        tax_included=not is_net,
    )
    if not replace:
        refuse_dropped_settings(request, saved)
    output.print_published(state.execute(request), f"Saved shipping method '{name}'.")


def _print_shipping_methods(result: rpc_schemas.ShippingMethodList) -> None:
    output.print_table(
        ("method", ">fee", ">free from", ">minimum order", "destinations", "days"),
        map(_format_row, result.shipping_methods),
        empty="No shipping methods yet. Add one with `coopnode shipping set`.",
    )
    output.print_line(
        f"Pickup{' at the shop' if result.pickup_places else ''} is {'on' if result.offers_pickup else 'off'}."
    )
    for place in result.pickup_places:
        note = "" if place.is_offered else " (not offered: its tax differs from your shop's)"
        output.print_line(f"Pickup place '{place.name}': {', '.join(place.address.splitlines())}{note}")
    output.print_publication_status(result.publication)


def _format_row(method: rpc_schemas.ShippingTermsView) -> tuple[str, ...]:
    country = "US" if method.currency == "USD" else ""
    area = ", ".join((*method.countries, *method.postcodes))
    if method.within_m is not None:
        area = f"within {DISTANCE.format_limit(method.within_m, country)} {area}".rstrip()
    fees = [format_minor(method.fee_minor, method.currency)]
    fees += [
        f"{format_minor(fee, method.currency)} over {WEIGHT.format_limit(grams, country)}"
        for grams, fee in method.weight_rates
    ]
    if method.max_weight_g is not None:
        area = f"{area} up to {WEIGHT.format_limit(method.max_weight_g, country)}".lstrip()
    return (
        method.name,
        ", ".join(fees) + ("" if method.tax_included else " plus tax"),
        "" if method.free_from_minor is None else format_minor(method.free_from_minor, method.currency),
        format_minor(method.minimum_minor, method.currency) if method.minimum_minor else "",
        area,
        "-".join(map(str, dict.fromkeys(method.days or ()))),
    )


def _parse_days(text: str) -> tuple[int, int]:
    min_days, _, max_days = text.partition("-")
    if not (min_days.isdecimal() and (max_days or min_days).isdecimal()):
        raise InvalidInputError("'{text}' is not a valid number of days: use 2 or 1-3.", text=text)
    return int(min_days), int(max_days or min_days)


def _print_holiday(view: rpc_schemas.HolidayView) -> None:
    for holiday in view.holidays:
        output.print_line(str(holiday.describe("Your shop")))
    if not view.holidays:
        output.print_line("Your shop is open.")
    for day in view.booked_days:
        output.print_line(f"{day} still has orders. Move them with `coopnode order bulk move --date {day} --to DAY`.")
    output.print_publication_status(view.publication)


add_operation(shipping, rpc_schemas.GetHoliday, _print_holiday)
add_operation(shipping, rpc_schemas.SetHoliday, _print_holiday, "2027-08-02 2027-08-15")
add_operation(shipping, rpc_schemas.RemoveHoliday, _print_holiday)
add_operation(shipping, rpc_schemas.ListShippingMethods, _print_shipping_methods)
add_operation(shipping, rpc_schemas.RemoveShippingMethod, "Removed '{name}'.", "parcel")
add_operation(
    shipping,
    rpc_schemas.SetPickupPlace,
    "Saved pickup place '{name}'. Give it days with `coopnode delivery-days set`.",
    "'Saturday market' 'Town Square, stall 12'",
)
add_operation(shipping, rpc_schemas.SetPickup, "Saved.", "--off", "--on")
