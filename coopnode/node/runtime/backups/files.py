"""Backup files: a single copy of a shop, or what a holder keeps for a member.

Both are an uncompressed ZIP archive of a store's directory, which only the owner's recovery sheet opens. A single copy
is one generation with one commit, which holds the images and documents too.
"""

from __future__ import annotations

import re
import shutil
import tempfile
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from typing import IO

import msgspec

from coopnode.common.data_dir import DataDirectory, DirectoryLock, fsync_path, mkdir_durably
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.runtime.archives import archive
from coopnode.node.runtime.backups import old_files, records, state
from coopnode.node.runtime.backups.models import BackupInfo
from coopnode.node.runtime.backups.records import BackupRecord, CommitRecord
from coopnode.node.runtime.backups.stores import LogDirectory
from coopnode.node.state.context import NodeContext
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage import Transaction, open_database, snapshot
from coopnode.node.storage.change_log import ChangeLog
from coopnode.node.storage.engines import open_read_only
from coopnode.protocol import backups
from coopnode.protocol.errors import ProtocolError

_INFO_FILE = "info"
_ENTRY_NAME = re.compile(rf"{backups.NAME_PATTERN}\.(json|log|times)|{_INFO_FILE}")
_FILE_NAME = re.compile(r"coopnode-([0-9a-f]{8})-[0-9]{8}-[0-9]{9}\.backup")
_ZIP_MAGIC = b"PK\x03\x04"
_ZIP_ERRORS = (zipfile.BadZipFile, zlib.error, EOFError, KeyError, RuntimeError, ValueError)


@contextmanager
def backup_lock(data_dir: DataDirectory) -> Iterator[None]:
    """Hold the backup lock, and delete the single copy in the data directory afterward."""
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
            shutil.rmtree(data_dir.single_copy, ignore_errors=True)


# Writing


def copy_shop(tx: Transaction, context: NodeContext) -> BackupInfo:
    """Write a single copy to a fixed path in the data directory. Call `save_file` next. Raises OSError."""
    coop = "" if context.coop is None else context.coop.state.name
    info = BackupInfo(context.config.name, context.member_id.hex(), coop, context.get_confirmed_time_ms())
    write_single_copy(tx, info, context.keys, context.data_dir, context.env)
    return info


def write_single_copy(
    tx: Transaction,
    info: BackupInfo,
    keys: MemberKeys,
    data_dir: DataDirectory,
    env: Environment,
    *,
    is_for_rollback: bool = False,
) -> None:
    """Fill the directory `DataDirectory.single_copy`. The database may have an older schema. Raises OSError."""
    directory = LogDirectory(data_dir.single_copy)
    shutil.rmtree(directory.path, ignore_errors=True)
    mkdir_durably(directory.path, mode=0o700)
    name = backups.format_name(keys.identity.current.epoch, backups.MAX_NUMBER, env.random_bytes(4))
    with ExitStack() as resources:
        if not ChangeLog(tx.connection).is_supported:  # A backup holds the rows as SQLite has them.
            database = directory.path / "node.db"
            resources.callback(database.unlink, missing_ok=True)
            snapshot.create_snapshot(tx, database)
            tx = resources.enter_context(open_read_only(database))
        changes = ChangeLog(tx.connection)
        saved = state.load_state(tx)
        commit = CommitRecord(
            info.created_at_ms, 0, changes.get_counters(), saved.known_sizes, continued_proofs=saved.proofs
        )
        contents = chain[BackupRecord](
            [records.build_snapshot_record(changes, keys, is_single_copy=True)],
            changes.iter_rows(keys.identity.member_id, is_for_rollback=is_for_rollback),
            records.iter_file_records([*records.list_settings(data_dir), *records.list_images(data_dir)]),
            [commit],
        )
        with records.open_log(directory.path, backups.LogPosition(name), keys, data_dir, env) as log:
            log.write_commit(contents)
    directory.record_append(name, log.position.offset, info.created_at_ms, is_first=True)
    (directory.path / _INFO_FILE).write_bytes(msgspec.json.encode(info))


