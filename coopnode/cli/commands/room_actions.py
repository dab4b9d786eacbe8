"""The `coopnode room` commands that edit a goal room's plan: goals, scenarios, tasks, commitments and so on.

Input is validated by the node. An omitted option leaves its field unchanged; an empty one ('') clears it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path

import click

from coopnode.cli import output
from coopnode.cli.commands import room_output
from coopnode.cli.commands.room_output import RoomPrinter
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError
from coopnode.goal_rooms.rpc_schemas import ActionFields, ActionValue, PerformRoomAction
from coopnode.goal_rooms.schemas import RoomActionResponse

ActionOptions = Mapping[str, ActionValue | None]
Decorator = Callable[[Callable[..., None]], Callable[..., None]]
MAX_TABLE_BYTES = 100_000


def drop_unset_options(options: ActionOptions) -> ActionFields:
    """Return only the options that the user provided."""
    return {name: value for name, value in options.items() if value is not None and value != ()}


def run_room_action(
    state: CliContext,
    room: str,
    action: str,
    options: ActionOptions,
    as_json: bool,
    format_result: Callable[[RoomActionResponse], str],
) -> RoomActionResponse:
    """Run an action in a goal room, print the response as JSON or through `format_result`, and return it."""
    response = state.execute_and_broadcast(PerformRoomAction(room, action, drop_unset_options(options)))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(format_result(response))
    return response


def _format_item(response: RoomActionResponse) -> str:
    return RoomPrinter(response).format_item(response.key)


def _require_key(_context: click.Context, _parameter: click.Parameter, key: str) -> str:
    """Reject an empty ID for a goal room item, such as a task. An edit command would otherwise add a new item."""
    if not key.strip():
        raise click.BadParameter("must not be empty")
    return key


def _combine_options(*options: Decorator) -> Decorator:
    """Return a decorator that adds several options in the given order."""

    def decorate(function: Callable[..., None]) -> Callable[..., None]:
        for option in reversed(options):
            function = option(function)
        return function

    return decorate


goal_options = _combine_options(
    click.option("--problem", help="The problem to solve."),
    click.option("--constraints", help="Constraints to respect."),
    click.option("--budget", help="Budget, such as '12000 EUR'."),
    click.option(
        "--metric",
        "metrics",
        multiple=True,
        help="Success metric: 'Energy [kWh]: 5200 -> 2600 by 2027-12-31 (meter)'. Repeatable.",
    ),
)


# Goals and metrics


@click.command("propose")
@click.argument("room")
@click.argument("goal", required=False)
@goal_options
@click.option("--reason", help="Reason for the change.")
@json_option
@with_examples(
    "coopnode room propose energy 'Halve our energy bill' --metric 'Energy [kWh]: 5200 -> 2600 by 2027-12-31'",
    "coopnode room propose energy --budget '15000 EUR' --reason 'The roof must be repaired first.'",
)
@pass_state
def propose_goal(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Propose a GOAL and its metrics for ROOM.

    Omitted values stay unchanged. The proposal takes effect once everyone has signed.
    """
    run_room_action(state, room, "propose", fields, as_json, _format_signature_status)


