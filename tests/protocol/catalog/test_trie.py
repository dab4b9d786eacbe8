"""The Merkle trie, checked against a reference written from protocol/spec/core.md §4.1."""

from __future__ import annotations

import hashlib
import random
from collections.abc import Mapping

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import trie
from coopnode.protocol.catalog.trie import EMPTY_HASH, EMPTY_SUMMARY, SubtreeSummary
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import InternalError
from tests.protocol.builders import FAST_SETTINGS, derive_bytes, hash_key_hex

Records = Mapping[bytes, bytes]


def sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def reference_summary(records: Records, prefix: str = "") -> tuple[int, int, bytes]:
    """Return (count, size, hash) of the subtree at *prefix*, using no product code."""
    matching = {key: value for key, value in records.items() if hash_key_hex(key).startswith(prefix)}
    size = sum(len(key) + len(value) for key, value in matching.items())
    if not matching:
        return 0, 0, bytes(32)
    if len(matching) <= 16:
        rows = sorted((sha256(key), sha256(value), len(key) + len(value)) for key, value in matching.items())
        return len(matching), size, sha256(b"\x01" + b"".join(k + v + n.to_bytes(4, "big") for k, v, n in rows))
    children = {nibble: reference_summary(matching, prefix + nibble)[2] for nibble in "0123456789abcdef"}

    def hash_range(low: int, high: int) -> bytes:
        if high - low == 1:
            return children[f"{low:x}"]
        middle = (low + high) // 2
        left = hash_range(low, middle)
        right = hash_range(middle, high)
        return bytes(32) if left == right == bytes(32) else sha256(b"\x03" + left + right)

    left, right = hash_range(0, 8), hash_range(8, 16)
    return (
        len(matching),
        size,
        sha256(b"\x02" + len(matching).to_bytes(8, "big") + size.to_bytes(8, "big") + left + right),
    )


def summarize_records(records: Records) -> SubtreeSummary:
    return trie.summarize_entries(trie.make_entries(records.items()))


def make_records(numbers: range, edition: int = 0) -> dict[bytes, bytes]:
    return {b"key %d" % index: b"value %d of %d" % (edition, index) for index in numbers}


RECORDS = st.dictionaries(st.binary(min_size=1, max_size=3), st.binary(max_size=4), max_size=80)


@FAST_SETTINGS
@given(RECORDS)
def test_summary_matches_reference(records: dict[bytes, bytes]) -> None:
    assert summarize_records(records) == SubtreeSummary(*reference_summary(records))


@pytest.mark.parametrize("number", [0, 1, 15, 16, 17, 18, 255, 256, 257, 1000])
def test_summary_matches_reference_around_leaf_size(number: int) -> None:
    records = make_records(range(number))
    assert summarize_records(records) == SubtreeSummary(*reference_summary(records))


def records_with_prefix(prefix: str, number: int) -> dict[bytes, bytes]:
    """Return *number* records whose key hashes start with *prefix*."""
    records: dict[bytes, bytes] = {}
    candidate = 0
    while len(records) < number:
        key = b"%x" % candidate
        if hash_key_hex(key).startswith(prefix):
            records[key] = b"v"
        candidate += 1
    return records


@pytest.mark.parametrize("prefix", ["0", "f7", "abc"])
def test_17_entries_with_shared_prefix_form_chain_of_inner_nodes(prefix: str) -> None:
    records = records_with_prefix(prefix, 17)
    assert summarize_records(records) == SubtreeSummary(*reference_summary(records))
    packed = trie.make_entries(records.items())
    # Each level is an inner node with one child, not a leaf: the shape depends only on the entry count.
    for depth in range(len(prefix)):
        parts = trie.split_entries(packed, depth)
        assert [len(part) for part in parts if part] == [len(packed)]
        assert parts[int(prefix[depth], 16)] == packed
    sixteen = trie.make_entries(list(records.items())[:16])
    assert trie.hash_subtree(sixteen, 0) == sha256(b"\x01" + sixteen)
    assert trie.hash_subtree(packed, 0) != sha256(b"\x01" + packed)


@FAST_SETTINGS
@given(RECORDS, st.randoms(use_true_random=False))
def test_record_order_does_not_matter(records: dict[bytes, bytes], rng: random.Random) -> None:
    shuffled = list(records.items())
    rng.shuffle(shuffled)
    assert trie.make_entries(shuffled) == trie.make_entries(records.items())


@FAST_SETTINGS
@given(RECORDS, st.dictionaries(st.binary(min_size=1, max_size=3), st.none() | st.binary(max_size=4), max_size=40))
def test_applying_changes_equals_full_rebuild(records: dict[bytes, bytes], changes: dict[bytes, bytes | None]) -> None:
    after = {**records}
    for key, value in changes.items():
        if value is None:
            after.pop(key, None)
        else:
            after[key] = value
    entries = {sha256(key): None if value is None else trie.make_entry(key, value) for key, value in changes.items()}
    applied = trie.apply_changes(trie.make_entries(records.items()), entries)
    assert applied == trie.make_entries(after.items())
    assert trie.summarize_entries(applied) == summarize_records(after)


