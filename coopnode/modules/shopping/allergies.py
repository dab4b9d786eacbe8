"""Keeps a shopping list line that names an allergy from matching products whose seller declares that allergen."""

from __future__ import annotations

from coopnode.common.patterns import compile_lazily
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.inventory.detail_fields import ALLERGENS_BY_NAME

_FOODS = ALLERGENS_BY_NAME | {"nut": "nuts", "nuss": "nuts", "haselnuss": "nuts", "walnuss": "nuts", "dairy": "milk"}
_NAMES = _FOODS | {name.removesuffix("s"): code for name, code in _FOODS.items() if not name.endswith("ss")}
"""With singulars, for "almond allergy". They do not count after "no": "no dairy, almond milk"."""
_NAME = "|".join(sorted(_NAMES, key=len, reverse=True))
_NAME_PATTERN = compile_lazily(rf"\b(?:{_NAME})\b")
_SEPARATOR = r"(?:,? (?:and|or|&|und|oder|et|ou|ni) |, ?| ?/ ?)"
_EXCLUSION = compile_lazily(rf"\b(?:no|without|ohne|keine?|sans) ((?:{_NAME})(?:{_SEPARATOR}(?:{_NAME}))*)\b")
_ALLERGY = "allerg"
"""The stem in English, German and French."""
_BRACKETS = compile_lazily(r"\(([^()]*)\)")
_REMARK_START = compile_lazily(r"[(;:]|,(?!\d)| - ")
_STILL_DECLARED = frozenset({"lactose", "laktose", *(name for name, code in _NAMES.items() if code == "gluten")})
"""Lactose-free milk still declares milk, and oats declare gluten even if they have neither that nor wheat."""


def find_avoided_allergens(text: str) -> frozenset[str]:
    """Return the allergens that a line rules out: "muesli (nut allergy)", "pesto without nuts"."""
    text = " ".join(text.casefold().replace("œ", "oe").split())
    excluded = _NAME_PATTERN.findall(", ".join(_EXCLUSION.findall(text)))
    # Every food that the remark names counts, however it is worded. Avoiding too much is the safer mistake.
    allergic = _NAME_PATTERN.findall(_find_allergy_remark(text).replace(_ALLERGY, " "))
    codes = {_NAMES[name] for name in ((_FOODS.keys() & excluded) - _STILL_DECLARED).union(allergic)}
    if "nuts" in codes:  # In everyday speech, peanuts are nuts.
        codes.add("peanuts")
    return frozenset(codes)


def _find_allergy_remark(text: str) -> str:
    """Return the part of a line that is about an allergy, without the product's name if that is set apart."""
    if _ALLERGY not in text:
        return ""
    outside = _BRACKETS.sub(" ", text)
    if _ALLERGY not in outside:
        return " ".join(remark for remark in _BRACKETS.findall(text) if _ALLERGY in remark)
    name, *remarks = _REMARK_START.split(text, maxsplit=1)
    return text if _ALLERGY in name else remarks[0]


def declares_any(listing: ListingView, allergens: frozenset[str]) -> bool:
    """Return whether a listing contains, or may contain, one of *allergens*."""
    return not allergens.isdisjoint((*listing.get("allergens", ()), *listing.get("allergen_traces", ())))
