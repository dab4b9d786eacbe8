"""Scheduling trie sync requests across fast, slow and faulty peers, in virtual time."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Callable
from functools import cache

import pytest
from msgspec.structs import replace

from coopnode.protocol.encoding import decode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_REQUESTS_IN_FLIGHT, MAX_TRIE_PREFIXES
from coopnode.protocol.p2p.catalog_sync import MAX_UNPACKED_BYTES, TrieSync
from coopnode.protocol.p2p.download_scheduler import (
    HEDGE_AFTER_MS,
    MAX_UNPROCESSED_RESPONSES,
    SLOW_RESPONSE_MS,
    RequestAssignment,
    RequestScheduler,
)
from coopnode.protocol.p2p.messages import TrieRequest, TrieResponse
from tests.protocol.builders import MemoryCatalog, make_listings, make_member, raises_rejection

pytestmark = pytest.mark.quick


AUTHOR = make_member(1)


@cache
def source_catalog(number: int = 40_000) -> MemoryCatalog:
    """Return a catalog of about 40 chunks, which takes about ten requests to sync."""
    return MemoryCatalog({"listing": {b"%d" % index: b"" for index in range(number)}})


def start_scheduler() -> tuple[TrieSync, RequestScheduler[str]]:
    sync = MemoryCatalog().start_sync(source_catalog().sign_head(AUTHOR))
    return sync, RequestScheduler(sync)


Responder = Callable[[TrieRequest, int], TrieResponse | None]
"""A peer's response to its n-th request, or None if it never responds."""


class SyncSimulation:
    """A discrete-event simulation of one trie sync against peers with different latencies."""

    def __init__(self) -> None:
        self.replica = MemoryCatalog()
        self.sync = self.replica.start_sync(source_catalog().sign_head(AUTHOR))
        self.scheduler: RequestScheduler[str] = RequestScheduler(self.sync)
        self.latency_ms: dict[str, int] = {}
        self.responders: dict[str, Responder] = {}
        self.request_counts: Counter[str] = Counter()
        self.response_counts: Counter[str] = Counter()
        self.max_in_flight: Counter[str] = Counter()
        self.now_ms = 0
        self._arrivals: list[tuple[int, int, RequestAssignment[str]]] = []
        self._busy_until: dict[str, int] = {}

    def add_peer(self, name: str, latency_ms: int, responder: Responder | None = None) -> None:
        self.latency_ms[name] = latency_ms
        self.responders[name] = responder or (lambda request, _: source_catalog().serve(request))
        self.scheduler.add_peer(name)

    def run(self, until_ms: int = 600_000) -> bool:
        while not self.sync.is_done and self.now_ms <= until_ms:
            self.scheduler.refill()
            for assignment in self.scheduler.assign_requests(self.now_ms):
                self._send(assignment)
            for peer in self.scheduler.connections:
                in_flight = sum(assignment.connection == peer for _, _, assignment in self._arrivals)
                self.max_in_flight[peer] = max(self.max_in_flight[peer], in_flight)
            deadline = self.scheduler.next_deadline()
            if not self._arrivals and deadline is None:
                return False
            if self._arrivals and (deadline is None or self._arrivals[0][0] <= deadline):
                self.now_ms, _, assignment = heapq.heappop(self._arrivals)
                self._receive(assignment)
            else:
                assert deadline is not None
                self.now_ms = max(deadline, self.now_ms)
        return self.sync.is_done

    def _send(self, assignment: RequestAssignment[str]) -> None:
        self.request_counts[assignment.connection] += 1
        # A peer serves requests serially, in time proportional to their size. Requests time out after 30 s.
        begin_ms = max(self.now_ms, self._busy_until.get(assignment.connection, 0))
        took_ms = self.latency_ms[assignment.connection] * max(1, len(assignment.request.prefixes))
        self._busy_until[assignment.connection] = begin_ms + took_ms
        heapq.heappush(
            self._arrivals,
            (min(begin_ms + took_ms, self.now_ms + 30_000), sum(self.request_counts.values()), assignment),
        )

    def _receive(self, assignment: RequestAssignment[str]) -> None:
        peer = assignment.connection
        response = self.responders[peer](assignment.request, self.request_counts[peer])
        if response is None or self.now_ms >= assignment.sent_at_ms + 30_000:
            self.scheduler.remove_peer(peer)
            return
        if not self.scheduler.on_response(assignment, self.now_ms):
            return
        try:
            changes = self.sync.receive(assignment.request, response)
        except ProtocolError:
            self.scheduler.remove_peer(peer)
            self.scheduler.requeue(assignment.request)
        else:
            self.response_counts[peer] += 1
            self.replica.apply(changes)
        self.scheduler.mark_processed()


