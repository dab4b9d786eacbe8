"""Periodic background tasks: countersignatures and the expiry of the audit log.

Work is done in small batches so that it never blocks the writer thread, and is redone if lost in a crash.
"""

from __future__ import annotations

from functools import partial

from coopnode.node.runtime import audit
from coopnode.node.state.host import NodeHost
from coopnode.node.state.supervision import TaskWork, repeat

IDLE_INTERVAL_S = 30.0
MAINTENANCE_INTERVAL_S = 300.0


def list_periodic_tasks(host: NodeHost) -> list[tuple[str, TaskWork]]:
    """Return the tasks with their names. They are supervised separately, so that none holds up another."""
    context = host.context

    async def expire_audit_log() -> None:
        await host.write(lambda tx: audit.delete_expired_entries(tx, context.get_confirmed_time_ms()))

    return [
        ("countersignatures", repeat(MAINTENANCE_INTERVAL_S, partial(_countersign, host))),
        ("audit log expiry", repeat(MAINTENANCE_INTERVAL_S, expire_audit_log)),
    ]


async def _countersign(host: NodeHost) -> None:
    coop = host.context.coop
    if coop is None or not (coop.state.outcomes or coop.state.offices):  # nobody was ever elected
        return
    from coopnode.node.governance import countersignatures

    await host.run_action(lambda tx: countersignatures.countersign_ended_terms(tx, host.context))
