"""Pending order notifications per channel, guests' order links, and saved replies.

A notification stores only the order and the event kind, never names or message text.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum


class DeliveryChannel(StrEnum):
    """The channels through which a notification is delivered. The values are column names."""

    WEB = "seen"
    """Viewed on the order page."""
    WEBHOOK = "webhook_sent"
    """Posted to the operator's webhook."""
    EMAIL = "email_sent"
    """Sent by email."""


_ALL_DELIVERED_SQL = " AND ".join(f"{channel.value} = 1" for channel in DeliveryChannel)


@dataclass(frozen=True, slots=True)
class NotificationRow:
    """A notification to a buyer or seller of an order event that the other one caused."""

    notification_id: int
    thread_id: bytes
    side: str
    """The side to notify: `buyer` or `seller`."""
    event_kind: str
    at_ms: int


class NotificationTable:
    """Access to the `notifications`, `guest_links` and `saved_replies` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    def add(
        self, thread_id: bytes, side: str, event_kind: str, at_ms: int, channels: frozenset[DeliveryChannel]
    ) -> None:
        """Queue a notification of an order event for delivery through the given channels."""
        if channels:
            delivered_flags = (channel not in channels for channel in DeliveryChannel)
            self._db.execute(
                "INSERT INTO notifications (thread, side, event_kind, at_ms, seen, webhook_sent, email_sent) "
                "VALUES (?, ?, ?, "
                "?, ?, ?, ?)",
                (thread_id, side, event_kind, at_ms, *delivered_flags),
            )

    def has_unseen(self, thread_id: bytes, side: str, event_kind: str) -> bool:
        """Return whether an unseen notification of this kind exists for the order."""
        row = self._db.execute(
            "SELECT 1 FROM notifications WHERE thread = ? AND side = ? AND event_kind = ? AND seen = 0",
            (thread_id, side, event_kind),
        ).fetchone()
        return row is not None

    def has_unsent_email(self, thread_id: bytes, side: str, event_kind: str) -> bool:
        """Return whether an email of this kind is queued for the order."""
        sql = "SELECT 1 FROM notifications WHERE thread = ? AND side = ? AND event_kind = ? AND email_sent = 0"
        return self._db.execute(sql, (thread_id, side, event_kind)).fetchone() is not None

    def list_undelivered(self, channel: DeliveryChannel, since_ms: int, limit: int = 100) -> list[NotificationRow]:
        """Return the notifications since *since_ms* that have not been delivered through a channel, oldest first.

        New orders come before all others, so that a backlog cannot delay them.
        """
        condition = f"NOT {channel.value} AND at_ms >= ?"
        rows = self._db.execute(
            f"SELECT id, thread, side, event_kind, at_ms FROM notifications WHERE {condition} "
            "ORDER BY event_kind <> 'place_order', at_ms, id LIMIT ?",
            (since_ms, limit),
        )
        return [NotificationRow(*row) for row in rows]

    def mark_delivered(self, notification_id: int, channel: DeliveryChannel) -> None:
        """Mark a notification as delivered through a channel, and delete it once all channels are done."""
        self._db.execute(f"UPDATE notifications SET {channel.value} = 1 WHERE id = ?", (notification_id,))
        self._db.execute(f"DELETE FROM notifications WHERE id = ? AND {_ALL_DELIVERED_SQL}", (notification_id,))

    def mark_seen(self, thread_id: bytes, side: str) -> int:
        """Mark an order's notifications as seen, and return how many were unseen."""
        unseen_count = self._db.execute(
            "UPDATE notifications SET seen = 1 WHERE thread = ? AND side = ? AND seen = 0", (thread_id, side)
        ).rowcount
        if unseen_count:
            self._db.execute(
                f"DELETE FROM notifications WHERE thread = ? AND side = ? AND {_ALL_DELIVERED_SQL}", (thread_id, side)
            )
        return unseen_count

    def get_unseen(self, side: str, thread_ids: Sequence[bytes]) -> dict[bytes, list[str]]:
        """Return the event kinds of the given orders' unseen notifications, keyed by order (thread) ID."""
        events: defaultdict[bytes, list[str]] = defaultdict(list)
        condition = f"thread IN ({', '.join('?' * len(thread_ids))}) AND side = ? AND seen = 0"
        for thread_id, event_kind in self._db.execute(
            f"SELECT thread, event_kind FROM notifications WHERE {condition} ORDER BY id", (*thread_ids, side)
        ):
            events[thread_id].append(event_kind)
        return dict(events)

    def withdraw(self, thread_id: bytes, side: str, event_kind: str) -> None:
        """Delete the notifications of one kind of order event, for example because the recipient has responded."""
        self._db.execute(
            "DELETE FROM notifications WHERE thread = ? AND side = ? AND event_kind = ?", (thread_id, side, event_kind)
        )

    def delete_for_order(self, thread_id: bytes, side: str) -> None:
        """Delete the buyer's or the seller's notifications for an order."""
        self._db.execute("DELETE FROM notifications WHERE thread = ? AND side = ?", (thread_id, side))

    def delete_before(self, at_ms: int) -> None:
        """Delete notifications older than *at_ms*."""
        self._db.execute("DELETE FROM notifications WHERE at_ms < ?", (at_ms,))

    # Guest order links

    def save_guest_token(self, cart_id: bytes, encrypted_token: bytes) -> None:
        """Store a guest's encrypted access token, for the order link in emails."""
        self._db.execute("INSERT OR REPLACE INTO guest_links VALUES (?, ?)", (cart_id, encrypted_token))

    def get_guest_token(self, cart_id: bytes) -> bytes | None:
        """Return the encrypted access token for a guest's order link, or None."""
        row = self._db.execute("SELECT ciphertext FROM guest_links WHERE cart_id = ?", (cart_id,)).fetchone()
        return None if row is None else bytes(row[0])

    def delete_orphaned_tokens(self) -> None:
        """Delete the access tokens and email subscriptions of checkouts whose orders no longer exist."""
        is_orphaned = "cart_id NOT IN (SELECT cart_id FROM orders WHERE cart_id IS NOT NULL)"
        self._db.execute(
            f"DELETE FROM email_subscriptions WHERE id IN (SELECT cart_id FROM guest_links WHERE {is_orphaned})"
        )
        self._db.execute(f"DELETE FROM guest_links WHERE {is_orphaned}")

    # Saved replies

    def get_replies(self) -> dict[str, str]:
        """Return the seller's saved replies (reusable messages to buyers), keyed by name."""
        return dict(self._db.execute("SELECT name, text FROM saved_replies ORDER BY name COLLATE NOCASE"))

    def save_reply(self, name: str, text: str) -> None:
        """Insert or replace a seller's saved reply (a reusable message to buyers)."""
        self._db.execute("INSERT OR REPLACE INTO saved_replies VALUES (?, ?)", (name, text))

    def delete_reply(self, name: str) -> bool:
        """Delete a seller's saved reply (a reusable message to buyers) and return whether it existed."""
        return self._db.execute("DELETE FROM saved_replies WHERE name = ?", (name,)).rowcount > 0
