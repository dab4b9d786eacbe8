"""The `coopnode rfq` commands: requests for quotation (RFQs) and responses."""

from __future__ import annotations

import click

from coopnode.catalog.schemas import RfqSchema
from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.modules.goal_rooms.rpc_schemas import AcceptRfqResponses, ListRfqResponses, RespondToRfq
from coopnode.modules.rfqs.rpc_schemas import CloseRfq, ListRfqQuotes, QuotedItemInput, QuoteRfq, RfqView, SendRfq
from coopnode.modules.shopping.rpc_schemas import AddRfq, ListRfqs, RemoveRfq

SHORT_ID_LENGTH = 12


@click.group("rfq")
@with_examples("coopnode rfq add '200 kg rye' --description 'organic, from this year'", "coopnode rfq list")
def rfq() -> None:
    """Post and respond to requests for quotation."""


@rfq.command("add")
@click.argument("item")
@click.option("--description", default="", help="Description.")
@click.option(
    "--days", default=30, show_default=True, type=click.IntRange(1, 366), help="Days until the request expires."
)
@click.option("--purpose", default="", help="The intended purpose, if you do not know which product you need.")
@click.option("--location", default="", help="Where you need it.")
@click.option("--budget", default="", help="Budget, such as '1200 EUR'.")
@click.option(
    "--kind", type=click.Choice(["help", "offer"]), help="Ask for help or offer it, instead of requesting a product."
)
@json_option
@with_examples(
    "coopnode rfq add '200 kg rye'",
    "coopnode rfq add 'less energy' --purpose 'Halve the bill of our ovens' --budget '12000 EUR' --location Basel",
    "coopnode rfq add 'setting up a node' --kind offer",
)
@pass_state
def add_request(
    state: CliContext,
    item: str,
    *,
    description: str,
    days: int,
    purpose: str,
    location: str,
    budget: str,
    kind: str | None,
    as_json: bool,
) -> None:
    """Post a public request for ITEM, written like a shopping list line."""
    response = state.execute(
        AddRfq(
            item=item,
            description=description,
            days=days,
            purpose=purpose,
            location=location,
            budget=budget,
            kind=kind or "",
        )
    )
    output.print_published(response, f"Posted request: {response.title}", as_json=as_json)


@rfq.command("remove")
@click.argument("request")
@json_option
@with_examples("coopnode rfq remove rye")
@pass_state
def remove_request(state: CliContext, request: str, *, as_json: bool) -> None:
    """Withdraw a request."""
    response = state.execute(RemoveRfq(request))
    output.print_published(response, f"Withdrew request: {request}", as_json=as_json)


@rfq.command("list")
@json_option
@with_examples("coopnode rfq list")
@pass_state
def list_requests(state: CliContext, *, as_json: bool) -> None:
    """List all members' requests."""
    response = state.execute(ListRfqs())
    if as_json:
        output.print_json(response)
        return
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


@rfq.command("respond")
@click.argument("member")
@click.argument("rfq", metavar="REQUEST")
@click.option("--text", required=True, help="Your message.")
@click.option(
    "--kind",
    type=click.Choice(["offer", "goal", "help"]),
    default="offer",
    show_default=True,
    help="Offer a product, propose to discuss the goal first, or offer help.",
)
@click.option("--sku", "skus", multiple=True, help="One of your products that fits the request. Repeatable.")
@json_option
@with_examples(
    "coopnode rfq respond bakery 'less energy' --text 'Let us look at your ovens first.' --kind goal",
    "coopnode rfq respond mill rye --text 'From Monday on.' --sku rye-25kg",
)
@pass_state
def respond_to_request(
    state: CliContext, member: str, rfq: str, text: str, kind: str, skus: tuple[str, ...], *, as_json: bool
) -> None:
    """Respond privately to a request from MEMBER."""
    response = state.execute(RespondToRfq(member, rfq, text, kind, skus))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"Response sent to {response.member_name}: {response.title}")


@rfq.command("responses")
@json_option
@with_examples("coopnode rfq responses")
@pass_state
def list_responses(state: CliContext, *, as_json: bool) -> None:
    """List the responses you have received and sent."""
    result = state.execute(ListRfqResponses())
    if as_json:
        output.print_json(result)
        return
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


