"""Publish the rows that a test has added to an import."""

from __future__ import annotations

from typing import Any

from msgspec.structs import asdict

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.imports import journal, operations
from coopnode.shop.imports.rpc_schemas import CommitImport, ImportReport, PreviewImport


def finish_import(tx: Transaction, context: NodeContext) -> dict[str, Any]:
    """Run the remaining steps in one transaction, and return the preview."""
    preview = operations.preview_import(tx, context, PreviewImport())
    operations.commit_import(tx, context, CommitImport(preview.plan_id, "rows", ImportReport(), b""))
    journal.complete_import(tx, context)
    return asdict(preview)
