"""Tests that each defense mutant still applies and that its tests are cited in the threat model."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.mutation.defenses.__main__ import DefenseResult, run_tests, run_without_defense
from tests.mutation.defenses.mutants import DEFENSE_MUTANTS, DefenseMutant
from tests.support.threat_model import CITED_TESTS, DEFENSES

ROOT = Path(__file__).resolve().parents[3]
SELF_CHECKING_TESTS = {
    "test_blocked_client_never_reaches_the_backlog",
    "test_client_connects_to_loopback_only_if_allowed",
    "test_compressed_request_body_is_rejected_unread",
    "test_contact_cannot_make_public_node_dial_loopback",
    "test_credentials_do_not_follow_cross_origin_redirect",
    "test_distant_cell_cannot_exhaust_memory",
    "test_each_defense_stops_its_attack",
    "test_entities_expand_when_check_is_disabled",
    "test_entity_declarations_are_rejected",
    "test_external_image_is_fetched_once_and_never_from_loopback",
    "test_feed_added_in_browser_cannot_reach_private_network",
    "test_flood_yields_to_the_event_loop",
    "test_large_burst_is_paced",
    "test_nftables_example_limits_connections_per_client",
    "test_redirects_are_never_followed",
    "test_rejections_are_written_in_batches",
    "test_search_flood_does_not_delay_other_clients",
    "test_search_omits_unverifiable_results",
    "test_third_member_learns_nothing_even_as_relay",
    "test_waiting_period_prevents_takeover_by_new_members",
    "test_zip_bomb_is_rejected",
}
"""Tests that run both with and without their defense, or that have a positive control."""
COMBINED_ATTACK_TEST = "test_buyers_are_served_during_attack"
"""Covers several defenses, each of which also has its own test."""


def test_every_defense_test_has_a_mutant() -> None:
    mutated = {test.partition("::")[2] for defense in DEFENSE_MUTANTS for test in defense.tests}
    paired = {name for pair in re.findall(r"::(\w+)`, control `\S+::(\w+)`", DEFENSES) for name in pair}
    assert {name for _, name in CITED_TESTS} - mutated - paired == {*SELF_CHECKING_TESTS, COMBINED_ATTACK_TEST}


def format_defense_id(defense: DefenseMutant) -> str:
    return f"{defense.path}: {defense.original.strip()[:40]}"


@pytest.mark.parametrize("defense", DEFENSE_MUTANTS, ids=format_defense_id)
def test_defense_mutant_applies_and_compiles(defense: DefenseMutant) -> None:
    source = (ROOT / defense.path).read_text("utf-8")
    assert source.count(defense.original) == 1, "the source line has changed; update the mutant"
    mutated = source.replace(defense.original, defense.replacement)
    assert mutated != source
    if defense.path.endswith(".py"):
        compile(mutated, defense.path, "exec")
    assert {tuple(test.split("::")) for test in defense.tests} <= set(CITED_TESTS)


@pytest.mark.parametrize(("replacement", "noticed"), [("return 2", True), ("return 1  # still", False)])
def test_runner_reports_tests_that_pass_without_defense(tmp_path: Path, replacement: str, noticed: bool) -> None:
    (tmp_path / "tests").mkdir()
    (tmp_path / "door.py").write_text("def people():\n    return 1\n")
    (tmp_path / "tests" / "test_door.py").write_text(
        "import door\n\ndef test_one_at_a_time():\n    assert door.people() == 1\n"
    )
    test = "test_door.py::test_one_at_a_time"
    assert run_tests(tmp_path, [test]) == set()
    defense = DefenseMutant("door.py", "return 1", replacement, (test,))
    result = run_without_defense(tmp_path, defense)
    assert result == DefenseResult(defense, () if noticed else (test,), result.seconds)
    assert (tmp_path / "door.py").read_text() == "def people():\n    return 1\n"
