"""Tests for trie sync from a local replica to the state an author has signed."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import cache
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from coopnode.protocol.catalog import chunks, trie
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.catalog.replica_modes import CollectionFilter
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.p2p import catalog_sync
from coopnode.protocol.p2p.catalog_sync import TrieSync, describe_head_mismatch
from coopnode.protocol.p2p.messages import DeltaRequest, TrieRequest, TrieResponse
from tests.protocol.builders import (
    FAST_SETTINGS,
    MemoryCatalog,
    derive_bytes,
    hash_key_hex,
    make_listing,
    make_listings,
    make_member,
    raises_rejection,
    run_sync,
)

AUTHOR = make_member(1)


@cache
def make_author_catalog(size: int = 3000) -> MemoryCatalog:
    return MemoryCatalog(
        {"listing": make_listings(size), "stock": {b"sku-%d\0" % index: b"\x01" for index in range(20)}}
    )


def assert_same_state(replica: MemoryCatalog, original: MemoryCatalog) -> None:
    assert replica.collections == original.collections
    assert replica.state_root == original.state_root


def test_empty_replica_syncs_to_authors_state() -> None:
    replica = MemoryCatalog()
    sync = replica.start_sync(make_author_catalog().sign_head(AUTHOR))
    assert not sync.is_done
    run_sync(sync, replica, make_author_catalog().serve)
    assert_same_state(replica, make_author_catalog())
    assert sync.missing_count == 0
    assert sync.next_requests() == []


def test_up_to_date_replica_requests_only_collection_list() -> None:
    replica = MemoryCatalog(make_author_catalog().collections)
    assert (
        run_sync(replica.start_sync(make_author_catalog().sign_head(AUTHOR)), replica, make_author_catalog().serve) == 1
    )


def test_empty_state_empties_the_replica() -> None:
    replica = MemoryCatalog(make_author_catalog().collections)
    assert run_sync(replica.start_sync(MemoryCatalog().sign_head(AUTHOR)), replica, MemoryCatalog().serve) == 1
    assert replica.collections == {}


def test_collections_are_added_and_removed() -> None:
    replica = MemoryCatalog({**make_author_catalog().collections, "policy": {b"old": b"\x80"}})
    target = MemoryCatalog({"listing": make_author_catalog().collections["listing"], "storefront": {b"new": b"\x80"}})
    run_sync(replica.start_sync(target.sign_head(AUTHOR)), replica, target.serve)
    assert_same_state(replica, target)
    assert set(replica.collections) == {"listing", "storefront"}


def test_progress_counts_missing_records() -> None:
    replica = MemoryCatalog()
    sync = replica.start_sync(make_author_catalog().sign_head(AUTHOR))
    assert sync.missing_count == 0
    state = sync.next_requests()[0]
    sync.receive(state, make_author_catalog().serve(state))
    assert sync.missing_count == 3020


def mutate_catalog(original: MemoryCatalog, rng: random.Random, change_count: int) -> MemoryCatalog:
    """Return a copy with records added, changed and removed at random."""
    records = {name: dict(rows) for name, rows in original.collections.items()}
    for _ in range(change_count):
        kind = rng.choice(["add", "change", "remove"])
        name = rng.choice(sorted(records))
        if kind == "add":
            records[name][b"new-%d" % rng.randrange(10**6)] = b"\x02"
        elif records[name]:
            key = rng.choice(sorted(records[name]))
            if kind == "change":
                records[name][key] = b"\x03%d" % rng.randrange(10**6)
            else:
                del records[name][key]
    return MemoryCatalog(records)


def select_collections(*names: str) -> CollectionFilter:
    return lambda name, _: name in names


def test_partial_sync_fetches_selection_and_keeps_other_summaries() -> None:
    target = make_author_catalog()
    replica = MemoryCatalog()
    sync = TrieSync(target.sign_head(AUTHOR), {}, replica.summary, select_collections("stock", "policy"))
    requested: list[str] = []

    def serve(request: TrieRequest) -> TrieResponse:
        requested.append(request.collection)
        return target.serve(request)

    run_sync(sync, replica, serve)
    assert requested == ["", "stock"]
    assert replica.collections == {"stock": target.collections["stock"]}
    assert sync.skipped_collections == {"listing": target.summaries()["listing"]}
    # The local summaries and those of the skipped collections together give the signed root.
    assert trie.compute_state_root({**sync.skipped_collections, **replica.summaries()}) == sync.head.state_root


def test_deselected_collection_is_left_unchanged() -> None:
    replica = MemoryCatalog({"listing": make_listings(5), "old": {b"a": b"1"}})
    sync = TrieSync(
        make_author_catalog().sign_head(AUTHOR), replica.summaries(), replica.summary, select_collections("stock")
    )
    run_sync(sync, replica, make_author_catalog().serve)
    assert set(replica.collections["listing"]) == set(make_listings(5)), "the caller is responsible for dropping it"
    assert "old" not in replica.collections, "a collection removed from the state is deleted"
    assert set(sync.skipped_collections) == {"listing"}


def test_collections_can_be_selected_by_signed_summary() -> None:
    sync = TrieSync(
        make_author_catalog().sign_head(AUTHOR), {}, MemoryCatalog().summary, lambda _, signed: signed.count <= 20
    )
    run_sync(sync, MemoryCatalog(), make_author_catalog().serve)
    assert set(sync.skipped_collections) == {"listing"}


@pytest.mark.parametrize("nodes_above", [16, 100, 1024])
@pytest.mark.parametrize("number", [1, 30, 400])
def test_outdated_replica_catches_up(number: int, nodes_above: int) -> None:
    rng = random.Random(number)
    replica = mutate_catalog(make_author_catalog(), rng, number)
    run_sync(
        replica.start_sync(make_author_catalog().sign_head(AUTHOR)),
        replica,
        lambda request: make_author_catalog().serve(request, nodes_above=nodes_above),
    )
    assert_same_state(replica, make_author_catalog())


@FAST_SETTINGS
@given(
    st.dictionaries(st.binary(min_size=1, max_size=2), st.binary(max_size=2), max_size=150),
    st.dictionaries(st.binary(min_size=1, max_size=2), st.binary(max_size=2), max_size=150),
    st.sampled_from([1, 3, 256]),
)
def test_any_replica_syncs_to_any_state_with_partial_responses(
    theirs: dict[bytes, bytes], ours: dict[bytes, bytes], max_items: int
) -> None:
    target = MemoryCatalog({"listing": theirs})
    replica = MemoryCatalog({"listing": ours, "stock": ours})
    run_sync(
        replica.start_sync(target.sign_head(AUTHOR)),
        replica,
        lambda request: target.serve(request, max_items=max_items, nodes_above=16),
    )
    assert_same_state(replica, target)


def test_only_differences_are_fetched() -> None:
    replica = MemoryCatalog(make_author_catalog().collections)
    key, value = make_listing(1, edition=9)
    replica.collections["listing"][key] = value
    replica.invalidate()
    requested: list[tuple[str, list[str]]] = []

    def serve(request: TrieRequest) -> TrieResponse:
        requested.append((request.collection, request.prefixes))
        return make_author_catalog().serve(request)

    run_sync(replica.start_sync(make_author_catalog().sign_head(AUTHOR)), replica, serve)
    assert requested == [("", []), ("listing", [""]), ("listing", [hash_key_hex(key)[0]])]
    assert_same_state(replica, make_author_catalog())


def test_requests_are_limited_in_prefixes_and_records() -> None:
    # One trie level has 4,096 small subtrees, which take 16 requests.
    replica = MemoryCatalog()
    large = MemoryCatalog({"listing": {b"%d" % index: b"" for index in range(6000)}})
    max_prefixes = 0
    max_records = 0

    def serve(request: TrieRequest) -> TrieResponse:
        nonlocal max_prefixes, max_records
        max_prefixes = max(max_prefixes, len(request.prefixes))
        records = [large.summary(request.collection, prefix).count for prefix in request.prefixes]
        max_records = max(max_records, sum(records))
        return large.serve(request, nodes_above=16)

    run_sync(replica.start_sync(large.sign_head(AUTHOR)), replica, serve)
    assert max_prefixes == 256
    assert max_records <= 6000
    assert_same_state(replica, large)


def test_request_is_issued_once_until_requeued() -> None:
    sync = MemoryCatalog().start_sync(make_author_catalog().sign_head(AUTHOR))
    (state,) = sync.next_requests()
    assert sync.next_requests() == []
    sync.requeue(state)
    assert sync.next_requests() == [state]
    sync.receive(state, make_author_catalog().serve(state))
    first = sync.next_requests()
    assert {request.collection for request in first} == {"listing", "stock"}
    assert sync.next_requests() == []
    for request in first:
        sync.requeue(request)
        sync.requeue(request)
    assert sync.next_requests() == first


def test_late_response_cancels_requeued_request() -> None:
    replica = MemoryCatalog()
    sync = replica.start_sync(make_author_catalog().sign_head(AUTHOR))
    (state,) = sync.next_requests()
    sync.receive(state, make_author_catalog().serve(state))
    listing_, stock = sync.next_requests()
    sync.requeue(stock)
    replica.apply(sync.receive(stock, make_author_catalog().serve(stock)))
    assert sync.next_requests() == []
    replica.apply(sync.receive(listing_, make_author_catalog().serve(listing_)))
    run_sync(sync, replica, make_author_catalog().serve)
    assert_same_state(replica, make_author_catalog())


def test_interrupted_sync_resumes() -> None:
    replica = MemoryCatalog()
    served = 0

    def serve(request: TrieRequest) -> TrieResponse:
        nonlocal served
        served += len(request.prefixes)
        return make_author_catalog().serve(request, nodes_above=100)

    run_sync(MemoryCatalog().start_sync(make_author_catalog().sign_head(AUTHOR)), MemoryCatalog(), serve)
    full_sync_count = served
    served = 0
    sync = replica.start_sync(make_author_catalog().sign_head(AUTHOR))
    while sum(map(len, replica.collections.values())) < 2500:
        for request in sync.next_requests():
            response = make_author_catalog().serve(request, max_items=50, nodes_above=100)
            replica.apply(sync.receive(request, response))
    assert not sync.is_done
    assert replica.collections
    assert replica.collections != make_author_catalog().collections
    run_sync(replica.start_sync(make_author_catalog().sign_head(AUTHOR)), replica, serve)
    assert_same_state(replica, make_author_catalog())
    assert served < full_sync_count // 2


def test_deltas_are_requested_in_heads_epoch() -> None:
    head = make_author_catalog().sign_head(AUTHOR, version=StreamVersion(3, 900))
    assert catalog_sync.make_delta_request(head, 800) == DeltaRequest(0, AUTHOR.member_id, 0, 3, 800)


# Misbehaving peers

Tamper = Callable[[TrieRequest, TrieResponse], TrieResponse]


def tamper_with_items(change: Callable[[list[list[Any]]], object]) -> Tamper:
    """Return a function that applies `change` to a copy of a response's items."""

    def tamper(_: TrieRequest, response: TrieResponse) -> TrieResponse:
        items = [
            [prefix, form, [list(row) for row in body] if form == 0 else body] for prefix, form, body in response.items
        ]
        change(items)
        return replace(response, items=items)

    return tamper


