"""Tests for set reconciliation: differences are found cheaply and no peer can prolong it indefinitely."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from coopnode.protocol import limits
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_RECON_LIST_ITEMS, MAX_RECON_REQUESTS, RECON_PARTS
from coopnode.protocol.p2p import messages, reconciliation
from coopnode.protocol.p2p.message_fields import DIFFERENCE, FINGERPRINT, LISTED, SKIP
from coopnode.protocol.p2p.messages import ReconcileRequest, ReconcileResponse
from coopnode.protocol.p2p.reconciliation import SetReconciler, build_reconcile_response
from tests.protocol.builders import derive_bytes, raises_rejection

NONCE = b"8 bytes!"
SALT = derive_bytes("salt")[:16]
Responder = Callable[[ReconcileRequest], ReconcileResponse]


def make_ids(name: str, count: int) -> list[bytes]:
    return [hashlib.sha256(f"{name} {index}".encode()).digest() for index in range(count)]


@dataclass
class ExchangeResult:
    """The differences an exchange found and its cost in encoded messages."""

    missing: set[bytes] = field(default_factory=set)
    extra: set[bytes] = field(default_factory=set)
    total_bytes: int = 0
    rounds: int = 0
    request_count: int = 0
    gave_up: bool = False


def make_honest_responder(stored: Sequence[bytes]) -> Responder:
    return lambda request: build_reconcile_response(stored, request, NONCE, 7)


def run_exchange(ours: Iterable[bytes], peer: Responder, salt: bytes = SALT) -> ExchangeResult:
    reconciler = SetReconciler(ours, salt)
    result = ExchangeResult()
    while requests := reconciler.next_requests():
        result.rounds += 1
        for request in requests:
            request_bytes = messages.encode_wire_message(replace(request, request=2**32 - 1))
            decoded_request = messages.decode_wire_message(request_bytes)
            assert isinstance(decoded_request, ReconcileRequest)
            response_bytes = messages.encode_wire_message(peer(decoded_request))
            reply = messages.decode_wire_message(response_bytes)
            assert isinstance(reply, ReconcileResponse)
            difference = reconciler.receive(request, reply)
            result.missing.update(difference.remote_only)
            result.extra.update(difference.local_only)
            result.total_bytes += len(request_bytes) + len(response_bytes)
            result.request_count += 1
    result.gave_up = not reconciler.is_done
    return result


def reconcile_and_check(ours: Sequence[bytes], theirs: Sequence[bytes], salt: bytes = SALT) -> ExchangeResult:
    result = run_exchange(ours, make_honest_responder(theirs), salt)
    assert not result.gave_up
    assert result.missing == set(theirs) - set(ours)
    assert result.extra == set(ours) - set(theirs)
    return result


# Honest peers


@settings(max_examples=60, deadline=None, derandomize=True, database=None)
@given(st.integers(0, 1500), st.integers(0, 1200), st.integers(0, 1200), st.integers(0, 1000))
def test_differences_of_any_two_sets_are_found(both: int, ours: int, theirs: int, salt: int) -> None:
    common = make_ids("both", both)
    salted = derive_bytes(f"salt {salt}")[:16]
    result = reconcile_and_check([*common, *make_ids("ours", ours)], [*common, *make_ids("theirs", theirs)], salted)
    assert result.rounds <= 5


@settings(max_examples=60, deadline=None, derandomize=True, database=None)
@given(st.sets(st.binary(min_size=32, max_size=32)), st.sets(st.binary(min_size=32, max_size=32)))
def test_ids_need_not_be_uniformly_distributed(ours: set[bytes], theirs: set[bytes]) -> None:
    reconcile_and_check(sorted(ours), sorted(theirs))


def test_equal_sets_take_one_round_trip() -> None:
    same = make_ids("both", 10_000)
    result = reconcile_and_check(same, same)
    assert (result.rounds, result.request_count) == (1, 1)
    assert result.total_bytes <= 500


@pytest.mark.parametrize("replaced", [False, True], ids=["100 new items", "100 heads replaced"])
def test_100_changes_in_10000_items_are_cheap(replaced: bool) -> None:
    common = make_ids("both", 9_900)
    result = reconcile_and_check(
        [*common, *(make_ids("old", 100) if replaced else [])], [*common, *make_ids("new", 100)]
    )
    assert result.rounds <= 3
    assert result.total_bytes <= 50_000


def test_first_response_includes_store_nonce_and_cursor() -> None:
    (request,) = SetReconciler([], SALT).next_requests()
    response = build_reconcile_response(make_ids("theirs", 3), replace(request, request=9), NONCE, 7)
    assert (response.request, response.store_nonce, response.cursor) == (9, NONCE, 7)


def test_colliding_short_ids_keep_range_bounds_ascending(monkeypatch: pytest.MonkeyPatch) -> None:
    # With one-byte short IDs, most of the 1,000 IDs collide.
    monkeypatch.setattr(reconciliation, "RECON_KEY_BYTES", 1)
    reconciler = SetReconciler(make_ids("ours", 1_000), SALT)
    (request,) = reconciler.next_requests()
    bounds = [row[0] for row in request.ranges]
    assert bounds == [*sorted(set(bounds[:-1])), b""]


def test_oversized_request_is_split(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reconciliation, "MAX_RECON_RANGES", 2 * RECON_PARTS)
    result = reconcile_and_check(make_ids("ours", 3_000), make_ids("theirs", 3_000))
    assert result.request_count > result.rounds


def test_oversized_response_is_truncated_and_rest_requested_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reconciliation, "MAX_RESPONSE_BYTES", 1_000)
    result = reconcile_and_check(make_ids("ours", 3_000), make_ids("theirs", 3_000))
    assert result.request_count > 20


def test_truncated_remainder_is_requested_in_ascending_order() -> None:
    """The ranges in a request ascend even if the pending ranges do not."""
    stored = make_ids("ours", 3_000)
    reconciler = SetReconciler(stored, SALT)
    (first,) = reconciler.next_requests()
    middle = first.ranges[7][0]
    rows = [[row[0], FINGERPRINT, bytes(16)] for row in first.ranges[4:8]]
    reconciler.receive(first, ReconcileResponse(1, NONCE, 1, [[first.ranges[3][0], SKIP, None], *rows]))
    later = reconciler.next_requests()
    assert later[0].ranges[0] == [first.ranges[3][0], SKIP, None]
    assert [request.ranges[-1][0] for request in later] == [b""]
    assert middle in [row[0] for row in later[0].ranges]


def test_ranges_from_two_responses_go_in_separate_requests() -> None:
    stored = make_ids("ours", 3_000)
    reconciler = SetReconciler(stored, SALT)
    (first,) = reconciler.next_requests()
    end = [first.ranges[-2][0], SKIP, None]
    reconciler.receive(first, ReconcileResponse(1, NONCE, 1, [end]))  # The last of 16 ranges is unresolved.
    (second,) = reconciler.next_requests()
    rows = [[row[0], FINGERPRINT, bytes(16)] for row in second.ranges[1:]]
    reconciler.receive(second, ReconcileResponse(2, NONCE, 1, [end, *rows]))
    reconciler._pending_ranges.append((b"", b"\x01"))
    earlier, other = reconciler.next_requests()
    assert other.ranges[-1][0] == b"\x01"
    assert earlier.ranges[-1][0] == b""


# Misbehaving peers


def test_peer_with_endless_differences_is_abandoned() -> None:
    def always_differ(request: ReconcileRequest) -> ReconcileResponse:
        rows: list[list[Any]] = [
            [bound, SKIP, None] if mode == SKIP else [bound, FINGERPRINT, derive_bytes("lie")[:16]]
            for bound, mode, _ in request.ranges
        ]
        return ReconcileResponse(request.request, NONCE, 7, rows)

    result = run_exchange(make_ids("ours", 500), always_differ)
    assert result.gave_up
    assert result.request_count == MAX_RECON_REQUESTS
    assert not result.missing | result.extra


def test_peer_making_minimal_progress_is_abandoned() -> None:
    def extend_bound(request: ReconcileRequest) -> ReconcileResponse:
        lower = b"" if request.ranges[0][1] != SKIP else request.ranges[0][0]
        return ReconcileResponse(request.request, NONCE, 7, [[lower + b"\x00", SKIP, None]])

    calls: list[Responder] = []

    def advance_minimally(request: ReconcileRequest) -> ReconcileResponse:
        lower = b"" if request.ranges[0][1] != SKIP else request.ranges[0][0]
        calls.append(extend_bound)
        if len(lower) < limits.RECON_KEY_BYTES:
            return extend_bound(request)
        number = int.from_bytes(lower, "big") + 1
        return ReconcileResponse(
            request.request, NONCE, 7, [[number.to_bytes(limits.RECON_KEY_BYTES, "big"), SKIP, None]]
        )

    result = run_exchange(make_ids("ours", 500), advance_minimally)
    assert result.gave_up
    assert len(calls) == MAX_RECON_REQUESTS


def make_listing_request(*numbers: int) -> tuple[SetReconciler, ReconcileRequest]:
    """Return a reconciler and its first request, which lists a few short IDs."""
    reconciler = SetReconciler([make_ids("ours", 20)[index] for index in numbers], SALT)
    (request,) = reconciler.next_requests()
    assert request.ranges[0][1] == LISTED
    return reconciler, request


@pytest.mark.parametrize(
    "rows",
    [
        [[b"\x00\x01", LISTED, make_ids("theirs", 1)[0]], [b"", SKIP, None]],
        [[b"\x00\x01", DIFFERENCE, [make_ids("theirs", 1)[0], b""]], [b"", SKIP, None]],
        [[b"", DIFFERENCE, [b"", bytes(8)]]],
    ],
    ids=["ID outside its range", "difference ID outside its range", "requests an unlisted ID"],
)
def test_response_not_matching_request_is_rejected(rows: list[list[Any]]) -> None:
    reconciler, request = make_listing_request(1, 2, 3)
    with raises_rejection(RejectionReason.UNSOLICITED):
        reconciler.receive(request, ReconcileResponse(1, NONCE, 7, rows))
    assert not reconciler.is_done


def test_unrequested_ranges_are_rejected() -> None:
    reconciler = SetReconciler(make_ids("ours", 500), SALT)
    (first,) = reconciler.next_requests()
    bounds = [row[0] for row in first.ranges]
    with raises_rejection(RejectionReason.UNSOLICITED):
        reconciler.receive(first, ReconcileResponse(1, NONCE, 7, [[b"", FINGERPRINT, bytes(16)]]))
    row = [[bounds[3], SKIP, None], [bounds[4], FINGERPRINT, bytes(16)], [b"", SKIP, None]]
    reconciler.receive(first, ReconcileResponse(1, NONCE, 7, row))
    (second,) = reconciler.next_requests()
    for wrong in (
        [[bounds[2], FINGERPRINT, bytes(16)]],
        [[bounds[4], SKIP, None], [b"", LISTED, b""]],
        [[bounds[3], SKIP, None], [bounds[5], LISTED, b""]],
        [[bounds[2], SKIP, None]],
        [[bounds[3], SKIP, None]],
    ):
        with raises_rejection(RejectionReason.UNSOLICITED):
            reconciler.receive(second, ReconcileResponse(2, NONCE, 7, wrong))
    response = reconciler.receive(second, ReconcileResponse(2, NONCE, 7, [[b"", SKIP, None]]))
    assert (response.remote_only, response.local_only) == ([], [])
    assert reconciler.is_done


def test_id_already_stored_is_not_reported_missing() -> None:
    reconciler, request = make_listing_request(1, 2)
    response = reconciler.receive(
        request, ReconcileResponse(1, NONCE, 7, [[b"", DIFFERENCE, [make_ids("ours", 2)[1], b""]]])
    )
    assert (response.remote_only, response.local_only) == ([], [])


def test_request_skipping_everything_gets_single_row() -> None:
    request = ReconcileRequest(1, SALT, [[b"\x01", SKIP, None], [b"", SKIP, None]])
    assert build_reconcile_response(make_ids("theirs", 99), request, NONCE, 7).ranges == [[b"", SKIP, None]]


def test_responses_stay_within_limits() -> None:
    rows: list[list[Any]] = [[bytes([index // 256, index % 256]), FINGERPRINT, bytes(16)] for index in range(1, 4_096)]
    response = build_reconcile_response(make_ids("theirs", 200_000), ReconcileRequest(1, SALT, rows), NONCE, 7)
    assert messages.decode_wire_message(messages.encode_wire_message(response)) == response
    lists = [row for row in response.ranges if row[1] == LISTED]
    assert lists
    assert all(len(row[2]) <= 32 * MAX_RECON_LIST_ITEMS for row in lists)
