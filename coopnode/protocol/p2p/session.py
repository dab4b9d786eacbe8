"""Sans-I/O state machine for a session between two nodes.

As with h11, the caller passes incoming data to `receive`, sends with `send` and `send_request`, writes out
`data_to_send` and calls `tick` at `next_deadline`. Times are monotonic milliseconds.

    dialer   -> hello                       state HELLO
    listener -> hello, auth                 state PROOF (each side waits for the other's proof)
    dialer   -> auth, status                state OPEN
    listener -> status                      state OPEN

The session runs on an encrypted channel (see `channel`), whose handshake hash both sides sign.

An invalid or unexpected message closes the session with a reason. Items inside messages are validated by the node. See
protocol/spec/core.md §9.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from enum import Enum, auto
from typing import get_args

from msgspec import Struct
from msgspec.structs import replace

from coopnode.protocol import validation
from coopnode.protocol.crypto import identity as crypto_identity
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.limits import (
    HANDSHAKE_TIMEOUT_MS,
    IDLE_AFTER_MS,
    IDLE_PING_INTERVAL_MS,
    MAX_REQUESTS_IN_FLIGHT,
    MAX_TIMED_OUT_REQUESTS,
    PING_INTERVAL_MS,
    REQUEST_TIMEOUT_MS,
    SESSION_TIMEOUT_MS,
    SUSPECT_AFTER_MS,
)
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.backup_messages import BackupRequest, BackupResponse
from coopnode.protocol.p2p.dial_back import DialBackRequest, DialBackResponse

HANDSHAKE_DOMAIN = "handshake"
SESSION_VERSION = 1
MESSAGE_OVERHEAD_BYTES = 64
"""Approximate memory overhead per queued message."""
DIALER_PING_LEAD_PERCENT = 3
"""The dialer pings this much earlier, so that its ping usually makes the listener's unnecessary."""
_ROUTINE_MESSAGES = (
    messages.PingMessage,
    messages.PongMessage,
    messages.ChangesRequest,
    messages.ChangesResponse,
    DialBackRequest,
    DialBackResponse,
    messages.DeltaPushMessage,
    messages.HaveMessage,
    messages.NeighborsMessage,
    BackupRequest,
    BackupResponse,
)
"""Sent on a timer or for every sale, so they do not make a connection active. Its pings would outnumber the sales."""


class SessionRole(Enum):
    """Which side opened the connection."""

    DIALER = "dialer"
    LISTENER = "listener"


class SessionState(Enum):
    """Lifecycle state of a session."""

    HELLO = auto()
    PROOF = auto()
    OPEN = auto()
    CLOSED = auto()


# Messages that may be received in each state. Any other is rejected as unexpected_message.
ALLOWED_MESSAGES: dict[SessionState, tuple[type[messages.WireMessage], ...]] = {
    SessionState.HELLO: (messages.HelloMessage, messages.CloseMessage),
    SessionState.PROOF: (messages.AuthMessage, messages.CloseMessage),
    SessionState.OPEN: tuple(
        kind for kind in get_args(messages.WireMessage) if kind not in (messages.HelloMessage, messages.AuthMessage)
    ),
    SessionState.CLOSED: (),
}


class SessionOpened(Struct, frozen=True):
    """The peer proved that it holds the key of `identity`. The caller must check membership."""

    identity: MemberIdentity
    instance: bytes


class MessageReceived(Struct, frozen=True):
    """A message for the caller to handle, such as a status, push or request."""

    message: messages.WireMessage


class ResponseReceived(Struct, frozen=True):
    """The response to a request sent with `send_request`."""

    request: messages.PeerRequest
    response: messages.PeerResponse


class RequestFailed(Struct, frozen=True):
    """A request timed out, the session closed or the peer is busy.

    For a busy peer, `retry_ms` is the time to wait before asking it again; otherwise it is 0.
    """

    request: messages.PeerRequest
    retry_ms: int = 0


class PeerUnresponsive(Struct, frozen=True):
    """A ping is overdue. Any message from the peer clears this condition."""


class SessionClosed(Struct, frozen=True):
    """The session has ended. `reason` is None unless we closed it because of an error."""

    reason: RejectionReason | None
    detail: str


SessionEvent = SessionOpened | MessageReceived | ResponseReceived | RequestFailed | PeerUnresponsive | SessionClosed


class LocalPeer(Struct, frozen=True):
    """The local node's identity and credentials for a session."""

    coop_id: bytes
    identity: MemberIdentity
    seed: bytes
    instance: bytes
    get_recorded_identity_id: Callable[[bytes], bytes | None] = lambda member_id: None
    """Returns the ID of a member's latest key change recorded by consensus, which overrides conflicting ones."""


