"""Backup files of this release and of release 0.3, for tests that restore them."""

from __future__ import annotations

import base64
import hmac
import json
from pathlib import Path

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.runtime.archives import archive
from coopnode.node.runtime.backups import files, old_files, records, restore
from coopnode.node.runtime.backups.stores import LogDirectory
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import snapshot
from coopnode.node.storage.change_log import RowChange
from tests.support.randomness import seeded_random_bytes


def get_sheet(name: str) -> str:
    """Return the recovery key of a member from `create_data_dir`."""
    return keystore.format_recovery_key(keystore.generate_keys(seeded_random_bytes(f"keys of {name}"))[1])


def write_file(context: NodeContext, destination: Path) -> Path:
    """Do what `coopnode backup` does."""
    with files.backup_lock(context.data_dir):
        return files.save_file(context.data_dir, context.database.read(files.copy_shop, context), destination)


def restore_file(file: Path, recovery_key: str, target: DataDirectory, env: Environment) -> restore.RestoreResult:
    return restore.restore_with_sheet(str(file), restore.RestoreOptions(recovery_key), target, env)


def write_old_file(context: NodeContext, directory: Path, passphrase: str | None = None) -> Path:
    """Write a file as release 0.3 did. tests/compatibility restores a real one."""
    data_dir = context.data_dir
    file = directory / f"old-{context.env.random_bytes(4).hex()}.backup"
    database = file.with_suffix(".db")
    context.database.read(snapshot.create_snapshot, database)
    paths = (data_dir.path / name for name in old_files.INCLUDED_FILES)
    contents = {"node.db": database, **{path.name: path for path in paths if path.exists()}}
    salt = context.env.random_bytes(16)
    key = salt * 2 if passphrase is None else keystore.derive_passphrase_key(passphrase, salt)
    header = {
        "name": context.config.name,
        "member": context.member_id.hex(),
        "coop": "",
        "created_at_ms": context.env.now_ms(),
        "encrypted": passphrase is not None,
        "key" if passphrase is None else "salt": base64.b64encode(key if passphrase is None else salt).decode(),
    }
    line = json.dumps(header).encode() + b"\n"
    with archive.create_private_file(file) as raw:
        raw.write(old_files.MAGIC + line)
        archive.write_archive(raw, hmac.digest(key, line, "sha256"), contents | archive.find_own_images(data_dir))
    database.unlink()
    return file


def read_single_copy(path: Path, recovery_seed: bytes, database: Path) -> dict[str, bytes]:
    """Write the rows in a copy's directory to *database* without migrating it, and return the files by name."""
    (log,) = path.glob("*/*.log")
    entries = LogDirectory(log.parent).iter_entries(log.stem, log.stat().st_size)
    contents = {}
    with snapshot.open_for_replay(database) as changes:
        for record, _ in records.iter_records(entries, [recovery_seed]):
            if isinstance(record, records.SnapshotRecord):
                changes.create_schema(record.schema)
            elif isinstance(record, RowChange):
                changes.apply(record)
            elif isinstance(record, records.CommitRecord):
                changes.commit(record.counters)
            elif isinstance(record, records.FileRecord):
                contents[record.name] = record.content
    return contents
