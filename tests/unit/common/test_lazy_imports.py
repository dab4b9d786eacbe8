"""Imports on first use."""

from __future__ import annotations

import ast
import builtins
import sys
from concurrent.futures import ThreadPoolExecutor
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType

import pytest

import coopnode
from coopnode.common.lazy_imports import lazy_imports


def test_module_is_imported_by_the_first_attribute_access(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(sys.modules, "colorsys", raising=False)
    before = builtins.__import__
    with lazy_imports():
        import colorsys
    assert builtins.__import__ is before
    assert "colorsys" not in sys.modules
    assert colorsys.rgb_to_hsv(1, 0, 0) == (0, 1, 1)


def test_other_threads_import_as_usual() -> None:
    with ThreadPoolExecutor(1) as pool, lazy_imports():
        assert isinstance(pool.submit(lambda: builtins.__import__("json")).result(), ModuleType)


def test_only_modules_are_imported_lazily() -> None:
    texts = (path.read_text("utf-8") for path in Path(coopnode.__file__).parent.rglob("*.py"))
    names = [
        f"{statement.module}.{alias.name}" if isinstance(statement, ast.ImportFrom) else alias.name
        for text in texts
        if "\nwith lazy_imports():" in text
        for block in ast.parse(text).body
        if isinstance(block, ast.With)
        for statement in block.body
        if isinstance(statement, ast.Import | ast.ImportFrom)
        for alias in statement.names
    ]
    assert len(names) > 50
    assert [name for name in names if name not in sys.modules and find_spec(name) is None] == []
