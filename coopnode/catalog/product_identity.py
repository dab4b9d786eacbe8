"""Product identity: a fingerprint shared by all sellers' listings of the same product.

A fingerprint depends only on the listing, so it is the same on every node. Listings without a GTIN are matched to those
with one at query time (`find_merge_targets`).

Fingerprints are strict, because merging two different products would show the buyer a wrong price. They include the
package contents and all numbers, and ignore only stop words.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import IntEnum
from functools import lru_cache
from hashlib import blake2b
from types import MappingProxyType
from typing import Any

from coopnode.catalog import unit_prices
from coopnode.catalog.search import tokenizer
from coopnode.common.units import BaseAmount, BaseUnit


class ProductMatchKind(IntEnum):
    """What identifies a listing's product: its GTIN, its brand and MPN, or its title."""

    GTIN = 0
    MPN = 1
    """Brand and manufacturer part number."""
    TITLE = 2
    """Only the words and numbers of the title."""


_ONE_PIECE, _PAIR = (BaseUnit.PIECE, 1_000_000), (BaseUnit.PIECE, 2_000_000)
Fingerprints = tuple[int, int, int]
"""Fingerprints by GTIN, by brand and MPN, and by title; 0 where the data is missing."""
_KIND_MODULUS = 4
MIN_HASHED_ID = 2**63
"""Product IDs from this value up are hashes; smaller ones encode a GTIN."""
_MIN_TITLE_WORDS = 3
"""A title with fewer words and no size is too generic to identify a product."""
_TOKEN_PATTERN = re.compile(r"\d+(?:[.,]\d+)?|[^\W\d_]+|[\"%]")
_STOP_WORDS = frozenset(
    (
        *("an", "and", "the", "of", "in", "for", "with", "per", "by", "from", "x"),
        *("und", "mit", "der", "die", "das", "im", "fur", "aus", "von"),
        *("et", "de", "du", "des", "la", "le", "les", "avec", "pour"),
        *("box", "bag", "pack", "packet", "pcs", "pc", "piece", "count", "ct", "set"),
        *("stuck", "stk", "packung", "beutel", "sachet", "paquet", "boite", "lot"),
    )
)
"""Words that do not help to identify a product."""
_CANONICAL_SPELLINGS = {
    "grey": "gray",
    "colour": "color",
    "litre": "l",
    "liter": "l",
    "litres": "l",
    "grams": "g",
    "gram": "g",
    "gramm": "g",
    "kilo": "kg",
    "oz": "oz",
    "ounce": "oz",
    "ounces": "oz",
    "inch": "in",
    '"': "in",
    "zoll": "in",
    "millimetre": "mm",
    "millimeter": "mm",
    "w": "w",
    "watt": "w",
    "watts": "w",
    "volt": "v",
}
_BASE_UNITS = {"kg": ("g", 1_000), "l": ("ml", 1_000), "cl": ("ml", 10), "cm": ("mm", 10), "m": ("mm", 1_000)}


def compute_product_id(
    title: str,
    amount: BaseAmount | None,
    gtin: str = "",
    brand: str = "",
    mpn: str = "",
    attributes: Mapping[str, str] = MappingProxyType({}),
    *,
    unit: str = "",
) -> int:
    """Return a listing's product ID: its fingerprint by GTIN, else by brand and MPN, else by title.

    *title* is as the seller wrote it; *amount* is the package contents. Returns 0 if the listing is too generic to
    identify, such as "bread". Raises ValueError if the GTIN is not numeric.
    """
    title = tokenizer.fold_title(title)
    amount = _resolve_amount(title, amount, unit)
    return (
        _fingerprint_gtin(gtin, amount)
        or _fingerprint_mpn(brand, mpn, amount)
        or _fingerprint_title(title, brand, attributes, amount)
    )


def compute_family_id(member_id: bytes, variant_of: str) -> int:
    """Return the 64-bit ID that the variants of one seller's product share, or 0 for a listing that is no variant.

    A family never spans sellers, so nobody can add variants to another's product. Search shows a hit only if neither
    its product nor its family has been shown.
    """
    return int.from_bytes(blake2b(member_id + variant_of.encode(), digest_size=8).digest()) if variant_of else 0


def compute_fingerprints(listing: Mapping[str, Any], title: str, amount: BaseAmount | None) -> Fingerprints:
    """Return a listing's fingerprints by GTIN, by brand and MPN, and by title."""
    amount, brand = _resolve_amount(title, amount, listing.get("unit", "")), listing.get("brand", "")
    return (
        _fingerprint_gtin(listing.get("gtin", ""), amount),
        _fingerprint_mpn(brand, listing.get("mpn", ""), amount),
        _fingerprint_title(title, brand, listing.get("attributes", {}), amount),
    )


def is_same_product(first: Fingerprints, second: Fingerprints) -> bool:
    """Return whether two listings are the same product, judged by the most reliable identifier that both have.

    Listings with different GTINs never match.
    """
    return next((left == right for left, right in zip(first, second, strict=True) if left and right), False)


def find_merge_targets(products: Mapping[int, Fingerprints]) -> dict[int, int]:
    """Find duplicate products, and map each duplicate's ID to the ID of the product to merge it into.

    *products* maps each product ID to its fingerprints: GTIN, MPN and title, from most to least reliable. Duplicates
    merge into the product with the more reliable fingerprint. A product that matches two different GTINs stays
    unmerged.
    """
    kinds = {product_id: _get_strongest_kind(fingerprints) for product_id, fingerprints in products.items()}
    targets = {}
    for product_id, fingerprints in products.items():
        candidates = [
            candidate
            for candidate, candidate_fingerprints in products.items()
            if kinds[candidate] < kinds[product_id] and is_same_product(fingerprints, candidate_fingerprints)
        ]
        best_kind = min(map(kinds.__getitem__, candidates), default=0)
        if sum(kinds[candidate] == best_kind for candidate in candidates) == 1:
            targets[product_id] = next(candidate for candidate in candidates if kinds[candidate] == best_kind)
    return {product_id: targets.get(target, target) for product_id, target in targets.items()}