@click.command("agree")
@click.argument("room")
@click.option("--proposal", metavar="KEY", help="Proposal to sign. Default: the latest one awaiting your response.")
@json_option
@with_examples("coopnode room agree energy")
@pass_state
def sign_proposal(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Sign the proposed goal and metrics of ROOM."""
    run_room_action(state, room, "agree", fields, as_json, _format_signature_status)


@click.command("decline")
@click.argument("room")
@click.argument("reason", metavar="REASON")
@click.option("--proposal", metavar="KEY", help="Proposal to decline. Default: the latest one awaiting your response.")
@json_option
@with_examples("coopnode room decline energy 'Not before the roof is repaired.'")
@pass_state
def decline_proposal(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Decline the proposal in ROOM, with a REASON."""
    run_room_action(
        state,
        room,
        "decline",
        fields,
        as_json,
        lambda _: "Proposal declined. The other participants can see your reason.",
    )


def _format_signature_status(response: RoomActionResponse) -> str:
    """Describe which participants of a goal room have yet to sign its proposed goal."""
    if not response.proposals:
        return "Everyone has signed. The goal and metrics are in effect."
    return f"Signed. Still waiting for: {', '.join(response.proposals[0].pending_signers)}."


# Scenarios


_scenario_options = _combine_options(
    click.option("--row", "rows", multiple=True, help="'name = 20 | 25 | 30', one number, or a formula. Repeatable."),
    click.option(
        "--table",
        type=click.Path(path_type=Path, allow_dash=True),
        help="File containing all rows, or - for standard input.",
    ),
    click.option("--text", help="Description."),
)


@click.group("scenario")
@with_examples("coopnode room scenario add energy Panels --row 'panels = 20 | 25 | 30' --row 'kWh = panels * 90'")
def scenario_group() -> None:
    """Compare options by their estimated costs and benefits."""


@scenario_group.command("add")
@click.argument("room")
@click.argument("name")
@_scenario_options
@json_option
@with_examples("coopnode room scenario add energy Panels --row 'panels = 20 | 25 | 30' --row 'kWh = panels * 90'")
@pass_state
def add_scenario(
    state: CliContext, /, room: str, table: Path | None, *, as_json: bool, **fields: ActionValue | None
) -> None:
    """Add the scenario NAME to ROOM.

    Three numbers in a row are the low, likely and high estimates.
    """
    _save_scenario(state, room, table, fields, as_json=as_json)


@scenario_group.command("set")
@click.argument("room")
@click.argument("key", metavar="SCENARIO", callback=_require_key)
@click.option("--name", help="New name.")
@_scenario_options
@json_option
@with_examples("coopnode room scenario set energy panels --row 'panels = 24'")
@pass_state
def set_scenario(
    state: CliContext, /, room: str, table: Path | None, *, as_json: bool, **fields: ActionValue | None
) -> None:
    """Edit a SCENARIO in ROOM, given by a prefix of its key or name."""
    _save_scenario(state, room, table, fields, as_json=as_json)


def _save_scenario(state: CliContext, room: str, table: Path | None, fields: ActionOptions, *, as_json: bool) -> None:
    options = {**fields, "table": None if table is None else _read_table(table)}
    response = run_room_action(state, room, "save_scenario", options, as_json, _format_item)
    if not as_json:
        room_output.print_scenario(next(scenario for scenario in response.scenarios if scenario.key == response.key))


def _read_table(file: Path) -> str:
    with click.open_file(str(file), "rb") as stream:
        data: bytes = stream.read(MAX_TABLE_BYTES + 1)
    if len(data) > MAX_TABLE_BYTES:
        raise InvalidInputError("{file} is too large for a scenario table.", file=file)
    try:
        return data.decode("utf-8-sig")
    except UnicodeDecodeError:
        raise InvalidInputError(
            "{file} is not UTF-8 text. Expected lines such as 'panels = 20 | 25 | 30'.", file=file
        ) from None


@scenario_group.command("choose")
@click.argument("room")
@click.argument("key", metavar="SCENARIO")
@click.option("--reason", help="Reason for the choice.")
@json_option
@with_examples("coopnode room scenario choose energy panels --reason 'It pays back soonest.'")
@pass_state
def choose_scenario(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Choose a SCENARIO of ROOM by key or name (buyer only)."""
    run_room_action(
        state, room, "choose_scenario", fields, as_json, lambda response: f"Chosen. {_format_item(response)}"
    )


# Tasks and commitments


_task_options = _combine_options(
    click.option("--text", help="Description."),
    click.option("--assignee", help="The name of a participant."),
    click.option("--due", metavar="DATE", help="Due date, such as 2027-03-20."),
    click.option("--status", type=click.Choice(("open", "in_progress", "done", "canceled")), help="Status."),
    click.option("--milestone/--no-milestone", default=None, help="Whether the task is a milestone."),
    click.option("--supplies", multiple=True, help="Item to buy for the task: '25 solar panels'. Repeatable."),
    click.option("--depends-on", multiple=True, metavar="KEY", help="A task that this one depends on. Repeatable."),
    click.option("--evidence", multiple=True, help="Evidence of completion, such as a number or link. Repeatable."),
)


@click.group("task")
@with_examples("coopnode room task add energy 'Mount the panels' --assignee 'Heat Works' --due 2027-02-01")
def task_group() -> None:
    """Plan who does what by when."""


@task_group.command("add")
@click.argument("room")
@click.argument("title")
@_task_options
@json_option
@with_examples("coopnode room task add energy 'Mount the panels' --assignee 'Heat Works' --due 2027-02-01")
@pass_state
def add_task(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Add the task TITLE to ROOM."""
    run_room_action(state, room, "save_task", fields, as_json, _format_item)


@task_group.command("set")
@click.argument("room")
@click.argument("key", metavar="TASK", callback=_require_key)
@click.option("--title", help="New title.")
@_task_options
@json_option
@with_examples("coopnode room task set energy mount --status done --evidence 'Report 1174'")
@pass_state
def set_task(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Edit a TASK in ROOM, given by a prefix of its key or title."""
    run_room_action(state, room, "save_task", fields, as_json, _format_item)


_commitment_options = _combine_options(
    click.option("--assignee", help="The responsible participant, who is asked to accept."),
    click.option("--due", metavar="DATE", help="Due date, such as 2027-03-20."),
)


@click.group("commitment")
@with_examples("coopnode room commitment add energy 'Ready before Easter' --assignee 'Heat Works'")
def commitment_group() -> None:
    """Record commitments: promises that a participant is asked to accept and keep."""


@commitment_group.command("add")
@click.argument("room")
@click.argument("text")
@_commitment_options
@json_option
@with_examples("coopnode room commitment add energy 'Ready before Easter' --assignee 'Heat Works'")
@pass_state
def add_commitment(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Record the commitment TEXT in ROOM."""
    run_room_action(state, room, "save_commitment", fields, as_json, _format_item)


@commitment_group.command("set")
@click.argument("room")
@click.argument("key", metavar="COMMITMENT", callback=_require_key)
@click.option("--text", help="New text.")
@_commitment_options
@json_option
@with_examples("coopnode room commitment set energy ready --due 2027-03-20")
@pass_state
def set_commitment(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Edit a COMMITMENT in ROOM, given by a prefix of its key or text."""
    run_room_action(state, room, "save_commitment", fields, as_json, _format_item)


@commitment_group.command("accept")
@click.argument("room")
@click.argument("key", metavar="COMMITMENT")
@click.option("--reason", help="Reason shown to the other participants.")
@json_option
@with_examples("coopnode room commitment accept energy ready")
@pass_state
def accept_commitment(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Accept a COMMITMENT that is assigned to you in ROOM."""
    fields["response"] = "accepted"
    run_room_action(
        state,
        room,
        "answer_commitment",
        fields,
        as_json,
        lambda response: f"Commitment accepted. {_format_item(response)}",
    )


@commitment_group.command("decline")
@click.argument("room")
@click.argument("key", metavar="COMMITMENT")
@click.option("--reason", help="Reason shown to the other participants. Required.")
@json_option
@with_examples("coopnode room commitment decline energy ready --reason 'Only after Easter.'")
@pass_state
def decline_commitment(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Decline a COMMITMENT that is assigned to you in ROOM."""
    fields["response"] = "declined"
    run_room_action(
        state,
        room,
        "answer_commitment",
        fields,
        as_json,
        lambda response: f"Commitment declined. {_format_item(response)}",
    )


# Offers and orders


@click.group("offer")
@with_examples("coopnode room offer add energy '25 panels, mounted' --price '8000 EUR' --expires 2027-01-31")
def offer_group() -> None:
    """Make non-binding offers."""


@offer_group.command("add")
@click.argument("room")
@click.argument("text")
@click.option("--price", help="Price as free text: '320 EUR each, mounted'.")
@click.option("--expires", metavar="DATE", help="Last valid day, such as 2027-01-31.")
@click.option("--sku", "skus", multiple=True, help="One of your products included in the offer. Repeatable.")
@json_option
@with_examples("coopnode room offer add energy '25 panels, mounted' --price '8000 EUR' --expires 2027-01-31")
@pass_state
def add_offer(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Make the non-binding offer TEXT in ROOM."""
    run_room_action(state, room, "add_offer", fields, as_json, _format_item)


@click.group("order")
@with_examples("coopnode room order add energy 2027-00017 --task 'Mount the panels'")
def order_group() -> None:
    """Link orders to the plan."""


@order_group.command("add")
@click.argument("room")
@click.argument("order")
@click.option("--task", help="Key or title prefix of the related task.")
@json_option
@with_examples("coopnode room order add energy 2027-00017 --task 'Mount the panels'")
@pass_state
def add_order(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Link an order (by number) or checkout (by link) to ROOM.

    Participants see its title, number, total and status, which your node keeps up to date.
    """
    response = state.execute_and_broadcast(PerformRoomAction(room, "link_order", drop_unset_options(fields)))
    if as_json:
        output.print_json(response)
        return
    titles = {task.key: task.title for task in response.tasks}
    rows = [
        (order.number, order.title, order.seller, order.status, titles.get(order.task or ""))
        for order in response.orders
    ]
    output.print_table(("number", "item", "seller", "status", "task"), rows)


# After the purchase


@click.group("reading")
@with_examples("coopnode room reading add energy 4100 --date 2027-02-28")
def reading_group() -> None:
    """Record readings: measured values that show progress toward the goal."""


@reading_group.command("add", context_settings={"ignore_unknown_options": True})  # allows values such as -18
@click.argument("room")
@click.argument("value")
@click.option("--metric", metavar="NAME", help="Name of the metric. Required if there are several.")
@click.option("--date", metavar="DATE", help="Date, such as 2027-02-28. Default: today.")
@click.option("--text", help="Note.")
@json_option
@with_examples("coopnode room reading add energy 4100 --date 2027-02-28")
@pass_state
def add_reading(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Record the current VALUE of a metric in ROOM."""
    run_room_action(state, room, "add_reading", fields, as_json, _format_reading)


def _format_reading(response: RoomActionResponse) -> str:
    metric, reading = next(
        (metric, reading) for metric in response.metrics for reading in metric.readings if reading.key == response.key
    )
    progress = room_output.format_progress(metric)
    return f"{metric.name}: {reading.value} {metric.unit}".rstrip() + (
        f". That is {progress} of the way to {metric.target}." if progress else f". The goal is {metric.target}."
    )


_issue_options = _combine_options(
    click.option("--assignee", help="The name of a participant."),
    click.option("--due", metavar="DATE", help="Due date, such as 2027-03-20."),
    click.option("--resolution", help="Resolution. Marks the issue as resolved."),
    click.option("--status", type=click.Choice(("open", "resolved")), help="Status."),
)


@click.group("issue")
@with_examples("coopnode room issue add energy 'One panel is dark' --assignee 'Heat Works'")
def issue_group() -> None:
    """Report and resolve problems."""


@issue_group.command("add")
@click.argument("room")
@click.argument("text")
@_issue_options
@json_option
@with_examples("coopnode room issue add energy 'One panel is dark' --assignee 'Heat Works'")
@pass_state
def add_issue(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Report the issue TEXT in ROOM."""
    run_room_action(state, room, "save_issue", fields, as_json, _format_item)


@issue_group.command("set")
@click.argument("room")
@click.argument("key", metavar="ISSUE", callback=_require_key)
@click.option("--text", help="New text.")
@_issue_options
@json_option
@with_examples("coopnode room issue set energy one --resolution 'A loose plug.'")
@pass_state
def set_issue(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Edit an ISSUE in ROOM, given by a prefix of its key or text."""
    run_room_action(state, room, "save_issue", fields, as_json, _format_item)


_renewal_options = _combine_options(
    click.option("--expires", metavar="DATE", help="Expiry date, such as 2028-03-31."),
    click.option(
        "--notice-days", type=click.IntRange(0, 366), help="Days before expiry to remind the buyer. Default: 30."
    ),
    click.option("--assignee", help="The provider: the name of a participant."),
    click.option("--text", help="Description."),
)


@click.group("renewal")
@with_examples("coopnode room renewal add energy 'Maintenance contract' --expires 2028-03-31")
def renewal_group() -> None:
    """Track expiring contracts, licenses and warranties."""


@renewal_group.command("add")
@click.argument("room")
@click.argument("title")
@_renewal_options
@json_option
@with_examples("coopnode room renewal add energy 'Maintenance contract' --expires 2028-03-31")
@pass_state
def add_renewal(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Add the renewal TITLE to ROOM.

    Renewals remain active after the room is closed.
    """
    run_room_action(state, room, "save_renewal", fields, as_json, _format_item)


@renewal_group.command("set")
@click.argument("room")
@click.argument("key", metavar="RENEWAL", callback=_require_key)
@click.option("--title", help="New title.")
@_renewal_options
@json_option
@with_examples("coopnode room renewal set energy maintenance --notice-days 60")
@pass_state
def set_renewal(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Edit a RENEWAL in ROOM, given by a prefix of its key or title."""
    run_room_action(state, room, "save_renewal", fields, as_json, _format_item)


@renewal_group.command("decide")
@click.argument("room")
@click.argument("key", metavar="RENEWAL")
@click.argument("decision", type=click.Choice(("renew", "next_goal", "expire")))
@click.option("--expires", metavar="DATE", help="New expiry date, with renew.")
@click.option("--reason", help="Reason shown to the other participants.")
@json_option
@with_examples("coopnode room renewal decide energy maintenance renew --expires 2029-03-31")
@pass_state
def decide_renewal(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Decide on a RENEWAL in ROOM (buyer only).

    Renew it, make it the next goal, or let it expire.
    """
    run_room_action(state, room, "decide_renewal", fields, as_json, _format_item)


@click.group("hours")
@with_examples("coopnode room hours add energy 1.5 --text 'Read the meter with them'")
def hours_group() -> None:
    """Log time spent helping."""


@hours_group.command("add")
@click.argument("room")
@click.argument("hours")
@click.option("--assignee", help="The participant who helped. Default: you.")
@click.option("--date", metavar="DATE", help="Date, such as 2027-02-28. Default: today.")
@click.option("--text", help="Description of the work.")
@json_option
@with_examples("coopnode room hours add energy 1.5 --text 'Read the meter with them'")
@pass_state
def add_hours(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Log HOURS of help in ROOM."""
    run_room_action(state, room, "log_hours", fields, as_json, _format_item)


@click.group("item")
@with_examples("coopnode room item remove energy 3fa2")
def item_group() -> None:
    """Remove tasks, scenarios and other items."""


@item_group.command("remove")
@click.argument("room")
@click.argument("key")
@json_option
@with_examples("coopnode room item remove energy 3fa2")
@pass_state
def remove_item(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Remove the item KEY from ROOM. It stays in the history."""
    run_room_action(state, room, "remove_item", fields, as_json, _format_item)


# Closing a room


@click.command("close")
@click.argument("room")
@click.argument("result", type=click.Choice(("reached", "partly", "not-reached")))
@click.argument("reason", metavar="REASON")
@json_option
@with_examples("coopnode room close energy reached 'The bill is 48 % of what it was.'")
@pass_state
def close_room(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Close ROOM with a result and a REASON (buyer only).

    The plan cannot be changed afterwards.
    """
    run_room_action(state, room, "close", fields, as_json, lambda response: f"Closed: {response.title}.")


@click.command("next")
@click.argument("room")
@click.argument("title")
@json_option
@with_examples("coopnode room next energy 'Heat from the oven for the shop'")
@pass_state
def start_next_goal(state: CliContext, /, room: str, *, as_json: bool, **fields: ActionValue | None) -> None:
    """Start the next goal, TITLE, in a closed ROOM."""
    run_room_action(state, room, "next_goal", fields, as_json, lambda response: f"Next goal started: {response.title}")


COMMANDS = (
    propose_goal,
    sign_proposal,
    decline_proposal,
    scenario_group,
    task_group,
    commitment_group,
    offer_group,
    order_group,
    reading_group,
    issue_group,
    renewal_group,
    hours_group,
    item_group,
    close_room,
    start_next_goal,
)
