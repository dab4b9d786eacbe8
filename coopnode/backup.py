"""A node in one file, written while it runs, and put back in its place or elsewhere.

Never deletes a node: what a restore finds goes to a folder beside it. Never puts the high-water mark back, though it
is in the file: a node without it takes itself for a restored one, which it is, and asks the others before it speaks
(specification, 8.6). The thing to understand: the database is copied first and the keys are read after it, so the keys
are never older than what they have signed.
"""

from __future__ import annotations

import base64
import hmac
import json
import re
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, BinaryIO

from coopnode import config as configs
from coopnode import keystore
from coopnode.album import Album
from coopnode.errors import BadInput, NodeError
from coopnode.folder import BEFORE, Folder, Lock, sync_directory
from coopnode.hosting import packing, sealing
from coopnode.store import copying, open_store
from coopnode.world import World

FIRST = b"coopnode backup 1\n"
KEPT = ("keys.json", "config.toml", "columns.json", "high-water.json")
"""Beside the database and the own pictures; all else is made or fetched anew."""
_NAME = re.compile(r"coopnode-([0-9a-f]{8})-[0-9]{8}-[0-9]{9}\.backup")
_MOST_HEADER_BYTES = 4_096


@dataclass(frozen=True, slots=True)
class About:
    """What a backup says of itself to whoever opens the file."""

    name: str
    member: str
    coop: str
    made_ms: int
    is_sealed: bool

    @property
    def made(self) -> str:
        """When it was made, in UTC."""
        return f"{datetime.fromtimestamp(self.made_ms / 1_000, UTC):%Y-%m-%d %H:%M} UTC"


@dataclass(frozen=True, slots=True)
class Restored:
    """What came of a restore."""

    about: About
    before: Path | None
    """Where the node is that was here."""
    keeps_keys: bool
    """Whether the keys that were here are later than those of the backup, and stay."""


@contextmanager
def one_backup(folder: Folder) -> Iterator[None]:
    """Take the right to make a backup, and remove the copy of the database afterwards."""
    try:
        lock = Lock(folder.path / "backup.lock")
    except NodeError as error:
        if isinstance(error.__cause__, BlockingIOError):
            raise NodeError("Another backup of this node is being made: wait until it has ended.") from error
        raise
    with lock:
        try:
            yield
        finally:
            folder.copied.unlink(missing_ok=True)


def write(folder: Folder, said: dict[str, Any], place: Path, world: World, passphrase: str | None) -> Path:
    """Write the copied database, keys, settings and pictures into one file; return its path.

    *said* is the answer of `backup.copy`. *place* is a new file, or a folder, where it gets a name with its time.
    Until it is whole and on the disk it has another name. Raises BadInput where the file exists.
    """
    now_ms = world.now_ms()
    file = place
    if place.is_dir():
        own = f"coopnode-{said['member'][:8]}-"
        file = place / f"{own}{stamp(now_ms)}.backup"
        for one in place.glob(f"{own}*.backup.part"):  # of a backup that was killed
            one.unlink()
    packing.check_free(file)
    files = {"node.db": folder.copied}
    files |= {name: folder.path / name for name in KEPT if (folder.path / name).exists()}
    files |= packing.own_pictures(folder)
    salt = world.random_bytes(sealing.SALT_BYTES)
    # Without a passphrase the key stands in the file: it hides nothing then, and still shows every damage.
    key = world.random_bytes(32) if passphrase is None else keystore.stretch(passphrase, salt)
    header = {
        "restore": f"coopnode restore {file.name}",
        **{name: said[name] for name in ("name", "member", "coop")},
        "made_ms": now_ms,
        "sealed": passphrase is not None,
        "salt" if passphrase is not None else "key": base64.b64encode(salt if passphrase is not None else key).decode(),
    }
    line = json.dumps(header).encode() + b"\n"
    new = file.with_name(file.name + ".part")
    try:
        with packing.created(new) as raw:
            raw.write(FIRST + line)
            packing.write_files(raw, hmac.digest(key, line, "sha256"), world, files)
        new.replace(file)
        sync_directory(file.parent)  # before older backups are removed, and before anybody relies on this one
    finally:
        new.unlink(missing_ok=True)
    return file


def keep_latest(file: Path, count: int) -> list[Path]:
    """Remove older backups of the same node beside *file* until *count* are left; return those that are gone.

    Only files that have got their name here count, so nothing else in that folder is touched.
    """
    own = _NAME.fullmatch(file.name)
    assert own is not None
    beside = (one for one in file.parent.iterdir() if (found := _NAME.fullmatch(one.name)) and found[1] == own[1])
    older = sorted(beside, reverse=True)[count:]
    for one in older:
        one.unlink()
    return older


