"""The `coopnode order` commands that add an event to an order."""

from __future__ import annotations

import re
import shlex
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping

import click
from msgspec.structs import replace

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.inputs import parse_date_ms
from coopnode.common.money import parse_price_input, parse_tax_rate_input
from coopnode.common.skus import match_sku
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, F, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY
from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal
from coopnode.shop.invoices.rpc_schemas import (
    INCOMPLETE_INVOICE,
    BillingDetails,
    CheckInvoice,
    ExemptOrder,
    InvoiceGaps,
    IssueInvoice,
    StatedTax,
    VoidInvoice,
)
from coopnode.shop.orders import rpc_schemas
from coopnode.shop.orders.cli.order_output import BUYER, SELLER, print_action_result
from coopnode.shop.orders.schemas import PostalAddress

DEPOSIT_SUFFIX = ":deposit"
"""Appended to a SKU to name its deposit, for returning empty containers."""
_ADDRESS_OPTIONS = {
    "name": "person or company",
    "address": "street and number",
    "postcode": "postcode",
    "city": "city",
    "region": "state or province code, such as NY",
    "country": "country name or two-letter code",
}
_DEFAULT_QUANTITIES: dict[str, Callable[[rpc_schemas.OrderLineView], Quantity]] = {
    "accept": lambda line: line.ordered,
    "cancel": lambda line: line.unfulfilled,
    "shipment": lambda line: line.unfulfilled,
    "receive": lambda line: line.in_transit,
    "request_return": lambda line: line.returnable,
    "receive_return": lambda line: line.unreturned,
    "invoice": lambda line: line.uninvoiced,
    "credit_note": lambda line: line.returned,
}
"""What `--line SKU` selects without a quantity, by order event."""


@click.group()
@with_examples("coopnode order list", "coopnode order accept 7c1f", "coopnode order ship 2027-00012 --carrier DHL")
def order() -> None:
    """Manage your sales and purchases.

    ORDER is an order number or ID prefix.
    """


_order_argument = click.argument("name", metavar="ORDER")


def _lines_option(function: F) -> F:
    text = "Limit to this product, or to SKU#LINE if it has several lines. Repeatable. Default: all applicable lines."
    return click.option("--line", "lines", multiple=True, metavar="SKU[=QUANTITY]", help=text)(function)


_unpaid_option = click.option("--unpaid", is_flag=True, help="Do not ask if its payment in advance has not arrived.")


_text_option = click.option("--text", help="Message to the other party.")


def _payment_options(function: F) -> F:
    function = click.option("--method", help="Payment method, such as cash or bank transfer.")(function)
    return click.option(
        "--amount", help="Amount. Default: the outstanding balance. Use a negative amount to correct a mistake."
    )(function)


def address_options(prefix: str, label: str) -> Callable[[F], F]:
    """Return a decorator that adds an option for each part of a postal address, such as `--billing-city`."""

    def add_options(function: F) -> F:
        for name, text in reversed(_ADDRESS_OPTIONS.items()):
            function = click.option(f"--{prefix}{name}", default="", help=f"{label}: {text}.")(function)
        return function

    return add_options


def parse_address_options(options: Mapping[str, str], prefix: str) -> PostalAddress | None:
    """Return the address that was entered with `address_options`, or None if there is none."""
    name, street, postcode, city, region, country = values = [options[prefix + name] for name in _ADDRESS_OPTIONS]
    country = country and regions.parse_country(country)
    if len(region) > 3:  # a name instead of a code
        from coopnode.shop.orders.addresses import parse_region  # loads the address library

        region = parse_region(country, region)
    address = PostalAddress(
        name=name,
        street=street,
        postcode=postcode,
        city=city,
        region=region.upper(),
        country=country,
    )
    return address if any(values) else None


_date_option = click.option("--date", metavar="YYYY-MM-DD", help="When the money moved. Default: today.")
_currency_option = click.option("--currency", type=CURRENCY, help="Currency of --amount, if it is not the order's.")


# Seller actions


