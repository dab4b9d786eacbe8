"""Publish the rows that a test has added to an import."""

from __future__ import annotations

from typing import Any

from msgspec.structs import asdict

from coopnode.core.context import NodeContext
from coopnode.inventory.importers import journal, operations
from coopnode.inventory.importers.rpc_schemas import CommitImport, ImportReport, PreviewImport
from coopnode.storage import Transaction


def finish_import(tx: Transaction, context: NodeContext) -> dict[str, Any]:
    """Run the remaining steps in one transaction, and return the preview."""
    preview = operations.preview_import(tx, context, PreviewImport())
    operations.commit_import(tx, context, CommitImport(preview.plan_id, "rows", ImportReport(), b""))
    journal.complete_import(tx, context)
    return asdict(preview)
