"""Variant IDs and UCP permalinks.

UCP has only whole amounts and quantities. A variant is therefore a *lot*: the number of units that the listing's price
refers to. Its ID is `<member>.<base64url SKU>[.<lot size>]`, so that a link means the same goods even after the seller
has changed the price basis.
"""

from __future__ import annotations

import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Iterable
from dataclasses import replace
from decimal import Decimal

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.remote_catalogs import is_valid_sku
from coopnode.protocol.decimals import Quantity
from coopnode.shop.cart.models import CartItem, ShoppingCart

MAX_ITEMS_CHARS = 7_000
"""About a hundred items. Reverse proxies refuse URLs above 8 KB."""
_VARIANT_ID = re.compile(r"([0-9a-f]{40})\.([\w-]{1,128})(?:\.(\d{1,9}(?:\.\d{1,3})?))?", re.ASCII)


def format_variant_id(member: str, sku: str, lot_size: Quantity = 1) -> str:
    """Return the ID for a lot of a listing."""
    return f"{member}.{_encode(sku)}" + ("" if lot_size == 1 else f".{lot_size}")


def parse_variant_id(text: str) -> CartItem | None:
    """Return one lot of the listing that an ID names, or None if the ID is malformed."""
    match = _VARIANT_ID.fullmatch(text)
    if match is None or not is_valid_sku(sku := _decode(match[2])):
        return None
    return CartItem(bytes.fromhex(match[1]), sku, Decimal(match[3] or 1))


def format_items(items: Iterable[CartItem]) -> str:
    """Return the last path segment of a permalink. Raises InvalidInputError if it is too long."""
    pairs = []
    for item in items:
        lot_size, count = (item.quantity, 1) if item.quantity % 1 else (1, int(item.quantity))
        pairs.append(f"{format_variant_id(item.seller.hex(), item.sku, lot_size)}:{count}")
    if len(text := ",".join(pairs)) > MAX_ITEMS_CHARS:
        raise InvalidInputError("This list is too long for one link. Split it up.")
    return text


def parse_items(text: str) -> tuple[CartItem, ...]:
    """Parse the last path segment of a permalink. Raises InvalidInputError."""
    items = []
    for pair in text.split(","):
        token, _, count = pair.partition(":")
        lot = parse_variant_id(_decode(token[1:]) if token.startswith("~") else token)
        if lot is None or not re.fullmatch("[1-9][0-9]{0,8}", count):
            raise InvalidInputError("This link is invalid or has expired.")
        items.append(replace(lot, quantity=lot.quantity * int(count)))
    return ShoppingCart().add_items(items).items


def _encode(text: str) -> str:
    return urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _decode(token: str) -> str:
    """Decode canonical base64url, or return ""."""
    try:
        text = urlsafe_b64decode(token + "==").decode()
    except ValueError:
        return ""
    return text if _encode(text) == token else ""
