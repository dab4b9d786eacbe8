"""Billing and shipping addresses: defaults, and what both nodes require before goods are shipped."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import customers
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.rpc import rpc

BERLIN = {"street": "Lime Street 2", "postcode": "10115", "city": "Berlin", "country": "DE"}
TOKYO = {"street": "1-1 Chiyoda", "postcode": "100-0001", "city": "Tokyo", "country": "JP"}
GUEST = {"name": "Ada", "email": "ada@example.org"}


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    env.net.run_operation(
        "anna", rpc(SetShippingMethod), name="parcel", fee_minor=595, currency="EUR", countries=["DE", "HK"]
    )
    yield env
    env.net.close()


def check_out(shop: OrderEnvironment, customer: dict[str, Any], method: str = "parcel") -> Any:
    """Order as a guest of the seller's own node, and return the seller's view of the order."""
    draft = SellerOrderDraft(shop.net["anna"].member_id, (("salt", 1),), PriceLimit(10_000, "EUR", method))
    shop.post.execute(
        "anna", checkout.check_out, access_token="x" * 28, drafts=[draft], customer=customer, destination={}
    )
    return shop.view_order("anna", shop.list_orders("anna")["orders"][0]["id"])


@pytest.mark.parametrize(
    ("customer", "message"),
    [
        (GUEST | {"shipping_address": {"street": "x", "city": "Tokyo, Japan"}}, "Enter: postal code, country"),
        (GUEST | {"shipping_address": TOKYO}, "not available for JP"),
        (GUEST | {"shipping_address": BERLIN | {"postcode": "1011"}}, "not a postal code in Germany"),
        (GUEST | {"shipping_address": BERLIN | {"country": "ZZ"}}, "not a country code"),
        ({"name": "Ada", "shipping_address": BERLIN}, "email address or a phone number"),
        ({"name": "Ada", "phone": "-", "email": "none", "shipping_address": BERLIN}, "not a valid email address"),
        (GUEST, "needs a shipping address"),
    ],
)
def test_undeliverable_order_is_not_sent(shop: OrderEnvironment, customer: dict[str, Any], message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        check_out(shop, customer)
    assert shop.list_orders("anna")["total"] == 0


def test_country_without_postcodes_needs_none(shop: OrderEnvironment) -> None:
    address = {"street": "1 Queen's Road", "city": "Hong Kong", "country": "HK"}
    assert check_out(shop, GUEST | {"shipping_address": address})["status"] == "accepted"


def test_pickup_does_not_disclose_the_shipping_address(shop: OrderEnvironment) -> None:
    order = check_out(shop, GUEST | {"shipping_address": BERLIN, "billing_address": TOKYO}, "pick-up")
    assert order["customer"] == GUEST | {"billing_address": TOKYO | {"name": "Ada"}}


def test_seller_rejects_what_a_modified_node_lets_through(
    shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(customers, "prepare_customer", lambda _, fields, **__: msgspec.convert(fields, CustomerDetails))
    monkeypatch.setattr(customers, "check_destination", lambda *_: None)
    order = check_out(shop, {"name": "Ada", "shipping_address": {"street": "x", "city": "Tokyo, Japan"}})
    assert order["status"] == "rejected"


def test_member_is_billed_at_their_own_address_wherever_goods_go(shop: OrderEnvironment) -> None:
    settings = {"name": "Cedar GmbH", "address": "Lime Street 2", "postcode": "10115", "city": "Berlin"}
    shop.net.run_operation("bert", rpc(SetInvoiceSettings), **settings, country="DE")
    own = BERLIN | {"name": "Cedar GmbH"}
    site = {"name": "Foreman", "street": "Site 5", "postcode": "20095", "city": "Hamburg", "country": "DE"}
    for customer, shipping_address in (({}, own), ({"shipping_address": site}, site)):
        details = shop.view_order("anna", shop.buy(customer=customer))["customer"]
        assert (details["billing_address"], details["shipping_address"]) == (own, shipping_address)
