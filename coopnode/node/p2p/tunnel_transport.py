"""An asyncio transport on the encrypted channel, so that aiohttp's client and server can run inside it unchanged."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress

import aiohttp

from coopnode.node.p2p.secure_socket import CLOSE_TIMEOUT_S, SecureSocket
from coopnode.node.state.supervision import cancel_tasks
from coopnode.protocol.p2p.channel import MAX_SINGLE_FRAME_MESSAGE_BYTES

log = logging.getLogger(__name__)
CHUNK_BYTES = MAX_SINGLE_FRAME_MESSAGE_BYTES
"""The largest message that fits one frame, and the buffer size above which the protocol must pause writing."""
HANDSHAKE_HASH_INFO = "handshake_hash"
"""The name under which `get_extra_info` returns the hash that identifies the channel."""


class TunnelTransport(asyncio.Transport):
    """Carries the byte stream of *protocol* in the messages of a channel. Await `run` to move the data.

    Back-pressure works as on a socket: nothing is received while reading is paused, and the protocol is told to pause
    writing while the peer does not read. Timeouts are left to the protocol. *peer* is reported as the peer's host.
    """

    def __init__(self, socket: SecureSocket, protocol: asyncio.Protocol, peer: str = "") -> None:
        super().__init__({"peername": (peer, 0), HANDSHAKE_HASH_INFO: socket.handshake_hash})
        self._socket = socket
        self._protocol = protocol
        self._unsent = bytearray()
        self._is_closing = False
        self._is_writing_paused = False
        self._wake_sender = asyncio.Event()
        self._can_receive = asyncio.Event()
        self._can_receive.set()
        self._aborted = asyncio.Event()
        protocol.connection_made(self)

    async def run(self) -> None:
        """Move data until either side closes or a frame is invalid, then close the socket and notify the protocol."""
        tasks = [asyncio.create_task(work) for work in (self._receive(), self._send(), self._aborted.wait())]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                task.result()
        except (ConnectionError, aiohttp.ClientError) as error:
            # The traceback forms a cycle with the tasks. Collecting a flood of those would pause the node.
            log.debug("Tunnel lost: %r", error.with_traceback(None))
        finally:
            self.abort()
            try:
                self._protocol.connection_lost(None)
                # Close before canceling the receiver: aiohttp's server then does not wait for the peer's close frame.
                with suppress(TimeoutError):
                    async with asyncio.timeout(CLOSE_TIMEOUT_S):
                        await self._socket.close()
            finally:
                await cancel_tasks(*tasks)

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Queue *data* for sending. Does nothing once the transport is closing."""
        if self._is_closing:
            return
        self._unsent += data
        self._wake_sender.set()
        if len(self._unsent) > CHUNK_BYTES and not self._is_writing_paused:
            self._is_writing_paused = True
            self._protocol.pause_writing()

    def get_write_buffer_size(self) -> int:
        """Return the number of bytes that the socket has not accepted yet."""
        return len(self._unsent)

    def pause_reading(self) -> None:
        """Stop passing data to the protocol."""
        self._can_receive.clear()

    def resume_reading(self) -> None:
        """Pass data to the protocol again."""
        self._can_receive.set()

    def is_closing(self) -> bool:
        """Return whether the transport is closing or closed."""
        return self._is_closing

    def close(self) -> None:
        """Close the connection once the queued data is sent."""
        self._is_closing = True
        self._wake_sender.set()

    def abort(self) -> None:
        """Close the connection and discard the queued data."""
        self._unsent.clear()
        self._is_closing = True
        self._aborted.set()

    async def _receive(self) -> None:
        while (data := await self._socket.receive()) is not None:
            await self._can_receive.wait()
            if not self._is_closing:
                self._protocol.data_received(data)

    async def _send(self) -> None:
        while self._unsent or not self._is_closing:
            if not self._unsent:
                self._wake_sender.clear()
                await self._wake_sender.wait()
                continue
            chunk = bytes(self._unsent[:CHUNK_BYTES])
            await self._socket.send(chunk)
            del self._unsent[: len(chunk)]
            if self._is_writing_paused and len(self._unsent) <= CHUNK_BYTES:
                self._is_writing_paused = False
                self._protocol.resume_writing()
