"""Offers at negotiated prices that this node's member has made."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("offers", key="id", renamed={"offer_id": "id"})
class OfferRow(Struct, frozen=True):
    """An offer, with the request that it answers and the order that accepted it."""

    offer_id: bytes
    terms: str
    """JSON."""
    until_ms: int
    buyer: bytes
    """The member whose node may order it."""
    request_thread: bytes | None = None
    order_thread: bytes | None = None


class OfferTable(FeatureTable):
    """Access to the `offers` and `offer_authors` tables."""

    def add(self, offer: OfferRow) -> None:
        """Store a new offer."""
        self._insert(offer)

    def get(self, offer_id: bytes) -> OfferRow | None:
        """Return an offer by ID, or None."""
        return self._select_one(OfferRow, "WHERE id = ?", (offer_id,))

    def find_answer(self, request_thread: bytes) -> OfferRow | None:
        """Return the offer that answers a request for quotation, or None."""
        return self._select_one(OfferRow, "WHERE request_thread = ?", (request_thread,))

    def set_order(self, offer_id: bytes, order_thread: bytes) -> None:
        """Record which order has accepted an offer."""
        self._execute("UPDATE offers SET order_thread = ? WHERE id = ?", (order_thread, offer_id))

    def set_author(self, offer_id: bytes, author: str) -> None:
        """Record who has made an offer."""
        self._upsert("offer_authors", {"offer": offer_id}, author=author)

    def list_by_author(self, author: str) -> list[OfferRow]:
        """Return the offers that a user has made."""
        clauses = "WHERE id IN (SELECT offer FROM offer_authors WHERE author = ?) ORDER BY id"
        return self._select(OfferRow, clauses, (author,))

    def set_expiry(self, offer_id: bytes, until_ms: int) -> None:
        """Change until when an offer can be ordered."""
        self._execute("UPDATE offers SET until_ms = ? WHERE id = ?", (until_ms, offer_id))

    def delete(self, offer_id: bytes) -> None:
        """Delete an offer."""
        self._execute("DELETE FROM offers WHERE id = ?", (offer_id,))
        self._execute("DELETE FROM offer_authors WHERE offer = ?", (offer_id,))

    def delete_unused(self, expired_before_ms: int) -> None:
        """Delete the offers that expired before the given time without an order."""
        self._execute("DELETE FROM offers WHERE order_thread IS NULL AND until_ms < ?", (expired_before_ms,))
        self._execute("DELETE FROM offer_authors WHERE NOT EXISTS (SELECT 1 FROM offers WHERE id = offer)")
