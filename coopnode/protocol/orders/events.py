"""Order event kinds and their schemas.

An event is the body of a direct message of kind `order`. This module checks only its shape; the transition table and
the reducer check the rest. Unknown fields are allowed for forward compatibility. See protocol/spec/core.md §11.1 and
orders.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.catalog import legal_texts, records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.decimals import (
    PRICE_PLACES,
    QUANTITY_PLACES,
    decimal_validator,
    validate_quantity,
    validate_tax_rate,
)
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import (
    MAX_KEY_BYTES,
    MAX_NAME_BYTES,
    MAX_ORDER_LINES,
    MAX_PAYMENT_METHODS,
    MAX_PRICE_MINOR,
    MAX_QUANTITY_MILLI,
    MAX_SHIPMENTS,
    MAX_SHIPPING_METHODS,
    MAX_SKU_BYTES,
    MAX_TEXT_BYTES,
    MAX_TITLE_BYTES,
)

ORDER_MESSAGE_KIND = "order"
"""The kind of direct message that carries order events."""
OFFER_ID_BYTES = 16
MAX_ROUTE_STOPS = 10
"""Limit on the sellers in a consolidated delivery. Each one doubles the work of finding the shortest route."""
MAX_DELIVERY_DATES = 64
MAX_LINE_TAXES = 8


class OrderEventKind(StrEnum):
    """The kinds of order event. The buyer sends the first group, the seller the second, and either the last."""

    REQUEST_QUOTE = "request_quote"
    PLACE_ORDER = "place_order"
    RECEIVE = "receive"
    REQUEST_RETURN = "request_return"
    WITHDRAW = "withdraw"
    """A consumer's statement of withdrawal. Cancels what has not shipped and requests the return of the rest."""
    DISPUTE = "dispute"
    CLOSE_DISPUTE = "close_dispute"
    """Also withdraws any open return requests."""
    REPORT_PAYMENT = "report_payment"
    """The buyer's claim, which the seller confirms with CONFIRM_PAYMENT."""
    REQUEST_PAYMENT_LINK = "request_payment_link"
    """Asks for a new PAYMENT_LINK, because the last one has expired or the balance has changed."""
    ACCEPT_AMENDMENT = "accept_amendment"
    CONFIRM_FUNDS = "confirm_funds"
    """The buyer's site holds the money for an order, and will give a receipt once the seller accepts it."""
    PAYMENT_RECEIPT = "payment_receipt"
    """States how much the buyer's site has collected for the seller in all."""
    CONFIRM_REPAYMENT = "confirm_repayment"
    """The collector has got a remittance back."""
    UPDATE_PICKUPS = "update_pickups"
    """Tells the carrier of a consolidated delivery the current state of the orders to collect."""

    QUOTE = "quote"
    ACCEPT = "accept"
    REJECT = "reject"
    AMEND = "amend"
    """Changes quantities, prices, taxes or the shipping fee, or adds lines. May wait for the buyer's consent."""
    SHIPMENT = "shipment"
    RECEIVE_RETURN = "receive_return"
    INVOICE = "invoice"
    CREDIT_NOTE = "credit_note"
    REFUND = "refund"
    CONFIRM_PAYMENT = "confirm_payment"
    PAYMENT_LINK = "payment_link"
    CONFIRM_REMITTANCE = "confirm_remittance"
    """The collector has passed money on, outside the monthly statement."""
    PAYMENT_REMINDER = "payment_reminder"
    CORRECT_CUSTOMER = "correct_customer"
    """Its private part replaces fields of the customer's details."""
    COMPLETE = "complete"

    CANCEL = "cancel"
    REJECT_AMENDMENT = "reject_amendment"
    """The buyer declines the pending amendment, or the seller withdraws it."""
    COMMENT = "comment"


class ShippingKind(StrEnum):
    """How goods reach the buyer."""

    SHIP = "ship"
    PICKUP = "pickup"
    HUB = "hub"
    """Another member collects goods from several sellers and delivers them together."""
    NONE = "none"
    """The order has only services and digital goods."""