def modify_last_chunk(
    items: list[list[Any]], records: Callable[[list[tuple[bytes, bytes]]], list[tuple[bytes, bytes]]]
) -> None:
    chunk = chunks.decode_chunk(items[-1][2], items[-1][0])
    items[-1][2] = chunks.encode_chunk(records(list(zip(chunk.keys, chunk.values, strict=True))))


CHUNK_FORGERIES: list[tuple[str, Tamper, RejectionReason]] = [
    (
        "changed value",
        tamper_with_items(lambda i: modify_last_chunk(i, lambda r: [*r[:-1], (r[-1][0], b"x")])),
        RejectionReason.CHUNK_MISMATCH,
    ),
    (
        "missing record",
        tamper_with_items(lambda i: modify_last_chunk(i, lambda r: r[:-1])),
        RejectionReason.CHUNK_MISMATCH,
    ),
    ("no records", tamper_with_items(lambda i: modify_last_chunk(i, lambda r: [])), RejectionReason.CHUNK_MISMATCH),
    (
        "records out of order",
        tamper_with_items(lambda i: modify_last_chunk(i, lambda r: r[::-1])),
        RejectionReason.CHUNK_MISMATCH,
    ),
    ("swapped chunks", tamper_with_items(lambda i: i[-1].__setitem__(2, i[0][2])), RejectionReason.CHUNK_MISMATCH),
    ("garbage chunk", tamper_with_items(lambda i: i[-1].__setitem__(2, b"junk")), RejectionReason.MALFORMED),
    ("no items", lambda _, response: replace(response, items=[]), RejectionReason.CHUNK_MISMATCH),
    ("unrequested subtree", tamper_with_items(lambda i: i[-1].__setitem__(0, "0123")), RejectionReason.CHUNK_MISMATCH),
    ("duplicate subtree", tamper_with_items(lambda i: i.append(i[0])), RejectionReason.CHUNK_MISMATCH),
    (
        "leaf presented as inner node",
        tamper_with_items(
            lambda i: i[-1].__setitem__(slice(1, 3), [0, [[1, 1, derive_bytes("x")]] + [[0, 0, bytes(32)]] * 15])
        ),
        RejectionReason.CHUNK_MISMATCH,
    ),
]


