"""Vectors for the encrypted channel. The peer's frames are made with the reference implementation.

See protocol/spec/core.md §6.
"""

from __future__ import annotations

from dataclasses import dataclass

from tests.conformance.reference import channel
from tests.conformance.reference.encoding import sha256
from tests.conformance.reference.hpke import derive_public_key
from tests.conformance.vectors.builders import COOP, Vector, flip_bit, make_bytes, make_seed, make_vector, share_value
from tests.conformance.vectors.wire import make_hello

SECRETS = {role: make_seed(f"{role} ephemeral key") for role in ("dialer", "listener")}
SMALL_ORDER_KEYS = {
    "zero": bytes(32),
    "one": (1).to_bytes(32, "little"),
    "order 8": bytes.fromhex("e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800"),
    "p - 1": (2**255 - 20).to_bytes(32, "little"),
    "p": (2**255 - 19).to_bytes(32, "little"),
    "zero with the unused bit set": (2**255).to_bytes(32, "little"),
}


@dataclass(frozen=True, slots=True)
class KeyAgreement:
    """The frames and the results of one key agreement."""

    first_frame: bytes
    second_frame: bytes
    handshake_hash: bytes
    dialer_key: bytes
    listener_key: bytes


def make_key_agreement(service: bytes = b"gossip", coop: bytes = COOP, payload: bytes = b"") -> KeyAgreement:
    """Return a key agreement between the two `SECRETS`. `payload` is that of frame 2."""
    first = derive_public_key(SECRETS["dialer"]) + service
    listener_public = derive_public_key(SECRETS["listener"])
    payload_key, dialer_key, listener_key = channel.mix_keys(SECRETS["dialer"], listener_public)
    digest = channel.hash_until_payload(coop, first, listener_public)
    ciphertext = channel.encrypt(payload_key, 0, payload, digest)
    return KeyAgreement(first, listener_public + ciphertext, sha256(digest + ciphertext), dialer_key, listener_key)


AGREEMENT = make_key_agreement()


def encrypt_pieces(*pieces: bytes, key: bytes = AGREEMENT.dialer_key) -> list[bytes]:
    return [channel.encrypt(key, counter, piece) for counter, piece in enumerate(pieces)]


def make_piece(data: bytes, length: int | None = None) -> bytes:
    """Return the first piece of a message, with a length that need not be true."""
    return (len(data) if length is None else length).to_bytes(4, "big") + data


def _make_case(
    name: str,
    description: str,
    receive: list[bytes] | list[str],
    expect: str = "ok",
    *,
    service: str | None = None,
    send: tuple[str, ...] = (),
) -> Vector:
    """Return a vector for the listener, or for a dialer that requests `service`."""
    role = "listener" if service is None else "dialer"
    return make_vector(
        name,
        description,
        "channel",
        expect,
        role=role,
        coop=COOP.hex(),
        secret=SECRETS[role].hex(),
        **({} if service is None else {"service": service}),
        send=list(send),
        receive=[frame if isinstance(frame, str) else frame.hex() for frame in receive],
    )


def build_channel_vectors() -> list[Vector]:
    return [*_build_listener_vectors(), *_build_dialer_vectors(), *_build_frame_vectors()]


def _build_listener_vectors() -> list[Vector]:
    first = AGREEMENT.first_frame
    key = AGREEMENT.first_frame[:32]
    return [
        _make_case(
            "listener",
            "the key agreement and a message each way",
            [first, *encrypt_pieces(make_piece(b"bread"))],
            send=(b"salt".hex(),),
        ),
        _make_case("listener, dial-back", "a known service", [key + b"dial-back"]),
        _make_case("listener, http", "the service changes the handshake hash", [key + b"http"]),
        _make_case("frame 1 empty", "no key", [b""], "truncated"),
        _make_case("frame 1 too short", "31 bytes", [key[:31]], "truncated"),
        _make_case("frame 1 too large", "65536 bytes", [f"{first.hex()} 00*{65536 - len(first)}"], "too_large"),
        _make_case("no service", "only a key", [key], "unknown_kind"),
        _make_case("unknown service", "names are case-sensitive", [key + b"GOSSIP"], "unknown_kind"),
        _make_case("service not ASCII", "arbitrary bytes", [key + b"\xff\xfe"], "unknown_kind"),
        _make_case("plaintext dialer", "an unencrypted HelloMessage", [make_hello("anna")], "unknown_kind"),
        *[
            _make_case(f"dialer's key {name}", "small order", [point + b"gossip"], "bad_key")
            for name, point in SMALL_ORDER_KEYS.items()
        ],
    ]


