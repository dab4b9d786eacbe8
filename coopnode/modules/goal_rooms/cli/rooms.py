"""The `coopnode room` commands: goal rooms and their participants.

Commands from `room_actions` are added at the end of this module.
"""

from __future__ import annotations

from pathlib import Path

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.modules.goal_rooms.cli import room_actions, testimonial
from coopnode.modules.goal_rooms.cli.room_actions import drop_unset_options, goal_options
from coopnode.modules.goal_rooms.cli.room_output import KEY_LENGTH, format_day, print_participants, print_room
from coopnode.modules.goal_rooms.rpc_schemas import (
    ActionValue,
    AttachRoomFile,
    CreateRoom,
    EraseRoomGuest,
    GetCalendarUrl,
    GetRoom,
    GetRoomFile,
    InviteToRoom,
    ListRoomGuests,
    ListRooms,
    MarkRoomSeen,
    RemoveRoom,
    ResetGuestLink,
)
from coopnode.protocol.limits import MAX_FILE_BYTES

_PENDING_LABELS = {"sign": "your signature", "commitment": "commitment confirmation", "handover": "hand-over"}


@click.group()
@with_examples("coopnode room add 'Halve our energy bill' --invite 'Solar Hill'", "coopnode room show halve")
def room() -> None:
    """Plan a project with sellers and experts in a goal room.

    A goal room is a private workspace where a buyer and invited members agree on a goal, plan the work and track the
    results. ROOM is a prefix of the room's title or ID.
    """


@room.command("list")
@json_option
@with_examples("coopnode room list")
@pass_state
def list_rooms(state: CliContext, *, as_json: bool) -> None:
    """List your rooms, most recently updated first."""
    response = state.execute(ListRooms())
    if as_json:
        output.print_json(response)
        return
    rooms = response.rooms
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
        for summary in rooms
    ]
    if rows:
        output.print_table(
            ("room", "title", "your role", ">participants", "status", "pending", "next due", "unread"), rows
        )
    output.print_line(f"{output.pluralize(len(rows), 'room')}.")


@room.command("add")
@click.argument("title")
@click.option("--invite", "invited", multiple=True, metavar="MEMBER", help="Invite a member as a seller. Repeatable.")
@click.option("--name", default="", help="Your display name in the room. Default: your shop's name.")
@click.option("--prospect", default="", metavar="NAME", help="Open the room as a seller, for a buyer without a node.")
@click.option("--email", default="", help="With --prospect: their address for notifications.")
@click.option("--buyer", default="", metavar="MEMBER", help="Open the room as a seller, for this member.")
@click.option(
    "--template", default="", help="sales, purchase, onboarding, or one of your rooms whose tasks are copied."
)
@click.option("--goal", help="The goal in your own words. You can add it later.")
@goal_options
@json_option
@with_examples(
    "coopnode room add 'Energy' --invite 'Solar Hill' --goal 'Halve our energy bill' --budget '12000 EUR'",
    "coopnode room add 'Growth plan' --prospect 'Lind Bakeries' --template sales",
)
@pass_state
def add_room(
    state: CliContext,
    /,
    title: str,
    invited: tuple[str, ...],
    name: str,
    prospect: str,
    email: str,
    buyer: str,
    template: str,
    *,
    as_json: bool,
    **goal: ActionValue | None,
) -> None:
    """Create a room with you as its buyer, or as a seller for a prospect or member."""
    terms = drop_unset_options(goal) or None
    request = CreateRoom(title, invited, terms, name, template=template, buyer=buyer, prospect=prospect, email=email)
    response = state.execute_and_broadcast(request)
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"Room {response.room[:KEY_LENGTH]} created: {response.title}")
    if response.access_token:
        _print_link(state, response.access_token)


@room.command("show")
@click.argument("room")
@click.option(
    "--messages",
    "messages",
    default=20,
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
        response = client.execute(GetRoom(room, is_complete=as_json))
        if as_json:
            output.print_json(response)
            return
        client.execute(MarkRoomSeen(response.room))
    print_room(response, messages)


@room.group("file")
@with_examples("coopnode room file add energy roof.pdf")
def file_group() -> None:
    """Attach and download encrypted files."""


@file_group.command("add")
@click.argument("room")
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@json_option
@with_examples("coopnode room file add energy roof.pdf")
@pass_state
def add_file(state: CliContext, room: str, file: Path, *, as_json: bool) -> None:
    """Attach FILE, a document or image of up to 10 MB, to ROOM."""
    with file.open("rb") as stream:
        response = state.execute_and_broadcast(AttachRoomFile(room, file.name, stream.read(MAX_FILE_BYTES + 1)))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"Attached {file.name}.")


