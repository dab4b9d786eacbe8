"""Search index schema, and the conversion of listings to index documents.

Every filterable property is a short prefixed term in the `FILTER_TERMS` field. Everything that is counted, sorted or
grouped is a fast field. Stock changes too often to be indexed; see `stock_bitmap`.
"""

from __future__ import annotations

from binascii import crc32, crc_hqx
from functools import lru_cache
from typing import Annotated

import msgspec
import tantivy
from msgspec import Meta

from coopnode.catalog import product_identity, unit_prices
from coopnode.catalog.search import tokenizer
from coopnode.common.units import BaseUnit
from coopnode.protocol.catalog.moderation import compute_fingerprints
from coopnode.protocol.limits import MAX_PRICE_MINOR, MAX_QUANTITY_MILLI

TITLE, LABEL, TEXT, SUFFIXES = "title", "label", "text", "suffixes"
"""Full-text fields. LABEL holds brand, category and tags.

SUFFIXES holds the reversed title for compounding languages, so that "mehl" finds "weizenmehl".
"""
FILTER_TERMS = "filter_terms"
KEY, SELLER, LISTING_HASH, PRODUCT, PRICE, UNIT_PRICE, BRAND, CATEGORY = (
    *("key", "seller", "listing_hash", "product", "price", "unit_price", "brand", "category"),
)
CHECKPOINT = "checkpoint"
MAX_TOKEN_BYTES = 40
"""Longer tokens are not indexed. This is the limit of Tantivy's default tokenizer."""

SELLER_BITS = 24
LISTING_BITS = 40
CATEGORY_SEPARATOR = " > "
BUCKET_COUNT = 256
"""Listings are divided into this many buckets by listing hash, so that large result sets can be sampled."""
COMPOUNDING_LANGUAGES = ("de", "nl", "da", "sv", "nb", "nn", "no", "fi", "hu")
"""Languages that write compounds such as "wheat flour" as one word."""


def build_schema() -> tantivy.Schema:
    """Return the index schema."""
    builder = tantivy.SchemaBuilder()
    builder.add_text_field(TITLE, tokenizer_name="default", index_option="position")  # For phrase queries.
    for name in (LABEL, TEXT, SUFFIXES):
        builder.add_text_field(name, tokenizer_name="default", index_option="basic")
    builder.add_text_field(FILTER_TERMS, tokenizer_name="whitespace", index_option="basic")
    builder.add_bytes_field(KEY, stored=True, indexed=True)  # Member ID and SKU: the only stored field of a listing.
    for name in (SELLER, BRAND, CATEGORY):
        builder.add_text_field(name, tokenizer_name="raw", index_option="basic", fast=True)
    for name in (LISTING_HASH, PRODUCT, PRICE, UNIT_PRICE):
        builder.add_unsigned_field(name, fast=True)
    builder.add_unsigned_field(CHECKPOINT, stored=True)
    return builder.build()


def build_analyzer() -> tantivy.TextAnalyzer:
    """Return a query analyzer equivalent to Tantivy's "default" tokenizer, which splits on non-alphanumerics.

    It does not remove diacritics. The `tokenizer` module does that, because a custom analyzer slows indexing by 20%.
    """
    builder = tantivy.TextAnalyzerBuilder(tantivy.Tokenizer.simple())
    return builder.filter(tantivy.Filter.remove_long(MAX_TOKEN_BYTES)).filter(tantivy.Filter.lowercase()).build()


class SearchableListing(msgspec.Struct, gc=False):
    """The searchable fields of a listing. Other fields are ignored when decoding."""

    title: str
    attributes: dict[str, str] | None = None
    base_quantity: Annotated[int, Meta(ge=1)] = 1
    brand: str = ""
    category: tuple[str, ...] = ()
    currency: str = ""
    gtin: Annotated[str, Meta(max_length=14)] = ""
    language: str = ""
    mpn: str = ""
    pack_milli: Annotated[int, Meta(ge=1, le=MAX_QUANTITY_MILLI)] = 1_000
    price_minor: Annotated[int, Meta(ge=0, le=MAX_PRICE_MINOR)] | None = None
    tags: tuple[str, ...] = ()
    text: str = ""
    unit: str = ""


class IndexDocument(msgspec.Struct, omit_defaults=True, gc=False):
    """The indexed form of a listing. Fields match `build_schema`."""

    key: bytes
    seller: str
    listing_hash: int
    product: int
    title: str
    filter_terms: str
    label: str = ""
    text: str = ""
    suffixes: str = ""
    brand: str = ""
    category: str = ""
    price: int | None = None
    unit_price: int | None = None


_decode_listing = msgspec.msgpack.Decoder(SearchableListing).decode
_encode_document = msgspec.json.Encoder().encode


