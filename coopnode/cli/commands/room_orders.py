"""The `coopnode room order`, `supplies`, `export` and `dates` commands."""

from __future__ import annotations

import json
from pathlib import Path

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.command("order")
@click.argument("room")
@click.argument("order")
@click.option("--task", default="", help="Key or title prefix of the related task.")
@json_option
@with_examples("coopnode room order energy 2027-00017 --task 'Mount the panels'")
@pass_state
def link_order(state: CliContext, room: str, order: str, task: str, *, as_json: bool) -> None:
    """Link an order (by number) or checkout (by link) to ROOM.

    Participants see its title, number, total and status, which your node keeps up to date.
    """
    response = state.call_and_broadcast("room.order", room=room, order=order, task=task)
    if as_json:
        output.print_json(response)
        return
    titles = {entry["key"]: entry["title"] for entry in response["tasks"]}
    rows = [
        (entry["number"], entry["title"], entry["seller"], entry["status"], titles.get(entry["task"], ""))
        for entry in response["orders"]
    ]
    output.print_table(("number", "item", "seller", "status", "for"), rows)


@click.command("needs")
@click.argument("room")
@json_option
@with_examples("coopnode room needs energy", "coopnode room needs energy | coopnode shopping-list keep panels -")
@pass_state
def print_needs(state: CliContext, room: str, *, as_json: bool) -> None:
    """Print a shopping list of what ROOM's open tasks still need."""
    response = state.call("room.needs", room=room)
    if as_json:
        output.print_json(response)
        return
    for entry in response["lines"]:
        output.print_line(entry)
    if not response["lines"]:
        output.print_note("Nothing is needed now.")


@click.command("export")
@click.argument("room")
@click.argument("file", default="-", type=click.Path(dir_okay=False, allow_dash=True))
@click.option(
    "--format",
    "form",
    default="markdown",
    show_default=True,
    type=click.Choice(["markdown", "json"]),
    help="Output format.",
)
@with_examples("coopnode room export energy energy.md", "coopnode room export energy --format json")
@pass_state
def export_room(state: CliContext, room: str, file: str, form: str) -> None:
    """Export ROOM and its history to FILE or standard output."""
    response = state.call("room.export", room=room, form=form)
    if file == "-" and form == "json":
        output.print_json(response)
    elif file == "-":
        output.print_line(response["text"].rstrip("\n"), multiline=True)
    else:
        text = response["text"] if form == "markdown" else json.dumps(response, indent=2, ensure_ascii=False)
        Path(file).write_text(text, "utf-8")
        output.print_note(f"Exported the room to {file}.")


@click.command("calendar")
@click.option("--renew", is_flag=True, help="Generate a new URL and invalidate the old one.")
@json_option
@with_examples("coopnode room calendar", "coopnode room calendar --renew")
@pass_state
def print_calendar_url(state: CliContext, *, renew: bool, as_json: bool) -> None:
    """Print your private calendar URL for votes and due dates.

    Subscribe to it in any calendar app that can reach your node. Anyone with the URL can read the calendar.
    """
    response = state.call("room.dates", renew=renew)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(response["url"])


COMMANDS = (link_order, print_needs, export_room, print_calendar_url)
