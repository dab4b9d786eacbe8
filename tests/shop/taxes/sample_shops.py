"""Shops in Texas and British Columbia, whose buyers order on another member's site."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.i18n import to_date
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.cart.estimate import estimate_cart
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.invoices import archive, layout
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.amendments.rpc_schemas import PreviewAmendment
from coopnode.shop.orders.operations import load_order
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import ImportTaxRates, SetTaxRate
from tests.support.members import InMemoryCoop, built_once
from tests.support.order_environment import OrderEnvironment, create_environment, run
from tests.support.rpc import rpc

HEADER = "Country code,State code,Postcode / ZIP,City,Rate %,Tax name,Priority,Compound,Shipping,Tax class\n"
TEXAS_RATES = f"""{HEADER}US,TX,*,*,6.2500,State,1,0,1,
US,TX,78701...78759; 73301,AUSTIN,2.0000,Local,2,0,1,
US,TX,770*,HOUSTON,1.0000,Local,2,0,1,
US,CA,,,7.2500,State,1,0,0,
US,WA,99201,,9.1000,Spokane,1,0,1,
"""
PRODUCTS: dict[str, dict[str, Any]] = {
    "drill": {},
    "bread": {"tax_bp": 0},
    "seat": {"tax_bp": 500},
    "coat": {"tax_class": "clothing"},
    "ebook": {"fulfillment": "digital"},
    "repair": {"fulfillment": "service"},
}


@built_once
def create_net_price_shop(directory: Path) -> OrderEnvironment:
    """Every product costs 100.00, and shipping 10.00, before tax."""
    env = create_environment(directory)
    net_price = {"currency": "USD", "tax_included": False}
    run(env, SetShippingMethod, name="parcel", fee_minor=1_000, **net_price)
    for sku, fields in PRODUCTS.items():
        run(env, AddListing, sku=sku, listing={"title": sku, "price_minor": 10_000, **net_price, **fields})
    return env


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_net_price_shop(tmp_path)
    yield env
    env.net.close()


def move_shop(env: OrderEnvironment, country: str, postcode: str, **settings: str) -> None:
    run(env, SetInvoiceSettings, country=country, postcode=postcode, tax_number="", **settings)


@pytest.fixture
def texas(env: OrderEnvironment) -> OrderEnvironment:
    move_shop(env, "US", "78701")
    run(env, ImportTaxRates, text=TEXAS_RATES)
    return env


@pytest.fixture
def columbia(env: OrderEnvironment) -> OrderEnvironment:
    move_shop(env, "CA", "V6B 1A1")
    run(env, SetTaxRate, destination="CA", percent="5", name="GST", registration="123456782RT0001")
    run(env, SetTaxRate, destination="CA-BC", percent="7", name="PST", priority=2, registration="PST-1234-5678")
    run(env, SetTaxRate, destination="CA-ON", percent="13", name="HST", priority=1)
    return env


def buy(env: OrderEnvironment, skus: str, where: str, method: str = "parcel") -> Any:
    """Order for a country and a postal code, check that the cart agreed, and return the seller's view."""
    country, _, postcode = where.partition(" ")
    seller = env.net["anna"].member_id
    site = env.net["bert"].context
    cart = ShoppingCart(tuple(CartItem(seller, sku, 1) for sku in skus.split()), {seller: method})
    destination = {"country": country, "postcode": postcode}
    [part] = site.write(estimate_cart, site, cart, destination, customer_id=site.member_id)
    address = destination | {"street": "1 Main St", "city": "Town"}
    customer = {"name": "Bert", "billing_address": address, "shipping_address": address if method == "parcel" else None}
    limit = {"max_total_minor": part.total.total_minor, "currency": "USD", "shipping_method": method}
    order = env.view_order("anna", env.buy(*((sku, 1) for sku in skus.split()), customer=customer, price_limit=limit))
    assert order["status"] == "rejected" or order["total"]["minor"] == part.total.total_minor
    return order


def charge(env: OrderEnvironment, skus: str, where: str, method: str = "parcel") -> dict[str, int] | None:
    """Return the taxes of a new order by name, or None if it is not accepted."""
    order = buy(env, skus, where, method)
    return {tax["name"]: tax["tax"]["minor"] for tax in order["taxes"]} if order["number"] else None


def invoice(env: OrderEnvironment, where: str, skus: str = "drill") -> layout.DocumentLayout:
    thread = buy(env, skus, where)["id"]
    env.send_event("anna", thread, "invoice")
    read = env.net["bert"].context.write
    document = read(archive.find_invoice, read(load_order, bytes.fromhex(thread)).invoices[0])
    assert document is not None
    return layout.build_layout(document)


def get_day(env: OrderEnvironment, offset: int) -> str:
    context = env.net["anna"].context
    return str(to_date(context.env.now_ms() + offset * DAY_MS, context.config.zone))


def place_in_texas(net: InMemoryCoop, seller: str, buyer: str) -> None:
    """Move a seller to Austin, which has 8.25 %, and a buyer to Spokane, which has 9.1 %."""
    for name, address in ((seller, "1 Main St, Austin, TX 78701"), (buyer, "2 Oak St, Spokane, WA 99201")):
        net.run_operation(name, rpc(SetProfile), profile={"name": name, "country": "US", "address": address})
    net.run_operation(seller, rpc(ImportTaxRates), text=TEXAS_RATES)


def preview(env: OrderEnvironment, order: Any, **quantities: int) -> int:
    changes = {"quantities": list(map(list, quantities.items()))}
    return int(run(env, PreviewAmendment, order=order["id"], changes=changes)["total"]["after"]["minor"])
