"""Nodes without a public address: how they choose and replace circuit relays, and which circuits they open."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec import structs

from coopnode.common import environment
from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import CreateInvitation
from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal, GetProposal, SuspendEffect
from coopnode.node.p2p import connection as p2p_connection
from coopnode.node.p2p import dialer, join
from coopnode.node.p2p.address_policy import AddressKind
from coopnode.node.p2p.circuits import client, server
from coopnode.node.p2p.messaging.addresses_and_relays import get_member_addresses
from coopnode.node.p2p.messaging.delivery import MessageDeliveryService
from coopnode.node.p2p.query_forwarding import load_invitation_urls
from coopnode.node.runtime import node_runtime
from coopnode.node.state.wakeups import NodeChange
from coopnode.protocol.catalog.quota import TokenBucket
from coopnode.protocol.governance.blocks import compute_coop_id
from coopnode.protocol.governance.invitation import format_invitation, parse_invitation
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.p2p import overlay
from coopnode.protocol.p2p.circuits import (
    CallerMessage,
    ReleaseMessage,
    ReservationMessage,
    ReservationStatus,
    build_circuit_url,
    is_circuit_url,
)
from tests.support.network import TIMEOUT_S, LiveNode, run_canary, run_cluster, wait_until
from tests.support.rpc import rpc

HIDDEN: dict[str, Any] = {"host": "0.0.0.0"}
"""Settings with which a node advertises no address."""


@pytest.fixture(autouse=True)
def fast_timers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server, "CHECK_INTERVAL_S", 0.1)
    monkeypatch.setattr(node_runtime, "TICK_INTERVAL_S", 0.2)
    monkeypatch.setattr(dialer, "POLL_INTERVAL_S", 0.1)
    monkeypatch.setattr(client, "POLL_INTERVAL_S", 0.1)


async def invite(inviter: LiveNode, *urls: str) -> str:
    """Return an invitation with only *urls*. Name every relay: hidden nodes dial no other loopback URL."""
    created = await inviter.node.execute(CreateInvitation(uses=9, endpoints=list(urls)))
    return format_invitation(structs.replace(parse_invitation(created.invitation), endpoints=urls))


def get_relays(node: LiveNode) -> set[bytes]:
    return set(node.node.relay_client.status.relays)


def get_circuit_urls(node: LiveNode) -> list[str]:
    """Return the URLs of the gossip circuits that a node has dialed."""
    urls = [connection.url for connection in node.get_open_connections() if connection.admitted.is_set()]
    return [url for url in urls if url is not None and is_circuit_url(url)]


@dataclass
class StallingProxy:
    """A TCP proxy that can stop forwarding while it keeps its connections open."""

    url: str = ""
    target_port: int = 0
    is_stalled: bool = False
    tasks: set[asyncio.Task[Any] | None] = field(default_factory=set)

    async def handle(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.tasks.add(asyncio.current_task())
        try:
            upstream_reader, upstream_writer = await asyncio.open_connection("127.0.0.1", self.target_port)
            await asyncio.gather(self._copy(reader, upstream_writer), self._copy(upstream_reader, writer))
        except ConnectionError:
            pass
        finally:
            writer.close()

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while data := await reader.read(65_536):
                if not self.is_stalled:
                    writer.write(data)
        writer.close()


@asynccontextmanager
async def run_proxy() -> AsyncIterator[StallingProxy]:
    """Run a proxy. The nodes on both sides must stop before it does."""
    proxy = StallingProxy()
    async with await asyncio.start_server(proxy.handle, "127.0.0.1", 0) as listener:
        proxy.url = f"http://127.0.0.1:{listener.sockets[0].getsockname()[1]}"
        yield proxy
    await asyncio.gather(*filter(None, proxy.tasks))


async def test_stalled_and_stopped_relays_are_replaced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(p2p_connection, "CIRCUIT_SESSION_TIMEOUT_MS", 3_000)
    async with run_proxy() as proxy, run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna", settings={"anna": {"public_url": proxy.url}})
        proxy.target_port = anna.runner.addresses[0][1]
        bert = await cluster.join("bert", await invite(anna, proxy.url), circuit_relay=False)
        invitation = await invite(anna, proxy.url, bert.node.url)
        hidden = dora, emil = [await cluster.join(name, invitation, **HIDDEN) for name in ("dora", "emil")]

        def is_circuit_open(relay_url: str) -> bool:
            return any(url.startswith(f"{relay_url}/") for node in hidden for url in get_circuit_urls(node))

        await wait_until(lambda: is_circuit_open(proxy.url), "for a circuit through anna")
        refusal = ((bert.context.member_id, ReservationStatus.DISABLED),)
        await wait_until(lambda: dora.node.relay_client.status.refusals == refusal, "for bert to decline")
        bert.context.config = replace(bert.context.config, circuit_relay=True)
        await wait_until(lambda: all(len(get_relays(node)) == 2 for node in hidden), "for two relays each")

        proxy.is_stalled = True
        await wait_until(lambda: is_circuit_open(bert.node.url), "for a circuit through bert")
        await wait_until(lambda: get_relays(emil) == {bert.context.member_id}, "for anna to be given up")
        await wait_until(
            lambda: (
                [row.url for row in dora.context.database.read(get_member_addresses, emil.context.member_id)]
                == list(emil.node.relay_client.status.urls)
            ),
            "for the new contact statement",
        )

        addresses = dora.context.database.read(get_member_addresses, emil.context.member_id)
        response = await dora.node.peer_client.request_member(
            emil.context.member_id, addresses, "/coop/v1/genesis", max_bytes=2**20, timeout_s=TIMEOUT_S
        )
        assert compute_coop_id(response.body) == dora.context.require_coop().coop_id

        proxy.is_stalled = False
        await cluster.stop("bert")
        await wait_until(lambda: all(get_relays(node) == {anna.context.member_id} for node in hidden), "for anna")
        await wait_until(lambda: is_circuit_open(proxy.url), "for a circuit through anna again")
        assert not any(node.node.peer_bans.get_active_bans() for node in cluster.nodes.values())


async def test_relays_stay_connected_without_a_full_mesh_and_circuits_only_fill_gaps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The overlay is scaled down until it wants a single connection, so only the relay client asks for a second."""
    for name, value in (("FULL_MESH_MEMBERS", 1), ("MIN_OUTBOUND_CONNECTIONS", 0), ("MIN_CONNECTIONS", 1)):
        monkeypatch.setattr(overlay, name, value)
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        invitation = await invite(anna, anna.node.url, bert.node.url)
        for name in ("dora", "emil"):
            node = await cluster.join(name, invitation, **HIDDEN)
            # An invitation's URLs are dialed unconditionally until it is known who answers there.
            await wait_until(partial(knows_all_addresses, node), "for the handshakes to be saved")
        hidden = dora, emil = [await cluster.restart(name) for name in ("dora", "emil")]
        await wait_until(lambda: all(len(get_relays(node)) == 2 for node in hidden), "for two relays each")
        await wait_until(
            lambda: len(dora.context.database.read(get_member_addresses, emil.context.member_id)) == 2,
            "for emil's circuit URLs",
        )
        assert dora.node._dialer is not None
        dora.node._dialer.dial_missing_peers()
        assert not any(map(is_circuit_url, dora.node._dialer._dialing))
        assert not any(neighbor.is_outbound for neighbor in dora.node.gossiper.get_neighbors().values())
        monkeypatch.setattr(overlay, "MIN_CONNECTIONS", 3)
        await wait_until(lambda: emil.context.member_id in dora.node.get_connections(), "for a circuit")


