"""Tests for the dialer's address policy and rate limits."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
import pytest_asyncio
from aiohttp import web

from coopnode.node.p2p import dialer as p2p_dialer
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.dialer import PeerDialer, load_peer_addresses, record_dial_results
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.messaging.addresses_and_relays import MAX_MDNS_ATTEMPTS, get_member_addresses
from coopnode.node.p2p.peer_client import PeerClient, PeerRequestError
from coopnode.node.p2p.secure_socket import ChannelListener, ConnectionOrigin, SecureSocket, accept_websocket
from coopnode.node.runtime import node_runtime
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import FULL_MESH_MEMBERS
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.circuits import build_circuit_url
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.overlay import OverlayConnection
from tests.support.members import InMemoryCoop, MemberNode, create_data_dir, sign_statement
from tests.support.network import CanaryServer, run_canary, run_cluster, wait_until

PUBLIC_URL = "https://shop.example"
LOOPBACK_URL = "http://127.0.0.1:8420"
EVIL_HOST = "evil.example"


@dataclass
class FakeGossipService:
    """Records each opened WebSocket and reports `peer` as the remote member."""

    peer: bytes | None = None
    opened: list[str] = field(default_factory=list)
    connections: set[PeerConnection] = field(default_factory=set)

    def get_neighbors(self) -> dict[bytes, OverlayConnection]:
        return {}

    async def run_connection(
        self, socket: SecureSocket, *, url: str, visit: bool, on_authenticated: object
    ) -> PeerConnection:
        self.opened.append(("visit " if visit else "") + url)
        await socket.close()
        return cast(PeerConnection, SimpleNamespace(peer=self.peer, url=url))


@dataclass
class DialerHarness:
    """Creates dialers for anna and feeds them other members' contact statements."""

    net: InMemoryCoop
    gossip: FakeGossipService = field(default_factory=FakeGossipService)
    dns: dict[str, list[str]] = field(default_factory=dict)
    lookups: list[str] = field(default_factory=list)
    created: list[PeerDialer] = field(default_factory=list)
    revision: int = 10

    @property
    def anna(self) -> MemberNode:
        return self.net["anna"]

    def create_dialer(self, own_url: str) -> PeerDialer:
        instance = PeerDialer(self.anna.context, cast(GossipService, self.gossip), own_url, self._lookup)
        self.created.append(instance)
        return instance

    async def _lookup(self, name: str) -> list[str]:
        self.lookups.append(name)
        return self.dns[name]

    def announce(self, *endpoints: str, member: str = "bert", **fields: Any) -> None:
        """Deliver a member's contact statement."""
        self.revision += 1
        data = sign_statement(
            self.net[member],
            statements.CONTACT,
            revision=self.revision,
            name=member,
            endpoints=list(endpoints),
            relays=[],
            **fields,
        )
        (outcome,) = self.anna.ingest(ItemKind.STATEMENT, data)
        assert outcome.reason is None

    def add_address(self, url: str, source: str) -> None:
        self.anna.context.write(lambda tx: tx.peers.add_address(url, None, source))

    def discover(self, url: str, member_id: bytes) -> None:
        self.anna.context.write(lambda tx: tx.peers.add_address(url, member_id, "zeroconf"))

    async def accept_channel(self, request: web.Request) -> web.StreamResponse:
        listener = ChannelListener(self.net["cora"].context)
        listener.handlers[ChannelService.GOSSIP] = lambda socket, _: socket.receive()
        websocket = await accept_websocket(request)
        await listener.serve(websocket, ConnectionOrigin())
        return websocket

    async def run_dialer(self, dialer: PeerDialer, seconds: float = 0) -> None:
        """Advance the clock, run the dialer once and wait for its attempts to finish."""
        self.net.clock.now_us += int(seconds * 1_000_000)
        dialer.dial_missing_peers()
        await wait_until(lambda: not dialer._dialing, "for the dial attempts to finish")


