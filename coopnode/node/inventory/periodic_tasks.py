"""Background inventory tasks: change dated prices on time, complete an interrupted import, and clean up after one."""

from __future__ import annotations

from coopnode.node.inventory.hooks import advance_import
from coopnode.node.state.context import PUBLISHING_PAUSED_KEY, NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.supervision import idle, report_progress
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.imports import GARBAGE_KEY

MAX_WAIT_S = 2.0
"""How soon a new price schedule, or an import whose client has gone, is noticed."""


def get_wait_s(tx: Transaction, context: NodeContext) -> float | None:
    """Return the time until `run_due_work` has something to do. Zero means now, and None never."""
    due_ms = 0 if _has_import_work(tx) else tx.imports.get_next_price_change_ms()
    return None if due_ms is None else max(0, due_ms - context.env.now_ms()) / 1_000


def run_due_work(tx: Transaction, context: NodeContext) -> None:
    """Do as much of the work that is due as fits in a short transaction."""
    from coopnode.node.inventory import product_states

    if tx.meta.get(PUBLISHING_PAUSED_KEY) is None:
        product_states.apply_due_prices(tx, context)
    if _has_import_work(tx):
        advance_import.run(tx, context)


def _has_import_work(tx: Transaction) -> bool:
    return bool(tx.meta.get(PUBLISHING_PAUSED_KEY) or tx.meta.get(GARBAGE_KEY)) and advance_import.is_implemented


def catch_up(context: NodeContext) -> None:
    """Do all work that is due, in a data directory whose node is not running."""
    while context.database.read(get_wait_s, context) == 0:
        context.write_offline(run_due_work, context)


async def run_inventory_tasks(host: NodeHost) -> None:
    """Do the work whenever it is due, starting with what became due while the node was off. Runs forever."""

    def get_progress(tx: Transaction) -> bytes | None:
        return tx.meta.get(PUBLISHING_PAUSED_KEY)

    watcher = host.context.wakeups.watch(NodeChange.DATA)
    while True:
        wait_s = await host.read(get_wait_s, host.context)
        if wait_s != 0:
            await watcher.wait(wait_s, min_interval_s=MAX_WAIT_S)
            # Leave an import to its client while that makes progress. Otherwise a sale would wait for a step of each.
            previous = None
            while (progress := await host.read(get_progress)) not in (None, previous):
                previous = progress
                await idle(MAX_WAIT_S)
        else:
            await host.run_action(lambda tx: run_due_work(tx, host.context))
            report_progress()
