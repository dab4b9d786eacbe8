"""The session state machine, tested without I/O or real time."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from coopnode.protocol.errors import InternalError, RejectionReason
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
from coopnode.protocol.p2p.messages import (
    AuthMessage,
    BlocksRequest,
    BlocksResponse,
    BusyMessage,
    ChangesRequest,
    ChangesResponse,
    CloseMessage,
    DeltaRequest,
    DuplicateNodeMessage,
    HelloMessage,
    PeerRequest,
    PingMessage,
    PongMessage,
    PushMessage,
)
from coopnode.protocol.p2p.session import (
    ALLOWED_MESSAGES,
    MESSAGE_OVERHEAD_BYTES,
    LocalPeer,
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
from tests.protocol.builders import (
    COOP,
    OTHER_COOP,
    IdentityScenario,
    derive_bytes,
    make_local_peer,
    make_member,
    make_sessions,
    open_sessions,
    pump,
)
from tests.protocol.p2p.sample_messages import EXAMPLES

pytestmark = pytest.mark.quick


ALICE = make_member(1)
BOB = make_member(2)


def drain_sent(session: PeerSession) -> list[messages.WireMessage]:
    return [messages.decode_wire_message(data) for data in session.data_to_send()]


def deliver(session: PeerSession, message: messages.WireMessage, now_ms: int = 0) -> list[SessionEvent]:
    return session.receive(messages.encode_wire_message(message), now_ms)


def assert_closed(session: PeerSession, events: list[SessionEvent], reason: RejectionReason) -> None:
    """Assert that the session reported the reason to the caller and sent it to the peer as its last message."""
    assert session.state is SessionState.CLOSED
    assert isinstance(events[-1], SessionClosed)
    assert events[-1].reason is reason
    last = drain_sent(session)[-1]
    assert isinstance(last, CloseMessage)
    assert last.reason == reason.value


# Handshake


def test_members_of_same_coop_open_a_session() -> None:
    dialer, listener = make_sessions()
    assert listener.data_to_send() == []
    first, second = pump(dialer, listener)
    assert first == [SessionOpened(BOB.identity, BOB.member_id[:8])]
    assert second == [SessionOpened(ALICE.identity, ALICE.member_id[:8])]
    assert dialer.state is listener.state is SessionState.OPEN


def test_handshake_message_sequence() -> None:
    dialer, listener = make_sessions()
    hello = dialer.data_to_send()
    assert [type(messages.decode_wire_message(data)) for data in hello] == [HelloMessage]
    assert listener.receive(hello[0], 0) == []
    response = listener.data_to_send()
    assert [type(messages.decode_wire_message(data)) for data in response] == [HelloMessage, AuthMessage]
    assert dialer.receive(response[0], 0) == []
    assert dialer.state is SessionState.PROOF
    assert len(dialer.receive(response[1], 0)) == 1
    proof = dialer.data_to_send()
    assert [type(messages.decode_wire_message(data)) for data in proof] == [AuthMessage]
    assert len(listener.receive(proof[0], 0)) == 1


def test_handshake_requires_current_key_after_rotation() -> None:
    scenario = IdentityScenario("A1 -> A2")
    identity = scenario.resolve()
    for key, opens in (("A2", True), ("A1", False)):
        dialer, listener = make_sessions(LocalPeer(COOP, identity, scenario.signing_seed(key), b"instance"))
        _, events = pump(dialer, listener)
        assert any(isinstance(item, SessionOpened) for item in events) is opens


HELLO_FAULTS: list[tuple[str, dict[str, Any], RejectionReason]] = [
    ("unknown version", {"version": 2}, RejectionReason.WRONG_VERSION),
    ("different co-op", {"coop_id": OTHER_COOP}, RejectionReason.WRONG_COOP),
    ("own instance ID", {"instance": make_local_peer(BOB).instance}, RejectionReason.SAME_NODE),
    ("log of another member", {"log": make_member(3).log}, RejectionReason.NOT_SUCCESSOR),
    ("malformed log", {"log": [bytes(65)]}, RejectionReason.TRUNCATED),
]


@pytest.mark.parametrize(("changes", "reason"), [row[1:] for row in HELLO_FAULTS], ids=[row[0] for row in HELLO_FAULTS])
def test_invalid_hello_closes_session(changes: dict[str, Any], reason: RejectionReason) -> None:
    dialer, listener = make_sessions()
    hello = drain_sent(dialer)[0]
    assert isinstance(hello, HelloMessage)
    if reason is RejectionReason.TRUNCATED:
        # 65 zero bytes are a signature and the integer 0, which is not a map.
        reason = RejectionReason.WRONG_SHAPE
    assert_closed(listener, deliver(listener, replace(hello, **changes)), reason)
    _, fresh = make_sessions()
    assert deliver(fresh, hello) == []
    assert fresh.state is SessionState.PROOF


@pytest.mark.parametrize("turned", [False, True])
def test_hello_member_id_selects_among_mixed_identity_logs(turned: bool) -> None:
    dialer, listener = make_sessions()
    hello = drain_sent(dialer)[0]
    assert isinstance(hello, HelloMessage)
    log = [*hello.log, *make_member(3).log]
    assert deliver(listener, replace(hello, log=log[::-1] if turned else log)) == []
    for response in drain_sent(listener):
        deliver(dialer, response)
    (event,) = deliver(listener, drain_sent(dialer)[0])
    assert event == SessionOpened(ALICE.identity, ALICE.member_id[:8])


def test_connection_to_self_is_detected() -> None:
    dialer, listener = make_sessions(make_local_peer(ALICE), make_local_peer(ALICE))
    _, events = pump(dialer, listener)
    assert isinstance(events[-1], SessionClosed)
    assert events[-1].reason is RejectionReason.SAME_NODE
    duplicate, other = make_sessions(make_local_peer(ALICE), make_local_peer(ALICE, b"instance"))
    pump(duplicate, other)
    assert duplicate.state is SessionState.OPEN


def test_peer_with_stolen_log_but_no_key_is_rejected() -> None:
    impostor = LocalPeer(COOP, ALICE.identity, BOB.seed, b"instance")
    dialer, listener = make_sessions(impostor)
    _, events = pump(dialer, listener)
    assert [type(item) for item in events] == [SessionClosed]
    assert isinstance(events[0], SessionClosed)
    assert events[0].reason is RejectionReason.BAD_SIGNATURE


def test_proof_cannot_be_replayed_in_another_session() -> None:
    dialer, listener = make_sessions()
    hello = dialer.data_to_send()
    listener.receive(hello[0], 0)
    for data in listener.data_to_send():
        dialer.receive(data, 0)
    proof = dialer.data_to_send()[0]
    # Replay the same hello and proof to a listener on another channel.
    fresh = PeerSession(make_local_peer(BOB), SessionRole.LISTENER, derive_bytes("another channel"), 0)
    fresh.receive(hello[0], 0)
    fresh.data_to_send()
    assert_closed(fresh, fresh.receive(proof, 0), RejectionReason.BAD_SIGNATURE)
    assert [type(item) for item in listener.receive(proof, 0)] == [SessionOpened]


def test_proof_cannot_be_reflected() -> None:
    """An attacker claims the dialer's identity and returns the dialer's own proof."""
    dialer, listener = make_sessions()
    dialer.data_to_send()
    theirs = drain_sent(listener)
    assert theirs == []
    hello = HelloMessage(1, COOP, ALICE.member_id, b"stranger", ALICE.log)
    assert deliver(dialer, hello) == []
    own_proof = drain_sent(dialer)[-1]
    assert isinstance(own_proof, AuthMessage)
    assert_closed(dialer, deliver(dialer, own_proof), RejectionReason.BAD_SIGNATURE)


def test_proof_cannot_be_relayed_by_man_in_the_middle() -> None:
    """The attacker forwards a third member's Hello under its own name, which must fail even on one channel."""
    middle = make_member(9)
    victim = make_member(3)
    to_middle = PeerSession(make_local_peer(ALICE), SessionRole.DIALER, derive_bytes("channel"), 0)
    at_victim = PeerSession(make_local_peer(victim), SessionRole.LISTENER, derive_bytes("channel"), 0)
    hello = drain_sent(to_middle)[0]
    deliver(at_victim, hello)
    challenge = drain_sent(at_victim)[0]
    assert isinstance(challenge, HelloMessage)
    deliver(to_middle, replace(challenge, member_id=middle.member_id, log=middle.log))
    proof = next(item for item in drain_sent(to_middle) if isinstance(item, AuthMessage))
    assert_closed(at_victim, deliver(at_victim, proof), RejectionReason.BAD_SIGNATURE)


