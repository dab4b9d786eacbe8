"""Tests for the cart and its browser-side encoding, including size limits and malformed input."""

from __future__ import annotations

from base64 import urlsafe_b64encode
from zlib import compress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.common.errors import InvalidInputError
from coopnode.shop.cart import models as cart_models
from coopnode.shop.cart.models import MAX_CART_ITEMS, MAX_ITEM_QUANTITY, CartItem, ShoppingCart
from tests.support.randomness import HYPOTHESIS_SETTINGS

pytestmark = pytest.mark.quick


ANNA = b"a" * 20
BERT = b"b" * 20


def encode_payload(text: str) -> str:
    return urlsafe_b64encode(compress(text.encode())).rstrip(b"=").decode()


@HYPOTHESIS_SETTINGS
@given(
    st.lists(
        st.builds(
            CartItem,
            st.sampled_from([ANNA, BERT]),
            st.text("abc/:ß€ 1", min_size=1, max_size=12).filter(lambda cart: cart == cart.strip()),
            st.integers(1, MAX_ITEM_QUANTITY),
        ),
        max_size=9,
        unique_by=lambda cart: cart.key,
    )
)
def test_cart_encoding_round_trips(items: list[CartItem]) -> None:
    cart = ShoppingCart(shipping_methods={ANNA: "Cargo bike"}, country="CH", near="Genève", consolidate=True).add_items(
        items
    )
    decoded = cart_models.decode_cart(cart_models.encode_cart(cart))
    assert set(decoded.items) == set(cart.items)
    assert (decoded.country, decoded.near, decoded.consolidate) == ("CH", "Genève", True)
    assert decoded.shipping_methods == (cart.shipping_methods if any(item.seller == ANNA for item in items) else {})


def test_cart_has_one_line_per_product() -> None:
    cart = ShoppingCart().add_items(
        [CartItem(ANNA, "flour", 2), CartItem(BERT, "flour", 1), CartItem(ANNA, "flour", 3)]
    )
    assert cart.items == (CartItem(ANNA, "flour", 5), CartItem(BERT, "flour", 1))
    assert cart.remove_items([(ANNA, "flour")]).items == (CartItem(BERT, "flour", 1),)
    assert cart.with_items([CartItem(ANNA, "flour", 0), CartItem(BERT, "flour", 4)]).items == (
        CartItem(BERT, "flour", 4),
    )


@pytest.mark.parametrize(
    "item",
    [
        CartItem(ANNA, "", 1),
        CartItem(ANNA, " x", 1),
        CartItem(b"short", "x", 1),
        CartItem(ANNA, "x", MAX_ITEM_QUANTITY + 1),
    ],
)
def test_invalid_item_is_rejected(item: CartItem) -> None:
    with pytest.raises(InvalidInputError):
        ShoppingCart().add_items([item])


def test_item_count_is_limited() -> None:
    items = [CartItem(ANNA, f"{number}", 1) for number in range(MAX_CART_ITEMS)]
    full = ShoppingCart().add_items(items)
    cart_models.encode_cart(full)
    with pytest.raises(InvalidInputError, match="full"):
        full.add_items([CartItem(ANNA, "one more", 1)])


@pytest.mark.parametrize(
    "text",
    [
        *(
            "",
            "x",
            "é",
            "AAAA",
            encode_payload("[]"),
            encode_payload("{}"),
            encode_payload('[{"61":[["x",1]]},{},"","",false]'),
        ),
        encode_payload('[{"' + ANNA.hex() + '":[["x","many"]]},{},"","",false]'),
        encode_payload('[{"' + ANNA.hex() + '":[[null,1]]},{},"","",false]'),
        encode_payload("[" * 9_000),
        encode_payload(" " * 10_000_000),
    ],
)
def test_malformed_text_decodes_to_an_empty_cart(text: str) -> None:
    assert cart_models.decode_cart(text) == ShoppingCart()
