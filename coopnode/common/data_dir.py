"""The node's data directory: file layout, locking and durable writes.

Only one process holds the lock at a time, and the OS releases it when that process exits.
"""

from __future__ import annotations

import fcntl
import json
import os
import pwd
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from msgspec import Struct

from coopnode import HOME_ENV_VAR
from coopnode.common.errors import NodeError

TENANTS_DIR = "hosted"
"""The subdirectory of a host's data directory that has a data directory and a `NAME.json` for each tenant."""
PREVIOUS_PREFIX = "before-"
"""Name prefix of data moved aside by a restore. It is never deleted automatically."""
_RESTORE_PLAN_FILE = "plan.json"
_KEPT_ON_RESTORE = frozenset(
    {"lock", "backup.lock", "backups", "hosted", "incoming", "disk-reserve", "setup.json", "tls"}
)
"""Files and directories that restoring a backup leaves in place. Hosted sellers have their own backups, and
the TLS certificate belongs to the machine.
"""


SERVICE_DATA_DIR = Path("/var/lib/coopnode")
"""Data directory of the system service. Commands for that node must run under its account."""


def get_default_data_dir() -> Path:
    """Return $COOPNODE_HOME, or else ~/.local/share/coopnode."""
    configured = os.environ.get(HOME_ENV_VAR)
    if configured:
        return Path(configured)
    base = os.environ.get("XDG_DATA_HOME")
    return (Path(base) if base else Path.home() / ".local" / "share") / "coopnode"


