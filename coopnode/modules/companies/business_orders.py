"""Turn orders from other modules' pages, such as an accepted offer, into purchases."""

from __future__ import annotations

from coopnode.common.i18n import get_locale_tag
from coopnode.modules.companies import service
from coopnode.modules.companies.service import CompanyCheckout, PurchaseRequest
from coopnode.modules.companies.tables import CompanyTable
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.cart import business_orders
from coopnode.shop.cart.business_orders import BusinessOrder


@business_orders.list_cost_centers.implement
def list_cost_centers(tx: Transaction, account_id: int) -> list[str]:
    """Name a company's cost centers."""
    return list(tx.table(CompanyTable).list_cost_centers(account_id))


@business_orders.submit_business_order.implement
def submit_business_order(tx: Transaction, context: NodeContext, user_id: int, order: BusinessOrder) -> str:
    """Submit the order as a purchase, with its limits and approval."""
    request = PurchaseRequest(
        (order.draft,),
        order.shipping_address,
        order.cost_center,
        order.purchase_order_number,
        request_fields={"language": get_locale_tag()},
    )
    return CompanyCheckout(service.submit_purchase(tx, context, user_id, order.access_token, request)).path


@business_orders.list_unapproved_orders.implement
def list_unapproved_orders(tx: Transaction) -> dict[bytes, str]:
    """Return the pending purchases of all companies."""
    return {
        draft.thread_subject: CompanyCheckout(purchase).path
        for purchase in tx.table(CompanyTable).list_pending_purchases()
        for draft in service.load_request(purchase).drafts
        if draft.thread_subject
    }
