"""Seeing what a process does to its disk: each write, each fsync, each send, and what the node has promised by then.

The recorder is a small C library (recorder.c) that is loaded before the C library itself, so that SQLite is seen as
well as Python. The thing to understand: beside the writes the log holds the node's own words, "I am about to commit
this state" and "that is on the disk now". What is found after a crash must be a state that was said, and none from
before the last that was promised.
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
from pathlib import Path
from typing import Any, TypeVar

from coopnode import config, folder, highwater, keystore, pictures
from coopnode.store import Store, Tables

T = TypeVar("T")
ROOT = Path(__file__).resolve().parents[2]
SOURCE = Path(__file__).with_name("recorder.c")
_LINE = struct.Struct("<cqII")
ABOUT, THERE, DAMAGED = "about", "there", "damaged"


def build(place: Path) -> Path:
    """Compile the recorder; return the library."""
    library = place / "recorder.so"
    subprocess.run(["gcc", "-O2", "-shared", "-fPIC", "-o", library, SOURCE, "-ldl"], check=True)
    return library


def run_watched(module: str, *words: str) -> str:
    """Run a module of these tests with the recorder loaded, in a new folder; return what it writes. Needs gcc."""
    memory = Path("/dev/shm")  # what a process leaves there when it is killed is the same, and it costs no disk
    with tempfile.TemporaryDirectory(dir=memory if os.access(memory, os.W_OK) else None) as folder:
        return _run_watched(module, Path(folder), words)


def _run_watched(module: str, place: Path, words: Sequence[str]) -> str:
    library = build(place)
    found = subprocess.run(
        [sys.executable, "-m", module, str(place), *words],
        cwd=ROOT,
        env={**os.environ, "LD_PRELOAD": str(library), "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    return found.stdout


class Recorder:
    """The library that was loaded into this process."""

    def __init__(self) -> None:
        library = ctypes.CDLL(None)
        self._begin, self._seen, self._mark = library.watch_begin, library.watch_seen, library.watch_mark
        self._begin.argtypes = [ctypes.c_char_p, ctypes.c_char_p, ctypes.c_int, ctypes.c_long, ctypes.c_long]
        self._seen.restype = library.watch_writes.restype = ctypes.c_long
        self._writes = library.watch_writes
        self._mark.argtypes = [ctypes.c_char_p]
        self.send: Callable[[], object] = library.watch_send
        """Something leaves the node now: a point at which it may be killed."""
        self.fail_at: Callable[[int], int] = library.watch_fail_at
        """Let the disk fail at its n-th use from now on; 0 is never. Returns the uses since the last call."""
        self._place = Path()

    def begin(self, place: Path, log: Path, *, with_data: bool = False, kill_at: int = 0, kill_write: int = 0) -> None:
        """Watch a folder from now on, and let all stores and files say what they promise, until this process ends.

        It ends with SIGKILL at its n-th fsync, rename or send (*kill_at*), or at its n-th write.
        """
        self._place = place.resolve()
        states = {path: found(path) for path in place.glob("*/*") if path.suffix in (".db", ".json", ".toml")}
        self._begin(os.fsencode(self._place), os.fsencode(log), with_data, kill_at, kill_write)
        for path, state in states.items():
            self._promise(ABOUT, path, state)
            self._promise(THERE, path, "-")
        listen(self._promise)

    @property
    def seen(self) -> tuple[int, int]:
        """How many points there were, and how many writes."""
        return int(self._seen()), int(self._writes())

    def say(self, *words: str) -> None:
        """Write a word of the node into the log."""
        self._mark(" ".join(words).encode())

    def _promise(self, what: str, path: Path, state: str) -> None:
        self.say(what, str(path.resolve().relative_to(self._place)), state)


def listen(say: Callable[[str, Path, str], None]) -> None:
    """Let stores and files say what they are about to write, and what they promise to have written."""
    write, write_soon, transact = Store.write, Store.write_soon, Store._transact
    write_file = folder.write_durably

    def said(self: Store, work: Callable[[], T]) -> T:
        def do() -> T:
            result = work()
            say(ABOUT, self.path, state_of(self._writer.connection))
            return result

        return transact(self, do)

    def promised(self: Store, function: Callable[..., T], *args: Any, **kwargs: Any) -> T:
        result = write(self, function, *args, **kwargs)
        say(THERE, self.path, "-")
        return result

    def soon(self: Store, function: Callable[[Tables], T]) -> T:
        return write_soon(self, function)

    def whole(path: Path, data: bytes, *, mode: int = 0o600) -> None:
        say(ABOUT, path, hashlib.sha256(data).hexdigest())
        write_file(path, data, mode=mode)
        say(THERE, path, "-")

    changed: Any = Store
    changed._transact, changed.write, changed.write_soon = said, promised, soon
    for module in (folder, highwater, keystore, config, pictures):
        setattr(module, "write_durably", whole)  # noqa: B010 (they have it from coopnode.folder)


def state_of(connection: sqlite3.Connection) -> str:
    """Return a hash of all that is in a database."""
    found = hashlib.sha256()
    tables = connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name").fetchall()
    for (name,) in tables:
        found.update(repr((name, connection.execute(f'SELECT * FROM "{name}"').fetchall())).encode())
    return found.hexdigest()


@dataclass(frozen=True, slots=True)
class Line:
    """One thing that happened: s(ynced), w(ritten), t(runcated), r(enamed), u(nlinked), d(irectory), or m(arked)."""

    what: str
    path: str
    offset: int
    data: bytes


def read_log(path: Path) -> Iterator[Line]:
    """Read what was written down, up to the end of the process."""
    log, at = path.read_bytes(), 0
    while at + _LINE.size <= len(log):
        what, offset, length, size = _LINE.unpack_from(log, at)
        at += _LINE.size
        yield Line(what.decode(), log[at : at + length].decode(), offset, log[at + length : at + length + size])
        at += length + size


@dataclass(slots=True)
class Promises:
    """What may be found of each file, by what its node has said so far."""

    may_be: dict[str, list[str]] = field(default_factory=dict)
    """Path -> the state that was promised last, and those that were begun after it."""

    def hear(self, word: str) -> None:
        """Take a word out of the log."""
        what, path, state = word.split(" ", 2)
        if what == ABOUT:
            self.may_be.setdefault(path, [""]).append(state)  # at first it may also be missing
        elif what == THERE:
            self.may_be[path] = self.may_be[path][-1:]

    def broken(self, place: Path) -> list[str]:
        """Return what is not as it was promised in the folder, after a crash."""
        wrong = []
        for path, states in self.may_be.items():
            state = found(place / path)
            is_new = "" in states  # nothing is promised of it yet, but that a node can open it
            if state.startswith(DAMAGED) or (state not in states and not is_new):
                wrong.append(f"{path} is not as promised")
        return wrong


def found(path: Path) -> str:
    """Return the state of a file or a database as a node that starts finds it; nothing where it is missing."""
    if not path.exists():
        return ""
    if path.suffix != ".db":
        return hashlib.sha256(path.read_bytes()).hexdigest()
    connection = sqlite3.connect(path)
    try:
        return state_of(connection)
    except sqlite3.DatabaseError as error:
        return f"{DAMAGED}: {error}"
    finally:
        connection.close()