@add_command(order, "accept", "7c1f", "7c1f --line flour-1kg=4 --text 'The rest is sold out.'")
@_order_argument
@_lines_option
@_text_option
def accept_order(state: CliContext, name: str, *, lines: tuple[str, ...], text: str | None) -> None:
    """Accept an order in full or in part."""
    _submit_action(state, name, "accept", SELLER, {"text": text}, lines=lines)


@add_command(order, "reject", "7c1f --reason 'We are closed this week.'")
@_order_argument
@click.option("--reason", required=True, help="Reason shown to the buyer.")
def reject_order(state: CliContext, name: str, *, reason: str) -> None:
    """Reject an order."""
    _submit_action(state, name, "reject", SELLER, {"reason": reason})


@add_command(order, "ship", "2027-00012 --carrier DHL --tracking-number 0034043", "2027-00012 --line salt")
@_order_argument
@_lines_option
@click.option("--carrier", help="Name of the carrier.")
@click.option("--tracking-number", help="Tracking number or link, or the link to a digital product.")
@click.option("--shipment", type=click.IntRange(1), help="Number of an already packed shipment. Default: a new one.")
@click.option("--date", metavar="YYYY-MM-DD", help="When the goods left. Default: today.")
@_unpaid_option
@_text_option
def ship_order(state: CliContext, name: str, *, lines: tuple[str, ...], **fields: object) -> None:
    """Mark all or part of an order as shipped."""
    data = {"status": "shipped", **fields}
    _submit_action(state, name, "shipment", SELLER, data, lines=lines)


@add_command(order, "ready", "2027-00012 --location 'At the back door'")
@_order_argument
@_lines_option
@click.option("--location", help="Pickup location, if not your shop.")
@_unpaid_option
@_text_option
def mark_ready(state: CliContext, name: str, *, lines: tuple[str, ...], **fields: object) -> None:
    """Mark items as ready for pickup. Missing final weights can be entered until the handover."""
    data = {"status": "ready", **fields}
    _submit_action(state, name, "shipment", SELLER, data, lines=lines)


@add_command(
    order, "receive-return", "2027-00012", "2027-00012 --line salt=1 --no-restock", "2027-00012 --line milk:deposit=6"
)
@_order_argument
@_lines_option
@click.option("--restock/--no-restock", default=True, show_default=True, help="Put the items back into stock.")
@click.option("--keep-shipping", is_flag=True, default=None, help="Keep the shipping fee even if everything is back.")
@_text_option
def receive_return(state: CliContext, name: str, *, lines: tuple[str, ...], **fields: object) -> None:
    """Receive returned items, or empty containers as SKU:deposit."""
    _submit_action(state, name, "receive_return", SELLER, fields, lines=lines)


@add_command(order, "confirm-payment", "2027-00012 --amount 12.50")
@_order_argument
@_payment_options
@_currency_option
@_date_option
def confirm_payment(state: CliContext, name: str, *, amount: str | None, **fields: object) -> None:
    """Confirm the buyer's payment."""
    _submit_action(state, name, "confirm_payment", SELLER, fields, amount=amount)


@add_command(order, "refund", "2027-00012 --amount 2.50 --method cash")
@_order_argument
@_payment_options
@_currency_option
@_date_option
@click.option("--keep-price", is_flag=True, help="Do not lower the price, so that the buyer owes the amount again.")
def record_refund(state: CliContext, name: str, *, amount: str | None, keep_price: bool, **fields: object) -> None:
    """Record a refund. What exceeds the refund that is due lowers the price.

    This does not transfer any money; for card payments, use `coopnode payment refund`.
    """
    _submit_action(state, name, "refund", SELLER, fields, keep_price=keep_price, amount=amount)


@add_command(order, "remind", "2027-00012 --text 'Please pay by Friday.'")
@_order_argument
@_text_option
def send_payment_reminder(state: CliContext, name: str, *, text: str | None) -> None:
    """Remind the buyer to pay."""
    _submit_action(state, name, "payment_reminder", SELLER, {"text": text})


@add_command(order, "complete", "2027-00012")
@_order_argument
def complete_order(state: CliContext, name: str) -> None:
    """Complete a delivered order."""
    _submit_action(state, name, "complete", SELLER, {})


