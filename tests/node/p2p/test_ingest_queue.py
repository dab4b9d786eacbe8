"""What another member's stock change costs a node, and what a power failure does to it."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import closing
from functools import partial
from itertools import count, pairwise
from pathlib import Path
from statistics import median
from typing import Any
from unittest.mock import AsyncMock

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.state.ingest.pipeline import IngestResult, IngestStatus
from coopnode.node.storage import Database
from coopnode.protocol.catalog.chunks import encode_delta
from coopnode.protocol.encoding import deflate
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import DeltaPushMessage, PushMessage, WireMessage
from coopnode.protocol.p2p.session import PeerSession
from tests.support.network import LiveCluster, LiveNode, run_cluster, wait_until
from tests.support.rpc import rpc

CHANGES = 30
BACKGROUND = CHANGES // 3
"""Room for what happens meanwhile in any case, such as anti-entropy."""


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[LiveCluster]:
    """Yield a co-op in which bert has anna's eggs in his index."""
    async with run_cluster(tmp_path) as nodes:
        anna, bert = await nodes.copy_coop("anna", "bert")
        await anna.add_listing("eggs", "Eggs")
        await wait_until(lambda: bert.node.indexer.search("eggs", 1, 0).total, "for the eggs")
        await converge(nodes)
        yield nodes


async def converge(cluster: LiveCluster) -> None:
    await wait_until(lambda: cluster["anna"].get_roots() == cluster["bert"].get_roots(), "for the same catalogs")


def get_connection(node: LiveNode) -> PeerConnection:
    (connection,) = node.node.get_connections().values()
    return connection


def sign_change(node: LiveNode, quantity: int) -> list[Any]:
    """Change the stock without telling any peer, and return the row of a DeltaPushMessage."""
    context = node.context
    _, post_commit = context.commit(rpc(SetStock), context, sku="eggs", quantity_milli=1_000 * quantity)
    (item,) = post_commit.own_items
    return [item.data, item.delta]


def watch_transactions(database: Database, monkeypatch: pytest.MonkeyPatch, on_end: Callable[[str], object]) -> None:
    """Report each write transaction as "empty", "synced" or "unsynced", going by the database's own setting."""
    run = database._run_transaction

    def run_and_report(*args: Any, **kwargs: Any) -> Any:
        version = database.version
        result = run(*args, **kwargs)
        (level,) = database._writer.connection.execute("PRAGMA synchronous").fetchone()
        on_end("empty" if database.version == version else {1: "unsynced", 2: "synced"}[level])
        return result

    monkeypatch.setattr(database, "_run_transaction", run_and_report)


def count_messages(monkeypatch: pytest.MonkeyPatch) -> Counter[type[WireMessage]]:
    """Return a counter of the messages that all nodes send from now on."""
    sent = Counter[type[WireMessage]]()
    write = PeerSession._write

    def count_message(session: PeerSession, message: WireMessage) -> None:
        sent[type(message)] += 1
        write(session, message)

    monkeypatch.setattr(PeerSession, "_write", count_message)
    return sent


