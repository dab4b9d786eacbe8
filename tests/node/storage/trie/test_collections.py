"""Model-based tests of chunk storage against a dict: puts, removals, staging and rollbacks."""

from __future__ import annotations

import hashlib
import random
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.node.storage import Database, Transaction, open_database
from coopnode.node.storage.tables.catalogs import MAX_DELTA_BYTES, StreamState
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog import chunks, trie
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY, SubtreeSummary
from coopnode.protocol.limits import CHUNK_ENTRIES, MAX_CHUNK_BYTES, MAX_VALUE_BYTES
from coopnode.protocol.p2p.catalog_sync import SubtreeReplacement
from tests.support.randomness import HYPOTHESIS_SETTINGS

pytestmark = pytest.mark.batch

STREAM = StreamId(b"member of twenty bye", 0)
Model = dict[bytes, bytes]
Edits = Mapping[bytes, bytes | None]


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Database]:
    database = open_database(tmp_path / "node.db")
    yield database
    database.close()


def key_hex(key: bytes) -> str:
    return hashlib.sha256(key).hexdigest()


def apply_edits(store: Database, edits: Edits, name: str = "listing") -> CollectionChanges:
    def apply(tx: Transaction) -> CollectionChanges:
        stream_state, changed = tx.catalogs.apply_deltas(tx.catalogs.get_or_create_stream(STREAM), {name: edits})
        tx.catalogs.set_head(stream_state, b"head")
        return changed[name]

    return store.write(apply)


def apply_to_model(model: Model, edits: Edits) -> None:
    for key, value in edits.items():
        if value is None:
            model.pop(key, None)
        else:
            model[key] = value


def filter_by_prefix(model: Model, prefix: str) -> Model:
    return {key: value for key, value in model.items() if key_hex(key).startswith(prefix)}


def get_stream_state(tx: Transaction) -> StreamState:
    stream_state = tx.catalogs.get_stream(STREAM)
    assert stream_state is not None
    return stream_state


