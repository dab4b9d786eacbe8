"""Tests for writing, publishing and verifying testimonials."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.modules.goal_rooms import service as room_service
from coopnode.modules.goal_rooms.rpc_schemas import (
    HideTestimonial,
    InviteToRoom,
    ListTestimonials,
    PublishTestimonial,
    RemoveRoom,
    WriteTestimonial,
)
from coopnode.node.catalog import testimonials
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.members.rpc_schemas import LeaveCoop, RotateKey
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import TESTIMONIAL
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.goal_rooms import testimonial
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.goal_rooms.testimonial import SignedTestimonial
from coopnode.protocol.messaging.messages import make_party_id
from tests.modules.goal_rooms.room_environment import (
    GOAL,
    RoomEnvironment,
    create_environment,
    create_guest_room,
    to_plain_data,
)
from tests.modules.goal_rooms.testimonial_builders import make_testimonial_record, sign_testimonial
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import advance_time

pytestmark = pytest.mark.batch


@pytest.fixture
def room_env(tmp_path: Path) -> Iterator[RoomEnvironment]:
    environment = create_environment(tmp_path, "bakery", "solar", "heat")
    yield environment
    environment.net.close()


def read_testimonials(net: InMemoryCoop, reader: str, about: str) -> list[Any]:
    """Return a member's testimonials as the reader's node shows them."""
    context = net[reader].context

    def read(tx: Transaction) -> Any:
        catalog = CatalogReader(tx, context)
        return testimonials.serialize_published_testimonials(tx, context, catalog, net[about].member_id)

    published: list[Any] = to_plain_data(context.database.read(read))
    return published


def publish_raw_records(net: InMemoryCoop, name: str, *rows: tuple[str, bytes, bytes]) -> None:
    """Publish records without validating them."""

    def put(tx: Transaction, context: NodeContext) -> None:
        tx.pending_edits.add(list(rows))
        context.publish(tx)

    net.run_operation(name, put)


def create_closed_room(room_env: RoomEnvironment, result: str = "reached") -> str:
    """Return a closed room in which solar helped bakery."""
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("solar", room, "agree")
    room_env.perform("bakery", room, "add_reading", {"value": "3000", "date": "2026-02-01"})
    room_env.perform("bakery", room, "add_reading", {"value": "2500", "date": "2026-03-01"})
    room_env.perform("bakery", room, "add_reading", {"value": "4000", "date": "2026-01-01"})
    room_env.perform("bakery", room, "close", {"result": result, "reason": "it worked"})
    return room


def test_testimonial_is_public_only_once_the_seller_publishes_it(room_env: RoomEnvironment) -> None:
    room = create_closed_room(room_env)
    given = room_env.post.execute(
        "bakery", rpc(WriteTestimonial), room=room, participant="solar", text="Quick and clean"
    )
    key = given["testimonial"]["key"]
    assert read_testimonials(room_env.net, "heat", "solar") == []
    (received,) = room_env.net.run_operation("solar", rpc(ListTestimonials))["testimonials"]
    assert (received["key"], received["is_published"], received["room"]) == (key, False, room)
    room_env.net.run_operation("solar", rpc(PublishTestimonial), key=key[:6])
    assert room_env.net.run_operation("solar", rpc(ListTestimonials))["testimonials"][0]["is_published"]
    (testimonial,) = read_testimonials(room_env.net, "heat", "solar")
    assert (testimonial["buyer_name"], testimonial["is_guest"], testimonial["result"]) == (
        "bakery",
        False,
        "reached",
    )
    assert (testimonial["goal"], testimonial["text"]) == ("Halve the energy bill", "Quick and clean")
    energy = {"name": "Energy", "unit": "kWh a month", "baseline": "5200", "target": "2600", "actual": "2500"}
    assert testimonial["metrics"] == [energy]
    by_name = room_env.net.run_operation("heat", rpc(ListTestimonials), member="solar")
    assert (by_name["name"], by_name["testimonials"]) == (
        "solar",
        [{**testimonial, "is_published": True, "room": None, "room_title": ""}],
    )
    room_env.net.run_operation("solar", rpc(HideTestimonial), key=key)
    assert read_testimonials(room_env.net, "heat", "solar") == []
    room_env.net.run_operation("solar", rpc(PublishTestimonial), room=room)
    assert len(read_testimonials(room_env.net, "heat", "solar")) == 1


def test_newer_testimonial_for_the_same_goal_replaces_the_older(room_env: RoomEnvironment) -> None:
    room = create_closed_room(room_env)
    room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar", text="Quikc")
    room_env.net.run_operation("solar", rpc(PublishTestimonial), room=room)
    room_env.net.clock.tick()
    room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar", text="Quick")
    room_env.net.run_operation("solar", rpc(PublishTestimonial), room=room)
    assert [testimonial["text"] for testimonial in read_testimonials(room_env.net, "heat", "solar")] == ["Quick"]


def test_invalid_author_subject_or_text_is_rejected(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal={**GOAL, "goal": "é" * 400, "metrics": []})
    room_env.post.execute("bakery", rpc(InviteToRoom), room=room, guest="Gil", role="expert")
    for name, subject, message in (
        ("bakery", "solar", "Close the goal with"),
        ("solar", "bakery", "Only the buyer"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            room_env.post.execute(name, rpc(WriteTestimonial), room=room, participant=subject)
    room_env.perform("solar", room, "agree")
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "it worked"})
    with pytest.raises(InvalidInputError, match="is a guest"):
        room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="Gil")
    with pytest.raises(NotFoundError, match=r"No participant is named 'bakery'\. Participants: solar, Gil"):
        room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="bakery")
    with pytest.raises(InvalidInputError, match="could not be saved: 'text'"):
        room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar", text="x" * 2001)
    goal = room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="sol")["testimonial"]["goal"]
    assert (goal[-1], len(goal.encode()) <= 500) == ("…", True)


def test_guest_can_write_testimonials_except_for_their_host(room_env: RoomEnvironment) -> None:
    view = room_env.net["bakery"].context.write(
        create_guest_room,
        room_env.net["bakery"].context,
        name="Gil",
        title="Bread",
        invite=["solar"],
        goal=None,
    )
    room = view["room"]
    room_env.post.execute("bakery", rpc(InviteToRoom), room=room, member="bakery", seat=1)
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "good bread"}, seat=1)
    with pytest.raises(InvalidInputError, match="they run the site that hosts you"):
        room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="bakery", seat=1)
    room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar", seat=1)
    room_env.net.run_operation("solar", rpc(PublishTestimonial), room=room)
    (testimonial,) = read_testimonials(room_env.net, "heat", "solar")
    assert (testimonial["buyer_name"], testimonial["is_guest"], testimonial["goal"]) == ("bakery", True, "Bread")


def test_invalid_testimonial_records_are_ignored(room_env: RoomEnvironment) -> None:
    net = room_env.net
    good = sign_testimonial(net, "bakery", "solar")
    forged = sign_testimonial(net, "bakery", "solar", by="solar", text="The best of all")
    altered = good.signed.to_bytes().replace(b"Quick", b"Quack")
    assert testimonial.decode_testimonial(altered).text == "Quack and clean"
    of_heat = sign_testimonial(net, "bakery", "heat")
    key = testimonial.decode_testimonial(altered).key
    rows = [
        make_testimonial_record(good, b"0" * 16),
        make_testimonial_record(forged),
        (TESTIMONIAL, key, records.encode_record(TESTIMONIAL, key, {"signed": altered})),
        make_testimonial_record(of_heat),
        (TESTIMONIAL, b"1" * 16, records.encode_record(TESTIMONIAL, b"1" * 16, {"signed": bytes(65)})),
    ]
    publish_raw_records(net, "solar", *rows)
    assert read_testimonials(net, "heat", "solar") == []
    publish_raw_records(net, "solar", make_testimonial_record(good))
    assert [testimonial["key"] for testimonial in read_testimonials(net, "heat", "solar")] == [good.key.decode()]


def send_raw_testimonial(room_env: RoomEnvironment, room: str, testimonial: SignedTestimonial) -> None:
    """Have the buyer write a testimonial to the room without validating it."""

    def write_change(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        change = {
            "type": ChangeKind.TESTIMONIAL,
            "party": make_party_id(room_env.net["solar"].member_id),
            "testimonial": testimonial.signed.to_bytes(),
        }
        room_service.append_entry(mailbox, room_service.resolve_room(tx, context, room), change)

    room_env.post.execute("bakery", write_change)


def test_seller_cannot_publish_an_invalid_testimonial(room_env: RoomEnvironment) -> None:
    room = create_closed_room(room_env)
    forged = sign_testimonial(room_env.net, "heat", "solar", by="bakery")
    send_raw_testimonial(room_env, room, forged)
    send_raw_testimonial(room_env, room, sign_testimonial(room_env.net, "bakery", "heat"))
    assert room_env.net.run_operation("solar", rpc(ListTestimonials))["testimonials"] == []
    with pytest.raises(InvalidInputError, match="This testimonial is invalid"):
        room_env.net.run_operation("solar", rpc(PublishTestimonial), key=forged.key.decode())
    for key in ("", "ffffffffffffffff"):
        with pytest.raises(NotFoundError, match="Testimonial not found"):
            room_env.net.run_operation("solar", rpc(PublishTestimonial), key=key)
        with pytest.raises(NotFoundError, match="does not match exactly one published testimonial"):
            room_env.net.run_operation("solar", rpc(HideTestimonial), key=key)


def test_published_testimonials_are_limited(room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(testimonials, "MAX_TESTIMONIALS", 1)
    publish_raw_records(room_env.net, "solar", make_testimonial_record(sign_testimonial(room_env.net, "heat", "solar")))
    room = create_closed_room(room_env)
    room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar")
    with pytest.raises(InvalidInputError, match="Hide one first"):
        room_env.net.run_operation("solar", rpc(PublishTestimonial), room=room)


def test_testimonial_survives_buyers_key_rotation_and_departure(room_env: RoomEnvironment) -> None:
    net = room_env.net
    testimonial = sign_testimonial(net, "bakery", "solar")
    publish_raw_records(net, "solar", make_testimonial_record(testimonial))
    net.run_operation("bakery", rpc(RotateKey))
    advance_time(net)
    (current,) = read_testimonials(net, "heat", "solar")
    assert (current["key"], current["buyer_status"]) == (testimonial.key.decode(), "active")
    later = sign_testimonial(net, "bakery", "solar", text="With a new key, as if it were the old one")
    publish_raw_records(net, "solar", make_testimonial_record(later))
    assert [item["key"] for item in read_testimonials(net, "heat", "solar")] == [testimonial.key.decode()]
    net.run_operation("bakery", rpc(LeaveCoop))
    advance_time(net, 30)
    (current,) = read_testimonials(net, "heat", "solar")
    assert (current["key"], current["buyer_status"]) == (testimonial.key.decode(), "left")


def test_former_members_testimonials_are_hidden(room_env: RoomEnvironment) -> None:
    net = room_env.net
    testimonial = sign_testimonial(net, "bakery", "solar")
    publish_raw_records(net, "solar", make_testimonial_record(testimonial))
    context = net["heat"].context
    assert (
        context.database.read(testimonials.find_testimonial, context, net["solar"].member_id, testimonial.key)
        == testimonial
    )
    net.run_operation("solar", rpc(LeaveCoop))
    advance_time(net, 30)
    assert read_testimonials(net, "heat", "solar") == []
    assert (
        context.database.read(testimonials.find_testimonial, context, net["solar"].member_id, testimonial.key) is None
    )


def test_published_testimonial_survives_room_deletion(room_env: RoomEnvironment) -> None:
    room = create_closed_room(room_env)
    key = room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar")["testimonial"]["key"]
    room_env.net.run_operation("solar", rpc(PublishTestimonial), key=key)
    room_env.net.run_operation("solar", rpc(RemoveRoom), room=room)
    (testimonial,) = room_env.net.run_operation("solar", rpc(ListTestimonials))["testimonials"]
    assert (testimonial["key"], testimonial["room"], testimonial["is_published"]) == (key, None, True)


def test_unpublished_testimonial_survives_room_deletion(room_env: RoomEnvironment) -> None:
    room = create_closed_room(room_env)
    room_env.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar", text="Quick and clean")
    send_raw_testimonial(room_env, room, sign_testimonial(room_env.net, "bakery", "heat"))
    room_env.net.run_operation("solar", rpc(RemoveRoom), room=room)
    (given,) = room_env.net.run_operation("solar", rpc(ListTestimonials))["testimonials"]
    assert (given["text"], given["room"], given["is_published"]) == ("Quick and clean", None, False)
    room_env.post.execute("solar", rpc(PublishTestimonial), key=given["key"])
    assert [testimonial["text"] for testimonial in read_testimonials(room_env.net, "solar", "solar")] == [
        "Quick and clean"
    ]


def test_testimonial_from_unknown_buyer_is_rejected(room_env: RoomEnvironment) -> None:
    context = room_env.net["heat"].context
    stranger = testimonial.decode_testimonial(
        sign_testimonial(room_env.net, "bakery", "solar")
        .signed.to_bytes()
        .replace(room_env.net["bakery"].member_id, bytes(20))
    )
    with pytest.raises(ProtocolError, match="signing key is unknown"):
        testimonials.check_testimonial(context, stranger, room_env.net["solar"].member_id)
