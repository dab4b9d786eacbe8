"""Tests that each defense mutant still applies and that its tests are cited in the threat model."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.mutation.defenses.__main__ import DefenseResult, run_tests, run_without_defense
from tests.mutation.defenses.mutants import DEFENCES, Defence
from tests.test_threat_model import CITED_TESTS, THREAT_MODEL

ROOT = Path(__file__).resolve().parents[3]
SELF_CHECKING_TESTS = {
    "test_a_bomb_is_not_unpacked",
    "test_a_contact_does_not_lead_to_our_own_machine",
    "test_a_flood_of_searches_waits_for_itself",
    "test_a_packed_body_is_refused_and_not_unpacked",
    "test_an_image_of_a_web_shop_is_fetched_once_and_never_from_the_same_house",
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
"""Tests that run both with and without their defense."""
COMBINED_ATTACK_TEST = "test_buyers_are_served_while_a_node_is_attacked"
"""Covers several defenses, each of which also has its own test."""


def test_every_defense_test_has_a_mutant() -> None:
    mutated = {test.partition("::")[2] for defense in DEFENCES for test in defense.tests}
    paired = {name for pair in re.findall(r"::(\w+)`, twin `\S+::(\w+)`", THREAT_MODEL) for name in pair}
    assert {name for _, name in CITED_TESTS} - mutated - paired == {*SELF_CHECKING_TESTS, COMBINED_ATTACK_TEST}


def format_defense_id(defense: Defence) -> str:
    return f"{defense.path}: {defense.text.strip()[:40]}"


@pytest.mark.parametrize("defense", DEFENCES, ids=format_defense_id)
def test_defense_mutant_applies_and_compiles(defense: Defence) -> None:
    source = (ROOT / defense.path).read_text("utf-8")
    assert source.count(defense.text) == 1, "the source line has changed; update the mutant"
    mutated = source.replace(defense.text, defense.off)
    assert mutated != source
    if defense.path.endswith(".py"):
        compile(mutated, defense.path, "exec")
    assert {tuple(test.split("::")) for test in defense.tests} <= set(CITED_TESTS)


@pytest.mark.parametrize(("off", "noticed"), [("return 2", True), ("return 1  # still", False)])
def test_runner_reports_tests_that_pass_without_defense(tmp_path: Path, off: str, noticed: bool) -> None:
    (tmp_path / "tests").mkdir()
    (tmp_path / "door.py").write_text("def people():\n    return 1\n")
    (tmp_path / "tests" / "test_door.py").write_text(
        "import door\n\ndef test_one_at_a_time():\n    assert door.people() == 1\n"
    )
    test = "test_door.py::test_one_at_a_time"
    assert run_tests(tmp_path, [test]) == set()
    defense = Defence("door.py", "return 1", off, (test,))
    result = run_without_defense(tmp_path, defense)
    assert result == DefenseResult(defense, () if noticed else (test,), result.seconds)
    assert (tmp_path / "door.py").read_text() == "def people():\n    return 1\n"
