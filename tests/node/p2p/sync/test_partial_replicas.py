"""Tests for scoped and light replicas on running nodes, including scope changes."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import CreateInvitation
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.sync import scheduler
from coopnode.node.p2p.sync.retention import find_lagging_heads
from coopnode.node.p2p.sync.scheduler import SyncScheduler
from coopnode.node.runtime.rpc_schemas import GetStatus, SetProfile
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.protocol.catalog import chunks
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOCK
from coopnode.protocol.encoding import deflate, encode
from coopnode.protocol.p2p.messages import (
    DeltaRequest,
    DeltaResponse,
    PushMessage,
    TrieRequest,
    TrieResponse,
    WireMessage,
)
from tests.support.network import (
    LiveCluster,
    LiveNode,
    Responder,
    connect_peer,
    honest_responder,
    run_cluster,
    wait_until,
)
from tests.support.rpc import rpc
from tests.support.web_harness import listing_record, stock_record


def get_stream(live_node: LiveNode) -> StreamId:
    return StreamId(live_node.context.member_id, 0)


def count_stored(live_node: LiveNode, author: LiveNode) -> dict[str, int]:
    """Count the records of `author` stored on a node, by collection."""

    def count(tx: Transaction) -> dict[str, int]:
        counts = {
            name: len(list(tx.catalogs.iter_records(get_stream(author), name))) for name in (LISTING, STOCK, PROFILE)
        }
        return {name: number for name, number in counts.items() if number}

    return live_node.context.database.read(count)


def get_database_size(live_node: LiveNode) -> int:
    """Return the size of the database in bytes, including its write-ahead log."""
    return sum(path.stat().st_size for path in live_node.data_dir.path.glob("node.db*"))


def is_in_sync(live_node: LiveNode) -> bool:
    return (
        not live_node.context.database.read(find_lagging_heads, live_node.context.scope)
        and not live_node.node.sync_scheduler.pending_count
    )


async def publish(live_node: LiveNode, count: int, first: int = 0) -> None:
    rows = [
        listing_record(f"A-{index:05d}", f"Article {index} of {live_node.name}")
        for index in range(first, first + count)
    ]
    rows += [
        stock_record(f"A-{index:05d}", updated_at_ms=1, quantity_milli=index) for index in range(first, first + count)
    ]

    def publish_rows(tx: Transaction) -> Any:
        tx.pending_edits.add(rows)
        live_node.context.publish(tx)

    await live_node.node.run_action(publish_rows)


async def wait_for_sync(cluster: LiveCluster) -> None:
    """Wait until all nodes have the same heads and have fetched what is in their scope."""
    await wait_until(
        lambda: len({live_node.get_frontier() for live_node in cluster.nodes.values()}) == 1, "for equal frontiers"
    )
    await wait_until(lambda: all(map(is_in_sync, cluster.nodes.values())), "for all nodes to sync")


async def create_stocked_coop(cluster: LiveCluster, **settings: dict[str, Any]) -> list[LiveNode]:
    """Create a co-op of anna (a full replica) and members with these settings. Each publishes 40 listings."""
    nodes = await cluster.create_coop("anna", *settings, settings=settings)
    for live_node in nodes:
        await publish(live_node, 40)
    await wait_for_sync(cluster)
    return nodes


async def test_scoped_node_stores_its_scope_and_light_node_no_products(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        bert_settings = {"replica": "scoped", "replica_members": ("anna",), "replica_collections": ("listing",)}
        anna, bert_node, cleo = await create_stocked_coop(cluster, bert=bert_settings, cleo={"replica": "light"})
        assert count_stored(anna, bert_node) == count_stored(anna, cleo) == {LISTING: 40, STOCK: 40, PROFILE: 1}
        assert count_stored(bert_node, anna) == {LISTING: 40, PROFILE: 1}
        assert count_stored(bert_node, cleo) == {PROFILE: 1}
        assert count_stored(cleo, anna) == count_stored(cleo, bert_node) == {PROFILE: 1}
        assert count_stored(bert_node, bert_node) == count_stored(cleo, cleo) == {LISTING: 40, STOCK: 40, PROFILE: 1}, (
            "a node always stores its own catalog in full"
        )
        # A partial replica has the same root that the author signed.
        stream_state = bert_node.get_stream_state(get_stream(anna))
        assert stream_state is not None
        assert (set(stream_state.remote_summaries), stream_state.root) == (
            {STOCK},
            anna.get_roots()[anna.context.member_id],
        )
        status = bert_node.context.database.read(rpc(GetStatus), bert_node.context)
        assert status["replication"] | {"database_bytes": 0} == {
            "mode": "scoped",
            "members": ["anna"],
            "regions": [],
            "collections": ["listing"],
            "max_records": 0,
            "errors": [],
            "complete_catalogs": 0,
            "other_members": 2,
            "records": 42,
            "signed_records": 162,
            "database_bytes": 0,
        }


async def test_partial_replica_is_updated_by_deltas(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = (
            await create_stocked_coop(cluster, bert={"replica": "scoped", "replica_collections": ("listing",)})
        )[:2]
        before = bert.get_stream_state(get_stream(anna))
        bytes_before = anna.get_open_connections()[0].bytes_out
        await anna.run_operation(rpc(AddListing), sku="A-00007", listing={"title": "Another title"}, quantity_milli=9)
        await wait_for_sync(cluster)
        after = bert.get_stream_state(get_stream(anna))
        assert before is not None
        assert after is not None
        assert (after.head, after.root) != (before.head, before.root)
        value = bert.context.database.read(lambda tx: tx.catalogs.get(get_stream(anna), LISTING, b"A-00007"))
        assert b"Another title" in (value or b"")
        assert anna.get_open_connections()[0].bytes_out - bytes_before < 3000, (
            "one record and the state body, not a whole chunk"
        )


async def test_scope_change_fetches_and_drops_records(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert, cleo = await create_stocked_coop(cluster, bert={"replica": "light"}, cleo={})
        small = get_database_size(bert)
        wider = {"replica": "scoped", "replica_members": (anna.context.member_id.hex()[:8],)}
        bert = await cluster.restart("bert", **wider)
        await wait_until(
            lambda: count_stored(bert, anna) == {LISTING: 40, STOCK: 40, PROFILE: 1}, "for the wider scope"
        )
        await wait_for_sync(cluster)
        assert count_stored(bert, cleo) == {PROFILE: 1}
        await wait_until(
            lambda: count_hits(bert, "article") == {bert.context.member_id: 40, anna.context.member_id: 40},
            "for the index",
        )
        bert = await cluster.restart("bert", replica="full")
        await wait_until(lambda: count_stored(bert, cleo) == {LISTING: 40, STOCK: 40, PROFILE: 1}, "for everything")
        await wait_for_sync(cluster)
        bert = await cluster.restart("bert", replica="scoped", replica_collections=("stock",))
        await wait_for_sync(cluster)
        assert count_stored(bert, anna) == {STOCK: 40, PROFILE: 1}
        await wait_until(lambda: count_hits(bert, "article") == {bert.context.member_id: 40}, "for the index to follow")
        bert = await cluster.restart("bert", replica="light")
        assert count_stored(bert, anna) == count_stored(bert, cleo) == {PROFILE: 1}
        await wait_for_sync(cluster)
        assert get_database_size(bert) <= 2 * small


def count_hits(live_node: LiveNode, text: str) -> dict[bytes, int]:
    """Count a node's search hits by member."""
    counts: dict[bytes, int] = {}
    for hit in live_node.node.indexer.search(text, 1000, 0).hits:
        counts[hit.member_id] = counts.get(hit.member_id, 0) + 1
    return counts


