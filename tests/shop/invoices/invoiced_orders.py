"""Take orders on a running node to the point where they have documents."""

from __future__ import annotations

from typing import Any

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.invoices.rpc_schemas import GetInvoiceSettings, SetInvoiceSettings
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import GetOrder, SubmitOrderAction
from coopnode.shop.orders.tables.orders import OrderTable
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

CUSTOMER: dict[str, Any] = {
    "name": "Clara <b>Muster</b>",
    "email": "clara@example.org",
    "billing_address": {"street": "Mill Lane 3", "postcode": "6000", "city": "Luzern", "country": "CH"},
}
ORDER_TOKEN = "a-private-link"


def place_guest_order(tx: Transaction, context: NodeContext) -> str:
    """Place a guest order with this node's own member."""
    share = SellerOrderDraft(context.member_id, (("flour", 6), ("tin", 1)), PriceLimit(100_000, "EUR"))
    checkout.check_out(tx, context, ORDER_TOKEN, [share], CUSTOMER, {})
    return tx.table(OrderTable).list_by_cart(checkout.hash_access_token(ORDER_TOKEN))[0].thread_id.hex()


async def create_order(node: RunningNode) -> str:
    flour = {"title": "Flour", "price_minor": 250, "currency": "EUR", "tax_bp": 700, "price_tiers": [[5, 230]]}
    tin = {"title": "Tin", "price_minor": 11_903, "currency": "EUR", "tax_bp": 1_900}
    for sku, listing in (("flour", flour), ("tin", tin)):
        await node.perform(rpc(AddListing), sku=sku, listing=listing, quantity_milli=50_000)
    if not (await node.perform(rpc(GetInvoiceSettings)))["name"]:
        await node.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    return str(await node.perform(place_guest_order))


async def apply_order_action(node: RunningNode, order: str, action: str, **data: Any) -> None:
    await node.perform(rpc(SubmitOrderAction), order=order, action=action, data=data, side="seller")


async def latest_document_number(node: RunningNode, order: str, kind: str) -> str:
    """Return the number of the latest document of a kind. It starts with the year."""
    documents = (await node.perform(rpc(GetOrder), order=order))["documents"]
    return str([document["number"] for document in documents if document["kind"] == kind][-1])
