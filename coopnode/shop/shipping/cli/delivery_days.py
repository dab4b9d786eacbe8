"""The `coopnode delivery-days` commands: fixed days for delivery and pickup."""

from __future__ import annotations

from typing import Any

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation, refuse_dropped_settings, replace_option
from coopnode.shop.shipping.rpc_schemas import DeliveryDaysList, ListDeliveryDays, RemoveDeliveryDays, SetDeliveryDays

WEEKDAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")


@click.group("delivery-days")
@with_examples("coopnode delivery-days set van tue fri --cutoff 18:00 --capacity 30", "coopnode delivery-days list")
def delivery_days() -> None:
    """Offer delivery or pickup on fixed days, with cut-off times and capacity."""


@add_command(
    delivery_days,
    "set",
    "van tue fri --cutoff 18:00 --capacity 30 --closed 2027-12-24",
    "pick-up sat --days-before 2 --hours 9:00-13:00 --time-zone Europe/Berlin",
)
@click.argument("method")
@click.argument("weekdays", nargs=-1, required=True, type=click.Choice(WEEKDAYS, case_sensitive=False))
@click.option(
    "--days-before", "cutoff_days", type=int, default=1, show_default=True, help="Orders close this many days before."
)
@click.option("--cutoff", "cutoff_time", default="12:00", show_default=True, help="Local time at which they close.")
@click.option("--time-zone", default="", help="Such as Europe/Berlin. Default: that of your location.")
@click.option("--hours", default="", help="Hours to show to buyers, such as 14:00-18:00.")
@click.option("--capacity", type=int, help="Orders per day. Default: no limit.")
@click.option("--closed", multiple=True, help="A date, or a period such as 2027-08-02..2027-08-15. Repeatable.")
@click.option("--extra", multiple=True, help="A date to offer besides the weekdays. Repeatable.")
@replace_option
def set_days(state: CliContext, method: str, weekdays: tuple[str, ...], *, replace: bool, **fields: Any) -> None:
    """Offer METHOD only on these weekdays, replacing its previous days.

    METHOD is the name of a shipping method, or pick-up. Existing orders keep their days.
    """
    numbers = tuple(WEEKDAYS.index(name) + 1 for name in weekdays)
    request = SetDeliveryDays(method, numbers, **fields)
    if not replace:
        listed = state.execute(ListDeliveryDays())
        with_zone = SetDeliveryDays(method, numbers, **fields | {"time_zone": listed.default_time_zone})
        refuse_dropped_settings(with_zone, listed.schedules, "method")
    output.print_published(state.execute(request), f"Saved the days of '{method}'.")


def _print_days(result: DeliveryDaysList) -> None:
    for schedule in result.schedules:
        weekdays = " ".join(WEEKDAYS[number - 1] for number in schedule.weekdays)
        output.print_line(f"{schedule.method}: {weekdays} {schedule.hours}".rstrip())
        output.print_line(f"Cut-off: {schedule.cutoff_time} {schedule.time_zone}, days before: {schedule.cutoff_days}")
        if schedule.closed:
            output.print_line(f"Closed: {', '.join(schedule.closed)}")
        if schedule.extra:
            output.print_line(f"Extra: {', '.join(schedule.extra)}")
        rows = (
            (day.date, day.order_count, "closed" if day.is_closed else schedule.capacity or "") for day in schedule.days
        )
        output.print_table(("day", ">orders", ">capacity"), rows)
    if not result.schedules:
        output.print_line("No fixed days yet. Add them with `coopnode delivery-days set`.")
    output.print_publication_status(result.publication)


add_operation(delivery_days, ListDeliveryDays, _print_days)
add_operation(delivery_days, RemoveDeliveryDays, "'{method}' no longer has fixed days.", "van")
