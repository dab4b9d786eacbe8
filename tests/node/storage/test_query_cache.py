"""Tests that a connection with cached queries always answers like one without."""

from __future__ import annotations

import random
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.storage import open_database
from coopnode.node.storage.query_cache import CachingConnection

pytestmark = pytest.mark.quick


QUERIES = ("x FROM a WHERE x > ?", "count(*) FROM b WHERE x > ?", "x FROM a JOIN b USING (x) WHERE x > ?")
WRITES = (
    "INSERT OR REPLACE INTO {} VALUES (?)",
    "WITH new (x) AS (SELECT ?) INSERT OR IGNORE INTO {} SELECT x FROM new",
    "UPDATE OR IGNORE {} SET x = x + 1 WHERE x = ?",
    "DELETE FROM {} WHERE x >= ?",
)


def test_results_follow_writes_rollbacks_and_other_connections(tmp_path: Path) -> None:
    rng = random.Random(1)
    statements = list[str]()
    db, other = (sqlite3.connect(tmp_path / "db", isolation_level=None, factory=CachingConnection) for _ in range(2))

    def write(connection: sqlite3.Connection) -> None:
        sql = rng.choice(WRITES).format(rng.choice("ab"))
        values = (rng.randrange(6),)
        if (choice := rng.random()) < 0.5:
            connection.execute(sql, values) if choice < 0.25 else connection.executemany(sql, [values])

    def compare() -> None:
        for query in QUERIES:
            values = (rng.randrange(2),)
            assert list(db.execute(f"SELECT /* cached */ {query}", values)) == list(
                db.execute(f"SELECT {query}", values)
            )

    with closing(db), closing(other):
        db.executescript("CREATE TABLE a (x PRIMARY KEY); CREATE TABLE b (x PRIMARY KEY)")
        db.set_trace_callback(statements.append)
        for _ in range(300):
            for sql in ("BEGIN", "SAVEPOINT item", rng.choice(("ROLLBACK TO item", "RELEASE item"))):
                db.execute(sql)
                compare()
                write(db)
                compare()
            ending = rng.choice(("COMMIT", "ROLLBACK", ""))
            db.execute(ending) if ending else db.rollback()  # as SQLite does by itself if the disk is full
            write(other)
    assert 0 < sum("cached" in sql for sql in statements) < 0.7 * 300 * 6 * len(QUERIES)


@pytest.mark.all_parts
def test_no_write_changes_a_table_that_it_does_not_name(tmp_path: Path) -> None:
    with closing(open_database(tmp_path / "node.db")) as database:
        schema = str(database.read(lambda tx: tx.connection.execute("SELECT sql FROM sqlite_master").fetchall()))
    assert "CREATE TABLE meta" in schema
    assert not [words for words in ("CREATE TRIGGER", "CREATE VIEW", "ON DELETE", "ON UPDATE") if words in schema]
