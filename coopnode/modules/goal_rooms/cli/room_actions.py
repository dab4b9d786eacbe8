"""The `coopnode room` commands that perform an action in a goal room.

Their parameters are named like the action's fields, which the node validates. An omitted option leaves its field
unchanged; an empty one ('') clears it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

import click

from coopnode.modules.goal_rooms.cli import room_output
from coopnode.modules.goal_rooms.rpc_schemas import ActionFields, ActionValue, PerformRoomAction
from coopnode.modules.goal_rooms.schemas import RoomActionResponse
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, json_option, pass_state, with_examples

Decorator = Callable[[Callable[..., None]], Callable[..., None]]
COMMANDS: list[click.Command] = []
"""The subcommands of `coopnode room` that are in none of the groups."""
GROUPS: dict[str, click.Group] = {}
_GROUP_HELP = {
    "scenario": "Compare options with each other and with the goal.",
    "task": "Plan who does what by when.",
    "commitment": "Record promises that a participant accepts and keeps.",
    "offer": "Make and accept binding offers.",
    "reading": "Record measured values that show progress toward the goal.",
    "participant": "Remove participants. To add one, use `invite`.",
    "item": "Delete tasks, offers, files and other items.",
}


def drop_unset_options(options: Mapping[str, ActionValue | None]) -> ActionFields:
    """Return only the options that the user provided."""
    return {name: value for name, value in options.items() if value is not None and value != ()}


def _add_command(
    path: str,
    action: str,
    help_text: str,
    example: str,
    result: str | Callable[[RoomActionResponse], None],
    *parameters: Decorator,
    **fixed_fields: str,
) -> None:
    """Define the command `room PATH ROOM ...`. *result* is the message to print, or prints part of the room."""

    def run(state: CliContext, /, room: str, user: str, **fields: ActionValue | None) -> None:
        if fields.get("key") == "":  # An edit would otherwise add a new item.
            raise click.UsageError("The key must not be empty.")
        response = state.execute_and_broadcast(
            PerformRoomAction(room, action, drop_unset_options(fields | fixed_fields), user=user)
        )
        output.exit_if_json(response)
        if isinstance(result, str):
            output.print_line(result)
        else:
            result(response)

    run.__doc__ = help_text
    function: Callable[..., None] = pass_state(run)
    usage = f"coopnode room {path} energy {example}".rstrip()
    decorators: list[Decorator] = [click.argument("room"), *parameters, _USER, json_option, with_examples(usage)]
    for decorate in reversed(decorators):
        function = decorate(function)
    group_name, _, name = path.rpartition(" ")
    # Unknown options are arguments where a value such as -18 is expected.
    command = click.command(name, context_settings={"ignore_unknown_options": action == "add_reading"})(function)
    if group_name:
        group = click.Group(group_name, help=f"{_GROUP_HELP[group_name]}\n\n\b\nExample:\n  {usage}")
        GROUPS.setdefault(group_name, group).add_command(command)
    else:
        COMMANDS.append(command)


def goal_options(function: Callable[..., None]) -> Callable[..., None]:
    """Add the options that describe a goal."""
    for option in (
        click.option(
            "--metric",
            "metrics",
            multiple=True,
            help="Success metric: 'Energy [kWh]: 5.2k -> 2600 by 2027-12-31 (meter)'. Repeatable.",
        ),
        click.option("--budget", help="Budget, such as '12k EUR'."),
        click.option("--constraints", help="Constraints to respect."),
        click.option("--problem", help="The problem to solve."),
    ):
        function = option(function)
    return function


def _print_scenario(response: RoomActionResponse) -> None:
    room_output.print_scenarios(response, response.key)


_USER = click.option("--as", "user", default="", metavar="USER", help="Act as this user, if they are in the room.")
_KEY = click.argument("key")
_REASON = click.option("--reason", help="Reason shown to everyone in the room.")
_TEXT = click.option("--text", help="Description.")
_PROPOSAL = click.option("--proposal", metavar="KEY", help="Default: the latest one awaiting your response.")
_ROWS = click.option(
    "--row", "rows", multiple=True, help="'name = low | likely | high', a number or a formula. Repeatable."
)
_ASSIGNMENT = (
    click.option("--assignee", help="The name of a participant."),
    click.option("--due", metavar="DATE", help="Due date, such as 2027-03-20."),
)

_add_command(
    "comment",
    "comment",
    "Post TEXT to everyone in ROOM.",
    "'The meter is behind the oven.'",
    "Posted.",
    click.argument("text"),
)
_add_command(
    "propose",
    "propose",
    "Propose a GOAL and its metrics. It takes effect once the buyer and all sellers have signed.",
    "'Halve our energy bill' --metric 'Energy [kWh]: 5200 -> 2600'",
    room_output.print_goal,
    click.argument("goal", required=False),
    goal_options,
    _REASON,
)
_add_command("agree", "agree", "Sign the proposed goal and metrics of ROOM.", "", room_output.print_goal, _PROPOSAL)
_add_command(
    "decline",
    "decline",
    "Decline the proposal in ROOM, with a REASON.",
    "'Not before the roof is repaired.'",
    "Proposal declined.",
    click.argument("reason"),
    _PROPOSAL,
)
_add_command(
    "scenario add",
    "save_scenario",
    "Add the scenario NAME. A row named like a metric is compared with its target.",
    "Panels --row 'panels = 20 | 25 | 30' --row 'Energy = 5200 - panels * 90'",
    _print_scenario,
    click.argument("name"),
    _ROWS,
    _TEXT,
)
_add_command(
    "scenario set",
    "save_scenario",
    "Edit the scenario whose key or name begins with KEY.",
    "panels --row 'panels = 24'",
    _print_scenario,
    _KEY,
    click.option("--name", help="New name."),
    _ROWS,
    _TEXT,
)
_add_command(
    "scenario choose",
    "choose_scenario",
    "Choose a scenario by KEY or name (buyer only).",
    "panels --reason 'It pays back soonest.'",
    _print_scenario,
    _KEY,
    _REASON,
)
_add_command(
    "task add",
    "save_task",
    "Add the task TITLE to ROOM.",
    "'Mount the panels' --assignee 'Heat Works' --due 2027-02-01",
    room_output.print_plan,
    click.argument("title"),
    *_ASSIGNMENT,
    _TEXT,
)
_add_command(
    "task set",
    "save_task",
    "Edit the task whose key or title begins with KEY.",
    "mount --status done",
    room_output.print_plan,
    _KEY,
    click.option("--title", help="New title."),
    click.option("--status", type=click.Choice(("open", "in_progress", "done", "canceled")), help="Status."),
    *_ASSIGNMENT,
    _TEXT,
)
_add_command(
    "commitment add",
    "save_commitment",
    "Record the commitment TEXT in ROOM.",
    "'Ready before Easter' --assignee 'Heat Works'",
    room_output.print_plan,
    click.argument("text"),
    *_ASSIGNMENT,
)
_add_command(
    "commitment set",
    "save_commitment",
    "Edit the commitment whose key or text begins with KEY.",
    "ready --due 2027-03-20",
    room_output.print_plan,
    _KEY,
    *_ASSIGNMENT,
    _TEXT,
)
_add_command(
    "commitment accept",
    "answer_commitment",
    "Accept the commitment KEY, which is assigned to you.",
    "ready",
    room_output.print_plan,
    _KEY,
)
_add_command(
    "commitment decline",
    "answer_commitment",
    "Decline the commitment KEY, with a REASON.",
    "ready 'Only after Easter.'",
    room_output.print_plan,
    _KEY,
    click.argument("reason"),
    response="declined",
)
_add_command(
    "offer add",
    "add_offer",
    "Make a binding offer. Each of LINES is 'SKU: QUANTITY x PRICE', or names a service and adds its tax.",
    "'panel: 25 x 300 EUR' 'Mounting: 1.5k EUR + 19%'",
    room_output.print_offers,
    click.argument("lines", nargs=-1, required=True),
    click.option("--shipping", help="Shipping fee including tax. Default: nothing is shipped."),
    click.option("--payment", metavar="METHOD", help="A payment method. Default: your first other than pickup."),
    click.option("--days", "payment_days", help="Days to pay the invoice. Default: your usual terms."),
    click.option("--delivery-date", metavar="DATE", help="Needed for goods that are not in stock yet."),
    click.option("--replaces", "key", metavar="KEY", help="The offer that this one revises, which is withdrawn."),
    click.option("--expires", metavar="DATE", help="Last valid day. Default: in 30 days."),
    _TEXT,
)
_add_command(
    "offer accept",
    "accept_offer",
    "Order the offer KEY for the TOTAL and payment TERMS shown (buyer only). Goods go to your profile's address.",
    "3fa2 '9000 EUR' 'Monthly statement'",
    room_output.print_offers,
    _KEY,
    click.argument("total"),
    click.argument("terms"),
    click.option("--fingerprint", help="As shown with the offer. Nothing is ordered if any of it has changed."),
)
_add_command(
    "hand-over",
    "hand_over",
    "Hand the customer over to PARTICIPANT or a user, with the goal, its metrics and your side's commitments.",
    "'Customer success' --text 'They bake at night.'",
    room_output.print_handovers,
    click.argument("participant"),
    _TEXT,
)
_add_command(
    "acknowledge",
    "acknowledge",
    "Acknowledge a hand-over to you, and take over its open tasks and commitments.",
    "",
    room_output.print_handovers,
)
_add_command(
    "reading add",
    "add_reading",
    "Record the current VALUE of a metric in ROOM.",
    "4100 --date 2027-02-28",
    room_output.print_goal,
    click.argument("value"),
    click.option("--metric", metavar="NAME", help="Required if there are several."),
    click.option("--date", metavar="DATE", help="Default: today."),
    _TEXT,
)
_add_command(
    "item remove", "remove_item", "Delete the item KEY from ROOM. An offer is withdrawn.", "3fa2", "Deleted.", _KEY
)
_add_command(
    "participant remove",
    "remove_participant",
    "Remove PARTICIPANT, whom you invited. The buyer can remove anyone.",
    "'Heat Works'",
    room_output.print_participants,
    click.argument("participant"),
    _REASON,
)
_add_command(
    "leave",
    "leave",
    "Leave ROOM, together with those you invited. The buyer must close it instead.",
    "",
    "You have left the room.",
    _REASON,
)
_add_command(
    "close",
    "close",
    "Close ROOM with a result and a REASON (buyer only).",
    "reached 'The bill is 48 % of what it was.'",
    "The room is closed. Propose a next goal to the same people with `coopnode room propose`.",
    click.argument("result", type=click.Choice(("reached", "partly", "not-reached"))),
    click.argument("reason"),
)
