"""The `coopnode group-buy` commands: group buys."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.group("group-buy")
@with_examples("coopnode group-buy list", "coopnode group-buy join olive 6")
def group_buy() -> None:
    """Split a bulk purchase with other members (group buy)."""


@group_buy.command("open")
@click.argument("member")
@click.argument("sku")
@click.option("--title", default="", help="Name of a single piece. Default: the product title.")
@click.option("--pieces", default=1, show_default=True, help="Pieces per unit of sale.")
@click.option(
    "--min-units", "least", default=1, show_default=True, help="Minimum number of units for the group buy to succeed."
)
@click.option("--days", default=14, show_default=True, help="Days until it closes.")
@click.option("--max-total", "most", default=0, help="Close early once this many pieces are claimed.")
@click.option("--claim", "own", default=0, help="Pieces that you claim yourself.")
@click.option("--spare", default=0, help="Maximum extra pieces you take to fill the last unit or reach --min-units.")
@click.option("--price", "price_each", default="", help="Maximum price per piece. Default: the current price.")
@click.option("--may-leave", is_flag=True, help="Allow members to leave until it closes.")
@click.option("--where", default="", help="Pickup location. Default: your address.")
@click.option("--text", default="", help="Description.")
@json_option
@with_examples(
    "coopnode group-buy open 'Anna Mill' oil --title 'Olive oil, bottle' --pieces 12 --min-units 2 --claim 4"
)
@pass_state
def open_group_buy(state: CliContext, /, *, as_json: bool, **fields: Any) -> None:
    """Start a group buy for the product SKU of MEMBER.

    When it closes, your node places the order and distributes the shares.
    """
    response = state.call("group_buy.open", **fields)
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"Open until {output.format_time(response['closes_ms'])}: {response['pool']}")
    output.print_line(f"Maximum price per piece: {response['max_each']['text']}. {response['said']}")
    output.legacy_print_publishing_status(response)


@group_buy.command("list")
@json_option
@with_examples("coopnode group-buy list")
@pass_state
def list_group_buys(state: CliContext, *, as_json: bool) -> None:
    """List all group buys."""
    response = state.call("group_buy.list")
    if as_json:
        output.print_json(response)
        return
    rows = [
        (
            entry["pool"],
            entry["organiser_name"],
            entry["max_each"]["text"],
            entry["taken"],
            entry["missing"],
            entry["state"],
            output.format_time(entry["closes_ms"]),
            entry["share"]["pieces"] if entry["share"] else "",
        )
        for entry in response["pools"]
    ]
    if rows:
        output.print_table(
            ("group buy", "organizer", ">unit price", ">claimed", ">missing", "state", "closes", ">yours"), rows
        )
    output.print_line(f"{output.pluralize(len(rows), 'group buy')}.")


@group_buy.command("show")
@click.argument("pool", metavar="GROUP_BUY")
@json_option
@with_examples("coopnode group-buy show olive")
@pass_state
def show_group_buy(state: CliContext, pool: str, *, as_json: bool) -> None:
    """Show GROUP_BUY, given by a name prefix.

    The organizer also sees the participants.
    """
    response = state.call("group_buy.show", pool=pool)
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"{response['title']}, from {response['owner_name']}, organized by {response['organiser_name']}")
    output.print_line(
        f"{response['taken']} pieces claimed, at most {response['max_each']['text']} each. {response['said']}"
    )
    if response["text"]:
        output.print_line(response["text"], multiline=True)
    output.print_line(f"Pickup at: {' '.join(response['where'].split())}")
    if response["share"]:
        output.print_line(_format_own_share(response))
    if response.get("shares"):
        rows = [
            (entry["member_name"], entry["pieces"], entry["status"], entry["total"]["text"] if entry["total"] else "")
            for entry in response["shares"]
        ]
        output.print_table(("member", ">pieces", "state", ">to pay"), rows)


@group_buy.command("join")
@click.argument("pool", metavar="GROUP_BUY")
@click.argument("pieces", type=click.IntRange(1))
@json_option
@with_examples("coopnode group-buy join olive 6")
@pass_state
def join_group_buy(state: CliContext, pool: str, pieces: int, *, as_json: bool) -> None:
    """Commit to PIECES of GROUP_BUY.

    This is binding: your node orders automatically when the goods arrive.
    """
    response = state.call("group_buy.join", pool=pool, pieces=pieces)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(_format_own_share(response))


@group_buy.command("leave")
@click.argument("pool", metavar="GROUP_BUY")
@json_option
@with_examples("coopnode group-buy leave olive")
@pass_state
def leave_group_buy(state: CliContext, pool: str, *, as_json: bool) -> None:
    """Leave GROUP_BUY, if it is open and allows it."""
    response = state.call("group_buy.leave", pool=pool)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"You left the group buy: {response['title']}")


@group_buy.command("close")
@click.argument("pool", metavar="GROUP_BUY")
@click.option("--cancel", "off", is_flag=True, help="Cancel the group buy without ordering.")
@json_option
@with_examples("coopnode group-buy close olive", "coopnode group-buy close olive --cancel")
@pass_state
def close_group_buy(state: CliContext, pool: str, *, off: bool, as_json: bool) -> None:
    """Close your GROUP_BUY early and place the order."""
    response = state.call("group_buy.close", pool=pool, off=off)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(response["said"])


def _format_own_share(response: dict[str, Any]) -> str:
    share, unit_price = response["share"], response["max_each"]["text"]
    if share["total"]:
        return (
            f"Your share: {output.pluralize(share['pieces'], 'piece')}, {share['total']['text']} ({share['status']})."
        )
    return f"Your share: {output.pluralize(share['pieces'], 'piece')}, at most {unit_price} each. This is binding."
