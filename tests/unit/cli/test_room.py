"""Tests for `coopnode room` over the life cycle of a goal room."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.cli.commands.room_output import format_day, format_progress, get_unique_prefix_length
from coopnode.goal_rooms.action_registry import ROOM_ACTIONS
from coopnode.goal_rooms.schemas import TrackedMetricSchema
from tests.unit.cli.runner import NodeCli
from tests.unit.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment

GUIDE_PATH = Path(__file__).parents[3] / "docs" / "buyers" / "goal-rooms.md"
MEASURE = "Energy [kWh]: 5200 -> 2600 by 2027-12-31 (meter)"


@pytest.fixture
def room_env(tmp_path: Path) -> Iterator[RoomEnvironment]:
    room_env = create_environment(tmp_path, "bakery", "solar", "solange")
    yield room_env
    room_env.net.close()


def open_offline_cli(room_env: RoomEnvironment, name: str) -> NodeCli:
    """Stop a member's node and return a CLI runner for its data directory."""
    room_env.net.stop(name)
    member = NodeCli(room_env.net.path / name)
    member.home = room_env.net.path / name
    return member


@pytest.fixture
def sole_member(tmp_path: Path) -> NodeCli:
    """Return a member who is the only participant of a room with an agreed goal."""
    member = NodeCli(tmp_path).init_node()
    args = ("--goal", "Halve it", "--metric", MEASURE, "--budget", "12000 EUR", "--problem", "The oven")
    assert "created: Energy\nInvite participants" in member.invoke("room", "add", "Energy", *args).stdout
    return member


def extract_key(output: str) -> str:
    """Return the item key from a command's output."""
    match = re.search(r" ([0-9a-f]{4,16}):", output)
    assert match, output
    return match[1]