@pytest.mark.parametrize("coop_id", [COOP, OTHER_COOP])
def test_proof_is_bound_to_coop(coop_id: bytes) -> None:
    dialer, listener = make_sessions(make_local_peer(ALICE), make_local_peer(BOB, coop_id=coop_id))
    pump(dialer, listener)
    assert (dialer.state is SessionState.OPEN) is (coop_id == COOP)


def test_handshake_times_out() -> None:
    for silent in make_sessions(now_ms=1000):
        assert silent.next_deadline() == 1000 + HANDSHAKE_TIMEOUT_MS
        assert silent.tick(1000 + HANDSHAKE_TIMEOUT_MS - 1) == []
        assert_closed(silent, silent.tick(1000 + HANDSHAKE_TIMEOUT_MS), RejectionReason.TIMED_OUT)


def test_traffic_does_not_extend_handshake_timeout() -> None:
    dialer, listener = make_sessions()
    listener.receive(dialer.data_to_send()[0], HANDSHAKE_TIMEOUT_MS - 1)
    assert listener.next_deadline() == HANDSHAKE_TIMEOUT_MS


# Allowed messages per state


def listener_in_state(state: SessionState) -> PeerSession:
    """Return a listener in *state* with an empty send buffer."""
    dialer, listener = make_sessions()
    if state is SessionState.HELLO:
        return listener
    if state is SessionState.PROOF:
        listener.receive(dialer.data_to_send()[0], 0)
    else:
        pump(dialer, listener)
        if state is SessionState.CLOSED:
            listener.close()
    listener.data_to_send()
    assert listener.state is state
    return listener