@pytest_asyncio.fixture
async def harness(net: InMemoryCoop) -> AsyncIterator[DialerHarness]:
    net.create_coop("anna", "bert", "cora")
    instance = DialerHarness(net)
    yield instance
    for dialer in instance.created:
        await dialer.stop()


@pytest_asyncio.fixture
async def canary_server() -> AsyncIterator[CanaryServer]:
    async with run_canary() as server:
        yield server


def via_dns(*addresses: str) -> Callable[[int], tuple[str, dict[str, list[str]]]]:
    return lambda port: (f"http://{EVIL_HOST}:{port}", {EVIL_HOST: list(addresses)})


def via_literal(host: str) -> Callable[[int], tuple[str, dict[str, list[str]]]]:
    return lambda port: (f"http://{host}:{port}", {})


LOOPBACK_DISGUISES = [
    pytest.param(via_literal("127.0.0.1"), True, id="address"),
    pytest.param(via_literal("[::ffff:127.0.0.1]"), True, id="mapped"),
    pytest.param(via_dns("127.0.0.1"), True, id="name"),
    pytest.param(via_dns("::ffff:127.0.0.1"), True, id="name, mapped"),
    pytest.param(via_literal("[64:ff9b::7f00:1]"), False, id="nat64"),
    pytest.param(via_literal("[2002:7f00:1::]"), False, id="6to4"),
    pytest.param(via_dns("64:ff9b::7f00:1", "2002:7f00:1::1"), False, id="name, nat64 and 6to4"),
]


@pytest.mark.parametrize(("forge", "arrives"), LOOPBACK_DISGUISES)
async def test_contact_cannot_make_public_node_dial_loopback(
    harness: DialerHarness,
    canary_server: CanaryServer,
    monkeypatch: pytest.MonkeyPatch,
    forge: Callable[[int], tuple[str, dict[str, list[str]]]],
    arrives: bool,
) -> None:
    if not arrives:  # an unroutable address may fail only by timing out
        monkeypatch.setattr(p2p_dialer, "DIAL_TIMEOUT_S", 0.5)
    url, names = forge(canary_server.port)
    harness.dns.update(names)
    harness.announce(url)
    guarded = harness.create_dialer(PUBLIC_URL)
    await harness.run_dialer(guarded)
    assert canary_server.calls == 0
    assert [reason.split(":")[0] for reason in guarded.rejections.elements()] == ["contact"]
    # Control: a node that is itself on loopback does dial, so the canary would have noticed.
    local = harness.create_dialer(LOOPBACK_URL)
    await harness.run_dialer(local)
    assert not local.rejections
    assert canary_server.calls == (1 if arrives else 0)  # the other addresses are not routable on this machine


@pytest.mark.parametrize("is_circuit", [False, True])
async def test_pinned_peer_is_dialed_if_it_is_only_connected_through_a_circuit(
    harness: DialerHarness, canary_server: CanaryServer, monkeypatch: pytest.MonkeyPatch, is_circuit: bool
) -> None:
    """A reservation needs a direct session, so a relay that calls first must not keep the node from dialing it."""
    bert_id = harness.net["bert"].context.member_id
    inbound = SimpleNamespace(peer=bert_id, url=None, is_open=True, is_visit=False, is_circuit=is_circuit)
    monkeypatch.setattr(harness.gossip, "connections", [inbound])
    monkeypatch.setattr(harness.gossip, "get_neighbors", lambda: {bert_id: OverlayConnection(is_outbound=False)})
    harness.announce(f"http://127.0.0.1:{canary_server.port}")
    dialer = harness.create_dialer(LOOPBACK_URL)
    dialer.pin_peers([bert_id])
    await harness.run_dialer(dialer)
    assert canary_server.calls == int(is_circuit)