@add_command(
    order,
    "invoice",
    "2027-00012",
    "2027-00012 --line flour-1kg=4",
    "2027-00012 --billing-postcode 10115 --billing-city Berlin --tax salt=7",
)
@_order_argument
@_lines_option
@_text_option
@address_options("billing-", "Billing address, if the order's is missing or wrong")
@click.option("--vat-id", default="", help="The customer's VAT ID, if the order's is missing or wrong.")
@click.option("--tax", "rates", multiple=True, metavar="SKU=PERCENT", help="Tax rate of an item sold without one.")
@click.option("--exempt", "reasons", multiple=True, metavar="SKU=REASON", help="Why such an item is tax-exempt.")
def issue_invoice(
    state: CliContext,
    /,
    name: str,
    *,
    lines: tuple[str, ...],
    text: str | None,
    rates: tuple[str, ...],
    reasons: tuple[str, ...],
    **details: str,
) -> None:
    """Issue an invoice for all or some uninvoiced items.

    A sale without a billing address gets a receipt. To replace it with an invoice, run this again with the address.
    If anything that an invoice needs is missing, nothing is issued and you are told how to add it.
    """
    if not all("=" in item for item in (*rates, *reasons)):
        raise click.UsageError("Name the product, as in --tax salt=7 or --exempt salt=REASON.")
    data: dict[str, object] = {"text": text} if text else {}
    if lines:
        data["lines"] = list(_select_lines(state.execute(rpc_schemas.GetOrder(name, SELLER)), "invoice", lines))
    taxes = [StatedTax(sku, parse_tax_rate_input(rate)) for sku, _, rate in (item.rpartition("=") for item in rates)]
    taxes += [StatedTax(sku, None, reason) for sku, _, reason in (item.partition("=") for item in reasons)]
    if taxes:
        ordered = _list_ordered_skus(state, name)
        taxes = [replace(tax, sku=match_sku(tax.sku, ordered)) for tax in taxes]
    billing = BillingDetails(parse_address_options(details, "billing_") or PostalAddress(), details["vat_id"])
    try:
        view = state.execute_and_broadcast(IssueInvoice(name, data, billing, taxes))
    except NodeError as error:
        if error.code != INCOMPLETE_INVOICE:
            raise
        commands = " ".join(
            f"Run `{command}`." for command in _suggest_commands(name, state.execute(CheckInvoice(name)).gaps)
        )
        raise InvalidInputError("{first} {second}", first=error, second=commands, code=error.code) from error
    print_action_result(view, "invoice")


def _suggest_commands(order_name: str, gaps: InvoiceGaps) -> Iterable[str]:
    """Yield the commands that supply what an invoice lacks."""
    if gaps.settings:
        yield "coopnode invoice settings set " + " ".join(f"--{name.replace('_', '-')} ..." for name in gaps.settings)
    names = {"street": "billing-address", "vat_id": "vat-id"}
    options = [f"--{names.get(name, f'billing-{name}')} ..." for name in gaps.buyer]
    options += [f"--tax {shlex.quote(sku)}=PERCENT" for sku in gaps.untaxed_skus]
    if options:
        yield f"coopnode order invoice {order_name} {' '.join(options)}"


@add_command(order, "credit", "2027-00012", "2027-00012 --void")
@_order_argument
@_lines_option
@click.option("--invoice", help="Number of the invoice to credit. Default: the matching one.")
@click.option("--void", is_flag=True, help="Credit the whole invoice, including shipping, so it can be reissued.")
@_text_option
def issue_credit_note(
    state: CliContext, name: str, *, lines: tuple[str, ...], invoice: str | None, void: bool, text: str | None
) -> None:
    """Issue a credit note for what was returned, canceled, discounted or repriced."""
    if void and lines:
        raise click.UsageError("--void credits the whole invoice. Leave out either --void or --line.")
    if void:
        view = state.execute_and_broadcast(VoidInvoice(name, invoice or "", text or ""))
        print_action_result(view, "credit_note")
        return
    _submit_action(state, name, "credit_note", SELLER, {"invoice": invoice, "text": text}, lines=lines)


