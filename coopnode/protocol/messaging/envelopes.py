"""Transport packets for direct messages: encrypted envelopes, receipts and relay fetch requests.

A relay is a member that holds packets for an offline recipient. Each packet is signed by its sender and names its
recipient, so relays can enforce quotas. A relay learns only sender, recipient and size. Only the recipient's receipt
proves delivery; a relay's acknowledgment does not. See protocol/spec/core.md §10.3.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.crypto import encryption, keys, signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import check_value_count, decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage

ENVELOPE = "envelope"
RECEIPT = "receipt"
FETCH = "fetch"
KEY_ID_BYTES = 8
_HASH = validation.binary(32)
_MS = validation.integer(0, 2**53)

_HEADER_FIELDS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(0, 255),
    "kind": validation.one_of(ENVELOPE, RECEIPT, FETCH),
    "member": validation.binary(MEMBER_ID_BYTES),
    "epoch": validation.integer(0, 2**48),
    "to": validation.binary(MEMBER_ID_BYTES),
}
_KIND_FIELDS: dict[str, dict[str, validation.FieldValidator]] = {
    ENVELOPE: {
        "message_id": _HASH,
        "key": validation.binary(KEY_ID_BYTES),
        "wrapped_key": validation.binary(encryption.WRAPPED_BYTES),
        "ciphertext": validation.blob(encryption.TAG_BYTES + 1, limits.MAX_DIRECT_MESSAGE_BYTES + encryption.TAG_BYTES),
        # On redelivery, the original receipt proves that and when the message was received.
        "receipt": validation.nullable(validation.blob(65, 512)),
    },
    RECEIPT: {"message_id": _HASH, "at_ms": _MS},
    # `to` is the relay and `acknowledged` lists the packets it may delete. There is no timestamp: a replay only yields
    # encrypted messages, and a wrong clock must not block delivery.
    FETCH: {"acknowledged": validation.packed_array(32, limits.MAX_FETCH_ACKS)},
}
_BATCH = validation.array(validation.blob(65, limits.MAX_ENVELOPE_BYTES), 0, limits.MAX_BATCH_PACKETS)
_RESULTS = validation.array(
    validation.tuple_of(("status", validation.text(1, 32)), ("data", validation.blob(0, 1024))),
    0,
    limits.MAX_BATCH_PACKETS,
)

# Delivery statuses: received by the recipient (with a receipt) or stored by a relay. Others are rejection reasons.
RECEIVED = "received"
STORED = "stored"


class MessagePacket(Struct, frozen=True):
    """A decoded envelope, receipt or fetch request. Check its signature with `verify_packet`."""

    signed: SignedObject
    packet_id: bytes
    kind: str
    member_id: bytes
    """ID of the sender."""
    epoch: int
    recipient_id: bytes
    fields: Mapping[str, Any]

    def to_bytes(self) -> bytes:
        """Return the wire encoding."""
        return self.signed.to_bytes()


def decode_packet(data: bytes) -> MessagePacket:
    """Decode a packet without checking its signature.

    Raises ProtocolError for invalid encoding, version or shape.
    """
    signed = signing.parse_signed_object(data, limits.MAX_ENVELOPE_BYTES - keys.SIGNATURE_BYTES)
    check_value_count(signed.body)
    value = decode(signed.body, limits.MAX_ENVELOPE_BYTES)
    validation.check_fields(value, _HEADER_FIELDS, allow_extra=True)
    validation.check_version(value, f"{value['kind']}")
    validation.check_fields(value, _HEADER_FIELDS | _KIND_FIELDS[value["kind"]])
    fields = {name: value[name] for name in _KIND_FIELDS[value["kind"]]}
    return MessagePacket(signed, signed.object_id, value["kind"], value["member"], value["epoch"], value["to"], fields)


def sign_packet(
    kind: str, *, member_id: bytes, epoch: int, recipient_id: bytes, coop_id: bytes, seed: bytes, **fields: Any
) -> MessagePacket:
    """Create and sign a packet."""
    value = {"v": 1, "kind": kind, "member": member_id, "epoch": epoch, "to": recipient_id, **fields}
    return decode_packet(signing.sign_object(kind, coop_id, encode(value), seed).to_bytes())


def verify_packet(packet: MessagePacket, coop_id: bytes, identity: MemberIdentity) -> None:
    """Verify the sender's signature. Raises ProtocolError (bad_signature, epoch_not_fenced, identity_frozen)."""
    identity.verify(packet.signed, packet.kind, coop_id, packet.epoch)