def assert_fully_synced(simulation: SyncSimulation) -> None:
    assert simulation.replica.collections == source_catalog().collections
    assert simulation.sync.missing_count == 0


def test_single_peer_has_four_requests_in_flight() -> None:
    simulation = SyncSimulation()
    simulation.add_peer("anna", 10)
    assert simulation.run()
    assert_fully_synced(simulation)
    assert simulation.max_in_flight["anna"] == MAX_REQUESTS_IN_FLIGHT


def test_equally_fast_peers_share_the_work() -> None:
    simulation = SyncSimulation()
    for name in ("anna", "bert", "cora"):
        simulation.add_peer(name, 10)
    assert simulation.run()
    assert_fully_synced(simulation)
    assert min(simulation.response_counts.values()) >= 2
    assert max(simulation.max_in_flight.values()) <= MAX_REQUESTS_IN_FLIGHT


@pytest.mark.batch
def test_three_peers_are_faster_than_one() -> None:
    durations = []
    for number in (1, 3):
        simulation = SyncSimulation()
        for index in range(number):
            simulation.add_peer(f"peer {index}", 20)
        assert simulation.run()
        durations.append(simulation.now_ms)
    assert durations[1] < 0.6 * durations[0]


@pytest.mark.batch
def test_slow_peer_delays_only_its_own_requests() -> None:
    baseline = SyncSimulation()
    baseline.add_peer("quick", 20)
    assert baseline.run()
    simulation = SyncSimulation()
    simulation.add_peer("slow", 200)
    simulation.add_peer("quick", 20)
    assert simulation.run()
    assert_fully_synced(simulation)
    assert simulation.response_counts["quick"] > simulation.response_counts["slow"]
    assert simulation.now_ms <= baseline.now_ms + 2 * HEDGE_AFTER_MS


def test_unresponsive_peer_does_not_stall_sync() -> None:
    simulation = SyncSimulation()
    simulation.add_peer("silent", 10**6)
    simulation.add_peer("quick", 1)
    assert simulation.run()
    assert_fully_synced(simulation)
    assert simulation.now_ms < 20 * HEDGE_AFTER_MS


def test_unresponsive_peer_stalls_sync_without_takeover(monkeypatch: pytest.MonkeyPatch) -> None:
    """Mutation test: without takeover, the peer's requests are only released when they time out."""
    monkeypatch.setattr("coopnode.protocol.p2p.download_scheduler.HEDGE_AFTER_MS", 10**9)
    simulation = SyncSimulation()
    simulation.add_peer("silent", 10**6)
    simulation.add_peer("quick", 1)
    assert not simulation.run(until_ms=29_000)


def test_requests_of_disconnected_peer_are_reassigned() -> None:
    simulation = SyncSimulation()
    simulation.add_peer("goes", 10, lambda request, number: source_catalog().serve(request) if number < 5 else None)
    simulation.add_peer("stays", 30)
    assert simulation.run()
    assert_fully_synced(simulation)
    assert simulation.scheduler.connections == ["stays"]
    assert simulation.response_counts["goes"] >= 1


def corrupt_third_response(request: TrieRequest, number: int) -> TrieResponse:
    response = source_catalog().serve(request)
    if number == 3 and response.items:
        response = replace(response, items=[*response.items[:-1], [response.items[-1][0], 1, b"junk"]])
    return response


def test_peer_with_invalid_response_is_dropped_and_request_retried() -> None:
    simulation = SyncSimulation()
    simulation.add_peer("liar", 10, corrupt_third_response)
    simulation.add_peer("honest", 10)
    assert simulation.run()
    assert_fully_synced(simulation)
    assert simulation.scheduler.connections == ["honest"]
    assert simulation.response_counts["liar"] >= 1


def test_sync_pauses_without_peers_and_resumes_with_new_one() -> None:
    simulation = SyncSimulation()
    simulation.add_peer("goes", 10, lambda request, number: source_catalog().serve(request) if number < 5 else None)
    assert not simulation.run()
    assert simulation.scheduler.connections == []
    assert simulation.scheduler._get_assignments() == []
    simulation.add_peer("comes", 10)
    assert simulation.run()
    assert_fully_synced(simulation)


# Flow control


