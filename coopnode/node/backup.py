"""Online backup of a node to a single file, and restore.

A restore moves an existing node aside and never deletes it. It omits the high-water mark (the file that records the
last published catalog version), so the node detects the restore and starts a new number series
(protocol/spec/catalog.md). The database is copied before the keys are read, so the keys are never older than the data
they signed.
"""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, BinaryIO

from msgspec import Struct

from coopnode.common import config
from coopnode.common.data_dir import PREVIOUS_PREFIX, DataDirectory, DirectoryLock, fsync_path
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.core import keystore, restore_detection
from coopnode.node.archives import archive, archive_encryption
from coopnode.node.backups import restore
from coopnode.node.backups.rendezvous import HolderRendezvous
from coopnode.node.backups.stores import GENERATION_MS
from coopnode.node.rpc_schemas import BackupSource
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from coopnode.storage import open_database, snapshot
from coopnode.storage.image_store import ImageStore
from coopnode.storage.instance_ids import RUN_IDS_KEY

MAGIC = b"coopnode backup 1\n"
INCLUDED_FILES = ("keys.json", "config.toml", "columns.json", "confirmed-layouts", "known-settings", "high-water.json")
"""Files backed up besides the database and own images. Everything else is regenerated or downloaded."""
_FILE_NAME_PATTERN = re.compile(r"coopnode-([0-9a-f]{8})-[0-9]{8}-[0-9]{9}\.backup")
_SALT_BYTES = 16
_MAX_HEADER_BYTES = 4_096
_CORRUPT_MESSAGE = Message("This backup is corrupt or incomplete. Copy it again or use another backup.")


class BackupInfo(Struct, frozen=True):
    """Metadata from a backup's plaintext header."""

    name: str
    member: str
    coop: str
    created_at_ms: int
    is_encrypted: bool

    @property
    def created_at_text(self) -> str:
        """The creation time, formatted in UTC."""
        return f"{datetime.fromtimestamp(self.created_at_ms / 1_000, UTC):%Y-%m-%d %H:%M} UTC"


class RestoreResult(Struct, frozen=True):
    """The result of a restore."""

    info: BackupInfo
    previous_path: Path | None
    """Where the previous node was moved, if there was one."""
    kept_existing_keys: bool
    """Whether the existing keys were newer than the backup's and were kept."""

    missing_period_ms: tuple[int, int]
    """From the last restored change until now."""
    problems: list[Message]
    """The stores of the continuous backup that could not be used."""

    notes: list[Message]


@contextmanager
def backup_lock(data_dir: DataDirectory) -> Iterator[None]:
    """Hold the backup lock, and delete the temporary database copy afterwards."""
    try:
        lock = DirectoryLock(data_dir.path / "backup.lock")
    except NodeError as error:
        if isinstance(error.__cause__, BlockingIOError):
            raise NodeError("Another backup of this node is in progress. Wait for it to finish.") from error
        raise
    with lock:
        try:
            yield
        finally:
            data_dir.database_copy.unlink(missing_ok=True)


