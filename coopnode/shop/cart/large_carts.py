"""Carts that do not fit in a cookie.

The node stores their items under a random token. The cookie is then "TOKEN.REST", where REST is the cart without its
items, so the destination still stays in the browser.
"""

from __future__ import annotations

import re
from dataclasses import replace

from coopnode.common.clients import current_client, get_network
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.shop.cart.models import ShoppingCart, decode_cart, encode_cart
from coopnode.shop.cart.tables import GROUP_CHARS, LargeCartTable

MAX_COOKIE_CHARS = 3_900
"""Browsers limit a cookie to 4,096 bytes, including its name."""
CART_MAX_AGE_S = 30 * 86_400
"""How long an untouched cart is kept."""
MAX_STORED_CARTS = 2_000
"""For guests and for signed-in buyers each, so that anonymous visitors cannot displace a company's cart."""
_TOKEN_BYTES = 16
_DESTINATION_FIELDS = ("country", "near", "consolidate", "region", "postcode")
_TOKEN = re.compile(r"[0-9a-f]{32}(?=\.)")


def get_token(cookie: str) -> str:
    """Return the token in a cart cookie, or "" if the cookie holds the whole cart."""
    match = _TOKEN.match(cookie)
    return match[0] if match else ""


def load_large_cart(tx: Transaction, cookie: str) -> ShoppingCart:
    """Return the cart for a cookie with a token. It is empty if the items have expired."""
    stored = decode_cart(tx.table(LargeCartTable).get(get_token(cookie)) or "")
    rest = decode_cart(cookie.partition(".")[2])
    return replace(stored, **{name: getattr(rest, name) for name in _DESTINATION_FIELDS})


def save_large_cart(tx: Transaction, context: NodeContext, cart: ShoppingCart, token: str, *, is_guest: bool) -> str:
    """Store a cart's items under *token*, or under a new one if it is unknown, and return the cookie's value.

    A token begins with a short hash of the visitor's network, so that a flood displaces only that network's carts.
    """
    if tx.table(LargeCartTable).get(token) is None:
        network = derive_secret(context.keys, f"cart network {get_network(current_client.get())}")
        token = network[:GROUP_CHARS] + context.env.random_bytes(_TOKEN_BYTES).hex()[GROUP_CHARS:]
    items = encode_cart(
        ShoppingCart(cart.items, cart.shipping_methods, referrals=cart.referrals, discount_keys=cart.discount_keys)
    )
    tx.table(LargeCartTable).save(token, items, context.env.now_ms(), is_guest=is_guest, max_carts=MAX_STORED_CARTS)
    return f"{token}.{encode_cart(replace(cart, items=()))}"
