"""Field validators for peer-to-peer wire messages. See protocol/spec/core.md §9.1 and gossip.md."""

from __future__ import annotations

from itertools import pairwise
from typing import Any

from coopnode.protocol import limits, validation
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason

# Range modes in set reconciliation.
SKIP = 0
FINGERPRINT = 1
LISTED = 2
DIFFERENCE = 3

U32 = validation.integer(0, 2**32 - 1)
U64 = validation.integer(0, limits.MAX_INT)
MEMBER = validation.binary(MEMBER_ID_BYTES)
HASH = validation.binary(32)
SHORT_ID = validation.binary(8)
MAX_TRANSCRIPT_BYTES = 256
"""A handshake transcript has about 140 bytes."""
HANDSHAKE_PROOF = validation.blob(0, 64 + MAX_TRANSCRIPT_BYTES)
HEAD = validation.blob(65, limits.MAX_HEAD_BYTES + 64)
HEADS = validation.array(HEAD, 0, limits.MAX_ITEMS)
SIGNED = validation.blob(65, limits.MAX_SIGNED_BYTES)
STATEMENTS = validation.array(SIGNED, 0, limits.MAX_ITEMS)
IDENTITY_LOG = validation.array(SIGNED, 1, limits.MAX_IDENTITY_STATEMENTS)
STREAM = validation.integer(0, limits.MAX_STREAM)
REPLICA = validation.text(1, limits.MAX_REPLICA_BYTES)
COLLECTION = validation.text(0, limits.MAX_COLLECTION_BYTES)
BODY = validation.blob(0, limits.MAX_CHUNK_BYTES + 64 * limits.CHUNK_ENTRIES)
SUMMARY = (("count", U64), ("size", U64), ("hash", HASH))


def validate_prefix(value: Any, name: str) -> None:
    """Validate a trie prefix of up to 64 hex digits."""
    if type(value) is not str or len(value) > limits.MAX_TRIE_DEPTH or not set(value) <= set("0123456789abcdef"):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be 0 to 64 hex digits")


def validate_trie_node(value: Any, name: str) -> None:
    """Validate a Merkle trie node: `[prefix, 0, 16 child summaries]` or `[prefix, 1, compressed records]`."""
    if type(value) is not list or len(value) != 3:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must contain lists of three items")
    validate_prefix(value[0], name)
    validation.integer(0, 1)(value[1], name)  # Check the type too, because 0 == False == 0.0.
    if value[1] == 0:
        validation.array(validation.tuple_of(*SUMMARY), 16, 16)(value[2], name)
    else:
        BODY(value[2], name)


def make_ranges_validator(*payloads: validation.FieldValidator) -> validation.FieldValidator:
    """Return a validator for the key ranges of set reconciliation: `[bound, mode, payload]` rows, ascending by bound.

    `payloads[mode]` validates a row's payload.
    """
    rows = validation.array(
        validation.tuple_of(
            ("bound", validation.blob(0, limits.RECON_KEY_BYTES)),
            ("mode", validation.integer(0, len(payloads) - 1)),
            ("payload", lambda _value, _name: None),  # Validated below, according to the mode.
        ),
        1,
        limits.MAX_RECON_RANGES,
    )

    def check(value: Any, name: str) -> None:
        rows(value, name)
        for _, mode, payload in value:
            payloads[mode](payload, name)
        bounds = [row[0] for row in value]
        is_ascending = all(lower < upper for lower, upper in pairwise(bounds[:-1] if bounds[-1] == b"" else bounds))
        if not is_ascending or b"" in bounds[:-1]:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"the bounds of '{name}' must be ascending")

    return check


RANGE_FINGERPRINT = validation.binary(16)
RECON_KEYS = validation.packed_array(limits.RECON_KEY_BYTES, limits.MAX_RECON_LIST_ITEMS)
IDS = validation.packed_array(32, limits.MAX_ITEMS)
SHORT_IDS = validation.packed_array(limits.SHORT_ID_BYTES, limits.MAX_ITEMS)
DELTA_BODY = validation.tuple_of(
    ("collection", validation.text(1, limits.MAX_COLLECTION_BYTES)),
    ("body", validation.blob(1, limits.MAX_DELTA_BYTES)),
)
_DELTA = validation.array(DELTA_BODY, 1, limits.MAX_COLLECTIONS)
SEGMENT = validation.tuple_of(("rev", U64), ("bodies", _DELTA))
HEAD_WITH_DELTA = validation.tuple_of(("head", HEAD), ("bodies", _DELTA))
