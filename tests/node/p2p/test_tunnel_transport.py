"""Back-pressure and closing of the tunnel's transport, on a socket whose buffers the test controls."""

from __future__ import annotations

import asyncio
from typing import cast

from coopnode.node.p2p.secure_socket import ChannelError, SecureSocket
from coopnode.node.p2p.tunnel_transport import CHUNK_BYTES, TunnelTransport
from tests.support.network import wait_until


class QueueSocket:
    """A channel that buffers one outgoing message."""

    handshake_hash = bytes(32)

    def __init__(self) -> None:
        self.incoming: asyncio.Queue[bytes | ChannelError] = asyncio.Queue()
        self.outgoing: asyncio.Queue[bytes] = asyncio.Queue(1)
        self.is_closed = False

    async def send(self, message: bytes) -> None:
        await self.outgoing.put(message)

    async def receive(self) -> bytes:
        message = await self.incoming.get()
        if isinstance(message, ChannelError):
            raise message
        return message

    async def close(self) -> None:
        self.is_closed = True


class RecordingProtocol(asyncio.Protocol):
    def __init__(self) -> None:
        self.events: list[bytes | str] = []

    def data_received(self, data: bytes) -> None:
        self.events.append(data)

    def pause_writing(self) -> None:
        self.events.append("pause")

    def resume_writing(self) -> None:
        self.events.append("resume")

    def connection_lost(self, exc: Exception | None) -> None:
        self.events.append("lost")


def connect() -> tuple[QueueSocket, RecordingProtocol, TunnelTransport, asyncio.Task[None]]:
    socket = QueueSocket()
    protocol = RecordingProtocol()
    transport = TunnelTransport(cast(SecureSocket, socket), protocol)
    return socket, protocol, transport, asyncio.create_task(transport.run())


async def test_writer_pauses_until_the_peer_reads_and_close_sends_the_rest() -> None:
    socket, protocol, transport, running = connect()
    data = bytes(range(256)) * 1_000
    transport.write(data)
    transport.close()
    transport.write(b"too late")
    await wait_until(socket.outgoing.full)
    assert (protocol.events, transport.get_write_buffer_size()) == (["pause"], len(data) - CHUNK_BYTES)
    received = b""
    while len(received) < len(data):
        received += await socket.outgoing.get()
    await running
    assert (received, socket.outgoing.empty()) == (data, True)
    assert (protocol.events, socket.is_closed) == (["pause", "resume", "lost"], True)


async def test_paused_reader_leaves_data_in_the_socket_and_an_invalid_frame_closes() -> None:
    socket, protocol, transport, running = connect()
    transport.pause_reading()
    for message in (b"first", b"second", ChannelError("altered"), b"injected"):
        socket.incoming.put_nowait(message)
    await wait_until(lambda: socket.incoming.qsize() < 4)
    assert (protocol.events, socket.incoming.qsize()) == ([], 3)
    transport.resume_reading()
    await running
    assert (protocol.events, socket.is_closed) == ([b"first", b"second", "lost"], True)


async def test_abort_does_not_wait_for_a_peer_that_never_reads() -> None:
    socket, protocol, transport, running = connect()
    transport.write(bytes(3 * CHUNK_BYTES))
    await wait_until(socket.outgoing.full)
    transport.abort()
    await running
    assert (protocol.events, socket.is_closed) == (["pause", "lost"], True)
