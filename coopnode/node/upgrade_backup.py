"""Automatic backup before a new version migrates the database.

The result is a regular backup that the old version's `coopnode restore` accepts. If there is no space for it, the
upgrade proceeds with a warning.
"""

from __future__ import annotations

import logging
import os
import shutil
from pathlib import Path

from coopnode import __version__
from coopnode.common import config
from coopnode.common.data_dir import PREVIOUS_PREFIX, DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.core import keystore
from coopnode.node.rpc_schemas import BackupSource
from coopnode.storage import StorageError, snapshot, versions
from coopnode.storage.engines import open_read_only

log = logging.getLogger(__name__)
UPGRADE_BACKUP_PREFIX = f"{PREVIOUS_PREFIX}upgrade-"
"""File name prefix of these backups. A restore leaves them in place."""
MIN_FREE_BYTES = 64 * 1024 * 1024
"""Space that must remain free after the backup, for the migration itself."""


def backup_before_upgrade(data_dir: DataDirectory, passphrase: str | None, env: Environment) -> str:
    """Back up a node written by an older version. Return a notice for the operator, or "".

    Raises StorageError if this version cannot use the database, and NodeError if it is in use.
    """
    url = config.load_config(data_dir.config).database_url
    if not url and not data_dir.database.exists():
        return ""
    try:
        with open_read_only(data_dir.database, url) as tx:
            version_error = versions.describe_incompatible_schema(tx.connection)
            is_older = versions.needs_upgrade(tx.connection)
    except StorageError:
        return ""  # corrupt or unreachable: reported when the database is opened
    if version_error:
        is_legacy = version_error in (versions.LEGACY_SCHEMA_MESSAGE, versions.UNKNOWN_SCHEMA_MESSAGE)
        raise StorageError(version_error + ("" if is_legacy else _get_rollback_hint(data_dir)))
    if not is_older:
        return ""
    keys = keystore.load_keys(data_dir.keys, passphrase)
    from coopnode.node import backup

    with data_dir.lock(), backup.backup_lock(data_dir):
        file, reason = _create_backup(data_dir, url, keys.identity.member_id, env)
    if file is None:
        return f"This node is being upgraded from an earlier version of coopnode. No backup was made: {reason}."
    return (
        "This node is being upgraded from an earlier version of coopnode. To roll back, install that version. "
        f"Only if the upgrade has damaged your data, run: coopnode restore {file}"
    )


def list_upgrade_backups(data_dir: DataDirectory) -> list[Path]:
    """Return the pre-upgrade backups, newest first."""
    return sorted(data_dir.path.glob(f"{UPGRADE_BACKUP_PREFIX}*.backup"), reverse=True)


def _get_rollback_hint(data_dir: DataDirectory) -> str:
    backups = list_upgrade_backups(data_dir)
    return f" Or restore the backup made before the upgrade: coopnode restore {backups[0]}" if backups else ""


def _create_backup(data_dir: DataDirectory, url: str, member_id: bytes, env: Environment) -> tuple[Path | None, str]:
    """Back up the node and delete older upgrade backups. Return (path, "") on success, or (None, reason)."""
    from coopnode.node import backup
    from coopnode.node.archives import archive

    for path in data_dir.path.glob(f"{UPGRADE_BACKUP_PREFIX}*.part"):  # left by an interrupted upgrade
        path.unlink()
    old_backups = list_upgrade_backups(data_dir)
    try:
        if url:
            log.info("copying the database from PostgreSQL before upgrading to %s", __version__)
            with open_read_only(data_dir.database, url) as tx:
                snapshot.create_snapshot(tx, data_dir.database_copy)
        else:
            snapshot.checkpoint_wal(data_dir.database)
            if old_backups and old_backups[0].stat().st_mtime_ns >= data_dir.database.stat().st_mtime_ns:
                return old_backups[0], ""  # reuse the backup of an unfinished upgrade
        files = [
            data_dir.database_copy if url else data_dir.database,
            *(data_dir.path / name for name in backup.INCLUDED_FILES),
            *archive.find_own_images(data_dir).values(),
        ]
        missing_bytes = (
            sum(path.stat().st_size for path in files if path.exists()) + MIN_FREE_BYTES - data_dir.get_free_bytes()
        )
        if missing_bytes > 0:
            return None, f"not enough disk space ({missing_bytes / 1e6:,.0f} MB more needed)"
        log.info("backing up the node before upgrading to %s; this can take minutes", __version__)
        if not url:
            _link_or_copy(data_dir.database, data_dir.database_copy)
        source = BackupSource(config.load_config(data_dir.config).name, member_id.hex(), coop="")
        file = data_dir.path / f"{UPGRADE_BACKUP_PREFIX}{backup.format_timestamp(env.now_ms())}.backup"
        backup.write_backup(data_dir, source, file, env, None)
    except (OSError, StorageError, NodeError) as error:
        log.warning("backup before the upgrade to %s failed: %s", __version__, error)
        return None, "it could not be written to disk"
    for path in old_backups:
        path.unlink()
    return file, ""


def _link_or_copy(database: Path, destination: Path) -> None:
    """Hard-link the database, or copy it if the file system does not support links."""
    destination.unlink(missing_ok=True)
    try:
        os.link(database, destination)
    except OSError:
        shutil.copyfile(database, destination)
