"""Order event schemas, checked against the reference implementation and the specification."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.orders import events
from coopnode.protocol.orders.events import EVENT_SCHEMAS, OrderEventKind
from tests.conformance import spec
from tests.conformance.reference import RejectionError, orders
from tests.protocol.builders import raises_rejection
from tests.protocol.orders.sample_events import JOINT_PAYMENT, LINE, LINES, REQUIRED_FIELDS

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("event", OrderEventKind)
def test_event_requires_its_fields_and_allows_unknown_ones(event: OrderEventKind) -> None:
    body = {"event": event.value, **REQUIRED_FIELDS[event]}
    assert events.parse_event_kind(body) is event
    assert events.parse_event_kind({**body, "later": "more"}) is event
    assert set(REQUIRED_FIELDS[event]) == set(EVENT_SCHEMAS[event][0])
    for name in REQUIRED_FIELDS[event]:
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            events.parse_event_kind({key: value for key, value in body.items() if key != name})
    for name in {**EVENT_SCHEMAS[event][0], **EVENT_SCHEMAS[event][1]}:
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            events.parse_event_kind({**body, name: 0.5})


@pytest.mark.parametrize("event", ["poem", "", None, 1, ["request_quote"], {}, "ASK"])
def test_unknown_event_kind_is_rejected(event: Any) -> None:
    with raises_rejection(RejectionReason.UNKNOWN_EVENT):
        events.parse_event_kind({"event": event})
    with raises_rejection(RejectionReason.UNKNOWN_EVENT):
        events.parse_event_kind({})


def test_error_names_path_of_invalid_nested_field() -> None:
    quote = {"event": "quote", **REQUIRED_FIELDS[OrderEventKind.QUOTE], "lines": [{**LINE, "quantity": 0}]}
    with pytest.raises(ProtocolError, match="'lines': 'quantity'"):
        events.parse_event_kind(quote)


SELLER_DETAILS = {
    "name": "Mill",
    "address": "Mill Lane 3",
    "city": "Lucerne",
    "country": "CH",
    "email": "mill@example.org",
    "exemption_reason": "Small firm",
    "exemption_code": "VATEX-EU-132",
    "peppol": "9930:DE136695976",
    "phone": "041",
    "postcode": "6000",
    "registration": "HRB 1",
    "tax_number": "12/345",
    "vat_id": "CHE1",
}
OPTIONAL_FIELDS: dict[OrderEventKind, dict[str, Any]] = {
    OrderEventKind.REQUEST_QUOTE: {
        "company": {"key": bytes(32), "signature": bytes(64)},
        "purchase_order_number": "B-1",
        "requires_shipping": True,
        "country": "CH",
        "delivery_date": "2027-03-02",
        "for_group_buy": "pool-1",
        "discount_key": bytes(32),
        "email_by_seller": True,
        "emails_buyer": True,
        "entered_by_seller": True,
        "trade_account": bytes(32),
        "legal": [["terms", "de", bytes(32)]],
        "guest": True,
        "joint_payment": JOINT_PAYMENT | {"due_days": 7},
        "named_taxes": True,
        "exemption": ["CA-BC", "PST", "R-1"],
        "taxable": True,
        "language": "de",
        "place": {"lat_e7": 1, "lon_e7": 1},
        "group_buy": "pool-1",
        "max_prices": [250],
        "tolerances_bp": [1_000],
        "offer": bytes(16),
        "rfq": {"title": "Spring", "descriptions": ["200 kg rye"], "until_ms": 1},
        "postcode": "6000",
        "region": "LU",
        "stops": [[bytes(20), 1]],
        "text": "Hello",
        "vat_id": "DE136695976",
        "referrer": {"member": bytes(20), "storefront": "corner"},
        "return_url": "https://shop.example/order/return",
    },
    OrderEventKind.QUOTE: {
        "emails_payment_details": True,
        "lacks_tax": True,
        "discount_code": "SPRING",
        "fixed_discount": True,
        "lines": [
            {
                **LINE,
                "commission_bp": 500,
                "gtin": "40123455",
                "list_price_minor": 300,
                "pack_milli": 1_000,
                "tax_bp": 700,
                "tax_included": True,
                "unit": "KGM",
                "weight_g": 1_000,
                "tier_quantity": 6,
                "discounts": ["Members"],
            }
        ],
        "shipping_methods": [
            {
                "name": "van",
                "kind": "hub",
                "fee_minor": 1,
                "days": [0, 1],
                "tax_bp": 1,
                "text": "By van",
                "location": "Quay",
            }
        ],
        "commission": {"member": bytes(20), "storefront": "corner"},
        "delivery_dates": [[0, ["2027-03-02"], "14:00-18:00"]],
        "export": True,
        "fee_bp": 150,
        "fee_payer": bytes(20),
        "legal": [["terms", "de", bytes(32)]],
        "reserved_until_ms": 1,
        "offer": bytes(16),
        "rfq_lines": [["rye", 0]],
        "unavailable": [["salt", "sold_out"]],
        "on_statement": True,
        "accepts_remaining": True,
        "binding_receipt": True,
        "block": 7,
        "payment_methods": [
            {
                "name": "30 days",
                "kind": "invoice",
                "account": {"name": "Mill", "iban": "DE02120300000000202051"},
                "collected": True,
                "due_days": 30,
                "text": "Thank you",
                "url": "https://pay.example",
            }
        ],
        "payment_reference": "RF18539007547034",
        "text": "Hello",
        "tax_country": "FR",
        "tax_exemption": "K",
    },
    OrderEventKind.PLACE_ORDER: {
        "collector": bytes(20),
        "payment_method": 0,
        "purchase_order_number": "B-1",
        "delivery_date": "2027-03-02",
        "text": "Hello",
    },
    OrderEventKind.ACCEPT: {"lines": LINES, "text": "Hello"},
    OrderEventKind.CANCEL: {"lines": LINES, "reason": "Late", "remaining": [[0, 0]], "restock": False},
    OrderEventKind.SHIPMENT: {
        "eta_ms": 1,
        "shipped_ms": 1,
        "carrier": "Post",
        "lines": LINES,
        "text": "Hello",
        "tracking_number": "123",
        "location": "Quay 1",
    },
    OrderEventKind.RECEIVE: {"lines": LINES, "shipment": 1, "text": "Hello"},
    OrderEventKind.REQUEST_RETURN: {"reason": "Wet"},
    OrderEventKind.WITHDRAW: {"acknowledged": True, "lines": LINES, "remaining": [[0, 0]]},
    OrderEventKind.RECEIVE_RETURN: {"keep_shipping": True, "restock": False, "text": "Hello"},
    OrderEventKind.AMEND: {
        "additions": [LINE],
        "changes": [
            {
                "line": 0,
                "price": {"unit_price_minor": 1, "allowance_minor": 1, "allowance_reason": "Wet", "markdown_minor": 1},
                "quantity": 0,
                "tax": {"tax_bp": 0, "tax_included": False},
            }
        ],
        "reason": "Wet",
        "shipping": {"fee_minor": 1, "tax_included": False},
    },
    OrderEventKind.REJECT_AMENDMENT: {"text": "Hello"},
    OrderEventKind.INVOICE: {
        "account": {"name": "Mill", "iban": "DE02120300000000202051", "bic": "BYLADEM1001", "reference": "R1"},
        "includes_shipping": True,
        "booked_ms": 5,
        "collective": {"total_minor": 1, "document": bytes(32)},
        "taxes": [{"line": 0, "tax_bp": "887.5", "tax_category": "E", "exemption_reason": "Medical care"}],
        "receipt": True,
        "due_ms": 1,
        "lines": LINES,
        "seller": SELLER_DETAILS,
        "text": "Hello",
    },
    OrderEventKind.CREDIT_NOTE: {
        "includes_shipping": True,
        "booked_ms": 5,
        "lines": LINES,
        "seller": SELLER_DETAILS,
        "text": "Hello",
    },
    OrderEventKind.CLOSE_DISPUTE: {"text": "Hello"},
    OrderEventKind.PAYMENT_REMINDER: {"text": "Hello"},
    OrderEventKind.PAYMENT_RECEIPT: {"transactions": [[1, 1, "cash", "tx1"]]},
    OrderEventKind.CORRECT_CUSTOMER: {},
    OrderEventKind.REPORT_PAYMENT: {
        "method": "cash",
        "paid_ms": 1,
        "payment_id": "b",
        "debited_minor": 1,
        "credited_minor": 1,
    },
    **{
        event: {"method": "cash", "currency": "CHF", "paid_ms": 1, "payment_id": "tx1"}
        for event in (OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
    },
}
"""Example values for the optional fields of each event."""
LENGTH_LIMITS = [1, 2, 3, 4, 6, 8, 11, 14, 15, 16, 20, 34, 35, 40, 60, 64, 70, 100, 120, 140, 200, 254, 500, 8_000]
EDGE_VALUES: list[Any] = [
    *("a" * length for length in (25, 26, 256, 2_000, 2_001)),
    *(number + delta for number in (0, 1, 31, 365, 999, 10_000, 10**9, 10**15, 2**53) for delta in (-1, 0, 1)),
    *("a" * (length + delta) for length in LENGTH_LIMITS for delta in (-1, 0, 1)),
    *("EUR", "eur", "AE", "a\nb", "a\x7fb", "ship", "ready"),
    *(None, True, 0.5, bytes(19), bytes(20), bytes(32), [], {}, [[]], [[0, 1]] * 1_000, [[0, 1]] * 1_001),
]


def mutations(value: Any) -> Iterator[Any]:
    """Yield variants of *value*, each with one element removed or replaced by an edge value."""
    yield from EDGE_VALUES
    if type(value) is dict:
        for name, child in value.items():
            yield {other: item for other, item in value.items() if other != name}
            yield from ({**value, name: mutated} for mutated in mutations(child))
    elif type(value) is list:
        for index, child in enumerate(value):
            yield from ([*value[:index], mutated, *value[index + 1 :]] for mutated in mutations(child))


@pytest.mark.parametrize("event", OrderEventKind)
@pytest.mark.batch
def test_validation_matches_reference_for_every_field_mutation(event: OrderEventKind) -> None:
    all_fields = {**REQUIRED_FIELDS[event], **OPTIONAL_FIELDS.get(event, {})}
    assert set(all_fields) == {*EVENT_SCHEMAS[event][0], *EVENT_SCHEMAS[event][1]}
    assert events.parse_event_kind({"event": event.value, **all_fields}) is event
    for mutated in mutations(all_fields):
        if type(mutated) is not dict:
            continue  # an event body is always a map
        body = {**mutated, "event": event.value}
        try:
            actual: str | None = events.parse_event_kind(body) and None
        except ProtocolError as error:
            actual = error.reason.value
        try:
            expected: str | None = orders.validate_event(body) and None
        except RejectionError as rejection:
            expected = rejection.reason
        assert actual == expected, str(body)[:500]


def test_customer_details_are_all_optional() -> None:
    events.validate_private_fields({})
    events.validate_private_fields({"name": "Ada", "shipping_address": {"street": "Quay 1\nHamburg"}, "later": 1})
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        events.validate_private_fields({"name": ""})


def test_spec_lists_every_event_and_field() -> None:
    documented = spec.read_core_fields("Events")
    name = ""
    for first_cell, field_cell, *_ in spec.read_table("orders.md", "Events"):
        name = first_cell or name
        fields = documented.setdefault(name, {})
        if field := field_cell.strip("` *"):
            assert field not in fields, f"{name} defines {field} twice"
            fields[field] = field_cell.endswith("*")
    implemented = {
        event.value: {**dict.fromkeys(required, False), **dict.fromkeys(optional, True)}
        for event, (required, optional) in EVENT_SCHEMAS.items()
    }
    assert documented == implemented
