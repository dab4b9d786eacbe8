"""This version works on the database and settings of the next one, and keeps what it does not know."""

from __future__ import annotations

import signal
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.common import config
from coopnode.common.errors import NodeError
from coopnode.node.storage import StorageError, integrity, open_database, salvage, snapshot
from coopnode.node.storage.migrations import _create_migration, is_additive
from tests.node.runtime.next_version import assert_next_version_has_note, upgrade_and_write_note, url
from tests.node.storage.old_databases import KILLED_MIGRATION_SCRIPT, ROOT
from tests.support.migrations import pending_migrations

__all__ = ["url"]


pytestmark = pytest.mark.on_file


def test_newer_tables_survive_repair(tmp_path: Path) -> None:
    upgrade_and_write_note(tmp_path / "node.db")
    salvage.salvage_database(tmp_path / "node.db", tmp_path / "repaired.db")
    assert_next_version_has_note(tmp_path / "repaired.db")


def test_newer_columns_get_their_defaults_and_survive_overwriting(tmp_path: Path, url: str) -> None:
    sql = """
        ALTER TABLE meta ADD COLUMN kind TEXT NOT NULL DEFAULT 'TEXT';
        ALTER TABLE meta ADD COLUMN weight INTEGER NOT NULL DEFAULT -1;
        ALTER TABLE meta ADD COLUMN salt BLOB NOT NULL DEFAULT x'00ff';
        ALTER TABLE meta ADD COLUMN note TEXT;
    """
    with pending_migrations(_create_migration("v900_next", sql)):
        open_database(tmp_path / "node.db", url).close()
    with closing(open_database(tmp_path / "node.db", url)) as database:
        database.write(lambda tx: tx.meta.set("motto", b"old"))
        database.write(lambda tx: tx.connection.execute("UPDATE meta SET note = 'kept'"))
        database.write(lambda tx: tx.meta.set("motto", b"new"))
        query = "SELECT value, kind, weight, salt, note FROM meta WHERE name = 'motto'"
        row = database.read(lambda tx: tx.connection.execute(query).fetchone())
    assert row == (b"new", "TEXT", -1, b"\0\xff", "kept")


def test_columns_may_be_in_another_order_than_in_a_new_database(tmp_path: Path) -> None:
    path = tmp_path / "node.db"
    color = _create_migration("art.v001_color", "ALTER TABLE meta ADD COLUMN color TEXT DEFAULT 'red'")
    mood = _create_migration("diary.v001_mood", "ALTER TABLE meta ADD COLUMN mood TEXT DEFAULT 'calm'")
    with pending_migrations(mood):
        open_database(path).close()
    with pending_migrations(color, mood):
        with closing(open_database(path)) as database:
            database.write(lambda tx: tx.meta.set("motto", b""))
            assert database.read(integrity.check_structure, lambda: False) == ()
        snapshot.check_schema(path)
        salvage.salvage_database(path, tmp_path / "repaired.db")
    with closing(sqlite3.connect(tmp_path / "repaired.db")) as repaired:
        assert repaired.execute("SELECT color, mood FROM meta WHERE name = 'motto'").fetchone() == ("red", "calm")


def test_column_that_no_migration_added_is_refused_in_a_backup(tmp_path: Path) -> None:
    with closing(open_database(tmp_path / "node.db")) as database:
        database.write(lambda tx: tx.connection.execute("ALTER TABLE jobs ADD COLUMN trap TEXT CHECK (kind = '')"))
    with pytest.raises(StorageError, match="tables have been altered"):
        snapshot.check_schema(tmp_path / "node.db")


def test_either_version_starts_after_a_killed_upgrade(tmp_path: Path, url: str) -> None:
    path = tmp_path / "node.db"
    open_database(path, url).close()
    command = [sys.executable, "-c", KILLED_MIGRATION_SCRIPT, str(path), url]
    assert subprocess.run(command, cwd=ROOT, check=False, timeout=60).returncode == -signal.SIGKILL
    upgrade_and_write_note(path, url)


@pytest.mark.parametrize(
    "sql",
    [
        "ALTER TABLE jobs ADD COLUMN note TEXT NOT NULL",
        "ALTER TABLE jobs ADD COLUMN note TEXT DEFAULT '' CHECK (kind <> 'email')",
        "ALTER TABLE jobs ADD COLUMN note TEXT REFERENCES meta (name)",
        "ALTER TABLE jobs RENAME COLUMN origin TO source",
        "CREATE TABLE notes (a TEXT); DROP TABLE jobs",
        "CREATE UNIQUE INDEX one_value ON meta (value)",
        "CREATE TABLE notes (name TEXT references meta (name))",
        "INSERT INTO jobs SELECT * FROM jobs",
        "UPDATE meta SET value = x''",
    ],
)
def test_migration_that_affects_existing_tables_prevents_rollback(tmp_path: Path, sql: str) -> None:
    assert not is_additive(sql)
    with pending_migrations(_create_migration("v900_next", sql)):
        open_database(tmp_path / "node.db").close()
    with pytest.raises(StorageError, match="newer version"):
        open_database(tmp_path / "node.db")


def test_column_must_not_hide_the_rowid() -> None:
    assert is_additive("ALTER TABLE messages ADD COLUMN row_id INTEGER DEFAULT 1")
    assert not is_additive("ALTER TABLE messages ADD COLUMN ROWID INTEGER DEFAULT 1")


def test_forged_definitions_are_refused(tmp_path: Path) -> None:
    upgrade_and_write_note(tmp_path / "node.db")
    with closing(sqlite3.connect(tmp_path / "node.db")) as connection, connection:
        connection.execute("UPDATE _sqlite_migration_definitions SET statements = 'ATTACH other AS other'")
    with pytest.raises(StorageError, match="newer version"):
        open_database(tmp_path / "node.db")


def test_edited_migration_is_refused(tmp_path: Path) -> None:
    upgrade_and_write_note(tmp_path / "node.db")
    edited = _create_migration("diary.v001_baseline", "CREATE TABLE entries (text TEXT)")
    with pending_migrations(edited), pytest.raises(StorageError, match="does not know and cannot upgrade"):
        open_database(tmp_path / "node.db")


def test_newer_settings_are_kept_and_typos_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "config.toml"
    path.write_text('motto = "Fresh"\n')
    (tmp_path / "known-settings").write_text("motto\npublic_urls\nunused")
    monkeypatch.setenv("COOPNODE_PUBLIC_URLS", "https://shop.example")
    config.update_setting(path, "name", "Mill")
    assert config.load_config(path).name == "Mill"
    assert config.list_ignored_settings(path) == ["motto", "public_urls"]
    path.write_text("prot = 1")
    with pytest.raises(NodeError, match="Did you mean 'port'"):
        config.load_config(path)
