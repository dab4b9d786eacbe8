"""Reading and verification of the testimonials in members' public catalogs.

A record that is not signed by the named buyer, or is about another member, is treated as absent. Testimonials never
affect ranking. See protocol/spec/catalog.md and protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import islice

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import TestimonialMetricSchema, TestimonialSchema
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import TESTIMONIAL
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import testimonial
from coopnode.protocol.goal_rooms.testimonial import MetricRow, SignedTestimonial
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party

MAX_TESTIMONIALS = 100
"""Per member, for both reading and publishing."""


def check_testimonial(context: NodeContext, signed_testimonial: SignedTestimonial, member_id: bytes) -> None:
    """Reject a testimonial that is about another member or not signed by its buyer.

    Raises ProtocolError: not_a_party, unknown_author or a signature error.
    """
    coop = context.require_coop()
    if signed_testimonial.subject_id != member_id:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "the testimonial is about another member")
    identity = coop.get_identity(get_party_member_id(signed_testimonial.buyer))
    if identity is None:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the buyer's signing key is unknown")
    testimonial.verify_testimonial(signed_testimonial, coop.origin_id, identity)


def parse_testimonial_record(
    context: NodeContext, member_id: bytes, key: bytes, value: bytes | None
) -> SignedTestimonial | None:
    """Return the verified testimonial in a catalog record, or None if it is invalid."""
    if value is None:
        return None
    try:
        signed_testimonial = testimonial.decode_testimonial(records.decode_record(TESTIMONIAL, key, value)["signed"])
        check_testimonial(context, signed_testimonial, member_id)
    except ProtocolError:
        return None
    return signed_testimonial if signed_testimonial.key == key else None


def _is_shown(tx: Transaction, context: NodeContext, member_id: bytes) -> bool:
    return context.require_state().is_member(member_id) and load_visibility(tx, context).shows_member(member_id)


def find_testimonial(tx: Transaction, context: NodeContext, member_id: bytes, key: bytes) -> SignedTestimonial | None:
    """Return one of a member's published testimonials, or None."""
    if not _is_shown(tx, context, member_id):
        return None
    return parse_testimonial_record(
        context, member_id, key, tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), TESTIMONIAL, key)
    )


def list_published_testimonials(tx: Transaction, context: NodeContext, member_id: bytes) -> list[SignedTestimonial]:
    """Return a member's published testimonials, newest first. Empty if the member may not sell."""
    if not _is_shown(tx, context, member_id):
        return []
    rows = islice(tx.catalogs.iter_records(StreamId(member_id, STREAM_PUBLIC), TESTIMONIAL), MAX_TESTIMONIALS)
    verified = filter(None, (parse_testimonial_record(context, member_id, key, value) for key, value in rows))
    return sorted(verified, key=lambda signed_testimonial: (-signed_testimonial.at_ms, signed_testimonial.key))


def serialize_published_testimonials(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, member_id: bytes
) -> tuple[TestimonialSchema, ...]:
    """Return the testimonials that a member publishes, newest first."""
    # Cached, because verifying signatures is slow and the page is requested often.
    verified = catalog.get_or_compute(
        f"testimonials of {member_id.hex()}", lambda: list_published_testimonials(tx, context, member_id)
    )
    return tuple(serialize_testimonial(context, catalog, signed_testimonial) for signed_testimonial in verified)


def serialize_metrics(metrics: Iterable[MetricRow]) -> tuple[TestimonialMetricSchema, ...]:
    """Return each metric's baseline, target and latest reading."""
    return tuple(
        TestimonialMetricSchema(name=name, unit=unit, baseline=baseline, target=target, actual=actual)
        for name, unit, baseline, target, actual in metrics
    )


def serialize_testimonial(
    context: NodeContext, catalog: CatalogReader, signed_testimonial: SignedTestimonial
) -> TestimonialSchema:
    """Return a testimonial with its author and age."""
    buyer = get_party_member_id(signed_testimonial.buyer)
    now_ms = context.env.now_ms()
    buyer_member = context.require_state().members.get(buyer)
    at_ms = min(signed_testimonial.at_ms, now_ms)  # Clamp future timestamps.
    return TestimonialSchema(
        key=signed_testimonial.key.decode(),
        member=signed_testimonial.subject_id.hex(),
        buyer=buyer.hex(),
        buyer_name=catalog.get_member_name(buyer),
        buyer_status="left" if buyer_member is None else buyer_member.status,
        is_guest=is_guest_party(signed_testimonial.buyer),
        goal=signed_testimonial.goal,
        result=signed_testimonial.result.value,
        text=signed_testimonial.text,
        metrics=serialize_metrics(signed_testimonial.metrics),
        at_ms=at_ms,
        age_s=(now_ms - at_ms) // 1_000,
    )
