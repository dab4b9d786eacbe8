"""Check that the example feed connector in the documentation runs."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

pytestmark = pytest.mark.quick


PAGE = (Path(__file__).parents[3] / "docs" / "development" / "integrations.md").read_text("utf-8")


def test_documented_connector_and_its_test_run() -> None:
    *_, module, test = re.findall(r"^```python\n(.*?)^```", PAGE, re.S | re.M)
    names: dict[str, Any] = {}
    exec(compile(module, "integrations.md", "exec"), names)
    exec(compile(test, "integrations.md", "exec"), names)
    names["test_fetches_listings"]()
