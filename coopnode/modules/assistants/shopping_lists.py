"""The `plan_shopping_list` tool. It restates the proposal of the shopping list API."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from coopnode.common.schemas import Json
from coopnode.modules.assistants import permalinks
from coopnode.modules.assistants.schemas import PlanShoppingList
from coopnode.modules.shopping.api import match_for_guest
from coopnode.modules.shopping.schemas import LinePreferenceInput, ListLineSchema, ListMatchRequest
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api.catalog import get_site_url
from coopnode.node.storage import Transaction
from coopnode.shop.cart import estimate
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.schemas import SellerCartSchema


async def plan_list(node: NodeRuntime, request: PlanShoppingList) -> Json:
    """Return the state of each line, one order per seller, and the link. Raises NodeError."""
    preferences = {key: LinePreferenceInput(only=(product_id,)) for key, product_id in request.choices.items()}
    matches = await match_for_guest(
        node,
        ListMatchRequest(
            text=request.text, preferences=preferences, near=request.near, ask_partners=request.ask_partners
        ),
    )
    items = [
        CartItem(bytes.fromhex(order.member), line.sku, line.requested_quantity)
        for order in matches.seller_carts
        for line in order.lines
    ]
    cart = ShoppingCart().add_items(items)
    return {
        "lines": list(map(_describe_line, matches.lines)),
        "orders": await node.read(_describe_orders, node, cart, matches.seller_carts),
        "terms": "Subtotals include tax and deposits, and totals also shipping. Both can depend on the address.",
        "continue_url": f"{get_site_url(node)}/buy/{permalinks.format_items(cart.items)}" if items else None,
    }


def _describe_line(line: ListLineSchema) -> Json:
    products = {
        product.number: {"id": product.number, "reasons": product.reasons, "offer": product.offers[0]}
        for product in line.products
    }
    row: Json = {
        "line": line.raw,
        "key": line.key,
        "status": "needs_choice" if line.choices else "unavailable",
        "choices": [products[number] for number in line.alternatives],
    }
    if line.cart_item:
        proposed = line.products[0]
        offer = proposed.offers[0]
        row |= {"status": "matched", "member": offer.member, "sku": offer.sku, "is_doubtful": line.is_doubtful}
        row |= products[proposed.number]
    if line.partner:
        row["partner"] = line.partner
    return row


def _describe_orders(
    tx: Transaction, node: NodeRuntime, cart: ShoppingCart, orders: Sequence[SellerCartSchema]
) -> list[Json]:
    # A net shipping fee bears tax, so a subtotal is not the total less the fee.
    subtotals = {
        (part.seller.hex(), part.currency): replace(part, shipping_methods=()).total.total_minor
        for part in estimate.estimate_cart(tx, node.context, cart, {})
    }
    return [
        {
            "member": order.member,
            "seller": order.member_name,
            "items": order.lines,
            "subtotal": {"amount": subtotals.get((order.member, order.currency), 0), "currency": order.currency},
            "shipping": order.shipping_methods[order.selected_method] if order.total else None,
            "shipping_methods": order.shipping_methods,
            "total": order.total and {"amount": order.total.minor, "currency": order.currency},
        }
        for order in orders
    ]
