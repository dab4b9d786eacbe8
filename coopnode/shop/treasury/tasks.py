"""The treasury's background tasks. They load its code only once there is something to do."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

from coopnode.node.runtime.periodic_tasks import IDLE_INTERVAL_S
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.supervision import idle, repeat
from coopnode.node.storage import Transaction
from coopnode.protocol.treasury.sales_reports import ACCOUNT_COLLECTION
from coopnode.shop.treasury.tables.treasury_totals import TreasuryTotalsTable

BUSY_INTERVAL_S = 0.2
MAX_MEMBERS_PER_BATCH = 10
"""Number of members whose treasury totals are updated in one transaction, which takes about 50 ms."""


async def update_treasury_totals(host: NodeHost, sleep: Callable[[float], Awaitable[object]] = idle) -> None:
    """Keep the stored treasury totals current. Runs forever."""
    while True:
        outdated_count = await host.write_without_sync(lambda tx: _update_totals(tx, host.context))
        await sleep(BUSY_INTERVAL_S if outdated_count else IDLE_INTERVAL_S)


def _update_totals(tx: Transaction, context: NodeContext) -> int:
    if not (tx.table(TreasuryTotalsTable).get_roots() or tx.catalogs.get_collection_roots(ACCOUNT_COLLECTION)):
        return 0
    from coopnode.shop.treasury import totals

    return totals.update_stored_totals(tx, context, MAX_MEMBERS_PER_BATCH)


async def _preserve_accounts(host: NodeHost) -> None:
    coop = host.context.coop
    if coop is not None and len(coop.state.members) > len(coop.state.current):
        from coopnode.shop.treasury import former_members

        await host.run_action(lambda tx: former_members.preserve_accounts(tx, host.context))


async def preserve_former_accounts(host: NodeHost) -> None:
    """Keep the accounts of members who leave. Runs forever."""
    await repeat(IDLE_INTERVAL_S, partial(_preserve_accounts, host))()
