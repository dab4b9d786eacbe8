"""Offers at negotiated prices that this node's member has made."""

from __future__ import annotations

import sqlite3
from dataclasses import astuple, dataclass


@dataclass(frozen=True, slots=True)
class OfferRow:
    """An offer, with the request that it answers and the order that accepted it."""

    offer_id: bytes
    terms: str
    """JSON."""
    until_ms: int
    buyer: bytes
    """The member whose node may order it."""
    request_thread: bytes | None = None
    order_thread: bytes | None = None


class OfferTable:
    """Access to the `offers` table."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    def add(self, offer: OfferRow) -> None:
        """Store a new offer."""
        self._db.execute("INSERT INTO offers VALUES (?, ?, ?, ?, ?, ?)", astuple(offer))

    def get(self, offer_id: bytes) -> OfferRow | None:
        """Return an offer by ID, or None."""
        row = self._db.execute("SELECT * FROM offers WHERE id = ?", (offer_id,)).fetchone()
        return None if row is None else OfferRow(*row)

    def find_answer(self, request_thread: bytes) -> OfferRow | None:
        """Return the offer that answers a request for quotation, or None."""
        row = self._db.execute("SELECT * FROM offers WHERE request_thread = ?", (request_thread,)).fetchone()
        return None if row is None else OfferRow(*row)

    def set_order(self, offer_id: bytes, order_thread: bytes) -> None:
        """Record which order has accepted an offer."""
        self._db.execute("UPDATE offers SET order_thread = ? WHERE id = ?", (order_thread, offer_id))

    def delete(self, offer_id: bytes) -> None:
        """Delete an offer."""
        self._db.execute("DELETE FROM offers WHERE id = ?", (offer_id,))

    def delete_unused(self, expired_before_ms: int) -> None:
        """Delete the offers that expired before the given time without an order."""
        self._db.execute("DELETE FROM offers WHERE order_thread IS NULL AND until_ms < ?", (expired_before_ms,))
