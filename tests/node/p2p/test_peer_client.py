"""The client side of the HTTP tunnel: nothing is sent to a node that has not proved to be the right one."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import NoReturn, cast

import aiohttp
import pytest
from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import CreateInvitation
from coopnode.node.p2p import join, peer_client
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.peer_client import PeerClient, PeerRequestError
from coopnode.node.p2p.secure_socket import SecureSocket, dial_channel
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.items import ItemKind
from tests.support.network import CanaryServer, run_canary, wait_until
from tests.support.rpc import rpc
from tests.support.tunnels import run_tunnel_canary
from tests.support.web_harness import LocalCoop, running_node


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna", "Bert")
    yield local_coop
    local_coop.close()


class RequestLog:
    """A handler that records the paths requested from it. With `upstream`, it answers as that node does."""

    def __init__(self, upstream: str = "") -> None:
        self.paths: list[str] = []
        self._upstream = upstream

    async def handle(self, request: web.Request) -> web.Response:
        self.paths.append(request.path)
        if not self._upstream:
            return web.Response(body=await request.read())
        async with aiohttp.ClientSession() as client, client.get(self._upstream + request.path_qs) as response:
            return web.Response(body=await response.read(), status=response.status)


def get_url(server: CanaryServer) -> str:
    return f"http://127.0.0.1:{server.port}"


async def post(client: PeerClient, member: NodeContext, url: str, body: bytes = b"order") -> bytes:
    addresses = [PeerAddressRow(url, member.member_id, "invitation", 0)]
    response = await client.request_member(member.member_id, addresses, "/echo", body, max_bytes=10**6, timeout_s=60)
    return response.body


async def test_tunnel_is_reused_until_the_listeners_key_is_replaced(coop: LocalCoop) -> None:
    anna, bert = (shop.context for shop in coop.shops)
    log = RequestLog()
    async with run_tunnel_canary(anna, log.handle) as server, PeerClient(bert) as client:
        url = f"{get_url(server)}/circuit/{anna.member_id.hex()}"
        for body in (b"order", bytes(range(256)) * 1_000):  # one frame, then several
            assert await post(client, anna, url, body) == body
        assert (server.calls, log.paths) == (1, ["/echo", "/echo"])

        rotation = keystore.rotate_keys(anna.keys, 1, anna.env.random_bytes).identity_log[-1]
        bert.write(bert.ingest_items, [(ItemKind.IDENTITY, rotation)])
        with pytest.raises(PeerRequestError, match="could not prove its identity"):
            await post(client, anna, url)
        assert len(log.paths) == 2
    with pytest.raises(PeerRequestError, match="shutting down"):
        await post(client, anna, url)


async def test_request_is_not_sent_to_another_member(coop: LocalCoop) -> None:
    anna, bert = (shop.context for shop in coop.shops)
    log = RequestLog()
    async with run_tunnel_canary(bert, log.handle) as server, PeerClient(bert) as client:
        await post(client, bert, get_url(server))  # leaves an idle tunnel to the same address
        with pytest.raises(PeerRequestError, match="another node answered"):
            await post(client, anna, get_url(server))
    assert len(log.paths) == 1


async def test_attacker_in_the_middle_cannot_pass_on_the_proof(coop: LocalCoop) -> None:
    anna, bert = (shop.context for shop in coop.shops)
    attacker = coop.add_stranger()
    log = RequestLog()

    async def fetch_annas_proof(_: SecureSocket) -> bytes:
        coop_id = attacker.require_coop().coop_id
        async with aiohttp.ClientSession() as session:
            socket = await dial_channel(session, get_url(annas_server), coop_id, ChannelService.HTTP, attacker.env)
            proof = await socket.receive()
            await socket.close()
        assert proof is not None
        return proof

    async with (
        run_tunnel_canary(anna, log.handle) as annas_server,
        run_tunnel_canary(attacker, log.handle, prove=fetch_annas_proof) as server,
        PeerClient(bert) as client,
    ):
        with pytest.raises(PeerRequestError, match="could not prove its identity"):
            await post(client, anna, get_url(server))
    assert log.paths == []


async def test_invitation_is_sent_only_to_a_member(coop: LocalCoop) -> None:
    anna = coop.shops[0]
    stranger = coop.add_stranger()
    newcomer = coop.add_node("Cora").context
    async with running_node(anna) as node:
        log = RequestLog(node.url)
        async with run_tunnel_canary(stranger, log.handle) as server:
            invited = await node.perform(rpc(CreateInvitation), endpoints=[get_url(server)])
            with pytest.raises(NodeError, match="not a member of the co-op"):
                await join.join_coop(newcomer, invited["invitation"])
            assert set(log.paths) == {"/coop/v1/genesis", "/coop/v1/roster"}

            invited = await node.perform(rpc(CreateInvitation), endpoints=[get_url(server), node.url])
            await join.join_coop(newcomer, invited["invitation"])
            assert set(log.paths) == {"/coop/v1/genesis", "/coop/v1/roster"}


async def test_unparsable_response_is_an_ordinary_failure(coop: LocalCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    anna, bert = (shop.context for shop in coop.shops)

    async def respond(_: web.Request) -> web.Response:
        return web.Response()

    async def fail_to_parse(*_: object) -> NoReturn:
        raise IndexError

    async with run_tunnel_canary(anna, respond) as server, PeerClient(bert) as client:
        monkeypatch.setattr(peer_client, "read_limited_body", fail_to_parse)
        with pytest.raises(PeerRequestError, match="IndexError"):
            await post(client, anna, get_url(server))


async def test_unexpected_error_does_not_end_the_wait_for_admission(
    coop: LocalCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    newcomer = coop.add_node("Cora").context
    attempts = []

    async def fail(*arguments: object) -> NoReturn:
        attempts.append(arguments)
        raise IndexError

    async with running_node(coop.shops[0]) as node, PeerClient(newcomer) as client:
        invited = await node.perform(rpc(CreateInvitation), endpoints=[node.url])
        await join.fetch_chain(newcomer, invited["invitation"])
        monkeypatch.setattr(join, "_fetch_blocks", fail)
        host = cast(PeerHost, SimpleNamespace(context=newcomer, import_blocks=fail))
        task = asyncio.create_task(join.poll_for_admission(host, client))
        await wait_until(lambda: task.done() or len(attempts) > 1, "for a second attempt")
        assert task.cancel()
        await asyncio.wait([task])


def lose_chain(tx: Transaction, context: NodeContext, stored_coop_id: bytes | None) -> None:
    for table in ("blocks", "state_snapshot"):
        tx.connection.execute(f"DELETE FROM {table}")
    tx.meta.set("coop_id", stored_coop_id)
    context.ingest.coop = None


async def test_chain_is_restored_only_for_the_coop_that_we_signed_for(coop: LocalCoop, tmp_path: Path) -> None:
    anna = coop.shops[0]
    bert = coop.shops[1].context
    coop_id = bert.require_coop().coop_id
    (tmp_path / "other").mkdir()
    other_coop = LocalCoop(tmp_path / "other")
    (foreigner,) = other_coop.create("Dora")
    async with running_node(anna) as node, running_node(foreigner) as foreign_node:
        for stored_coop_id in (None, bytes(32)):  # lost, then damaged
            bert.write(lose_chain, bert, stored_coop_id)
            assert not await join.restore_chain(bert, [foreign_node.url])
            assert await join.restore_chain(bert, [node.url])
            assert (bert.is_member, bert.require_coop().coop_id) == (True, coop_id)

        bert.write(lose_chain, bert, coop_id)
        log = RequestLog(node.url)
        async with run_canary(log.handle) as server:
            assert not await join.restore_chain(bert, [get_url(server)])
        assert log.paths == ["/gossip/v1"], "a node that knows the co-op ID sends nothing in plaintext"
    other_coop.close()
