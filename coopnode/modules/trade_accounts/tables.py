"""Trade accounts between sellers and business customers, with their orders and prepaid credit.

A node holds the accounts of its own customers, and those that its member and its companies have with other sellers.
Everything here can be rebuilt from direct messages.
"""

from __future__ import annotations

from typing import NamedTuple

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn
from coopnode.protocol.orders.trade_accounts import AccountStatus

_MEMBER_ID_BYTES = 20


@StoredIn("trade_accounts", key="customer_id, seller")
class TradeAccountRow(NamedTuple):
    """One customer's account with one seller. Flags are stored as 0 or 1."""

    seller: bytes
    customer_id: bytes
    """A company's public key, or the ID of a member that buys for itself."""
    home: bytes
    """The member whose node acts for the customer; empty once the company has closed its account there."""
    name: str = ""
    status: str = "pending"
    """`pending`, `approved`, `suspended` or `declined`."""
    price_list: str = ""
    """The name of the customer group whose prices apply."""
    currency: str = ""
    credit_limit_minor: int = 0
    payment_days: int = 0
    monthly_invoice: int = 0
    exemption_reason: str = ""
    """Why the customer pays no tax; empty if they do."""
    vat_id_verified: int = 0
    note: str = ""
    """The seller's message with the latest decision."""
    details: str = "{}"
    """The application's private part, or what the seller has entered instead, as JSON."""
    statement: str = "{}"
    """The seller's latest balances and open invoices, as JSON."""
    sequence: int = 0
    """How often the company had moved when it last wrote."""
    answered_revision: int = 0
    """The revision of the application that the terms answer."""
    application_revision: int = 0
    application_thread: bytes = b""
    terms_revision: int = 0
    terms_thread: bytes = b""
    statement_revision: int = 0
    statement_thread: bytes = b""
    updated_at_ms: int = 0
    """When the latest application or decision arrived."""
    candidate: bytes = b""
    """The member whose node has asked to become the home, until that is confirmed or refused."""
    transfer_key: bytes = b""
    """The public key with which a candidate must have signed."""
    home_revision: int = 0

    @property
    def is_company(self) -> bool:
        """Whether the customer is a company account, and not a member."""
        return len(self.customer_id) != _MEMBER_ID_BYTES

    @property
    def is_opened_by_seller(self) -> bool:
        """Whether the seller has entered the company's details. Nobody has its key, so only staff order for it."""
        return self.is_company and bool(self.name) and not self.application_revision

    @property
    def takes_staff_orders(self) -> bool:
        """Whether staff can enter its orders. A member's purchase must reach their own books, so they cannot."""
        return self.is_company and self.status in (AccountStatus.APPROVED, AccountStatus.SUSPENDED)

    @property
    def party(self) -> bytes:
        """The party ID that receives the customer's messages. Without a home node, the seller keeps them."""
        return (self.home or self.seller) + bytes([self.is_company])


@StoredIn("trade_orders", key="thread", renamed={"thread_id": "thread"})
class TradeOrderRow(NamedTuple):
    """What one of this member's sales adds to a customer's account. Amounts are in the account's currency."""

    thread_id: bytes
    customer_id: bytes
    created_at_ms: int
    is_held: int
    """Whether the order waits for credit. It then does not count toward the balance."""
    balance_minor: int
    prepaid_minor: int
    """The prepaid credit that the order has used; negative if its refund has paid other orders."""
    uninvoiced_since_ms: int | None
    """When goods were first shipped that await the monthly invoice."""
    invoices: str
    """The unpaid invoices, as a JSON list of [number, due time in ms, amount]."""


@StoredIn("trade_credits", key="thread", renamed={"thread_id": "thread"})
class CreditEntryRow(NamedTuple):
    """Money that a customer has paid to this member in advance, or that was paid back (negative)."""

    thread_id: bytes
    customer_id: bytes
    at_ms: int
    amount_minor: int
    currency: str
    reference: str


