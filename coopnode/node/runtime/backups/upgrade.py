"""Makes a single copy of the shop before a new version migrates its database.

It is a directory, because release 0.3 can restore that and no other form of it. If there is no space for it, the
upgrade proceeds with a warning.
"""

from __future__ import annotations

import logging
from pathlib import Path

from coopnode import __version__
from coopnode.common import config
from coopnode.common.data_dir import PREVIOUS_PREFIX, DataDirectory, delete_path, fsync_path, mkdir_durably
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.node.runtime.backups.models import BackupInfo
from coopnode.node.state import keystore
from coopnode.node.storage import StorageError, snapshot, versions
from coopnode.node.storage.database import convert_page_size
from coopnode.node.storage.engines import open_read_only

log = logging.getLogger(__name__)
UPGRADE_BACKUP_PREFIX = f"{PREVIOUS_PREFIX}upgrade-"
"""Name prefix of these copies. A restore leaves them in place."""


def backup_before_upgrade(data_dir: DataDirectory, passphrase: str | None, env: Environment) -> str:
    """Back up a node written by an older version, then convert its page size. Return a notice for the operator, or "".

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
    from coopnode.node.runtime.backups import files

    with data_dir.lock(), files.backup_lock(data_dir):
        file, reason = _create_backup(data_dir, url, keys, env)
        if file is not None and not url:
            try:
                convert_page_size(data_dir.database)
            except (OSError, StorageError) as error:
                log.warning("the database keeps its page size, so it writes more than it needs to: %s", error)
    if file is None:
        return f"This node is being upgraded from an earlier version of coopnode. No backup was made: {reason}."
    return (
        "This node is being upgraded from an earlier version of coopnode. To roll back, install that version. "
        f"Only if the upgrade has damaged your data, run: coopnode restore --from {file}"
    )


def list_upgrade_backups(data_dir: DataDirectory) -> list[Path]:
    """Return the pre-upgrade backups, newest first."""
    return sorted(data_dir.path.glob(f"{UPGRADE_BACKUP_PREFIX}*"), reverse=True)


def _get_rollback_hint(data_dir: DataDirectory) -> str:
    backups = list_upgrade_backups(data_dir)
    return f" Or restore the backup made before the upgrade: coopnode restore --from {backups[0]}" if backups else ""


def _create_backup(
    data_dir: DataDirectory, url: str, keys: keystore.MemberKeys, env: Environment
) -> tuple[Path | None, str]:
    """Back up the node and delete older upgrade backups. Return (path, "") on success, or (None, reason)."""
    from coopnode.node.runtime.backups import files, own_stores

    old_backups = list_upgrade_backups(data_dir)
    info = BackupInfo(config.load_config(data_dir.config).name, keys.identity.member_id.hex(), "", env.now_ms())
    path = data_dir.path / f"{UPGRADE_BACKUP_PREFIX}{files.format_timestamp(info.created_at_ms)}"
    try:
        if not url:
            snapshot.checkpoint_wal(data_dir.database)
            if old_backups and old_backups[0].stat().st_mtime_ns >= data_dir.database.stat().st_mtime_ns:
                return old_backups[0], ""  # reuse the backup of an unfinished upgrade
        log.info("backing up the node before upgrading to %s; this can take minutes", __version__)
        with open_read_only(data_dir.database, url) as tx:
            files.write_single_copy(tx, info, keys, data_dir, env, is_for_rollback=True)
        mkdir_durably(path, mode=0o700)
        data_dir.single_copy.rename(path / f"{own_stores.FOLDER_PREFIX}{info.member}")
        fsync_path(path)
    except (OSError, StorageError, NodeError) as error:
        log.warning("backup before the upgrade to %s failed: %s", __version__, error)
        return None, getattr(error, "strerror", None) or "it could not be written to disk"
    for old in old_backups:
        delete_path(old)
    return path, ""
