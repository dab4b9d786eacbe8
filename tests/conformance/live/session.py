"""A gossip session with the node under test (core.md §9)."""

from __future__ import annotations

import asyncio
from enum import IntEnum
from itertools import count
from typing import Any

from tests.conformance.live.chain import Chain
from tests.conformance.live.channel import Channel
from tests.conformance.live.expectations import ViolationError, expect, expect_valid, wait_for
from tests.conformance.live.members import Member, get_id, now_ms
from tests.conformance.reference.encoding import RejectionError, check_signature, encode_canonical, signing_input
from tests.conformance.reference.identity import ResolvedIdentity, parse_identity_statement
from tests.conformance.reference.wire import parse_message, transcript

Message = list[Any]
STORE_NONCE = b"teststor"
CURSOR = 7
"""The only cursor that is handed out: every ChangesResponse has all items."""


class Wire(IntEnum):
    """Message numbers. A response has the number after its request's."""

    HELLO = 1
    AUTH = 2
    STATUS = 10
    PUSH = 11
    CHANGES = 12
    DELTAS = 14
    TRIE = 16
    BLOCKS = 18
    PING = 20
    CLOSE = 23
    COMPARE = 24
    ITEMS = 26
    BUSY = 31
    ADDRESS_CHECK = 32
    FORWARD = 34
    BACKUP = 38
    UNKNOWN = 127


