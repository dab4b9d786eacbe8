"""The versions of sellers' legal texts that orders refer to. Each is stored once, however many orders name it."""

from __future__ import annotations

from coopnode.node.storage.feature_table import FeatureTable


class LegalTextTable(FeatureTable):
    """Access to the `legal_texts` table. `digest` is the SHA-256 of the text."""

    def add(self, member_id: bytes, kind: str, digest: bytes, language: str, text: str) -> None:
        """Store a version unless it is already stored."""
        sql = (
            "INSERT INTO legal_texts (member, kind, digest, language, content) VALUES (?, ?, ?, ?, ?)"
            " ON CONFLICT DO NOTHING"
        )
        self._execute(sql, (member_id, kind, digest, language, text))

    def get(self, member_id: bytes, kind: str, digest: bytes) -> tuple[str, str] | None:
        """Return a version's language and text, or None if it is not stored."""
        sql = "SELECT language, content FROM legal_texts WHERE member = ? AND kind = ? AND digest = ?"
        row = self._execute(sql, (member_id, kind, digest)).fetchone()
        return None if row is None else (row[0], row[1])
