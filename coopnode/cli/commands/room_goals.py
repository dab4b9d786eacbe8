"""The `coopnode room` commands for goals, scenarios, tasks, commitments and follow-up.

Input is validated by the node. An omitted option leaves its field unchanged; an empty one ('') clears it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, TypeVar

import click

from coopnode.cli import output
from coopnode.cli.commands import room_output
from coopnode.cli.commands.room_output import RoomPrinter
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json

F = TypeVar("F", bound=Callable[..., Any])
MAX_TABLE_BYTES = 100_000


def drop_unset_options(options: Mapping[str, Any]) -> Json:
    """Return only the options that the user provided."""
    return {
        name: list(value) if isinstance(value, tuple) else value
        for name, value in options.items()
        if value is not None and value != ()
    }


def run_room_action(
    state: CliContext,
    room: str,
    action: str,
    options: Mapping[str, Any],
    as_json: bool,
    format_result: Callable[[Json], str],
) -> None:
    """Run an action in a room, and print the response as JSON or through `format_result`."""
    response = state.call_and_broadcast("room.do", room=room, action=action, data=drop_unset_options(options))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(format_result(response))


def _format_item(response: Json) -> str:
    return RoomPrinter(response).format_item(response["key"])


def goal_options(function: F) -> F:
    """Add the options that describe a goal."""
    for option in (
        click.option(
            "--metric",
            "metrics",
            multiple=True,
            help="Success metric: 'Energy [kWh]: 5200 -> 2600 by 2027-12-31 (meter)'. Repeatable.",
        ),
        click.option("--budget", help="Budget, such as '12000 EUR'."),
        click.option("--constraints", help="Constraints to respect."),
        click.option("--problem", help="The problem to solve."),
    ):
        function = option(function)
    return function


# Goals and measures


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
def propose_goal(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Propose a GOAL and its measures for ROOM.

    Omitted values stay unchanged. The proposal takes effect once everyone has signed.
    """
    run_room_action(state, room, "propose", fields, as_json, _format_signature_status)