def write_backup(
    data_dir: DataDirectory, source: BackupSource, destination: Path, env: Environment, passphrase: str | None
) -> Path:
    """Write the database copy, keys, settings and images to one file atomically, and return its path.

    Run `SnapshotDatabase` first. `destination` is a new file, or a directory in which a timestamped file is created.
    Raises InvalidInputError if the file exists.
    """
    now_ms = env.now_ms()
    file = destination
    if destination.is_dir():
        prefix = f"coopnode-{source.member[:8]}-"
        file = destination / f"{prefix}{format_timestamp(now_ms)}.backup"
        for stale in destination.glob(f"{prefix}*.backup.part"):  # left by an interrupted backup
            stale.unlink()
    archive.check_not_exists(file)
    files = {"node.db": data_dir.database_copy}
    files |= {name: data_dir.path / name for name in INCLUDED_FILES if (data_dir.path / name).exists()}
    files |= archive.find_own_images(data_dir)
    salt = env.random_bytes(_SALT_BYTES)
    # Without a passphrase the key is stored in the header: no secrecy, but corruption is still detected.
    key = env.random_bytes(32) if passphrase is None else keystore.derive_passphrase_key(passphrase, salt)
    header = {
        "restore": f"coopnode restore {file.name}",
        "name": source.name,
        "member": source.member,
        "coop": source.coop,
        "created_at_ms": now_ms,
        "encrypted": passphrase is not None,
        "salt" if passphrase is not None else "key": base64.b64encode(salt if passphrase is not None else key).decode(),
    }
    line = json.dumps(header).encode() + b"\n"
    partial = file.with_name(file.name + ".part")
    try:
        with archive.create_private_file(partial) as raw:
            raw.write(MAGIC + line)
            archive.write_archive(raw, hmac.digest(key, line, "sha256"), files)
        partial.replace(file)
        fsync_path(file.parent)  # must be durable before older backups are pruned
    finally:
        partial.unlink(missing_ok=True)
    return file


def prune_backups(file: Path, count: int) -> list[Path]:
    """Delete all but the newest `count` backups of this node next to `file`; return the deleted paths.

    Only files with generated names are considered. `file` counts as the newest, even if others were made while the
    clock was ahead.
    """
    own_match = _FILE_NAME_PATTERN.fullmatch(file.name)
    assert own_match is not None
    backups = (
        path
        for path in file.parent.iterdir()
        if (match := _FILE_NAME_PATTERN.fullmatch(path.name)) and match[1] == own_match[1]
    )
    older = sorted(backups, key=lambda path: (path == file, path), reverse=True)[count:]
    for path in older:
        path.unlink()
    return older


def read_backup_info(file: Path) -> BackupInfo:
    """Read a backup's header. Raises NodeError if the file is not a backup."""
    with file.open("rb") as raw:
        return _read_header(raw)[0]


def verify_backup(file: Path, passphrase: str | None) -> BackupInfo:
    """Extract and validate a backup in a temporary directory. Raises NodeError or StorageError."""
    with tempfile.TemporaryDirectory(prefix="coopnode-check-") as scratch:
        extracted = DataDirectory(Path(scratch))
        info = extract_backup(file, passphrase, extracted)
        open_database(extracted.database).close()  # as a restore does, which refuses an unknown schema
        return info


def restore_backup(
    file: Path,
    passphrase: str | None,
    data_dir: DataDirectory,
    env: Environment,
    *,
    get_key_passphrase: Callable[[DataDirectory], str | None] | None = None,
    before_ms: int | None = None,
) -> RestoreResult:
    """Restore a backup file into `data_dir`, moving any existing node aside. Raises NodeError or StorageError.

    With `get_key_passphrase`, which unlocks the restored keys, it also fetches and applies the newer changes from the
    continuous backup, up to `before_ms`.
    """
    with _replace_node(data_dir, env) as (staging, previous_path):
        info = extract_backup(file, passphrase, staging)
        if before_ms is not None and before_ms < info.created_at_ms:
            raise NodeError(restore.TOO_EARLY_MESSAGE)
        if staging.config.exists() and b"postgres" in staging.config.read_bytes():
            # The restored database is SQLite; leave the PostgreSQL one untouched.
            config.update_setting(staging.config, "database_url", "")
        keep_keys = keystore.is_newer_key_file(data_dir.keys, staging.keys)
        if keep_keys:
            shutil.copy2(data_dir.keys, staging.keys)
        newer = restore.CatchUpResult(None, [])
        if get_key_passphrase is not None:
            keys = keystore.load_keys(staging.keys, get_key_passphrase(staging))
            newer = asyncio.run(restore.catch_up(staging, keys, env, before_ms))
        period_ms = _record_missing_period(staging, max(newer.time_ms or 0, info.created_at_ms), env)
    return RestoreResult(info, previous_path, keep_keys, period_ms, newer.problems, newer.notes)


