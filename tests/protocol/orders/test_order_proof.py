"""Tests for order proofs, which a buyer can verify as a whole from the co-op ID alone."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from coopnode.protocol.messaging import envelopes, messages
from coopnode.protocol.messaging.messages import DirectMessage, make_party_id
from coopnode.protocol.orders import order_proof
from coopnode.protocol.orders.transitions import OrderStatus
from tests.protocol.builders import OTHER_COOP, MemberSigner, make_member, raises_rejection
from tests.protocol.governance.test_state_proofs import RecordingCoop, make_chain

ANNA = make_member(4)
BERT = make_member(1)
BUYER = make_party_id(ANNA.member_id, 1)
SELLER = make_party_id(BERT.member_id)
QUOTE: dict[str, Any] = {
    "currency": "EUR",
    "lines": [{"sku": "flour", "title": "Flour", "quantity": 2, "unit_price_minor": 250}],
    "shipping_methods": [{"name": "pick-up", "kind": "pickup", "fee_minor": 0}],
    "until_ms": 2,
}


@pytest.fixture(scope="module")
def chain() -> RecordingCoop:
    """Three founders and a fourth member admitted in the first block."""
    result = make_chain(3, 1)
    result.commit_block()
    return result


def make_message(
    chain: RecordingCoop,
    by: MemberSigner,
    at: int,
    read_count: int,
    coop_id: bytes | None = None,
    thread_byte: int = 0,
    **body: Any,
) -> DirectMessage:
    me, other = (BUYER, SELLER) if by is ANNA else (SELLER, BUYER)
    return messages.sign_direct_message(
        "order",
        body,
        author=me,
        epoch=0,
        thread_id=bytes([thread_byte]) * 16,
        number=at,
        read_counts={other: read_count},
        sent_at_ms=1,
        salt=bytes(16),
        coop_id=coop_id or chain.coop_id,
        seed=by.seed,
    )


def make_accepted_order_messages(chain: RecordingCoop) -> list[DirectMessage]:
    """Return the messages of an accepted order."""
    quote_request = make_message(chain, ANNA, 0, 0, event="request_quote", items=[["flour", 2]])
    quote = make_message(chain, BERT, 0, 1, event="quote", **QUOTE)
    order = make_message(
        chain, ANNA, 1, 1, event="place_order", quote=quote.message_id, shipping_method=0, total_minor=500
    )
    return [quote_request, quote, order, make_message(chain, BERT, 1, 2, event="accept", number="7")]


def make_receipt(chain: RecordingCoop, message: DirectMessage, by: MemberSigner = BERT, **changes: Any) -> bytes:
    fields = {
        "member_id": by.member_id,
        "recipient_id": message.member_id,
        "message_id": message.message_id,
        "at_ms": 5,
        **changes,
    }
    return envelopes.sign_packet(envelopes.RECEIPT, epoch=0, coop_id=chain.coop_id, seed=by.seed, **fields).to_bytes()


def make_proof(
    chain: RecordingCoop, messages: Sequence[DirectMessage], receipts: Sequence[bytes] = (), **options: Any
) -> bytes:
    lines = (MEMBER_PREFIX + ANNA.member_id, MEMBER_PREFIX + BERT.member_id)
    state_proof = chain.encode_proof(chain.make_tellers_step(0), chain.make_step(-1, *lines), **options)
    return order_proof.encode_order_proof([message.signed.to_bytes() for message in messages], receipts, state_proof)


def test_order_is_verified_from_coop_id_alone(chain: RecordingCoop) -> None:
    messages = make_accepted_order_messages(chain)
    for coop_id in (chain.coop_id, None):
        verified = order_proof.verify_order_proof(
            make_proof(chain, messages[::-1], [make_receipt(chain, messages[0])]), coop_id
        )
        assert (verified.order.status, verified.order.number, verified.order.total.total_minor) == (
            OrderStatus.ACCEPTED,
            "7",
            500,
        )
        assert (verified.thread_id, verified.received_ms) == (bytes(16), {messages[0].message_id: 5})


def test_missing_forged_or_duplicate_messages_are_rejected(chain: RecordingCoop) -> None:
    quote_request, quote, order, accepted = make_accepted_order_messages(chain)
    for thread_messages in (
        [quote_request, quote, accepted],
        [quote_request, quote, quote],
        [quote_request, order, accepted],
        [quote_request, accepted],
    ):
        with raises_rejection(RejectionReason.PROOF_MISMATCH):
            order_proof.verify_order_proof(make_proof(chain, thread_messages), chain.coop_id)
    comment = make_message(chain, BERT, 0, 2, event="comment", text="Hello")
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        order_proof.verify_order_proof(make_proof(chain, [quote_request, comment]), chain.coop_id)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        order_proof.verify_order_proof(
            make_proof(
                chain, [make_message(chain, ANNA, 0, 0, OTHER_COOP, event="request_quote", items=[["flour", 2]])]
            ),
            chain.coop_id,
        )


def test_proof_must_contain_exactly_one_order(chain: RecordingCoop) -> None:
    quote_request, quote, *_ = make_accepted_order_messages(chain)
    for thread_messages in (
        [],
        [quote],
        [quote_request, make_message(chain, BERT, 0, 1, thread_byte=1, event="comment", text="Hello")],
    ):
        with raises_rejection(RejectionReason.NOT_A_PARTY):
            order_proof.verify_order_proof(make_proof(chain, thread_messages), chain.coop_id)


def test_proof_must_include_identities_of_both_parties(chain: RecordingCoop) -> None:
    founders = [statement for number in (1, 2, 3) for statement in chain.identities[make_member(number).member_id].log]
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        order_proof.verify_order_proof(
            make_proof(chain, make_accepted_order_messages(chain), log=founders), chain.coop_id
        )


def test_receipt_must_match_an_order_message_and_its_recipient(chain: RecordingCoop) -> None:
    messages = make_accepted_order_messages(chain)
    call = envelopes.sign_packet(
        envelopes.FETCH,
        epoch=0,
        coop_id=chain.coop_id,
        seed=BERT.seed,
        member_id=BERT.member_id,
        recipient_id=ANNA.member_id,
        acknowledged=b"",
    )
    for wrong in (
        make_receipt(chain, messages[0], message_id=bytes(32)),
        make_receipt(chain, messages[0], by=ANNA),
        call.to_bytes(),
    ):
        with raises_rejection(RejectionReason.PROOF_MISMATCH):
            order_proof.verify_order_proof(make_proof(chain, messages, [wrong]), chain.coop_id)
    valid = make_receipt(chain, messages[0])
    forged = bytes([valid[0] ^ 1]) + valid[1:]  # Flip a bit of the signature.
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        order_proof.verify_order_proof(make_proof(chain, messages, [forged]), chain.coop_id)


def test_other_proof_format_is_rejected(chain: RecordingCoop) -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        order_proof.verify_order_proof(encode([1, b"x"]), chain.coop_id)
