"""Company accounts: buyer accounts with several users, their own key, cost centers and purchases."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntFlag, StrEnum

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn

_COMPANY_TABLES = ("companies", "company_users", "company_cost_centers", "company_purchases", "company_past_orders")


class CompanyRole(IntFlag):
    """What a user may do for a company. A user can have any combination, and no role implies another."""

    REQUESTER = 1
    APPROVER = 2
    ACCOUNTS_PAYABLE = 4
    ADMINISTRATOR = 8


class PurchaseStatus(StrEnum):
    """Whether a purchase has left the company."""

    PENDING = "pending"
    ORDERED = "ordered"
    REJECTED = "rejected"
    WITHDRAWN = "withdrawn"


@StoredIn("companies", key="account_id")
@dataclass(frozen=True, slots=True)
class CompanyRow:
    """A company with its billing data."""

    account_id: int
    """The buyer account that owns its delivery sites (addresses), checkouts and lists."""
    customer_id: bytes
    """Its Ed25519 public key, by which sellers know it."""
    encrypted_seed: bytes
    home_sequence: int
    """Higher after each move to another node, and with each new transfer key."""
    transfer_key: bytes = b""
    """The replaceable Ed25519 public key without which an export cannot claim the company's trade accounts."""
    encrypted_transfer_seed: bytes = b""
    name: str = ""
    street: str = ""
    postcode: str = ""
    city: str = ""
    region: str = ""
    country: str = ""
    vat_id: str = ""
    peppol: str = ""
    email: str = ""
    phone: str = ""
    currency: str = ""
    """Of its spending limits and budgets."""


@StoredIn("company_users", key="account_id, email")
@dataclass(frozen=True, slots=True)
class CompanyUserRow:
    """A user of a company, or an invitation to become one."""

    account_id: int
    email: str
    roles: CompanyRole
    order_limit_minor: int | None = None
    """A purchase above this needs approval; None for no limit."""
    monthly_limit_minor: int | None = None
    """Likewise for the user's purchases in a calendar month."""
    language: str = ""
    user_id: int | None = None
    """None until the invitation is accepted."""
    invited_by: int | None = None
    """The user who last set the roles. An invitation ends with that user's rights."""
    has_punchout_secret: int = 0
    """1 if the user may know the current PunchOut secret."""


@StoredIn("company_purchases", key="cart_id")
@dataclass(frozen=True, slots=True)
class PurchaseRow:
    """One checkout by a company's user, which becomes one order per seller once it is approved."""

    cart_id: bytes
    account_id: int
    number: int
    """Counts from 1 in each company."""
    status: PurchaseStatus
    requester: str
    """The user's email address, which stays part of the company's records when they leave. Likewise `decided_by`.

    Empty if the seller has entered the order.
    """
    purchase_order_number: str
    cost_center: str
    created_at_ms: int
    decided_by: str
    decided_at_ms: int
    """When it was ordered, rejected or withdrawn; 0 while it is pending."""
    comment: str
    """The approver's."""
    content: bytes
    """What is to be ordered, as JSON."""
    encrypted_token: bytes
    """The checkout's access token."""


