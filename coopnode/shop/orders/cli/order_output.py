"""Print orders in the terminal."""

from __future__ import annotations

import shlex
from fractions import Fraction

from coopnode.common.i18n import format_month
from coopnode.common.money import format_amount, format_minor
from coopnode.common.unit_names import format_with_unit
from coopnode.node.catalog.schemas import UnitPriceSchema
from coopnode.node.cli import output
from coopnode.protocol.decimals import round_to_places
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.orders import rpc_schemas
from coopnode.shop.orders.addresses import format_address_line
from coopnode.shop.orders.schemas import AmendmentSchema, QuoteSchema

SELLER = "seller"
BUYER = "buyer"
SHORT_ID_LENGTH = 8
"""Length of the ID prefix that identifies an order without a number."""
_EVENTS_WITH_AMOUNTS = frozenset(
    {
        "accept",
        "amend",
        "invoice",
        "credit_note",
        "place_order",
        "confirm_payment",
        "shipment",
        "report_payment",
        "refund",
    }
)
"""Order events for which the node computes amounts, which the command then prints."""
_BOOKED_EVENTS = frozenset({"shipment", "receive_return", "confirm_payment", "refund"})
"""Order events that can leave a warning about their document or their booking day."""


def print_action_result(view: rpc_schemas.OrderView, action: str) -> None:
    """Print the order event that was just recorded and the order's new status."""
    output.exit_if_json(view)
    from coopnode.shop.orders import descriptions

    own_events = [event for event in view.history if event.action == action and event.side == view.side]
    if own_events and action in _EVENTS_WITH_AMOUNTS:
        output.print_line(f"{own_events[-1].description}.")
    next_action = descriptions.get_next_action_label(view.next_action)
    status = f"{_format_order_label(view)}: {descriptions.get_status_label(view.display_status, view.side)}."
    output.print_line(f"{status} Next: {next_action.lower()}." if next_action else status)
    if action in _BOOKED_EVENTS or (action == "cancel" and view.status == "canceled"):
        output.print_lines(view.warnings)


def print_order(view: rpc_schemas.OrderView) -> None:
    """Print an order in full."""
    from coopnode.protocol.orders.models import EXPORT
    from coopnode.shop.orders import descriptions

    status = descriptions.get_status_label(view.display_status, view.side)
    output.print_line(f"{_format_order_label(view)}, {view.side}: {status}")
    counterparty = "Buyer" if view.side == SELLER else "Seller"
    customer = view.customer
    output.print_line(f"{counterparty}: {view.member_name} ({view.member[:12]})")
    for text in filter(None, (customer.name, customer.phone, customer.email)):
        output.print_line(f"   {text}")
    for label, address in (("Ship to", customer.shipping_address), ("Bill to", customer.billing_address)):
        if address is not None:
            parts = (address.name, format_address_line(address), address.country)
            output.print_line(f"{label}: {', '.join(filter(None, map(str.strip, parts)))}")
    if view.delivery_date:
        output.print_line(f"Delivery or pickup day: {view.delivery_date} {view.delivery_hours}".rstrip())
    if view.note:
        output.print_line(f"Note: {view.note}")
    for stop in view.pickups:
        goods = ", ".join(f"{quantity} x {title}" for title, quantity in stop.goods)
        details = (stop.member_name, stop.address, f"order {stop.number}", stop.status, stop.date, goods)
        output.print_line(f"Stop: {'; '.join(filter(None, details))}")
    if view.tax_exemption == EXPORT:
        output.print_line("Tax exempt: export. Keep proof of export.")
    elif view.tax_exemption:
        output.print_line(
            f"Reverse charge to the business with VAT ID {view.vat_id}. Verify that the ID belongs to the buyer."
        )
    _print_amounts(view)
    _print_payment(view)
    output.print_lines(view.warnings)
    if view.email_status and not view.email_status.is_told:
        output.print_lines([view.email_status.description])
    if view.pending_amendment:
        output.print_line("\nThis change is waiting for the buyer's consent:")
        print_amendment(view.pending_amendment)
    output.print_line()
    for event in view.history:
        author = "you" if event.side == view.side else counterparty.lower()
        output.print_line(f"{output.format_time(event.sent_at_ms)[:16]}  {author}: {event.description}")
        for text in filter(None, (*event.text.splitlines(), event.rejection_description)):
            output.print_line(f"{'':18}{text}")
    for message in view.pending_messages:
        output.print_line(str(message.description))


def print_amendment(amendment: AmendmentSchema) -> None:
    """Print what an amendment changes."""
    rows = [
        (
            f"{line.title}: {line.previous_quantity} -> {format_with_unit(line.quantity, line.unit_label)} "
            f"at {_format_unit_price(line.unit_price)}",
            line.amount,
        )
        for line in amendment.lines
    ]
    others = (("Discount", amendment.discount), ("Shipping", amendment.shipping_fee))
    rows += [
        *((label, amount) for label, amount in others if amount.before != amount.after),
        ("Total", amendment.total),
    ]
    output.print_table(("item", ">before", ">after"), ((label, a.before.text, a.after.text) for label, a in rows))
    if amendment.reason:
        output.print_line(f"Reason: {amendment.reason}")


