"""Record a process's writes, fsyncs and sends, along with what the node has acknowledged.

The recorder is a preloaded C library (recorder.c), so it sees SQLite as well as Python. The node adds two kinds of
markers to the log: "about to commit this state" and "now durable". The state after a crash must be one that was
announced, and no older than the last durable one.
"""

from __future__ import annotations

import ctypes
import hashlib
import os
import sqlite3
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import compress
from pathlib import Path
from typing import Any, TypeVar

from coopnode.common import config, data_dir, image_processing
from coopnode.node.state import high_water_mark, keystore
from coopnode.node.storage import Database, Transaction

T = TypeVar("T")
ROOT = Path(__file__).resolve().parents[2]
SOURCE = Path(__file__).with_name("recorder.c")
_EVENT_HEADER = struct.Struct("<cqII")
PREPARED = "about"
DURABLE = "there"
DAMAGED = "damaged"


def build_recorder(directory: Path) -> Path:
    """Compile the recorder and return the path of the library."""
    library = directory / "recorder.so"
    subprocess.run(["gcc", "-O2", "-shared", "-fPIC", "-o", library, SOURCE, "-ldl"], check=True)
    return library


def run_recorded(module: str, *args: str) -> str:
    """Run a test module in a temporary directory with the recorder preloaded. Return its output. Needs gcc."""
    memory = Path("/dev/shm")  # A killed process leaves the same state on tmpfs, without any disk I/O.
    with tempfile.TemporaryDirectory(dir=memory if os.access(memory, os.W_OK) else None) as directory:
        return _run_recorded_in(module, Path(directory), args)


