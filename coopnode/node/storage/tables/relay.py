"""Encrypted envelopes relayed for offline members, and this member's own messaging keys.

This node cannot decrypt relayed envelopes.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.table import Table


@StoredIn("messaging_keys", key="key_id", renamed={"created_at_ms": "created_ms"})
class MessagingKeyRow(Struct, frozen=True):
    """A key pair for direct messages addressed to this member."""

    key_id: bytes
    public: bytes
    secret: bytes
    """The private key, encrypted by the keystore."""
    created_at_ms: int


class RelayTable(Table):
    """Access to the `relayed_envelopes` and `messaging_keys` tables."""

    # Relayed envelopes

    def add_envelope(self, envelope_id: bytes, member_id: bytes, sender: bytes, data: bytes, now_ms: int) -> None:
        """Store an encrypted message (envelope) for the offline member *member_id*."""
        self._execute(
            "INSERT OR IGNORE INTO relayed_envelopes (envelope_id, member_id, sender, data, received_ms)"
            " VALUES (?, ?, ?, ?, ?)",
            (envelope_id, member_id, sender, data, now_ms),
        )

    def has_envelope(self, envelope_id: bytes) -> bool:
        """Return whether this encrypted message (envelope) is already held for relay."""
        return self._exists("SELECT 1 FROM relayed_envelopes WHERE envelope_id = ?", (envelope_id,))

    def get_size_bytes(self, *, sender: bytes | None = None, member_id: bytes | None = None) -> int:
        """Return the total size of the encrypted messages held for relay, optionally for one sender or recipient."""
        where = "1 = 1"
        values = []
        if sender is not None:
            where = "sender = ?"
            values = [sender]
        elif member_id is not None:
            where = "member_id = ?"
            values = [member_id]
        return self._get_int(f"SELECT coalesce(sum(length(data)), 0) FROM relayed_envelopes WHERE {where}", values)

    def list_envelopes(self, member_id: bytes, limit: int) -> list[bytes]:
        """Return the encrypted messages held for an offline member, oldest first."""
        return self._list(
            bytes,
            "SELECT data FROM relayed_envelopes WHERE member_id = ? ORDER BY received_ms, rowid LIMIT ?",
            (member_id, limit),
        )

    def delete_envelopes(self, member_id: bytes, envelope_ids: Iterable[bytes]) -> None:
        """Delete the encrypted messages held for a member once that member has received them."""
        self._execute_many(
            "DELETE FROM relayed_envelopes WHERE member_id = ? AND envelope_id = ?",
            ((member_id, envelope_id) for envelope_id in envelope_ids),
        )

    def delete_before(self, received_before_ms: int) -> int:
        """Delete the expired messages held for relay, and return how many were deleted."""
        return self._execute("DELETE FROM relayed_envelopes WHERE received_ms < ?", (received_before_ms,)).rowcount

    # Own keys

    def add_key(self, key: MessagingKeyRow) -> None:
        """Store a new key pair for encrypting direct messages to this member."""
        self._insert(key)

    def list_keys(self) -> list[MessagingKeyRow]:
        """Return this member's message encryption keys, newest first."""
        return self._select(MessagingKeyRow, "ORDER BY created_ms DESC, rowid DESC")

    def get_key(self, key_id: bytes) -> MessagingKeyRow | None:
        """Return this member's message encryption key with the given ID, or None."""
        return self._select_one(MessagingKeyRow, "WHERE key_id = ?", (key_id,), is_cached=True)

    def delete_key(self, key_id: bytes) -> None:
        """Permanently delete a message encryption key. Messages encrypted to it can no longer be read."""
        self._execute("DELETE FROM messaging_keys WHERE key_id = ?", (key_id,))
