"""Converts listings to index documents. `engine` has the matching schema.

Every filterable property is a short prefixed term in the `TERMS` field. Everything that is counted, sorted or grouped
is a fast field (a column). Stock changes too often to be indexed; see `stock_bitmap`. This code runs for every listing
of every member, so values that repeat within a catalog are cached.
"""

from __future__ import annotations

import re
from binascii import crc32, crc_hqx
from bisect import bisect_right
from collections.abc import Iterable, Sequence
from functools import lru_cache, partial
from hashlib import sha256

import msgspec
from msgspec import structs

from coopnode.common.unicode import normalize_visible
from coopnode.common.units import BaseUnit
from coopnode.node.catalog import product_identity, unit_prices
from coopnode.node.catalog.categories.classifier import (
    CategoryMappings,
    classify_category,
    classify_listing,
    get_shelved_foods,
)
from coopnode.node.catalog.categories.tree import CategoryPath
from coopnode.node.catalog.search import ranking, title_terms, tokenizer
from coopnode.node.catalog.search.measures import parse_measure
from coopnode.node.catalog.search.seller_context import NO_CONTEXT, SellerContext
from coopnode.protocol.catalog.moderation import compute_fingerprints
from coopnode.protocol.catalog.records import LISTING, decode_record
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES

TITLE = "title"
LABEL = "label"
"""Full-text field with the brand, category, tags and sizes."""
TEXT = "text"
SUFFIXES = "suffixes"
"""The reversed title for compounding languages, so that "mehl" finds "weizenmehl"."""
QUICK_FIELDS = {TITLE: "quick_title", TEXT: "quick_text"}
"""Where a quick document has its words. Deleted documents count in word frequencies, so these must be kept apart."""
QUICK_TERM = "q"
"""Marks a quick document, which stands in for a listing until there is time to analyze it."""
TERMS = "terms"
KEY = "key"
"""The member ID followed by the SKU, and the only stored field of a listing."""
SELLER = "seller"
BRAND = "brand"
CATEGORY = "category"
BREVITY = "brevity"
ATTRIBUTES = "attributes"
"""A column of "name:value" labels, for the facet."""

# The `hash_label` of the category and of the brand. Unlike text, Tantivy can read these for single matches.
FACET_CODE = "facet_code"
BRAND_ID = "brand_id"

# Flags in the lowest bits of FACET_CODE.
HAS_BRAND = 1
HAS_ATTRIBUTES = 2
FACET_FLAGS = 3

INTEGER_COLUMNS = LISTING_HASH, PRODUCT, FAMILY, PRICE, PRICE_BAND, UNIT_PRICE = (
    *("listing_hash", "product", "family", "price", "price_band", "unit_price"),
)

# Columns for comparing the index with the database: the start of the key's SHA-256, and `compute_digests`.
POSITION = "position"
DIGEST = "digest"

HIGH_DEPOSIT = ("deposit", "far above the price")
"""An attribute by which such listings can be filtered, although their sellers have not set it."""

CHECKPOINT = "checkpoint"
CHECKPOINT_KEY = b"checkpoint"  # Shorter than a member ID, so it cannot collide with a listing key.

SELLER_BITS = 24
CATEGORY_SEPARATOR = "/"
BUCKET_COUNT = 256
"""Listings are divided into this many buckets by listing hash, so that large result sets can be sampled."""
PRICE_BOUNDS = tuple(step * 10**power for power in range(2, 8) for step in (1, 2, 5))
"""The lowest price, in minor units, of each price band but the first."""
MAX_TAG_WORDS = 12
"""Further words in a listing's tags are not searched, so that a long list of keywords gains nothing."""
BREVITY_DIVISOR = 64
"""The BREVITY column makes Tantivy multiply a score by 1 + brevity / BREVITY_DIVISOR."""
_QUICK_WORD_CHARS = 5
"""Estimates a title's words on the high side, so that a seller gains nothing from quick documents."""
_MAX_FACET_ATTRIBUTES = 32
_MAX_ATTRIBUTE_CHARS = 80
_NUMBER_SEPARATOR = re.compile(r"(?<=[0-9])([./])(?=[0-9])")
_CODE_PART = re.compile(r"(?<![a-z0-9])(?=[a-z]*[0-9])[a-z0-9]{3,}")


