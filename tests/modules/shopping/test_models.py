"""Tests for shopping lists and their encoding in share links."""

from __future__ import annotations

import json
import zlib
from base64 import urlsafe_b64encode

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.shopping import models as shopping_models
from coopnode.modules.shopping.match_models import LinePreference
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.parser.models import ShoppingListLine

pytestmark = pytest.mark.quick


def make_line(words: str, code: str = "") -> ShoppingListLine:
    return ShoppingListLine(words, words, code=code)


def encode_link(value: object) -> str:
    return urlsafe_b64encode(zlib.compress(json.dumps(value).encode())).decode().rstrip("=")


def test_list_round_trips_through_link() -> None:
    shopping_list = ShoppingList(
        "2 kg Weißmehl\n½ l lait 🥛", {"milk": LinePreference(frozenset({5}), frozenset({7, 9}))}
    )
    text = shopping_models.encode_list_link(shopping_list)
    assert shopping_models.decode_list_link(text) == shopping_list
    assert text.replace("-", "").replace("_", "").isalnum()


def test_link_for_thirty_lines_is_short() -> None:
    text = "\n".join(f"{number} kg of something number {number * 7919 % 100}" for number in range(30))
    assert len(shopping_models.encode_list_link(ShoppingList(text))) < 700


@pytest.mark.parametrize(
    "text",
    [
        "",
        "x",
        "ü",
        "AAAA",
        encode_link("text"),
        encode_link([1, {}]),
        encode_link(["a", []]),
        encode_link(["\ud800", {}]),
        encode_link(["a", {"b": 1}]),
        encode_link(["a", {"b": [[], 3]}]),
    ],
)
def test_invalid_link_is_rejected(text: str) -> None:
    with pytest.raises(InvalidInputError, match="link is invalid"):
        shopping_models.decode_list_link(text)


def test_decompression_bomb_is_rejected() -> None:
    with pytest.raises(InvalidInputError):
        shopping_models.decode_list_link(encode_link(["x" * 50_000_000, {}]))


def test_preference_ignores_case_and_whitespace() -> None:
    chosen = ShoppingList().with_preference(make_line("Wheat  FLOUR"), LinePreference(only=frozenset({1})))
    assert chosen.get_preference(make_line("wheat flour")).only == {1}
    assert chosen.get_preference(make_line("rye flour")) == LinePreference()
    assert chosen.with_preference(make_line("wheat flour"), LinePreference()).preferences == {}
    assert shopping_models.get_line_key(make_line("", "2010000000014")) == "2010000000014"


def test_too_long_list_is_rejected() -> None:
    assert len(ShoppingList("milk\n" * 100).parse_lines()) == 100
    with pytest.raises(InvalidInputError, match="at most 100 items"):
        ShoppingList("milk\n" * 101).parse_lines()