def test_buyer_uses_every_room_command(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("solar", room, "agree")
    room_env.perform("solar", room, "comment", {"text": "Hello\nall"})
    bakery = open_offline_cli(room_env, "bakery")
    assert "1 room." in bakery.invoke("room", "list").stdout
    assert bakery.run_json("room", "list")["rooms"][0]["unread"] == ["approved", "commented"]

    def run_room_command(command: str, *args: str) -> str:
        result = bakery.invoke("room", *command.split(), "energy", *args)
        assert result.exit_code == 0, result.stderr
        return result.stdout

    output = run_room_command("scenario add", "Panels", "--row", "panels = 20 | 25 | 30", "--row", "a = panels*2")
    assert re.search(r"panels +20 +25 +30\na +40 +50 +60 +panels\*2", output), "rows keep their order"
    assert "Chosen. Scenario" in run_room_command("scenario choose", "panels", "--reason", "cheap")
    task = extract_key(run_room_command("task add", "Repair the roof", "--assignee", "bakery", "--due", "2027-01-20"))
    assert "Task " in run_room_command(
        "task add", "Mount", "--depends-on", task, "--milestone", "--supplies", "25 panels", "--supplies", "cable"
    )
    output = run_room_command("commitment add", "Ready before Easter", "--assignee", "solar", "--due", "2027-03-20")
    assert "Ready before Easter, solar, until 2027-03-20" in output
    assert "25 % of the way to 2600" in run_room_command("reading add", "4550")
    assert "Hours " in run_room_command("hours add", "1,5", "--assignee", "solar", "--text", "Meter")
    assert "One is dark" in run_room_command("issue add", "One is dark")
    assert "One is dark" in run_room_command("issue set", "one", "--resolution", "A plug")
    assert "Old oven" in run_room_command("offer add", "Old oven", "--price", "free", "--sku", "A1")
    assert run_room_command("comment", "About the roof", "--item", task) == "Posted in Energy.\n"

    details = bakery.invoke("room", "show", "energy").stdout
    for text in (
        "Halve the energy bill",
        "Signed by bakery, solar.",
        "25 %",
        "Panels (chosen: cheap)",
        "open, waits for Repair the roof, milestone",
        "pending",
        "resolved",
        "1.50",
        f"bakery (about {task}): About the roof",
        "solar: Hello\n      all",
    ):
        assert text in details
    assert bakery.run_json("room", "list")["rooms"][0]["unread"] == [], "viewing the room clears its unread items"
    assert "last 1 of 2" in bakery.invoke("room", "show", "energy", "--messages", "1").stdout

    assert "was removed" in bakery.invoke("room", "item", "remove", "energy", "mount").stdout
    assert "Leave or close the room" in bakery.run_failing("room", "remove", "energy")
    assert "Closed: Energy" in bakery.invoke("room", "close", "energy", "not-reached", "Too dark").stdout
    assert "the buyer has closed this goal" in bakery.run_failing("room", "task", "add", "energy", "One more")
    assert "not reached. Too dark" in bakery.invoke("room", "show", "energy").stdout
    assert bakery.invoke("room", "next", "energy", "Less waste").stdout == "Next goal started: Less waste\n"
    assert "Previous goal: Energy, not reached" in bakery.invoke("room", "show", "less").stdout


def test_seller_responds_to_pending_items(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("bakery", room, "save_commitment", {"text": "Ready", "assignee": "solar"})
    solar = open_offline_cli(room_env, "solar")
    assert "your signature, commitment confirmation" in solar.invoke("room", "list").stdout
    assert "Action needed: approve or decline the goal and metrics" in solar.invoke("room", "show", "energy").stdout
    assert "missing: solar" in solar.invoke("room", "show", "energy").stdout
    assert "Enter a reason for declining" in solar.run_failing("room", "commitment", "decline", "energy", "ready")
    assert (
        "Commitment declined"
        in solar.invoke("room", "commitment", "decline", "energy", "ready", "--reason", "Ill").stdout
    )
    assert "declined: Ill" in solar.invoke("room", "show", "energy").stdout
    assert "Proposal declined" in solar.invoke("room", "decline", "energy", "Too late in the year").stdout
    assert (
        "Still waiting for: bakery"
        in solar.invoke("room", "propose", "energy", "Halve it", "--budget", "9000 EUR").stdout
    )
    assert "already been proposed" in solar.run_failing("room", "propose", "energy")
    assert "only the buyer can invite" in solar.run_failing("room", "invite", "energy", "solange")
    assert "You have left Energy" in solar.invoke("room", "leave", "energy", "--reason", "Ill").stdout
    assert "no longer in this room" in solar.run_failing("room", "comment", "energy", "One more word")
    assert "You are no longer in this room" in solar.invoke("room", "show", "energy").stdout
    assert solar.invoke("room", "remove", "energy").exit_code == 0
    assert "0 rooms." in solar.invoke("room", "list").stdout


def test_buyer_adds_and_removes_participants(room_env: RoomEnvironment) -> None:
    room_env.open_room("bakery")
    bakery = open_offline_cli(room_env, "bakery")
    assert "sol" in bakery.run_failing("room", "invite", "energy", "sol")
    args = ("solange", "--role", "expert", "--hide-chat-history")
    assert bakery.invoke("room", "invite", "energy", *args).stdout == "Participants in Energy: bakery, solange.\n"
    assert "Specify either" in bakery.run_failing("room", "invite", "energy")
    result = bakery.invoke("room", "invite", "energy", "--guest", "Solveig Lind", "--role", "partner")
    first = result.stdout.splitlines()[-1]
    assert "/room/" in first
    assert "public_url" in result.stderr
    assert bakery.run_json("room", "guest", "reset-link", "energy", "Solveig Lind")["access_token"] not in first
    assert "/room/" in bakery.invoke("room", "guest", "reset-link", "energy", "Solveig Lind").stdout
    assert "No guest 'solange'" in bakery.run_failing("room", "guest", "reset-link", "energy", "solange")
    assert "Several participants" in bakery.run_failing("room", "task", "add", "energy", "Measure", "--assignee", "sol")
    assert "guest of bakery" in bakery.invoke("room", "show", "energy").stdout
    assert (
        bakery.invoke("room", "participant", "remove", "energy", "solv").stdout
        == "Participants in Energy: bakery, solange.\n"
    )
    assert "No participant is named 'solv'" in bakery.run_failing("room", "participant", "remove", "energy", "solv")
    assert "The buyer cannot leave" in bakery.run_failing("room", "leave", "energy")


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (("comment", "energy", " "), "Enter a message"),
        (("comment", "nowhere", "Hello"), "Room 'nowhere' not found"),
        (("add", " "), "Enter a short title"),
        (("add", "More", "--invite", "nobody"), "nobody"),
        (("add", "More", "--budget", "12 EUR"), "Enter a goal"),
        (("propose", "energy"), "already been agreed"),
        (("propose", "energy", "--budget", "12"), "with its currency"),
        (("propose", "energy", "--budget", "-12 EUR"), "is negative"),
        (("propose", "energy", "--metric", "less"), "Enter a metric in this form"),
        (("propose", "energy", "--metric", "A: 1 -> 2 by 2027-13-01"), "Enter the date in the form"),
        (("agree", "energy"), "No proposal is waiting"),
        (("decline", "energy", "No"), "No proposal is waiting"),
        (("task", "add", "energy", ""), "Enter a title for the task"),
        (("task", "add", "energy", "Roof", "--assignee", "nobody"), "No participant is named 'nobody'"),
        (("task", "add", "energy", "Roof", "--due", "soon"), "Enter the date in the form"),
        (("task", "add", "energy", "Roof", "--due", "1900-01-01"), "too far in the past"),
        (("task", "set", "energy", "ffff"), "There is no task 'ffff'"),
        (("reading", "add", "energy", "much"), "is not a number"),
        (("reading", "add", "energy", "12", "--metric", "water"), "Choose a metric: Energy"),
        (("hours", "add", "energy", "0"), "number of hours"),
        (("hours", "add", "energy", "1000"), "number of hours"),
        (("scenario", "add", "energy", "", "--row", "a = 1"), "Enter a name for the scenario"),
        (("scenario", "add", "energy", "A", "--row", "a"), "is not a valid row"),
        (("scenario", "add", "energy", "A", "--row", "a = 1", "--row", "a = 2"), "appears twice in the table"),
        (("scenario", "choose", "energy", "A"), "There is no scenario 'A'"),
        (("item", "remove", "energy", "x"), "There is no item 'x'"),
        (("close", "energy", "reached", ""), "Briefly explain the outcome"),
        (("next", "energy", "More"), "the current goal is still open"),
    ],
)
def test_invalid_room_commands_fail_without_changes(sole_member: NodeCli, args: tuple[str, ...], message: str) -> None:
    before = sole_member.run_json("room", "show", "energy")
    assert message in sole_member.run_failing("room", *args)
    assert sole_member.run_json("room", "show", "energy") == before
    assert len(sole_member.run_json("room", "list")["rooms"]) == 1