def read_about(file: Path) -> About:
    """Read what a backup says of itself. Raises NodeError for a file that is none."""
    with file.open("rb") as raw:
        return _read_header(raw)[0]


def check(file: Path, passphrase: str | None) -> About:
    """Read a backup whole, and try all that is in it, without touching any node. Raises NodeError, StoreError."""
    with tempfile.TemporaryDirectory(prefix="coopnode-check-") as scratch:
        return _take_out(file, passphrase, Folder(Path(scratch)))


def restore(file: Path, passphrase: str | None, folder: Folder, world: World) -> Restored:
    """Put the node of a backup into *folder*; one that is there already is set aside.

    Whatever goes wrong or interrupts it before all is on the disk, the old node is as it was. Raises NodeError.
    """
    folder.create()
    with folder.lock():
        folder.end_restore()
        shutil.rmtree(folder.incoming, ignore_errors=True)
        try:
            new = Folder(folder.incoming)
            new.create()
            about = _take_out(file, passphrase, new)
            if new.config.exists() and b"postgres" in new.config.read_bytes():
                configs.put(new.config, "store", "")  # what comes back is a file; the database there stays as it is
            store = open_store(new.database)
            try:
                store.write(lambda tables: tables.sessions.end_all())  # who has logged out since stays out
            finally:
                store.close()
            new.high_water.unlink(missing_ok=True)
            Album(new.pictures).take_over(Album(folder.pictures))  # what was published since the backup names them
            keeps_keys = keystore.is_later(folder.keys, new.keys)
            if keeps_keys:
                shutil.copy2(folder.keys, new.keys)
            had_node = folder.exists() or folder.database.exists()
            before = f"{BEFORE}{stamp(world.now_ms())}"
            folder.take_in(before)
        except BaseException:
            if not folder.is_restoring:
                shutil.rmtree(folder.incoming, ignore_errors=True)
            raise
    return Restored(about, folder.path / before if had_node else None, keeps_keys)


def _take_out(file: Path, passphrase: str | None, new: Folder) -> About:
    with file.open("rb") as raw:
        about, line, header = _read_header(raw)
        try:
            given = base64.b64decode(header["salt" if about.is_sealed else "key"])
        except (KeyError, ValueError, TypeError) as error:
            raise NodeError(_DAMAGED) from error
        if about.is_sealed:
            if passphrase is None:
                raise keystore.WrongPassphrase("This backup is sealed: give the passphrase with which it was made.")
            given = keystore.stretch(passphrase, given)
        try:
            opener = sealing.Opener(raw, hmac.digest(given, line, "sha256"))
            opener.read(0)
        except NodeError as error:
            if about.is_sealed:
                raise keystore.WrongPassphrase("The passphrase is wrong, or this backup is damaged.") from error
            raise NodeError(_DAMAGED) from error
        try:
            packing.take_out(opener, new.path, (*KEPT, "node.db"))
        except NodeError as error:
            raise NodeError(_DAMAGED) from error
    copying.check(new.database)
    configs.load(new.config)
    if not keystore.is_sealed(new.keys):
        keystore.load(new.keys, None)
    return about


_DAMAGED = "This backup is damaged or not whole. Copy it again, or take another one."


def _read_header(raw: BinaryIO) -> tuple[About, bytes, dict[str, Any]]:
    if raw.read(len(FIRST)) != FIRST:
        raise BadInput("This file is no backup of `coopnode backup`, or was written by a newer version.")
    line = raw.readline(_MOST_HEADER_BYTES)
    try:
        said = json.loads(line)
        about = About(
            str(said["name"]), str(said["member"]), str(said["coop"]), int(said["made_ms"]), said["sealed"] is True
        )
        datetime.fromtimestamp(about.made_ms / 1_000, UTC)  # it is shown before anything else is checked
    except (ValueError, KeyError, TypeError, OverflowError, OSError, RecursionError) as error:
        raise NodeError(_DAMAGED) from error
    return about, line, said


def stamp(now_ms: int) -> str:
    """Write a time, in UTC, so that names with it sort by time."""
    return f"{datetime.fromtimestamp(now_ms // 1_000, UTC):%Y%m%d-%H%M%S}{now_ms % 1_000:03}"
