"""A real circuit relay with scripted clients."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import pytest_asyncio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.p2p.secure_socket import CHANNEL_PATH, connect_websocket, receive_frame
from coopnode.node.state.context import NodeContext, open_context
from coopnode.protocol.p2p.circuits import (
    CallerMessage,
    ReservationMessage,
    ReserveMessage,
    build_accept_url,
    build_circuit_url,
)
from coopnode.protocol.p2p.messages import StatusMessage
from tests.support.network import (
    TIMEOUT_S,
    LiveCluster,
    LiveNode,
    ScriptedPeer,
    connect_peer,
    honest_responder,
    run_cluster,
    wait_until,
)

WebSocket = aiohttp.ClientWebSocketResponse
FULL_FRAME = bytes(65_535)


async def receive(websocket: WebSocket) -> bytes | None:
    return await asyncio.wait_for(receive_frame(websocket), TIMEOUT_S)


def list_tokens(member: ScriptedPeer) -> list[bytes]:
    return [message.token for message in member.received if isinstance(message, CallerMessage)]


def list_statuses(member: ScriptedPeer) -> list[str]:
    return [message.status for message in member.received if isinstance(message, ReservationMessage)]


async def reserve(member: ScriptedPeer) -> str:
    """Request a reservation and return the relay's answer."""
    count = len(list_statuses(member))
    await member.send(ReserveMessage())
    await wait_until(lambda: len(list_statuses(member)) > count, "for the answer")
    return list_statuses(member)[count]


async def assert_spliced(caller: WebSocket, callee: WebSocket) -> None:
    for sender, recipient, frame in ((caller, callee, FULL_FRAME), (callee, caller, b"reply")):
        await sender.send_bytes(frame)
        assert await receive(recipient) == frame


@dataclass
class RelayHarness:
    """anna's node is the relay. The other members' nodes are stopped, and scripted peers take their place."""

    cluster: LiveCluster
    contexts: dict[str, NodeContext]
    client: aiohttp.ClientSession
    stack: AsyncExitStack

    @property
    def relay(self) -> LiveNode:
        return self.cluster["anna"]

    def configure(self, **settings: Any) -> None:
        self.relay.context.config = replace(self.relay.context.config, **settings)

    async def connect(self, name: str) -> ScriptedPeer:
        context = self.contexts[name]
        member = await self.stack.enter_async_context(connect_peer(context, self.relay, honest_responder(context)))
        await wait_until(lambda: member.get_received(StatusMessage), "for the relay's status")
        return member

    async def connect_and_reserve(self, name: str) -> ScriptedPeer:
        member = await self.connect(name)
        assert await reserve(member) == "accepted"
        return member

    async def call(self, member: ScriptedPeer, address: str | None = None) -> WebSocket:
        """Open a caller's socket. `address` is passed on as a reverse proxy on localhost would."""
        url = build_circuit_url(self.relay.node.url, member.context.member_id) + CHANNEL_PATH
        headers = {} if address is None else {"X-Forwarded-For": address}
        return await self.stack.enter_async_context(self.client.ws_connect(url, headers=headers))

    async def get_token(self, member: ScriptedPeer, caller: WebSocket) -> bytes:
        count = len(list_tokens(member))
        await caller.send_bytes(b"first")
        await wait_until(lambda: len(list_tokens(member)) > count, "for the token")
        return list_tokens(member)[count]

    async def pick_up(self, member: ScriptedPeer, token: bytes) -> WebSocket:
        url = build_accept_url(self.relay.node.url, member.context.member_id, token)
        return await self.stack.enter_async_context(await connect_websocket(self.client, url))

    async def open_circuit(self, member: ScriptedPeer, address: str | None = None) -> tuple[WebSocket, WebSocket]:
        caller = await self.call(member, address)
        callee = await self.pick_up(member, await self.get_token(member, caller))
        assert await receive(callee) == b"first"
        return caller, callee

    async def assert_declined(self, member: ScriptedPeer, address: str | None = None) -> None:
        count = len(list_tokens(member))
        caller = await self.call(member, address)
        await caller.send_bytes(b"first")
        assert await receive(caller) is None
        assert len(list_tokens(member)) == count

    async def assert_token_rejected(self, member: ScriptedPeer, token: bytes) -> None:
        with pytest.raises(aiohttp.WSServerHandshakeError, match="404"):
            await self.pick_up(member, token)

    async def wait_for_circuits(self, count: int) -> None:
        await wait_until(lambda: self.relay.node.relay_server.status.circuit_count == count, f"for {count} circuits")


@pytest_asyncio.fixture
async def harness(tmp_path: Path) -> AsyncIterator[RelayHarness]:
    async with run_cluster(tmp_path) as cluster, AsyncExitStack() as stack:
        await cluster.copy_coop("anna", "bert", "cora")
        contexts = {}
        for name in ("bert", "cora"):
            await cluster.stop(name)
            contexts[name], lock = open_context(DataDirectory(tmp_path / name), Environment(), None)
            stack.callback(lock.release)
            stack.callback(contexts[name].database.close)
        client = await stack.enter_async_context(aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)))
        yield RelayHarness(cluster, contexts, client, stack)
