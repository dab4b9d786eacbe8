"""Signed entries of a goal room's hash DAG.

Each entry names the latest entries its author knew as parents. History therefore cannot be rewritten, and equivocation
and missing entries are detectable. Entries travel in direct messages; visibility is decided elsewhere. See
protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from coopnode.protocol import limits, validation
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import SALT_BYTES

ROOM_ENTRY_KIND = "room"
ROOM_ID_BYTES = 16

_FIELDS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(1, 1),
    "room": validation.nullable(validation.binary(ROOM_ID_BYTES)),
    "author": validation.binary(messages.PARTY_ID_BYTES),
    "epoch": validation.integer(0, 2**48),
    "parents": validation.array(validation.binary(32), 0, limits.MAX_ENTRY_PARENTS),
    "at_ms": validation.integer(0, 2**53),
    "is_chat": validation.boolean,
    "payload_hash": validation.binary(32),
}
_PAYLOAD = validation.array(
    lambda value, name: validation.check_fields(value, {}, allow_extra=True), 1, limits.MAX_ENTRY_CHANGES
)


@dataclass(frozen=True, slots=True)
class RoomEntry:
    """An entry of a room's log, without its payload (the changes). `verify_entry` checks the signature."""

    signed: SignedObject
    entry_id: bytes
    room_id: bytes
    author: bytes
    """The participant's ID: a member, or a guest for whom the member's node writes."""
    epoch: int
    parents: tuple[bytes, ...]
    """The DAG tips known to the author. Empty for the room's first entry."""
    at_ms: int
    """From the author's clock."""
    is_chat: bool
    """Whether it holds only chat, which may be withheld from later participants."""
    payload_hash: bytes

    @property
    def key_number(self) -> int:
        """Which of the member's successive signing keys signed the entry. 0 is the first key."""
        return self.epoch // limits.EPOCHS_PER_KEY


def sign_entry(
    payload: bytes,
    *,
    room_id: bytes | None,
    author: bytes,
    epoch: int,
    parents: Iterable[bytes],
    at_ms: int,
    is_chat: bool,
    coop_id: bytes,
    seed: bytes,
) -> RoomEntry:
    """Sign a room log entry. *payload* comes from `encode_payload`; *room_id* is None for a room's first entry."""
    value = {
        "v": 1,
        "room": room_id,
        "author": author,
        "epoch": epoch,
        "parents": sorted(parents),
        "at_ms": at_ms,
        "is_chat": is_chat,
        "payload_hash": hashlib.sha256(payload).digest(),
    }
    return decode_entry(signing.sign_object(ROOM_ENTRY_KIND, coop_id, encode(value), seed).to_bytes())


def decode_entry(data: bytes) -> RoomEntry:
    """Decode a room log entry without checking its signature.

    Raises ProtocolError: encoding errors, wrong_version, wrong_shape, out_of_range, or not_canonical (unsorted
    parents).
    """
    signed = signing.parse_signed_object(data, limits.MAX_ENTRY_BYTES)
    value = decode(signed.body, limits.MAX_ENTRY_BYTES)
    validation.check_version(value, "an entry")
    validation.check_fields(value, _FIELDS)
    if any(previous >= current for previous, current in pairwise(value["parents"])):
        raise ProtocolError(RejectionReason.NOT_CANONICAL, "'parents' must be sorted and free of duplicates")
    if (value["room"] is None) != (not value["parents"]):
        raise ProtocolError(
            RejectionReason.WRONG_SHAPE,
            "the first entry must have neither a room nor parents; all others must have both",
        )
    return RoomEntry(
        signed,
        signed.object_id,
        value["room"] or signed.object_id[:ROOM_ID_BYTES],
        value["author"],
        value["epoch"],
        tuple(value["parents"]),
        value["at_ms"],
        value["is_chat"],
        value["payload_hash"],
    )


def verify_entry(entry: RoomEntry, coop_id: bytes, identity: MemberIdentity) -> None:
    """Verify that a room log entry was signed by its author or, for a guest, by the member who hosts them.

    Raises ProtocolError: bad_signature, identity_frozen, or epoch_not_fenced (for example, if the entry claims a key
    that the member has not introduced yet).
    """
    identity.verify(entry.signed, ROOM_ENTRY_KIND, coop_id, entry.epoch)
    if entry.key_number > identity.current.epoch // limits.EPOCHS_PER_KEY:
        raise ProtocolError(RejectionReason.EPOCH_NOT_FENCED, "the epoch is reserved for the author's next key")


# Payloads


def encode_payload(changes: Iterable[Mapping[str, Any]], salt: bytes) -> bytes:
    """Encode the changes of a room log entry as its payload. Raises ProtocolError (too_large).

    *salt* (16 random bytes) prevents guessing the payload from its hash.
    """
    if len(salt) != SALT_BYTES:
        raise InternalError("the salt must be 16 bytes")
    payload = salt + encode([dict(change) for change in changes])
    if len(payload) > limits.MAX_ENTRY_TEXT_BYTES:
        raise ProtocolError(
            RejectionReason.TOO_LARGE, f"an entry's payload can have at most {limits.MAX_ENTRY_TEXT_BYTES} bytes"
        )
    return payload


def count_changes(payload: bytes) -> int:
    """Return how many changes a room log entry's payload declares, without decoding them; 0 if it is no array.

    The count is capped at the per-entry limit, since a longer payload is invalid anyway.
    """
    header = payload[SALT_BYTES : SALT_BYTES + 3]
    if header[:1] == b"\xdc":
        return min(int.from_bytes(header[1:], "big"), limits.MAX_ENTRY_CHANGES)
    return header[0] & 15 if header and header[0] >> 4 == 9 else 0


def check_payload(entry: RoomEntry, payload: bytes | None) -> None:
    """Reject a room log entry whose payload (its changes) is missing or does not match the signed hash.

    Accepting it would make this node's state diverge. Only chat entries may lack a payload. A matching but malformed
    payload is accepted, because other entries may depend on this one. Raises ProtocolError: wrong_shape or
    proof_mismatch.
    """
    if payload is None and not entry.is_chat:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "the entry's payload is missing")
    if payload is not None and hashlib.sha256(payload).digest() != entry.payload_hash:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the payload does not match the entry")


def decode_payload(entry: RoomEntry, payload: bytes) -> list[dict[str, Any]]:
    """Decode the changes in a room log entry's payload without validating each one.

    Raises ProtocolError: encoding errors, or proof_mismatch if this is not the signed payload.
    """
    check_payload(entry, payload)
    value: list[dict[str, Any]] = decode(payload[SALT_BYTES:], limits.MAX_ENTRY_TEXT_BYTES - SALT_BYTES)
    _PAYLOAD(value, "payload")
    return value
