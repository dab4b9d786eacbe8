"""Disk-full handling: keep serving reads and retry writes until space is available.

Nothing is acknowledged unless it was written, so senders retry and no data is lost.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from typing import Any, Protocol, TypeVar

from coopnode.storage import Database, StorageUnavailableError, Transaction

log = logging.getLogger(__name__)
RETRY_INTERVAL_S = 2.0
"""Delay between write attempts while the disk is failing."""
PROBE_KEY = "disk_probe"
"""Key in `meta` that is written to probe the disk."""
ConnectionT = TypeVar("ConnectionT")


class CatchUpPeers(Protocol[ConnectionT]):
    """The peers to catch up with once writes succeed again."""

    def get_connections(self) -> Mapping[bytes, ConnectionT]:
        """Return the open connections."""

    def schedule_catch_up(self, connection: ConnectionT) -> None:
        """Request missing data from a peer."""


async def retry_on_disk_error(work: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Run `work`, restarting it after each disk error."""
    while True:
        try:
            return await work()
        except StorageUnavailableError as error:
            log.warning("%s", error)
            await asyncio.sleep(RETRY_INTERVAL_S)


async def monitor_disk(
    database: Database, write: Callable[..., Awaitable[None]], peers: CatchUpPeers[ConnectionT]
) -> None:
    """Probe the disk after write failures, then catch up with peers. Runs forever."""
    seen_failures = database.write_failures
    while True:
        await asyncio.sleep(RETRY_INTERVAL_S)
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


def probe_disk(tx: Transaction) -> None:
    """Make a small write to test the disk."""
    tx.meta.set_int(PROBE_KEY, tx.meta.get_int(PROBE_KEY) + 1)
