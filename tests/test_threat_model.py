"""Tests that each part of the threat model states its limitations and has defenses with existing tests."""

from __future__ import annotations

import re

import pytest

from tests.support.threat_model import CITED_TESTS, DEFENSES, TESTS_DIR

THREAT_MODEL = (TESTS_DIR.parent / "docs" / "concepts" / "threat-model.md").read_text("utf-8")


@pytest.mark.parametrize(("file", "name"), CITED_TESTS)
def test_cited_test_exists(file: str, name: str) -> None:
    assert re.search(rf"^(async )?def {name}\(", (TESTS_DIR / file).read_text("utf-8"), re.MULTILINE)


def test_every_threat_cites_a_test_and_every_section_lists_gaps() -> None:
    rows = [line for line in DEFENSES.splitlines() if line.startswith("| ") and not line.startswith("| Threat |")]
    assert len(rows) > 40
    assert [row for row in rows if "::test_" not in row] == []
    sections = THREAT_MODEL.split("\n## ")[2:]  # the first section describes the attackers
    assert [section.partition("\n")[0] for section in sections] == re.findall(r"^## (.*)", DEFENSES, re.M)
    assert [section.partition("\n")[0] for section in sections if "\n**Limitations:** " not in section] == []
