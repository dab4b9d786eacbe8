"""Tests that every rejection reason can be triggered."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from coopnode import protocol
from coopnode.protocol import encoding, validation
from coopnode.protocol.catalog import chunks, head, proof, records
from coopnode.protocol.crypto import encryption, identity, keys, noise, signing
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks, polls, statements
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.messaging.messages import DirectMessage, make_party_id
from coopnode.protocol.orders import events
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.p2p import messages, session
from coopnode.protocol.p2p.messages import BlocksRequest, BlocksResponse, PingMessage, TrieResponse
from tests.protocol.builders import (
    COOP,
    GENESIS_MS,
    OTHER_COOP,
    IdentityScenario,
    MemoryCatalog,
    derive_bytes,
    make_coop,
    make_genesis,
    make_listing,
    make_listings,
    make_local_peer,
    make_member,
    make_sessions,
    raises_rejection,
)
from tests.protocol.governance.member_statements import make_attestation
from tests.protocol.order_harness import BUYER, OrderHarness

pytestmark = pytest.mark.quick


AUTHOR = make_member(1)


def validate_block_with(**changes: Any) -> None:
    harness = make_coop(2)
    harness.validate_block(harness.make_block(**changes))


def raise_close_reason(events: list[session.SessionEvent]) -> None:
    """Raise the reason for which a session was closed."""
    closed = events[-1]
    assert isinstance(closed, session.SessionClosed)
    assert closed.reason is not None
    raise ProtocolError(closed.reason, closed.detail)


def deliver_to_listener(message: messages.WireMessage, *, opened: bool = True) -> None:
    dialer, listener = make_sessions()
    hello = dialer.data_to_send()[0]
    if opened:
        listener.receive(hello, 0)
        for data in listener.data_to_send():
            dialer.receive(data, 0)
        listener.receive(dialer.data_to_send()[0], 0)
        listener.send_request(BlocksRequest(0, 0), 0)
    raise_close_reason(listener.receive(messages.encode_wire_message(message), 0))


def trigger_same_node() -> None:
    dialer, listener = make_sessions(make_local_peer(AUTHOR), make_local_peer(AUTHOR))
    raise_close_reason(listener.receive(dialer.data_to_send()[0], 0))


def trigger_exhausted_nonce() -> None:
    cipher = noise.CipherState(derive_bytes("key"))
    cipher.counter = 2**64 - 1
    cipher.encrypt(b"")


def trigger_handshake_timeout() -> None:
    dialer, _ = make_sessions()
    raise_close_reason(dialer.tick(10_000))


def trigger_unknown_author() -> None:
    harness = make_coop(2)
    block = harness.make_block()
    harness.identities.clear()
    harness.validate_block(block)


def trigger_frozen_identity() -> None:
    scenario = IdentityScenario("A1 -> A2, A1 -> A3")
    signed = signing.sign_object("head", COOP, b"body", scenario.signing_seed("A2"))
    scenario.resolve().verify(signed, "head", COOP, 1)


def trigger_epoch_not_fenced() -> None:
    IdentityScenario("A1(e5)").resolve().get_key_for_epoch(4)


def trigger_not_successor() -> None:
    IdentityScenario("A1 -> A2").resolve(order=["A2"])


def make_ballot(choice: str = "yes") -> statements.SignedStatement:
    return AUTHOR.sign_statement("ballot", proposal=derive_bytes("proposal"), choice=choice)


def trigger_superseded() -> None:
    statements.check_statement_supersedes(make_ballot(), make_ballot())


def trigger_equivocation() -> None:
    statements.check_statement_supersedes(make_ballot("no"), make_ballot())


def make_head(rev: int) -> head.SignedHead:
    return MemoryCatalog().sign_head(AUTHOR, rev=rev)


def trigger_proof_mismatch() -> None:
    proof.ProofResult(None).check_value(*make_listing(1))


def trigger_root_mismatch() -> None:
    walk = MemoryCatalog().start_sync(MemoryCatalog({"listing": make_listings(1)}).sign_head(AUTHOR))
    (request,) = walk.next_requests()
    walk.receive(request, TrieResponse(0, None, encoding.encode([]), []))


def trigger_chunk_mismatch() -> None:
    chunks.decode_chunk(chunks.encode_chunk([(b"key", b"")]), "0" * 64)


def trigger_not_enough_finals() -> None:
    harness = make_coop(2)
    harness.apply_certificate(harness.make_certificate(harness.make_block(), signers=harness.members[:1]))


def trigger_not_entitled() -> None:
    harness = make_coop(1)
    harness.apply_certificate(harness.make_certificate(harness.make_block(), signers=[make_member(9)]))


def trigger_poll_closed() -> None:
    harness = make_coop(1)
    closed_poll_id = harness.decide_poll("resolve").poll_id
    harness.state.require_open_poll(closed_poll_id)


def trigger_invitation_void() -> None:
    harness = make_coop(1)
    harness.commit_block(harness.make_admit_action(make_member(9), harness.make_invitation(days=-1)))


def admit_with_attestation(criterion: str = "fair", attesters: int = 1) -> None:
    harness = make_coop(2, criterion_fair="Is it fair?", attesters=attesters)
    harness.commit_block(make_attestation(harness, AUTHOR, make_member(9), criterion))
    harness.admit(make_member(9))


def check_motion_ballot(choice: str = "yes") -> None:
    harness = make_coop(1)
    poll = harness.open_poll()
    polls.check_ballot(harness.make_ballot(poll, AUTHOR, choice), poll)


def write_count(voters: int = 2) -> None:
    harness = make_coop(1, poll_extension_ms=0)
    poll = harness.open_poll()
    harness.now_ms = poll.closes_at_ms
    action = harness.make_count_action(poll, harness.make_ballots(poll, "y"))
    harness.commit_block({**action, "result": [voters, *action["result"][1:]]})


def trigger_wrong_leader() -> None:
    harness = make_coop(2)
    other = next(who for who in harness.members if who != harness.get_leader())
    harness.validate_block(harness.make_block(signer=other))


def trigger_needs_vote() -> None:
    scenario = IdentityScenario("A1 -> A2(stranger)").statements
    identity.get_signer_priority(scenario["A2"], scenario["A1"])


def decode_small(data: bytes) -> object:
    return encoding.decode(data, 100)


def make_message_to_two_sellers() -> DirectMessage:
    """Return an order message addressed to two sellers."""
    to = {make_party_id(derive_bytes(name)[:20]): 0 for name in ("one", "other")}
    fields: dict[str, Any] = {
        "author": BUYER,
        "epoch": 0,
        "thread_id": bytes(16),
        "number": 0,
        "sent_at_ms": 0,
        "salt": bytes(16),
    }
    return messages_module.sign_direct_message(
        events.ORDER_MESSAGE_KIND,
        {"event": "request_quote"},
        read_counts=to,
        coop_id=COOP,
        seed=derive_bytes("buyer"),
        **fields,
    )


def check_next_event(side: OrderSide, step: str, *, accepted: bool = False, **fields: Any) -> None:
    """Check an order event against an order that has been quoted, or ordered and accepted."""
    scenario = OrderHarness()
    scenario.place_order(
        [{"sku": "flour", "title": "Flour", "quantity": 1, "unit_price_minor": 250}],
        {"name": "a", "kind": "pickup", "fee_minor": 0},
    )
    if not accepted:
        scenario.messages = scenario.messages[:2]
    quoted = {"quote": scenario.order.quote_id} if step == "place_order" else {}
    order_reducer.validate_event(scenario.order, side, {"event": step, **quoted, **fields})


TRIGGERS: dict[RejectionReason, Callable[[], object]] = {
    RejectionReason.TOO_LARGE: lambda: encoding.decode(bytes(2), 1),
    RejectionReason.TOO_DEEP: lambda: decode_small(b"\x91" * 9 + b"\x01"),
    RejectionReason.TRUNCATED: lambda: decode_small(b"\x92\x01"),
    RejectionReason.TRAILING: lambda: decode_small(b"\x01\x01"),
    RejectionReason.MALFORMED: lambda: decode_small(b"\xc1"),
    RejectionReason.FORBIDDEN_TYPE: lambda: decode_small(b"\xca\x00\x00\x00\x00"),
    RejectionReason.NOT_CANONICAL: lambda: decode_small(b"\xcc\x01"),
    RejectionReason.WRONG_SHAPE: lambda: validation.boolean(1, "field"),
    RejectionReason.OUT_OF_RANGE: lambda: validation.integer(0, 1)(2, "field"),
    RejectionReason.WRONG_VERSION: lambda: head.decode_head(bytes(64) + encoding.encode([2])),
    RejectionReason.UNKNOWN_KIND: lambda: messages.decode_wire_message(b"\x91\x63"),
    RejectionReason.BAD_KEY: lambda: keys.check_point(bytes(32)),
    RejectionReason.BAD_SIGNATURE: lambda: keys.verify_signature(
        keys.derive_public_key(derive_bytes(1)), keys.sign(derive_bytes(2), b""), b""
    ),
    RejectionReason.WRONG_COOP: lambda: blocks.verify_genesis(make_genesis([AUTHOR])[0], OTHER_COOP),
    RejectionReason.UNKNOWN_AUTHOR: trigger_unknown_author,
    RejectionReason.NOT_SUCCESSOR: trigger_not_successor,
    RejectionReason.EPOCH_NOT_FENCED: trigger_epoch_not_fenced,
    RejectionReason.IDENTITY_FROZEN: trigger_frozen_identity,
    RejectionReason.NEEDS_VOTE: trigger_needs_vote,
    RejectionReason.NOT_MEMBER: lambda: make_coop(1).open_poll("expel", member=bytes(20)),
    RejectionReason.SUPERSEDED: trigger_superseded,
    RejectionReason.RECORD_KEY: lambda: records.check_collection(""),
    RejectionReason.RECORD_VALUE: lambda: records.check_record_value("listing", {}),
    RejectionReason.CHUNK_MISMATCH: trigger_chunk_mismatch,
    RejectionReason.ROOT_MISMATCH: trigger_root_mismatch,
    RejectionReason.PROOF_MISMATCH: trigger_proof_mismatch,
    RejectionReason.STALE: lambda: head.check_head_supersedes(make_head(1), make_head(2)),
    RejectionReason.FUTURE: lambda: head.check_not_future(make_head(10**12), 0),
    RejectionReason.EQUIVOCATION: trigger_equivocation,
    RejectionReason.UNEXPECTED_MESSAGE: lambda: deliver_to_listener(PingMessage(1), opened=False),
    RejectionReason.UNSOLICITED: lambda: deliver_to_listener(BlocksResponse(9, False, [], [])),
    RejectionReason.TOO_MANY: trigger_exhausted_nonce,
    RejectionReason.TIMED_OUT: trigger_handshake_timeout,
    RejectionReason.SAME_NODE: trigger_same_node,
    RejectionReason.WRONG_PARENT: lambda: validate_block_with(parent=bytes(32)),
    RejectionReason.WRONG_SLOT: lambda: validate_block_with(teller_epoch=2),
    RejectionReason.WRONG_LEADER: trigger_wrong_leader,
    RejectionReason.WRONG_STATE: lambda: validate_block_with(state=bytes(32)),
    RejectionReason.WRONG_TIME: lambda: validate_block_with(time_ms=GENESIS_MS - 1),
    RejectionReason.BAD_ACTION: lambda: validate_block_with(actions=[{"kind": "expel"}]),
    RejectionReason.NOT_ENOUGH_FINALS: trigger_not_enough_finals,
    RejectionReason.INVITATION_VOID: trigger_invitation_void,
    RejectionReason.CRITERIA_UNMET: lambda: admit_with_attestation(attesters=2),
    RejectionReason.UNKNOWN_CRITERION: lambda: admit_with_attestation("cheap"),
    RejectionReason.UNKNOWN_PROPOSAL: lambda: make_coop(1).state.require_open_poll(bytes(32)),
    RejectionReason.POLL_CLOSED: trigger_poll_closed,
    RejectionReason.NOT_ENTITLED: trigger_not_entitled,
    RejectionReason.WRONG_CHOICE: lambda: check_motion_ballot("perhaps"),
    RejectionReason.WRONG_METHOD: lambda: make_coop(1).open_poll("set_by_median", name="fee_bp"),
    RejectionReason.UNKNOWN_EFFECT: lambda: make_coop(1).open_poll("abolish"),
    RejectionReason.WRONG_COUNT: write_count,
    RejectionReason.DECRYPTION_FAILED: lambda: encryption.unwrap_key(
        bytes(encryption.WRAPPED_BYTES), derive_bytes("mail key"), b""
    ),
    RejectionReason.NOT_A_PARTY: lambda: order_reducer.reduce_order([make_message_to_two_sellers()]),
    RejectionReason.UNKNOWN_EVENT: lambda: events.parse_event_kind({"event": "steal"}),
    RejectionReason.INVALID_TRANSITION: lambda: check_next_event(OrderSide.BUYER, "accept", number="1"),
    RejectionReason.QUOTE_MISMATCH: lambda: check_next_event(
        OrderSide.BUYER, "place_order", quote=bytes(32), shipping_method=0, total_minor=250
    ),
    RejectionReason.TOTAL_MISMATCH: lambda: check_next_event(
        OrderSide.BUYER, "place_order", shipping_method=0, total_minor=1
    ),
    RejectionReason.LIMIT_EXCEEDED: lambda: check_next_event(OrderSide.SELLER, "refund", accepted=True, amount_minor=1),
}

NODE_ONLY_REASONS = {
    RejectionReason.QUOTA,
    RejectionReason.DELTA_MISMATCH,
    RejectionReason.FORGED,
    RejectionReason.COUNT_IN_PROGRESS,
    RejectionReason.KEY_REPLACED,
    RejectionReason.WRONG_RELAY,
}
"""Reasons that depend on storage, connections or ballot intake, which the protocol package cannot know about."""


def test_every_reason_has_a_trigger_or_is_node_only() -> None:
    assert TRIGGERS.keys() | NODE_ONLY_REASONS == set(RejectionReason)
    assert not TRIGGERS.keys() & NODE_ONLY_REASONS


def test_node_only_reasons_are_not_raised_by_protocol_package() -> None:
    package_dir = Path(protocol.__file__).parent
    sources = {path: path.read_text() for path in package_dir.rglob("*.py") if path.name != "errors.py"}
    assert sources
    for reason in RejectionReason:
        paths = [name for name, text in sources.items() if f"Reason.{reason.name}," in text]
        assert bool(paths) is (reason not in NODE_ONLY_REASONS), (reason, paths)


@pytest.mark.parametrize("reason", TRIGGERS)
def test_trigger_raises_its_reason(reason: RejectionReason) -> None:
    with raises_rejection(reason):
        TRIGGERS[reason]()


@pytest.mark.parametrize("reason", sorted(NODE_ONLY_REASONS))
def test_node_only_reason_can_close_a_session(reason: RejectionReason) -> None:
    dialer, _ = make_sessions()
    events = dialer.close(reason, "the node says so")
    with raises_rejection(reason):
        raise_close_reason(events)


def test_reason_value_matches_its_name() -> None:
    for reason in RejectionReason:
        assert reason.value == reason.name.lower() == str(reason)


def test_protocol_error_format_and_internal_error_hierarchy() -> None:
    assert str(ProtocolError(RejectionReason.STALE, "a later head is known")) == "a later head is known (stale)"
    assert not issubclass(InternalError, ProtocolError)


def test_valid_counterparts_of_triggers_pass() -> None:
    validate_block_with()
    check_motion_ballot()
    admit_with_attestation()
    write_count(voters=1)
    identity.check_first_statement(AUTHOR.identity.current)
    statements.check_statement_supersedes(make_ballot(), None)
    head.check_head_supersedes(make_head(2), make_head(1))
    head.check_not_future(make_head(1), 0)
    proof.ProofResult(None)
    keys.verify_signature(keys.derive_public_key(derive_bytes(1)), keys.sign(derive_bytes(1), b""), b"")
    assert blocks.verify_genesis(*make_genesis([AUTHOR])).name == "Test co-op"
