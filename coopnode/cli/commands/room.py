"""The `coopnode room` commands: goal rooms and their participants.

Commands from `room_goals` and `room_orders` are added at the end of this module.
"""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.commands import room_goals, room_orders, testimonial
from coopnode.cli.commands.room_goals import drop_unset_options, goal_options, run_room_action
from coopnode.cli.commands.room_output import DEFAULT_MAX_MESSAGES, RoomPrinter, format_day, get_unique_prefix_length
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples

_PENDING_LABELS = {"sign": "your signature", "commitment": "commitment confirmation", "renewal": "renewal decision"}


@click.group()
@with_examples("coopnode room open 'Halve our energy bill' --invite 'Solar Hill'", "coopnode room show halve")
def room() -> None:
    """Work toward a goal with sellers and experts.

    ROOM is a prefix of the room's title or ID.
    """


@room.command("list")
@json_option
@with_examples("coopnode room list")
@pass_state
def list_rooms(state: CliContext, *, as_json: bool) -> None:
    """List your rooms, most recently updated first."""
    response = state.call("room.list")
    if as_json:
        output.print_json(response)
        return
    rooms = response["rooms"]
    length = get_unique_prefix_length(entry["room"] for entry in rooms)
    rows = [
        (
            entry["room"][:length],
            entry["title"],
            entry["role"],
            entry["participants"],
            entry["status"],
            ", ".join(_PENDING_LABELS.get(name, name) for name in entry["pending_actions"]),
            format_day(entry["due_ms"]),
            "yes" if entry["unread"] else "",
        )
        for entry in rooms
    ]
    if rows:
        output.print_table(("room", "title", "your role", ">people", "status", "pending", "next due", "unread"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'room')}.")


@room.command("open")
@click.argument("title")
@click.option("--invite", "invited", multiple=True, metavar="MEMBER", help="Invite a member as a seller. Repeatable.")
@click.option("--name", default="", help="Your display name in the room. Default: your shop's name.")
@click.option("--goal", help="The goal in your own words. You can add it later.")
@goal_options
@json_option
@with_examples(
    "coopnode room open 'Energy' --invite 'Solar Hill' --goal 'Halve our energy bill' --budget '12000 EUR'",
    "coopnode room open 'Point of sale with live stock' --invite 'POS Works'",
)
@pass_state
def open_room(
    state: CliContext, /, title: str, invited: tuple[str, ...], name: str, *, as_json: bool, **goal: Any
) -> None:
    """Open a room with you as its buyer.

    The buyer invites participants and closes the room.
    """
    response = state.call_and_broadcast(
        "room.open", title=title, invite=list(invited), name=name, goal=drop_unset_options(goal) or None
    )
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"Room {response['room'][:8]} is open: {response['title']}")
    output.print_line(
        RoomPrinter(response).format_participants()
        if len(response["participants"]) > 1
        else "Invite participants with `coopnode room invite`."
    )


@room.command("show")
@click.argument("room")
@click.option(
    "--messages",
    "messages",
    default=DEFAULT_MAX_MESSAGES,
    show_default=True,
    type=click.IntRange(0),
    help="Number of messages to show.",
)
@json_option
@with_examples("coopnode room show energy", "coopnode room show energy --messages 100")
@pass_state
def show_room(state: CliContext, room: str, messages: int, *, as_json: bool) -> None:
    """Show ROOM with its goal, plan, messages and participants."""
    with state.open_client() as client:
        response = client.call("room.show", room=room)
        if as_json:
            output.print_json(response)
            return
        client.call("room.seen", room=response["room"])
    RoomPrinter(response).print(messages)


