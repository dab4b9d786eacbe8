"""The `coopnode group-buy` commands: group buys."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import parse_price_input, parse_quantity_input
from coopnode.common.rpc import parse_request
from coopnode.modules.group_buys import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.protocol.decimals import Quantity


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
@click.argument("products", nargs=-1, metavar="[SKU[=PIECES]]...")
@click.option("--title", default="", help="Name of the group buy and, if it splits one product, of a single piece.")
@click.option("--text", default="", help="Description.")
@click.option(
    "--pieces-per-unit", default=1, show_default=True, help="Pieces per unit of sale, unless given as SKU=PIECES."
)
@click.option("--min-quantity", default=1, show_default=True, help="Minimum number of units of sale to order.")
@click.option("--days", default=14, show_default=True, help="Days until it closes.")
@click.option(
    "--max-pieces",
    default="0",
    help="Limit on the pieces of a product. It closes early when all are claimed."
    " Without it, a member who has no trade account may take 100 units of sale.",
)
@click.option("--claim", "organizer_pieces", default="0", help="Pieces that you claim yourself.")
@click.option(
    "--max-extra-pieces", default="0", help="Extra pieces you take to fill the last unit or reach the minimum."
)
@click.option("--max-price", "max_piece_price", default="", help="Maximum price per piece. Default: the current price.")
@click.option("--allow-withdrawal", "allows_withdrawal", is_flag=True, help="Allow members to leave until it closes.")
@click.option("--pickup-location", default="", help="Where members collect their shares. Default: your address.")
@click.option("--max-freight", default="", help="Percentage allowed for an outside supplier's freight.")
def add_group_buy(state: CliContext, /, member: str, products: tuple[str, ...], **options: Any) -> None:
    """Start a group buy for products of MEMBER, or of an outside supplier of that name.

    The options on quantities and price apply to each product. When it closes, your node places the order and
    distributes the shares. Without products, it offers an outside supplier's whole price list.
    """
    terms = {name: options.pop(name) for name in schemas.GroupBuyProductDraft.__struct_fields__[2:]}
    terms |= {name: parse_quantity_input(text) for name, text in terms.items() if name.endswith("_pieces")}
    items = list(map(_split_item, products))
    splits_one_product = len(items) == 1 and (items[0][1] or terms["pieces_per_unit"]) != 1
    terms["title"] = options["title"] if splits_one_product else ""
    drafts = [
        schemas.GroupBuyProductDraft(sku, **terms | ({} if pieces is None else {"pieces_per_unit": pieces}))
        for sku, pieces in items
    ]
    request = schemas.CreateGroupBuy(member, tuple(drafts), **options)
    result = state.execute(request)
    output.exit_if_json(result)
    view = result.group_buy
    output.print_line(f"Open until {output.format_time(view.closes_ms)}: {view.key}")
    _print_products(view)
    output.print_publication_status(result.publication)


@add_command(group_buy, "join", "olive 6", "spring oil=6 flour=2")
@click.argument("key", metavar="GROUP_BUY")
@click.argument("items", nargs=-1, required=True, metavar="[SKU=]PIECES...")
@click.option("--max-price", "limits", multiple=True, metavar="SKU=PRICE", help="Refuse if its maximum price differs.")
def join_group_buy(state: CliContext, key: str, items: tuple[str, ...], limits: tuple[str, ...]) -> None:
    """Commit to PIECES of GROUP_BUY, or change your share.

    This is binding: your node orders automatically when the goods are bought.
    """
    view = state.execute(schemas.GetGroupBuy(key))
    if len(items) == len(view.products) == 1 and "=" not in items[0]:
        items = (f"{view.products[0].sku}={items[0]}",)
    pieces = _parse_pieces(items)
    currency = view.freight.currency
    prices = {sku: str(parse_price_input(text, currency, "max_price")) for sku, text in _parse_pairs(limits).items()}
    view = state.execute(schemas.JoinGroupBuy(key, pieces, prices))
    output.exit_if_json(view)
    output.print_line(_format_own_share(view))


@add_command(group_buy, "import", "'Outside Wholesale' PL.BNN --email orders@wholesale.example")
@click.argument("supplier")
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option("--email", default="", help="Where purchase orders go.")
@click.option("--tax", default="", help="Tax rate in percent for products that state none.")
@click.option("--day", default="", help="Use the prices of this day, such as 2027-03-01. Default: today.")
@click.option("--yes", is_flag=True, help="Import despite warnings.")
def import_price_list(state: CliContext, /, file: Path, day: str, *, yes: bool, **fields: str) -> None:
    """Import or replace an outside SUPPLIER's price list, which only members see."""
    from coopnode.modules.group_buys.files import read_price_list

    listings, questions = read_price_list(state.data_dir, file, state.execute(schemas.ListOutsideSuppliers()), day)
    for question in questions:
        output.print_note(str(question))
    if questions and not yes:
        raise InvalidInputError("Nothing was imported. To import despite these warnings, add --yes.")
    result = state.execute(schemas.ImportSupplierList(listings=listings, **fields))
    output.exit_if_json(result)
    for line in (f"Imported {output.pluralize(result.count, 'product')}.", *result.notes):
        output.print_line(line)


