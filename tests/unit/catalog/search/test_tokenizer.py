"""Title normalization, query parsing and typo detection."""

from __future__ import annotations

import pytest

from coopnode.catalog.search import fuzzy_terms, query_parser, tokenizer


@pytest.mark.parametrize(
    ("title", "folded", "subject", "length"),
    [
        ("Hexagon bolt M6x20 mm, steel", "hexagon bolt m6 x 20 mm, steel", "bolt", 7),
        ("Weizenmehl Type 405, 2,5kg", "weizenmehl type 405, 2,5 kg", "type", 5),
        ("Kettle, 1.7 l", "kettle, 1.7 l", "kettle", 3),
        ("Whole Milk", "whole milk", "milk", 2),
        ("7UP", "7 up", "up", 2),
        ("Crème fraîche", "creme fraiche", "fraiche", 2),
        ("!!", "!!", "!!", 1),
        ("Sauce.", "sauce.", "sauce", 1),
        ("a " * 40, "a " * 40, "a", tokenizer.MAX_TITLE_WORDS),
        ("高級腕時計", " 高  級  腕  時  計 ", "計", tokenizer.MAX_TITLE_WORDS),
    ],
)
def test_title_normalization_subject_and_length(title: str, folded: str, subject: str, length: int) -> None:
    assert tokenizer.fold_title(title) == folded
    assert (tokenizer.extract_subject(folded), tokenizer.count_title_words(folded)) == (subject, length)


def test_query_is_split_into_words_phrases_and_filters() -> None:
    parsed = query_parser.parse_query('red "wood screw" color:blue size:"very big" 978-3-16')
    assert [(chunk.text, chunk.is_phrase, chunk.name, chunk.value) for chunk in parsed.tokens] == [
        ("red", False, "", ""),
        ("wood screw", True, "", ""),
        ("color blue", False, "color", "blue"),
        ("size very big", False, "size", "very big"),
        ("978-3-16", False, "", ""),
    ]
    assert parsed.tokens[-1].codes == ("978316",)
    assert parsed.is_open_ended
    assert not query_parser.parse_query("red ").is_open_ended
    for malformed in (":", "::", 'a:"', '"', '""', "x:", ":x", 'a:"b', "\ud800"):
        assert query_parser.parse_query(malformed).tokens, malformed


@pytest.mark.parametrize(
    ("word", "variant", "distance"),
    [("bolt", "blot", 1), ("bolt", "bot", 1), ("bolt", "boolt", 1), ("bolt", "belt", 1), ("bolt", "bats", 3)],
)
def test_typo_edit_distance(word: str, variant: str, distance: int) -> None:
    assert fuzzy_terms.is_within_edit_distance(word, variant, distance)
    assert not fuzzy_terms.is_within_edit_distance(word, variant, distance - 1)
    assert (variant in fuzzy_terms.generate_single_edits(word)) is (distance == 1)
