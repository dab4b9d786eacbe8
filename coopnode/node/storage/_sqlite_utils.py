"""Imports sqlite-utils without its optional pandas and numpy support.

If they are installed, importing them costs half a second and 25 MB per process. They are hidden only during this
import.
"""

from __future__ import annotations

import sys

_modules: dict[str, object] = sys.modules  # type: ignore[assignment] # A None entry makes the import fail.
_hidden = {"numpy", "pandas"} - _modules.keys()
_modules |= dict.fromkeys(_hidden)
try:
    from sqlite_utils import Database, Migrations
finally:
    for _name in _hidden:
        del _modules[_name]

__all__ = ["Database", "Migrations"]
