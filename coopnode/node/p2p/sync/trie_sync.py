"""Trie sync: download the differing subtrees of a catalog's Merkle trie from several peers in parallel.

The protocol package verifies each chunk (a batch of records) against the signed root and assigns requests to peers.
Chunks are staged: stored, but not visible until the sync completes. They are kept when peers disconnect, so the next
sync resumes from there.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from coopnode.common.environment import Environment
from coopnode.common.replica_config import ReplicaScope
from coopnode.node.p2p.connection import NoResponseError, PeerBusyError, PeerConnection
from coopnode.node.p2p.host import PeerHost, StreamSyncResult
from coopnode.node.p2p.sync.progress import StreamSyncProgress, TransferRate
from coopnode.node.p2p.sync.retention import get_wanted_collections
from coopnode.node.state.supervision import cancel_tasks
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import SignedHead, StreamId
from coopnode.protocol.catalog.trie import SubtreeSummary
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.p2p.catalog_sync import TrieSync
from coopnode.protocol.p2p.download_scheduler import RequestAssignment, RequestScheduler
from coopnode.protocol.p2p.messages import TrieRequest, TrieResponse

log = logging.getLogger(__name__)
MAX_PARALLEL_PEERS = 4
MAX_BUSY_RESPONSES = 4
"""Consecutive busy responses after which a peer is dropped from this sync."""
MAX_BUSY_WAIT_MS = 1_000
"""How long a sync keeps waiting while all remaining peers are busy."""
TIME_SLICE_MS = 30_000
"""A slow sync gives way to queued ones after this long, so that a trickling peer cannot block other catalogs."""
POLL_INTERVAL_S = 5.0


@dataclass(slots=True)
class TrieSyncDriver:
    """Runs the download of one catalog by Merkle trie comparison, and tracks its statistics."""

    host: PeerHost
    env: Environment
    walk: TrieSync
    has_waiters: Callable[[], bool]
    """Returns whether other catalogs are waiting for their turn to sync."""
    started_ms: int = 0
    records_in: int = 0
    bytes_in: int = 0
    responses: int = 0
    responses_by_peer: Counter[bytes] = field(default_factory=Counter)
    """Number of responses per member ID."""
    retry_ms: int = 0
    """After a failed run, the time until the first busy peer can be retried."""
    _rate: TransferRate = field(default_factory=TransferRate)
    _assigner: RequestScheduler[PeerConnection] = field(init=False)
    _in_flight: dict[asyncio.Task[TrieResponse], RequestAssignment[PeerConnection]] = field(default_factory=dict)
    _unstaged: deque[tuple[RequestAssignment[PeerConnection], TrieResponse]] = field(default_factory=deque)
    _staging: asyncio.Task[None] | None = None
    _standby: list[PeerConnection] = field(default_factory=list)
    _busy_counts: Counter[PeerConnection] = field(default_factory=Counter)

    def __post_init__(self) -> None:
        self._assigner = RequestScheduler(self.walk)
        self.started_ms = self.env.monotonic_ms()
        self._rate.record(0, self.started_ms)

    @property
    def progress(self) -> StreamSyncProgress | None:
        """The current progress, or None until the catalog's list of collections has arrived."""
        if self.walk.collections is None:
            return None
        wanted = self.walk.collections.keys() - self.walk.skipped_collections.keys()
        return StreamSyncProgress(
            self.walk.head.stream,
            records=sum(self.walk.collections[name].count for name in wanted),
            missing=self.walk.missing_count,
            records_in=self.records_in,
            bytes_in=self.bytes_in,
            peers=len(self._assigner.connections),
            rate=self._rate.get_rate(self.env.monotonic_ms()),
            is_active=True,
        )

    async def run(self, connections: Sequence[PeerConnection]) -> bool:
        """Download until the catalog is complete or no peer is left; return whether it is complete."""
        self._standby = list(connections)
        try:
            while not self.walk.is_done:
                self._activate_peers()
                if self._staging is None:
                    self._assigner.refill()
                self._send_requests()
                if not self._in_flight and not self._unstaged and self._staging is None:
                    self.retry_ms = self._get_busy_wait_ms()
                    if not 0 < self.retry_ms <= MAX_BUSY_WAIT_MS:
                        return False
                    await asyncio.sleep(self.retry_ms / 1000)
                    continue
                await self._wait_for_progress()
                if self._is_slow() and self.has_waiters():
                    return False
            return True
        finally:
            tasks = [*self._in_flight, *([self._staging] if self._staging is not None else [])]
            await cancel_tasks(*tasks)

    # Internals

    def _activate_peers(self) -> None:
        """Add waiting peers to this download, in order, until the limit on parallel peers is reached."""
        now_ms = self.env.monotonic_ms()
        for connection in list(self._standby):
            # Stalled peers do not count, so that they cannot crowd out the others.
            if len(self._assigner.connections) - self._assigner.count_stalled_peers(now_ms) >= MAX_PARALLEL_PEERS:
                return
            if not connection.is_open or self._busy_counts[connection] >= MAX_BUSY_RESPONSES:
                self._standby.remove(connection)
            elif connection.busy_until_ms <= now_ms:
                self._standby.remove(connection)
                self._assigner.add_peer(connection)

    def _send_requests(self) -> None:
        for assignment in self._assigner.assign_requests(self.env.monotonic_ms()):
            task = asyncio.create_task(assignment.connection.request(assignment.request, TrieResponse))
            self._in_flight[task] = assignment

    async def _wait_for_progress(self) -> None:
        """Wait until a peer responds, a response has been stored or a deadline passes, and process the result."""
        if self._staging is None and self._unstaged:
            self._staging = asyncio.create_task(self._stage_response(*self._unstaged.popleft()))
        tasks = {*self._in_flight, *([self._staging] if self._staging is not None else [])}
        now_ms = self.env.monotonic_ms()
        deadlines = [connection.busy_until_ms for connection in self._standby if connection.busy_until_ms > now_ms]
        stall_ms = self._assigner.next_stall_ms(now_ms) if self._standby else None
        deadlines += [
            deadline_ms for deadline_ms in (self._assigner.next_deadline(), stall_ms) if deadline_ms is not None
        ]
        timeout_s = min([POLL_INTERVAL_S, *(max(1, deadline_ms - now_ms) / 1000 for deadline_ms in deadlines)])
        done, _ = await asyncio.wait(tasks, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
        if self._staging is not None and self._staging in done:
            staging = self._staging
            self._staging = None
            staging.result()
        for task in done & self._in_flight.keys():
            await self._handle_response(task, self._in_flight.pop(task))  # type: ignore[arg-type]

    async def _handle_response(
        self, task: asyncio.Task[TrieResponse], assignment: RequestAssignment[PeerConnection]
    ) -> None:
        """Process one response or failed request."""
        connection = assignment.connection
        try:
            response = task.result()
        except PeerBusyError as busy_error:
            log.debug("%r: %s", connection, busy_error)
            if connection in self._assigner.connections:  # several requests may fail together; count them once
                self._busy_counts[connection] += 1
                self._assigner.remove_peer(connection)
                self._standby.append(connection)
            return
        except NoResponseError as error:
            log.debug("Trie sync with %r failed: %s", connection, error)
            self._assigner.remove_peer(connection)
            return
        if response.items or response.state:
            if self._assigner.on_response(assignment, self.env.monotonic_ms()):
                self._unstaged.append((assignment, response))
            return
        # The peer does not have this state, which is not a fault.
        self._assigner.remove_peer(connection)
        if response.head is not None:
            try:
                await self.host.ingest_head(response.head, connection)
            except ProtocolError as rejection:
                connection.close(rejection.reason, rejection.detail)

    async def _stage_response(self, assignment: RequestAssignment[PeerConnection], response: TrieResponse) -> None:
        """Verify a peer's sync response and store its records. Disconnect the peer if the response is invalid."""
        try:  # Chunks that a power failure loses are fetched again.
            count = await self.host.write_without_sync(
                lambda tx: _verify_and_stage(tx, self.walk, assignment.request, response)
            )
        except ProtocolError as rejection:
            log.warning("Rejected a response from %r: %s", assignment.connection, rejection)
            assignment.connection.close(rejection.reason, rejection.detail)
            self._assigner.remove_peer(assignment.connection)
            self._assigner.requeue(assignment.request)
        else:
            self.responses += 1
            self.records_in += count
            self._rate.record(count, self.env.monotonic_ms())
            self._busy_counts.pop(assignment.connection, None)
            self.bytes_in += sum(len(body) for _, form, body in response.items if form == 1)
            if assignment.connection.peer is not None:
                self.responses_by_peer[assignment.connection.peer] += 1
        finally:
            self._assigner.mark_processed()

    def _get_busy_wait_ms(self) -> int:
        """Return the time until the first busy peer can be retried, or 0 if there is none."""
        now_ms = self.env.monotonic_ms()
        waits = [
            connection.busy_until_ms - now_ms
            for connection in self._standby
            if connection.is_open and self._busy_counts[connection] < MAX_BUSY_RESPONSES
        ]
        return max(1, min(waits)) if waits else 0

    def _is_slow(self) -> bool:
        """Return whether this sync has run longer than `TIME_SLICE_MS` and averages under one response per second."""
        elapsed_ms = self.env.monotonic_ms() - self.started_ms
        return elapsed_ms > TIME_SLICE_MS and self.responses * 1000 < elapsed_ms


async def start_trie_sync(
    host: PeerHost, env: Environment, head: SignedHead, has_waiters: Callable[[], bool]
) -> TrieSyncDriver:
    """Prepare to sync our copy of a catalog to version *head* by comparing Merkle tries."""
    walk = await host.write(_create_walk, head, host.scope)
    return TrieSyncDriver(host, env, walk, has_waiters)


async def commit_trie_sync(host: PeerHost, trie_sync: TrieSyncDriver) -> bool:
    """Make the downloaded records our copy of the catalog; return whether they matched the signed root hash."""
    try:
        await host.on_stream_synced(await host.write(_commit_walk, trie_sync.walk))
    except ProtocolError:
        # Chunks staged by an earlier sync caused a mismatch; start clean next time.
        await host.write(_discard_staged, trie_sync.walk.head.stream)
        return False
    return True


# Runs in the writer's transaction


def _discard_staged(tx: Transaction, stream: StreamId) -> None:
    tx.catalogs.discard_staged(tx.catalogs.get_or_create_stream(stream))


def _create_walk(tx: Transaction, head: SignedHead, scope: ReplicaScope) -> TrieSync:
    """Return a state machine for syncing a catalog."""
    stream_state = tx.catalogs.get_or_create_stream(head.stream)

    def get_summary(collection: str, prefix: str) -> SubtreeSummary:
        return tx.catalogs.get_staged_summary(stream_state, collection, prefix)

    return TrieSync(head, stream_state.local_summaries, get_summary, get_wanted_collections(tx, scope, head))


def _verify_and_stage(tx: Transaction, walk: TrieSync, request: TrieRequest, response: TrieResponse) -> int:
    """Verify and store a peer's sync response. Return its number of records."""
    changes = walk.receive(request, response)
    stream_state = tx.catalogs.get_or_create_stream(walk.head.stream)
    for change in changes:
        tx.catalogs.stage_subtree(stream_state, change)
    return sum(change.summary.count for change in changes)


def _commit_walk(tx: Transaction, walk: TrieSync) -> StreamSyncResult:
    stream_state = tx.catalogs.get_or_create_stream(walk.head.stream)
    stream_state, changed = tx.catalogs.commit_staged(stream_state, walk.skipped_collections)
    if walk.skipped_collections:
        tx.catalogs.delete_deltas(stream_state)
    if stream_state.root != walk.head.state_root:
        raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the fetched records do not match the signed root")
    return StreamSyncResult(
        stream_state.stream, changed, tx.catalogs.set_head(stream_state, walk.head.signed.to_bytes())
    )