async def test_legacy_loopback_notations_are_rejected(harness: DialerHarness, canary_server: CanaryServer) -> None:
    hosts = ("127.1", "2130706433", "0x7f000001", "0177.0.0.1", "127.0.0.1.")
    harness.announce(*(f"http://{host}:{canary_server.port}" for host in hosts))
    dialer = harness.create_dialer(LOOPBACK_URL)
    await harness.run_dialer(dialer)
    assert (dialer.rejections.total(), canary_server.calls, harness.lookups) == (5, 0, [])


@pytest.mark.parametrize("source", ["invitation", "contact"])
async def test_redirect_is_not_followed(harness: DialerHarness, canary_server: CanaryServer, source: str) -> None:
    async def redirect(_: web.Request) -> web.Response:
        raise web.HTTPFound(f"http://127.0.0.1:{canary_server.port}/gossip/v1")

    async with run_canary(redirect) as first:
        url = f"http://127.0.0.1:{first.port}"
        if source == "contact":
            harness.announce(url)
        else:
            harness.add_address(url, source)
        dialer = harness.create_dialer(LOOPBACK_URL if source == "contact" else PUBLIC_URL)
        await harness.run_dialer(dialer)
        assert (first.calls, canary_server.calls, dialer.rejections.total()) == (1, 0, 1)


async def test_operator_address_stays_allowed_when_member_announces_it(
    harness: DialerHarness, canary_server: CanaryServer
) -> None:
    url = f"http://127.0.0.1:{canary_server.port}"
    harness.add_address(url, "invitation")
    harness.add_address(url, "handshake")
    harness.announce(url)
    dialer = harness.create_dialer(PUBLIC_URL)
    await harness.run_dialer(dialer)
    assert (canary_server.calls, dialer.rejections.total()) == (1, 0)


async def test_mdns_address_must_be_on_the_lan(harness: DialerHarness) -> None:
    harness.add_address("http://8.8.8.8:8420", "zeroconf")
    harness.add_address("http://169.254.169.254:80", "zeroconf")
    dialer = harness.create_dialer(LOOPBACK_URL)
    await harness.run_dialer(dialer)
    assert sorted(dialer.rejections) == ["zeroconf: 169.254.169.254 is metadata", "zeroconf: 8.8.8.8 is public"]


async def test_node_behind_nat_does_not_dial_loopback(harness: DialerHarness, canary_server: CanaryServer) -> None:
    """The node's URL is the loopback default, but its invitation came from another host."""
    harness.add_address("http://192.0.2.7.example:22", "invitation")
    harness.dns["192.0.2.7.example"] = []
    harness.announce(f"http://127.0.0.1:{canary_server.port}")
    dialer = harness.create_dialer(LOOPBACK_URL)
    await harness.run_dialer(dialer)
    assert (canary_server.calls, dialer.rejections.total()) == (0, 1)


async def test_public_node_skips_and_counts_loopback_contacts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """anna announces a public URL and bert 127.0.0.1. He can still dial her."""
    monkeypatch.setattr(node_runtime, "TICK_INTERVAL_S", 0.1)
    create_data_dir(tmp_path / "anna", "anna", port=0, public_url=PUBLIC_URL)
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await cluster.stop("bert")  # nodes do not dial while they are connected
        await wait_until(lambda: anna.get_rejections().get("address") == 1, "for the rejection count")
        bert = await cluster.start("bert")
        await wait_until(anna.get_open_connections, "for a connection")
        assert [connection.url for connection in anna.get_open_connections()] == [None], "bert should have dialed"
        assert "address" not in bert.get_rejections()
        await anna.add_listing("flour", "of anna")
        await wait_until(lambda: bert.get_roots().get(anna.context.member_id), "for the catalog")


