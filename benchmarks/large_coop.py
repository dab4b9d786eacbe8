"""One real node follows a large co-op's stock changes while a buyer reads its pages.

This process signs for all other members, and plays the node's six neighbors over real connections: one pushes each
change in a message of its own, one has them pushed in turn, and four exchange announcements.
"""

from __future__ import annotations

import asyncio
import random
import statistics
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import aiohttp

from benchmarks.chain import ChainGenerator
from benchmarks.chain_builder import DAY_MS, ChainBuilder
from benchmarks.coop_builder import ENV, create_data_dir, store_catalog
from benchmarks.gossip import BUDGET, encode_stock, generate_catalog, measure_usage
from benchmarks.propagation import NodeProcess
from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.p2p.connection import PeerConnection, PeerEvent
from coopnode.node.p2p.secure_socket import dial_channel
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.state.supervision import cancel_tasks
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import chunks, head, trie
from coopnode.protocol.catalog.records import STOCK
from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import deflate
from coopnode.protocol.limits import LAZY_PUSH_DELAY_MS, SHORT_ID_BYTES
from coopnode.protocol.p2p import messages, session
from coopnode.protocol.p2p.channel import ChannelService
from tests.support.ports import find_free_port

PRODUCTS = 30
NEIGHBORS = 6
SAMPLE_INTERVAL_S = 0.5
"""How often the buyer waits for the latest change, and then opens that product's page."""


class RemoteSeller:
    """Another member, whose catalog the node holds."""

    def __init__(self, tx: Transaction, context: NodeContext, keys: MemberKeys, seed: int) -> None:
        catalog = generate_catalog(seed, PRODUCTS)
        self._keys = keys
        self._coop_id = context.require_coop().coop_id
        stream, *_ = store_catalog(tx, context, keys, self._coop_id, catalog)
        state = tx.catalogs.get_or_create_stream(stream)
        assert state.head is not None
        self.head = head.decode_head(state.head)
        self._summaries = state.all_summaries
        self._stock = catalog[STOCK]

    def set_stock(self, sku: str, quantity: int) -> messages.DeltaPushMessage:
        """Sign the next catalog version, and return the message that carries it."""
        key, value = encode_stock(sku, quantity)
        self._stock[key] = value
        self._summaries[STOCK] = trie.summarize_entries(trie.make_entries(self._stock.items()))
        bodies = chunks.encode_delta({STOCK: {key: value}})
        delta = chunks.summarize_delta(bodies)
        body = head.encode_head_body(
            stream=self.head.stream,
            version=head.next_version(self.head.version, 0, ENV.now_us()),
            instance=self.head.instance,
            prev=self.head.head_id,
            state_root=trie.compute_state_root(self._summaries),
            record_count=self.head.record_count,
            record_bytes=sum(summary.size for summary in self._summaries.values()),
            since_rev=self.head.version.rev,
            delta_root=delta.root,
            delta_op_count=delta.count,
            delta_bytes=delta.size,
        )
        data = signing.sign_object(head.HEAD_DOMAIN, self._coop_id, body, self._keys.signing_seed).to_bytes()
        self.head = head.decode_head(data)
        return messages.DeltaPushMessage([[data, [[STOCK, deflate(bodies[STOCK])]]]])


def _create_follower(path: Path, port: int, member_count: int) -> tuple[ChainBuilder, list[RemoteSeller]]:
    """Create the node of the newest member, with all other members' catalogs."""
    generator = ChainGenerator(member_count, start_ms=ENV.now_ms() - DAY_MS)
    certificates = list(generator.generate_admissions())
    builder = generator.builder
    create_data_dir(path, "Follower", port, builder.keys[-1])
    context, lock = open_context(DataDirectory(path), ENV, None)
    context.write(context.import_genesis, builder.bundle, builder.coop_id)
    if error := context.write_offline(context.import_blocks, certificates, []):
        raise error
    sellers = [context.write(RemoteSeller, context, keys, seed) for seed, keys in enumerate(builder.keys[:-1])]
    indexer = SearchIndexer(context.data_dir.index, context.database)
    indexer.catch_up_sync()
    indexer.index.close()
    context.database.close()
    lock.release()
    return builder, sellers


