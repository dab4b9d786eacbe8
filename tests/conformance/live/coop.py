"""The test co-op: the nodes of all members but the one under test."""

from __future__ import annotations

import asyncio
import re
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from aiohttp import web

from tests.conformance.live.chain import Chain
from tests.conformance.live.channel import MSGPACK, Channel, HttpMessage, Tunnel
from tests.conformance.live.expectations import ViolationError, expect_valid
from tests.conformance.live.members import Fields, Member, get_id, now_ms
from tests.conformance.live.session import Session, Wire
from tests.conformance.reference.encoding import array_of, binary, decode_canonical, encode_canonical
from tests.conformance.reference.hpke import derive_public_key
from tests.conformance.reference.identity import parse_statement
from tests.conformance.reference.messaging import parse_envelope

MAX_BYTES = 2**21
GENESIS = "/coop/v1/genesis"
ROSTER = "/coop/v1/roster"
APPLICATIONS = "/coop/v1/applications"
MESSAGES = "/coop/v1/messages"
FETCH = "/coop/v1/messages/fetch"
BLOCKS = "/coop/v1/blocks"
"""An extension's request, with which a full node catches up after its admission."""


@dataclass
class Listener:
    """An endpoint, who answers there, and what the node under test has done there."""

    url: str
    member: Member
    chain: Chain
    is_decoy: bool = False
    was_dialed: bool = False
    receipt_signer: Member | None = None
    """Who signs receipts in the member's place."""
    stored: list[bytes] = field(default_factory=list)
    """The packets that it holds for the node, as its relay."""
    paths: list[str] = field(default_factory=list)
    packets: list[Fields] = field(default_factory=list)


