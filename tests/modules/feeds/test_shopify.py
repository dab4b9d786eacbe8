"""Tests for the Shopify GraphQL feed: locations, throttling and sales write-back."""

from __future__ import annotations

import copy
from pathlib import Path

import pytest
from aiohttp import web

from coopnode.modules.feeds.operations import build_feed_config
from coopnode.modules.feeds.rpc_schemas import AddFeed
from coopnode.modules.feeds.shopify import ShopifyConnector
from coopnode.shop.imports.models import ImportedListing
from tests.modules.feeds.fake_shopify import CLIENT_CREDENTIALS, MAIN, NORTH, FakeShopify, make_level, make_variant
from tests.modules.feeds.harness import FeedHarness, run_conversation, serve_http
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


SHIRT = {"id": "gid://shopify/Product/1", "handle": "shirt", "title": "Shirt", "variantsCount": {"count": 2}}
VARIANTS = [
    make_variant(1, product=SHIRT, selectedOptions=[{"name": "Size", "value": "M"}], barcode="4006381333931"),
    make_variant(2, product=SHIRT, selectedOptions=[{"name": "Size", "value": "L"}], sku=""),
    make_variant(3, inventoryPolicy="CONTINUE", item={"inventoryLevels": {"nodes": [make_level(MAIN, -2)]}}),
    make_variant(4, item={"inventoryLevels": {"nodes": [make_level(MAIN, 4), make_level(NORTH, 9)]}}),
    make_variant(5, item={"tracked": False}),
    make_variant(6, product={"status": "DRAFT"}),
]
EXPORT = """URL handle,Title,Description,Vendor,Type,Tags,Published on online store,Status,SKU,Barcode,Option1 name,\
Option1 value,Price,Weight value (grams),Inventory tracker,Inventory quantity,Continue selling when out of stock,\
Product image URL
shirt,Shirt,<p>Good.</p>,Mill,Tools,"a, b",TRUE,Active,S1,4006381333931,Size,M,10.00,500,shopify,5,FALSE,\
https://cdn.example/1.jpg
shirt,,,,,,,,,,,L,10.00,500,shopify,5,FALSE,
thing-3,Thing 3,<p>Good.</p>,Mill,Tools,"a, b",TRUE,Active,S3,,Title,Default Title,10.00,500,shopify,-2,TRUE,\
https://cdn.example/1.jpg
"""


def test_api_matches_csv_export(tmp_path: Path) -> None:
    file = tmp_path / "products.csv"
    file.write_text(EXPORT, "utf-8")
    exported = [item for item in read_listings(file, currency="GBP") if isinstance(item, ImportedListing)]
    shop = FakeShopify(VARIANTS)
    conversation = ShopifyConnector(
        build_feed_config(AddFeed("shop", "https://shop.example", kind="shopify")), "shpat_1"
    ).fetch_listings("EUR")
    products = [item for item in run_conversation(conversation, shop.respond) if isinstance(item, ImportedListing)]
    for product in products[:3]:  # only the API says whether prices include tax
        assert isinstance(product, ImportedListing)
        assert product.listing.pop("tax_included")
    assert products[:3] == exported
    assert [
        (item.sku, [(stock.location, stock.quantity_milli, stock.available) for stock in item.stock])
        for item in products[3:]
    ] == [
        ("S4", [("", 13_000, None)]),
        ("S5", [("", None, True)]),
    ]


async def test_client_waits_for_cost_budget_to_refill(member: FeedHarness) -> None:
    shop = FakeShopify([make_variant(number) for number in range(1, 200)], available_points=700)
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="shopify", secret="shpat_1")
        assert (await member.run_feed("shop")).new == 199
    assert shop.page_sizes == [40] * 5
    assert member.waited_s
    assert all(0 < item <= 6 for item in member.waited_s)


async def test_all_locations_are_read(member: FeedHarness) -> None:
    levels = [
        make_level({"id": f"gid://shopify/Location/{number}", "name": f"Place {number}"}, number)
        for number in range(1, 13)
    ]
    shop = FakeShopify([make_variant(1, item={"inventoryLevels": {"nodes": levels}})])
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="shopify", secret="shpat_1")
        await member.run_feed("shop")
        assert await member.sell("S1", 1, "Place 12") == "77"


async def test_page_size_shrinks_when_query_cost_is_too_high(member: FeedHarness) -> None:
    shop = FakeShopify([make_variant(number) for number in range(1, 50)], max_query_cost=200)
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="shopify", secret=CLIENT_CREDENTIALS)
        assert (await member.run_feed("shop")).new == 49
    assert set(shop.page_sizes) == {10}


async def test_client_credentials_are_exchanged_for_token(member: FeedHarness) -> None:
    shop = FakeShopify(VARIANTS)
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="app", kind="shopify", secret=CLIENT_CREDENTIALS)
        assert (await member.run_feed("app")).new == 5
        for name, secret in (("old", "shpat_wrong"), ("other", "client-id:wrong")):
            member.add_feed(url, name=name, kind="shopify", secret=secret)
            assert "Enter them again" in str((await member.run_feed(name)).error_message)


async def test_sale_is_deducted_from_correct_location(member: FeedHarness) -> None:
    shop = FakeShopify(VARIANTS)
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="shopify", secret="shpat_1")
        await member.run_feed("shop")
        assert await member.sell("S4", 2, "North") == "11"
        assert await member.sell("S4", 1) == "10"
        assert await member.sell("S5", 1) == ""
        assert await member.sell("S4", 1, "south") == "pending"
        assert "does not stock this product at location 'south'" in str(member.last_sale("S4").last_error)
        shop.can_write = False
        assert await member.sell("S4", 1) == "pending"
        assert "write_inventory" in str(member.last_sale("S4").last_error)
    assert list(shop.idempotency_keys.values()) == [-2, -1]


async def test_incremental_run_reads_only_changes(member: FeedHarness) -> None:
    shop = FakeShopify([*map(copy.deepcopy, VARIANTS), *(make_variant(number) for number in range(10, 40))])
    shop.variants[-1]["product"]["updatedAt"] = "2026-01-01T12:00:00Z"
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="shopify", secret="shpat_1")
        assert (await member.run_scheduled("shop")).read == 35
        shop.page_sizes.clear()
        assert (await member.run_scheduled("shop")).read == 0
        assert shop.page_sizes == []
        shirt = shop.variants[0]
        later = "2026-01-02T12:00:00Z"
        shirt["product"] |= {"title": "Blouse", "updatedAt": later}
        shop.variants[1]["product"] = shirt["product"]
        shop.variants[10]["product"] |= {"status": "DRAFT", "updatedAt": later}
        run = await member.run_scheduled("shop")
        assert (run.is_incremental, run.read, run.changed, run.removed) == (
            True,
            3,
            2,
            1,
        )  # Includes the previously newest product.
        del shop.variants[20]
        assert (await member.run_scheduled("shop")).removed == 1


async def test_tax_exclusive_prices_are_flagged(member: FeedHarness) -> None:
    shop = FakeShopify([make_variant(1), make_variant(2, taxable=False)], taxes_included=False)
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="shopify", secret="shpat_1")
        await member.run_feed("shop")
    assert member.taxes() == {"S1": (None, False), "S2": (0, None)}


async def test_unexpected_response_is_logged(member: FeedHarness) -> None:
    async def handle(_: web.Request) -> web.Response:
        return web.json_response({"data": {"shop": 7}})

    async with serve_http(handle) as url:
        member.add_feed(url, name="shop", kind="shopify", secret="shpat_1")
        await member.run_feed("shop")
    assert "sent an unexpected response" in str(member.run_log("shop")[0].error_message)
