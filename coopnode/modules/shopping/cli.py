"""The `coopnode shopping-list` commands: shopping lists, matching and route planning."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Iterable, Sequence
from datetime import datetime
from pathlib import Path
from typing import Any, get_args

import click

from coopnode.common.errors import InvalidInputError, parsing_input
from coopnode.modules.shopping import rpc_schemas
from coopnode.modules.shopping.schemas import (
    ListCandidateSchema,
    ListLineSchema,
    ListOfferSchema,
    PartnerListingSchema,
    TripModeName,
    TripPlanSchema,
    TripPurchaseSchema,
    VehicleName,
)
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation

_PARTNERS_OPTION = click.option(
    "--partners/--no-partners",
    "ask_partners",
    default=True,
    help="Ask partner co-ops about missing items, as by default.",
)


@click.group("shopping-list")
@with_examples(
    "coopnode shopping-list match shopping.txt", "coopnode shopping-list plan shopping.txt --from 47.05,8.30"
)
def shopping_list() -> None:
    """Match a shopping list to sellers and plan a route."""


@add_command(shopping_list, "add", "saturday shopping.txt", "saturday -")
@click.argument("name")
@click.argument("file")
def save_list(state: CliContext, name: str, file: str) -> None:
    """Save the list in FILE (- for stdin) under NAME."""
    response = state.execute(rpc_schemas.SaveShoppingList(name=name, text=_read_list_file(file)))
    output.exit_if_json(response)
    output.print_line(f"'{response.name}' has {output.pluralize(len(response.lines), 'item')}.")


@add_command(shopping_list, "set-preference", "flour --only 8040000000056", "flour")
@click.argument("line")
@click.option("--only", multiple=True, help="Accept only this product number. Repeatable.")
@click.option("--exclude", multiple=True, help="Exclude this product number. Repeatable.")
def set_preference(state: CliContext, line: str, only: tuple[str, ...], exclude: tuple[str, ...]) -> None:
    """Save your product preference for LINE on all lists.

    Without options, the preference is cleared.
    """
    response = state.execute(rpc_schemas.SetProductPreference(line=line, only=only, exclude=exclude))
    output.exit_if_json(response)
    output.print_line(
        f"Saved the preference for '{response.key}'."
        if only or exclude
        else f"Cleared the preference for '{response.key}'."
    )


@add_command(shopping_list, "match", "shopping.txt", "saturday --near 47.05,8.30")
@click.argument("file")
@click.option("--near", default="", help="Your coordinates: 52.5163,13.3777.")
@_PARTNERS_OPTION
def match_list(state: CliContext, file: str, near: str, *, ask_partners: bool) -> None:
    """Propose a product for each item in FILE.

    FILE is a text or CSV file, - for stdin, or the name of a saved list.
    """
    response = state.execute(
        rpc_schemas.MatchShoppingList(text=_load_list_text(state, file), near=near, ask_partners=ask_partners)
    )
    output.exit_if_json(response)
    output.print_table(
        ("item", "best match", ">quantity", ">cost", "seller", "product"), map(_format_match_row, response.lines)
    )
    output.print_line(f"{response.found} of {output.pluralize(len(response.lines), 'item')} found.")
    for order in response.seller_carts:
        if order.total:
            method = order.shipping_methods[order.selected_method]
            output.print_line(f"{order.member_name}: {order.total.text}, including {method.fee.text} for {method.name}")
    if response.totals:
        output.print_line(f"Total: {' + '.join(total.text for total in response.totals)}")
    for line in response.lines:
        products = {product.number: product for product in line.products}
        if line.is_doubtful:
            reasons = ("Your choice is unavailable.",) if line.is_stale else line.products[0].reasons
            output.print_line(f"Check '{line.raw}': {' '.join(reasons)}")
        _print_choices(
            line.raw, [products[number] for number in (line.alternatives if line.is_doubtful else line.choices)]
        )
        _print_partner(line.raw, line.partner)
    if response.note:
        output.print_note(response.note)


@add_command(
    shopping_list,
    "plan",
    "shopping.txt --from 47.05,8.30",
    "saturday --from 47.05,8.30 --mode cheapest --max-stops 3",
    "saturday --from 47.05,8.30 --solver-time 60",
)
@click.argument("file")
@click.option(
    "--from",
    "near",
    default="",
    help="Start: coordinates such as 52.5163,13.3777, or a town with members. Default: the first shop.",
)
@click.option("--to", "end", default="", help="Destination. Default: the start.")
@click.option("--departure", default="", help="Earliest departure: 2027-03-14T09:30. Default: when the shops are open.")
@click.option(
    "--vehicle", type=click.Choice(get_args(VehicleName)), default="car", show_default=True, help="Mode of travel."
)
@click.option(
    "--mode", type=click.Choice(get_args(TripModeName)), default="best", show_default=True, help="What to optimize for."
)
@click.option("--max-stops", type=click.IntRange(1, 50), help="Maximum number of stops.")
@click.option("--max-km", type=click.IntRange(1, 10_000), help="Maximum distance in kilometers.")
@click.option("--max-minutes", type=click.IntRange(1, 1_440), help="Maximum duration in minutes.")
@click.option("--budget", help="Maximum cost, including shipping.")
@click.option("--substitutes", is_flag=True, help="No effect: only sellers and packs can change.")
@click.option("--criterion", "criteria", multiple=True, help="Only sellers that meet this criterion.")
@click.option(
    "--solver-time",
    "solver_time_s",
    type=click.IntRange(1, rpc_schemas.MAX_MEMBER_SOLVER_S),
    metavar="SECONDS",
    help="Search this long, then report whether a better plan could exist.",
)
@_PARTNERS_OPTION
def plan_route(
    state: CliContext, file: str, *, max_km: int | None, budget: str | None, solver_time_s: int | None, **fields: Any
) -> None:
    """Plan a route for the items in FILE, as for `match`."""
    request = rpc_schemas.PlanShoppingTrip(
        text=_load_list_text(state, file),
        max_distance_m=None if max_km is None else max_km * 1_000,
        budget_minor=None if budget is None else _parse_budget(state, budget),
        solver_time_s=solver_time_s or 0,
        **fields,
    )
    response = state.execute(request)
    output.exit_if_json(response)
    best_plan, *_others = response.plans
    print_plan(best_plan)
    if best_plan.missing:
        output.print_note("Your own products are excluded.")
    if optimality := best_plan.optimality:
        output.print_line(optimality.text)
        if optimality.status == "no_solver":
            output.print_note(
                "To prove optimality, install OR-Tools with `pip install -r requirements/planner.lock` "
                "and restart the node."
            )
    output.print_line()
    output.print_table(
        ("mode", ">cost", ">km", ">minutes", ">stops", ">missing"), map(_format_plan_row, response.plans)
    )
    if response.note:
        output.print_note(response.note)


def _print_saved_lists(response: rpc_schemas.SavedListCollection) -> None:
    rows = [(saved.name, output.format_time(saved.updated_at_ms)) for saved in response.lists]
    output.print_table(
        ("list", "updated"), rows, empty="No saved lists. Add one with `coopnode shopping-list add NAME FILE`."
    )


def _print_list(response: rpc_schemas.SavedListView) -> None:
    output.print_line(response.text, multiline=True)


def print_plan(plan: TripPlanSchema) -> None:
    """Print a shopping trip's pickup stops, its shipments and the items that were not found."""
    for number, stop in enumerate(plan.stops, 1):
        arrival = datetime.fromisoformat(stop.arrival)
        wait = f", after waiting {stop.wait_s // 60} min for it to open" if stop.wait_s >= 60 else ""
        output.print_line(f"{number}. {stop.member_name}, {arrival:%H:%M}, {stop.distance_m / 1_000:.1f} km{wait}")
        if stop.address:
            output.print_line(f"   {', '.join(stop.address.splitlines())}")
        _print_items(stop.items)
    for shipment in plan.shipments:
        output.print_line(
            f"{shipment.member_name} ships by {shipment.shipping_method or 'delivery'}, {shipment.fee.text}"
        )
        _print_items(shipment.items)
    for item in plan.missing:
        output.print_line(f"{'Partly missing' if item.is_partial else 'Missing'}: {item.line}. {item.text}")
        _print_choices(item.line, item.choices)
        _print_partner(item.line, item.partner)


