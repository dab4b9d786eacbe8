"""Reference for canonical encoding, field types, keys and signatures (protocol/spec/core.md §2)."""

from __future__ import annotations

import hashlib
import json
import re
import zlib
from collections.abc import Callable
from fractions import Fraction
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

VectorInput = dict[str, Any]
VectorOutput = dict[str, Any]
Validator = Callable[[Any], None]
MAX_UINT64 = 2**64 - 1
ZERO_HASH = bytes(32)


class RejectionError(Exception):
    """The input was rejected; `reason` is the reason code."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


def require(condition: bool, reason: str) -> None:
    if not condition:
        raise RejectionError(reason)


def sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def unhex(text: str) -> bytes:
    """Decode space-separated parts of the form `hex` or `hex*count`: `61*3 62` is 61616162."""
    out = b""
    for part in text.split():
        digits, _, times = part.partition("*")
        out += bytes.fromhex(digits) * int(times or "1")
    return out


# Encoding


class ForbiddenValue:
    """A MessagePack float or extension. The protocol has no such type, so every validator rejects it."""

    def __init__(self, raw: bytes) -> None:
        self.raw = raw


class MsgpackReader:
    """MessagePack decoder that records violations so they can be reported in the specified order."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.offset = 0
        self.has_forbidden_type = False
        self.max_depth = 0
        self.is_noncanonical = False
        self.container_count = 0

    def read_bytes(self, number: int) -> bytes:
        require(self.offset + number <= len(self.data), "truncated")
        self.offset += number
        return self.data[self.offset - number : self.offset]

    def read_uint(self, number: int) -> int:
        return int.from_bytes(self.read_bytes(number), "big")

    def read_length(self, number: int, min_canonical: int) -> int:
        length = self.read_uint(number)
        self.is_noncanonical |= length < min_canonical
        return length

    def read_text(self, number: int) -> str:
        try:
            return self.read_bytes(number).decode("utf-8", "strict")
        except UnicodeDecodeError:
            raise RejectionError("malformed") from None

    def read_array(self, number: int, depth: int) -> list[Any]:
        require(number <= len(self.data) - self.offset, "truncated")
        self.enter_container(depth)
        return [self.read_value(depth + 1) for _ in range(number)]

    def enter_container(self, depth: int) -> None:
        self.max_depth = max(self.max_depth, depth)
        self.container_count += 1
        require(self.container_count <= 65_536, "too_large")

    def read_map(self, number: int, depth: int) -> dict[Any, Any]:
        require(2 * number <= len(self.data) - self.offset, "truncated")
        self.enter_container(depth)
        out: dict[Any, Any] = {}
        previous: bytes | None = None
        for _ in range(number):
            key = self.read_value(depth + 1)
            value = self.read_value(depth + 1)
            if type(key) is not str:
                self.has_forbidden_type = True
                continue
            self.is_noncanonical |= previous is not None and key.encode() <= previous
            previous = key.encode()
            out[key] = value
        return out

    def read_value(self, depth: int = 1) -> Any:
        require(depth < 100, "too_deep")  # prevents a stack overflow
        tag = self.read_uint(1)
        if tag < 0x80:
            return tag
        if tag < 0x90:
            return self.read_map(tag & 15, depth)
        if tag < 0xA0:
            return self.read_array(tag & 15, depth)
        if tag < 0xC0:
            return self.read_text(tag & 31)
        if tag >= 0xE0:
            return tag - 256
        match tag:
            case 0xC0:
                return None
            case 0xC1:
                raise RejectionError("malformed")
            case 0xC2 | 0xC3:
                return tag == 0xC3
            case 0xC4:
                return self.read_bytes(self.read_uint(1))
            case 0xC5:
                return self.read_bytes(self.read_length(2, 2**8))
            case 0xC6:
                return self.read_bytes(self.read_length(4, 2**16))
            case 0xC7 | 0xC8 | 0xC9:
                self.has_forbidden_type = True
                return ForbiddenValue(self.read_bytes(self.read_uint(1 << (tag - 0xC7)) + 1))
            case 0xCA | 0xCB:
                self.has_forbidden_type = True
                return ForbiddenValue(self.read_bytes(4 if tag == 0xCA else 8))
            case 0xCC | 0xCD | 0xCE | 0xCF:
                power = tag - 0xCC
                return self.read_length(1 << power, 2**7 if power == 0 else 2 ** (8 << (power - 1)))
            case 0xD0 | 0xD1 | 0xD2 | 0xD3:
                power = tag - 0xD0
                number = int.from_bytes(self.read_bytes(1 << power), "big", signed=True)
                # Non-canonical if it is non-negative or fits a shorter form.
                self.is_noncanonical |= number >= (-32 if power == 0 else -(2 ** ((8 << (power - 1)) - 1)))
                return number
            case 0xD9:
                return self.read_text(self.read_length(1, 32))
            case 0xDA:
                return self.read_text(self.read_length(2, 2**8))
            case 0xDB:
                return self.read_text(self.read_length(4, 2**16))
            case 0xDC:
                return self.read_array(self.read_length(2, 16), depth)
            case 0xDD:
                return self.read_array(self.read_length(4, 2**16), depth)
            case 0xDE:
                return self.read_map(self.read_length(2, 16), depth)
            case 0xDF:
                return self.read_map(self.read_length(4, 2**16), depth)
            case _:  # 0xD4 to 0xD8: fixext
                self.has_forbidden_type = True
                return ForbiddenValue(self.read_bytes((1 << (tag - 0xD4)) + 1))


