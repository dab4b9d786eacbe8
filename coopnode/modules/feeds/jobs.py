"""The job that reports a sale to the system that the product comes from."""

from __future__ import annotations

from dataclasses import replace

from coopnode.common.i18n import Message
from coopnode.modules.feeds.destinations import is_feed_paused
from coopnode.modules.feeds.service import get_scheduler
from coopnode.modules.feeds.writeback.service import RETRY_DELAYS_S
from coopnode.modules.feeds.writeback.tables import WRITEBACK_JOB, FeedSaleStatus, FeedSaleTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.jobs import JobKind
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow


def _abandon_sale(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    sale = tx.table(FeedSaleTable).get(job.key)
    if sale is not None and sale.status is FeedSaleStatus.PENDING:
        tx.table(FeedSaleTable).update(replace(sale, status=FeedSaleStatus.ABANDONED, settled_ms=context.env.now_ms()))


JOB_KINDS = (
    JobKind(
        WRITEBACK_JOB,
        Message("Stock update in the source system"),
        lambda node, job: get_scheduler(node).sales.run_job(job),
        RETRY_DELAYS_S,
        never_gives_up=True,
        discard=_abandon_sale,
        is_paused=is_feed_paused,
    ),
)