def test_scenario_reports_evaluation_and_input_errors(sole_member: NodeCli) -> None:
    table = sole_member.write_file("cost = 8000\nsaved = 0\nyears = cost / saved\n", "table.txt")
    output = sole_member.invoke("room", "scenario", "add", "energy", "Panels", "--table", table).stdout
    assert "Division by zero." in output
    assert sole_member.invoke("room", "scenario", "set", "energy", "panels", "--row", "saved = 800").exit_code == 0
    rows = sole_member.run_json("room", "show", "energy")["scenarios"][0]["rows"]
    assert [(entry["name"], entry["likely"]) for entry in rows] == [("cost", "8000"), ("saved", "800"), ("years", "10")]
    assert "Nothing has changed" in sole_member.run_failing(
        "room", "scenario", "set", "energy", "panels", "--row", "saved = 800"
    )
    assert sole_member.invoke("room", "scenario", "set", "energy", "panels", "--row", "years =").exit_code == 0
    args = ("scenario", "add", "energy", "Heat", "--table", "-")
    assert sole_member.invoke("room", *args, stdin="cost = 1 / 0").exit_code == 0
    assert re.search(r"cost +8000 +\?\nsaved +800\n", sole_member.invoke("room", "show", "energy").stdout)
    (sole_member.work_dir / "image").write_bytes(b"\xff\xfe\x00\x01")
    assert "is not UTF-8 text" in sole_member.run_failing(
        "room", "scenario", "add", "energy", "B", "--table", str(sole_member.work_dir / "image")
    )
    rows = sole_member.write_file("\n".join(f"r{number} = 1" for number in range(61)))
    assert "at most 60 rows" in sole_member.run_failing("room", "scenario", "add", "energy", "B", "--table", rows)
    assert "too large" in sole_member.run_failing(
        "room", "scenario", "add", "energy", "B", "--table", sole_member.write_file("a" * 100_001)
    )


