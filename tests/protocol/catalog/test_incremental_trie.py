"""The incremental trie must equal a freshly built trie after any sequence of changes."""

from __future__ import annotations

import hashlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import incremental_trie, trie
from tests.protocol.builders import FAST_SETTINGS

KEYS = [b"key %d" % number for number in range(600)]


def pack_entries(records: dict[bytes, bytes]) -> bytes:
    return trie.make_entries(records.items())


def diff_records(before: dict[bytes, bytes], after: dict[bytes, bytes]) -> dict[bytes, bytes | None]:
    deleted = {hashlib.sha256(key).digest(): None for key in before.keys() - after.keys()}
    return {**deleted, **{hashlib.sha256(key).digest(): trie.make_entry(key, value) for key, value in after.items()}}


@FAST_SETTINGS
@given(st.lists(st.sets(st.sampled_from(KEYS[:60])) | st.just(set(KEYS)) | st.just(set(KEYS[:65])), max_size=5))
def test_incremental_updates_equal_full_rebuild(steps: list[set[bytes]]) -> None:
    before: dict[bytes, bytes] = {}
    current = incremental_trie.EMPTY_TRIE
    for number, keys in enumerate(steps):
        after = dict.fromkeys(keys, b"%d" % number)
        current = current.with_changes(diff_records(before, after))
        before = after
        assert current == incremental_trie.build_trie(pack_entries(after))
        assert trie.SubtreeSummary(current.count, current.size, current.hash) == trie.summarize_entries(
            pack_entries(after)
        )
        assert current.get_entries() == pack_entries(after)


@pytest.mark.parametrize("number", [0, 64, 65, 600])
def test_unchanged_subtrees_are_not_rehashed(monkeypatch: pytest.MonkeyPatch, number: int) -> None:
    records = dict.fromkeys(KEYS[:number], b"")
    current = incremental_trie.build_trie(pack_entries(records))
    hashed = 0
    node_hash = trie.hash_node

    def counting_node_hash(*arguments: object) -> bytes:
        nonlocal hashed
        hashed += 1
        return node_hash(*arguments)  # type: ignore[arg-type]

    monkeypatch.setattr(trie, "hash_node", counting_node_hash)
    assert current.with_changes({}) is current
    current.with_changes(diff_records({}, {b"another": b""}))
    assert hashed <= 3
