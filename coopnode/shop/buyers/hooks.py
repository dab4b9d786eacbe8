"""The hooks through which modules take part in buyer accounts. Those for erasure are in `shop.buyers.guests.hooks`."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow


class BusinessBuyer(Struct, frozen=True):
    """An organization for which a visitor buys, and whose confidential prices they may see."""

    account_id: int
    """The buyer account with the addresses and lists that its users share."""
    customer_id: bytes
    """The key by which sellers know it."""
    name: str
    can_edit_lists: bool = False
    checkout_extension: str = ""
    """The name of the `shop.cart.pages.checkout.CheckoutExtension` that places its orders."""
    transfer_path: str = ""
    """The page that replaces the checkout, if the visitor hands their cart to another system."""


@Hook
def find_business(tx: Transaction, context: NodeContext, token: str, user: BuyerUserRow | None) -> BusinessBuyer | None:
    """Return for whom the visitor with the buyer cookie *token* buys. *user* is None unless that signs them in."""


@Hook
def export_personal_data(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> Mapping[str, object]:
    """Return what the module stores about a buyer, as further fields of their JSON export."""


@Hook
def list_business_names(tx: Transaction) -> dict[bytes, str]:
    """Name the organizations that buy on this site, by customer ID."""