class SearchableListing(msgspec.Struct, gc=False):
    """The searchable fields of a listing. Other fields are ignored when decoding."""

    title: str
    attributes: dict[str, str] | None = None
    base_quantity: int = 1
    brand: str = ""
    category: tuple[str, ...] = ()
    currency: str = ""
    deposit_minor: int = 0
    gtin: str = ""
    language: str = ""
    mpn: str = ""
    pack_milli: int = 1_000
    price_minor: int | None = None
    tags: tuple[str, ...] = ()
    tax_bp: int | str = 0
    tax_included: bool = True
    text: str = ""
    unit: str = ""
    variant_of: str = ""

    @property
    def compared_price_minor(self) -> int | None:
        """The price by which the listing is sorted and filtered."""
        added_tax_bp = 0 if self.tax_included else self.tax_bp
        if self.price_minor is None or not (self.deposit_minor or added_tax_bp):
            return self.price_minor
        return unit_prices.get_compared_price(self.price_minor, self.deposit_minor * self.base_quantity, added_tax_bp)

    @property
    def has_high_deposit(self) -> bool:
        """Whether the deposit is so far above the price that it counts as part of it."""
        if self.price_minor is None or not self.deposit_minor:
            return False
        return unit_prices.is_high_deposit(self.price_minor, self.deposit_minor * self.base_quantity)


class IndexDocument(msgspec.Struct, omit_defaults=True, gc=False):
    """The indexed form of a listing."""

    key: bytes
    seller: str
    listing_hash: int
    product: int
    position: int
    terms: str
    digest: int | None = None
    text_digest: int | None = None
    """Like `digest`, without the price. Not indexed; see `reprice_documents`."""
    quick_title: str = ""
    quick_text: str = ""
    title: str = ""
    brevity: float = 0.0
    family: int | None = None
    label: str = ""
    text: str = ""
    suffixes: str = ""
    brand: str = ""
    category: str = ""
    attributes: tuple[str, ...] | None = None
    facet_code: int = 0
    brand_id: int | None = None
    price: int | None = None
    price_band: int | None = None
    unit_price: int | None = None


_encode_document = msgspec.json.Encoder().encode


def build_documents(
    member_id: bytes, rows: Sequence[tuple[bytes, bytes]], seller: SellerContext = NO_CONTEXT
) -> list[str]:
    """Return the JSON index documents for a seller's listings, given as (key, encoded value).

    Raises ProtocolError if any listing is invalid.
    """
    entries = _start_documents(member_id, rows)
    for (document, listing), digests in zip(
        entries, _pair_digests(rows, [entry[1] for entry in entries], seller), strict=True
    ):
        document.digest, document.text_digest = digests
        for fingerprint in compute_fingerprints(listing.title, listing.gtin):
            document.terms += " #" + fingerprint.hex()
        if (visible_title := normalize_visible(listing.title)) != listing.title:
            document.terms += " #" + compute_fingerprints(visible_title)[0].hex()
    # One stage at a time, which keeps its code and tables in the processor's caches.
    _add_titles(entries, seller)
    for add in (_add_descriptions, partial(_add_category, seller.mappings), _add_prices, _add_product):
        for document, listing in entries:
            add(document, listing)
    return [_encode_document(document).decode() for document, _ in entries]


