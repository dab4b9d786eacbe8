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


class BusinessUserRemoval(Struct, frozen=True):
    """A user who has left an organization. Addresses are in lowercase."""

    email: str
    successor_email: str
    """An administrator's, who takes over what only that user could reach."""
    requesters: Mapping[bytes, str]
    """Who has asked for each `BusinessOrder` of the organization, by the `thread_subject` of its draft."""


@Hook
def list_cost_centers(tx: Transaction, account_id: int) -> Sequence[str] | None:
    """Return an organization's cost centers, of which each order must name one."""


@Hook
def submit_business_order(tx: Transaction, context: NodeContext, user_id: int, order: BusinessOrder) -> str | None:
    """Order or ask for approval, and return the path of the purchase's page. Raises NodeError."""


@Hook
def list_unapproved_orders(tx: Transaction) -> Mapping[bytes, str] | None:
    """Return the paths of the purchases that await approval, by the `thread_subject` of their drafts."""


@Hook
def business_user_removed(tx: Transaction, context: NodeContext, removal: BusinessUserRemoval) -> None:
    """End a former user's access to the pages through which their organization has ordered."""
