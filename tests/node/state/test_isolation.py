"""An exception in one gossip item, block, message or download is reported, and the others proceed."""

from __future__ import annotations

import sqlite3
from pathlib import Path

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.p2p.sync import deltas
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.state import isolation, jobs
from coopnode.node.state.consensus import statement_pruning
from coopnode.node.state.consensus.engine import ConsensusEngine
from coopnode.node.state.consensus.heartbeats import HeartbeatMonitor
from coopnode.node.state.consensus.pending_blocks import ConsensusRounds
from coopnode.node.state.consensus.tally import BallotCounter
from coopnode.node.state.ingest.pipeline import IngestPipeline
from coopnode.node.storage import StorageUnavailableError, Transaction
from coopnode.protocol.governance import actions
from coopnode.protocol.p2p.items import ItemKind
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.node.state.failures import failing, get_failures
from tests.support.members import InMemoryCoop, sign_contact
from tests.support.network import run_cluster, wait_until
from tests.support.voting import advance_time, assert_chain_consistent, get_poll, open_poll, run_poll


@pytest.fixture
def net(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop("anna", "bert", "carl", "dora")
    FakeTransport(net).publish_contacts()
    return net


@pytest.mark.parametrize("sql", ["", "INSERT INTO meta VALUES ('coop_id', NULL)"], ids=["Python", "SQL"])
def test_failing_gossip_item_is_undone_alone(net: InMemoryCoop, sql: str) -> None:
    anna = net["anna"]
    items = [sign_contact(net[name], name, revision=2**60) for name in ("bert", "carl", "dora")]
    with failing(
        IngestPipeline, "_store_item", lambda _, tx, *args: items[1] in args and (not sql or tx.connection.execute(sql))
    ):
        assert [result.status.value for result in anna.ingest(ItemKind.STATEMENT, *items)] == [
            "accepted",
            "rejected",
            "accepted",
        ]
    assert get_failures(anna.context) == {("gossip", net["carl"].member_id)}
    (job,) = anna.context.database.read(lambda tx: tx.jobs.list_failing(9))
    assert [item.data for item in anna.context.commit(jobs._ingest_again, anna.context, job)[1].items] == [items[1]]


def test_full_disk_is_not_blamed_on_an_item(net: InMemoryCoop) -> None:
    error = sqlite3.OperationalError("database or disk is full")
    with failing(IngestPipeline, "_store_item", lambda *_: True, error), pytest.raises(StorageUnavailableError):
        net["anna"].ingest(ItemKind.STATEMENT, sign_contact(net["bert"], "bert", revision=2**60))


@pytest.mark.parametrize("part", ["vote", "action", "count"])
def test_consensus_decides_despite_a_failing_message_or_poll(net: InMemoryCoop, part: str) -> None:
    dora = net["dora"].member_id
    faults = {
        "vote": failing(ConsensusRounds, "_add_statement", lambda _, statement: statement.member_id == dora),
        "action": failing(actions, "apply_actions", lambda batch, *_: "Poison" in str(batch)),
        "count": failing(BallotCounter, "_load_ballot_box", lambda _, __, poll: poll.proposal.member_id == dora),
    }
    with faults[part]:
        open_poll(net, "dora", title="Poison")
        poll = run_poll(net, {"anna": "yes", "bert": "yes", "carl": "yes"})
    assert get_poll(net, poll)["is_final"]
    assert get_failures(net["anna"].context) == {("consensus", dora)}
    assert_chain_consistent(net)


def test_failing_consensus_step_is_reported_while_the_shop_publishes(net: InMemoryCoop) -> None:
    with failing(HeartbeatMonitor, "load_heartbeats", lambda *_: True):
        net.publish_listings("bert", {"rye": "Rye"})
    assert net["anna"].get_titles(net["bert"]) == {"rye": "Rye"}
    assert get_failures(net["anna"].context) == {("consensus", b"")}
    advance_time(net, 1)
    assert get_failures(net["anna"].context) == set()


def test_endless_consensus_step_is_reported_while_the_shop_publishes(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ConsensusEngine, "_step", lambda *_: True)
    net.publish_listings("bert", {"rye": "Rye"})
    assert net["anna"].get_titles(net["bert"]) == {"rye": "Rye"}
    assert get_failures(net["anna"].context) == {("consensus", b"")}


@pytest.mark.parametrize("is_offline", [False, True], ids=["finalized here", "received"])
def test_final_block_is_kept_through_a_restart_and_retried(net: InMemoryCoop, is_offline: bool) -> None:
    dora = net["dora"].member_id
    slot = net["dora"].slot
    net.offline = {"dora"} if is_offline else set()
    with failing(statement_pruning, "prune_statements", lambda *args: args[-1] == dora):
        run_poll(net, {"anna": "yes"})
        net.fetch_blocks("dora", "anna")
        net.stop("dora")
        context = net.start("dora").context
        net.offline = {"dora"}
        advance_time(net, 1)
    (job,) = context.database.read(lambda tx: tx.jobs.list_failing(9))
    assert (job.kind, net["dora"].slot) == ("block", slot)
    discard = get_job_kind(isolation.BLOCK_JOB).discard
    assert discard is not None
    with pytest.raises(NodeError, match="cannot be discarded"):
        context.write(discard, context, job)
    advance_time(net, 11)
    assert (net["dora"].slot > slot, get_failures(context)) == (True, set())
    assert_chain_consistent(net)


async def test_failing_download_is_reported_until_it_succeeds(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await wait_until(lambda: len(anna.get_roots()) == 2 and anna.get_roots() == bert.get_roots())
        with failing(deltas, "apply_deltas", lambda *_: True):
            await bert.add_listing("rye", "Rye")
            await wait_until(lambda: get_failures(anna.context) == {("sync", bert.context.member_id)})
        await bert.add_listing("oat", "Oats")
        await wait_until(lambda: anna.get_roots() == bert.get_roots())
        assert get_failures(anna.context) == set()


def test_follow_up_work_is_undone_with_its_savepoint_or_transaction(net: InMemoryCoop) -> None:
    context = net["anna"].context

    def collect(tx: Transaction, number: int, *, fails: bool) -> None:
        tx.post_commit.recovery_requests.append((b"", number))
        if fails:
            raise RuntimeError

    def collect_in_parts(tx: Transaction) -> None:
        with isolation.isolate(tx):
            collect(tx, 1, fails=False)
        with isolation.isolate(tx):
            with isolation.isolate(tx):
                collect(tx, 2, fails=False)
            collect(tx, 3, fails=True)

    with pytest.raises(RuntimeError):
        context.commit(collect, 0, fails=True)
    assert context.commit(collect_in_parts)[1].recovery_requests == [(b"", 1)]
