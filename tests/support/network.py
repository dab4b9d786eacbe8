"""In-process nodes on 127.0.0.1, and a scriptable peer to talk to them."""

from __future__ import annotations

import asyncio
import atexit
import shutil
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractContextManager, asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

import aiohttp
from aiohttp import web

from coopnode.common import config
from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import CreateCoop, CreateInvitation
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.join import join_coop
from coopnode.node.p2p.request_handlers import handle_request
from coopnode.node.p2p.secure_socket import SecureSocket, dial_channel
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.app import create_runner
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.protocol.catalog import chunks, head, trie
from coopnode.protocol.catalog.head import ZERO_HASH, SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.catalog.trie import SubtreeSummary
from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import deflate
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.messages import (
    ChangesRequest,
    DeltaRequest,
    DeltaResponse,
    StatusMessage,
    TrieRequest,
    TrieResponse,
    WireMessage,
)
from coopnode.protocol.p2p.session import (
    LocalPeer,
    MessageReceived,
    PeerSession,
    SessionClosed,
    SessionEvent,
    SessionOpened,
    SessionRole,
    SessionState,
)
from tests.support.members import create_data_dir
from tests.support.ports import find_free_port
from tests.support.rpc import rpc

TIMEOUT_S = 30.0
MAX_TEMPLATE_AGE_S = 300.0
"""Live nodes use the real clock, and no test should depend on how long ago another one ran."""
MemberSettings = Mapping[str, Mapping[str, Any]]
Responder = Callable[[WireMessage], WireMessage | None]


async def wait_until(condition: Callable[[], Any], description: str = "") -> None:
    """Wait until `condition` is true. Fail after TIMEOUT_S."""
    loop = asyncio.get_running_loop()
    started_s = loop.time()
    while not condition():
        waited_s = loop.time() - started_s
        assert waited_s < TIMEOUT_S, f"timed out waiting {description}"
        await asyncio.sleep(min(0.01 + waited_s / 20, 0.05))  # Polling takes CPU time from the nodes.


@dataclass
class LiveNode:
    """A running node that listens on its own port."""

    name: str
    data_dir: DataDirectory
    node: NodeRuntime
    runner: web.AppRunner
    lock: DirectoryLock

    @property
    def context(self) -> NodeContext:
        return self.node.context

    @property
    def phase(self) -> PublisherPhase:
        return self.context.publisher.phase

    async def run_operation(self, operation: Callable[..., Any], **arguments: Any) -> Any:
        return await self.node.run_action(lambda tx: operation(tx, self.context, **arguments))

    async def add_listing(self, sku: str, title: str) -> None:
        await self.run_operation(rpc(AddListing), sku=sku, listing={"title": title})

    def get_stream_state(self, stream: StreamId) -> StreamState | None:
        return self.context.database.read(lambda tx: tx.catalogs.get_stream(stream))

    def get_roots(self) -> dict[bytes, bytes]:
        states = self.context.database.read(lambda tx: tx.catalogs.list_streams())
        return {state.stream.member_id: state.root for state in states}

    def get_frontier(self) -> bytes:
        return self.context.database.read(lambda tx: tx.gossip_items.get_frontier())

    def get_rejections(self) -> dict[str, int]:
        return self.context.database.read(lambda tx: tx.meta.get_rejection_counts())

    def get_open_connections(self) -> list[PeerConnection]:
        return [connection for connection in self.node.gossiper.connections if connection.is_open]

    def get_version(self) -> StreamVersion | None:
        head = self.context.database.read(self.context.publisher.get_own_head)
        return None if head is None else head.version


async def _stop_accepting(runner: web.AppRunner) -> None:
    """Let connections that were just accepted finish their setup. asyncio leaks them if the server closes first."""
    for site in runner.sites:
        assert isinstance(site._server, asyncio.Server)
        for listener in site._server.sockets:
            asyncio.get_running_loop().remove_reader(listener.fileno())
    for _ in range(3):  # the setup takes two iterations of the event loop
        await asyncio.sleep(0)


def _is_member(live_node: LiveNode) -> bool:
    return live_node.context.is_member


def _have_converged(nodes: Sequence[LiveNode]) -> bool:
    """Return whether all nodes have the same gossip, and the full replicas have every member's catalog."""
    replicas = (node for node in nodes if node.context.scope.replica is ReplicaMode.FULL)
    has_one_frontier = len({node.get_frontier() for node in nodes}) == 1
    return has_one_frontier and all(len(node.get_roots()) == len(nodes) for node in replicas)


