"""Tests that publishing staged edits gives the same catalog as applying them directly."""

from __future__ import annotations

import random

import pytest

from coopnode.node.inventory import periodic_tasks
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.pending_edits import EditBlock
from coopnode.node.storage.trie import collections, staged_edits
from coopnode.node.storage.trie.chunk_rows import hash_key
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING
from tests.node.storage.conftest import engine
from tests.support.members import InMemoryCoop

__all__ = ["engine"]
pytestmark = pytest.mark.parametrize("engine", ["sqlite", "postgresql"], indirect=True)

REFERENCE = StreamId(b"\7" * 20, 0)


ROUNDS = (
    (30, 30, 0, ""),
    (500, 500, 0, ""),
    (200, 600, 0.3, "published early"),
    (200, 600, 0.3, "chunks discarded"),
    (200, 600, 0.3, "another import"),
    (12, 600, 0.3, ""),
    (200, 600, 0.3, ""),
    (595, 600, 1, ""),
)
"""(edits, distinct keys, share of deletions, what interferes). The last round replaces inner nodes with chunks."""


def test_staged_and_late_edits_are_all_published(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in (("MIN_STAGED_EDITS", 10), ("STEP_RECORDS", 100)):
        monkeypatch.setattr(staged_edits, name, value)
    monkeypatch.setattr(collections, "CHUNK_ENTRIES", 38)
    monkeypatch.setattr(collections, "MERGE_ENTRIES", 20)
    net.create_coop("anna")
    context = net["anna"].context
    rng = random.Random(5)
    stream = context.publisher.stream

    def edit(tx: Transaction, count: int, key_count: int, deleted_share: float) -> None:
        keys = (b"sku-%d" % number for number in rng.sample(range(key_count), count))
        edits = {key: None if rng.random() < deleted_share else rng.randbytes(9) for key in sorted(keys, key=hash_key)}
        if count <= 3:
            tx.pending_edits.add([(LISTING, key, value) for key, value in edits.items()])
        else:
            tx.pending_edits.add_block(LISTING, EditBlock(list(edits), list(edits.values())))
        assert all(tx.pending_edits.get(LISTING, key) == (True, value) for key, value in edits.items())
        assert edits.items() <= tx.pending_edits.get_collection_edits(LISTING).items()
        tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(REFERENCE), {LISTING: edits})

    def run(tx: Transaction) -> None:
        for count, key_count, deleted_share, disturbance in ROUNDS:
            before = dict(tx.catalogs.iter_records(stream, LISTING))
            edit(tx, 3, key_count, 0.3)
            edit(tx, count, key_count, deleted_share)
            while staged_edits.stage_next_edits(tx, stream) and disturbance != "published early":
                edit(tx, 3, key_count, 0.3)
            edit(tx, 3, key_count, 0.3)
            if disturbance == "chunks discarded":
                tx.catalogs.discard_staged(tx.catalogs.get_or_create_stream(stream))
            if disturbance == "another import":
                edit(tx, 300, key_count, 0.3)
            net.clock.tick(minutes=1)
            context.publish(tx)
            (published,) = tx.take_post_commit().published
            state, expected = (tx.catalogs.get_or_create_stream(name) for name in (stream, REFERENCE))
            assert state.all_summaries[LISTING] == expected.all_summaries[LISTING]
            assert list(tx.catalogs.iter_records(stream, LISTING)) == list(tx.catalogs.iter_records(REFERENCE, LISTING))
            assert (published.head.state_root, tx.catalogs.get_staged_mark(state)) == (state.root, (0, 0))
            after = dict(tx.catalogs.iter_records(stream, LISTING))
            removed = set(published.changed[LISTING].removed)
            assert removed & (before.keys() | after.keys()) == before.keys() - after.keys()

    def count_garbage(tx: Transaction) -> list[int]:
        tables = "import_blobs", "chunks WHERE staged <> 0"
        return [tx.connection.execute(f"SELECT count(*) FROM {table}").fetchone()[0] for table in tables]

    context.write(run)
    assert all(context.database.read(count_garbage))
    periodic_tasks.catch_up(context)
    assert context.database.read(count_garbage) == [0, 0]
