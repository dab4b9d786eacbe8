"""Tests for fetching a catalog from several peers that may fail, lie, be slow, be busy or lack it."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any, TypeVar

import pytest
import pytest_asyncio
from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.p2p.sync import deltas, trie_sync
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state.context import NodeContext, open_context
from coopnode.protocol.catalog import chunks
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.encoding import deflate, encode
from coopnode.protocol.limits import MAX_REQUESTS_IN_FLIGHT
from coopnode.protocol.p2p.messages import (
    BlocksRequest,
    BlocksResponse,
    BusyMessage,
    ChangesRequest,
    ChangesResponse,
    DeltaRequest,
    DeltaResponse,
    PushMessage,
    TrieRequest,
    TrieResponse,
    WireMessage,
)
from tests.protocol.builders import MemoryCatalog
from tests.support.network import (
    LiveCluster,
    LiveNode,
    ScriptedPeer,
    SingleChunkCatalog,
    connect_peer,
    honest_responder,
    no_changes_response,
    no_deltas_response,
    run_cluster,
    wait_until,
)
from tests.support.rpc import rpc

T = TypeVar("T")
RECORDS = 30_000


@cache
def get_large_catalog() -> MemoryCatalog:
    """Return a catalog that all tests share, with the summaries that it has computed. None may change it."""
    value = encode({"title": "one of many"})
    return MemoryCatalog({"listing": {b"%06d" % index: value for index in range(RECORDS)}})


@dataclass
class SyncScenario:
    """A running node, plus the keys of offline members for scripted peers to use."""

    anna: LiveNode
    contexts: dict[str, NodeContext]
    source_catalog: MemoryCatalog
    head: SignedHead
    peers: AsyncExitStack
    chunks_sent: Counter[str] = field(default_factory=Counter)
    """Chunks sent by each peer."""
    request_counts: Counter[str] = field(default_factory=Counter)
    max_in_flight: Counter[str] = field(default_factory=Counter)
    """Peak number of concurrent trie requests to each peer."""
    timers: list[asyncio.TimerHandle] = field(default_factory=list)

    @property
    def author(self) -> NodeContext:
        return self.contexts["bert"]

    async def add_peer(
        self, name: str, walk: Callable[[TrieRequest, int], WireMessage | None], *, after: float = 0
    ) -> ScriptedPeer:
        """Connect `name`, answering trie requests with `walk` after a delay of `after` seconds."""
        context = self.contexts[name]
        box = list[ScriptedPeer]()
        in_flight = 0

        def respond_later(message: TrieRequest, response: WireMessage | None) -> None:
            nonlocal in_flight
            in_flight -= 1
            if response is not None and not box[0].closed:
                task = asyncio.ensure_future(box[0].send(response))
                task.add_done_callback(lambda done: done.cancelled() or done.exception())

        def reply(message: WireMessage) -> WireMessage | None:
            nonlocal in_flight
            if isinstance(message, DeltaRequest):
                return DeltaResponse(message.request, self.head.signed.to_bytes(), [])
            if isinstance(message, ChangesRequest):
                return no_changes_response(message)
            if not isinstance(message, TrieRequest) or message.member_id != self.author.member_id:
                return honest_responder(context)(message)
            self.request_counts[name] += 1
            response = walk(message, self.request_counts[name])
            if isinstance(response, TrieResponse):
                self.chunks_sent[name] += sum(form for _, form, _ in response.items)
            if not after:
                return response
            in_flight += 1
            self.max_in_flight[name] = max(self.max_in_flight[name], in_flight)
            loop = asyncio.get_running_loop()
            self.timers.append(loop.call_later(after, respond_later, message, response))
            return None

        box.append(await self.peers.enter_async_context(connect_peer(context, self.anna, reply)))
        return box[0]

    def serve(self, message: TrieRequest, _: int) -> TrieResponse:
        return self.source_catalog.serve(message)

    async def announce_head(self, *peers: ScriptedPeer) -> None:
        for peer in peers:
            await peer.send(PushMessage([self.head.signed.to_bytes()], [], []))

    @property
    def is_synced(self) -> bool:
        stream_state = self.anna.get_stream_state(self.author.publisher.stream)
        return (
            stream_state is not None
            and stream_state.root == self.source_catalog.state_root
            and stream_state.head == self.head.signed.to_bytes()
        )


@pytest_asyncio.fixture
async def scenario(tmp_path: Path) -> AsyncIterator[SyncScenario]:
    async with run_cluster(tmp_path) as cluster, AsyncExitStack() as peers:
        yield await build_scenario(cluster, peers)


async def build_scenario(cluster: LiveCluster, peers: AsyncExitStack) -> SyncScenario:
    anna, *others = await cluster.copy_coop("anna", "bert", "cora", "dora")
    names = [live_node.name for live_node in others]
    for name in names:
        await cluster.stop(name)
    contexts: dict[str, NodeContext] = {}
    for name in names:
        context, lock = open_context(DataDirectory(cluster.path / name), Environment(), None)
        peers.callback(lock.release)
        peers.callback(context.database.close)
        contexts[name] = context
    source_catalog = get_large_catalog()
    signer = _as_signer(contexts["bert"])
    coop_id = anna.context.require_coop().coop_id
    built = SyncScenario(
        anna,
        contexts,
        source_catalog,
        source_catalog.sign_head(signer, time.time_ns() // 1_000, coop_id=coop_id),
        peers,
    )

    def stop_timers() -> None:
        for timer in built.timers:
            timer.cancel()

    peers.callback(stop_timers)
    return built


# Multiple peers


async def test_catalog_is_fetched_from_several_peers_in_parallel(scenario: SyncScenario) -> None:
    peers = [await scenario.add_peer(name, scenario.serve, after=0.02) for name in ("bert", "cora", "dora")]
    await scenario.announce_head(*peers)
    await wait_until(lambda: scenario.is_synced, "for the catalog")
    assert min(scenario.chunks_sent[name] for name in ("bert", "cora", "dora")) >= 1, scenario.chunks_sent
    assert max(scenario.max_in_flight.values()) <= MAX_REQUESTS_IN_FLIGHT
    assert all(peer.closed is None for peer in peers)


async def test_sync_completes_despite_failing_lying_and_slow_peers(scenario: SyncScenario) -> None:
    def lie(message: TrieRequest, _: int) -> TrieResponse:
        response = scenario.serve(message, 0)
        if response.items and response.items[0][1] == 1:
            response = replace(response, items=[*response.items[:-1], [response.items[-1][0], 1, b"no chunk"]])
        return response

    dying: list[ScriptedPeer] = []

    def disconnect_midway(message: TrieRequest, number: int) -> TrieResponse | None:
        if number > 4:
            task = asyncio.ensure_future(dying[0]._socket.close())
            task.add_done_callback(lambda done: done.exception())
            return None
        return scenario.serve(message, 0)

    dying.append(await scenario.add_peer("bert", disconnect_midway, after=0.01))
    wrong = await scenario.add_peer("cora", lie, after=0.01)
    slow = await scenario.add_peer("dora", scenario.serve, after=0.1)
    await scenario.announce_head(dying[0], wrong, slow)
    await wait_until(lambda: scenario.is_synced, "for the catalog")
    assert wrong.close_reason in ("chunk_mismatch", "malformed")
    assert slow.closed is None
    assert scenario.chunks_sent["dora"] >= 1


async def test_peers_without_the_state_are_not_asked_repeatedly(scenario: SyncScenario) -> None:
    """One peer has nothing and one has an older state. Neither is penalized, and the third serves everything."""
    old = MemoryCatalog({"listing": {b"k": b"\x80"}})
    older = old.sign_head(
        _as_signer(scenario.author), scenario.head.version.rev - 1, coop_id=_get_coop_id(scenario)
    ).signed.to_bytes()
    empty = await scenario.add_peer("bert", lambda message, _: TrieResponse(message.request, None, b"", []))
    behind = await scenario.add_peer("cora", lambda message, _: TrieResponse(message.request, older, b"", []))
    holder = await scenario.add_peer("dora", scenario.serve)
    await scenario.announce_head(empty, behind, holder)
    await wait_until(lambda: scenario.is_synced, "for the catalog")
    assert empty.closed is behind.closed is None
    assert scenario.request_counts["bert"] <= MAX_REQUESTS_IN_FLIGHT
    assert scenario.request_counts["cora"] <= MAX_REQUESTS_IN_FLIGHT


async def test_silent_peers_do_not_block_others(scenario: SyncScenario, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise each would block the sync until its 30-second timeout."""
    monkeypatch.setattr(trie_sync, "MAX_PARALLEL_PEERS", 1)
    holder = await scenario.add_peer("dora", scenario.serve)
    silent = [await scenario.add_peer(name, lambda message, _: None) for name in ("bert", "cora")]
    await scenario.announce_head(*silent)
    await wait_until(lambda: scenario.is_synced, "for the catalog")
    assert scenario.request_counts["bert"] == 1
    assert holder.closed is None


