"""Checks of the channel and the tunnel (core.md §6)."""

from __future__ import annotations

import asyncio
import os
from contextlib import suppress

from tests.conformance.live.channel import MSGPACK, Channel
from tests.conformance.live.checks import Phase, check
from tests.conformance.live.coop import MESSAGES
from tests.conformance.live.expectations import TIMEOUT_S, ViolationError, expect
from tests.conformance.live.members import corrupt
from tests.conformance.live.node import NodeUnderTest
from tests.conformance.live.session import Wire
from tests.conformance.reference.encoding import encode_canonical
from tests.conformance.reference.hpke import derive_public_key

LATEST_CLOSE_S = 30
"""HANDSHAKE_TIMEOUT_MS, with an allowance for coarse timers and a busy machine."""
NO_PACKETS = encode_canonical([])


@check("6.1.1", phase=Phase.REVIEW)
async def ephemeral_keys(node: NodeUnderTest) -> None:
    """Has used another key for every channel."""
    await node.dial(b"http")
    await node.dial(b"http")
    keys = [channel.peer_key for channel in node.coop.channels if channel.peer_key]
    expect(len(set(keys)) == len(keys), "it reused an ephemeral key")


@check("6.1.2")
async def invalid_first_frame(node: NodeUnderTest) -> None:
    """Closes on a first frame that is short, names an unknown service or has a zero key."""
    key = derive_public_key(os.urandom(32))
    frames = {"31 bytes": key[:31], "an unknown service": key + b"telnet", "a zero key": bytes(32) + b"gossip"}
    for offense, frame in frames.items():
        channel = await node.dial(None)
        await channel.send_frame(frame)
        with suppress(ConnectionError):
            await asyncio.wait_for(channel.receive_frame(), TIMEOUT_S)
            raise ViolationError(f"it answered a first frame with {offense}")


async def _expect_timeout(channel: Channel) -> None:
    with suppress(ConnectionError):
        async with asyncio.timeout(LATEST_CLOSE_S):
            while True:
                await channel.receive_frame()


@check("6.1.4", phase=Phase.TIMERS)
async def silent_dialer(node: NodeUnderTest) -> None:
    """Closes a connection without a first frame within 30 seconds."""
    await _expect_timeout(await node.dial(None))


@check("9.3.5", phase=Phase.TIMERS)
async def silent_session(node: NodeUnderTest) -> None:
    """Closes a session without a HelloMessage within 30 seconds."""
    await _expect_timeout(await node.dial(b"gossip"))


@check("6.1.5")
async def unproved_member(node: NodeUnderTest) -> None:
    """Sends no items to a peer who names a member and skips the AuthMessage."""
    session = await node.dial_session(await node.take_member())
    await session.greet()
    await session.send_status()
    expect(not await session.is_served() and not session.list_received(Wire.PUSH), "it sent items before the proof")


@check("6.2.1")
async def invalid_pieces(node: NodeUnderTest) -> None:
    """Closes on a piece that has no length, or is shorter or longer than its message."""
    message = encode_canonical([int(Wire.UNKNOWN)])
    pieces = {
        "no length": b"\0",
        "a byte too few": (len(message) + 1).to_bytes(4) + message,
        "a byte too many": len(message).to_bytes(4) + message + b"\0",
    }
    for offense, piece in pieces.items():
        session = await node.open_session()
        await session.channel.send_frame(session.channel.encrypt(piece))
        expect(not await session.is_alive(), f"the session went on after a piece with {offense}")


@check("6.2.2")
async def long_message(node: NodeUnderTest) -> None:
    """Reads a message of two pieces as one."""
    session = await node.open_session()
    await session.send(Wire.UNKNOWN, bytes(70_000))
    expect(await session.is_alive(), "it closed the session on a message of two pieces")


@check("6.2.3", "6.2.4")
async def tampering(node: NodeUnderTest) -> None:
    """Closes on a tampered frame and on a text message, and serves the same member again."""
    session = await node.open_session()
    await session.channel.send_frame(corrupt(session.channel.encrypt(bytes(8))))
    expect(not await session.is_alive(), "the session went on after a tampered frame", "6.2.3")
    session.member.instance = os.urandom(8)  # Otherwise the node may close this as the second of two sessions.
    session = await node.authenticate(session.member)
    expect(await session.is_served(), "it held a tampered frame against the member", "6.2.4")
    await session.channel.socket.send_str("text")
    expect(not await session.is_alive(), "the session went on after a text message", "6.2.3")


@check("6.3.1", "6.3.3")
async def tunnel(node: NodeUnderTest) -> None:
    """Proves who it is in the tunnel, ignores `Host` and delimits its response."""
    response = await node.request(MESSAGES, NO_PACKETS)
    expect(response.status == "200", f"a request for another host got status {response.status}", "6.3.3")


@check("6.3.4", phase=Phase.REVIEW)
async def content_type(node: NodeUnderTest) -> None:
    """Labels its request bodies as MessagePack, and answers others with status 415."""
    types = {request.headers.get("content-type") for request in node.coop.requests if request.body}
    expect(types == {MSGPACK}, f"its requests have the content types {types}")
    response = await node.request(MESSAGES, NO_PACKETS, "text/plain")
    expect(response.status == "415", f"a body of another type got status {response.status}")


@check("6.3.5")
async def outside_tunnel(node: NodeUnderTest) -> None:
    """Answers packets outside the tunnel with status 403."""
    url = await node.get_url() + MESSAGES
    async with node.client.post(url, data=NO_PACKETS, headers={"Content-Type": MSGPACK}) as response:
        expect(response.status == 403, f"a request outside the tunnel got status {response.status}")