KINDS_WITHOUT_ADDRESS = (ShippingKind.PICKUP, ShippingKind.NONE)


class PaymentKind(StrEnum):
    """How the buyer pays the seller."""

    PICKUP = "pickup"
    """In person, when collecting the goods."""
    INVOICE = "invoice"
    TRANSFER = "transfer"
    """By bank transfer in advance."""
    LINK = "link"
    """In advance, on a fixed page of any payment provider."""
    STRIPE = "stripe"
    """In advance, on a page that the seller creates for the order and sends in a PAYMENT_LINK event."""


class ShipmentStatus(StrEnum):
    """The status of a shipment."""

    READY = "ready"
    """Ready for pickup by the buyer or a hub."""
    SHIPPED = "shipped"
    DELIVERED = "delivered"
    """As reported by the carrier. The buyer confirms with a RECEIVE event."""


class PickupStatus(StrEnum):
    """The status of one stop of a consolidated delivery."""

    PREPARING = "preparing"
    READY = "ready"
    COLLECTED = "collected"
    """The seller has handed the goods over."""
    RECEIVED = "received"
    """The buyer has them."""
    CANCELED = "canceled"


_MS = validation.integer(0, 2**53)
_DATE = validation.text(10, 10)
"""A day in the seller's time zone, as YYYY-MM-DD."""
_MINOR = validation.integer(0, MAX_PRICE_MINOR)
_AMOUNT_DELTA = validation.integer(-MAX_PRICE_MINOR, MAX_PRICE_MINOR)
"""Validator for a change to a running total, such as the amount paid. A negative value corrects a mistake."""
_QUANTITY = validate_quantity
_QUANTITY_OR_ZERO = decimal_validator(0, 10**9, QUANTITY_PLACES)
_COUNT = validation.integer(1, 10**9)
_UNIT_PRICE = decimal_validator(0, MAX_PRICE_MINOR, PRICE_PLACES)
_LINE = validation.integer(0, MAX_ORDER_LINES - 1)
_SHORT_TEXT = validation.text(1, 100)
_TEXT = validation.text(1, MAX_TEXT_BYTES, multiline=True)
_SKU = validation.text(1, MAX_SKU_BYTES)
_BP = validation.integer(0, 10_000)
_COUNTRY = validation.text(2, 2)
_VAT_ID = validation.text(4, 20)
_MEMBER = validation.binary(MEMBER_ID_BYTES)
_GRAMS = validation.integer(0, 10**9)
_SHIPMENT_NUMBER = validation.integer(1, MAX_SHIPMENTS)
_LINES = validation.array(validation.tuple_of(("line", _LINE), ("quantity", _QUANTITY)), 1, MAX_ORDER_LINES)
"""Rows of (quote line number, quantity)."""
_REMAINING = validation.array(validation.tuple_of(("line", _LINE), ("quantity", _QUANTITY_OR_ZERO)), 1, MAX_ORDER_LINES)
_PEPPOL = validation.text(6, 60)
"""A Peppol ID: scheme (EAS), ":", identifier."""
_DAYS = validation.tuple_of(("min", validation.integer(0, 365)), ("max", validation.integer(0, 365)))
_LEGAL_TEXTS = validation.array(
    validation.tuple_of(
        ("kind", validation.one_of(*legal_texts.LegalTextKind)),
        ("language", legal_texts.validate_language),
        ("digest", validation.binary(32)),
    ),
    1,
    len(legal_texts.LegalTextKind),
)


def _map_schema(
    required: dict[str, validation.FieldValidator], optional: dict[str, validation.FieldValidator]
) -> validation.FieldValidator:
    def check(value: Any, name: str) -> None:
        try:
            validation.check_fields(value, required, optional, allow_extra=True)
        except ProtocolError as error:
            raise ProtocolError(error.reason, f"'{name}': {error.detail}") from error

    return check


