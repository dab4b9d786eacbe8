"""Pickup places besides the shop."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import quotes
from coopnode.shop.shipping.rpc_schemas import (
    ListShippingMethods,
    RemoveShippingMethod,
    SetPickup,
    SetPickupPlace,
    SetShippingMethod,
)
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.shop.shipping.schedules import set_days, set_time
from tests.support.order_emails import render_seller_email
from tests.support.order_environment import OrderEnvironment, create_environment, run

SATURDAY = "2027-03-06"
LIMIT = {"max_total_minor": 10_000, "currency": "EUR"}


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    set_time(environment, "2027-03-01 10:00Z")
    run(environment, SetPickupPlace, name="Market", address="Town Square")
    yield environment
    environment.net.close()


def buy(shop: OrderEnvironment, method: str, **options: Any) -> Any:
    order = shop.buy(customer={"name": "Bert"}, price_limit=LIMIT | {"shipping_method": method}, **options)
    return shop.view_order("anna", order)


def list_quoted_names(shop: OrderEnvironment, **fields: Any) -> list[str]:
    context = shop.net["anna"].context
    request: Any = {"items": [["flour", 1]], **fields}
    quote = context.database.read(
        lambda tx: quotes.compute_quote(SellerTerms(tx, context, context.member_id), request, lambda _: None)
    )
    return [method["name"] for method in quote.shipping_methods]


def test_place_has_its_own_days_and_list(shop: OrderEnvironment) -> None:
    set_days(shop, method="market", weekdays=[6], capacity=1)
    order = buy(shop, "Market", payment_method="pickup")
    assert (order["status"], order["delivery_date"]) == ("accepted", SATURDAY)
    assert "Market\nTown Square" in render_seller_email(shop, order["id"])
    assert buy(shop, "pick-up")["delivery_date"] == ""
    assert buy(shop, "Market", data={"delivery_date": SATURDAY})["status"] == "quoted"
    assert [row["id"] for row in shop.list_orders("anna", method="Market", date=SATURDAY)["orders"]] == [order["id"]]


def test_place_is_never_taken_for_the_shop(shop: OrderEnvironment) -> None:
    assert list_quoted_names(shop, named_taxes=True) == ["parcel", "pick-up", "Market"]
    assert list_quoted_names(shop) == ["parcel", "pick-up"], "as version 0.3 asks"
    run(shop, RemoveShippingMethod, name="parcel")
    run(shop, SetPickup, is_off=True)
    assert buy(shop, "")["status"] == buy(shop, "pick-up")["status"] == "quoted"
    with pytest.raises(InvalidInputError, match="Buyers need pickup"):
        run(shop, RemoveShippingMethod, name="Market")


def test_names_are_unique(shop: OrderEnvironment) -> None:
    for name in ("Parcel", "Pick-up"):
        with pytest.raises(InvalidInputError, match="Choose another name"):
            run(shop, SetPickupPlace, name=name, address="Town Square")
    with pytest.raises(InvalidInputError, match="Choose another name"):
        run(shop, SetShippingMethod, name="market", fee_minor=0, currency="EUR")


def test_place_needs_the_tax_rates_of_the_shop(shop: OrderEnvironment) -> None:
    run(shop, SetInvoiceSettings, country="US", postcode="78701", city="Austin", tax_number="")
    run(shop, SetTaxRate, destination="US-TX", percent="6.25", name="State")
    run(shop, SetTaxRate, destination="US-TX", percent="2", name="City", priority=2, postcode="78701;78702")
    assert "Market" not in list_quoted_names(shop, named_taxes=True)
    assert not run(shop, ListShippingMethods)["pickup_places"][0]["is_offered"]
    for address in ("1 Main St, Driftwood, TX 78619", "1 Main St, Tulsa, OK 74103"):
        with pytest.raises(InvalidInputError, match="same tax rates"):
            run(shop, SetPickupPlace, name="Market", address=address)
    run(shop, SetPickupPlace, name="Market", address="Plaza Saltillo, Austin, TX 78702")
    assert "Market" in list_quoted_names(shop, named_taxes=True)
