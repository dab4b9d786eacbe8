"""Corpus and property tests for the shopping list line parser."""

from __future__ import annotations

import re

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from coopnode.common.errors import InvalidInputError
from coopnode.common.units import UNITS_BY_CODE
from coopnode.modules.shopping.parser import parse
from coopnode.modules.shopping.parser.models import LineQuantity
from coopnode.modules.shopping.parser.parse import parse_line, parse_list
from tests.modules.shopping.corpus import load_labeled_lines

KNOWN_FAILURES = {
    "lines.tsv": {"hinges 75mm (pair)"},
    "lines_held_out.tsv": {
        "gravel 20mm 850kg bulk bag",
        "three 2.4m fence panels",
        "3 pr thermal socks",
        "2 bottle cages",
        "boîtes de dérivation x 5",
    },
    "lines_extra.tsv": {
        "onion, 1 large",
        "safety boots UK 9 x 1 pair",
        "papier abrasif grain 120 x 5",
        "M8x100 Gewindestange 2",
    },
}
"""Lines that parse incorrectly. `lines_held_out.tsv` is held out: the grammar was not tuned on it."""
TOKENS = [
    "2",
    "1,5",
    "½",
    "x",
    "500g",
    "kg",
    "of",
    "6er",
    "Pack",
    "M8x40",
    ",",
    "(400 g)",
    "milk",
    "ca.",
    "€",
    "-",
    "de la",
]
LINE_TEXTS = st.lists(st.sampled_from(TOKENS) | st.text(max_size=6), max_size=12).map(" ".join) | st.text(max_size=80)

REPEATED_FRAGMENTS = (
    "(",
    "[(",
    "a ",
    " ",
    "1 ",
    "1 x ",
    "ca ",
    "½",
    "> ",
    "- ",
    "1.",
    "and a ",
    "de la ",
    "1 to ",
    "a - ",
    "me ",
)


@pytest.mark.parametrize(
    ("table", "min_lines", "min_accuracy"),
    [("lines.tsv", 560, 0.99), ("lines_held_out.tsv", 100, 0.9), ("lines_extra.tsv", 250, 0.98)],
)
def test_corpus_lines_are_parsed_correctly(table: str, min_lines: int, min_accuracy: float) -> None:
    lines = list(load_labeled_lines(table))
    assert len(lines) >= min_lines
    failures = {case.expected.raw for case in lines if not case.is_correct}
    assert failures == KNOWN_FAILURES[table]
    assert len(failures) <= len(lines) * (1 - min_accuracy)


@pytest.mark.parametrize("text", ["", "  \t", "---", "***", "Shopping list:", "Zutaten", "Hallo Anna,", "Merci !"])
def test_text_without_item_returns_none(text: str) -> None:
    assert parse_line(text) is None


@given(LINE_TEXTS)
def test_any_text_is_parsed_and_raw_text_preserved(text: str) -> None:
    line = parse_line(text)
    if line is None:
        return
    assert line.raw == text
    assert line.words or line.code, "a line must have search words or a code"
    for amount in filter(None, (line.quantity, line.pack_size)):
        assert amount.milli >= 0
        assert amount.unit in UNITS_BY_CODE
    if line.pack_size is not None:
        assert line.quantity is not None
        assert line.quantity.unit == line.pack_size.unit


@given(LINE_TEXTS)
def test_words_contain_only_input_characters(text: str) -> None:
    line = parse_line(text)
    if line is not None:
        assert set("".join(line.words.split())) <= set(text)


def test_parsing_words_again_is_idempotent() -> None:
    """The words are shown for editing, so parsing them again must not change their meaning."""
    for case in load_labeled_lines("lines.tsv"):
        assert case.parsed is not None
        reparsed = parse_line(case.parsed.words)
        if reparsed is not None:  # None if the line was only a product code.
            assert (reparsed.words, reparsed.quantity) == (case.parsed.words, None), case.expected.raw


def get_visible_text(text: str) -> str:
    """Collapse whitespace and drop invisible characters, as the parser does before it splits a line into items."""
    return " ".join(re.sub("[\ufeff\u200b\u200e\u200f\u2060\u00ad]", "", text).split())


@given(st.lists(LINE_TEXTS, max_size=8).map("\n".join))
@example("2 2 , 2 0\u00ad 2")
def test_any_pasted_text_is_parsed(text: str) -> None:
    for line in parse_list(text):
        assert get_visible_text(line.raw) in get_visible_text(text)


def test_too_long_list_is_rejected() -> None:
    assert len(parse_list("milk\n" * parse.MAX_LINES)) == parse.MAX_LINES
    for text in ("milk\n" * (parse.MAX_LINES + 1), "x" * (parse.MAX_BYTES + 1), "a, " * parse.MAX_LINES + "a"):
        with pytest.raises(InvalidInputError, match=r"too long\. The limit is 1,000 lines and 20,000 bytes"):
            parse_list(text)


@pytest.mark.parametrize("part", REPEATED_FRAGMENTS)
def test_parsing_is_linear_in_line_length(part: str) -> None:
    """Quadratic time would exceed the test timeout."""
    text = part * (parse.MAX_BYTES // len(part.encode()))
    parse_line(text)
    parse_list(text)


def test_package_word_alone_is_the_item() -> None:
    for text, words, milli in (("6 Gläser", "Gläser", 6_000), ("Paket aus", "Paket", 1_000)):
        line = parse_line(text)
        assert line is not None
        assert (line.words, line.quantity) == (words, LineQuantity(milli, "C62"))


def test_unit_disambiguates_thousands_separator() -> None:
    sheets = parse_line("1.500 Blatt Papier")
    potatoes = parse_line("1.500 kg Kartoffeln")
    assert sheets is not None
    assert potatoes is not None
    assert (sheets.quantity, potatoes.quantity) == (LineQuantity(1_500_000, "XST"), LineQuantity(1_500, "KGM"))
