"""The encrypted channels of simulated connections (protocol/spec/core.md section 6).

Every connection pays for the channel's round trip and bytes. Most scenarios leave out the cryptography, which would
only slow them down; `open_encrypted_pipes` runs the real code.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from random import Random

from coopnode.protocol.crypto.noise import KEY_BYTES, TAG_BYTES
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p import channel

KEY_AGREEMENT_BYTES = (KEY_BYTES + len(channel.ChannelService.GOSSIP), KEY_BYTES + TAG_BYTES)
"""Sizes of the dialer's and the listener's first frame."""
FrameFilter = Callable[[bytes], Iterable[bytes]]
"""Returns the frames that arrive when one is sent."""


def count_frames(message_bytes: int) -> int:
    """Return the number of frames that carry a message."""
    return -(-(channel.LENGTH_BYTES + message_bytes) // channel.MAX_FRAME_PAYLOAD_BYTES)


def get_channel_overhead(messages: int, frames: int) -> int:
    """Return the bytes that the channel adds to messages that take *frames* frames in total."""
    return channel.LENGTH_BYTES * messages + TAG_BYTES * frames


@dataclass(slots=True)
class ChannelPipe:
    """One direction of a channel. This base class passes messages unchanged."""

    handshake_hash: bytes
    """As the sender sees it."""
    is_broken: bool = False
    """Whether the receiver has rejected a frame and must close the connection."""

    def carry(self, batch: list[bytes]) -> list[bytes]:
        """Return the messages that the receiver accepts when *batch* is sent."""
        return batch


ChannelPipes = tuple[ChannelPipe, ChannelPipe]
"""The directions from the dialer and from the listener."""


class EncryptedPipe(ChannelPipe):
    """Encrypts messages, passes the frames through *path* and decrypts what arrives."""

    def __init__(self, sender: channel.SecureChannel, receiver: channel.SecureChannel, path: FrameFilter) -> None:
        super().__init__(sender.handshake_hash)
        self._sender = sender
        self._receiver = receiver
        self._path = path

    def carry(self, batch: list[bytes]) -> list[bytes]:
        """Return the messages that arrive before the first invalid frame."""
        frames = (frame for message in batch for sent in self._sender.encrypt(message) for frame in self._path(sent))
        received = []
        try:
            for frame in frames:
                if (message := self._receiver.decrypt(frame)) is not None:
                    received.append(message)
        except ProtocolError:
            self.is_broken = True
        return received


def open_modeled_pipes(random: Random) -> ChannelPipes:
    """Return a channel without cryptography."""
    pipe = ChannelPipe(random.randbytes(32))
    return pipe, pipe


def open_encrypted_pipes(
    coop_id: bytes, random: Random, from_dialer: FrameFilter, from_listener: FrameFilter
) -> ChannelPipes | None:
    """Run the key agreement over the two paths and return the channel, or None if it fails."""
    initiator = channel.ChannelInitiator(coop_id, channel.ChannelService.GOSSIP, random.randbytes(KEY_BYTES))
    try:
        listener, response = channel.accept_channel(
            coop_id, b"".join(from_dialer(initiator.request)), random.randbytes(KEY_BYTES)
        )
        dialer = initiator.finish(b"".join(from_listener(response)))
    except ProtocolError:
        return None
    return EncryptedPipe(dialer, listener, from_dialer), EncryptedPipe(listener, dialer, from_listener)
