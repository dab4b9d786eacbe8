"""The `coopnode rfq` commands: requests for quotation (RFQs) and responses."""

from __future__ import annotations

from typing import Any

import click

from coopnode.catalog.schemas import RfqSchema
from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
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
@click.argument("what", metavar="REQUEST")
@click.option("--text", required=True, help="Your message.")
@click.option(
    "--kind",
    type=click.Choice(["offer", "goal", "help"]),
    default="offer",
    show_default=True,
    help="Offer a product, propose to discuss the goal first, or offer help.",
)
@click.option("--sku", "goods", multiple=True, help="One of your products that fits the request. Repeatable.")
@json_option
@with_examples(
    "coopnode rfq respond bakery 'less energy' --text 'Let us look at your ovens first.' --kind goal",
    "coopnode rfq respond mill rye --text 'From Monday on.' --sku rye-25kg",
)
@pass_state
def respond_to_request(
    state: CliContext, /, member: str, what: str, goods: tuple[str, ...], *, as_json: bool, **fields: Any
) -> None:
    """Respond privately to a request from MEMBER."""
    response = state.call("rfq.answer", member=member, wish=what, goods=list(goods), **fields)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"Response sent to {response['member_name']}: {response['title']}")


@rfq.command("responses")
@json_option
@with_examples("coopnode rfq responses")
@pass_state
def list_responses(state: CliContext, *, as_json: bool) -> None:
    """List the responses you have received and sent."""
    response = state.call("rfq.answers")
    if as_json:
        output.print_json(response)
        return
    for name, heading in (("answers", "Received:"), ("given", "Sent:")):
        for entry in response[name]:
            if entry is response[name][0]:
                output.print_line(heading)
            title = entry["title"] or "request withdrawn"
            output.print_line(
                f"  {entry['answer'][:SHORT_ID_LENGTH]}  {entry['member_name']} ({entry['kind']}), {title}"
            )
            output.print_line(f"    {entry['text']}")
            if entry["goods"]:
                output.print_line(f"    Products: {', '.join(entry['goods'])}")
            if entry["room"]:
                output.print_line(f"    Continued in: coopnode room show {entry['room'][:SHORT_ID_LENGTH]}")
    output.print_line(f"{output.pluralize(len(response['answers']), 'response')} to your requests.")


@rfq.command("meet")
@click.argument("answers", metavar="RESPONSES...", nargs=-1, required=True)
@click.option("--title", default="", help="Title of the room. Default: that of your request.")
@json_option
@with_examples("coopnode rfq meet solar", "coopnode rfq meet 7c1f9a02 heat --title 'Less energy'")
@pass_state
def open_room_with_responders(state: CliContext, answers: tuple[str, ...], title: str, *, as_json: bool) -> None:
    """Open a goal room with the authors of RESPONSES.

    Identify each response by its ID or its author.
    """
    _print_rooms([state.call("rfq.meet", answers=list(answers), title=title)], as_json=as_json)


@rfq.command("ask")
@click.argument("title")
@click.argument("members", nargs=-1, required=True)
@click.option("--goal", default="", help="The goal.")
@click.option("--metric", "measures", multiple=True, help="Success metric: 'Energy [kWh]: 5200 -> 2600'.")
@click.option("--budget", default="", help="Budget, such as '1200 EUR'.")
@click.option(
    "--separate", "apart", is_flag=True, help="Open one room per member, so they cannot see each other's offers."
)
@json_option
@with_examples("coopnode rfq ask 'Less energy' solar heat --goal 'Halve the bill' --separate")
@pass_state
def send_private_request(
    state: CliContext,
    title: str,
    members: tuple[str, ...],
    goal: str,
    measures: tuple[str, ...],
    budget: str,
    *,
    apart: bool,
    as_json: bool,
) -> None:
    """Send a private request to MEMBERS in a new goal room."""
    terms = {"goal": goal, "metrics": list(measures), "budget": budget} if goal or measures or budget else None
    response = state.call("rfq.ask", members=list(members), title=title, goal=terms, apart=apart)
    _print_rooms(response["rooms"], as_json=as_json)


def _print_rooms(rooms: list[dict[str, Any]], *, as_json: bool) -> None:
    if as_json:
        output.print_json({"rooms": rooms})
        return
    for room in rooms:
        names = ", ".join(participant["name"] for participant in room["participants"] if participant["is_active"])
        output.print_line(f"{room['title']}: {names}. coopnode room show {room['room'][:SHORT_ID_LENGTH]}")