def test_applying_no_changes_returns_same_entries() -> None:
    packed = trie.make_entries(make_records(range(3)).items())
    assert trie.apply_changes(packed, {}) is packed


def test_any_update_or_deletion_changes_the_root() -> None:
    records = make_records(range(40))
    roots = {summarize_records(records).hash}
    for key in records:
        roots.add(summarize_records({**records, key: b"other"}).hash)
        roots.add(summarize_records({other: value for other, value in records.items() if other != key}).hash)
    assert len(roots) == 1 + 2 * 40


def test_moving_a_byte_from_value_to_key_changes_the_root() -> None:
    assert summarize_records({b"a": b"bc"}).hash != summarize_records({b"ab": b"c"}).hash


def test_lookup_finds_present_keys_only() -> None:
    records = make_records(range(50))
    packed = trie.make_entries(records.items())
    for key, value in records.items():
        assert trie.find_entry(packed, sha256(key)) == trie.make_entry(key, value)
    assert trie.find_entry(packed, sha256(b"absent")) is None
    assert trie.find_entry(packed, bytes(32)) is None
    assert trie.find_entry(packed, b"\xff" * 32) is None
    assert trie.find_entry(b"", bytes(32)) is None


def test_count_and_size_cover_keys_and_values() -> None:
    records = {b"k": bytes(300), b"key": bytes(70_000), b"kk": b""}
    packed = trie.make_entries(records.items())
    assert trie.count_entries(packed) == 3
    assert trie.sum_entry_sizes(packed) == 301 + 70_003 + 2
    assert trie.sum_entry_sizes(trie.make_entry(b"k" * 96, b"")[:64] + b"\xff\xff\xff\xff") == 2**32 - 1


@FAST_SETTINGS
@given(st.integers(17, 300))
def test_inner_node_summary_combines_its_children(number: int) -> None:
    packed = trie.make_entries(make_records(range(number)).items())
    children = [trie.summarize_entries(part, 1) for part in trie.split_entries(packed, 0)]
    assert trie.join_summaries(children) == trie.summarize_entries(packed)
    assert b"".join(trie.split_entries(packed, 0)) == packed


@FAST_SETTINGS
@given(st.integers(0, 60), st.text("0123456789abcdef", max_size=3))
def test_prefix_selects_entries_by_key_hash(number: int, prefix: str) -> None:
    records = make_records(range(number))
    matching = [(key, value) for key, value in records.items() if hash_key_hex(key).startswith(prefix)]
    assert trie.filter_by_prefix(trie.make_entries(records.items()), prefix) == trie.make_entries(matching)


@pytest.mark.parametrize("record_count", [0, 1, 40])
def test_full_key_hash_selects_exactly_one_entry(record_count: int) -> None:
    packed = trie.make_entries(make_records(range(record_count)).items())
    for offset in range(0, len(packed), trie.ENTRY_BYTES):
        entry = packed[offset : offset + trie.ENTRY_BYTES]
        assert trie.find_entry(packed, entry[:32]) == entry
        assert trie.filter_by_prefix(packed, entry[:32].hex()) == entry
    for missing in (bytes(32), b"\xff" * 32, derive_bytes("missing")):
        assert trie.find_entry(packed, missing) is None
        assert trie.filter_by_prefix(packed, missing.hex()) == b""


def test_splitting_empty_trie_gives_16_empty_children() -> None:
    assert trie.split_entries(b"", 0) == trie.split_entries(b"", 1) == [b""] * 16


def test_joining_leaf_sized_children_is_an_error() -> None:
    leaf = SubtreeSummary(1, 1, derive_bytes("leaf"))
    with pytest.raises(InternalError):
        trie.join_summaries([leaf] * 16)
    with pytest.raises(InternalError):
        trie.join_summaries([leaf] * 17)
    assert trie.join_summaries([*[leaf] * 15, SubtreeSummary(2, 1, derive_bytes("leaf"))]).count == 17


def test_leaf_pair_and_node_hashes_are_domain_separated() -> None:
    left = derive_bytes("left")
    right = derive_bytes("right")
    assert len({trie.hash_pair(left, right), trie.hash_node_halves(1, 1, left, right), sha256(left + right)}) == 3
    assert trie.hash_pair(EMPTY_HASH, EMPTY_HASH) == EMPTY_HASH
    assert trie.hash_pair(left, EMPTY_HASH) != trie.hash_pair(EMPTY_HASH, left)


def test_state_lists_only_non_empty_collections() -> None:
    first = SubtreeSummary(1, 2, derive_bytes("one"))
    second = SubtreeSummary(3, 4, derive_bytes("other"))
    body = trie.encode_state_body({"stock": second, "listing": first, "policy": EMPTY_SUMMARY})
    assert body == encode([["listing", 1, 2, first.hash], ["stock", 3, 4, second.hash]])
    assert trie.compute_state_root({"stock": second, "listing": first}) == sha256(b"\x04" + body)
    assert trie.compute_state_root({}) == sha256(b"\x04\x90")
    assert trie.compute_state_root({"listing": first}) != trie.compute_state_root({"stock": first})