def restore_with_recovery_key(
    source: str,
    recovery_key: str,
    data_dir: DataDirectory,
    env: Environment,
    key_passphrase: str | None,
    before_ms: int | None = None,
    previous_key: str = "",
    rendezvous: HolderRendezvous | None = None,
) -> RestoreResult:
    """Like `restore_backup`, from the continuous backup alone. See `restore.restore_from_sheet` for the arguments.

    The default *rendezvous* goes by the settings in *data_dir* and reports no progress.
    """
    rendezvous = rendezvous or HolderRendezvous(load_local_config(data_dir))
    with _replace_node(data_dir, env) as (staging, previous_path):
        result = asyncio.run(
            restore.restore_from_sheet(
                source, recovery_key, staging, env, key_passphrase, before_ms, previous_key, rendezvous
            )
        )
        assert result.time_ms is not None
        member_id = keystore.load_keys(staging.keys, key_passphrase).identity.member_id
        info = BackupInfo(config.load_config(staging.config).name, member_id.hex(), "", result.time_ms, True)
        period_ms = _record_missing_period(staging, result.time_ms, env)
    return RestoreResult(info, previous_path, False, period_ms, result.problems, result.notes)


def load_local_config(data_dir: DataDirectory) -> config.NodeConfig:
    """Return the settings of a directory that is about to be restored, or the defaults if they are damaged."""
    try:
        return config.load_config(data_dir.config)
    except NodeError:
        return config.NodeConfig()


def update_copy(data_dir: DataDirectory, passphrase: str | None, env: Environment) -> Path | None:
    """Bring a data directory that was copied or imported up to date, if the original has worked on since.

    Returns where the outdated database is kept, or None if there was nothing newer. Settings files stay, because they
    describe this machine. Raises NodeError or StorageError.
    """
    with data_dir.lock():
        rebuilt, keys = DataDirectory(data_dir.incoming), keystore.load_keys(data_dir.keys, passphrase)
        try:
            time_ms = asyncio.run(restore.rebuild_if_outdated(data_dir, rebuilt, keys, env))
            if time_ms is None:
                return None
            _record_missing_period(rebuilt, time_ms, env)
            archive.end_sessions(rebuilt)
            _keep_run_ids(data_dir, rebuilt)
            ImageStore(data_dir.images).import_own_images(ImageStore(rebuilt.images))
            previous = DataDirectory(data_dir.path / f"{PREVIOUS_PREFIX}{format_timestamp(env.now_ms())}")
            previous.create()
            shutil.copy(data_dir.database, previous.database)
            shutil.rmtree(data_dir.index, ignore_errors=True)
            data_dir.high_water.unlink(missing_ok=True)
            rebuilt.database.chmod(0o600)
            for path in (rebuilt.database, previous.database, data_dir.path):
                fsync_path(path)
            rebuilt.database.replace(data_dir.database)  # last, so that the next start repeats an interrupted update
            fsync_path(data_dir.path)
            return previous.path
        finally:
            shutil.rmtree(rebuilt.path, ignore_errors=True)


@contextmanager
def _replace_node(data_dir: DataDirectory, env: Environment) -> Iterator[tuple[DataDirectory, Path | None]]:
    """Yield a directory to fill, and where an existing node will go. That is untouched unless the block succeeds."""
    data_dir.create()
    with data_dir.lock():
        data_dir.finish_restore()
        shutil.rmtree(data_dir.incoming, ignore_errors=True)
        previous_name = f"{PREVIOUS_PREFIX}{format_timestamp(env.now_ms())}"
        try:
            staging = DataDirectory(data_dir.incoming)
            staging.create()
            yield staging, data_dir.path / previous_name if data_dir.exists() or data_dir.database.exists() else None
            archive.end_sessions(staging)  # Do not revive sessions that ended after the backup.
            staging.high_water.unlink(missing_ok=True)
            # Listings published after the backup refer to these images.
            ImageStore(staging.images).import_own_images(ImageStore(data_dir.images))
            data_dir.commit_restore(previous_name)
        except BaseException:
            if not data_dir.is_restoring:
                shutil.rmtree(data_dir.incoming, ignore_errors=True)
            raise


