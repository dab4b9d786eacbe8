"""Tests that each mutant still applies, cites a spec section and compiles, and tests of the runner."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

import pytest

from tests.mutation.protocol import __main__
from tests.mutation.protocol.__main__ import run_mutant
from tests.mutation.protocol.mutants import MUTANTS, Mutant
from tests.simulator.quick import SHORT_SCENARIOS
from tests.simulator.violations.scenario import ALL_SCENARIOS

pytestmark = pytest.mark.batch

ROOT = Path(__file__).resolve().parents[3]
SECTIONS = {
    f"{path.stem} {number}"
    for path in (ROOT / "protocol" / "spec").glob("*.md")
    for number in re.findall(r"^#{2,4} (\d+(?:\.\d+)*) ", path.read_text("utf-8"), re.M)
}


def format_mutant_id(mutant: Mutant) -> str:
    return mutant.name.replace(" ", "-")


@pytest.mark.parametrize("mutant", MUTANTS, ids=format_mutant_id)
def test_mutant_applies_and_compiles(mutant: Mutant) -> None:
    source = (ROOT / mutant.path).read_text("utf-8")
    assert source.count(mutant.original) == 1, "the source line has changed; update the mutant"
    mutated = source.replace(mutant.original, mutant.replacement)
    assert mutated != source
    compile(mutated, mutant.path, "exec")
    assert mutant.section in SECTIONS
    assert set(mutant.first_scenarios) <= {name for name, _ in SHORT_SCENARIOS}


def test_mutants_are_numerous_and_unique() -> None:
    assert len(MUTANTS) >= 45
    assert max(Counter(mutant.name for mutant in MUTANTS).values()) == 1
    assert max(Counter((mutant.path, mutant.original, mutant.replacement) for mutant in MUTANTS).values()) == 1


def test_short_scenarios_exist() -> None:
    assert {name for name, _ in SHORT_SCENARIOS} <= ALL_SCENARIOS.keys()


# Mutation runner


def make_mutant(name: str, text: str, replacement: str, scenario: str) -> Mutant:
    return Mutant(name, "coopnode/protocol/catalog/head.py", text, replacement, "catalog 3.4", True, (scenario,))


def test_invariant_violation_counts_as_caught() -> None:
    (bug,) = (mutant for mutant in MUTANTS if mutant.name == "accept an older head")
    result = run_mutant(bug)
    assert (result.status, result.scenario) == ("caught", "violations")
    assert "older head" in result.message


def test_exception_inside_node_counts_as_caught() -> None:
    result = run_mutant(make_mutant("raise", 'HEAD_DOMAIN = "head"\n', "HEAD_DOMAIN = 3\n", "reconnect"))
    assert result.status == "crashed", "signing a head fails before the nodes start"
    result = run_mutant(make_mutant("raise later", "    ahead_ms = head.version.rev // 1000 - now_ms\n", "", "single"))
    assert (result.status, result.scenario) == ("caught", "single")
    assert result.message.startswith("NameError in head.py")


def test_syntax_error_counts_as_crashed() -> None:
    result = run_mutant(make_mutant("no module", "def verify_head(", "def verify_head (((", "single"))
    assert (result.status, result.scenario) == ("crashed", "")
    assert "SyntaxError" in result.message


def test_infinite_loop_hits_cpu_limit_and_counts_as_stuck(monkeypatch: pytest.MonkeyPatch) -> None:
    """The limit is on CPU time because a correct run can be slow on a busy machine."""
    limit = "resource.RLIMIT_CPU, (240, 240 + 1)"
    assert __main__.RUNNER_SCRIPT.count(limit) == 1
    monkeypatch.setattr(__main__, "RUNNER_SCRIPT", __main__.RUNNER_SCRIPT.replace(limit, "resource.RLIMIT_CPU, (1, 2)"))
    assert (
        __main__.run_mutant(
            make_mutant("no end", "def verify_head(", "while True: pass\ndef verify_head(", "single")
        ).status
        == "stuck"
    )
