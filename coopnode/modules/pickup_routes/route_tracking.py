"""Keep a consolidated delivery in step with the orders that it collects (protocol/spec/orders.md, section 6).

Only the buyer's node is a party to all of these orders, so it reports the stops to the carrier, whose node adjusts the
price and the status. These functions depend on state alone and are safe to repeat.
"""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.i18n import _, format_day
from coopnode.modules.pickup_routes import NOTHING_TO_COLLECT, STOP_DROPPED, service
from coopnode.node.catalog.unit_prices import describe_sale_unit, parse_title_amount
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import use_shop_locale
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import decode_decimal, encode_decimal
from coopnode.protocol.limits import MAX_TITLE_BYTES
from coopnode.protocol.messaging.messages import get_party_member_id, get_party_seat, is_guest_party
from coopnode.protocol.orders.bodies import EventBody, PickupReport, QuoteLine, RequestBody
from coopnode.protocol.orders.events import (
    ORDER_MESSAGE_KIND,
    OrderEventKind,
    PickupStatus,
    ShipmentStatus,
    ShippingKind,
)
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.buyers.guests import expiry
from coopnode.shop.orders import buyer_automation, loading
from coopnode.shop.orders.amendments import drafts, substitutes
from coopnode.shop.orders.automatic_texts import CARRIER_DROPPED
from coopnode.shop.orders.loading import get_pickups, list_pickup_reports
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow, OrderTable
from coopnode.shop.shipping.order_days import get_announced_day, get_delivery_day, get_quoted_days

MAX_LISTED_GOODS = 20
_ACTIVE = (OrderStatus.ORDERED, OrderStatus.ACCEPTED, OrderStatus.SHIPPED)


def is_route(tx: Transaction, thread_id: bytes) -> bool:
    """Return whether an order is a consolidated delivery."""
    first = load_thread(tx, thread_id).first_message
    return first is not None and "stops" in first.body


