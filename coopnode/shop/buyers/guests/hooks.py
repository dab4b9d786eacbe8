"""The hooks through which modules restrict, keep and erase what this site stores for its buyers."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Protocol

from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook


class BusinessCheckout(Protocol):
    """A checkout that is an organization's record. Its link alone gives no access, and no guest can erase it."""

    @property
    def path(self) -> str:
        """Its page in the organization's account."""

    def can_view(self, tx: Transaction, user_id: int) -> bool:
        """Return whether a signed-in buyer may see its orders."""

    def can_view_collective_invoices(self, tx: Transaction, email: str) -> bool:
        """Return whether the owner of an address may see invoices that also state other checkouts' orders."""

    def authorize_change(self, tx: Transaction, context: NodeContext, user_id: int) -> None:
        """Raise NodeError unless a signed-in buyer may accept the sellers' open quotes and amendments."""

    def can_accept_change(self, tx: Transaction, context: NodeContext, email: str) -> bool:
        """Return whether `authorize_change` would allow the owner of an address. Ask nobody else to accept."""


@dataclass(frozen=True, slots=True)
class BuyerRecords:
    """Buyer accounts, and guest orders by thread ID."""

    account_ids: Collection[int] = ()
    order_ids: Collection[bytes] = ()


@dataclass(frozen=True, slots=True)
class Erasure(BuyerRecords):
    """The records that are about to be deleted."""

    email: str = ""
    """The lowercase address of the person who asked for it; empty if nobody did."""
    includes_guest_data: bool = False
    """Whether it covers what was entered under that address without signing in."""


@Hook
def find_business_checkout(tx: Transaction, checkout_id: bytes | None) -> BusinessCheckout | None:
    """Claim a checkout for an organization, even while it awaits approval and has no orders."""


@Hook
def list_retained_records(tx: Transaction) -> BuyerRecords:
    """Return what must not be deleted for inactivity."""


@Hook
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> Mapping[str, int]:
    """Erase the module's part, and count by kind ("rooms") what was found by email address.

    Raises InvalidInputError to refuse a person's request.
    """


@Hook
def find_company_vat_id(tx: Transaction, customer_id: bytes) -> str | None:
    """Return the VAT ID under which a company with an account on this site orders."""
