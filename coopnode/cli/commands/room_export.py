"""The `coopnode room` commands that export data: the shopping list, the whole room and the calendar."""

from __future__ import annotations

import json
from pathlib import Path

import click
import msgspec

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.goal_rooms.rpc_schemas import ExportRoom, GetCalendarUrl, GetRoomShoppingList


@click.command("shopping-list")
@click.argument("room")
@json_option
@with_examples(
    "coopnode room shopping-list energy", "coopnode room shopping-list energy | coopnode shopping-list keep panels -"
)
@pass_state
def print_shopping_list(state: CliContext, room: str, *, as_json: bool) -> None:
    """Print a shopping list of what ROOM's open tasks still need."""
    response = state.execute(GetRoomShoppingList(room))
    if as_json:
        output.print_json(response)
        return
    for line in response.lines:
        output.print_line(line)
    if not response.lines:
        output.print_note("Nothing is needed now.")


@click.command("export")
@click.argument("room")
@click.argument("file", default="-", type=click.Path(dir_okay=False, allow_dash=True))
@click.option(
    "--format",
    "export_format",
    default="markdown",
    show_default=True,
    type=click.Choice(["markdown", "json"]),
    help="Output format.",
)
@with_examples("coopnode room export energy energy.md", "coopnode room export energy --format json")
@pass_state
def export_room(state: CliContext, room: str, file: str, export_format: str) -> None:
    """Export ROOM and its history to FILE or standard output."""
    response = state.execute(ExportRoom(room, export_format))
    if file == "-" and export_format == "json":
        output.print_json(response)
    elif file == "-":
        output.print_line(response.markdown.rstrip("\n"), multiline=True)
    else:
        text = (
            response.markdown
            if export_format == "markdown"
            else json.dumps(msgspec.to_builtins(response), indent=2, ensure_ascii=False)
        )
        Path(file).write_text(text, "utf-8")
        output.print_note(f"Exported the room to {file}.")


@click.command("calendar")
@click.option("--reset", is_flag=True, help="Generate a new URL and invalidate the old one.")
@json_option
@with_examples("coopnode room calendar", "coopnode room calendar --reset")
@pass_state
def print_calendar_url(state: CliContext, *, reset: bool, as_json: bool) -> None:
    """Print your private calendar URL for votes and due dates.

    Subscribe to it in any calendar app that can reach your node. Anyone with the URL can read the calendar.
    """
    response = state.execute(GetCalendarUrl(reset))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(response.url)


COMMANDS = (print_shopping_list, export_room, print_calendar_url)
