"""Keeps a shopping list line that names an allergy from matching products whose seller declares that allergen."""

from __future__ import annotations

from coopnode.common.patterns import compile_lazily
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.inventory.detail_fields import ALLERGENS_BY_NAME

_NAMES = ALLERGENS_BY_NAME | {"nut": "nuts", "nuss": "nuts", "dairy": "milk"}
_NAME = "|".join(sorted(_NAMES, key=len, reverse=True))
_LIST = rf"(?:{_NAME})(?:(?:, ?| ?/ ?| (?:and|or|&|und|oder|et|ou|ni) (?:aux? )?)(?:{_NAME}))*"
_NAME_PATTERN = compile_lazily(rf"\b(?:{_NAME})\b")
_ALLERGY = compile_lazily(rf"\b({_LIST})[ -]?allerg|\ballerg\w*:? (?:(?:to|gegen|auf|aux?|à la) )?({_LIST})\b")
_EXCLUSION = compile_lazily(rf"\b(?:no|without|ohne|keine?|sans) ({_LIST})\b")
_STILL_DECLARED = frozenset({"lactose", "laktose", *(name for name, code in _NAMES.items() if code == "gluten")})
"""Lactose-free milk still declares milk, and oats declare gluten even if they have neither that nor wheat."""


def find_avoided_allergens(text: str) -> frozenset[str]:
    """Return the allergens that a line rules out: "muesli (nut allergy)", "pesto without nuts"."""
    text = " ".join(text.casefold().replace("œ", "oe").split())
    excluded = _NAME_PATTERN.findall(", ".join(_EXCLUSION.findall(text)))
    allergic = _NAME_PATTERN.findall(", ".join(before or after for before, after in _ALLERGY.findall(text)))
    codes = {_NAMES[name] for name in (set(excluded) - _STILL_DECLARED).union(allergic)}
    if "nuts" in codes:  # In everyday speech, peanuts are nuts.
        codes.add("peanuts")
    return frozenset(codes)


def declares_any(listing: ListingView, allergens: frozenset[str]) -> bool:
    """Return whether a listing contains, or may contain, one of *allergens*."""
    return not allergens.isdisjoint((*listing.get("allergens", ()), *listing.get("allergen_traces", ())))
