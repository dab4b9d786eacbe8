"""The built-in synonym list and its parser."""

from __future__ import annotations

import pytest

from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.search.synonyms import ProductThesaurus, load_thesaurus

pytestmark = pytest.mark.quick


CONCEPT_LINES = """
# a comment
bread, loaf, loaves | Brot | ~pain | rye bread
rye bread | Roggenbrot | pain de seigle | crispbread
crispbread | Knäckebrot | pain croustillant
rye | Roggen | seigle
honey | Honig | miel
"""
QUALITY_LINES = """
red | rot | rouge
blue | blau | bleu

organic | bio | bio
"""
SYNONYMS = ProductThesaurus(CONCEPT_LINES, QUALITY_LINES)
BREAD, RYE_BREAD, CRISPBREAD, RYE, HONEY, RED, BLUE, ORGANIC = range(8)


def parse_concepts(
    text: str, names: ProductThesaurus = SYNONYMS, language: str | None = None
) -> list[tuple[str, set[int]]]:
    parts = names.segment(tokenizer.split_words(tokenizer.fold_text(text)), language)
    return [(" ".join(part.words), set(part.concepts)) for part in parts]


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("Rye Breads", [("rye breads", {RYE_BREAD})]),
        ("rye and bread", [("rye and bread", {RYE_BREAD})]),
        ("loaves", [("loaves", {BREAD})]),
        ("pains de seigle", [("pains de seigle", {RYE_BREAD})]),
        ("organic red zeppelin", [("organic", {ORGANIC}), ("red", {RED}), ("zeppelin", set())]),
        ("Roggenhonig", [("roggen", {RYE}), ("honig", {HONEY})]),
        ("Bienenhonig", [("bienen", set()), ("honig", {HONEY})]),
        ("Zeppeline", [("zeppeline", set())]),
        ("", []),
    ],
)
def test_longest_name_wins_and_compounds_are_split(text: str, parts: list[tuple[str, set[int]]]) -> None:
    assert parse_concepts(text) == parts


def test_ambiguous_word_matches_only_in_its_language() -> None:
    assert parse_concepts("pain", language="fr") == [("pain", {BREAD})]
    assert parse_concepts("pain", language="en") == parse_concepts("pain", language="") == [("pain", set())]
    assert parse_concepts("pain") == [("pain", {BREAD})], "a query without a language matches all languages"


def test_narrower_concepts_are_transitive_and_one_way() -> None:
    assert SYNONYMS.get_narrower_concepts({BREAD}) == {BREAD, RYE_BREAD, CRISPBREAD}
    assert SYNONYMS.get_narrower_concepts({CRISPBREAD}) == {CRISPBREAD}


def test_qualities_in_one_group_are_mutually_exclusive() -> None:
    assert SYNONYMS.get_exclusive_qualifiers({RED}) == {BLUE}
    assert SYNONYMS.get_exclusive_qualifiers({ORGANIC}) == set()


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("bread | Brot", "3 languages"),
        ("bread | Brot | pain | a | b", "3 languages"),
        ("bread | | pain", "1 to 5 words"),
        ("b c e f g h | Brot | pain", "1 to 5 words"),
        ("bread | Brot | pain | brioche", "brioche"),
    ],
)
def test_invalid_line_is_reported(line: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        ProductThesaurus(line, "")


def test_every_builtin_name_resolves_to_its_concept() -> None:
    names = load_thesaurus()
    concepts = {concept for concept in range(10_000) if concept in names}
    assert len(concepts) > 1_000
    for name in names.iter_names(concepts):
        parts = names.segment(name.words, name.language)
        assert len(parts) == 1, name
        assert name.concept in parts[0].concepts, name


def test_no_concept_has_duplicate_names() -> None:
    names = load_thesaurus()
    for concept in (candidate for candidate in range(10_000) if candidate in names):
        entries = [(name.language, name.words) for name in names.iter_names({concept})]
        assert len(entries) == len(set(entries)), entries
