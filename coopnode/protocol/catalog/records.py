"""Catalog records: collections, keys and field schemas.

A record is (collection, key, value), such as one listing. The Merkle trie commits to the raw bytes, so an invalid
record does not invalidate its catalog; it is counted and treated as absent. Unknown collections and fields are
preserved and ignored for forward compatibility. See protocol/spec/core.md §8.1 and catalog.md.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from functools import lru_cache, partial
from itertools import pairwise
from typing import Any, cast

from coopnode.protocol import limits, validation
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import QUANTITY_PLACES, decimal_validator, validate_quantity, validate_tax_rate
from coopnode.protocol.encoding import check_types, decode, encode, encode_checked, try_unpack_shortest
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.fields import is_valid_gtin as is_valid_gtin
from coopnode.protocol.fields import validate_coordinates as validate_coordinates
from coopnode.protocol.fields import validate_currency as validate_currency  # Re-exported for order validation.
from coopnode.protocol.fields import validate_gtin, validate_unit_code, validate_url
from coopnode.protocol.fields import validate_region as validate_region

LISTING = "listing"
STOCK = "stock"
PROFILE = "profile"
PAGE = "page"
STOREFRONT = "storefront"
LOCAL_TAX = "local-tax"
POLICY = "policy"
RFQ = "rfq"
SECTION = "section"
TESTIMONIAL = "testimonial"
GROUP_BUY = "group-buy"
HIDDEN = "hidden"
LEGAL = "legal"
GROUP_BUY_PART = "group-buy-part"
SUPPLIER = "supplier"
SUPPLIER_LISTING = "supplier-listing"
SUPPLIER_PURCHASES = "supplier-purchases"
MEMBERS_ONLY_COLLECTIONS = frozenset(
    {"account", "journal", "cost", "countersigned", "discount", "handbook", "record-copy", GROUP_BUY, HIDDEN}
    | {GROUP_BUY_PART, SUPPLIER, SUPPLIER_LISTING, SUPPLIER_PURCHASES}
)
"""Collections that only members may see, stored in a separate catalog (stream 1)."""
CATEGORY = "category"
PROFILE_KEY = b"self"
"""Key of a member's single profile record."""
CLOSINGS_KEY = b"closings"
"""Key and kind of the policy that lists a member's closed accounting periods."""
ALLERGENS = (
    *("gluten", "crustaceans", "eggs", "fish", "peanuts", "soybeans", "milk"),
    *("nuts", "celery", "mustard", "sesame", "sulphites", "lupin", "molluscs"),
)
"""The allergens of Regulation (EU) No 1169/2011, Annex II, in its order."""
FULFILLMENT_KINDS = DIGITAL, SERVICE = "digital", "service"
"""The values of `fulfillment` in a listing or an order line. Without that field, it is physical goods."""

_LOWER = frozenset("abcdefghijklmnopqrstuvwxyz")
_NAME_CHARS = _LOWER | frozenset("0123456789-")
_HEX = frozenset(b"0123456789abcdef")


def get_stream_number(collection: str) -> int:
    """Return which of a member's catalogs holds a collection (record type): 0 (public) or 1 (members only)."""
    return limits.STREAM_MEMBERS if collection in MEMBERS_ONLY_COLLECTIONS else limits.STREAM_PUBLIC


def check_collection(name: Any) -> None:
    """Raise ProtocolError (record_key) unless the name matches `[a-z][a-z0-9-]{0,31}`."""
    if (
        type(name) is not str
        or not 1 <= len(name) <= limits.MAX_COLLECTION_BYTES
        or name[0] not in _LOWER
        or not _NAME_CHARS.issuperset(name)
    ):
        raise ProtocolError(
            RejectionReason.RECORD_KEY,
            "a collection name must be 1 to 32 characters from a-z, 0-9 and '-', starting with a letter",
        )


