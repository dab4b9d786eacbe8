"""The `coopnode group-buy` commands: group buys."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.sales.group_buys.rpc_schemas import (
    CancelGroupBuy,
    CloseGroupBuy,
    CreateGroupBuy,
    GetGroupBuy,
    GroupBuyView,
    JoinGroupBuy,
    LeaveGroupBuy,
    ListGroupBuys,
)


@click.group("group-buy")
@with_examples("coopnode group-buy list", "coopnode group-buy join olive 6")
def group_buy() -> None:
    """Split a bulk purchase with other members (group buy)."""


@group_buy.command("add")
@click.argument("member")
@click.argument("sku")
@click.option("--title", default="", help="Name of a single piece. Default: the product title.")
@click.option("--text", default="", help="Description.")
@click.option("--pieces-per-unit", default=1, show_default=True, help="Pieces per unit of sale.")
@click.option("--min-quantity", default=1, show_default=True, help="Minimum number of units of sale to order.")
@click.option("--days", default=14, show_default=True, help="Days until it closes.")
@click.option("--max-pieces", default=0, help="Close early once this many pieces are claimed.")
@click.option("--claim", "organizer_pieces", default=0, help="Pieces that you claim yourself.")
@click.option("--max-extra-pieces", default=0, help="Extra pieces you take to fill the last unit or reach the minimum.")
@click.option("--max-price", default="", help="Maximum price per piece. Default: the current price.")
@click.option("--allow-withdrawal", is_flag=True, help="Allow members to leave until it closes.")
@click.option("--pickup-location", default="", help="Where members collect their shares. Default: your address.")
@json_option
@with_examples("coopnode group-buy add 'Anna Mill' oil --title 'Olive oil, bottle' --pieces-per-unit 12 --claim 4")
@pass_state
def add_group_buy(
    state: CliContext,
    member: str,
    sku: str,
    *,
    title: str,
    text: str,
    pieces_per_unit: int,
    min_quantity: int,
    days: int,
    max_pieces: int,
    organizer_pieces: int,
    max_extra_pieces: int,
    max_price: str,
    allow_withdrawal: bool,
    pickup_location: str,
    as_json: bool,
) -> None:
    """Start a group buy for the product SKU of MEMBER.

    When it closes, your node places the order and distributes the shares.
    """
    request = CreateGroupBuy(
        member=member,
        sku=sku,
        title=title,
        text=text,
        days=days,
        min_quantity=min_quantity,
        pieces_per_unit=pieces_per_unit,
        max_pieces=max_pieces,
        organizer_pieces=organizer_pieces,
        max_extra_pieces=max_extra_pieces,
        max_piece_price=max_price,
        allows_withdrawal=allow_withdrawal,
        pickup_location=pickup_location,
    )
    result = state.execute(request)
    if as_json:
        output.print_json(result)
        return
    view = result.group_buy
    output.print_line(f"Open until {output.format_time(view.closes_ms)}: {view.key}")
    output.print_line(f"Maximum price per piece: {view.max_piece_price.text}. {view.summary}")
    output.print_publication_status(result.publication)


@group_buy.command("list")
@json_option
@with_examples("coopnode group-buy list")
@pass_state
def list_group_buys(state: CliContext, *, as_json: bool) -> None:
    """List all group buys."""
    result = state.execute(ListGroupBuys())
    if as_json:
        output.print_json(result)
        return
    rows = [
        (
            view.key,
            view.organizer.member_name,
            view.max_piece_price.text,
            view.claimed_pieces,
            view.missing_pieces,
            view.status,
            output.format_time(view.closes_ms),
            view.own_share.pieces if view.own_share else "",
        )
        for view in result.group_buys
    ]
    if rows:
        output.print_table(
            ("group buy", "organizer", ">unit price", ">claimed", ">missing", "status", "closes", ">yours"), rows
        )
    output.print_line(f"{output.pluralize(len(rows), 'group buy')}.")


@group_buy.command("show")
@click.argument("key", metavar="GROUP_BUY")
@json_option
@with_examples("coopnode group-buy show olive")
@pass_state
def show_group_buy(state: CliContext, key: str, *, as_json: bool) -> None:
    """Show GROUP_BUY, given by a name prefix.

    The organizer also sees the participants.
    """
    view = state.execute(GetGroupBuy(key))
    if as_json:
        output.print_json(view)
        return
    output.print_line(f"{view.title}, from {view.seller.member_name}, organized by {view.organizer.member_name}")
    output.print_line(f"{view.claimed_pieces} pieces claimed, at most {view.max_piece_price.text} each. {view.summary}")
    if view.text:
        output.print_line(view.text, multiline=True)
    output.print_line(f"Pickup at: {' '.join(view.pickup_location.split())}")
    if view.own_share:
        output.print_line(_format_own_share(view))
    if view.shares:
        rows = [
            (share.member_name, share.pieces, share.status, share.total.text if share.total else "")
            for share in view.shares
        ]
        output.print_table(("member", ">pieces", "status", ">total"), rows)


@group_buy.command("join")
@click.argument("key", metavar="GROUP_BUY")
@click.argument("pieces", type=click.IntRange(1))
@json_option
@with_examples("coopnode group-buy join olive 6")
@pass_state
def join_group_buy(state: CliContext, key: str, pieces: int, *, as_json: bool) -> None:
    """Commit to PIECES of GROUP_BUY.

    This is binding: your node orders automatically when the goods arrive.
    """
    view = state.execute(JoinGroupBuy(key, pieces))
    _print_result(view, _format_own_share(view), as_json=as_json)


@group_buy.command("leave")
@click.argument("key", metavar="GROUP_BUY")
@json_option
@with_examples("coopnode group-buy leave olive")
@pass_state
def leave_group_buy(state: CliContext, key: str, *, as_json: bool) -> None:
    """Leave GROUP_BUY, if it is open and allows it."""
    view = state.execute(LeaveGroupBuy(key))
    _print_result(view, f"You left the group buy: {view.title}", as_json=as_json)


@group_buy.command("close")
@click.argument("key", metavar="GROUP_BUY")
@json_option
@with_examples("coopnode group-buy close olive")
@pass_state
def close_group_buy(state: CliContext, key: str, *, as_json: bool) -> None:
    """Close your GROUP_BUY early and place the order."""
    view = state.execute(CloseGroupBuy(key))
    _print_result(view, view.summary, as_json=as_json)


@group_buy.command("cancel")
@click.argument("key", metavar="GROUP_BUY")
@json_option
@with_examples("coopnode group-buy cancel olive")
@pass_state
def cancel_group_buy(state: CliContext, key: str, *, as_json: bool) -> None:
    """Cancel your GROUP_BUY without ordering."""
    view = state.execute(CancelGroupBuy(key))
    _print_result(view, view.summary, as_json=as_json)


def _print_result(view: GroupBuyView, message: str, *, as_json: bool) -> None:
    if as_json:
        output.print_json(view)
    else:
        output.print_line(message)


def _format_own_share(view: GroupBuyView) -> str:
    share = view.own_share
    if share is None:
        return "You have no share in this group buy."
    pieces = output.pluralize(share.pieces, "piece")
    if share.total:
        return f"Your share: {pieces}, {share.total.text} ({share.status})."
    return f"Your share: {pieces}, at most {view.max_piece_price.text} each. This is binding."
