"""The hooks for imports, and for products whose stock another system keeps."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook


class ReportSale(Protocol):
    """Queues a change of stock, in whole units, for the source system. Idempotent for each *reference*."""

    def __call__(self, reference: str, sku: str, location: str, quantity_change: int, now_ms: int) -> object: ...


@Hook
def find_stock_source(tx: Transaction, sku: str) -> ReportSale | None:
    """Return how to tell the system that a product comes from about a sale, or None if it comes from none."""


@Hook
def sum_committed_stock(tx: Transaction, skus: Sequence[str], at_ms: int | None = None) -> Mapping[str, int] | None:
    """Return, in thousandths by SKU, what is sold but still on the shelf, now or at an earlier time."""


@Hook
def stock_changed_here(tx: Transaction, key: bytes, before_milli: int) -> None:
    """React to a change of the quantity in the stock record with this *key* that is not an import."""


@Hook
def deduct_unreported_sales(tx: Transaction, source: bytes, stock: dict[bytes, bytes | None]) -> None:
    """Adjust encoded *stock* records by key for the sales that their `CommitImport.source` did not know of."""


@Hook
def advance_import(tx: Transaction, context: NodeContext) -> None:
    """Take one short step toward completing an interrupted import, or cleaning up after a complete one."""
