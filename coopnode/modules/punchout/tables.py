"""PunchOut: each company's connection, its browser sessions, its purchase orders and the documents sent about them."""

from __future__ import annotations

from dataclasses import dataclass

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.tables.jobs import JobRow

PUNCHOUT_JOB = "punchout"
"""Sends a document. Its key is the payload ID, and its destination the account ID. It is gone once that is done."""


@StoredIn("punchout_connections", key="account_id")
@dataclass(frozen=True, slots=True)
class PunchOutConnectionRow:
    """The link between a company and its procurement system."""

    account_id: int
    identity: str
    """The cXML `From` identity and the OCI user name."""
    secret: bytes
    """Encrypted, like `outbound_secret`."""
    return_urls: str
    """One per line."""
    outbound_url: str
    """Where confirmations and ship notices go; "" to send none."""
    outbound_secret: bytes


@StoredIn("punchout_orders", key="cart_id")
@dataclass(frozen=True, slots=True)
class PunchOutOrderRow:
    """A purchase order that was accepted."""

    cart_id: bytes
    account_id: int
    content: bytes
    """JSON."""


@StoredIn("punchout_documents", key="account_id, number", renamed={"thread_id": "thread"})
@dataclass(frozen=True, slots=True)
class PunchOutDocumentRow:
    """A cXML request on its way to a procurement system."""

    account_id: int
    number: int
    """Counts from 1 in each company."""
    cart_id: bytes
    thread_id: bytes
    subject: str
    """`confirmation`, or `shipment` and its number. A later document on the same subject updates this one."""
    digest: bytes
    payload_id: str
    created_at_ms: int
    request: str
    """The XML inside `Request`."""


class PunchOutTable(FeatureTable):
    """Access to the `punchout_*` tables."""

    def save_connection(self, connection: PunchOutConnectionRow) -> None:
        """Insert or replace a company's connection."""
        self._save(connection)

    def pause_connection(self, account_id: int) -> None:
        """Clear a connection's secret and outbound URL. Unlike saving it, this leaves a disabled module disabled."""
        sql = "UPDATE punchout_connections SET secret = ?, outbound_url = '' WHERE account_id = ?"
        self._execute(sql, (b"", account_id))

    def get_connection(self, account_id: int) -> PunchOutConnectionRow | None:
        """Return a company's connection, or None."""
        return self._select_one(PunchOutConnectionRow, "WHERE account_id = ?", (account_id,))

    def count_connections(self) -> int:
        """Return how many procurement systems can log in."""
        return self._get(int, "SELECT count(*) FROM punchout_connections WHERE secret <> ?", (b"",)) or 0

    def list_connections(self, identity: str) -> list[PunchOutConnectionRow]:
        """Return the connections with this identity. Their secrets differ."""
        return self._select(PunchOutConnectionRow, "WHERE identity = ? ORDER BY account_id", (identity,))

    def list_all_connections(self) -> list[PunchOutConnectionRow]:
        """Return every company's connection."""
        return self._select(PunchOutConnectionRow, "ORDER BY account_id")

    def delete_connection(self, account_id: int) -> None:
        """Delete a company's connection, sessions and documents. Its orders stay, so that none is accepted twice."""
        for table in ("punchout_connections", "punchout_sessions", "punchout_documents"):
            self._execute(f"DELETE FROM {table} WHERE account_id = ?", (account_id,))
        self._jobs.delete(kind=PUNCHOUT_JOB, destination=str(account_id))

    def delete_company(self, account_id: int) -> None:
        """Delete all that is stored for a company."""
        self.delete_connection(account_id)
        self._execute("DELETE FROM punchout_orders WHERE account_id = ?", (account_id,))

    # Sessions

    def add_session(self, token_hash: bytes, account_id: int, expires_at_ms: int, content: bytes) -> None:
        """Store a session, given as JSON."""
        row = (token_hash, account_id, expires_at_ms, content)
        self._execute(
            "INSERT INTO punchout_sessions (token_hash, account_id, expires_at_ms, content) VALUES (?, ?, ?, ?)", row
        )

    def get_session(self, token_hash: bytes, now_ms: int) -> bytes | None:
        """Return a session that has not expired, or None."""
        sql = "SELECT content FROM punchout_sessions WHERE token_hash = ? AND expires_at_ms > ?"
        return self._get(bytes, sql, (token_hash, now_ms))

    def count_sessions(self, account_id: int) -> int:
        """Return the number of a company's sessions."""
        sql = "SELECT count(*) FROM punchout_sessions WHERE account_id = ?"
        return self._get_int(sql, (account_id,))

    def delete_sessions(self, now_ms: int, token_hash: bytes = b"", account_id: int = -1) -> None:
        """Delete the expired sessions, the one with *token_hash* and all of *account_id*."""
        sql = "DELETE FROM punchout_sessions WHERE expires_at_ms <= ? OR token_hash = ? OR account_id = ?"
        self._execute(sql, (now_ms, token_hash, account_id))

    # Orders

    def add_order(self, order: PunchOutOrderRow) -> None:
        """Store a purchase order."""
        self._insert(order)

    def get_order(self, cart_id: bytes) -> PunchOutOrderRow | None:
        """Return the purchase order behind a checkout, or None."""
        return self._select_one(PunchOutOrderRow, "WHERE cart_id = ?", (cart_id,))

    def count_open_orders(self) -> int:
        """Return how many of the purchase orders' sellers have yet to ship or decline."""
        sql = (
            "SELECT count(*) FROM punchout_orders JOIN orders USING (cart_id)"
            " WHERE status IN ('requested', 'quoted', 'ordered', 'accepted')"
        )
        return self._get_int(sql)

    # Documents

    def queue_document(self, document: PunchOutDocumentRow, company_name: str) -> None:
        """Store a document and queue it behind the earlier ones about the same order, which it may refer to."""
        self._insert(document)
        self._jobs.add(
            JobRow(
                PUNCHOUT_JOB,
                document.payload_id,
                document.created_at_ms,
                destination=str(document.account_id),
                ordering_key=f"{PUNCHOUT_JOB} {document.thread_id.hex()}",
                subject_id=document.thread_id,
                origin=company_name,
            )
        )

    def delete_document(self, thread_id: bytes, payload_id: str) -> None:
        """Delete a document that will not be sent."""
        self._execute("DELETE FROM punchout_documents WHERE thread = ? AND payload_id = ?", (thread_id, payload_id))

    def list_documents(self, account_id: int, limit: int) -> list[PunchOutDocumentRow]:
        """Return a company's latest documents, newest first."""
        return self._select_where("account_id = ? ORDER BY number DESC LIMIT ?", account_id, limit)

    def list_order_documents(self, thread_id: bytes) -> list[PunchOutDocumentRow]:
        """Return the documents about one seller's order, oldest first."""
        return self._select_where("thread = ? ORDER BY number", thread_id)

    def requeue(self, account_id: int) -> None:
        """Start again with all of a company's unsent documents."""
        self._jobs.restart(kind=PUNCHOUT_JOB, destination=str(account_id))

    def _select_where(self, condition: str, *values: object) -> list[PunchOutDocumentRow]:
        return self._select(PunchOutDocumentRow, f"WHERE {condition}", values)