@add_command(order, "exempt", "2027-00012 32012345678", "2027-00012 R-1234 --exempt-tax PST --sku fence-wire")
@_order_argument
@click.argument("certificate")
@click.option("--exempt-tax", default="", help="The one tax that it covers, such as PST.")
@click.option("--sku", "skus", multiple=True, help="A product that it covers. Default: all.")
def exempt_order(state: CliContext, name: str, certificate: str, *, exempt_tax: str, skus: tuple[str, ...]) -> None:
    """Take the tax off a sale whose exemption certificate came late.

    Its invoices are voided and issued again. Payments are kept, and tax that was paid becomes a refund due.
    """
    ordered = _list_ordered_skus(state, name)
    covered = [match_sku(text, ordered) for text in skus]
    view = state.execute_and_broadcast(ExemptOrder(name, certificate, exempt_tax, covered or None))
    print_action_result(view, "amend")


# Buyer actions


@add_command(order, "receive", "2027-00012")
@_order_argument
@_lines_option
@click.option("--shipment", type=click.IntRange(1), help="Limit to this shipment.")
@_text_option
def mark_received(state: CliContext, name: str, *, lines: tuple[str, ...], **fields: object) -> None:
    """Mark items as received."""
    _submit_action(state, name, "receive", BUYER, fields, lines=lines)


@add_command(order, "return", "2027-00012 --line flour-1kg=1 --reason 'The bag is open.'")
@_order_argument
@_lines_option
@click.option("--reason", required=True, help="Reason shown to the seller.")
def request_return(state: CliContext, name: str, *, lines: tuple[str, ...], reason: str) -> None:
    """Request a return."""
    _submit_action(state, name, "request_return", BUYER, {"reason": reason}, lines=lines)


@add_command(order, "report-payment", "2027-00012 --method 'bank transfer'")
@_order_argument
@_payment_options
@_date_option
def report_payment(state: CliContext, name: str, *, amount: str | None, **fields: object) -> None:
    """Report and book a payment. This does not transfer any money."""
    _submit_action(state, name, "report_payment", BUYER, fields, amount=amount)


@add_command(order, "dispute", "2027-00012 'One bag is open.'")
@_order_argument
@click.argument("text")
def open_dispute(state: CliContext, name: str, text: str) -> None:
    """Report a problem to the seller."""
    _submit_action(state, name, "dispute", BUYER, {"text": text})


@add_command(order, "close-dispute", "2027-00012")
@_order_argument
@_text_option
def close_dispute(state: CliContext, name: str, *, text: str | None) -> None:
    """Close a dispute and withdraw pending returns."""
    _submit_action(state, name, "close_dispute", BUYER, {"text": text})


# Actions of either party


@add_command(order, "cancel", "2027-00012 --line salt --reason 'It is sold out.'")
@_order_argument
@_lines_option
@click.option("--reason", help="Reason shown to the other party.")
@click.option("--no-restock", is_flag=True, help="As the seller: do not put the items back on sale.")
def cancel_order(state: CliContext, name: str, *, lines: tuple[str, ...], reason: str | None, no_restock: bool) -> None:
    """Cancel items that have not shipped."""
    if no_restock:
        _submit_action(state, name, "cancel", SELLER, {"reason": reason, "restock": False}, lines=lines)
    else:
        _submit_action(state, name, "cancel", "", {"reason": reason}, lines=lines)


@add_command(order, "comment", "2027-00012 'Ready tomorrow at nine.'")
@_order_argument
@click.argument("text")
def add_comment(state: CliContext, name: str, text: str) -> None:
    """Send a message to the other party."""
    _submit_action(state, name, "comment", "", {"text": text})


def _print_customer_erasure(response: rpc_schemas.CustomerErasure) -> None:
    output.print_line(f"Erased the name and address of order {response.order} from this node.")
    if response.invoices_kept_until_ms:
        day = output.format_time(response.invoices_kept_until_ms)[:10]
        output.print_line(f"Its invoices are kept for their retention period, and will be erased on {day}.")