async def test_circuit_urls_grant_no_access_beyond_the_relays_own_url(
    harness: DialerHarness, canary_server: CanaryServer
) -> None:
    """bert names cora as his relay, and cora advertises a loopback URL. Circuit URLs in `endpoints` are ignored."""
    url = f"http://127.0.0.1:{canary_server.port}"
    bert_id = harness.net["bert"].member_id
    harness.announce(url, member="cora")
    harness.announce(build_circuit_url(url, bytes(20)), circuit_relays=[harness.net["cora"].member_id])
    for addresses in (
        harness.anna.context.database.read(get_member_addresses, bert_id),
        [row for row in harness.anna.context.database.read(p2p_dialer.load_peer_addresses) if row.member_id == bert_id],
    ):
        assert [(row.url, row.source) for row in addresses] == [(f"{url}/circuit/{bert_id.hex()}", "contact")]
    async with PeerClient(harness.anna.context, PUBLIC_URL) as client:
        with pytest.raises(PeerRequestError, match="is loopback"):
            await client.request_member(bert_id, addresses, "/", max_bytes=1, timeout_s=30)
    assert canary_server.calls == 0
    await harness.run_dialer(harness.create_dialer(LOOPBACK_URL))
    assert canary_server.calls == 1, "only the relay is dialed until there is a connection to it"


# Rate limits


async def test_name_with_forbidden_address_is_retried_every_minute(harness: DialerHarness) -> None:
    """A dynamic DNS name may point anywhere while its node is off."""
    harness.dns[EVIL_HOST] = ["10.0.0.1"]
    harness.announce(f"http://{EVIL_HOST}:8420")
    dialer = harness.create_dialer(PUBLIC_URL)
    for _ in range(30):
        await harness.run_dialer(dialer, 60)
    assert (harness.lookups, dialer.rejections.total()) == ([EVIL_HOST] * 30, 30)


async def test_last_address_is_dialed_every_minute_after_many_moves_and_weeks(harness: DialerHarness) -> None:
    bert_id = harness.net["bert"].member_id
    for day in range(1, 41):
        harness.dns[f"day{day}.example"] = []
        harness.anna.context.write(
            lambda tx, day=day: tx.peers.record_handshake(f"http://day{day}.example", bert_id, day)  # type: ignore[misc]
        )
    dialer = harness.create_dialer(PUBLIC_URL)
    for _ in range(21):
        await harness.run_dialer(dialer, 86_400)
    for _minute in range(3):
        harness.lookups.clear()
        for _ in range(12):
            await harness.run_dialer(dialer, 5)
        assert set(harness.lookups) == {"day39.example", "day40.example"}


async def test_one_dial_attempt_per_member_at_a_time(harness: DialerHarness) -> None:
    release = asyncio.Event()

    async def slow(_: web.Request) -> web.Response:
        await release.wait()
        return web.Response()

    async with run_canary(slow) as first, run_canary(slow) as other:
        harness.announce(*(f"http://127.0.0.1:{server.port}" for server in (first, other)))
        dialer = harness.create_dialer(LOOPBACK_URL)
        for _ in range(3):
            harness.net.clock.tick(1)
            dialer.dial_missing_peers()
            await wait_until(lambda: first.calls + other.calls, "for the first attempt")
        assert (first.calls + other.calls, len(dialer._dialing)) == (1, 1)
        release.set()
        await wait_until(lambda: not dialer._dialing, "for the first attempt to finish")
        dialer.dial_missing_peers()
        await wait_until(lambda: not dialer._dialing, "for the second attempt")
        assert (first.calls, other.calls) == (1, 1)


async def test_failed_dials_are_limited_and_rotate_through_addresses(
    harness: DialerHarness, canary_server: CanaryServer
) -> None:
    urls = [f"http://{name}.localhost:{canary_server.port}" for name in "abcdefgh"]
    harness.dns.update({f"{name}.localhost": ["127.0.0.1"] for name in "abcdefgh"})
    harness.announce(*urls)
    dialer = harness.create_dialer(LOOPBACK_URL)
    for _ in range(50):
        await harness.run_dialer(dialer, 1)
    assert (canary_server.calls, harness.lookups) == (4, [f"{name}.localhost" for name in "abcd"])
    harness.announce(*urls[::-1])  # announcing again does not reset the limit
    await harness.run_dialer(dialer, 1)
    assert canary_server.calls == 4
    for _ in range(30):
        await harness.run_dialer(dialer, 1)
    assert sorted(harness.lookups) == [f"{name}.localhost" for name in "abcdefgh"]


