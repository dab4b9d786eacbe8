"""What members do in a goal room, from the first word to the buyer's last."""

from __future__ import annotations

import subprocess
import sys
from typing import Any

import pytest

from coopnode.catalog.shelf import Shelf
from coopnode.errors import BadInput
from coopnode.rooms import operations, scenarios, showing
from coopnode.rooms.keeping import Piece
from protocol import letters
from protocol.rooms import entry
from tests.node.rooms.houses import GOAL, House
from tests.node.rooms.test_passing import give, tips


def test_a_goal_is_worked_on_until_the_buyer_says_that_it_is_reached(house: House) -> None:
    room = house.opens("bakery", "solar", "heat", goal=GOAL)
    assert house.sees("solar", room)["waits_for"] == ["sign"]
    assert house.sees("bakery", room)["terms"] is None, "the sellers have not signed"
    house.does("solar", room, "agree")
    house.does("heat", room, "agree")
    shown = house.sees("heat", room)
    assert shown["terms"]["goal"] == "Halve the energy bill"
    assert [one["who"] for one in shown["terms"]["signed"]] == ["bakery", "solar", "heat"]

    house.does("solar", room, "scenario", {"name": "Panels", "table": "panels = 20 | 25 | 30\nyield = panels * 90"})
    assert house.sees("bakery", room)["scenarios"][0]["rows"][1]["likely"] == "2250"
    house.does("bakery", room, "choose", {"key": "Panels", "why": "pays back soonest"})
    house.does("solar", room, "promise", {"text": "Ready before Easter", "who": "heat", "due": "2027-03-20"})
    assert house.sees("heat", room)["waits_for"] == ["promise"]
    house.does("heat", room, "take", {"key": "Ready"})
    house.does("heat", room, "task", {"title": "Mount the panels", "who": "heat", "due": "2027-02-01"})
    house.does("bakery", room, "reading", {"value": "4.100,0", "on": "2027-02-28"})
    house.does("bakery", room, "close", {"result": "partly", "why": "winter was long"})
    for name in ("bakery", "solar", "heat"):
        shown = house.sees(name, room)
        assert shown["closing"]["result"] == "partly"
        assert shown["measures"][0]["now"] == "4100"
        assert shown["promises"][0]["taken"] == "yes"
        assert not shown["refused"]
    assert house.entries("bakery", room) == house.entries("solar", room) == house.entries("heat", room)
    assert house.entries("expert", room) == set()


def test_who_signs_nothing_cannot_stop_a_proposal(house: House) -> None:
    room = house.opens("bakery", "solar", goal=GOAL)
    house.invites("bakery", room, member="expert", role="expert")
    house.does("expert", room, "decline", {"why": "I would do it otherwise"})
    assert house.sees("solar", room)["waits_for"] == ["sign"]
    house.does("solar", room, "agree")
    assert house.sees("bakery", room)["terms"]["goal"] == "Halve the energy bill"


def test_a_seller_who_has_said_no_and_is_gone_stops_nothing(house: House) -> None:
    room = house.opens("bakery", "solar", "heat", goal=GOAL)
    house.does("heat", room, "decline", {"why": "Too early"})
    assert house.sees("solar", room)["waits_for"] == []
    assert house.sees("solar", room)["declined"][0]["declined"] == [{"who": "heat", "why": "Too early"}]
    house.does("bakery", room, "remove", {"who": "heat"})
    assert house.sees("solar", room)["waits_for"] == ["sign"]