def tamper_with_node(change: Callable[[list[list[Any]]], object]) -> Tamper:
    return tamper_with_items(lambda items: change(items[-1][2]))


def move_count(rows: list[list[Any]]) -> None:
    """Move the second child's records to the first, keeping the node's count, size and hash valid."""
    rows[0][0] += rows[1][0]
    rows[0][1] += rows[1][1]
    rows[1][0] = rows[1][1] = 0


NODE_FORGERIES: list[tuple[str, Tamper, RejectionReason]] = [
    (
        "wrong hash",
        tamper_with_node(lambda rows: rows[5].__setitem__(2, derive_bytes("lie"))),
        RejectionReason.CHUNK_MISMATCH,
    ),
    ("wrong count", tamper_with_node(lambda rows: rows[5].__setitem__(0, 1)), RejectionReason.CHUNK_MISMATCH),
    ("wrong size", tamper_with_node(lambda rows: rows[5].__setitem__(1, 1)), RejectionReason.CHUNK_MISMATCH),
    (
        "overflowing size",
        tamper_with_node(lambda rows: [row.__setitem__(1, 2**64 - 1) for row in rows]),
        RejectionReason.CHUNK_MISMATCH,
    ),
    (
        "overflowing count",
        tamper_with_node(lambda rows: [row.__setitem__(0, 2**64 - 1) for row in rows]),
        RejectionReason.CHUNK_MISMATCH,
    ),
    ("swapped children", tamper_with_node(lambda rows: rows.reverse()), RejectionReason.CHUNK_MISMATCH),
    ("child claimed to be empty", tamper_with_node(move_count), RejectionReason.CHUNK_MISMATCH),
    (
        "empty child claimed to have records",
        tamper_with_node(lambda rows: rows[5].__setitem__(2, bytes(32))),
        RejectionReason.CHUNK_MISMATCH,
    ),
    (
        "too few records for an inner node",
        tamper_with_node(lambda rows: [row.__setitem__(0, 1) for row in rows]),
        RejectionReason.CHUNK_MISMATCH,
    ),
]