RESPONSE_TYPES = tuple(messages.RESPONSE_TYPES.values())


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda entry: type(entry).__name__)
@pytest.mark.parametrize("state", [SessionState.HELLO, SessionState.PROOF, SessionState.OPEN])
def test_each_state_accepts_only_its_allowed_messages(state: SessionState, message: messages.WireMessage) -> None:
    session = listener_in_state(state)
    events = deliver(session, message)
    # An independent copy of the table in the specification.
    allowed = {
        SessionState.HELLO: isinstance(message, HelloMessage | CloseMessage),
        SessionState.PROOF: isinstance(message, AuthMessage | CloseMessage),
        SessionState.OPEN: not isinstance(message, HelloMessage | AuthMessage),
    }[state]
    unexpected_message = any(
        isinstance(item, SessionClosed) and item.reason is RejectionReason.UNEXPECTED_MESSAGE for item in events
    )
    assert unexpected_message is not allowed
    assert (type(message) in ALLOWED_MESSAGES[state]) is allowed


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda entry: type(entry).__name__)
def test_closed_session_ignores_all_messages(message: messages.WireMessage) -> None:
    session = listener_in_state(SessionState.CLOSED)
    assert deliver(session, message) == []
    assert session.data_to_send() == []


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda entry: type(entry).__name__)
def test_open_session_handles_or_forwards_each_message(message: messages.WireMessage) -> None:
    session = listener_in_state(SessionState.OPEN)
    events = deliver(session, message)
    if isinstance(message, HelloMessage | AuthMessage):
        assert_closed(session, events, RejectionReason.UNEXPECTED_MESSAGE)
    elif isinstance(message, (*RESPONSE_TYPES, BusyMessage)):
        assert_closed(session, events, RejectionReason.UNSOLICITED)
    elif isinstance(message, PingMessage):
        assert events == []
        assert drain_sent(session) == [PongMessage(message.nonce)]
    elif isinstance(message, CloseMessage):
        assert events == [SessionClosed(None, "leaving: good night")]
        assert drain_sent(session) == []
    else:
        assert events == [MessageReceived(message)]
        assert session.state is SessionState.OPEN