class TradeAccountTable(FeatureTable):
    """Access to the `trade_accounts`, `trade_orders`, `trade_credits` and `collective_invoice_orders` tables."""

    def save(self, account: TradeAccountRow) -> None:
        """Insert or replace an account."""
        self._save(account)

    def get(self, seller: bytes, customer_id: bytes) -> TradeAccountRow | None:
        """Return a customer's account with a seller, or None."""
        return next(iter(self._select_where("seller = ? AND customer_id = ?", seller, customer_id)), None)

    def list_by_seller(self, seller: bytes) -> list[TradeAccountRow]:
        """Return a seller's customers, by name."""
        return self._select_where("seller = ?", seller)

    def list_by_customer(self, customer_id: bytes) -> list[TradeAccountRow]:
        """Return a customer's accounts with their suppliers."""
        return self._select_where("customer_id = ?", customer_id)

    def list_unapproved(self, before_ms: int) -> list[TradeAccountRow]:
        """Return the accounts that have been declined or pending since before *before_ms*."""
        return self._select_where("status IN ('declined', 'pending') AND updated_at_ms < ?", before_ms)

    def count_pending(self, seller: bytes, home: bytes) -> int:
        """Return how many accounts one node has started that the seller has not decided on.

        These are applications, and moves of unknown companies, which are declined automatically.
        """
        sql = (
            "SELECT count(*) FROM trade_accounts WHERE seller = ? AND home = ?"
            " AND (status = 'pending' OR (status = 'declined' AND application_revision = 0))"
        )
        return self._get_int(sql, (seller, home))

    def count_open(self, own_id: bytes) -> int:
        """Return how many accounts are not declined or, among the customers of *own_id*, not settled."""
        accounts = {(row.seller, row.customer_id) for row in self._select_where("status <> 'declined'")}
        orders = self._select_orders("balance_minor <> 0 OR uninvoiced_since_ms IS NOT NULL")
        customers = {row.customer_id for row in orders}
        customers.update(filter(self.get_prepaid_minor, {row.customer_id for row in self.list_credits()}))
        return len(accounts | {(own_id, customer_id) for customer_id in customers})

    def delete(self, seller: bytes, customer_id: bytes) -> None:
        """Delete an account. Its orders and credit entries are accounting records, and remain."""
        self._execute("DELETE FROM trade_accounts WHERE seller = ? AND customer_id = ?", (seller, customer_id))

    def _select_where(self, condition: str, *parameters: object) -> list[TradeAccountRow]:
        return self._select(
            TradeAccountRow, f"WHERE {condition} ORDER BY name, seller, customer_id", parameters, is_cached=True
        )

    # Orders

    def save_order(self, order: TradeOrderRow) -> None:
        """Insert or replace an order on account."""
        self._save(order)

    def get_order(self, thread_id: bytes) -> TradeOrderRow | None:
        """Return an order on account, or None."""
        return next(iter(self._select_orders("thread = ?", thread_id)), None)

    def list_open_orders(self, customer_id: bytes) -> list[TradeOrderRow]:
        """Return a customer's orders on account that are not settled, oldest first."""
        return self._select_orders("customer_id = ? AND balance_minor <> 0", customer_id)

    def set_proposed_minor(self, thread_id: bytes, customer_id: bytes, amount_minor: int) -> None:
        """Record what a change that waits for the customer would add to an order; 0 if there is none."""
        if amount_minor:
            self._upsert("trade_proposals", {"thread": thread_id}, customer_id=customer_id, amount_minor=amount_minor)
        else:
            self._execute("DELETE FROM trade_proposals WHERE thread = ?", (thread_id,))

    def get_proposed_minor(self, customer_id: bytes) -> int:
        """Return what the changes that wait for a customer would add to their balance."""
        sql = "SELECT coalesce(sum(amount_minor), 0) FROM trade_proposals WHERE customer_id = ?"
        return self._get_int(sql, (customer_id,))

    def list_unfinished_orders(self, customer_id: bytes) -> list[TradeOrderRow]:
        """Like `list_open_orders`, with those that are paid but await the monthly invoice."""
        condition = "customer_id = ? AND (balance_minor <> 0 OR uninvoiced_since_ms IS NOT NULL)"
        return self._select_orders(condition, customer_id)

    def list_prepaid_orders(self, customer_id: bytes) -> list[TradeOrderRow]:
        """Return a customer's orders that have used prepaid credit, oldest first."""
        return self._select_orders("customer_id = ? AND prepaid_minor > 0", customer_id)

    def list_uninvoiced_orders(self, before_ms: int) -> list[TradeOrderRow]:
        """Return the orders with goods shipped before *before_ms* that await a monthly invoice, oldest first."""
        return self._select_orders("uninvoiced_since_ms < ?", before_ms)

    def _select_orders(self, condition: str, *parameters: object) -> list[TradeOrderRow]:
        return self._select(TradeOrderRow, f"WHERE {condition} ORDER BY created_at_ms, thread", parameters)

    def add_collective_order(self, reference: str, thread_id: bytes) -> None:
        """Record that the collective invoice with this payment reference covers an order."""
        self._execute(
            "INSERT OR IGNORE INTO collective_invoice_orders (reference, thread) VALUES (?, ?)", (reference, thread_id)
        )

    def list_collective_orders(self, reference: str) -> list[bytes]:
        """Return the IDs of the orders on the collective invoice with this payment reference, oldest first."""
        return self._list(
            bytes,
            "SELECT thread FROM collective_invoice_orders JOIN trade_orders USING (thread)"
            " WHERE reference = ? ORDER BY created_at_ms, thread",
            (reference,),
        )

    # Prepaid credit

    def add_credit(self, entry: CreditEntryRow) -> None:
        """Store an entry, unless it is stored already."""
        self._insert(entry, "ON CONFLICT DO NOTHING")

    def list_credits(self, customer_id: bytes | None = None) -> list[CreditEntryRow]:
        """Return the entries of one customer or of all, oldest first."""
        condition, parameters = ("", ()) if customer_id is None else ("WHERE customer_id = ?", (customer_id,))
        return self._select(CreditEntryRow, f"{condition} ORDER BY at_ms, thread", parameters)

    def get_prepaid_minor(self, customer_id: bytes) -> int:
        """Return a customer's prepaid credit that no order has used. It is negative if overdrawn."""
        paid = "SELECT coalesce(sum(amount_minor), 0) FROM trade_credits WHERE customer_id = ?"
        used = "SELECT coalesce(sum(prepaid_minor), 0) FROM trade_orders WHERE customer_id = ?"
        return self._get_int(paid, (customer_id,)) - self._get_int(used, (customer_id,))
