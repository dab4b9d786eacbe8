"""Saved shopping lists and remembered product preferences. They are never shared with other nodes."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("shopping_lists", key="name")
class ShoppingListRow(Struct, frozen=True):
    """A saved shopping list."""

    name: str
    encoded: str
    """The list and its preferences, encoded as in a share link."""
    updated_at_ms: int


class ShoppingTable(FeatureTable):
    """Access to the `shopping_lists` and `shopping_preferences` tables."""

    def save_list(self, shopping_list: ShoppingListRow) -> None:
        """Insert or replace a shopping list by name."""
        self._save(shopping_list)

    def get_list(self, name: str) -> ShoppingListRow | None:
        """Return a saved shopping list by name, or None."""
        return self._select_one(ShoppingListRow, "WHERE name = ?", (name,))

    def list_all(self) -> list[ShoppingListRow]:
        """Return all saved shopping lists, most recently changed first."""
        return self._select(ShoppingListRow, "ORDER BY updated_at_ms DESC")

    def delete_list(self, name: str) -> bool:
        """Delete a saved shopping list and return whether it existed."""
        return self._execute("DELETE FROM shopping_lists WHERE name = ?", (name,)).rowcount > 0

    def save_preference(self, key: str, preference: str, account_id: int) -> None:
        """Save the product preference for a shopping list line. An empty *preference* deletes it."""
        self._execute("DELETE FROM shopping_preferences WHERE account_id = ? AND line_key = ?", (account_id, key))
        if preference:
            seq = "SELECT COALESCE(MAX(seq), 0) + 1 FROM shopping_preferences WHERE account_id = ?"
            row = account_id, key, preference, account_id
            self._execute(
                f"INSERT INTO shopping_preferences (account_id, line_key, preference, seq) VALUES (?, ?, ?, ({seq}))",
                row,
            )

    def get_preferences(self, account_id: int) -> dict[str, str]:
        """Return the saved product preferences, keyed by the shopping list line that they apply to."""
        sql = "SELECT line_key, preference FROM shopping_preferences WHERE account_id = ?"
        return dict(self._execute(sql, (account_id,)))

    def prune_preferences(self, account_id: int, keep: int) -> None:
        """Delete all but an account's latest preferences."""
        first = "SELECT seq FROM shopping_preferences WHERE account_id = ? ORDER BY seq DESC LIMIT 1 OFFSET ?"
        self._execute(
            f"DELETE FROM shopping_preferences WHERE account_id = ? AND seq <= ({first})",
            (account_id, account_id, keep),
        )


class AccountListTable(FeatureTable):
    """Access to the `buyer_lists` table."""

    def save_list(self, account_id: int, shopping_list: ShoppingListRow) -> None:
        """Insert or replace an account's shopping list by name."""
        self._upsert(
            "buyer_lists",
            {"account_id": account_id, "name": shopping_list.name},
            encoded=shopping_list.encoded,
            updated_at_ms=shopping_list.updated_at_ms,
        )

    def list_lists(self, account_id: int) -> list[ShoppingListRow]:
        """Return an account's shopping lists, most recently changed first."""
        sql = "SELECT name, encoded, updated_at_ms FROM buyer_lists WHERE account_id = ? ORDER BY 3 DESC, name"
        return self._list(ShoppingListRow, sql, (account_id,))

    def delete_list(self, account_id: int, name: str) -> None:
        """Delete one of an account's shopping lists."""
        self._execute("DELETE FROM buyer_lists WHERE account_id = ? AND name = ?", (account_id, name))