def advance_to_chunks(scheduler: RequestScheduler[str], sync: TrieSync) -> None:
    """Advance the sync until only chunks remain to be requested."""
    while True:
        scheduler.refill()
        assignments = scheduler.assign_requests(0)
        for assignment in assignments:
            response = source_catalog().serve(assignment.request)
            if response.items and response.items[0][1] == 1:
                for pending in assignments:
                    scheduler.remove_peer(pending.connection)
                return
            assert scheduler.on_response(assignment, 1)
            sync.receive(assignment.request, response)
            scheduler.mark_processed()


def test_request_window_shrinks_for_slow_peer_and_recovers() -> None:
    sync, scheduler = start_scheduler()
    scheduler.add_peer("anna")
    advance_to_chunks(scheduler, sync)
    scheduler.add_peer("anna")
    counts = []
    sizes = []
    for took_ms in (
        SLOW_RESPONSE_MS + 1,
        SLOW_RESPONSE_MS + 1,
        SLOW_RESPONSE_MS + 1,
        SLOW_RESPONSE_MS // 2,
        *[10] * 10,
    ):
        assignments = scheduler.assign_requests(0)
        counts.append(len(assignments))
        sizes.append(max(len(pending.request.prefixes) for pending in assignments))
        # Only the first response arrives; requeue the other requests to start a new round.
        assert scheduler.on_response(assignments[0], took_ms)
        scheduler.mark_processed()
        requeued = [pending.request for pending in assignments]
        scheduler._peers["anna"].in_flight.clear()
        for request in reversed(requeued):
            scheduler.requeue(request)
    assert counts[:4] == [4, 2, 1, 1]
    assert sizes[3] < sizes[2]
    assert counts[4] == 1, "medium latency leaves the window unchanged"
    assert counts[-1] == 4
    assert scheduler._peers["anna"].max_prefixes == MAX_TRIE_PREFIXES


def test_no_requests_while_too_many_responses_await_storage() -> None:
    sync, scheduler = start_scheduler()
    names = ["anna", "bert", "cora"]
    for name in names:
        scheduler.add_peer(name)
    advance_to_chunks(scheduler, sync)
    for name in names:
        scheduler.add_peer(name)
    assignments = scheduler.assign_requests(0)
    assert len(assignments) > MAX_UNPROCESSED_RESPONSES
    for assignment in assignments[:MAX_UNPROCESSED_RESPONSES]:
        assert scheduler.on_response(assignment, 1)
    assert scheduler.assign_requests(1) == []
    scheduler.requeue(assignments[0].request)
    assert scheduler.assign_requests(1) == []
    scheduler.mark_processed()
    assert [pending.request for pending in scheduler.assign_requests(1)] == [assignments[0].request]


# Takeover of slow requests


def test_slow_request_is_taken_over_once_and_first_response_wins() -> None:
    sync, scheduler = start_scheduler()
    scheduler.add_peer("slow")
    scheduler.refill()
    (slow,) = scheduler.assign_requests(0)
    assert scheduler.next_deadline() is None, "no idle peer can take over"
    scheduler.add_peer("other")
    assert scheduler.next_deadline() == HEDGE_AFTER_MS
    assert scheduler.assign_requests(HEDGE_AFTER_MS - 1) == []
    (takeover,) = scheduler.assign_requests(HEDGE_AFTER_MS)
    assert (takeover.connection, takeover.request) == ("other", slow.request)
    scheduler.add_peer("third")
    assert scheduler.next_deadline() == 2 * HEDGE_AFTER_MS, "the original request is not taken over twice"
    assert scheduler.on_response(takeover, 1_500)
    sync.receive(takeover.request, source_catalog().serve(takeover.request))
    scheduler.mark_processed()
    assert not scheduler.on_response(slow, 2_000), "another peer responded first"
    assert sync.receive(slow.request, source_catalog().serve(slow.request)) == []


@pytest.mark.parametrize("first", ["slow", "other"])
def test_duplicated_request_survives_loss_of_either_peer(first: str) -> None:
    sync, scheduler = start_scheduler()
    scheduler.add_peer("slow")
    scheduler.refill()
    scheduler.assign_requests(0)
    scheduler.add_peer("other")
    scheduler.assign_requests(HEDGE_AFTER_MS)
    scheduler.remove_peer(first)
    assert len(scheduler._get_assignments()) == 1
    assert scheduler.assign_requests(HEDGE_AFTER_MS) == []
    scheduler.add_peer("third")
    (assignment,) = scheduler.assign_requests(5 * HEDGE_AFTER_MS)
    assert assignment.connection == "third"
    scheduler.remove_peer(first)  # dropping twice is a no-op
    assert sync.is_needed(assignment.request)


