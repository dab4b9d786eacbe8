"""On both engines, this version keeps the tables of the next one."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.modules.hub.cli import migrate_database
from coopnode.modules.hub.workers.read_worker import open_reader_database
from coopnode.node.storage import open_database, snapshot
from tests.node.runtime.next_version import assert_next_version_has_note, upgrade_and_write_note, url
from tests.support import postgres

__all__ = ["url"]


pytestmark = pytest.mark.on_file


def test_newer_tables_survive_rollback_and_backup(tmp_path: Path, url: str) -> None:
    upgrade_and_write_note(tmp_path / "node.db", url)
    with closing(open_database(tmp_path / "node.db", url)) as database:
        database.read(snapshot.create_snapshot, tmp_path / "copy.db")
    open_reader_database(tmp_path / "node.db", url).close()
    assert_next_version_has_note(tmp_path / "node.db", url)
    assert_next_version_has_note(tmp_path / "copy.db")


def test_newer_tables_are_not_dropped_by_a_transfer(tmp_path: Path) -> None:
    upgrade_and_write_note(tmp_path / "node.db")
    url = postgres.get_server().url(tmp_path / "node.db")
    migrate_database(DataDirectory(tmp_path), url, replace=True)
    assert_next_version_has_note(tmp_path / "node.db", url)
