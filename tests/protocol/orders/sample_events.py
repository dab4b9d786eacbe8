"""The required fields of every order event."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.orders.events import OrderEventKind

LINES = [[0, 2]]
LINE = {"sku": "flour", "title": "Flour", "quantity": 6, "unit_price_minor": 250}
JOINT_PAYMENT = {"subject": bytes(16), "currency": "EUR", "in_advance": True, "method": "card", "order_count": 2}
COLLECTED = {"name": "joint:card", "kind": "transfer", "collected": True}
REQUIRED_FIELDS: dict[OrderEventKind, dict[str, Any]] = {
    OrderEventKind.REQUEST_QUOTE: {"items": [["flour", 6]]},
    OrderEventKind.PLACE_ORDER: {"quote": bytes(32), "shipping_method": 0, "total_minor": 1_500},
    OrderEventKind.RECEIVE: {},
    OrderEventKind.REQUEST_RETURN: {"lines": LINES},
    OrderEventKind.WITHDRAW: {},
    OrderEventKind.DISPUTE: {"text": "It is wet."},
    OrderEventKind.CLOSE_DISPUTE: {},
    OrderEventKind.REPORT_PAYMENT: {"amount_minor": 1},
    OrderEventKind.QUOTE: {
        "currency": "EUR",
        "lines": [LINE],
        "shipping_methods": [{"name": "pick-up", "kind": "pickup", "fee_minor": 0}],
        "until_ms": 1,
    },
    OrderEventKind.ACCEPT: {"number": "1"},
    OrderEventKind.AMEND: {"total_minor": 1_500},
    OrderEventKind.ACCEPT_AMENDMENT: {"amendment": bytes(32)},
    OrderEventKind.REJECT_AMENDMENT: {"amendment": bytes(32)},
    OrderEventKind.REJECT: {"reason": "Sold out"},
    OrderEventKind.SHIPMENT: {"shipment": 1, "status": "shipped"},
    OrderEventKind.RECEIVE_RETURN: {"lines": LINES},
    OrderEventKind.INVOICE: {"number": "R1", "issued_ms": 1},
    OrderEventKind.CREDIT_NOTE: {"number": "G1", "invoice": "R1", "issued_ms": 1},
    OrderEventKind.REFUND: {"amount_minor": 1},
    OrderEventKind.CONFIRM_PAYMENT: {"amount_minor": 1},
    OrderEventKind.CONFIRM_FUNDS: {},
    OrderEventKind.PAYMENT_RECEIPT: {"paid_ms": 1, "total_minor": 1},
    OrderEventKind.CONFIRM_REMITTANCE: {"amount_minor": 1, "paid_ms": 1},
    OrderEventKind.CONFIRM_REPAYMENT: {"amount_minor": 1, "paid_ms": 1},
    OrderEventKind.REQUEST_PAYMENT_LINK: {},
    OrderEventKind.UPDATE_PICKUPS: {"pickups": [{"member": bytes(20), "number": "7", "status": "ready"}]},
    OrderEventKind.PAYMENT_LINK: {"amount_minor": 1, "payment_id": "cs_1", "until_ms": 1, "url": "https://pay.example"},
    OrderEventKind.PAYMENT_REMINDER: {},
    OrderEventKind.CORRECT_CUSTOMER: {},
    OrderEventKind.COMPLETE: {},
    OrderEventKind.CANCEL: {},
    OrderEventKind.COMMENT: {"text": "Good morning"},
}
"""Example values for the required fields of each event."""