def assert_matches_model(store: Database, model: Model, prefixes: list[str], name: str = "listing") -> None:
    """Assert that both the writer and a reader see exactly the contents of *model*."""

    def check(tx: Transaction) -> None:
        stream_state = get_stream_state(tx)
        catalogs = tx.catalogs
        expected = trie.summarize_entries(trie.make_entries(model.items()))
        assert stream_state.local_summaries.get(name, EMPTY_SUMMARY) == expected
        assert stream_state.root == trie.compute_state_root({name: expected})
        assert dict(catalogs.iter_records(STREAM, name)) == model
        order = [key for key, _ in catalogs.iter_records(STREAM, name)]
        assert order == sorted(order, key=key_hex)
        for key in sorted(model)[:: max(1, len(model) // 7)]:
            assert catalogs.get(STREAM, name, key) == model[key]
        assert catalogs.get(STREAM, name, b"nobody has this") is None
        for prefix in prefixes:
            part = filter_by_prefix(model, prefix)
            entries = trie.make_entries(part.items())
            assert catalogs.get_entries(stream_state, name, prefix) == entries
            summary = trie.summarize_entries(entries, len(prefix))
            assert catalogs.get_summary(stream_state, name, prefix) == summary
            node = catalogs.get_trie_node(stream_state, name, prefix)
            if isinstance(node, bytes):
                if summary.count == 0:
                    assert node == b"" or chunks.decode_chunk(node, prefix).keys == []
                    continue
                chunk = chunks.decode_chunk(node, prefix)
                assert trie.summarize_entries(chunk.entries, len(prefix)) == summary
                assert dict(zip(chunk.keys, chunk.values, strict=True)) == part
            else:
                assert summary.count > CHUNK_ENTRIES or summary.size > MAX_CHUNK_BYTES
                assert trie.join_summaries(node) == summary

    store.write(check)
    store.read(check)


def sample_prefixes(model: Model, rng: random.Random) -> list[str]:
    sample = rng.sample(sorted(model), min(3, len(model)))
    return ["", "0", "f", "a3", "00000", *(key_hex(key)[: rng.randrange(1, 6)] for key in sample)]


def count_chunks(store: Database) -> int:
    return int(
        store.read(lambda tx: tx.connection.execute("SELECT count(*) FROM chunks WHERE staged = 0").fetchone())[0]
    )


def count_orphans(store: Database) -> list[int]:
    """Count the rows that belong to no live or staged chunk, or to no change recorded by a chunk."""

    def count(tx: Transaction) -> list[int]:
        execute = tx.connection.execute
        return [
            execute("SELECT count(*) FROM chunk_bodies WHERE chunk_id NOT IN (SELECT id FROM chunks)").fetchone()[0],
            execute("SELECT count(*) FROM chunk_entries WHERE chunk_id NOT IN (SELECT id FROM chunks)").fetchone()[0],
            int(
                bool(execute("SELECT count(*) FROM recent_records").fetchone()[0])
                and not execute("SELECT sum(recent) FROM chunks").fetchone()[0]
            ),
        ]

    return store.read(count)


# Single collection


@pytest.mark.parametrize("seed", range(2))
def test_random_edits_match_dict_model(store: Database, seed: int) -> None:
    rng = random.Random(seed)
    model = Model()
    for step in range(9):
        edits: dict[bytes, bytes | None] = {}
        for _ in range(rng.choice([1, 5, 50, 1_500])):
            is_removal = rng.random() < (0.75 if step > 5 else 0.2)
            value = rng.randbytes(rng.choice([0, 5, 50, 400]))
            edits[b"k%d" % rng.randrange(3_000)] = None if is_removal else value
        apply_to_model(model, edits)
        apply_edits(store, edits)
        assert_matches_model(store, model, sample_prefixes(model, rng))
    assert count_orphans(store) == [0, 0, 0]
    store.close()
    reopened = open_database(store.path)
    assert_matches_model(reopened, model, sample_prefixes(model, rng))
    reopened.close()


@given(
    st.lists(
        st.dictionaries(st.integers(0, 60), st.none() | st.binary(max_size=12), min_size=1, max_size=40),
        min_size=1,
        max_size=8,
    )
)
@HYPOTHESIS_SETTINGS
def test_small_collections_match_dict_model(
    tmp_path_factory: pytest.TempPathFactory, steps: list[dict[int, bytes | None]]
) -> None:
    store = open_database(tmp_path_factory.mktemp("small") / "node.db")
    model = Model()
    for step in steps:
        edits = {b"key %d" % number: value for number, value in step.items()}
        apply_to_model(model, edits)
        apply_edits(store, edits)
        assert_matches_model(store, model, ["", "4", "4e"])
    store.close()


def test_chunks_split_on_growth_and_merge_on_removal(store: Database) -> None:
    model = {b"sku-%d" % number: b"value of %d" % number for number in range(5_000)}
    changed = apply_edits(store, model)
    assert count_chunks(store) == 16
    assert len(changed.new_chunks) == 16
    assert not changed.put
    assert not changed.replaced_chunks
    assert_matches_model(store, model, ["", "7", "7a", "7a1"])
    apply_edits(store, dict.fromkeys(sorted(model)[100:]))
    assert count_chunks(store) == 1
    rest = {key: model[key] for key in sorted(model)[:100]}
    assert_matches_model(store, rest, ["", "7", "7a"])
    apply_edits(store, dict.fromkeys(rest))
    assert count_chunks(store) == 0
    assert_matches_model(store, {}, ["", "7"])
    assert count_orphans(store) == [0, 0, 0]


def test_chunks_split_by_byte_size(store: Database) -> None:
    rng = random.Random(1)
    model = {b"large %d" % number: rng.randbytes(MAX_VALUE_BYTES) for number in range(150)}
    apply_edits(store, model)
    assert count_chunks(store) > 1
    assert_matches_model(store, model, ["", "0", "8", "8c"])
    edits = dict.fromkeys(sorted(model)[5:], b"small")
    apply_edits(store, edits)
    assert count_chunks(store) == 1
    assert_matches_model(store, {**model, **edits}, ["", "8"])


def test_chunk_splits_when_entry_limit_is_exceeded(store: Database) -> None:
    model = {b"%d" % number: b"v" for number in range(CHUNK_ENTRIES)}
    apply_edits(store, model)
    assert count_chunks(store) == 1
    apply_edits(store, {b"one more": b"v"})
    assert count_chunks(store) == 16
    assert_matches_model(store, {**model, b"one more": b"v"}, ["", "0"])


def test_chunk_body_is_rewritten_only_for_many_changes(store: Database) -> None:
    model = {b"sku-%d" % number: b"v" for number in range(800)}
    apply_edits(store, model)
    [body] = read_chunk_bodies(store)
    changed = apply_edits(store, {b"sku-1": b"new", b"sku-2": None})
    assert changed.put == {b"sku-1": b"new"}
    assert changed.removed == [b"sku-2"]
    assert read_chunk_bodies(store) == [body]
    apply_edits(store, {b"sku-%d" % number: b"newer" for number in range(300)})
    assert read_chunk_bodies(store) != [body]


def read_chunk_bodies(store: Database) -> list[bytes]:
    return [row[0] for row in store.read(lambda tx: tx.connection.execute("SELECT body FROM chunk_bodies"))]


def test_no_op_edits_report_no_change(store: Database) -> None:
    apply_edits(store, {b"a": b"1", b"b": b"2"})
    changed = apply_edits(store, {b"a": b"1", b"nobody": None})
    assert changed == CollectionChanges()
    assert apply_edits(store, {b"a": b"3"}).put == {b"a": b"3"}


def test_collections_are_independent(store: Database) -> None:
    apply_edits(store, {b"a": b"listing"}, "listing")
    apply_edits(store, {b"a": b"stock"}, "stock")
    assert store.read(lambda tx: tx.catalogs.get(STREAM, "listing", b"a")) == b"listing"
    assert store.read(lambda tx: tx.catalogs.get(STREAM, "stock", b"a")) == b"stock"
    both = {name: trie.summarize_entries(trie.make_entries([(b"a", name.encode())])) for name in ("listing", "stock")}
    assert store.read(lambda tx: get_stream_state(tx).root) == trie.compute_state_root(both)
    apply_edits(store, {b"a": None}, "stock")
    assert store.read(lambda tx: get_stream_state(tx).root) == trie.compute_state_root({"listing": both["listing"]})


# Caches


def test_rollback_leaves_no_cached_state(store: Database) -> None:
    model = {b"sku-%d" % number: b"v" for number in range(2_000)}
    apply_edits(store, model)
    assert_matches_model(store, model, ["", "3"])

    def fail(tx: Transaction) -> None:
        stream_state = get_stream_state(tx)
        stream_state, _ = tx.catalogs.apply_deltas(
            stream_state, {"listing": {b"sku-%d" % number: None for number in range(1_900)}}
        )
        assert tx.catalogs.get_summary(stream_state, "listing", "").count == 100
        raise RuntimeError("on purpose")

    for _ in range(2):
        with pytest.raises(RuntimeError):
            store.write(fail)
        assert_matches_model(store, model, ["", "3"])
    apply_to_model(model, {b"sku-7": b"new"})
    apply_edits(store, {b"sku-7": b"new"})
    assert_matches_model(store, model, ["", "3"])


def test_cached_outline_sees_rewritten_chunks(store: Database) -> None:
    """The same root can recur with different chunks, for example when a price change is reverted."""
    model = {b"sku-%d" % number: b"v" for number in range(3_000)}
    apply_edits(store, model)
    assert_matches_model(store, model, ["", "3", "3b"])
    for edits in (
        {b"sku-%d" % number: b"w" for number in range(2_000)},
        {b"sku-%d" % number: b"v" for number in range(2_000)},
    ):
        apply_edits(store, edits)
    assert_matches_model(store, model, ["", "3", "3b"])


def test_cached_edits_see_rewritten_chunk_body(store: Database) -> None:
    model = {b"sku-%d" % number: b"v" for number in range(900)}
    apply_edits(store, model)
    apply_edits(store, {b"sku-1": b"single"})
    model[b"sku-1"] = b"single"
    assert_matches_model(store, model, ["", "3", key_hex(b"sku-1")[:2]])
    for value in (b"w", b"v"):
        apply_edits(store, {b"sku-%d" % number: value for number in range(500, 900)})
    assert_matches_model(store, model, ["", "3", key_hex(b"sku-1")[:2]])


# Staging


def make_replacement(prefix: str, part: Model) -> SubtreeReplacement:
    """Build the change with which trie sync replaces the subtree at *prefix* by *part*."""
    if not part:
        return SubtreeReplacement("listing", prefix, EMPTY_SUMMARY, None, b"")
    packed = chunks.encode_chunk(sorted(part.items(), key=lambda row: key_hex(row[0])))
    chunk = chunks.decode_chunk(packed, prefix)
    return SubtreeReplacement("listing", prefix, trie.summarize_entries(chunk.entries, len(prefix)), chunk, packed)


def stage(store: Database, *changes: SubtreeReplacement) -> None:
    def put(tx: Transaction) -> None:
        for replacement in changes:
            tx.catalogs.stage_subtree(tx.catalogs.get_or_create_stream(STREAM), replacement)

    store.write(put)


def commit(store: Database) -> CollectionChanges:
    def put(tx: Transaction) -> CollectionChanges:
        stream_state, changed = tx.catalogs.commit_staged(get_stream_state(tx))
        tx.catalogs.set_head(stream_state, b"head")
        return changed["listing"]

    return store.write(put)


def read_staged_summary(store: Database, prefix: str) -> SubtreeSummary:
    return store.read(lambda tx: tx.catalogs.get_staged_summary(get_stream_state(tx), "listing", prefix))


@pytest.mark.parametrize("seed", range(4))
def test_staged_subtrees_replace_existing_data(store: Database, seed: int) -> None:
    """Covers empty and new subtrees, and prefixes shorter and longer than those of the live chunks."""
    rng = random.Random(100 + seed)
    model = Model()
    for step in range(5):
        edits = {b"k%d" % rng.randrange(4_000): rng.randbytes(20) for _ in range(rng.choice([3, 60, 2_500]))}
        apply_to_model(model, edits)
        apply_edits(store, edits)
        prefixes: list[str] = []
        for _ in range(rng.choice([1, 4, 12])):
            prefix = key_hex(rng.randbytes(4))[: rng.choice([0, 1, 1, 2, 2, 3])]
            if not any(prefix.startswith(item) or item.startswith(prefix) for item in prefixes):
                prefixes.append(prefix)
        changes = []
        for prefix in prefixes:
            part = filter_by_prefix(model, prefix)
            if len(part) > CHUNK_ENTRIES:
                continue
            after = {key: b"staged %d" % step for key in part if rng.random() < 0.5}
            if rng.random() < 0.3:
                after = {}
            changes.append(make_replacement(prefix, after))
            for key in part:
                del model[key]
            model.update(after)
        stage(store, *changes)
        for item in changes:
            assert read_staged_summary(store, item.prefix) == item.summary
        commit(store)
        assert_matches_model(store, model, sample_prefixes(model, rng))
    assert count_orphans(store) == [0, 0, 0]


def test_commit_reports_removed_keys_and_replaced_chunks(store: Database) -> None:
    first = {b"k%d" % number: b"v" for number in range(3_000)}
    apply_edits(store, first)
    part = filter_by_prefix(first, "5")
    removed_key = sorted(part)[0]
    stage(store, make_replacement("5", {key: b"w" for key in part if key != removed_key}))
    changed = commit(store)
    assert changed.removed == [removed_key]
    assert len(changed.replaced_chunks) == 1
    assert not changed.new_chunks
    stage(store, make_replacement("5", {}))
    assert sorted(commit(store).removed) == sorted(key for key in part if key != removed_key)
    stage(store, make_replacement("5", {removed_key: b"again"}))
    assert len(commit(store).new_chunks) == 1


def test_staged_data_is_hidden_until_commit(store: Database) -> None:
    apply_edits(store, {b"a": b"live"})
    stage(store, make_replacement("", {b"b": b"staged"}))
    assert_matches_model(store, {b"a": b"live"}, ["", "1"])
    store.close()
    reopened = open_database(store.path)  # Staged data survives a restart.
    assert read_staged_summary(reopened, "").count == 1
    assert_matches_model(reopened, {b"a": b"live"}, [""])
    commit(reopened)
    assert_matches_model(reopened, {b"b": b"staged"}, [""])
    reopened.close()


def test_unstage_discards_staged_data(store: Database) -> None:
    apply_edits(store, {b"a": b"live"})
    stage(store, make_replacement("1", {}), make_replacement("", {b"b": b"staged"}))
    store.write(lambda tx: tx.catalogs.discard_staged(get_stream_state(tx)))
    commit(store)
    assert_matches_model(store, {b"a": b"live"}, [""])
    assert count_orphans(store) == [0, 0, 0]


def test_later_staged_subtree_supersedes_interrupted_sync(store: Database) -> None:
    model = {b"k%d" % number: b"v" for number in range(40)}
    apply_edits(store, model)
    prefix = key_hex(b"k1")[:2]
    stage(store, make_replacement(prefix, {b"k1": b"old walk"}))
    replacement = dict.fromkeys(model, b"new walk")
    stage(store, make_replacement("", replacement))
    commit(store)
    assert_matches_model(store, replacement, ["", prefix])


# Delta log


def save_deltas(store: Database, since_rev: int, rev: int, payload: bytes = b"x", epoch: int = 0) -> None:
    store.write(
        lambda tx: tx.catalogs.save_deltas(tx.catalogs.get_or_create_stream(STREAM), epoch, since_rev, rev, payload)
    )


def delta_revs(store: Database, from_rev: int, epoch: int = 0) -> list[int]:
    return [rev for rev, _ in store.read(lambda tx: tx.catalogs.get_delta_chain(get_stream_state(tx), epoch, from_rev))]


def test_deltas_are_returned_only_as_unbroken_chain(store: Database) -> None:
    for since_rev, rev in ((1, 2), (2, 5), (5, 6)):
        save_deltas(store, since_rev, rev)
    save_deltas(store, 1, 9, epoch=1)
    assert delta_revs(store, 1) == [2, 5, 6]
    assert delta_revs(store, 5) == [6]
    assert delta_revs(store, 6) == []
    assert delta_revs(store, 3) == []
    assert delta_revs(store, 1, epoch=1) == [9]


def test_oldest_deltas_are_pruned_by_size(store: Database) -> None:
    large = b"x" * (MAX_DELTA_BYTES // 4)
    for rev in range(2, 8):
        save_deltas(store, rev - 1, rev, large)
    assert delta_revs(store, 1) == []
    assert delta_revs(store, 4) == [5, 6, 7]


def test_oldest_deltas_are_pruned_by_count(store: Database) -> None:
    def insert_deltas(tx: Transaction) -> None:
        stream_state = tx.catalogs.get_or_create_stream(STREAM)
        tx.connection.executemany(
            "INSERT INTO deltas VALUES (?, 0, ?, ?, ?)",
            [(stream_state.stream_id, rev - 1, rev, b"\0") for rev in range(2, 4_200)],
        )

    store.write(insert_deltas)
    save_deltas(store, 4_199, 4_200)
    assert delta_revs(store, 1) == []
    assert delta_revs(store, 4_100) == list(range(4_101, 4_201))
