"""Tests that over-quota items are delayed, not rejected, and do not delay other members."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

import pytest
import pytest_asyncio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.p2p import quota_throttle
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.quota_throttle import IDLE_EXPIRY_MS, MAX_DELAYED_STATEMENTS, MIN_COOLDOWN_MS, QuotaThrottle
from coopnode.node.runtime.rpc_schemas import GetStatus, PeerRestrictions
from coopnode.node.server.monitoring import peer_status
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.ingest.pipeline import IngestResult, IngestStatus
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.catalog.head import SignedHead, StreamVersion
from coopnode.protocol.durations import MINUTE_MS
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.catchup import ReceivedItems
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from coopnode.protocol.p2p.messages import PingMessage, PongMessage, PushMessage, TrieRequest, WireMessage
from tests.support.members import (
    BEGIN_US,
    MINUTE_US,
    InMemoryCoop,
    MemberNode,
    corrupt_signature,
    set_initial_policy,
    sign_head,
    sign_statement,
)
from tests.support.network import (
    LiveCluster,
    LiveNode,
    SingleChunkCatalog,
    connect_peer,
    honest_responder,
    run_cluster,
    wait_until,
)
from tests.support.rpc import rpc

HEAD = ItemKind.HEAD
STATEMENT = ItemKind.STATEMENT
START_US = BEGIN_US + 60 * MINUTE_US
LOW_QUOTAS = {"quota_active_heads_per_minute": 60, "quota_active_statements_per_minute": 60}
"""One per second, with bursts of 10 heads or 60 statements."""


@dataclass(eq=False)
class FakeConnection:
    """The part of a connection that the throttle uses."""

    peer: bytes | None = None
    is_open: bool = True


@dataclass
class ThrottleHarness:
    """Runs anna's ingest pipeline and throttle without sockets and records what is relayed."""

    net: InMemoryCoop
    relayed: list[bytes] = field(default_factory=list)
    fetched: list[SignedHead] = field(default_factory=list)
    skipped: set[bytes] = field(default_factory=set)
    validated: int = 0

    def __post_init__(self) -> None:
        self.throttle = QuotaThrottle(cast(PeerHost, self))

    @property
    def context(self) -> NodeContext:
        return self.net["anna"].context

    async def ingest_items(
        self, items: Sequence[tuple[ItemKind, bytes]], source: PeerConnection | None, *, pushed: bool = True
    ) -> list[IngestResult]:
        self.validated += len(items)
        outcomes, post_commit = self.context.commit(self.context.ingest_items, items)
        self.relay_items(self.throttle.charge_authors(post_commit, source, pushed=pushed), source, pushed=pushed)
        return outcomes

    def skip_item(self, item_id: bytes) -> None:
        self.skipped.add(item_id)

    def relay_items(self, post_commit: PostCommit, source: PeerConnection | None, *, pushed: bool) -> None:
        assert pushed is (source is not None)
        self.relayed += [item.data for item in post_commit.items]
        self.fetched += [head for head in post_commit.heads if self.throttle.can_fetch(head)]

    async def receive_heads(self, *new_heads: bytes, connection: FakeConnection) -> None:
        """Deliver heads as a Put message would."""
        source = cast(PeerConnection, connection)
        batch = await self.throttle.admit(source, ReceivedItems(heads=list(new_heads)), pushed=True)
        if batch.heads:
            await self.ingest_items([(HEAD, data) for data in batch.heads], source)

    async def receive_statements(self, *data: bytes, connection: FakeConnection | None = None) -> list[IngestResult]:
        return await self.ingest_items(
            [(STATEMENT, payload) for payload in data], cast(PeerConnection, connection or FakeConnection())
        )

    async def advance(self, milliseconds: int = MIN_COOLDOWN_MS) -> None:
        """Advance the clock and release the items that are due."""
        self.net.clock.now_us += milliseconds * 1_000
        now_ms = self.net.clock.now_us // 1_000
        for author, lane in list(self.throttle._authors.items()):
            await self.throttle._release_due(author, lane, now_ms)


