"""Delivery and pickup days on orders: offer them in quotes, choose one, and book and release places.

The published schedule only serves display. The seller's node decides, by its own clock and in the transaction that
handles the order, so of two orders for the last place the second gets a new quote. An order that was sent in time but
has no place by the cut-off keeps its day until staff decide, since only the buyer's node vouches for the time.
"""

from __future__ import annotations

import dataclasses
import hashlib
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from datetime import date

import msgspec
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import format_day
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import QuoteBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.buyers.guests import limits
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.payments.status import is_entered_by_seller, iter_events
from coopnode.shop.shipping.order_days import get_delivery_day, get_moved_day, get_quoted_days
from coopnode.shop.shipping.schedules import MAX_CLOSED_PERIODS, MAX_QUOTED_DAYS, DeliverySchedule
from coopnode.shop.shipping.schemas import DeliveryDaysSchema
from coopnode.shop.shipping.tables import DeliveryBookingTable

DELIVERY_DAYS_KIND = "delivery_days"
_WITHOUT_PLACE = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.REJECTED, OrderStatus.CANCELED)


def load_schedules(terms: SellerTerms) -> dict[str, DeliverySchedule]:
    """Like `load_published_schedules`, but closed during the seller's holidays."""
    published = load_published_schedules(terms)
    periods = [(holiday.first_day, holiday.last_day) for holiday in terms.remaining_holidays]
    return {name: replace(schedule, closed=(*schedule.closed, *periods)) for name, schedule in published.items()}


def load_published_schedules(terms: SellerTerms) -> dict[str, DeliverySchedule]:
    """Return a seller's valid schedules by the name of their shipping method."""
    schedules = {}
    for record in terms.list_policies(DELIVERY_DAYS_KIND):
        with suppress(KeyError, msgspec.ValidationError):
            schedules[record["name"]] = msgspec.convert(record["schedule"], DeliverySchedule)
    return schedules


def list_offered_days(terms: SellerTerms, not_before: str = "") -> dict[str, DeliveryDaysSchema]:
    """Return the days that a seller has published as available, by shipping method."""
    offered = {}
    for name, schedule in load_schedules(terms).items():
        days = [day for day in schedule.list_open_days(terms.now_ms) if str(day) >= not_before]
        offered[name] = DeliveryDaysSchema(
            dates=tuple(map(str, days)),
            hours=schedule.hours,
            cutoff_ms=schedule.get_cutoff_ms(days[0]) if days else None,
            time_zone=schedule.time_zone,
        )
    return offered


# Reading an order


def get_wanted_day(order: OrderState) -> str:
    """Return the day that the buyer last asked for, in a request or by ordering, or ""."""
    events = iter_events(order, OrderEventKind.REQUEST_QUOTE, OrderEventKind.PLACE_ORDER)
    days = [event.body["delivery_date"] for event in events if "delivery_date" in event.body]
    return str(days[-1]) if days else ""


# The buyer


def drop_closed_days(tx: Transaction, context: NodeContext, order: OrderState) -> OrderState:
    """Return the order without those days of its open quote that have closed since it was made.

    A day that was quoted after its cut-off stays until it is over, as do the days that a person has offered.
    """
    is_manual = is_entered_by_seller(order) or not {"offer", "rfq"}.isdisjoint(order.request or {})
    if order.status is not OrderStatus.QUOTED or is_manual or not order.quote or "delivery_dates" not in order.quote:
        return order
    terms = SellerTerms(tx, context, get_party_member_id(order.seller))
    schedules = load_published_schedules(terms)
    *_, quoted = iter_events(order, OrderEventKind.QUOTE)

    def is_open(text: str, schedule: DeliverySchedule | None) -> bool:
        try:
            day = date.fromisoformat(text)
        except ValueError:
            return False
        if schedule is None:
            return True
        has_closed = day < schedule.get_today(terms.now_ms)
        return not (has_closed or quoted.message.sent_at_ms < schedule.get_cutoff_ms(day) <= terms.now_ms)

    names = dict(enumerate(method["name"] for method in order.quote["shipping_methods"]))
    rows = [
        [index, [day for day in days if is_open(day, schedules.get(names.get(index, "")))], hours]
        for index, days, hours in order.quote["delivery_dates"]
    ]
    return dataclasses.replace(order, quote=order.quote | {"delivery_dates": rows})


