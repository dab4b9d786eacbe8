"""The `coopnode room` commands: goal rooms and their participants.

Commands from `room_actions` and `room_export` are added at the end of this module.
"""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.commands import room_actions, room_export, testimonial
from coopnode.cli.commands.room_actions import drop_unset_options, goal_options, run_room_action
from coopnode.cli.commands.room_output import DEFAULT_MAX_MESSAGES, RoomPrinter, format_day, get_unique_prefix_length
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.goal_rooms.rpc_schemas import (
    ActionValue,
    CreateRoom,
    EraseRoomGuest,
    GetRoom,
    InviteToRoom,
    ListRoomGuests,
    ListRooms,
    MarkRoomSeen,
    RemoveRoom,
    ResetGuestLink,
)

_PENDING_LABELS = {"sign": "your signature", "commitment": "commitment confirmation", "renewal": "renewal decision"}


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
    length = get_unique_prefix_length(summary.room for summary in rooms)
    rows = [
        (
            summary.room[:length],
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
@click.option("--goal", help="The goal in your own words. You can add it later.")
@goal_options
@json_option
@with_examples(
    "coopnode room add 'Energy' --invite 'Solar Hill' --goal 'Halve our energy bill' --budget '12000 EUR'",
    "coopnode room add 'Point of sale with live stock' --invite 'POS Works'",
)
@pass_state
def add_room(
    state: CliContext, /, title: str, invited: tuple[str, ...], name: str, *, as_json: bool, **goal: ActionValue | None
) -> None:
    """Create a room with you as its buyer.

    The buyer invites participants and closes the room.
    """
    response = state.execute_and_broadcast(CreateRoom(title, invited, drop_unset_options(goal) or None, name))
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"Room {response.room[:8]} created: {response.title}")
    output.print_line(
        RoomPrinter(response).format_participants()
        if len(response.participants) > 1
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
        response = client.execute(GetRoom(room))
        if as_json:
            output.print_json(response)
            return
        client.execute(MarkRoomSeen(response.room))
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
def post_message(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Post TEXT to everyone in ROOM."""
    run_room_action(state, room, "comment", fields, as_json, lambda response: f"Posted in {response.title}.")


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
    help="Sellers co-sign the goal and metrics; experts and partners do not.",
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
    role: str,
    email: str,
    *,
    hide_chat_history: bool,
    as_json: bool,
) -> None:
    """Invite MEMBER or a guest to ROOM (buyer only)."""
    response = state.execute_and_broadcast(InviteToRoom(room, member, guest, role, email, hide_chat_history))
    if as_json:
        output.print_json(response)
        return
    output.print_line(RoomPrinter(response).format_participants())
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
    length = get_unique_prefix_length(guest.room for guest in guests)
    rows = [
        (
            guest.name,
            guest.role,
            guest.room[:length],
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

    If the guest opened ROOM, the room is deleted for all participants.
    """
    erased = state.execute(EraseRoomGuest(room, guest))
    if as_json:
        output.print_json(erased)
    else:
        output.print_line("The guest's data has been erased.")


@room.group("participant")
@with_examples("coopnode room participant remove energy 'Heat Works'")
def participant_group() -> None:
    """Remove participants. To add one, use `invite`."""


@participant_group.command("remove")
@click.argument("room")
@click.argument("participant", metavar="PARTICIPANT")
@click.option("--reason", default="", help="Reason shown to everyone in the room.")
@json_option
@with_examples("coopnode room participant remove energy 'Heat Works' --reason 'They have no time this year.'")
@pass_state
def remove_participant(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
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
def leave_room(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Leave ROOM. The buyer must close it instead."""
    run_room_action(state, room, "leave", fields, as_json, lambda response: f"You have left {response.title}.")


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


for command in (*room_actions.COMMANDS, *room_export.COMMANDS, testimonial.give_testimonial):
    room.add_command(command)
