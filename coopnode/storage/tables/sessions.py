"""Admin sessions and one-time login links. Only token hashes are stored."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class SessionRow:
    """A logged-in browser session."""

    token_hash: bytes
    created_at_ms: int
    last_seen_ms: int
    device: str
    """The browser's description of itself."""


class SessionTable:
    """Access to the `sessions` and `login_links` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection

    def add(self, session: SessionRow) -> None:
        """Store a new admin login session."""
        row = (session.token_hash, session.created_at_ms, session.last_seen_ms, session.device)
        self._connection.execute("INSERT INTO sessions VALUES (?, ?, ?, ?)", row)

    def get(self, token_hash: bytes) -> SessionRow | None:
        """Return the admin login session with this token hash, even if it has expired, or None."""
        row = self._connection.execute("SELECT * FROM sessions WHERE token_hash = ?", (token_hash,)).fetchone()
        return None if row is None else SessionRow(*row)

    def list_all(self) -> list[SessionRow]:
        """Return all admin login sessions, most recently used first."""
        return [SessionRow(*row) for row in self._connection.execute("SELECT * FROM sessions ORDER BY seen_ms DESC")]

    def touch(self, token_hash: bytes, now_ms: int) -> None:
        """Update the time at which an admin login session was last used."""
        self._connection.execute("UPDATE sessions SET seen_ms = ? WHERE token_hash = ?", (now_ms, token_hash))

    def delete(self, token_hash: bytes) -> None:
        """Delete an admin login session."""
        self._connection.execute("DELETE FROM sessions WHERE token_hash = ?", (token_hash,))

    def delete_all(self) -> None:
        """Delete all sessions and login links."""
        self._connection.execute("DELETE FROM sessions")
        self._connection.execute("DELETE FROM login_links")

    def delete_expired(self, created_before_ms: int, seen_before_ms: int, now_ms: int) -> None:
        """Delete sessions that are too old or have been idle too long, and expired login links."""
        cutoffs = (created_before_ms, seen_before_ms)
        self._connection.execute("DELETE FROM sessions WHERE created_ms < ? OR seen_ms < ?", cutoffs)
        self._connection.execute("DELETE FROM login_links WHERE expires_ms < ?", (now_ms,))

    def add_login_link(self, token_hash: bytes, expires_at_ms: int) -> None:
        """Store a one-time login link."""
        self._connection.execute("INSERT INTO login_links VALUES (?, ?)", (token_hash, expires_at_ms))

    def is_login_link_valid(self, token_hash: bytes, now_ms: int) -> bool:
        """Return whether a login link is unused and unexpired."""
        row = self._connection.execute(
            "SELECT 1 FROM login_links WHERE token_hash = ? AND expires_ms >= ?", (token_hash, now_ms)
        ).fetchone()
        return row is not None

    def consume_login_link(self, token_hash: bytes, now_ms: int) -> bool:
        """Delete a login link and return whether it was valid."""
        is_valid = self.is_login_link_valid(token_hash, now_ms)
        self._connection.execute("DELETE FROM login_links WHERE token_hash = ?", (token_hash,))
        return is_valid
