"""The list of defences does not rot: each line is still there, and each test is one that docs/threats.md names."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.test_threats import NAMED, TEXT
from tests.twins.__main__ import Tried, failed, switch_off
from tests.twins.switched import DEFENCES, Defence

ROOT = Path(__file__).resolve().parents[2]
TRY_BOTH = {
    "test_a_bomb_is_not_unpacked",
    "test_a_contact_does_not_lead_to_our_own_machine",
    "test_a_flood_of_searches_waits_for_itself",
    "test_a_packed_body_is_refused_and_not_unpacked",
    "test_a_picture_of_a_web_shop_is_fetched_once_and_never_from_the_same_house",
    "test_a_redirect_to_another_host_gets_no_credentials",
    "test_a_search_shows_what_is_proved_and_leaves_out_the_rest",
    "test_each_defence_stops_its_attack",
    "test_entities_of_its_own_are_refused",
    "test_friends_who_join_to_win_a_vote_or_to_keep_the_minutes_come_too_late",
    "test_names_that_look_alike_are_taken_for_the_same",
    "test_no_redirect_is_followed_not_even_for_the_owner",
    "test_of_a_crowd_one_begins_at_a_time",
    "test_one_cell_far_away_does_not_fill_the_memory",
    "test_others_are_looked_at_between_the_questions_of_a_flood",
    "test_refusals_are_written_down_together",
    "test_the_client_calls_the_loopback_only_with_the_rule_off",
    "test_the_example_for_nftables_turns_away_who_holds_too_many",
    "test_what_was_typed_into_a_browser_does_not_lead_into_the_nodes_network",
    "test_who_guesses_is_slowed_down",
    "test_who_is_turned_away_never_stands_in_the_queue",
    "test_without_the_refusal_the_laughs_would_come_through",
}
"""Tests that try it with the defence and without."""
ALL_AT_ONCE = "test_buyers_are_served_while_a_node_is_attacked"
"""Of no single defence: each that it meets has a test of its own."""


def test_no_test_of_a_defence_is_without_a_twin() -> None:
    switched = {test.partition("::")[2] for one in DEFENCES for test in one.tests}
    paired = {name for pair in re.findall(r"::(\w+)`, twin `\S+::(\w+)`", TEXT) for name in pair}
    assert {name for _, name in NAMED} - switched - paired == {*TRY_BOTH, ALL_AT_ONCE}


def by_line(one: Defence) -> str:
    return f"{one.path}: {one.text.strip()[:40]}"


@pytest.mark.parametrize("one", DEFENCES, ids=by_line)
def test_each_defence_can_still_be_switched_off(one: Defence) -> None:
    source = (ROOT / one.path).read_text("utf-8")
    assert source.count(one.text) == 1, "the line has changed: name the new one"
    without = source.replace(one.text, one.off)
    assert without != source
    if one.path.endswith(".py"):
        compile(without, one.path, "exec")
    assert {tuple(test.split("::")) for test in one.tests} <= set(NAMED)


@pytest.mark.parametrize(("off", "noticed"), [("return 2", True), ("return 1  # still", False)])
def test_a_test_that_holds_without_its_defence_is_named(tmp_path: Path, off: str, noticed: bool) -> None:
    (tmp_path / "tests").mkdir()
    (tmp_path / "door.py").write_text("def people():\n    return 1\n")
    (tmp_path / "tests" / "test_door.py").write_text(
        "import door\n\ndef test_one_at_a_time():\n    assert door.people() == 1\n"
    )
    test = "test_door.py::test_one_at_a_time"
    assert failed(tmp_path, [test]) == set()
    one = Defence("door.py", "return 1", off, (test,))
    tried = switch_off(tmp_path, one)
    assert tried == Tried(one, () if noticed else (test,), tried.seconds)
    assert (tmp_path / "door.py").read_text() == "def people():\n    return 1\n"
