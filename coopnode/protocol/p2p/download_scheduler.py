"""Scheduling the requests of one catalog download (a Merkle trie sync) across several peers (sans-I/O).

Any peer with spare capacity takes the next request. Requests of peers that disconnect, lack the data or are busy are
reassigned. Slow requests are *hedged*: also sent to an idle peer, and the first response wins. A slow peer thus delays
only the requests assigned to it. See protocol/spec/gossip.md.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Hashable
from dataclasses import dataclass, field
from typing import Generic, TypeVar

from msgspec.structs import replace

from coopnode.protocol.limits import MAX_REQUESTS_IN_FLIGHT, MAX_TRIE_PREFIXES
from coopnode.protocol.p2p.catalog_sync import TrieSync
from coopnode.protocol.p2p.messages import TrieRequest

ConnectionT = TypeVar("ConnectionT", bound=Hashable)

MAX_UNPROCESSED_RESPONSES = 8
"""Backpressure: no requests are sent while this many responses are waiting to be stored."""
SLOW_RESPONSE_MS = 5_000
"""A slower response shrinks the peer's window, so that requests queued behind it do not time out."""
FAST_RESPONSE_MS = 1_000
HEDGE_AFTER_MS = 1_000
"""A request outstanding for this long may also be sent to an idle peer."""


@dataclass(eq=False, slots=True)
class RequestAssignment(Generic[ConnectionT]):
    """A request assigned to one peer."""

    connection: ConnectionT
    request: TrieRequest
    sent_at_ms: int
    is_hedged: bool = False
    """Whether the request was also sent to another peer."""


