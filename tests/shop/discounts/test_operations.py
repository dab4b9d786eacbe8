"""Tests for member discounts: validation and the resulting prices."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state import own_records
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.discounts import DISCOUNT, MAX_DISCOUNT_RULES
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.shop.cart import estimate
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.discounts.pricing import CustomerPrices
from coopnode.shop.discounts.rpc_schemas import ListDiscounts, RemoveDiscount, SetDiscount
from coopnode.shop.orders.offer_forms import OfferLineInput, OfferTermsInput, submit_offer
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.rpc import rpc


@pytest.fixture
def order_env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


def set_discount(environment: OrderEnvironment, seller: str = "anna", **fields: Any) -> None:
    environment.net.run_operation(seller, rpc(SetDiscount), **{"name": "friends", "percent": "10", **fields})


def get_member_price(environment: OrderEnvironment, tiers: list[list[int]] | None = None) -> Any:
    """Return the price of anna's flour as bert sees it."""
    anna = environment.net["anna"].member_id.hex()
    context = environment.net["bert"].context
    listing: Any = {
        "member": anna,
        "sku": "flour",
        "price": {"minor": 250, "currency": "EUR"},
        "price_tiers": tiers or [],
    }
    return context.database.read(lambda tx: CustomerPrices(tx, context, context.member_id).apply(listing))


def estimate_unit_prices(environment: OrderEnvironment, quantity: int) -> dict[bool, str]:
    """Return the estimated unit price in bert's cart, keyed by whether the buyer is a member."""
    context = environment.net["bert"].context
    cart = ShoppingCart().add_items([CartItem(environment.net["anna"].member_id, "flour", quantity)])

    def get_unit_price(tx: Transaction, *, for_member: bool) -> str:
        (part,) = estimate.estimate_cart(tx, context, cart, {}, customer_id=context.member_id if for_member else None)
        return str(
            msgspec.to_builtins(estimate.build_seller_cart(part, CatalogReader(tx, context)))["lines"][0]["unit_price"][
                "text"
            ]
        )

    return {for_member: context.database.read(get_unit_price, for_member=for_member) for for_member in (True, False)}


def test_displayed_price_matches_quote(order_env: OrderEnvironment) -> None:
    set_discount(order_env)
    set_discount(order_env, name="many", percent="20", min_quantity="10")
    price = get_member_price(order_env)
    assert (price["price"]["text"], price["discount_name"], price["price_tiers"]) == (
        "2.25 EUR",
        "friends",
        [[10, 200]],
    )
    for quantity, unit_price in ((1, "2.25 EUR"), (10, "2.00 EUR")):
        assert estimate_unit_prices(order_env, quantity) == {True: unit_price, False: "2.50 EUR"}
        line = order_env.view_order("bert", order_env.buy(("flour", quantity)))["lines"][0]
        assert line["unit_price"]["text"] == unit_price


def test_reciprocal_discount_is_capped_at_what_the_buyer_offers(order_env: OrderEnvironment) -> None:
    set_discount(order_env, audience="mutual")
    assert "discount_name" not in get_member_price(order_env)
    set_discount(order_env, "bert", percent="4")
    assert get_member_price(order_env)["price"]["text"] == "2.40 EUR"
    (offered,) = order_env.net.run_operation("bert", rpc(ListDiscounts))["available"]
    assert (offered["seller"]["member_name"], offered["discount_bp"]) == ("anna", 400)


