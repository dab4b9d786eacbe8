"""The encrypted channel, and HTTP inside it (core.md §6)."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from itertools import count

from aiohttp import ClientWebSocketResponse, WSMsgType, web

from tests.conformance.live.expectations import expect, expect_valid
from tests.conformance.reference import channel as noise
from tests.conformance.reference.encoding import require, sha256
from tests.conformance.reference.hpke import derive_public_key

MSGPACK = "application/msgpack"


class Channel:
    """One side of a channel. Receiving raises ConnectionError once the node has closed it."""

    def __init__(self, socket: ClientWebSocketResponse | web.WebSocketResponse) -> None:
        self.socket = socket
        self.peer_key = b""
        self.handshake_hash = b""
        self._secret = os.urandom(32)
        self._send_key = b""
        self._receive_key = b""
        self._send_nonces = count()
        self._receive_nonces = count()

    async def initiate(self, coop_id: bytes, service: bytes) -> None:
        first = derive_public_key(self._secret) + service
        await self.send_frame(first)
        second = await self.receive_frame()
        self.peer_key = second[:32]
        digest = noise.hash_until_payload(coop_id, first, self.peer_key)
        with expect_valid("frame 2", "6.1.3"):
            payload_key, self._send_key, self._receive_key = noise.mix_keys(self._secret, self.peer_key)
            require(not noise.decrypt(payload_key, 0, second[32:], digest), "trailing")
        self.handshake_hash = sha256(digest + second[32:])

    async def respond(self, coop_id: bytes) -> bytes:
        """Agree on keys as the listener, and return the requested service."""
        first = await self.receive_frame()
        self.peer_key = first[:32]
        with expect_valid("frame 1", "6.1.2"):
            payload_key, self._receive_key, self._send_key = noise.mix_keys(self._secret, self.peer_key)
        own_key = derive_public_key(self._secret)
        digest = noise.hash_until_payload(coop_id, first, own_key)
        payload = noise.encrypt(payload_key, 0, b"", digest)
        self.handshake_hash = sha256(digest + payload)
        await self.send_frame(own_key + payload)
        return first[32:]

    def encrypt(self, piece: bytes) -> bytes:
        return noise.encrypt(self._send_key, next(self._send_nonces), piece)

    async def send_frame(self, frame: bytes) -> None:
        try:
            await self.socket.send_bytes(frame)
        except ConnectionError:
            pass  # What the node said before it closed is still to be read.

    async def send(self, message: bytes) -> None:
        for piece in noise.cut_into_pieces(message):
            await self.send_frame(self.encrypt(piece))

    async def receive_frame(self) -> bytes:
        frame = await self.socket.receive()
        if frame.type is not WSMsgType.BINARY:
            raise ConnectionError("the node closed the connection")
        return bytes(frame.data)

    async def receive(self) -> bytes:
        data = b""
        with expect_valid("a frame", "6.2.1"):
            while True:
                frame = await self.receive_frame()
                piece = noise.decrypt(self._receive_key, next(self._receive_nonces), frame)
                data += piece
                if len(data) == 4 + int.from_bytes(data[:4]):
                    return data[4:]
                require(len(piece) == noise.PIECE_BYTES, "truncated")


@dataclass(frozen=True)
class HttpMessage:
    """A request or response. Header names are in lowercase."""

    start_line: list[str]
    headers: dict[str, str]
    body: bytes

    @property
    def status(self) -> str:
        return self.start_line[1]


class Tunnel:
    """The HTTP/1.1 connection that follows the listener's proof."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._buffer = b""

    async def send(self, start_line: str, body: bytes, *headers: str) -> None:
        data = "\r\n".join([start_line, *headers, f"Content-Length: {len(body)}", "", ""]).encode() + body
        size = noise.PIECE_BYTES - 4
        for start in range(0, len(data), size):
            await self._channel.send(data[start : start + size])

    async def receive(self) -> HttpMessage:
        start_line = (await self._read_line()).split(" ")
        expect(len(start_line) > 1, "the tunnel does not carry HTTP", "6.3.3")
        headers = {}
        while line := await self._read_line():
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        if headers.get("transfer-encoding") == "chunked":
            return HttpMessage(start_line, headers, await self._read_chunks())
        length = headers.get("content-length", "0" if start_line[0] == "GET" else "")
        expect(length.isdecimal(), "an HTTP body is not delimited", "6.3.3")
        return HttpMessage(start_line, headers, await self._read(int(length)))

    async def _read_chunks(self) -> bytes:
        body = b""
        while True:
            size = (await self._read_line()).partition(";")[0]
            expect(re.fullmatch("[0-9a-fA-F]+", size), "an HTTP chunk has no size", "6.3.3")
            chunk = await self._read(int(size, 16))
            await self._read_line()
            if not chunk:
                return body
            body += chunk

    async def _read_line(self) -> str:
        while b"\r\n" not in self._buffer:
            self._buffer += await self._channel.receive()
        line, _, self._buffer = self._buffer.partition(b"\r\n")
        return line.decode("latin-1")

    async def _read(self, size: int) -> bytes:
        while len(self._buffer) < size:
            self._buffer += await self._channel.receive()
        data = self._buffer[:size]
        self._buffer = self._buffer[size:]
        return data