@pytest.mark.parametrize("state", [SessionState.HELLO, SessionState.PROOF, SessionState.OPEN])
def test_malformed_bytes_close_session_with_reason(state: SessionState) -> None:
    session = listener_in_state(state)
    assert_closed(session, session.receive(b"\xc1", 0), RejectionReason.MALFORMED)


@pytest.mark.parametrize("state", [SessionState.HELLO, SessionState.PROOF, SessionState.CLOSED])
def test_send_and_request_require_open_session(state: SessionState) -> None:
    session = listener_in_state(state)
    with pytest.raises(InternalError):
        session.send(PushMessage([], [], []))
    with pytest.raises(InternalError):
        session.send_request(BlocksRequest(0, 0), 0)
    session = listener_in_state(SessionState.OPEN)
    session.send(DuplicateNodeMessage(b"instance"))
    session.send_request(BlocksRequest(0, 0), 0)
    assert [type(item) for item in drain_sent(session)] == [DuplicateNodeMessage, BlocksRequest]


def test_unsent_bytes_are_counted_until_drained() -> None:
    session = listener_in_state(SessionState.OPEN)
    assert session.unsent_bytes == 0
    session.send(PushMessage([], [bytes(1000)], []))
    session.send(PushMessage([], [bytes(500)], []))
    before = session.unsent_bytes
    assert before == sum(len(data) + MESSAGE_OVERHEAD_BYTES for data in session.data_to_send()) > 1500
    assert session.unsent_bytes == 0


# Requests


REQUESTS: list[PeerRequest] = [
    BlocksRequest(0, 0),
    ChangesRequest(0, bytes(8), 0, bytes(32)),
    DeltaRequest(0, bytes(20), 0, 0, 0),
] * 2


def blocks_response(request: int) -> BlocksResponse:
    return BlocksResponse(request, False, [], [])


def test_response_is_reported_with_its_request() -> None:
    dialer, listener = open_sessions()
    dialer.send_request(BlocksRequest(0, 7), 0)
    request_message = BlocksRequest(1, 7)
    _, events = pump(dialer, listener)
    assert events == [MessageReceived(request_message)]
    listener.send(blocks_response(1))
    events, _ = pump(dialer, listener)
    assert events == [ResponseReceived(request_message, blocks_response(1))]


def test_at_most_four_requests_in_flight_and_rest_queue_in_order() -> None:
    session = listener_in_state(SessionState.OPEN)
    for slot in range(10):
        session.send_request(BlocksRequest(0, slot), 0)
    assert [item.after_slot for item in drain_sent(session) if isinstance(item, BlocksRequest)] == [0, 1, 2, 3]
    # Responses may arrive in any order; each frees one slot.
    assert len(deliver(session, blocks_response(3))) == 1
    assert [item.after_slot for item in drain_sent(session) if isinstance(item, BlocksRequest)] == [4]
    for request in (1, 2, 4, 5):
        deliver(session, blocks_response(request))
    assert [item.after_slot for item in drain_sent(session) if isinstance(item, BlocksRequest)] == [5, 6, 7, 8]
    assert session.state is SessionState.OPEN


