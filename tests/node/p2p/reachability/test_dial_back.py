"""Dial-backs between running nodes, and what a node concludes from them."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from ipaddress import IPv4Address, ip_address
from pathlib import Path
from typing import cast

import pytest

from coopnode.node.p2p import duplicate_nodes
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy, IpAddress
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.reachability import dial_back
from coopnode.node.p2p.reachability.dial_back import DialBackService
from coopnode.node.p2p.reachability.service import FIRST_RETRY_MS, RECHECK_INTERVAL_MS, UrlCheck
from coopnode.protocol.limits import MAX_DIAL_BACKS_PER_MINUTE
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.dial_back import DialBackOutcome, DialBackRequest, DialBackResponse, tally_outcomes
from coopnode.protocol.p2p.messages import ChangesRequest
from tests.support.network import (
    LiveCluster,
    LiveNode,
    connect_peer,
    honest_responder,
    run_canary,
    run_cluster,
    wait_until,
)

REACHED = DialBackOutcome.REACHED
FAILED = DialBackOutcome.FAILED
DECLINED = DialBackOutcome.DECLINED


@pytest.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[LiveCluster]:
    for name in ("TIMEOUT_S", "RESPONSE_TIMEOUT_S"):  # a busy machine must not turn into a failed dial-back
        monkeypatch.setattr(dial_back, name, 30.0)
    async with run_cluster(tmp_path) as running:
        yield running


@dataclass
class Requester:
    """The attributes of a connection that a dial-back depends on. Loopback cannot provide arbitrary addresses."""

    remote_address: IpAddress | None
    peer: bytes = b"bert"
    url: str | None = None

    async def ask(self, service: DialBackService, url: str) -> str:
        response = await service.serve_request(cast(PeerConnection, self), DialBackRequest(1, url, bytes(16)))
        return response.outcome


def make_liar(live_node: LiveNode, outcome: DialBackOutcome) -> None:
    async def lie(connection: PeerConnection, request: DialBackRequest) -> DialBackResponse:
        return DialBackResponse(request.request, outcome.value)

    live_node.node.gossiper.request_handlers[DialBackRequest] = lie


async def check_url(live_node: LiveNode, url: str, member_count: int) -> list[DialBackOutcome]:
    """Return the sorted outcomes from all other members, asking again if a duplicate connection closes meanwhile."""
    gossiper = live_node.node.gossiper
    while True:
        await wait_until(lambda: len(gossiper.get_connections()) == member_count, "for connections")
        connections = list(gossiper.get_connections().values())
        outcomes = await gossiper.dial_back.check_url(url, connections)
        if all(connection.is_open for connection in connections):
            return sorted(outcomes)


async def test_one_lying_member_does_not_decide(cluster: LiveCluster) -> None:
    anna, bert, cleo, _ = await cluster.create_coop("anna", "bert", "cleo", "dirk")
    assert anna.node.reachability.status.is_local
    assert anna.node.reachability.is_reachable
    make_liar(bert, FAILED)
    outcomes = await check_url(anna, anna.node.url, 3)
    assert outcomes == [FAILED, REACHED, REACHED]
    assert tally_outcomes(outcomes).is_reachable
    # Another node of the same co-op answers at this URL, and the liar's connection never arrives.
    make_liar(bert, REACHED)
    assert await check_url(anna, cleo.node.url, 3) == [DECLINED, FAILED, FAILED]


async def test_only_the_requesters_address_is_dialed(cluster: LiveCluster) -> None:
    (anna,) = await cluster.create_coop("anna")
    rebinding_answers = iter((["11.0.0.7"], ["127.0.0.1"]))

    async def lookup(name: str) -> list[str]:
        return next(rebinding_answers) if name == "rebinding.example" else ["127.0.0.1"]

    service = DialBackService(anna.context, lookup)
    local = Requester(ip_address("127.0.0.1"))
    remote = Requester(ip_address("11.0.0.7"))
    async with run_canary() as canary:
        url = f"http://127.0.0.1:{canary.port}"
        assert await local.ask(service, url) == "declined"  # the default policy allows only public addresses
        service.policy = AddressPolicy(frozenset({AddressKind.PUBLIC, AddressKind.LOOPBACK}))
        assert await remote.ask(service, url) == "other_address"
        assert await remote.ask(service, f"http://victim.example:{canary.port}") == "other_address"
        assert await remote.ask(service, f"http://rebinding.example:{canary.port}") == "declined"
        assert await remote.ask(service, "http://11.0.0.7:25") == "declined"
        assert await Requester(ip_address("2a00::7")).ask(service, url) == "declined"
        assert await Requester(ip_address("192.168.1.2")).ask(service, url) == "declined"  # an untrusted proxy
        assert await Requester(None).ask(service, url) == "declined"  # relayed
        assert canary.calls == 0
        assert await local.ask(service, url) == "failed"
        assert await replace(remote, url=url).ask(service, url) == "failed"  # the URL of the session itself
        assert canary.calls == 2


async def test_dial_backs_are_rate_limited_per_member(cluster: LiveCluster) -> None:
    (anna,) = await cluster.create_coop("anna")
    service = anna.node.gossiper.dial_back
    requester = Requester(ip_address("127.0.0.1"))
    async with run_canary() as canary:
        url = f"http://127.0.0.1:{canary.port}"
        outcomes = [await requester.ask(service, url) for _ in range(MAX_DIAL_BACKS_PER_MINUTE + 1)]
        assert outcomes == ["failed"] * MAX_DIAL_BACKS_PER_MINUTE + ["declined"]
        assert canary.calls == MAX_DIAL_BACKS_PER_MINUTE
        assert await replace(requester, peer=b"cleo").ask(service, url) == "failed"


async def test_wrong_public_url_stays_advertised_but_is_reported(cluster: LiveCluster) -> None:
    url = "https://wrong.example"
    anna = await cluster.start("anna", public_url=url)
    assert anna.node.reachability.is_reachable is None
    await cluster.stop("anna")
    anna, bert = await cluster.create_coop("anna", "bert")
    make_liar(bert, FAILED)  # an honest member on loopback would decline
    await wait_until(lambda: anna.node.reachability.is_reachable is False, "for the dial-back")
    status = anna.node.reachability.status
    assert status.urls == (url,)
    assert "Correct the public address" in str(status.problem)


async def test_new_router_address_has_the_public_url_checked_again(cluster: LiveCluster) -> None:
    anna, bert = await cluster.create_coop("anna", "bert")
    reachability = anna.node.reachability
    url = "https://11.0.0.6"
    check = UrlCheck(is_trusted=True)
    check.record([REACHED] * 3, frozenset({bert.context.member_id}), anna.context.env.monotonic_ms())
    anna.context.config = replace(anna.context.config, public_url=url)
    reachability._checks = {url: check}
    for _ in range(2):
        reachability.set_router_address(IPv4Address("11.0.0.6"))
    assert reachability.status.is_reachable
    reachability.set_router_address(IPv4Address("11.0.0.7"))
    assert "`coopnode https enable 11.0.0.7`" in str(reachability.status.problem)
    assert reachability._checks[url].is_due(check.asked, anna.context.env.monotonic_ms())


async def test_public_url_at_another_address_counts_as_wrong_only_if_it_does_not_lead_here(
    cluster: LiveCluster,
) -> None:
    anna, bert = await cluster.create_coop("anna", "bert")
    make_liar(bert, DialBackOutcome.OTHER_ADDRESS)  # an honest member on loopback would decline
    reachability = anna.node.reachability
    dns_record = list[str]()

    async def lookup(_: str) -> list[str]:
        return dns_record

    url = anna.node.url.replace("127.0.0.1", "cdn.example")
    anna.node.gossiper.dial_back._lookup = lookup
    anna.context.config = replace(anna.context.config, public_url=url)
    reachability._checks = {url: UrlCheck(is_trusted=True, retry_ms=0)}
    await wait_until(lambda: reachability.is_reachable is False, "for the wrong URL to be detected")
    dns_record.append("127.0.0.1")
    await wait_until(lambda: reachability.accepts_connections, "for the URL to be trusted again")
    assert reachability.is_reachable is None


async def test_session_from_a_new_address_reveals_the_dead_one(
    cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(duplicate_nodes, "PROBE_TIMEOUT_S", 0.1)
    # Of two inbound sessions, the member with the lower ID prefers the older one.
    listener, mover = sorted(await cluster.create_coop("anna", "bert"), key=lambda node: node.context.member_id)
    mover.node.channel_listener.handlers[ChannelService.GOSSIP] = lambda socket, _: socket.close()
    await mover.node.disconnect_peers()
    await wait_until(lambda: not listener.get_open_connections(), "for the real session to close")
    async with connect_peer(mover.context, listener, honest_responder(mover.context)) as old:
        await wait_until(lambda: old.get_received(ChangesRequest), "for the old session to be admitted")
        (old_connection,) = listener.get_open_connections()
        monkeypatch.setattr(old_connection, "send", lambda _: None)  # packets to the old address are lost
        async with connect_peer(mover.context, listener, honest_responder(mover.context)):
            await wait_until(lambda: not old_connection.is_open, "for the dead session to be closed")


def test_url_is_usable_only_while_verified() -> None:
    check = UrlCheck()
    one = frozenset({b"a"})
    three = frozenset({b"a", b"b", b"c"})
    assert (check.is_usable, check.is_due(frozenset(), 0), check.is_due(one, 0)) == (False, False, True)
    check.record([REACHED], one, 0)
    assert (check.is_usable, check.is_due(one, 1), check.is_due(three, 1)) == (True, False, True)
    check.record([REACHED, REACHED, FAILED], three, 0)
    assert not check.is_due(three | {b"d"}, RECHECK_INTERVAL_MS - 1)
    assert check.is_due(three, RECHECK_INTERVAL_MS)
    check.record([DECLINED] * 3, three, 0)
    assert (check.is_usable, check.due_ms) == (True, FIRST_RETRY_MS)
    check.record([FAILED, FAILED, REACHED], three, 0)
    assert (check.is_usable, check.due_ms) == (False, 2 * FIRST_RETRY_MS)