@add_command(group_buy, "receive", "spring oil=12 gouda=8.6 --price gouda=19.50 --freight 12")
@click.argument("key", metavar="GROUP_BUY")
@click.argument("items", nargs=-1, metavar="[SKU=PIECES]...")
@click.option("--price", "prices", multiple=True, metavar="SKU=PRICE", help="A price that differs from the price list.")
@click.option("--freight", default="", help="Freight and fees, including tax.")
@click.option("--date", default="", help="Day of the delivery, for your books. Default: today.")
@click.option("--invoice", default="", help="Number of the supplier's bill.")
@click.option("--invoice-date", default="", metavar="DATE", help="Date of the bill, if not that of the delivery.")
@click.option("--paid", default="", metavar="DATE", help="Day on which you paid the bill.")
def receive_delivery(
    state: CliContext, /, key: str, items: tuple[str, ...], prices: tuple[str, ...], **bill: str
) -> None:
    """Record or correct an outside supplier's delivery, and divide it. Name only what differs from the order."""
    view = state.execute(schemas.ReceiveDelivery(key, _parse_pieces(items), _parse_pairs(prices), **bill))
    output.exit_if_json(view)
    _print_group_buy(view)


@add_command(group_buy, "export", "spring order order.pdf", "spring distribution list.csv")
@click.argument("group_buy")
@click.argument("document", type=click.Choice(("order", "distribution")))
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, writable=True))
def export_document(state: CliContext, /, file: Path, **fields: str) -> None:
    """Write the purchase order or the distribution list to FILE: as CSV if it ends in .csv, or else as PDF."""
    fields["format"] = "csv" if file.suffix.lower() == ".csv" else "pdf"
    file.write_bytes(state.execute(parse_request(schemas.ExportGroupBuy, fields)).content)
    output.exit_if_json({"file": str(file)})
    output.print_line(f"Wrote {file}.")


def _parse_pairs(items: tuple[str, ...]) -> dict[str, str]:
    pairs = dict(item.rpartition("=")[::2] for item in items)
    if "" in pairs or len(pairs) < len(items):
        raise click.BadParameter("Give each SKU once and with a number, such as oil=6.")
    return pairs


def _parse_pieces(items: tuple[str, ...]) -> dict[str, Quantity]:
    return {sku: parse_quantity_input(text) for sku, text in _parse_pairs(items).items()}


def _print_group_buys(result: schemas.GroupBuyList) -> None:
    rows = []
    for view in result.group_buys:
        closes = output.format_time(view.closes_ms)
        yours = sum(product.own_pieces for product in view.products) or ""
        rows.append((view.key, view.organizer.member_name, len(view.products), view.status, closes, yours))
    if rows:
        output.print_table(("group buy", "organizer", ">products", "status", "closes", ">yours"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'group buy')}.")


def _print_group_buy(view: schemas.GroupBuyView) -> None:
    output.print_line(f"{view.title}, from {view.seller.member_name}, organized by {view.organizer.member_name}")
    _print_products(view)
    if view.text:
        output.print_line(view.text, multiline=True)
    output.print_line(f"Pickup at: {' '.join(view.pickup_location.split())}")
    if view.own_share:
        output.print_line(_format_own_share(view))
    if view.shares:
        rows = []
        for share in view.shares:
            pieces = _format_pieces(view, share.allotted or share.pieces)
            rows.append((share.member_name, pieces, share.status, share.total.text if share.total else ""))
        output.print_table(("member", "pieces", "status", ">total"), rows)


def _split_item(text: str) -> tuple[str, int | None]:
    sku, _, digits = text.rpartition("=")
    return (sku, int(digits)) if sku and digits.isascii() and digits.isdigit() and len(digits) < 10 else (text, None)


def _print_products(view: schemas.GroupBuyView) -> None:
    rows = [
        (
            row.sku,
            row.title,
            row.unit,
            row.max_piece_price.text,
            row.claimed_pieces,
            row.missing_pieces,
            row.bought_pieces,
        )
        for row in view.products
    ]
    output.print_table(("sku", "piece", "unit", ">max. price", ">claimed", ">missing", ">bought"), rows)
    for row in view.products:
        weight = [f"final weight up to {row.tolerance_bp / 100:g} % more"] if row.tolerance_bp else []
        if hints := weight + row.hints:
            output.print_line(f"{row.sku}: {'; '.join(hints)}")
    if (view.match_count or 0) > len(rows):
        output.print_line(f"{view.match_count} products in all. Use --search or --page.")
    for line in (view.summary, *view.notes):
        output.print_line(line)


def _format_pieces(view: schemas.GroupBuyView, pieces: dict[str, Quantity]) -> str:
    units = {row.sku: row.unit for row in view.products}
    return ", ".join(f"{count} {units.get(sku) or 'x'} {sku}" for sku, count in pieces.items() if count) or "nothing"


def _format_own_share(view: schemas.GroupBuyView) -> str:
    share = view.own_share
    if share is not None and share.total and share.allotted is not None:
        return f"Your share: {_format_pieces(view, share.allotted)}, {share.total.text} ({share.status})."
    pieces = share.pieces if share else {row.sku: row.own_pieces for row in view.products}
    return f"Your share: {_format_pieces(view, pieces)}. This is binding."


add_operation(group_buy, schemas.ListGroupBuys, _print_group_buys)
add_operation(group_buy, schemas.GetGroupBuy, _print_group_buy, "olive")
add_operation(group_buy, schemas.LeaveGroupBuy, "You left the group buy: {result.title}", "olive")
add_operation(group_buy, schemas.CloseGroupBuy, "{result.summary}", "olive")
add_operation(group_buy, schemas.CancelGroupBuy, "{result.summary}", "olive")
add_operation(group_buy, schemas.SendPurchaseOrder, _print_group_buy, "spring")
add_operation(group_buy, schemas.RemoveSupplierList, "Removed the price list.", "'Outside Wholesale'")
add_operation(
    group_buy,
    schemas.ListOutsideSuppliers,
    lambda result: output.print_table(("supplier",), zip(result.names), empty="None yet."),
)