def test_each_request_gets_a_unique_id() -> None:
    session = listener_in_state(SessionState.OPEN)
    for request in range(1, 20):
        session.send_request(BlocksRequest(0, 0), 0)
        deliver(session, blocks_response(request))
    assert [item.request for item in drain_sent(session) if isinstance(item, BlocksRequest)] == list(range(1, 20))


@pytest.mark.parametrize("request_", [0, 2, 2**32 - 1])
def test_unsolicited_response_closes_session(request_: int) -> None:
    session = listener_in_state(SessionState.OPEN)
    session.send_request(BlocksRequest(0, 0), 0)
    request_message = BlocksRequest(1, 0)
    events = deliver(session, blocks_response(request_))
    assert events[0] == RequestFailed(request_message)
    assert_closed(session, events, RejectionReason.UNSOLICITED)


def test_wrong_response_type_closes_session_and_fails_request() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.send_request(BlocksRequest(0, 0), 0)
    events = deliver(session, ChangesResponse(1, bytes(8), 0, True, False, [], [], []))
    assert events[0] == RequestFailed(BlocksRequest(1, 0))
    assert_closed(session, events, RejectionReason.UNSOLICITED)


def test_duplicate_response_closes_session() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.send_request(BlocksRequest(0, 0), 0)
    assert [type(item) for item in deliver(session, blocks_response(1))] == [ResponseReceived]
    assert_closed(session, deliver(session, blocks_response(1)), RejectionReason.UNSOLICITED)


def test_timed_out_request_frees_slot_for_next() -> None:
    session = listener_in_state(SessionState.OPEN)
    for slot in range(5):
        session.send_request(BlocksRequest(0, slot), 100)
    drain_sent(session)
    deliver(session, PingMessage(0), REQUEST_TIMEOUT_MS)
    assert session.tick(100 + REQUEST_TIMEOUT_MS - 1) == []
    late = session.tick(100 + REQUEST_TIMEOUT_MS)
    assert late == [RequestFailed(BlocksRequest(slot + 1, slot)) for slot in range(4)]
    assert [item.after_slot for item in drain_sent(session) if isinstance(item, BlocksRequest)] == [4]
    assert session.state is SessionState.OPEN


def session_with_timeouts(request_count: int) -> PeerSession:
    """Return an open session in which this many requests have timed out."""
    session = listener_in_state(SessionState.OPEN)
    now_ms = 0
    for start in range(0, request_count, MAX_REQUESTS_IN_FLIGHT):
        for slot in range(start, min(start + MAX_REQUESTS_IN_FLIGHT, request_count)):
            session.send_request(BlocksRequest(0, slot), now_ms)
        now_ms += REQUEST_TIMEOUT_MS
        deliver(session, PongMessage(0), now_ms)
        assert all(isinstance(item, RequestFailed) for item in session.tick(now_ms))
    drain_sent(session)
    return session


def test_late_response_is_ignored_once() -> None:
    session = session_with_timeouts(2)
    session.send_request(BlocksRequest(0, 0), REQUEST_TIMEOUT_MS)
    for late in (2, 1):
        assert deliver(session, blocks_response(late), REQUEST_TIMEOUT_MS) == []
    assert [type(item) for item in deliver(session, blocks_response(3), REQUEST_TIMEOUT_MS)] == [ResponseReceived]
    assert session.state is SessionState.OPEN
    assert_closed(session, deliver(session, blocks_response(1), REQUEST_TIMEOUT_MS), RejectionReason.UNSOLICITED)


def test_late_response_does_not_free_a_slot() -> None:
    session = session_with_timeouts(1)
    for slot in range(5):
        session.send_request(BlocksRequest(0, slot), REQUEST_TIMEOUT_MS)
    assert [item.request for item in drain_sent(session) if isinstance(item, BlocksRequest)] == [2, 3, 4, 5]
    deliver(session, blocks_response(1), REQUEST_TIMEOUT_MS)
    assert drain_sent(session) == []