def test_former_member_gets_no_discount(order_env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    set_discount(order_env)
    bert = order_env.net["bert"].member_id
    context = order_env.net["anna"].context
    state = type(context.require_state())
    monkeypatch.setattr(state, "is_member", lambda _, member_id: member_id != bert)
    assert "discount_name" not in get_member_price(order_env)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"percent": ""}, "Enter either"),
        ({"price": "3"}, "Enter either"),
        ({"percent": "0"}, "above 0 and up to 100"),
        ({"percent": "101"}, "'101' is not a valid percentage: use 0 to 100"),
        ({"percent": "0.001"}, "at most two decimals"),
        ({"percent": "-5"}, "-5"),
        ({"percent": "", "price": "1.5", "currency": "JPY"}, "1.5"),
        ({"name": " "}, "Enter a name for the discount"),
        ({"name": "x" * 97}, "name is too long"),
        ({"audience": "named"}, "Cannot publish"),
        ({"audience": "criterion", "criterion": "tall"}, "Unknown criterion"),
        ({"audience": "mutual", "percent": "", "price": "1"}, "a percentage, not a fixed price"),
        ({"audience": "nobody"}, "Cannot publish"),
        ({"min_quantity": "-1"}, "whole number"),
        ({"until": "soon"}, "in the form 2026-12-31"),
        ({"until": "2001-01-01"}, "is in the past"),
    ],
)
def test_invalid_discount_is_rejected(order_env: OrderEnvironment, fields: dict[str, Any], message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        set_discount(order_env, **fields)


def test_number_of_discounts_is_limited(order_env: OrderEnvironment) -> None:
    rule = {"name": "x", "audience": "members", "discount_bp": 5_000}
    rows = [(DISCOUNT, f"{number:04}".encode(), {**rule, "skus": ["salt"]}) for number in range(MAX_DISCOUNT_RULES)]
    excess = (DISCOUNT, b"9999", rule)
    order_env.net.run_operation("anna", lambda tx, context: own_records.publish_records(tx, context, [*rows, excess]))
    assert "discount_name" not in get_member_price(order_env), "the rule beyond the limit is ignored"
    with pytest.raises(InvalidInputError, match="Remove one first"):
        set_discount(order_env)


def test_removing_unknown_discount_fails(order_env: OrderEnvironment) -> None:
    set_discount(order_env)
    order_env.net.run_operation("anna", rpc(RemoveDiscount), name="Friends")
    with pytest.raises(NodeError, match="no discount named"):
        order_env.net.run_operation("anna", rpc(RemoveDiscount), name="friends")


def test_discounted_yen_line_is_rounded_once(order_env: OrderEnvironment) -> None:
    order_env.net.run_operation(
        "anna",
        rpc(AddListing),
        sku="tea",
        listing={"title": "Tea", "price_minor": 999, "currency": "JPY"},
    )
    set_discount(order_env, percent="12.5")
    order = order_env.view_order("bert", order_env.buy(("tea", 10), price_limit=None))
    assert order["lines"][0]["unit_price"]["text"] == "874.125 JPY"
    assert order["total"]["text"] == "8741 JPY"


@pytest.mark.parametrize(
    ("zone", "day", "midnight"),
    [
        ("America/Vancouver", "2027-07-10", "2027-07-11T07:00Z"),
        ("Europe/Berlin", "2027-03-28", "2027-03-28T22:00Z"),  # a day of 23 hours
        ("America/Santiago", "2027-04-03", "2027-04-04T04:00Z"),  # its last hour repeats
    ],
)
def test_discounts_and_offers_end_at_the_shops_midnight(
    order_env: OrderEnvironment, zone: str, day: str, midnight: str
) -> None:
    context = order_env.net["anna"].context
    context.config = replace(context.config, time_zone=zone)
    until_ms = int(datetime.fromisoformat(midnight).timestamp()) * 1_000 - 1
    set_discount(order_env, until=day)
    (discount,) = order_env.net.run_operation("anna", rpc(ListDiscounts))["discounts"]
    assert (discount["until"], discount["until_ms"]) == (day, until_ms)

    line = OfferLineInput(number=1, sku="flour", title="", quantity=1, price="", tax="")
    buyer = make_party_id(order_env.net["bert"].member_id, 0)
    for form in (OfferTermsInput(expires=day), OfferTermsInput(expires="2027-12-01", delivery_date=day)):
        offer = context.write(partial(submit_offer, context=context, lines=[line], form=form, buyer=buyer))
        assert offer.until_ms == until_ms