@dataclass(slots=True)
class _PeerWindow(Generic[ConnectionT]):
    """Per-peer flow control: limits on concurrent requests and on the number of trie nodes per request."""

    window: int = MAX_REQUESTS_IN_FLIGHT
    max_prefixes: int = MAX_TRIE_PREFIXES
    in_flight: list[RequestAssignment[ConnectionT]] = field(default_factory=list)

    def is_stalled(self, now_ms: int) -> bool:
        """Return whether a response is overdue."""
        return any(assignment.sent_at_ms + HEDGE_AFTER_MS <= now_ms for assignment in self.in_flight)

    def adjust_window(self, request: TrieRequest, latency_ms: int) -> None:
        """Lower the peer's limits on request count and size after a slow response; raise them after a fast one."""
        if latency_ms > SLOW_RESPONSE_MS:
            if self.window > 1:
                self.window //= 2
            else:
                self.max_prefixes = max(1, min(self.max_prefixes, len(request.prefixes)) // 2)
        elif latency_ms < FAST_RESPONSE_MS:
            if self.max_prefixes < MAX_TRIE_PREFIXES:
                self.max_prefixes = min(2 * self.max_prefixes, MAX_TRIE_PREFIXES)
            else:
                self.window = min(self.window + 1, MAX_REQUESTS_IN_FLIGHT)


class RequestScheduler(Generic[ConnectionT]):
    """Distributes the requests of one catalog download (a `TrieSync`) among peers.

    Call `refill` to queue new requests, then send what `assign_requests` returns. Report each response with
    `on_response` and then `mark_processed`, or call `remove_peer` if the peer is gone.
    """

    def __init__(self, sync: TrieSync) -> None:
        self._sync = sync
        self._ready: deque[TrieRequest] = deque()
        self._peers: dict[ConnectionT, _PeerWindow[ConnectionT]] = {}
        self._unprocessed_count = 0

    @property
    def connections(self) -> list[ConnectionT]:
        """The available peers."""
        return list(self._peers)

    def add_peer(self, connection: ConnectionT) -> None:
        """Make a connection available for requests."""
        self._peers.setdefault(connection, _PeerWindow())

    def remove_peer(self, connection: ConnectionT) -> None:
        """Remove a connection and reassign its outstanding requests."""
        peer = self._peers.pop(connection, None)
        for assignment in [] if peer is None else peer.in_flight:
            self.requeue(assignment.request)

    def requeue(self, request: TrieRequest) -> None:
        """Put a failed request at the front of the queue, unless it is no longer needed or was also sent to another
        peer.
        """
        others = [assignment for assignment in self._get_assignments() if assignment.request is request]
        for assignment in others:
            assignment.is_hedged = False
        if not others and self._sync.is_needed(request):
            self._ready.appendleft(request)

    def refill(self) -> None:
        """Queue new requests from the `TrieSync`. Do not call while it is processing a response."""
        self._ready.extend(self._sync.next_requests())

    def assign_requests(self, now_ms: int) -> list[RequestAssignment[ConnectionT]]:
        """Return the requests to send now, spread evenly over the peers.

        A peer with an overdue response gets new requests only if every peer has one.
        """
        assignments: list[RequestAssignment[ConnectionT]] = []
        responsive = {
            connection: peer for connection, peer in self._peers.items() if not peer.is_stalled(now_ms)
        } or self._peers
        while self._unprocessed_count < MAX_UNPROCESSED_RESPONSES:
            free = [(connection, peer) for connection, peer in responsive.items() if len(peer.in_flight) < peer.window]
            if not free:
                break
            connection, peer = min(free, key=lambda candidate: len(candidate[1].in_flight))
            request = self._next_request_for(peer, now_ms)
            if request is None:
                break
            assignment = RequestAssignment(connection, request, now_ms)
            peer.in_flight.append(assignment)
            assignments.append(assignment)
        return assignments

    def on_response(self, assignment: RequestAssignment[ConnectionT], now_ms: int) -> bool:
        """Record a response and return whether it is still needed. If so, `mark_processed` must follow."""
        peer = self._peers.get(assignment.connection)
        if peer is not None and assignment in peer.in_flight:
            peer.in_flight.remove(assignment)
            peer.adjust_window(assignment.request, now_ms - assignment.sent_at_ms)
        if not self._sync.is_needed(assignment.request):
            return False
        self._unprocessed_count += 1
        return True

    def mark_processed(self) -> None:
        """Record that the caller has finished processing a response for which `on_response` returned True."""
        self._unprocessed_count -= 1

    def count_stalled_peers(self, now_ms: int) -> int:
        """Return the number of peers with an overdue response."""
        return sum(peer.is_stalled(now_ms) for peer in self._peers.values())

    def next_stall_ms(self, now_ms: int) -> int | None:
        """Return the next time at which an unanswered request becomes overdue, or None."""
        deadlines = [assignment.sent_at_ms + HEDGE_AFTER_MS for assignment in self._get_assignments()]
        return min((deadline for deadline in deadlines if deadline > now_ms), default=None)

    def next_deadline(self) -> int | None:
        """Return the earliest time at which to resend a slow request to a second, idle peer; None if there is none."""
        unhedged = self._get_unhedged()
        has_idle_peer = any(not peer.in_flight for peer in self._peers.values())
        return (
            min(assignment.sent_at_ms for assignment in unhedged) + HEDGE_AFTER_MS
            if unhedged and has_idle_peer
            else None
        )

    def _next_request_for(self, peer: _PeerWindow[ConnectionT], now_ms: int) -> TrieRequest | None:
        while self._ready:
            request = self._ready.popleft()
            if not self._sync.is_needed(request):
                continue
            if len(request.prefixes) > peer.max_prefixes:
                self._ready.appendleft(replace(request, prefixes=request.prefixes[peer.max_prefixes :]))
                request = replace(request, prefixes=request.prefixes[: peer.max_prefixes])
            return request
        if peer.in_flight:
            return None
        overdue = [
            assignment for assignment in self._get_unhedged() if assignment.sent_at_ms + HEDGE_AFTER_MS <= now_ms
        ]
        if not overdue:
            return None
        slowest = min(overdue, key=lambda assignment: assignment.sent_at_ms)
        slowest.is_hedged = True
        return slowest.request

    def _get_unhedged(self) -> list[RequestAssignment[ConnectionT]]:
        """Return the outstanding requests that were sent to only one peer."""
        return [
            assignment
            for assignment in self._get_assignments()
            if not assignment.is_hedged and self._sync.is_needed(assignment.request)
        ]

    def _get_assignments(self) -> list[RequestAssignment[ConnectionT]]:
        return [assignment for peer in self._peers.values() for assignment in peer.in_flight]
