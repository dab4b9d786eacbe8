"""The encrypted channel: interoperability with `noiseprotocol`, invalid frames and the binding to a session."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from noise.connection import Keypair, NoiseConnection

from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.channel import ChannelInitiator, ChannelService, SecureChannel, accept_channel
from coopnode.protocol.p2p.session import PeerSession, SessionClosed, SessionEvent, SessionOpened, SessionRole
from tests.protocol.builders import (
    COOP,
    OTHER_COOP,
    derive_bytes,
    make_local_peer,
    make_member,
    make_sessions,
    raises_rejection,
)

# `noiseprotocol` warns whenever it is given a fixed ephemeral key.
pytestmark = pytest.mark.filterwarnings("ignore:One of ephemeral keypairs is already set")
DIALER_KEY = derive_bytes("dialer's ephemeral key")
LISTENER_KEY = derive_bytes("listener's ephemeral key")
PIECE_BYTES = 65_519
BOUNDARY_LENGTHS = (0, 1, 65_514, 65_515, 65_516, 131_034, 131_035, MAX_MESSAGE_BYTES)


def open_channel(dialer_key: bytes = DIALER_KEY, listener_key: bytes = LISTENER_KEY) -> tuple[SecureChannel, ...]:
    initiator = ChannelInitiator(COOP, ChannelService.GOSSIP, dialer_key)
    listener, response = accept_channel(COOP, initiator.request, listener_key)
    return initiator.finish(response), listener


def start_noiseprotocol(role: SessionRole) -> NoiseConnection:
    """Return the independent implementation, set up from the specification."""
    peer = NoiseConnection.from_name(b"Noise_NN_25519_ChaChaPoly_SHA256")
    peer.set_prologue(b"coopnode/channel/1" + COOP)
    if role is SessionRole.DIALER:
        peer.set_as_initiator()
    else:
        peer.set_as_responder()
    peer.set_keypair_from_private_bytes(Keypair.EPHEMERAL, DIALER_KEY if role is SessionRole.DIALER else LISTENER_KEY)
    peer.start_handshake()
    return peer


def connect_to_noiseprotocol(
    own_role: SessionRole = SessionRole.LISTENER, service: ChannelService = ChannelService.GOSSIP
) -> tuple[SecureChannel, NoiseConnection, NoiseConnection]:
    """Return our channel, its peer, and a twin that has our role and key and so must produce our bytes."""
    dialer = start_noiseprotocol(SessionRole.DIALER)
    listener = start_noiseprotocol(SessionRole.LISTENER)
    request = bytes(dialer.write_message(service.value.encode("ascii")))
    listener.read_message(request)
    response = bytes(listener.write_message())
    dialer.read_message(response)
    if own_role is SessionRole.DIALER:
        initiator = ChannelInitiator(COOP, service, DIALER_KEY)
        assert initiator.request == request
        return initiator.finish(response), listener, dialer
    channel, own_response = accept_channel(COOP, request, LISTENER_KEY)
    assert own_response == response
    return channel, dialer, listener


def add_length(data: bytes, length: int | None = None) -> bytes:
    return (len(data) if length is None else length).to_bytes(4, "big") + data


def flip_bit(data: bytes, bit: int) -> bytes:
    return (int.from_bytes(data, "big") ^ 1 << bit).to_bytes(len(data), "big")


@pytest.mark.parametrize("service", ChannelService)
@pytest.mark.parametrize("role", SessionRole)
def test_same_bytes_and_handshake_hash_as_noiseprotocol(role: SessionRole, service: ChannelService) -> None:
    channel, peer, twin = connect_to_noiseprotocol(role, service)
    assert channel.service is service
    assert channel.handshake_hash == peer.get_handshake_hash()
    for length in BOUNDARY_LENGTHS:
        message = (derive_bytes(f"message {length}") * (length // 32 + 1))[:length]
        plaintext = add_length(message)
        pieces = [plaintext[start : start + PIECE_BYTES] for start in range(0, len(plaintext), PIECE_BYTES)]
        frames = channel.encrypt(message)
        assert frames == [twin.encrypt(piece) for piece in pieces]
        assert [peer.decrypt(frame) for frame in frames] == pieces
        if len(pieces) == 1 or role is SessionRole.DIALER or service is ChannelService.GOSSIP:
            assert [channel.decrypt(peer.encrypt(piece)) for piece in pieces] == [None] * (len(pieces) - 1) + [message]


@pytest.mark.parametrize("service", [ChannelService.HTTP, ChannelService.DIAL_BACK])
def test_anonymous_dialer_is_limited_to_one_frame(service: ChannelService) -> None:
    channel, peer, _ = connect_to_noiseprotocol(SessionRole.LISTENER, service)
    message = bytes(PIECE_BYTES - 4)
    assert channel.decrypt(peer.encrypt(add_length(message))) == message
    with pytest.raises(ProtocolError, match="too_large"):
        channel.decrypt(peer.encrypt(add_length(message, len(message) + 1)))


# Key agreement


def test_any_altered_bit_fails_the_key_agreement() -> None:
    def agree(alter_request: Callable[[bytes], bytes], alter_response: Callable[[bytes], bytes]) -> None:
        initiator = ChannelInitiator(COOP, ChannelService.HTTP, DIALER_KEY)
        initiator.finish(alter_response(accept_channel(COOP, alter_request(initiator.request), LISTENER_KEY)[1]))

    agree(bytes, bytes)
    for bit in range(8 * (32 + len("http"))):
        with pytest.raises(ProtocolError):
            agree(lambda frame, bit=bit: flip_bit(frame, bit), bytes)  # type: ignore[misc]  # default argument
    for bit in range(8 * 48):
        with raises_rejection(RejectionReason.DECRYPTION_FAILED):
            agree(bytes, lambda frame, bit=bit: flip_bit(frame, bit))  # type: ignore[misc]  # default argument


@pytest.mark.parametrize(("coop_id", "service"), [(OTHER_COOP, b"gossip"), (COOP, b"http")], ids=["co-op", "service"])
def test_sides_must_agree_on_coop_and_service(coop_id: bytes, service: bytes) -> None:
    initiator = ChannelInitiator(COOP, ChannelService.GOSSIP, DIALER_KEY)
    _, response = accept_channel(coop_id, initiator.request[:32] + service, LISTENER_KEY)
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        initiator.finish(response)


def test_plaintext_dialer_is_rejected() -> None:
    (hello,) = make_sessions()[0].data_to_send()
    with raises_rejection(RejectionReason.UNKNOWN_KIND):
        accept_channel(COOP, hello, LISTENER_KEY)


def test_response_with_payload_is_rejected() -> None:
    initiator = ChannelInitiator(COOP, ChannelService.GOSSIP, DIALER_KEY)
    peer = start_noiseprotocol(SessionRole.LISTENER)
    peer.read_message(initiator.request)
    with raises_rejection(RejectionReason.TRAILING):
        initiator.finish(bytes(peer.write_message(b"x")))


def test_recorded_channel_cannot_be_replayed() -> None:
    dialer, first_listener = open_channel()
    _, listener = open_channel(listener_key=derive_bytes("fresh key"))
    assert listener.handshake_hash != first_listener.handshake_hash
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        listener.decrypt(dialer.encrypt(b"order")[0])


# Frames


def test_oversized_message_is_not_sent() -> None:
    dialer, listener = open_channel()
    with pytest.raises(InternalError):
        dialer.encrypt(bytes(MAX_MESSAGE_BYTES + 1))
    assert listener.decrypt(dialer.encrypt(b"next")[0]) == b"next"


TAMPERED_FRAMES: dict[str, Callable[[list[bytes]], list[bytes]]] = {
    "altered": lambda frames: [flip_bit(frames[0], 130)],
    "truncated": lambda frames: [frames[0][:-1]],
    "extended": lambda frames: [frames[0] + b"\0"],
    "empty": lambda frames: [b""],
    "injected": lambda frames: [frames[0], bytes(87)],
    "repeated": lambda frames: [frames[0], frames[0]],
    "dropped": lambda frames: [frames[0], frames[2]],
    "reordered": lambda frames: [frames[1]],
    "reflected": lambda frames: open_channel()[1].encrypt(b"one"),
}


@pytest.mark.parametrize("attack", TAMPERED_FRAMES)
def test_tampered_frame_ends_the_channel(attack: str) -> None:
    dialer, listener = open_channel()
    frames = [frame for message in (b"one", b"two", b"three") for frame in dialer.encrypt(message)]
    *intact, tampered = TAMPERED_FRAMES[attack](frames)
    assert [listener.decrypt(frame) for frame in intact] == [b"one"] * len(intact)
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        listener.decrypt(tampered)
    # Even the frame that was due is now refused, so an attacker gets one guess per channel.
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        listener.decrypt(frames[len(intact)])


FULL_PIECE = add_length(bytes(PIECE_BYTES - 4), PIECE_BYTES - 2)
"""The first piece of a message that has two more bytes."""
INVALID_PIECES: dict[str, tuple[list[bytes], RejectionReason]] = {
    "no length": ([b""], RejectionReason.TRUNCATED),
    "partial length": ([bytes(3)], RejectionReason.TRUNCATED),
    "oversized message": ([add_length(b"", MAX_MESSAGE_BYTES + 1)], RejectionReason.TOO_LARGE),
    "short first piece": ([FULL_PIECE[:-1]], RejectionReason.TRUNCATED),
    "short last piece": ([FULL_PIECE, b"a"], RejectionReason.TRUNCATED),
    "empty last piece": ([FULL_PIECE, b""], RejectionReason.TRUNCATED),
    "long last piece": ([FULL_PIECE, b"abc"], RejectionReason.TRAILING),
    "two messages": ([add_length(b"a") * 2], RejectionReason.TRAILING),
}


@pytest.mark.parametrize("name", INVALID_PIECES)
def test_invalid_piece_ends_the_channel(name: str) -> None:
    (*valid, invalid), reason = INVALID_PIECES[name]
    channel, peer, _ = connect_to_noiseprotocol()
    for piece in valid:
        assert channel.decrypt(peer.encrypt(piece)) is None
    for piece in (invalid, add_length(b"valid")):
        with raises_rejection(reason):
            channel.decrypt(peer.encrypt(piece))


def test_oversized_frame_is_rejected() -> None:
    channel, peer, _ = connect_to_noiseprotocol()
    with raises_rejection(RejectionReason.TOO_LARGE):
        channel.decrypt(peer.encrypt(add_length(bytes(PIECE_BYTES - 3))))


# Channel binding


def forward_handshake(dialer_path: tuple[SecureChannel, ...], listener_path: tuple[SecureChannel, ...]) -> list[object]:
    """Run a session handshake and return how it ends at each member.

    Each path lists the channel ends that a member's messages pass, starting with the member's own.
    """
    paths = dialer_path, listener_path
    sessions = [
        PeerSession(make_local_peer(make_member(number)), role, path[0].handshake_hash, 0)
        for number, role, path in zip((1, 2), SessionRole, paths, strict=True)
    ]
    events: list[list[SessionEvent]] = [[], []]
    for sender in (0, 1, 0):
        for message in sessions[sender].data_to_send():
            for source, target in zip(paths[sender][::2], paths[sender][1::2], strict=True):
                (frame,) = source.encrypt(message)
                assert target.decrypt(frame) == message
            # An attacker would not pass on that one side has given up.
            if not isinstance(messages.decode_wire_message(message), messages.CloseMessage):
                events[1 - sender] += sessions[1 - sender].receive(message, 0)
    return [event.reason if isinstance(event, SessionClosed) else type(event) for (event,) in events]


def test_session_opens_on_one_channel() -> None:
    ends = open_channel()
    assert forward_handshake(ends, ends[::-1]) == [SessionOpened] * 2


def test_attacker_cannot_forward_the_handshake_between_two_channels() -> None:
    """The attacker runs its own key agreement with each member and forwards Hello and Auth unchanged."""
    attacker_key = derive_bytes("attacker's ephemeral key")
    ends = *open_channel(listener_key=attacker_key), *open_channel(dialer_key=attacker_key)
    assert forward_handshake(ends, ends[::-1]) == [RejectionReason.BAD_SIGNATURE] * 2
