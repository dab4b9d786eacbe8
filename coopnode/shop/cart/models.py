"""The multi-seller cart and its cookie encoding.

The cart lives in the buyer's browser until checkout, so it needs no login. Only one that exceeds the cookie limit uses
server storage; see `large_carts`.
"""

from __future__ import annotations

import json
import re
import zlib
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from decimal import Decimal
from itertools import islice
from typing import Any, TypeVar

from msgspec import Struct

from coopnode.common.errors import InvalidInputError
from coopnode.common.text import parse_json
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.decimals import QUANTITY_PLACES, Quantity, decode_decimal, encode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_KEY_BYTES, MAX_NAME_BYTES, MAX_ORDER_LINES

MAX_CART_ITEMS = MAX_ORDER_LINES
MAX_ITEM_QUANTITY = 100_000
"""Largest quantity of one cart item. Larger orders should be arranged with the seller."""
_MAX_DECOMPRESSED_BYTES = 500_000
_MAX_LOCATION_CHARS = 100
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class CartItem:
    """A quantity of one seller's listing."""

    seller: bytes
    sku: str
    quantity: Quantity

    @property
    def key(self) -> tuple[bytes, str]:
        """The (seller, SKU) pair that identifies the listing."""
        return self.seller, self.sku


class StorefrontReferral(Struct, frozen=True):
    """The storefront through which a buyer found a product."""

    member_id: bytes
    storefront: str
    """The storefront's record key."""

    def __str__(self) -> str:
        """Format the referral for URLs and forms."""
        return f"{self.member_id.hex()}:{self.storefront}"

    def to_body(self) -> dict[str, Any]:
        """Encode the referral for an order event."""
        return {"member": self.member_id, "storefront": self.storefront}


def parse_referral(text: str) -> StorefrontReferral | None:
    """Parse `str(referral)`. Returns None if it is invalid, since a broken link must not block a sale."""
    member, _, storefront = text.partition(":")
    try:
        referral = StorefrontReferral(bytes.fromhex(member), storefront)
    except ValueError:
        return None
    is_valid = (
        len(referral.member_id) == MEMBER_ID_BYTES and 0 < len(storefront.encode(errors="replace")) <= MAX_KEY_BYTES
    )
    return referral if is_valid and storefront.isprintable() else None


@dataclass(frozen=True, slots=True)
class ShoppingCart:
    """Items and delivery preferences. Each listing appears at most once."""

    items: tuple[CartItem, ...] = ()
    shipping_methods: Mapping[bytes, str] = field(default_factory=dict)
    """The selected shipping method's name, by seller."""
    country: str = ""
    near: str = ""
    """The destination as entered: a city or coordinates."""
    consolidate: bool = False
    """Whether to use a consolidated delivery if it is cheaper."""
    referrals: Mapping[bytes, StorefrontReferral] = field(default_factory=dict)
    """The most recent referring storefront, by seller."""
    region: str = ""
    """The destination's state or province. Like `postcode`, it is asked for only if a seller's tax depends on it."""
    postcode: str = ""

    discount_keys: Mapping[bytes, bytes] = field(default_factory=dict)
    """The key of the discount code that the buyer has entered, by seller."""

    vat_id: str = ""
    """As a guest enters it at checkout. It is not kept in the cookie."""
    billing_place: Mapping[str, str] = field(default_factory=dict)
    """The `country`, `region` and `postcode` of a separate billing address, likewise."""

    @property
    def destination_postcode(self) -> str:
        """The postal code, which the buyer may have entered as their location; empty if there is none."""
        is_postcode = re.fullmatch(r"[A-Za-z]{0,2}\d\w{0,6}([ -](\w{2,3}|\d{4}))?", self.near)
        return self.postcode or (self.near if is_postcode else "")

    def add_items(
        self,
        items: Iterable[CartItem],
        shipping_methods: Mapping[bytes, str] | None = None,
        referrer: StorefrontReferral | None = None,
    ) -> ShoppingCart:
        """Return a cart with the items added. Raises InvalidInputError if it is full or an item is invalid."""
        items = tuple(items)
        merged = {item.key: item for item in self.items}
        for item in items:
            existing = merged.get(item.key)
            merged[item.key] = item if existing is None else replace(item, quantity=item.quantity + existing.quantity)
        referrals = {} if referrer is None else {item.seller: referrer for item in items}
        return replace(
            self,
            items=tuple(map(_validate_item, check_item_count(merged.values()))),
            shipping_methods={**self.shipping_methods, **(shipping_methods or {})},
            referrals={**self.referrals, **referrals},
        )

    def with_items(self, items: Iterable[CartItem]) -> ShoppingCart:
        """Return a cart with exactly these items, dropping those with quantity 0. Raises InvalidInputError."""
        return replace(self, items=tuple(_validate_item(item) for item in check_item_count(items) if item.quantity))

    def remove_items(self, keys: Iterable[tuple[bytes, str]]) -> ShoppingCart:
        """Return a cart without the given listings."""
        removed = set(keys)
        return replace(self, items=tuple(item for item in self.items if item.key not in removed))