STOREFRONT_REF = _map_schema({"member": _MEMBER, "storefront": validation.text(1, MAX_KEY_BYTES)}, {})
"""Validator for a reference to a storefront: its member's ID and its record key."""
_COMMISSION = _map_schema(
    {"member": _MEMBER, "storefront": validation.text(1, MAX_KEY_BYTES)},
    {"on_statement": validation.boolean},  # settled through the monthly statement
)
_RFQ = _map_schema(
    {"title": _SHORT_TEXT, "descriptions": validation.array(validation.text(1, 500), 1, MAX_ORDER_LINES)},
    {"until_ms": _MS},
)
_TAX_FIELDS = {
    "exemption_reason": validation.text(1, 500),
    "tax_bp": validate_tax_rate,
    "tax_category": validation.one_of("E", "O", "AE", "K", "G"),  # why no tax is charged (UNCL 5305)
}
_NAMED_TAX = _map_schema(
    {"place": validation.text(2, 6), "tax_bp": validate_tax_rate},
    {"combined": validation.boolean, "exempts_shipping": validation.boolean, "name": _SHORT_TEXT},
)
_EXEMPTION = validation.tuple_of(
    ("place", validation.text(2, 6)), ("tax", validation.text(0, 100)), ("certificate", _SHORT_TEXT)
)
_PRICE_DETAILS = {
    "allowance_minor": _UNIT_PRICE,  # taken off the price of `base_quantity` units; always includes tax
    "allowance_reason": validation.text(1, 500),
    "discounts": validation.array(validation.text(1, 200), 1, 8),  # names of the discounts in the unit price
    "list_price_minor": _UNIT_PRICE,  # unit price before discounts
    "markdown_minor": _UNIT_PRICE,  # like an allowance, but includes tax only if the price does
    "tier_quantity": _COUNT,  # minimum quantity of the applied price tier
}
PRICE_FIELDS = frozenset({"unit_price_minor", *_PRICE_DETAILS})
"""The fields of a line that an amendment's `price` replaces."""
_LINE_TAX = {
    **_TAX_FIELDS,
    "tax_included": validation.boolean,
    "taxes": validation.array(_NAMED_TAX, 1, MAX_LINE_TAXES),
}
LINE_TAX_FIELDS = frozenset(_LINE_TAX)
"""The fields of a line that an amendment's `tax` replaces."""
QUOTED_LINE = _map_schema(
    {"sku": _SKU, "title": validation.text(1, MAX_TITLE_BYTES), "quantity": _QUANTITY, "unit_price_minor": _UNIT_PRICE},
    {
        **_LINE_TAX,
        **_PRICE_DETAILS,
        "base_quantity": _COUNT,  # the number of units that the prices refer to
        "commission_bp": _BP,  # paid by the seller to the storefront in `commission`
        "deposit": validation.boolean,  # the deposit for the line before it
        "fulfillment": validation.one_of(*records.FULFILLMENT_KINDS),
        "gtin": validation.text(8, 14),
        "pack_milli": validation.integer(1, MAX_QUANTITY_MILLI),
        "unit": validation.text(2, 3),
        "unshipped": validation.boolean,  # takes no share of the shipping fee
        "weight_g": _GRAMS,
        "weight_tolerance_bp": _BP,  # billed by final weight, which may exceed the quantity by this much
    },
)
_LINE_CHANGE = _map_schema(
    {"line": _LINE},
    {
        "price": _map_schema({"unit_price_minor": _UNIT_PRICE}, _PRICE_DETAILS),
        "quantity": _QUANTITY_OR_ZERO,  # to be supplied in all, including what has shipped
        "tax": _map_schema({}, _LINE_TAX),
    },
)
SHIPPING_METHOD = _map_schema(
    {"name": validation.text(1, MAX_NAME_BYTES), "kind": validation.one_of(*ShippingKind), "fee_minor": _MINOR},
    {
        "days": _DAYS,
        "tax_included": validation.boolean,
        "text": _TEXT,
        "location": validation.text(1, 500, multiline=True),
    },
)
_ACCOUNT = _map_schema(
    {"name": validation.text(1, 70), "iban": validation.text(15, 34)},
    {"bic": validation.text(8, 11), "reference": validation.text(1, 140)},
)
_URL = validation.text(1, 2_000)
_PAYMENT_ID = validation.text(1, 255)
PAYMENT_METHOD = _map_schema(
    {"name": validation.text(1, MAX_NAME_BYTES), "kind": validation.one_of(*PaymentKind)},
    {
        "account": _ACCOUNT,
        "collected": validation.boolean,  # licenses the buyer's site to take the money
        "due_days": validation.integer(0, 365),
        "monthly_invoice": validation.boolean,
        "on_account": validation.boolean,
        "text": validation.text(1, 500),
        "url": _URL,
    },
)
_PAYMENT_FIELDS = {
    "currency": records.validate_currency,  # only if it is not the order's
    "method": _SHORT_TEXT,
    "paid_ms": _MS,
    "payment_id": _PAYMENT_ID,  # idempotency key: the provider's or bank's ID of the transaction
}
_JOINT_PAYMENT = _map_schema(
    {
        "subject": validation.binary(16),
        "currency": records.validate_currency,
        "in_advance": validation.boolean,
        "method": validation.text(1, MAX_NAME_BYTES),
        "order_count": validation.integer(1, 1_000),
    },
    {"due_days": validation.integer(0, 365)},
)
MAX_RECEIPT_TRANSACTIONS = 50
_TRANSACTION = validation.tuple_of(
    ("amount_minor", _AMOUNT_DELTA),
    ("paid_ms", _MS),
    ("method", validation.text(0, 100)),
    ("payment_id", validation.text(0, 255)),
)
_REMITTANCE_FIELDS = {"amount_minor": validation.integer(1, MAX_PRICE_MINOR), "paid_ms": _MS}
_PICKUP = _map_schema(
    {"member": _MEMBER, "number": _SHORT_TEXT, "status": validation.one_of(*PickupStatus)},
    {
        "date": _DATE,
        "goods": validation.array(
            validation.tuple_of(("title", validation.text(1, MAX_TITLE_BYTES)), ("quantity", _QUANTITY)),
            1,
            MAX_ORDER_LINES,
        ),
    },
)
_METHOD_DATES = validation.tuple_of(
    ("shipping_method", validation.integer(0, MAX_SHIPPING_METHODS - 1)),
    ("dates", validation.array(_DATE, 0, MAX_DELIVERY_DATES)),
    ("hours", validation.text(0, 40)),
)
INVOICE_ISSUER = _map_schema(
    {"name": validation.text(1, MAX_NAME_BYTES)},
    {
        "address": validation.text(1, 500, multiline=True),
        "city": validation.text(1, 100),
        "country": _COUNTRY,
        "email": validation.text(3, 254),
        "exemption_reason": validation.text(1, 500),  # tax exemption reason
        "exemption_code": validation.text(1, 40),  # VATEX code
        "peppol": _PEPPOL,
        "phone": validation.text(1, 40),
        "postcode": validation.text(1, 16),
        "registration": _SHORT_TEXT,
        "tax_number": _SHORT_TEXT,
        "vat_id": _VAT_ID,
    },
)
"""The seller's details, embedded so that an invoice does not change when they do."""

