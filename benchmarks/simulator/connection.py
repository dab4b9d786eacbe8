"""The per-connection state of a simulated node, including its catch-up exchanges, which fetch missed gossip.

As in a real node, an exchange has one request in flight at a time. Each response is committed before the sync cursor
advances and the next request is sent.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from benchmarks.simulator.network import ConnectionEndpoint
from coopnode.protocol.limits import CIRCUIT_SESSION_TIMEOUT_MS
from coopnode.protocol.p2p.catchup import CatchUpExchange, SyncCheckpoint
from coopnode.protocol.p2p.messages import DataRequest, PeerRequest, StatusMessage
from coopnode.protocol.p2p.session import PeerSession, SessionState

NEVER_US = 1 << 62


@dataclass(slots=True)
class SimulatedCatchUp:
    """A running request-response exchange that fetches the gossip that this node has missed from a peer."""

    catch_up: CatchUpExchange
    saved_cursor: SyncCheckpoint | None
    pending_requests: deque[PeerRequest] = field(default_factory=deque)


@dataclass(slots=True, eq=False)
class SimulatedConnection:
    """One connection of a simulated node."""

    endpoint: ConnectionEndpoint
    session: PeerSession
    last_request_us: int
    is_visit: bool
    is_circuit: bool = field(init=False)
    peer_number: int = field(init=False)
    holds_reservation: bool = False
    """Whether one side is a circuit relay for the other."""
    peer: bytes | None = None
    instance: bytes | None = None
    store_nonce: bytes | None = None
    opened_us: int = NEVER_US
    is_admitted: bool = False
    has_extra_place: bool = False
    """Whether it was admitted although this node was full."""
    first_neighbors_hash: bytes = b""
    waiting_status: StatusMessage | None = None
    """The peer's status, while a full node waits for its first NeighborsMessage."""
    visit_end_us: int = NEVER_US
    """When a short-lived anti-entropy connection closes, unless the peer sends another request first."""
    deadline_us: int = NEVER_US
    blocked: bool = False
    """Whether reading is paused while items from this connection are being committed."""
    ended: bool = False
    """Whether the connection has closed while buffered messages are still being read."""
    inbox: deque[bytes] = field(default_factory=deque)
    queued_requests: list[DataRequest] = field(default_factory=list)
    exchanges: dict[int, SimulatedCatchUp] = field(default_factory=dict)
    """Keyed by the ID of the request in flight."""
    probe: Callable[[bool], None] | None = None
    """Callback that receives the result of a liveness probe."""
    probe_nonce: int = 0
    """Nonce of the probe's ping, since a pong to an older ping may still arrive from a dead peer process."""

    def __post_init__(self) -> None:
        self.peer_number = self.endpoint.remote.host.number
        self.is_circuit = self.endpoint.relay is not None
        if self.is_circuit:
            self.session.timeout_ms = CIRCUIT_SESSION_TIMEOUT_MS

    @property
    def is_outbound(self) -> bool:
        """Whether this node dialed the connection."""
        return self.endpoint.is_outbound

    @property
    def is_overlay_outbound(self) -> bool:
        """Whether this is one of the direct connections that the node chooses at random and may replace."""
        return self.endpoint.is_outbound and not self.is_circuit and not self.holds_reservation

    def mark_reservation(self) -> None:
        """Record that this connection holds a reservation at a circuit relay, which shortens its timeout."""
        self.holds_reservation = True
        self.session.timeout_ms = CIRCUIT_SESSION_TIMEOUT_MS

    @property
    def is_open(self) -> bool:
        """Whether the handshake is complete and the connection is still open."""
        return self.session.state is SessionState.OPEN