class Session:
    """Records what the node sends and answers it honestly. A check can send anything in between."""

    def __init__(self, channel: Channel, member: Member, chain: Chain, statements: list[bytes], role: str) -> None:
        self.channel = channel
        self.member = member
        self.role = role
        self.hello: Message = [Wire.HELLO, 1, chain.id, member.id, member.instance, member.log]
        self.received: list[Message] = []
        self.is_authenticated = False
        self.is_closed = False
        self.is_answering = True
        self._chain = chain
        self._statements = statements
        self._request_numbers = count(1)
        self._ping_nonces = count(2**63 + 1)  # too large for a double

    async def send(self, number: int, *elements: Any) -> None:
        await self.channel.send(encode_canonical([int(number), *elements]))

    def list_received(self, *numbers: int) -> list[Message]:
        return [message for message in self.received if message[0] in numbers]

    async def receive(self, *numbers: int, first: int | None = None) -> Message | None:
        """Wait for a message with one of the numbers, and that first element. Return None if the node closes."""

        def find() -> Message | None:
            return next((message for message in self.list_received(*numbers) if first in (None, message[1])), None)

        await wait_for(lambda: bool(find()) or self.is_closed, f"message {numbers[0]} or the end of the session")
        return find()

    @property
    def close_reason(self) -> str | None:
        return next((message[1] for message in self.list_received(Wire.CLOSE)), None)

    def _require_answer(self, answer: Message | None) -> Message:
        if answer is None:
            raise ConnectionError(f"the node closed the session, with the reason {self.close_reason}")
        return answer

    async def greet(self) -> None:
        """Exchange HelloMessages."""
        if self.role == "listener":
            await self.receive(Wire.HELLO)
        await self.send(*self.hello)
        self._require_answer(await self.receive(Wire.HELLO))
        expect(self.received[0][0] == Wire.HELLO, "the first message is no HelloMessage", "9.2.1")

    def make_transcript(self, signer_role: str) -> bytes:
        if self.role == "dialer":
            return transcript(signer_role, self.hello, self.received[0], self.channel.handshake_hash)
        return transcript(signer_role, self.received[0], self.hello, self.channel.handshake_hash)

    async def authenticate(self) -> None:
        """Exchange AuthMessages, and send our status."""
        await self.send(Wire.AUTH, self.member.sign("handshake", self.make_transcript(self.role))[:64])
        _, signature = self._require_answer(await self.receive(Wire.AUTH))
        *_, member_id, _, log = self.received[0]
        signed = self.make_transcript("listener" if self.role == "dialer" else "dialer")
        with expect_valid("the node's handshake", "9.2.3"):
            identity = ResolvedIdentity(list(map(parse_identity_statement, log)), member_id)
            check_signature(identity.log[-1]["key"], signature, signing_input("handshake", self._chain.id, signed))
        self.is_authenticated = True
        await self.send_status()

    async def send_status(self) -> None:
        await self.send(Wire.STATUS, self._chain.state.slot, self._chain.state.block_id, STORE_NONCE, [], now_ms())

    async def try_request(self, number: int, *elements: Any) -> Message | None:
        """Return the response's elements after the request number, or None if the node closes the session."""
        for _ in range(5):
            request = next(self._request_numbers)
            await self.send(number, request, *elements)
            match await self.receive(number + 1, Wire.BUSY, first=request):
                case [Wire.BUSY, _, retry_ms]:
                    await asyncio.sleep(retry_ms / 1000)
                case response:
                    return None if response is None else response[2:]
        raise ViolationError(f"the node stays too busy for request {number}")

    async def request(self, number: int, *elements: Any) -> Message:
        return self._require_answer(await self.try_request(number, *elements))

    async def is_served(self) -> bool:
        """Ask for all items, and return whether the node answers rather than closes."""
        return await self.try_request(Wire.CHANGES, bytes(8), 0, bytes(32)) is not None

    async def is_alive(self) -> bool:
        """Return whether a ping is answered, which shows that the node has put up with everything before it."""
        nonce = next(self._ping_nonces)
        self.received = [message for message in self.received if message[0] != Wire.PING + 1]
        await self.send(Wire.PING, nonce)
        pong = await self.receive(Wire.PING + 1)
        expect(pong is None or pong[1] == nonce, "a pong has another nonce than its ping", "9.3.4")
        return pong is not None

    async def expect_close(self, offense: str, reason: str) -> None:
        """Call this right after the offense: a second write to a closed socket would discard the CloseMessage."""
        expect(not await self.is_alive(), f"the session went on after {offense}")
        expect(self.close_reason == reason, f"the reason for {offense} is {self.close_reason}, not {reason}")

    async def read_messages(self) -> None:
        """Run until the connection ends, which raises ConnectionError."""
        try:
            while True:
                try:
                    message = parse_message(await self.channel.receive())
                except RejectionError as error:
                    expect(error.reason == "unknown_kind", f"a wire message is invalid ({error.reason})", "9.1.1")
                    continue
                self.received.append(message)
                if self.is_answering and (answer := self._find_answer(message)):
                    await self.send(message[0] + 1, *answer)
        finally:
            self.is_closed = True

    def _find_answer(self, message: Message) -> Message | None:
        match message:
            case [Wire.PING, nonce]:
                return [nonce]
            case [Wire.CHANGES, request, *_]:
                return [request, STORE_NONCE, CURSOR, False, False, [], self._statements, []]
            case [Wire.DELTAS, request, *_]:
                return [request, None, []]
            case [Wire.TRIE, request, *_]:
                return [request, None, b"", []]
            case [Wire.BLOCKS, request, after_slot]:
                certificates = [*self._chain.certificates[after_slot:], *self._chain.discarded]
                return [request, False, certificates, self._chain.teller.log]
            case [Wire.COMPARE, request, *_]:
                return [request, STORE_NONCE, CURSOR, [[b"", 0, None]]]
            case [Wire.ITEMS, request, ids]:
                pushed = [item for _, _, statements, _ in self.list_received(Wire.PUSH) for item in statements]
                return [request, [], [item for item in {*self._statements, *pushed} if get_id(item) in ids], []]
            case [Wire.ADDRESS_CHECK, request, *_]:
                return [request, "declined"]
            case [Wire.FORWARD]:
                return ["disabled"]
            case [Wire.BACKUP, request, *_]:
                return [request, "full"]
        return None