@pytest.mark.on_file
async def test_narrowing_scope_frees_disk_space(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await publish(anna, 20_000)  # the empty tables alone take 1.2 MB
        await wait_for_sync(cluster)
        large = get_database_size(bert)
        bert = await cluster.restart("bert", replica="light")
        await wait_for_sync(cluster)
        assert get_database_size(bert) < large / 3


async def test_catalog_over_record_limit_is_not_stored(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = (await create_stocked_coop(cluster, bert={"replica": "scoped", "replica_max_records": 81}))[:2]
        assert count_stored(bert, anna) == {LISTING: 40, STOCK: 40, PROFILE: 1}
        await publish(anna, 1, first=90)
        await wait_for_sync(cluster)
        assert count_stored(bert, anna) == {PROFILE: 1}, "the catalog now exceeds the limit"


@pytest.mark.parametrize(
    ("region", "in_scope"), [("DE", True), ("FR", False), ("52.5,13.4,25", True), ("48.1,11.6,25", False)]
)
async def test_region_scope_uses_member_profile(tmp_path: Path, region: str, in_scope: bool) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = (await create_stocked_coop(cluster, bert={"replica": "scoped", "replica_regions": (region,)}))[:2]
        assert count_stored(bert, anna) == {PROFILE: 1}
        profile = {"name": "Anna", "country": "DE", "place": {"lat_e7": 525_200_000, "lon_e7": 134_050_000}}
        await anna.run_operation(rpc(SetProfile), profile=profile)
        await wait_for_sync(cluster)
        assert (LISTING in count_stored(bert, anna)) is in_scope


async def test_scope_name_resolves_when_member_joins_later(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        settings = {"bert": {"replica": "scoped", "replica_members": ("Cleo",)}}
        (_, bert) = await cluster.create_coop("anna", "bert", settings=settings)
        assert bert.context.scope_resolver.problems == ["no known member has the name or ID prefix 'Cleo'"]
        text = (
            await cluster["anna"].run_operation(rpc(CreateInvitation), uses=5, endpoints=[cluster["anna"].node.url])
        )["invitation"]
        cleo = await cluster.join("cleo", text)
        await publish(cleo, 3)
        await wait_until(lambda: LISTING in count_stored(bert, cleo), "for the settings to be read again")
        assert bert.context.scope_resolver.problems == []


async def test_partial_replica_syncs_from_scoped_but_not_light_peer(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With the author offline, cleo fetches anna's listings from bert (scoped), not from dora (light)."""
    async with run_cluster(tmp_path) as cluster:
        scoped: dict[str, Any] = {"replica": "scoped", "replica_collections": ("listing",)}
        await cluster.create_coop(
            "anna", "bert", "cleo", "dora", settings={"bert": scoped, "cleo": scoped, "dora": {"replica": "light"}}
        )
        anna = cluster["anna"]
        bert = cluster["bert"]
        cleo = cluster["cleo"]
        await cluster.stop("cleo")
        await publish(anna, 40)
        await wait_for_sync(cluster)
        await cluster.stop("anna")
        cleo = await cluster.start("cleo")
        await wait_until(lambda: count_stored(cleo, anna) == {LISTING: 40, PROFILE: 1}, "for the listings from bert")
        assert {connection.replica.value for connection in cleo.get_open_connections()} == {"scoped", "light"}
        # A full node takes what a scoped peer has and does not keep asking for the rest.
        monkeypatch.setattr(scheduler, "INITIAL_BACKOFF_MS", 2)
        with patch.object(SyncScheduler, "_back_off", autospec=True, side_effect=SyncScheduler._back_off) as back_off:
            cleo = await cluster.restart("cleo", replica="full")
            await wait_until(lambda: back_off.call_count >= scheduler.MAX_ROUNDS, "for all attempts")
            await wait_until(lambda: not cleo.node.sync_scheduler.pending_count, "for the sync scheduler to give up")
        assert get_stream(anna) in [
            lag.stream for lag in cleo.context.database.read(find_lagging_heads, cleo.context.scope)
        ]
        await cluster.start("anna")
        await wait_until(
            lambda: count_stored(cleo, anna) == {LISTING: 40, STOCK: 40, PROFILE: 1}, "for the rest from its author"
        )
        assert bert.get_rejections() == {}


async def test_silent_peer_does_not_block_partial_sync(tmp_path: Path) -> None:
    """The author is asked first and never responds, so cleo is asked too."""
    async with run_cluster(tmp_path) as cluster:
        scope = {"replica": "scoped", "replica_collections": ("listing",)}
        anna, bert, cleo = await cluster.create_coop("anna", "bert", "cleo", settings={"anna": scope})
        await publish(bert, 40)
        await wait_for_sync(cluster)
        for live_node in (bert, cleo):
            await cluster.stop(live_node.name)
        opened = [open_context(live_node.data_dir, Environment(), None) for live_node in (bert, cleo)]
        (author, _), (other, _) = opened

        def silent(message: WireMessage) -> WireMessage | None:
            return None if isinstance(message, TrieRequest | DeltaRequest) else honest_responder(author)(message)

        async with connect_peer(author, anna, silent) as mute, connect_peer(other, anna, honest_responder(author)):
            await wait_until(lambda: len(anna.get_open_connections()) == 2, "for the connections")
            head = author.write(
                publish_changes, author, 1
            )  # any earlier and anna would wait 30 s on the first peer alone
            await mute.send(PushMessage([head], [], []))
            await wait_until(lambda: get_stored_head(anna, author) == head, "for the new state")
            assert mute.get_received(TrieRequest)
            assert mute.closed is None
        for context, lock in opened:
            context.database.close()
            lock.release()


async def test_progress_excludes_out_of_scope_records(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        scope = {"replica": "scoped", "replica_collections": ("listing",)}
        anna, bert = await cluster.create_coop("anna", "bert", settings={"anna": scope})
        await publish(bert, 40)
        await wait_for_sync(cluster)
        await cluster.stop("bert")
        context, lock = open_context(bert.data_dir, Environment(), None)
        head = context.write(publish_changes, context, 41)

        def silent(message: WireMessage) -> WireMessage | None:
            return None if isinstance(message, TrieRequest) else honest_responder(context)(message)

        async with connect_peer(context, anna, silent) as peer:
            await peer.send(PushMessage([head], [], []))
            await wait_until(lambda: peer.get_received(TrieRequest), "for the request")
            (waiting,) = await anna.node.sync_scheduler.get_progress()
            assert (waiting.records, waiting.missing) == (42, 1), "40 of the 82 are stock"
        context.database.close()
        lock.release()


# Byzantine peers

FORGED_RECORD = encode({"title": "evil"})


def publish_changes(tx: Transaction, context: NodeContext, number: int) -> bytes:
    """Publish `number` changed listings and return the signed head."""
    context.publisher.update_phase(tx, context.coop)
    tx.pending_edits.add([listing_record(f"A-{index:05d}", f"Changed {index}") for index in range(number)])
    context.publish(tx)
    (published,) = tx.take_post_commit().published
    return published.head.signed.to_bytes()


def tampering_responder(context: NodeContext, lie: str) -> Responder:
    """Return a responder that is honest except for the part named by `lie`."""

    def respond(message: WireMessage) -> WireMessage | None:
        response = honest_responder(context)(message)
        if lie == "ops" and isinstance(response, DeltaResponse) and response.segments:
            body = deflate(chunks.encode_delta({LISTING: {b"A-00000": FORGED_RECORD}})[LISTING])
            response = replace(response, segments=[[response.segments[-1][0], [[LISTING, body]]]])
        elif isinstance(response, TrieResponse) and lie == "state" and response.state:
            response = replace(response, state=response.state[:-1] + bytes([response.state[-1] ^ 1]))
        elif isinstance(response, TrieResponse) and lie == "chunk" and response.items:
            response = replace(response, items=[[node[0], 1, chunks.encode_chunk([])] for node in response.items])
        return response

    return respond


@pytest.mark.parametrize(
    ("lie", "number", "reason"),
    [("", 1, ""), ("ops", 1, ""), ("state", 1, "root_mismatch"), ("chunk", 1_500, "chunk_mismatch")],
)
async def test_partial_replica_rejects_data_not_signed_by_author(
    tmp_path: Path, lie: str, number: int, reason: str
) -> None:
    async with run_cluster(tmp_path) as cluster:
        scope = {"replica": "scoped", "replica_collections": ("listing",)}
        anna, bert = await cluster.create_coop("anna", "bert", settings={"anna": scope})
        await publish(bert, 40)
        await wait_for_sync(cluster)
        await cluster.stop("bert")
        context, lock = open_context(bert.data_dir, Environment(), None)
        before = anna.get_stream_state(context.publisher.stream)
        head = context.write(publish_changes, context, number)
        async with connect_peer(context, anna, tampering_responder(context, lie)) as peer:
            await peer.send(PushMessage([head], [], []))
            if reason:
                await wait_until(lambda: peer.closed is not None, "for the disconnect")
                assert peer.close_reason == reason
                assert anna.get_stream_state(context.publisher.stream) == before
            else:  # invalid deltas fall back to trie sync
                await wait_until(lambda: get_stored_head(anna, context) == head, "for the new state")
        if reason:
            async with connect_peer(context, anna, honest_responder(context)) as peer:
                await peer.send(PushMessage([head], [], []))
                await wait_until(lambda: get_stored_head(anna, context) == head, "for the new state")
        value = anna.context.database.read(lambda tx: tx.catalogs.get(context.publisher.stream, LISTING, b"A-00000"))
        assert b"Changed 0" in (value or b"")
        context.database.close()
        lock.release()


async def test_forged_deltas_are_accepted_without_root_check(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with run_cluster(tmp_path) as cluster:
        scope = {"replica": "scoped", "replica_collections": ("listing",)}
        anna, bert = await cluster.create_coop("anna", "bert", settings={"anna": scope})
        await publish(bert, 40)
        await wait_for_sync(cluster)
        await cluster.stop("bert")
        context, lock = open_context(bert.data_dir, Environment(), None)
        head = context.write(publish_changes, context, 1)
        monkeypatch.setattr(StreamState, "root", property(lambda _: catalog_head.decode_head(head).state_root))
        async with connect_peer(context, anna, tampering_responder(context, "ops")) as peer:
            await peer.send(PushMessage([head], [], []))
            await wait_until(lambda: get_stored_head(anna, context) == head, "for the new state")
        value = anna.context.database.read(lambda tx: tx.catalogs.get(context.publisher.stream, LISTING, b"A-00000"))
        assert b"Changed 0" not in (value or b""), "a forged state passes as the author's"
        context.database.close()
        lock.release()


def get_stored_head(live_node: LiveNode, context: NodeContext) -> bytes | None:
    stream_state = live_node.get_stream_state(context.publisher.stream)
    return None if stream_state is None else stream_state.head
