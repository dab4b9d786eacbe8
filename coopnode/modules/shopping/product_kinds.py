"""Evidence for the kind of product that a listing is: where its seller shelves it, and the unit that it is sold in.

A title cannot tell apples from an apple drink, but apples are neither among the drinks nor sold by the liter.
"""

from __future__ import annotations

import re
from functools import lru_cache

from coopnode.common.units import BaseUnit
from coopnode.modules.shopping.listing_comparison import is_packaging
from coopnode.modules.shopping.pack_counts import RequiredAmount, count_pieces, get_measure
from coopnode.modules.shopping.product_text import WordRole, analyze_text
from coopnode.node.catalog.categories.classifier import LIST_SEPARATOR, classify_listing, list_category_paths
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.search.synonyms import load_thesaurus

_NON_FOOD = "non-food"
_MIXED_AISLES = frozenset({"frozen", "preserves"})
"""Any food may be found here."""
_SOLID_AISLES = frozenset({"produce", "meat", "bakery", "baking"})
_ALCOHOL_STRENGTH = re.compile(r"(?<![\d.,])[1-7]\d(?:[.,]\d)? ?%")


def weigh_kind(text: str, listing: ListingView) -> dict[str, float]:
    """Return the features that say whether a listing is of the kind that the line *text* names."""
    expected = get_expected_aisles(text, listing.get("language", ""))
    aisles = get_aisles(listing)
    is_solid = expected <= _SOLID_AISLES
    is_spirit = expected.isdisjoint(("drinks", "dairy", _NON_FOOD)) and _ALCOHOL_STRENGTH.search(listing["title"])
    is_liquid = (is_solid or is_spirit) and get_measure(listing) is BaseUnit.LITER
    category = tuple(listing.get("category", ()))
    is_right = not expected.isdisjoint(aisles - {"preserves"} if "frozen" in aisles else aisles)
    is_simple = sum(word.is_noun for word in analyze_text(text).words) < 2  # Egg salad is no vegetable.
    return {
        "right_aisle": is_right and _get_understood_share(category),
        "other_aisle": bool(expected and category) and not is_right and ("food",) not in list_category_paths(category),
        "wrong_aisle": is_simple and bool(expected and aisles - _MIXED_AISLES) and expected.isdisjoint(aisles),
        "food_aisle": is_right and _NON_FOOD not in expected,
        "wrong_unit": bool(expected and is_liquid),
    }


def are_different_kinds(listing: ListingView, other: ListingView) -> bool:
    """Return whether two listings are in different aisles or, if that is unknown, only one of them is a liquid."""
    aisles = get_aisles(listing)
    other_aisles = get_aisles(other)
    if aisles and other_aisles:
        return aisles.isdisjoint(other_aisles)
    return {get_measure(listing), get_measure(other)} == {BaseUnit.LITER, BaseUnit.KILOGRAM}


def differ_only_in_pack(listing: ListingView, other: ListingView) -> bool:
    """Return whether two listings name the same thing, like "Wheat flour 1 kg" and "Flour, wheat, 500 g"."""
    words = _list_product_words(listing)
    other_words = _list_product_words(other)
    if words.keys() != other_words.keys() or are_different_kinds(listing, other):
        return False
    # Only a remark after a comma may move. Milk chocolate is not chocolate milk, nor "with nuts" "without nuts".
    movable = {text for text in words if {words[text], other_words[text]} == {WordRole.MAIN, WordRole.DETAIL}}
    fixed = [[item for item in title.items() if item[0] not in movable] for title in (words, other_words)]
    return fixed[0] == fixed[1]


def _list_product_words(listing: ListingView) -> dict[str, WordRole]:
    """Return the words of a title in order, without those for the pack. Other sizes stay: "3.5 %", "M8 x 40"."""
    title = analyze_text(listing["title"], listing.get("language", "")[:2].lower())
    piece_count = str(count_pieces(listing, RequiredAmount(1)))
    words = {}
    for index, word in enumerate(title.words):
        is_count = word.text == piece_count and not word.label.startswith("x ")
        is_contents = word.number and word.text.endswith(("g", "ml")) and not word.label.endswith("mg")
        if not (is_count or is_contents or is_packaging(title, index)):
            words[word.text] = word.role
    return words


def get_aisles(listing: ListingView) -> set[str]:
    """Return the aisles that the seller's category covers. All that is not food counts as one."""
    category = tuple(listing.get("category", ()))
    aisles = {aisle for path in list_category_paths(category) for aisle in _to_aisles(path)}
    if aisles or not category:
        return aisles
    # A category may be named after products that the thesaurus knows: "Roqueforts et bleus".
    parts = LIST_SEPARATOR.split(category[-1])
    return {aisle for part in parts for aisle in get_expected_aisles(part, listing.get("language", ""))}


@lru_cache(maxsize=1_024)
def get_expected_aisles(text: str, language: str = "") -> frozenset[str]:
    """Return the aisles for the product that a line names, read with the grammar of *language*."""
    thesaurus = load_thesaurus()
    aisles = set[str]()
    for concept in analyze_text(text, None, language).head_concepts & thesaurus.aisles.keys():
        path = classify_listing(("food",), next(thesaurus.iter_names([concept])).text)
        aisles.update((*thesaurus.aisles[concept], *path[1:2]) if thesaurus.aisles[concept] else (_NON_FOOD,))
    return frozenset(aisles or _to_aisles(classify_listing((), text)))


@lru_cache(maxsize=1_024)
def _get_understood_share(category: tuple[str, ...]) -> float:
    """Return how much of a category's name places it: all of "Milk & eggs", but half of "Milks & body lotions"."""
    names = (LIST_SEPARATOR.split(name) for name in category)
    return max(sum(any(list_category_paths((part,))) for part in parts) / len(parts) for parts in names)


def _to_aisles(path: tuple[str, ...]) -> tuple[str, ...]:
    return (_NON_FOOD,) if path and path[0] != "food" else path[1:2]
