"""A sample testimonial and its proof."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.goal_rooms import testimonial
from coopnode.protocol.goal_rooms.testimonial import SignedTestimonial
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from coopnode.protocol.messaging.messages import make_party_id
from tests.protocol.builders import COOP, MemberSigner, make_member
from tests.protocol.governance.recording_coop import RecordingCoop

ANNA = make_member(4)
BERT = make_member(1)
FIELDS: dict[str, Any] = {
    "buyer": make_party_id(ANNA.member_id),
    "epoch": 0,
    "subject": BERT.member_id,
    "goal": "Half the energy bill",
    "result": "reached",
    "text": "Bert has stayed\nuntil it worked.",
    "metrics": [["Electricity", "kWh", "900", "450", "430.5"], ["Noise", "", None, "30", None]],
    "at_ms": 1,
}


def make_testimonial(by: MemberSigner = ANNA, coop_id: bytes = COOP, **changes: Any) -> SignedTestimonial:
    return testimonial.sign_testimonial({**FIELDS, **changes}, coop_id=coop_id, seed=by.seed)


def make_proof(chain: RecordingCoop, signed: SignedTestimonial, about: MemberSigner = ANNA, **options: Any) -> bytes:
    state_proof = chain.encode_proof(
        chain.make_tellers_step(0), chain.make_step(-1, MEMBER_PREFIX + about.member_id), **options
    )
    return testimonial.encode_testimonial_proof(signed.signed.to_bytes(), state_proof)