@pytest.mark.on_file
async def test_change_takes_one_message_and_one_transaction_without_a_sync(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    transactions: list[str] = []
    watch_transactions(cluster["bert"].context.database, monkeypatch, transactions.append)
    sent = count_messages(monkeypatch)
    for quantity in range(CHANGES):
        await cluster["anna"].node.execute(SetStock(sku="eggs", quantity_milli=1_000 * (quantity % 2)))
        await converge(cluster)
    assert sent[DeltaPushMessage] == CHANGES
    assert sent.total() <= CHANGES + 2 * BACKGROUND, sent
    assert len(transactions) <= CHANGES + BACKGROUND, Counter(transactions)
    assert transactions.count("synced") <= BACKGROUND


@pytest.mark.on_file
async def test_burst_of_changes_shares_its_transactions(cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    transactions: list[str] = []
    watch_transactions(cluster["bert"].context.database, monkeypatch, transactions.append)
    for quantity in range(100):
        get_connection(cluster["anna"]).send(DeltaPushMessage([sign_change(cluster["anna"], quantity)]))
    await converge(cluster)
    assert transactions.count("unsynced") <= 33


@pytest.mark.on_file
async def test_copy_that_arrives_during_the_commit_takes_no_transaction(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    bert = cluster["bert"].node
    head, delta = sign_change(cluster["anna"], 5)
    submit = partial(bert.ingest_items, [(ItemKind.HEAD, head)], None, pushed=True, deltas={head: delta})
    copies: list[asyncio.Task[list[IngestResult]]] = []
    write = bert.write_replica

    async def write_while_copy_arrives(function: Any) -> Any:
        assert not copies, "a second transaction"
        copies.append(asyncio.create_task(submit()))
        return await write(function)

    monkeypatch.setattr(bert, "write_replica", write_while_copy_arrives)
    results = [*await submit(), *await copies[0]]
    assert [result.status for result in results] == [IngestStatus.ACCEPTED, IngestStatus.KNOWN]


@pytest.mark.on_file
async def test_change_adds_few_bytes_to_the_log_and_to_its_authors_backup(cluster: LiveCluster) -> None:
    anna = cluster["anna"]

    async def sell(quantity: int) -> list[int]:
        await anna.node.execute(SetStock(sku="eggs", quantity_milli=1_000 * quantity))
        await converge(cluster)
        await anna.node.continuous_backup.run_round()
        backup_bytes = sum(path.stat().st_size for path in anna.context.data_dir.backup_log.glob("*.log"))
        return [cluster["bert"].context.database.path.with_suffix(".db-wal").stat().st_size, backup_bytes]

    for number in range(100):
        await anna.node.execute(AddListing(sku=f"S{number}", listing={"title": "Tea"}, quantity_milli=1_000))
    await cluster["bert"].node.write(lambda tx: setattr(tx.meta, "should_truncate_log", True))
    sizes = [await sell(quantity) for quantity in range(10)]
    log_bytes, backup_bytes = (
        median(after - before for before, after in pairwise(column)) for column in zip(*sizes, strict=True)
    )
    assert 0 < log_bytes < 25_000
    assert 0 < backup_bytes < 3_000


@pytest.mark.parametrize("fault", ["no delta", "forged delta", "garbage", "missed change"])
async def test_head_without_a_fitting_delta_is_synced_as_before(cluster: LiveCluster, fault: str) -> None:
    anna = cluster["anna"]
    if fault == "missed change":
        sign_change(anna, 1)
    head, delta = sign_change(anna, 2)
    forged = deflate(encode_delta({"listing": {b"eggs": None}})["listing"])
    delta = {"forged delta": [["listing", forged]], "garbage": [["stock", b"?"]]}.get(fault, delta)
    connection = get_connection(anna)
    connection.send(PushMessage([head], [], []) if fault == "no delta" else DeltaPushMessage([[head, delta]]))
    await converge(cluster)
    assert connection.is_open


@pytest.mark.on_file
@pytest.mark.parametrize("reference", ["cursor", "search index"])
async def test_power_failure_undoes_nothing_that_is_known_outside_the_database(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, reference: str
) -> None:
    anna = cluster["anna"]
    bert = cluster["bert"]
    database = bert.context.database
    durable = tmp_path / "durable.db"

    def keep_if_synced(kind: str) -> None:
        if kind == "synced":
            with closing(sqlite3.connect(durable)) as copy:
                database._writer.connection.backup(copy)

    async def sell(quantity: int) -> None:
        await anna.node.execute(SetStock(sku="eggs", quantity_milli=1_000 * quantity))
        await converge(cluster)

    watch_transactions(database, monkeypatch, keep_if_synced)
    await bert.node.write(lambda tx: tx.meta.set("acknowledged", b"yes"))
    await sell(5)
    if reference == "cursor":
        assert await anna.node.gossiper.sync_with_peer(get_connection(anna))
    else:
        await anna.add_listing("milk", "Milk")
        await wait_until(lambda: bert.node.indexer.search("milk", 1, 0).total, "for the milk")
    known_seq = database.read(lambda tx: tx.catalogs.get_last_change_seq())
    await sell(4)
    await cluster.stop("anna")
    with database._write_lock:
        monkeypatch.undo()  # The power fails: nothing becomes durable any more.
    await cluster.stop("bert")
    shutil.copy(durable, database.path)

    bert = await cluster.start("bert")
    assert await bert.node.read(lambda tx: tx.catalogs.get_last_change_seq()) >= known_seq
    assert await bert.node.read(lambda tx: tx.meta.get("acknowledged")) == b"yes"
    anna = await cluster.start("anna")
    await bert.node.write(lambda tx: tx.peers.add_address(anna.node.url, anna.context.member_id, "invitation"))
    bert.node.dial_now()
    await converge(cluster)
    assert not bert.context.publisher.state.rollback_reporters


async def test_head_is_forwarded_only_while_two_members_are_not_connected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with run_cluster(tmp_path) as cluster:
        nodes = await cluster.copy_coop("anna", "bert", "cora")
        anna, _, cora = nodes
        await anna.add_listing("eggs", "Eggs")

        async def sell(quantity: int) -> None:
            await anna.node.execute(SetStock(sku="eggs", quantity_milli=1_000 * quantity))
            await wait_until(lambda: all(node.get_roots() == anna.get_roots() for node in nodes), "for the change")

        def list_cliques() -> list[bool]:
            return [node.node.gossiper.broadcaster.is_in_clique for node in nodes]

        await wait_until(lambda: len(cora.node.get_connections()) == 2 and all(list_cliques()), "for a clique")
        await sell(1)
        sent = count_messages(monkeypatch)
        for quantity in range(2, 7):
            await sell(quantity)
        assert sent[DeltaPushMessage] == 2 * 5

        for node in nodes:
            monkeypatch.setattr(node.node.gossiper, "sync_with_peer", AsyncMock())  # no anti-entropy
        cora.node.peer_bans.ban_peer(cora.node.get_connections()[anna.context.member_id], "a broken link")
        await wait_until(lambda: not any(list_cliques()), "for the clique to end")
        await sell(7)


@pytest.mark.parametrize("change", ["sold out", "new product"])
async def test_frequent_quantities_wait_only_until_a_search_result_changes(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch, change: str
) -> None:
    anna = cluster["anna"]
    bert = cluster["bert"]
    for node in (anna, bert):
        monkeypatch.setattr(node.node.gossiper, "sync_with_peer", AsyncMock())  # no anti-entropy
    await anna.node.execute(SetStock(sku="eggs", quantity_milli=9_000))
    await converge(cluster)
    await wait_until(lambda: len(bert.node.indexer.stock), "for the stock")
    bert.node.ingest_queue._unhurried_rate._bucket.force_consume(bert.context.env.monotonic_ms(), 10_000)
    quantities = count(10)

    def sell_and_count_waiting() -> int:  # Any vote in between takes along what has queued up.
        get_connection(anna).send(DeltaPushMessage([sign_change(anna, next(quantities))]))
        return len(bert.node.ingest_queue._batches)

    await wait_until(lambda: sell_and_count_waiting() >= 30, "for more quantities than the usual rate lets queue up")
    if change == "sold out":
        await anna.node.execute(SetStock(sku="eggs", quantity_milli=0))
    else:
        await anna.add_listing("milk", "Milk")
    await converge(cluster)
