"""Parse the admin order forms into order event data.

Each form submits explicit quantities for the order lines that it showed. Items added to the order in the meantime are
therefore never shipped, returned or canceled by accident.
"""

from __future__ import annotations

from aiohttp import web

from coopnode.common import money
from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_date_ms
from coopnode.common.money import parse_price_input
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.web.admin.auth import AdminAuth, Form

QUANTITY_PREFIX = "quantity"
"""Followed by the line number, names the quantity field of an order line."""
TEXT_FIELDS = (
    "text",
    "reason",
    "carrier",
    "tracking_number",
    "location",
    "method",
    "status",
    "amendment",
    "delivery_date",
)
NUMBER_FIELDS = ("shipment", "shipping_method", "payment_method")


def require_read_access(admin: AdminAuth, request: web.Request, side: str) -> None:
    """End the request with 403 if the orders on *side* are purchases and the user may read only sales."""
    if side == OrderSide.BUYER:
        admin.require(request, Permission.PURCHASING_READ)


def parse_event_data(form: Form) -> Json:
    """Parse an admin order form into the data of an order event. Raises InvalidInputError."""
    data: Json = {name: text for name in TEXT_FIELDS if (text := form.get(name, "").replace("\r\n", "\n").strip())}
    data |= {name: _parse_int(form[name]) for name in NUMBER_FIELDS if form.get(name)}
    if form.get("amount", "").strip():
        data["amount_minor"] = parse_price_input(form["amount"], form.get("currency", ""), "amount", is_signed=True)
    if form.get("paid_on"):
        data["paid_ms"] = parse_date_ms(form["paid_on"])
    if "restock" in form:
        data["restock"] = form["restock"] == "yes"
    if form.get("foreign_currency"):
        data["currency"] = form.get("currency", "")
    rows = [
        (_parse_int(name.removeprefix(QUANTITY_PREFIX)), money.parse_quantity_input(text.strip() or "0"))
        for name, text in form.items()
        if name.startswith(QUANTITY_PREFIX)
    ]
    if rows:
        data["lines"] = [[line, encode_decimal(quantity)] for line, quantity in rows if quantity]
        if not data["lines"]:
            raise InvalidInputError("Select at least one item.")
    return data


def _parse_int(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= 9):
        raise InvalidInputError("Enter the quantity as a whole number.")
    return int(text)
