"""The items of carts that are too large for a cookie. Nothing links them to a person but the cookie's token."""

from __future__ import annotations

from coopnode.node.storage.feature_table import FeatureTable

GROUP_CHARS = 4
"""Carts whose tokens share this many first characters form a group."""


class LargeCartTable(FeatureTable):
    """Access to the `large_carts` table."""

    def get(self, token: str) -> str | None:
        """Return an encoded cart, or None."""
        return self._get(str, "SELECT data FROM large_carts WHERE token = ?", (token,))

    def save(self, token: str, data: str, now_ms: int, *, is_guest: bool, max_carts: int) -> None:
        """Insert or replace a cart. Beyond *max_carts* of its kind, the largest group loses its oldest."""
        self._upsert("large_carts", {"token": token}, is_guest=int(is_guest), updated_ms=now_ms, data=data)
        if self._get_int("SELECT count(*) FROM large_carts WHERE is_guest = ?", (int(is_guest),)) > max_carts:
            self._execute(
                "DELETE FROM large_carts WHERE token = (SELECT token FROM large_carts WHERE is_guest = ? ORDER BY"
                f" count(*) OVER (PARTITION BY substr(token, 1, {GROUP_CHARS})) DESC, updated_ms, token LIMIT 1)",
                (int(is_guest),),
            )

    def delete(self, token: str) -> None:
        """Delete a cart if it exists."""
        self._execute("DELETE FROM large_carts WHERE token = ?", (token,))

    def delete_before(self, updated_ms: int) -> None:
        """Delete the carts that were last changed before a time."""
        self._execute("DELETE FROM large_carts WHERE updated_ms < ?", (updated_ms,))
