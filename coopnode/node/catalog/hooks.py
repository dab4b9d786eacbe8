"""The hook through which modules add sellers to the catalog."""

from __future__ import annotations

from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook


@Hook
def list_external_sellers(tx: Transaction) -> dict[bytes, str]:
    """Return the names, by ID, of the sellers from outside the co-op whom buyers have been shown."""
