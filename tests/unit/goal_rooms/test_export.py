"""Check that room exports are complete and that user text cannot inject markup."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from markdown_it import MarkdownIt

from coopnode.common.errors import InvalidInputError
from coopnode.goal_rooms.rpc_schemas import ExportRoom
from tests.support.rpc import rpc
from tests.unit.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment

MARKUP_INJECTION = (
    "x\n# Heading\n\n## History\n===\n- item\n1. one\n```\ncode\n> quote\n| a | b |\n|---|---|\n<script>x</script>"
    "\n[link](http://evil.example) ![x](y) &lt; *b* `c` ~~d~~"
)


@pytest.fixture
def room_env(tmp_path: Path) -> Iterator[RoomEnvironment]:
    environment = create_environment(tmp_path, "bakery", "solar")
    yield environment
    environment.net.close()


def export_room(room_env: RoomEnvironment, room: str, name: str = "bakery", **options: Any) -> Any:
    return room_env.net.run_operation(name, rpc(ExportRoom), room=room, **options)


def test_export_contains_all_room_content(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("solar", room, "agree")
    room_env.perform(
        "solar", room, "save_scenario", {"name": "Panels", "table": "panels = 20 | 25 | 30\nyield = panels * 90"}
    )
    room_env.perform("bakery", room, "choose_scenario", {"key": "Panels", "reason": "pays back soonest"})
    room_env.perform(
        "solar",
        room,
        "save_task",
        {"title": "Mount", "assignee": "solar", "due": "2027-03-20", "supplies": "20 screws"},
    )
    room_env.perform("solar", room, "save_task", {"key": "Mount", "status": "done", "evidence": "photo 7"})
    room_env.perform("solar", room, "save_commitment", {"text": "Ready by Easter", "assignee": "solar"})
    room_env.perform("solar", room, "add_offer", {"text": "All panels", "price": "9000 EUR", "skus": "panel"})
    room_env.perform("bakery", room, "save_issue", {"text": "One is dark", "assignee": "solar"})
    room_env.perform("bakery", room, "add_reading", {"value": "4100", "date": "2027-02-28", "text": "cold"})
    room_env.perform("solar", room, "log_hours", {"hours": "1.5", "text": "on the roof"})
    room_env.perform("bakery", room, "comment", {"text": "Thank you\nall"})
    room_env.perform("bakery", room, "close", {"result": "partly", "reason": "winter was long"})
    text = export_room(room_env, room)["markdown"]
    for expected in (
        *("Halve the energy bill", "12000.00 EUR", "Signed by: solar", "| 2250 |", "pays back soonest", "20 screws"),
        *("Status: done", "photo 7", "Ready by Easter", "9000 EUR", "One is dark", "| 4100 |", "| 1.50 |", "  > all"),
        *("winter was long", "partly reached"),
    ):
        assert expected in text, expected
    assert [line for line in text.split("\n") if line.startswith("## ")] == [
        *("## Outcome", "## Goal and metrics", "## Scenarios", "## Plan", "## Commitments", "## Offers"),
        *("## Issues", "## Support hours", "## Participants", "## Chat", "## History"),
    ]


def test_history_includes_overwritten_and_rejected_changes(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.perform("bakery", room, "save_task", {"title": "Bake", "due": "2027-03-20"})
    room_env.perform("solar", room, "save_task", {"key": "Bake", "title": "Rest", "due": "2027-03-21"})
    history = export_room(room_env, room, format="json")["history"]
    assert history[-1]["old_values"]["title"] == "Bake"
    assert json.loads(json.dumps(history)) == history
    room_env.perform("solar", room, "save_task", {"title": "Eat"})
    room_env.net.offline.add("solar")
    room_env.perform("bakery", room, "save_task", {"key": "Eat", "depends_on": "Rest"})
    room_env.perform("solar", room, "save_task", {"key": "Rest", "depends_on": "Eat"})
    room_env.net.offline.clear()
    for name in ("bakery", "solar"):
        room_env.post.retry_now(name)
    room_env.post.deliver_all()
    text = export_room(room_env, room)["markdown"]
    assert "Rejected: these tasks would depend on each other" in text
    assert "title: Bake → Rest" in text
    assert "due: 2027-03-20 → 2027-03-21" in text


def test_user_text_cannot_inject_markup(room_env: RoomEnvironment) -> None:
    room = room_env.open_room(
        "bakery",
        "solar",
        goal={"goal": MARKUP_INJECTION, "problem": MARKUP_INJECTION, "metrics": [{"name": "a|b", "target": "1"}]},
    )
    room_env.perform("solar", room, "comment", {"text": MARKUP_INJECTION})
    room_env.perform(
        "solar",
        room,
        "save_task",
        {"title": MARKUP_INJECTION.replace("\n", " "), "text": MARKUP_INJECTION, "supplies": MARKUP_INJECTION},
    )
    room_env.perform(
        "solar",
        room,
        "save_scenario",
        {"name": "`a` | b", "text": MARKUP_INJECTION, "table": "x`| y = 1\n<b> = 2 | 3 | 4"},
    )
    room_env.perform("solar", room, "save_issue", {"text": MARKUP_INJECTION})
    tokens = MarkdownIt("gfm-like", {"linkify": False}).parse(export_room(room_env, room)["markdown"])
    headings = [tokens[index + 1].content for index, token in enumerate(tokens) if token.type == "heading_open"]
    assert headings == [
        *("Energy", "Proposal awaiting approval", "Scenarios", r"\`a\` \| b", "Plan", "Issues"),
        *("Participants", "Chat", "History"),
    ]
    inner = {child.type for token in tokens for child in token.children or ()}
    assert inner <= {"text", "text_special", "softbreak", "strong_open", "strong_close"}
    assert not {"html_block", "fence", "code_block", "hr", "ordered_list_open"} & {token.type for token in tokens}


def test_unknown_format_is_rejected(room_env: RoomEnvironment) -> None:
    with pytest.raises(InvalidInputError, match="markdown, json"):
        export_room(room_env, room_env.open_room("bakery"), format="pdf")


def test_export_keeps_earlier_goals(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("solar", room, "agree")
    room_env.perform("bakery", room, "add_reading", {"value": "2500 kWh a month", "text": "with the new oven"})
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "It is"})
    room_env.perform("bakery", room, "next_goal", {"title": "Less waste"})
    text = room_env.net.run_operation("solar", rpc(ExportRoom), room=room)["markdown"]
    assert "> Halve the energy bill" in text
    assert "| Energy | 2027-01-15 | 2500 | bakery | with the new oven |" in text
    assert "budget: 12000.00 EUR" in text, "amounts are formatted, not given in minor units"


def test_guest_export_omits_chat_from_before_joining(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.perform("bakery", room, "comment", {"text": "our secret price"})
    room_env.invite("bakery", room, guest="Gil", hide_chat_history=True)
    room_env.perform("bakery", room, "comment", {"text": "welcome"})
    text = export_room(room_env, room, seat=1)["markdown"]
    assert "welcome" in text
    assert "secret" not in text
    assert "messages from before you joined" in text
    assert "secret" in export_room(room_env, room)["markdown"]
