"""The gossip service: manages connections, serves peer requests and broadcasts new items.

Items are signed catalog versions (heads), signed statements such as ballots, and key changes. A connection is set up in
stages. Both sides prove their keys, then compare their chains of blocks, and the side that is behind catches up. Only
then is membership checked. Finally each side fetches the items it missed and receives new ones by broadcast. Validation
is left to the ingest pipeline.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine
from functools import partial
from typing import Any

from coopnode.node.p2p.admission import RejectionLog, close_unless_admitted, require_latest_key, send_identity_log
from coopnode.node.p2p.broadcast import GossipBroadcaster
from coopnode.node.p2p.chain_comparison import is_on_other_chain
from coopnode.node.p2p.connection import NoResponseError, PeerConnection, PeerEvent
from coopnode.node.p2p.duplicate_nodes import DuplicateNodeDetector
from coopnode.node.p2p.host import IncomingItem, PeerHost, PushedDeltas
from coopnode.node.p2p.ingest_queue import has_only_remote_heads
from coopnode.node.p2p.outdated_peers import is_left_behind, withhold_unverifiable
from coopnode.node.p2p.peer_bans import PeerBanList
from coopnode.node.p2p.quota_throttle import QuotaThrottle
from coopnode.node.p2p.reachability.dial_back import DialBackService
from coopnode.node.p2p.request_handlers import build_status, handle_blocks_request, handle_request, indicates_rollback
from coopnode.node.p2p.request_limiter import PeerRequestLimiter, QueueFullError
from coopnode.node.p2p.secure_socket import ConnectionOrigin, SecureSocket
from coopnode.node.p2p.sync.branches import merge_reported_branches
from coopnode.node.p2p.sync.catchup import catch_up_with_peer
from coopnode.node.p2p.sync.retention import find_lagging_heads
from coopnode.node.p2p.sync.scheduler import SyncScheduler
from coopnode.node.state import key_acceptance
from coopnode.node.state.business_clock import MIN_JUMP_MS
from coopnode.node.state.ingest.pipeline import IngestStatus, get_object_id
from coopnode.node.state.local_coop_state import get_recorded_identity_id
from coopnode.node.state.supervision import cancel_tasks, wait_for_event
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import StorageUnavailableError
from coopnode.protocol.catalog import head
from coopnode.protocol.catalog.replica_modes import parse_replica_mode
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.governance import versions
from coopnode.protocol.limits import MAX_REQUESTS_IN_FLIGHT, NEIGHBORS_TIMEOUT_MS, REQUEST_TIMEOUT_MS
from coopnode.protocol.p2p import messages, session
from coopnode.protocol.p2p.catchup import ReceivedItems
from coopnode.protocol.p2p.dial_back import DialBackRequest
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.overlay import OverlayConnection, can_accept_connection, can_grant_extra_place

log = logging.getLogger(__name__)
RequestHandler = Callable[[PeerConnection, Any], Awaitable[messages.PeerResponse]]

MAX_WAITING_HEADS = 200
"""A connection is not read while more of its heads wait for their commit."""
VISIT_IDLE_TIMEOUT_S = 1.0
"""A visit (a connection for a single exchange) ends once the peer has sent no request for this long."""


class GossipService:
    """Manages all peer connections of one node."""

    def __init__(
        self, host: PeerHost, throttle: QuotaThrottle, peer_bans: PeerBanList, sync_scheduler: SyncScheduler
    ) -> None:
        self._host = host
        self._context = host.context
        self._throttle = throttle
        self._peer_bans = peer_bans
        self._sync_scheduler = sync_scheduler
        self.request_limiter: PeerRequestLimiter[PeerConnection] = PeerRequestLimiter(host.context.env)
        self.broadcaster = GossipBroadcaster(self._context.env, self._context.member_id)
        self.duplicate_detector = DuplicateNodeDetector(host)
        self.dial_back = DialBackService(host.context)
        self.connections: set[PeerConnection] = set()
        self.message_handlers: dict[type[messages.WireMessage], Callable[[PeerConnection, Any], None]] = {}
        """Handlers for the messages of other services. The peer is authenticated but may not be admitted yet."""
        self.request_handlers: dict[type[messages.PeerRequest], RequestHandler] = {
            DialBackRequest: self.dial_back.serve_request
        }
        """Handlers for the requests of other services. The peer is a member."""
        self._rejection_log = RejectionLog(host.write)
        self.closed_traffic: Counter[str] = Counter()  # bytes transferred over closed connections
        self._pending_requests: Counter[PeerConnection] = Counter()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._is_stopped = False
        self._durable_cursor = 0
        self.verified_addresses: list[tuple[str, bytes]] = []

    # Connections

    async def run_connection(
        self,
        socket: SecureSocket,
        origin: ConnectionOrigin | None = None,
        *,
        url: str | None = None,
        visit: bool = False,
        on_authenticated: Callable[[PeerConnection], None] | None = None,
    ) -> PeerConnection:
        """Run an inbound connection from *origin*, or an outbound one to *url*, until it closes.

        With *visit*, it closes as soon as both sides have caught up.
        """
        role = session.SessionRole.LISTENER if url is None else session.SessionRole.DIALER
        coop = self._context.require_coop()
        keys = self._context.keys

        def get_recorded_id(member_id: bytes) -> bytes | None:
            return get_recorded_identity_id(self._context.require_state(), member_id)

        def adapt(connection: PeerConnection, message: messages.WireMessage) -> messages.WireMessage:
            if not is_left_behind(self._context.require_state(), connection):
                return message
            return withhold_unverifiable(self._context.require_coop(), self._context.member_id, message)

        local_peer = session.LocalPeer(
            coop.coop_id, keys.identity, keys.signing_seed, self._context.publisher.instance, get_recorded_id
        )
        connection = PeerConnection(
            socket,
            session.PeerSession(local_peer, role, socket.handshake_hash, self._context.env.monotonic_ms()),
            self._context.env,
            url=url,
            visit=visit,
            on_event=self._on_event,
            next_message=self.broadcaster.next_message,
            pace=self._throttle.pace_connection,
            origin=origin,
            on_authenticated=on_authenticated,
            adapt=adapt,
        )
        connection.own_key = keys.identity.current.key
        self.connections.add(connection)
        try:
            await connection.run()
        finally:
            self.connections.discard(connection)
            self.closed_traffic.update(received=connection.bytes_in, sent=connection.bytes_out)
            self.broadcaster.remove(connection)
            self._pending_requests.pop(connection, None)
            connection.admitted.set()  # release request handlers that wait for admission
            self._context.wakeups.notify(NodeChange.NETWORK)
        return connection

    def get_connections(self) -> dict[bytes, PeerConnection]:
        """Return the open connections to current members, by ID. Anyone can authenticate with a new identity."""
        return {
            connection.peer: connection
            for connection in self.connections
            if connection.peer is not None and connection.is_open and self._is_member(connection)
        }

    @property
    def has_suspect_peer(self) -> bool:
        """Whether a ping is overdue. No event tells of the answer, so tasks that care must look again meanwhile."""
        return any(connection.session.is_unresponsive for connection in self.connections)

    def _is_member(self, connection: PeerConnection) -> bool:
        return connection.peer is not None and self._context.require_state().is_member(connection.peer)

    async def sync_with_peer(self, connection: PeerConnection) -> bool:
        """Catch up with a peer; return whether the exchange completed."""
        try:
            await self._catch_up(connection)
        except (NoResponseError, InternalError) as error:
            log.debug("Catch-up with %r failed: %s", connection, error)
            return False
        return connection.is_open

    async def broadcast_status(self) -> None:
        """Tell all peers our latest governance block, and revoke the admission of those that it removed."""
        admitted = self._list_admitted()
        for connection in admitted:
            if not self._is_member(connection):  # stays connected just long enough to fetch that block
                self.broadcaster.remove(connection)
                connection.admitted.clear()
                self._spawn(close_unless_admitted(connection), "revoke admission")
        for connection in admitted:
            await self._send_status(connection)

    async def correct_sent_clocks(self, base_ms: int, min_error_ms: int) -> None:
        """Send our status again where it showed another clock, even if the connection was being set up at the jump."""
        for connection in self._list_admitted():
            sent_ms = connection.sent_clock_base_ms
            if sent_ms is not None and abs(base_ms - sent_ms) >= min_error_ms:
                await self._send_status(connection)

    async def _send_status(self, connection: PeerConnection) -> None:
        assert connection.peer is not None
        connection.sent_clock_base_ms = self._context.clock.get_own_base_ms()
        connection.send(await self._host.read(build_status, self._context, connection.peer))

    async def stop(self) -> None:
        """Close all connections and cancel their tasks."""
        self._is_stopped = True
        for connection in list(self.connections):
            connection.close()
        await cancel_tasks(*self._tasks)

    def get_neighbors(self) -> dict[bytes, OverlayConnection]:
        """Return, by member ID, whether each long-lived connection is outbound and whether it is unresponsive."""
        return {
            peer: OverlayConnection(connection.is_overlay_outbound, connection.session.is_unresponsive)
            for peer, connection in self.get_connections().items()
            if not connection.is_visit
        }

    def fetch_missing_blocks(self) -> None:
        """Ask again for the blocks that peers have announced, in the background."""
        for connection in self.get_connections().values():
            if connection.chain_slot > self._context.require_state().slot:
                self._spawn(self._try_fetch_blocks(connection), "blocks")

    def schedule_catch_up(self, connection: PeerConnection) -> None:
        """Catch up with a peer in the background."""
        self._spawn(self.sync_with_peer(connection), "anti-entropy")

    # Connection events

    async def _on_event(self, connection: PeerConnection, event: PeerEvent) -> None:
        if not isinstance(event, session.MessageReceived):
            self._context.wakeups.notify(NodeChange.NETWORK)
        match event:
            case session.SessionOpened():
                self._on_opened(connection, event)
            case session.MessageReceived():
                await self._on_message(connection, event.message)
            case session.PeerUnresponsive():
                self._on_peer_silent(connection)
            case session.SessionClosed():
                if event.reason is not None:
                    log.info("%r closed: %s", connection, event.detail)
                    recording = self._rejection_log.record(event.reason, event.detail, self._context.env.now_ms())
                    self._spawn(recording, "record rejection")

                elif event.detail.startswith(RejectionReason.KEY_REPLACED.value) and self._is_believed(connection):
                    self._spawn(self._host.write(key_acceptance.record_rejection, connection.own_key), "record key")

    def _is_believed(self, connection: PeerConnection) -> bool:
        """Return whether to believe that our key was replaced: a member says so, and no other accepts it."""
        return self._is_member(connection) and all(other is connection for other in self._list_admitted())

    def _on_peer_silent(self, connection: PeerConnection) -> None:
        """Mark a silent peer as suspect and probe all others, since failures are often correlated."""
        self.broadcaster.mark_suspect(connection)
        for other in self.connections - {connection}:
            other.probe()

    def _on_opened(self, connection: PeerConnection, opened: session.SessionOpened) -> None:
        """Record who the peer is, before any of its further messages is handled."""
        try:
            require_latest_key(self._context.require_coop(), opened.identity)
            self._peer_bans.require_not_banned(opened.identity.member_id)
        except ProtocolError as rejection:
            if rejection.reason is RejectionReason.KEY_REPLACED:
                send_identity_log(self._context.require_coop(), connection, opened.identity.member_id)
            connection.close(rejection.reason, rejection.detail)
            return
        connection.peer = opened.identity.member_id
        connection.instance = opened.instance
        connection.identity = opened.identity
        connection.opened_ms = self._context.env.now_ms()
        if connection.on_authenticated is not None:
            connection.on_authenticated(connection)
        self._spawn(self._start_admission(connection, connection.peer), "open")

    async def _start_admission(self, connection: PeerConnection, peer: bytes) -> None:
        """Send our status to an authenticated peer and wait until it is confirmed as a member."""
        if peer == self._context.member_id:
            assert connection.identity is not None
            reason = "another node of this member answered a connection from this one"
            await self._host.halt_publishing(reason, connection.instance, connection.identity.current.key)
            return
        await self._send_status(connection)
        await close_unless_admitted(connection)

    async def _on_message(self, connection: PeerConnection, message: messages.WireMessage) -> None:
        match message:
            case messages.StatusMessage():
                self._spawn(self._on_status(connection, message), "status")
            # Catch-up covers what a new member pushes too early.
            case messages.PushMessage() if self._is_member(connection):
                await self._on_push(connection, ReceivedItems(message.identities, message.statements, message.heads))
            case messages.DeltaPushMessage() if self._is_member(connection):
                deltas = dict(message.updates)
                await self._on_push(connection, ReceivedItems(heads=list(deltas)), deltas)
            case messages.NeighborsMessage():
                connection.neighbors_hash = message.neighbors_hash
                connection.first_neighbors_hash = connection.first_neighbors_hash or message.neighbors_hash
                connection.neighbors_reported.set()
            case messages.HaveMessage() | messages.GraftMessage() | messages.PruneMessage():
                self.broadcaster.handle_control_message(connection, message)
            case _ if isinstance(message, messages.PeerRequest):
                self._start_request(connection, message)
            case messages.PongMessage():
                self.duplicate_detector.handle_pong(message)
            case messages.DuplicateNodeMessage():
                await self.duplicate_detector.handle_report(connection, message)
            case _ if type(message) in self.message_handlers:
                self.message_handlers[type(message)](connection, message)
            case _:
                log.debug("%r: ignoring %s", connection, type(message).__name__)

    async def _read_clock(self, connection: PeerConnection, time_ms: int) -> None:
        """Record a peer's clock. If it was set, show ours: the peer cannot tell that from having been suspended."""
        previous_ms = connection.clock_base_ms
        base_ms = connection.clock_base_ms = time_ms - self._context.env.monotonic_ms() if time_ms else None
        connection.compared_clock_base_ms = self._context.clock.get_own_base_ms()
        was_set = previous_ms is not None and base_ms is not None and abs(base_ms - previous_ms) >= MIN_JUMP_MS
        if was_set and connection.admitted.is_set():
            await self._send_status(connection)

    async def _on_status(self, connection: PeerConnection, status: messages.StatusMessage) -> None:
        """Handle a peer's status: fetch the blocks that we lack, check its membership, then sync gossip."""
        try:
            assert connection.peer is not None
            connection.replica = parse_replica_mode(status.replica)
            connection.store_nonce = status.store_nonce
            connection.chain_slot = status.slot
            await self._read_clock(connection, status.time_ms)
            self._context.wakeups.notify(NodeChange.NETWORK)
            await self._follow_chain(connection, status)
            await self._wait_for_neighbors(connection)
            if connection.admitted.is_set() or connection.is_merging:
                return  # not the initial status, only the announcement of a block
            if not self._is_member(connection):
                self._refuse(connection, status.slot)
                return
            # A circuit URL ends with its reservation. Saving each visit would make an idle node extend its backup.
            if connection.url is not None and not (connection.is_circuit or connection.is_visit):
                self.verified_addresses.append((connection.url, connection.peer))
            # Before the peer can learn of our newer head, which would make it drop what a rollback has lost here.
            await merge_reported_branches(self._host, connection, status.your_heads)
            if not connection.is_open:
                return
            if not await self.duplicate_detector.resolve_duplicates(connection, self._list_admitted()):
                return
            if not self._assign_place(connection):
                connection.close(None, "connection limit reached; try another member")
                return
            if connection.is_visit:
                connection.send(messages.PruneMessage())
            else:
                self.broadcaster.add(connection)
            connection.admitted.set()
            self._context.wakeups.notify(NodeChange.NETWORK)
            if connection.origin is not None:
                connection.origin.on_admitted()
            await self._ingest_received(connection, ReceivedItems(heads=status.your_heads))
            # Catch-up also returns our own earlier statements, which a restored teller must know before it signs again.
            await self._catch_up(connection)
            if await self._host.read(key_acceptance.needs_confirmation, self._context):
                await self._host.write(key_acceptance.record_acceptance, connection.own_key)
            if connection.is_visit:
                await self._finish_visit(connection)
        except NoResponseError:
            log.debug("%r closed during setup", connection)
        except ProtocolError as rejection:
            connection.close(rejection.reason, rejection.detail)

    async def _follow_chain(self, connection: PeerConnection, status: messages.StatusMessage) -> None:
        """Fetch the peer's newer blocks. Raises ProtocolError if they are invalid, rather than on another chain."""
        try:
            if status.slot > self._context.require_state().slot:
                await self._fetch_blocks(connection)
        except ProtocolError:
            if not await is_on_other_chain(self._host, connection, status):
                raise
        else:  # A shorter chain can have forked too.
            self._spawn(is_on_other_chain(self._host, connection, status), "compare chains")

    def _refuse(self, connection: PeerConnection, peer_slot: int) -> None:
        """Close the connection of a peer that is no member, unless it has yet to fetch the block that removed it.

        That peer is never admitted, so the admission timeout closes its connection. See protocol/spec/core.md §9.2.
        """
        state = self._context.require_state()
        entry = state.members.get(connection.peer or b"")
        if state.slot < peer_slot:
            connection.close(None, "could not catch up with the chain")
        elif entry is None or entry.since_slot <= peer_slot:
            connection.close(RejectionReason.NOT_MEMBER, "this member is not on the local roster")

    async def _wait_for_neighbors(self, connection: PeerConnection) -> None:
        """If this node is full, give a member who dials it time to say whether they have another connection."""
        if self._is_member(connection) and not connection.admitted.is_set() and not self._has_room_for(connection):
            await wait_for_event(connection.neighbors_reported, NEIGHBORS_TIMEOUT_MS / 1000)

    def _has_room_for(self, connection: PeerConnection) -> bool:
        count = sum(other is not connection and not other.has_extra_place for other in self._list_admitted())
        return connection.url is not None or can_accept_connection(len(self._context.require_state().current), count)

    def _assign_place(self, connection: PeerConnection) -> bool:
        """Give a connection an ordinary or an extra place; return False if there is neither."""
        assert connection.peer is not None
        if self._has_room_for(connection):
            return True
        admitted = [other.peer for other in self._list_admitted() if other is not connection and other.is_open]
        connection.has_extra_place = can_grant_extra_place(
            self._context.member_id, connection.peer, connection.first_neighbors_hash, admitted
        )
        return connection.has_extra_place

    def _list_admitted(self) -> list[PeerConnection]:
        return [connection for connection in self.connections if connection in self.broadcaster]

    async def _finish_visit(self, connection: PeerConnection) -> None:
        """Close a connection that was opened for a single exchange, once the peer has caught up too."""
        idle_s = 0.0
        while connection.is_open and idle_s < VISIT_IDLE_TIMEOUT_S:
            await asyncio.sleep(VISIT_IDLE_TIMEOUT_S - idle_s)
            idle_s = 0.0 if self._pending_requests[connection] else connection.get_idle_seconds()
        connection.close(None, "visit complete")

    async def _fetch_blocks(self, connection: PeerConnection) -> None:
        while not versions.is_left_behind(self._context.require_state()):
            slot = self._context.require_state().slot
            response = await connection.request_with_retry(messages.BlocksRequest(0, slot), messages.BlocksResponse)
            await self._host.import_blocks(response.certificates, response.identities)
            if not response.has_more or self._context.require_state().slot == slot:
                return

    async def _catch_up(self, connection: PeerConnection) -> None:
        """Fetch all gossip that the peer has received since the last catch-up, and record that it has sent it."""
        assert connection.peer is not None
        try:
            generation = await catch_up_with_peer(
                self._host, connection, self._context.env.random_bytes(16), partial(self._ingest_received, connection)
            )
        except ProtocolError as rejection:
            connection.close(rejection.reason, rejection.detail)
            return
        await self._sync_lagging_streams(connection)
        await self._host.record_peer_synced(connection.peer, generation, has_blocks=bool(connection.chain_slot))

    async def _sync_lagging_streams(self, connection: PeerConnection) -> None:
        """Schedule a sync for every catalog whose latest known version is ahead of the local copy."""
        for signed_head in await self.find_missing_heads():
            self._sync_scheduler.schedule(signed_head, connection)

    async def find_missing_heads(self) -> list[head.SignedHead]:
        """Return the latest known version of every catalog for which that is ahead of the local copy."""
        lagging_heads = await self._host.read(find_lagging_heads, self._context.scope)
        return [*lagging_heads, *self._context.publisher.awaited_branches]

    def _start_request(self, connection: PeerConnection, request: messages.PeerRequest) -> None:
        """Serve a request in its own task. Disconnects a peer that exceeds the in-flight limit."""
        if self._pending_requests[connection] >= 2 * MAX_REQUESTS_IN_FLIGHT:
            connection.close(RejectionReason.TOO_MANY, "too many requests in flight")
            return
        self._pending_requests[connection] += 1
        connection.last_request_ms = self._context.env.monotonic_ms()
        self._spawn(self._serve_request(connection, request), "serve request")

    async def _serve_request(self, connection: PeerConnection, request: messages.PeerRequest) -> None:
        try:
            # The peer has timed out by then, so the request must stop counting against its in-flight limit.
            async with asyncio.timeout(REQUEST_TIMEOUT_MS / 1000):
                await self._send_response(connection, request)
        except TimeoutError:
            log.debug("%r: request timed out", connection)
        finally:
            if connection in self._pending_requests:
                self._pending_requests[connection] -= 1

    async def _send_response(self, connection: PeerConnection, request: messages.PeerRequest) -> None:
        # Two nodes that were rolled back together must not wait for each other's merge.
        is_own_catalog = isinstance(request, messages.TrieRequest) and request.member_id == connection.peer
        if not isinstance(request, messages.BlocksRequest) and not (is_own_catalog and self._is_member(connection)):
            # Wait until the peer is admitted and receives broadcasts; otherwise it would miss items that arrive between
            # this response and the first broadcast. A peer that fails admission is disconnected.
            await connection.admitted.wait()
        await connection.drain()
        if not connection.is_open:
            return
        # Served before admission: the peer may need blocks to recognize us.
        if isinstance(request, messages.BlocksRequest):
            entry = self._context.require_state().members.get(connection.peer or b"")
            connection.send(await self._host.read(handle_blocks_request, request, entry))
            return
        if not self._is_member(connection):  # a visit stays admitted after a block has removed the member
            return
        if not isinstance(request, messages.DataRequest):
            connection.send(await self.request_handlers[type(request)](connection, request))
            return
        try:
            async with self.request_limiter.acquire(connection):
                response = await self._host.read(handle_request, request)
                if isinstance(response, messages.ChangesResponse | messages.ReconcileResponse):
                    await self._make_cursor_durable(response.cursor)
                connection.send(response)
        except QueueFullError as error:
            connection.send(messages.BusyMessage(request.request, error.retry_ms))
            return
        if not isinstance(request, messages.ChangesRequest) or connection.peer is None:
            return
        if await self._host.read(indicates_rollback, request):
            await self._host.write(self._context.publisher.report_data_loss, connection.peer, request.store_nonce)

    async def _make_cursor_durable(self, cursor: int) -> None:
        """The peer keeps the cursor. If a power failure undid it, that would look like a restored backup."""
        if cursor != self._durable_cursor:
            await self._host.make_durable()
            self._durable_cursor = cursor

    # Items

    async def _on_push(
        self, connection: PeerConnection, received: ReceivedItems, deltas: PushedDeltas | None = None
    ) -> None:
        """Ingest pushed items. Heads do not hold up the connection, so that the next ones can share their commit."""
        incoming = await self._select_new_items(connection, received, pushed=True)
        if not incoming:
            return

        async def ingest() -> None:
            connection.waiting_head_count += len(received.heads)
            try:
                await self._ingest_new_items(connection, incoming, pushed=True, deltas=deltas)
            finally:
                connection.waiting_head_count -= len(received.heads)

        has_room = connection.waiting_head_count + len(received.heads) <= MAX_WAITING_HEADS
        if has_room and has_only_remote_heads(incoming, self._context.member_id):
            self._spawn(ingest(), "ingest heads")
        else:
            await ingest()

    async def _ingest_received(self, connection: PeerConnection, received: ReceivedItems) -> None:
        """Validate and store items that the peer has sent in a status or a response."""
        if incoming := await self._select_new_items(connection, received, pushed=False):
            await self._ingest_new_items(connection, incoming, pushed=False)

    async def _select_new_items(
        self, connection: PeerConnection, received: ReceivedItems, *, pushed: bool
    ) -> list[IncomingItem]:
        """Return the unseen items in dependency order: key changes, other signed statements, catalog versions."""
        received = await self._throttle.admit(connection, received, pushed=pushed)
        incoming: list[IncomingItem] = []
        for kind, batch in (
            (ItemKind.IDENTITY, received.identities),
            (ItemKind.STATEMENT, received.statements),
            (ItemKind.HEAD, received.heads),
        ):
            pushed_by = connection if pushed else None
            incoming.extend((kind, data) for data in batch if not self.broadcaster.has_seen(data, pushed_by))
        return incoming

    async def _ingest_new_items(
        self,
        connection: PeerConnection,
        incoming: list[IncomingItem],
        *,
        pushed: bool,
        deltas: PushedDeltas | None = None,
    ) -> None:
        results = await self._host.ingest_items(incoming, connection, pushed=pushed, deltas=deltas)
        for (kind, data), result in zip(incoming, results, strict=True):
            if result.status in (IngestStatus.ACCEPTED, IngestStatus.KNOWN):
                self.broadcaster.record_result(get_object_id(data), result, connection if pushed else None)
            if result.newer_head is not None and kind is ItemKind.HEAD:
                self._send_newer_head(connection, result.newer_head)
        reasons = {result.reason for result in results if result.status is IngestStatus.DEFERRED}
        if reasons & {RejectionReason.UNKNOWN_AUTHOR, RejectionReason.NOT_MEMBER}:
            self._spawn(self._try_fetch_blocks(connection), "blocks")

    def _send_newer_head(self, connection: PeerConnection, newer: bytes) -> None:
        """Send a peer our newer version of its own catalog, so that it can recover after restoring a backup."""
        if head.decode_head(newer).stream.member_id == connection.peer:
            connection.send(messages.PushMessage([newer], [], []))

    async def _try_fetch_blocks(self, connection: PeerConnection) -> None:
        try:
            await self._fetch_blocks(connection)
        except (NoResponseError, ProtocolError) as error:
            log.debug("Cannot fetch blocks from %r to resolve an unknown author: %s", connection, error)

    def _spawn(self, coroutine: Coroutine[Any, Any, Any], name: str) -> None:
        if self._is_stopped:  # connections emit buffered events until they close, when the database may be closed
            coroutine.close()
            return
        task = asyncio.create_task(coroutine, name=name)
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)

    def _on_task_done(self, task: asyncio.Task[Any]) -> None:
        """Log a connection task's error, which must not stop the node."""
        self._tasks.discard(task)
        error = None if task.cancelled() else task.exception()
        if isinstance(error, NoResponseError | InternalError | StorageUnavailableError):
            log.debug("Connection task aborted: %s", error)
        elif error is not None:
            log.error("Connection task failed", exc_info=error)
