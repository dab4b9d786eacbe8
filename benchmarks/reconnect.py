"""Measure the bytes and round trips, after the handshake, that two nodes need to resync many heads.

Two real nodes share this process and a real WebSocket, so messages can be counted by type. Both store one signed head
per member. A charter allows at most 100 founders and each admission needs a vote, so the roster is extended in memory
after the database is opened. Fetching the bodies of changed heads is counted separately.
"""

from __future__ import annotations

import asyncio
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from aiohttp import web
from msgspec.structs import replace

from benchmarks.coop_builder import ENV, create_charter, create_data_dir
from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.node.p2p.connection import PeerConnection, ResponseT
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.app import create_runner
from coopnode.node.state import keystore
from coopnode.node.state.context import open_context
from coopnode.node.state.ingest.pipeline import get_head_slot
from coopnode.node.state.local_coop_state import coop_from_genesis
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head, trie
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.crypto import signing
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.items import ItemKind
from tests.support.ports import find_free_port

CHANGES = 100
TIMEOUT_S = 60.0
QUIET_SECONDS = 0.5
"""Sync is considered finished after this much silence."""
HANDSHAKE_MESSAGES = (messages.HelloMessage, messages.AuthMessage)
BODY_MESSAGES = (messages.DeltaRequest, messages.DeltaResponse, messages.TrieRequest, messages.TrieResponse)
EMPTY_STATE = trie.compute_state_root({})


@dataclass
class TrafficStats:
    """Message counts and sizes for one connection."""

    counts: Counter[str] = field(default_factory=Counter)
    sizes: Counter[str] = field(default_factory=Counter)
    requests: int = 0
    """Requests sent by the reconnecting node, excluding body fetches."""
    last_sent_at: float = 0.0

    @property
    def sync_bytes(self) -> int:
        """Bytes sent after the handshake, excluding bodies."""
        excluded = {kind.__name__ for kind in (*HANDSHAKE_MESSAGES, *BODY_MESSAGES)}
        return sum(size for kind, size in self.sizes.items() if kind not in excluded)

    @property
    def body_bytes(self) -> int:
        """Bytes spent on fetching bodies."""
        return sum(self.sizes[kind.__name__] for kind in BODY_MESSAGES)


@dataclass
class RunningNode:
    """A started node with its HTTP runner and directory lock."""

    node: NodeRuntime
    runner: web.AppRunner
    lock: DirectoryLock

    async def stop(self) -> None:
        """Stop the node and release its resources."""
        await self.node.stop()
        await self.runner.cleanup()
        self.lock.release()


class NodePair:
    """The data directories of two members of a large co-op."""

    def __init__(self, base: Path, members: int) -> None:
        pair_keys = [create_data_dir(base / name, name) for name in ("server", "client")]
        others = [keystore.generate_keys(ENV.random_bytes)[0] for _ in range(members - 2)]
        self.paths = [base / name for name in ("server", "client")]
        self.ports = [find_free_port() for _ in range(2)]  # Fixed, because a node announces a change of address.
        self.urls = [f"http://127.0.0.1:{port}" for port in self.ports]
        self.keys = [*pair_keys, *others]
        self.coop_id, bundle = create_charter(pair_keys)
        self.rev = ENV.now_us()
        signed_heads = [self.sign_next_head(keys) for keys in self.keys[2:]]
        for path in self.paths:
            context, lock = open_context(DataDirectory(path), ENV, None)
            context.write(context.import_genesis, bundle, self.coop_id)
            context.write(_store_heads, signed_heads)
            context.database.close()
            lock.release()

    def sign_next_head(self, keys: keystore.MemberKeys) -> SignedHead:
        """Sign the next head of a member with an empty catalog."""
        self.rev += 1
        body = head.encode_head_body(
            stream=StreamId(keys.identity.member_id, 0),
            version=StreamVersion(0, self.rev),
            instance=bytes(8),
            prev=bytes(32),
            state_root=EMPTY_STATE,
            record_count=0,
            record_bytes=0,
        )
        return head.decode_head(signing.sign_object(head.HEAD_DOMAIN, self.coop_id, body, keys.signing_seed).to_bytes())

    async def start(self, index: int, *, dial: bool = False) -> RunningNode:
        """Start one of the two nodes. With *dial*, it connects to the other."""
        context, lock = open_context(DataDirectory(self.paths[index]), ENV, None)
        coop = context.require_coop()
        identities = tuple(keys.identity for keys in self.keys)
        genesis: CoopGenesis = replace(coop.genesis, founders=identities)
        context.ingest.coop = coop_from_genesis(genesis)
        if dial:
            context.write(_add_peer_address, self.urls[0])
        node = NodeRuntime(context)
        runner = create_runner(node)
        await runner.setup()
        site = web.TCPSite(runner, "127.0.0.1", self.ports[index])
        await site.start()
        await node.start(self.urls[index])
        return RunningNode(node, runner, lock)


