"""What pricing, payment and accounting need to know about the terms between sellers and their business customers.

The classes here answer for a node that keeps no such accounts: everyone pays published prices and nobody has credit.
A module overrides them. A customer ID is a member's ID or a company's public key.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from coopnode.common.errors import NotFoundError, truncate_input
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.catalog.discounts import DiscountRule
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.orders import loading
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.payments.status import is_entered_by_seller
from coopnode.shop.taxes.models import TaxExemption

AGREED_PRICE = "agreed_price_minor"
"""In a contract's rule: the net price of one unit of a gross listing, or the gross price of a net one."""


class CustomerTerms(Struct, frozen=True):
    """The terms of an approved or suspended account."""

    is_approved: bool
    home: bytes
    """The member whose node acts for the customer. The terms apply to no other node's orders."""
    currency: str
    has_credit: bool
    """Whether there is a credit limit or prepaid credit."""
    payment_days: int
    is_invoiced_monthly: bool
    exemption_reason: str
    """Why the customer pays no tax; empty if they do."""
    verified_vat_id: str | None
    exemptions: tuple[TaxExemption, ...] = ()


class CompanyCustomer(Struct, frozen=True):
    """A company for which the seller's staff can enter orders."""

    customer_id: bytes
    details: CustomerDetails


class PrepaidEntry(Struct, frozen=True):
    """Money that a customer has paid in advance, or that was paid back (negative)."""

    at_ms: int
    customer_name: str
    amount_minor: int
    currency: str
    reference: str
    customer_id: bytes
    recorded_ms: int
    method: str
    """Empty for a bank transfer."""


class CustomerContract:
    """The confidential prices between one seller and one customer, at one time."""

    names: tuple[str, ...] = ()
    """Those of its price lists, and so of its rules."""

    def list_general_rules(self) -> list[DiscountRule]:
        """Return the current percentage discounts that are not limited to one SKU."""
        return []

    def look_up(self, sku: str, listing: ListingDetails) -> tuple[list[DiscountRule], str]:
        """Return a listing's current rules other than `list_general_rules`, and the customer's part number or ""."""
        return [], ""

    def find_skus(self, part_number: str) -> list[str]:
        """Return the SKUs that the customer knows by a part number."""
        return []


class CustomerAccounts:
    """The accounts of this member's customers, and those of its buyers with other sellers, in one transaction."""

    def find_terms(self, seller: bytes, customer_id: bytes) -> CustomerTerms | None:
        """Return a customer's terms with a seller, if any are agreed."""
        return None

    def list_companies(self, context: NodeContext) -> list[CompanyCustomer]:
        """Return the companies that have an approved or suspended account with this member."""
        return []

    def find_company(self, context: NodeContext, name: str) -> CompanyCustomer:
        """Return one of `list_companies` by its name or ID. Raises NotFoundError or InvalidInputError."""
        raise NotFoundError("You have no customer '{name}'.", name=truncate_input(name))

    def list_contracts(
        self, context: NodeContext, customer_id: bytes, site: bytes = b""
    ) -> Mapping[bytes, CustomerContract]:
        """Return, by seller, the contracts of a customer who buys through the member *site*, by default this node's."""
        return {}

    def grant_credit(self, mailbox: MessageBox, thread_id: bytes, order: OrderState) -> bool:
        """Reserve credit for a sale that was placed on account, and return False if it has to stay on hold."""
        return False

    def has_credit(self, context: NodeContext, order: OrderState) -> bool:
        """Return whether the customer's available credit covers a sale that was not placed on account."""
        return False

    def get_excess_debt_minor(self, context: NodeContext, order: OrderState) -> int:
        """Return how far a sale's customer is beyond their credit limit, if they accept all proposed changes."""
        return 0

    def issue_monthly_invoice(self, mailbox: MessageBox, thread_id: bytes) -> None:
        """Invoice what a sale's customer was sent in past months, as far as that is possible."""

    def is_credit_granted(self, thread_id: bytes) -> bool:
        """Return whether a sale on account has got its credit."""
        return False

    def list_names(self, seller: bytes) -> dict[bytes, str]:
        """Return the names that a seller's customers and applicants have stated, by customer ID."""
        return {}

    def list_prepaid_entries(self, context: NodeContext, catalog: CatalogReader) -> list[PrepaidEntry]:
        """Return the entries of all this member's customers, oldest first."""
        return []

    def list_approved_names(self, context: NodeContext) -> list[str]:
        """Return the names of this member's customers who can hold prepaid credit."""
        return []

    def set_prepaid(
        self, context: NodeContext, customer: str, reference: str, minor: int, currency: str, *, day: str
    ) -> bytes:
        """Bring the top-ups with a reference to a total, and return the ID of the customer with this name or ID."""
        raise NotFoundError("You have no customer '{name}'.", name=truncate_input(customer))

    def list_collective_orders(self, reference: str) -> list[bytes]:
        """Return the IDs of the sales on the collective invoice with this payment reference, oldest first."""
        return []


@Hook
def open_customer_accounts(tx: Transaction) -> CustomerAccounts:  # type: ignore[empty-body]
    """Return the accounts that the module keeps. Disabled modules are asked too, for their accounting records."""


def get_accounts(tx: Transaction) -> CustomerAccounts:
    """Return the accounts that this node keeps, which may be none."""
    return next(iter(open_customer_accounts.run_with_disabled(tx)), CustomerAccounts())


def find_order_terms(tx: Transaction, context: NodeContext, order: OrderState) -> CustomerTerms | None:
    """Return the buyer's terms with the seller. None unless the order is from their home node or from staff."""
    customer_id = loading.get_customer_id(context, order)
    seller = get_party_member_id(order.seller)
    terms = None if customer_id is None else get_accounts(tx).find_terms(seller, customer_id)
    if terms is None or is_entered_by_seller(order):
        return terms
    return terms if terms.home == get_party_member_id(order.buyer) else None