def _print_partner(line: str, partner: PartnerListingSchema | None) -> None:
    if partner:
        output.print_line(f"For '{line}', the partner co-op {partner.coop_name} has {partner.title}.")


def _print_choices(line: str, choices: Sequence[ListCandidateSchema]) -> None:
    if choices:
        output.print_line(f"Choose with `coopnode shopping-list set-preference {shlex.quote(line)} --only NUMBER`:")
    for product in choices:
        offer = product.offers[0]
        cost = _format_cost(offer) or "price on request"
        output.print_line(f"   {product.number}  {offer.quantity_text} {offer.title}, {cost}, {offer.member_name}")


def _print_items(items: Iterable[TripPurchaseSchema]) -> None:
    for item in items:
        replaces = f" (instead of {item.replaces})" if item.replaces else ""
        doubt = f" (check that it fits '{item.line}')" if item.is_doubtful else ""
        output.print_line(f"   {item.quantity_text} {item.title}{replaces}, {item.cost.text}{doubt}")


def _format_plan_row(plan: TripPlanSchema) -> tuple[str, ...]:
    return (
        plan.mode.replace("_", " "),
        plan.total.text if plan.total and plan.total.minor else "",
        f"{plan.distance_m / 1_000:.1f}",
        str(plan.duration_s // 60),
        str(len(plan.stops)),
        str(len(plan.missing)),
    )


def _format_match_row(line: ListLineSchema) -> tuple[str, ...]:
    if not line.found:
        return line.raw, "choose below" if line.choices else "not available", "", "", "", ""
    product = line.products[0]
    offer = product.offers[0]
    more = f" and {product.seller_count - 1} more" if product.seller_count > 1 else ""
    title = f"{offer.title} (please check)" if line.is_doubtful else offer.title
    return line.raw, title, offer.quantity_text, _format_cost(offer), offer.member_name + more, product.number


def _format_cost(offer: ListOfferSchema) -> str:
    if offer.cost is None:
        return ""
    return f"{offer.cost.text} + {offer.deposit.text} deposit" if offer.deposit else offer.cost.text


def _load_list_text(state: CliContext, file: str) -> str:
    """Return the text of a file, or else of the saved list with that name."""
    if file == "-" or Path(file).exists():
        return _read_list_file(file)
    if not any(saved.name == file for saved in state.execute(rpc_schemas.ListShoppingLists()).lists):
        raise InvalidInputError("No file or saved list is named '{file}'.", file=file)
    return state.execute(rpc_schemas.GetShoppingList(file)).text


def _read_list_file(file: str) -> str:
    if Path(file).is_dir():
        raise InvalidInputError("{file} is a directory, not a file.", file=file)
    data = sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes()
    from coopnode.modules.shopping.models import decode_text_file

    return decode_text_file(data)


def _parse_budget(state: CliContext, text: str) -> int:
    from coopnode.common.errors import ParseError
    from coopnode.common.money import parse_price

    with parsing_input():
        price_minor = parse_price(text, state.load_config().currency)
        if not price_minor:
            raise ParseError("the budget must be greater than zero: enter an amount or omit --budget")
        return price_minor


add_operation(shopping_list, rpc_schemas.RemoveShoppingList, "Removed '{name}'.", "saturday")
add_operation(shopping_list, rpc_schemas.ListShoppingLists, _print_saved_lists)
add_operation(shopping_list, rpc_schemas.GetShoppingList, _print_list, "saturday")
