"""What a buyer account owns: addresses and checkouts."""

from __future__ import annotations

from coopnode.node.storage.feature_table import FeatureTable


class BuyerAccountTable(FeatureTable):
    """Access to the `buyer_addresses` and `buyer_checkouts` tables."""

    def save_address(self, account_id: int, address_id: int, address: bytes, *, is_default: bool) -> None:
        """Insert or replace an address, given as JSON. A new default replaces the previous one."""
        if is_default:
            self._execute("UPDATE buyer_addresses SET is_default = 0 WHERE account_id = ?", (account_id,))
        self._upsert(
            "buyer_addresses", {"account_id": account_id, "id": address_id}, address=address, is_default=int(is_default)
        )

    def list_addresses(self, account_id: int) -> dict[int, bytes]:
        """Return an account's addresses as JSON by ID: the default first, then the oldest."""
        sql = "SELECT id, address FROM buyer_addresses WHERE account_id = ? ORDER BY is_default DESC, id"
        return dict(self._execute(sql, (account_id,)))

    def delete_address(self, account_id: int, address_id: int) -> None:
        """Delete one of an account's addresses."""
        self._execute("DELETE FROM buyer_addresses WHERE account_id = ? AND id = ?", (account_id, address_id))

    def add_checkout(self, account_id: int, checkout_id: bytes, placed_at_ms: int) -> None:
        """Add a checkout to an account's history, which exempts its orders from the retention period for guests."""
        self._upsert("buyer_checkouts", {"account_id": account_id, "cart_id": checkout_id}, placed_at_ms=placed_at_ms)

    def list_checkouts(self, account_id: int) -> list[bytes]:
        """Return the IDs of an account's checkouts, newest first."""
        sql = "SELECT cart_id FROM buyer_checkouts WHERE account_id = ? ORDER BY placed_at_ms DESC, cart_id"
        return [row[0] for row in self._execute(sql, (account_id,))]

    def has_checkout(self, checkout_id: bytes) -> bool:
        """Return whether a checkout is in any account's history."""
        return self._exists("SELECT 1 FROM buyer_checkouts WHERE cart_id = ?", (checkout_id,))

    def delete_checkout(self, checkout_id: bytes | None) -> None:
        """Remove a checkout from every history."""
        self._execute("DELETE FROM buyer_checkouts WHERE cart_id = ?", (checkout_id,))
