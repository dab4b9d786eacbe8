"""Tests for goal room due dates in per-room and per-member calendars."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import NotFoundError
from coopnode.modules.goal_rooms import calendar
from coopnode.modules.goal_rooms.rpc_schemas import GetCalendarUrl
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment
from tests.support.calendars import parse_events
from tests.support.rpc import rpc
from tests.support.voting import open_poll

pytestmark = pytest.mark.quick


@pytest.fixture
def room_env(tmp_path: Path) -> Iterator[RoomEnvironment]:
    environment = create_environment(tmp_path, "bakery", "solar")
    yield environment
    environment.net.close()


def get_room_events(room_env: RoomEnvironment, room: str, name: str = "solar") -> list[dict[str, str]]:
    return parse_events(room_env.render_calendar(name, room))


def get_member_calendar(room_env: RoomEnvironment, token: str, name: str = "solar") -> str:
    context = room_env.net[name].context
    return context.database.read(calendar.render_member_calendar, context, token)


def get_calendar_token(room_env: RoomEnvironment, **options: Any) -> str:
    result = room_env.net.run_operation("solar", rpc(GetCalendarUrl), **options)
    assert result["url"].endswith(result["path"])
    return str(result["path"]).removeprefix("/calendar/").removesuffix(".ics")


def test_due_dates_become_events_with_reminders_for_the_assignee(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("solar", room, "agree")
    room_env.perform("solar", room, "save_task", {"title": "Mount, and test", "assignee": "solar", "due": "2027-02-01"})
    room_env.perform("solar", room, "save_task", {"title": "Done", "due": "2027-02-01", "status": "done"})
    room_env.perform(
        "bakery", room, "save_commitment", {"text": "Tea\nfor all", "assignee": "bakery", "due": "2027-02-02"}
    )
    events = get_room_events(room_env, room)
    assert [(event["SUMMARY"], event["DTSTART;VALUE=DATE"], "TRIGGER" in event) for event in events] == [
        ("Mount\\, and test", "20270201", True),
        ("Tea", "20270202", False),
        ("Energy: 2600 kWh a month", "20271231", False),
    ]
    assert events[0]["DESCRIPTION"] == "Energy"
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "done"})
    assert get_room_events(room_env, room) == []


def test_out_of_range_date_is_omitted(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    fields = {"title": "Late", "due_ms": 2**53}
    room_env.write_changes("bakery", room, {"type": "upsert", "kind": "task", "key": bytes(8), "set": fields})
    assert get_room_events(room_env, room) == []


def test_member_calendar_covers_polls_and_rooms_and_token_rotates(room_env: RoomEnvironment) -> None:
    for title in ("One", "Two"):
        room = room_env.open_room("bakery", "solar")
        room_env.perform("bakery", room, "save_task", {"title": title, "due": "2027-02-01"})
    open_poll(room_env.net, "bakery", title="Van")
    token = get_calendar_token(room_env)
    assert get_calendar_token(room_env) == token
    events = {event["SUMMARY"] for event in parse_events(get_member_calendar(room_env, token))}
    assert {"One", "Two"} < events
    assert any("Van" in event for event in events)
    assert get_calendar_token(room_env, reset=True) != token
    for invalid_token in (token, "", "-", "é"):
        with pytest.raises(NotFoundError):
            get_member_calendar(room_env, invalid_token)
    with pytest.raises(NotFoundError):
        get_member_calendar(room_env, "-", "bakery")
