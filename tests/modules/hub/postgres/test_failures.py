"""PostgreSQL failures give clear errors, lose no acknowledged write and allow recovery."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.storage import (
    Database,
    RejectedValueError,
    StaleDatabaseError,
    StorageError,
    StorageUnavailableError,
    Transaction,
    open_database,
)
from coopnode.node.storage.integrity import check_version
from coopnode.shop.orders.tables.orders import OrderFilter, OrderRow, OrderTable
from tests.support import postgres

try:
    from coopnode.modules.hub.postgres import database, driver
    from coopnode.modules.hub.postgres.connection import translate_postgres_error
    from coopnode.modules.hub.postgres.driver import PostgresDriver, PostgresError, StatementResult
except (ImportError, StorageError):
    pytest.skip(postgres.MISSING_DRIVER_MESSAGE, allow_module_level=True)


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Database]:
    database = postgres.get_server().open_database(tmp_path / "hub")
    yield database
    database.close()


def _increment(tx: Transaction) -> int:
    tx.meta.set_int("count", tx.meta.get_int("count") + 1)
    return tx.meta.get_int("count")


def _read_count(store: Database) -> int:
    return store.read(lambda tx: tx.meta.get_int("count"))


def test_transaction_is_atomic(store: Database) -> None:
    def write_then_interrupt(tx: Transaction) -> None:
        _increment(tx)
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        store.write(write_then_interrupt)
    assert _read_count(store) == 0
    version = store.version
    assert store.write(_increment) == 1
    assert store.version > version


def test_reader_is_read_only_and_sees_one_snapshot(store: Database) -> None:
    with pytest.raises(StorageError, match="read-only"):
        store.read(_increment)

    def read_around_write(tx: Transaction) -> tuple[int, int]:
        before = tx.meta.get_int("count")
        store.write(_increment)
        return before, tx.meta.get_int("count")

    assert store.read(read_around_write) == (0, 0)
    assert _read_count(store) == 1


def test_relaxed_write_disables_synchronous_commit(store: Database) -> None:
    def read_sync_setting(tx: Transaction) -> str:
        return str(tx.connection.execute("SELECT current_setting('synchronous_commit')").fetchone()[0])

    assert (store.write_unsynced(read_sync_setting), store.write(read_sync_setting)) == ("off", "on")


def test_second_writer_is_rejected(tmp_path: Path, store: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.modules.hub.postgres.connection.LOCK_TIMEOUT", "50ms")
    store.write(_increment)
    other = postgres.get_server().open_database(tmp_path / "hub")
    with pytest.raises(StorageError, match="Another node is writing to this PostgreSQL database"):
        other.write(_increment)
    assert _read_count(other) == 1, "the second node can still read"
    store.close()
    assert other.write(_increment) == 2


def test_write_by_another_node_during_outage_is_detected(tmp_path: Path, store: Database) -> None:
    store.close()
    store = postgres.get_server().open_database(tmp_path / "hub")
    store.write(_increment)
    postgres.get_server().stop()
    postgres.get_server().start()
    other = postgres.get_server().open_database(tmp_path / "hub")
    other.write(_increment)
    other.close()
    with pytest.raises(StorageError, match=r"Another node has written to this PostgreSQL database"):
        store.write(_increment)
    assert _read_count(store) == 2


def test_database_recovers_after_server_outage(store: Database) -> None:
    server = postgres.get_server()
    store.write(_increment)

    def crash(tx: Transaction) -> None:
        _increment(tx)
        server.stop()
        _increment(tx)

    with pytest.raises(StorageUnavailableError, match="is not responding"):
        store.write(crash)
    assert store.write_error
    with pytest.raises(StorageUnavailableError, match="is not responding"):
        _read_count(store)
    with pytest.raises(StorageUnavailableError, match="is not responding"):
        store.write(_increment)
    assert store.write_failures == 2
    server.start()
    assert _read_count(store) == 1, "only the acknowledged write survives"
    assert store.write(_increment) == 2
    assert not store.write_error


@pytest.mark.parametrize("lost", ["written", "writer"])
def test_restored_database_is_detected(tmp_path: Path, store: Database, lost: str) -> None:
    store.close()
    store = postgres.get_server().open_database(tmp_path / "hub")
    store.write(_increment)
    connection = PostgresDriver(postgres.get_server().url(tmp_path / "hub"))
    connection.execute_script(
        f"UPDATE sqlite_sequence SET seq = seq - 1 WHERE name = '{lost}'"
    )  # Simulates a lagging standby.
    connection.close()
    postgres.get_server().stop("fast")
    postgres.get_server().start()
    for attempt in (1, 2):
        with pytest.raises(StaleDatabaseError, match=r"is missing recent writes.* The node will restart"):
            store.write(_increment)
        assert store.write_failures == attempt, "each failure is counted so that the node retries and then exits"
    assert _read_count(store) == 1


def test_restart_between_transactions_is_transparent(store: Database) -> None:
    store.write(_increment)
    assert _read_count(store) == 1
    postgres.get_server().stop("fast")
    postgres.get_server().start()
    assert _read_count(store) == 1
    assert store.write(_increment) == 2


def test_lost_writer_sequence_reply_is_not_seen_as_other_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    original = PostgresDriver.execute
    lost = list[str]()

    def drop_reply(self: PostgresDriver, sql: str, values: Sequence[Any] = ()) -> StatementResult:
        result = original(self, sql, values)
        if sql == "SELECT next_seq('writer')" and not lost:
            lost.append(sql)
            self.close()
            raise PostgresError("the connection is lost")
        return result

    store = postgres.get_server().open_database(tmp_path / "hub")
    store.write(_increment)
    postgres.get_server().stop("fast")
    postgres.get_server().start()
    monkeypatch.setattr(PostgresDriver, "execute", drop_reply)
    with suppress(StorageUnavailableError):
        store.write(_increment)
    assert lost
    before = _read_count(store)
    assert store.write(_increment) == before + 1
    store.close()


def test_lost_commit_reply_is_resolved_by_querying(store: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    original = PostgresDriver.execute_script

    def drop_reply(self: PostgresDriver, sql: str) -> None:
        original(self, sql)
        if sql == "COMMIT":
            self.close()
            raise PostgresError("the connection is lost")

    monkeypatch.setattr(PostgresDriver, "execute_script", drop_reply)
    assert store.write(_increment) == 1
    monkeypatch.undo()
    assert _read_count(store) == 1


def test_newer_database_is_rejected(tmp_path: Path, store: Database) -> None:
    newer = "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES ('coopnode', 'm999', '2099')"
    store.write(lambda tx: tx.connection.execute(newer))
    with pytest.raises(StorageError, match=r"written by a newer version of coopnode\. Install that version"):
        postgres.get_server().open_database(tmp_path / "hub")
    with (
        database.open_read_only(postgres.get_server().url(tmp_path / "hub")) as tx,
        pytest.raises(StorageError, match="newer"),
    ):
        check_version(tx)


def test_standby_is_reported_as_read_only(tmp_path: Path, store: Database) -> None:
    url = postgres.get_server().url(tmp_path / "hub") + "%20-cdefault_transaction_read_only%3Don"
    store.close()
    standby = open_database(tmp_path / "hub", url)
    with pytest.raises(
        StorageUnavailableError, match=r"is read-only; it may be a standby\. Point `database_url` to the primary"
    ):
        standby.write(_increment)
    standby.close()


def test_writer_does_not_stay_with_a_standby(tmp_path: Path, store: Database) -> None:
    store.close()
    with closing(open_database(tmp_path / "hub", postgres.get_server().url(tmp_path / "hub"))) as database:
        connection: Any = database._writer.connection
        connection.close()
        connection.execute_script("SET default_transaction_read_only = on")  # as if it had reached a standby
        database.write(_increment)
        assert _read_count(database) == 1


def test_missing_database_or_server_is_reported(tmp_path: Path) -> None:
    url = f"postgresql://coopnode@/nobody?host={postgres.get_server().folder}"
    with pytest.raises(
        StorageError, match=r"does not exist\. Create it with `createdb`, or correct the `database_url` setting"
    ):
        open_database(tmp_path / "hub", url)
    with pytest.raises(StorageUnavailableError, match="is not responding"):
        open_database(tmp_path / "hub", "postgresql://coopnode@127.0.0.1:9/hub")


@pytest.mark.parametrize(
    "rest", ["sec%ret@/hub", "secret@127.0.0.1:a/hub", "secret@/hub?color=red", "secret@/hub?sslmode=maybe"]
)
def test_invalid_uri_error_does_not_leak_password(tmp_path: Path, rest: str) -> None:
    with pytest.raises(StorageError, match="is not a valid PostgreSQL URI") as caught:
        open_database(tmp_path / "hub", f"postgresql://coopnode:{rest}")
    assert "sec" not in str(caught.value)


@pytest.mark.parametrize(
    ("code", "sentence"),
    [
        ("53300", "has no free connections"),
        ("28000", "Check the user name and password"),
        (driver.UNTRUSTED_CERTIFICATE, "server's certificate is not trusted"),
        ("57P03", "is not responding"),
        ("", "is not responding"),
    ],
)
def test_connection_errors_are_translated(code: str, sentence: str) -> None:
    assert sentence in str(translate_postgres_error(PostgresError("FATAL", code)))


def test_unexpected_error_message_is_passed_through(store: Database) -> None:
    with pytest.raises(RejectedValueError, match="PostgreSQL error: division by zero"):
        store.read(lambda tx: tx.connection.execute("SELECT 1 / 0"))


def test_values_round_trip(store: Database) -> None:
    texts = ["", "null", "NULL", '"', "\\", "a,b", "{}", "'; --", " Straße\n", "\\x00"]
    rows = [(text.encode() + b"\0\xff", text, "", number, 1 << 62) for number, text in enumerate(texts)]

    def insert_rows(tx: Transaction) -> None:
        sql = (
            "INSERT INTO stock_reservations (thread, sku, location, quantity_milli, expires_at_ms, is_unsecured)"
            " VALUES (?, ?, ?, ?, ?, 0)"
        )
        tx.connection.executemany(sql, rows)
        tx.connection.execute(sql, (b"", "a\0b", "", len(rows), True))

    store.write(insert_rows)
    select_all = "SELECT /* many */ * FROM stock_reservations WHERE quantity_milli >= ? ORDER BY quantity_milli"
    last = (b"", "a\ufffdb", "", len(rows), 1)
    assert store.read(lambda tx: list(tx.connection.execute(select_all, (0,)))) == [(*row, 0) for row in (*rows, last)]
    select_sum = "SELECT sum(expires_at_ms), max(NULL) FROM stock_reservations WHERE quantity_milli < ?"
    assert store.read(lambda tx: tx.connection.execute(select_sum, (4,)).fetchone()) == (1 << 64, None)
    with pytest.raises(RejectedValueError, match="out of range"):
        store.read(lambda tx: tx.connection.execute(select_sum, (1 << 63,)))


def test_remote_reader_is_notified_of_commits(tmp_path: Path, store: Database) -> None:
    reader = database.ReadOnlyPostgresDatabase(tmp_path, postgres.get_server().url(tmp_path / "hub"))
    assert reader.wait_for_change(0), "the first wait covers earlier commits"
    assert not reader.wait_for_change(0)
    store.write(_increment)
    assert reader.wait_for_change(60), "woken by the commit, not by the timeout"
    assert _read_count(reader) == 1
    postgres.get_server().stop()
    with pytest.raises(StorageUnavailableError, match="is not responding"):
        reader.wait_for_change(60)
    postgres.get_server().start()
    assert reader.wait_for_change(0), "a reconnect covers commits during the outage"
    reader.close()


def test_cached_queries_follow_savepoints_batches_and_reconnections(tmp_path: Path, store: Database) -> None:
    def change_and_undo(tx: Transaction) -> None:
        assert _increment(tx) == 1
        tx.begin_savepoint()
        tx.connection.executemany("DELETE FROM meta WHERE name = ?", [("count",)])
        assert tx.meta.get_int("count") == 0
        tx.end_savepoint(roll_back=True)
        assert tx.meta.get_int("count") == 1

    store.write(change_and_undo)
    pid = store.write(lambda tx: tx.connection.execute("SELECT pg_backend_pid()").fetchone()[0])
    other = PostgresDriver(postgres.get_server().url(tmp_path / "hub"))
    # As if a crash of the server had undone an asynchronous commit, which no counter reveals.
    other.execute_script(f"DELETE FROM meta WHERE name = 'count'; SELECT pg_terminate_backend({pid})")
    other.close()
    assert store.write(_increment) == 1


def test_reader_keeps_its_prepared_statements(store: Database) -> None:
    for _ in range(10):
        _read_count(store)
    assert store.read(lambda tx: tx.connection.execute("SELECT name FROM pg_prepared_statements").fetchall())


def test_long_order_fits_into_the_indexes(store: Database) -> None:
    terms = "rye\n" + random.Random(0).randbytes(20_000).hex()  # PostgreSQL would compress a repetitive text.
    order = OrderRow(
        bytes(16), "seller", bytes(20), "accepted", "7", "Rye", 500, "EUR", "confirm_payment", 1, 1, search_terms=terms
    )
    store.write(lambda tx: tx.table(OrderTable).save(order))
    found = store.read(lambda tx: tx.table(OrderTable).search(OrderFilter("seller", text="rye")))
    assert [row.number for row in found] == ["7"]
