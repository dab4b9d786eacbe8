"""Tests for ranking search hits against a list line, and for match confidence."""

from __future__ import annotations

from dataclasses import replace

import pytest

from coopnode.catalog.search import ranking
from coopnode.shopping import match_scoring
from coopnode.shopping.match_scoring import MatchCandidate, MatchScore, score_hits


def make_hit(title: str, *category: str, points: int = 10_000, **fields: str) -> MatchCandidate:
    return MatchCandidate({"title": title, "category": list(category), **fields}, points)


def ranked_titles(hits: list[MatchCandidate], results: list[MatchScore]) -> list[str]:
    return [hits[result.hit_index].listing["title"] for result in results]


APPLES = [
    make_hit("Apple juice", "Drinks", points=12_000),
    *(make_hit(f"Apples {name}", "Fruit", points=11_000) for name in ("Elstar", "Boskoop", "Topaz")),
]


def _use_unknown_words(title: str) -> str:
    return title.replace("Apple", "Tamarillo").replace("juice", "nectar")


def test_hits_in_majority_category_rank_first() -> None:
    assert ranked_titles(APPLES, score_hits("apples", APPLES))[-1] == "Apple juice"


def test_outlier_wins_without_category_bonus(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(match_scoring, "CATEGORY_WEIGHT", 0)
    # The synonym data knows that apple juice is not apples, so use words that it does not know.
    hits = [
        replace(candidate, listing={**candidate.listing, "title": _use_unknown_words(candidate.listing["title"])})
        for candidate in APPLES
    ]
    assert ranked_titles(hits, score_hits("tamarillos", hits))[0] == "Tamarillo nectar"


def test_product_code_match_ranks_first() -> None:
    (first, second) = score_hits(
        "4711 soap", [make_hit("Soap"), make_hit("Brush", points=ranking.CODE_MATCH_SCORE + 1)]
    )
    assert (first.hit_index, first.by_code, first.confidence) == (1, True, 100)
    assert not second.by_code


def test_ordinary_word_used_as_sku_is_not_a_code_match() -> None:
    (result,) = score_hits("coffee", [make_hit("Filter coffee machine", points=ranking.CODE_MATCH_SCORE + 9_000)])
    assert not result.by_code


@pytest.mark.parametrize(
    ("line", "title", "unmatched"),
    [
        ("wheat flour", "Flour, wheat, 1 kg", ()),
        ("brocolli", "Broccoli", ()),
        ("tomatos", "Tomatoes, 500 g", ()),
        ("popcorn", "Pop corn, salted", ()),
        ("Mehl", "Weizenmehl", ()),
        ("oat milk", "Milk", ("oat",)),
        ("M8x40 bolt", "Bolt M8 x 40 mm, box of 50", ()),
        ("M8x50 bolt", "Bolt M8 x 40 mm, box of 50", ("m8x50",)),
        ("bolt m8 x 4", "Bolt M8x40", ("4", "m8x4")),
        ("lamp 9 W", "Lamp 4 W", ("9",)),
    ],
)
def test_unmatched_words_are_reported(line: str, title: str, unmatched: tuple[str, ...]) -> None:
    (result,) = score_hits(line, [make_hit(title)])
    assert result.missing_words == unmatched


def test_words_match_brand_tags_text_and_attributes() -> None:
    lamp = MatchCandidate(
        {"title": "Lamp", "brand": "Lumora", "tags": ["warm"], "text": "For ceilings.", "attributes": {"Base": "E27"}},
        9_000,
    )
    assert score_hits("lumora lamp warm ceiling e27", [lamp])[0].missing_words == ()


def test_fuzzy_match_has_low_confidence() -> None:
    (fuzzy,) = score_hits("aspirin", [make_hit("Spirit level, 60 cm", points=2_400)])
    (exact,) = score_hits("spirit level", [make_hit("Spirit level, 60 cm", points=15_000)])
    assert fuzzy.confidence < 40 < 90 < exact.confidence


def test_no_hits_give_no_results() -> None:
    assert score_hits("unicorn", []) == []


def score_title(text: str, title: str) -> MatchScore:
    (result,) = score_hits(text, [make_hit(title)])
    return result


def test_synonym_match_is_reported_with_lower_confidence() -> None:
    same, other = score_title("bread rolls", "Bread rolls"), score_title("bread rolls", "Brötchen")
    assert (same.synonyms, other.synonyms) == ((), ("Brötchen",))
    assert other.is_confident
    assert 80 <= other.confidence < same.confidence


@pytest.mark.parametrize(
    ("text", "title"),
    [
        *(
            ("milk", "Hafermilch"),
            ("oat milk", "Whole milk"),
            ("Olivenöl", "Engine oil 5W-30"),
            ("bread", "Bread knife"),
        ),
        *(("pain", "Couteau à pain"), ("radishes", "Radish seeds"), ("strawberries", "Strawberry yoghurt")),
    ],
)
def test_different_product_containing_word_is_not_confident(text: str, title: str) -> None:
    assert not score_title(text, title).is_confident


@pytest.mark.parametrize(
    ("text", "title", "is_acceptable"),
    [
        ("organic carrots", "Möhren", True),
        ("red shirt", "Shirt, cotton", True),
        ("red shirt", "Shirt, blue", False),
        ("fresh salmon", "Smoked salmon", False),
        ("gluten-free bread", "Bread", False),
        ("oat milk", "Milk", False),
        ("organic", "Milk", False),
    ],
)
def test_unstated_attribute_is_acceptable_unless_contradicted(text: str, title: str, is_acceptable: bool) -> None:
    result = score_title(text, title)
    assert result.missing_words
    assert result.is_attribute_unstated is is_acceptable
