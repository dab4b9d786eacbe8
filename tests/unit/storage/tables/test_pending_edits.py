"""Pending edits: the last write wins, and imports are atomic."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.storage import Database, Transaction, open_database
from coopnode.storage.tables.pending_edits import BATCH_ROWS


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Database]:
    database = open_database(tmp_path / "node.db")
    yield database
    database.close()


def test_last_edit_of_key_wins(store: Database) -> None:
    store.write(lambda tx: tx.pending_edits.add([("listing", b"a", b"1"), ("listing", b"a", None)]))
    store.write(lambda tx: tx.pending_edits.add([("listing", b"b", b"2"), ("stock", b"a", b"3")]))
    pending = store.read(lambda tx: tx.pending_edits.get_collection_edits("listing"))
    assert pending == {b"a": None, b"b": b"2"}
    assert store.read(lambda tx: tx.pending_edits.get("listing", b"a")) == (True, None)
    assert store.read(lambda tx: tx.pending_edits.get("listing", b"nobody")) == (False, None)
    assert store.read(lambda tx: tx.pending_edits.count()) == 3
    store.write(lambda tx: tx.pending_edits.clear())
    assert store.read(lambda tx: tx.pending_edits.count()) == 0


def test_draft_is_separate_from_pending_edits(store: Database) -> None:
    store.write(lambda tx: tx.pending_edits.add([("listing", b"a", b"edited by hand")]))
    store.write(lambda tx: tx.pending_edits.add_to_draft([("listing", b"a", b"first"), ("listing", b"a", b"last")]))
    assert store.read(lambda tx: [row[2] for row in tx.pending_edits.iter_draft("listing")]) == [b"first", b"last"]
    store.write(lambda tx: tx.pending_edits.begin_draft())
    assert store.read(lambda tx: list(tx.pending_edits.iter_all())) == [("listing", b"a", b"edited by hand")]


def test_parts_cover_each_row_once_in_key_hash_order(store: Database) -> None:
    rows = [("listing", b"sku-%d" % number, b"v") for number in range(BATCH_ROWS + 10)]
    store.write(lambda tx: tx.pending_edits.add([*rows, ("stock", b"sku-1", None)]))

    def read_parts(tx: Transaction) -> list[tuple[str, list[bytes]]]:
        return [(name, list(changes)) for name, changes in tx.pending_edits.iter_batches()]

    all_parts = store.read(read_parts)
    assert [name for name, _ in all_parts] == ["listing", "listing", "stock"]
    keys = [*all_parts[0][1], *all_parts[1][1]]
    assert keys == sorted((key for _, key, _ in rows), key=lambda key: hashlib.sha256(key).digest())
    nibbles = [{hashlib.sha256(key).hexdigest()[0] for key in keys} for _, keys in all_parts[:2]]
    assert nibbles[0].isdisjoint(nibbles[1]), "no subtree is split across parts"
