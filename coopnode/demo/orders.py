"""Guest orders in the demo, and the past orders that each shop starts with."""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.demo.processes import DemoNode
from coopnode.node.inventory.rpc_schemas import ListInventory
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.cart.endpoints import CART_ESTIMATE, CHECKOUT
from coopnode.shop.cart.schemas import (
    CartEstimateRequest,
    CartItemInput,
    CheckoutRequest,
    CheckoutResponse,
    MoneyInput,
    SellerCartSchema,
    SellerOrderInput,
)
from coopnode.shop.orders.batches.rpc_schemas import ListOrderDays
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.orders.rpc_schemas import CreateOrder, CustomerDetails, ListOrders, OrderSummary, SubmitOrderAction
from coopnode.shop.orders.schemas import CustomerInput, OrderItemInput
from coopnode.shop.shipping.rpc_schemas import SetDeliveryDays

_READY = (OrderEventKind.SHIPMENT, {"status": "ready"})
PAST_ORDERS: dict[str, Sequence[tuple[OrderEventKind, dict[str, str]]]] = {
    "Mara Keller": ((OrderEventKind.SHIPMENT, {"status": "delivered"}), (OrderEventKind.CONFIRM_PAYMENT, {})),
    "Luc Favre": (_READY,),
    "Amina Rossi": (),
}
"""The customers of each shop, and what the shop has done since it accepted their order."""
DAY_CUSTOMERS = ("Eva Brunner", "Noah Weber", "Lina Costa", "Omar Haddad", "Ida Meier", "Tom Berger")


def place_past_orders(node: DemoNode) -> None:
    """Order a shop's best-stocked products for pickup on its own site, once for each customer."""
    products = node.execute(ListInventory(limit=2 * len(PAST_ORDERS), sort="-stock")).listings
    for index, name in enumerate(PAST_ORDERS):
        order_for_pickup(node, node, [product.sku for product in products[index :: len(PAST_ORDERS)]], name)


def order_for_pickup(site: DemoNode, seller: DemoNode, skus: Sequence[str], customer_name: str) -> CheckoutResponse:
    """Order two of each product as a guest of a site."""
    items = tuple(CartItemInput(member=seller.member, sku=sku, quantity=2) for sku in skus)
    part = site.post(CART_ESTIMATE, CartEstimateRequest(items=items)).seller_carts[0]
    order = build_order(part, PICKUP_METHOD_NAME, "pickup")
    return site.post(CHECKOUT, CheckoutRequest(orders=(order,), customer=CustomerInput(name=customer_name)))


def has_accepted_all(node: DemoNode) -> bool:
    """Return whether a shop has accepted all its past orders."""
    return all(order.status == "accepted" for order in _list_past_orders(node))


def _list_past_orders(node: DemoNode) -> list[OrderSummary]:
    """Leave out the orders of a visitor, who may already be shopping."""
    return [order for order in node.execute(ListOrders()).orders if order.customer_name in PAST_ORDERS]


def fulfill_past_orders(node: DemoNode) -> None:
    """Take the accepted orders to their different stages."""
    for order in _list_past_orders(node):
        for action, data in PAST_ORDERS[order.customer_name]:
            node.execute(SubmitOrderAction(order.id, action, data, side="seller"))


def fill_pickup_day(node: DemoNode) -> str:
    """Give a shop pickup days and phone orders for the next one. Return the address of that day's orders."""
    node.execute(SetDeliveryDays(PICKUP_METHOD_NAME, weekdays=(2, 3, 4, 5, 6), time_zone=node.country.time_zone))
    products = node.execute(ListInventory(limit=len(DAY_CUSTOMERS), sort="-stock")).listings
    for index, name in enumerate(DAY_CUSTOMERS):
        items = [OrderItemInput(sku=product.sku, quantity=2) for product in products[index : index + 3]]
        node.execute(CreateOrder(items, CustomerDetails(name=name)))
    date = max(day.date for day in node.execute(ListOrderDays()).days)
    return f"{node.url}/admin/orders?date={date}"


def build_order(part: SellerCartSchema, shipping_method: str = "", payment_method: str = "") -> SellerOrderInput:
    """Build the order for one seller's items in a cart estimate, with the estimated total as the price limit."""
    return SellerOrderInput(
        member=part.member,
        items=tuple(OrderItemInput(sku=line.sku, quantity=line.quantity) for line in part.lines if line.quantity),
        max_total=None if part.total is None else MoneyInput(minor=part.total.minor, currency=part.total.currency),
        shipping_method=shipping_method or part.shipping_methods[part.selected_method].name,
        payment_method=payment_method,
    )
