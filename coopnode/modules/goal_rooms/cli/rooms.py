"""The `coopnode room` commands: goal rooms and their participants.

Commands from `room_actions` are added at the end of this module.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from coopnode.modules.goal_rooms import rpc_schemas as schemas
from coopnode.modules.goal_rooms.cli import room_actions, room_output
from coopnode.modules.goal_rooms.cli.room_actions import drop_unset_options, goal_options
from coopnode.modules.goal_rooms.cli.room_output import KEY_LENGTH, format_day, format_local_day
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.protocol.limits import MAX_FILE_BYTES

_PENDING_LABELS = {"sign": "your signature", "commitment": "commitment confirmation", "handover": "hand-over"}


@click.group()
@with_examples("coopnode room add 'Halve our energy bill' --invite 'Solar Hill'", "coopnode room show halve")
def room() -> None:
    """Plan a project with sellers and experts in a goal room.

    A goal room is a private workspace where a buyer and invited members agree on a goal, plan the work and track the
    results. ROOM is a prefix of the room's title or ID.
    """


@add_command(
    room,
    "add",
    "'Energy' --invite 'Solar Hill' --goal 'Halve our energy bill' --budget '12000 EUR'",
    "'Growth plan' --prospect 'Lind Bakeries' --template sales",
)
@click.argument("title")
@click.option("--invite", multiple=True, metavar="MEMBER", help="Invite a member as a seller. Repeatable.")
@click.option("--name", expose_value=False, help="Ignored: you appear under your trading name.")
@click.option("--prospect", default="", metavar="NAME", help="Open the room as a seller, for a buyer without a node.")
@click.option("--email", default="", help="With --prospect: their address for notifications.")
@click.option("--buyer", default="", metavar="MEMBER", help="Open the room as a seller, for this member.")
@click.option(
    "--template", default="", help="sales, purchase, onboarding, or one of your rooms whose tasks are copied."
)
@click.option("--goal", help="The goal in your own words. You can add it later.")
@goal_options
def add_room(state: CliContext, /, **options: Any) -> None:
    """Create a room with you as its buyer, or as a seller for a prospect or member."""
    goal = {name: options.pop(name) for name in ("goal", "problem", "constraints", "budget", "metrics")}
    request = schemas.CreateRoom(goal=drop_unset_options(goal) or None, **options)
    response = state.execute_and_broadcast(request)
    output.exit_if_json(response)
    output.print_line(f"Room {response.room[:KEY_LENGTH]} created: {response.title}")
    if response.access_token:
        _print_link(state, response.access_token)


@add_command(room, "show", "energy", "energy --messages 100")
@click.argument("room")
@click.option("--messages", default=20, show_default=True, type=click.IntRange(0), help="Number of messages to show.")
def show_room(state: CliContext, room: str, messages: int) -> None:
    """Show ROOM with its goal, plan, messages and participants."""
    with state.open_client() as client:
        response = client.execute(schemas.GetRoom(room, is_complete=output.wants_json()))
        output.exit_if_json(response)
        client.execute(schemas.MarkRoomSeen(response.room))
    room_output.print_room(response, messages)


@room.group("file")
@with_examples("coopnode room file add energy roof.pdf")
def file_group() -> None:
    """Attach and download encrypted files."""


@add_command(file_group, "add", "coopnode room file add energy roof.pdf")
@click.argument("room")
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
def add_file(state: CliContext, room: str, file: Path) -> None:
    """Attach FILE, a document or image of up to 10 MB, to ROOM."""
    with file.open("rb") as stream:
        response = state.execute_and_broadcast(schemas.AttachRoomFile(room, file.name, stream.read(MAX_FILE_BYTES + 1)))
    output.exit_if_json(response)
    output.print_line(f"Attached {file.name}.")


@add_command(file_group, "get", "coopnode room file get energy roof.pdf copy.pdf")
@click.argument("room")
@click.argument("key")
@click.argument("target", type=click.Path(dir_okay=False, path_type=Path))
def get_file(state: CliContext, room: str, key: str, target: Path) -> None:
    """Save the attachment whose key or name begins with KEY as TARGET."""
    file = state.execute(schemas.GetRoomFile(room, key))
    target.write_bytes(file.content)
    output.exit_if_json({"name": file.name, "size": len(file.content)})
    output.print_line(f"Saved {file.name} as {target}.")


# Participants


@add_command(room, "invite", "energy 'Heat Works' --role expert", "energy --guest 'Rosa Lind' --role partner")
@click.argument("room")
@click.argument("member", default="")
@click.option("--guest", default="", metavar="NAME", help="Invite a guest by private link instead of a member.")
@click.option(
    "--role",
    type=click.Choice(("colleague", "expert", "partner", "seller")),
    help="Sellers co-sign the goal. Default: seller if the buyer invites a member, otherwise colleague.",
)
@click.option("--email", default="", help="With --guest: email address for notifications.")
@click.option("--hide-chat-history", is_flag=True, help="Hide earlier messages from the new participant.")
def invite_participant(state: CliContext, /, role: str | None, **fields: Any) -> None:
    """Invite MEMBER, one of your users or a guest to your side of ROOM. Only the buyer can invite sellers."""
    response = state.execute_and_broadcast(schemas.InviteToRoom(role=role or "", **fields))
    output.exit_if_json(response)
    room_output.print_participants(response)
    if response.access_token:
        _print_link(state, response.access_token)


@room.group("guest")
@with_examples("coopnode room guest list")
def guest_group() -> None:
    """Manage the guests that your node hosts."""


@add_command(guest_group, "reset-link", "coopnode room guest reset-link energy 'Rosa Lind'")
@click.argument("room")
@click.argument("guest")
def reset_guest_link(state: CliContext, room: str, guest: str) -> None:
    """Replace GUEST's private link to ROOM.

    The old link stops working. Verify who is asking: anyone with the link can act as this guest.
    """
    response = state.execute(schemas.ResetGuestLink(room, guest))
    output.exit_if_json(response)
    _print_link(state, response.access_token)


def _print_rooms(response: schemas.RoomList) -> None:
    rows = [
        (
            summary.room[:KEY_LENGTH],
            summary.title,
            summary.role,
            summary.participant_count,
            summary.status,
            ", ".join(_PENDING_LABELS.get(name, name) for name in summary.pending_actions),
            format_day(summary.due_ms),
            "yes" if summary.unread else "",
        )
        for summary in response.rooms
    ]
    if rows:
        output.print_table(
            ("room", "title", "your role", ">participants", "status", "pending", "next due", "unread"), rows
        )
    output.print_line(f"{output.pluralize(len(rows), 'room')}.")


def _print_guests(response: schemas.HostedGuestList) -> None:
    rows = [
        (
            guest.name,
            guest.role,
            guest.room[:KEY_LENGTH],
            guest.title,
            guest.status,
            format_local_day(guest.created_ms),
            guest.email,
        )
        for guest in response.guests
    ]
    if rows:
        output.print_table(("guest", "role", "room", "title", "status", "started", "email"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'guest')}.")


def _print_link(state: CliContext, access_token: str) -> None:
    """Print the link with which a guest enters a goal room, using the node's public URL if it has one."""
    from coopnode.common.data_dir import read_runtime_info

    config = state.load_config()
    runtime_info = read_runtime_info(state.data_dir)
    if runtime_info is not None:
        local_url = runtime_info.url
    elif config.port:
        local_url = f"http://{config.host}:{config.port}"
    else:
        local_url = ""
    public_url = config.public_url.rstrip("/")
    output.print_line(f"{public_url or local_url}/room/{access_token}")
    output.print_note(
        "Anyone with this link can act as this guest, so do not share it with others. It is shown only once."
    )
    if not public_url:
        output.print_note(
            "That address only works on this machine. To invite someone elsewhere, set 'public_url' in this "
            "node's settings first."
        )


for command in (*room_actions.COMMANDS, *room_actions.GROUPS.values()):
    room.add_command(command)


add_operation(room, schemas.ListRooms, _print_rooms)
add_operation(room, schemas.GetCalendarUrl, "{result.url}", "", "--reset")
add_operation(guest_group, schemas.ListRoomGuests, _print_guests, "coopnode room guest list")
add_operation(
    guest_group,
    schemas.EraseRoomGuest,
    "The guest's data has been erased.",
    "coopnode room guest erase energy 'Rosa Lind'",
)
add_operation(room, schemas.RemoveRoom, "The room was deleted from your node.", "energy")
add_operation(
    room,
    schemas.WriteTestimonial,
    room_output.print_written_testimonial,
    "Energy 'Valley Solar' --text 'Quick, clean, and it works'",
)