def _without_backups() -> AbstractContextManager[object]:
    """Let the nodes find no holders. A member backs up at its start, but a newly founded co-op has no backups yet."""
    return patch("coopnode.node.runtime.backups.service.rank_holders", return_value={})


def _is_connected(live_node: LiveNode, peer_count: int) -> bool:
    """Return whether the node has that many peers, and has closed any duplicate connection."""
    gossiper = live_node.node.gossiper
    return len(gossiper.get_connections()) == len(gossiper.connections) == peer_count


@dataclass(frozen=True)
class _CoopTemplate:
    """The data directories of a stopped co-op, and the ports at which its members expect each other."""

    path: Path
    ports: Mapping[str, int]
    expires_s: float


_templates: dict[str, _CoopTemplate] = {}


@dataclass
class LiveCluster:
    """All running nodes of a test."""

    path: Path
    nodes: dict[str, LiveNode] = field(default_factory=dict)
    _next_ports: dict[str, int] = field(default_factory=dict)
    """Ports for the next start of these nodes. Any other start takes a new one."""

    def __getitem__(self, name: str) -> LiveNode:
        return self.nodes[name]

    async def start(self, name: str, **settings: Any) -> LiveNode:
        """Start a node, creating its data directory if needed. `settings` replace any previous settings."""
        data_dir = DataDirectory(self.path / name)
        if not data_dir.exists():
            create_data_dir(data_dir.path, name, port=0, **settings)
        elif settings:
            config.save_config(data_dir.config, NodeConfig(name=name, discovery=False, port=0, **settings))
        context, lock = open_context(data_dir, Environment(), None)
        node = NodeRuntime(context)
        runner = create_runner(node)
        await runner.setup()
        site = web.TCPSite(runner, "127.0.0.1", self._next_ports.pop(name, 0))
        await site.start()
        live_node = self.nodes[name] = LiveNode(name, data_dir, node, runner, lock)
        await node.start(f"http://{context.config.host}:{runner.addresses[0][1]}")
        return live_node

    async def stop(self, name: str) -> None:
        live_node = self.nodes.pop(name)
        await live_node.node.stop()
        await _stop_accepting(live_node.runner)
        await live_node.runner.cleanup()
        live_node.lock.release()

    async def restart(self, name: str, **settings: Any) -> LiveNode:
        await self.stop(name)
        return await self.start(name, **settings)

    async def join(self, name: str, invitation: str, **settings: Any) -> LiveNode:
        live_node = await self.start(name, **settings)
        await join_coop(live_node.context, invitation)
        await live_node.node.start_coop_services()
        await wait_until(partial(_is_member, live_node), f"for {name} to be admitted")
        return live_node

    async def create_coop(self, *names: str, settings: MemberSettings | None = None) -> list[LiveNode]:
        """Create a co-op. The first member founds it and the others join over HTTP."""
        overrides = settings or {}
        first = await self.start(names[0], **overrides.get(names[0], {}))
        await first.run_operation(rpc(CreateCoop), name="North", charter="fast")
        invitation = await first.run_operation(rpc(CreateInvitation), uses=50, endpoints=[first.node.url])
        for name in names[1:]:
            await self.join(name, invitation["invitation"], **overrides.get(name, {}))
        return await self._wait_until_ready(names)

    async def copy_coop(self, *names: str, settings: MemberSettings | None = None) -> list[LiveNode]:
        """Start a copy of a co-op from `create_coop`, which takes half the time of founding it.

        Tests share the original, so use this only if no patch could change the founding.
        """
        key = repr((names, settings))
        if key not in _templates or time.monotonic() > _templates[key].expires_s:
            _templates[key] = await _create_template(names, settings)
        shutil.copytree(_templates[key].path, self.path, dirs_exist_ok=True)
        self._next_ports.update(_templates[key].ports)
        with _without_backups():
            nodes = [await self.start(name) for name in names]
            await wait_until(lambda: all(_is_connected(node, len(names) - 1) for node in nodes), "for the connections")
            return await self._wait_until_ready(names)

    async def _wait_until_ready(self, names: Sequence[str]) -> list[LiveNode]:
        await wait_until(
            lambda: all(
                live_node.phase is PublisherPhase.READY and live_node.context.consensus.catch_up.is_complete
                for live_node in self.nodes.values()
            ),
            "for all to be ready",
        )
        nodes = [self.nodes[name] for name in names]

        def count_ready_members(live_node: LiveNode) -> int:
            members = live_node.context.require_state().members
            return sum(entry.ready_ms is not None for entry in members.values())

        await wait_until(lambda: min(map(count_ready_members, nodes)) == len(nodes), "for all to be teller candidates")
        return nodes


