"""Imports that are carried out on first use, so that a node holds only the features that it uses in memory.

This is the behavior of `lazy import` in Python 3.15 (PEP 810), restricted to modules. The statements stay ordinary
imports for type checkers and for the layer contracts:

    with lazy_imports():
        import segno
        from coopnode.treasury import totals
"""

from __future__ import annotations

import builtins
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from importlib import import_module
from types import ModuleType, SimpleNamespace
from typing import Any

_hook_lock = threading.Lock()
"""Held only briefly, because a block of lazy imports runs no module code."""


class LazyModule:
    """Stands for a module, and imports it when one of its attributes is first read."""

    def __init__(self, name: str) -> None:
        self.__name__ = name
        self._module: ModuleType | None = None

    def __getattr__(self, attribute: str) -> Any:
        if self._module is None:
            self._module = import_module(self.__name__)
        return getattr(self._module, attribute)


@contextmanager
def lazy_imports() -> Iterator[None]:
    """Bind a `LazyModule` for each `import module` or `from package import module` in the block.

    Classes and functions cannot be imported this way. Imports in other threads are not affected.
    """
    thread_id = threading.get_ident()

    def import_lazily(
        name: str,
        globals: Mapping[str, object] | None = None,
        locals: Mapping[str, object] | None = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> Any:
        if threading.get_ident() != thread_id:
            return import_eagerly(name, globals, locals, fromlist or (), level)
        if fromlist:
            return SimpleNamespace(**{module: LazyModule(f"{name}.{module}") for module in fromlist})
        if "." in name:
            raise ImportError(f"Use 'from package import module' to import {name} lazily.")
        return LazyModule(name)

    with _hook_lock:
        import_eagerly, builtins.__import__ = builtins.__import__, import_lazily
        try:
            yield
        finally:
            builtins.__import__ = import_eagerly
