"""An encrypted connection to one peer: the I/O shell around the sans-I/O protocol session.

Events are passed to the owner unvalidated. Each connection has one writer task, so messages are sent in order and a
slow peer blocks only its own connection.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import TypeVar

import aiohttp

from coopnode.common.environment import Environment
from coopnode.node.p2p.address_policy import IpAddress, parse_ip
from coopnode.node.p2p.secure_socket import ChannelError, ConnectionOrigin, SecureSocket
from coopnode.node.state.supervision import wait_for_event
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import CIRCUIT_SESSION_TIMEOUT_MS, MAX_RETRY_MS, MIB, SESSION_TIMEOUT_MS
from coopnode.protocol.p2p.circuits import is_circuit_url
from coopnode.protocol.p2p.messages import PeerRequest, PeerResponse, WireMessage
from coopnode.protocol.p2p.session import (
    MESSAGE_OVERHEAD_BYTES,
    MessageReceived,
    PeerSession,
    PeerUnresponsive,
    RequestFailed,
    ResponseReceived,
    SessionClosed,
    SessionEvent,
    SessionOpened,
    SessionState,
)

log = logging.getLogger(__name__)
ResponseT = TypeVar("ResponseT", bound=PeerResponse)
PeerEvent = SessionOpened | MessageReceived | PeerUnresponsive | SessionClosed
SEND_TIMEOUT_S = 30.0
"""Disconnect a peer that accepts no data for this long."""
SEND_HIGH_WATER_BYTES = 1 * MIB
"""Above this many unsent bytes, no further responses are built until the buffer drains."""
MAX_UNSENT_BYTES = 16 * MIB
"""Disconnect above this many unsent bytes. Backpressure keeps an honest peer far below it."""
MAX_INLINE_PROOF_BYTES = 4_096
"""A longer proof of identity can hold hundreds of signatures, which are verified off the event loop."""
MAX_BUSY_ATTEMPTS = 6
"""How many times a request is sent to a peer that reports being busy."""


class NoResponseError(Exception):
    """A request got no response: the connection closed, it timed out or the peer is busy."""


class PeerBusyError(NoResponseError):
    """The peer is overloaded and should not get requests for *retry_ms*."""

    def __init__(self, retry_ms: int) -> None:
        super().__init__(f"the peer is busy for {retry_ms} ms")
        self.retry_ms = retry_ms


class PeerConnection:
    """A peer connection and its protocol session. `run` returns when the connection closes."""

    def __init__(
        self,
        socket: SecureSocket,
        session: PeerSession,
        env: Environment,
        *,
        url: str | None,
        visit: bool = False,
        on_event: Callable[[PeerConnection, PeerEvent], Awaitable[None]],
        next_message: Callable[[PeerConnection], WireMessage | None],
        pace: Callable[[PeerConnection], Awaitable[None]],
        origin: ConnectionOrigin | None = None,
        on_authenticated: Callable[[PeerConnection], None] | None = None,
        adapt: Callable[[PeerConnection, WireMessage], WireMessage] | None = None,
    ) -> None:
        self.session = session
        self.url = url
        """The dialed URL, or None for an inbound connection."""
        self.origin = origin
        """Where an inbound connection comes from."""
        self.is_circuit = is_circuit_url(url or "") or (origin is not None and origin.relay_id is not None)
        """Whether the connection runs through a circuit relay."""
        self.holds_reservation = False
        """Whether one side is a circuit relay for the other."""
        if self.is_circuit:
            session.timeout_ms = CIRCUIT_SESSION_TIMEOUT_MS
        self.on_authenticated = on_authenticated
        """Called once the peer is known, before our status is sent. It may close the connection."""
        self.is_visit = visit
        """Whether we opened this connection for a single catch-up exchange."""
        self.last_request_ms = env.monotonic_ms()
        """Monotonic time of the peer's last request."""
        self.peer: bytes | None = None
        self.identity: MemberIdentity | None = None
        """The identity that the peer proved in the handshake."""
        self.instance: bytes | None = None
        self.store_nonce: bytes | None = None
        """The random ID of the peer's database, from its latest status message. It changes after a restore."""
        self.own_key = b""
        """The key with which we opened the session."""
        self.chain_slot = 0
        """The peer's latest block, from its latest status message."""
        self.has_compared_chains = False
        """Whether we have asked for the peer's whole chain, to look for a fork."""
        self.clock_base_ms: int | None = None
        """Added to our monotonic time, gives the time on the peer's clock."""
        self.compared_clock_base_ms = 0
        """The same for our own clock, when we read the peer's."""
        self.sent_clock_base_ms: int | None = None
        """The same for our own clock, as our latest status message showed it to the peer."""
        self.replica = ReplicaMode.FULL
        """How much of the catalogs the peer replicates, from its latest status message."""
        self.neighbors_hash = b""
        """From the peer's latest NeighborsMessage. Release 0.3 sends none, and accepts no pushed deltas."""
        self.first_neighbors_hash = b""
        """From the first one, which shows whether the peer had another connection when it admitted us."""
        self.neighbors_reported = asyncio.Event()
        self.has_extra_place = False
        """Whether it was admitted although this node was full."""
        self.waiting_head_count = 0
        """How many of the heads that the peer has pushed are not stored yet."""
        self.opened_ms = 0
        self.is_merging = False
        """Whether admission waits for what the peer holds of our own catalog."""
        self.admitted = asyncio.Event()
        """Set once the peer is confirmed as a member and receives broadcasts."""
        self.busy_until_ms = 0
        """Monotonic time until which the peer has asked not to receive requests."""
        self.bytes_in = 0
        self.bytes_out = 0
        self._writing_bytes = 0
        self._drained = asyncio.Event()
        self._drained.set()
        self._socket = socket
        self._env = env
        self._on_event = on_event
        self._next_message = next_message
        self._pace = pace
        self._adapt = adapt
        """Takes this connection and an outgoing message, and returns what to send."""
        self._wake = asyncio.Event()
        self._deadline_changed = asyncio.Event()
        self._deadline_ms = 0
        self._pending_responses: dict[int, asyncio.Future[PeerResponse]] = {}
        self._close_events: list[SessionEvent] = []

    def __repr__(self) -> str:
        return f"<connection to {'?' if self.peer is None else self.peer.hex()[:8]} {self.session.state.name}>"

    @property
    def is_open(self) -> bool:
        """Whether the handshake is complete and the connection is still open."""
        return self.session.state is SessionState.OPEN

    @property
    def remote_address(self) -> IpAddress | None:
        """The peer's IP address, or None if the connection is relayed."""
        if self.is_circuit:
            return None
        if self.origin is not None:
            return parse_ip(self.origin.address or "")
        peer_name = self._socket.websocket.get_extra_info("peername")
        return parse_ip(peer_name[0]) if peer_name else None

    @property
    def is_overlay_outbound(self) -> bool:
        """Whether this is one of the direct connections that the node chooses at random and may replace."""
        return self.url is not None and not self.is_circuit and not self.holds_reservation

    def mark_reservation(self, *, is_held: bool) -> None:
        """Record whether this connection holds a reservation at a circuit relay, which shortens its timeout."""
        self.holds_reservation = is_held
        self.session.timeout_ms = CIRCUIT_SESSION_TIMEOUT_MS if is_held or self.is_circuit else SESSION_TIMEOUT_MS
        self.wake()

    def get_idle_seconds(self) -> float:
        """Return the time since the peer's last request."""
        return (self._env.monotonic_ms() - self.last_request_ms) / 1000

    def wake(self) -> None:
        """Wake the task that writes to the socket, and also the timer task if the next deadline has moved earlier."""
        self._wake.set()
        self._update_timer()

    def _update_timer(self) -> None:
        deadline_ms = self.session.next_deadline()
        if deadline_ms is not None and deadline_ms < self._deadline_ms:
            self._deadline_changed.set()

    def send(self, message: WireMessage) -> None:
        """Queue a message; do nothing if the connection is not open."""
        if self.is_open:
            self._queue(message)
            self._update_backpressure()
            self.wake()

    def _queue(self, message: WireMessage) -> None:
        self.session.send(self._adapt(self, message) if self._adapt else message)

    @property
    def unsent_bytes(self) -> int:
        """Bytes waiting to be sent."""
        return self.session.unsent_bytes + self._writing_bytes

    @property
    def is_full(self) -> bool:
        """Whether the send buffer is above its high-water mark."""
        return not self._drained.is_set()

    async def drain(self) -> None:
        """Wait until the send buffer is below its high-water mark or the connection has closed.

        Call this before building a large message, so that a slow reader cannot exhaust memory.
        """
        await self._drained.wait()

    def probe(self) -> None:
        """Send a liveness probe now."""
        self.session.probe(self._env.monotonic_ms())
        self.wake()

    async def request(self, request: PeerRequest, response_type: type[ResponseT]) -> ResponseT:
        """Send a request and return its response. Raises NoResponseError, or PeerBusyError if retryable."""
        if not self.is_open:
            raise NoResponseError("the connection is closed")
        future: asyncio.Future[PeerResponse] = asyncio.get_running_loop().create_future()
        request_id = self.session.send_request(request, self._env.monotonic_ms())
        self._pending_responses[request_id] = future
        self.wake()
        try:
            response = await future
        finally:
            self._pending_responses.pop(request_id, None)
        if not isinstance(response, response_type):  # already checked by the session
            raise NoResponseError("unexpected response type")
        return response

    async def request_with_retry(self, request: PeerRequest, response_type: type[ResponseT]) -> ResponseT:
        """Send a request, retrying a few times while the peer is busy. Raises NoResponseError."""
        for _ in range(MAX_BUSY_ATTEMPTS):
            await self._wait_while_busy()
            try:
                return await self.request(request, response_type)
            except PeerBusyError as error:
                log.debug("%r: %s", self, error)
        raise NoResponseError("the peer is still busy after several attempts")

    def close(self, reason: RejectionReason | None = None, detail: str = "") -> None:
        """Close the session; `run` returns shortly afterwards."""
        self._close_events.extend(self.session.close(reason, detail))
        self._update_backpressure()
        self.wake()

    async def run(self) -> None:
        """Exchange messages until the connection closes."""
        writer = asyncio.create_task(self._write_loop())
        timer = asyncio.create_task(self._timer_loop())
        try:
            while (data := await self._socket.receive()) is not None:
                self.bytes_in += len(data)
                if self.session.state is SessionState.HELLO and len(data) > MAX_INLINE_PROOF_BYTES:
                    await asyncio.to_thread(self.session.prepare_hello, data)
                await self._handle_events(self.session.receive(data, self._env.monotonic_ms()))
                if self.unsent_bytes > MAX_UNSENT_BYTES:
                    # A peer can cause this by sending many small messages, such as pings, without reading the replies.
                    await self._handle_events(
                        self.session.close(RejectionReason.TOO_MANY, "send buffer limit exceeded")
                    )
                if self.session.unsent_bytes:
                    self._wake.set()
                self._update_timer()
                if self.session.state is SessionState.CLOSED:
                    break
                await self._pace(self)  # delay reading from a peer that sends too much
                await asyncio.sleep(0)  # reading buffered messages would never let other tasks run
        except ChannelError as error:  # not the peer's doing as far as we know, so no rejection is recorded
            log.info("%r closed: %s", self, error)
        except (ConnectionError, aiohttp.ClientError, TimeoutError) as error:
            log.debug("%r failed: %s", self, error)
        finally:
            timer.cancel()
            try:
                await self._handle_events([*self._close_events, *self.session.connection_lost()])
            finally:  # close the socket even if a full disk prevents recording the reason
                self._update_backpressure()
                self.wake()
                await asyncio.wait([writer], timeout=2)
                writer.cancel()

    # Internals

    async def _handle_events(self, events: list[SessionEvent]) -> None:
        for event in events:
            match event:
                case ResponseReceived():
                    future = self._pending_responses.get(event.request.request)
                    if future is not None and not future.done():
                        future.set_result(event.response)
                case RequestFailed():
                    future = self._pending_responses.get(event.request.request)
                    busy_error = PeerBusyError(event.retry_ms) if event.retry_ms else None
                    if busy_error is not None:
                        self.busy_until_ms = max(self.busy_until_ms, self._env.monotonic_ms() + event.retry_ms)
                    if future is not None and not future.done():
                        future.set_exception(busy_error or NoResponseError("the peer did not respond"))
                case _:
                    await self._on_event(self, event)

    async def _write_loop(self) -> None:
        """Write until the session closes, then close the socket, which also ends the reader."""
        try:
            while True:
                self._wake.clear()  # clear first, so that messages queued during a send wake us again
                # Loop until empty: a close message may have been queued during a send.
                while batch := self.session.data_to_send():
                    self._writing_bytes = sum(len(data) + MESSAGE_OVERHEAD_BYTES for data in batch)
                    for data in batch:
                        self.bytes_out += len(data)
                        async with asyncio.timeout(SEND_TIMEOUT_S):
                            await self._socket.send(data)
                        self._writing_bytes -= len(data) + MESSAGE_OVERHEAD_BYTES
                        self._update_backpressure()
                if self.session.state is SessionState.CLOSED:
                    return
                broadcast_message = self._next_message(self) if self.is_open else None
                if broadcast_message is not None:
                    self._queue(broadcast_message)
                    self._wake.set()
                await self._wake.wait()
        except (ConnectionError, aiohttp.ClientError, TimeoutError) as error:
            log.debug("Cannot send to %r: %s", self, error)
        finally:
            self._drained.set()
            await self._socket.close()

    def _update_backpressure(self) -> None:
        """Block or release `drain` callers according to the send buffer size."""
        if self.unsent_bytes >= SEND_HIGH_WATER_BYTES and self.is_open:
            self._drained.clear()
        else:
            self._drained.set()

    async def _wait_while_busy(self) -> None:
        """Sleep until the retry time that the overloaded peer asked for, even if it asks for more time meanwhile."""
        wait_ms = self.busy_until_ms - self._env.monotonic_ms()
        if wait_ms > 0:
            await asyncio.sleep(min(wait_ms, MAX_RETRY_MS) / 1000)

    async def _timer_loop(self) -> None:
        while (deadline_ms := self.session.next_deadline()) is not None:
            self._deadline_changed.clear()
            self._deadline_ms = deadline_ms
            wait_s = max(0.02, (deadline_ms - self._env.monotonic_ms()) / 1000)
            await wait_for_event(self._deadline_changed, wait_s)
            await self._handle_events(self.session.tick(self._env.monotonic_ms()))
            if self.session.unsent_bytes or self.session.state is SessionState.CLOSED:
                self._wake.set()
