"""The node runtime: wires the components together and owns their threads.

One writer thread runs all write transactions, including validation; another feeds the index. Reader threads serve
queries, and the event loop only does I/O. Data is always made durable before peers are told.

An item is a signed object that spreads by gossip. One kind is the head, which holds a catalog's latest version and root
hash. A stream is a separately signed part of a member's catalog.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, TypeVar

from coopnode.common.config import HTTPS_AUTO
from coopnode.common.i18n import Message
from coopnode.common.replica_config import ReplicaScope
from coopnode.common.rpc import RpcRequest, get_operation_name
from coopnode.node.catalog.change_feed import ChangeFeed
from coopnode.node.catalog.queries import CatalogCache, CatalogReader
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search.stock_indexer import changes_only_quantities
from coopnode.node.inventory import image_gc
from coopnode.node.inventory.periodic_tasks import run_inventory_tasks
from coopnode.node.p2p import peer_clocks
from coopnode.node.p2p.address_changes import AddressChangeMonitor
from coopnode.node.p2p.admission import close_replaced_sessions
from coopnode.node.p2p.anti_entropy import AntiEntropy
from coopnode.node.p2p.ballot_confirmation import run_confirmations
from coopnode.node.p2p.circuits.client import CircuitRelayClient
from coopnode.node.p2p.circuits.server import CircuitRelayServer
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.cut_off import CutOffMonitor
from coopnode.node.p2p.dialer import PeerDialer, record_dial_results
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.host import IncomingItem, PushedDeltas, StreamSyncResult
from coopnode.node.p2p.ingest_queue import IngestQueue
from coopnode.node.p2p.join import poll_for_admission
from coopnode.node.p2p.messaging import recovery
from coopnode.node.p2p.messaging.delivery import MessageDeliveryService
from coopnode.node.p2p.peer_bans import PeerBanList
from coopnode.node.p2p.peer_client import PeerClient
from coopnode.node.p2p.query_forwarding import QueryForwarder, load_invitation_urls
from coopnode.node.p2p.quota_throttle import QuotaThrottle
from coopnode.node.p2p.reachability.service import ReachabilityService
from coopnode.node.p2p.remote_catalogs import RemoteCatalogs
from coopnode.node.p2p.secure_socket import ChannelListener
from coopnode.node.p2p.sync.retention import find_lagging_heads, trim_replicas
from coopnode.node.p2p.sync.scheduler import SyncScheduler
from coopnode.node.runtime import audit, ballot_catch_up, disk_full, periodic_tasks, registry
from coopnode.node.runtime.actors import Actor
from coopnode.node.runtime.backups import holder
from coopnode.node.runtime.backups.schedule import BackupScheduler
from coopnode.node.runtime.backups.service import ContinuousBackup
from coopnode.node.runtime.https.certificates import NodeCertificates, ServedDomains
from coopnode.node.runtime.job_runner import JobRunner
from coopnode.node.runtime.map_servers import Geocoder
from coopnode.node.runtime.module_services import ModuleServices
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.runtime.settings import SettingsService
from coopnode.node.state.consensus import block_dates, catch_up
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import node_started
from coopnode.node.state.ingest.pipeline import IngestResult
from coopnode.node.state.publisher import HaltReason, PublisherPhase
from coopnode.node.state.supervision import TaskWork, cancel_tasks, contain_errors, idle
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import StorageError, Transaction
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.p2p.backup_messages import BackupRequest
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.overlay import is_full_mesh

if TYPE_CHECKING:
    from coopnode.node.p2p import mdns

P = ParamSpec("P")
T = TypeVar("T")
log = logging.getLogger(__name__)
READER_THREADS = 2


TICK_INTERVAL_S = 5.0
BULK_PAUSE_S = 0.05
"""How long a step of bulk work waits after another write. An order or a peer's change takes several in a row."""
LOG_TRUNCATION_INTERVAL_MS = 300_000
"""How long deleted data can remain in the database's files, unless a long read such as a backup is under way."""