def build_document(member_id: bytes, seller: str, key: bytes, value: bytes) -> str:
    """Return the JSON index document for an encoded listing. *seller* is the member ID in hex.

    Raises ValueError if the value cannot be decoded. A listing that breaks other rules may be indexed, but is filtered
    out when it is shown.
    """
    listing = _decode_listing(value)
    title = tokenizer.fold_title(listing.title)
    is_alphabetic = tokenizer.is_alphabetic(title)
    subject = title.rsplit(None, 1)[-1] if is_alphabetic else tokenizer.extract_subject(title)
    terms = (
        f"s{tokenizer.append_title_length(subject, tokenizer.count_title_words(title))} "
        f"x{tokenizer.normalize_sku_key(key)}"
    )
    for fingerprint in compute_fingerprints(listing.title, listing.gtin):
        terms += " " + fingerprint_term(fingerprint)
    label, text, category = "", listing.text, ""
    if listing.gtin:
        terms += " x" + tokenizer.normalize_gtin(listing.gtin)
    if listing.mpn:
        terms += " x" + tokenizer.normalize_code(listing.mpn)
    if listing.attributes:
        text = " ".join((text, *listing.attributes, *listing.attributes.values()))
        terms += " " + " ".join([attribute_term(name, value) for name, value in listing.attributes.items()])
    if listing.brand:
        label, extra_terms = _analyze_brand(listing.brand)
        terms += extra_terms
    if listing.category:
        category, folded, extra_terms = _analyze_category(listing.category)
        label += folded
        terms += extra_terms
    if listing.tags:
        label += " " + tokenizer.fold_text(" ".join(listing.tags))
    suffixes = ""
    if listing.language:
        terms += " " + language_term(listing.language)
        if listing.language[:2] in COMPOUNDING_LANGUAGES:
            suffixes = title[::-1]
    amount = unit_prices.get_pack_amount(listing.unit, listing.pack_milli)
    price, unit_price = listing.price_minor, None
    if price is not None:
        terms += _format_currency_term(listing.currency, None if amount is None else amount[0])
        if amount is not None:
            unit_price = min(
                unit_prices.compute_unit_price(price, amount) // listing.base_quantity, _MAX_FAST_FIELD_VALUE
            )
        price = -(-price // listing.base_quantity)  # filters and sorting compare the prices of single units
    listing_hash = hash_listing(member_id, key)
    terms += _BUCKET_TERMS[get_bucket(listing_hash)]
    product_id = product_identity.compute_product_id(
        listing.title, amount, listing.gtin, listing.brand, listing.mpn, listing.attributes or {}, unit=listing.unit
    )
    if product_id >= product_identity.MIN_HASHED_ID:
        terms += " " + product_term(product_id)
    return _encode_document(
        IndexDocument(
            member_id + key,
            seller,
            listing_hash,
            product_id or listing_hash,
            title,
            terms,
            label,
            tokenizer.fold_text(text),
            suffixes,
            listing.brand,
            category,
            price,
            unit_price,
        )
    ).decode()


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


def get_bucket(listing_hash: int) -> int:
    """Return which of the `BUCKET_COUNT` hash buckets a listing is in. Buckets are used to sample listings."""
    return (listing_hash >> SELLER_BITS) % BUCKET_COUNT


def bucket_term(bucket: int) -> str:
    """Return the index term that selects one hash bucket. Listings are divided into buckets for sampling."""
    return f"p{bucket:x}"


_MAX_FAST_FIELD_VALUE = 2**64 - 1  # Fast fields are unsigned 64-bit integers.
_BUCKET_TERMS = tuple(f" {bucket_term(bucket)}" for bucket in range(BUCKET_COUNT))


def subject_term(word: str, length: int) -> str:
    """Return the index term that selects titles with this main noun and word count."""
    return "s" + tokenizer.append_title_length(word, length)


def code_term(code: str) -> str:
    """Return the filter term for a product code: SKU, MPN or GTIN."""
    return f"x{code}"


def product_term(product_id: int) -> str:
    """Return the index term that selects all offers of a product.

    For a product identified by GTIN, it may also select a listing whose SKU or MPN equals that GTIN.
    """
    gtin = product_identity.extract_gtin(product_id)
    return f"g{product_id:x}" if gtin is None else code_term(gtin)


def brand_term(brand: str) -> str:
    """Return the filter term for a brand, ignoring case and punctuation."""
    return "b" + tokenizer.normalize_code(brand)


def attribute_term(name: str, value: str) -> str:
    """Return the filter term for an attribute value."""
    return f"a{tokenizer.normalize_code(name)}={tokenizer.normalize_code(value)}"


def category_term(path: tuple[str, ...]) -> str:
    """Return the filter term for a category and its subcategories."""
    return "c" + "/".join(map(tokenizer.normalize_code, path))


def language_term(language: str) -> str:
    """Return the filter term for a language, using the first two letters of its tag."""
    return "l" + tokenizer.normalize_code(language)[:2]


def currency_terms(currency: str, measure: BaseUnit | None = None) -> tuple[str, ...]:
    """Return the index terms that filter listings by *currency* and, optionally, by unit of *measure*."""
    return tuple(
        f"u{tokenizer.normalize_code(currency)}/{suffix}"
        for suffix in ((*BaseUnit, "") if measure is None else (measure,))
    )


@lru_cache(maxsize=4_096)  # These values repeat within a catalog.
def _analyze_brand(brand: str) -> tuple[str, str]:
    """Return a brand's normalized text and its filter term."""
    return tokenizer.fold_text(brand), " " + brand_term(brand)


@lru_cache(maxsize=4_096)
def _analyze_category(path: tuple[str, ...]) -> tuple[str, str, str]:
    """Return a category's display name, its normalized text, and filter terms for it and all its ancestors."""
    terms = "".join(" " + category_term(path[:depth]) for depth in range(1, len(path) + 1))
    return CATEGORY_SEPARATOR.join(path), " " + tokenizer.fold_text(" ".join(path)), terms


@lru_cache(maxsize=256)
def _format_currency_term(currency: str, measure: BaseUnit | None) -> str:
    return f" u{tokenizer.normalize_code(currency)}/{measure or ''}"
