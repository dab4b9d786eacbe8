"""Vectors for tries, chunks, deltas, trie sync, proofs and heads (protocol/spec/core.md §8 and catalog.md)."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import Any

from coopnode.protocol.catalog import proof, trie
from coopnode.protocol.encoding import encode
from coopnode.protocol.p2p import messages
from tests.conformance.reference import catalog, encoding
from tests.conformance.vectors.builders import (
    COOP,
    NOW_MS,
    Vector,
    make_bytes,
    make_chunk,
    make_head,
    make_head_row,
    make_records,
    make_stored_zlib,
    make_vector,
    make_zlib_bomb,
    records_to_hex,
    sign_object,
    sort_by_key_hash,
)


def build_trie_vectors() -> list[Vector]:
    sample_records = make_records(300)
    vectors = [
        make_vector(
            f"{number} records", "count, size and hash", "trie", records=records_to_hex(sample_records[:number])
        )
        for number in (0, 1, 2, 16, 17, 300)
    ]
    vectors.append(
        make_vector("another order", "the same 17 records", "trie", records=records_to_hex(sample_records[:17][::-1]))
    )
    state = {"listing": records_to_hex(sample_records[:17]), "stock": records_to_hex(sample_records[:1]), "profile": []}
    vectors += [
        make_vector("state", "an empty collection has no row", "state", collections=state),
        make_vector("empty state", "no collections", "state", collections={}),
    ]

    def add_chunk(
        name: str, description: str, data: bytes, expect: str = "ok", prefix: str = "", **inputs: Any
    ) -> None:
        vectors.append(make_vector(name, description, "chunk", expect, data=data.hex(), prefix=prefix, **inputs))

    def encode_long_form(flat: Any) -> bytes:
        return b"\xdd" + len(flat).to_bytes(4, "big") + b"".join(map(encode, flat))

    few = sort_by_key_hash(sample_records[:5])
    ordered = sort_by_key_hash(sample_records)
    subtree = [item for item in ordered if hashlib.sha256(item[0]).hexdigest()[0] == "a"]
    summary = trie.summarize_entries(trie.make_entries(few))
    add_chunk("chunk of 5", "a leaf", make_chunk(few), expected=summary.hash.hex())
    add_chunk(
        "chunk of 300",
        "a node",
        make_chunk(ordered),
        expected=trie.summarize_entries(trie.make_entries(sample_records)).hash.hex(),
    )
    add_chunk("chunk under a", "at depth 1", make_chunk(subtree), prefix="a")
    add_chunk("empty chunk", "no records", make_chunk([]))
    add_chunk(
        "non-canonical chunk",
        "a list in the long form: chunks need not be canonical",
        make_chunk(few, encode_long_form),
    )
    add_chunk(
        "other records",
        "not those that were signed",
        make_chunk(few[:4]),
        "chunk_mismatch",
        expected=summary.hash.hex(),
    )
    add_chunk("out of order", "two records change places", make_chunk([few[1], few[0], *few[2:]]), "chunk_mismatch")
    add_chunk("key twice", "the same record again", make_chunk([few[0], few[0]]), "chunk_mismatch")
    add_chunk("outside the prefix", "a record of another subtree", make_chunk(subtree), "chunk_mismatch", prefix="b")
    add_chunk("odd number", "a key without value", make_stored_zlib(encode([b"a"])), "wrong_shape")
    add_chunk("text in a chunk", "only bytes", make_stored_zlib(encode([b"a", "b"])), "wrong_shape")
    add_chunk("map for a chunk", "a list is expected", make_stored_zlib(encode({})), "wrong_shape")
    add_chunk("empty key", "1 to 96 bytes", make_chunk([(b"", b"v")]), "record_key")
    add_chunk("key of 97 bytes", "1 to 96 bytes", make_chunk([(bytes(97), b"v")]), "record_key")
    add_chunk("value of 16385 bytes", "too large", make_chunk([(b"k", bytes(16385))]), "too_large")
    add_chunk(
        "1025 records", "too many", make_chunk(sort_by_key_hash([(b"%d" % i, b"") for i in range(1025)])), "wrong_shape"
    )
    add_chunk("chunk bomb", "unpacks to too much", make_zlib_bomb(2**20 + 8 * 1024 + 1), "too_large")
    add_chunk("chunk and more", "a second value", make_stored_zlib(b"\x90\x90"), "trailing")
    add_chunk("chunk cut", "a list of 2 with 1", make_stored_zlib(b"\x92\xc4\x01a"), "truncated")
    add_chunk("chunk not deflated", "the bare list", encode([b"a", b"b"]), "malformed")

    def add_delta(name: str, description: str, bodies: dict[str, bytes], expect: str = "ok", **inputs: Any) -> None:
        vectors.append(
            make_vector(name, description, "delta", expect, bodies={k: b.hex() for k, b in bodies.items()}, **inputs)
        )

    two_collections = {
        "listing": encode([b"a", encode({"title": "A"}), b"b", None]),
        "stock": encode([b"a\0", encode({"available": True, "updated_at_ms": 1})]),
    }
    root, count, size = catalog.summarize_deltas(two_collections)
    good: dict[str, Any] = {"delta_root": root, "delta_op_count": count, "delta_bytes": size, "since": 1}
    add_delta("delta", "two collections, one deletion", two_collections, head=make_head(**good).hex())
    add_delta("no operations", "a head without any", {}, "ok")
    add_delta(
        "operations of another head",
        "the root differs",
        two_collections,
        "delta_mismatch",
        head=make_head(**{**good, "delta_root": make_bytes("x", 32)}).hex(),
    )
    add_delta(
        "one too few",
        "the number differs",
        two_collections,
        "delta_mismatch",
        head=make_head(**{**good, "delta_op_count": 4}).hex(),
    )
    add_delta(
        "other bytes",
        "their length differs",
        two_collections,
        "delta_mismatch",
        head=make_head(**{**good, "delta_bytes": 1}).hex(),
    )
    add_delta("operations out of order", "b before a", {"listing": encode([b"b", None, b"a", None])}, "not_canonical")
    add_delta("operation twice", "a and a", {"listing": encode([b"a", None, b"a", None])}, "not_canonical")
    add_delta("long form", "a list in the long form", {"listing": encode_long_form([b"a", None])}, "not_canonical")
    add_delta("empty list", "at least one operation", {"listing": encode([])}, "wrong_shape")
    add_delta("odd", "a key without value", {"listing": encode([b"a"])}, "wrong_shape")
    add_delta("text value", "bytes or nil", {"listing": encode([b"a", "b"])}, "wrong_shape")
    add_delta("empty key in operations", "1 to 96 bytes", {"listing": encode([b"", None])}, "record_key")
    add_delta("collection name", "an upper-case letter", {"Listing": encode([b"a", None])}, "record_key")
    add_delta("large value", "16385 bytes", {"listing": encode([b"a", bytes(16385)])}, "too_large")
    flat = [item for i in range(1001) for item in (i.to_bytes(2, "big"), None)]
    add_delta("1001 operations", "one too many", {"listing": encode(flat)}, "too_large")
    add_delta("1000 operations", "as many as allowed", {"listing": encode(flat[:2000])})

    entries = trie.make_entries(sample_records)
    top = trie.summarize_entries(entries)
    state_body = trie.encode_state_body({"listing": top})
    signed_head = make_head(root=trie.compute_state_root({"listing": top}), records=300, bytes=top.size).hex()
    rows: list[list[Any]] = [
        [item.count, item.size, item.hash]
        for item in (trie.summarize_entries(part, 1) for part in trie.split_entries(entries, 0))
    ]

    def add_nodes(name: str, description: str, item: list[Any], expect: str = "ok", more: int = 0) -> None:
        data = messages.encode_wire_message(messages.TrieResponse(1, None, b"", [item] * (1 + more)))
        inputs = {"head": signed_head, "state": state_body.hex(), "nodes": data.hex()}
        vectors.append(make_vector(name, description, "trie_sync_nodes", expect, **inputs))

    def add_state(name: str, description: str, data: bytes, expect: str = "ok", root: bytes | None = None) -> None:
        inputs = {"head": make_head(root=root).hex() if root else signed_head, "state": data.hex()}
        vectors.append(make_vector(name, description, "trie_sync_state", expect, **inputs))

    def add_inconsistent_head(name: str, description: str, records: int, size: int) -> None:
        head_hex = make_head(root=trie.compute_state_root({"listing": top}), records=records, bytes=size).hex()
        vectors.append(make_vector(name, description, "trie_sync_state", head=head_hex, state=state_body.hex()))

    sparse = sort_by_key_hash([item for item in sample_records if hashlib.sha256(item[0]).hexdigest()[0] not in "3c"])
    sparse_top = trie.summarize_entries(trie.make_entries(sparse))
    sparse_rows = [
        [item.count, item.size, item.hash]
        for item in (trie.summarize_entries(part, 1) for part in trie.split_entries(trie.make_entries(sparse), 0))
    ]
    sparse_state = trie.encode_state_body({"listing": sparse_top})
    sparse_head = make_head(
        root=trie.compute_state_root({"listing": sparse_top}), records=sparse_top.count, bytes=sparse_top.size
    ).hex()
    data = messages.encode_wire_message(messages.TrieResponse(1, None, b"", [["", 0, sparse_rows]]))
    vectors.append(
        make_vector(
            "trie sync, empty children",
            "two of the sixteen are empty",
            "trie_sync_nodes",
            head=sparse_head,
            state=sparse_state.hex(),
            nodes=data.hex(),
        )
    )
    add_state("trie sync, state", "the list of collections", state_body)
    beyond = encode([["listing", 2**53 + 1, 0, top.hash]])
    add_state("trie sync, too many records", "2^53 + 1 in one collection", beyond, "out_of_range")
    add_state("trie sync, empty state", "a catalog without records", b"\x90", root=trie.compute_state_root({}))
    add_inconsistent_head("trie sync, one record more", "the author is at fault, the state is kept", 301, top.size)
    add_inconsistent_head("trie sync, one byte less", "the author is at fault, the state is kept", 300, top.size - 1)
    add_state(
        "trie sync, other state",
        "not what the head signed",
        trie.encode_state_body({"listing": summary}),
        "root_mismatch",
    )
    twice = encode([["listing", *rows[0]], ["listing", *rows[0]]])
    add_state(
        "trie sync, collection twice",
        "names ascend strictly",
        twice,
        "root_mismatch",
        hashlib.sha256(b"\x04" + twice).digest(),
    )
    named = encode([["Listing", *rows[0]]])
    add_state(
        "trie sync, collection name",
        "an upper-case letter",
        named,
        "record_key",
        hashlib.sha256(b"\x04" + named).digest(),
    )
    none = encode([["listing", 0, 0, bytes(32)]])
    add_state(
        "trie sync, empty collection row",
        "an empty collection has no row",
        none,
        "out_of_range",
        hashlib.sha256(b"\x04" + none).digest(),
    )
    add_nodes("trie sync, children", "sixteen summaries", ["", 0, rows])
    add_nodes("trie sync, chunk", "all records at once", ["", 1, make_chunk(ordered)])
    add_nodes(
        "trie sync, other hash",
        "one child differs",
        ["", 0, [[*rows[0][:2], make_bytes("x", 32)], *rows[1:]]],
        "chunk_mismatch",
    )
    more = [[rows[0][0] + 1, *rows[0][1:]], *rows[1:]]
    add_nodes("trie sync, other count", "one record more than signed", ["", 0, more], "chunk_mismatch")
    moved = [[0, 0, rows[0][2]], [rows[0][0] + rows[1][0], rows[0][1] + rows[1][1], rows[1][2]], *rows[2:]]
    add_nodes(
        "trie sync, count moved away",
        "a child with records is said to be empty; the sums are right",
        ["", 0, moved],
        "chunk_mismatch",
    )
    shifted = [[rows[0][0] + 1, *rows[0][1:]], [rows[1][0] - 1, *rows[1][1:]], *rows[2:]]
    add_nodes("trie sync, count moved", "counts are hints: only the sum is bound", ["", 0, shifted])
    huge = [[rows[0][0], 2**64 - 1, rows[0][2]], [rows[1][0], 2**64 - 1, rows[1][2]], *rows[2:]]
    add_nodes("trie sync, sizes beyond 64 bits", "sums are bounded", ["", 0, huge], "chunk_mismatch")
    add_nodes("trie sync, not asked for", "another prefix", ["0", 0, rows], "chunk_mismatch")
    add_nodes("trie sync, twice", "one prefix, two answers", ["", 0, rows], "chunk_mismatch", 1)
    add_nodes("trie sync, other records", "not those that were signed", ["", 1, make_chunk(few)], "chunk_mismatch")
    empty_response = messages.encode_wire_message(messages.TrieResponse(1, None, b"", []))
    vectors.append(
        make_vector(
            "trie sync, no answer",
            "nothing comes",
            "trie_sync_nodes",
            "chunk_mismatch",
            head=signed_head,
            state=state_body.hex(),
            nodes=empty_response.hex(),
        )
    )
    return vectors


def build_proved_result_vectors(
    build_proof: Callable[[str, bytes], bytes], sample_records: list[tuple[bytes, bytes]], signed_head: bytes
) -> list[Vector]:
    vectors: list[Vector] = []
    key, value = sample_records[7]
    row: list[Any] = [0, "listing", key, value, build_proof("listing", key)]
    absent_row: list[Any] = [0, "stock", b"nothing", None, build_proof("stock", b"nothing")]

    def add_case(name: str, description: str, payload: Any, expect: str = "ok") -> None:
        data = payload if type(payload) is bytes else encode(payload)
        vectors.append(make_vector(f"answer: {name}", description, "record_bundle", expect, data=data.hex()))

    def add_row_case(name: str, description: str, index: int, item: Any, expect: str) -> None:
        changed = [*row[:index], item, *row[index + 1 :]]
        add_case(name, description, [1, 9, [signed_head], [changed, absent_row]], expect)

    add_case("two rows", "a record, and none where there is none", [1, 9, [signed_head], [row, absent_row]])
    add_case("empty", "nothing was found", [1, 0, [], []])
    add_row_case("other value", "not the one that was signed", 3, b"\x80", "proof_mismatch")
    add_row_case("withheld", "a record is said not to be there", 3, None, "proof_mismatch")
    add_row_case("other key", "the leaf is not where it belongs", 2, b"nothing", "proof_mismatch")
    add_row_case("other collection", "the path leads elsewhere", 1, "stock", "proof_mismatch")
    add_row_case("no such head", "only head 0 is there", 0, 1, "out_of_range")
    add_row_case("no collection", "a name has 1 to 32 bytes", 1, "", "out_of_range")
    add_row_case("no key", "a key has 1 to 96 bytes", 2, b"", "out_of_range")
    add_row_case("value as text", "bytes or nil", 3, "a", "wrong_shape")
    add_case("another head", "the state root differs", [1, 9, [make_head()], [row]], "proof_mismatch")
    add_case(
        "fabricated",
        "a record where there is none",
        [1, 9, [signed_head], [[*absent_row[:3], b"", absent_row[4]]]],
        "proof_mismatch",
    )
    add_case("version 2", "another version", [2, 9, [signed_head], [row]], "out_of_range")
    add_case("257 heads", "256 at most", [1, 9, [signed_head] * 257, [row]], "out_of_range")
    add_case("one item more", "exactly four", [1, 9, [signed_head], [row], None], "wrong_shape")
    add_case("row cut", "exactly five", [1, 9, [signed_head], [row[:4]]], "wrong_shape")
    add_case("long form", "not canonical", b"\xdc\x00\x04" + encode([1, 0, [], []])[1:], "not_canonical")
    return vectors


def build_proof_vectors() -> list[Vector]:
    sample_records = make_records(300)
    entries = trie.make_entries(sample_records)
    sets = {"listing": entries, "stock": trie.make_entries(sample_records[:3])}
    summaries = {name: trie.summarize_entries(collection_entries) for name, collection_entries in sets.items()}
    signed_head = make_head(root=trie.compute_state_root(summaries))

    def build_proof(collection: str, key: bytes) -> bytes:
        packed = sets.get(collection, b"")

        def get_subtree(prefix: str) -> bytes:
            return b"".join(
                packed[i : i + 68] for i in range(0, len(packed), 68) if packed[i : i + 32].hex().startswith(prefix)
            )

        return proof.build_record_proof(
            summaries, collection, key, get_subtree, lambda p: trie.summarize_entries(get_subtree(p), len(p))
        )

    vectors: list[Vector] = []

    def add_case(name: str, description: str, data: bytes, expect: str = "ok", **inputs: Any) -> None:
        common = {
            "proof": data.hex(),
            "head": signed_head.hex(),
            "collection": "listing",
            "key": sample_records[7][0].hex(),
        }
        vectors.append(make_vector(name, description, "proof", expect, **{**common, **inputs}))

    good = build_proof("listing", sample_records[7][0])
    value = encoding.decode_canonical(good, 8192)

    def modify_proof(path: list[int], new: Any) -> bytes:
        copy = copy_nested_lists(value)
        target = copy
        for step in path[:-1]:
            target = target[step]
        target[path[-1]] = new
        return encode(copy)

    leaf = value[3]
    add_case("present", "a record, with its value", good, value=sample_records[7][1].hex())
    add_case(
        "present in a leaf",
        "a collection of 3",
        build_proof("stock", sample_records[1][0]),
        collection="stock",
        key=sample_records[1][0].hex(),
        value=sample_records[1][1].hex(),
    )
    add_case("absent", "a key that the catalog has not", build_proof("listing", b"nothing"), key=b"nothing".hex())
    add_case(
        "absent collection",
        "a collection that the catalog has not",
        build_proof("profile", b"self"),
        collection="profile",
        key=b"self".hex(),
    )
    add_case("other value", "not the one that was signed", good, "proof_mismatch", value="80")
    add_case(
        "value of an absent key",
        "there is none",
        build_proof("listing", b"nothing"),
        "proof_mismatch",
        key=b"nothing".hex(),
        value="80",
    )
    add_case("another head", "the state root differs", good, "proof_mismatch", head=make_head().hex())
    add_case("another collection", "the path leads elsewhere", good, "proof_mismatch", collection="stock")
    add_case("another key", "the leaf is not where it belongs", good, "proof_mismatch", key=b"nothing".hex())
    add_case("leaf cut", "an entry is missing", modify_proof([3], leaf[:-68]), "proof_mismatch")
    add_case("leaf with half an entry", "68 bytes each", modify_proof([3], leaf + bytes(34)), "proof_mismatch")
    swapped = leaf[68:136] + leaf[:68] + leaf[136:]
    add_case("leaf out of order", "entries ascend", modify_proof([3], swapped), "proof_mismatch")
    add_case("count too low", "a node has more than 16", modify_proof([2, 0, 0], 16), "proof_mismatch")
    add_case("other count", "one more than signed", modify_proof([2, 0, 0], 301), "proof_mismatch")
    add_case("other sibling", "one hash differs", modify_proof([2, 0, 2, 1], make_bytes("x", 32)), "proof_mismatch")
    add_case("level missing", "the path is too short", modify_proof([2], value[2][1:]), "proof_mismatch")
    add_case("collection missing", "the state differs", modify_proof([1], value[1][:1]), "proof_mismatch")
    add_case("collections out of order", "by name", modify_proof([1], value[1][::-1]), "proof_mismatch")
    empty = [*value[1], ["zzz", 0, 0, bytes(32)]]
    add_case("empty collection row", "an empty collection has no row", modify_proof([1], empty), "out_of_range")
    add_case("version 2", "another version", modify_proof([0], 2), "out_of_range")
    add_case("three siblings", "four a level", modify_proof([2, 0, 2], value[2][0][2][:3]), "out_of_range")
    add_case("17 entries", "too many for a leaf", modify_proof([3], bytes(68 * 17)), "out_of_range")
    add_case("one item more", "exactly four", encode([*value, 0]), "wrong_shape")
    add_case("long form", "not canonical", b"\xdc\x00\x04" + good[1:], "not_canonical")
    add_case("cut", "the end is missing", good[:-1], "truncated")
    vectors += build_proved_result_vectors(build_proof, sample_records, signed_head)
    vectors.append(
        make_vector(
            "too large",
            "8193 bytes",
            "proof",
            "too_large",
            proof="00*8193",
            head=signed_head.hex(),
            collection="listing",
            key="61",
        )
    )
    return vectors


def copy_nested_lists(value: Any) -> Any:
    return [copy_nested_lists(item) for item in value] if type(value) is list else value


def build_head_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_read(name: str, description: str, expect: str = "ok", **changes: Any) -> None:
        vectors.append(make_vector(name, description, "head_decode", expect, data=make_head(**changes).hex()))

    rev = NOW_MS * 1000
    with_delta: dict[str, Any] = {
        "since": rev - 1,
        "delta_root": make_bytes("ops", 32),
        "delta_op_count": 3,
        "delta_bytes": 99,
    }
    add_read("head", "of an empty catalog")
    add_read("with operations", "from an earlier rev", **with_delta)
    add_read(
        "greatest numbers",
        "all at their bounds",
        stream=15,
        epoch=2**48,
        rev=2**64 - 1,
        records=2**64 - 1,
        bytes=2**64 - 1,
        since=2**64 - 2,
        delta_op_count=1000,
        delta_bytes=2**20,
    )
    add_read("version 2", "a version that is not known", "wrong_version", v=2)
    add_read("version 300", "any other number", "wrong_version", v=300)
    add_read("version true", "true is no number", "wrong_shape", v=True)
    add_read("member of 32 bytes", "20 are needed", "wrong_shape", member=bytes(32))
    add_read("stream 16", "0 to 15", "out_of_range", stream=16)
    add_read("epoch too high", "above 2^48", "out_of_range", epoch=2**48 + 1)
    add_read("negative rev", "0 or more", "out_of_range", rev=-1, since=0)
    add_read("instance of 7 bytes", "8 are needed", "wrong_shape", instance=bytes(7))
    add_read("root as text", "bytes are needed", "wrong_shape", root="0" * 32)
    add_read("flags", "0 until there are some", "out_of_range", flags=1)
    add_read("1001 operations", "too many", "out_of_range", **{**with_delta, "delta_op_count": 1001})
    add_read("operations too large", "above 1 MiB", "out_of_range", **{**with_delta, "delta_bytes": 2**20 + 1})
    add_read("since without operations", "0 if there are none", "out_of_range", since=5)
    add_read(
        "root without operations", "zero bytes if there are none", "out_of_range", delta_root=make_bytes("ops", 32)
    )
    add_read("bytes without operations", "0 if there are none", "out_of_range", delta_bytes=1)
    add_read("operations since 0", "they name where they begin", "out_of_range", **{**with_delta, "since": 0})
    add_read("since itself", "an earlier rev", "out_of_range", **{**with_delta, "since": rev})
    add_read("rev 0", "at least 1", "out_of_range", rev=0)
    raw: list[tuple[str, str, Any, str]] = [
        ("one item less", "exactly fifteen", make_head_row()[:-1], "wrong_shape"),
        ("one item more", "exactly fifteen", [*make_head_row(), 0], "wrong_shape"),
        ("a map", "a list is needed", {"v": 1}, "wrong_shape"),
        (
            "long form",
            "rev 1 in nine bytes",
            b"\x9f\x01\xc4\x14"
            + bytes(20)
            + b"\0\0\xcf"
            + bytes(7)
            + b"\1"
            + b"\xc4\x08"
            + bytes(8)
            + (b"\xc4\x20" + bytes(32)) * 2
            + b"\0\0\0\xc4\x20"
            + bytes(32)
            + b"\0\0\0",
            "not_canonical",
        ),
    ]
    for name, description, value, expect in raw:
        data = sign_object("head", "anna key 0", value, COOP)
        vectors.append(make_vector(name, description, "head_decode", expect, data=data.hex()))
    vectors.append(make_vector("too large", "a body of 513 bytes", "head_decode", "too_large", data="00*577"))
    vectors.append(make_vector("cut", "a signature alone", "head_decode", "truncated", data="00*64"))
    vectors.append(
        make_vector(
            "trailing",
            "a byte after the body",
            "head_decode",
            "trailing",
            data=sign_object("head", "anna key 0", encode(make_head_row()) + b"\0", COOP).hex(),
        )
    )

    def add_replacement(
        name: str, description: str, new: dict[str, Any], current: dict[str, Any], expect: str = "ok"
    ) -> None:
        inputs = {"new": make_head(**new).hex(), "current": make_head(**current).hex()}
        vectors.append(make_vector(name, description, "head_supersedes", expect, **inputs))

    add_replacement("A(0,5) -> A(0,6)", "a later rev", {"rev": 6}, {"rev": 5})
    add_replacement("A(0,9) -> A(1,2)", "a later epoch", {"rev": 2, "epoch": 1}, {"rev": 9})
    add_replacement("A(0,6) -> A(0,5)", "an older rev", {"rev": 5}, {"rev": 6}, "stale")
    add_replacement("A(1,2) -> A(0,9)", "an older epoch", {"rev": 9}, {"rev": 2, "epoch": 1}, "stale")
    add_replacement("A(0,5) -> A(0,5)", "the same once more", {"rev": 5}, {"rev": 5}, "stale")
    add_replacement("A(0,5) -> B(0,5)", "two of one version", {"rev": 5, "records": 1}, {"rev": 5}, "equivocation")
    add_replacement("B(0,5) -> A(0,5)", "the other way round", {"rev": 5}, {"rev": 5, "records": 1}, "equivocation")
    first_hex = make_head(rev=5).hex()
    second_hex = make_head(rev=5, records=1).hex()
    vectors.append(make_vector("tie", "the lower ID wins", "head_tie", one=first_hex, other=second_hex))
    vectors.append(make_vector("tie, reversed", "in either order", "head_tie", one=second_hex, other=first_hex))

    def add_clock_case(name: str, description: str, rev: int, expect: str = "ok") -> None:
        vectors.append(
            make_vector(name, description, "head_time", expect, data=make_head(rev=rev).hex(), now_ms=NOW_MS)
        )

    add_clock_case("five minutes ahead", "to the last microsecond", rev + 300_000_999)
    add_clock_case("a millisecond more", "deferred", rev + 300_001_000, "future")
    add_clock_case("long ago", "old heads are valid", 1)
    return vectors