async def test_interrupted_sync_resumes_from_next_peer(scenario: SyncScenario) -> None:
    first = await scenario.add_peer("bert", lambda message, number: scenario.serve(message, 0) if number < 6 else None)
    await scenario.announce_head(first)
    await wait_until(lambda: scenario.request_counts["bert"] >= 6, "for part of the catalog")
    await first._socket.close()
    first_chunks = scenario.chunks_sent["bert"]
    assert first_chunks >= 1
    second = await scenario.add_peer("cora", scenario.serve)
    await scenario.announce_head(second)
    await wait_until(lambda: scenario.is_synced, "for the catalog")
    chunks = 256
    assert scenario.chunks_sent["cora"] < chunks, "stored chunks must not be fetched again"


# Busy peers


async def test_permanently_busy_peer_does_not_block_sync(scenario: SyncScenario) -> None:
    busy_peer = await scenario.add_peer("bert", lambda message, _: BusyMessage(message.request, 60_000))
    await scenario.announce_head(busy_peer)
    await wait_until(lambda: scenario.request_counts["bert"] == 1, "for the first request")
    other = await scenario.add_peer("cora", scenario.serve)
    await scenario.announce_head(other)
    await wait_until(lambda: scenario.is_synced, "for the catalog")
    assert scenario.request_counts["bert"] == 1, "the retry delay must be respected"
    assert busy_peer.closed is None


