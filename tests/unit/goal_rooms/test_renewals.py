"""Tests for renewals and due date reminders in goal rooms."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.goal_rooms import reminders
from coopnode.goal_rooms.export import format_date
from coopnode.goal_rooms.rpc_schemas import ExportRoom, MarkRoomSeen
from coopnode.integrations.rpc_schemas import AddWebhook
from coopnode.integrations.webhooks import add_webhook
from coopnode.node.notifications import orders
from coopnode.storage.tables.notifications import DeliveryChannel
from tests.support.rpc import rpc
from tests.unit.goal_rooms.room_environment import RoomEnvironment

DAY_MS = 24 * 3600 * 1000


def date_in_days(room_env: RoomEnvironment, days: int) -> str:
    """Return the date `notice_days` from now in input format."""
    return format_date(room_env.net["bakery"].context.env.now_ms() + days * DAY_MS)


def advance_days(room_env: RoomEnvironment, days: int) -> None:
    room_env.net.clock.tick(days * 24 * 60)
    room_env.post.run_maintenance()


def create_room_with_renewal(room_env: RoomEnvironment, **fields: Any) -> str:
    """Return a room whose goal is reached and in which solar has recorded an expiring contract."""
    room = room_env.open_room("bakery", "solar")
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "It works"})
    room_env.perform("solar", room, "save_renewal", {"title": "Care of the panels", "assignee": "solar", **fields})
    return room


def get_unseen_notifications(room_env: RoomEnvironment, name: str, room: str) -> list[str]:
    context = room_env.net[name].context
    unseen = context.database.read(lambda tx: tx.notifications.get_unseen("room", [bytes.fromhex(room)]))
    return unseen.get(bytes.fromhex(room), [])


def test_buyer_is_reminded_even_after_the_goal_is_closed(room_env: RoomEnvironment) -> None:
    room = create_room_with_renewal(room_env, expires=date_in_days(room_env, 60), notice_days="20")
    assert room_env.view_room("bakery", room)["pending_actions"] == []
    advance_days(room_env, 38)
    assert "expiring" not in get_unseen_notifications(room_env, "bakery", room)
    advance_days(room_env, 3)
    assert "expiring" in get_unseen_notifications(room_env, "bakery", room)
    assert "expiring" not in get_unseen_notifications(room_env, "solar", room), "only the buyer decides on a renewal"
    view = room_env.view_room("bakery", room)
    assert (view["pending_actions"], view["renewals"][0]["is_decision_due"]) == (["renewal"], True)
    with pytest.raises(InvalidInputError, match="only the buyer"):
        room_env.perform("solar", room, "decide_renewal", {"key": "Care", "decision": "expire"})
    with pytest.raises(InvalidInputError, match="new expiry date after"):
        room_env.perform(
            "bakery", room, "decide_renewal", {"key": "Care", "decision": "renew", "expires": date_in_days(room_env, 1)}
        )
    room_env.perform(
        "bakery", room, "decide_renewal", {"key": "Care", "decision": "renew", "expires": date_in_days(room_env, 100)}
    )
    view = room_env.view_room("solar", room)
    assert (view["pending_actions"], view["renewals"][0]["decision"]) == ([], None)
    assert format_date(view["renewals"][0]["expires_ms"]) == date_in_days(room_env, 100)
    room_env.net.run_operation("bakery", rpc(MarkRoomSeen), room=room)
    advance_days(room_env, 81)
    assert "expiring" in get_unseen_notifications(room_env, "bakery", room), (
        "the buyer is reminded again before the new expiry date"
    )


def test_renewal_can_become_the_next_goal(room_env: RoomEnvironment) -> None:
    room = create_room_with_renewal(room_env, expires=date_in_days(room_env, 10))
    assert room_env.view_room("bakery", room)["pending_actions"] == ["renewal"], (
        "the reminder starts 30 days before expiry"
    )
    room_env.perform(
        "bakery", room, "decide_renewal", {"key": "Care", "decision": "next_goal", "reason": "We want more of it"}
    )
    view = room_env.view_room("solar", room)
    assert (view["title"], view["status"], view["renewals"][0]["decision"]) == (
        "Care of the panels",
        "open",
        "next_goal",
    )
    room_env.perform("solar", room, "save_renewal", {"title": "Warranty", "expires": date_in_days(room_env, 5)})
    room_env.perform("bakery", room, "decide_renewal", {"key": "Warranty", "decision": "next_goal"})
    assert room_env.view_room("solar", room)["title"] == "Care of the panels", "an open goal is not replaced"


def test_declined_renewal_is_raised_again_only_if_its_date_changes(room_env: RoomEnvironment) -> None:
    room = create_room_with_renewal(room_env, expires=date_in_days(room_env, 10))
    room_env.perform("bakery", room, "decide_renewal", {"key": "Care", "decision": "expire", "reason": "Too dear"})
    assert room_env.view_room("bakery", room)["renewals"][0]["decision"] == "expire"
    assert "Too dear" in room_env.net.run_operation("bakery", rpc(ExportRoom), room=room)["markdown"]
    room_env.perform("solar", room, "save_renewal", {"key": "Care", "expires": date_in_days(room_env, 12)})
    assert room_env.view_room("bakery", room)["pending_actions"] == ["renewal"]


def test_invalid_renewal_input_is_rejected(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery")
    for fields, message in (
        ({}, "Enter what expires"),
        ({"title": "License"}, "Enter the expiry date"),
        ({"title": "License", "expires": "2028-01-01", "notice_days": "400"}, "whole number of days up to 366"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            room_env.perform("bakery", room, "save_renewal", fields)
    room_env.perform("bakery", room, "save_renewal", {"title": "License", "expires": "2028-01-01"})
    with pytest.raises(InvalidInputError, match="'renew', 'next_goal' or 'expire'"):
        room_env.perform("bakery", room, "decide_renewal", {"key": "License", "decision": "perhaps"})
    room_env.write_changes(
        "bakery", room, {"type": "upsert", "kind": "renewal", "key": bytes(8), "set": {"title": "Warranty"}}
    )
    assert not room_env.view_room("bakery", room)["renewals"][1]["is_decision_due"]
    with pytest.raises(InvalidInputError, match="Set the expiry date first"):
        room_env.perform("bakery", room, "decide_renewal", {"key": "Warranty", "decision": "expire"})


def test_calendar_reminder_uses_the_notice_period(room_env: RoomEnvironment) -> None:
    room = create_room_with_renewal(room_env, expires=date_in_days(room_env, 60), notice_days="20")
    for name, reminds in (("bakery", True), ("solar", False)):
        text = room_env.render_calendar(name, room)
        assert "SUMMARY:Care of the panels" in text
        assert ("TRIGGER:-P20D" in text) is reminds


def test_assignee_is_reminded_a_day_before_the_due_date(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.perform(
        "bakery",
        room,
        "save_task",
        {"title": "Mount the panels", "assignee": "solar", "due": date_in_days(room_env, 3)},
    )
    context = room_env.net["solar"].context
    context.write(add_webhook, context, AddWebhook("chat", "http://127.0.0.1:9/", ["notification"]))
    advance_days(room_env, 1)
    assert "due" not in get_unseen_notifications(room_env, "solar", room)
    advance_days(room_env, 1)
    room_env.perform("bakery", room, "comment", {"text": "Tomorrow!"})
    advance_days(room_env, 1)
    assert get_unseen_notifications(room_env, "solar", room).count("due") == 1
    notifications = context.database.read(
        orders.get_due_notifications, context, "http://solar", DeliveryChannel.WEBHOOK
    )
    assert any("due within a day" in notification.body["text"] for notification in notifications)


def test_no_reminders_after_leaving(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.perform(
        "bakery",
        room,
        "save_task",
        {"title": "Mount the panels", "assignee": "solar", "due": date_in_days(room_env, 3)},
    )
    room_env.perform("solar", room, "leave")
    due_rooms = room_env.net["solar"].context.database.read(lambda tx: tx.goal_rooms.list_due_reminders(2**53))
    assert due_rooms == []
    assert list(reminders.iter_reminders(load_room(room_env, room), room_env.net["solar"].member_id + b"\0")) == []


def load_room(room_env: RoomEnvironment, room: str) -> Any:
    from coopnode.goal_rooms import service as room_service

    loaded_room, _ = room_env.net["bakery"].context.database.read(room_service.load_room, bytes.fromhex(room))
    assert loaded_room is not None
    return loaded_room.room