def choose_date(order: OrderState, method_index: int, chosen: str = "") -> str:
    """Return the day to order for: *chosen*, else the wanted one, else the earliest; "" if the method has no days.

    Raises InvalidInputError if the quote does not offer that day.
    """
    days = get_quoted_days(order.quote, method_index)
    if days is None:
        return ""
    if not days.dates:
        raise InvalidInputError("No day is available for this delivery method. Choose another method.")
    day = chosen or get_wanted_day(order) or days.dates[0]
    if day not in days.dates:
        raise InvalidInputError(
            "{day} is not available for this delivery method. Choose another day, such as {next}.",
            day=format_day(day),
            next=format_day(days.dates[0]),
        )
    return day


# The seller


def build_quote_fields(
    tx: Transaction, terms: SellerTerms, order: OrderState, methods: Sequence[Mapping[str, object]]
) -> QuoteBody:
    """Return the `delivery_dates` field for a quote's shipping methods, or {} if the order needs no day.

    An order that staff enter has a day only if they name one, which they may do after its cut-off.
    """
    if is_entered_by_seller(order) and "delivery_date" not in (order.request or {}):
        return {}
    schedules = _load_current_schedules(tx, terms)
    rows = [
        [index, list(map(str, _list_days(schedule, order, terms.now_ms))), schedule.hours]
        for index, method in enumerate(methods)
        if (schedule := schedules.get(str(method["name"]))) is not None
    ]
    return {"delivery_dates": rows} if rows else {}


def _list_days(schedule: DeliverySchedule, order: OrderState, now_ms: int) -> list[date]:
    """Return the days that an order can have now: the open ones, and its own if only its delivery was late."""
    free_days = schedule.list_open_days(now_ms, ignore_cutoff=True)
    if is_entered_by_seller(order):
        return free_days
    own_day = get_wanted_day(order)
    late = [day for day in free_days if str(day) == own_day and _was_sent_before(order, schedule.get_cutoff_ms(day))]
    return sorted({*late, *schedule.list_open_days(now_ms)})[:MAX_QUOTED_DAYS]


def _was_sent_before(order: OrderState, cutoff_ms: int) -> bool:
    """Return whether the buyer ordered before a cut-off, or would have if the seller had quoted in time."""
    kinds = (OrderEventKind.REQUEST_QUOTE, OrderEventKind.QUOTE, OrderEventKind.PLACE_ORDER)
    in_time = [event.kind for event in iter_events(order, *kinds) if event.message.sent_at_ms < cutoff_ms]
    if "stops" in (order.request or {}):  # A combined delivery is placed only once all its sellers have answered.
        return bool(in_time)
    return bool(in_time) and in_time[-1] is not OrderEventKind.QUOTE


def is_past_cutoff(terms: SellerTerms, order: OrderState) -> bool:
    """Return whether orders have closed for the day of an order that a buyer has placed."""
    booking = get_booking(order)
    if booking is None or is_entered_by_seller(order) or (schedule := load_schedules(terms).get(booking[0])) is None:
        return False
    return terms.now_ms >= schedule.get_cutoff_ms(date.fromisoformat(booking[1]))


def is_booked(tx: Transaction, thread_id: bytes, order: OrderState) -> bool:
    """Return whether an order holds a place on its day."""
    booking = get_booking(order)
    return booking is not None and tx.table(DeliveryBookingTable).get(thread_id) == booking


def find_default_day(tx: Transaction, terms: SellerTerms, method: str) -> str:
    """Return a method's earliest open day, or "" if it has no fixed days.

    If none is open, return today, so that the order is refused instead of being left without a day.
    """
    if (schedule := _load_current_schedules(tx, terms).get(method)) is None:
        return ""
    return str(min(schedule.list_open_days(terms.now_ms), default=schedule.get_today(terms.now_ms)))


def has_place(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, *, by_staff: bool = False
) -> bool:
    """Return whether a placed order needs no day, has its place, or could get it now.

    Staff may give it one after the cut-off, which is when they pack, or by moving it to any day.
    """
    if get_moved_day(order) or get_quoted_days(order.quote, (order.placement or {})["shipping_method"]) is None:
        return True
    booking = get_booking(order)
    if booking is None or is_booked(tx, thread_id, order):
        return booking is not None
    terms = SellerTerms(tx, context, context.member_id)
    schedule = _load_current_schedules(tx, terms).get(booking[0])
    if schedule is None:
        return True
    day = date.fromisoformat(booking[1])
    if by_staff or is_entered_by_seller(order):
        return day >= schedule.get_today(terms.now_ms) and not schedule.is_closed(day) and day not in schedule.full
    return day in _list_days(schedule, order, terms.now_ms)


