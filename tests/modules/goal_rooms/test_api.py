"""Goal rooms over the API."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from coopnode.modules.goal_rooms.rpc_schemas import CreateRoom, GetCalendarUrl, PerformRoomAction
from tests.support.calendars import parse_events
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, running_node

GOAL = {"goal": "Halve the energy bill", "metrics": ["Energy [kWh]: 5200 -> 2600 by 2031-12-31"]}
ROOM_REQUEST = {"name": "Gil", "title": "Energy", "goal": GOAL, "invite": ["Solar"]}


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    members = coop.create("Bakery", "Solar")
    async with running_node(members[0]) as node:
        yield node
    coop.close()


async def post_json(node: RunningNode, path: str, body: Any, status: int = 200) -> Any:
    response = await node.request("POST", f"/api/v1/rooms{path}", json=body)
    assert response.status == status, response.text
    return response.json()


async def test_guest_opens_a_room_and_adds_a_task(node: RunningNode) -> None:
    opened = await post_json(node, "", ROOM_REQUEST)
    link = opened["access_token"]
    assert opened["url"] == f"{node.url}/room/{link}"
    assert (opened["role"], [entry["name"] for entry in opened["participants"]]) == ("buyer", ["Gil", "Solar"])
    updated = await post_json(
        node, f"/{link}", {"action": "save_task", "data": {"title": "Look at the oven", "due": "2031-01-02"}}
    )
    assert updated["tasks"][0]["title"] == "Look at the oven"
    detail = await node.json(f"/api/v1/rooms/{link}")
    assert detail["proposals"][0]["metrics"][0]["baseline"] == "5200"
    assert "access_token" not in detail
    calendar = await node.get(f"/room/{link}/plan.ics")
    assert calendar.headers["Cache-Control"] == "no-store"
    assert [entry["SUMMARY"] for entry in parse_events(calendar.text)] == ["Look at the oven"]


async def test_member_calendar_has_a_private_url(node: RunningNode) -> None:
    opened = await node.perform(rpc(CreateRoom), title="Energy")
    task = {"title": "Bake", "due": "2031-01-02"}
    await node.perform(rpc(PerformRoomAction), room=opened["room"], action="save_task", data=task)
    path = (await node.perform(rpc(GetCalendarUrl)))["path"]
    assert "SUMMARY:Bake" in (await node.get(path)).text
    assert (await node.get("/calendar/x.ics")).status == 404


@pytest.mark.parametrize(
    ("path", "body", "status"),
    [
        ("", ROOM_REQUEST | {"name": ""}, 400),
        ("", ROOM_REQUEST | {"invite": ["Nobody"]}, 404),
        ("", ROOM_REQUEST | {"goal": {"goal": "x", "metrics": 5}}, 400),
        ("/none", {"action": "comment", "data": {"text": "x"}}, 404),
        ("/{link}", {"action": "dance"}, 404),
        ("/{link}", {"action": "comment"}, 400),
        ("/{link}", {"action": "comment", "data": {"text": 5}}, 400),
    ],
)
async def test_invalid_request_is_rejected(node: RunningNode, path: str, body: Any, status: int) -> None:
    link = (await post_json(node, "", ROOM_REQUEST))["access_token"] if path else ""
    assert "detail" in await post_json(node, path.replace("{link}", link), body, status)


async def test_guest_rooms_respect_the_hourly_setting(node: RunningNode) -> None:
    context = node.node.context
    context.config = replace(context.config, guest_checkouts_per_hour=1)
    await post_json(node, "", ROOM_REQUEST)
    assert (await post_json(node, "", ROOM_REQUEST, 429))["type"].endswith("too_many_orders")
    context.config = replace(context.config, guest_checkouts_per_hour=0)
    await post_json(node, "", ROOM_REQUEST, 404)


async def test_cross_site_writes_are_rejected(node: RunningNode) -> None:
    link = (await post_json(node, "", ROOM_REQUEST))["access_token"]
    preflight_headers = {"Origin": "https://evil.example", "Access-Control-Request-Method": "POST"}
    for path in ("", f"/{link}"):
        preflight = await node.request("OPTIONS", f"/api/v1/rooms{path}", headers=preflight_headers)
        assert "POST" not in preflight.headers.get("Access-Control-Allow-Methods", "")
    plain = await node.request("POST", f"/api/v1/rooms/{link}", data="{}", headers={"Content-Type": "text/plain"})
    assert plain.status == 415
