"""Schema upgrades are atomic, and an older program never modifies a newer database."""

from __future__ import annotations

import signal
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode import __version__
from coopnode.node.storage import StorageError, database, migrations, open_database, versions
from tests.node.storage.old_databases import KILLED_MIGRATION_SCRIPT, ROOT, create_old_database, read_applied_migrations
from tests.support.migrations import FIRST_PENDING_MIGRATION, pending_migrations

pytestmark = pytest.mark.all_parts


@pytest.fixture(autouse=True)
def later_release() -> Iterator[None]:
    with pending_migrations():
        yield


def test_old_database_is_upgraded_and_records_required_version(tmp_path: Path) -> None:
    path = tmp_path / "node.db"
    assert FIRST_PENDING_MIGRATION not in create_old_database(path)
    for _ in range(2):
        db = open_database(path)
        assert db.read(lambda tx: tx.meta.get("kept")) == b"\x01"
        assert db.read(lambda tx: tx.meta.get(versions.REQUIRED_VERSION_KEY)) == __version__.encode()
        db.close()
    assert FIRST_PENDING_MIGRATION in read_applied_migrations(path)


def test_failed_migration_rolls_back_whole_upgrade(tmp_path: Path) -> None:
    path = tmp_path / "node.db"
    before = create_old_database(path)
    connection = sqlite3.connect(path)
    connection.execute("CREATE TABLE labels (in_the_way INTEGER)")
    connection.commit()
    with pytest.raises(StorageError, match="labels already exists"):
        open_database(path)
    assert read_applied_migrations(path) == before
    connection.execute("DROP TABLE labels")
    connection.commit()
    connection.close()
    open_database(path).close()
    assert FIRST_PENDING_MIGRATION in read_applied_migrations(path)


def test_failed_migration_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    broken = migrations.create_named_migration("notices.v002_pinned", "CREATE TABEL pins")
    monkeypatch.setattr(migrations, "MIGRATIONS", [*migrations.MIGRATIONS, broken])
    with pytest.raises(StorageError, match=r"syntax error \(in migration notices.v002_pinned\)"):
        open_database(tmp_path / "node.db")


def test_killed_upgrade_is_rolled_back(tmp_path: Path) -> None:
    path = tmp_path / "node.db"
    before = create_old_database(path)
    for _ in range(2):
        killed = subprocess.run(
            [sys.executable, "-c", KILLED_MIGRATION_SCRIPT, str(path)], cwd=ROOT, check=False, timeout=60
        )
        assert killed.returncode == -signal.SIGKILL
        assert read_applied_migrations(path) == before
    open_database(path).close()
    assert FIRST_PENDING_MIGRATION in read_applied_migrations(path)


def test_newer_database_error_names_required_version(tmp_path: Path) -> None:
    path = tmp_path / "node.db"
    open_database(path).close()
    connection = sqlite3.connect(path)
    connection.execute("UPDATE _sqlite_migrations SET name = 'v999_later' WHERE name = ?", (FIRST_PENDING_MIGRATION,))
    connection.execute("UPDATE meta SET value = ? WHERE name = ?", (b"7.2.0", versions.REQUIRED_VERSION_KEY))
    connection.commit()
    connection.close()
    with pytest.raises(StorageError) as caught:
        open_database(path)
    assert str(caught.value) == (
        "This data directory was written by a newer version of coopnode (it requires 7.2.0, but this is "
        f"{__version__}). Install that version. Nothing was changed."
    )


def test_full_disk_leaves_old_database_intact(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "node.db"
    before = create_old_database(path)
    connect = database._connect

    def connect_without_space(path: Path, cache_kb: int) -> sqlite3.Connection:
        connection = connect(path, cache_kb)
        connection.execute("PRAGMA max_page_count = 1")  # Caps the database at its current size.
        return connection

    with monkeypatch.context() as patch:
        patch.setattr(database, "_connect", connect_without_space)
        with pytest.raises(StorageError) as caught:
            open_database(path)
    assert str(caught.value) == f"The disk is full. Free up space in {tmp_path} and try again. No data was lost."
    assert read_applied_migrations(path) == before
    open_database(path).close()
    assert FIRST_PENDING_MIGRATION in read_applied_migrations(path)


def test_database_of_version_0_1_is_rejected_and_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "node.db"
    open_database(path).close()
    connection = sqlite3.connect(path)
    connection.execute("DELETE FROM _sqlite_migrations WHERE name NOT LIKE 'v001%'")
    connection.execute("UPDATE _sqlite_migrations SET name = 'm001_first_tables'")
    connection.commit()
    connection.close()
    before = path.read_bytes()
    with pytest.raises(StorageError) as caught:
        open_database(path)
    assert str(caught.value) == (
        "This data directory was created by coopnode 0.1 and cannot be upgraded. Export your listings with that "
        "version (`coopnode stock export`), then run `coopnode init` with a new data directory and import them. "
        "Nothing was changed."
    )
    assert path.read_bytes() == before
