"""Mutations of decoded MessagePack values. Each changes one place, so that the rest still passes validation."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random
from typing import Any

import msgspec
from msgspec import Raw

ValuePath = tuple[Any, ...]
_DELETED = object()
_BY_TYPE: dict[type, tuple[Any, ...]] = {
    int: (-1, 0, 1, 2, 13, 255, 365, 10_000, 999_999, 10**9, 2**31, 2**48, 10**15, 2**53, 2**63, 2**64 - 1, -(2**63)),
    str: (
        *("x", "", " ", "0", "-", "/", "..", "XXX", "ZZ", "²", "٣", "ß", "İ", "\0", "\n", "\u202e", "\u2028", "\uffff"),
        *(
            "{0}{name}%s",
            "<script>",
            "'\"&",
            "1e999",
            "NaN",
            "0.0001",
            "0 x 0 g",
            "1/0 kg",
            "9" * 99 + " kg",
            "9" * 499,
        ),
        *("9999-12-31", "0000-00-00", "http://[", "http://127.0.0.1:99999", "https://", "=?utf-8?q??=@x.example"),
        *("é" * 50, "1 " * 250, "[" * 7_999, "> " * 3_999, "a" * 9_000),
    ),
    bytes: (b"", b"\xff", bytes(16), bytes(20), bytes(21), bytes(32), b"\xff" * 32, bytes(65), b"\x91" * 2_000 + b"\1"),
    bool: (False, True),
}
_OTHER_TYPES: tuple[Any, ...] = (_DELETED, None, 1, "x", b"x", True, [], {}, [[]], [None], {"": {}})
STRUCTURES: tuple[Any, ...] = (
    *(Raw(opener * depth + b"\1") for opener in (b"\x91", b"\x81\xa1a") for depth in (7, 500, 2_000)),
    Raw(b"\xdc\x20\x00" * 1_000 + bytes(9_000)),  # arrays that announce elements without having them
    *map(Raw, (b"\xc1", b"\xa1\xff", b"\xcc\x01", b"\x81\x90\x01", b"\xd6\xff\0\0\0\0", b"\x82\xa1a\1\xa1a\2")),
    float("nan"),
    [[]] * 9_000,
)
"""Values that attack the decoder."""
_MAP_KEYS = b"".join(b"\xa5%05x\0" % number for number in range(280_000))
LARGE_VALUES = (
    Raw(b"\xdd" + (2_000_000).to_bytes(4) + b"\xe0" * 2_000_000),
    Raw(b"\xdf" + (280_000).to_bytes(4) + _MAP_KEYS),
    Raw(b"\xdd\0\1\0\0" * 1_000 + bytes(70_000)),
    Raw(b"\xdc\x7d\x00" + b"\x90" * 32_000),
)
"""Values that fit only in a wire message."""
pack = msgspec.msgpack.Encoder(order="deterministic").encode
"""Encodes canonically, except for what a mutation has inserted."""


def iter_paths(value: Any) -> Iterator[tuple[ValuePath, Any]]:
    """Yield the path and value of everything inside *value*."""
    for key, item in value.items() if type(value) is dict else enumerate(value[:16]) if type(value) is list else ():
        yield (key,), item
        yield from (((key, *path), inner) for path, inner in iter_paths(item))


def replace_at(value: Any, path: ValuePath, new: Any) -> Any:
    """Return a copy of *value* that has *new* at *path*."""
    copy = value.copy()
    copy[path[0]] = replace_at(value[path[0]], path[1:], new) if path[1:] else new
    if copy[path[0]] is _DELETED:
        del copy[path[0]]
    return copy


def sweep(value: dict[str, Any], *, is_structural: bool) -> list[Any]:
    """Return each structure as an unknown field, or else one mutation of each scalar."""
    if is_structural:
        return [value | {"z": structure} for structure in STRUCTURES]
    return [replace_at(value, path, _BY_TYPE[type(old)][0]) for path, old in iter_paths(value) if type(old) in _BY_TYPE]


def mutate(value: Any, rng: Random, *, is_structural: bool = False) -> Any:
    """Return a random mutation of a list or map. Most keep the type of what they replace."""
    path, old = rng.choice([*iter_paths(value), *([(("z",), None)] if type(value) is dict else [])])
    options = _BY_TYPE.get(type(old), _OTHER_TYPES)
    if is_structural and rng.random() < 0.2:
        options = STRUCTURES
    elif rng.random() < 0.15:
        options = _OTHER_TYPES
    elif type(old) is list:
        options = ([], old[::-1], old * 2, old[:1] * 16, old[:1] * 256, old[:1] * 1_000)
    elif type(old) is bytes and rng.random() < 0.4:
        options = (old[:-1], old * 2, rng.randbytes(len(old)))
    return replace_at(value, path, rng.choice(options))
