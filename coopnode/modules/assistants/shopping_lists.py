"""The `plan_shopping_list` tool. The shopping list API picks the offers, and the cart prices them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal

from coopnode.common.schemas import Json
from coopnode.modules.assistants import permalinks
from coopnode.modules.assistants.schemas import PlanShoppingList
from coopnode.modules.shopping.api import match_for_guest
from coopnode.modules.shopping.schemas import LinePreferenceInput, ListLineSchema, ListMatchRequest
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api.catalog import get_site_url
from coopnode.node.storage import Transaction
from coopnode.shop.cart import estimate
from coopnode.shop.cart.models import CartItem, ShoppingCart


async def plan_list(node: NodeRuntime, request: PlanShoppingList) -> Json:
    """Return the state of each line, one order per seller, and the link. Raises NodeError."""
    preferences = {key: LinePreferenceInput(only=(product_id,)) for key, product_id in request.choices.items()}
    matches = await match_for_guest(
        node, ListMatchRequest(text=request.text, preferences=preferences, near=request.near)
    )
    lines = []
    items = []
    for line in matches.lines:
        row: Json = {"line": line.raw, "key": line.key, "status": "unavailable"}
        if line.cart_item and not line.is_stale:
            member, quantity, sku = line.cart_item.split(":", 2)
            items.append(CartItem(bytes.fromhex(member), sku, Decimal(quantity)))
            row |= {"status": "matched", "member": member, "sku": sku}
        elif choices := _list_choices(line):
            row |= {"status": "needs_choice", "choices": choices}
        lines.append(row)
    return {"lines": lines, **await node.read(_price_items, node, items)}


def _list_choices(line: ListLineSchema) -> list[Json]:
    """Return the products to ask about, which include the substitutes for a choice that is no longer sold."""
    return [
        {"id": product.number, "reasons": product.reasons, "offer": product.offers[0]}
        for product in line.products
        if product.number in line.choices or (line.is_stale and product.is_acceptable)
    ]


def _price_items(tx: Transaction, node: NodeRuntime, items: Sequence[CartItem]) -> Json:
    cart = ShoppingCart().add_items(items)
    catalog = CatalogReader(tx, node.context, node.catalog_cache)
    url = f"{get_site_url(node)}/buy/{permalinks.format_items(cart.items)}" if items else None
    orders = []
    for part in estimate.estimate_cart(tx, node.context, cart, {}):
        view = estimate.build_seller_cart(part, catalog)
        total = replace(part, shipping_methods=()).total
        subtotal = {"amount": total.total_minor, "currency": part.currency}
        orders.append({"member": view.member, "seller": view.member_name, "items": view.lines, "subtotal": subtotal})
    terms = "Subtotals include tax and deposits, but no shipping. Tax can depend on the delivery address."
    return {"orders": orders, "terms": terms, "continue_url": url}
