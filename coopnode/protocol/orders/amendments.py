"""Order rules for amendments: the one event that adds, substitutes, reweighs, reprices, discounts or exempts goods.

An amendment applies at once if the buyer's order already covers it, and otherwise waits for their consent.
See protocol/spec/orders.md, section 5.1.
"""

from __future__ import annotations

from dataclasses import replace
from decimal import Decimal
from typing import Final

from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_ORDER_LINES
from coopnode.protocol.orders.bodies import EventBody, LinePrice, omit_fields, select_fields
from coopnode.protocol.orders.events import LINE_TAX_FIELDS
from coopnode.protocol.orders.models import OrderAmendment, OrderLine, OrderState, replace_price
from coopnode.protocol.orders.quantities import check_deposits
from coopnode.protocol.orders.totals import BP_SCALE, compute_line_amount, compute_total, is_deposit, is_tax_included

DISCOUNT_AMOUNT_FIELDS: Final = ("allowance_minor", "markdown_minor")


def apply_amendment(order: OrderState, body: EventBody, message_id: bytes) -> OrderState:
    """Apply an `amend` event, which replaces any pending one. Raises ProtocolError."""
    amended = _check_total(preview_amendment(order, body), body)
    if changes_tax(body):
        _check_tax_change(order, amended)
    elif needs_consent(order, amended):
        return replace(order, pending_amendment=OrderAmendment(message_id, body))
    return amended