def is_within_limit(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> bool:
    """Return whether one more unsecured order may take a place on its day.

    Where the share is less than one place, a day's first order gets it, within the share of all offered days together.
    """
    booking = get_booking(order)
    if booking is None or is_booked(tx, thread_id, order):
        return True
    method, day = booking
    terms = SellerTerms(tx, context, context.member_id)
    schedule = load_schedules(terms).get(method)
    percent = limits.get_share_percent(tx, thread_id)
    if schedule is None or not schedule.capacity:
        return True
    days = replace(schedule, full=()).list_open_days(terms.now_ms)
    counts = tx.table(DeliveryBookingTable).count_by_day(method, str(min(days, default=day)), only_unsecured=True)
    if places := schedule.capacity * percent // 100:
        return counts.get(day, 0) < places
    return day not in counts and 100 * sum(counts.values()) < percent * schedule.capacity * len(days)


def take_place(tx: Transaction, thread_id: bytes, order: OrderState) -> None:
    """Book an order's day, if it has one. For an order that is not yet accepted, call `has_place` first."""
    if (booking := get_booking(order)) is not None:
        tx.table(DeliveryBookingTable).save(thread_id, *booking, is_unsecured=limits.is_unsecured(tx, thread_id, order))


def sync_booking(tx: Transaction, thread_id: bytes, order: OrderState, status: OrderStatus) -> None:
    """Release the place of a sale that has ended, and book that of an accepted one, which a restore may have lost."""
    if status in _WITHOUT_PLACE:
        tx.table(DeliveryBookingTable).delete(thread_id)
    elif order.number:
        take_place(tx, thread_id, order)


def publish_full_days(tx: Transaction, context: NodeContext, order: OrderState) -> None:
    """After a change to an order with fixed days, publish which days are fully booked."""
    if "delivery_dates" in (order.quote or {}):
        terms = SellerTerms(tx, context, context.member_id)
        published = load_published_schedules(terms)
        for name, schedule in _load_current_schedules(tx, terms).items():
            if schedule.full != published[name].full:
                publish_schedule(tx, context, name, published[name])


def publish_schedule(tx: Transaction, context: NodeContext, method: str, schedule: DeliverySchedule | None) -> None:
    """Publish a shipping method's schedule with its currently full days, or remove it. Raises InvalidInputError."""
    record = None
    if schedule is not None:
        body = msgspec.json.decode(msgspec.json.encode(_mark_full_days(tx, method, schedule, context.env.now_ms())))
        record = {"kind": DELIVERY_DAYS_KIND, "name": method, "schedule": body}
    key = b"delivery-days/" + hashlib.sha256(method.encode()).hexdigest()[:16].encode()
    own_records.publish_records(tx, context, [(POLICY, key, record)])


def close_days(tx: Transaction, context: NodeContext, bookings: Collection[tuple[str, str]]) -> None:
    """Take no more orders for (method, day) pairs. Raises InvalidInputError if a method has too many closed days."""
    terms = SellerTerms(tx, context, context.member_id)
    for method, schedule in load_published_schedules(terms).items():
        today = schedule.get_today(terms.now_ms)
        days = sorted(date.fromisoformat(day) for name, day in bookings if name == method)
        if added := [(day, day) for day in days if day >= today and not schedule.is_closed(day)]:
            closed = (*((first, last) for first, last in schedule.closed if last >= today), *added)
            if len(closed) > MAX_CLOSED_PERIODS:
                raise InvalidInputError("Enter at most {limit} closed dates or periods.", limit=MAX_CLOSED_PERIODS)
            publish_schedule(tx, context, method, replace(schedule, closed=closed))


def _load_current_schedules(tx: Transaction, terms: SellerTerms) -> dict[str, DeliverySchedule]:
    return {name: _mark_full_days(tx, name, schedule, terms.now_ms) for name, schedule in load_schedules(terms).items()}


def _mark_full_days(tx: Transaction, method: str, schedule: DeliverySchedule, now_ms: int) -> DeliverySchedule:
    counts = tx.table(DeliveryBookingTable).count_by_day(method, str(schedule.get_today(now_ms)))
    full = (day for day, count in counts.items() if schedule.capacity and count >= schedule.capacity)
    return replace(schedule, full=tuple(map(date.fromisoformat, full)))


def get_booking(order: OrderState) -> tuple[str, str] | None:
    """Return an order's shipping method and day, or None if it has no day."""
    day, _hours = get_delivery_day(order)
    return (str((order.shipping_method or {})["name"]), day) if day else None
