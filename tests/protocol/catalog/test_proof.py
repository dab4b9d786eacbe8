"""Tests for Merkle proofs of presence and absence."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

import pytest

from coopnode.protocol.catalog import head, proof, trie
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from tests.protocol.builders import (
    COOP,
    MemoryCatalog,
    derive_bytes,
    hash_key_hex,
    make_listing,
    make_listings,
    make_member,
    raises_rejection,
)

pytestmark = pytest.mark.quick


AUTHOR = make_member(1)
KIB = 1024


@cache
def make_catalog(size: int) -> MemoryCatalog:
    return MemoryCatalog({"listing": make_listings(size), "stock": {b"sku-1\0": b"\x80"}})


def prove_key(source: MemoryCatalog, collection: str, key: bytes) -> bytes:
    return proof.build_record_proof(
        source.summaries(),
        collection,
        key,
        lambda prefix: source.entries_under(collection, prefix),
        lambda prefix: source.summary(collection, prefix),
    )


@pytest.mark.parametrize("number", [1, 16, 17, 300, 20_000])
def test_record_is_proved_present(number: int) -> None:
    source = make_catalog(number)
    signed_head = source.sign_head(AUTHOR)
    for key, value in (make_listing(0), make_listing(number - 1)):
        result = proof.verify_record_proof(prove_key(source, "listing", key), signed_head, "listing", key)
        assert result.entry == trie.make_entry(key, value)
        result.check_value(key, value)


@pytest.mark.parametrize("number", [1, 16, 17, 300, 20_000])
def test_record_is_proved_absent(number: int) -> None:
    source = make_catalog(number)
    for key in (b"absent", b"another", b"third"):
        assert (
            proof.verify_record_proof(prove_key(source, "listing", key), source.sign_head(AUTHOR), "listing", key).entry
            is None
        )


def test_absence_is_proved_for_missing_collection_and_empty_catalog() -> None:
    for source in (make_catalog(17), MemoryCatalog()):
        assert (
            proof.verify_record_proof(
                prove_key(source, "policy", b"key"), source.sign_head(AUTHOR), "policy", b"key"
            ).entry
            is None
        )


def test_absence_is_proved_under_empty_child() -> None:
    source = make_catalog(17)
    empty = next(nibble for nibble in trie.HEX if not source.summary("listing", nibble).count)
    key = next(key for key in (b"%d" % index for index in range(1000)) if hash_key_hex(key).startswith(empty))
    encoded = prove_key(source, "listing", key)
    assert decode(encoded, KIB * 8)[3] == b""
    assert proof.verify_record_proof(encoded, source.sign_head(AUTHOR), "listing", key).entry is None


def test_other_value_does_not_match_proof() -> None:
    source = make_catalog(300)
    key, value = make_listing(7)
    result = proof.verify_record_proof(prove_key(source, "listing", key), source.sign_head(AUTHOR), "listing", key)
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        result.check_value(key, value + b"x")
    absent = proof.verify_record_proof(
        prove_key(source, "listing", b"absent"), source.sign_head(AUTHOR), "listing", b"absent"
    )
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        absent.check_value(b"absent", value)


def test_proof_is_bound_to_head_collection_and_key() -> None:
    source = make_catalog(300)
    key, _ = make_listing(7)
    encoded = prove_key(source, "listing", key)
    assert proof.verify_record_proof(encoded, source.sign_head(AUTHOR), "listing", key).entry is not None
    other_key = next(
        other for other in (b"%d" % n for n in range(99)) if hash_key_hex(other)[0] != hash_key_hex(key)[0]
    )
    for target, collection, queried_key in (
        (make_catalog(299).sign_head(AUTHOR), "listing", key),
        (source.sign_head(AUTHOR), "stock", key),
        (source.sign_head(AUTHOR), "policy", key),
        (source.sign_head(AUTHOR), "listing", other_key),
    ):
        with raises_rejection(RejectionReason.PROOF_MISMATCH):
            proof.verify_record_proof(encoded, target, collection, queried_key)


@pytest.mark.parametrize("number", [16, 300])
@pytest.mark.parametrize("key", [make_listing(7)[0], b"absent"])
def test_every_bit_flip_and_truncation_is_rejected(number: int, key: bytes) -> None:
    source = make_catalog(number)
    signed_head = source.sign_head(AUTHOR)
    encoded = prove_key(source, "listing", key)
    for offset in range(len(encoded)):
        for bit in range(8):
            bad = bytearray(encoded)
            bad[offset] ^= 1 << bit
            with pytest.raises(ProtocolError):
                proof.verify_record_proof(bytes(bad), signed_head, "listing", key)
        with pytest.raises(ProtocolError):
            proof.verify_record_proof(encoded[:offset], signed_head, "listing", key)
    with raises_rejection(RejectionReason.TRAILING):
        proof.verify_record_proof(encoded + b"\0", signed_head, "listing", key)
    proof.verify_record_proof(encoded, signed_head, "listing", key)


Change = Callable[[list[Any]], object]


def swap_entries(row: list[Any]) -> None:
    row[3] = row[3][68:136] + row[3][:68] + row[3][136:]


def claim_leaf_sized_node(row: list[Any]) -> None:
    """Claim that a level has so few records that it would be a leaf."""
    row[2][-1][0] = 16


TAMPERED: list[tuple[str, Change]] = [
    ("missing collection", lambda row: row[1].pop()),
    ("collections out of order", lambda row: row[1].reverse()),
    ("duplicate collection", lambda row: row[1].append(row[1][-1])),
    ("missing level", lambda row: row[2].pop()),
    ("duplicate level", lambda row: row[2].append(row[2][-1])),
    ("missing entry", lambda row: row.__setitem__(3, row[3][:-68])),
    ("truncated entry", lambda row: row.__setitem__(3, row[3][:-1])),
    ("entries out of order", swap_entries),
    ("no entries", lambda row: row.__setitem__(3, b"")),
    ("inner node of leaf size", claim_leaf_sized_node),
    ("node with fewer records than its child", lambda row: row[2][0].__setitem__(0, 17)),
    ("node with fewer bytes than its child", lambda row: row[2][0].__setitem__(1, 1)),
]


@pytest.mark.parametrize("change", [case[1] for case in TAMPERED], ids=[case[0] for case in TAMPERED])
def test_tampered_proof_is_rejected(change: Change) -> None:
    source = make_catalog(2000)
    key, _ = make_listing(7)
    row = decode(prove_key(source, "listing", key), 8 * KIB)
    assert trie.count_entries(row[3]) >= 2
    change(row)
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        proof.verify_record_proof(encode(row), source.sign_head(AUTHOR), "listing", key)


def test_empty_collection_cannot_pad_a_proof() -> None:
    source = make_catalog(17)
    key, _ = make_listing(7)
    row = decode(prove_key(source, "listing", key), 8 * KIB)
    row[1].append(["zzz", 0, 0, bytes(32)])
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        proof.verify_record_proof(encode(row), source.sign_head(AUTHOR), "listing", key)


@pytest.mark.parametrize(("count", "size", "is_valid"), [(17, 99, True), (16, 99, False), (17, 1, False)])
def test_inconsistent_node_counts_are_rejected_even_if_signed(count: int, size: int, is_valid: bool) -> None:
    key, value = make_listing(7)
    leaf = trie.make_entry(key, value)
    node = trie.summarize_entries(leaf, 1).hash
    siblings = [derive_bytes(index) for index in range(4)]
    for height, sibling in enumerate(siblings):
        pair = (sibling, node) if int(hash_key_hex(key)[0], 16) >> height & 1 else (node, sibling)
        node = trie.hash_pair(*pair) if height < 3 else trie.hash_node_halves(count, size, *pair)
    collections = {"listing": trie.SubtreeSummary(count, size, node)}
    signed_head = MemoryCatalog().sign_head(AUTHOR, state_root=trie.compute_state_root(collections))
    encoded = encode([1, [["listing", count, size, node]], [[count, size, siblings]], leaf])
    if is_valid:
        proof.verify_record_proof(encoded, signed_head, "listing", key).check_value(key, value)
    else:
        with raises_rejection(RejectionReason.PROOF_MISMATCH):
            proof.verify_record_proof(encoded, signed_head, "listing", key)


def test_leaf_with_17_entries_is_rejected() -> None:
    source = make_catalog(17)
    key, _ = make_listing(7)
    row = decode(prove_key(source, "listing", key), 8 * KIB)
    row[3] = source.entries_under("listing", "")
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        proof.verify_record_proof(encode(row), source.sign_head(AUTHOR), "listing", key)


def test_inconsistent_summaries_raise_internal_error() -> None:
    source = make_catalog(300)
    with pytest.raises(InternalError):
        proof.build_record_proof(
            source.summaries(),
            "listing",
            b"key",
            lambda prefix: source.entries_under("listing", prefix),
            lambda prefix: (
                source.summary("listing", prefix)
                if prefix != "3"
                else trie.SubtreeSummary(20, 1, derive_bytes("wrong"))
            ),
        )


def make_million_record_proof(depth: int, entries: int) -> tuple[bytes, bytes, bytes, SignedHead]:
    """Return the proof, key, value and head that a catalog of 1,000,000 records would have.

    The levels are synthesized around one leaf with `entries` entries at `depth`; every sibling node is full.
    """
    key = make_listing(7)[0]
    value = encode({"title": "T" * 60, "text": "x" * 200, "price_minor": 100, "currency": "EUR"})
    prefix = hash_key_hex(key)[:depth]
    leaf = [trie.make_entry(key, value)]
    leaf += [
        bytes.fromhex(prefix + derive_bytes(index).hex()[depth:]) + derive_bytes(index) + bytes(4)
        for index in range(entries - 1)
    ]
    packed = b"".join(sorted(leaf))
    node = trie.summarize_entries(packed, depth)
    summaries: dict[str, trie.SubtreeSummary] = {prefix: node}
    for level in range(depth - 1, -1, -1):
        own = int(prefix[level], 16)
        rest = max(10**6 // 16**level, node.count + 16) - node.count
        shares = [rest // 15 + (index < rest % 15) for index in range(15)]
        children = [
            trie.SubtreeSummary(share, share * 500, derive_bytes(f"{level} {n}")) for n, share in enumerate(shares)
        ]
        children.insert(own, node)
        summaries.update({prefix[:level] + nibble: child for nibble, child in zip(trie.HEX, children, strict=True)})
        node = summaries[prefix[:level]] = trie.join_summaries(children)
    collections = {
        name: trie.SubtreeSummary(10**6, 5 * 10**8, derive_bytes(name)) for name in ("policy", "profile", "stock")
    }
    collections["listing"] = node
    encoded = proof.build_record_proof(collections, "listing", key, lambda _: packed, summaries.__getitem__)
    signed_head = MemoryCatalog().sign_head(
        AUTHOR,
        rev=1_700_000_000_000_000,
        state_root=trie.compute_state_root(collections),
        record_count=4_000_000,
        record_bytes=2_000_000_000,
    )
    return encoded, key, value, signed_head


# 1,000,000 / 16**4 = 15.3, so a typical leaf is nearly full at depth 4 or has one or two entries at depth 5.
@pytest.mark.parametrize(("depth", "entries", "max_bytes"), [(4, 15, 2500), (4, 16, 2500), (5, 2, 2500), (5, 16, 2700)])
def test_proof_record_and_head_are_small_for_a_million_records(depth: int, entries: int, max_bytes: int) -> None:
    encoded, key, value, signed_head = make_million_record_proof(depth, entries)
    head.verify_head(signed_head, COOP, AUTHOR.identity)
    proof.verify_record_proof(encoded, signed_head, "listing", key).check_value(key, value)
    assert len(decode(encoded, 8 * KIB)[2]) == depth
    assert len(value) > 280
    assert len(encoded) + len(key) + len(value) + len(signed_head.signed.to_bytes()) <= max_bytes


def test_proof_record_and_head_fit_2500_bytes_for_20000_records() -> None:
    source = make_catalog(20_000)
    sizes = []
    for number in range(0, 20_000, 499):
        key, value = make_listing(number)
        sizes.append(
            len(prove_key(source, "listing", key))
            + len(key)
            + len(value)
            + len(source.sign_head(AUTHOR).signed.to_bytes())
        )
    assert max(sizes) <= 2500