# Envelopes


def encrypt_envelope(
    message: DirectMessage,
    private: bytes | None,
    *,
    member_id: bytes,
    recipient_id: bytes,
    public_key: bytes,
    epoch: int,
    coop_id: bytes,
    seed: bytes,
    content_key: bytes,
    receipt: bytes | None = None,
) -> MessagePacket:
    """Encrypt a message for `recipient_id`, whose encryption key is `public_key`.

    `content_key` is 32 random bytes used only for this message. `member_id` is the sender: normally the author, or else
    a member sending the author a copy that they lost. If the message was already acknowledged, pass its `receipt`.
    Raises ProtocolError (bad_key).
    """
    hpke_info = encryption.build_hpke_info(coop_id, member_id, recipient_id, message.message_id)
    return sign_packet(
        ENVELOPE,
        member_id=member_id,
        epoch=epoch,
        recipient_id=recipient_id,
        coop_id=coop_id,
        seed=seed,
        message_id=message.message_id,
        key=keys.compute_key_id(public_key),
        wrapped_key=encryption.wrap_key(content_key, public_key, hpke_info),
        ciphertext=encryption.encrypt_content(
            messages.encode_plaintext(message, private), message.message_id, content_key
        ),
        receipt=receipt,
    )


def decrypt_envelope(envelope: MessagePacket, coop_id: bytes, private_key: bytes) -> tuple[DirectMessage, bytes | None]:
    """Decrypt an envelope and return the unverified message with its private part (erasable personal data).

    Raises ProtocolError (decryption_failed; proof_mismatch for a wrong message ID), or if the message is invalid.
    """
    message_id = envelope.fields["message_id"]
    hpke_info = encryption.build_hpke_info(coop_id, envelope.member_id, envelope.recipient_id, message_id)
    content_key = encryption.unwrap_key(envelope.fields["wrapped_key"], private_key, hpke_info)
    message, private = messages.decode_plaintext(
        encryption.decrypt_content(envelope.fields["ciphertext"], message_id, content_key)
    )
    if message.message_id != message_id:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the message does not match the ID on the envelope")
    return message, private


# Batches and delivery results


def encode_packet_batch(packets: list[bytes]) -> bytes:
    """Encode several message packets as one batch, for delivery to a node or for a relay's response."""
    return encode(packets)


def decode_packet_batch(data: bytes) -> list[bytes]:
    """Decode a batch of packets. Raises ProtocolError if it is malformed."""
    check_value_count(data)
    packets: list[bytes] = decode(data, limits.MAX_PACKET_BATCH_BYTES)
    _BATCH(packets, "packets")
    return packets


def encode_delivery_results(results: list[tuple[str, bytes]]) -> bytes:
    """Encode the result of delivering each packet of a batch, as (status, data).

    The data is the receipt if the status is RECEIVED, or the detail of a rejection.
    """
    return encode([list(result) for result in results])


def decode_delivery_results(data: bytes) -> list[tuple[str, bytes]]:
    """Decode the (status, data) result for each delivered packet. Raises ProtocolError if malformed."""
    check_value_count(data)
    results = decode(data, limits.MAX_PACKET_BATCH_BYTES)
    _RESULTS(results, "results")
    return [(status, detail) for status, detail in results]
