"""The `coopnode order` commands that add an event to an order."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, F, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError

SHORT_ID_LENGTH = 8
"""Length of the ID prefix that identifies an order without a number."""
SELLER, BUYER = "seller", "buyer"
_EVENTS_WITH_AMOUNTS = frozenset(
    {"accept", "invoice", "credit_note", "place_order", "confirm_payment", "shipment", "report_payment", "refund"}
)
"""Events whose amounts the node fills in, and which are therefore printed back."""


@click.group()
@with_examples("coopnode order list", "coopnode order accept 7c1f", "coopnode order ship 2027-00012 --carrier DHL")
def order() -> None:
    """Manage your sales and purchases.

    ORDER is an order number or ID prefix.
    """


def _order_argument(function: F) -> F:
    return click.argument("name", metavar="ORDER")(function)


def _lines_option(function: F) -> F:
    text = "Limit to this product. Repeatable. Default: all applicable lines."
    return click.option("--line", "lines", multiple=True, metavar="SKU[=QUANTITY]", help=text)(function)


def _text_option(function: F) -> F:
    return click.option("--text", help="Message to the other party.")(function)


def _payment_options(function: F) -> F:
    function = click.option("--method", help="Payment method, such as cash or bank transfer.")(function)
    return click.option(
        "--amount", help="Amount. Default: the outstanding balance. Use a negative amount to correct a mistake."
    )(function)


# Seller actions


@order.command("accept")
@_order_argument
@_lines_option
@_text_option
@json_option
@with_examples(
    "coopnode order accept 7c1f", "coopnode order accept 7c1f --line flour-1kg=4 --text 'The rest is sold out.'"
)
@pass_state
def accept_order(state: CliContext, name: str, *, lines: tuple[str, ...], text: str | None, as_json: bool) -> None:
    """Accept an order in full or in part."""
    _submit_event(state, name, "accept", SELLER, as_json=as_json, lines=lines, quantity_key="ordered", text=text)


@order.command("reject")
@_order_argument
@click.option("--reason", required=True, help="Reason shown to the buyer.")
@json_option
@with_examples("coopnode order reject 7c1f --reason 'We are closed this week.'")
@pass_state
def reject_order(state: CliContext, name: str, *, reason: str, as_json: bool) -> None:
    """Reject an order."""
    _submit_event(state, name, "reject", SELLER, as_json=as_json, reason=reason)


@order.command("ship")
@_order_argument
@_lines_option
@click.option("--carrier", help="Name of the carrier.")
@click.option("--tracking-number", help="Tracking number or link.")
@click.option(
    "--shipment", "shipment", type=click.IntRange(1), help="Number of an already packed shipment. Default: a new one."
)
@_text_option
@json_option
@with_examples(
    "coopnode order ship 2027-00012 --carrier DHL --tracking-number 0034043",
    "coopnode order ship 2027-00012 --line salt",
)
@pass_state
def ship_order(state: CliContext, /, name: str, *, lines: tuple[str, ...], as_json: bool, **options: Any) -> None:
    """Mark all or part of an order as shipped."""
    _submit_event(
        state,
        name,
        "shipment",
        SELLER,
        as_json=as_json,
        lines=lines,
        quantity_key="open",
        shipment_state="shipped",
        **options,
    )


@order.command("ready")
@_order_argument
@_lines_option
@click.option("--location", help="Pickup location, if not your shop.")
@_text_option
@json_option
@with_examples("coopnode order ready 2027-00012 --location 'At the back door'")
@pass_state
def mark_ready(state: CliContext, /, name: str, *, lines: tuple[str, ...], as_json: bool, **options: Any) -> None:
    """Mark items as ready for pickup."""
    _submit_event(
        state,
        name,
        "shipment",
        SELLER,
        as_json=as_json,
        lines=lines,
        quantity_key="open",
        shipment_state="ready",
        **options,
    )


@order.command("receive-return")
@_order_argument
@_lines_option
@_text_option
@json_option
@with_examples("coopnode order receive-return 2027-00012")
@pass_state
def receive_return(state: CliContext, name: str, *, lines: tuple[str, ...], text: str | None, as_json: bool) -> None:
    """Receive returned items and restock them."""
    _submit_event(
        state, name, "receive_return", SELLER, as_json=as_json, lines=lines, quantity_key="unreturned", text=text
    )


@order.command("confirm-payment")
@_order_argument
@_payment_options
@json_option
@with_examples("coopnode order confirm-payment 2027-00012 --amount 12.50")
@pass_state
def confirm_payment(state: CliContext, name: str, *, amount: str | None, method: str | None, as_json: bool) -> None:
    """Confirm the buyer's payment."""
    _submit_event(state, name, "confirm_payment", SELLER, as_json=as_json, amount=amount, method=method)


