"""Responses to requests for quotation (RFQs), both sent and received."""

from __future__ import annotations

from dataclasses import astuple, dataclass

from coopnode.storage.module_table import ModuleTable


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


class RfqResponseTable(ModuleTable):
    """Access to the `rfq_responses` table."""

    def save(self, response: RfqResponseRow) -> None:
        """Insert a response to a request for quotation, or update the one in the same message thread.

        An update keeps the response's link to a goal room.
        """
        self._db.execute(
            "INSERT INTO rfq_responses VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (thread) DO UPDATE"
            " SET kind = excluded.kind, text = excluded.text, skus = excluded.skus, at_ms = excluded.at_ms",
            astuple(response),
        )

    def list_all(self) -> list[RfqResponseRow]:
        """Return all responses to requests for quotation, newest first."""
        rows = self._db.execute("SELECT * FROM rfq_responses ORDER BY at_ms DESC, thread")
        return [RfqResponseRow(*row) for row in rows]

    def get(self, thread_id: bytes) -> RfqResponseRow | None:
        """Return the response to a request for quotation that belongs to this message thread, or None."""
        row = self._db.execute("SELECT * FROM rfq_responses WHERE thread = ?", (thread_id,)).fetchone()
        return None if row is None else RfqResponseRow(*row)

    def set_room(self, thread_id: bytes, room_id: bytes | None) -> None:
        """Link a response to a request for quotation with a goal room, or unlink it with None."""
        self._db.execute("UPDATE rfq_responses SET room = ? WHERE thread = ?", (room_id, thread_id))

    def delete_before(self, at_ms: int) -> None:
        """Delete the responses to requests for quotation that are older than *at_ms*."""
        self._db.execute("DELETE FROM rfq_responses WHERE at_ms < ?", (at_ms,))
