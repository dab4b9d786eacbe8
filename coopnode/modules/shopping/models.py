"""A shopping list with the buyer's product preferences, and its encoding as a link.

A guest's list is not stored on the server. The link holds all of it in the URL fragment, which browsers do not send to
servers or proxies.
"""

from __future__ import annotations

import json
import zlib
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Annotated

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.text import parse_json
from coopnode.modules.shopping.match_models import LinePreference
from coopnode.modules.shopping.parser import parse
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.node.catalog.search import tokenizer

MAX_LIST_ITEMS = 100
"""More than a household buys at once. Matching one item takes a few milliseconds."""
_MAX_DECOMPRESSED_BYTES = 200_000
MAX_PREFERRED_PRODUCTS = 50
MAX_LINE_MILLI = 10**9
_ONE_PACK = LineQuantity(1_000, "XPK")
_MAX_LINK_VALUES = 20_000
_LineMilli = Annotated[int, msgspec.Meta(gt=0, le=MAX_LINE_MILLI)]
SerializedPreferences = dict[str, tuple[list[int], list[int]]]


@dataclass(frozen=True, slots=True)
class ShoppingList:
    """The text of a shopping list and the buyer's preferences for its lines."""

    text: str = ""
    """Free text, as entered."""
    preferences: Mapping[str, LinePreference] = field(default_factory=dict)
    """Keyed by `get_line_key`, so that they survive reordering and carry over to other lists."""
    quantities_milli: Mapping[str, int] = field(default_factory=dict)
    """What the buyer wants instead of a line's own quantity, in the same unit. Keyed by the line's text."""

    def parse_lines(self, country: str = "") -> list[ShoppingListLine]:
        """Parse the list, with the measures of the shop's *country*. Raises InvalidInputError if it is too long."""
        parsed_lines = parse.parse_list(self.text, MAX_LIST_ITEMS)
        if len(parsed_lines) > MAX_LIST_ITEMS:
            raise InvalidInputError("A list can have at most {limit} items.", limit=MAX_LIST_ITEMS)
        if country == "CA":
            parsed_lines = list(map(parse.read_livres_as_pounds, parsed_lines))
        return list(map(self._apply_quantity, parsed_lines))

    def _apply_quantity(self, line: ShoppingListLine) -> ShoppingListLine:
        if milli := self.quantities_milli.get(line.raw):
            return replace(line, quantity=LineQuantity(milli, get_line_quantity(line).unit))
        return line

    def get_preference(self, line: ShoppingListLine) -> LinePreference:
        """Return the products that the buyer wants or excludes for a line of the shopping list."""
        return self.preferences.get(get_line_key(line), LinePreference())

    def with_preference(self, line: ShoppingListLine, preference: LinePreference) -> ShoppingList:
        """Return a copy of the shopping list with a different product preference for one line."""
        others = {key: other for key, other in self.preferences.items() if key != get_line_key(line)}
        return replace(
            self, preferences=others if preference == LinePreference() else others | {get_line_key(line): preference}
        )


def decode_text_file(data: bytes) -> str:
    """Decode a UTF-8, UTF-16 or Windows-1252 file. Raises InvalidInputError."""
    for encoding in ("utf-8-sig", "utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "cp1252"):
        try:
            text = data.decode(encoding)
        except UnicodeDecodeError:
            continue
        if "\0" not in text:  # NUL indicates a binary file.
            return text
    raise InvalidInputError("This is not a text file. Save the list as text or CSV.")


def get_line_quantity(line: ShoppingListLine) -> LineQuantity:
    """Return the quantity that a line states, or else one pack."""
    return line.quantity or _ONE_PACK


def get_line_key(line: ShoppingListLine) -> str:
    """Return the key under which a list line's product preference is stored: its GTIN or its normalized words."""
    return line.code or " ".join(tokenizer.tokenize(line.words))


def serialize_preferences(preferences: Mapping[str, LinePreference]) -> SerializedPreferences:
    """Convert a shopping list's product preferences to JSON values."""
    return {
        key: (sorted(preference.only), sorted(preference.exclude)) for key, preference in sorted(preferences.items())
    }


def deserialize_preferences(value: object) -> dict[str, LinePreference]:
    """Build a shopping list's product preferences from JSON values. Raises ValueError or TypeError."""
    if not isinstance(value, dict):
        raise TypeError("preferences must be an object")
    return {
        str(key): LinePreference(_parse_product_numbers(only), _parse_product_numbers(exclude))
        for key, (only, exclude) in value.items()
    }


def _parse_product_numbers(values: Iterable[object]) -> frozenset[int]:
    numbers = frozenset(value for value in values if type(value) is int and 0 <= value < 2**64)
    if len(numbers) > MAX_PREFERRED_PRODUCTS:
        raise ValueError("too many preferred products")
    return numbers


def encode_list_link(shopping_list: ShoppingList) -> str:
    """Encode a shopping list as URL-safe text."""
    parts: list[object] = [shopping_list.text, serialize_preferences(shopping_list.preferences)]
    if shopping_list.quantities_milli:
        parts.append(shopping_list.quantities_milli)
    payload = json.dumps(parts, ensure_ascii=False, separators=(",", ":"))
    return urlsafe_b64encode(zlib.compress(payload.encode("utf-8", "replace"), 9)).rstrip(b"=").decode()


def decode_list_link(text: str) -> ShoppingList:
    """Decode a shopping list from a link. Raises InvalidInputError if it is corrupt."""
    try:
        data = urlsafe_b64decode(text.encode("ascii") + b"=" * (-len(text) % 4))
        decompressor = zlib.decompressobj()
        # The limit guards against decompression bombs.
        payload = parse_json(decompressor.decompress(data, _MAX_DECOMPRESSED_BYTES), _MAX_LINK_VALUES)
        list_text, preferences, *rest = payload
        (quantities,) = msgspec.convert(rest or [{}], list[dict[str, _LineMilli]])
        if decompressor.unconsumed_tail or type(list_text) is not str:
            raise ValueError("not a shopping list")
        return ShoppingList(list_text, deserialize_preferences(preferences), quantities)
    except (msgspec.ValidationError, ValueError, TypeError, zlib.error, RecursionError):
        raise InvalidInputError("This list link is invalid. Ask for a new one, or paste the list.") from None
