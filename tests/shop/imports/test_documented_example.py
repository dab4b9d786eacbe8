"""Check that the importer documentation matches the code and that its example runs."""

from __future__ import annotations

import re
import types
from pathlib import Path
from typing import Any

import pytest

from coopnode.shop.imports import reader as import_reader
from coopnode.shop.imports.reader import FORMATS
from tests.shop.imports.sample_files import EXAMPLES, ROOT

pytestmark = pytest.mark.quick


PAGE = (ROOT / "docs" / "development" / "integrations.md").read_text("utf-8")
FORMATS_PAGE = (ROOT / "docs" / "sellers" / "file-formats.md").read_text("utf-8")


def test_documented_importer_and_its_test_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    module, test, *_ = re.findall(r"^```python\n(.*?)^```", PAGE, re.S | re.M)
    tally = types.ModuleType("tally")
    exec(compile(module, "integrations.md", "exec"), tally.__dict__)
    monkeypatch.setattr(import_reader, "FORMATS", {"tally": tally.FORMAT.to_import_format(), **FORMATS})
    names: dict[str, Any] = {}
    exec(compile(test, "integrations.md", "exec"), names)
    names["test_reads_price_list"](tmp_path)


def test_docs_list_every_format_and_example() -> None:
    rows = re.findall(r"^\| `([a-z][a-z-]*)` \|.*\| (.*) \|$", FORMATS_PAGE.partition("\n## ")[0], re.M)
    assert {name for name, _ in rows} == set(FORMATS)
    documented = {file for _, files in rows for file in re.findall(r"`([^`]+)`", files)}
    assert documented | {"till-export.csv"} == {path.name for path in EXAMPLES.iterdir()}
