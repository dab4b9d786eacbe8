"""The `coopnode shopping-list` commands: shopping lists, matching and route planning."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError

MODES = ("best", "cheapest", "shortest", "fewest_stops", "delivered")


@click.group("shopping-list")
@with_examples(
    "coopnode shopping-list match shopping.txt", "coopnode shopping-list plan shopping.txt --from 47.05,8.30"
)
def shopping_list() -> None:
    """Match a shopping list to sellers and plan a route."""


@shopping_list.command("add")
@click.argument("name")
@click.argument("file")
@json_option
@with_examples("coopnode shopping-list add saturday shopping.txt", "coopnode shopping-list add saturday -")
@pass_state
def save_list(state: CliContext, name: str, file: str, *, as_json: bool) -> None:
    """Save the list in FILE (- for stdin) under NAME."""
    response = state.call("shopping_list.keep", name=name, text=_read_list_file(file))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"'{response['name']}' has {output.pluralize(response['lines'], 'item')}.")


@shopping_list.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode shopping-list remove saturday")
@pass_state
def remove_list(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove a saved list."""
    response = state.call("shopping_list.remove", name=name)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"Removed '{name}'.")


@shopping_list.command("show")
@click.argument("name", required=False)
@json_option
@with_examples("coopnode shopping-list show", "coopnode shopping-list show saturday")
@pass_state
def show_lists(state: CliContext, name: str | None, *, as_json: bool) -> None:
    """Show your saved lists, or the contents of one."""
    response = state.call("shopping_list.show", name=name)
    if as_json:
        output.print_json(response)
    elif name is not None:
        output.print_line(response["text"], multiline=True)
    elif response["lists"]:
        output.print_table(
            ("list", "changed"), [(item["name"], output.format_time(item["changed_ms"])) for item in response["lists"]]
        )
    else:
        output.print_line("No saved lists. Add one with `coopnode shopping-list add NAME FILE`.")


@shopping_list.command("choose")
@click.argument("line")
@click.option("--only", multiple=True, type=int, help="Accept only this product number. Repeatable.")
@click.option("--never", multiple=True, type=int, help="Exclude this product number. Repeatable.")
@json_option
@with_examples("coopnode shopping-list choose flour --only 8040000000056", "coopnode shopping-list choose flour")
@pass_state
def set_preference(
    state: CliContext, line: str, only: tuple[int, ...], never: tuple[int, ...], *, as_json: bool
) -> None:
    """Save your product preference for LINE on all lists.

    Without options, the preference is cleared.
    """
    response = state.call("shopping_list.choose", line=line, only=list(only), never=list(never))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(
            f"Saved the preference for '{response['words']}'."
            if only or never
            else f"Cleared the preference for '{response['words']}'."
        )


@shopping_list.command("match")
@click.argument("file")
@click.option("--near", default="", help="Your coordinates: 52.5163,13.3777.")
@json_option
@with_examples("coopnode shopping-list match shopping.txt", "coopnode shopping-list match saturday --near 47.05,8.30")
@pass_state
def match_list(state: CliContext, file: str, near: str, *, as_json: bool) -> None:
    """Find sellers for the items in FILE.

    FILE is a text or CSV file, - for stdin, or the name of a saved list.
    """
    response = state.call("shopping_list.match", **_load_list_arguments(state, file), near=near)
    if as_json:
        output.print_json(response)
        return
    output.print_table(
        ("item", "best match", "buy", ">cost", "seller", "product"), map(_format_match_row, response["lines"])
    )
    output.print_line(f"{response['found']} of {output.pluralize(len(response['lines']), 'item')} found.")
    if response["note"]:
        output.print_note(response["note"])