def order_route(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """Order a pickup route once all sellers on it have responded to their own orders.

    If some sellers dropped out, request a new quote without them. If all did, cancel the route.
    """
    authorization = mailbox.tx.table(OrderTable).get_price_limit(thread_id)
    if authorization is None or (method_index := buyer_automation.find_authorized_method(order, authorization)) is None:
        return
    if not buyer_automation.is_request_recent(order, mailbox.context.env.now_ms()):
        return
    assert order.request is not None, "a quote always follows a request"
    sibling_orders = [
        row for row in mailbox.tx.table(OrderTable).list_by_cart(authorization.cart_id) if row.thread_id != thread_id
    ]
    if any(row.status in (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED) for row in sibling_orders):
        return  # called again when the last one responds
    accepted = (row for row in sibling_orders if row.number and row.status != OrderStatus.CANCELED)
    states = (loading.reduce_thread(load_thread(mailbox.tx, row.thread_id)) for row in accepted)
    ready = {
        get_party_member_id(stop.seller)
        for stop in states
        if stop and (stop.shipping_method or {})["kind"] == ShippingKind.PICKUP  # not what the seller delivers
    }
    stops = [[member_id, grams] for member_id, grams in order.request["stops"] if member_id in ready]
    if len(stops) == len(order.request["stops"]):
        day = _choose_day(mailbox.tx, thread_id, order, method_index)
        buyer_automation.place_order(mailbox, thread_id, order, method_index, delivery_date=day)
    elif stops:
        _send(mailbox, thread_id, order, {**order.request, "stops": stops})
    else:
        _send(mailbox, thread_id, order, {"event": OrderEventKind.CANCEL.value, "reason": NOTHING_TO_COLLECT.id})


def _choose_day(tx: Transaction, thread_id: bytes, route: OrderState, method_index: int) -> str:
    """Return the first day, from the requested one, by which all goods can be picked up; "" if there are no days."""
    offered = get_quoted_days(route.quote, method_index)
    if offered is None:
        return ""
    pickup_days = (get_delivery_day(stop)[0] for stop in _load_stop_orders(tx, thread_id, route).values())
    earliest = max([(route.request or {}).get("delivery_date", ""), *pickup_days])
    return next((day for day in offered.dates if day >= earliest), offered.dates[-1])


def announce_day(mailbox: MessageBox, thread_id: bytes, route: OrderState) -> None:
    """As the buyer, tell the stops that still hold goods if the delivery is on another day than they expect."""
    day, _hours = get_delivery_day(route)
    if route.status is not OrderStatus.ACCEPTED or not day:
        return
    for stop_id, stop in _load_stop_orders(mailbox.tx, thread_id, route).items():
        if get_quoted_days(stop.quote, (stop.placement or {})["shipping_method"]) is None:
            first_day = (stop.request or {}).get("delivery_date")
        else:  # Its own day was chosen to suit the requested delivery.
            first_day = (route.request or {}).get("delivery_date", day)
        is_waiting = _get_status(stop) in (PickupStatus.PREPARING, PickupStatus.READY)
        if is_waiting and day != (get_announced_day(stop) or first_day):
            with use_shop_locale(mailbox.tx, mailbox.context):
                text = _("The combined delivery is now on {day}.", day=format_day(day))
            _send(mailbox, stop_id, stop, {"event": OrderEventKind.COMMENT.value, "text": text, "delivery_date": day})


def report_stops(mailbox: MessageBox, thread_id: bytes, route: OrderState) -> None:
    """As the buyer, tell the carrier what has changed at the stops, and cancel the delivery if none is left."""
    if route.status in (OrderStatus.REJECTED, OrderStatus.CANCELED):
        _release_stops(mailbox, thread_id, route)
    if route.status not in _ACTIVE or not (stops := _load_stop_orders(mailbox.tx, thread_id, route)):
        return
    pickups = [_describe_stop(stop) for stop in stops.values()]
    if route.status is not OrderStatus.SHIPPED and all(row["status"] == PickupStatus.CANCELED for row in pickups):
        _send(mailbox, thread_id, route, {"event": OrderEventKind.CANCEL.value, "reason": NOTHING_TO_COLLECT.id})
    elif [pickups] != list_pickup_reports(route)[-1:]:
        _send(mailbox, thread_id, route, {"event": OrderEventKind.UPDATE_PICKUPS.value, "pickups": pickups})


def _release_stops(mailbox: MessageBox, thread_id: bytes, route: OrderState) -> None:
    """Turn the orders that have lost their delivery into ordinary pickups, including those not yet placed."""
    carrier_id = get_party_member_id(route.seller)
    orders = mailbox.tx.table(OrderTable)
    for row in _list_siblings(mailbox.tx, thread_id, route):
        limit = orders.get_price_limit(row.thread_id)
        if limit is not None and limit.collector_id == carrier_id:
            orders.save_price_limit(replace(limit, collector_id=None))
    for stop_id, stop in _load_stop_orders(mailbox.tx, thread_id, route).items():
        if loading.get_carrier_id(stop) and _get_status(stop) in (PickupStatus.PREPARING, PickupStatus.READY):
            _send(mailbox, stop_id, stop, {"event": OrderEventKind.COMMENT.value, "text": CARRIER_DROPPED})


def build_carrier_event(tx: Transaction, context: NodeContext, route: OrderState) -> EventBody | None:
    """Return the carrier's next automatic event: a lower price, the departure, or the completion of the delivery."""
    pickups = get_pickups(route)
    remaining = [row for row in pickups if row["status"] != PickupStatus.CANCELED]
    if not remaining or route.status not in (OrderStatus.ACCEPTED, OrderStatus.SHIPPED, OrderStatus.RECEIVED):
        return None
    if route.status is OrderStatus.ACCEPTED and len(remaining) < len(pickups):
        price_minor = _compute_reduced_price(tx, context, route, {row["member"] for row in remaining})
        if price_minor < decode_decimal(route.lines[0].quoted["unit_price_minor"]) and not _has_discount(route):
            return drafts.build_event(
                route, drafts.set_prices(route, {0: {"unit_price_minor": price_minor}}), STOP_DROPPED.id
            )
    statuses = {row["status"] for row in remaining}
    if route.status is OrderStatus.ACCEPTED and statuses <= {PickupStatus.COLLECTED, PickupStatus.RECEIVED}:
        number = len(route.shipments) + 1
        return {"event": OrderEventKind.SHIPMENT.value, "shipment": number, "status": ShipmentStatus.SHIPPED.value}
    is_delivered = route.status is OrderStatus.RECEIVED or statuses == {PickupStatus.RECEIVED}
    return {"event": OrderEventKind.COMPLETE.value} if is_delivered else None


def _has_discount(route: OrderState) -> bool:
    """Return whether the carrier has adjusted the price by hand, which an automatic change would undo."""
    return "allowance_minor" in route.lines[0].quoted


def _compute_reduced_price(tx: Transaction, context: NodeContext, route: OrderState, members: set[bytes]) -> int:
    """Return the agreed price less what the dropped stops cost, or its share by stops if the route is not offered."""
    request = route.request or {}
    quote = route.quote or {}
    agreed_minor = int(decode_decimal(quote["lines"][0]["unit_price_minor"]))
    stops = [stop for stop in request["stops"] if stop[0] in members]
    before, after = (
        service.quote_pickup_route(tx, context, {**request, "stops": rows}).lines
        for rows in (request["stops"], stops or request["stops"])
    )
    if not before or not after:
        return agreed_minor * len(stops) // len(request["stops"])
    return max(0, agreed_minor - int(before[0]["unit_price_minor"]) + int(after[0]["unit_price_minor"]))


def _list_siblings(tx: Transaction, thread_id: bytes, route: OrderState) -> list[OrderRow]:
    row = tx.table(OrderTable).get(thread_id, GUEST_SIDE if is_guest_party(route.buyer) else "buyer")
    return tx.table(OrderTable).list_by_cart(row.cart_id) if row and row.cart_id else []


def _load_stop_orders(tx: Transaction, thread_id: bytes, route: OrderState) -> dict[bytes, OrderState]:
    """Return the accepted orders of the same checkout that the carrier collects, by ID, in visiting order."""
    siblings = _list_siblings(tx, thread_id, route)
    stops = {}
    for member_id, _grams in (route.request or {})["stops"]:
        for sibling in siblings:
            if sibling.member_id == member_id and sibling.number:
                order = loading.reduce_thread(load_thread(tx, sibling.thread_id))
                if order and (order.placement or {}).get("collector") == get_party_member_id(route.seller):
                    stops[sibling.thread_id] = order
    return stops


def _get_status(order: OrderState) -> PickupStatus:
    if expiry.get_shown_status(order) is OrderStatus.CANCELED:
        return PickupStatus.CANCELED
    if order.status is OrderStatus.ACCEPTED:
        return PickupStatus.PREPARING
    if not any(line.in_transit for line in order.lines):
        has_arrived = any(line.received for line in order.lines)
        return PickupStatus.RECEIVED if has_arrived or order.status is OrderStatus.COMPLETED else PickupStatus.CANCELED
    is_waiting = any(shipment.status is ShipmentStatus.READY for shipment in order.shipments)
    return PickupStatus.READY if is_waiting and order.status is OrderStatus.SHIPPED else PickupStatus.COLLECTED


def _describe_goods(line: QuoteLine) -> str:
    """Return a line's title for the carrier. The message has no field for the unit."""
    unit = describe_sale_unit(line).removeprefix("× ")
    suffix = f" ({unit})" if unit and not parse_title_amount(line["title"].casefold()) else ""
    return line["title"][: MAX_TITLE_BYTES // 4 - len(suffix)] + suffix


def _describe_stop(order: OrderState) -> PickupReport:
    missing = substitutes.find_missing(order)
    goods = [
        [_describe_goods(line.quoted), encode_decimal(quantity)]
        for number, line in enumerate(order.lines)
        if not is_deposit(line.quoted) and (quantity := line.supplied - missing.get(number, 0))
    ]
    stop: PickupReport = {
        "member": get_party_member_id(order.seller),
        "number": order.number,
        "status": _get_status(order).value,
    }
    if goods:
        stop["goods"] = goods[:MAX_LISTED_GOODS]
    if day := get_delivery_day(order)[0]:
        stop["date"] = day
    return stop


def _send(mailbox: MessageBox, thread_id: bytes, order: OrderState, body: EventBody | RequestBody) -> None:
    mailbox.send(ORDER_MESSAGE_KIND, body, thread_id=thread_id, to=[order.seller], seat=get_party_seat(order.buyer))