def _run_recorded_in(module: str, directory: Path, args: Sequence[str]) -> str:
    library = build_recorder(directory)
    result = subprocess.run(
        [sys.executable, "-m", module, str(directory), *args],
        cwd=ROOT,
        env={**os.environ, "LD_PRELOAD": str(library), "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    return result.stdout


class SyscallRecorder:
    """Interface to the preloaded recorder library."""

    def __init__(self) -> None:
        library = ctypes.CDLL(None)
        self._begin = library.watch_begin
        self._seen = library.watch_seen
        self._mark = library.watch_mark
        self._begin.argtypes = [ctypes.c_char_p, ctypes.c_char_p, ctypes.c_int, ctypes.c_long, ctypes.c_long]
        self._seen.restype = library.watch_writes.restype = ctypes.c_long
        self._writes = library.watch_writes
        self._mark.argtypes = [ctypes.c_char_p]
        self.send: Callable[[], object] = library.watch_send
        """Record a send, which is a crash point."""
        self.fail_at: Callable[[int], int] = library.watch_fail_at
        """Make the n-th disk operation from now fail, or none for 0.

        Returns the number of operations since the last call.
        """
        self._directory = Path()

    def start(
        self, directory: Path, log: Path, *, with_data: bool = False, kill_at: int = 0, kill_write: int = 0
    ) -> None:
        """Record a directory until the process exits, with markers from all databases and durable files.

        The process gets SIGKILL at its n-th fsync, rename or send (`kill_at`), or at its n-th write (`kill_write`).
        """
        self._directory = directory.resolve()
        states = {path: read_state(path) for path in directory.glob("*/*") if path.suffix in (".db", ".json", ".toml")}
        self._begin(os.fsencode(self._directory), os.fsencode(log), with_data, kill_at, kill_write)
        for path, state in states.items():
            self._log_state(PREPARED, path, state)
            self._log_state(DURABLE, path, "-")
        install_markers(self._log_state)

    @property
    def counts(self) -> tuple[int, int]:
        """The numbers of crash points and of writes so far."""
        return int(self._seen()), int(self._writes())

    def log_marker(self, *args: str) -> None:
        """Append a marker to the log."""
        self._mark(" ".join(args).encode())

    def _log_state(self, kind: str, path: Path, state: str) -> None:
        self.log_marker(kind, str(path.resolve().relative_to(self._directory)), state)


def install_markers(emit: Callable[[str, Path, str], None]) -> None:
    """Patch database and file writes to emit markers before committing and once durable."""
    write = Database.write
    write_soon = Database.write_unsynced
    transact = Database._run_transaction
    write_file = data_dir.write_durably

    def marked_transact(self: Database, work: Callable[[], T], *, is_synced: bool = True) -> T:
        def run_and_mark() -> T:
            result = work()
            emit(PREPARED, self.path, hash_database(self._writer.connection))
            return result

        return transact(self, run_and_mark, is_synced=is_synced)

    def marked_write(self: Database, function: Callable[..., T], *args: Any, **kwargs: Any) -> T:
        result = write(self, function, *args, **kwargs)
        emit(DURABLE, self.path, "-")
        return result

    def unmarked_write(self: Database, function: Callable[[Transaction], T]) -> T:
        return write_soon(self, function)

    def marked_write_file(path: Path, data: bytes, *, mode: int = 0o600) -> None:
        emit(PREPARED, path, hashlib.sha256(data).hexdigest())
        write_file(path, data, mode=mode)
        emit(DURABLE, path, "-")

    database_class: Any = Database
    database_class._run_transaction = marked_transact
    database_class.write = marked_write
    database_class.write_unsynced = unmarked_write
    for module in (data_dir, high_water_mark, keystore, config, image_processing):
        setattr(module, "write_durably", marked_write_file)  # noqa: B010 - (each module imports its own reference)


def hash_database(connection: sqlite3.Connection) -> str:
    """Return a hash of all rows in a database."""
    names = [
        name for (name,) in connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name")
    ]
    digest = hashlib.sha256(repr(names).encode())
    if not names:
        return digest.hexdigest()
    # This runs for every commit, and one query for the many empty tables is much quicker than one for each.
    checks = ", ".join(f'EXISTS (SELECT 1 FROM "{name}")' for name in names)
    for name in compress(names, connection.execute(f"SELECT {checks}").fetchall()[0]):
        digest.update(repr((name, connection.execute(f'SELECT * FROM "{name}"').fetchall())).encode())
    return digest.hexdigest()


@dataclass(frozen=True, slots=True)
class RecordedEvent:
    """A log event: s(ync), w(rite), t(runcate), r(ename), u(nlink), d(irectory) or m(arker)."""

    kind: str
    path: str
    offset: int
    data: bytes


def read_log(path: Path) -> Iterator[RecordedEvent]:
    """Yield the complete events in a log."""
    log = path.read_bytes()
    position = 0
    while position + _EVENT_HEADER.size <= len(log):
        kind, offset, length, size = _EVENT_HEADER.unpack_from(log, position)
        position += _EVENT_HEADER.size
        yield RecordedEvent(
            kind.decode(),
            log[position : position + length].decode(),
            offset,
            log[position + length : position + length + size],
        )
        position += length + size


@dataclass(slots=True)
class AcknowledgedStates:
    """The states in which each file may be found, according to the markers so far."""

    allowed: dict[str, list[str]] = field(default_factory=dict)
    """Path to its last durable state, followed by the states prepared since."""

    def apply_marker(self, marker: str) -> None:
        kind, path, state = marker.split(" ", 2)
        if kind == PREPARED:
            self.allowed.setdefault(path, [""]).append(state)  # A new file may also be missing.
        elif kind == DURABLE:
            self.allowed[path] = self.allowed[path][-1:]

    def find_violations(self, directory: Path) -> list[str]:
        """Return a message for each file whose state after a crash is not allowed."""
        failures = []
        for path, states in self.allowed.items():
            state = read_state(directory / path)
            is_new = "" in states  # Nothing is durable yet, so the file only has to be readable.
            if state.startswith(DAMAGED) or (state not in states and not is_new):
                failures.append(f"{path} is not in an acknowledged state")
        return failures


def read_state(path: Path) -> str:
    """Return the hash of a file or database as a starting node would see it, or "" if it is missing."""
    if not path.exists():
        return ""
    if path.suffix != ".db":
        return hashlib.sha256(path.read_bytes()).hexdigest()
    connection = sqlite3.connect(path)
    try:
        return hash_database(connection)
    except sqlite3.DatabaseError as error:
        return f"{DAMAGED}: {error}"
    finally:
        connection.close()