def encode_cart(cart: ShoppingCart) -> str:
    """Encode a cart as base64url."""
    items_by_seller: dict[str, list[list[object]]] = {}
    for item in cart.items:
        items_by_seller.setdefault(item.seller.hex(), []).append([item.sku, encode_decimal(item.quantity)])
    sellers = {item.seller for item in cart.items}
    methods = {seller.hex(): method for seller, method in cart.shipping_methods.items() if seller in sellers}
    referrals = {seller.hex(): str(referral) for seller, referral in cart.referrals.items() if seller in sellers}
    keys = {seller.hex(): key.hex() for seller, key in cart.discount_keys.items() if seller in sellers}
    options = [methods, cart.country, cart.near, cart.consolidate, referrals, cart.region, cart.postcode, keys]
    payload = json.dumps([items_by_seller, *options], ensure_ascii=False, separators=(",", ":"))
    return urlsafe_b64encode(zlib.compress(payload.encode())).rstrip(b"=").decode()


def decode_cart(text: str) -> ShoppingCart:
    """Decode a cart from its cookie value. Corrupt or incompatible input gives an empty cart."""
    try:
        data = urlsafe_b64decode(text.encode("ascii") + b"=" * (-len(text) % 4))
        items_by_seller, shipping_methods, country, near, consolidate, raw_referrals, region, postcode, keys = (
            parse_json(zlib.decompressobj().decompress(data, _MAX_DECOMPRESSED_BYTES), max_values=20 * MAX_CART_ITEMS)
        )
        items = (
            CartItem(bytes.fromhex(seller), sku, Decimal(quantity) if type(quantity) is str else quantity)
            for seller, rows in items_by_seller.items()
            for sku, quantity in rows
        )
        methods = {
            bytes.fromhex(seller): str(method)[:MAX_NAME_BYTES]
            for seller, method in check_item_count(shipping_methods.items())
        }
        referrals = {
            bytes.fromhex(seller): referral
            for seller, text in check_item_count(raw_referrals.items())
            if (referral := parse_referral(text)) is not None
        }
        return ShoppingCart(
            (),
            methods,
            str(country)[:2],
            str(near)[:_MAX_LOCATION_CHARS],
            consolidate is True,
            referrals,
            str(region)[:3],
            str(postcode)[:16],
            {bytes.fromhex(seller): bytes.fromhex(key) for seller, key in check_item_count(keys.items())},
        ).with_items(items)
    except (ValueError, ArithmeticError, TypeError, AttributeError, zlib.error, RecursionError, InvalidInputError):
        return ShoppingCart()


def check_item_count(items: Iterable[T]) -> list[T]:
    """Return a cart's items as a list. Raises InvalidInputError as soon as there are too many."""
    result = list(islice(items, MAX_CART_ITEMS + 1))
    if len(result) > MAX_CART_ITEMS:
        raise InvalidInputError("Your cart is full. Check out before adding more items.", code="cart_full")
    return result


def _validate_item(item: CartItem) -> CartItem:
    try:
        records.check_sku(item.sku)
    except (ProtocolError, AttributeError, TypeError):
        raise InvalidInputError("Product not found.") from None
    if len(item.seller) != MEMBER_ID_BYTES:
        raise InvalidInputError("Product not found.")
    return replace(item, quantity=validate_item_quantity(item.quantity))


def validate_item_quantity(quantity: Quantity) -> Quantity:
    """Return a quantity to be ordered, without trailing zeros. Raises InvalidInputError if it is out of range."""
    is_number = type(quantity) is int or (type(quantity) is Decimal and quantity.is_finite())
    if not is_number or not 0 < quantity <= MAX_ITEM_QUANTITY or round(quantity, QUANTITY_PLACES) != quantity:
        raise InvalidInputError(
            "The quantity must be above 0 and at most {limit}, with at most three decimals.", limit=MAX_ITEM_QUANTITY
        )
    return decode_decimal(quantity)
