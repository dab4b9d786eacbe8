"""The `coopnode group-buy` commands: group buys."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, add_command, with_examples
from coopnode.cli.operations import add_operation
from coopnode.modules.group_buys.rpc_schemas import (
    CancelGroupBuy,
    CloseGroupBuy,
    CreateGroupBuy,
    GetGroupBuy,
    GroupBuyList,
    GroupBuyProductDraft,
    GroupBuyView,
    JoinGroupBuy,
    LeaveGroupBuy,
    ListGroupBuys,
)


@click.group("group-buy")
@with_examples("coopnode group-buy list", "coopnode group-buy join olive 6")
def group_buy() -> None:
    """Split a bulk purchase with other members (group buy)."""


@add_command(
    group_buy,
    "add",
    "'Anna Mill' oil --title 'Olive oil, bottle' --pieces-per-unit 12 --claim 4",
    "'Anna Mill' oil=12 flour=10 salt --title 'Spring order'",
)
@click.argument("member")
@click.argument("products", nargs=-1, required=True, metavar="SKU[=PIECES]...")
@click.option("--title", default="", help="Name of the group buy and, if it has one product, of a single piece.")
@click.option("--text", default="", help="Description.")
@click.option(
    "--pieces-per-unit", default=1, show_default=True, help="Pieces per unit of sale, unless given as SKU=PIECES."
)
@click.option("--min-quantity", default=1, show_default=True, help="Minimum number of units of sale to order.")
@click.option("--days", default=14, show_default=True, help="Days until it closes.")
@click.option("--max-pieces", default=0, help="Limit on the pieces of a product. It closes early when all are claimed.")
@click.option("--claim", "organizer_pieces", default=0, help="Pieces that you claim yourself.")
@click.option("--max-extra-pieces", default=0, help="Extra pieces you take to fill the last unit or reach the minimum.")
@click.option("--max-price", "max_piece_price", default="", help="Maximum price per piece. Default: the current price.")
@click.option("--allow-withdrawal", "allows_withdrawal", is_flag=True, help="Allow members to leave until it closes.")
@click.option("--pickup-location", default="", help="Where members collect their shares. Default: your address.")
def add_group_buy(state: CliContext, /, member: str, products: tuple[str, ...], **options: Any) -> None:
    """Start a group buy for products of MEMBER.

    The options on quantities and price apply to each product. When it closes, your node places the order and
    distributes the shares.
    """
    terms = {name: options.pop(name) for name in GroupBuyProductDraft.__struct_fields__[2:]}
    terms["title"] = options["title"] if len(products) == 1 else ""
    drafts = [
        GroupBuyProductDraft(sku, **terms | ({} if pieces is None else {"pieces_per_unit": pieces}))
        for sku, pieces in map(_split_item, products)
    ]
    request = CreateGroupBuy(member, tuple(drafts), **options)
    result = state.execute(request)
    output.exit_if_json(result)
    view = result.group_buy
    output.print_line(f"Open until {output.format_time(view.closes_ms)}: {view.key}")
    _print_products(view)
    output.print_publication_status(result.publication)


@add_command(group_buy, "join", "olive 6", "spring oil=6 flour=2")
@click.argument("key", metavar="GROUP_BUY")
@click.argument("items", nargs=-1, required=True, metavar="[SKU=]PIECES...")
def join_group_buy(state: CliContext, key: str, items: tuple[str, ...]) -> None:
    """Commit to PIECES of GROUP_BUY, or change your share.

    This is binding: your node orders automatically when the goods are bought.
    """
    products, pieces = state.execute(GetGroupBuy(key)).products, {}
    for item in items:
        sku, count = _split_item(f"{products[0].sku}={item}" if len(products) == 1 and "=" not in item else item)
        if count is None:
            raise click.BadParameter(f"'{item}' is not a SKU with a whole number, such as {products[0].sku}=6.")
        pieces[sku] = count
    view = state.execute(JoinGroupBuy(key, pieces))
    _print_result(view, _format_own_share(view))


def _print_group_buys(result: GroupBuyList) -> None:
    rows = [
        (
            view.key,
            view.organizer.member_name,
            len(view.products),
            view.status,
            output.format_time(view.closes_ms),
            sum(product.own_pieces for product in view.products) or "",
        )
        for view in result.group_buys
    ]
    if rows:
        output.print_table(("group buy", "organizer", ">products", "status", "closes", ">yours"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'group buy')}.")


def _print_group_buy(view: GroupBuyView) -> None:
    output.print_line(f"{view.title}, from {view.seller.member_name}, organized by {view.organizer.member_name}")
    _print_products(view)
    if view.text:
        output.print_line(view.text, multiline=True)
    output.print_line(f"Pickup at: {' '.join(view.pickup_location.split())}")
    if view.own_share:
        output.print_line(_format_own_share(view))
    if view.shares:
        rows = [
            (
                share.member_name,
                _format_pieces(share.allotted or share.pieces),
                share.status,
                share.total.text if share.total else "",
            )
            for share in view.shares
        ]
        output.print_table(("member", "pieces", "status", ">total"), rows)


def _print_left(view: GroupBuyView) -> None:
    _print_result(view, f"You left the group buy: {view.title}")


def _print_closed(view: GroupBuyView) -> None:
    _print_result(view, view.summary)


def _print_canceled(view: GroupBuyView) -> None:
    _print_result(view, view.summary)


def _print_result(view: GroupBuyView, message: str) -> None:
    output.exit_if_json(view)
    output.print_line(message)


def _split_item(text: str) -> tuple[str, int | None]:
    sku, _, digits = text.rpartition("=")
    return (sku, int(digits)) if sku and digits.isascii() and digits.isdigit() and len(digits) < 10 else (text, None)


def _print_products(view: GroupBuyView) -> None:
    rows = [
        (row.sku, row.title, row.max_piece_price.text, row.claimed_pieces, row.missing_pieces, row.bought_pieces)
        for row in view.products
    ]
    output.print_table(("sku", "piece", ">max. price", ">claimed", ">missing", ">bought"), rows)
    output.print_line(view.summary)


def _format_pieces(pieces: dict[str, int]) -> str:
    return ", ".join(f"{count} x {sku}" for sku, count in pieces.items() if count) or "nothing"


def _format_own_share(view: GroupBuyView) -> str:
    share = view.own_share
    if share is not None and share.total and share.allotted is not None:
        return f"Your share: {_format_pieces(share.allotted)}, {share.total.text} ({share.status})."
    return f"Your share: {_format_pieces({row.sku: row.own_pieces for row in view.products})}. This is binding."


add_operation(group_buy, ListGroupBuys, _print_group_buys)
add_operation(group_buy, GetGroupBuy, _print_group_buy, "olive")
add_operation(group_buy, LeaveGroupBuy, _print_left, "olive")
add_operation(group_buy, CloseGroupBuy, _print_closed, "olive")
add_operation(group_buy, CancelGroupBuy, _print_canceled, "olive")
