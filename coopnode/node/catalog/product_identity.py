"""Product identity: a fingerprint shared by all sellers' listings of the same product.

A fingerprint depends only on the listing, so it is the same on every node. Listings whose fingerprints differ are
compared at query time (`product_matching`).

Fingerprints are strict, because merging two different products would show the buyer a wrong price. They include the
package contents and all numbers, and a title's fingerprint follows its structure (`title_structure`).
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from functools import lru_cache
from hashlib import blake2b
from types import MappingProxyType
from typing import Annotated, TypedDict, cast

import msgspec

from coopnode.common.units import BaseAmount, BaseUnit
from coopnode.node.catalog import title_structure, unit_prices
from coopnode.node.catalog.search import tokenizer
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord


class ProductMatchKind(IntEnum):
    """What identifies a listing's product: its GTIN, its brand and MPN, or its title."""

    GTIN = 0
    MPN = 1
    """Brand and manufacturer part number."""
    TITLE = 2
    """Only the words and numbers of the title."""


_ONE_PIECE = (BaseUnit.PIECE, 1_000_000)
_PAIR = (BaseUnit.PIECE, 2_000_000)
Fingerprints = tuple[int, int, int]
"""Fingerprints by GTIN, by brand and MPN, and by title; 0 where the data is missing."""
_KIND_MODULUS = 4
_KINDS: tuple[ProductMatchKind, ...] = (*ProductMatchKind, ProductMatchKind.TITLE)
"""By remainder. A listing without a fingerprint has an arbitrary ID."""
MIN_HASHED_ID = 2**63
"""Product IDs from this value up are hashes; smaller ones encode a GTIN."""
_MIN_TITLE_WORDS = 3
"""A title with fewer words and no size is too generic to identify a product."""
_IN_STORE_PREFIXES = ("02", "04", "2")
"""GS1 prefixes of restricted circulation numbers, which every shop may assign to anything (GS1 General Specifications,
2.1.11). Such a number identifies a product only together with the title's head noun."""
_PLACEHOLDER_MPNS = frozenset(["doesnotapply", "na", "nichtzutreffend", "none", "null", "ohne", "standard", "unknown"])


class _IdentityFields(TypedDict, total=False):
    attributes: dict[str, str]
    brand: str
    gtin: Annotated[str, msgspec.Meta(pattern=r"^[0-9]{0,14}\Z")]
    mpn: str
    pack_milli: int
    title: str
    unit: str
    variant_of: str


_format_amount = lru_cache(maxsize=4_096)(repr)  # Amounts repeat within a catalog, and enums are slow to format.
_decode_identity = msgspec.msgpack.Decoder(_IdentityFields).decode


def decode_identity(value: bytes) -> ListingRecord | None:
    """Decode the fields of a listing record that identify its product, or return None if they are malformed.

    This is much faster than validating the whole record.
    """
    try:
        fields = _decode_identity(value)
    except (ValueError, RecursionError):
        return None
    return cast(ListingRecord, fields) if "title" in fields else None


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
    amount = _resolve_amount(title, amount, unit)
    return (
        _fingerprint_gtin(gtin, title, amount)
        or _fingerprint_mpn(brand, mpn, amount)
        or _fingerprint_title(title, brand, attributes, amount)
    )


def compute_family_id(member_id: bytes, variant_of: str) -> int:
    """Return the 64-bit ID that the variants of one seller's product share, or 0 for a listing that is no variant.

    A family never spans sellers, so nobody can add variants to another's product. Search shows a hit only if neither
    its product nor its family has been shown.
    """
    return int.from_bytes(blake2b(member_id + variant_of.encode(), digest_size=8).digest()) if variant_of else 0


