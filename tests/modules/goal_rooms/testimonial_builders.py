"""Builders for signed testimonials that need no goal room."""

from __future__ import annotations

from typing import Any

from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import TESTIMONIAL
from coopnode.protocol.goal_rooms import testimonial
from coopnode.protocol.goal_rooms.testimonial import SignedTestimonial
from coopnode.protocol.messaging.messages import make_party_id
from tests.support.members import InMemoryCoop


def sign_testimonial(
    net: InMemoryCoop, buyer: str, about: str, *, by: str = "", seat: int = 0, **fields: Any
) -> SignedTestimonial:
    """Sign a testimonial. `due` names a member who signs in place of the buyer."""
    body = {
        "buyer": make_party_id(net[buyer].member_id, seat),
        "epoch": 0,
        "subject": net[about].member_id,
        "goal": "Halve the energy bill",
        "result": "reached",
        "text": "Quick and clean",
        "metrics": [],
        "at_ms": net.clock.now_us // 1_000,
        **fields,
    }
    context = net[by or buyer].context
    return testimonial.sign_testimonial(body, coop_id=context.require_coop().coop_id, seed=context.keys.signing_seed)


def make_testimonial_record(testimonial: SignedTestimonial, key: bytes = b"") -> tuple[str, bytes, bytes]:
    """Return the record that publishes a testimonial."""
    return (
        TESTIMONIAL,
        key or testimonial.key,
        records.encode_record(TESTIMONIAL, key or testimonial.key, {"signed": testimonial.signed.to_bytes()}),
    )