def save_file(data_dir: DataDirectory, info: BackupInfo, destination: Path) -> Path:
    """Write the data directory's single copy to one file atomically, and return its path.

    *destination* is a new file, or a directory in which a timestamped file is created. Raises InvalidInputError if the
    file exists, or OSError.
    """
    file = destination
    if destination.is_dir():
        prefix = f"coopnode-{info.member[:8]}-"
        file = destination / f"{prefix}{format_timestamp(info.created_at_ms)}.backup"
        for stale in destination.glob(f"{prefix}*.backup.part"):  # left by an interrupted backup
            stale.unlink()
    archive.check_not_exists(file)
    partial = file.with_name(file.name + ".part")
    try:
        with archive.create_private_file(partial) as raw:
            write_zip(data_dir.single_copy, raw)
        fsync_path(partial)
        partial.replace(file)
        fsync_path(file.parent)  # must be durable before older backups are pruned
    finally:
        partial.unlink(missing_ok=True)
    return file


def write_zip(directory: Path, file: IO[bytes]) -> None:
    """Write the logs in *directory* to *file*. They only grow, so the node may keep running. Raises OSError."""
    with zipfile.ZipFile(file, "w", strict_timestamps=False) as output:
        # Receipts first, so that they never describe more than the log that follows.
        for path in sorted(directory.iterdir(), reverse=True):
            if _ENTRY_NAME.fullmatch(path.name):
                output.write(path, path.name)


def prune_files(file: Path, count: int) -> list[Path]:
    """Delete all but the newest `count` backups of this node next to `file`; return the deleted paths.

    Only files with generated names are considered. `file` counts as the newest, even if others were made while the
    clock was ahead.
    """
    own_match = _FILE_NAME.fullmatch(file.name)
    assert own_match is not None
    paths = (
        path
        for path in file.parent.iterdir()
        if (match := _FILE_NAME.fullmatch(path.name)) and match[1] == own_match[1]
    )
    older = sorted(paths, key=lambda path: (path == file, path), reverse=True)[count:]
    for path in older:
        path.unlink()
    return older


def format_timestamp(now_ms: int) -> str:
    """Format a UTC timestamp for sortable file names."""
    return f"{datetime.fromtimestamp(now_ms // 1_000, UTC):%Y%m%d-%H%M%S}{now_ms % 1_000:03}"


# Reading


def read_info(file: Path) -> BackupInfo:
    """Return what a single copy says about itself. Raises NodeError or OSError."""
    if old_files.is_old_file(file):
        return old_files.read_info(file)
    with _open_zip(file) as source, source.open(_INFO_FILE) as info:
        return msgspec.json.decode(info.read(4_096), type=BackupInfo)


def verify_file(file: Path, passphrase: str | None) -> BackupInfo:
    """Check a single copy's checksums and signatures, which needs no sheet. Raises NodeError or StorageError.

    Only a file from release 0.3 may need the *passphrase*.
    """
    with tempfile.TemporaryDirectory(prefix="coopnode-check-") as scratch:
        if old_files.is_old_file(file):
            extracted = DataDirectory(Path(scratch))
            info = old_files.extract(file, passphrase, extracted)
            with closing(open_database(extracted.database)):  # as a restore does, which refuses an unknown schema
                return info
        directory = LogDirectory(Path(scratch))
        extract_zip(file, directory.path)
        try:
            counts = [sum(1 for _ in directory.iter_entries(log.name, log.size)) for log in directory.list_logs()]
        except ProtocolError as error:
            raise NodeError(old_files.CORRUPT_MESSAGE) from error
    if not any(counts):
        raise NodeError(old_files.CORRUPT_MESSAGE)
    return read_info(file)


def extract_zip(file: Path, directory: Path) -> None:
    """Put the logs in a backup file into *directory*. Raises InvalidInputError or OSError."""
    with _open_zip(file) as source:
        entries = [entry for entry in source.infolist() if _ENTRY_NAME.fullmatch(entry.filename)]
        # The sizes rule out an archive that unpacks to more than itself.
        if not entries or sum(entry.file_size for entry in entries) > file.stat().st_size:
            raise InvalidInputError(old_files.CORRUPT_MESSAGE)
        for entry in entries:
            with source.open(entry) as content, (directory / entry.filename).open("wb") as target:
                shutil.copyfileobj(content, target)


def check_is_backup(file: Path) -> None:
    """Raise InvalidInputError unless *file* begins like a backup file of this release, or OSError."""
    with file.open("rb") as raw:
        if raw.read(len(_ZIP_MAGIC)) != _ZIP_MAGIC:
            raise InvalidInputError(
                "This file was not created by `coopnode backup`, or was created by a newer version."
            )


@contextmanager
def _open_zip(file: Path) -> Iterator[zipfile.ZipFile]:
    check_is_backup(file)
    try:
        with zipfile.ZipFile(file) as source:
            yield source
    except _ZIP_ERRORS as error:
        raise InvalidInputError(old_files.CORRUPT_MESSAGE) from error
