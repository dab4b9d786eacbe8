"""Forward frames between two WebSockets without reading them."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from coopnode.node.p2p.secure_socket import WebSocket, receive_frame

STALL_TIMEOUT_S = 30.0
"""How long one end may take to accept a frame."""
IDLE_TIMEOUT_S = 90.0
"""How long both ends may be silent. Gossip sessions ping, and long polls return, well within this time."""


async def splice_sockets(first: WebSocket, second: WebSocket, on_frame: Callable[[bytes], None]) -> None:
    """Forward frames both ways until one end closes, fails or stalls, or both are idle. The caller closes the sockets.

    The next frame is read only once the previous one has been accepted, so a slow reader slows the sender down through
    TCP and memory stays bounded. *on_frame* is called for each frame, and may raise ConnectionError to stop.
    """
    loop = asyncio.get_running_loop()
    last_frame_s = loop.time()

    async def forward(source: WebSocket, destination: WebSocket) -> None:
        nonlocal last_frame_s
        with contextlib.suppress(ConnectionError, TimeoutError):
            while (frame := await receive_frame(source)) is not None:
                last_frame_s = loop.time()
                on_frame(frame)
                async with asyncio.timeout(STALL_TIMEOUT_S):
                    await destination.send_bytes(frame)

    directions = [asyncio.create_task(forward(*ends), name="splice") for ends in ((first, second), (second, first))]
    try:
        while (remaining_s := last_frame_s + IDLE_TIMEOUT_S - loop.time()) > 0:
            finished, _ = await asyncio.wait(directions, timeout=remaining_s, return_when=asyncio.FIRST_COMPLETED)
            if finished:
                return
    finally:
        for task in directions:
            task.cancel()
        await asyncio.wait(directions)
