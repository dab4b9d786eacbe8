"""Tests for fetching archived ballots from peers: only those committed in a block are accepted."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, cast

import pytest
from yarl import URL

from coopnode.node.governance import audit
from coopnode.node.governance.rpc_schemas import GetProposal
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.query_forwarding import QueryForwarder
from coopnode.node.p2p.sync.ballots import fetch_ballots
from coopnode.node.runtime import ballot_catch_up
from coopnode.node.server.api import chain_and_joining
from coopnode.node.state.consensus.missed_counts import load_missed_counts
from coopnode.node.state.consensus.trustees import TrusteeService, load_counted_ballots
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements
from tests.support.lying_trustee import make_liar
from tests.support.members import InMemoryCoop, MemberNode, sign_statement
from tests.support.network import wait_until
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, get_coop_state, get_poll, open_poll, run_poll, sync_all

FIVE = ("anna", "bert", "cora", "dora", "emil")


class FakeBallotFetcher:
    """Stands in for a node and its forwarder, querying another in-process node."""

    def __init__(self, own: MemberNode, other: MemberNode, spoil: Callable[[list[Any]], Any]) -> None:
        self._own = own
        self._other = other
        self._tamper = spoil
        self.context = own.context

    async def iter_fetchers(self) -> AsyncIterator[Callable[[str], Awaitable[bytes | None]]]:
        yield self._fetch

    async def _fetch(self, path: str) -> bytes | None:
        url = URL(path)
        response = self._other.context.database.read(
            chain_and_joining._read_ballots,
            bytes.fromhex(url.name),
            url.query["kind"],
            bytes.fromhex(url.query["after"]),
        )
        return encode(self._tamper(response))

    async def read(self, function: Callable[..., Any], *args: Any) -> Any:
        return self._own.context.database.read(function, *args)

    async def write(self, function: Callable[..., Any], *args: Any) -> Any:
        return self._own.context.write(function, *args)


def list_ballots(net: InMemoryCoop, poll: str, name: str) -> Any:
    return net.run_operation(name, rpc(GetProposal), proposal=poll)["ballots"]


def start_catch_up(fetcher: Any, monkeypatch: pytest.MonkeyPatch) -> asyncio.Task[None]:
    monkeypatch.setattr(ballot_catch_up, "CHECK_INTERVAL_S", 0.01)
    return asyncio.create_task(ballot_catch_up.run_ballot_catch_up(fetcher, fetcher))


@pytest.mark.parametrize(
    ("spoil", "is_kept"),
    [
        (lambda answer: answer, True),
        (lambda answer: [answer[0], answer[1][1:]], False),
        (lambda answer: [answer[0], answer[1][::-1]], False),
        (lambda answer: [answer[0], [bytes(70)]], False),
        (lambda answer: "no", False),
    ],
)
def test_new_member_recounts_with_fetched_ballots(net: InMemoryCoop, spoil: Any, is_kept: bool) -> None:
    net.create_coop(*FIVE)
    net.offline = {"emil"}
    run_poll(net, {"anna": "yes", "bert": "no", "cora": "yes"})
    net.offline = set()
    sync_all(net)
    emil = net["emil"]
    report = emil.context.database.read(audit.audit_chain, emil.context.require_coop())
    ((_, poll_id, root),) = report.unverified
    fetcher: Any = FakeBallotFetcher(emil, net["anna"], spoil)
    assert asyncio.run(fetch_ballots(cast(PeerHost, fetcher), cast(QueryForwarder, fetcher), poll_id, root)) is is_kept
    report = emil.context.database.read(audit.audit_chain, emil.context.require_coop())
    assert (report.recounted, len(report.unverified), report.faults) == ((1, 0, []) if is_kept else (0, 1, []))


def test_ballots_are_fetched_in_batches(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(chain_and_joining, "MAX_ITEMS", 2)
    test_new_member_recounts_with_fetched_ballots(net, lambda response: response, True)


async def test_member_who_missed_the_count_gets_the_ballots(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    net.create_coop(*FIVE)
    net.offline = {"emil"}
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes", bert="no", cora="yes")
    advance_time(net)
    net.offline = set()
    sync_all(net)
    assert not list_ballots(net, poll, "emil")
    assert not net["anna"].context.database.read(load_missed_counts)
    answers: list[Any] = []

    def fail_once(answer: Any) -> Any:
        answers.append(answer)
        return answer if len(answers) > 1 else "no"

    catch_up = start_catch_up(FakeBallotFetcher(net["emil"], net["anna"], fail_once), monkeypatch)
    await wait_until(lambda: bool(answers))
    await asyncio.sleep(0.05)
    assert len(answers) == 1, "it asks again only after a delay"
    net.clock.tick(60)
    await wait_until(lambda: not net["emil"].context.database.read(load_missed_counts))
    catch_up.cancel()
    assert list_ballots(net, poll, "emil") == list_ballots(net, poll, "anna") != []


async def test_trustee_who_missed_the_count_fetches_the_ballots_and_decrypts(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    net.create_coop(*FIVE)
    poll = open_poll(net, secret=True)
    liar_ids = {net[name].member_id for name in FIVE[:2]}
    monkeypatch.setattr(TrusteeService, "make_message", make_liar(lambda _, own_id: own_id in liar_ids))
    net.offline = {"emil"}
    cast_ballots(net, poll, anna="yes")
    advance_time(net)
    net.offline = set()
    sync_all(net)
    assert get_poll(net, poll)["state"] == "counting"
    # A ballot left from an earlier count must not keep the archive from matching this one.
    stale = sign_statement(net["bert"], statements.BALLOT, proposal=bytes.fromhex(poll), choice=b"void")
    net["emil"].context.write(
        lambda tx: tx.poll_archive.add_statements(bytes.fromhex(poll), [statements.decode_statement(stale)])
    )

    fetcher: Any = FakeBallotFetcher(net["emil"], net["anna"], lambda answer: answer)
    catch_up = start_catch_up(fetcher, monkeypatch)
    state = get_coop_state(net).polls[bytes.fromhex(poll)]
    await wait_until(lambda: net["emil"].context.database.read(load_counted_ballots, state) is not None)
    catch_up.cancel()
    advance_time(net, 1)
    assert get_poll(net, poll)["state"] == "enacted"
