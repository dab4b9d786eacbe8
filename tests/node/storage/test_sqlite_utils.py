"""Importing the storage package must not import pandas or numpy."""

from __future__ import annotations

import subprocess
import sys

SCRIPT = """
import sys, types
class Finder:
    def find_spec(self, name, path=None, target=None):
        if name in ("pandas", "numpy"):
            print("asked for", name)
sys.meta_path.insert(0, Finder())
{first}
import coopnode.node.storage
print("done", "pandas" in sys.modules)
"""


def run_import_probe(first: str = "") -> str:
    return subprocess.run(
        [sys.executable, "-c", SCRIPT.format(first=first)], capture_output=True, text=True, check=True
    ).stdout


def test_storage_import_does_not_look_for_pandas() -> None:
    assert run_import_probe() == "done False\n"


def test_plain_sqlite_utils_import_looks_for_pandas() -> None:
    assert "asked for pandas" in run_import_probe("import sqlite_utils")