class NodeRuntime:
    """A member's running node. `url` is set between `start` and `stop`."""

    def __init__(self, context: NodeContext) -> None:
        self.context = context
        self.indexer = SearchIndexer(context.data_dir.index, context.database)
        self.recent_changes = ChangeFeed(f"{context.env.now_ms():x}")
        self.ingest_queue = IngestQueue(self)
        self.sync_scheduler = SyncScheduler(self)
        self.throttle = QuotaThrottle(self)
        self.peer_bans = PeerBanList(self)
        self.gossiper = GossipService(self, self.throttle, self.peer_bans, self.sync_scheduler)
        self.channel_listener = ChannelListener(context)
        self.channel_listener.handlers[ChannelService.GOSSIP] = self.gossiper.run_connection
        self.channel_listener.handlers[ChannelService.DIAL_BACK] = self.gossiper.dial_back.answer
        self.peer_client = PeerClient(context)
        self.forwarder = QueryForwarder(self, self.peer_client)
        self.remote_catalogs = RemoteCatalogs(context, self.forwarder)
        self.cut_off_monitor = CutOffMonitor(context, self.gossiper, self.write)
        self.clock_monitor = peer_clocks.ClockMonitor(self, self.gossiper)
        self.geocoder = Geocoder(context.env)
        self.jobs = JobRunner(self, get_job_kind)
        self.certificates = _create_certificates(context)
        self.catalog_cache = CatalogCache(lambda: self.indexer.index.unranked_count)
        self.services = ModuleServices(self)
        self.domains = ServedDomains(self.services, self.certificates, is_hosted=bool(context.config.hosting_url))
        self.get_worker_count: Callable[[], int] = lambda: 0
        self.delivery_loop = MessageDeliveryService(self, self.peer_client)
        self.reachability = ReachabilityService(self, self.gossiper, self.delivery_loop.announce)
        self.relay_server = CircuitRelayServer(self, self.gossiper, self.reachability, self.peer_bans)
        self.relay_client = CircuitRelayClient(self, self.gossiper, self.reachability)
        self.settings = SettingsService(context)
        self.backups = BackupScheduler(context)
        self.continuous_backup = ContinuousBackup(self)
        self.gossiper.request_handlers[BackupRequest] = partial(holder.serve_append, context)
        self.url = ""
        self.failed: asyncio.Future[None] | None = None
        self._writer = ThreadPoolExecutor(1, "writer")
        self._readers = ThreadPoolExecutor(READER_THREADS, "reader")
        self._write_count = self._last_bulk_write = 0
        self._tick_due_ms = 0
        self._tick_rescheduled = asyncio.Event()
        self._is_running = False
        self._tasks: list[asyncio.Task[None]] = []
        self._address_tasks: set[asyncio.Future[None]] = set()
        self._dialer: PeerDialer | None = None
        self._discovery: mdns.MdnsDiscovery | None = None

    # Lifecycle

    async def start(self, url: str) -> None:
        """Start gossip and the background tasks. The HTTP server must already be listening at `url`."""
        self.url = url
        self.failed = asyncio.get_running_loop().create_future()
        self.context.tasks.on_fatal_error = self._fail
        self._dialer = PeerDialer(self.context, self.gossiper, self.reachability.own_url)
        self._dialer.own_urls.add(url)
        self._dialer.channel_listener = self.channel_listener
        self._dialer.get_banned_peers = self.peer_bans.get_active_bans
        self.peer_client.own_url = self.reachability.own_url
        anti_entropy = AntiEntropy(self.context, self.gossiper, self._dialer.visit)
        await self.indexer.start(self.context.tasks)
        await self._trim_replica()
        await self.reachability.start()
        address_monitor = AddressChangeMonitor(self, self.reachability, self.cut_off_monitor)
        self._is_running = True
        wakeups = self.context.wakeups
        tasks: tuple[tuple[str, TaskWork], ...] = (
            ("inventory", partial(run_inventory_tasks, self)),  # first, so that no order gets an expired price
            ("gossip ingest", self.ingest_queue.run),
            ("consensus and publishing", self._run_tick_loop),
            ("throttle", self.throttle.run),
            ("broadcast", self.gossiper.broadcaster.run_timer),
            ("dial", self._dialer.run),
            ("cut-off", self.cut_off_monitor.run),
            ("clock jumps", partial(wakeups.watch_clock, self.context.system_env)),
            ("clocks", wakeups.follow(NodeChange.ANY, peer_clocks.CHECK_INTERVAL_S, self.clock_monitor.check)),
            ("log truncation", self._run_log_truncation),
            ("reachability", self.reachability.run),
            ("relay server", self.relay_server.run),
            ("relay client", partial(self.relay_client.run, self._dialer, self.delivery_loop.announce_circuit_relays)),
            ("anti-entropy", anti_entropy.run),
            ("first sync", anti_entropy.run_first_sync),
            ("ballot confirmation", partial(run_confirmations, self, self.gossiper, self._dialer.visit)),
            ("ballot catch-up", partial(ballot_catch_up.run_ballot_catch_up, self, self.forwarder)),
            ("join", partial(poll_for_admission, self, self.peer_client)),
            ("jobs", self.jobs.run_forever),
            ("message delivery", self.delivery_loop.run),
            ("images", partial(image_gc.run_image_gc, self)),
            *periodic_tasks.list_periodic_tasks(self),
            ("module services", wakeups.follow(NodeChange.DATA, periodic_tasks.IDLE_INTERVAL_S, self.services.update)),
            ("disk", partial(disk_full.monitor_disk, self.context.database, self.write, self.gossiper, wakeups)),
        )
        if self.context.coop is not None:
            # Before the first heartbeat, which tells the treasurer that this member has nothing more to report.
            with contain_errors():
                await self.run_action(lambda tx: node_started.run(tx, self.context))
        for name, work in tasks:
            self.start_task(name, work)
        await self.start_coop_services()
        self.start_task("address changes", address_monitor.run)  # now that it is known which URLs are advertised
        await self.services.start()

    async def disconnect_peers(self) -> None:
        """Disconnect from peers and end long polls, while still serving buyers."""
        self.recent_changes.close()
        await self.cut_off_monitor.stop()
        if self._discovery is not None:
            await self._discovery.stop()
        if self._dialer is not None:
            await self._dialer.stop()
        await self.gossiper.stop()
        await self.relay_server.stop()
        await self.relay_client.stop()

    async def stop(self) -> None:
        """Disconnect, finish pending writes and release all resources."""
        await self.services.stop()
        await self.disconnect_peers()
        await self.peer_bans.stop()
        await self.sync_scheduler.stop()
        self._is_running = False
        await cancel_tasks(*self._tasks)
        await self.peer_client.close()
        await self.remote_catalogs.stop()
        await self.indexer.stop()
        self._writer.shutdown()
        self._readers.shutdown()
        self.context.database.close()

    async def start_coop_services(self) -> None:
        """Start the activities that require a co-op, such as sync and discovery. Idempotent."""
        self.context.consensus.heartbeats.is_node_running = True
        await self.run_action(lambda tx: self.context.process_pending(tx))
        invited = await self.read(load_invitation_urls)
        self.peer_client.invitation_urls = invited
        await self.reachability.announce_urls(invited)
        coop = self.context.coop
        if coop is None or not self.context.is_member:
            return
        if self._discovery is None and self.context.config.discovery:
            from coopnode.node.p2p import mdns

            self._discovery = mdns.MdnsDiscovery(
                coop.coop_id, self.context.member_id, self.reachability.listen_url, self._on_peer_discovered
            )
            await self._discovery.start()

    def list_task_problems(self) -> list[Message]:
        """Return the cause and the remedy for a failed scheduled backup and for each stalled background task."""
        failures = [] if self.backups.failure is None else [self.backups.failure.warning]
        return [*failures, *(task.warning for task in self.context.tasks.list_stalled())]

    def dial_now(self) -> None:
        """Dial the missing peers without waiting for their backoff."""
        if self._dialer is not None:
            self._dialer.end_backoff()

    @property
    def local_url(self) -> str:
        """The URL at which this machine reaches the node."""
        return self.url.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:")

    # Transactions

    async def write(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run `function` in a write transaction, then its follow-up work. Raises its exceptions, and StorageError."""
        result, post_commit = await self._run_on_writer(lambda: self.context.commit(function, *args, **kwargs))
        if post_commit != PostCommit():
            await self.run_post_commit(post_commit, None)
        return result

    async def read(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run `function` in a read snapshot on a reader thread, with the current locale. It may be run again."""
        work = partial(self.context.database.read_with_retry, function, *args, **kwargs)
        if self.scope.replica is not ReplicaMode.FULL:
            return await self.remote_catalogs.read(self._readers, work)
        return await asyncio.get_running_loop().run_in_executor(self._readers, copy_context().run, work)

    def open_catalog(self, tx: Transaction) -> CatalogReader:
        """Return a reader of the catalogs at public prices that uses the node's cache."""
        return CatalogReader(tx, self.context, self.catalog_cache)

    async def run_action(self, action: Callable[[Transaction], T]) -> T:
        """Like `write`, for an action that may need listings from other nodes, or move a deadline of consensus."""
        work = partial(self.context.commit, action)
        if self.scope.replica is ReplicaMode.FULL:
            result, post_commit = await self._run_on_writer(work)
        else:
            result, post_commit = await self.remote_catalogs.write(self._run_on_writer, work)
        await self.run_post_commit(post_commit, None)
        return result

    async def execute_as(
        self, actor: Actor, request: RpcRequest[T], run: Callable[[Any], Awaitable[T]] | None = None
    ) -> T:
        """Run an RPC operation if *actor* may, and write the audit log. Raises as `execute` and `Actor.require` do.

        *run* takes the place of `execute` where a front end runs the operation differently, as in the background.
        """
        operation = registry.find_operation(get_operation_name(type(request)))
        stored_count = len(actor.events)
        try:
            with actor.perform(request, is_read_only=operation is None or operation.is_read_only):
                return await (run or self.execute)(request)
        finally:
            for event in actor.events[stored_count:]:
                await self.record_audit_event(event)

    async def execute(self, request: RpcRequest[T]) -> T:
        """Run an RPC operation on the node's own behalf. Raises NodeError or StorageError."""
        on_node = registry.get_operation(get_operation_name(type(request))).on_node
        result: T = await (on_node(self, request) if on_node else self.transact(request))
        return result

    async def transact(self, request: RpcRequest[T]) -> T:
        """Run only the transaction of an RPC operation, without its `on_node`. Raises NodeError or StorageError."""
        operation = registry.get_operation(get_operation_name(type(request)))
        result: T
        if operation.is_read_only:
            result = await self.read(operation.run, self.context, request)
        else:
            if request.is_long_running:
                await self.yield_to_writers()
            result = await self.run_action(lambda tx: operation.run(tx, self.context, request))
        return result

    async def yield_to_writers(self) -> None:
        """Call this before each transaction of bulk work. It pauses if anything else has written since the last."""
        if self._write_count != self._last_bulk_write:
            await asyncio.sleep(BULK_PAUSE_S)
        self._last_bulk_write = self._write_count + 1

    async def record_audit_event(self, event: audit.AuditEvent) -> None:
        """Append an action that has already happened to the audit log. Never raises StorageError."""
        await self._run_on_writer(audit.write_event, self.context, event)
        self.context.wakeups.notify(NodeChange.DATA)  # for the backup, even if it was written unsynced

    async def run_post_commit(
        self, post_commit: PostCommit, source: PeerConnection | None, *, pushed: bool = False
    ) -> None:
        """Run the follow-up work of a committed transaction: broadcast gossip, start syncs and update the index."""
        if self._get_tick_due_ms() < self._tick_due_ms:
            self._tick_rescheduled.set()
        self.relay_items(self.throttle.charge_authors(post_commit, source, pushed=pushed), source, pushed=pushed)
        for published in post_commit.published:
            self.indexer.submit_change(published.head.stream, published.changed, published.change_seq)
            self.recent_changes.record_change(published.head.stream, published.changed)
        if post_commit.needs_backup:  # before the answer or a message confirms anything
            await self.continuous_backup.protect_changes()
        if post_commit.has_outgoing_messages:
            self.delivery_loop.wake()
        if post_commit.recovery_requests:
            await self.run_action(
                lambda tx: recovery.serve_recovery_requests(tx, self.context, post_commit.recovery_requests)
            )
        if any(item.kind is ItemKind.STATEMENT for item in post_commit.items):
            await self._update_scope()
        if post_commit.roster_changed or any(item.kind is ItemKind.IDENTITY for item in post_commit.items):
            close_replaced_sessions(self.context.require_coop(), self.gossiper.connections)
        for connection in list(self.gossiper.connections) if post_commit.chain_replaced else ():
            connection.close(None, "the chain was replaced; connect again")
        if post_commit.chain_replaced or any(item.kind is ItemKind.IDENTITY for item in post_commit.own_items):
            self.dial_now()
        if post_commit.roster_changed:
            self.recent_changes.record_block(self.context.require_state().slot)
            log.info("chain advanced to block %d", self.context.require_state().slot)
            await self.start_coop_services()
            await self.gossiper.broadcast_status()
            if self._dialer is not None:
                self._dialer.wake()

    def relay_items(self, post_commit: PostCommit, source: PeerConnection | None, *, pushed: bool) -> None:
        """Broadcast newly stored gossip items to peers, and schedule the download of catalogs with a new version."""
        self.gossiper.broadcaster.broadcast(post_commit, source, pushed=pushed)
        for head in post_commit.heads:
            self.sync_scheduler.schedule(head, source)

    def skip_item(self, item_id: bytes) -> None:
        """Mark a gossip item as received but not relayed, so the broadcast tree does not wait for it."""
        self.gossiper.broadcaster.skip_item(item_id)

    async def ingest_items(
        self,
        items: Sequence[IncomingItem],
        source: PeerConnection | None,
        *,
        pushed: bool = False,
        deltas: PushedDeltas | None = None,
    ) -> list[IngestResult]:
        """Validate and store signed gossip items, sharing one commit with other concurrent arrivals."""
        can_wait = False
        if deltas and source is not None and source.peer and self.gossiper.broadcaster.is_in_clique:
            can_wait = all(changes_only_quantities(self.indexer.stock, source.peer, delta) for delta in deltas.values())
        results = await self.ingest_queue.submit(items, deltas or {}, source, pushed=pushed, can_wait=can_wait)
        if source is not None:
            self.peer_bans.check_results(source, items, results)
        return results

    # Host interface for gossip and sync

    async def import_blocks(self, blocks: Sequence[bytes], identity_statements: Sequence[bytes]) -> None:
        """Apply finalized governance blocks. Raises ProtocolError at the first invalid one, keeping those before it."""
        error, post_commit = await self._run_on_writer(
            self.context.commit, self.context.import_blocks, blocks, identity_statements
        )
        await self.run_post_commit(post_commit, None)
        if error is not None:
            raise error

    async def record_peer_synced(self, member_id: bytes, generation: int, *, has_blocks: bool) -> None:
        """Record that a peer has sent all its gossip, unless catching up has started over since `generation`."""

        def record(tx: Transaction) -> None:
            if generation == catch_up.get_generation(tx):
                self.context.record_peer_synced(tx, member_id, has_blocks=has_blocks)

        await self.run_action(record)

    async def halt_publishing(self, reason: str, instance: bytes | None, key: bytes) -> None:
        """Stop publishing if another node, identified by `instance`, signs with our `key`. `reason` is logged."""

        def halt(tx: Transaction) -> None:
            if key != self.context.keys.identity.current.key:
                return  # such as a thief whom a recovery has just shut out
            if self.context.publisher.phase is not PublisherPhase.HALTED:
                log.warning("publishing halted: %s", reason)
            self.context.publisher.halt(tx, HaltReason.DUPLICATE_NODE, instance)

        await self.write(halt)

    async def ingest_head(self, data: bytes, connection: PeerConnection) -> SignedHead | None:
        """Ingest a signed catalog head (version and root hash) from a peer's response.

        Returns the head if it is the latest and its catalog may be fetched now, otherwise None.
        """
        head = catalog_head.decode_head(data)
        if not self.gossiper.broadcaster.has_seen(data, None):
            await self.ingest_items([(ItemKind.HEAD, data)], connection)
        is_stored = await self.read(lambda tx: tx.gossip_items.contains(head.head_id))
        return head if is_stored and self.throttle.can_fetch(head) else None

    def can_fetch(self, head: SignedHead) -> bool:
        """Return whether the author's quota allows downloading the catalog version in `head` now."""
        return self.throttle.can_fetch(head)

    @property
    def scope(self) -> ReplicaScope:
        """The setting that selects which of the other members' data this node replicates."""
        return self.context.scope

    def get_connections(self) -> dict[bytes, PeerConnection]:
        """Return the open connections by member ID."""
        return self.gossiper.get_connections()

    def rank_sync_peers(self, author: bytes, providers: list[PeerConnection]) -> list[PeerConnection]:
        """Return the peer connections in the order in which to request `author`'s catalog from them.

        `providers`, the peers that announced the catalog, precede other peers, and full replicas precede partial ones.
        The author comes first in a small co-op and last in a large one, to avoid overloading it. Unresponsive peers go
        to the end, and peers that store only their own catalog are omitted.
        """
        connections = self.gossiper.get_connections()
        own = [connections[author]] if author in connections else []
        others = [connections[peer] for peer in self.context.env.shuffle(sorted(connections))]
        peers = dict.fromkeys([*providers, *others])
        candidates = [peer for peer in peers if peer.replica is not ReplicaMode.LIGHT and peer not in own]
        candidates.sort(key=lambda peer: peer.replica is not ReplicaMode.FULL)
        is_small_coop = is_full_mesh(len(self.context.require_state().current))
        order = [*own, *candidates] if is_small_coop else [*candidates, *own]
        return sorted(order, key=lambda connection: connection.session.is_unresponsive)

    async def write_without_sync(self, function: Callable[[Transaction], T]) -> T:
        """Run a write transaction without waiting for fsync. A power failure may undo it."""
        return await self._run_on_writer(self.context.database.write_unsynced, function)

    async def write_replica(self, function: Callable[[Transaction], T]) -> T:
        """Change other members' catalogs, without waiting for fsync unless workers may follow the database.

        A worker cannot sync it, so its index would miss the changes that get the numbers of undone ones.
        """
        may_have_workers = self.context.config.workers or self.context.config.database_url
        return await (self.write(function) if may_have_workers else self.write_without_sync(function))

    async def make_durable(self) -> None:
        """Return once everything committed so far would survive a power failure. Raises StorageError."""
        if self.context.database.has_unsynced_commits:
            await self._run_on_writer(self.context.database.sync)

    async def _run_on_writer(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run `function` on the writer thread, outside a transaction."""
        self._write_count += 1
        run = asyncio.get_running_loop().run_in_executor
        call_context = copy_context()
        return await run(self._writer, lambda: call_context.run(lambda: function(*args, **kwargs)))

    async def on_stream_synced(self, result: StreamSyncResult) -> None:
        """Index a catalog that has finished syncing."""
        self.indexer.submit_change(result.stream, result.changed, result.change_seq)
        self.recent_changes.record_change(result.stream, result.changed)

    # Internals

    async def _run_tick_loop(self) -> None:
        """Periodically retry postponed catalog updates, and save which peer addresses proved valid or invalid."""
        while True:
            self._tick_rescheduled.clear()
            self._tick_due_ms = self._get_tick_due_ms()
            delay_s = max(0.01, (self._tick_due_ms - self.context.env.monotonic_ms()) / 1000)
            if await idle(delay_s, self._tick_rescheduled):
                continue
            if self.context.coop is None:
                continue
            if await self.run_action(self._process_tick):
                self.gossiper.fetch_missing_blocks()
            await self._update_scope()
            verified = self.gossiper.verified_addresses
            self.gossiper.verified_addresses = []
            rejections = Counter[str]()
            if self._dialer is not None:
                rejections, self._dialer.rejections = self._dialer.rejections, rejections
            if verified or rejections:
                await self.write(record_dial_results, verified, rejections, self.context.env.now_ms())

    def _process_tick(self, tx: Transaction) -> bool:
        """Do the periodic work, and return whether a postponed block can now be fetched again."""
        self.context.process_pending(tx)

        return block_dates.release_postponed(tx, self.context.system_env.now_ms())

    def _get_tick_due_ms(self) -> int:
        latest_ms = self.context.env.monotonic_ms() + int(TICK_INTERVAL_S * 1000)
        deadlines_ms = (latest_ms, self.context.publish_due_ms, self.context.consensus_due_ms)
        return min(due_ms for due_ms in deadlines_ms if due_ms is not None)

    async def _run_log_truncation(self) -> None:
        """Empty the write-ahead log now and then, so that no erasure or expiry has to remember to ask for it."""

        def request_truncation(tx: Transaction) -> None:
            tx.meta.should_truncate_log = True

        await idle(TICK_INTERVAL_S)  # On a full disk, the start's own writes need the space that the log has.
        while True:
            await self.write(request_truncation)
            await idle(LOG_TRUNCATION_INTERVAL_MS / 1000)

    async def _update_scope(self) -> None:
        """Re-resolve the `replica_members` setting after a member joins or is renamed, and sync or drop catalogs to
        match.
        """
        if not self.context.config.replica_members:
            return
        if await self.write(self.context.resolve_scope):
            await self._trim_replica()
            for head in await self.read(find_lagging_heads, self.context.scope):
                self.sync_scheduler.schedule(head, None)

    async def _trim_replica(self) -> None:
        """Drop data that this node no longer replicates from the database and search index, and free the space."""
        dropped = await self.write(trim_replicas, self.context.scope)
        for change in dropped:
            self.indexer.submit_change(change.stream, change.changed, change.change_seq)
        if dropped:
            try:
                await self._run_on_writer(self.context.database.vacuum)
            except StorageError as error:
                # Shrinking temporarily needs extra space. Free pages are reused even if it fails.
                log.warning("could not reclaim disk space: %s", error)

    def _on_peer_discovered(self, url: str, member_id: bytes) -> None:
        """Handle an address found by zeroconf."""
        if self.failed is not None and not self.failed.done() and member_id != self.context.member_id:
            task = asyncio.ensure_future(self._save_discovered_address(url, member_id))
            self._address_tasks.add(task)
            task.add_done_callback(self._address_tasks.discard)

    async def _save_discovered_address(self, url: str, member_id: bytes) -> None:
        from coopnode.node.p2p import mdns

        await self.write(mdns.save_hint, self.context, self.peer_client.get_policy("zeroconf"), url, member_id)
        if self._dialer is not None:
            self._dialer.wake()

    def start_task(self, name: str, work: TaskWork) -> None:
        """Run *work* until the node stops. Does nothing unless the node is running."""
        if self._is_running:
            self._tasks.append(self.context.tasks.start(name, work))

    def _fail(self, error: StorageError) -> None:
        if self.failed is not None and not self.failed.done():
            log.error("fatal error, stopping the node: %s", error)
            self.failed.set_exception(error)


def _create_certificates(context: NodeContext) -> NodeCertificates:
    if context.config.https != HTTPS_AUTO:
        return NodeCertificates(context.data_dir, context.config, context.env, tasks=context.tasks)
    from coopnode.node.runtime.https.manager import CertificateManager

    return CertificateManager(context.data_dir, context.config, context.env, tasks=context.tasks)
