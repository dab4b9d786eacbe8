"""Schedule catalog sync: one task per catalog, a few at a time, from any peers that have the data.

The public and members-only parts of a catalog (streams) are synced separately, each to its head: its latest signed
version and root hash. A sync applies deltas if it can, and otherwise compares Merkle tries (trie sync). The protocol
verifies every chunk against the signed root. Fetched data survives a broken connection, and the sync resumes with other
peers. A peer that lacks the data, is busy or does not respond is skipped and retried later.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from enum import Enum, auto
from functools import partial
from typing import TypeVar

import msgspec
from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.replica_config import ReplicaScope
from coopnode.node.p2p.connection import NoResponseError, PeerConnection
from coopnode.node.p2p.host import PeerHost, StreamSyncResult
from coopnode.node.p2p.sync import branches, deltas, retention
from coopnode.node.p2p.sync.deltas import DeltaSegments, DeltasTooLargeError
from coopnode.node.p2p.sync.progress import StreamSyncProgress
from coopnode.node.p2p.sync.retention import is_in_sync
from coopnode.node.p2p.sync.trie_sync import TrieSyncDriver, commit_trie_sync, start_trie_sync
from coopnode.node.state.isolation import set_aside
from coopnode.node.state.jobs import JobKind
from coopnode.node.state.supervision import cancel_tasks, wait_for_event
from coopnode.node.storage import Transaction
from coopnode.node.storage.database import is_storage_failure
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.protocol.catalog import head
from coopnode.protocol.catalog.head import SignedHead, StreamId
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.p2p import catalog_sync
from coopnode.protocol.p2p.catalog_sync import TrieSync
from coopnode.protocol.p2p.messages import DeltaResponse, PeerRequest, PeerResponse, TrieResponse

ResponseT = TypeVar("ResponseT", bound=PeerResponse)
log = logging.getLogger(__name__)
MAX_CONCURRENT_STREAMS = 4
MAX_ROUNDS = 8
MAX_TRIE_SYNCS_PER_HEAD = 3
"""Trie syncs per catalog version. The shop profile fetched by the first can extend what is wanted."""
INITIAL_BACKOFF_MS = 250
MAX_BACKOFF_MS = 60_000
HEDGE_DELAY_S = 1.0
"""If a peer has not responded within this time, the request is also sent to the next peer."""
LOG_THRESHOLD_RECORDS = 1_000
"""Syncs of catalogs with at least this many records are logged."""
SYNC_JOB = JobKind("sync", Message("Download a catalog (tried again automatically)"))
JOB_KINDS = (SYNC_JOB,)


class StreamSyncJob(Struct):
    """A catalog to sync: the signed version to reach and the peers that announced it."""

    head: SignedHead
    connections: list[PeerConnection] = msgspec.field(default_factory=list)
    updated: asyncio.Event = msgspec.field(default_factory=asyncio.Event)
    """Set when a newer catalog version or another peer that has it appears, to cut the backoff short."""


class DeltaSyncOutcome(Enum):
    """The outcome of asking one peer for the changes (deltas) between two catalog versions."""

    SYNCED = auto()
    NEEDS_TRIE_SYNC = auto()
    PEER_BEHIND = auto()
    """The peer does not seem to have this catalog version yet; try others first."""
    UNAVAILABLE = auto()


class SyncScheduler:
    """Runs all catalog syncs of one node."""

    def __init__(self, host: PeerHost) -> None:
        self._host = host
        self._jobs: dict[StreamId, StreamSyncJob] = {}
        self._tasks: dict[StreamId, asyncio.Task[None]] = {}
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_STREAMS)
        self._queued = 0
        self.trie_syncs: dict[StreamId, TrieSyncDriver] = {}
        """Trie syncs in progress."""
        self.records_in = 0
        self.bytes_in = 0
        """Totals of finished syncs since startup."""

    def schedule(self, head: SignedHead, connection: PeerConnection | None) -> None:
        """Schedule a sync to the catalog version *head*, if its author's quota allows."""
        if not self._host.can_fetch(head):
            return
        job = self._jobs.setdefault(head.stream, StreamSyncJob(head))
        if head.version > job.head.version:
            job.head = head
            job.updated.set()
        if connection is not None and connection not in job.connections:
            job.connections = [*(existing for existing in job.connections if existing.is_open), connection]
            job.updated.set()
        if head.stream not in self._tasks:
            self._start_task(head.stream)

    @property
    def pending_count(self) -> int:
        """Number of catalogs that are syncing or queued."""
        return len(self._tasks)

    async def get_progress(self) -> list[StreamSyncProgress]:
        """Return the sync progress of each catalog: running downloads first, then estimates for the queued ones."""
        active = {stream: progress for stream, driver in self.trie_syncs.items() if (progress := driver.progress)}
        queued_heads = [job.head for stream, job in self._jobs.items() if stream not in active]
        queued = await self._host.read(lambda tx: [_estimate_progress(tx, head) for head in queued_heads])
        return [*active.values(), *queued]

    @property
    def transfer_totals(self) -> tuple[int, int]:
        """The number of catalog records and bytes fetched since startup."""
        trie_syncs = self.trie_syncs.values()
        return (
            self.records_in + sum(trie_sync.records_in for trie_sync in trie_syncs),
            self.bytes_in + sum(trie_sync.bytes_in for trie_sync in trie_syncs),
        )

    async def stop(self) -> None:
        """Cancel all tasks. Data downloaded so far is kept."""
        await cancel_tasks(*self._tasks.values())

    # Syncing one stream

    def _start_task(self, stream: StreamId) -> None:
        task = asyncio.create_task(self._sync_or_set_aside(stream), name=f"pull {stream.member_id.hex()[:8]}")
        self._tasks[stream] = task
        task.add_done_callback(lambda done: self._on_task_done(stream, done))

    def _on_task_done(self, stream: StreamId, task: asyncio.Task[None]) -> None:
        self._tasks.pop(stream, None)
        if task.cancelled():
            return
        if task.exception() is not None:
            log.error("Catalog sync failed: %r", task.exception())
            self._jobs.pop(stream, None)
        elif stream in self._jobs:
            self._start_task(stream)  # scheduled again between the task's end and this callback

    async def _sync_or_set_aside(self, stream: StreamId) -> None:
        """Sync a catalog and report any failure. The next catch-up with a peer schedules it again."""
        try:
            await self._sync_stream(stream)
        except Exception as error:
            if is_storage_failure(error):
                raise
            self._jobs.pop(stream, None)
            now_ms = self._host.context.env.now_ms()
            await self._host.write(
                set_aside, SYNC_JOB.name, _get_job_key(stream), error, now_ms, member_id=stream.member_id
            )

    async def _sync_stream(self, stream: StreamId) -> None:
        """Sync one catalog, retrying over all available peers with exponential backoff between rounds."""
        job = self._jobs[stream]
        rounds = 0
        while rounds < MAX_ROUNDS:
            job.updated.clear()
            connections = self._host.rank_sync_peers(
                stream.member_id, [connection for connection in job.connections if connection.is_open]
            )
            if not connections:
                break
            target = job.head
            is_synced, retry_ms, made_progress = await self._run_round(target, connections)
            if job.head is not target:
                continue  # a newer head has arrived
            if is_synced:
                break
            rounds = 0 if made_progress else rounds + 1
            await self._back_off(job, rounds, retry_ms)
        self._jobs.pop(stream, None)

    async def _run_round(self, target: SignedHead, connections: list[PeerConnection]) -> tuple[bool, int, bool]:
        """Make one attempt to sync a catalog to version *target*, first waiting if too many syncs are running.

        Returns whether it is synced, the retry delay that busy peers asked for, and whether any records arrived.
        """
        if target.stream.member_id == self._host.context.member_id:
            return await self._merge_branch(target, connections), 0, False
        self._queued += 1
        try:
            await self._semaphore.acquire()
        finally:
            self._queued -= 1
        try:
            state, up_to_date, is_full_replica = await self._host.write(_load_sync_state, target, self._host.scope)
            if state.head is not None and state.desync is None:
                current = head.decode_head(state.head)
                if current.version > target.version or up_to_date:
                    return True, 0, False
                if _can_use_deltas(current, target):
                    sync = self._sync_by_deltas if is_full_replica else self._sync_partial
                    outcome, connections = await sync(target, current, connections)
                    if outcome is DeltaSyncOutcome.SYNCED and (
                        is_full_replica or await self._host.write(is_in_sync, self._host.scope, target)
                    ):
                        return True, 0, False
            return await self._sync_by_trie(target, connections)
        finally:
            self._semaphore.release()

    async def _merge_branch(self, target: SignedHead, connections: list[PeerConnection]) -> bool:
        """Merge another branch of our own catalog from the first peer that has it, and return whether one did."""
        for connection in connections:
            if await branches.merge_from_peer(self._host, connection, target):
                return True
        if connections:  # The lost machine may have sent the head, but never its records.
            await self._host.write(self._host.context.stop_waiting_for_merge)
        return False

    async def _back_off(self, job: StreamSyncJob, rounds: int, retry_ms: int) -> None:
        """Wait before retrying a catalog sync. Peers may be busy, or still downloading that version themselves."""
        wait_ms = INITIAL_BACKOFF_MS * 2**rounds
        wait_ms = max(self._host.context.env.random_int(wait_ms // 2, wait_ms), retry_ms)
        await wait_for_event(job.updated, min(wait_ms, MAX_BACKOFF_MS) / 1000)

    async def _send_hedged_request(
        self,
        connections: Sequence[PeerConnection],
        request: PeerRequest,
        response_type: type[ResponseT],
        handle_response: Callable[[PeerConnection, ResponseT], Awaitable[DeltaSyncOutcome]],
    ) -> tuple[DeltaSyncOutcome, list[PeerConnection]]:
        """Send a request to one peer after another, without waiting for slow ones, until a response is usable.

        Returns the outcome and the peers that may still be able to serve the requested catalog version.
        """
        now_ms = self._host.context.env.monotonic_ms()
        candidates = [candidate for candidate in connections if candidate.is_open]
        untried = deque(candidate for candidate in candidates if candidate.busy_until_ms <= now_ms)
        in_flight: dict[asyncio.Task[ResponseT], PeerConnection] = {}
        try:
            while untried or in_flight:
                if untried:
                    connection = untried.popleft()
                    in_flight[asyncio.create_task(connection.request(request, response_type))] = connection
                timeout_s = HEDGE_DELAY_S if untried else None
                done, _ = await asyncio.wait(in_flight, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
                for task in done:
                    connection = in_flight.pop(task)
                    outcome = await _process_response(connection, task, handle_response)
                    if outcome in (DeltaSyncOutcome.SYNCED, DeltaSyncOutcome.NEEDS_TRIE_SYNC):
                        return outcome, candidates
                    candidates.remove(connection)
                    is_busy = connection.busy_until_ms > self._host.context.env.monotonic_ms()
                    if outcome is DeltaSyncOutcome.PEER_BEHIND or is_busy:
                        candidates.append(connection)
        finally:
            await cancel_tasks(*in_flight)
        return DeltaSyncOutcome.NEEDS_TRIE_SYNC, candidates

    async def _sync_by_deltas(
        self, head: SignedHead, current: SignedHead, connections: Sequence[PeerConnection]
    ) -> tuple[DeltaSyncOutcome, list[PeerConnection]]:
        """Update our full copy of a catalog from version *current* to *head* by fetching only the changes (deltas)."""
        handle_deltas = partial(self._apply_delta_response, head, current)
        return await self._send_hedged_request(
            connections, catalog_sync.make_delta_request(head, current.version.rev), DeltaResponse, handle_deltas
        )

    async def _sync_partial(
        self, head: SignedHead, current: SignedHead, connections: Sequence[PeerConnection]
    ) -> tuple[DeltaSyncOutcome, list[PeerConnection]]:
        """Update a partial copy of a catalog to version *head*, fetching changes only if they affect that copy."""
        walk, request = await self._host.write(deltas.start_partial_sync, head, self._host.scope)

        async def handle_state(connection: PeerConnection, response: TrieResponse) -> DeltaSyncOutcome:
            if response.state:
                walk.receive(request, response)
                # Often the replicated collections are unchanged.
                return await self._apply_partial_deltas(walk, current, [])
            if response.head is None:
                return DeltaSyncOutcome.UNAVAILABLE
            await self._host.ingest_head(response.head, connection)
            return DeltaSyncOutcome.PEER_BEHIND

        async def handle_deltas(connection: PeerConnection, response: DeltaResponse) -> DeltaSyncOutcome:
            peer_head = await self._get_delta_target(head, connection, response)
            if isinstance(peer_head, DeltaSyncOutcome):
                return peer_head
            segments: DeltaSegments = [(rev, bodies) for rev, bodies in response.segments if rev <= head.version.rev]
            return await self._apply_partial_deltas(walk, current, segments)

        outcome, connections = await self._send_hedged_request(connections, request, TrieResponse, handle_state)
        if outcome is DeltaSyncOutcome.SYNCED or walk.collections is None:
            return outcome, connections
        return await self._send_hedged_request(
            connections, catalog_sync.make_delta_request(head, current.version.rev), DeltaResponse, handle_deltas
        )

    async def _apply_partial_deltas(
        self, walk: TrieSync, current: SignedHead, segments: DeltaSegments
    ) -> DeltaSyncOutcome:
        """Apply catalog changes to the record types that we replicate. For the others, store only hashes and sizes."""
        try:
            changed, change_seq = await self._host.write_replica(
                lambda tx: deltas.apply_partial_deltas(tx, walk, current, segments)
            )
        except ProtocolError as rejection:
            if rejection.reason is not RejectionReason.ROOT_MISMATCH:
                raise
            return DeltaSyncOutcome.NEEDS_TRIE_SYNC
        await self._finish_delta_sync(StreamSyncResult(walk.head.stream, changed, change_seq), segments)
        return DeltaSyncOutcome.SYNCED

    async def _get_delta_target(
        self, head: SignedHead, connection: PeerConnection, response: DeltaResponse
    ) -> SignedHead | DeltaSyncOutcome:
        """Return the catalog version that a peer's deltas lead to, or a `DeltaSyncOutcome` if they are unusable."""
        if response.head is None:
            # A partial replica serves no deltas but may still have the wanted collections.
            is_partial = connection.replica is ReplicaMode.SCOPED
            return DeltaSyncOutcome.PEER_BEHIND if is_partial else DeltaSyncOutcome.UNAVAILABLE
        peer_head = await self._host.ingest_head(response.head, connection)
        if peer_head is None or peer_head.stream != head.stream or peer_head.version < head.version:
            return DeltaSyncOutcome.PEER_BEHIND
        return peer_head if response.segments else DeltaSyncOutcome.NEEDS_TRIE_SYNC

    async def _apply_delta_response(
        self, head: SignedHead, current: SignedHead, connection: PeerConnection, response: DeltaResponse
    ) -> DeltaSyncOutcome:
        peer_head = await self._get_delta_target(head, connection, response)
        if isinstance(peer_head, DeltaSyncOutcome):
            return peer_head
        segments: DeltaSegments = [(rev, bodies) for rev, bodies in response.segments]
        try:
            changed, change_seq = await self._host.write_replica(
                lambda tx: deltas.apply_deltas(tx, peer_head, current, segments)
            )
        except DeltasTooLargeError:
            return DeltaSyncOutcome.NEEDS_TRIE_SYNC
        except ProtocolError as rejection:
            if rejection.reason is not RejectionReason.ROOT_MISMATCH:
                raise
            if deltas.matches_signed_deltas(peer_head, current, segments):
                # The author's signed deltas do not produce the signed root, so the peer is not at fault.
                await self._host.write(deltas.mark_desync, peer_head.stream)
            log.warning("Deltas did not produce the signed root; falling back to trie sync")
            return DeltaSyncOutcome.NEEDS_TRIE_SYNC
        await self._finish_delta_sync(StreamSyncResult(peer_head.stream, changed, change_seq), segments)
        return DeltaSyncOutcome.SYNCED

    async def _finish_delta_sync(self, result: StreamSyncResult, segments: DeltaSegments) -> None:
        await self._host.on_stream_synced(result)
        self.records_in += sum(len(change.put) + len(change.removed) for change in result.changed.values())
        self.bytes_in += sum(len(body) for _, bodies in segments for _, body in bodies if isinstance(body, bytes))

    async def _sync_by_trie(self, head: SignedHead, connections: Sequence[PeerConnection]) -> tuple[bool, int, bool]:
        """Sync a catalog by comparing Merkle tries, repeating until all wanted record types are stored.

        Returns (is synced, retry delay in ms that busy peers asked for, whether any data arrived).
        """
        made_progress = False
        for _ in range(MAX_TRIE_SYNCS_PER_HEAD):
            is_synced, retry_ms, received_data = await self._run_trie_sync(head, connections)
            made_progress |= received_data
            if not is_synced:
                return False, retry_ms, made_progress
            # A newly fetched profile may bring more collections into scope.
            if await self._host.write(is_in_sync, self._host.scope, head):
                return True, 0, made_progress
        return False, 0, made_progress

    async def _run_trie_sync(self, head: SignedHead, connections: Sequence[PeerConnection]) -> tuple[bool, int, bool]:
        """Try once to sync a catalog to version *head* by comparing Merkle tries.

        Returns (is synced, retry delay in ms that busy peers asked for, whether any data arrived).
        """
        if not connections:
            return False, 0, False
        trie_sync = await start_trie_sync(self._host, self._host.context.env, head, lambda: self._queued > 0)
        self.trie_syncs[head.stream] = trie_sync
        try:
            is_synced = await trie_sync.run(connections) and await commit_trie_sync(self._host, trie_sync)
        finally:
            del self.trie_syncs[head.stream]
            self.records_in += trie_sync.records_in
            self.bytes_in += trie_sync.bytes_in
        if is_synced and head.record_count >= LOG_THRESHOLD_RECORDS:
            log.info(
                "Synced a catalog of %d records from %d peers", head.record_count, len(trie_sync.responses_by_peer)
            )
        return is_synced, trie_sync.retry_ms, trie_sync.bytes_in > 0


async def _process_response(
    connection: PeerConnection,
    task: asyncio.Task[ResponseT],
    handle_response: Callable[[PeerConnection, ResponseT], Awaitable[DeltaSyncOutcome]],
) -> DeltaSyncOutcome:
    try:
        return await handle_response(connection, task.result())
    except NoResponseError as error:
        log.debug("Delta sync with %r failed: %s", connection, error)
    except ProtocolError as rejection:
        log.warning("Rejected a response from %r: %s", connection, rejection)
        connection.close(rejection.reason, rejection.detail)
    return DeltaSyncOutcome.UNAVAILABLE


# Runs in a read snapshot


def _estimate_progress(tx: Transaction, head: SignedHead) -> StreamSyncProgress:
    """Return the progress of a queued sync, without the records that this node chooses not to replicate."""
    state = tx.catalogs.get_stream(head.stream)
    summary_maps = ({}, {}) if state is None else (state.local_summaries, state.remote_summaries)
    stored, out_of_scope = (sum(summary.count for summary in summaries.values()) for summaries in summary_maps)
    records = max(0, head.record_count - out_of_scope)
    return StreamSyncProgress(head.stream, records, max(0, records - stored), 0, 0, 0, 0.0, is_active=False)


# Runs in the writer's transaction


def _load_sync_state(tx: Transaction, head: SignedHead, scope: ReplicaScope) -> tuple[StreamState, bool, bool]:
    """Return our stored state of a catalog, whether it is at version *head*, and whether we hold all its records."""
    tx.jobs.delete(kind=SYNC_JOB.name, key=_get_job_key(head.stream))  # a new attempt begins
    stream_state = tx.catalogs.get_or_create_stream(head.stream)
    return stream_state, is_in_sync(tx, scope, head), retention.is_full_replica(tx, scope, stream_state, head)


def _get_job_key(stream: StreamId) -> str:
    return f"{stream.member_id.hex()} {stream.number}"


def _can_use_deltas(current: SignedHead, head: SignedHead) -> bool:
    """Return whether deltas can update a catalog from *current* to *head*.

    That requires *head* to be newer and in the same epoch (major version).
    """
    return current.version < head.version and current.version.epoch == head.version.epoch
