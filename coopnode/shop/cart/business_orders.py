"""The hooks through which a page other than the checkout orders for a `BusinessBuyer`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.orders.schemas import PostalAddress


class BusinessOrder(Struct, frozen=True):
    """What a signed-in user orders from one seller for their organization."""

    access_token: str
    draft: SellerOrderDraft
    shipping_address: PostalAddress | None
    cost_center: str
    purchase_order_number: str


@Hook
def list_cost_centers(tx: Transaction, account_id: int) -> Sequence[str] | None:
    """Return an organization's cost centers, of which each order must name one."""


@Hook
def submit_business_order(tx: Transaction, context: NodeContext, user_id: int, order: BusinessOrder) -> str | None:
    """Order or ask for approval, and return the path of the purchase's page. Raises NodeError."""


@Hook
def list_unapproved_orders(tx: Transaction) -> Mapping[bytes, str] | None:
    """Return the paths of the purchases that await approval, by the `thread_subject` of their drafts."""
