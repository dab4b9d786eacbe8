"""Background inventory tasks: change dated prices on time, complete an interrupted import, and clean up after one."""

from __future__ import annotations

from functools import partial

from coopnode.node.inventory import stock_locations
from coopnode.node.inventory.hooks import advance_import
from coopnode.node.state.context import PUBLISHING_PAUSED_KEY, NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.own_records import CHECK_LOCATIONS_KEY
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.state.supervision import idle, report_progress
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.imports import GARBAGE_KEY

MAX_WAIT_S = 2.0
"""How soon a new price schedule, or an import whose client has gone, is noticed."""
_PRODUCTS_PER_MERGE = 2_000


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


async def _merge_locations(host: NodeHost) -> None:
    """Put the stock that release 0.3 kept at named locations on sale. Writes nothing on an ordinary start."""
    context = host.context
    if await host.read(lambda tx: tx.meta.get(CHECK_LOCATIONS_KEY)):
        await host.write(lambda tx: tx.meta.set(CHECK_LOCATIONS_KEY, None))
    products = list((await host.read(stock_locations.find_named_locations, context)).items())
    for start in range(0, len(products), _PRODUCTS_PER_MERGE):
        batch = products[start : start + _PRODUCTS_PER_MERGE]
        await host.run_action(partial(stock_locations.merge_locations, context=context, products=batch))
        report_progress()


async def run_inventory_tasks(host: NodeHost) -> None:
    """Do the work whenever it is due, starting with what became due while the node was off. Runs forever."""

    def get_progress(tx: Transaction) -> bytes | None:
        return tx.meta.get(PUBLISHING_PAUSED_KEY)

    def get_work(tx: Transaction) -> tuple[float | None, bool]:
        # Also at each start, since release 0.3 may have run in between. An outdated catalog would undo sales.
        is_merge_due = not has_merged or tx.meta.get(CHECK_LOCATIONS_KEY) is not None
        is_current = host.context.publisher.phase is PublisherPhase.READY
        return get_wait_s(tx, host.context), is_merge_due and is_current

    has_merged = False
    watcher = host.context.wakeups.watch(NodeChange.DATA)
    while True:
        wait_s, is_merge_due = await host.read(get_work)
        if wait_s != 0 and is_merge_due:
            await _merge_locations(host)
            has_merged = True
        elif wait_s != 0:
            await watcher.wait(wait_s, min_interval_s=MAX_WAIT_S)
            # Leave an import to its client while that makes progress. Otherwise a sale would wait for a step of each.
            previous = None
            while (progress := await host.read(get_progress)) not in (None, previous):
                previous = progress
                await idle(MAX_WAIT_S)
        else:
            await host.run_action(lambda tx: run_due_work(tx, host.context))
            report_progress()