class SessionBackend(Struct, frozen=True):
    """The decoding and signature functions used by a session.

    The simulator substitutes memoized versions to run thousands of sessions in one process.
    """

    decode_message: Callable[[bytes], messages.WireMessage] = messages.decode_wire_message
    decode_identity: Callable[[bytes], IdentityStatement] = crypto_identity.decode_identity_statement
    sign: Callable[[str, bytes, bytes, bytes], SignedObject] = signing.sign_object
    verify: Callable[[SignedObject, str, bytes, bytes], None] = signing.verify_object


DEFAULT_BACKEND = SessionBackend()


class PeerSession:
    """Protocol state of one connection. `handshake_hash` identifies the encrypted channel that carries it."""

    def __init__(
        self,
        local: LocalPeer,
        role: SessionRole,
        handshake_hash: bytes,
        now_ms: int,
        backend: SessionBackend = DEFAULT_BACKEND,
    ) -> None:
        self._local = local
        self._backend = backend
        self._role = role
        self._handshake_hash = handshake_hash
        self._out: deque[bytes] = deque()
        self._out_bytes = 0
        self._in_flight: dict[int, tuple[messages.PeerRequest, int]] = {}
        self._timed_out: dict[int, type[messages.PeerRequest]] = {}
        self._queued_requests: deque[messages.PeerRequest] = deque()
        self._next_request_id = 1
        self._last_received_ms = now_ms
        self._last_activity_ms = now_ms
        self._last_ping_ms = now_ms
        self.timeout_ms = SESSION_TIMEOUT_MS
        """Silence after which the session is closed. At least two pings are sent within that time."""
        self.is_unresponsive = False
        """Whether a ping is overdue."""
        self.handshake_proof = b""
        """The peer's signed handshake. Shown to another node with the same identity, it proves that there are two."""
        self._deadline_ms = now_ms + HANDSHAKE_TIMEOUT_MS
        self._verified_log: dict[bytes, IdentityStatement] = {}
        self._remote_hello: messages.HelloMessage | None = None
        self._remote_identity: MemberIdentity | None = None
        self._local_hello = messages.HelloMessage(
            SESSION_VERSION,
            local.coop_id,
            local.identity.member_id,
            local.instance,
            [statement.signed.to_bytes() for statement in local.identity.log],
        )
        self.state = SessionState.HELLO
        if role is SessionRole.DIALER:
            self._write(self._local_hello)

    def prepare_hello(self, data: bytes) -> None:
        """Verify the signatures in a hello ahead of `receive`, which reports any error. May run on another thread."""
        with suppress(ProtocolError):
            hello = self._backend.decode_message(data)
            for entry in hello.log if isinstance(hello, messages.HelloMessage) else ():
                self._verified_log[entry] = self._backend.decode_identity(entry)

    def receive(self, data: bytes, now_ms: int) -> list[SessionEvent]:
        """Process one wire message and return the resulting events. Invalid input never raises."""
        if self.state is SessionState.CLOSED:
            return []
        self._last_received_ms = now_ms
        self.is_unresponsive = False
        try:
            message = self._backend.decode_message(data)
            if not isinstance(message, _ROUTINE_MESSAGES):
                self._last_activity_ms = now_ms
            if not isinstance(message, ALLOWED_MESSAGES[self.state]):
                raise ProtocolError(
                    RejectionReason.UNEXPECTED_MESSAGE,
                    f"{type(message).__name__} is not allowed in state {self.state.name}",
                )
            return self._on_message(message, now_ms)
        except ProtocolError as error:
            if error.reason is RejectionReason.UNKNOWN_KIND and self.state is SessionState.OPEN:
                return []  # A message type of a later version.
            return self.close(error.reason, error.detail)

    def send(self, message: messages.WireMessage) -> None:
        """Queue a message that needs no reply, such as a response."""
        if self.state is not SessionState.OPEN:
            raise InternalError(f"cannot send in state {self.state.name}")
        self._write(message)

    def send_request(self, request: messages.PeerRequest, now_ms: int) -> int:
        """Queue a request and return the ID assigned to it.

        At most MAX_REQUESTS_IN_FLIGHT are sent at a time; the rest wait.
        """
        if self.state is not SessionState.OPEN:
            raise InternalError(f"cannot send a request in state {self.state.name}")
        request_id = self._next_request_id
        self._next_request_id = request_id % (2**32 - 1) + 1
        self._queued_requests.append(replace(request, request=request_id))
        self._send_queued_requests(now_ms)
        return request_id

    def close(self, reason: RejectionReason | None = None, detail: str = "") -> list[SessionEvent]:
        """Close the session, send the reason to the peer and return the resulting events."""
        if self.state is SessionState.CLOSED:
            return []
        # Truncate and sanitize so that the peer's validation accepts it (up to 4 bytes per character).
        safe_detail = "".join("?" if validation.is_control(char) else char for char in detail[:120])
        self._write(messages.CloseMessage("leaving" if reason is None else reason.value, safe_detail))
        return self._end(reason, detail)

    def connection_lost(self) -> list[SessionEvent]:
        """Handle the loss of the connection and return the resulting events."""
        return [] if self.state is SessionState.CLOSED else self._end(None, "the connection was lost")

    def data_to_send(self) -> list[bytes]:
        """Return and clear the queued outgoing messages."""
        out = list(self._out)
        self._out.clear()
        self._out_bytes = 0
        return out

    @property
    def unsent_bytes(self) -> int:
        """Size of the outgoing queue, for backpressure.

        Includes `MESSAGE_OVERHEAD_BYTES` per message, so that many small messages also count.
        """
        return self._out_bytes

    def probe(self, now_ms: int) -> None:
        """Send a ping now unless a recent one is still unanswered."""
        if self.state is SessionState.OPEN and (
            self._last_ping_ms <= self._last_received_ms or now_ms >= self._next_ping_ms()
        ):
            self._last_ping_ms = now_ms
            self._write(messages.PingMessage(now_ms))

    def next_deadline(self) -> int | None:
        """Return when `tick` must next be called, or None if the session is closed."""
        if self.state is SessionState.CLOSED:
            return None
        if self.state is not SessionState.OPEN:
            return self._deadline_ms
        deadlines = [deadline for _, deadline in self._in_flight.values()]
        if self._last_ping_ms > self._last_received_ms and not self.is_unresponsive:
            deadlines.append(self._last_ping_ms + SUSPECT_AFTER_MS)
        return min([*deadlines, self._last_received_ms + self.timeout_ms, self._next_ping_ms()])

    def tick(self, now_ms: int) -> list[SessionEvent]:
        """Run timers: send pings, expire requests and close the session on timeout."""
        if self.state is SessionState.CLOSED:
            return []
        if self.state is not SessionState.OPEN:
            if now_ms >= self._deadline_ms:
                return self.close(RejectionReason.TIMED_OUT, "the handshake timed out")
            return []
        if now_ms >= self._last_received_ms + self.timeout_ms:
            return self.close(RejectionReason.TIMED_OUT, "the peer stopped responding")
        events: list[SessionEvent] = []
        if (
            self._last_ping_ms > self._last_received_ms
            and now_ms >= self._last_ping_ms + SUSPECT_AFTER_MS
            and not self.is_unresponsive
        ):
            self.is_unresponsive = True
            events.append(PeerUnresponsive())
        if now_ms >= self._next_ping_ms():
            self.probe(now_ms)
        expired = [request for request, deadline in self._in_flight.values() if now_ms >= deadline]
        for request in expired:
            del self._in_flight[request.request]
            self._record_timeout(request)
            events.append(RequestFailed(request))
        self._send_queued_requests(now_ms)
        return events

    def _next_ping_ms(self) -> int:
        """Return the next ping time. Received messages postpone it, and idle connections are pinged less often."""
        is_idle = self._last_received_ms - self._last_activity_ms >= IDLE_AFTER_MS
        interval_ms = IDLE_PING_INTERVAL_MS if is_idle else PING_INTERVAL_MS
        if self._role is SessionRole.DIALER:
            interval_ms -= interval_ms * DIALER_PING_LEAD_PERCENT // 100
        return max(self._last_received_ms, self._last_ping_ms) + min(interval_ms, self.timeout_ms // 3)

    def _on_message(self, message: messages.WireMessage, now_ms: int) -> list[SessionEvent]:
        match message:
            case messages.HelloMessage():
                return self._on_hello(message)
            case messages.AuthMessage():
                return self._on_auth(message, now_ms)
            case messages.PingMessage():
                self._write(messages.PongMessage(message.nonce))
                return []
            case messages.CloseMessage():
                return self._end(None, f"{message.reason}: {message.detail}" if message.detail else message.reason)
            case messages.BusyMessage():
                return self._on_busy(message, now_ms)
            case _ if isinstance(message, messages.PeerResponse):
                return self._on_response(message, now_ms)
            case _:
                return [MessageReceived(message)]

    def _on_hello(self, hello: messages.HelloMessage) -> list[SessionEvent]:
        if hello.version != SESSION_VERSION:
            raise ProtocolError(RejectionReason.WRONG_VERSION, f"unsupported session version {hello.version}")
        if hello.coop_id != self._local.coop_id:
            raise ProtocolError(RejectionReason.WRONG_COOP, "the peer belongs to a different co-op")
        if hello.instance == self._local.instance:
            raise ProtocolError(RejectionReason.SAME_NODE, "this node connected to itself")
        log = [self._verified_log.get(data) or self._backend.decode_identity(data) for data in hello.log]
        identity = crypto_identity.resolve_identity(
            log, hello.member_id, self._local.get_recorded_identity_id(hello.member_id)
        )
        self._remote_hello = hello
        self._remote_identity = identity
        if self._role is SessionRole.LISTENER:
            self._write(self._local_hello)
        self._write(messages.AuthMessage(self._sign_transcript()))
        self.state = SessionState.PROOF
        return []

    def _on_auth(self, proof: messages.AuthMessage, now_ms: int) -> list[SessionEvent]:
        assert self._remote_hello is not None
        assert self._remote_identity is not None
        body = self._build_transcript(is_local_signer=False)
        current: IdentityStatement = self._remote_identity.current
        self._backend.verify(SignedObject(proof.signature, body), HANDSHAKE_DOMAIN, self._local.coop_id, current.key)
        self.handshake_proof = proof.signature + body
        self.state = SessionState.OPEN
        self._last_ping_ms = now_ms
        return [SessionOpened(self._remote_identity, self._remote_hello.instance)]

    def _on_response(self, response: messages.PeerResponse, now_ms: int) -> list[SessionEvent]:
        request, _ = self._in_flight.get(response.request, (None, 0))
        request_type = self._timed_out.get(response.request) if request is None else type(request)
        if request_type is None or not isinstance(response, messages.RESPONSE_TYPES[request_type]):
            raise ProtocolError(RejectionReason.UNSOLICITED, "received an unsolicited response")
        if request is None:
            # A late but legitimate response; the request was already retried elsewhere.
            del self._timed_out[response.request]
            return []
        # Delete only after validation, so that closing on error still reports the request as failed.
        del self._in_flight[response.request]
        self._send_queued_requests(now_ms)
        return [ResponseReceived(request, response)]

    def _on_busy(self, busy: messages.BusyMessage, now_ms: int) -> list[SessionEvent]:
        """Fail the request that the peer declined as busy. Raises ProtocolError (unsolicited) if it is unknown."""
        request, _ = self._in_flight.pop(busy.request, (None, 0))
        if request is None:
            if self._timed_out.pop(busy.request, None) is None:
                raise ProtocolError(RejectionReason.UNSOLICITED, "received a busy message for an unknown request")
            return []
        self._send_queued_requests(now_ms)
        return [RequestFailed(request, busy.retry_ms)]

    def _record_timeout(self, request: messages.PeerRequest) -> None:
        self._timed_out[request.request] = type(request)
        if len(self._timed_out) > MAX_TIMED_OUT_REQUESTS:
            del self._timed_out[next(iter(self._timed_out))]

    def _send_queued_requests(self, now_ms: int) -> None:
        while self._queued_requests and len(self._in_flight) < MAX_REQUESTS_IN_FLIGHT:
            request = self._queued_requests.popleft()
            self._in_flight[request.request] = (request, now_ms + REQUEST_TIMEOUT_MS)
            self._write(request)

    def _end(self, reason: RejectionReason | None, detail: str) -> list[SessionEvent]:
        self.state = SessionState.CLOSED
        failed = [request for request, _ in self._in_flight.values()] + list(self._queued_requests)
        self._in_flight.clear()
        self._queued_requests.clear()
        return [*map(RequestFailed, failed), SessionClosed(reason, detail)]

    def _write(self, message: messages.WireMessage) -> None:
        data = messages.encode_wire_message(message)
        self._out.append(data)
        self._out_bytes += len(data) + MESSAGE_OVERHEAD_BYTES

    def _sign_transcript(self) -> bytes:
        return self._backend.sign(
            HANDSHAKE_DOMAIN, self._local.coop_id, self._build_transcript(is_local_signer=True), self._local.seed
        ).signature

    def _build_transcript(self, *, is_local_signer: bool) -> bytes:
        """Encode what a side signs. The role prevents reflection, and the hash prevents use on any other channel."""
        assert self._remote_hello is not None
        is_dialer = self._role is SessionRole.DIALER
        dialer, listener = (
            (self._local_hello, self._remote_hello) if is_dialer else (self._remote_hello, self._local_hello)
        )
        signer = SessionRole.DIALER if is_local_signer == is_dialer else SessionRole.LISTENER
        return encode(
            [
                signer.value,
                [dialer.member_id, dialer.instance],
                [listener.member_id, listener.instance],
                self._handshake_hash,
            ]
        )
