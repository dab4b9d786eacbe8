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
    MoneyInput,
    SellerCartSchema,
    SellerOrderInput,
)
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.orders.schemas import CustomerInput, OrderItemInput

_READY = (OrderEventKind.SHIPMENT, {"status": "ready"})
PAST_ORDERS: dict[str, Sequence[tuple[OrderEventKind, dict[str, str]]]] = {
    "Mara Keller": ((OrderEventKind.SHIPMENT, {"status": "delivered"}), (OrderEventKind.CONFIRM_PAYMENT, {})),
    "Luc Favre": (_READY,),
    "Amina Rossi": (),
}
"""The customers of each shop, and what the shop has done since it accepted their order."""


def place_past_orders(node: DemoNode) -> None:
    """Order a shop's best-stocked products for pickup on its own site, once for each customer."""
    products = node.execute(ListInventory(limit=2 * len(PAST_ORDERS), sort="-stock")).listings
    for index, name in enumerate(PAST_ORDERS):
        items = tuple(
            CartItemInput(member=node.member, sku=product.sku, quantity=2)
            for product in products[index :: len(PAST_ORDERS)]
        )
        part = node.post(CART_ESTIMATE, CartEstimateRequest(items=items)).seller_carts[0]
        order = build_order(part, PICKUP_METHOD_NAME, "pickup")
        node.post(CHECKOUT, CheckoutRequest(orders=(order,), customer=CustomerInput(name=name)))


def has_accepted_all(node: DemoNode) -> bool:
    """Return whether a shop has accepted all its orders."""
    return all(order.status == "accepted" for order in node.execute(ListOrders()).orders)


def fulfill_past_orders(node: DemoNode) -> None:
    """Take the accepted orders to their different stages."""
    for order in node.execute(ListOrders()).orders:
        for action, data in PAST_ORDERS[order.customer_name]:
            node.execute(SubmitOrderAction(order.id, action, data, side="seller"))


def build_order(part: SellerCartSchema, shipping_method: str = "", payment_method: str = "") -> SellerOrderInput:
    """Build the order for one seller's items in a cart estimate, with the estimated total as the price limit."""
    return SellerOrderInput(
        member=part.member,
        items=tuple(OrderItemInput(sku=line.sku, quantity=line.quantity) for line in part.lines if line.quantity),
        max_total=None if part.total is None else MoneyInput(minor=part.total.minor, currency=part.total.currency),
        shipping_method=shipping_method or part.shipping_methods[part.selected_method].name,
        payment_method=payment_method,
    )
