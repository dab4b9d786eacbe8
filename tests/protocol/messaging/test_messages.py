"""Tests for direct messages: fields, parties, erasable private data and thread ordering."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import InternalError, RejectionReason
from coopnode.protocol.limits import MAX_DIRECT_MESSAGE_BYTES, MAX_MESSAGES_PER_THREAD
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage
from tests.conformance.reference import messaging
from tests.protocol.builders import COOP, FAST_SETTINGS, OTHER_COOP, raises_rejection
from tests.protocol.messaging.sample_messages import ANNA, BERT, CUSTOMER, PRIVATE_PART, SALT, A, B, make_message


def make_altered_message_bytes(**changes: Any) -> bytes:
    """Return a correctly signed message with the given fields overridden."""
    value = decode(make_message().signed.body, MAX_DIRECT_MESSAGE_BYTES) | changes
    return signing.sign_object(messages.MESSAGE_DOMAIN, COOP, encode(value), ANNA.seed).to_bytes()


def test_message_round_trips_with_parties_and_read_counts() -> None:
    message = make_message(to={B: 3, messages.make_party_id(BERT.member_id, 1): 2}, number=7)
    assert messages.decode_direct_message(message.signed.to_bytes()) == message
    assert (message.member_id, message.number, message.body) == (ANNA.member_id, 7, {"text": "hello"})
    assert message.parties == {A, B, messages.make_party_id(BERT.member_id, 1)}
    assert (message.get_read_count(B), message.get_read_count(messages.make_party_id(BERT.member_id, 1))) == (3, 2)
    assert list(message.recipients) == sorted(message.recipients)
    messages.verify_direct_message(message, COOP, ANNA.identity)


def test_equal_messages_are_one_key() -> None:
    assert len({make_message(), make_message(), make_message(number=1)}) == 2


def test_signature_is_bound_to_author_and_coop() -> None:
    for coop, identity in ((OTHER_COOP, ANNA.identity), (COOP, BERT.identity)):
        with raises_rejection(RejectionReason.BAD_SIGNATURE):
            messages.verify_direct_message(make_message(), coop, identity)


def test_only_first_message_with_nothing_read_starts_a_thread() -> None:
    assert make_message().starts_thread
    assert not make_message(number=1).starts_thread
    assert not make_message(to={B: 1}).starts_thread


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"v": 2, "author": None}, RejectionReason.WRONG_VERSION),
        ({"more": 1}, RejectionReason.WRONG_SHAPE),
        ({"author": A[:20]}, RejectionReason.WRONG_SHAPE),
        ({"read": [1, 2]}, RejectionReason.WRONG_SHAPE),
        ({"body": "hello"}, RejectionReason.WRONG_SHAPE),
        ({"number": MAX_MESSAGES_PER_THREAD}, RejectionReason.OUT_OF_RANGE),
        ({"to": [], "read": []}, RejectionReason.OUT_OF_RANGE),
        ({"to": [B, B], "read": [0, 0]}, RejectionReason.NOT_CANONICAL),
        (
            {"to": sorted([B, messages.make_party_id(BERT.member_id, 1)])[::-1], "read": [0, 0]},
            RejectionReason.NOT_CANONICAL,
        ),
        ({"to": [A]}, RejectionReason.NOT_CANONICAL),
    ],
)
def test_invalid_message_is_rejected(changes: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        messages.decode_direct_message(make_altered_message_bytes(**changes))


def test_oversized_message_is_rejected_when_created() -> None:
    body = {"text": "a" * (MAX_DIRECT_MESSAGE_BYTES - 400)}
    assert make_message(body=body).body == body
    with raises_rejection(RejectionReason.TOO_LARGE):  # The body alone would fit.
        make_message(body=body, private=messages.encode_private_part({"name": "b" * 1000}, SALT))


def test_id_or_salt_of_wrong_length_raises_internal_error() -> None:
    with pytest.raises(InternalError):
        messages.make_party_id(ANNA.member_id[1:])
    with pytest.raises(InternalError):
        messages.encode_private_part({}, SALT[1:])


# Private part


def test_erasing_private_part_keeps_signature_valid() -> None:
    message = make_message(private=PRIVATE_PART)
    assert b"Ada" not in message.signed.to_bytes()
    assert messages.decode_plaintext(messages.encode_plaintext(message, PRIVATE_PART)) == (message, PRIVATE_PART)
    assert messages.decode_private_part(message, PRIVATE_PART) == CUSTOMER
    assert messages.decode_plaintext(messages.encode_plaintext(message, None)) == (message, None)
    assert messages.decode_private_part(message, None) == {}
    messages.verify_direct_message(message, COOP, ANNA.identity)


def test_mismatched_private_part_is_rejected() -> None:
    other = messages.encode_private_part({"name": "Eve"}, SALT)
    for message, private in ((make_message(private=PRIVATE_PART), other), (make_message(), PRIVATE_PART)):
        with raises_rejection(RejectionReason.PROOF_MISMATCH):
            messages.decode_plaintext(messages.encode_plaintext(message, private))


def test_private_part_must_be_a_map() -> None:
    text = SALT + encode("Ada")
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        messages.decode_private_part(make_message(private=text), text)


def test_private_part_hash_is_salted() -> None:
    assert (
        make_message(private=PRIVATE_PART).private_hash
        != make_message(private=messages.encode_private_part(CUSTOMER, bytes(16))).private_hash
    )


# Thread ordering


class TwoPartyThread:
    """Two parties exchanging messages that arrive in order but with arbitrary delay."""

    def __init__(self) -> None:
        self.sent: dict[bytes, list[DirectMessage]] = {A: [], B: []}
        self.received_counts: dict[bytes, int] = {A: 0, B: 0}
        """How many of the other party's messages each party has received."""

    def send(self, by: bytes) -> None:
        to = B if by == A else A
        mine = self.sent[by]
        mine.append(make_message(by, {to: self.received_counts[by]}, number=len(mine)))

    def receive(self, by: bytes) -> None:
        self.received_counts[by] = min(self.received_counts[by] + 1, len(self.sent[B if by == A else A]))

    def get_order_seen_by(self, by: bytes) -> list[DirectMessage]:
        """Return the thread order as one party sees it. A is the leading party."""
        visible = {
            side: self.sent[side] if side == by else self.sent[side][: self.received_counts[by]] for side in (A, B)
        }
        return messages.merge_messages(visible[A], visible[B])


