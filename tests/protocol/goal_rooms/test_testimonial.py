"""Tests for testimonials, which third parties can verify and nobody can forge."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms import testimonial
from coopnode.protocol.goal_rooms.changes import GoalResult
from coopnode.protocol.messaging.messages import make_party_id
from tests.protocol.builders import COOP, OTHER_COOP, make_member, raises_rejection
from tests.protocol.goal_rooms.testimonials import ANNA, BERT, FIELDS, make_proof, make_testimonial
from tests.protocol.governance.recording_coop import RecordingCoop, make_chain

pytestmark = pytest.mark.quick


def test_testimonial_round_trips_and_is_signed_by_buyer() -> None:
    signed = make_testimonial()
    assert (signed.buyer, signed.subject_id, signed.result) == (
        make_party_id(ANNA.member_id),
        BERT.member_id,
        GoalResult.REACHED,
    )
    assert signed.metrics == (("Electricity", "kWh", "900", "450", "430.5"), ("Noise", "", None, "30", None))
    assert testimonial.decode_testimonial(signed.signed.to_bytes()) == signed
    assert signed.key == signed.signed.object_id.hex()[:16].encode()
    testimonial.verify_testimonial(signed, COOP, ANNA.identity)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        testimonial.verify_testimonial(make_testimonial(BERT), COOP, ANNA.identity)


@pytest.mark.parametrize("seat", [0, 1])
def test_member_cannot_endorse_itself_even_through_a_guest(seat: int) -> None:
    with raises_rejection(RejectionReason.NOT_A_PARTY):
        make_testimonial(BERT, buyer=make_party_id(BERT.member_id, seat))


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"v": 2, "goal": 1}, RejectionReason.WRONG_VERSION),
        ({"more": 1}, RejectionReason.WRONG_SHAPE),
        ({"result": "perhaps"}, RejectionReason.OUT_OF_RANGE),
        ({"metrics": [["Electricity", "kWh", "900"]]}, RejectionReason.WRONG_SHAPE),
        ({"metrics": [["Electricity", "kWh", "much", "450", None]]}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_malformed_testimonial_is_rejected(changes: dict[str, Any], reason: RejectionReason) -> None:
    data = signing.sign_object(
        testimonial.TESTIMONIAL_KIND, COOP, encode({"v": 1, **FIELDS, **changes}), ANNA.seed
    ).to_bytes()
    with raises_rejection(reason):
        testimonial.decode_testimonial(data)


# Proofs


@pytest.fixture(scope="module")
def chain() -> RecordingCoop:
    """Three founders and a fourth member admitted in the first block."""
    result = make_chain(3, 1)
    result.commit_block()
    return result


def test_testimonial_is_verified_from_coop_id_alone(chain: RecordingCoop) -> None:
    signed = make_testimonial(coop_id=chain.coop_id)
    for coop_id in (chain.coop_id, None):
        verified, state_proof = testimonial.verify_testimonial_proof(make_proof(chain, signed), coop_id)
        assert (verified, state_proof.coop_id) == (signed, chain.coop_id)


def test_testimonial_not_signed_by_buyer_is_rejected(chain: RecordingCoop) -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        testimonial.verify_testimonial_proof(make_proof(chain, make_testimonial(BERT, chain.coop_id)), chain.coop_id)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        testimonial.verify_testimonial_proof(make_proof(chain, make_testimonial(coop_id=OTHER_COOP)), chain.coop_id)


def test_proof_must_establish_buyers_key(chain: RecordingCoop) -> None:
    signed = make_testimonial(coop_id=chain.coop_id)
    founders = [statement for number in (1, 2, 3) for statement in chain.identities[make_member(number).member_id].log]
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        testimonial.verify_testimonial_proof(make_proof(chain, signed, log=founders), chain.coop_id)
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        testimonial.verify_testimonial_proof(make_proof(chain, signed, BERT), chain.coop_id)
    stranger = make_member(9)
    forged = make_testimonial(stranger, chain.coop_id, buyer=make_party_id(stranger.member_id))
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        testimonial.verify_testimonial_proof(make_proof(chain, forged, stranger), chain.coop_id)


def test_proof_with_wrong_coop_or_shape_is_rejected(chain: RecordingCoop) -> None:
    with raises_rejection(RejectionReason.WRONG_COOP):
        testimonial.verify_testimonial_proof(make_proof(chain, make_testimonial(coop_id=chain.coop_id)), OTHER_COOP)
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        testimonial.verify_testimonial_proof(encode([make_testimonial().signed.to_bytes()]), chain.coop_id)
