"""Invoices for the co-op's fee and for commissions. See protocol/spec/treasury.md, section 6.1."""

from __future__ import annotations

from coopnode.protocol import validation
from coopnode.protocol.catalog.records import validate_currency
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import DirectMessage, is_guest_party

BILL = "bill"
FEE = "fee"
COMMISSION = "commission"
CLEARED_COMMISSION = "cleared_commission"
DOCUMENT = "document"
RECEIVED = "received"
PAID = "paid"
_AMOUNT = validation.integer(-MAX_PRICE_MINOR, MAX_PRICE_MINOR)
FIELDS: dict[str, validation.FieldValidator] = {
    "event": validation.one_of(DOCUMENT, RECEIVED, PAID),
    "charge": validation.one_of(FEE, COMMISSION, CLEARED_COMMISSION),
    "month": validation.integer(200001, 999912),
    "currency": validate_currency,
    "number": validation.text(1, 64),
    "at_ms": validation.integer(0, 2**45),
    "amount_minor": _AMOUNT,
    "net_minor": _AMOUNT,
    "tax_minor": _AMOUNT,
    "tax_category": validation.one_of("", "S", "AE", "E", "O"),
    "tax_bp": validation.integer(0, 10_000),
    "credits": validation.text(0, 64),
}


def check_message(message: DirectMessage) -> None:
    """Raise ProtocolError (not_a_party, wrong_shape, out_of_range) unless it is a valid document or payment."""
    if len(message.recipients) != 1 or not message.starts_thread or is_guest_party(message.author):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "a member sends each bill in a thread of its own")
    validation.check_fields(dict(message.body), FIELDS)