async def test_connection_to_an_invitations_address_counts_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(overlay, "MIN_CONNECTIONS", 2)
    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        invitation = await invite(anna, anna.node.url)
        dora = await cluster.join("dora", invitation, **HIDDEN)
        emil = await cluster.join("emil", invitation, **HIDDEN)
        await wait_until(lambda: emil.context.member_id in dora.node.get_connections(), "for a circuit")


def knows_all_addresses(node: LiveNode) -> bool:
    return all(row.member_id for row in node.context.database.read(lambda tx: tx.peers.list_addresses()))


async def test_relay_whose_callers_cannot_be_picked_up_is_dropped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert", settings={"bert": HIDDEN})
        await wait_until(lambda: get_relays(bert), "for a reservation")
        connection = anna.node.get_connections()[bert.context.member_id]
        released = asyncio.Event()
        monkeypatch.setitem(anna.node.gossiper.message_handlers, ReleaseMessage, lambda *_: released.set())
        for _ in range(client.MAX_PICKUP_FAILURES):
            connection.send(CallerMessage(bytes(16)))
        await wait_until(released.is_set, "for bert to give up the reservation")
        await wait_until(lambda: get_relays(bert), "for another attempt after the backoff")


async def test_relay_cannot_put_an_internal_address_into_invitations(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert", settings={"bert": HIDDEN})
        relay_client = bert.node.relay_client
        url = anna.node.url
        await wait_until(lambda: get_relays(bert), "for a reservation")
        assert relay_client.get_invitation_urls() == [build_circuit_url(url, bert.context.member_id), url]

        # bert knows no address at which anna has answered, as if she had dialed him.
        advertised = ["http://169.254.169.254", "http://localhost:8420", "http://192.168.0.1", "http://11.0.0.1"]
        anna.node.reachability._announce = AsyncMock()  # otherwise her real address may replace these
        await anna.node.delivery_loop.announce(advertised)
        relay_id = anna.context.member_id
        link = client.RelayLink(0)

        def count_addresses() -> int:
            return len(bert.context.database.read(client._load_relay_addresses, relay_id, None))

        await wait_until(lambda: count_addresses() == len(advertised), "for anna's contact statement")
        inbound = Mock(url=None)
        relay_client._request_reservation(relay_id, link, inbound, 0)
        assert link.shared_address is not None
        assert link.url == link.shared_address.url == "http://11.0.0.1"


async def test_circuit_url_in_an_invitation_has_only_a_members_trust(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster, run_canary() as canary:
        anna, bert = await cluster.create_coop("anna", "bert", settings={"bert": HIDDEN})
        await wait_until(lambda: get_relays(bert), "for a reservation")
        internal_url = build_circuit_url(f"http://127.0.0.1:{canary.port}", bert.context.member_id)
        remote = await cluster.start("cora", **HIDDEN)
        with pytest.raises(NodeError, match="address is not allowed"):
            await join.join_coop(remote.context, await invite(bert, internal_url))
        assert canary.calls == 0

        # A co-op on one machine still works.
        dora = await cluster.join("dora", await invite(bert, *bert.node.relay_client.status.urls))
        assert dora.context.database.read(load_invitation_urls) == [anna.node.url]
        stored = dora.context.database.read(lambda tx: tx.peers.list_addresses())
        assert not any(AddressKind.METADATA in dora.node.peer_client.get_policy(row.source).kinds for row in stored)


async def test_unsteady_relay_cannot_use_up_the_statement_quota(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(client, "ANNOUNCEMENT_BURST", 1)
    monkeypatch.setattr(client, "STABLE_RESERVATION_MS", 3_600_000)
    # The bucket starts in the future, so that it does not refill during the test.
    monkeypatch.setattr(client, "TokenBucket", lambda rate, burst, now_ms: TokenBucket(rate, burst, now_ms + 3_600_000))
    announcements = []
    announce = MessageDeliveryService.announce_circuit_relays

    async def record(service: MessageDeliveryService, relays: tuple[bytes, ...]) -> None:
        announcements.append(relays)
        await announce(service, relays)

    monkeypatch.setattr(MessageDeliveryService, "announce_circuit_relays", record)
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert", settings={"bert": HIDDEN})
        relay_client = bert.node.relay_client
        relay_id = anna.context.member_id
        await wait_until(lambda: announcements and get_relays(bert), "for the announcement")

        async def decline_after_a_caller() -> int:
            """Return the back-off that follows."""
            link = relay_client._links[relay_id]
            addresses = anna.context.database.read(get_member_addresses, bert.context.member_id)
            await anna.node.peer_client.request_member(
                bert.context.member_id, addresses, "/coop/v1/genesis", max_bytes=2**20, timeout_s=TIMEOUT_S
            )
            anna.node.get_connections()[bert.context.member_id].send(ReservationMessage(ReservationStatus.FULL))
            await wait_until(lambda: get_relays(bert) and relay_client._links[relay_id] is not link, "for a retry")
            return relay_client._backoffs[relay_id].wait_ms

        await wait_until(lambda: anna.context.database.read(get_member_addresses, bert.context.member_id), "for a URL")
        assert await decline_after_a_caller() < await decline_after_a_caller()
        assert announcements == [(relay_id,)]


async def test_suspended_member_loses_its_reservation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert", settings={"bert": HIDDEN})
        await wait_until(lambda: get_relays(bert), "for a reservation")
        effect = SuspendEffect(member=bert.context.member_id.hex(), for_ms=24 * 3_600_000)
        proposal = await anna.node.execute(CreateProposal(title="Suspend Bert", effect=effect, window_ms=600_000))

        def is_open() -> bool:
            view = anna.context.database.read(rpc(GetProposal), anna.context, proposal=proposal.id)
            return bool(view["state"] == "open")

        await wait_until(is_open, "for the vote to open")
        await anna.node.execute(CastBallot(proposal=proposal.id, choice="yes"))
        await wait_until(lambda: bert.context.require_state().polls, "for Bert to see the vote")
        await bert.node.execute(CastBallot(proposal=proposal.id, choice="yes"))  # Of two members, both must agree.
        await wait_until(lambda: anna.get_frontier() == bert.get_frontier(), "for the ballots to arrive")
        later = SimpleNamespace(time_ns=lambda: time.time_ns() + 600 * 10**9, monotonic_ns=time.monotonic_ns)
        monkeypatch.setattr(environment, "time", later)
        refusal = ((anna.context.member_id, ReservationStatus.NOT_ALLOWED),)
        await wait_until(lambda: bert.node.relay_client.status.refusals == refusal, "for the reservation to end")
        assert anna.node.relay_server.status.reservations == ()
        assert anna.context.member_id in bert.node.get_connections(), "a suspended member still takes part in gossip"

        monkeypatch.setattr(CoopState, "is_member", lambda _, member_id: member_id != anna.context.member_id)
        bert.context.wakeups.notify(NodeChange.ANY)
        await wait_until(lambda: not bert.node.relay_client.status.refusals, "for a former member to be forgotten")
