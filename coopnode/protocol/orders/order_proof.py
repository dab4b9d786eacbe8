"""Order proofs: self-contained records of an order that anyone can verify.

A proof holds the buyer's and seller's signed messages without the customer's personal data, so it shows what was agreed
but no name or address. Verification is pure and trusts neither side nor the node that supplied it. See
protocol/spec/orders.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import state_proofs
from coopnode.protocol.governance.state_proofs import VerifiedState
from coopnode.protocol.limits import MAX_MESSAGE_BYTES, MAX_MESSAGES_PER_THREAD
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.models import OrderState

PROOF_KIND = "order"
_BYTES = validation.blob(1, MAX_MESSAGE_BYTES)
_BYTES_LIST = validation.array(_BYTES, 0, 2 * MAX_MESSAGES_PER_THREAD)
FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("kind", validation.one_of(PROOF_KIND)),
    ("messages", _BYTES_LIST),
    ("receipts", _BYTES_LIST),
    ("state_proof", _BYTES),
)
"""Top-level fields of an order proof. Their number distinguishes it from the other proof formats."""


class OrderProof(Struct, frozen=True):
    """An order as signed by both parties. It does not prove that no later message exists."""

    state_proof: VerifiedState
    thread_id: bytes
    order: OrderState
    received_ms: Mapping[bytes, int]
    """Delivery time by message ID, for messages whose receipt is included."""


def encode_order_proof(
    encoded_messages: Iterable[bytes], receipts: Iterable[bytes], encoded_state_proof: bytes
) -> bytes:
    """Encode an order's messages, their delivery receipts, and a proof of both sides' membership and keys."""
    return encode([1, PROOF_KIND, list(encoded_messages), list(receipts), encoded_state_proof])


def verify_order_proof(data: bytes, coop_id: bytes | None) -> OrderProof:
    """Verify an order proof against a co-op ID, or with None against the ID that the proof claims.

    Raises ProtocolError (not_a_party, proof_mismatch, unknown_author, or any reason from verifying the state proof,
    messages and receipts).
    """
    _, _, encoded_messages, receipts, encoded_state_proof = validation.check_row(
        decode(data, MAX_MESSAGE_BYTES), FIELDS
    )
    state_proof = state_proofs.verify_state_proof(encoded_state_proof, coop_id)
    by_author: defaultdict[bytes, list[DirectMessage]] = defaultdict(list)
    for message in sorted(
        map(messages_module.decode_direct_message, encoded_messages), key=lambda message: message.number
    ):
        _verify_message(message, state_proof)
        if message.number != len(by_author[message.author]):
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a message is missing or duplicated")
        by_author[message.author].append(message)
    messages = [message for authored in by_author.values() for message in authored]
    first = next((message for message in messages if message.starts_thread), None)
    if (
        first is None
        or len(first.recipients) != 1
        or len({(message.thread_id, message.parties) for message in messages}) != 1
    ):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "the messages do not belong to a single order")
    ordered = messages_module.merge_messages(by_author[first.recipients[0]], by_author[first.author])
    if len(ordered) != len(messages):
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a message that another one replies to is missing")
    return OrderProof(
        state_proof, first.thread_id, reducer.reduce_order(ordered), _verify_receipts(messages, receipts, state_proof)
    )


def _verify_message(message: DirectMessage, state_proof: VerifiedState) -> None:
    identity = state_proof.get_identity(message.member_id)
    if identity is None:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the state proof lacks the identity of one party")
    messages_module.verify_direct_message(message, state_proof.origin_id, identity)


def _verify_receipts(
    messages: Iterable[DirectMessage], receipts: Iterable[bytes], state_proof: VerifiedState
) -> Mapping[bytes, int]:
    """Verify the delivery receipts of an order's messages and return the delivery times by message ID."""
    expected_parties = {
        message.message_id: (get_party_member_id(message.recipients[0]), message.member_id) for message in messages
    }
    received_ms: dict[bytes, int] = {}
    for data in receipts:
        receipt = envelopes.decode_packet(data)
        identity = state_proof.get_identity(receipt.member_id)
        if (
            receipt.kind != envelopes.RECEIPT
            or expected_parties.get(receipt.fields["message_id"]) != (receipt.member_id, receipt.recipient_id)
            or identity is None
        ):
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a receipt does not match any message")
        envelopes.verify_packet(receipt, state_proof.origin_id, identity)
        received_ms[receipt.fields["message_id"]] = receipt.fields["at_ms"]
    return received_ms
