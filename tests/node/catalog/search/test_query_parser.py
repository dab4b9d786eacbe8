"""Query parsing."""

from __future__ import annotations

import pytest

from coopnode.node.catalog.search.query_parser import parse_query

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "words", "excluded"),
    [
        ('the valve for a 2" pipe', "valve 50.8mm pipe", ""),
        ("thé vert", "the vert", ""),
        ("Helm für Kinder", "helm kinder", ""),
        ("fur coat", "fur coat", ""),
        ("vitamin A", "vitamin a", ""),
        ("the", "the", ""),
        ("chocolate without nuts or raisins 100 g", "chocolate 100g", "nuts raisins"),
        ("Schokolade ohne Nüsse", "schokolade", "nusse"),
        ("granola without sugar and with nuts", "granola nuts", "sugar"),
        ("granola without sugar and without the nuts", "granola", "sugar nuts"),
        ("chocolat sans sucre", "chocolat", "sucre"),
        ("t-shirt -red - blue", "t shirt blue", "red"),
        ("nut-free chocolate", "nut chocolate", "nut"),
        ("glutenfreies Brot", "gluten brot", "gluten"),
        ("organic free range eggs", "organic free range eggs", ""),
        ("pencil no 2", "pencil no 2", ""),
    ],
)
def test_words_and_exclusions(text: str, words: str, excluded: str) -> None:
    parsed = parse_query(text)
    assert ([word.text for word in parsed.words], list(parsed.excluded)) == (words.split(), excluded.split())


def test_phrases_and_filters() -> None:
    parsed = parse_query('red "wood screw" color:blue size:"very big" at 12:30', lambda name: name.isalpha())
    assert parsed.phrases == (("wood", "screw"),)
    assert parsed.filters == (("color", "blue"), ("size", "very big"))
    assert [word.text for word in parsed.words] == ["red", "wood", "screw", "12", "30"]


def test_only_a_word_at_the_very_end_may_be_incomplete() -> None:
    texts = ("red", "red ", '"red"', "red color:blue", "red -blue")
    assert [parse_query(text).is_open_ended for text in texts] == [True, False, False, False, False]


@pytest.mark.parametrize("text", [":", "::", 'a:"', '"', '""', "x:", ":x", 'a:"b', "\ud800"])
def test_malformed_syntax_is_text(text: str) -> None:
    assert parse_query(text, lambda _: False).text


def test_lone_surrogates_are_replaced() -> None:
    parsed = parse_query("tea\ud800 brand:a\udfff")
    assert (parsed.text, parsed.filters) == ("tea?", (("brand", "a?"),))