class CoopTraffic:
    """The neighbors and the buyer of the node at *url*."""

    def __init__(self, client: aiohttp.ClientSession, url: str, sellers: list[RemoteSeller]) -> None:
        self._client = client
        self._url = url
        self._sellers = sellers
        self._neighbors: list[PeerConnection] = []
        self._rng = random.Random(1)
        self._quantity = 1
        self.tasks: list[asyncio.Task[None]] = []
        self.lags_s: list[float] = []
        self.page_times_s: list[float] = []

    async def connect(self, builder: ChainBuilder, keys: MemberKeys) -> None:
        """Add a neighbor, and return once the node has admitted it. All but the first two are lazy links."""
        state = builder.coop.state

        async def on_event(connection: PeerConnection, event: PeerEvent) -> None:
            match event:
                case session.SessionOpened():
                    connection.send(messages.StatusMessage(state.slot, state.block_id, bytes(8), []))
                case session.MessageReceived(message=messages.NeighborsMessage()):
                    connection.admitted.set()

        socket = await dial_channel(self._client, self._url, builder.coop_id, ChannelService.GOSSIP, ENV)
        local = session.LocalPeer(builder.coop_id, keys.identity, keys.signing_seed, ENV.random_bytes(8))
        connection = PeerConnection(
            socket,
            session.PeerSession(local, session.SessionRole.DIALER, socket.handshake_hash, ENV.monotonic_ms()),
            ENV,
            url=self._url,
            on_event=on_event,
            next_message=lambda _: None,
            pace=lambda _: asyncio.sleep(0),
        )
        self.tasks.append(asyncio.create_task(connection.run()))
        await connection.admitted.wait()
        connection.send(messages.NeighborsMessage(bytes(32)) if len(self._neighbors) < 2 else messages.PruneMessage())
        self._neighbors.append(connection)

    async def run(self, rate: int, seconds: float, *, has_buyer: bool) -> None:
        """Send changes at a fixed rate per second, whether or not the node keeps up."""
        started_s = time.monotonic()
        short_ids = []
        async with asyncio.TaskGroup() as buyers:
            for number in range(1, round(rate * seconds) + 1):
                due_s = started_s + number / rate
                await asyncio.sleep(due_s - time.monotonic())
                seller = self._rng.choice(self._sellers)
                sku = f"S{self._rng.randrange(PRODUCTS)}"
                self._quantity += 1
                self._neighbors[0].send(seller.set_stock(sku, self._quantity))
                short_ids.append(seller.head.head_id[:SHORT_ID_BYTES])
                if len(short_ids) * 1_000 >= rate * LAZY_PUSH_DELAY_MS:
                    for neighbor in self._neighbors[2:]:
                        neighbor.send(messages.HaveMessage(b"".join(short_ids)))
                    short_ids.clear()
                if has_buyer and number % round(rate * SAMPLE_INTERVAL_S) == 0:
                    buyers.create_task(self._view(f"{seller.head.stream.member_id.hex()}/{sku}", self._quantity, due_s))

    async def _view(self, listing: str, quantity: int, due_s: float) -> None:
        async with asyncio.timeout(30):
            while True:
                await asyncio.sleep(0.1)
                async with self._client.get(f"{self._url}/api/v1/listings/{listing}") as response:
                    if (await response.json())["stock"][0]["quantity_milli"] >= 1_000 * quantity:
                        break
        seen_s = time.monotonic()
        self.lags_s.append(seen_s - due_s)
        async with self._client.get(f"{self._url}/listing/{listing}") as response:
            await response.read()
        self.page_times_s.append(time.monotonic() - seen_s)


async def _measure(
    node: NodeProcess, url: str, builder: ChainBuilder, sellers: list[RemoteSeller], seconds: float
) -> list[BenchmarkResult]:
    await node.connect()
    while not (await node.call("status"))["runtime"]["is_searchable"]:
        await asyncio.sleep(0.5)
    await node.close()
    async with aiohttp.ClientSession(raise_for_status=True) as client:
        traffic = CoopTraffic(client, url, sellers)
        for keys in builder.keys[:NEIGHBORS]:
            await traffic.connect(builder, keys)
        await traffic.run(10, 3, has_buyer=True)  # loads the pages' code
        slow = await measure_usage([node], traffic.run(10, seconds / 3, has_buyer=False))
        fast = await measure_usage([node], traffic.run(100, seconds / 3, has_buyer=False))
        usage = await measure_usage([node], traffic.run(100, seconds, has_buyer=True))
        await cancel_tasks(*traffic.tasks)
    params = {"members": len(builder.keys), "changes/s": 100}
    page_ms = 1e3 * statistics.median(traffic.page_times_s)
    return [
        BenchmarkResult("large co-op, load with a buyer", 100 * usage.cpu_s, "% of a core", 40, BUDGET, params),
        BenchmarkResult("large co-op, longest lag", max(traffic.lags_s), "s", 2, BUDGET, params),
        BenchmarkResult("large co-op, CPU time per change", 10 * fast.cpu_s, "ms", 100 * slow.cpu_s, "at 10/s", params),
        BenchmarkResult(
            "  written per change", fast.written_bytes / 1e5, "kB", slow.written_bytes / 1e4, "at 10/s", params
        ),
        BenchmarkResult("  listing page, median", page_ms, "ms", None, "", params),
    ]


def benchmark_large_coop(member_count: int = 1_000, seconds: float = 30) -> Iterator[BenchmarkResult]:
    """Measure the load and the lag of a node at 100 changes a second."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        path = Path(base, "follower")
        port = find_free_port()
        builder, sellers = _create_follower(path, port, member_count)
        node = NodeProcess(path)
        try:
            yield from asyncio.run(_measure(node, f"http://127.0.0.1:{port}", builder, sellers, seconds))
        finally:
            node.kill()
