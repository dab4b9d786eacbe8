"""How pickup routes take part in orders."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.modules.pickup_routes import operations, route_tracking, service
from coopnode.modules.pickup_routes.rpc_schemas import ListPickupRoutes
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import hooks as order_hooks
from coopnode.shop.orders import sending
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.quotes import QuoteDraft
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderFilter, OrderRow, OrderTable

_OPEN_STATUSES = (OrderStatus.ORDERED.value, OrderStatus.ACCEPTED.value, OrderStatus.SHIPPED.value)


@order_hooks.order_changed.implement
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Wake a consolidated delivery, which waits for the orders at its stops and then follows them."""
    if local.side is OrderSide.SELLER or previous is None or row.cart_id is None:
        return
    if "collector" in (local.order.placement or {}) or previous.status != local.order.status:
        for sibling in tx.table(OrderTable).list_by_cart(row.cart_id):
            if sibling.thread_id != row.thread_id and route_tracking.is_route(local.mailbox.tx, sibling.thread_id):
                local.mailbox.dispatch(ORDER_MESSAGE_KIND, sibling.thread_id)


@order_hooks.quote_sale.implement
def quote_sale(tx: Transaction, local: LocalOrder) -> QuoteDraft | None:
    """Price a route through the requested stops."""
    request = local.order.request
    return service.quote_pickup_route(tx, local.mailbox.context, request) if request and "stops" in request else None


@order_hooks.advance_order.implement
def advance_order(tx: Transaction, local: LocalOrder) -> bool:
    """As the buyer, order a route and report on its stops. As the carrier, follow those reports."""
    mailbox = local.mailbox
    thread_id = local.thread_id
    order = local.order
    if "stops" not in (order.request or {}):
        return False
    if local.side is OrderSide.BUYER:
        route_tracking.announce_day(mailbox, thread_id, order)
        route_tracking.report_stops(mailbox, thread_id, order)
        route_tracking.order_route(mailbox, thread_id, order)
        return True
    if body := route_tracking.build_carrier_event(mailbox.tx, mailbox.context, order):
        sending.send_event(mailbox, order, OrderSide.SELLER, body)
    return body is not None


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name the routes on offer, and the open deliveries that this node carries or has asked for."""
    routes = operations.list_pickup_routes(tx, context, ListPickupRoutes()).pickup_routes
    count = 0
    for side in (OrderSide.SELLER.value, OrderSide.BUYER.value, GUEST_SIDE):
        waiting = () if side == OrderSide.SELLER else (OrderStatus.QUOTED.value,)
        orders = OrderFilter(side, statuses=(*_OPEN_STATUSES, *waiting))
        rows = tx.table(OrderTable).search(orders, tx.table(OrderTable).count(orders))
        count += sum(route_tracking.is_route(tx, row.thread_id) for row in rows)
    deliveries = [Message("Open deliveries: {count}", count=count)] if count else []
    return [*(Message("Pickup route: {name}", name=route.name) for route in routes), *deliveries]
