"""Guests' consent to receive email, and the limit on asking for it.

Addresses are stored only as keyed hashes (`address_key`).
"""

from __future__ import annotations

import sqlite3
from enum import IntEnum


class EmailConsent(IntEnum):
    """Whether a guest receives email about a checkout or a goal room."""

    NONE = 0
    PENDING = 1
    """The guest was asked for consent. Nothing else is sent until they confirm."""
    CONFIRMED = 2
    WITHDRAWN = 3
    """The guest confirmed the address and later unsubscribed."""


class EmailSubscriptionTable:
    """Access to the `email_subscriptions`, `email_consent_requests` and `email_blocks` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    def add(self, subscription_id: bytes, address_key: str, consent: EmailConsent) -> None:
        """Store a subscription."""
        self._db.execute(
            "INSERT OR REPLACE INTO email_subscriptions VALUES (?, ?, ?)", (subscription_id, address_key, consent)
        )

    def record_request(self, address_key: str, request_id: bytes, now_ms: int) -> None:
        """Count an email to an address that has not been confirmed."""
        self._db.execute(
            "INSERT OR REPLACE INTO email_consent_requests VALUES (?, ?, ?)", (address_key, request_id, now_ms)
        )

    def get_consent(self, subscription_id: bytes | None) -> EmailConsent:
        """Return the state of a subscription; `NONE` if there is none."""
        row = self._db.execute("SELECT consent FROM email_subscriptions WHERE id = ?", (subscription_id,)).fetchone()
        return EmailConsent.NONE if row is None else EmailConsent(row[0])

    def set_consent(self, subscription_id: bytes, consent: EmailConsent) -> None:
        """Change the state of an existing subscription."""
        self._db.execute("UPDATE email_subscriptions SET consent = ? WHERE id = ?", (consent, subscription_id))

    def delete(self, subscription_id: bytes | None) -> None:
        """Delete a subscription. It still counts as a request to its address."""
        self._db.execute("DELETE FROM email_subscriptions WHERE id = ?", (subscription_id,))

    def count_requests(self, address_key: str, since_ms: int) -> int:
        """Return how often an address was asked for consent since *since_ms*."""
        sql = "SELECT count(*) FROM email_consent_requests WHERE address_key = ? AND at_ms >= ?"
        return int(self._db.execute(sql, (address_key, since_ms)).fetchone()[0])

    def block_address(self, address_key: str, until_ms: int) -> None:
        """Stop asking an address for consent, and delete its pending subscriptions."""
        self._db.execute("INSERT OR REPLACE INTO email_blocks VALUES (?, ?)", (address_key, until_ms))
        self._db.execute(
            "DELETE FROM email_subscriptions WHERE address_key = ? AND consent = ?", (address_key, EmailConsent.PENDING)
        )

    def is_blocked(self, address_key: str, now_ms: int) -> bool:
        """Return whether the owner of an address has refused further requests."""
        sql = "SELECT 1 FROM email_blocks WHERE address_key = ? AND until_ms > ?"
        return self._db.execute(sql, (address_key, now_ms)).fetchone() is not None

    def delete_expired(self, requests_before_ms: int, now_ms: int) -> None:
        """Delete old requests and the blocks that have run out."""
        self._db.execute("DELETE FROM email_consent_requests WHERE at_ms < ?", (requests_before_ms,))
        self._db.execute("DELETE FROM email_blocks WHERE until_ms <= ?", (now_ms,))