class DataDirectory:
    """The paths within a data directory."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.database = path / "node.db"
        self.keys = path / "keys.json"
        self.config = path / "config.toml"
        self.high_water = path / "high-water.json"
        self.index = path / "index"
        self.templates = self.index / "templates"
        """Compiled templates. Like the search index, they are never backed up and can be deleted."""
        self.images = path / "images"
        self.columns = path / "columns.json"
        self.layouts = path / "confirmed-layouts"
        self.runtime_file = path / "control.json"
        self.log = path / "node.log"
        """The output of the latest `coopnode run --detach`."""
        self.single_copy = path / "single-copy"
        self.incoming = path / "incoming"
        self.other_copies = path / "other-copies"
        self.disk_reserve = path / "disk-reserve"
        self.tls = path / "tls"
        self.backups = path / "backups"
        self.held_backups = self.backups / "held"
        self.backup_log = path / "backup-log"
        self.settings_trial = path / "settings-trial.json"
        self.setup_draft = path / "setup.json"
        self._lock_path = path / "lock"

    def exists(self) -> bool:
        """Return whether the directory contains a node."""
        return self.keys.exists()

    def find_host_config(self) -> Path | None:
        """Return the file for the settings that a host has made for this tenant, or None if this is not a tenant.

        It may not exist yet. It lies outside this directory, so that no archive or backup can supply it.
        """
        for path in (self.path.absolute(), self.path.resolve()):
            if path.parent.name == TENANTS_DIR and path.with_suffix(".json").exists():
                return path.with_suffix(".toml")
        return None

    def check_accessible(self) -> None:
        """Raise NodeError if the current account cannot access the directory."""
        if self.path.is_dir() and not os.access(self.path, os.R_OK | os.X_OK):
            raise NodeError(
                "Only its owner can access {path}. Run the command as that account: sudo -u {owner} coopnode "
                "--home {path} ...",
                path=self.path,
                owner=_get_user_name(self.path.stat().st_uid),
            )

    def check_exists(self) -> None:
        """Raise NodeError if there is no node here. Completes an interrupted restore first."""
        if self.is_restoring:
            with self.lock():
                self.finish_restore()
        if not self.exists() and SERVICE_DATA_DIR.is_dir() and self.path != SERVICE_DATA_DIR:
            raise NodeError(
                "There is no node in {path}. The system service's node is in {service_data_dir}: sudo -u "
                "{name} coopnode --home {service_data_dir} ...",
                path=self.path,
                service_data_dir=SERVICE_DATA_DIR,
                name=SERVICE_DATA_DIR.name,
            )
        if not self.exists():
            raise NodeError(
                "There is no node in {path}. Set one up with `coopnode run` or `coopnode init`, or select its "
                "data directory with --home.",
                path=self.path,
            )

    def is_duplicate(self) -> bool:
        """Return whether the files were copied since the node last started. A disk image goes unnoticed."""
        try:
            # No copying tool preserves either. Some container runtimes change only the first, with the files' owner.
            is_changed = (self.backup_log / "origin").read_bytes() != self._get_origin()
            return is_changed and (self.backup_log / "inode").read_bytes() != self._get_inode()
        except OSError:
            return False

    def record_origin(self) -> None:
        """Make these files the original for `is_duplicate`. A full disk is no error."""
        with suppress(OSError):
            self.backup_log.mkdir(mode=0o700, exist_ok=True)
            (self.backup_log / "anchor").touch()
            (self.backup_log / "origin").write_bytes(self._get_origin())
            (self.backup_log / "inode").write_bytes(self._get_inode())

    def _get_inode(self) -> bytes:
        return b"%d" % (self.backup_log / "anchor").stat().st_ino

    def _get_origin(self) -> bytes:
        return b"%d" % (self.backup_log / "anchor").stat().st_ctime_ns

    def get_used_bytes(self) -> int:
        """Return the total size of the directory's contents, without the copy that continuous backup sends."""
        total = 0
        for entry in self.path.rglob("*"):
            with suppress(OSError):  # deleted in the meantime
                total += 0 if entry.parent == self.backup_log else entry.stat().st_size
        return total

    def get_free_bytes(self) -> int:
        """Return the free space on the directory's disk."""
        return shutil.disk_usage(self.path).free

    def create(self) -> None:
        """Create the directory, accessible only by its owner."""
        try:
            mkdir_durably(self.path)
            self.path.chmod(0o700)
        except OSError as error:
            raise NodeError(
                "Cannot create the directory {path}: {reason}.", path=self.path, reason=error.strerror
            ) from error

    @property
    def is_restoring(self) -> bool:
        """Whether restoring a backup was interrupted while the files were being swapped."""
        return (self.incoming / _RESTORE_PLAN_FILE).exists()

    def commit_restore(self, previous_name: str) -> None:
        """Replace the node's data with the backup unpacked in the `incoming` directory. The caller must hold the lock.

        The old data moves to the directory `previous_name`. After a crash, `check_exists` completes the restore.
        """
        fsync_tree(self.incoming)
        old = [
            entry.name
            for entry in self.path.iterdir()
            if entry.name not in _KEPT_ON_RESTORE and not entry.name.startswith(PREVIOUS_PREFIX)
        ]
        write_durably(self.incoming / _RESTORE_PLAN_FILE, json.dumps({"before": previous_name, "old": old}).encode())
        self.finish_restore()

    def finish_restore(self) -> None:
        """Move a restored backup's files into place, if `commit_restore` has started one. Idempotent."""
        try:
            plan = json.loads((self.incoming / _RESTORE_PLAN_FILE).read_bytes())
        except FileNotFoundError:
            return
        previous_dir = self.path / plan["before"]
        if plan["old"]:
            previous_dir.mkdir(mode=0o700, exist_ok=True)
        for name in plan["old"]:
            if (self.path / name).exists() and not (previous_dir / name).exists():
                (self.path / name).rename(previous_dir / name)
        if plan["old"]:
            fsync_path(previous_dir)  # sync the destination first, so a crash cannot lose the files
        fsync_path(self.path)
        # Move the keys last: a directory without them counts as empty.
        for entry in sorted(self.incoming.iterdir(), key=lambda entry: entry.name == self.keys.name):
            if entry.name != _RESTORE_PLAN_FILE:
                entry.rename(self.path / entry.name)
        fsync_path(self.path)
        shutil.rmtree(self.incoming)
        fsync_path(self.path)  # otherwise a power failure could bring back a stale plan

    def lock(self) -> DirectoryLock:
        """Lock the directory for this process. Raises NodeError if another process holds it."""
        return DirectoryLock(self._lock_path)

    def get_socket_path(self, name: str) -> Path:
        """Return a path for a Unix socket, in a temporary directory if it would be too long here."""
        path = self.path / name
        if len(os.fsencode(path)) < 100:  # sockaddr_un holds 107 bytes
            return path
        return Path(tempfile.mkdtemp(prefix="coopnode-")) / name


