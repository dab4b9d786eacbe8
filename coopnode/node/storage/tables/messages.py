"""Sent and received direct messages, and the outbox of unacknowledged ones.

A thread is one conversation, such as an order. A message's private part holds personal data and can be erased
separately. Messages are decrypted and validated by the messaging package. A message stays in the outbox until its
receipt arrives or the member removes it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import StrEnum
from operator import attrgetter
from typing import NamedTuple

from msgspec import Struct

from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.table import Table


class DeliveryFailure(StrEnum):
    """The common reasons why a message could not be delivered. Pages show a translated label for each."""

    NO_ADDRESS = "the recipient's node has no public address"
    TIMED_OUT = "the recipient's node timed out"
    UNREACHABLE = "the recipient's node cannot be reached"
    NO_ENCRYPTION_KEY = "the recipient's node has not published an encryption key yet"
    REJECTED = "rejected by the recipient"
    """Followed by a colon and the technical reason."""


@StoredIn("outbox", key="message_id, member_id", renamed={"next_attempt_ms": "next_ms", "relay_count": "relayed"})
class OutboxEntry(Struct, frozen=True):
    """A message or receipt that is not known to have reached its recipient."""

    message_id: bytes
    member_id: bytes
    """The recipient."""
    receipt: bytes | None
    """The encoded receipt, if this entry delivers a receipt rather than a message."""
    since_ms: int
    next_attempt_ms: int
    """When to retry."""
    attempts: int
    relay_count: int
    """Number of relays that hold a copy."""
    last_error: str
    """Why the last attempt failed: a `DeliveryFailure`, or the text of a less common error."""


MAX_INT64 = 2**63 - 1


class StoredMessage(NamedTuple):
    """A stored direct message and its private part (erasable personal data)."""

    data: bytes
    private: bytes | None
    at_ms: int
    """When this node first stored it."""


class MessageTable(Table):
    """Access to the `messages`, `outbox`, `receipts` and `deleted_threads` tables."""

    # Messages

    def add(
        self,
        thread_id: bytes,
        author: bytes,
        number: int,
        message_id: bytes,
        data: bytes,
        private: bytes | None,
        at_ms: int,
    ) -> int:
        """Insert a direct message and return its local sequence number. Its (thread, author, number) must be unused."""
        columns = "thread, author, number, message_id, data, private, at_ms"
        row = thread_id, author, number, message_id, data, private, at_ms
        return self._execute(f"INSERT INTO messages ({columns}) VALUES (?, ?, ?, ?, ?, ?, ?)", row).lastrowid or 0

    def get_id_at(self, thread_id: bytes, author: bytes, number: int) -> bytes | None:
        """Return the ID of an author's *number*-th direct message in a thread, or None."""
        return self._get(
            bytes,
            "SELECT message_id FROM messages WHERE thread = ? AND author = ? AND number = ?",
            (thread_id, author, number),
        )

    def get(self, message_id: bytes) -> StoredMessage | None:
        """Return a direct message together with its erasable personal data, or None."""
        return self._get(StoredMessage, "SELECT data, private, at_ms FROM messages WHERE message_id = ?", (message_id,))

    def list_thread(self, thread_id: bytes) -> list[bytes]:
        """Return the direct messages of a thread, ordered by author and message number."""
        return [data for _, data in self._load_thread(thread_id)]

    def _load_thread(self, thread_id: bytes) -> list[tuple[int, bytes]]:
        sql = "SELECT /* cached */ at_ms, data FROM messages WHERE thread = ? ORDER BY author, number"
        return self._execute(sql, (thread_id,)).fetchall()

    def get_times_ms(self, thread_id: bytes, first_seq: int = 0) -> dict[bytes, int]:
        """Return when a thread's messages were first sent or received, by ID, from a local sequence number on."""
        sql = "SELECT message_id, at_ms FROM messages WHERE thread = ? AND id >= ?"
        return dict(self._execute(sql, (thread_id, first_seq)).fetchall())

    def set_time(self, message_id: bytes, at_ms: int) -> None:
        """Correct when a message was first received."""
        self._execute("UPDATE messages SET at_ms = ? WHERE message_id = ?", (at_ms, message_id))

    def list_after(self, thread_id: bytes, seq: int) -> list[tuple[int, bytes]]:
        """Return (sequence number, message) for a thread's messages stored after *seq*."""
        return list(
            self._execute("SELECT id, data FROM messages WHERE thread = ? AND id > ? ORDER BY id", (thread_id, seq))
        )

    def get_last_seq(self) -> int:
        """Return the local sequence number of the most recently stored direct message, or 0."""
        return self._get_int("SELECT coalesce(max(id), 0) FROM messages")

    def get_last_stored_ms(self) -> int:
        """Return when the most recent direct message was stored, or 0."""
        return self._get_int("SELECT coalesce((SELECT at_ms FROM messages ORDER BY id DESC LIMIT 1), 0)")

    def list_threads_after(self, time_ms: int) -> list[bytes]:
        """Return the threads with a message that was stored after a time. It scans the table, so it is for reports."""
        return self._list(bytes, "SELECT DISTINCT thread FROM messages WHERE at_ms > ? ORDER BY thread", (time_ms,))

    def get_first_activity_ms(self, thread_id: bytes) -> int:
        """Return when a thread's earliest message was first stored, even before a restore, or 0 if it has none."""
        return min((at_ms for at_ms, _ in self._load_thread(thread_id)), default=0)

    def get_last_activity_ms(self, thread_id: bytes) -> int:
        """Return when a thread's latest message was stored, or 0 if it has none."""
        return max((at_ms for at_ms, _ in self._load_thread(thread_id)), default=0)

    def list_first_from(self, author: bytes) -> list[bytes]:
        """Return a party's first message in each thread, oldest first. It scans the table, so it is for reports."""
        return self._list(bytes, "SELECT data FROM messages WHERE author = ? AND number = 0 ORDER BY id", (author,))

    def list_ids_with_member(self, member_id: bytes, since_ms: int) -> list[bytes]:
        """Return the IDs of messages since *since_ms* in all threads that involve a member, grouped by thread.

        A member is involved if they wrote a message, or appear as a recipient in the `receipts` or `outbox` table.
        """
        return self._list(
            bytes,
            "SELECT message_id FROM messages WHERE at_ms >= ? AND thread IN ("
            " SELECT thread FROM messages WHERE author BETWEEN ? AND ?"
            " UNION SELECT thread FROM messages JOIN receipts USING (message_id) WHERE receipts.member_id = ?"
            " UNION SELECT thread FROM messages JOIN outbox USING (message_id) WHERE outbox.member_id = ?"
            ") ORDER BY thread, id",
            (since_ms, member_id + b"\0", member_id + b"\xff", member_id, member_id),
        )

    def delete(self, message_id: bytes) -> None:
        """Delete a sent direct message that was rejected because another message in the thread had its number."""
        for table in ("messages", "outbox"):
            self._execute(f"DELETE FROM {table} WHERE message_id = ?", (message_id,))

    def replace(self, old_id: bytes, message_id: bytes, data: bytes, at_ms: int) -> None:
        """Put a message in the place of an undelivered one, and remove that from the outbox."""
        self._execute("DELETE FROM outbox WHERE message_id = ?", (old_id,))
        sql = "UPDATE messages SET message_id = ?, data = ?, at_ms = ? WHERE message_id = ?"
        self._execute(sql, (message_id, data, at_ms, old_id))

    def erase_private_parts(self, thread_id: bytes, postponed: Mapping[bytes, int] | None = None) -> int:
        """Erase the personal data attached to a thread's messages, and return how many messages had any.

        *postponed* maps the IDs of messages whose data must be kept for now to the time at which it is to be erased.
        """
        self._execute("DELETE FROM jobs WHERE subject_id = ? AND kind = 'email'", (thread_id,))
        self._execute("UPDATE messages SET erase_at_ms = NULL WHERE thread = ?", (thread_id,))
        for message_id, at_ms in (postponed or {}).items():
            self._execute("UPDATE messages SET erase_at_ms = ? WHERE message_id = ?", (at_ms, message_id))
        return self._execute(
            "UPDATE messages SET private = NULL WHERE thread = ? AND private IS NOT NULL AND erase_at_ms IS NULL",
            (thread_id,),
        ).rowcount

    def erase_expired_private_parts(self, now_ms: int) -> None:
        """Carry out the erasures that were postponed until now."""
        self._execute("UPDATE messages SET private = NULL, erase_at_ms = NULL WHERE erase_at_ms <= ?", (now_ms,))

    def delete_thread(self, thread_id: bytes) -> None:
        """Delete all direct messages of a conversation (thread), with their outbox entries and receipts.

        The opaque thread ID remains as a tombstone, so that late messages are discarded.
        """
        for table in ("outbox", "receipts"):
            self._execute(
                f"DELETE FROM {table} WHERE message_id IN (SELECT message_id FROM messages WHERE thread = ?)",
                (thread_id,),
            )
        self._execute("DELETE FROM messages WHERE thread = ?", (thread_id,))
        self._execute("DELETE FROM jobs WHERE subject_id = ? AND kind = 'email'", (thread_id,))
        self._execute("INSERT OR IGNORE INTO deleted_threads (thread) VALUES (?)", (thread_id,))

    def set_timer(self, thread_id: bytes, kind: str, at_ms: int | None) -> None:
        """Set when the handler for *kind* must process a thread again; None cancels the timer."""
        if at_ms is None:
            if self._exists("SELECT /* cached */ 1 FROM thread_timers WHERE thread = ?", (thread_id,)):
                self._execute("DELETE FROM thread_timers WHERE thread = ? AND kind = ?", (thread_id, kind))
        else:
            self._upsert("thread_timers", {"thread": thread_id, "kind": kind}, at_ms=at_ms)

    def list_due_timers(self, now_ms: int, limit: int) -> list[tuple[bytes, str]]:
        """Return (thread ID, kind) for the timers that have run out, oldest first."""
        return self._execute(
            "SELECT thread, kind FROM thread_timers WHERE at_ms <= ? ORDER BY at_ms, thread, kind LIMIT ?",
            (now_ms, limit),
        ).fetchall()

    def is_thread_deleted(self, thread_id: bytes) -> bool:
        """Return whether a message thread has been deleted, leaving only its ID as a tombstone."""
        return self._exists("SELECT /* cached */ 1 FROM deleted_threads WHERE thread = ?", (thread_id,))

    # Outbox

    def enqueue(self, message_id: bytes, member_id: bytes, now_ms: int, receipt: bytes | None = None) -> None:
        """Add a direct message or delivery receipt to the outbox, unless it is already queued."""
        self._execute(
            "INSERT OR IGNORE INTO outbox (message_id, member_id, receipt, since_ms, next_ms, attempts, relayed,"
            " last_error) VALUES (?, ?, ?, ?, 0, 0, 0, '')",
            (message_id, member_id, receipt, now_ms),
        )

    def requeue(self, message_id: bytes, member_id: bytes, now_ms: int) -> None:
        """Put a direct message back in the outbox for a recipient that has lost it.

        It is resent even if another node holds a copy for relay, because the recipient may have lost the key to that
        copy.
        """
        self._execute(
            "INSERT INTO outbox (message_id, member_id, receipt, since_ms, next_ms, attempts, relayed, last_error)"
            " VALUES (?, ?, NULL, ?, 0, 0, 0, '') ON CONFLICT (message_id, member_id)"
            " DO UPDATE SET receipt = NULL, next_ms = 0, relayed = 0",
            (message_id, member_id, now_ms),
        )

    def list_due_recipients(self, now_ms: int, latest_ms: int) -> list[bytes]:
        """Return the members for whom outbox messages are due, longest waiting first.

        A message scheduled after *latest_ms* also counts as due: such a late time means that the clock was set back.
        """
        return self._list(
            bytes,
            "SELECT member_id FROM outbox WHERE next_ms <= ? OR next_ms > ?"
            " GROUP BY member_id ORDER BY min(next_ms), min(since_ms)",
            (now_ms, latest_ms),
        )

    def list_due(self, member_id: bytes, now_ms: int, latest_ms: int, limit: int) -> list[OutboxEntry]:
        """Return the outbox entries that are due to be sent to a member, oldest first."""
        return self._select(
            OutboxEntry,
            "WHERE member_id = ? AND (next_ms <= ? OR next_ms > ?) ORDER BY since_ms, rowid LIMIT ?",
            (member_id, now_ms, latest_ms, limit),
        )

    def get_next_due_ms(self) -> int | None:
        """Return when the next attempt to deliver a direct message is due, or None if the outbox is empty."""
        due_ms: int | None = self._execute("SELECT min(next_ms) FROM outbox").fetchone()[0]
        return due_ms

    def list_unacknowledged(self, thread_id: bytes | None = None) -> list[OutboxEntry]:
        """Return the sent messages without a receipt, oldest first, optionally only those of one thread."""
        condition = "" if thread_id is None else "AND message_id IN (SELECT message_id FROM messages WHERE thread = ?)"
        return self._select(
            OutboxEntry,
            f"WHERE receipt IS NULL {condition} ORDER BY since_ms, rowid",
            () if thread_id is None else (thread_id,),
        )

    def list_unacknowledged_after(self, time_ms: int) -> list[bytes]:
        """Return the IDs of the messages that were stored after a time and that no recipient has acknowledged."""
        return self._list(
            bytes,
            "SELECT DISTINCT outbox.message_id FROM outbox CROSS JOIN messages"
            " WHERE messages.message_id = outbox.message_id AND receipt IS NULL AND at_ms > ?"
            " AND NOT EXISTS (SELECT 1 FROM receipts WHERE receipts.message_id = outbox.message_id)",
            (time_ms,),
        )

    def get_backlog(self) -> tuple[int, int]:
        """Return the number of unacknowledged direct messages and when the oldest was queued, or (0, 0)."""
        row = self._execute("SELECT count(*), coalesce(min(since_ms), 0) FROM outbox WHERE receipt IS NULL")
        count, since_ms = row.fetchone()
        return count, since_ms

    def reschedule(self, entries: Iterable[OutboxEntry]) -> None:
        """Record failed delivery attempts for outbox entries, and when to retry them."""
        to_row = attrgetter("next_attempt_ms", "attempts", "relay_count", "last_error", "message_id", "member_id")
        self._execute_many(
            "UPDATE outbox SET next_ms = ?, attempts = ?, relayed = ?, last_error = ?"
            " WHERE message_id = ? AND member_id = ?",
            map(to_row, entries),
        )

    def retry_now(self, member_id: bytes) -> int:
        """Make all outbox entries for a member due immediately, and return how many there are."""
        return self._execute("UPDATE outbox SET next_ms = 0 WHERE member_id = ?", (member_id,)).rowcount

    def mark_delivered(self, message_id: bytes, member_id: bytes, receipt: bytes | None) -> None:
        """Remove a delivered message from the outbox, and store the recipient's *receipt* if there is one."""
        self._execute("DELETE FROM outbox WHERE message_id = ? AND member_id = ?", (message_id, member_id))
        if receipt is not None:
            self.save_receipt(message_id, member_id, receipt)

    def save_receipt(self, message_id: bytes, member_id: bytes, receipt: bytes) -> None:
        """Store a member's first delivery receipt for a direct message. The outbox is unchanged."""
        self._execute(
            "INSERT OR IGNORE INTO receipts (message_id, member_id, data) VALUES (?, ?, ?)",
            (message_id, member_id, receipt),
        )

    def get_receipt(self, message_id: bytes, member_id: bytes) -> bytes | None:
        """Return a member's delivery receipt for a direct message, or None."""
        return self._get(
            bytes, "SELECT data FROM receipts WHERE message_id = ? AND member_id = ?", (message_id, member_id)
        )
