"""The tax of each line, and that cart, order and invoices agree on it."""

from __future__ import annotations

import random
from collections.abc import Iterator
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.cart.checkout import SellerOrderDraft, check_out, list_checkout_orders
from coopnode.shop.cart.estimate import estimate_cart
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.operations import load_order
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.rpc import rpc

FRENCH_ID = "FR40303265045"
PRODUCTS: dict[str, dict[str, Any]] = {
    "pan": {"price_minor": 1_190, "tax_bp": 1_900},
    "fitting": {"price_minor": 11_900, "tax_bp": 1_900, "fulfillment": "service"},
    "ebook": {"price_minor": 999, "tax_bp": 700, "fulfillment": "digital"},
    "screw": {"price_minor": 383, "tax_bp": 1_900, "tax_included": False, "base_quantity": 100},
    "juice": {"price_minor": 199, "tax_bp": 700, "deposit_minor": 15},
}
CASES: list[tuple[str, str, str, list[object]]] = [
    ("DE", "10115", "", [1_900, 1_900, 700]),
    ("FR", "75001", "", [2_000, 1_900, 2_000]),
    ("MC", "98000", "", [2_000, 1_900, 2_000]),
    ("FR", "75001", FRENCH_ID, ["K", "AE", "AE"]),
    ("MC", "98000", FRENCH_ID, ["K", "AE", "AE"]),
    ("DE", "10115", FRENCH_ID, [1_900, "AE", "AE"]),
    ("CH", "6003", FRENCH_ID, ["G", "AE", "AE"]),
    ("ES", "28001", "", [1_900, 1_900, 700]),
    ("ES", "35001", "", ["G", None, None]),
    ("FR", "97400", "", ["G", None, None]),
    ("DE", "27498", "", ["G", None, None]),
    ("GB", "SW1A 1AA", "", ["G", None, None]),
    ("GB", "BT1 1AA", "", [1_900, None, None]),
]
"""A German seller's tax on goods, a service and a digital product. None asks the seller."""


@pytest.fixture(scope="module")
def env(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path_factory.mktemp("tax"), auto_accept=False)
    run = environment.net.run_operation
    run("anna", rpc(SetInvoiceSettings), vat_id="DE136695976", tax_free_eu_sales="goods", tax_free_exports=True)
    run("anna", rpc(SetInvoiceSettings), email="anna@example.org", phone="+49 30 0000000")
    run("anna", rpc(SetTaxRate), destination="FR", percent="20")
    run("anna", rpc(SetShippingMethod), name="parcel", fee_minor=595, currency="EUR", free_from_minor=20_000)
    for sku, listing in PRODUCTS.items():
        run("anna", rpc(AddListing), sku=sku, listing={"title": sku, "currency": "EUR", **listing})
    yield environment
    environment.net.close()


def order_cart(
    env: OrderEnvironment, items: dict[str, int], country: str, postcode: str, vat_id: str, method: str = "parcel"
) -> Any:
    """Order on bert's site, check that the total is the one that its cart showed, and return the order."""
    seller = env.net["anna"].member_id
    site = env.net["bert"].context
    cart = ShoppingCart(tuple(CartItem(seller, *item) for item in items.items()), {seller: method})
    where = {"country": country, "postcode": postcode}
    [part] = site.write(estimate_cart, site, cart, where | {"vat_id": vat_id})
    limit = PriceLimit(part.total.total_minor, "EUR", part.shipping_methods[part.method_index]["name"])
    address = where | {"street": "Quay 1", "city": "Town"}
    token = site.env.random_bytes(8).hex()
    customer = {
        "name": "Gil",
        "email": "gil@example.org",
        "vat_id": vat_id,
        "shipping_address": address,
        "billing_address": address,
    }
    site.write(check_out, site, token, [SellerOrderDraft(seller, tuple(items.items()), limit)], customer, {})
    env.post.deliver_all()
    thread_id = site.write(list_checkout_orders, site, token)[0].thread_id
    assert env.send_event("anna", thread_id.hex(), "accept")["total"]["minor"] == part.total.total_minor
    return site.write(lambda tx: load_order(tx, thread_id))


@pytest.mark.parametrize(("country", "postcode", "vat_id", "expected"), CASES)
def test_each_line_has_its_own_tax(
    env: OrderEnvironment, country: str, postcode: str, vat_id: str, expected: list[object]
) -> None:
    order = order_cart(env, {"pan": 1, "fitting": 1, "ebook": 1}, country, postcode, vat_id)
    assert [line.get("tax_category", line.get("tax_bp")) for line in order.quote["lines"]] == expected
    assert ("tax_exemption" in order.quote) == bool(vat_id), "the seller is asked to verify the ID"


def test_business_sees_its_net_total_in_the_cart(env: OrderEnvironment) -> None:
    assert order_cart(env, {"pan": 10}, "FR", "75001", FRENCH_ID).total.total_minor == 10_500


def test_gross_threshold_counts_net_prices_with_their_tax(env: OrderEnvironment) -> None:
    assert order_cart(env, {"screw": 4_500}, "DE", "10115", "").shipping_method["fee_minor"] == 0  # 172.35 + 19 %


@pytest.mark.parametrize(("country", "postcode", "fee_minor"), [("DE", "10115", 595), ("FR", "75001", 0)])
def test_threshold_counts_the_destinations_tax(
    env: OrderEnvironment, country: str, postcode: str, fee_minor: int
) -> None:
    order = order_cart(env, {"screw": 4_370}, country, postcode, "")  # 167.37 is 199.17 at 19 % and 200.84 at 20 %
    assert order.shipping_method["fee_minor"] == fee_minor


@pytest.mark.parametrize("seed", range(60))
def test_approved_total_equals_the_order_and_its_invoices(env: OrderEnvironment, seed: int) -> None:
    rng = random.Random(seed)
    items = {sku: rng.randint(1, 20) for sku in rng.sample(sorted(PRODUCTS), rng.randint(2, 5))}
    country, postcode, vat_id, _ = rng.choice([case for case in CASES if None not in case[3]])
    order = order_cart(env, items, country, postcode, vat_id, rng.choice(["parcel", "pick-up"]))
    thread = order.history[0].message.thread_id.hex()
    if rng.random() < 0.5:
        env.send_event("anna", thread, "invoice", lines=[[0, 1]])
    invoices = env.send_event("anna", thread, "invoice")["invoices"]
    assert sum(invoice["total"]["minor"] for invoice in invoices) == order.total.total_minor


def test_goods_are_taxed_if_only_services_are_tax_free(env: OrderEnvironment) -> None:
    env.net.run_operation("anna", rpc(SetInvoiceSettings), tax_free_eu_sales="services")
    try:
        order = order_cart(env, {"pan": 1, "fitting": 1, "ebook": 1}, "DE", "10115", FRENCH_ID)
    finally:
        env.net.run_operation("anna", rpc(SetInvoiceSettings), tax_free_eu_sales="goods")
    assert [line.get("tax_category", line.get("tax_bp")) for line in order.quote["lines"]] == [1_900, "AE", "AE"]
