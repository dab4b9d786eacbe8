"""Online database snapshot for backups.

The snapshot has a fixed name in the data directory, so callers cannot choose a path.
"""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.storage import Transaction, snapshot


def snapshot_database(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Write a snapshot of the database and return the member and co-op it belongs to."""
    snapshot.create_snapshot(tx, context.data_dir.database_copy)
    membership = context.membership
    return {
        "name": context.config.name,
        "member": context.member_id.hex(),
        "coop": "" if membership is None else membership.roster.name,
    }, PostCommit()


OPERATIONS = (LegacyOperation("backup.copy", snapshot_database, is_read_only=True),)