def test_nobody_is_called_like_somebody_else(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a member could call itself as the buyer does, and speak for it."""
    named, heat = Shelf.name, house.net["heat"].member_id
    monkeypatch.setattr(Shelf, "name", lambda shelf, one: "Bakery" if one == heat else named(shelf, one))
    room = house.opens("bakery", "solar")
    house.invites("bakery", room, member=heat.hex(), role="seller")
    names = [one["name"] for one in house.sees("solar", room)["people"]]
    assert names == ["bakery", "solar", f"Bakery ({heat.hex()[:6]})"]


def test_a_room_is_not_forgotten_while_its_guests_work_there(house: House) -> None:
    """The buyer is a guest: with the room its node would take it from her."""
    asked: Any = {"name": "Greta", "title": "A new roof", "invite": ["bakery", "solar"], "goal": None}
    shown = house.post.do("bakery", lambda tables, core: operations.open_as_guest(tables, core, **asked))
    room = shown["room"]
    house.does("bakery", room, "leave")
    with pytest.raises(BadInput, match="Greta"):
        house.post.do("bakery", operations.forget, room=room)
    house.does("bakery", room, "close", {"result": "reached", "why": "It is dry"}, seat=1)
    house.post.do("bakery", operations.forget, room=room)
    assert house.entries("bakery", room) == set()


def test_a_guest_without_the_talk_reads_none_that_comes_late(house: House) -> None:
    room = house.opens("bakery", "solar")
    house.net.away.add("solar")
    invited = house.invites("bakery", room, guest="Rosa", role="expert", without_talk=True)
    house.does("solar", room, "say", {"text": "Between us"})
    house.come_round()
    house.does("solar", room, "say", {"text": "Welcome, Rosa"})
    house.does("bakery", room, "say", {"text": "I am Rosa"}, seat=invited["seat"])
    assert [one["text"] for one in house.sees("bakery", room)["talk"]] == ["Between us", "Welcome, Rosa", "I am Rosa"]
    talk = house.sees("bakery", room, seat=invited["seat"])["talk"]
    assert [one["text"] for one in talk] == ["Welcome, Rosa", "I am Rosa"]


def test_a_formula_is_made_of_numbers() -> None:
    """A text times a number would take all memory of the node that opens the room."""
    for formula in ("'a' * 9999", "b'a' * 9999", "True + n", "1; 2", "a = 1", "1if n else 2"):
        [shown, _] = scenarios.work_out({"price": formula, "n": "1"})
        assert "This cannot be read" in shown["trouble"], formula


def test_no_formula_rounds_for_ever() -> None:
    """In a process of its own: nothing else can end Python while it works out one number."""
    rows = {"far": "round(1, -999999999)", "near": "round(1234, -2) + round(2.6)"}
    program = f"from coopnode.rooms.scenarios import work_out; print([one['low'] for one in work_out({rows})])"
    assert subprocess.check_output([sys.executable, "-c", program], timeout=60, text=True) == "['0', '1203']\n"


def test_a_name_with_another_i_is_another_name() -> None:
    [_, shown] = scenarios.work_out({"price": "2", "cost": "pr\u0131ce"})
    assert "No line of this table is called" in shown["trouble"]


def test_whoever_fills_a_room_with_formulas_keeps_nobody_out(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scenarios, "MOST_SIGNS_IN_ALL", 50)
    room = house.opens("bakery", "solar")
    for name in ("First", "Second"):
        house.does("solar", room, "scenario", {"name": name, "table": f"price = 20\ncost = {'price + ' * 3}1"})
    rows = [[row["likely"] for row in one["rows"]] for one in house.sees("bakery", room)["scenarios"]]
    assert rows == [["20", "61"], ["20", None]]


def test_nobody_hides_a_room_behind_proposals(house: House, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(showing, "MOST_PROPOSALS", 2)
    room = house.opens("bakery", "solar")
    for number in range(4):
        house.does("solar", room, "propose", {"goal": f"Goal {number}"})
    assert [one["goal"] for one in house.sees("bakery", room)["proposals"]] == ["Goal 3", "Goal 2"]


def test_words_that_say_nothing_do_not_hold_up_a_room(house: House) -> None:
    """All others have them, too, and rest on them (specification, 16.5)."""
    room = house.opens("bakery", "solar", "heat")
    core, words = house.net["solar"].core, bytes(17)
    one = entry.write(
        words,
        room_id=bytes.fromhex(room),
        author=letters.party(core.member_id),
        epoch=0,
        after=tips(house, "solar", room),
        at_ms=core.world.now_ms(),
        is_talk=False,
        coop_id=core.need_membership().coop_id,
        seed=core.keys.signing_seed,
    )
    assert give(house, "solar", "bakery", room, Piece(one, words)) == ""
    house.does("bakery", room, "say", {"text": "I have read it"})
    house.come_round()
    assert [said["text"] for said in house.sees("heat", room)["talk"]] == ["I have read it"]
    assert house.sees("heat", room)["refused"][0]["who"] == "solar"