@pytest.mark.parametrize(("is_isolated", "attempts_per_minute"), [(True, 4), (False, 1)])
async def test_node_without_any_connection_retries_sooner(
    harness: DialerHarness,
    canary_server: CanaryServer,
    monkeypatch: pytest.MonkeyPatch,
    is_isolated: bool,
    attempts_per_minute: int,
) -> None:
    if not is_isolated:
        neighbors = {harness.net["cora"].member_id: OverlayConnection(is_outbound=True)}
        monkeypatch.setattr(harness.gossip, "get_neighbors", lambda: neighbors)
    harness.announce(f"http://127.0.0.1:{canary_server.port}")
    dialer = harness.create_dialer(LOOPBACK_URL)
    for _ in range(8):  # until the backoff is at its maximum
        await harness.run_dialer(dialer, 60)
    before = canary_server.calls
    for _ in range(24):
        await harness.run_dialer(dialer, 5)
    assert canary_server.calls - before == 2 * attempts_per_minute


async def test_isolated_node_of_large_coop_dials_more_members_while_attempts_fail(
    net: InMemoryCoop, canary_server: CanaryServer
) -> None:
    names = [f"member{number}" for number in range(FULL_MESH_MEMBERS)]
    net.create_coop("anna")
    for name in names:
        net.create_member(name)
        net.join(name, net.create_invitation("anna"))
        net.offline.add(name)  # Only anna's view matters, and syncing every pair takes minutes on PostgreSQL.
    harness = DialerHarness(net)
    for name in names:
        harness.dns[f"{name}.example"] = ["127.0.0.1"]
        harness.announce(f"http://{name}.example:{canary_server.port}", member=name)
    dialer = harness.create_dialer(LOOPBACK_URL)
    attempts = []
    for seconds in (0, 1, 60):
        before = canary_server.calls
        await harness.run_dialer(dialer, seconds)
        attempts.append(canary_server.calls - before)
    await dialer.stop()
    assert attempts == [3, 6, 3]


async def test_dial_limit_is_per_member(harness: DialerHarness, canary_server: CanaryServer) -> None:
    harness.announce(*(f"http://127.0.0.{number}:{canary_server.port}" for number in range(2, 8)))
    dialer = harness.create_dialer(LOOPBACK_URL)
    for _ in range(6):
        await harness.run_dialer(dialer, 1)
    before = canary_server.calls
    harness.announce(f"http://127.0.0.1:{canary_server.port}", member="cora")
    await harness.run_dialer(dialer, 1)
    assert canary_server.calls == before + 1


