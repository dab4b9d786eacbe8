"""Opening a SQLite database (new, existing, newer, corrupt or read-only) and its transactions."""

from __future__ import annotations

import sqlite3
from pathlib import Path

import pytest

from coopnode.common.features import list_manifests
from coopnode.node.storage import Database, StorageError, Transaction, open_database
from coopnode.node.storage.migrations import MIGRATION_SET

pytestmark = pytest.mark.quick


def database_path(tmp_path: Path) -> Path:
    return tmp_path / "node.db"


def test_data_persists_across_reopening(tmp_path: Path) -> None:
    for number in range(3):
        db = open_database(database_path(tmp_path))
        assert db.read(lambda tx: tx.meta.get_int("opened")) == number
        db.write(_set, "opened", number + 1)
        db.close()


def _set(tx: Transaction, name: str, value: int) -> None:
    tx.meta.set_int(name, value)


def test_relaxed_write_skips_fsync(tmp_path: Path) -> None:
    db = open_database(database_path(tmp_path))

    def is_synchronous(tx: Transaction) -> bool:
        return bool(tx.connection.execute("PRAGMA synchronous").fetchone()[0] == 2)

    def write_then_fail(tx: Transaction) -> None:
        _set(tx, "number", 8)
        raise ValueError

    assert not db.write_unsynced(is_synchronous)
    db.write_unsynced(lambda tx: _set(tx, "number", 7))
    with pytest.raises(ValueError):
        db.write_unsynced(write_then_fail)
    assert db.read(lambda tx: tx.meta.get_int("number")) == 7
    assert db.write(is_synchronous), "later writes are synchronous again"
    db.close()


@pytest.mark.all_parts
def test_all_migrations_are_recorded(tmp_path: Path) -> None:
    open_database(database_path(tmp_path)).close()
    with sqlite3.connect(database_path(tmp_path)) as connection:
        table_names = {row[0] for row in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'")}
        assert {
            "gossip_items",
            "streams",
            "chunks",
            "blocks",
            "pending_edits",
            "import_blobs",
            "price_schedules",
            "rejections",
        } <= table_names
        applied = [row[0] for row in connection.execute("SELECT name FROM _sqlite_migrations")]
    connection.close()
    files = [(feature, path) for feature in list_manifests() for path in feature.directory.glob("migrations/*.sql")]
    expected = [
        "v001_baseline",
        "v002_own_heads",
        "v003_backup_blobs",
        "v004_stock_movements",
        *(f"{feature.name}.{path.stem}" for feature, path in files),
    ]
    assert sorted(name.rpartition("_")[0] for name in applied) == sorted(expected)
    assert MIGRATION_SET == "coopnode"


def test_newer_database_is_rejected_and_unchanged(tmp_path: Path) -> None:
    db = open_database(database_path(tmp_path))
    db.write(lambda tx: tx.meta.set("kept", b"yes"))
    db.close()
    connection = sqlite3.connect(database_path(tmp_path))
    row = connection.execute("SELECT * FROM _sqlite_migrations").fetchone()
    names = [column[1] for column in connection.execute("PRAGMA table_info(_sqlite_migrations)")]
    changed = [value if name != "name" else "m999_from_the_future" for name, value in zip(names, row, strict=True)]
    changed = [None if name == "id" else value for name, value in zip(names, changed, strict=True)]
    connection.execute(f"INSERT INTO _sqlite_migrations VALUES ({','.join('?' * len(changed))})", changed)
    connection.commit()
    connection.close()
    with pytest.raises(StorageError) as caught:
        open_database(database_path(tmp_path))
    assert str(caught.value) == (
        "This data directory was written by a newer version of coopnode. Install that version. Nothing was changed."
    )
    connection = sqlite3.connect(database_path(tmp_path))
    assert connection.execute("SELECT value FROM meta WHERE name = 'kept'").fetchone() == (b"yes",)
    connection.close()


def test_non_database_file_is_reported_as_corrupt(tmp_path: Path) -> None:
    database_path(tmp_path).write_bytes(b"this was never a database, but it is long enough to be read as one" * 100)
    with pytest.raises(StorageError, match=r"is corrupt\. Stop the node and run `coopnode recover`"):
        open_database(database_path(tmp_path))


def test_corruption_found_on_read_is_reported(tmp_path: Path) -> None:
    db = open_database(database_path(tmp_path))
    for number in range(200):
        db.write(_set, f"name {number}", 10**1_000)
    db.close()
    data = bytearray(database_path(tmp_path).read_bytes())
    data[4096:] = b"\xff" * (len(data) - 4096)
    database_path(tmp_path).write_bytes(bytes(data))
    with pytest.raises(StorageError, match="is corrupt"):
        _read_all(open_database(database_path(tmp_path)))


def _read_all(db: Database) -> None:
    try:
        db.read(lambda tx: tx.connection.execute("SELECT * FROM meta").fetchall())
    finally:
        db.close()


def test_missing_directory_is_reported(tmp_path: Path) -> None:
    with pytest.raises(StorageError, match=r"Cannot write to .*\. Check the permissions"):
        open_database(tmp_path / "nobody" / "node.db")


@pytest.mark.parametrize(
    ("message", "sentence"),
    [
        ("database or disk is full", "The disk is full. Free up space"),
        ("database is locked", "is in use by another program"),
        ("attempt to write a readonly database", "Cannot write to"),
        ("database disk image is malformed", "is corrupt"),
        ("something else", "Database error in .*: something else"),
    ],
)
def test_sqlite_errors_are_translated(tmp_path: Path, message: str, sentence: str) -> None:
    db = open_database(database_path(tmp_path))

    def fail(tx: Transaction) -> None:
        tx.meta.set("lost", b"1")
        raise sqlite3.OperationalError(message)

    with pytest.raises(StorageError, match=sentence):
        db.write(fail)
    assert db.read(lambda tx: tx.meta.get("lost")) is None
    with pytest.raises(StorageError, match=sentence):
        db.read(lambda _: fail(_stub_transaction()))
    db.close()


def _stub_transaction() -> Transaction:
    class StubTransaction:
        meta = type("Meta", (), {"set": lambda *_: None})()

    return StubTransaction()  # type: ignore[return-value]  # Provides only what `fail` uses.


def test_transaction_is_atomic(tmp_path: Path) -> None:
    db = open_database(database_path(tmp_path))

    def write_then_interrupt(tx: Transaction) -> None:
        tx.meta.set("half", b"1")
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        db.write(write_then_interrupt)
    assert db.read(lambda tx: tx.meta.get("half")) is None
    assert db.write(lambda tx: tx.meta.get("half")) is None
    db.close()


def test_reader_is_read_only_and_sees_one_snapshot(tmp_path: Path) -> None:
    db = open_database(database_path(tmp_path))
    with pytest.raises(StorageError):
        db.read(lambda tx: tx.meta.set("a", b"1"))

    def read_around_write(tx: Transaction) -> tuple[bytes | None, bytes | None]:
        before = tx.meta.get("a")
        db.write(lambda write_tx: write_tx.meta.set("a", b"1"))
        return before, tx.meta.get("a")

    assert db.read(read_around_write) == (None, None)
    assert db.read(lambda tx: tx.meta.get("a")) == b"1"
    db.close()


def test_writes_use_wal_with_full_sync(tmp_path: Path) -> None:
    db = open_database(database_path(tmp_path))
    pragmas = db.write(
        lambda tx: [tx.connection.execute(f"PRAGMA {name}").fetchone()[0] for name in ("journal_mode", "synchronous")]
    )
    assert pragmas == ["wal", 2]
    db.close()