class RuntimeInfo(Struct, frozen=True):
    """The socket, URL and PID that a running node records in its data directory."""

    socket: Path
    url: str
    pid: int


def read_runtime_info(data_dir: DataDirectory) -> RuntimeInfo | None:
    """Read the runtime file, or return None if there is none. It may be stale after a crash.

    In a directory that was copied or moved, it is ignored: it describes whichever node runs in the original place.
    """
    try:
        content = json.loads(data_dir.runtime_file.read_bytes())
        if "home" in content and not data_dir.path.samefile(content["home"]):
            return None
        return RuntimeInfo(Path(content["socket"]), str(content["url"]), int(content["pid"]))
    except (OSError, ValueError, KeyError, TypeError):
        return None


class DirectoryLock:
    """An exclusive lock on a directory. Use as a context manager or call `release`."""

    def __init__(self, path: Path) -> None:
        _check_owner(path.parent)
        try:
            self._fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise NodeError(
                "Cannot use the data directory {parent}: {reason}.", parent=path.parent, reason=error.strerror
            ) from error
        try:
            fcntl.flock(self._fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            os.close(self._fd)
            raise NodeError(
                "Another process is using the data directory {parent}. If a node is running there, commands "
                "connect to it automatically; otherwise stop the setup wizard, or wait for the other command.",
                parent=path.parent,
            ) from error

    def release(self) -> None:
        """Release the lock."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1

    def __enter__(self) -> DirectoryLock:
        """Return the lock."""
        return self

    def __exit__(self, *_: object) -> None:
        """Release the lock."""
        self.release()


def _get_user_name(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"#{uid}"


def _check_owner(path: Path) -> None:
    """Raise NodeError if running as root in another user's directory, since that user could not open new files."""
    if os.geteuid() != 0 or not path.exists() or (owner := path.stat().st_uid) == 0:
        return
    name = _get_user_name(owner)
    raise NodeError(
        "The data directory {path} belongs to '{name}'. Prefix the command with: sudo -u '{name}'", path=path, name=name
    )


def mkdir_durably(path: Path, *, mode: int = 0o777) -> None:
    """Create a directory and its parents, and fsync the new entries."""
    missing = [directory for directory in (path, *path.parents) if not directory.exists()]
    path.mkdir(mode=mode, parents=True, exist_ok=True)
    for directory in missing:
        fsync_path(directory.parent)


@contextmanager
def serialize_writes(directory: Path) -> Iterator[None]:
    """Wait until no other process is inside this block for the same directory."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def write_durably(path: Path, data: bytes, *, mode: int = 0o600) -> None:
    """Atomically and durably replace a small file."""
    temporary = path.with_name(path.name + ".new")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, mode)
    try:
        remaining = memoryview(data)
        while remaining:  # a nearly full disk causes a short write; only the next one fails
            remaining = remaining[os.write(descriptor, remaining) :]
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
    temporary.replace(path)
    fsync_path(path.parent)


def delete_path(path: Path) -> None:
    """Delete a file, or a directory with its contents."""
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink()


def fsync_tree(path: Path) -> None:
    """Fsync a directory and everything in it."""
    for entry in (*path.rglob("*"), path):
        fsync_path(entry)


def fsync_path(path: Path) -> None:
    """Fsync a directory's entries or a file's contents."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
