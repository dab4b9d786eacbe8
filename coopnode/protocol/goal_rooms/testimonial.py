"""Testimonials: a buyer's signed public statement about a member's help with a goal.

The buyer signs it and the subject decides whether to publish it, so it can be neither forged nor published against the
subject's will. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms.changes import GoalResult, check_decimal
from coopnode.protocol.governance import state_proofs
from coopnode.protocol.governance.state_proofs import VerifiedState
from coopnode.protocol.limits import MAX_MESSAGE_BYTES, MAX_METRICS, MAX_NAME_BYTES, MAX_TESTIMONIAL_BYTES
from coopnode.protocol.messaging.messages import PARTY_ID_BYTES, get_party_member_id

TESTIMONIAL_KIND = "testimonial"
KEY_CHARS = 16
"""A testimonial's record key is the first 16 hex digits of its ID."""
MetricRow = tuple[str, str, str | None, str, str | None]
"""Name, unit, baseline, target and latest reading."""

_MS = validation.integer(0, 2**53)
_METRIC = validation.tuple_of(
    ("name", validation.text(1, MAX_NAME_BYTES)),
    ("unit", validation.text(0, 40)),
    ("baseline", validation.nullable(check_decimal)),
    ("target", check_decimal),
    ("actual", validation.nullable(check_decimal)),
)
_FIELDS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(1, 1),
    "buyer": validation.binary(PARTY_ID_BYTES),
    "epoch": validation.integer(0, 2**48),
    "subject": validation.binary(MEMBER_ID_BYTES),
    "goal": validation.text(1, 500),
    "result": validation.one_of(*GoalResult),
    "text": validation.text(0, 2_000, multiline=True),
    "metrics": validation.array(_METRIC, 0, MAX_METRICS),
    "at_ms": _MS,
}
_BYTES = validation.blob(1, MAX_MESSAGE_BYTES)
PROOF_FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("testimonial", validation.blob(65, MAX_TESTIMONIAL_BYTES + 64)),
    ("state_proof", _BYTES),
)
"""Top-level fields of a testimonial proof. Their number distinguishes it from the other proof formats."""


class SignedTestimonial(Struct, frozen=True):
    """A decoded testimonial. `verify_testimonial` checks the signature."""

    signed: SignedObject
    buyer: bytes
    """The buyer's participant ID: a member, or a guest for whom the member's node signs."""
    epoch: int
    subject_id: bytes
    """The member who helped."""
    goal: str
    result: GoalResult
    text: str
    metrics: tuple[MetricRow, ...]
    at_ms: int

    @property
    def key(self) -> bytes:
        """The key of its catalog record."""
        return self.signed.object_id.hex()[:KEY_CHARS].encode()


def sign_testimonial(fields: Mapping[str, Any], *, coop_id: bytes, seed: bytes) -> SignedTestimonial:
    """Sign a testimonial from its fields, without the version. Raises as `decode_testimonial` does."""
    return decode_testimonial(
        signing.sign_object(TESTIMONIAL_KIND, coop_id, encode({"v": 1, **fields}), seed).to_bytes()
    )


def decode_testimonial(data: bytes) -> SignedTestimonial:
    """Decode a testimonial without checking its signature.

    Raises ProtocolError: encoding errors, wrong_version, wrong_shape, out_of_range, or not_a_party if it is about its
    own signer.
    """
    signed = signing.parse_signed_object(data, MAX_TESTIMONIAL_BYTES)
    value = decode(signed.body, MAX_TESTIMONIAL_BYTES)
    validation.check_version(value, "a testimonial")
    validation.check_fields(value, _FIELDS)
    # Includes the member's guests, since it signs for them.
    if get_party_member_id(value["buyer"]) == value["subject"]:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "members cannot write testimonials about themselves")
    return SignedTestimonial(
        signed,
        value["buyer"],
        value["epoch"],
        value["subject"],
        value["goal"],
        GoalResult(value["result"]),
        value["text"],
        tuple(map(tuple, value["metrics"])),
        value["at_ms"],
    )


def verify_testimonial(testimonial: SignedTestimonial, coop_id: bytes, identity: MemberIdentity) -> None:
    """Verify that the testimonial was signed by the buyer or, for a guest, by the member who hosts them.

    Raises ProtocolError: bad_signature, epoch_not_fenced or identity_frozen.
    """
    identity.verify(testimonial.signed, TESTIMONIAL_KIND, coop_id, testimonial.epoch)


# Proofs


def encode_testimonial_proof(data: bytes, state_proof: bytes) -> bytes:
    """Bundle a testimonial with a proof of its signer's membership and key (a state proof)."""
    return encode([data, state_proof])


def verify_testimonial_proof(data: bytes, coop_id: bytes | None) -> tuple[SignedTestimonial, VerifiedState]:
    """Verify a testimonial and its signer's membership, trusting only the co-op ID.

    Raises ProtocolError: unknown_author if the membership proof lacks the buyer, or any decoding or verification error.
    """
    encoded, encoded_proof = validation.check_row(decode(data, MAX_MESSAGE_BYTES), PROOF_FIELDS)
    testimonial = decode_testimonial(encoded)
    verified_state = state_proofs.verify_state_proof(encoded_proof, coop_id)
    identity = verified_state.get_identity(get_party_member_id(testimonial.buyer))
    if identity is None:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the proof does not contain the buyer's signing key")
    verify_testimonial(testimonial, verified_state.origin_id, identity)
    return testimonial, verified_state
