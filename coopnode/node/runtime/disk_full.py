"""Disk-full handling: keep serving reads and retry writes until space is available.

Nothing is acknowledged unless it was written, so senders retry and no data is lost.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable

from coopnode.common.data_dir import DataDirectory
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.state.supervision import idle
from coopnode.node.state.wakeups import NodeChange, TaskWakeups
from coopnode.node.storage import Database, StorageUnavailableError, Transaction
from coopnode.node.storage.disk_reserve import restore_reserve

log = logging.getLogger(__name__)
RETRY_INTERVAL_S = 2.0
"""Delay between write attempts while the disk is failing."""
RESERVE_INTERVAL_S = 60.0
PROBE_KEY = "disk_probe"
"""Key in `meta` that is written to probe the disk."""


async def monitor_disk(
    database: Database, write: Callable[..., Awaitable[None]], peers: GossipService, wakeups: TaskWakeups
) -> None:
    """Probe the disk after write failures, then catch up with peers. Runs forever."""
    watcher = wakeups.watch(NodeChange.DATA)
    seen_failures = database.write_failures
    while True:
        is_failing = database.write_failures != seen_failures
        await watcher.wait(RETRY_INTERVAL_S if is_failing else None, min_interval_s=RETRY_INTERVAL_S)
        if database.write_failures == seen_failures:
            continue
        try:
            await write(probe_disk)
        except StorageUnavailableError:
            continue
        seen_failures = database.write_failures
        log.warning("the disk is writable again")
        for connection in peers.get_connections().values():
            peers.schedule_catch_up(connection)


async def maintain_reserve(data_dir: DataDirectory) -> None:
    """Periodically recreate the filler file that reserves disk space. Never returns."""
    while True:
        restore_reserve(data_dir)
        await idle(RESERVE_INTERVAL_S)


def probe_disk(tx: Transaction) -> None:
    """Make a small write to test the disk."""
    tx.meta.set_int(PROBE_KEY, tx.meta.get_int(PROBE_KEY) + 1)