@room.command("comment")
@click.argument("room")
@click.argument("text")
@click.option(
    "--item", metavar="KEY", help="Key or key prefix of the related task, commitment, scenario or other item."
)
@json_option
@with_examples("coopnode room comment energy 'The meter is behind the oven.'")
@pass_state
def post_message(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Post TEXT to everyone in ROOM."""
    run_room_action(state, room, "comment", fields, as_json, lambda response: f"Posted in {response['title']}.")


# Participants


@room.command("invite")
@click.argument("room")
@click.argument("member", default="")
@click.option("--guest", default="", metavar="NAME", help="Invite a guest by private link instead of a member.")
@click.option(
    "--role",
    type=click.Choice(("seller", "expert", "partner")),
    default="seller",
    show_default=True,
    help="Sellers co-sign the goal and measures; experts and partners do not.",
)
@click.option("--email", default="", help="With --guest: email address for notifications.")
@click.option(
    "--without-history", "hide_chat_history", is_flag=True, help="Hide earlier messages from the new participant."
)
@json_option
@with_examples(
    "coopnode room invite energy 'Heat Works' --role expert",
    "coopnode room invite energy --guest 'Rosa Lind' --role partner",
)
@pass_state
def invite_participant(state: CliContext, /, *, as_json: bool, **fields: Any) -> None:
    """Invite MEMBER or a guest to ROOM (buyer only)."""
    response = state.call_and_broadcast("room.invite", **fields)
    if as_json:
        output.print_json(response)
        return
    output.print_line(RoomPrinter(response).format_participants())
    if response["link"]:
        _print_link(state, response["link"])


@room.command("guests")
@json_option
@with_examples("coopnode room guests")
@pass_state
def list_guests(state: CliContext, *, as_json: bool) -> None:
    """List the guests that your node hosts in any room."""
    response = state.call("room.guests")
    if as_json:
        output.print_json(response)
        return
    rows = response["guests"]
    length = get_unique_prefix_length(entry["room"] for entry in rows)
    table_rows = [
        (
            entry["name"],
            entry["role"],
            entry["room"][:length],
            entry["title"],
            entry["status"],
            format_day(entry["created_ms"]),
            entry["email"],
        )
        for entry in rows
    ]
    if table_rows:
        output.print_table(("guest", "role", "room", "title", "status", "started", "email"), table_rows)
    output.print_line(f"{output.pluralize(len(rows), 'guest')}.")


@room.command("link")
@click.argument("room")
@click.argument("guest")
@json_option
@with_examples("coopnode room link energy 'Rosa Lind'")
@pass_state
def replace_guest_link(state: CliContext, room: str, guest: str, *, as_json: bool) -> None:
    """Replace GUEST's private link to ROOM.

    The old link stops working. Verify who is asking: anyone with the link can act as this guest.
    """
    response = state.call("room.link", room=room, guest=guest)
    if as_json:
        output.print_json(response)
    else:
        _print_link(state, response["link"])


@room.command("remove")
@click.argument("room")
@click.argument("participant", metavar="PARTICIPANT")
@click.option("--reason", default="", help="Reason shown to everyone in the room.")
@json_option
@with_examples("coopnode room remove energy 'Heat Works' --reason 'They have no time this year.'")
@pass_state
def remove_participant(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Remove PARTICIPANT from ROOM (buyer only).

    They keep what they have already received.
    """
    run_room_action(
        state, room, "remove_participant", fields, as_json, lambda response: RoomPrinter(response).format_participants()
    )


@room.command("leave")
@click.argument("room")
@click.option("--reason", default="", help="Reason shown to everyone in the room.")
@json_option
@with_examples("coopnode room leave energy --reason 'We have no time this year.'")
@pass_state
def leave_room(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Leave ROOM. The buyer must close it instead."""
    run_room_action(state, room, "leave", fields, as_json, lambda response: f"You have left {response['title']}.")


@room.command("forget")
@click.argument("room")
@json_option
@with_examples("coopnode room forget energy")
@pass_state
def delete_room(state: CliContext, room: str, *, as_json: bool) -> None:
    """Delete your copy of a ROOM that is closed or that you left."""
    response = state.call("room.forget", room=room)
    if as_json:
        output.print_json(response)
    else:
        output.print_line("The room was deleted from your node.")


def _print_link(state: CliContext, secret: str) -> None:
    """Print a guest link, using the node's public URL if it has one."""
    from coopnode.common import config as config_module
    from coopnode.common.data_dir import read_runtime_info

    config, runtime_info = config_module.load_config(state.data_dir.config), read_runtime_info(state.data_dir)
    local_url = (
        runtime_info.url if runtime_info is not None else f"http://{config.host}:{config.port}" if config.port else ""
    )
    public_url = config.public_url.rstrip("/")
    output.print_line(f"{public_url or local_url}/room/{secret}")
    output.print_note(
        "Anyone with this link can act as this guest, so do not share it with others. It is shown only once."
    )
    if not public_url:
        output.print_note(
            "That address only works on this machine. To invite someone elsewhere, set 'public_url' in this "
            "node's settings first."
        )


for command in (*room_goals.COMMANDS, *room_orders.COMMANDS, testimonial.give_testimonial):
    room.add_command(command)
