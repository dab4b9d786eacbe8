"""Tests for `coopnode room` over the life cycle of a goal room."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.modules.goal_rooms.operations import ROOM_ACTIONS
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment
from tests.support.cli_runner import NodeCli

GUIDE_PATH = Path(__file__).parents[3] / "docs" / "buyers" / "goal-rooms.md"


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


def run_ok(member: NodeCli, *args: str) -> str:
    result = member.invoke(*args)
    assert result.exit_code == 0, result.stderr
    return result.stdout


def test_room_with_a_shorter_title_does_not_capture_a_prefix(room_env: RoomEnvironment) -> None:
    solar = open_offline_cli(room_env, "solar")
    for title in ("Solar roof", "Solar"):
        run_ok(solar, "room", "add", title, "--prospect", "Gil", "--goal", "Grow")
    assert "Several rooms" in solar.invoke("room", "comment", "solar", "Secret").stderr


def test_room_is_dated_in_the_shops_time_zone(room_env: RoomEnvironment) -> None:
    solar = open_offline_cli(room_env, "solar")
    run_ok(solar, "room", "add", "Roof", "--prospect", "Gil", "--goal", "Grow")
    days = set()
    for zone in ("Pacific/Kiritimati", "Pacific/Pago_Pago"):  # 25 hours apart, and so never on the same day
        run_ok(solar, "config", "set", "time_zone", zone)
        days.update(re.findall(r"opened on (\S+)", run_ok(solar, "room", "show", "Roof")))
    assert len(days) == 2


def test_seller_runs_a_room_on_the_command_line(room_env: RoomEnvironment, tmp_path: Path) -> None:
    room_env.add_product("solar", "crm", 1_190_000)
    solar = open_offline_cli(room_env, "solar")

    def run(command: str, *args: str) -> str:
        return run_ok(solar, "room", *command.split(), "growth", *args)

    created = run_ok(
        solar,
        "room",
        "add",
        "Growth",
        "--prospect",
        "Gil",
        "--template",
        "sales",
        "--goal",
        "Grow",
        "--metric",
        "Revenue [USD]: 900k -> 2M",
    )
    assert re.search(r"/room/[\w-]{28}", created)
    assert re.search(r"Revenue +USD +900000 +2000000", run("show"))
    assert re.search(
        r"Customer success +expert +solar", run("invite", "--guest", "Customer success", "--role", "expert")
    )
    assert "Revenue: does not reach the goal of 2000000." in run(
        "scenario add", "Shop", "--row", "Revenue = 1M | 1,2M | 1.5M"
    )
    assert "Revenue: reaches the goal" in run("scenario set", "shop", "--row", "revenue = 3M")
    assert "Total  9000.00 EUR" in run("offer add", "crm: 9000 EUR")
    assert re.search(r"Send an offer +done", run("show"))
    run("task add", "Send samples", "--assignee", "solar")
    assert re.search(r"Send samples +solar +done", run("task set", "send", "--status", "done"))
    assert "commitment, accepted" in run("commitment add", "Live in May", "--assignee", "solar")
    (tmp_path / "notes.txt").write_text("Two ovens")
    run("file add", str(tmp_path / "notes.txt"))
    run("file get", "notes", str(tmp_path / "copy.txt"))
    assert (tmp_path / "copy.txt").read_text() == "Two ovens"
    for args, message in (
        (("hand-over", "growth", "Customer"), "Agree on the goal"),
        (("task", "add", "growth", "Late", "--due", "2020-01-01"), "is in the past"),
        (("close", "growth", "reached", "Done"), "only the buyer"),
    ):
        assert message in solar.run_failing("room", *args)
    assert solar.invoke("room", "task", "set", "growth", "", "--title", "New").exit_code == 2
    assert re.search(r"Customer success +left", run("participant remove", "Customer"))
    assert "Gil" in run_ok(solar, "room", "guest", "list")
    assert "/room/" in run("guest reset-link", "Gil")
    assert len(solar.run_json("room", "show", "growth")["tasks"]) == 1


def test_buyer_runs_a_room_on_the_command_line(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("solar", room, "agree")
    room_env.perform("solar", room, "save_scenario", {"name": "Panels", "table": "Energy = 3k | 4k | 5k"})
    room_env.perform("solar", room, "comment", {"text": "Hello\nall"})
    room_env.invite("solar", room, member="solange")
    room_env.perform("solar", room, "hand_over", {"participant": "solange"})
    offer = room_env.perform("solar", room, "add_offer", {"lines": "Advice: 100 EUR"})["key"]
    bakery = open_offline_cli(room_env, "bakery")

    def run(command: str, *args: str) -> str:
        return run_ok(bakery, "room", *command.split(), "energy", *args)

    assert "1 room." in run_ok(bakery, "room", "list")
    assert "Energy: does not reach the goal of 2600." in run("scenario choose", "panels")
    for other_terms in ([], [""], ["Invoice, due in 60 days"]):
        with pytest.raises(AssertionError, match=r"TERMS|terms have changed"):
            run("offer accept", offer[:8], "100 EUR", *other_terms)
    terms = run("show").partition("Payment terms: ")[2].splitlines()[0]
    assert ": requested." in run("offer accept", offer[:8], "100 EUR", terms)
    assert "Energy is now -18: target reached." in run("reading add", "-18")
    assert "Budget: 15000.00 EUR" in run("propose", "--budget", "15k EUR")
    assert bakery.run_json("room", "show", "energy")["proposals"][0]["problem"] == GOAL["problem"]
    run("close", "not-reached", "No sun")
    for text in ("not reached: No sun", "Hand-over from solar to solange (not acknowledged)", "Hello\n      all"):
        assert text in run("show")
    assert "deleted" in run("remove")


def test_guide_documents_every_action() -> None:
    documented = re.findall(r"^\| `(\w+)` \|.*\|(.*)\|$", GUIDE_PATH.read_text("utf-8"), re.MULTILINE)
    assert {name: set(re.findall(r"`(\w+)`", fields)) for name, fields in documented} == {
        name: set(action.fields) for name, action in ROOM_ACTIONS.items()
    }


def test_order_from_an_offer_adds_up_and_a_user_takes_over(room_env: RoomEnvironment) -> None:
    room_env.add_product("solar", "crm", 1_190_000)
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.perform("solar", room, "agree")
    offer = room_env.perform("solar", room, "add_offer", {"lines": ["crm: 9000 EUR", "Training: 2 x 1.5k EUR + 19%"]})
    room_env.perform("bakery", room, "accept_offer", {"key": offer["key"], "total": "12570 EUR"})
    number = room_env.view_room("bakery", room)["offers"][0]["order_number"]
    solar = open_offline_cli(room_env, "solar")
    text = run_ok(solar, "order", "show", number)
    assert "Tax on net prices: 570.00 EUR\nTotal 12570.00 EUR" in text
    assert "due in 14 days" in text
    run_ok(solar, "user", "add", "ben", "--role", "manager")
    run_ok(solar, "room", "hand-over", room, "ben")
    assert "to ben (acknowledged)" in run_ok(solar, "room", "acknowledge", room, "--as", "ben")
    assert "due in 30 days" in run_ok(solar, "room", "offer", "add", room, "Care: 5 EUR", "--days", "30", "--as", "ben")
