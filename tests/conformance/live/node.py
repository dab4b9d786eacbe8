"""The node under test, as the test co-op sees it over the network."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import cache
from typing import Any

from aiohttp import ClientSession

from tests.conformance.live.chain import Chain
from tests.conformance.live.channel import MSGPACK, Channel, HttpMessage, Tunnel
from tests.conformance.live.coop import MAX_BYTES, Coop
from tests.conformance.live.expectations import TIMEOUT_S, InconclusiveError, expect, expect_valid, wait_for
from tests.conformance.live.members import Fields, Member
from tests.conformance.live.session import Session, Wire
from tests.conformance.reference.catalog import parse_head
from tests.conformance.reference.encoding import decode_canonical
from tests.conformance.reference.identity import parse_statement
from tests.conformance.reference.tunnel import op_listener_proof

MEMBERS_PER_BLOCK = 12


@dataclass(frozen=True)
class Operator:
    """What the checks need from the operator of the node."""

    join: Callable[[str], Awaitable[object]]
    """Called with the invitation code."""
    vote: Callable[[str, str], Awaitable[object]]
    """Called with the proposal ID in hex, and `yes` or `no`."""
    is_full_node: bool = False
    sku: str | None = None


class NodeUnderTest:
    """Invites the node, connects to it as anyone, and verifies what it publishes."""

    def __init__(self, coop: Coop, client: ClientSession, operator: Operator) -> None:
        self.coop = coop
        self.chain = coop.chain
        self.client = client
        self.operator = operator
        self.id = b""
        self._unused_members: list[Member] = []
        self._parse_head = cache(parse_head)
        self._parse_statement = cache(parse_statement)
        self._verified: set[bytes] = set()
        self._dialed: dict[asyncio.Task[Any] | None, list[Channel]] = {}

        stranger = Member(self.chain.id)
        other_chain = Chain()
        # Forked first, so that a node that falls for it can still adopt the later, genuine rosters.
        forged_block = self.chain.forge_block(stranger)
        self._admit_members()
        self.decoys = {
            "genesis": coop.add_listener(other_chain.teller, decoy_chain=other_chain),
            "block": coop.add_listener(stranger, decoy_chain=forged_block),
            "roster": coop.add_listener(stranger, decoy_chain=self.chain.forge_roster(stranger)),
            "stranger": coop.add_listener(Member(self.chain.id), decoy_chain=self.chain),
            "impostor": coop.add_listener(self.chain.teller.with_wrong_key(), decoy_chain=self.chain),
        }
        """The dishonest endpoints that come first in the invitation, by what is wrong with them."""

    async def invite(self) -> None:
        """Have the node join, and wait until it gossips."""
        endpoints = [listener.url for listener in (*self.decoys.values(), self.coop.teller)]
        await self.operator.join(self.chain.format_invitation(endpoints))
        await wait_for(lambda: bool(self.coop.application or self.coop.violations), "an application", "7.2.1")
        if not self.coop.application:
            raise self.coop.violations[0]
        self.id = self.coop.application["member"]
        await self.get_session()
        await self.get_contact()

    def _admit_members(self) -> None:
        self._unused_members = [Member(self.chain.id) for _ in range(MEMBERS_PER_BLOCK)]
        self.chain.admit(*self._unused_members)

    async def take_member(self) -> Member:
        """Return a member whom no check has played yet, so that the node holds nothing against them."""
        if not self._unused_members:
            self._admit_members()
            await self.announce_block()
        return self._unused_members.pop()

    async def replace_member(self, member: Member) -> None:
        """Let a member leave. The node shows that it knows by serving someone who was admitted after that."""
        notice = member.sign_statement("leave", slot=self.chain.state.slot, reason="")
        self.chain.add_block({"kind": "leave", "statement": notice})
        newcomer = Member(self.chain.id)
        self.chain.admit(newcomer)
        await self.open_session(newcomer)
        await self.announce_block()

    async def announce_block(self) -> None:
        """Announce the latest block, and wait until the node has fetched it or its roster."""
        await self.coop.announce_block()
        slot = self.chain.state.slot
        if self.operator.is_full_node:
            await wait_for(lambda: slot in [status[1] for status in self.list_sent(Wire.STATUS)], "a status", "9.2.5")
        else:
            await wait_for(lambda: self.coop.served_slot == slot, "a request for the new roster", "5.6.4")

    # What the node has sent

    def list_sent(self, *numbers: int) -> list[list[Any]]:
        return [message for session in self.coop.sessions for message in session.list_received(*numbers)]

    def verify(self, context: str, epoch: int, data: bytes) -> None:
        if data not in self._verified:
            with expect_valid(f"the signature of its {context}", "2.4.1"):
                self.chain.state.identity(self.id).verify(context, self.chain.id, epoch, data)
            self._verified.add(data)

    def _list_own_items(self, position: int, parse: Callable[[bytes], Fields]) -> list[Fields]:
        encoded = {data for message in self.list_sent(Wire.PUSH, Wire.CHANGES + 1) for data in message[position]}
        items = [item for item in map(parse, encoded) if item["member"] == self.id]
        for item in items:
            self.verify(item.get("kind", "head"), item["epoch"], item["data"])
        return items

    def list_heads(self) -> list[Fields]:
        """Return the verified heads of its catalog, oldest first."""
        with expect_valid("a head", "8.2.2"):
            heads = self._list_own_items(-3, self._parse_head)
        return sorted((head for head in heads if head["stream"] == 0), key=lambda head: (head["epoch"], head["rev"]))

    def list_statements(self, kind: str | None = None) -> list[Fields]:
        """Return its verified statements, oldest first."""
        with expect_valid("a statement", "3.5.1"):
            statements = self._list_own_items(-2, self._parse_statement)
        return sorted((item for item in statements if kind in (None, item["kind"])), key=lambda item: item["order"])

    async def get_head(self) -> Fields:
        return (await wait_for(self.list_heads, "a head", "8.2.1"))[-1]

    async def get_contact(self) -> Fields:
        def list_contacts() -> list[Fields]:
            return [contact for contact in self.list_statements("contact") if "encryption_key" in contact]

        return (await wait_for(list_contacts, "a contact with an encryption key", "7.3.1"))[-1]

    # Connections

    async def get_session(self) -> Session:
        """Return a session that the node has opened."""

        def find() -> Session | None:
            return next((session for session in self.coop.list_open_sessions() if session.role == "listener"), None)

        return await wait_for(find, "the node to open a session", "9.4.1")

    async def get_url(self) -> str:
        if endpoints := (await self.get_contact())["endpoints"]:
            return str(endpoints[0]).rstrip("/")
        raise InconclusiveError("the node's contact has no endpoint")

    async def dial(self, service: bytes | None) -> Channel:
        """Open a channel or, without a service, only its WebSocket."""
        channel = Channel(await self.client.ws_connect(await self.get_url() + "/gossip/v1"))
        self.coop.channels.append(channel)
        self._dialed.setdefault(asyncio.current_task(), []).append(channel)
        if service:
            await asyncio.wait_for(channel.initiate(self.chain.id, service), TIMEOUT_S)
        return channel

    async def hang_up(self) -> None:
        """Close what the running check has dialed, since nodes limit their connections."""
        for channel in self._dialed.pop(asyncio.current_task(), []):
            await channel.socket.close()

    async def dial_session(self, member: Member) -> Session:
        """Return a session in which nothing has been said yet."""
        return self.coop.start_session(await self.dial(b"gossip"), member, "dialer")

    async def authenticate(self, member: Member) -> Session:
        session = await self.dial_session(member)
        await session.greet()
        await session.authenticate()
        return session

    async def open_session(self, member: Member | None = None) -> Session:
        """Return a session in which the node serves the member, by default a new one."""
        session = await self.authenticate(member or await self.take_member())
        expect(await session.is_served(), f"it closed a member's session ({session.close_reason})", "9.2.6")
        return session

    async def request(self, path: str, body: bytes, content_type: str = MSGPACK) -> HttpMessage:
        """Send a POST request through the tunnel."""
        channel = await self.dial(b"http")
        async with asyncio.timeout(TIMEOUT_S):
            inputs = {"data": await channel.receive(), "coop": self.chain.id, "handshake_hash": channel.handshake_hash}
            with expect_valid("the listener's proof", "6.3.1"):
                proof = op_listener_proof({"log": [], **{name: value.hex() for name, value in inputs.items()}})
            expect(proof["member"] == self.id.hex(), "the listener's proof names another member", "6.3.1")
            tunnel = Tunnel(channel)
            await tunnel.send(f"POST {path} HTTP/1.1", body, "Host: any.invalid", f"Content-Type: {content_type}")
            response = await tunnel.receive()
        await channel.socket.close()
        return response

    async def post(self, path: str, body: bytes) -> Any:
        """Return the decoded response to a request that has to succeed."""
        response = await self.request(path, body)
        expect(response.status == "200", f"{path} answered with status {response.status}")
        return decode_canonical(response.body, MAX_BYTES)