@pytest.fixture
def low_quotas(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give every newly created co-op low quotas."""
    set_initial_policy(monkeypatch, {"fee_bp": 0, **LOW_QUOTAS})


@pytest.fixture
def harness(net: InMemoryCoop) -> ThrottleHarness:
    net.create_coop("anna", "bert", "cora", policy={"fee_bp": 0, **LOW_QUOTAS})
    net.clock.now_us = START_US
    return ThrottleHarness(net)


def make_head(author: MemberNode, number: int, *, epoch: int = 0, **changes: Any) -> bytes:
    return sign_head(author, StreamVersion(epoch, START_US + number), **changes).signed.to_bytes()


def make_proposals(author: MemberNode, first: int, last: int) -> list[bytes]:
    return [make_proposal(author, number) for number in range(first, last)]


def make_proposal(author: MemberNode, number: int) -> bytes:
    return sign_statement(
        author,
        statements.PROPOSAL,
        revision=number,
        title=f"number {number}",
        text="",
        method="yes_no",
        options=[],
        seats=1,
        window_ms=0,
        hidden=False,
        review_ms=0,
        effect={"kind": "resolve"},
    )


# Heads


async def test_over_quota_only_latest_head_is_relayed_each_second(harness: ThrottleHarness) -> None:
    bert = harness.net["bert"]
    connection = FakeConnection()
    for number in range(10):
        await harness.receive_heads(make_head(bert, number), connection=connection)
    assert len(harness.relayed) == len(harness.fetched) == 10, "the initial burst"
    for number in range(10, 500):
        await harness.receive_heads(make_head(bert, number), connection=connection)
    assert len(harness.relayed) == 10
    assert harness.validated == 11, "waiting heads cost no signature check"
    assert len(harness.skipped) == 490, "skipped heads are not requested from other peers"
    await harness.advance()
    assert harness.relayed[10:] == [make_head(bert, 499)]
    assert [fetched.signed.to_bytes() for fetched in harness.fetched[10:]] == [make_head(bert, 499)]
    for number in range(500, 990):
        await harness.receive_heads(make_head(bert, number), connection=connection)
    assert len(harness.relayed) == 11
    await harness.advance()
    assert harness.relayed[11:] == [make_head(bert, 989)], "one per second during the flood"
    await harness.advance()
    await harness.receive_heads(make_head(bert, 1_000), connection=connection)
    assert harness.relayed[12:] == [make_head(bert, 1_000)], "throttling ends with the flood"
    assert harness.throttle.get_backlog() == []


async def test_all_heads_are_relayed_without_throttle(
    harness: ThrottleHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(harness.throttle, "filter_heads", lambda _, new_heads: list(new_heads))
    monkeypatch.setattr(harness.throttle, "charge_authors", lambda post_commit, _, pushed: post_commit)
    for number in range(500):
        await harness.receive_heads(make_head(harness.net["bert"], number), connection=FakeConnection())
    assert len(harness.relayed) == harness.validated == 500


async def test_anti_entropy_heads_are_stored_despite_quota(harness: ThrottleHarness) -> None:
    """They are validated, stored and shown immediately. Only relaying is delayed."""
    bert = harness.net["bert"]
    for number in range(30):
        [outcome] = await harness.ingest_items([(HEAD, make_head(bert, number))], None, pushed=False)
        assert outcome.status is IngestStatus.ACCEPTED
    assert len(harness.relayed) == 10
    stored = harness.context.database.read(lambda tx: tx.gossip_items.list_by_kind(HEAD, bert.member_id))
    assert [item.data for item in stored] == [make_head(bert, 29)]
    lane = harness.throttle._authors[bert.member_id]
    assert len(lane.delayed_heads) == 1, "at most one head is held per stream"
    await harness.advance()
    assert harness.relayed[10:] == [make_head(bert, 29)]


async def test_throttling_does_not_delay_other_authors(harness: ThrottleHarness) -> None:
    bert = harness.net["bert"]
    cora = harness.net["cora"]
    connection = FakeConnection()
    for number in range(200):
        await harness.receive_heads(make_head(bert, number), connection=connection)
    await harness.receive_heads(make_head(cora, 1), make_head(bert, 300), make_head(cora, 2), connection=connection)
    assert harness.relayed[10:] == [make_head(cora, 2)], "only the latest head per stream in a message is validated"


async def test_forged_heads_neither_use_quota_nor_displace_valid_head(harness: ThrottleHarness) -> None:
    bert = harness.net["bert"]
    honest_connection = FakeConnection()
    forging_connection = FakeConnection()
    for number in range(100):
        await harness.receive_heads(corrupt_signature(make_head(bert, number)), connection=forging_connection)
    assert bert.member_id not in harness.throttle._authors, "no head of this author was verified"
    for number in range(11):
        await harness.receive_heads(make_head(bert, number), connection=honest_connection)
    assert len(harness.relayed) == 10
    await harness.receive_heads(make_head(bert, 20), connection=honest_connection)
    await harness.receive_heads(corrupt_signature(make_head(bert, 10**6)), connection=forging_connection)
    await harness.advance()
    assert harness.relayed[10:] == [make_head(bert, 20)]
    assert harness.context.database.read(lambda tx: tx.meta.get_rejection_counts())["bad_signature"] == 101


async def test_conflicting_heads_are_both_validated(harness: ThrottleHarness) -> None:
    bert = harness.net["bert"]
    pair = [make_head(bert, 1, record_count=number) for number in (1, 2)]
    await harness.receive_heads(
        make_head(bert, 0), *pair, make_head(bert, 1, record_count=3), connection=FakeConnection()
    )
    assert sorted(harness.relayed) == sorted(pair)
    assert len(harness.context.database.read(lambda tx: tx.gossip_items.list_evidence())) == 1


async def test_malformed_head_reaches_ingest_and_is_counted(harness: ThrottleHarness) -> None:
    await harness.receive_heads(b"x" * 80, connection=FakeConnection())
    assert sum(harness.context.database.read(lambda tx: tx.meta.get_rejection_counts()).values()) == 1


async def test_operation_and_byte_quotas_are_enforced(
    net: InMemoryCoop, low_quotas: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    policy = {
        "quota_active_changes_per_minute": 1_000,
        "quota_active_bytes": 2**20,
        "quota_active_bytes_per_minute": 2**20,
    }
    set_initial_policy(monkeypatch, policy)
    net.create_coop("anna", "bert", "cora")
    net.clock.now_us = START_US
    harness = ThrottleHarness(net)
    ops: dict[str, Any] = {"since_rev": 1, "delta_root": bytes([1]) * 32, "delta_op_count": 600, "delta_bytes": 100}
    await harness.receive_heads(make_head(net["bert"], 1, **ops), connection=FakeConnection())
    await harness.receive_heads(make_head(net["bert"], 2, **ops), connection=FakeConnection())
    assert len(harness.relayed) == 1
    [waiting] = harness.throttle.get_backlog()
    assert (waiting.author, waiting.kind, waiting.wait_ms) == (net["bert"].member_id, "heads", 12_000)
    await harness.advance(11_999)
    assert len(harness.relayed) == 1
    await harness.advance(1)
    assert len(harness.relayed) == 2
    await harness.receive_heads(make_head(net["cora"], 1, record_bytes=2**20), connection=FakeConnection())
    await harness.receive_heads(make_head(net["cora"], 2, record_bytes=2**20), connection=FakeConnection())
    assert len(harness.relayed) == 3
    assert [entry.wait_ms for entry in harness.throttle.get_backlog()] == [60_000]


async def test_skipped_heads_are_charged_for_full_state_sync(
    harness: ThrottleHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise one operation per second could make peers refetch a million records each time."""
    bert = harness.net["bert"]
    connection = FakeConnection()
    ops: dict[str, Any] = {"since_rev": 1, "delta_root": bytes([1]) * 32, "delta_op_count": 1, "delta_bytes": 100}
    for second in range(5):
        for number in range(100):
            await harness.receive_heads(
                make_head(bert, 100 * second + number, record_bytes=2**30, **ops), connection=connection
            )
        await harness.advance()
    assert len(harness.relayed) == 12, "a burst of 10, then two 1 GiB states within the 2 GiB quota"
    [waiting] = harness.throttle.get_backlog()
    assert waiting.wait_ms > 10 * MINUTE_MS


async def test_own_heads_from_peers_are_not_throttled(harness: ThrottleHarness) -> None:
    """A restored node may be waiting for such a head."""
    anna = harness.net["anna"]
    heads = [make_head(anna, number) for number in range(30)]
    for head in heads:
        await harness.receive_heads(head, connection=FakeConnection())
    assert [branch.signed.to_bytes() for branch in anna.context.publisher.state.branches.values()] == heads[-1:]


# Oversized catalogs


async def test_oversized_catalog_head_is_relayed_but_not_fetched(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_initial_policy(monkeypatch, {"quota_active_records": 1_000})
    net.create_coop("anna", "bert")
    net.clock.now_us = START_US
    harness = ThrottleHarness(net)
    bert = net["bert"]
    large = make_head(bert, 1, record_count=1_001)
    small = make_head(bert, 2, record_count=1_000)
    await harness.receive_heads(large, connection=FakeConnection())
    assert harness.relayed == [large]
    assert harness.fetched == []
    assert list(harness.throttle.oversized_streams) == [bert.stream]
    await harness.receive_heads(small, connection=FakeConnection())
    assert [fetched.signed.to_bytes() for fetched in harness.fetched] == [small]
    assert not harness.throttle.oversized_streams


# Statements


async def test_over_quota_statements_are_stored_and_relayed_in_order(harness: ThrottleHarness) -> None:
    bert = harness.net["bert"]
    sent = make_proposals(bert, 1, 101)
    outcomes = await harness.receive_statements(*sent)
    assert {outcome.status for outcome in outcomes} == {IngestStatus.ACCEPTED}
    assert harness.relayed == sent[:60]
    [waiting] = harness.throttle.get_backlog()
    assert (waiting.kind, waiting.count, waiting.wait_ms) == ("statements", 40, 40_000)
    await harness.advance(1_000)
    assert harness.relayed == sent[:61]
    await harness.receive_statements(make_proposal(harness.net["cora"], 1))
    assert len(harness.relayed) == 62, "other authors are not delayed"
    for _ in range(39):
        await harness.advance(1_000)
    assert [payload for payload in harness.relayed if payload in sent] == sent, "none is lost"
    assert harness.throttle.get_backlog() == []


async def test_only_latest_revision_of_waiting_comment_is_relayed(harness: ThrottleHarness) -> None:
    bert = harness.net["bert"]
    cora = harness.net["cora"]
    signed_proposal = make_proposal(cora, 1)
    await harness.receive_statements(signed_proposal, *make_proposals(bert, 1, 61))
    proposal_id = statements.decode_statement(signed_proposal).statement_id
    comments = [
        sign_statement(bert, statements.COMMENT, revision=number, proposal=proposal_id, number=0, text="")
        for number in (100, 101)
    ]
    await harness.receive_statements(*comments)
    await harness.advance(5_000)
    assert harness.relayed[61:] == comments[1:]


async def test_statement_queue_is_bounded_and_all_are_stored(
    harness: ThrottleHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(quota_throttle, "MAX_DELAYED_STATEMENTS", 5)
    bert = harness.net["bert"]
    sent = make_proposals(bert, 1, 81)
    await harness.receive_statements(*sent)
    await harness.advance(MINUTE_MS)
    assert harness.relayed == [*sent[:60], *sent[-5:]]
    stored = harness.context.database.read(lambda tx: tx.gossip_items.list_by_kind(STATEMENT, bert.member_id))
    assert {item.data for item in stored} >= set(sent), "peers get the rest through anti-entropy"
    assert MAX_DELAYED_STATEMENTS > 1_000


async def test_applicants_share_one_quota(harness: ThrottleHarness) -> None:
    net = harness.net
    net.offline.update({"anna", "bert", "cora"})
    text = net.create_invitation("anna", uses=10)
    for number in range(3):
        name = f"newcomer {number}"
        net.create_member(name)
        net.offline.add(name)
        net.join(name, text, via="anna")
    stored = harness.context.database.read(lambda tx: tx.gossip_items.list_by_topic(statements.APPLICATION.encode()))
    assert len(stored) == 3
    post_commit = PostCommit(items=[])
    for item in stored:
        statement = statements.decode_statement(item.data)
        post_commit.items.append(GossipItem(STATEMENT, statement.slot, item.data, statement.member_id))
    harness.throttle.charge_authors(post_commit, None, pushed=False)
    assert list(harness.throttle._authors) == [b""]


async def test_idle_authors_are_evicted(harness: ThrottleHarness) -> None:
    await harness.receive_heads(make_head(harness.net["bert"], 1), connection=FakeConnection())
    assert len(harness.throttle._authors) == 1
    await harness.advance(IDLE_EXPIRY_MS)
    assert len(harness.throttle._authors) == 1
    await harness.advance(1)
    assert not harness.throttle._authors


# Connections


@contextmanager
def record_sleeps(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[float]]:
    """Yield a list that records the throttle's sleep durations instead of sleeping."""
    slept: list[float] = []

    async def fake_sleep(seconds: float) -> None:
        slept.append(seconds)

    with monkeypatch.context() as patch:
        patch.setattr("coopnode.node.p2p.quota_throttle.asyncio.sleep", fake_sleep)
        yield slept


async def test_flooding_connection_is_paced_not_closed(
    harness: ThrottleHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    flooder = FakeConnection()
    other = FakeConnection()
    with record_sleeps(monkeypatch) as slept:
        await harness.throttle.pace_connection(cast(PeerConnection, flooder), 5_000)
        assert slept == []
        await harness.throttle.pace_connection(cast(PeerConnection, flooder), 500)
        assert slept == [1.0], "three members allow 500 items per second"
        await harness.throttle.pace_connection(cast(PeerConnection, flooder), 10**6)
        assert slept == [1.0, 10.0], "a longer pause would make the connection look dead"
        await harness.throttle.pace_connection(cast(PeerConnection, other), 1)
        assert len(slept) == 2


async def test_requested_items_cost_less_than_pushed_ones(
    harness: ThrottleHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    connection = cast(PeerConnection, FakeConnection())
    batch = ReceivedItems(heads=[b"a"] * 1_000, statements=[b"b"] * 1_000, identities=[b"c"] * 1_000)
    with record_sleeps(monkeypatch) as slept:
        for _ in range(13):
            assert await harness.throttle.admit(connection, batch, pushed=False) is batch
        assert slept == []
        await harness.throttle.admit(connection, ReceivedItems(statements=[b"b"] * 625), pushed=True)
        assert slept == [1.0]


async def test_author_with_queued_statements_is_paced(
    harness: ThrottleHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    bert = harness.net["bert"]
    await harness.receive_statements(*make_proposals(bert, 1, 63))
    with record_sleeps(monkeypatch) as slept:
        await harness.throttle.pace_connection(cast(PeerConnection, FakeConnection(bert.member_id)))
        await harness.throttle.pace_connection(cast(PeerConnection, FakeConnection(harness.net["cora"].member_id)))
    assert slept == [2.0]


async def test_budgets_reset_on_close_and_on_roster_change(harness: ThrottleHarness) -> None:
    closed = FakeConnection()
    remaining = FakeConnection()
    await harness.throttle.pace_connection(cast(PeerConnection, closed))
    closed.is_open = False
    await harness.throttle.pace_connection(cast(PeerConnection, remaining))
    assert list(harness.throttle._connection_buckets) == [cast(PeerConnection, remaining)]
    harness.throttle.charge_authors(PostCommit(roster_changed=True), None, pushed=False)
    assert not harness.throttle._connection_buckets


# Local publishing


def test_own_over_quota_edits_are_batched_into_one_head(net: InMemoryCoop, low_quotas: None) -> None:
    net.create_coop("anna", "bert")
    net.clock.now_us = START_US
    anna = net["anna"]
    bert = net["bert"]
    net.sent.clear()
    for number in range(40):
        net.publish_listings("anna", {f"sku-{number}": "new"})
    assert len({item.data for item in net.sent if item.kind is ItemKind.HEAD}) == 10
    assert len(bert.get_titles(anna)) == 10
    status = anna.context.database.read(rpc(GetStatus), anna.context)
    assert status["publication"]["pending_records"] == 30
    assert (
        status["publication"]["reason"]
        == "your co-op's quota allows 60 publications per minute; the remaining changes will be published in 1 s"
    )
    net.clock.tick(1 / 60)
    net.run_checks("anna")
    assert len({item.data for item in net.sent if item.kind is ItemKind.HEAD}) == 11
    assert len(bert.get_titles(anna)) == 40, "one head covers them all"
    status = anna.context.database.read(rpc(GetStatus), anna.context)
    assert (status["publication"]["pending_records"], status["publication"]["reason"]) == (0, "")


def test_status_explains_edits_waiting_for_operation_quota(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"quota_active_changes_per_minute": 1_000})
    net.create_coop("anna")
    net.clock.now_us = START_US
    for batch in range(2):
        net.publish_listings("anna", {f"sku-{batch}-{number}": "new" for number in range(600)})
    status = net["anna"].context.database.read(rpc(GetStatus), net["anna"].context)
    assert status["publication"]["pending_records"] == 600
    assert (
        status["publication"]["reason"]
        == "your co-op's quota allows 1,000 changed records per minute; the remaining changes will be published in 12 s"
    )


def test_status_warns_about_own_oversized_catalog(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"quota_active_records": 1_000})
    net.create_coop("anna")
    status = net["anna"].context.database.read(rpc(GetStatus), net["anna"].context)
    assert status["warnings"] == []
    net.publish_listings("anna", {f"sku-{number}": "new" for number in range(1_001)})
    status = net["anna"].context.database.read(rpc(GetStatus), net["anna"].context)
    [note] = status["warnings"]
    assert note.startswith("Your catalog has 1,002 records")
    assert note.endswith("bytes, so other members will not replicate it.")


# Real connections


@pytest_asyncio.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[LiveCluster]:
    async with run_cluster(tmp_path) as running:
        yield running


def record_relayed_heads(live_node: LiveNode, author: bytes, monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """Return a list that records the heads of `author` that a node relays."""
    relayed: list[bytes] = []
    spread = live_node.node.gossiper.broadcaster.broadcast

    def record(post_commit: PostCommit, came_from: PeerConnection | None, *, pushed: bool) -> None:
        relayed.extend(item.data for item in post_commit.items if item.kind is HEAD and item.slot[:20] == author)
        spread(post_commit, came_from, pushed=pushed)

    monkeypatch.setattr(live_node.node.gossiper.broadcaster, "broadcast", record)
    return relayed


@pytest.mark.parametrize("throttled", [True, False])
async def test_flood_is_coalesced_to_latest_head(
    cluster: LiveCluster, low_quotas: None, monkeypatch: pytest.MonkeyPatch, throttled: bool
) -> None:
    """Without the throttle, every head is relayed."""
    anna, bert, cora = await cluster.create_coop("anna", "bert", "cora")
    author = bert.context.member_id
    await wait_until(
        lambda: len({live_node.get_frontier() for live_node in (anna, bert, cora)}) == 1, "for convergence"
    )
    await cluster.stop("bert")
    relayed = record_relayed_heads(anna, author, monkeypatch)
    if not throttled:
        monkeypatch.setattr(anna.node.throttle, "filter_heads", lambda _, new_heads: list(new_heads))
        monkeypatch.setattr(anna.node.throttle, "charge_authors", lambda post_commit, _, pushed: post_commit)
    context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
    editions = [SingleChunkCatalog(context, {b"k": encode({"title": f"edition {number}"})}) for number in range(150)]
    by_root = {edition.root: edition for edition in editions}
    begin = Environment().now_us()

    def reply(message: WireMessage) -> WireMessage | None:
        return (
            by_root[message.state_root].serve_nodes(message)
            if isinstance(message, TrieRequest)
            else honest_responder(context)(message)
        )

    async with connect_peer(context, anna, reply) as peer:
        for number, edition in enumerate(editions):
            await peer.send(PushMessage([edition.sign_head(begin + number).signed.to_bytes()], [], []))
        await peer.send(PingMessage(1))
        await wait_until(lambda: peer.get_received(PongMessage), "for the end of the flood")
        last = editions[-1].root
        await wait_until(
            lambda: cora.get_roots().get(author) == last == anna.get_roots().get(author), "for the latest head"
        )
        assert peer.closed is None, "the peer is throttled, not disconnected"
    if throttled:
        assert len(relayed) < 30
    else:
        assert len(relayed) == 150
    context.database.close()
    lock.release()


async def test_oversized_catalog_is_not_requested_and_is_reported(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_initial_policy(monkeypatch, {"quota_active_records": 1_000})
    anna, bert = await cluster.create_coop("anna", "bert")
    await wait_until(lambda: anna.get_frontier() == bert.get_frontier(), "for convergence")
    await wait_until(lambda: anna.get_roots() == bert.get_roots(), "for the catalogs")
    author = bert.context.member_id
    before = anna.get_roots()[bert.context.member_id]
    await cluster.stop("bert")
    context, lock = open_context(DataDirectory(cluster.path / "bert"), Environment(), None)
    large = SingleChunkCatalog(context, {b"%d" % number: encode({"title": "x"}) for number in range(1_001)})
    async with connect_peer(context, anna, honest_responder(context)) as peer:
        await peer.send(
            PushMessage([large.sign_head(Environment().now_us()).signed.to_bytes()], [], []), PingMessage(1)
        )
        await wait_until(
            lambda: peer.get_received(PongMessage) and anna.node.throttle.oversized_streams, "for the head"
        )
        (connection,) = anna.get_open_connections()
        await anna.node.gossiper._sync_lagging_streams(connection)
        assert not peer.get_received(TrieRequest)
        assert anna.get_roots()[author] == before, "the last good state stays"
    status = await peer_status.get_restrictions(anna.node)
    [entry] = status.throttled
    assert entry.member == author.hex()
    assert entry.text.startswith("The catalog of bert has 1,001 records and ")
    assert entry.text.endswith("It is no longer synced, and the last synced version is shown.")
    context.database.close()
    lock.release()


async def test_status_lists_throttled_and_banned_peers(cluster: LiveCluster, low_quotas: None) -> None:
    anna, bert, cora = await cluster.create_coop("anna", "bert", "cora")
    assert await peer_status.get_restrictions(anna.node) == PeerRestrictions([], [])
    initial_mark = peer_status.take_snapshot(anna.node).etag_suffix
    bert_id = bert.context.member_id
    lane = anna.node.throttle._get_author_state(bert_id, anna.context.env.monotonic_ms())
    lane.start_cooldown(anna.context.env.monotonic_ms(), 90_000)
    connection = next(
        candidate for candidate in anna.get_open_connections() if candidate.peer == cora.context.member_id
    )
    anna.node.peer_bans.ban_peer(connection, "it sent a head with a forged signature")
    status = await peer_status.get_restrictions(anna.node)
    [throttled] = status.throttled
    [banned] = status.banned
    assert (throttled.name, throttled.kind) == ("bert", "heads")
    assert "exceeded the co-op's publishing limit (60 publications per minute" in throttled.text
    assert banned.text == "The node of cora is blocked for another 60 min: it sent a head with a forged signature."
    assert banned.until_ms > anna.context.env.now_ms()
    assert peer_status.take_snapshot(anna.node).etag_suffix != initial_mark


async def test_running_node_eventually_publishes_all_throttled_edits(cluster: LiveCluster, low_quotas: None) -> None:
    anna, bert = await cluster.create_coop("anna", "bert")
    await asyncio.gather(*(anna.add_listing(f"sku-{number}", "new") for number in range(40)))
    stream = anna.context.publisher.stream

    def has_all_listings() -> bool:
        return len(bert.context.database.read(lambda tx: list(tx.catalogs.iter_records(stream, "listing")))) == 40

    await wait_until(has_all_listings, "for all listings")
    assert anna.context.database.read(lambda tx: tx.pending_edits.count()) == 0