def decode_lenient(data: bytes) -> tuple[Any, MsgpackReader]:
    """Decode a value that need not be canonical."""
    reader = MsgpackReader(data)
    value = reader.read_value()
    require(reader.offset == len(data), "trailing")
    return value, reader


def decode_canonical(data: bytes, max_bytes: int) -> Any:
    require(len(data) <= max_bytes, "too_large")
    value, reader = decode_lenient(data)
    require(reader.max_depth <= 8, "too_deep")
    require(not reader.has_forbidden_type, "forbidden_type")
    require(not reader.is_noncanonical, "not_canonical")
    return value


def encode_canonical(value: Any) -> bytes:
    """Return the canonical encoding of a value."""

    def encode_header(number: int, fix: tuple[int, int] | None, tags: tuple[int, ...]) -> bytes:
        if fix is not None and number < fix[1]:
            return bytes([fix[0] | number])
        for tag, width in zip(tags, (1, 2, 4) if len(tags) == 3 else (2, 4), strict=True):
            if number < 1 << (8 * width):
                return bytes([tag]) + number.to_bytes(width, "big")
        raise AssertionError

    if value is None:
        return b"\xc0"
    if value is True or value is False:
        return b"\xc3" if value else b"\xc2"
    if type(value) is int:
        if -32 <= value < 128:
            return (value & 0xFF).to_bytes(1, "big")
        for power in range(4):
            width = 1 << power
            if value >= 0 and value < 1 << (8 * width):
                return bytes([0xCC + power]) + value.to_bytes(width, "big")
            if value < 0 and value >= -(1 << (8 * width - 1)):
                return bytes([0xD0 + power]) + value.to_bytes(width, "big", signed=True)
    if type(value) is bytes:
        return encode_header(len(value), None, (0xC4, 0xC5, 0xC6)) + value
    if type(value) is str:
        raw = value.encode()
        return encode_header(len(raw), (0xA0, 32), (0xD9, 0xDA, 0xDB)) + raw
    if type(value) is list:
        return encode_header(len(value), (0x90, 16), (0xDC, 0xDD)) + b"".join(map(encode_canonical, value))
    assert type(value) is dict
    body = b"".join(encode_canonical(key) + encode_canonical(value[key]) for key in sorted(value, key=str.encode))
    return encode_header(len(value), (0x80, 16), (0xDE, 0xDF)) + body


