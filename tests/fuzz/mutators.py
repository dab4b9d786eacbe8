"""Structure-aware mutators for MessagePack, JSON, zlib, ZIP and text inputs.

Blind byte flips rarely get past the first check, so inputs are decoded where possible, mutated inside and re-encoded
with their signature. The mutators use no feedback from the parsers.
"""

from __future__ import annotations

import io
import json
import re
import zipfile
import zlib
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import islice
from random import Random
from typing import TYPE_CHECKING, Any, TypeVar

import msgpack

if TYPE_CHECKING:
    from _typeshed import SupportsLenAndGetItem

NUMBERS = (0, 1, -1, 15, 127, 128, 255, 2**16, 2**31, 2**32, 2**48, 2**53, 2**53 + 1, 10**15 + 1, 2**63 - 1, 2**64 - 1)
TEXTS = ("", " ", "\0", "\u202e", "é", "\ud800", "0", "-1", "1e9", "1e999", "NaN", "Infinity", "٣", "½", "²", "a" * 300)
TOKENS = (
    *b"\" ' , ; < > </ & &x; &#0; <![CDATA[ ]]> { } [ ] : null x ( ) % / = -1 1e999 NaN 0.0000001 1.234,56".split(),
    *(b"\0", b"\xff\xfe", b"\xef\xbb\xbf", b"\t", b"\n", b"\r\n", b"\\u0000", b"\\ud800", b"9" * 30, b" x "),
    *(b"\xd9\xa3", b"\xc2\xbd", b"\xc2\xb2", b"\xe2\x80\xae", b"\xf0\x9f\x8d\x9e", b"\xed\xa0\x80", b"\xff"),
    *(b"\xc4\xb0", b"\xc4\xb1", b"\xc3\x9f"),  # Letters that change identity or length when case-mapped.
    b"<!DOCTYPE a [<!ENTITY b 'c'>]>",
)
SIGNATURE_BYTES = 64
_DIGITS = re.compile(rb"[0-9]+")
_NUMBER_LITERALS = (
    b"",
    b"1e999999",
    b"9" * 5_000,
    *(b"%d" % (sign * number) for number in NUMBERS for sign in (1, -1)),
)
_MAX_CELL_BYTES = 32
"""Shorter ASCII inputs may be replaced entirely."""
_MAX_INFLATED_BYTES = 20_000
T = TypeVar("T")
_Encoder = Callable[[Any], bytes]


class FastRandom(Random):
    """Three times faster than `Random`, at the cost of a slightly uneven distribution."""

    def randrange(self, start: int, stop: int | None = None, step: int = 1) -> int:
        """Return an integer in [0, start), or in [start, stop)."""
        return int(self.random() * start) if stop is None else start + int(self.random() * (stop - start))

    def randint(self, a: int, b: int) -> int:
        """Return an integer in [a, b]."""
        return a + int(self.random() * (b - a + 1))

    def choice(self, seq: SupportsLenAndGetItem[T]) -> T:
        """Return a random element."""
        return seq[int(self.random() * len(seq))]


