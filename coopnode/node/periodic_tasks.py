"""Periodic background tasks: standing orders, treasury totals, countersignatures and the deletion of expired data.

Work is done in small batches so that it never blocks the writer thread, and is redone if lost in a crash.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from functools import partial
from http import HTTPStatus
from typing import Any, Protocol

from coopnode.accounts import audit
from coopnode.common.errors import NodeError
from coopnode.common.lazy_imports import lazy_imports
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.publisher import RESTORED_AT_KEY
from coopnode.core.supervision import idle
from coopnode.governance import countersignatures
from coopnode.storage import StorageUnavailableError, Transaction
from coopnode.treasury import totals

with lazy_imports():
    from coopnode.accounts.standing_orders import scheduler
    from coopnode.moderation import reports

log = logging.getLogger(__name__)
IDLE_INTERVAL_S, BUSY_INTERVAL_S = 30.0, 0.2
COUNTERSIGN_INTERVAL_S = 300.0
MAX_MEMBERS_PER_BATCH = 10
"""Number of members whose treasury totals are updated in one transaction, which takes about 50 ms."""
MAX_STANDING_ORDERS_PER_RUN = 100


class PeriodicTaskHost(Protocol):
    """The part of the node runtime that periodic tasks use."""

    @property
    def context(self) -> NodeContext:
        """The node context."""

    async def read(self, function: Callable[[Transaction], list[bytes]], /) -> list[bytes]:
        """Read from a snapshot of the database."""

    async def write_without_sync(self, function: Callable[[Transaction], int]) -> int:
        """Write data that can be recomputed, without waiting for fsync."""

    async def run_action(self, action: Callable[[Transaction], tuple[Any, PostCommit]]) -> Any:
        """Run `action` in a write transaction, then its post-commit work, such as broadcasting."""


async def run_periodic_tasks(host: PeriodicTaskHost, sleep: Callable[[float], Awaitable[object]] = idle) -> None:
    """Periodically update the treasury totals and countersign what officers published before their terms ended.

    Runs forever.
    """
    context, since_countersign_s = host.context, COUNTERSIGN_INTERVAL_S
    while True:
        delay_s = IDLE_INTERVAL_S
        try:
            if await host.write_without_sync(
                lambda tx: totals.update_stored_totals(tx, context, MAX_MEMBERS_PER_BATCH)
            ):
                delay_s = BUSY_INTERVAL_S
            await run_standing_orders(host)
            if since_countersign_s >= COUNTERSIGN_INTERVAL_S:
                since_countersign_s = 0.0
                await host.run_action(lambda tx: (None, countersignatures.countersign_ended_terms(tx, context)))
                await host.write_without_sync(lambda tx: audit.delete_expired_entries(tx, context.env.now_ms()))
                await host.run_action(lambda tx: (_erase_expired_reports(tx, context), PostCommit()))
        except StorageUnavailableError:
            raise  # the supervisor retries once there is disk space
        except Exception:  # data from other members must not crash the node
            log.exception("periodic task failed")
        since_countersign_s += delay_s
        await sleep(delay_s)


async def run_standing_orders(host: PeriodicTaskHost) -> None:
    """Send the standing orders' due notices and orders, each in a transaction of its own."""
    context = host.context

    def list_due(tx: Transaction) -> list[bytes]:
        restored_ms = tx.meta.get_int(RESTORED_AT_KEY)
        return tx.standing_orders.list_due(context.env.now_ms(), restored_ms, MAX_STANDING_ORDERS_PER_RUN)

    for standing_id in await host.read(list_due):
        try:
            await host.run_action(partial(scheduler.advance_standing_order, context=context, standing_id=standing_id))
        except StorageUnavailableError:
            raise
        except NodeError as error:
            if error.status != HTTPStatus.SERVICE_UNAVAILABLE:  # which passes by itself
                await host.run_action(
                    partial(
                        scheduler.pause_standing_order, context=context, standing_id=standing_id, problem=error.message
                    )
                )
        except Exception:  # one standing order must not hold up the others
            log.exception("Failed to process standing order %s", standing_id.hex())


def _erase_expired_reports(tx: Transaction, context: NodeContext) -> int:
    return reports.erase_expired_reports(tx, context) if tx.meta.has_feature_data() else 0
