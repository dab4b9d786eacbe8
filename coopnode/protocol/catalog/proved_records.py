"""Bundles of catalog records with Merkle proofs, for buyers' clients and nodes that do not replicate catalogs.

Each record is proved independently against its catalog's head (signed version and root hash), which the caller must
verify. A relaying node can omit records but cannot alter, reattribute or invent them. See protocol/spec/catalog.md.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.catalog import head, proof
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.encoding import check_value_count, decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason

_ROWS = validation.tuple_of(
    ("head", validation.integer(0, limits.MAX_PROVED_ROWS - 1)),
    ("collection", validation.text(1, limits.MAX_COLLECTION_BYTES)),
    ("key", validation.blob(1, limits.MAX_KEY_BYTES)),
    ("value", validation.nullable(validation.blob(0, limits.MAX_VALUE_BYTES))),
    ("proof", validation.blob(1, limits.MAX_PROOF_BYTES)),
)
_BUNDLE: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("total", validation.integer(0, limits.MAX_INT)),
    ("heads", validation.array(validation.blob(65, limits.MAX_HEAD_BYTES + 64), 0, limits.MAX_PROVED_ROWS)),
    ("rows", validation.array(_ROWS, 0, limits.MAX_PROVED_ROWS)),
)


class ProvedRecord(Struct, frozen=True):
    """A catalog record with its Merkle proof against `head`, the signed root. A `value` of None proves absence."""

    head: SignedHead
    collection: str
    key: bytes
    value: bytes | None
    proof: bytes

    def verify(self) -> None:
        """Raise ProtocolError (proof_mismatch) if the proof fails. Does not verify the catalog's signature."""
        proof.verify_record_proof(self.proof, self.head, self.collection, self.key).check(self.key, self.value)


class ProvedRecordBundle(Struct, frozen=True):
    """Catalog records with Merkle proofs, in the sender's order. `total` is its unverified count of matches."""

    total: int
    rows: tuple[ProvedRecord, ...]


def encode_proved_records(total: int, rows: Sequence[ProvedRecord]) -> bytes:
    """Encode catalog records with their Merkle proofs, including each catalog's signed root only once.

    The caller must respect size limits.
    """
    head_indexes: dict[bytes, int] = {}
    encoded_rows = [
        [
            head_indexes.setdefault(row.head.signed.to_bytes(), len(head_indexes)),
            row.collection,
            row.key,
            row.value,
            row.proof,
        ]
        for row in rows
    ]
    return encode([1, total, list(head_indexes), encoded_rows])


def decode_proved_records(data: bytes) -> ProvedRecordBundle:
    """Decode catalog records and their Merkle proofs without verifying them. Raises ProtocolError if malformed."""
    check_value_count(data)
    value = validation.check_row(decode(data, limits.MAX_PROVED_BYTES), _BUNDLE)
    decoded_heads = [head.decode_head(encoded) for encoded in value[2]]
    rows = []
    for index, collection, key, record, record_proof in value[3]:
        if index >= len(decoded_heads):
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, "a record refers to a head that is not in the bundle")
        rows.append(ProvedRecord(decoded_heads[index], collection, key, record, record_proof))
    return ProvedRecordBundle(value[1], tuple(rows))
