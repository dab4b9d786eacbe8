"""Invoice settings, and issuing invoices and credit notes.

Seller and payment details are embedded in the signed message, so later changes to the settings never alter an issued
invoice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import events
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.invoices.rpc_schemas import (
    InvoiceSettings,
)
from coopnode.sales.invoices.settings import get_issuer, load_invoice_settings
from coopnode.sales.orders.numbering import INVOICE_SERIES, allocate_number
from coopnode.sales.payments.status import apply_agreed_terms
from coopnode.storage import Transaction

DAY_MS = 24 * 3_600 * 1_000
_MAX_HOLDER_BYTES = 70
"""The limit for an account holder's name in a bank transfer."""


def get_issuer_details(tx: Transaction, context: NodeContext, settings: InvoiceSettings) -> Json:
    """Return the seller details for invoices."""
    return {"name": context.config.name} | {
        name: value for name, value in asdict(get_issuer(tx, context, settings)).items() if value
    }


def list_missing_fields(issuer: Mapping[str, Any]) -> list[str]:
    """Return the missing fields that most countries require on an invoice."""
    missing = [name for name in ("address", "city", "country") if not issuer.get(name)]
    return missing + ([] if issuer.get("vat_id") or issuer.get("tax_number") else ["tax_number"])


def build_invoice_fields(
    mailbox: MessageBox, order: OrderState, kind: OrderEventKind, overrides: Mapping[str, Any]
) -> Json:
    """Return the automatically filled fields of an invoice or credit note, such as its number and date.

    Raises InvalidInputError.
    """
    settings, now_ms = load_invoice_settings(mailbox.tx), mailbox.context.env.now_ms()
    if settings.exemption_reason and order.exemption_category:
        raise InvalidInputError(
            "This order was sold with tax removed, but your invoice settings say that you never charge tax."
        )
    if settings.exemption_reason and any(line.quoted.get("tax_bp") for line in order.lines):
        raise InvalidInputError(
            "Your invoice settings say that you charge no tax, but this order includes tax. Clear the "
            "exemption reason, or issue this invoice elsewhere."
        )
    seller = get_issuer_details(mailbox.tx, mailbox.context, settings)
    number = (
        settings.prefix + allocate_number(mailbox.tx, INVOICE_SERIES, now_ms)
        if "number" not in overrides
        else overrides["number"]
    )
    fields: Json = {"number": number, "issued_ms": now_ms, "seller": seller}
    if kind is OrderEventKind.CREDIT_NOTE:
        return fields | {"invoice": _find_invoice_to_credit(order)}
    if settings.note:
        fields["text"] = settings.note
    if order.is_centrally_billed:  # the buyer pays the co-op and must not pay twice
        return fields
    if settings.payment_days:
        fields["due_ms"] = now_ms + settings.payment_days * DAY_MS
    if settings.iban:
        holder = (settings.account_holder or seller["name"]).encode()[:_MAX_HOLDER_BYTES].decode(errors="ignore")
        fields["account"] = {"name": holder, "iban": settings.iban} | ({"bic": settings.bic} if settings.bic else {})
    return apply_agreed_terms(order, fields, now_ms)


def build_full_credit_note(order: OrderState, number: str) -> Json:
    """Return the fields of a credit note that voids an invoice ("" for the latest).

    Raises InvalidInputError if there is no such invoice or it is fully credited.
    """
    invoice = next((issued for issued in reversed(order.invoices) if number in ("", issued.number)), None)
    if invoice is None:
        raise InvalidInputError("This order has no such invoice.")
    earlier_notes = [note for note in order.credit_notes if note.credited_invoice == invoice.number]
    remaining = Counter[int](dict(invoice.lines))
    for note in earlier_notes:
        remaining.subtract(dict(note.lines))
    can_credit_shipping = invoice.includes_shipping and not any(note.includes_shipping for note in earlier_notes)
    rows = [[line, quantity] for line, quantity in sorted(remaining.items()) if quantity]
    if not rows and not can_credit_shipping:
        raise InvalidInputError("This invoice has already been fully credited.")
    return {"invoice": invoice.number, "includes_shipping": can_credit_shipping} | ({"lines": rows} if rows else {})


def issue_automatic_invoice(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """Issue the invoice or credit note that is due, if automatic invoicing is enabled."""
    pending = get_due_invoice(mailbox.tx, order)
    if pending is None:
        return
    kind, fields = pending
    try:  # validate with a placeholder number first, so that a failure leaves no gap in the numbering
        draft = build_invoice_fields(mailbox, order, kind, {**fields, "number": "-"})
        order_reducer.validate_event(order, OrderSide.SELLER, {"event": kind.value, **draft, **fields})
    except (InvalidInputError, ProtocolError):  # the seller sees the error when issuing it manually
        return
    event_body = {"event": kind.value, **build_invoice_fields(mailbox, order, kind, fields), **fields}
    mailbox.send(events.ORDER_MESSAGE_KIND, event_body, thread_id=thread_id, to=[order.buyer], seat=order.seller[-1])


def get_due_invoice(tx: Transaction, order: OrderState) -> tuple[OrderEventKind, Json] | None:
    """Return the kind and fields of the invoice or credit note to issue automatically for an order, if any."""
    if not order.number or not load_invoice_settings(tx).automatic:
        return None
    # Never re-invoice automatically: the seller may have credited those items on purpose.
    invoiced = Counter[int]()
    for invoice in order.invoices:
        invoiced.update(dict(invoice.lines))
    remaining = [
        min(order_line.fulfilled - invoiced[line], order_line.uninvoiced) for line, order_line in enumerate(order.lines)
    ]
    rows = [[line, quantity] for line, quantity in enumerate(remaining) if quantity > 0]
    if rows:
        return OrderEventKind.INVOICE, {
            "lines": rows,
            "includes_shipping": order.has_shipping_fee
            and not any(invoice.includes_shipping for invoice in order.invoices),
        }
    needs_credit = any(order_line.uninvoiced < 0 for order_line in order.lines) and _find_invoice_to_credit(order)
    return (OrderEventKind.CREDIT_NOTE, {}) if needs_credit else None


def _find_invoice_to_credit(order: OrderState) -> str:
    """Return the number of the latest invoice with canceled or returned items.

    Falls back to the latest invoice, or to "-" if there is none.
    """
    for invoice in reversed(order.invoices):
        probe = {"event": OrderEventKind.CREDIT_NOTE.value, "invoice": invoice.number, "number": "-", "issued_ms": 0}
        try:
            order_reducer.validate_event(order, OrderSide.SELLER, probe)
        except ProtocolError:
            continue
        return invoice.number
    return order.invoices[-1].number if order.invoices else "-"
