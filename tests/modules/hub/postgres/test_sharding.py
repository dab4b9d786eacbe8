"""A database whose large tables are sharded by chunk ID over two more servers, as with Citus.

Uses partitions that are foreign tables. Like Citus, they provide no snapshot across servers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from coopnode.node.storage import Database, StorageError, Transaction
from coopnode.node.storage.trie.chunk_cache import ChunkCache
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING
from tests.support import postgres

ANNA = StreamId(bytes(20), 0)
SHARDED_TABLES = {"chunk_entries": "entries", "chunk_bodies": "body"}
Records = dict[bytes, bytes]


@pytest.fixture(scope="module")
def shards() -> Iterator[list[postgres.PostgresServer]]:
    postgres.get_server()  # Skips the test if PostgreSQL is not installed.
    servers = [postgres.PostgresServer(), postgres.PostgresServer()]
    yield servers
    for server in servers:
        server.remove()


@pytest.fixture
def store(tmp_path: Path, shards: list[postgres.PostgresServer]) -> Database:
    coordinator = postgres.get_server()
    path = tmp_path / "node.db"
    coordinator.open_database(path).close()
    statements = [f"SET search_path = {coordinator.url(path).rpartition('%3D')[2]}"]
    statements.append("CREATE EXTENSION IF NOT EXISTS postgres_fdw SCHEMA public")
    for table, column in SHARDED_TABLES.items():
        columns = f"(chunk_id BIGINT NOT NULL, {column} BYTEA NOT NULL"
        statements += f"DROP TABLE {table}", f"CREATE TABLE {table} {columns}) PARTITION BY HASH (chunk_id)"
        for number, shard in enumerate(shards):
            shard.execute(f"DROP TABLE IF EXISTS {table}")
            shard.execute(f"CREATE TABLE {table} {columns}, PRIMARY KEY (chunk_id))")
            name = f'"{shard.folder.name}"'
            statements += (
                f"CREATE SERVER IF NOT EXISTS {name} FOREIGN DATA WRAPPER postgres_fdw"
                f" OPTIONS (host '{shard.folder}', dbname 'postgres')",
                f"CREATE USER MAPPING IF NOT EXISTS FOR coopnode SERVER {name} OPTIONS (user 'coopnode')",
                f"CREATE FOREIGN TABLE {table}_{number} PARTITION OF {table}"
                f" FOR VALUES WITH (MODULUS {len(shards)}, REMAINDER {number})"
                f" SERVER {name} OPTIONS (schema_name 'public', table_name '{table}')",
            )
    coordinator.execute("; ".join(statements))
    return coordinator.open_database(path)


def write_records(tx: Transaction, records: Records | dict[bytes, None]) -> bytes:
    stream_state, _ = tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(ANNA), {LISTING: dict(records)})
    tx.catalogs.set_head(stream_state, b"head")
    return stream_state.root


def make_records(count: int, word: bytes) -> Records:
    return {b"%d" % number: word + b" %d" % number for number in range(count)}


def read_by_iteration(tx: Transaction) -> Records:
    return dict(tx.catalogs.iter_records(ANNA, LISTING))


def read_by_scan(tx: Transaction) -> Records:
    return tx.catalogs.scan(ANNA, LISTING, "", 10**6).records


def read_by_prefetch(tx: Transaction) -> Records:
    tx.catalogs.prefetch_listings((ANNA.member_id, str(number)) for number in range(20))
    return {key: tx.catalogs.get(ANNA, LISTING, key) or b"" for key in make_records(20, b"")}


@pytest.fixture(autouse=True)
def disable_chunk_cache(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ChunkCache.__init__, "__defaults__", (0,))


def test_sharded_database_matches_single_server(store: Database, tmp_path: Path) -> None:
    plain = postgres.get_server().open_database(tmp_path / "plain.db")
    for change in (
        make_records(3_000, b"hammer"),
        make_records(40, b"saw"),
        dict.fromkeys(list(make_records(3_000, b""))[900:]),
    ):
        assert store.write(write_records, change) == plain.write(write_records, change)
        for read in (read_by_iteration, read_by_scan, read_by_prefetch):
            assert store.read(read) == plain.read(read) != {}
        if len(change) == 3_000:
            counts = "SELECT (SELECT count(*) FROM chunk_bodies_0), (SELECT count(*) FROM chunk_bodies_1)"
            assert all(store.read(lambda tx, sql: tx.connection.execute(sql).fetchone(), counts))


@pytest.mark.parametrize("read", [read_by_iteration, read_by_scan, read_by_prefetch])
def test_chunk_missing_on_shard_raises_error(store: Database, read: Callable[[Transaction], Records]) -> None:
    store.write(write_records, make_records(3_000, b"hammer"))

    def read_after_concurrent_write(tx: Transaction) -> Records:
        assert (
            tx.catalogs.get_stream(ANNA) is not None
        )  # The coordinator's snapshot starts here; the shards' start later.
        store.write(write_records, make_records(3_000, b"saw"))
        return read(tx)

    with pytest.raises(StorageError, match="part of a catalog is missing"):
        store.read(read_after_concurrent_write)
    assert store.read(read)[b"7"] == b"saw 7"


def test_read_that_a_write_overtakes_starts_over(store: Database) -> None:
    store.write(write_records, make_records(20, b"hammer"))
    snapshots = []

    def read(tx: Transaction) -> Records:
        snapshots.append(tx.catalogs.get_last_change_seq())
        if len(snapshots) == 1:
            store.write(write_records, make_records(20, b"saw"))
        return read_by_iteration(tx)

    assert (store.read_with_retry(read), snapshots) == (make_records(20, b"saw"), [1, 2])