@file_group.command("get")
@click.argument("room")
@click.argument("key")
@click.argument("target", type=click.Path(dir_okay=False, path_type=Path))
@json_option
@with_examples("coopnode room file get energy roof.pdf copy.pdf")
@pass_state
def get_file(state: CliContext, room: str, key: str, target: Path, *, as_json: bool) -> None:
    """Save the attachment whose key or name begins with KEY as TARGET."""
    file = state.execute(GetRoomFile(room, key))
    target.write_bytes(file.content)
    if as_json:
        output.print_json({"name": file.name, "size": len(file.content)})
    else:
        output.print_line(f"Saved {file.name} as {target}.")


@room.command("calendar")
@click.option("--reset", is_flag=True, help="Generate a new URL and invalidate the old one.")
@json_option
@with_examples("coopnode room calendar", "coopnode room calendar --reset")
@pass_state
def print_calendar_url(state: CliContext, *, reset: bool, as_json: bool) -> None:
    """Print your private calendar URL for votes and due dates. Anyone with the URL can read the calendar."""
    response = state.execute(GetCalendarUrl(reset))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(response.url)


# Participants


@room.command("invite")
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
@json_option
@with_examples(
    "coopnode room invite energy 'Heat Works' --role expert",
    "coopnode room invite energy --guest 'Rosa Lind' --role partner",
)
@pass_state
def invite_participant(
    state: CliContext,
    room: str,
    member: str,
    guest: str,
    role: str | None,
    email: str,
    *,
    hide_chat_history: bool,
    as_json: bool,
) -> None:
    """Invite MEMBER or a guest to your side of ROOM. Only the buyer can invite sellers."""
    response = state.execute_and_broadcast(InviteToRoom(room, member, guest, role or "", email, hide_chat_history))
    if as_json:
        output.print_json(response)
        return
    print_participants(response)
    if response.access_token:
        _print_link(state, response.access_token)


@room.group("guest")
@with_examples("coopnode room guest list")
def guest_group() -> None:
    """Manage the guests that your node hosts."""


@guest_group.command("list")
@json_option
@with_examples("coopnode room guest list")
@pass_state
def list_guests(state: CliContext, *, as_json: bool) -> None:
    """List the guests that your node hosts in any room."""
    response = state.execute(ListRoomGuests())
    if as_json:
        output.print_json(response)
        return
    guests = response.guests
    rows = [
        (
            guest.name,
            guest.role,
            guest.room[:KEY_LENGTH],
            guest.title,
            guest.status,
            format_day(guest.created_ms),
            guest.email,
        )
        for guest in guests
    ]
    if rows:
        output.print_table(("guest", "role", "room", "title", "status", "started", "email"), rows)
    output.print_line(f"{output.pluralize(len(guests), 'guest')}.")


@guest_group.command("reset-link")
@click.argument("room")
@click.argument("guest")
@json_option
@with_examples("coopnode room guest reset-link energy 'Rosa Lind'")
@pass_state
def reset_guest_link(state: CliContext, room: str, guest: str, *, as_json: bool) -> None:
    """Replace GUEST's private link to ROOM.

    The old link stops working. Verify who is asking: anyone with the link can act as this guest.
    """
    response = state.execute(ResetGuestLink(room, guest))
    if as_json:
        output.print_json(response)
    else:
        _print_link(state, response.access_token)


@guest_group.command("erase")
@click.argument("room")
@click.argument("guest")
@json_option
@with_examples("coopnode room guest erase energy 'Rosa Lind'")
@pass_state
def erase_guest(state: CliContext, room: str, guest: str, *, as_json: bool) -> None:
    """Erase GUEST's link and email address.

    If the guest is ROOM's buyer, the room is deleted for all participants.
    """
    erased = state.execute(EraseRoomGuest(room, guest))
    if as_json:
        output.print_json(erased)
    else:
        output.print_line("The guest's data has been erased.")


@room.command("remove")
@click.argument("room")
@json_option
@with_examples("coopnode room remove energy")
@pass_state
def remove_room(state: CliContext, room: str, *, as_json: bool) -> None:
    """Delete your copy of a ROOM that is closed or that you left."""
    response = state.execute(RemoveRoom(room))
    if as_json:
        output.print_json(response)
    else:
        output.print_line("The room was deleted from your node.")


def _print_link(state: CliContext, access_token: str) -> None:
    """Print the link with which a guest enters a goal room, using the node's public URL if it has one."""
    from coopnode.common import config as config_module
    from coopnode.common.data_dir import read_runtime_info

    config, runtime_info = config_module.load_config(state.data_dir.config), read_runtime_info(state.data_dir)
    local_url = (
        runtime_info.url if runtime_info is not None else f"http://{config.host}:{config.port}" if config.port else ""
    )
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


for command in (*room_actions.COMMANDS.values(), testimonial.give_testimonial):
    room.add_command(command)