EVENT_SCHEMAS: dict[
    OrderEventKind, tuple[dict[str, validation.FieldValidator], dict[str, validation.FieldValidator]]
] = {
    OrderEventKind.REQUEST_QUOTE: (
        {"items": validation.array(validation.tuple_of(("sku", _SKU), ("quantity", _QUANTITY)), 1, MAX_ORDER_LINES)},
        {
            "requires_shipping": validation.boolean,  # shipping or pickup, if the buyer has chosen; tax depends on it
            "company": _map_schema({"key": validation.binary(32), "signature": validation.binary(64)}, {}),
            "country": _COUNTRY,
            "delivery_date": _DATE,  # the day that the buyer prefers
            "discount_key": validation.binary(32),  # derived from a discount code
            "email_by_seller": validation.boolean,  # the guest's site sends no email, and asks the seller to
            "emails_buyer": validation.boolean,  # the guest's site emails them the seller's events
            "entered_by_seller": validation.boolean,  # a phone or counter order; counts only from the seller's own node
            "exemption": _EXEMPTION,  # counts only if `entered_by_seller` does
            "trade_account": validation.binary(32),  # a company's key; likewise
            "taxable": validation.boolean,  # the buyer's exemptions do not cover this order
            "for_group_buy": _SKU,  # the organizer is buying for this group buy
            "guest": validation.boolean,  # requested on behalf of a non-member
            "joint_payment": _JOINT_PAYMENT,  # asks for a license to collect the payment
            "language": validation.text(2, 35),
            "legal": _LEGAL_TEXTS,  # the seller's texts that the buyer was shown
            "named_taxes": validation.boolean,  # the buyer's node knows `markdown_minor`, `taxes` and `unshipped`
            "offer": validation.binary(OFFER_ID_BYTES),  # accepts this offer at negotiated prices
            "rfq": _RFQ,  # asks a person for an offer
            "place": records.validate_coordinates,  # approximate destination, for shipping rates
            "group_buy": _SKU,  # a share of this group buy, quoted after the organizer has bought
            "max_prices": validation.array(_MINOR, 1, MAX_ORDER_LINES),  # of a share: per piece of each item
            "tolerances_bp": validation.array(validation.integer(0, 10_000), 1, MAX_ORDER_LINES),  # and final weights
            "postcode": validation.text(1, 16),
            "purchase_order_number": _SHORT_TEXT,  # repeated in PLACE_ORDER, where it counts
            "region": records.validate_region,
            # For a consolidated delivery: the sellers to collect from and the approximate weights.
            "stops": validation.array(validation.tuple_of(("member", _MEMBER), ("grams", _GRAMS)), 1, MAX_ROUTE_STOPS),
            "text": _TEXT,
            "vat_id": _VAT_ID,  # legacy; now sent in the erasable private part
            "referrer": STOREFRONT_REF,  # the referring storefront
            "return_url": _URL,  # where a payment provider sends the buyer afterward
        },
    ),
    OrderEventKind.QUOTE: (
        {
            "currency": records.validate_currency,
            "lines": validation.array(QUOTED_LINE, 1, MAX_ORDER_LINES),
            "shipping_methods": validation.array(SHIPPING_METHOD, 1, MAX_SHIPPING_METHODS),
            "until_ms": _MS,
        },
        {
            "accepts_remaining": validation.boolean,  # a buyer's cancellation can state what remains
            "commission": _COMMISSION,
            "delivery_dates": validation.array(_METHOD_DATES, 1, MAX_SHIPPING_METHODS),  # the days still available
            "discount_code": _SHORT_TEXT,  # the code that the lines' allowances come from
            "fixed_discount": validation.boolean,  # they do not grow with a final weight
            "export": validation.boolean,  # tax-free because the goods leave the seller's tax area
            "fee_bp": _BP,  # the co-op's fee as voted at `block`, paid by the seller
            "fee_payer": _MEMBER,  # who owes the fee on a group buy share: the supplier or the organizer
            "legal": _LEGAL_TEXTS,  # the seller's texts that apply to the order
            "offer": validation.binary(OFFER_ID_BYTES),  # the offer that sets the prices
            "rfq_lines": validation.array(validation.tuple_of(("sku", _SKU), ("item", _LINE)), 1, MAX_ORDER_LINES),
            "reserved_until_ms": _MS,  # when the stock reservation expires
            "unavailable": validation.array(
                validation.tuple_of(("sku", _SKU), ("reason", _SHORT_TEXT)), 1, MAX_ORDER_LINES
            ),
            "on_statement": validation.boolean,  # members settle through the monthly statement
            "binding_receipt": validation.boolean,  # a dispute does not take received goods off the statement
            "block": validation.integer(0, 2**48),
            "payment_methods": validation.array(PAYMENT_METHOD, 1, MAX_PAYMENT_METHODS),
            "emails_payment_details": validation.boolean,
            "lacks_tax": validation.boolean,
            "payment_reference": validation.text(5, 25),  # ISO 11649
            "text": _TEXT,
            "tax_country": _COUNTRY,  # whose rates apply to shipped and digital goods
            "tax_exemption": validation.one_of("AE", "K"),  # UNCL 5305 exemption category for a business buyer
        },
    ),
    OrderEventKind.PLACE_ORDER: (
        {
            "quote": validation.binary(32),
            "shipping_method": validation.integer(0, MAX_SHIPPING_METHODS - 1),
            "total_minor": _MINOR,
        },
        {
            "collector": _MEMBER,  # the member that collects the goods for the buyer
            "delivery_date": _DATE,
            "payment_method": validation.integer(0, MAX_PAYMENT_METHODS - 1),
            "purchase_order_number": _SHORT_TEXT,
            "text": _TEXT,
        },
    ),
    OrderEventKind.ACCEPT: ({"number": _SHORT_TEXT}, {"lines": _LINES, "text": _TEXT}),
    OrderEventKind.REJECT: ({"reason": validation.text(1, 500)}, {}),
    OrderEventKind.CANCEL: (
        {},
        {"lines": _LINES, "reason": validation.text(1, 500), "remaining": _REMAINING, "restock": validation.boolean},
    ),
    OrderEventKind.AMEND: (
        {"total_minor": _MINOR},
        {
            "additions": validation.array(QUOTED_LINE, 1, MAX_ORDER_LINES),
            "changes": validation.array(_LINE_CHANGE, 1, MAX_ORDER_LINES),
            "reason": validation.text(1, 500),
            "shipping": _map_schema({"fee_minor": _MINOR}, {"tax_included": validation.boolean}),
        },
    ),
    OrderEventKind.ACCEPT_AMENDMENT: ({"amendment": validation.binary(32)}, {}),
    OrderEventKind.REJECT_AMENDMENT: ({"amendment": validation.binary(32)}, {"text": _TEXT}),
    OrderEventKind.SHIPMENT: (
        {"shipment": _SHIPMENT_NUMBER, "status": validation.one_of(*ShipmentStatus)},
        {
            "eta_ms": _MS,
            "shipped_ms": _MS,  # if the shipment is entered late
            "carrier": _SHORT_TEXT,
            "lines": _LINES,
            "text": _TEXT,
            "tracking_number": validation.text(1, 500),
            "location": validation.text(1, 500, multiline=True),
        },
    ),
    OrderEventKind.RECEIVE: ({}, {"lines": _LINES, "shipment": _SHIPMENT_NUMBER, "text": _TEXT}),
    OrderEventKind.REQUEST_RETURN: ({"lines": _LINES}, {"reason": validation.text(1, 500)}),  # the reason is optional
    OrderEventKind.WITHDRAW: ({}, {"acknowledged": validation.boolean, "lines": _LINES, "remaining": _REMAINING}),
    OrderEventKind.RECEIVE_RETURN: (
        {"lines": _LINES},
        {"keep_shipping": validation.boolean, "restock": validation.boolean, "text": _TEXT},
    ),
    OrderEventKind.INVOICE: (
        {"number": _SHORT_TEXT, "issued_ms": _MS},
        # With `lines` this is a partial invoice, which includes shipping only if `includes_shipping` is set.
        {
            "account": _ACCOUNT,
            # The event is this order's part of an invoice for several orders.
            "collective": _map_schema({"total_minor": _MINOR}, {"document": validation.binary(32)}),
            "includes_shipping": validation.boolean,
            "booked_ms": _MS,  # when the sale took place, if its document is issued late
            "receipt": validation.boolean,  # a simplified invoice, which names no buyer
            "due_ms": _MS,
            "lines": _LINES,
            "seller": INVOICE_ISSUER,
            # States the tax of lines that were quoted without any.
            "taxes": validation.array(_map_schema({"line": _LINE}, _TAX_FIELDS), 1, MAX_ORDER_LINES),
            "text": _TEXT,
        },
    ),
    OrderEventKind.CREDIT_NOTE: (
        {"invoice": _SHORT_TEXT, "number": _SHORT_TEXT, "issued_ms": _MS},
        {
            "booked_ms": _MS,
            "includes_shipping": validation.boolean,
            "lines": _LINES,
            "seller": INVOICE_ISSUER,
            "text": _TEXT,
        },
    ),
    OrderEventKind.REPORT_PAYMENT: (
        {"amount_minor": _AMOUNT_DELTA},
        {
            "credited_minor": _AMOUNT_DELTA,
            "debited_minor": _AMOUNT_DELTA,
            "method": _SHORT_TEXT,
            "paid_ms": _MS,
            "payment_id": _PAYMENT_ID,
        },
    ),
    OrderEventKind.CONFIRM_PAYMENT: ({"amount_minor": _AMOUNT_DELTA}, _PAYMENT_FIELDS),
    OrderEventKind.REFUND: ({"amount_minor": _AMOUNT_DELTA}, _PAYMENT_FIELDS),
    OrderEventKind.REQUEST_PAYMENT_LINK: ({}, {}),
    OrderEventKind.UPDATE_PICKUPS: ({"pickups": validation.array(_PICKUP, 1, MAX_ROUTE_STOPS)}, {}),
    OrderEventKind.PAYMENT_LINK: (
        {"amount_minor": _MINOR, "payment_id": _PAYMENT_ID, "until_ms": _MS, "url": _URL},
        {},
    ),
    OrderEventKind.CONFIRM_FUNDS: ({}, {}),
    OrderEventKind.PAYMENT_RECEIPT: (
        {"paid_ms": _MS, "total_minor": _MINOR},
        {"transactions": validation.array(_TRANSACTION, 0, MAX_RECEIPT_TRANSACTIONS)},
    ),
    OrderEventKind.CONFIRM_REMITTANCE: (_REMITTANCE_FIELDS, {}),
    OrderEventKind.CONFIRM_REPAYMENT: (_REMITTANCE_FIELDS, {}),
    OrderEventKind.PAYMENT_REMINDER: ({}, {"text": _TEXT}),
    OrderEventKind.DISPUTE: ({"text": _TEXT}, {}),
    OrderEventKind.CLOSE_DISPUTE: ({}, {"text": _TEXT}),
    OrderEventKind.COMPLETE: ({}, {}),
    OrderEventKind.CORRECT_CUSTOMER: ({}, {}),
    OrderEventKind.COMMENT: ({"text": _TEXT}, {}),
}

