"""Tests for connection cleanup, without a network."""

from __future__ import annotations

from typing import cast

import pytest

from coopnode.common.environment import Environment
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.secure_socket import SecureSocket
from coopnode.node.storage import StorageUnavailableError
from coopnode.protocol.p2p.session import PeerSession, SessionRole
from tests.protocol.builders import make_local_peer, make_member

pytestmark = pytest.mark.quick


class DisconnectedSocket:
    """A socket whose peer has disconnected."""

    is_closed = False

    async def receive(self) -> None:
        """Report the end of the connection."""

    async def send(self, data: bytes) -> None:
        """Discard the data."""

    async def close(self) -> None:
        self.is_closed = True


async def test_socket_is_closed_even_if_recording_the_close_fails() -> None:
    async def fail_on_event(*_: object) -> None:
        raise StorageUnavailableError("The disk is full.")

    async def skip_pacing(_: PeerConnection) -> None:
        """Return immediately."""

    socket = DisconnectedSocket()
    world = Environment()
    session = PeerSession(make_local_peer(make_member(1)), SessionRole.DIALER, bytes(32), world.monotonic_ms())
    connection = PeerConnection(
        cast(SecureSocket, socket),
        session,
        world,
        url=None,
        on_event=fail_on_event,
        next_message=lambda _: None,
        pace=skip_pacing,
    )
    with pytest.raises(StorageUnavailableError):
        await connection.run()
    assert socket.is_closed
