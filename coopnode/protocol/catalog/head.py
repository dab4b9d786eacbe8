"""Catalog heads: the signed version number and Merkle root hash of a member's catalog.

Each member has two catalogs, called streams: a public and a members-only one. A version is (epoch, rev), where the
epoch increases when the member changes its key or restores a backup. Fetching the records behind a head is up to the
caller. See protocol/spec/core.md §8.2.
"""

from __future__ import annotations

from functools import lru_cache
from typing import NamedTuple

from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason

HEAD_DOMAIN = "head"
ZERO_HASH = bytes(32)
_U64 = validation.integer(0, limits.MAX_INT)
_HASH = validation.binary(32)
_ROW: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("member", validation.binary(MEMBER_ID_BYTES)),
    ("stream", validation.integer(0, limits.MAX_STREAM)),
    ("epoch", validation.integer(0, 2**48)),
    ("rev", _U64),
    ("instance", validation.binary(8)),
    ("prev", _HASH),
    ("state_root", _HASH),
    ("records", _U64),
    ("bytes", _U64),
    ("since_rev", _U64),
    ("delta_root", _HASH),
    ("delta_op_count", validation.integer(0, limits.MAX_DELTA_OPS)),
    ("delta_bytes", validation.integer(0, limits.MAX_DELTA_BYTES)),
    ("flags", validation.integer(0, 0)),
)


class StreamId(NamedTuple):
    """Identifies one of a member's catalogs by member ID and number (0 is public, 1 is members only)."""

    member_id: bytes
    number: int


class StreamVersion(NamedTuple):
    """Version of a catalog; the highest wins.

    `epoch` increases with each key change or restore. `rev` is a hybrid logical clock in microseconds.
    """

    epoch: int
    rev: int


class SignedHead(Struct, frozen=True):
    """A catalog's version and root hash, signed by its author.

    `signed` holds the original bytes for relaying; check them with `verify_head`.
    """

    signed: SignedObject
    stream: StreamId
    version: StreamVersion
    instance: bytes
    prev: bytes
    state_root: bytes
    record_count: int
    record_bytes: int
    since_rev: int
    delta_root: bytes
    delta_op_count: int
    delta_bytes: int

    @property
    def head_id(self) -> bytes:
        """The 32-byte ID of this signed catalog version: the SHA-256 of its signed bytes."""
        return self.signed.object_id

    @property
    def signed_at_ms(self) -> int:
        """Signing time according to the author's clock."""
        return self.version.rev // 1000


def encode_head_body(
    *,
    stream: StreamId,
    version: StreamVersion,
    instance: bytes,
    prev: bytes,
    state_root: bytes,
    record_count: int,
    record_bytes: int,
    since_rev: int = 0,
    delta_root: bytes = ZERO_HASH,
    delta_op_count: int = 0,
    delta_bytes: int = 0,
) -> bytes:
    """Encode the signed part of a catalog head (version, root hash and a summary of the latest changes).

    `since_rev` is the revision that those changes start from, or 0 if no changes are included.
    """
    return encode(
        [
            1,
            stream.member_id,
            stream.number,
            version.epoch,
            version.rev,
            instance,
            prev,
            state_root,
            record_count,
            record_bytes,
            since_rev,
            delta_root,
            delta_op_count,
            delta_bytes,
            0,
        ]
    )


@lru_cache(maxsize=128)  # A head is decoded for its quota, for storing, and again when the next one arrives.
def decode_head(data: bytes) -> SignedHead:
    """Decode a catalog head without checking its signature. Raises ProtocolError (wrong_version, encoding errors)."""
    signed = signing.parse_signed_object(data, limits.MAX_HEAD_BYTES)
    value = decode(signed.body, limits.MAX_HEAD_BYTES)
    if type(value) is list and value and type(value[0]) is int and value[0] != 1:
        raise ProtocolError(RejectionReason.WRONG_VERSION, f"unsupported head version {value[0]}")
    row = validation.check_row(value, _ROW)
    if (row[10] == 0) != (row[12] == 0) or row[10] >= row[4]:
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE,
            "'since_rev' must be an earlier revision if the head has a delta, and 0 otherwise",
        )
    if row[12] == 0 and (row[11] != ZERO_HASH or row[13] != 0):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a head without a delta must have a zero delta root and size")
    return SignedHead(signed, StreamId(row[1], row[2]), StreamVersion(row[3], row[4]), *row[5:14])


def verify_head(head: SignedHead, coop_id: bytes, identity: MemberIdentity) -> None:
    """Verify the signature of a catalog head with the key that its author had at that version.

    Raises ProtocolError (epoch_not_fenced, identity_frozen, bad_signature).
    """
    identity.verify(head.signed, HEAD_DOMAIN, coop_id, head.version.epoch)


def check_head_supersedes(new: SignedHead, current: SignedHead | None) -> None:
    """Raise ProtocolError unless `new` is a newer catalog version than `current`.

    The reason is `stale` for an older or identical version, and `equivocation` for different content under the same
    version number. On equivocation the caller keeps both as evidence and picks one with `rank_conflicting` until a
    newer version arrives.
    """
    if current is None or new.version > current.version:
        return
    if new.version == current.version and new.head_id != current.head_id:
        raise ProtocolError(
            RejectionReason.EQUIVOCATION, "the author signed two different heads with the same epoch and revision"
        )
    raise ProtocolError(RejectionReason.STALE, "this head or a newer one is already known")


def check_not_future(head: SignedHead, now_ms: int) -> None:
    """Raise ProtocolError (future) if a catalog head is dated over 5 minutes ahead. Retry it later; do not relay it."""
    ahead_ms = head.version.rev // 1000 - now_ms
    if ahead_ms > limits.MAX_CLOCK_SKEW_MS:
        raise ProtocolError(
            RejectionReason.FUTURE, f"the head is dated {ahead_ms // 1000} seconds ahead of this node's clock"
        )


def next_version(current: StreamVersion | None, epoch: int, now_us: int) -> StreamVersion:
    """Return the next version number for our catalog: the current time in microseconds, but always above `current`."""
    if current is None or epoch > current.epoch:
        return StreamVersion(epoch, max(now_us, 1))
    return StreamVersion(current.epoch, max(now_us, current.rev + 1))
