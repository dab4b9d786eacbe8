"""Goal room notifications for members and guests: sent once each, and free of room content."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from email.message import EmailMessage
from pathlib import Path

import pytest

from coopnode.modules.goal_rooms import emails as goal_rooms
from coopnode.modules.goal_rooms import seats
from coopnode.modules.goal_rooms.notifications import RoomNotificationKind
from coopnode.modules.goal_rooms.rpc_schemas import MarkRoomSeen, RemoveRoom
from coopnode.shop.buyers.guests import email_consent
from coopnode.shop.buyers.guests.email_consent import EmailSubscription
from coopnode.shop.notifications import scheduler
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment, create_guest_room
from tests.modules.goal_rooms.selling import configure, due_notifications
from tests.shop.notifications.scheduling import let_scheduler_run
from tests.support.email_text import get_text
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.smtp import FakeSmtpServer, mail_settings, smtp
from tests.support.web_harness import RunningNode, wait_until
from tests.support.webhooks import WebhookInbox, inbox, subscribe_to_notifications

__all__ = ["inbox", "smtp"]
SECRETS = ("bakery", "Energy", "Halve", "price", "Gil")


@pytest.fixture
def room_coop(tmp_path: Path) -> Iterator[RoomEnvironment]:
    scenario = create_environment(tmp_path, "bakery", "solar")
    yield scenario
    scenario.net.close()


@asynccontextmanager
async def running_notifier(room_env: RoomEnvironment, name: str) -> AsyncIterator[RunningNode]:
    async with serve_member(room_env.net, name) as node:
        task = asyncio.create_task(scheduler.run_notification_scheduler(node.node, poll_interval_s=0.01))
        try:
            yield node
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task


async def test_member_is_notified_once_per_channel(
    room_coop: RoomEnvironment, inbox: WebhookInbox, smtp: FakeSmtpServer
) -> None:
    subscribe_to_notifications(room_coop.net, "solar", inbox.url)
    configure(room_coop, "solar", **mail_settings(smtp))
    room = room_coop.open_room("bakery", "solar", goal=GOAL)
    room_coop.perform("bakery", room, "comment", {"text": "what is your price?"})
    room_coop.perform("bakery", room, "comment", {"text": "and when?"})
    async with running_notifier(room_coop, "solar") as node:
        await wait_until(lambda: len(inbox.received) == len(smtp.received) == 2)
        await let_scheduler_run(node)
    assert len(inbox.received) == len(smtp.received) == 2, "unread messages trigger a single notification"
    bodies = inbox.notifications
    assert [(message["kind"], message["event"], message["room"]) for message in bodies] == [
        ("room", event, room) for event in ("invited", "commented")
    ]
    assert f"/admin/rooms/{room}" in get_text(smtp.received[0])
    for text in (*(message["text"] for message in bodies), *(message.as_string() for message in smtp.received)):
        assert not [word for word in SECRETS if word in text]


def get_link(node: RunningNode, message: EmailMessage, purpose: str) -> str:
    (path,) = re.findall(rf"{node.url}(/email/{purpose}/\S+)", get_text(message))
    return str(path)


def list_emails_to_gil(smtp: FakeSmtpServer) -> list[EmailMessage]:
    return [message for message in smtp.received if message["To"] == "gil@example.org"]


async def test_guest_is_emailed_only_between_confirming_and_unsubscribing(
    room_coop: RoomEnvironment, smtp: FakeSmtpServer
) -> None:
    configure(room_coop, "bakery", **mail_settings(smtp))
    room = room_coop.open_room("bakery", "solar")
    token = room_coop.invite("bakery", room, guest="Gil", email="gil@example.org")["access_token"]

    def write_to_gil() -> None:
        room_coop.net.run_operation("bakery", rpc(MarkRoomSeen), room=room, seat=1)
        room_coop.perform("solar", room, "comment", {"text": "Are you there?"})

    for _ in range(5):
        write_to_gil()
    async with running_notifier(room_coop, "bakery") as node:
        await wait_until(lambda: not due_notifications(room_coop, "bakery"))
        (request,) = list_emails_to_gil(smtp)
        assert request["Subject"] == "bakery invites you: Energy"
        assert token not in get_text(request)
        code = get_link(node, request, "unsubscribe").rpartition("/")[2]
        assert (await node.request("POST", f"/email/confirm/{code}")).status == 404, "mail providers see this code"
        assert (await node.request("POST", get_link(node, request, "confirm"))).headers["Location"] == f"/room/{token}"

        write_to_gil()
        await wait_until(lambda: not due_notifications(room_coop, "bakery"))
        _, update = list_emails_to_gil(smtp)
        assert update["Subject"] == "There is a new message in a goal room."
        assert f"{node.url}/room/{token}" in get_text(update)
        path = get_link(node, update, "unsubscribe")
        assert dict(update.raw_items())["List-Unsubscribe"] == f"<{node.url}{path}>", "neither folded nor encoded"
        assert update["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"
        assert "Do you want to stop" in (await node.get(path)).text
        response = await node.request("POST", path, data={"List-Unsubscribe": "One-Click"})
        assert "You have been unsubscribed." in response.text

        write_to_gil()
        await wait_until(lambda: not due_notifications(room_coop, "bakery"))
    assert len(list_emails_to_gil(smtp)) == 2


async def test_stranger_can_block_their_address(room_coop: RoomEnvironment, smtp: FakeSmtpServer) -> None:
    configure(room_coop, "bakery", **mail_settings(smtp))
    fields = {"name": "Mallory", "title": "Buy pills", "invite": ["solar"]}
    room_coop.post.execute("bakery", create_guest_room, email="gil@example.org", **fields)
    async with running_notifier(room_coop, "bakery") as node:
        await wait_until(lambda: not due_notifications(room_coop, "bakery"))
        (request,) = smtp.received
        assert not [word for word in ("Mallory", "pills") if word in request["Subject"] + get_text(request)]
        await node.request("POST", get_link(node, request, "unsubscribe"))
        room_coop.net.clock.tick(minutes=2 * 24 * 60)
        for address in ("GIL+shop@example.org", "rosa@example.org"):
            room_coop.post.execute("bakery", create_guest_room, email=address, **fields)
        await wait_until(lambda: not due_notifications(room_coop, "bakery"))
    assert [message["To"] for message in smtp.received] == ["gil@example.org", "rosa@example.org"]


def test_notifications_resume_after_viewing_and_stop_on_removal(room_coop: RoomEnvironment) -> None:
    configure(room_coop, "bakery", smtp_server="mail.example", email="bea@example.org")
    room = room_coop.open_room("bakery", "solar")
    room_coop.invite("bakery", room, guest="Gil", email="gil@example.org")
    subscription = EmailSubscription(seats.get_subscription_id(bytes.fromhex(room), 1), "")
    room_coop.net["bakery"].context.write(email_consent.confirm_subscription, subscription)
    room_coop.perform("solar", room, "comment", {"text": "One"})
    room_coop.net.run_operation("bakery", rpc(MarkRoomSeen), room=room, seat=1)
    room_coop.perform("solar", room, "comment", {"text": "Two"})
    to_guest = [message.body["event"] for message in due_notifications(room_coop, "bakery") if message.recipient]
    assert to_guest == ["commented", "commented"]
    room_coop.perform("bakery", room, "remove_participant", {"participant": "Gil"})
    room_coop.perform("solar", room, "comment", {"text": "Three"})
    assert [message.body["event"] for message in due_notifications(room_coop, "bakery") if message.recipient] == [
        "commented",
        "commented",
        "removed",
    ]


def test_deleted_room_sends_no_notifications(room_coop: RoomEnvironment) -> None:
    subscribe_to_notifications(room_coop.net, "solar", "https://x")
    room = room_coop.open_room("bakery", "solar")
    assert len(due_notifications(room_coop, "solar", DeliveryChannel.WEBHOOK)) == 1
    room_coop.perform("bakery", room, "close", {"result": "reached", "reason": "done"})
    room_coop.net.run_operation("solar", rpc(RemoveRoom), room=room)
    assert due_notifications(room_coop, "solar", DeliveryChannel.WEBHOOK) == []


@pytest.mark.parametrize("kind", list(RoomNotificationKind))
def test_every_notification_kind_has_a_message(kind: RoomNotificationKind) -> None:
    assert goal_rooms.describe_update(kind).endswith(".")


def test_flood_of_guest_rooms_sends_a_limited_number_of_emails(room_coop: RoomEnvironment) -> None:
    configure(room_coop, "solar", smtp_server="127.0.0.1:1", email="solar@example.org")

    def open_rooms(count: int) -> list[str]:
        for _ in range(count):
            invite = [room_coop.net["solar"].member_id.hex()]
            room_coop.post.execute("bakery", create_guest_room, title="Spam", name="Gil", invite=invite)
        return [email.subject for email in due_notifications(room_coop, "solar")]

    invited = "You have been invited to a goal room."
    limited = "There is a lot of activity in your goal rooms."
    assert open_rooms(13) == [*10 * [invited], limited]
    room_coop.net.clock.tick(minutes=61)
    assert open_rooms(1) == [*10 * [invited], limited, invited]

    context = room_coop.net["solar"].context
    email = DeliveryChannel.EMAIL
    context.database.write(
        lambda tx: tx.table(NotificationTable).add(
            b"order", "seller", "place_order", context.env.now_ms(), frozenset({email})
        )
    )
    assert len(context.database.read(lambda tx: tx.jobs.list_due_destinations(0))) == 2, "a new order does not queue up"
