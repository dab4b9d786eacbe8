"""Operations for writing, publishing and hiding testimonials.

The buyer signs a testimonial and delivers it inside the room. Only the member it is about can publish it in their
catalog or withdraw it.
"""

from __future__ import annotations

from typing import NamedTuple

from msgspec import Struct, structs

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms import parsing, participant_names, service
from coopnode.modules.goal_rooms.rpc_schemas import (
    HiddenTestimonial,
    HideTestimonial,
    ListedTestimonial,
    ListTestimonials,
    MemberTestimonials,
    PublishedTestimonial,
    PublishTestimonial,
    WriteTestimonial,
    WrittenTestimonial,
)
from coopnode.modules.goal_rooms.service import LoadedRoom
from coopnode.modules.goal_rooms.tables import ArchivedTestimonialRow, GoalRoomTable
from coopnode.node.catalog import publication_status, testimonials
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import TestimonialSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox, require_can_send
from coopnode.node.state import own_records, rpc
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import TESTIMONIAL
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.goal_rooms import testimonial
from coopnode.protocol.goal_rooms.changes import READING, ChangeKind
from coopnode.protocol.goal_rooms.models import GoalOutcome, GoalRoom, RoomParticipant, is_visitor_party
from coopnode.protocol.goal_rooms.testimonial import MetricRow, SignedTestimonial
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party

_MAX_GOAL_BYTES = 500


# Buyer


