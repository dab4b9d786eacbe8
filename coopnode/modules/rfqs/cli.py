"""The `coopnode rfq` commands: requests for quotation (RFQs) and responses."""

from __future__ import annotations

from typing import Any

import click

from coopnode.common.money import format_tax_rate
from coopnode.common.unit_names import format_with_unit
from coopnode.modules.goal_rooms.schemas import RoomResponse
from coopnode.modules.rfqs import rpc_schemas as schemas
from coopnode.modules.rfqs.schemas import RfqSchema
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation

SHORT_ID_LENGTH = 12


@click.group("rfq")
@with_examples("coopnode rfq add '200 kg rye' --description 'organic, from this year'", "coopnode rfq list")
def rfq() -> None:
    """Post and respond to requests for quotation."""


def _print_requests(response: schemas.OpenRfqList) -> None:
    for kind, heading in (("", ""), ("help", "Help wanted:"), ("offer", "Help offered:")):
        rows = [_format_rfq_row(request) for request in response.rfqs if request.kind == kind]
        if rows:
            if heading:
                output.print_line(heading)
            output.print_table(("request", ">quantity", "location", ">budget", "member", "posted"), rows)
    output.print_line(f"{output.pluralize(len(response.rfqs), 'request')}.")


def _format_rfq_row(request: RfqSchema) -> tuple[str, ...]:
    budget = request.budget.text if request.budget else ""
    return (
        request.title,
        request.amount,
        request.location,
        budget,
        request.member_name,
        output.format_age(request.age_s),
    )


def _print_room(room: RoomResponse) -> None:
    names = ", ".join(participant.name for participant in room.participants if participant.is_active)
    output.print_line(f"{room.title}: {names}. coopnode room show {room.room[:SHORT_ID_LENGTH]}")


@add_command(rfq, "send", "'Spring flour' mill farm --item '200 kg rye' --item '50 kg spelt'")
@click.argument("title")
@click.argument("members", nargs=-1, required=True)
@click.option("--item", "items", multiple=True, required=True, help="Quantity and description. Repeatable.")
@click.option("--text", default="", help="Your message.")
@click.option("--days", default=7, show_default=True, type=click.IntRange(1, 365), help="Days to answer.")
def send_request(state: CliContext, /, **fields: Any) -> None:
    """Ask MEMBERS for prices, without telling them who else is asked."""
    _print_rfq(state.execute(schemas.SendRfq(**fields)))


@add_command(rfq, "quote", "7c1f9a02 --line 1 rye-25kg 8 21.50 --shipping 0")
@click.argument("order")
@click.option(
    "--line",
    "lines",
    multiple=True,
    required=True,
    type=(int, str, str, str),
    metavar="ITEM SKU QUANTITY PRICE",
    help="What you offer for the item with this number. Without a product, give the tax rate for SKU: 19%. Repeatable.",
)
@click.option("--shipping", default="", help="Shipping fee. Default: pickup only.")
@click.option(
    "--net/--gross",
    "is_shipping_net",
    default=None,
    help="The fee excludes or includes tax. Default: net in the US and Canada.",
)
@click.option("--days", default=14, show_default=True, type=click.IntRange(1, 365), help="Days that the prices hold.")
@click.option("--delivery-date", default="", metavar="DATE", help="Needed for goods that are not in stock yet.")
@click.option("--payment", default="", metavar="METHOD", help="A payment method. Default: the buyer chooses.")
@click.option("--currency", default="", help="Default: that of the products, or else the configured one.")
@click.option("--text", default="", help="Your message.")
def quote_request(
    state: CliContext, lines: tuple[tuple[int, str, str, str], ...], shipping: str, **fields: Any
) -> None:
    """Answer the request in ORDER with your prices.

    Decline it with `coopnode order reject`.
    """
    items = [
        schemas.QuotedItemInput(item, "", price, quantity, sku[:-1])
        if sku.endswith("%")
        else schemas.QuotedItemInput(item, sku, price, quantity)
        for item, sku, quantity, price in lines
    ]
    _print_rfq(state.execute(schemas.QuoteRfq(lines=items, shipping_fee=shipping, **fields)), is_received=True)


def _print_responses(result: schemas.RfqResponseList) -> None:
    for heading, responses in (("Received:", result.received), ("Sent:", result.sent)):
        if responses:
            output.print_line(heading)
        for response in responses:
            title = response.title or "request withdrawn"
            output.print_line(f"  {response.id[:SHORT_ID_LENGTH]}  {response.member_name} ({response.kind}), {title}")
            output.print_line(f"    {response.text}")
            if response.skus:
                output.print_line(f"    Products: {', '.join(response.skus)}")
            if response.room:
                output.print_line(f"    Continued in: coopnode room show {response.room[:SHORT_ID_LENGTH]}")
    output.print_line(f"{output.pluralize(len(result.received), 'response')} to your requests.")


def _print_quotes(result: schemas.RfqQuoteList) -> None:
    for heading, views in (("sent", result.sent), ("received", result.received)):
        output.print_line(f"{output.pluralize(len(views), 'request')} {heading}.")
        for view in views:
            _print_rfq(view, is_received=views is result.received)


def _format_item(item: schemas.OfferedItem) -> str:
    text = f"{format_with_unit(item.quantity, item.unit_label or 'x')} {item.sku}: {item.net_amount.text} net"
    if item.weight_tolerance_bp:
        text += f" (up to {format_tax_rate(item.weight_tolerance_bp)}% more by final weight)"
    if item.covered_percent is None:
        return f"{text} (may be less than requested)"
    return text if item.covered_percent == 100 else f"{text} ({item.covered_percent}% of the quantity)"


def _print_rfq(view: schemas.RfqView, *, is_received: bool = False) -> None:
    output.exit_if_json(view)
    quotes = [answer.quote for answer in view.answers]
    rows = []
    for index, text in enumerate(view.items):
        offered = (quote and quote.items[index] for quote in quotes)
        cells = (_format_item(item) if item else "" for item in offered)
        rows.append((f"{index + 1}. {text}", *cells))
    rows.append(("total", *(quote.total.text if quote else "" for quote in quotes)))
    rows.append(("delivery", *(quote.delivery_date if quote else "" for quote in quotes)))
    rows.append(("order", *(f"{answer.order[:SHORT_ID_LENGTH]} {answer.status}" for answer in view.answers)))
    output.print_line(f"{view.title} ({view.id})")
    prefix = "your quote to " if is_received else ""
    output.print_table(("item", *(prefix + answer.member_name for answer in view.answers)), rows)


add_operation(
    rfq,
    schemas.AddRfq,
    "Posted request: {result.title}",
    "'200 kg rye'",
    "'less energy' --purpose 'Halve the bill of our ovens' --budget '12000 EUR' --location Basel",
    "'setting up a node' --kind offer",
)
add_operation(
    rfq,
    schemas.RespondToRfq,
    "Response sent to {result.member_name}: {result.title}",
    "bakery 'less energy' --text 'Let us look at your ovens first.' --kind goal",
    "mill rye --text 'From Monday on.' --sku rye-25kg",
)
add_operation(rfq, schemas.ListRfqs, _print_requests)
add_operation(rfq, schemas.AcceptRfqResponses, _print_room, "solar", "7c1f9a02 heat --title 'Less energy'")
add_operation(rfq, schemas.RemoveRfq, "Withdrew request: {rfq}", "rye")
add_operation(rfq, schemas.ListRfqResponses, _print_responses)
add_operation(rfq, schemas.ListRfqQuotes, _print_quotes)
add_operation(rfq, schemas.CloseRfq, _print_rfq, "5d41402abc4b2a76b9719d911017c592")