def format_diagnostic(value: Any) -> str:
    """Format a value in diagnostic notation: nil, true, 12, "text", h'00', [..], {..}."""
    if value is None:
        return "nil"
    if type(value) is bool:
        return "true" if value else "false"
    if type(value) is bytes:
        return f"h'{value.hex()}'"
    if type(value) is list:
        return "[" + ", ".join(map(format_diagnostic, value)) + "]"
    if type(value) is dict:
        return (
            "{" + ", ".join(f"{format_diagnostic(key)}: {format_diagnostic(item)}" for key, item in value.items()) + "}"
        )
    return json.dumps(value)


def inflate(data: bytes, max_bytes: int) -> bytes:
    inflater = zlib.decompressobj()
    try:
        raw = inflater.decompress(data, max_bytes + 1)
    except zlib.error:
        raise RejectionError("malformed") from None
    require(len(raw) <= max_bytes, "too_large")
    require(inflater.eof, "truncated")
    require(not inflater.unused_data, "trailing")
    return raw


# Field types


def integer(low: int, high: int) -> Validator:
    def check(value: Any) -> None:
        require(type(value) is int, "wrong_shape")
        require(low <= value <= high, "out_of_range")

    return check


def decimal(low: int, high: int, places: int) -> Validator:
    def check(value: Any) -> None:
        if type(value) is not str or not re.fullmatch(r"(0|[1-9][0-9]{0,15})[.][0-9]{0,15}[1-9]", value):
            integer(low, high)(value)
        else:
            require(Fraction(value) <= high and (Fraction(value) * 10**places).denominator == 1, "out_of_range")

    return check


def format_decimal(number: Fraction | int) -> int | str:
    whole, fraction = divmod(int(number * 10**8), 10**8)
    return f"{whole}.{fraction:08}".rstrip("0") if fraction else whole


def binary(low: int, high: int | None = None) -> Validator:
    def check(value: Any) -> None:
        require(type(value) is bytes, "wrong_shape")
        if high is None:
            require(len(value) == low, "wrong_shape")
        else:
            require(low <= len(value) <= high, "out_of_range")

    return check


def has_control_chars(text: str) -> bool:
    return any(ord(char) < 0x20 or 0x7F <= ord(char) <= 0x9F for char in text)


def text_field(low: int, high: int, prefixes: tuple[str, ...] = ("",), multiline: bool = False) -> Validator:
    def check(value: Any) -> None:
        require(type(value) is str, "wrong_shape")
        stripped = value.replace("\n", "").replace("\t", "") if multiline else value
        require(
            low <= len(value.encode()) <= high and not has_control_chars(stripped) and value.startswith(prefixes),
            "out_of_range",
        )

    return check


def one_of(*choices: str) -> Validator:
    def check(value: Any) -> None:
        require(type(value) is str, "wrong_shape")
        require(value in choices, "out_of_range")

    return check


def boolean(value: Any) -> None:
    require(type(value) is bool, "wrong_shape")


def packed_array(length: int, max_items: int) -> Validator:
    def check(value: Any) -> None:
        binary(0, length * max_items)(value)
        require(len(value) % length == 0, "wrong_shape")

    return check


def array_of(low: int, high: int, item: Validator) -> Validator:
    def check(value: Any) -> None:
        require(type(value) is list, "wrong_shape")
        require(low <= len(value) <= high, "out_of_range")
        for element in value:
            item(element)

    return check


def nil_or(inner: Validator) -> Validator:
    return lambda value: None if value is None else inner(value)


def tuple_of(*items: Validator) -> Validator:
    def check(value: Any) -> None:
        require(type(value) is list and len(value) == len(items), "wrong_shape")
        for element, item in zip(value, items, strict=True):
            item(element)

    return check


def check_map(value: Any) -> None:
    require(type(value) is dict, "wrong_shape")


