"""Tests for order proofs, which a buyer can verify as a whole from the co-op ID alone."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import order_proof
from coopnode.protocol.orders.transitions import OrderStatus
from tests.protocol.builders import OTHER_COOP, MemberSigner, make_member, raises_rejection
from tests.protocol.governance.recording_coop import RecordingCoop, make_chain
from tests.protocol.orders.sample_proofs import ANNA, BERT, make_accepted_order_messages, make_message, make_proof

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module")
def chain() -> RecordingCoop:
    """Three founders and a fourth member admitted in the first block."""
    result = make_chain(3, 1)
    result.commit_block()
    return result


def make_receipt(chain: RecordingCoop, message: DirectMessage, by: MemberSigner = BERT, **changes: Any) -> bytes:
    fields = {
        "member_id": by.member_id,
        "recipient_id": message.member_id,
        "message_id": message.message_id,
        "at_ms": 5,
        **changes,
    }
    return envelopes.sign_packet(envelopes.RECEIPT, epoch=0, coop_id=chain.coop_id, seed=by.seed, **fields).to_bytes()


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