@pytest.mark.parametrize(
    ("tamper", "reason", "form"),
    [(row[1], row[2], 1) for row in CHUNK_FORGERIES] + [(row[1], row[2], 0) for row in NODE_FORGERIES],
    ids=[row[0] for row in (*CHUNK_FORGERIES, *NODE_FORGERIES)],
)
def test_forged_response_is_rejected_and_honest_peer_completes_sync(
    tamper: Tamper, reason: RejectionReason, form: int
) -> None:
    # The replica already has records, so a forgery could also delete some.
    replica = mutate_catalog(make_author_catalog(), random.Random(7), 300)
    sync = replica.start_sync(make_author_catalog().sign_head(AUTHOR))
    forgery_count = 0
    while not sync.is_done:
        for request in sync.next_requests():
            honest = make_author_catalog().serve(request)
            if honest.items and honest.items[-1][1] == form and len(honest.items) > (1 if form else 0):
                before = (sync.missing_count, sync.is_done)
                with raises_rejection(reason):
                    sync.receive(request, tamper(request, honest))
                assert (sync.missing_count, sync.is_done) == before
                forgery_count += 1
                sync.requeue(request)
                (retried,) = sync.next_requests()
                assert retried == request
            replica.apply(sync.receive(request, honest))
    assert forgery_count
    assert_same_state(replica, make_author_catalog())


def test_forged_child_counts_do_not_implicate_honest_peers() -> None:
    """The node hash does not cover the counts next to child hashes, so nothing may depend on them."""
    replica = MemoryCatalog()
    sync = replica.start_sync(make_author_catalog().sign_head(AUTHOR))
    (state,) = sync.next_requests()
    sync.receive(state, make_author_catalog().serve(state))
    root = next(request for request in sync.next_requests() if request.collection == "listing")

    def shift(rows: list[list[Any]]) -> None:
        rows[0][0] -= 5
        rows[1][0] += 5
        rows[3][0] += rows[2][0] - 1
        rows[2][0] = 1

    assert sync.receive(root, tamper_with_node(shift)(root, make_author_catalog().serve(root))) == []
    while requests := sync.next_requests():
        for request in requests:
            # The honest peer returns inner nodes wherever it can, even where the forged count was one record.
            replica.apply(sync.receive(request, make_author_catalog().serve(request, nodes_above=16)))
    assert replica.collections["listing"] == make_author_catalog().collections["listing"]
    for change in sync._expected:
        assert change[0] == "stock"


