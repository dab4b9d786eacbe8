"""Admin sessions and one-time login links. Only token hashes are stored."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("sessions", key="token_hash", renamed={"created_at_ms": "created_ms", "last_seen_ms": "seen_ms"})
class SessionRow(Struct, frozen=True):
    """A logged-in browser session."""

    token_hash: bytes
    user_id: int
    created_at_ms: int
    last_seen_ms: int
    fresh_until_ms: int
    """Until when the user may make sensitive changes without authenticating again."""
    device: str
    """The browser's description of itself."""


class SessionTable(FeatureTable):
    """Access to the `sessions` and `login_links` tables."""

    def add(self, session: SessionRow) -> None:
        """Store a new admin login session."""
        self._insert(session)

    def get(self, token_hash: bytes) -> SessionRow | None:
        """Return the admin login session with this token hash, even if it has expired, or None."""
        return self._select_one(SessionRow, "WHERE token_hash = ?", (token_hash,))

    def list_all(self) -> list[SessionRow]:
        """Return all admin login sessions, most recently used first."""
        return self._select(SessionRow, "ORDER BY seen_ms DESC")

    def touch(self, token_hash: bytes, now_ms: int) -> None:
        """Update the time at which an admin login session was last used."""
        self._execute("UPDATE sessions SET seen_ms = ? WHERE token_hash = ?", (now_ms, token_hash))

    def delete(self, token_hash: bytes) -> None:
        """Delete an admin login session."""
        self._execute("DELETE FROM sessions WHERE token_hash = ?", (token_hash,))

    def delete_for_user(self, user_id: int) -> None:
        """Delete a user's sessions and login links."""
        self._execute("DELETE FROM sessions WHERE user_id = ?", (user_id,))
        self._execute("DELETE FROM login_links WHERE user_id = ?", (user_id,))

    def delete_all(self) -> None:
        """Delete all sessions and login links."""
        self._execute("DELETE FROM sessions")
        self.delete_login_links()

    def delete_login_links(self) -> None:
        """Delete all login links."""
        self._execute("DELETE FROM login_links")

    def delete_expired(self, created_before_ms: int, seen_before_ms: int, now_ms: int) -> None:
        """Delete sessions that are too old or have been idle too long, and expired login links."""
        cutoffs = (created_before_ms, seen_before_ms)
        self._execute("DELETE FROM sessions WHERE created_ms < ? OR seen_ms < ?", cutoffs)
        self._execute("DELETE FROM login_links WHERE expires_ms < ?", (now_ms,))

    def add_login_link(self, token_hash: bytes, user_id: int, expires_at_ms: int) -> None:
        """Store a one-time login link."""
        self._execute(
            "INSERT INTO login_links (token_hash, user_id, expires_ms) VALUES (?, ?, ?)",
            (token_hash, user_id, expires_at_ms),
        )

    def find_login_link(self, token_hash: bytes, now_ms: int) -> int | None:
        """Return the ID of a login link's user, or None if the link is used or expired."""
        return self._get(
            int, "SELECT user_id FROM login_links WHERE token_hash = ? AND expires_ms >= ?", (token_hash, now_ms)
        )

    def consume_login_link(self, token_hash: bytes, now_ms: int) -> int | None:
        """Like `find_login_link`, and delete the link."""
        user_id = self.find_login_link(token_hash, now_ms)
        self._execute("DELETE FROM login_links WHERE token_hash = ?", (token_hash,))
        return user_id
