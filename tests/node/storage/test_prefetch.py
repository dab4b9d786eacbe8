"""Prefetched records must equal the records read individually."""

from __future__ import annotations

import random
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.trie import chunk_cache
from coopnode.node.storage.trie.collections import CollectionStore
from coopnode.protocol.catalog import chunks
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK, make_stock_key
from coopnode.protocol.encoding import deflate, encode

MEMBERS = [bytes([number]) * 20 for number in range(3)]
SKUS = [f"sku-{number}" for number in range(1_500)]
ListingKey = tuple[bytes, str]


@pytest.mark.parametrize("room", [0, chunk_cache.MAX_CACHE_BYTES])
def test_prefetched_records_match_individual_reads(
    tmp_path: Path, engine: str, room: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(chunk_cache.ChunkCache.__init__, "__defaults__", (room,))
    db = open_database(tmp_path / "node.db")
    rng = random.Random(3)

    def write_records(tx: Transaction, member_id: bytes, listings: dict[str, bytes | None]) -> None:
        stream_state = tx.catalogs.get_or_create_stream(StreamId(member_id, 0))
        stock = {make_stock_key(sku): value and value[:20] for sku, value in listings.items()}
        tx.catalogs.apply_deltas(
            stream_state, {LISTING: {sku.encode(): value for sku, value in listings.items()}, STOCK: stock}
        )

    def read_records(tx: Transaction, keys: list[ListingKey]) -> list[tuple[bytes | None, bytes | None]]:
        return [
            (
                tx.catalogs.get(StreamId(member_id, 0), LISTING, sku.encode()),
                tx.catalogs.get(StreamId(member_id, 0), STOCK, make_stock_key(sku)),
            )
            for member_id, sku in keys
        ]

    def prefetch_and_read(tx: Transaction, keys: list[ListingKey]) -> list[tuple[bytes | None, bytes | None]]:
        tx.catalogs.prefetch_listings(keys)
        if engine == "postgresql":  # No individual read should remain.
            with patch.object(CollectionStore, "get", side_effect=AssertionError):
                return read_records(tx, keys)
        return read_records(tx, keys)

    for member_id in MEMBERS[:2]:
        db.write(write_records, member_id, {sku: rng.randbytes(rng.randrange(50, 600)) for sku in SKUS})
    db.write(write_records, MEMBERS[0], {SKUS[0]: None, SKUS[1]: b"new", "late": b"later"})
    keys = [(MEMBERS[0], sku) for sku in (*SKUS[:4], "late", "nobody")]
    keys += [(member_id, sku) for member_id in MEMBERS for sku in rng.sample(SKUS, 10)]
    expected = db.read(read_records, keys)
    assert expected[:2] == [(None, None), (b"new", b"new")]
    assert db.read(prefetch_and_read, keys) == expected
    db.write(write_records, MEMBERS[0], {SKUS[1]: b"newer"})
    assert db.read(read_records, keys)[1] == (b"newer", b"newer"), "prefetched data is discarded with its snapshot"
    assert db.read(lambda tx: tx.catalogs.prefetch_listings([])) is None
    db.close()


def test_chunk_with_other_layout_is_read_in_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def write_as_single_block(records: list[tuple[bytes, bytes]]) -> bytes:
        return deflate(encode([part for pair in records for part in pair]))

    monkeypatch.setattr(chunk_cache.ChunkCache.__init__, "__defaults__", (0,))
    monkeypatch.setattr(chunks, "encode_chunk", write_as_single_block)
    db = open_database(tmp_path / "node.db")
    stream = StreamId(MEMBERS[0], 0)
    listings = {sku.encode(): random.Random(sku).randbytes(300) for sku in SKUS[:900]}

    def write_records(tx: Transaction) -> None:
        tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(stream), {LISTING: listings})

    def prefetch_and_read(tx: Transaction) -> dict[bytes, bytes | None]:
        tx.catalogs.prefetch_listings((MEMBERS[0], sku) for sku in SKUS[:20])
        return {key: tx.catalogs.get(stream, LISTING, key) for key in list(listings)[:20]}

    db.write(write_records)
    assert db.read(prefetch_and_read) == dict(list(listings.items())[:20])
    db.close()
