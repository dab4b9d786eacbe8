"""Connection setup, request handling and catch-up (fetching missed gossip) of a simulated node.

The steps mirror those of a real node, and both use the same protocol package for all decisions.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from benchmarks.simulator.connection import NEVER_US, SimulatedCatchUp, SimulatedConnection
from benchmarks.simulator.gossip_ingest import SimulatedWriter
from benchmarks.simulator.host import SimulatedHost
from benchmarks.simulator.scheduler import MS, SECOND
from coopnode.node.p2p.request_handlers import handle_request
from coopnode.node.p2p.sync.catchup import build_put_messages, start_catch_up
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_REQUESTS_IN_FLIGHT, NEIGHBORS_TIMEOUT_MS
from coopnode.protocol.p2p.catchup import ReceivedItems
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import (
    BlocksRequest,
    DataRequest,
    DuplicateNodeMessage,
    NeighborsMessage,
    PeerRequest,
    PeerResponse,
    PingMessage,
    PruneMessage,
    StatusMessage,
)
from coopnode.protocol.p2p.overlay import can_accept_connection, can_grant_extra_place
from coopnode.protocol.p2p.plumtree import hash_neighbors
from coopnode.protocol.p2p.session import SessionOpened

PROBE_TIMEOUT_US = 5 * SECOND
PROBE_NONCE_BASE = 1 << 50
"""Above all ordinary ping nonces, which are timestamps."""
VISIT_IDLE_TIMEOUT_US = SECOND


class SimulatedSync:
    """Handles everything on a node's connections except broadcast."""

    def __init__(self, node: SimulatedHost, writer: SimulatedWriter) -> None:
        self._node = node
        self._writer = writer

    def on_opened(self, connection: SimulatedConnection, opened: SessionOpened) -> None:
        if self._node.scheduler.now_us < self._node.banned_until_us.get(opened.identity.member_id, 0):
            self._node.close(
                connection, RejectionReason.FORGED, "temporarily banned for sending forged items; try again later"
            )
            return
        connection.peer = opened.identity.member_id
        connection.instance = opened.instance
        connection.opened_us = self._node.scheduler.now_us
        peer_heads = [item.data for item in self._node.tx.gossip_items.list_by_kind(ItemKind.HEAD, connection.peer)]
        state = self._node.env.coop.view.state
        nonce = self._node.tx.meta.get("store_nonce") or bytes(8)
        self._node.send(connection, StatusMessage(state.slot, state.block_id, nonce, peer_heads[:16]))

    def on_status(self, connection: SimulatedConnection, status: StatusMessage) -> None:
        connection.store_nonce = status.store_nonce
        if connection.is_admitted or connection.peer is None:
            return
        if not self._node.env.coop.view.state.is_member(connection.peer):
            self._node.close(connection, RejectionReason.NOT_MEMBER, "this member is not on the local roster")
            return
        if self._has_room_for(connection) or connection.first_neighbors_hash:
            self._resolve_duplicates(connection, status)
            return
        connection.waiting_status = status
        self._node.scheduler.call_later(
            NEIGHBORS_TIMEOUT_MS * MS, self._on_neighbors_timeout, self._node.incarnation, connection
        )

    def resume_admission(self, connection: SimulatedConnection) -> None:
        """Stop waiting for the peer's first NeighborsMessage, if this node does."""
        status = connection.waiting_status
        connection.waiting_status = None
        if status is not None and connection.is_open and not connection.is_admitted:
            self._resolve_duplicates(connection, status)

    def _on_neighbors_timeout(self, incarnation: int, connection: SimulatedConnection) -> None:
        if self._node.is_up and incarnation == self._node.incarnation:
            self.resume_admission(connection)
            self._node.flush()

    def _resolve_duplicates(self, connection: SimulatedConnection, status: StatusMessage) -> None:
        """Admit a connection, unless another one to the same member takes precedence."""
        assert connection.peer is not None
        for other in list(self._node.connections):
            is_duplicate = other is not connection and other.peer == connection.peer
            if not (is_duplicate and other.is_open and other in self._node.broadcast):
                continue
            if other.instance == connection.instance:
                has_lower_id = self._node.member.member_id < connection.peer
                loser = connection if connection.is_outbound != has_lower_id else other
                if connection.is_circuit != other.is_circuit:
                    loser = connection if connection.is_circuit else other
                self._node.close(loser, None, "already connected")
                if loser is connection:
                    return
            else:
                self._probe(other, connection, status)
                return
        self._admit(connection, status)

    def _probe(self, other: SimulatedConnection, connection: SimulatedConnection, status: StatusMessage) -> None:
        """Ping the existing connection when a second process connects as the same member.

        A reply means that two copies of the member's node are running, and both are notified. Otherwise the node has
        restarted, and the old connection is closed.
        """

        def on_result(alive: bool) -> None:
            if other.probe is not on_result:
                return
            other.probe = None
            if alive:
                self._node.send(connection, DuplicateNodeMessage(other.instance or bytes(8)))
                self._node.send(other, DuplicateNodeMessage(connection.instance or bytes(8)))
            else:
                reason = RejectionReason.TIMED_OUT if other.is_open else None
                self._node.close(other, reason, "replaced by a newer instance of this node")
            if connection.is_open and not connection.is_admitted:
                self._admit(connection, status)

        other.probe = on_result
        other.probe_nonce = PROBE_NONCE_BASE + self._node.scheduler.now_us
        self._node.send(other, PingMessage(other.probe_nonce))
        self._node.scheduler.call_later(PROBE_TIMEOUT_US, self._on_probe_timeout, self._node.incarnation, on_result)

    def _on_probe_timeout(self, incarnation: int, on_result: Callable[[bool], None]) -> None:
        if self._node.is_up and incarnation == self._node.incarnation:
            on_result(False)
            self._node.flush()

    def _admit(self, connection: SimulatedConnection, status: StatusMessage) -> None:
        if not self._assign_place(connection):
            self._node.close(connection, None, "connection limit reached; try another member")
            return
        if connection.is_visit:
            self._node.send(connection, PruneMessage())
        else:
            assert connection.peer is not None
            self._node.broadcast.add_connection(connection, connection.peer, self._node.monotonic_ms())
            if connection.is_outbound:
                self._report_neighbors(connection)
        connection.is_admitted = True
        for request in connection.queued_requests:
            self._respond(connection, request)
        connection.queued_requests.clear()
        own_heads = ReceivedItems(heads=status.your_heads)
        self._writer.receive_items(connection, own_heads, pushed=False, on_done=lambda: self.catch_up(connection))

    def _report_neighbors(self, connection: SimulatedConnection) -> None:
        """Send the one NeighborsMessage on which admission depends. The others serve cliques, which are not modeled."""
        peers = (other.peer for other in self._list_admitted() if other.peer and not other.session.is_unresponsive)
        self._node.send(connection, NeighborsMessage(hash_neighbors([self._node.member.member_id, *peers])))

    def _has_room_for(self, connection: SimulatedConnection) -> bool:
        count = sum(not other.has_extra_place for other in self._list_admitted())
        return connection.is_outbound or can_accept_connection(len(self._node.env.coop.members), count)

    def _assign_place(self, connection: SimulatedConnection) -> bool:
        """Give a connection an ordinary or an extra place; return False if there is neither."""
        assert connection.peer is not None
        if self._has_room_for(connection):
            return True
        admitted = [other.peer for other in self._list_admitted()]
        connection.has_extra_place = can_grant_extra_place(
            self._node.member.member_id, connection.peer, connection.first_neighbors_hash, admitted
        )
        return connection.has_extra_place

    def _list_admitted(self) -> list[SimulatedConnection]:
        return [connection for connection in self._node.connections if connection in self._node.broadcast]

    def on_request(self, connection: SimulatedConnection, request: DataRequest) -> None:
        connection.last_request_us = self._node.scheduler.now_us
        if connection.is_visit and connection.visit_end_us < NEVER_US:
            connection.visit_end_us = connection.last_request_us + VISIT_IDLE_TIMEOUT_US
        if not connection.is_admitted and not isinstance(request, BlocksRequest):
            if len(connection.queued_requests) >= 2 * MAX_REQUESTS_IN_FLIGHT:
                self._node.close(connection, RejectionReason.TOO_MANY, "too many requests in flight")
                return
            connection.queued_requests.append(request)
            return
        self._respond(connection, request)

    def _respond(self, connection: SimulatedConnection, request: DataRequest) -> None:
        self._node.send(connection, handle_request(self._node.tx.as_transaction(), request))

    # Catch-up

    def catch_up(self, connection: SimulatedConnection) -> None:
        if not connection.is_open or connection.peer is None:
            return
        salt = self._node.env.random.randbytes(16)
        catch_up = start_catch_up(self._node.tx.as_transaction(), connection.peer, connection.store_nonce, salt)
        exchange = SimulatedCatchUp(catch_up, catch_up.checkpoint)
        self._node.recorder.exchanges += 1
        self._continue_exchange(connection, exchange)

    def _continue_exchange(self, connection: SimulatedConnection, exchange: SimulatedCatchUp) -> None:
        """Send the next request of a catch-up exchange, or finish the exchange."""
        if not connection.is_open or connection.peer is None:
            return
        catch_up = exchange.catch_up
        if not exchange.pending_requests:
            if catch_up.checkpoint is not None and catch_up.checkpoint != exchange.saved_cursor:
                exchange.saved_cursor = catch_up.checkpoint
                self._node.tx.peers.set_cursor(connection.peer, *catch_up.checkpoint)
            exchange.pending_requests.extend(catch_up.next_requests())
        if exchange.pending_requests:
            request_id = connection.session.send_request(exchange.pending_requests.popleft(), self._node.monotonic_ms())
            connection.exchanges[request_id] = exchange
            self._node.dirty[connection] = None
            return
        for put in build_put_messages(self._node.tx.as_transaction(), catch_up.local_only_ids):
            self._node.send(connection, put)
        if catch_up.checkpoint is not None and catch_up.checkpoint != exchange.saved_cursor:
            self._node.tx.peers.set_cursor(connection.peer, *catch_up.checkpoint)
        self._node.recorder.rounds += catch_up.rounds
        if connection.is_visit and connection.is_open:
            idle_since_us = max(connection.last_request_us, self._node.scheduler.now_us)
            connection.visit_end_us = idle_since_us + VISIT_IDLE_TIMEOUT_US
            self._node.arm_timer(connection.visit_end_us)

    def on_response(self, connection: SimulatedConnection, request: PeerRequest, response: PeerResponse) -> None:
        exchange = connection.exchanges.pop(request.request, None)
        if exchange is None:
            return
        try:
            received: ReceivedItems = exchange.catch_up.receive(request, response)
        except ProtocolError as error:
            self._node.close(connection, error.reason, error.detail)
            return
        on_done = partial(self._continue_exchange, connection, exchange)
        self._writer.receive_items(connection, received, pushed=False, on_done=on_done)
