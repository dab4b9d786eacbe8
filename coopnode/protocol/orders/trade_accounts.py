"""Trade accounts: the direct messages between a seller and the home node of a business customer.

Each message has a thread of its own and carries a revision, so the order of arrival does not matter. See
protocol/spec/trade-accounts.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto import keys, signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, is_guest_party
from coopnode.protocol.orders import events

TRADE_ACCOUNT = "trade_account"
"""The kind of direct message, and the context of a company's signature in it."""
COMPANY_KEY_BYTES = 32
MAX_OPEN_INVOICES = 200
"""A statement lists at most this many, the earliest due first."""


class TradeMessageType(StrEnum):
    """What a message says. The customer sends `CUSTOMER_TYPES`, and the seller the others."""

    APPLICATION = "application"
    MOVE = "move"
    IMPORT = "import"
    CONFIRM = "confirm"
    CLOSE = "close"
    HOME = "home"
    TERMS = "terms"
    STATEMENT = "statement"
    CREDIT = "credit"


class AccountStatus(StrEnum):
    """The state of a trade account. All but PENDING are decisions of the seller."""

    PENDING = "pending"
    APPROVED = "approved"
    SUSPENDED = "suspended"
    DECLINED = "declined"


MAX_EXEMPTIONS = 64
_EXEMPTION = validation.tuple_of(
    ("place", validation.text(2, 6)),
    ("tax", validation.text(0, 100)),
    ("certificate", validation.text(1, 100)),
    ("until_ms", validation.integer(0, 2**53)),
)
PRIVATE_FIELDS = events.PRIVATE_FIELDS | {
    "exemptions": validation.array(_EXEMPTION, 1, MAX_EXEMPTIONS),
    "text": validation.text(1, 2_000, multiline=True),
}
_COUNTER = validation.integer(0, 2**53)
_AMOUNT = validation.integer(0, MAX_PRICE_MINOR)
_SIGNED_AMOUNT = validation.integer(-MAX_PRICE_MINOR, MAX_PRICE_MINOR)
_LABEL = validation.text(1, 100)
_COMMON = {"type": validation.one_of(*TradeMessageType), "customer": validation.blob(1, 32), "revision": _COUNTER}
_KEY = validation.binary(COMPANY_KEY_BYTES)
_SIGNATURE = validation.binary(keys.SIGNATURE_BYTES)
_MEMBER = validation.binary(MEMBER_ID_BYTES)
_PROOF = {
    "sequence": validation.integer(0, 2**52),
    "signature": _SIGNATURE,
    "transfer_key": _KEY,
    "transfer_signature": _SIGNATURE,
}
_OPEN_INVOICE = validation.tuple_of(("number", _LABEL), ("due_ms", _COUNTER), ("amount_minor", _AMOUNT))
_Fields = dict[str, validation.FieldValidator]
_COMPANY_SCHEMAS: dict[str, _Fields] = {
    TradeMessageType.APPLICATION: _PROOF,
    TradeMessageType.MOVE: _PROOF,
    TradeMessageType.IMPORT: _PROOF,
    TradeMessageType.CONFIRM: {"candidate": _MEMBER},
    TradeMessageType.CLOSE: {},
}
CUSTOMER_TYPES = tuple(_COMPANY_SCHEMAS)
_COMPANY_ONLY_TYPES = {*CUSTOMER_TYPES, TradeMessageType.HOME} - {TradeMessageType.APPLICATION}
_SELLER_SCHEMAS: dict[str, tuple[_Fields, _Fields]] = {
    TradeMessageType.HOME: ({"sequence": _COUNTER}, {"home": _MEMBER, "candidate": _MEMBER, "transfer_key": _KEY}),
    TradeMessageType.TERMS: (
        {
            "application": _COUNTER,
            "status": validation.one_of(AccountStatus.APPROVED, AccountStatus.SUSPENDED, AccountStatus.DECLINED),
            "currency": records.validate_currency,
            "credit_limit_minor": _AMOUNT,
            "payment_days": validation.integer(0, 365),
        },
        {
            "exemption_reason": validation.text(1, 500),
            "monthly_invoice": validation.boolean,
            "price_list": _LABEL,
            "vat_id_verified": validation.boolean,
        },
    ),
    TradeMessageType.STATEMENT: (
        {
            "balance_minor": _SIGNED_AMOUNT,
            "prepaid_minor": _SIGNED_AMOUNT,
            "invoices": validation.array(_OPEN_INVOICE, 0, MAX_OPEN_INVOICES),
        },
        {},
    ),
    TradeMessageType.CREDIT: (
        {"amount_minor": _SIGNED_AMOUNT, "currency": records.validate_currency},
        {"method": _LABEL, "reference": _LABEL, "reversal": validation.boolean},
    ),
}


def get_seller_and_home(message: DirectMessage) -> tuple[bytes, bytes]:
    """Return the member IDs of the seller and of the customer's node."""
    author = message.member_id
    recipient = get_party_member_id(message.recipients[0])
    return (recipient, author) if message.body["type"] in CUSTOMER_TYPES else (author, recipient)


def sign_company_message(coop_id: bytes, thread_id: bytes, body: Mapping[str, Any], seed: bytes) -> bytes:
    """Return either signature of a company's message. The thread ID binds it to the home node and the seller."""
    return signing.sign_object(TRADE_ACCOUNT, coop_id, _encode_claim(thread_id, body), seed).signature


def check_trade_message(message: DirectMessage) -> None:
    """Raise ProtocolError (not_a_party, or a shape error) unless a message is well formed."""
    body = message.body
    validation.check_fields(body, _COMMON, allow_extra=True)
    is_from_customer = body["type"] in CUSTOMER_TYPES
    if len(message.recipients) != 1 or not message.starts_thread:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "a trade account message has one recipient and its own thread")
    customer, seller = (message.author, message.recipients[0])[:: 1 if is_from_customer else -1]
    if is_guest_party(customer):
        is_valid = len(body["customer"]) == COMPANY_KEY_BYTES
    else:
        is_valid = body["customer"] == get_party_member_id(customer) and body["type"] not in _COMPANY_ONLY_TYPES
    if is_guest_party(seller) or not is_valid:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "the customer must be a company or the member itself")
    if not is_from_customer:
        required, optional = _SELLER_SCHEMAS[body["type"]]
    else:
        required = _COMPANY_SCHEMAS[body["type"]] if is_guest_party(customer) else {}
        optional = {}
    validation.check_fields(body, _COMMON | required, optional)


def verify_company_signature(message: DirectMessage, coop_id: bytes) -> None:
    """Raise ProtocolError (bad_key, bad_signature) if a valid message's signatures do not match its keys."""
    body = message.body
    if "signature" in body:
        for signature, key in (("signature", "customer"), ("transfer_signature", "transfer_key")):
            signed = signing.SignedObject(body[signature], _encode_claim(message.thread_id, body))
            signing.verify_object(signed, TRADE_ACCOUNT, coop_id, body[key])


def _encode_claim(thread_id: bytes, body: Mapping[str, Any]) -> bytes:
    return encode([thread_id, body["type"], body["sequence"], body["revision"], body["transfer_key"]])
