"""Decide whether two listings are the same product, possibly the same ("similar"), or different.

Merging needs proof: an equal fingerprint (`product_identity`), or a shared brand and model number with nothing that
speaks against it. Everything less certain is at most similar. `benchmarks/product_matching.py` measures both.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from itertools import accumulate
from math import sqrt

from msgspec import Struct

from coopnode.common.units import BaseAmount
from coopnode.node.catalog import product_identity, title_structure
from coopnode.node.catalog.product_identity import Fingerprints, ProductMatchKind
from coopnode.node.catalog.search import tokenizer
from coopnode.node.catalog.title_structure import CODE, COUNT, NAME, NUMBER, QUALITY, split_word_list
from coopnode.protocol.catalog.listings import ListingDetails

MIN_SIMILARITY = -1.0
"""The score from which a buyer sees one listing beside another. In log odds: about one chance in four."""
_WEIGHTS = (-4.9, 1.8, 3.7, -0.3, 2.4, 1.8, -1.8, -1.0, -0.9, -1.5, 0.6)
"""A logistic regression, fitted on the training splits of the benchmark."""
_CONDITION_WORDS = re.compile(
    r"\b(?:(?P<used>used|second[ -]?hand|pre[ -]?owned|gebraucht|occasion)"
    r"|(?P<refurbished>refurbished|remanufactured|renewed|reconditioned|generalue?berholt|reconditionne)"
    r"|(?P<damaged>damaged|defective|open[ -]box|defekt|beschae?digt|b[ -]ware|defectueux|endommage))(?:e[mnrs]?|s)?\b"
)
"""In folded text, with German and French endings. The group's name is the condition."""
_CONDITIONS = frozenset(_CONDITION_WORDS.groupindex)
_EDITIONS = _CONDITIONS | split_word_list(
    """academic bundle deluxe kit left lite max mini oem plus premium pro refill replacement right set spare ultra
    upgrade xl"""
)
"""Words that make another product of the same model."""
_MODEL_NUMBER = re.compile(r"(?=.*[a-z])(?=.*\d.*\d).{5,}|\d{6,}")
_STANDARD = re.compile(r"(?:din|iso|en|ip|ral|ddr|pc|cat|sae)\d.*|\d+[a-z]{1,5}|\d+x\d.*|\d+w\d+")
"""Codes that many products of one brand share."""
_WORD_PARTS = re.compile(r"[^\W\d_]+|\d+")
_MAX_BRAND_WORDS = 3


class ProductProfile(Struct, frozen=True):
    """What a listing says about its product, prepared for comparison. All text is normalized."""

    fingerprints: Fingerprints
    amount: BaseAmount | None
    brand: str
    """From the brand field; may be empty."""
    leading_words: tuple[str, ...]
    """The title's first word, first two words and so on, joined: where the brand usually is."""
    mpn: str
    models: frozenset[str]
    """Model numbers of the product itself, not of what it is for, including the MPN."""
    head_noun: str
    terms: Mapping[tuple[str, str], tuple[str, ...]]
    """The title's terms by clause and kind (see `title_structure`), without brand and model numbers."""
    words: frozenset[str]
    joined_text: str
    """Title and MPN without separators, in which a model number is found however it is written."""
    shingles: frozenset[str]
    """All runs of four characters in `joined_text`."""


def build_profile(listing: ListingDetails) -> ProductProfile:
    """Analyze a listing record, or a listing from `CatalogReader`."""
    title = listing["title"]
    brand = listing.get("brand", "")
    mpn = product_identity.normalize_mpn(listing.get("mpn", ""))
    brand_terms = title_structure.parse_title("", brand)
    models = {mpn} - {""}
    words = {text for _, _, text in brand_terms}
    terms: dict[tuple[str, str], tuple[str, ...]] = {}
    for clause, kind, text in title_structure.parse_title(title, "", listing.get("attributes", {}).values()):
        words.update(_WORD_PARTS.findall(text) if kind == CODE else (text,))
        code = product_identity.normalize_mpn(text) if kind in (CODE, NUMBER) else ""
        if code and (code == mpn or (not clause and _is_model_number(code))):
            models.add(code)
        elif (clause, kind, text) not in brand_terms:
            terms[clause, kind] = (*terms.get((clause, kind), ()), text)
    description = tokenizer.fold_text(", ".join((title, *listing.get("attributes", {}).values())))
    words.update(str(match.lastgroup) for match in _CONDITION_WORDS.finditer(description))
    leading_words = tokenizer.split_words(tokenizer.fold_text(title))[:_MAX_BRAND_WORDS]
    joined_text = f"{tokenizer.normalize_code(title)} {mpn}"
    return ProductProfile(
        product_identity.compute_fingerprints(listing),
        product_identity.get_package_amount(listing),
        title_structure.normalize_brand(brand),
        tuple(map(title_structure.normalize_umlauts, accumulate(leading_words))),
        mpn,
        frozenset(models),
        terms.get(("", NAME), ("",))[-1],
        terms,
        frozenset(words),
        joined_text,
        frozenset(joined_text[start : start + 4] for start in range(len(joined_text) - 3)),
    )


