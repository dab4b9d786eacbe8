"""A PostgreSQL database is backed up before an upgrade, like a SQLite file."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.runtime.backups import upgrade
from coopnode.node.state import keystore
from coopnode.node.storage import StorageError
from coopnode.node.storage.migrations import MIGRATIONS
from tests.node.storage.old_databases import read_applied_migrations
from tests.support import postgres
from tests.support.backups import read_single_copy
from tests.support.migrations import FIRST_PENDING_MIGRATION, pending_migrations

try:
    from coopnode.modules.hub.postgres import database
except (ImportError, StorageError):
    pytest.skip(postgres.MISSING_DRIVER_MESSAGE, allow_module_level=True)


@pytest.fixture(autouse=True)
def later_release() -> Iterator[None]:
    with pending_migrations():
        yield


def test_database_of_version_0_1_is_rejected(tmp_path: Path) -> None:
    url = postgres.get_server().url(tmp_path / "node.db")
    db = database.PostgresDatabase(tmp_path / "node.db", url)
    rename = "UPDATE _sqlite_migrations SET name = 'm001_first_tables' WHERE name LIKE 'v001%'"
    db.write(lambda tx: tx.connection.execute(rename))
    db.close()
    for open_database in (database.PostgresDatabase, database.ReadOnlyPostgresDatabase):
        with pytest.raises(StorageError, match=r"created by coopnode 0\.1 and cannot be upgraded"):
            open_database(tmp_path / "node.db", url)


def test_pre_upgrade_backup_has_previous_schema(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    data_dir = DataDirectory(tmp_path / "home")
    restored_dir = DataDirectory(tmp_path / "taken")
    data_dir.create()
    restored_dir.create()
    keys, recovery_seed = keystore.generate_keys(os.urandom)
    keystore.save_keys(data_dir.keys, keys, None, os.urandom)
    url = postgres.get_server().url(data_dir.database)
    config.save_config(data_dir.config, config.NodeConfig(name="Mill", database_url=url))
    names = [migration.__name__ for migration in MIGRATIONS]
    old_migrations = MIGRATIONS[: names.index(FIRST_PENDING_MIGRATION)]
    del old_migrations[2]  # a module's pending migration can precede those that other modules have applied
    with monkeypatch.context() as patch:
        patch.setattr(database, "MIGRATIONS", old_migrations)
        db = database.PostgresDatabase(data_dir.database, url)
        db.write(lambda tx: tx.meta.set("kept", b"\x01"))
        db.close()

    assert "to roll back" in upgrade.backup_before_upgrade(data_dir, None, Environment()).lower()
    (copy,) = upgrade.list_upgrade_backups(data_dir)
    database.PostgresDatabase(data_dir.database, url).close()
    assert upgrade.backup_before_upgrade(data_dir, None, Environment()) == "", "no migration is pending"
    read_single_copy(copy, recovery_seed, restored_dir.database)
    assert set(read_applied_migrations(restored_dir.database)) == {migration.__name__ for migration in old_migrations}
    connection = sqlite3.connect(restored_dir.database)
    assert connection.execute("SELECT value FROM meta WHERE name = 'kept'").fetchone() == (b"\x01",)
    connection.close()
