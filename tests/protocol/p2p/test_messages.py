"""Tests for every wire message, its fields and their limits."""

from __future__ import annotations

from typing import Any, get_args

import msgpack
import pytest
from msgspec.structs import fields

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.messages import WireMessage
from tests.protocol.builders import raises_rejection
from tests.protocol.p2p.sample_messages import EXAMPLES, HASH, HEAD, LEAVES, SHORT

pytestmark = pytest.mark.quick


def encode_unchecked(message: WireMessage, **changes: Any) -> bytes:
    """Encode `message` with some fields replaced by possibly invalid values."""
    values = [changes.get(spec.name, getattr(message, spec.name)) for spec in fields(message)]
    return bytes(msgpack.packb([message.number, *values], use_bin_type=True))


def test_full_node_status_omits_mode_field() -> None:
    full = messages.StatusMessage(7, HASH, SHORT, [])
    light = messages.StatusMessage(7, HASH, SHORT, [], 0, "light")
    assert messages.encode_wire_message(full) == msgpack.packb([10, 7, HASH, SHORT, [], 0])
    assert messages.encode_wire_message(light) == msgpack.packb([10, 7, HASH, SHORT, [], 0, "light"])
    assert messages.decode_wire_message(messages.encode_wire_message(light)) == light
    assert messages.decode_wire_message(msgpack.packb([10, 7, HASH, SHORT, [], 0, "full"])) == full
    assert messages.decode_wire_message(msgpack.packb([10, 7, HASH, SHORT, [], 0, "a later word"])) != full
    for values in ([10, 7, HASH, SHORT], [10, 7, HASH, SHORT, [], 0, "light", None], [11, [], []]):
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            messages.decode_wire_message(msgpack.packb(values))
    for mode in ("", "a" * 17):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            messages.decode_wire_message(msgpack.packb([10, 7, HASH, SHORT, [], 0, mode]))


def get_example(kind: type[WireMessage]) -> WireMessage:
    return next(sample for sample in EXAMPLES if type(sample) is kind)


def test_every_message_type_has_an_example_and_unique_number() -> None:
    assert {type(sample) for sample in EXAMPLES} == set(get_args(WireMessage)) == set(messages.MESSAGE_TYPES.values())
    assert len(messages.MESSAGE_TYPES) == len(EXAMPLES) == 34


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda sample: type(sample).__name__)
def test_message_round_trips(message: WireMessage) -> None:
    assert messages.decode_wire_message(messages.encode_wire_message(message)) == message
    assert messages.decode_wire_message(encode_unchecked(message)) == message


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda sample: type(sample).__name__)
def test_message_with_missing_or_extra_field_is_rejected(message: WireMessage) -> None:
    values = msgpack.unpackb(messages.encode_wire_message(message), strict_map_key=False)
    for bad in (values[:-1], [*values, 0]):
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            messages.decode_wire_message(msgpack.packb(bad))


@pytest.mark.parametrize("message", EXAMPLES, ids=lambda sample: type(sample).__name__)
def test_every_field_is_type_checked(message: WireMessage) -> None:
    for spec in fields(message):
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            messages.decode_wire_message(encode_unchecked(message, **{spec.name: {"a": 1.5}}))


SHAPE = RejectionReason.WRONG_SHAPE
RANGE = RejectionReason.OUT_OF_RANGE


