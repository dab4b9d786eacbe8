"""Tests for responding to a request for quotation and continuing in a goal room."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.modules.rfqs import handlers
from coopnode.modules.rfqs.rpc_schemas import (
    AcceptRfqResponses,
    AddRfq,
    ListRfqResponses,
    ListRfqs,
    RemoveRfq,
    RespondToRfq,
)
from coopnode.modules.rfqs.tables import RfqResponseTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import rfq_response
from coopnode.protocol.messaging import messages
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.webhooks.rpc_schemas import AddWebhook
from coopnode.shop.webhooks.webhooks import add_webhook
from tests.modules.goal_rooms.room_environment import RoomEnvironment, create_environment
from tests.support.notifications import get_due_notifications
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch

DAY_MS = 86_400_000
RFQ = {
    "item": "less energy for our ovens",
    "description": "The oven takes 60 % of it.",
    "purpose": "Halve the energy bill",
    "location": "Basel",
    "budget": "12000 EUR",
}


@pytest.fixture
def room_env(tmp_path: Path) -> Iterator[RoomEnvironment]:
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


def publish_rfq(room_env: RoomEnvironment, name: str = "bakery", **fields: Any) -> str:
    """Publish a request, replicate it and return its key."""
    result = room_env.net.run_operation(name, rpc(AddRfq), **(fields or RFQ))
    room_env.net.deliver_all()
    return str(result["key"])


def send_response(room_env: RoomEnvironment, name: str, text: str = "We can.", **fields: Any) -> Any:
    arguments = {"member": "bakery", "rfq": "less energy", "text": text, **fields}
    return room_env.post.execute(name, rpc(RespondToRfq), **arguments)


def test_responses_accepted_together_are_carried_into_one_room(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env)
    room_env.net.publish_listings("solar", {"panel-400": "Solar panel"})
    send_response(room_env, "solar", "Panels on your roof", skus=["panel-400"])
    send_response(room_env, "heat", "Let us look at the goal first", kind="goal")
    send_response(room_env, "heat", "Let us look at the goal first!", kind="goal")
    received = room_env.net.run_operation("bakery", rpc(ListRfqResponses))["received"]
    assert {(item["member_name"], item["kind"], item["text"], item["title"], item["room"]) for item in received} == {
        ("solar", "offer", "Panels on your roof", "less energy for our ovens", None),
        ("heat", "goal", "Let us look at the goal first!", "less energy for our ovens", None),
    }
    assert not room_env.net.run_operation("solar", rpc(ListRfqResponses))["received"], (
        "responses are visible only to the requester"
    )

    view = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar", "heat"])
    room = view["room"]
    assert (view["title"], view["proposals"][0]["goal"]) == ("less energy for our ovens", "Halve the energy bill")
    assert (view["proposals"][0]["constraints"], view["proposals"][0]["budget"]["text"]) == ("Basel", "12000.00 EUR")
    assert (
        room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=[received[0]["id"], received[1]["id"]])[
            "room"
        ]
        == room
    )
    for name in ("bakery", "solar", "heat"):
        view = room_env.view_room(name, room)
        assert {(item["name"], item["role"]) for item in view["participants"]} >= {
            ("solar", "seller"),
            ("heat", "seller"),
        }
        assert {item["author"]: item["text"] for item in view["messages"]} == {
            "solar": "Panels on your roof",
            "heat": "Let us look at the goal first!",
        }
        assert not view["rejected_changes"]
    assert {item["room"] for item in room_env.net.run_operation("bakery", rpc(ListRfqResponses))["received"]} == {room}
    assert room_env.net.run_operation("solar", rpc(ListRfqResponses))["sent"][0]["room"] == room
    with pytest.raises(InvalidInputError, match="already share a goal room"):
        send_response(room_env, "solar")


def list_chat(room_env: RoomEnvironment, name: str, room: str) -> list[str]:
    return [message["text"] for message in room_env.view_room(name, room)["messages"]]


def test_each_acceptance_opens_its_own_room(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env)
    send_response(room_env, "solar", "Panels for 9000")
    send_response(room_env, "heat", "A pump for 8000")
    first = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar"])
    second = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["heat"], title="Pump")
    assert second["title"] == "Pump"
    assert list_chat(room_env, "solar", first["room"]) == ["Panels for 9000"]
    assert list_chat(room_env, "heat", second["room"]) == ["A pump for 8000"]
    room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar", "heat"])
    assert not room_env.has_text_on_disk("heat", "Panels for 9000")


def test_removed_responder_can_be_accepted_again(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env)
    send_response(room_env, "solar")
    first = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar"])["room"]
    room_env.perform("bakery", first, "remove_participant", {"participant": "solar", "reason": "By mistake"})
    second = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar"])["room"]
    assert room_env.view_room("solar", second)["room"] != first


@pytest.mark.parametrize("inviter", ["", "heat", "bakery"])
def test_competitor_cannot_open_the_room_for_a_request(room_env: RoomEnvironment, inviter: str) -> None:
    key = publish_rfq(room_env)
    send_response(room_env, "solar", "Panels for 9000")
    trap = room_env.open_room("heat", buyer="bakery", rfq=key)
    if inviter:  # In release 0.3, accepting the response makes the requester's node do this.
        room_env.invite(inviter, trap, member="solar", role="seller" if inviter == "bakery" else "expert")
    room = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar"])["room"]
    assert not room_env.has_text_on_disk("heat", "Panels for 9000")
    assert list_chat(room_env, "bakery", room) == ["Panels for 9000"]


def test_accepted_competitor_cannot_draw_a_response_into_their_room(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env)
    send_response(room_env, "solar", "Panels for 9000")
    send_response(room_env, "heat", "A pump")
    room = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["heat"])["room"]
    room_env.invite("heat", room, member="solar", role="expert")
    assert list_chat(room_env, "heat", room) == ["A pump"]


def test_response_after_room_is_closed_starts_a_new_room(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env)
    send_response(room_env, "solar", "First")
    first = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar"])["room"]
    room_env.perform("bakery", first, "close", {"result": "reached", "reason": "it was easy"})
    room_env.net.clock.tick(5)
    send_response(room_env, "solar", "Second")
    assert room_env.net.run_operation("bakery", rpc(ListRfqResponses))["received"][0]["room"] is None
    second = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar"], title="Even less")["room"]
    assert second != first
    assert [item["text"] for item in room_env.view_room("bakery", second)["messages"]] == ["Second"]


def test_help_is_requested_and_offered(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env, item="someone who connects our till", kind="help")
    publish_rfq(room_env, "expert", item="connecting tills", kind="offer")
    requests = room_env.net.run_operation("solar", rpc(ListRfqs))["rfqs"]
    assert {(item["title"], item["kind"]) for item in requests} == {
        ("someone who connects our till", "help"),
        ("connecting tills", "offer"),
    }
    send_response(room_env, "expert", "On Monday", rfq="someone", kind="help")
    view = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["expert"])
    assert (view["messages"], [item["role"] for item in view["participants"]]) == ([], ["buyer", "expert"])
    with pytest.raises(InvalidInputError, match="is offering this help"):
        send_response(room_env, "solar", member="expert", rfq="connecting")


def test_requester_is_notified_of_responses(room_env: RoomEnvironment) -> None:
    context = room_env.net["bakery"].context
    context.write(add_webhook, context, AddWebhook("chat", "http://127.0.0.1:9/", ["notification"]))
    publish_rfq(room_env)
    send_response(room_env, "solar")
    send_response(room_env, "solar", "We can, and cheaper.")
    (notification,) = context.database.read(get_due_notifications, context, "http://bakery", DeliveryChannel.WEBHOOK)
    assert (notification.body["kind"], notification.body["event"]) == ("rfq", "responded")
    assert notification.body["text"].endswith("http://bakery/admin/rfqs")
    assert "cheaper" not in str(notification.body), "notifications pass through third parties"
    context.database.write(lambda tx: tx.table(RfqResponseTable).delete_before(2**53))
    due = context.database.read(get_due_notifications, context, "http://bakery", DeliveryChannel.WEBHOOK)
    assert due == []


def test_invalid_response_is_rejected(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env)
    publish_rfq(room_env, item="less energy for lamps")
    for fields, message in (
        ({"member": "solar", "rfq": "x"}, "your own request"),
        ({"kind": "gift"}, "must be offer, goal or help"),
        ({"text": " "}, "Enter a message"),
        ({"rfq": "less energy"}, "several requests that begin"),
        ({"rfq": "less energy for lamps", "text": "x" * 9_000}, "could not be sent"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            send_response(room_env, "solar", **fields)
    with pytest.raises(NotFoundError, match="no open request 'gold'"):
        send_response(room_env, "solar", rfq="gold")
    with pytest.raises(NotFoundError, match="no product with SKU 'panel'"):
        send_response(room_env, "solar", rfq="less energy for lamps", skus=["panel"])


def test_ambiguous_response_selection_is_rejected(room_env: RoomEnvironment) -> None:
    publish_rfq(room_env)
    publish_rfq(room_env, item="rye")
    for name, request in (("solar", "rye"), ("solar", "less"), ("heat", "less")):
        send_response(room_env, name, rfq=request)
    response_ids = {
        (item["member_name"], item["title"]): item["id"]
        for item in room_env.net.run_operation("bakery", rpc(ListRfqResponses))["received"]
    }
    for chosen, message in (
        ([], "Choose at least one response"),
        (["solar"], "several responses"),
        ([response_ids["solar", "rye"], "heat"], "different requests"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            room_env.net.run_operation("bakery", rpc(AcceptRfqResponses), responses=chosen)
    with pytest.raises(NotFoundError, match="no response from"):
        room_env.net.run_operation("bakery", rpc(AcceptRfqResponses), responses=["expert"])


def test_response_to_withdrawn_request_is_rejected_and_dropped(room_env: RoomEnvironment) -> None:
    key = publish_rfq(room_env)
    room_env.net.offline.add("solar")  # Solar does not learn that the request was withdrawn.
    room_env.net.run_operation("bakery", rpc(RemoveRfq), rfq=key)
    room_env.net.offline.clear()
    send_response(room_env, "solar", "Too late")
    assert not room_env.net.run_operation("bakery", rpc(ListRfqResponses))["received"]
    (sent,) = room_env.net.run_operation("solar", rpc(ListRfqResponses))["sent"]
    assert "this request is no longer open" in sent["delivery_error"]
    room_env.net.deliver_all()
    room_env.net.connect("solar", "bakery")
    room_env.post.run_maintenance("solar")
    assert not room_env.net["solar"].context.database.read(lambda tx: tx.messages.list_unacknowledged())
    assert not room_env.net.run_operation("solar", rpc(ListRfqResponses))["sent"][0]["is_rfq_open"]


def test_responses_are_rate_limited(room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    publish_rfq(room_env)
    publish_rfq(room_env, item="rye")
    monkeypatch.setattr(handlers, "MAX_RESPONSES_PER_DAY", 1)
    monkeypatch.setattr(handlers, "MAX_RESPONSE_REVISIONS", 2)
    for text in ("one", "two", "three"):
        send_response(room_env, "solar", text)
    send_response(room_env, "solar", rfq="rye")
    (received,) = room_env.net.run_operation("bakery", rpc(ListRfqResponses))["received"]
    assert received["text"] == "two"
    sent = {
        item["title"]: item["delivery_error"]
        for item in room_env.net.run_operation("solar", rpc(ListRfqResponses))["sent"]
    }
    assert "at most 1 requests per day" in sent["rye"]
    assert "revised at most 2 times" in sent["less energy for our ovens"]


def test_response_must_have_a_single_recipient(room_env: RoomEnvironment) -> None:
    key = publish_rfq(room_env)
    context = room_env.net["solar"].context
    bakery, heat = (messages.make_party_id(room_env.net[name].member_id) for name in ("bakery", "heat"))
    thread_id = rfq_response.derive_response_thread_id(bakery[:-1], context.member_id, key)

    def write(tx: Transaction) -> None:
        body = {"rfq": key, "kind": "offer", "text": "x"}
        MessageBox(tx, context).send(rfq_response.RFQ_RESPONSE_KIND, body, thread_id=thread_id, to=[bakery, heat])

    with pytest.raises(ProtocolError) as error:
        context.write(write)
    assert error.value.reason is RejectionReason.NOT_A_PARTY


def test_deferred_response_is_posted_to_the_room_exactly_once(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    publish_rfq(room_env)
    send_response(room_env, "solar", "Panels")
    with monkeypatch.context() as patched:
        patched.setattr(MessageBox, "can_auto_reply", False)
        room = room_env.post.execute("bakery", rpc(AcceptRfqResponses), responses=["solar"])["room"]
    assert not room_env.view_room("bakery", room)["messages"]
    room_env.post.run_maintenance("solar")
    room_env.post.deliver_all()
    assert [item["text"] for item in room_env.view_room("bakery", room)["messages"]] == ["Panels"]

    context = room_env.net["solar"].context
    (sent,) = context.database.read(lambda tx: tx.table(RfqResponseTable).list_all())
    context.write(lambda tx: tx.table(RfqResponseTable).set_room(sent.thread_id, None))
    room_env.perform("bakery", room, "comment", {"text": "Hello"})
    assert len(room_env.view_room("bakery", room)["messages"]) == 2, (
        "the offer is not repeated after the database loses track of it"
    )
