"""The `coopnode rfq` commands: requests for quotation (RFQs) and responses."""

from __future__ import annotations

import click

from coopnode.catalog.schemas import RfqSchema
from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.goal_rooms.rpc_schemas import AcceptRfqResponses, ListRfqResponses, RespondToRfq, SendPrivateRfq
from coopnode.goal_rooms.schemas import RoomResponse
from coopnode.shopping.rpc_schemas import AddRfq, ListRfqs, RemoveRfq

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
    _print_rooms([state.execute(AcceptRfqResponses(responses, title))], as_json=as_json)


@rfq.command("send")
@click.argument("title")
@click.argument("members", nargs=-1, required=True)
@click.option("--goal", default="", help="The goal.")
@click.option("--metric", "metrics", multiple=True, help="Success metric: 'Energy [kWh]: 5200 -> 2600'.")
@click.option("--budget", default="", help="Budget, such as '1200 EUR'.")
@click.option("--separate", is_flag=True, help="Open one room per member, so they cannot see each other's offers.")
@json_option
@with_examples("coopnode rfq send 'Less energy' solar heat --goal 'Halve the bill' --separate")
@pass_state
def send_private_request(
    state: CliContext,
    title: str,
    members: tuple[str, ...],
    goal: str,
    metrics: tuple[str, ...],
    budget: str,
    *,
    separate: bool,
    as_json: bool,
) -> None:
    """Send a private request to MEMBERS in a new goal room."""
    terms = {"goal": goal, "metrics": metrics, "budget": budget} if goal or metrics or budget else None
    response = state.execute(SendPrivateRfq(members, title, terms, separate))
    _print_rooms(response.rooms, as_json=as_json)


def _print_rooms(rooms: list[RoomResponse], *, as_json: bool) -> None:
    if as_json:
        output.print_json({"rooms": rooms})
        return
    for room in rooms:
        names = ", ".join(participant.name for participant in room.participants if participant.is_active)
        output.print_line(f"{room.title}: {names}. coopnode room show {room.room[:SHORT_ID_LENGTH]}")
