"""Transferring a database to PostgreSQL and back, including interruptions and a non-empty target."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.modules.hub.postgres.transfer import PROGRESS_KEY, clear_database, transfer_database
from coopnode.node.storage import Database, StorageError, Transaction, open_database, snapshot
from coopnode.protocol.catalog.head import StreamId
from tests.support import postgres
from tests.support.table_dump import dump_tables

LISTING_COUNT = 3_000


@pytest.fixture
def source(tmp_path: Path) -> Database:
    """A database with rows in each kind of table."""
    db = open_database(tmp_path / "node.db")

    def fill(tx: Transaction) -> None:
        stream = tx.catalogs.get_or_create_stream(StreamId(b"member of twenty bye", 0))
        listings: dict[bytes, bytes | None] = {
            b"sku %d" % index: b"x" * (index % 700) for index in range(LISTING_COUNT)
        }
        tx.catalogs.apply_deltas(stream, {"listing": listings})
        tx.pending_edits.add([("listing", b"b", b"1"), ("listing", b"a", None), ("listing", b"b", b"2")])
        for number in range(5):
            tx.messages.add(b"thread", b"author", number, b"letter %d" % number, b"data", None, number)
            tx.messages.enqueue(b"letter %d" % number, b"member", 7)
        tx.messages.delete(b"letter 4")
        tx.gossip_items.advance_seq()
        tx.meta.set("name", b"\0\xff")

    db.write(fill)
    return db


def test_round_trip_preserves_all_rows(tmp_path: Path, source: Database) -> None:
    target = postgres.get_server().open_database(tmp_path / "hub")
    back = open_database(tmp_path / "back.db")
    assert transfer_database(source, target, lambda *_: None) == transfer_database(target, back, lambda *_: None) > 20
    assert dump_tables(source) == dump_tables(target) == dump_tables(back)
    for db in (target, back):
        before = db.read(lambda tx: tx.messages.get_last_seq())
        new_id = db.write(lambda tx: tx.messages.add(b"thread", b"author", 9, b"new", b"", None, 9))
        assert new_id > before, "new row IDs follow the existing ones"
    back.close()
    source.close()


def test_interrupted_transfer_resumes(tmp_path: Path, source: Database) -> None:
    target = postgres.get_server().open_database(tmp_path / "hub")
    seen: list[str] = []

    def interrupt(name: str, rows: int) -> None:
        seen.append(name)
        if name == "chunk_bodies":
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        transfer_database(source, target, interrupt)
    resumed: list[str] = []
    transfer_database(source, target, lambda name, _: resumed.append(name))
    assert seen[-1] == "chunk_bodies"
    assert not {"streams", "chunks", "chunk_entries"} & set(resumed)
    assert dump_tables(source) == dump_tables(target)
    assert target.read(lambda tx: tx.meta.get(PROGRESS_KEY)) is None
    source.close()


def test_transfer_restarts_if_source_changed(tmp_path: Path, source: Database) -> None:
    target = postgres.get_server().open_database(tmp_path / "hub")

    def interrupt(name: str, _: int) -> None:
        if name == "messages":
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        transfer_database(source, target, interrupt)
    source.write(lambda tx: tx.meta.set("name", b"other"))
    transfer_database(source, target, lambda *_: None)
    assert dump_tables(source) == dump_tables(target)
    source.close()


def test_non_empty_target_requires_replace(tmp_path: Path, source: Database) -> None:
    target = postgres.get_server().open_database(tmp_path / "hub")
    target.write(lambda tx: tx.meta.set("name", b"another's"))
    with pytest.raises(StorageError, match=r"The target database already contains a node.*--replace"):
        transfer_database(source, target, lambda *_: None)
    assert target.read(lambda tx: tx.meta.get("name")) == b"another's"
    clear_database(target)
    transfer_database(source, target, lambda *_: None)
    assert dump_tables(source) == dump_tables(target)
    source.close()


def test_postgres_backup_is_a_sqlite_file(tmp_path: Path, source: Database) -> None:
    target = postgres.get_server().open_database(tmp_path / "hub")
    transfer_database(source, target, lambda *_: None)
    target.read(snapshot.create_snapshot, tmp_path / "snapshot.db")
    snapshot.verify_snapshot(tmp_path / "snapshot.db")
    copied = open_database(tmp_path / "snapshot.db")
    assert dump_tables(copied) == dump_tables(source)
    copied.close()
    source.close()
    with closing(sqlite3.connect(tmp_path / "snapshot.db")) as connection:
        assert connection.execute("SELECT count(*) FROM messages").fetchone() == (4,)
