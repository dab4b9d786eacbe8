"""Tests for catching up with a peer: items received, round trips and misbehaving peers."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from coopnode.protocol.crypto import signing
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_ITEMS, RECON_AFTER_ITEMS, RECON_MIN_ITEMS
from coopnode.protocol.p2p import catchup, reconciliation
from coopnode.protocol.p2p.catchup import CatchUpExchange, should_reconcile
from coopnode.protocol.p2p.messages import (
    ChangesRequest,
    ChangesResponse,
    ItemsRequest,
    ItemsResponse,
    PeerRequest,
    PeerResponse,
    ReconcileRequest,
)
from tests.protocol.builders import derive_bytes, raises_rejection

pytestmark = pytest.mark.quick


NONCE = b"8 bytes!"
OTHER = b"another!"
SALT = derive_bytes("salt")[:16]
FRONTIER = derive_bytes("frontier")


def make_item(number: int) -> bytes:
    return bytes(64) + b"thing %d" % number


def get_item_id(data: bytes) -> bytes:
    return signing.parse_signed_object(data, len(data)).object_id


class FakePeer:
    """A peer that stores items in arrival order and responds as the specification requires."""

    def __init__(self, *numbers: int, batch_size: int = MAX_ITEMS) -> None:
        self.items = {get_item_id(make_item(number)): make_item(number) for number in numbers}
        self.requests: list[PeerRequest] = []
        self._batch_size = batch_size

    def respond(self, request: PeerRequest) -> PeerResponse:
        self.requests.append(request)
        stored = list(self.items.values())
        match request:
            case ChangesRequest():
                start = request.cursor if request.store_nonce == NONCE else 0
                batch = stored[start : start + self._batch_size]
                has_more = start + len(batch) < len(stored)
                return ChangesResponse(0, NONCE, start + len(batch), False, has_more, batch, [], [])
            case ReconcileRequest():
                return reconciliation.build_reconcile_response(self.items, request, NONCE, len(stored))
            case ItemsRequest():
                matches = [self.items[item_id] for item_id in request.ids if item_id in self.items]
                return ItemsResponse(0, matches[: self._batch_size], [], [])
        raise AssertionError(request)


def run_exchange(exchange: CatchUpExchange, respond: Callable[[PeerRequest], PeerResponse]) -> list[bytes]:
    received: list[bytes] = []
    while requests := exchange.next_requests():
        assert exchange.next_requests() == []  # No new requests while responses are outstanding.
        for request in requests:
            received += exchange.receive(request, respond(request)).heads
    return received


def test_cursor_fetches_only_newer_items() -> None:
    peer = FakePeer(*range(10))
    exchange = CatchUpExchange((NONCE, 7), FRONTIER, None, SALT)
    assert run_exchange(exchange, peer.respond) == [make_item(7), make_item(8), make_item(9)]
    assert peer.requests == [ChangesRequest(0, NONCE, 7, FRONTIER)]
    assert (exchange.is_done, exchange.checkpoint, exchange.rounds, exchange.local_only_ids) == (
        True,
        (NONCE, 10),
        1,
        [],
    )


def test_changes_are_requested_until_exhausted() -> None:
    peer = FakePeer(*range(10), batch_size=4)
    exchange = CatchUpExchange(None, FRONTIER, None, SALT)
    assert run_exchange(exchange, peer.respond) == [make_item(number) for number in range(10)]
    assert [request.cursor for request in peer.requests if isinstance(request, ChangesRequest)] == [0, 4, 8]
    assert (exchange.checkpoint, exchange.rounds) == ((NONCE, 10), 3)


@pytest.mark.parametrize(
    ("checkpoint", "nonce", "item_count", "arrived", "expected"),
    [
        ((NONCE, 5), NONCE, 10_000, 0, False),
        ((NONCE, 5), NONCE, 10_000, RECON_AFTER_ITEMS, False),
        ((NONCE, 5), NONCE, 10_000, RECON_AFTER_ITEMS + 1, True),
        ((NONCE, 5), NONCE, RECON_MIN_ITEMS, 10_000, False),
        ((NONCE, 5), OTHER, 10_000, 0, True),
        ((NONCE, 5), None, 10_000, 0, True),
        (None, NONCE, 10_000, 0, True),
        (None, NONCE, RECON_MIN_ITEMS, 0, False),
        (None, NONCE, RECON_MIN_ITEMS + 1, 0, True),
    ],
)
def test_reconciliation_is_chosen_when_cursor_is_unusable(
    checkpoint: catchup.SyncCheckpoint | None, nonce: bytes | None, item_count: int, arrived: int, expected: bool
) -> None:
    assert should_reconcile(checkpoint, nonce, item_count, arrived) is expected


@pytest.mark.parametrize(("ours", "theirs"), [(range(500), range(500)), (range(20, 500), range(490)), ((), range(5))])
def test_reconciliation_finds_items_missing_on_either_side(ours: range, theirs: range) -> None:
    peer = FakePeer(*theirs, batch_size=3)
    exchange = CatchUpExchange((OTHER, 9), FRONTIER, [get_item_id(make_item(number)) for number in ours], SALT)
    received = run_exchange(exchange, peer.respond)
    assert sorted(received) == sorted(make_item(number) for number in set(theirs) - set(ours))
    assert set(exchange.local_only_ids) == {get_item_id(make_item(number)) for number in set(ours) - set(theirs)}
    assert exchange.is_done
    assert exchange.checkpoint == (NONCE, len(theirs))


def test_checkpoint_comes_from_first_response_and_is_set_at_end() -> None:
    peer = FakePeer(*range(300))
    exchange = CatchUpExchange((OTHER, 9), FRONTIER, [get_item_id(make_item(number)) for number in range(100)], SALT)

    def respond(request: PeerRequest) -> PeerResponse:
        assert exchange.checkpoint == (OTHER, 9)
        response = peer.respond(request)
        late = make_item(1000 + len(peer.requests))
        peer.items[get_item_id(late)] = late  # The peer receives a new item during the exchange.
        return response

    run_exchange(exchange, respond)
    assert exchange.checkpoint == (NONCE, 300)


def test_items_replaced_during_exchange_are_not_awaited() -> None:
    peer = FakePeer(*range(100))
    exchange = CatchUpExchange(None, FRONTIER, [get_item_id(make_item(number)) for number in range(90)], SALT)

    def respond(request: PeerRequest) -> PeerResponse:
        return ItemsResponse(0, [], [], []) if isinstance(request, ItemsRequest) else peer.respond(request)

    assert run_exchange(exchange, respond) == []
    assert exchange.is_done


def test_reconciliation_falls_back_to_full_sync_at_request_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reconciliation, "MAX_RECON_REQUESTS", 1)
    peer = FakePeer(*range(200))
    exchange = CatchUpExchange(None, FRONTIER, [get_item_id(make_item(item)) for item in range(100)], SALT)
    assert run_exchange(exchange, peer.respond) == [make_item(item) for item in range(200)]
    assert [type(item) for item in peer.requests] == [ReconcileRequest, ChangesRequest]
    assert exchange.checkpoint == (NONCE, 200)


def test_unrequested_items_are_rejected() -> None:
    peer = FakePeer(*range(100))
    exchange = CatchUpExchange(None, FRONTIER, [get_item_id(make_item(number)) for number in range(90)], SALT)

    def respond(request: PeerRequest) -> PeerResponse:
        return (
            ItemsResponse(0, [make_item(5000)], [], []) if isinstance(request, ItemsRequest) else peer.respond(request)
        )

    with raises_rejection(RejectionReason.UNSOLICITED):
        run_exchange(exchange, respond)


def test_duplicate_items_in_a_response_are_tolerated() -> None:
    peer = FakePeer(*range(100))
    exchange = CatchUpExchange(None, FRONTIER, [get_item_id(make_item(number)) for number in range(90)], SALT)

    def respond(request: PeerRequest) -> PeerResponse:
        response = peer.respond(request)
        return ItemsResponse(0, response.heads * 2, [], []) if isinstance(response, ItemsResponse) else response

    assert len(run_exchange(exchange, respond)) == 20
    assert exchange.is_done