class Coop:
    """Serves the node under test, and admits it when it applies."""

    def __init__(self, host: str) -> None:
        self.chain = Chain()
        self.sessions: list[Session] = []
        self.channels: list[Channel] = []
        self.statements: list[bytes] = []
        self.requests: list[HttpMessage] = []
        self.application: Fields = {}
        self.forged_roster: bytes | None = None
        self.served_slot = 0
        """The slot of the latest roster proof that the node has fetched."""
        self.violations: list[ViolationError] = []
        """Those that were noticed outside a check."""
        self._host = host
        self._tasks: list[asyncio.Task[None]] = []
        self.teller = self.add_listener(self.chain.teller)
        self.statements.append(self.sign_contact(self.chain.teller, endpoints=[self.teller.url]))

    def add_listener(self, member: Member, *, decoy_chain: Chain | None = None) -> Listener:
        """Add an endpoint. A decoy shows its own chain, and serves neither blocks nor gossip."""
        listening = socket.create_server((self._host, 0))
        url = f"http://{self._host}:{listening.getsockname()[1]}"
        listener = Listener(url, member, decoy_chain or self.chain, is_decoy=decoy_chain is not None)
        self._tasks.append(asyncio.create_task(self._listen(listening, listener)))
        return listener

    async def _listen(self, listening: socket.socket, listener: Listener) -> None:
        server = web.Server(partial(self._handle_request, listener), access_log=None)
        runner = web.ServerRunner(server, shutdown_timeout=0.1)
        await runner.setup()
        try:
            await web.SockSite(runner, listening).start()
            await asyncio.Event().wait()
        finally:
            await runner.cleanup()

    @staticmethod
    def sign_contact(member: Member, **fields: Any) -> bytes:
        defaults = {"endpoints": [], "relays": [], "encryption_key": derive_public_key(member.decryption_key)}
        return member.sign_statement("contact", name=member.name, **defaults | fields)

    def list_open_sessions(self) -> list[Session]:
        return [session for session in self.sessions if session.is_authenticated and not session.is_closed]

    async def publish(self, statement: bytes) -> None:
        self.statements.append(statement)
        for session in self.list_open_sessions():
            await session.send(Wire.PUSH, [], [statement], [])

    async def announce_block(self) -> None:
        for session in self.list_open_sessions():
            await session.send_status()

    def start_session(self, channel: Channel, member: Member, role: str) -> Session:
        session = Session(channel, member, self.chain, self.statements, role)

        async def read() -> None:
            with self._record_violation():
                await session.read_messages()

        self.sessions.append(session)
        self._tasks.append(asyncio.create_task(read()))
        return session

    async def close(self) -> None:
        await asyncio.gather(*(channel.socket.close() for channel in self.channels))
        for task in self._tasks:
            task.cancel()
        await asyncio.wait(self._tasks)

    @contextmanager
    def _record_violation(self) -> Iterator[None]:
        try:
            yield
        except ViolationError as violation:
            if violation.requirement:
                self.violations.append(violation)
        except ConnectionError:
            pass  # The node may hang up at any time.

    async def _handle_request(self, listener: Listener, request: web.BaseRequest) -> web.StreamResponse:
        if "/coop/v1/" in request.path:
            self.violations.append(ViolationError(f"it requested {request.path} outside the tunnel", "6.3.5"))
        if request.path != "/gossip/v1":
            return web.Response(status=403)
        websocket = web.WebSocketResponse(compress=False, timeout=1)
        with self._record_violation():
            await websocket.prepare(request)
            channel = Channel(websocket)
            self.channels.append(channel)
            service = await channel.respond(self.chain.id)
            if service == b"http":
                await self._serve_tunnel(channel, listener)
            elif service == b"gossip" and not listener.is_decoy:
                await self._serve_session(channel, listener)
        return websocket

    async def _serve_session(self, channel: Channel, listener: Listener) -> None:
        session = self.start_session(channel, listener.member, "listener")
        reading = self._tasks[-1]
        await session.greet()
        await session.authenticate()
        await session.send(Wire.PUSH, [], self.statements, [])
        await session.is_served()
        await reading

    async def _serve_tunnel(self, channel: Channel, listener: Listener) -> None:
        listener.was_dialed = True
        member = listener.member
        signature = member.sign("tunnel", [member.id, channel.handshake_hash])[:64]
        await channel.send(encode_canonical([member.id, member.log, signature]))
        tunnel = Tunnel(channel)
        while True:
            request = await tunnel.receive()
            self.requests.append(request)
            status, body = await self._respond(request, listener)
            await tunnel.send(f"HTTP/1.1 {status}", body, f"Content-Type: {MSGPACK}")

    async def _respond(self, request: HttpMessage, listener: Listener) -> tuple[str, bytes]:
        path, _, query = request.start_line[1].partition("?")
        listener.paths.append(path)
        after = re.search(r"after=(\d+)", query)
        after_slot = int(after[1]) if after else 0
        chain = listener.chain
        if path == GENESIS:
            return "200 OK", chain.bundle
        if path == ROSTER:
            if chain is not self.chain:
                return "200 OK", chain.prove_roster()
            if after_slot >= chain.state.slot:
                return "200 OK", b""
            self.served_slot = chain.state.slot
            return "200 OK", self.forged_roster or chain.prove_roster()
        if path == BLOCKS and not listener.is_decoy:
            return "200 OK", encode_canonical([False, chain.certificates[after_slot:], chain.teller.log])
        if path == APPLICATIONS:
            self._admit(request.body)
            return "202 Accepted", b""
        if path == MESSAGES:
            with expect_valid("a batch of packets", "10.5.1"):
                packets = decode_canonical(request.body, MAX_BYTES)
                array_of(0, 256, binary(65, MAX_BYTES))(packets)
                return "200 OK", encode_canonical([self._receive_packet(packet, listener) for packet in packets])
        if path == FETCH:
            with expect_valid("its `fetch`", "10.4.4"):
                acknowledged = parse_envelope(request.body)["acknowledged"]
            listener.stored = [packet for packet in listener.stored if get_id(packet) not in acknowledged]
            await asyncio.sleep(1)  # The node asks again at once.
            return "200 OK", encode_canonical(listener.stored)
        return "404 Not Found", b""

    def _admit(self, body: bytes) -> None:
        if self.application:
            return
        with expect_valid("the application", "7.2.2"):
            statements = decode_canonical(body, MAX_BYTES)
            array_of(2, 2, binary(65, MAX_BYTES))(statements)
            invitation, application = statements
            self.chain.state.check_application(application)
        with expect_valid("the application's invitation or its proof", "7.2.4"):
            self.chain.add_block({"kind": "admit", "invitation": invitation, "application": application})
        self.application = parse_statement(application)
        own_ids = self.chain.state.logs[self.application["member"]]
        log = [statement for statement in self.application["log"] if get_id(statement) in own_ids]
        self.chain.identities = [*self.chain.identities, *log]
        # Stored before its first fetch, because a reachable node can take minutes until the next.
        fields = {"to": self.application["member"], "message_id": bytes(32), "at_ms": now_ms()}
        self.teller.stored.append(self.chain.teller.sign_map("receipt", **fields))

    def _receive_packet(self, data: bytes, listener: Listener) -> list[Any]:
        packet = parse_envelope(data)
        self.chain.state.identity(packet["member"]).verify(packet["kind"], self.chain.id, packet["epoch"], data)
        listener.packets.append(packet)
        if packet["kind"] != "envelope":
            return ["received", b""]
        signer = listener.receipt_signer or listener.member
        receipt = signer.sign_map("receipt", to=packet["member"], message_id=packet["message_id"], at_ms=now_ms())
        return ["received", receipt]