@order.command("refund")
@_order_argument
@_payment_options
@json_option
@with_examples("coopnode order refund 2027-00012 --amount 2.50 --method cash")
@pass_state
def record_refund(state: CliContext, name: str, *, amount: str | None, method: str | None, as_json: bool) -> None:
    """Record a refund. This does not transfer any money."""
    _submit_event(state, name, "refund", SELLER, as_json=as_json, amount=amount, method=method)


@order.command("complete")
@_order_argument
@json_option
@with_examples("coopnode order complete 2027-00012")
@pass_state
def complete_order(state: CliContext, name: str, *, as_json: bool) -> None:
    """Complete a delivered order."""
    _submit_event(state, name, "complete", SELLER, as_json=as_json)


@order.command("invoice")
@_order_argument
@_lines_option
@_text_option
@json_option
@with_examples("coopnode order invoice 2027-00012", "coopnode order invoice 2027-00012 --line flour-1kg=4")
@pass_state
def issue_invoice(state: CliContext, name: str, *, lines: tuple[str, ...], text: str | None, as_json: bool) -> None:
    """Issue an invoice for all or some uninvoiced items."""
    _submit_event(state, name, "invoice", SELLER, as_json=as_json, lines=lines, quantity_key="uninvoiced", text=text)


@order.command("credit")
@_order_argument
@_lines_option
@click.option("--invoice", "bill", help="Number of the invoice to credit. Default: the matching one.")
@click.option("--whole", is_flag=True, help="Credit the whole invoice, including shipping, so it can be reissued.")
@_text_option
@json_option
@with_examples("coopnode order credit 2027-00012", "coopnode order credit 2027-00012 --whole")
@pass_state
def issue_credit_note(
    state: CliContext,
    name: str,
    *,
    lines: tuple[str, ...],
    as_json: bool,
    bill: str | None,
    whole: bool,
    text: str | None,
) -> None:
    """Issue a credit note for returned or canceled items."""
    if whole:
        print_event_result(
            state.call_and_broadcast("order.retract", order=name, invoice=bill or "", text=text or ""),
            "credit_note",
            as_json=as_json,
        )
        return
    _submit_event(
        state,
        name,
        "credit_note",
        SELLER,
        as_json=as_json,
        lines=lines,
        quantity_key="returned",
        invoice=bill,
        text=text,
    )


# Buyer actions


@order.command("receive")
@_order_argument
@_lines_option
@click.option("--shipment", "shipment", type=click.IntRange(1), help="Limit to this shipment.")
@_text_option
@json_option
@with_examples("coopnode order receive 2027-00012")
@pass_state
def mark_received(state: CliContext, /, name: str, *, lines: tuple[str, ...], as_json: bool, **options: Any) -> None:
    """Mark items as received."""
    _submit_event(state, name, "receive", BUYER, as_json=as_json, lines=lines, quantity_key="underway", **options)


@order.command("return")
@_order_argument
@_lines_option
@click.option("--reason", required=True, help="Reason shown to the seller.")
@json_option
@with_examples("coopnode order return 2027-00012 --line flour-1kg=1 --reason 'The bag is open.'")
@pass_state
def request_return(state: CliContext, name: str, *, lines: tuple[str, ...], reason: str, as_json: bool) -> None:
    """Request a return."""
    _submit_event(
        state,
        name,
        "request_return",
        BUYER,
        as_json=as_json,
        lines=lines,
        quantity_key="returnable",
        explicit_lines=True,
        reason=reason,
    )


@order.command("report-payment")
@_order_argument
@_payment_options
@json_option
@with_examples("coopnode order report-payment 2027-00012 --method 'bank transfer'")
@pass_state
def report_payment(state: CliContext, name: str, *, amount: str | None, method: str | None, as_json: bool) -> None:
    """Report a payment. This does not transfer any money."""
    _submit_event(state, name, "report_payment", BUYER, as_json=as_json, amount=amount, method=method)


@order.command("dispute")
@_order_argument
@click.argument("text")
@json_option
@with_examples("coopnode order dispute 2027-00012 'One bag is open.'")
@pass_state
def open_dispute(state: CliContext, name: str, text: str, *, as_json: bool) -> None:
    """Report a problem to the seller."""
    _submit_event(state, name, "dispute", BUYER, as_json=as_json, text=text)


