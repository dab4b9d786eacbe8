"""The background task that deletes old idempotency keys."""

from __future__ import annotations

from coopnode.node.runtime.periodic_tasks import MAINTENANCE_INTERVAL_S
from coopnode.node.state.host import NodeHost
from coopnode.node.state.supervision import repeat
from coopnode.shop.webhooks import idempotency


async def expire_idempotency_keys(host: NodeHost) -> None:
    """Delete the stored results that no client may ask for again. Runs forever."""

    async def purge() -> None:
        await host.write(lambda tx: idempotency.purge_expired(tx, host.context.get_confirmed_time_ms()))

    await repeat(MAINTENANCE_INTERVAL_S, purge)()