def test_stalled_peer_gets_no_new_requests_while_others_exist() -> None:
    for names in (["silent", "other"], ["silent"]):
        sync, scheduler = start_scheduler()
        scheduler.add_peer("silent")
        advance_to_chunks(scheduler, sync)
        scheduler.add_peer("silent")
        first = scheduler.assign_requests(0)
        assert scheduler.on_response(first[0], 10)
        for name in names:
            scheduler.add_peer(name)
        scheduler.mark_processed()
        assert {assignment.connection for assignment in scheduler.assign_requests(HEDGE_AFTER_MS)} == {names[-1]}


def test_stalled_peers_are_counted() -> None:
    _, scheduler = start_scheduler()
    assert (scheduler.count_stalled_peers(0), scheduler.next_stall_ms(0)) == (0, None)
    scheduler.add_peer("silent")
    scheduler.add_peer("idle")
    scheduler.refill()
    (assignment,) = scheduler.assign_requests(5)
    assert (scheduler.count_stalled_peers(5), scheduler.next_stall_ms(5)) == (0, 5 + HEDGE_AFTER_MS)
    assert (scheduler.count_stalled_peers(5 + HEDGE_AFTER_MS), scheduler.next_stall_ms(5 + HEDGE_AFTER_MS)) == (1, None)
    scheduler.on_response(assignment, 2 * HEDGE_AFTER_MS)
    assert scheduler.count_stalled_peers(2 * HEDGE_AFTER_MS) == 0


def test_response_from_dropped_peer_still_counts() -> None:
    sync, scheduler = start_scheduler()
    scheduler.add_peer("anna")
    scheduler.refill()
    (assignment,) = scheduler.assign_requests(0)
    scheduler.remove_peer("anna")
    assert scheduler.on_response(assignment, 5)
    sync.receive(assignment.request, source_catalog().serve(assignment.request))
    scheduler.mark_processed()
    scheduler.add_peer("bert")
    scheduler.refill()
    assert [pending.request.collection for pending in scheduler.assign_requests(5)] == ["listing"], (
        "the requeued request is not sent again"
    )
    scheduler.requeue(assignment.request)
    assert scheduler.assign_requests(5) == []


# Trie sync


def test_items_already_received_are_skipped_in_later_response() -> None:
    small = MemoryCatalog({"listing": make_listings(3000)})
    replica = MemoryCatalog()
    sync = replica.start_sync(small.sign_head(AUTHOR))
    (state,) = sync.next_requests()
    assert sync.is_needed(state)
    sync.receive(state, small.serve(state))
    assert not sync.is_needed(state)
    (root,) = sync.next_requests()
    sync.receive(root, small.serve(root))
    (request,) = sync.next_requests()
    half = small.serve(request, max_items=8)
    replica.apply(sync.receive(request, half))
    assert len(sync.receive(request, small.serve(request))) == len(request.prefixes) - 8
    assert sync.next_requests() == []
    assert sync.is_done


def test_decompressed_size_per_response_is_bounded() -> None:
    """With highly compressible chunks, a 2 MB message could expand to hundreds of megabytes."""
    value = bytes(12_000)
    big = MemoryCatalog({"listing": {b"%d" % pending: value for pending in range(4_000)}})
    sync = MemoryCatalog().start_sync(big.sign_head(AUTHOR))
    exchanges: list[tuple[TrieRequest, TrieResponse]] = []
    while not exchanges or exchanges[0][1].items[:1] == [] or exchanges[0][1].items[0][1] == 0:
        for request, response in exchanges:
            sync.receive(request, response)
        exchanges = [(request, big.serve(request, nodes_above=80)) for request in sync.next_requests()]
    ((request, response),) = exchanges
    changes = sync.receive(request, response)
    unpacked = sum(change.summary.size for change in changes)
    assert MAX_UNPACKED_BYTES < unpacked < MAX_UNPACKED_BYTES + 2 * 2**20
    assert len(changes) < len(response.items)
    remaining = {prefix for pending in sync.next_requests() for prefix in pending.prefixes}
    assert {item[0] for item in response.items[len(changes) :]} <= remaining


def test_size_limit_does_not_hide_unrequested_items() -> None:
    small = MemoryCatalog({"listing": make_listings(3000)})
    sync = MemoryCatalog().start_sync(small.sign_head(AUTHOR))
    (state,) = sync.next_requests()
    sync.receive(state, small.serve(state))
    (root,) = sync.next_requests()
    with raises_rejection(RejectionReason.CHUNK_MISMATCH):
        sync.receive(root, TrieResponse(0, None, b"", [["0", 1, b""]]))
    assert len(decode(small.serve(state).state, 4096)) == 1