async def test_busy_peer_is_retried_after_its_delay(scenario: SyncScenario) -> None:
    def busy(message: TrieRequest, number: int) -> WireMessage:
        return BusyMessage(message.request, 30) if number in (1, 3, 4) else scenario.serve(message, 0)

    peer = await scenario.add_peer("bert", busy)
    await scenario.announce_head(peer)
    await wait_until(lambda: scenario.is_synced, "for the catalog")


async def test_stream_waiting_for_busy_peer_releases_its_slot(
    scenario: SyncScenario, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scenario.anna.node.sync_scheduler, "_semaphore", asyncio.Semaphore(1))
    busy = await scenario.add_peer("bert", lambda message, _: BusyMessage(message.request, 60_000))
    await scenario.announce_head(busy)
    await wait_until(lambda: scenario.request_counts["bert"] == 1, "for the request")
    context = scenario.contexts["cora"]
    peer_catalog = SingleChunkCatalog(context, {b"k": encode({"title": "of cora"})})
    cora_head = peer_catalog.sign_head(time.time_ns() // 1_000)

    def reply(message: WireMessage) -> WireMessage | None:
        # The node may ask this peer for bert's catalog as well, and would drop it for a wrong answer.
        if not isinstance(message, (DeltaRequest, TrieRequest)) or message.member_id != context.member_id:
            return honest_responder(context)(message)
        if isinstance(message, DeltaRequest):
            return no_deltas_response(message, cora_head)
        return peer_catalog.serve_nodes(message)

    cora = await scenario.peers.enter_async_context(connect_peer(context, scenario.anna, reply))
    await cora.send(PushMessage([cora_head.signed.to_bytes()], [], []))
    await wait_until(lambda: scenario.anna.get_roots()[context.member_id] == peer_catalog.root, "for the other stream")


@pytest.mark.parametrize("turn_ms", [50, 10**9])
async def test_stalled_sync_yields_its_slot(
    scenario: SyncScenario, monkeypatch: pytest.MonkeyPatch, turn_ms: int
) -> None:
    monkeypatch.setattr(scenario.anna.node.sync_scheduler, "_semaphore", asyncio.Semaphore(1))
    monkeypatch.setattr(trie_sync, "TIME_SLICE_MS", turn_ms)
    monkeypatch.setattr(trie_sync, "POLL_INTERVAL_S", 0.02)
    silent = await scenario.add_peer("bert", lambda message, _: None)
    await scenario.announce_head(silent)
    await wait_until(lambda: scenario.request_counts["bert"] == 1, "for the request")
    context = scenario.contexts["cora"]
    peer_catalog = SingleChunkCatalog(context, {b"k": encode({"title": "of cora"})})
    cora_head = peer_catalog.sign_head(time.time_ns() // 1_000)

    def reply(message: WireMessage) -> WireMessage | None:
        # The node may ask this peer for bert's catalog as well, and would drop it for a wrong answer.
        if not isinstance(message, (DeltaRequest, TrieRequest)) or message.member_id != context.member_id:
            return honest_responder(context)(message)
        if isinstance(message, DeltaRequest):
            return no_deltas_response(message, cora_head)
        return peer_catalog.serve_nodes(message)

    cora = await scenario.peers.enter_async_context(connect_peer(context, scenario.anna, reply))
    await cora.send(PushMessage([cora_head.signed.to_bytes()], [], []))
    if turn_ms == 10**9:  # Control: without time slices the silent peer holds the slot indefinitely.
        await wait_until(lambda: scenario.anna.node.sync_scheduler._queued == 1, "for the queue")
        assert scenario.anna.get_roots()[context.member_id] != peer_catalog.root
        await silent._socket.close()
    await wait_until(lambda: scenario.anna.get_roots()[context.member_id] == peer_catalog.root, "for the other stream")


async def test_catch_up_retries_busy_peer(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.copy_coop("anna", "bert")
        await wait_until(lambda: len(anna.get_roots()) == len(bert.get_roots()) == 2, "for profiles")
        await cluster.stop("bert")
        await cluster.stop("anna")
        context, lock = open_context(DataDirectory(tmp_path / "bert"), Environment(), None)
        anna = await cluster.start("anna")
        requests: list[ChangesRequest] = []

        def reply(message: WireMessage) -> WireMessage | None:
            if not isinstance(message, ChangesRequest):
                return honest_responder(context)(message)
            requests.append(message)
            return BusyMessage(message.request, 20) if len(requests) < 3 else no_changes_response(message)

        async with connect_peer(context, anna, reply):
            await wait_until(lambda: anna.context.publisher.is_confirmed, "for the third response")
            assert len(requests) == 3
        context.database.close()
        lock.release()


# Serving under load


class SlotHolder:
    """A fake connection that occupies a limiter slot."""

    is_full = False

    async def drain(self) -> None:
        return


@pytest.mark.parametrize("bounded", [True, False])
async def test_overload_returns_busy_but_block_requests_are_served(scenario: SyncScenario, bounded: bool) -> None:
    limiter: Any = scenario.anna.node.gossiper.request_limiter
    limiter._max_queued = 2 if bounded else 10**6
    names = ("bert", "cora", "dora")
    peers = [
        await scenario.peers.enter_async_context(connect_peer(scenario.contexts[name], scenario.anna, _ignore))
        for name in names
    ]
    await wait_until(lambda: len(scenario.anna.node.gossiper.get_connections()) == 3, "for the connections")
    await wait_until(lambda: limiter.queued_count == 0 and limiter._active == 0, "until idle")
    async with limiter.acquire(SlotHolder()), limiter.acquire(SlotHolder()):
        for peer in peers:
            await peer.send_requests(*[ChangesRequest(0, bytes(8), 0, bytes(32))] * 3, BlocksRequest(0, 0))
        # Block requests bypass the limiter, so membership can always be verified.
        await wait_until(
            lambda: all(len(filter_received(peer, BlocksResponse)) == 1 for peer in peers), "for the blocks"
        )
        if bounded:
            await wait_until(
                lambda: sum(len(filter_received(peer, BusyMessage)) for peer in peers) == 7, "for the Busy responses"
            )
            retry = [entry.retry_ms for peer in peers for entry in filter_received(peer, BusyMessage)]
            assert all(100 <= entry <= 60_000 for entry in retry)
            assert len(set(retry)) > 1, "retry delays should be jittered"
        else:
            await wait_until(lambda: limiter.queued_count == 9, "for nine queued requests")
            assert not any(filter_received(peer, BusyMessage) for peer in peers)
    answered = 2 if bounded else 9
    await wait_until(
        lambda: sum(len(filter_received(peer, ChangesResponse)) for peer in peers) == answered, "for the queue to drain"
    )


def _ignore(message: WireMessage) -> None:
    return None


def filter_received(peer: ScriptedPeer, kind: type[T]) -> list[T]:
    return [message for message in peer.all_received if isinstance(message, kind)]


# Peer selection


@pytest.mark.parametrize("mesh", [12, 3])
async def test_author_is_asked_last_in_large_coop(
    scenario: SyncScenario, monkeypatch: pytest.MonkeyPatch, mesh: int
) -> None:
    """Otherwise every member would query the author at once for each new head."""
    monkeypatch.setattr("coopnode.protocol.p2p.overlay.FULL_MESH_MEMBERS", mesh)
    for name in ("bert", "cora", "dora"):
        await scenario.add_peer(name, scenario.serve)
    node = scenario.anna.node
    await wait_until(lambda: len(node.gossiper.get_connections()) == 3, "for the connections")
    by_name = {name: node.gossiper.get_connections()[context.member_id] for name, context in scenario.contexts.items()}
    for offering in (["dora"], ["dora", "bert"]):
        order = node.rank_sync_peers(scenario.author.member_id, [by_name[name] for name in offering])
        expected = ["bert", "dora", "cora"] if mesh == 12 else ["dora", "cora", "bert"]
        assert order == [by_name[name] for name in expected]
    by_name["dora"].session.is_unresponsive = True
    assert node.rank_sync_peers(scenario.author.member_id, [by_name["dora"]])[-1] is by_name["dora"], (
        "a silent peer is asked last"
    )


async def test_full_replicas_are_preferred_over_scoped_and_light(scenario: SyncScenario) -> None:
    for name in ("bert", "cora", "dora"):
        await scenario.add_peer(name, scenario.serve)
    node = scenario.anna.node
    await wait_until(lambda: len(node.gossiper.get_connections()) == 3, "for the connections")
    bert, cora, dora = (
        node.gossiper.get_connections()[scenario.contexts[name].member_id] for name in ("bert", "cora", "dora")
    )
    bert.replica = ReplicaMode.LIGHT
    cora.replica = ReplicaMode.SCOPED
    assert node.rank_sync_peers(bert.peer or b"", [cora]) == [bert, dora, cora]
    assert node.rank_sync_peers(cora.peer or b"", [bert]) == [cora, dora]


async def test_author_is_not_asked_while_others_have_the_state(
    scenario: SyncScenario, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.protocol.p2p.overlay.FULL_MESH_MEMBERS", 3)
    monkeypatch.setattr(trie_sync, "MAX_PARALLEL_PEERS", 2)
    peers = [await scenario.add_peer(name, scenario.serve) for name in ("bert", "cora", "dora")]
    await scenario.announce_head(*peers[1:])
    await wait_until(lambda: scenario.is_synced, "for the catalog")
    assert scenario.request_counts["bert"] == 0


# Oversized and inconsistent data


async def test_head_with_wrong_record_count_is_reported_as_author_fault(scenario: SyncScenario) -> None:
    rev = time.time_ns() // 1_000
    scenario.head = scenario.source_catalog.sign_head(
        _as_signer(scenario.author), rev, coop_id=_get_coop_id(scenario), record_count=RECORDS + 1
    )
    peer = await scenario.add_peer("bert", scenario.serve)
    await scenario.announce_head(peer)
    await wait_until(lambda: scenario.is_synced, "for the catalog, which is stored anyway")
    status = await scenario.anna.node.read(rpc(GetStatus), scenario.anna.context)
    (fault,) = status["faults"]
    assert fault["member"] == scenario.author.member_id.hex()
    assert f"declares {RECORDS + 1} records" in fault["reason"]
    assert peer.closed is None


def make_compressible_deltas(collection: str, count: int) -> list[object]:
    """Return deltas that are far larger decompressed than on the wire."""
    changes: dict[bytes, bytes | None] = {
        b"%s %d" % (collection.encode(), index): bytes(16_000) for index in range(count)
    }
    return [collection, deflate(chunks.encode_delta({collection: changes})[collection])]


@pytest.mark.parametrize("how", ["many segments", "one segment"])
async def test_delta_decompression_is_bounded(
    scenario: SyncScenario, how: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A few kilobytes could expand to gigabytes. Many segments may be honest, so they fall back to trie sync."""
    unpacked: list[int] = []
    inflated = deltas.inflate_segment

    def record_size(*arguments: Any) -> dict[str, bytes]:
        bodies = inflated(*arguments)
        unpacked.append(sum(map(len, bodies.values())))
        return bodies

    monkeypatch.setattr(deltas, "inflate_segment", record_size)
    first = SingleChunkCatalog(scenario.author, {b"k": encode({"title": "first"})})
    rev = time.time_ns() // 1_000
    old = first.sign_head(rev)
    if how == "one segment":
        segments = [[rev + 1, [make_compressible_deltas("listing", 60), make_compressible_deltas("stock", 60)]]]
    else:
        segments = [[rev + index, [make_compressible_deltas("listing", 60)]] for index in range(1, 41)]
    scenario.head = scenario.source_catalog.sign_head(
        _as_signer(scenario.author), rev + 40, coop_id=_get_coop_id(scenario)
    )

    def reply(message: WireMessage) -> WireMessage | None:
        if isinstance(message, DeltaRequest):
            if message.from_rev == rev:
                return DeltaResponse(message.request, scenario.head.signed.to_bytes(), segments)
            return no_deltas_response(message, old)
        if isinstance(message, TrieRequest):
            return (
                first.serve_nodes(message)
                if message.state_root == first.root
                else scenario.source_catalog.serve(message)
            )
        return honest_responder(scenario.author)(message)

    bert = await scenario.peers.enter_async_context(connect_peer(scenario.author, scenario.anna, reply))
    await bert.send(PushMessage([old.signed.to_bytes()], [], []))
    await wait_until(lambda: scenario.anna.get_roots()[scenario.author.member_id] == first.root, "for the first state")
    await scenario.announce_head(bert)
    if how == "one segment":
        await wait_until(lambda: bert.closed is not None, "for the disconnect")
        assert bert.close_reason == "too_large"
        assert unpacked == [], "decompression stopped at the limit"
    else:
        await wait_until(lambda: scenario.is_synced, "for the trie sync")
        assert bert.closed is None


def _as_signer(context: NodeContext) -> Any:
    return SimpleNamespace(member_id=context.member_id, seed=context.keys.signing_seed)


def _get_coop_id(scene: SyncScenario) -> bytes:
    return scene.anna.context.require_coop().coop_id