def write_testimonial(tx: Transaction, context: NodeContext, request: WriteTestimonial) -> WrittenTestimonial:
    """Sign a testimonial as the buyer and give it to the participant it is about.

    It includes the text, result and metrics of the room's closed goal.
    """
    seat = request.seat
    mailbox = MessageBox(tx, context)
    loaded = service.resolve_room(tx, context, request.room, seat)
    require_can_send(context)
    own_party = messages.make_party_id(context.member_id, seat)
    if own_party != loaded.room.buyer:
        raise InvalidInputError("Only the buyer can write testimonials.")
    room = loaded.room
    if room.outcome is None:
        raise InvalidInputError("Close the goal with `coopnode room close` first. A testimonial states its outcome.")
    names = participant_names.list_names(tx, context, room, own_party)
    subject = _resolve_subject(room, names, request.participant)
    if get_party_member_id(subject.party) == context.member_id:
        raise InvalidInputError(
            "You cannot write a testimonial for {name}, because they run the site that hosts you in this room.",
            name=names[subject.party],
        )
    fields = {
        "buyer": own_party,
        "epoch": context.publisher.get_epoch(tx),
        "subject": get_party_member_id(subject.party),
        "goal": _summarize_goal(room, room.outcome),
        "result": room.outcome.result.value,
        "text": request.text.replace("\r\n", "\n").strip(),
        "metrics": [list(metric) for metric in _list_metrics(room, room.outcome)],
        "at_ms": context.env.now_ms(),
    }
    try:
        signed = testimonial.sign_testimonial(
            fields, coop_id=context.require_coop().origin_id, seed=context.keys.signing_seed
        )
    except ProtocolError as error:
        raise InvalidInputError(
            "The testimonial could not be saved: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    change = {"type": ChangeKind.TESTIMONIAL, "party": subject.party, "testimonial": signed.signed.to_bytes()}
    service.append_entry(mailbox, loaded, change, seat=seat)
    view = testimonials.serialize_testimonial(context, CatalogReader(tx, context), signed)
    return WrittenTestimonial(loaded.room_id.hex(), names[subject.party], view)


class TestimonialCandidate(NamedTuple):
    """A participant whom the buyer can write a testimonial for."""

    party: str
    name: str
    is_submitted: bool
    preview: TestimonialSchema
    """The testimonial as it would be published, with the text of any submitted one."""


def list_testimonial_candidates(
    context: NodeContext, catalog: CatalogReader, loaded: LoadedRoom, own_party: bytes
) -> list[TestimonialCandidate]:
    """Return the participants the buyer can write a testimonial for, each with a preview.

    The list is empty unless the viewer is the buyer and the goal has been closed.
    """
    room = loaded.room
    if own_party != room.buyer or room.outcome is None:
        return []
    candidates = []
    for participant in room.participants.values():
        if is_guest_party(participant.party) or get_party_member_id(participant.party) == context.member_id:
            continue
        existing = [testimonial.decode_testimonial(data) for data in room.testimonials.get(participant.party, ())]
        last = existing[-1] if existing else None
        preview = TestimonialSchema(
            key="",
            member=get_party_member_id(participant.party).hex(),
            buyer=context.member_id.hex(),
            buyer_name=catalog.get_member_name(context.member_id),
            buyer_status="active",
            is_guest=is_guest_party(own_party),
            goal=_summarize_goal(room, room.outcome),
            result=room.outcome.result.value,
            text="" if last is None else last.text,
            metrics=testimonials.serialize_metrics(_list_metrics(room, room.outcome)),
            at_ms=context.env.now_ms(),
            age_s=0,
        )
        name = participant_names.get_full_name(catalog, participant)
        candidates.append(TestimonialCandidate(participant.party.hex(), name, last is not None, preview))
    return candidates


def _resolve_subject(room: GoalRoom, names: dict[bytes, str], text: str) -> RoomParticipant:
    """Return the participant that a testimonial is about, by name or ID.

    Raises NotFoundError or InvalidInputError.
    """
    others = {party: name for party, name in names.items() if party != room.buyer}
    subject = room.participants[parsing.resolve_participant(others, text)]
    if is_visitor_party(subject.party):
        raise InvalidInputError(
            "{name} is a guest and has no profile on which to publish a testimonial.", name=names[subject.party]
        )
    # Staff earn it for their business.
    return room.participants[subject.side] if is_guest_party(subject.party) else subject


def _summarize_goal(room: GoalRoom, outcome: GoalOutcome) -> str:
    """Return a closed goal's text on one line, truncated to fit in a testimonial."""
    line = " ".join((room.title if outcome.terms is None else outcome.terms["goal"]).split())
    data = line.encode()
    return line if len(data) <= _MAX_GOAL_BYTES else f"{data[: _MAX_GOAL_BYTES - 3].decode(errors='ignore')}…"


def _list_metrics(room: GoalRoom, outcome: GoalOutcome) -> list[MetricRow]:
    """Return name, unit, baseline, target and latest reading for each metric."""
    readings = sorted(room.iter_goal_items(READING), key=lambda reading: reading.get("date_ms"))
    last = {reading.get("metric"): reading.get("value") for reading in readings}
    return [
        (metric["name"], metric.get("unit", ""), metric.get("baseline"), metric["target"], last.get(metric["name"]))
        for metric in (outcome.terms or {}).get("metrics", ())
    ]


# Subject


class _ReceivedTestimonial(Struct, frozen=True):
    """A testimonial that a buyer has given to this member."""

    testimonial: SignedTestimonial
    room: str
    """Room ID in hex, or "" if the room has been deleted."""
    title: str


def list_testimonials(tx: Transaction, context: NodeContext, request: ListTestimonials) -> MemberTestimonials:
    """Return this member's testimonials, published or not, or the published ones of another member."""
    catalog = CatalogReader(tx, context)
    if request.member.strip():
        member_id = resolve_current_member(tx, context, request.member)
        published = testimonials.serialize_published_testimonials(tx, context, catalog, member_id)
        listed = [ListedTestimonial(**structs.asdict(view)) for view in published]
    else:
        member_id = context.member_id
        listed = list_received_testimonials(tx, context, catalog)
    return MemberTestimonials(catalog.get_member_name(member_id), listed)


def publish_testimonial(tx: Transaction, context: NodeContext, request: PublishTestimonial) -> PublishedTestimonial:
    """Publish a testimonial, replacing any published one by the same buyer for the same goal."""
    key = request.key
    room = request.room
    room_id = service.resolve_room(tx, context, room).room_id.hex() if room.strip() else ""
    received = _load_received(tx, context)
    if room_id:
        matches = [candidate for candidate in received if candidate.room == room_id][:1]
    else:
        prefix = key.strip().lower().encode()
        matches = [candidate for candidate in received if prefix and candidate.testimonial.key.startswith(prefix)]
    if not matches:
        raise NotFoundError("Testimonial not found. See `coopnode testimonial list`.")
    if len(matches) > 1:
        raise InvalidInputError("Several testimonials begin with '{key}'. Enter more of the key.", key=key)
    signed = matches[0].testimonial
    try:
        testimonials.check_testimonial(context, signed, context.member_id)
    except ProtocolError as error:
        raise InvalidInputError(
            "This testimonial is invalid: {detail}.", detail=error.detail, code=error.reason.value
        ) from (error)
    published = own_records.get_own_records(tx, context, TESTIMONIAL)
    rows: list[tuple[str, bytes, Json | None]] = [(TESTIMONIAL, signed.key, {"signed": signed.signed.to_bytes()})]
    for other in (item.testimonial for item in received if item.room == matches[0].room):
        if (other.buyer, other.goal) == (signed.buyer, signed.goal) and other.key in published.keys() - {signed.key}:
            rows.append((TESTIMONIAL, other.key, None))
    if signed.key not in published and len(published) - len(rows) + 1 >= testimonials.MAX_TESTIMONIALS:
        raise InvalidInputError(
            "You can publish at most {limit} testimonials. Hide one first.", limit=testimonials.MAX_TESTIMONIALS
        )
    own_records.publish_records(tx, context, rows)
    view = testimonials.serialize_testimonial(context, CatalogReader(tx, context), signed)
    return PublishedTestimonial(publication_status.get_publication_status(tx, context), view)


def hide_testimonial(tx: Transaction, context: NodeContext, request: HideTestimonial) -> HiddenTestimonial:
    """Unpublish a testimonial. It remains in its room."""
    query = request.key.strip().lower().encode()
    matches = [key for key in own_records.get_own_records(tx, context, TESTIMONIAL) if query and key.startswith(query)]
    if len(matches) != 1:
        raise NotFoundError(
            "'{key}' does not match exactly one published testimonial. See `coopnode testimonial list`.",
            key=request.key,
        )
    own_records.publish_records(tx, context, [(TESTIMONIAL, matches[0], None)])
    return HiddenTestimonial(publication_status.get_publication_status(tx, context), matches[0].decode())


def list_received_testimonials(
    tx: Transaction, context: NodeContext, catalog: CatalogReader
) -> list[ListedTestimonial]:
    """Return the valid testimonials about this member, newest first, with their publication state."""
    published = own_records.get_own_records(tx, context, TESTIMONIAL)
    rows = []
    for item in _load_received(tx, context):
        try:
            testimonials.check_testimonial(context, item.testimonial, context.member_id)
        except ProtocolError:
            continue
        fields = structs.asdict(testimonials.serialize_testimonial(context, catalog, item.testimonial))
        is_published = item.testimonial.key in published
        rows.append(
            ListedTestimonial(**fields, is_published=is_published, room=item.room or None, room_title=item.title)
        )
    return rows


def _load_received(tx: Transaction, context: NodeContext) -> list[_ReceivedTestimonial]:
    """Return all locally stored testimonials about this member, newest first."""
    own_party = messages.make_party_id(context.member_id)
    by_key: dict[bytes, _ReceivedTestimonial] = {}
    for summary in tx.table(GoalRoomTable).list_summaries():
        # Building a room is slow, and few rooms contain a testimonial.
        if not any(
            b"testimonial" in (row.content or b"") for row in tx.table(GoalRoomTable).list_entries(summary.room_id)
        ):
            continue
        loaded, _ = service.load_room(tx, summary.room_id)
        for data in () if loaded is None else loaded.room.testimonials.get(own_party, ()):
            if signed := _decode_received(context, data):
                by_key[signed.key] = _ReceivedTestimonial(signed, summary.room_id.hex(), summary.title)
    for archived in tx.table(GoalRoomTable).list_archived_testimonials():
        if archived.key not in by_key and (signed := _decode_received(context, archived.data)):
            by_key[signed.key] = _ReceivedTestimonial(signed, "", archived.title)
    for key, value in own_records.get_own_records(tx, context, TESTIMONIAL).items():
        signed = testimonials.parse_testimonial_record(context, context.member_id, key, value)
        if signed is not None and key not in by_key:
            by_key[key] = _ReceivedTestimonial(signed, "", "")
    return sorted(by_key.values(), key=lambda item: (-item.testimonial.at_ms, item.testimonial.key))


def archive_testimonials(tx: Transaction, context: NodeContext, loaded: LoadedRoom) -> None:
    """Save the testimonials about this member from a room that is about to be deleted."""
    for data in loaded.room.testimonials.get(messages.make_party_id(context.member_id), ()):
        if signed := _decode_received(context, data):
            tx.table(GoalRoomTable).archive_testimonial(ArchivedTestimonialRow(signed.key, data, loaded.room.title))


def _decode_received(context: NodeContext, data: bytes) -> SignedTestimonial | None:
    """Return a testimonial, or None if it is malformed or about another member."""
    try:
        signed = testimonial.decode_testimonial(data)
    except ProtocolError:
        return None
    return signed if signed.subject_id == context.member_id else None


OPERATIONS = (
    rpc.mutation(WriteTestimonial, write_testimonial),
    rpc.query(ListTestimonials, list_testimonials),
    rpc.mutation(PublishTestimonial, publish_testimonial),
    rpc.mutation(HideTestimonial, hide_testimonial),
)
