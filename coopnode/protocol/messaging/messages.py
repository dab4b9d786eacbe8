"""Signed direct messages between parties: members, or guests for whom a member's node signs.

Within a thread, each author numbers their messages and states how many they have read from each other party. This
vector clock reveals lost, duplicate and late messages and defines a causal order. Encryption and delivery are handled
elsewhere. See protocol/spec/core.md §10.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_DIRECT_MESSAGE_BYTES, MAX_MESSAGES_PER_THREAD, MAX_PARTIES, MAX_PRIVATE_BYTES

MESSAGE_DOMAIN = "direct_message"
THREAD_ID_BYTES = 16
_SUBJECT_BYTES = 8
SALT_BYTES = 16
PARTY_ID_BYTES = MEMBER_ID_BYTES + 1
"""A party ID is a member ID plus one byte, the seat: 0 for the member, higher for guests hosted by its node."""

_PARTY = validation.binary(PARTY_ID_BYTES)
_NUMBER = validation.integer(0, MAX_MESSAGES_PER_THREAD - 1)
_FIELDS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(1, 1),
    "kind": validation.text(1, 32),
    "author": _PARTY,
    "epoch": validation.integer(0, 2**48),
    "thread": validation.binary(THREAD_ID_BYTES),
    "number": _NUMBER,
    "to": validation.array(_PARTY, 1, MAX_PARTIES),
    "read": validation.array(validation.integer(0, MAX_MESSAGES_PER_THREAD), 1, MAX_PARTIES),
    "sent_ms": validation.integer(0, 2**53),
    "salt": validation.binary(SALT_BYTES),
    "private": validation.nullable(validation.binary(32)),
    "body": lambda value, name: validation.check_fields(value, {}, allow_extra=True),
}
_CONTENT: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("message", validation.blob(65, MAX_DIRECT_MESSAGE_BYTES)),
    ("private", validation.nullable(validation.blob(SALT_BYTES + 1, MAX_PRIVATE_BYTES))),
)


def make_party_id(member_id: bytes, seat: int = 0) -> bytes:
    """Return the 21-byte ID of a sender or recipient. `seat` is 0 for the member, or a guest's number on their node."""
    if len(member_id) != MEMBER_ID_BYTES:
        raise InternalError("a member ID must be 20 bytes long")
    return member_id + bytes([seat])


def get_party_member_id(party_id: bytes) -> bytes:
    """Return the member ID within a party ID: the member itself, or the one whose node signs for a guest."""
    return party_id[:MEMBER_ID_BYTES]


def get_party_seat(party_id: bytes) -> int:
    """Return the seat within a party ID; see `make_party_id`."""
    return party_id[-1]


def is_guest_party(party_id: bytes) -> bool:
    """Return whether a party is a person for whom a member's node signs, rather than that member."""
    return get_party_seat(party_id) != 0


class DirectMessage(Struct, frozen=True):
    """A decoded direct message. Check its signature with `verify_direct_message`."""

    signed: SignedObject
    message_id: bytes
    kind: str
    author: bytes
    epoch: int
    thread_id: bytes
    number: int
    recipients: tuple[bytes, ...]
    read_counts: tuple[int, ...]
    """For each recipient, the number of their messages in this thread that the author had read."""
    sent_at_ms: int
    """According to the author's clock."""
    private_hash: bytes | None
    body: dict[str, Any]

    def __hash__(self) -> int:
        return int.from_bytes(self.message_id[:7])

    @property
    def member_id(self) -> bytes:
        """ID of the member who signed the message."""
        return get_party_member_id(self.author)

    @property
    def parties(self) -> frozenset[bytes]:
        """The author and all recipients."""
        return frozenset((self.author, *self.recipients))

    @property
    def starts_thread(self) -> bool:
        """Whether this is the author's first message and they had read nothing in the thread."""
        return self.number == 0 and not any(self.read_counts)

    def get_read_count(self, party_id: bytes) -> int:
        """Return how many messages from another participant of the thread the author had read."""
        return self.read_counts[self.recipients.index(party_id)]


def make_thread_id(kind: str, starter_id: bytes, responder_id: bytes, subject: bytes) -> bytes:
    """Return the ID of a thread that only the member `starter_id` can start, with messages of one kind and recipient.

    `subject` tells such threads apart. It is random, or derived from what the thread is about. See core.md §10.1.
    """
    return _bind_thread_id(hash_thread_subject(subject), kind, starter_id, responder_id)


def hash_thread_subject(subject: bytes) -> bytes:
    """Return the second half of the IDs of all threads with this subject."""
    return hashlib.sha256(subject).digest()[:_SUBJECT_BYTES]


def check_thread_id(message: DirectMessage) -> None:
    """Raise ProtocolError (not_a_party) unless a message's thread ID was made for its kind and its two members.

    Otherwise anyone who knows or can predict an ID could start the thread first and so lock out its real parties.
    """
    subject = message.thread_id[-_SUBJECT_BYTES:]
    members = (message.member_id, get_party_member_id(message.recipients[0]))
    directions = (members, members[::-1]) if message.read_counts[0] else (members,)
    if len(message.recipients) != 1 or all(
        message.thread_id != _bind_thread_id(subject, message.kind, *direction) for direction in directions
    ):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "the thread belongs to other members or to another kind")


