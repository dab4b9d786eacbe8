"""The encrypted channel between two nodes, as sans-I/O code. See protocol/spec/core.md section 6.

A Noise handshake sets up the keys. After that, each message is prefixed with its length and cut into encrypted frames.
The channel does not know who is at the other end: the service that runs on it signs `handshake_hash` to prove that.

Anyone on the network path can cause the errors raised here. The caller must close the connection and blame nobody.
"""

from __future__ import annotations

from enum import StrEnum

from coopnode.protocol.crypto.noise import MAX_NOISE_MESSAGE_BYTES, TAG_BYTES, NoiseHandshake
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_MESSAGE_BYTES

PROLOGUE_LABEL = b"coopnode/channel/1"
MAX_FRAME_BYTES = MAX_NOISE_MESSAGE_BYTES
MAX_FRAME_PAYLOAD_BYTES = MAX_FRAME_BYTES - TAG_BYTES
LENGTH_BYTES = 4
MAX_SINGLE_FRAME_MESSAGE_BYTES = MAX_FRAME_PAYLOAD_BYTES - LENGTH_BYTES


class ChannelService(StrEnum):
    """The protocol that runs on a channel. The dialer names it in its first frame."""

    GOSSIP = "gossip"
    HTTP = "http"
    DIAL_BACK = "dial-back"


_SERVICES = {service.encode(): service for service in ChannelService}


class SecureChannel:
    """An established channel. Create it with `ChannelInitiator` or `accept_channel`."""

    def __init__(self, handshake: NoiseHandshake, service: ChannelService, *, is_initiator: bool) -> None:
        self.service = service
        self.handshake_hash = handshake.handshake_hash
        """32 bytes that are equal at both ends only if nobody in between has substituted a key."""
        from_initiator, from_responder = handshake.split()
        self._send_cipher = from_initiator if is_initiator else from_responder
        self._receive_cipher = from_responder if is_initiator else from_initiator
        # The dialers of the other services stay anonymous, and must not make the listener buffer megabytes each.
        is_peer_anonymous = not is_initiator and service is not ChannelService.GOSSIP
        self._max_received_bytes = MAX_SINGLE_FRAME_MESSAGE_BYTES if is_peer_anonymous else MAX_MESSAGE_BYTES
        self._parts: list[bytes] = []
        self._missing_bytes = 0
        self._failure: ProtocolError | None = None

    def encrypt(self, message: bytes) -> list[bytes]:
        """Return the frames of a message of at most MAX_MESSAGE_BYTES. They must all be sent, in order."""
        if len(message) > MAX_MESSAGE_BYTES:
            raise InternalError(f"a message of {len(message)} bytes exceeds the limit")
        data = memoryview(len(message).to_bytes(LENGTH_BYTES, "big") + message)
        return [
            self._send_cipher.encrypt(data[start : start + MAX_FRAME_PAYLOAD_BYTES])
            for start in range(0, len(data), MAX_FRAME_PAYLOAD_BYTES)
        ]

    def decrypt(self, frame: bytes) -> bytes | None:
        """Process one frame. Return the message that it completes, or None if more frames must follow.

        Raises ProtocolError (too_large, decryption_failed, truncated, trailing), and the same error for every later
        frame, because a caller that carried on would miss messages without knowing it.
        """
        if self._failure is not None:
            raise self._failure
        try:
            return self._append_frame(frame)
        except ProtocolError as error:
            self._failure = ProtocolError(error.reason, error.detail)  # The traceback would refer back to the channel.
            raise

    def _append_frame(self, frame: bytes) -> bytes | None:
        if len(frame) > MAX_FRAME_BYTES:
            raise ProtocolError(RejectionReason.TOO_LARGE, "the frame is too large")
        part = self._receive_cipher.decrypt(frame)
        if not self._parts:
            self._missing_bytes = _parse_length(part, self._max_received_bytes)
            part = part[LENGTH_BYTES:]
        self._missing_bytes -= len(part)
        if self._missing_bytes < 0:
            raise ProtocolError(RejectionReason.TRAILING, "the frame extends beyond the end of the message")
        # Requiring full frames bounds the work per message.
        if self._missing_bytes and len(frame) < MAX_FRAME_BYTES:
            raise ProtocolError(RejectionReason.TRUNCATED, "only the last frame of a message may be short")
        self._parts.append(part)
        if self._missing_bytes:
            return None
        message = b"".join(self._parts)
        self._parts.clear()
        return message


class ChannelInitiator:
    """The dialer's side of the handshake: send `request`, then pass the reply to `finish`.

    `ephemeral_key` must be 32 fresh random bytes.
    """

    def __init__(self, coop_id: bytes, service: ChannelService, ephemeral_key: bytes) -> None:
        self._service = service
        self._handshake = NoiseHandshake(PROLOGUE_LABEL + coop_id, ephemeral_key)
        self.request = self._handshake.write_request(service.encode())

    def finish(self, response: bytes) -> SecureChannel:
        """Return the channel.

        Raises ProtocolError (truncated, too_large, bad_key, trailing), or decryption_failed if the listener belongs to
        another co-op or a frame was altered.
        """
        if self._handshake.read_response(response):
            raise ProtocolError(RejectionReason.TRAILING, "the handshake response must have no payload")
        return SecureChannel(self._handshake, self._service, is_initiator=True)


def accept_channel(coop_id: bytes, request: bytes, ephemeral_key: bytes) -> tuple[SecureChannel, bytes]:
    """Answer a dialer's first frame. Return the channel and the frame to send back.

    `ephemeral_key` must be 32 fresh random bytes. Raises ProtocolError (truncated, too_large, bad_key), or
    unknown_kind for an unknown service, which is also how a plaintext message appears.
    """
    handshake = NoiseHandshake(PROLOGUE_LABEL + coop_id, ephemeral_key)
    service = _SERVICES.get(handshake.read_request(request))
    if service is None:
        raise ProtocolError(RejectionReason.UNKNOWN_KIND, "the first frame does not name a known service")
    response = handshake.write_response(b"")
    return SecureChannel(handshake, service, is_initiator=False), response


def _parse_length(first_part: bytes, max_bytes: int) -> int:
    if len(first_part) < LENGTH_BYTES:
        raise ProtocolError(RejectionReason.TRUNCATED, "the frame is too short for a message length")
    length = int.from_bytes(first_part[:LENGTH_BYTES], "big")
    if length > max_bytes:
        raise ProtocolError(RejectionReason.TOO_LARGE, "the message is too large")
    return length