def accept_amendment(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply an `accept_amendment` event. Raises ProtocolError (quote_mismatch, total_mismatch)."""
    pending = _require_pending(order, body)
    amended = _check_total(preview_amendment(order, pending), pending)
    lines = list(amended.lines)
    for number, before in enumerate(order.lines):
        if lines[number].accepted != before.accepted:
            lines[number] = replace(lines[number], ordered=lines[number].accepted)
    return replace(amended, lines=tuple(lines))


def reject_amendment(order: OrderState, body: EventBody, _: bytes) -> OrderState:
    """Apply a `reject_amendment` event. Raises ProtocolError (quote_mismatch)."""
    _require_pending(order, body)
    return replace(order, pending_amendment=None)


def preview_amendment(order: OrderState, body: EventBody) -> OrderState:
    """Return an accepted order with the lines and shipping fee of an amendment, regardless of consent and total.

    Raises ProtocolError (out_of_range, limit_exceeded).
    """
    lines = list(order.lines)
    changes = body.get("changes", ())
    additions = body.get("additions", ())
    numbers = {change["line"] for change in changes}
    if (
        len(numbers) < len(changes)
        or any(number >= len(lines) for number in numbers)
        or any(is_deposit(lines[change["line"]].quoted) and "tax" not in change for change in changes)
    ):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a changed line is unknown, repeated or a deposit")
    if changes_tax(body) and (additions or any("quantity" in change for change in changes)):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a change of tax cannot also change the goods")
    if len(lines) + len(additions) > MAX_ORDER_LINES:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"an order can have at most {MAX_ORDER_LINES} lines")
    check_deposits(additions)
    for change in changes:
        number = change["line"]
        if "price" in change:
            lines[number] = replace(lines[number], quoted=replace_price(lines[number].quoted, change["price"]))
        if "tax" in change:
            untaxed = omit_fields(lines[number].quoted, *LINE_TAX_FIELDS)
            tax = select_fields(change["tax"], *LINE_TAX_FIELDS)
            lines[number] = replace(lines[number], quoted={**untaxed, **tax})
        if "quantity" in change:
            has_deposit = number + 1 < len(lines) and is_deposit(lines[number + 1].quoted)
            for index in range(number, number + 1 + has_deposit):
                lines[index] = _set_quantity(lines[index], decode_decimal(change["quantity"]))
    for quoted in additions:
        quantity = decode_decimal(quoted["quantity"])
        lines.append(OrderLine(quoted, ordered=quantity, accepted=quantity))
    method = order.shipping_method
    if (fee := body.get("shipping")) is not None:
        method = {**(method or {}), "fee_minor": fee["fee_minor"], "tax_included": is_tax_included(fee)}
    return replace(order, lines=tuple(lines), shipping_method=method, pending_amendment=None)


def changes_tax(body: EventBody) -> bool:
    """Return whether an amendment replaces the tax of a line. Such an amendment never waits for consent."""
    return any("tax" in change for change in body.get("changes", ()))


def needs_consent(order: OrderState, amended: OrderState) -> bool:
    """Return whether an amendment adds goods beyond the agreed tolerance, or raises a price or the shipping fee."""
    return (
        len(amended.lines) > len(order.lines)
        or any(
            (is_price_raised(before.quoted, after.quoted) and not keeps_fixed_discount(order, number, after))
            or (not is_deposit(before.quoted) and after.supplied > get_max_quantity(before))
            for number, (before, after) in enumerate(zip(order.lines, amended.lines, strict=True))
        )
        or amended.total.total_minor > replace(amended, shipping_method=order.shipping_method).total.total_minor
    )


def keeps_fixed_discount(order: OrderState, number: int, after: OrderLine) -> bool:
    """Return whether a changed line spreads the quote's fixed discount over a higher weight, without reducing it."""
    quote = order.quote or {}
    before = order.lines[number]
    if not quote.get("fixed_discount") or number >= len(quote["lines"]) or after.supplied <= before.supplied:
        return False
    if decode_decimal(after.quoted["unit_price_minor"]) > decode_decimal(before.quoted["unit_price_minor"]):
        return False
    quoted = quote["lines"][number]
    # Without the quote as a floor, weighing down and up again could wear the discount away.
    agreed = min(decode_decimal(quoted["quantity"]), before.ordered - before.canceled)
    return all(
        compute_line_amount(after.quoted, after.supplied, name) >= compute_line_amount(line, quantity, name)
        for name in DISCOUNT_AMOUNT_FIELDS
        for line, quantity in ((before.quoted, before.supplied), (quoted, agreed))
    )


def get_max_quantity(line: OrderLine) -> Quantity:
    """Return the quantity up to which the seller can supply a line without asking the buyer."""
    if "weight_tolerance_bp" not in line.quoted or not line.unfulfilled:
        return line.supplied
    agreed_milli = int((line.ordered - line.canceled) * 1_000)
    max_milli = agreed_milli * (BP_SCALE + line.quoted["weight_tolerance_bp"]) // BP_SCALE
    return max(line.supplied, decode_decimal(Decimal(max_milli).scaleb(-3)))


def is_price_raised(before: LinePrice, after: LinePrice) -> bool:
    """Return whether a line's unit price has risen or its allowance or markdown has fallen."""
    old_price, new_price = (decode_decimal(line.get("unit_price_minor", 0)) for line in (before, after))
    old_allowance, new_allowance = (decode_decimal(line.get("allowance_minor", 0)) for line in (before, after))
    old_markdown, new_markdown = (decode_decimal(line.get("markdown_minor", 0)) for line in (before, after))
    return new_price > old_price or new_allowance < old_allowance or new_markdown < old_markdown


def _check_tax_change(order: OrderState, amended: OrderState) -> None:
    # A credit note takes its tax from the order's lines, so it has to come first.
    if any(invoice.open_items or invoice.open_shipping for invoice in order.invoices):
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "all invoices must be credited before the tax changes")
    is_line_raised = any(
        _price_alone(after) > _price_alone(before) for before, after in zip(order.lines, amended.lines, strict=True)
    )
    if is_line_raised or amended.total.total_minor > order.total.total_minor:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "a change of tax cannot raise what the buyer pays")


def _price_alone(line: OrderLine) -> int:
    return compute_total([(line.quoted, line.supplied)]).total_minor


def _set_quantity(line: OrderLine, quantity: Quantity) -> OrderLine:
    if quantity < line.fulfilled:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, f"{line.fulfilled} of '{line.quoted['sku']}' have shipped")
    return replace(line, accepted=decode_decimal(line.canceled + quantity))


def _check_total(amended: OrderState, body: EventBody) -> OrderState:
    total_minor = amended.total.total_minor
    if total_minor != body["total_minor"]:
        raise ProtocolError(
            RejectionReason.TOTAL_MISMATCH, f"the amended total is {total_minor}, not {body['total_minor']}"
        )
    return amended


def _require_pending(order: OrderState, body: EventBody) -> EventBody:
    if order.pending_amendment is None or order.pending_amendment.message_id != body["amendment"]:
        raise ProtocolError(RejectionReason.QUOTE_MISMATCH, "this amendment is no longer pending")
    return order.pending_amendment.body
