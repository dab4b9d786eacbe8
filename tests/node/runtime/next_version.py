"""A database that the next version has upgraded and written to."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.storage import open_database
from coopnode.node.storage.migrations import _create_migration
from tests.support import postgres
from tests.support.migrations import pending_migrations

NEXT_MIGRATIONS = (
    _create_migration("diary.v001_baseline", "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT) STRICT;"),
    _create_migration("diary.v002_index", "CREATE INDEX notes_by_text ON notes (text);"),
)


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.all_parts)])
def url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    return "" if request.param == "sqlite" else postgres.get_server().url(tmp_path / "node.db")


def upgrade_and_write_note(path: Path, url: str = "") -> None:
    open_database(path, url).close()
    with pending_migrations(*NEXT_MIGRATIONS), closing(open_database(path, url)) as database:
        database.write(lambda tx: tx.connection.execute("INSERT INTO notes (text) VALUES ('kept')"))


def assert_next_version_has_note(path: Path, url: str = "") -> None:
    open_database(path, url).close()
    with pending_migrations(*NEXT_MIGRATIONS), closing(open_database(path, url)) as database:
        assert database.read(lambda tx: tx.connection.execute("SELECT text FROM notes").fetchall()) == [("kept",)]
