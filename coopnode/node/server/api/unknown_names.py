"""Refuses the parameters and fields that an endpoint would ignore, so that a typo cannot go unnoticed."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from difflib import get_close_matches
from functools import cache

import msgspec.inspect
from msgspec.inspect import CollectionType, DictType, Metadata, StructType, Type, UnionType

from coopnode.common.errors import InvalidInputError

_MAX_SHOWN_CHARS = 40
_get_type_info = cache(msgspec.inspect.type_info)


def require_known_names(names: Iterable[str], known: Collection[str], path: str = "") -> None:
    """Raise InvalidInputError for the first unknown name, with the nearest known one. *path* is shown before it."""
    unknown = next((name[:_MAX_SHOWN_CHARS] for name in names if name not in known), None)
    if unknown is None:
        return
    # Such errors are for programmers, and so are not translated.
    sentences = [f"Unknown name {path + unknown!a}."]
    typed = unknown.lower()
    with_unit = [name for name in known if name.startswith(f"{typed}_")]
    abbreviations = [name for name in known if typed.startswith(name)]
    if nearest := with_unit or get_close_matches(typed, known, n=1) or abbreviations:
        sentences.append(f"Did you mean '{nearest[0]}'?")
    sentences.append(f"Valid here: {', '.join(known)}." if known else "None is valid here.")
    raise InvalidInputError("{reason}", reason=" ".join(sentences))


def require_known_fields(body: object, body_type: type) -> None:
    """Like `require_known_names`, for decoded JSON at any depth. Values of the wrong type are left to the decoder."""
    _check_value(body, _get_type_info(body_type), "")


def _check_value(value: object, info: Type, path: str) -> None:
    match info, value:
        case Metadata(type=inner), _:
            _check_value(value, inner, path)
        case UnionType(types=variants), _:
            for variant in variants:
                _check_value(value, variant, path)
        case CollectionType(item_type=item_type, max_length=limit), list(items) if _has_fields(item_type):
            for index, item in enumerate(items[:limit]):
                _check_value(item, item_type, f"{path.removesuffix('.')}[{index}].")
        case DictType(value_type=item_type), dict(entries) if _has_fields(item_type):
            for key, item in entries.items():
                _check_value(item, item_type, f"{path}{key[:_MAX_SHOWN_CHARS]}.")
        case StructType(fields=fields, tag_field=None), dict(entries):
            types = {field.encode_name: field.type for field in fields}
            require_known_names(entries, types, path)
            for name, item in entries.items():
                _check_value(item, types[name], f"{path}{name}.")


def _has_fields(info: Type) -> bool:
    """Return whether a type contains a struct. Walking through other values would only hold up the event loop."""
    match info:
        case Metadata(type=inner) | CollectionType(item_type=inner) | DictType(value_type=inner):
            return _has_fields(inner)
        case UnionType(types=variants):
            return any(map(_has_fields, variants))
    return isinstance(info, StructType)
