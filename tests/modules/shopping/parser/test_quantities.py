"""Tests for parsing numbers in digits and in English, German and French words."""

from __future__ import annotations

from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.modules.shopping.parser import quantities

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("12", "12"),
        ("1,5", "3/2"),
        ("1.000.000", "1000000"),
        ("1'000", "1000"),
        ("1.234,56", "30864/25"),
        ("1,234.5", "2469/2"),
        ("10 000", "10000"),
        (".5", "1/2"),
        ("½", "1/2"),
        ("1½", "3/2"),
        ("1 ½", "3/2"),
        ("1 1/2", "3/2"),
        ("1-1/2", "3/2"),
        ("⅔", "2/3"),
        ("2-3", "3"),
        ("2 to 3", "3"),
        ("2 bis 3", "3"),
        ("ca 300", "300"),
        ("1 and a half", "3/2"),
        ("a dozen", "12"),
        ("half a dozen", "6"),
        ("zwei dutzend", "24"),
        ("une demi douzaine", "6"),
        ("twenty-four", "24"),
        ("vierundzwanzig", "24"),
        ("zweieinhalb", "5/2"),
        ("quatre-vingt-dix-neuf", "99"),
        ("soixante-quinze", "75"),
        ("two hundred", "200"),
        ("dreiviertel", "3/4"),
    ],
)
def test_number_is_parsed_exactly(text: str, value: str) -> None:
    words = text.split()
    number = quantities.parse_number_at(words, 0)
    assert number is not None
    assert (number.value, number.end) == (Fraction(value), len(words))


@pytest.mark.parametrize(
    "text", ["", "x", "24/6", "37-622", "1.2.3", "12:30", "²", "1/0", "0", "٣", "9999999999", "1,"]
)
def test_non_number_returns_none(text: str) -> None:
    assert quantities.parse_number_at(text.split(), 0) is None


def test_separator_before_three_digits_gives_both_readings() -> None:
    number = quantities.parse_number_at(["1.500"], 0)
    assert number is not None
    assert (number.value, number.decimal_value) == (Fraction(1_500), Fraction(3, 2))


def test_number_words_can_be_disabled() -> None:
    assert quantities.parse_number_at(["six"], 0, allow_words=False) is None
    assert quantities.parse_number_at(["6"], 0, allow_words=False) is not None


@given(
    st.lists(
        st.text(max_size=25) | st.sampled_from(["1", "½", "half", "a", "dozen", "to", "2-3", "000", "cent", "ca"]),
        max_size=8,
    )
)
def test_any_input_is_parsed_within_bounds(words: list[str]) -> None:
    for index in range(len(words) + 1):
        number = quantities.parse_number_at(words, index)
        if number is not None:
            assert index <= number.end <= len(words)
            assert number.value > 0


def test_very_long_number_word_is_rejected() -> None:
    assert quantities.parse_number_at(["tausend" * 3_000], 0) is None