@FAST_SETTINGS
@given(st.lists(st.sampled_from(["A writes", "B writes", "A takes", "B takes"]), max_size=24))
def test_both_parties_converge_on_same_order_despite_delays(events: list[str]) -> None:
    conversation = TwoPartyThread()
    before: list[DirectMessage] = []
    for event in events:
        by, _, verb = event.partition(" ")
        (conversation.send if verb == "writes" else conversation.receive)(A if by == "A" else B)
        current = conversation.get_order_seen_by(A)
        assert current[: len(before)] == before  # The leading party's order is append-only.
        before = current
    for side in (A, B):
        for _ in events:
            conversation.receive(side)
    assert conversation.get_order_seen_by(A) == conversation.get_order_seen_by(B)
    assert conversation.get_order_seen_by(A)[: len(before)] == before
    assert len(conversation.get_order_seen_by(A)) == len(conversation.sent[A]) + len(conversation.sent[B])


READ_COUNTS = st.lists(st.integers(0, 6), max_size=6)


@FAST_SETTINGS
@given(READ_COUNTS, READ_COUNTS)
def test_order_matches_reference_for_any_read_counts(a: list[int], b: list[int]) -> None:
    ours = [make_message(A, {B: read}, number) for number, read in enumerate(a)]
    theirs = [make_message(B, {A: read}, number) for number, read in enumerate(b)]
    rows = [[{"id": message.message_id, "read": message.read_counts} for message in side] for side in (ours, theirs)]
    ordered = messages.merge_messages(ours, theirs)
    assert [message.message_id for message in ordered] == [row["id"] for row in messaging.order_thread(*rows)]
    assert len(set(map(id, ordered))) == len(ordered)


def test_leading_party_comes_first_when_messages_cross() -> None:
    ours = [make_message(A, {B: 1}), make_message(A, {B: 1}, 1)]
    theirs = [make_message(B, {A: 0}), make_message(B, {A: 1}, 1)]
    assert messages.merge_messages(ours, theirs) == [theirs[0], *ours, theirs[1]]


def test_message_depending_on_missing_one_blocks_later_messages() -> None:
    ours = [make_message(A, {B: 1}), make_message(A, {B: 2}, 1), make_message(A, {B: 2}, 2)]
    theirs = [
        make_message(B, {A: 0}),
        make_message(B, {A: 1}, 1),
        make_message(B, {A: 3}, 2),
        make_message(B, {A: 0}, 3),
    ]
    assert messages.merge_messages(ours, theirs[:1]) == [theirs[0], ours[0]]
    assert messages.merge_messages(ours[:2], theirs) == [theirs[0], ours[0], theirs[1], ours[1]]
    assert messages.merge_messages(ours, theirs) == [
        theirs[0],
        ours[0],
        theirs[1],
        ours[1],
        ours[2],
        theirs[2],
        theirs[3],
    ]


def test_decreasing_read_count_does_not_reorder() -> None:
    theirs = [make_message(B, {A: 0}), make_message(B, {A: 0}, 1)]
    ours = [make_message(A, {B: 2}), make_message(A, {B: 0}, 1)]
    assert messages.merge_messages(ours, theirs) == [*theirs, *ours]
