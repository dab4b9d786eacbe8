"""Permanent archive of each poll's proposal, counted ballots and comments.

The archive is not gossiped. Members that join later can request it.
"""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.node.storage.table import Table
from coopnode.protocol.governance.statements import SignedStatement


class PollArchiveTable(Table):
    """Access to the `poll_archive` table."""

    def add_statements(self, poll_id: bytes, statements: Iterable[SignedStatement]) -> None:
        """Archive a poll's signed proposal, ballots or comments, ignoring duplicates."""
        self._execute_many(
            "INSERT OR IGNORE INTO poll_archive (poll, kind, member_id, item_id, data) VALUES (?, ?, ?, ?, ?)",
            [
                (poll_id, statement.kind, statement.member_id, statement.statement_id, statement.signed.to_bytes())
                for statement in statements
            ],
        )

    def list_statements(self, poll_id: bytes, kind: str) -> list[bytes]:
        """Return a poll's archived proposal, ballots or comments (by *kind*), encoded and ordered by author."""
        return self._list(
            bytes,
            "SELECT data FROM poll_archive WHERE poll = ? AND kind = ? ORDER BY member_id, item_id",
            (poll_id, kind),
        )

    def delete_statements(self, poll_id: bytes, kind: str) -> None:
        """Delete a poll's archived statements of one *kind*, such as the ballots of a count that became void."""
        self._execute("DELETE FROM poll_archive WHERE poll = ? AND kind = ?", (poll_id, kind))