def match_products(first: ProductProfile, second: ProductProfile) -> ProductMatchKind | None:
    """Return what proves that two listings are the same product, or None if nothing does.

    The most reliable identifier that both have decides, so listings with different GTINs never match.
    """
    for kind, left, right in zip(ProductMatchKind, first.fingerprints, second.fingerprints, strict=True):
        if left and left == right:
            return None if kind is not ProductMatchKind.TITLE and is_contradictory(first, second) else kind
        if left and right and kind is ProductMatchKind.GTIN:
            return None
        if first.mpn and second.mpn and first.mpn != second.mpn and kind is ProductMatchKind.MPN:
            return None
    return ProductMatchKind.TITLE if _is_same_model(first, second) else None


def score_similarity(first: ProductProfile, second: ProductProfile) -> float:
    """Return the log odds that two listings are the same product."""
    return sum(weight * value for weight, value in zip(_WEIGHTS, _compute_features(first, second), strict=True))


def is_worded_alike(first: ProductProfile, second: ProductProfile) -> bool:
    """Return whether the second listing has the first one's head noun and at least half of its words.

    The second may say more. Otherwise a one-word title, which ranks best, would shut out all cheaper offers.
    """
    return first.head_noun == second.head_noun and 2 * len(first.words & second.words) >= len(first.words)


def is_contradictory(first: ProductProfile, second: ProductProfile) -> bool:
    """Return whether two listings cannot be the same product, even if they give the same GTIN or MPN.

    That is so if one is an accessory for the other, is of another brand, or is second-hand.
    """
    if not _names_brand(first, second.brand) and not _names_brand(second, first.brand):
        return True
    for accessory, main in ((first, second), (second, first)):
        if main.head_noun != accessory.head_noun and main.head_noun in accessory.terms.get(("for", NAME), ()):
            return True
    return not _CONDITIONS.isdisjoint(first.words ^ second.words)


def list_model_numbers(listing: ListingDetails) -> list[str]:
    """Return a listing's MPN and the first model numbers in its title, as written."""
    codes = [word for word in listing["title"].split() if _is_model_number(tokenizer.normalize_code(word))]
    return list(dict.fromkeys(filter(None, (listing.get("mpn", ""), *codes[:2]))))


def _names_brand(profile: ProductProfile, brand: str) -> bool:
    return brand in profile.brand + title_structure.normalize_umlauts(profile.joined_text)


def _is_model_number(code: str) -> bool:
    return bool(_MODEL_NUMBER.fullmatch(code)) and not _STANDARD.fullmatch(code)


def _compute_features(first: ProductProfile, second: ProductProfile) -> tuple[float, ...]:
    """Return the inputs of the similarity model, in the order of `_WEIGHTS`."""
    only_first = first.words - second.words
    only_second = second.words - first.words
    has_model = _contains_model(first, second) or _contains_model(second, first)
    return (
        1,
        len(first.words & second.words) / (sqrt(len(first.words) * len(second.words)) or 1),
        len(first.shingles & second.shingles) / (min(len(first.shingles), len(second.shingles)) or 1),
        min(len(only_first), len(only_second), 3),
        has_model,
        not first.models.isdisjoint(second.models),
        bool(first.models and second.models and not has_model),
        all(any(word[0].isdigit() for word in words) for words in (only_first, only_second)),
        _has_conflict(first, second),
        not _EDITIONS.isdisjoint(only_first | only_second),
        _is_same_brand(first, second),
    )


def _is_same_model(first: ProductProfile, second: ProductProfile) -> bool:
    """Return whether both listings name the same model of one brand, and agree in everything else that they say."""
    shared = first.models & second.models
    if not shared or first.amount != second.amount or not _is_same_brand(first, second):
        return False
    if first.mpn and first.mpn == second.mpn:
        return not is_contradictory(first, second)
    if (
        first.head_noun != second.head_noun  # an accessory often has the model number of what it fits
        or shared not in (first.models, second.models)
        or not _EDITIONS.isdisjoint(first.words ^ second.words)
        or _has_conflict(first, second)
    ):
        return False
    # A model may come in several colors and sizes, but a part number stands for only one.
    is_part_number = not shared.isdisjoint((first.mpn, second.mpn))
    for clause, kind in first.terms.keys() | second.terms.keys():
        left = first.terms.get((clause, kind), ())
        right = second.terms.get((clause, kind), ())
        if clause or kind == COUNT or not (is_part_number or kind in (NAME, QUALITY)):
            if left != right:
                return False
        elif not (_is_subsequence(left, right) or _is_subsequence(right, left)):
            return False
    return True


def _is_same_brand(first: ProductProfile, second: ProductProfile) -> bool:
    if first.brand and second.brand:
        return first.brand == second.brand or (
            first.brand in second.leading_words and second.brand in first.leading_words
        )
    if first.brand or second.brand:
        return first.brand in second.leading_words or second.brand in first.leading_words
    return first.leading_words[:1] == second.leading_words[:1]


def _is_subsequence(part: tuple[str, ...], whole: tuple[str, ...]) -> bool:
    remaining = iter(whole)
    return all(text in remaining for text in part)


def _contains_model(first: ProductProfile, second: ProductProfile) -> bool:
    return any(len(model) > 3 and model in second.joined_text for model in first.models)


def _has_conflict(first: ProductProfile, second: ProductProfile) -> bool:
    """Return whether each listing has a value of some property, such as color or weight, that the other lacks."""
    for key in first.terms.keys() & second.terms.keys():
        left = set(first.terms[key])
        right = set(second.terms[key])
        if key[1] not in (NAME, QUALITY) and not (left <= right or right <= left):
            return True
    return False