@shopping_list.command("plan")
@click.argument("file")
@click.option(
    "--from",
    "near",
    default="",
    help="Start: coordinates such as 52.5163,13.3777, or a town with members. Default: the first shop.",
)
@click.option("--to", "end", default="", help="Destination. Default: the start.")
@click.option("--leave", default="", help="Departure time: 2027-03-14T09:30. Default: when the shops are open.")
@click.option(
    "--by", type=click.Choice(["car", "bike", "foot"]), default="car", show_default=True, help="Mode of travel."
)
@click.option("--mode", type=click.Choice(MODES), default="best", show_default=True, help="What to optimize for.")
@click.option("--stops", type=click.IntRange(1, 50), help="Maximum number of stops.")
@click.option("--km", type=click.IntRange(1, 10_000), help="Maximum distance in kilometers.")
@click.option("--minutes", type=click.IntRange(1, 1_440), help="Maximum duration in minutes.")
@click.option("--budget", help="Maximum cost, including shipping.")
@click.option("--criterion", "criteria", multiple=True, help="Only sellers that meet this criterion.")
@click.option(
    *("--prove", "prove_s"),
    type=click.IntRange(1, 3_600),
    metavar="SECONDS",
    help="Search this long, then report whether a better plan could exist.",
)
@json_option
@with_examples(
    "coopnode shopping-list plan shopping.txt --from 47.05,8.30",
    "coopnode shopping-list plan saturday --from 47.05,8.30 --mode cheapest --stops 3",
    "coopnode shopping-list plan saturday --from 47.05,8.30 --prove 60",
)
@pass_state
def plan_route(
    state: CliContext, /, file: str, *, km: int | None, budget: str | None, as_json: bool, **fields: Any
) -> None:
    """Plan a route for the items in FILE, as for `match`."""
    fields["metres"] = None if km is None else km * 1_000
    fields["budget_minor"] = None if budget is None else _parse_budget(state, budget)
    fields["criteria"] = list(fields["criteria"])
    arguments = {name: value for name, value in fields.items() if value not in (None, "")}
    response = state.call("shopping_list.plan", **_load_list_arguments(state, file), **arguments)
    if as_json:
        output.print_json(response)
        return
    best_plan, *_others = response["plans"]
    print_plan(best_plan)
    if best_plan["missing"]:
        output.print_note("Your own products are excluded.")
    if optimality := best_plan["assurance"]:
        output.print_line(optimality["text"])
        if optimality["known"] == "no_solver":
            output.print_note(
                "To prove optimality, install OR-Tools with `pip install 'coopnode[planner]'` and restart the node."
            )
    output.print_line()
    output.print_table(
        ("by", ">cost", ">km", ">minutes", ">stops", ">missing"), map(_format_plan_row, response["plans"])
    )
    if response["note"]:
        output.print_note(response["note"])


def print_plan(route: dict[str, Any]) -> None:
    """Print a plan's stops, shipments and missing items."""
    for number, stop in enumerate(route["stops"], 1):
        output.print_line(f"{number}. {stop['member_name']}, {stop['arrive'][-5:]}, {stop['metres'] / 1_000:.1f} km")
        _print_items(stop["things"])
    for shipment in route["parcels"]:
        output.print_line(
            f"{shipment['member_name']} ships by {shipment['way'] or 'delivery'}, {shipment['fee']['text']}"
        )
        _print_items(shipment["things"])
    for item in route["missing"]:
        output.print_line(f"Missing: {item['line']}. {item['text']}")


def _print_items(items: list[dict[str, Any]]) -> None:
    for item in items:
        output.print_line(f"   {item['buy']} {item['title']}, {item['cost']['text']}")


def _format_plan_row(route: dict[str, Any]) -> tuple[str, ...]:
    costs = [price["text"] for price in (route["goods"], route["delivery"]) if price and price["minor"]]
    return (
        route["mode"].replace("_", " "),
        " + ".join(costs),
        f"{route['metres'] / 1_000:.1f}",
        str(route["seconds"] // 60),
        str(len(route["stops"])),
        str(len(route["missing"])),
    )


def _format_match_row(line: dict[str, Any]) -> tuple[str, ...]:
    product = min((item for item in line["things"] if item["will_do"]), key=_get_cost_sort_key, default=None)
    if product is None:
        return line["raw"], "not available", "", "", "", ""
    offer = product["offers"][0]
    more = f" and {product['sellers'] - 1} more" if product["sellers"] > 1 else ""
    cost = "" if offer["cost"] is None else offer["cost"]["text"]
    return line["raw"], offer["title"], offer["buy"], cost, offer["member_name"] + more, product["number"]


def _get_cost_sort_key(product: dict[str, Any]) -> tuple[bool, int]:
    cost = product["offers"][0]["cost"]
    return cost is None, 0 if cost is None else cost["minor"]


def _load_list_arguments(state: CliContext, file: str) -> dict[str, Any]:
    """Return the text of a file, or else of the saved list with that name."""
    if file != "-" and not Path(file).exists():
        saved = next((item for item in state.call("shopping_list.show")["lists"] if item["name"] == file), None)
        if saved is None:
            raise InvalidInputError("No file or saved list is named '{file}'.", file=file)
        return {"text": state.call("shopping_list.show", name=file)["text"]}
    return {"text": _read_list_file(file)}


def _read_list_file(file: str) -> str:
    if Path(file).is_dir():
        raise InvalidInputError("{file} is a directory, not a file.", file=file)
    data = sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes()
    from coopnode.shopping.models import decode_text_file

    return decode_text_file(data)


def _parse_budget(state: CliContext, text: str) -> int:
    from coopnode.common import config
    from coopnode.common.errors import ParseError
    from coopnode.common.money import parse_price

    try:
        price_minor = parse_price(text, config.load_config(state.data_dir.config).currency)
        if not price_minor:
            raise ParseError("the budget must be greater than zero: enter an amount or omit --budget")
        return price_minor
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error) from error
