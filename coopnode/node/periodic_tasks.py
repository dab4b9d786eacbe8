"""Periodic background tasks: treasury totals, countersignatures and the deletion of expired data.

Work is done in small batches so that it never blocks the writer thread, and is redone if lost in a crash.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

from coopnode.accounts import audit
from coopnode.core.context import NodeContext
from coopnode.core.host import NodeHost
from coopnode.core.supervision import TaskWork, idle, repeat
from coopnode.integrations import idempotency
from coopnode.protocol.treasury.sales_reports import ACCOUNT_COLLECTION
from coopnode.storage import Transaction
from coopnode.storage.tables.listing_reports import ListingReportTable
from coopnode.storage.tables.treasury_totals import TreasuryTotalsTable

IDLE_INTERVAL_S, BUSY_INTERVAL_S = 30.0, 0.2
MAINTENANCE_INTERVAL_S = 300.0
MAX_MEMBERS_PER_BATCH = 10
"""Number of members whose treasury totals are updated in one transaction, which takes about 50 ms."""


def list_periodic_tasks(host: NodeHost) -> list[tuple[str, TaskWork]]:
    """Return the tasks with their names. They are supervised separately, so that none holds up another."""
    context = host.context

    async def expire_audit_log() -> None:
        await host.write_without_sync(lambda tx: audit.delete_expired_entries(tx, context.get_confirmed_time_ms()))

    async def expire_idempotency_keys() -> None:
        await host.write(lambda tx: idempotency.purge_expired(tx, context.get_confirmed_time_ms()))

    return [
        ("treasury totals", partial(update_treasury_totals, host)),
        ("countersignatures", repeat(MAINTENANCE_INTERVAL_S, partial(_countersign, host))),
        ("former members", repeat(IDLE_INTERVAL_S, partial(_preserve_accounts, host))),
        ("audit log expiry", repeat(MAINTENANCE_INTERVAL_S, expire_audit_log)),
        ("integration expiry", repeat(MAINTENANCE_INTERVAL_S, expire_idempotency_keys)),
        ("report expiry", repeat(MAINTENANCE_INTERVAL_S, lambda: host.write(_erase_expired_reports, context))),
    ]


async def update_treasury_totals(host: NodeHost, sleep: Callable[[float], Awaitable[object]] = idle) -> None:
    """Keep the stored treasury totals current. Runs forever."""
    while True:
        outdated_count = await host.write_without_sync(lambda tx: _update_totals(tx, host.context))
        await sleep(BUSY_INTERVAL_S if outdated_count else IDLE_INTERVAL_S)


def _update_totals(tx: Transaction, context: NodeContext) -> int:
    if not (tx.table(TreasuryTotalsTable).get_roots() or tx.catalogs.get_collection_roots(ACCOUNT_COLLECTION)):
        return 0
    from coopnode.treasury import totals

    return totals.update_stored_totals(tx, context, MAX_MEMBERS_PER_BATCH)


async def _countersign(host: NodeHost) -> None:
    membership = host.context.membership
    if membership is None or not (membership.roster.outcomes or membership.roster.offices):  # nobody was ever elected
        return
    from coopnode.governance import countersignatures

    await host.run_action(lambda tx: countersignatures.countersign_ended_terms(tx, host.context))


async def _preserve_accounts(host: NodeHost) -> None:
    membership = host.context.membership
    if membership is not None and len(membership.roster.members) > len(membership.roster.current):
        from coopnode.treasury import former_members

        await host.run_action(lambda tx: former_members.preserve_accounts(tx, host.context))


def _erase_expired_reports(tx: Transaction, context: NodeContext) -> int:
    if not tx.table(ListingReportTable).count_since(0) or context.is_clock_ahead():
        return 0
    from coopnode.moderation import reports

    return reports.erase_expired_reports(tx, context)
