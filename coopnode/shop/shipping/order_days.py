"""Read an order's delivery or pickup day from its events. Pure."""

from __future__ import annotations

from contextlib import suppress
from datetime import date

from coopnode.protocol.orders.bodies import QuoteBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.shipping.schemas import DeliveryDaysSchema


def get_quoted_days(quote: QuoteBody | None, method_index: int) -> DeliveryDaysSchema | None:
    """Return the days that a quote offers for a shipping method, or None if the method has no fixed days."""
    rows = (row for row in (quote or {}).get("delivery_dates", ()) if row[0] == method_index)
    return next((DeliveryDaysSchema(dates=tuple(dates), hours=hours) for _, dates, hours in rows), None)


def get_delivery_day(order: OrderState) -> tuple[str, str]:
    """Return the day as YYYY-MM-DD, as agreed or since moved, and its hours; both are empty if there is none."""
    placement = order.placement or {}
    days = get_quoted_days(order.quote, placement.get("shipping_method", -1))
    if moved := get_moved_day(order):
        return moved, days.hours if days else ""
    if days is None and "collector" in placement:  # Without fixed days, the carrier comes on the delivery day.
        return get_announced_day(order) or _parse_day((order.request or {}).get("delivery_date")), ""
    day = placement.get("delivery_date")
    return (str(day), days.hours) if days is not None and day in days.dates else ("", "")


def get_moved_day(order: OrderState) -> str:
    """Return the day to which the seller last moved an order, or ""."""
    if order.placement is None:
        return ""
    for event in reversed(order.history):
        if event.kind is OrderEventKind.PLACE_ORDER and event.reason is None:
            break
        if day := get_new_day(event):
            return day
    return ""


def get_announced_day(order: OrderState) -> str:
    """Return the combined delivery's day as the buyer has last announced it to this stop, or ""."""
    for event in reversed(order.history):
        is_notice = event.kind is OrderEventKind.COMMENT and event.side is OrderSide.BUYER and event.reason is None
        if is_notice and (day := _parse_day(event.body.get("delivery_date"))):
            return day
    return ""


def get_new_day(event: OrderEvent) -> str:
    """Return the day to which the seller moved an order with this event, or ""."""
    if event.kind is OrderEventKind.COMMENT and event.side is OrderSide.SELLER and event.reason is None:
        # Release 0.3 accepts any value here, so a bad one must not void the comment.
        return _parse_day(event.body.get("delivery_date"))
    return ""


def _parse_day(value: object) -> str:
    """Return a day that another node has sent as YYYY-MM-DD, or "" if it is malformed."""
    with suppress(ValueError):
        if date.fromisoformat(str(value)).isoformat() == value:
            return str(value)
    return ""
