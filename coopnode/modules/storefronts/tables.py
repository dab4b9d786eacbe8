"""Storefront commissions and license requests, as stored by sellers and by storefront owners.

Commission amounts can be rebuilt from the orders' messages. Payments and license requests are stored only here.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("commissions", key="seller, thread", renamed={"thread_id": "thread", "order_number": "number"})
@dataclass(frozen=True, slots=True)
class CommissionRow:
    """A storefront's commission on one order."""

    seller: bytes
    """The member that sold the goods and owes the commission."""
    thread_id: bytes
    """The order's thread."""
    curator: bytes
    """The member that runs the storefront."""
    storefront: str
    order_number: str
    """The seller's order number."""
    currency: str
    amount_minor: int
    is_due: bool
    """Whether the seller has confirmed a payment."""
    at_ms: int
    """When the commission became due or, until then, when the order was accepted."""
    on_statement: bool = False
    """Whether it is settled through the co-op's monthly bill to each member rather than directly."""
    unconfirmed_minor: int = 0
    """If only a part is due, the rest."""

    @property
    def pending_minor(self) -> int:
        """The commission on what the seller has not confirmed as paid."""
        return self.unconfirmed_minor if self.is_due else self.amount_minor


class LicenseRequestStatus(StrEnum):
    """The status of a request to show a seller's products in a storefront."""

    OPEN = "open"
    GRANTED = "granted"
    REJECTED = "rejected"


@StoredIn("license_requests", key="seller, curator", renamed={"thread_id": "thread"})
@dataclass(frozen=True, slots=True)
class LicenseRequestRow:
    """A request to show a seller's products in a storefront."""

    seller: bytes
    curator: bytes
    thread_id: bytes
    storefront: str
    text: str
    at_ms: int
    status: LicenseRequestStatus = LicenseRequestStatus.OPEN
    rejection_reason: str = ""


class StorefrontTable(FeatureTable):
    """Access to the tables of commissions, storefront statistics and license requests."""

    # Commissions

    def save_commission(self, commission: CommissionRow) -> None:
        """Insert or update a storefront's commission on an order.

        An update changes the timestamp only if `is_due` changes.
        """
        self._insert(
            commission,
            "ON CONFLICT (seller, thread)"
            " DO UPDATE SET unconfirmed_minor = excluded.unconfirmed_minor, number = excluded.number,"
            " amount_minor = excluded.amount_minor,"
            " at_ms = CASE WHEN commissions.is_due = excluded.is_due THEN commissions.at_ms ELSE excluded.at_ms END,"
            " is_due = excluded.is_due, on_statement = excluded.on_statement",
        )

    def list_commissions(self) -> list[CommissionRow]:
        """Return all commissions that this member earns or owes, newest first."""
        return self._select(CommissionRow, "ORDER BY at_ms DESC, seller, thread")

    def save_dispute(self, thread_id: bytes, reason: str) -> None:
        """Store the latest reason in a dispute's thread."""
        self._upsert("commission_disputes", {"thread": thread_id}, reason=reason)

    def get_disputes(self) -> dict[bytes, str]:
        """Return the reasons of the disputes that are not withdrawn, by thread."""
        return dict(self._execute("SELECT thread, reason FROM commission_disputes WHERE reason <> ''"))

    # Statistics

    def add_views(self, storefront: str, day: int, *, visits: int, embed_views: int) -> None:
        """Add to a storefront's counts for a day, which is counted from the Unix epoch."""
        self._execute(
            "INSERT INTO storefront_views (storefront, day, visits, embed_views) VALUES (?, ?, ?, ?)"
            " ON CONFLICT (storefront, day)"
            " DO UPDATE SET visits = storefront_views.visits + excluded.visits,"
            " embed_views = storefront_views.embed_views + excluded.embed_views",
            (storefront, day, visits, embed_views),
        )

    def list_views(self, storefront: str) -> list[tuple[int, int, int]]:
        """Return a storefront's (day, visits, embed views)."""
        sql = "SELECT day, visits, embed_views FROM storefront_views WHERE storefront = ? ORDER BY day"
        return list(self._execute(sql, (storefront,)))

    def add_order(self, thread_id: bytes, storefront: str, at_ms: int) -> None:
        """Record that an order came through a storefront. Idempotent."""
        sql = (
            "INSERT INTO storefront_orders (thread, storefront, at_ms) VALUES (?, ?, ?) ON CONFLICT (thread) DO NOTHING"
        )
        self._execute(sql, (thread_id, storefront, at_ms))

    def list_order_times(self, storefront: str) -> dict[bytes, int]:
        """Return when each of a storefront's orders was recorded, by thread ID."""
        sql = "SELECT thread, at_ms FROM storefront_orders WHERE storefront = ? ORDER BY thread"
        return {row[0]: row[1] for row in self._execute(sql, (storefront,))}

    # License requests

    def save_license_request(self, request: LicenseRequestRow) -> bool:
        """Store a storefront license request or its rejection, and return whether anything changed.

        A request that was already granted is overwritten only by a newer request.
        """
        return self._insert(
            request,
            "ON CONFLICT (seller, curator)"
            " DO UPDATE SET thread = excluded.thread, storefront = excluded.storefront, text = excluded.text,"
            " at_ms = excluded.at_ms, status = excluded.status, rejection_reason = excluded.rejection_reason"
            " WHERE excluded.at_ms > license_requests.at_ms"
            " OR (excluded.status = 'rejected' AND license_requests.status = 'open')",
        )

    def list_license_requests(self) -> list[LicenseRequestRow]:
        """Return all license requests, oldest first."""
        return self._select(LicenseRequestRow, "ORDER BY at_ms, seller, curator")

    def set_license_request_status(self, seller: bytes, curator: bytes, status: LicenseRequestStatus) -> None:
        """Update the status of a license request."""
        self._execute(
            "UPDATE license_requests SET status = ? WHERE seller = ? AND curator = ?", (status.value, seller, curator)
        )
