"""Pending edits: the last write wins, and imports are atomic."""

from __future__ import annotations

import hashlib
import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.storage import Database, Transaction, open_database
from coopnode.node.storage.tables.pending_edits import BATCH_ROWS, EditBlock
from coopnode.node.storage.trie.chunk_rows import hash_key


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


def test_overlapping_blocks_hold_each_record_once(store: Database) -> None:
    rng = random.Random(1)
    expected = dict[bytes, bytes | None]()

    def run(tx: Transaction) -> None:
        for _ in range(40):
            keys = sorted((b"%d" % number for number in rng.sample(range(60), rng.randrange(20))), key=hash_key)
            edits = {key: rng.choice([None, rng.randbytes(3)]) for key in keys}
            tx.pending_edits.add([("stock", key, b"older") for key in keys[:2]])
            tx.pending_edits.add_block("stock", EditBlock(keys, list(edits.values())))
            expected.update(edits)
            assert tx.pending_edits.get_collection_edits("stock") == expected
            assert tx.pending_edits.count() == len(expected)
        assert all(tx.pending_edits.get("stock", key) == (True, value) for key, value in expected.items())

    store.write(run)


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
