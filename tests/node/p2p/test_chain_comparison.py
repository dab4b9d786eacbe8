"""A sole teller starts from an old disk image and forks the chain. Members notice that, trade on and repair it."""

from __future__ import annotations

import asyncio
import dataclasses
import shutil
import time
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import CallToReconvene, FollowOtherChain, JoinCoop
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal
from coopnode.node.runtime.liveness.report import get_report
from coopnode.node.runtime.recovery.rpc_schemas import DiagnoseNode
from coopnode.node.state.consensus import chain_forks
from coopnode.node.state.ingest.pipeline import IngestResult
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import blocks
from coopnode.protocol.governance.state import ACTIVE, ASSOCIATE, NEWCOMER
from coopnode.protocol.governance.statements import BALLOT, decode_statement
from tests.support.members import corrupt_signature
from tests.support.network import LiveCluster, LiveNode, run_cluster, wait_until

pytestmark = pytest.mark.on_file


@pytest_asyncio.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[LiveCluster]:
    """Anna is the only teller, and "image" is a copy of her disk."""
    async with run_cluster(tmp_path) as running:
        anna, bert = await running.copy_coop("anna", "bert", settings={"bert": {"teller": False}})
        assert anna.context.require_state().tellers == (anna.context.member_id,)
        await running.stop("anna")
        shutil.copytree(tmp_path / "anna", tmp_path / "image")
        await connect(await running.start("anna"), bert)
        yield running


async def connect(dialer: LiveNode, listener: LiveNode) -> None:
    await dialer.node.execute(JoinCoop(listener.node.url))
    await wait_until(listener.get_open_connections, "for a connection")


async def propose(member: LiveNode, title: str) -> str:
    poll_id = (await member.node.execute(CreateProposal(title=title, window_ms=3_600_000))).id
    await wait_until(lambda: bytes.fromhex(poll_id) in member.context.require_state().polls, "for the poll to open")
    return poll_id


async def boot_image(cluster: LiveCluster) -> LiveNode:
    for name in list(cluster.nodes):
        await cluster.stop(name)
    shutil.rmtree(cluster.path / "anna")
    shutil.copytree(cluster.path / "image", cluster.path / "anna")
    return await cluster.start("anna")


async def boot_image_alone(cluster: LiveCluster) -> LiveNode:
    anna = await boot_image(cluster)
    await anna.node.execute(CallToReconvene())  # or she would wait for bert
    return anna


def list_alerts(member: LiveNode) -> list[str]:
    alerts = member.context.database.read(get_alerts, member.context)
    return [alert.text for alert in alerts if "minutes" in alert.text]


def get_tip(member: LiveNode) -> bytes:
    return member.context.require_state().block_id


@pytest.mark.parametrize("later_count", [1, 2, 3])
async def test_lost_minutes_prevail_and_later_proposals_and_ballots_are_kept(
    cluster: LiveCluster, later_count: int
) -> None:
    """The forks end at an earlier, the same and a later slot than the lost chain."""
    lost = [await propose(cluster["bert"], title) for title in ("Lost", "Lost as well")]
    anna = await boot_image_alone(cluster)
    later = [await propose(anna, f"Later {number}") for number in range(later_count)]
    await anna.node.execute(CastBallot(proposal=later[0], choice="yes"))
    bert = await cluster.start("bert")
    await connect(bert, anna)
    await wait_until(lambda: list_alerts(anna) and list_alerts(bert), "for both to notice")
    assert list_alerts(anna) == ["Your minutes differ from those of bert: run `coopnode recover`."]
    assert list_alerts(bert) == ["anna has other minutes: ask them to run `coopnode recover`."]
    plan = (await get_report(anna.node)).continuation
    assert plan is not None
    assert [plan.text.translate()] == list_alerts(anna)
    await bert.add_listing("rye", "Rye bread")
    await wait_until(lambda: anna.get_roots() == bert.get_roots(), "for catalogs to converge despite the fork")
    with pytest.raises(NodeError, match="No member has minutes that should replace"):
        await bert.node.execute(FollowOtherChain())
    assert "other_minutes" in [accident.code for accident in (await anna.node.execute(DiagnoseNode())).accidents]

    await anna.node.execute(FollowOtherChain())
    poll_ids = set(map(bytes.fromhex, lost + later))
    await wait_until(lambda: set(bert.context.require_state().polls) == poll_ids, "for all polls to be open")
    await bert.node.execute(CastBallot(proposal=later[0], choice="yes"))
    await wait_until(lambda: bert.context.require_state().outcomes, "for both ballots to be counted")
    await wait_until(
        lambda: get_tip(anna) == get_tip(bert) and not list_alerts(anna) + list_alerts(bert), "for one chain"
    )