def build_quick_documents(member_id: bytes, rows: Sequence[tuple[bytes, bytes]]) -> list[str]:
    """Like `build_documents` at a third of the cost, for documents that match only words, codes and prices."""
    entries = _start_documents(member_id, rows)
    for document, listing in entries:
        document.terms += " " + QUICK_TERM
        document.quick_title = tokenizer.fold_text(listing.title)
        document.brevity = _encode_brevity(len(listing.title) // _QUICK_WORD_CHARS)
        document.quick_text = tokenizer.fold_text(f"{listing.brand} {' '.join(listing.category)} {listing.text}")
        _add_prices(document, listing)
    return [_encode_document(document).decode() for document, _ in entries]


def reprice_documents(
    previous: Iterable[IndexDocument], rows: Sequence[tuple[bytes, bytes]], seller: SellerContext
) -> list[str | None]:
    """Like `build_documents`, from a seller's *previous* documents. Gives None for a listing whose text has changed."""
    by_digest = {document.text_digest: document for document in previous}
    listings = _decode_listings(rows)
    results: list[str | None] = []
    for (key, _), listing, (digest, text_digest) in zip(
        rows, listings, _pair_digests(rows, listings, seller), strict=True
    ):
        if (document := by_digest.get(text_digest)) is None or document.key[MEMBER_ID_BYTES:] != key:
            results.append(None)
            continue
        terms = document.terms  # They already have the currency.
        _add_prices(document, listing)
        document.digest = digest
        document.terms = terms
        results.append(_encode_document(document).decode())
    return results


def compute_digests(rows: Iterable[tuple[bytes, bytes]], seller: SellerContext) -> list[int]:
    """Return a 64-bit hash of all that each listing's document depends on."""
    salt = sha256(repr((sorted(seller.mappings.items()), seller.writes_compounds)).encode()).digest()[:8]
    return [int.from_bytes(sha256(b"%b%b\0%b" % (salt, key, value)).digest()[:8]) for key, value in rows]


def _pair_digests(
    rows: Sequence[tuple[bytes, bytes]], listings: Sequence[SearchableListing], seller: SellerContext
) -> Iterable[tuple[int, int]]:
    """Return the `digest` and the `text_digest` of each listing."""
    # A high deposit adds a term, which repricing would neither add nor remove.
    texts = [
        (key, _encode_document(listing if listing.has_high_deposit else structs.replace(listing, price_minor=None)))
        for (key, _), listing in zip(rows, listings, strict=True)
    ]
    return zip(compute_digests(rows, seller), compute_digests(texts, seller), strict=True)


def _decode_listings(rows: Iterable[tuple[bytes, bytes]]) -> list[SearchableListing]:
    listings = msgspec.convert([decode_record(LISTING, key, value) for key, value in rows], list[SearchableListing])
    for listing in listings:
        listing.language = listing.language[:2].lower()
    return listings


def _start_documents(
    member_id: bytes, rows: Sequence[tuple[bytes, bytes]]
) -> list[tuple[IndexDocument, SearchableListing]]:
    """Validate listings, and return each with a document that has its codes."""
    seller = member_id.hex()
    entries = []
    for (key, _), listing in zip(rows, _decode_listings(rows), strict=True):
        listing_hash = hash_listing(member_id, key)
        position = int.from_bytes(sha256(key).digest()[:8])
        terms = f"{_BUCKET_TERMS[get_bucket(listing_hash)]} x{tokenizer.normalize_sku_key(key)}"
        if listing.gtin:
            terms += " " + gtin_term(listing.gtin)
        if listing.mpn:
            terms += " " + code_term(tokenizer.normalize_code(listing.mpn))
        if listing.language:
            terms += " " + language_term(listing.language)
        document = IndexDocument(member_id + key, seller, listing_hash, listing_hash, position, terms)
        if listing.variant_of:
            document.family = product_identity.compute_family_id(member_id, listing.variant_of)
            document.terms += " " + family_term(document.family)
        entries.append((document, listing))
    return entries


def _add_titles(entries: Iterable[tuple[IndexDocument, SearchableListing]], seller: SellerContext) -> None:
    mappings = seller.mappings
    for document, listing in entries:
        foods = get_shelved_foods(
            listing.category, classify_category(listing.category, mappings)[:2] if mappings else ()
        )
        words, terms, length = title_terms.analyze_title(listing.title, listing.language, foods)
        document.title = " ".join(words)
        document.brevity = _encode_brevity(length)
        document.terms += terms
        if listing.language in title_terms.COMPOUNDING_LANGUAGES or (seller.writes_compounds and not listing.language):
            document.suffixes = document.title[::-1]


def _add_category(mappings: CategoryMappings, document: IndexDocument, listing: SearchableListing) -> None:
    if path := classify_listing(listing.category, listing.title, listing.language, mappings):
        document.category, category_terms = _analyze_coop_category(path)
        document.facet_code |= hash_label(document.category)
        document.terms += category_terms


def _add_product(document: IndexDocument, listing: SearchableListing) -> None:
    amount = unit_prices.get_pack_amount(listing.unit, listing.pack_milli)
    product_id = product_identity.compute_product_id(
        listing.title, amount, listing.gtin, listing.brand, listing.mpn, listing.attributes or {}, unit=listing.unit
    )
    if product_id >= product_identity.MIN_HASHED_ID:
        document.terms += " " + product_term(product_id)
    document.product = product_id or document.listing_hash


def _add_descriptions(document: IndexDocument, listing: SearchableListing) -> None:
    """Add the labels and description."""
    label = _analyze_pack(listing.unit, listing.pack_milli)
    text = listing.text
    terms = document.terms
    key = document.key[MEMBER_ID_BYTES:]
    if listing.mpn or not key.isalnum():
        text = " ".join((text, *_CODE_PART.findall(f"{key.decode()} {listing.mpn}".lower())))
    if listing.attributes:
        choices: tuple[str, ...] = ()
        for name, value in listing.attributes.items():
            sizes, term, choice = _analyze_attribute(name, value)
            choices += choice
            label = label + sizes
            text = f"{text} {name} {value}"
            terms = terms + term
        document.attributes = choices[:_MAX_FACET_ATTRIBUTES]
        document.facet_code |= HAS_ATTRIBUTES
    if listing.brand:
        words, term = _analyze_brand(listing.brand)
        label = label + words
        terms = terms + term
        document.brand = listing.brand
        document.facet_code |= HAS_BRAND
        document.brand_id = hash_label(listing.brand)
    if listing.category:
        label += _analyze_category(listing.category)
    if listing.tags:
        label += _analyze_tags(listing.tags)
    document.text = tokenizer.fold_text(text)
    document.label = label
    document.terms = terms


def _add_prices(document: IndexDocument, listing: SearchableListing) -> None:
    if (price := listing.compared_price_minor) is None:
        return
    if listing.deposit_minor and listing.has_high_deposit:
        document.terms += " " + attribute_term(*HIGH_DEPOSIT)
    amount = unit_prices.get_pack_amount(listing.unit, listing.pack_milli)
    document.terms += " " + currency_term(listing.currency, None if amount is None else amount[0])
    document.price = -(-price // listing.base_quantity)  # Filters and sorting compare the prices of single units.
    document.price_band = bisect_right(PRICE_BOUNDS, document.price)
    if amount is not None:
        unit_price = unit_prices.compute_unit_price(price, amount) // listing.base_quantity
        document.unit_price = min(unit_price, _MAX_FAST_FIELD_VALUE)


def fingerprint_term(fingerprint: bytes) -> str:
    """Return the filter term for a moderation fingerprint."""
    return "#" + fingerprint.hex()


def hash_listing(member_id: bytes, key: bytes) -> int:
    """Return a listing's 64-bit hash, which identifies it in the index and is used for tie-breaking.

    The high bits come from the listing's key and the low bits from its seller's ID.
    """
    # Two CRCs are five times faster than a cryptographic hash. A collision affects only the seller's own listings.
    key_hash = crc32(key) << 8 | crc_hqx(key, 0) & 255
    return key_hash << SELLER_BITS | int.from_bytes(member_id[: SELLER_BITS // 8])


@lru_cache(maxsize=4_096)
def hash_label(label: str) -> int:
    """Return the 64-bit ID of a category or brand, with the FACET_FLAGS clear."""
    return int.from_bytes(sha256(label.encode()).digest()[:8]) & ~FACET_FLAGS


def get_bucket(listing_hash: int) -> int:
    """Return which of the `BUCKET_COUNT` hash buckets a listing is in. Buckets are used to sample listings."""
    return (listing_hash >> SELLER_BITS) % BUCKET_COUNT


def bucket_term(bucket: int) -> str:
    """Return the index term that selects one hash bucket. Listings are divided into buckets for sampling."""
    return f"p{bucket:x}"


_MAX_FAST_FIELD_VALUE = 2**64 - 1  # Fast fields are unsigned 64-bit integers.
_BUCKET_TERMS = tuple(f" {bucket_term(bucket)}" for bucket in range(BUCKET_COUNT))


def code_term(code: str) -> str:
    """Return the term for a normalized SKU or MPN."""
    return f"x{code}"


def gtin_term(gtin: str) -> str:
    """Return the term for a GTIN, which is the same for its 12-, 13- and 14-digit forms."""
    return "n" + gtin.lstrip("0")


def product_term(product_id: int) -> str:
    """Return the index term that selects all offers of a product. It may select other pack sizes of a GTIN too."""
    gtin = product_identity.extract_gtin(product_id)
    return f"g{product_id:x}" if gtin is None else gtin_term(gtin)


def family_term(family_id: int) -> str:
    """Return the index term that selects all variants of a seller's product."""
    return f"f{family_id:x}"


def brand_term(brand: str) -> str:
    """Return the filter term for a brand, ignoring case and punctuation."""
    return "b" + tokenizer.normalize_code(brand)


def attribute_term(name: str, value: str) -> str:
    """Return the filter term for an attribute value. It ignores punctuation, but tells 1.5 from 15."""
    parts = _NUMBER_SEPARATOR.split(value.replace(",", "."))
    parts[::2] = map(tokenizer.normalize_code, parts[::2])
    return f"a{tokenizer.normalize_code(name)}={''.join(parts)}"


def category_term(path: tuple[str, ...]) -> str:
    """Return the filter term for a category and its subcategories."""
    return "c" + "/".join(map(tokenizer.normalize_code, path))


@lru_cache(maxsize=256)
def language_term(language: str) -> str:
    """Return the filter term for a language, using the first two letters of its tag."""
    return "l" + tokenizer.normalize_code(language)[:2]


@lru_cache(maxsize=256)
def currency_term(currency: str, measure: BaseUnit | None) -> str:
    """Return the filter term for listings priced in *currency* and sold by *measure*, or by no known measure."""
    return f"u{tokenizer.normalize_code(currency)}/{measure or ''}"


@lru_cache(maxsize=256)
def _encode_brevity(length: int) -> float:
    # Tantivy multiplies by log2(2 + value).
    return float(2 ** (1 + ranking.compute_brevity(length) / BREVITY_DIVISOR) - 2)


def _join_tokens(text: str) -> str:
    return "".join(" " + token for token in tokenizer.tokenize(text))


@lru_cache(maxsize=1_024)
def _analyze_pack(unit: str, pack_milli: int) -> str:
    """Return the measure token for the contents of a pack, if it has a weight, volume or length."""
    amount = unit_prices.get_pack_amount(unit, pack_milli)
    return "" if amount is None or amount[0] is BaseUnit.PIECE else _join_tokens(f"{amount[1] / 1e6:f} {amount[0]}")


@lru_cache(maxsize=4_096)
def _analyze_attribute(name: str, value: str) -> tuple[str, str, tuple[str, ...]]:
    """Return the measures in an attribute's value, its filter term, and its facet label unless it is empty or long."""
    sizes = "".join(" " + token for token in tokenizer.tokenize(value) if parse_measure(token))
    term = attribute_term(name, value)
    label = " ".join(f"{name.replace(':', ' ')}:{value}".replace("|", " ").split())
    return sizes, " " + term, (label,) if len(label) <= _MAX_ATTRIBUTE_CHARS and term[-1] != "=" else ()


@lru_cache(maxsize=4_096)
def _analyze_brand(brand: str) -> tuple[str, str]:
    """Return a brand's words and its filter term."""
    return _join_tokens(brand), " " + brand_term(brand)


@lru_cache(maxsize=4_096)
def _analyze_tags(tags: tuple[str, ...]) -> str:
    return " " + " ".join(tokenizer.tokenize(", ".join(tags))[:MAX_TAG_WORDS])


@lru_cache(maxsize=4_096)
def _analyze_category(path: tuple[str, ...]) -> str:
    """Return the words of a seller's own category."""
    return _join_tokens(", ".join(path))


@lru_cache(maxsize=1_024)
def _analyze_coop_category(path: CategoryPath) -> tuple[str, str]:
    """Return the ID of one of the co-op's categories, and filter terms for it and all its ancestors."""
    terms = "".join(" " + category_term(path[:depth]) for depth in range(1, len(path) + 1))
    return CATEGORY_SEPARATOR.join(path), terms
