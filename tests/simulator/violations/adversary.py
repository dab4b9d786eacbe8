"""A scripted adversarial peer that can send anything on one connection and records all replies.

It has no database or timers. With a session it performs the handshake and answers pings; without one it sends only the
bytes it is given.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from benchmarks.simulator.network import ConnectionEndpoint, SimulatedNetwork
from benchmarks.simulator.scheduler import MS
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.messages import CloseMessage, PeerRequest, PushMessage, StatusMessage, WireMessage
from coopnode.protocol.p2p.session import LocalPeer, PeerSession, SessionOpened, SessionRole, SessionState

MessageT = TypeVar("MessageT")


class AdversaryPeer:
    """One scripted inbound peer of a simulated node."""

    is_honest = False
    refuses_connections = False
    incarnation = 0

    def __init__(
        self, number: int, network: SimulatedNetwork, local_peer: LocalPeer | None, status: StatusMessage
    ) -> None:
        self.number = number
        self.is_up = True
        self.is_muted = False
        """Whether automatic replies, such as handshake proofs and pongs, are suppressed."""
        self.session: PeerSession | None = None
        self.received: list[tuple[int, WireMessage]] = []
        """All received messages, with their arrival time in microseconds."""
        self.sent: list[bytes] = []
        self.on_message: Callable[[AdversaryPeer, WireMessage], None] = lambda _adversary, _message: None
        self.is_disconnected = False
        self._network = network
        self._local_peer = local_peer
        self._status = status
        self._endpoint: ConnectionEndpoint | None = None

    # Network callbacks

    def on_connected(self, endpoint: ConnectionEndpoint) -> None:
        """Handle the established connection."""
        self._endpoint = endpoint
        if self._local_peer is not None:
            now_ms = self._network.scheduler.now_us // MS
            self.session = PeerSession(self._local_peer, SessionRole.DIALER, endpoint.pipe.handshake_hash, now_ms)
        self._flush()

    def receive(self, endpoint: ConnectionEndpoint, batch: list[bytes]) -> None:
        """Record incoming messages and feed them to the session."""
        for data in batch:
            message = messages.decode_wire_message(data)
            self.received.append((self._network.scheduler.now_us, message))
            if self.session is not None and not self.is_muted:
                for event in self.session.receive(data, self._network.scheduler.now_us // MS):
                    if isinstance(event, SessionOpened):
                        self.session.send(self._status)
                self._flush()
            self.on_message(self, message)

    def on_disconnected(self, endpoint: ConnectionEndpoint) -> None:
        """Record that the target closed the connection."""
        self.is_disconnected = True

    def on_writable(self, endpoint: ConnectionEndpoint) -> None:
        """Do nothing; the adversary ignores backpressure."""

    # Sending

    def send_messages(self, *wire_messages: WireMessage) -> None:
        """Encode and send messages, regardless of the session state."""
        self.send_raw(*map(messages.encode_wire_message, wire_messages))

    def send_raw(self, *batch: bytes) -> None:
        """Send raw bytes."""
        if self._endpoint is not None and not self._endpoint.closed:
            self.sent.extend(batch)
            self._network.send(self._endpoint, list(batch))

    def disconnect(self) -> None:
        """Close the connection."""
        if self._endpoint is not None:
            self._network.close(self._endpoint)

    def _flush(self) -> None:
        if self.session is not None and not self.is_muted:
            batch = self.session.data_to_send()
            if batch:
                self.send_raw(*batch)

    # Received messages

    @property
    def is_admitted(self) -> bool:
        """Whether the target has sent its status and not disconnected."""
        return not self.is_disconnected and any(isinstance(message, StatusMessage) for _, message in self.received)

    @property
    def is_open(self) -> bool:
        """Whether the adversary's own session is open."""
        return self.session is not None and self.session.state is SessionState.OPEN

    @property
    def close_reason(self) -> str | None:
        """The reason that the target gave for closing, if any."""
        return next((message.reason for _, message in self.received if isinstance(message, CloseMessage)), None)

    def get_received(self, kind: type[MessageT]) -> list[MessageT]:
        """Return all received messages of one type."""
        return [message for _, message in self.received if isinstance(message, kind)]

    def get_requests(self) -> list[PeerRequest]:
        """Return all received requests."""
        return [message for _, message in self.received if isinstance(message, PeerRequest)]

    def was_pushed(self, data: bytes, since: int = 0) -> bool:
        """Return whether a head was pushed in full, in the messages from index *since* on."""
        return any(data in message.heads for _, message in self.received[since:] if isinstance(message, PushMessage))