def _bind_thread_id(subject_hash: bytes, kind: str, starter_id: bytes, responder_id: bytes) -> bytes:
    preimage = b"coopnode/thread/v1\0" + subject_hash + starter_id + responder_id + kind.encode()
    return hashlib.sha256(preimage).digest()[: THREAD_ID_BYTES - _SUBJECT_BYTES] + subject_hash


def sign_direct_message(
    kind: str,
    body: Mapping[str, Any],
    *,
    author: bytes,
    epoch: int,
    thread_id: bytes,
    number: int,
    read_counts: Mapping[bytes, int],
    sent_at_ms: int,
    salt: bytes,
    coop_id: bytes,
    seed: bytes,
    private: bytes | None = None,
) -> DirectMessage:
    """Create and sign a direct message.

    `read_counts` maps each recipient to how many of their messages the author has read. `private` is erasable personal
    data from `encode_private_part`. Raises ProtocolError if the message is invalid or too large.
    """
    parties = sorted(read_counts)
    value = {
        "v": 1,
        "kind": kind,
        "author": author,
        "epoch": epoch,
        "thread": thread_id,
        "number": number,
        "to": parties,
        "read": [read_counts[party_id] for party_id in parties],
        "sent_ms": sent_at_ms,
        "salt": salt,
        "private": None if private is None else hashlib.sha256(private).digest(),
        "body": dict(body),
    }
    message = decode_direct_message(signing.sign_object(MESSAGE_DOMAIN, coop_id, encode(value), seed).to_bytes())
    if len(encode_plaintext(message, private)) > MAX_DIRECT_MESSAGE_BYTES:
        raise ProtocolError(
            RejectionReason.TOO_LARGE,
            f"a message including its private part may have at most {MAX_DIRECT_MESSAGE_BYTES} bytes",
        )
    return message


def decode_direct_message(data: bytes) -> DirectMessage:
    """Decode a direct message without checking its signature or its kind-specific body.

    Raises ProtocolError for invalid encoding, version or shape, or (not_canonical) for unsorted recipients.
    """
    signed = signing.parse_signed_object(data, MAX_DIRECT_MESSAGE_BYTES)
    value = decode(signed.body, MAX_DIRECT_MESSAGE_BYTES)
    validation.check_version(value, "a direct message")
    validation.check_fields(value, _FIELDS)
    recipients = value["to"]
    if len(recipients) != len(value["read"]):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "'read' must have one number for each party in 'to'")
    if any(first >= second for first, second in pairwise(recipients)) or value["author"] in recipients:
        raise ProtocolError(
            RejectionReason.NOT_CANONICAL, "'to' must be sorted, free of duplicates and exclude the author"
        )
    return DirectMessage(
        signed,
        signed.object_id,
        value["kind"],
        value["author"],
        value["epoch"],
        value["thread"],
        value["number"],
        tuple(recipients),
        tuple(value["read"]),
        value["sent_ms"],
        value["private"],
        value["body"],
    )


def verify_direct_message(message: DirectMessage, coop_id: bytes, identity: MemberIdentity) -> None:
    """Verify the author's signature. Raises ProtocolError (bad_signature, epoch_not_fenced, identity_frozen)."""
    identity.verify(message.signed, MESSAGE_DOMAIN, coop_id, message.epoch)


# Erasable personal data


def encode_private_part(private: Mapping[str, Any], salt: bytes) -> bytes:
    """Encode the personal data of a direct message so that it can be erased without invalidating the signature.

    Only the data's hash is signed. `salt` is 16 random bytes that prevent guessing the data from the hash.
    """
    if len(salt) != SALT_BYTES:
        raise InternalError("the salt must be 16 bytes long")
    return salt + encode(dict(private))


def decode_private_part(message: DirectMessage, private: bytes | None) -> dict[str, Any]:
    """Return a message's private data, or {} if there is none or it was erased.

    Raises ProtocolError for invalid encoding, or (proof_mismatch) if it does not match the signed hash.
    """
    if private is None:
        return {}
    if hashlib.sha256(private).digest() != message.private_hash:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the private part does not match the message")
    value: dict[str, Any] = decode(private[SALT_BYTES:], MAX_PRIVATE_BYTES)
    validation.check_fields(value, {}, allow_extra=True)
    return value


def encode_plaintext(message: DirectMessage, private: bytes | None) -> bytes:
    """Encode a message and its private part (erasable personal data) for encryption."""
    return encode([message.signed.to_bytes(), private])


def decode_plaintext(content: bytes) -> tuple[DirectMessage, bytes | None]:
    """Decode a decrypted message and its erasable personal data. Raises ProtocolError if either is invalid."""
    data, private = validation.check_row(decode(content, MAX_DIRECT_MESSAGE_BYTES), _CONTENT)
    message = decode_direct_message(data)
    decode_private_part(message, private)
    return message, private


# Ordering


def merge_messages(leading: Sequence[DirectMessage], other: Sequence[DirectMessage]) -> list[DirectMessage]:
    """Merge two parties' direct messages into the order in which the `leading` party processed them.

    Each sequence must be sorted by message number, without gaps. If two messages crossed in transit, the leading
    party's comes first. The result stops at the first message whose author had read one that we lack.
    """
    merged: list[DirectMessage] = []
    merged_count = 0
    for message in leading:
        (read_count,) = message.read_counts
        if read_count > len(other):
            return merged
        merged += other[merged_count:read_count]
        merged_count = max(merged_count, read_count)
        merged.append(message)
    for message in other[merged_count:]:
        if message.read_counts[0] > len(leading):
            return merged
        merged.append(message)
    return merged