@asynccontextmanager
async def run_cluster(path: Path) -> AsyncIterator[LiveCluster]:
    cluster = LiveCluster(path)
    try:
        yield cluster
    finally:
        for name in list(cluster.nodes):
            await cluster.stop(name)


async def _create_template(names: Sequence[str], settings: MemberSettings | None) -> _CoopTemplate:
    path = Path(tempfile.mkdtemp(prefix="coop-"))
    atexit.register(shutil.rmtree, path)
    ports = {name: find_free_port() for name in names}
    async with run_cluster(path) as cluster:
        cluster._next_ports.update(ports)
        with _without_backups():
            nodes = await cluster.create_coop(*names, settings=settings)
            await wait_until(lambda: _have_converged(nodes), "for convergence")
    return _CoopTemplate(path, ports, time.monotonic() + MAX_TEMPLATE_AGE_S)


# SSRF canary


@dataclass
class CanaryServer:
    """A local server that peers must not be able to make a node call. Counts its requests."""

    port: int = 0
    calls: int = 0


@asynccontextmanager
async def run_canary(
    handler: Callable[[web.Request], Awaitable[web.StreamResponse]] | None = None,
    port: int = 0,
) -> AsyncIterator[CanaryServer]:
    """Serve HTTP on the loopback interface. Responds with 200 unless `handler` is given."""
    server = CanaryServer()

    async def handle_request(request: web.Request) -> web.StreamResponse:
        server.calls += 1
        return web.Response(text="secret") if handler is None else await handler(request)

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handle_request)
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    server.port = runner.addresses[0][1]
    try:
        yield server
    finally:
        await runner.cleanup()


# Scripted peer


class ScriptedPeer:
    """A manually driven session that uses a real member's key. `responder` produces its replies."""

    def __init__(self, context: NodeContext, socket: SecureSocket, responder: Responder) -> None:
        coop = context.require_coop()
        self.context = context
        self.responder = responder
        self.received: list[WireMessage] = []
        self.all_received: list[WireMessage] = []
        """Every message received, including responses."""
        self.reading = asyncio.Event()
        """The peer reads from its socket only while this is set."""
        self.reading.set()
        self.closed: SessionClosed | None = None
        self.close_reason = ""
        me = LocalPeer(coop.coop_id, context.keys.identity, context.keys.signing_seed, b"the liar")
        self.session = PeerSession(me, SessionRole.DIALER, socket.handshake_hash, 0)
        self._socket = socket
        self._send_lock = asyncio.Lock()

    async def run(self) -> None:
        await self._flush()
        while (data := await self._socket.receive()) is not None:
            message = messages.decode_wire_message(data)
            self.all_received.append(message)
            if isinstance(message, messages.CloseMessage):
                self.close_reason = message.reason
            await self._handle(self.session.receive(data, 0))
            await self._flush()
            await self.reading.wait()
        if self.session.state is not SessionState.CLOSED:
            await self._handle(self.session.connection_lost())

    async def send(self, *outgoing: WireMessage) -> None:
        for message in outgoing:
            self.session.send(message)
        await self._flush()

    async def send_requests(self, *requests: messages.PeerRequest) -> None:
        """Send up to four requests. The responses appear in `all_received`."""
        for request in requests:
            self.session.send_request(request, 0)
        await self._flush()

    async def send_bytes(self, data: bytes) -> None:
        async with self._send_lock:
            await self._socket.send(data)

    async def send_text(self, text: str) -> None:
        await self._socket.websocket.send_str(text)

    def build_status(self) -> StatusMessage:
        coop = self.context.require_coop()
        return StatusMessage(coop.state.slot, coop.state.block_id, bytes(8), [])

    def get_received(self, kind: type[WireMessage]) -> list[WireMessage]:
        return [message for message in self.received if isinstance(message, kind)]

    async def _handle(self, events: list[SessionEvent]) -> None:
        for event in events:
            match event:
                case MessageReceived():
                    self.received.append(event.message)
                    reply = self.responder(event.message)
                    if reply is not None and self.session.state is SessionState.OPEN:
                        self.session.send(reply)
                case SessionClosed():
                    self.closed = event
                case SessionOpened():
                    pass

    async def _flush(self) -> None:
        for data in self.session.data_to_send():
            await self.send_bytes(data)


