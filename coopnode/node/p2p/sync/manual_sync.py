"""On-demand sync: catch up with every connected peer and report the progress.

For users and scripts that wait until the node is up to date. Syncs that it starts continue in the background.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field

from msgspec import Struct

from coopnode.node.p2p.connection import NoResponseError, PeerConnection
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.sync.progress import StreamSyncProgress
from coopnode.node.p2p.sync.scheduler import SyncScheduler
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion, decode_head
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.messages import DeltaRequest, DeltaResponse


class SyncStatus(Struct, frozen=True):
    """Progress of an on-demand sync. *missing_heads* are catalog versions neither stored nor being fetched."""

    peers_contacted: int
    peers_synced: int
    peers_failed: int
    records_in: int
    bytes_in: int
    streams: list[StreamSyncProgress]
    missing_heads: list[SignedHead]

    @property
    def is_catch_up_finished(self) -> bool:
        """Whether the catch-up with every contacted peer has completed or failed."""
        return self.peers_synced + self.peers_failed == self.peers_contacted

    @property
    def is_in_sync(self) -> bool:
        """Whether we have caught up with at least one peer and stored all data that we know of."""
        return self.is_catch_up_finished and self.peers_synced > 0 and not self.streams and not self.missing_heads


@dataclass(slots=True)
class OnDemandSync:
    """One round of catch-up with all peers. Create a new instance for each round."""

    gossip: GossipService
    scheduler: SyncScheduler
    _tasks: dict[PeerConnection, asyncio.Task[bool]] = field(default_factory=dict)
    _initial_totals: tuple[int, int] = (0, 0)

    def start(self) -> int:
        """Start catching up with every connected peer; return the number of peers."""
        self._initial_totals = self.scheduler.transfer_totals
        self._tasks = {
            connection: asyncio.create_task(self.gossip.sync_with_peer(connection))
            for connection in self.gossip.get_connections().values()
            if connection in self.gossip.broadcaster
        }
        return len(self._tasks)

    async def get_status(self) -> SyncStatus:
        """Return the current progress."""
        finished = [task for task in self._tasks.values() if task.done()]
        succeeded = sum(not task.cancelled() and task.exception() is None and task.result() for task in finished)
        streams = await self.scheduler.get_progress()
        records_in, bytes_in = self.scheduler.transfer_totals
        return SyncStatus(
            peers_contacted=len(self._tasks),
            peers_synced=succeeded,
            peers_failed=len(finished) - succeeded,
            records_in=records_in - self._initial_totals[0],
            bytes_in=bytes_in - self._initial_totals[1],
            streams=streams,
            # Computed only at the end, because it is expensive with thousands of members.
            missing_heads=[] if streams or len(finished) < len(self._tasks) else await self.gossip.find_missing_heads(),
        )

    def stop(self) -> None:
        """Cancel the catch-ups with peers that are still running."""
        for task in self._tasks.values():
            task.cancel()


async def has_stored(connection: PeerConnection, stream: StreamId, version: StreamVersion) -> bool:
    """Ask a peer whether it has this version of a catalog, or a later one. One that does not answer has not."""
    request = DeltaRequest(0, stream.member_id, stream.number, version.epoch, version.rev)
    try:
        response = await connection.request_with_retry(request, DeltaResponse)
        return response.head is not None and decode_head(response.head).version >= version
    except (NoResponseError, ProtocolError):
        return False
