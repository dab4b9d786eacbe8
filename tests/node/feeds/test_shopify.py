"""A Shopify shop over GraphQL: stock by location, a purse that is never overdrawn, sales that are taken off once."""

from __future__ import annotations

import copy
from pathlib import Path

from aiohttp import web

from coopnode.connectors import Article, read_articles
from coopnode.feeds.feed import settle
from coopnode.feeds.shopify import Shop
from tests.node.feeds.shopify_shop import CLIENT, MAIN, NORTH, ShopifyShop, level, variant
from tests.node.feeds.shops import Member, played, serving

SHIRT = {"id": "gid://shopify/Product/1", "handle": "shirt", "title": "Shirt", "variantsCount": {"count": 2}}
VARIANTS = [
    variant(1, product=SHIRT, selectedOptions=[{"name": "Size", "value": "M"}], barcode="4006381333931"),
    variant(2, product=SHIRT, selectedOptions=[{"name": "Size", "value": "L"}], sku=""),
    variant(3, inventoryPolicy="CONTINUE", item={"inventoryLevels": {"nodes": [level(MAIN, -2)]}}),
    variant(4, item={"inventoryLevels": {"nodes": [level(MAIN, 4), level(NORTH, 9)]}}),
    variant(5, item={"tracked": False}),
    variant(6, product={"status": "DRAFT"}),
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


def test_the_interface_gives_what_the_export_gives(tmp_path: Path) -> None:
    file = tmp_path / "products.csv"
    file.write_text(EXPORT, "utf-8")
    exported = [one for one in read_articles(file, currency="GBP") if isinstance(one, Article)]
    shop = ShopifyShop(VARIANTS)
    talk = Shop(settle("shop", "https://shop.example", kind="shopify"), "shpat_1").articles("EUR")
    found = [one for one in played(talk, shop.says) if isinstance(one, Article)]
    assert found[:3] == exported
    assert [
        (one.sku, [(each.location, each.quantity_milli, each.available) for each in one.stock]) for one in found[3:]
    ] == [
        ("S4", [("", 4_000, None), ("North", 9_000, None)]),
        ("S5", [("", None, True)]),
    ]


async def test_who_waits_for_the_purse_is_never_turned_away(member: Member) -> None:
    shop = ShopifyShop([variant(number) for number in range(1, 200)], purse=700)
    async with serving(shop.answer) as url:
        member.adds(url, name="shop", kind="shopify", secret="shpat_1")
        assert (await member.runs("shop")).new == 199
    assert shop.asked == [40] * 5
    assert member.waited_s
    assert all(0 < one <= 6 for one in member.waited_s)


async def test_a_shop_with_many_locations_has_them_all(member: Member) -> None:
    places = [level({"id": f"gid://shopify/Location/{one}", "name": f"Place {one}"}, one) for one in range(1, 13)]
    shop = ShopifyShop([variant(1, item={"inventoryLevels": {"nodes": places}})])
    async with serving(shop.answer) as url:
        member.adds(url, name="shop", kind="shopify", secret="shpat_1")
        await member.runs("shop")
        assert await member.sells("S1", 1, "Place 12") == "11"


async def test_a_question_that_is_too_dear_is_cut(member: Member) -> None:
    shop = ShopifyShop([variant(number) for number in range(1, 50)], dearest=200)
    async with serving(shop.answer) as url:
        member.adds(url, name="shop", kind="shopify", secret=CLIENT)
        assert (await member.runs("shop")).new == 49
    assert set(shop.asked) == {10}


async def test_credentials_of_an_app_are_exchanged_for_a_token(member: Member) -> None:
    shop = ShopifyShop(VARIANTS)
    async with serving(shop.answer) as url:
        member.adds(url, name="app", kind="shopify", secret=CLIENT)
        assert (await member.runs("app")).new == 5
        for name, secret in (("old", "shpat_wrong"), ("other", "client-id:wrong")):
            member.adds(url, name=name, kind="shopify", secret=secret)
            assert "enter them again" in (await member.runs(name)).trouble


async def test_a_sale_is_taken_off_the_right_location(member: Member) -> None:
    shop = ShopifyShop(VARIANTS)
    async with serving(shop.answer) as url:
        member.adds(url, name="shop", kind="shopify", secret="shpat_1")
        await member.runs("shop")
        assert await member.sells("S4", 2, "North") == "7"
        assert await member.sells("S4", 1) == "3"
        assert await member.sells("S5", 1) == ""
        assert await member.sells("S4", 1, "south") == "waits"
        assert "no stock of this at the place 'south'" in member.sale("S4").trouble
        shop.may_write = False
        assert await member.sells("S4", 1) == "waits"
        assert "write_inventory" in member.sale("S4").trouble
    assert list(shop.keys.values()) == [-2, -1]


async def test_only_products_that_have_changed_are_read(member: Member) -> None:
    shop = ShopifyShop([*map(copy.deepcopy, VARIANTS), *(variant(number) for number in range(10, 40))])
    shop.variants[-1]["product"]["updatedAt"] = "2026-01-01T12:00:00Z"
    async with serving(shop.answer) as url:
        member.adds(url, name="shop", kind="shopify", secret="shpat_1")
        assert (await member.looks_again("shop")).read == 35
        shop.asked.clear()
        assert (await member.looks_again("shop")).read == 0
        assert shop.asked == []
        shirt, later = shop.variants[0], "2026-01-02T12:00:00Z"
        shirt["product"] |= {"title": "Blouse", "updatedAt": later}
        shop.variants[1]["product"] = shirt["product"]
        shop.variants[10]["product"] |= {"status": "DRAFT", "updatedAt": later}
        run = await member.looks_again("shop")
        assert (run.is_part, run.read, run.changed, run.gone) == (True, 3, 2, 1)  # and the latest before
        del shop.variants[20]
        assert (await member.looks_again("shop")).gone == 1


async def test_a_shop_whose_prices_lack_the_tax_says_so(member: Member) -> None:
    shop = ShopifyShop([variant(1), variant(2, taxable=False)], taxes_included=False)
    async with serving(shop.answer) as url:
        member.adds(url, name="shop", kind="shopify", secret="shpat_1")
        await member.runs("shop")
    assert member.taxes() == {"S1": (None, False), "S2": (None, None)}


async def test_an_answer_of_another_shape_stands_in_the_log(member: Member) -> None:
    async def answer(_: web.Request) -> web.Response:
        return web.json_response({"data": {"shop": 7}})

    async with serving(answer) as url:
        member.adds(url, name="shop", kind="shopify", secret="shpat_1")
        await member.runs("shop")
    assert "in a form that is not known here" in member.log("shop")[0]["trouble"]
