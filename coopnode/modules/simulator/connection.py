"""The per-connection state of a simulated node, including its catch-up exchanges, which fetch missed gossip.

As in a real node, an exchange has one request in flight at a time. Each response is committed before the sync cursor
advances and the next request is sent.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from coopnode.modules.simulator.network import ConnectionEndpoint
from coopnode.protocol.limits import CIRCUIT_SESSION_TIMEOUT_MS
from coopnode.protocol.p2p.catchup import CatchUpExchange, SyncCheckpoint
from coopnode.protocol.p2p.messages import DataRequest, PeerRequest
from coopnode.protocol.p2p.session import PeerSession, SessionState

NEVER_US = 1 << 62


@dataclass(slots=True)
class SimulatedCatchUp:
    """A running request-response exchange that fetches the gossip that this node has missed from a peer."""

    catch_up: CatchUpExchange
    saved_cursor: SyncCheckpoint | None
    on_done: Callable[[], None]
    pending_requests: deque[PeerRequest] = field(default_factory=deque)


class SimulatedConnection:
    """One connection of a simulated node."""

    __slots__ = (
        "answering",
        "blocked",
        "deadline_us",
        "ended",
        "endpoint",
        "exchanges",
        "holds_reservation",
        "inbox",
        "instance",
        "is_admitted",
        "is_circuit",
        "is_visit",
        "last_request_us",
        "opened_us",
        "peer",
        "peer_number",
        "probe",
        "probe_nonce",
        "queued_requests",
        "session",
        "store_nonce",
        "visit_end_us",
    )

    def __init__(self, endpoint: ConnectionEndpoint, session: PeerSession, now_us: int, *, visit: bool) -> None:
        self.endpoint = endpoint
        self.session = session
        self.is_visit = visit
        self.is_circuit = endpoint.relay is not None
        if self.is_circuit:
            session.timeout_ms = CIRCUIT_SESSION_TIMEOUT_MS
        self.holds_reservation = False
        """Whether one side is a circuit relay for the other."""
        self.peer: bytes | None = None
        self.peer_number = endpoint.remote.host.number
        self.instance: bytes | None = None
        self.store_nonce: bytes | None = None
        self.opened_us = NEVER_US
        self.is_admitted = False
        self.last_request_us = now_us
        self.visit_end_us = NEVER_US
        """When a short-lived anti-entropy connection closes, unless the peer sends another request first."""
        self.deadline_us = NEVER_US
        self.blocked = False
        """Whether reading is paused while items from this connection are being committed."""
        self.ended = False
        """Whether the connection has closed while buffered messages are still being read."""
        self.inbox: deque[bytes] = deque()
        self.queued_requests: list[DataRequest] = []
        self.answering = 0
        self.exchanges: dict[int, SimulatedCatchUp] = {}
        """Keyed by the ID of the request in flight."""
        self.probe: Callable[[bool], None] | None = None
        """Callback that receives the result of a liveness probe."""
        self.probe_nonce = 0
        """Nonce of the probe's ping, since a pong to an older ping may still arrive from a dead peer process."""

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
