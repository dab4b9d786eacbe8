"""Merkle inclusion and exclusion proofs for records in a signed catalog (about 1 kB each).

A proof is checked against a head, the catalog's signed version and root hash. It cannot show that a search result is
complete or that no newer version exists, so callers should report the head's age. See protocol/spec/core.md §4.2 and
catalog.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping
from itertools import pairwise
from typing import Any

from msgspec import Struct

from coopnode.protocol import limits, validation
from coopnode.protocol.catalog import trie
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason

_sha256 = hashlib.sha256
_COUNT = validation.integer(0, limits.MAX_INT)
_LEVEL = validation.tuple_of(
    ("count", _COUNT), ("size", _COUNT), ("siblings", validation.array(validation.binary(32), 4, 4))
)
MERKLE_PATH_FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("levels", validation.array(_LEVEL, 0, limits.MAX_TRIE_DEPTH)),
    ("leaf", validation.blob(0, limits.LEAF_ENTRIES * trie.ENTRY_BYTES)),
)
"""Path from a leaf to the root, as returned by `build_merkle_path`."""
_COLLECTION = validation.tuple_of(
    ("collection", validation.text(1, limits.MAX_COLLECTION_BYTES)),
    # Empty collections are not allowed, or a proof could be padded with them.
    ("count", validation.integer(1, limits.MAX_INT)),
    ("size", _COUNT),
    ("root", validation.binary(32)),
)
_ROW: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("collections", validation.array(_COLLECTION, 0, limits.MAX_COLLECTIONS)),
    *MERKLE_PATH_FIELDS,
)


class ProofResult(Struct, frozen=True):
    """What a proof shows about a key: the digest of its record, or None if the key is absent."""

    entry: bytes | None

    def check(self, key: bytes, value: bytes | None) -> None:
        """Raise ProtocolError (proof_mismatch) unless the proof shows that `key` has `value`. None means absent."""
        if value is not None:
            self.check_value(key, value)
        elif self.entry is not None:
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "a record reported as absent is in the signed catalog")

    def check_value(self, key: bytes, value: bytes) -> None:
        """Raise ProtocolError (proof_mismatch) unless `value` is the one in the signed catalog."""
        if self.entry != trie.make_entry(key, value):
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the record does not match the signed catalog")


def build_record_proof(
    collections: Mapping[str, trie.SubtreeSummary],
    collection: str,
    key: bytes,
    get_entries: Callable[[str], bytes],
    get_summary: Callable[[str], trie.SubtreeSummary],
) -> bytes:
    """Return the encoded Merkle proof for the catalog record `key`. See `build_merkle_path` for the callbacks."""
    rows = [
        [name, summary.count, summary.size, summary.hash]
        for name, summary in sorted(collections.items())
        if summary.count
    ]
    return encode([1, rows, *build_merkle_path(key, get_entries, get_summary)])


def build_merkle_path(
    key: bytes, get_entries: Callable[[str], bytes], get_summary: Callable[[str], trie.SubtreeSummary]
) -> tuple[list[list[Any]], bytes]:
    """Return the Merkle path to `key`: the inner trie nodes (root first) and the leaf.

    Both callbacks take a hex prefix of the key hash. `get_entries` returns the leaf's record digests and is called
    once. `get_summary` returns a subtree's count, size and hash, and is called for the path's nodes and their siblings.
    """
    key_hex = _sha256(key).hexdigest()
    levels: list[list[Any]] = []
    depth = 0
    node = get_summary("")
    while node.count > limits.LEAF_ENTRIES:
        children = [get_summary(key_hex[:depth] + nibble) for nibble in trie.HEX]
        if trie.join_summaries(children) != node:
            raise InternalError("the trie summaries are inconsistent")
        position = int(key_hex[depth], 16)
        levels.append([node.count, node.size, _get_sibling_hashes([child.hash for child in children], position)])
        node = children[position]
        depth += 1
    return levels, get_entries(key_hex[:depth])


def verify_record_proof(proof: bytes, head: SignedHead, collection: str, key: bytes) -> ProofResult:
    """Verify a proof against a catalog head (signed root hash) and return what it shows about `key`.

    The caller must have verified the head's signature. Raises ProtocolError (proof_mismatch) or for invalid encoding.
    """
    value = validation.check_row(decode(proof, limits.MAX_PROOF_BYTES), _ROW)
    rows = value[1]
    levels = value[2]
    leaf = value[3]
    collections = {name: trie.SubtreeSummary(count, size, root) for name, count, size, root in rows}
    names = [row[0] for row in rows]
    if names != sorted(set(names)) or trie.compute_state_root(collections) != head.state_root:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the collections do not match the signed state root")
    expected = collections.get(collection, trie.EMPTY_SUMMARY)
    actual, result = compute_root(levels, leaf, key)
    if actual != expected:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the Merkle path does not match the signed root")
    return result


def compute_root(levels: list[list[Any]], leaf: bytes, key: bytes) -> tuple[trie.SubtreeSummary, ProofResult]:
    """Compute the root of a Merkle path. Also return the digest that its leaf holds for `key`, if any.

    The caller must compare the root with a trusted one. Raises ProtocolError (proof_mismatch).
    """
    depth = len(levels)
    key_hex = _sha256(key).hexdigest()
    entry_count = trie.count_entries(leaf)
    if len(leaf) % trie.ENTRY_BYTES or entry_count > limits.LEAF_ENTRIES:
        raise ProtocolError(
            RejectionReason.PROOF_MISMATCH, f"a leaf must have at most {limits.LEAF_ENTRIES} entries of 68 bytes"
        )
    hashes = [leaf[i : i + 32] for i in range(0, len(leaf), trie.ENTRY_BYTES)]
    if any(low >= high for low, high in pairwise(hashes)):
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the leaf's entries are not sorted")
    if any(not key_hash.hex().startswith(key_hex[:depth]) for key_hash in hashes):
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the leaf is not on the key's path")
    node = trie.SubtreeSummary(
        entry_count,
        trie.sum_entry_sizes(leaf),
        trie.EMPTY_HASH if not entry_count else _sha256(b"\x01" + leaf).digest(),
    )
    for level in range(depth - 1, -1, -1):
        count, size, siblings = levels[level]
        if count <= limits.LEAF_ENTRIES or count < node.count or size < node.size:
            raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the counts on the Merkle path are inconsistent")
        node = trie.SubtreeSummary(
            count, size, _hash_with_siblings(node.hash, siblings, int(key_hex[level], 16), count, size)
        )
    return node, ProofResult(trie.find_entry(leaf, bytes.fromhex(key_hex)))


def _get_sibling_hashes(children: list[bytes], position: int) -> list[bytes]:
    """Return the four sibling hashes that link child `position` to the hash of its 16-child trie node."""
    siblings = []
    level = children
    while len(level) > 1:
        siblings.append(level[position ^ 1])
        level = [trie.hash_pair(level[i], level[i + 1]) for i in range(0, len(level), 2)]
        position //= 2
    return siblings


def _hash_with_siblings(child: bytes, siblings: list[bytes], position: int, count: int, size: int) -> bytes:
    node = child
    for height, sibling in enumerate(siblings):
        left, right = (sibling, node) if position >> height & 1 else (node, sibling)
        node = trie.hash_node_halves(count, size, left, right) if height == 3 else trie.hash_pair(left, right)
    return node
