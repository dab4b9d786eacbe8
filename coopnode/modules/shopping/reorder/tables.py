"""Reorder rules for this member's listings. They are never shared with other nodes."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("reorder_rules", key="sku")
class ReorderRuleRow(Struct, frozen=True):
    """The reorder rule for one listing."""

    sku: str
    reorder_point_milli: int
    """Reorder when stock falls to this quantity or below, in thousandths."""
    line: str
    """What to buy, as a shopping list line."""


class ReorderRuleTable(FeatureTable):
    """Access to the `reorder_rules` table, which has one rule per SKU."""

    def save(self, rule: ReorderRuleRow) -> None:
        """Insert or replace the reorder rule for a SKU."""
        self._save(rule)

    def list_all(self) -> list[ReorderRuleRow]:
        """Return all reorder rules, sorted by SKU."""
        return self._select(ReorderRuleRow, "ORDER BY sku")

    def delete(self, sku: str) -> bool:
        """Delete the reorder rule for a SKU and return whether it existed."""
        return self._execute("DELETE FROM reorder_rules WHERE sku = ?", (sku,)).rowcount > 0