def _store_heads(tx: Transaction, signed_heads: list[SignedHead]) -> None:
    """Store the heads and their empty states."""
    for signed_head in signed_heads:
        data = signed_head.signed.to_bytes()
        tx.gossip_items.save(
            ItemKind.HEAD,
            get_head_slot(signed_head),
            signed_head.head_id,
            signed_head.stream.member_id,
            data,
            ENV.now_ms(),
        )
        tx.catalogs.set_head(tx.catalogs.get_or_create_stream(signed_head.stream), data)


def _add_peer_address(tx: Transaction, url: str) -> None:
    tx.peers.add_address(
        url, None, "invitation"
    )  # An address without a member ID is dialed regardless of peer selection.


@contextmanager
def count_traffic() -> Iterator[TrafficStats]:
    """Count every wire message that this process sends."""
    traffic = TrafficStats()
    original_write = messages.encode_wire_message
    original_request = PeerConnection.request

    def counting_write(message: messages.WireMessage) -> bytes:
        data: bytes = original_write(message)
        traffic.counts[type(message).__name__] += 1
        traffic.sizes[type(message).__name__] += len(data)
        traffic.last_sent_at = asyncio.get_running_loop().time()
        return data

    async def counting_request(
        connection: PeerConnection, request: messages.PeerRequest, kind: type[ResponseT]
    ) -> ResponseT:
        # Only the reconnecting node has an outbound connection.
        if connection.url is not None and not isinstance(request, BODY_MESSAGES):
            traffic.requests += 1
        return await original_request(connection, request, kind)

    messages.encode_wire_message, PeerConnection.request = counting_write, counting_request  # type: ignore[assignment]
    try:
        yield traffic
    finally:
        messages.encode_wire_message, PeerConnection.request = original_write, original_request  # type: ignore[method-assign]


async def reconnect_and_sync(pair: NodePair, server: RunningNode) -> TrafficStats:
    """Start the second node and wait until both have the same frontier and the connection is quiet."""
    with count_traffic() as traffic:
        client = await pair.start(1, dial=True)
        try:
            async with asyncio.timeout(TIMEOUT_S):
                while not _is_synced(traffic, server.node, client.node):
                    await asyncio.sleep(0.05)
            return traffic
        finally:
            await client.stop()


def _is_synced(traffic: TrafficStats, server: NodeRuntime, client: NodeRuntime) -> bool:
    if not client.gossiper.get_connections() or client.sync_scheduler.pending_count:
        return False
    if asyncio.get_running_loop().time() - traffic.last_sent_at < QUIET_SECONDS:
        return False
    return server.context.database.read(_read_frontier) == client.context.database.read(_read_frontier)


def _read_frontier(tx: Transaction) -> bytes:
    return tx.gossip_items.get_frontier()


async def run_scenarios(members: int) -> dict[str, tuple[TrafficStats, int]]:
    """Return the traffic and the total size of the new heads for each scenario."""
    results: dict[str, tuple[TrafficStats, int]] = {}
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        pair = await asyncio.to_thread(NodePair, Path(base), members)
        server = await pair.start(0)

        async def add_heads() -> int:
            new_heads = [pair.sign_next_head(keys) for keys in pair.keys[2 :: (members - 2) // CHANGES][:CHANGES]]
            await server.node.write(_store_heads, new_heads)
            return sum(len(head.signed.to_bytes()) for head in new_heads)

        try:
            results["first contact, identical heads"] = await reconnect_and_sync(pair, server), 0
            for _ in range(2):  # Having met, the nodes revise their contact statements, which moves the cursors again.
                await reconnect_and_sync(pair, server)
            results["no change"] = await reconnect_and_sync(pair, server), 0
            size = await add_heads()
            results[f"{CHANGES} changes"] = await reconnect_and_sync(pair, server), size
            size = await add_heads()
            context, lock = open_context(DataDirectory(pair.paths[1]), ENV, None)
            context.write(lambda tx: tx.peers.clear_cursors())
            context.database.close()
            lock.release()
            results[f"cursor lost, {CHANGES} changes"] = await reconnect_and_sync(pair, server), size
        finally:
            await server.stop()
    return results


def benchmark_reconnect(members: int = 10_000) -> Iterator[BenchmarkResult]:
    """Measure the bytes and round trips of a reconnect, with one head per member."""
    for case, (traffic, size) in asyncio.run(run_scenarios(members)).items():
        excluded = {kind.__name__ for kind in (*HANDSHAKE_MESSAGES, *BODY_MESSAGES)}
        params = {
            "heads": members,
            **{kind: traffic.sizes[kind] for kind in sorted(traffic.sizes) if kind not in excluded},
        }
        baseline = float(size) if size else None
        yield BenchmarkResult(
            f"reconnect, {case}", traffic.sync_bytes, "bytes", baseline, "the new heads" if size else "", params
        )
        yield BenchmarkResult("  round trips", traffic.requests, "requests", None, "", {})
        if traffic.body_bytes:
            yield BenchmarkResult("  body transfer", traffic.body_bytes, "bytes", None, "", {})