class CaseMutator:
    """Mutates inputs at random. Deterministic for a given seed."""

    def __init__(self, rng: Random, fragments: Sequence[bytes], max_bytes: int) -> None:
        self._rng = rng
        self._fragments = fragments
        """Byte strings from other cases, used for splicing."""
        self._max_bytes = max_bytes

    def mutate_case(self, case: dict[str, Any], fields: Sequence[str]) -> dict[str, Any]:
        """Return a copy of a case with some of the bytes in `fields` mutated."""
        mutated = {**case}
        for _ in range(self._rng.choice((1, 1, 1, 2, 4))):
            name = self._rng.choice([name for name in fields if name in mutated])
            mutated[name] = self._mutate_nested(mutated[name])
        return mutated

    def _mutate_nested(self, value: Any) -> Any:
        if isinstance(value, bytes):
            return self.mutate_data(value)[: self._max_bytes]
        value = value.copy()
        position = self._pick_position(value)
        if position is None:
            return value
        if type(value) is list and self._rng.random() < 0.3:
            other = self._pick_position(value)
            match self._rng.randrange(3):
                case 0 if len(value) > 1:
                    del value[position]
                case 1:
                    value.insert(other, value[position])
                case _:
                    value[position], value[other] = value[other], value[position]
        else:
            value[position] = self._mutate_nested(value[position])
        return value

    def _pick_position(self, value: Any) -> Any:
        """Return a random index or key whose value contains bytes, or None if there is none."""
        candidates = list(range(len(value)) if type(value) is list else value)
        while candidates:
            position = candidates.pop(self._rng.randrange(len(candidates)))
            if _has_bytes(value[position]):
                return position
        return None

    def mutate_data(self, data: bytes) -> bytes:
        """Return a mutated copy of `data`, preserving its structure where possible."""
        roll = self._rng.random()
        if roll < 0.0005:
            return self._grow_to_limit(data)
        if roll < 0.04 and (numbers := list(islice(_DIGITS.finditer(data), 50))):
            start, end = self._rng.choice(numbers).span()
            return data[:start] + self._rng.choice(_NUMBER_LITERALS) + data[end:]
        if roll > 0.8 and len(data) < _MAX_CELL_BYTES and data.isascii():
            return self._rng.choice(self._rng.choice((TOKENS, _NUMBER_LITERALS, self._fragments or TOKENS)))
        if roll > 0.15 and (decoded := _decode_structure(data)) is not None:
            value, encode = decoded
            with suppress(ValueError, OverflowError, TypeError, AttributeError, LookupError, RecursionError):
                return encode(self.mutate_value(value))
        return self._mutate_bytes(data)

    def mutate_value(self, value: Any) -> Any:
        """Return a mutated value. Lists and dicts are modified in place."""
        if isinstance(value, (list, dict)) and value and self._rng.random() < 0.85:
            position, inner = self._rng.choice(_items(value))
            match self._rng.randrange(12):
                case 0:
                    del value[position]
                case 1 if isinstance(value, list):
                    value.insert(position, self._rng.choice(value))
                case 1 if isinstance(value, dict):
                    value[self._rng.choice((*TEXTS, f"{position}"))] = inner
                case 2:
                    value[position] = self._rng.choice(_items(value))[1]
                case _:
                    value[position] = self.mutate_value(inner)
            return value
        return self._mutate_scalar(value)

    def _mutate_scalar(self, value: Any) -> Any:
        pick = self._rng.choice
        if self._rng.random() < 0.1:
            return pick((None, True, False, 0.5, [], {}, b"", "", pick(NUMBERS), [value], {"a": value}))
        match value:
            case bool():
                return not value
            case int() | float():
                return pick((pick(NUMBERS), value + 1, value - 1, -value))
            case str():
                return pick((pick(TEXTS), value + pick(TEXTS), self._mutate_text(value)))
            case bytes():
                return self.mutate_data(value)
            case _:
                return pick((pick(NUMBERS), pick(TEXTS), bytes(32)))

    def _mutate_text(self, value: str) -> str:
        return self._mutate_bytes(value.encode("utf-8", "replace")).decode("utf-8", "replace")

    def _mutate_bytes(self, data: bytes) -> bytes:
        mutated = bytearray(data)
        for _ in range(self._rng.choice((1, 1, 2, 4, 8))):
            start = self._rng.randint(0, len(mutated))
            end = start + self._rng.choice((0, 1, 1, 2, 4, 16, 64))
            match self._rng.randrange(8):
                case 0 | 1 if mutated[start:end]:
                    mutated[start] ^= 1 << self._rng.randrange(8)
                case 2:
                    del mutated[start:end]
                case 3 if self._fragments:
                    part = self._rng.choice(self._fragments)
                    offset = self._rng.randint(0, len(part))
                    mutated[start:end] = part[offset : offset + self._rng.choice((4, 16, 64, 256))]
                case 4:
                    mutated[start:start] = mutated[start:end] * self._rng.choice((1, 2, 9))
                case 5:
                    mutated[start:end] = self._rng.randbytes(self._rng.randint(1, 4))
                case _:
                    mutated[start:end] = self._rng.choice(TOKENS)
        return bytes(mutated)

    def _grow_to_limit(self, data: bytes) -> bytes:
        """Repeat a fragment up to the size limit, to expose quadratic behavior."""
        start = self._rng.randint(0, len(data))
        part = data[start : start + self._rng.choice((1, 2, 8, 64, 512))] or b"("
        part = self._rng.choice((part, self._rng.choice(TOKENS)))
        return (data[:start] + part * (self._max_bytes // len(part)) + data[start:])[: self._max_bytes]


def _items(value: Any) -> list[tuple[Any, Any]]:
    return list(enumerate(value)) if type(value) is list else list(value.items())


def _has_bytes(value: Any) -> bool:
    if isinstance(value, (list, dict)):
        return any(map(_has_bytes, value if isinstance(value, list) else value.values()))
    return isinstance(value, bytes)


def _pack(value: Any) -> bytes:
    return bytes(msgpack.packb(_sort_keys(value), unicode_errors="surrogatepass"))


def _sort_keys(value: Any) -> Any:
    if type(value) is dict:
        return {key: _sort_keys(value[key]) for key in sorted(value)}
    if type(value) is list:
        return [_sort_keys(item) if type(item) in (list, dict) else item for item in value]
    return value


def _decode_structure(data: bytes) -> tuple[Any, _Encoder] | None:
    """Return the decoded value and a function that re-encodes it, or None if the format is unknown."""
    if len(data) > SIGNATURE_BYTES and data[SIGNATURE_BYTES] >= 0x80:
        signature = data[:SIGNATURE_BYTES]
        with suppress(Exception):
            return _unpack(data[SIGNATURE_BYTES:]), lambda value: signature + _pack(value)
    if data[:1] == b"x":
        with suppress(zlib.error):
            unpacked = (unpacker := zlib.decompressobj()).decompress(data, _MAX_INFLATED_BYTES)
            if unpacker.eof:  # Recompressing longer data would cost more than parsing it.
                return [unpacked], lambda value: zlib.compress(value[0], 1)
    if data[:2] == b"PK":
        with suppress(Exception):
            return _unzip(data), _zip
    if data[:1] in (b"{", b"["):
        with suppress(Exception):
            return json.loads(data), lambda value: json.dumps(value, default=repr).encode()
    if data[:1] >= b"\x80":
        with suppress(Exception):
            return _unpack(data), _pack
    return None


def _unpack(data: bytes) -> Any:
    value = msgpack.unpackb(data, strict_map_key=True)
    if not isinstance(value, (list, dict)):
        raise TypeError("a bare scalar is probably a fragment of another format")
    return value


def _unzip(data: bytes) -> dict[str, bytes]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def _zip(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content if isinstance(content, bytes) else str(content))
    return packed.getvalue()
