"""Set up a co-op once per test process, and give every test its own copy.

Setting up takes a third of the time of most tests. A copy has the data directories and everything in the nodes' memory,
including the position of seeded random sources, so it behaves like the original and not like a restarted node.
"""

from __future__ import annotations

import io
import math
import pickle
import shutil
import tempfile
import time
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from pathlib import Path
from types import CellType, FunctionType
from typing import Any, TypeVar, cast

from msgspec import Struct

from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.node.storage import Database, Transaction

T = TypeVar("T")


@dataclass
class CoopTemplates:
    """The snapshots of a test process."""

    path: Path
    _snapshots: dict[Hashable, _Snapshot] = field(default_factory=dict)

    def copy(
        self,
        key: Hashable,
        build: Callable[[Path], T],
        directory: Path,
        *,
        clock: object = None,
        max_age_s: float = math.inf,
    ) -> T:
        """Return what `build(directory)` would, but call `build` only if there is no recent snapshot for `key`.

        Pass the caller's `clock` if `build` uses it. It is not copied, and `build` must not advance it.
        """
        snapshot = self._snapshots.get(key)
        if snapshot is None or time.monotonic() - snapshot.taken_at_s > max_age_s:
            path = Path(tempfile.mkdtemp(dir=self.path))
            snapshot = self._snapshots[key] = _Snapshot(build(path), path, clock)
        return cast(T, snapshot.restore(directory, clock))


class _Snapshot:
    """An object with open nodes, and the directory that holds their data. Taking the snapshot closes the nodes."""

    def __init__(self, value: object, directory: Path, clock: object) -> None:
        self.taken_at_s = time.monotonic()
        self._directory = directory
        file = io.BytesIO()
        pickler = _NodePickler(file, directory, clock)
        pickler.dump(value)
        for database in pickler.databases:
            database.close()
        for lock in pickler.locks:
            lock.release()
        self._data = file.getvalue()
        self._shared = pickler.shared

    def restore(self, directory: Path, clock: object) -> object:
        shutil.copytree(self._directory, directory, dirs_exist_ok=True)
        objects = {**self._shared, "directory": directory, "clock": clock}
        return _NodeUnpickler(io.BytesIO(self._data), objects).load()


class _NodePickler(pickle.Pickler):
    """Also pickles what refers to a directory's files, and the closures through which a node's services call back."""

    def __init__(self, file: io.BytesIO, directory: Path, clock: object) -> None:
        super().__init__(file)
        self._directory = directory
        self._clock = clock
        self.shared: dict[Hashable, object] = {}
        """What all copies have in common, by persistent ID."""
        self.databases: list[Database] = []
        self.locks: list[DirectoryLock] = []

    def persistent_id(self, value: Any) -> Hashable | None:
        if isinstance(value, Path) and value == self._directory:
            return "directory"
        if value is self._clock and value is not None:
            return "clock"
        if isinstance(value, _ClosureCode) or (isinstance(value, FunctionType) and not _is_closure(value)):
            self.shared[id(value)] = value
            return id(value)
        return None

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, Path) and value.is_relative_to(self._directory):
            return Path.joinpath, (self._directory, str(value.relative_to(self._directory)))
        if isinstance(value, Database):
            self.databases.append(value)
            return Database, (value.path,), {"version": value.version, "on_change": value.on_change}
        if isinstance(value, Transaction):
            (database,) = (database for database in self.databases if _get_writer(database) is value)
            return _get_writer, (database,)
        if isinstance(value, DirectoryLock):  # It does not know its path, but follows its node's database.
            self.locks.append(value)
            return DataDirectory.lock, (DataDirectory(self.databases[-1].path.parent),)
        if isinstance(value, FunctionType):
            return _ClosureCode.bind, (_ClosureCode(value), value.__closure__)
        if isinstance(value, CellType):  # Filled afterward, because its contents may refer back to the closure.
            return _create_cell, (), (None, {"cell_contents": value.cell_contents})
        if isinstance(value, Struct) and getattr(value, "__dict__", None):  # Its own method omits cached properties.
            return *value.__reduce__(), vars(value)
        return NotImplemented


class _NodeUnpickler(pickle.Unpickler):
    def __init__(self, file: io.BytesIO, objects: dict[Hashable, object]) -> None:
        super().__init__(file)
        self._objects = objects

    def persistent_load(self, persistent_id: Hashable) -> object:
        return self._objects[persistent_id]


class _ClosureCode:
    """A closure without its variables."""

    def __init__(self, function: FunctionType) -> None:
        self._code = function.__code__
        self._globals = function.__globals__
        self._defaults = function.__defaults__
        self._keyword_defaults = function.__kwdefaults__

    def bind(self, cells: tuple[CellType, ...]) -> FunctionType:
        function = FunctionType(self._code, self._globals, None, self._defaults, cells)
        function.__kwdefaults__ = self._keyword_defaults
        return function


def _is_closure(function: FunctionType) -> bool:
    return bool(function.__closure__) and "<locals>" in function.__qualname__


def _create_cell() -> CellType:
    return CellType()


def _get_writer(database: Database) -> Transaction:
    return database._writer