def check_sku(sku: str) -> None:
    """Raise ProtocolError (record_key) if the SKU is empty, too long, padded or has control characters."""
    size = len(sku) if sku.isascii() else _utf8_length(sku)
    if not 1 <= size <= limits.MAX_SKU_BYTES:
        raise ProtocolError(
            RejectionReason.RECORD_KEY, f"a SKU must be 1 to {limits.MAX_SKU_BYTES} bytes long, not {size}"
        )
    if sku != sku.strip() or (not sku.isprintable() and any(map(validation.is_control, sku))):
        raise ProtocolError(
            RejectionReason.RECORD_KEY, "a SKU must not start or end with a space or contain control characters"
        )


def make_listing_key(sku: str) -> bytes:
    """Return the record key of a listing."""
    check_sku(sku)
    return sku.encode()


def make_stock_key(sku: str, location: str = "") -> bytes:
    """Return the record key for stock at a location. The empty location is the default one."""
    check_sku(sku)
    if _utf8_length(location) > limits.MAX_LOCATION_BYTES or any(map(validation.is_control, location)):
        raise ProtocolError(
            RejectionReason.RECORD_KEY,
            f"a location must be at most {limits.MAX_LOCATION_BYTES} bytes long, without control characters",
        )
    return f"{sku}\0{location}".encode()


def split_stock_key(key: bytes) -> tuple[str, str]:
    """Return the (sku, location) of a stock key. Raises ProtocolError (record_key)."""
    text = _decode_key(key)
    sku, separator, location = text.partition("\0")
    if not separator or make_stock_key(sku, location) != key:
        raise ProtocolError(
            RejectionReason.RECORD_KEY, "a stock key must be a SKU and a location separated by a zero byte"
        )
    return sku, location


def check_record_key(collection: str, key: Any) -> None:
    """Raise ProtocolError (record_key) if a catalog record's key is invalid for its collection (record type)."""
    if type(key) is not bytes or not 1 <= len(key) <= limits.MAX_KEY_BYTES:
        raise ProtocolError(RejectionReason.RECORD_KEY, f"a key must be 1 to {limits.MAX_KEY_BYTES} bytes long")
    if collection in (LISTING, GROUP_BUY):
        check_sku(_decode_key(key))
    elif collection == STOCK:
        split_stock_key(key)
    elif collection == PROFILE and key != PROFILE_KEY:
        raise ProtocolError(RejectionReason.RECORD_KEY, "the profile key must be 'self'")
    elif collection == TESTIMONIAL and not (len(key) == 16 and _HEX.issuperset(key)):
        raise ProtocolError(RejectionReason.RECORD_KEY, "a testimonial's key must be the first 16 hex digits of its ID")


def decode_record(collection: str, key: bytes, value: bytes) -> dict[str, Any]:
    """Decode a catalog record and validate it against the schema of its collection (record type).

    Raises ProtocolError (record_key, record_value, or an encoding error).
    """
    check_record_key(collection, key)
    unpacked: dict[str, Any] | None = try_unpack_shortest(value)
    if unpacked is not None and _is_valid_fast(collection, unpacked):
        return unpacked
    # Slow path: check the rules in specification order to report the right reason.
    decoded: dict[str, Any] = decode(value, limits.MAX_VALUE_BYTES)
    check_record_value(collection, decoded)
    return decoded


def try_decode_record(collection: str, key: bytes, value: bytes | None) -> dict[str, Any] | None:
    """Like `decode_record`, but return None for a missing or invalid record."""
    try:
        return None if value is None else decode_record(collection, key, value)
    except ProtocolError:
        return None


def decode_listing(key: bytes, value: bytes) -> ListingRecord:
    """Like `decode_record`, for a listing."""
    return cast(ListingRecord, decode_record(LISTING, key, value))


def _is_valid_fast(collection: str, value: Any) -> bool:
    """Return whether a record value has only allowed types and matches its schema, in a single fast pass."""
    validators = _get_field_validators(collection, tuple(value)) if type(value) is dict else None
    if validators is None:
        return False
    try:
        for name, check in validators:
            check(value[name], name)
    except ProtocolError:
        return False
    return True