def test_late_response_of_wrong_type_closes_session() -> None:
    session = session_with_timeouts(1)
    assert_closed(
        session, deliver(session, ChangesResponse(1, bytes(8), 0, True, False, [], [], [])), RejectionReason.UNSOLICITED
    )


@pytest.mark.parametrize(
    ("number", "is_remembered"), [(1, False), (2, False), (3, True), (MAX_TIMED_OUT_REQUESTS + 2, True)]
)
def test_timed_out_request_ids_are_remembered_up_to_a_limit(number: int, is_remembered: bool) -> None:
    session = session_with_timeouts(MAX_TIMED_OUT_REQUESTS + 2)
    deliver(session, blocks_response(number))
    assert (session.state is SessionState.OPEN) is is_remembered


# Busy peers


@pytest.mark.parametrize("request_message", REQUESTS[:3], ids=lambda entry: type(entry).__name__)
def test_busy_reply_fails_request_with_retry_delay(request_message: PeerRequest) -> None:
    session = listener_in_state(SessionState.OPEN)
    session.send_request(request_message, 0)
    assert deliver(session, BusyMessage(1, 250)) == [RequestFailed(replace(request_message, request=1), 250)]
    assert session.state is SessionState.OPEN
    assert session.next_deadline() == PING_INTERVAL_MS, "no request is pending"


def test_busy_reply_frees_a_slot() -> None:
    session = listener_in_state(SessionState.OPEN)
    for slot in range(5):
        session.send_request(BlocksRequest(0, slot), 0)
    drain_sent(session)
    deliver(session, BusyMessage(2, 1))
    assert [item.request for item in drain_sent(session) if isinstance(item, BlocksRequest)] == [5]


def test_late_busy_reply_is_ignored_once() -> None:
    session = session_with_timeouts(1)
    assert deliver(session, BusyMessage(1, 250)) == []
    assert_closed(session, deliver(session, BusyMessage(1, 250)), RejectionReason.UNSOLICITED)


def test_busy_reply_to_completed_request_closes_session() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.send_request(BlocksRequest(0, 0), 0)
    assert len(deliver(session, BusyMessage(1, 250))) == 1
    assert_closed(session, deliver(session, BusyMessage(1, 250)), RejectionReason.UNSOLICITED)
    session = listener_in_state(SessionState.OPEN)
    session.send_request(BlocksRequest(0, 0), 0)
    deliver(session, blocks_response(1))
    assert_closed(session, deliver(session, BusyMessage(1, 250)), RejectionReason.UNSOLICITED)


def test_next_deadline_is_earliest_of_all_timers() -> None:
    session = listener_in_state(SessionState.OPEN)
    assert session.next_deadline() == PING_INTERVAL_MS
    session.tick(PING_INTERVAL_MS)
    assert session.next_deadline() == PING_INTERVAL_MS + SUSPECT_AFTER_MS
    assert session.tick(PING_INTERVAL_MS + SUSPECT_AFTER_MS) == [PeerUnresponsive()]
    assert session.next_deadline() == 2 * PING_INTERVAL_MS
    session.tick(2 * PING_INTERVAL_MS)
    session.send_request(BlocksRequest(0, 0), 2 * PING_INTERVAL_MS - REQUEST_TIMEOUT_MS + 1)
    assert session.next_deadline() == 2 * PING_INTERVAL_MS + 1
    session.tick(SESSION_TIMEOUT_MS - 1)
    assert session.next_deadline() == SESSION_TIMEOUT_MS
    session.connection_lost()
    assert session.next_deadline() is None
    assert session.tick(10**9) == []


# Keepalive and closing