def test_set_with_an_empty_key_adds_nothing(sole_member: NodeCli) -> None:
    assert sole_member.invoke("room", "task", "set", "energy", "", "--title", "Roof").exit_code == 2
    assert sole_member.run_json("room", "show", "energy")["tasks"] == []


def test_exact_title_wins_over_prefix_match(sole_member: NodeCli) -> None:
    assert sole_member.invoke("room", "add", "Energy for all").exit_code == 0
    assert sole_member.run_json("room", "show", "energy")["title"] == "Energy"
    assert "Several rooms begin with 'ener'" in sole_member.run_failing("room", "show", "ener")


def test_proposal_keeps_omitted_fields(sole_member: NodeCli) -> None:
    assert (
        "Everyone has signed"
        in sole_member.invoke("room", "propose", "energy", "--problem", "", "--reason", "Solved").stdout
    )
    terms = sole_member.run_json("room", "show", "energy")["terms"]
    assert (terms["goal"], terms["problem"], terms["budget"]["text"]) == ("Halve it", "", "12000.00 EUR")
    assert [entry["name"] for entry in terms["metrics"]] == ["Energy"]


def test_next_goal_discards_earlier_proposals(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("bakery", room, "close", {"result": "not reached", "reason": "Nobody answers"})
    room_env.perform("bakery", room, "next_goal", {"title": "Less waste"})
    assert room_env.view_room("solar", room)["proposals"] == []
    room_env.perform("bakery", room, "propose", {"goal": "Half the waste"})
    assert [entry["goal"] for entry in room_env.view_room("solar", room)["proposals"]] == ["Half the waste"]
    assert room_env.view_room("solar", room)["proposals"][0]["problem"] == ""


def test_reading_can_be_negative(sole_member: NodeCli) -> None:
    assert "Energy: -18 kWh" in sole_member.invoke("room", "reading", "add", "energy", "-18").stdout
    assert sole_member.run_json("room", "show", "energy")["metrics"][0]["current"] == "-18"


def test_conflicting_edits_are_shown(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    key = room_env.perform("bakery", room, "save_task", {"title": "Roof", "due": "2027-01-20"})["key"]
    room_env.net.offline.add("solar")
    room_env.perform("bakery", room, "save_task", {"key": key, "due": "2027-01-25"})
    room_env.net.offline.clear()
    room_env.net.offline.add("bakery")
    room_env.perform("solar", room, "save_task", {"key": key, "due": "2027-01-28"})
    room_env.net.offline.clear()
    room_env.net.clock.tick(60)
    room_env.post.deliver_all()
    details = open_offline_cli(room_env, "bakery").invoke("room", "show", "energy").stdout
    assert "== Conflicting edits" in details
    assert re.search(r"\(Roof\): (bakery|solar) wrote '2027-01-2[58]' for 'due'", details)


def test_keys_use_shortest_unique_prefix() -> None:
    assert get_unique_prefix_length([]) == 4
    assert get_unique_prefix_length(["aaaa11", "aaaa12", "bbbb11"]) == 6


def test_progress_and_date_formatting_handle_edge_cases() -> None:
    def make_metric(baseline: str, target: str, current: str) -> TrackedMetricSchema:
        return TrackedMetricSchema(
            name="", unit="", baseline=baseline, target=target, due_ms=None, method="", readings=(), current=current
        )

    assert format_progress(make_metric("5", "5", "7")) == ""
    assert format_progress(make_metric("10", "0", "12")) == "-20 %"
    assert format_day(2**53) == "out of range"


def test_guide_documents_every_action() -> None:
    table = GUIDE_PATH.read_text("utf-8").partition("## Room actions")[2]
    assert set(ROOM_ACTIONS) <= set(re.findall(r"^\| `(\w+)` \|", table, re.M))
