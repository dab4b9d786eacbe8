"""Canonical encoding: the strict MessagePack subset used for all signed data.

Each value has exactly one encoding. `decode` enforces this by re-encoding and comparing, and never normalizes its
input. See protocol/spec/core.md §2.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import msgpack
import msgspec

from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_CONTAINERS, MAX_DEPTH, MAX_MESSAGE_VALUES, MAX_VALUE_BYTES, MIB

# Reused because each new Packer allocates 1 MB. This is thread-safe: it does not release the GIL while packing values
# produced by `unpack` or `_sort_maps`.
_pack = msgpack.Packer(use_bin_type=True).pack
_scan = msgspec.msgpack.Decoder(msgspec.Raw).decode
_decode_fast = msgspec.msgpack.Decoder().decode
_encode_fast = msgspec.msgpack.Encoder().encode
_MAX_UNSCANNED_BYTES = 256
_ARRAY_MARKERS = frozenset((*range(0x90, 0xA0), 0xDC, 0xDD))
_MAP_MARKERS = frozenset((*range(0x80, 0x90), 0xDE, 0xDF))

# nil, bool, int, str, bin, array or map. Typed as Any because callers validate the shape field by field.
Value = Any


def encode(value: Value) -> bytes:
    """Encode `value` canonically, with sorted map keys and the shortest integers and lengths.

    Raises InternalError for floats, non-string keys and other unsupported types.
    """
    try:
        return bytes(_pack(_sort_maps(value)))
    except (TypeError, ValueError, OverflowError) as error:
        raise InternalError(f"cannot encode: {error}") from error


def encode_checked(value: Value) -> bytes:
    """Like `encode`, but faster, for a value that has passed `check_types`."""
    try:
        return _encode_fast(value)
    except (ValueError, OverflowError) as error:
        raise InternalError(f"cannot encode: {error}") from error


def decode(data: bytes, max_bytes: int, *, max_depth: int = MAX_DEPTH) -> Value:
    """Decode exactly one canonically encoded value.

    Raises ProtocolError (too_large, truncated, trailing, malformed, too_deep, forbidden_type, not_canonical).
    """
    if len(data) > max_bytes:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"got {len(data)} bytes, but the limit is {max_bytes}")
    if (value := try_unpack_shortest(data)) is not None:
        try:
            check_types(value, max_depth)
        except ProtocolError:
            pass
        else:
            return value
    # Slow path: check the rules in specification order to report the right reason.
    value = unpack(data)
    check_types(value, max_depth)
    if _pack(value) != data:
        raise ProtocolError(RejectionReason.NOT_CANONICAL, "the value does not use its shortest encoding")
    return value


def try_unpack_shortest(data: bytes) -> Value | None:
    """Quickly decode a small value in its shortest encoding. Return None for anything else, which needs `decode`.

    Checks neither types nor key order; see `check_types`.
    """
    if len(data) > MAX_VALUE_BYTES:
        return None
    try:
        _scan(data)  # for the same reason as `_check_complete`
        value = _decode_fast(data)
        return value if _encode_fast(value) == data else None
    except (msgspec.MsgspecError, ValueError, TypeError, OverflowError, RecursionError):
        return None


def unpack(data: bytes) -> Value:
    """Decode one MessagePack value without checking canonicity. The caller must limit its size.

    Containers are counted while decoding large inputs, because 2 MB can encode two million empty lists that take 140 MB
    of memory.
    """
    # Decode timestamps as floats, which are rejected later. Timestamp objects are ten times slower to create.
    hooks: dict[str, Any] = {} if len(data) <= MAX_CONTAINERS else _make_container_limit_hooks()
    try:
        if len(data) > _MAX_UNSCANNED_BYTES:
            _check_complete(data)
        return msgpack.unpackb(
            data, raw=False, strict_map_key=False, use_list=True, ext_hook=_reject_extension, timestamp=1, **hooks
        )
    except msgpack.ExtraData as error:
        raise ProtocolError(RejectionReason.TRAILING, "unexpected bytes after the value") from error
    except (msgpack.StackError, RecursionError) as error:
        raise ProtocolError(RejectionReason.TOO_DEEP, "values are nested too deeply") from error
    except msgpack.FormatError as error:
        raise ProtocolError(RejectionReason.MALFORMED, "the data is not valid MessagePack") from error
    except UnicodeDecodeError as error:
        raise ProtocolError(RejectionReason.MALFORMED, "a string is not valid UTF-8") from error
    except TypeError as error:  # An array or map was used as a map key.
        raise ProtocolError(RejectionReason.FORBIDDEN_TYPE, "a map key is not a string") from error
    except ValueError as error:
        if "incomplete" in str(error) or "exceeds" in str(error):
            # "exceeds" means that a length field is larger than the remaining data.
            raise ProtocolError(RejectionReason.TRUNCATED, "the data ends in the middle of a value") from error
        raise ProtocolError(RejectionReason.MALFORMED, f"the data is not valid MessagePack: {error}") from error


def _check_complete(data: bytes) -> None:
    """Reject arrays that lack their elements. msgpack would allocate them all: 128 MB for a record of 16 kB."""
    try:
        _scan(data)
    except msgspec.DecodeError as error:
        if "truncated" in str(error):
            raise ProtocolError(RejectionReason.TRUNCATED, "the data ends in the middle of a value") from error
        if "trailing" not in str(error):
            raise ProtocolError(RejectionReason.MALFORMED, "the data is not valid MessagePack") from error


def check_value_count(data: bytes, max_values: int = MAX_MESSAGE_VALUES) -> None:
    """Raise ProtocolError (too_large) if MessagePack data has too many values, counting containers and map keys.

    Builds none of them and lets other threads run, unlike a decoder written in C. Other errors are left to the decoder.
    """
    if len(data) <= max_values:
        return
    unpacker = msgpack.Unpacker(read_size=len(data), max_buffer_size=len(data))
    declared = 1
    read = 0
    for start in range(0, len(data), MIB):
        unpacker.feed(data[start : start + MIB])
    with suppress(IndexError, ValueError, msgpack.UnpackException):
        while read < declared <= max_values:
            marker = data[unpacker.tell()]
            read += 1
            if marker in _ARRAY_MARKERS:
                declared += unpacker.read_array_header()
            elif marker in _MAP_MARKERS:
                declared += 2 * unpacker.read_map_header()
            else:
                unpacker.skip()
    if declared > max_values:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"the data may contain at most {max_values} values")


def _make_container_limit_hooks() -> dict[str, Callable[[Value], Value]]:
    """Return msgpack hooks that limit the number of lists and maps."""
    remaining = MAX_CONTAINERS

    def count(value: Value) -> Value:
        nonlocal remaining
        remaining -= 1
        if remaining < 0:
            raise ProtocolError(
                RejectionReason.TOO_LARGE, f"a value may contain at most {MAX_CONTAINERS} lists and maps"
            )
        return value

    return {"list_hook": count, "object_hook": count}


def _reject_extension(_code: int, _data: bytes) -> Value:
    raise ProtocolError(RejectionReason.FORBIDDEN_TYPE, "extension types are not allowed in signed data")


def check_types(value: Value, max_depth: int = MAX_DEPTH) -> None:
    """Reject floats, extensions, non-string keys, unsorted maps and excessive nesting."""
    value_type = type(value)
    if value_type in _SCALARS:
        return
    if value_type is not list and value_type is not dict:
        raise ProtocolError(RejectionReason.FORBIDDEN_TYPE, f"{value_type.__name__} is not allowed in signed data")
    if max_depth == 0:
        raise ProtocolError(RejectionReason.TOO_DEEP, f"values are nested more than {MAX_DEPTH} levels deep")
    if value_type is list:
        for item in value:
            if type(item) not in _SCALARS:
                check_types(item, max_depth - 1)
        return
    previous = None
    for key, item in value.items():
        if type(key) is not str:
            raise ProtocolError(RejectionReason.FORBIDDEN_TYPE, "a map key is not a string")
        # Code point order equals UTF-8 byte order.
        if previous is not None and key <= previous:
            raise ProtocolError(RejectionReason.NOT_CANONICAL, "map keys are not sorted")
        previous = key
        if type(item) not in _SCALARS:
            check_types(item, max_depth - 1)


def deflate(raw: bytes) -> bytes:
    """Compress with zlib at level 1, favoring speed over size."""
    return zlib.compress(raw, 1)


def inflate(packed: bytes, max_bytes: int) -> bytes:
    """Decompress a zlib stream, stopping at `max_bytes` to guard against decompression bombs.

    Raises ProtocolError (too_large, truncated, trailing, malformed).
    """
    inflater = zlib.decompressobj()
    try:
        raw = inflater.decompress(packed, max_bytes + 1)
    except zlib.error as error:
        raise ProtocolError(RejectionReason.MALFORMED, "the body is not a zlib stream") from error
    if len(raw) > max_bytes:
        raise ProtocolError(RejectionReason.TOO_LARGE, f"the body decompresses to more than {max_bytes} bytes")
    if not inflater.eof:
        raise ProtocolError(RejectionReason.TRUNCATED, "the zlib stream is truncated")
    if inflater.unused_data:
        raise ProtocolError(RejectionReason.TRAILING, "unexpected bytes after the zlib stream")
    return raw


_SCALARS = frozenset({type(None), bool, int, str, bytes})
_STRING = frozenset({str})


def _sort_maps(value: Value) -> Value:
    """Copy `value` with all maps sorted by key. Raises InternalError for unsupported types."""
    value_type = type(value)
    if value_type in _SCALARS:
        return value
    if value_type is dict:
        if not _STRING.issuperset(map(type, value)):
            raise InternalError("cannot encode: a map key is not a str")
        return {key: item if type(item) in _SCALARS else _sort_maps(item) for key, item in sorted(value.items())}
    if value_type in (list, tuple):
        return [item if type(item) in _SCALARS else _sort_maps(item) for item in value]
    raise InternalError(f"cannot encode: unsupported type {value_type.__name__}")
