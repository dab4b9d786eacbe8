"""What the admin API keeps when another copy of the shop is merged."""

from __future__ import annotations

from coopnode.node.runtime.backups import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.webhooks.tables.api_tokens import ApiTokenTable


@hooks.adopt_private_state.implement
def adopt_private_state(tx: Transaction, context: NodeContext, source: Transaction, *, is_trusted: bool) -> None:
    """Take the other copy's idempotency keys along with its stock and orders, so that a retry changes nothing.

    A thief's copy is no risk: a key's hash cannot be made without the token.
    """
    table = tx.table(ApiTokenTable)
    for record in source.table(ApiTokenTable).list_requests():
        if table.get_request(record.key_hash) is None:
            table.save_request(record)
