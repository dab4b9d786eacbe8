"""Payment details after a recovery."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.node.runtime.backups import hooks
from coopnode.node.runtime.backups.models import BackupFinding
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.payments import methods


@hooks.adopt_private_state.implement
def adopt_private_state(tx: Transaction, context: NodeContext, source: Transaction, *, is_trusted: bool) -> None:
    """Take the details of the payment methods that this shop announces but has lost."""
    methods.adopt_announced_methods(tx, context, source)


@hooks.check_recovery.implement
def check_recovery(tx: Transaction, context: NodeContext) -> BackupFinding | None:
    """Report payment methods whose details are missing."""
    if not (context.is_member and methods.lacks_announced_methods(tx, context)):
        return None
    text = Message("Your payment details were not recovered, so orders are held up: enter them again.")
    advice = Message("Use `coopnode payment add`, or `coopnode recover --from` with the old data directory.")
    return BackupFinding("payment_details", "error", text, advice)