@order.command("close-dispute")
@_order_argument
@_text_option
@json_option
@with_examples("coopnode order close-dispute 2027-00012")
@pass_state
def close_dispute(state: CliContext, name: str, *, text: str | None, as_json: bool) -> None:
    """Close a dispute and withdraw pending returns."""
    _submit_event(state, name, "close_dispute", BUYER, as_json=as_json, text=text)


# Actions of either party


@order.command("cancel")
@_order_argument
@_lines_option
@click.option("--reason", help="Reason shown to the other party.")
@json_option
@with_examples("coopnode order cancel 2027-00012 --line salt --reason 'It is sold out.'")
@pass_state
def cancel_order(state: CliContext, name: str, *, lines: tuple[str, ...], reason: str | None, as_json: bool) -> None:
    """Cancel items that have not shipped."""
    _submit_event(state, name, "cancel", "", as_json=as_json, lines=lines, quantity_key="open", reason=reason)


@order.command("comment")
@_order_argument
@click.argument("text")
@json_option
@with_examples("coopnode order comment 2027-00012 'Ready tomorrow at nine.'")
@pass_state
def add_comment(state: CliContext, name: str, text: str, *, as_json: bool) -> None:
    """Send a message to the other party."""
    _submit_event(state, name, "comment", "", as_json=as_json, text=text)


@order.command("erase")
@_order_argument
@json_option
@with_examples("coopnode order erase 2027-00012")
@pass_state
def erase_customer(state: CliContext, name: str, *, as_json: bool) -> None:
    """Erase an order's customer details, keeping its items."""
    response = state.call("order.erase", order=name)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"Erased the name and address of order {response['order']} from this node.")


# Helpers


def _submit_event(
    state: CliContext,
    name: str,
    event_kind: str,
    side: str,
    *,
    as_json: bool,
    lines: tuple[str, ...] = (),
    quantity_key: str = "",
    explicit_lines: bool = False,
    shipment_state: str | None = None,
    amount: str | None = None,
    **texts: Any,
) -> None:
    """Add an event to an order.

    `quantity_key` names the line field that gives the default quantity. With `explicit_lines`, the lines are listed
    even if the event covers all of them.
    """
    fields = {field: value for field, value in {**texts, "status": shipment_state}.items() if value is not None}
    if lines or explicit_lines or amount is not None:
        details = state.call("order.show", order=name, side=side)
        if lines or explicit_lines:
            fields["lines"] = list(_resolve_lines(details["lines"], lines, quantity_key))
        if amount is not None:
            fields["amount_minor"] = parse_amount_option(amount, details["currency"])
    print_event_result(
        state.call_and_broadcast("order.do", order=name, side=side, action=event_kind, data=fields),
        event_kind,
        as_json=as_json,
    )


def _resolve_lines(
    order_lines: list[dict[str, Any]], requested: Iterable[str], quantity_key: str
) -> Iterable[list[int]]:
    """Yield [line number, quantity] for each requested line. Raises InvalidInputError for an unknown SKU."""
    by_sku = {line["sku"]: line for line in order_lines}
    for sku, quantity in map(
        parse_sku_quantity, requested or [line["sku"] for line in order_lines if line[quantity_key]]
    ):
        if sku not in by_sku:
            raise InvalidInputError(
                "'{sku}' is not in this order. Its SKUs are: {by_sku}.", sku=sku, by_sku=", ".join(by_sku)
            )
        yield [by_sku[sku]["line"], by_sku[sku][quantity_key] if quantity is None else quantity]


def parse_sku_quantity(text: str) -> tuple[str, int | None]:
    """Parse "flour-1kg=4" into SKU and quantity. The quantity is None if omitted."""
    sku, _, quantity = text.rpartition("=")
    return (sku, int(quantity)) if sku and quantity.isascii() and quantity.isdigit() else (text, None)


def parse_amount_option(text: str, currency: str) -> int:
    """Parse an amount into minor units. Raises InvalidInputError."""
    from coopnode.common.errors import ParseError
    from coopnode.common.money import parse_amount

    try:
        return parse_amount(text, currency)
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error) from error


