"""The defenses of the threat model, and the tests that they cite."""

from __future__ import annotations

import re
from pathlib import Path

TESTS_DIR = Path(__file__).parents[1]
DEFENSES = (TESTS_DIR / "mutation" / "defenses" / "README.md").read_text("utf-8")
CITED_TESTS = sorted(set(re.findall(r"`([\w/]+\.py)::(\w+)`", DEFENSES)))