def test_node_below_maximum_depth_is_rejected() -> None:
    deep = "f" * 64
    sync = MemoryCatalog().start_sync(make_author_catalog().sign_head(AUTHOR))
    sync.collections = {}
    sync._expected["listing", deep] = trie.SubtreeSummary(17, 1, derive_bytes("deep"))
    request = TrieRequest(0, AUTHOR.member_id, 0, sync.head.state_root, "listing", [deep])
    with raises_rejection(RejectionReason.CHUNK_MISMATCH):
        sync.receive(request, TrieResponse(0, None, b"", [[deep, 0, [[17, 1, derive_bytes("x")]] * 16]]))


STATE = [["listing", 3000, 9, derive_bytes("root")]]


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        (b"", RejectionReason.TRUNCATED),
        (encode([]), RejectionReason.ROOT_MISMATCH),
        (encode(STATE), RejectionReason.ROOT_MISMATCH),
        (encode([["Listing", 1, 1, bytes(32)]]), RejectionReason.RECORD_KEY),
        (encode([["listing", 0, 0, bytes(32)]]), RejectionReason.OUT_OF_RANGE),
        (encode([["listing", 1, 1, bytes(31)]]), RejectionReason.WRONG_SHAPE),
        (encode({}), RejectionReason.WRONG_SHAPE),
        (encode([["c" * 32, 1, 1, bytes(32)]] * 33), RejectionReason.OUT_OF_RANGE),
    ],
)
def test_unsigned_collection_list_is_rejected(state: bytes, reason: RejectionReason) -> None:
    sync = MemoryCatalog().start_sync(make_author_catalog().sign_head(AUTHOR))
    (request,) = sync.next_requests()
    with raises_rejection(reason):
        sync.receive(request, TrieResponse(0, None, state, []))
    assert sync.collections is None
    sync.requeue(request)
    assert sync.next_requests() == [request]
    sync.receive(request, make_author_catalog().serve(request))
    assert set(sync.collections or {}) == {"listing", "stock"}


def test_collection_list_must_be_sorted_and_unique() -> None:
    sync = MemoryCatalog().start_sync(make_author_catalog().sign_head(AUTHOR))
    (request,) = sync.next_requests()
    rows = [
        [name, summary.count, summary.size, summary.hash]
        for name, summary in sorted(make_author_catalog().summaries().items())
    ]
    for bad in (rows[::-1], [rows[0], *rows]):
        with raises_rejection(RejectionReason.ROOT_MISMATCH):
            sync.receive(request, TrieResponse(0, None, encode(bad), []))
    assert encode(rows) == make_author_catalog().serve(request).state


@pytest.mark.parametrize("changes", [{"record_count": 3019}, {"record_bytes": 7}])
def test_head_totals_contradicting_state_are_authors_fault(changes: dict[str, Any]) -> None:
    replica = MemoryCatalog()
    sync = replica.start_sync(make_author_catalog().sign_head(AUTHOR, **changes))
    honest = make_author_catalog().sign_head(AUTHOR)
    assert describe_head_mismatch(honest, honest.record_count, honest.record_bytes) is None
    run_sync(sync, replica, make_author_catalog().serve)
    assert "3020" in (describe_head_mismatch(sync.head, honest.record_count, honest.record_bytes) or "")
    assert_same_state(replica, make_author_catalog())


def test_forged_response_is_not_blamed_on_author() -> None:
    sync = MemoryCatalog().start_sync(make_author_catalog().sign_head(AUTHOR))
    (state,) = sync.next_requests()
    with raises_rejection(RejectionReason.ROOT_MISMATCH):
        sync.receive(state, TrieResponse(0, None, encode(STATE), []))
    assert sync.collections is None
    sync.receive(state, make_author_catalog().serve(state))
    assert sync.collections is not None


@pytest.mark.batch
def test_random_forgeries_never_corrupt_the_replica() -> None:
    rng = random.Random(1)
    replica = mutate_catalog(make_author_catalog(), rng, 200)
    sync: TrieSync = replica.start_sync(make_author_catalog().sign_head(AUTHOR))
    forgeries = [row[1] for row in (*CHUNK_FORGERIES, *NODE_FORGERIES)]
    rejections = 0
    for _ in range(2000):
        if sync.is_done:
            break
        for request in sync.next_requests():
            response = make_author_catalog().serve(
                request, max_items=rng.choice([1, 2, 9]), nodes_above=rng.choice([16, 100])
            )
            if request.collection and rng.random() < 0.5:
                try:
                    response = rng.choice(forgeries)(request, response)
                except (ProtocolError, TypeError, IndexError, ValueError, AttributeError):
                    pass  # This forgery does not apply to this response, which stays unchanged.
            try:
                replica.apply(sync.receive(request, response))
            except ProtocolError:
                rejections += 1
                sync.requeue(request)
    assert sync.is_done
    assert rejections > 10
    assert_same_state(replica, make_author_catalog())