def _keep_run_ids(copy: DataDirectory, rebuilt: DataDirectory) -> None:
    """Do not count the original's later runs as our own, or it would go unnoticed that one is still going."""
    with closing(open_database(copy.database)) as old, closing(open_database(rebuilt.database)) as new:
        run_ids = old.read(lambda tx: tx.meta.get(RUN_IDS_KEY))
        new.write(lambda tx: tx.meta.set(RUN_IDS_KEY, run_ids))


def _record_missing_period(staging: DataDirectory, since_ms: int, env: Environment) -> tuple[int, int]:
    # A last change that is dated in the future was made by a wrong clock, and may be as old as its generation.
    period_ms = (
        (since_ms if since_ms <= env.now_ms() + MAX_CLOCK_SKEW_MS else env.now_ms() - GENERATION_MS),
        env.now_ms(),
    )
    with closing(open_database(staging.database)) as database:
        database.write(restore_detection.record_missing_period, *period_ms)
    return period_ms


def extract_backup(file: Path, passphrase: str | None, target: DataDirectory) -> BackupInfo:
    """Unpack and validate a backup file in the empty directory *target*. Raises NodeError or StorageError."""
    with file.open("rb") as raw, ExitStack() as stack:
        info, line, header = _read_header(raw)
        try:
            key = base64.b64decode(header["salt" if info.is_encrypted else "key"])
        except (KeyError, ValueError, TypeError) as error:
            raise NodeError(_CORRUPT_MESSAGE) from error
        if info.is_encrypted:
            if passphrase is None:
                raise keystore.WrongPassphraseError(
                    "This backup is encrypted. Enter the passphrase it was created with."
                )
            key = keystore.derive_passphrase_key(passphrase, key)
        try:
            reader = archive_encryption.ArchiveDecryptor(raw, hmac.digest(key, line, "sha256"))
            stack.callback(reader.close)
            reader.read(0)
        except NodeError as error:
            if info.is_encrypted:
                raise keystore.WrongPassphraseError("The passphrase is wrong or the backup is corrupt.") from error
            raise NodeError(_CORRUPT_MESSAGE) from error
        try:
            archive.extract_archive(reader, target.path, (*INCLUDED_FILES, "node.db"))
        except NodeError as error:
            raise NodeError(_CORRUPT_MESSAGE) from error
    snapshot.verify_snapshot(target.database)
    config.load_config(target.config)
    if not keystore.is_encrypted(target.keys):
        keystore.load_keys(target.keys, None)
    return info


def _read_header(raw: BinaryIO) -> tuple[BackupInfo, bytes, dict[str, Any]]:
    if raw.read(len(MAGIC)) != MAGIC:
        raise InvalidInputError("This file was not created by `coopnode backup`, or was created by a newer version.")
    line = raw.readline(_MAX_HEADER_BYTES)
    try:
        header = json.loads(line)
        info = BackupInfo(
            str(header["name"]),
            str(header["member"]),
            str(header["coop"]),
            int(header["created_at_ms"]),
            header["encrypted"] is True,
        )
        # validate now: it is displayed before the file is authenticated
        datetime.fromtimestamp(info.created_at_ms / 1_000, UTC)
    except (ValueError, KeyError, TypeError, OverflowError, OSError, RecursionError) as error:
        raise NodeError(_CORRUPT_MESSAGE) from error
    return info, line, header


def format_timestamp(now_ms: int) -> str:
    """Format a UTC timestamp for sortable file names."""
    return f"{datetime.fromtimestamp(now_ms // 1_000, UTC):%Y%m%d-%H%M%S}{now_ms % 1_000:03}"