def print_event_result(response: dict[str, Any], event_kind: str, *, as_json: bool) -> None:
    """Print the recorded event and the order's new status."""
    if as_json:
        output.print_json(response)
        return
    from coopnode.sales.orders import labels as order_labels

    descriptions = [
        entry["said"]
        for entry in response["history"]
        if entry["action"] == event_kind and entry["side"] == response["side"]
    ]
    if descriptions and event_kind in _EVENTS_WITH_AMOUNTS:
        output.print_line(f"{descriptions[-1]}.")
    next_step = order_labels.get_next_action_label(response["waits_for"])
    status = f"{_format_order_label(response)}: {order_labels.get_status_label(response['status'])}."
    output.print_line(f"{status} Next: {next_step[:1].lower()}{next_step[1:].rstrip('?')}." if next_step else status)


def print_order(details: dict[str, Any]) -> None:
    """Print an order in full."""
    from coopnode.sales.orders import labels as order_labels

    output.print_line(
        f"{_format_order_label(details)}, {details['side']}: {order_labels.get_status_label(details['status'])}"
    )
    counterparty = "Buyer" if details["side"] == SELLER else "Seller"
    output.print_line(f"{counterparty}: {details['member_name']} ({details['member'][:12]})")
    for field in ("name", "address", "postcode", "city", "country", "phone", "email"):
        if field in details["person"]:
            output.print_line(f"   {details['person'][field]}")
    from coopnode.protocol.orders.models import EXPORT

    if details["tax_exemption"] == EXPORT:
        output.print_line("Tax exempt: export from the European Union. Keep proof of export.")
    elif details["tax_exemption"]:
        output.print_line(
            f"Reverse charge to the business with VAT ID {details['vat_id']}. Verify that the ID belongs to the buyer."
        )
    if details["lines"]:
        columns = (">quantity", "sku", "product", ">unit price", ">total", ">shipped", ">received", ">returned")
        output.print_table(columns, map(_format_line, details["lines"]))
    if details["shipping_method"]:
        fee = details["shipping_method"]["fee_minor"]
        output.print_line(f"Delivery: {details['shipping_method']['name']}{'' if fee else ', free of charge'}")
    if details["sum"]["total"]:
        paid_text = f", paid {details['paid']['text']}" if details["paid"]["minor"] else ""
        output.print_line(f"{'Total' if details['shipping_method'] else 'Goods'} {details['sum']['total']['text']}{paid_text}")
    if details["reference"]:
        output.print_line(f"Buyer's reference: {details['reference']}")
    if details["status"] == "quoted":
        _print_quote(details)
    if details["on_statement"]:
        month = details["bill_month"]
        when = f"{month // 100}-{month % 100:02}" if month else "the month of delivery"
        output.print_line(f"Settled through the co-op's statement for {when}; no separate payment is needed.")
    if fee := details["coop_fee"]:
        label = f"Co-op fee paid by {fee['by_name']}" if fee["by_name"] else "Your co-op fee"
        output.print_line(f"{label}: {fee['text']} ({fee['fee_bp'] / 100:g} %)")
    output.print_line()
    for entry in details["history"]:
        author = "you" if entry["side"] == details["side"] else counterparty.lower()
        output.print_line(f"{output.format_time(entry['sent_ms'])[:16]}  {author}: {entry['said']}")
        for text in filter(None, (*entry["text"].splitlines(), entry["ignored"])):
            output.print_line(f"{'':18}{text}")
    for pending in details["outgoing"]:
        output.print_line(pending["said"])


def _print_quote(details: dict[str, Any]) -> None:
    """Print a quote's total for each shipping method."""
    for shipping_method in details["quote"]["shipping_methods"]:
        output.print_line(f"   {shipping_method['total']['text']} with shipping method '{shipping_method['name']}'")
    if details["quote"]["reserved_until_ms"]:
        output.print_line(f"Reserved until {output.format_time(details['quote']['reserved_until_ms'])[:16]}.")
    if details["side"] == BUYER:
        first = details["quote"]["shipping_methods"][0]["name"]
        output.print_line(
            f"To accept: `coopnode order confirm {details['thread'][:SHORT_ID_LENGTH]} --shipping '{first}'`"
        )


def _format_line(line: dict[str, Any]) -> tuple[object, ...]:
    progress = (line[name] or "" for name in ("fulfilled", "received", "returned"))
    return line["quantity"], line["sku"], line["title"], line["each"]["text"], line["amount"]["text"], *progress


def _format_order_label(details: dict[str, Any]) -> str:
    return f"Order {details['number'] or details['thread'][:SHORT_ID_LENGTH]}"
