"""The background task that erases buyers' old reports."""

from __future__ import annotations

from coopnode.node.runtime.periodic_tasks import MAINTENANCE_INTERVAL_S
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.supervision import repeat
from coopnode.node.storage import Transaction
from coopnode.shop.moderation.tables import ListingReportTable


def _erase_expired_reports(tx: Transaction, context: NodeContext) -> int:
    if not tx.table(ListingReportTable).count_since(0) or context.is_clock_ahead():
        return 0
    from coopnode.shop.moderation import reports

    return reports.erase_expired_reports(tx, context)


async def expire_reports(host: NodeHost) -> None:
    """Erase reports at the end of their retention period. Runs forever."""
    await repeat(MAINTENANCE_INTERVAL_S, lambda: host.write(_erase_expired_reports, host.context))()
