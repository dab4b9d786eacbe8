"""Order notifications, guests' order links, and saved replies.

A notification stores only the order and the event kind, never names or message text.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from enum import StrEnum

import msgspec

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.tables.jobs import JobRow


class DeliveryChannel(StrEnum):
    """The channels through which a notification is delivered. Those that send it are kinds of jobs."""

    WEB = "web"
    """Viewed on the order page."""
    WEBHOOK = "notification_webhook"
    """Posted to the operator's webhook."""
    EMAIL = "notification_email"
    """Sent by email."""


REMOTE_GUEST_SCOPE = "remote_guest"
"""The recipient of a seller's emails to the guest of a site without a mail server."""
_MAX_JOBS_PER_ORDER = 10_000


class NotificationRow(msgspec.Struct, frozen=True):
    """A notification to a buyer or seller of an order event that the other one caused."""

    notification_id: int
    thread_id: bytes
    side: str
    """The side to notify: `buyer` or `seller`."""
    event_kind: str
    at_ms: int
    sender: str = ""
    """For an email to an unconfirmed address, whose quota it counts toward."""
    event_id: str = ""
    """The ID of the order event's message, in hex, or what else the notification's builder needs."""


def decode_notification(job: JobRow) -> NotificationRow:
    """Return the notification that a job sends."""
    return msgspec.json.decode(job.payload, type=NotificationRow)


class NotificationTable(FeatureTable):
    """Access to the `notifications`, `guest_links` and `saved_replies` tables."""

    def add(
        self,
        thread_id: bytes,
        side: str,
        event_kind: str,
        at_ms: int,
        channels: frozenset[DeliveryChannel],
        sender: str = "",
        *,
        event_id: str = "",
    ) -> None:
        """Queue a notification of an order event for delivery through the given channels."""
        if not channels:
            return
        sql = "INSERT INTO notifications (thread, side, event_kind, at_ms) VALUES (?, ?, ?, ?)"
        number = self._execute(sql, (thread_id, side, event_kind, at_ms)).lastrowid or 0
        if DeliveryChannel.WEB not in channels:
            self._execute("DELETE FROM notifications WHERE id = ?", (number,))
        payload = msgspec.json.encode(NotificationRow(number, thread_id, side, event_kind, at_ms, sender, event_id))
        # New orders and buyers have their own workers, so that a backlog of other notifications cannot delay them.
        if event_kind == "place_order":
            destination = "new orders"
        elif side in ("guest", REMOTE_GUEST_SCOPE):
            destination = "buyers"
        else:
            destination = ""
        for channel in sorted(channels - {DeliveryChannel.WEB}):
            key = f"{side} {event_kind} {number}"
            self._jobs.add(JobRow(channel, key, at_ms, payload, destination, subject_id=thread_id))

    def has_unseen(self, thread_id: bytes, side: str, event_kind: str) -> bool:
        """Return whether an unseen notification of this kind exists for the order."""
        return self._exists(
            "SELECT 1 FROM notifications WHERE thread = ? AND side = ? AND event_kind = ?",
            (thread_id, side, event_kind),
        )

    def list_unsent_emails(self, thread_id: bytes, side: str, event_kind: str = "") -> list[JobRow]:
        """Return the jobs of an order's emails that are queued or have failed, newest first."""
        return [job for job in self._list_jobs(thread_id, side, event_kind) if job.kind == DeliveryChannel.EMAIL]

    def mark_seen(self, thread_id: bytes, side: str) -> int:
        """Mark an order's notifications as seen, and return how many were unseen."""
        return self._execute("DELETE FROM notifications WHERE thread = ? AND side = ?", (thread_id, side)).rowcount

    def get_unseen(self, side: str, thread_ids: Sequence[bytes]) -> dict[bytes, list[str]]:
        """Return the event kinds of the given orders' unseen notifications, keyed by order (thread) ID."""
        events: defaultdict[bytes, list[str]] = defaultdict(list)
        condition = f"thread IN ({', '.join('?' * len(thread_ids))}) AND side = ?"
        for thread_id, event_kind in self._execute(
            f"SELECT thread, event_kind FROM notifications WHERE {condition} ORDER BY id", (*thread_ids, side)
        ):
            events[thread_id].append(event_kind)
        return dict(events)

    def withdraw(self, thread_id: bytes, side: str, event_kind: str) -> None:
        """Delete the notifications of one kind of order event, for example because the recipient has responded."""
        self._execute(
            "DELETE FROM notifications WHERE thread = ? AND side = ? AND event_kind = ?", (thread_id, side, event_kind)
        )
        for job in self._list_jobs(thread_id, side, event_kind):
            self._jobs.delete(job_id=job.job_id)

    def delete_for_order(self, thread_id: bytes, side: str) -> None:
        """Delete the buyer's or the seller's notifications for an order."""
        self.mark_seen(thread_id, side)
        for job in self._list_jobs(thread_id, side):
            self._jobs.delete(job_id=job.job_id)

    def delete_before(self, at_ms: int) -> None:
        """Delete notifications older than *at_ms*."""
        self._execute("DELETE FROM notifications WHERE at_ms < ?", (at_ms,))
        for channel in DeliveryChannel:
            self._jobs.delete_before(at_ms, kind=channel)

    def _list_jobs(self, thread_id: bytes, side: str, event_kind: str = "") -> list[JobRow]:
        prefix = f"{side} {event_kind} " if event_kind else f"{side} "
        jobs = self._jobs.list_latest(_MAX_JOBS_PER_ORDER, subject_id=thread_id)
        return [job for job in jobs if job.kind in tuple(DeliveryChannel) and job.key.startswith(prefix)]

    # Guest order links

    def save_guest_token(self, cart_id: bytes, encrypted_token: bytes) -> None:
        """Store a guest's encrypted access token, for the order link in emails."""
        self._upsert("guest_links", {"cart_id": cart_id}, ciphertext=encrypted_token)

    def get_guest_token(self, cart_id: bytes) -> bytes | None:
        """Return the encrypted access token for a guest's order link, or None."""
        return self._get(bytes, "SELECT ciphertext FROM guest_links WHERE cart_id = ?", (cart_id,))

    def delete_orphaned_tokens(self) -> None:
        """Delete the access tokens and email subscriptions of checkouts whose orders no longer exist."""
        is_orphaned = "cart_id NOT IN (SELECT cart_id FROM orders WHERE cart_id IS NOT NULL)"
        self._execute(
            f"DELETE FROM email_subscriptions WHERE id IN (SELECT cart_id FROM guest_links WHERE {is_orphaned})"
        )
        self._execute(f"DELETE FROM guest_links WHERE {is_orphaned}")

    # Saved replies

    def get_replies(self) -> dict[str, str]:
        """Return the seller's saved replies (reusable messages to buyers), keyed by name."""
        return dict(self._execute("SELECT name, text FROM saved_replies ORDER BY name COLLATE NOCASE"))

    def save_reply(self, name: str, text: str) -> None:
        """Insert or replace a seller's saved reply (a reusable message to buyers)."""
        self._upsert("saved_replies", {"name": name}, text=text)

    def delete_reply(self, name: str) -> bool:
        """Delete a seller's saved reply (a reusable message to buyers) and return whether it existed."""
        return self._execute("DELETE FROM saved_replies WHERE name = ?", (name,)).rowcount > 0
