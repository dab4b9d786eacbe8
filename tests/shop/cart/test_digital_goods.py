"""Services and digital goods, from the import to the buyer's order page."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.shop.cart.guest_shop import MILL
from tests.shop.cart.guest_shop import shop as shop
from tests.shop.imports.sample_files import listings_by_sku, write_file
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.guest_browser import GuestBrowser, hidden_fields, member_ids
from tests.support.html_pages import parse_page
from tests.support.import_files import read_listings
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

LINK = "https://video.example/lesson"


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        ("sku,title,price,fulfillment\na,A,1,Digital\nb,B,1,service\nc,C,1,physical\n", ["digital", "service", None]),
        (
            "Handle,Title,Variant SKU,Variant Price,Variant Requires Shipping\na,A,a,1.00,FALSE\nb,B,b,1.00,true\n",
            ["digital", None],
        ),
        (
            'Type,SKU,Name,Published,Regular price\n"simple, downloadable, virtual",a,A,1,1\n'
            '"simple, virtual",b,B,1,1\n"simple, downloadable",c,C,1,1\n',
            ["digital", "service", None],
        ),
        (
            "sku,attribute_set_code,product_type,name,price\na,Default,downloadable,A,1\nb,Default,virtual,B,1\n",
            ["digital", "service"],
        ),
    ],
    ids=["native", "shopify", "woocommerce", "magento"],
)
def test_import(tmp_path: Path, content: str, expected: list[str | None]) -> None:
    listings = listings_by_sku(list(read_listings(write_file(tmp_path, "products.csv", content))))
    assert [listing.get("fulfillment") for listing in listings.values()] == expected


async def add_products(shop: RunningNode) -> AdminSession:
    admin = await log_in_admin(shop)
    for sku, kind, price in (("lesson", "digital", "119"), ("advice", "service", "11.90"), ("bowl", "", "10")):
        fields = {"sku0": sku, "title": sku, "price0": price, "tax": "19", "tax_included": "1", "fulfillment": kind}
        assert (await admin.post_form("/admin/stock/product", currency="EUR", **fields)).status == 303
    return admin


async def get_order(shop: RunningNode) -> Any:
    (row,) = (await shop.perform(rpc(ListOrders), side="seller"))["orders"]
    return await shop.perform(rpc(GetOrder), order=row["id"], side="seller")


async def test_digital_product_needs_no_delivery(shop: RunningNode) -> None:
    admin = await add_products(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    await guest.add_to_cart((mill, "lesson", 1))
    pages = [await guest.page(path) for path in (f"/listing/{mill}/lesson", "/cart", "/cart/checkout")]
    assert all("No shipping needed" in page.text for page in pages)
    placed = await guest.post("/cart/checkout", hidden_fields(pages[-1]) | {"name": "Gil Guest"})
    order = await get_order(shop)
    path = placed.headers["Location"]
    assert (order["status"], order["total"]["minor"]) == ("accepted", 11_900)
    pages += [await guest.page(path), parse_page(await admin.get(f"/admin/orders/{order['id']}?side=seller"))]
    assert "Mark as delivered" in pages[-1].text
    fields = {"side": "seller", "action": "shipment", "status": "delivered", "tracking_number": LINK}
    assert (await admin.post_form(f"/admin/orders/{order['id']}", **fields)).status == 303
    pages.append(await guest.page(path))
    assert LINK in pages[-1].attribute_values("a", "href")
    for page in pages:
        for phrase in ("pickup", "pick up", "as shipped", "on their way", "track shipment", "for shipping."):
            assert phrase not in page.text.casefold().replace("pickup routes", "")


async def test_only_physical_goods_count_towards_shipping(shop: RunningNode) -> None:
    admin = await add_products(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    await shop.perform(rpc(SetShippingMethod), name="post", fee_minor=1, free_from_minor=5_000, currency="EUR")
    await guest.post(
        "/cart", [("add", f"{mill}:1:lesson"), ("add", f"{mill}:1:bowl"), ("shipping_method", f"{mill}:post")]
    )
    assert (await guest.check_out()).status == 303
    order = await get_order(shop)
    assert order["total"]["minor"] == 11_900 + 1_000 + 1
    text = parse_page(await admin.get(f"/admin/orders/{order['id']}?side=seller")).text
    assert ("Mark as delivered" in text, "Mark as shipped" in text) == (True, True)


async def test_digital_goods_are_taxed_at_the_buyers_address(shop: RunningNode) -> None:
    await add_products(shop)
    guest = GuestBrowser(shop)
    mill = (await member_ids(shop))[MILL]
    await shop.perform(rpc(SetTaxRate), destination="FR", percent="20")
    await guest.add_to_cart((mill, "lesson", 1), (mill, "advice", 1))
    form = hidden_fields(await guest.page("/cart/checkout")) | {"name": "Gil Guest"}
    assert (await guest.post("/cart/checkout", form)).status == 400
    address = {"shipping_street": "1 rue Haute", "shipping_postcode": "75001", "shipping_city": "Paris"}
    assert (await guest.check_out(**address, shipping_country="FR")).status == 303
    order = await get_order(shop)
    assert [line["tax_bp"] for line in order["lines"]] == [2_000, 1_900]
    assert (order["customer"]["billing_address"]["country"], order["customer"].get("shipping_address")) == ("FR", None)
