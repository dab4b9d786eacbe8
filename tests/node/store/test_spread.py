"""A store whose large tables are spread over two more servers by the id of the chunk, as Citus would spread them.

The means are PostgreSQL's own: partitions that are foreign tables. Like Citus they have no snapshot of all servers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from coopnode.store import Store, StoreError, Tables
from coopnode.store.bodies import Bodies
from protocol.head import Stream
from protocol.records import LISTING
from tests import postgres

ANNA = Stream(bytes(20), 0)
SPREAD = {"chunk_entries": "entries", "chunk_body": "body"}
Records = dict[bytes, bytes]


@pytest.fixture
def shards() -> Iterator[list[postgres.Server]]:
    postgres.server()  # skips where there is none
    servers = [postgres.Server(), postgres.Server()]
    yield servers
    for one in servers:
        one.remove()


@pytest.fixture
def store(tmp_path: Path, shards: list[postgres.Server]) -> Store:
    first, place = postgres.server(), tmp_path / "node.db"
    first.store(place).close()
    said = [f"SET search_path = {first.url(place).rpartition('%3D')[2]}"]
    said.append("CREATE EXTENSION IF NOT EXISTS postgres_fdw SCHEMA public")
    for table, column in SPREAD.items():
        columns = f"(chunk_id BIGINT NOT NULL, {column} BYTEA NOT NULL"
        said += f"DROP TABLE {table}", f"CREATE TABLE {table} {columns}) PARTITION BY HASH (chunk_id)"
        for number, shard in enumerate(shards):
            shard.execute(f"CREATE TABLE {table} {columns}, PRIMARY KEY (chunk_id))")
            name = f'"{shard.folder.name}"'
            said += (
                f"CREATE SERVER IF NOT EXISTS {name} FOREIGN DATA WRAPPER postgres_fdw"
                f" OPTIONS (host '{shard.folder}', dbname 'postgres')",
                f"CREATE USER MAPPING IF NOT EXISTS FOR coopnode SERVER {name} OPTIONS (user 'coopnode')",
                f"CREATE FOREIGN TABLE {table}_{number} PARTITION OF {table}"
                f" FOR VALUES WITH (MODULUS {len(shards)}, REMAINDER {number})"
                f" SERVER {name} OPTIONS (schema_name 'public', table_name '{table}')",
            )
    first.execute("; ".join(said))
    return first.store(place)


def put(tables: Tables, records: Records | dict[bytes, None]) -> bytes:
    held, _ = tables.catalogue.apply(tables.catalogue.open_stream(ANNA), {LISTING: dict(records)})
    tables.catalogue.set_head(held, b"head")
    return held.root


def some(count: int, word: bytes) -> Records:
    return {b"%d" % number: word + b" %d" % number for number in range(count)}


def one_by_one(tables: Tables) -> Records:
    return dict(tables.catalogue.records(ANNA, LISTING))


def swept(tables: Tables) -> Records:
    return tables.catalogue.sweep(ANNA, LISTING, "", 10**6).records


def for_a_page(tables: Tables) -> Records:
    tables.catalogue.look_ahead((ANNA.member_id, str(number)) for number in range(20))
    return {key: tables.catalogue.get(ANNA, LISTING, key) or b"" for key in some(20, b"")}


@pytest.fixture(autouse=True)
def no_body_at_hand(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Bodies.__init__, "__defaults__", (0,))


def test_it_says_what_one_server_says(store: Store, tmp_path: Path) -> None:
    plain = postgres.server().store(tmp_path / "plain.db")
    for change in (some(3_000, b"hammer"), some(40, b"saw"), dict.fromkeys(list(some(3_000, b""))[900:])):
        assert store.write(put, change) == plain.write(put, change)
        for read in (one_by_one, swept, for_a_page):
            assert store.read(read) == plain.read(read) != {}
        if len(change) == 3_000:
            counts = "SELECT (SELECT count(*) FROM chunk_body_0), (SELECT count(*) FROM chunk_body_1)"
            assert all(store.read(lambda tables, sql: tables.connection.execute(sql).fetchone(), counts))


@pytest.mark.parametrize("read", [one_by_one, swept, for_a_page])
def test_a_body_that_has_gone_on_another_server_is_not_taken_for_empty(
    store: Store, read: Callable[[Tables], Records]
) -> None:
    store.write(put, some(3_000, b"hammer"))

    def overtaken(tables: Tables) -> Records:
        assert tables.catalogue.held(ANNA) is not None  # the first server's snapshot begins here, the others' later
        store.write(put, some(3_000, b"saw"))
        return read(tables)

    with pytest.raises(StoreError, match="a part of a catalogue is missing"):
        store.read(overtaken)
    assert store.read(read)[b"7"] == b"saw 7"
