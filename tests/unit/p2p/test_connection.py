"""Tests for connection cleanup, without a network."""

from __future__ import annotations

from typing import Any, cast

import pytest

from coopnode.common.environment import Environment
from coopnode.p2p.connection import PeerConnection, PeerSocket, open_session
from coopnode.protocol.p2p.session import SessionRole
from coopnode.storage import StorageUnavailableError
from tests.unit.protocol.builders import make_local_peer, make_member


class DisconnectedSocket:
    """A socket whose peer has disconnected."""

    is_closed = False

    def __aiter__(self) -> DisconnectedSocket:
        return self

    async def __anext__(self) -> Any:
        raise StopAsyncIteration

    async def send_bytes(self, data: bytes) -> None:
        """Discard the data."""

    async def close(self) -> None:
        self.is_closed = True


async def test_socket_is_closed_even_if_recording_the_close_fails() -> None:
    async def fail_on_event(*_: object) -> None:
        raise StorageUnavailableError("The disk is full.")

    async def skip_pacing(_: PeerConnection) -> None:
        """Return immediately."""

    socket, world = DisconnectedSocket(), Environment()
    session = open_session(make_local_peer(make_member(1)), SessionRole.DIALER, world)
    connection = PeerConnection(
        cast(PeerSocket, socket),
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