def compute_fingerprints(listing: ListingDetails) -> Fingerprints:
    """Return a listing's fingerprints by GTIN, by brand and MPN, and by title. The first that is not 0 is its ID."""
    amount = get_package_amount(listing)
    brand = listing.get("brand", "")
    return (
        _fingerprint_gtin(listing.get("gtin", ""), listing["title"], amount),
        _fingerprint_mpn(brand, listing.get("mpn", ""), amount),
        _fingerprint_title(listing["title"], brand, listing.get("attributes", {}), amount),
    )


def get_package_amount(listing: ListingDetails) -> BaseAmount | None:
    """Return how much one package of a listing contains, by its unit or else its title. None stands for one piece."""
    return _resolve_amount(listing["title"], unit_prices.get_listing_amount(listing), listing.get("unit", ""))


def normalize_mpn(mpn: str) -> str:
    """Return a manufacturer part number without separators, or "" if it is a placeholder such as "n/a"."""
    code = tokenizer.normalize_code(mpn)
    if code in _PLACEHOLDER_MPNS or not code.strip("0x"):
        return ""
    return code + "+" * mpn.count("+")


def get_match_kind(product_id: int) -> ProductMatchKind:
    """Return whether a product ID is based on a GTIN, an MPN or a title."""
    return _KINDS[product_id % _KIND_MODULUS]


def extract_gtin(product_id: int) -> str | None:
    """Return the GTIN that a product ID encodes, or None if the ID is a hash."""
    return str(product_id // _KIND_MODULUS) if 0 < product_id < MIN_HASHED_ID else None


def _resolve_amount(title: str, amount: BaseAmount | None, unit: str) -> BaseAmount | None:
    """Return how much one package contains, normally *amount*.

    If *amount* is missing or is a single piece or pair, return the weight or volume stated in the title, if any.
    """
    if amount is None or amount == _ONE_PIECE or (unit == "PR" and amount == _PAIR):
        # Many listings have "500 g" in the title but are sold by the piece.
        return None if tokenizer.is_alphabetic(title) else unit_prices.parse_title_amount(title.casefold())
    return amount


def _fingerprint_gtin(gtin: str, title: str, amount: BaseAmount | None) -> int:
    if not gtin:
        return 0
    if not gtin.isdecimal():
        raise ValueError("a GTIN must contain only digits")
    if len(gtin) > 8 and gtin.zfill(14)[1:].startswith(_IN_STORE_PREFIXES):
        terms = title_structure.parse_title(title)
        nouns = [text for clause, kind, text in terms if not clause and kind == title_structure.NAME]
        return _hash_fingerprint(f"{int(gtin)}/{_format_amount(amount)}/{nouns[-1:]}", ProductMatchKind.GTIN)
    if amount is None:
        return int(gtin) * _KIND_MODULUS
    return _hash_fingerprint(f"{int(gtin)}/{_format_amount(amount)}", ProductMatchKind.GTIN)


def _fingerprint_mpn(brand: str, mpn: str, amount: BaseAmount | None) -> int:
    if not (brand and mpn):
        return 0
    brand = title_structure.normalize_brand(brand)
    mpn = normalize_mpn(mpn)
    return _hash_fingerprint(f"{brand}/{mpn}/{_format_amount(amount)}", ProductMatchKind.MPN) if brand and mpn else 0


def _fingerprint_title(title: str, brand: str, attributes: Mapping[str, str], amount: BaseAmount | None) -> int:
    terms = title_structure.parse_title(title, brand, attributes.values())
    if not terms or (amount is None and len(terms) < _MIN_TITLE_WORDS):
        return 0
    return _hash_fingerprint(
        f"{' '.join([clause + text for clause, _, text in terms])}/{_format_amount(amount)}", ProductMatchKind.TITLE
    )


def _hash_fingerprint(text: str, kind: ProductMatchKind) -> int:
    """Hash *text* into a product ID that encodes *kind* (MPN or title) and cannot collide with a GTIN."""
    hashed = int.from_bytes(blake2b(text.encode("utf-8", "replace"), digest_size=8).digest())
    return (hashed | MIN_HASHED_ID) // _KIND_MODULUS * _KIND_MODULUS + kind
