"""Guests' consent to receive email, and the quotas on email without it.

Addresses are stored only as keyed hashes (`address_key`).
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum

from coopnode.node.storage.feature_table import FeatureTable


class EmailConsent(IntEnum):
    """Whether a guest receives email about a checkout or a goal room."""

    NONE = 0
    PENDING = 1
    """The address is unconfirmed. It gets email about an order, within quotas, but none about a room or report."""
    CONFIRMED = 2
    WITHDRAWN = 3
    """The guest confirmed the address and later unsubscribed."""


class EmailSubscriptionTable(FeatureTable):
    """Access to the `email_subscriptions`, `email_reservations` and `email_blocks` tables."""

    def add(self, subscription_id: bytes, address_key: str, consent: EmailConsent) -> None:
        """Store a subscription."""
        self._upsert("email_subscriptions", {"id": subscription_id}, address_key=address_key, consent=consent)

    def get_consent(self, subscription_id: bytes | None) -> EmailConsent:
        """Return the state of a subscription; `NONE` if there is none."""
        sql = "SELECT consent FROM email_subscriptions WHERE id = ?"
        return self._get(EmailConsent, sql, (subscription_id,)) or EmailConsent.NONE

    def is_active(self, checkout_id: bytes | None) -> bool:
        """Return whether a checkout's guest is emailed, which needs no confirmation."""
        return self.get_consent(checkout_id) in (EmailConsent.PENDING, EmailConsent.CONFIRMED)

    def list_unconfirmed(self, address_key: str) -> list[bytes]:
        """Return the IDs of the subscriptions that blocking an address would end."""
        sql = "SELECT id FROM email_subscriptions WHERE address_key = ? AND consent = ?"
        return [subscription_id for (subscription_id,) in self._execute(sql, (address_key, EmailConsent.PENDING))]

    def has_address(self, subscription_id: bytes, address_key: str) -> bool:
        """Return whether a subscription exists and is for this address."""
        sql = "SELECT 1 FROM email_subscriptions WHERE id = ? AND address_key = ?"
        return self._exists(sql, (subscription_id, address_key))

    def set_consent(self, subscription_id: bytes, consent: EmailConsent) -> None:
        """Change the state of an existing subscription."""
        self._execute("UPDATE email_subscriptions SET consent = ? WHERE id = ?", (consent, subscription_id))

    def delete(self, subscription_id: bytes | None) -> None:
        """Delete a subscription. It still counts as a request to its address."""
        self._execute("DELETE FROM email_subscriptions WHERE id = ?", (subscription_id,))

    def add_reservation(self, purpose: str, address_key: str, sender: str, now_ms: int) -> None:
        """Count an email to an address that has not been confirmed."""
        sql = "INSERT INTO email_reservations (purpose, address_key, sender, at_ms, job_id) VALUES (?, ?, ?, ?, 0)"
        self._execute(sql, (purpose, address_key, sender, now_ms))

    def use_reservation(self, purpose: str, address_key: str, job_id: int) -> bool:
        """Give a job an unused reservation unless it has one, and return whether it now has."""
        sql = (
            "UPDATE email_reservations SET job_id = ? WHERE id = (SELECT id FROM email_reservations"
            " WHERE purpose = ? AND address_key = ? AND (job_id = 0 OR job_id = ?) ORDER BY job_id DESC, id LIMIT 1)"
        )
        return self._execute(sql, (job_id, purpose, address_key, job_id)).rowcount > 0

    def count_reservations(
        self, purposes: Sequence[str], senders: Sequence[str], since_ms: int, address_key: str = ""
    ) -> list[int]:
        """Return the number of emails to an address, or with "" to any: in total, and then from each of *senders*.

        A sender is a path, and includes those below it: "a/b" counts toward "a".
        """
        by_sender = ", count(CASE WHEN sender = ? OR sender LIKE ? THEN 1 END)" * len(senders)
        patterns = [pattern for sender in senders for pattern in (sender, f"{sender}/%")]
        counts = self._execute(
            f"SELECT count(*){by_sender} FROM email_reservations"
            f" WHERE purpose IN ({', '.join('?' * len(purposes))}) AND at_ms >= ? AND ? IN ('', address_key)",
            (*patterns, *purposes, since_ms, address_key),
        ).fetchone()
        return [int(count) for count in counts]

    def block_address(self, address_key: str, until_ms: int) -> None:
        """Stop asking an address for consent, and delete its pending subscriptions."""
        self._upsert("email_blocks", {"address_key": address_key}, until_ms=until_ms)
        self._execute(
            "DELETE FROM email_subscriptions WHERE address_key = ? AND consent = ?", (address_key, EmailConsent.PENDING)
        )

    def is_blocked(self, address_key: str, now_ms: int) -> bool:
        """Return whether the owner of an address has refused further requests."""
        sql = "SELECT 1 FROM email_blocks WHERE address_key = ? AND until_ms > ?"
        return self._exists(sql, (address_key, now_ms))

    def delete_expired(self, requests_before_ms: int, now_ms: int) -> None:
        """Delete old requests and the blocks that have run out."""
        self._execute("DELETE FROM email_reservations WHERE at_ms < ?", (requests_before_ms,))
        self._execute("DELETE FROM email_blocks WHERE until_ms <= ?", (now_ms,))