def check_fields(
    value: Any,
    required: dict[str, Validator],
    optional: dict[str, Validator] | None = None,
    allow_unknown: bool = False,
) -> None:
    check_map(value)
    validators = {**required, **(optional or {})}
    require(set(required) <= set(value), "wrong_shape")
    require(allow_unknown or set(value) <= set(validators), "wrong_shape")
    for name, item in value.items():
        if name in validators:
            validators[name](item)


def check_version(value: Any) -> None:
    """Reject other versions. Call this first, because their shape may differ."""
    if type(value) is dict and type(value.get("v")) is int:
        require(value["v"] == 1, "wrong_version")


# Keys and signatures

P = 2**255 - 19
L = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P


def compute_low_order_points() -> set[int]:
    """Compute the y coordinates of all points whose order divides 8, without using a published table."""

    def add(a: tuple[int, int], b: tuple[int, int]) -> tuple[int, int]:
        k = D * a[0] * b[0] * a[1] * b[1]
        x = (a[0] * b[1] + a[1] * b[0]) * pow(1 + k, -1, P)
        y = (a[1] * b[1] + a[0] * b[0]) * pow(1 - k, -1, P)
        return x % P, y % P

    seen: set[int] = set()
    y = 2
    while len(seen) < 5:  # L times any curve point has low order
        y += 1
        square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
        x = pow(square, (P + 3) // 8, P)
        if x * x % P != square:
            x = x * pow(2, (P - 1) // 4, P) % P
        if x * x % P != square:
            continue
        total = (0, 1)
        power = (x, y)
        for bit in range(L.bit_length()):
            if L >> bit & 1:
                total = add(total, power)
            power = add(power, power)
        point = (0, 1)
        for _ in range(8):
            seen.add(point[1])
            point = add(point, total)
    return seen


LOW_ORDER = compute_low_order_points()


def check_point(encoded: bytes, reason: str = "bad_key") -> None:
    require(len(encoded) == 32, reason)
    y = int.from_bytes(encoded, "little") % 2**255
    require(y < P and y not in LOW_ORDER, reason)


def check_signature(public: bytes, signature: bytes, message: bytes) -> None:
    check_point(public)
    require(len(signature) == 64, "bad_signature")
    require(int.from_bytes(signature[32:], "little") < L, "bad_signature")
    check_point(signature[:32], "bad_signature")
    try:
        Ed25519PublicKey.from_public_bytes(public).verify(signature, message)
    except (InvalidSignature, ValueError):
        raise RejectionError("bad_signature") from None


def split_signed(data: bytes, max_bytes: int) -> tuple[bytes, bytes]:
    require(len(data) > 64, "truncated")
    require(len(data) <= 64 + max_bytes, "too_large")
    return data[:64], data[64:]


def signing_input(kind: str, coop: bytes, body: bytes) -> bytes:
    return b"coopnode/" + kind.encode() + b"/v1\x00" + coop + body


def op_decode(inputs: VectorInput) -> VectorOutput:
    return {"value": format_diagnostic(decode_canonical(unhex(inputs["data"]), inputs["max_bytes"]))}


def op_inflate(inputs: VectorInput) -> VectorOutput:
    return {"raw": inflate(unhex(inputs["data"]), inputs["max_bytes"]).hex()}


def op_verify(inputs: VectorInput) -> VectorOutput:
    check_signature(unhex(inputs["public"]), unhex(inputs["signature"]), unhex(inputs["message"]))
    return {"key_id": sha256(unhex(inputs["public"]))[:8].hex()}


def op_signed(inputs: VectorInput) -> VectorOutput:
    coop = unhex(inputs["coop"])
    signature, body = split_signed(unhex(inputs["data"]), inputs["max_body"])
    check_signature(unhex(inputs["public"]), signature, signing_input(inputs["kind"], coop, body))
    return {"id": sha256(body).hex(), "signing_input": signing_input(inputs["kind"], coop, body).hex()}