def get_match_kind(product_id: int) -> ProductMatchKind:
    """Return whether a product ID is based on a GTIN, an MPN or a title."""
    return ProductMatchKind(product_id % _KIND_MODULUS)


def extract_gtin(product_id: int) -> str | None:
    """Return the GTIN that a product ID encodes, or None if the ID is a hash."""
    return str(product_id // _KIND_MODULUS) if 0 < product_id < MIN_HASHED_ID else None


def _resolve_amount(title: str, amount: BaseAmount | None, unit: str) -> BaseAmount | None:
    """Return how much one package contains, normally *amount*.

    If *amount* is missing or is a single piece or pair, return the weight or volume stated in the title, if any.
    """
    if amount is None or amount == _ONE_PIECE or (unit == "PR" and amount == _PAIR):
        # Many listings have "500 g" in the title but are sold by the piece.
        return None if tokenizer.is_alphabetic(title) else unit_prices.parse_title_amount(title)
    return amount


def _fingerprint_gtin(gtin: str, amount: BaseAmount | None) -> int:
    if not gtin:
        return 0
    if not gtin.isdecimal():
        raise ValueError("a GTIN must contain only digits")
    return (
        int(gtin) * _KIND_MODULUS
        if amount is None
        else _hash_fingerprint(f"{int(gtin)}/{amount}", ProductMatchKind.GTIN)
    )


def _fingerprint_mpn(brand: str, mpn: str, amount: BaseAmount | None) -> int:
    return (
        _hash_fingerprint(
            f"{tokenizer.normalize_code(brand)}/{tokenizer.normalize_code(mpn)}/{amount}", ProductMatchKind.MPN
        )
        if brand and mpn
        else 0
    )


def _fingerprint_title(title: str, brand: str, attributes: Mapping[str, str], amount: BaseAmount | None) -> int:
    terms = _normalize_title(title, brand, attributes)
    return (
        _hash_fingerprint(f"{' '.join(terms)}/{amount}", ProductMatchKind.TITLE)
        if amount is not None or len(terms) >= _MIN_TITLE_WORDS
        else 0
    )


def _get_strongest_kind(fingerprints: Fingerprints) -> int:
    """Return the index of a listing's most reliable product fingerprint: 0 GTIN, 1 brand and MPN, 2 title."""
    return next((kind for kind, fingerprint in enumerate(fingerprints) if fingerprint), len(fingerprints))


def _hash_fingerprint(text: str, kind: ProductMatchKind) -> int:
    """Hash *text* into a product ID that encodes *kind* (MPN or title) and cannot collide with a GTIN."""
    hashed = int.from_bytes(blake2b(text.encode("utf-8", "replace"), digest_size=8).digest())
    return (hashed | MIN_HASHED_ID) // _KIND_MODULUS * _KIND_MODULUS + kind


def _normalize_title(title: str, brand: str, attributes: Mapping[str, str]) -> list[str]:
    """Return the sorted terms of a title: singular words, and numbers with normalized units.

    Words from *brand* and *attributes* are added, because other sellers may put those in the title.
    """
    tokens = _TOKEN_PATTERN.findall(title)
    if brand or attributes:
        title_tokens = set(tokens)
        for value in (brand, *attributes.values()):
            tokens.extend(
                [token for token in _TOKEN_PATTERN.findall(tokenizer.fold_title(value)) if token not in title_tokens]
            )
    terms: list[
        str
    ] = []  # Not a set: repeated words distinguish a filter for a filter coffee machine from the machine.
    number = ""
    for token in tokens:
        if token[0].isdigit():
            if number:
                terms.append(number)
            number = token.replace(",", ".")
            continue
        word = _normalize_word(token)
        if number:
            terms.append(_normalize_size(number, word))
            number = ""
            if word in _SIZE_UNITS:
                continue
        if word not in _STOP_WORDS:
            terms.append(word)
    if number:
        terms.append(number)
    terms.sort()
    return terms


_SIZE_UNITS = frozenset(
    {"%", "g", "kg", "ml", "cl", "l", "mm", "cm", "m", "w", "v", "oz", "lb", "in", "k", "ah", "mah"}
)


def _normalize_size(number: str, word: str) -> str:
    """Return a number in its base unit, so that 0.5 kg equals 500 g, or the bare number if *word* is not a unit."""
    if word not in _SIZE_UNITS:
        return number
    unit, factor = _BASE_UNITS.get(word, (word, 1))
    integer, _, fraction = number.partition(".")
    return f"{int(integer + fraction.ljust(3, '0')[:3]) * factor}{unit}"


@lru_cache(maxsize=16_384)
def _normalize_word(word: str) -> str:
    """Return the singular, canonical spelling of a word."""
    word = _CANONICAL_SPELLINGS.get(word, word)
    if len(word) > 3 and word.endswith("s") and not word.endswith("ss"):
        word = word[:-2] if word.endswith(("oes", "shes", "ches", "xes")) else word[:-1]
    if len(word) > 3 and word.endswith(("ie", "y")):
        word = word.rstrip("ey").removesuffix("i") + "i"  # battery, batteries; cookie, cookies
    return word