# Helpers


def _list_ordered_skus(state: CliContext, name: str) -> list[str]:
    return [line.sku for line in state.execute(rpc_schemas.GetOrder(name, SELLER)).lines]


def _select_lines(view: rpc_schemas.OrderView, action: str, items: tuple[str, ...]) -> Iterable[list[int | str]]:
    """Yield [line number, quantity] for each `--line` option (SKU or SKU=QUANTITY), or else for all applicable lines.

    A product with several lines is named SKU#LINE. Raises InvalidInputError for an unknown or ambiguous SKU.
    """
    get_default = _DEFAULT_QUANTITIES[action]
    groups = defaultdict[str, list[rpc_schemas.OrderLineView]](list)
    for line in view.lines:
        groups[line.sku + (DEPOSIT_SUFFIX if line.is_deposit else "")].append(line)
    by_sku = {f"{sku}#{line.line}" if len(lines) > 1 else sku: line for sku, lines in groups.items() for line in lines}
    for text, quantity in map(parse_sku_quantity, items or [sku for sku, line in by_sku.items() if get_default(line)]):
        sku = match_sku(text, {*by_sku, *groups})
        if len(groups.get(sku, ())) > 1:
            raise InvalidInputError(
                "'{sku}' has several lines in this order. Choose one of: {choices}.",
                sku=sku,
                choices=", ".join(f"{sku}#{line.line} ({line.unit_price.text})" for line in groups[sku]),
            )
        if sku not in by_sku:
            if match_sku(text.rpartition("=")[0], by_sku) in by_sku:
                raise InvalidInputError("Enter the quantity as a number, such as 3 or 0.35.")
            raise InvalidInputError(
                "'{sku}' is not in this order. Its SKUs are: {skus}.", sku=sku, skus=", ".join(by_sku)
            )
        line = by_sku[sku]
        yield [line.line, encode_decimal(get_default(line) if quantity is None else quantity)]


def _submit_action(
    state: CliContext,
    name: str,
    action: str,
    side: str,
    options: Mapping[str, object],
    *,
    lines: tuple[str, ...] = (),
    amount: str | None = None,
    keep_price: bool = False,
) -> None:
    """Submit an action, such as shipping, on an order and print the result. *options* become the action's fields."""
    data = {field: value for field, value in options.items() if value is not None}
    if "date" in data:
        data["shipped_ms" if action == "shipment" else "paid_ms"] = parse_date_ms(str(data.pop("date")))
    ship_unpaid = bool(data.pop("unpaid", False))
    is_new_shipment = action == "shipment" and "shipment" not in data
    if is_new_shipment and not ship_unpaid and state.execute(rpc_schemas.GetOrder(name, side)).is_awaiting_payment:
        ship_unpaid = click.confirm("This order is not paid yet. Fulfill it anyway (--unpaid)?", abort=True, err=True)
    if lines or action == "request_return":  # which must list its lines even if it covers all of them
        data["lines"] = list(_select_lines(state.execute(rpc_schemas.GetOrder(name, side)), action, lines))
    if amount is not None:
        currency = str(data.get("currency") or state.execute(rpc_schemas.GetOrder(name, side)).currency)
        data["amount_minor"] = parse_price_input(amount, currency, is_signed=True)
    view = state.execute_and_broadcast(
        rpc_schemas.SubmitOrderAction(
            name, action, data, side, keep_price=keep_price, ship_unpaid=ship_unpaid, weigh_later=True
        )
    )
    print_action_result(view, action)


def parse_sku_quantity(text: str) -> tuple[str, Quantity | None]:
    """Parse "flour-1kg=4" or "cheese=0.35" into SKU and quantity. The quantity is None if omitted."""
    sku, _, quantity = text.rpartition("=")
    if sku and re.fullmatch(r"[0-9]{1,12}(\.[0-9]{1,9})?", quantity):
        return sku, decode_decimal(quantity)
    return text, None


add_operation(order, rpc_schemas.EraseCustomerData, _print_customer_erasure, "2027-00012")