@lru_cache(maxsize=256)
def _get_field_validators(
    collection: str, names: tuple[Any, ...]
) -> tuple[tuple[str, validation.FieldValidator], ...] | None:
    """Return a record's field names with their validators, or None if they are unsorted or violate the schema."""
    if any(type(name) is not str for name in names) or any(map(str.__ge__, names, names[1:])):
        return None
    required, optional = _SCHEMAS.get(collection, ({}, {}))
    try:
        if not required.keys() <= set(names):
            return None
        for check in _CROSS_FIELD_CHECKS.get(collection, ()):
            check(names)
    except ProtocolError:
        return None
    return tuple((name, _with_type_check(required.get(name) or optional.get(name))) for name in names)


def _with_type_check(check: validation.FieldValidator | None) -> validation.FieldValidator:
    """Add a check for forbidden value types to a field's validator, unless the validator already excludes them."""
    if check is not None and check not in _MAP_CHECKS:
        return check

    def check_both(value: Any, name: str) -> None:
        check_types(value, limits.MAX_DEPTH - 1)
        if check is not None:
            check(value, name)

    return check_both


def check_record_value(collection: str, value: Any) -> None:
    """Raise ProtocolError (record_value) if a decoded catalog record violates the schema of its record type."""
    check_record_fields(value, *_SCHEMAS.get(collection, ({}, {})))
    for check in _CROSS_FIELD_CHECKS.get(collection, ()):
        check(value)


def check_record_fields(
    value: Any, required: dict[str, validation.FieldValidator], optional: dict[str, validation.FieldValidator]
) -> None:
    """Raise ProtocolError (record_value) unless a record's known fields are valid and the required ones are present."""
    try:
        validation.check_fields(value, required, optional, allow_extra=True)
    except ProtocolError as error:
        raise ProtocolError(RejectionReason.RECORD_VALUE, error.detail) from error


def encode_record(collection: str, key: bytes, value: Mapping[str, Any]) -> bytes:
    """Validate and encode a record. Raises ProtocolError as `decode_record` does."""
    if collection != LISTING:  # which imports encode by the million
        check_collection(collection)
    check_record_key(collection, key)
    if _is_valid_fast(collection, ordered := dict(sorted(value.items()))):
        encoded = encode_checked(ordered)
    else:  # It is invalid, or a map in it needs sorting.
        check_record_value(collection, value)
        encoded = encode(value)
    if len(encoded) > limits.MAX_VALUE_BYTES:
        raise ProtocolError(
            RejectionReason.TOO_LARGE, f"a record may have at most {limits.MAX_VALUE_BYTES} bytes, not {len(encoded)}"
        )
    return encoded


def _utf8_length(text: str) -> int:
    try:
        return len(text.encode())
    except UnicodeEncodeError as error:
        raise ProtocolError(RejectionReason.RECORD_KEY, "the key cannot be encoded as UTF-8") from error


def _decode_key(key: bytes) -> str:
    try:
        return key.decode()
    except UnicodeDecodeError as error:
        raise ProtocolError(RejectionReason.RECORD_KEY, "the key is not valid UTF-8") from error


def _validate_price_tiers(value: Any, name: str) -> None:
    _PRICE_TIERS(value, name)
    if any(low[0] >= high[0] for low, high in pairwise(value)):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be sorted by ascending quantity")


_PRICE_TIERS = validation.array(
    validation.tuple_of(
        ("quantity", validation.integer(2, 10**9)), ("price_minor", validation.integer(0, limits.MAX_PRICE_MINOR))
    ),
    1,
    16,
)
_PRICES_BEFORE_SALE = validation.array(
    validation.tuple_of(
        ("quantity", validation.integer(1, 10**9)), ("price_minor", validation.integer(0, limits.MAX_PRICE_MINOR))
    ),
    1,
    17,
)
_WEIGHT_RATES = validation.array(
    validation.tuple_of(
        ("weight_g", validation.integer(1, 10**9)), ("fee_minor", validation.integer(0, limits.MAX_PRICE_MINOR))
    ),
    1,
    32,
)
_TAX_CLASS = validation.text(1, 40)
_SHORT = validation.text(1, 500)
_LABEL = validation.text(1, 100)
_NAME = validation.text(1, limits.MAX_NAME_BYTES)
_TEXT = validation.text(0, limits.MAX_TEXT_BYTES, multiline=True)
_MS = validation.integer(0, 2**53)
_COUNT = validation.integer(1, 10**9)
_MINOR = validation.integer(0, limits.MAX_PRICE_MINOR)
_MEMBER = validation.binary(20)
_SKU = validation.text(1, limits.MAX_SKU_BYTES)
_ALLERGENS = validation.array(validation.one_of(*ALLERGENS), 1, len(ALLERGENS))
_CONTACT = validation.text(1, 500, multiline=True)
_NOTICE = validation.text(1, 2_000, multiline=True)