def _build_dialer_vectors() -> list[Vector]:
    second = AGREEMENT.second_frame
    failed = "decryption_failed"
    other_coop = make_key_agreement(coop=make_bytes("other", 32))
    http = make_key_agreement(b"http")
    invalid = [
        ("frame 2 too short", "31 bytes", second[:31], "truncated"),
        ("frame 2 without a tag", "only a key", second[:32], failed),
        ("frame 2 with an altered key", "one bit", flip_bit(second, 0), failed),
        ("frame 2 with an altered tag", "one bit", flip_bit(second), failed),
        ("frame 2 with a payload", "it must be empty", make_key_agreement(payload=b"x").second_frame, "trailing"),
        ("frame 1 reflected", "the dialer's own frame", AGREEMENT.first_frame, failed),
        ("another co-op", "the prologues differ", other_coop.second_frame, failed),
        ("service replaced", "the listener saw http in frame 1", http.second_frame, failed),
        ("plaintext listener", "an unencrypted HelloMessage", make_hello("bert"), failed),
        *[
            (f"listener's key {name}", "small order", point + second[32:], "bad_key")
            for name, point in SMALL_ORDER_KEYS.items()
        ],
    ]
    return [
        _make_case(
            "dialer",
            "the key agreement and a message each way",
            [second, *encrypt_pieces(make_piece(b"salt"), key=AGREEMENT.listener_key)],
            service="gossip",
            send=(b"bread".hex(),),
        ),
        _make_case("dialer, http", "the service changes the handshake hash", [http.second_frame], service="http"),
        *[_make_case(name, about, [frame], expect, service="gossip") for name, about, frame, expect in invalid],
    ]


def _build_frame_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, description: str, frames: list[bytes], expect: str = "ok") -> None:
        vectors.append(_make_case(name, description, [AGREEMENT.first_frame, *frames], expect))

    for length, description in (
        (0, "one piece with only the length"),
        (65515, "one full piece and no empty one"),
        (65516, "a full piece and one byte"),
        (131034, "two full pieces"),
        (131035, "two full pieces and one byte"),
        (2**21, "the largest message"),
    ):
        send = (f"61*{length}", "62")
        vectors.append(_make_case(f"send {length} bytes", description, [AGREEMENT.first_frame], send=send))

    failed = "decryption_failed"
    one, two, three = encrypt_pieces(make_piece(b"one"), make_piece(b""), make_piece(b"three"))
    add_case("three messages", "the second is empty", [one, two, three])
    add_case("altered ciphertext", "one bit", [flip_bit(one, 0)], failed)
    add_case("altered tag", "one bit", [flip_bit(one)], failed)
    add_case("shortened frame", "the last byte is missing", [one[:-1]], failed)
    add_case("extended frame", "one more byte", [one + b"\0"], failed)
    add_case("empty frame", "shorter than a tag", [b""], failed)
    add_case("repeated frame", "its nonce is used", [one, one], failed)
    add_case("dropped frame", "the next has the wrong nonce", [one, three], failed)
    add_case("reordered frames", "nonces are implicit", [two, one], failed)
    add_case("merged frames", "one Noise message per frame", [one + two], failed)
    add_case("injected plaintext", "not encrypted", [one, make_piece(b"two, in the clear")], failed)
    add_case("frame 1 repeated", "there is no second key agreement", [AGREEMENT.first_frame], failed)
    reflected = encrypt_pieces(make_piece(b"one"), key=AGREEMENT.listener_key)
    add_case("reflected frame", "each direction has its own key", reflected, failed)
    too_large = [AGREEMENT.first_frame.hex(), "00*65536"]
    vectors.append(_make_case("frame too large", "65536 bytes", too_large, "too_large"))

    add_case("empty piece", "no length", encrypt_pieces(b""), "truncated")
    add_case("piece of 3 bytes", "part of a length", encrypt_pieces(bytes(3)), "truncated")
    add_case("short first piece", "only the last may be short", encrypt_pieces(make_piece(b"ab", 3)), "truncated")
    add_case("two messages in a piece", "one at most", encrypt_pieces(make_piece(b"a") * 2), "trailing")
    add_case("message too large", "2 MiB and a byte", encrypt_pieces(make_piece(b"", 2**21 + 1)), "too_large")

    full_piece = make_piece(b"a" * 65515, 65517)
    share_value("full frame", encrypt_pieces(full_piece)[0].hex())
    add_case("message in one full piece", "65515 bytes", encrypt_pieces(make_piece(b"a" * 65515), make_piece(b"b")))
    add_case("message in two pieces", "65517 bytes", encrypt_pieces(full_piece, b"aa", make_piece(b"b")))
    add_case("incomplete message", "nothing is delivered", encrypt_pieces(full_piece))
    add_case("short second piece", "a byte is missing", encrypt_pieces(full_piece, b"a"), "truncated")
    add_case("empty second piece", "makes no progress", encrypt_pieces(full_piece, b""), "truncated")
    add_case("long second piece", "a byte too many", encrypt_pieces(full_piece, b"aaa"), "trailing")

    # The length is checked first, so a short piece shows whether it was accepted.
    for service in ("http", "dial-back"):
        agreement = make_key_agreement(service.encode())
        for length, expect in ((65515, "truncated"), (65516, "too_large")):
            frames = [agreement.first_frame, *encrypt_pieces(make_piece(b"", length), key=agreement.dialer_key)]
            vectors.append(
                _make_case(f"{service} dialer announces {length} bytes", "one piece at most", frames, expect)
            )
        frames = [agreement.second_frame, *encrypt_pieces(make_piece(b"", 65516), key=agreement.listener_key)]
        name = f"{service} listener announces 65516 bytes"
        vectors.append(
            _make_case(name, "only the dialer is limited to one piece", frames, "truncated", service=service)
        )
    return vectors
