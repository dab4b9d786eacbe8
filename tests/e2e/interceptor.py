"""An attacker on the path between two nodes. It holds no member's key and knows only public IDs.

`Interceptor` accepts TCP connections, records them and forwards them to a node. It parses WebSocket frames (RFC 6455)
itself, so that an attack can change them. `find_secrets` searches what it recorded.
"""

from __future__ import annotations

import asyncio
import os
import random
import re
import zlib
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from enum import Enum, auto

from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.channel import ChannelInitiator, SecureChannel, accept_channel
from coopnode.protocol.p2p.messages import PushMessage, encode_wire_message

BINARY_FRAME = 0x82
CLOSE_FRAME = 0x88
"""First byte of an unfragmented WebSocket frame."""
FORGED_PUSH = encode_wire_message(PushMessage([bytes(80)], [], []))
"""A malformed head. A member that really sends this is banned."""
_COMPRESSION_HEADER = re.compile(rb"(?=\x78[\x01\x5e\x9c\xda]|\x1f\x8b\x08)")  # zlib or gzip


@dataclass(frozen=True, slots=True)
class Victim:
    """The attacker's connection to one node."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    captured: list[bytes]
    is_listener: bool

    async def receive(self) -> bytes:
        """Record and return the next binary frame, unmasked. Raises EOFError when the node closes the connection."""
        kind, length = await self.reader.readexactly(2)
        is_masked = length & 0x80
        length = length & 0x7F
        if length >= 126:
            length = int.from_bytes(await self.reader.readexactly(2 if length == 126 else 8))
        mask = await self.reader.readexactly(4) if is_masked else bytes(4)
        masked = await self.reader.readexactly(length)
        frame = (int.from_bytes(masked) ^ int.from_bytes((mask * length)[:length])).to_bytes(length)
        self.captured.append(frame)
        if kind == CLOSE_FRAME:
            raise EOFError
        assert kind == BINARY_FRAME, "nodes send neither text, fragments nor WebSocket pings"
        return frame

    def send(self, *frames: bytes) -> None:
        """Send binary frames. Those for the listener must be masked, which a key of zeros makes easy."""
        flag, mask = (0x80, bytes(4)) if self.is_listener else (0, b"")
        for frame in frames:
            header = bytes([flag | len(frame)]) if len(frame) < 126 else bytes([flag | 126]) + len(frame).to_bytes(2)
            self.writer.write(bytes([BINARY_FRAME]) + header + mask + frame)


Attack = Callable[[Victim, Victim], Awaitable[None]]
"""Handles one WebSocket, given the dialer and the listener. Both connections are closed when it ends."""


async def run_both_directions(forward: Attack, dialer: Victim, listener: Victim) -> None:
    """Run `forward(source, destination)` in both directions until one ends, and raise its error."""
    tasks = [asyncio.ensure_future(forward(dialer, listener)), asyncio.ensure_future(forward(listener, dialer))]
    try:
        await next(asyncio.as_completed(tasks))
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


# Attacks


async def eavesdrop(dialer: Victim, listener: Victim) -> None:
    """Forward every frame unchanged."""

    async def forward(source: Victim, destination: Victim) -> None:
        while True:
            destination.send(await source.receive())

    await run_both_directions(forward, dialer, listener)


async def substitute_keys(coop_id: bytes, dialer: Victim, listener: Victim) -> None:
    """Run a separate Noise handshake with each node, then record their messages and forward them re-encrypted."""
    with_dialer, response = accept_channel(coop_id, await dialer.receive(), os.urandom(32))
    initiator = ChannelInitiator(coop_id, with_dialer.service, os.urandom(32))
    listener.send(initiator.request)
    channels: dict[bool, SecureChannel] = {False: with_dialer, True: initiator.finish(await listener.receive())}
    dialer.send(response)

    async def forward(source: Victim, destination: Victim) -> None:
        while True:
            message = channels[source.is_listener].decrypt(await source.receive())
            if message is not None:
                source.captured.append(message)
                destination.send(*channels[destination.is_listener].encrypt(message))

    await run_both_directions(forward, dialer, listener)


class FrameFault(Enum):
    """A way to tamper with one frame."""

    ALTERED = auto()
    ADDED = auto()
    DROPPED = auto()
    TRUNCATED = auto()
    REORDERED = auto()
    REPEATED = auto()


class FrameTamperer:
    """An attack that applies one fault to each connection, then forwards until a node closes it."""

    def __init__(self, seed: int) -> None:
        self.delivered: Counter[FrameFault] = Counter()
        """Faults that reached a node."""
        self._rng = random.Random(seed)

    async def __call__(self, dialer: Victim, listener: Victim) -> None:
        fault = min(FrameFault, key=self.delivered.__getitem__)
        target = self._rng.choice((dialer, listener))
        # Each side sends the Noise handshake, hello, proof, status, a request and a response. Dropping and reordering
        # need a frame whose successor is sent without waiting for a reply.
        if fault in (FrameFault.DROPPED, FrameFault.REORDERED):
            position = self._rng.choice((2, 3) if target.is_listener else (1, 3))
        else:
            position = self._rng.randrange(6)

        async def forward(source: Victim, destination: Victim) -> None:
            if destination is target:
                for _ in range(position):
                    target.send(await source.receive())
                target.send(*await self._tamper(fault, await source.receive(), source))
                self.delivered[fault] += 1
            while True:
                destination.send(await source.receive())

        await run_both_directions(forward, dialer, listener)

    async def _tamper(self, fault: FrameFault, frame: bytes, source: Victim) -> list[bytes]:
        """Return what to send instead of `frame`."""
        offset = self._rng.randrange(len(frame))
        match fault:
            case FrameFault.ALTERED:
                altered = bytearray(frame)
                altered[offset] ^= 1 << self._rng.randrange(8)
                return [bytes(altered)]
            case FrameFault.ADDED:
                # In plain text, or as it would be framed if the tag were not checked.
                framed = len(FORGED_PUSH).to_bytes(4) + FORGED_PUSH + bytes(16)
                return [self._rng.choice((FORGED_PUSH, framed)), frame]
            case FrameFault.TRUNCATED:
                return [frame[:offset]]
            case FrameFault.REPEATED:
                return [frame, frame]
            case FrameFault.DROPPED | FrameFault.REORDERED:
                following = await source.receive()
                return [following] if fault is FrameFault.DROPPED else [following, frame]


# The proxy


class Interceptor:
    """A TCP proxy in front of a node. `attack` handles each new WebSocket; other HTTP is recorded and forwarded."""

    def __init__(self, get_target: Callable[[], tuple[str, int] | None], attack: Attack = eavesdrop) -> None:
        self.attack = attack
        self.captured: list[list[bytes]] = []
        """For each direction of each connection, all that the attacker could read."""
        self._get_target = get_target
        self._tasks: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def listen(self, host: str = "127.0.0.1", port: int = 0) -> AsyncIterator[str]:
        """Accept connections and yield the proxy's URL."""
        server = await asyncio.start_server(self._on_connection, host, port)
        try:
            yield f"http://{host}:{server.sockets[0].getsockname()[1]}"
        finally:
            # asyncio leaks a socket if its server closes between accept() and the start of the handler.
            asyncio.get_running_loop().remove_reader(server.sockets[0].fileno())
            for _ in range(5):
                await asyncio.sleep(0)
            await self.disconnect()
            server.close()

    async def disconnect(self) -> None:
        """Close the current connections, so that the nodes open new ones."""
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    def _on_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(self._intercept(self._record(reader, writer, is_listener=False)))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: writer.close())

    def _record(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, is_listener: bool) -> Victim:
        self.captured.append([])
        return Victim(reader, writer, self.captured[-1], is_listener)

    async def _intercept(self, dialer: Victim) -> None:
        if (target := self._get_target()) is None:
            return
        with suppress(EOFError, OSError, ProtocolError):
            async with AsyncExitStack() as stack:
                listener = self._record(*await asyncio.open_connection(*target), is_listener=True)
                stack.callback(listener.writer.close)
                is_websocket = b"websocket" in await _forward_http_head(dialer, listener)
                if is_websocket and b" 101 " in await _forward_http_head(listener, dialer):
                    await self.attack(dialer, listener)
                else:
                    await run_both_directions(_forward_bytes, dialer, listener)


async def _forward_http_head(source: Victim, destination: Victim) -> bytes:
    head = await source.reader.readuntil(b"\r\n\r\n")
    source.captured.append(head)
    destination.writer.write(head)
    return head


async def _forward_bytes(source: Victim, destination: Victim) -> None:
    while data := await source.reader.read(65_536):
        source.captured.append(data)
        destination.writer.write(data)


# Analysis


def find_secrets(captured: Iterable[list[bytes]], secrets: Mapping[str, bytes]) -> set[str]:
    """Return the names of the secrets that occur in a capture, as they are or inside compressed data."""
    readable = [data for stream in captured for data in _decompress_all(b"".join(stream))]
    return {name for name, secret in secrets.items() if any(secret in data for data in readable)}


def _decompress_all(data: bytes) -> Iterator[bytes]:
    """Yield `data` and, recursively, every zlib or gzip stream that starts anywhere in it."""
    yield data
    for header in _COMPRESSION_HEADER.finditer(data):
        with suppress(zlib.error):
            yield from _decompress_all(zlib.decompressobj(32 + zlib.MAX_WBITS).decompress(data[header.start() :]))