@click.command("agree")
@click.argument("room")
@click.option("--proposal", metavar="KEY", help="Proposal to sign. Default: the latest one awaiting your response.")
@json_option
@with_examples("coopnode room agree energy")
@pass_state
def sign_proposal(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Sign the proposed goal and measures of ROOM."""
    run_room_action(state, room, "agree", fields, as_json, _format_signature_status)


@click.command("decline")
@click.argument("room")
@click.argument("reason", metavar="REASON")
@click.option("--proposal", metavar="KEY", help="Proposal to decline. Default: the latest one awaiting your response.")
@json_option
@with_examples("coopnode room decline energy 'Not before the roof is repaired.'")
@pass_state
def decline_proposal(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Decline the proposal in ROOM, with a REASON."""
    run_room_action(
        state,
        room,
        "decline",
        fields,
        as_json,
        lambda _: "Proposal declined. The other participants can see your reason.",
    )


def _format_signature_status(response: Json) -> str:
    """Describe whose signatures are still missing."""
    if not response["proposals"]:
        return "Everyone has signed. The goal and measures are in effect."
    return f"Signed. Still waiting for: {', '.join(response['proposals'][0]['pending_signers'])}."


# Scenarios


@click.command("scenario")
@click.argument("room")
@click.argument("name", required=False)
@click.option("--key", help="Edit the scenario with this key or name prefix.")
@click.option("--row", "rows", multiple=True, help="'name = 20 | 25 | 30', one number, or a formula. Repeatable.")
@click.option(
    "--table",
    type=click.Path(path_type=Path, allow_dash=True),
    help="File containing all rows, or - for standard input.",
)
@click.option("--text", help="Description.")
@json_option
@with_examples(
    "coopnode room scenario energy Panels --row 'panels = 20 | 25 | 30' --row 'saved kWh = panels * 90'",
    "coopnode room scenario energy --key panels --row 'panels = 24'",
)
@pass_state
def save_scenario(state: CliContext, /, room: str, table: Path | None, *, as_json: bool, **fields: Any) -> None:
    """Add or edit the scenario NAME in ROOM.

    Three numbers in a row are the low, likely and high estimates.
    """
    fields["table"] = None if table is None else _read_table(table)
    response = state.call_and_broadcast("room.do", room=room, action="save_scenario", data=drop_unset_options(fields))
    if as_json:
        output.print_json(response)
        return
    output.print_line(_format_item(response))
    room_output.print_scenario(next(item for item in response["scenarios"] if item["key"] == response["key"]))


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


@click.command("choose")
@click.argument("room")
@click.argument("key", metavar="SCENARIO")
@click.option("--reason", help="Reason for the choice.")
@json_option
@with_examples("coopnode room choose energy panels --reason 'It pays back soonest.'")
@pass_state
def choose_scenario(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Choose a SCENARIO of ROOM by key or name (buyer only)."""
    run_room_action(
        state, room, "choose_scenario", fields, as_json, lambda response: f"Chosen. {_format_item(response)}"
    )


# Tasks and commitments


@click.command("task")
@click.argument("room")
@click.argument("title", required=False)
@click.option("--key", help="Edit the task with this key or title prefix.")
@click.option("--text", help="Description.")
@click.option("--assignee", help="Assignee: the name of a participant.")
@click.option("--due", metavar="DAY", help="Due date, such as 2027-02-01.")
@click.option("--status", type=click.Choice(("open", "in_progress", "done", "canceled")), help="Status.")
@click.option("--milestone/--no-milestone", default=None, help="Whether the task is a milestone.")
@click.option("--supplies", multiple=True, help="Item to buy for the task: '25 solar panels'. Repeatable.")
@click.option("--depends-on", multiple=True, metavar="KEY", help="A task that this one depends on. Repeatable.")
@click.option("--evidence", multiple=True, help="Evidence of completion, such as a number or link. Repeatable.")
@json_option
@with_examples(
    "coopnode room task energy 'Mount the panels' --assignee 'Heat Works' --due 2027-02-01",
    "coopnode room task energy --key mount --status done --evidence 'Report 1174'",
)
@pass_state
def save_task(state: CliContext, /, room: str, supplies: tuple[str, ...], *, as_json: bool, **fields: Any) -> None:
    """Add the task TITLE to ROOM, or edit one with --key."""
    fields["supplies"] = "\n".join(supplies) if supplies else None
    run_room_action(state, room, "save_task", fields, as_json, _format_item)


@click.command("commitment")
@click.argument("room")
@click.argument("text", required=False)
@click.option("--key", help="Edit the commitment with this key or text prefix.")
@click.option("--assignee", help="The responsible participant, who is asked to confirm.")
@click.option("--due", metavar="DAY", help="Due date, such as 2027-03-20.")
@json_option
@with_examples("coopnode room commitment energy 'Ready before Easter' --assignee 'Heat Works' --due 2027-03-20")
@pass_state
def save_commitment(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Record the commitment TEXT in ROOM."""
    run_room_action(state, room, "save_commitment", fields, as_json, _format_item)


@click.command("take")
@click.argument("room")
@click.argument("key", metavar="COMMITMENT")
@click.option("--no", "is_no", is_flag=True, help="Decline the commitment. Requires --reason.")
@click.option("--reason", help="Reason shown to the other participants.")
@json_option
@with_examples("coopnode room take energy ready", "coopnode room take energy ready --no --reason 'Only after Easter.'")
@pass_state
def respond_to_promise(state: CliContext, /, room: str, *, is_no: bool, as_json: bool, **fields: Any) -> None:
    """Accept or decline a COMMITMENT assigned to you in ROOM.

    COMMITMENT is a key or text prefix.
    """
    fields["response"] = "declined" if is_no else "accepted"
    verdict = "Commitment declined" if is_no else "Commitment accepted"
    run_room_action(
        state, room, "answer_commitment", fields, as_json, lambda response: f"{verdict}. {_format_item(response)}"
    )


@click.command("offer")
@click.argument("room")
@click.argument("text")
@click.option("--price", help="Price as free text: '320 EUR each, mounted'.")
@click.option("--expires", metavar="DAY", help="Last valid day, such as 2027-01-31.")
@click.option(
    "--sku", "skus", multiple=True, metavar="SKU", help="One of your products included in the offer. Repeatable."
)
@json_option
@with_examples("coopnode room offer energy '25 panels, mounted' --price '8000 EUR' --expires 2027-01-31")
@pass_state
def make_offer(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Make the non-binding offer TEXT in ROOM."""
    run_room_action(state, room, "add_offer", fields, as_json, _format_item)


# After the purchase


@click.command("reading", context_settings={"ignore_unknown_options": True})  # allows negative values such as -18
@click.argument("room")
@click.argument("value")
@click.option("--metric", metavar="NAME", help="Name of the measure. Required if there are several.")
@click.option("--date", metavar="DAY", help="Date of the reading. Default: today.")
@click.option("--text", help="Note.")
@json_option
@with_examples("coopnode room reading energy 4100 --date 2027-02-28")
@pass_state
def record_reading(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Record the current VALUE of a measure in ROOM."""
    run_room_action(state, room, "add_reading", fields, as_json, _format_reading)


def _format_reading(response: Json) -> str:
    metric = next(
        item for item in response["metrics"] if any(reading["key"] == response["key"] for reading in item["readings"])
    )
    recorded = next(reading for reading in metric["readings"] if reading["key"] == response["key"])
    progress = room_output.format_progress(metric)
    return f"{metric['name']}: {recorded['value']} {metric['unit']}".rstrip() + (
        f". That is {progress} of the way to {metric['target']}." if progress else f". The goal is {metric['target']}."
    )


@click.command("issue")
@click.argument("room")
@click.argument("text", required=False)
@click.option("--key", help="Edit the issue with this key or text prefix.")
@click.option("--assignee", help="Assignee: the name of a participant.")
@click.option("--due", metavar="DAY", help="Due date, such as 2027-03-20.")
@click.option("--resolution", help="Resolution. Marks the issue as solved.")
@click.option("--status", type=click.Choice(("open", "resolved")), help="Status.")
@json_option
@with_examples(
    "coopnode room issue energy 'One panel is dark' --assignee 'Heat Works'",
    "coopnode room issue energy --key one --resolution 'A loose plug.'",
)
@pass_state
def save_issue(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Report the issue TEXT in ROOM, or solve one with --key."""
    run_room_action(state, room, "save_issue", fields, as_json, _format_item)


@click.command("renewal")
@click.argument("room")
@click.argument("title", required=False)
@click.option("--key", help="Edit the renewal with this key or title prefix.")
@click.option("--expires", metavar="DAY", help="Expiry date, such as 2028-03-31.")
@click.option("--notice-days", type=click.IntRange(0, 366), help="Days before expiry to remind the buyer. Default: 30.")
@click.option("--assignee", help="The other party: the name of a participant.")
@click.option("--text", help="Description.")
@json_option
@with_examples("coopnode room renewal energy 'Care of the panels' --expires 2028-03-31 --assignee 'Solar Hill'")
@pass_state
def save_renewal(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Track an expiring contract, license or warranty in ROOM.

    Renewals remain active after the room is closed.
    """
    run_room_action(state, room, "save_renewal", fields, as_json, _format_item)


@click.command("renew")
@click.argument("room")
@click.argument("key", metavar="RENEWAL")
@click.argument("decision", type=click.Choice(("renew", "next_goal", "expire")))
@click.option("--expires", metavar="DAY", help="New expiry date, with renew.")
@click.option("--reason", help="Reason shown to the other participants.")
@json_option
@with_examples("coopnode room renew energy care renew --expires 2029-03-31", "coopnode room renew energy care expire")
@pass_state
def decide_renewal(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Decide on a RENEWAL in ROOM (buyer only).

    Renew it, make it the next goal, or let it end.
    """
    run_room_action(state, room, "decide_renewal", fields, as_json, _format_item)


@click.command("hours")
@click.argument("room")
@click.argument("hours")
@click.option("--assignee", help="The participant who helped. Default: you.")
@click.option("--date", metavar="DAY", help="Date. Default: today.")
@click.option("--text", help="Description of the work.")
@json_option
@with_examples("coopnode room hours energy 1.5 --text 'Read the meter with them'")
@pass_state
def log_hours(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Log HOURS of help in ROOM."""
    run_room_action(state, room, "log_hours", fields, as_json, _format_item)


@click.command("drop")
@click.argument("room")
@click.argument("key")
@json_option
@with_examples("coopnode room drop energy 3fa2")
@pass_state
def remove_item(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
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
def close_room(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Close ROOM with a result and a REASON (buyer only).

    The plan cannot be changed afterwards.
    """
    run_room_action(state, room, "close", fields, as_json, lambda response: f"Closed: {response['title']}.")


@click.command("next")
@click.argument("room")
@click.argument("title")
@json_option
@with_examples("coopnode room next energy 'Heat from the oven for the shop'")
@pass_state
def start_next_goal(state: CliContext, /, room: str, *, as_json: bool, **fields: Any) -> None:
    """Start the next goal, TITLE, in a closed ROOM."""
    run_room_action(
        state, room, "next_goal", fields, as_json, lambda response: f"Next goal started: {response['title']}"
    )


COMMANDS = (
    propose_goal,
    sign_proposal,
    decline_proposal,
    save_scenario,
    choose_scenario,
    save_task,
    save_commitment,
    respond_to_promise,
    make_offer,
    record_reading,
    save_issue,
    save_renewal,
    decide_renewal,
    log_hours,
    remove_item,
    close_room,
    start_next_goal,
)
