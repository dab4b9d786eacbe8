"""Tests for cart estimates and their agreement with sellers' quotes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.storage import Transaction
from coopnode.shop.cart import checkout, estimate
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


SHIPPING_TERMS = {"fee_minor": 490, "free_from_minor": 2_000, "currency": "EUR", "days": [2, 3]}
LOCATION = {"lat_e7": 470_000_000, "lon_e7": 83_000_000}


def add_product(
    net: InMemoryCoop, name: str, sku: str, price_minor: int, stock: int | None = None, **fields: Any
) -> None:
    listing = {"title": sku.capitalize(), "price_minor": price_minor, "currency": "EUR", **fields}
    options = {} if stock is None else {"quantity_milli": stock * 1_000}
    net.run_operation(name, rpc(AddListing), sku=sku, listing=listing, **options)


@pytest.fixture
def post(tmp_path: Path) -> Iterator[FakeTransport]:
    """Return a co-op in which anna and bert sell and guests order through carl's node."""
    net = InMemoryCoop(tmp_path)
    net.create_coop("anna", "bert", "carl")
    transport = FakeTransport(net)
    transport.publish_contacts()
    add_product(net, "anna", "flour", 250, 10, tax_bp=700, price_tiers=[[6, 200]])
    add_product(net, "anna", "yeast", 90, 0)
    add_product(net, "anna", "rolls", 45, 50, min_quantity=5)
    net.run_operation("anna", rpc(SetShippingMethod), name="Parcel", **SHIPPING_TERMS)
    add_product(net, "bert", "lamp", 578, 3)
    add_product(net, "bert", "candle", 120, currency="CHF")
    yield transport
    net.close()


def make_cart(net: InMemoryCoop, *items: tuple[str, str, int], **options: Any) -> ShoppingCart:
    return ShoppingCart(**options).add_items(
        CartItem(net[name].member_id, sku, quantity) for name, sku, quantity in items
    )


def estimate_cart(net: InMemoryCoop, cart: ShoppingCart, where: dict[str, Any] | None = None) -> list[dict[str, Any]]:
    context = net["carl"].context

    def read(tx: Transaction) -> list[dict[str, Any]]:
        parts = estimate.estimate_cart(tx, context, cart, where or {})
        return [msgspec.to_builtins(estimate.build_seller_cart(part, CatalogReader(tx, context))) for part in parts]

    return context.database.read(read)


def test_cart_is_split_by_seller_with_separate_shipping(post: FakeTransport) -> None:
    anna, bert = estimate_cart(
        post.net, make_cart(post.net, ("anna", "flour", 2), ("bert", "lamp", 1), ("anna", "rolls", 5))
    )
    assert [item["title"] for item in anna["lines"]] == ["Flour", "Rolls"]
    assert [(item["name"], item["fee"]["minor"], item["total"]["minor"]) for item in anna["shipping_methods"]] == [
        ("Parcel", 490, 1_215),
        ("pick-up", 0, 725),
    ]
    assert (anna["total"]["minor"], anna["offers_shipping"]) == (1_215, True)
    assert (bert["total"]["minor"], bert["offers_shipping"], bert["shipping_methods"][0]["kind"]) == (
        578,
        False,
        "pickup",
    )


def test_price_tiers_and_free_shipping_apply(post: FakeTransport) -> None:
    (part,) = estimate_cart(post.net, make_cart(post.net, ("anna", "flour", 10)))
    assert part["lines"][0]["unit_price"]["minor"] == 200
    assert part["lines"][0]["tier_quantity"] == 6
    assert part["shipping_methods"][0]["fee"]["minor"] == 0


def test_unavailable_items_have_a_reason(post: FakeTransport) -> None:
    cart = make_cart(
        post.net,
        *(("anna", "flour", 12), ("anna", "yeast", 1), ("anna", "rolls", 2), ("anna", "gone", 1), ("bert", "lamp", 1)),
    )
    anna, _ = estimate_cart(post.net, cart)
    assert {line["sku"]: (line["quantity"], line["unavailable_reason"]) for line in anna["lines"]} == {
        "flour": (10, "limited_stock"),
        "yeast": (0, "sold_out"),
        "rolls": (5, "minimum_quantity"),
        "gone": (0, "unknown_sku"),
    }


def test_seller_with_two_currencies_gets_two_orders(post: FakeTransport) -> None:
    cart = make_cart(post.net, ("bert", "lamp", 1), ("bert", "candle", 2))
    assert [(part["currency"], part["total"]["minor"]) for part in estimate_cart(post.net, cart)] == [
        ("EUR", 578),
        ("CHF", 240),
    ]
    context = post.net["carl"].context
    parts = context.database.read(estimate.estimate_cart, context, cart, {})
    assert estimate.sum_by_currency(parts) == {"EUR": 578, "CHF": 240}


def test_selected_shipping_method_is_used(post: FakeTransport) -> None:
    anna = post.net["anna"].member_id
    (part,) = estimate_cart(post.net, make_cart(post.net, ("anna", "flour", 2), shipping_methods={anna: "pick-up"}))
    assert (part["selected_method"], part["total"]["minor"]) == (1, 500)


def test_quote_matches_estimate(post: FakeTransport) -> None:
    net = post.net
    net.run_operation("anna", rpc(SetProfile), profile={"name": "Anna", "place": LOCATION})
    net.run_operation(
        "anna",
        rpc(SetShippingMethod),
        name="Cargo bike",
        fee_minor=250,
        currency="EUR",
        within_m=5_000,
    )
    cart = make_cart(net, ("anna", "flour", 7), ("anna", "rolls", 5))
    where = {"place": LOCATION}
    (part,) = estimate_cart(net, cart, where)
    share = SellerOrderDraft(net["anna"].member_id, (("flour", 7), ("rolls", 5)), None)
    post.execute(
        "carl", checkout.check_out, access_token="x" * 28, drafts=[share], customer={"name": "Gil"}, destination=where
    )
    context = net["carl"].context
    (order,) = context.database.read(
        lambda tx: msgspec.to_builtins(checkout.build_checkout_views(tx, context, CatalogReader(tx, context), "x" * 28))
    )
    assert order["status"] == "quoted"
    assert [(method["name"], method["total"]["minor"]) for method in order["quote"]["shipping_methods"]] == [
        (method["name"], method["total"]["minor"]) for method in part["shipping_methods"]
    ]
    assert part["shipping_methods"][0]["name"] == "Cargo bike"
