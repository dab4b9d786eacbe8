"""The state and connections that a simulated node shares with its writer, sync and dialer."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from random import Random

from benchmarks.simulator.connection import NEVER_US, SimulatedConnection
from benchmarks.simulator.coop import START_TIME_MS, SimulatedCoop, SimulatedMember
from benchmarks.simulator.network import NetworkHost, SimulatedNetwork
from benchmarks.simulator.recorder import SimulationRecorder
from benchmarks.simulator.scheduler import MS, SECOND, EventScheduler
from benchmarks.simulator.storage import MemoryTransaction
from coopnode.node.state.ingest.pipeline import IngestPipeline
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.p2p.messages import WireMessage
from coopnode.protocol.p2p.overlay import OverlayConnection
from coopnode.protocol.p2p.plumtree import PlumtreeBroadcast
from coopnode.protocol.p2p.session import LocalPeer, SessionEvent, SessionState

BAN_DURATION_US = 3_600 * SECOND


@dataclass(frozen=True, slots=True)
class SimulationEnvironment:
    """The objects and options shared by all nodes of a simulation run."""

    scheduler: EventScheduler
    network: SimulatedNetwork
    coop: SimulatedCoop
    recorder: SimulationRecorder
    random: Random
    commit_us: int
    anti_entropy: bool = True
    """Whether nodes catch up periodically, not only when a connection opens."""
    auto_dial: bool = True
    """Whether nodes dial peers on their own."""
    broadcast: bool = True
    """Whether new gossip items are broadcast. If not, they spread only when nodes catch up."""
    lazy_push: bool = True
    """Whether Plumtree's IHAVE and GRAFT messages are used. Without them a broken broadcast tree is never repaired."""


class SimulatedHost(NetworkHost):
    """The base class of `SimulatedNode`, which adds the handling of events."""

    is_honest = True

    def __init__(
        self, env: SimulationEnvironment, member: SimulatedMember, tx: MemoryTransaction, skew_ms: int
    ) -> None:
        self.env = env
        self.member = member
        self.number = member.number
        self.tx = tx
        self.is_up = False
        self.refuses_connections = False
        """While the node is down: whether its machine refuses connections immediately."""
        self.incarnation = 0
        self.skew_ms = skew_ms
        self.skipped_ms = 0
        """Skipped time, which advances the wall clock but not the timers."""
        self.connections: dict[SimulatedConnection, None] = {}
        self.scheduler = env.scheduler
        self.network = env.network
        self.recorder = env.recorder
        self._version: StreamVersion | None = None
        """The last catalog version that this node signed. Survives data loss, like the daemon's high-water mark."""
        self._epoch = 1
        self._reset_volatile_state()

    def _reset_volatile_state(self) -> None:
        """Reset all in-memory state."""
        env = self.env
        self.broadcast: PlumtreeBroadcast[SimulatedConnection] = PlumtreeBroadcast()
        self.ingest = IngestPipeline(self.member.member_id, self.now_ms, env.coop.cache.get_head_functions())
        self.ingest.coop = env.coop.view
        self.banned_until_us: dict[bytes, int] = {}
        """Ban expiry for members that sent forged gossip."""
        instance = env.coop.derive_bytes("instance", self.number, self.incarnation)[:8]
        self._local_peer = LocalPeer(env.coop.coop_id, self.member.identity, self.member.seed, instance)
        self.connections.clear()
        self.dirty: dict[SimulatedConnection, None] = {}
        """Connections that may have messages to send."""
        self._timer_us = NEVER_US

    def now_ms(self) -> int:
        """Return this node's wall-clock time, including skew."""
        return START_TIME_MS + self.scheduler.now_us // MS + self.skipped_ms + self.skew_ms

    def monotonic_ms(self) -> int:
        """Return the monotonic time used for timers."""
        return self.scheduler.now_us // MS

    def get_connections(self) -> dict[bytes, SimulatedConnection]:
        """Return the open connections by member ID."""
        return {
            connection.peer: connection
            for connection in self.connections
            if connection.peer is not None and connection.is_open
        }

    def get_neighbors(self) -> dict[bytes, OverlayConnection]:
        """Return the state of each long-lived peer connection by member ID, excluding anti-entropy connections."""
        return {
            peer: OverlayConnection(connection.is_overlay_outbound, connection.session.is_unresponsive)
            for peer, connection in self.get_connections().items()
            if not connection.is_visit
        }

    def process_inbox(self, connection: SimulatedConnection) -> None:
        """Process a connection's buffered messages, pausing when one has to wait for a storage commit."""
        while connection.inbox and not connection.blocked and connection.session.state is not SessionState.CLOSED:
            self.handle_events(connection, connection.session.receive(connection.inbox.popleft(), self.monotonic_ms()))
            self.dirty[connection] = None
        if connection.ended and not connection.blocked:
            self.handle_events(connection, connection.session.connection_lost())

    def send(self, connection: SimulatedConnection, message: WireMessage) -> None:
        """Queue a message; do nothing if the connection is not open."""
        if connection.is_open:
            connection.session.send(message)
            self.dirty[connection] = None

    def close(self, connection: SimulatedConnection, reason: RejectionReason | None = None, detail: str = "") -> None:
        """Close a peer connection from this node's side."""
        self.dirty[connection] = None
        self.handle_events(connection, connection.session.close(reason, detail))

    def wake(self, connections: Sequence[SimulatedConnection]) -> None:
        """Mark connections as having messages to send."""
        for connection in connections:
            self.dirty[connection] = None

    def arm_timer(self, time_us: int) -> None:
        """Make the timer fire no later than *time_us*."""
        if time_us < self._timer_us:
            self._timer_us = max(time_us, self.scheduler.now_us)
            self.scheduler.call_at(time_us, self._on_timer, self.incarnation, self._timer_us)

    def ban_peer(self, connection: SimulatedConnection) -> None:
        """Close the connection and ban its peer temporarily."""
        if connection.peer is not None:
            self.banned_until_us[connection.peer] = self.scheduler.now_us + BAN_DURATION_US
        self.recorder.banned_connections += 1
        self.close(connection, RejectionReason.FORGED, "it sent a head with a forged signature")

    @abstractmethod
    def handle_events(self, connection: SimulatedConnection, events: Sequence[SessionEvent]) -> None:
        """Handle the events of a connection's session."""

    @abstractmethod
    def flush(self) -> None:
        """Send all queued messages and set the timer."""

    @abstractmethod
    def _on_timer(self, incarnation: int, time_us: int) -> None:
        """Do what is due, unless the timer that was set for this incarnation and time has been replaced."""