_ATTRIBUTES = validation.string_map(32, 100, 500)
_MAP_CHECKS = (_ATTRIBUTES, validate_coordinates)
"""Validators that accept a map. None of them checks key order."""

_LISTING_REQUIRED: dict[str, validation.FieldValidator] = {"title": validation.text(1, limits.MAX_TITLE_BYTES)}
_LISTING_OPTIONAL: dict[str, validation.FieldValidator] = {
    "allergen_traces": _ALLERGENS,
    "allergens": _ALLERGENS,
    "attributes": _ATTRIBUTES,
    "base_quantity": _COUNT,
    "before_sale": _PRICES_BEFORE_SALE,
    "brand": _LABEL,
    "category": validation.array(_LABEL, 1, 8),
    "currency": validate_currency,
    "deposit_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
    "exemption_reason": _SHORT,
    "fulfillment": validation.one_of(*FULFILLMENT_KINDS),
    "gtin": validate_gtin,
    "ingredients": _NOTICE,
    "language": validation.text(2, 35),
    "manufacturer": _CONTACT,
    "min_quantity": validation.integer(1, 10**9),
    "mpn": _LABEL,
    "pack_milli": validation.integer(1, limits.MAX_QUANTITY_MILLI),
    "image_alts": validation.array(validation.text(0, 500), 1, 32),
    "image_urls": validation.array(validate_url, 1, 16),
    "images": validation.array(validation.binary(32), 1, 16),
    "price_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
    "price_tiers": _validate_price_tiers,
    "quantity_step": validate_quantity,
    "regular_price_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
    "responsible_person": _CONTACT,
    "safety_information": _NOTICE,
    "tags": validation.array(_LABEL, 1, 32),
    "tax_bp": validate_tax_rate,
    "tax_category": validation.one_of("E", "O"),
    "tax_class": _TAX_CLASS,
    "tax_included": validation.boolean,
    "text": _TEXT,
    "unit": validate_unit_code,
    "url": validate_url,
    "variant_of": validation.text(1, limits.MAX_SKU_BYTES),
    "weight_g": validation.integer(0, 10**9),
    "weight_tolerance_bp": validation.integer(0, 10_000),
}
_SCHEMAS: dict[str, tuple[dict[str, validation.FieldValidator], dict[str, validation.FieldValidator]]] = {
    LISTING: (_LISTING_REQUIRED, _LISTING_OPTIONAL),
    STOCK: (
        {"updated_at_ms": _MS},
        {"quantity_milli": validation.integer(0, limits.MAX_QUANTITY_MILLI), "available": validation.boolean},
    ),
    PROFILE: (
        {"name": _NAME},
        {
            "address": validation.text(1, 500, multiline=True),
            "color": validation.integer(0, 0xFFFFFF),
            "country": validation.text(2, 2),
            "cover": validation.binary(32),
            "email": _SHORT,
            "languages": validation.array(validation.text(2, 35), 1, 16),
            "logo": validation.binary(32),
            "opening_hours": _SHORT,
            "phone": validation.text(1, 40),
            "place": validate_coordinates,
            "text": _TEXT,
            "url": validate_url,
        },
    ),
    PAGE: ({"name": _NAME, "text": _TEXT}, {}),
    CATEGORY: ({"category": validation.array(_LABEL, 1, 8), "maps_to": validation.array(_LABEL, 1, 8)}, {}),
    LEGAL: ({"text": validation.text(1, limits.MAX_LEGAL_PART_BYTES, multiline=True)}, {}),
    STOREFRONT: (
        {"name": _NAME},
        {
            "color": validation.integer(0, 0xFFFFFF),
            "domain": validation.text(1, 253),
            "embed_origins": validation.array(validation.text(1, 300), 1, 16),
            "logo": validation.binary(32),
            "text": _TEXT,
        },
    ),
    SECTION: (
        {"name": _NAME},
        {
            "relation": validation.one_of("accessory", "alternative"),
            "items": validation.array(
                validation.tuple_of(
                    ("member", _MEMBER),
                    ("sku", _SKU),
                    ("quantity", validation.integer(1, 10**9)),
                    ("text", validation.text(0, 500, multiline=True)),
                ),
                1,
                64,
            ),
            "related_listing": validation.tuple_of(("member", _MEMBER), ("sku", _SKU)),
            "position": validation.integer(0, 10**6),
            "text": _TEXT,
            "is_bundle": validation.boolean,
        },
    ),
    POLICY: (
        {"kind": validation.text(1, 40)},
        {
            "category": validation.array(_LABEL, 1, 8),
            "commission_bp": validation.integer(0, 10_000),
            "countries": validation.array(validation.text(2, 2), 1, 250),
            "currency": validate_currency,
            "days": validation.tuple_of(
                ("min_days", validation.integer(0, 365)), ("max_days", validation.integer(0, 365))
            ),
            "fee_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
            "free_from_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
            "members": validation.array(_MEMBER, 1, 256),
            "minimum_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
            "max_weight_g": validation.integer(1, 10**9),
            "name": _NAME,
            "due_days": validation.integer(0, 365),
            "members_only": validation.boolean,
            "method": validation.text(1, 40),
            "per_km_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
            "per_stop_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
            "skus": validation.array(_SKU, 1, 128),
            "tag": _LABEL,
            "postcodes": validation.array(validation.text(1, 16), 1, 256),
            "postcode": validation.text(1, 16),
            "region": validate_region,
            "tax_bp": validate_tax_rate,
            "tax_class": _TAX_CLASS,
            "tax_included": validation.boolean,
            "weight_rates": _WEIGHT_RATES,
            "until_ms": _MS,
            "within_m": validation.integer(1, 21_000_000),
        },
    ),
    "cost": (
        {"currency": validate_currency, "monthly_minor": validation.integer(1, limits.MAX_PRICE_MINOR)},
        {"text": _TEXT},
    ),
    "discount": (
        {"name": _NAME, "audience": validation.one_of("members", "criterion", "mutual")},
        {
            "category": validation.array(_LABEL, 1, 8),
            "criterion": validation.text(1, limits.MAX_CRITERION_BYTES),
            "currency": validate_currency,
            "unit_price_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
            "min_quantity": validation.integer(1, 10**9),
            "discount_bp": validation.integer(1, 10_000),
            "applies_to_tiers": validation.boolean,
            "skus": validation.array(_SKU, 1, 128),
            "tag": _LABEL,
            "until_ms": _MS,
        },
    ),
    SUPPLIER: ({"name": _NAME, "currency": validate_currency}, {"email": _SHORT}),
    SUPPLIER_LISTING: (_LISTING_REQUIRED | {"price_minor": _MINOR, "currency": validate_currency}, _LISTING_OPTIONAL),
    SUPPLIER_PURCHASES: (
        {
            "at_ms": _MS,
            "currency": validate_currency,
            "purchases": validation.array(
                validation.tuple_of(("member", _MEMBER), ("net_minor", _MINOR)), 0, limits.MAX_GROUP_BUY_SHARES + 1
            ),
        },
        {
            "billed_ms": _MS,
            "joined_ms": _MS,
            "lines": _MINOR,
            "peak_minor": _MINOR,
            "supplier": _NAME,
            "total_minor": _MINOR,
        },
    ),
    GROUP_BUY_PART: (
        {
            "products": validation.array(
                validation.tuple_of(
                    ("sku", _SKU),
                    ("title", _LISTING_REQUIRED["title"]),
                    ("max_piece_price_minor", _MINOR),
                    *((name, _COUNT) for name in ("pieces_per_unit", "min_quantity")),
                    *(
                        (f"{name}_pieces", decimal_validator(0, 10**9, QUANTITY_PLACES))
                        for name in ("max", "max_extra", "organizer", "claimed", "bought")
                    ),
                    ("piece_step", validate_quantity),
                    ("invoiced_price_minor", _MINOR),
                    ("listing", validation.blob(1, 2_000)),
                ),
                1,
                limits.GROUP_BUY_PART_PRODUCTS,
            )
        },
        {},
    ),
    GROUP_BUY: (
        {
            "closes_ms": _MS,
            "currency": validate_currency,
            "seller": _MEMBER,
            "status": validation.one_of("open", "buying", "bought", "canceled"),
            "title": _LISTING_REQUIRED["title"],
        },
        {
            "allows_withdrawal": validation.boolean,
            "text": _TEXT,
            "pickup_location": validation.text(1, 500, multiline=True),
            "cancel_reason": _LABEL,
            "supplier": _NAME,
            "offers_price_list": validation.boolean,
            "max_freight_bp": validation.integer(0, 10_000),
            "freight_minor": _MINOR,
            "sent_ms": _MS,
            "shares": validation.array(validation.binary(8), 1, limits.MAX_GROUP_BUY_SHARES),
        },
    ),
    # Signed by the buyer. The signature is verified by the testimonial module.
    TESTIMONIAL: ({"signed": validation.blob(65, limits.MAX_TESTIMONIAL_BYTES + 64)}, {}),
    RFQ: (
        {"title": _LISTING_REQUIRED["title"], "updated_at_ms": _MS},
        {
            "budget_minor": validation.integer(0, limits.MAX_PRICE_MINOR),
            "currency": validate_currency,
            "kind": validation.one_of("help", "offer"),
            "purpose": _TEXT,
            "quantity_milli": validation.integer(1, limits.MAX_QUANTITY_MILLI),
            "text": _TEXT,
            "unit": validate_unit_code,
            "until_ms": _MS,
            "location": validation.text(1, 200),
        },
    ),
}