class CompanyTable(FeatureTable):
    """Access to `companies` and the `company_*` tables."""

    def save(self, company: CompanyRow) -> None:
        """Insert or replace a company."""
        self._save(company)

    def get(self, account_id: int) -> CompanyRow | None:
        """Return the company that a buyer account is, or None for a personal account."""
        return self._select_one(CompanyRow, "WHERE account_id = ?", (account_id,))

    def find(self, customer_id: bytes) -> CompanyRow | None:
        """Return the company with this key, or None if this is not its home node."""
        return self._select_one(CompanyRow, "WHERE customer_id = ? ORDER BY account_id", (customer_id,))

    def list_all(self) -> list[CompanyRow]:
        """Return all companies, by name."""
        return self._select(CompanyRow, "ORDER BY name, account_id")

    def delete(self, account_id: int) -> None:
        """Delete what this class stores for a company."""
        for table in _COMPANY_TABLES:
            self._execute(f"DELETE FROM {table} WHERE account_id = ?", (account_id,))

    # Users

    def save_user(self, user: CompanyUserRow) -> None:
        """Insert or replace a user or an invitation."""
        self._save(user)

    def get_user(self, user_id: int) -> CompanyUserRow | None:
        """Return a buyer's place in a company, or None if they have none."""
        return next(iter(self._select_users("user_id = ?", user_id)), None)

    def list_users(self, account_id: int) -> list[CompanyUserRow]:
        """Return a company's users and invitations, by email address."""
        return self._select_users("account_id = ?", account_id)

    def list_user_ids(self) -> list[int]:
        """Return the buyers who belong to any company."""
        return self._list(int, "SELECT user_id FROM company_users WHERE user_id IS NOT NULL")

    def list_invitations(self, email: str) -> list[CompanyUserRow]:
        """Return the open invitations to an address."""
        return self._select_users("user_id IS NULL AND email = ?", email)

    def _select_users(self, condition: str, value: object) -> list[CompanyUserRow]:
        return self._select(CompanyUserRow, f"WHERE {condition} ORDER BY email, account_id", (value,))

    def delete_user(self, account_id: int, email: str) -> None:
        """Delete a user's place in a company, or an invitation."""
        self._execute("DELETE FROM company_users WHERE account_id = ? AND email = ?", (account_id, email))

    # Cost centers

    def save_cost_center(self, account_id: int, name: str, monthly_budget_minor: int | None) -> None:
        """Insert or replace a cost center."""
        self._upsert(
            "company_cost_centers", {"account_id": account_id, "name": name}, monthly_budget_minor=monthly_budget_minor
        )

    def list_cost_centers(self, account_id: int) -> dict[str, int | None]:
        """Return the monthly budget in minor units, or None, of each cost center by name."""
        sql = "SELECT name, monthly_budget_minor FROM company_cost_centers WHERE account_id = ? ORDER BY name"
        return dict(self._execute(sql, (account_id,)))

    def delete_cost_center(self, account_id: int, name: str) -> None:
        """Delete a cost center. Purchases keep its name."""
        self._execute("DELETE FROM company_cost_centers WHERE account_id = ? AND name = ?", (account_id, name))

    # Purchases

    def save_purchase(self, purchase: PurchaseRow) -> None:
        """Insert or replace a purchase."""
        self._save(purchase)

    def get_purchase(self, cart_id: bytes | None) -> PurchaseRow | None:
        """Return the purchase with this checkout ID, or None if the checkout is not a company's."""
        return next(iter(self._select_purchases("cart_id = ?", cart_id)), None)

    def find_purchase(self, account_id: int, number: int) -> PurchaseRow | None:
        """Return a company's purchase by number, or None."""
        return next(iter(self._select_purchases("account_id = ? AND number = ?", account_id, number)), None)

    def list_purchases(
        self, account_id: int, status: PurchaseStatus | None = None, decided_since_ms: int = 0
    ) -> list[PurchaseRow]:
        """Return a company's purchases, newest first."""
        condition = "account_id = ? AND decided_at_ms >= ?" + ("" if status is None else f" AND status = '{status}'")
        return self._select_purchases(condition, account_id, decided_since_ms)

    def list_pending_purchases(self) -> list[PurchaseRow]:
        """Return the purchases that await approval in any company."""
        return self._select_purchases("status = ?", PurchaseStatus.PENDING.value)

    def _select_purchases(self, condition: str, *values: object) -> list[PurchaseRow]:
        return self._select(PurchaseRow, f"WHERE {condition} ORDER BY number DESC, cart_id", values)

    def get_last_purchase_number(self, account_id: int) -> int:
        """Return the number of a company's latest purchase, or 0."""
        sql = "SELECT coalesce(max(number), 0) FROM company_purchases WHERE account_id = ?"
        return self._get_int(sql, (account_id,))

    # Orders that were placed through an earlier home node

    def save_past_order(self, account_id: int, thread_id: bytes, summary: bytes, documents: bytes) -> None:
        """Insert or replace an imported order, as JSON."""
        self._upsert(
            "company_past_orders", {"account_id": account_id, "thread": thread_id}, summary=summary, documents=documents
        )

    def list_past_orders(self, account_id: int) -> list[bytes]:
        """Return the summaries of a company's imported orders."""
        sql = "SELECT summary FROM company_past_orders WHERE account_id = ? ORDER BY thread"
        return [row[0] for row in self._execute(sql, (account_id,))]

    def get_past_documents(self, account_id: int, thread_id: bytes) -> bytes | None:
        """Return the documents of an imported order, or None."""
        sql = "SELECT documents FROM company_past_orders WHERE account_id = ? AND thread = ?"
        return self._get(bytes, sql, (account_id, thread_id))

    def measure_imports(self) -> int:
        """Return the size in bytes of all companies' imported orders, and of the purchases that they belong to."""
        queries = (
            "SELECT coalesce(sum(length(summary) + length(documents)), 0) FROM company_past_orders",
            "SELECT coalesce(sum(length(content) + length(requester || purchase_order_number || cost_center"
            " || decided_by || comment) + 100), 0) FROM company_purchases WHERE length(encrypted_token) = 0",
        )
        return sum(map(self._get_int, queries))