async def test_count_that_lacked_a_forgotten_ballot_is_made_again(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The repair overtakes a catch-up that has just rejected the ballot, and so must not count."""
    poll_id = await propose(cluster["anna"], "Open on Sundays?")
    await wait_until(lambda: cluster["bert"].context.require_state().polls, "for the poll to reach bert")
    await cluster.stop("anna")
    shutil.rmtree(cluster.path / "image")
    shutil.copytree(cluster.path / "anna", cluster.path / "image")
    await connect(await cluster.start("anna"), cluster["bert"])
    await cluster["bert"].node.execute(CastBallot(proposal=poll_id, choice="no"))
    await propose(cluster["bert"], "Lost")
    anna = await boot_image_alone(cluster)
    await anna.node.execute(CastBallot(proposal=poll_id, choice="yes"))
    real_time_ns = time.time_ns
    monkeypatch.setattr(time, "time_ns", lambda: real_time_ns() + 2 * 3_600 * 10**9)
    await propose(anna, "Later")
    await wait_until(lambda: anna.context.require_state().outcomes, "for the count")
    ingest_items = anna.node.ingest_items
    has_rejected = asyncio.Event()
    may_finish = asyncio.Event()

    async def ingest_slowly(*arguments: Any, **options: Any) -> list[IngestResult]:
        results = await ingest_items(*arguments, **options)
        if any(result.reason is RejectionReason.POLL_CLOSED for result in results):
            has_rejected.set()
            await may_finish.wait()
        return results

    monkeypatch.setattr(anna.node, "ingest_items", ingest_slowly)
    bert = await cluster.start("bert")
    await connect(bert, anna)
    await wait_until(lambda: list_alerts(anna) and has_rejected.is_set(), "for anna to notice, and reject the ballot")
    repair = asyncio.create_task(anna.node.execute(FollowOtherChain()))
    await wait_until(lambda: not list_alerts(anna), "for the repair")
    may_finish.set()
    await repair

    def list_voters(member: LiveNode) -> set[bytes]:
        poll = bytes.fromhex(poll_id)
        ballots = member.context.database.read(lambda tx: tx.poll_archive.list_statements(poll, BALLOT))
        return {decode_statement(ballot).member_id for ballot in ballots}

    await wait_until(lambda: len(list_voters(anna)) == len(list_voters(bert)) == 2, "for both ballots to be counted")


async def test_member_who_was_as_outdated_as_the_teller_follows_the_true_minutes_too(tmp_path: Path) -> None:
    """The limitation `-DOUTDATED` of protocol/models/sole_teller.pml, and its repair."""
    async with run_cluster(tmp_path) as cluster:
        settings = {name: {"teller": False} for name in ("bert", "carl")}
        anna, bert, _ = await cluster.create_coop("anna", "bert", "carl", settings=settings)
        for name in ("carl", "anna"):
            await cluster.stop(name)
        shutil.copytree(tmp_path / "anna", tmp_path / "image")
        await connect(await cluster.start("anna"), bert)
        lost = await propose(bert, "Lost")
        anna = await boot_image(cluster)
        carl = await cluster.start("carl")
        await connect(carl, anna)
        later = await propose(carl, "Later")

        bert = await cluster.start("bert")
        for member in (anna, carl):
            await connect(bert, member)
        for member in (anna, carl):
            await wait_until(partial(list_alerts, member), "for the member to notice")
            assert list_alerts(member)[0] == "Your minutes differ from those of bert: run `coopnode recover`."
            await member.node.execute(FollowOtherChain())
        members = (anna, bert, carl)
        poll_ids = {bytes.fromhex(lost), bytes.fromhex(later)}
        await wait_until(
            lambda: all(set(member.context.require_state().polls) == poll_ids for member in members), "for both polls"
        )
        await wait_until(lambda: not any(map(list_alerts, members)), "for the alerts to end")


async def test_only_a_valid_chain_with_a_past_date_is_a_fork(cluster: LiveCluster) -> None:
    decided = await propose(cluster["anna"], "Decided")
    await wait_until(lambda: cluster["bert"].context.require_state().polls, "for the poll to reach bert")
    for name in ("anna", "bert"):
        await cluster[name].node.execute(CastBallot(proposal=decided, choice="yes"))
    await wait_until(lambda: cluster["bert"].context.require_state().outcomes, "for the count")
    chain = cluster["bert"].context.database.read(lambda tx: tx.blocks.list_after(0, 100))
    bert_id = cluster["bert"].context.member_id
    anna = await boot_image_alone(cluster)
    await propose(anna, "Later")

    def find_fork(certificates: list[bytes], now_ms: int) -> chain_forks.ChainFork | None:
        coop = anna.context.require_coop()
        return anna.context.database.read(chain_forks.find_fork, coop, bert_id, certificates, now_ms)

    now_ms = anna.context.env.now_ms()
    fork = find_fork(chain, now_ms)
    assert fork is not None
    assert fork.replacement
    assert find_fork(chain[: -len(fork.replacement)], now_ms) is None
    assert find_fork([*chain[:-1], corrupt_signature(chain[-1])], now_ms) is None
    assert find_fork(chain, now_ms - 3_600_000) is None

    # A forger can make tellers of members who have no vote in the true minutes.
    state = anna.context.require_state()
    certificates = [*map(blocks.decode_certificate, chain)]
    for status, count in ((ACTIVE, 1), (ASSOCIATE, 0), (NEWCOMER, 0)):
        changed = state.with_members(dataclasses.replace(entry, status=status) for entry in state.members.values())
        assert min(chain_forks._rank(certificates, set(), 0, changed).signer_count, 1) == count