@pytest.mark.parametrize(
    ("kind", "changes", "reason"),
    [
        (messages.HelloMessage, {"version": 256}, RANGE),
        (messages.HelloMessage, {"log": []}, RANGE),
        (messages.HelloMessage, {"log": [bytes(64)]}, RANGE),
        (messages.StatusMessage, {"your_heads": [HEAD] * 17}, RANGE),
        (messages.PushMessage, {"heads": [bytes(65)] * 1001}, RANGE),
        (messages.PushMessage, {"statements": [bytes(17_000)]}, RANGE),
        (messages.DeltaRequest, {"stream": 16}, RANGE),
        (messages.DeltaResponse, {"segments": [[5, []]]}, RANGE),
        (messages.DeltaResponse, {"segments": [[5, [["", b"body"]]]]}, RANGE),
        (messages.DeltaResponse, {"segments": [[5, [["listing", b""]]]]}, RANGE),
        (messages.TrieRequest, {"request": 2**32}, RANGE),
        (messages.TrieRequest, {"prefixes": [""] * 257}, RANGE),
        (messages.TrieRequest, {"prefixes": ["g"]}, SHAPE),
        (messages.TrieRequest, {"prefixes": ["A"]}, SHAPE),
        (messages.TrieRequest, {"prefixes": ["0" * 65]}, SHAPE),
        (messages.TrieRequest, {"prefixes": [b"0"]}, SHAPE),
        (messages.TrieRequest, {"collection": "x" * 33}, RANGE),
        (messages.TrieResponse, {"items": [[]]}, SHAPE),
        (messages.TrieResponse, {"items": [["", 0]]}, SHAPE),
        (messages.TrieResponse, {"items": [[0, 1, b""]]}, SHAPE),
        (messages.TrieResponse, {"items": [["", 2, b""]]}, RANGE),
        (messages.TrieResponse, {"items": [["", False, LEAVES]]}, SHAPE),
        (messages.TrieResponse, {"items": [["", True, b"chunk"]]}, SHAPE),
        (messages.TrieResponse, {"items": [["", 1.0, b"chunk"]]}, SHAPE),
        (messages.TrieResponse, {"items": [["", 1, "chunk"]]}, SHAPE),
        (messages.TrieResponse, {"items": [["", 0, LEAVES[:15]]]}, RANGE),
        (messages.TrieResponse, {"items": [["", 0, [*LEAVES[:15], [0, 0]]]]}, SHAPE),
        (messages.TrieResponse, {"head": b""}, RANGE),
        (messages.PingMessage, {"nonce": -1}, RANGE),
        (messages.BusyMessage, {"retry_ms": 0}, RANGE),
        (messages.BusyMessage, {"retry_ms": 60_001}, RANGE),
        (messages.CloseMessage, {"reason": ""}, RANGE),
        (messages.CloseMessage, {"detail": "\x1b[2J"}, RANGE),
        (messages.CloseMessage, {"detail": "x" * 501}, RANGE),
        (messages.ReconcileRequest, {"ranges": []}, RANGE),
        (messages.ReconcileRequest, {"ranges": [[b"", 0, b""]]}, SHAPE),
        (messages.ReconcileRequest, {"ranges": [[b"", 1, bytes(15)]]}, SHAPE),
        (messages.ReconcileRequest, {"ranges": [[b"", 2, bytes(9)]]}, SHAPE),
        (messages.ReconcileRequest, {"ranges": [[b"", 3, [b"", b""]]]}, RANGE),
        (messages.ReconcileRequest, {"ranges": [[b"\x01", 0, None], [b"\x01", 0, None]]}, RANGE),
        (messages.ReconcileRequest, {"ranges": [[b"", 0, None], [b"", 0, None]]}, RANGE),
        (messages.ReconcileResponse, {"ranges": [[b"", 2, bytes(31)]]}, SHAPE),
        (messages.ReconcileResponse, {"ranges": [[b"", 2, bytes(32 * 1001)]]}, RANGE),
        (messages.ItemsRequest, {"ids": []}, RANGE),
        (messages.ItemsRequest, {"ids": [HASH] * 1001}, RANGE),
    ],
)
def test_field_out_of_bounds_is_rejected(
    kind: type[WireMessage], changes: dict[str, Any], reason: RejectionReason
) -> None:
    assert messages.decode_wire_message(encode_unchecked(get_example(kind))) == get_example(kind)
    with raises_rejection(reason):
        messages.decode_wire_message(encode_unchecked(get_example(kind), **changes))


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b"", RejectionReason.TRUNCATED),
        (b"\xc1", RejectionReason.MALFORMED),
        (b"\x92\x14\x01\x01", RejectionReason.TRAILING),
        (b"\x91" * 2000 + b"\x00", RejectionReason.TOO_DEEP),
        (b"\x92\x14\x81\x90\x01", RejectionReason.FORBIDDEN_TYPE),
        (b"\x92\x63\x01", RejectionReason.UNKNOWN_KIND),
        (b"\x92\xc3\x01", RejectionReason.WRONG_SHAPE),
        (b"\x90", RejectionReason.WRONG_SHAPE),
        (b"\x14", RejectionReason.WRONG_SHAPE),
        (b"\x80", RejectionReason.WRONG_SHAPE),
        (bytes(2 * 1024 * 1024 + 1), RejectionReason.TOO_LARGE),
    ],
)
def test_malformed_message_is_rejected(data: bytes, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        messages.decode_wire_message(data)


def test_noncanonical_message_is_accepted() -> None:
    assert (
        messages.decode_wire_message(b"\x92\x14\x01")
        == messages.decode_wire_message(b"\x92\x14\xcd\x00\x01")
        == messages.PingMessage(1)
    )
