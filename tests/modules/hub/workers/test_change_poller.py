"""Following catalog changes by polling their sequence numbers."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from coopnode.modules.hub.workers.change_poller import ChangePoller
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.storage import StorageUnavailableError, Transaction
from coopnode.node.storage.tables.catalogs import CatalogTable
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOCK, make_listing_key, make_stock_key
from tests.support.web_harness import LocalCoop, listing_record, stock_record


def test_poller_reports_changes_since_last_poll(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    database = anna.context.database
    poller = ChangePoller()
    anna.publish_records([listing_record("a", "Claw hammer")])
    database.read(poller.mark_all_seen)
    assert database.read(poller.poll) == []

    anna.publish_records([listing_record("b", "Saw"), stock_record("b", updated_at_ms=1, quantity_milli=1_000)])
    removals: Any = (LISTING, make_listing_key("a"), None)
    anna.publish_records([removals, listing_record("b", "Hand saw")])
    ((stream, changed, seq),) = database.read(poller.poll)
    assert (stream.member_id, seq) == (
        anna.context.member_id,
        database.read(lambda tx: tx.catalogs.get_last_change_seq()),
    )
    assert (changed[LISTING].removed, list(changed[LISTING].put)) == ([make_listing_key("a")], [make_listing_key("b")])
    assert list(changed[STOCK].put) == [make_stock_key("b")]
    assert database.read(poller.poll) == []

    def drop_deltas(tx: Transaction) -> None:
        stream_state = tx.catalogs.get_stream(stream)
        assert stream_state is not None
        tx.catalogs.delete_deltas(stream_state)

    anna.publish_records([listing_record("c", "File")])
    database.write(drop_deltas)
    ((_, changed, _),) = database.read(poller.poll)
    assert changed[LISTING].rewritten == [""], "the chunk was rewritten"
    assert {name for name, change in changed.items() if change.is_reset} == {STOCK, PROFILE}

    database.write(lambda tx: tx.catalogs.clear_head(stream))
    ((_, changed, _),) = database.read(poller.poll)
    assert changed[LISTING].is_reset
    coop.close()


def test_large_import_is_indexed_incrementally(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    database = anna.context.database
    poller = ChangePoller()
    titles: dict[int, str] = {}

    def publish_titles(changes: dict[int, str]) -> None:
        """Publish titles; an empty title deletes the listing."""
        titles.update(changes)
        removals: Any = ((LISTING, make_listing_key(str(number)), None) for number, word in changes.items() if not word)
        anna.publish_records(
            [*removals, *(listing_record(str(number), word) for number, word in changes.items() if word)]
        )

    publish_titles(dict.fromkeys(range(3_000), "Hammer"))
    search_indexer = SearchIndexer(tmp_path / "index", database)
    search_indexer.catch_up_sync()
    database.read(poller.mark_all_seen)

    def update_index() -> CollectionChanges:
        """Update the index without rebuilding it."""
        ((stream, changed, seq),) = database.read(poller.poll)
        search_indexer._apply_change(stream, changed, seq)
        assert search_indexer.searchable_seq < seq, "progress must not advance before the commit"
        while search_indexer.searchable_seq < seq:
            search_indexer._advance()
        for word in ("Hammer", "Chisel", "Saw"):
            assert search_indexer.search(word, 1, 0).total == list(titles.values()).count(word), word
        return changed[LISTING]

    publish_titles(dict.fromkeys(range(0, 2_900, 2), "Chisel"))
    publish_titles(dict.fromkeys(range(1, 1_000, 3), ""))
    assert update_index().rewritten
    publish_titles(dict.fromkeys(range(1_000, 3_000, 50), "Saw"))
    publish_titles(dict.fromkeys(range(1_001, 3_000, 50), ""))
    database.write(_drop_all_deltas)
    changed = update_index()
    assert (len(changed.put), changed.rewritten) == (40, [])

    publish_titles({3_000: "Hammer"})
    ((stream, post_commit, seq),) = database.read(poller.poll)
    search_indexer._apply_change(stream, post_commit, seq)  # Deleted again before it becomes searchable.
    publish_titles(dict.fromkeys(range(2_000), "Saw") | {3_000: ""})
    database.write(_drop_all_deltas)
    assert update_index().rewritten
    publish_titles(dict.fromkeys(range(3_000), "Chisel"))
    changed = update_index()
    assert changed == CollectionChanges(rewritten=changed.rewritten)
    search_indexer.index.close()
    coop.close()


def _drop_all_deltas(tx: Transaction) -> None:
    for stream_state in tx.catalogs.list_streams():
        tx.catalogs.delete_deltas(stream_state)


def test_failed_poll_does_not_advance_position(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    database = anna.context.database
    poller = ChangePoller()
    anna.publish_records([listing_record("a", "Claw hammer")])
    database.read(poller.mark_all_seen)
    anna.publish_records([listing_record("b", "Saw")])
    with (
        patch.object(CatalogTable, "get_delta_chain", side_effect=StorageUnavailableError("away")),
        pytest.raises(StorageUnavailableError),
    ):
        database.read(poller.poll)
    ((_, changed, _),) = database.read(poller.poll)
    assert list(changed[LISTING].put) == [make_listing_key("b")]
    coop.close()