@rfq.command("accept")
@click.argument("responses", nargs=-1, required=True)
@click.option("--title", default="", help="Title of the room. Default: that of your request.")
@json_option
@with_examples("coopnode rfq accept solar", "coopnode rfq accept 7c1f9a02 heat --title 'Less energy'")
@pass_state
def accept_responses(state: CliContext, responses: tuple[str, ...], title: str, *, as_json: bool) -> None:
    """Open a goal room with the authors of RESPONSES.

    Identify each response by its ID or its author.
    """
    room = state.execute(AcceptRfqResponses(responses, title))
    if as_json:
        output.print_json(room)
        return
    names = ", ".join(participant.name for participant in room.participants if participant.is_active)
    output.print_line(f"{room.title}: {names}. coopnode room show {room.room[:SHORT_ID_LENGTH]}")


@rfq.command("send")
@click.argument("title")
@click.argument("members", nargs=-1, required=True)
@click.option("--item", "items", multiple=True, required=True, help="Quantity and description. Repeatable.")
@click.option("--text", default="", help="Your message.")
@click.option("--days", default=7, show_default=True, type=click.IntRange(1, 365), help="Days to answer.")
@json_option
@with_examples("coopnode rfq send 'Spring flour' mill farm --item '200 kg rye' --item '50 kg spelt'")
@pass_state
def send_request(
    state: CliContext,
    title: str,
    members: tuple[str, ...],
    items: tuple[str, ...],
    text: str,
    days: int,
    *,
    as_json: bool,
) -> None:
    """Ask MEMBERS for prices, without telling them who else is asked."""
    _print_rfq(state.execute(SendRfq(members, title, items, text, days)), as_json=as_json)


@rfq.command("quotes")
@json_option
@with_examples("coopnode rfq quotes")
@pass_state
def list_quotes(state: CliContext, *, as_json: bool) -> None:
    """Compare the quotes for your requests, and list the requests that you can quote.

    Order a quote with `coopnode order place`.
    """
    result = state.execute(ListRfqQuotes())
    if as_json:
        output.print_json(result)
        return
    for heading, views in (("sent", result.sent), ("received", result.received)):
        output.print_line(f"{output.pluralize(len(views), 'request')} {heading}.")
        for view in views:
            _print_rfq(view, as_json=False)


@rfq.command("quote")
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
@click.option("--shipping", default="", help="Shipping fee including tax. Default: pickup only.")
@click.option("--days", default=14, show_default=True, type=click.IntRange(1, 365), help="Days that the prices hold.")
@click.option("--currency", default="", help="Default: that of the products.")
@click.option("--text", default="", help="Your message.")
@json_option
@with_examples("coopnode rfq quote 7c1f9a02 --line 1 rye-25kg 8 21.50 --shipping 0")
@pass_state
def quote_request(
    state: CliContext,
    order: str,
    lines: tuple[tuple[int, str, str, str], ...],
    shipping: str,
    *,
    days: int,
    currency: str,
    text: str,
    as_json: bool,
) -> None:
    """Answer the request in ORDER with your prices.

    Decline it with `coopnode order reject`.
    """
    items = [
        QuotedItemInput(item, "", price, quantity, sku[:-1])
        if sku.endswith("%")
        else QuotedItemInput(item, sku, price, quantity)
        for item, sku, quantity, price in lines
    ]
    _print_rfq(state.execute(QuoteRfq(order, items, days, shipping, currency, text)), as_json=as_json)


@rfq.command("close")
@click.argument("request")
@json_option
@with_examples("coopnode rfq close 5d41402abc4b2a76b9719d911017c592")
@pass_state
def close_request(state: CliContext, request: str, *, as_json: bool) -> None:
    """Tell the sellers that you need no more quotes for REQUEST."""
    _print_rfq(state.execute(CloseRfq(request)), as_json=as_json)


def _print_rfq(view: RfqView, *, as_json: bool) -> None:
    if as_json:
        output.print_json(view)
        return
    quotes, rows = [answer.quote for answer in view.answers], []
    for index, text in enumerate(view.items):
        offered = (quote and quote.items[index] for quote in quotes)
        cells = (f"{item.quantity} x {item.sku}: {item.net_amount.text} net" if item else "" for item in offered)
        rows.append((f"{index + 1}. {text}", *cells))
    rows.append(("total", *(quote.total.text if quote else "" for quote in quotes)))
    rows.append(("order", *(f"{answer.order[:SHORT_ID_LENGTH]} {answer.status}" for answer in view.answers)))
    output.print_line(f"{view.title} ({view.id})")
    output.print_table(("item", *(answer.member_name for answer in view.answers)), rows)