def test_idle_connection_is_kept_alive_by_pings() -> None:
    dialer, listener = open_sessions()
    for now_ms in range(PING_INTERVAL_MS, 20 * PING_INTERVAL_MS, PING_INTERVAL_MS):
        assert dialer.tick(now_ms) == []
        assert listener.tick(now_ms) == []
        assert pump(dialer, listener, now_ms) == (
            [MessageReceived(PongMessage(now_ms))],
            [MessageReceived(PongMessage(now_ms))],
        )
    assert dialer.state is listener.state is SessionState.OPEN


def test_ping_is_sent_once_per_interval() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.tick(PING_INTERVAL_MS - 1)
    assert drain_sent(session) == []
    session.tick(PING_INTERVAL_MS)
    session.tick(PING_INTERVAL_MS + 1)
    assert drain_sent(session) == [PingMessage(PING_INTERVAL_MS)]


def test_active_peer_is_not_pinged() -> None:
    session = listener_in_state(SessionState.OPEN)
    deliver(session, PushMessage([], [], []), PING_INTERVAL_MS - 1)
    assert session.tick(PING_INTERVAL_MS) == []
    assert drain_sent(session) == []
    assert session.next_deadline() == 2 * PING_INTERVAL_MS - 1


def test_long_idle_connection_is_pinged_less_often() -> None:
    session = listener_in_state(SessionState.OPEN)
    for now_ms in range(PING_INTERVAL_MS, IDLE_AFTER_MS + 1, PING_INTERVAL_MS):
        session.tick(now_ms)
        deliver(session, PongMessage(now_ms), now_ms)
    assert session.next_deadline() == IDLE_AFTER_MS + IDLE_PING_INTERVAL_MS
    deliver(session, PushMessage([], [], []), IDLE_AFTER_MS + 1)
    assert session.next_deadline() == IDLE_AFTER_MS + 1 + PING_INTERVAL_MS


def test_anti_entropy_does_not_make_a_connection_active() -> None:
    session = listener_in_state(SessionState.OPEN)
    deliver(session, messages.ChangesRequest(1, bytes(8), 0, bytes(32)), IDLE_AFTER_MS)
    assert session.next_deadline() == IDLE_AFTER_MS + IDLE_PING_INTERVAL_MS


def test_dialer_pings_before_the_listener() -> None:
    dialer, listener = make_sessions()
    pump(dialer, listener)
    assert (dialer.next_deadline(), listener.next_deadline()) == (2_910, 3_000)


def test_shorter_timeout_brings_pings_and_the_close_forward() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.timeout_ms = 18_000
    deliver(session, PongMessage(0), IDLE_AFTER_MS)
    assert session.next_deadline() == IDLE_AFTER_MS + 6_000
    assert session.tick(IDLE_AFTER_MS + 17_999) == []
    assert session.next_deadline() == IDLE_AFTER_MS + 18_000
    drain_sent(session)
    assert_closed(session, session.tick(IDLE_AFTER_MS + 18_000), RejectionReason.TIMED_OUT)


def test_late_pong_marks_peer_suspect_until_next_message() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.tick(PING_INTERVAL_MS)
    assert session.tick(PING_INTERVAL_MS + SUSPECT_AFTER_MS - 1) == []
    assert session.tick(PING_INTERVAL_MS + SUSPECT_AFTER_MS) == [PeerUnresponsive()]
    assert session.tick(PING_INTERVAL_MS + SUSPECT_AFTER_MS + 1) == []  # reported only once
    suspected = session.is_unresponsive
    deliver(session, PingMessage(0), PING_INTERVAL_MS + SUSPECT_AFTER_MS + 2)
    assert (suspected, session.is_unresponsive) == (True, False)


def test_probe_pings_immediately() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.probe(10)
    session.probe(11)  # a ping is already outstanding
    assert drain_sent(session) == [PingMessage(10)]
    assert session.next_deadline() == 10 + SUSPECT_AFTER_MS
    deliver(session, PongMessage(10), 20)
    session.probe(30)
    assert drain_sent(session) == [PingMessage(30)]
    session.probe(30 + PING_INTERVAL_MS)
    assert drain_sent(session) == [PingMessage(30 + PING_INTERVAL_MS)]
    session.connection_lost()
    session.probe(10**6)
    assert drain_sent(session) == []