@asynccontextmanager
async def connect_peer(
    core: NodeContext, target: LiveNode, responder: Responder, *, send_status: bool = True
) -> AsyncIterator[ScriptedPeer]:
    """Open a session to `target` as the member of `context`. With `send_status`, also send Status."""
    async with aiohttp.ClientSession() as client:
        coop_id = target.node.context.require_coop().coop_id
        socket = await dial_channel(client, target.node.url, coop_id, ChannelService.GOSSIP, core.env)
        peer = ScriptedPeer(core, socket, responder)
        task = asyncio.create_task(peer.run())
        try:
            await wait_until(
                lambda: peer.session.state in (SessionState.OPEN, SessionState.CLOSED), "for the handshake"
            )
            if send_status:
                await peer.send(peer.build_status())
            yield peer
        finally:
            peer.reading.set()
            await socket.close()
            await asyncio.wait_for(task, TIMEOUT_S)


def honest_responder(context: NodeContext) -> Responder:
    """Return a responder that answers from the database, as an honest node does."""

    def reply(message: WireMessage) -> WireMessage | None:
        if isinstance(message, messages.DataRequest):
            return context.database.read(handle_request, message)
        return None

    return reply


@dataclass
class SingleChunkCatalog:
    """A one-chunk catalog that can sign its head and answer trie requests."""

    context: NodeContext
    records: dict[bytes, bytes]

    @property
    def summary(self) -> SubtreeSummary:
        return trie.summarize_entries(trie.make_entries(self.records.items()))

    @property
    def root(self) -> bytes:
        return trie.compute_state_root({"listing": self.summary})

    @property
    def encoded_chunk(self) -> bytes:
        return chunks.encode_chunk(sorted(self.records.items(), key=lambda row: trie.make_entry(*row)))

    def sign_head(self, rev: int, ops: dict[bytes, bytes | None] | None = None, since_rev: int = 0) -> SignedHead:
        summary = chunks.summarize_delta(chunks.encode_delta({"listing": ops})) if ops else None
        body = head.encode_head_body(
            stream=self.context.publisher.stream,
            version=StreamVersion(0, rev),
            instance=b"the liar",
            prev=ZERO_HASH,
            state_root=self.root,
            record_count=self.summary.count,
            record_bytes=self.summary.size,
            since_rev=since_rev,
            delta_root=summary.root if summary else ZERO_HASH,
            delta_op_count=summary.count if summary else 0,
            delta_bytes=summary.size if summary else 0,
        )
        coop_id = self.context.require_coop().coop_id
        return head.decode_head(
            signing.sign_object(head.HEAD_DOMAIN, coop_id, body, self.context.keys.signing_seed).to_bytes()
        )

    def serve_nodes(self, request: TrieRequest) -> TrieResponse:
        if not request.collection:
            return TrieResponse(request.request, None, trie.encode_state_body({"listing": self.summary}), [])
        return TrieResponse(
            request.request, None, b"", [[prefix, 1, self.encoded_chunk] for prefix in request.prefixes]
        )


def no_changes_response(request: ChangesRequest) -> messages.ChangesResponse:
    """Return a response that reports no changes."""
    return messages.ChangesResponse(request.request, bytes(8), 0, True, False, [], [], [])


def deltas_response(request: int, head: SignedHead, ops: dict[bytes, bytes | None]) -> DeltaResponse:
    bodies = chunks.encode_delta({"listing": ops})
    return DeltaResponse(
        request, head.signed.to_bytes(), [[head.version.rev, [[n, deflate(b)] for n, b in bodies.items()]]]
    )


def no_deltas_response(request: DeltaRequest, head: SignedHead) -> DeltaResponse:
    """Return a response saying that no deltas are available from that revision."""
    return DeltaResponse(request.request, head.signed.to_bytes(), [])