_POSTAL_ADDRESS = _map_schema(
    {},
    {
        "city": validation.text(1, 100),
        "country": _COUNTRY,
        "name": validation.text(1, MAX_NAME_BYTES),
        "postcode": validation.text(1, 16),
        "region": validation.text(1, 3),
        "street": validation.text(1, 500, multiline=True),
    },
)
PRIVATE_FIELDS: dict[str, validation.FieldValidator] = {
    "billing_address": _POSTAL_ADDRESS,
    "email": validation.text(3, 254),
    "name": validation.text(1, MAX_NAME_BYTES),
    "peppol": _PEPPOL,
    "phone": validation.text(1, 40),
    "shipping_address": _POSTAL_ADDRESS,
    "vat_id": _VAT_ID,
}
"""Customer data in the erasable private part of a message. All fields are optional."""
DETACHED_TEXT = "…"
"""Stands in an event's `text` or `reason` for a text that is in the private part, so that it can be erased."""


def parse_event_kind(body: Mapping[str, Any]) -> OrderEventKind:
    """Validate an event body and return its kind.

    Raises ProtocolError (unknown_event, wrong_shape, out_of_range).
    """
    name = body.get("event")
    if not isinstance(name, str) or name not in EVENT_SCHEMAS:  # a list would be unhashable
        raise ProtocolError(RejectionReason.UNKNOWN_EVENT, "unknown order event")
    kind = OrderEventKind(name)
    required, optional = EVENT_SCHEMAS[kind]
    validation.check_fields(dict(body), required, optional, allow_extra=True)
    return kind


def validate_private_fields(private: Mapping[str, Any]) -> None:
    """Validate customer data. Raises ProtocolError (wrong_shape, out_of_range)."""
    validation.check_fields(dict(private), {}, PRIVATE_FIELDS, allow_extra=True)
