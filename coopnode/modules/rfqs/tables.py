"""The requests for quotation (RFQs) sent to chosen sellers, and the responses to posted ones."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("rfq_responses", key="thread", renamed={"thread_id": "thread", "room_id": "room"})
@dataclass(frozen=True, slots=True)
class RfqResponseRow:
    """One member's response to another member's request for quotation (RFQ)."""

    thread_id: bytes
    """Thread of the message that carried the response."""
    requester: bytes
    responder: bytes
    rfq_key: str
    """Key of the requester's RFQ record."""
    kind: str
    """`offer`, `goal` or `help`."""
    text: str
    skus: str
    """The responder's SKUs, one per line."""
    at_ms: int
    room_id: bytes | None = None
    """The goal room in which the conversation continues, if any."""


class RfqResponseTable(FeatureTable):
    """Access to the `rfq_responses` table."""

    def save(self, response: RfqResponseRow) -> None:
        """Insert a response to a request for quotation, or update the one in the same message thread.

        An update keeps the response's link to a goal room.
        """
        self._insert(
            response,
            "ON CONFLICT (thread)"
            " DO UPDATE SET kind = excluded.kind, text = excluded.text, skus = excluded.skus,"
            " at_ms = excluded.at_ms",
        )

    def list_all(self) -> list[RfqResponseRow]:
        """Return all responses to requests for quotation, newest first."""
        return self._select(RfqResponseRow, "ORDER BY at_ms DESC, thread")

    def get(self, thread_id: bytes) -> RfqResponseRow | None:
        """Return the response to a request for quotation that belongs to this message thread, or None."""
        return self._select_one(RfqResponseRow, "WHERE thread = ?", (thread_id,))

    def set_room(self, thread_id: bytes, room_id: bytes | None) -> None:
        """Link a response to a request for quotation with a goal room, or unlink it with None."""
        self._execute("UPDATE rfq_responses SET room = ? WHERE thread = ?", (room_id, thread_id))

    def delete_before(self, at_ms: int) -> None:
        """Delete the responses to requests for quotation that are older than *at_ms*."""
        self._execute("DELETE FROM rfq_responses WHERE at_ms < ?", (at_ms,))


@StoredIn("sent_rfqs", key="thread", renamed={"thread_id": "thread"})
@dataclass(frozen=True, slots=True)
class SentRfqRow:
    """One seller's copy of a request for quotation."""

    thread_id: bytes
    rfq_id: bytes
    account_id: int
    requester: str
    """The email address of the company's user, who is told of the seller's answers."""
    created_at_ms: int
    purchase_id: bytes | None = None
    """The checkout in which a company has accepted the quote."""


class SentRfqTable(FeatureTable):
    """Access to the `sent_rfqs` table."""

    def save(self, rfq: SentRfqRow) -> None:
        """Insert or replace one seller's copy of a request for quotation."""
        self._save(rfq)

    def get(self, thread_id: bytes) -> SentRfqRow | None:
        """Return the request for quotation in an order thread, or None."""
        return self._select_one(SentRfqRow, "WHERE thread = ?", (thread_id,))

    def list_ids(self, account_id: int, limit: int = 2**31 - 1, since_ms: int = 0, requester: str = "") -> list[bytes]:
        """Return the IDs of a buyer's latest requests for quotation, or only one *requester*'s, newest first."""
        rows = self._execute(
            "SELECT DISTINCT rfq_id, created_at_ms FROM sent_rfqs WHERE account_id = ? AND created_at_ms >= ?"
            " AND (requester = ? OR ? = '') ORDER BY created_at_ms DESC, rfq_id LIMIT ?",
            (account_id, since_ms, requester, requester, limit),
        )
        return [row[0] for row in rows]

    def list_threads(self, status: str) -> list[bytes]:
        """Return the order threads, of all buyers, that have this status."""
        sql = "SELECT DISTINCT thread FROM sent_rfqs JOIN orders USING (thread) WHERE status = ? ORDER BY thread"
        return [row[0] for row in self._execute(sql, (status,))]

    def delete(self, account_ids: Iterable[int], thread_ids: Iterable[bytes]) -> None:
        """Delete the requests of these buyers, and those in these order threads."""
        self._execute_many("DELETE FROM sent_rfqs WHERE account_id = ?", zip(account_ids))
        self._execute_many("DELETE FROM sent_rfqs WHERE thread = ?", zip(thread_ids))
