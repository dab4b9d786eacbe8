"""The `coopnode order` commands for viewing and placing orders, and `coopnode outbox`.

Commands that add events to an existing order are in `order_actions`.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.commands.order_actions import (
    SHORT_ID_LENGTH,
    order,
    parse_amount_option,
    parse_sku_quantity,
    print_event_result,
    print_order,
)
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError

ORDER_FILTERS = ("all", "orders", "open", "closed", "offers")


# Viewing


@order.command("list")
@click.option("--bought", is_flag=True, help="Show purchases instead of sales.")
@click.option("--waiting", is_flag=True, help="Only orders that need your action.")
@click.option(
    "--show", "shown", type=click.Choice(ORDER_FILTERS), default="orders", show_default=True, help="Filter by state."
)
@click.option("--find", "text", default="", help="Search by order number, name or product.")
@click.option("--limit", type=click.IntRange(1, 1_000), default=50, show_default=True, help="Maximum number of orders.")
@json_option
@with_examples("coopnode order list --waiting", "coopnode order list --bought --find mill")
@pass_state
def list_orders(
    state: CliContext, *, bought: bool, waiting: bool, shown: str, text: str, limit: int, as_json: bool
) -> None:
    """List orders, starting with those that need your action."""
    side = "buyer" if bought else "seller"
    response = state.call("order.list", side=side, waiting=waiting, show=shown, text=text, limit=limit)
    if as_json:
        output.print_json(response)
        return
    if not response["orders"]:
        output.print_line("No orders need your action." if waiting else "No orders found.")
        return
    from coopnode.sales.orders import labels as order_labels

    rows = [
        (
            entry["number"] or entry["thread"][:SHORT_ID_LENGTH],
            order_labels.get_status_label(entry["status"]),
            order_labels.get_next_action_label(entry["waits_for"]),
            entry["person"]
            or (f"guest of {entry['member_name']}" if entry["for_guest"] and not bought else entry["member_name"]),
            "" if entry["total"] is None else entry["total"]["text"],
            output.format_time(entry["changed_ms"])[:16],
        )
        for entry in response["orders"]
    ]
    output.print_table(("order", "status", "you", "seller" if bought else "buyer", ">total", "changed"), rows)
    if response["total"] > len(rows):
        output.print_note(f"{response['total'] - len(rows):,} more. Raise --limit to see them.")


@order.command("show")
@click.argument("name", metavar="ORDER")
@json_option
@with_examples("coopnode order show 2027-00012")
@pass_state
def show_order(state: CliContext, name: str, *, as_json: bool) -> None:
    """Show an order with its lines, shipments and history."""
    response = state.call("order.show", order=name)
    if as_json:
        output.print_json(response)
    else:
        print_order(response)


@order.command("pick-list")
@json_option
@with_examples("coopnode order pick-list")
@pass_state
def show_pick_list(state: CliContext, *, as_json: bool) -> None:
    """Show the pick list for all accepted orders."""
    response = state.call("order.pick")
    if as_json:
        output.print_json(response)
    elif response["articles"]:
        rows = []
        for entry in response["articles"]:
            breakdown = ", ".join(f"{demand['quantity']} for {demand['number']}" for demand in entry["orders"])
            rows.append((entry["quantity"], entry["sku"], entry["title"], breakdown))
        output.print_table((">quantity", "sku", "product", "orders"), rows)
    else:
        output.print_line("Nothing to pick.")


@order.command("export")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, writable=True))
@click.option("--bought", is_flag=True, help="Export purchases instead of sales.")
@click.option(
    "--show", "shown", type=click.Choice(ORDER_FILTERS), default="orders", show_default=True, help="Filter by state."
)
@click.option("--find", "text", default="", help="Search by order number, name or product.")
@json_option
@with_examples("coopnode order export orders.csv --show closed")
@pass_state
def export_orders(state: CliContext, file: Path, *, bought: bool, shown: str, text: str, as_json: bool) -> None:
    """Export orders to FILE as CSV, one row per order line."""
    arguments = {"side": "buyer" if bought else "seller", "show": shown, "text": text}
    written = 0
    with state.open_client() as client, file.open("w", encoding="utf-8", newline="") as table:
        while True:
            batch = client.call("order.table", **arguments, offset=written)
            table.write(batch["csv"])
            written += batch["orders"]
            if not batch["orders"]:
                break
    if as_json:
        output.print_json({"file": str(file), "orders": written})
    else:
        output.print_line(f"Exported {output.pluralize(written, 'order')} to {file}.")


@order.command("document")
@click.argument("name", metavar="ORDER")
@click.argument("kind", type=click.Choice(["order", "confirmation", "packing-slip", "invoice", "credit-note"]))
@click.option("--number", default="", help="Number of the shipment, invoice or credit note. Default: the latest.")
@click.option("--file", type=click.Path(path_type=Path, dir_okay=False, writable=True), help="Output file.")
@json_option
@with_examples(
    "coopnode order document 2027-00012 invoice", "coopnode order document 2027-00012 packing-slip --number 2"
)
@pass_state
def save_document(state: CliContext, name: str, kind: str, *, number: str, file: Path | None, as_json: bool) -> None:
    """Save an order document as UBL 2.1 for accounting."""
    response = state.call("order.paper", order=name, paper=kind, number=number)
    path = file or Path(response["file"])
    path.write_text(response["ubl"], "utf-8")
    if as_json:
        output.print_json({"file": str(path), "number": response["number"]})
    else:
        output.print_line(f"Written to {path}.")


@click.command("outbox")
@json_option
@with_examples("coopnode outbox")
@pass_state
def show_outbox(state: CliContext, *, as_json: bool) -> None:
    """Show undelivered messages, which are being retried."""
    response = state.call("outbox.list")
    if as_json:
        output.print_json(response)
        return
    for entry in response["letters"]:
        output.print_line(entry["said"])
    if response["total"] > len(response["letters"]):
        output.print_note(f"And {response['total'] - len(response['letters']):,} more.")
    if not response["letters"]:
        output.print_line("All messages have been delivered.")
    if response["relays"]:
        names = ", ".join(entry["member_name"] for entry in response["relays"])
        output.print_note(f"While this node is offline, your messages are held by: {names}.")
    else:
        output.print_note("No relay is available to hold your messages while this node is offline.")


# Buying


@order.command("buy")
@click.argument("member")
@click.argument("items", nargs=-1, required=True)
@click.option("--max-total", "most", help="Order immediately if the total, including shipping, is at most this amount.")
@click.option("--currency", help="Currency of --max-total. Default: the configured currency.")
@click.option("--shipping", "way", default="", help="Shipping method. Default: the cheapest.")
@click.option("--name", help="Recipient's name, visible only to the seller.")
@click.option("--address", help="Street and number.")
@click.option("--postcode", help="Postcode.")
@click.option("--city", help="City.")
@click.option("--country", help="Two-letter country code (ISO 3166-1).")
@click.option("--email", help="Contact email address.")
@click.option("--phone", help="Contact phone number.")
@json_option
@with_examples(
    "coopnode order buy 'Harbour Mill' flour-1kg=6 salt --max-total 25",
    "coopnode order buy 4fe1a2 flour-1kg=6 --shipping parcel --address 'Lake Street 1' --postcode 6003 --city Lucerne",
)
@pass_state
def buy_items(
    state: CliContext,
    /,
    member: str,
    items: tuple[str, ...],
    *,
    most: str | None,
    currency: str | None,
    way: str,
    as_json: bool,
    **person: str | None,
) -> None:
    """Buy ITEMS (SKU or SKU=QUANTITY) from MEMBER.

    MEMBER is a name or ID prefix. Without --max-total you get a quote first, which you then `confirm`.
    """
    from coopnode.common import config

    details = {name: text for name, text in person.items() if text}
    if "country" in details:
        details["country"] = details["country"].upper()
    arguments: dict[str, Any] = {
        "member": member,
        "items": [[sku, 1 if quantity is None else quantity] for sku, quantity in map(parse_sku_quantity, items)],
        "person": details,
    }
    arguments["where"] = {name: details[name] for name in ("country", "postcode") if name in details}
    if most is not None:
        currency_code = (currency or config.load_config(state.data_dir.config).currency).upper()
        arguments["agreed"] = {
            "max_minor": parse_amount_option(most, currency_code),
            "currency": currency_code,
            "way": way,
        }
    response = state.call_and_broadcast("order.buy", **arguments)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(
            f"Request sent to {response['member_name']}. Follow it with `coopnode order show "
            f"{response['thread'][:SHORT_ID_LENGTH]}`."
        )


@order.command("confirm")
@click.argument("name", metavar="ORDER")
@click.option("--shipping", "way", default="", help="Shipping method. Default: the first one offered.")
@click.option("--reference", help="Your own order reference.")
@json_option
@with_examples("coopnode order confirm 7c1f --shipping parcel")
@pass_state
def confirm_quote(state: CliContext, name: str, *, way: str, reference: str | None, as_json: bool) -> None:
    """Accept a seller's quote and place the order."""
    details = state.call("order.show", order=name, side="buyer")
    shipping_methods = [entry["name"] for entry in (details["quote"] or {"shipping_methods": []})["shipping_methods"]]
    if way and way not in shipping_methods:
        raise InvalidInputError(
            "'{way}' is not an available shipping method: {shipping_methods}.",
            way=way,
            shipping_methods=", ".join(shipping_methods) or "there is no offer yet",
        )
    fields = {"shipping_method": shipping_methods.index(way) if way else 0} | (
        {"reference": reference} if reference else {}
    )
    print_event_result(
        state.call_and_broadcast("order.do", order=name, side="buyer", action="place_order", data=fields),
        "place_order",
        as_json=as_json,
    )
