"""The encrypted channel on a WebSocket: dialing, accepting, sending and receiving.

All traffic between nodes passes through here. The cryptography and framing are in `protocol.p2p.channel`.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable

import aiohttp
from aiohttp import web
from msgspec import Struct

from coopnode.common.environment import Environment
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import StorageUnavailableError
from coopnode.protocol.crypto.noise import KEY_BYTES
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import HANDSHAKE_TIMEOUT_MS
from coopnode.protocol.p2p.channel import (
    MAX_FRAME_BYTES,
    ChannelInitiator,
    ChannelService,
    SecureChannel,
    accept_channel,
)

log = logging.getLogger(__name__)
WebSocket = aiohttp.ClientWebSocketResponse | web.WebSocketResponse
CHANNEL_PATH = "/gossip/v1"
CLOSE_TIMEOUT_S = 2
ENCRYPTION_REQUIRED = b"Encryption is required: start with a Noise handshake. Upgrade coopnode to connect."
"""The WebSocket close reason for a peer whose first frame is not a handshake."""
_MAX_WEBSOCKET_BYTES = MAX_FRAME_BYTES + 1  # aiohttp's limit is exclusive


class ChannelError(ConnectionError):
    """The handshake failed or a frame was invalid. Anyone on the path can cause this, so it blames nobody."""


class WrongCoopError(ChannelError):
    """The listener's handshake does not match the co-op ID."""


class ConnectionOrigin(Struct, frozen=True):
    """Where an inbound connection comes from."""

    address: str | None = None
    """The dialer's IP address, or None if the connection is relayed."""
    relay_id: bytes | None = None
    """The member that relays the connection, if any."""
    on_admitted: Callable[[], None] = lambda: None
    """Called when the dialer is confirmed as a member."""


class SecureSocket:
    """An established channel. Only one task may send at a time, and only one may receive."""

    def __init__(self, websocket: WebSocket, channel: SecureChannel) -> None:
        self.websocket = websocket
        self.service = channel.service
        self.handshake_hash = channel.handshake_hash
        self._channel = channel

    async def send(self, message: bytes) -> None:
        """Send a message of at most MAX_MESSAGE_BYTES. Raises ConnectionError.

        If this is canceled, frames may be missing and the socket must be closed.
        """
        for frame in self._channel.encrypt(message):
            await self.websocket.send_bytes(frame)

    async def receive(self) -> bytes | None:
        """Return the next message, or None once the connection has closed. Raises ChannelError."""
        while (frame := await receive_frame(self.websocket)) is not None:
            try:
                message = self._channel.decrypt(frame)
            except ProtocolError as error:
                raise ChannelError(error.detail) from error
            if message is not None:
                return message
        return None

    async def close(self) -> None:
        """Close the connection."""
        await self.websocket.close()


ServiceHandler = Callable[[SecureSocket, ConnectionOrigin], Awaitable[object]]
"""Serves one inbound channel until it closes."""


class ChannelListener:
    """Answers the handshake on inbound connections and passes each to the handler of its service."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self.handlers: dict[ChannelService, ServiceHandler] = {}

    async def serve(self, websocket: WebSocket, origin: ConnectionOrigin) -> None:
        """Serve a connection until it ends, then close it. Errors are logged, never raised."""
        try:
            socket = await self._accept(websocket)
            await self.handlers[socket.service](socket, origin)
        except ChannelError as error:
            log.info("Inbound connection closed: %s", error)
        except (ConnectionError, aiohttp.ClientError, TimeoutError, StorageUnavailableError) as error:
            log.debug("Peer connection lost: %r", error)
        except Exception:
            log.exception("Peer connection failed")
        finally:
            await websocket.close()

    async def _accept(self, websocket: WebSocket) -> SecureSocket:
        coop_id = self._context.require_coop().coop_id
        try:
            request = await _receive_handshake(websocket)
            channel, response = accept_channel(coop_id, request, self._context.env.random_bytes(KEY_BYTES))
        except (ChannelError, ProtocolError) as error:
            await websocket.close(code=aiohttp.WSCloseCode.PROTOCOL_ERROR, message=ENCRYPTION_REQUIRED)
            raise ChannelError(f"no valid encryption handshake: {error}") from error
        await websocket.send_bytes(response)
        return SecureSocket(websocket, channel)


async def dial_channel(
    client: aiohttp.ClientSession, url: str, coop_id: bytes, service: ChannelService, env: Environment
) -> SecureSocket:
    """Open a channel to the node at *url*, which has yet to prove who it is. The caller closes the socket.

    Raises ChannelError, aiohttp.ClientError, OSError or TimeoutError.
    """
    initiator = ChannelInitiator(coop_id, service, env.random_bytes(KEY_BYTES))
    websocket = await connect_websocket(client, url.rstrip("/") + CHANNEL_PATH)
    try:
        await websocket.send_bytes(initiator.request)
        response = await _receive_handshake(websocket)
        try:
            return SecureSocket(websocket, initiator.finish(response))
        except ProtocolError as error:
            raise WrongCoopError("the node belongs to another co-op, or the connection was tampered with") from error
    except BaseException:
        await websocket.close()
        raise


async def connect_websocket(
    client: aiohttp.ClientSession, url: str, *, verifies_certificate: bool = True
) -> aiohttp.ClientWebSocketResponse:
    """Open a WebSocket that can carry a channel's frames. Raises aiohttp.ClientError, OSError or TimeoutError."""
    timeout = aiohttp.ClientWSTimeout(ws_close=CLOSE_TIMEOUT_S)
    return await client.ws_connect(url, max_msg_size=_MAX_WEBSOCKET_BYTES, timeout=timeout, ssl=verifies_certificate)


async def accept_websocket(request: web.Request) -> web.WebSocketResponse:
    """Upgrade a request to a WebSocket that can carry a channel's frames. Raises HTTPBadRequest."""
    # Ciphertext does not compress.
    websocket = web.WebSocketResponse(max_msg_size=_MAX_WEBSOCKET_BYTES, compress=False, timeout=CLOSE_TIMEOUT_S)
    await websocket.prepare(request)
    return websocket


async def receive_frame(websocket: WebSocket) -> bytes | None:
    """Return the next binary frame, or None once the connection has closed. Raises ChannelError for any other."""
    frame = await websocket.receive()
    if frame.type is aiohttp.WSMsgType.BINARY:
        data: bytes = frame.data
        return data
    if frame.type in (aiohttp.WSMsgType.TEXT, aiohttp.WSMsgType.ERROR):
        raise ChannelError("received an invalid WebSocket frame")
    return None


async def _receive_handshake(websocket: WebSocket) -> bytes:
    async with asyncio.timeout(HANDSHAKE_TIMEOUT_MS / 1000):
        frame = await receive_frame(websocket)
    if frame is None:
        raise ChannelError("the connection was closed during the encryption handshake")
    return frame
