"""The hooks through which features take part in a recovery."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.node.runtime.backups.models import BackupFinding
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook


@Hook
def check_recovery(tx: Transaction, context: NodeContext) -> BackupFinding | None:
    """Return what a recovery has not brought back and the operator must enter again, if anything."""


@Hook
def merge_orders(tx: Transaction, context: NodeContext, source: Transaction) -> list[bytes]:
    """Add the orders that only *source*, another copy of this shop, has. Return the IDs of those that changed.

    Raises:
        ProtocolError: The copy is damaged or forged.
    """


@Hook
def adopt_private_state(tx: Transaction, context: NodeContext, source: Transaction, *, is_trusted: bool) -> None:
    """Take the settings and erasures that only *source* has, once its orders are merged.

    Unless *is_trusted*, the copy may be a thief's.
    """


@Hook
def list_restore_faults(tx: Transaction, context: NodeContext) -> Iterator[Message]:
    """Yield what a restore has left wrong in the books, such as a payment that counts twice."""