# Cross-field checks use only field names, given as the map itself or as a tuple.
def _check_together(first: str, second: str, value: Collection[str]) -> None:
    if (first in value) != (second in value):
        raise ProtocolError(RejectionReason.RECORD_VALUE, f"'{first}' and '{second}' must be set together")


def _check_price_tiers(value: Collection[str]) -> None:
    if "price_tiers" in value and "price_minor" not in value:
        raise ProtocolError(RejectionReason.RECORD_VALUE, "'price_tiers' requires 'price_minor'")


def _check_money_currency(value: Collection[str]) -> None:
    if "currency" not in value and not _MONEY_FIELDS.isdisjoint(value):
        raise ProtocolError(RejectionReason.RECORD_VALUE, "an amount of money requires 'currency'")


def _check_discount_type(value: Collection[str]) -> None:
    if ("discount_bp" in value) == ("unit_price_minor" in value) or ("unit_price_minor" in value) != (
        "currency" in value
    ):
        raise ProtocolError(
            RejectionReason.RECORD_VALUE,
            "a discount must have either 'discount_bp', or 'unit_price_minor' with 'currency'",
        )


def _check_stock_type(value: Collection[str]) -> None:
    if ("quantity_milli" in value) == ("available" in value):
        raise ProtocolError(RejectionReason.RECORD_VALUE, "stock must have either 'quantity_milli' or 'available'")


_MONEY_FIELDS = frozenset({"fee_minor", "free_from_minor", "minimum_minor", "per_km_minor", "per_stop_minor"})
_CROSS_FIELD_CHECKS: dict[str, tuple[Callable[[Collection[str]], None], ...]] = {
    LISTING: (partial(_check_together, "price_minor", "currency"), _check_price_tiers),
    STOCK: (_check_stock_type,),
    POLICY: (_check_money_currency,),
    SECTION: (partial(_check_together, "relation", "related_listing"),),
    RFQ: (partial(_check_together, "budget_minor", "currency"),),
    "discount": (_check_discount_type,),
}
