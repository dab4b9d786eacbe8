"""What this node knows and has decided about partners."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.catalog import hooks
from coopnode.node.storage import Transaction
from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("partner_states", key="coop_id")
class PartnerStateRow(Struct, frozen=True):
    """What a state proof has shown."""

    coop_id: bytes
    name: str = ""
    slot: int = 0
    voted_for: bytes = b""
    """Our co-op's ID if the partner's policy names it. A successor has another."""
    checked_at_ms: int = 0


@StoredIn("partner_sellers", key="local_id")
class PartnerSellerRow(Struct, frozen=True):
    """A member of a partner."""

    local_id: bytes
    coop_id: bytes
    member_id: bytes
    name: str
    """With the co-op's name first, because sellers name themselves."""


class PartnerTable(FeatureTable):
    """Access to the module's tables."""

    def get_state(self, coop_id: bytes) -> PartnerStateRow:
        """Return a partner's state, which is empty until one is proved."""
        row = self._select_one(PartnerStateRow, "WHERE coop_id = ?", (coop_id,), is_cached=True)
        return row or PartnerStateRow(coop_id)

    def save_state(self, row: PartnerStateRow) -> None:
        """Store a state, unless a later block has been seen."""
        if row.slot >= self.get_state(row.coop_id).slot:
            self._save(row)

    def list_blocks(self) -> list[str]:
        """Return the disabled URLs and hex co-op IDs."""
        return self._list(str, "SELECT /* cached */ target FROM partner_blocks ORDER BY target")

    def set_blocked(self, target: str, is_blocked: bool) -> None:
        """Disable or enable a URL or hex co-op ID."""
        self._execute("DELETE FROM partner_blocks WHERE target = ?", (target,))
        if is_blocked:
            self._execute("INSERT INTO partner_blocks (target) VALUES (?)", (target,))

    def get_seller(self, local_id: bytes) -> PartnerSellerRow | None:
        """Return a seller, or None."""
        return self._select_one(PartnerSellerRow, "WHERE local_id = ?", (local_id,))

    def add_seller(self, row: PartnerSellerRow) -> None:
        """Record or rename a seller."""
        if row != self.get_seller(row.local_id):
            self._save(row)


@hooks.list_external_sellers.implement
def list_external_sellers(tx: Transaction) -> dict[bytes, str]:
    """Return the names of the sellers that buyers have been shown, by local ID."""
    return dict(tx.connection.execute("SELECT local_id, name FROM partner_sellers").fetchall())
