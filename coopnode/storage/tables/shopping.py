"""The local member's shopping lists and remembered product choices. They are never shared with other nodes."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ShoppingListRow:
    """A saved shopping list."""

    name: str
    encoded: str
    """The list and its choices, encoded as in a share link."""
    changed_ms: int


class ShoppingTable:
    """Access to the `shopping_lists` and `shopping_choices` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection

    def save_list(self, shopping_list: ShoppingListRow) -> None:
        """Insert or replace a list by name."""
        row = (shopping_list.name, shopping_list.encoded, shopping_list.changed_ms)
        self._connection.execute("INSERT OR REPLACE INTO shopping_lists VALUES (?, ?, ?)", row)

    def get_list(self, name: str) -> ShoppingListRow | None:
        """Return a list by name, or None."""
        row = self._connection.execute("SELECT * FROM shopping_lists WHERE name = ?", (name,)).fetchone()
        return None if row is None else ShoppingListRow(*row)

    def list_all(self) -> list[ShoppingListRow]:
        """Return all lists, most recently changed first."""
        return [
            ShoppingListRow(*row)
            for row in self._connection.execute("SELECT * FROM shopping_lists ORDER BY changed_ms DESC")
        ]

    def delete_list(self, name: str) -> bool:
        """Delete a list and return whether it existed."""
        return self._connection.execute("DELETE FROM shopping_lists WHERE name = ?", (name,)).rowcount > 0

    def save_choice(self, words: str, choice: str) -> None:
        """Remember the product chosen for a search text. An empty *choice* deletes it."""
        self._connection.execute("DELETE FROM shopping_choices WHERE query = ?", (words,))
        if choice:
            self._connection.execute("INSERT INTO shopping_choices VALUES (?, ?)", (words, choice))

    def get_choices(self) -> dict[str, str]:
        """Return all remembered choices by search text."""
        return dict(self._connection.execute("SELECT query, choice FROM shopping_choices"))