def _print_amounts(view: rpc_schemas.OrderView) -> None:
    """Print an order's lines, its total and how it is paid."""
    if view.lines:
        columns = (">quantity", "sku", "product", ">unit price", ">total", ">shipped", ">received", ">returned")
        output.print_table(columns, map(_format_line, view.lines))
    for discount in view.discounts:
        output.print_line(f"{discount.reason or 'Discount'}: {discount.amount.text}")
    if method := view.shipping_method:
        output.print_line(f"Delivery: {method.name}, {method.fee.text if method.fee.minor else 'free of charge'}")
    if view.total:
        shown_minor = sum(line.amount.minor for line in view.lines) + sum(row.amount.minor for row in view.discounts)
        if (added_minor := view.total.minor - shown_minor - (method.fee.minor if method else 0)) > 0:
            # A discount that includes tax takes some of it off again.
            note = " before discounts" if added_minor > sum(row.tax.minor for row in view.taxes) else ""
            output.print_line(f"Tax on net prices{note}: {format_minor(added_minor, view.currency)}")
        paid_text = f", paid {view.paid.text}" if view.paid and view.paid.minor else ""
        paid_text += f", refunded {view.refunded.text}" if view.refunded and view.refunded.minor else ""
        output.print_line(f"{'Total' if method else 'Goods'} {view.total.text}{paid_text}")
    if view.expected_total:
        output.print_line(f"Agreed at checkout: {view.expected_total.text}")
    if view.purchase_order_number:
        output.print_line(f"Purchase order: {view.purchase_order_number}")
    if view.quote and view.status == "quoted":
        _print_quote(view, view.quote)
    if view.on_statement:
        month = view.statement_month
        period = format_month(month) if month else "the month of delivery"
        output.print_line(f"Settled through the co-op's statement for {period}; no separate payment is needed.")
    if fee := view.coop_fee:
        label = f"Co-op fee paid by {fee.payer_name}" if fee.payer_name else "Your co-op fee"
        output.print_line(f"{label}: {fee.text} ({fee.fee_bp / 100:g} %)")


def _print_payment(view: rpc_schemas.OrderView) -> None:
    """Print an order's payment status, and how to pay the rest."""
    payment = view.payment
    if not payment.status:
        return
    method = f" ({payment.method.name})" if payment.method else ""
    amount = f", {payment.amount_due.text} due" if payment.amount_due else ""
    due = f" by {output.format_time(payment.due_ms)[:10]}" if payment.due_ms else ""
    if not due and payment.amount_due and payment.method and payment.method.due_days:
        due = f" in {output.pluralize(payment.method.due_days, 'day')}"
    output.print_line(f"Payment{method}: {payment.status.replace('_', ' ')}{amount}{due}")
    details = [f"{price.text} arrived in the wrong currency and is due back." for price in payment.other_currencies]
    if payment.is_test:
        details.append("Test mode: no real money is paid on this order's payment page.")
    if account := payment.account:
        details.append(f"Pay to {account.name}, {AccountNumbers.of(account).to_text()}")
    if payment.amount_due and payment.method and payment.method.kind == "check":
        details.append(payment.method.text)
    if payment.url:
        details.append(f"Pay at {payment.url}")
    if payment.amount_due and payment.reference:
        details.append(f"Reference: {payment.reference}")
    if view.stripe and view.stripe.pending_refund:
        details.append(f"A refund of {view.stripe.pending_refund.text} is waiting for Stripe's confirmation.")
    if view.stripe and view.stripe.problem:
        details.append(str(view.stripe.problem))
    for text in details:
        output.print_line(f"   {text}")


def _print_quote(view: rpc_schemas.OrderView, quote: QuoteSchema) -> None:
    """Print a quote's total for each shipping method."""
    for method in quote.shipping_methods:
        if not view.collector:
            output.print_line(f"   {method.total.text} with shipping method '{method.name}'")
        elif method.name == "pick-up":
            output.print_line(f"   {method.total.text} with the combined delivery by {view.collector_name}")
    if quote.payment_methods:
        output.print_line(f"Payment methods: {', '.join(option.name for option in quote.payment_methods)}")
    if quote.reserved_until_ms:
        output.print_line(f"Reserved until {output.format_time(quote.reserved_until_ms)[:16]}.")
    if view.side == BUYER:
        method = quote.shipping_methods[quote.selected_method or 0]
        currency = method.total.currency
        limit = f"--max-total {format_amount(method.total.minor, currency)} --currency {currency}"
        # The seller chooses the name, and the buyer pastes this into a shell.
        command = f"coopnode order place {view.id[:SHORT_ID_LENGTH]} --shipping {shlex.quote(method.name)} {limit}"
        output.print_line(f"To accept: `{command}`")


def _format_line(line: rpc_schemas.OrderLineView) -> tuple[object, ...]:
    progress = (quantity or "" for quantity in (line.fulfilled, line.received, line.returned))
    quantity = format_with_unit(line.quantity, line.unit_label)
    return quantity, line.sku, line.title, _format_unit_price(line.unit_price), line.amount.text, *progress


def _format_order_label(view: rpc_schemas.OrderView) -> str:
    return f"Order {view.number or view.id[:SHORT_ID_LENGTH]}"


def _format_unit_price(price: UnitPriceSchema) -> str:
    """Round to a hundredth of the minor unit, as pages do."""
    return format_minor(round_to_places(Fraction(price.minor), 2), price.currency, price.base_quantity)
