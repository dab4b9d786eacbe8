"""How a simulated node accepts gossip (signed catalog versions and statements): validate, commit, then relay.

As in a real node, all queued batches share one transaction. The commit takes `commit_us` of virtual time, and a crash
before it completes loses the transaction.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from benchmarks.simulator.connection import NEVER_US, SimulatedConnection
from benchmarks.simulator.host import SimulatedHost
from benchmarks.simulator.scheduler import SECOND
from coopnode.node.p2p.host import IncomingItem
from coopnode.node.state.ingest.pipeline import IngestResult, IngestStatus, get_object_id
from coopnode.protocol.catalog.head import HEAD_DOMAIN, StreamId, StreamVersion
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_SEEN_ITEMS
from coopnode.protocol.p2p import misbehavior
from coopnode.protocol.p2p.catchup import ReceivedItems
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from coopnode.protocol.p2p.messages import BlocksRequest, PushMessage
from coopnode.protocol.p2p.misbehavior import PeerVerdict

DEFERRED_RETRY_INTERVAL_US = 5 * SECOND


@dataclass(slots=True)
class IngestBatch:
    """Gossip items queued for the next commit. *source* is the connection they came from, or None for our own."""

    items: list[IncomingItem]
    source: SimulatedConnection | None
    pushed: bool
    on_done: Callable[[], None] | None = None


class SimulatedWriter:
    """Validates, stores and relays the gossip that a node receives or publishes. Recreated on each restart."""

    def __init__(self, node: SimulatedHost) -> None:
        self._node = node
        self._seen: dict[bytes, None] = {}
        self._incoming: list[IngestBatch] = []
        self._committing = False
        self._versions: dict[StreamId, StreamVersion] = {}
        self.retry_deferred_us = NEVER_US
        """When to retry gossip items that could not be validated yet."""

    @property
    def seen_count(self) -> int:
        """Number of gossip item IDs in the deduplication cache."""
        return len(self._seen)

    def receive_items(
        self,
        connection: SimulatedConnection,
        received: ReceivedItems | PushMessage,
        *,
        pushed: bool,
        on_done: Callable[[], None] | None = None,
    ) -> None:
        """Queue unseen gossip items in dependency order: member identities, other signed statements, catalog heads."""
        incoming: list[IncomingItem] = []
        for kind, batch in (
            (ItemKind.IDENTITY, received.identities),
            (ItemKind.STATEMENT, received.statements),
            (ItemKind.HEAD, received.heads),
        ):
            for data in batch:
                item_id = get_object_id(data)
                if item_id not in self._seen:
                    incoming.append((kind, data))
                elif pushed:
                    self._record_duplicate(item_id, data, connection)
                else:
                    self._node.recorder.redundant_sync_items += 1
        if incoming:
            connection.blocked = connection.blocked or pushed
            self.enqueue(IngestBatch(incoming, connection, pushed, on_done))
        elif on_done is not None:
            on_done()

    def _record_duplicate(self, item_id: bytes, data: bytes, connection: SimulatedConnection) -> None:
        self._node.recorder.record_duplicate(data, self._node.number, connection.peer_number)
        self._node.wake(self._node.broadcast.on_duplicate(item_id, connection, self._node.monotonic_ms()))

    def enqueue(self, batch: IngestBatch) -> None:
        """Queue a batch of gossip for the next storage transaction."""
        self._incoming.append(batch)
        if not self._committing:
            self._begin_commit()

    def _begin_commit(self) -> None:
        self._committing = True
        batches = self._incoming
        self._incoming = []
        self._node.scheduler.call_later(self._node.env.commit_us, self._commit, self._node.incarnation, batches)

    def _commit(self, incarnation: int, batches: list[IngestBatch]) -> None:
        """Commit the queued gossip to storage, then relay the gossip that was accepted."""
        if not self._node.is_up or incarnation != self._node.incarnation:
            return
        tx = self._node.tx.as_transaction()
        ingested = []
        for batch in batches:
            results = [self._ingest(kind, data) for kind, data in batch.items]
            ingested.append((batch, results, self._node.ingest.retry_deferred(tx)))
        self._committing = False
        for batch, results, retried in ingested:
            self._handle_results(batch, results, retried)
        for batch, _, _ in ingested:
            if batch.source is not None and batch.pushed:
                batch.source.blocked = False
                self._node.process_inbox(batch.source)
            if batch.on_done is not None:
                batch.on_done()
        if self._incoming and not self._committing:
            self._begin_commit()
        if self._node.ingest.deferred_count and self.retry_deferred_us == NEVER_US:
            self.retry_deferred_us = self._node.scheduler.now_us + DEFERRED_RETRY_INTERVAL_US
        self._node.flush()

    def _ingest(self, kind: ItemKind, data: bytes) -> IngestResult:
        """Validate and store a gossip item; record a violation if an outdated catalog version is accepted."""
        node = self._node
        result = node.ingest.ingest(node.tx.as_transaction(), kind, data)
        if result.status is IngestStatus.ACCEPTED and result.head is not None and result.reason is None:
            version = result.head.version
            previous = self._versions.get(result.head.stream)
            if previous is not None and version <= previous:
                node.recorder.older_accepted += 1
            self._versions[result.head.stream] = version
        return result

    def _handle_results(self, batch: IngestBatch, results: list[IngestResult], retried: list[IngestResult]) -> None:
        """Act on the results of a committed batch of gossip.

        Relays new items, reports duplicates to the broadcast tree, bans forgers, and tells an author who sent an
        outdated version of its own catalog about the newer one.
        """
        connection = batch.source
        for result in (*results, *retried):
            if result.status is IngestStatus.ACCEPTED and result.item is not None:
                self.broadcast_item(result.item, connection, pushed=batch.pushed)
        for (kind, data), result in zip(batch.items, results, strict=True):
            if connection is None:
                continue
            if result.status is IngestStatus.REJECTED and result.reason is not None:
                self._node.recorder.rejected[result.reason.value] += 1
                if self._is_forged(kind, data, result.reason):
                    self._node.ban_peer(connection)
            if result.status in (IngestStatus.ACCEPTED, IngestStatus.KNOWN):
                self._record_result(get_object_id(data), data, result, connection, pushed=batch.pushed)
            if result.newer_head is not None and kind is ItemKind.HEAD:
                newer = self._node.env.coop.cache.decode_head(result.newer_head)
                if newer.stream.member_id == connection.peer:
                    self._node.send(connection, PushMessage([result.newer_head], [], []))
            is_unknown_author = result.reason in (RejectionReason.UNKNOWN_AUTHOR, RejectionReason.NOT_MEMBER)
            if result.status is IngestStatus.DEFERRED and is_unknown_author:
                self._request_blocks(connection)

    def _record_result(
        self, item_id: bytes, data: bytes, result: IngestResult, connection: SimulatedConnection, *, pushed: bool
    ) -> None:
        """Mark a valid gossip item as seen. If a peer pushed a duplicate, report that to the Plumtree broadcast."""
        if result.reason is None:
            self._mark_seen(item_id)
            if pushed and result.status is IngestStatus.KNOWN:
                self._record_duplicate(item_id, data, connection)
        elif result.status is IngestStatus.KNOWN:
            self._node.broadcast.mark_seen(item_id)

    def _is_forged(self, kind: ItemKind, data: bytes, reason: RejectionReason) -> bool:
        """Return whether a rejected gossip item proves that its sender misbehaved.

        A real node would first fetch the author's key history. That is skipped here, because honest simulated nodes
        never rotate keys.
        """
        if reason in misbehavior.ENCODING_FAULTS:
            return True
        if reason is not RejectionReason.BAD_SIGNATURE or kind is not ItemKind.HEAD:
            return False
        coop = self._node.env.coop
        head = coop.cache.decode_head(data)
        identity = coop.view.get_identity(head.stream.member_id)
        log = () if identity is None else identity.log
        verdict = misbehavior.classify_bad_signature(
            head.signed, HEAD_DOMAIN, coop.coop_id, head.version.epoch, log, has_peer_log=False
        )
        return verdict is PeerVerdict.PROVED

    def _request_blocks(self, connection: SimulatedConnection) -> None:
        if connection.is_open:
            connection.session.send_request(
                BlocksRequest(0, self._node.env.coop.view.state.slot), self._node.monotonic_ms()
            )
            self._node.dirty[connection] = None

    def broadcast_item(self, item: GossipItem, source: SimulatedConnection | None, *, pushed: bool) -> None:
        """Broadcast a newly committed gossip item to the node's peers."""
        node = self._node
        self._mark_seen(item.item_id)
        now_us = node.scheduler.now_us
        is_own = source is None and item.author == node.member.member_id
        if is_own:
            node.recorder.record_publish(item.data, node.number, now_us)
        else:
            sender = None if source is None else source.peer_number
            node.recorder.record_delivery(item.data, node.number, sender, now_us, pushed=pushed, honest=node.is_honest)
        if not node.env.broadcast:
            return
        node.wake(node.broadcast.broadcast(item, source, node.monotonic_ms(), pushed=pushed))
        admitted = (connection for connection in node.connections if connection in node.broadcast)
        if is_own and not all(map(node.broadcast.get_queue_length, admitted)):
            node.recorder.own_items_not_pushed += 1

    def tick(self, now_us: int) -> None:
        """Retry the gossip items that could not be validated earlier, if the retry is due."""
        if self.retry_deferred_us <= now_us:
            self.retry_deferred_us = NEVER_US
            self.enqueue(IngestBatch([], None, pushed=False))

    def _mark_seen(self, item_id: bytes) -> None:
        self._seen[item_id] = None
        if len(self._seen) > MAX_SEEN_ITEMS:
            del self._seen[next(iter(self._seen))]
