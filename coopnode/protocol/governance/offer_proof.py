"""Offer proofs, which let a buyer verify a listing from the co-op ID alone.

A proof of the co-op state (`state_proofs`) establishes the seller's membership and key; Merkle proofs establish the
catalog records that the seller signed. Neither the relaying node nor the seller is trusted. See
protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import proved_records, records
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOCK
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import state_proofs
from coopnode.protocol.governance.state import MemberEntry
from coopnode.protocol.governance.state_proofs import VerifiedState
from coopnode.protocol.limits import MAX_MESSAGE_BYTES, STREAM_PUBLIC

_BYTES = validation.blob(1, MAX_MESSAGE_BYTES)
OFFER_PROOF_FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("records", _BYTES),
    ("state_proof", _BYTES),
)
"""Top-level fields of an offer proof. A state proof has more, which tells the two formats apart."""


class VerifiedOffer(Struct, frozen=True):
    """A listing proved to be signed by its seller. Show its age: a newer version may exist."""

    state: VerifiedState
    seller: MemberEntry
    sku: str
    head: SignedHead
    listing: bytes | None
    """Encoded listing record, or None if the seller has no such listing."""
    stock: bytes | None
    """Encoded stock record for the default location, or None."""
    profile: bytes | None


def encode_offer_proof(rows: Sequence[ProvedRecord], state_proof: bytes) -> bytes:
    """Encode a listing's proof from its catalog records' Merkle proofs and a proof of the seller's membership."""
    return encode([1, proved_records.encode_proved_records(1, rows), state_proof])


def verify_offer_proof(data: bytes, coop_id: bytes | None) -> VerifiedOffer:
    """Verify that a member signed a listing, given the trusted `coop_id` (if None, the ID that the proof names).

    Raises ProtocolError (proof_mismatch, not_member, unknown_author), or if a contained proof or catalog signature is
    invalid.
    """
    _, packed, state_proof = validation.check_row(decode(data, MAX_MESSAGE_BYTES), OFFER_PROOF_FIELDS)
    rows = proved_records.decode_proved_records(packed).rows
    for row in rows:
        row.verify()
    listing, stock, profile = (_find_record(rows, collection) for collection in (LISTING, STOCK, PROFILE))
    if listing is None or stock is None:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the listing or stock record is missing")
    seller_id = listing.head.stream.member_id
    is_same_listing = listing.head.head_id == stock.head.head_id and stock.key == listing.key + b"\0"
    if not is_same_listing or any(row.head.stream != (seller_id, STREAM_PUBLIC) for row in rows):
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the records do not belong to the same offer")
    sku, _ = records.split_stock_key(stock.key)

    state = state_proofs.verify_state_proof(state_proof, coop_id)
    seller = state.get_member(seller_id)
    if seller is None or not seller.is_current:
        raise ProtocolError(
            RejectionReason.NOT_MEMBER, "the seller is not a member of the co-op" if seller is None else seller.status
        )
    if seller.suspended_until_ms:
        raise ProtocolError(RejectionReason.NOT_MEMBER, "suspended")
    identity = state.get_identity(seller_id)
    if identity is None:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the state proof does not include the seller's identity")
    for head in {row.head.head_id: row.head for row in rows}.values():
        catalog_head.verify_head(head, state.coop_id, identity)
    profile_value = None if profile is None else profile.value
    return VerifiedOffer(state, seller, sku, listing.head, listing.value, stock.value, profile_value)


def _find_record(rows: Sequence[ProvedRecord], collection: str) -> ProvedRecord | None:
    return next((row for row in rows if row.collection == collection), None)
