"""Changes good data a little, and knows how it is made: lists within bytes within lists, texts, tables, archives.

Never looks at what a parser makes of it. The thing to understand: bytes that are flipped blindly end at the first
check. So whatever can be taken apart is taken apart, changed inside and put together again, signature and all.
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
    *(b"\xc4\xb0", b"\xc4\xb1", b"\xc3\x9f"),  # letters that are others, or more, in the other case
    b"<!DOCTYPE a [<!ENTITY b 'c'>]>",
)
SIGNATURE_BYTES = 64
_DIGITS = re.compile(rb"[0-9]+")
_WRITTEN_NUMBERS = (b"", b"1e999999", b"9" * 5_000, *(b"%d" % (sign * one) for one in NUMBERS for sign in (1, -1)))
_CELL_BYTES = 32
"""A shorter text may be replaced as a whole."""
_UNPACKED_BYTES = 20_000
T = TypeVar("T")
_Make = Callable[[Any], bytes]


class Quick(Random):
    """Chooses three times as fast as its parent, and not quite as evenly: nobody minds here."""

    def randrange(self, start: int, stop: int | None = None, step: int = 1) -> int:
        """Return a number below *start*, or from *start* to below *stop*."""
        return int(self.random() * start) if stop is None else start + int(self.random() * (stop - start))

    def randint(self, a: int, b: int) -> int:
        """Return a number from *a* to *b*."""
        return a + int(self.random() * (b - a + 1))

    def choice(self, seq: SupportsLenAndGetItem[T]) -> T:
        """Return one of *seq*."""
        return seq[int(self.random() * len(seq))]


class Mutator:
    """Changes data at random; the same seed changes the same in the same way."""

    def __init__(self, random: Random, parts: Sequence[bytes], most: int) -> None:
        self._random = random
        self._parts = parts
        """What other examples are made of, to be put in."""
        self._most = most

    def case(self, case: dict[str, Any], fields: Sequence[str]) -> dict[str, Any]:
        """Return a case with some of the bytes in *fields* changed; whatever else stands in it stays."""
        changed = {**case}
        for _ in range(self._random.choice((1, 1, 1, 2, 4))):
            name = self._random.choice([name for name in fields if name in changed])
            changed[name] = self._within(changed[name])
        return changed

    def _within(self, value: Any) -> Any:
        if isinstance(value, bytes):
            return self.data(value)[: self._most]
        value = value.copy()
        place = self._place(value)
        if place is None:
            return value
        if type(value) is list and self._random.random() < 0.3:
            other = self._place(value)
            match self._random.randrange(3):
                case 0 if len(value) > 1:
                    del value[place]
                case 1:
                    value.insert(other, value[place])
                case _:
                    value[place], value[other] = value[other], value[place]
        else:
            value[place] = self._within(value[place])
        return value

    def _place(self, value: Any) -> Any:
        """Return a place in a list or a map where there are bytes; None where it has none."""
        places = list(range(len(value)) if type(value) is list else value)
        while places:
            place = places.pop(self._random.randrange(len(places)))
            if _has_bytes(value[place]):
                return place
        return None

    def data(self, data: bytes) -> bytes:
        """Return *data* with something in it changed."""
        chance = self._random.random()
        if chance < 0.0005:
            return self._swollen(data)
        if chance < 0.04 and (numbers := list(islice(_DIGITS.finditer(data), 50))):
            start, end = self._random.choice(numbers).span()
            return data[:start] + self._random.choice(_WRITTEN_NUMBERS) + data[end:]
        if chance > 0.8 and len(data) < _CELL_BYTES and data.isascii():
            return self._random.choice(self._random.choice((TOKENS, _WRITTEN_NUMBERS, self._parts or TOKENS)))
        if chance > 0.15 and (taken := _taken_apart(data)) is not None:
            value, put_together = taken
            with suppress(ValueError, OverflowError, TypeError, AttributeError, LookupError, RecursionError):
                return put_together(self.value(value))
        return self._bytes(data)

    def value(self, value: Any) -> Any:
        """Return *value* with something in it changed; lists and maps are changed in place."""
        if isinstance(value, (list, dict)) and value and self._random.random() < 0.85:
            place, inner = self._random.choice(_items(value))
            match self._random.randrange(12):
                case 0:
                    del value[place]
                case 1 if isinstance(value, list):
                    value.insert(place, self._random.choice(value))
                case 1 if isinstance(value, dict):
                    value[self._random.choice((*TEXTS, f"{place}"))] = inner
                case 2:
                    value[place] = self._random.choice(_items(value))[1]
                case _:
                    value[place] = self.value(inner)
            return value
        return self._scalar(value)

    def _scalar(self, value: Any) -> Any:
        pick = self._random.choice
        if self._random.random() < 0.1:
            return pick((None, True, False, 0.5, [], {}, b"", "", pick(NUMBERS), [value], {"a": value}))
        match value:
            case bool():
                return not value
            case int() | float():
                return pick((pick(NUMBERS), value + 1, value - 1, -value))
            case str():
                return pick((pick(TEXTS), value + pick(TEXTS), self._text(value)))
            case bytes():
                return self.data(value)
            case _:
                return pick((pick(NUMBERS), pick(TEXTS), bytes(32)))

    def _text(self, value: str) -> str:
        return self._bytes(value.encode("utf-8", "replace")).decode("utf-8", "replace")

    def _bytes(self, data: bytes) -> bytes:
        changed = bytearray(data)
        for _ in range(self._random.choice((1, 1, 2, 4, 8))):
            start = self._random.randint(0, len(changed))
            end = start + self._random.choice((0, 1, 1, 2, 4, 16, 64))
            match self._random.randrange(8):
                case 0 | 1 if changed[start:end]:
                    changed[start] ^= 1 << self._random.randrange(8)
                case 2:
                    del changed[start:end]
                case 3 if self._parts:
                    part = self._random.choice(self._parts)
                    at = self._random.randint(0, len(part))
                    changed[start:end] = part[at : at + self._random.choice((4, 16, 64, 256))]
                case 4:
                    changed[start:start] = changed[start:end] * self._random.choice((1, 2, 9))
                case 5:
                    changed[start:end] = self._random.randbytes(self._random.randint(1, 4))
                case _:
                    changed[start:end] = self._random.choice(TOKENS)
        return bytes(changed)

    def _swollen(self, data: bytes) -> bytes:
        """Return as many bytes as are allowed: what is quadratic shows."""
        start = self._random.randint(0, len(data))
        part = data[start : start + self._random.choice((1, 2, 8, 64, 512))] or b"("
        part = self._random.choice((part, self._random.choice(TOKENS)))
        return (data[:start] + part * (self._most // len(part)) + data[start:])[: self._most]


def _items(value: Any) -> list[tuple[Any, Any]]:
    return list(enumerate(value)) if type(value) is list else list(value.items())


def _has_bytes(value: Any) -> bool:
    if isinstance(value, (list, dict)):
        return any(map(_has_bytes, value if isinstance(value, list) else value.values()))
    return isinstance(value, bytes)


def _packed(value: Any) -> bytes:
    return bytes(msgpack.packb(_sorted(value), unicode_errors="surrogatepass"))


def _sorted(value: Any) -> Any:
    if type(value) is dict:
        return {key: _sorted(value[key]) for key in sorted(value)}
    if type(value) is list:
        return [_sorted(one) if type(one) in (list, dict) else one for one in value]
    return value


def _taken_apart(data: bytes) -> tuple[Any, _Make] | None:
    """Say what *data* is made of, and how it is put together again."""
    if len(data) > SIGNATURE_BYTES and data[SIGNATURE_BYTES] >= 0x80:
        signature = data[:SIGNATURE_BYTES]
        with suppress(Exception):
            return _unpacked(data[SIGNATURE_BYTES:]), lambda value: signature + _packed(value)
    if data[:1] == b"x":
        with suppress(zlib.error):
            unpacked = (unpacker := zlib.decompressobj()).decompress(data, _UNPACKED_BYTES)
            if unpacker.eof:  # to pack what is longer takes more time than all that is tried with it
                return [unpacked], lambda value: zlib.compress(value[0], 1)
    if data[:2] == b"PK":
        with suppress(Exception):
            return _unzipped(data), _zipped
    if data[:1] in (b"{", b"["):
        with suppress(Exception):
            return json.loads(data), lambda value: json.dumps(value, default=repr).encode()
    if data[:1] >= b"\x80":
        with suppress(Exception):
            return _unpacked(data), _packed
    return None


def _unpacked(data: bytes) -> Any:
    value = msgpack.unpackb(data, strict_map_key=True)
    if not isinstance(value, (list, dict)):
        raise TypeError("a single number is rather a part of something else")
    return value


def _unzipped(data: bytes) -> dict[str, bytes]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def _zipped(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content if isinstance(content, bytes) else str(content))
    return packed.getvalue()