def test_silent_peer_times_out() -> None:
    session = listener_in_state(SessionState.OPEN)
    session.send_request(BlocksRequest(0, 0), SESSION_TIMEOUT_MS - 2)
    assert session.tick(SESSION_TIMEOUT_MS - 1) == []
    events = session.tick(SESSION_TIMEOUT_MS)
    assert events[0] == RequestFailed(BlocksRequest(1, 0))
    assert_closed(session, events, RejectionReason.TIMED_OUT)


@pytest.mark.parametrize("how", ["close", "fault", "lost", "bye"])
def test_closing_fails_all_pending_and_queued_requests(how: str) -> None:
    session = listener_in_state(SessionState.OPEN)
    for request_message in REQUESTS:
        session.send_request(request_message, 0)
    closers: dict[str, Callable[[], list[SessionEvent]]] = {
        "close": lambda: session.close(RejectionReason.TOO_MANY, "enough"),
        "fault": lambda: session.receive(b"", 0),
        "lost": session.connection_lost,
        "bye": lambda: deliver(session, CloseMessage("quota", "")),
    }
    events = closers[how]()
    failed = [item.request for item in events if isinstance(item, RequestFailed)]
    assert [replace(item, request=0) for item in failed] == REQUESTS
    expected = {
        "close": SessionClosed(RejectionReason.TOO_MANY, "enough"),
        "fault": SessionClosed(RejectionReason.TRUNCATED, "the data ends in the middle of a value"),
        "lost": SessionClosed(None, "the connection was lost"),
        "bye": SessionClosed(None, "quota"),
    }
    assert events[-1] == expected[how]
    assert session.close() == session.connection_lost() == []


def test_close_sends_bye() -> None:
    dialer, listener = open_sessions()
    assert dialer.close() == [SessionClosed(None, "")]
    assert dialer.state is SessionState.CLOSED
    _, events = pump(dialer, listener)
    assert events == [SessionClosed(None, "leaving")]


@pytest.mark.parametrize("detail", ["x" * 1000, "😀" * 300, "\x1b[2J\n\x9f"])
def test_bye_is_readable_for_any_detail_text(detail: str) -> None:
    dialer, listener = open_sessions()
    assert dialer.close(RejectionReason.QUOTA, detail) == [SessionClosed(RejectionReason.QUOTA, detail)]
    _, events = pump(dialer, listener)
    assert [type(item) for item in events] == [SessionClosed]
    assert isinstance(events[0], SessionClosed)
    assert events[0].reason is None
    assert events[0].detail.startswith("quota: ")


def test_member_with_key_recovered_by_vote_is_accepted() -> None:
    scenario = IdentityScenario("A1 -> A2(stranger)")
    renewed = scenario.resolve("A2")
    recorded = scenario.statements["A2"].statement_id
    dialer = LocalPeer(COOP, renewed, scenario.signing_seed("A2"), b"instance")
    for host, is_accepted in (
        (replace(make_local_peer(BOB), get_recorded_identity_id=lambda member_id: recorded), True),
        (make_local_peer(BOB), False),  # its chain does not include the key recovery yet
    ):
        dialer_session, listener_session = make_sessions(dialer, host)
        pump(dialer_session, listener_session)
        assert (listener_session.state is SessionState.OPEN) is is_accepted


def test_prepared_hello_is_not_verified_again() -> None:
    dialer, listener = make_sessions()
    (hello,) = dialer.data_to_send()
    for data in (b"\xc1", b"\x92\x14\x01", hello):
        listener.prepare_hello(data)
    with patch("coopnode.protocol.crypto.keys.verify_signature", side_effect=AssertionError):
        listener.receive(hello, 0)
    assert listener.state is SessionState.PROOF