async def test_claiming_another_members_address_does_not_block_it(
    harness: DialerHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    """bert announces cora's address. It is still dialed for cora after bert's attempts are used up."""
    monkeypatch.setattr(p2p_dialer, "FAILURE_WINDOW_MS", 10**9)  # bert's limit never resets in this test
    harness.gossip.peer = harness.net["cora"].member_id
    async with run_canary(harness.accept_channel) as cora:
        url = f"http://127.0.0.1:{cora.port}"
        harness.announce(url, member="cora")
        harness.announce(url)
        dialer = harness.create_dialer(LOOPBACK_URL)
        for _ in range(12):
            await harness.run_dialer(dialer, 70)
        assert len(harness.gossip.opened) == 12
        assert {member_id for _, member_id in dialer._failures} <= {harness.net["bert"].member_id}


async def test_memory_is_bounded_under_changing_addresses(
    harness: DialerHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(p2p_dialer, "MAX_BLOCKED_ADDRESSES", 20)
    dialer = harness.create_dialer(PUBLIC_URL)
    for number in range(10):
        harness.announce(*(f"http://10.0.{number}.{last}:8420" for last in range(8)))
        await harness.run_dialer(dialer, 61)
    assert len(dialer._blocked) == 20
    assert len(dialer._backoffs) <= 8
    await harness.run_dialer(dialer, 3600)
    assert len(dialer._blocked) <= 8


# Forged mDNS announcements


async def test_mdns_flood_does_not_delay_known_addresses(harness: DialerHarness, canary_server: CanaryServer) -> None:
    """Forged addresses are always new, and so have had fewer attempts than those that have failed once."""
    bert = harness.net["bert"].member_id
    dialer = harness.create_dialer(LOOPBACK_URL)
    harness.dns.update({f"{name}.localhost": ["127.0.0.1"] for name in ("signed", "verified")})
    verified_url = f"http://verified.localhost:{canary_server.port}"
    harness.announce(f"http://signed.localhost:{canary_server.port}")
    harness.discover(verified_url, bert)
    harness.anna.context.write(record_dial_results, [(verified_url, bert)], Counter(), 1)
    for number in range(3):
        for seconds in (60, 0):
            harness.dns[f"forged{number}-{seconds}.localhost"] = []
            harness.discover(f"http://forged{number}-{seconds}.localhost:8420", bert)
            await harness.run_dialer(dialer, seconds)
    assert harness.lookups == ["signed.localhost", "verified.localhost"] * 3


async def test_mdns_cannot_hide_signed_address(harness: DialerHarness) -> None:
    """Announcing a signed address must not rank it among the announced ones."""
    bert = harness.net["bert"].member_id
    url = "http://10.0.1.2:8420"
    harness.announce(url)
    for number in range(10):
        harness.discover(f"http://10.0.0.{number}:8420", bert)
    harness.discover(url, bert)
    read = harness.anna.context.database.read
    assert (
        read(load_peer_addresses)[0] == read(get_member_addresses, bert)[0] == PeerAddressRow(url, bert, "contact", 0)
    )
    assert len(read(get_member_addresses, bert)) == 1 + MAX_MDNS_ATTEMPTS


async def test_evicted_mdns_address_does_not_return_as_verified(harness: DialerHarness) -> None:
    context = harness.anna.context
    url = "http://10.0.0.1:8420"
    context.write(record_dial_results, [(url, harness.net["bert"].member_id)], Counter(), 1)
    assert url not in {address.url for address in context.database.read(load_peer_addresses)}


async def test_repeated_handshake_is_saved_once_an_hour(harness: DialerHarness) -> None:
    """A full node declines a member every minute, and each write would also extend the backup."""
    context = harness.anna.context
    first, second = "http://first.example", "http://second.example"
    harness.announce(first, second)

    def is_written(url: str, minute: int) -> bool:
        version = context.database.version
        context.write(record_dial_results, [(url, harness.net["bert"].member_id)], Counter(), minute * 60_000)
        return context.database.version != version

    assert [minute for minute in range(1, 130) if is_written(first, minute)] == [1, 61, 121]
    assert is_written(second, 130)
    assert is_written(first, 131), "the address that answered last is tried first"


async def test_short_lived_mdns_connections_are_limited(harness: DialerHarness) -> None:
    harness.gossip.peer = bert = harness.net["bert"].member_id
    dialer = harness.create_dialer(LOOPBACK_URL)
    async with run_canary(harness.accept_channel) as impostor:
        for number in range(10):
            harness.dns[f"forged{number}.localhost"] = ["127.0.0.1"]
            harness.discover(f"http://forged{number}.localhost:{impostor.port}", bert)
            await harness.run_dialer(dialer, 1)
    assert len(harness.gossip.opened) == 4
