"""A simulated node: an event-driven counterpart of the daemon's gossip service.

It runs the real session, broadcast, catch-up, ingest and request code in the daemon's order: session checks,
validation, durable commit, then relay. Every entry point (message, timer, commit) ends with `flush`, which writes
pending messages and sets the node's single timer.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from benchmarks.simulator.connection import NEVER_US, SimulatedConnection
from benchmarks.simulator.dialer import SimulatedDialer
from benchmarks.simulator.gossip_ingest import IngestBatch, SimulatedWriter
from benchmarks.simulator.host import SimulatedHost
from benchmarks.simulator.network import ConnectionEndpoint
from benchmarks.simulator.peer_sessions import SimulatedSync
from benchmarks.simulator.scheduler import MS, SECOND
from coopnode.protocol.catalog.head import next_version
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.session import (
    MessageReceived,
    PeerSession,
    PeerUnresponsive,
    RequestFailed,
    ResponseReceived,
    SessionClosed,
    SessionEvent,
    SessionOpened,
    SessionRole,
    SessionState,
)

ControlMessage = messages.HaveMessage | messages.GraftMessage | messages.PruneMessage
ADMISSION_TIMEOUT_US = 60 * SECOND


class SimulatedNode(SimulatedHost):
    """One member's node, controlled with `start` and `crash`."""

    writer_type: ClassVar[type[SimulatedWriter]] = SimulatedWriter
    sync_type: ClassVar[type[SimulatedSync]] = SimulatedSync

    def _reset_volatile_state(self) -> None:
        super()._reset_volatile_state()
        self.writer = self.writer_type(self)
        self.sync = self.sync_type(self, self.writer)
        self.dialer = self._create_dialer()

    def _create_dialer(self) -> SimulatedDialer:
        return SimulatedDialer(self, self.sync)

    # Lifecycle

    def start(self) -> None:
        """Start the node with empty memory and its existing storage."""
        self.incarnation += 1
        self.is_up = True
        self._reset_volatile_state()
        self.dialer.start(anti_entropy=self.env.anti_entropy)
        self.flush()

    def crash(self, *, resets: bool) -> None:
        """Crash the node. With *resets*, only the process dies, so peers see a TCP reset instead of silence."""
        self.is_up = False
        self.refuses_connections = resets
        self.network.crash(self, resets=resets)
        self._reset_volatile_state()

    def lose_items(self, share: float) -> None:
        """Simulate restoring an old backup: drop the fraction *share* of stored gossip and invalidate sync cursors."""
        for item_id in self.tx.gossip_items.list_unshared_ids():
            if self.env.random.random() < share:
                self.tx.gossip_items.delete(item_id)
        self.tx.meta.set("store_nonce", self.env.random.randbytes(8))
        self.tx.peers.clear_cursors()
        self._epoch += 1

    def has_future_head(self) -> bool:
        """Return whether this node's last catalog version has a timestamp too far in the future for peers to accept."""
        return self._version is not None and self._version.rev > (self.now_ms() + MAX_CLOCK_SKEW_MS) * 1_000

    def publish(self, content: bytes) -> bytes:
        """Sign and return this node's next catalog head (version and root hash). It is broadcast once committed."""
        if self.has_future_head():
            self._epoch += 1  # otherwise peers would defer all later heads
        self._version = next_version(self._version, self._epoch, self.now_ms() * 1_000)
        data = self.env.coop.sign_head(self.member, self._version.rev, content, epoch=self._version.epoch)
        self.writer.enqueue(IngestBatch([(ItemKind.HEAD, data)], None, pushed=False))
        self.flush()
        return data

    def publish_statement(self, statement: bytes) -> None:
        """Store and broadcast a statement signed by this node's member, such as a ballot or contact details."""
        self.writer.enqueue(IngestBatch([(ItemKind.STATEMENT, statement)], None, pushed=False))
        self.flush()

    # Network callbacks

    def on_connected(self, endpoint: ConnectionEndpoint) -> None:
        """Start a session on a new connection."""
        visit = endpoint.is_outbound and self.dialer.on_connected(endpoint.remote.host.number)
        role = SessionRole.DIALER if endpoint.is_outbound else SessionRole.LISTENER
        backend = self.env.coop.cache.get_session_functions()
        session = PeerSession(self._local_peer, role, endpoint.pipe.handshake_hash, self.monotonic_ms(), backend)
        connection = endpoint.connection = SimulatedConnection(endpoint, session, self.scheduler.now_us, visit)
        self.connections[connection] = None
        self.dirty[connection] = None
        self.flush()

    def receive(self, endpoint: ConnectionEndpoint, batch: list[bytes]) -> None:
        """Process incoming messages."""
        connection = endpoint.connection
        assert isinstance(connection, SimulatedConnection)
        connection.inbox.extend(batch)
        self.process_inbox(connection)
        self.flush()

    def on_disconnected(self, endpoint: ConnectionEndpoint) -> None:
        """Handle a connection that the peer closed or that broke."""
        connection = endpoint.connection
        if not isinstance(connection, SimulatedConnection):
            return  # the dial was not complete, and is reported as failed
        if connection.blocked and connection.inbox:
            connection.ended = True  # buffered messages are still processed
            return
        self.handle_events(connection, connection.session.connection_lost())
        self.flush()

    def on_writable(self, endpoint: ConnectionEndpoint) -> None:
        """Resume sending on a connection."""
        if isinstance(endpoint.connection, SimulatedConnection):
            self.dirty[endpoint.connection] = None
            self.flush()

    # Connections

    def handle_events(self, connection: SimulatedConnection, events: Sequence[SessionEvent]) -> None:
        """Handle the events that a peer connection's protocol state machine has emitted."""
        for event in events:
            match event:
                case MessageReceived():
                    self._on_message(connection, event.message)
                case ResponseReceived():
                    self.sync.on_response(connection, event.request, event.response)
                case RequestFailed():
                    connection.exchanges.pop(event.request.request, None)
                case SessionOpened():
                    self.sync.on_opened(connection, event)
                case PeerUnresponsive():
                    self._on_peer_silent(connection)
                case SessionClosed():
                    self._on_closed(connection, event)

    def _on_message(self, connection: SimulatedConnection, message: messages.WireMessage) -> None:
        match message:
            case messages.PushMessage():
                self.writer.receive_items(connection, message, pushed=True)
            case messages.HaveMessage() | messages.GraftMessage() | messages.PruneMessage():
                self.handle_control_message(connection, message)
            case messages.StatusMessage():
                self.sync.on_status(connection, message)
            case messages.NeighborsMessage():
                connection.first_neighbors_hash = connection.first_neighbors_hash or message.neighbors_hash
                self.sync.resume_admission(connection)
            case messages.PongMessage():
                if connection.probe is not None and message.nonce == connection.probe_nonce:
                    connection.probe(True)
            case messages.DuplicateNodeMessage():
                self.recorder.duplicate_node_reports += 1
            case _ if isinstance(message, messages.DataRequest):
                self.sync.on_request(connection, message)

    def handle_control_message(self, connection: SimulatedConnection, message: ControlMessage) -> None:
        """Handle a Plumtree IHAVE, GRAFT or PRUNE message."""
        if self.env.lazy_push:
            self.wake(self.broadcast.receive(connection, message, self.monotonic_ms()))

    def _on_closed(self, connection: SimulatedConnection, closed: SessionClosed) -> None:
        both_honest = self.is_honest and self.network.hosts[connection.peer_number].is_honest
        if closed.reason is not None:
            (self.recorder.faults if both_honest else self.recorder.byzantine_faults)[closed.reason.value] += 1
        self.connections.pop(connection, None)
        self.broadcast.remove_connection(connection, self.monotonic_ms())
        connection.exchanges.clear()
        if connection.probe is not None:
            connection.probe(False)
        self.dirty[connection] = None
        self.dialer.on_closed(connection)

    def _on_peer_silent(self, connection: SimulatedConnection) -> None:
        """Mark a silent peer as suspect and probe all others, since failures are often correlated."""
        self.recorder.suspected += 1
        self.broadcast.mark_suspect(connection, self.monotonic_ms())
        for other in self.connections:
            if other is not connection:
                other.session.probe(self.monotonic_ms())
                self.dirty[other] = None
        self.dialer.schedule_dial()

    # Output and timers

    def flush(self) -> None:
        """Send all queued messages and set the node's timer to its next deadline."""
        if not self.is_up:
            return
        while self.dirty:
            dirty = self.dirty
            self.dirty = {}
            for connection in dirty:
                self._flush_connection(connection)
        deadline_ms = self.broadcast.next_deadline()
        if deadline_ms is not None:
            self.arm_timer(deadline_ms * MS)
        dialer = self.dialer
        earliest_us = min(dialer.next_dial_us, dialer.next_visit_us, self.writer.retry_deferred_us)
        if earliest_us < self._timer_us:
            self.arm_timer(earliest_us)

    def _flush_connection(self, connection: SimulatedConnection) -> None:
        endpoint = connection.endpoint
        session = connection.session
        batch = session.data_to_send()
        if session.state is SessionState.OPEN and connection in self.broadcast:
            if self.network.is_full(endpoint):
                self.recorder.longest_queue = max(
                    self.recorder.longest_queue, self.broadcast.get_queue_length(connection)
                )
            else:
                now_ms = self.monotonic_ms()
                while (message := self.broadcast.pop_message(connection, now_ms)) is not None:
                    if self.env.lazy_push or isinstance(message, messages.PushMessage | messages.PruneMessage):
                        session.send(message)
                        batch.extend(session.data_to_send())
        if batch and not endpoint.closed:
            self.network.send(endpoint, batch)
        if session.state is SessionState.CLOSED:
            self.network.close(endpoint)
            return
        deadline_ms = session.next_deadline()
        if deadline_ms is not None:
            connection.deadline_us = deadline_ms * MS
            if connection.deadline_us < self._timer_us:
                self.arm_timer(connection.deadline_us)

    def _on_timer(self, incarnation: int, time_us: int) -> None:
        if not self.is_up or incarnation != self.incarnation or time_us != self._timer_us:
            return
        now_us = self.scheduler.now_us
        self._timer_us = NEVER_US
        # Connections that are not admitted yet are checked every time, for the admission timeout.
        for connection in [
            candidate
            for candidate in self.connections
            if candidate.deadline_us <= now_us or candidate.visit_end_us <= now_us or not candidate.is_admitted
        ]:
            self._tick_connection(connection, now_us)
        deadline_ms = self.broadcast.next_deadline()
        if deadline_ms is not None and deadline_ms * MS <= now_us:
            self.wake(self.broadcast.tick(self.monotonic_ms()))
        self.dialer.tick(now_us)
        self.writer.tick(now_us)
        self.tick(now_us)
        self.flush()
        deadlines_us = (min(connection.deadline_us, connection.visit_end_us) for connection in self.connections)
        self.arm_timer(min(deadlines_us, default=NEVER_US))

    def tick(self, now_us: int) -> None:
        """Run periodic work. A hook for subclasses."""

    def _tick_connection(self, connection: SimulatedConnection, now_us: int) -> None:
        if connection.deadline_us <= now_us:
            self.handle_events(connection, connection.session.tick(self.monotonic_ms()))
            self.dirty[connection] = None
        if connection.visit_end_us <= now_us:
            self.close(connection, None, "visit complete")
        elif not connection.is_admitted and now_us >= connection.opened_us + ADMISSION_TIMEOUT_US:
            self.close(connection, RejectionReason.TIMED_OUT, "the peer did not send its status")
